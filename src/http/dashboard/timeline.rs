//! Divides a task's time into steps without gaps or overlaps. All pages take their times from here,
//! so a word means the same on each, and the parts add up to the total.

use zkpnet_ledger::{AttemptEnd, AttemptRecord, Task, TaskState, UnixMillis};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// In the queue, inside a worker, and for the proof to be verified and stored.
    Waiting,
    /// In attempts that ended without a proof.
    Lost,
    /// The API's `timings_ms.proving`, or the time since a running proof began.
    Proving,
}

impl Part {
    pub(super) const ALL: [Self; 3] = [Self::Waiting, Self::Lost, Self::Proving];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Waiting => "Waiting",
            Self::Lost => "Lost time",
            Self::Proving => "Proving",
        }
    }

    pub(super) const fn class(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Lost => "lost",
            Self::Proving => "proving",
        }
    }
}

/// The milliseconds of each part, in the order of [`Part::ALL`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Times(pub(super) [u64; 3]);

impl Times {
    pub(super) const fn get(self, part: Part) -> u64 {
        self.0[part as usize]
    }
}

pub(super) struct Step<'a> {
    pub(super) part: Part,
    /// Since the submission.
    pub(super) begin_ms: u64,
    pub(super) length_ms: u64,
    pub(super) attempt: Option<&'a AttemptRecord>,
}

pub(super) struct Timeline<'a> {
    pub(super) steps: Vec<Step<'a>>,
    /// From the submission to the task's end, or until now.
    pub(super) total_ms: u64,
}

impl<'a> Timeline<'a> {
    pub(super) fn from_task(task: &'a Task, now: UnixMillis) -> Self {
        let offset = |at: UnixMillis| at.0.saturating_sub(task.created_at.0);
        let end = offset(task.finished_at().unwrap_or(now));
        let proving = match &task.state {
            // A worker reports its start after it has loaded the key, which is part of proving.
            TaskState::Completed { attempt, timings, .. } => {
                Some((*attempt, end.saturating_sub(timings.proving_ms)))
            }
            TaskState::Leased(lease) => lease.started_at.map(|at| (lease.attempt, offset(at))),
            _ => None,
        };
        // A late proof can complete the task during another attempt. That time counts as proving.
        let limit = proving.map_or(end, |(_, begin)| begin.min(end));
        let mut timeline = Self { steps: Vec::new(), total_ms: 0 };
        for attempt in &task.attempts {
            if let Some((at, how)) = &attempt.end
                && *how != AttemptEnd::Completed
            {
                timeline.extend(offset(attempt.granted_at).min(limit), Part::Waiting, None);
                timeline.extend(offset(*at).min(limit), Part::Lost, Some(attempt));
            }
        }
        timeline.extend(limit, Part::Waiting, None);
        if let Some((number, _)) = proving {
            let attempt = task.attempts.iter().find(|attempt| attempt.attempt == number);
            timeline.extend(end, Part::Proving, attempt);
        }
        timeline
    }

    fn extend(&mut self, until_ms: u64, part: Part, attempt: Option<&'a AttemptRecord>) {
        let length_ms = until_ms.saturating_sub(self.total_ms);
        if length_ms > 0 || attempt.is_some() {
            self.steps.push(Step { part, begin_ms: self.total_ms, length_ms, attempt });
            self.total_ms += length_ms;
        }
    }

    pub(super) fn times(&self) -> Times {
        Times(Part::ALL.map(|part| self.sum_ms(part)))
    }

    pub(super) fn sum_ms(&self, part: Part) -> u64 {
        self.steps.iter().filter(|step| step.part == part).map(|step| step.length_ms).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::tasks::document::tests::{ended, task};
    use zkpnet_ledger::{Digest, FailureReason, Incarnation, Lease, Timings};

    const END: UnixMillis = UnixMillis(9_000);

    /// The waiting, lost and proving time of a task that ends or is shown after 9 s.
    fn parts(state: TaskState, attempts: &[&AttemptRecord]) -> [u64; 3] {
        let task = Task { attempts: attempts.iter().copied().cloned().collect(), ..task(state) };
        let timeline = Timeline::from_task(&task, if task.is_open() { END } else { END.plus(500) });
        assert_eq!(timeline.total_ms, END.0);
        timeline.times().0
    }

    fn attempt(number: u32, granted_ms: u64, end: Option<AttemptEnd>) -> AttemptRecord {
        let granted_at = UnixMillis(granted_ms);
        let end = end.map(|how| (END, how));
        let started_at = Some(granted_at.plus(1_000));
        AttemptRecord { granted_at, started_at, end, ..ended(number, AttemptEnd::Returned) }
    }

    #[test]
    fn the_parts_of_a_completed_task_add_up() {
        let by = |winner: &AttemptRecord, proving_ms| TaskState::Completed {
            at: END,
            worker: winner.worker.clone(),
            attempt: winner.attempt,
            verifying_key: Digest::ZERO,
            timings: Timings { queued_ms: winner.granted_at.0, proving_ms, verifying_ms: 5 },
        };
        let lost = ended(1, AttemptEnd::WorkerLost);
        let winner = attempt(2, 4_000, Some(AttemptEnd::Completed));
        let overtaken = attempt(3, 6_000, Some(AttemptEnd::Superseded));
        assert_eq!(parts(by(&winner, 4_900), &[&winner]), [4_100, 0, 4_900]);
        assert_eq!(parts(by(&winner, 4_900), &[&lost, &winner]), [2_100, 2_000, 4_900]);
        assert_eq!(parts(by(&winner, 2_500), &[&winner, &overtaken]), [6_000, 500, 2_500]);
        assert_eq!(parts(by(&winner, u64::MAX), &[&lost, &winner]), [0, 0, 9_000]);
    }

    #[test]
    fn the_parts_of_a_task_without_a_proof_add_up() {
        let lost = ended(1, AttemptEnd::WorkerLost);
        let running = attempt(2, 4_000, None);
        let leased = |started_at| {
            let AttemptRecord { attempt, worker, granted_at, .. } = running.clone();
            let incarnation = Incarnation(1);
            TaskState::Leased(Lease { attempt, worker, incarnation, granted_at, started_at })
        };
        assert_eq!(parts(TaskState::Pending { not_before: END }, &[]), [9_000, 0, 0]);
        assert_eq!(parts(leased(None), &[&lost, &running]), [7_000, 2_000, 0]);
        assert_eq!(parts(leased(running.started_at), &[&lost, &running]), [3_000, 2_000, 4_000]);
        let failed = TaskState::Failed { at: END, reason: FailureReason::DeadlinePassed };
        let cut_short = attempt(2, 4_000, Some(AttemptEnd::Superseded));
        assert_eq!(parts(failed, &[&lost, &cut_short]), [2_000, 7_000, 0]);
    }
}

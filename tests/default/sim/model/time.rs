//! The model of time: ages, retention, and a clock that is set back.

use super::{Model, ModelTask, State, Wait};
use zkpnet_ledger::*;

/// A longer step of the clock does not count for any age.
const STEP_MAX_MS: u64 = 600_000;
const GAPS_KEPT: usize = 16;

/// When a task ended, its id, and its position in the model.
type Ended = (UnixMillis, TaskId, usize);

impl Model {
    pub(super) fn pass(&mut self, at: UnixMillis) {
        if at <= self.now {
            return;
        }
        let step_ms = at.0 - self.now.0;
        if step_ms > STEP_MAX_MS && self.now.0 > 0 {
            let ended = self
                .tasks
                .iter()
                .filter(|task| !task.is_forgotten)
                .filter_map(ModelTask::finished_at);
            let lost = self.workers.iter().filter(|worker| worker.state == WorkerState::Lost);
            let oldest = ended.chain(lost.map(|worker| worker.lost_at)).min();
            self.gaps.retain(|(at, _)| oldest.is_some_and(|oldest| *at >= oldest));
            self.gaps.push((self.now, step_ms));
            if self.gaps.len() > GAPS_KEPT {
                let (_, step_ms) = self.gaps.remove(0);
                self.gaps[0].1 = self.gaps[0].1.saturating_add(step_ms);
            }
        }
        self.now = at;
    }

    /// When `age_ms` will have passed since `then`.
    fn due(&self, then: UnixMillis, age_ms: u64) -> UnixMillis {
        let gaps_ms: u128 =
            self.gaps.iter().filter(|(at, _)| *at >= then).map(|(_, ms)| u128::from(*ms)).sum();
        let due = u128::from(then.0) + u128::from(age_ms) + gaps_ms;
        // All times beyond the last possible one are equal to it.
        UnixMillis(u64::try_from(due).unwrap_or(u64::MAX))
    }

    /// Whether `age_ms` have passed since `then`.
    fn is_aged(&self, then: UnixMillis, age_ms: u64) -> bool {
        self.due(then, age_ms) <= self.now
    }

    pub(super) fn sweep(&mut self) {
        let now = self.now;
        for task in self.tasks.iter_mut().filter(|task| !task.is_forgotten && task.is_open()) {
            if task.deadline.is_some_and(|deadline| deadline <= now) {
                task.state = State::Failed { at: now, reason: FailureReason::DeadlinePassed };
                self.counters.tasks_failed += 1;
            }
        }
        self.forget_finished();
        let is_old = |at| self.is_aged(at, self.policy.retention_age_ms);
        let old: Vec<WorkerId> = self
            .workers
            .iter()
            .filter(|worker| worker.state == WorkerState::Lost && is_old(worker.lost_at))
            .map(|worker| worker.id.clone())
            .collect();
        self.workers.retain(|worker| !old.contains(&worker.id));
    }

    fn forget_finished(&mut self) {
        while let Some(position) = self.next_to_forget() {
            self.tasks[position].is_forgotten = true;
            self.counters.tasks_forgotten += 1;
        }
    }

    /// Old tasks are forgotten. If there are too many, cancelled and overdue ones are forgotten at
    /// once, and otherwise results that were kept long enough. What was due first goes first.
    fn next_to_forget(&self) -> Option<usize> {
        let policy = &self.policy;
        let all = self.ended(|_| true);
        let results = self.ended(ModelTask::is_result);
        let abandoned = self.ended(|task| !task.is_result() && !task.is_unread());
        let unread = self.ended(ModelTask::is_unread);
        let by_age =
            all.iter().min().map(|ended| (self.due(ended.0, policy.retention_age_ms), *ended));
        let by_count = if all.len() as u64 <= policy.retention_count {
            None
        } else if abandoned.len() as u64 > policy.retention_count / Policy::ABANDONED_SHARE {
            self.oldest_of_largest(&abandoned).map(|ended| (self.now, ended))
        } else if results.len() as u64 > policy.retention_count {
            let oldest = self.oldest_of_largest(&results);
            oldest.map(|ended| (self.due(ended.0, policy.retention_min_ms), ended))
        } else if (results.len() + unread.len()) as u64 > policy.retention_count {
            let others = self.tenants.iter().flatten().count() as u64;
            let share = if others == 0 { 0 } else { policy.retention_count / (others + 1) };
            let tenant = |ended: &Ended| self.tasks[ended.2].tenant;
            let used = |of| results.iter().chain(&unread).filter(|all| tenant(all) == of).count();
            let oldest = results.iter().filter(|ended| used(tenant(ended)) as u64 > share).min();
            oldest.map(|ended| (self.due(ended.0, policy.retention_min_ms), *ended))
        } else {
            None
        };
        let (due, (_, _, position)) = by_age.into_iter().chain(by_count).min()?;
        (due <= self.now).then_some(position)
    }

    /// The finished tasks of a kind.
    fn ended(&self, is_wanted: fn(&ModelTask) -> bool) -> Vec<Ended> {
        let kept = self.tasks.iter().enumerate();
        let kept = kept.filter(|(_, task)| !task.is_forgotten && is_wanted(task));
        kept.filter_map(|(at, task)| Some((task.finished_at()?, task.id, at))).collect()
    }

    /// The oldest of these tasks that belongs to the tenant with the most of them. If several have
    /// the most, it is the tenant that was added last.
    fn oldest_of_largest(&self, ended: &[Ended]) -> Option<Ended> {
        let tenant = |ended: &Ended| self.tasks[ended.2].tenant;
        let count = |of: TenantId| ended.iter().filter(|other| tenant(other) == of).count();
        let largest = ended.iter().map(tenant).max_by_key(|of| (count(*of), *of))?;
        ended.iter().filter(|ended| tenant(ended) == largest).min().copied()
    }

    /// Whether there are as many results as may be kept, and the next that would have to make room
    /// is too recent to be forgotten.
    pub(super) fn is_full_of_results(&self) -> bool {
        let results = self.ended(ModelTask::is_result);
        let next = self.oldest_of_largest(&results);
        results.len() as u64 >= self.policy.retention_count
            && next.is_some_and(|(at, ..)| !self.is_aged(at, self.policy.retention_min_ms))
    }

    pub(crate) fn note_received(&mut self, tasks: &[TaskId]) {
        for task in self.tasks.iter_mut().filter(|task| !task.is_forgotten) {
            task.is_received |= task.is_unread() && tasks.contains(&task.id);
        }
        self.forget_finished();
    }

    pub(super) fn set_clock_back(&mut self, to: UnixMillis) {
        let was = self.now;
        let mut back_ms = was.0.saturating_sub(to.0);
        if back_ms == 0 {
            return;
        }
        let sooner = |at: UnixMillis| UnixMillis(at.0.saturating_sub(was.0 - to.0));
        for task in self.tasks.iter_mut().filter(|task| !task.is_forgotten) {
            // Its times may change.
            task.final_record = None;
            if task.created > to {
                let wanted_ms = |at: UnixMillis| at.0 - task.created.0;
                task.deadline = task.deadline.map(|at| to.plus(wanted_ms(at)));
            }
            task.created = task.created.min(to);
            match &mut task.state {
                State::Waiting(Wait::Until(at)) => {
                    *at = if *at > was { sooner(*at) } else { to.min(*at) }
                }
                State::Completed { at, .. }
                | State::Failed { at, .. }
                | State::Cancelled { at } => {
                    *at = to.min(*at);
                }
                State::Waiting(Wait::Backoff { .. }) | State::Leased => {}
            }
        }
        self.workers.iter_mut().for_each(|worker| worker.lost_at = worker.lost_at.min(to));
        self.redate_keys(to);
        self.now = to;
        for (at, ms) in self.gaps.iter_mut().rev() {
            let taken = back_ms.min(*ms);
            (*at, *ms, back_ms) = (to.min(*at), *ms - taken, back_ms - taken);
        }
        self.gaps.retain(|(_, ms)| *ms > 0);
    }
}

impl ModelTask {
    pub(super) const fn is_unread(&self) -> bool {
        matches!(self.state, State::Completed { .. } | State::Failed { .. }) && !self.is_received
    }

    /// Whether it stays for `retention_min`, and may then make room.
    pub(super) fn is_result(&self) -> bool {
        match &self.state {
            State::Failed { reason: FailureReason::DeadlinePassed, .. } => false,
            _ => self.is_received,
        }
    }
}

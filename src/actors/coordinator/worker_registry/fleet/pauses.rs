//! Pauses what fails by a worker's own fault. After some such failures in a row, the worker gets no
//! task of that circuit for a while, and then a single one on trial. A success ends the trial.
//!
//! The whole worker is paused in the same way for faults that no circuit can cause. It is also
//! paused if several circuits begin to fail, but only briefly, because each of them may have a
//! fault of its own. The other circuits then get the first trial.
//!
//! Only the leader keeps this state. A new leader starts without it, which costs a few attempts.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use zkpnet_ledger::{CircuitId, CircuitPause, FailureKind, WorkerId};

/// Failures in a row after which a circuit or a worker is paused.
pub(super) const FAILURES_MAX: u32 = 3;
/// The first pause. Each further pause is twice as long.
const PAUSE_MIN: Duration = Duration::from_secs(5);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// After a worker's pause, the circuits that have failed on it wait this much longer.
const HEAD_START: Duration = Duration::from_secs(2);
/// Failures are forgotten this long after the latest one.
pub(super) const FORGET_AFTER: Duration = Duration::from_secs(3600);

/// The reason that is recorded when a worker returns a lease.
pub(in crate::coordinator::worker_registry) const GIVEN_BACK: &str = "given_back";
/// The same when its self-test does not verify.
pub(in crate::coordinator::worker_registry) const SELF_TEST_FAILED: &str = "self_test_failed";
/// The same when an order has not reached it, when a lease stands still, when one that it does not
/// measure takes too long, and when one advances too slowly.
pub(in crate::coordinator::worker_registry) const ORDER_LOST: &str = "order_lost";
pub(super) const NO_PROGRESS: &str = "no_progress";
pub(super) const TOO_LONG: &str = "attempt_too_long";
pub(super) const TOO_SLOW: &str = "too_slow";

/// Whether such a failure costs the task no attempt. A key that arrives, or a link that is
/// repaired, must then not leave the tasks waiting for minutes.
fn is_cheap(reason: &str) -> bool {
    [GIVEN_BACK, ORDER_LOST].contains(&reason)
}

/// Whether no circuit can cause such a failure. A worker checks the proofs of its programs, and
/// only a program may compute another witness than other workers do.
fn is_of_machine(reason: &str, scope: &Scope) -> bool {
    let miscomputed = [FailureKind::WitnessUnsatisfied, FailureKind::WitnessOrKeyWrong];
    [ORDER_LOST, SELF_TEST_FAILED, FailureKind::InvalidProof.as_str()].contains(&reason)
        || (miscomputed.map(FailureKind::as_str).contains(&reason)
            && !matches!(scope, Scope::Program(_)))
}

/// How an attempt has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::coordinator::worker_registry) enum Ended {
    Well,
    Badly(&'static str),
}

/// What a failure may be tied to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::coordinator::worker_registry) enum Scope {
    Worker,
    Circuit(CircuitId),
    /// A circuit for which the worker runs a witness program. Its failures say nothing about other
    /// circuits.
    Program(CircuitId),
}

impl Scope {
    pub(super) const fn circuit(&self) -> Option<&CircuitId> {
        match self {
            Self::Worker => None,
            Self::Circuit(circuit) | Self::Program(circuit) => Some(circuit),
        }
    }
}

/// What the scheduler may give a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Eligibility {
    Normal,
    /// One task at a time.
    OnTrial,
    /// No tasks.
    Paused,
}

/// The failures of a worker, or of one circuit on it, since the last success.
#[derive(Clone, Debug)]
struct Failures {
    count: u32,
    latest: &'static str,
    latest_at: Instant,
    pauses: u32,
    paused_until: Option<Instant>,
    /// Whether the latest pause was the shortest, whatever came before.
    is_brief: bool,
}

/// A pause, as it is reported.
#[derive(Clone, Copy, Debug)]
pub(in crate::coordinator::worker_registry) struct Pause<'a> {
    pub(in crate::coordinator::worker_registry) worker: &'a WorkerId,
    /// `None` if the whole worker is paused.
    pub(in crate::coordinator::worker_registry) circuit: Option<&'a CircuitId>,
    pub(in crate::coordinator::worker_registry) failures: u32,
    pub(in crate::coordinator::worker_registry) reason: &'static str,
    pub(in crate::coordinator::worker_registry) rest: Duration,
}

impl Failures {
    const fn none(latest_at: Instant) -> Self {
        Self { count: 0, latest: "", latest_at, pauses: 0, paused_until: None, is_brief: false }
    }

    fn eligibility(&self, now: Instant) -> Eligibility {
        match self.paused_until {
            Some(until) if until > now => Eligibility::Paused,
            _ if self.pauses > 0 => Eligibility::OnTrial,
            _ => Eligibility::Normal,
        }
    }

    /// Counts a failure. Returns whether there is no pause yet. A failure during a pause does not
    /// prolong it, because the worker got that task before the pause.
    fn note(&mut self, reason: &'static str, now: Instant) -> bool {
        (self.count, self.latest, self.latest_at) = (self.count.saturating_add(1), reason, now);
        self.eligibility(now) != Eligibility::Paused
    }

    /// Counts a failure. Returns the length of the pause that it begins.
    fn fail(&mut self, reason: &'static str, is_brief: bool, now: Instant) -> Option<Duration> {
        (self.note(reason, now) && (self.count >= FAILURES_MAX || self.pauses > 0))
            .then(|| self.pause(is_brief, now))
    }

    fn pause(&mut self, is_brief: bool, now: Instant) -> Duration {
        let doublings = if is_brief { 0 } else { self.pauses.min(16) };
        let length = (PAUSE_MIN * 2_u32.pow(doublings)).min(PAUSE_MAX);
        (self.pauses, self.is_brief) = (self.pauses.saturating_add(1), is_brief);
        self.paused_until = Some(now + length);
        length
    }

    /// The rest of the pause. A brief one is still reported, as ended, when its trial has just
    /// begun. Otherwise the cluster would look healthy during each trial.
    fn rest(&self, now: Instant) -> Option<Duration> {
        let has_just_ended = self.is_brief && now.duration_since(self.latest_at) < PAUSE_MIN * 2;
        let rest = self.paused_until.and_then(|until| until.checked_duration_since(now));
        rest.or(has_just_ended.then_some(Duration::ZERO))
    }
}

/// All failures of one worker.
#[derive(Default)]
struct Record {
    /// The session of the process that failed.
    session: u64,
    whole: Option<Failures>,
    circuits: BTreeMap<CircuitId, Failures>,
}

impl Record {
    fn of(&mut self, circuit: Option<&CircuitId>, now: Instant) -> &mut Failures {
        match circuit {
            Some(circuit) => self.circuits.entry(circuit.clone()).or_insert(Failures::none(now)),
            None => self.whole.get_or_insert(Failures::none(now)),
        }
    }

    fn all(&mut self) -> impl Iterator<Item = &mut Failures> {
        self.whole.iter_mut().chain(self.circuits.values_mut())
    }

    /// Keeps the worker's trial from the circuits that have failed on it.
    fn hold_back_circuits(&mut self) {
        let until = self
            .whole
            .as_ref()
            .and_then(|failures| failures.paused_until)
            .map(|end| end + HEAD_START);
        self.circuits
            .values_mut()
            .for_each(|failures| failures.paused_until = failures.paused_until.max(until));
    }
}

#[derive(Default)]
pub(super) struct FailureTracker(BTreeMap<WorkerId, Record>);

impl FailureTracker {
    fn record(&mut self, worker: &WorkerId, session: u64) -> &mut Record {
        let record = self.0.entry(worker.clone()).or_default();
        record.session = session;
        record
    }

    /// Records a failed attempt, and pauses what fails repeatedly. Returns whether a pause begins.
    pub(super) fn fail(
        &mut self,
        worker: &WorkerId,
        session: u64,
        scope: &Scope,
        reason: &'static str,
        now: Instant,
    ) -> bool {
        let record = self.record(worker, session);
        let circuit = scope.circuit().filter(|_| !is_of_machine(reason, scope));
        let mut is_of_worker = true;
        let mut has_begun = false;
        if let Some(circuit) = circuit {
            // A circuit that is known to fail tells nothing new, unless it was the worker's trial.
            let is_notable = !record.circuits.contains_key(circuit)
                || record.whole.as_ref().is_some_and(|whole| whole.pauses > 0);
            is_of_worker = is_notable && !matches!(scope, Scope::Program(_));
            if let Some(pause) = record.of(Some(circuit), now).fail(reason, is_cheap(reason), now) {
                tracing::warn!(%worker, %circuit, reason, ?pause, "a circuit fails on a worker and is paused there");
                has_begun = true;
            }
        }
        let is_brief = is_cheap(reason) || circuit.is_some();
        if is_of_worker && let Some(pause) = record.of(None, now).fail(reason, is_brief, now) {
            let failures = record.of(None, now).count;
            tracing::warn!(%worker, failures, reason, ?pause, "a worker fails and is paused");
            record.hold_back_circuits();
            has_begun = true;
        }
        has_begun
    }

    /// Pauses a circuit or the whole worker at once, at least until `until`. Returns whether the
    /// pause begins now.
    pub(super) fn pause(
        &mut self,
        worker: &WorkerId,
        session: u64,
        scope: &Scope,
        reason: &'static str,
        (now, until): (Instant, Instant),
    ) -> bool {
        let record = self.record(worker, session);
        let circuit = scope.circuit();
        let failures = record.of(circuit, now);
        let begins = failures.note(reason, now);
        if begins {
            failures.pause(false, now);
            let circuit = circuit.map(CircuitId::as_str);
            tracing::warn!(%worker, circuit, reason, "a worker is paused");
        }
        failures.paused_until = failures.paused_until.max(Some(until));
        record.hold_back_circuits();
        begins
    }

    /// Records a valid proof, which ends the trials of the worker and of that circuit. Returns
    /// whether there was one.
    pub(super) fn succeed(&mut self, worker: &WorkerId, scope: &Scope) -> bool {
        let Some(record) = self.0.get_mut(worker) else { return false };
        let of_circuit = scope.circuit().and_then(|circuit| record.circuits.remove(circuit));
        let mut ended = record.whole.take().into_iter().chain(of_circuit);
        let Some(Failures { count, .. }) = ended.find(|failures| failures.pauses > 0) else {
            return false;
        };
        tracing::info!(%worker, failures = count, "a worker that was paused proves again");
        true
    }

    /// The fault may be fixed in a new process, so it is put on trial at once.
    pub(super) fn register(&mut self, worker: &WorkerId, session: u64) {
        if let Some(record) = self.0.get_mut(worker).filter(|record| record.session != session) {
            record.all().for_each(|failures| failures.paused_until = None);
        }
    }

    pub(super) fn eligibility(&self, worker: &WorkerId, now: Instant) -> Eligibility {
        let whole = self.0.get(worker).and_then(|record| record.whole.as_ref());
        whole.map_or(Eligibility::Normal, |failures| failures.eligibility(now))
    }

    /// The circuits of which the worker gets no tasks, or only one.
    pub(super) fn circuits(
        &self,
        worker: &WorkerId,
        now: Instant,
    ) -> BTreeMap<CircuitId, CircuitPause> {
        let all = self.0.get(worker).into_iter().flat_map(|record| &record.circuits);
        let pauses = all.filter_map(|(circuit, failures)| match failures.eligibility(now) {
            Eligibility::Normal => None,
            Eligibility::OnTrial => Some((circuit.clone(), CircuitPause::OnTrial)),
            Eligibility::Paused => Some((circuit.clone(), CircuitPause::Paused)),
        });
        pauses.collect()
    }

    /// Forgets old failures. Returns whether a pause has ended.
    pub(super) fn tick(&mut self, now: Instant) -> bool {
        let is_kept = |failures: &Failures| {
            failures.paused_until.is_some() || now.duration_since(failures.latest_at) < FORGET_AFTER
        };
        let mut has_ended = false;
        self.0.retain(|_, record| {
            for failures in record.all() {
                has_ended |= failures.paused_until.take_if(|until| *until <= now).is_some();
            }
            record.whole = record.whole.take().filter(is_kept);
            record.circuits.retain(|_, failures| is_kept(failures));
            record.whole.is_some() || !record.circuits.is_empty()
        });
        has_ended
    }

    /// The pauses, by worker. That of a whole worker stands for those of its circuits.
    pub(super) fn pauses(&self, now: Instant) -> Vec<Pause<'_>> {
        let mut pauses = Vec::new();
        for (worker, record) in &self.0 {
            let pause = |circuit, failures: &Failures| {
                let rest = failures.rest(now)?;
                let reason = failures.latest;
                Some(Pause { worker, circuit, failures: failures.count, reason, rest })
            };
            match record.whole.as_ref().and_then(|failures| pause(None, failures)) {
                Some(whole) => pauses.push(whole),
                None => pauses.extend(
                    record.circuits.iter().filter_map(|(id, failures)| pause(Some(id), failures)),
                ),
            }
        }
        pauses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: u64 = 1;

    fn worker() -> WorkerId {
        WorkerId::new("worker").unwrap()
    }

    fn circuit(number: u32) -> CircuitId {
        CircuitId::new(&format!("circuit-{number}")).unwrap()
    }

    fn rests(failures: &FailureTracker, now: Instant) -> Vec<Duration> {
        failures.pauses(now).iter().map(|pause| pause.rest).collect()
    }

    #[test]
    fn failures_in_a_row_pause_a_worker_or_a_circuit_for_longer_each_time() {
        for scope in [Scope::Worker, Scope::Circuit(circuit(0))] {
            let mut failures = FailureTracker::default();
            let mut now = Instant::now();
            let mut pause = PAUSE_MIN;
            for _ in 1..FAILURES_MAX {
                assert!(!failures.fail(&worker(), SESSION, &scope, "x", now));
            }
            for _ in 0..10 {
                // Many failures at once count as one, because all these tasks were assigned before
                // the first one failed.
                for _ in 0..100 {
                    failures.fail(&worker(), SESSION, &scope, "x", now);
                }
                assert_eq!(rests(&failures, now), [pause]);
                assert_eq!(failures.pauses(now)[0].circuit, scope.circuit());
                assert!(!failures.tick(now + pause - Duration::from_millis(1)));
                now += pause;
                assert!(failures.tick(now), "the scheduler is not told");
                let trials = failures.circuits(&worker(), now).into_values().collect::<Vec<_>>();
                let expected = match scope {
                    Scope::Worker => (Eligibility::OnTrial, vec![]),
                    _ => (Eligibility::Normal, vec![CircuitPause::OnTrial]),
                };
                assert_eq!((failures.eligibility(&worker(), now), trials), expected);
                pause = (pause * 2).min(PAUSE_MAX);
            }
            assert!(failures.succeed(&worker(), &scope));
            assert_eq!(failures.eligibility(&worker(), now), Eligibility::Normal);
            assert!(failures.circuits(&worker(), now).is_empty());
        }
    }

    #[test]
    fn any_number_of_failing_programs_leaves_the_worker_to_other_circuits() {
        let mut failures = FailureTracker::default();
        let now = Instant::now();
        for number in 0..30 {
            failures.fail(&worker(), SESSION, &Scope::Program(circuit(number % 10)), "x", now);
            assert_eq!(failures.eligibility(&worker(), now), Eligibility::Normal);
        }
        failures.succeed(&worker(), &Scope::Circuit(circuit(99)));
        assert_eq!(rests(&failures, now), [PAUSE_MIN; 10]);
    }

    #[test]
    fn a_worker_that_fails_at_everything_is_paused_and_another_circuit_gets_its_trial() {
        let mut failures = FailureTracker::default();
        let mut now = Instant::now();
        for number in 0..20 {
            failures.fail(&worker(), SESSION, &Scope::Circuit(circuit(number)), "x", now);
            if number + 1 >= FAILURES_MAX {
                assert_eq!(failures.eligibility(&worker(), now), Eligibility::Paused);
                now += PAUSE_MIN;
                assert_eq!(failures.eligibility(&worker(), now), Eligibility::OnTrial);
                let held_back = failures.circuits(&worker(), now).into_values();
                assert!(held_back.eq((0..=number).map(|_| CircuitPause::Paused)));
            }
        }
        failures.succeed(&worker(), &Scope::Circuit(circuit(99)));
        for number in 0..20 {
            failures.fail(&worker(), SESSION, &Scope::Circuit(circuit(number)), "x", now);
        }
        assert_eq!(failures.eligibility(&worker(), now), Eligibility::Normal, "these are known");
    }

    #[test]
    fn what_is_given_back_is_never_paused_for_long_and_still_reported_when_its_trial_begins() {
        for scope in [Scope::Worker, Scope::Circuit(circuit(0))] {
            let mut failures = FailureTracker::default();
            let mut now = Instant::now();
            for _ in 0..20 {
                now += PAUSE_MIN;
                failures.fail(&worker(), SESSION, &scope, GIVEN_BACK, now);
            }
            let reported = [0, 3, 4].map(|halves| rests(&failures, now + PAUSE_MIN * halves / 2));
            assert_eq!(reported, [vec![PAUSE_MIN], vec![Duration::ZERO], vec![]]);
        }
    }

    #[test]
    fn a_new_process_is_on_trial_at_once_and_the_same_one_is_not() {
        let mut failures = FailureTracker::default();
        let now = Instant::now();
        for scope in [Scope::Circuit(circuit(0)), Scope::Worker] {
            failures.pause(&worker(), SESSION, &scope, "x", (now, now));
        }
        failures.register(&worker(), SESSION);
        assert_eq!(failures.eligibility(&worker(), now), Eligibility::Paused);
        failures.register(&worker(), 2);
        assert_eq!(failures.eligibility(&worker(), now), Eligibility::OnTrial);
        assert_eq!(failures.circuits(&worker(), now)[&circuit(0)], CircuitPause::OnTrial);
        failures.tick(now + FORGET_AFTER);
        assert!(failures.0.is_empty());
    }
}

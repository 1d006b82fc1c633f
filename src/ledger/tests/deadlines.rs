//! Tasks with deadlines: which of them start, and which calls are admitted.

use super::eta::start;
use super::*;
use std::collections::VecDeque;

const STEP_MS: u64 = 20;

fn finish(world: &mut World, task: TaskId, proving_ms: u64) {
    let result = Box::new(ProvenResult { proving_ms, verifying_ms: 0, ..*world.proof(1) });
    let attempt = world.task(task).latest_attempt;
    let at = world.now;
    world.apply_unchecked(&Command::CompleteTask { task, attempt, worker: worker(), result, at });
}

/// A worker with one slot, whose only proof has taken this long.
fn after_a_proof_of(proving_ms: u64) -> World {
    let mut world = World::with_worker(2);
    let task = world.submit();
    world.grant(task);
    finish(&mut world, task, proving_ms);
    world
}

fn with_deadline(world: &mut World, allowed_ms: u64) -> TaskId {
    world.submit_with(|new| new.options.deadline_ms = Some(allowed_ms))
}

fn placed(world: &World, slots: u32) -> Vec<TaskId> {
    let mut fleet = world.fleet();
    fleet[0].slots = slots;
    world.ledger.place(&fleet, world.now, 99).into_iter().map(|placement| placement.task).collect()
}

fn too_late(world: &World, tenant: TenantId, allowed_ms: u64, slots: u32) -> Option<TooLate> {
    let arrival = Arrival { tenant, circuit: &circuit().id, allowed_ms, on_their_way: 0 };
    world.ledger.too_late(arrival, world.now, slots.into())
}

/// Tasks with six seconds each arrive twice as fast as a worker proves them.
struct Overload {
    world: World,
    slots: u32,
    asks_first: bool,
    /// The worker's leases in their order, each with the start and the end of its proof.
    held: VecDeque<(TaskId, Option<(UnixMillis, UnixMillis)>)>,
    proving_ms: u64,
    wasted_ms: u64,
    expired: u64,
}

impl Overload {
    fn new(slots: u32, asks_first: bool) -> Self {
        let world = World::with_worker(2 * slots);
        let held = VecDeque::new();
        Self { world, slots, asks_first, held, proving_ms: 0, wasted_ms: 0, expired: 0 }
    }

    fn arrive(&mut self, proof_ms: u64) {
        let world = &mut self.world;
        world.now(STEP_MS);
        let events = world.apply_unchecked(&Command::AdvanceClock { at: world.now }).events;
        self.expired +=
            events.iter().filter(|event| matches!(event, Event::TaskFailed { .. })).count() as u64;
        let arrived = |at: u64| at * 2 * u64::from(self.slots) / proof_ms;
        for _ in arrived(world.now.0 - STEP_MS)..arrived(world.now.0) {
            if !self.asks_first || too_late(world, TenantId::DEFAULT, 6_000, self.slots).is_none() {
                let id = world.fresh_id();
                let mut new = world.new_task(id);
                new.options.deadline_ms = Some(6_000);
                world.apply_unchecked(&Command::Submit(vec![vec![new]]));
            }
        }
    }

    fn prove(&mut self, proof_ms: u64) {
        let at = self.world.now;
        let world = &mut self.world;
        for Recall { task, attempt } in world.ledger.late_leases(at).0 {
            world.apply_unchecked(&Command::RecallLease { term: TERM, task, attempt, at });
        }
        self.held.retain(|&(task, proof)| {
            let (began, ends) = proof.unwrap_or((at, UnixMillis(u64::MAX)));
            if world.task(task).lease().is_none() {
                self.wasted_ms += at.0 - began.0;
            } else if ends <= at {
                self.proving_ms += at.0 - began.0;
                finish(world, task, at.0 - began.0);
            }
            world.task(task).lease().is_some()
        });
        for task in placed(world, self.slots) {
            world.apply_unchecked(&world.grant_command(task, worker(), 1));
            self.held.push_back((task, None));
        }
        let running = self.held.iter_mut().take(self.slots as usize);
        for (task, proof) in running.filter(|(_, proof)| proof.is_none()) {
            // Proofs differ by up to a fifth in both directions.
            let percent = 80 + world.task(*task).sequence * 7_919 % 41;
            *proof = Some((at, at.plus(proof_ms * percent / 100)));
            let (task, attempt) = (*task, world.task(*task).latest_attempt);
            world.apply_unchecked(&Command::StartAttempt { task, attempt, worker: worker(), at });
        }
    }

    /// The percent of a minute that the worker has spent on proofs, and on attempts without one.
    fn minute(&mut self, proof_ms: u64) -> (u64, u64) {
        (self.proving_ms, self.wasted_ms, self.expired) = (0, 0, 0);
        for _ in 0..60_000 / STEP_MS {
            self.arrive(proof_ms);
            self.prove(proof_ms);
        }
        let percent = |ms: u64| ms / 600 / u64::from(self.slots);
        (percent(self.proving_ms), percent(self.wasted_ms))
    }
}

#[test]
fn at_twice_its_capacity_a_worker_makes_proofs_in_time_also_when_they_become_slower() {
    for (slots, asks_first) in [(1, false), (1, true), (8, false), (8, true)] {
        let mut load = Overload::new(slots, asks_first);
        for proof_ms in [1_000, 1_000, 3_000, 3_000, 500] {
            let (proving, wasted) = load.minute(proof_ms);
            assert!(
                proving >= 80 && wasted <= 15,
                "{slots} {asks_first} {proof_ms}: {proving} {wasted}"
            );
        }
        load.minute(500);
        assert_eq!(load.expired == 0, asks_first, "a call that is admitted gets its proof");
    }
}

#[test]
fn a_worker_that_finds_a_full_queue_learns_from_the_attempts_that_are_cut_short() {
    let mut load = Overload::new(1, false);
    (0..500).for_each(|_| load.arrive(2_000));
    let (proving, _) = load.minute(2_000);
    assert!(proving >= 80, "{proving}");
}

#[test]
fn a_task_that_cannot_meet_its_deadline_does_not_start_until_the_estimate_is_old() {
    let mut world = after_a_proof_of(5_000);
    let hopeless = with_deadline(&mut world, 2_000);
    let other = world.submit();
    assert_eq!(placed(&world, 1), [other]);
    assert_eq!(
        world.ledger.forecast(world.task(hopeless), world.now, None, 1, &[]).starts_in_ms,
        None
    );
    assert!(world.restored().unwrap().is_too_short(&circuit().id, 2_000, world.now));
    let refusal = Some(TooLate::Proof { retry_in_ms: 10_000 });
    assert_eq!(too_late(&world, TenantId::DEFAULT, 2_000, 1), refusal);
    world.cancel(other);

    world.live(10_000);
    assert_eq!(too_late(&world, TenantId::DEFAULT, 2_000, 1), None);
    let trial = with_deadline(&mut world, 2_000);
    assert_eq!(placed(&world, 1), [trial]);
    world.grant(trial);
    assert_eq!(too_late(&world, TenantId::DEFAULT, 2_000, 1), refusal, "one trial is enough");
    assert_eq!(world.ledger.late_leases(world.now), (Vec::new(), None));
    finish(&mut world, trial, 100);
    assert_eq!(too_late(&world, TenantId::DEFAULT, 2_000, 1), None);
}

#[test]
fn a_task_that_barely_fits_gives_way_but_takes_an_idle_slot() {
    let mut world = after_a_proof_of(1_000);
    let tight = with_deadline(&mut world, 6_000);
    world.now(4_950);
    assert_eq!(placed(&world, 1), [tight]);
    let fresh = with_deadline(&mut world, 6_000);
    assert_eq!((placed(&world, 1), placed(&world, 2)), (vec![fresh], vec![fresh, tight]));
}

#[test]
fn a_lease_that_has_waited_too_long_in_its_worker_is_recalled() {
    let mut world = after_a_proof_of(1_000);
    let [running, held] = [0; 2].map(|_| with_deadline(&mut world, 6_000));
    world.grant(running);
    start(&mut world, running);
    let attempt = world.grant(held);
    let at = world.now.plus(5_001);
    assert_eq!(world.ledger.late_leases(world.now), (Vec::new(), Some(at)));
    assert_eq!(world.ledger.late_leases(at), (vec![Recall { task: held, attempt }], None));
}

#[test]
fn only_the_work_that_goes_first_keeps_a_call_out() {
    let mut world = after_a_proof_of(1_000);
    let other = world.add_tenant("other", Quota::default());
    let late = |world: &World, tenant| too_late(world, tenant, 10_000, 1);
    for _ in 0..30 {
        world.submit_with(|new| new.options.priority = Priority::Low);
    }
    assert_eq!(late(&world, TenantId::DEFAULT), None);
    (0..20).for_each(|_| _ = world.submit());
    // The queue has 20 s of work, and a call needs 1.2 s and a tenth of its time.
    assert_eq!(late(&world, TenantId::DEFAULT), Some(TooLate::Queue { retry_in_ms: 12_200 }));
    assert_eq!(late(&world, other), None);
    assert_eq!(too_late(&world, TenantId::DEFAULT, 10_000, 0), None, "workers may be starting");
    let burst =
        Arrival { tenant: other, circuit: &circuit().id, allowed_ms: 10_000, on_their_way: 9 };
    assert!(world.ledger.too_late(burst, world.now, 1).is_some());
}

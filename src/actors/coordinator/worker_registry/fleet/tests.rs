//! Tests of `actors::worker_registry::fleet`.

use super::leases::{SLOWNESS_MAX, START_TIME_MAX};
use super::*;
use crate::coordinator::worker_registry::{Idle, IdleTimes};
use std::time::Duration;
use zkpnet_ledger::{Attempt, CircuitPause};

const LEASE: Duration = Duration::from_secs(10);
const TIMES: LeaseTimes =
    LeaseTimes { lease: LEASE, attempt_max: Duration::from_secs(60), stall_max: STALL_MAX };
const STALL_MAX: Duration = Duration::from_secs(20);
/// How long the circuit's latest proof took.
const USUAL: Duration = Duration::from_secs(5);
/// The time between two heartbeats.
const BEAT: Duration = Duration::from_secs(2);
const FIRST: Incarnation = Incarnation(1);
const MEMORY: u64 = 8 << 30;
/// The leader's term.
const TERM: Term = Term(7);

/// A fleet whose time passes tick by tick. A worker's link is its session.
struct World {
    fleet: Fleet<u64>,
    now: Instant,
    /// What the next heartbeats say.
    idle: IdleTimes,
    /// The leases whose tasks have ended.
    ended: BTreeSet<LeaseName>,
}

fn circuit() -> CircuitId {
    CircuitId::new("circuit").unwrap()
}

const fn still(still: Duration) -> Idle {
    Idle { still, starved: Duration::ZERO }
}

const fn starved(starved: Duration) -> Idle {
    Idle { still: Duration::ZERO, starved }
}

fn worker() -> WorkerId {
    WorkerId::new("worker").unwrap()
}

fn life() -> Life {
    (worker(), FIRST)
}

fn lease(number: u128) -> LeaseName {
    (TaskId(uuid::Uuid::from_u128(number)), Attempt(1))
}

impl World {
    fn new() -> Self {
        let now = Instant::now();
        let fleet = Fleet::new(TIMES, Some(TERM), now);
        Self { fleet, now, idle: IdleTimes::new(), ended: BTreeSet::new() }
    }

    fn with_worker() -> Self {
        let mut world = Self::new();
        assert_eq!(world.register(1), Ok(vec![Action::FleetChanged]));
        world
    }

    fn with_second_worker() -> Self {
        let mut world = Self::with_worker();
        let incarnation = FIRST;
        let held_keys = Arc::default();
        let process = Process {
            incarnation,
            session: 2,
            slots: 1,
            memory_bytes: MEMORY,
            link: 2,
            held_keys,
            gpus: Vec::new(),
        };
        world.fleet.registered(WorkerId::new("second").unwrap(), process, world.now);
        world
    }

    /// What is paused, and why.
    fn pauses(&self) -> Vec<(Option<CircuitId>, &'static str)> {
        self.fleet
            .pauses(self.now)
            .iter()
            .map(|pause| (pause.circuit.cloned(), pause.reason))
            .collect()
    }

    /// The worker proves a task until a deadline ends it, after less than any limit.
    fn cut_short(&mut self, number: u128, idle: impl Fn(Duration) -> Option<Idle>) {
        for beats in 0..=4 {
            self.idle = idle(BEAT * beats).map(|idle| (lease(number), idle)).into_iter().collect();
            self.holding(&[lease(number)], &[]);
            self.now += BEAT;
        }
        self.idle.clear();
        self.holding(&[], &[]);
    }

    fn register(&mut self, session: u64) -> Result<Vec<Action<u64>>, WorkerError> {
        self.fleet.begin_registration(&worker(), session, |_| true, self.now)?;
        let process = Process {
            incarnation: FIRST,
            session,
            slots: 1,
            memory_bytes: MEMORY,
            link: session,
            held_keys: Arc::default(),
            gpus: Vec::new(),
        };
        Ok(self.fleet.registered(worker(), process, self.now))
    }

    /// Lets time pass. Returns what the fleet wanted meanwhile.
    fn pass(&mut self, time: Duration, there: &[Life]) -> Vec<Action<u64>> {
        let until = self.now + time;
        let there = there.iter().cloned().collect();
        let mut actions = Vec::new();
        while self.now < until {
            self.now = (self.now + TIMES.liveness_tick()).min(until);
            actions.extend(self.fleet.tick(&there, self.now));
        }
        actions
    }

    fn heartbeat(
        &mut self,
        leases: &[LeaseName],
        holds: &[LeaseName],
    ) -> Result<(WorkerStatus, Vec<Action<u64>>), WorkerError> {
        self.heartbeat_with(leases, &[], holds)
    }

    /// A heartbeat of a worker that holds all its leases.
    fn holding(
        &mut self,
        proving: &[LeaseName],
        waiting: &[LeaseName],
    ) -> (WorkerStatus, Vec<Action<u64>>) {
        self.heartbeat_with(proving, waiting, &[proving, waiting].concat()).unwrap()
    }

    fn heartbeat_with(
        &mut self,
        proving: &[LeaseName],
        waiting: &[LeaseName],
        holds: &[LeaseName],
    ) -> Result<(WorkerStatus, Vec<Action<u64>>), WorkerError> {
        let proving = proving.iter().map(|lease| (*lease, Stage::Proving));
        let leases = proving.chain(waiting.iter().map(|lease| (*lease, Stage::Waiting)));
        let leased = |stage| Leased { stage, circuit: circuit(), usual: Some(USUAL) };
        let leases = leases.map(|(lease, stage)| (lease, leased(stage))).collect();
        let recorded = Recorded { leases, ended: self.ended.clone(), is_draining: false };
        let message = Heartbeat {
            worker: worker(),
            session: 1,
            incarnation: FIRST,
            holds: holds.iter().copied().collect(),
            held_keys: BTreeSet::new(),
            gpus: Vec::new(),
            idle: self.idle.clone(),
        };
        self.fleet.heartbeat(message, &recorded, &|others, _| !others.is_empty(), self.now)
    }
}

#[test]
fn a_worker_that_is_silent_for_longer_than_its_lease_is_lost_until_the_ledger_agrees() {
    let mut world = World::with_worker();
    assert_eq!(world.pass(LEASE, &[life()]), []);
    assert_eq!(world.fleet.suspects(world.now), 1);
    let lose = Action::Lose(TERM, vec![life()]);
    assert_eq!(world.pass(LEASE, &[life()]), std::slice::from_ref(&lose));
    assert_eq!(world.fleet.members(world.now), []);
    world.fleet.losses_decided();
    assert_eq!(world.pass(LEASE, &[life()]), [lose], "the first proposal had failed");
    world.fleet.losses_decided();
    assert_eq!(world.pass(LEASE, &[]), []);
    assert_eq!(world.fleet.suspects(world.now), 0);
}

#[test]
fn a_leader_waits_a_lease_for_workers_of_which_it_only_knows_from_the_ledger() {
    let mut world = World::new();
    assert_eq!(world.pass(LEASE, &[life()]), []);
    assert_eq!(world.pass(LEASE, &[life()]), [Action::Lose(TERM, vec![life()])]);
}

#[test]
fn the_time_in_which_this_process_stood_still_is_no_silence() {
    let mut world = World::with_worker();
    world.now += LEASE * 100;
    assert_eq!(world.fleet.tick(&BTreeSet::from([life()]), world.now), []);
    assert_eq!(world.fleet.members(world.now).len(), 1);
}

#[test]
fn a_name_belongs_to_one_process_while_that_is_at_work() {
    let mut world = World::with_worker();
    assert_eq!(world.register(2), Err(WorkerError::NameInUse(worker())));
    assert!(world.register(1).is_ok(), "it is the same process");
    assert_eq!(world.fleet.hear(&worker(), 1, world.now), Sender::Registered(1));
    assert_eq!(world.fleet.hear(&worker(), 2, world.now), Sender::OtherProcess);
    assert_eq!(world.fleet.drain(&worker(), 2), Sender::OtherProcess);
    world.pass(LEASE * 3 / 4, &[life()]);
    assert!(world.register(2).is_ok(), "the first process is silent");
    assert!(world.fleet.begin_registration(&worker(), 3, |_| false, world.now).is_ok());
    assert_eq!(world.fleet.hear(&worker(), 2, world.now), Sender::Unknown);
}

#[test]
fn a_lease_ends_that_its_worker_never_mentions() {
    let mut world = World::with_worker();
    let mut ended = Vec::new();
    for _ in 0..12 {
        ended.extend(world.heartbeat(&[lease(1), lease(2)], &[lease(2)]).unwrap().1);
        world.pass(LEASE / 10, &[life()]);
    }
    assert_eq!(ended, [Action::Expire(TERM, worker(), vec![lease(1)])]);
}

#[test]
fn a_lease_that_stands_still_ends_and_one_that_advances_never_does() {
    let mut world = World::with_worker();
    let all = [lease(1), lease(2), lease(3)];
    let mut beat = |after, idle_of_second, waiting: &[LeaseName]| {
        world.now += after;
        world.idle = all
            .into_iter()
            .zip([Duration::ZERO, idle_of_second, Duration::ZERO].map(still))
            .collect();
        world.heartbeat_with(&all[..1], waiting, &all).unwrap()
    };
    let active = (WorkerStatus::Active, vec![]);
    assert_eq!(beat(Duration::ZERO, STALL_MAX * 9, &all[1..]), active, "it waited for a leader");
    assert_eq!(beat(TIMES.attempt_max * 1_000, STALL_MAX, &all[1..]), active);
    let expire = Action::Expire(TERM, worker(), vec![lease(2)]);
    let paused = (WorkerStatus::Paused, vec![Action::FleetChanged, expire]);
    assert_eq!(beat(LEASE, STALL_MAX + LEASE, &all[1..]), paused);
    assert_eq!(beat(LEASE / 2, STALL_MAX * 2, &all[2..]).0, WorkerStatus::Paused);
    assert_eq!(beat(LEASE, Duration::ZERO, &all[2..]), active, "its disk is back");
}

#[test]
fn a_worker_that_loses_order_after_order_is_paused() {
    let mut world = World::with_worker();
    let standings = [1, 2, 3].map(|number| {
        world.heartbeat(&[lease(number)], &[]).unwrap();
        world.now += LEASE * 2;
        world.heartbeat(&[lease(number)], &[]).unwrap().0
    });
    assert_eq!(standings, [WorkerStatus::Active, WorkerStatus::Active, WorkerStatus::Paused]);
}

#[test]
fn a_worker_that_holds_a_task_for_too_long_loses_it_and_is_paused_until_it_lets_go() {
    let mut world = World::with_worker();
    assert_eq!(world.heartbeat(&[lease(1)], &[lease(1)]), Ok((WorkerStatus::Active, vec![])));
    world.now += TIMES.attempt_max + Duration::from_millis(1);
    let expire = Action::Expire(TERM, worker(), vec![lease(1)]);
    let paused = Ok((WorkerStatus::Paused, vec![Action::FleetChanged, expire]));
    assert_eq!(world.heartbeat(&[lease(1)], &[lease(1)]), paused);
    assert_eq!(world.fleet.members(world.now), []);
    assert_eq!(world.heartbeat(&[], &[lease(1)]), Ok((WorkerStatus::Paused, vec![])));
    assert_eq!(world.pauses(), [(None, "attempt_too_long")]);
    world.now += LEASE;
    assert_eq!(world.heartbeat(&[], &[]), Ok((WorkerStatus::Active, vec![])));
    assert!(world.fleet.members(world.now).first().unwrap().is_on_trial);
}

#[test]
fn waiting_for_files_and_behind_earlier_proofs_takes_no_time_of_an_attempt() {
    let mut world = World::with_worker();
    let leases: Vec<LeaseName> = (0..100).map(lease).collect();
    let well = (WorkerStatus::Active, vec![]);
    assert_eq!(world.holding(&[], &leases), well);
    world.now += START_TIME_MAX;
    assert_eq!(world.holding(&[], &leases), well);
    for done in 0..leases.len() {
        let (proving, waiting) = leases[done..].split_at(1);
        assert_eq!(world.holding(proving, waiting), well);
        world.now += TIMES.attempt_max;
        assert_eq!(world.holding(proving, waiting), well);
    }
}

#[test]
fn a_task_that_never_starts_is_taken_back_although_its_worker_proves_later_ones() {
    let mut world = World::with_worker();
    world.holding(&[], &[lease(0)]);
    for later in 1..=4 {
        world.now += START_TIME_MAX / 4;
        assert_eq!(world.holding(&[lease(later)], &[lease(0)]).1, []);
    }
    world.now += Duration::from_millis(1);
    let expire = Action::Expire(TERM, worker(), vec![lease(0)]);
    let paused = (WorkerStatus::Paused, vec![Action::FleetChanged, expire]);
    assert_eq!(world.holding(&[], &[lease(0)]), paused);
}

#[test]
fn the_tasks_behind_a_proof_that_hangs_are_taken_back_with_it() {
    let mut world = World::with_worker();
    world.holding(&[lease(1)], &[lease(2)]);
    world.now += TIMES.attempt_max + Duration::from_millis(1);
    let expire = Action::Expire(TERM, worker(), vec![lease(1), lease(2)]);
    assert_eq!(world.holding(&[lease(1)], &[lease(2)]).1, [Action::FleetChanged, expire]);
}

#[test]
fn a_worker_that_cannot_let_go_of_an_ended_task_is_paused_and_loses_those_behind_it() {
    let mut world = World::with_second_worker();
    world.ended.insert(lease(1));
    let mut beat = |time| {
        world.now += BEAT;
        world.idle = [(lease(1), still(time)), (lease(2), still(BEAT))].into();
        world.heartbeat_with(&[], &[lease(2)], &[lease(1), lease(2)]).unwrap()
    };
    let revoke = Action::Revoke(1, lease(1));
    assert_eq!(beat(LEASE * 2), (WorkerStatus::Active, vec![revoke.clone()]), "it is told first");
    assert_eq!(beat(LEASE).0, WorkerStatus::Active);
    let actions = vec![Action::FleetChanged, revoke, Action::Move(worker(), vec![lease(2)])];
    assert_eq!(beat(LEASE + BEAT), (WorkerStatus::Paused, actions));
    assert_eq!(beat(START_TIME_MAX).0, WorkerStatus::Paused);
    world.ended.clear();
    world.now += LEASE;
    assert_eq!(world.holding(&[], &[]).0, WorkerStatus::Active);
}

#[test]
fn an_ended_task_may_keep_a_worker_busy_only_for_a_time() {
    for (idle, limit) in [(Some(Idle::default()), START_TIME_MAX), (None, STALL_MAX)] {
        let mut world = World::with_worker();
        world.ended.insert(lease(1));
        world.idle = idle.map(|idle| (lease(1), idle)).into_iter().collect();
        let standings = [Duration::ZERO, limit, BEAT].map(|after| {
            world.now += after;
            world.heartbeat(&[], &[lease(1)]).unwrap().0 == WorkerStatus::Paused
        });
        assert_eq!(standings, [false, false, true]);
    }
}

#[test]
fn leases_that_end_before_their_limit_add_up_to_a_pause_of_the_worker_or_of_its_program() {
    type Report = fn(Duration) -> Option<Idle>;
    let cases: [(Report, _); 3] = [
        (|time| Some(still(time)), None),
        (|time| Some(starved(time)), None),
        (|_| None, Some(circuit())),
    ];
    for (idle, paused) in cases {
        let mut world = World::with_second_worker();
        let mut alone = World::with_worker();
        for number in 1..=3 {
            assert_eq!(world.pauses(), []);
            world.cut_short(number, idle);
            alone.cut_short(number, idle);
        }
        assert_eq!(world.pauses(), [(paused, "no_progress")]);
        assert_eq!(alone.pauses(), [], "no other worker would do better");
    }
}

#[test]
fn leases_that_are_cut_short_do_not_add_up_if_they_advance_or_others_are_proved() {
    let mut world = World::with_second_worker();
    for number in 1..=20 {
        world.cut_short(number, |_| Some(Idle::default()));
    }
    for number in 21..=40 {
        world.cut_short(number, |time| Some(still(time)));
        world.fleet.answered(&worker(), lease(0), Some(&Scope::Circuit(circuit())));
    }
    assert_eq!(world.pauses(), []);
}

#[test]
fn a_task_that_starves_or_is_far_too_slow_moves_only_if_another_worker_can_take_it() {
    for (idle, time) in [(starved(STALL_MAX + BEAT), BEAT), (Idle::default(), USUAL * SLOWNESS_MAX)]
    {
        let mut world = World::with_second_worker();
        let mut alone = World::with_worker();
        let active = (WorkerStatus::Active, vec![]);
        for world in [&mut world, &mut alone] {
            world.idle = [(lease(1), starved(STALL_MAX)), (lease(2), Idle::default())].into();
            assert_eq!(world.holding(&[lease(1)], &[lease(2)]), active);
            world.now += time;
            assert_eq!(world.holding(&[lease(1)], &[lease(2)]), active);
            world.now += BEAT;
            world.idle.insert(lease(1), idle);
        }
        assert_eq!(alone.holding(&[lease(1)], &[lease(2)]), active);
        let moved = vec![Action::FleetChanged, Action::Move(worker(), vec![lease(1), lease(2)])];
        assert_eq!(world.holding(&[lease(1)], &[lease(2)]), (WorkerStatus::Paused, moved));
        world.now += START_TIME_MAX;
        let goes_on = world.heartbeat(&[], &[lease(1)]);
        assert_eq!(goes_on.unwrap().0, WorkerStatus::Paused, "it is still busy");
        assert_eq!(world.pauses(), [(None, "too_slow")]);
    }
}

#[test]
fn a_starved_worker_relieves_no_other() {
    let mut world = World::with_second_worker();
    let second = Heartbeat {
        worker: WorkerId::new("second").unwrap(),
        session: 2,
        incarnation: FIRST,
        holds: [lease(2)].into(),
        held_keys: BTreeSet::new(),
        gpus: Vec::new(),
        idle: [(lease(2), starved(BEAT))].into(),
    };
    world.fleet.heartbeat(second, &Recorded::default(), &|_, _| true, world.now).unwrap();
    world.idle = [(lease(1), starved(STALL_MAX * 9))].into();
    assert_eq!(world.holding(&[lease(1)], &[]), (WorkerStatus::Active, vec![]));
}

#[test]
fn a_failing_circuit_is_paused_on_its_worker_which_stays_in_the_fleet() {
    let mut world = World::with_worker();
    let scope = Scope::Circuit(circuit());
    let ended = Ended::Badly("x");
    let actions =
        [(); 3].map(|()| world.fleet.attempt_ended(&worker(), 1, &scope, ended, world.now));
    assert_eq!(actions, [vec![], vec![], vec![Action::FleetChanged]]);
    let member = world.fleet.members(world.now).remove(0);
    assert_eq!((member.is_on_trial, member.pauses[&circuit()]), (false, CircuitPause::Paused));
    assert_eq!(world.fleet.slots(world.now), 1);
}

#[test]
fn the_fleet_of_a_round_copies_no_names_of_keys() {
    let world = World::with_worker();
    let [first, second] = [(); 2].map(|()| world.fleet.members(world.now).remove(0));
    assert!(Arc::ptr_eq(&first.held_keys, &second.held_keys));
}

#[test]
fn the_scheduler_hears_that_a_worker_is_paused_and_when_that_ends() {
    let mut world = World::with_worker();
    let fail = |world: &mut World| {
        world.fleet.attempt_ended(&worker(), 1, &Scope::Worker, Ended::Badly("x"), world.now)
    };
    assert_eq!((fail(&mut world), fail(&mut world)), (vec![], vec![]));
    assert_eq!(fail(&mut world), [Action::FleetChanged]);
    assert_eq!(world.fleet.members(world.now), []);
    assert_eq!(world.pass(LEASE, &[life()]), [Action::FleetChanged]);
    assert_eq!(world.fleet.members(world.now).len(), 1);
}

#[test]
fn a_draining_worker_gives_tasks_back_without_blame() {
    let mut world = World::with_worker();
    world.fleet.drain(&worker(), 1);
    for _ in 0..10 {
        let ended = Ended::Badly(GIVEN_BACK);
        assert_eq!(world.fleet.attempt_ended(&worker(), 1, &Scope::Worker, ended, world.now), []);
    }
    assert_eq!(world.heartbeat(&[], &[]), Ok((WorkerStatus::Draining, vec![])));
}

#[test]
fn a_deposed_leader_sends_its_workers_away_and_confirms_nothing() {
    let mut world = World::with_worker();
    assert_eq!(world.fleet.set_term(None, world.now), [Action::Reregister(1)]);
    assert!(matches!(world.heartbeat(&[], &[]), Err(WorkerError::NotLeader { .. })));
    assert_eq!(world.pass(LEASE * 3, &[life()]), []);
}

#[test]
fn a_worker_that_the_ledger_has_lost_must_register_again() {
    let mut world = World::with_worker();
    assert_eq!(world.pass(TIMES.liveness_tick(), &[]), [Action::Reregister(1)]);
    world.register(1).unwrap();
    let lost = |incarnation| Event::WorkerLost { worker: worker(), incarnation };
    assert_eq!(world.fleet.committed(&[lost(Incarnation(0))]), []);
    assert_eq!(world.fleet.committed(&[lost(FIRST)]), [Action::Reregister(1)]);
    let unknown = Err(Rejection::UnknownWorker(worker()).into());
    assert_eq!(world.heartbeat(&[], &[]), unknown);
}

#[test]
fn the_largest_memory_is_that_of_the_live_workers_that_take_tasks() {
    let mut world = World::with_worker();
    let largest = |world: &World| world.fleet.memory_max(|_| true);
    assert_eq!(world.fleet.members(world.now)[0].memory_bytes, MEMORY);
    assert_eq!(largest(&world), Some(MEMORY));
    let mut add = |name: &str, memory_bytes| {
        let process = Process {
            incarnation: FIRST,
            session: 2,
            slots: 1,
            memory_bytes,
            link: 2,
            held_keys: Arc::default(),
            gpus: Vec::new(),
        };
        world.fleet.registered(WorkerId::new(name).unwrap(), process, world.now);
        world.fleet.memory_max(|_| true)
    };
    assert_eq!(add("larger", 2 * MEMORY), Some(2 * MEMORY));
    assert_eq!(add("unknown", u64::MAX), None);
    for name in ["larger", "unknown"] {
        world.fleet.drain(&WorkerId::new(name).unwrap(), 2);
    }
    assert_eq!(largest(&world), Some(MEMORY));
    world.fleet.set_term(None, world.now);
    assert_eq!(largest(&world), None);
}

//! Workers that are restricted to tenants or circuits, and tenants that are restricted to those.

use super::*;

const SHOP: TenantId = TenantId(1);
const BANK: TenantId = TenantId(2);
const THIRD: TenantId = TenantId(3);

fn own() -> WorkerId {
    WorkerId::new("own").unwrap()
}

/// A shared worker with this capacity, and three tenants.
fn world(capacity: u32) -> World {
    let mut world = World::with_worker(capacity);
    for name in ["shop", "bank", "third"] {
        world.add_tenant(name, Quota::default());
    }
    world
}

fn restricted(world: &World, life: u64, tenants: &[&str], circuits: &[&str]) -> Command {
    let restriction = Restriction::parse(tenants.iter().copied(), circuits.iter().copied());
    let worker = Worker {
        id: own(),
        incarnation: Incarnation(life),
        session: 20 + life,
        capacity: 1,
        circuits: vec![circuit().id, CircuitId::new(CircuitId::USERS).unwrap()],
        version: "1".into(),
        state: WorkerState::Active,
        registered_at: world.now,
        lost_at: None,
    };
    let restriction = restriction.unwrap().unwrap();
    Command::RegisterRestricted(Box::new(RestrictedWorker {
        worker,
        restriction,
        memory_bytes: 1 << 40,
    }))
}

impl World {
    fn restrict(&mut self, tenants: &[&str], circuits: &[&str]) {
        let life = self.ledger.worker(&own()).map_or(1, |known| known.incarnation.0 + 1);
        self.done(restricted(self, life, tenants, circuits));
    }

    fn dedicate(&mut self, tenant: TenantId, is_on: bool) -> Outcome {
        let change = SettingsChange { has_dedicated_workers: Some(is_on), ..Default::default() };
        self.done(Command::ChangeTenant { tenant, change, at: self.now })
    }

    fn placed(&self) -> Vec<(TaskId, WorkerId)> {
        let placements = self.ledger.place(&self.fleet(), self.now, 99).into_iter();
        placements.map(|placement| (placement.task, placement.worker)).collect()
    }

    fn is_refused(&mut self, task: TaskId, worker: WorkerId) -> bool {
        let reply = self.apply(self.grant_command(task, worker.clone(), 1)).reply;
        reply == Err(Rejection::WorkerUnsuited(worker))
    }

    /// Lets the worker prove the task that it would get, and returns that task's tenant.
    fn prove_next(&mut self, worker: &WorkerId, ms: u64) -> TenantId {
        let (task, _) = self.placed().into_iter().find(|(_, of)| of == worker).unwrap();
        self.done(self.grant_command(task, worker.clone(), 1));
        let attempt = self.task(task).latest_attempt;
        self.done(Command::StartAttempt { task, attempt, worker: worker.clone(), at: self.now });
        self.now(ms);
        let result = self.proof(1);
        let worker = worker.clone();
        self.done(Command::CompleteTask { task, attempt, worker, result, at: self.now });
        self.task(task).tenant
    }
}

#[test]
fn a_name_stands_for_all_tags_and_only_for_the_circuits_of_the_right_tenant() {
    let allowed = |tenants: &[&str], circuits: &[&str]| {
        let own = Restriction::parse(tenants.iter().copied(), circuits.iter().copied());
        let own = own.unwrap().unwrap();
        let all =
            ["default pay:v1", "shop 1/pay:v1", "shop 1/pay:v2", "shop 1/pay2:v1", "bank 2/pay:v1"];
        all.map(|text| {
            let (tenant, circuit) = text.split_once(' ').unwrap();
            own.allows(&TenantName::new(tenant).unwrap(), &CircuitId::stored(circuit).unwrap())
        })
    };
    assert_eq!(allowed(&["shop"], &[]), [false, true, true, true, false]);
    assert_eq!(allowed(&[], &["pay"]), [true, false, false, false, false]);
    assert_eq!(allowed(&["shop"], &["pay"]), [false, true, true, false, false]);
    assert_eq!(allowed(&[], &["shop/pay:v2", "bank/pay"]), [false, false, true, false, true]);
}

#[test]
fn placement_and_the_ledger_keep_both_restrictions_and_no_queue_blocks_another() {
    let mut world = world(1);
    world.restrict(&["shop"], &[]);
    world.dedicate(SHOP, true);
    world.dedicate(THIRD, true);
    let [unserved, first, second, other] = [THIRD, SHOP, SHOP, BANK].map(|id| world.submit_as(id));
    assert_eq!(world.placed(), [(first, own()), (other, worker())]);
    assert!(world.is_refused(other, own()) && world.is_refused(unserved, own()));
    assert!(world.is_refused(second, worker()));
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));

    world.cancel(other);
    let fleet = world.fleet();
    assert!(world.ledger.has_vacancy(&fleet, world.now), "nothing waits for the shared worker");
    let has_vacancy = |tenant| world.ledger.vacancy(&fleet, tenant, &circuit().id).is_some();
    assert_eq!([SHOP, BANK, THIRD].map(has_vacancy), [false, true, false]);
    world.dedicate(THIRD, false);
    assert_eq!(world.placed(), [(first, own()), (unserved, worker())]);
}

#[test]
fn a_task_is_placed_once_and_both_kinds_of_workers_count_for_the_quota() {
    let mut world = world(9);
    world.restrict(&[], &["circuit"]);
    let quota = Quota { running_tasks_max: Some(2), ..Quota::default() };
    world.done(Command::SetQuota { tenant: SHOP, quota });
    let [first, second, _] = [SHOP; 3].map(|id| world.submit_as(id));
    assert_eq!(world.placed(), [(first, own()), (second, worker())]);
    world.dedicate(SHOP, true);
    assert_eq!(world.placed(), [], "the worker does not name the tenant");
}

#[test]
fn a_name_waits_for_its_tenant_and_never_passes_to_a_successor() {
    let mut world = world(1);
    world.lose(1);
    world.restrict(&["later"], &[]);
    world.submit_as(SHOP);
    assert_eq!(world.placed(), []);
    let first = world.add_tenant("later", Quota::default());
    let task = world.submit_as(first);
    assert_eq!(world.placed(), [(task, own())]);
    world.done(Command::DeleteTenant { tenant: first, cancel_tasks: true, at: world.now });
    let second = world.add_tenant("later", Quota::default());
    let task = world.submit_as(second);
    world.done(restricted(&world, 1, &["later"], &[]));
    assert!(world.placed().is_empty() && world.is_refused(task, own()));
    assert!(world.apply(restricted(&world, 1, &["shop"], &[])).reply.is_err());
    world.restrict(&["later"], &[]);
    assert_eq!(world.placed(), [(task, own())], "the operator has restarted the worker");
    world.register(own(), 3, 99, 1);
    assert_eq!(world.ledger.restriction_of(&own()), None);
}

#[test]
fn dedicating_a_tenant_takes_its_tasks_from_shared_workers_at_no_cost() {
    let mut world = world(2);
    let [task, other] = [SHOP, BANK].map(|id| world.submit_as(id));
    let attempt = world.grant(task);
    world.grant(other);
    eta::start(&mut world, task);
    let events = world.dedicate(SHOP, true).events;
    assert!(events.contains(&Event::LeaseRecalled { task, attempt, worker: worker() }));
    assert_eq!((world.task(task).lease(), world.task(task).attempts_used), (None, 0));
    assert!(world.task(other).lease().is_some());
}

#[test]
fn a_key_is_prepared_and_fetched_only_by_workers_that_may_prove_it() {
    let mut world = circuits::world();
    world.add_tenant("shop", Quota::default());
    world.restrict(&["shop"], &[]);
    let key = circuits::user_key();
    let job = PreparationJob {
        circuit: key.id,
        key: key.proving_key,
        constraints: key.constraint_digest,
        attempt: 1,
    };
    let step = |step| Command::Blob(Box::new(BlobCommand::Prepare(step)));
    let begin =
        |worker, session| step(PreparationCommand::Begin { job: job.clone(), worker, session });
    let may_fetch = |world: &World| {
        let records = [None, world.ledger.restriction_of(&own())];
        records.map(|record| world.ledger.may_fetch(record, key.proving_key, &|_| false))
    };
    world.done(step(PreparationCommand::Request { job: job.clone(), bytes: 5, memory_bytes: 9 }));
    assert!(world.apply(begin(own(), 21)).reply.is_err());
    world.done(begin(worker(), 11));
    assert_eq!(may_fetch(&world), [true, false]);
    world.dedicate(TenantId::DEFAULT, true);
    assert_eq!(world.ledger.preparation(&job.circuit).unwrap().state, PreparationState::Waiting);
    world.restrict(&["default"], &[]);
    assert_eq!(may_fetch(&world), [false, true]);
}

#[test]
fn a_verdict_waits_only_for_workers_that_may_confirm_it() {
    let mut world = world(1);
    world.restrict(&["shop"], &[]);
    let task = world.submit_as(SHOP);
    world.done(world.grant_command(task, own(), 1));
    let kind = FailureKind::WitnessUnsatisfied;
    let evidence = Evidence { kind, is_witness_checked: false, self_test: SelfTest::Passed };
    let failure_action = |world: &World| {
        world.ledger.failure_action(world.task(task), &own(), evidence, &world.fleet())
    };
    assert_eq!(failure_action(&world), FailureAction::FailAttempt);
    world.dedicate(SHOP, true);
    assert_eq!(failure_action(&world), FailureAction::FailTask);
    world.dedicate(SHOP, false);
    let cause = FailureCause::new(kind, "because");
    world.done(Command::FailAttempt {
        task,
        attempt: Attempt(1),
        worker: own(),
        cause,
        at: world.now,
    });
    assert_eq!(world.placed(), [(task, worker())]);
}

#[test]
fn time_on_its_own_worker_costs_a_tenant_nothing_at_the_shared_one() {
    let mut world = world(1);
    world.restrict(&["shop"], &[]);
    for tenant in [SHOP, SHOP, SHOP, BANK].repeat(10) {
        world.submit_as(tenant);
    }
    let mut turns_of_shop = 0;
    for _ in 0..10 {
        assert_eq!(world.prove_next(&own(), 5_000), SHOP);
        turns_of_shop += u32::from(world.prove_next(&worker(), 5_000) == SHOP);
    }
    assert_eq!(turns_of_shop, 5);
}

#[test]
fn tenants_take_turns_at_a_worker_that_names_both() {
    let mut world = world(1);
    world.restrict(&["shop", "bank"], &[]);
    for tenant in [SHOP, BANK] {
        world.dedicate(tenant, true);
        (0..4).for_each(|_| _ = world.submit_as(tenant));
    }
    let turns = [(); 4].map(|()| world.prove_next(&own(), 5_000));
    assert_eq!(turns, [SHOP, BANK, SHOP, BANK]);
}

#[test]
fn an_idle_restricted_worker_and_a_dedicated_backlog_make_no_round_longer() {
    let mut world = world(1);
    world.restrict(&["shop"], &[]);
    for number in 0..50 {
        let tenant = world.add_tenant(&format!("t{number}"), Quota::default());
        world.dedicate(tenant, number < 25);
        world.submit_as(tenant);
    }
    let plan = world.ledger.plan(&world.fleet(), world.now, 99);
    assert_eq!(plan.placements.len(), 1);
    assert!(plan.tenants_examined <= 18, "{}", plan.tenants_examined);
}

#[test]
fn health_and_estimates_count_only_the_workers_that_a_task_may_get() {
    let mut world = world(1);
    world.completed();
    world.dedicate(SHOP, true);
    let [task, next, other] = [SHOP, SHOP, BANK].map(|id| world.submit_as(id));
    let missing = |world: &World| -> Vec<_> {
        let groups = world.ledger.waiting_groups();
        groups.filter_map(|(task, _)| world.ledger.missing_worker_for(task, None)).collect()
    };
    assert_eq!(missing(&world), [WaitingFor::DedicatedWorker(circuit().id)]);
    let is_off = |task| world.ledger.is_fleet_off(world.task(task), START);
    assert_eq!([task, other].map(is_off), [true, false]);
    world.restrict(&["shop"], &[]);
    let starts =
        |task| world.ledger.forecast(world.task(task), world.now, None, 2, &[]).starts_in_ms;
    assert_eq!([task, next, other].map(starts), [Some(0), Some(34), Some(0)]);
    let is_late = |tenant| {
        let arrival = Arrival { tenant, circuit: &circuit().id, allowed_ms: 150, on_their_way: 0 };
        world.ledger.too_late(arrival, world.now, 2).is_some()
    };
    assert_eq!([SHOP, THIRD].map(is_late), [true, false]);
    world.lose(1);
    assert_eq!(missing(&world), [WaitingFor::WorkerForCircuit(circuit().id)]);
}

#[test]
fn a_large_restricted_worker_hides_no_lack_of_memory() {
    let mut world = circuits::world();
    let lacks = |world: &World| world.ledger.missing_worker(&circuits::id(), Some(10)).is_some();
    world.restrict(&["shop"], &[]);
    assert!(lacks(&world));
    world.restrict(&[], &["age-check"]);
    assert!(!lacks(&world));
}

#[test]
fn only_work_for_shared_workers_scales_them() {
    let mut world = world(1);
    world.restrict(&["bank"], &[]);
    world.dedicate(SHOP, true);
    world.dedicate(THIRD, true);
    let [running, ..] = [BANK, BANK, SHOP, SHOP].map(|id| world.submit_as(id));
    world.done(world.grant_command(running, own(), 1));
    let work = world.ledger.work(START, &|_| 1);
    let waiting = |waiting_ms| Work { waiting_ms, ..Work::default() };
    assert_eq!(work.shared, [(0, waiting(1))].into());
    assert_eq!(work.dedicated, [(SHOP, waiting(2)), (THIRD, waiting(0))].into());
}

#[test]
fn the_rules_of_the_last_release_refuse_both_restrictions() {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: RulesVersion(8) });
    assert!(world.apply(restricted(&world, 1, &["shop"], &[])).reply.is_err());
    let change = SettingsChange { has_dedicated_workers: Some(true), ..Default::default() };
    let change = Command::ChangeTenant { tenant: TenantId::DEFAULT, change, at: world.now };
    assert!(world.apply(change).reply.is_err());
}

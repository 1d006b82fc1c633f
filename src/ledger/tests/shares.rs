//! The account of worker time, and the recalls for idle tenants. Whole histories are in
//! `tests/default/sim`.

use super::*;

const BUSY: TenantId = TenantId(1);
const IDLE: TenantId = TenantId(2);
const MINUTE_MS: u64 = 60_000;

fn other() -> WorkerId {
    WorkerId::new("other").unwrap()
}

/// A world with one worker and three tenants.
fn with_tenants(capacity: u32) -> World {
    let mut world = World::with_worker(capacity);
    for name in ["busy", "idle", "third"] {
        world.add_tenant(name, Quota::default());
    }
    world
}

/// The workers with so many slots each, and with the key in memory.
fn fleet(world: &World, slots: u32) -> Vec<FleetMember> {
    let member =
        |member| FleetMember { slots, held_keys: Arc::new([circuit().id].into()), ..member };
    world.fleet().into_iter().map(member).collect()
}

/// The tasks that would be leased, and those that would be recalled.
fn plan(world: &World, slots: u32) -> (Vec<TaskId>, Vec<TaskId>) {
    let Plan { placements, recalls, .. } = world.ledger.plan(&fleet(world, slots), world.now, 9);
    (
        placements.iter().map(|placement| placement.task).collect(),
        recalls.iter().map(|recall| recall.task).collect(),
    )
}

fn used(world: &World, tenant: TenantId) -> u64 {
    world.ledger.used_ms(tenant, world.now)
}

fn start(world: &mut World, task: TaskId) {
    let Lease { attempt, worker, .. } = world.task(task).lease().unwrap().clone();
    world.done(Command::StartAttempt { task, attempt, worker, at: world.now });
}

fn recall(world: &mut World, task: TaskId) {
    let attempt = world.task(task).latest_attempt;
    world.done(Command::RecallLease { term: TERM, task, attempt, at: world.now });
}

fn prove(world: &mut World, task: TaskId, ms: u64) {
    world.grant(task);
    start(world, task);
    world.now(ms);
    world.complete(task);
}

/// A full worker. It proves the first of the busy tenant's tasks, which takes a minute.
fn full_worker<const N: usize>(capacity: u32) -> (World, [TaskId; N]) {
    let mut world = with_tenants(capacity);
    let first = world.submit_as(BUSY);
    let tasks = std::array::from_fn(|_| world.submit_as(BUSY));
    prove(&mut world, first, MINUTE_MS);
    for task in &tasks[..capacity as usize] {
        world.grant(*task);
    }
    start(&mut world, tasks[0]);
    (world, tasks)
}

#[test]
fn a_lease_counts_with_the_usual_time_until_it_runs_longer_or_ends() {
    let (mut world, [running, _]) = full_worker(1);
    assert_eq!(used(&world, BUSY), 2 * MINUTE_MS);
    world.now(2 * MINUTE_MS);
    assert_eq!(used(&world, BUSY), 3 * MINUTE_MS);
    world.cancel(running);
    assert_eq!(used(&world, BUSY), 3 * MINUTE_MS);

    let (mut world, [running, _]) = full_worker(1);
    world.now(700);
    world.fail(running, FailureKind::ProverError);
    assert_eq!(used(&world, BUSY), MINUTE_MS + 700);
}

#[test]
fn loading_counts_and_waiting_behind_a_proof_does_not() {
    let mut world = with_tenants(2);
    let [loaded, behind, _] = [BUSY, IDLE, BUSY].map(|tenant| world.submit_as(tenant));
    world.grant(loaded);
    world.grant(behind);
    world.now(500);
    start(&mut world, loaded);
    world.now(30);
    world.complete(loaded);
    start(&mut world, behind);
    world.now(30);
    world.complete(behind);
    assert_eq!([BUSY, IDLE].map(|tenant| used(&world, tenant)), [530, 30]);
}

#[test]
fn no_tenant_pays_for_a_jump_of_the_clock() {
    let (mut world, [running, _]) = full_worker(1);
    world.now(700 * 24 * 60 * MINUTE_MS);
    world.complete(running);
    assert_eq!(used(&world, BUSY), MINUTE_MS + 1);
}

#[test]
fn time_for_which_no_task_has_waited_is_no_debt() {
    let mut world = with_tenants(9);
    let alone = world.submit_as(IDLE);
    prove(&mut world, alone, 5 * MINUTE_MS);
    let flood = [(); 3].map(|()| world.submit_as(BUSY));
    let again = world.submit_as(IDLE);
    assert_eq!(plan(&world, 9).0, [flood[0], again, flood[1], flood[2]]);
}

#[test]
fn a_restored_ledger_counts_the_current_leases() {
    let (mut world, [_, _, waiting]) = full_worker(2);
    let idle = world.submit_as(IDLE);
    world.register(other(), 1, 1, 2);
    world.ledger = world.restored().unwrap();
    assert_eq!(plan(&world, 2).0, [idle, waiting]);
}

#[test]
fn the_leases_that_wait_in_a_worker_make_way_for_an_idle_tenant() {
    let (mut world, [_, second, third, _]) = full_worker(3);
    // No worker proves the circuit of this task. That must not matter to the others.
    let stuck = Circuit { id: CircuitId::new("stuck").unwrap(), ..circuit() };
    world.done(Command::RegisterCircuit(Box::new(stuck.clone())));
    world.submit_with(|new| (new.tenant, new.circuit) = (TenantId(3), stuck.id.clone()));
    assert_eq!(plan(&world, 1), (vec![], vec![]));
    let idle = world.submit_as(IDLE);
    assert_eq!(plan(&world, 1), (vec![], vec![second, third]));
    let forecast = world.ledger.forecast(world.task(idle), world.now, None, 1, &[]);
    assert_eq!((forecast.tasks_ahead, forecast.starts_in_ms), (Some(0), Some(34)));
    recall(&mut world, second);
    recall(&mut world, third);
    assert_eq!(plan(&world, 1), (vec![], vec![]), "the slot is reserved");
    world.now(MINUTE_MS - 500);
    assert_eq!(plan(&world, 1), (vec![idle, second], vec![]));
}

#[test]
fn an_idle_tenants_task_takes_a_slot_that_is_free_sooner_than_expected() {
    let (mut world, [_, held, early, _]) = full_worker(2);
    world.register(other(), 1, 1, 1);
    world.now(5_000);
    world.done(world.grant_command(early, other(), 1));
    start(&mut world, early);
    let idle = world.submit_as(IDLE);
    assert_eq!(plan(&world, 1), (vec![], vec![held]));
    recall(&mut world, held);
    world.cancel(early);
    let placed = world.ledger.place(&fleet(&world, 1), world.now, 1).remove(0);
    assert_eq!((placed.task, placed.worker), (idle, other()));
}

#[test]
fn leases_make_way_for_one_that_was_granted_with_its_submission() {
    let (mut world, [_, second, third]) = full_worker(3);
    world.cancel(third);
    assert!(world.ledger.has_vacancy(&fleet(&world, 1), world.now));
    let idle = world.submit_as(IDLE);
    world.grant(idle);
    assert_eq!(plan(&world, 1), (vec![], vec![second]));
    recall(&mut world, second);
    world.grant(second);
    assert_eq!(plan(&world, 1), (vec![], vec![]));
}

#[test]
fn leases_that_wait_for_memory_make_way_and_those_that_load_do_not() {
    let (mut world, [_, second, third]) = full_worker(3);
    world.submit_as(IDLE);
    assert_eq!(plan(&world, 3).1, [], "their starts may be on the way");
    world.now(1_000);
    assert_eq!(plan(&world, 3).1, [second, third]);
    assert_eq!(world.ledger.recall(&world.fleet(), world.now), None, "the key is not loaded");
}

#[test]
fn a_task_is_recalled_twice_at_most_and_its_worker_has_not_failed_it() {
    let (mut world, [_, held, busy]) = full_worker(2);
    world.register(other(), 1, 1, 1);
    world.now(5_000);
    world.done(world.grant_command(busy, other(), 1));
    for expected in [vec![held], vec![held], vec![]] {
        let idle = world.submit_as(IDLE);
        assert_eq!(plan(&world, 1).1, expected);
        world.cancel(idle);
        if !expected.is_empty() {
            recall(&mut world, held);
            world.live(1_000);
            // So many tasks wait that a worker may hold one behind its proof.
            let more = world.submit_as(BUSY);
            assert_eq!(plan(&world, 1).0, [held]);
            world.cancel(more);
            world.grant(held);
        }
    }
}

#[test]
fn tenants_with_a_backlog_recall_nothing() {
    let mut world = with_tenants(2);
    let [first, _] = [(); 2].map(|()| world.submit_as(IDLE));
    let [long, running, held] = [(); 3].map(|()| world.submit_as(BUSY));
    prove(&mut world, first, 10);
    prove(&mut world, long, MINUTE_MS);
    world.grant(running);
    world.grant(held);
    start(&mut world, running);
    assert_eq!(plan(&world, 1), (vec![], vec![]));
}

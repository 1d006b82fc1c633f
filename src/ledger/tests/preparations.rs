//! The preparation of keys: its attempts, its blob, its quota, and its end.

use super::circuits::{id, user_circuit, user_key};
use super::*;
use PreparationCommand::{Begin, Cancel, Fail, Finish, Lose, Request};

const POINTS: Digest = Digest([70; 32]);
const OUTDATED: Result<Reply, Rejection> = Err(Rejection::CircuitConflict);

fn put(world: &mut World, circuit: UserCircuit, key: Circuit) {
    let key = Some(key);
    let put =
        PutCircuit { circuit, key, public_signals: 3, needs_newer_worker: false, replace: true };
    world.done(Command::PutCircuit(Box::new(put)));
}

fn job(attempt: u32) -> PreparationJob {
    let key = user_key();
    PreparationJob {
        circuit: id(),
        key: key.proving_key,
        constraints: key.constraint_digest,
        attempt,
    }
}

fn step(world: &mut World, step: PreparationCommand) -> Result<Reply, Rejection> {
    world.apply(Command::Blob(Box::new(BlobCommand::Prepare(step)))).reply
}

fn request(world: &mut World) -> Result<Reply, Rejection> {
    step(world, Request { job: job(0), bytes: 500, memory_bytes: 9 })
}

fn begin(world: &mut World, attempt: u32, session: u64) -> Result<Reply, Rejection> {
    step(world, Begin { job: job(attempt), worker: worker(), session })
}

fn fail(world: &mut World, attempt: u32, is_final: bool) -> Result<Reply, Rejection> {
    step(world, Fail { job: job(attempt), cause: "why".into(), is_final })
}

fn finish(world: &mut World, attempt: u32) -> Result<Reply, Rejection> {
    step(world, Finish { job: job(attempt), points: POINTS })
}

fn state(world: &World) -> Option<PreparationState> {
    world.ledger.preparation(&id()).map(|preparation| preparation.state.clone())
}

fn need(world: &World) -> Option<Need> {
    world.ledger.needed_blobs().find(|blob| blob.id.digest == POINTS).map(|blob| blob.need)
}

fn with_circuit() -> World {
    let mut world = World::new();
    world.register(worker(), 1, 11, 1);
    put(&mut world, user_circuit(), user_key());
    world
}

fn prepared() -> World {
    let mut world = with_circuit();
    request(&mut world).unwrap();
    begin(&mut world, 1, 11).unwrap();
    assert_eq!(need(&world), None);
    finish(&mut world, 1).unwrap();
    world
}

fn other_key() -> Circuit {
    Circuit { proving_key: Digest([71; 32]), verifying_key: Digest([72; 32]), ..user_key() }
}

#[test]
fn checked_points_are_spare_and_are_made_again_when_they_are_lost() {
    let mut world = prepared();
    request(&mut world).unwrap();
    assert_eq!(
        (state(&world), need(&world)),
        (Some(PreparationState::Ready(POINTS)), Some(Need::Spare))
    );
    assert_eq!(world.restored().unwrap(), world.ledger);
    assert_eq!(step(&mut world, Lose { circuit: id(), points: Digest::ZERO }), OUTDATED);
    step(&mut world, Lose { circuit: id(), points: POINTS }).unwrap();
    assert_eq!((state(&world), need(&world)), (Some(PreparationState::Waiting), None));
    begin(&mut world, 1, 11).unwrap();
}

#[test]
fn one_live_worker_has_each_attempt_and_attempts_are_bounded() {
    let mut world = with_circuit();
    assert_eq!(begin(&mut world, 1, 11), OUTDATED, "nobody has asked for it");
    request(&mut world).unwrap();
    assert_eq!(begin(&mut world, 1, 12), OUTDATED, "another process");
    for attempt in 1..=Preparation::ATTEMPTS_MAX {
        assert_eq!(finish(&mut world, attempt - 1), OUTDATED);
        begin(&mut world, attempt, 11).unwrap();
        assert_eq!(begin(&mut world, attempt + 1, 11), OUTDATED);
        assert_eq!(fail(&mut world, attempt - 1, false), OUTDATED);
        fail(&mut world, attempt, false).unwrap();
    }
    assert_eq!(state(&world), Some(PreparationState::Failed));
    assert_eq!(begin(&mut world, Preparation::ATTEMPTS_MAX + 1, 11), OUTDATED);
    request(&mut world).unwrap();
    begin(&mut world, 1, 11).unwrap();
    fail(&mut world, 1, true).unwrap();
    assert_eq!(state(&world), Some(PreparationState::Failed));
    request(&mut world).unwrap();
    world.lose(1);
    assert_eq!(begin(&mut world, 1, 11), OUTDATED);
}

#[test]
fn a_preparation_ends_with_its_key_its_circuit_or_on_request() {
    let ends: [fn(&mut World); 4] = [
        |world| drop(step(world, Cancel(id())).unwrap()),
        |world| drop(world.done(Command::RemoveCircuit(id()))),
        |world| put(world, user_circuit(), other_key()),
        |world| {
            let replaced = user_key().verifying_key;
            let circuit = Box::new(other_key());
            world.done(Command::ReplaceKey { replaced, circuit });
        },
    ];
    for end in ends {
        let mut world = prepared();
        end(&mut world);
        assert_eq!((state(&world), need(&world)), (None, None));
        assert_eq!(finish(&mut world, 1), OUTDATED);
    }
    let mut world = prepared();
    put(&mut world, UserCircuit { generator: None, ..user_circuit() }, user_key());
    assert_eq!(need(&world), Some(Need::Spare), "the key and the constraints are the same");
    put(&mut world, user_circuit(), other_key());
    assert_eq!(request(&mut world), OUTDATED);
}

#[test]
fn a_task_of_a_former_key_gets_no_points_of_the_current_one() {
    let submit = |world: &mut World| {
        world.submit_with(|new| {
            (new.circuit, new.files) = (id(), Some(user_circuit().fingerprint()));
            new.public_inputs.clear();
        })
    };
    let mut world = with_circuit();
    put(&mut world, user_circuit(), other_key());
    let former = submit(&mut world);
    put(&mut world, user_circuit(), user_key());
    let current = submit(&mut world);
    request(&mut world).unwrap();
    begin(&mut world, 1, 11).unwrap();
    assert_eq!(world.ledger.points_for(world.task(current)), None);
    finish(&mut world, 1).unwrap();
    let points = [former, current].map(|task| world.ledger.points_for(world.task(task)));
    assert_eq!(points, [None, Some(POINTS)]);
}

#[test]
fn points_count_against_the_quota_from_the_request_until_it_fails() {
    let mut world = with_circuit();
    let tenant = TenantId::DEFAULT;
    let before = world.ledger.stored_bytes(TenantId::DEFAULT);
    let limit = |world: &mut World, more| {
        let quota = Quota { stored_bytes_max: Some(before + more), ..Quota::default() };
        world.done(Command::SetQuota { tenant, quota });
    };
    limit(&mut world, 499);
    assert!(matches!(request(&mut world), Err(Rejection::LimitReached { .. })));
    limit(&mut world, 500);
    request(&mut world).unwrap();
    request(&mut world).unwrap();
    assert_eq!(world.ledger.stored_bytes_of_all()[&tenant], before + 500);
    begin(&mut world, 1, 11).unwrap();
    fail(&mut world, 1, true).unwrap();
    assert_eq!(world.ledger.stored_bytes(tenant), before);
}

#[test]
fn a_deleted_tenant_leaves_no_preparation() {
    let mut world = World::new();
    let tenant = world.add_tenant("team", Quota::default());
    let id = CircuitId::of_tenant(tenant, "age").unwrap();
    let circuit = UserCircuit { id: id.clone(), ..user_circuit() };
    put(&mut world, circuit, Circuit { id: id.clone(), ..user_key() });
    let job = PreparationJob { circuit: id, ..job(0) };
    step(&mut world, Request { job, bytes: 500, memory_bytes: 9 }).unwrap();
    world.done(Command::DeleteTenant { tenant, cancel_tasks: true, at: world.now });
    assert_eq!(world.ledger.preparations().count(), 0);
}

#[test]
fn a_preparation_asks_for_a_worker_until_it_ends() {
    let mut world = with_circuit();
    request(&mut world).unwrap();
    assert_eq!(world.ledger.work(START, &|_| 50).shared[&9].waiting_ms, 50);
    begin(&mut world, 1, 11).unwrap();
    assert_eq!(world.ledger.work(START, &|_| 50).shared[&9].running_ms, 50);
    finish(&mut world, 1).unwrap();
    assert!(world.ledger.work(START, &|_| 50).shared.is_empty());
}

#[test]
fn workers_that_stop_cleanly_never_fail_a_preparation() {
    let mut world = with_circuit();
    request(&mut world).unwrap();
    for attempt in 1..=2 * Preparation::ATTEMPTS_MAX {
        begin(&mut world, attempt, 11).unwrap();
        world.done(Command::RetireWorker { worker: worker(), session: 11, at: world.now });
        assert_eq!(state(&world), Some(PreparationState::Waiting));
        world.register(worker(), 1, 11, 1);
    }
}

//! Names that move to another version of a circuit, demoted keys, and many public signals.

use super::circuits::{file, id, user_circuit, user_key, world};
use super::*;

pub(super) const REPLACED_KEY: Digest = Digest([3; 32]);
pub(super) const NEW_KEY: Digest = Digest([23; 32]);

/// Another version, with the same constraints.
pub(super) fn second() -> PutCircuit {
    let key = Circuit { proving_key: Digest([22; 32]), verifying_key: NEW_KEY, ..user_key() };
    PutCircuit {
        circuit: UserCircuit { generator: Some(file(21)), memory_bytes: 7, ..user_circuit() },
        key: Some(key),
        public_signals: 3,
        needs_newer_worker: false,
        replace: true,
    }
}

pub(super) fn put(put: PutCircuit) -> Command {
    Command::PutCircuit(Box::new(put))
}

fn try_submit(world: &mut World, circuit: &UserCircuit) -> Result<Reply, Rejection> {
    world.try_submit(|new| {
        (new.circuit, new.files) = (id(), Some(circuit.fingerprint()));
        new.public_inputs = Vec::new();
    })
}

pub(super) fn submit(world: &mut World, circuit: &UserCircuit) -> TaskId {
    let reply = try_submit(world, circuit);
    only_task(reply)
}

pub(super) fn completion(
    world: &World,
    task: TaskId,
    verifying_key: Digest,
    signals: usize,
) -> Command {
    let public_inputs = vec![Digest([7; 32]); signals];
    let result = Box::new(ProvenResult { public_inputs, verifying_key, ..*world.proof(1) });
    let attempt = world.task(task).latest_attempt;
    Command::CompleteTask { task, attempt, worker: worker(), result, at: world.now }
}

fn version_of(world: &World, task: TaskId) -> Option<UserCircuit> {
    world.ledger.circuit_of(world.task(task)).cloned()
}

#[test]
fn open_tasks_finish_with_the_version_that_they_were_submitted_to() {
    let mut world = world();
    let leased = submit(&mut world, &user_circuit());
    let pending = submit(&mut world, &user_circuit());
    world.grant(leased);
    let refused = put(PutCircuit { replace: false, ..second() });
    assert_eq!(world.apply(refused).reply, Err(Rejection::CircuitConflict));
    world.done(put(second()));
    world.done(put(second()));
    assert!(world.task(leased).lease().is_some());
    assert_eq!(try_submit(&mut world, &user_circuit()), Err(Rejection::CircuitUnknown));
    let later = submit(&mut world, &second().circuit);
    assert_eq!(world.restored().unwrap(), world.ledger);

    for (task, key, other) in [
        (leased, REPLACED_KEY, NEW_KEY),
        (later, NEW_KEY, REPLACED_KEY),
        (pending, REPLACED_KEY, NEW_KEY),
    ] {
        assert_eq!(world.ledger.former_versions_in_use(None).count(), 1);
        assert_eq!(world.ledger.needs_of(&id()).memory_bytes, 5_000);
        assert_eq!(world.ledger.key_of(world.task(task)).unwrap().verifying_key, key);
        if task != leased {
            world.grant(task);
        }
        let wrong = world.apply(completion(&world, task, other, 3));
        assert_eq!(wrong.reply, Err(Rejection::ResultMismatch(task)));
        world.done(completion(&world, task, key, 3));
    }
    assert_eq!(world.ledger.former_versions_in_use(None).count(), 0);
    assert_eq!(world.ledger.needs_of(&id()).memory_bytes, 7);
    let replaced = world.ledger.circuit_of_key(REPLACED_KEY).unwrap();
    assert_eq!(world.ledger.circuit_with_key(replaced), Some(&user_circuit()));
    assert_eq!(version_of(&world, pending), Some(user_circuit()));
    assert_eq!(version_of(&world, later), Some(second().circuit));
}

#[test]
fn replacing_the_key_of_the_current_version_leaves_tasks_of_former_ones_alone() {
    let mut world = world();
    let task = submit(&mut world, &user_circuit());
    world.grant(task);
    world.done(put(second()));
    let circuit = Box::new(Circuit { verifying_key: Digest([33; 32]), ..user_key() });
    world.done(Command::ReplaceKey { replaced: NEW_KEY, circuit });
    assert!(world.task(task).lease().is_some());
    world.done(completion(&world, task, REPLACED_KEY, 3));
}

#[test]
fn a_task_keeps_its_version_after_a_removal_until_it_is_deleted() {
    let mut world = world();
    let task = submit(&mut world, &user_circuit());
    world.done(Command::CancelTask { tenant: TenantId::DEFAULT, task, at: world.now });
    world.done(Command::RemoveCircuit(id()));
    assert_eq!(version_of(&world, task), Some(user_circuit()));
    submit_to_other_circuit(&mut world);
    world.done(put(second()));
    assert_eq!(version_of(&world, task), Some(user_circuit()));

    let archived = world.task(task).clone();
    world.live(Policy::default().retention_age_ms + 1);
    assert!(world.ledger.task(task).is_none());
    world.done(put(PutCircuit { circuit: user_circuit(), ..second() }));
    assert_eq!(world.ledger.circuit_of(&archived), None, "and never another version");
    let is_version = |record: &Record| matches!(record, Record::CircuitVersion(_));
    assert_eq!(world.ledger.records().filter(is_version).count(), 1);
}

#[test]
fn a_task_of_a_circuit_that_earlier_rules_removed_gets_no_names_of_its_successor() {
    let mut world = world();
    let records = world.ledger.records().filter(|record| {
        !matches!(record, Record::CircuitVersion(_) | Record::Rules(_)) && !is_history(record)
    });
    world.ledger = Ledger::restore(records.chain([Record::Rules(RulesVersion(4))])).unwrap();
    let of_constraints = UserCircuit { generator: None, ..user_circuit() };
    let [proved, cancelled] = [(); 2].map(|()| submit(&mut world, &of_constraints));
    world.grant(proved);
    world.done(completion(&world, proved, REPLACED_KEY, 3));
    world.done(Command::CancelTask { tenant: TenantId::DEFAULT, task: cancelled, at: world.now });
    assert_eq!(version_of(&world, cancelled), Some(user_circuit()));
    world.done(Command::RemoveCircuit(id()));
    let circuit = Box::new(UserCircuit { constraints: file(9), ..user_circuit() });
    world.done(add_circuit(circuit, None));
    world.done(Command::RaiseRules { to: RulesVersion(5) });
    assert_eq!([proved, cancelled].map(|task| version_of(&world, task)), [None, None]);
}

fn is_history(record: &Record) -> bool {
    matches!(record, Record::Revision(_) | Record::VersionName(..))
}

pub(super) fn under_rules_8() -> World {
    let mut world = world();
    let records = world.ledger.records().filter(|record| !matches!(record, Record::Rules(_)));
    let records = records.filter(|record| !is_history(record));
    world.ledger = Ledger::restore(records.chain([Record::Rules(RulesVersion(8))])).unwrap();
    world
}

fn submit_to_other_circuit(world: &mut World) {
    world.done(Command::RegisterCircuit(Box::new(circuit())));
    world.submit();
}

#[test]
fn a_version_whose_open_tasks_wait_for_its_key_keeps_the_name() {
    let mut world = world();
    world.done(put(PutCircuit { key: None, ..second() }));
    submit(&mut world, &second().circuit);
    let back = put(PutCircuit { circuit: user_circuit(), ..second() });
    assert!(matches!(world.apply(back).reply, Err(Rejection::CircuitInUse(_))));
}

#[test]
fn old_rules_keep_a_circuit_from_a_worker_that_cannot_read_it() {
    let mut world = under_rules_8();
    world.done(put(PutCircuit { needs_newer_worker: true, ..second() }));
    let task = submit(&mut world, &second().circuit);
    let grant = world.grant_command(task, worker(), 1);
    assert_eq!(world.apply(grant).reply, Err(Rejection::WorkerUnsuited(worker())));

    let mut registration = world.registration(worker(), 2, 12, 2);
    if let Command::RegisterWorker { circuits, .. } = &mut registration {
        let names = [CircuitId::USERS, "circom-2"];
        *circuits = names.map(|name| CircuitId::new(name).unwrap()).into();
    }
    world.done(registration);
    world.done(world.grant_command(task, worker(), 2));
}

#[test]
fn old_rules_give_extended_files_to_no_other_worker() {
    let mut world = under_rules_8();
    let extend = |version| OldCommand::Extend(Box::new(Extended::Current(put(version))));
    let refused = world.apply_old(extend(PutCircuit { replace: false, ..second() }));
    assert_eq!(refused, Err(Rejection::CircuitConflict));
    assert_eq!(world.apply_old(extend(second())), Ok(Reply::Done));
    let task = submit(&mut world, &second().circuit);
    let all = [CircuitId::USERS, "circom-2", "circom-3"];
    for life in [2, 3] {
        let mut registration = world.registration(worker(), life, 10 + life, 2);
        if let Command::RegisterWorker { circuits, .. } = &mut registration {
            *circuits = all[..life as usize].iter().flat_map(|name| CircuitId::new(name)).collect();
        }
        world.done(registration);
        let reply = world.apply(world.grant_command(task, worker(), life)).reply;
        assert_eq!(reply.is_ok(), life == 3, "{reply:?}");
    }
}

#[test]
fn a_new_leader_fails_only_waiting_tasks_whose_inputs_are_not_kept() {
    let mut world = World::with_worker(1);
    let submit = |keeps_inputs| world.submit_with(|new| new.options.keeps_inputs = keeps_inputs);
    let tasks = [false, false, true].map(submit).to_vec();
    world.grant(tasks[0]);
    world.apply(Command::LoseInputs { tasks: tasks.clone(), at: world.now }).reply.unwrap();
    let statuses: Vec<_> = tasks.iter().map(|id| world.task(*id).status()).collect();
    assert_eq!(statuses, [TaskStatus::Assigned, TaskStatus::Failed, TaskStatus::Pending]);
}

#[test]
fn a_demoted_key_has_the_origin_dev_wherever_it_is_kept() {
    let mut world = world();
    let key = Circuit { key_origin: "ceremony".into(), ..second().key.unwrap() };
    let first = PutCircuit { key: Some(key), ..second() };
    world.done(put(first.clone()));
    let task = submit(&mut world, &first.circuit);
    world.done(put(PutCircuit { circuit: user_circuit(), ..first }));
    world.done(Command::DemoteKey { verifying_key: NEW_KEY });
    let ledger = &world.ledger;
    let keys = ledger.circuits().chain(ledger.former_keys()).chain(ledger.key_of(world.task(task)));
    let origins: Vec<&str> = keys.map(|key| &*key.key_origin).collect();
    assert_eq!(origins, ["dev"; 3]);
}

#[test]
fn many_public_signals_count_from_the_submission_and_make_room_after_the_minimum_time() {
    let mut world = world();
    let signals = USERS_PUBLIC_INPUTS_MAX;
    let key = Circuit { public_inputs: signals as u32, ..second().key.unwrap() };
    let wide = PutCircuit { key: Some(key), public_signals: signals as u32, ..second() };
    let too_wide =
        put(PutCircuit { public_signals: PUBLIC_SIGNALS_CEILING as u32 + 1, ..wide.clone() });
    assert!(matches!(world.apply(too_wide).reply, Err(Rejection::Malformed(_))));
    let wider = put(PutCircuit { public_signals: signals as u32 + 1, ..wide.clone() });
    let earlier = super::programs::world(RulesVersion(7)).apply(wider).reply;
    assert!(matches!(earlier, Err(Rejection::Malformed(_))));
    world.done(put(wide.clone()));
    let submit = |world: &mut World| {
        let task = world.fresh_id();
        let circuit = id();
        let files = Some(wide.circuit.fingerprint());
        let new = NewTask { circuit, files, public_inputs: vec![], ..world.new_task(task) };
        world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply.map(|_| task)
    };
    let fitting = Policy::SIGNAL_BYTES_MAX as usize / (32 * signals);
    let tasks: Vec<TaskId> = (0..fitting).map(|_| submit(&mut world).unwrap()).collect();
    let what = LimitedResource::SignalBytes;
    let limit = Policy::SIGNAL_BYTES_MAX;
    assert_eq!(submit(&mut world), Err(Rejection::LimitReached { what, limit }));

    for &task in &tasks[..fitting / 2 + 1] {
        world.apply_unchecked(&world.grant_command(task, worker(), 1)).reply.unwrap();
        world.apply_unchecked(&completion(&world, task, NEW_KEY, signals)).reply.unwrap();
    }
    world.sweep();
    let unread = LimitedResource::UnreadSignalBytes;
    let unread = Err(Rejection::LimitReached { what: unread, limit: limit / 2 });
    assert_eq!(submit(&mut world), unread);
    world.apply(Command::Received(tasks[1..].to_vec())).reply.unwrap();
    assert_eq!(submit(&mut world), Err(Rejection::LimitReached { what, limit }));
    world.live(Policy::default().retention_min_ms);
    let is_kept = [0, 1, 2].map(|position| world.ledger.task(tasks[position]).is_some());
    assert_eq!(is_kept, [true, false, true], "the oldest proof that was read makes room");
    assert!(submit(&mut world).is_ok());
}

#[test]
fn a_choice_to_keep_no_inputs_from_earlier_rules_reaches_other_tags_and_outlasts_its_own() {
    let mut world = super::programs::world(RulesVersion(8));
    let name = id().as_str().split(':').next().unwrap().to_owned();
    let tag = CircuitId::users(&format!("{name}:other")).unwrap();
    let circuit = UserCircuit { id: tag.clone(), ..user_circuit() };
    world.done(put(PutCircuit { circuit, key: None, ..second() }));
    let choice = Command::SetCircuitField(tag.clone(), CircuitField::KeepInputs(false));
    world.apply(choice).reply.unwrap();
    assert!(!world.ledger.keeps_inputs_of(&id()));
    world.done(Command::RaiseRules { to: RulesVersion::NEWEST });
    world.done(Command::RemoveCircuit(tag));
    assert!(!world.ledger.keeps_inputs_of(&id()));
}

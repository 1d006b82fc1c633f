//! The history of a circuit, its kept versions, and going back to them.

use super::circuits::{file, id, user_circuit, user_key, world};
use super::versions::{NEW_KEY, REPLACED_KEY, completion, put, second, submit, under_rules_8};
use super::*;

/// A version with its own generator of 1,000 bytes, and its own key.
fn version(id: &CircuitId, number: u8) -> PutCircuit {
    let key = Circuit {
        id: id.clone(),
        proving_key: Digest([100 + number; 32]),
        verifying_key: Digest([150 + number; 32]),
        key_origin: "ceremony".into(),
        ..user_key()
    };
    let generator = Some(file(50 + number));
    let circuit = UserCircuit { id: id.clone(), generator, ..user_circuit() };
    PutCircuit { circuit, key: Some(key), ..second() }
}

fn add(world: &mut World, version: PutCircuit) -> VersionName {
    let id = version.circuit.id.clone();
    world.done(put(version));
    current(world, &id).version
}

fn current(world: &World, id: &CircuitId) -> Revision {
    world.ledger.current_revision(id).unwrap()
}

/// The command of a leader that has judged the present keys.
fn back_to(world: &World, id: &CircuitId, to: VersionName) -> Command {
    let ledger = &world.ledger;
    Command::RollBack(Box::new(Rollback {
        circuit: id.clone(),
        from: current(world, id).version,
        from_key: ledger.circuit(id).map(Circuit::label),
        to,
        to_key: ledger.key_of_revision(ledger.earlier_revision(id, to).unwrap()).unwrap(),
        at: world.now,
    }))
}

fn gone(world: &World, id: &CircuitId, version: VersionName) -> Option<Gone> {
    match world.ledger.earlier_revision(id, version).unwrap().state {
        RevisionState::Gone(_, why) => Some(why),
        _ => None,
    }
}

fn is_required(world: &World, digest: Digest) -> bool {
    world.ledger.needed_blobs().any(|blob| blob.id.digest == digest && blob.need == Need::Required)
}

fn blob(command: BlobCommand) -> Command {
    Command::Blob(Box::new(command))
}

#[test]
fn a_circuit_gets_its_version_and_key_back_and_keeps_its_choices_and_its_tasks_theirs() {
    let mut world = world();
    let first = current(&world, &id()).version;
    submit(&mut world, &user_circuit());
    let later = add(&mut world, second());
    let open = submit(&mut world, &second().circuit);
    world.done(Command::SetCircuitField(id(), CircuitField::KeepInputs(false)));
    world.now(5_000);
    world.done(back_to(&world, &id(), first));
    assert_eq!(world.ledger.user_circuit(&id()), Some(&user_circuit()));
    assert_eq!(world.ledger.circuit(&id()), Some(&user_key()));
    assert!(!world.ledger.keeps_inputs_of(&id()));
    let now = current(&world, &id());
    assert_eq!((now.version, now.replaced_key, now.at), (first, Some(NEW_KEY), Some(world.now)));
    let new = submit(&mut world, &user_circuit());
    let names = [open, new].map(|task| world.ledger.version_name(&id(), Some(world.task(task))));
    assert_eq!(names, [Some(later), Some(first)]);
    world.grant(open);
    world.done(completion(&world, open, NEW_KEY, 3));
    assert_eq!(world.restored().unwrap(), world.ledger);
}

#[test]
fn a_repetition_neither_goes_further_back_nor_forward_nor_undoes_a_newer_version() {
    let mut world = World::new();
    let [first, second, third] = [1, 2, 3].map(|number| add(&mut world, version(&id(), number)));
    let back = back_to(&world, &id(), second);
    for _ in 0..2 {
        world.done(back.clone());
        let now = current(&world, &id());
        assert_eq!((now.version, now.previous), (second, Some(first)));
    }
    let fourth = add(&mut world, version(&id(), 4));
    assert_eq!(world.apply(back).reply, Err(Rejection::CircuitConflict));
    assert_eq!(current(&world, &id()).previous, Some(second));
    let order: Vec<_> = world.ledger.revisions_of(&id()).map(|entry| entry.version).collect();
    assert_eq!(order, [fourth, second, third, first]);
}

#[test]
fn versions_that_differ_only_in_their_keys_have_different_names() {
    let mut world = world();
    let first = current(&world, &id()).version;
    assert_ne!(add(&mut world, PutCircuit { circuit: user_circuit(), ..second() }), first);
}

#[test]
fn the_history_and_its_files_are_bounded_and_go_with_the_circuit() {
    let mut world = World::new();
    let all: Vec<_> = (0..12).map(|number| add(&mut world, version(&id(), number))).collect();
    assert_eq!(world.ledger.revisions_of(&id()).count(), Revision::HISTORY_MAX);
    let kept: Vec<u8> = (0..12).filter(|n| is_required(&world, file(50 + n).digest)).collect();
    assert_eq!(kept, [8, 9, 10, 11]);
    assert!(is_required(&world, Digest([108; 32])));
    assert_eq!(gone(&world, &id(), all[7]), Some(Gone::Displaced));
    assert_eq!(world.apply(back_to(&world, &id(), all[7])).reply, Err(Rejection::CircuitConflict));
    world.done(Command::RemoveCircuit(id()));
    assert_eq!(world.ledger.needed_blobs().count(), 0);
    assert_eq!(world.ledger.revisions_of(&id()).count(), 0);
}

#[test]
fn the_descriptions_of_kept_versions_are_bounded_at_the_cost_of_the_largest_tenant() {
    let mut world = world();
    let first = current(&world, &id()).version;
    world.done(put(second()));
    let tenant = world.add_tenant("large", Quota::default());
    for (name, number) in (0..36).flat_map(|name| (0..4).map(move |number| (name, number))) {
        let mut large =
            version(&CircuitId::of_tenant(tenant, &format!("c{name}")).unwrap(), number);
        large.circuit.details = vec![0; PutCircuit::DETAILS_BYTES_MAX];
        world.done(put(large));
    }
    let bytes: usize = world.ledger.kept_versions().map(|kept| kept.circuit.details.len()).sum();
    assert!((63 << 20..=64 << 20).contains(&bytes), "{bytes}");
    assert_eq!(gone(&world, &id(), first), None);
}

#[test]
fn kept_versions_count_against_the_quota_and_make_room_oldest_first() {
    let mut world = World::new();
    let quota = Quota { stored_bytes_max: Some(4_500), ..Quota::default() };
    let tenant = world.add_tenant("shop", quota);
    let id = CircuitId::of_tenant(tenant, "pay").unwrap();
    let [first, second, _] = [1, 2, 3].map(|number| add(&mut world, version(&id, number)));
    assert_eq!(world.ledger.stored_bytes(tenant), 4_000);
    let upload = |world: &mut World, bytes| {
        let key = StagedKey { purpose: Purpose::Upload, tenant, digest: Digest([77; 32]) };
        let staging = Staging { key, bytes, is_streamed: false };
        let stage = BlobCommand::Stage { blob: staging, tenant_input_bytes_max: 0, at: world.now };
        world.apply(blob(stage)).reply
    };
    assert!(matches!(upload(&mut world, 2_501), Err(Rejection::LimitReached { .. })));
    assert_eq!(world.ledger.stored_bytes(tenant), 4_000, "a refusal deletes nothing");
    assert_eq!(upload(&mut world, 1_500), Ok(Reply::Done));
    assert_eq!([first, second].map(|old| gone(&world, &id, old)), [Some(Gone::Displaced), None]);
    let files = Some(version(&id, 3).circuit.fingerprint());
    world.submit_with(|new| (new.tenant, new.circuit, new.files) = (tenant, id.clone(), files));
    assert_eq!(gone(&world, &id, second), Some(Gone::Displaced));
    assert_eq!(world.ledger.stored_bytes(tenant), 3_510);
}

#[test]
fn a_withdrawn_key_returns_through_no_version_and_no_tag_of_its_tenant() {
    let mut world = World::new();
    let tenant = world.add_tenant("other", Quota::default());
    let [replaced, later] =
        ["age-check:a", "age-check:b"].map(|tag| CircuitId::users(tag).unwrap());
    let foreign = CircuitId::of_tenant(tenant, "age-check").unwrap();
    let all = [id(), replaced.clone(), later.clone(), foreign.clone()];
    let firsts = all.clone().map(|id| add(&mut world, version(&id, 1)));
    let key = version(&id(), 1).key;
    let same_key = add(&mut world, PutCircuit { key, ..version(&id(), 2) });
    for id in [&replaced, &foreign] {
        add(&mut world, version(id, 3));
    }
    let circuit = Box::new(version(&id(), 4).key.unwrap());
    world.done(Command::ReplaceKey { replaced: Digest([151; 32]), circuit });
    add(&mut world, version(&later, 5));
    for (id, first) in all.iter().zip(firsts).take(3) {
        assert_eq!(gone(&world, id, first), Some(Gone::Withdrawn));
        assert_eq!(world.apply(back_to(&world, id, first)).reply, Err(Rejection::CircuitConflict));
        assert_eq!(world.apply(put(version(id, 1))).reply, Err(Rejection::KeyWithdrawn));
    }
    assert_eq!(current(&world, &id()).version, same_key);
    assert_eq!(gone(&world, &id(), same_key), Some(Gone::Withdrawn));
    world.done(back_to(&world, &foreign, firsts[3]));
    assert_eq!(world.restored().unwrap(), world.ledger);
}

#[test]
fn a_key_comes_back_with_its_check_and_with_the_lower_origin_that_it_has_got_since() {
    let first = version(&id(), 1);
    let key = first.key.clone().unwrap();
    let checked = |change, remark: Option<&str>| {
        let report = KeyReport { is_prepared: true, remark: remark.map(Box::from) };
        Command::CheckedKey(Box::new(CheckedKey { change, report }))
    };
    let weak = |origin: &str| Circuit { key_origin: origin.into(), ..key.clone() };
    let again = |origin| Box::new(PutCircuit { key: Some(weak(origin)), ..version(&id(), 3) });
    for (finding, origin) in [
        (Command::DemoteKey { verifying_key: key.verifying_key }, "dev"),
        (checked(KeyChange::Relabel(Box::new(weak("imported"))), Some("why")), "imported"),
        (checked(KeyChange::Put(again("dev")), None), "dev"),
        (checked(KeyChange::Put(again("imported")), Some("another .ptau")), "ceremony"),
    ] {
        let mut world = World::new();
        world.done(checked(KeyChange::Put(Box::new(first.clone())), None));
        let name = current(&world, &id()).version;
        add(&mut world, PutCircuit { key: Some(key.clone()), ..version(&id(), 2) });
        let judged_before = back_to(&world, &id(), name);
        world.done(finding);
        assert_eq!(world.apply(judged_before).reply, Err(Rejection::CircuitConflict));
        add(&mut world, version(&id(), 4));
        world.done(back_to(&world, &id(), name));
        assert_eq!(world.ledger.circuit(&id()), Some(&weak(origin)));
        assert!(world.ledger.key_report(&weak(origin)).unwrap().is_prepared);
    }
}

#[test]
fn a_version_with_a_lost_file_is_not_kept() {
    let mut world = World::new();
    let [first, second] = [1, 2].map(|number| add(&mut world, version(&id(), number)));
    let blobs = vec![file(51).digest, file(52).digest];
    world.done(blob(BlobCommand::AcceptLoss { blobs, at: world.now }));
    assert_eq!(world.ledger.lost_blobs().count(), 1);
    add(&mut world, version(&id(), 3));
    assert_eq!([first, second].map(|old| gone(&world, &id(), old)), [Some(Gone::Lost); 2]);
    assert_eq!(world.ledger.lost_blobs().count(), 0);
}

#[test]
fn a_prepared_key_is_prepared_again() {
    let mut world = world();
    let first = current(&world, &id()).version;
    let Circuit { proving_key: key, constraint_digest: constraints, .. } = user_key();
    let job = PreparationJob { circuit: id(), key, constraints, attempt: 0 };
    let request = PreparationCommand::Request { job, bytes: 500, memory_bytes: 9 };
    world.done(blob(BlobCommand::Prepare(request)));
    let asked = world.ledger.preparation(&id()).cloned();
    world.done(put(second()));
    assert_eq!(world.ledger.preparation(&id()), None);
    world.done(back_to(&world, &id(), first));
    assert_eq!(world.ledger.preparation(&id()), asked.as_ref());
}

#[test]
fn earlier_rules_keep_nothing_and_their_last_version_comes_back_as_it_was() {
    let mut world = under_rules_8();
    let bare = |number| {
        let version = version(&id(), number);
        PutCircuit { circuit: UserCircuit { generator: None, ..version.circuit }, ..version }
    };
    let old = add(&mut world, bare(1));
    assert_eq!(world.ledger.revisions_of(&id()).count(), 0);
    world.done(Command::RaiseRules { to: RulesVersion::NEWEST });
    assert_eq!(current(&world, &id()).previous, None);
    add(&mut world, bare(2));
    assert!(world.ledger.needs_known_inputs(&id()));
    assert_eq!(world.ledger.earlier_revision(&id(), old).unwrap().at, None);
    world.done(back_to(&world, &id(), old));
    assert_eq!(world.ledger.version_name(&id(), None), Some(old));
    assert!(!world.ledger.needs_known_inputs(&id()));
}

#[test]
fn a_version_that_never_got_its_key_is_passed_over() {
    let mut world = world();
    let first = current(&world, &id()).version;
    world.done(put(PutCircuit { key: None, ..second() }));
    add(&mut world, version(&id(), 1));
    let now = current(&world, &id());
    assert_eq!((now.previous, now.replaced_key), (Some(first), Some(REPLACED_KEY)));
}

#[test]
fn a_deleted_tenant_leaves_no_history() {
    let mut world = World::new();
    let tenant = world.add_tenant("shop", Quota::default());
    let id = CircuitId::of_tenant(tenant, "pay").unwrap();
    let [first, _] = [1, 2].map(|number| add(&mut world, version(&id, number)));
    let circuit = Box::new(version(&id, 3).key.unwrap());
    world.done(Command::ReplaceKey { replaced: Digest([152; 32]), circuit });
    let back = back_to(&world, &id, first);
    world.done(Command::DeleteTenant { tenant, cancel_tasks: true, at: world.now });
    assert_eq!(world.apply(back).reply, Err(Rejection::UnknownTenant));
    let is_left = |record: Record| {
        matches!(record, Record::Revision(_) | Record::VersionName(..) | Record::WithdrawnKey(_))
    };
    assert!(!world.ledger.records().any(is_left));
    assert_eq!(world.ledger.needed_blobs().count(), 0);
}

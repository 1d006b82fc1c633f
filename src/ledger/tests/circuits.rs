//! Circuits that users add.

use super::*;

pub(super) fn id() -> CircuitId {
    CircuitId::users("age-check").unwrap()
}

pub(super) fn file(byte: u8) -> FileRef {
    FileRef { digest: Digest([byte; 32]), bytes: 1000 }
}

pub(super) fn user_circuit() -> UserCircuit {
    UserCircuit {
        id: id(),
        constraints: file(1),
        generator: Some(file(2)),
        symbols: None,
        memory_bytes: 5_000,
        details: vec![1, 2, 3],
    }
}

pub(super) fn user_key() -> Circuit {
    Circuit { id: id(), public_inputs: 3, ..circuit() }
}

fn add(key: Option<Circuit>) -> Command {
    add_circuit(Box::new(user_circuit()), key.map(Box::new))
}

/// A ledger with a user's circuit, and a worker that proves such circuits.
pub(super) fn world() -> World {
    let mut world = World::new();
    world.done(add(Some(user_key())));
    let Command::RegisterWorker { worker, incarnation, session, capacity, version, at, .. } =
        world.registration(worker(), 1, 11, 2)
    else {
        unreachable!()
    };
    let circuits = vec![CircuitId::new(CircuitId::USERS).unwrap()];
    world.done(Command::RegisterWorker {
        worker,
        incarnation,
        session,
        capacity,
        circuits,
        version,
        at,
    });
    world
}

/// Submits a task of which the last two public inputs are known.
fn submit(world: &mut World, key: Option<&str>) -> Result<Reply, Rejection> {
    let id = world.fresh_id();
    let new = NewTask {
        circuit: self::id(),
        public_inputs: vec![Digest([8; 32]), Digest([9; 32])],
        files: Some(user_circuit().fingerprint()),
        idempotency_key: key.map(super::key),
        ..world.new_task(id)
    };
    world.apply(Command::Submit(vec![vec![new]])).reply
}

fn complete(world: &mut World, task: TaskId, public_inputs: Vec<Digest>) -> Outcome {
    let result = ProvenResult {
        proof: vec![1],
        public_inputs,
        verifying_key: Digest([3; 32]),
        proving_ms: 1,
        verifying_ms: 1,
    };
    let worker = worker();
    let at = world.now;
    world.apply(Command::CompleteTask {
        task,
        attempt: Attempt(1),
        worker,
        result: Box::new(result),
        at,
    })
}

#[test]
fn a_name_without_a_tag_has_the_tag_latest() {
    assert_eq!(id().as_str(), "age-check:latest");
    assert_eq!(CircuitId::users("a:v2").unwrap().as_str(), "a:v2");
    for wrong in ["", ":v2", "a:", "a:b:c", "a b", "ä"] {
        assert!(CircuitId::users(wrong).is_err(), "{wrong:?}");
    }
}

#[test]
fn a_circuit_is_added_once_and_never_changed() {
    let mut world = World::new();
    assert_eq!(world.ledger.wanted_circuits().count(), 0);
    world.done(add(None));
    assert!(world.ledger.wanted_circuits().eq([&id()]), "the circuit needs a key");
    world.done(add(None));
    world.done(add(Some(user_key())));
    assert_eq!(world.ledger.wanted_circuits().count(), 0);
    let other = UserCircuit { constraints: file(7), ..user_circuit() };
    let other = add_circuit(Box::new(other), None);
    assert_eq!(world.apply(other).reply, Err(Rejection::CircuitConflict));
    let foreign = Circuit { constraint_digest: Digest([7; 32]), ..user_key() };
    assert!(matches!(world.apply(add(Some(foreign))).reply, Err(Rejection::Malformed(_))));
    let restored = world.restored().unwrap();
    assert_eq!(restored, world.ledger);
}

#[test]
fn earlier_rules_know_no_circuits_of_users() {
    let mut ledger = Ledger::default();
    let at = LogPosition { term: TERM, index: LogIndex(1) };
    assert!(matches!(ledger.apply(at, &add(None)).reply, Err(Rejection::Malformed(_))));
}

#[test]
fn a_proof_must_be_about_the_known_public_inputs_and_tells_the_others() {
    let mut world = world();
    let task = only_task(submit(&mut world, Some("key")));
    world.grant(task);
    let [known, output] = [vec![Digest([8; 32]), Digest([9; 32])], vec![Digest([7; 32])]];
    let changed = [output.clone(), vec![Digest([8; 32]); 2]].concat();
    for wrong in
        [known.clone(), changed, vec![], [output.clone(), output.clone(), known.clone()].concat()]
    {
        let reply = complete(&mut world, task, wrong).reply;
        assert_eq!(reply, Err(Rejection::ResultMismatch(task)));
    }
    let all = [output, known].concat();
    assert_eq!(complete(&mut world, task, all.clone()).reply, Ok(Reply::Done));
    assert_eq!(world.ledger.task(task).unwrap().public_inputs, all);
    // The repeated request still has only the inputs that were known.
    assert_eq!(only_task(submit(&mut world, Some("key"))), task);
}

#[test]
fn a_circuit_is_removed_when_no_open_task_needs_it_and_its_key_stays_for_its_proofs() {
    let mut world = world();
    let task = only_task(submit(&mut world, None));
    let remove = || Command::RemoveCircuit(id());
    assert!(matches!(world.apply(remove()).reply, Err(Rejection::CircuitInUse(_))));
    world.grant(task);
    assert!(matches!(world.apply(remove()).reply, Err(Rejection::CircuitInUse(_))));
    world.done(Command::CancelTask { tenant: TenantId::DEFAULT, task, at: world.now });
    world.done(remove());
    assert_eq!(world.apply(remove()).reply, Err(Rejection::CircuitUnknown));
    assert_eq!(submit(&mut world, None), Err(Rejection::CircuitUnknown));
    assert!(world.ledger.circuit_of_key(Digest([3; 32])).is_none());
    // A key that was made in the meantime comes too late.
    let late = Command::RegisterCircuit(Box::new(user_key()));
    assert_eq!(world.apply(late).reply, Err(Rejection::CircuitUnknown));
    // The same circuit can come back.
    world.done(add(Some(user_key())));
    let task = only_task(submit(&mut world, None));
    world.grant(task);
    let signals = [7, 8, 9].map(|byte| Digest([byte; 32])).to_vec();
    assert_eq!(complete(&mut world, task, signals).reply, Ok(Reply::Done));
    world.done(remove());
    assert!(world.ledger.circuit_of_key(Digest([3; 32])).is_some());
}

#[test]
fn a_key_and_inputs_for_an_earlier_circuit_of_the_same_name_are_refused() {
    let mut world = world();
    world.done(Command::RemoveCircuit(id()));
    let other = UserCircuit { constraints: file(5), ..user_circuit() };
    world.done(add_circuit(Box::new(other), None));
    let key = Command::RegisterCircuit(Box::new(user_key()));
    assert_eq!(world.apply(key).reply, Err(Rejection::CircuitUnknown));
    assert_eq!(submit(&mut world, None), Err(Rejection::CircuitUnknown));
}

#[test]
fn a_circuit_is_for_its_tenant_only_and_those_of_the_operators_are_for_all() {
    let mut world = world();
    let [owner, stranger] = ["owner", "stranger"].map(|n| world.add_tenant(n, Quota::default()));
    let own = CircuitId::of_tenant(owner, "age-check").unwrap();
    assert_eq!((own.name(), own.tenant()), (id().as_str(), owner));
    assert_eq!(CircuitId::stored(own.as_str()), Ok(own.clone()));
    let of_owner = UserCircuit { id: own.clone(), constraints: file(5), ..user_circuit() };
    world.done(add_circuit(Box::new(of_owner), None));
    let mut submit = |tenant, circuit: &CircuitId, constraints: FileRef| {
        world.try_submit(|new| {
            new.tenant = tenant;
            (new.circuit, new.files) = (
                circuit.clone(),
                Some(UserCircuit { constraints, ..user_circuit() }.fingerprint()),
            );
        })
    };
    assert!(submit(owner, &own, file(5)).is_ok());
    for other in [stranger, TenantId::DEFAULT] {
        assert_eq!(submit(other, &own, file(5)), Err(Rejection::CircuitUnknown));
    }
    for tenant in [owner, stranger, TenantId::DEFAULT] {
        assert!(submit(tenant, &id(), file(1)).is_ok());
    }
}

#[test]
fn the_files_of_circuits_count_towards_the_quota_of_their_tenant() {
    let mut world = World::new();
    // The circuit has two files of 1000 bytes.
    let quota = Quota { stored_bytes_max: Some(2_010), ..Quota::default() };
    let tenant = world.add_tenant("small", quota);
    let add = |name: &str| {
        let id = CircuitId::of_tenant(tenant, name).unwrap();
        let circuit = UserCircuit { id, constraints: file(name.as_bytes()[0]), ..user_circuit() };
        add_circuit(Box::new(circuit), None)
    };
    let full = Rejection::LimitReached { what: LimitedResource::TenantBytes, limit: 2_010 };
    world.done(add("first"));
    assert_eq!(world.apply(add("second")).reply, Err(full.clone()));
    let task = world.submit_as(tenant);
    assert_eq!(world.ledger.stored_bytes(tenant), 2_010);
    assert_eq!(world.try_submit(|new| new.tenant = tenant), Err(full));
    world.cancel(task);
    world.done(Command::RemoveCircuit(CircuitId::of_tenant(tenant, "first").unwrap()));
    world.done(add("second"));
}

#[test]
fn a_worker_gets_only_tasks_for_which_it_has_the_memory() {
    let mut world = world();
    submit(&mut world, None).unwrap();
    let position = |memory_bytes| {
        let member = FleetMember {
            has_gpu: false,
            worker: worker(),
            incarnation: Incarnation(1),
            slots: 1,
            is_on_trial: false,
            pauses: Default::default(),
            held_keys: Arc::default(),
            memory_bytes,
        };
        world.ledger.place(&[member], world.now, 10).len()
    };
    assert_eq!((position(4_999), position(5_000), position(u64::MAX)), (0, 1, 1));
}

#[test]
fn a_task_that_needs_more_memory_than_any_worker_has_waits_and_says_so() {
    let mut world = world();
    submit(&mut world, None).unwrap();
    let task = world.ledger.list(TenantId::DEFAULT, &TaskFilter::default(), None, 1).tasks[0].id;
    let waits = |largest| world.ledger.waiting_for(world.task(task), world.now, largest);
    let circuit = id();
    let needed_bytes = 5_000;
    let largest_bytes = 4_999;
    let reason = WaitingFor::WorkerWithMemory { circuit, needed_bytes, largest_bytes };
    assert_eq!(waits(Some(4_999)), Some(reason));
    for enough_or_unknown in [Some(5_000), None] {
        assert_eq!(waits(enough_or_unknown), Some(WaitingFor::FreeWorker));
    }
}

#[test]
fn tenants_can_have_the_same_key_without_learning_of_each_other() {
    let mut world = World::new();
    let tenants = ["one", "other"].map(|name| world.add_tenant(name, Quota::default()));
    let [one, other] = tenants;
    let with_key = |tenant, key: u8| {
        let id = CircuitId::of_tenant(tenant, "age-check").unwrap();
        Box::new(Circuit { id, verifying_key: Digest([key; 32]), ..user_key() })
    };
    for (tenant, key) in [(one, 3), (other, 4)] {
        let key = with_key(tenant, key);
        let circuit = Box::new(UserCircuit { id: key.id.clone(), ..user_circuit() });
        world.done(add_circuit(circuit, Some(key)));
    }
    for (tenant, replaced, key) in [(other, 4, 3), (one, 3, 5), (other, 3, 6)] {
        let replaced = Digest([replaced; 32]);
        let circuit = with_key(tenant, key);
        world.done(Command::ReplaceKey { replaced, circuit });
    }
    let back = Command::ReplaceKey { replaced: Digest([6; 32]), circuit: with_key(other, 3) };
    assert_eq!(world.apply(back).reply, Err(Rejection::CircuitConflict), "it was its own key");
    // Both can still verify their earlier proofs.
    let former = world.ledger.former_keys().filter(|key| key.verifying_key == Digest([3; 32]));
    let owners: BTreeSet<TenantId> = former.map(|key| key.id.tenant()).collect();
    assert_eq!(owners, BTreeSet::from(tenants));
    assert_eq!(world.restored(), Ok(world.ledger.clone()));
}

#[test]
fn no_tenant_keeps_another_from_adding_circuits() {
    let mut world = World::new();
    let [many, few] = ["many", "few"].map(|name| world.add_tenant(name, Quota::default()));
    let add = |tenant, number: usize| {
        let id = CircuitId::of_tenant(tenant, &format!("circuit:{number}")).unwrap();
        let circuit = Box::new(UserCircuit { id, ..user_circuit() });
        add_circuit(circuit, None)
    };
    for number in 0..Policy::USER_CIRCUITS_MAX {
        assert_eq!(world.apply_unchecked(&add(many, number)).reply, Ok(Reply::Done));
    }
    let refused = world.apply(add(many, Policy::USER_CIRCUITS_MAX)).reply;
    let what = LimitedResource::Circuits;
    let limit = Policy::USER_CIRCUITS_MAX as u64;
    assert_eq!(refused, Err(Rejection::LimitReached { what, limit }));
    world.done(add(few, 0));
}

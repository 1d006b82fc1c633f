//! Tasks that need a witness program.

use super::circuits::{file, id, user_circuit, user_key};
use super::*;

fn without_generator() -> UserCircuit {
    UserCircuit { generator: None, symbols: Some(file(4)), ..user_circuit() }
}

pub(super) fn world(rules: RulesVersion) -> World {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: rules });
    let circuit = Box::new(without_generator());
    let key = Some(Box::new(user_key()));
    world.done(add_circuit(circuit, key));
    world
}

pub(super) fn register(
    world: &mut World,
    name: &str,
    program: Option<(&str, FileRef)>,
) -> WorkerId {
    let capability = program.and_then(|(tenant, constraints)| {
        WitnessProgram::new(&TenantName::new(tenant).unwrap(), constraints.digest).capability()
    });
    let worker = WorkerId::new(name).unwrap();
    let mut command = world.registration(worker.clone(), 1, 11, 1);
    if let Command::RegisterWorker { circuits, .. } = &mut command {
        *circuits =
            [CircuitId::new(CircuitId::USERS).ok(), capability].into_iter().flatten().collect();
    }
    world.done(command);
    worker
}

fn submit(world: &mut World, needs_program: bool) -> Result<TaskId, Rejection> {
    let files = Some(without_generator().fingerprint());
    let reply = world.try_submit(|new| {
        (new.circuit, new.files, new.needs_program) = (id(), files, needs_program)
    });
    reply.map(|reply| only_task(Ok(reply)))
}

fn placed(world: &World) -> Vec<(TaskId, WorkerId)> {
    let placements = world.ledger.place(&world.fleet(), world.now, usize::MAX);
    placements.into_iter().map(|placement| (placement.task, placement.worker)).collect()
}

#[test]
fn a_task_goes_only_to_a_worker_with_its_program_and_delays_no_other_task() {
    let mut world = world(RulesVersion::NEWEST);
    let plain = register(&mut world, "a-plain", None);
    let unsuited = [
        plain.clone(),
        register(&mut world, "b-other-tenant", Some(("shop", file(1)))),
        register(&mut world, "c-other-circuit", Some(("default", file(2)))),
    ];
    let task = submit(&mut world, true).unwrap();
    let with_witness = submit(&mut world, false).unwrap();
    assert_eq!(placed(&world), [(with_witness, plain.clone())]);
    for worker in unsuited {
        let grant = world.grant_command(task, worker.clone(), 1);
        assert_eq!(world.apply(grant).reply, Err(Rejection::WorkerUnsuited(worker)));
    }
    let forecast = |task| world.ledger.forecast(world.task(task), world.now, None, 3, &[]);
    assert_eq!(forecast(task).waiting_for, Some(WaitingFor::WorkerWithProgram(id())));
    assert_eq!(forecast(with_witness).tasks_ahead, Some(0));
    assert_eq!(world.restored().unwrap(), world.ledger);

    let equipped = register(&mut world, "d-equipped", Some(("default", file(1))));
    assert_eq!(placed(&world), [(task, equipped), (with_witness, plain)]);
}

#[test]
fn earlier_rules_take_no_such_task() {
    let mut world = world(RulesVersion(5));
    let refused = submit(&mut world, true);
    assert_eq!(refused, Err(Rejection::CircuitUnknown));
    submit(&mut world, false).unwrap();
}

#[test]
fn the_longest_name_of_a_tenant_leaves_room_for_a_digest() {
    let tenant = TenantName::new(&"t".repeat(TenantName::LENGTH_MAX)).unwrap();
    let name = WitnessProgram::new(&tenant, Digest([0xab; 32])).capability().unwrap();
    assert!(name.as_str().ends_with("t.abababababababa") && !name.conventions().has_files);
}

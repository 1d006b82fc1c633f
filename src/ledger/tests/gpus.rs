//! A fleet in which one worker has a GPU and another has none.

use super::*;

const CPU_MS: u64 = 4_000;
const GPU_MS: u64 = 40;

fn with_gpu() -> WorkerId {
    WorkerId::new("z-gpu").unwrap()
}

fn mixed(mut world: World) -> World {
    world.done(Command::RegisterCircuit(Box::new(circuit())));
    world.register(worker(), 1, 11, 1);
    world.register(with_gpu(), 1, 12, 1);
    world
}

fn fleet(world: &World) -> Vec<FleetMember> {
    let member = |own: FleetMember| FleetMember { has_gpu: own.worker == with_gpu(), ..own };
    world.fleet().into_iter().map(member).collect()
}

fn prove(world: &mut World, worker: WorkerId, proving_ms: u64) -> TaskId {
    let task = world.submit();
    world.done(world.grant_command(task, worker.clone(), 1));
    let gpu_us = if worker == with_gpu() { proving_ms * 1_000 } else { 0 };
    let result = ProvenResult { proving_ms, verifying_ms: 0, ..*world.proof(1) };
    world.done(Command::Report(Box::new(AttemptReport {
        task,
        attempt: Attempt(1),
        worker,
        end: Reported::Proof(Box::new(result)),
        resource_usage: ResourceUsage { cpu_us: 1, gpu_us, ..ResourceUsage::default() },
        at: world.now,
    })));
    task
}

fn measured(cpu_ms: u64) -> World {
    let mut world = mixed(World::new());
    prove(&mut world, worker(), cpu_ms);
    prove(&mut world, with_gpu(), GPU_MS);
    world
}

fn placed(world: &World) -> Vec<WorkerId> {
    let placements = world.ledger.place(&fleet(world), world.now, 9);
    placements.into_iter().map(|placement| placement.worker).collect()
}

fn occupy_the_gpu(world: &mut World) {
    let task = world.submit();
    world.done(world.grant_command(task, with_gpu(), 1));
}

#[test]
fn tasks_and_usage_keep_gpu_time_once_the_rules_allow_it() {
    for (rules, gpu_us) in [(9, 0), (10, GPU_MS * 1_000)] {
        let mut world = World::empty();
        world.done(Command::RaiseRules { to: RulesVersion(rules) });
        let mut world = mixed(world);
        let task = prove(&mut world, with_gpu(), GPU_MS);
        prove(&mut world, with_gpu(), GPU_MS);
        assert_eq!((world.task(task).cpu_us, world.task(task).gpu_us), (Some(1), gpu_us));
        let rows = world.ledger.usage_rows(Day(0)..=Day(u64::MAX), None);
        assert_eq!(rows.map(|row| row.totals.gpu_us).sum::<u64>(), 2 * gpu_us);
    }
}

#[test]
fn each_kind_of_worker_has_its_own_pace_after_a_restart_too() {
    let world = measured(CPU_MS);
    for ledger in [&world.ledger, &world.restored().unwrap()] {
        let usual = [worker(), with_gpu()].map(|id| ledger.usual_proof_ms_on(&circuit().id, &id));
        assert_eq!(usual, [Some(CPU_MS), Some(GPU_MS)]);
    }
}

#[test]
fn a_large_circuit_goes_to_the_gpu_and_a_small_one_to_the_cpu() {
    for (cpu_ms, expected) in [(CPU_MS, with_gpu()), (GPU_MS + 10, worker())] {
        let mut world = measured(cpu_ms);
        world.submit();
        assert_eq!(placed(&world), [expected]);
    }
}

#[test]
fn the_size_of_its_key_decides_for_a_circuit_that_is_not_measured() {
    for (bytes, expected) in [(100 << 20, with_gpu()), (1 << 20, worker())] {
        let mut world = mixed(World::new());
        let keys = vec![(circuit().proving_key, bytes)];
        let note = BlobCommand::Note { inputs: vec![], keys, others: vec![], at: world.now };
        world.done(Command::Blob(Box::new(note)));
        world.submit();
        assert_eq!(placed(&world), [expected]);
    }
}

#[test]
fn a_task_waits_for_a_busy_gpu_only_as_long_as_that_can_save_time() {
    let mut world = measured(CPU_MS);
    occupy_the_gpu(&mut world);
    assert_eq!(world.ledger.vacancy(&fleet(&world), TenantId::DEFAULT, &circuit().id), None);
    world.submit();
    let plan = world.ledger.plan(&fleet(&world), world.now, 9);
    assert_eq!(plan.placements, []);
    assert_eq!(plan.gpu_wait_end, Some(world.now.plus(CPU_MS - GPU_MS)));
    assert_eq!(world.ledger.place(&world.fleet(), world.now, 9).len(), 1, "the card has failed");
    world.now(CPU_MS - GPU_MS);
    assert_eq!(placed(&world), [worker()]);
}

#[test]
fn a_task_that_has_failed_on_the_gpu_does_not_wait_for_it() {
    let mut world = measured(CPU_MS);
    world.set_policy(|policy| policy.retry_backoff_base_ms = 0);
    let task = world.submit();
    world.done(world.grant_command(task, with_gpu(), 1));
    let cause = FailureCause::new(FailureKind::ProverError, "because");
    let at = world.now;
    world.done(Command::FailAttempt { task, attempt: Attempt(1), worker: with_gpu(), cause, at });
    assert_eq!(placed(&world), [worker()]);
}

#[test]
fn a_deadline_is_judged_by_the_kind_of_worker() {
    let mut world = measured(CPU_MS);
    let is_too_short = |world: &World| world.ledger.is_too_short(&circuit().id, 1_000, world.now);
    assert!(!is_too_short(&world));
    let short = world.submit_with(|new| new.options.deadline_ms = Some(1_000));
    assert_eq!(placed(&world), [with_gpu()]);
    occupy_the_gpu(&mut world);
    assert_eq!(placed(&world), [], "the CPU would be late");
    world.cancel(short);
    world.submit_with(|new| new.options.deadline_ms = Some(CPU_MS + 500));
    assert_eq!(placed(&world), [worker()], "the CPU can meet it only if it begins now");
    let at = world.now;
    let lose =
        Command::LoseWorker { term: TERM, worker: with_gpu(), incarnation: Incarnation(1), at };
    world.done(lose);
    assert!(is_too_short(&world));
}

//! Placement: which worker gets which task.

use super::*;

fn named(text: &str) -> WorkerId {
    WorkerId::new(text).unwrap()
}

fn chosen(placements: &[Placement]) -> Vec<&str> {
    placements.iter().map(|placement| placement.worker.as_str()).collect()
}

#[test]
fn a_worker_that_holds_the_key_goes_first_then_the_least_loaded_then_the_first_by_name() {
    let mut world = World::with_worker(4);
    world.register(named("b"), 1, 1, 2);
    world.register(named("a"), 1, 1, 2);
    for _ in 0..8 {
        world.submit();
    }
    let mut fleet = world.fleet();
    let placed = world.ledger.place(&fleet, world.now, 20);
    assert_eq!(chosen(&placed), ["a", "b", "worker", "worker", "a", "b", "worker", "worker"]);
    fleet.iter_mut().find(|member| member.worker == named("b")).unwrap().held_keys =
        Arc::new([circuit().id].into());
    let placed = world.ledger.place(&fleet, world.now, 4);
    assert_eq!(chosen(&placed), ["b", "b", "a", "worker"]);
    fleet.reverse();
    assert_eq!(
        world.ledger.place(&fleet, world.now, 4),
        placed,
        "the order of the fleet does not matter"
    );
}

#[test]
fn a_circuit_that_no_worker_can_take_does_not_hold_up_the_others() {
    let mut world = World::with_worker(1);
    let other = Circuit { id: CircuitId::new("other").unwrap(), ..circuit() };
    world.done(Command::RegisterCircuit(Box::new(other.clone())));
    for _ in 0..3 {
        world.submit_with(|new| new.circuit = other.id.clone());
    }
    let fitting = world.submit();
    let placed = world.ledger.place(&world.fleet(), world.now, 9);
    assert_eq!(placed.iter().map(|placement| placement.task).collect::<Vec<_>>(), [fitting]);
}

#[test]
fn priority_is_a_head_start_and_no_more() {
    let head_start_ms = Policy::PRIORITY_HEAD_START_MS;
    for (later_by_ms, is_overtaken) in [(head_start_ms - 1, true), (head_start_ms, false)] {
        let mut world = World::with_worker(1);
        let normal = world.submit();
        world.now(later_by_ms);
        let high = world.submit_with(|new| new.options.priority = Priority::High);
        let first = world.ledger.place(&world.fleet(), world.now, 1)[0].task;
        assert_eq!(first, if is_overtaken { high } else { normal }, "{later_by_ms} ms later");
    }
}

#[test]
fn a_leader_whose_clock_is_behind_does_not_propose_a_task_that_is_overdue_by_the_ledgers_clock() {
    let mut world = World::with_worker(1);
    let overdue = world.submit_with(|new| new.options.deadline_ms = Some(10));
    world.now(50);
    let next = world.submit();
    let placed = world.ledger.place(&world.fleet(), UnixMillis(world.now.0 - 45), 10);
    assert_eq!(placed.iter().map(|placement| placement.task).collect::<Vec<_>>(), [next]);
    assert_ne!(next, overdue);
}

#[test]
fn a_back_off_that_ended_by_the_ledgers_clock_has_ended_for_a_leader_whose_clock_is_behind() {
    let mut world = World::with_worker(1);
    let task = world.submit();
    world.grant(task);
    world.fail(task, FailureKind::ProverError);
    world.now(1_000_000);
    world.submit();
    let placed = world.ledger.place(&world.fleet(), START, 1);
    assert_eq!(placed.first().map(|placement| placement.task), Some(task));
}

#[test]
fn a_worker_that_the_fleet_names_twice_is_not_given_more_than_its_capacity() {
    let mut world = World::with_worker(1);
    world.submit();
    world.submit();
    let fleet = [world.fleet(), world.fleet()].concat();
    assert_eq!(world.ledger.place(&fleet, world.now, 10).len(), 1);
}

#[test]
fn a_task_back_from_its_back_off_is_not_held_up_by_one_of_a_circuit_that_nobody_can_take() {
    let mut world = World::with_worker(2);
    let other = Circuit { id: CircuitId::new("other").unwrap(), ..circuit() };
    world.done(Command::RegisterCircuit(Box::new(other.clone())));
    let mut registration = world.registration(named("gone"), 1, 1, 1);
    if let Command::RegisterWorker { circuits, .. } = &mut registration {
        *circuits = vec![other.id.clone()];
    }
    world.done(registration);
    let stuck = world.submit_with(|new| new.circuit = other.id.clone());
    let fitting = world.submit();
    world.done(world.grant_command(stuck, named("gone"), 1));
    world.grant(fitting);
    let term = TERM;
    let incarnation = Incarnation(1);
    let at = world.now;
    world.done(Command::LoseWorker { term, worker: named("gone"), incarnation, at });
    world.fail(fitting, FailureKind::ProverError);
    // The ledger's clock has not moved since. Both tasks are found by the end of their back-off.
    let placed = world.ledger.place(&world.fleet(), world.now.plus(60_000), 9);
    assert_eq!(placed.iter().map(|placement| placement.task).collect::<Vec<_>>(), [fitting]);
}

#[test]
fn a_vacancy_is_of_who_would_be_given_the_next_task_and_there_is_none_while_one_waits() {
    let mut world = World::with_worker(1);
    world.register(named("a"), 1, 1, 1);
    let vacancy = |world: &World| {
        let fleet = world.fleet();
        let member = world
            .ledger
            .vacancy(&fleet, TenantId::DEFAULT, &circuit().id)
            .map(|member| member.worker.clone());
        member.filter(|_| world.ledger.has_vacancy(&fleet, world.now))
    };
    let first = vacancy(&world).unwrap();
    world.submit();
    assert!(vacancy(&world).is_none(), "the waiting task goes first");
    let placed = world.ledger.place(&world.fleet(), world.now, 9);
    assert_eq!(chosen(&placed), [first.as_str()]);
    world.done(world.grant_command(placed[0].task, placed[0].worker.clone(), 1));
    let second = vacancy(&world).unwrap();
    assert_ne!(first, second, "its capacity is one");
    world.submit();
    let placed = world.ledger.place(&world.fleet(), world.now, 9);
    assert_eq!(chosen(&placed), [second.as_str()]);
    world.done(world.grant_command(placed[0].task, placed[0].worker.clone(), 1));
    assert!(vacancy(&world).is_none(), "no worker has room");
}

/// A worker that fails immediately always has room, and must not get the task again because of
/// that.
#[test]
fn a_task_that_failed_waits_for_a_worker_that_has_not_failed_it() {
    let mut world = World::with_worker(9);
    world.register(named("healthy"), 1, 1, 1);
    let busy = world.submit();
    world.done(world.grant_command(busy, named("healthy"), 1));
    let failed = world.submit();
    world.grant(failed);
    world.fail(failed, FailureKind::ProverError);
    world.now(60_000);
    world.sweep();
    let next = world.submit();
    let placed = |world: &World, fleet: &[FleetMember]| -> Vec<(TaskId, String)> {
        let placements = world.ledger.place(fleet, world.now, 9);
        placements
            .into_iter()
            .map(|placement| (placement.task, placement.worker.to_string()))
            .collect()
    };
    // The failed task keeps its place in the queue, and does not block the others.
    assert_eq!(placed(&world, &world.fleet()), [(next, "worker".to_owned())]);
    world.done(Command::CancelTask { tenant: TenantId::DEFAULT, task: busy, at: world.now });
    let both = [(failed, "healthy".to_owned()), (next, "worker".to_owned())];
    assert_eq!(placed(&world, &world.fleet()), both);
    // Without the other worker, the task has nothing to wait for.
    let alone: Vec<FleetMember> =
        world.fleet().into_iter().filter(|member| member.worker == worker()).collect();
    assert_eq!(placed(&world, &alone)[0], (failed, "worker".to_owned()));
}

#[test]
fn a_task_is_held_ahead_only_while_enough_others_wait() {
    let mut world = World::with_worker(2);
    world.register(named("other"), 1, 1, 2);
    let mut fleet = world.fleet();
    fleet.iter_mut().for_each(|member| member.slots = 1);
    let position = |world: &World| world.ledger.place(&fleet, world.now, 9).len();
    let mut placed = Vec::new();
    for _ in 1..=5 {
        world.submit();
        placed.push(position(&world));
    }
    // The third task would wait behind a proof, although the other worker could finish first.
    assert_eq!(placed, [1, 2, 2, 3, 4]);
    let alone = &fleet[..1];
    assert_eq!(world.ledger.place(alone, world.now, 9).len(), 2, "there is no other worker");
}

#[test]
fn a_worker_on_trial_gets_one_task() {
    let mut world = World::with_worker(9);
    for _ in 0..3 {
        world.submit();
    }
    let mut fleet = world.fleet();
    fleet[0].is_on_trial = true;
    assert_eq!(world.ledger.place(&fleet, world.now, 9).len(), 1);
}

/// The failure may be due to the task, or to a missing key for its circuit, and not to the worker.
#[test]
fn a_worker_on_trial_is_tried_with_a_task_that_it_has_not_failed() {
    let mut world = World::with_worker(9);
    let failed = world.submit();
    world.grant(failed);
    world.give_back(failed);
    let mut fleet = world.fleet();
    fleet[0].is_on_trial = true;
    let placed = |world: &World| {
        let placements = world.ledger.place(&fleet, world.now, 9);
        placements.iter().map(|placement| placement.task).collect::<Vec<_>>()
    };
    assert_eq!(placed(&world), [failed], "there is no other");
    let other = world.submit();
    assert_eq!(placed(&world), [other]);
}

#[test]
fn a_circuit_that_is_paused_on_a_worker_holds_up_no_other_and_gets_one_trial_at_a_time() {
    let mut world = World::new();
    let other = Circuit { id: CircuitId::new("other").unwrap(), ..circuit() };
    for circuit in [circuit(), other.clone()] {
        world.done(Command::RegisterCircuit(Box::new(circuit)));
    }
    let mut registration = world.registration(worker(), 1, 1, 9);
    if let Command::RegisterWorker { circuits, .. } = &mut registration {
        circuits.push(other.id.clone());
    }
    world.done(registration);
    let [failed, untried, _] = [(); 3].map(|()| world.submit());
    world.grant(failed);
    world.give_back(failed);
    let healthy = world.submit_with(|new| new.circuit = other.id.clone());
    let with = |pause| {
        let pauses = Arc::new([(circuit().id, pause)].into());
        [FleetMember { pauses, ..world.fleet().remove(0) }]
    };
    let paused = with(CircuitPause::Paused);
    let on_trial = with(CircuitPause::OnTrial);
    assert_eq!(tasks(&world.ledger.place(&paused, world.now, 9)), [healthy]);
    assert_eq!(world.ledger.vacancy(&paused, TenantId::DEFAULT, &circuit().id), None);
    let stopped = world.ledger.stopped_circuits(&paused);
    assert_eq!(stopped, [circuit().id]);
    let forecast = world.ledger.forecast(world.task(healthy), world.now, None, 9, &stopped);
    assert_eq!(forecast.tasks_ahead, Some(0));

    assert_eq!(world.ledger.stopped_circuits(&on_trial), []);
    assert_eq!(tasks(&world.ledger.place(&on_trial, world.now, 9)), [untried, healthy]);
    world.grant(untried);
    assert_eq!(tasks(&world.ledger.place(&on_trial, world.now, 9)), [healthy]);
}

fn tasks(placements: &[Placement]) -> Vec<TaskId> {
    placements.iter().map(|placement| placement.task).collect()
}

#[test]
fn tenants_take_turns_until_one_reaches_its_quota() {
    let mut world = World::with_worker(9);
    let quota = Quota { running_tasks_max: Some(2), ..Quota::default() };
    let [many, few] = ["many", "few"].map(|name| world.add_tenant(name, Quota::default()));
    let a: Vec<TaskId> = (0..4).map(|_| world.submit_as(many)).collect();
    let b = [world.submit_as(few), world.submit_as(few)];
    let placed = tasks(&world.ledger.place(&world.fleet(), world.now, 9));
    assert_eq!(placed, [a[0], b[0], a[1], b[1], a[2], a[3]]);
    world.grant(a[0]);
    world.grant(a[1]);
    let placed = tasks(&world.ledger.place(&world.fleet(), world.now, 9));
    assert_eq!(placed, [b[0], b[1], a[2], a[3]], "tasks that workers hold count, too");
    world.done(Command::SetQuota { tenant: many, quota });
    assert_eq!(tasks(&world.ledger.place(&world.fleet(), world.now, 9)), b);
}

#[test]
fn a_task_that_was_passed_over_does_not_exceed_the_quota_of_its_tenant() {
    let mut world = World::with_worker(1);
    world.register(named("other"), 1, 1, 1);
    let failed = world.submit();
    world.grant(failed);
    world.give_back(failed);
    world.done(world.grant_command(failed, named("other"), 1));
    let task = failed;
    let attempt = Attempt(2);
    let worker = named("other");
    world.done(Command::ReturnLease { task, attempt, worker, at: world.now });
    world.live(60_000);
    let fresh = world.submit();
    let mut fleet = world.fleet();
    fleet.iter_mut().for_each(|member| member.is_on_trial = true);
    assert_eq!(tasks(&world.ledger.place(&fleet, world.now, 9)), [fresh, failed]);
    let quota = Quota { running_tasks_max: Some(1), ..Quota::default() };
    world.done(Command::SetQuota { tenant: TenantId::DEFAULT, quota });
    assert_eq!(tasks(&world.ledger.place(&fleet, world.now, 9)), [fresh]);
}

/// How long a worker takes for each proof.
const PROOF_MS: u64 = 1_000;
/// How many tasks a worker proves at once. It holds as many further ones.
const SLOTS: u32 = 2;

/// One round of the scheduler and of the workers, which prove tasks in the order of their leases.
fn round(world: &mut World, fleet: &[FleetMember]) {
    let held = |world: &World, member: &FleetMember| {
        let mut held: Vec<(TaskId, Lease)> = world
            .ledger
            .leases_held_by(&member.worker)
            .map(|(task, lease)| (task, lease.clone()))
            .collect();
        held.sort_by_key(|(task, _)| world.granted_at[task]);
        held
    };
    let accept = |world: &mut World, command: &Command| {
        assert_eq!(world.apply_unchecked(command).reply, Ok(Reply::Done));
    };
    let at = world.now;
    for (task, Lease { attempt, worker, started_at, .. }) in
        fleet.iter().flat_map(|member| held(world, member)).collect::<Vec<_>>()
    {
        if started_at.is_some_and(|start| start.plus(PROOF_MS) <= at) {
            let result = world.proof(1);
            accept(world, &Command::CompleteTask { task, attempt, worker, result, at });
        }
    }
    loop {
        let placements = world.ledger.place(fleet, at, 99);
        for Placement { task, attempt, worker, incarnation } in placements.clone() {
            let grant = Command::GrantLease { term: TERM, task, attempt, worker, incarnation, at };
            accept(world, &grant);
        }
        if !placements.is_empty() {
            continue;
        }
        let Some(Recall { task, attempt }) = world.ledger.recall(fleet, at) else { break };
        accept(world, &Command::RecallLease { term: TERM, task, attempt, at });
    }
    for member in fleet {
        for (task, Lease { attempt, worker, .. }) in
            held(world, member).into_iter().take(SLOTS as usize)
        {
            accept(world, &Command::StartAttempt { task, attempt, worker, at });
        }
    }
}

#[test]
fn ten_thousand_tasks_of_a_tenant_delay_another_by_no_more_than_one_proof() {
    let mut world = World::with_worker(2 * SLOTS);
    world.register(named("other"), 1, 1, 2 * SLOTS);
    let [busy, modest] = ["busy", "modest"].map(|name| world.add_tenant(name, Quota::default()));
    let mut fleet = world.fleet();
    fleet.iter_mut().for_each(|member| member.slots = SLOTS);
    for _ in 0..10_000 {
        let id = world.fresh_id();
        let new = NewTask { tenant: busy, ..world.new_task(id) };
        let reply = world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply;
        assert_eq!(reply, Ok(Reply::Submitted(vec![id])));
    }
    for pause_ms in [350, 1_000, 1_700, 3_050, 1_000] {
        for _ in 0..=pause_ms / 50 {
            round(&mut world, &fleet);
            world.now(50);
        }
        let single = world.submit_as(modest);
        let submitted_at = world.now;
        while world.task(single).status() != TaskStatus::InProgress {
            round(&mut world, &fleet);
            assert!(world.now <= submitted_at.plus(PROOF_MS), "it waits for more than one proof");
            world.now(50);
        }
    }
    assert!(world.ledger.count(TaskStatus::Completed) > 20);
    world.ledger.check_invariants().unwrap();
}

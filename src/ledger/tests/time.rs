//! Time-based changes: back-offs, deadlines and retention.

use super::*;

#[test]
fn a_clock_that_goes_back_does_not_take_the_ledgers_with_it() {
    let mut world = World::with_worker(1);
    world.now(1_000);
    world.sweep();
    world.done(Command::AdvanceClock { at: START });
    assert_eq!(world.ledger.now(), START.plus(1_000));
    world.now = START;
    let task = world.submit();
    assert_eq!(world.task(task).created_at, START.plus(1_000));
}

#[test]
fn the_end_of_time_is_survived() {
    let mut world = World::with_worker(1);
    let task = world.submit_with(|new| new.options.deadline_ms = Some(u64::MAX));
    world.grant(task);
    world.now = UnixMillis(u64::MAX);
    world.fail(task, FailureKind::ProverError);
    let late = world.submit_with(|new| new.options.priority = Priority::Low);
    assert_eq!(
        world.ledger.place(&world.fleet(), world.now, 9).len(),
        1,
        "the other one is overdue"
    );
    assert_eq!(world.ledger.queue_position(world.task(late)), Some(1));
    world.sweep();
    assert!(!world.ledger.task(task).is_some_and(Task::is_open));
    assert!(world.task(late).is_open());
}

#[test]
fn an_overdue_task_fails_with_the_next_sweep_and_its_holder_is_told() {
    let mut world = World::with_worker(1);
    let task = world.submit_with(|new| new.options.deadline_ms = Some(10));
    let attempt = world.grant(task);
    world.now(9);
    assert!(world.sweep().events.is_empty());
    world.now(1);
    let outcome = world.sweep();
    assert_eq!(
        outcome.events,
        [
            Event::LeaseRevoked { task, attempt, worker: worker() },
            Event::TaskFailed { task, reason: FailureReason::DeadlinePassed },
        ]
    );
    assert_eq!(world.task(task).attempts_used, 0);
}

#[test]
fn finished_tasks_are_forgotten_by_age_with_everything_that_is_theirs() {
    let mut world = World::with_worker(1);
    let done = world.completed();
    let keyed = world.submit_with(|new| new.idempotency_key = Some(key("a")));
    world.cancel(keyed);
    let age_ms = Policy::default().retention_age_ms;
    assert!(world.live(age_ms - 1).events.is_empty());
    let open = world.submit();
    world.now(1);
    let outcome = world.sweep();
    let mut forgotten = outcome.events.clone();
    forgotten.sort_by_key(|event| format!("{event:?}"));
    assert_eq!(forgotten, [Event::TaskForgotten(done), Event::TaskForgotten(keyed)]);
    assert!(outcome.bodies.contains(&BodyOp::Drop(BodyKey::Proof(done))));
    assert!(
        outcome.touched.contains(&RecordKey::Task(done))
            && world.ledger.record(&RecordKey::Task(done)).is_none()
    );
    assert!(world.ledger.task(open).is_some());
    let id = world.fresh_id();
    let new = NewTask { idempotency_key: Some(key("a")), ..world.new_task(id) };
    assert_eq!(
        world.apply_submit(new).reply,
        Ok(Reply::Submitted(vec![id])),
        "the key is free again"
    );
}

#[test]
fn a_failed_tasks_input_is_dropped_when_it_is_forgotten() {
    let mut world = World::with_worker(1);
    let task = world.submit_with(|new| new.options.deadline_ms = Some(1));
    world.now(1);
    assert!(world.sweep().bodies.is_empty());
    assert!(
        world
            .live(Policy::default().retention_age_ms)
            .bodies
            .contains(&BodyOp::Drop(BodyKey::Input(task)))
    );
}

#[test]
fn results_beyond_the_count_are_forgotten_oldest_first() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| (policy.retention_count, policy.retention_min_ms) = (2, 0));
    let mut tasks = Vec::new();
    for _ in 0..4 {
        tasks.push(world.completed());
        world.now(1);
    }
    world.sweep();
    let kept: Vec<TaskId> =
        tasks.iter().copied().filter(|task| world.ledger.task(*task).is_some()).collect();
    assert_eq!(kept, tasks[2..]);
    assert_eq!(world.ledger.counters().tasks_forgotten, 2);
}

#[test]
fn a_sweep_does_a_bounded_part_and_says_that_there_is_more() {
    let mut world = World::with_worker(1);
    let some_more = Policy::SWEEP_MAX + 10;
    let submit = |_| world.submit_with(|new| new.options.deadline_ms = Some(1));
    let tasks = (0..some_more).map(submit).collect();
    world.now(1);
    let failed = |outcome: &Outcome| {
        outcome.events.iter().filter(|event| matches!(event, Event::TaskFailed { .. })).count()
    };
    assert_eq!(failed(&world.sweep()), Policy::SWEEP_MAX);
    assert!(world.ledger.next_sweep_at().unwrap() <= world.now);
    assert_eq!(failed(&world.sweep()), 10);
    world.apply(Command::Received(tasks)).reply.unwrap();
    world.set_policy(|policy| policy.retention_count = 0);
    let forgotten = |outcome: &Outcome| {
        outcome.events.iter().filter(|event| matches!(event, Event::TaskForgotten(_))).count()
    };
    assert_eq!(forgotten(&world.sweep()), Policy::SWEEP_MAX);
    assert!(world.ledger.next_sweep_at().unwrap() <= world.now);
    assert_eq!(forgotten(&world.sweep()), 10);
    assert_eq!(world.ledger.next_sweep_at(), None);
}

#[test]
fn any_command_that_carries_the_time_ends_back_offs() {
    let mut world = World::with_worker(1);
    let task = world.submit();
    world.grant(task);
    world.fail(task, FailureKind::ProverError);
    assert_eq!(world.ledger.queue_position(world.task(task)), None);
    let end = world.ledger.next_backoff_end().unwrap();
    world.now(end.0 - world.now.0);
    let refused = Command::CancelTask { tenant: TenantId(9), task, at: world.now };
    assert!(world.apply(refused).reply.is_err());
    assert_eq!(world.ledger.next_backoff_end(), None);
    assert_eq!(world.ledger.queue_position(world.task(task)), Some(0));
}

#[test]
fn a_sweep_that_is_due_by_the_ledgers_clock_is_due_at_once() {
    let mut world = World::with_worker(1);
    world.submit_with(|new| new.options.deadline_ms = Some(10));
    assert_eq!(world.ledger.next_sweep_at(), Some(START.plus(10)));
    world.now(10);
    world.submit();
    assert_eq!(world.ledger.next_sweep_at(), Some(UnixMillis(0)), "a leader's clock may be behind");
    world.sweep();
    assert_eq!(
        world.ledger.next_sweep_at(),
        Some(START.plus(10 + 300_000)),
        "the clock must advance while something ages"
    );
}

#[test]
fn a_lost_worker_asks_for_a_sweep() {
    let mut world = World::with_worker(1);
    assert_eq!(world.ledger.next_sweep_at(), None);
    world.lose(1);
    assert_eq!(world.ledger.next_sweep_at(), Some(START.plus(300_000)));
    world.set_policy(|policy| policy.retention_age_ms = 60_000);
    assert_eq!(world.ledger.next_sweep_at(), Some(START.plus(60_000)));
}

const DAY_MS: u64 = 86_400_000;

#[test]
fn a_clock_that_is_days_ahead_has_nothing_forgotten() {
    let mut world = World::with_worker(1);
    let mut tasks: Vec<TaskId> = (0..5).map(|_| world.completed()).collect();
    tasks.push(world.submit_with(|new| new.idempotency_key = Some(key("a"))));
    world.grant(tasks[5]);
    world.complete(tasks[5]);
    world.lose(1);
    for _ in 0..40 {
        world.now(10 * DAY_MS);
        assert!(world.sweep().events.is_empty());
    }
    let again = NewTask { idempotency_key: Some(key("a")), ..world.new_task(TaskId(Uuid::max())) };
    assert_eq!(only_task(world.apply_submit(again).reply), tasks[5]);
    // Time that passes in small steps counts. Everything is deleted when it is old enough.
    assert!(world.live(Policy::default().retention_age_ms - 1).events.is_empty());
    assert_eq!(world.live(1).events.len(), tasks.len());
    assert!(world.ledger.worker(&worker()).is_none());
}

#[test]
fn a_clock_that_was_ahead_is_set_back() {
    let mut world = World::with_worker(4);
    let done = world.completed();
    let in_time = world.submit_with(|new| new.options.deadline_ms = Some(60 * DAY_MS));
    let deadline = world.task(in_time).deadline;
    let time = START.plus(5_000);
    world.now(30 * DAY_MS);
    let late = world.completed();
    let waits = world.submit_with(|new| new.options.deadline_ms = Some(7_000));
    world.grant(waits);
    world.fail(waits, FailureKind::ProverError);
    let backoff_ms = world.ledger.next_backoff_end().unwrap().0 - world.now.0;
    let held = world.submit();
    world.grant(held);
    let outcome = world.done(Command::SetClockBack { term: TERM, to: time });
    assert_eq!(world.ledger.now(), time);
    let touched = [late, waits, held].map(RecordKey::Task);
    assert!(touched.iter().all(|task| outcome.touched.contains(task)));
    assert!(!outcome.touched.contains(&RecordKey::Task(done)), "its dates were right");
    assert_eq!(world.task(done).finished_at(), Some(START));
    assert_eq!(world.task(late).finished_at(), Some(time));
    assert_eq!(world.task(in_time).deadline, deadline);
    assert_eq!(world.task(waits).deadline, Some(time.plus(7_000)));
    assert_eq!(world.ledger.next_backoff_end(), Some(time.plus(backoff_ms)));
    assert_eq!(world.restored(), Ok(world.ledger.clone()));
    // From here on, time passes normally. Only the five seconds before are not counted.
    world.now = time;
    world.complete(held);
    let events = world.live(Policy::default().retention_age_ms - 1).events;
    assert!(!events.contains(&Event::TaskForgotten(done)));
    assert!(world.live(1).events.contains(&Event::TaskForgotten(done)));
}

#[test]
fn an_api_key_that_was_made_while_the_clock_was_ahead_does_not_live_longer_for_that() {
    let mut world = World::new();
    let earlier = ApiKey { expires_at: Some(START.plus(90 * DAY_MS)), ..api_key(1, TenantId(0)) };
    world.done(Command::AddKey(Box::new(earlier)));
    world.now(30 * DAY_MS);
    let tenant = world.add_tenant("shop", Quota::default());
    let created_at = world.now;
    let expires_at = Some(world.now.plus(DAY_MS));
    let later = ApiKey { created_at, expires_at, ..api_key(2, TenantId(0)) };
    world.done(Command::AddKey(Box::new(later)));
    world.done(Command::NoteKeyUses(vec![(KeyId(1), world.now)]));
    let time = START.plus(5_000);
    let outcome = world.done(Command::SetClockBack { term: TERM, to: time });
    assert!([1, 2].iter().all(|key| outcome.touched.contains(&RecordKey::ApiKey(KeyId(*key)))));
    let ends = [1, 2].map(|key| world.ledger.api_key(KeyId(key)).unwrap().expires_at.unwrap());
    assert_eq!(ends, [START.plus(90 * DAY_MS), time.plus(DAY_MS)]);
    assert_eq!(world.ledger.tenant(tenant).unwrap().created_at, time);
    let last_use = time.plus(1);
    world.done(Command::NoteKeyUses(vec![(KeyId(1), last_use)]));
    assert_eq!(world.ledger.api_key(KeyId(1)).unwrap().last_used_at, Some(last_use));
}

#[test]
fn a_clock_is_set_back_by_the_leader_and_by_the_newer_rules_only() {
    let mut world = World::new();
    let stale = world.apply(Command::SetClockBack { term: Term(TERM.0 - 1), to: UnixMillis(1) });
    assert!(matches!(stale.reply, Err(Rejection::StaleTerm { .. })));
    world.done(Command::SetClockBack { term: TERM, to: START.plus(1) });
    assert_eq!(world.ledger.now(), START, "the command must not move the clock forward");
    world.ledger = Ledger::default();
    let refused = world.apply(Command::SetClockBack { term: TERM, to: UnixMillis(0) });
    assert!(matches!(refused.reply, Err(Rejection::Malformed(_))));
}

#[test]
fn many_gaps_are_remembered_as_few_and_make_nothing_older() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_age_ms = DAY_MS);
    let mut tasks = Vec::new();
    for _ in 0..100 {
        tasks.push(world.completed());
        world.now(3_600_000);
        world.sweep();
        assert!(world.live(60_000).events.is_empty());
    }
    assert!(world.live(DAY_MS - 100 * 60_000 - 1).events.is_empty());
    // Some tasks are kept longer, because of the gaps that were merged.
    world.live(100 * 3_600_000);
    assert!(tasks.iter().all(|task| world.ledger.task(*task).is_none()));
}

#[test]
fn outages_before_a_result_do_not_make_it_younger() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_count = 1);
    for _ in 0..40 {
        world.now(DAY_MS);
        world.sweep();
    }
    world.completed();
    // The result ages by twenty minutes, between as many outages.
    for _ in 0..20 {
        world.now(3_600_000);
        world.sweep();
        world.live(60_000);
    }
    world.submit();
}

#[test]
fn submitting_and_cancelling_pushes_out_no_result() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_count = 3);
    let results = [world.completed(), world.completed()];
    for number in 0..20 {
        let task = world.submit_with(|new| new.options.deadline_ms = Some(1));
        if number % 2 == 0 {
            world.cancel(task);
        } else {
            world.now(1);
            world.sweep();
            world.apply(Command::Received(vec![task])).reply.unwrap();
        }
        world.sweep();
    }
    assert!(results.iter().all(|task| world.ledger.task(*task).is_some()));
    assert_eq!(world.ledger.counters().tasks_forgotten, 19);
}

#[test]
fn recent_results_slow_the_intake_down_instead_of_being_forgotten() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_count = 3);
    let results = [world.completed(), world.completed(), world.completed()];
    let refused = Rejection::LimitReached { what: LimitedResource::RecentResults, limit: 3 };
    let new = world.new_task(TaskId(Uuid::max()));
    assert_eq!(world.apply_submit(new.clone()).reply, Err(refused));
    assert!(world.live(Policy::default().retention_min_ms - 1).events.is_empty());
    world.now(1);
    assert_eq!(
        world.apply_submit(NewTask { at: world.now, ..new }).reply,
        Ok(Reply::Submitted(vec![TaskId(Uuid::max())]))
    );
    world.cancel(TaskId(Uuid::max()));
    world.sweep();
    assert!(
        results.iter().all(|task| world.ledger.task(*task).is_some()),
        "the one that was cancelled goes first"
    );
    let next = world.completed();
    world.sweep();
    assert_eq!(world.ledger.task(results[0]), None);
    assert!([results[1], results[2], next].iter().all(|task| world.ledger.task(*task).is_some()));
}

#[test]
fn a_tenant_pushes_out_its_own_results_and_not_those_of_others() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_count = 6);
    let [greedy, modest] = ["greedy", "modest"].map(|n| world.add_tenant(n, Quota::default()));
    let first = world.completed_as(modest);
    for _ in 0..5 {
        world.completed_as(greedy);
    }
    let full = Rejection::LimitReached { what: LimitedResource::RecentResults, limit: 6 };
    assert_eq!(world.try_submit(|new| new.tenant = greedy), Err(full.clone()));
    // A third of the results is the other tenant's share.
    let second = world.completed_as(modest);
    assert_eq!(world.try_submit(|new| new.tenant = modest), Err(full));
    for _ in 0..20 {
        world.live(Policy::default().retention_min_ms);
        world.completed_as(greedy);
    }
    assert!([first, second].iter().all(|task| world.ledger.task(*task).is_some()));
    assert!(world.ledger.count(TaskStatus::Completed) <= 7);
}

#[test]
fn a_tenant_that_cancels_many_tasks_pushes_out_no_cancelled_task_of_another() {
    let mut world = World::new();
    world.set_policy(|policy| policy.retention_count = 32);
    let tenants = ["greedy", "modest"].map(|name| world.add_tenant(name, Quota::default()));
    let [greedy, modest] = tenants;
    let kept = world.submit_as(modest);
    world.cancel(kept);
    for _ in 0..50 {
        let task = world.submit_as(greedy);
        world.cancel(task);
        world.sweep();
    }
    assert!(world.ledger.task(kept).is_some());
    assert_eq!(world.ledger.count(TaskStatus::Cancelled), 32);
}

#[test]
fn a_client_can_hear_of_its_overdue_task_also_when_as_many_results_are_kept_as_may_be() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| (policy.retention_count, policy.retention_min_ms) = (32, 0));
    let results: Vec<TaskId> = (0..32).map(|_| world.completed()).collect();
    let mut abandoned = Vec::new();
    for _ in 0..5 {
        let task = world.submit_with(|new| new.options.deadline_ms = Some(1));
        world.now(1);
        world.sweep();
        assert_eq!(world.task(task).status(), TaskStatus::Failed);
        world.apply(Command::Received(vec![task])).reply.unwrap();
        world.sweep();
        abandoned.push(task);
    }
    // An unread failure takes a result's place, and gives it back when it is read.
    assert!(results[1..].iter().all(|task| world.ledger.task(*task).is_some()));
    abandoned.retain(|task| world.ledger.task(*task).is_some());
    assert_eq!(abandoned.len(), 2, "they have a sixteenth of the places");
}

//! Estimates of when a task is proved.

use super::*;

fn forecast(world: &World, task: TaskId, slots: u64) -> Forecast {
    world.ledger.forecast(world.task(task), world.now, None, slots, &[])
}

/// The tasks ahead, and the milliseconds until the start and the end.
fn estimate(world: &World, task: TaskId) -> (Option<u64>, Option<u64>, Option<u64>) {
    let Forecast { tasks_ahead, starts_in_ms, ends_in_ms, .. } = forecast(world, task, 1);
    (tasks_ahead, starts_in_ms, ends_in_ms)
}

pub(super) fn start(world: &mut World, task: TaskId) {
    let attempt = world.task(task).latest_attempt;
    world.done(Command::StartAttempt { task, attempt, worker: worker(), at: world.now });
}

#[test]
fn nothing_is_estimated_before_the_first_proof() {
    let mut world = World::with_worker(1);
    let running = world.submit();
    let waiting = world.submit();
    world.grant(running);
    start(&mut world, running);
    assert_eq!(estimate(&world, running), (None, None, None));
    assert_eq!(estimate(&world, waiting), (Some(0), None, None));
}

#[test]
fn the_wait_is_what_is_left_of_the_tasks_before_it() {
    // Proofs take 34 ms in this world.
    let mut world = World::with_worker(2);
    world.completed();
    let [running, held, next, last] = std::array::from_fn(|_| world.submit());
    assert_eq!(estimate(&world, running), (Some(0), Some(0), Some(34)));
    world.grant(running);
    start(&mut world, running);
    world.now(1);
    world.sweep();
    world.grant(held);
    world.now(9);
    assert_eq!(estimate(&world, running), (None, None, Some(24)));
    assert_eq!(estimate(&world, held), (None, Some(24), Some(58)));
    assert_eq!(estimate(&world, next), (Some(0), Some(58), Some(92)));
    assert_eq!(estimate(&world, last), (Some(1), Some(92), Some(126)));
    let faster = forecast(&world, last, 2);
    assert_eq!(faster.starts_in_ms, Some(46), "two are proved at once");
    world.now(100);
    assert_eq!(estimate(&world, running).2, None, "it takes longer than usual");
}

#[test]
fn tasks_of_other_tenants_count_as_workers_get_them() {
    let mut world = World::with_worker(1);
    let of = |world: &mut World, tenant| world.submit_with(|new| new.tenant = TenantId(tenant));
    let busy: Vec<TaskId> = (0..5).map(|_| of(&mut world, 1)).collect();
    let first = of(&mut world, 2);
    let second = of(&mut world, 2);
    let ahead = |world: &World, task| forecast(world, task, 1).tasks_ahead.unwrap();
    assert_eq!(ahead(&world, first), 1, "each tenant gets one in turn");
    assert_eq!(ahead(&world, second), 3);
    assert_eq!(ahead(&world, busy[4]), 6);

    let placed = world.ledger.place(&world.fleet(), world.now, 1);
    assert_eq!(placed[0].task, busy[0]);
    world.grant(busy[0]);
    assert_eq!(ahead(&world, first), 0);
}

#[test]
fn a_task_that_waits_for_its_tenants_quota_says_so() {
    let mut world = World::with_worker(2);
    world.completed();
    let quota = Quota { running_tasks_max: Some(1), ..Quota::default() };
    world.done(Command::SetQuota { tenant: TenantId::DEFAULT, quota });
    let running = world.submit();
    let waiting = world.submit();
    world.grant(running);
    let found = forecast(&world, waiting, 2);
    assert_eq!(found.waiting_for, Some(WaitingFor::Quota { running_max: 1 }));
    assert_eq!((found.tasks_ahead, found.starts_in_ms), (Some(0), None));
    let lift = Command::SetQuota { tenant: TenantId::DEFAULT, quota: Quota::default() };
    assert_eq!(world.apply(lift).events, [Event::OutboxChanged], "this wakes the scheduler");
}

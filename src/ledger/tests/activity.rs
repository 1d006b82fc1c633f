//! What overviews show of a tenant's tasks.

use super::*;

#[test]
fn an_overview_has_the_latest_ends_and_the_queue_of_one_tenant() {
    let mut world = World::with_worker(4);
    let own = TenantId::DEFAULT;
    let other = TenantId(7);
    world.completed();
    world.live(10_000);
    let since = world.now;
    let completed = world.unread_as(own);
    let cancelled = world.submit();
    world.cancel(cancelled);
    world.completed_as(other);
    let waiting: Vec<TaskId> = (0..3).map(|_| world.submit()).collect();
    world.submit_as(other);

    let later = world.now.plus(1);
    let (ended, complete_since) = world.ledger.ended_between(Some(own), since, later);
    let ended: Vec<TaskId> = ended.into_iter().map(|task| task.id).collect();
    assert_eq!((ended, complete_since), (vec![completed, cancelled], since));
    let queue = Queue {
        tenant: own,
        circuit: circuit().id,
        tasks: 3,
        since: world.now,
        waiting_for: WaitingFor::FreeWorker,
    };
    assert_eq!(world.ledger.queues_of(own, None), [queue]);
    assert_eq!(world.ledger.last_in_queue(own).map(|task| task.id), waiting.last().copied());
    assert!(world.ledger.queues_of(TenantId(8), None).is_empty());
}

#[test]
fn thousands_of_ended_tasks_are_read_in_pieces_without_gaps() {
    let mut world = World::with_worker(1);
    let since = world.now;
    let mut expected: Vec<TaskId> = (0..2_500)
        .map(|_| {
            let id = world.fresh_id();
            let new = world.new_task(id);
            let task = new.id;
            let tenant = new.tenant;
            let at = world.now;
            world.apply_unchecked(&Command::Submit(vec![vec![new]]));
            world.apply_unchecked(&Command::CancelTask { tenant, task, at });
            world.now(1);
            task
        })
        .collect();
    let mut read = Vec::new();
    let mut until = world.now;
    while until > since {
        let (chunk, complete_since) =
            world.ledger.ended_between(Some(TenantId::DEFAULT), since, until);
        assert!(chunk.len() <= 1_000 && complete_since < until, "{} tasks", chunk.len());
        read.extend(chunk.into_iter().map(|task| task.id));
        until = complete_since;
    }
    expected.sort_unstable();
    read.sort_unstable();
    assert_eq!(read, expected);
}

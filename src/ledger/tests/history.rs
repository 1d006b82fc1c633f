//! The order of changes, from which streams of events are read.

use super::*;

/// The changes of the default tenant after `after`, with the tasks' statuses.
fn changes(ledger: &Ledger, after: ChangeId) -> Option<Vec<(ChangeId, TaskId, TaskStatus)>> {
    let changes = ledger.changes(TenantId::DEFAULT, after)?;
    Some(changes.map(|(change, task)| (change, task.id, task.status())).collect())
}

fn changed(ledger: &Ledger, after: ChangeId) -> Vec<(TaskId, TaskStatus)> {
    let changes = changes(ledger, after).unwrap();
    changes.into_iter().map(|(_, task, status)| (task, status)).collect()
}

#[test]
fn a_reader_gets_the_latest_state_of_each_task_that_changed() {
    use TaskStatus::{Assigned, Completed, Pending};
    let mut world = World::with_worker(2);
    let begin = world.ledger.end_of_history();
    let first = world.submit();
    let second = world.submit();
    world.submit_with(|new| new.tenant = TenantId(1));
    assert_eq!(changed(&world.ledger, begin), [(first, Pending), (second, Pending)]);

    let seen = changes(&world.ledger, begin).unwrap()[0].0;
    assert_eq!(changed(&world.ledger, seen), [(second, Pending)]);
    world.grant(first);
    assert_eq!(changed(&world.ledger, seen), [(second, Pending), (first, Assigned)]);
    world.complete(first);
    assert_eq!(changed(&world.ledger, seen), [(second, Pending), (first, Completed)]);
    assert!(changed(&world.ledger, world.ledger.end_of_history()).is_empty());
}

#[test]
fn what_changes_no_status_is_no_change() {
    let mut world = World::with_worker(1);
    let task = world.submit();
    let end = world.ledger.end_of_history();
    world.done(Command::ResealInput { task, sealed_input: vec![1] });
    assert!(changed(&world.ledger, end).is_empty());
}

#[test]
fn the_changes_of_one_log_entry_can_be_told_apart() {
    let mut world = World::new();
    let begin = world.ledger.end_of_history();
    let at = LogPosition { term: TERM, index: LogIndex(world.log + 1) };
    for _ in 0..3 {
        let id = world.fresh_id();
        let command = Command::Submit(vec![vec![world.new_task(id)]]);
        world.ledger.apply(at, &command).reply.unwrap();
    }
    let all = changes(&world.ledger, begin).unwrap();
    assert_eq!(all.len(), 3);
    assert_eq!(changes(&world.ledger, all[0].0).unwrap(), all[1..]);
}

#[test]
fn a_restored_ledger_has_the_same_changes() {
    let mut world = World::with_worker(2);
    world.set_policy(|policy| policy.retention_age_ms = 1_000);
    let deleted = world.completed();
    world.live(2_000);
    world.completed();
    let task = world.submit();
    world.grant(task);
    let restored = world.restored().unwrap();
    assert_eq!(changes(&restored, ChangeId::default()), None, "it knows that a task was deleted");
    let after = world.ledger.latest_change(TenantId::DEFAULT, deleted);
    assert_eq!(changes(&restored, after).unwrap().len(), 2);
    assert_eq!(changes(&restored, after), changes(&world.ledger, after));
}

#[test]
fn a_deleted_task_makes_earlier_ids_too_old() {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_age_ms = 1_000);
    let before = world.ledger.end_of_history();
    let task = world.completed();
    let seen = world.ledger.latest_change(TenantId::DEFAULT, task);
    world.live(2_000);
    assert!(world.ledger.task(task).is_none());
    assert_eq!(changes(&world.ledger, before), None, "the reader would miss the task's end");
    assert_eq!(changes(&world.ledger, seen), Some(Vec::new()), "this reader has seen it");
    assert!(world.ledger.changes(TenantId(1), before).is_some(), "another tenant lost nothing");
    assert_eq!(world.ledger.latest_change(TenantId::DEFAULT, task), seen);
}

#[test]
fn an_id_of_the_future_is_refused() {
    let world = World::new();
    let ChangeId { index, sequence } = world.ledger.end_of_history();
    let later = ChangeId { index, sequence: sequence + 1 };
    assert_eq!(changes(&world.ledger, later), None);
}

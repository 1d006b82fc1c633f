//! Finding, cancelling and deleting the tasks that share a label.

use super::*;

const DEFAULT: TenantId = TenantId::DEFAULT;

pub(super) fn job(name: &str) -> TaskFilter {
    let mut filter = TaskFilter::default();
    filter.labels.insert("job", name).unwrap();
    filter
}

impl World {
    pub(super) fn submit_to_job(&mut self, tenant: TenantId, name: &str) -> TaskId {
        self.submit_with(|new| {
            new.tenant = tenant;
            new.options.labels = job(name).labels;
        })
    }

    fn cancel_all(&mut self, tasks: &[TaskId]) -> Result<Reply, Rejection> {
        let tasks = tasks.to_vec();
        self.apply(Command::CancelTasks { tenant: DEFAULT, tasks, at: self.now }).reply
    }

    fn delete_all(&mut self, tasks: &[TaskId]) -> Result<Reply, Rejection> {
        let labels = job("7").labels;
        let tasks = tasks.to_vec();
        self.apply(Command::DeleteTasks { tenant: DEFAULT, labels, tasks }).reply
    }
}

#[test]
fn a_large_job_is_read_in_steps_that_miss_no_task() {
    let mut world = World::new();
    let mut ids = Vec::new();
    for _ in 0..2_100 {
        let id = world.fresh_id();
        let mut new = world.new_task(id);
        new.options.labels = job("7").labels;
        world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply.unwrap();
        ids.insert(0, id);
    }
    let first = world.ledger.job_step(DEFAULT, &job("7"), None);
    let second = world.ledger.job_step(DEFAULT, &job("7"), first.next_before);
    assert!(first.next_before.is_some() && second.next_before.is_none());
    assert!(first.tasks.iter().chain(&second.tasks).map(|task| task.id).eq(ids.iter().copied()));
    assert_eq!(world.ledger.job_step(DEFAULT, &job("8"), None), JobStep::default());
    assert_eq!(world.ledger.job_step(TenantId(1), &job("7"), None), JobStep::default());
    assert!(matches!(world.cancel_all(&ids), Err(Rejection::Malformed(_))), "an entry is bounded");
}

#[test]
fn only_the_tenants_open_tasks_are_cancelled_and_each_counts_once() {
    let mut world = World::with_worker(2);
    let other = world.add_tenant("other", Quota::default());
    let all = [DEFAULT, DEFAULT, DEFAULT, other].map(|tenant| world.submit_to_job(tenant, "7"));
    world.grant(all[0]);
    world.complete(all[0]);
    world.grant(all[1]);
    assert_eq!(world.cancel_all(&all), Ok(Reply::Affected(2)));
    use TaskStatus::{Cancelled, Completed, Pending};
    assert_eq!(all.map(|id| world.task(id).status()), [Completed, Cancelled, Cancelled, Pending]);
    assert_eq!(world.cancel_all(&all), Ok(Reply::Affected(0)));
}

#[test]
fn only_the_tenants_finished_tasks_with_the_label_are_deleted() {
    let mut world = World::new();
    let other = world.add_tenant("other", Quota::default());
    let all = [(DEFAULT, "7"), (DEFAULT, "8"), (other, "7"), (DEFAULT, "7")]
        .map(|(tenant, name)| world.submit_to_job(tenant, name));
    all[..3].iter().for_each(|task| _ = world.cancel(*task));
    let labels = Labels::default();
    let tasks = all.to_vec();
    assert!(world.apply(Command::DeleteTasks { tenant: DEFAULT, labels, tasks }).reply.is_err());
    assert_eq!(world.delete_all(&all), Ok(Reply::Affected(1)));
    assert_eq!(all.map(|id| world.ledger.task(id).is_some()), [false, true, true, true]);
    assert_eq!(world.delete_all(&all), Ok(Reply::Affected(0)));
}

#[test]
fn archived_tasks_are_deleted_once_and_leave_room_for_new_tasks() {
    let mut world = World::new();
    world.done(Command::SetArchive(Some(ArchivePolicy { backlog_max: 4 })));
    world.sweep();
    let archived = [(); 4].map(|()| world.fresh_id());
    assert_eq!(world.delete_all(&archived[..2]), Ok(Reply::Affected(2)));
    assert_eq!(world.delete_all(&archived[..3]), Ok(Reply::Affected(1)));
    assert_eq!(Vec::from_iter(world.ledger.being_deleted(DEFAULT)), archived[..3]);
    assert_eq!(world.ledger.being_deleted(TenantId(1)).count(), 0);
    let behind = Rejection::LimitReached { what: LimitedResource::ArchiveBacklog, limit: 2 };
    assert_eq!(world.delete_all(&archived), Err(behind));
    world.submit();
}

#[test]
fn the_rules_of_the_last_release_know_no_jobs() {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: RulesVersion(8) });
    let task = world.submit_to_job(DEFAULT, "7");
    assert!(world.cancel_all(&[task]).is_err() && world.delete_all(&[task]).is_err());
}

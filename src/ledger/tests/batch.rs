//! Labels and batches: all or none, repetitions, search, and what is deleted with a task.

use super::*;

fn labels(all: &[(&str, &str)]) -> Labels {
    let mut labels = Labels::default();
    all.iter().for_each(|(name, value)| labels.insert(name, value).unwrap());
    labels
}

impl World {
    /// Submissions that are equal except for their ids and their labels.
    fn batch(&mut self, all: &[Labels]) -> Vec<NewTask> {
        let submission = |labels: &Labels| {
            let id = self.fresh_id();
            let options = TaskOptions { labels: labels.clone(), ..TaskOptions::default() };
            NewTask { options, ..self.new_task(id) }
        };
        all.iter().map(submission).collect()
    }

    fn apply_batch(&mut self, all: Vec<NewTask>) -> Outcome {
        self.apply(Command::Submit(vec![all]))
    }

    /// Submits a task with these labels.
    fn labelled(&mut self, all: &[(&str, &str)]) -> TaskId {
        let all = self.batch(&[labels(all)]);
        let id = all[0].id;
        assert_eq!(self.apply_batch(all).reply, Ok(Reply::Submitted(vec![id])));
        id
    }

    fn found(&self, filter: TaskFilter) -> Vec<TaskId> {
        let page = self.ledger.list(TenantId::DEFAULT, &filter, None, 10);
        assert_eq!(page.next_before, None);
        page.tasks.iter().map(|task| task.id).collect()
    }
}

fn ids(all: &[NewTask]) -> Vec<TaskId> {
    all.iter().map(|new| new.id).collect()
}

fn none() -> Labels {
    Labels::default()
}

#[test]
fn a_batch_creates_its_tasks_in_order() {
    let mut world = World::new();
    let all = world.batch(&[none(), labels(&[("order", "4711")]), none()]);
    let outcome = world.apply_batch(all.clone());
    assert_eq!(outcome.reply, Ok(Reply::Submitted(ids(&all))));
    assert_eq!(outcome.bodies.len(), 3);
    assert_eq!(outcome.touched.len(), 4, "meta and three tasks");
    assert_eq!(world.task(all[1].id).labels, all[1].options.labels);
    let sequences: Vec<u64> = ids(&all).iter().map(|id| world.task(*id).sequence).collect();
    assert_eq!(sequences, [1, 2, 3]);
    let again = world.apply_batch(all.clone());
    assert_eq!(again.reply, Ok(Reply::Submitted(ids(&all))), "the same proposal twice");
    assert!(again.bodies.is_empty());
}

#[test]
fn a_limit_or_a_quota_refuses_the_whole_batch() {
    let mut world = World::new();
    world.set_policy(|policy| (policy.open_tasks_max, policy.open_input_bytes_max) = (2, 25));
    let full = |what, limit| Err(Rejection::LimitReached { what, limit });
    let three = world.batch(&[none(), none(), none()]);
    assert_eq!(world.apply_batch(three.clone()).reply, full(LimitedResource::OpenTasks, 2));
    world.set_policy(|policy| policy.open_tasks_max = 3);
    assert_eq!(world.apply_batch(three.clone()).reply, full(LimitedResource::OpenInputBytes, 25));
    world.set_policy(|policy| policy.open_input_bytes_max = 30);
    let quota = |max| Quota { open_tasks_max: Some(max), ..Quota::default() };
    world.done(Command::SetQuota { tenant: TenantId::DEFAULT, quota: quota(2) });
    assert_eq!(world.apply_batch(three.clone()).reply, full(LimitedResource::TenantTasks, 2));
    assert_eq!(world.ledger.counters().tasks_submitted, 0);
    world.done(Command::SetQuota { tenant: TenantId::DEFAULT, quota: quota(3) });
    assert_eq!(world.apply_batch(three.clone()).reply, Ok(Reply::Submitted(ids(&three))));
}

#[test]
fn one_wrong_submission_refuses_the_whole_batch() {
    let mut world = World::new();
    let changes: [fn(&mut Vec<NewTask>); 7] = [
        |all| all[1].circuit = CircuitId::users("removed").unwrap(),
        |all| all[1].public_inputs.clear(),
        |all| all[1].tenant = TenantId(1),
        |all| all[1].id = all[0].id,
        |all| all[1].idempotency_key = Some(key("a")),
        |all| *all = vec![all[0].clone(); Policy::BATCH_MAX + 1],
        |all| all.clear(),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut all = world.batch(&[none(), none()]);
        change(&mut all);
        let outcome = world.apply_batch(all);
        assert!(outcome.reply.is_err() && outcome.bodies.is_empty(), "change {number}");
    }
    assert_eq!(world.ledger.counters().tasks_submitted, 0);
}

#[test]
fn the_key_of_a_batch_gives_the_same_tasks_again_and_is_for_this_batch_only() {
    let mut world = World::with_worker(2);
    let wanted = [labels(&[("order", "1")]), none()];
    let mut first = world.batch(&wanted);
    first[0].idempotency_key = Some(key("a"));
    let accepted = Ok(Reply::Submitted(ids(&first)));
    assert_eq!(world.apply_batch(first.clone()).reply, accepted);
    world.set_policy(|policy| policy.open_tasks_max = 0);
    let repeat = |world: &mut World, wanted: &[Labels]| {
        let mut again = world.batch(wanted);
        again[0].idempotency_key = Some(key("a"));
        world.apply_batch(again).reply
    };
    assert_eq!(repeat(&mut world, &wanted), accepted, "a full ledger repeats its answers");
    for other in [&wanted[..1], &[none(), none()], &[labels(&[("order", "1")]), none(), none()]] {
        assert_eq!(repeat(&mut world, other), Err(Rejection::IdempotencyConflict));
    }
    let id = world.fresh_id();
    let single = NewTask { idempotency_key: Some(key("a")), ..world.new_task(id) };
    assert_eq!(world.apply_submit(single).reply, Err(Rejection::IdempotencyConflict));
}

#[test]
fn labels_belong_to_what_an_idempotency_key_compares() {
    let mut world = World::new();
    let plain = world.submit_with(|new| new.idempotency_key = Some(key("a")));
    let mut repeat = |all: &[(&str, &str)]| {
        let mut again = world.batch(&[labels(all)]);
        again[0].idempotency_key = Some(key("a"));
        world.apply_batch(again).reply
    };
    assert_eq!(repeat(&[]), Ok(Reply::Submitted(vec![plain])));
    assert_eq!(repeat(&[("order", "1")]), Err(Rejection::IdempotencyConflict));
}

#[test]
fn labels_are_deleted_with_their_task_and_survive_a_restore() {
    let mut world = World::with_worker(1);
    let old = world.labelled(&[("a", "b")]);
    let new = world.labelled(&[("a", "b"), ("c", "d")]);
    world.cancel(old);
    let restored = world.restored().unwrap();
    assert_eq!(restored, world.ledger);
    let by_label = || TaskFilter { labels: labels(&[("a", "b")]), ..TaskFilter::default() };
    assert_eq!(world.found(by_label()), [new, old]);

    world.live(world.ledger.policy().retention_age_ms + 1);
    assert_eq!(world.ledger.task(old), None);
    assert_eq!(world.found(by_label()), [new]);
    let records = world.ledger.records();
    let is_task = |record: &Record| record.key() == RecordKey::Task(new);
    let without_task = records.filter(|record| !is_task(record));
    assert!(matches!(Ledger::restore(without_task), Err(RestoreError::Inconsistent(_))));
}

#[test]
fn a_list_finds_tasks_by_labels_and_time() {
    let mut world = World::new();
    let first = world.labelled(&[("env", "prod"), ("order", "1")]);
    world.now(10);
    let second = world.labelled(&[("env", "prod"), ("order", "2")]);
    world.now(10);
    let third = world.labelled(&[("env", "test")]);
    let mut foreign = world.batch(&[labels(&[("env", "prod")])]);
    foreign[0].tenant = TenantId(1);
    world.apply_batch(foreign).reply.unwrap();

    let with = |all: &[(&str, &str)]| TaskFilter { labels: labels(all), ..TaskFilter::default() };
    assert_eq!(world.found(with(&[("env", "prod")])), [second, first]);
    assert_eq!(world.found(with(&[("env", "prod"), ("order", "2")])), [second]);
    assert_eq!(world.found(with(&[("env", "2")])), []);
    let until = |at| Some(START.plus(at));
    assert_eq!(world.found(TaskFilter { until: until(10), ..TaskFilter::default() }), [first]);
    assert_eq!(world.found(TaskFilter { until: until(0), ..TaskFilter::default() }), []);
    let since = until(1);
    let until = until(20);
    assert_eq!(world.found(TaskFilter { since, until, ..TaskFilter::default() }), [second]);
    assert_eq!(world.found(TaskFilter { since, until, ..with(&[("env", "prod")]) }), [second]);
    let page = world.ledger.list(TenantId::DEFAULT, &with(&[("env", "prod")]), None, 1);
    assert_eq!(page.tasks[0].labels, labels(&[("env", "prod"), ("order", "2")]));
    let next = world.ledger.list(TenantId::DEFAULT, &with(&[("env", "prod")]), page.next_before, 1);
    assert_eq!((next.tasks[0].id, next.next_before), (first, None));
    assert_eq!(world.task(third).sequence, 3);
}

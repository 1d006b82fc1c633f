//! Proofs that no client has received, and the deletion of tasks on request.

use super::*;

const DEFAULT: TenantId = TenantId::DEFAULT;

fn world(retention_count: u64) -> World {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_count = retention_count);
    world
}

fn full(limit: u64) -> Result<Reply, Rejection> {
    Err(Rejection::LimitReached { what: LimitedResource::UnreadProofs, limit })
}

fn delete(world: &mut World, tenant: TenantId, task: TaskId) -> Result<Reply, Rejection> {
    world.apply(Command::DeleteTask { tenant, task }).reply
}

#[test]
fn an_unread_proof_stays_for_the_whole_age_and_a_received_one_makes_room() {
    let mut world = world(2);
    let [unread, read] = [world.unread_as(DEFAULT), world.unread_as(DEFAULT)];
    world.live(2 * Policy::default().retention_min_ms);
    assert_eq!(world.try_submit(|_| {}), full(2));
    world.apply(Command::Received(vec![read, read])).reply.unwrap();
    let next = world.unread_as(DEFAULT);
    world.sweep();
    let is_kept = [unread, read, next].map(|task| world.ledger.task(task).is_some());
    assert_eq!(is_kept, [true, false, true]);
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
    world.live(Policy::default().retention_age_ms - 1);
    let is_kept = [unread, next].map(|task| world.ledger.task(task).is_some());
    assert_eq!(is_kept, [false, true]);
}

#[test]
fn unread_proofs_stop_only_their_own_tenant_and_push_out_no_share_of_another() {
    let mut world = world(6);
    let [hoarder, other] = ["hoarder", "other"].map(|n| world.add_tenant(n, Quota::default()));
    let first = world.completed_as(other);
    let hoard: Vec<_> = (0..6).map(|_| world.unread_as(hoarder)).collect();
    assert_eq!(world.try_submit(|new| new.tenant = hoarder), full(6));
    world.live(2 * Policy::default().retention_min_ms);
    assert!(world.ledger.task(first).is_some());
    let own = world.unread_as(other);
    assert!(world.ledger.is_short_of_capacity_for_unread(own), "one is half of its share");
    world.set_policy(|policy| policy.retention_count = 9);
    let is_short = [own, hoard[0]].map(|task| world.ledger.is_short_of_capacity_for_unread(task));
    assert_eq!(is_short, [false, true]);
    world.set_policy(|policy| policy.retention_count = 6);
    world.apply(Command::Received(vec![own])).reply.unwrap();
    // More than its share, because it reads its proofs.
    (0..4).for_each(|_| _ = world.completed_as(other));
    assert_eq!(delete(&mut world, hoarder, hoard[0]), Ok(Reply::Done));
    world.unread_as(hoarder);
    assert!(hoard[1..].iter().all(|task| world.task(*task).is_unread));
}

#[test]
fn results_from_before_the_upgrade_expire_as_before() {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: RulesVersion(8) });
    world.done(Command::RegisterCircuit(Box::new(circuit())));
    world.register(worker(), 1, 1, 1);
    world.set_policy(|policy| policy.retention_count = 1);
    let old = world.unread_as(DEFAULT);
    assert!(matches!(delete(&mut world, DEFAULT, old), Err(Rejection::Malformed(_))));
    world.done(Command::RaiseRules { to: RulesVersion::NEWEST });
    world.live(Policy::default().retention_min_ms);
    let new = world.unread_as(DEFAULT);
    world.sweep();
    assert!(world.ledger.task(old).is_none() && world.task(new).is_unread);
}

#[test]
fn the_archive_receives_proofs_and_deletions() {
    let mut world = world(10);
    world.done(Command::SetArchive(Some(ArchivePolicy { backlog_max: 10 })));
    world.sweep();
    let task = world.unread_as(DEFAULT);
    let archive_all = |world: &mut World| {
        world.done(Command::Archived { term: TERM, position: world.ledger.archive().last });
    };
    archive_all(&mut world);
    assert!(!world.task(task).is_unread);
    assert_eq!(delete(&mut world, TenantId(7), task), Err(Rejection::UnknownTask(task)));
    assert_eq!(delete(&mut world, DEFAULT, task), Ok(Reply::Done));
    let outbox: Vec<_> = world.ledger.outbox(10).into_iter().map(|(_, content)| content).collect();
    assert_eq!(outbox, [OutboxContent::DeletedTask(DEFAULT, task)]);
    assert!(world.ledger.task(task).is_none() && world.ledger.is_being_deleted(DEFAULT, task));
    assert_eq!(world.ledger.deleted_until(DEFAULT), None, "no stream of events has a gap");
    archive_all(&mut world);
    assert!(!world.ledger.is_being_deleted(DEFAULT, task));
    let open = world.submit();
    assert!(matches!(delete(&mut world, DEFAULT, open), Err(Rejection::Malformed(_))));
}

#[test]
fn a_deleted_tenant_takes_its_unread_proofs_along() {
    let mut world = world(10);
    let tenant = world.add_tenant("shop", Quota::default());
    let task = world.unread_as(tenant);
    world.done(Command::DeleteTenant { tenant, cancel_tasks: false, at: world.now });
    world.sweep();
    assert!(world.ledger.task(task).is_none());
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
}

#[test]
#[ignore = "is slow"]
fn received_proofs_make_room_for_the_labels_of_new_tasks() {
    let mut world = World::with_worker(1);
    let mut labels = Labels::default();
    let longest = "𝄞".repeat(Labels::VALUE_LENGTH_MAX);
    (0..Labels::COUNT_MAX).for_each(|name| labels.insert(&name.to_string(), &longest).unwrap());
    let prove = |world: &mut World| {
        let task = world.fresh_id();
        let mut new = world.new_task(task);
        new.options.labels = labels.clone();
        world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply?;
        world.apply_unchecked(&world.grant_command(task, worker(), 1)).reply.unwrap();
        world.apply_unchecked(&world.complete_command(task, Attempt(1), 1)).reply.unwrap();
        Ok::<_, Rejection>(task)
    };
    let unread = prove(&mut world).unwrap();
    let read: Vec<TaskId> = std::iter::from_fn(|| prove(&mut world).ok()).collect();
    world.apply_unchecked(&Command::Received(read.clone())).reply.unwrap();
    let what = LimitedResource::LabelBytes;
    let limit = Policy::LABEL_BYTES_MAX;
    assert_eq!(prove(&mut world), Err(Rejection::LimitReached { what, limit }));
    world.live(Policy::default().retention_min_ms);
    prove(&mut world).unwrap();
    assert_eq!([unread, read[0]].map(|task| world.ledger.task(task).is_some()), [true, false]);
}

fn job(name: &str) -> Labels {
    let mut labels = Labels::default();
    labels.insert("job", name).unwrap();
    labels
}

#[test]
fn an_unread_failure_stays_and_counts_like_an_unread_proof() {
    let mut world = world(1);
    let task = world.submit_with(|new| new.options.deadline_ms = Some(60_000));
    world.live(2 * Policy::default().retention_min_ms);
    assert_eq!(world.task(task).status(), TaskStatus::Failed);
    assert_eq!(world.try_submit(|_| {}), full(1));
    world.apply(Command::Received(vec![task])).reply.unwrap();
    world.unread_as(DEFAULT);
}

#[test]
fn a_job_remembers_a_deleted_failure_until_its_last_task_is_gone() {
    let mut world = world(100);
    let tasks = ["a", "a", "b"].map(|name| world.submit_with(|new| new.options.labels = job(name)));
    world
        .apply(Command::CancelTasks { tenant: DEFAULT, tasks: tasks.into(), at: world.now })
        .reply
        .unwrap();
    let marks = |world: &World| {
        ["a", "b"].map(|name| world.ledger.may_have_lost_failure(DEFAULT, &job(name)))
    };
    delete(&mut world, DEFAULT, tasks[0]).unwrap();
    assert_eq!(marks(&world), [true, false]);
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
    delete(&mut world, DEFAULT, tasks[1]).unwrap();
    assert_eq!(marks(&world), [false, false]);
}

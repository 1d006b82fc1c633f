//! Deleted tenants: what goes with them, in which steps, and what stays.

use super::circuits::{user_circuit, user_key};
use super::*;
use std::collections::BTreeMap;

fn deletion(world: &World, tenant: TenantId, cancel_tasks: bool) -> Command {
    Command::DeleteTenant { tenant, cancel_tasks, at: world.now }
}

fn delete(world: &mut World, tenant: TenantId) -> Outcome {
    world.done(deletion(world, tenant, true))
}

fn is_cleared(world: &World, tenant: TenantId) -> bool {
    world.ledger.deleted_tenants().any(|deleted| deleted.id == tenant && deleted.is_cleared())
}

fn is_due(world: &World) -> bool {
    world.ledger.next_sweep_at() == Some(UnixMillis(0))
}

fn put(tenant: TenantId, version: u8) -> Command {
    let id = CircuitId::of_tenant(tenant, "age-check").unwrap();
    let circuit = UserCircuit { id: id.clone(), details: vec![version], ..user_circuit() };
    let key = Some(Circuit { id, verifying_key: Digest([version; 32]), ..user_key() });
    let put =
        PutCircuit { circuit, key, public_signals: 3, needs_newer_worker: false, replace: true };
    Command::PutCircuit(Box::new(put))
}

fn staging(purpose: Purpose, tenant: TenantId) -> Staging {
    let digest = Digest([tenant.0 as u8 + 10 * (purpose as u8 + 10); 32]);
    Staging { key: StagedKey { purpose, tenant, digest }, bytes: 100, is_streamed: false }
}

fn stage(world: &World, blob: Staging) -> Command {
    let at = world.now;
    Command::Blob(Box::new(BlobCommand::Stage { blob, tenant_input_bytes_max: 5_000, at }))
}

fn submit_blob(world: &mut World, tenant: TenantId) -> Command {
    let id = world.fresh_id();
    let mut task = NewTask {
        tenant,
        circuit: CircuitId::of_tenant(tenant, "age-check").unwrap(),
        files: Some(user_circuit().fingerprint()),
        public_inputs: Vec::new(),
        ..world.new_task(id)
    };
    task.options.labels.insert("order", "4711").unwrap();
    task.staged_input = Some(staging(Purpose::Input, tenant).key.digest);
    Command::Submit(vec![vec![task]])
}

fn add_webhook(tenant: TenantId) -> Command {
    Command::Webhook(Box::new(WebhookCommand::Add(Webhook {
        id: WebhookId(1),
        tenant,
        url: "https://shop.example/hook".into(),
        events: vec![TaskStatus::Completed, TaskStatus::Cancelled],
        secrets: Vec::new(),
        created_at: START,
        is_disabled: false,
        dropped: 0,
    })))
}

/// Adds a tenant that has a record of every kind.
fn add_owner(world: &mut World, name: &str) -> TenantId {
    let tenant = world.add_tenant(name, Quota::default());
    world.done(Command::AddKey(Box::new(api_key(tenant.0, tenant))));
    world.done(Command::SignOut { key: KeyId(tenant.0), ends_at: START });
    world.done(add_webhook(tenant));
    world.completed_as(tenant);
    let leased =
        world.submit_with(|new| (new.tenant, new.idempotency_key) = (tenant, Some(key("a"))));
    world.grant(leased);
    for purpose in [Purpose::Upload, Purpose::Uploaded, Purpose::Made, Purpose::Input] {
        world.done(stage(world, staging(purpose, tenant)));
    }
    world.done(put(tenant, 1));
    let submission = submit_blob(world, tenant);
    world.apply(submission).reply.unwrap();
    world.done(put(tenant, 2));
    tenant
}

fn records(world: &World) -> BTreeMap<RecordKey, Record> {
    world.ledger.records().map(|record| (record.key(), record)).collect()
}

#[test]
fn a_tenant_takes_all_its_records_with_it_and_none_of_another() {
    let mut world = World::with_worker(9);
    add_owner(&mut world, "other");
    let mut expected = records(&world);
    let shop = add_owner(&mut world, "shop");
    let mut on_disk = records(&world);
    let outcome = delete(&mut world, shop);
    assert!(outcome.events.iter().any(|event| matches!(event, Event::LeaseRevoked { .. })));
    assert!(!outcome.events.contains(&Event::DeliveriesChanged), "no webhook is told");
    assert!(is_cleared(&world, shop) && !is_due(&world));
    for key in outcome.touched {
        on_disk.remove(&key);
        on_disk.extend(world.ledger.record(&key).map(|record| (key, record)));
    }
    // Its bill is still to be paid.
    let is_billed = |key: &RecordKey| match key {
        RecordKey::Usage(key) => key.tenant == shop,
        key => matches!(key, RecordKey::Unmeasured(_)),
    };
    expected.extend(records(&world).into_iter().filter(|(key, _)| is_billed(key)));
    for key in [RecordKey::Meta, RecordKey::DeletedTenant(shop)] {
        expected.insert(key.clone(), world.ledger.record(&key).unwrap());
    }
    assert_eq!(records(&world), expected);
    assert_eq!(on_disk, expected);
}

#[test]
fn open_tasks_stop_a_deletion_that_does_not_cancel_them() {
    let mut world = World::with_worker(9);
    let shop = world.add_tenant("shop", Quota::default());
    let task = world.submit_as(shop);
    let refused = world.apply(deletion(&world, shop, false));
    assert_eq!(refused.reply, Err(Rejection::TenantBusy { open_tasks: 1 }));
    assert!(world.task(task).is_open() && world.ledger.tenant(shop).is_some());
    world.cancel(task);
    // The second command is a retry.
    (0..2).for_each(|_| drop(world.done(deletion(&world, shop, false))));
    let unknown = world.apply(deletion(&world, TenantId(2), true)).reply;
    assert_eq!(unknown, Err(Rejection::UnknownTenant));
    let operators = world.apply(deletion(&world, TenantId::DEFAULT, true)).reply;
    assert!(matches!(operators, Err(Rejection::Malformed(_))));
}

#[test]
fn earlier_rules_delete_no_tenant_and_end_no_login() {
    let mut world = World::empty();
    world.done(Command::RaiseRules { to: RulesVersion(5) });
    let shop = world.add_tenant("shop", Quota::default());
    world.done(Command::AddKey(Box::new(api_key(1, shop))));
    for command in
        [deletion(&world, shop, true), Command::SignOut { key: KeyId(1), ends_at: START }]
    {
        assert!(matches!(world.apply(command).reply, Err(Rejection::Malformed(_))));
    }
}

#[test]
fn a_request_that_the_deletion_overtook_leaves_nothing() {
    let mut world = World::with_worker(9);
    let shop = add_owner(&mut world, "shop");
    delete(&mut world, shop);
    let id = world.fresh_id();
    let task = NewTask { tenant: shop, ..world.new_task(id) };
    let late = [
        Command::Submit(vec![vec![task]]),
        submit_blob(&mut world, shop),
        stage(&world, staging(Purpose::Made, shop)),
        put(shop, 3),
        add_webhook(shop),
        Command::AddKey(Box::new(api_key(9, shop))),
        Command::SetQuota { tenant: shop, quota: Quota::default() },
    ];
    for command in late {
        assert_eq!(world.apply(command).reply, Err(Rejection::UnknownTenant));
    }
    let others = vec![staging(Purpose::Found, shop)];
    let note = BlobCommand::Note { inputs: Vec::new(), keys: Vec::new(), others, at: START };
    world.done(Command::Blob(Box::new(note)));
    assert_eq!(world.ledger.stored_bytes(shop), 0);
}

#[test]
fn a_large_tenant_is_cleared_in_bounded_steps_that_survive_restarts() {
    let mut world = World::with_worker(9);
    let shop = world.add_tenant("shop", Quota::default());
    let mut oldest = None;
    // More finished tasks lie between the open ones than a step examines.
    for number in 0..5_000 {
        let id = world.fresh_id();
        oldest.get_or_insert(id);
        let new = NewTask { tenant: shop, ..world.new_task(id) };
        world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply.unwrap();
        if (300..4_700).contains(&number) {
            world.apply_unchecked(&Command::CancelTask { tenant: shop, task: id, at: START });
        }
    }
    let mut outcome = delete(&mut world, shop);
    assert_eq!(world.ledger.place(&world.fleet(), START, 9), [], "no worker gets the others");
    assert!(world.apply(world.grant_command(oldest.unwrap(), worker(), 1)).reply.is_err());
    world.add_tenant("shop", Quota::default());
    for step in 0.. {
        assert!(outcome.events.len() <= 2 * Policy::SWEEP_MAX + 1 && step < 30);
        if !is_due(&world) {
            break;
        }
        if step < 3 {
            world.ledger = world.restored().unwrap();
        }
        outcome = world.apply_unchecked(&Command::AdvanceClock { at: START });
    }
    world.ledger.check_invariants().unwrap();
    assert!(is_cleared(&world, shop));
    assert_eq!(world.ledger.counters().tasks_forgotten, 5_000);
}

#[test]
fn the_archive_gets_everything_before_it_is_cleared() {
    let mut world = World::with_worker(9);
    world.done(Command::SetArchive(Some(ArchivePolicy { backlog_max: 100 })));
    world.sweep();
    let shop = add_owner(&mut world, "shop");
    delete(&mut world, shop);
    assert!(!is_cleared(&world, shop) && !is_due(&world), "it waits without sweeps");
    let outbox = world.ledger.outbox(100);
    let tasks = outbox.iter().filter(|(_, content)| matches!(content, OutboxContent::Task(..)));
    assert_eq!(tasks.count(), 3);
    assert_eq!(world.ledger.user_circuits().count(), 1);
    let position = world.ledger.archive().last;
    let archived = world.done(Command::Archived { term: TERM, position });
    assert!(archived.events.contains(&Event::OutboxChanged), "this wakes the scheduler");
    world.sweep();
    assert!(is_cleared(&world, shop));
}

#[test]
fn no_number_is_used_again_and_the_records_of_deletions_are_bounded() {
    let mut world = World::new();
    let first = world.add_tenant("first", Quota::default());
    let count = Policy::TENANTS_MAX as u64 + 5;
    for number in 2..count + 2 {
        let name = TenantName::new("shop").unwrap();
        let quota = Quota::default();
        let added = world.apply_unchecked(&Command::AddTenant { name, quota, at: START });
        assert_eq!(added.reply, Ok(Reply::TenantAdded(TenantId(number))));
        world.apply_unchecked(&deletion(&world, TenantId(number), false)).reply.unwrap();
    }
    world.now(1);
    delete(&mut world, first);
    world.ledger = world.restored().unwrap();
    assert_eq!(world.ledger.deleted_tenants().count(), Policy::TENANTS_MAX);
    assert_eq!(world.ledger.record(&RecordKey::DeletedTenant(TenantId(2))), None);
    assert_eq!(world.try_submit(|new| new.tenant = TenantId(2)), Err(Rejection::UnknownTenant));
    assert_eq!(world.add_tenant("shop", Quota::default()), TenantId(count + 2));
}

#[test]
fn records_that_contradict_a_deletion_are_not_restored() {
    let mut world = World::with_worker(9);
    let shop = add_owner(&mut world, "shop");
    let before = records(&world);
    delete(&mut world, shop);
    let after = records(&world);
    for (key, record) in before.into_iter().filter(|(key, _)| !after.contains_key(key)) {
        let restored = Ledger::restore(after.values().cloned().chain([record]));
        assert!(matches!(restored, Err(RestoreError::Inconsistent(_))), "{key:?}");
    }
}

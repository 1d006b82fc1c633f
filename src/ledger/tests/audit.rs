//! The audit record: what an entry says, when there is none, and which entries make room.

use super::circuits::{file, id, user_circuit, user_key, world};
use super::*;

const OPERATORS: TenantId = TenantId::DEFAULT;

fn by(tenant: TenantId, command: Command) -> Command {
    let author = Author { caller: CallerId::Key(KeyId(1)), tenant, request_id: "request".into() };
    Command::Audited { author: Some(Box::new(author)), at: START, command: Box::new(command) }
}

fn entries(world: &World, tenant: Option<TenantId>) -> Vec<&AuditEntry> {
    let filter = AuditFilter { tenant, ..AuditFilter::default() };
    world.ledger.audit_entries(&filter, u64::MAX, usize::MAX)
}

fn text_of(entry: &AuditEntry) -> String {
    let AuditedObject { tenant_name, kind, id, .. } = &entry.object;
    let text = |value: &Option<AuditValue>| match value {
        Some(AuditValue::Text(text)) => text.chars().take(9).collect(),
        Some(AuditValue::Time(at)) => at.to_string(),
        None => String::new(),
    };
    let change = |change: &FieldChange| {
        format!(" {}:{}>{}", change.field, text(&change.from), text(&change.to))
    };
    let changes: String = entry.changes.iter().map(change).collect();
    format!("{tenant_name} {} {} {id}{changes}", entry.action.as_str(), kind.as_str())
}

/// Applies a command of an operator, and returns its entries as text.
fn audited(world: &mut World, command: Command) -> String {
    let outcome = world.apply(by(OPERATORS, command));
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
    let texts = outcome.events.iter().filter_map(|event| match event {
        Event::Audited(entry) => {
            assert!(outcome.touched.contains(&RecordKey::Audit(entry.number)));
            Some(text_of(entry))
        }
        _ => None,
    });
    texts.collect::<Vec<_>>().join("\n")
}

fn quota(tenant: TenantId, open_tasks: usize) -> Command {
    let quota = Quota { open_tasks_max: Some(open_tasks as u64), ..Quota::default() };
    Command::SetQuota { tenant, quota }
}

#[test]
fn an_entry_has_the_fields_that_differ_and_a_refusal_or_a_repetition_has_none() {
    let mut world = World::new();
    world.done(Command::AddKey(Box::new(api_key(1, OPERATORS))));
    let name = TenantName::new("shop").unwrap();
    let add = Command::AddTenant { name, quota: Quota::default(), at: START };
    assert_eq!(audited(&mut world, add.clone()), "shop added tenant shop");
    assert_eq!(audited(&mut world, add), "");
    let shop = TenantId(1);
    assert_eq!(audited(&mut world, quota(shop, 5)), "shop changed tenant shop open_tasks_max:>5");
    assert_eq!(audited(&mut world, quota(shop, 5)), "");
    assert_eq!(audited(&mut world, quota(shop, 7)), "shop changed tenant shop open_tasks_max:5>7");
    let key = "key 0000000000000002";
    let added = audited(&mut world, Command::AddKey(Box::new(api_key(2, shop))));
    assert_eq!(added, format!("shop added {key} role:>prove status:>valid"));
    let end = |tenant, at| Command::EndKey { tenant, key: KeyId(2), at };
    assert_eq!(audited(&mut world, end(OPERATORS, None)), "", "it is not their key");
    let expiring = audited(&mut world, end(shop, Some(UnixMillis(9))));
    assert_eq!(expiring, format!("shop changed {key} expires_at:>9"));
    let revoked = audited(&mut world, end(shop, None));
    assert_eq!(revoked, format!("shop changed {key} status:valid>revoked"));
    let latest = entries(&world, None)[0];
    assert_eq!(latest.by(), "key:0000000000000001");
    assert_eq!(latest.key_name.as_deref(), Some("backend"));
    assert_eq!(entries(&world, None).len(), 6);
    assert_eq!(entries(&world, Some(OPERATORS)).len(), 0);
}

#[test]
fn every_change_of_a_circuit_has_an_entry() {
    let mut world = world();
    let name = id().name().to_owned();
    let choice = Command::SetCircuitField(id(), CircuitField::KeepInputs(false));
    let chosen = audited(&mut world, choice);
    assert_eq!(chosen, format!("default changed circuit {name} keep_inputs:true>false"));
    let verifying_key = Digest([0x23; 32]);
    let key = Circuit { verifying_key, key_origin: "imported".into(), ..user_key() };
    let replace = Command::PutCircuit(Box::new(PutCircuit {
        circuit: UserCircuit { generator: Some(file(0x21)), ..user_circuit() },
        key: Some(key),
        public_signals: 3,
        needs_newer_worker: false,
        replace: true,
    }));
    let replaced = audited(&mut world, replace);
    assert!(replaced.contains(" verifying_key:030303030>232323232"), "{replaced}");
    assert!(replaced.contains(" wasm:") && !replaced.contains("keep_inputs"), "{replaced}");
    let demoted = audited(&mut world, Command::DemoteKey { verifying_key });
    assert!(demoted.contains(" key_origin:imported>dev"), "{demoted}");
    let removed = audited(&mut world, Command::RemoveCircuit(id()));
    assert!(removed.starts_with(&format!("default removed circuit {name} ")), "{removed}");
    assert!(removed.contains(" verifying_key:232323232> "), "{removed}");
}

#[test]
fn an_entry_about_a_webhook_has_neither_its_secret_nor_its_path() {
    let mut world = World::new();
    let url = "https://user:hush@shop.example:8443/hush?token=hush";
    let add = WebhookCommand::Add(Webhook { url: url.into(), ..super::webhooks::webhook(1) });
    audited(&mut world, Command::Webhook(Box::new(add)));
    let sealed = b"hush".to_vec();
    let rotate =
        WebhookCommand::Rotate { tenant: OPERATORS, webhook: WebhookId(1), sealed, at: START };
    let rotated = audited(&mut world, Command::Webhook(Box::new(rotate)));
    assert!(rotated.contains("changed webhook 0000000000000001 secret_version:"), "{rotated}");
    let all = format!("{:?}", entries(&world, None));
    assert!(all.contains("\"https://shop.example:8443\"") && !all.contains("hush"), "{all}");
}

#[test]
fn a_member_has_an_entry_for_each_change() {
    let mut world = World::new();
    let note = |is_voter: Option<bool>| {
        let member = |is_voter| KnownMember { name: "c4".into(), address: "c4:7".into(), is_voter };
        Command::NoteMember { number: 4, member: is_voter.map(member).map(Box::new) }
    };
    for (is_voter, expected) in [
        (Some(false), "default added member 4 address:>c4:7 role:>learner"),
        (Some(false), ""),
        (Some(true), "default changed member 4 role:learner>voter"),
        (None, "default removed member 4 address:c4:7> role:voter>"),
    ] {
        assert_eq!(audited(&mut world, note(is_voter)), expected);
    }
}

fn delete_a_task(world: &mut World, tenant: TenantId) -> TaskId {
    let task = world.fresh_id();
    let new = NewTask { tenant, ..world.new_task(task) };
    world.apply_unchecked(&Command::Submit(vec![vec![new]]));
    world.apply_unchecked(&Command::CancelTask { tenant, task, at: START });
    world.apply_unchecked(&by(tenant, Command::DeleteTask { tenant, task }));
    task
}

#[test]
fn a_flood_displaces_only_the_floods_own_entries() {
    let mut world = World::with_worker(1);
    let [shop, bank] = ["shop", "bank"].map(|name| world.add_tenant(name, Quota::default()));
    world.done(by(shop, Command::AddKey(Box::new(api_key(2, shop)))));
    let of_bank = delete_a_task(&mut world, bank);
    let first = delete_a_task(&mut world, shop);
    for _ in 0..AuditEntry::KEPT_MAX {
        delete_a_task(&mut world, shop);
    }
    world.ledger.check_invariants().unwrap();
    let own = entries(&world, Some(shop));
    assert_eq!(own.len(), AuditEntry::KEPT_MAX + 1);
    assert_eq!(own.last().unwrap().object.kind, ObjectKind::ApiKey);
    assert!(own.iter().all(|entry| *entry.object.id != first.to_string()));
    let other: Vec<String> = entries(&world, Some(bank)).into_iter().map(text_of).collect();
    assert_eq!(other, [format!("bank removed task {of_bank} circuit:circuit> status:cancelled>")]);
}

#[test]
fn a_crowded_record_grows_only_to_each_tenants_minimum_and_deleted_tenants_share_their_room() {
    let mut world = World::new();
    let mut add = |number| world.add_tenant(&format!("t{number}"), Quota::default());
    let busy: Vec<_> = (0..AuditEntry::CROWDED / AuditEntry::KEPT_MAX).map(&mut add).collect();
    let late = add(999);
    for tenant in busy.iter().chain([&late]) {
        for limit in 0..AuditEntry::KEPT_MAX {
            world.apply_unchecked(&by(OPERATORS, quota(*tenant, limit)));
        }
    }
    assert_eq!(entries(&world, Some(late)).len(), AuditEntry::KEPT_MIN);
    assert_eq!(entries(&world, None).len(), AuditEntry::CROWDED + AuditEntry::KEPT_MIN);

    for tenant in &busy[..2] {
        let delete = Command::DeleteTenant { tenant: *tenant, cancel_tasks: false, at: START };
        world.done(by(OPERATORS, delete));
        assert_eq!(entries(&world, Some(*tenant)).len(), 0);
    }
    let all = entries(&world, None);
    assert_eq!(text_of(all[1]), "t0 removed tenant t0 open_tasks_max:999>");
    assert_eq!(all.len(), AuditEntry::CROWDED + AuditEntry::KEPT_MIN - AuditEntry::KEPT_MAX);
}

#[test]
fn a_tenants_settings_are_recorded_with_their_old_and_new_values() {
    let mut world = World::new();
    let tenant = world.add_tenant("shop", Quota::default());
    let mut set = |is_dedicated, age_ms| {
        let change = SettingsChange {
            has_dedicated_workers: Some(is_dedicated),
            retention_age_ms: Some(Some(age_ms)),
            ..SettingsChange::default()
        };
        audited(&mut world, Command::ChangeTenant { tenant, change, at: START })
    };
    assert!(set(true, 60_000).contains("dedicated_workers:>true"));
    let said = set(false, 90_000);
    assert!(said.contains("dedicated_workers:true>"), "{said}");
    assert!(said.contains("retention_seconds:60>90"), "{said}");
}

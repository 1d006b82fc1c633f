//! Tenants, their quotas and their API keys, and how leases are recalled for them.

use super::*;

fn full(what: LimitedResource, limit: u64) -> Result<Reply, Rejection> {
    Err(Rejection::LimitReached { what, limit })
}

#[test]
fn a_tenant_has_a_name_of_its_own() {
    let mut world = World::new();
    let shop = world.add_tenant("shop", Quota::default());
    let add = |name: &str| {
        let name = TenantName::new(name).unwrap();
        let quota = Quota::default();
        Command::AddTenant { name, quota, at: START }
    };
    for taken in ["shop", "default"] {
        assert_eq!(world.apply(add(taken)).reply, Err(Rejection::TenantExists));
    }
    assert_eq!(world.ledger.tenant_named("shop").unwrap().id, shop);
    assert_eq!(world.ledger.tenant_named("default").unwrap().id, TenantId::DEFAULT);
    let unknown = Command::SetQuota { tenant: TenantId(9), quota: Quota::default() };
    assert_eq!(world.apply(unknown).reply, Err(Rejection::UnknownTenant));
    for number in 1..Policy::TENANTS_MAX {
        world.add_tenant(&format!("tenant-{number}"), Quota::default());
    }
    let limit = Policy::TENANTS_MAX as u64;
    assert_eq!(world.apply(add("one-more")).reply, full(LimitedResource::Tenants, limit));
}

#[test]
fn a_quota_limits_its_own_tenant_and_no_other() {
    let mut world = World::with_worker(9);
    let quota = Quota {
        open_tasks_max: Some(3),
        running_tasks_max: Some(1),
        stored_bytes_max: Some(25),
        ..Quota::default()
    };
    let small = world.add_tenant("small", quota);
    let other = world.add_tenant("other", Quota::default());
    // Each input has ten bytes.
    let [first, second] = [world.submit_as(small), world.submit_as(small)];
    let of_small = |new: &mut NewTask| new.tenant = small;
    assert_eq!(world.try_submit(of_small), full(LimitedResource::TenantBytes, 25));
    world.submit_with(|new| (new.tenant, new.sealed_input) = (small, vec![0; 5]));
    assert_eq!(world.try_submit(of_small), full(LimitedResource::TenantTasks, 3));
    world.grant(first);
    let refused = world.apply(world.grant_command(second, worker(), 1)).reply;
    assert_eq!(refused, full(LimitedResource::TenantRunning, 1));
    for tenant in [other, other, TenantId::DEFAULT, TenantId::DEFAULT] {
        let task = world.submit_as(tenant);
        world.grant(task);
    }
    world.complete(first);
    world.grant(second);
    assert_eq!(
        world.ledger.usage(small),
        Usage { open_tasks: 2, running: 1, input_bytes: 15 },
        "what has finished does not count"
    );
    world.done(Command::SetQuota { tenant: small, quota: Quota::default() });
    for _ in 0..3 {
        world.submit_as(small);
    }
}

#[test]
fn a_key_is_valid_until_it_expires_or_is_revoked() {
    let mut world = World::new();
    let [tenant, stranger] = ["shop", "stranger"].map(|n| world.add_tenant(n, Quota::default()));
    let key = ApiKey { expires_at: Some(START.plus(1_000)), ..api_key(1, tenant) };
    world.done(Command::AddKey(Box::new(key)));
    let is_valid = |world: &World, times: [u64; 2]| {
        times.map(|ms| world.ledger.api_key(KeyId(1)).unwrap().is_valid(START.plus(ms)))
    };
    let end = |tenant, at| Command::EndKey { tenant, key: KeyId(1), at };
    assert_eq!(is_valid(&world, [999, 1_000]), [true, false]);
    assert_eq!(world.apply(end(stranger, None)).reply, Err(Rejection::UnknownKey));
    world.done(end(tenant, Some(START.plus(5_000))));
    assert_eq!(is_valid(&world, [999, 1_000]), [true, false], "no key lives longer than planned");
    world.done(end(tenant, Some(START.plus(500))));
    assert_eq!(is_valid(&world, [499, 500]), [true, false]);
    world.done(end(tenant, None));
    world.done(end(tenant, Some(START.plus(5_000))));
    assert_eq!(is_valid(&world, [0, 499]), [false, false], "a revoked key never comes back");
}

#[test]
fn a_key_and_its_successor_are_both_valid_for_a_while() {
    let mut world = World::new();
    let tenant = world.add_tenant("shop", Quota::default());
    world.done(Command::AddKey(Box::new(api_key(1, tenant))));
    world.done(Command::AddKey(Box::new(api_key(2, tenant))));
    world.done(Command::EndKey { tenant, key: KeyId(1), at: Some(START.plus(1_000)) });
    let valid = |after_ms| -> Vec<KeyId> {
        let keys = world.ledger.api_keys_of(tenant);
        keys.filter(|key| key.is_valid(START.plus(after_ms))).map(|key| key.id).collect()
    };
    assert_eq!(valid(999), [KeyId(1), KeyId(2)]);
    assert_eq!(valid(1_000), [KeyId(2)]);
}

#[test]
fn a_key_needs_a_tenant_and_a_number_of_its_own() {
    let mut world = World::new();
    let tenant = world.add_tenant("shop", Quota::default());
    world.done(Command::AddKey(Box::new(api_key(1, tenant))));
    let unknown = Command::AddKey(Box::new(api_key(2, TenantId(9))));
    assert_eq!(world.apply(unknown).reply, Err(Rejection::UnknownTenant));
    let long: Box<str> = "x".repeat(ApiKey::NAME_LENGTH_MAX + 1).into();
    let stolen = ApiKey { digest: Digest([9; 32]), ..api_key(1, TenantId::DEFAULT) };
    for wrong in [stolen, ApiKey { name: long, ..api_key(2, tenant) }] {
        let refused = world.apply(Command::AddKey(Box::new(wrong))).reply;
        assert!(matches!(refused, Err(Rejection::Malformed(_))));
    }
    assert_eq!(world.ledger.api_key(KeyId(1)), Some(&api_key(1, tenant)));
    // A role includes those before it.
    assert!(KeyRole::Read < KeyRole::Prove && KeyRole::Prove < KeyRole::Admin);
}

#[test]
fn keys_that_have_ended_make_room_for_new_ones_and_valid_ones_do_not() {
    let mut world = World::new();
    let [tenant, other] = ["shop", "other"].map(|name| world.add_tenant(name, Quota::default()));
    let limit = Policy::KEYS_PER_TENANT_MAX as u64;
    let add = |number, tenant| Command::AddKey(Box::new(api_key(number, tenant)));
    for number in 0..limit {
        world.done(add(number, tenant));
    }
    assert_eq!(world.apply(add(limit, tenant)).reply, full(LimitedResource::ApiKeys, limit));
    world.done(add(limit, other));
    for key in [KeyId(7), KeyId(3)] {
        world.done(Command::EndKey { tenant, key, at: None });
    }
    let outcome = world.done(add(limit + 1, tenant));
    assert!(outcome.touched.contains(&RecordKey::ApiKey(KeyId(3))));
    assert_eq!([3, 7].map(|key| world.ledger.api_key(KeyId(key)).is_some()), [false, true]);
    world.done(add(limit + 2, tenant));
    assert_eq!(
        world.apply(add(limit + 3, tenant)).reply,
        full(LimitedResource::ApiKeys, limit),
        "all are valid again"
    );
}

#[test]
fn a_recalled_task_has_used_no_attempt_and_one_that_was_started_stays() {
    let mut world = World::with_worker(1);
    let task = world.submit_with(|new| new.options.max_attempts = Some(1));
    let recall = |attempt| Command::RecallLease { term: TERM, task, attempt, at: START };
    let attempt = world.grant(task);
    let outcome = world.done(recall(attempt));
    assert_eq!(
        outcome.events,
        [
            Event::LeaseRecalled { task, attempt, worker: worker() },
            Event::TaskRequeued { task, not_before: START },
        ]
    );
    assert_eq!(world.task(task).attempts_used, 0);
    let stale = |attempt| Err(Rejection::StaleAttempt { task, attempt });
    assert_eq!(world.apply(recall(attempt)).reply, stale(attempt));
    let attempt = world.grant(task);
    world.done(Command::StartAttempt { task, attempt, worker: worker(), at: START });
    assert_eq!(world.apply(recall(attempt)).reply, stale(attempt));
    world.complete(task);
}

#[test]
fn a_ledger_keeps_its_tasks_through_the_upgrade_and_has_no_tenants_before() {
    let mut world = World { ledger: Ledger::default(), ..World::new() };
    world.done(Command::RaiseRules { to: RulesVersion(3) });
    world.done(Command::RegisterCircuit(Box::new(circuit())));
    world.register(worker(), 1, 11, 2);
    let done = world.completed();
    let keyed = world.submit_with(|new| new.idempotency_key = Some(key("a")));
    let held = world.submit();
    let attempt = world.grant(held);
    let quota = Quota::default();
    let at = world.now;
    let tenant = TenantId::DEFAULT;
    for too_early in [
        Command::AddTenant { name: TenantName::new("shop").unwrap(), quota: quota.clone(), at },
        Command::SetQuota { tenant, quota },
        Command::AddKey(Box::new(api_key(1, tenant))),
        Command::RecallLease { term: TERM, task: held, attempt, at },
    ] {
        assert!(world.apply(too_early).reply.is_err());
    }
    let is_kept = |record: &Record| !matches!(record, Record::Meta(_) | Record::Rules(_));
    let kept = |world: &World| world.ledger.records().filter(is_kept).collect::<Vec<Record>>();
    let before = kept(&world);
    assert_eq!(world.restored(), Ok(world.ledger.clone()));
    world.done(Command::RaiseRules { to: RulesVersion(4) });
    assert_eq!(kept(&world), before);
    assert_eq!(world.restored(), Ok(world.ledger.clone()));
    assert!(world.ledger.task_of(tenant, done).is_some());
    let replayed = world.try_submit(|new| new.idempotency_key = Some(key("a")));
    assert_eq!(replayed, Ok(Reply::Submitted(vec![keyed])));
    world.complete(held);
    world.add_tenant("shop", Quota::default());
}

//! A tenant's own retention.

use super::*;

const HOUR_MS: u64 = 3_600_000;

fn set(world: &mut World, tenant: TenantId, change: SettingsChange) {
    world.done(Command::ChangeTenant { tenant, change, at: world.now });
}

fn age(ms: Option<u64>) -> SettingsChange {
    SettingsChange { retention_age_ms: Some(ms), ..SettingsChange::default() }
}

fn min(ms: u64) -> SettingsChange {
    SettingsChange { retention_min_ms: Some(Some(ms)), ..SettingsChange::default() }
}

fn world() -> (World, [TenantId; 2]) {
    let mut world = World::with_worker(1);
    world.set_policy(|policy| policy.retention_age_ms = 2 * HOUR_MS);
    let tenants = ["short", "long"].map(|name| world.add_tenant(name, Quota::default()));
    (world, tenants)
}

#[test]
fn each_tenants_tasks_go_at_its_own_age_even_if_unread() {
    let (mut world, [short, long]) = world();
    set(&mut world, long, age(Some(9 * HOUR_MS)));
    let tasks = [long, TenantId::DEFAULT, short].map(|tenant| world.unread_as(tenant));
    set(&mut world, short, age(Some(HOUR_MS)));
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
    let kept_after = |world: &mut World, ms| {
        world.live(ms);
        tasks.map(|task| world.ledger.task(task).is_some())
    };
    assert_eq!(kept_after(&mut world, HOUR_MS - 1), [true; 3]);
    assert_eq!(world.ledger.next_sweep_at(), Some(world.now.plus(1)));
    assert_eq!(kept_after(&mut world, 1), [true, true, false]);
    assert_eq!(kept_after(&mut world, 2 * HOUR_MS), [true, false, false]);
    set(&mut world, long, age(None));
    assert_eq!(kept_after(&mut world, 0), [false; 3]);
    assert!(world.ledger.all_settings().all(|record| record.tenant == short));
}

#[test]
fn a_result_stays_for_the_minimum_even_if_the_cluster_raises_that_above_the_age() {
    let (mut world, [short, _]) = world();
    set(&mut world, short, age(Some(HOUR_MS / 2)));
    world.set_policy(|policy| policy.retention_min_ms = HOUR_MS);
    let task = world.completed_as(short);
    world.live(HOUR_MS - 1);
    assert!(world.ledger.task(task).is_some());
    world.live(1);
    assert!(world.ledger.task(task).is_none());
}

#[test]
fn one_tenants_minimum_neither_shortens_nor_blocks_that_of_another() {
    let (mut world, [short, long]) = world();
    world.set_policy(|policy| policy.retention_count = 9);
    set(&mut world, short, min(0));
    let other = world.completed_as(TenantId::DEFAULT);
    let kept: Vec<_> = (0..8).map(|_| world.completed_as(long)).collect();
    assert!(world.try_submit(|new| new.tenant = long).is_err());
    let passing: Vec<_> = (0..20).map(|_| world.completed_as(short)).collect();
    assert!(world.ledger.task(passing[0]).is_none());
    assert!(kept.iter().chain([&other]).all(|task| world.ledger.task(*task).is_some()));
}

#[test]
fn a_change_keeps_the_other_settings_and_a_deletion_keeps_the_archives() {
    let (mut world, [tenant, _]) = world();
    let archive_age_ms = Some(Some(HOUR_MS));
    let has_dedicated_workers = Some(true);
    set(&mut world, tenant, SettingsChange { has_dedicated_workers, archive_age_ms, ..min(5) });
    set(&mut world, tenant, age(Some(HOUR_MS)));
    world.done(Command::SetQuota { tenant, quota: Quota::default() });
    let retention = Retention { age_ms: Some(HOUR_MS), min_ms: Some(5) };
    let all =
        TenantSettings { has_dedicated_workers: true, retention, archive_age_ms: Some(HOUR_MS) };
    assert_eq!(world.ledger.settings_of(tenant), all);
    world.done(Command::DeleteTenant { tenant, cancel_tasks: true, at: world.now });
    assert_eq!(world.ledger.settings_of(tenant).archive_age_ms, Some(HOUR_MS));
    let successor = world.add_tenant("short", Quota::default());
    assert_eq!(world.ledger.settings_of(successor), TenantSettings::default());
}

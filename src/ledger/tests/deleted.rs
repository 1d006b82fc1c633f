//! How far back the ledger has all finished tasks of a tenant.

use super::*;

#[test]
fn the_tasks_of_a_tenant_are_complete_from_its_first_change_after_a_deleted_one() {
    let mut world = World::with_worker(1);
    let own = TenantId::DEFAULT;
    let age_ms = 3_600_000;
    world.set_policy(|policy| policy.retention_age_ms = age_ms);
    let first = world.completed();
    world.live(10_000);
    let second_at = world.now;
    world.completed();
    assert_eq!(world.ledger.deleted_until(own), None);

    world.live(age_ms - 5_000);
    assert!(world.ledger.task(first).is_none());
    assert_eq!(world.ledger.deleted_until(own), Some(second_at));
    assert_eq!(world.ledger.deleted_until(TenantId(7)), None);

    world.live(10_000);
    assert_eq!(world.ledger.deleted_until(own), Some(world.now));
}

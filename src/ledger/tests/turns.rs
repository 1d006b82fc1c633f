//! A round of placement reads only the queues that may have the next task.

use super::*;

/// A worker with one slot, and so many tenants with three tasks each. The first `idle` of them may
/// run none.
fn with_queues(tenants: usize, idle: usize) -> World {
    let mut world = World::with_worker(1);
    for number in 0..tenants {
        let running_tasks_max = (number < idle).then_some(0);
        let name = TenantName::new(&format!("t{number}")).unwrap();
        let at = world.now;
        let quota = Quota { running_tasks_max, ..Quota::default() };
        let added = world.apply_unchecked(&Command::AddTenant { name, quota, at }).reply;
        let Ok(Reply::TenantAdded(tenant)) = added else { panic!("{added:?}") };
        for _ in 0..3 {
            let id = world.fresh_id();
            let new = NewTask { tenant, ..world.new_task(id) };
            only_task(world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply);
        }
    }
    world
}

/// Proves some tasks. Returns the most tenants that a round has examined.
fn most_examined(mut world: World) -> usize {
    let mut most = 0;
    for _ in 0..6 {
        let free = world.ledger.plan(&world.fleet(), world.now, 256);
        let task = free.placements[0].task;
        world.grant(task);
        let full = world.ledger.plan(&world.fleet(), world.now, 256);
        world.now(100);
        world.complete(task);
        most = most.max(free.tenants_examined).max(full.tenants_examined);
    }
    most
}

#[test]
fn a_round_examines_as_few_of_990_tenants_as_of_three() {
    let few = most_examined(with_queues(3, 0));
    assert!((1..=3).contains(&few), "{few}");
    assert_eq!(most_examined(with_queues(990, 0)), few);
    assert_eq!(most_examined(with_queues(990, 987)), few);
}

#[test]
fn a_circuit_that_no_worker_can_take_is_examined_for_one_tenant() {
    let world = with_queues(100, 0);
    let mut fleet = world.fleet();
    fleet[0].pauses = Arc::new([(circuit().id, CircuitPause::Paused)].into());
    let plan = world.ledger.plan(&fleet, world.now, 256);
    assert_eq!((plan.placements, plan.tenants_examined), (vec![], 1));
}

#[test]
fn a_tenant_gets_its_turn_when_its_quota_is_raised() {
    let mut world = with_queues(1, 1);
    assert_eq!(world.ledger.place(&world.fleet(), world.now, 9), []);
    world.done(Command::SetQuota { tenant: TenantId(1), quota: Quota::default() });
    assert_eq!(world.ledger.place(&world.fleet(), world.now, 9).len(), 1);
}

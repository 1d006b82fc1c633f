//! Compares placement with its definition: sort all tasks, and try all workers. The ledger itself
//! uses heaps over indices.

use crate::sim::cluster::Cluster;
use crate::sim::fixtures::{circuit_id, worker_id};
use crate::sim::harness::check;
use crate::sim::ops::{CIRCUITS, WORKERS, history};
use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use zkpnet_ledger::*;

/// Fleets may contain any error: unknown workers, other incarnations, the same worker twice.
fn fleet() -> impl Strategy<Value = Vec<Pick>> {
    let life = prop_oneof![5 => Just(0_u64), 1 => 1_u64..3];
    vec(
        (0..=WORKERS, life, 1_u32..5, proptest::bool::weighted(0.2), btree_set(0..CIRCUITS, 0..3)),
        0..6,
    )
}

/// Worker, incarnations ahead of the ledger's, slots, whether it is on trial, keys.
type Pick = (u8, u64, u32, bool, BTreeSet<u8>);

fn members(ledger: &Ledger, picks: &[Pick]) -> Vec<FleetMember> {
    let member = |(worker, life, slots, is_on_trial, keys): &Pick| {
        let worker = worker_id(*worker);
        let known = ledger.worker(&worker).map_or(1, |known| known.incarnation.0);
        FleetMember {
            has_gpu: false,
            memory_bytes: u64::MAX,
            incarnation: Incarnation(known + life),
            worker,
            slots: *slots,
            is_on_trial: *is_on_trial,
            pauses: Default::default(),
            held_keys: std::sync::Arc::new(keys.iter().copied().map(circuit_id).collect()),
        }
    };
    picks.iter().map(member).collect()
}

/// What a proof counts while its circuit has had none.
const UNKNOWN_MS: u64 = 1_000;

/// The definition of placement in a ledger that was just restored. It knows only the current
/// leases, and no tenant is quiet. The rest is the subject of `shares.rs`.
///
/// The next task is one of the tenant that has used the least time, and among those the first by
/// priority and age. A tenant that has reached its quota is left out.
/// Tasks for which there is no worker are tried again at the end. Only then does a worker on trial
/// get a task that it has failed.
fn naive(ledger: &Ledger, fleet: &[FleetMember], now: UnixMillis, limit: usize) -> Vec<Placement> {
    let now = now.max(ledger.now());
    let waits = |task: &Task, now: UnixMillis| {
        matches!(task.state, TaskState::Pending { not_before } if not_before <= now)
            && ledger.circuit(&task.circuit).is_some()
    };
    let mut queue = tasks_of(ledger);
    // Only tasks whose back-off has ended by the ledger's clock are counted, also if overdue.
    let mut waiting = queue.iter().filter(|task| waits(task, ledger.now())).count() as u64;
    let mut running: BTreeMap<TenantId, u64> = BTreeMap::new();
    let mut used_ms: BTreeMap<TenantId, u64> = BTreeMap::new();
    for task in &queue {
        *running.entry(task.tenant).or_default() += u64::from(task.lease().is_some());
        used_ms.insert(task.tenant, ledger.used_ms(task.tenant, now));
    }
    queue.retain(|task| waits(task, now) && task.deadline.is_none_or(|deadline| deadline > now));
    let running_max =
        |tenant| ledger.tenant(tenant).and_then(|record| record.quota.running_tasks_max);
    let mut leases: BTreeMap<WorkerId, u64> =
        ledger.workers().map(|worker| (worker.id.clone(), ledger.leases_of(&worker.id))).collect();
    let mut placements = Vec::new();
    let mut passed_over = VecDeque::new();
    while placements.len() < limit {
        let may_run =
            |task: &Task| running_max(task.tenant).is_none_or(|max| running[&task.tenant] < max);
        let eligible = (0..queue.len()).filter(|n| may_run(&queue[*n]));
        let next = eligible.min_by_key(|n| (used_ms[&queue[*n].tenant], *n));
        let may_repeat = next.is_none();
        let next = next.map(|n| queue.remove(n)).or_else(|| passed_over.pop_front());
        let Some(task) = next else { break };
        if !may_run(&task) {
            continue;
        }
        let Some(member) = best_worker(ledger, fleet, &leases, (&task, waiting, may_repeat)) else {
            passed_over.extend((!may_repeat).then_some(task));
            continue;
        };
        *leases.get_mut(&member.worker).unwrap() += 1;
        *running.get_mut(&task.tenant).unwrap() += 1;
        *used_ms.get_mut(&task.tenant).unwrap() += UNKNOWN_MS;
        waiting = waiting.saturating_sub(1);
        placements.push(Placement {
            task: task.id,
            attempt: Attempt(task.latest_attempt.0 + 1),
            worker: member.worker.clone(),
            incarnation: member.incarnation,
        });
    }
    placements
}

/// All tasks, by priority and age.
fn tasks_of(ledger: &Ledger) -> Vec<Task> {
    let task = |record| match record {
        Record::Task(task) => Some(*task),
        _ => None,
    };
    let mut tasks: Vec<Task> = ledger.records().filter_map(task).collect();
    tasks.sort_by_key(|task| {
        let steps = match task.priority {
            Priority::High => 0,
            Priority::Normal => 1,
            Priority::Low => 2,
        };
        (task.created_at.plus(steps * Policy::PRIORITY_HEAD_START_MS), task.sequence)
    });
    tasks
}

/// The worker that should get the task while so many tasks wait.
fn best_worker<'a>(
    ledger: &Ledger,
    fleet: &'a [FleetMember],
    leases: &BTreeMap<WorkerId, u64>,
    (task, waiting, may_repeat): (&Task, u64, bool),
) -> Option<&'a FleetMember> {
    let record = |member: &FleetMember| {
        ledger.worker(&member.worker).filter(|record| record.incarnation == member.incarnation)
    };
    let is_suited = |member: &FleetMember| {
        record(member).is_some_and(|record| {
            record.state == WorkerState::Active && record.circuits.contains(&task.circuit)
        })
    };
    let mut suited: Vec<&FleetMember> = Vec::new();
    for member in fleet.iter().filter(|member| is_suited(member)) {
        if suited.iter().all(|other| other.worker != member.worker) {
            suited.push(member);
        }
    }
    let capacity = |member: &FleetMember| record(member).unwrap().capacity;
    let slots = |member: &FleetMember| u64::from(member.slots.min(capacity(member)));
    let failures = |member: &FleetMember| {
        let of_worker = task.attempts.iter().filter(|record| record.worker == member.worker);
        let ends = of_worker.filter_map(|record| record.end.as_ref());
        ends.filter(|(_, end)| !matches!(end, AttemptEnd::Completed | AttemptEnd::Superseded))
            .count()
    };
    let fewest = suited.iter().map(|member| failures(member)).min();
    let fit = suited.iter().filter_map(|member| {
        let held = leases[&member.worker];
        let others: u64 = suited
            .iter()
            .filter(|other| other.worker != member.worker)
            .map(|other| slots(other))
            .sum();
        let is_busy = held >= slots(member);
        let has_capacity = held < u64::from(capacity(member)) && !(member.is_on_trial && held > 0);
        let may_try = may_repeat || !member.is_on_trial || failures(member) == 0;
        let may_wait = !is_busy || waiting.max(1) > others;
        let is_fit = has_capacity && may_try && may_wait && Some(failures(member)) == fewest;
        let load = held * 1000 / slots(member);
        let cost = (is_busy, !member.held_keys.contains(&task.circuit), load, &member.worker);
        is_fit.then_some((cost, *member))
    });
    fit.min_by(|a, b| a.0.cmp(&b.0)).map(|(_, member)| member)
}

#[test]
#[ignore = "is slow"]
fn placement_is_what_its_definition_says() {
    let strategy = (history(1..90), fleet(), -50_000_i64..50_000, 0_usize..12);
    check(
        "placement_is_what_its_definition_says",
        200,
        &strategy,
        |(steps, picks, skew_ms, limit)| {
            let mut cluster = Cluster::new()?;
            for step in steps {
                cluster.run(step)?;
            }
            let ledger = &Ledger::restore(cluster.ledger().records()).unwrap();
            let fleet = members(ledger, &picks);
            let now = UnixMillis(ledger.now().0.saturating_add_signed(skew_ms));
            let placements = ledger.place(&fleet, now, limit);
            prop_assert_eq!(&placements, &naive(ledger, &fleet, now, limit));
            Ok(())
        },
    );
}

/// What the ledger proposes to recall must be accepted, too.
#[test]
#[ignore = "is slow"]
fn every_placement_is_granted() {
    let strategy = (history(1..90), fleet(), -50_000_i64..50_000);
    check("every_placement_is_granted", 300, &strategy, |(steps, picks, skew_ms)| {
        let mut cluster = Cluster::new()?;
        for step in steps {
            cluster.run(step)?;
        }
        let fleet = members(cluster.ledger(), &picks);
        let now = UnixMillis(cluster.ledger().now().0.saturating_add_signed(skew_ms));
        for placement in cluster.ledger().place(&fleet, now, usize::MAX) {
            let Placement { task, attempt, worker, incarnation } = placement;
            let granted = cluster.ledger().counters().leases_granted;
            let term = cluster.term;
            cluster.deliver(&Command::GrantLease {
                term,
                task,
                attempt,
                worker,
                incarnation,
                at: now,
            })?;
            prop_assert_eq!(cluster.ledger().counters().leases_granted, granted + 1);
        }
        while let Some(Recall { task, attempt }) = cluster.ledger().recall(&fleet, now) {
            let returned = cluster.ledger().counters().leases_returned;
            let term = cluster.term;
            cluster.deliver(&Command::RecallLease { term, task, attempt, at: now })?;
            prop_assert_eq!(cluster.ledger().counters().leases_returned, returned + 1);
        }
        Ok(())
    });
}

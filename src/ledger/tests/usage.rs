//! What workers measure, and the totals that follow from it.

use super::*;

const DAY_MS: u64 = 24 * 3_600_000;

fn resource_usage(cpu_us: u64) -> ResourceUsage {
    let proof_ms = u32::try_from(cpu_us).unwrap();
    ResourceUsage { cpu_us, gpu_us: 0, steps: StepTimes { proof_ms, ..StepTimes::default() } }
}

fn report(world: &World, task: TaskId, attempt: Attempt, end: Reported, cpu_us: u64) -> Command {
    let worker = worker();
    let resource_usage = resource_usage(cpu_us);
    Command::Report(Box::new(AttemptReport {
        task,
        attempt,
        worker,
        end,
        resource_usage,
        at: world.now,
    }))
}

fn rows(world: &World, tenant: TenantId) -> Vec<UsageRow> {
    world.ledger.usage_rows(Day(0)..=Day(u64::MAX), Some(tenant)).cloned().collect()
}

fn total(world: &World, tenant: TenantId) -> UsageTotals {
    let mut sum = UsageTotals::default();
    rows(world, tenant).iter().for_each(|row| sum += row.totals);
    sum
}

/// Ends a task of a circuit, without checking the invariants.
fn cancelled(world: &mut World, tenant: TenantId, circuit: &str) {
    let task = world.fresh_id();
    let new = NewTask { tenant, circuit: CircuitId::new(circuit).unwrap(), ..world.new_task(task) };
    world.apply_unchecked(&Command::Submit(vec![vec![new]])).reply.unwrap();
    world.apply_unchecked(&Command::CancelTask { tenant, task, at: world.now }).reply.unwrap();
}

#[test]
fn every_attempt_is_charged_once_however_often_and_late_it_is_reported() {
    let mut world = World::with_worker(1);
    let task = world.submit();
    let first = world.grant(task);
    let cause = FailureCause::new(FailureKind::ProverError, "because");
    let failure = report(&world, task, first, Reported::Failure(cause), 1);
    world.done(failure.clone());
    assert!(world.apply(failure).reply.is_err());
    assert_eq!(world.task(task).steps, Some(resource_usage(1).steps));

    world.live(60_000);
    let second = world.grant(task);
    assert_eq!(world.task(task).steps, None);
    world.give_back(task);
    let third = world.grant(task);
    let late_proof = report(&world, task, second, Reported::Proof(world.proof(1)), 20);
    world.done(late_proof.clone());
    assert!(world.apply(late_proof).reply.is_err());
    for _ in 0..2 {
        for (attempt, cpu_us) in [(first, 1), (second, 20), (third, 300), (Attempt(4), 4_000)] {
            world.done(report(&world, task, attempt, Reported::Nothing, cpu_us));
        }
        world.ledger = world.restored().unwrap();
    }
    assert_eq!(world.task(task).cpu_us, Some(321));
    assert_eq!(world.task(task).steps, Some(resource_usage(20).steps), "those of the proof");
    let expected = UsageTotals {
        completed: 1,
        attempts: 3,
        failed_attempts: 1,
        cpu_us: 321,
        ..Default::default()
    };
    assert_eq!(total(&world, TenantId::DEFAULT), expected);
}

#[test]
fn only_the_worker_of_an_attempt_can_charge_it() {
    let mut world = World::with_worker(1);
    let task = world.submit();
    let attempt = world.grant(task);
    let worker = WorkerId::new("other").unwrap();
    let end = Reported::Nothing;
    let forged = AttemptReport {
        task,
        attempt,
        worker,
        end,
        resource_usage: resource_usage(9),
        at: world.now,
    };
    world.done(Command::Report(Box::new(forged)));
    assert_eq!((world.task(task).cpu_us, rows(&world, TenantId::DEFAULT)), (None, Vec::new()));
}

#[test]
fn a_deleted_tenant_pays_for_the_work_that_its_deletion_has_stopped() {
    let mut world = World::with_worker(1);
    let tenant = world.add_tenant("shop", Quota::default());
    world.completed_as(tenant);
    let task = world.submit_as(tenant);
    let attempt = world.grant(task);
    world.done(Command::DeleteTenant { tenant, cancel_tasks: true, at: world.now });
    assert_eq!(world.ledger.task(task), None);
    world.now(DAY_MS);
    for _ in 0..2 {
        world.ledger = world.restored().unwrap();
        world.done(report(&world, task, attempt, Reported::Nothing, 50));
    }
    let expected =
        UsageTotals { completed: 1, cancelled: 1, attempts: 2, cpu_us: 50, ..Default::default() };
    assert_eq!(total(&world, tenant), expected);
    let names = rows(&world, tenant).into_iter().map(|row| row.tenant_name.unwrap().to_string());
    assert_eq!(names.collect::<Vec<_>>(), ["shop", "shop"]);
}

#[test]
fn a_late_measurement_sends_an_archived_task_to_the_archive_again() {
    let mut world = World::with_worker(1);
    world.done(Command::SetArchive(Some(ArchivePolicy { backlog_max: 100 })));
    world.sweep();
    let task = world.submit();
    let attempt = world.grant(task);
    world.cancel(task);
    world.done(Command::Archived { term: TERM, position: world.ledger.archive().last });
    let outcome = world.done(report(&world, task, attempt, Reported::Nothing, 5));
    assert_eq!(outcome.events, [Event::OutboxChanged]);
    let outbox = world.ledger.outbox(9);
    assert!(matches!(&outbox[..], [(_, OutboxContent::Task(task))] if task.cpu_us == Some(5)));
}

#[test]
fn only_days_with_usage_make_older_ones_go() {
    let mut world = World::new();
    for _ in 0..USAGE_DAYS_MAX - 1 {
        cancelled(&mut world, TenantId::DEFAULT, "circuit");
        world.now(DAY_MS);
    }
    let today = world.now;
    world.now(10_000 * DAY_MS);
    cancelled(&mut world, TenantId::DEFAULT, "circuit");
    world.now = today;
    world.done(Command::SetClockBack { term: TERM, to: today });
    let kept = rows(&world, TenantId::DEFAULT);
    assert_eq!((kept.len(), kept.last().unwrap().key.day), (USAGE_DAYS_MAX, Day::of(today)));

    world.now(DAY_MS);
    cancelled(&mut world, TenantId::DEFAULT, "circuit");
    assert_eq!(world.ledger.usage_kept_since(), Some(Day(1)));
    let stored = world.ledger.records().filter(|record| matches!(record, Record::Usage(_)));
    assert_eq!(stored.count(), USAGE_DAYS_MAX);
}

#[test]
fn a_tenant_with_too_many_rows_keeps_its_totals_and_costs_no_other_a_row() {
    let mut world = World::new();
    for number in 1..Policy::TENANTS_MAX {
        let name = TenantName::new(&format!("tenant-{number}")).unwrap();
        let add = Command::AddTenant { name, quota: Quota::default(), at: world.now };
        world.apply_unchecked(&add).reply.unwrap();
    }
    let [quiet, busy] = [1, 2].map(TenantId);
    cancelled(&mut world, quiet, "rare");
    let before = rows(&world, quiet);
    for _ in 0..2 {
        (0..500).for_each(|number| cancelled(&mut world, busy, &format!("circuit-{number}")));
        world.now(DAY_MS);
    }
    let kept = rows(&world, busy);
    assert!(kept.len() <= 800 && kept[0].key.circuit.is_none(), "{} rows", kept.len());
    let of_day = |day| kept.iter().filter(move |row| row.key.day == Day(day));
    assert_eq!(of_day(0).map(|row| row.totals.cancelled).sum::<u64>(), 500);
    assert_eq!(of_day(1).count(), 500);
    assert_eq!(rows(&world, quiet), before);
    assert_eq!(world.restored().as_ref(), Ok(&world.ledger));
}

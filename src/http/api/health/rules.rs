//! Turns a node's condition into findings.
//!
//! `/health` needs no credentials. So no finding names a tenant or a worker, or says anything about
//! the circuits of a tenant.

use crate::api::tasks::document::waiting_for_text;
use zkpnet_actors::coordinator::tasks::{
    Condition, HealthView, Members, Overload, Pauses, Refusal, Stalls, TaskError,
};
use zkpnet_api::HealthStatus;
use zkpnet_base::finding::{Finding, Weight};
use zkpnet_ledger::{CircuitId, TenantId, WaitingFor};

/// The most circuits that one finding names.
const NAMED_MAX: usize = 3;

const LOG_LOST: &str = "the Raft log in raft.data_dir was deleted, moved or replaced, so the \
    member acknowledges nothing; do not restart it before you have run `zkpnet cluster backup` on \
    it (docs/backup.md, \"The Raft folder was deleted\")";

/// The node's status, and why it is not healthy. The gravest findings come first.
pub(crate) fn judge(condition: &Condition) -> (HealthStatus, Vec<Finding>) {
    let view = &condition.view;
    let mut findings = severe(condition);
    let is_severe = !findings.is_empty();
    // Without a leader, this node's copy of the ledger may be old.
    if view.raft.leader_address.is_some() {
        findings.extend(condition.refusals.iter().map(refusal));
        let isolation = &condition.members.isolation;
        let of_leader = |finding: Finding| Finding { member: condition.leader.clone(), ..finding };
        findings.extend(isolation.finding().map(of_leader));
        findings.extend(unserved(view).into_iter().filter(|_| !isolation.hides_workers()));
        findings.extend(paused(condition));
        findings.extend(Finding::of_faulty_gpus(condition.faulty_gpus));
        let failing =
            "all recent tasks of a circuit have expired or failed, although it has workers";
        findings
            .extend(condition.are_tasks_failing.then(|| Finding::fault("tasks_failing", failing)));
        findings.extend(
            condition.keys.iter().filter(|finding| finding.weight() > Weight::Advice).cloned(),
        );
        findings.extend(stalls(&condition.stalls));
    }
    let misplaced = |advice: &String| Finding::warning("misplaced", advice).of(&view.raft.node_id);
    findings.extend(condition.advice_to_move.as_ref().map(misplaced));
    findings.extend(member_findings(condition));
    findings.extend(redundancy(&condition.members).filter(|_| view.raft.leader_address.is_some()));
    findings.extend(condition.members.findings.iter().cloned());
    findings.extend(bucket_finding(condition));
    findings.extend(archive_findings(condition));
    Finding::keep_causes(&mut findings);
    let status = match (is_severe, findings.is_empty()) {
        (true, _) => HealthStatus::Unhealthy,
        (false, false) => HealthStatus::Degraded,
        (false, true) => HealthStatus::Healthy,
    };
    (status, findings)
}

/// The findings as sentences. Those about other members begin with the member's name.
pub(crate) fn problems(view: &HealthView, findings: &[Finding]) -> Vec<String> {
    let sentence = |finding: &Finding| match finding.member.as_ref() == Some(&view.raft.node_id) {
        true => finding.detail.clone(),
        false => finding.to_string(),
    };
    findings.iter().map(sentence).collect()
}

/// The reasons for which the node cannot take tasks.
fn severe(Condition { view, hanging, leader, members, .. }: &Condition) -> Vec<Finding> {
    let raft = &view.raft;
    let stopped = raft.fatal_error.as_deref().map(|error| Finding::fault("raft_stopped", error));
    let no_leader =
        raft.leader_address.is_none().then(|| Finding::fault("no_leader", "no leader is known"));
    let lost =
        members.without_log.contains(&raft.node_id).then(|| Finding::fault("log_lost", LOG_LOST));
    let own =
        [lost, stopped, no_leader].into_iter().flatten().map(|finding| finding.of(&raft.node_id));
    let hangs = leader.as_ref().filter(|leader| hanging.contains(leader));
    let hangs = hangs.map(|leader| Finding::fault("leader_hangs", "the leader hangs").of(leader));
    own.chain(hangs).collect()
}

fn refusal(refusal: &Refusal) -> Finding {
    let (code, reason) = match refusal {
        Refusal::OpenTasks => ("queue_full", "the queue is full (tasks.queued_tasks_max)".into()),
        Refusal::InputBytes => (
            "inputs_full",
            "the queue has no room for more inputs (tasks.queued_input_bytes_max)".into(),
        ),
        Refusal::RecentResults => (
            "results_full",
            "all stored results are too recent to be deleted (tasks.retention_count)".into(),
        ),
        Refusal::UnreadProofs => (
            "results_unread",
            "the ledger is full of proofs that no client has read (tasks.retention_count)".into(),
        ),
        Refusal::ArchiveBacklog => {
            ("archive_behind", "the archive is too far behind (database.backlog_max)".into())
        }
        Refusal::LowDisks(voters) => {
            ("storage_low", TaskError::StorageLow(voters.join(", ")).to_string())
        }
    };
    Finding::fault(code, format!("submissions are refused: {reason}"))
}

/// Names a few circuits of the default tenant, and counts its others. `None` if it has none.
fn named<'a>(circuits: impl Iterator<Item = &'a CircuitId>) -> Option<String> {
    let public: Vec<_> = circuits.filter(|circuit| circuit.tenant() == TenantId::DEFAULT).collect();
    let names = public.iter().take(NAMED_MAX).map(ToString::to_string);
    let names = names.reduce(|first, next| format!("{first}, {next}"))?;
    Some(match public.len().saturating_sub(NAMED_MAX) {
        0 => names,
        more => format!("{names} and {more} more"),
    })
}

/// The tasks that no worker can prove, in one finding for each cause.
fn unserved(view: &HealthView) -> Vec<Finding> {
    let mut lacking: [Vec<(&CircuitId, &WaitingFor, u64)>; 3] = Default::default();
    let [worker, program, memory] = &mut lacking;
    for (missing, tasks) in &view.unserved {
        match missing {
            WaitingFor::WorkerForCircuit(circuit) => worker.push((circuit, missing, *tasks)),
            WaitingFor::WorkerWithProgram(circuit) => program.push((circuit, missing, *tasks)),
            WaitingFor::WorkerWithMemory { circuit, .. } => memory.push((circuit, missing, *tasks)),
            _ => {}
        }
    }
    let mut findings: Vec<_> = lacking.iter().filter_map(|group| lack(group)).collect();
    // Even a built-in circuit's name would say something about one tenant here.
    if view.unserved.iter().any(|(missing, _)| matches!(missing, WaitingFor::DedicatedWorker(_))) {
        let detail = "a tenant with dedicated workers has tasks that none of them can prove";
        findings.push(Finding::fault("no_worker", detail));
    }
    findings.dedup();
    findings
}

/// The finding for circuits that lack the same thing, each with its waiting tasks.
fn lack(group: &[(&CircuitId, &WaitingFor, u64)]) -> Option<Finding> {
    let (code, unnamed) = match group.first()?.1 {
        WaitingFor::WorkerWithMemory { .. } => ("worker_memory", Finding::SOME_LACK_MEMORY),
        _ => ("no_worker", Finding::SOME_LACK_A_WORKER),
    };
    let mut public = group.to_vec();
    public.retain(|(circuit, ..)| circuit.tenant() == TenantId::DEFAULT);
    let wait = match public.iter().map(|(.., tasks)| tasks).sum() {
        0_u64 => "tasks have failed while waiting".into(),
        1 => "1 task waits".into(),
        tasks => format!("{tasks} tasks wait"),
    };
    let names = |from: usize| named(public.iter().skip(from).map(|(circuit, ..)| *circuit));
    let detail = match public.first() {
        None => unnamed.to_owned(),
        Some((_, WaitingFor::WorkerForCircuit(_), _)) => {
            format!("{wait}, and no active worker proves {}", names(0)?)
        }
        Some((_, missing, _)) => {
            let others = names(1).map(|names| format!("; likewise {names}")).unwrap_or_default();
            format!("{wait} for {}{others}", waiting_for_text(missing))
        }
    };
    Some(Finding::fault(code, detail))
}

/// The work that waits and does not advance. The archive's has its place among its other findings.
fn stalls(stalls: &Stalls) -> Vec<Finding> {
    let queues = (!stalls.queues.is_empty()).then(|| {
        let detail = named(stalls.queues.iter()).map_or_else(
            || Finding::SOME_ARE_STALLED.to_owned(),
            |names| format!("tasks of {names} wait and are not proved, although there are workers"),
        );
        Finding::fault("queue_stalled", detail)
    });
    let webhooks = match stalls.webhooks {
        0 => None,
        1 => Some("1 webhook".to_owned()),
        count => Some(format!("{count} webhooks")),
    };
    let webhooks = webhooks.map(|webhooks| {
        let detail = format!("messages wait for {webhooks}, and none is delivered");
        Finding::warning("webhooks_stalled", detail)
    });
    let old = "no backup was taken within cluster.backup_age_max";
    let backup = stalls.is_backup_old.then(|| Finding::warning("backup_old", old));
    [queues, stalls.overload.map(overload), webhooks, backup].into_iter().flatten().collect()
}

fn overload(sign: Overload) -> Finding {
    let effect = match sign {
        Overload::Shedding => "blocking calls are refused, or tasks miss their deadlines",
        Overload::Starving => "the tasks of some circuit wait behind others, and none is proved",
        Overload::Growing => "the queue keeps growing",
    };
    let finding = Finding::fault("overloaded", format!("the workers do not keep up: {effect}"));
    Finding { affects_clients: sign != Overload::Growing, ..finding }
}

fn paused(Condition { view, pauses, .. }: &Condition) -> Option<Finding> {
    let paused = pauses.workers;
    let active = view.workers.active;
    let are_all = paused >= active.max(1);
    let workers = match paused {
        0 if pauses.partly == 0 => return None,
        0 => format!("some circuits on {} of {active} workers are", pauses.partly),
        1 if are_all => "the only worker is".to_owned(),
        _ if are_all => format!("all {paused} workers are"),
        1 => format!("1 of {active} workers is"),
        _ => format!("{paused} of {active} workers are"),
    };
    let cause = match pauses {
        Pauses { has_stalled: true, .. } => {
            "making no progress, as with a disk that hangs or a link that loses large packets"
        }
        Pauses { is_slow: true, .. } => "proving too slowly, as when other processes take the CPU",
        Pauses { has_returned: true, has_failed: false, .. } => {
            "returning tasks, as with a full disk, too little memory, or a missing file or program"
        }
        Pauses { has_returned: true, .. } => "failing or returning tasks",
        _ => "failed attempts",
    };
    let code = "workers_paused";
    let detail = format!("{workers} paused after {cause}");
    Some(match (are_all, pauses.stalls_tasks) {
        (true, _) => Finding::fault(code, format!("no task is proved: {detail}")),
        (false, true) => Finding::fault(code, format!("some tasks are not proved: {detail}")),
        (false, false) => Finding::warning(code, detail),
    })
}

fn member_findings(Condition { view, members, hanging, leader, .. }: &Condition) -> Vec<Finding> {
    let raft = &view.raft;
    let mut findings = Vec::new();
    let leads = |member: &str| leader.as_deref() == Some(member);
    for member in members.without_log.iter().filter(|member| **member != raft.node_id) {
        findings.push(Finding::warning("log_lost", LOG_LOST).of(member));
    }
    let missing = match members.missing.as_slice() {
        [] => None,
        [one] => Some(format!("{one} does not answer")),
        [others @ .., last] => Some(format!("{} and {last} do not answer", others.join(", "))),
    };
    findings.extend(
        missing.map(|detail| Finding::warning("members_missing", detail).of(&raft.node_id)),
    );
    for member in hanging.iter().filter(|member| !leads(member)) {
        findings.push(Finding::warning("member_hangs", "the member hangs").of(member));
    }
    if raft.is_leader && !view.scheduler_enabled {
        let detail = "this node leads, and its scheduler is not enabled yet";
        findings.push(Finding::warning("scheduler_disabled", detail).of(&raft.node_id));
    }
    let own = view.shortage.map(|shortage| (&raft.node_id, shortage.to_string()));
    let of_other = |member| (member, "the disk is nearly full (storage.free_bytes_min)".to_owned());
    for (member, detail) in own.into_iter().chain(members.low_disks.iter().map(of_other)) {
        // Large inputs and uploads are written to the leader's disk first.
        let finding = Finding::warning("disk_low", detail).of(member);
        findings.push(Finding { affects_clients: leads(member), ..finding });
    }
    findings
}

/// Whether the cluster has the voters that it was set up with. The ledger does not record their
/// number, so this goes by the members' configuration.
fn redundancy(Members { voters, learners, listed, .. }: &Members) -> Option<Finding> {
    // `raft.join` of a replacement may still name its predecessor, which makes four of three.
    let losses_survived = |voters: usize| voters.saturating_sub(1) / 2;
    let most = *listed.iter().max()?;
    let mut detail = if losses_survived(*voters) < losses_survived(most) {
        format!("the cluster has {voters} of the {most} voters that it was set up with")
    } else if *voters > 0 && voters.is_multiple_of(2) && listed.iter().any(|count| count != voters)
    {
        // No list has all members of a cluster that has grown.
        format!("the cluster has {voters} voters, which survive no more losses than {}", voters - 1)
    } else {
        return None;
    };
    if !learners.is_empty() {
        detail = format!("{detail} (without a vote: {})", learners.join(", "));
    }
    Some(Finding::warning("voters_missing", detail))
}

/// The cause is left out, because it names the server.
fn bucket_finding(Condition { view, is_bucket_down, .. }: &Condition) -> Option<Finding> {
    let finding = Finding::warning("bucket", "the bucket is unavailable").of(&view.raft.node_id);
    is_bucket_down.then_some(Finding { affects_clients: view.raft.is_leader, ..finding })
}

fn archive_findings(Condition { view, stalls, .. }: &Condition) -> Vec<Finding> {
    let HealthView { archive, raft, .. } = view;
    let is_late = archive.is_configured && archive.lag > archive.lag_max / 2;
    let late = is_late.then(|| {
        let wait = if archive.lag == 1 { "item waits" } else { "items wait" };
        format!("{} {wait}, and the limit is {}", archive.lag, archive.lag_max)
    });
    let is_unexplained = stalls.is_archive_stalled && archive.error.is_none() && !is_late;
    let stalled = is_unexplained.then(|| "finished tasks wait, and none is archived".to_owned());
    let all = [&archive.error, &archive.maintenance_error, &late, &stalled].into_iter().flatten();
    all.map(|detail| Finding::warning("archive", format!("archive: {detail}")).of(&raft.node_id))
        .collect()
}

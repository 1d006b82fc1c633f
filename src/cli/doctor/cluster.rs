//! Checks a running cluster: its members, their files and clocks, and the workers.

use super::circuits::check_circuits;
use super::{BUCKET_ADVICE, PROBE_LIMIT, Report, Status, check_certificate, now};
use crate::Failure;
use crate::client::{CallError, decode, is_exposed, url_of};
use crate::cluster_files::{FILES, describe_bucket, name, names};
use crate::context::Endpoint;
use crate::examination::{Complaint, Examination, HEALTH_LIMIT, complaints, examine, findings_in};
use crate::leader::REQUEST_TIMEOUT;
use crate::output::cell;
use std::collections::BTreeSet;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use zkpnet_api::{FilesResponse, MemberDocument, WorkerDocument, WorkerListResponse};
use zkpnet_base::finding::{
    FILES_ADVICE, Finding as HealthFinding, GPU_ADVICE, NO_LEADER_ADVICE, SILENT_MEMBER_ADVICE,
    Weight,
};
use zkpnet_base::net::accepts;

pub(super) fn check_cluster(endpoint: &Endpoint, report: &mut Report) -> Result<(), Failure> {
    let client = endpoint.client(&endpoint.server)?;
    let Examination { page: cluster, findings, .. } = match examine(endpoint, &client, HEALTH_LIMIT)
    {
        Ok(examination) => examination,
        Err(error) => {
            let advice = if matches!(error, CallError::Problem { status: 401 | 403, .. }) {
                "set ZKPNET_API_KEY to a key with the role admin, or use --token-file"
            } else {
                "start the service there, unless its log says why it stopped for good; or name \
                 another one with --server or --context"
            };
            report.add(Status::Problem, "cluster", error.to_string(), advice);
            return Ok(());
        }
    };
    let members = &cluster.members;
    check_join_mode(&endpoint.server, members, report);
    // What a removed member says about files and workers is out of date.
    if let Some(removed) = findings.iter().find(|finding| finding.code == "removed") {
        report_health(removed, report);
        return Ok(());
    }
    let complaints = complaints(&cluster);
    if complaints.is_empty() {
        let leader = cell(&cluster.leader);
        report.ok("cluster", format!("members: {}, leader: {leader}", members.len()));
    }
    // The usual remedies include a restart, which would destroy what is left of a lost log.
    let lost = findings.iter().find(|finding| finding.code == "log_lost");
    for complaint in complaints {
        let advice = match (&complaint, lost) {
            (Complaint::NotFollowing { .. } | Complaint::NoLeader, Some(lost)) => lost.advice(),
            _ => remedy(&complaint),
        };
        report.add(Status::Problem, "cluster", complaint.to_string(), advice);
    }
    // Without the right to the names, the complaints above still have the numbers.
    if let Ok(replica_report) = client.read(FILES, HEALTH_LIMIT) {
        check_files(&replica_report, report);
    }
    let ends = members.iter().filter_map(|one| {
        let end = OffsetDateTime::parse(one.certificate_ends_at.as_ref()?, &Rfc3339);
        Some((&one.name, end.ok()?.unix_timestamp()))
    });
    for (name, end) in ends {
        check_certificate(&format!("that of {name}"), end, now(), report);
    }
    let mut reports = vec![findings];
    for one in members.iter().filter(|one| one.reachable) {
        reports.push(check_member(one, endpoint, report)?);
    }
    let findings = HealthFinding::merge(reports);
    findings.iter().for_each(|finding| report_health(finding, report));
    let workers =
        match client.list_within("workers", REQUEST_TIMEOUT).and_then(|body| decode(&body)) {
            Ok(WorkerListResponse { workers, .. }) => workers,
            Err(error) => {
                let advice = "set ZKPNET_API_KEY, or use --token-file";
                report.add(Status::Warning, "workers", error.to_string(), advice);
                Vec::new()
            }
        };
    check_workers(&workers, findings.iter().any(|finding| finding.code == "no_worker"), report);
    check_versions(members, &workers, report);
    check_circuits(&client, report);
    Ok(())
}

/// Warns if the service was asked without TLS. [`check_member`] does so for a member's own address.
fn check_join_mode(server: &str, members: &[MemberDocument], report: &mut Report) {
    let is_member = |one: &MemberDocument| server == format!("http://{}", cell(&one.http_address));
    if is_exposed(server) && !members.iter().any(is_member) {
        let found = format!("private inputs and API keys reach {server} unencrypted");
        let advice = "set http.tls_cert_file and http.tls_key_file there";
        report.add(Status::Warning, "encryption", found, advice);
    }
}

/// Names the files that members lack.
fn check_files(replica_report: &FilesResponse, report: &mut Report) {
    if let Some(bucket) = &replica_report.bucket {
        let (status, advice) = match (bucket.unused.is_none(), bucket.error.is_none()) {
            (false, _) => {
                (Status::Warning, "give all coordinators the same bucket settings, or none")
            }
            (true, false) => (Status::Problem, BUCKET_ADVICE),
            (true, true) => (Status::Ok, ""),
        };
        report.add(status, "bucket", describe_bucket(bucket), advice);
        for file in names(&bucket.missing) {
            let advice = "the leader uploads a member's copy; if that lasts, read its log";
            report.add(Status::Problem, "files", format!("not in the bucket: {file}"), advice);
        }
    }
    let nowhere = names(&replica_report.nowhere);
    for one in &replica_report.members {
        for (state, files) in [("missing", &one.missing), ("damaged", &one.damaged)] {
            for file in names(files) {
                let found = format!("{state} on {}: {file}", one.name);
                let advice = match nowhere.contains(&file) {
                    true => "no reachable member has a copy; see below",
                    false => "it fetches a copy from another member; if that lasts, read its log",
                };
                report.add(Status::Problem, "files", found, advice);
            }
        }
    }
    for file in nowhere {
        let advice = "bring a copy back, or run `zkpnet cluster files --accept-loss`";
        report.add(Status::Problem, "files", format!("on no reachable member: {file}"), advice);
    }
    // The task of a lost input has failed, which leaves nothing to do.
    for file in replica_report.lost.files.iter().filter(|file| file.task_id.is_none()) {
        let advice = "the circuit takes no tasks: add it again, or replace its key";
        report.add(Status::Warning, "files", format!("lost: {}", name(file)), advice);
    }
}

/// What to do about a complaint of `zkpnet cluster status`.
const fn remedy(complaint: &Complaint) -> &'static str {
    match complaint {
        Complaint::NoCluster => "add it with `zkpnet cluster add`, or set raft.bootstrap",
        Complaint::Silent { .. } => SILENT_MEMBER_ADVICE,
        Complaint::NotFollowing { .. } => {
            "wait some seconds; if it lasts, ask the leader with --server: a member that it does \
             not list was removed and must stay stopped, and any other needs a restart"
        }
        Complaint::Behind { .. } => "wait until it has them; a slow disk or network delays it",
        Complaint::Uncounted { .. } => "try again; `zkpnet cluster files` shows the reason",
        Complaint::LacksFiles { .. } => FILES_ADVICE,
        Complaint::BucketUnavailable => "`zkpnet cluster files` shows the reason",
        Complaint::NoLeader => NO_LEADER_ADVICE,
        Complaint::StatesDiffer => {
            "one has wrong data: see \"The node's data\" in docs/troubleshooting.md"
        }
    }
}

fn report_health(finding: &HealthFinding, report: &mut Report) {
    let status =
        if finding.weight() >= Weight::Restart { Status::Problem } else { Status::Warning };
    report.add(status, "health", finding.to_string(), finding.advice());
}

/// A clock that is wrong by more seconds than this is reported.
const CLOCK_ERROR_MAX: u64 = 2;

/// Asks a member itself for its time, and returns its findings.
fn check_member(
    one: &MemberDocument,
    endpoint: &Endpoint,
    report: &mut Report,
) -> Result<Vec<HealthFinding>, Failure> {
    let name = &one.name;
    let address = cell(&one.http_address);
    let ask = |server: &str| -> Result<_, Failure> {
        let before = now();
        let client = endpoint.client_without_credentials(server)?;
        Ok(client.get_with_time("/health", PROBE_LIMIT).map(|response| (before, response)))
    };
    let scheme = endpoint.server.split_once("://").map_or("http", |(scheme, _)| scheme);
    // The only member of `zkpnet dev` has no address for others.
    let mut server =
        if address.is_empty() { endpoint.server.clone() } else { format!("{scheme}://{address}") };
    let mut response = ask(&server)?;
    // A gateway or a proxy need not have the scheme of the members behind it.
    let is_open = response.is_err() && accepts(&address, PROBE_LIMIT);
    if is_open && let Some(other) = Some(url_of(&address)).filter(|other| *other != server) {
        response = ask(&other)?;
        server = other;
    }
    let (before, (health, time)) = match response {
        Ok(response) => response,
        Err(error) => {
            let advice = if is_open && server.starts_with("https:") {
                "name the members' CA with --ca-file, or run this command on a coordinator"
            } else {
                "open its HTTP port for this machine, or run this command on a coordinator"
            };
            report.add(Status::Warning, "reachability", format!("{name}: {error}"), advice);
            return Ok(Vec::new());
        }
    };
    if !address.is_empty() && is_exposed(&server) {
        let found = format!("private inputs and API keys reach {name} unencrypted, at {server}");
        let advice = "set http.tls_cert_file and http.tls_key_file there, and gateway.ca_file on \
                      gateways";
        report.add(Status::Warning, "encryption", found, advice);
    }
    if let Some(time) = time {
        judge_clock(name, clock_error(before, time, now()), report);
    }
    Ok(findings_in(&decode(&health).unwrap_or_default()))
}

/// By how many seconds the clock of a server is ahead of the own one, which showed `before` and
/// `after` around the request.
fn clock_error(before: i64, time: i64, after: i64) -> i64 {
    time.saturating_sub(time.clamp(before, after.max(before)))
}

fn judge_clock(name: &str, error: i64, report: &mut Report) {
    if error.unsigned_abs() <= CLOCK_ERROR_MAX {
        report.ok("clock", format!("{name} and this machine agree"));
        return;
    }
    let direction = if error > 0 { "ahead of" } else { "behind" };
    let found = format!("that of {name} is {} s {direction} this machine's", error.unsigned_abs());
    report.add(Status::Warning, "clock", found, "let NTP set both clocks, such as with chrony");
}

/// A lost pod never returns under its name, and is listed for days.
fn is_lost_recently(worker: &WorkerDocument) -> bool {
    let at = worker.lost_at.as_ref().and_then(|at| OffsetDateTime::parse(at, &Rfc3339).ok());
    at.is_some_and(|at| now() - at.unix_timestamp() < 3600)
}

fn check_workers(workers: &[WorkerDocument], is_one_overdue: bool, report: &mut Report) {
    let active = workers.iter().filter(|worker| worker.state == "active");
    let (paused, working): (Vec<_>, Vec<_>) = active.partition(|worker| worker.paused.is_some());
    if !working.is_empty() {
        report.ok("workers", format!("active: {}", working.len()));
    } else if paused.is_empty() {
        let advice =
            "start one with `zkpnet worker`; if one runs, its log says why it is not listed";
        // Otherwise the fleet may be scaled to zero.
        let is_fault = is_one_overdue || workers.iter().any(is_lost_recently);
        let status = if is_fault { Status::Problem } else { Status::Warning };
        report.add(status, "workers", "none is active", advice);
    }
    for worker in paused {
        let (cause, advice) = match worker.paused.iter().any(|pause| pause.reason == "given_back") {
            true => (
                "it returns its tasks",
                "its log says why; check its disk, its memory and `zkpnet cluster files`",
            ),
            false => (
                "its attempts fail",
                "`zkpnet worker list` shows the cause, and docs/troubleshooting.md explains it",
            ),
        };
        let found = format!("{} is paused, because {cause}", worker.worker_id);
        report.add(Status::Warning, "workers", found, advice);
    }
    for worker in workers {
        for gpu in worker.gpus.iter().flatten() {
            let found = format!("{}: {gpu}", worker.worker_id);
            match gpu.fault {
                Some(_) => report.add(Status::Warning, "GPUs", found, GPU_ADVICE),
                None => report.ok("GPUs", found),
            }
        }
    }
}

fn check_versions(members: &[MemberDocument], workers: &[WorkerDocument], report: &mut Report) {
    let of_workers = workers.iter().map(|worker| worker.version.clone());
    let versions: BTreeSet<_> =
        members.iter().flat_map(|member| member.version.clone()).chain(of_workers).collect();
    let versions: Vec<String> =
        versions.into_iter().filter(|version| !version.is_empty()).collect();
    match versions.as_slice() {
        [] => {}
        [version] => report.ok("versions", format!("all processes have {version}")),
        _ => report.add(
            Status::Warning,
            "versions",
            format!("the processes have {}", versions.join(", ")),
            "finish the upgrade: coordinators first, one after the other, then the workers",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::doctor::tests::found;
    use serde_json::json;

    #[test]
    fn a_service_that_another_host_serves_without_tls_is_a_warning() {
        let members = [decode(&json!({"http_address": "member:8090"})).unwrap()];
        let mut report = Report::default();
        for host in ["gateway", "member", "localhost", "127.0.0.2", "[::1]"] {
            for scheme in ["http", "https"] {
                check_join_mode(&format!("{scheme}://{host}:8090"), &members, &mut report);
            }
        }
        let expected = "private inputs and API keys reach http://gateway:8090 unencrypted";
        assert_eq!(found(&report), [(Status::Warning, expected)]);
    }

    #[test]
    fn a_clock_is_compared_with_the_time_around_the_request() {
        assert_eq!([9, 10, 12, 13, 20].map(|time| clock_error(10, time, 12)), [-1, 0, 0, 1, 8]);
        // The own clock was set back meanwhile.
        assert_eq!(clock_error(10, 12, 5), 2);
    }

    #[test]
    fn an_empty_fleet_is_a_problem_only_soon_after_a_loss() {
        for (minutes, status) in [(1, Status::Problem), (120, Status::Warning)] {
            let at = OffsetDateTime::now_utc() - time::Duration::minutes(minutes);
            let lost = serde_json::json!({"state": "lost", "lost_at": at.format(&Rfc3339).ok()});
            let mut report = Report::default();
            check_workers(&[decode(&lost).unwrap()], false, &mut report);
            assert_eq!(found(&report), [(status, "none is active")]);
        }
    }

    #[test]
    fn findings_are_lines_with_the_advice_below() {
        let mut report = Report::default();
        report.ok("clock", "fine");
        check_workers(&[], true, &mut report);
        let expected = "ok       clock          fine\n\
                        problem  workers        none is active\n                        \
                        -> start one with `zkpnet worker`; if one runs, its log says why it is not \
                        listed\n\nproblems: 1, warnings: 0";
        assert_eq!(report.text(), expected);
    }
}

//! `zkpnet doctor`: checks a configuration, this machine and a running cluster. Each finding says
//! what to do.

use super::client::{CallError, is_exposed, url_of};
use super::cluster_files::{FILES, describe_bucket, items, name, names};
use super::context::{Access, GATEWAY, Place};
use super::examination::{
    Complaint, Examination, HEALTH_LIMIT, complaints, examine, findings_in, is_of_members,
};
use super::leader::ANSWER_LIMIT;
use super::node_args::{LoadArgs, check_secrets, load_whole};
use super::own_node::{OwnNode, local_url, role_of};
use super::service_user::unreadable_files;
use super::{Client, Failure, ServiceArgs, Verdict, in_words, member, printable};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use zkpnet_base::finding::Finding as HealthFinding;
use zkpnet_base::net::accepts;
use zkpnet_base::telemetry::disk_space;
use zkpnet_config::{Config, Loaded, Role};
use zkpnet_store::bucket::{Bucket, Note};

/// Arguments of `zkpnet doctor`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  zkpnet doctor                                   the cluster that other commands ask
  zkpnet doctor --server https://coordinator-1:8090 --ca-file ca.pem --token-file token
  zkpnet doctor --config /etc/zkp/coordinator.yaml   also this machine

Exits with 1 if there is a problem. Warnings do not count.")]
pub struct DoctorArgs {
    /// Also check this machine for a process of this role: dev, coordinator, worker or gateway;
    /// with --config, the default is the role that the file is for
    #[arg(long)]
    role: Option<Role>,
    #[command(flatten)]
    service: ServiceArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Ok,
    Warning,
    Problem,
}

#[derive(Debug, Serialize)]
struct Finding {
    status: Status,
    /// What was checked.
    check: &'static str,
    found: String,
    /// What to do. Empty if nothing is wrong.
    advice: String,
}

#[derive(Debug, Default)]
struct Report(Vec<Finding>);

impl Report {
    fn add(
        &mut self,
        status: Status,
        check: &'static str,
        found: impl Into<String>,
        advice: impl Into<String>,
    ) {
        let (found, advice) = (found.into(), advice.into());
        self.0.push(Finding { status, check, found, advice });
    }

    fn ok(&mut self, check: &'static str, found: impl Into<String>) {
        self.add(Status::Ok, check, found, "");
    }

    fn count(&self, status: Status) -> usize {
        self.0.iter().filter(|finding| finding.status == status).count()
    }

    fn text(&self) -> String {
        let mut lines = Vec::new();
        for Finding { status, check, found, advice } in &self.0 {
            let status = match status {
                Status::Ok => "ok",
                Status::Warning => "warning",
                Status::Problem => "problem",
            };
            lines.push(format!("{status:9}{check:15}{}", printable(found)));
            if !advice.is_empty() {
                lines.push(format!("{:24}-> {advice}", ""));
            }
        }
        let (problems, warnings) = (self.count(Status::Problem), self.count(Status::Warning));
        lines.push(format!("\nproblems: {problems}, warnings: {warnings}"));
        lines.join("\n")
    }
}

pub(super) fn run(args: &DoctorArgs) -> Result<Verdict, Failure> {
    let mut report = Report::default();
    let access = &args.service.access;
    let place = if args.role.is_some() || access.config.is_some() {
        let node = check_configuration(args, &mut report);
        match (access.named_place()?, node) {
            (None, Some(node)) => own_place(access, &node, &mut report),
            (named, _) => named,
        }
    } else {
        Some(access.place(GATEWAY)?)
    };
    if let Some(place) = place {
        check_cluster(&place, &mut report)?;
    }
    let answer = json!({"findings": report.0});
    args.service.printer().print(&answer, |_| report.text())?;
    Ok(if report.count(Status::Problem) == 0 { Verdict::Done } else { Verdict::No })
}

fn now() -> i64 {
    OffsetDateTime::now_utc().unix_timestamp()
}

// This machine.

/// How long another process may take to accept a connection, or to answer.
const PROBE_LIMIT: Duration = Duration::from_secs(3);

/// Loads the configuration, and checks this machine for it. Returns the node if it runs and serves
/// the API.
fn check_configuration(args: &DoctorArgs, report: &mut Report) -> Option<OwnNode> {
    let load = LoadArgs { config: args.service.access.config.clone() };
    let role = args.role.or_else(|| role_of(load.config.as_deref()?)).unwrap_or(Role::Coordinator);
    match load_whole(&load.request(role, &[])) {
        Ok(loaded) => {
            let serves = check_machine(&loaded, report) && role != Role::Worker;
            serves.then_some(OwnNode { role, config: loaded.config })
        }
        Err(errors) => {
            for error in errors.errors() {
                let advice = "correct this setting; docs/configuration.md describes all";
                report.add(Status::Problem, "configuration", error.to_string(), advice);
            }
            None
        }
    }
}

/// A node that cannot be asked is a finding, so that the findings before it are printed.
fn own_place(access: &Access, node: &OwnNode, report: &mut Report) -> Option<Place> {
    let place = access.place_of(node);
    if let Err(Failure::Usage(error)) = &place {
        let advice = "correct this, or name the service with --server";
        report.add(Status::Problem, "cluster", in_words(error), advice);
    }
    place.ok()
}

/// Checks what a process of the role needs. Returns whether it runs.
fn check_machine(loaded: &Loaded, report: &mut Report) -> bool {
    let (role, config) = (loaded.role, &loaded.config);
    match check_secrets(config) {
        Ok(certificates) => {
            report.ok("configuration", format!("valid for the role {role}"));
            for (setting, ends_at) in certificates {
                check_certificate(setting, ends_at, now(), report);
            }
        }
        Err(error) => {
            let advice = "correct the file that the message names";
            report.add(Status::Problem, "configuration", in_words(&error), advice);
        }
    }
    for file in unreadable_files(loaded) {
        report.add(Status::Problem, "permissions", file.found, file.advice);
    }
    for link in loaded.unencrypted_links() {
        report.add(Status::Warning, "encryption", link.found, link.advice);
    }
    let probe = |client: Client| client.probe("/livez", PROBE_LIMIT).map_err(anyhow::Error::from);
    let is_running = Client::of_this_machine(&local_url(config)).and_then(probe).is_ok();
    report.ok("process", if is_running { "runs" } else { "does not run on this machine" });
    check_ports(role, config, is_running, report);
    if role != Role::Gateway {
        check_folder(role, config, report);
    }
    check_neighbours(role, config, report);
    if role == Role::Coordinator {
        check_bucket(config, report);
    }
    is_running
}

const BUCKET_ADVICE: &str = "check the server and the settings in `bucket`; see docs/buckets.md";

fn check_bucket(config: &Config, report: &mut Report) {
    let noted = Note::in_folder(&config.raft.data_dir).check(config.bucket.url.as_ref());
    // Only the service's user may read the folder.
    if let Some(error) = noted.err().filter(|_| fs::read_dir(&config.raft.data_dir).is_ok()) {
        report.add(Status::Problem, "bucket", error, "the node does not start like this");
    }
    // `check_secrets` has reported settings that cannot be used.
    let Ok(Some(bucket)) = Bucket::open(&config.bucket) else { return };
    match bucket.try_out() {
        Ok(()) => report.ok("bucket", format!("this machine can use {}", bucket.url())),
        Err((step, error)) => {
            let found = format!("cannot {step} {}: {error}", bucket.url());
            report.add(Status::Problem, "bucket", found, BUCKET_ADVICE);
        }
    }
}

fn check_ports(role: Role, config: &Config, is_running: bool, report: &mut Report) {
    let (http, raft, grpc) = (&config.http, &config.raft, &config.grpc);
    let mut ports = vec![("http.port", &http.host, http.port)];
    if role == Role::Coordinator {
        ports.push(("raft.raft_port", &raft.host, raft.raft_port));
        ports.push(("grpc.port", &grpc.host, grpc.port));
    }
    // Port 0 selects any free port.
    for (setting, host, port) in ports.into_iter().filter(|(_, _, port)| *port != 0) {
        match TcpListener::bind(host.with_port(port)) {
            Ok(_) => report.ok("port", format!("{port} is free ({setting})")),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && is_running => {
                report.ok("port", format!("{port} is in use by the process ({setting})"));
            }
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => report.add(
                Status::Problem,
                "port",
                format!("another program uses port {port}"),
                format!("stop it (`ss -ltnp` names it), or change {setting}"),
            ),
            Err(error) => report.add(
                Status::Problem,
                "port",
                format!("cannot listen on {}: {error}", host.with_port(port)),
                format!("correct {setting} and the host in the same section"),
            ),
        }
    }
}

/// The alert `ZkpnetCertificateEnds` warns at the same time.
const CERTIFICATE_DAYS_MIN: i64 = 30;

fn check_certificate(whose: &str, ends_at: i64, now: i64, report: &mut Report) {
    let days = ends_at.saturating_sub(now).div_euclid(86_400);
    let advice = "renew the certificate and its key as in docs/tls.md; no restart is needed";
    let (status, found) = match days {
        ..0 => (Status::Problem, format!("{whose} has expired")),
        0..CERTIFICATE_DAYS_MIN => (Status::Warning, format!("{whose} expires in {days} days")),
        _ => (Status::Ok, format!("{whose} is valid for {days} days")),
    };
    report.add(status, "certificate", found, if status == Status::Ok { "" } else { advice });
}

fn check_folder(role: Role, config: &Config, report: &mut Report) {
    let has_ledger = role != Role::Worker;
    let folder = if has_ledger { &config.raft.data_dir } else { &config.storage.data_dir };
    // The process creates the folder when it starts for the first time.
    let existing = folder.ancestors().find(|folder| folder.is_dir()).unwrap_or(Path::new("."));
    let needed = if has_ledger { config.storage.free_bytes_min.bytes() } else { 0 };
    if let Some(space) = disk_space(existing) {
        let found = format!(
            "{} free of {} for {}",
            gibibytes(space.free_bytes),
            gibibytes(space.size_bytes),
            folder.display()
        );
        let advice = "free some space, or move the folder to a larger disk";
        if space.free_bytes < needed {
            let found = format!("{found}, and storage.free_bytes_min is more");
            report.add(Status::Problem, "disk space", found, advice);
        } else if space.free_bytes < space.size_bytes / 10 {
            report.add(Status::Warning, "disk space", found, advice);
        } else {
            report.ok("disk space", found);
        }
    }
    if has_ledger {
        match fsync_times(existing) {
            Ok(times) => judge_fsyncs(&times, config.raft.election_timeout_min, report),
            Err(error) => report.add(
                Status::Warning,
                "disk speed",
                format!("not measured: cannot write to {}: {error}", existing.display()),
                "run this command as the user that runs the service",
            ),
        }
    }
}

fn gibibytes(bytes: u64) -> String {
    let tenths = bytes.saturating_mul(10) >> 30;
    format!("{}.{} GiB", tenths / 10, tenths % 10)
}

const FSYNCS: usize = 50;
/// How long the measurement may take on a slow disk.
const FSYNCS_LIMIT: Duration = Duration::from_secs(2);
/// A median above this halves the rate at which tasks are accepted, or worse.
const FSYNC_MAX: Duration = Duration::from_millis(10);

/// Measures how long the disk takes to store small writes. Returns the times in ascending order.
fn fsync_times(folder: &Path) -> io::Result<Vec<Duration>> {
    let path = folder.join("zkpnet-doctor.tmp");
    let times = write_and_fsync(&path);
    // If the file was not created, there is nothing to remove.
    let _ = fs::remove_file(&path);
    let mut times = times?;
    times.sort_unstable();
    Ok(times)
}

fn write_and_fsync(path: &Path) -> io::Result<Vec<Duration>> {
    let (mut file, began) = (File::create(path)?, Instant::now());
    let mut times = Vec::new();
    while times.len() < FSYNCS && began.elapsed() < FSYNCS_LIMIT {
        file.write_all(&[0; 4096])?;
        let asked = Instant::now();
        file.sync_data()?;
        times.push(asked.elapsed());
    }
    Ok(times)
}

fn judge_fsyncs(times: &[Duration], election_timeout: Duration, report: &mut Report) {
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    let longest = times.last().copied().unwrap_or_default();
    let found =
        format!("an fsync takes {median:.1?}, the slowest of {} took {longest:.1?}", times.len());
    if longest >= election_timeout {
        let advice = "give the coordinator a disk of its own: while an fsync lasts longer than \
                      raft.election_timeout_min, the others elect a new leader";
        report.add(Status::Problem, "disk speed", found, advice);
    } else if median > FSYNC_MAX {
        let advice = "use an SSD: each task is accepted after an fsync of a majority";
        report.add(Status::Warning, "disk speed", found, advice);
    } else {
        report.ok("disk speed", found);
    }
}

/// Connects to the processes that the configuration names.
fn check_neighbours(role: Role, config: &Config, report: &mut Report) {
    let texts = |addresses: &[zkpnet_config::Address]| -> Vec<String> {
        addresses.iter().map(ToString::to_string).collect()
    };
    let neighbours = match role {
        Role::Worker => {
            vec![("worker.coordinator_address", texts(&config.worker.coordinator_address))]
        }
        Role::Gateway => vec![("gateway.coordinators", texts(&config.gateway.coordinators))],
        Role::Coordinator => {
            let (raft, database) = (&config.raft, &config.database);
            let peers = raft.peers.iter().map(|peer| peer.address.to_string());
            let own = raft.advertise_address.to_string();
            let server = database.host.iter().map(|host| host.with_port(database.port)).collect();
            vec![
                ("raft.peers", peers.filter(|address| *address != own).collect()),
                ("raft.join", texts(&raft.join)),
                ("database.host", server),
            ]
        }
        Role::Demo | Role::Dev => Vec::new(),
    };
    for (setting, addresses) in neighbours.into_iter().filter(|(_, all)| !all.is_empty()) {
        let silent: Vec<String> =
            addresses.iter().filter(|address| !accepts(address, PROBE_LIMIT)).cloned().collect();
        if silent.is_empty() {
            report.ok("reachability", format!("{} ({setting})", addresses.join(", ")));
            continue;
        }
        // The others may be enough.
        let is_cut_off = silent.len() == addresses.len();
        let status = if is_cut_off { Status::Problem } else { Status::Warning };
        let found = format!("no connection to {} ({setting})", silent.join(", "));
        let advice = "start the process there, and check the name, the port and the firewalls";
        report.add(status, "reachability", found, advice);
    }
}

// The running cluster.

fn check_cluster(place: &Place, report: &mut Report) -> Result<(), Failure> {
    let client = place.client(&place.server)?;
    let Examination { page: cluster, findings } = match examine(place, &client, HEALTH_LIMIT) {
        Ok(examination) => examination,
        Err(error) => {
            let advice = if matches!(error, CallError::Problem { status: 401 | 403, .. }) {
                "set ZKPNET_API_KEY to a key with the role admin, or use --token-file"
            } else {
                "start the service there, or name another one with --server or --context"
            };
            report.add(Status::Problem, "cluster", error.to_string(), advice);
            return Ok(());
        }
    };
    let members = cluster.get("members").and_then(Value::as_array).cloned().unwrap_or_default();
    check_entrance(&place.server, &members, report);
    // What a removed member says about files and workers is out of date.
    if let Some(removed) = findings.iter().find(|finding| finding.code == "removed") {
        report_health(removed, report);
        return Ok(());
    }
    let complaints = complaints(&cluster);
    if complaints.is_empty() {
        let leader = member(&cluster, "leader");
        report.ok("cluster", format!("members: {}, leader: {leader}", members.len()));
    }
    for complaint in complaints {
        report.add(Status::Problem, "cluster", complaint.to_string(), remedy(&complaint));
    }
    // Without the right to the names, the complaints above still have the numbers.
    if let Ok(census) = client.get_within(FILES, HEALTH_LIMIT) {
        check_files(&census, report);
    }
    let ends = members.iter().filter_map(|one| {
        let end = one.get("certificate_ends_at")?.as_str()?;
        let end = OffsetDateTime::parse(end, &time::format_description::well_known::Rfc3339);
        Some((member(one, "name"), end.ok()?.unix_timestamp()))
    });
    for (name, end) in ends {
        check_certificate(&format!("that of {name}"), end, now(), report);
    }
    let reachable = |one: &&Value| one.get("reachable") == Some(&Value::Bool(true));
    let mut reports = vec![findings];
    for one in members.iter().filter(reachable) {
        reports.push(check_member(one, place, report)?);
    }
    HealthFinding::merge(reports).iter().for_each(|finding| report_health(finding, report));
    let workers = match client.get_within("/api/v1/workers", ANSWER_LIMIT) {
        Ok(answer) => answer.get("workers").and_then(Value::as_array).cloned().unwrap_or_default(),
        Err(error) => {
            let advice = "set ZKPNET_API_KEY, or use --token-file";
            report.add(Status::Warning, "workers", error.to_string(), advice);
            Vec::new()
        }
    };
    check_workers(&workers, report);
    check_versions(&members, &workers, report);
    Ok(())
}

/// Warns if the service was asked without TLS. [`check_member`] does so for a member's own address.
fn check_entrance(server: &str, members: &[Value], report: &mut Report) {
    let is_member = |one: &Value| server == format!("http://{}", member(one, "http_address"));
    if is_exposed(server) && !members.iter().any(is_member) {
        let found = format!("private inputs and API keys reach {server} unencrypted");
        let advice = "set http.tls_cert_file and http.tls_key_file there";
        report.add(Status::Warning, "encryption", found, advice);
    }
}

/// Names the files that members lack.
fn check_files(census: &Value, report: &mut Report) {
    if let Some(bucket) = census.get("bucket") {
        let (status, advice) = match (bucket["unused"].is_null(), bucket["error"].is_null()) {
            (false, _) => {
                (Status::Warning, "give all coordinators the same bucket settings, or none")
            }
            (true, false) => (Status::Problem, BUCKET_ADVICE),
            (true, true) => (Status::Ok, ""),
        };
        report.add(status, "bucket", describe_bucket(bucket), advice);
        for file in names(&bucket["missing"]) {
            let advice = "the leader uploads a member's copy; if that lasts, read its log";
            report.add(Status::Problem, "files", format!("not in the bucket: {file}"), advice);
        }
    }
    let nowhere = names(&census["nowhere"]);
    for one in items(&census["members"]) {
        for state in ["missing", "damaged"] {
            for file in names(&one[state]) {
                let found = format!("{state} on {}: {file}", member(one, "name"));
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
    for file in items(&census["lost"]["files"]).iter().filter(|file| file["task_id"].is_null()) {
        let advice = "the circuit takes no tasks: add it again, or replace its key";
        report.add(Status::Warning, "files", format!("lost: {}", name(file)), advice);
    }
}

/// What to do about a complaint of `zkpnet cluster status`.
const fn remedy(complaint: &Complaint) -> &'static str {
    match complaint {
        Complaint::NoCluster => "add it with `zkpnet cluster add`, or set raft.bootstrap",
        Complaint::Silent { .. } => {
            "start it, and check that the members reach each other's Raft port"
        }
        Complaint::NotFollowing { .. } => {
            "wait some seconds; if it lasts, ask the leader with --server: a member that it does \
             not list was removed and must stay stopped, and any other needs a restart"
        }
        Complaint::Behind { .. } => "wait until it has them; a slow disk or network delays it",
        Complaint::Uncounted { .. } => "try again; `zkpnet cluster files` shows the reason",
        Complaint::LacksFiles { .. } => {
            "`zkpnet cluster files` names them, and says whether a member has a copy"
        }
        Complaint::BucketUnavailable => "`zkpnet cluster files` shows the reason",
        Complaint::NoLeader => "start the coordinators that are down: a majority of them must run",
        Complaint::StatesDiffer => {
            "one has wrong data: see \"The node's data\" in docs/troubleshooting.md"
        }
    }
}

fn report_health(finding: &HealthFinding, report: &mut Report) {
    let advice = match finding.code.as_str() {
        "removed" => {
            "stop it for good, and ask another coordinator; to join again, it needs an empty \
             raft.data_dir, a new raft.node_id and raft.join"
        }
        "leader_hangs" | "member_hangs" => "read its log; if this lasts, restart it",
        "leader_unreachable" => "check the leader's HTTP port; if its process hangs, restart it",
        "workers_paused" => "`zkpnet worker list` shows which, and each worker's log says why",
        "bucket" => BUCKET_ADVICE,
        "no_worker" => "start a worker that proves the circuit",
        "worker_memory" => "start a worker with more memory",
        "queue_full" | "inputs_full" => "add workers, cancel tasks, or raise this setting",
        "results_full" => "raise this setting, or lower tasks.retention_min",
        "storage_low" | "disk_low" => "free some space, or move the folder to a larger disk",
        _ => "search docs/troubleshooting.md for it",
    };
    // The exit code judges the members, like that of `cluster status`.
    let status = if is_of_members(finding) { Status::Problem } else { Status::Warning };
    report.add(status, "health", finding.to_string(), advice);
}

/// A clock that is wrong by more seconds than this is reported.
const CLOCK_ERROR_MAX: u64 = 2;

/// Asks a member itself for its time, and returns its findings.
fn check_member(
    one: &Value,
    place: &Place,
    report: &mut Report,
) -> Result<Vec<HealthFinding>, Failure> {
    let (name, address) = (member(one, "name"), member(one, "http_address"));
    let ask = |server: &str| -> Result<_, Failure> {
        let (before, client) = (now(), place.client_without_credentials(server)?);
        Ok(client.get_with_time("/health", PROBE_LIMIT).map(|answer| (before, answer)))
    };
    let scheme = place.server.split_once("://").map_or("http", |(scheme, _)| scheme);
    // The only member of `zkpnet dev` has no address for others.
    let mut server =
        if address.is_empty() { place.server.clone() } else { format!("{scheme}://{address}") };
    let mut answer = ask(&server)?;
    // A gateway or a proxy need not have the scheme of the members behind it.
    let is_open = answer.is_err() && accepts(&address, PROBE_LIMIT);
    if is_open && let Some(other) = Some(url_of(&address)).filter(|other| *other != server) {
        answer = ask(&other)?;
        server = other;
    }
    let (before, (health, time)) = match answer {
        Ok(answer) => answer,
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
        judge_clock(&name, clock_error(before, time, now()), report);
    }
    Ok(findings_in(&health))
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

fn check_workers(workers: &[Value], report: &mut Report) {
    let active = workers.iter().filter(|worker| member(worker, "state") == "active");
    let (paused, working): (Vec<&Value>, Vec<&Value>) =
        active.partition(|worker| worker.get("paused").is_some());
    if !working.is_empty() {
        report.ok("workers", format!("active: {}", working.len()));
    } else if paused.is_empty() {
        let advice =
            "start one with `zkpnet worker`; if one runs, its log says why it is not listed";
        report.add(Status::Problem, "workers", "none is active", advice);
    }
    for worker in paused {
        let (cause, advice) = match worker["paused"]["reason"] == "given_back" {
            true => (
                "it returns its tasks",
                "its log says why; check its disk, its memory and `zkpnet cluster files`",
            ),
            false => (
                "its attempts fail",
                "`zkpnet worker list` shows the cause, and docs/troubleshooting.md explains it",
            ),
        };
        let found = format!("{} is paused, because {cause}", member(worker, "worker_id"));
        report.add(Status::Warning, "workers", found, advice);
    }
}

fn check_versions(members: &[Value], workers: &[Value], report: &mut Report) {
    let versions: BTreeSet<String> =
        members.iter().chain(workers).map(|one| member(one, "version")).collect();
    let versions: Vec<String> = versions.into_iter().filter(|it| !it.is_empty()).collect();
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
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    /// The status and the finding, of all findings.
    fn found(report: &Report) -> Vec<(Status, &str)> {
        report.0.iter().map(|finding| (finding.status, finding.found.as_str())).collect()
    }

    #[test]
    fn certificates_warn_a_month_before_they_end() {
        let mut report = Report::default();
        let day = 86_400;
        for ends_at in [-1, day, 29 * day, 30 * day] {
            check_certificate("raft.cert_file", ends_at, 0, &mut report);
        }
        let expected = [
            (Status::Problem, "raft.cert_file has expired"),
            (Status::Warning, "raft.cert_file expires in 1 days"),
            (Status::Warning, "raft.cert_file expires in 29 days"),
            (Status::Ok, "raft.cert_file is valid for 30 days"),
        ];
        assert_eq!(found(&report), expected);
        assert!(report.0.iter().all(|it| it.advice.is_empty() == (it.status == Status::Ok)));
    }

    #[test]
    fn the_disk_is_measured_where_the_log_is_and_left_as_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let times = fsync_times(folder.path()).unwrap();
        assert!(!times.is_empty() && times.is_sorted());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
        let judged = |times: &[u64]| {
            let times: Vec<Duration> = times.iter().copied().map(Duration::from_millis).collect();
            let mut report = Report::default();
            judge_fsyncs(&times, Duration::from_millis(400), &mut report);
            report.0.remove(0).status
        };
        assert_eq!(judged(&[1, 2, 90]), Status::Ok);
        assert_eq!(judged(&[1, 20, 90]), Status::Warning);
        assert_eq!(judged(&[1, 2, 400]), Status::Problem);
    }

    #[test]
    fn a_port_that_another_program_uses_is_a_problem_until_the_node_itself_runs() {
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut config = zkpnet_config::load(&zkpnet_config::LoadRequest::new(Role::Dev)).unwrap();
        config.config.http.port = taken.local_addr().unwrap().port();
        let status = |is_running| {
            let mut report = Report::default();
            check_ports(Role::Dev, &config.config, is_running, &mut report);
            report.0.remove(0).status
        };
        assert_eq!((status(false), status(true)), (Status::Problem, Status::Ok));
    }

    #[test]
    fn a_service_that_another_host_serves_without_tls_is_a_warning() {
        let members = [json!({"http_address": "member:8090"})];
        let mut report = Report::default();
        for host in ["gateway", "member", "localhost", "127.0.0.2", "[::1]"] {
            for scheme in ["http", "https"] {
                check_entrance(&format!("{scheme}://{host}:8090"), &members, &mut report);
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
    fn findings_are_lines_with_the_advice_below() {
        let mut report = Report::default();
        report.ok("clock", "fine");
        check_workers(&[], &mut report);
        let expected = "ok       clock          fine\n\
                        problem  workers        none is active\n                        \
                        -> start one with `zkpnet worker`; if one runs, its log says why it is not \
                        listed\n\nproblems: 1, warnings: 0";
        assert_eq!(report.text(), expected);
    }
}

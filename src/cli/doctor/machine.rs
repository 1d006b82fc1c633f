//! Checks a configuration, and what its process needs of this machine.

use super::{BUCKET_ADVICE, DoctorArgs, PROBE_LIMIT, Report, Status, check_certificate, now};
use crate::config::{Certificate, check_secrets};
use crate::context::{Access, Endpoint};
use crate::node_args::{LoadArgs, load_whole};
use crate::own_node::{OwnNode, local_url, role_of};
use crate::service_user::unreadable_files;
use crate::size_text;
use crate::{Client, Failure, in_words};
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant};
use zkpnet_base::net::accepts;
use zkpnet_base::telemetry::disk_space;
use zkpnet_base::tls::Defect;
use zkpnet_config::{Config, Loaded, Role};
use zkpnet_store::bucket::{Bucket, Note};

/// Loads the configuration, and checks this machine for it. Returns the node if it runs and serves
/// the API.
pub(super) fn check_configuration(args: &DoctorArgs, report: &mut Report) -> Option<OwnNode> {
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
pub(super) fn own_endpoint(
    access: &Access,
    node: &OwnNode,
    report: &mut Report,
) -> Option<Endpoint> {
    let endpoint = access.endpoint_of(node);
    if let Err(Failure::Usage(error)) = &endpoint {
        let advice = "correct this, or name the service with --server";
        report.add(Status::Problem, "cluster", in_words(error), advice);
    }
    endpoint.ok()
}

/// Checks what a process of the role needs. Returns whether it runs.
fn check_machine(loaded: &Loaded, report: &mut Report) -> bool {
    let role = loaded.role;
    let config = &loaded.config;
    match check_secrets(config) {
        Ok(certificates) => {
            report.ok("configuration", format!("valid for the role {role}"));
            for Certificate { setting, ends_at, flaws } in certificates {
                check_certificate(setting, ends_at, now(), report);
                for (defect, is_refused) in
                    flaws.into_iter().filter(|entry| entry.0 != Defect::Expired)
                {
                    let status = if is_refused { Status::Problem } else { Status::Warning };
                    let advice = "docs/tls.md says what a certificate needs";
                    report.add(status, "certificate", format!("{setting}: {defect}"), advice);
                }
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
    let is_running = Client::local(&local_url(config)).and_then(probe).is_ok();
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
    let http = &config.http;
    let raft = &config.raft;
    let grpc = &config.grpc;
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
                format!("stop it (on Linux, `ss -ltnp` names it), or change {setting}"),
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

fn check_folder(role: Role, config: &Config, report: &mut Report) {
    let has_ledger = role != Role::Worker;
    let folder = if has_ledger { &config.raft.data_dir } else { &config.storage.data_dir };
    // The process creates the folder when it starts for the first time.
    let existing = folder.ancestors().find(|folder| folder.is_dir()).unwrap_or(Path::new("."));
    let needed = if has_ledger { config.storage.free_bytes_min.bytes() } else { 0 };
    if let Some(space) = disk_space(existing) {
        let found = format!(
            "{} free of {} for {}",
            size_text(space.free_bytes),
            size_text(space.size_bytes),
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
    let mut file = File::create(path)?;
    let began = Instant::now();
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
            let raft = &config.raft;
            let database = &config.database;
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

#[cfg(test)]
mod tests {
    use super::*;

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
}

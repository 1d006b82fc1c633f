//! `zkpnet tls kubernetes`: the Helm chart's setup. It can be repeated and interrupted.
//!
//! Helm does not own the objects that it makes. So no rendered output has a secret, and they
//! outlast an uninstall, like the volumes.

mod api;
mod first_start;
mod majority;
mod secrets;
#[cfg(test)]
mod tests;

use crate::Failure;
use anyhow::{Context as _, bail};
use api::{Api, Https};
use first_start::{START_OVER, Stage};
use hyper::Request;
use majority::Membership;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The coordinators' certificate names so many, so that the cluster can grow.
const COORDINATORS_MAX: u8 = 7;
/// How long the command waits for the coordinators. Kubernetes then starts it again.
const WAIT_LIMIT: Duration = Duration::from_secs(3600);
/// How long the guard looks for a leader. An election takes less.
const LEADER_WAIT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Number of pods in the StatefulSet `coordinator`
    #[arg(long, value_name = "N", default_value_t = 3)]
    #[arg(value_parser = clap::value_parser!(u8).range(1..=i64::from(COORDINATORS_MAX)))]
    coordinators: u8,
    /// A name for the gateways' certificate; may be repeated. Without one, they get none
    #[arg(long = "host", value_name = "NAME")]
    hosts: Vec<String>,
    /// Make no secret, because the coordinators use this one
    #[arg(long, value_name = "SECRET", conflicts_with = "hosts")]
    existing: Option<String>,
    /// Change nothing, and exit with 1 if the running cluster has more than N voters. The file has
    /// the coordinators' CA
    #[arg(long, value_name = "CA_FILE", conflicts_with_all = ["hosts", "existing"])]
    guard: Option<PathBuf>,
}

/// The first coordinators' names and hosts.
fn coordinators(count: u8) -> impl Iterator<Item = (String, String)> {
    (0..count).map(|number| {
        (format!("coordinator-{number}"), format!("coordinator-{number}.coordinator"))
    })
}

pub(super) fn run(args: &Args) -> Result<(), Failure> {
    match &args.guard {
        Some(ca_file) => guard(ca_file, args.coordinators),
        None => set_up(args).map_err(Failure::Usage),
    }
}

/// Refuses nothing if the cluster is down, because the change may be its repair.
fn guard(ca_file: &Path, pods: u8) -> Result<(), Failure> {
    let trusted = std::fs::read_to_string(ca_file)
        .with_context(|| format!("nothing was checked: cannot read {}", ca_file.display()));
    let https = trusted.and_then(|pem| Https::trusting(&pem)).map_err(Failure::Usage)?;
    let began = Instant::now();
    while began.elapsed() < LEADER_WAIT {
        let with_leader = coordinators(COORDINATORS_MAX).find_map(|(_, host)| {
            Membership::at(&https, &host).filter(|membership| membership.has_leader)
        });
        if let Some(membership) = with_leader {
            return membership.check(pods).map_err(|error| {
                Failure::Refused(anyhow::anyhow!(
                    "{error}. Helm keeps a refused rollback pending until you delete its record \
                     (docs/kubernetes.md, \"Roll back\")"
                ))
            });
        }
        std::thread::sleep(PAUSE);
    }
    crate::print_note("nothing was checked, because no coordinator answers that it has a leader");
    Ok(())
}

fn set_up(args: &Args) -> anyhow::Result<()> {
    let api = &mut Api::from_pod()?;
    let trusted = match &args.existing {
        Some(name) => secrets::trusted_by(api, name)?,
        None => secrets::complete(api, &args.hosts)?,
    };
    let https = Https::trusting(&trusted)?;
    wait_for_cluster(api, &https, args.coordinators)?;
    let known = coordinators(args.coordinators).find_map(|(_, host)| Membership::at(&https, &host));
    known.map_or(Ok(()), |membership| membership.check(args.coordinators))
}

fn wait_for_cluster(api: &mut Api, https: &Https, count: u8) -> anyhow::Result<()> {
    let began = Instant::now();
    let mut told = Vec::new();
    while began.elapsed() < WAIT_LIMIT {
        let mut notes = Vec::new();
        let has_cluster = |host: &str| {
            let request = Request::get(format!("https://{host}:8090/health"));
            let reason = match https.send(request, None) {
                Ok((_, health)) if health["raft"]["cluster_id"].is_string() => return true,
                Ok(_) => "it has no cluster yet".to_owned(),
                Err(error) => format!("{error:#}"),
            };
            notes.push(format!("waits for {host}: {reason}"));
            false
        };
        match first_start::advance(api, count, has_cluster)? {
            Stage::Formed => return Ok(()),
            Stage::Forming => {}
            // A coordinator with an empty volume is as silent as one that is still starting.
            Stage::Missing => notes.push(format!(
                "no coordinator has the earlier cluster yet. If their volumes were deleted, none \
                 ever will, and the ConfigMap first-start forbids a second cluster: bring the \
                 volumes back. {START_OVER}"
            )),
        }
        if notes != told {
            notes.iter().for_each(|note| crate::print_note(note));
            told = notes;
        }
        std::thread::sleep(PAUSE);
    }
    bail!("not all coordinators have joined a cluster; `kubectl get pods` shows which")
}

//! `zkpnet tls kubernetes`: the Helm chart's setup. It can be repeated and interrupted.
//!
//! Helm does not own the objects that it makes. So no rendered output has a secret, and they
//! outlast an uninstall, like the volumes.

mod api;
mod first_start;
mod secrets;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use anyhow::bail;
use api::{Api, Https};
use hyper::Request;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The coordinators' certificate names so many, so that the cluster can grow.
const COORDINATORS_MAX: u8 = 7;
/// How long the command waits for the coordinators. Kubernetes then starts it again.
const WAIT_LIMIT: Duration = Duration::from_secs(3600);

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
}

/// The first coordinators' names and hosts.
fn coordinators(count: u8) -> impl Iterator<Item = (String, String)> {
    (0..count).map(|it| (format!("coordinator-{it}"), format!("coordinator-{it}.coordinator")))
}

pub(super) fn run(args: &Args) -> anyhow::Result<()> {
    let api = &mut Api::of_pod()?;
    let trusted = match &args.existing {
        Some(name) => secrets::trusted_by(api, name)?,
        None => secrets::complete(api, &args.hosts)?,
    };
    let https = Https::trusting(&trusted)?;
    let mut told = BTreeMap::new();
    let mut has_cluster = |host: &str| {
        let reason = match https.send(Request::get(format!("https://{host}:8090/health")), None) {
            Ok((_, health)) if health["raft"]["cluster_id"].is_string() => return true,
            Ok(_) => "it has no cluster yet".to_owned(),
            Err(error) => format!("{error:#}"),
        };
        if told.insert(host.to_owned(), reason.clone()).as_ref() != Some(&reason) {
            crate::print_note(&format!("waits for {host}: {reason}"));
        }
        false
    };
    let began = Instant::now();
    while !first_start::advance(api, args.coordinators, &mut has_cluster)? {
        if began.elapsed() > WAIT_LIMIT {
            bail!("not all coordinators have joined a cluster; `kubectl get pods` shows which");
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    Ok(())
}

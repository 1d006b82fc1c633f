//! `zkpnet coordinator`: runs a member of the cluster, with ports for other members, for workers
//! and for HTTP.

use super::core::{Core, Files};
use super::files::{CLUSTER_FILE, NodeFiles};
use super::process::{self, RunningNode};
use super::{NodeError, ended, logging, parts};
use metrics_exporter_prometheus::PrometheusHandle;
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_actors::coordinator::disk_space::LOOK_EVERY;
use zkpnet_actors::coordinator::handover::hand_over_when_low;
use zkpnet_actors::runtime::Loops;
use zkpnet_base::tls::{ClusterToken, Purpose, TlsFiles, TlsMaterial};
use zkpnet_config::{Config, Loaded, Peer};
use zkpnet_http::{self as http, RunningServer};
use zkpnet_ledger::LogIndex;
use zkpnet_raft::{
    self as raft, InitialMembers, Joined, Member, MemberRole, MemberSettings, NodeAbout, NodeId,
    RaftService, Refused, TcpOptions, TcpTransport,
};
use zkpnet_rpc::{self as rpc, RunningRpc, ServeOptions, Topology};

/// A node does not belong to the cluster if a member has refused it and it knows no leader after
/// this time.
const REFUSAL_GRACE: Duration = Duration::from_secs(5);
/// The HTTP server gets this fraction of a shutdown's grace (one fourth) to finish its requests.
const CLOSING_SHARE: u32 = 4;
/// The interval at which the leader looks for members whose storage is not recorded in the
/// membership yet.
const STORES_EVERY: Duration = Duration::from_secs(1);

/// Runs a coordinator until SIGTERM or SIGINT, and then stops it in order. A leader transfers its
/// leadership first.
///
/// # Errors
/// If it cannot be started or cannot continue.
pub fn run_coordinator(loaded: Loaded) -> anyhow::Result<ExitCode> {
    logging::start_logging_with_notices(&loaded);
    process::configure_prover(&loaded.config);
    process::use_small_pages();
    process::within_system(async move {
        let grace = loaded.config.shutdown.grace;
        let start = async {
            let config = &loaded.config;
            let metrics = process::install_metrics()?;
            let exporter =
                process::start_tracing(config, "coordinator", config.coordinator.id.as_str())?;
            let node = Coordinator::start(config, NodeFiles::from_config(&loaded), metrics).await?;
            process::start_loops(&node.core.loops, exporter);
            process::watch_for_hangs(&node.core.loops, &node.core.raft);
            Ok(node)
        };
        process::run_until_ended(start, grace, |node: &Coordinator| {
            tracing::info!(
                http = %node.server.addr(),
                raft = %node.transport.address(),
                "coordinator runs"
            );
        })
        .await
    })
}

struct Coordinator {
    core: Core,
    transport: Arc<TcpTransport>,
    rpc: RunningRpc,
    server: RunningServer,
    /// The loops that may change the cluster. They stop before the leadership is transferred.
    membership: Loops,
}

impl Coordinator {
    async fn start(
        config: &Config,
        watched: NodeFiles,
        metrics: PrometheusHandle,
    ) -> Result<Self, NodeError> {
        let files = Files::open(config)?;
        let keys = files.key_file.keys.clone();
        let security = Security::open(config)?;
        let options = parts::http_options(config)?;
        let transport = bind(config, &files, &security)?;
        let settings = Arc::new(member_settings(config));
        let Joined { node, awaits_vote } = raft::join(&settings, &transport).await?;
        let raft_config = parts::raft_config(node, config);
        let address = settings.address.clone();
        let (raft, events) = RaftService::start_at(raft_config, transport.clone(), address).await?;
        raft.set_about(about(config, &settings));
        if let Some(tls) = security.tls.clone() {
            raft.add_facts(move |facts| facts.certificate_ends_at = Some(tls.ends_at()));
        }
        transport.set_store(raft.store_id());
        let core = Core::start(config, files, raft.clone(), events, None).await?;

        let state = core.app_state(config, security.token.clone(), metrics)?;
        let server = http::start(&options, state)?;
        let rpc = serve_workers(config, &core, &security).await?;

        let certificates = security.tls.into_iter().chain(options.tls);
        watched.with_ledger(&raft, &keys).watch(&core.loops, core.readiness.files(), certificates);
        let membership = start_membership(&core, &settings, &transport, awaits_vote);
        core.readiness.set_ready();
        Ok(Self { core, transport, rpc, server, membership })
    }

    /// Waits until the cluster has refused this node for good.
    async fn refused(transport: &TcpTransport, raft: &RaftService) -> Refused {
        let mut refusals = transport.refusals();
        loop {
            let Ok(refused) =
                refusals.wait_for(Option::is_some).await.map(|refused| refused.clone())
            else {
                return std::future::pending().await;
            };
            tokio::time::sleep(REFUSAL_GRACE).await;
            // A single refusal does not end the node. Other members may still be in contact with
            // it. If it was in a cluster and the others are away, the refusing member may be the
            // one that lost its disk.
            if let Some(refused) = refused
                && refusals.borrow().is_some()
                && raft.status().leader.is_none()
                && (!has_committed(raft) || leave_no_majority(&transport.refusers(), &voters(raft)))
            {
                raft.outlast_lost_log(&refused.refusal.to_string()).await;
                return refused;
            }
        }
    }
}

impl RunningNode for Coordinator {
    async fn failed(&mut self) -> NodeError {
        let raft = self.core.raft.clone();
        NodeError::Failed(tokio::select! {
            error = self.core.failed() => error,
            error = ended(&mut self.server) => error,
            error = self.rpc.ended() => error,
            error = self.transport.failed() => error,
            Refused { by, refusal } = Self::refused(&self.transport, &raft) =>
                return NodeError::Refused { by, refusal },
        })
    }

    async fn shutdown(self, grace: Duration) {
        self.core.readiness.set_draining();
        self.membership.stop().await;
        let closing = grace / CLOSING_SHARE;
        // Transfer leadership first, so that workers and gateways find the new leader while this
        // node still answers.
        self.core.hand_over().await;
        self.rpc.stop(closing).await;
        if tokio::time::timeout(closing, self.server.stop()).await.is_err() {
            tracing::warn!("some HTTP connections did not end in time");
        }
        self.core.stop().await;
    }
}

/// Starts the loops that look after this node's place in the cluster.
fn start_membership(
    core: &Core,
    settings: &Arc<MemberSettings>,
    transport: &Arc<TcpTransport>,
    awaits_vote: bool,
) -> Loops {
    let loops = Loops::new(&core.supervisor);
    let parts = || (settings.clone(), core.raft.clone(), transport.clone());
    let (own, raft, port) = parts();
    loops.spawn("cluster creation", move || raft::create_or_await_cluster(own, raft, port));
    if awaits_vote {
        let (own, raft, port) = parts();
        loops.spawn("request for a vote", move || raft::become_voter(own, raft, port));
    }
    let (own, raft, _) = parts();
    loops.spawn("check of members", move || raft::warn_of_differences(own, raft));
    let (_, raft, port) = parts();
    loops.spawn("record of storages", move || record_stores(raft, port));
    let raft = core.raft.clone();
    loops.spawn("transfer of leadership", move || hand_over_when_low(raft, LOOK_EVERY));
    loops
}

/// Whether this node knows of a committed log entry.
fn has_committed(raft: &RaftService) -> bool {
    raft.status().committed.is_some_and(|committed| committed > LogIndex(0))
}

fn voters(raft: &RaftService) -> Vec<NodeId> {
    let members = raft.members().into_iter();
    members.filter(|member| member.role == MemberRole::Voter).map(|member| member.id).collect()
}

/// Whether the voters that do not refuse this node are no majority.
fn leave_no_majority(refusers: &BTreeSet<NodeId>, voters: &[NodeId]) -> bool {
    let left = voters.iter().filter(|voter| !refusers.contains(voter)).count();
    left * 2 <= voters.len()
}

/// Authentication of connections to this node.
struct Security {
    tls: Option<TlsMaterial>,
    token: Option<ClusterToken>,
}

impl Security {
    fn open(config: &Config) -> Result<Self, NodeError> {
        let raft = &config.raft;
        let wrong = |error: &dyn std::fmt::Display| NodeError::Config(error.to_string());
        let tls = match (raft.tls_enabled, &raft.cert_file, &raft.key_file, &raft.ca_file) {
            (false, ..) => None,
            (true, Some(cert), Some(key), Some(ca)) => {
                let files = TlsFiles { cert: cert.clone(), key: key.clone(), ca: Some(ca.clone()) };
                let purpose = Purpose::Coordinator(raft.advertise_address.host().to_string());
                Some(TlsMaterial::open_for(files, purpose).map_err(|error| wrong(&error))?)
            }
            (true, ..) => {
                let reason =
                    "raft.tls_enabled needs raft.cert_file, raft.key_file and raft.ca_file";
                return Err(NodeError::Config(reason.to_owned()));
            }
        };
        Ok(Self { tls, token: parts::token(config)? })
    }
}

fn bind(
    config: &Config,
    files: &Files,
    security: &Security,
) -> Result<Arc<TcpTransport>, NodeError> {
    let listen = config.raft.host.with_port(config.raft.raft_port);
    let keys = files.key_file.keys.clone();
    let mut options =
        TcpOptions::new(listen, config.raft.node_id.as_str(), keys.key_fingerprints());
    options.tls = security.tls.clone();
    options.token = security.token.clone();
    let transport = TcpTransport::bind(options)?;
    transport.follow_data_key(move || keys.key_fingerprints());
    Ok(transport)
}

fn member_settings(config: &Config) -> MemberSettings {
    let raft = &config.raft;
    let peer = |peer: &Peer| Member::new(peer.id.as_str(), peer.address.to_string());
    MemberSettings {
        name: raft.node_id.as_str().to_owned(),
        address: raft.advertise_address.to_string(),
        initial_members: InitialMembers::new(raft.peers.iter().map(peer).collect()),
        join: raft.join.iter().map(ToString::to_string).collect(),
        may_create_cluster: raft.bootstrap,
        directory: raft.data_dir.clone(),
        cluster_file: config.storage.data_dir.join(CLUSTER_FILE),
    }
}

fn about(config: &Config, settings: &MemberSettings) -> NodeAbout {
    NodeAbout {
        name: config.raft.node_id.as_str().to_owned(),
        http_address: config.http.advertise_address.to_string(),
        grpc_address: config.grpc.advertise_address.to_string(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        will_found: config.raft.bootstrap,
        first_members: settings.initial_members.digest(),
    }
}

async fn serve_workers(
    config: &Config,
    core: &Core,
    security: &Security,
) -> Result<RunningRpc, NodeError> {
    let address = config.grpc.host.with_port(config.grpc.port);
    let failed = |source| NodeError::Grpc { address: address.clone(), source };
    let addresses = zkpnet_base::net::listen_addresses(&address).map_err(failed)?;
    let listener = tokio::net::TcpListener::bind(addresses.as_slice()).await.map_err(failed)?;
    let raft = core.raft.clone();
    let options = ServeOptions {
        registry: core.registry.clone(),
        keys: core.store.clone(),
        circuits: Some(core.circuits.clone()),
        topology: Arc::new(move || topology(&raft)),
        token: security.token.clone(),
        tls: security.tls.clone(),
    };
    rpc::serve(listener, options).map_err(failed)
}

/// The addresses at which workers reach the coordinators, from the coordinators' reports to each
/// other.
fn topology(raft: &RaftService) -> Topology {
    let reports: BTreeMap<NodeId, String> =
        raft.reports().into_iter().map(|(node, (report, _))| (node, report.grpc_address)).collect();
    let leader = raft.status().leader.map(|leader| leader.id);
    Topology {
        leader_grpc: leader
            .and_then(|leader| reports.get(&leader).cloned())
            .filter(|address| !address.is_empty()),
        all_grpc: reports.into_values().filter(|address| !address.is_empty()).collect(),
    }
}

/// While this node leads: records the storage ids of the first members in the membership. Every
/// later leader can then distinguish a wiped disk from the original one.
async fn record_stores(raft: RaftService, transport: Arc<TcpTransport>) {
    loop {
        tokio::time::sleep(STORES_EVERY).await;
        if !raft.status().is_leading() {
            continue;
        }
        let unknown: Vec<_> =
            raft.members().into_iter().filter(|m| m.store.is_none()).map(|m| m.id).collect();
        let seen = transport.seen_stores();
        for id in unknown {
            let Some(store) = seen.get(&id) else { continue };
            if let Err(error) = raft.record_store(id, *store).await {
                tracing::debug!(%error, "a member's storage is not recorded yet");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_three_that_refuses_ends_no_node_that_was_in_a_cluster_and_two_do() {
        let voters = [NodeId(1), NodeId(2), NodeId(3)];
        assert!(!leave_no_majority(&BTreeSet::new(), &voters));
        assert!(!leave_no_majority(&BTreeSet::from([NodeId(1)]), &voters));
        assert!(
            !leave_no_majority(&BTreeSet::from([NodeId(1), NodeId(9)]), &voters),
            "9 has no vote"
        );
        assert!(leave_no_majority(&BTreeSet::from([NodeId(1), NodeId(3)]), &voters));
    }
}

//! The composition root: starts the actors of a role, and stops them again.
//!
//! Only this module knows which parts a process has. Parts are started from the ledger upwards, so
//! that each one finds those that it depends on. They are stopped in reverse order.

mod cards;
mod coordinator;
mod core;
mod data_key;
mod demo;
mod files;
mod gateway;
mod logging;
mod metrics;
mod parts;
mod process;
mod programs;
mod signals;
mod worker;

pub use coordinator::run_coordinator;
pub use demo::{run_demo, run_dev};
pub use gateway::run_gateway;
pub use programs::run_as_supervisor;
pub use signals::ignore_reload_signals;
pub use worker::run_worker;

use self::core::{Core, Files};
use self::files::NodeFiles;
use metrics_exporter_prometheus::PrometheusHandle;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_actors::coordinator::key_keeper::KeygenExecutor;
use zkpnet_actors::coordinator::raft_node::RaftNodeHandle;
use zkpnet_actors::coordinator::tasks::TasksHandle;
use zkpnet_actors::runtime::CpuPool;
use zkpnet_config::{Config, is_mistake};
use zkpnet_http::{self as http, RunningServer};
use zkpnet_proof::FileError;
use zkpnet_raft::{
    AdminError, InProcessNetwork, Member, NodeId, RaftService, Refusal, StartError, UnjoinedError,
};
use zkpnet_sealing::DataKeyError;
use zkpnet_worker::preparer::Preparer;
use zkpnet_worker::prover_pool::{CurrentCircuit, ProverPool};
use zkpnet_worker::session::{Session, SessionHandle};

/// Time limit for the node to become ready, that is, for its built-in worker to be registered.
const READY_LIMIT: Duration = Duration::from_secs(60);
/// This fraction of a shutdown's grace (one fourth) is reserved for flushing and closing after the
/// leases have finished.
const CLOSING_SHARE: u32 = 4;

/// The limits that a leader with this configuration gives the ledger.
#[must_use]
pub fn policy(config: &Config) -> zkpnet_ledger::Policy {
    parts::policy(config)
}

/// Why a node did not start, or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    #[error("cannot make folder {path}: {source}")]
    Folder { path: PathBuf, source: std::io::Error },
    /// The data key could not be read or created.
    #[error(transparent)]
    DataKey(#[from] DataKeyError),
    #[error(transparent)]
    Store(#[from] FileError),
    #[error(transparent)]
    Raft(#[from] StartError),
    /// The Raft port could not be opened.
    #[error(transparent)]
    Bind(#[from] zkpnet_raft::BindError),
    /// The port for workers could not be opened.
    #[error(
        "cannot listen for workers on {address}: {source}; set grpc.port to a free port, or stop \
         what uses this one"
    )]
    Grpc { address: String, source: std::io::Error },
    /// The cluster could not be created.
    #[error("the cluster could not be founded: {0}")]
    Found(#[from] AdminError),
    #[error("cannot start threads: {0}")]
    Threads(#[source] std::io::Error),
    /// A restart can help, because the driver may still be starting.
    #[error("prover.device is {choice}, but {source}")]
    Cards { choice: zkpnet_gpu::cards::Choice, source: zkpnet_gpu::driver::OpenError },
    #[error("{0}")]
    Config(String),
    #[error(transparent)]
    Http(#[from] http::HttpError),
    /// The node was started, but cannot continue.
    #[error("{0}")]
    Failed(String),
    /// A member of the cluster refuses this node.
    #[error("member {by} refuses this node: {refusal}")]
    Refused {
        /// The member that refused it.
        by: NodeId,
        refusal: Refusal,
    },
    #[error("the node did not become ready within {} s", READY_LIMIT.as_secs())]
    NotReady,
}

impl From<UnjoinedError> for NodeError {
    fn from(error: UnjoinedError) -> Self {
        match error {
            UnjoinedError::Settings(reason) => Self::Config(reason),
            UnjoinedError::Refused(reason) => Self::Failed(reason),
            UnjoinedError::Start(error) => Self::Raft(error),
            UnjoinedError::Bind(error) => Self::Bind(error),
        }
    }
}

/// Whether the error persists until an operator fixes it, so that a supervisor should not restart
/// the node. A full or failing disk, a port in use and an unreachable cluster may all recover
/// without help.
#[must_use]
pub fn wants_a_person(error: &anyhow::Error) -> bool {
    match error.downcast_ref() {
        Some(NodeError::Config(_)) => true,
        Some(
            NodeError::Folder { source, .. } | NodeError::DataKey(DataKeyError::Io { source, .. }),
        ) => is_mistake(source.kind()),
        Some(NodeError::DataKey(_)) => true,
        Some(NodeError::Raft(StartError::Store(error))) => error.wants_a_person(),
        Some(NodeError::Raft(StartError::Config(_))) => true,
        Some(NodeError::Refused { refusal, .. }) => refusal.wants_a_person(),
        _ => false,
    }
}

/// Prints why a node did not start or had to stop, after its log, and returns the exit code. This
/// waits only a limited time for standard error.
pub fn fail(error: &anyhow::Error) -> ExitCode {
    let _flush = logging::FlushAtEnd;
    let (line, code) = zkpnet_cli::describe_failure(error, wants_a_person(error));
    logging::greet(&line);
    code
}

/// A whole node in one process: coordinator and worker, with one HTTP port.
pub struct Node {
    core: Core,
    session: SessionHandle,
    server: RunningServer,
}

impl Node {
    /// Starts everything, and returns when the node accepts tasks.
    ///
    /// Must be called within an actix system.
    ///
    /// # Errors
    /// See [`NodeError`].
    pub async fn start(config: &Config, metrics: PrometheusHandle) -> Result<Self, NodeError> {
        Self::start_watching(config, NodeFiles::embedded(config), metrics).await
    }

    async fn start_watching(
        config: &Config,
        watched: NodeFiles,
        metrics: PrometheusHandle,
    ) -> Result<Self, NodeError> {
        let files = Files::open(config)?;
        let keys = files.key_file.keys.clone();
        let options = parts::http_options(config)?;
        let (raft, events) = start_raft(config).await?;
        parts::build_proving_threads(config);
        let ledger = raft.clone();
        let find = move |name: &str| ledger.with_ledger(|state| CurrentCircuit::find(state, name));
        let prover = parts::prover(files.store.clone(), config)?;
        let prover = Arc::new(prover.with_programs(programs::installed(config, find.clone())?));
        // This process makes keys as well as proofs. Both share the same memory limits.
        let executor: Arc<dyn KeygenExecutor> = prover.clone();
        let core = Core::start(config, files, raft, events, Some(executor)).await?;

        let slots = parts::slots(config);
        let profile = parts::profile(config)?;
        let pool = pool("prover", slots, profile.capacity as usize)?;
        let prover_pool = ProverPool::launch(&core.supervisor, pool, prover.clone()).await;
        parts::start_preloading(config, &core.supervisor, prover.clone(), find).await?;
        let session =
            Session::launch(&core.supervisor, profile.clone(), core.registry.clone(), prover_pool)
                .await;
        let leader = Arc::new(core.circuits.clone());
        Preparer { profile, session: session.clone(), prover, leader }.start(&core.loops);

        let state = core.app_state(config, parts::token(config)?, metrics)?;
        let server = http::start(&options, state)?;
        let watched = watched.with_ledger(&core.raft, &keys);
        watched.watch(&core.loops, core.readiness.files(), options.tls);
        let node = Self { core, session, server };
        // Tasks can be accepted and proved once the worker is registered.
        let ready = node.session.registered();
        tokio::time::timeout(READY_LIMIT, ready).await.map_err(|_| NodeError::NotReady)?;
        node.core.readiness.set_ready();
        Ok(node)
    }

    /// The address of the HTTP server.
    #[must_use]
    pub const fn addr(&self) -> SocketAddr {
        self.server.addr()
    }

    /// The task service.
    #[must_use]
    pub const fn tasks(&self) -> &TasksHandle {
        &self.core.tasks
    }

    /// The handle of the Raft node.
    #[must_use]
    pub const fn raft_node(&self) -> &RaftNodeHandle {
        &self.core.raft_node
    }

    /// Waits until the node cannot continue, and returns the reason: an actor or a loop that failed
    /// for good, an HTTP server that ended, or a fatal error of Raft.
    pub async fn failed(&mut self) -> String {
        tokio::select! {
            error = self.core.failed() => error,
            error = ended(&mut self.server) => error,
        }
    }

    /// Stops the node within about `grace`. It first reports that it is not ready. Then it finishes
    /// or returns its leases, answers the open requests, and flushes its state.
    pub async fn shutdown(self, grace: Duration) {
        self.core.readiness.set_draining();
        let closing = grace / CLOSING_SHARE;
        self.session.drain(grace.saturating_sub(closing)).await;
        if tokio::time::timeout(closing, self.server.stop()).await.is_err() {
            tracing::warn!("some HTTP connections did not end in time");
        }
        self.core.stop().await;
    }
}

/// Waits until the HTTP server has ended, and returns the reason. Without a request to stop it ends
/// only after an error.
async fn ended(server: &mut RunningServer) -> String {
    match server.ended().await {
        Ok(()) => "the HTTP server has ended".to_owned(),
        Err(error) => format!("the HTTP server has failed: {error}"),
    }
}

fn pool(name: &'static str, threads: usize, queue: usize) -> Result<CpuPool, NodeError> {
    CpuPool::start(name, threads, queue).map_err(NodeError::Threads)
}

async fn start_raft(config: &Config) -> Result<(RaftService, zkpnet_raft::EventStream), NodeError> {
    let id = NodeId(1);
    let raft_config = parts::raft_config(id, config);
    let (raft, events) =
        RaftService::start(raft_config, InProcessNetwork::default().transport(id)).await?;
    let address = config.raft.advertise_address.to_string();
    let member = Member::new(config.raft.node_id.as_str(), address);
    raft.initialize(BTreeMap::from([(id, member)])).await?;
    Ok((raft, events))
}

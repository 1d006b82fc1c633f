//! The parts of every node that holds the ledger: task service, scheduler, worker registry,
//! verifier and key keeper, on top of a running Raft. It makes no difference here whether the
//! workers run in the same process or elsewhere.

use super::data_key::KeyFile;
use super::metrics::NodeMetrics;
use super::{NodeError, parts};
use metrics_exporter_prometheus::PrometheusHandle;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::mpsc;
use zkpnet_actors::coordinator::archivist::{Archivist, ArchivistHandle};
use zkpnet_actors::coordinator::circuits::CircuitService;
use zkpnet_actors::coordinator::cluster_service::ClusterService;
use zkpnet_actors::coordinator::disk_space::enough_capacity;
use zkpnet_actors::coordinator::files::{self, Blobs, BucketLink, BucketParts, Peers};
use zkpnet_actors::coordinator::key_keeper::{
    KeyKeeper, KeyKeeperHandle, KeyMaker, KeygenExecutor,
};
use zkpnet_actors::coordinator::raft_node::{RaftNode, RaftNodeHandle};
use zkpnet_actors::coordinator::scheduler::Scheduler;
use zkpnet_actors::coordinator::tasks::{Tasks, TasksHandle, TasksParts};
use zkpnet_actors::coordinator::verifier::{Verifier, VerifierHandle};
use zkpnet_actors::coordinator::webhooks::{Receivers, Webhooks, WebhooksHandle};
use zkpnet_actors::coordinator::worker_registry::{WorkerRegistry, WorkerRegistryHandle};
use zkpnet_actors::runtime::{Address, CpuPool, GivenUp, Loops, Supervisor, SupervisorHandle};
use zkpnet_backup::BackupService;
use zkpnet_base::telemetry::{Source, cores, memory};
use zkpnet_base::tls::ClusterToken;
use zkpnet_config::Config;
use zkpnet_http::{self as http, Access, AppState, Readiness};
use zkpnet_ledger::Policy;
use zkpnet_raft::{EventStream, RaftService};
use zkpnet_sealing::DataKey;
use zkpnet_store::Store;
use zkpnet_store::bucket::Note;

// The threads and queues are those of a lone tenant. Each pool has more for the others.

/// Maximum number of large trees that wait to be hashed. Each one takes megabytes.
const TREE_QUEUE: usize = 8;
/// Maximum number of submissions that wait for their leaves to be reduced to a path.
const REDUCER_QUEUE: usize = 256;
/// Threads that read, write and check blobs, and the length of their queue.
const FILE_THREADS: usize = 4;
const FILE_QUEUE: usize = 256;
/// Maximum number of inputs that wait for their witness.
const INPUT_QUEUE: usize = 512;
/// Each tenant has at most one key that waits to be made.
const KEY_QUEUE: usize = Policy::TENANTS_MAX;

/// Files that are opened before Raft starts. A node that lacks one of them fails before it takes
/// part in the cluster.
pub(super) struct Files {
    pub(super) key_file: KeyFile,
    pub(super) store: Store,
    bucket: Option<BucketParts>,
}

impl Files {
    /// Creates the folders. Opens or creates the data key and the folder of proving keys.
    pub(super) fn open(config: &Config) -> Result<Self, NodeError> {
        make_folder(&config.storage.data_dir)?;
        parts::raise_file_limit();
        make_folder(&config.raft.data_dir)?;
        let key_file = KeyFile::open(config)?;
        make_folder(&config.storage.keys_dir)?;
        let store = Store::in_keys_dir(&config.storage.keys_dir)?;
        let least = config.storage.free_bytes_min.bytes();
        store.keep_free(least, enough_capacity(least) - least);
        let bucket = BucketParts::open(&config.bucket, Note::in_folder(&config.raft.data_dir));
        Ok(Self { key_file, store, bucket: bucket.map_err(NodeError::Config)? })
    }
}

pub(super) struct Core {
    pub(super) raft: RaftService,
    pub(super) raft_node: RaftNodeHandle,
    pub(super) registry: WorkerRegistryHandle,
    pub(super) tasks: TasksHandle,
    pub(super) cluster: ClusterService,
    pub(super) keys: KeyKeeperHandle,
    pub(super) circuits: CircuitService,
    pub(super) webhooks: WebhooksHandle,
    pub(super) access: Access,
    pub(super) store: Store,
    files: Address<files::Files>,
    pub(super) backups: BackupService,
    pub(super) supervisor: SupervisorHandle,
    given_up: mpsc::Receiver<GivenUp>,
    pub(super) loops: Loops,
    pub(super) readiness: Readiness,
}

fn verifier_pool(config: &Config) -> CpuPool {
    let threads = Some(config.verifier.threads as usize).filter(|threads| *threads > 0);
    CpuPool::fair("verifier", threads.unwrap_or_else(cores), config.verifier.queue as usize)
}

/// The threads that compute witnesses. One core is left for Raft, and a witness may take 512 MiB.
fn input_threads() -> usize {
    let gibibytes = memory().map_or(usize::MAX, |memory| (memory.size_bytes >> 30) as usize);
    (cores() - 1).min(gibibytes).max(2)
}

async fn start_registry(
    config: &Config,
    supervisor: &SupervisorHandle,
    raft_node: &RaftNodeHandle,
    verifier: &VerifierHandle,
    data_key: &DataKey,
) -> WorkerRegistryHandle {
    WorkerRegistry::launch(
        supervisor,
        raft_node.clone(),
        verifier.clone(),
        data_key.clone(),
        parts::lease_times(config),
        parts::requirements(config),
        config.auth.required,
    )
    .await
}

/// Starts the key keeper. Keys are made in `workshop` if there is one.
async fn start_key_keeper(
    config: &Config,
    supervisor: &SupervisorHandle,
    raft_node: &RaftNodeHandle,
    blobs: &Blobs,
    executor: Option<Arc<dyn KeygenExecutor>>,
) -> KeyKeeperHandle {
    let preload = parts::preload(config);
    let mut key_maker = KeyMaker::from(CpuPool::fair("key-maker", 1, KEY_QUEUE));
    if let Some(executor) = executor {
        key_maker = key_maker.within(executor);
    }
    KeyKeeper::launch(
        supervisor,
        raft_node.clone(),
        key_maker,
        blobs.peers().clone(),
        preload,
        parts::requirements(config),
    )
    .await
}

/// Starts what stores files on all coordinators.
async fn start_file_services(
    config: &Config,
    supervisor: &SupervisorHandle,
    raft: &RaftService,
    raft_node: &RaftNodeHandle,
    Files { key_file, store, bucket }: Files,
    is_for_development: bool,
) -> (Blobs, Address<files::Files>, CircuitService) {
    let pool = CpuPool::fair("files", FILE_THREADS, FILE_QUEUE);
    let bucket = BucketLink::new(raft, &store, bucket);
    let peers = Peers::new(raft.clone(), store, pool).with_bucket(bucket);
    raft.answer_key_requests(Arc::new(peers.clone()));
    let blobs = Blobs::new(raft_node.clone(), peers.clone())
        .configured(key_file.keys, config.tasks.tenant_input_bytes_max.bytes());
    let actor =
        files::Files::launch(supervisor, blobs.clone(), config.storage.scrub_interval).await;
    let checks = CpuPool::fair("inputs", input_threads(), INPUT_QUEUE);
    let settings = parts::circuit_settings(config, is_for_development);
    let circuits =
        CircuitService::launch(supervisor, raft_node.clone(), peers, checks, settings).await;
    (blobs, actor, circuits)
}

/// Starts what sends data to other servers while this node leads.
async fn start_senders(
    config: &Config,
    supervisor: &SupervisorHandle,
    raft: &RaftService,
    raft_node: &RaftNodeHandle,
    data_key: &DataKey,
    circuits: &CircuitService,
) -> Result<(ArchivistHandle, WebhooksHandle), NodeError> {
    let archive = parts::archive(config)?;
    let id = config.coordinator.id.as_str().to_owned();
    let archivist =
        Archivist::launch(supervisor, raft_node.clone(), raft.clone(), archive, id).await;
    let write_body = http::message_writer(circuits.clone());
    let receivers = Receivers {
        authorities: parts::authorities("webhooks.ca_file", config.webhooks.ca_file.as_deref())?,
        allows_private: config.webhooks.allow_private,
        connections_max: parts::webhook_connections(),
    };
    let node = raft_node.clone();
    let webhooks =
        Webhooks::launch(receivers, supervisor, node, data_key.clone(), write_body).await;
    let failed = |error: rustls::Error| NodeError::Failed(format!("cannot set up TLS: {error}"));
    Ok((archivist, webhooks.map_err(failed)?))
}

/// Backups read what this node lacks from the bucket, or fetch it from the other members.
fn backups(raft: &RaftService, store: &Store, key: &DataKey, peers: Peers) -> BackupService {
    let bucket = peers.bucket().cloned();
    let service = BackupService::new(raft.clone(), store.clone(), key.clone(), move |id| {
        let peers = peers.clone();
        Box::pin(async move { peers.open(id).await.map(drop).map_err(|error| error.to_string()) })
    });
    let Some(link) = bucket else { return service };
    let told = link.clone();
    service.with_bucket(
        move || link.prefix().ok().filter(|_| link.is_relied_on()),
        move |digest| told.suspect(digest),
    )
}

impl Core {
    /// Starts everything on top of a running Raft, from the ledger upwards. Keys are made in
    /// `workshop` if there is one.
    pub(super) async fn start(
        config: &Config,
        files: Files,
        raft: RaftService,
        events: EventStream,
        executor: Option<Arc<dyn KeygenExecutor>>,
    ) -> Result<Self, NodeError> {
        let key_file = files.key_file.clone();
        let store = files.store.clone();
        let data_key = key_file.keys.clone();
        let (supervisor, given_up) = Supervisor::launch();
        let readiness = Readiness::starting();
        let raft_node = RaftNode::launch(&supervisor, raft.clone(), events).await;
        let verifier = Verifier::launch(&supervisor, verifier_pool(config)).await;
        let registry = start_registry(config, &supervisor, &raft_node, &verifier, &data_key).await;
        let policy = parts::policy(config);
        let scheduler =
            Scheduler::launch(&supervisor, raft_node.clone(), registry.clone(), policy).await;
        // Only `dev` and the demo make proofs, and so keys, in the coordinator's process.
        let is_dev = executor.is_some();
        let (blobs, files, circuits) =
            start_file_services(config, &supervisor, &raft, &raft_node, files, is_dev).await;
        let (archivist, webhooks) =
            start_senders(config, &supervisor, &raft, &raft_node, &data_key, &circuits).await?;
        let loops = Loops::new(&supervisor);
        key_file.start(&loops, &raft, &raft_node);
        let service = circuits.clone();
        loops.spawn("preparations", move || service.look_after_preparations());
        let access = parts::access(config, &raft_node, data_key.clone(), &loops)?;
        let backups = backups(&raft, &store, &data_key, blobs.peers().clone());
        let parts = TasksParts {
            coordinator_id: config.coordinator.id.as_str().to_owned(),
            node_id: config.raft.node_id.as_str().to_owned(),
            raft: raft_node.clone(),
            verifier,
            scheduler,
            archivist,
            capacity: parts::watch_disk_space(config, &loops),
            reducer: CpuPool::fair("reducer", 1, REDUCER_QUEUE),
            tree_builder: CpuPool::fair("tree-builder", 1, TREE_QUEUE),
            data_key,
            input_files: blobs.clone(),
            requirements: parts::requirements(config),
        };
        let tasks = Tasks::launch(&supervisor, parts).await;
        let tasks = tasks.watching(parts::wait_limit(config));
        tasks.announce(&config.raft, readiness.files().clone());
        Ok(Self {
            keys: start_key_keeper(config, &supervisor, &raft_node, &blobs, executor).await,
            cluster: ClusterService::new(raft_node.clone(), blobs),
            raft,
            raft_node,
            registry,
            tasks,
            circuits,
            webhooks,
            access,
            store,
            files,
            backups,
            supervisor,
            given_up,
            loops,
            readiness,
        })
    }

    /// What the HTTP API works with.
    pub(super) fn app_state(
        &self,
        config: &Config,
        token: Option<ClusterToken>,
        metrics: PrometheusHandle,
    ) -> Result<AppState, NodeError> {
        let node_metrics =
            NodeMetrics { raft: self.raft.clone(), data_dir: config.raft.data_dir.clone() };
        let sources: [Box<dyn Source>; 2] =
            [Box::new(node_metrics), Box::new(self.registry.workload())];
        Ok(AppState {
            tasks: self.tasks.clone(),
            cluster: self.cluster.clone(),
            admin: parts::admin_gate(config, token)?,
            access: self.access.clone(),
            readiness: self.readiness.clone(),
            metrics,
            keys: self.keys.clone(),
            circuits: self.circuits.clone(),
            webhooks: self.webhooks.clone(),
            workers: self.registry.clone(),
            backups: self.backups.clone(),
            raft: self.raft_node.clone(),
            sources: Arc::new(sources),
        })
    }

    /// Waits until the node cannot continue, and returns the reason: an actor or a loop that failed
    /// for good, or a fatal error of Raft.
    pub(super) async fn failed(&mut self) -> String {
        let mut status = self.raft.watch_status();
        let raft_failed = async {
            match status.wait_for(|status| status.fatal.is_some()).await {
                Ok(status) => status.fatal.clone().unwrap_or_default(),
                Err(_) => "raft has stopped".to_owned(),
            }
        };
        let error = tokio::select! {
            Some(given_up) = self.given_up.recv() => given_up.to_string(),
            error = raft_failed => error,
        };
        self.raft.outlast_lost_log(&error).await;
        error
    }

    /// Transfers leadership to another voter if this node leads a cluster with other members.
    pub(super) async fn hand_over(&self) {
        if !self.raft.status().is_leading() || self.raft.members().len() < 2 {
            return;
        }
        match self.raft.transfer_leadership(None).await {
            Ok(to) => tracing::info!(%to, "handed the leadership over"),
            Err(error) => tracing::warn!(%error, "the leadership was not handed over"),
        }
    }

    /// Stops the loops and the actors, then Raft, which makes everything durable.
    pub(super) async fn stop(self) {
        self.loops.stop().await;
        self.supervisor.retire().await;
        // If it has stopped already, that is just as good.
        let _ = self.files.tell(files::Stop);
        self.circuits.stop();
        if let Err(error) = self.raft.shutdown().await {
            // Nothing is lost: acknowledged commands are in the log.
            tracing::error!(%error, "raft did not stop in order");
        }
    }
}

fn make_folder(path: &Path) -> Result<(), NodeError> {
    zkpnet_base::system::make_private_folder(path)
        .map_err(|source| NodeError::Folder { path: path.into(), source })
}

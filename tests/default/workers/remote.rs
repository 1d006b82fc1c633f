//! The worker port of a rig, and a worker that reaches it over TCP.

use crate::actors::support::{Rig, profile};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use zkpnet_actors::runtime::{CpuPool, Supervisor, SupervisorHandle};
use zkpnet_base::tls::{ClusterToken, TlsMaterial};
use zkpnet_raft::NodeId;
use zkpnet_rpc::{ClientOptions, RemoteCoordinator, RunningRpc, ServeOptions, Topology, serve};
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::{ProofMaker, ProverPool, ProverPoolHandle};
use zkpnet_worker::session::{Session, SessionHandle, WorkerProfile};

/// The token and the certificates of a worker port, or of its client.
#[derive(Default)]
pub(crate) struct Guards {
    pub(crate) token: Option<ClusterToken>,
    pub(crate) tls: Option<TlsMaterial>,
}

/// A listener on a free port of this machine.
pub(crate) async fn listener() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    (listener, addr)
}

/// Serves the worker port of one rig. `ports` are the worker ports of the whole cluster.
pub(crate) fn open(
    rig: &Rig,
    listener: TcpListener,
    ports: &BTreeMap<u64, SocketAddr>,
    keys: &Path,
    guards: Guards,
) -> RunningRpc {
    let raft = rig.raft.clone();
    let ports = ports.clone();
    let address = move |node: NodeId| ports.get(&node.0).map(ToString::to_string);
    let topology = move || Topology {
        leader_grpc: raft.status().leader.and_then(|leader| address(leader.id)),
        all_grpc: (1..=3).filter_map(|number| address(NodeId(number))).collect(),
    };
    let Guards { token, tls } = guards;
    let keys = Store::in_keys_dir(keys).unwrap();
    let registry = rig.registry.clone();
    serve(
        listener,
        ServeOptions { registry, keys, circuits: None, topology: Arc::new(topology), token, tls },
    )
    .unwrap()
}

/// Serves the worker port of a cluster with one node.
pub(crate) async fn open_one(rig: &Rig, keys: &Path, guards: Guards) -> RunningRpc {
    let (listener, addr) = listener().await;
    open(rig, listener, &BTreeMap::from([(1, addr)]), keys, guards)
}

/// Connects to the cluster, first by the coordinator at this address.
pub(crate) fn reach(addr: &SocketAddr, guards: Guards) -> RemoteCoordinator {
    let Guards { token, tls } = guards;
    RemoteCoordinator::new(ClientOptions { coordinators: vec![addr.to_string()], token, tls })
        .unwrap()
}

/// The parts of a worker's process.
pub(crate) struct Remote {
    pub(crate) session: SessionHandle,
    pub(crate) coordinator: RemoteCoordinator,
    pub(crate) pool: ProverPoolHandle,
    pub(crate) supervisor: SupervisorHandle,
}

impl Remote {
    /// A worker that makes one proof at a time, and holds no other task.
    pub(crate) async fn start(
        name: &str,
        coordinator: RemoteCoordinator,
        prover: Arc<dyn ProofMaker>,
    ) -> Self {
        Self::with_profile(profile(name), coordinator, prover).await
    }

    /// A worker that makes one proof at a time.
    pub(crate) async fn with_profile(
        profile: WorkerProfile,
        coordinator: RemoteCoordinator,
        prover: Arc<dyn ProofMaker>,
    ) -> Self {
        let (supervisor, _) = Supervisor::launch();
        let threads = CpuPool::start("prover", 1, 8).unwrap();
        let pool = ProverPool::launch(&supervisor, threads, prover).await;
        let session =
            Session::launch(&supervisor, profile, coordinator.clone(), pool.clone()).await;
        Self { session, coordinator, pool, supervisor }
    }

    /// Ends the worker, as its process does after a drain.
    pub(crate) async fn end(self) {
        self.session.drain(Duration::from_secs(5)).await;
        self.supervisor.retire().await;
    }
}

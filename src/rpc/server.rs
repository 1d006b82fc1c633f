//! The coordinator's side: it translates gRPC calls to the worker registry's messages.
//!
//! Every worker has one stream with a bounded queue of orders. The registry drops the stream when
//! the worker gets no more orders, because this node does not lead any more, or the worker was lost
//! or has registered elsewhere. This ends the stream. If the worker disconnects, the registry sees
//! that the queue is closed.

mod listener;

use super::transfer::{BlobServer, KeyChunks};
use super::wire::{self, proto};
use super::{
    CLUSTER_KEY, LEADER_KEY, MESSAGE_BYTES_MAX, OPEN_KEY, PING_EVERY, PING_LIMIT, RESTRICTED_KEY,
};
use futures_util::stream::{BoxStream, StreamExt as _};
use listener::{Accepted, Authenticator, accept};
use proto::worker_server::{Worker, WorkerServer};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};
use zkpnet_actors::coordinator::circuits::{CircuitError, CircuitService};
use zkpnet_actors::coordinator::worker_registry::{
    Drain, Notice, Order, OrderSink, Registered, Requester, WorkerError, WorkerLink,
    WorkerRegistryHandle,
};
use zkpnet_actors::runtime::AskError;
use zkpnet_base::tls::{ClusterToken, TlsMaterial};
use zkpnet_ledger::{BlobId, Circuit, CircuitId, Incarnation, Rejection};
use zkpnet_store::Store;
use zkpnet_worker::prover_pool::CurrentCircuit;

/// How many orders may wait for one worker beyond its capacity. They are revocations.
const ORDERS_SPARE: usize = 32;
/// The most that a worker's capacity adds to the size of its queue. The ledger refuses larger
/// capacities.
const ORDERS_MAX: usize = 1024;
/// How many connections may wait to be served after their handshake.
const ACCEPTED_MAX: usize = 64;
/// How many calls one connection may have at once: the reports of a large worker's proofs, and its
/// stream.
const CALLS_PER_CONNECTION_MAX: u32 = 2048;
/// The largest headers of a call: a token and a few names.
const HEADER_BYTES_MAX: u32 = 16 << 10;

/// The addresses at which workers reach the coordinators.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The leader's worker port as `host:port`, if a leader is known.
    pub leader_grpc: Option<String>,
    /// The worker ports of all coordinators.
    pub all_grpc: Vec<String>,
}

#[derive(Clone)]
pub struct ServeOptions {
    pub registry: WorkerRegistryHandle,
    /// The blobs that workers can fetch.
    pub keys: Store,
    /// Gives workers keys to prepare, and sends them to its bucket for files, if it has one.
    pub circuits: Option<CircuitService>,
    /// Returns the current coordinators. Must not block.
    pub topology: Arc<dyn Fn() -> Topology + Send + Sync>,
    pub token: Option<ClusterToken>,
    pub tls: Option<TlsMaterial>,
}

/// A worker port that is being served.
pub struct RunningRpc {
    addr: SocketAddr,
    closing: watch::Sender<bool>,
    serving: tokio::task::JoinHandle<Result<(), tonic::transport::Error>>,
}

/// Serves workers on a bound listener. Must be called within a tokio runtime.
pub fn serve(listener: TcpListener, options: ServeOptions) -> std::io::Result<RunningRpc> {
    let circuits = options.circuits;
    let addr = listener.local_addr()?;
    let (closing, is_closing) = watch::channel(false);
    let (accepted, incoming) = mpsc::channel::<Accepted>(ACCEPTED_MAX);
    let accepting = accept(listener, options.tls.clone(), accepted);
    let service = Service {
        registry: options.registry,
        topology: options.topology,
        authenticator: Authenticator { token: options.token, tls: options.tls },
        keys: BlobServer::new(options.keys, circuits.as_ref().and_then(CircuitService::bucket)),
        circuits,
        closing: is_closing.clone(),
        process: uuid::Uuid::new_v4().as_u64_pair().1,
    };
    let service = WorkerServer::new(service)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let server = tonic::transport::Server::builder()
        .http2_keepalive_interval(Some(PING_EVERY))
        .http2_keepalive_timeout(Some(PING_LIMIT))
        .http2_max_header_list_size(HEADER_BYTES_MAX)
        .max_concurrent_streams(CALLS_PER_CONNECTION_MAX);
    let incoming = ReceiverStream::new(incoming).map(Ok::<_, std::io::Error>);
    let serving = server.serve_with_incoming_shutdown(service, incoming, until(is_closing));
    // Both share one task, so that `RunningRpc::ended` reports a panic of either.
    let serving = async {
        let mut serving = std::pin::pin!(serving);
        tokio::select! {
            result = &mut serving => result,
            () = accepting => serving.await,
        }
    };
    tracing::info!(%addr, "serving workers over gRPC");
    Ok(RunningRpc { addr, closing, serving: tokio::spawn(serving) })
}

/// Returns when the port must close, or its owner is gone.
async fn until(mut closing: watch::Receiver<bool>) {
    let _ = closing.wait_for(|is_closing| *is_closing).await;
}

impl RunningRpc {
    #[must_use]
    pub const fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Returns when the server has ended by itself, which is always an error. The result is the
    /// reason.
    pub async fn ended(&mut self) -> String {
        match (&mut self.serving).await {
            Ok(Ok(())) => "the worker port has ended".to_owned(),
            Ok(Err(error)) => format!("the worker port has failed: {error}"),
            Err(error) => format!("the worker port has failed: {error}"),
        }
    }

    /// Ends every worker's stream, so that the workers look for another coordinator. Then waits at
    /// most `grace` for the remaining calls, and closes the port.
    pub async fn stop(mut self, grace: Duration) {
        self.closing.send_replace(true);
        if tokio::time::timeout(grace, &mut self.serving).await.is_err() {
            self.serving.abort();
        }
    }
}

struct Service {
    registry: WorkerRegistryHandle,
    topology: Arc<dyn Fn() -> Topology + Send + Sync>,
    authenticator: Authenticator,
    keys: BlobServer,
    circuits: Option<CircuitService>,
    closing: watch::Receiver<bool>,
    process: u64,
}

/// The queue of one worker's orders.
struct Outgoing(mpsc::Sender<Result<proto::Order, Status>>);

impl OrderSink for Outgoing {
    fn push(&self, order: Order) -> Result<(), AskError> {
        self.0.try_send(Ok(wire::order_message(order))).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => AskError::Full("the worker's stream"),
            mpsc::error::TrySendError::Closed(_) => AskError::Stopped("the worker's stream"),
        })
    }

    fn is_open(&self) -> bool {
        !self.0.is_closed()
    }
}

impl Service {
    /// Refuses the workers of other clusters.
    fn admit<T>(&self, request: Request<T>) -> Result<T, Status> {
        let named = request.metadata().get(CLUSTER_KEY).cloned();
        let message = self.authenticate(request)?;
        match named.zip(self.registry.cluster_id()) {
            Some((named, own)) if named != own.as_str() => Err(other_cluster(&own)),
            _ => Ok(message),
        }
    }

    fn authenticate<T>(&self, request: Request<T>) -> Result<T, Status> {
        self.authenticator.admit(request.metadata(), request.extensions())?;
        Ok(request.into_inner())
    }

    /// The status for a failed registration, heartbeat or drain. `NotFound` makes the worker
    /// register again, because the ledger does not know it, or not this incarnation.
    fn worker_status(&self, error: WorkerError) -> Status {
        match error {
            WorkerError::Refused(Rejection::UnknownWorker(_) | Rejection::StaleIncarnation(_)) => {
                Status::not_found(error.to_string())
            }
            error => self.report_status(error),
        }
    }

    fn report_status(&self, error: WorkerError) -> Status {
        match error {
            WorkerError::Refused(rejection) => Status::aborted(rejection.to_string()),
            WorkerError::NameInUse(_) => Status::already_exists(error.to_string()),
            WorkerError::TryAgain(reason) => Status::resource_exhausted(reason),
            WorkerError::NotLeader { .. } => not_leader((self.topology)().leader_grpc),
        }
    }

    /// Removes the circuits of which a worker has only a former version.
    fn keep_current(
        &self,
        held: &mut BTreeSet<CircuitId>,
        digests: &[Vec<u8>],
    ) -> Result<(), Status> {
        let digests = wire::held_digests(digests)?;
        if !digests.is_empty() {
            self.registry.with_ledger(|ledger| {
                held.retain(|id| {
                    ledger.circuit(id).is_some_and(|circuit| digests.contains(&circuit.proving_key))
                });
            });
        }
        Ok(())
    }

    fn registered(&self, registered: Registered) -> proto::Order {
        let registered = proto::Registered {
            incarnation: registered.incarnation.0,
            lease_ms: zkpnet_base::common::millis(registered.lease),
            coordinators: (self.topology)().all_grpc,
        };
        proto::Order { order: Some(proto::order::Order::Registered(registered)) }
    }
}

fn requester<T>(request: &Request<T>) -> Result<Requester, Status> {
    let Some(name) = request.metadata().get(RESTRICTED_KEY) else { return Ok(Requester::Shared) };
    wire::worker(name.to_str().unwrap_or_default()).map(Requester::Restricted)
}

/// Names the leader, in the text for people and in the metadata for programs.
fn not_leader(leader: Option<String>) -> Status {
    let Some(leader) = leader else {
        return Status::failed_precondition("not leader, and no leader is known");
    };
    let mut status = Status::failed_precondition(format!("not leader, connect to: {leader}"));
    if let Ok(value) = leader.parse() {
        status.metadata_mut().insert(LEADER_KEY, value);
    }
    status
}

fn other_cluster(own: &str) -> Status {
    let mut status = Status::failed_precondition(format!("belongs to another cluster, {own}"));
    if let Ok(value) = own.parse() {
        status.metadata_mut().insert(CLUSTER_KEY, value);
    }
    status
}

#[tonic::async_trait]
impl Worker for Service {
    type WorkStream = BoxStream<'static, Result<proto::Order, Status>>;
    type FetchKeyStream = KeyChunks;
    type FetchWitnessStream = BoxStream<'static, Result<proto::WitnessPiece, Status>>;

    async fn work(
        &self,
        request: Request<proto::WorkRequest>,
    ) -> Result<Response<Self::WorkStream>, Status> {
        let mut request = self.admit(request)?;
        if *self.closing.borrow() {
            return Err(Status::unavailable("this coordinator is about to end"));
        }
        let capacity = (request.capacity as usize).min(ORDERS_MAX) + ORDERS_SPARE;
        let (sender, orders) = mpsc::channel(capacity);
        let link: WorkerLink = Arc::new(Outgoing(sender));
        let digests = std::mem::take(&mut request.held_digests);
        let mut register = wire::register(request, link)?;
        self.keep_current(&mut register.held_keys, &digests)?;
        let registered = self.registry.register(register).await;
        let registered = registered.map_err(|error| self.worker_status(error))?;
        // This comes before any order that is already in the queue.
        let first = futures_util::stream::iter([Ok(self.registered(registered))]);
        let orders =
            first.chain(ReceiverStream::new(orders)).take_until(until(self.closing.clone()));
        let mut response = Response::new(orders.boxed());
        if !self.registry.requires_keys() {
            response.metadata_mut().insert(OPEN_KEY, MetadataValue::from_static("true"));
        }
        Ok(response)
    }

    async fn heartbeat(
        &self,
        request: Request<proto::HeartbeatRequest>,
    ) -> Result<Response<proto::HeartbeatReply>, Status> {
        let mut request = self.admit(request)?;
        let digests = std::mem::take(&mut request.held_digests);
        let mut heartbeat = wire::heartbeat(request)?;
        self.keep_current(&mut heartbeat.held_keys, &digests)?;
        let status = self.registry.heartbeat(heartbeat).await;
        let status = status.map_err(|error| self.worker_status(error))?;
        let status = wire::status_message(status).into();
        Ok(Response::new(proto::HeartbeatReply {
            coordinators: (self.topology)().all_grpc,
            standing: status,
        }))
    }

    async fn report(
        &self,
        request: Request<proto::ReportRequest>,
    ) -> Result<Response<proto::ReportReply>, Status> {
        let request = self.admit(request)?;
        let reported = self.registry.report(wire::report(request)?).await;
        reported.map_err(|error| self.report_status(error))?;
        Ok(Response::new(proto::ReportReply {}))
    }

    async fn drain(
        &self,
        request: Request<proto::DrainRequest>,
    ) -> Result<Response<proto::DrainReply>, Status> {
        let request = self.admit(request)?;
        let worker = wire::worker(&request.worker)?;
        let session = request.session;
        let notice = match request.left_ms {
            _ if request.is_gone => Notice::Gone,
            Some(left_ms) => Notice::Within(Duration::from_millis(left_ms)),
            None => Notice::Unknown,
        };
        let drain =
            Drain { worker, session, incarnation: Incarnation(request.incarnation), notice };
        self.registry.drain(drain).await.map_err(|error| self.worker_status(error))?;
        Ok(Response::new(proto::DrainReply {}))
    }

    async fn files(
        &self,
        request: Request<proto::FilesRequest>,
    ) -> Result<Response<proto::FilesReply>, Status> {
        let requester = requester(&request);
        let name = self.admit(request)?.name;
        let requester = requester?;
        let found = self.registry.with_ledger(|ledger| {
            CurrentCircuit::find(ledger, &name)
                .filter(|found| requester.may_load(ledger, &found.id))
        });
        Ok(Response::new(found.map(wire::circuit_message).unwrap_or_default()))
    }

    async fn prepare(
        &self,
        request: Request<proto::PrepareRequest>,
    ) -> Result<Response<proto::PrepareReply>, Status> {
        let call = wire::preparation::call(self.admit(request)?)?;
        let Some(circuits) = &self.circuits else { return Ok(Response::new(Default::default())) };
        match circuits.answer_preparer(call).await {
            Ok(reply) => Ok(Response::new(wire::preparation::reply_message(&reply))),
            Err(CircuitError::NoLeader { .. }) => Err(not_leader((self.topology)().leader_grpc)),
            Err(error) => Err(Status::resource_exhausted(error.to_string())),
        }
    }

    async fn cluster(
        &self,
        request: Request<proto::ClusterRequest>,
    ) -> Result<Response<proto::ClusterReply>, Status> {
        self.authenticate(request)?;
        Ok(Response::new(proto::ClusterReply {
            cluster: self.registry.cluster_id().unwrap_or_default(),
            process: self.process,
            coordinators: (self.topology)().all_grpc,
        }))
    }

    async fn fetch_key(
        &self,
        request: Request<proto::FetchKeyRequest>,
    ) -> Result<Response<Self::FetchKeyStream>, Status> {
        let requester = requester(&request);
        // A digest names the same file in every cluster.
        let request = self.authenticate(request)?;
        let digest = wire::digest(&request.digest, "digest")?;
        let requester = requester?;
        if !self.registry.with_ledger(|ledger| requester.may_fetch(ledger, digest)) {
            // The worker asks the next coordinator, because this one's ledger may be behind.
            return Err(Status::permission_denied("it is not for this worker"));
        }
        let is_key =
            |key: &Circuit| BlobId::key_of(&key.id, key.proving_key) == BlobId::bellman_key(digest);
        let is_bellman_key = self
            .registry
            .with_ledger(|ledger| ledger.circuits().chain(ledger.former_keys()).any(is_key));
        Ok(Response::new(self.keys.answer(digest, is_bellman_key, &request).await?))
    }

    async fn fetch_witness(
        &self,
        request: Request<proto::FetchWitnessRequest>,
    ) -> Result<Response<Self::FetchWitnessStream>, Status> {
        let request = wire::witness::request(&self.admit(request)?)?;
        let held = self.registry.take_witness(&request);
        let held = held.ok_or_else(|| Status::aborted("there is no witness for this lease"))?;
        let chunks = wire::witness::chunks(&held.witness).map(move |chunk| {
            // The witness counts against the leader's memory until it is sent.
            let _held = &held;
            Ok(chunk)
        });
        Ok(Response::new(futures_util::stream::iter(chunks).boxed()))
    }
}

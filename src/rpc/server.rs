//! The coordinator's side: it translates gRPC calls to the worker registry's messages.
//!
//! Every worker has one stream with a bounded queue of orders. The registry drops the stream when
//! the worker gets no more orders, because this node does not lead any more, or the worker was lost
//! or has registered elsewhere. This ends the stream. If the worker disconnects, the registry sees
//! that the queue is closed.

use super::transfer::{BlobServer, KeyPieces};
use super::wire::{self, proto};
use super::{CONNECT_LIMIT, LEADER_KEY, MESSAGE_BYTES_MAX, PING_EVERY, PING_LIMIT};
use futures_util::stream::{BoxStream, StreamExt as _};
use proto::worker_server::{Worker, WorkerServer};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::Sleep;
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataMap;
use tonic::transport::server::Connected;
use tonic::{Extensions, Request, Response, Status};
use zkpnet_actors::circuits::{CircuitError, CircuitService};
use zkpnet_actors::prover_pool::CurrentCircuit;
use zkpnet_actors::runtime::AskError;
use zkpnet_actors::worker_registry::{
    Drain, Order, OrderSink, Registered, WorkerError, WorkerLink, WorkerRegistryHandle,
};
use zkpnet_base::common::lock;
use zkpnet_base::log;
use zkpnet_base::strangers::{Evicted, Place, UnauthenticatedSlots, next_connection};
use zkpnet_base::tls::{CertRole, ClusterToken, TlsMaterial, role_of};
use zkpnet_ledger::{CircuitId, Incarnation, Rejection};
use zkpnet_store::KeyStore;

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
    /// The keys that workers can fetch.
    pub keys: KeyStore,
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
    serve_with(listener, options, None)
}

/// Like [`serve`]. With `circuits`, workers also get keys to prepare. They are sent to its
/// bucket for files, if it has one.
pub fn serve_with(
    listener: TcpListener,
    options: ServeOptions,
    circuits: Option<CircuitService>,
) -> std::io::Result<RunningRpc> {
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
    log::info!(%addr, "serving workers over gRPC");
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
    fn admit<T>(&self, request: Request<T>) -> Result<T, Status> {
        self.authenticator.admit(request.metadata(), request.extensions())?;
        Ok(request.into_inner())
    }

    /// The status for a failed registration, heartbeat or drain. `NotFound` makes the worker
    /// register again, because the ledger does not know it, or not this incarnation.
    fn of_worker(&self, error: WorkerError) -> Status {
        match error {
            WorkerError::Refused(Rejection::UnknownWorker(_) | Rejection::StaleIncarnation(_)) => {
                Status::not_found(error.to_string())
            }
            error => self.of_report(error),
        }
    }

    fn of_report(&self, error: WorkerError) -> Status {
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
                    ledger.circuit(id).is_some_and(|it| digests.contains(&it.proving_key))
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

#[tonic::async_trait]
impl Worker for Service {
    type WorkStream = BoxStream<'static, Result<proto::Order, Status>>;
    type FetchKeyStream = KeyPieces;

    async fn work(
        &self,
        request: Request<proto::WorkRequest>,
    ) -> Result<Response<Self::WorkStream>, Status> {
        let mut request = self.admit(request)?;
        if *self.closing.borrow() {
            return Err(Status::unavailable("this coordinator is about to end"));
        }
        let room = (request.capacity as usize).min(ORDERS_MAX) + ORDERS_SPARE;
        let (sender, orders) = mpsc::channel(room);
        let link: WorkerLink = Arc::new(Outgoing(sender));
        let digests = std::mem::take(&mut request.held_digests);
        let mut register = wire::register(request, link)?;
        self.keep_current(&mut register.held_keys, &digests)?;
        let registered = self.registry.register(register).await;
        let registered = registered.map_err(|error| self.of_worker(error))?;
        // This comes before any order that is already in the queue.
        let first = futures_util::stream::iter([Ok(self.registered(registered))]);
        let orders =
            first.chain(ReceiverStream::new(orders)).take_until(until(self.closing.clone()));
        Ok(Response::new(orders.boxed()))
    }

    async fn heartbeat(
        &self,
        request: Request<proto::HeartbeatRequest>,
    ) -> Result<Response<proto::HeartbeatReply>, Status> {
        let mut request = self.admit(request)?;
        let digests = std::mem::take(&mut request.held_digests);
        let mut heartbeat = wire::heartbeat(request)?;
        self.keep_current(&mut heartbeat.held_keys, &digests)?;
        let standing =
            self.registry.heartbeat(heartbeat).await.map_err(|error| self.of_worker(error))?;
        let standing = wire::standing_message(standing).into();
        Ok(Response::new(proto::HeartbeatReply {
            coordinators: (self.topology)().all_grpc,
            standing,
        }))
    }

    async fn report(
        &self,
        request: Request<proto::ReportRequest>,
    ) -> Result<Response<proto::ReportReply>, Status> {
        let report = wire::report(self.admit(request)?)?;
        self.registry.report(report).await.map_err(|error| self.of_report(error))?;
        Ok(Response::new(proto::ReportReply {}))
    }

    async fn drain(
        &self,
        request: Request<proto::DrainRequest>,
    ) -> Result<Response<proto::DrainReply>, Status> {
        let request = self.admit(request)?;
        let (worker, session) = (wire::worker(&request.worker)?, wire::session(request.session));
        let drain = Drain { worker, session, incarnation: Incarnation(request.incarnation) };
        self.registry.drain(drain).await.map_err(|error| self.of_worker(error))?;
        Ok(Response::new(proto::DrainReply {}))
    }

    async fn files(
        &self,
        request: Request<proto::FilesRequest>,
    ) -> Result<Response<proto::FilesReply>, Status> {
        let name = self.admit(request)?.name;
        let found = self.registry.with_ledger(|ledger| CurrentCircuit::find(ledger, &name));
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

    async fn fetch_key(
        &self,
        request: Request<proto::FetchKeyRequest>,
    ) -> Result<Response<Self::FetchKeyStream>, Status> {
        let request = self.admit(request)?;
        let digest = wire::digest(&request.digest, "digest")?;
        Ok(Response::new(self.keys.answer(digest, &request).await?))
    }
}

// The listener of the worker port: it accepts connections, speaks TLS where it is configured, and
// authenticates callers.
//
// TLS configurations are read again for every connection. Certificates of workers, coordinators
// and operators are accepted.
//
// A connection is unauthenticated until it has shown an accepted certificate or made an authorized
// call. Until then it has one of a few places, and only a few seconds. Unauthenticated connections
// therefore cannot take the places of workers.

/// The most open connections.
const CONNECTIONS_MAX: usize = 4096;
/// The most connections that are not authenticated yet.
const STRANGERS_MAX: usize = 512;
/// How long a connection may stay unauthenticated. A worker makes its first call at once.
const STRANGER_LIMIT: Duration = Duration::from_secs(10);

/// What is known about the other end of a connection.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    /// Whether it has shown an accepted certificate.
    is_certified: bool,
    /// Its place among the unauthenticated connections, until one of its calls is authorized.
    place: Arc<Mutex<Option<Place>>>,
}

impl Peer {
    fn is_no_stranger(&self) {
        drop(lock(&self.place).take());
    }
}

/// Authenticates callers.
#[derive(Clone)]
pub(super) struct Authenticator {
    pub(super) token: Option<ClusterToken>,
    pub(super) tls: Option<TlsMaterial>,
}

impl Authenticator {
    /// Accepts a request that carries the token, or that comes from a connection with an accepted
    /// certificate. If neither token nor TLS is configured, every request is accepted.
    pub(super) fn admit(
        &self,
        metadata: &MetadataMap,
        extensions: &Extensions,
    ) -> Result<(), Status> {
        self.judge(metadata, extensions)?;
        if let Some(peer) = extensions.get::<Peer>() {
            peer.is_no_stranger();
        }
        Ok(())
    }

    fn judge(&self, metadata: &MetadataMap, extensions: &Extensions) -> Result<(), Status> {
        if self.token.is_none() && self.tls.is_none() {
            return Ok(());
        }
        if extensions.get::<Peer>().is_some_and(|peer| peer.is_certified) {
            return Ok(());
        }
        let bearer = metadata.get("authorization").and_then(|value| value.to_str().ok());
        let bearer = bearer.and_then(|value| value.strip_prefix("Bearer "));
        match (bearer, &self.token) {
            (Some(bearer), Some(token)) if token.matches(bearer) => Ok(()),
            (Some(_), Some(_)) => Err(Status::unauthenticated(
                "this is not the cluster's token: cluster.token_file must hold the same on worker \
                 and coordinator",
            )),
            _ => Err(Status::unauthenticated(
                "this port wants the cluster's token (set cluster.token_file) or the certificate \
                 of a worker (set worker.tls_enabled, worker.cert_file, worker.key_file, \
                 worker.ca_file)",
            )),
        }
    }
}

trait Io: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// A connection that is ready for calls. It may still be unauthenticated.
pub(super) struct Accepted {
    io: Box<dyn Io>,
    peer: Peer,
    probation: Option<Probation>,
    _place: OwnedSemaphorePermit,
}

/// Ends a connection that stays unauthenticated.
struct Probation {
    sent_away: Evicted,
    /// Whether another connection has taken its place.
    is_sent_away: bool,
    time_limit: Pin<Box<Sleep>>,
}

impl Probation {
    /// Completes when the connection is authenticated, or with an error when it must be closed.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let sent_away =
            || Poll::Ready(Err(io::Error::other("the place was given to another connection")));
        if self.is_sent_away {
            return sent_away();
        }
        match Pin::new(&mut self.sent_away).poll(cx) {
            Poll::Ready(Ok(())) => {
                self.is_sent_away = true;
                sent_away()
            }
            Poll::Ready(Err(_)) => Poll::Ready(Ok(())),
            Poll::Pending => {
                let too_late =
                    || io::Error::new(io::ErrorKind::TimedOut, "no authorized call in time");
                self.time_limit.as_mut().poll(cx).map(|()| Err(too_late()))
            }
        }
    }
}

impl Accepted {
    /// Fails when the time of an unauthenticated connection is over. This must be checked before
    /// writes, too, because HTTP/2 reads nothing more from a client that does not accept its
    /// answers.
    fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if let Some(probation) = &mut self.probation
            && let Poll::Ready(ended) = probation.poll(cx)
        {
            ended?;
            self.probation = None;
        }
        Ok(())
    }
}

impl Connected for Accepted {
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer.clone()
    }
}

impl AsyncRead for Accepted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_read(cx, buf)
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(cx)?;
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

/// Accepts connections until the receiver of `out` is gone.
pub(super) async fn accept(
    listener: TcpListener,
    tls: Option<TlsMaterial>,
    out: mpsc::Sender<Accepted>,
) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let strangers = UnauthenticatedSlots::new(STRANGERS_MAX);
    loop {
        let (stream, from) = tokio::select! {
            accepted = next_connection(&listener, |error| {
                log::warn!(%error, "cannot accept a worker's connection");
            }) => accepted,
            () = out.closed() => return,
        };
        let (place, sent_away) = strangers.admit(from.ip());
        let (tls, out, places) = (tls.clone(), out.clone(), Arc::clone(&places));
        tokio::spawn(async move {
            match let_in(stream, tls, places, place, sent_away).await {
                Ok(accepted) => drop(out.send(accepted).await),
                // A flood of unauthenticated connections must not flood the log as well.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {
                    log::debug!(%from, "a connection to the worker port was displaced");
                }
                Err(error) => refused(from, &error),
            }
        });
    }
}

/// Does the TLS handshake where TLS is configured, and applies the limits for connections.
async fn let_in(
    stream: TcpStream,
    tls: Option<TlsMaterial>,
    places: Arc<Semaphore>,
    place: Place,
    mut sent_away: Evicted,
) -> io::Result<Accepted> {
    let time_limit = Box::pin(tokio::time::sleep(STRANGER_LIMIT));
    let (io, is_certified) = tokio::select! {
        greeted = tokio::time::timeout(CONNECT_LIMIT * 5, greet(stream, tls)) => greeted??,
        _ = &mut sent_away => return Err(io::ErrorKind::ConnectionAborted.into()),
    };
    let place_of_all =
        places.try_acquire_owned().map_err(|_| io::Error::other("too many connections"))?;
    let peer = Peer { is_certified, place: Arc::new(Mutex::new(Some(place))) };
    if is_certified {
        peer.is_no_stranger();
    }
    let probation = Some(Probation { sent_away, is_sent_away: false, time_limit });
    Ok(Accepted { io, peer, probation, _place: place_of_all })
}

fn refused(from: SocketAddr, error: &dyn std::fmt::Display) {
    log::info!(%from, %error, "a connection to the worker port failed");
}

/// Returns the connection, and whether it has shown an accepted certificate.
async fn greet(stream: TcpStream, tls: Option<TlsMaterial>) -> io::Result<(Box<dyn Io>, bool)> {
    stream.set_nodelay(true)?;
    let Some(tls) = tls else {
        // A client that connects and sends nothing must not keep its place forever.
        stream.peek(&mut [0]).await?;
        return Ok((Box::new(stream), false));
    };
    let stream = tokio_rustls::TlsAcceptor::from(tls.server_config()).accept(stream).await?;
    let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let admitted = [CertRole::Worker, CertRole::Coordinator, CertRole::Admin];
    let is_certified = match role_of(certificates) {
        Ok(role) => admitted.contains(&role),
        Err(error) => return Err(io::Error::other(error)),
    };
    Ok((Box::new(stream), is_certified))
}

//! The transport of a cluster: Raft's requests over TCP between processes.
//!
//! It manages the port, the connections to the other members, their authentication ([`handshake`])
//! and the limits. It decides nothing else: requests go to the node's [`PeerEndpoint`], and replies
//! go back. In reading order: `frames`, `refusal`, `handshake`, `contacts`, `lane` (outgoing
//! requests), `accept` (incoming requests).
//!
//! Each pair of members has up to four connections. Each side opens two for its own requests: one
//! for urgent messages, and one for large ones. Everything is limited: frames, connections,
//! handshakes and their duration, and requests in progress. Requests to a peer that is down fail at
//! once.

mod accept;
mod contacts;
mod frames;
mod handshake;
mod lane;
mod refusal;

pub use lane::AddressError;
pub use refusal::{Refusal, Refused};

use super::{
    Identity, NodeAssignment, PeerEndpoint, PeerReply, PeerRequest, PeerTransport, TransportError,
};
use crate::copies::{Outdated, StorageClaim};
use crate::types::{ClusterId, Member, NodeId, ProcessId, StoreId};
use contacts::Contacts;
use frames::{Failure, ToAcceptor};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use handshake::{PeerClaim, PeerValidator};
use lane::{Lane, LaneKind, Outgoing, QUEUE_MAX, Ticket};
use parking_lot::Mutex;
use refusal::Reports;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpListener};
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, io};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, timeout, timeout_at};
use zkpnet_base::net::{is_loopback, listen_addresses};
use zkpnet_base::preauth::UnauthenticatedSlots;
use zkpnet_base::tls::{ClusterToken, TlsMaterial};

/// Maximum number of connections whose other side is not authenticated yet.
const HANDSHAKES_MAX: usize = 64;
/// Maximum number of members whose first storage is remembered. No cluster has so many.
const STORES_MAX: usize = 1024;
/// How long a process at a member's address may take to identify itself.
const ANSWER_TIME_LIMIT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub struct TcpOptions {
    /// The listen address, `host:port`.
    pub listen: String,
    /// This node's name, for messages to people.
    pub name: String,
    /// A one-way digest of the data key. It is equal on all coordinators, and does not reveal the
    /// key.
    pub data_key_print: String,
    /// Certificates, if the members use TLS. Then the role in the peer's certificate is checked,
    /// and the token is not used.
    pub tls: Option<TlsMaterial>,
    /// The cluster's token. Without a token and without certificates, any process that reaches the
    /// port is accepted.
    pub token: Option<ClusterToken>,
    /// Maximum size of a message in bytes. The largest entry and the largest snapshot chunk must
    /// fit.
    pub frame_bytes_max: u32,
    /// Maximum number of connections from members.
    pub connections_max: u32,
}

impl TcpOptions {
    /// The defaults: no protection, frames of 32 MiB, 256 connections.
    #[must_use]
    pub fn new(
        listen: impl Into<String>,
        name: impl Into<String>,
        data_key_print: impl Into<String>,
    ) -> Self {
        Self {
            listen: listen.into(),
            name: name.into(),
            data_key_print: data_key_print.into(),
            tls: None,
            token: None,
            frame_bytes_max: 32 << 20,
            connections_max: 256,
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error(
    "cannot listen on {address} for the other members: {source}; set raft.raft_port to a free \
     port, or stop what uses this one"
)]
pub struct BindError {
    /// The listen address.
    pub address: String,
    pub source: io::Error,
}

/// The transport. It ends with [`PeerTransport::close`], or when the last handle is dropped.
pub struct TcpTransport {
    shared: Arc<Shared>,
    listener: Mutex<Option<TcpListener>>,
    address: SocketAddr,
}

/// The state that the connections' tasks share.
struct Shared {
    options: TcpOptions,
    /// See [`TcpTransport::follow_data_key`].
    data_key_print: OnceLock<Box<dyn Fn() -> String + Send + Sync>>,
    endpoint: Mutex<Option<PeerEndpoint>>,
    store: watch::Sender<Option<StoreId>>,
    runtime: OnceLock<Handle>,
    lanes: Mutex<BTreeMap<(NodeId, LaneKind), mpsc::Sender<Outgoing>>>,
    next_id: AtomicU64,
    seen: Mutex<BTreeMap<NodeId, StoreId>>,
    contacts: Contacts,
    refused: watch::Sender<Option<Refused>>,
    refusers: Mutex<BTreeSet<NodeId>>,
    reports: Reports,
    closing: watch::Sender<bool>,
    /// Why the port is not served any more.
    failure: watch::Sender<Option<String>>,
    preauth: UnauthenticatedSlots,
    connections: Arc<Semaphore>,
}

impl fmt::Debug for TcpTransport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TcpTransport").field("address", &self.address).finish_non_exhaustive()
    }
}

impl TcpTransport {
    /// Opens the port. Nothing is answered until Raft runs and [`Self::set_store`] was called.
    ///
    /// # Errors
    /// When the address cannot be bound.
    pub fn bind(options: TcpOptions) -> Result<Arc<Self>, BindError> {
        let failed = |source| BindError { address: options.listen.clone(), source };
        let addresses = listen_addresses(&options.listen).map_err(failed)?;
        let listener = TcpListener::bind(addresses.as_slice()).map_err(failed)?;
        listener.set_nonblocking(true).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let shared = Shared {
            data_key_print: OnceLock::new(),
            endpoint: Mutex::default(),
            store: watch::Sender::new(None),
            runtime: OnceLock::new(),
            lanes: Mutex::default(),
            next_id: AtomicU64::new(0),
            seen: Mutex::default(),
            contacts: Contacts::default(),
            refused: watch::Sender::new(None),
            refusers: Mutex::default(),
            reports: Reports::default(),
            closing: watch::Sender::new(false),
            failure: watch::Sender::new(None),
            preauth: UnauthenticatedSlots::new(HANDSHAKES_MAX),
            connections: Arc::new(Semaphore::new(options.connections_max as usize)),
            options,
        };
        Ok(Arc::new(Self {
            shared: Arc::new(shared),
            listener: Mutex::new(Some(listener)),
            address,
        }))
    }

    /// The listen address. It contains the actual port if port 0 was requested.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets this node's storage ([`RaftService::store_id`](crate::RaftService::store_id)),
    /// once it is known. From then on this node communicates with the other members.
    pub fn set_store(&self, store: StoreId) {
        self.shared.store.send_replace(Some(store));
    }

    /// Takes the digest for each handshake from `print`, instead of the options.
    pub fn follow_data_key(&self, print: impl Fn() -> String + Send + Sync + 'static) {
        self.shared.data_key_print.get_or_init(|| Box::new(print));
    }

    /// The storage that each member was first seen with since this process started. It can be
    /// recorded for a member whose storage is missing in the membership.
    #[must_use]
    pub fn seen_stores(&self) -> BTreeMap<NodeId, StoreId> {
        self.shared.seen.lock().clone()
    }

    /// The latest refusal of this node by another member. `None` after a later successful handshake
    /// with that member.
    #[must_use]
    pub fn refusals(&self) -> watch::Receiver<Option<Refused>> {
        self.shared.refused.subscribe()
    }

    /// Waits until the port cannot be served any more, and returns the reason.
    pub async fn failed(&self) -> String {
        let mut failure = self.shared.failure.subscribe();
        // `self` has the sender, so the channel stays open.
        let reason = failure.wait_for(Option::is_some).await.ok().and_then(|value| value.clone());
        format!("the Raft port has failed: {}", reason.unwrap_or_default())
    }

    /// The members that have refused this node, without a successful handshake since.
    #[must_use]
    pub fn refusers(&self) -> BTreeSet<NodeId> {
        self.shared.refusers.lock().clone()
    }

    /// Sends a request to an address instead of a member: see [`PeerTransport::call_address`]. This
    /// does not need a running Raft.
    ///
    /// # Errors
    /// When no node answers there, the two nodes do not belong together, or there is no reply
    /// within `time_limit`.
    #[allow(clippy::result_large_err)] // It returns once for each connection.
    pub async fn call_address(
        &self,
        address: &str,
        request: PeerRequest,
        time_limit: Duration,
    ) -> Result<PeerReply, AddressError> {
        lane::call(&self.shared, address.to_owned(), request, time_limit).await
    }

    /// Serves the port before Raft runs, for a process without a node id that waits until an
    /// operator has it join. Returns the leader's message. Dropping the future stops it.
    ///
    /// # Errors
    /// When the port cannot be served.
    pub async fn wait_to_join(&self, identity: Identity) -> Result<NodeAssignment, BindError> {
        let listener = self.listener.lock().as_ref().map(TcpListener::try_clone);
        let failed = |source| BindError { address: self.address.to_string(), source };
        let taken = || failed(io::Error::other("Raft serves it already"));
        let listener = listener.ok_or_else(taken)?.and_then(tokio::net::TcpListener::from_std);
        Ok(accept::wait(self.shared.clone(), listener.map_err(failed)?, identity).await)
    }
}

impl Drop for TcpTransport {
    fn drop(&mut self) {
        self.close();
    }
}

impl PeerTransport for TcpTransport {
    fn serve(&self, endpoint: PeerEndpoint) {
        *self.shared.endpoint.lock() = Some(endpoint);
        let runtime = self.shared.runtime.get_or_init(Handle::current);
        let Some(listener) = self.listener.lock().take() else { return };
        let shared = self.shared.clone();
        runtime.spawn(async move {
            tokio::select! {
                () = shared.closed() => {}
                ended = AssertUnwindSafe(listen(shared.clone(), listener)).catch_unwind() => {
                    let ended = ended.unwrap_or_else(|_| Err(io::Error::other("it panicked")));
                    shared.failure.send_replace(ended.err().map(|error| error.to_string()));
                }
            }
        });
    }

    fn call(
        &self,
        to: NodeId,
        member: &Member,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, TransportError>> {
        let shared = self.shared.clone();
        let address = member.address.clone();
        Box::pin(async move {
            let deadline = Instant::now() + time_limit;
            let unreachable = |reason: String| TransportError::Unreachable { to, reason };
            if matches!(request, PeerRequest::Secret { .. }) && !shared.is_private(&address) {
                return Err(TransportError::NotPrivate { to });
            }
            let kind = LaneKind::from_request(&request);
            let id = shared.next_id.fetch_add(1, Ordering::Relaxed);
            let message = frames::encode(
                &ToAcceptor::Request { id, request: Box::new(request) },
                shared.options.frame_bytes_max,
            );
            let frame = message
                .map_err(|error| TransportError::Failed { to, reason: error.to_string() })?;
            let lane = shared.lane(to, kind.for_bytes(frame.len()));
            let lane =
                lane.ok_or_else(|| unreachable("this node has not started, or stops".to_owned()))?;
            let (reply, received) = oneshot::channel();
            let ticket = Arc::new(Ticket::default());
            let outgoing = Outgoing { id, address, frame, ticket: ticket.clone(), reply };
            // Dropped with this future, so that a lane does not send a request whose caller has
            // gone.
            let asked = timeout_at(deadline, async {
                lane.send(outgoing).await.ok()?;
                received.await.ok()
            });
            match asked.await {
                Ok(Some(Ok(reply))) => Ok(reply),
                Ok(Some(Err(Failure::Unreachable(reason)))) => Err(unreachable(reason)),
                Ok(Some(Err(Failure::Failed(reason)))) => {
                    Err(TransportError::Failed { to, reason })
                }
                Ok(None) if ticket.give_up() => Err(unreachable("this node stops".to_owned())),
                Ok(None) => {
                    Err(TransportError::Failed { to, reason: "this node stops".to_owned() })
                }
                Err(_) if ticket.give_up() => {
                    Err(unreachable(format!("no connection within {time_limit:?}")))
                }
                Err(_) => Err(TransportError::TimedOut { to, time_limit }),
            }
        })
    }

    fn call_address(
        &self,
        address: String,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, AddressError>> {
        let shared = self.shared.clone();
        Box::pin(async move { lane::call(&shared, address, request, time_limit).await })
    }

    fn close(&self) {
        self.shared.closing.send_replace(true);
        self.listener.lock().take();
        // A lane ends when all its senders are dropped.
        self.shared.lanes.lock().clear();
        self.shared.endpoint.lock().take();
    }
}

/// Serves the port once this node's storage is known.
async fn listen(shared: Arc<Shared>, listener: TcpListener) -> io::Result<()> {
    if shared.store.subscribe().wait_for(Option::is_some).await.is_ok() {
        let listener = tokio::net::TcpListener::from_std(listener)?;
        accept::listen(shared, listener).await;
    }
    Ok(())
}

impl Shared {
    async fn closed(&self) {
        // This fails if the sender is dropped. Then the transport is closed, too.
        let _ = self.closing.subscribe().wait_for(|is_closing| *is_closing).await;
    }

    /// The queue of a lane. A lane starts with its first request.
    fn lane(self: &Arc<Self>, peer: NodeId, kind: LaneKind) -> Option<mpsc::Sender<Outgoing>> {
        let runtime = self.runtime.get()?;
        let mut lanes = self.lanes.lock();
        // This is checked under the lock that `close` takes after it has set `closing`.
        if *self.closing.borrow() {
            return None;
        }
        if lanes.get(&(peer, kind)).is_some_and(mpsc::Sender::is_closed) {
            // A lane has no state but its connection, so a new one can take its place.
            tracing::error!(%peer, "the task that sends to a member failed and is started again");
            lanes.remove(&(peer, kind));
        }
        let lane = lanes.entry((peer, kind)).or_insert_with(|| {
            let (sender, queue) = mpsc::channel(QUEUE_MAX);
            runtime.spawn(Lane { shared: self.clone(), peer, kind, queue }.run());
            sender
        });
        Some(lane.clone())
    }

    /// Whether no other machine can read what is sent to this address.
    fn is_private(&self, address: &str) -> bool {
        self.options.tls.is_some() || is_loopback(lane::host_of(address))
    }

    fn endpoint(&self) -> Option<PeerEndpoint> {
        self.endpoint.lock().clone()
    }

    /// This node's id and storage, once both are known.
    fn this_node(&self) -> Option<(NodeId, StoreId)> {
        let node = self.endpoint.lock().as_ref().map(PeerEndpoint::node)?;
        let store = *self.store.borrow();
        Some((node, store?))
    }

    fn cluster(&self) -> Option<ClusterId> {
        self.endpoint()?.handler().cluster()
    }

    fn member(&self, node: NodeId) -> Option<Member> {
        self.endpoint()?.handler().member(node)
    }

    /// The storage of a node: the one in the membership, or else the one that it was first seen
    /// with.
    fn recorded_store(&self, node: NodeId) -> Option<StoreId> {
        let recorded = self.member(node).and_then(|member| member.store);
        recorded.or_else(|| self.seen.lock().get(&node).copied())
    }

    fn validate(&self, node: Option<NodeId>, claim: &PeerClaim<'_>) -> Result<(), Refusal> {
        let cluster = self.cluster();
        let print = self.data_key_print();
        PeerValidator { node, cluster, data_key_print: &print }.validate(claim)
    }

    fn data_key_print(&self) -> String {
        self.data_key_print.get().map_or_else(|| self.options.data_key_print.clone(), |now| now())
    }

    /// The process start and the progress that this node presents to other members, once Raft runs.
    fn shown(&self) -> StorageClaim {
        self.endpoint().map(|endpoint| endpoint.handler().shown()).unwrap_or_default()
    }

    /// Checks whether a member has the newest state of its data.
    async fn recognise(
        &self,
        node: NodeId,
        store: StoreId,
        shown: StorageClaim,
    ) -> Result<(), Refusal> {
        let Some(endpoint) = self.endpoint() else { return Ok(()) };
        let outdated = |reason| Refusal::Outdated { node, reason };
        if !endpoint.handler().is_new(node, store, &shown).map_err(outdated)? {
            return Ok(());
        }
        let process = shown.start.process;
        if self.contacts.has_another(node, process).await
            || self.answers_another(node, process).await
        {
            return Err(outdated(Outdated::Running));
        }
        Ok(())
    }

    /// Records the process of a member that passed the check. This comes after the handshake,
    /// because the check may take a second. A copy that ended meanwhile must not be recorded in
    /// place of the original.
    async fn remember(
        &self,
        node: NodeId,
        store: StoreId,
        shown: StorageClaim,
    ) -> Result<(), Refusal> {
        let Some(endpoint) = self.endpoint() else { return Ok(()) };
        let remembered = endpoint.handler().remember(node, store, shown).await;
        remembered.map_err(|reason| Refusal::Outdated { node, reason })?;
        self.contacts.end_others(node, shown.start.process);
        Ok(())
    }

    /// Whether a process other than `process` answers at the member's address. The open connections
    /// do not show a node yet that was started a moment ago.
    async fn answers_another(&self, node: NodeId, process: ProcessId) -> bool {
        let Some(member) = self.member(node) else { return false };
        // Boxed, because this is a handshake within another handshake.
        let asked: BoxFuture<'_, _> = Box::pin(lane::dial_as_non_member(self, &member.address));
        let Ok(Ok((_, welcome))) = timeout(ANSWER_TIME_LIMIT, asked).await else { return false };
        let start = welcome.shown.start;
        welcome.node == node && start.number > 0 && start.process != process
    }

    /// Called when another member refuses this node.
    fn was_refused(&self, by: NodeId, refusal: Refusal) {
        if let Refusal::Outdated { reason, .. } = &refusal
            && let (Some(endpoint), Some(runtime)) = (self.endpoint(), self.runtime.get())
        {
            let reason = reason.clone();
            let text = refusal.to_string();
            runtime.spawn(
                async move { endpoint.handler().was_found_outdated(by, reason, text).await },
            );
        }
        let mut refusers = self.refusers.lock();
        if refusers.len() < STORES_MAX {
            refusers.insert(by);
        }
        drop(refusers);
        self.refused.send_replace(Some(Refused { by, refusal }));
    }

    /// Called after a successful handshake with a member.
    fn met(&self, node: NodeId, store: StoreId) {
        self.refusers.lock().remove(&node);
        self.reports.forget(&format!("node {node}"));
        self.refused
            .send_if_modified(|refused| refused.take_if(|refused| refused.by == node).is_some());
        let mut seen = self.seen.lock();
        if seen.len() < STORES_MAX || seen.contains_key(&node) {
            seen.insert(node, store);
        }
    }
}

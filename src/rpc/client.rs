//! The worker's side: it finds the leader among the coordinators, keeps one stream of orders with
//! it, and sends the session's messages.
//!
//! Only one connection is current. A call may show that its coordinator does not lead or cannot be
//! reached. The client then switches to the coordinator that this one has named, or else to the
//! next known one. The session repeats its message and thus reaches the leader. When the stream of
//! orders ends, or its connection is abandoned, the session is told to register again.
//!
//! Every call names the worker's cluster, which `own_cluster` chooses.

use super::channel::channel;
use super::own_cluster::{Discovery, OwnCluster};
use super::transfer;
use super::wire::{self, proto};
use super::{CLUSTER_KEY, LEADER_KEY, MESSAGE_BYTES_MAX, OPEN_KEY, RESTRICTED_KEY};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use proto::worker_client::WorkerClient;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::Channel;
use tonic::{Code, Request, Status, Streaming};
use zeroize::Zeroizing;
use zkpnet_actors::coordinator::circuits::{PreparationCall, PreparationReply};
use zkpnet_actors::coordinator::worker_registry::{
    Drain, FetchWitness, Heartbeat, Notice, Order, Register, Registered, Report, WorkerLink,
    WorkerStatus,
};
use zkpnet_base::client::Addresses;
use zkpnet_base::tls::{ClusterToken, TlsMaterial};
use zkpnet_ledger::{BlobId, BlobKind, Digest, Incarnation, TenantId, WorkerId};
use zkpnet_proof::circuit::Witness;
use zkpnet_store::bucket::{DownloadError, Downloader};
use zkpnet_store::{FileError, Store};
use zkpnet_worker::preparer::PreparationLink;
use zkpnet_worker::prover_pool::{CurrentCircuit, FetchError, Held, KeySource};
use zkpnet_worker::session::{CallError, Coordinator};

/// How long a registration may take. It needs a quorum.
const REGISTER_LIMIT: Duration = Duration::from_secs(5);
/// How long a heartbeat may take. It is answered from memory.
const HEARTBEAT_LIMIT: Duration = Duration::from_secs(3);
/// How long a report may take. It needs a check and a quorum.
const REPORT_LIMIT: Duration = Duration::from_secs(15);
/// How long the leader's witness may take to arrive. Most take less time to compute.
const WITNESS_LIMIT: Duration = Duration::from_secs(2);
/// How long a call about a preparation may take. After the last piece, the leader reads all points.
const PREPARE_LIMIT: Duration = Duration::from_secs(120);
/// How long a coordinator may take to begin to send a key.
const FETCH_START_LIMIT: Duration = Duration::from_secs(10);
/// How long it may take to fetch a key, with all attempts.
const FETCH_LIMIT: Duration = Duration::from_secs(120);
/// The pause before `Reregister` is sent again to a session whose queue was full.
const PUSH_PAUSE: Duration = Duration::from_millis(20);
/// How often a registered worker asks all coordinators while its cluster is in doubt.
const DISCOVERY_EVERY: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub struct ClientOptions {
    /// The worker ports of one or more coordinators, as `host:port`. The worker learns the others.
    pub coordinators: Vec<String>,
    pub token: Option<ClusterToken>,
    pub tls: Option<TlsMaterial>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    #[error("no coordinator is named: set worker.coordinator_address")]
    NoAddress,
    /// The token contains characters that no header can carry.
    #[error(
        "the cluster's token contains characters that no header can carry: use printable ASCII"
    )]
    Token,
}

/// All coordinators of a cluster, used like a single one. Clones share the connection.
#[derive(Clone)]
pub struct RemoteCoordinator(Arc<Shared>);

struct Shared {
    token: Option<ClusterToken>,
    tls: Option<TlsMaterial>,
    addresses: Mutex<Addresses>,
    cluster: Mutex<OwnCluster>,
    current: Mutex<Arc<Connection>>,
    /// Counts registrations. Only the stream of the newest one reports its end to the session.
    registrations: AtomicU64,
    /// The coordinator that sends orders.
    registered_with: watch::Sender<Option<String>>,
    /// See [`RemoteCoordinator::is_open`].
    is_open: AtomicBool,
    /// See [`RemoteCoordinator::report_keys_of`].
    held: OnceLock<watch::Receiver<Held>>,
    /// See [`RemoteCoordinator::download_with`].
    downloader: OnceLock<Downloader>,
    /// See [`RemoteCoordinator::ask_as_restricted`].
    restricted: OnceLock<WorkerId>,
    runtime: tokio::runtime::Handle,
}

/// A connection to one coordinator.
struct Connection {
    address: String,
    channel: Channel,
    /// `true` once the client has switched to another coordinator.
    left: watch::Sender<bool>,
}

impl RemoteCoordinator {
    /// Connects at the first call. Must be called within a tokio runtime.
    pub fn new(options: ClientOptions) -> Result<Self, ClientError> {
        let first = options.coordinators.first().ok_or(ClientError::NoAddress)?;
        let current = connect(first, options.tls.as_ref()).ok_or(ClientError::NoAddress)?;
        Ok(Self(Arc::new(Shared {
            token: options.token,
            tls: options.tls,
            current: Mutex::new(current),
            cluster: Mutex::new(OwnCluster::new(options.coordinators.clone())),
            addresses: Mutex::new(Addresses::new(options.coordinators)),
            registrations: AtomicU64::new(0),
            registered_with: watch::Sender::new(None),
            is_open: AtomicBool::new(false),
            held: OnceLock::new(),
            downloader: OnceLock::new(),
            restricted: OnceLock::new(),
            runtime: tokio::runtime::Handle::current(),
        })))
    }

    /// The coordinator that sends orders. `None` while the worker looks for one.
    #[must_use]
    pub fn registered_with(&self) -> Option<String> {
        self.0.registered_with.borrow().clone()
    }

    /// Whether the coordinator of the last registration has said that it requires no API keys.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.0.is_open.load(Ordering::Relaxed)
    }

    /// Reports the digests of these keys beside their circuits' names. The coordinator then knows
    /// which version of a circuit is loaded.
    pub fn report_keys_of(&self, held: watch::Receiver<Held>) {
        self.0.held.get_or_init(|| held);
    }

    /// Keeps the worker's cluster in this folder, and reads what an earlier process has left there.
    pub fn remember_cluster_in(&self, folder: &Path) {
        self.0.cluster.lock().remember_in(folder);
    }

    /// Lets coordinators send this worker to their bucket for files.
    pub fn download_with(&self, downloader: Downloader) {
        self.0.downloader.get_or_init(|| downloader);
    }

    /// Tells coordinators whose restriction decides which files they send.
    pub fn ask_as_restricted(&self, worker: WorkerId) {
        self.0.restricted.get_or_init(|| worker);
    }

    /// Asks the current coordinator for a circuit by its name. Blocks.
    pub fn find_circuit(&self, name: &str) -> Option<CurrentCircuit> {
        let mut client = client(&self.0.current.lock().channel);
        let request = self.0.request(proto::FilesRequest { name: name.to_owned() });
        let call = async { tokio::time::timeout(HEARTBEAT_LIMIT, client.files(request)).await };
        wire::circuit(self.0.runtime.block_on(call).ok()?.ok()?.get_ref())
    }

    async fn open(&self, request: &Register) -> Result<Registered, CallError> {
        let shared = &self.0;
        let asked = self.0.cluster_id();
        let message = wire::register_message(request, shared.held_digests());
        let call = async |mut client: WorkerClient<Channel>| {
            let response = client.work(shared.request(message)).await.map_err(|status| {
                if status.code() != Code::InvalidArgument || request.restriction.is_none() {
                    return status;
                }
                let hint = "upgrade the coordinators before you restrict a worker";
                Status::invalid_argument(format!("{hint}; one has said: {}", status.message()))
            })?;
            shared.is_open.store(response.metadata().contains_key(OPEN_KEY), Ordering::Relaxed);
            let mut orders = response.into_inner();
            let first = orders.message().await?.and_then(|order| order.order);
            match first {
                Some(proto::order::Order::Registered(registered)) => Ok((registered, orders)),
                _ => Err(Status::internal("the stream does not begin with a registration")),
            }
        };
        let number = shared.registrations.fetch_add(1, Ordering::SeqCst) + 1;
        let opened = shared.call(REGISTER_LIMIT, call).await;
        let (connection, (registered, orders)) = opened.inspect_err(|_| {
            shared.registered_with.send_replace(None);
        })?;
        shared.learn(asked.as_deref(), registered.coordinators);
        shared.registered_with.send_replace(Some(connection.address.clone()));
        tracing::info!(coordinator = connection.address, "takes orders");
        let reader = Arc::clone(shared).read(connection, orders, Arc::clone(&request.link), number);
        let watcher = Arc::clone(shared).watch_cluster();
        shared.runtime.spawn(async {
            tokio::select! {
                () = reader => {}
                () = watcher => {}
            }
        });
        Ok(Registered {
            incarnation: Incarnation(registered.incarnation),
            lease: Duration::from_millis(registered.lease_ms.max(1)),
        })
    }

    /// Begins to fetch a blob.
    async fn chunks(
        &self,
        address: &str,
        request: proto::FetchKeyRequest,
    ) -> Result<Streaming<proto::KeyPiece>, FetchError> {
        let failed = |reason: &str| FetchError::Unreachable(reason.to_owned());
        let connection = connect(address, self.0.tls.as_ref());
        let connection = connection.ok_or_else(|| failed("not an address"))?;
        let request = self.0.request(request);
        // A coordinator that hangs must not use up the time in which another one could send the
        // key.
        let mut client = client(&connection.channel);
        let chunks = tokio::time::timeout(FETCH_START_LIMIT, client.fetch_key(request)).await;
        let chunks = chunks.map_err(|_| failed("no answer in time"))?;
        Ok(chunks.map_err(|status| transfer::failure(&status))?.into_inner())
    }

    /// Fetches a blob from one coordinator, or the rest of it. If the coordinator names a URL that
    /// does not work, it is asked for the bytes.
    async fn fetch_into(&self, address: &str, id: BlobId, store: &Store) -> Result<(), FetchError> {
        let received = || store.received(id.digest, TenantId::DEFAULT);
        let fetch = async |accepts_url, url_had_other_content| -> Result<_, FetchError> {
            let digest = id.digest.0.to_vec();
            let offset = received();
            let request = proto::FetchKeyRequest {
                digest,
                offset,
                accepts_url,
                url_had_other_content,
                accepts_bare_key: true,
            };
            transfer::collect_into(self.chunks(address, request).await?, id, store).await
        };
        let fetch = async |accepts_url, was_wrong| {
            let offset = received();
            match fetch(accepts_url, was_wrong).await {
                // The store has discarded the blob. The wrong bytes may be another sender's.
                Err(FetchError::Source(_)) if offset > 0 && received() == 0 => {
                    fetch(accepts_url, false).await
                }
                fetched => fetched,
            }
        };
        let downloader = self.0.downloader.get();
        let downloader =
            downloader.filter(|downloader| id.kind == BlobKind::File && !downloader.is_paused());
        let Some(url) = fetch(downloader.is_some(), false).await? else { return Ok(()) };
        let unasked = || FetchError::Source("it sent a URL instead of the file".to_owned());
        let Err(error) = downloader.ok_or_else(unasked)?.download(&url, id, store).await else {
            return Ok(());
        };
        let was_wrong = match error {
            DownloadError::Store(error @ (FileError::NoSpace { .. } | FileError::Io { .. })) => {
                return Err(error.into());
            }
            DownloadError::Store(FileError::OtherContent { .. } | FileError::Size(_)) => true,
            _ => false,
        };
        tracing::warn!(file = %id.digest, %error, "the bucket did not send a file; asks a coordinator");
        fetch(false, was_wrong).await?.map_or(Ok(()), |_| Err(unasked()))
    }

    /// Tries the coordinators in turn, unless this worker's disk is at fault.
    async fn fetch_from_any<T>(
        &self,
        digest: Digest,
        fetch: impl AsyncFn(&str) -> Result<T, FetchError>,
    ) -> Result<T, FetchError> {
        let current = self.0.current.lock().address.clone();
        let others =
            self.0.addresses.lock().all().into_iter().filter(|address| *address != current);
        let mut failures = Vec::new();
        let mut have_all_answered = true;
        for address in std::iter::once(current.clone()).chain(others) {
            let fetched = fetch(&address).await;
            have_all_answered &= !matches!(fetched, Err(FetchError::Unreachable(_)));
            match fetched {
                Err(FetchError::Source(error) | FetchError::Unreachable(error)) => {
                    tracing::warn!(file = %digest, %address, error, "a coordinator did not send a file");
                    // Clients see this text, so it has no addresses.
                    failures.extend((!failures.contains(&error)).then_some(error));
                }
                settled => return settled,
            }
        }
        let failures = failures.join("; ");
        let kind = if have_all_answered { FetchError::Source } else { FetchError::Unreachable };
        Err(kind(format!("no coordinator could send the file: {failures}")))
    }
}

fn connect(address: &str, tls: Option<&TlsMaterial>) -> Option<Arc<Connection>> {
    let channel = channel(address, None, tls.cloned()).ok()?;
    Some(Arc::new(Connection {
        address: address.to_owned(),
        channel,
        left: watch::Sender::new(false),
    }))
}

fn client(channel: &Channel) -> WorkerClient<Channel> {
    WorkerClient::new(channel.clone())
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

impl Shared {
    fn held_digests(&self) -> Vec<Vec<u8>> {
        let Some(held) = self.held.get() else { return Vec::new() };
        let keys: BTreeSet<Digest> = held.borrow().names.values().flatten().copied().collect();
        keys.iter().map(|key| key.0.to_vec()).collect()
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(token) = self.token.iter().flat_map(ClusterToken::current).next() {
            let text = Zeroizing::new(format!("Bearer {}", token.expose()));
            // A token has only characters that a header can carry.
            if let Ok(mut value) = text.parse::<MetadataValue<Ascii>>() {
                value.set_sensitive(true);
                request.metadata_mut().insert("authorization", value);
            }
        }
        if let Some(id) = self.cluster_id().and_then(|id| id.parse().ok()) {
            request.metadata_mut().insert(CLUSTER_KEY, id);
        }
        if let Some(name) = self.restricted.get().and_then(|name| name.as_str().parse().ok()) {
            request.metadata_mut().insert(RESTRICTED_KEY, name);
        }
        request
    }

    fn cluster_id(&self) -> Option<String> {
        self.cluster.lock().id().map(str::to_owned)
    }

    /// Takes the addresses in a reply, unless the worker has left the cluster that it has `asked`.
    fn learn(&self, asked: Option<&str>, coordinators: Vec<String>) {
        let mut cluster = self.cluster.lock();
        if cluster.id() == asked {
            cluster.note_members(&coordinators);
            self.addresses.lock().learn(coordinators);
        }
    }

    /// Asks all coordinators for their cluster, and chooses the worker's.
    async fn discovery(&self) {
        let ask = |address: &str, socket| {
            let channel = channel(address, Some(socket), self.tls.clone());
            let request = self.request(proto::ClusterRequest {});
            async move { Some(client(&channel.ok()?).cluster(request).await.ok()?.into_inner()) }
        };
        let addresses = self.cluster.lock().addresses();
        let discovery = Discovery::take(&addresses, ask).await;
        let members = self.cluster.lock().choose(&discovery);
        self.addresses.lock().learn(members);
    }

    /// Runs beside a stream of orders. If it chooses another cluster, the next heartbeat is
    /// refused, which ends the stream.
    async fn watch_cluster(self: Arc<Self>) {
        loop {
            let save = self.cluster.lock().unsaved();
            if let Some(save) = save {
                // It logs its own failure.
                let _ = tokio::task::spawn_blocking(save).await;
            }
            tokio::time::sleep(DISCOVERY_EVERY).await;
            if self.cluster.lock().is_in_doubt() {
                self.discovery().await;
            }
        }
    }

    /// Calls the current coordinator. If that does not lead or cannot be reached, this switches to
    /// another one.
    async fn call<T>(
        &self,
        limit: Duration,
        call: impl AsyncFnOnce(WorkerClient<Channel>) -> Result<T, Status>,
    ) -> Result<(Arc<Connection>, T), CallError> {
        let connection = Arc::clone(&self.current.lock());
        let mut left = connection.left.subscribe();
        let status = tokio::select! {
            called = tokio::time::timeout(
                limit,
                call(client(&connection.channel)),
            ) => match called {
                Ok(Ok(reply)) => return Ok((connection, reply)),
                Ok(Err(status)) => status,
                Err(_) => Status::deadline_exceeded("no answer in time"),
            },
            // Another call has found that this is the wrong coordinator, so there is no use in
            // waiting for it.
            _ = left.wait_for(|left| *left) => Status::unavailable("left for another coordinator"),
        };
        let text = format!("{}: {}", connection.address, status.message());
        Err(match status.code() {
            Code::NotFound => CallError::UnknownWorker,
            Code::AlreadyExists => CallError::NameInUse(status.message().to_owned()),
            Code::Aborted | Code::InvalidArgument => {
                CallError::Refused(status.message().to_owned())
            }
            // The coordinator is busy, or the outcome is unknown. The retry must go to the same
            // coordinator.
            Code::ResourceExhausted => CallError::Unavailable(text),
            _ => {
                if status.metadata().contains_key(CLUSTER_KEY) {
                    self.cluster.lock().note_foreign_cluster();
                }
                let named = status.metadata().get(LEADER_KEY).and_then(|value| value.to_str().ok());
                self.leave(&connection, named.map(str::to_owned));
                CallError::Unavailable(text)
            }
        })
    }

    /// Switches away from a coordinator, unless another call has already done so.
    fn leave(&self, connection: &Arc<Connection>, named: Option<String>) {
        let mut current = self.current.lock();
        if Arc::ptr_eq(&current, connection) {
            let next = self.addresses.lock().after(&connection.address, named);
            if let Some(next) = next.and_then(|next| connect(&next, self.tls.as_ref())) {
                *current = next;
            }
        }
        drop(current);
        connection.left.send_replace(true);
    }

    /// Passes on the orders of a stream until it ends. Then the session must register again.
    async fn read(
        self: Arc<Self>,
        connection: Arc<Connection>,
        mut orders: Streaming<proto::Order>,
        link: WorkerLink,
        number: u64,
    ) {
        let mut left = connection.left.subscribe();
        loop {
            let message = tokio::select! {
                message = orders.message() => message,
                _ = left.wait_for(|left| *left) => break,
            };
            match message.map(|message| message.map(wire::order)) {
                Ok(Some(Ok(Some(Order::Reregister)))) | Ok(None) => break,
                Ok(Some(Ok(Some(order)))) => {
                    if let Err(error) = link.push(order) {
                        // The worker's heartbeats will not mention this lease, so the coordinator
                        // gives the task to another worker.
                        tracing::warn!(%error, "an order could not be accepted");
                    }
                }
                Ok(Some(Ok(None))) => {
                    tracing::debug!("an order of a kind that this version does not know")
                }
                Ok(Some(Err(error))) => {
                    tracing::error!(error = error.message(), "an order is not readable")
                }
                Err(status) => {
                    tracing::info!(
                        coordinator = connection.address,
                        error = status.message(),
                        "lost"
                    );
                    break;
                }
            }
        }
        while self.registrations.load(Ordering::SeqCst) == number {
            self.registered_with.send_replace(None);
            match link.push(Order::Reregister) {
                Ok(()) => return,
                Err(_) => tokio::time::sleep(PUSH_PAUSE).await,
            }
        }
    }
}

impl Coordinator for RemoteCoordinator {
    fn register(&self, request: Register) -> BoxFuture<'_, Result<Registered, CallError>> {
        Box::pin(async move {
            if self.0.cluster.lock().needs_discovery() {
                self.0.discovery().await;
            }
            let refusal = self.0.cluster.lock().refusal().map(CallError::Refused);
            if let Some(refusal) = refusal.clone().filter(|_| self.0.cluster_id().is_none()) {
                return Err(refusal);
            }
            // Each failure switches to another coordinator, so that all are tried before the
            // session pauses.
            let mut untried = self.0.addresses.lock().all();
            let rounds = untried.len();
            for round in 0..2 * rounds {
                let current = Arc::clone(&self.0.current.lock());
                if round < rounds {
                    untried.retain(|address| *address != current.address);
                } else {
                    // A follower that names a dead leader would keep the worker between the two.
                    let Some(next) = untried.pop() else { break };
                    if next != current.address {
                        self.0.leave(&current, Some(next));
                    }
                }
                match self.open(&request).await {
                    Err(CallError::Unavailable(error)) => {
                        tracing::debug!(error, "asks the next coordinator")
                    }
                    settled => return settled,
                }
            }
            self.open(&request).await.map_err(|error| {
                // The other cluster may be gone by now.
                refusal.filter(|_| self.0.cluster.lock().needs_discovery()).unwrap_or(error)
            })
        })
    }

    fn heartbeat(&self, heartbeat: Heartbeat) -> BoxFuture<'_, Result<WorkerStatus, CallError>> {
        Box::pin(async move {
            if self.0.registered_with.borrow().is_none() {
                return Err(CallError::UnknownWorker);
            }
            let asked = self.0.cluster_id();
            let message =
                self.0.request(wire::heartbeat_message(&heartbeat, self.0.held_digests()));
            let call = async |mut client: WorkerClient<Channel>| client.heartbeat(message).await;
            let (_, reply) = self.0.call(HEARTBEAT_LIMIT, call).await?;
            let reply = reply.into_inner();
            let status = wire::status(reply.standing());
            self.0.learn(asked.as_deref(), reply.coordinators);
            Ok(status)
        })
    }

    fn report(&self, report: Report) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move {
            let message = self.0.request(wire::report_message(&report));
            let call = async |mut client: WorkerClient<Channel>| client.report(message).await;
            self.0.call(REPORT_LIMIT, call).await.map(|_| ())
        })
    }

    fn witness(&self, request: FetchWitness) -> BoxFuture<'_, Option<Arc<Witness>>> {
        // A failure is no reason to leave the coordinator.
        let mut client = client(&self.0.current.lock().channel);
        let message = self.0.request(wire::witness::request_message(&request));
        let fetch = async move {
            wire::witness::collect(client.fetch_witness(message).await.ok()?.into_inner()).await
        };
        Box::pin(async move {
            let witness = tokio::time::timeout(WITNESS_LIMIT, fetch).await.ok().flatten();
            if witness.is_none() {
                tracing::info!(task = %request.task, "computes a witness that the leader did not send in time");
            }
            witness
        })
    }

    fn drain(&self, drain: Drain) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move {
            let message = self.0.request(proto::DrainRequest {
                worker: drain.worker.as_str().to_owned(),
                incarnation: drain.incarnation.0,
                session: drain.session,
                left_ms: match drain.notice {
                    Notice::Within(left) => Some(zkpnet_base::common::millis(left)),
                    Notice::Unknown | Notice::Gone => None,
                },
                is_gone: drain.notice == Notice::Gone,
            });
            let call = async |mut client: WorkerClient<Channel>| client.drain(message).await;
            self.0.call(REGISTER_LIMIT, call).await.map(|_| ())
        })
    }
}

impl PreparationLink for RemoteCoordinator {
    fn call(&self, call: PreparationCall) -> BoxFuture<'_, Option<PreparationReply>> {
        // The session finds the leader.
        let mut client = client(&self.0.current.lock().channel);
        let request = self.0.request(wire::preparation::call_message(call));
        Box::pin(async move {
            let reply = tokio::time::timeout(PREPARE_LIMIT, client.prepare(request)).await;
            wire::preparation::reply(reply.ok()?.ok()?.get_ref())
        })
    }
}

impl KeySource for RemoteCoordinator {
    fn fetch(&self, id: BlobId, store: &Store) -> Result<(), FetchError> {
        let from = async |address: &str| self.fetch_into(address, id, store).await;
        // Each piece has a time limit, so a large file may take long.
        self.0.runtime.block_on(self.fetch_from_any(id.digest, from))
    }

    fn fetch_without_disk(&self, key: Digest) -> Result<Vec<u8>, FetchError> {
        let from = async |address: &str| -> Result<Vec<u8>, FetchError> {
            let request = proto::FetchKeyRequest {
                digest: key.0.to_vec(),
                accepts_bare_key: true,
                ..Default::default()
            };
            transfer::collect(self.chunks(address, request).await?).await
        };
        let fetch =
            async { tokio::time::timeout(FETCH_LIMIT, self.fetch_from_any(key, from)).await };
        let late = |_| FetchError::Unreachable("the key did not come in time".to_owned());
        self.0.runtime.block_on(fetch).map_err(late)?
    }
}

//! The two directions between openraft and the other members: openraft's requests to them, and
//! their requests to this node.
//!
//! Requests go over a [`PeerTransport`]: one link per peer, with openraft's types and time limits.
//! One time limit is handled differently. openraft waits for the reply to entries only as long as
//! for the reply to a heartbeat, however large the entries are. Then it sends the same entries
//! again, and sends no heartbeat meanwhile. On a slow network no reply would ever arrive in time.
//! So a [`Link`] remembers entries that are in flight. When openraft sends the same ones again, the
//! link continues to wait for their reply, and sends heartbeats to the follower meanwhile.

use super::copies::{Outdated, Shown};
use super::elections::{Mute, may_be_elected};
use super::local_node::LocalNode;
use super::log::LogView;
use super::transport::{
    Identity, KeyReply, NodeAssignment, PeerHandler, PeerReply, PeerRequest, PeerTransport,
    TransportError,
};
use super::types::{ClusterId, LogId, Member, NodeId, StoreId, TypeConfig};
use super::{membership, service};
use futures_util::future::BoxFuture;
use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Timeout, Unreachable,
};
use openraft::network::snapshot_transport::{Chunked, SnapshotTransport as _};
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetwork};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{RaftNetworkFactory, Snapshot, Vote};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use zkpnet_base::common::lock;
use zkpnet_base::log;

type CallError<E = openraft::error::Infallible> = RPCError<NodeId, Member, RaftError<NodeId, E>>;
type CallResult = Result<PeerReply, TransportError>;

/// Additional time for each byte of entries. It suffices on a network of 8 Mbit/s.
const PER_BYTE: Duration = Duration::from_micros(1);
/// Maximum additional time for entries. The transport gives up a message that takes longer.
const ENTRIES_LIMIT_MAX: Duration = Duration::from_secs(30);

/// Creates the links to the peers.
pub(super) struct Links {
    pub(super) node: NodeId,
    pub(super) transport: Arc<dyn PeerTransport>,
    /// Knows the size of entries.
    pub(super) log: LogView,
    /// The pause before an unreachable peer is tried again.
    pub(super) retry_pause: Duration,
    /// Whether this leader must not send heartbeats. See [`super::elections`].
    pub(super) mute: Mute,
}

impl RaftNetworkFactory<TypeConfig> for Links {
    type Network = Link;

    async fn new_client(&mut self, target: NodeId, node: &Member) -> Link {
        let way = PeerClient {
            node: self.node,
            target,
            member: node.clone(),
            transport: self.transport.clone(),
            mute: self.mute.clone(),
        };
        Link {
            way,
            log: self.log.clone(),
            retry_pause: self.retry_pause,
            sending: None,
            slowness: 1,
        }
    }
}

/// The link to one peer.
pub(super) struct Link {
    way: PeerClient,
    log: LogView,
    retry_pause: Duration,
    /// Entries that were sent and not answered yet.
    sending: Option<Sending>,
    /// Multiplier for [`PER_BYTE`]. It is doubled whenever the reply to entries came too late.
    slowness: u32,
}

/// Entries in flight.
struct Sending {
    vote: Vote<NodeId>,
    after: Option<LogId>,
    last: LogId,
    /// Only makes the link `Sync`, as openraft requires. The mutex is never locked.
    reply: Mutex<BoxFuture<'static, CallResult>>,
}

impl Sending {
    /// Whether these entries are the first ones, or all, of those that `request` contains.
    fn begins(&self, request: &AppendEntriesRequest<TypeConfig>, last: LogId) -> bool {
        self.vote == request.vote && self.after == request.prev_log_id && self.last <= last
    }

    fn reply(&mut self) -> &mut BoxFuture<'static, CallResult> {
        self.reply.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The result of waiting for the reply to entries.
enum Waited {
    Answered(CallResult),
    /// No reply yet, but the reply to a heartbeat that was sent after the entries.
    Heard(AppendEntriesResponse<NodeId>),
}

/// Sends requests to one peer.
struct PeerClient {
    node: NodeId,
    target: NodeId,
    member: Member,
    transport: Arc<dyn PeerTransport>,
    mute: Mute,
}

impl PeerClient {
    fn call(&self, request: PeerRequest, limit: Duration) -> BoxFuture<'static, CallResult> {
        // Requests for votes are still sent. `elections` decides separately whether this node
        // starts an election.
        if self.mute.is_on() && !matches!(request, PeerRequest::Vote(_)) {
            let reason = "this leader has no majority and sends nothing".to_owned();
            return Box::pin(std::future::ready(Err(TransportError::Unreachable {
                to: self.target,
                reason,
            })));
        }
        self.transport.call(self.target, &self.member, request, limit)
    }

    fn error<E: std::error::Error>(&self, kind: RPCTypes, error: &TransportError) -> CallError<E> {
        match error {
            TransportError::Unreachable { .. } => RPCError::Unreachable(Unreachable::new(error)),
            TransportError::TimedOut { time_limit, .. } => RPCError::Timeout(Timeout {
                action: kind,
                id: self.node,
                target: self.target,
                timeout: *time_limit,
            }),
            TransportError::Failed { .. } => RPCError::Network(NetworkError::new(error)),
        }
    }

    fn mismatched<E: std::error::Error>(&self) -> CallError<E> {
        let reason = "it answered another kind of request".to_owned();
        RPCError::Network(NetworkError::new(&TransportError::Failed { to: self.target, reason }))
    }

    #[allow(clippy::result_large_err)] // The size is that of openraft's own error.
    fn appended(&self, result: CallResult) -> Result<AppendEntriesResponse<NodeId>, CallError> {
        match result {
            Ok(PeerReply::AppendEntries(reply)) => Ok(reply),
            Ok(_) => Err(self.mismatched()),
            Err(error) => Err(self.error(RPCTypes::AppendEntries, &error)),
        }
    }

    /// Waits for the reply to entries. Sends a heartbeat if half of `limit` has passed without one.
    async fn wait(
        &self,
        sending: &mut Sending,
        heartbeat: AppendEntriesRequest<TypeConfig>,
        limit: Duration,
    ) -> Waited {
        if let Ok(answer) = tokio::time::timeout(limit / 2, sending.reply()).await {
            return Waited::Answered(answer);
        }
        if heartbeat.prev_log_id.is_none() {
            // openraft has no reply that means "the peer is alive, but has no entries yet".
            return Waited::Answered(sending.reply().await);
        }
        let heard = tokio::select! {
            answer = sending.reply() => return Waited::Answered(answer),
            heard = self.call(PeerRequest::AppendEntries(heartbeat), limit) => heard,
        };
        match heard {
            Ok(PeerReply::AppendEntries(heard)) => Waited::Heard(heard),
            // On a slow network the reply to a heartbeat may be late, too.
            Ok(_) | Err(_) => Waited::Answered(sending.reply().await),
        }
    }
}

impl Link {
    /// Sends entries, or continues to wait for the reply to entries in flight. openraft drops this
    /// future when its time limit expires. The entries stay in flight.
    async fn send(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        last: LogId,
        limit: Duration,
    ) -> Result<AppendEntriesResponse<NodeId>, CallError> {
        let (vote, after) = (request.vote, request.prev_log_id);
        let heartbeat = AppendEntriesRequest {
            vote,
            prev_log_id: after,
            leader_commit: request.leader_commit,
            entries: Vec::new(),
        };
        self.sending.take_if(|sending| !sending.begins(&request, last));
        let entries_limit = limit + self.more_for(after, last);
        let (way, sending) = (&self.way, &mut self.sending);
        let sending = sending.get_or_insert_with(|| {
            let reply = way.call(PeerRequest::AppendEntries(request), entries_limit);
            Sending { vote, after, last, reply: Mutex::new(reply) }
        });
        let sent = sending.last;
        let waited = way.wait(sending, heartbeat, limit).await;
        if matches!(waited, Waited::Heard(AppendEntriesResponse::Success)) {
            // The follower's log matches up to where the entries begin. openraft takes this reply
            // for a sign of life, and sends the entries again.
            return Ok(AppendEntriesResponse::PartialSuccess(after));
        }
        self.sending = None;
        match waited {
            Waited::Heard(refusal) => Ok(refusal),
            Waited::Answered(Err(error)) => {
                if matches!(error, TransportError::TimedOut { .. }) {
                    self.slowness = self.slowness.saturating_mul(2);
                }
                Err(self.way.error(RPCTypes::AppendEntries, &error))
            }
            Waited::Answered(answer) => match self.way.appended(answer)? {
                AppendEntriesResponse::Success if sent < last => {
                    Ok(AppendEntriesResponse::PartialSuccess(Some(sent)))
                }
                reply => Ok(reply),
            },
        }
    }

    /// The additional time for these entries.
    fn more_for(&self, after: Option<LogId>, last: LogId) -> Duration {
        let (from, to) = (after.map(|id| id.index), Some(last.index));
        let bytes = self.log.bytes_after(from).saturating_sub(self.log.bytes_after(to));
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        PER_BYTE.saturating_mul(bytes).saturating_mul(self.slowness).min(ENTRIES_LIMIT_MAX)
    }
}

impl RaftNetwork<TypeConfig> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<NodeId>, CallError> {
        if let Some(last) = request.entries.last().map(|entry| entry.log_id) {
            return self.send(request, last, option.hard_ttl()).await;
        }
        let heard = self.way.call(PeerRequest::AppendEntries(request), option.hard_ttl()).await;
        self.way.appended(heard)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<InstallSnapshotResponse<NodeId>, CallError<InstallSnapshotError>> {
        match self.way.call(PeerRequest::InstallSnapshot(request), option.hard_ttl()).await {
            Ok(PeerReply::InstallSnapshot(Ok(reply))) => Ok(reply),
            Ok(PeerReply::InstallSnapshot(Err(error))) => Err(RPCError::RemoteError(
                RemoteError::new(self.way.target, RaftError::APIError(error)),
            )),
            Ok(_) => Err(self.way.mismatched()),
            Err(error) => Err(self.way.error(RPCTypes::InstallSnapshot, &error)),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<NodeId>,
        option: RPCOption,
    ) -> Result<VoteResponse<NodeId>, CallError> {
        match self.way.call(PeerRequest::Vote(request), option.hard_ttl()).await {
            Ok(PeerReply::Vote(reply)) => Ok(reply),
            Ok(_) => Err(self.way.mismatched()),
            Err(error) => Err(self.way.error(RPCTypes::Vote, &error)),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(self.retry_pause))
    }
}

// Handles the requests of the other members to this node. It refuses:
//
// - a vote for a candidate that was removed from the cluster, because a node that has not yet
//   learnt of its removal must not disturb the leader;
// - a leadership transfer by a node that does not lead;
// - a snapshot that is damaged or exceeds the limit.

impl PeerHandler for LocalNode {
    fn node(&self) -> NodeId {
        self.node
    }

    fn member(&self, id: NodeId) -> Option<Member> {
        self.membership().1.remove(&id)
    }

    fn cluster(&self) -> Option<ClusterId> {
        self.membership().1.into_values().find_map(|member| member.cluster)
    }

    fn handle(
        &self,
        from: Option<NodeId>,
        request: PeerRequest,
    ) -> BoxFuture<'_, Result<PeerReply, TransportError>> {
        Box::pin(self.answer(from, request))
    }

    fn shown(&self) -> Shown {
        self.stores.log.shown()
    }

    fn is_new(&self, node: NodeId, store: StoreId, shown: &Shown) -> Result<bool, Outdated> {
        membership::is_new(self, node, store, shown)
    }

    fn remember(
        &self,
        node: NodeId,
        store: StoreId,
        shown: Shown,
    ) -> BoxFuture<'_, Result<(), Outdated>> {
        Box::pin(membership::remember(self, node, store, shown))
    }

    fn was_found_outdated(
        &self,
        by: NodeId,
        reason: Outdated,
        refusal: String,
    ) -> BoxFuture<'_, ()> {
        Box::pin(membership::was_found_outdated(self, by, reason, refusal))
    }
}

impl LocalNode {
    async fn answer(
        &self,
        from: Option<NodeId>,
        request: PeerRequest,
    ) -> Result<PeerReply, TransportError> {
        if from.is_some() {
            // Members connect only to a recorded address, or to one that an operator has named.
            self.addresses.end_waiting();
        }
        match request {
            PeerRequest::AppendEntries(request) => self.append(request).await,
            PeerRequest::Vote(request) => self.vote(request).await,
            PeerRequest::InstallSnapshot(request) => self.install(request).await,
            PeerRequest::Probe(probe) => {
                self.elections.hangs.note_probe(from, &probe.sender);
                let asked = probe.state_hash_at;
                let hash = asked.and_then(|index| self.stores.ledger.state_hash_at(index));
                Ok(PeerReply::Probe(Box::new(self.report()), hash))
            }
            PeerRequest::TakeOver { term } => {
                Ok(PeerReply::TakeOver(self.elections.take_over(from, term).await))
            }
            PeerRequest::ReadIndex => Ok(PeerReply::ReadIndex(service::read_index(self).await)),
            PeerRequest::SignOut { key, ends_at } => {
                Ok(PeerReply::SignedOut(service::sign_out(self, from, key, ends_at).await))
            }
            PeerRequest::Key(request) => {
                let Some(from) = from else {
                    return Err(self.refused("only members may request keys"));
                };
                let handler = lock(&self.key_handler).clone();
                Ok(PeerReply::Key(match handler {
                    Some(handler) => handler.answer(from, request).await,
                    None => KeyReply::Unavailable("this node keeps no keys".to_owned()),
                }))
            }
            PeerRequest::Identify => Ok(PeerReply::Identity(Box::new(self.identity()))),
            PeerRequest::Assign(assignment) => Ok(PeerReply::Assigned(self.confirm(&assignment))),
            PeerRequest::Introduce(members) => Ok(membership::introduce(self, members).await),
            PeerRequest::Join(request) => {
                Ok(PeerReply::Join(membership::handle_request(self, request).await))
            }
        }
    }

    /// Identifies this node to a member that is to add or move the process at this address.
    fn identity(&self) -> Identity {
        let recorded = || self.member(self.node).map(|own| own.address);
        Identity {
            name: lock(&self.about).name.clone(),
            address: self.addresses.advertised().or_else(recorded).unwrap_or_default(),
            store: self.stores.log.store_id(),
            node: Some(self.node),
            cluster: self.stores.log.cluster(),
        }
    }

    /// A process receives its node id once, before Raft runs. Receiving the same id again is
    /// harmless. Another id is an error.
    fn confirm(&self, assignment: &NodeAssignment) -> Result<(), String> {
        let own = self.node;
        if assignment.node == own && assignment.store == self.stores.log.store_id() {
            return Ok(());
        }
        Err(format!("this is node {own}"))
    }

    async fn append(
        &self,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> Result<PeerReply, TransportError> {
        // An uncommitted vote comes from a candidate, or from a leader that transfers its
        // leadership. It does not show that a leader is active.
        let is_leaders = request.vote.committed;
        let reply =
            self.raft.append_entries(request).await.map_err(|error| self.stopped(&error))?;
        // A leader's message counts even if its entries do not fit the log. Only `HigherVote` means
        // that the sender's term is over.
        if is_leaders && !matches!(reply, AppendEntriesResponse::HigherVote(_)) {
            self.elections.note_leader();
        }
        Ok(PeerReply::AppendEntries(reply))
    }

    async fn vote(&self, request: VoteRequest<NodeId>) -> Result<PeerReply, TransportError> {
        if !may_be_elected(&self.newest_membership(), &request) {
            return Err(self.refused("only a member may start an election"));
        }
        let reply = self.raft.vote(request).await;
        reply.map(PeerReply::Vote).map_err(|error| self.stopped(&error))
    }

    async fn install(
        &self,
        request: InstallSnapshotRequest<TypeConfig>,
    ) -> Result<PeerReply, TransportError> {
        let bytes_max = self.snapshot_bytes_max;
        let end = request.offset.saturating_add(request.data.len() as u64);
        if end > bytes_max {
            return Err(
                self.refused(&format!("a snapshot of more than {bytes_max} bytes is refused"))
            );
        }
        let vote = request.vote;
        let own = self.raft.with_raft_state(|state| *state.vote_ref()).await;
        let own = own.map_err(|error| self.stopped(&error))?;
        let reply = |vote| Ok(PeerReply::InstallSnapshot(Ok(InstallSnapshotResponse { vote })));
        if vote < own {
            return reply(own);
        }
        // Held until the snapshot is installed, so that only one snapshot is received at a time.
        let mut receiving = self.receiving.lock().await;
        let received = match Chunked::receive_snapshot(&mut *receiving, &self.raft, request).await {
            Ok(received) => received,
            Err(RaftError::APIError(error)) => return Ok(PeerReply::InstallSnapshot(Err(error))),
            Err(error @ RaftError::Fatal(_)) => return Err(self.stopped(&error)),
        };
        let Some(Snapshot { meta, snapshot }) = received else { return reply(own) };
        // openraft drops the log that a snapshot replaces as soon as it learns of the snapshot,
        // while the installation is still running. So the snapshot is written to disk first.
        // Otherwise a crash in between would lose both.
        let published = self.stores.ledger.publish(meta, snapshot.into_std().await).await;
        let (meta, file) = published.map_err(|error| {
            log::warn!(%error, "a snapshot from the leader is refused");
            self.refused(&error.to_string())
        })?;
        let snapshot = Snapshot { meta, snapshot: Box::new(tokio::fs::File::from_std(file)) };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        reply(installed.map_err(|error| self.stopped(&error))?.vote)
    }

    fn stopped(&self, error: &dyn std::error::Error) -> TransportError {
        TransportError::Unreachable { to: self.node, reason: error.to_string() }
    }

    fn refused(&self, reason: &str) -> TransportError {
        TransportError::Failed { to: self.node, reason: reason.to_owned() }
    }
}

//! The two directions between openraft and the other members: openraft's requests to them, and
//! their requests to this node.
//!
//! Requests go over a [`PeerTransport`]: one link per peer, with openraft's types and time limits.
//! One time limit is handled differently. openraft waits for the reply to entries only as long as
//! for the reply to a heartbeat, however large the entries are. Then it sends the same entries
//! again, and sends no heartbeat meanwhile. On a slow network no reply would ever arrive in time.
//! So a [`Link`] remembers entries that are in flight. When openraft sends the same ones again, the
//! link continues to wait for their reply, and sends heartbeats to the follower meanwhile.
//!
//! A member answers the last chunk of a snapshot when it has installed it. Until then it regularly
//! answers [`STILL_INSTALLING`], and the link asks again. openraft would send the snapshot again.

mod incoming;

use super::elections::Mute;
use super::log::LogView;
use super::transport::{PeerReply, PeerRequest, PeerTransport, TransportError};
use super::types::{LogId, Member, NodeId, TypeConfig};
use futures_util::future::BoxFuture;
use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Timeout, Unreachable,
};
use openraft::network::{Backoff, RPCOption, RPCTypes, RaftNetwork};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{RaftNetworkFactory, Vote};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

type CallError<E = openraft::error::Infallible> = RPCError<NodeId, Member, RaftError<NodeId, E>>;
type CallResult = Result<PeerReply, TransportError>;

/// Additional time for each byte of entries. It suffices on a network of 8 Mbit/s.
const PER_BYTE: Duration = Duration::from_micros(1);
/// Maximum additional time for entries. The transport gives up a message that takes longer.
const ENTRIES_LIMIT_MAX: Duration = Duration::from_secs(30);

/// The reason with which a member refuses a chunk. Members compare this text.
const STILL_INSTALLING: &str = "it is still installing a snapshot";

/// Creates the links to the peers.
pub(super) struct Links {
    pub(super) node: NodeId,
    pub(super) transport: Arc<dyn PeerTransport>,
    /// Knows the size of entries.
    pub(super) log: LogView,
    /// The pause before an unreachable peer is tried again.
    pub(super) retry_pause: Duration,
    /// How long the reply to a snapshot chunk may take.
    pub(super) chunk_time_limit: Duration,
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
            chunk_time_limit: self.chunk_time_limit,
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
    chunk_time_limit: Duration,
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
        self.reply.get_mut()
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
            TransportError::Unreachable { .. } | TransportError::NotPrivate { .. } => {
                RPCError::Unreachable(Unreachable::new(error))
            }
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
        if let Ok(response) = tokio::time::timeout(limit / 2, sending.reply()).await {
            return Waited::Answered(response);
        }
        if heartbeat.prev_log_id.is_none() {
            // openraft has no reply that means "the peer is alive, but has no entries yet".
            return Waited::Answered(sending.reply().await);
        }
        let heard = tokio::select! {
            response = sending.reply() => return Waited::Answered(response),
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
    #[allow(clippy::result_large_err)] // The size is that of openraft's own error.
    async fn send(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        last: LogId,
        limit: Duration,
    ) -> Result<AppendEntriesResponse<NodeId>, CallError> {
        let vote = request.vote;
        let after = request.prev_log_id;
        let heartbeat = AppendEntriesRequest {
            vote,
            prev_log_id: after,
            leader_commit: request.leader_commit,
            entries: Vec::new(),
        };
        self.sending.take_if(|sending| !sending.begins(&request, last));
        let entries_limit = limit + self.more_for(after, last);
        let way = &self.way;
        let sending = &mut self.sending;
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
            Waited::Answered(response) => match self.way.appended(response)? {
                AppendEntriesResponse::Success if sent < last => {
                    Ok(AppendEntriesResponse::PartialSuccess(Some(sent)))
                }
                reply => Ok(reply),
            },
        }
    }

    /// The additional time for these entries.
    fn more_for(&self, after: Option<LogId>, last: LogId) -> Duration {
        let from = after.map(|id| id.index);
        let to = Some(last.index);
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
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<NodeId>, CallError<InstallSnapshotError>> {
        let response = loop {
            let chunk = PeerRequest::InstallSnapshot(request.clone());
            match self.way.call(chunk, self.chunk_time_limit).await {
                Err(TransportError::Failed { reason, .. }) if reason == STILL_INSTALLING => {
                    tokio::time::sleep(self.retry_pause).await;
                }
                response => break response,
            }
        };
        match response {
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

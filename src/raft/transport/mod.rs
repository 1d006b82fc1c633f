//! The messages between members and the interface of the transports that carry them.
//!
//! A transport manages connections, encodings and authentication. It decides nothing else. It may
//! lose or delay a request or a reply, and it returns within the given time limit.
//! [`in_process`](InProcessNetwork) is the transport for a single node and for tests.

mod in_process;
mod tcp;

pub use in_process::InProcessNetwork;
pub use tcp::{AddressError, BindError, Refusal, Refused, TcpOptions, TcpTransport};

use super::copies::{Outdated, StorageClaim};
use super::types::{ClusterId, Member, MemberRole, NodeId, ProcessId, StoreId, TypeConfig};
use futures_util::future::BoxFuture;
use openraft::error::InstallSnapshotError;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_ledger::{
    BlobId, CircuitId, Digest, KeyId, LogIndex, RulesVersion, Term, UnixMillis, WorkerId,
};

/// A request from one member to another.
#[derive(Debug, Serialize, Deserialize)]
pub enum PeerRequest {
    /// Entries. A heartbeat has none.
    AppendEntries(AppendEntriesRequest<TypeConfig>),
    /// A candidate's request for a vote.
    Vote(VoteRequest<NodeId>),
    /// A chunk of a snapshot.
    InstallSnapshot(InstallSnapshotRequest<TypeConfig>),
    /// Asks for the receiver's report, and contains the sender's.
    Probe(Box<Probe>),
    /// The leader transfers its leadership to the receiver. The receiver starts an election if its
    /// term is still `term`.
    TakeOver {
        /// The term in which the sender leads.
        term: Term,
    },
    /// Another member asks the leader how far it must apply the log for a linearizable read.
    ReadIndex,
    /// Concerns the file of a proving key.
    Key(KeyRequest),
    /// A process that is not a member asks to join the cluster.
    Join(JoinRequest),
    /// A leader asks the process at an address to identify itself, in order to let it join.
    Identify,
    /// The receiver has joined, and the leader sends it its node id.
    Assign(NodeAssignment),
    /// An operator moves the receiver. It is to connect to these members, at these addresses.
    Introduce(BTreeMap<NodeId, String>),
    /// Asks the leader to end a login.
    SignOut { key: KeyId, ends_at: UnixMillis },
    /// Tells the leader of proofs that clients have received. A member that is not upgraded yet
    /// does not know this.
    Received(Vec<zkpnet_ledger::TaskId>),
    /// A part of what the leader of `term` passes to its successor before [`Self::TakeOver`]. A
    /// transport sends it only where no other machine can read it. A member that is not upgraded
    /// yet does not know this.
    Secret { term: Term, part: Secret },
}

/// Bytes that must reach no disk and no log.
#[derive(Serialize, Deserialize, zeroize::ZeroizeOnDrop)]
pub struct Secret(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(redacted)")
    }
}

impl PeerRequest {
    pub(crate) fn probe(sender: PeerReport, state_hash_at: Option<LogIndex>) -> Self {
        Self::Probe(Box::new(Probe { sender, state_hash_at }))
    }
}

/// See [`PeerRequest::Probe`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    /// The sender's report about itself. Its role is `Hanging` while the sender hangs.
    pub sender: PeerReport,
    /// Asks for the state hash after this entry, if the receiver still remembers it.
    pub state_hash_at: Option<LogIndex>,
}

/// A member's report about itself. It describes the present moment and is not replicated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerReport {
    pub node: NodeId,
    pub name: String,
    /// Address of its HTTP API.
    pub http_address: String,
    /// Address for workers (gRPC).
    pub grpc_address: String,
    /// Its zkpnet version.
    pub version: String,
    /// `Leader`, `Follower`, `Candidate`, `Learner` or `Stopped`.
    pub role: String,
    pub term: Term,
    /// The leader that it knows of.
    pub leader: Option<NodeId>,
    /// The newest entry that it knows to be committed.
    pub committed: LogIndex,
    /// The newest entry that it has applied.
    pub applied: LogIndex,
    /// Total size of its files.
    pub store_bytes: u64,
    /// The newest applied entry, and the ledger's state hash after it.
    pub state_hash: Option<(LogIndex, Digest)>,
    /// The cluster that it belongs to.
    pub cluster: Option<ClusterId>,
    /// Whether it creates a cluster if there is none.
    pub will_found: bool,
    /// Digest of its list of initial members, if it has one.
    pub first_members: Option<Digest>,
    /// The facts that can be extended.
    #[serde(with = "facts")]
    pub facts: PeerFacts,
}

impl PeerReport {
    pub(crate) const TOO_OLD: &str = "one of two members supports only rules before version 9. \
        Stop all nodes once, and start them with the newer release (docs/upgrading.md)";

    pub(crate) fn is_too_old(&self) -> bool {
        !self.facts.rules.is_served()
    }

    /// Whether it can store and apply entries now.
    pub(crate) fn is_fit(&self) -> bool {
        let is_stuck = |code: &str| matches!(code, "member_stalled" | "disk_unwritable");
        !self.facts.is_compacting
            && !self.facts.findings.iter().any(|finding| is_stuck(&finding.code))
    }
}

/// The part of a [`PeerReport`] that can be extended. A node ignores facts that it does not know,
/// and uses the default for facts that an older node does not send. Add fields, but never change
/// the meaning of one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PeerFacts {
    /// The newest version of the ledger's rules that it supports.
    pub rules: RulesVersion,
    /// Whether its disk has less free space than its operator requires (`storage.free_bytes_min`).
    pub disk_is_low: bool,
    /// When its certificate expires, in seconds since 1970. `None` without a certificate.
    pub certificate_ends_at: Option<i64>,
    /// The cluster's time as it estimates it, once it is known.
    pub time: Option<UnixMillis>,
    /// The time of its machine's clock.
    pub wall_clock: Option<UnixMillis>,
    /// Whether it has an archive database.
    pub has_archive: bool,
    /// The last entry of its log. It votes for no candidate whose log ends earlier.
    pub last_log: Option<openraft::LogId<NodeId>>,
    /// The fingerprint of the data key with which it seals inputs.
    pub sealing_key: Option<String>,
    /// The fingerprints of all its data keys, separated by commas.
    pub data_keys: Option<String>,
    /// Where it wants the cluster's files: the URL of a bucket, or `disks`.
    pub files_home: Option<String>,
    /// Whether its requests to the bucket fail.
    pub bucket_is_down: bool,
    /// Whether they have failed for so long that every other member has tried the bucket since.
    pub bucket_stays_down: bool,
    /// Whether the files of its log were deleted, moved or replaced.
    pub log_is_lost: bool,
    /// The CPU time that recent circuits' tasks take, if it is the leader. See `CpuTimes`.
    pub cpu_times: Option<Vec<(u64, u64)>>,
    /// What only it can find out about itself, such as a file that it cannot use.
    pub findings: Vec<zkpnet_base::finding::Finding>,
    /// How many coordinators its configuration lists.
    pub listed_coordinators: Option<usize>,
    pub reach: ReachFacts,
    /// Whether it compacts its files. The members take turns.
    pub is_compacting: bool,
    /// The age of the newest backup that it knows of.
    pub backup_age_ms: Option<u64>,
    /// Whether it keeps refusing blocking calls that the workers would not prove in time.
    pub turns_callers_away: bool,
    /// What it knows about the workers, if it is the leader.
    #[serde(flatten)]
    pub fleet: FleetFacts,
}

/// How many workers and gateways reach a member. Only those that the cluster admits count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReachFacts {
    /// The workers that are connected to it as the leader.
    pub workers: Option<usize>,
    /// The workers that keep coming back, although it sends them to the leader.
    pub returning_workers: usize,
    /// The gateways that it has heard recently. `None` until they can all know of it.
    pub gateways: Option<usize>,
    /// Those of them that every member should have heard.
    pub steady_gateways: usize,
    /// When it last handed over because it was out of reach, and how many such transfers there had
    /// been in a row.
    pub handover: Option<(UnixMillis, u32)>,
}

/// What the leader tells the other members about the workers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FleetFacts {
    /// The workers that it has paused.
    pub paused_workers: Vec<PausedWorker>,
    /// The workers that it has paused for one circuit only.
    pub paused_circuits: Vec<(zkpnet_ledger::CircuitId, PausedWorker)>,
    /// The circuits that no worker proves because of that.
    pub stopped_circuits: Vec<zkpnet_ledger::CircuitId>,
    /// The memory of the largest live worker without a restriction. `None` if there is none, or if
    /// one does not report its memory.
    pub worker_memory_max: Option<u64>,
    /// How many tasks all live workers together prove at once.
    pub slots: u64,
    /// The cards of the live workers. Those with a fault come first.
    pub gpus: Vec<(WorkerId, GpuFacts)>,
}

/// What a worker reports about one of its cards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GpuFacts {
    /// The driver's index.
    pub index: u32,
    pub name: String,
    pub memory_bytes: u64,
    /// The memory that keys and their proofs take.
    pub used_bytes: u64,
    /// Whether it gets no proofs now, because of a fault.
    pub is_paused: bool,
    /// Its faults since the worker's start.
    pub faults: u32,
    /// The cause of the latest one, until the card makes a valid proof again.
    pub fault: Option<String>,
}

/// A worker that gets no tasks from the leader for a while, because its attempts fail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PausedWorker {
    pub worker: WorkerId,
    /// Number of failures since its last valid proof.
    pub failures: u32,
    /// The latest failure.
    pub reason: String,
    /// The end of the pause, by the leader's clock.
    pub until: UnixMillis,
}

/// Encodes the facts as JSON within the binary message. bincode can neither skip a field nor use a
/// default for a missing one.
mod facts {
    use super::PeerFacts;
    use serde::{Deserializer, Serializer, de, ser};

    pub(super) fn serialize<S: Serializer>(
        facts: &PeerFacts,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&serde_json::to_string(facts).map_err(ser::Error::custom)?)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<PeerFacts, D::Error> {
        let text = <String as serde::Deserialize>::deserialize(deserializer)?;
        serde_json::from_str(&text).map_err(de::Error::custom)
    }
}

/// A request that concerns a blob: a proving key, a circuit's file, or a large input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyRequest {
    /// Asks the receiver to fetch the key's file from the sender, check it and store it, unless it
    /// has it already. The reply comes when that is done.
    Hold { circuit: CircuitId, digest: Digest },
    /// Asks for a piece of the file.
    Read {
        digest: Digest,
        /// The offset of the piece's first byte.
        offset: u64,
    },
    /// Like `Hold`, for the file of a user's circuit.
    HoldFile { digest: Digest },
    /// Asks which of these blobs the receiver lacks.
    Stock { blobs: Vec<BlobId> },
}

/// The answer to a [`KeyRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyReply {
    /// The receiver has stored the key.
    Held,
    /// A piece of the file, and the file's length.
    Chunk {
        /// Empty beyond the end of the file.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
        /// The length of the whole file.
        bytes_total: u64,
    },
    /// The receiver does not have the key, or could not fetch it.
    Unavailable(String),
    /// The answer to [`KeyRequest::Stock`].
    Stock {
        missing: Vec<BlobId>,
        /// The blobs whose copy was found to be damaged. They are not in `missing`.
        damaged: Vec<BlobId>,
        /// The size of the largest upload that its disk takes.
        free_bytes: u64,
    },
}

/// Handles peers' requests about keys. The composition root supplies it.
pub trait KeyRequestHandler: Send + Sync + 'static {
    /// Answers a request of the peer `from`.
    fn answer(&self, from: NodeId, request: KeyRequest) -> BoxFuture<'static, KeyReply>;
}

/// See [`PeerRequest::Join`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinRequest {
    /// The name that it requests.
    pub name: String,
    /// Address of its Raft port.
    pub address: String,
    pub store: StoreId,
}

/// The answer to an [`JoinRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinReply {
    /// The process is a member now, as a learner.
    Joined { node: NodeId, cluster: ClusterId },
    /// Only the leader can answer the request.
    NotLeader {
        /// The leader's address, if known.
        leader_address: Option<String>,
    },
    /// The process may not join. The text contains the reason and the remedy.
    Refused(String),
}

/// How a process identifies itself to a leader that is to let it join.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub name: String,
    /// The address that it advertises for its Raft port.
    pub address: String,
    pub store: StoreId,
    /// Its node id, if it already has one.
    pub node: Option<NodeId>,
    /// Its cluster, if it knows one.
    pub cluster: Option<ClusterId>,
}

/// Tells a process that it has joined, and is a member now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAssignment {
    pub node: NodeId,
    pub cluster: ClusterId,
    /// The storage that joined, so that no other process uses the node id.
    pub store: StoreId,
    /// The role that it will have once it has caught up.
    pub aim: MemberRole,
}

/// The answer to a [`PeerRequest`], of the same kind.
#[derive(Debug, Serialize, Deserialize)]
pub enum PeerReply {
    AppendEntries(AppendEntriesResponse<NodeId>),
    Vote(VoteResponse<NodeId>),
    InstallSnapshot(Result<InstallSnapshotResponse<NodeId>, InstallSnapshotError>),
    /// The receiver's report, and the state hash after the requested entry.
    Probe(Box<PeerReport>, Option<Digest>),
    /// Whether the receiver starts an election, or has taken a [`PeerRequest::Secret`].
    TakeOver(Result<(), String>),
    /// How far the log must be applied, or why the receiver cannot say it (it does not lead, or no
    /// majority confirms it).
    ReadIndex(Result<LogIndex, String>),
    Key(KeyReply),
    Join(JoinReply),
    Identity(Box<Identity>),
    /// Whether the receiver accepts its node id.
    Assigned(Result<(), String>),
    /// The answer to [`PeerRequest::Introduce`].
    Introduced {
        /// The process that answers.
        process: ProcessId,
        /// The members that it has no connection to, with the reasons.
        failures: BTreeMap<NodeId, String>,
    },
    /// The answer to [`PeerRequest::SignOut`] and [`PeerRequest::Received`].
    Written(Result<(), String>),
}

/// Why a request got no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// The peer is unreachable, or its Raft does not run. The request had no effect.
    #[error("peer {to} cannot be reached: {reason}")]
    Unreachable { to: NodeId, reason: String },
    /// No reply came in time. The request may have had an effect.
    #[error("peer {to} did not answer within {time_limit:?}")]
    TimedOut {
        to: NodeId,
        /// The time limit of the request.
        time_limit: Duration,
    },
    /// The peer, or the connection to it, failed during this request. The request may have had an
    /// effect.
    #[error("peer {to} failed: {reason}")]
    Failed { to: NodeId, reason: String },
    /// A [`PeerRequest::Secret`] was not sent.
    #[error("the link to peer {to} has no TLS")]
    NotPrivate { to: NodeId },
}

/// Carries requests to the other members and serves theirs.
pub trait PeerTransport: Send + Sync + 'static {
    /// Begins to pass the peers' requests to this node. Called once, on Raft's runtime.
    fn serve(&self, endpoint: PeerEndpoint);

    /// Sends a request and waits for its reply, for at most `time_limit`.
    fn call(
        &self,
        to: NodeId,
        member: &Member,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, TransportError>>;

    /// Sends a request to an address instead of a member. The receiver treats this node as a
    /// non-member.
    fn call_address(
        &self,
        address: String,
        request: PeerRequest,
        time_limit: Duration,
    ) -> BoxFuture<'static, Result<PeerReply, AddressError>>;

    /// Stops serving and drops the endpoint, because Raft is about to stop.
    fn close(&self);
}

/// Handles the requests of the other members on this node. Clones share one node.
#[derive(Clone)]
pub struct PeerEndpoint(Arc<dyn PeerHandler>);

impl fmt::Debug for PeerEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerEndpoint").field("node", &self.node()).finish_non_exhaustive()
    }
}

impl PeerEndpoint {
    pub(super) fn new(handler: Arc<dyn PeerHandler>) -> Self {
        Self(handler)
    }

    #[must_use]
    pub fn node(&self) -> NodeId {
        self.0.node()
    }

    /// Passes a peer's request to Raft. `from` is the member that sent it, or `None` if the sender
    /// is not a member.
    ///
    /// # Errors
    /// When Raft has stopped on this node, the request exceeds a limit, or the sender may not send
    /// it.
    pub async fn handle(
        &self,
        from: Option<NodeId>,
        request: PeerRequest,
    ) -> Result<PeerReply, TransportError> {
        self.0.handle(from, request).await
    }

    pub(super) fn handler(&self) -> &dyn PeerHandler {
        &*self.0
    }
}

/// What a transport needs from its node.
pub(super) trait PeerHandler: Send + Sync {
    fn node(&self) -> NodeId;

    /// A member according to this node's log.
    fn member(&self, id: NodeId) -> Option<Member>;

    /// The cluster that the membership in this node's log names.
    fn cluster(&self) -> Option<ClusterId>;

    /// See [`PeerEndpoint::handle`].
    fn handle(
        &self,
        from: Option<NodeId>,
        request: PeerRequest,
    ) -> BoxFuture<'_, Result<PeerReply, TransportError>>;

    /// So many bytes of a member's long request have arrived.
    fn note_arrival(&self, bytes: usize);

    /// The process start and the progress that this node presents to other members.
    fn shown(&self) -> StorageClaim;

    /// Whether another member presents a process start that was not seen before. An error if its
    /// data is outdated.
    fn is_new(&self, node: NodeId, store: StoreId, shown: &StorageClaim) -> Result<bool, Outdated>;

    /// Records the process start that another member presents. An error if a newer one was recorded
    /// meanwhile.
    fn remember(
        &self,
        node: NodeId,
        store: StoreId,
        shown: StorageClaim,
    ) -> BoxFuture<'_, Result<(), Outdated>>;

    /// Called when another member reports that this node's data is outdated.
    fn was_found_outdated(
        &self,
        by: NodeId,
        reason: Outdated,
        refusal: String,
    ) -> BoxFuture<'_, ()>;
}

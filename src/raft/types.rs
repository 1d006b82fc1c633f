//! What is replicated, in openraft's terms: the type configuration, the ids of nodes and clusters,
//! and the log entry. Also the errors of this module.

pub(crate) use crate::batch::AppendMark;
pub use crate::batch::Batch;
use openraft::{ErrorSubject, ErrorVerb, StorageIOError};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::PathBuf;
use zkpnet_base::codec::CodecError;
use zkpnet_ledger::{Rejection, Reply, RestoreError, RulesVersion};

openraft::declare_raft_types!(
    /// openraft's types for zkpnet's ledger. Snapshots are files, so that a large ledger is never
    /// in memory twice.
    pub TypeConfig:
        D = Batch,
        R = Applied,
        NodeId = NodeId,
        Node = Member,
        SnapshotData = tokio::fs::File,
);

pub(crate) type Entry = openraft::Entry<TypeConfig>;
pub(crate) type LogId = openraft::LogId<NodeId>;
pub(crate) type StoredMembership = openraft::StoredMembership<NodeId, Member>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<NodeId, Member>;
pub(crate) type StorageError = openraft::StorageError<NodeId>;
pub(crate) type Raft = openraft::Raft<TypeConfig>;
pub(crate) type Metrics = openraft::RaftMetrics<NodeId, Member>;

/// A member's id in the cluster. It is assigned once, and never to another disk. A wiped member
/// returns under a new id.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct NodeId(pub u64);

impl From<u64> for NodeId {
    fn from(number: u64) -> Self {
        Self(number)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

macro_rules! random_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        pub struct $name([u8; 16]);

        impl $name {
            /// Draws a random id from the operating system.
            ///
            /// # Errors
            /// When the operating system provides no random numbers.
            pub(crate) fn random() -> Result<Self, getrandom::Error> {
                let mut bytes = [0; 16];
                getrandom::fill(&mut bytes)?;
                Ok(Self(bytes))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&hex::encode(self.0))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&hex::encode(self.0))
            }
        }
    };
}

random_id!(
    /// The id of a cluster. It is drawn at random when the cluster is created, so that members of
    /// two clusters cannot be confused.
    ClusterId
);
random_id!(
    /// The id of a running process. It is drawn at random when the process opens its files, to
    /// distinguish processes that run on copies of them.
    ProcessId
);
random_id!(
    /// The id of a node's storage. It is drawn at random when the files are created, so that a
    /// wiped disk does not pass for the old one.
    StoreId
);

/// A member in the cluster's configuration. It is replicated and stored, so its encoding is a file
/// format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub name: String,
    /// Address of its Raft port.
    pub address: String,
    /// The cluster that it belongs to. Set by [`initialize`](super::RaftService::initialize).
    pub cluster: Option<ClusterId>,
    /// The storage that it was added with, if known.
    pub store: Option<StoreId>,
}

impl Member {
    /// A member that has not been added yet.
    #[must_use]
    pub fn new(name: impl Into<String>, address: impl Into<String>) -> Self {
        Self { name: name.into(), address: address.into(), cluster: None, store: None }
    }
}

/// What a member does in the cluster. Sent between members, so the order of the variants is part of
/// their protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberRole {
    /// It receives the log, but has no vote.
    Learner,
    /// It has a vote.
    Voter,
}

/// The result of applying an entry: a reply for each command of its batch, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// Empty for an entry without commands.
    pub replies: Vec<Result<Reply, Rejection>>,
}

/// What to do about a file that cannot be trusted. Part of the messages below.
const REMEDY: &str = "stop this node, move its data directory away and let it rejoin under a new \
                      node id; never restore one node's directory from a copy, which lacks votes \
                      and tasks that the node confirmed later";

#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    #[error(
        "another zkpnet process uses {}: stop it, or give this one another data directory",
        file.display()
    )]
    InUse { file: PathBuf },
    /// redb must repair the file before it can be read. Only a starting node does that.
    #[error(
        "{} was not closed in order, as after a crash: start the node, which mends it, and stop it \
         again; never start one on a copy of the directory",
        file.display()
    )]
    NotClosed { file: PathBuf },
    /// The file is not a redb database, or is damaged as a whole.
    #[error("{} cannot be opened: {detail}; {REMEDY}", file.display())]
    Unreadable { file: PathBuf, detail: String },
    #[error(
        "{} belongs to node {found}, not to node {expected}: check the node id and the data \
         directory",
        file.display()
    )]
    OtherNode {
        file: PathBuf,
        /// The node that is starting.
        expected: NodeId,
        /// The node that wrote the file.
        found: NodeId,
    },
    #[error("record {key} of table {table} in {} is damaged: {source}; {REMEDY}", file.display())]
    Record { file: PathBuf, table: &'static str, key: String, source: CodecError },
    /// Each record is readable, but the records contradict each other.
    #[error("{} contradicts itself: {detail}; {REMEDY}", file.display())]
    Inconsistent { file: PathBuf, detail: String },
    #[error("the ledger in {} cannot be restored: {source}; {REMEDY}", file.display())]
    Restore { file: PathBuf, source: RestoreError },
    /// The members have agreed on ledger rules that this build does not know.
    #[error(
        "the cluster decides by version {found} of the ledger's rules, and this build knows \
         version {} at most: install the version of zkpnet that the other members run",
        RulesVersion::NEWEST
    )]
    NewerRules { found: RulesVersion },
    /// Another member found that these files are a copy, or not the newest state, of this node's
    /// data.
    #[error("{} must not be used any more: {reason}", file.display())]
    Outdated {
        file: PathBuf,
        /// What the other member reported.
        reason: String,
    },
    /// The target directory of a restore is not empty.
    #[error(
        "{} is not empty: a restore wants an empty folder; move what is there away, or name \
         another one",
        directory.display()
    )]
    NotEmpty { directory: PathBuf },
    #[error(
        "a restore into {} has begun and has not ended: run `zkpnet cluster restore` again, or \
         empty the folder",
        directory.display()
    )]
    Unfinished { directory: PathBuf },
    /// A database operation failed, often because of a full or failing disk.
    #[error(
        "{doing} {} failed: {source}; check the disk's space and health, then restart this node",
        file.display()
    )]
    Database {
        file: PathBuf,
        /// The failed operation, for example `writing`.
        doing: &'static str,
        source: Box<redb::Error>,
    },
    #[error(
        "{doing} {} failed: {source}; check the disk's space and health, then restart this node",
        file.display()
    )]
    File {
        file: PathBuf,
        /// The failed operation, for example `writing`.
        doing: &'static str,
        source: std::io::Error,
    },
    /// The file is not a zkpnet snapshot, or it is damaged.
    #[error("snapshot {} is refused: {detail}", file.display())]
    Snapshot { file: PathBuf, detail: String },
    #[error(transparent)]
    Encode(#[from] CodecError),
    /// The store is closed, or its writer thread has ended.
    #[error("the store in {} is closed", file.display())]
    Closed { file: PathBuf },
    /// An earlier write failed. The node applies nothing more, so that it cannot diverge from the
    /// others.
    #[error("an earlier write to {} failed; restart this node", file.display())]
    Failed { file: PathBuf },
}

impl StoreError {
    /// Whether the error persists until an operator acts. A full or failing disk may recover by
    /// itself.
    #[must_use]
    pub const fn wants_a_person(&self) -> bool {
        matches!(
            self,
            Self::Unreadable { .. }
                | Self::OtherNode { .. }
                | Self::Record { .. }
                | Self::Inconsistent { .. }
                | Self::Restore { .. }
                | Self::NewerRules { .. }
                | Self::Outdated { .. }
                | Self::NotEmpty { .. }
                | Self::Unfinished { .. }
        )
    }

    /// Converts to openraft's storage error, which stops the node.
    pub(crate) fn into_raft(self, subject: ErrorSubject<NodeId>, verb: ErrorVerb) -> StorageError {
        StorageIOError::new(subject, verb, &self).into()
    }

    pub(crate) fn reading_logs(self) -> StorageError {
        self.into_raft(ErrorSubject::Logs, ErrorVerb::Read)
    }

    pub(crate) fn writing_logs(self) -> StorageError {
        self.into_raft(ErrorSubject::Logs, ErrorVerb::Write)
    }

    pub(crate) fn writing_ledger(self) -> StorageError {
        self.into_raft(ErrorSubject::StateMachine, ErrorVerb::Write)
    }

    pub(crate) fn in_snapshot(self, verb: ErrorVerb) -> StorageError {
        self.into_raft(ErrorSubject::Snapshot(None), verb)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is invalid.
    #[error("raft configuration: {0}")]
    Config(String),
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A thread or runtime could not be created.
    #[error("raft thread: {0}")]
    Thread(#[source] std::io::Error),
    /// The operating system provides no random numbers.
    #[error("no random numbers for the id of the storage: {0}")]
    Randomness(String),
    /// openraft rejected the stored state.
    #[error("raft: {0}")]
    Raft(String),
}

/// The leader, as far as this node knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderInfo {
    pub id: NodeId,
    pub name: String,
    /// Address of its Raft port.
    pub address: String,
}

impl LeaderInfo {
    /// `member` is missing if the membership does not contain the leader yet.
    pub(super) fn new(id: NodeId, member: Option<&Member>) -> Self {
        let (name, address) =
            member.map(|member| (member.name.clone(), member.address.clone())).unwrap_or_default();
        Self { id, name, address }
    }
}

/// A command was not committed, or its outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Certainly not committed: this node is not the leader.
    #[error("this node is not the leader")]
    NotLeader { leader: Option<LeaderInfo> },
    /// Certainly not committed: too many proposals are waiting.
    #[error("too many proposals are waiting")]
    Overloaded,
    /// Certainly not committed: the command alone exceeds the size of an entry.
    #[error("the command has {bytes} bytes, an entry holds {bytes_max}")]
    TooLarge { bytes: u64, bytes_max: u64 },
    /// Certainly not committed: Raft has stopped on this node.
    #[error("raft has stopped on this node")]
    Stopped,
    /// The command is in the log or on its way there. It may have been committed, or be committed
    /// later.
    #[error("the outcome is unknown: {reason}")]
    OutcomeUnknown { reason: UnknownReason },
}

impl ProposeError {
    /// Whether the command certainly has no effect, now or later.
    #[must_use]
    pub const fn is_refused(&self) -> bool {
        !matches!(self, Self::OutcomeUnknown { .. })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownReason {
    /// No majority confirmed it within the time limit.
    #[error("no majority confirmed it in time")]
    TimedOut,
    /// Another node became leader while the command was in the log.
    #[error("another node became the leader after this one had appended the command")]
    Deposed,
    /// Raft stopped while the command was in the log.
    #[error("raft stopped on this node after it had appended the command")]
    Stopped,
}

/// This node cannot serve a linearizable read now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    #[error("this node is not the leader")]
    NotLeader { leader: Option<LeaderInfo> },
    /// No majority confirmed in time that this node leads, or the ledger did not catch up in time.
    #[error("no majority confirmed in time that this node is the leader")]
    Unconfirmed,
    #[error("raft has stopped on this node")]
    Stopped,
}

/// An administrative request to the running Raft failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    #[error("raft has stopped on this node")]
    Stopped,
    /// Certainly without effect: this node does not lead. Ask the leader.
    #[error("this node is not the leader")]
    NotLeader { leader: Option<LeaderInfo> },
    /// The request is invalid in the cluster's current state.
    #[error("{0}")]
    Refused(String),
    /// The request had no effect and may be repeated: another change is in progress, or a node is
    /// unreachable.
    #[error("{0}")]
    Unavailable(String),
    /// The request may have taken effect, or may do so later.
    #[error("the outcome is unknown: {0}")]
    OutcomeUnknown(String),
    #[error("{0}")]
    Store(String),
}

//! Consensus, with openraft on redb. No other crate of zkpnet uses these two libraries.
//!
//! This crate contains the log and its durability ([`RaftService::propose`] returns when a
//! majority has fsynced the command), the applied ledger and its snapshots, leadership, and the
//! communication between the members ([`PeerTransport`]). The ledger defines what a command means.
//!
//! In reading order. Each module imports only from those above it:
//!
//! - `types`, with the errors, `open_file` and `files`.
//! - `log`: the log and the vote, in `raft.redb` and `raft.journal`. `copies` tells whether they
//!   are up to date.
//! - `snapshot`, `ledger_store`, `state_hash` and `state_machine`: the applied state, in
//!   `ledger.redb` and snapshot files.
//! - `offline`: works on the files of a node that is not running, and makes backups.
//! - `transport`: the messages between members, and the connections that carry them.
//! - `addresses`: the transport's exceptions for a member that moves.
//! - `engine`: what all parts of a running node work with.
//! - `compaction`: when a snapshot is built and the log is purged.
//! - `hangs`: which members hang. `lag`: whether this node's log keeps up.
//! - `elections`: what openraft 0.9 lacks, until version 0.10 replaces it.
//! - `clock` and `local_node`: this node, and what it reports to the others.
//! - `service`: the API for the rest of zkpnet.
//! - `membership`: the life of a member.
//! - `ledger_upkeep`: the ledger's clock and the version of its rules.
//! - `watchdog`: finds out whether this node hangs, and then transfers its leadership.
//! - `reclaim`: gives the space of deleted tasks back to the file system.
//! - `erasure`: removes deleted inputs from all files.
//! - `network`: connects openraft to the transport, in both directions.
//! - `thread`: starts and stops all of it.

mod addresses;
mod batch;
mod batching_hasher;
mod clock;
mod compaction;
mod copies;
mod elections;
mod engine;
mod erasure;
mod files;
mod hangs;
mod lag;
mod ledger_maintenance;
mod ledger_store;
mod local_node;
mod log;
mod membership;
mod network;
mod offline;
mod open_file;
mod reclaim;
mod service;
mod snapshot;
mod state_hash;
mod state_machine;
mod thread;
mod transport;
mod types;
mod watchdog;

pub use clock::wall_clock;
pub use copies::{Outdated, Progress};
pub use elections::SecretHolder;
pub use engine::until;
pub use engine::{MemberStatus, RaftConfig};
pub use local_node::{NodeAbout, RaftStatus, Role};
pub use log::StoreIdentity;
pub use membership::{
    InitialMembers, JoinError, Joined, MemberSettings, UnjoinedError, become_voter,
    create_or_await_cluster, join, warn_of_differences,
};
pub use offline::{
    Founder, ImageError, ImageSummary, InspectedMember, InspectedSnapshot, Inspection, LedgerImage,
    RestorePlan, SalvageError, Salvaged, inspect, read_image, salvage, state_hash_of,
};
pub use service::{Committed, Deliver, RaftService};
pub use state_machine::{AppliedEvents, AppliedNotice, EventStream};
pub use transport::ReachFacts;
pub use transport::{
    AddressError, BindError, FleetFacts, GpuFacts, Identity, InProcessNetwork, JoinReply,
    JoinRequest, KeyReply, KeyRequest, KeyRequestHandler, NodeAssignment, PausedWorker,
    PeerEndpoint, PeerFacts, PeerReply, PeerReport, PeerRequest, PeerTransport, Probe, Refusal,
    Refused, Secret, TcpOptions, TcpTransport, TransportError,
};
pub use types::{
    AdminError, Applied, Batch, ClusterId, LeaderInfo, Member, MemberRole, NodeId, ProcessId,
    ProposeError, ReadError, StartError, StoreError, StoreId, TypeConfig, UnknownReason,
};

#[cfg(test)]
mod tests;

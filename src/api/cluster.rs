//! The members of the cluster, and changes of them.

use crate::files::LossDocument;
use zkpnet_base::common::is_usable_address;
use zkpnet_base::finding::Finding;
use zkpnet_macros::{api_object, api_request, api_response};

/// The state of the cluster, as seen by the answering node.
#[api_response(as = ClusterAnswer)]
#[keep_nulls]
pub struct ClusterResponse {
    /// The cluster's random id. Null until the cluster is created.
    pub cluster_id: Option<String>,
    /// The name of the member that currently leads with a majority. Null if there is none.
    pub leader: Option<String>,
    /// The answering node's Raft term.
    pub term: u64,
    /// The version of the ledger's rules in use: the newest that every member supports.
    #[schema(required = true, nullable = false)]
    pub ledger_rules: Option<u32>,
    /// All members, ordered by id.
    pub members: Vec<MemberDocument>,
    /// What the bucket lacks of the required files. Only with `files=true`, and if the cluster
    /// keeps its files in a bucket.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub bucket: Option<FileCounts>,
    /// The proving keys and circuits that need attention, with the codes `key_refused`,
    /// `built_in_key_refused`, `key_unchecked` and `inputs_unlisted`. Only with `keys=true`. Only
    /// operators see the circuits' names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<Finding>,
    /// Whether the replicas are equal: `agree`, `differ` (some replica is wrong) or `unknown`
    /// (fewer than two could be compared).
    pub state_hashes: String,
    /// The index of the log entry after which the state hashes were taken.
    pub compared_at_index: Option<u64>,
}

/// A member of the cluster.
#[api_object(as = Member)]
#[keep_nulls]
pub struct MemberDocument {
    /// The member's number. It is never reused for another disk.
    pub id: u64,
    /// The member's name.
    pub name: String,
    /// `voter` or `learner`.
    pub kind: String,
    /// `Leader`, `Follower`, `Candidate`, `Learner` or `Stopped`. Null if the member has never
    /// reported it.
    pub state: Option<String>,
    /// Whether the member answered this request. If not, the other values are from its last report.
    pub reachable: bool,
    /// The name of the leader that the member follows, possibly itself. Null if it knows none.
    pub leader: Option<String>,
    /// The address of its Raft port.
    pub raft_address: String,
    /// The address of its HTTP API.
    pub http_address: Option<String>,
    /// The address for workers (gRPC).
    pub grpc_address: Option<String>,
    /// Its Raft term.
    pub term: Option<u64>,
    /// The index of the last log entry that it knows to be committed.
    pub commit_index: Option<u64>,
    /// The index of the last log entry that it has applied.
    pub applied_index: Option<u64>,
    /// How many log entries it is behind the most advanced member.
    pub lag: Option<u64>,
    /// The size of its files in bytes.
    pub store_bytes: Option<u64>,
    /// The version of its software.
    pub version: Option<String>,
    /// The hash of its ledger's state after `compared_at_index`.
    pub state_hash: Option<String>,
    /// When its certificate expires. Null if it has none.
    pub certificate_ends_at: Option<String>,
    /// What it lacks of the required files. Only with `files=true`, and while there is a leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub files: Option<FileCounts>,
}

/// How many of the files that circuits and open tasks require a member or the bucket lacks.
#[api_object]
pub struct FileCounts {
    /// Whether its files could be counted. If not, both numbers are 0.
    pub counted: bool,
    /// How many it does not have.
    pub missing: usize,
    /// How many of its copies it has found damaged.
    pub damaged: usize,
}

/// The answer after a change.
#[api_response(as = ChangeAnswer)]
#[keep_nulls]
pub struct ChangeResponse {
    /// The number of the member that was changed.
    pub member: Option<u64>,
    /// A text for people.
    pub message: String,
    /// What was lost with the member (`remove` with `accept_loss`). Absent if the loss could not be
    /// recorded; `message` then says why.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub loss: Option<LossDocument>,
}

/// The details of a change.
#[api_request]
pub struct ChangeRequest {
    /// The member's name or number (`move`, `promote`, `demote`, `remove`), or the new member's
    /// name (`add`).
    pub member: Option<String>,
    /// The name or number of the new leader (`transfer-leader`). If absent, the most advanced voter
    /// becomes leader.
    pub to: Option<String>,
    /// The address of the member's Raft port (`add`, `move`).
    #[schema(example = "coordinator-4:7000")]
    pub address: Option<String>,
    /// Whether the new member becomes a voter after it has caught up (`add`). False if absent.
    pub promote: Option<bool>,
    /// Whether to remove the member even if it may hold the last copy of a file (`remove`). The
    /// tasks that need such a file fail. False if absent.
    pub accept_loss: Option<bool>,
    /// Whether to move the member even if too few voters answer to shut its old process out
    /// (`move`). Tasks can be lost if that process still runs. False if absent.
    pub force: Option<bool>,
}

impl ClusterResponse {
    /// The address of the leader's HTTP port, if it is known and usable.
    pub fn leader_address(&self) -> Option<String> {
        let leader =
            self.members.iter().find(|member| Some(&member.name) == self.leader.as_ref())?;
        leader.http_address.clone().filter(|address| is_usable_address(address))
    }

    /// Blurs what changes with each log entry, because that tells when a proof starts and ends.
    /// Rounded indexes still show whether a member has caught up.
    pub fn hide_log(&mut self) {
        let rounded = |index: Option<u64>| index.map(|index| index - index % 1_000);
        self.compared_at_index = None;
        for member in &mut self.members {
            member.commit_index = rounded(member.commit_index);
            member.applied_index = rounded(member.applied_index);
            member.lag = rounded(member.lag);
            member.store_bytes = None;
            member.state_hash = None;
        }
    }
}

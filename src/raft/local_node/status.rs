//! A node's Raft status, and when it is published: at once when role, term, leader or health
//! change, and at most a few times a second when only numbers change.

use crate::elections::QuorumClock;
use crate::engine::Stores;
use crate::types::{LeaderInfo, LogId, Metrics, NodeId};
use openraft::ServerState;
use openraft::error::Fatal;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use zkpnet_base::common::millis;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{LogIndex, Term};

/// The pause between two updates that differ in numbers only.
const NUMBERS_EVERY: Duration = Duration::from_millis(100);

/// A node's role in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It appends and replicates entries, and has a majority: one has confirmed it within the lease
    /// (the longest election timeout), or answers its probes.
    Leader,
    /// It follows a leader, or waits for one. A leader that has lost its majority or its log also
    /// has this role.
    Follower,
    /// It has started an election, or has won it and has yet to raise the ledger's old rules.
    Candidate,
    /// It receives the log and has no vote.
    Learner,
    /// Raft does not run on this node.
    Stopped,
}

impl Role {
    /// The role's name in the API and in members' reports.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leader => "Leader",
            Self::Follower => "Follower",
            Self::Candidate => "Candidate",
            Self::Learner => "Learner",
            Self::Stopped => "Stopped",
        }
    }
}

/// The state of a node's Raft at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftStatus {
    pub node: NodeId,
    pub role: Role,
    pub term: Term,
    /// The leader that it knows of.
    pub leader: Option<LeaderInfo>,
    /// The newest entry of its log.
    pub last_log: Option<LogIndex>,
    /// The newest entry that it knows to be committed.
    pub committed: Option<LogIndex>,
    /// The newest entry that its ledger has applied.
    pub applied: Option<LogIndex>,
    /// The newest entry in its snapshot.
    pub snapshot: Option<LogIndex>,
    /// The newest entry that its log has dropped.
    pub purged: Option<LogIndex>,
    /// For a leader, even one that was cut off: the time since a majority last confirmed that it
    /// leads.
    pub millis_since_quorum_ack: Option<u64>,
    /// Why Raft stopped, if it did not stop by request.
    pub fatal: Option<String>,
}

impl RaftStatus {
    /// Whether this node leads and has a majority; see [`Role::Leader`].
    #[must_use]
    pub fn is_leading(&self) -> bool {
        self.role == Role::Leader
    }

    /// Whether this node leads, and a majority has confirmed that within `age`.
    #[must_use]
    pub fn is_confirmed_leader(&self, age: Duration) -> bool {
        self.role == Role::Leader
            && self.millis_since_quorum_ack.is_some_and(|since| since <= millis(age))
    }

    /// Whether the difference to `other` should be published at once.
    fn differs_in_kind(&self, other: &Self) -> bool {
        self.role != other.role
            || self.term != other.term
            || self.leader != other.leader
            || self.fatal != other.fatal
            || self.snapshot != other.snapshot
            || self.purged != other.purged
    }
}

/// Reads openraft's metrics. Holds no lock after it returns.
pub(crate) fn status(
    metrics: &watch::Receiver<Metrics>,
    stores: &Stores,
    quorum: &QuorumClock,
) -> RaftStatus {
    let committed = stores.log.committed();
    let failure = stores.log.failure().or_else(|| stores.ledger.failure());
    let has_log = !stores.log.is_lost();
    // openraft publishes no metrics while a write waits for the log's files.
    let in_ledger = if has_log { None } else { stores.ledger.state_hash().map(|(at, _)| at) };
    let metrics = metrics.borrow();
    let fatal = match &metrics.running_state {
        Ok(()) => None,
        // The stores know the cause. openraft may report only a consequence of it.
        Err(Fatal::Stopped) => failure,
        Err(error) => failure.or_else(|| Some(error.to_string())),
    };
    let age = metrics.state.is_leader().then(|| quorum.age(&metrics));
    let role = match (&metrics.running_state, metrics.state) {
        (Err(_), _) | (_, ServerState::Shutdown) => Role::Stopped,
        (_, ServerState::Leader) if !has_log || quorum.is_lost(&metrics) => Role::Follower,
        (_, ServerState::Leader) if !stores.ledger.rules().is_served() => Role::Candidate,
        (_, ServerState::Leader) => Role::Leader,
        (_, ServerState::Follower) => Role::Follower,
        (_, ServerState::Candidate) => Role::Candidate,
        (_, ServerState::Learner) => Role::Learner,
    };
    let is_known = |id: &NodeId| {
        has_log && role != Role::Stopped && (role == Role::Leader || *id != metrics.id)
    };
    let leader = metrics.current_leader.filter(is_known).map(|id| {
        let member = metrics.membership_config.membership().get_node(&id);
        LeaderInfo::new(id, member)
    });
    RaftStatus {
        node: metrics.id,
        role,
        term: Term(metrics.current_term),
        leader,
        last_log: metrics.last_log_index.map(LogIndex),
        committed: index(committed).max(index(metrics.last_applied)),
        applied: index(metrics.last_applied).max(in_ledger),
        snapshot: index(metrics.snapshot),
        purged: index(metrics.purged),
        millis_since_quorum_ack: age.filter(|_| role != Role::Stopped).map(millis),
        fatal,
    }
}

fn index(id: Option<LogId>) -> Option<LogIndex> {
    id.map(|id| LogIndex(id.index))
}

/// Publishes the status until Raft stops, including the last one. It also checks the status
/// periodically, because a leader can lose its majority without any event.
pub(crate) async fn publish(
    mut metrics: watch::Receiver<Metrics>,
    stores: Stores,
    quorum: QuorumClock,
    publisher: Arc<watch::Sender<RaftStatus>>,
) {
    let mut published_at = Instant::now();
    let mut is_running = true;
    let leader_changes = table::RAFT_LEADER_CHANGES.counter(&[]);
    let mut known_leader = None;
    while is_running {
        is_running = tokio::select! {
            changed = metrics.changed() => changed.is_ok(),
            () = tokio::time::sleep(quorum.lease() / 4) => true,
        };
        let mut now = status(&metrics, &stores, &quorum);
        if is_running && !now.differs_in_kind(&publisher.borrow()) {
            // Only numbers have changed. Wait for other changes, to publish them together.
            tokio::select! {
                () = tokio::time::sleep_until(published_at + NUMBERS_EVERY) => {}
                () = different_kind(&mut metrics, &stores, &quorum, &publisher) => {}
            }
            now = status(&metrics, &stores, &quorum);
        }
        if !is_running {
            now.role = Role::Stopped;
            now.leader = None;
        }
        published_at = Instant::now();
        log_role(publisher.borrow().role, &now);
        // If the same leader has another term, it was elected again.
        let leader = now.leader.as_ref().map(|leader| (now.term, leader.id));
        if leader.is_some() && leader != known_leader {
            leader_changes.increment(1);
            known_leader = leader;
        }
        publisher.send_if_modified(|published| {
            let is_new = *published != now;
            *published = now;
            is_new
        });
    }
}

/// Publishes that a leader has lost its majority. [`publish`] cannot while Raft's runtime hangs,
/// and the workers would then stay with this node, although another one leads.
pub(crate) fn publish_deposition(publisher: &watch::Sender<RaftStatus>, now: RaftStatus) {
    if now.role == Role::Follower && publisher.borrow().is_leading() {
        log_role(Role::Leader, &now);
        publisher.send_replace(now);
    }
}

/// Logs a change of role, in the words that operators search for.
fn log_role(before: Role, now: &RaftStatus) {
    let node = now.node.0;
    let term = now.term.0;
    match now.role {
        role if role == before => {}
        Role::Leader => tracing::info!(node, term, "entering leader state"),
        Role::Follower => tracing::info!(node, term, "entering follower state"),
        Role::Candidate => tracing::info!(node, term, "entering candidate state"),
        Role::Learner => tracing::info!(node, term, "entering learner state"),
        Role::Stopped => tracing::info!(node, term, "raft has stopped"),
    }
}

/// Returns when more than numbers has changed in the status, or when it will not change any more.
async fn different_kind(
    metrics: &mut watch::Receiver<Metrics>,
    stores: &Stores,
    quorum: &QuorumClock,
    publisher: &watch::Sender<RaftStatus>,
) {
    while metrics.changed().await.is_ok() {
        if status(metrics, stores, quorum).differs_in_kind(&publisher.borrow()) {
            return;
        }
    }
}

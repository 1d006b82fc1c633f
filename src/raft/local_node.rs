//! This node, as all parts of a running Raft share it, and the report that it sends to its peers.
//! Nothing here waits for the network.

use super::clock::Clock;
use super::elections::{Elections, Mute, QuorumClock};
use super::engine::{Engine, RaftConfig, Stores};
use super::transport::{FleetFacts, KeyRequestHandler, PeerFacts, PeerReport};
use super::types::{LeaderInfo, LogId, Metrics, NodeId, TypeConfig};
use openraft::ServerState;
use openraft::error::Fatal;
use openraft::network::snapshot_transport::Streaming;
use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use zkpnet_base::common::lock;
use zkpnet_base::log;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{Digest, LogIndex, RulesVersion, Term};

/// What a node reports about itself besides Raft's state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeAbout {
    pub name: String,
    /// Address of its HTTP API.
    pub http_address: String,
    /// Address for workers (gRPC).
    pub grpc_address: String,
    /// Its zkpnet version.
    pub version: String,
    /// Whether it creates a cluster if there is none.
    pub will_found: bool,
    /// Digest of its list of initial members, if it has one.
    pub first_members: Option<Digest>,
}

/// This node: its engine, its part in elections, and what it reports about itself.
pub(super) struct LocalNode {
    engine: Arc<Engine>,
    pub(super) elections: Arc<Elections>,
    /// Learners that are to become voters when they have caught up.
    pub(super) future_voters: Mutex<BTreeSet<NodeId>>,
    pub(super) key_handler: Mutex<Option<Arc<dyn KeyRequestHandler>>>,
    pub(super) about: Mutex<NodeAbout>,
    pub(super) fleet: Mutex<FleetFacts>,
    pub(super) store_bytes: AtomicU64,
    pub(super) snapshot_bytes_max: u64,
    /// Only one process start of another member is recorded at a time.
    pub(super) recording_start: tokio::sync::Mutex<()>,
    /// A snapshot of which a part has been received.
    pub(super) receiving: tokio::sync::Mutex<Option<Streaming<TypeConfig>>>,
    /// The newest version of the ledger's rules that this node supports.
    pub(super) rules_max: RulesVersion,
    /// Add facts from the rest of the node to its reports.
    pub(super) fact_sources: Mutex<Vec<FactSource>>,
    pub(super) clock: Clock,
}

/// Most of what is asked of a node is the engine's.
impl Deref for LocalNode {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}

/// Adds facts to a report. It is called many times a second on Raft's thread, so it must only read
/// memory.
pub(super) type FactSource = Box<dyn Fn(&mut PeerFacts) + Send + Sync>;

impl LocalNode {
    pub(super) fn new(engine: Engine, mute: Mute, config: &RaftConfig) -> Self {
        engine.addresses.compare_with(engine.node, &engine.newest_membership());
        let engine = Arc::new(engine);
        Self {
            elections: Arc::new(Elections::new(engine.clone(), mute)),
            future_voters: Mutex::default(),
            key_handler: Mutex::default(),
            about: Mutex::default(),
            fleet: Mutex::default(),
            store_bytes: AtomicU64::new(0),
            snapshot_bytes_max: config.snapshot_bytes_max,
            recording_start: tokio::sync::Mutex::default(),
            receiving: tokio::sync::Mutex::default(),
            rules_max: config.rules_max,
            fact_sources: Mutex::default(),
            clock: Clock::new(
                config.wall_clock,
                config.clock_patience,
                config.proposal_time_limit,
                engine.stores.ledger.with(|ledger| ledger.now()),
            ),
            engine,
        }
    }

    /// Raft's current state. A leader that has lost its majority does not count as the leader.
    pub(super) fn status(&self) -> RaftStatus {
        status(&self.metrics, &self.stores, self.elections.quorum())
    }

    /// This node's report about itself.
    pub(super) fn report(&self) -> PeerReport {
        let status = self.status();
        let about = lock(&self.about).clone();
        // A leader that has become silent does not count. The receiver uses this to decide whether
        // an election is due.
        let is_heard =
            || self.elections.leader_heard_ago().is_some_and(|age| age <= self.timing.lease());
        let leader = status.leader.map(|leader| leader.id);
        PeerReport {
            node: self.node,
            name: about.name,
            http_address: about.http_address,
            grpc_address: about.grpc_address,
            version: about.version,
            role: status.role.name().to_owned(),
            term: status.term,
            leader: leader.filter(|_| status.role == Role::Leader || is_heard()),
            committed: status.committed.unwrap_or(LogIndex(0)),
            applied: status.applied.unwrap_or(LogIndex(0)),
            store_bytes: self.store_bytes.load(Ordering::Relaxed),
            state_hash: self.stores.ledger.state_hash(),
            cluster: self.stores.log.cluster(),
            will_found: about.will_found,
            first_members: about.first_members,
            facts: self.facts(),
        }
    }

    pub(super) fn facts(&self) -> PeerFacts {
        let mut facts = PeerFacts {
            rules: self.rules_max,
            last_log: self.stores.log.last(),
            time: self.clock.known(),
            wall_clock: Some(self.clock.wall()),
            fleet: lock(&self.fleet).clone(),
            ..PeerFacts::default()
        };
        self.add_facts(&mut facts);
        facts
    }

    fn add_facts(&self, facts: &mut PeerFacts) {
        lock(&self.fact_sources).iter().for_each(|source| source(facts));
    }

    /// Whether this node's disk is nearly full. This is called with every submission, so it skips
    /// Raft's facts.
    pub(super) fn disk_is_low(&self) -> bool {
        let mut facts = PeerFacts::default();
        self.add_facts(&mut facts);
        facts.disk_is_low
    }
}

// A node's Raft status, and when it is published: at once when role, term, leader or health
// change, and at most a few times a second when only numbers change.

/// The pause between two updates that differ in numbers only.
const NUMBERS_EVERY: Duration = Duration::from_millis(100);

/// A node's role in its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It appends and replicates entries, and has a majority: one has confirmed it within the lease
    /// (the longest election timeout), or answers its probes.
    Leader,
    /// It follows a leader, or waits for one. A leader that has lost its majority also has this
    /// role.
    Follower,
    /// It has started an election.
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
        let age = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
        self.role == Role::Leader
            && self.millis_since_quorum_ack.is_some_and(|millis| millis <= age)
    }

    /// Whether the difference to `other` should be published at once.
    fn differs_in_kind(&self, other: &Self) -> bool {
        let kind = |status: &Self| {
            (
                status.role,
                status.term,
                status.leader.clone(),
                status.fatal.clone(),
                status.snapshot,
                status.purged,
            )
        };
        kind(self) != kind(other)
    }
}

/// Reads openraft's metrics. Holds no lock after it returns.
pub(super) fn status(
    metrics: &watch::Receiver<Metrics>,
    stores: &Stores,
    quorum: &QuorumClock,
) -> RaftStatus {
    let committed = stores.log.committed();
    let failure = stores.log.failure().or_else(|| stores.ledger.failure());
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
        (_, ServerState::Leader) if quorum.is_lost(&metrics) => Role::Follower,
        (_, ServerState::Leader) => Role::Leader,
        (_, ServerState::Follower) => Role::Follower,
        (_, ServerState::Candidate) => Role::Candidate,
        (_, ServerState::Learner) => Role::Learner,
    };
    let is_known =
        |id: &NodeId| role != Role::Stopped && (role == Role::Leader || *id != metrics.id);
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
        applied: index(metrics.last_applied),
        snapshot: index(metrics.snapshot),
        purged: index(metrics.purged),
        millis_since_quorum_ack: age
            .filter(|_| role != Role::Stopped)
            .map(|age| u64::try_from(age.as_millis()).unwrap_or(u64::MAX)),
        fatal,
    }
}

fn index(id: Option<LogId>) -> Option<LogIndex> {
    id.map(|id| LogIndex(id.index))
}

/// Publishes the status until Raft stops, including the last one. It also checks the status
/// periodically, because a leader can lose its majority without any event.
pub(super) async fn publish(
    mut metrics: watch::Receiver<Metrics>,
    stores: Stores,
    quorum: QuorumClock,
    publisher: watch::Sender<RaftStatus>,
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

/// Logs a change of role, in the words that operators search for.
fn log_role(before: Role, now: &RaftStatus) {
    let (node, term) = (now.node.0, now.term.0);
    match now.role {
        role if role == before => {}
        Role::Leader => log::info!(node, term, "entering leader state"),
        Role::Follower => log::info!(node, term, "entering follower state"),
        Role::Candidate => log::info!(node, term, "entering candidate state"),
        Role::Learner => log::info!(node, term, "entering learner state"),
        Role::Stopped => log::info!(node, term, "raft has stopped"),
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

//! This node, as all parts of a running Raft share it, and the report that it sends to its peers.
//! Nothing here waits for the network.

mod status;

pub use status::{RaftStatus, Role};
pub(super) use status::{publish, publish_deposition, status};

use super::clock::Clock;
use super::elections::{Elections, Mute};
use super::engine::{Engine, RaftConfig};
use super::lag::Lag;
use super::transport::{FleetFacts, KeyRequestHandler, PeerFacts, PeerReport};
use super::types::{NodeId, TypeConfig};
use openraft::network::snapshot_transport::Streaming;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};
use zkpnet_base::finding::Finding;
use zkpnet_ledger::{Digest, LogIndex, RulesVersion};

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
    pub(super) lag: Arc<Mutex<Lag>>,
    pub(super) is_compacting: AtomicBool,
    /// A compaction and an erasure take turns.
    pub(super) file_maintenance: tokio::sync::Mutex<()>,
    pub(super) erasure_finding: Mutex<Option<Finding>>,
    pub(super) snapshot_time_limit: Duration,
    pub(super) snapshot_bytes_max: u64,
    /// Only one process start of another member is recorded at a time.
    pub(super) recording_start: tokio::sync::Mutex<()>,
    /// A snapshot of which a part has been received.
    pub(super) receiving: Arc<tokio::sync::Mutex<Option<Streaming<TypeConfig>>>>,
    /// When the latest part of that snapshot came.
    pub(super) received_at: Mutex<Option<Instant>>,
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
            lag: Arc::new(Mutex::new(Lag::new(config.behind_max))),
            is_compacting: AtomicBool::new(false),
            file_maintenance: tokio::sync::Mutex::default(),
            erasure_finding: Mutex::default(),
            snapshot_time_limit: config.snapshot_time_limit,
            snapshot_bytes_max: config.snapshot_bytes_max,
            recording_start: tokio::sync::Mutex::default(),
            receiving: Arc::default(),
            received_at: Mutex::default(),
            rules_max: config.rules_max,
            fact_sources: Mutex::default(),
            clock: Clock::new(
                config.wall_clock,
                config.clock_wait_limit,
                config.proposal_time_limit,
                engine.stores.ledger.with(|ledger| ledger.now()),
            ),
            engine,
        }
    }

    pub(super) fn engine(&self) -> Arc<Engine> {
        self.engine.clone()
    }

    /// Raft's current state. A leader that has lost its majority does not count as the leader.
    pub(super) fn status(&self) -> RaftStatus {
        status(&self.metrics, &self.stores, self.elections.quorum())
    }

    /// This node's report about itself.
    pub(super) fn report(&self) -> PeerReport {
        let status = self.status();
        let about = self.about.lock().clone();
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
        let stall = self.lag.lock().finding();
        let mut facts = PeerFacts {
            rules: self.rules_max,
            last_log: self.stores.log.last(),
            log_is_lost: self.stores.log.is_lost(),
            time: self.clock.known(),
            wall_clock: Some(self.clock.wall()),
            fleet: self.fleet.lock().clone(),
            findings: stall.into_iter().chain(self.erasure_finding.lock().clone()).collect(),
            is_compacting: self.is_compacting.load(Ordering::Relaxed),
            ..PeerFacts::default()
        };
        self.add_facts(&mut facts);
        facts
    }

    fn add_facts(&self, facts: &mut PeerFacts) {
        self.fact_sources.lock().iter().for_each(|source| source(facts));
    }

    /// Whether entries wait for the installation of a snapshot or for a compaction. Both take as
    /// long as the ledger's size needs.
    pub(super) fn is_rewriting_ledger(&self) -> bool {
        self.lag.lock().is_installing() || self.is_compacting.load(Ordering::Relaxed)
    }

    /// Whether this node's disk is nearly full. This is called with every submission, so it skips
    /// Raft's facts.
    pub(super) fn disk_is_low(&self) -> bool {
        let mut facts = PeerFacts::default();
        self.add_facts(&mut facts);
        facts.disk_is_low
    }
}

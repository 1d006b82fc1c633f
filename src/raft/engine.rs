//! What all parts of a running node work with: openraft, the node's files, its connections to the
//! other members, their latest reports, and the settings. Nothing here waits for the network.

use super::addresses::Addresses;
use super::clock::wall_clock;
use super::log::LogView;
use super::state_machine::LedgerReader;
use super::transport::{PeerReport, PeerTransport};
use super::types::{
    LeaderInfo, Member, MemberRole, Metrics, NodeId, Raft, StartError, StoreId, StoredMembership,
};
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use zkpnet_base::common::millis;
use zkpnet_ledger::{LogIndex, RulesVersion, Term, UnixMillis};

/// How often [`until`] checks its condition.
const LOOK_EVERY: Duration = Duration::from_millis(2);
/// After this time, the leader offers its newest snapshot instead. The installation goes on.
const INSTALLATION_WAIT_MAX: Duration = Duration::from_secs(3600);

pub(super) struct Engine {
    pub(super) node: NodeId,
    pub(super) raft: Raft,
    pub(super) metrics: watch::Receiver<Metrics>,
    pub(super) stores: Stores,
    pub(super) transport: Arc<dyn PeerTransport>,
    /// The same transport, for moving a member.
    pub(super) addresses: Arc<Addresses>,
    pub(super) timing: Timing,
    pub(super) peers: PeerReports,
    pub(super) proposal_capacity: ProposalBudget,
    /// Only one change of members or transfer of leadership runs at a time.
    pub(super) changes: tokio::sync::Mutex<()>,
}

/// The readers of the node's files. They keep no file open.
#[derive(Clone, Debug)]
pub(super) struct Stores {
    pub(super) log: LogView,
    pub(super) ledger: LedgerReader,
}

impl Engine {
    /// Whether openraft considers this node the leader, even if it has lost its majority.
    pub(super) fn is_openraft_leader(&self) -> bool {
        self.metrics.borrow().state.is_leader()
    }

    pub(super) fn term(&self) -> Term {
        Term(self.metrics.borrow().current_term)
    }

    /// The leader that openraft knows of.
    pub(super) fn leader(&self) -> Option<(NodeId, Member)> {
        let metrics = self.metrics.borrow();
        let leader = metrics.current_leader?;
        let member = metrics.membership_config.membership().get_node(&leader)?;
        Some((leader, member.clone()))
    }

    pub(super) fn leader_info(&self) -> Option<LeaderInfo> {
        self.leader().map(|(id, member)| LeaderInfo::new(id, Some(&member)))
    }

    /// The sets of voters, and all members. There are two sets while the voters are being changed.
    pub(super) fn membership(&self) -> (Vec<BTreeSet<NodeId>>, BTreeMap<NodeId, Member>) {
        let metrics = self.metrics.borrow();
        let membership = metrics.membership_config.membership();
        let nodes = membership.nodes().map(|(id, member)| (*id, member.clone())).collect();
        (membership.get_joint_config().clone(), nodes)
    }

    /// All members by node id, as a majority has committed them.
    ///
    /// The leader's own log has a change earlier, including both halves of a change of voters. An
    /// operator who relied on that log and stopped the leader could leave a cluster that cannot
    /// elect another one.
    pub(super) fn members(&self) -> Vec<MemberStatus> {
        let stored = self.stores.ledger.membership();
        let voters = stored.membership().get_joint_config().first();
        let is_leader = self.is_openraft_leader();
        let last = self.metrics.borrow().last_log_index;
        let status = |(&id, member): (&NodeId, &Member)| {
            let is_voter = voters.is_some_and(|voters| voters.contains(&id));
            let matched = if is_leader && id == self.node { last } else { self.matched(id) };
            MemberStatus {
                id,
                name: member.name.clone(),
                address: member.address.clone(),
                role: if is_voter { MemberRole::Voter } else { MemberRole::Learner },
                store: member.store,
                matched: matched.map(LogIndex),
                lag: last
                    .filter(|_| is_leader)
                    .map(|last| last.saturating_sub(matched.unwrap_or(0))),
            }
        };
        stored.nodes().map(status).collect()
    }

    /// The newest membership that this node knows. openraft's metrics contain entries that are not
    /// committed, but they are published some time after a change was applied. So this takes the
    /// newer of both.
    pub(super) fn newest_membership(&self) -> StoredMembership {
        let applied = self.stores.ledger.membership();
        let published = (*self.metrics.borrow().membership_config).clone();
        if published.log_id() > applied.log_id() { published } else { applied }
    }

    /// The newest entry that another member is known to have. Only the leader knows this.
    pub(super) fn matched(&self, id: NodeId) -> Option<u64> {
        let metrics = self.metrics.borrow();
        let matched = metrics.replication.as_ref()?.get(&id)?.as_ref()?;
        Some(matched.index)
    }
}

/// A member, as the node that was asked knows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: NodeId,
    pub name: String,
    /// Address of its Raft port.
    pub address: String,
    pub role: MemberRole,
    pub store: Option<StoreId>,
    /// The newest entry that the member is known to have. Only the leader knows this.
    pub matched: Option<LogIndex>,
    /// Number of entries of the leader's log that the member lacks. Only the leader knows this.
    pub lag: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Timing {
    pub(super) heartbeat: Duration,
    pub(super) election_timeout_min: Duration,
    pub(super) election_timeout_max: Duration,
    pub(super) read_time_limit: Duration,
    pub(super) proposal_time_limit: Duration,
}

impl Timing {
    pub(super) fn new(config: &RaftConfig) -> Self {
        Self {
            heartbeat: config.heartbeat,
            election_timeout_min: config.election_timeout_min,
            election_timeout_max: config.election_timeout_max,
            read_time_limit: config.read_time_limit,
            proposal_time_limit: config.proposal_time_limit,
        }
    }

    /// How long a follower refuses its vote to others after a leader's message. openraft uses the
    /// longest election timeout for this.
    pub(super) fn lease(&self) -> Duration {
        self.election_timeout_max
    }
}

/// Room for the commands that wait to be proposed or are in flight, in bytes.
#[derive(Debug)]
pub(super) struct ProposalBudget {
    free: Arc<Semaphore>,
    total: usize,
}

impl ProposalBudget {
    pub(super) fn new(bytes_max: u64) -> Self {
        let total = usize::try_from(bytes_max).unwrap_or(usize::MAX).min(Semaphore::MAX_PERMITS);
        Self { free: Arc::new(Semaphore::new(total)), total }
    }

    /// Reserves room until the returned value is dropped. `None` if there is not enough.
    pub(super) fn reserve(&self, bytes: u64) -> Option<OwnedSemaphorePermit> {
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.free.clone().try_acquire_many_owned(permits).ok()
    }

    /// Whether no command waits or is in flight.
    pub(super) fn is_unused(&self) -> bool {
        self.free.available_permits() == self.total
    }
}

/// The latest report of each other member, and when the probe was sent that it answers. There are
/// only reports of members, so their number is bounded. Clones share the reports.
#[derive(Clone, Debug, Default)]
pub(super) struct PeerReports(Arc<Mutex<BTreeMap<NodeId, Received>>>);

#[derive(Debug)]
struct Received {
    report: PeerReport,
    asked_at: Instant,
}

impl PeerReports {
    /// A member whose latest report is older than this counts as missing.
    pub(super) const AGE_MAX: Duration = Duration::from_secs(3);

    /// Stores the reply to a probe that was sent at `asked_at`. Drops it if the reply to a later
    /// probe is already here.
    pub(super) fn note(&self, peer: NodeId, report: PeerReport, asked_at: Instant) {
        let mut received = self.0.lock();
        let known = received.get(&peer);
        if known.is_none_or(|known| known.asked_at <= asked_at) {
            if report.is_too_old() && !known.is_some_and(|known| known.report.is_too_old()) {
                tracing::error!(%peer, "a member is refused: {}", PeerReport::TOO_OLD);
            }
            received.insert(peer, Received { report, asked_at });
        }
    }

    /// Whether the peer's latest report shows a release that this one cannot run beside.
    pub(super) fn is_too_old(&self, peer: NodeId) -> bool {
        self.0.lock().get(&peer).is_some_and(|known| known.report.is_too_old())
    }

    /// Drops the reports of nodes that are no longer members.
    pub(super) fn retain(&self, members: &BTreeSet<NodeId>) {
        self.0.lock().retain(|peer, _| members.contains(peer));
    }

    /// All reports and their ages.
    pub(super) fn all(&self) -> BTreeMap<NodeId, (PeerReport, Duration)> {
        let received = self.0.lock();
        received
            .iter()
            .map(|(peer, known)| (*peer, (known.report.clone(), known.asked_at.elapsed())))
            .collect()
    }

    /// Reads the report of each peer that answered a probe not older than `age`. A peer without its
    /// log is left out, because it neither votes nor stores entries.
    pub(super) fn map_reachable<T>(
        &self,
        age: Duration,
        read: impl Fn(&PeerReport) -> T,
    ) -> BTreeMap<NodeId, T> {
        let received = self.0.lock();
        let fresh = received.iter().filter(|(_, known)| {
            known.asked_at.elapsed() <= age && !known.report.facts.log_is_lost
        });
        fresh.map(|(peer, known)| (*peer, read(&known.report))).collect()
    }

    /// The peers that answered a probe not older than `age`.
    pub(super) fn reachable(&self, age: Duration) -> BTreeSet<NodeId> {
        self.map_reachable(age, |_| ()).into_keys().collect()
    }
}

/// Whether `present` holds for a majority of every set. There are two sets while the voters are
/// being changed.
pub(super) fn is_majority(voters: &[BTreeSet<NodeId>], present: impl Fn(&NodeId) -> bool) -> bool {
    !voters.is_empty()
        && voters.iter().all(|set| set.iter().filter(|&id| present(id)).count() * 2 > set.len())
}

/// Waits until the condition is met or the deadline has passed. Returns whether the condition is
/// met.
pub async fn until(deadline: Instant, mut is_met: impl FnMut() -> bool) -> bool {
    loop {
        if is_met() {
            return true;
        }
        if Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// [`RaftConfig::new`] sets defaults that suit a cluster in one data centre.
#[derive(Clone, Debug)]
pub struct RaftConfig {
    pub node: NodeId,
    /// The data directory.
    pub directory: PathBuf,
    /// The leader's heartbeat interval.
    pub heartbeat: Duration,
    /// How long a candidate waits for votes. A member that has lost its leader waits between an
    /// eighth and half of this time before it starts an election.
    pub election_timeout_min: Duration,
    /// How long a leader may be silent. A follower votes for no other candidate until this time has
    /// passed since the leader's last message.
    pub election_timeout_max: Duration,
    /// How long a proposal may take. After that its outcome is reported as unknown.
    pub proposal_time_limit: Duration,
    /// How long a read barrier may take before the read is refused.
    pub read_time_limit: Duration,
    /// How long a member may take to answer one snapshot chunk. The leader sends it five times, and
    /// then begins again. It waits longer while the member answers that it is installing.
    pub snapshot_time_limit: Duration,
    /// How long after its commit an entry may be unapplied here, before this node reports that.
    pub behind_max: Duration,
    /// Maximum number of commands in one log entry.
    pub entry_commands_max: u32,
    /// Maximum size of the commands in one log entry, and so of a single command.
    pub entry_bytes_max: u64,
    /// Maximum number of entries that are proposed but not yet applied.
    pub entries_in_flight_max: u32,
    /// Maximum number of commands that wait to be put into an entry.
    pub proposals_waiting_max: u32,
    /// Maximum total size of the commands that wait or are in flight.
    pub proposal_bytes_max: u64,
    /// Maximum number of entries in one message to a follower.
    pub message_entries_max: u64,
    /// Maximum size of the entries in one message to a follower. A single entry is always sent.
    pub message_bytes_max: u64,
    /// Maximum size of the recent entries that are cached in memory.
    pub log_cache_bytes_max: u64,
    /// A snapshot is built when the log has grown by this many entries since the last one.
    pub snapshot_after_entries: u64,
    /// A snapshot is also built when the log has grown by this many bytes since the last one. A
    /// snapshot that is larger than this is replaced only when the log has a quarter of its size.
    pub snapshot_after_bytes: u64,
    /// Number of entries that stay in the log although a snapshot covers them. They serve followers
    /// that lag a little.
    pub log_entries_kept: u64,
    /// Size of the snapshot chunk in one message.
    pub snapshot_chunk_bytes: u64,
    /// Maximum size of a snapshot that this node accepts.
    pub snapshot_bytes_max: u64,
    /// The interval at which deleted inputs are erased from the files. A node reports it if that
    /// has failed for another interval.
    pub erase_every: Duration,
    /// The newest version of the ledger's rules that this node supports. Set it below the build's
    /// own version to keep a cluster on the older rules. The last release can then still be
    /// installed again.
    pub rules_max: RulesVersion,
    pub wall_clock: fn() -> UnixMillis,
    /// How long the wall clocks of a majority must differ from the cluster's time by more than a
    /// minute before the leader corrects it.
    pub clock_wait_limit: Duration,
    /// Maximum number of entries whose events wait for the reader of
    /// [`EventStream`](super::EventStream).
    pub events_waiting_max: u32,
    pub shutdown_time_limit: Duration,
    /// How long a leader may try to transfer its leadership before it shuts down. Zero disables the
    /// transfer.
    pub hand_over_time_limit: Duration,
}

impl RaftConfig {
    #[must_use]
    pub fn new(node: NodeId, directory: impl Into<PathBuf>) -> Self {
        Self {
            node,
            directory: directory.into(),
            heartbeat: Duration::from_millis(100),
            election_timeout_min: Duration::from_millis(500),
            election_timeout_max: Duration::from_millis(1000),
            proposal_time_limit: Duration::from_secs(10),
            read_time_limit: Duration::from_secs(3),
            snapshot_time_limit: Duration::from_secs(60),
            behind_max: Duration::from_secs(60),
            entry_commands_max: 256,
            entry_bytes_max: 2 << 20,
            // Commands that arrive meanwhile share the next entry. Fewer entries cost less, and
            // that gains more than having two in flight.
            entries_in_flight_max: 1,
            proposals_waiting_max: 4096,
            proposal_bytes_max: 64 << 20,
            message_entries_max: 128,
            message_bytes_max: 4 << 20,
            log_cache_bytes_max: 32 << 20,
            snapshot_after_entries: 20_000,
            snapshot_after_bytes: 128 << 20,
            log_entries_kept: 2_000,
            snapshot_chunk_bytes: 1 << 20,
            snapshot_bytes_max: 16 << 30,
            // The manual promises an hour, which leaves time for a large ledger and for retries.
            erase_every: Duration::from_secs(30 * 60),
            rules_max: RulesVersion::NEWEST,
            wall_clock,
            clock_wait_limit: Duration::from_secs(60),
            events_waiting_max: 8192,
            shutdown_time_limit: Duration::from_secs(10),
            hand_over_time_limit: Duration::from_secs(2),
        }
    }

    /// Checks the settings and converts them to openraft's configuration.
    pub(super) fn to_openraft(&self) -> Result<Config, StartError> {
        let refuse = |reason: &str| Err(StartError::Config(reason.to_owned()));
        if self.heartbeat * 2 > self.election_timeout_min {
            return refuse("the election timeout must be at least twice the heartbeat interval");
        }
        if self.entry_bytes_max * 2 > zkpnet_base::codec::DECODE_BYTES_MAX as u64 {
            return refuse("an entry must not be larger than half of what a record may be");
        }
        let counts =
            [self.entry_commands_max, self.entries_in_flight_max, self.proposals_waiting_max];
        if counts.contains(&0) || self.snapshot_after_entries == 0 || self.snapshot_chunk_bytes == 0
        {
            return refuse("a limit must not be zero");
        }
        let config = Config {
            cluster_name: "zkpnet".into(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election_timeout_min),
            election_timeout_max: millis(self.election_timeout_max),
            // `network` limits each request. This limits its wait for an installation.
            install_snapshot_timeout: millis(INSTALLATION_WAIT_MAX),
            max_payload_entries: self.message_entries_max,
            // A follower that lags by more entries than the log keeps is served faster by a
            // snapshot.
            replication_lag_threshold: self.snapshot_after_entries + self.log_entries_kept,
            // The `compaction` module decides that.
            snapshot_policy: SnapshotPolicy::Never,
            snapshot_max_chunk_size: self.snapshot_chunk_bytes,
            max_in_snapshot_log_to_keep: self.log_entries_kept,
            // The `elections` module decides when a node starts an election.
            enable_elect: false,
            ..Config::default()
        };
        config.validate().map_err(|error| StartError::Config(error.to_string()))
    }
}

//! Decides when this node starts an election and when it stops leading, and transfers leadership.
//!
//! openraft 0.9 does none of this. openraft 0.10 does, so this module can then be deleted:
//!
//! - **Pre-vote**: a node starts an election only if a majority would vote for it, and no election
//!   of a removed member disturbs the others. Replaced by `Config::enable_pre_vote`.
//! - **Check-quorum**: a leader that has lost its majority stops leading and sends no heartbeats.
//!   Replaced by the lease of openraft's leader, and by `Config::quorum_loss_probe_interval`.
//! - **Transfer**: another voter takes over the leadership. Replaced by `Trigger::transfer_leader`.
//!
//! Everything works from outside, by probes and by messages that openraft understands. The other
//! modules use only [`Elections`] and the types that it returns. `docs/decisions/0001` explains
//! the choices.

use super::engine::{Engine, is_majority, until};
use super::hangs::Hangs;
use super::transport::{PeerReply, PeerReport, PeerRequest, Probe};
use super::types::{AdminError, LogId, Member, Metrics, NodeId, StoredMembership, TypeConfig};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest};
use openraft::{CommittedLeaderId, Vote};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinSet;
use zkpnet_base::common::lock;
use zkpnet_base::log;
use zkpnet_ledger::Term;

/// What this node knows about the leader, besides openraft's own state.
pub(super) struct Elections {
    engine: Arc<Engine>,
    /// When this node last accepted a leader's message.
    heard: Mutex<Option<Instant>>,
    quorum: QuorumClock,
    mute: Mute,
    /// Whether this node is transferring its leadership.
    is_transferring: AtomicBool,
    pub(super) hangs: Hangs,
}

impl Elections {
    pub(super) fn new(engine: Arc<Engine>, mute: Mute) -> Self {
        let quorum = QuorumClock::new(engine.timing.lease());
        Self {
            engine,
            heard: Mutex::default(),
            quorum,
            mute,
            is_transferring: AtomicBool::new(false),
            hangs: Hangs::default(),
        }
    }

    /// Called when this node has accepted a leader's message.
    pub(super) fn note_leader(&self) {
        *lock(&self.heard) = Some(Instant::now());
    }

    /// How long ago this node last accepted a leader's message.
    pub(super) fn leader_heard_ago(&self) -> Option<Duration> {
        lock(&self.heard).map(|heard| heard.elapsed())
    }

    /// When a majority last confirmed this node as the leader.
    pub(super) const fn quorum(&self) -> &QuorumClock {
        &self.quorum
    }

    /// Whether openraft considers this node the leader although it has lost its majority.
    pub(super) fn has_lost_majority(&self) -> bool {
        let metrics = self.engine.metrics.borrow();
        metrics.state.is_leader() && self.quorum.is_lost(&metrics)
    }

    /// Whether this node accepts no proposals, because another one is about to lead.
    pub(super) fn is_transferring(&self) -> bool {
        self.is_transferring.load(Ordering::Acquire)
    }
}

// When this node starts an election.
//
// Every member probes every other member once per heartbeat interval. A node **starts an
// election** when a majority of the voters, including itself, is reachable, knows no living
// leader, and has no newer log. These voters would grant a pre-vote: a voter refuses all
// candidates for the time of a lease after a leader's last message. So a node that was cut off
// returns with the term that it left with, and deposes no leader. The condition must hold for a
// short random time, so that not all nodes start an election at once.
//
// openraft's own election timer is off. It would wait for the lease and then for an election
// timeout, so a lost leader would be noticed after twice the time.

/// Maximum number of unanswered probes to one peer. A slow peer is probed again before it has
/// answered.
const PROBES_WAITING_MAX: u32 = 4;
/// A node that hangs starts an election this many leases later than the others. It must start one
/// in the end: its log may be the only one that is new enough to win.
const HANGING_WAIT_LEASES: u32 = 5;

impl Elections {
    /// Probes the other members with this node's `report`, and decides, until it is aborted.
    pub(super) async fn run(self: Arc<Self>, report: impl Fn() -> PeerReport + Send) {
        let engine = &self.engine;
        let mut prober = Prober::default();
        let mut timer = ElectionTimer::default();
        let pause = (engine.timing.heartbeat / 2).max(Duration::from_millis(1));
        loop {
            let (voters, members) = engine.membership();
            prober.ask(engine, &members, || self.hangs.for_probe(report()));
            self.hangs.retain(|id| members.contains_key(id));
            let reachable =
                engine.peers.of_reachable(engine.timing.election_timeout_max, Follows::of);
            let is_in_reach =
                is_majority(&voters, |id| *id == engine.node || reachable.contains_key(id));
            if is_in_reach {
                self.quorum.note_reach();
            }
            if timer.is_due(&self, &voters, &reachable) && timer.has_the_newest_vote(engine).await {
                log::info!(
                    node = %engine.node,
                    "there is no active leader: this node starts an election"
                );
                // This fails only when Raft has stopped. Then this task ends as well.
                let _ = engine.raft.trigger().elect().await;
            }
            self.decide_silence(is_in_reach);
            tokio::time::sleep(pause).await;
        }
    }
}

/// Whether a candidate may be elected. A member that was removed and has not learnt of it yet must
/// not disturb the leader.
pub(super) fn may_be_elected(known: &StoredMembership, request: &VoteRequest<NodeId>) -> bool {
    let candidate = request.vote.leader_id.voted_for();
    let is_member =
        candidate.is_some_and(|candidate| known.membership().get_node(&candidate).is_some());
    // A candidate whose log continues after the membership known here may have joined since. The
    // log of a removed node ends before the entry that removed it. A node without members has not
    // received any membership yet.
    is_member || known.nodes().next().is_none() || request.last_log_id > *known.log_id()
}

/// Whether a peer would refuse its vote because there is a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Follows {
    /// It leads, or received a leader's message within the lease.
    ALeader,
    /// It would vote for a candidate whose log is at least as new as its own.
    Nobody {
        /// The last entry of its log. Also `None` for an earlier version, which does not report it.
        last_log: Option<LogId>,
    },
}

impl Follows {
    fn of(report: &PeerReport) -> Self {
        let last_log = report.facts.last_log;
        report.leader.map_or(Self::Nobody { last_log }, |_| Self::ALeader)
    }
}

#[derive(Default)]
struct Prober {
    running: JoinSet<NodeId>,
    waiting: BTreeMap<NodeId, u32>,
    asked_at: Option<Instant>,
}

impl Prober {
    fn ask(
        &mut self,
        engine: &Engine,
        members: &BTreeMap<NodeId, Member>,
        report: impl Fn() -> PeerReport,
    ) {
        while let Some(ended) = self.running.try_join_next() {
            if let Ok(peer) = ended
                && let Some(count) = self.waiting.get_mut(&peer)
            {
                *count = count.saturating_sub(1);
            }
        }
        if self.asked_at.is_some_and(|asked| asked.elapsed() < engine.timing.heartbeat) {
            return;
        }
        let now = Instant::now();
        self.asked_at = Some(now);
        self.waiting.retain(|peer, _| members.contains_key(peer));
        engine.peers.retain(&members.keys().copied().collect());
        for (&peer, member) in members.iter().filter(|(peer, _)| **peer != engine.node) {
            let count = self.waiting.entry(peer).or_default();
            if *count >= PROBES_WAITING_MAX {
                continue;
            }
            *count += 1;
            let probe =
                PeerRequest::Probe(Box::new(Probe { sender: report(), state_hash_at: None }));
            let limit = engine.timing.election_timeout_min;
            let reply = engine.transport.call(peer, member, probe, limit);
            let board = engine.peers.clone();
            self.running.spawn(async move {
                if let Ok(PeerReply::Probe(report, _)) = reply.await {
                    board.note(peer, *report, now);
                }
                peer
            });
        }
    }
}

/// Decides when this node starts an election.
#[derive(Default)]
struct ElectionTimer {
    /// Since when the condition holds, and for how long it must hold.
    since: Option<(Instant, Duration)>,
    /// This node's vote at the last check.
    vote: Option<Vote<NodeId>>,
    /// When this node last led. A leader receives no heartbeats, so `Elections::heard` does not
    /// cover that time.
    led: Option<Instant>,
}

impl ElectionTimer {
    /// Whether this node should start an election now.
    fn is_due(
        &mut self,
        elections: &Elections,
        voters: &[BTreeSet<NodeId>],
        reachable: &BTreeMap<NodeId, Follows>,
    ) -> bool {
        let engine = &elections.engine;
        let now = Instant::now();
        let (vote, is_leader) = {
            let metrics = engine.metrics.borrow();
            (metrics.vote, metrics.state.is_leader())
        };
        if is_leader {
            self.led = Some(now);
        }
        let has_voted =
            self.vote.replace(vote).is_some_and(|before| before != vote) && !vote.committed;
        let lease = engine.timing.lease();
        let is_quiet = elections.leader_heard_ago().is_none_or(|age| age > lease)
            && self.led.is_none_or(|led| now.duration_since(led) > lease);
        let last_log = engine.stores.log.last();
        let would_vote = |id: &NodeId| match reachable.get(id) {
            _ if *id == engine.node => true,
            Some(Follows::Nobody { last_log: theirs }) => *theirs <= last_log,
            Some(Follows::ALeader) | None => false,
        };
        let is_voter = voters.iter().any(|set| set.contains(&engine.node));
        if !is_quiet || !is_voter || !is_majority(voters, would_vote) {
            self.since = None;
            return false;
        }
        let timeout = engine.timing.election_timeout_min;
        if has_voted {
            // An election is in progress, started by this node or by another one. It gets the time
            // that voters have for their answers.
            self.since = Some((now, timeout + hold(timeout)));
        }
        let is_alone = voters.iter().all(|set| set.iter().eq([&engine.node]));
        let begin = || (now, if is_alone { Duration::ZERO } else { hold(timeout) });
        let (since, pause) = *self.since.get_or_insert_with(begin);
        let holds_back = elections.hangs.is_own() && !is_alone;
        let pause = if holds_back { pause + lease * HANGING_WAIT_LEASES } else { pause };
        if now.duration_since(since) < pause {
            return false;
        }
        self.since = Some((now, timeout + hold(timeout)));
        true
    }

    /// Whether this node has voted for no other candidate in the last milliseconds. The metrics do
    /// not show such a vote yet. To start an election now would depose the leader that this node
    /// has just helped to elect.
    async fn has_the_newest_vote(&self, engine: &Engine) -> bool {
        // openraft does not answer while its disk hangs. The probes must go on meanwhile.
        let vote = engine.raft.with_raft_state(|state| *state.vote_ref());
        let vote = tokio::time::timeout(engine.timing.lease(), vote).await;
        matches!(vote, Ok(Ok(vote)) if self.vote == Some(vote))
    }
}

/// A random pause between an eighth and half of the shortest election timeout. Most elections are
/// over within the eighth.
fn hold(election_timeout_min: Duration) -> Duration {
    use rand_core::RngCore as _;
    let mut bytes = [0; 4];
    // Without random numbers two candidates may collide. Then the one with the higher node id is
    // elected.
    let _ = rand_core::OsRng.try_fill_bytes(&mut bytes);
    let share = f64::from(u32::from_le_bytes(bytes)) / f64::from(u32::MAX);
    election_timeout_min.mul_f64(0.125 + 0.375 * share)
}

// When a leader has lost its majority.
//
// Such a leader no longer counts as the leader. Clients, actors and the other members then look
// for another one.
//
// **Muting**: it also stops sending heartbeats when no majority has confirmed it for a lease and
// its probes reach no majority. Otherwise, if only the messages back to the leader were lost, its
// followers would renew their leases for ever, and nothing could be committed any more.

/// Whether this leader must not send entries and heartbeats. Clones share the state.
#[derive(Clone, Debug, Default)]
pub(super) struct Mute(Arc<AtomicBool>);

impl Mute {
    pub(super) fn is_on(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }

    /// Sets the state, and returns whether it has changed.
    fn set(&self, is_on: bool) -> bool {
        self.0.swap(is_on, Ordering::AcqRel) != is_on
    }
}

impl Elections {
    /// Mutes this leader, or lets it send again. `is_in_reach` says whether a majority of the
    /// voters answers its probes.
    fn decide_silence(&self, is_in_reach: bool) {
        let engine = &self.engine;
        let is_lost = engine.is_openraft_leader()
            && self.quorum.age(&engine.metrics.borrow()) > engine.timing.lease()
            && !is_in_reach;
        if self.mute.set(is_lost) {
            if is_lost {
                log::warn!(
                    node = %engine.node,
                    "no majority answers: this leader falls silent"
                );
            } else {
                log::info!(node = %engine.node, "a majority is in reach again");
            }
        }
    }
}

/// When a majority last confirmed this node as the leader, by this node's clock. openraft's metrics
/// contain only the age of that confirmation, and openraft publishes none while it is stuck. So
/// this stores the time and not the age.
#[derive(Clone, Debug)]
pub(super) struct QuorumClock {
    confirmed: Arc<Mutex<Option<Confirmed>>>,
    /// When a majority of the voters last answered this node's probes.
    reached: Arc<Mutex<Option<Instant>>>,
    lease: Duration,
}

/// After this many leases without a confirmation, a leader has lost its majority even if its probes
/// are answered. Its Raft is stuck, and another leader has been elected by then.
const STUCK_LEASES: u32 = 3;

#[derive(Clone, Copy, Debug)]
struct Confirmed {
    term: u64,
    at: Instant,
}

impl QuorumClock {
    fn new(lease: Duration) -> Self {
        Self { confirmed: Arc::default(), reached: Arc::default(), lease }
    }

    /// The time for which a confirmation counts.
    pub(super) const fn lease(&self) -> Duration {
        self.lease
    }

    /// Records that a majority of the voters answers probes.
    fn note_reach(&self) {
        *lock(&self.reached) = Some(Instant::now());
    }

    /// Whether a leader has lost its majority: none has confirmed it for a lease, and none answers
    /// its probes either. A slow disk delays only the confirmation, and then the leader goes on
    /// leading.
    pub(super) fn is_lost(&self, metrics: &Metrics) -> bool {
        let age = self.age(metrics);
        let is_in_reach = lock(&self.reached).is_some_and(|at| at.elapsed() <= self.lease / 2);
        age > self.lease && (!is_in_reach || age > self.lease * STUCK_LEASES)
    }

    fn observe(&self, metrics: &Metrics) {
        let mut confirmed = lock(&self.confirmed);
        if !metrics.state.is_leader() {
            *confirmed = None;
            return;
        }
        // A majority has just elected this leader. That counts as the first confirmation.
        let fresh = Confirmed { term: metrics.current_term, at: Instant::now() };
        let known = confirmed.filter(|known| known.term == metrics.current_term).unwrap_or(fresh);
        let ago = metrics.millis_since_quorum_ack.map(Duration::from_millis);
        let acknowledged = ago.and_then(|ago| Instant::now().checked_sub(ago));
        *confirmed =
            Some(Confirmed { at: acknowledged.map_or(known.at, |at| at.max(known.at)), ..known });
    }

    /// The time since a majority last confirmed this leader. Zero if it is the only voter.
    pub(super) fn age(&self, metrics: &Metrics) -> Duration {
        let is_only_voter = metrics.membership_config.voter_ids().all(|id| id == metrics.id);
        let known = lock(&self.confirmed).filter(|known| known.term == metrics.current_term);
        if is_only_voter {
            Duration::ZERO
        } else {
            known.map_or(Duration::ZERO, |known| known.at.elapsed())
        }
    }

    /// Watches openraft until it stops.
    pub(super) async fn follow(self, mut metrics: watch::Receiver<Metrics>) {
        loop {
            self.observe(&metrics.borrow_and_update());
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }
}

// Transfers leadership, which openraft 0.9 leaves to its user.
//
// The leader accepts no proposals for a moment, waits until the successor has its whole log,
// releases the voters, and asks the successor to start an election.
//
// **Releasing the voters** is necessary because a voter refuses all candidates for a lease after a
// leader's message. The leader sends each voter, itself included, the vote that the successor is
// about to request. It does so with an `AppendEntries` message of the next term that names an
// entry that no node has. The receiver adopts the vote and leaves its log unchanged. This also
// ends the lease, which belongs to the old leader. That is safe: the vote counts only when the
// successor requests it and its log is as new as the voter's. If the successor fails at that
// moment, another leader is elected after the next election timeout.

/// Number of entries that a voter may have left to apply when it is chosen to become the leader.
pub(super) const SUCCESSOR_LAG_MAX: u64 = 100;
/// How long a leader that hangs waits for the proposals in progress. They may never end.
const HANGING_DRAIN_LIMIT: Duration = Duration::from_secs(1);

impl Elections {
    /// Transfers leadership to `to`, or to the reachable voter with the newest log. Waits for a new
    /// leader for at most `limit`.
    pub(super) async fn transfer(
        &self,
        to: Option<NodeId>,
        limit: Duration,
    ) -> Result<NodeId, AdminError> {
        let deadline = Instant::now() + limit;
        let changes = self.engine.changes.lock();
        let Ok(_changing) = tokio::time::timeout_at(deadline.into(), changes).await else {
            return Err(AdminError::Unavailable("the members are being changed".to_owned()));
        };
        self.transfer_locked(to, deadline).await
    }

    /// Like [`Self::transfer`], for a caller that already holds the lock on changes.
    pub(super) async fn transfer_locked(
        &self,
        to: Option<NodeId>,
        deadline: Instant,
    ) -> Result<NodeId, AdminError> {
        let engine = &*self.engine;
        if !engine.is_openraft_leader() {
            return Err(AdminError::NotLeader { leader: engine.leader_info() });
        }
        let term = engine.term();
        let (voters, members) = engine.membership();
        // A leader that was elected a moment ago may not have all members' reports yet.
        let soon = deadline.min(Instant::now() + engine.timing.heartbeat * 3);
        let choose = || successor(engine, &self.hangs, &voters, to);
        until(soon, || !matches!(choose(), Err(AdminError::Unavailable(_)))).await;
        let successor = choose()?;
        let _transferring = Transferring::begin(&self.is_transferring);
        // Half of the time is for the proposals in progress. The rest is for the election.
        let half = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
        let began = Instant::now();
        let is_given_up = || self.hangs.is_own() && began.elapsed() >= HANGING_DRAIN_LIMIT;
        let is_ready = || {
            (engine.proposal_room.is_unused() || is_given_up()) && has_everything(engine, successor)
        };
        if !until(half, is_ready).await {
            return Err(AdminError::Unavailable(format!(
                "node {successor} has not caught up in time"
            )));
        }
        // This stores a vote, and the disk may hang.
        let freed = free_voters(engine, &voters, &members, successor, term);
        let late = |_| AdminError::OutcomeUnknown("no new leader was elected in time".to_owned());
        tokio::time::timeout_at(deadline.into(), freed).await.map_err(late)??;
        let Some(member) = members.get(&successor) else {
            return Err(AdminError::Refused(format!("node {successor} is no member")));
        };
        ask_to_take_over(engine, successor, member, term).await?;
        let new_leader =
            || engine.leader().map(|(leader, _)| leader).filter(|_| engine.term() > term);
        until(deadline, || new_leader().is_some()).await;
        match new_leader() {
            Some(leader) if to.is_none_or(|to| to == leader) => Ok(leader),
            Some(leader) => {
                Err(AdminError::Unavailable(format!("node {leader} was elected instead")))
            }
            None => Err(AdminError::OutcomeUnknown("no new leader was elected in time".to_owned())),
        }
    }

    /// Starts an election in the next term, if the sender leads the current term `term`.
    pub(super) async fn take_over(&self, from: Option<NodeId>, term: Term) -> Result<(), String> {
        let (now, leader) = (self.engine.term(), self.engine.leader());
        if now != term {
            return Err(format!("this node is in term {now}, not in term {term}"));
        }
        if leader.is_none_or(|(leader, _)| Some(leader) != from) {
            return Err("the sender is not the leader".to_owned());
        }
        if self.hangs.is_own() {
            return Err(format!("node {} hangs", self.engine.node));
        }
        self.engine.raft.trigger().elect().await.map_err(|error| error.to_string())
    }
}

/// Holds proposals back until it is dropped.
struct Transferring<'a>(&'a AtomicBool);

impl<'a> Transferring<'a> {
    fn begin(is_transferring: &'a AtomicBool) -> Self {
        is_transferring.store(true, Ordering::Release);
        Self(is_transferring)
    }
}

impl Drop for Transferring<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

async fn ask_to_take_over(
    engine: &Engine,
    successor: NodeId,
    member: &Member,
    term: Term,
) -> Result<(), AdminError> {
    let request = PeerRequest::TakeOver { term };
    match engine.transport.call(successor, member, request, call_limit(engine)).await {
        Ok(PeerReply::TakeOver(Ok(()))) => Ok(()),
        Ok(PeerReply::TakeOver(Err(reason))) => Err(AdminError::Unavailable(reason)),
        Ok(_) => Err(AdminError::Unavailable("the successor answered something else".to_owned())),
        Err(error) => Err(AdminError::OutcomeUnknown(error.to_string())),
    }
}

/// Chooses the next leader, or checks `to`.
fn successor(
    engine: &Engine,
    hangs: &Hangs,
    voters: &[BTreeSet<NodeId>],
    to: Option<NodeId>,
) -> Result<NodeId, AdminError> {
    let reachable = engine.peers.reachable(engine.timing.election_timeout_max);
    let is_voter = |id: &NodeId| voters.iter().all(|set| set.contains(id));
    match to {
        Some(to) if to == engine.node => {
            Err(AdminError::Refused(format!("node {to} leads already")))
        }
        Some(to) if !is_voter(&to) => Err(AdminError::Refused(format!("node {to} is no voter"))),
        Some(to) if !reachable.contains(&to) => {
            Err(AdminError::Unavailable(format!("node {to} is unreachable")))
        }
        Some(to) if hangs.is_hanging(to) => {
            Err(AdminError::Unavailable(format!("node {to} hangs")))
        }
        Some(to) => Ok(to),
        None => {
            let candidates = reachable.iter().filter(|id| **id != engine.node && is_voter(id));
            let rank = |id: NodeId| {
                (!hangs.is_hanging(id), !hangs.has_hung_recently(id), engine.matched(id))
            };
            match candidates.copied().max_by_key(|id| rank(*id)) {
                Some(best) => successor(engine, hangs, voters, Some(best)),
                None => Err(AdminError::Unavailable("no other voter is reachable".to_owned())),
            }
        }
    }
}

fn has_everything(engine: &Engine, id: NodeId) -> bool {
    let last = engine.metrics.borrow().last_log_index;
    engine.matched(id) == last
}

fn call_limit(engine: &Engine) -> Duration {
    engine.timing.election_timeout_min
}

/// Sends the voters the vote that the successor will request. See the module's documentation.
async fn free_voters(
    engine: &Engine,
    voters: &[BTreeSet<NodeId>],
    members: &BTreeMap<NodeId, Member>,
    successor: NodeId,
    term: Term,
) -> Result<(), AdminError> {
    let request = || AppendEntriesRequest::<TypeConfig> {
        vote: Vote::new(term.0 + 1, successor),
        // No log has this entry. So nothing is appended after it, and nothing is truncated.
        prev_log_id: Some(LogId::new(CommittedLeaderId::new(term.0 + 1, successor), u64::MAX - 1)),
        entries: Vec::new(),
        leader_commit: None,
    };
    let mut calls = JoinSet::new();
    let ids: BTreeSet<NodeId> = voters.iter().flatten().copied().collect();
    for id in ids.into_iter().filter(|id| *id != engine.node && *id != successor) {
        let Some(member) = members.get(&id) else { continue };
        let call = engine.transport.call(
            id,
            member,
            PeerRequest::AppendEntries(request()),
            call_limit(engine),
        );
        calls.spawn(async move { (id, call.await) });
    }
    let own = engine.raft.append_entries(request()).await.map_err(|_| AdminError::Stopped)?;
    let mut free = BTreeSet::from([successor]);
    let is_free = |reply: &AppendEntriesResponse<NodeId>| {
        !matches!(reply, AppendEntriesResponse::HigherVote(_))
    };
    if is_free(&own) {
        free.insert(engine.node);
    }
    while !is_majority(voters, |id| free.contains(id)) {
        match calls.join_next().await {
            Some(Ok((id, Ok(PeerReply::AppendEntries(reply))))) if is_free(&reply) => {
                free.insert(id);
            }
            Some(_) => {}
            // The successor may still be elected when the leases have expired.
            None => break,
        }
    }
    // The other voters still receive their message.
    calls.detach_all();
    Ok(())
}

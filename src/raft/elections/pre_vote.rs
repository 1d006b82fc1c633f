//! When this node starts an election.
//!
//! Every member probes every other member once per heartbeat interval. A node **starts an
//! election** when a majority of the voters, including itself, is reachable, knows no living
//! leader, and has no newer log. These voters would grant a pre-vote: a voter refuses all
//! candidates for the time of a lease after a leader's last message. So a node that was cut off
//! returns with the term that it left with, and deposes no leader. The condition must hold for a
//! short random time, so that not all nodes start an election at once.
//!
//! openraft's own election timer is off. It would wait for the lease and then for an election
//! timeout, so a lost leader would be noticed after twice the time.

use super::Elections;
use crate::engine::{Engine, is_majority};
use crate::transport::{PeerReply, PeerReport, PeerRequest};
use crate::types::{LogId, Member, NodeId, StoredMembership};
use openraft::Vote;
use openraft::raft::VoteRequest;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Maximum number of unanswered probes to one peer. A slow peer is probed again before it has
/// answered.
const PROBES_WAITING_MAX: u32 = 4;
/// A node that hangs starts an election this many leases later than the others. It must start one
/// in the end: its log may be the only one that is new enough to win.
const HANGING_WAIT_LEASES: u32 = 5;

impl Elections {
    /// Probes the other members with this node's `report`, and decides, until it is aborted.
    pub(crate) async fn run(self: Arc<Self>, report: impl Fn() -> PeerReport + Send) {
        let engine = &self.engine;
        let mut prober = Prober::default();
        let mut timer = ElectionTimer::default();
        let pause = (engine.timing.heartbeat / 2).max(Duration::from_millis(1));
        loop {
            let (voters, members) = engine.membership();
            prober.ask(engine, &members, || self.hangs.for_probe(report()));
            self.hangs.retain(|id| members.contains_key(id));
            let reachable = engine
                .peers
                .map_reachable(engine.timing.election_timeout_max, Follows::from_report);
            let is_in_reach =
                is_majority(&voters, |id| *id == engine.node || reachable.contains_key(id));
            if is_in_reach {
                self.quorum.note_reach();
            }
            if timer.is_due(&self, &voters, &reachable) && timer.has_the_newest_vote(engine).await {
                tracing::info!(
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
pub(crate) fn may_be_elected(known: &StoredMembership, request: &VoteRequest<NodeId>) -> bool {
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
        /// The last entry of its log.
        last_log: Option<LogId>,
    },
}

impl Follows {
    fn from_report(report: &PeerReport) -> Self {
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
            let probe = PeerRequest::probe(report(), None);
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
        if !is_quiet || !is_voter || engine.stores.log.is_lost() || !is_majority(voters, would_vote)
        {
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
    let mut bytes = [0; 4];
    // Without random numbers two candidates may collide. Then the one with the higher node id is
    // elected.
    let _ = getrandom::fill(&mut bytes);
    let share = f64::from(u32::from_le_bytes(bytes)) / f64::from(u32::MAX);
    election_timeout_min.mul_f64(0.125 + 0.375 * share)
}

//! Transfers leadership, which openraft 0.9 leaves to its user.
//!
//! The leader accepts no proposals for a moment, waits until the successor has its whole log,
//! passes it its secrets, releases the voters, and asks the successor to start an election.
//!
//! **Releasing the voters** is necessary because a voter refuses all candidates for a lease after a
//! leader's message. The leader sends each voter, itself included, the vote that the successor is
//! about to request. It does so with an `AppendEntries` message of the next term that names an
//! entry that no node has. The receiver adopts the vote and leaves its log unchanged. This also
//! ends the lease, which belongs to the old leader. That is safe: the vote counts only when the
//! successor requests it and its log is as new as the voter's. If the successor fails at that
//! moment, another leader is elected after the next election timeout.

use super::Elections;
use crate::engine::{Engine, is_majority, until};
use crate::hangs::Hangs;
use crate::transport::{PeerReply, PeerRequest};
use crate::types::{AdminError, LogId, Member, NodeId, TypeConfig};
use futures_util::future::BoxFuture;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::{CommittedLeaderId, Vote};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use zkpnet_ledger::Term;

/// Number of entries that a voter may have left to apply when it is chosen to become the leader.
pub(crate) const SUCCESSOR_LAG_MAX: u64 = 100;
/// How long a leader that hangs waits for the proposals in progress. They may never end.
const HANGING_DRAIN_LIMIT: Duration = Duration::from_secs(1);

impl Elections {
    /// Transfers leadership to `to`, or to the reachable voter with the newest log. Waits for a new
    /// leader for at most `limit`.
    pub(crate) async fn transfer(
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
    pub(crate) fn transfer_locked(
        &self,
        to: Option<NodeId>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<NodeId, AdminError>> {
        Box::pin(async move {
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
            let half = halfway_to(deadline);
            let began = Instant::now();
            let is_given_up = || self.hangs.is_own() && began.elapsed() >= HANGING_DRAIN_LIMIT;
            let is_ready = || {
                (engine.proposal_capacity.is_unused() || is_given_up())
                    && has_everything(engine, successor)
            };
            if !until(half, is_ready).await {
                return Err(AdminError::Unavailable(format!(
                    "node {successor} has not caught up in time"
                )));
            }
            let Some(member) = members.get(&successor) else {
                return Err(AdminError::Refused(format!("node {successor} is no member")));
            };
            let passed = self.pass_secrets(successor, member, halfway_to(deadline)).await;
            // A leader that hangs would serve no task by staying.
            if !self.hangs.is_own() {
                passed?;
            }
            // This stores a vote, and the disk may hang.
            let freed = free_voters(engine, &voters, &members, successor, term);
            let late =
                || AdminError::OutcomeUnknown("no new leader was elected in time".to_owned());
            tokio::time::timeout_at(deadline.into(), freed).await.map_err(|_| late())??;
            ask_to_take_over(engine, successor, member, term).await?;
            let new_leader =
                || engine.leader().map(|(leader, _)| leader).filter(|_| engine.term() > term);
            until(deadline, || new_leader().is_some()).await;
            match new_leader() {
                Some(leader) if to.is_none_or(|to| to == leader) => Ok(leader),
                Some(leader) => {
                    Err(AdminError::Unavailable(format!("node {leader} was elected instead")))
                }
                None => Err(late()),
            }
        })
    }

    /// Starts an election in the next term, if the sender leads the current term `term`.
    pub(crate) async fn take_over(&self, from: Option<NodeId>, term: Term) -> Result<(), String> {
        self.check_offer(from, term)?;
        self.engine.raft.trigger().elect().await.map_err(|error| error.to_string())
    }

    /// Fails unless this node can follow the sender as the leader.
    pub(super) fn check_offer(&self, from: Option<NodeId>, term: Term) -> Result<(), String> {
        let now = self.engine.term();
        let leader = self.engine.leader();
        if now != term {
            return Err(format!("this node is in term {now}, not in term {term}"));
        }
        if leader.is_none_or(|(leader, _)| Some(leader) != from) {
            return Err("the sender is not the leader".to_owned());
        }
        if self.hangs.is_own() {
            return Err(format!("node {} hangs", self.engine.node));
        }
        Ok(())
    }
}

fn halfway_to(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + deadline.saturating_duration_since(now) / 2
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

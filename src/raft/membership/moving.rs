//! An operator moves a member to a new address, with its data.
//!
//! A wrong address can split a cluster: if two processes count as one member, each can be part of
//! another majority. So the address is recorded only after these checks:
//!
//! 1. The process there has the member's name, node id and storage, and advertises that address.
//! 2. Its log has what the member is known to have applied.
//! 3. No other process answers as this member at the old address.
//! 4. Every member that answers accepts the process in a handshake ([`crate::copies`]), and
//!    so refuses the old process from then on. The remaining voters are no majority together with
//!    the old process. An operator who knows that it is stopped can waive this last condition.
//!
//! The first three checks change nothing. So after a mistake the member's real data still starts.
//!
//! A cluster may have no leader without this member, as a cluster of two has. Then the node that
//! the operator asks makes the checks, and uses the new address until it is recorded.

use super::misplaced::{PROBE_LIMIT, leads_here, probe_at};
use super::{ASK_LIMIT, JoinError, begin, change, identify, no_member, refuse_taken_address};
use crate::engine::{is_majority, until};
use crate::local_node::{LocalNode, Role};
use crate::transport::{Identity, PeerReply, PeerReport, PeerRequest};
use crate::types::{AdminError, ClusterId, Member, NodeId, StoreId};
use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use openraft::ChangeMembers;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

type Reports = BTreeMap<NodeId, PeerReport>;

/// An operator's request, and the membership when it arrived.
struct Move<'a> {
    local: &'a LocalNode,
    id: NodeId,
    member: &'a Member,
    address: &'a str,
    is_forced: bool,
    voters: &'a [BTreeSet<NodeId>],
    members: &'a BTreeMap<NodeId, Member>,
}

/// See [`RaftService::move_member`](crate::RaftService::move_member).
pub(super) fn move_member<'a>(
    local: &'a LocalNode,
    id: NodeId,
    address: &'a str,
    is_forced: bool,
) -> BoxFuture<'a, Result<(), JoinError>> {
    Box::pin(async move {
        if !local.status().is_leading() && knows_leader(local) {
            return Err(AdminError::NotLeader { leader: local.leader_info() }.into());
        }
        let (voters, members) = local.membership();
        let member = members.get(&id).ok_or_else(|| no_member(id))?;
        if member.address == address {
            return Ok(record(local, id, address, None).await?);
        }
        refuse_taken_address(&members, address).map_err(wrong_address)?;
        let wanted =
            Move { local, id, member, address, is_forced, voters: &voters, members: &members };
        let (others, at_old_address) = tokio::join!(wanted.ask_others(), wanted.ask_old_address());
        if !local.status().is_leading() && others.values().any(|report| report.leader.is_some()) {
            return Err(AdminError::NotLeader { leader: None }.into());
        }
        let (store, report) = wanted.check_process(at_old_address).await?;
        wanted.check_voters(&others)?;
        wanted.introduce_process(&others).await?;
        if !local.status().is_leading() {
            wanted.await_leader(others, report).await?;
        }
        Ok(record(local, id, address, Some(store)).await?)
    })
}

fn knows_leader(local: &LocalNode) -> bool {
    let heard = local.elections.leader_heard_ago();
    local.status().is_leading() || heard.is_some_and(|ago| ago <= local.timing.lease())
}

fn wrong_address(reason: String) -> JoinError {
    JoinError::Address { reason }
}

impl Move<'_> {
    /// The reports of the members that answer, without this node and the member that moves.
    async fn ask_others(&self) -> Reports {
        let local = self.local;
        let others = self.members.iter().filter(|(id, _)| ![local.node, self.id].contains(id));
        let asked: Vec<_> = others
            .map(|(&id, member)| probe_at(local, id, local.addresses.current(id, member), None))
            .collect();
        let reports = join_all(asked).await.into_iter().flatten().map(|(report, _)| report);
        reports.filter(is_running).map(|report| (report.node, report)).collect()
    }

    async fn ask_old_address(&self) -> Option<Identity> {
        let transport = &self.local.transport;
        let address = self.member.address.clone();
        match transport.call_address(address, PeerRequest::Identify, PROBE_LIMIT).await {
            Ok(PeerReply::Identity(identity)) => Some(*identity),
            _ => None,
        }
    }

    /// The first three checks. Returns the storage and the report of the process.
    async fn check_process(
        &self,
        at_old_address: Option<Identity>,
    ) -> Result<(StoreId, PeerReport), JoinError> {
        let Self { local, id, member, address, .. } = *self;
        let name = &member.name;
        let identity = identify(local, address).await?;
        judge_identity(&identity, id, member, address, local.stores.log.cluster())?;
        // Both addresses may lead to one process.
        let is_another = |old: Identity| old.store == identity.store && old.address != address;
        if at_old_address.is_some_and(is_another)
            || (id == local.node && !leads_here(local, address.to_owned()).await)
        {
            return Err(wrong_address(format!(
                "{name} still runs at {}, so the node at {address} has a copy of its data: stop \
                 both, move the data directory, and start it only at the new address",
                member.address
            )));
        }
        let earlier = local.peers.all().remove(&id);
        let report = probe_at(local, id, address.to_owned(), None).await.map(|(report, _)| report);
        let stopped = || wrong_address(format!("the node at {address} has stopped: see its log"));
        let report = report.filter(is_running).ok_or_else(stopped)?;
        if earlier.is_some_and(|(earlier, _)| is_behind(&report, &earlier)) {
            return Err(wrong_address(format!(
                "the node at {address} has an older state of the data of {name}: stop it, and move \
                 the data directory that {name} used last. If that is lost, remove the member"
            )));
        }
        Ok((identity.store, report))
    }

    /// Checks that enough voters answer to shut the old process out.
    fn check_voters(&self, others: &Reports) -> Result<(), AdminError> {
        let local = self.local;
        let name = &self.member.name;
        if self.is_forced {
            return Ok(());
        }
        if self.id != local.node && local.addresses.is_waiting() {
            return Err(AdminError::Refused(
                "this coordinator waits for its own move: ask one that has not moved. If all have \
                 moved, make sure that their old processes are stopped, and use --force"
                    .to_owned(),
            ));
        }
        let answers = |id: &NodeId| *id == local.node || others.contains_key(id);
        if shuts_out(self.voters, self.id, answers) {
            return Ok(());
        }
        let silent = self.members.iter().filter(|(id, _)| **id != self.id && !answers(id));
        let silent: Vec<&str> = silent.map(|(_, member)| member.name.as_str()).collect();
        Err(AdminError::Refused(format!(
            "too few voters answer to rule out that {name} still runs at {}: start {}. Or make \
             sure that the old process is stopped, and use --force",
            self.member.address,
            silent.join(", ")
        )))
    }

    /// Has the process connect to the members that answer. This node comes first, because a leader
    /// knows most about the member's data. The others then never record a process that it refuses.
    async fn introduce_process(&self, others: &Reports) -> Result<(), JoinError> {
        let local = self.local;
        let address_of =
            |id: &NodeId| Some((*id, local.addresses.current(*id, self.members.get(id)?)));
        if self.id != local.node {
            let unrecorded = local.addresses.unrecorded().map(|address| (local.node, address));
            let own = unrecorded.or_else(|| address_of(&local.node));
            self.introduce_to(own.into_iter().collect()).await?;
        }
        self.introduce_to(others.keys().filter_map(address_of).collect()).await
    }

    async fn introduce_to(&self, members: BTreeMap<NodeId, String>) -> Result<(), JoinError> {
        let address = self.address;
        let request = PeerRequest::Introduce(members);
        let limit = ASK_LIMIT + PROBE_LIMIT;
        let reply = self.local.transport.call_address(address.to_owned(), request, limit).await;
        let reply = reply.map_err(|error| wrong_address(format!("{error}; see its log")))?;
        let PeerReply::Introduced { failures, .. } = reply else {
            return Err(wrong_address(format!("{address} answered another kind of request")));
        };
        let Some((id, reason)) = failures.first_key_value() else { return Ok(()) };
        let name = self.name_of(*id);
        Err(wrong_address(format!("the node at {address} has no connection to {name}: {reason}")))
    }

    /// Lets the member take part in an election, and waits for the result.
    async fn await_leader(
        &self,
        mut reports: Reports,
        moved: PeerReport,
    ) -> Result<(), AdminError> {
        let local = self.local;
        if self.id != local.node {
            local.addresses.divert(self.id, &self.member.address, self.address);
        }
        local.addresses.end_waiting();
        if until(Instant::now() + local.timing.proposal_time_limit, || knows_leader(local)).await {
            return Ok(());
        }
        reports.extend([(self.id, moved), (local.node, local.report())]);
        reports.retain(|id, _| self.voters.iter().any(|set| set.contains(id)));
        // Only a voter with the newest log is elected, and it must reach the member that moves.
        let newest = reports
            .values()
            .max_by_key(|report| (report.facts.last_log, report.node == local.node));
        let remedy = match newest.filter(|newest| newest.node != local.node) {
            Some(newest) => format!(
                "repeat the command with --server at {}, which has the newest log ({})",
                self.name_of(newest.node),
                newest.http_address
            ),
            None => "start or move more voters with the same --server, then repeat the command"
                .to_owned(),
        };
        Err(AdminError::Unavailable(format!(
            "{} answers at {}, but no leader was elected to record that: {remedy}",
            self.member.name, self.address
        )))
    }

    fn name_of(&self, id: NodeId) -> &str {
        self.members.get(&id).map_or("a member", |member| member.name.as_str())
    }
}

fn is_running(report: &PeerReport) -> bool {
    report.role != Role::Stopped.name()
}

/// Whether a process lacks what its member had earlier. An applied entry is on disk, and is never
/// dropped for another one.
fn is_behind(now: &PeerReport, earlier: &PeerReport) -> bool {
    now.term < earlier.term || now.facts.last_log.map_or(0, |id| id.index) < earlier.applied.0
}

/// Whether the old process of member `id` finds no majority among the voters that do not answer.
/// Nothing can stop the old process of the only voter.
fn shuts_out(voters: &[BTreeSet<NodeId>], id: NodeId, answers: impl Fn(&NodeId) -> bool) -> bool {
    voters.iter().flatten().all(|voter| *voter == id)
        || !is_majority(voters, |voter| *voter == id || !answers(voter))
}

/// Checks that the process is member `id`, and is meant to be reached at `address`.
fn judge_identity(
    identity: &Identity,
    id: NodeId,
    member: &Member,
    address: &str,
    cluster: Option<ClusterId>,
) -> Result<(), JoinError> {
    let name = &member.name;
    if identity.name != *name {
        let address = address.to_owned();
        let named = name.clone();
        let found = identity.name.clone();
        return Err(JoinError::Name { address, named, found });
    }
    // The storage of an initial member is recorded only after its first contact with a leader.
    let has_its_data = match member.store {
        Some(store) => store == identity.store,
        None => cluster.is_some() && cluster == identity.cluster,
    };
    if identity.node != Some(id) || !has_its_data {
        return Err(wrong_address(format!(
            "the node at {address} does not have the data of {name}: move the data directory \
             there. If that is lost, remove the member, and let the node join"
        )));
    }
    if identity.address != address {
        return Err(wrong_address(format!(
            "the node at {address} says that the others reach it at {}: name that address, or \
             correct its raft.advertise_address",
            identity.address.escape_debug()
        )));
    }
    Ok(())
}

/// Commits the address. `checked` is the storage that passed the checks there.
async fn record(
    local: &LocalNode,
    id: NodeId,
    address: &str,
    checked: Option<StoreId>,
) -> Result<(), AdminError> {
    let _changing = begin(local).await?;
    let busy = || AdminError::Unavailable("another change of members is under way".to_owned());
    // A new leader may still have to commit its last change, which can be this very move.
    let is_committed =
        || local.stores.ledger.membership().log_id() == local.newest_membership().log_id();
    if !until(Instant::now() + local.timing.proposal_time_limit, is_committed).await {
        return Err(busy());
    }
    // The members may have changed during the checks.
    let known = local.newest_membership();
    let members: BTreeMap<_, _> = known.nodes().map(|(id, member)| (*id, member.clone())).collect();
    let member = members.get(&id).ok_or_else(|| no_member(id))?;
    if member.address == address {
        return Ok(());
    }
    refuse_taken_address(&members, address).map_err(AdminError::Refused)?;
    let store = checked.filter(|store| member.store.is_none_or(|known| known == *store));
    let store = Some(store.ok_or_else(busy)?);
    let moved = Member { address: address.to_owned(), store, ..member.clone() };
    change(local, ChangeMembers::SetNodes(BTreeMap::from([(id, moved)])), true).await?;
    tracing::info!(member = %id, from = member.address, to = address, "moved a member");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_old_process_is_shut_out_if_the_silent_voters_give_it_no_majority() {
        let is_shut_out = |voters: u64, answering: &[u64]| {
            let voters = [(1..=voters).map(NodeId).collect()];
            shuts_out(&voters, NodeId(1), |id| answering.contains(&id.0))
        };
        assert!(is_shut_out(1, &[]));
        assert!(is_shut_out(2, &[2]) && !is_shut_out(2, &[1]));
        assert!(is_shut_out(3, &[2, 3]) && !is_shut_out(3, &[1, 2]));
        assert!(is_shut_out(4, &[2, 3]) && !is_shut_out(4, &[2]));
        assert!(is_shut_out(5, &[2, 3, 4]) && !is_shut_out(5, &[2, 3]));
    }
}

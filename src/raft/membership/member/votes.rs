//! How members get and lose their votes, and how they are removed.
//!
//! The leader refuses to promote a member that lags or is unreachable, because that could cost the
//! majority. It also refuses any change that leaves no voter, or too few reachable voters.

use super::super::{begin, change, find};
use crate::engine::{MemberStatus, is_majority, until};
use crate::local_node::LocalNode;
use crate::types::{AdminError, Member, MemberRole, NodeId};
use openraft::ChangeMembers;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A learner that lacks no more entries than this has caught up.
const LAG_MAX: u64 = 256;
/// How often the leader checks whether new learners have caught up.
const PROMOTE_EVERY: Duration = Duration::from_millis(250);

/// Gives a learner a vote.
pub(in crate::membership) async fn promote(
    local: &LocalNode,
    id: NodeId,
) -> Result<(), AdminError> {
    let _changing = begin(local).await?;
    let member = find(local, id)?;
    if member.role == MemberRole::Voter {
        return Ok(());
    }
    // After each change of members the leader has to learn again which entries each member has.
    // That takes a moment.
    let soon = Instant::now() + local.timing.election_timeout_max;
    let is_ready =
        until(soon, || find(local, id).is_ok_and(|member| is_ready(local, &member))).await;
    if !is_ready {
        return Err(AdminError::Unavailable(format!(
            "member {id} has not caught up, or is unreachable: it would count as a voter without \
             answering"
        )));
    }
    change(local, ChangeMembers::AddVoterIds(BTreeSet::from([id])), true).await?;
    tracing::info!(member = %id, "a learner became a voter");
    Ok(())
}

/// Makes a voter a learner. A leader that is to demote itself transfers its leadership instead, and
/// returns the new leader.
pub(in crate::membership) async fn demote(local: &LocalNode, id: NodeId) -> Result<(), AdminError> {
    let _changing = begin(local).await?;
    local.future_voters.lock().remove(&id);
    if find(local, id)?.role == MemberRole::Learner {
        return Ok(());
    }
    let change_of_voters = leave(local, id).await?;
    change(local, change_of_voters, true).await?;
    tracing::info!(member = %id, "a voter became a learner");
    Ok(())
}

/// Removes a member for good. A leader that is to remove itself transfers its leadership instead,
/// and returns the new leader.
pub(in crate::membership) async fn remove(local: &LocalNode, id: NodeId) -> Result<(), AdminError> {
    let _changing = begin(local).await?;
    local.future_voters.lock().remove(&id);
    match find(local, id)?.role {
        MemberRole::Learner => {
            change(local, ChangeMembers::RemoveNodes(BTreeSet::from([id])), false).await?;
        }
        MemberRole::Voter => {
            let change_of_voters = leave(local, id).await?;
            change(local, change_of_voters, false).await?;
        }
    }
    tracing::info!(member = %id, "removed a member");
    Ok(())
}

/// While this node leads, promotes new learners that have caught up, and completes changes of
/// voters that were left in the middle. Runs until it is aborted.
pub(in crate::membership) async fn complete_changes(local: Arc<LocalNode>) {
    loop {
        tokio::time::sleep(PROMOTE_EVERY).await;
        end_half_made_change(&local).await;
        let future_voters = local.future_voters.lock().clone();
        for id in future_voters {
            let is_over = match find(&local, id) {
                Err(_) => true,
                Ok(member) if member.role == MemberRole::Voter => true,
                Ok(member) if !is_ready(&local, &member) => !local.is_openraft_leader(),
                Ok(_) => match promote(&local, id).await {
                    Ok(()) => true,
                    Err(error) => {
                        tracing::warn!(member = %id, %error, "a learner was not made a voter yet");
                        matches!(error, AdminError::NotLeader { .. } | AdminError::Refused(_))
                    }
                },
            };
            if is_over {
                local.future_voters.lock().remove(&id);
            }
        }
    }
}

/// Makes the second half of a change of voters whose first half is committed, if no other task does
/// so. If the change was a removal, the member loses its vote but stays as a learner.
async fn end_half_made_change(local: &LocalNode) {
    if local.stores.ledger.membership().membership().get_joint_config().len() < 2 {
        return;
    }
    let Ok(_changing) = local.changes.try_lock() else { return };
    if !local.is_openraft_leader() || local.membership().0.len() < 2 {
        return;
    }
    match change(local, ChangeMembers::AddVoterIds(BTreeSet::new()), true).await {
        Ok(()) => tracing::info!("ended a change of voters that was left in the middle"),
        Err(error) => tracing::warn!(%error, "a change of voters is still in the middle"),
    }
}

fn is_ready(local: &LocalNode, member: &MemberStatus) -> bool {
    let reachable = local.peers.reachable(local.timing.election_timeout_max);
    member.matched.is_some()
        && member.lag.is_some_and(|lag| lag <= LAG_MAX)
        && reachable.contains(&member.id)
}

/// Prepares the removal of a voter's vote. Refuses it for the only voter, and if the other
/// reachable voters are no majority. If this leader is to lose its own vote, it transfers its
/// leadership.
async fn leave(local: &LocalNode, id: NodeId) -> Result<ChangeMembers<NodeId, Member>, AdminError> {
    let (voters, _) = local.membership();
    if voters.iter().any(|set| set.iter().all(|voter| *voter == id)) {
        return Err(AdminError::Refused(format!("member {id} is the only voter")));
    }
    // Both to commit and to undo such a change takes a majority without `id`.
    let soon = Instant::now() + local.timing.election_timeout_max;
    if !until(soon, || others_are_majority(local, &voters, id)).await {
        return Err(AdminError::Unavailable(format!(
            "without member {id} too few voters are in reach: nothing could be committed any more; \
             bring back or remove those that are out of reach first"
        )));
    }
    if id == local.node {
        let deadline = Instant::now() + local.timing.proposal_time_limit;
        local.elections.transfer_locked(None, deadline).await?;
        return Err(AdminError::NotLeader { leader: local.leader_info() });
    }
    Ok(ChangeMembers::RemoveVoters(BTreeSet::from([id])))
}

/// Whether a majority of the voters without `id` is reachable.
fn others_are_majority(local: &LocalNode, voters: &[BTreeSet<NodeId>], id: NodeId) -> bool {
    let reachable = local.peers.reachable(local.timing.election_timeout_max);
    let others: Vec<BTreeSet<NodeId>> = voters
        .iter()
        .map(|set| set.iter().copied().filter(|voter| *voter != id).collect())
        .collect();
    is_majority(&others, |voter| *voter == local.node || reachable.contains(voter))
}

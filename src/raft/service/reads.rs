//! Linearizable reads on any node. On the leader, a majority confirms that it leads. Another node
//! asks the leader how far it must apply the log, and waits for that.

use crate::engine::Engine;
use crate::local_node::LocalNode;
use crate::transport::{PeerReply, PeerRequest};
use crate::types::{LeaderInfo, Member, Metrics, NodeId, ReadError};
use futures_util::future::BoxFuture;
use openraft::error::{CheckIsLeaderError, RaftError};
use std::sync::Arc;
use tokio::time::Instant;
use zkpnet_failpoints::{Failpoint, is_failpoint_enabled};
use zkpnet_ledger::LogIndex;

/// Waits until this node's ledger holds everything that was committed when this was called.
pub(super) fn barrier(local: Arc<LocalNode>) -> BoxFuture<'static, Result<LogIndex, ReadError>> {
    Box::pin(async move {
        if is_failpoint_enabled(Failpoint::StaleRead) {
            return Ok(LogIndex(local.metrics.borrow().last_applied.map_or(0, |id| id.index)));
        }
        let deadline = Instant::now() + local.timing.read_time_limit;
        let mut refusal = ReadError::NotLeader { leader: None };
        // While leadership changes there is no leader to ask. Usually a new one is elected within
        // this time limit.
        while Instant::now() < deadline {
            let attempt = async {
                if local.is_openraft_leader() {
                    return lead(&local).await;
                }
                match local.leader() {
                    Some((leader, member)) => follow(&local, leader, &member, deadline).await,
                    None => Err(ReadError::NotLeader { leader: None }),
                }
            };
            match tokio::time::timeout_at(deadline, attempt).await {
                Ok(Ok(index)) => return Ok(index),
                Ok(Err(ReadError::Stopped)) => return Err(ReadError::Stopped),
                Ok(Err(error)) => refusal = error,
                Err(_) if local.leader().is_some() => return Err(ReadError::Unconfirmed),
                Err(_) => return Err(refusal),
            }
            let pause = tokio::time::sleep(local.timing.heartbeat / 2);
            let _ = tokio::time::timeout_at(deadline, pause).await;
        }
        Err(refusal)
    })
}

async fn lead(engine: &Engine) -> Result<LogIndex, ReadError> {
    match engine.raft.ensure_linearizable().await {
        Ok(index) => Ok(LogIndex(index.map_or(0, |id| id.index))),
        Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(forward))) => {
            let leader =
                forward.leader_id.map(|id| LeaderInfo::new(id, forward.leader_node.as_ref()));
            Err(ReadError::NotLeader { leader })
        }
        Err(RaftError::APIError(CheckIsLeaderError::QuorumNotEnough(_))) => {
            Err(ReadError::Unconfirmed)
        }
        Err(RaftError::Fatal(_)) => Err(ReadError::Stopped),
    }
}

async fn follow(
    engine: &Engine,
    leader: NodeId,
    member: &Member,
    deadline: Instant,
) -> Result<LogIndex, ReadError> {
    // One lost reply must not use up all the remaining time.
    let limit =
        deadline.saturating_duration_since(Instant::now()).min(engine.timing.election_timeout_max);
    let reply = engine.transport.call(leader, member, PeerRequest::ReadIndex, limit).await;
    let Ok(PeerReply::ReadIndex(Ok(index))) = reply else {
        return Err(ReadError::NotLeader { leader: Some(LeaderInfo::new(leader, Some(member))) });
    };
    let mut metrics = engine.metrics.clone();
    let is_applied =
        |metrics: &Metrics| metrics.last_applied.map_or(index.0 == 0, |id| id.index >= index.0);
    match metrics.wait_for(is_applied).await {
        Ok(_) => Ok(index),
        Err(_) => Err(ReadError::Stopped),
    }
}

/// The leader's answer to another member: the newest entry that a linearizable read must see. A
/// majority confirms first that this node leads.
pub(crate) async fn read_index(local: &LocalNode) -> Result<LogIndex, String> {
    if local.elections.is_transferring() {
        return Err("leadership is being transferred".to_owned());
    }
    let asked = local.raft.get_read_log_id();
    match tokio::time::timeout(local.timing.read_time_limit, asked).await {
        Ok(Ok((index, _))) => Ok(LogIndex(index.map_or(0, |id| id.index))),
        Ok(Err(RaftError::APIError(CheckIsLeaderError::ForwardToLeader(_)))) => {
            Err("this node does not lead".to_owned())
        }
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err("no majority answered in time".to_owned()),
    }
}

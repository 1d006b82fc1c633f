//! The Raft node's messages for control: proposals of control commands, transfers of leadership
//! and changes of members.
//!
//! The actor admits a message and passes it to Raft. It never waits for the result, so its
//! broadcasts continue meanwhile. A result reaches its caller even if the actor fails before.

use super::{RaftNode, RaftNodeHandle};
use crate::runtime::{Ask, AskError, RequestLimit, Supervised as _};
use actix::{Handler, Message};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{Command, KeyId, UnixMillis};
use zkpnet_raft::{AdminError, Deliver, JoinError, MemberRole, NodeId, ProposeError, RaftService};

/// The most control commands that wait for their result. This is a quarter of Raft's queue, so they
/// leave room for submissions, leases and results.
const COMMANDS_PENDING_MAX: usize = 1024;
/// The most transfers and changes of members that wait for their result.
const CHANGES_PENDING_MAX: usize = 64;

/// Limits what waits for Raft. It outlives the actor, as the waiting requests do.
#[derive(Clone)]
pub(super) struct Admission {
    commands: RequestLimit,
    changes: RequestLimit,
}

impl Admission {
    pub(super) fn new() -> Self {
        Self {
            commands: RequestLimit::new(RaftNode::NAME, COMMANDS_PENDING_MAX),
            changes: RequestLimit::new(RaftNode::NAME, CHANGES_PENDING_MAX),
        }
    }
}

/// How many [`Propose`] messages the actor has not passed to Raft yet.
pub(super) type Queued = Arc<AtomicUsize>;

/// Proposes commands that share a log entry if they fit into one.
///
/// This is no [`Ask`], whose lost answer has an unknown outcome. A message that is dropped before
/// the actor has handled it refuses its commands, because Raft has surely not seen them.
#[derive(Message)]
#[rtype(result = "()")]
struct Propose {
    commands: Vec<(Command, Deliver)>,
    queued: Queued,
}

impl Drop for Propose {
    fn drop(&mut self) {
        self.queued.fetch_sub(1, Ordering::SeqCst);
        self.commands.drain(..).for_each(|(_, deliver)| refuse(deliver));
    }
}

/// A full mailbox, a reached limit and an actor that is being rebuilt all ask for a retry.
fn refuse(deliver: Deliver) {
    table::RAFT_COMMANDS.counter(&["overloaded"]).increment(1);
    deliver(Err(ProposeError::Overloaded));
}

impl Handler<Propose> for RaftNode {
    type Result = ();

    fn handle(&mut self, mut message: Propose, _: &mut Self::Context) {
        let admitted = message.commands.drain(..).filter_map(|(command, deliver)| {
            let permit = command.is_control().then(|| self.admission.commands.enter());
            let Ok(permit) = permit.transpose() else {
                refuse(deliver);
                return None;
            };
            let deliver: Deliver = Box::new(move |result| {
                drop(permit);
                deliver(result);
            });
            Some((command, deliver))
        });
        // The message is dropped after this call. Only then may later commands bypass the actor.
        self.service.propose_together(admitted.collect());
    }
}

/// Transfers the leadership or changes the members. The answer is the member that this concerns.
#[derive(Message)]
#[rtype(result = "Result<NodeId, JoinError>")]
pub(crate) enum Administer {
    TransferLeadership { to: Option<NodeId> },
    Add { name: String, address: String, role: MemberRole },
    Move { member: NodeId, address: String, is_forced: bool },
    Promote(NodeId),
    Demote(NodeId),
    Remove(NodeId),
}

impl Administer {
    pub(crate) async fn perform(self, raft: &RaftService) -> Result<NodeId, JoinError> {
        let changed = match self {
            Self::TransferLeadership { to } => raft.transfer_leadership(to).await,
            Self::Add { name, address, role } => {
                return raft.join_address(name, address, role).await;
            }
            Self::Move { member, address, is_forced } => {
                return raft.move_member(member, address, is_forced).await.map(|()| member);
            }
            Self::Promote(member) => raft.promote(member).await.map(|()| member),
            Self::Demote(member) => raft.demote(member).await.map(|()| member),
            Self::Remove(member) => raft.remove(member).await.map(|()| member),
        };
        changed.map_err(JoinError::Change)
    }
}

impl Handler<Ask<Administer>> for RaftNode {
    type Result = ();

    fn handle(&mut self, Ask { message, reply }: Ask<Administer>, _: &mut Self::Context) {
        match self.admission.changes.enter() {
            Ok(permit) => {
                let raft = self.service.clone();
                actix_rt::spawn(async move {
                    let changed = message.perform(&raft).await;
                    drop(permit);
                    reply.send(changed);
                });
            }
            Err(full) => {
                reply.send(Err(JoinError::Change(AdminError::Unavailable(full.to_string()))));
            }
        }
    }
}

impl RaftNodeHandle {
    /// Ends a login to the dashboard, whether this node leads or not.
    ///
    /// # Errors
    /// Says why the login may not have ended.
    pub async fn sign_out(&self, key: KeyId, ends_at: UnixMillis) -> Result<(), String> {
        match self.propose(Command::SignOut { key, ends_at }).await {
            // The ledger rejects only a key that is gone, whose logins have ended with it.
            Ok(_) => Ok(()),
            Err(ProposeError::NotLeader { .. }) => {
                self.service.sign_out_at_leader(key, ends_at).await?;
                // The browser's next request comes to this node.
                let _ = self.service.read_barrier().await;
                Ok(())
            }
            Err(error) => Err(error.to_string()),
        }
    }

    /// Passes commands to Raft, directly or through the actor.
    pub(super) fn route(&self, commands: Vec<(Command, Deliver)>) {
        // Only control commands need the actor. For the others, its thread would add to the
        // latency. A direct call would overtake the proposals in the mailbox, which may be the
        // caller's own. So all commands follow these, for the moment that the actor needs to pass
        // them on.
        let is_direct = self.queued.load(Ordering::SeqCst) == 0
            && !commands.iter().any(|(command, _)| command.is_control());
        if is_direct {
            return self.service.propose_together(commands);
        }
        self.queued.fetch_add(1, Ordering::SeqCst);
        // A message that is not accepted is dropped, and so refuses its commands.
        let _ = self.address.tell(Propose { commands, queued: Arc::clone(&self.queued) });
    }

    pub(crate) async fn administer(
        &self,
        change: Administer,
        limit: Duration,
    ) -> Result<Result<NodeId, JoinError>, AskError> {
        let _changing = self.member_changes.read().await;
        let changes_member = !matches!(change, Administer::TransferLeadership { .. });
        let changed = self.address.ask(change, limit).await?;
        if let (Ok(member), true) = (&changed, changes_member) {
            self.record_members(Some(*member)).await;
        }
        Ok(changed)
    }
}

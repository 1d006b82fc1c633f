//! The API of a node's Raft for the rest of zkpnet: a cloneable handle for any thread and any
//! runtime.
//!
//! Every call has a time limit. Every refusal shows whether the command may still take effect.
//! The [`Batcher`] puts proposals into log entries. `membership` adds the calls that change the
//! members, and `thread` the one that starts Raft.

mod batcher;
mod lost_files;
mod passed_on;
mod reads;
mod reports;

pub(super) use batcher::{BatchLimits, Batcher, Outcomes, Proposal};
pub use batcher::{Committed, Deliver};
pub(super) use passed_on::write_for;
pub(super) use reads::read_index;

use super::local_node::{LocalNode, RaftStatus, Role};
use super::offline::{ImageError, LedgerImage};
use super::types::{
    AdminError, ClusterId, Member, NodeId, ProposeError, ReadError, StoreError, StoreId,
};
use batcher::Responder;
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use reads::barrier;
use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use zkpnet_base::codec;
use zkpnet_ledger::stored::LogCommand;
use zkpnet_ledger::{BodyKey, Command, Ledger, LogIndex, UnixMillis};

/// Raft stops when [`RaftService::shutdown`] is called, or when the last clone of this handle is
/// dropped.
#[derive(Clone)]
pub struct RaftService {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) local: Arc<LocalNode>,
    pub(super) runtime: Handle,
    pub(super) status: watch::Receiver<RaftStatus>,
    pub(super) proposals: mpsc::Sender<Vec<Proposal>>,
    pub(super) outcomes: Arc<Outcomes>,
    pub(super) entry_bytes_max: u64,
    pub(super) hand_over_time_limit: Duration,
    pub(super) control: mpsc::Sender<Control>,
    pub(super) ended: watch::Receiver<Option<Result<(), AdminError>>>,
    pub(super) thread: Mutex<Option<std::thread::JoinHandle<()>>>,
}

/// Requests to Raft's thread.
pub(super) enum Control {
    Initialize {
        members: BTreeMap<NodeId, Member>,
        answer: oneshot::Sender<Result<ClusterId, AdminError>>,
    },
    Shutdown,
}

impl fmt::Debug for RaftService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftService").field("node", &self.inner.local.node).finish_non_exhaustive()
    }
}

impl RaftService {
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.inner.local.node
    }

    #[must_use]
    pub fn store_id(&self) -> StoreId {
        self.inner.local.stores.log.store_id()
    }

    /// The cluster, once this node belongs to one.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.inner.local.stores.log.cluster()
    }

    /// Proposes a command. Returns when a majority has stored it and this node has applied it.
    /// Dropping the future does not withdraw the command.
    ///
    /// # Errors
    /// [`ProposeError::is_refused`] distinguishes a command that has no effect from one whose
    /// outcome is unknown.
    pub async fn propose(&self, command: Command) -> Result<Committed, ProposeError> {
        let (sender, result) = oneshot::channel();
        // The caller may have dropped the future. The command remains valid.
        self.propose_together(vec![(command, Box::new(move |answer| drop(sender.send(answer))))]);
        // A `Responder` always delivers a result, even when it is dropped.
        result.await.unwrap_or(Err(ProposeError::Stopped))
    }

    /// Proposes commands that share a log entry if they fit into one. Each result is delivered
    /// once, on Raft's thread or on this one. So the functions should only forward it.
    pub fn propose_together(&self, commands: Vec<(Command, Deliver)>) {
        let rules = self.inner.local.stores.ledger.rules();
        let judged = commands.into_iter().filter_map(|(command, deliver)| {
            let command = LogCommand::new(command, rules);
            let outcomes = self.inner.outcomes.clone();
            let deliver: Deliver = Box::new(move |result| {
                outcomes.count(&result);
                deliver(result);
            });
            match self.judge(&command) {
                Ok((bytes, capacity)) => {
                    Some(Proposal { command, bytes, answer: Responder::new(capacity, deliver) })
                }
                Err(refusal) => {
                    deliver(Err(refusal));
                    None
                }
            }
        });
        let proposals: Vec<_> = judged.collect();
        if proposals.is_empty() {
            return;
        }
        if let Err(error) = self.inner.proposals.try_send(proposals) {
            let (reason, proposals) = match error {
                mpsc::error::TrySendError::Full(proposals) => (ProposeError::Overloaded, proposals),
                mpsc::error::TrySendError::Closed(proposals) => (ProposeError::Stopped, proposals),
            };
            proposals.into_iter().for_each(|refused| refused.answer.give(Err(reason.clone())));
        }
    }

    /// The command's size in the log, and its reserved room in the queue.
    fn judge(&self, command: &LogCommand) -> Result<(u64, OwnedSemaphorePermit), ProposeError> {
        let local = &self.inner.local;
        let bytes_max = self.inner.entry_bytes_max;
        // A command that cannot be encoded gets a size that never fits.
        let bytes = codec::encoded_length(command).unwrap_or(u64::MAX);
        if bytes > bytes_max {
            return Err(ProposeError::TooLarge { bytes, bytes_max });
        }
        if local.elections.is_transferring()
            || local.elections.has_lost_majority()
            || local.stores.log.is_lost()
            || (!local.stores.ledger.rules().is_served() && !self.inner.proposals.is_closed())
        {
            // No majority would confirm it in time, another node is about to lead, or this one has
            // yet to raise the rules. A new follower may know its leader before it has those rules.
            let leader = local.status().leader.filter(|leader| leader.id != local.node);
            return Err(ProposeError::NotLeader { leader });
        }
        let capacity = local.proposal_capacity.reserve(bytes).ok_or(ProposeError::Overloaded)?;
        Ok((bytes, capacity))
    }

    /// Waits until this node's ledger contains everything that was committed when this was called.
    /// A majority confirms that the leader leads. If that is another node, it returns how far this
    /// node must apply the log. A later read through [`Self::with_ledger`] is linearizable. While
    /// leadership changes, this retries within the time limit.
    ///
    /// # Errors
    /// When no leader is found in time, or no majority confirms it.
    pub async fn read_barrier(&self) -> Result<LogIndex, ReadError> {
        self.on_runtime(barrier(self.inner.local.clone())).await.unwrap_or(Err(ReadError::Stopped))
    }

    /// Reads the ledger as it is applied on this node. Applying waits for `read`, so that must be
    /// fast and must not block.
    pub fn with_ledger<R>(&self, read: impl FnOnce(&Ledger) -> R) -> R {
        self.inner.local.stores.ledger.with(read)
    }

    /// Reads a body that the ledger's records refer to, from memory or from disk. Disk reads do not
    /// block the caller's runtime.
    ///
    /// # Errors
    /// When the body is damaged, the disk fails, or Raft has stopped.
    pub async fn body(&self, key: BodyKey) -> Result<Option<Vec<u8>>, StoreError> {
        let ledger = self.inner.local.stores.ledger.clone();
        if let Some(body) = ledger.unwritten_body(key) {
            return Ok(body);
        }
        let closed = ledger.closed();
        let read = self.inner.runtime.spawn_blocking(move || ledger.body(key));
        read.await.unwrap_or(Err(closed))
    }

    /// An image of the ledger with everything that any member acknowledged before this was called.
    ///
    /// # Errors
    /// When no leader confirms how far that is, there is no cluster yet, or the files fail.
    pub async fn image(&self) -> Result<LedgerImage, ImageError> {
        self.backup_barrier().await?;
        let stores = self.inner.local.stores.clone();
        let closed = stores.ledger.closed();
        let freeze = move || -> Result<LedgerImage, ImageError> {
            LedgerImage::new(stores.ledger.freeze()?, stores.log.cluster())
        };
        self.run_blocking(freeze).await.unwrap_or(Err(closed.into()))
    }

    /// Runs blocking work on one of Raft's threads for files. The work starts at once, and
    /// continues if the future is dropped. Returns `None` if Raft has stopped meanwhile, or the
    /// work panicked. A shutdown waits for work that holds an image. So such work should end when
    /// its result is no longer needed.
    pub fn run_blocking<T: Send + 'static, W: FnOnce() -> T + Send + 'static>(
        &self,
        work: W,
    ) -> impl Future<Output = Option<T>> + use<T, W> {
        let begun = self.inner.runtime.spawn_blocking(work);
        async move { begun.await.ok() }
    }

    /// Raft's current state.
    #[must_use]
    pub fn status(&self) -> RaftStatus {
        let mut now = self.inner.local.status();
        if self.inner.ended.borrow().is_some() {
            now.role = Role::Stopped;
            now.leader = None;
        }
        now
    }

    /// How long ago this node last accepted a leader's message. `None` if it has not since it was
    /// started.
    #[must_use]
    pub fn leader_heard_ago(&self) -> Option<Duration> {
        self.inner.local.elections.leader_heard_ago()
    }

    /// The cluster's time, for stamping commands. It does not depend on this machine's clock alone.
    #[must_use]
    pub fn now(&self) -> UnixMillis {
        self.inner.local.clock.now()
    }

    /// The time of this machine's clock.
    #[must_use]
    pub fn wall_clock(&self) -> UnixMillis {
        self.inner.local.clock.wall()
    }

    /// Raft's state. It is updated at once when role, term, leader or health change, and a few
    /// times a second while only numbers change.
    #[must_use]
    pub fn watch_status(&self) -> watch::Receiver<RaftStatus> {
        self.inner.status.clone()
    }

    /// Whether this node belongs to a cluster.
    ///
    /// # Errors
    /// When Raft has stopped.
    pub async fn is_initialized(&self) -> Result<bool, AdminError> {
        let raft = self.inner.local.raft.clone();
        let asked = self.on_runtime(async move { raft.is_initialized().await }).await;
        asked.and_then(Result::ok).ok_or(AdminError::Stopped)
    }

    /// Creates a cluster of these members, which include this node, and returns its id. Call this
    /// on one node only: it sends the membership to the others. A repeated call changes nothing.
    ///
    /// # Errors
    /// When this node is not among the members, or Raft or its files have failed.
    pub async fn initialize(
        &self,
        members: BTreeMap<NodeId, Member>,
    ) -> Result<ClusterId, AdminError> {
        let (answer, result) = oneshot::channel();
        let order = Control::Initialize { members, answer };
        self.inner.control.send(order).await.map_err(|_| AdminError::Stopped)?;
        result.await.unwrap_or(Err(AdminError::Stopped))
    }

    /// Makes this node start an election now. It wins if its log is as new as the others' and
    /// enough of them may vote. The followers of a healthy leader refuse. A leader grants its vote
    /// only when a lease has passed since its own election. The lease is as long as
    /// [`RaftConfig::election_timeout_max`]. A failed attempt costs an election.
    ///
    /// # Errors
    /// When Raft has stopped.
    pub async fn trigger_elect(&self) -> Result<(), AdminError> {
        let raft = self.inner.local.raft.clone();
        let asked = self.on_runtime(async move { raft.trigger().elect().await }).await;
        asked.and_then(Result::ok).ok_or(AdminError::Stopped)
    }

    /// Transfers leadership to `to`, or to the reachable voter with the newest log, and returns the
    /// new leader. No proposals are accepted until the election is over. Dropping the future does
    /// not stop the transfer.
    ///
    /// # Errors
    /// [`AdminError::NotLeader`] on another node. Refused for a member without a vote. Unavailable
    /// when the successor is unreachable, hangs, or does not catch up in time. Outcome unknown when
    /// there is no new leader in time.
    pub async fn transfer_leadership(&self, to: Option<NodeId>) -> Result<NodeId, AdminError> {
        let limit = self.inner.local.timing.proposal_time_limit;
        let elections = self.inner.local.elections.clone();
        self.administer(async move { elections.transfer(to, limit).await }).await
    }

    /// Transfers leadership before a shutdown, if this node leads and the settings allow it.
    async fn hand_over_before_the_end(&self) {
        let limit = self.inner.hand_over_time_limit;
        if limit.is_zero() || self.status().role != Role::Leader {
            return;
        }
        let (voters, _) = self.inner.local.membership();
        if voters.iter().all(|set| set.len() == 1) {
            return;
        }
        let elections = self.inner.local.elections.clone();
        match self.administer(async move { elections.transfer(None, limit).await }).await {
            Ok(leader) => tracing::info!(%leader, "transferred leadership"),
            // The others elect a leader when they miss this one.
            Err(error) => tracing::warn!(%error, "leadership was not transferred"),
        }
    }

    /// Starts building a snapshot. [`RaftStatus::snapshot`] shows when it is complete.
    ///
    /// # Errors
    /// When Raft has stopped.
    pub async fn trigger_snapshot(&self) -> Result<(), AdminError> {
        let raft = self.inner.local.raft.clone();
        let asked = self.on_runtime(async move { raft.trigger().snapshot().await }).await;
        asked.and_then(Result::ok).ok_or(AdminError::Stopped)
    }

    /// Stops Raft, makes everything that it has applied durable, and waits until the files can be
    /// opened again. A leader first transfers its leadership, if another voter is reachable. A
    /// repeated call returns the same result.
    ///
    /// # Errors
    /// When a step failed or did not end in time. Everything that was acknowledged is on disk
    /// nevertheless.
    pub async fn shutdown(&self) -> Result<(), AdminError> {
        self.hand_over_before_the_end().await;
        // If the receiver is gone, the shutdown has already begun.
        let _ = self.inner.control.send(Control::Shutdown).await;
        let mut ended = self.inner.ended.clone();
        let result = match ended.wait_for(Option::is_some).await {
            Ok(result) => result.clone().unwrap_or(Ok(())),
            Err(_) => Err(AdminError::Store("raft's thread ended without a result".to_owned())),
        };
        // The thread has already sent its result, so this does not block.
        let thread = self.inner.thread.lock().take();
        if let Some(thread) = thread {
            let _ = thread.join();
        }
        result
    }

    pub(super) async fn administer<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, AdminError>> + Send + 'static,
    ) -> Result<T, AdminError> {
        self.on_runtime(work).await.unwrap_or(Err(AdminError::Stopped))
    }

    /// Runs a future on Raft's runtime, which has the timers. `None` if Raft has stopped meanwhile.
    pub(super) async fn on_runtime<T: Send + 'static>(
        &self,
        future: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        self.inner.runtime.spawn(future.boxed()).await.ok()
    }
}

#[cfg(test)]
impl RaftService {
    pub(super) fn local(&self) -> &Arc<LocalNode> {
        &self.inner.local
    }
}

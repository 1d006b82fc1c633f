//! Tells the ledger which proofs this node has given out, so that they may make room. Many share
//! one log entry. A note that is lost only lets its proof stay longer.

use super::{RaftNodeHandle, leading_term};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use zkpnet_ledger::{Command, TaskId};

const RECORD_EVERY: Duration = Duration::from_secs(2);
/// The most notes that wait, which they do while there is no leader.
const WAITING_MAX: usize = 100_000;
const NOTES_PER_ENTRY_MAX: usize = 4096;

/// The notes that the ledger lacks. Clones share them.
#[derive(Clone, Default)]
pub(super) struct ReceivedProofs {
    waiting: Arc<Mutex<BTreeSet<TaskId>>>,
    /// Ends the pause, so that a tenant is not refused for proofs that it has read.
    urgent: Arc<Notify>,
}

impl RaftNodeHandle {
    /// Notes that a task's proof is in a response, or that a webhook has it.
    pub(crate) fn note_received(&self, task: TaskId) {
        if self.with_ledger(|ledger| ledger.task(task).is_some_and(|task| task.is_unread)) {
            let mut waiting = self.received.waiting.lock();
            if waiting.len() < WAITING_MAX {
                waiting.insert(task);
            }
            drop(waiting);
            if self.with_ledger(|ledger| ledger.is_short_of_capacity_for_unread(task)) {
                self.received.urgent.notify_one();
            }
        }
    }

    /// Runs until it is dropped.
    pub(crate) async fn record_received(self) {
        loop {
            let _ = tokio::time::timeout(RECORD_EVERY, self.received.urgent.notified()).await;
            let waiting = Vec::from_iter(self.received.waiting.lock().iter().copied());
            for tasks in waiting.chunks(NOTES_PER_ENTRY_MAX) {
                let is_recorded = match leading_term(&self.leadership()) {
                    Some(_) => self.propose(Command::Received(tasks.to_vec())).await.is_ok(),
                    None => self.service().note_received_at_leader(tasks.to_vec()).await.is_ok(),
                };
                if !is_recorded {
                    break;
                }
                let mut waiting = self.received.waiting.lock();
                tasks.iter().for_each(|task| _ = waiting.remove(task));
            }
        }
    }
}

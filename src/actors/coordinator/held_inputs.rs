//! Looks after tasks whose inputs are not kept. Their keys pass to a chosen successor, and are
//! wiped when the tasks end or another member leads. A new leader fails the tasks that it cannot
//! open, so that their callers need not wait for a free worker.

use super::raft_node::{Consistency, RaftNodeHandle, leading_term};
use std::time::Duration;
use zkpnet_ledger::{Command, Ledger, TaskId, TaskStatus};
use zkpnet_raft::{Secret, SecretHolder};
use zkpnet_sealing::DataKey;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long a key waits for the ledger to accept its task. A later one fails with `inputs_lost`.
const UNKNOWN_HELD: Duration = Duration::from_secs(60);
/// How long a member holds a key while another one leads. A successor gets its keys before its
/// election.
const FOLLOWER_HOLDS: Duration = Duration::from_secs(10);
/// How many tasks are looked at while the ledger is locked.
const TASKS_AT_ONCE: usize = 512;

/// The keys that go with the leadership.
pub struct PassedKeys(pub DataKey);

impl SecretHolder for PassedKeys {
    fn parts(&self) -> Vec<Secret> {
        let parts = self.0.held_parts().inspect_err(|error| {
            tracing::error!(%error, "the keys of inputs that are not kept cannot be encoded");
        });
        parts.into_iter().flatten().map(Secret).collect()
    }

    fn take(&self, part: &Secret) -> bool {
        self.0.take_held(&part.0).is_ok()
    }
}

/// Runs until it is aborted.
pub async fn run(raft: RaftNodeHandle, data_key: DataKey) {
    let mut cleared = None;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let status = raft.status();
        if status.leader.is_some_and(|leader| leader.id != status.node) {
            data_key.release_older_than(FOLLOWER_HOLDS);
        }
        release_ended(&raft, &data_key).await;
        let term = leading_term(&raft.leadership());
        if term.is_some() && term != cleared && fail_lost(&raft, &data_key).await.is_some() {
            cleared = term;
        }
    }
}

async fn release_ended(raft: &RaftNodeHandle, data_key: &DataKey) {
    for held in data_key.held().chunks(TASKS_AT_ONCE) {
        raft.with_ledger(|ledger| {
            for (id, age) in held {
                if ledger.task(*id).map_or(*age > UNKNOWN_HELD, |task| !task.is_open()) {
                    data_key.release(*id);
                }
            }
        });
        tokio::task::yield_now().await;
    }
}

/// `None` if the pass could not finish. A task that a worker returns later fails at its next lease.
async fn fail_lost(raft: &RaftNodeHandle, data_key: &DataKey) -> Option<()> {
    raft.query(|_| (), Consistency::Linearizable).await.ok()?;
    let is_lost = |ledger: &Ledger, id: TaskId| {
        ledger
            .task(id)
            .is_some_and(|task| !task.keeps_inputs && task.status() == TaskStatus::Pending)
            && !data_key.holds(id)
    };
    let mut after = None;
    loop {
        let tasks = raft.with_ledger(|ledger| {
            let mut open;
            (open, after) = ledger.open_tasks_after(after, TASKS_AT_ONCE);
            open.retain(|id| is_lost(ledger, *id));
            open
        });
        if !tasks.is_empty() {
            tracing::info!(tasks = tasks.len(), "fails tasks whose inputs an earlier leader held");
            raft.propose(Command::LoseInputs { tasks, at: raft.now() }).await.ok()?;
        }
        if after.is_none() {
            return Some(());
        }
        tokio::task::yield_now().await;
    }
}

//! Streams of changes: what has happened to a tenant's tasks since a given change.
//!
//! A stream reads this node's copy of the ledger whenever its client has taken what came before. So
//! it needs no buffer: a slow client gets the latest state of each task later, and costs nothing.

use super::{GetTask, TaskError, TasksHandle};
use crate::coordinator::raft_node::{Consistency, RaftNodeHandle, Subscriber};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use zkpnet_ledger::{
    Attempt, CallerId, ChangeId, CircuitId, Labels, Ledger, LogIndex, Task, TaskId, TaskStatus,
    TenantId, UnixMillis,
};

/// The most open streams of one tenant at this node.
const PER_TENANT_MAX: usize = 250;
/// The most open streams at this node.
const STREAMS_MAX: usize = 1000;
/// The most changes that are read at once.
const CHANGES_MAX: usize = 100;
/// The shortest time between two reads for a stream that has shown everything. Under load, log
/// entries are applied much more often.
const PAUSE: Duration = Duration::from_millis(100);

/// What all streams of this node share.
#[derive(Clone, Default)]
pub(super) struct Streams {
    /// The latest log entry with an event. It wakes the streams.
    applied: Arc<watch::Sender<LogIndex>>,
    /// How many streams each tenant has open.
    open: Arc<Mutex<BTreeMap<TenantId, usize>>>,
}

impl Streams {
    /// Receives the broadcasts of the Raft node on that node's own thread. Without open streams,
    /// this costs almost nothing.
    pub(super) fn subscriber(&self) -> Subscriber {
        let applied = Arc::clone(&self.applied);
        Subscriber {
            leadership: Box::new(|_| Ok(())),
            committed: Box::new(move |message| {
                applied.send_replace(message.index);
                Ok(())
            }),
        }
    }

    fn enter(&self, tenant: TenantId) -> Result<Slot, TaskError> {
        let mut open = self.open.lock();
        if open.values().sum::<usize>() >= STREAMS_MAX {
            let reason = format!("this node has {STREAMS_MAX} event streams open, its limit");
            return Err(TaskError::Overloaded(reason));
        }
        let own = open.entry(tenant).or_default();
        if *own >= PER_TENANT_MAX {
            let reason = format!("this tenant has {PER_TENANT_MAX} event streams open, its limit");
            return Err(TaskError::LimitReached(reason));
        }
        *own += 1;
        Ok(Slot { streams: self.clone(), tenant })
    }
}

/// An open stream's place within the limits.
struct Slot {
    streams: Streams,
    tenant: TenantId,
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut open = self.streams.open.lock();
        if let Some(own) = open.get_mut(&self.tenant) {
            *own -= 1;
            if *own == 0 {
                open.remove(&self.tenant);
            }
        }
    }
}

/// A task as it is after its latest change. Without anything that may be secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskChange {
    pub id: ChangeId,
    pub task: TaskId,
    pub circuit: CircuitId,
    pub status: TaskStatus,
    /// The latest attempt. 0 before the first one.
    pub attempt: Attempt,
    pub at: UnixMillis,
    pub submitted_by: Option<CallerId>,
}

impl TaskChange {
    fn new(id: ChangeId, task: &Task) -> Self {
        Self {
            id,
            task: task.id,
            circuit: task.circuit.clone(),
            status: task.status(),
            attempt: task.latest_attempt,
            at: task.changed_at(),
            submitted_by: task.submitted_by.clone(),
        }
    }
}

/// What a stream has read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttemptUpdate {
    /// The tasks that changed, in the order of their latest changes. It may be empty.
    Changed(Vec<TaskChange>),
    /// Earlier changes cannot be shown any more. The stream goes on after this id.
    Missed(ChangeId),
    /// There will be no further change.
    Over,
}

/// What a stream is about.
enum Subject {
    AllTasks {
        after: ChangeId,
    },
    Task {
        id: TaskId,
        after: Option<ChangeId>,
    },
    /// A task that only the archive has, until it was shown.
    Archived(Option<TaskChange>, Labels),
}

/// An open stream.
pub struct Changes {
    raft: RaftNodeHandle,
    tenant: TenantId,
    subject: Subject,
    applied: watch::Receiver<LogIndex>,
    _slot: Slot,
}

impl TasksHandle {
    /// Opens a stream of the changes of all tasks of a tenant. It begins after `after`, or with the
    /// next change.
    pub async fn changes(
        &self,
        tenant: TenantId,
        after: Option<ChangeId>,
    ) -> Result<Changes, TaskError> {
        let slot = self.streams.enter(tenant)?;
        let end = self.end_of_history().await?;
        Ok(self.open(tenant, Subject::AllTasks { after: after.unwrap_or(end) }, slot))
    }

    /// Opens a stream of the changes of one task. It begins with the task as it is, unless its
    /// latest change is not later than `after`.
    pub async fn changes_of(
        &self,
        tenant: TenantId,
        id: TaskId,
        after: Option<ChangeId>,
    ) -> Result<Changes, TaskError> {
        let slot = self.streams.enter(tenant)?;
        let end = self.end_of_history().await?;
        // A later id comes from another cluster, and says nothing about this one.
        let after = after.filter(|after| *after <= end);
        let (is_here, latest) = self.parts.raft.with_ledger(|ledger| {
            (ledger.task_of(tenant, id).is_some(), ledger.latest_change(tenant, id))
        });
        let subject = if is_here {
            Subject::Task { id, after }
        } else {
            // The ledger was current a moment ago, so no further question to the leader is needed.
            let consistency = Consistency::Stale;
            let view = self.get(GetTask { tenant, task: id, consistency }).await?;
            let is_new = after.is_none_or(|after| after < latest);
            Subject::Archived(is_new.then(|| TaskChange::new(latest, &view.task)), view.task.labels)
        };
        Ok(self.open(tenant, subject, slot))
    }

    fn open(&self, tenant: TenantId, subject: Subject, slot: Slot) -> Changes {
        let raft = self.parts.raft.clone();
        let applied = self.streams.applied.subscribe();
        Changes { raft, tenant, subject, applied, _slot: slot }
    }

    /// See [`Ledger::end_of_history`]. The result is not earlier than any id that a coordinator has
    /// given out so far.
    async fn end_of_history(&self) -> Result<ChangeId, TaskError> {
        let end = self.parts.raft.query(Ledger::end_of_history, Consistency::Linearizable).await;
        Ok(end.map_err(super::read_error)?.value)
    }
}

impl Changes {
    /// The change after which the stream goes on. `None` if it begins with the present state.
    #[must_use]
    pub fn after(&self) -> Option<ChangeId> {
        match self.subject {
            Subject::AllTasks { after } => Some(after),
            Subject::Task { after, .. } => after,
            Subject::Archived(..) => None,
        }
    }

    /// The labels of a task whose change was read. They never change.
    #[must_use]
    pub fn labels(&self, change: &TaskChange) -> Labels {
        match &self.subject {
            Subject::Archived(_, labels) => labels.clone(),
            _ => self
                .raft
                .with_ledger(|ledger| ledger.task(change.task).map(|task| task.labels.clone()))
                .unwrap_or_default(),
        }
    }

    /// Reads what is new.
    pub fn read(&mut self) -> AttemptUpdate {
        // This comes before the read, so that a change in between wakes the stream again.
        self.applied.mark_unchanged();
        let tenant = self.tenant;
        match &mut self.subject {
            Subject::AllTasks { after } => {
                let (changes, end) = self.raft.with_ledger(|ledger| {
                    let changes = ledger.changes(tenant, *after);
                    let read = changes.map(|changes| {
                        changes
                            .take(CHANGES_MAX)
                            .map(|(id, task)| TaskChange::new(id, task))
                            .collect::<Vec<_>>()
                    });
                    (read, ledger.end_of_history())
                });
                let Some(changes) = changes else {
                    *after = end;
                    return AttemptUpdate::Missed(end);
                };
                *after = changes.last().map_or(*after, |change| change.id);
                AttemptUpdate::Changed(changes)
            }
            Subject::Task { id, after } => {
                let found = self.raft.with_ledger(|ledger| {
                    let task = ledger.task_of(tenant, *id)?;
                    Some(TaskChange::new(ledger.latest_change(tenant, *id), task))
                });
                // The ledger deletes a task only after its end. The client's next request finds it
                // in the archive.
                let Some(change) = found else { return AttemptUpdate::Over };
                if after.is_none_or(|after| after < change.id) {
                    *after = Some(change.id);
                    return AttemptUpdate::Changed(vec![change]);
                }
                if change.status.is_open() {
                    AttemptUpdate::Changed(Vec::new())
                } else {
                    AttemptUpdate::Over
                }
            }
            Subject::Archived(change, _) => change
                .take()
                .map_or(AttemptUpdate::Over, |change| AttemptUpdate::Changed(vec![change])),
        }
    }

    /// Completes when there may be something new.
    pub async fn woken(&mut self) {
        let began = tokio::time::Instant::now();
        if self.applied.changed().await.is_err() {
            // The node stops, which ends the stream elsewhere.
            std::future::pending::<()>().await;
        }
        tokio::time::sleep_until(began + PAUSE).await;
    }

    /// Whether this node leads, or has heard from a leader recently.
    #[must_use]
    pub fn has_leader(&self) -> bool {
        self.raft.has_leader()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_are_limited_for_each_tenant_and_for_the_node() {
        let streams = Streams::default();
        let mut slots = Vec::new();
        for tenant in (1..=4).map(TenantId) {
            assert!(slots.len() < STREAMS_MAX);
            slots.extend((0..PER_TENANT_MAX).map(|_| streams.enter(tenant).unwrap()));
            assert!(streams.enter(tenant).is_err());
        }
        assert!(matches!(streams.enter(TenantId(5)), Err(TaskError::Overloaded(_))));
        slots.pop();
        assert!(matches!(streams.enter(TenantId(1)), Err(TaskError::LimitReached(_))));
        assert!(streams.enter(TenantId(5)).is_ok());
        slots.clear();
        assert!(streams.open.lock().is_empty());
    }
}

//! Reads of tasks: one by its id, at once or when it has ended, and lists.
//!
//! The ledger has deleted old tasks that the archive still has. The ledger is always read first. A
//! task is in the archive before the ledger deletes it, so the later read of the archive finds it.
//! In the opposite order, a task that moves between the two reads could be missed.

use super::condition::Obstacle;
use super::{
    AwaitTask, GetTask, ListPosition, ListTasks, REQUEST_LIMIT, REQUESTS_MAX, TaskError, TaskList,
    TaskView, TasksHandle,
};
use crate::coordinator::archivist::ReadingError;
use crate::coordinator::circuits::hide_unproven_outputs;
use crate::coordinator::raft_node::{AsOf, BodyError, Consistency};
use crate::runtime::{QuotaOwner, Share, Shares};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;
use tokio::time::{Instant, timeout_at};
use zkpnet_archive::{ArchivePosition, ArchivedTask};
use zkpnet_ledger::{
    ArchiveStatus, BodyKey, Forecast, Ledger, Task, TaskFilter, TaskId, TaskPage, TaskState,
    TaskStatus, Tenant, TenantId, UnixMillis,
};
use zkpnet_raft::ReadError;

/// The largest number that PostgreSQL can hold. It is above every sequence number.
const SEQUENCE_MAX: u64 = i64::MAX as u64;
/// The most requests of a lone tenant that wait for a task at once. They also count as requests in
/// progress. The lower limit keeps waiting clients from blocking others.
const WAITING_MAX: usize = REQUESTS_MAX / 4;

type PositionedList = (TaskList, Vec<ListPosition>);

/// A task with its prospects.
pub struct Explanation {
    pub task: Task,
    pub forecast: Forecast,
    pub obstacle: Option<Obstacle>,
}

impl TasksHandle {
    pub async fn get(&self, request: GetTask) -> Result<TaskView, TaskError> {
        let GetTask { tenant, task, consistency } = request;
        self.run(REQUEST_LIMIT, self.view(tenant, task, consistency)).await
    }

    /// The tenant of a task, for an operator. `None` if the task is not known, or its tenant was
    /// deleted.
    pub async fn owner_of(
        &self,
        task: TaskId,
        consistency: Consistency,
    ) -> Result<Option<Tenant>, TaskError> {
        let raft = &self.parts.raft;
        let find = |ledger: &Ledger| ledger.task(task).map(|task| task.tenant);
        let search = async {
            match raft.query(find, consistency).await.map_err(read_error)?.value {
                Some(owner) => Ok(Some(owner)),
                None => {
                    self.parts.archivist.owner_of(task).await.map_err(|error| unreadable(&error))
                }
            }
        };
        // A task never changes its tenant, so even a stale copy of the ledger knows it.
        let owner = match raft.with_ledger(find) {
            Some(owner) => Some(owner),
            None => self.run(REQUEST_LIMIT, search).await?,
        };
        Ok(raft.with_ledger(|ledger| ledger.tenant(owner?)))
    }

    /// Returns a task when it has ended, or after the request's limit.
    pub async fn wait(&self, request: AwaitTask) -> Result<TaskView, TaskError> {
        let ended = self.ended(request, Consistency::Linearizable);
        self.run(request.limit.saturating_add(REQUEST_LIMIT), ended).await
    }

    /// Returns a task with its prospects.
    pub async fn explain(&self, request: GetTask) -> Result<(Task, Forecast), TaskError> {
        self.explanation(request).await.map(|explanation| (explanation.task, explanation.forecast))
    }

    pub async fn explanation(&self, request: GetTask) -> Result<Explanation, TaskError> {
        self.run(REQUEST_LIMIT, async {
            let GetTask { tenant, task: id, consistency } = request;
            let now = self.parts.raft.now();
            let reported = self.reported();
            let fleet = &reported.fleet;
            let find = |ledger: &Ledger| {
                let task = ledger.task_of(tenant, id)?;
                let mut forecast = ledger.forecast(
                    task,
                    now,
                    fleet.worker_memory_max,
                    fleet.slots,
                    &fleet.stopped_circuits,
                );
                let obstacle = reported.correct(ledger, task, &mut forecast);
                let mut task = task.clone();
                hide_unproven_outputs(ledger, &mut task);
                Some(Explanation { task, forecast, obstacle })
            };
            // A leader that hangs confirms no read, and the error would say that there is none.
            if reported.leader_hangs()
                && let Some(explanation) = self.parts.raft.with_ledger(find)
                && matches!(explanation.obstacle, Some(Obstacle::HangingLeader))
            {
                return Ok(explanation);
            }
            let found = self.parts.raft.query(find, consistency).await.map_err(read_error)?;
            if let Some(explanation) = found.value {
                return Ok(explanation);
            }
            // Only the archive may have it, so the task has ended.
            let task = self.view(tenant, id, consistency).await?.task;
            Ok(Explanation { task, forecast: Forecast::default(), obstacle: None })
        })
        .await
    }

    /// A page of a list. It comes from the ledger as far as that is sufficient, then from both,
    /// then from the archive.
    pub async fn list(&self, request: ListTasks) -> Result<TaskList, TaskError> {
        Ok(self.list_with_positions(request).await?.0)
    }

    /// Also returns for each task the `before` of a page that begins with it.
    pub async fn list_with_positions(
        &self,
        request: ListTasks,
    ) -> Result<PositionedList, TaskError> {
        let (mut list, positions) = self.run(REQUEST_LIMIT, self.page(request)).await?;
        for task in &mut list.tasks {
            self.parts.raft.with_ledger(|ledger| hide_unproven_outputs(ledger, task));
        }
        Ok((list, positions))
    }

    /// Notes that a response has the task's proof. From then on, the task may have to make room.
    pub fn note_received(&self, task: TaskId) {
        self.parts.raft.note_received(task);
    }

    pub(super) async fn ended(
        &self,
        request: AwaitTask,
        mut consistency: Consistency,
    ) -> Result<TaskView, TaskError> {
        let deadline = Instant::now() + request.limit;
        let waiting = self.waiters.enter(request.tenant, request.task)?;
        loop {
            // This is registered before the state is read, so that an end in between is not missed.
            let woken = waiting.woken();
            let view = self.view(request.tenant, request.task, consistency).await?;
            if !view.task.is_open() || timeout_at(deadline, woken).await.is_err() {
                return Ok(view);
            }
            consistency = Consistency::AtLeast(view.as_of.index);
        }
    }

    pub(super) async fn view(
        &self,
        tenant: TenantId,
        id: TaskId,
        consistency: Consistency,
    ) -> Result<TaskView, TaskError> {
        let now = self.parts.raft.now();
        let memory_max = self.parts.raft.fleet().worker_memory_max;
        let find = |ledger: &Ledger| {
            let found = ledger.task_of(tenant, id).map(|task| {
                let waiting_for = ledger.waiting_for(task, now, memory_max);
                let mut shown = task.clone();
                hide_unproven_outputs(ledger, &mut shown);
                (shown, waiting_for, ledger.queue_position(task))
            });
            (found, ledger.archive())
        };
        let response = self.parts.raft.query(find, consistency).await.map_err(read_error)?;
        let (found, status) = response.value;
        let Some((task, waiting_for, queue_position)) = found else {
            return self.archived_view(tenant, id, response.as_of, status).await;
        };
        let mut proof = None;
        if matches!(task.state, TaskState::Completed { .. }) {
            proof =
                self.parts.raft.body(BodyKey::Proof(id)).await.map_err(|error| match error {
                    BodyError::TimedOut => TaskError::Unavailable(error.to_string()),
                    // Other coordinators have the proof, so a retry can succeed.
                    BodyError::Store(_) => {
                        tracing::error!(%error, "cannot read a proof");
                        let reason = "this coordinator cannot read the proof from its disk";
                        TaskError::Unavailable(reason.into())
                    }
                })?;
            if proof.is_none() {
                // Retention has deleted the proof between the two reads.
                return self.archived_view(tenant, id, response.as_of, status).await;
            }
        }
        Ok(TaskView { task, proof, waiting_for, queue_position, as_of: response.as_of })
    }

    /// When the tenant was created. The archive may have older tasks under its number: those of
    /// another tenant, from an earlier cluster or from before a restore.
    pub(super) fn exists_since(&self, tenant: TenantId) -> Option<UnixMillis> {
        let tenant = self.parts.raft.with_ledger(|ledger| ledger.tenant(tenant))?;
        Some(tenant.created_at).filter(|at| *at > UnixMillis(0))
    }

    /// Fails if this coordinator has no database, but the others archive to one. This coordinator
    /// then cannot tell whether a task exists.
    fn check_database(&self, status: ArchiveStatus) -> Result<(), TaskError> {
        if !self.parts.archivist.is_configured()
            && status.policy.is_some()
            && status.newest_forgotten > 0
        {
            let reason =
                "the cluster has an archive, and this coordinator has no database configured";
            return Err(TaskError::ArchiveUnavailable(reason.to_owned()));
        }
        Ok(())
    }

    pub(super) async fn page(&self, request: ListTasks) -> Result<PositionedList, TaskError> {
        let ListTasks { tenant, filter, before, limit, consistency } = request;
        let position = before.unwrap_or_default();
        let sequence = position.sequence.filter(|_| position.epoch.is_none());
        let reads_ledger = position.epoch.is_none();
        let question = |ledger: &Ledger| {
            let page = if reads_ledger {
                ledger.list(tenant, &filter, sequence, usize::from(limit))
            } else {
                TaskPage::default()
            };
            (page, ledger.archive())
        };
        let response = self.parts.raft.query(question, consistency).await.map_err(read_error)?;
        let (page, status) = response.value;
        let as_of = response.as_of;
        let newest_forgotten = status.newest_forgotten;
        let is_enough = page.next_before.is_some_and(|floor| floor > newest_forgotten)
            || filter.status.is_some_and(TaskStatus::is_open);
        if !is_enough {
            self.check_database(status)?;
        }
        if !self.parts.archivist.is_configured() || is_enough {
            let next_before =
                page.next_before.map(|before| ListPosition { epoch: None, sequence: Some(before) });
            return Ok(in_own_epoch(TaskList { tasks: page.tasks, next_before, as_of }));
        }
        match self.archived_page(tenant, &filter, position, limit).await {
            Ok((own, rows)) => {
                let left_out = self.left_out(own, &rows);
                let (merged, next_before) = merge(own, page, rows, left_out, usize::from(limit));
                let (positions, tasks) = merged.into_iter().unzip();
                Ok((TaskList { tasks, next_before, as_of }, positions))
            }
            Err(error) => {
                // Tasks that are newer than every deleted one are known without the archive.
                let mut tasks = page.tasks;
                tasks.retain(|task| task.sequence > newest_forgotten);
                if tasks.is_empty() {
                    return Err(unreadable(&error));
                }
                let next_before =
                    Some(ListPosition { epoch: None, sequence: Some(newest_forgotten + 1) });
                Ok(in_own_epoch(TaskList { tasks, next_before, as_of }))
            }
        }
    }

    /// The archived tasks that were deleted, and those of earlier clusters that the ledger has from
    /// a backup. A list shows those at their place in the ledger, maybe on another page.
    fn left_out(&self, own_epoch: i64, rows: &[ArchivedTask]) -> BTreeSet<TaskId> {
        self.parts.raft.with_ledger(|ledger| {
            let is_left_out = |row: &&ArchivedTask| {
                row.position.epoch != own_epoch && ledger.task(row.task.id).is_some()
                    || ledger.is_being_deleted(row.task.tenant, row.task.id)
            };
            rows.iter().filter(is_left_out).map(|row| row.task.id).collect()
        })
    }

    /// A page of the archive, and this cluster's epoch in it.
    async fn archived_page(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
        position: ListPosition,
        limit: u16,
    ) -> Result<(i64, Vec<ArchivedTask>), ReadingError> {
        // Without an epoch no task of this cluster was ever archived. The same database may still
        // hold tasks of earlier clusters.
        let own = self.parts.archivist.epoch().await?.unwrap_or(i64::MAX);
        let from = ArchivePosition {
            epoch: position.epoch.unwrap_or(own),
            sequence: position.sequence.unwrap_or(SEQUENCE_MAX).min(SEQUENCE_MAX),
        };
        let since = filter.since.max(self.exists_since(tenant));
        let filter = TaskFilter { since, ..filter.clone() };
        Ok((own, self.parts.archivist.list(tenant, &filter, Some(from), usize::from(limit)).await?))
    }

    /// Reads a task from the archive that the ledger does not know.
    async fn archived_view(
        &self,
        tenant: TenantId,
        id: TaskId,
        as_of: AsOf,
        status: ArchiveStatus,
    ) -> Result<TaskView, TaskError> {
        if self.parts.raft.with_ledger(|ledger| ledger.is_being_deleted(tenant, id)) {
            return Err(TaskError::UnknownTask(id));
        }
        self.check_database(status)?;
        let found = self.parts.archivist.task(tenant, id).await;
        let since = self.exists_since(tenant);
        let is_own = |found: &ArchivedTask| Some(found.task.created_at) >= since;
        let found = found.map_err(|error| unreadable(&error))?.filter(is_own);
        let ArchivedTask { mut task, proof, .. } = found.ok_or(TaskError::UnknownTask(id))?;
        self.parts.raft.with_ledger(|ledger| hide_unproven_outputs(ledger, &mut task));
        Ok(TaskView { task, proof, waiting_for: None, queue_position: None, as_of })
    }
}

pub fn read_error(error: ReadError) -> TaskError {
    match error {
        ReadError::NotLeader { leader } => {
            TaskError::NoLeader { leader_address: leader.map(|leader| leader.address) }
        }
        ReadError::Unconfirmed => TaskError::NoLeader { leader_address: None },
        ReadError::Stopped => TaskError::Unavailable("the node is stopping".into()),
    }
}

/// The error for the client. The server's own message is for operators (`/health`, the log).
fn unreadable(error: &ReadingError) -> TaskError {
    tracing::debug!(%error, "a question to the archive was not answered");
    let reason = match error {
        ReadingError::Busy => {
            "the answer may be in the archive, which has too many other questions to answer now"
        }
        ReadingError::Failed(_) => "the answer may be in the archive, which cannot be read now",
    };
    TaskError::ArchiveUnavailable(reason.to_owned())
}

fn in_own_epoch(list: TaskList) -> PositionedList {
    let position = |task: &Task| ListPosition { epoch: None, sequence: Some(task.sequence + 1) };
    let positions = list.tasks.iter().map(position).collect();
    (list, positions)
}

/// Merges a page of the ledger and a page of the archive, newest first. Each page is complete only
/// down to some position. The next page has the tasks below the higher of the two positions.
/// Rows that the ledger's page or `known` has are left out.
fn merge(
    own_epoch: i64,
    page: TaskPage,
    rows: Vec<ArchivedTask>,
    mut known: BTreeSet<TaskId>,
    limit: usize,
) -> (Vec<(ListPosition, Task)>, Option<ListPosition>) {
    let from_ledger = page.next_before.map(|floor| (own_epoch, floor));
    // If the archive's page is full, more tasks may follow directly after its last row.
    let of_archive = rows
        .last()
        .filter(|_| rows.len() >= limit)
        .map(|row| (row.position.epoch, row.position.sequence));
    let floor = from_ledger.max(of_archive);
    known.extend(page.tasks.iter().map(|task| task.id));
    let kept = page.tasks.into_iter().map(|task| ((own_epoch, task.sequence), task));
    let rows = rows.into_iter().filter(|row| !known.contains(&row.task.id));
    let rows = rows.map(|row| ((row.position.epoch, row.position.sequence), row.task));
    let mut all: Vec<((i64, u64), Task)> = kept
        .chain(rows)
        .filter(|(position, _)| floor.is_none_or(|floor| *position >= floor))
        .collect();
    all.sort_by(|(a, _), (b, _)| b.cmp(a));
    let is_cut = all.len() > limit;
    all.truncate(limit);
    let next = if is_cut { all.last().map(|(position, _)| *position) } else { floor };
    let below = |(epoch, sequence): (i64, u64)| ListPosition {
        epoch: Some(epoch).filter(|epoch| *epoch != own_epoch),
        sequence: Some(sequence),
    };
    let placed =
        all.into_iter().map(|((epoch, sequence), task)| (below((epoch, sequence + 1)), task));
    (placed.collect(), next.map(below))
}

/// Requests that wait for a task to end. When they are woken, they read the ledger themselves.
#[derive(Clone)]
pub(super) struct Waiters {
    by_task: Arc<Mutex<BTreeMap<TaskId, Entry>>>,
    slots: Shares,
}

impl Default for Waiters {
    fn default() -> Self {
        Self { by_task: Arc::default(), slots: Shares::with_reserve(WAITING_MAX) }
    }
}

#[derive(Default)]
struct Entry {
    notify: Arc<Notify>,
    waiting: usize,
}

/// A waiting request. It is removed on drop.
pub(super) struct Waiting {
    waiters: Waiters,
    task: TaskId,
    notify: Arc<Notify>,
    _slot: Share,
}

impl Waiters {
    pub(super) fn enter(&self, tenant: TenantId, task: TaskId) -> Result<Waiting, TaskError> {
        let slot = self.slots.take(QuotaOwner::Tenant(tenant)).map_err(|_| {
            TaskError::Overloaded("too many requests wait for a task; ask without `wait`".into())
        })?;
        let mut by_task = self.by_task.lock();
        let entry = by_task.entry(task).or_default();
        entry.waiting += 1;
        Ok(Waiting { waiters: self.clone(), task, notify: Arc::clone(&entry.notify), _slot: slot })
    }

    pub(super) fn wake(&self, task: TaskId) {
        if let Some(entry) = self.by_task.lock().get(&task) {
            entry.notify.notify_waiters();
        }
    }

    pub(super) fn wake_all(&self) {
        self.by_task.lock().values().for_each(|entry| entry.notify.notify_waiters());
    }
}

impl Waiting {
    /// Completes at the first wake-up after this call, whether or not it was polled before.
    pub(super) fn woken(&self) -> OwnedNotified {
        Arc::clone(&self.notify).notified_owned()
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        let mut by_task = self.waiters.by_task.lock();
        if let Some(entry) = by_task.get_mut(&self.task) {
            entry.waiting -= 1;
            if entry.waiting == 0 {
                by_task.remove(&self.task);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordinator::raft_node::{Committed, Completeness};
    use crate::coordinator::tasks::Tasks;
    use crate::runtime::Supervisor;
    use std::sync::mpsc;
    use std::task::{Context, Wake};
    use std::time::Duration;
    use zkpnet_ledger::{Event, LogIndex};

    #[test]
    fn one_client_cannot_wait_without_end_for_one_task() {
        let waiters = Waiters::default();
        let task = TaskId(uuid::Uuid::nil());
        let enter = |tenant| waiters.enter(TenantId(tenant), task);
        let mut waiting: Vec<_> = (0..WAITING_MAX).map(|_| enter(1)).collect();
        assert!(waiting.iter().all(Result::is_ok));
        assert!(matches!(enter(1), Err(TaskError::Overloaded(_))));
        assert!(enter(2).is_ok(), "another tenant has a share of its own");
        waiting.pop();
        assert!(enter(1).is_ok());
        drop(waiting);
        assert!(waiters.by_task.lock().is_empty());
    }

    /// Blocks the actor's thread when it is woken there, and then panics.
    struct Trap {
        is_caught: mpsc::Sender<()>,
        release: Mutex<mpsc::Receiver<()>>,
    }

    impl Wake for Trap {
        fn wake(self: Arc<Self>) {
            self.is_caught.send(()).unwrap();
            self.release.lock().recv().unwrap();
            panic!("as planned: the waker");
        }
    }

    #[actix_rt::test]
    async fn a_rebuilt_actor_wakes_those_whose_events_were_lost_with_its_predecessor() {
        let (supervisor, _given_up) = Supervisor::launch();
        let waiters = Waiters::default();
        let actors_waiters = waiters.clone();
        let end = |number| {
            let task = TaskId(uuid::Uuid::from_u128(number));
            let events = Arc::from([Event::TaskCompleted(task)]);
            let completeness = Completeness::Continuous;
            (task, Committed { index: LogIndex(1), events, completeness })
        };
        let (trapped, trapped_end) = end(1);
        let (task, its_end) = end(2);
        let [first, second] = [trapped, task].map(|id| waiters.enter(TenantId(1), id).unwrap());
        // The first actor wakes all, too. It starts on its own thread, after a while.
        let started = second.woken();
        let tasks = move || Tasks {
            look_for_stalls: Box::new(|| {}),
            keep_records: Box::new(|| Box::pin(async {})),
            note_demand: Box::new(|_| {}),
            waiters: actors_waiters.clone(),
        };
        let address = supervisor.supervise(tasks).await;
        started.await;

        let (caught, is_caught) = mpsc::channel();
        let (release, released) = mpsc::channel();
        let trap = Arc::new(Trap { is_caught: caught, release: Mutex::new(released) });
        let mut woken = Box::pin(first.woken());
        assert!(woken.as_mut().poll(&mut Context::from_waker(&trap.into())).is_pending());
        address.tell(trapped_end).unwrap();
        is_caught.recv().unwrap();

        let woken = second.woken();
        address.tell(its_end).unwrap();
        release.send(()).unwrap();
        tokio::time::timeout(Duration::from_secs(30), woken).await.expect("its end was missed");
    }
}

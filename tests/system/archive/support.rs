//! A server that the tests share, a database for each test, and helpers to make tasks and batches.

use crate::postgres::{Archive as _, Postgres, PostgresOptions};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, Weak};
use tokio::sync::mpsc;
use uuid::Uuid;
use zkpnet_archive::{ArchiveItem, ArchiveSettings, ArchiveStore, CursorClaim, ItemContent};
use zkpnet_ledger::{
    Attempt, AttemptEnd, AttemptRecord, CircuitId, Digest, FailureCause, FailureKind,
    FailureReason, Task, TaskId, TaskState, TaskStatus, TenantId, Timings, UnixMillis, WorkerId,
};

/// A test's own database. The server is shared, and stops when no test uses it.
pub(crate) struct Database {
    pub(crate) server: Arc<Postgres>,
    pub(crate) name: String,
}

impl Database {
    /// Creates an empty database.
    pub(crate) fn new() -> Self {
        static SHARED: Mutex<Weak<Postgres>> = Mutex::new(Weak::new());
        static NUMBER: AtomicU32 = AtomicU32::new(1);
        let server = {
            // If a test failed while it started the server, the lock is poisoned and the server is
            // not set.
            let mut shared = SHARED.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            shared.upgrade().unwrap_or_else(|| {
                let server = Arc::new(Postgres::start_with(PostgresOptions {
                    fsync: false,
                    ..Default::default()
                }));
                *shared = Arc::downgrade(&server);
                server
            })
        };
        let name = format!("archive_{}", NUMBER.fetch_add(1, Ordering::Relaxed));
        server.create_database(&name);
        Self { server, name }
    }

    /// Creates a database with the schema, and a store for it.
    pub(crate) async fn migrated() -> (Self, ArchiveStore) {
        let database = Self::new();
        let store = database.store();
        store.migrate().await.unwrap();
        (database, store)
    }

    pub(crate) fn settings(&self) -> ArchiveSettings {
        self.server.settings(&self.name)
    }

    pub(crate) fn store(&self) -> ArchiveStore {
        ArchiveStore::open(self.settings()).unwrap()
    }

    /// The result of an SQL statement, with columns separated by `|`.
    pub(crate) fn sql(&self, sql: &str) -> String {
        self.server.sql(&self.name, sql)
    }
}

/// A completed task with one attempt. Each test changes the fields that it is about.
pub(crate) fn completed(sequence: u64) -> Task {
    let worker = WorkerId::new("worker-1").unwrap();
    let created_at = 1_760_000_000_000 + sequence * 10;
    Task {
        sequence,
        public_inputs: vec![Digest([7; 32])],
        max_attempts: 3,
        input_bytes: 400,
        state: TaskState::Completed {
            at: UnixMillis(created_at + 900),
            worker: worker.clone(),
            attempt: Attempt(1),
            verifying_key: Digest([9; 32]),
            timings: Timings { queued_ms: 100, proving_ms: 700, verifying_ms: 3 },
        },
        latest_attempt: Attempt(1),
        attempts: vec![AttemptRecord {
            attempt: Attempt(1),
            worker,
            granted_at: UnixMillis(created_at + 100),
            started_at: Some(UnixMillis(created_at + 110)),
            end: Some((UnixMillis(created_at + 900), AttemptEnd::Completed)),
        }],
        ..Task::new(
            TaskId(Uuid::from_u128((1 << 120) + u128::from(sequence))),
            TenantId::DEFAULT,
            CircuitId::new("merkle-poseidon-4").unwrap(),
            UnixMillis(created_at),
        )
    }
}

/// A task with this status that ended at this time.
pub(crate) fn ended(sequence: u64, status: TaskStatus, at: u64) -> Task {
    let at = UnixMillis(at);
    let mut task = completed(sequence);
    if let TaskState::Completed { at: ended, .. } = &mut task.state {
        *ended = at;
    }
    match status {
        TaskStatus::Completed => {}
        TaskStatus::Failed => {
            task.state = TaskState::Failed { at, reason: FailureReason::AttemptsExhausted };
            task.attempts_used = 1;
            let cause = FailureCause::new(FailureKind::ProverError, "no luck");
            task.attempts[0].end = Some((at, AttemptEnd::Failed(cause)));
        }
        TaskStatus::Cancelled => {
            task.state = TaskState::Cancelled { at };
            task.attempts[0].end = Some((at, AttemptEnd::Superseded));
        }
        open => panic!("{open:?} is not an end"),
    }
    task
}

/// The proof that [`items`] gives a task.
pub(crate) fn proof_of(task: &Task) -> Option<Vec<u8>> {
    (task.status() == TaskStatus::Completed).then(|| task.id.0.as_bytes().repeat(12))
}

/// The outbox's entries for these tasks, at the positions after `from`.
pub(crate) fn items(from: u64, tasks: &[Task]) -> Vec<ArchiveItem> {
    let content =
        |task: &Task| ItemContent::Task { task: Box::new(task.clone()), proof: proof_of(task) };
    (from + 1..)
        .zip(tasks)
        .map(|(position, task)| ArchiveItem { position, content: content(task) })
        .collect()
}

/// The number of tasks in a batch of [`write_on`].
pub(crate) const BATCH: u64 = 40;

/// Writes batches until one fails. Sends each position that was confirmed.
pub(crate) async fn write_on(
    store: ArchiveStore,
    mut claim: CursorClaim,
    answered: mpsc::UnboundedSender<u64>,
) {
    loop {
        let from = claim.position;
        let tasks: Vec<_> = (from + 1..=from + BATCH).map(completed).collect();
        match store.write_batch(&claim, from, &items(from, &tasks)).await {
            Ok(advanced) => claim = advanced,
            Err(failure) => {
                assert!(failure.is_unavailable(), "{failure}");
                return;
            }
        }
        answered.send(claim.position).unwrap();
    }
}

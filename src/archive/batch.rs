//! Writes a batch in one transaction, which first moves the cursor and then writes the rows.
//!
//! A batch is refused before anything is sent if its positions do not ascend from the claim's
//! position, or if it contains an open task. If a batch contains several states of the same task,
//! worker or circuit, only the last one is written. A batch of any size takes at most ten
//! statements.

mod claim;
mod columns;

pub use claim::CursorClaim;

use super::connection::{ArchiveStore, Purpose};
use super::{ArchiveError, form};
use columns::{AttemptColumns, CircuitColumns, Columns, LabelColumns, TaskColumns, WorkerColumns};
use deadpool_postgres::Transaction;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use tokio_postgres::types::ToSql;
use uuid::Uuid;
use zkpnet_ledger::{Checked, Circuit, Task, TaskId, TenantId, Worker};

const OPERATION: &str = "write to the archive";

/// An entry of the ledger's outbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveItem {
    /// Its number in the order of the log: 1, 2, 3…
    pub position: u64,
    pub content: ItemContent,
}

/// The content of an outbox entry.
#[derive(Clone, PartialEq, Eq)]
pub enum ItemContent {
    Task {
        task: Box<Task>,
        /// The proof in compressed encoding, if the task is completed.
        proof: Option<Vec<u8>>,
    },
    Circuit(Circuit),
    /// A worker after a change of its state.
    Worker(Worker),
    /// A task that its tenant has deleted.
    DeletedTask(TenantId, TaskId),
}

impl fmt::Debug for ItemContent {
    /// Prints only the kind and the id, since a batch of these may be large.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Task { task, .. } => write!(f, "Task({})", task.id),
            Self::Circuit(circuit) => write!(f, "Circuit({})", circuit.id),
            Self::Worker(worker) => write!(f, "Worker({})", worker.id),
            Self::DeletedTask(_, task) => write!(f, "DeletedTask({task})"),
        }
    }
}

/// The rows of a batch. Each task, worker and circuit occurs once.
#[derive(Default)]
struct Content {
    tasks: TaskColumns,
    attempts: AttemptColumns,
    labels: LabelColumns,
    workers: WorkerColumns,
    circuits: CircuitColumns,
    deleted_tasks: Vec<Uuid>,
    /// The tenant of each deleted task.
    deleted_by: Vec<i64>,
}

impl Content {
    /// The rows for `items`, without the tasks in `settled`.
    fn from_items(items: &[ArchiveItem], settled: &BTreeSet<Uuid>) -> Result<Self, ArchiveError> {
        let mut content = Self::default();
        let mut tasks = BTreeMap::new();
        let mut workers = BTreeMap::new();
        let mut circuits = BTreeMap::new();
        for item in items {
            match &item.content {
                ItemContent::Task { task, .. } if settled.contains(&task.id.0) => {}
                ItemContent::Task { task, proof } => {
                    tasks.insert(task.id, (item.position, task, proof));
                }
                ItemContent::Worker(worker) => {
                    workers.insert(&worker.id, (item.position, worker));
                }
                ItemContent::Circuit(circuit) => {
                    circuits.insert(&circuit.id, (item.position, circuit));
                }
                ItemContent::DeletedTask(tenant, task) => {
                    content.deleted_tasks.push(task.0);
                    content.deleted_by.push(form::number(tenant.0));
                }
            }
        }
        for (position, task, proof) in tasks.into_values() {
            content.tasks.add(position, task, proof.as_deref())?;
            task.attempts.iter().for_each(|attempt| content.attempts.add(task.id, attempt));
            task.labels.iter().for_each(|(name, value)| content.labels.add(task, name, value));
            if let Some(is_checked) = task.checked.map(|checked| checked != Checked::Form) {
                content.labels.add(task, form::OUTPUTS_CHECKED, &is_checked.to_string());
            }
        }
        workers.into_values().for_each(|(position, worker)| content.workers.add(position, worker));
        circuits
            .into_values()
            .for_each(|(position, circuit)| content.circuits.add(position, circuit));
        Ok(content)
    }
}

impl ArchiveStore {
    /// Writes the items that follow `from`, the claim's position, and moves the cursor to the last
    /// of them. All or nothing is written.
    ///
    /// # Errors
    /// - `Fenced` if another claim has replaced this one, or the cursor is elsewhere: claim again.
    /// - `Unavailable`, also if the outcome is unknown: claim again, and the new claim's position
    ///   shows the outcome.
    /// - `Rejected` if the items are out of order, one is an open task, or the server refuses the
    ///   rows. Nothing was written.
    pub async fn write_batch(
        &self,
        claim: &CursorClaim,
        from: u64,
        items: &[ArchiveItem],
    ) -> Result<CursorClaim, ArchiveError> {
        if from != claim.position {
            let detail =
                format!("the batch begins behind {from}, the claim is at {}", claim.position);
            return Err(claim.fenced(detail));
        }
        let to = check_positions(from, items)?;
        let content = Content::from_items(items, &BTreeSet::new())?;
        self.connections.bounded(OPERATION, self.write(claim, to, items, content)).await?;
        Ok(claim.advanced(to))
    }

    async fn write(
        &self,
        claim: &CursorClaim,
        to: u64,
        items: &[ArchiveItem],
        mut content: Content,
    ) -> Result<(), ArchiveError> {
        let mut client = self.connections.get(Purpose::Write, OPERATION).await?;
        let transaction = client.transaction().await.map_err(failed)?;
        // This statement locks the row. Other writers and claims wait until this batch is committed
        // or rolled back.
        let swap = "UPDATE archive_cursor SET position = $4, written_at = now() \
                    WHERE cluster_id = $1 AND claim = $2 AND position = $3";
        let before = form::number(claim.position);
        let after = form::number(to);
        let moved =
            execute(&transaction, swap, &[&claim.cluster, &claim.token, &before, &after]).await?;
        if moved != 1 {
            transaction.rollback().await.map_err(failed)?;
            return Err(
                claim.fenced(format!("it was claimed anew, or is no longer at {}", claim.position))
            );
        }
        let settled = settled(&transaction, content.tasks.ids(), claim.epoch).await?;
        if !settled.is_empty() {
            content = Content::from_items(items, &settled)?;
        }
        if !content.tasks.is_empty() {
            match content.tasks.as_released() {
                Some(tasks) => write_rows(&transaction, &tasks, claim.epoch).await?,
                None => write_rows(&transaction, &content.tasks, claim.epoch).await?,
            }
            let ids = content.tasks.ids();
            // Delete attempts that the ledger no longer has (from a lease returned long ago),
            // together with the older state of the task.
            execute(&transaction, "DELETE FROM attempts WHERE task_id = ANY($1)", &[&ids]).await?;
            write_rows(&transaction, &content.attempts, claim.epoch).await?;
            // The labels of a task never change. Only its place in lists can, after a restore.
            write_rows(&transaction, &content.labels, claim.epoch).await?;
        }
        if !content.deleted_tasks.is_empty() {
            let delete = "DELETE FROM tasks AS t USING unnest($1::uuid[], $2::bigint[]) \
                          AS d (id, tenant) WHERE t.id = d.id AND t.tenant = d.tenant";
            execute(&transaction, delete, &[&content.deleted_tasks, &content.deleted_by]).await?;
        }
        write_rows(&transaction, &content.workers, claim.epoch).await?;
        write_rows(&transaction, &content.circuits, claim.epoch).await?;
        transaction.commit().await.map_err(failed)
    }
}

/// The tasks that an earlier cluster completed. A cluster that was restored from a backup may end
/// them differently, but a proof that was reported to a client must not disappear.
async fn settled(
    transaction: &Transaction<'_>,
    ids: &[Uuid],
    epoch: i64,
) -> Result<BTreeSet<Uuid>, ArchiveError> {
    if ids.is_empty() {
        return Ok(BTreeSet::new());
    }
    let query = "SELECT id FROM tasks WHERE id = ANY($1) AND epoch < $2 AND status = 'completed'";
    let prepared = transaction.prepare_cached(query).await.map_err(failed)?;
    let rows = transaction.query(&prepared, &[&ids, &epoch]).await.map_err(failed)?;
    rows.iter().map(|row| row.try_get(0).map_err(failed)).collect()
}

/// Checks that the items come after `from` in ascending order, and returns the last position.
/// Positions may be missing: if an entry of the outbox changed, it moved to a later position.
fn check_positions(from: u64, items: &[ArchiveItem]) -> Result<u64, ArchiveError> {
    items.iter().try_fold(from, |before, item| {
        if item.position > before {
            return Ok(item.position);
        }
        let detail = format!("position {} does not come after {before}", item.position);
        Err(ArchiveError::Rejected { operation: OPERATION, detail })
    })
}

async fn write_rows(
    transaction: &Transaction<'_>,
    rows: &impl Columns,
    epoch: i64,
) -> Result<(), ArchiveError> {
    if rows.is_empty() {
        return Ok(());
    }
    let mut parameters: Vec<&(dyn ToSql + Sync)> = rows.parameters();
    if rows.has_epoch() {
        parameters.push(&epoch);
    }
    execute(transaction, rows.statement(), &parameters).await.map(drop)
}

async fn execute(
    transaction: &Transaction<'_>,
    statement: &str,
    parameters: &[&(dyn ToSql + Sync)],
) -> Result<u64, ArchiveError> {
    let prepared = transaction.prepare_cached(statement).await.map_err(failed)?;
    transaction.execute(&prepared, parameters).await.map_err(failed)
}

#[allow(clippy::needless_pass_by_value, reason = "for map_err")]
fn failed(error: tokio_postgres::Error) -> ArchiveError {
    ArchiveError::from_driver(OPERATION, &error)
}

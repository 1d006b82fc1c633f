//! Finds the tasks of a job, for its counts.

use super::ArchiveError;
use super::connection::{ArchiveStore, Purpose};
use super::form::{self, get, number};
use super::read::{clamped, rows};
use tokio_postgres::Row;
use zkpnet_ledger::{JobTask, TaskFilter, TaskId, TaskStatus, TenantId};

const OPERATION: &str = "find a job in the archive";
/// The most tasks with a job's first label that are examined.
const EXAMINED_MAX: i64 = 200_000;

/// A task that does not match has no status. `OFFSET 0` keeps PostgreSQL from reading all tasks.
const QUERY: &str = "\
    SELECT l.task_id, (
        SELECT t.status FROM tasks AS t
        WHERE t.id = l.task_id AND t.created_ms >= $4 AND ($5::text IS NULL OR t.circuit = $5)
        AND (cardinality($2::text[]) = 1 OR cardinality($2::text[]) = (
            SELECT count(*) FROM labels AS o, unnest($2::text[], $3::text[]) AS w (name, value)
            WHERE o.task_id = t.id AND o.name = w.name AND o.value = w.value))
        OFFSET 0) AS status
    FROM labels AS l
    WHERE l.tenant = $1 AND l.name = ($2::text[])[1] AND l.value = ($3::text[])[1] LIMIT $6";

impl ArchiveStore {
    /// The tenant's tasks with the filter's labels, circuit and `since`, in any order. `None` if
    /// there are too many.
    ///
    /// # Errors
    /// As for [`ArchiveStore::task`].
    pub async fn job(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
    ) -> Result<Option<Vec<JobTask>>, ArchiveError> {
        let names: Vec<&str> = filter.labels.iter().map(|(name, _)| name).collect();
        let values: Vec<_> = filter.labels.iter().map(|(_, value)| form::text(value)).collect();
        let since = filter.since.map_or(0, |since| clamped(since.0));
        let circuit = filter.circuit.as_ref().map(|circuit| form::text(circuit.as_str()));
        let tenant = number(tenant.0);
        let read = async {
            let client = self.connections.get(Purpose::Read, OPERATION).await?;
            let limit = EXAMINED_MAX + 1;
            rows(OPERATION, &client, QUERY, &[&tenant, &names, &values, &since, &circuit, &limit])
                .await
        };
        let found = self.connections.bounded(OPERATION, read).await?;
        if found.len() as i64 > EXAMINED_MAX {
            return Ok(None);
        }
        let tasks = found.iter().filter_map(|row| job_task(row).transpose());
        tasks.collect::<Result<_, _>>().map(Some)
    }
}

fn job_task(row: &Row) -> Result<Option<JobTask>, ArchiveError> {
    let defect = |detail| ArchiveError::Damaged { row: "a task of a job".to_owned(), detail };
    let id = TaskId(get(row, "task_id").map_err(defect)?);
    let name: Option<&str> = get(row, "status").map_err(defect)?;
    let status = TaskStatus::ALL.into_iter().find(|status| Some(status.as_str()) == name);
    Ok(status.map(|status| JobTask { id, status }))
}

//! Reads single tasks, lists, and totals.
//!
//! The cost of a list page depends only on the page, not on the size of the archive: every filter
//! has an index in the order of the list. If a list has labels and other filters, only the first
//! label is looked up, and the tasks with it are examined. Times are converted to sequence numbers.
//! This is exact because the ledger's clock never goes back. A list therefore goes through the
//! epochs one after the other, newest first.

use super::ArchiveError;
use super::connection::{ArchiveStore, Purpose};
use super::form::{
    self, ArchivePosition, ArchivedTask, OLD_TIME_COLUMNS, PARTS_OF_TASK, TASK_COLUMNS,
    TIME_COLUMNS, archived_task, from_number, get, number,
};
use deadpool_postgres::Object;
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::ToSql;
use zkpnet_ledger::{TaskFilter, TaskId, TaskStatus, TenantId, UnixMillis};

const READ_TASK: &str = "read a task from the archive";
const LIST: &str = "list tasks of the archive";
const COUNT: &str = "count the archive's tasks";

/// Number of finished tasks in the archive, for all tenants.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ArchiveCounts {
    pub completed: u64,
    pub failed: u64,
    pub cancelled: u64,
}

impl ArchiveCounts {
    #[must_use]
    pub const fn total(&self) -> u64 {
        self.completed.saturating_add(self.failed).saturating_add(self.cancelled)
    }
}

/// The part of an epoch that a list can show.
struct EpochRange {
    epoch: i64,
    /// The first sequence number that matches `since`. `None` if no task of this epoch matches.
    first: Option<i64>,
    /// The first sequence number that no longer matches `until`.
    end: Option<u64>,
}

impl ArchiveStore {
    /// The tenant's task with this id, including its proof.
    ///
    /// # Errors
    /// `Unavailable`, `Rejected` if there is no schema, `Damaged`.
    pub async fn task(
        &self,
        tenant: TenantId,
        id: TaskId,
    ) -> Result<Option<ArchivedTask>, ArchiveError> {
        let query = format!(
            "SELECT {TASK_COLUMNS}, {TIME_COLUMNS}, t.proof FROM tasks AS t {PARTS_OF_TASK} \
             WHERE t.id = $1 AND t.tenant = $2"
        );
        let read = async {
            let client = self.connections.get(Purpose::Read, READ_TASK).await?;
            rows(READ_TASK, &client, &query, &[&id.0, &number(tenant.0)]).await
        };
        let found = self.connections.bounded(READ_TASK, read).await?;
        let Some(row) = found.first() else { return Ok(None) };
        let mut archived = archived_task(row)?;
        archived.proof = get(row, "proof").map_err(|detail| damaged(id, detail))?;
        Ok(Some(archived))
    }

    /// The tenant of the task with this id.
    ///
    /// # Errors
    /// As for [`ArchiveStore::task`].
    pub async fn owner_of(&self, id: TaskId) -> Result<Option<TenantId>, ArchiveError> {
        let read = async {
            let client = self.connections.get(Purpose::Read, READ_TASK).await?;
            rows(READ_TASK, &client, "SELECT tenant FROM tasks WHERE id = $1", &[&id.0]).await
        };
        let found = self.connections.bounded(READ_TASK, read).await?;
        let Some(row) = found.first() else { return Ok(None) };
        let tenant = get(row, "tenant").map_err(|detail| damaged(id, detail))?;
        Ok(Some(TenantId(from_number(tenant))))
    }

    /// The tenant's tasks that match `filter` and come before the position `before`. At most
    /// `limit` tasks, newest first, without proofs. If there are fewer than `limit`, there are no
    /// more.
    ///
    /// # Errors
    /// As for [`ArchiveStore::task`].
    pub async fn list(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
        before: Option<ArchivePosition>,
        limit: usize,
    ) -> Result<Vec<ArchivedTask>, ArchiveError> {
        if limit == 0 || filter.status.is_some_and(TaskStatus::is_open) {
            return Ok(Vec::new());
        }
        let found =
            self.connections.bounded(LIST, self.pages(tenant, filter, before, limit)).await?;
        found.iter().map(archived_task).collect()
    }

    async fn pages(
        &self,
        tenant: TenantId,
        filter: &TaskFilter,
        before: Option<ArchivePosition>,
        limit: usize,
    ) -> Result<Vec<Row>, ArchiveError> {
        let client = self.connections.get(Purpose::Read, LIST).await?;
        let mut found = Vec::new();
        let mut epoch_max = before.map_or(i64::MAX, |position| position.epoch);
        while let Some(stretch) = stretch(&client, tenant, filter, epoch_max).await? {
            let below = before
                .filter(|position| position.epoch == stretch.epoch)
                .map(|position| position.sequence);
            let below = below.into_iter().chain(stretch.end).min();
            if let Some(first) = stretch.first {
                let rest = limit - found.len();
                let page = Page { tenant, filter, epoch: stretch.epoch, first, below, limit: rest };
                found.extend(page.read(&client).await?);
            }
            if found.len() >= limit || stretch.epoch == i64::MIN {
                break;
            }
            epoch_max = stretch.epoch - 1;
        }
        Ok(found)
    }

    /// Number of tasks in the archive, by status. This reads running totals, so it is cheap.
    ///
    /// # Errors
    /// `Unavailable`, or `Rejected` if there is no schema.
    pub async fn counts(&self) -> Result<ArchiveCounts, ArchiveError> {
        let query = "SELECT status, sum(tasks)::bigint AS tasks FROM task_stats GROUP BY status";
        let totals = self
            .connections
            .bounded(COUNT, async {
                let client = self.connections.get(Purpose::Read, COUNT).await?;
                rows(COUNT, &client, query, &[]).await
            })
            .await?;
        let mut counts = ArchiveCounts::default();
        for row in &totals {
            let defect =
                |detail| ArchiveError::Damaged { row: "a total of tasks".to_owned(), detail };
            let tasks = from_number(get(row, "tasks").map_err(defect)?);
            match get(row, "status").map_err(defect)? {
                "completed" => counts.completed = tasks,
                "failed" => counts.failed = tasks,
                "cancelled" => counts.cancelled = tasks,
                _ => {}
            }
        }
        Ok(counts)
    }
}

async fn stretch(
    client: &Object,
    tenant: TenantId,
    filter: &TaskFilter,
    epoch_max: i64,
) -> Result<Option<EpochRange>, ArchiveError> {
    let tenant = number(tenant.0);
    let newest = "SELECT max(epoch) AS epoch FROM tasks WHERE tenant = $1 AND epoch <= $2";
    let defect = |detail| ArchiveError::Damaged { row: "a place in the list".to_owned(), detail };
    let newest = rows(LIST, client, newest, &[&tenant, &epoch_max]).await?;
    let Some(row) = newest.first() else { return Ok(None) };
    let Some(epoch) = get::<Option<i64>>(row, "epoch").map_err(defect)? else { return Ok(None) };
    let first_since = async |time: UnixMillis| -> Result<Option<i64>, ArchiveError> {
        let first = "SELECT sequence FROM tasks WHERE tenant = $1 AND epoch = $2 \
                     AND created_ms >= $3 ORDER BY created_ms, sequence LIMIT 1";
        let admitted = rows(LIST, client, first, &[&tenant, &epoch, &clamped(time.0)]).await?;
        admitted.first().map(|row| get(row, "sequence").map_err(defect)).transpose()
    };
    let first = match filter.since {
        Some(since) => first_since(since).await?,
        None => Some(i64::MIN),
    };
    let end = match filter.until {
        Some(until) => first_since(until).await?.map(from_number),
        None => None,
    };
    Ok(Some(EpochRange { epoch, first, end }))
}

/// Converts a client's bound to the database's number type. A bound above the largest number
/// becomes the largest number.
pub(super) fn clamped(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// The part of a list page that lies within one epoch.
struct Page<'a> {
    tenant: TenantId,
    filter: &'a TaskFilter,
    epoch: i64,
    first: i64,
    below: Option<u64>,
    limit: usize,
}

impl Page<'_> {
    async fn read(&self, client: &Object) -> Result<Vec<Row>, ArchiveError> {
        let tenant = number(self.tenant.0);
        let below = self.below.map_or(i64::MAX, clamped);
        let limit = i64::try_from(self.limit).unwrap_or(i64::MAX);
        let status = self.filter.status.map(TaskStatus::as_str);
        let circuit = self.filter.circuit.as_ref().map(|circuit| form::text(circuit.as_str()));
        let labels = self.filter.labels.iter();
        let labels: Vec<_> = labels.map(|(name, value)| (name, form::text(value))).collect();
        let mut parameters: Vec<&(dyn ToSql + Sync)> =
            vec![&tenant, &self.epoch, &self.first, &below, &limit];
        let mut conditions = String::new();
        if let Some(status) = &status {
            parameters.push(status);
            conditions = format!(" AND status = ${}", parameters.len());
        }
        if let Some(circuit) = &circuit {
            parameters.push(circuit);
            conditions = format!("{conditions} AND circuit = ${}", parameters.len());
        }
        // The numbers of the parameters with each label's name and value.
        let mut positions = Vec::new();
        for (name, value) in &labels {
            parameters.push(name);
            parameters.push(value);
            positions.push((parameters.len() - 1, parameters.len()));
        }
        let tasks = if let Some((first, others)) = positions.split_first() {
            with_labels(*first, others, &conditions)
        } else {
            // Each combination of filters writes the sequence number in the form of its own index,
            // so that PostgreSQL uses no other index. See the migration.
            let sequence = match (&status, &circuit) {
                (None, None) => "sequence",
                (Some(_), None) => "(sequence + 0::bigint)",
                (None, Some(_)) => "(sequence - 0::bigint)",
                (Some(_), Some(_)) => "(sequence * 1::bigint)",
            };
            format!(
                "SELECT * FROM tasks WHERE tenant = $1 AND epoch = $2 \
                 AND {sequence} >= $3 AND {sequence} < $4{conditions} \
                 ORDER BY {sequence} DESC LIMIT $5"
            )
        };
        let query = format!(
            "SELECT {TASK_COLUMNS}, {TIME_COLUMNS} FROM ({tasks}) AS t {PARTS_OF_TASK} \
             ORDER BY t.sequence DESC"
        );
        rows(LIST, client, &query, &parameters).await
    }
}

/// Finds the tasks with the first label by its index, and examines them for the rest. `OFFSET 0`
/// keeps PostgreSQL from beginning with an index of `tasks`.
fn with_labels(first: (usize, usize), others: &[(usize, usize)], conditions: &str) -> String {
    let (name, value) = first;
    let others = others.iter().map(|(name, value)| {
        let found =
            format!("SELECT value FROM labels WHERE task_id = l.task_id AND name = ${name}");
        format!(" AND ({found}) = ${value}")
    });
    format!(
        "SELECT task.* FROM labels AS l \
         CROSS JOIN LATERAL (SELECT * FROM tasks WHERE id = l.task_id OFFSET 0) AS task \
         WHERE l.tenant = $1 AND l.epoch = $2 AND l.sequence >= $3 AND l.sequence < $4 \
         AND l.name = ${name} AND l.value = ${value}{conditions}{} \
         ORDER BY l.sequence DESC LIMIT $5",
        others.collect::<String>()
    )
}

pub(super) async fn rows(
    operation: &'static str,
    client: &Object,
    query: &str,
    parameters: &[&(dyn ToSql + Sync)],
) -> Result<Vec<Row>, ArchiveError> {
    let failed = |error| ArchiveError::from_driver(operation, &error);
    let mut prepared = client.prepare_cached(query).await;
    if prepared.as_ref().is_err_and(|error| error.code() == Some(&SqlState::UNDEFINED_COLUMN)) {
        prepared = client.prepare_cached(&query.replace(TIME_COLUMNS, OLD_TIME_COLUMNS)).await;
    }
    let prepared = prepared.map_err(failed)?;
    client.query(&prepared, parameters).await.map_err(failed)
}

fn damaged(id: TaskId, detail: String) -> ArchiveError {
    ArchiveError::Damaged { row: format!("task {id}"), detail }
}

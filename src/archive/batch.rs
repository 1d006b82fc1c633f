//! Writes a batch in one transaction, which first moves the cursor and then writes the rows.
//!
//! A batch is refused before anything is sent if its positions do not ascend from the claim's
//! position, or if it contains an open task. If a batch contains several states of the same task,
//! worker or circuit, only the last one is written. A batch of any size takes at most nine
//! statements.

use super::ArchiveError;
use super::connection::{ArchiveStore, Purpose};
use super::form::{self, number};
use deadpool_postgres::Transaction;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::LazyLock;
use tokio_postgres::Row;
use tokio_postgres::types::ToSql;
use uuid::Uuid;
use zkpnet_ledger::{
    AttemptEnd, AttemptRecord, Circuit, FailureCause, FailureReason, Labels, Task, TaskId,
    TaskState, Term, UnixMillis, Worker,
};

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
        labels: Labels,
        /// The proof in compressed encoding, if the task is completed.
        proof: Option<Vec<u8>>,
    },
    Circuit(Circuit),
    /// A worker after a change of its state.
    Worker(Worker),
}

impl fmt::Debug for ItemContent {
    /// Prints only the kind and the id, since a batch of these may be large.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Task { task, .. } => write!(f, "Task({})", task.id),
            Self::Circuit(circuit) => write!(f, "Circuit({})", circuit.id),
            Self::Worker(worker) => write!(f, "Worker({})", worker.id),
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
}

impl Content {
    /// The rows for `items`, without the tasks in `settled`.
    fn of(items: &[ArchiveItem], settled: &BTreeSet<Uuid>) -> Result<Self, ArchiveError> {
        let mut content = Self::default();
        let (mut tasks, mut workers, mut circuits) =
            (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for item in items {
            match &item.content {
                ItemContent::Task { task, .. } if settled.contains(&task.id.0) => {}
                ItemContent::Task { task, labels, proof } => {
                    tasks.insert(task.id, (item.position, task, labels, proof));
                }
                ItemContent::Worker(worker) => {
                    workers.insert(&worker.id, (item.position, worker));
                }
                ItemContent::Circuit(circuit) => {
                    circuits.insert(&circuit.id, (item.position, circuit));
                }
            }
        }
        for (position, task, labels, proof) in tasks.into_values() {
            content.tasks.add(position, task, proof.as_deref())?;
            task.attempts.iter().for_each(|attempt| content.attempts.add(task.id, attempt));
            labels.iter().for_each(|(name, value)| content.labels.add(task, name, value));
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
        claim: &Claim,
        from: u64,
        items: &[ArchiveItem],
    ) -> Result<Claim, ArchiveError> {
        if from != claim.position {
            let detail =
                format!("the batch begins behind {from}, the claim is at {}", claim.position);
            return Err(claim.fenced(detail));
        }
        let to = check_positions(from, items)?;
        let content = Content::of(items, &BTreeSet::new())?;
        self.connections.bounded(OPERATION, self.write(claim, to, items, content)).await?;
        Ok(claim.advanced(to))
    }

    async fn write(
        &self,
        claim: &Claim,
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
        let (before, after) = (form::number(claim.position), form::number(to));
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
            content = Content::of(items, &settled)?;
        }
        if !content.tasks.is_empty() {
            write_rows(&transaction, &content.tasks, claim.epoch).await?;
            let ids = content.tasks.ids();
            // Delete attempts that the ledger no longer has (from a lease returned long ago),
            // together with the older state of the task.
            execute(&transaction, "DELETE FROM attempts WHERE task_id = ANY($1)", &[&ids]).await?;
            write_rows(&transaction, &content.attempts, claim.epoch).await?;
            // The labels of a task never change. Only its place in lists can, after a restore.
            write_rows(&transaction, &content.labels, claim.epoch).await?;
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
    ArchiveError::of(OPERATION, &error)
}

// The rows of a batch, for each table. Each column is sent as one array, so that a statement has
// the same text for any number of rows.

/// The rows of one table, in columns.
trait Columns {
    fn is_empty(&self) -> bool;
    /// Whether the statement has the epoch as its last parameter.
    fn has_epoch(&self) -> bool;
    /// The statement that inserts the rows, or replaces those with the same keys.
    fn statement(&self) -> &'static str;
    /// The arrays, in the order of the statement's parameters.
    fn parameters(&self) -> Vec<&(dyn ToSql + Sync)>;
}

/// A column: its name, the SQL type of an array element, and the conversion of an element to the
/// column's value.
struct Column {
    name: &'static str,
    element: &'static str,
    /// SQL expression in which `{}` stands for the element. `None` if the element is the value
    /// itself.
    made_by: Option<&'static str>,
}

/// Builds `INSERT … SELECT … FROM unnest(…) ON CONFLICT (key) DO UPDATE` for these columns and, if
/// `has_epoch`, the epoch.
fn upsert(table: &str, key: &[&str], columns: &[Column], has_epoch: bool) -> String {
    let epoch = has_epoch.then_some("epoch");
    let names: Vec<&str> = columns.iter().map(|column| column.name).chain(epoch).collect();
    let arrays: Vec<String> = columns
        .iter()
        .enumerate()
        .map(|(i, column)| format!("${}::{}[]", i + 1, column.element))
        .collect();
    let elements: Vec<&str> = columns.iter().map(|column| column.name).collect();
    let mut values: Vec<String> = columns
        .iter()
        .map(|column| {
            let element = format!("r.{}", column.name);
            column
                .made_by
                .map_or_else(|| element.clone(), |made_by| made_by.replace("{}", &element))
        })
        .collect();
    if has_epoch {
        values.push(format!("${}::bigint", columns.len() + 1));
    }
    let replaced: Vec<String> = names
        .iter()
        .filter(|name| !key.contains(name))
        .map(|name| format!("{name} = excluded.{name}"))
        .collect();
    format!(
        "INSERT INTO {table} ({}) SELECT {} FROM unnest({}) AS r ({}) \
         ON CONFLICT ({}) DO UPDATE SET {}",
        names.join(", "),
        values.join(", "),
        arrays.join(", "),
        elements.join(", "),
        key.join(", "),
        replaced.join(", "),
    )
}

macro_rules! columns {
    (
        $(#[$doc:meta])*
        $name:ident into $table:literal by $key:expr, epoch $has_epoch:literal {
            $( $field:ident: $element:literal $type:ty $(as $made_by:expr)?, )*
        }
    ) => {
        $(#[$doc])*
        #[derive(Default)]
        struct $name {
            $( $field: Vec<$type>, )*
        }

        impl Columns for $name {
            fn is_empty(&self) -> bool {
                let lengths = [$( self.$field.len(), )*];
                lengths.iter().all(|length| *length == 0)
            }

            fn has_epoch(&self) -> bool {
                $has_epoch
            }

            fn statement(&self) -> &'static str {
                static STATEMENT: LazyLock<String> = LazyLock::new(|| {
                    let columns = [$(
                        Column {
                            name: stringify!($field),
                            element: $element,
                            made_by: columns!(@made_by $($made_by)?),
                        },
                    )*];
                    upsert($table, &$key, &columns, $has_epoch)
                });
                STATEMENT.as_str()
            }

            fn parameters(&self) -> Vec<&(dyn ToSql + Sync)> {
                vec![$( &self.$field, )*]
            }
        }
    };
    (@made_by) => { None };
    (@made_by $made_by:expr) => { Some($made_by) };
}

columns! {
    /// Rows of `tasks`.
    TaskColumns into "tasks" by ["id"], epoch true {
        id: "uuid" Uuid,
        tenant: "bigint" i64,
        sequence: "bigint" i64,
        position: "bigint" i64,
        circuit: "text" String,
        status: "text" &'static str,
        priority: "text" &'static str,
        created_ms: "bigint" i64,
        finished_ms: "bigint" i64,
        deadline_ms: "bigint" Option<i64>,
        max_attempts: "bigint" i64,
        attempts_used: "bigint" i64,
        latest_attempt: "bigint" i64,
        input_bytes: "bigint" i64,
        worker: "text" Option<String>,
        attempt: "bigint" Option<i64>,
        verifying_key: "bytea" Option<Vec<u8>>,
        queued_ms: "bigint" Option<i64>,
        proving_ms: "bigint" Option<i64>,
        verifying_ms: "bigint" Option<i64>,
        failure_reason: "text" Option<&'static str>,
        failure_kind: "text" Option<&'static str>,
        failure_message: "text" Option<String>,
        summary: "text" Option<String>,
        // SQL's `unnest` cannot split arrays of arrays into rows. The inputs have 32 bytes each, so
        // they are sent as one string of bytes.
        public_inputs: "bytea" Vec<u8> as "ARRAY(SELECT substring({} FROM 32 * i + 1 FOR 32) \
            FROM generate_series(0, length({}) / 32 - 1) AS i ORDER BY i)",
        proof: "bytea" Option<Vec<u8>>,
    }
}

impl TaskColumns {
    fn ids(&self) -> &[Uuid] {
        &self.id
    }

    /// Adds a row.
    ///
    /// # Errors
    /// If the task is open.
    fn add(
        &mut self,
        position: u64,
        task: &Task,
        proof: Option<&[u8]>,
    ) -> Result<(), ArchiveError> {
        let Some(finished_at) = task.finished_at() else {
            let detail = format!("task {} is {}, not finished", task.id, task.status().as_str());
            return Err(ArchiveError::Rejected { operation: OPERATION, detail });
        };
        self.id.push(task.id.0);
        self.tenant.push(number(task.tenant.0));
        self.sequence.push(number(task.sequence));
        self.position.push(number(position));
        self.circuit.push(form::text(task.circuit.as_str()));
        self.status.push(task.status().as_str());
        self.priority.push(form::priority(task.priority));
        self.created_ms.push(number(task.created_at.0));
        self.finished_ms.push(number(finished_at.0));
        self.deadline_ms.push(millis(task.deadline));
        self.max_attempts.push(task.max_attempts.into());
        self.attempts_used.push(task.attempts_used.into());
        self.latest_attempt.push(task.latest_attempt.0.into());
        self.input_bytes.push(task.input_bytes.into());
        self.summary.push(task.summary.as_deref().map(form::text));
        self.public_inputs.push(task.public_inputs.iter().flat_map(|input| input.0).collect());
        self.proof.push(proof.map(<[u8]>::to_vec));
        self.add_completion(&task.state);
        self.add_failure(&task.state);
        Ok(())
    }

    fn add_completion(&mut self, state: &TaskState) {
        let completed = match state {
            TaskState::Completed { worker, attempt, verifying_key, timings, .. } => {
                Some((worker, attempt, verifying_key, timings))
            }
            _ => None,
        };
        self.worker.push(completed.map(|(worker, ..)| worker.as_str().to_owned()));
        self.attempt.push(completed.map(|(_, attempt, ..)| attempt.0.into()));
        self.verifying_key.push(completed.map(|(_, _, key, _)| key.0.to_vec()));
        self.queued_ms.push(completed.map(|(.., timings)| number(timings.queued_ms)));
        self.proving_ms.push(completed.map(|(.., timings)| number(timings.proving_ms)));
        self.verifying_ms.push(completed.map(|(.., timings)| number(timings.verifying_ms)));
    }

    fn add_failure(&mut self, state: &TaskState) {
        let (reason, cause) = match state {
            TaskState::Failed { reason: FailureReason::AttemptsExhausted, .. } => {
                (Some("attempts_exhausted"), None)
            }
            TaskState::Failed { reason: FailureReason::DeadlinePassed, .. } => {
                (Some("deadline_passed"), None)
            }
            TaskState::Failed { reason: FailureReason::Permanent(cause), .. } => {
                (Some("permanent"), Some(cause))
            }
            _ => (None, None),
        };
        self.failure_reason.push(reason);
        self.failure_kind.push(cause.map(|cause| cause.kind.as_str()));
        self.failure_message.push(cause.map(|cause| form::text(cause.message())));
    }
}

columns! {
    /// Rows of `attempts`.
    AttemptColumns into "attempts" by ["task_id", "attempt"], epoch false {
        task_id: "uuid" Uuid,
        attempt: "bigint" i64,
        worker: "text" String,
        granted_ms: "bigint" i64,
        started_ms: "bigint" Option<i64>,
        ended_ms: "bigint" Option<i64>,
        outcome: "text" Option<&'static str>,
        failure_kind: "text" Option<&'static str>,
        failure_message: "text" Option<String>,
    }
}

impl AttemptColumns {
    fn add(&mut self, task: TaskId, record: &AttemptRecord) {
        let cause: Option<&FailureCause> = match &record.end {
            Some((_, AttemptEnd::Failed(cause))) => Some(cause),
            _ => None,
        };
        self.task_id.push(task.0);
        self.attempt.push(record.attempt.0.into());
        self.worker.push(record.worker.as_str().to_owned());
        self.granted_ms.push(number(record.granted_at.0));
        self.started_ms.push(millis(record.started_at));
        self.ended_ms.push(record.end.as_ref().map(|(at, _)| number(at.0)));
        self.outcome.push(record.end.as_ref().map(|(_, end)| form::attempt_end(end)));
        self.failure_kind.push(cause.map(|cause| cause.kind.as_str()));
        self.failure_message.push(cause.map(|cause| form::text(cause.message())));
    }
}

columns! {
    /// Rows of `labels`.
    LabelColumns into "labels" by ["task_id", "name"], epoch true {
        task_id: "uuid" Uuid,
        name: "text" String,
        value: "text" String,
        tenant: "bigint" i64,
        sequence: "bigint" i64,
    }
}

impl LabelColumns {
    fn add(&mut self, task: &Task, name: &str, value: &str) {
        self.task_id.push(task.id.0);
        self.name.push(name.to_owned());
        self.value.push(form::text(value));
        self.tenant.push(number(task.tenant.0));
        self.sequence.push(number(task.sequence));
    }
}

columns! {
    /// Rows of `workers`.
    WorkerColumns into "workers" by ["epoch", "id"], epoch true {
        id: "text" String,
        incarnation: "bigint" i64,
        session: "bigint" i64,
        capacity: "bigint" i64,
        // Sent as one text for the same reason as a task's `public_inputs`. A circuit's name
        // contains no comma.
        circuits: "text" String as "string_to_array({}, ',')",
        version: "text" String,
        state: "text" &'static str,
        registered_ms: "bigint" i64,
        lost_ms: "bigint" Option<i64>,
        position: "bigint" i64,
    }
}

impl WorkerColumns {
    fn add(&mut self, position: u64, worker: &Worker) {
        let circuits: Vec<&str> = worker.circuits.iter().map(|circuit| circuit.as_str()).collect();
        self.id.push(worker.id.as_str().to_owned());
        self.incarnation.push(number(worker.incarnation.0));
        self.session.push(number(worker.session));
        self.capacity.push(worker.capacity.into());
        self.circuits.push(circuits.join(","));
        self.version.push(form::text(&worker.version));
        self.state.push(form::worker_state(worker.state));
        self.registered_ms.push(number(worker.registered_at.0));
        self.lost_ms.push(millis(worker.lost_at));
        self.position.push(number(position));
    }
}

columns! {
    /// Rows of `circuits`.
    CircuitColumns into "circuits" by ["epoch", "id"], epoch true {
        id: "text" String,
        constraint_digest: "bytea" Vec<u8>,
        proving_key: "bytea" Vec<u8>,
        verifying_key: "bytea" Vec<u8>,
        verifying_key_bytes: "bytea" Vec<u8>,
        public_inputs: "bigint" i64,
        key_origin: "text" String,
        position: "bigint" i64,
    }
}

impl CircuitColumns {
    fn add(&mut self, position: u64, circuit: &Circuit) {
        self.id.push(circuit.id.as_str().to_owned());
        self.constraint_digest.push(circuit.constraint_digest.0.to_vec());
        self.proving_key.push(circuit.proving_key.0.to_vec());
        self.verifying_key.push(circuit.verifying_key.0.to_vec());
        self.verifying_key_bytes.push(circuit.verifying_key_bytes.clone());
        self.public_inputs.push(circuit.public_inputs.into());
        self.key_origin.push(form::text(&circuit.key_origin));
        self.position.push(number(position));
    }
}

fn millis(time: Option<UnixMillis>) -> Option<i64> {
    time.map(|time| number(time.0))
}

// The claim on a cluster's cursor. It prevents a former leader from writing to the archive.

const CLAIM: &str = "claim the archive's cursor";
/// Another coordinator may insert the row between the query and our insert. Rows are never deleted,
/// so the next attempt finds it.
const TRIES: usize = 4;

/// The right to write for a cluster, until another claim replaces it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// Identifies the cluster in the archive. A later cluster in the same database has a larger
    /// epoch.
    pub epoch: i64,
    pub position: u64,
    pub term: Term,
    pub(super) cluster: String,
    pub(super) token: Uuid,
}

impl Claim {
    /// The claim after a batch was written.
    pub(super) fn advanced(&self, position: u64) -> Self {
        Self { position, ..self.clone() }
    }

    pub(super) fn fenced(&self, detail: String) -> ArchiveError {
        ArchiveError::Fenced { cluster: self.cluster.clone(), detail }
    }
}

impl ArchiveStore {
    /// Claims the cursor of a cluster for the leader of `term`. This invalidates every earlier
    /// claim, even one of the same leader. The first claim of a cluster begins a new epoch.
    ///
    /// # Errors
    /// `Fenced` if the leader of a newer term has claimed it.
    pub async fn claim(
        &self,
        cluster: &str,
        term: Term,
        coordinator: &str,
    ) -> Result<Claim, ArchiveError> {
        self.connections.bounded(CLAIM, self.claim_cursor(cluster, term, coordinator)).await
    }

    async fn claim_cursor(
        &self,
        cluster: &str,
        term: Term,
        coordinator: &str,
    ) -> Result<Claim, ArchiveError> {
        let failed = |error| ArchiveError::of(CLAIM, &error);
        let client = self.connections.get(Purpose::Write, CLAIM).await?;
        let token = Uuid::now_v7();
        let number = form::number(term.0);
        for _ in 0..TRIES {
            let update = "UPDATE archive_cursor SET term = $2, claim = $3, \
                          coordinator = $4, claimed_at = now() \
                          WHERE cluster_id = $1 AND term <= $2 RETURNING epoch, position";
            let parameters: [&(dyn tokio_postgres::types::ToSql + Sync); 4] =
                [&cluster, &number, &token, &coordinator];
            if let Some(row) = client.query_opt(update, &parameters).await.map_err(failed)? {
                return claim_of(&row, cluster, term, token);
            }
            let holder = "SELECT term, coordinator FROM archive_cursor WHERE cluster_id = $1";
            if let Some(row) = client.query_opt(holder, &[&cluster]).await.map_err(failed)? {
                let newer = form::from_number(row.try_get(0).map_err(failed)?);
                let name: String = row.try_get(1).map_err(failed)?;
                if newer > term.0 {
                    let detail =
                        format!("{name} has claimed it in term {newer}, this is term {term}");
                    return Err(ArchiveError::Fenced { cluster: cluster.to_owned(), detail });
                }
                // The row was inserted after the first statement, so try again.
                continue;
            }
            // A single statement with ON CONFLICT DO UPDATE would use up an epoch with every claim.
            let insert = "INSERT INTO archive_cursor (cluster_id, term, claim, coordinator) \
                          VALUES ($1, $2, $3, $4) \
                          ON CONFLICT (cluster_id) DO NOTHING RETURNING epoch, position";
            if let Some(row) = client.query_opt(insert, &parameters).await.map_err(failed)? {
                return claim_of(&row, cluster, term, token);
            }
        }
        let detail = "others claim it at the same time".to_owned();
        Err(ArchiveError::Unavailable { operation: CLAIM, detail })
    }

    /// The epoch of a cluster. `None` if the cluster has never claimed its cursor.
    ///
    /// # Errors
    /// `Unavailable`, or `Rejected` if there is no schema.
    pub async fn cluster_epoch(&self, cluster: &str) -> Result<Option<i64>, ArchiveError> {
        self.epoch(Purpose::Read, cluster).await
    }

    /// The same on a connection of the Archivist, which does not wait for client requests. Use it
    /// to check that the server answers.
    ///
    /// # Errors
    /// As for [`ArchiveStore::cluster_epoch`].
    pub async fn look(&self, cluster: &str) -> Result<Option<i64>, ArchiveError> {
        self.epoch(Purpose::Write, cluster).await
    }

    async fn epoch(&self, purpose: Purpose, cluster: &str) -> Result<Option<i64>, ArchiveError> {
        const CLAIM: &str = "look for a cluster's epoch";
        let failed = |error| ArchiveError::of(CLAIM, &error);
        self.connections
            .bounded(CLAIM, async {
                let client = self.connections.get(purpose, CLAIM).await?;
                let query = "SELECT epoch FROM archive_cursor WHERE cluster_id = $1";
                let row = client.query_opt(query, &[&cluster]).await.map_err(failed)?;
                row.map(|row| row.try_get(0).map_err(failed)).transpose()
            })
            .await
    }
}

fn claim_of(row: &Row, cluster: &str, term: Term, token: Uuid) -> Result<Claim, ArchiveError> {
    let failed = |error| ArchiveError::of(CLAIM, &error);
    Ok(Claim {
        epoch: row.try_get(0).map_err(failed)?,
        position: form::from_number(row.try_get(1).map_err(failed)?),
        term,
        cluster: cluster.to_owned(),
        token,
    })
}

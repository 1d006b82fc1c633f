//! The rows of a batch, for each table. Each column is sent as one array, so that a statement has
//! the same text for any number of rows.

use super::OPERATION;
use crate::ArchiveError;
use crate::form::{self, number};
use std::sync::LazyLock;
use tokio_postgres::types::ToSql;
use uuid::Uuid;
use zkpnet_ledger::stored::cause_to_old;
use zkpnet_ledger::{
    AttemptEnd, AttemptRecord, Circuit, FailureCause, FailureReason, Task, TaskId, TaskState,
    UnixMillis, Worker,
};

/// The rows of one table, in columns.
pub(super) trait Columns {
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
        pub(super) struct $name {
            $( $field: Vec<$type>, )*
        }

        impl $name {
            fn columns() -> Vec<Column> {
                vec![$(
                    Column {
                        name: stringify!($field),
                        element: $element,
                        made_by: columns!(@made_by $($made_by)?),
                    },
                )*]
            }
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
                static STATEMENT: LazyLock<String> =
                    LazyLock::new(|| upsert($table, &$key, &$name::columns(), $has_epoch));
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
        submitted_by: "text" Option<String>,
        cpu_us: "bigint" Option<i64>,
        waiting_ms: "bigint" Option<i64>,
        fetching_ms: "bigint" Option<i64>,
        loading_ms: "bigint" Option<i64>,
        witness_ms: "bigint" Option<i64>,
        proof_ms: "bigint" Option<i64>,
        gpu_us: "bigint" Option<i64>,
    }
}

/// Rows of `tasks` in the columns of the last release's schema.
pub(super) struct ReleasedTaskColumns<'a> {
    all: &'a TaskColumns,
}

impl ReleasedTaskColumns<'_> {
    const COUNT: usize = 33;
}

impl Columns for ReleasedTaskColumns<'_> {
    fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    fn has_epoch(&self) -> bool {
        true
    }

    fn statement(&self) -> &'static str {
        static STATEMENT: LazyLock<String> = LazyLock::new(|| {
            upsert("tasks", &["id"], &TaskColumns::columns()[..ReleasedTaskColumns::COUNT], true)
        });
        STATEMENT.as_str()
    }

    fn parameters(&self) -> Vec<&(dyn ToSql + Sync)> {
        self.all.parameters().into_iter().take(Self::COUNT).collect()
    }
}

impl TaskColumns {
    pub(super) fn ids(&self) -> &[Uuid] {
        &self.id
    }

    /// `None` if a row needs the newest schema. No task needs a column before the ledger's rules
    /// are raised for it.
    pub(super) fn as_released(&self) -> Option<ReleasedTaskColumns<'_>> {
        self.gpu_us.iter().all(Option::is_none).then_some(ReleasedTaskColumns { all: self })
    }

    /// Adds a row.
    ///
    /// # Errors
    /// If the task is open.
    pub(super) fn add(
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
        self.add_times(task);
        Ok(())
    }

    fn add_times(&mut self, task: &Task) {
        self.submitted_by.push(task.submitted_by.as_ref().map(|id| form::text(&id.to_string())));
        self.cpu_us.push(task.cpu_us.map(number));
        self.gpu_us.push((task.gpu_us > 0).then(|| number(task.gpu_us)));
        self.waiting_ms.push(task.steps.map(|steps| steps.waiting_ms.into()));
        self.fetching_ms.push(task.steps.map(|steps| steps.fetching_ms.into()));
        self.loading_ms.push(task.steps.map(|steps| steps.loading_ms.into()));
        self.witness_ms.push(task.steps.map(|steps| steps.witness_ms.into()));
        self.proof_ms.push(task.steps.map(|steps| steps.proof_ms.into()));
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
            TaskState::Failed { reason, .. } => match reason {
                FailureReason::AttemptsExhausted => (Some("attempts_exhausted"), None),
                FailureReason::DeadlinePassed => (Some("deadline_passed"), None),
                FailureReason::Permanent(cause) => (Some("permanent"), Some(cause)),
            },
            _ => (None, None),
        };
        self.failure_reason.push(reason);
        let cause = cause.cloned().map(cause_to_old);
        self.failure_kind.push(cause.as_ref().map(|cause| cause.kind.as_str()));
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
    pub(super) fn add(&mut self, task: TaskId, record: &AttemptRecord) {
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
        let cause = cause.cloned().map(cause_to_old);
        self.failure_kind.push(cause.as_ref().map(|cause| cause.kind.as_str()));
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
    pub(super) fn add(&mut self, task: &Task, name: &str, value: &str) {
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
    pub(super) fn add(&mut self, position: u64, worker: &Worker) {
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
    pub(super) fn add(&mut self, position: u64, circuit: &Circuit) {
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

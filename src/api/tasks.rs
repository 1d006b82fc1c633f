//! Tasks, their events and their proofs.

use crate::open_enums::{PriorityName, StatusName};
use indexmap::IndexMap;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;
use zkpnet_macros::{api_object, api_response};

/// A task. Where API keys are required, only its submitter and admins get `timings_ms`, `steps_ms`,
/// `cpu_ms` and `gpu_ms`. For others, its timestamps are rounded down to the minute.
#[api_object(as = Task)]
pub struct TaskDocument {
    /// False if the task has failed or was cancelled.
    pub success: Option<bool>,
    /// The task's id.
    #[schema(format = Uuid)]
    pub task_id: String,
    /// The task's status.
    pub status: StatusName,
    /// The task's tenant. Present only if an operator reads a task of another tenant.
    pub tenant: Option<String>,
    /// The kind of statement that the circuit proves.
    #[schema(example = "merkle_proof")]
    pub circuit_type: Option<String>,
    /// The circuit's name.
    #[schema(example = "merkle-poseidon-4")]
    pub circuit: String,
    /// The `version` of a user's circuit that the task was submitted to.
    #[schema(example = "3fa1c05b6d7e8f90")]
    pub circuit_version: Option<String>,
    /// Whether all public signals were fixed before a worker got the task. If false, the proof is
    /// verified too, but only the worker vouches that its outputs come from these private inputs.
    /// Absent if that is not recorded.
    pub outputs_checked: Option<bool>,
    /// False if the task's inputs are not kept. Otherwise absent, as for a task that only the
    /// archive has.
    pub keep_inputs: Option<bool>,
    /// The Groth16 proof in hexadecimal: A, B and C, 256 bytes on BN254 and 192 on BLS12-381.
    /// Absent in lists.
    pub proof: Option<String>,
    /// The proof and the public signals in the form of snarkjs. Absent in lists.
    #[serde(default, deserialize_with = "ignore")]
    pub snarkjs: Option<SnarkjsResult>,
    /// The proof in the `format` that a request for results has named.
    pub export: Option<ExportedProof>,
    /// The root of the Merkle tree.
    pub merkle_root: Option<String>,
    /// The public signals by name, as canonical field elements, in the verifier's order.
    #[schema(value_type = BTreeMap<String, String>)]
    pub public_inputs: IndexMap<String, String>,
    /// The digest of the verifying key that verified the proof.
    pub verifying_key: Option<String>,
    /// The `verifying_key` of the submission. Absent for a task that only the archive has.
    pub pinned_verifying_key: Option<String>,
    /// How many times the task was assigned to a worker.
    pub attempts: u32,
    /// How many attempts may fail before the task fails.
    pub max_attempts: u32,
    /// The attempts that failed or were lost, and the latest ones that workers returned. Absent
    /// when there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attempt_history: Vec<AttemptDocument>,
    /// Why the task failed, for people.
    pub error: Option<String>,
    /// Why the task failed, for programs: `attempts_exhausted`, `deadline_passed`, or the kind of a
    /// permanent failure.
    pub error_code: Option<String>,
    /// The worker that proves the task or has proved it.
    pub worker_id: Option<String>,
    /// The task's priority.
    pub priority: PriorityName,
    /// The summary from the submission.
    pub summary: Option<String>,
    /// The labels from the submission.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(example = json!({"order": "4711"}))]
    pub meta: BTreeMap<String, String>,
    /// When the task was submitted.
    #[schema(format = DateTime)]
    pub created_at: String,
    /// When the latest attempt began.
    #[schema(format = DateTime)]
    pub started_at: Option<String>,
    /// When the task was completed, failed or was cancelled.
    #[schema(format = DateTime)]
    pub completed_at: Option<String>,
    /// The task fails if it is not completed by this time.
    #[schema(format = DateTime)]
    pub deadline: Option<String>,
    /// How long each step took, in milliseconds.
    pub timings_ms: Option<TimingsDocument>,
    /// The steps of the attempt that made the proof, or else of the latest one. Absent until its
    /// worker has reported them.
    pub steps_ms: Option<StepsDocument>,
    /// The CPU time of all attempts that workers have reported, in milliseconds.
    pub cpu_ms: Option<u64>,
    /// Their time on GPUs, in milliseconds. Absent if no attempt has used one.
    pub gpu_ms: Option<u64>,
    /// Who submitted the task: `key:` and the id of an API key, `jwt:` and the subject of a token,
    /// `cluster-token` or `anonymous`. Absent if that is not recorded.
    #[schema(example = "key:3fa1c05b6d7e8f90")]
    pub submitted_by: Option<String>,
    /// Why a pending task waits. Absent in lists.
    #[schema(example = "no worker holds circuit merkle-poseidon-20")]
    pub waiting_for: Option<String>,
    /// How many tasks are ahead of a pending task. Absent in lists.
    pub queue_position: Option<u64>,
    /// How current a stale answer is.
    pub as_of: Option<AsOfDocument>,
    /// The request's id.
    pub request_id: Option<String>,
}

/// How current an answer is.
#[api_object(as = AsOf)]
pub struct AsOfDocument {
    /// The index of the last log entry that the answer reflects.
    pub index: u64,
    /// Milliseconds since the node last heard from a leader. Present only in stale answers of nodes
    /// that are not the leader.
    pub age_ms: Option<u64>,
}

/// How long each step of a completed task took, in milliseconds.
#[api_object(as = Timings)]
pub struct TimingsDocument {
    /// From the submission to the lease that led to the proof.
    pub queued: u64,
    /// Making the proof.
    pub proving: u64,
    /// Verifying the proof. Included in `proving` if worker and coordinator run in one process.
    pub verifying: u64,
}

/// Where the time of an attempt went, in milliseconds. The steps do not overlap.
#[api_object(as = Steps)]
pub struct StepsDocument {
    /// From the submission until the worker got the task, including earlier attempts.
    pub queued: u64,
    /// Waiting in the worker for threads and memory.
    pub waiting: u64,
    /// Downloading the circuit's files and a large input, or waiting for another task's download.
    pub fetching: u64,
    /// Loading the circuit into memory, or waiting for another task's load.
    pub loading: u64,
    /// Computing the witness.
    pub witness: u64,
    /// Computing the proof, and the worker's check of it.
    pub proof: u64,
}

/// An attempt to prove a task.
#[api_object(as = Attempt)]
pub struct AttemptDocument {
    /// The attempt's number, from 1.
    pub attempt: u32,
    /// The worker that held the lease.
    pub worker_id: String,
    /// When the lease was granted.
    #[schema(format = DateTime)]
    pub granted_at: String,
    /// When the worker began to prove. Absent if it did not begin.
    #[schema(format = DateTime)]
    pub started_at: Option<String>,
    /// When the attempt ended. Absent while it runs.
    #[schema(format = DateTime)]
    pub ended_at: Option<String>,
    /// `running`, `completed`, `failed`, `worker_lost`, `lease_expired`, `returned`, `superseded`
    /// or `worker_restarted`.
    pub outcome: String,
    /// The kind of failure, for programs.
    #[schema(example = "prover_error")]
    pub cause: Option<String>,
    /// The failure, for people.
    pub message: Option<String>,
}

/// The history and the prospects of a task.
#[api_response(as = TaskExplanation)]
pub struct ExplainResponse {
    /// The task's id.
    #[schema(format = Uuid)]
    pub task_id: String,
    /// The task's status.
    pub status: StatusName,
    /// The task's tenant. Present only if an operator reads a task of another tenant.
    pub tenant: Option<String>,
    /// The circuit's name.
    #[schema(example = "merkle-poseidon-4")]
    pub circuit: String,
    /// When the task was submitted.
    #[schema(format = DateTime)]
    pub submitted_at: String,
    /// The attempts to prove it, oldest first. Of those that workers returned, it has the latest.
    pub attempts: Vec<AttemptDocument>,
    /// When the task was completed, failed or was cancelled.
    #[schema(format = DateTime)]
    pub ended_at: Option<String>,
    /// Why a pending task is not being proved.
    pub waiting_for: Option<WaitingDocument>,
    /// How many tasks workers get before this one. They take turns between the tenants. Absent if
    /// the task is not in the queue, or above 5000.
    pub tasks_ahead: Option<u64>,
    /// The estimated time until a worker starts to prove the task, in milliseconds. It follows from
    /// recent proofs. It is absent if there were none, or if the task waits for more than its turn.
    pub starts_in_ms: Option<u64>,
    /// The estimated time until the task is completed.
    pub ends_in_ms: Option<u64>,
}

/// What a task waits for.
#[api_object(as = TaskWaitingFor)]
pub struct WaitingDocument {
    /// For programs: `circuit_key`, `worker`, `worker_memory`, `worker_program`,
    /// `worker_dedicated`, `backoff`, `quota`, `tasks_ahead`, `free_worker`, `worker_paused` or
    /// `leader`.
    #[schema(example = "tasks_ahead")]
    pub reason: String,
    /// For people.
    pub detail: String,
}

/// One page of a list of tasks.
#[api_response(as = TaskList)]
pub struct TaskListResponse {
    /// The tasks, newest first.
    pub tasks: Vec<TaskDocument>,
    /// Send this as `cursor` to get the next page. Absent on the last page.
    pub next_cursor: Option<String>,
    /// How current the list is.
    pub as_of: AsOfDocument,
}

/// The data of an event `task`: what a task is like after its latest change.
#[api_object(as = TaskEvent)]
pub struct EventDocument {
    /// The task's id.
    #[schema(format = Uuid)]
    pub task_id: String,
    /// The task's status.
    pub status: StatusName,
    /// What happened: `submitted`, `assigned`, `started`, `requeued`, `completed`, `failed` or
    /// `cancelled`.
    #[schema(example = "completed")]
    pub change: String,
    /// The circuit's name.
    #[schema(example = "merkle-poseidon-4")]
    pub circuit: String,
    /// How many times the task was assigned to a worker.
    pub attempts: u32,
    /// When it happened.
    #[schema(format = DateTime)]
    pub time: String,
    /// The labels from the submission.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub meta: BTreeMap<String, String>,
}

/// A proof for another program. The values are JSON for snarkjs, and otherwise hexadecimal.
#[api_response(as = ExportAnswer)]
pub struct ExportResponse {
    /// As requested.
    pub format: String,
    /// The curve of the proof.
    #[schema(example = "bls12-381")]
    pub curve: String,
    #[serde(flatten)]
    pub exported: ExportedProof,
    /// The verifying key. For `evm` and `evm-snarkjs`, a Solidity contract that checks the
    /// circuit's proofs. For `evm-general`, the argument of a general contract's constructor.
    pub verifying_key: serde_json::Value,
    /// What users should know about the key, or about its contract.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A proof for another program, without its key. The values are JSON for snarkjs, and otherwise
/// hexadecimal.
#[api_object]
pub struct ExportedProof {
    /// The proof.
    pub proof: serde_json::Value,
    /// The public signals, in the circuit's order.
    pub public_signals: serde_json::Value,
    /// A call of the contract's `verifyProof`. Only for `evm` and `evm-general`.
    pub calldata: Option<String>,
    /// The ABI of the contract's `verifyProof`, without overloads. Only for the `evm` formats.
    pub abi: Option<serde_json::Value>,
    /// The arguments of that function, as ethers and viem take them.
    pub arguments: Option<serde_json::Value>,
    /// The arguments `[a, b, c, signals]` of `verifyProof` in a contract that snarkjs has made.
    /// Only for `evm`.
    pub snarkjs_arguments: Option<serde_json::Value>,
}

/// A proof and its public signals, as snarkjs' `fullProve` returns them.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct SnarkjsResult {
    /// The content of `proof.json`.
    pub proof: SnarkjsProof,
    /// The content of `public.json`: decimal numbers in the circuit's order.
    #[serde(rename = "publicSignals")]
    pub public_signals: Vec<String>,
}

/// A proof in the form of snarkjs. Coordinates are projective and decimal.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct SnarkjsProof {
    pi_a: Vec<String>,
    pi_b: Vec<Vec<String>>,
    pi_c: Vec<String>,
    /// Always `groth16`.
    protocol: String,
    /// `bn128` or `bls12381`.
    curve: String,
}

/// A later release may have other forms of proofs. `skip_deserializing` would also remove the field
/// from the schema.
fn ignore<'de, D: Deserializer<'de>>(field: D) -> Result<Option<SnarkjsResult>, D::Error> {
    IgnoredAny::deserialize(field).map(|_| None)
}

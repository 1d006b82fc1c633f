"""The documents of the API, with the same names as in its description (`/openapi.json`)."""

from os import PathLike
from typing import Any, Literal, NotRequired, TypedDict

Status = Literal["pending", "assigned", "in_progress", "completed", "failed", "cancelled"]
Priority = Literal["low", "normal", "high"]
Format = Literal["snarkjs", "arkworks", "gnark", "evm", "evm-snarkjs", "evm-general"]
CheckInputs = Literal["auto", "coordinator", "worker"]


class Options(TypedDict, total=False):
    """Options that every submission accepts."""

    deadline_seconds: int
    """The task fails if it is not completed within this many seconds."""
    max_attempts: int
    """How many attempts may fail before the task fails."""
    meta: dict[str, str]
    """Up to 16 labels, by which lists can be searched. They must not contain secrets."""
    priority: Priority
    summary: str
    """A text for people. It must not contain secrets."""
    verifying_key: str
    """The digest of the verifying key that you expect. No proof is made for another."""


class ProveRequest(Options):
    """A task for a circuit that a user added, or for `membership` or `range`."""

    circuit: str
    inputs: NotRequired[dict[str, Any]]
    """A value for each input of the circuit, by name."""
    witness: NotRequired[str | bytes | PathLike[str]]
    """A finished witness (`.wtns`) instead of `inputs`: its bytes, a `Path`, or text in base64."""
    keep_inputs: NotRequired[bool]
    """If false, no disk of the service gets the inputs in a form that can be read later."""


class MerkleLeavesRequest(Options):
    """Proves knowledge of one leaf of a Merkle tree. The service builds the tree."""

    hash: NotRequired[str]
    """Only `poseidon` is supported."""
    leaves: list[str]
    """All leaves in order: `0x` and 1 to 64 hex digits."""
    leaf_index: int


class MerklePathRequest(Options):
    """Proves knowledge of one leaf of a Merkle tree that was built elsewhere."""

    hash: NotRequired[str]
    """Only `poseidon` is supported."""
    leaf: str
    leaf_index: int
    path: list[str]
    """The siblings on the path to the root, beginning with that of the leaf."""
    root: str


Submission = ProveRequest | MerkleLeavesRequest | MerklePathRequest


class AsOf(TypedDict):
    """How current an answer is."""

    index: int
    age_ms: NotRequired[int]


class Timings(TypedDict):
    """How long each step took, in milliseconds."""

    queued: int
    proving: int
    verifying: int


class Steps(TypedDict):
    """Where the time of an attempt went, in milliseconds."""

    queued: int
    waiting: int
    fetching: int
    loading: int
    witness: int
    proof: int


class UsageTotals(TypedDict):
    """A sum of usage. It has `day`, `tenant` and `circuit` if the rows are grouped by them."""

    day: NotRequired[str]
    tenant: NotRequired[str]
    tenant_number: NotRequired[int]
    circuit: NotRequired[str]
    completed: int
    failed: int
    cancelled: int
    attempts: int
    failed_attempts: int
    cpu_ms: int
    gpu_ms: int


# `from` is a keyword, so this cannot be a class.
UsageTotalsAnswer = TypedDict(
    "UsageTotalsAnswer",
    {
        "from": str,
        "to": str,
        "kept_since": NotRequired[str],
        "rows": list[UsageTotals],
        "total": UsageTotals,
        "success": bool,
        "request_id": str,
    },
)


class Attempt(TypedDict):
    """An attempt to prove a task."""

    attempt: int
    worker_id: str
    granted_at: str
    started_at: NotRequired[str]
    ended_at: NotRequired[str]
    outcome: str
    """`running`, `completed`, `failed`, `worker_lost`, `lease_expired`, `returned`, `superseded` or
    `worker_restarted`."""
    cause: NotRequired[str]
    """The kind of failure, for programs."""
    message: NotRequired[str]
    """The failure, for people."""


class SnarkjsProof(TypedDict):
    """A proof in the form of snarkjs. Coordinates are projective and decimal."""

    pi_a: list[str]
    pi_b: list[list[str]]
    pi_c: list[str]
    protocol: str
    curve: str


class SnarkjsResult(TypedDict):
    """What `groth16.fullProve` of snarkjs returns."""

    proof: SnarkjsProof
    """The content of `proof.json`."""
    publicSignals: list[str]
    """The content of `public.json`: decimal numbers, in the circuit's order."""


class ExportedProof(TypedDict):
    """A proof for another program: JSON for snarkjs, and otherwise hexadecimal."""

    proof: Any
    public_signals: Any
    calldata: NotRequired[str]
    """For `evm` and `evm-general`, a call of the contract."""
    abi: NotRequired[Any]
    """For the `evm` formats, the ABI of the contract's `verifyProof`."""
    arguments: NotRequired[Any]
    """The arguments of that function."""
    snarkjs_arguments: NotRequired[Any]
    """For `evm`, `[a, b, c, signals]` for a contract that snarkjs has made."""


class Task(TypedDict):
    """A task. Fields that are not known yet are absent."""

    task_id: str
    status: Status
    circuit: str
    tenant: NotRequired[str]
    """Present only if an operator reads a task of another tenant."""
    circuit_version: NotRequired[str]
    """The `version` of the circuit that the task was submitted to."""
    outputs_checked: NotRequired[bool]
    """If false, only the worker vouches that the outputs come from the private inputs."""
    keep_inputs: NotRequired[bool]
    """False if the task's inputs are not kept."""
    circuit_type: NotRequired[str]
    public_inputs: dict[str, str]
    """The public inputs by name."""
    merkle_root: NotRequired[str]
    proof: NotRequired[str]
    """The proof in hexadecimal. `Client.proof` returns it in the formats of other programs."""
    snarkjs: NotRequired[SnarkjsResult]
    """The proof and the public signals in the form of snarkjs."""
    export: NotRequired[ExportedProof]
    """The proof in the `format` of `results` or `wait_all`."""
    verifying_key: NotRequired[str]
    """The digest of the verifying key."""
    pinned_verifying_key: NotRequired[str]
    """The `verifying_key` of the submission."""
    waiting_for: NotRequired[str]
    """Why a pending task waits."""
    queue_position: NotRequired[int]
    error: NotRequired[str]
    """Why the task failed, for people."""
    error_code: NotRequired[str]
    """Why the task failed, for programs."""
    attempts: int
    max_attempts: int
    attempt_history: NotRequired[list[Attempt]]
    priority: Priority
    summary: NotRequired[str]
    meta: NotRequired[dict[str, str]]
    worker_id: NotRequired[str]
    created_at: str
    started_at: NotRequired[str]
    completed_at: NotRequired[str]
    """When the task was completed, failed or was cancelled."""
    deadline: NotRequired[str]
    timings_ms: NotRequired[Timings]
    steps_ms: NotRequired[Steps]
    cpu_ms: NotRequired[int]
    """The CPU time of all attempts."""
    gpu_ms: NotRequired[int]
    """Their time on GPUs."""
    submitted_by: NotRequired[str]
    """`key:ID`, `jwt:SUBJECT`, `cluster-token` or `anonymous`."""
    as_of: NotRequired[AsOf]
    success: NotRequired[bool]
    request_id: NotRequired[str]


class ResultsAnswer(TypedDict):
    """Several tasks."""

    status: Literal["in_progress", "finished"]
    tasks: list[Task]
    """The tasks in the order of the request."""
    next_cursor: NotRequired[str]
    """Absent after `wait_all`, which reads all pages."""
    unknown: list[str]
    """The ids of tasks that do not exist."""
    warnings: NotRequired[list[str]]
    """What users should know about the keys of these proofs."""
    success: bool
    request_id: str


class JobResult(Task):
    """A task from `results`."""

    warnings: NotRequired[list[str]]
    """What users should know about the key of its proof, such as that it is one for development."""


class JobCounts(TypedDict):
    """How many of the tasks with a label have each status."""

    status: str
    """`in_progress` while one of them is open, and then `finished`."""
    total: int
    pending: int
    assigned: int
    in_progress: int
    completed: int
    failed: int
    cancelled: int
    incomplete_before: NotRequired[str]
    """Tasks that ended before this time may be missing, because retention has deleted some."""
    success: bool
    request_id: str


class JobChange(TypedDict):
    """What was done to the tasks with a label."""

    affected: int
    """How many were cancelled or deleted, without those of a request whose response was lost."""
    skipped: int
    """How many were left: finished ones in a cancellation, and open ones in a deletion."""
    next_cursor: NotRequired[str]
    """Absent, because the client sends all requests."""
    success: bool
    request_id: str


class TaskEvent(TypedDict):
    """What a task is like after its latest change."""

    task_id: str
    status: Status
    change: str
    """`submitted`, `assigned`, `started`, `requeued`, `completed`, `failed` or `cancelled`."""
    circuit: str
    attempts: int
    time: str
    meta: NotRequired[dict[str, str]]


class TaskChanged(TypedDict):
    """A task has changed."""

    id: str
    event: Literal["task"]
    data: TaskEvent


class Reset(TypedDict):
    """Changes were missed, and are no longer known. Read the list of tasks."""

    id: str
    event: Literal["reset"]
    data: dict[str, str]


class ExportAnswer(ExportedProof):
    """A proof for another program, with its key."""

    format: str
    curve: str
    verifying_key: Any
    """For `evm` and `evm-snarkjs`, a contract. For `evm-general`, a constructor's argument."""
    warnings: NotRequired[list[str]]
    """What users should know about the key or the contract."""
    success: bool
    request_id: str


class CircuitInput(TypedDict):
    """An input of a circuit."""

    name: str
    dimensions: NotRequired[list[int]]
    """The length of each dimension, if the input is an array."""
    public: bool


class Circuit(TypedDict):
    """A circuit that the service can prove."""

    circuit: str
    circuit_type: str
    curve: str
    description: str
    constraints: NotRequired[int]
    depth: NotRequired[int]
    inputs: NotRequired[list[CircuitInput]]
    public_inputs: list[str]
    """The names of the public inputs, in order."""
    constraint_digest: NotRequired[str]
    proving_key: NotRequired[str]
    verifying_key: NotRequired[str]
    previous_verifying_key: NotRequired[str]
    """After a replacement that has changed the verifying key, the digest of the old one."""
    has_key: bool
    key_origin: NotRequired[str]
    key_problem: NotRequired[str]
    """`dev` keys only suit development."""
    key_progress: NotRequired[int]
    """How much of the key is made, in percent."""
    preparation: NotRequired[str]
    """`waiting`, `preparing`, `checking`, `ready`, `failed` or `included`, for a prepared key."""
    preparation_progress: NotRequired[int]
    """How much of the preparation is done, in percent."""
    preparation_error: NotRequired[str]
    """Why the latest attempt at the preparation failed."""
    files: NotRequired[list[str]]
    """The kinds of files that a user's circuit has."""
    has_witness_program: NotRequired[bool]
    """Whether a worker has a witness program for it."""
    version: NotRequired[str]
    """Names the present version. Its tasks have it as `circuit_version`."""
    keep_inputs: NotRequired[bool]
    """False if no task of the circuit keeps its inputs."""
    merge_equal_values: NotRequired[bool]
    """True if proofs merge equal values."""
    bn254_parts: NotRequired[str]
    """The parts for BN254 that a circuit on BLS12-381 has, with commas between them."""
    check_inputs: NotRequired[str]
    """Who checks the inputs: `auto`, `coordinator` or `worker`."""
    outputs_checked: NotRequired[bool]
    """Whether the leader computes the outputs. If false, they rest on trust in the worker."""
    warnings: NotRequired[list[str]]
    """What users should know about the circuit or its key."""


class NewWebhook(TypedDict):
    """A webhook that was added."""

    id: str
    secret: str
    """For `verify_webhook`."""


class WebhookMessage(TypedDict):
    """A message to a webhook."""

    type: Literal["task.completed", "task.failed", "task.cancelled", "webhook.test"]
    timestamp: str
    data: dict[str, Any]
    """The fields of the task. A large task has only `task_id`, `status` and `circuit`."""

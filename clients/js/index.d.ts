// Client of zkpnet, a service that makes zero-knowledge proofs.
//
// Documents have the same names and fields as in the description of the API (`/openapi.json`).

export type Status = "pending" | "assigned" | "in_progress" | "completed" | "failed" | "cancelled";
export type Priority = "low" | "normal" | "high";
export type Format = "snarkjs" | "arkworks" | "gnark" | "evm" | "evm-snarkjs" | "evm-general";

/** Options that every submission accepts. */
export interface Options {
  /** The task fails if it is not completed within this many seconds. */
  deadline_seconds?: number;
  /** How many attempts may fail before the task fails. */
  max_attempts?: number;
  /** Up to 16 labels, by which lists can be searched. They must not contain secrets. */
  meta?: Record<string, string>;
  priority?: Priority;
  /** A text for people. It must not contain secrets. */
  summary?: string;
  /**
   * The digest of the verifying key that you expect, as a circuit shows it. The task is refused with
   * `key_mismatch` if its circuit has another one, and is never completed under another.
   */
  verifying_key?: string;
}

/**
 * A value for each input of a circuit, by name. Write numbers above 2^53 as BigInt or text. The
 * values are `any`, because an `interface` is not assignable to a record of `unknown`.
 */
export type Inputs = Record<string, any>;

/** A task for a circuit that a user added, or for `membership` or `range`. */
export interface ProveRequest extends Options {
  circuit: string;
  inputs?: Inputs;
  /**
   * A finished witness (`.wtns`), instead of `inputs`: bytes, a Blob, or in Node.js a `file:` URL.
   * Text is base64, and not a path.
   */
  witness?: FileSource;
  /**
   * If false, no disk of the service gets the inputs in a form that can be read later. `prove` sends
   * the task again, up to three times, if it fails with `inputs_lost`.
   */
  keep_inputs?: boolean;
}

/** Proves knowledge of one leaf of a Merkle tree. The service builds the tree. */
export interface MerkleLeavesRequest extends Options {
  /** Only `poseidon` is supported. */
  hash?: string;
  /** All leaves in order: `0x` and 1 to 64 hex digits. */
  leaves: string[];
  leaf_index: number;
}

/** Proves knowledge of one leaf of a Merkle tree that was built elsewhere. */
export interface MerklePathRequest extends Options {
  /** Only `poseidon` is supported. */
  hash?: string;
  leaf: string;
  leaf_index: number;
  /** The siblings on the path to the root, beginning with that of the leaf. */
  path: string[];
  root: string;
}

export type Submission = ProveRequest | MerkleLeavesRequest | MerklePathRequest;

/** How current an answer is. */
export interface AsOf {
  index: number;
  age_ms?: number;
}

/** How long each step took, in milliseconds. */
export interface Timings {
  queued: number;
  proving: number;
  verifying: number;
}

/** Where the time of an attempt went, in milliseconds. */
export interface Steps {
  queued: number;
  waiting: number;
  fetching: number;
  loading: number;
  witness: number;
  proof: number;
}

/** A sum of usage. It has `day`, `tenant` and `circuit` if the rows are grouped by them. */
export interface UsageTotals {
  day?: string;
  tenant?: string;
  tenant_number?: number;
  circuit?: string;
  completed: number;
  failed: number;
  cancelled: number;
  attempts: number;
  failed_attempts: number;
  cpu_ms: number;
  gpu_ms: number;
}

/** The usage in a range of days. */
export interface UsageTotalsAnswer {
  from: string;
  to: string;
  /** Present if the range begins before this day, the first whose usage is still kept. */
  kept_since?: string;
  rows: UsageTotals[];
  total: UsageTotals;
  success: boolean;
  request_id: string;
}

/** Days are those of UTC. The default is the current month. */
export interface UsageOptions extends WaitOptions {
  /** Such as `2026-12`. */
  month?: string;
  /** Such as `2026-12-01`. */
  firstDay?: string;
  lastDay?: string;
  groupBy?: ("tenant" | "circuit" | "day")[];
  tenant?: string;
}

/** An attempt to prove a task. */
export interface Attempt {
  attempt: number;
  worker_id: string;
  granted_at: string;
  started_at?: string;
  ended_at?: string;
  /**
   * `running`, `completed`, `failed`, `worker_lost`, `lease_expired`, `returned`, `superseded` or
   * `worker_restarted`.
   */
  outcome: string;
  /** The kind of failure, for programs. */
  cause?: string;
  /** The failure, for people. */
  message?: string;
}

/** A proof in the form of snarkjs. Coordinates are projective and decimal. */
export interface SnarkjsProof {
  pi_a: string[];
  pi_b: string[][];
  pi_c: string[];
  protocol: string;
  curve: string;
}

/** What `groth16.fullProve` of snarkjs returns. */
export interface SnarkjsResult {
  /** The content of `proof.json`. */
  proof: SnarkjsProof;
  /** The content of `public.json`: decimal numbers, in the circuit's order. */
  publicSignals: string[];
}

/** A proof for another program, without its key. The fields are those of `ExportAnswer`. */
export interface ExportedProof {
  proof: any;
  public_signals: any;
  calldata?: string;
  abi?: any;
  arguments?: any;
  snarkjs_arguments?: any;
}

/** A task. Fields that are not known yet are absent. */
export interface Task {
  task_id: string;
  status: Status;
  circuit: string;
  /** Present only if an operator reads a task of another tenant. */
  tenant?: string;
  /** The `version` of the circuit that the task was submitted to. */
  circuit_version?: string;
  /** If false, only the worker vouches that the outputs come from the private inputs. */
  outputs_checked?: boolean;
  /** False if the task's inputs are not kept. */
  keep_inputs?: boolean;
  circuit_type?: string;
  /** The public inputs by name. */
  public_inputs: Record<string, string>;
  merkle_root?: string;
  /** The proof in hexadecimal. `Client.proof` returns it in the formats of other programs. */
  proof?: string;
  /** The proof and the public signals in the form of snarkjs. */
  snarkjs?: SnarkjsResult;
  /** The proof in the `format` of `results` or `waitAll`. */
  export?: ExportedProof;
  /** The digest of the verifying key. */
  verifying_key?: string;
  /** The `verifying_key` of the submission. */
  pinned_verifying_key?: string;
  /** Why a pending task waits. */
  waiting_for?: string;
  queue_position?: number;
  /** Why the task failed, for people. */
  error?: string;
  /** Why the task failed, for programs. */
  error_code?: string;
  attempts: number;
  max_attempts: number;
  attempt_history?: Attempt[];
  priority: Priority;
  summary?: string;
  meta?: Record<string, string>;
  worker_id?: string;
  created_at: string;
  started_at?: string;
  /** When the task was completed, failed or was cancelled. */
  completed_at?: string;
  deadline?: string;
  timings_ms?: Timings;
  steps_ms?: Steps;
  /** The CPU time of all attempts. */
  cpu_ms?: number;
  /** Their time on GPUs. */
  gpu_ms?: number;
  /** `key:ID`, `jwt:SUBJECT`, `cluster-token` or `anonymous`. */
  submitted_by?: string;
  as_of?: AsOf;
  success?: boolean;
  request_id?: string;
}

/** Several tasks. */
export interface ResultsAnswer {
  status: "in_progress" | "finished";
  /** The tasks in the order of the request. */
  tasks: Task[];
  /** Absent after `waitAll`, which reads all pages. */
  next_cursor?: string;
  /** The ids of tasks that do not exist. */
  unknown: string[];
  /** What users should know about the keys of these proofs. */
  warnings?: string[];
  success: boolean;
  request_id: string;
}

/** A task from `results`. */
export interface JobResult extends Task {
  /** What users should know about the key of its proof, such as that it is one for development. */
  warnings?: string[];
}

/** How many of the tasks with a label have each status. */
export interface JobCounts {
  /** `in_progress` while one of them is open, and then `finished`. */
  status: string;
  total: number;
  pending: number;
  assigned: number;
  in_progress: number;
  completed: number;
  failed: number;
  cancelled: number;
  /** Tasks that ended before this time may be missing, because retention has deleted some. */
  incomplete_before?: string;
  success: boolean;
  request_id: string;
}

/** What was done to the tasks with a label. */
export interface JobChange {
  /** How many were cancelled or deleted, without those of a request whose response was lost. */
  affected: number;
  /** How many were left: finished ones in a cancellation, and open ones in a deletion. */
  skipped: number;
  /** Absent, because the client sends all requests. */
  next_cursor?: string;
  success: boolean;
  request_id: string;
}

/** What a task is like after its latest change. */
export interface TaskEvent {
  task_id: string;
  status: Status;
  /** `submitted`, `assigned`, `started`, `requeued`, `completed`, `failed` or `cancelled`. */
  change: string;
  circuit: string;
  attempts: number;
  time: string;
  meta?: Record<string, string>;
}

/** A task has changed. */
export interface TaskChanged {
  id: string;
  event: "task";
  data: TaskEvent;
}

/** Changes were missed, and are no longer known. Read the list of tasks. */
export interface Reset {
  id: string;
  event: "reset";
  data: Record<string, string>;
}

/** A proof for another program: JSON for snarkjs, and otherwise hexadecimal. */
export interface ExportAnswer {
  format: string;
  curve: string;
  proof: any;
  public_signals: any;
  /** For `evm` and `evm-snarkjs`, a Solidity contract. For `evm-general`, a constructor's argument. */
  verifying_key: any;
  /** For `evm` and `evm-general`, a call of the contract. */
  calldata?: string;
  /** For the `evm` formats, the ABI of the contract's `verifyProof`. */
  abi?: any;
  /** The arguments of that function, as ethers and viem take them. */
  arguments?: any;
  /** For `evm`, `[a, b, c, signals]` for a contract that snarkjs has made. */
  snarkjs_arguments?: any;
  /** What users should know about the key or the contract. */
  warnings?: string[];
  success: boolean;
  request_id: string;
}

/** An input of a circuit. */
export interface CircuitInput {
  name: string;
  /** The length of each dimension, if the input is an array. */
  dimensions?: number[];
  public: boolean;
}

/** A circuit that the service can prove. */
export interface Circuit {
  circuit: string;
  circuit_type: string;
  curve: string;
  description: string;
  constraints?: number;
  depth?: number;
  inputs?: CircuitInput[];
  /** The names of the public inputs, in order. */
  public_inputs: string[];
  constraint_digest?: string;
  proving_key?: string;
  verifying_key?: string;
  /** After a replacement that has changed the verifying key, the digest of the old one. */
  previous_verifying_key?: string;
  has_key: boolean;
  /** `dev` keys only suit development. */
  key_origin?: string;
  key_problem?: string;
  /** How much of the key is made, in percent. */
  key_progress?: number;
  /** `waiting`, `preparing`, `checking`, `ready`, `failed` or `included`, for a prepared key. */
  preparation?: string;
  /** How much of the preparation is done, in percent. */
  preparation_progress?: number;
  /** Why the latest attempt at the preparation failed. */
  preparation_error?: string;
  /** The kinds of files that a user's circuit has. */
  files?: string[];
  /** Whether a worker has a witness program for it. */
  has_witness_program?: boolean;
  /** Names the present version. Its tasks have it as `circuit_version`. */
  version?: string;
  /** Who checks the inputs: `auto`, `coordinator` or `worker`. */
  check_inputs?: string;
  /** False if no task of the circuit keeps its inputs. */
  keep_inputs?: boolean;
  /** True if proofs merge equal values. */
  merge_equal_values?: boolean;
  /** The parts for BN254 that a circuit on BLS12-381 has, with commas between them. */
  bn254_parts?: string;
  /** Whether the leader computes the outputs. If false, they rest on trust in the worker. */
  outputs_checked?: boolean;
  /** What users should know about the circuit or its key. */
  warnings?: string[];
}

/** A message to a webhook. */
export interface WebhookMessage {
  type: "task.completed" | "task.failed" | "task.cancelled" | "webhook.test";
  timestamp: string;
  /** The fields of the task. A large task has only `task_id`, `status` and `circuit`. */
  data: Record<string, unknown>;
}

/** Every error of this package. */
export class ZkpnetError extends Error {
  /** The task that the error is about, if there is one. */
  readonly taskId?: string;
  /** The tasks that `submitBatch` had stored before the error. */
  readonly taskIds?: string[];
}

/** The service refused a request. */
export class ApiError extends ZkpnetError {
  /** The HTTP status. */
  readonly status: number;
  /** The kind of error, for programs. Absent if a proxy answered instead of the service. */
  readonly code?: string;
  /** The field that is wrong, such as `inputs.salt`. */
  readonly field?: string;
  /** What is wrong, for people. */
  readonly detail: string;
  /** Each wrong task of a batch. */
  readonly errors: { code: string; field: string; detail: string }[];
  /** The task that `prove` waited for, or that may be stored after `outcome_unknown`. */
  readonly taskId?: string;
  /** The request's id in the logs of the service. */
  readonly requestId?: string;
  /** After how many seconds the request may succeed. */
  readonly retryAfter: number;
}

/** The service did not answer. A submission may have been stored. */
export class ConnectionFailed extends ZkpnetError {}

/** A task ended without a proof. */
export class TaskFailed extends ZkpnetError {
  readonly task: Task;
  /** All tasks of the call, with the proofs that were made. */
  readonly tasks: Task[];
}

/** A message to a webhook has no valid signature, or is too old. */
export class InvalidMessage extends ZkpnetError {}

export interface ClientOptions {
  /**
   * The URL of the service. By default, that of the variable `ZKPNET_SERVER`. A bare HOST:PORT
   * means HTTPS, except on loopback without a CA file.
   */
  server?: string | undefined;
  /** By default, that of the variable `ZKPNET_API_KEY`. */
  apiKey?: string | undefined;
  /**
   * In Node.js: a PEM file with further CAs to trust. By default, that of the variable
   * `ZKPNET_CA_FILE`.
   */
  caFile?: string | URL | undefined;
  /** For how long a request is repeated when the service is busy or does not answer. */
  retrySeconds?: number | undefined;
}

export interface WaitOptions {
  /** Ends the whole call, for example `AbortSignal.timeout(60_000)`. The task goes on. */
  signal?: AbortSignal;
}

/** Selects among the tasks with a label. */
export interface JobOptions extends WaitOptions {
  status?: Status;
  circuit?: string;
}

export interface SubmitOptions extends WaitOptions {
  /** A repeated submission with the same key returns the same task. */
  idempotencyKey?: string;
  /** Is called with the id of each task that an earlier request has stored. */
  onReplay?: (taskId: string) => void;
}

export interface BatchOptions extends SubmitOptions {
  /** A key for each task, by which it is found again in any batch. */
  idempotencyKeys?: string[];
}

/** The content of a file. In Node.js, also its path or its `file:` URL. */
export type FileSource = string | URL | Uint8Array | ArrayBuffer | Blob;

/** The files of a circuit. It needs `zkey` or `r1cs`. */
export interface CircuitFiles {
  /** The witness generator. Without it, tasks need finished witnesses. */
  wasm?: FileSource;
  /** The key. It can be left out only for a development key. */
  zkey?: FileSource;
  /** The constraints. */
  r1cs?: FileSource;
  /** The names of the signals. */
  sym?: FileSource;
  /** The powers of tau, with which the service checks the key's ceremony. */
  ptau?: FileSource;
}

export interface AddOptions extends WaitOptions {
  /** Moves an existing name to this circuit. Open tasks finish with their version. */
  replace?: boolean;
  /** Accepts a key without a contribution. Anyone can forge its proofs. */
  allowTestKey?: boolean;
  /** Accepts parts for BN254 that are wrong or unsafe on BLS12-381. */
  allowBn254Parts?: boolean;
  /** Asks the service to make a development key, in place of `zkey`. */
  devKey?: boolean;
  /** Who computes the witnesses. Without files, only this changes. */
  checkInputs?: "auto" | "coordinator" | "worker";
  /** Whether the circuit's tasks may keep their inputs. Without files, only this changes. */
  keepInputs?: boolean;
}

export interface ExportOptions extends WaitOptions {
  /** Accepts a contract for a development key, although its proofs can be forged. */
  devKey?: boolean;
}

/**
 * A client of the service. If the service is busy or does not answer, requests are repeated. A
 * submission has an idempotency key, so that no task is stored twice. An unknown option is a
 * TypeError.
 */
export class Client {
  constructor(server: string | URL, apiKey?: string);
  constructor(options?: ClientOptions);

  /** Submits a task, and returns its id. From then on, the service does not lose it. */
  submit(task: Submission, options?: SubmitOptions): Promise<string>;

  /** Submits tasks, and returns their ids. Of each 100, all are stored or none. */
  submitBatch(tasks: Submission[], options?: BatchOptions): Promise<string[]>;

  /**
   * Submits a task and waits for its proof. Throws TaskFailed if there is none. Once the task is
   * stored, this package's errors, a TimeoutError and an AbortError have its id as `taskId`.
   */
  prove(task: Submission, options?: SubmitOptions): Promise<Task>;

  /**
   * Proves many tasks like `prove`, and returns them in the same order. It waits until all have
   * ended, and then throws TaskFailed if one has no proof. Other errors have `taskIds`.
   */
  proveAll(tasks: Submission[], options?: SubmitOptions): Promise<Task[]>;

  /** Proves like `prove`, and returns what `groth16.fullProve` of snarkjs does. */
  fullProve(
    inputs: Inputs,
    circuit: string,
    options?: SubmitOptions & { keepInputs?: boolean; verifyingKey?: string },
  ): Promise<SnarkjsResult>;

  /** Returns a task as it is now. */
  task(taskId: string, options?: WaitOptions): Promise<Task>;

  /** Waits until a task is completed, has failed or was cancelled. Errors are as for `prove`. */
  wait(taskId: string, options?: WaitOptions): Promise<Task>;

  /** Waits until all tasks have ended. With `format`, each proof is also in `export`. */
  waitAll(taskIds: string[], options?: WaitOptions & { format?: Format }): Promise<ResultsAnswer>;

  /** Lists tasks, the newest first. `since` and `until` are about their submission. */
  tasks(filters?: {
    status?: Status;
    circuit?: string;
    since?: Date;
    until?: Date;
    meta?: Record<string, string>;
  }): AsyncGenerator<Task, void>;

  /** Counts the tasks with these labels by status. */
  countTasks(meta: Record<string, string>, options?: Omit<JobOptions, "status">): Promise<JobCounts>;

  /** Waits until all tasks with these labels have ended, and counts them. */
  waitTasks(meta: Record<string, string>, options?: Omit<JobOptions, "status">): Promise<JobCounts>;

  /**
   * Yields the tasks with these labels and their proofs, the newest first. It does not wait. With
   * `format`, each proof is also in `export`, without its key.
   */
  results(meta: Record<string, string>, format?: Format, options?: JobOptions): AsyncGenerator<JobResult, void>;

  /** Cancels the open tasks with these labels. */
  cancelTasks(meta: Record<string, string>, options?: JobOptions): Promise<JobChange>;

  /** Deletes the finished tasks with these labels, with their proofs and any kept inputs. */
  deleteTasks(meta: Record<string, string>, options?: JobOptions): Promise<JobChange>;

  /** Cancels a task. */
  cancel(taskId: string, options?: WaitOptions): Promise<void>;

  /** Deletes a finished task, with its proof and any kept inputs. */
  deleteTask(taskId: string, options?: WaitOptions): Promise<void>;

  /** Submits a failed task again, with the same input. Returns the id of the new task. */
  retry(taskId: string, options?: SubmitOptions): Promise<string>;

  /** Returns a proof in the format of another program, for example for `verifyProof`. */
  proof(taskId: string, format?: Format, options?: ExportOptions): Promise<ExportAnswer>;

  /** Adds up tasks and CPU time. */
  usage(options?: UsageOptions): Promise<UsageTotalsAnswer>;

  /** Lists the circuits with their inputs. */
  circuits(options?: WaitOptions): Promise<Circuit[]>;

  /** Adds a circuit from its files. A repeated call continues the uploads. */
  addCircuit(name: string, files: CircuitFiles, options?: AddOptions): Promise<Circuit>;

  /** Removes a circuit that no open task needs. */
  removeCircuit(name: string, options?: WaitOptions): Promise<void>;

  /** Returns a circuit's verifying key, for example for `verifyProof`. */
  verifyingKey(circuit: string, format?: Format, options?: ExportOptions): Promise<any>;

  /**
   * Adds a webhook for the given ends of tasks, or for all. Its secret is shown only here. `circuit`
   * and `meta` select among the tasks, as in `tasks`.
   */
  addWebhook(
    url: string,
    options?: WaitOptions & {
      events?: string[];
      circuit?: string;
      meta?: Record<string, string>;
      idempotencyKey?: string;
    },
  ): Promise<{ id: string; secret: string }>;

  /**
   * Follows all tasks from this call on, without end, or one task until it has ended. `status`,
   * `circuit` and `meta` select among all tasks, as in `tasks`.
   *
   * After a lost connection, the stream goes on where it was. To continue after a restart of your
   * program, store the `id` of the last event, and pass it as `lastEventId`.
   */
  events(
    options?: WaitOptions & {
      taskId?: string;
      lastEventId?: string;
      status?: Status;
      circuit?: string;
      meta?: Record<string, string>;
    },
  ): AsyncGenerator<TaskChanged | Reset, void>;
}

/**
 * Checks a proof on this machine, without the service. This takes up to a second, and longer for a
 * key's first proof.
 *
 * The arguments are `verification_key.json`, `public.json` and `proof.json` of snarkjs, parsed or
 * as bytes. The key may also be the output of `zkpnet circuit verifying-key`. It must come from a
 * source that you trust. A key that comes with the proof shows nothing.
 *
 * Signals are BigInts, or strings of decimal digits without leading zeros.
 *
 * Throws TypeError if an argument has the wrong form, or if the key is wrong. That includes a key
 * for which anyone can forge proofs, unless `allowTestKey` is true.
 */
export function verifyProof(
  verifyingKey: object,
  publicSignals: readonly (string | bigint)[] | Uint8Array | null,
  proof: object,
  options?: { allowTestKey?: boolean },
): boolean;

/**
 * Checks a message to a webhook, and returns it.
 *
 * `secret` is the webhook's secret. `headers` and `body` are those of the request. `body` must have
 * the bytes as they arrived. Throws InvalidMessage if the message may be from somebody else.
 */
export function verifyWebhook(
  secret: string,
  headers: Headers | Record<string, string | string[] | undefined>,
  body: string | Uint8Array,
): Promise<WebhookMessage>;

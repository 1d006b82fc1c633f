//! What a coordinator runs.
//!
//! Requests go in one direction. Information flows back only as broadcasts:
//!
//! ```text
//! HTTP ──▶ Tasks ──▶ Scheduler ──▶ WorkerRegistry ──▶ Verifier
//!            │           │              │  ▲
//!            │           │              │  └── a worker's Session
//!            └───────────┴──────────────┴─────▶ RaftNode ◀── KeyKeeper
//!                                                  │
//!                    LeadershipChanged, Committed ─┘ broadcast to Tasks, Scheduler,
//!                                                    WorkerRegistry, KeyKeeper, Archivist,
//!                                                    Webhooks
//! ```
//!
//! - `Circuits` adds users' circuits and checks inputs.
//! - `Intake` is no actor. It takes a submission through `Circuits` to `Tasks`, and retries both if
//!   the circuit was replaced in between.
//! - `Files` fetches and deletes blobs by what the ledger names. No request waits for it.
//! - `Archivist` writes to PostgreSQL. `Tasks` reads from it, too.
//! - `Webhooks` sends messages to the servers of tenants.
//! - `Tasks` runs requests on their callers' threads. Its actor wakes those that wait for a task,
//!   and watches whether waiting work advances.
//! - `WorkerRegistry` pushes orders into a session's bounded queue and does not wait for an answer.
//!   Its decisions are in `Fleet`, which has no clock and no runtime.
//! - `RaftNode` takes control commands as `Propose`, and transfers of leadership and changes of
//!   members as `Administer`. Submissions, leases, results and reads call Raft through its handle.
//! - `ClusterService` is no actor. It serves operators, and sends their changes to `RaftNode`.
//!   `accounts` does that for tenants, API keys and webhooks, and `key_replacement` passes a new
//!   proving key to `Circuits` or `KeyKeeper`.

pub mod accounts;
pub mod archivist;
pub mod catch_up;
pub mod circuits;
pub mod cluster_service;
pub mod disk_space;
pub mod files;
pub mod handover;
pub mod held_inputs;
pub mod intake;
mod key_audit;
pub mod key_keeper;
pub mod key_replacement;
pub mod raft_node;
pub mod request_error;
pub mod requirements;
pub mod resealer;
pub mod scheduler;
pub mod tasks;
pub mod verifier;
mod visitors;
pub mod webhooks;
pub mod worker_registry;

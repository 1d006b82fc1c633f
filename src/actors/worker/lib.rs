//! What a worker runs. It reaches the leader over gRPC, or directly in a single node.
//!
//! - `Session` registers with the leader's `WorkerRegistry`, takes its orders and reports results.
//! - `ProverPool` loads circuits and proves.
//! - `Preparer` asks the leader's `Circuits` for keys to prepare, and sends it the points.

pub mod preparer;
pub mod prover_pool;
mod restriction;
pub mod session;

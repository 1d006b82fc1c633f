//! Integration tests of the actors. The actors, Raft and the files are real. Only the edges are
//! fakes: the provers and what workers report.

mod archive_off;
mod archivist;
mod archivist_hindered;
mod blame;
mod cluster;
mod disk_space;
mod gpus;
mod histories;
mod key_keeper;
mod misbehaving;
mod overload;
mod prover_pool;
pub(crate) mod provers;
mod raft_node;
mod restart;
mod scheduler;
mod secrets;
mod session;
pub(crate) mod stall;
mod supervisor;
pub(crate) mod support;
mod task_service;
mod verifier;
mod waiting;
mod worker_registry;
pub(crate) mod workers;

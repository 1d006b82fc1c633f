//! Runs and supervises programs with the means of Linux.

mod confine;
mod folder;
mod launch;
mod output;
mod processes;
mod supervisor;

pub use {folder::prepare, supervisor::run_as_supervisor};

use crate::Program;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// What the worker tells the supervisor.
#[derive(Serialize, Deserialize)]
struct Order {
    program: Program,
    /// The program's working folder. The supervisor deletes it if the worker is gone.
    folder: PathBuf,
    files: Vec<PathBuf>,
    memory_bytes_max: u64,
    threads: usize,
}

/// The name under which this executable is a supervisor.
const SUPERVISOR: &str = "zkpnet-supervisor";

//! Runs the programs that an operator has installed on a worker. It knows nothing of circuits.
//!
//! A run has three processes: the worker, a supervisor, and the program. The supervisor is this
//! same executable. It enforces the limits, and ends the program with all its children when the
//! worker closes a pipe. The system closes that pipe when the worker dies, so no program outlives
//! its worker.
//!
//! This is no sandbox: a program has the rights of the worker's user. It keeps a faulty program
//! from harming the worker, and from spilling inputs.

pub mod cpu_time;
#[cfg(target_os = "linux")]
mod linux;
mod read_mark;

#[cfg(target_os = "linux")]
pub use linux::{prepare, run_as_supervisor};
pub use read_mark::ReadMark;

use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

/// A program as the worker's configuration names it.
#[derive(Clone, Serialize, Deserialize)]
pub struct Program {
    /// The absolute path, and the arguments that come before the files.
    pub command: Vec<String>,
    pub environment: Vec<(String, String)>,
    pub time_max: Duration,
    /// `None` leaves the limit to the caller.
    pub memory_bytes_max: Option<u64>,
}

/// One run of a program.
pub struct Run<'a> {
    /// The files whose paths the program gets, each with its name.
    pub arguments: Vec<(&'static str, Argument<'a>)>,
    pub memory_bytes_max: u64,
    /// How many threads the program is asked to use.
    pub threads: usize,
}

/// Writes the content of a file.
type Content<'a> = Box<dyn FnOnce(&mut File) -> io::Result<()> + 'a>;

pub enum Argument<'a> {
    /// An existing file, by its absolute path.
    File(&'a Path),
    /// A file in memory, for the program to read.
    Input(Content<'a>),
    /// The file in memory that the run returns.
    Result { bytes_max: u64 },
    /// A file in memory that the program writes. It is never read.
    Ignored,
}

/// How a run has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    Exited(i32),
    /// By this signal.
    Killed(i32),
    Exceeded(Limit),
    /// The result was not wanted any more.
    Stopped,
    /// This machine has failed, for this reason.
    NotRun(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Limit {
    #[error("ran for longer than its time_max of {0:?}")]
    Time(Duration),
    #[error("used more than its memory_bytes_max of {} MiB", .0 >> 20)]
    Memory(u64),
    #[error("printed more than {} MiB", .0 >> 20)]
    Output(u64),
    #[error("wrote a file of more than {0} bytes")]
    File(u64),
}

/// A known message in a program's output. Nothing else of the output is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Diagnostic {
    /// An assertion of the circuit has failed.
    Assertion,
    /// The inputs have other names than the program expects.
    Names,
    /// A sanity check has found an index out of bounds.
    Index,
    /// A sanity check has found a divisor of zero.
    Divisor,
}

/// What the supervisor tells the worker.
#[derive(Debug, Serialize, Deserialize)]
pub struct Report {
    pub ending: Ending,
    pub diagnostic: Option<Diagnostic>,
    /// The CPU time of the program and of all its children.
    cpu_time: Duration,
}

impl From<Ending> for Report {
    fn from(ending: Ending) -> Self {
        Self { ending, diagnostic: None, cpu_time: Duration::ZERO }
    }
}

impl From<io::Error> for Report {
    fn from(error: io::Error) -> Self {
        Ending::NotRun(error.to_string()).into()
    }
}

#[cfg(not(target_os = "linux"))]
pub use elsewhere::{prepare, run_as_supervisor};

/// Other systems lack the means to keep files in memory, and to find all children of a program.
#[cfg(not(target_os = "linux"))]
mod elsewhere {
    use super::{Program, Report, Run, io};
    use zeroize::Zeroizing;

    pub fn prepare() -> io::Result<()> {
        Err(io::Error::other("programs run only on Linux"))
    }

    pub const fn run_as_supervisor() -> Option<std::process::ExitCode> {
        None
    }

    impl Program {
        pub fn run(&self, _: Run<'_>, _: &dyn Fn() -> bool) -> Result<Zeroizing<Vec<u8>>, Report> {
            Ok(prepare().map(|()| Zeroizing::default())?)
        }
    }
}

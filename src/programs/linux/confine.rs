//! The settings of the supervisor's process, which its program inherits.

use rustix::io::{FdFlags, fcntl_setfd};
use rustix::process::{Resource, Rlimit, getpid, getrlimit, set_child_subreaper, setrlimit};
use std::os::fd::{BorrowedFd, RawFd};
use std::{fs, io};

/// Call this while the process has a single thread.
///
/// The address space is not limited, because CUDA reserves terabytes of it. The supervisor measures
/// the memory instead.
pub(super) fn this_process(file_bytes_max: u64) -> io::Result<()> {
    // Orphans of the program become children of this process, so none escapes by a double fork.
    set_child_subreaper(Some(getpid()))?;
    lower(Resource::Core, 0)?;
    lower(Resource::Fsize, file_bytes_max)?;
    // A system that pipes core dumps to a program ignores the limit. Such a dump then has no
    // memory. A kernel without core dumps lacks the file.
    let _ = fs::write("/proc/self/coredump_filter", "0");
    // If the machine runs out of memory, the system should kill the program and not the worker.
    // systemd and Kubernetes each need a setting to spare the worker then (`docs/programs.md`).
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
    close_on_exec()
}

fn lower(resource: Resource, limit: u64) -> io::Result<()> {
    let limit = Some(getrlimit(resource).maximum.map_or(limit, |most| most.min(limit)));
    Ok(setrlimit(resource, Rlimit { current: limit, maximum: limit })?)
}

/// Keeps from the program the descriptors that the worker has inherited. Its own ones are closed
/// already.
#[allow(unsafe_code)]
fn close_on_exec() -> io::Result<()> {
    for entry in fs::read_dir("/proc/self/fd")? {
        let number = entry?.file_name().to_str().and_then(|name| name.parse::<RawFd>().ok());
        if let Some(number) = number.filter(|number| *number > 2) {
            // SAFETY: the system has just listed the descriptor as open. No other thread can close
            // it, and that of the listing stays open until the loop ends.
            fcntl_setfd(unsafe { BorrowedFd::borrow_raw(number) }, FdFlags::CLOEXEC)?;
        }
    }
    Ok(())
}

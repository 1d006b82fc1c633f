//! Processes in the background, which each system starts, recognises and stops in its own way.

#![allow(unsafe_code)]

use std::sync::atomic::{AtomicU8, Ordering};

#[cfg(unix)]
pub(super) use unix::{ask_to_stop, catch_interruptions, kill, spawn_detached, start_time};
#[cfg(windows)]
pub(super) use windows::{ask_to_stop, catch_interruptions, kill, spawn_detached, start_time};

/// On Windows, which has no SIGTERM, a node stops when the file that this variable names appears.
pub const STOP_FILE_VARIABLE: &str = "ZKP_STOP_FILE";

static FIRST_SIGNAL: AtomicU8 = AtomicU8::new(0);

fn note_signal(number: u8) {
    let _ = FIRST_SIGNAL.compare_exchange(0, number, Ordering::Relaxed, Ordering::Relaxed);
}

/// The number of the first signal since [`catch_interruptions`].
pub(super) fn interruption() -> Option<u8> {
    Some(FIRST_SIGNAL.load(Ordering::Relaxed)).filter(|number| *number != 0)
}

/// Listens for the signal with which another program ends this one.
#[cfg(unix)]
pub(super) fn termination() -> std::io::Result<tokio::signal::unix::Signal> {
    tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())
}

#[cfg(windows)]
pub(super) use tokio::signal::windows::ctrl_break as termination;

#[cfg(unix)]
mod unix {
    use rustix::process::{Pid, Signal, kill_process, setsid};
    use std::os::unix::process::CommandExt as _;
    use std::path::Path;
    use std::process::{Child, Command};
    use std::{fs, io};

    /// Starts a process that no terminal reaches, and that holds none of our caller's pipes.
    pub(crate) fn spawn_detached(command: &mut Command) -> io::Result<Child> {
        for entry in fs::read_dir("/dev/fd").into_iter().flatten().flatten() {
            if let Ok(descriptor @ 3..) = entry.file_name().to_string_lossy().parse::<i32>() {
                // SAFETY: this touches no memory, and the flag changes nothing in this process.
                unsafe { libc::fcntl(descriptor, libc::F_SETFD, libc::FD_CLOEXEC) };
            }
        }
        // SAFETY: the closure makes one system call, and neither locks nor allocates.
        unsafe { command.pre_exec(|| Ok(setsid().map(drop)?)) }.spawn()
    }

    /// A text that tells a process from others that had its id. `None` if it has ended.
    #[cfg(target_os = "linux")]
    pub(crate) fn start_time(pid: u32) -> Option<String> {
        let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
        let state = *fields.first()?;
        let threads = *fields.get(17)?;
        let ticks = fields.get(19)?;
        // A zombie holds its ports and locks until its other threads have ended, too.
        let has_ended = matches!((state, threads), ("Z" | "X", "0" | "1"));
        let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
        (!has_ended).then(|| format!("{ticks} {boot}"))
    }

    #[cfg(not(target_os = "linux"))]
    pub(crate) fn start_time(pid: u32) -> Option<String> {
        use sysinfo::{ProcessStatus, ProcessesToUpdate, System};
        let mut system = System::new().ok()?;
        let pid = sysinfo::Pid::from_u32(pid);
        system.refresh_processes(ProcessesToUpdate::Some(&[pid]), true);
        let process =
            system.process(pid).filter(|process| process.status() != ProcessStatus::Zombie)?;
        // The time is 0 if the system refuses to tell it.
        (process.start_time() != 0).then(|| process.start_time().to_string())
    }

    pub(crate) fn ask_to_stop(pid: u32, _stop_file: &Path) -> io::Result<()> {
        send(pid, Signal::TERM)
    }

    pub(crate) fn kill(pid: u32) -> io::Result<()> {
        send(pid, Signal::KILL)
    }

    fn send(pid: u32, signal: Signal) -> io::Result<()> {
        let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
        Ok(kill_process(pid.ok_or(io::ErrorKind::InvalidInput)?, signal)?)
    }

    /// Makes the process outlive Ctrl-C, SIGTERM and a closed terminal, and note them.
    pub(crate) fn catch_interruptions() {
        extern "C" fn note(signal: libc::c_int) {
            super::note_signal(signal as u8);
        }
        let note = note as *const () as libc::sighandler_t;
        // SAFETY: the handler only writes to an atomic.
        unsafe {
            libc::signal(libc::SIGINT, note);
            libc::signal(libc::SIGTERM, note);
            // Under `nohup` the signal stays ignored. tokio's handlers cannot do that.
            if libc::signal(libc::SIGHUP, libc::SIG_IGN) != libc::SIG_IGN {
                libc::signal(libc::SIGHUP, note);
            }
        }
    }
}

#[cfg(windows)]
mod windows {
    use std::io;
    use std::os::windows::io::{AsRawHandle as _, HandleOrNull, OwnedHandle};
    use std::os::windows::process::CommandExt as _;
    use std::path::Path;
    use std::process::{Child, Command};
    use windows_sys::Win32::Foundation::{
        FILETIME, HANDLE_FLAG_INHERIT, SetHandleInformation, TRUE, WAIT_TIMEOUT,
    };
    use windows_sys::Win32::System::Console::{CTRL_CLOSE_EVENT, SetConsoleCtrlHandler};
    use windows_sys::Win32::System::Threading::{
        CREATE_BREAKAWAY_FROM_JOB, DETACHED_PROCESS, GetProcessTimes, OpenProcess,
        PROCESS_QUERY_LIMITED_INFORMATION, PROCESS_SYNCHRONIZE, PROCESS_TERMINATE,
        TerminateProcess, WaitForSingleObject,
    };

    pub(crate) fn spawn_detached(command: &mut Command) -> io::Result<Child> {
        static ONCE: std::sync::Once = std::sync::Once::new();
        ONCE.call_once(keep_handles_from_children);
        // An SSH session ends all processes of its job. Not every job lets a process leave.
        let outside = command.creation_flags(DETACHED_PROCESS | CREATE_BREAKAWAY_FROM_JOB).spawn();
        outside.or_else(|_| command.creation_flags(DETACHED_PROCESS).spawn())
    }

    /// A child gets every handle that we have inherited. Besides the standard ones, those are the
    /// pipes of our caller's callers. Nothing lists them, but handles are small multiples of four.
    fn keep_handles_from_children() {
        let standard = [
            io::stdin().as_raw_handle(),
            io::stdout().as_raw_handle(),
            io::stderr().as_raw_handle(),
        ];
        let others = (4..1 << 14).step_by(4).map(std::ptr::without_provenance_mut);
        for handle in others.chain(standard) {
            // SAFETY: the flag changes nothing in this process, and a wrong handle is an error.
            unsafe { SetHandleInformation(handle, HANDLE_FLAG_INHERIT, 0) };
        }
    }

    fn open(pid: u32, rights: u32) -> io::Result<OwnedHandle> {
        // SAFETY: the call returns null or a new handle, which nothing else owns.
        let handle = unsafe { HandleOrNull::from_raw_handle(OpenProcess(rights, 0, pid)) };
        handle.try_into().map_err(|_| io::Error::last_os_error())
    }

    pub(crate) fn start_time(pid: u32) -> Option<String> {
        let process = open(pid, PROCESS_QUERY_LIMITED_INFORMATION | PROCESS_SYNCHRONIZE).ok()?;
        let [start, end, kernel, user] = &mut [FILETIME::default(); 4];
        // SAFETY: the handle is open, and each pointer is to a time of its own.
        let runs = unsafe {
            WaitForSingleObject(process.as_raw_handle(), 0) == WAIT_TIMEOUT
                && GetProcessTimes(process.as_raw_handle(), start, end, kernel, user) != 0
        };
        runs.then(|| format!("{} {}", start.dwHighDateTime, start.dwLowDateTime))
    }

    /// Ctrl-Break would reach only the processes of our own console.
    pub(crate) fn ask_to_stop(_pid: u32, stop_file: &Path) -> io::Result<()> {
        std::fs::write(stop_file, "")
    }

    pub(crate) fn kill(pid: u32) -> io::Result<()> {
        let process = open(pid, PROCESS_TERMINATE)?;
        // SAFETY: the handle is open.
        let is_done = unsafe { TerminateProcess(process.as_raw_handle(), 1) } != 0;
        if is_done { Ok(()) } else { Err(io::Error::last_os_error()) }
    }

    pub(crate) fn catch_interruptions() {
        const SIGINT: u8 = 2;
        extern "system" fn note(event: u32) -> i32 {
            super::note_signal(SIGINT);
            if event == CTRL_CLOSE_EVENT {
                // Windows ends the process when this thread returns, or else after some seconds.
                std::thread::sleep(std::time::Duration::MAX);
            }
            TRUE
        }
        // SAFETY: the handler may run on any thread, and lives as long as the process.
        unsafe { SetConsoleCtrlHandler(Some(note), TRUE) };
    }
}

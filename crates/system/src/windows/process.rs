//! The clocks, limits and settings of this process.

use super::succeeded;
use std::io;
use std::ops::Range;
use std::process::{Command, ExitCode};
use std::time::Duration;
use windows_sys::Win32::Foundation::FILETIME;
use windows_sys::Win32::System::Diagnostics::Debug::{
    GetErrorMode, SEM_NOGPFAULTERRORBOX, SetErrorMode,
};
use windows_sys::Win32::System::Memory::{VirtualLock, VirtualUnlock};
use windows_sys::Win32::System::Threading::{
    GetCurrentProcess, GetCurrentThread, GetProcessTimes, GetProcessWorkingSetSize, GetThreadTimes,
    SetProcessWorkingSetSize, SetThreadPriority, THREAD_PRIORITY_LOWEST,
};

/// Git's shell sets `HOME`, and the others do not. All of them must find the same folder.
pub const CONFIG_FOLDERS: &[(&str, &str)] =
    &[("XDG_CONFIG_HOME", ""), ("APPDATA", ""), ("HOME", ".config")];
pub const CACHE_FOLDERS: &[(&str, &str)] =
    &[("XDG_CACHE_HOME", ""), ("LOCALAPPDATA", ""), ("HOME", ".cache")];

/// The first thread has a stack of only 1 MiB.
pub fn run_main(main: fn() -> ExitCode) -> ExitCode {
    match std::thread::Builder::new().name("main".to_owned()).stack_size(8 << 20).spawn(main) {
        Ok(thread) => thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
        Err(_) => main(),
    }
}

#[expect(clippy::disallowed_methods, reason = "the program runs for as long as it needs")]
pub fn become_program(command: &mut Command) -> io::Error {
    match command.status() {
        Ok(status) => std::process::exit(status.code().unwrap_or(1)),
        Err(error) => error,
    }
}

pub fn cpu_times() -> [Duration; 2] {
    let mut times = [[FILETIME::default(); 4]; 2];
    let [[a, b, c, d], [e, f, g, h]] = &mut times;
    // SAFETY: these handles are always valid, and each result has a place.
    unsafe {
        GetThreadTimes(GetCurrentThread(), a, b, c, d);
        GetProcessTimes(GetCurrentProcess(), e, f, g, h);
    }
    let ticks =
        |time: FILETIME| u64::from(time.dwHighDateTime) << 32 | u64::from(time.dwLowDateTime);
    times.map(|[_, _, kernel, user]| Duration::from_nanos(100 * (ticks(kernel) + ticks(user))))
}

pub fn open_files_max() -> Option<u64> {
    None
}

pub fn file_bytes_max() -> Option<u64> {
    None
}

/// Turns off Windows Error Reporting, which writes the dumps.
pub fn forbid_core_dumps() -> io::Result<()> {
    // SAFETY: these calls have no preconditions.
    unsafe { SetErrorMode(GetErrorMode() | SEM_NOGPFAULTERRORBOX) };
    Ok(())
}

/// A process can lock only its smallest working set, so that grows if it must.
pub(crate) fn lock_memory(range: Range<usize>) -> io::Result<()> {
    let start = std::ptr::without_provenance(range.start);
    // SAFETY: the call changes no memory, and the system checks the addresses.
    let lock = || succeeded(unsafe { VirtualLock(start, range.len()) });
    lock().or_else(|_| {
        let mut least = 0;
        let mut most = 0;
        let more = 2 * range.len();
        // SAFETY: this handle is always valid, and each result has a place.
        unsafe {
            let process = GetCurrentProcess();
            succeeded(GetProcessWorkingSetSize(process, &raw mut least, &raw mut most))?;
            succeeded(SetProcessWorkingSetSize(process, least + more, most + more))?;
        }
        lock()
    })
}

pub(crate) fn unlock_memory(range: Range<usize>) -> io::Result<()> {
    // SAFETY: the call changes no memory, and the system checks the addresses.
    succeeded(unsafe { VirtualUnlock(std::ptr::without_provenance(range.start), range.len()) })
}

pub fn lower_thread_priority() -> io::Result<()> {
    // SAFETY: this handle is always valid.
    succeeded(unsafe { SetThreadPriority(GetCurrentThread(), THREAD_PRIORITY_LOWEST) })
}

pub fn refuse_huge_pages() -> io::Result<()> {
    Ok(())
}

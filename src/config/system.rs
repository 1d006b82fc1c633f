//! What the configuration asks of the operating system.

use std::io;
use std::path::Path;

#[cfg(target_os = "linux")]
pub(crate) fn host_name() -> Option<String> {
    std::fs::read_to_string("/proc/sys/kernel/hostname").ok()
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn host_name() -> Option<String> {
    sysinfo::System::host_name().ok()
}

/// Fails if a worker cannot run this program.
#[cfg(target_os = "linux")]
pub(crate) fn check_program(path: &Path) -> io::Result<()> {
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not a file"));
    }
    rustix::fs::access(path, rustix::fs::Access::EXEC_OK)
        .map_err(|_| io::Error::other("it is not executable"))
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn check_program(_: &Path) -> io::Result<()> {
    Err(io::Error::other("programs run only on Linux"))
}

//! What differs between the systems of a host.

// Needed to call the system.
#![allow(unsafe_code)]

#[cfg(unix)]
pub(crate) use unix::*;
#[cfg(windows)]
pub(crate) use windows::*;

#[cfg(unix)]
mod unix {
    use std::ffi::OsStr;
    use std::fs::File;
    use std::os::unix::{ffi::OsStrExt as _, fs::OpenOptionsExt as _};
    use std::path::Path;
    use std::{io, mem, ptr};

    pub(crate) fn path(bytes: &[u8]) -> Option<&Path> {
        Some(OsStr::from_bytes(bytes).as_ref())
    }

    pub(crate) fn open_if_regular(path: &Path) -> io::Result<Option<File>> {
        // Without this flag, opening a pipe waits for a writer.
        let file = File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)?;
        Ok(file.metadata()?.is_file().then_some(file))
    }

    pub(crate) fn is_granted(size: usize) -> bool {
        let access = libc::PROT_READ | libc::PROT_WRITE;
        let kind = libc::MAP_PRIVATE | libc::MAP_ANON;
        // SAFETY: the system chooses addresses that nothing uses, and only those are unmapped.
        unsafe {
            let block = libc::mmap(ptr::null_mut(), size, access, kind, -1, 0);
            block != libc::MAP_FAILED && libc::munmap(block, size) == 0
        }
    }

    /// Apple's linker lacks `-z nodelete`, which the build scripts pass elsewhere.
    pub(crate) fn stay_loaded() {
        #[cfg(target_vendor = "apple")]
        // SAFETY: `dladdr` gives the name of this library, and `RTLD_NOLOAD` loads no other.
        unsafe {
            let mut own = mem::zeroed();
            if libc::dladdr(stay_loaded as *const _, &raw mut own) != 0 {
                let mode = libc::RTLD_LAZY | libc::RTLD_LOCAL | libc::RTLD_NOLOAD;
                libc::dlopen(own.dli_fname, mode | libc::RTLD_NODELETE);
            }
        }
    }

    pub(crate) fn after_fork(in_child: extern "C" fn()) {
        // SAFETY: the library is never unloaded, so the handler stays valid.
        unsafe { libc::pthread_atfork(None, None, Some(in_child)) };
    }

    /// The host's signals belong to its own threads. A generator's traps must reach wasmtime.
    pub(crate) fn block_signals() {
        // SAFETY: zeros are a valid set, and only this thread's mask changes.
        unsafe {
            let mut blocked = mem::zeroed();
            libc::sigfillset(&raw mut blocked);
            for fault in [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGSYS] {
                libc::sigdelset(&raw mut blocked, fault);
            }
            libc::pthread_sigmask(libc::SIG_SETMASK, &raw const blocked, ptr::null_mut());
        }
    }
}

#[cfg(windows)]
mod windows {
    use std::fs::File;
    use std::os::windows::io::AsRawHandle as _;
    use std::path::Path;
    use std::{io, ptr};

    use windows_sys::Win32::Storage::FileSystem::{FILE_TYPE_DISK, GetFileType};
    use windows_sys::Win32::System::LibraryLoader::{
        GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS, GET_MODULE_HANDLE_EX_FLAG_PIN, GetModuleHandleExW,
    };
    use windows_sys::Win32::System::Memory::{
        MEM_COMMIT, MEM_RELEASE, MEM_RESERVE, PAGE_READWRITE, VirtualAlloc, VirtualFree,
    };

    /// The host's code page could not name every file.
    pub(crate) fn path(bytes: &[u8]) -> Option<&Path> {
        str::from_utf8(bytes).ok().map(Path::new)
    }

    pub(crate) fn open_if_regular(path: &Path) -> io::Result<Option<File>> {
        let file = match File::open(path) {
            // The system's reason would be "access denied".
            Err(_) if path.is_dir() => return Ok(None),
            opened => opened?,
        };
        // SAFETY: the handle is open. `Metadata::is_file` would accept a pipe.
        Ok((unsafe { GetFileType(file.as_raw_handle()) } == FILE_TYPE_DISK).then_some(file))
    }

    /// Only committed pages count against the limits of the system and of a job.
    pub(crate) fn is_granted(size: usize) -> bool {
        // SAFETY: the system chooses addresses that nothing uses, and only those are released.
        unsafe {
            let block = VirtualAlloc(ptr::null(), size, MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE);
            !block.is_null() && VirtualFree(block, 0, MEM_RELEASE) != 0
        }
    }

    pub(crate) fn stay_loaded() {
        let flags = GET_MODULE_HANDLE_EX_FLAG_PIN | GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS;
        // SAFETY: with these flags, the name is any address inside the library.
        unsafe { GetModuleHandleExW(flags, stay_loaded as *const _, &mut ptr::null_mut()) };
    }

    /// Windows has no `fork`.
    pub(crate) fn after_fork(_in_child: extern "C" fn()) {}

    /// Windows delivers Ctrl-C on a new thread.
    pub(crate) fn block_signals() {}
}

//! What differs between Linux, macOS and Windows.
//!
//! Every function exists on every system, so that a test is reported as ignored where it cannot
//! run. Such a test has one of these attributes:
//!
//! - `#[cfg_attr(windows, ignore = "needs Unix: WHY")]`
//! - `#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: WHY")]`

#[cfg(windows)]
mod windows;

use std::fs::{self, File};
use std::io::{self, Read};
#[cfg(unix)]
use std::os::unix::{self, prelude::*};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use zkpnet_system::FileId;

/// Makes the command the first process of a new group.
pub fn in_own_group(command: &mut Command) -> &mut Command {
    cfg_select! {
        unix => command.process_group(0),
        windows => windows::in_own_group(command),
    }
}

/// Sends SIGTERM. On Windows it sends Ctrl-Break, and the process must be [`in_own_group`].
pub fn ask_to_stop(process: u32) {
    #[cfg(unix)]
    crate::succeeded(&mut crate::process::kill("TERM", &process.to_string()));
    #[cfg(windows)]
    windows::press_ctrl_break(process);
}

/// Lifts the limit of macOS, which allows all tests of a suite only 256 open files.
pub fn allow_open_files() {
    #[cfg(target_os = "macos")]
    rlimit::increase_nofile_limit(u64::MAX).unwrap();
}

/// Reads a file of a running node. On Windows, the lock of a database also keeps readers out.
pub fn read_locked(path: &Path) -> io::Result<Vec<u8>> {
    cfg_select! {
        unix => fs::read(path),
        windows => windows::read_locked(path),
    }
}

/// Gives a program another name. Windows allows symbolic links only to some users.
pub fn link_program(program: &Path, name: &Path) {
    if cfg!(windows) {
        fs::copy(program, name.with_extension("exe")).unwrap();
    } else {
        symlink(program, name);
    }
}

/// Checks that only its owner can open a file.
#[track_caller]
pub fn assert_private(path: &Path) {
    if cfg!(windows) {
        let access = zkpnet_system::access(&File::open(path).unwrap()).unwrap();
        assert!(access.is_private, "{}: {access:?}", path.display());
    } else {
        assert_eq!(mode(path), 0o600, "{}", path.display());
    }
}

/// Whether the path names the same file after `work`.
pub fn is_kept(path: &Path, work: impl FnOnce()) -> bool {
    // Unix could give the number of a closed file to the next one.
    let _open = cfg!(unix).then(|| File::open(path).unwrap());
    let before = FileId::at(path).unwrap();
    work();
    FileId::at(path).unwrap() == before
}

/// Defines functions that fail the test on Windows.
macro_rules! only_on_unix {
    ($($(#[$doc:meta])* pub fn $name:ident $parameters:tt $(-> $result:ty)? $body:block)*) => {$(
        $(#[$doc])*
        #[cfg(unix)]
        pub fn $name $parameters $(-> $result)? $body

        #[cfg(windows)]
        #[allow(unused_variables)]
        pub fn $name $parameters $(-> $result)? {
            panic!("`{}` needs Unix, so Windows must ignore this test", stringify!($name))
        }
    )*};
}

only_on_unix! {
    pub fn mode(path: impl AsRef<Path>) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    pub fn set_mode(path: impl AsRef<Path>, mode: u32) {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    pub fn chown(path: impl AsRef<Path>, user: Option<u32>, group: Option<u32>) -> io::Result<()> {
        unix::fs::chown(path, user, group)
    }

    pub fn symlink(target: impl AsRef<Path>, link: impl AsRef<Path>) {
        unix::fs::symlink(target, link).unwrap();
    }

    pub fn inode(path: &Path) -> u64 {
        fs::metadata(path).unwrap().ino()
    }

    pub fn read_at(file: &File, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        file.read_exact_at(bytes, offset)
    }

    pub fn write_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
        file.write_all_at(bytes, offset)
    }

    pub fn page_bytes() -> u64 {
        rustix::param::page_size() as u64
    }

    /// The signal that has ended a process.
    pub fn fatal_signal(status: ExitStatus) -> Option<i32> {
        status.signal()
    }

    /// Opens a named pipe for writing. Fails while it has no reader.
    pub fn open_pipe(path: &Path) -> io::Result<File> {
        let flags = rustix::fs::OFlags::NONBLOCK.bits().cast_signed();
        File::options().write(true).custom_flags(flags).open(path)
    }

    /// Both ends of a socket that is full of empty lines. A process that writes to it has to wait.
    pub fn full_socket() -> (Box<dyn Read>, Stdio) {
        let (reader, mut writer) = unix::net::UnixStream::pair().unwrap();
        writer.set_nonblocking(true).unwrap();
        while io::Write::write(&mut writer, &[b'\n'; 1024]).is_ok() {}
        writer.set_nonblocking(false).unwrap();
        reader.set_read_timeout(Some(crate::LIMIT)).unwrap();
        (Box::new(reader), OwnedFd::from(writer).into())
    }
}

/// Moves this thread into the network namespace of a process.
pub fn enter_network_of(process: &str) {
    let _network = File::open(format!("/proc/{process}/ns/net")).unwrap();
    #[cfg(target_os = "linux")]
    {
        use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
        move_into_link_name_space(_network.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
    }
}

//! Names, locks and room on the disk.
//!
//! On macOS, the standard library syncs with `F_FULLFSYNC`, which also empties the drive's cache.

use crate::FileId;
use std::fs::{self, File, Metadata, TryLockError};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// The error of a sector that the disk cannot read. It has no `io::ErrorKind`.
pub const BAD_SECTOR: i32 = rustix::io::Errno::IO.raw_os_error();

impl FileId {
    pub fn of(file: &File) -> io::Result<Self> {
        file.metadata().map(Self::new)
    }

    pub fn at(path: &Path) -> io::Result<Self> {
        path.metadata().map(Self::new)
    }

    pub fn of_standard_input() -> io::Result<Self> {
        Self::of(&io::stdin().as_fd().try_clone_to_owned()?.into())
    }

    fn new(about: Metadata) -> Self {
        Self { volume: about.dev(), number: about.ino() }
    }
}

pub fn open_folder(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Opens a file to sync it or to set its times.
pub fn open_for_maintenance(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Makes the names in a folder durable.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Renames a file, and replaces `to` in one step. Either file may be open.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)
}

/// Takes a lock that excludes other locks, but no reader or writer.
pub fn try_lock(file: &File) -> Result<(), TryLockError> {
    file.try_lock()
}

/// Whether the name alone shows that this is a device or an open descriptor.
pub fn names_a_stream(path: &Path) -> bool {
    ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|prefix| path.starts_with(prefix))
}

/// The bytes that this process may still write to a folder's file system, and the size of that.
pub fn free_and_total_bytes(folder: &Path) -> io::Result<(u64, u64)> {
    // On macOS, `statvfs` counts blocks in 32 bits.
    #[cfg(target_os = "macos")]
    let (about, block) =
        rustix::fs::statfs(folder).map(|stats| (stats, u64::from(stats.f_bsize)))?;
    #[cfg(not(target_os = "macos"))]
    let (block, about) = rustix::fs::statvfs(folder).map(|stats| (stats.f_frsize, stats))?;
    // `f_bavail` excludes the space that is reserved for the superuser.
    Ok((about.f_bavail.saturating_mul(block), about.f_blocks.saturating_mul(block)))
}

/// The length of a file, or what [`allocate`] has reserved for it.
pub fn allocated_bytes(file: &File) -> u64 {
    file.metadata().map_or(0, |about| about.len().max(about.blocks().saturating_mul(512)))
}

/// Allocates the blocks and keeps the length. Only Linux does this, and not on every file system.
pub fn allocate(_file: &File, _bytes: u64) {
    #[cfg(target_os = "linux")]
    let _ = rustix::fs::fallocate(_file, rustix::fs::FallocateFlags::KEEP_SIZE, 0, _bytes);
}

/// Drops the clean pages of a file from the page cache. Only Linux does this.
pub fn drop_cached_pages(_file: &File) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::fs::fadvise(_file, 0, None, rustix::fs::Advice::DontNeed)?;
    Ok(())
}

/// Flushes a command's output as far as its file system can. A share on macOS refuses
/// `F_FULLFSYNC`, and some file systems have no flush at all. A node's data needs `sync_all`.
pub fn sync_output(file: &File) -> io::Result<()> {
    use rustix::io::Errno;
    let is_lacking = |error: &io::Error| {
        let kinds = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::INVAL];
        Errno::from_io_error(error).is_some_and(|kind| kinds.contains(&kind))
    };
    match file.sync_all() {
        Err(error) if is_lacking(&error) => match rustix::fs::fsync(file).map_err(Into::into) {
            Err(error) if is_lacking(&error) => Ok(()),
            plain => plain,
        },
        full => full,
    }
}

//! Names, locks and room on the disk.

use super::{is_among, succeeded, wide};
use crate::FileId;
use std::fs::{self, File, TryLockError};
use std::io;
use std::os::windows::fs::OpenOptionsExt as _;
use std::os::windows::io::{AsHandle as _, AsRawHandle as _};
use std::path::{Component, Path, Prefix};
use std::time::Duration;
use windows_sys::Win32::Foundation::{
    ERROR_ACCESS_DENIED, ERROR_CRC, ERROR_INVALID_FUNCTION, ERROR_LOCK_VIOLATION,
    ERROR_NOT_SUPPORTED, ERROR_SHARING_VIOLATION,
};
use windows_sys::Win32::Storage::FileSystem::{
    FILE_FLAG_BACKUP_SEMANTICS as FOLDERS_TOO, GetDiskFreeSpaceExW, LockFile,
};

pub const BAD_SECTOR: i32 = ERROR_CRC.cast_signed();

impl FileId {
    pub fn of(file: &File) -> io::Result<Self> {
        let about = winapi_util::file::information(file)?;
        Ok(Self { volume: about.volume_serial_number(), number: about.file_index() })
    }

    pub fn at(path: &Path) -> io::Result<Self> {
        Self::of(&File::options().access_mode(0).custom_flags(FOLDERS_TOO).open(path)?)
    }

    pub fn of_standard_input() -> io::Result<Self> {
        Self::of(&io::stdin().as_handle().try_clone_to_owned()?.into())
    }
}

pub fn open_folder(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(FOLDERS_TOO).open(path)
}

/// Windows needs the right to write for both.
pub fn open_for_maintenance(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).custom_flags(FOLDERS_TOO).open(path)
}

pub fn sync_folder(path: &Path) -> io::Result<()> {
    // NTFS flushes a folder, but a network share does not.
    sync_output(&open_for_maintenance(path)?)
}

pub fn sync_output(file: &File) -> io::Result<()> {
    match file.sync_all() {
        Err(error) if is_among(&error, &[ERROR_INVALID_FUNCTION, ERROR_NOT_SUPPORTED]) => Ok(()),
        synced => synced,
    }
}

/// A virus scanner or an indexer can hold a new file for a moment, so this retries for two seconds.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    for attempt in 0..11 {
        match fs::rename(from, to) {
            Err(error) if is_among(&error, &[ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION]) => {
                std::thread::sleep(Duration::from_millis(1 << attempt));
            }
            renamed => return renamed,
        }
    }
    fs::rename(from, to)
}

/// No other handle can read a locked range, so this locks one byte beyond the end of any file.
pub fn try_lock(file: &File) -> Result<(), TryLockError> {
    // SAFETY: the file is open.
    let locked = succeeded(unsafe { LockFile(file.as_raw_handle(), 0, 1 << 30, 1, 0) });
    locked.map_err(|error| match is_among(&error, &[ERROR_LOCK_VIOLATION]) {
        true => TryLockError::WouldBlock,
        false => TryLockError::Error(error),
    })
}

/// `NUL`, `CON` and named pipes are such names.
pub fn names_a_stream(path: &Path) -> bool {
    std::path::absolute(path).is_ok_and(|path| match path.components().next() {
        // `\\.\C:\` begins the path of a usual file.
        Some(Component::Prefix(prefix)) => {
            matches!(prefix.kind(), Prefix::DeviceNS(device) if !device.as_encoded_bytes().ends_with(b":"))
        }
        _ => false,
    })
}

pub fn free_and_total_bytes(folder: &Path) -> io::Result<(u64, u64)> {
    let folder = wide(folder)?;
    let mut free = 0;
    let mut total = 0;
    // SAFETY: the path ends with a zero, and each result has a place.
    succeeded(unsafe { GetDiskFreeSpaceExW(folder.as_ptr(), &mut free, &mut total, &mut 0) })?;
    Ok((free, total))
}

pub fn allocated_bytes(file: &File) -> u64 {
    file.metadata().map_or(0, |about| about.len())
}

pub fn allocate(_: &File, _: u64) {}

pub fn drop_cached_pages(_: &File) -> io::Result<()> {
    Ok(())
}

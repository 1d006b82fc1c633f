//! Finds out whether another coordinator uses the same folder. One ledger does not know what
//! another one needs, so nothing may be deleted then.

use super::Store;
use std::fs::{self, File, TryLockError};
use std::path::PathBuf;

const PREFIX: &str = ".in-use-";

/// A locked file in the folder. The lock ends with the process, however that ends.
#[derive(Debug)]
pub struct Presence {
    folder: PathBuf,
    path: PathBuf,
    /// `None` if the folder cannot be written, or has no locks.
    _file: Option<File>,
}

impl Store {
    /// Tells other processes that this one uses the folder, until the result is dropped.
    pub fn be_present(&self) -> Presence {
        let folder = self.keys_dir.clone();
        let name = uuid::Uuid::new_v4();
        let unlocked = folder.join(format!(".{name}"));
        let path = folder.join(format!("{PREFIX}{name}"));
        // Others delete a file with the prefix that is not locked.
        let file =
            File::create(&unlocked).ok().filter(|file| zkpnet_system::try_lock(file).is_ok());
        let file = file.filter(|_| zkpnet_system::rename(&unlocked, &path).is_ok());
        // It is gone unless a step has failed.
        let _ = fs::remove_file(unlocked);
        Presence { folder, path, _file: file }
    }
}

impl Presence {
    /// Whether no other process uses the folder. Deletes the files of those that have ended.
    pub fn is_alone(&self) -> bool {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let marks = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX));
        marks.map(|entry| entry.path()).filter(|path| *path != self.path).all(|path| {
            let is_locked = |file: File| {
                matches!(zkpnet_system::try_lock(&file), Err(TryLockError::WouldBlock))
            };
            let is_present = File::open(&path).is_ok_and(is_locked);
            if !is_present {
                // Another process may have been faster.
                let _ = fs::remove_file(path);
            }
            !is_present
        })
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        // If this fails, the next process deletes the file.
        let _ = fs::remove_file(&self.path);
    }
}

//! Tells whether a program has read a file, by the file's time of access.

use std::fs::{File, FileTimes};
use std::io::{Read as _, Seek as _};
use std::time::UNIX_EPOCH;

/// A mark on a file, which the next read removes.
pub struct ReadMark(File);

impl ReadMark {
    /// Marks a file that is not empty. `None` if the system does not record reads.
    pub fn set(mut file: &File) -> Option<Self> {
        let mark = Self(file.try_clone().ok()?);
        let set = || mark.0.set_times(FileTimes::new().set_accessed(UNIX_EPOCH)).ok();
        set()?;
        file.rewind().and_then(|()| file.read_exact(&mut [0])).ok()?;
        if mark.is_unread() {
            return None;
        }
        set().map(|()| mark)
    }

    pub fn is_unread(&self) -> bool {
        self.0.metadata().and_then(|about| about.accessed()).is_ok_and(|at| at == UNIX_EPOCH)
    }
}

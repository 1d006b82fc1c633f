//! What zkpnet needs of an operating system, where the standard library does not hide the
//! differences. `unix` and `windows` have the same functions, and `unix` documents them.
//!
//! This is a part of `zkpnet-prover`, and can change in any release.

pub mod device_choice;
mod draft;
pub mod git;
mod locked_stack;
mod memory;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

pub use draft::{Draft, Flush, write_private};
pub use locked_stack::with_locked_stack;
pub use memory::{Memory, memory};
#[cfg(unix)]
pub use unix::{access::*, files::*, process::*};
#[cfg(windows)]
pub use windows::{access::*, files::*, process::*};

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Tells files apart, whatever their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileId {
    volume: u64,
    number: u64,
}

/// Who may use a file or a folder. The system's administrators do not count as others.
#[derive(Debug)]
#[non_exhaustive]
pub struct Access {
    /// In the form of [`current_user`].
    pub owner: String,
    /// Others have no rights at all.
    pub is_private: bool,
    pub others_can_write: bool,
}

/// As [`create_private`], but deletes a file of that name first. It may have other permissions.
pub fn recreate_private(path: &Path) -> io::Result<File> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => create_private(path),
    }
}

/// Creates a folder and its missing parents, as [`create_private_folder`] does.
pub fn create_private_folders(path: &Path) -> io::Result<()> {
    let missing =
        path.ancestors().take_while(|folder| !folder.as_os_str().is_empty() && !folder.is_dir());
    missing.collect::<Vec<_>>().into_iter().rev().try_for_each(|folder| {
        // Another process may be faster.
        create_private_folder(folder).or_else(|error| folder.is_dir().ok_or(error))
    })
}

/// Makes the name of a file durable.
pub fn sync_name(file: &Path) -> io::Result<()> {
    sync_folder(folder_of(file))
}

/// As [`sync_name`], with the tolerance of [`sync_output`].
pub fn sync_output_name(file: &Path) -> io::Result<()> {
    sync_output(&open_for_maintenance(folder_of(file))?)
}

fn folder_of(file: &Path) -> &Path {
    file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests;

//! Who may use a file: owners and modes.

use crate::Access;
use rustix::fs::{Access as Wanted, AtFlags, CWD, accessat};
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

/// Creates a file that only this user may open, from its first moment. Fails if the name is taken.
pub fn create_private(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create_new(true).mode(0o600).open(path)
}

/// Creates a folder whose content only this user may open. Fails if the name is taken.
pub fn create_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

pub fn access(file: &File) -> io::Result<Access> {
    let about = file.metadata()?;
    Ok(Access {
        owner: about.uid().to_string(),
        is_private: about.mode() & 0o077 == 0,
        others_can_write: about.mode() & 0o022 != 0,
    })
}

/// The id of this process's effective user.
pub fn current_user() -> io::Result<String> {
    Ok(rustix::process::geteuid().as_raw().to_string())
}

/// Whether this process is root, and the path is in a folder of another user.
pub fn is_root_in_foreign_folder(path: &Path) -> bool {
    let owner =
        path.ancestors().find_map(|folder| folder.metadata().ok()).map(|metadata| metadata.uid());
    rustix::process::geteuid().is_root() && owner != Some(0)
}

/// Whether this process lacks the right to read or to write a file or folder. Its locks stay.
pub fn is_denied(path: &Path) -> bool {
    // Opening and closing the file could release them.
    accessat(CWD, path, Wanted::READ_OK | Wanted::WRITE_OK, AtFlags::EACCESS)
        == Err(rustix::io::Errno::ACCESS)
}

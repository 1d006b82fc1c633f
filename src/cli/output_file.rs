//! Writes the files that commands produce. A reader sees the old file or the whole new one, never
//! a part of it.

use anyhow::{Context as _, ensure};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

/// Who may read a new file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readers {
    /// The umask decides.
    Anyone,
    /// For secrets, such as witnesses.
    Owner,
}

/// Fails if a file cannot be at this path. A command checks this before it works for minutes.
pub(super) fn check_place(path: &Path) -> anyhow::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    ensure!(folder.is_none_or(Path::is_dir), "cannot write {}: no such folder", path.display());
    ensure!(!path.is_dir(), "cannot write {}: it is a folder", path.display());
    Ok(())
}

/// Writes files that belong together. None is replaced until all are on the disk.
pub(super) fn write_files(files: &[(&Path, &[u8])], readers: Readers) -> anyhow::Result<()> {
    let failed = |path: &Path| format!("cannot write {}", path.display());
    let mut drafts = Vec::new();
    for (path, content) in files {
        check_place(path)?;
        let draft = (!is_stream(path))
            .then(|| Draft::write(path, &mut |file| file.write_all(content), readers));
        drafts.push(draft.transpose().with_context(|| failed(path))?);
    }
    for ((path, content), draft) in files.iter().zip(drafts) {
        let written = match draft {
            Some(draft) => fs::rename(&draft.temporary, &draft.target),
            None => OpenOptions::new()
                .append(true)
                .open(path)
                .and_then(|mut stream| stream.write_all(content)),
        };
        written.with_context(|| failed(path))?;
    }
    Ok(())
}

/// Writes the content of a file.
type Content<'a> = &'a mut dyn FnMut(&mut File) -> io::Result<()>;

/// As [`check_place`], for [`write_large_file`]. It also tries whether the folder can be written.
pub(super) fn check_place_for_large_file(path: &Path) -> anyhow::Result<()> {
    check_place(path)?;
    ensure!(!is_stream(path), "cannot write {}: it is no regular file", path.display());
    let trial = Draft::write(path, &mut |_| Ok(()), Readers::Anyone);
    trial.map(drop).with_context(|| format!("cannot write {}", path.display()))
}

/// Writes a file whose place was checked, without having it in memory. `write` may seek.
pub(super) fn write_large_file(path: &Path, write: Content<'_>) -> anyhow::Result<()> {
    Draft::write(path, write, Readers::Anyone)
        .and_then(|draft| fs::rename(&draft.temporary, &draft.target))
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Whether the path is a pipe, a device or an open descriptor. A rename would destroy it.
fn is_stream(path: &Path) -> bool {
    ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|it| path.starts_with(it))
        || fs::metadata(path).is_ok_and(|found| !found.is_file())
}

/// A file beside its target. Dropping it removes the file, unless it was renamed.
struct Draft {
    temporary: PathBuf,
    target: PathBuf,
}

impl Draft {
    fn write(path: &Path, write: Content<'_>, readers: Readers) -> io::Result<Self> {
        // A symbolic link stays, and its file is replaced.
        let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let temporary = target.with_file_name(format!(".zkpnet-{}", uuid::Uuid::new_v4()));
        let mut options = OpenOptions::new();
        options.write(true).create_new(true);
        if readers == Readers::Owner {
            #[cfg(unix)]
            std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        }
        let mut file = options.open(&temporary)?;
        let draft = Self { temporary, target };
        write(&mut file)?;
        file.sync_all()?;
        Ok(draft)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.temporary);
    }
}

//! Writes the files that commands produce. A reader sees the old file or the whole new one, never
//! a part of it.

use anyhow::{Context as _, ensure};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

/// Who may read a new file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Readers {
    /// The umask decides.
    Anyone,
    /// For secrets, such as witnesses.
    Owner,
}

/// Fails if a small file cannot be at this path. A command checks this before it works for minutes.
pub(super) fn check_place(path: &Path) -> anyhow::Result<()> {
    check_folder(path)?;
    // The files of a ceremony cannot be made again, because its secrets are gone.
    let head = if is_stream(path) { Vec::new() } else { head_of(path).unwrap_or_default() };
    ensure!(
        head != b"zkey" && head != b"ptau",
        "cannot write {}: it exists, and is a .{} file",
        path.display(),
        head.escape_ascii()
    );
    Ok(())
}

/// The first four bytes of a file, which tell its format.
fn head_of(path: &Path) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    if path.exists() {
        File::open(path)?.take(4).read_to_end(&mut head)?;
    }
    Ok(head)
}

fn check_folder(path: &Path) -> anyhow::Result<()> {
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
        let draft = (!is_stream(path)).then(|| Draft::write(path, content, readers));
        drafts.push(draft.transpose().with_context(|| failed(path))?);
    }
    for ((path, content), draft) in files.iter().zip(drafts) {
        let written = match draft {
            Some(draft) => draft.rename(),
            None => OpenOptions::new()
                .append(true)
                .open(path)
                .and_then(|mut stream| stream.write_all(content)),
        };
        written.with_context(|| failed(path))?;
    }
    Ok(())
}

/// As [`check_place`], for [`write_large_file`]. It also tries whether the folder can be written.
///
/// A file that exists must be empty, or begin with `magic` as a `kind` does. So arguments in the
/// wrong order destroy nothing.
pub(super) fn check_place_for_large_file(
    path: &Path,
    magic: &[u8; 4],
    kind: &str,
) -> anyhow::Result<()> {
    check_folder(path)?;
    let is_file = !is_stream(path) && path != Path::new("-");
    ensure!(is_file, "cannot write {}: it is no regular file", path.display());
    let head = head_of(path);
    let head =
        head.with_context(|| format!("cannot tell whether {} is a {kind}", path.display()))?;
    ensure!(
        magic.starts_with(&head),
        "cannot write {}: it exists, and is no {kind}",
        path.display()
    );
    let trial = Draft::write(path, &[], Readers::Anyone);
    trial.map(drop).with_context(|| format!("cannot write {}", path.display()))
}

/// Writes a file whose place was checked, without having it in memory. `write` may seek and read.
pub(super) fn write_large_file<T>(
    path: &Path,
    write: impl FnOnce(&mut File) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let failed = || format!("cannot write {}", path.display());
    let mut draft = Draft::new(path, Readers::Anyone).with_context(failed)?;
    let made = write(&mut draft.file)?;
    draft.complete().and_then(|()| draft.rename()).with_context(failed)?;
    Ok(made)
}

/// Whether the path is a pipe, a device or an open descriptor. A rename would destroy it.
fn is_stream(path: &Path) -> bool {
    ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc"].iter().any(|it| path.starts_with(it))
        || fs::metadata(path).is_ok_and(|found| !found.is_file())
}

/// A file beside its target. Dropping it removes the file, unless it was renamed.
struct Draft {
    file: File,
    /// A file without a name disappears however the process ends.
    is_named: bool,
    temporary: PathBuf,
    target: PathBuf,
}

impl Draft {
    fn new(path: &Path, readers: Readers) -> io::Result<Self> {
        // A symbolic link stays, and its file is replaced.
        let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let temporary = target.with_file_name(format!(".zkpnet-{}", uuid::Uuid::new_v4()));
        let mut options = OpenOptions::new();
        options.read(true).write(true);
        if readers == Readers::Owner {
            #[cfg(unix)]
            std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        }
        let (file, is_named) = match unnamed::open(&target.with_file_name("."), options.clone()) {
            Some(file) => (file, false),
            None => (options.create_new(true).open(&temporary)?, true),
        };
        Ok(Self { file, is_named, temporary, target })
    }

    fn write(path: &Path, content: &[u8], readers: Readers) -> io::Result<Self> {
        let mut draft = Self::new(path, readers)?;
        draft.file.write_all(content)?;
        draft.complete().map(|()| draft)
    }

    fn complete(&self) -> io::Result<()> {
        self.file.sync_all()?;
        if self.is_named { Ok(()) } else { unnamed::link(&self.file, &self.temporary) }
    }

    fn rename(&self) -> io::Result<()> {
        fs::rename(&self.temporary, &self.target)
    }
}

#[cfg(target_os = "linux")]
mod unnamed {
    use super::{File, OpenOptions, Path, io};
    use rustix::fs::{AtFlags, CWD, OFlags, linkat};
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::OpenOptionsExt as _;

    /// `None` if the file system has no such files, or if [`link`] would not find it.
    pub(super) fn open(folder: &Path, mut options: OpenOptions) -> Option<File> {
        let file = options.custom_flags(OFlags::TMPFILE.bits().cast_signed()).open(folder).ok()?;
        Path::new(&descriptor(&file)).exists().then_some(file)
    }

    pub(super) fn link(file: &File, path: &Path) -> io::Result<()> {
        Ok(linkat(CWD, descriptor(file), CWD, path, AtFlags::SYMLINK_FOLLOW)?)
    }

    fn descriptor(file: &File) -> String {
        format!("/proc/self/fd/{}", file.as_raw_fd())
    }
}

#[cfg(not(target_os = "linux"))]
mod unnamed {
    use super::{File, OpenOptions, Path, io};

    pub(super) fn open(_: &Path, _: OpenOptions) -> Option<File> {
        None
    }

    pub(super) fn link(_: &File, _: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.temporary);
    }
}

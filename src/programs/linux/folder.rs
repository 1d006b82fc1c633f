//! The folder of one run. It is in `/dev/shm`, so nothing in it reaches a disk.
//!
//! The files of a run are anonymous memory of the worker, and the folder has links to them. So they
//! have their usual names, vanish with the worker, and need no room in `/dev/shm`, which is small
//! in containers. A program that replaces a link by a file of its own works, too.

use crate::Argument;
use rustix::fs::{FlockOperation, MemfdFlags, OFlags, flock, memfd_create};
use std::fs::{self, DirBuilder, File};
use std::io::{self, Read as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;
use zeroize::Zeroizing;

const PARENT: &str = "/dev/shm";
const PREFIX: &str = "zkpnet-run-";
/// A younger folder may not be locked yet.
const ABANDONED_AFTER: Duration = Duration::from_secs(60);
/// How deep the files of a program are counted.
const DEPTH_MAX: usize = 8;

/// Dropping it deletes the folder.
pub(super) struct Folder {
    path: PathBuf,
    /// The files in memory, and the lock that shows that the folder is in use.
    open: Vec<File>,
}

impl Folder {
    pub(super) fn new() -> io::Result<Self> {
        let path = Path::new(PARENT).join(format!("{PREFIX}{}", uuid::Uuid::new_v4()));
        DirBuilder::new().mode(0o700).create(&path).map_err(|error| {
            io::Error::new(error.kind(), format!("cannot make a folder in {PARENT}: {error}"))
        })?;
        let mut folder = Self { path, open: Vec::new() };
        folder.open.push(lock(&folder.path)?);
        Ok(folder)
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Adds a file, and returns its path.
    pub(super) fn add(&mut self, name: &str, argument: Argument<'_>) -> io::Result<PathBuf> {
        let link = self.path.join(name);
        if let Argument::File(path) = argument {
            return symlink(path, &link).map(|()| link);
        }
        let mut file = File::from(memfd_create(name, MemfdFlags::CLOEXEC)?);
        if let Argument::Input(write) = argument {
            write(&mut file)?;
        }
        // Through this path, the program and its children need not inherit a descriptor.
        symlink(format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd()), &link)?;
        self.open.push(file);
        Ok(link)
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
    }
}

fn lock(folder: &Path) -> io::Result<File> {
    let folder = open_at_once(folder)?;
    flock(&folder, FlockOperation::NonBlockingLockExclusive)?;
    Ok(folder)
}

/// Does not wait for the writer of a named pipe.
fn open_at_once(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open(path)
}

/// Reads what a program has written. What is no readable file counts as empty. `None` if the file
/// is too large.
pub(super) fn read(path: &Path, bytes_max: u64) -> Option<Zeroizing<Vec<u8>>> {
    let bytes = path.metadata().ok().filter(fs::Metadata::is_file).map_or(0, |about| about.len());
    let mut content = Zeroizing::new(vec![0; (bytes <= bytes_max).then_some(bytes)? as usize]);
    if open_at_once(path).and_then(|mut file| file.read_exact(&mut content)).is_err() {
        content.clear();
    }
    Some(content)
}

/// The memory that the files of a run take.
pub(super) fn bytes_in(folder: &Path) -> u64 {
    bytes_below(folder, DEPTH_MAX)
}

fn bytes_below(folder: &Path, depth: usize) -> u64 {
    let bytes = |entry: fs::DirEntry| {
        let path = entry.path();
        let is_in_memory = fs::read_link(&path).is_ok_and(|target| target.starts_with("/proc"));
        let about = if is_in_memory { path.metadata() } else { entry.metadata() }.ok()?;
        Some(match about.is_dir() {
            true => bytes_below(&path, depth.checked_sub(1).filter(|_| !is_in_memory)?),
            false => about.blocks() * 512,
        })
    };
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(bytes).sum()
}

/// Checks that runs can have a folder. Deletes those that were left by a worker that was killed
/// together with its supervisors.
pub fn prepare() -> io::Result<()> {
    drop(Folder::new()?);
    // After a quick restart, the folders of the killed worker are still too young.
    std::thread::Builder::new().name("programs".to_owned()).spawn(|| {
        std::thread::sleep(ABANDONED_AFTER + Duration::from_secs(1));
        let _ = delete_abandoned();
    })?;
    delete_abandoned()
}

fn delete_abandoned() -> io::Result<()> {
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(PARENT)?.flatten() {
        let is_old = |about: &fs::Metadata| {
            about.modified().is_ok_and(|at| at.elapsed().is_ok_and(|age| age > ABANDONED_AFTER))
        };
        let is_abandoned = entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.metadata().is_ok_and(|metadata| {
                metadata.is_dir() && metadata.uid() == user && is_old(&metadata)
            })
            && lock(&entry.path()).is_ok();
        if is_abandoned {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
    Ok(())
}

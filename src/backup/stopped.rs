//! Takes a backup from the files of a stopped coordinator, and changes none of them.

use super::check::check_data_key;
use super::container::{BackupError, KeysIncluded, Manifest, io_error};
use super::inventory::Inventory;
use super::write::{Listed, OnLoss, Sources, write};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zkpnet_ledger::LogIndex;
use zkpnet_raft::salvage;
use zkpnet_store::Store;
use zkpnet_store::bucket::{Bucket, Note};

/// Length of a data key's fingerprint in hexadecimal digits.
const PRINT_DIGITS: usize = 64;

/// The files of a stopped coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoppedNode {
    /// Its `raft.data_dir`.
    pub raft_dir: PathBuf,
    /// Its `storage.keys_dir`, which also has the files of large inputs. `None` if it is lost.
    pub keys_dir: Option<PathBuf>,
    pub keys: KeysIncluded,
}

/// Where a backup is written.
pub enum Destination<'a> {
    File(&'a Path),
    /// A stream, and its name in errors.
    Stream(&'a mut dyn Write, &'a Path),
}

/// Writes a backup of a stopped node. It copies the node's files to `work`, a folder that must not
/// exist yet. The caller has to clean up that and the destination. Also returns the newest entry
/// that the node had recorded as committed. Blocks.
///
/// Under earlier rules, only the data key in `key_file` tells which inputs are required. A node
/// that keeps its files in a bucket needs that `bucket`.
///
/// # Errors
/// If a node uses the files, or they are damaged, or a required blob is missing.
pub fn take_from_stopped(
    node: &StoppedNode,
    destination: Destination<'_>,
    work: &Path,
    key_file: Option<&Path>,
    bucket: Option<&Bucket>,
    on_loss: OnLoss,
) -> Result<(Manifest, Option<LogIndex>), BackupError> {
    let print = stored_print(&node.raft_dir.join("data-key.id"))?;
    let data_key = key_file.map(|file| check_data_key(file, &print)).transpose()?;
    let is_noted = Note::in_folder(&node.raft_dir).check(bucket.map(Bucket::url));
    let advice = |reason| format!("name the coordinator's settings with --config: {reason}");
    let is_noted = is_noted.map_err(advice).map_err(BackupError::Incomplete)?;
    zkpnet_system::create_private_folder(work).map_err(io_error("creating", work))?;
    let salvaged = salvage(&node.raft_dir, work)?;
    let store = node.keys_dir.as_ref().map(open_keys).transpose()?;
    let inventory = Inventory::from_image(&salvaged.image, data_key.as_ref(), node.keys)?;
    let prefix =
        bucket.filter(|_| is_noted).map(|bucket| bucket.prefix_of(&salvaged.image.cluster()));
    let bucket = prefix
        .map(|prefix| Listed::from_prefix(prefix, Arc::new(drop)))
        .transpose()
        .map_err(BackupError::Incomplete)?;
    let sources = Sources {
        bucket: bucket.as_ref(),
        image: &salvaged.image,
        inventory: &inventory,
        store: store.as_ref(),
        fetch: &|_| Err("it is missing or damaged in this coordinator's folder".to_owned()),
        on_loss,
        data_key_print: print,
    };
    let manifest = match destination {
        Destination::File(part) => write_file(part, &sources)?,
        Destination::Stream(out, name) => write(out, name, &sources)?,
    };
    Ok((manifest, salvaged.committed))
}

fn write_file(part: &Path, sources: &Sources<'_>) -> Result<Manifest, BackupError> {
    let mut out = BufWriter::new(create(part)?);
    let manifest = write(&mut out, part, sources)?;
    let file = out.into_inner().map_err(|error| io_error("writing", part)(error.into_error()))?;
    zkpnet_system::sync_output(&file).map_err(io_error("syncing", part))?;
    Ok(manifest)
}

fn open_keys(folder: &PathBuf) -> Result<Store, BackupError> {
    // `Store::in_keys_dir` creates a missing folder, but here a missing folder means a wrong path.
    fs::read_dir(folder).map_err(io_error("reading", folder))?;
    Store::in_keys_dir(folder).map_err(|error| io_error("reading", folder)(io::Error::other(error)))
}

fn stored_print(path: &Path) -> Result<String, BackupError> {
    let text =
        fs::read_to_string(path).map_err(|_| BackupError::NoPrint { path: path.to_owned() })?;
    let print = text.trim();
    if print.len() == PRINT_DIGITS && print.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(print.to_owned());
    }
    Err(BackupError::NoPrint { path: path.to_owned() })
}

/// Creates a file that only its owner can read, since a backup contains the tasks of all users.
/// Replaces the file that an interrupted backup left, which others may have open.
///
/// # Errors
/// If the operating system refuses.
pub fn create(path: &Path) -> Result<File, BackupError> {
    if let (Ok(target), Ok(false)) = (path.read_link(), path.try_exists()) {
        return create(&path.with_file_name(target));
    }
    let opened = zkpnet_system::create_private(path).or_else(|error| match error.kind() {
        // A link must stay, and so must a pipe or a device.
        io::ErrorKind::AlreadyExists if path.is_file() => {
            zkpnet_system::recreate_private(&path.canonicalize()?)
        }
        io::ErrorKind::AlreadyExists => File::options().write(true).open(path),
        _ => Err(error),
    });
    opened.map_err(io_error("creating", path))
}

//! Restores a backup as the first member of a new cluster. The whole file is checked before
//! anything is written, and so is the data key. Each part that is then written must have the hash
//! from the manifest before a node can start with it.

use super::check::{Checked, check_data_key, examine};
use super::container::{BackupError, KeyEntry, Manifest, PartKind, io_error, open};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use zkpnet_base::system::make_private_folder;
use zkpnet_ledger::{BlobId, Ledger, TaskId, TaskStatus, UsedBlob};
use zkpnet_raft::{ClusterId, Founder, RestorePlan, StartError, state_hash_of};
use zkpnet_sealing::{DataKey, OpenError};
use zkpnet_store::{Holding, SENT_KEY_BYTES_MAX, Store};

/// The target of a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreRequest {
    /// The new member's `raft.data_dir`. It must be empty or not exist.
    pub raft_dir: PathBuf,
    /// Its `storage.keys_dir`. It may already hold keys.
    pub keys_dir: PathBuf,
    /// Its data key. Only the one that encrypted the backup's inputs restores them.
    pub key_file: PathBuf,
    pub founder: Founder,
}

/// What a restore does if the node lacks a data key of the backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnOtherKey {
    Fail,
    /// It gives up what that key has encrypted. Without a key file, it creates one.
    LoseEncrypted,
}

/// What a restored cluster lacks.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    /// The blobs that are neither in the backup nor in the folder, although they should be. The
    /// first leader fails the tasks that need them.
    pub blobs: Vec<UsedBlob>,
    /// The open tasks whose inputs the node's data key does not open. They will fail.
    pub open_tasks: u64,
    /// The webhooks with a secret that it does not open.
    pub webhooks: usize,
}

/// The result of a restore.
#[derive(Clone, Debug)]
pub struct Restored {
    pub manifest: Manifest,
    /// The id of the new cluster.
    pub cluster: String,
    /// Number of tasks by status.
    pub tasks: BTreeMap<TaskStatus, u64>,
    /// Keys that are neither in the backup nor in the folder of keys. Tasks of their circuits wait
    /// until these keys are there.
    pub missing: Vec<KeyEntry>,
    pub losses: Losses,
}

/// Restores a backup. Blocks while the backup is read twice, and its ledger is written twice.
///
/// # Errors
/// If the file is not a complete backup, the data key is not the correct one, or the folder is not
/// empty. The next attempt removes what a failed one left behind.
pub fn restore(
    path: &Path,
    request: &RestoreRequest,
    on_other_key: OnOtherKey,
) -> Result<Restored, BackupError> {
    // What is wrong with the key is reported after what is wrong with the backup.
    let checked = examine(path, DataKey::load(&request.key_file).ok().flatten().as_ref())?;
    let Checked { manifest, ledger, lost, missing, .. } = checked;
    if on_other_key == OnOtherKey::Fail {
        check_data_key(&request.key_file, &manifest.data_key_print)?;
    }
    check_state_hash(path, &ledger, &manifest)?;
    let begun = RestorePlan::begin(&request.raft_dir)?;
    let data_key = DataKey::load_or_create(&request.key_file)?;
    make_private_folder(&request.keys_dir).map_err(io_error("creating", &request.keys_dir))?;
    let store = Store::in_keys_dir(&request.keys_dir)
        .map_err(|error| io_error("opening", &request.keys_dir)(io::Error::other(error)))?;
    let is_sealed_otherwise = |task: TaskId, sealed: &[u8]| {
        on_other_key == OnOtherKey::LoseEncrypted
            && data_key.open(task, sealed).is_err_and(|error| error == OpenError::UnknownKey)
    };
    // A sealed secret names its key, so any task's id shows whether that key is known.
    let is_unknown = |sealed: &[u8]| is_sealed_otherwise(TaskId(Default::default()), sealed);
    let webhooks = ledger.webhooks();
    let webhooks = webhooks
        .filter(|webhook| webhook.secrets.iter().any(|secret| is_unknown(&secret.sealed)))
        .count();
    let mut open_tasks = 0;
    let mut is_lost = |task: TaskId, sealed: &[u8]| {
        let is_lost = is_sealed_otherwise(task, sealed);
        open_tasks += u64::from(is_lost && ledger.task(task).is_some_and(|task| task.is_open()));
        is_lost
    };
    let mut write_ledger =
        |image: &mut dyn Read| begun.write(image, &request.founder, &mut is_lost);
    let cluster = unpack(path, &manifest, request, &store, &mut write_ledger)?;
    let mut lost = [lost, missing].concat();
    lost.retain(|blob| !store.has_sound(blob.id));
    let listed = store.list_as_lost(&cluster, &lost);
    listed.map_err(|error| io_error("writing", &request.keys_dir)(io::Error::other(error)))?;
    bind_data_key(&request.raft_dir.join("data-key.id"), &data_key.key_fingerprint())?;
    begun.finish()?;
    let is_missing = |key: &&KeyEntry| {
        let id = BlobId::key_of(&key.circuit, key.digest);
        !matches!(store.holding(id), Holding::Here(_))
            && lost.iter().all(|blob| blob.id.digest != id.digest)
    };
    let missing = manifest.keys.iter().filter(is_missing).cloned().collect();
    let losses = Losses { blobs: lost, open_tasks, webhooks };
    Ok(Restored { cluster, tasks: tasks_of(&ledger), missing, manifest, losses })
}

/// The stored records have the manifest's hash. This checks that the ledger built from them has it
/// too. A ledger that has applied no command stores no record, but has one in memory.
fn check_state_hash(path: &Path, ledger: &Ledger, manifest: &Manifest) -> Result<(), BackupError> {
    let found = state_hash_of(ledger)?;
    if manifest.records == 0 || hex::encode(found.0) == manifest.state_hash {
        return Ok(());
    }
    Err(BackupError::other_state(path, found, &manifest.state_hash))
}

/// Writes the ledger and the blobs of a checked backup. Returns the id of the new cluster.
fn unpack(
    path: &Path,
    manifest: &Manifest,
    request: &RestoreRequest,
    store: &Store,
    write_ledger: &mut dyn FnMut(&mut dyn Read) -> Result<ClusterId, StartError>,
) -> Result<String, BackupError> {
    let mut container = open(path)?;
    let mut cluster = None;
    let mut keys = manifest.keys.iter().filter(|key| key.included);
    for checked in &manifest.parts {
        let mut part = container.next_part()?;
        match part.kind() {
            PartKind::Ledger => {
                let made = write_ledger(&mut part);
                cluster = Some(made.map_err(|error| part.failure_or(error))?);
            }
            PartKind::Key => {
                if let Some(key) = keys.next() {
                    let mut sent = Vec::new();
                    let read = (&mut part).take(SENT_KEY_BYTES_MAX).read_to_end(&mut sent);
                    read.map_err(|error| part.failure_or(io_error("reading", path)(error)))?;
                    let stored = store.accept_key(&key.digest, &sent);
                    stored.map_err(|source| BackupError::Key {
                        circuit: key.circuit.clone(),
                        source,
                    })?;
                }
            }
            PartKind::File => {
                if let Some(key) = keys.next() {
                    let stored = store.put(&mut part);
                    stored.map_err(|source| {
                        let circuit = key.circuit.clone();
                        let source = source.into();
                        part.failure_or(BackupError::Key { circuit, source })
                    })?;
                }
            }
            PartKind::Input => {
                let stored = store.put(&mut part);
                let failed = io_error("writing", &request.keys_dir);
                stored.map_err(|error| part.failure_or(failed(io::Error::other(error))))?;
            }
            PartKind::Manifest => {}
        }
        if part.end()? != *checked {
            return Err(BackupError::damaged(path, "it has changed since it was checked"));
        }
    }
    let cluster = cluster.ok_or_else(|| BackupError::damaged(path, "it has no ledger"))?;
    Ok(cluster.to_string())
}

/// Records the fingerprint of the data key in the new storage, as a normal first start does.
fn bind_data_key(path: &Path, print: &str) -> Result<(), BackupError> {
    let mut file = File::create(path).map_err(io_error("writing", path))?;
    file.write_all(print.as_bytes()).map_err(io_error("writing", path))?;
    file.sync_all().map_err(io_error("syncing", path))
}

/// The number of tasks in each status that has any.
fn tasks_of(ledger: &Ledger) -> BTreeMap<TaskStatus, u64> {
    let counts = TaskStatus::ALL.into_iter().map(|status| (status, ledger.count(status)));
    counts.filter(|(_, count)| *count > 0).collect()
}

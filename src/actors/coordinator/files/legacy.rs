//! Stored blobs that the ledger has no record of. The digest of such an input is only in its task's
//! sealed bytes, and a tenant's claim to an upload is a file.
//!
//! The leader notes all this in the ledger, once. Until then, every coordinator opens the sealed
//! inputs to learn what it needs.

use super::blobs::{Blobs, staging};
use super::errors::{BlobError, TransferError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zeroize::Zeroizing;
use zkpnet_ledger::{
    BlobCommand, BlobId, BlobKind, BodyKey, Digest, Ledger, Need, NeededBlob, Purpose, Staging,
    Task, TaskId, TaskState, TenantId,
};
use zkpnet_proof::circom::POINTS_HEAD;
use zkpnet_sealing::{InputFile, OpenError};
use zkpnet_store::{FileError, Holding, Listing, Name, Store};

/// How many blobs one command notes.
const NOTES_MAX: usize = 256;
/// How long the input of a failed task stays, so that the task can be submitted again.
const FAILED_KEPT_MS: u64 = 24 * 3_600_000;

/// This names no file. It is staged for a day from when the ledger begins to record blobs.
/// Meanwhile no member deletes the files of circuits, of which the leader may not have known.
pub(super) const FIRST_DAY: Staging = staging(Purpose::Found, TenantId::DEFAULT, Digest::ZERO, 0);

/// The files that the store had when this process started. They may belong to another ledger,
/// unlike those that it has received. If they are not known, any file counts as one of them.
#[derive(Clone, Default)]
pub(super) struct FilesAtStart(Option<Arc<BTreeSet<Digest>>>);

impl FilesAtStart {
    fn from_store(store: &Store) -> Self {
        let digests = |listing: Listing| {
            listing.entries.iter().filter_map(|entry| entry.name.digest()).collect()
        };
        Self(store.list().ok().map(digests).map(Arc::new))
    }

    fn has(&self, file: Digest) -> bool {
        self.0.as_ref().is_none_or(|files| files.contains(&file))
    }
}

impl Blobs {
    /// The blobs that this node's copy of the ledger needs, each with its strongest need. This
    /// includes inputs that were stored under earlier rules.
    ///
    /// # Errors
    /// Fails if the input of such a task cannot be opened, so that the list would be incomplete.
    pub(crate) async fn needed(&self) -> Result<BTreeMap<Digest, NeededBlob>, BlobError> {
        let (needed, error) = self.needed_as_far_as_known().await;
        error.map_or(Ok(needed), Err)
    }

    /// Also returns the first reason why the list is incomplete.
    pub(super) async fn needed_as_far_as_known(
        &self,
    ) -> (BTreeMap<Digest, NeededBlob>, Option<BlobError>) {
        let (hidden, error) = self.open_hidden().await;
        let hidden = hidden.into_iter().map(|(_, blob)| {
            let need =
                if blob.key.purpose == Purpose::Input { Need::Required } else { Need::Spare };
            NeededBlob { id: BlobId::file(blob.key.digest), bytes: Some(blob.bytes), need }
        });
        let recorded: Vec<_> = self.raft.with_ledger(|ledger| ledger.needed_blobs().collect());
        let mut needed = BTreeMap::new();
        for blob in recorded.into_iter().chain(hidden) {
            let known: &mut NeededBlob = needed.entry(blob.id.digest).or_insert(blob);
            if blob.need > known.need {
                *known = blob;
            }
        }
        (needed, error)
    }

    /// The inputs that only the sealed bytes of their tasks name. That of a failed task has the
    /// purpose [`Purpose::FailedInput`]. Each task is opened once.
    pub(crate) async fn hidden_inputs(&self) -> Result<Vec<(TaskId, Staging)>, BlobError> {
        let (inputs, error) = self.open_hidden().await;
        error.map_or(Ok(inputs), Err)
    }

    async fn open_hidden(&self) -> (Vec<(TaskId, Staging)>, Option<BlobError>) {
        let tasks: BTreeMap<TaskId, (TenantId, Purpose)> = self.raft.with_ledger(|ledger| {
            let may_hide = |task: &&Task| {
                task.input_bytes <= InputFile::SEALED_REFERENCE_BYTES_MAX && is_needed(ledger, task)
            };
            let purpose =
                |task: &Task| if task.is_open() { Purpose::Input } else { Purpose::FailedInput };
            let tasks = ledger.tasks_with_unknown_inputs().filter(may_hide);
            tasks.map(|task| (task.id, (task.tenant, purpose(task)))).collect()
        });
        self.hidden.lock().retain(|task, _| tasks.contains_key(task));
        let mut inputs = Vec::new();
        let mut first_error = None;
        for (task, (tenant, purpose)) in tasks {
            let known = self.hidden.lock().get(&task).copied();
            let found = match known {
                Some(known) => known.map(|blob| blob.key.digest),
                None => match self.open_reference(task, purpose).await {
                    Ok(found) => found,
                    Err(error) => {
                        first_error.get_or_insert(error);
                        continue;
                    }
                },
            };
            // A file that was missing may have arrived.
            let bytes = known.flatten().map(|blob| blob.bytes).filter(|bytes| *bytes > 0);
            let blob = found.map(|digest| {
                let bytes = bytes.unwrap_or_else(|| bytes_here(self.peers.store(), digest));
                staging(purpose, tenant, digest, bytes)
            });
            self.hidden.lock().insert(task, blob);
            inputs.extend(blob.map(|blob| (task, blob)));
        }
        (inputs, first_error)
    }

    async fn open_reference(
        &self,
        task: TaskId,
        purpose: Purpose,
    ) -> Result<Option<Digest>, BlobError> {
        let data_key = self.data_key.as_ref().ok_or(TransferError::NoDataKey)?;
        let sealed = self.raft.body(BodyKey::Input(task)).await?;
        match sealed.map(|sealed| data_key.hidden_input(task, &sealed)) {
            // Only open tasks are sealed again when the data key is replaced.
            Some(Err(error @ OpenError::UnknownKey)) if purpose == Purpose::Input => {
                Err(BlobError::InputOfTask(task, error))
            }
            found => Ok(found.and_then(Result::ok).flatten()),
        }
    }

    /// Decrypts an input that was stored under earlier rules.
    pub(crate) async fn read_input(
        &self,
        file: InputFile,
    ) -> Result<Zeroizing<Vec<u8>>, BlobError> {
        let pin = self.peers.open(BlobId::file(*file.digest())).await?;
        let read = move || {
            let failed = |source| FileError::Io { operation: "read", path: pin.path(), source };
            let content = std::fs::File::open(pin.path()).map_err(failed)?;
            let bytes = content.metadata().map_err(failed)?.len();
            Ok(file.read(content, bytes)?)
        };
        self.peers.pool().run(read).await?
    }

    /// Lists the store. Call it before this process accepts any file.
    pub(super) async fn files_at_start(&self) -> FilesAtStart {
        if self.raft.with_ledger(Ledger::knows_all_blobs) {
            return FilesAtStart::default();
        }
        self.peers.with_store(FilesAtStart::from_store).await.unwrap_or_default()
    }

    /// Notes in the ledger every blob that it has no record of. Only the leader can.
    pub(super) async fn note_earlier(&self, inherited: FilesAtStart) -> Result<(), BlobError> {
        let note = async |inputs, keys, others| {
            let note = BlobCommand::Note { inputs, keys, others, at: self.raft.now() };
            self.propose(note).await
        };
        note(Vec::new(), Vec::new(), vec![FIRST_DAY]).await?;
        let mut inputs = self.hidden_inputs().await?;
        for (_, blob) in inputs.iter_mut().filter(|(_, blob)| blob.bytes == 0) {
            blob.bytes = self.peers.size_of(blob.key.digest).await.unwrap_or(0);
        }
        for inputs in inputs.chunks(NOTES_MAX) {
            note(inputs.to_vec(), Vec::new(), Vec::new()).await?;
        }
        let needed = self.needed().await?;
        let mut keys = Vec::new();
        for key in
            needed.values().filter(|blob| blob.bytes.is_none() && blob.id.kind == BlobKind::File)
        {
            keys.extend(
                self.peers.size_of(key.id.digest).await.map(|bytes| (key.id.digest, bytes)),
            );
        }
        for keys in keys.chunks(NOTES_MAX) {
            note(Vec::new(), keys.to_vec(), Vec::new()).await?;
        }
        let found = self.peers.with_store(move |store| {
            unnamed(store, &inherited, |digest| needed.contains_key(digest))
        });
        let mut found = found.await??;
        let files: Vec<Digest> = found.iter().map(|blob| blob.key.digest).collect();
        let ended = self.inputs_of_ended_tasks(files).await?;
        // A submission may have ended since the ledger was read. Its input must not stay for a day.
        let needed = self.needed().await?;
        let is_known = |digest| ended.contains(&digest) || needed.contains_key(&digest);
        found.retain(|blob| !is_known(blob.key.digest));
        for others in found.chunks(NOTES_MAX) {
            note(Vec::new(), Vec::new(), others.to_vec()).await?;
        }
        self.propose(BlobCommand::Complete).await
    }

    /// Those of the files that are inputs of tasks which no longer need them. An input begins with
    /// the id of its task. Under earlier rules, the end of that task is the file's release.
    pub(super) async fn inputs_of_ended_tasks(
        &self,
        files: Vec<Digest>,
    ) -> Result<BTreeSet<Digest>, BlobError> {
        let inputs = self.tasks_of_inputs(files).await?;
        Ok(self.raft.with_ledger(|ledger| {
            let has_ended = |task| ledger.task(task).is_some_and(|task| !is_needed(ledger, task));
            inputs
                .into_iter()
                .filter(|(_, task)| has_ended(*task))
                .map(|(digest, _)| digest)
                .collect()
        }))
    }

    /// Those of the files that cannot be files of circuits: inputs and prepared points.
    pub(super) async fn inputs_and_points(
        &self,
        files: Vec<Digest>,
    ) -> Result<BTreeSet<Digest>, BlobError> {
        let read_heads = move |store: &Store| {
            files.into_iter().filter(|digest| is_input_or_points(store, *digest)).collect()
        };
        self.peers.with_store(read_heads).await.map_err(BlobError::from)
    }

    /// Those of the files that are inputs, each with the task for which it was written.
    async fn tasks_of_inputs(
        &self,
        files: Vec<Digest>,
    ) -> Result<BTreeMap<Digest, TaskId>, BlobError> {
        let read_heads = move |store: &Store| {
            let task_of = |digest: Digest| {
                let (head, _) = store.read(&digest, 0, InputFile::HEAD_BYTES).ok()?;
                Some((digest, InputFile::task_of(&head)?))
            };
            files.into_iter().filter_map(task_of).collect()
        };
        self.peers.with_store(read_heads).await.map_err(BlobError::from)
    }
}

/// Whether a task is open, or has failed so recently that it can be submitted again.
pub(crate) fn is_needed(ledger: &Ledger, task: &Task) -> bool {
    match task.state {
        TaskState::Failed { at, .. } => at.plus(FAILED_KEPT_MS) > ledger.now(),
        _ => task.is_open(),
    }
}

fn bytes_here(store: &Store, digest: Digest) -> u64 {
    match store.holding(BlobId::file(digest)) {
        Holding::Here(bytes) => bytes,
        Holding::Missing | Holding::Damaged => 0,
    }
}

fn is_input_or_points(store: &Store, file: Digest) -> bool {
    let head = store.read(&file, 0, InputFile::HEAD_BYTES.max(POINTS_HEAD.len()));
    head.is_ok_and(|(head, _)| {
        InputFile::task_of(&head).is_some() || head.starts_with(&POINTS_HEAD)
    })
}

/// The complete files that the ledger does not name. They are kept for a day: a client may be about
/// to add a circuit with them, or the ledger may be the wrong one for this folder.
///
/// Neither holds for inputs and points that came while this process ran. They were released, or
/// a pin protects them until the ledger names them.
fn unnamed(
    store: &Store,
    inherited: &FilesAtStart,
    is_named: impl Fn(&Digest) -> bool,
) -> Result<Vec<Staging>, BlobError> {
    let mut found = Vec::new();
    for entry in store.list()?.entries {
        let Name::Complete(file) = entry.name else { continue };
        if is_named(&file) || !inherited.has(file) && is_input_or_points(store, file) {
            continue;
        }
        let (purpose, tenant, digest) = match store.read_claim(file) {
            Some((_, upload)) if is_named(&upload) => continue,
            Some((tenant, upload)) => (Purpose::Uploaded, tenant, upload),
            None => (Purpose::Found, TenantId::DEFAULT, file),
        };
        let bytes = bytes_here(store, digest);
        found.extend((bytes > 0).then(|| staging(purpose, tenant, digest, bytes)));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inputs_and_points_are_kept_for_a_day_only_if_they_may_belong_to_another_ledger() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::at(folder.path());
        let put_each_kind = |filler: u8| {
            [b"zkpnet input 1\r\n".as_slice(), &POINTS_HEAD, b"r1cs"]
                .map(|head| store.put(&mut [head, &[filler; 64]].concat().as_slice()).unwrap())
        };
        let old = put_each_kind(1);
        let inherited = FilesAtStart::from_store(&store);
        let [input, points, upload] = put_each_kind(2);
        let kept = |inherited: &FilesAtStart| -> BTreeSet<Digest> {
            unnamed(&store, inherited, |_| false)
                .unwrap()
                .iter()
                .map(|blob| blob.key.digest)
                .collect()
        };
        assert_eq!(kept(&inherited), old.into_iter().chain([upload]).collect());
        assert!(kept(&FilesAtStart::default()).is_superset(&[input, points].into()));
    }
}

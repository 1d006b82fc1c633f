//! Checks a whole backup: the hash of every part, the ledger with its state hash and its rules, and
//! the digest of every blob. The backup must also have every input that its ledger requires. The
//! check uses no network and writes nothing.

use super::container::{
    BackupError, ContainerReader, Manifest, PartDigest, PartKind, io_error, open, read_manifest,
};
use super::inventory::may_hide_input;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::Path;
use zkpnet_ledger::{BlobId, Digest, Ledger, Need, TaskId, UsedBlob};
use zkpnet_raft::{ImageSummary, read_image};
use zkpnet_sealing::{DataKey, InputFile};
use zkpnet_store::{digest_of_sent_key, sha256};

/// A backup whose parts are undamaged.
pub struct Checked {
    pub manifest: Manifest,
    pub(super) ledger: Ledger,
    /// The blobs that it lacks because an operator has accepted their loss.
    pub lost: Vec<UsedBlob>,
    /// The other required blobs that it lacks, or has with another content.
    pub(super) missing: Vec<UsedBlob>,
    /// How many open tasks may have a large input that only the data key reveals.
    pub unchecked_tasks: usize,
}

/// For each task whose sealed input was opened, the blob that it refers to.
type Opened = BTreeMap<TaskId, Option<Digest>>;

/// Checks a whole file. Blocks while it is read. Under earlier rules, only the data key in
/// `key_file` tells which inputs are required.
///
/// # Errors
/// If the file is no backup, has another format, is cut short, is damaged, or is incomplete.
pub fn check(path: &Path, key_file: Option<&Path>) -> Result<Checked, BackupError> {
    check_container(open(path)?, path, key_file)
}

/// Like [`check`], for a stream. Errors use `name` for it.
pub fn check_stream(
    stream: &mut dyn Read,
    name: &Path,
    key_file: Option<&Path>,
) -> Result<Checked, BackupError> {
    check_container(ContainerReader::open(stream, name)?, name, key_file)
}

fn check_container(
    container: ContainerReader<impl Read>,
    path: &Path,
    key_file: Option<&Path>,
) -> Result<Checked, BackupError> {
    let data_key = key_file.map(DataKey::load).transpose()?.flatten();
    let checked = examine_container(container, path, data_key.as_ref())?;
    if let Some(file) = key_file {
        check_data_key(file, &checked.manifest.data_key_print)?;
    }
    if checked.missing.is_empty() {
        return Ok(checked);
    }
    Err(BackupError::Incomplete(format!(
        "{} is incomplete: it has no sound copy of {}. Take another backup. A restore of this one \
         fails the tasks that need these files",
        path.display(),
        UsedBlob::in_words(&checked.missing)
    )))
}

/// Reads a whole file. One that only lacks blobs is no error here.
pub(super) fn examine(path: &Path, data_key: Option<&DataKey>) -> Result<Checked, BackupError> {
    examine_container(open(path)?, path, data_key)
}

fn examine_container(
    mut container: ContainerReader<impl Read>,
    path: &Path,
    data_key: Option<&DataKey>,
) -> Result<Checked, BackupError> {
    let mut parts = Vec::new();
    let mut keys = Vec::new();
    let mut ledger = None;
    let mut inputs = BTreeSet::new();
    let mut opened = Opened::new();
    let mut open_input = |task: TaskId, sealed: &[u8]| {
        let may_hide = sealed.len() <= InputFile::SEALED_REFERENCE_BYTES_MAX as usize;
        let key = data_key.filter(|_| may_hide);
        opened.extend(key.and_then(|key| Some((task, key.hidden_input(task, sealed).ok()?))));
    };
    let (manifest, listed) = loop {
        let mut part = container.next_part()?;
        let content = match part.kind() {
            PartKind::Ledger => read_image(&mut part, path, &mut open_input)
                .map(|image| ledger = Some(image))
                .map_err(BackupError::from),
            PartKind::Key => digest_of_sent_key(&mut part)
                .map(|digest| keys.push(digest))
                .map_err(|reason| BackupError::damaged(path, format!("a key in it {reason}"))),
            PartKind::File => read_file(&mut part, path).map(|digest| keys.push(digest)),
            PartKind::Input => read_file(&mut part, path).map(|digest| inputs.extend([digest])),
            PartKind::Manifest => break read_manifest(part, path)?,
        };
        // A changed byte can look like any other fault of the content, so the hash comes first.
        parts.push(part.end()?);
        content?;
    };
    container.end()?;
    let Some((image, ledger)) = ledger else {
        return Err(BackupError::damaged(path, "it has no ledger"));
    };
    agree(path, &manifest, &parts, &image, &keys)?;
    let listed: BTreeSet<Digest> = listed.iter().copied().collect();
    // The manifest says which files of circuits were left out on purpose.
    let mut has = inputs;
    has.extend(manifest.keys.iter().map(|key| key.digest));
    let (mut lacking, unchecked_tasks) = required(&ledger, &opened);
    lacking.retain(|blob| listed.contains(&blob.id.digest) || !has.contains(&blob.id.digest));
    let (mut lost, missing): (Vec<_>, Vec<_>) =
        lacking.into_iter().partition(|blob| listed.contains(&blob.id.digest));
    lost.extend(UsedBlob::lost(&ledger));
    Ok(Checked { manifest, ledger, lost, missing, unchecked_tasks })
}

/// The blobs that the ledger requires, and the number of tasks for which that is unknown.
fn required(ledger: &Ledger, opened: &Opened) -> (Vec<UsedBlob>, usize) {
    let needed = ledger.needed_blobs().filter(|blob| blob.need == Need::Required);
    let needed: BTreeSet<Digest> = needed.map(|blob| blob.id.digest).collect();
    let mut required = UsedBlob::among(ledger, |digest| needed.contains(&digest));
    let mut unknown = 0;
    for task in
        ledger.tasks_with_unknown_inputs().filter(|task| task.is_open() && may_hide_input(task))
    {
        match opened.get(&task.id) {
            Some(digest) => required.extend(digest.map(|digest| UsedBlob {
                id: BlobId::file(digest),
                circuit: task.circuit.clone(),
                task: Some(task.id),
            })),
            None => unknown += 1,
        }
    }
    (required, unknown)
}

/// Loads a data key, which must include all keys with the fingerprints in `expected`. Never creates
/// one, since a new key could not decrypt anything.
pub(super) fn check_data_key(path: &Path, expected: &str) -> Result<DataKey, BackupError> {
    let Some(key) = DataKey::load(path)? else {
        let expected = expected.to_owned();
        return Err(BackupError::NoDataKey { path: path.to_owned(), expected });
    };
    let missing = expected.split(',').find(|print| !key.has(print));
    match missing {
        None => Ok(key),
        Some(missing) => Err(BackupError::OtherDataKey {
            path: path.to_owned(),
            found: key.key_fingerprint(),
            expected: missing.to_owned(),
        }),
    }
}

/// Reads a user's file to its end, and returns its digest.
fn read_file(part: &mut impl Read, path: &Path) -> Result<Digest, BackupError> {
    sha256(part).map_err(io_error("reading", path))
}

/// Checks that the manifest matches the parts.
fn agree(
    path: &Path,
    manifest: &Manifest,
    parts: &[PartDigest],
    image: &ImageSummary,
    keys: &[Digest],
) -> Result<(), BackupError> {
    if manifest.parts != parts {
        return Err(BackupError::damaged(path, "its parts are not those that its manifest names"));
    }
    if manifest.state_hash != image.state_hash.to_string() {
        return Err(BackupError::other_state(path, image.state_hash, &manifest.state_hash));
    }
    let applied = (image.applied.index.0, image.applied.term.0);
    if (manifest.applied_index, manifest.applied_term) != applied
        || (manifest.records, manifest.bodies) != (image.records, image.bodies)
    {
        return Err(BackupError::damaged(
            path,
            "its ledger is not the one that its manifest describes",
        ));
    }
    let named: Vec<Digest> = manifest.keys.iter().map(|key| key.digest).collect();
    let wanted: Vec<Digest> = image.circuits.iter().map(|(_, digest)| Digest(digest.0)).collect();
    let included: Vec<Digest> =
        manifest.keys.iter().filter(|key| key.included).map(|key| key.digest).collect();
    if named != wanted || included != keys {
        return Err(BackupError::damaged(path, "its keys are not those that its ledger names"));
    }
    Ok(())
}

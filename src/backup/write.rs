//! Writes a backup: the ledger, its blobs, and the manifest. Each blob is checked against its
//! digest.

use super::container::{
    BackupError, FORMAT, KeyEntry, Manifest, PartDigest, PartKind, PartWriter, io_error,
    write_head, write_manifest,
};
use super::inventory::Inventory;
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use zkpnet_ledger::{BlobId, BlobKind, CircuitId, Digest, UsedBlob};
use zkpnet_raft::LedgerImage;
use zkpnet_store::bucket::{BucketError, Prefix};
use zkpnet_store::{Name, Store};

/// Maximum number of bytes of a blob in memory.
const BLOB_CHUNK_BYTES: usize = 4 << 20;

/// What a backup does about a required blob of which there is no sound copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnLoss {
    Fail,
    /// The backup lists it. After a restore, the tasks that need it fail.
    Accept,
}

/// A cluster's bucket, and the blobs that it has.
pub(super) struct Listed {
    prefix: Prefix,
    digests: BTreeSet<Digest>,
    on_damage: OnDamage,
}

/// Is told of an object that does not have its digest.
pub(super) type OnDamage = Arc<dyn Fn(Digest) + Send + Sync>;

impl Listed {
    /// Blocks. The error says that the bucket is unavailable, which is no loss.
    pub(super) fn from_prefix(prefix: Prefix, on_damage: OnDamage) -> Result<Self, String> {
        let list = async {
            prefix.require_marker().await?;
            prefix.list().await
        };
        let objects = prefix.bucket().block_on(list).map_err(|error| unavailable(&error))?;
        Ok(Self { prefix, digests: objects.into_keys().collect(), on_damage })
    }

    /// See [`Prefix::read_whole`].
    fn read(
        &self,
        digest: Digest,
        take: impl FnMut(&[u8]) -> Result<(), BackupError>,
    ) -> Result<bool, BackupError> {
        let is_sound = self.prefix.read_whole(digest, take)?;
        if !is_sound {
            (self.on_damage)(digest);
        }
        Ok(is_sound)
    }

    pub(super) fn has(&self, id: BlobId) -> bool {
        id.kind == BlobKind::File && self.digests.contains(&id.digest)
    }
}

fn unavailable(error: &BucketError) -> String {
    format!("the bucket is unavailable: {error}")
}

impl From<BucketError> for BackupError {
    fn from(error: BucketError) -> Self {
        Self::Incomplete(unavailable(&error))
    }
}

/// Where a blob is read from.
#[derive(Clone, Copy)]
enum Source<'a> {
    Disk(&'a Store),
    Bucket(&'a Listed),
}

/// The sources of a backup.
pub(super) struct Sources<'a> {
    pub(super) image: &'a LedgerImage,
    pub(super) inventory: &'a Inventory,
    /// `None` if the node's folder of keys is lost.
    pub(super) store: Option<&'a Store>,
    /// It has what the folder lacks. Its blobs do not pass through the folder, which may be too
    /// small for them.
    pub(super) bucket: Option<&'a Listed>,
    /// Puts a sound copy of a blob into the store, or says why it cannot. Blocks.
    pub(super) fetch: &'a dyn Fn(BlobId) -> Result<(), String>,
    pub(super) on_loss: OnLoss,
    pub(super) data_key_print: String,
}

impl Sources<'_> {
    /// A sound copy on the disk or in the bucket. Without `checks_first`, an object is checked only
    /// while it is copied, so that it is read once.
    fn at_hand(&self, id: BlobId, checks_first: bool) -> Result<Option<Source<'_>>, BackupError> {
        if let Some(store) = self.store.filter(|store| store.has_sound(id)) {
            return Ok(Some(Source::Disk(store)));
        }
        let Some(bucket) = self.bucket.filter(|bucket| bucket.has(id)) else {
            return Ok(None);
        };
        let is_sound = !checks_first || bucket.read(id.digest, |_| Ok(()))?;
        Ok(is_sound.then_some(Source::Bucket(bucket)))
    }

    fn fetched(&self, id: BlobId) -> Result<Source<'_>, String> {
        let store = self.store.ok_or("there is no folder of keys")?;
        (self.fetch)(id).map(|()| Source::Disk(store))
    }
}

/// Says which blobs keep a backup from being complete, and what to do.
pub(super) fn lacking(blobs: &[UsedBlob], reason: &str) -> String {
    format!(
        "the backup would lack {}: {reason}. If no disk has a copy, --accept-loss takes a backup \
         that lists the loss",
        UsedBlob::in_words(blobs)
    )
}

/// Writes a whole backup to `out`. Errors use `path` as its name. Blocks.
pub(super) fn write(
    out: &mut dyn Write,
    path: &Path,
    sources: &Sources<'_>,
) -> Result<Manifest, BackupError> {
    let failed = || io_error("writing", path);
    write_head(out).map_err(failed())?;
    let mut part = PartWriter::begin(out, PartKind::Ledger).map_err(failed())?;
    let summary = sources.image.write_to(&mut part)?;
    let mut parts = vec![part.end().map_err(failed())?];
    let mut included = BTreeSet::new();
    let mut lost = Vec::new();
    for blob in &sources.inventory.required {
        let kind = match (blob.task, blob.id.kind) {
            (Some(_), _) => PartKind::Input,
            (None, BlobKind::File) => PartKind::File,
            (None, BlobKind::BellmanKey) => PartKind::Key,
        };
        let at_hand = sources.at_hand(blob.id, sources.on_loss == OnLoss::Accept)?;
        match at_hand.map_or_else(|| sources.fetched(blob.id), Ok) {
            Ok(source) => {
                parts.push(copy(out, path, source, kind, blob.id.digest)?);
                included.extend(blob.task.is_none().then_some((&blob.circuit, blob.id.digest)));
            }
            Err(_) if sources.on_loss == OnLoss::Accept => lost.push(blob.id.digest),
            Err(why) => {
                return Err(BackupError::Incomplete(lacking(std::slice::from_ref(blob), &why)));
            }
        }
    }
    for digest in spare(sources).map_err(failed())? {
        if let Some(source) = sources.at_hand(BlobId::file(digest), true)? {
            parts.push(copy(out, path, source, PartKind::Input, digest)?);
        }
    }
    let entry = |(circuit, digest): &(CircuitId, Digest)| KeyEntry {
        circuit: circuit.clone(),
        digest: *digest,
        included: included.contains(&(circuit, *digest)),
    };
    let keys = summary.circuits.iter().map(entry).collect();
    let manifest = Manifest {
        format: FORMAT,
        zkpnet: env!("CARGO_PKG_VERSION").to_owned(),
        cluster: sources.image.cluster().to_string(),
        applied_index: summary.applied.index.0,
        applied_term: summary.applied.term.0,
        state_hash: summary.state_hash.to_string(),
        data_key_print: sources.data_key_print.clone(),
        records: summary.records,
        bodies: summary.bodies,
        keys,
        parts,
    };
    write_manifest(out, &manifest, &lost).map_err(failed())?;
    out.flush().map_err(failed())?;
    Ok(manifest)
}

/// The blobs that no task depends on. They are written as far as there are sound copies.
fn spare(sources: &Sources<'_>) -> io::Result<BTreeSet<Digest>> {
    let inventory = sources.inventory;
    let mut spare = sources.inventory.spare.clone();
    if let Some(store) = sources.store.filter(|_| inventory.has_unknown_inputs) {
        // Any file that nothing names may be such an input.
        for entry in store.list().map_err(io::Error::other)?.entries {
            let Name::Complete(digest) = entry.name else { continue };
            spare.extend((!inventory.named.contains(&digest)).then_some(digest));
        }
    }
    Ok(spare)
}

fn copy(
    out: &mut dyn Write,
    path: &Path,
    source: Source<'_>,
    kind: PartKind,
    digest: Digest,
) -> Result<PartDigest, BackupError> {
    let failed = || io_error("writing", path);
    let mut part = PartWriter::begin(out, kind).map_err(failed())?;
    match source {
        Source::Disk(store) => copy_file(&mut part, store, digest).map_err(failed())?,
        Source::Bucket(bucket) => {
            if !bucket.read(digest, |chunk| part.write_all(chunk).map_err(failed()))? {
                return Err(BackupError::Incomplete(format!(
                    "the file {digest} in the bucket is damaged or gone. Try again after the \
                     cluster has repaired it, or pass --accept-loss"
                )));
            }
        }
    }
    part.end().map_err(failed())
}

fn copy_file(part: &mut dyn Write, store: &Store, digest: Digest) -> io::Result<()> {
    let unreadable = |error| io::Error::other(format!("the file {digest}: {error}"));
    let mut blob = store.outgoing(&digest).map_err(unreadable)?;
    let mut offset = 0;
    loop {
        let (chunk, total) = blob.read(offset, BLOB_CHUNK_BYTES).map_err(unreadable)?;
        part.write_all(&chunk)?;
        offset += chunk.len() as u64;
        // A file that shrinks in the meantime also ends the loop. A check of the backup finds that.
        if chunk.is_empty() || offset >= total {
            return Ok(());
        }
    }
}

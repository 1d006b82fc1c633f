//! Writes a backup: the ledger, its blobs, and the manifest. Each blob is checked against its
//! digest before it is copied.

use super::container::{
    BackupError, KeyEntry, Manifest, PartDigest, PartKind, PartWriter, io_error, write_head,
    write_manifest,
};
use super::inventory::Inventory;
use crate::ledger::{BlobId, BlobKind, CircuitId, Digest};
use crate::raft::LedgerImage;
use crate::store::{KeyStore, Name, UsedBlob, named};
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::Path;

/// Maximum number of bytes of a blob in memory.
const BLOB_PIECE_BYTES: usize = 4 << 20;

/// What a backup does about a required blob of which there is no sound copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnLoss {
    Fail,
    /// The backup lists it. After a restore, the tasks that need it fail.
    Accept,
}

/// The sources of a backup.
pub(super) struct Sources<'a> {
    pub(super) image: &'a LedgerImage,
    pub(super) inventory: &'a Inventory,
    /// `None` if the node's folder of keys is lost.
    pub(super) store: Option<&'a KeyStore>,
    /// Puts a sound copy of a blob into the store, or says why it cannot. Blocks.
    pub(super) fetch: &'a dyn Fn(BlobId) -> Result<(), String>,
    pub(super) on_loss: OnLoss,
    pub(super) data_key_print: String,
}

impl Sources<'_> {
    /// The store, once it has a sound copy of the blob.
    fn with_sound(&self, id: BlobId) -> Result<&KeyStore, String> {
        let store = self.store.ok_or("there is no folder of keys")?;
        if !store.files().has_sound(id) {
            (self.fetch)(id)?;
        }
        Ok(store)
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
    let (mut included, mut lost) = (BTreeSet::new(), Vec::new());
    for blob in &sources.inventory.required {
        let kind = match (blob.task, blob.id.kind) {
            (Some(_), _) => PartKind::Input,
            (None, BlobKind::File) => PartKind::File,
            (None, BlobKind::BellmanKey) => PartKind::Key,
        };
        match sources.with_sound(blob.id) {
            Ok(store) => {
                parts.push(copy(out, store, kind, blob.id.digest).map_err(failed())?);
                included.extend(blob.task.is_none().then_some((&blob.circuit, blob.id.digest)));
            }
            Err(_) if sources.on_loss == OnLoss::Accept => lost.push(named(blob.id.digest)),
            Err(why) => {
                return Err(BackupError::Incomplete(lacking(std::slice::from_ref(blob), &why)));
            }
        }
    }
    if let Some(store) = sources.store {
        write_spare(out, store, sources.inventory, &mut parts).map_err(failed())?;
    }
    let entry = |(circuit, digest): &(CircuitId, Digest)| KeyEntry {
        circuit: circuit.clone(),
        digest: named(*digest),
        included: included.contains(&(circuit, *digest)),
    };
    let keys = summary.circuits.iter().map(entry).collect();
    let (cluster, print) = (sources.image.cluster().to_string(), sources.data_key_print.clone());
    let manifest = Manifest::new(cluster, &summary, print, keys, parts);
    write_manifest(out, &manifest, &lost).map_err(failed())?;
    out.flush().map_err(failed())?;
    Ok(manifest)
}

/// Writes the blobs that no task depends on, as far as this node has sound copies.
fn write_spare(
    out: &mut dyn Write,
    store: &KeyStore,
    inventory: &Inventory,
    parts: &mut Vec<PartDigest>,
) -> io::Result<()> {
    let mut spare = inventory.spare.clone();
    if inventory.has_unknown_inputs {
        // Any file that nothing names may be such an input.
        for entry in store.files().list().map_err(io::Error::other)?.entries {
            let Name::Complete(digest) = entry.name else { continue };
            spare.extend((!inventory.named.contains(&digest)).then_some(digest));
        }
    }
    for digest in spare.into_iter().filter(|it| store.files().has_sound(BlobId::file(*it))) {
        parts.push(copy(out, store, PartKind::Input, digest)?);
    }
    Ok(())
}

fn copy(
    out: &mut dyn Write,
    store: &KeyStore,
    kind: PartKind,
    digest: Digest,
) -> io::Result<PartDigest> {
    let mut part = PartWriter::begin(out, kind)?;
    let mut offset = 0;
    loop {
        let read = store.read_piece(&named(digest), offset, BLOB_PIECE_BYTES);
        let (piece, total) =
            read.map_err(|error| io::Error::other(format!("the file {digest}: {error}")))?;
        part.write_all(&piece)?;
        offset += piece.len() as u64;
        // A file that shrinks in the meantime also ends the loop. A check of the backup finds that.
        if piece.is_empty() || offset >= total {
            return part.end();
        }
    }
}

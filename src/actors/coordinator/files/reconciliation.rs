//! One comparison of this node's disk with the ledger: what is missing, and what is left over.

use super::blobs::Blobs;
use super::bucket::Home;
use super::errors::BlobError;
use super::legacy::{FIRST_DAY, FilesAtStart};
use crate::coordinator::raft_node::{Consistency, leading_term};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use zkpnet_ledger::{BlobCommand, BlobId, BlobKind, Digest, Ledger, Need, NeededBlob};
use zkpnet_store::{Entry, Holding, Listing, Name, Presence, Store};

type Needed = BTreeMap<Digest, NeededBlob>;

/// A blob that this node should have and does not.
#[derive(Clone, Copy, Debug)]
pub(super) struct MissingBlob {
    pub(super) blob: NeededBlob,
    pub(super) is_damaged: bool,
}

#[derive(Debug, Default)]
pub(super) struct Reconciliation {
    /// How many blobs circuits and open tasks require.
    pub(super) required: usize,
    /// How many blobs are listed as lost.
    pub(super) lost: usize,
    /// Whether no other coordinator uses the folder.
    pub(super) is_alone: bool,
    /// Why further blobs may be needed, and none is deleted.
    pub(super) blocker: Option<BlobError>,
    pub(super) lacks: Vec<MissingBlob>,
}

impl Blobs {
    /// Finds what this node lacks, and deletes what the ledger has released.
    pub(super) async fn reconcile(
        &self,
        presence: Arc<Presence>,
    ) -> Result<Reconciliation, BlobError> {
        let list = move |store: &Store| {
            // An unfinished upload must not keep the disk too full for tasks.
            let _ = store.make_space_for_upload(1);
            store.list().map(|listing| (listing, presence.is_alone()))
        };
        let (listing, is_alone) = self.peers.with_store(list).await??;
        if let Some(link) = self.peers.bucket() {
            link.knowledge().is_alone = is_alone;
        }
        let (needed, blocker) = self.needed_as_far_as_known().await;
        if is_alone {
            self.convert_keys(&needed).await?;
        }
        let reconciliation = Reconciliation {
            required: needed.values().filter(|blob| blob.need == Need::Required).count(),
            lost: self.raft.with_ledger(|ledger| ledger.lost_blobs().count()),
            is_alone,
            blocker,
            lacks: self.lacks(&listing.entries, &needed).await?,
        };
        if is_alone && listing.entries.iter().any(|entry| is_left_over(entry, &needed)) {
            // Without a leader this waits until there is one.
            if let Err(error) = self.delete_released(listing).await {
                tracing::debug!(%error, "released files are not deleted now");
            }
        }
        Ok(reconciliation)
    }

    /// Makes blobs of the needed keys that are here only as pairs of files.
    async fn convert_keys(&self, needed: &Needed) -> Result<(), BlobError> {
        let keys = needed.values().filter(|blob| blob.id.kind == BlobKind::BellmanKey);
        let keys: Vec<Digest> = keys.map(|blob| blob.id.digest).collect();
        let convert = move |store: &Store| {
            for key in keys {
                if let Err(error) = store.convert_pair(key) {
                    tracing::debug!(%key, %error, "a key is not converted now");
                }
            }
        };
        self.peers.with_store(convert).await.map_err(BlobError::from)
    }

    async fn lacks(
        &self,
        entries: &[Entry],
        needed: &Needed,
    ) -> Result<Vec<MissingBlob>, BlobError> {
        let complete = entries.iter().filter(|entry| matches!(entry.name, Name::Complete(_)));
        let here: BTreeSet<Digest> = complete.filter_map(|entry| entry.name.digest()).collect();
        let is_cache =
            self.peers.bucket().is_some_and(|link| !matches!(link.home(), Home::Disks(_)));
        let is_unseen = |blob: &&NeededBlob| {
            blob.need > Need::Kept
                && (blob.id.kind == BlobKind::BellmanKey
                    || !is_cache && !here.contains(&blob.id.digest))
        };
        let unseen: Vec<NeededBlob> = needed.values().filter(is_unseen).copied().collect();
        let look = move |store: &Store| {
            let lack = |blob: NeededBlob| match store.holding(blob.id) {
                Holding::Here(_) => None,
                holding => Some(MissingBlob { blob, is_damaged: holding == Holding::Damaged }),
            };
            unseen.into_iter().filter_map(lack).collect()
        };
        self.peers.with_store(look).await.map_err(BlobError::from)
    }

    async fn delete_released(&self, listing: Listing) -> Result<(), BlobError> {
        let Listing { sweep, mut entries } = listing;
        // Every listed blob was staged before it came here. A current ledger has that staging, so a
        // blob that it does not name was released by a committed command.
        let knows_all = self.raft.query(Ledger::knows_all_blobs, Consistency::Linearizable).await;
        let knows_all = knows_all?.value;
        let needed = self.needed().await?;
        entries.retain(|entry| is_left_over(entry, &needed));
        if !knows_all {
            let files = entries.iter().filter_map(|entry| entry.name.digest()).collect();
            let ended = self.inputs_of_ended_tasks(files).await?;
            entries
                .retain(|entry| entry.name.digest().is_none_or(|digest| ended.contains(&digest)));
        } else if self.raft.with_ledger(|ledger| ledger.staged(FIRST_DAY.key).is_some()) {
            let files = entries.iter().filter_map(|entry| entry.name.digest()).collect();
            let mut released = self.inputs_and_points(files).await?;
            // A new cluster on this folder must not adopt a Merkle key that was replaced.
            self.raft.with_ledger(|ledger| {
                let keys = ledger.former_keys().map(|key| BlobId::key_of(&key.id, key.proving_key));
                released
                    .extend(keys.filter(|id| id.kind == BlobKind::BellmanKey).map(|id| id.digest));
            });
            entries.retain(
                |entry| !matches!(entry.name, Name::Complete(digest) if !released.contains(&digest)),
            );
        }
        let delete = move || {
            for entry in &entries {
                if let Err(error) = sweep.delete(entry) {
                    tracing::warn!(%error, "a released file cannot be deleted");
                }
            }
        };
        self.peers.pool().run(delete).await.map_err(BlobError::from)
    }

    /// Does what only the leader can: it notes the blobs of earlier rules, releases the inputs of
    /// submissions that ended with an earlier leader, and reports lost blobs that are back.
    pub(super) async fn lead(&self, inherited: FilesAtStart) -> Result<(), BlobError> {
        let Some(term) = leading_term(&self.raft.leadership()) else { return Ok(()) };
        if !self.raft.with_ledger(Ledger::knows_all_blobs) {
            self.note_earlier(inherited).await?;
        }
        self.accept_losses_of_restore().await?;
        let (abandoned, lost) = self.raft.with_ledger(|ledger| {
            let of_circuits = ledger.lost_blobs().filter(|lost| lost.task.is_none());
            (
                ledger.abandoned_inputs(term),
                of_circuits.map(|blob| blob.id).collect::<Vec<BlobId>>(),
            )
        });
        if !abandoned.is_empty() {
            self.propose(BlobCommand::Release(abandoned)).await?;
        }
        for id in lost {
            if self.peers.size_in_bucket(id.digest).is_some() {
                // The store decides below.
                let _ = self.peers.obtain(id).await;
            }
            let is_here = self.peers.with_store(move |store| store.open(id).is_ok()).await;
            if is_here == Ok(true) {
                self.peers.replicate(id).await?;
                self.propose(BlobCommand::Regain(id.digest)).await?;
            }
        }
        Ok(())
    }
}

/// The sweep itself spares a draft that is being written.
fn is_left_over(entry: &Entry, needed: &Needed) -> bool {
    entry.name.digest().is_none_or(|digest| !needed.contains_key(&digest))
}

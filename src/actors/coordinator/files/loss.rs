//! Records that blobs are lost, and fails the tasks that need them. An operator decides this: by a
//! command, or by restoring a backup that lacks them.

use super::blobs::Blobs;
use super::errors::BlobError;
use std::collections::BTreeSet;
use zkpnet_ledger::{BlobCommand, Digest, TaskId, UsedBlob};
use zkpnet_store::{Holding, Store};

/// How many blobs one command names.
const BLOBS_AT_ONCE: usize = 256;
/// How often a command is repeated. Each time it fails a limited number of tasks. The blobs of
/// tasks that are left stay required, so the census shows them again.
const COMMANDS_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub struct AcceptedLoss {
    pub blobs: Vec<UsedBlob>,
    /// The tasks that have failed for it.
    pub tasks: BTreeSet<TaskId>,
}

impl Blobs {
    /// Only the leader can, and only when the ledger knows all blobs.
    pub(crate) async fn accept_loss(
        &self,
        blobs: Vec<UsedBlob>,
    ) -> Result<AcceptedLoss, BlobError> {
        let mut tasks = BTreeSet::new();
        for some in blobs.chunks(BLOBS_AT_ONCE) {
            let digests: BTreeSet<Digest> = some.iter().map(|blob| blob.id.digest).collect();
            let affected = || -> Vec<TaskId> {
                self.raft.with_ledger(|ledger| {
                    ledger.tasks_needing(&digests).map(|(id, _)| id).collect()
                })
            };
            let mut open = affected();
            for _ in 0..COMMANDS_MAX {
                let blobs = digests.iter().copied().collect();
                self.propose(BlobCommand::AcceptLoss { blobs, at: self.raft.now() }).await?;
                tasks.extend(std::mem::replace(&mut open, affected()));
                if open.is_empty() {
                    break;
                }
            }
            tracing::warn!(files = %UsedBlob::in_words(some), "the loss of files was accepted");
        }
        Ok(AcceptedLoss { blobs, tasks })
    }

    /// Accepts the loss of what a restore has listed, unless a copy has come back since.
    pub(super) async fn accept_losses_of_restore(&self) -> Result<(), BlobError> {
        let Some(cluster) = self.raft.cluster_id().map(|id| id.to_string()) else { return Ok(()) };
        let listed = self.peers.with_store(move |store| store.listed_as_lost(&cluster)).await;
        let Some(listed) = listed?? else { return Ok(()) };
        let mut blobs = self
            .raft
            .with_ledger(|ledger| UsedBlob::among(ledger, |digest| listed.contains(&digest)));
        for blob in &blobs {
            // This fetches a copy if a member has one. The store decides below.
            let _ = self.peers.open(blob.id).await;
        }
        let still_gone = move |store: &Store| {
            blobs.retain(|blob| !matches!(store.holding(blob.id), Holding::Here(_)));
            blobs
        };
        let gone = self.peers.with_store(still_gone).await?;
        self.accept_loss(gone).await?;
        Ok(self.peers.with_store(Store::forget_lost).await??)
    }
}

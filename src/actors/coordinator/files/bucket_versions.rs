//! The leader deletes the old versions of inputs in a bucket with versioning. Those of other blobs
//! stay, because an operator may keep them on purpose.

use super::bucket::BucketLink;
use futures_util::{StreamExt as _, TryStreamExt as _};
use std::collections::BTreeSet;
use zkpnet_ledger::Digest;
use zkpnet_sealing::InputFile;
use zkpnet_store::bucket::{BucketError, Prefix};

const ERASED_AT_ONCE: usize = 16;

/// Why inputs stay in the bucket. The text is part of a finding.
pub(super) type Refusal = &'static str;

pub(super) const NO_DELETION: Refusal = "it does not let the leader delete objects";
const NO_LISTING: Refusal = "it has versioning, and does not let the leader list old versions";
const NO_ERASURE: Refusal = "it does not let the leader read and delete their old versions";

/// What a leader knows about old versions.
#[derive(Default)]
pub(super) struct OldVersions {
    /// Whether none is left, as far as it can tell. A listing costs money.
    pub(super) are_erased: bool,
    /// The deleted blobs that are no inputs.
    others: BTreeSet<Digest>,
    /// Each error is logged once.
    logged: Option<BucketError>,
}

impl OldVersions {
    /// Spares the `needed` blobs, since an old version may be the last copy of one.
    pub(super) async fn erase(
        &mut self,
        link: &BucketLink,
        needed: &BTreeSet<Digest>,
    ) -> Result<(), Refusal> {
        let Some(prefix) = link.prefix().ok().filter(|_| !self.are_erased) else { return Ok(()) };
        let Err((refusal, error)) = self.erase_in(&prefix, needed).await else { return Ok(()) };
        if self.logged.as_ref() != Some(&error) {
            tracing::warn!(%error, "old versions of inputs cannot be deleted in the bucket");
        }
        self.logged = Some(error);
        Err(refusal)
    }

    async fn erase_in(
        &mut self,
        prefix: &Prefix,
        needed: &BTreeSet<Digest>,
    ) -> Result<(), (Refusal, BucketError)> {
        let mut deleted = match prefix.deleted_blobs().await {
            Ok(deleted) => deleted,
            // A bucket without versioning needs no such request.
            Err(_) if prefix.has_versioning().await == Ok(false) => {
                self.are_erased = true;
                return Ok(());
            }
            Err(error) => return Err((NO_LISTING, error)),
        };
        self.others.retain(|digest| deleted.remains.contains_key(digest));
        deleted
            .remains
            .retain(|digest, _| !needed.contains(digest) && !self.others.contains(digest));
        let erasures = deleted.remains.into_iter().map(|(digest, remains)| async move {
            let is_input = |head: &[u8]| InputFile::task_of(head).is_some();
            let is_erased = prefix.erase(digest, remains, is_input).await?;
            Ok((!is_erased).then_some(digest))
        });
        let erasures = futures_util::stream::iter(erasures.collect::<Vec<_>>());
        let others: Result<Vec<Option<Digest>>, BucketError> =
            erasures.buffer_unordered(ERASED_AT_ONCE).try_collect().await;
        self.others.extend(others.map_err(|error| (NO_ERASURE, error))?.into_iter().flatten());
        (self.are_erased, self.logged) = (!deleted.has_more, None);
        Ok(())
    }
}

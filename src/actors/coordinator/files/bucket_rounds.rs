//! The comparison of the bucket with the ledger. Every member lists the bucket and trims its cache.
//! Only the leader deletes there.

use super::blobs::Blobs;
use super::bucket::{BucketLink, Home};
use super::bucket_versions::{NO_DELETION, OldVersions};
use super::errors::{BlobError, TransferError};
use crate::coordinator::raft_node::{Consistency, leading_term};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use zkpnet_ledger::{BlobKind, Digest, Need, Term};
use zkpnet_store::{Holding, Store};

/// The pause while the bucket is down or not in use, and the step in which a longer one passes.
const PAUSE_SHORT: Duration = Duration::from_secs(1);
/// How many blobs are deleted after one look at the ledger. They take so little time that a
/// deposed leader is done before its successor could evict a blob that was sent again.
const DELETED_AT_ONCE: usize = 128;

/// What a leader knows during one term.
struct LeaderState {
    term: Term,
    /// What it writes into the marker.
    stamp: String,
    has_stamped: bool,
    /// Since when it has seen each object without a need for it.
    released: BTreeMap<Digest, Instant>,
    old_versions: OldVersions,
}

impl LeaderState {
    fn begin(term: Term) -> Self {
        let stamp = uuid::Uuid::new_v4().to_string();
        Self {
            term,
            stamp,
            has_stamped: false,
            released: BTreeMap::new(),
            old_versions: OldVersions::default(),
        }
    }
}

impl Blobs {
    /// Runs until it is dropped.
    pub(super) async fn make_rounds(&self, link: &BucketLink) {
        let mut leader_state = None::<LeaderState>;
        let mut blocker = None;
        let situation = || (link.home(), leading_term(&self.raft.leadership()));
        loop {
            let (home, term) = situation();
            leader_state = term.map(|term| {
                let same =
                    leader_state.take().filter(|state| state.term == term && home == Home::Bucket);
                same.unwrap_or_else(|| LeaderState::begin(term))
            });
            if term.is_none() || home != Home::Bucket {
                link.knowledge().keeps_inputs = None;
            }
            let failure = match &home {
                Home::Bucket => self.round(link, leader_state.as_mut()).await.err(),
                Home::Disks(_) => self.leave(link).await.err(),
                Home::Unknown => None,
            };
            let failure = failure.map(|error| error.to_string());
            if let Some(error) = failure.as_ref().filter(|_| failure != blocker && !link.is_down())
            {
                tracing::info!(error, "the bucket is not compared with the ledger now");
            }
            blocker = failure;
            let ended = Instant::now();
            let pause = link.parts.round_pause();
            loop {
                tokio::time::sleep(pause.min(PAUSE_SHORT)).await;
                let is_calm = home == Home::Bucket && blocker.is_none() && !link.is_down();
                if !is_calm || ended.elapsed() >= pause || situation() != (Home::Bucket, term) {
                    break;
                }
            }
        }
    }

    async fn round(
        &self,
        link: &BucketLink,
        mut leader_state: Option<&mut LeaderState>,
    ) -> Result<(), BlobError> {
        let stamp = link.call(|prefix| async move { link.stamp(&prefix).await }).await?;
        match leader_state.as_deref_mut() {
            Some(leader_state) if stamp.as_ref() != Some(&leader_state.stamp) => {
                self.restamp(link, leader_state).await?
            }
            None if stamp.is_none() => return Err(TransferError::UnmarkedBucket.into()),
            _ => {}
        }
        self.write_note(link).await?;
        link.list().await?;
        let copies = {
            let knowledge = link.knowledge();
            if knowledge.is_alone { knowledge.trusted() } else { BTreeMap::new() }
        };
        let bytes_max = link.parts.cache_bytes_max;
        let idle = link.parts.round_pause();
        let trim = self.peers.with_store(move |store| store.trim_copies(copies, bytes_max, idle));
        trim.await??;
        match leader_state {
            Some(leader_state) => self.delete_released_objects(link, leader_state).await,
            None => Ok(()),
        }
    }

    async fn write_note(&self, link: &BucketLink) -> Result<(), BlobError> {
        if link.knowledge().is_noted {
            return Ok(());
        }
        let parts = link.parts.clone();
        self.peers.pool().run(move || parts.note.write(parts.bucket.url())).await??;
        link.knowledge().is_noted = true;
        tracing::info!(bucket = %link.parts.bucket.url(), "the cluster keeps its files in the bucket");
        Ok(())
    }

    /// A running copy of the cluster has the same id and another ledger. Both leaders then keep
    /// finding each other's stamp, so neither sees a grace period end.
    async fn restamp(
        &self,
        link: &BucketLink,
        leader_state: &mut LeaderState,
    ) -> Result<(), BlobError> {
        // A leader that was frozen finds its successor's stamp before it learns of the election.
        self.raft.query(|_| (), Consistency::Linearizable).await?;
        if leading_term(&self.raft.leadership()) != Some(leader_state.term) {
            return Err(TransferError::NotLeading.into());
        }
        if leader_state.has_stamped {
            tracing::warn!(
                "something else has changed the bucket's marker, so nothing is deleted there; does \
                 a copy of this cluster run?"
            );
        }
        leader_state.released.clear();
        let stamp = leader_state.stamp.clone();
        link.call(|prefix| async move { prefix.mark(&stamp).await }).await?;
        (leader_state.has_stamped, link.knowledge().is_marked) = (true, true);
        Ok(())
    }

    async fn delete_released_objects(
        &self,
        link: &BucketLink,
        leader_state: &mut LeaderState,
    ) -> Result<(), BlobError> {
        let listed = link.knowledge().listed();
        let needed = self.needed_now().await?;
        let earlier = std::mem::take(&mut leader_state.released);
        let since = |digest| (digest, earlier.get(&digest).copied().unwrap_or_else(Instant::now));
        leader_state.released =
            listed.into_iter().filter(|digest| !needed.contains(digest)).map(since).collect();
        let due = leader_state
            .released
            .iter()
            .filter(|(_, since)| since.elapsed() >= link.parts.delete_after);
        let due: Vec<Digest> = due.map(|(digest, _)| *digest).collect();
        let mut refusal = None;
        for some in due.chunks(DELETED_AT_ONCE) {
            // A blob is staged before it is uploaded. So one that comes back is either needed by
            // now, or its upload waits for the turn.
            let mut turns = Vec::new();
            for digest in some {
                turns.push(link.lock_blob(*digest).await);
            }
            let needed = self.needed_now().await?;
            if leading_term(&self.raft.leadership()) != Some(leader_state.term) {
                return Ok(());
            }
            let gone: Vec<Digest> =
                some.iter().copied().filter(|digest| !needed.contains(digest)).collect();
            link.knowledge().note_deleted(&gone);
            leader_state.old_versions.are_erased = false;
            // A bucket that refuses deletions still works, so this does not count as an outage.
            if let Err(error) = link.prefix()?.delete(&gone).await {
                tracing::warn!(%error, "released files cannot be deleted in the bucket");
                refusal = Some(NO_DELETION);
                break;
            }
        }
        let erased = leader_state.old_versions.erase(link, &needed).await;
        link.knowledge().keeps_inputs = refusal.or(erased.err());
        Ok(())
    }

    /// What a current ledger needs.
    async fn needed_now(&self) -> Result<BTreeSet<Digest>, BlobError> {
        self.raft.query(|_| (), Consistency::Linearizable).await?;
        Ok(self.needed().await?.into_keys().collect())
    }

    /// Deletes the note once this node has every needed blob that the bucket has. The survey
    /// fetches them.
    async fn leave(&self, link: &BucketLink) -> Result<(), BlobError> {
        self.peers.store().forget_copies();
        if !link.knowledge().is_noted {
            // No further request will end an outage.
            link.note_outcome(None);
            return Ok(());
        }
        self.needed_now().await?;
        let mut wanted: Vec<_> = self.needed().await?.into_values().collect();
        let lacked = self.peers.with_store(move |store: &Store| {
            wanted.retain(|blob| blob.need > Need::Kept && blob.id.kind == BlobKind::File);
            wanted.retain(|blob| !matches!(store.holding(blob.id), Holding::Here(_)));
            wanted.iter().map(|blob| blob.id.digest).collect::<Vec<_>>()
        });
        let lacked = lacked.await?;
        if !lacked.is_empty() {
            let count = lacked.len();
            if link.lacking(lacked).await?.len() < count {
                return Ok(());
            }
        }
        let parts = link.parts.clone();
        self.peers.pool().run(move || parts.note.delete()).await??;
        link.knowledge().is_noted = false;
        tracing::info!("this node has all files of the bucket on its disk");
        Ok(())
    }
}

//! A coordinator's link to the cluster's bucket: whether the cluster uses it, and what it holds.
//!
//! The bucket replaces the majority of disks only while the members agree on it. Otherwise it is
//! one more source to read from, and every member fetches all blobs. So moving there and back needs
//! no step of its own. `docs/decisions/0039` has the reasons.

mod home;
mod knowledge;

pub(crate) use self::home::Home;

use self::knowledge::BucketState;
use super::keyed_mutex::{KeyedGuard, KeyedMutex};
use futures_util::{StreamExt as _, TryStreamExt as _};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_base::finding::Finding;
use zkpnet_base::telemetry::table;
use zkpnet_config::BucketConfig;
use zkpnet_ledger::{BlobId, Digest};
use zkpnet_raft::{NodeId, RaftService};
use zkpnet_store::bucket::{Bucket, BucketError, Note, Prefix};
use zkpnet_store::{Holding, Pin, Store};

/// Up to so many blobs are looked up one by one. For more, a listing is quicker.
const LOOKUPS_MAX: usize = 64;
const LOOKUPS_AT_ONCE: usize = 16;
/// The bounds of the pause between two rounds. A listing costs money.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// So many rounds fit into the time for which a released blob stays.
const ROUNDS_PER_GRACE: u32 = 4;
/// In an outage, a member's round has failed within this time, and the leader knows of it.
const ROUND_FAILS_WITHIN: Duration = Duration::from_secs(10);

/// The bucket of a coordinator's configuration.
pub struct BucketParts {
    pub(super) bucket: Bucket,
    pub(super) note: Note,
    is_noted: bool,
    pub(super) leaves: bool,
    pub(super) cache_bytes_max: u64,
    pub(super) delete_after: Duration,
}

impl BucketParts {
    /// The pause between two comparisons of the bucket with the ledger.
    pub(super) fn round_pause(&self) -> Duration {
        (self.delete_after / ROUNDS_PER_GRACE).clamp(PAUSE_MIN, PAUSE_MAX)
    }

    /// `None` without a bucket. Fails if the cluster keeps files in one that is not configured.
    pub fn open(config: &BucketConfig, note: Note) -> Result<Option<Self>, String> {
        let is_noted = note.check(config.url.as_ref())?;
        Ok(Bucket::open(config)?.map(|bucket| Self {
            bucket,
            note,
            is_noted,
            leaves: config.leave,
            cache_bytes_max: config.cache_bytes_max.bytes(),
            delete_after: config.delete_after,
        }))
    }
}

/// Clones share their state.
#[derive(Clone)]
pub struct BucketLink {
    raft: RaftService,
    store: Store,
    pub(super) parts: Arc<BucketParts>,
    knowledge: Arc<Mutex<BucketState>>,
    /// A blob is not uploaded twice at once, nor while it is being deleted.
    writing: KeyedMutex<Digest>,
}

impl BucketLink {
    /// Also tells the other members where this one wants its files, with a bucket or without.
    pub fn new(raft: &RaftService, store: &Store, parts: Option<BucketParts>) -> Option<Self> {
        let wish = home::wish(parts.as_ref());
        raft.add_facts(move |facts| facts.files_home = Some(wish.clone()));
        let parts = parts?;
        let knowledge = Arc::new(Mutex::new(BucketState::new(parts.is_noted)));
        let known = Arc::clone(&knowledge);
        let long = parts.round_pause() + ROUND_FAILS_WITHIN;
        raft.add_facts(move |facts| {
            let known = known.lock();
            let since = known.down_since;
            facts.findings.extend(known.keeps_inputs.filter(|_| since.is_none()).map(|reason| {
                let detail = format!("deleted inputs stay in the bucket, because {reason}");
                Finding::warning("inputs_unerased", detail)
            }));
            facts.bucket_is_down = since.is_some();
            facts.bucket_stays_down = since.is_some_and(|since| since.elapsed() > long);
        });
        Some(Self {
            raft: raft.clone(),
            store: store.clone(),
            knowledge,
            parts: Arc::new(parts),
            writing: KeyedMutex::default(),
        })
    }

    pub(super) fn knowledge(&self) -> MutexGuard<'_, BucketState> {
        self.knowledge.lock()
    }

    pub(crate) fn home(&self) -> Home {
        home::current(&self.raft, &self.parts)
    }

    /// Whether a member has said that it uses the same bucket.
    pub(super) fn is_shared_with(&self, member: NodeId) -> bool {
        let reports = self.raft.peer_reports();
        let wish = reports.get(&member).and_then(|(report, _)| report.facts.files_home.as_ref());
        wish == Some(&self.parts.bucket.url().to_string())
    }

    /// Whether some blobs may be only in the bucket.
    pub fn is_relied_on(&self) -> bool {
        let is_noted = self.knowledge().is_noted;
        is_noted || self.home() == Home::Bucket
    }

    /// Whether the latest request has failed.
    pub(crate) fn is_down(&self) -> bool {
        self.knowledge().down_since.is_some()
    }

    pub fn prefix(&self) -> Result<Prefix, BucketError> {
        let no_cluster = || BucketError::Failed("this node belongs to no cluster yet".to_owned());
        Ok(self.parts.bucket.prefix_of(&self.raft.cluster_id().ok_or_else(no_cluster)?))
    }

    /// Runs requests, and records whether the bucket works.
    pub(super) async fn call<T, F: Future<Output = Result<T, BucketError>>>(
        &self,
        work: impl FnOnce(Prefix) -> F,
    ) -> Result<T, BucketError> {
        let result = work(self.prefix()?).await;
        self.note_outcome(result.as_ref().err());
        result
    }

    pub(super) fn note_outcome(&self, error: Option<&BucketError>) {
        self.knowledge().note_outcome(error);
        table::BUCKET_UP.gauge(&[]).set(f64::from(!self.is_down()));
    }

    /// Reads a piece of a blob. Also returns the size of the whole. `None` if it is missing or
    /// damaged.
    pub async fn read(
        &self,
        digest: Digest,
        offset: u64,
        bytes_max: usize,
    ) -> Result<Option<(Vec<u8>, u64)>, BucketError> {
        if !self.is_relied_on() || self.knowledge().is_damaged(digest) {
            return Ok(None);
        }
        self.call(|prefix| async move { prefix.read(digest, offset, bytes_max).await }).await
    }

    /// A URL from which a worker should download a blob. `None` if a coordinator should send it.
    pub async fn url_of(&self, digest: Digest) -> Option<String> {
        if self.is_down() || self.home() != Home::Bucket || self.knowledge().is_damaged(digest) {
            return None;
        }
        self.prefix().ok()?.signed_url(digest).await.ok()
    }

    /// Has the object checked, because someone has read other content than its digest says.
    pub fn suspect(&self, digest: Digest) {
        self.knowledge().suspect(digest);
    }

    pub(super) async fn lock_blob(&self, digest: Digest) -> KeyedGuard {
        self.writing.lock(digest).await
    }

    /// Uploads a blob from this node's disk, unless the bucket has a sound copy. An upload that has
    /// begun continues if the result is dropped, so a repeated request finds it done.
    pub(super) async fn keep(&self, digest: Digest) -> Result<(), BucketError> {
        let pin = Arc::new(self.store.pin(digest));
        let guard = self.lock_blob(digest).await;
        let link = self.clone();
        let work = async move {
            let _guard = guard;
            link.call(|prefix| link.upload(prefix, pin)).await
        };
        self.parts.bucket.detach(work).await
    }

    /// Reads the marker's stamp. `None` if the prefix is new, and may be marked. A marker that was
    /// there and is gone shows a wrong server, or one that has started without its data.
    pub(super) async fn stamp(&self, prefix: &Prefix) -> Result<Option<String>, BucketError> {
        let stamp = prefix.stamp().await?;
        let mut knowledge = self.knowledge();
        knowledge.is_marked = stamp.is_some();
        if stamp.is_none() && knowledge.is_noted { Err(prefix.unmarked()) } else { Ok(stamp) }
    }

    async fn upload(&self, prefix: Prefix, pin: Arc<Pin>) -> Result<(), BucketError> {
        let digest = pin.digest();
        let is_marked = self.knowledge().is_marked;
        if !is_marked && self.stamp(&prefix).await?.is_none() {
            prefix.mark("").await?;
        }
        let own = match self.store.holding(BlobId::file(digest)) {
            Holding::Here(bytes) => Some(bytes),
            Holding::Missing | Holding::Damaged => None,
        };
        // This request is also what makes an outage show quickly.
        let found = prefix.examine(digest).await?;
        // Any other object is replaced, so sending a file again repairs it.
        let is_sound = self.knowledge().is_sound(digest);
        match found.filter(|size| is_sound && own.is_none_or(|bytes| bytes == size.bytes)) {
            Some(object) => self.knowledge().note_seen(digest, object),
            None => {
                prefix.upload(pin).await?;
                self.knowledge().note_uploaded(digest, own.unwrap_or(0));
            }
        }
        Ok(())
    }

    pub(super) async fn list(&self) -> Result<(), BucketError> {
        let listing = self.call(|prefix| async move { prefix.list().await }).await?;
        self.knowledge().note_listing(listing);
        Ok(())
    }

    /// Those of the blobs of which the bucket has no sound copy. No content is read.
    pub(super) async fn lacking(
        &self,
        digests: Vec<Digest>,
    ) -> Result<BTreeSet<Digest>, BucketError> {
        self.call(|prefix| async move { prefix.require_marker().await }).await?;
        let unseen = self.knowledge().lacking(digests);
        if unseen.len() > LOOKUPS_MAX {
            self.list().await?;
        } else {
            let lookups: Vec<_> = unseen.iter().map(|digest| self.look_up(*digest)).collect();
            let lookups = futures_util::stream::iter(lookups).buffer_unordered(LOOKUPS_AT_ONCE);
            lookups.try_collect::<()>().await?;
        }
        Ok(self.knowledge().lacking(unseen))
    }

    pub(super) async fn look_up(&self, digest: Digest) -> Result<(), BucketError> {
        if let Some(object) =
            self.call(|prefix| async move { prefix.examine(digest).await }).await?
        {
            self.knowledge().note_seen(digest, object);
        }
        Ok(())
    }
}

//! Takes backups of a running node, one at a time, as a stream of pieces.
//!
//! A blocking thread produces the pieces, and a short queue holds them. If the receiver is too
//! slow, the backup is aborted: during a backup the ledger's file cannot reuse the space of deleted
//! data, and grows.
//!
//! `BackupService` records when a backup was last delivered completely. It does not know whether
//! the receiver stored it. The receiver must check the backup.

use super::container::KeysIncluded;
use super::inventory::Inventory;
use super::write::{Listed, OnDamage, OnLoss, Sources, lacking, write};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use zkpnet_base::common::millis;
use zkpnet_ledger::{BlobId, Digest, Ledger, UsedBlob};
use zkpnet_raft::{ImageError, LedgerImage, RaftService};
use zkpnet_sealing::DataKey;
use zkpnet_store::bucket::Prefix;
use zkpnet_store::{Holding, Store};

/// Size of a piece.
const CHUNK_BYTES: usize = 256 << 10;
/// Length of the queue of pieces.
const CHUNKS_WAITING: usize = 8;
/// The receiver must accept a piece within this time. This corresponds to some tens of kB per
/// second.
const CHUNK_LIMIT: Duration = Duration::from_secs(10);
/// So many bytes of blobs are checked before the stream begins, while a refusal can still name a
/// damaged one. More would not fit into a request's time limit.
const CHECKED_FIRST_BYTES_MAX: u64 = 256 << 20;
/// How many images are tried. A task of an image can end, and its input be deleted everywhere,
/// before this node has fetched it.
const IMAGES_MAX: usize = 3;
/// A backup that must be complete is refused after so many blobs could not be fetched.
const FAILED_FETCHES_MAX: usize = 5;

/// Puts a sound copy of a blob into this node's store, from another member.
type Fetch = Arc<dyn Fn(BlobId) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

/// The cluster's part of the bucket, if some blobs may be only there.
type FindBucket = Arc<dyn Fn() -> Option<Prefix> + Send + Sync>;

/// What a backup is written from.
struct Prepared {
    /// The data keys when the image was taken. They can change while blobs are fetched.
    data_key_print: String,
    image: LedgerImage,
    inventory: Inventory,
    bucket: Option<Listed>,
}

/// Why no backup can be taken now.
#[derive(Debug, thiserror::Error)]
pub enum BackupRefusal {
    /// *Unavailable*: another backup is in progress.
    #[error("another backup of this node is under way; one at a time")]
    Busy,
    #[error(transparent)]
    Image(#[from] ImageError),
    /// *Unavailable*: no member could send a sound copy of a required file. The text names it.
    #[error("{0}")]
    Incomplete(String),
}

/// Takes backups of the node. Clones share the limit of one backup at a time.
#[derive(Clone)]
pub struct BackupService {
    raft: RaftService,
    store: Store,
    /// Also opens the inputs of tasks that were submitted under earlier rules.
    data_key: DataKey,
    fetch: Fetch,
    bucket: Option<(FindBucket, OnDamage)>,
    permits: Arc<Semaphore>,
    latest: Latest,
}

/// When the latest backup was delivered completely.
#[derive(Clone, Debug, Default)]
struct Latest(Arc<Mutex<Option<(SystemTime, Instant)>>>);

impl Latest {
    fn is_now(&self) {
        *self.0.lock() = Some((SystemTime::now(), Instant::now()));
    }

    fn age_ms(&self) -> Option<u64> {
        self.0.lock().map(|(_, at)| millis(at.elapsed()))
    }

    fn unix_seconds(&self) -> u64 {
        let since_epoch = self.0.lock().and_then(|(at, _)| at.duration_since(UNIX_EPOCH).ok());
        since_epoch.unwrap_or_default().as_secs()
    }
}

/// A backup in progress. Dropping it aborts the backup.
#[derive(Debug)]
pub struct BackupChunks {
    chunks: mpsc::Receiver<Chunk>,
    has_ended: bool,
    latest: Latest,
}

#[derive(Debug)]
enum Chunk {
    Bytes(Vec<u8>),
    /// The backup is complete. A stream that ends without this was aborted.
    End,
}

impl BackupChunks {
    /// Aborts the backup.
    pub fn give_up(&mut self) {
        self.has_ended = true;
        self.chunks.close();
    }

    /// The next piece. `None` after the last piece of a complete backup, or after an error.
    pub async fn next(&mut self) -> Option<io::Result<Vec<u8>>> {
        if self.has_ended {
            return None;
        }
        match self.chunks.recv().await {
            Some(Chunk::Bytes(bytes)) => Some(Ok(bytes)),
            Some(Chunk::End) => {
                self.has_ended = true;
                self.latest.is_now();
                None
            }
            None => {
                self.has_ended = true;
                Some(Err(io::Error::other("the backup was given up")))
            }
        }
    }
}

impl BackupService {
    /// `fetch` gets a blob from the other members.
    #[must_use]
    pub fn new(
        raft: RaftService,
        store: Store,
        data_key: DataKey,
        fetch: impl Fn(BlobId) -> BoxFuture<'static, Result<(), String>> + Send + Sync + 'static,
    ) -> Self {
        let latest = Latest::default();
        let told = latest.clone();
        raft.add_facts(move |facts| {
            facts.backup_age_ms = told.age_ms().into_iter().chain(facts.backup_age_ms).min();
        });
        Self {
            raft,
            store,
            data_key,
            fetch: Arc::new(fetch),
            bucket: None,
            permits: Arc::new(Semaphore::new(1)),
            latest,
        }
    }

    pub fn with_bucket(
        self,
        find: impl Fn() -> Option<Prefix> + Send + Sync + 'static,
        on_damage: impl Fn(Digest) + Send + Sync + 'static,
    ) -> Self {
        Self { bucket: Some((Arc::new(find), Arc::new(on_damage))), ..self }
    }

    /// Blocks.
    fn list_bucket(&self) -> Result<Option<Listed>, String> {
        let Some((find, on_damage)) = &self.bucket else { return Ok(None) };
        find().map(|prefix| Listed::from_prefix(prefix, Arc::clone(on_damage))).transpose()
    }

    /// When the latest backup of this node was delivered completely, in seconds since 1970. 0
    /// before the first one since the process started.
    #[must_use]
    pub fn latest_unix_seconds(&self) -> u64 {
        self.latest.unix_seconds()
    }

    /// Starts a backup of everything that was acknowledged until now.
    ///
    /// # Errors
    /// See [`BackupRefusal`].
    pub async fn begin(
        &self,
        keys: KeysIncluded,
        on_loss: OnLoss,
    ) -> Result<BackupChunks, BackupRefusal> {
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| BackupRefusal::Busy)?;
        // This comes first, so that no blob of the image is deleted here.
        let held = self.store.hold();
        let prepared = self.prepare(keys, on_loss).await?;
        let (sender, chunks) = mpsc::channel(CHUNKS_WAITING);
        let service = self.clone();
        let work = Work { service, prepared, on_loss, sender, _guards: (held, permit) };
        // The thread runs detached. If the receiver disconnects, the thread notices when it sends
        // the next piece.
        drop(self.raft.run_blocking(move || work.run()));
        Ok(BackupChunks { chunks, has_ended: false, latest: self.latest.clone() })
    }

    /// Takes an image, and fetches what this node lacks of it. So a backup that would be
    /// incomplete usually fails before its first byte.
    async fn prepare(
        &self,
        keys: KeysIncluded,
        on_loss: OnLoss,
    ) -> Result<Prepared, BackupRefusal> {
        let mut images = 0;
        loop {
            images += 1;
            let image = self.raft.image().await?;
            let service = self.clone();
            let data_key_print = self.data_key.key_fingerprints();
            let look = move || -> Result<_, ImageError> {
                let inventory = Inventory::from_image(&image, Some(&service.data_key), keys)?;
                let lacks = lacks(&service.store, &inventory);
                Ok((image, inventory, lacks, service.list_bucket()))
            };
            let looked = self.raft.run_blocking(look).await;
            let stopped = ImageError::Read(zkpnet_raft::ReadError::Stopped);
            let (image, inventory, mut lacks, listed) = looked.unwrap_or(Err(stopped))?;
            let outage = listed.as_ref().err().cloned();
            let bucket = listed.ok().flatten();
            lacks.retain(|blob| !bucket.as_ref().is_some_and(|bucket| bucket.has(blob.id)));
            let mut gone = Vec::new();
            let mut reason = String::new();
            for blob in lacks {
                if let Err(why) = (self.fetch)(blob.id).await {
                    // The disks may have everything. What they lack is not lost in an outage.
                    if let Some(outage) = outage {
                        return Err(BackupRefusal::Incomplete(outage));
                    }
                    reason = why;
                    gone.push(blob);
                }
                if on_loss == OnLoss::Fail && gone.len() == FAILED_FETCHES_MAX {
                    break;
                }
            }
            if !gone.is_empty() && images < IMAGES_MAX {
                self.raft.backup_barrier().await.map_err(ImageError::from)?;
                if self.raft.with_ledger(|ledger| gone.iter().any(|blob| is_released(ledger, blob)))
                {
                    continue;
                }
            }
            if !gone.is_empty() && on_loss == OnLoss::Fail {
                return Err(BackupRefusal::Incomplete(lacking(&gone, &reason)));
            }
            return Ok(Prepared { image, inventory, bucket, data_key_print });
        }
    }
}

/// The required blobs that are missing here, or that a first check finds damaged. Blocks.
fn lacks(store: &Store, inventory: &Inventory) -> Vec<UsedBlob> {
    let mut budget = CHECKED_FIRST_BYTES_MAX;
    let is_lacking = |blob: &&UsedBlob| match store.holding(blob.id) {
        Holding::Here(bytes) if bytes <= budget => {
            budget -= bytes;
            !store.has_sound(blob.id)
        }
        Holding::Here(_) => false,
        Holding::Missing | Holding::Damaged => true,
    };
    inventory.required.iter().filter(is_lacking).cloned().collect()
}

/// Whether the user of a blob is gone since the image was taken.
fn is_released(ledger: &Ledger, blob: &UsedBlob) -> bool {
    match blob.task {
        Some(task) => !ledger.task(task).is_some_and(|task| task.is_open()),
        None => ledger.users_of_blobs(|digest| digest == blob.id.digest).is_empty(),
    }
}

struct Work {
    service: BackupService,
    prepared: Prepared,
    on_loss: OnLoss,
    sender: mpsc::Sender<Chunk>,
    /// They keep the blobs, and keep other backups out.
    _guards: (Arc<()>, OwnedSemaphorePermit),
}

impl Work {
    fn run(self) {
        let Prepared { image, inventory, bucket, data_key_print } = &self.prepared;
        let applied = image.applied().index;
        let receiver = self.sender.clone();
        let mut out =
            Chunks { sender: self.sender, chunk: Vec::with_capacity(CHUNK_BYTES), bytes: 0 };
        let service = &self.service;
        let runtime = Handle::current();
        let fetch = |id: BlobId| {
            runtime.block_on(async {
                tokio::select! {
                    fetched = (service.fetch)(id) => fetched,
                    () = receiver.closed() => Err("the receiver has closed the stream".to_owned()),
                }
            })
        };
        let sources = Sources {
            image,
            inventory,
            bucket: bucket.as_ref(),
            store: Some(&service.store),
            fetch: &fetch,
            on_loss: self.on_loss,
            data_key_print: data_key_print.clone(),
        };
        // `Piece::End` is sent last. Without it the receiver does not treat the stream as a
        // complete backup.
        match write(&mut out, Path::new("the backup"), &sources) {
            Ok(manifest) if out.hand_on(Chunk::End).is_ok() => {
                let keys = manifest.keys.iter().filter(|key| key.included).count();
                tracing::info!(applied = applied.0, bytes = out.bytes, keys, "a backup was taken");
            }
            Ok(_) => tracing::warn!(bytes = out.bytes, "a backup was not taken to its end"),
            Err(error) => tracing::warn!(%error, bytes = out.bytes, "a backup was given up"),
        }
    }
}

/// Sends pieces to the receiver.
struct Chunks {
    sender: mpsc::Sender<Chunk>,
    chunk: Vec<u8>,
    bytes: u64,
}

impl Chunks {
    fn hand_on(&mut self, chunk: Chunk) -> io::Result<()> {
        let handed = Handle::current()
            .block_on(async { tokio::time::timeout(CHUNK_LIMIT, self.sender.send(chunk)).await });
        match handed {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => {
                Err(io::Error::new(io::ErrorKind::BrokenPipe, "the receiver has closed the stream"))
            }
            Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, "the receiver is too slow")),
        }
    }
}

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let (taken, _) = bytes.split_at(bytes.len().min(CHUNK_BYTES - self.chunk.len()));
        self.chunk.extend_from_slice(taken);
        if self.chunk.len() == CHUNK_BYTES {
            self.flush()?;
        }
        Ok(taken.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.chunk.is_empty() {
            return Ok(());
        }
        let chunk = std::mem::replace(&mut self.chunk, Vec::with_capacity(CHUNK_BYTES));
        self.bytes += chunk.len() as u64;
        self.hand_on(Chunk::Bytes(chunk))
    }
}

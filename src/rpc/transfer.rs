//! Transfers blobs: a coordinator sends a blob in pieces, and a worker collects them.
//! With a bucket, the coordinator sends a URL instead. The worker's store checks the digest.

use super::KEY_CHUNK_BYTES;
use super::wire::proto::{FetchKeyRequest, KeyPiece};
use futures_util::stream::{BoxStream, StreamExt as _};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::{Status, Streaming};
use zkpnet_actors::coordinator::files::BucketLink;
use zkpnet_ledger::{BlobId, Digest, TenantId};
use zkpnet_store::{FileError, Holding, Outgoing, Progress, SENT_KEY_BYTES_MAX, Store};
use zkpnet_worker::prover_pool::FetchError;

/// How many blobs are sent at once. Each piece is read from the disk.
const SENT_AT_ONCE: usize = 8;
/// How long the next piece may take.
const CHUNK_LIMIT: Duration = Duration::from_secs(10);

pub(super) type KeyChunks = BoxStream<'static, Result<KeyPiece, Status>>;

pub(super) struct BlobServer {
    store: Store,
    bucket: Option<BucketLink>,
    permits: Arc<Semaphore>,
}

impl BlobServer {
    pub(super) fn new(store: Store, bucket: Option<BucketLink>) -> Self {
        Self { store, bucket, permits: Arc::new(Semaphore::new(SENT_AT_ONCE)) }
    }

    pub(super) async fn answer(
        &self,
        digest: Digest,
        is_bellman_key: bool,
        request: &FetchKeyRequest,
    ) -> Result<KeyChunks, Status> {
        if let Some(bucket) = &self.bucket {
            if request.url_had_other_content {
                bucket.suspect(digest);
            }
            if request.accepts_url
                && let Some(url) = bucket.url_of(digest).await
            {
                let chunk = KeyPiece { url, ..KeyPiece::default() };
                return Ok(futures_util::stream::iter([Ok(chunk)]).boxed());
            }
        }
        let busy = |_| Status::resource_exhausted("too many files are being fetched");
        let slot = Arc::clone(&self.permits).try_acquire_owned().map_err(busy)?;
        let store = self.store.clone();
        let bucket = self.bucket.clone();
        let offset = request.offset;
        let sending =
            Sending { store, bucket, digest, is_bellman_key, blob: None, offset, hash: None, slot };
        // The first piece is read now, so that a missing blob fails the call itself.
        let (first, rest) = sending.next().await?;
        let rest = futures_util::stream::try_unfold(rest, |sending: Option<Sending>| async move {
            match sending {
                Some(sending) => sending.next().await.map(Some),
                None => Ok(None),
            }
        });
        Ok(futures_util::stream::iter([Ok(first)]).chain(rest).boxed())
    }
}

/// A blob on its way to a worker. A copy that turns out to be damaged is set aside, so that this
/// coordinator fetches a sound one.
struct Sending {
    store: Store,
    /// It has the pieces that this node's disk lacks.
    bucket: Option<BucketLink>,
    digest: Digest,
    is_bellman_key: bool,
    /// `None` until a piece was read from the disk.
    blob: Option<Outgoing>,
    offset: u64,
    /// The hash of what was sent, for a whole file that was not just checked.
    hash: Option<Sha256>,
    slot: OwnedSemaphorePermit,
}

impl Sending {
    /// The next piece, and the rest if there is one.
    async fn next(mut self) -> Result<(KeyPiece, Option<Self>), Status> {
        let read = tokio::task::spawn_blocking(move || (self.read(), self)).await;
        let (read, mut sending) = read.map_err(|_| Status::internal("reading the key failed"))?;
        let (bytes, bytes_total) = match read {
            Ok(chunk) => chunk,
            Err(FileError::NotFound(_)) => sending.read_bucket().await?,
            Err(error) => {
                tracing::error!(%error, "a key that a worker asks for cannot be read");
                return Err(Status::internal("it cannot be read there"));
            }
        };
        let offset = sending.offset;
        sending.offset = offset.saturating_add(bytes.len() as u64);
        let is_last = bytes.is_empty() || sending.offset >= bytes_total;
        let chunk = KeyPiece { bytes, bytes_total, offset, url: String::new() };
        if !is_last {
            return Ok((chunk, Some(sending)));
        }
        let Self { store, digest, hash, slot, .. } = sending;
        if hash.is_some_and(|hash| Digest(hash.finalize().into()) != digest) {
            // Reading the file again takes long, and the worker should ask the next coordinator.
            tokio::task::spawn_blocking(move || drop((store.open(BlobId::file(digest)), slot)));
        }
        Ok((chunk, None))
    }

    fn open(&mut self) -> Result<Outgoing, FileError> {
        let name = self.digest;
        if self.offset == 0 {
            match !self.is_bellman_key && self.store.has(&name) {
                true if self.store.is_recent(BlobId::file(name)) => {}
                true => self.hash = Some(Sha256::new()),
                // A key in bellman's format is small, so it is checked at once.
                false => drop(self.store.open(BlobId::bellman_key(self.digest))),
            }
        }
        self.store.outgoing(&name)
    }

    fn read(&mut self) -> Result<(Vec<u8>, u64), FileError> {
        let blob = self.blob.take().map_or_else(|| self.open(), Ok)?;
        let chunk = self.blob.insert(blob).read(self.offset, KEY_CHUNK_BYTES)?;
        if let Some(hash) = &mut self.hash {
            hash.update(&chunk.0);
        }
        Ok(chunk)
    }

    async fn read_bucket(&mut self) -> Result<(Vec<u8>, u64), Status> {
        self.hash = None;
        let missing = || Status::not_found("it is missing or damaged there");
        let bucket = self.bucket.as_ref().ok_or_else(missing)?;
        let read = bucket.read(self.digest, self.offset, KEY_CHUNK_BYTES).await;
        read.map_err(|_| Status::unavailable("the cluster's bucket is unavailable"))?
            .ok_or_else(missing)
    }
}

/// Writes a blob to the store. Bytes that are here already are skipped, because another attempt of
/// the same task may be fetching the same input. Returns the URL if the coordinator sends one.
pub(super) async fn collect_into(
    mut chunks: Streaming<KeyPiece>,
    id: BlobId,
    store: &Store,
) -> Result<Option<String>, FetchError> {
    while let Some(KeyPiece { bytes, bytes_total, offset: begin, url }) = next(&mut chunks).await? {
        if !url.is_empty() {
            return Ok(Some(url));
        }
        let end = begin.saturating_add(bytes.len() as u64);
        if let Holding::Here(_) = store.holding(id) {
            return Ok(None);
        }
        let received = store.received(id.digest, TenantId::DEFAULT);
        if (end..bytes_total).contains(&received) {
            continue;
        }
        // An earlier sender may have announced a larger size. The store then begins again.
        let from = received.clamp(begin, end).min(bytes_total);
        let known = usize::try_from(from.saturating_sub(begin)).ok();
        let rest = known.and_then(|known| bytes.get(known..));
        let rest = rest.unwrap_or_default();
        if let Progress::Complete(_) =
            store.receive(id, TenantId::DEFAULT, from, bytes_total, rest)?
        {
            return Ok(None);
        }
    }
    Err(FetchError::Source("the file is incomplete".to_owned()))
}

/// Collects a key in memory. Only its size is checked.
pub(super) async fn collect(mut chunks: Streaming<KeyPiece>) -> Result<Vec<u8>, FetchError> {
    let mut key = Vec::new();
    let mut total = 0;
    while let Some(KeyPiece { bytes, bytes_total, .. }) = next(&mut chunks).await? {
        total = bytes_total;
        key.extend_from_slice(&bytes);
        if total > SENT_KEY_BYTES_MAX || key.len() as u64 > total {
            break;
        }
    }
    if total > SENT_KEY_BYTES_MAX || key.len() as u64 != total {
        let reason = format!("the key has {} bytes, and {total} were announced", key.len());
        return Err(FetchError::Source(reason));
    }
    Ok(key)
}

/// Only a coordinator that lacks the blob has answered for good.
pub(super) fn failure(status: &Status) -> FetchError {
    let reason = status.message().to_owned();
    match status.code() {
        tonic::Code::NotFound => FetchError::Source(reason),
        _ => FetchError::Unreachable(reason),
    }
}

async fn next(chunks: &mut Streaming<KeyPiece>) -> Result<Option<KeyPiece>, FetchError> {
    match tokio::time::timeout(CHUNK_LIMIT, chunks.message()).await {
        Ok(Ok(chunk)) => Ok(chunk),
        Ok(Err(status)) => Err(failure(&status)),
        Err(_) => Err(FetchError::Unreachable("the rest of the file does not come".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_coordinator_that_is_down_or_busy_may_still_have_the_blob() {
        for status in [Status::unavailable("down"), Status::resource_exhausted("busy")] {
            assert!(matches!(failure(&status), FetchError::Unreachable(_)));
        }
        assert!(matches!(failure(&Status::not_found("gone")), FetchError::Source(_)));
    }
}

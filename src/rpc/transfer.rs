//! Transfers blobs: a coordinator sends a file or a key's bundle in pieces, and a worker collects
//! them. The worker's store checks the digest.

use super::KEY_PIECE_BYTES;
use super::wire::proto::KeyPiece;
use crate::actors::prover_pool::FetchError;
use crate::ledger::{BlobId, BlobKind, Digest, TenantId};
use crate::proof::KeyError;
use crate::store::{BUNDLE_BYTES_MAX, Holding, KeyStore, Progress, Store, named};
use futures_util::stream::{BoxStream, StreamExt as _};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::{Status, Streaming};

/// How many blobs are sent at once. Each piece is read from the disk.
const SENT_AT_ONCE: usize = 8;
/// How long the next piece may take.
const PIECE_LIMIT: Duration = Duration::from_secs(10);

pub(super) type KeyPieces = BoxStream<'static, Result<KeyPiece, Status>>;

pub(super) struct BlobServer {
    store: KeyStore,
    room: Arc<Semaphore>,
}

impl BlobServer {
    pub(super) fn new(store: KeyStore) -> Self {
        Self { store, room: Arc::new(Semaphore::new(SENT_AT_ONCE)) }
    }

    pub(super) async fn pieces(&self, digest: Digest, offset: u64) -> Result<KeyPieces, Status> {
        let busy = |_| Status::resource_exhausted("too many files are being fetched");
        let place = Arc::clone(&self.room).try_acquire_owned().map_err(busy)?;
        let sending = Sending { store: self.store.clone(), digest, offset, hash: None, place };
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
    store: KeyStore,
    digest: Digest,
    offset: u64,
    /// The hash of what was sent, for a file that is sent from its beginning.
    hash: Option<Sha256>,
    place: OwnedSemaphorePermit,
}

impl Sending {
    /// The next piece, and the rest if there is one.
    async fn next(self) -> Result<(KeyPiece, Option<Self>), Status> {
        let read = tokio::task::spawn_blocking(move || self.read()).await;
        read.map_err(|_| Status::internal("reading the key failed"))?.map_err(|error| match error {
            KeyError::NotFound { .. } => Status::not_found("it is missing or damaged there"),
            error => {
                tracing::error!(%error, "a key that a worker asks for cannot be read");
                Status::internal("it cannot be read there")
            }
        })
    }

    fn read(mut self) -> Result<(KeyPiece, Option<Self>), KeyError> {
        let (store, digest, offset) = (self.store.files().clone(), self.digest, self.offset);
        if offset == 0 {
            match store.holding(BlobId::file(digest)) {
                Holding::Here(_) => self.hash = Some(Sha256::new()),
                // A key in bellman's format is small, so it is checked at once.
                _ => drop(store.open(BlobId { digest, kind: BlobKind::BellmanKey })),
            }
        }
        let (bytes, bytes_total) =
            self.store.read_piece(&named(digest), offset, KEY_PIECE_BYTES)?;
        if let Some(hash) = &mut self.hash {
            hash.update(&bytes);
        }
        self.offset = offset.saturating_add(bytes.len() as u64);
        let is_last = bytes.is_empty() || self.offset >= bytes_total;
        let piece = KeyPiece { bytes, bytes_total, offset };
        if !is_last {
            return Ok((piece, Some(self)));
        }
        if self.hash.is_some_and(|hash| Digest(hash.finalize().into()) != digest) {
            // Reading the file again takes long, and the worker should ask the next coordinator.
            let place = self.place;
            tokio::task::spawn_blocking(move || drop((store.open(BlobId::file(digest)), place)));
        }
        Ok((piece, None))
    }
}

/// Writes a blob to the store. A coordinator of an earlier version always begins at the first byte,
/// so bytes that are here already are skipped.
pub(super) async fn collect_into(
    mut pieces: Streaming<KeyPiece>,
    id: BlobId,
    store: &Store,
) -> Result<(), FetchError> {
    let mut position = None;
    while let Some(KeyPiece { bytes, bytes_total, offset }) = next(&mut pieces).await? {
        let begin: u64 = position.unwrap_or(offset);
        let end = begin.saturating_add(bytes.len() as u64);
        position = Some(end);
        // Another attempt of the same task may be fetching the same input.
        if let Holding::Here(_) = store.holding(id) {
            return Ok(());
        }
        let received = store.received(id.digest, TenantId::DEFAULT);
        if (end..bytes_total).contains(&received) {
            continue;
        }
        let from = received.clamp(begin, end);
        let rest = usize::try_from(from - begin).ok().and_then(|known| bytes.get(known..));
        let rest = rest.unwrap_or_default();
        if let Progress::Complete(_) =
            store.receive(id, TenantId::DEFAULT, (from, bytes_total), rest)?
        {
            return Ok(());
        }
    }
    Err(FetchError::Source("the file is incomplete".to_owned()))
}

/// Collects a key's bundle in memory. Only its size is checked.
pub(super) async fn collect(mut pieces: Streaming<KeyPiece>) -> Result<Vec<u8>, FetchError> {
    let (mut bundle, mut total) = (Vec::new(), 0);
    while let Some(KeyPiece { bytes, bytes_total, .. }) = next(&mut pieces).await? {
        total = bytes_total;
        bundle.extend_from_slice(&bytes);
        if total > BUNDLE_BYTES_MAX || bundle.len() as u64 > total {
            break;
        }
    }
    if total > BUNDLE_BYTES_MAX || bundle.len() as u64 != total {
        let reason = format!("the key has {} bytes, and {total} were announced", bundle.len());
        return Err(FetchError::Source(reason));
    }
    Ok(bundle)
}

/// Only a coordinator that lacks the blob has answered for good.
pub(super) fn failure(status: &Status) -> FetchError {
    let reason = status.message().to_owned();
    match status.code() {
        tonic::Code::NotFound => FetchError::Source(reason),
        _ => FetchError::Unreachable(reason),
    }
}

async fn next(pieces: &mut Streaming<KeyPiece>) -> Result<Option<KeyPiece>, FetchError> {
    match tokio::time::timeout(PIECE_LIMIT, pieces.message()).await {
        Ok(Ok(piece)) => Ok(piece),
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

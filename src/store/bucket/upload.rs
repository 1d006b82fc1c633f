//! Sends a blob from the disk to the bucket. It is hashed on the way, and the last request is sent
//! only if it has its digest. So a damaged copy never becomes an object.

use super::http::COMPLETE_LIMIT;
use super::requests::{QUICK_LIMIT, TRANSFER_LIMIT};
use super::{BucketError, Prefix};
use crate::{CHUNK_BYTES_MAX, Pin};
use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::{MultipartId, ObjectStoreExt as _};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, Read as _};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;
use zkpnet_ledger::Digest;

/// S3 wants at least 5 MiB in a part, and at most 10,000 parts.
const PART_BYTES: u64 = CHUNK_BYTES_MAX as u64;
/// How many parts of one blob are sent at once. The other places stay free for inputs.
const PARTS_AT_ONCE: usize = 4;

/// A blob's file, and the hash of what was read of it.
struct Source {
    file: File,
    digest: Digest,
    hash: Sha256,
    bytes_left: u64,
}

/// The permit bounds the memory of all parts.
struct Part(Vec<u8>, OwnedSemaphorePermit);

impl Source {
    fn open(blob: &Pin) -> io::Result<Self> {
        let file = File::open(blob.path())?;
        let bytes_left = file.metadata()?.len();
        Ok(Self { file, digest: blob.digest(), hash: Sha256::new(), bytes_left })
    }

    fn read_part(&mut self) -> io::Result<Vec<u8>> {
        let length = self.bytes_left.min(PART_BYTES);
        let mut part = vec![0; length as usize];
        self.file.read_exact(&mut part)?;
        self.hash.update(&part);
        self.bytes_left -= length;
        if self.bytes_left == 0 && Digest(self.hash.clone().finalize().into()) != self.digest {
            return Err(io::Error::other("it is damaged"));
        }
        Ok(part)
    }
}

impl Prefix {
    /// Returns when the server has confirmed the whole object.
    pub async fn upload(&self, blob: Arc<Pin>) -> Result<(), BucketError> {
        let digest = blob.digest();
        let pinned = Arc::clone(&blob);
        let source = self.on_disk(move || Source::open(&pinned)).await?;
        let path = self.path_of(digest);
        if source.bytes_left <= PART_BYTES {
            let (Part(bytes, _permit), _) = self.next_part(source).await?;
            let put =
                |s3: object_store::aws::AmazonS3| async move { s3.put(&path, bytes.into()).await };
            return self.bucket.transfer(TRANSFER_LIMIT, put).await.map(drop);
        }
        let at = path.clone();
        let begun = self
            .bucket
            .transfer(TRANSFER_LIMIT, |s3| async move { s3.create_multipart(&at).await });
        let id = begun.await?;
        let sent = self.send_parts(source, &id).await;
        if sent.is_err() {
            // If this fails too, the bucket's lifecycle rule deletes the parts.
            let abort = self
                .bucket
                .request(QUICK_LIMIT, |s3| async move { s3.abort_multipart(&path, &id).await });
            let _ = abort.await;
        }
        sent
    }

    async fn send_parts(&self, source: Source, id: &MultipartId) -> Result<(), BucketError> {
        let digest = source.digest;
        let path = self.path_of(source.digest);
        let parts = futures_util::stream::try_unfold(source, |source| async move {
            match source.bytes_left {
                0 => Ok(None),
                _ => self.next_part(source).await.map(Some),
            }
        });
        let send = |(number, part): (usize, Result<Part, BucketError>)| {
            let path = path.clone();
            let id = id.clone();
            async move {
                let Part(bytes, permit) = part?;
                let put = self.bucket.transfer(TRANSFER_LIMIT, |s3| async move {
                    // The request goes on after another part has failed.
                    let _permit = permit;
                    s3.put_part(&path, &id, number, bytes.into()).await
                });
                put.await
            }
        };
        let sent: Vec<PartId> =
            parts.enumerate().map(send).buffered(PARTS_AT_ONCE).boxed().try_collect().await?;
        let id = id.clone();
        let completed = self.bucket.transfer(2 * COMPLETE_LIMIT, |s3| async move {
            s3.complete_multipart(&path, &id, sent).await.map(drop)
        });
        match completed.await {
            // A try whose response was lost has ended the upload, so its retry finds none.
            Err(BucketError::NotFound) if self.has_sound(digest).await? => Ok(()),
            completed => completed,
        }
    }

    async fn next_part(&self, mut source: Source) -> Result<(Part, Source), BucketError> {
        let permit = Arc::clone(&self.bucket.parts).acquire_owned();
        let Ok(Ok(permit)) = tokio::time::timeout(TRANSFER_LIMIT, permit).await else {
            return Err(BucketError::Failed("other uploads take too long".to_owned()));
        };
        self.on_disk(move || Ok((Part(source.read_part()?, permit), source))).await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, BucketError> {
        let done = self.bucket.threads.handle.spawn_blocking(work).await?;
        done.map_err(|error| BucketError::Local(error.to_string()))
    }
}

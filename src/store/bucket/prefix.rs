//! One cluster's part of a bucket: its marker and its blobs.

use super::requests::{QUICK_LIMIT, TRANSFER_LIMIT};
use super::{Bucket, BucketError};
use crate::{CHUNK_BYTES_MAX, FILE_BYTES_CEILING};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::signer::Signer as _;
use object_store::{GetOptions, ObjectMeta, ObjectStore as _, ObjectStoreExt as _};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::time::Duration;
use zkpnet_base::telemetry::table;
use zkpnet_ledger::Digest;

const MARKER: &str = "zkpnet.json";
/// The version of the prefix's layout.
const FORMAT: u32 = 1;
/// How long a listing may take, with all its pages.
const LIST_LIMIT: Duration = Duration::from_secs(300);
/// How long a signed URL is valid. A download that has begun by then may continue.
const URL_LIFETIME: Duration = Duration::from_secs(3600);

/// Some bytes of a blob, and the size of the whole.
type Chunk = (Vec<u8>, u64);

#[derive(Debug, Serialize, Deserialize)]
struct Marker {
    format: u32,
    cluster: String,
    /// A random text of the leader that wrote the marker.
    #[serde(default)]
    stamp: String,
}

/// What the server says about a blob.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    pub bytes: u64,
    /// It changes with the content.
    pub tag: String,
}

impl From<ObjectMeta> for Object {
    fn from(meta: ObjectMeta) -> Self {
        Self { bytes: meta.size, tag: meta.e_tag.unwrap_or_default().replace('"', "") }
    }
}

#[derive(Clone)]
pub struct Prefix {
    pub(super) bucket: Bucket,
    cluster: String,
}

impl Bucket {
    pub fn prefix_of(&self, cluster: &impl ToString) -> Prefix {
        Prefix { bucket: self.clone(), cluster: cluster.to_string() }
    }
}

fn found<T>(response: Result<T, BucketError>) -> Result<Option<T>, BucketError> {
    match response {
        Err(BucketError::NotFound) => Ok(None),
        response => response.map(Some),
    }
}

impl Prefix {
    pub const fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    pub fn url(&self) -> String {
        format!("{}/{}", self.bucket.url, self.cluster)
    }

    fn path(&self, below: &str) -> Path {
        self.bucket.path(&format!("{}/{below}", self.cluster))
    }

    pub(super) fn marker_path(&self) -> Path {
        self.path(MARKER)
    }

    pub(super) fn files(&self) -> Path {
        self.path("files")
    }

    pub(super) fn path_of(&self, digest: Digest) -> Path {
        self.path(&format!("files/{digest}"))
    }

    /// The marker's stamp. `None` if there is no marker. Another cluster's marker is an error.
    /// An empty one is an operator's permission to take the prefix.
    pub fn stamp(&self) -> BoxFuture<'_, Result<Option<String>, BucketError>> {
        Box::pin(async move {
            let path = self.marker_path();
            let read = self
                .bucket
                .request(QUICK_LIMIT, |s3| async move { s3.get(&path).await?.bytes().await });
            let Some(content) = found(read.await)? else { return Ok(None) };
            let fault = match serde_json::from_slice::<Marker>(&content) {
                _ if content.is_empty() => return Ok(Some(String::new())),
                Ok(marker) if marker.format > FORMAT => "is that of a later release",
                Ok(marker) if marker.cluster == self.cluster => return Ok(Some(marker.stamp)),
                Ok(_) => "names another cluster: empty it if it was copied there",
                Err(_) => "cannot be read: empty it if this cluster owns the prefix",
            };
            Err(BucketError::Failed(format!("the marker {}/{MARKER} {fault}", self.url())))
        })
    }

    /// Fails unless the marker is there. A wrong server or a proxy also responds with 404, so only
    /// the marker shows that a blob is really missing.
    pub async fn require_marker(&self) -> Result<(), BucketError> {
        self.stamp().await?.map(drop).ok_or_else(|| self.unmarked())
    }

    pub fn unmarked(&self) -> BucketError {
        BucketError::Failed(format!(
            "there is no marker {}/{MARKER}: check bucket.endpoint and the server's data; if the \
             prefix is lost for good, put an empty object there",
            self.url()
        ))
    }

    pub async fn mark(&self, stamp: &str) -> Result<(), BucketError> {
        let marker =
            Marker { format: FORMAT, cluster: self.cluster.clone(), stamp: stamp.to_owned() };
        let content =
            serde_json::to_vec(&marker).map_err(|error| BucketError::Failed(error.to_string()))?;
        let path = self.marker_path();
        self.bucket
            .request(QUICK_LIMIT, |s3| async move { s3.put(&path, content.into()).await.map(drop) })
            .await
    }

    pub async fn examine(&self, digest: Digest) -> Result<Option<Object>, BucketError> {
        let path = self.path_of(digest);
        let head = self.bucket.request(QUICK_LIMIT, |s3| async move { s3.head(&path).await });
        Ok(found(head.await)?.map(Object::from))
    }

    /// All blobs. Objects with other names are left out, so they are never deleted.
    pub async fn list(&self) -> Result<BTreeMap<Digest, Object>, BucketError> {
        let folder = self.files();
        let own = self.clone();
        let blob = move |meta: ObjectMeta| {
            let digest = meta.location.filename()?.parse::<Digest>().ok()?;
            (meta.location == own.path_of(digest)).then(|| (digest, Object::from(meta)))
        };
        let blob = move |meta| std::future::ready(Ok(blob(meta)));
        self.bucket
            .request(LIST_LIMIT, |s3| s3.list(Some(&folder)).try_filter_map(blob).try_collect())
            .await
    }

    /// Reads a piece of a blob. `None` if it is missing.
    pub async fn read(
        &self,
        digest: Digest,
        offset: u64,
        bytes_max: usize,
    ) -> Result<Option<Chunk>, BucketError> {
        let chunk = match self.read_range(digest, offset, bytes_max).await {
            Err(error) if error.is_beyond_the_end() => None,
            Err(BucketError::NotFound) => return self.require_marker().await.map(|()| None),
            chunk => chunk?,
        };
        match chunk {
            Some(chunk) => Ok(Some(chunk)),
            None => Ok(self.examine(digest).await?.map(|object| (Vec::new(), object.bytes))),
        }
    }

    fn read_range(
        &self,
        digest: Digest,
        offset: u64,
        bytes_max: usize,
    ) -> BoxFuture<'_, Result<Option<Chunk>, BucketError>> {
        Box::pin(async move {
            if offset >= FILE_BYTES_CEILING {
                return Ok(None);
            }
            let path = self.path_of(digest);
            let end = offset + bytes_max.min(CHUNK_BYTES_MAX) as u64;
            let read = self.bucket.transfer(TRANSFER_LIMIT, |s3| async move {
                let response =
                    s3.get_opts(&path, GetOptions::new().with_range(Some(offset..end))).await?;
                let total = response.meta.size;
                Ok((Vec::from(response.bytes().await?), total))
            });
            let (bytes, total) = read.await?;
            table::BUCKET_READ_BYTES.counter(&[]).increment(bytes.len() as u64);
            Ok(Some((bytes, total)))
        })
    }

    /// Hands a whole blob to `take`, in pieces. Returns whether it was there and had its digest.
    /// Blocks.
    pub fn read_whole<E: From<BucketError>>(
        &self,
        digest: Digest,
        mut take: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<bool, E> {
        let mut hash = Sha256::new();
        let mut offset = 0;
        loop {
            let read = self.bucket.block_on(self.read(digest, offset, CHUNK_BYTES_MAX))?;
            let Some((chunk, total)) = read else { return Ok(false) };
            hash.update(&chunk);
            take(&chunk)?;
            offset += chunk.len() as u64;
            if chunk.is_empty() || offset >= total {
                return Ok(Digest(hash.finalize().into()) == digest);
            }
        }
    }

    /// Whether a blob is there and has its digest.
    pub async fn has_sound(&self, digest: Digest) -> Result<bool, BucketError> {
        let own = self.clone();
        self.bucket
            .threads
            .handle
            .spawn_blocking(move || own.read_whole(digest, |_| Ok(())))
            .await?
    }

    pub async fn delete(&self, digests: &[Digest]) -> Result<(), BucketError> {
        let paths: Vec<_> = digests.iter().map(|digest| Ok(self.path_of(*digest))).collect();
        let paths = futures_util::stream::iter(paths).boxed();
        let gone = |deleted| match deleted {
            Ok(_) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        };
        self.bucket.request(QUICK_LIMIT, |s3| s3.delete_stream(paths).map(gone).try_collect()).await
    }

    /// A URL with which anyone can read one blob for a while. It must not be logged.
    pub async fn signed_url(&self, digest: Digest) -> Result<String, BucketError> {
        let path = self.path_of(digest);
        self.bucket
            .request(QUICK_LIMIT, |s3| async move {
                Ok(s3.signed_url(hyper::Method::GET, &path, URL_LIFETIME).await?.into())
            })
            .await
    }
}

//! A worker's way to the bucket: a URL that a coordinator has signed. So a worker needs no
//! credentials, and can read only the blobs that it is sent to.

use super::http::{self, HEAD_LIMIT};
use crate::{FileError, Holding, Progress, Store};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Incoming};
use hyper::header::RANGE;
use hyper::{Request, Response, StatusCode};
use parking_lot::Mutex;
use std::time::{Duration, Instant};
use zkpnet_base::client::HttpClient;
use zkpnet_base::telemetry::table;
use zkpnet_config::BucketConfig;
use zkpnet_ledger::{BlobId, TenantId};

/// So many bytes are written to the store at once.
const CHUNK_BYTES: usize = 1 << 20;
/// How long a piece may take.
const CHUNK_LIMIT: Duration = Duration::from_secs(10);
/// How long a bucket that has failed is left alone. Each try could delay a task by seconds.
const PAUSE: Duration = Duration::from_secs(60);
/// The pauses between the requests to a busy server. They are few, because a coordinator can send
/// the rest of the blob.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];

#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error("the bucket does not have it")]
    Missing,
    /// The text never has the URL.
    #[error("{0}")]
    Failed(String),
    #[error(transparent)]
    Store(#[from] FileError),
}

pub struct Downloader {
    client: HttpClient,
    failed_at: Mutex<Option<Instant>>,
}

impl Downloader {
    pub fn new(config: &BucketConfig) -> Result<Self, String> {
        Ok(Self { client: http::client(config)?, failed_at: Mutex::default() })
    }

    pub fn is_paused(&self) -> bool {
        self.failed_at.lock().is_some_and(|at| at.elapsed() < PAUSE)
    }

    /// Writes a blob to the store, or the rest of it. The store checks the digest. This blocks
    /// while it writes.
    pub async fn download(
        &self,
        url: &str,
        id: BlobId,
        store: &Store,
    ) -> Result<(), DownloadError> {
        loop {
            let offset = store.received(id.digest, TenantId::DEFAULT);
            match self.download_from(url, id, offset, store).await {
                // Each turn adds a piece, so the loop ends.
                Err(DownloadError::Failed(_))
                    if store.received(id.digest, TenantId::DEFAULT) > offset => {}
                Err(error @ DownloadError::Failed(_)) => {
                    *self.failed_at.lock() = Some(Instant::now());
                    return Err(error);
                }
                ended => return ended,
            }
        }
    }

    async fn begin(&self, url: &str, offset: u64) -> Result<Response<Incoming>, DownloadError> {
        let request =
            Request::get(url).header(RANGE, format!("bytes={offset}-")).body(Bytes::new());
        let request = request.map_err(|_| failed(&"the URL is not valid"))?;
        let mut pauses = RETRY_PAUSES.into_iter();
        loop {
            let response = self.client.begin(request.clone(), HEAD_LIMIT).await;
            let response = response.map_err(|error| failed(&error))?;
            match (response.status().as_u16(), pauses.next()) {
                (408 | 429 | 500.., Some(pause)) => tokio::time::sleep(pause).await,
                _ => return Ok(response),
            }
        }
    }

    async fn download_from(
        &self,
        url: &str,
        id: BlobId,
        mut offset: u64,
        store: &Store,
    ) -> Result<(), DownloadError> {
        let response = self.begin(url, offset).await?;
        match response.status() {
            StatusCode::PARTIAL_CONTENT => {}
            StatusCode::OK if offset == 0 => {}
            StatusCode::NOT_FOUND | StatusCode::RANGE_NOT_SATISFIABLE => {
                return Err(DownloadError::Missing);
            }
            status => return Err(failed(&format!("it responds with {status}"))),
        }
        let mut body = response.into_body();
        let rest = body.size_hint().exact().ok_or_else(|| failed(&"it names no length"))?;
        let total = offset.saturating_add(rest);
        loop {
            let chunk = tokio::time::timeout(CHUNK_LIMIT, next_chunk(&mut body)).await;
            let chunk = chunk.ok().flatten().ok_or_else(|| failed(&"the rest does not come"))?;
            table::BUCKET_READ_BYTES.counter(&[]).increment(chunk.len() as u64);
            // Another attempt of the same task may be fetching the same input.
            if let Holding::Here(_) = store.holding(id) {
                return Ok(());
            }
            match store.receive(id, TenantId::DEFAULT, offset, total, &chunk)? {
                Progress::Complete(_) => return Ok(()),
                Progress::Partial(received) => offset = received,
            }
        }
    }
}

fn failed(reason: &dyn ToString) -> DownloadError {
    DownloadError::Failed(reason.to_string())
}

/// `None` if the body has ended or is cut off.
async fn next_chunk(body: &mut Incoming) -> Option<Vec<u8>> {
    let mut chunk = Vec::new();
    while chunk.len() < CHUNK_BYTES {
        let Some(frame) = body.frame().await else { break };
        chunk.extend_from_slice(&frame.ok()?.into_data().unwrap_or_default());
    }
    (!chunk.is_empty()).then_some(chunk)
}

//! The time limits and retries of requests.
//!
//! Most requests give up within seconds, so that an outage shows. Those of a transfer are retried
//! for longer, because one failed part would waste all the others.

use super::http::Connector;
use super::{Bucket, BucketError};
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::{BackoffConfig, RetryConfig};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long a request without much content may take, with its retries. An outage shows after this.
pub(super) const QUICK_LIMIT: Duration = Duration::from_secs(6);
/// The same for a request of a transfer. `http.rs` limits each try.
pub(super) const TRANSFER_LIMIT: Duration = Duration::from_secs(180);

const QUICK: RetryConfig = RetryConfig {
    backoff: pauses(Duration::from_millis(250), Duration::from_secs(1)),
    max_retries: 3,
    retry_timeout: QUICK_LIMIT,
};
const PATIENT: RetryConfig = RetryConfig {
    backoff: pauses(Duration::from_secs(1), Duration::from_secs(4)),
    max_retries: 5,
    // A retry has the signature of the first try, which is valid for 15 minutes.
    retry_timeout: Duration::from_secs(12 * 60),
};

const fn pauses(shortest: Duration, longest: Duration) -> BackoffConfig {
    BackoffConfig { init_backoff: shortest, max_backoff: longest, base: 4.0 }
}

/// Two clients that differ only in their retries.
pub(super) struct Clients {
    quick: AmazonS3,
    patient: AmazonS3,
    /// Whether a transfer has failed, and no request has been served since.
    is_down: AtomicBool,
}

impl Clients {
    pub(super) fn new(
        builder: AmazonS3Builder,
        for_credentials: Connector,
    ) -> object_store::Result<Self> {
        let builder = builder.with_retry(QUICK);
        let issuer = builder.clone().with_http_connector(for_credentials).build()?;
        let builder = builder.with_credentials(Arc::clone(issuer.credentials()));
        let quick = builder.clone().build()?;
        let patient = builder.with_retry(PATIENT).build()?;
        Ok(Self { quick, patient, is_down: AtomicBool::new(false) })
    }
}

impl Bucket {
    pub(super) async fn request<T: Send + 'static, F>(
        &self,
        limit: Duration,
        send: impl FnOnce(AmazonS3) -> F,
    ) -> Result<T, BucketError>
    where
        F: Future<Output = object_store::Result<T>> + Send + 'static,
    {
        let response = self.detach(within(limit, send(self.clients.quick.clone()))).await;
        self.clients.is_down.fetch_and(has_failed(&response), Ordering::Relaxed);
        response
    }

    /// Sends a request of a transfer. During an outage it gives up as quickly as any other request.
    pub(super) async fn transfer<T: Send + 'static, F>(
        &self,
        limit: Duration,
        send: impl FnOnce(AmazonS3) -> F,
    ) -> Result<T, BucketError>
    where
        F: Future<Output = object_store::Result<T>> + Send + 'static,
    {
        let clients = Arc::clone(&self.clients);
        let is_down = clients.is_down.load(Ordering::Relaxed);
        let request = send(if is_down { &clients.quick } else { &clients.patient }.clone());
        self.detach(async move {
            let response = within(limit, request).await;
            clients.is_down.store(has_failed(&response), Ordering::Relaxed);
            response
        })
        .await
    }
}

const fn has_failed<T>(response: &Result<T, BucketError>) -> bool {
    matches!(response, Err(BucketError::Failed(_)))
}

async fn within<T>(
    limit: Duration,
    request: impl Future<Output = object_store::Result<T>>,
) -> Result<T, BucketError> {
    let response = tokio::time::timeout(limit, request).await;
    Ok(response.map_err(|_| BucketError::Failed(format!("no response within {limit:?}")))??)
}

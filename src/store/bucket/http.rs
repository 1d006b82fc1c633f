//! Lets `object_store` send its requests with the HTTP client of all other parts.

use crate::CHUNK_BYTES_MAX;
use http_body_util::BodyExt as _;
use hyper::{Request, StatusCode};
use object_store::ClientOptions;
use object_store::client::{
    self, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use std::time::Duration;
use zkpnet_base::client::{ExchangeError, HttpClient, HttpOptions};
use zkpnet_base::tls::follow_authorities;
use zkpnet_config::BucketConfig;

const OPTIONS: HttpOptions = HttpOptions {
    connect_timeout: Duration::from_secs(3),
    idle_connections_max: 32,
    answer_bytes_max: 2 * CHUNK_BYTES_MAX,
    uses_proxy: true,
};
/// How long a server may take to begin its response, after the request has had time to arrive.
pub(super) const HEAD_LIMIT: Duration = Duration::from_secs(10);
/// How long a server may take to join the parts of an upload.
pub(super) const COMPLETE_LIMIT: Duration = Duration::from_secs(600);
/// The slowest transfer that does not count as a failure.
const BYTES_PER_SECOND_MIN: u64 = 200 << 10;

pub(super) fn client(config: &BucketConfig) -> Result<HttpClient, String> {
    let own = config.ca_file.as_deref().map(follow_authorities).transpose();
    let own = own.map_err(|error| format!("`bucket.ca_file`: {error}"))?;
    HttpClient::following(own, &OPTIONS).map_err(|error| format!("cannot set up TLS: {error}"))
}

/// The client for the service that issues credentials. Amazon's has a public certificate, also if
/// the bucket's server has a private one.
pub(super) fn client_for_credentials(of_bucket: HttpClient) -> Result<HttpClient, String> {
    let public =
        HttpClient::new(&OPTIONS).map_err(|error| format!("cannot set up TLS: {error}"))?;
    Ok(of_bucket.with_fallback(public))
}

#[derive(Clone)]
pub(super) struct Connector(pub(super) HttpClient);

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connector")
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<client::HttpClient> {
        Ok(client::HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (parts, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        // Only the request that completes an upload posts a body.
        let limit = match parts.method == hyper::Method::POST && !body.is_empty() {
            true => COMPLETE_LIMIT,
            false => HEAD_LIMIT + time_for(body.len()),
        };
        let head = self.0.begin(Request::from_parts(parts, body), limit).await.map_err(failure)?;
        let mut whole =
            self.0.read(head, limit + time_for(CHUNK_BYTES_MAX)).await.map_err(failure)?;
        // S3 responds to a stalled body with 400, which `object_store` does not retry.
        if whole.status() == StatusCode::BAD_REQUEST
            && String::from_utf8_lossy(whole.body()).contains("<Code>RequestTimeout</Code>")
        {
            *whole.status_mut() = StatusCode::REQUEST_TIMEOUT;
        }
        Ok(whole.map(Into::into))
    }
}

const fn time_for(bytes: usize) -> Duration {
    Duration::from_secs(bytes as u64 / BYTES_PER_SECOND_MIN)
}

/// The kind tells `object_store` whether it may repeat the request.
fn failure(error: ExchangeError) -> HttpError {
    let kind = match error {
        ExchangeError::NotSent(..) => HttpErrorKind::Connect,
        ExchangeError::Unknown(..) => HttpErrorKind::Request,
        ExchangeError::Late(_) => HttpErrorKind::Timeout,
        ExchangeError::Malformed(_) => HttpErrorKind::Decode,
    };
    HttpError::new(kind, error)
}

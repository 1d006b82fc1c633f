//! What every caller of a coordinator shares: an HTTP client with limits, and the addresses of the
//! coordinators with the way to the leader.
//!
//! The command line, the gateway, the exporter of traces and `zkpnet-bench` use the HTTP client.
//! Workers, the command line and `zkpnet-bench` use [`Addresses`]. The gateway has a list of its
//! own, because it knows more about each coordinator than its address.
//!
//! The HTTP client limits time and size, and follows no redirects.
//!
//! The most important result is the kind of failure. If no connection was made, the server has not
//! received the request. After any other failure, the request may have had an effect.

mod addresses;
mod cause;
mod dial;
mod restricted;
mod upload;

pub use self::upload::BodySource;
pub use addresses::{Addresses, choose_cluster};
pub use cause::{Cause, find_source};
pub use restricted::RestrictedClient;

use self::dial::Dialler;
use self::upload::StreamedBody;
use crate::tls::{Authorities, ServerCheck, remedy};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::{BodyExt as _, Either, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderMap, RETRY_AFTER};
use hyper::{Request, Response};
use hyper_rustls::{ConfigBuilderExt as _, HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;

/// How long an idle connection is kept. The client must close first. That includes connections that
/// never carried a request, which a burst leaves behind.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest head of an answer, in bytes.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// The most headers of an answer.
const HEADERS_MAX: usize = 64;

#[derive(Clone, Copy, Debug)]
pub struct HttpOptions {
    pub connect_timeout: Duration,
    /// The most idle connections to each server.
    pub idle_connections_max: usize,
    /// The longest body of an answer, in bytes.
    pub answer_bytes_max: usize,
    /// Whether to use the proxy that the environment names. It is never used for this machine.
    pub uses_proxy: bool,
}

/// The certificates that the client accepts for https.
#[derive(Clone, Debug)]
pub enum Trust {
    /// Those of the authorities that browsers trust.
    Browsers,
    /// Those that these authorities have issued, and their own.
    Authorities(RootCertStore),
    /// Every certificate. Only for requests without secrets, to a process of this machine: its
    /// certificate is for another name.
    Everyone,
}

/// Accepts every certificate.
#[derive(Debug)]
struct AnyCertificate;

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        crate::tls::provider().signature_verification_algorithms.supported_schemes()
    }
}

/// No valid answer was received.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeError {
    /// No connection was made, so the server has not received the request.
    #[error("no connection: {0}")]
    NotSent(String, Cause),
    /// The request may have arrived.
    #[error("no answer: {0}")]
    Unknown(String, Cause),
    /// The request may have arrived.
    #[error("no answer: not within {} ms", .0.as_millis())]
    Late(Duration),
    /// The answer breaks a rule. The request may have been fulfilled.
    #[error("a malformed answer: {0}")]
    Malformed(String),
}

impl ExchangeError {
    /// What happened, without the kind of the failure.
    #[must_use]
    pub fn reason(&self) -> String {
        match self {
            Self::NotSent(reason, _) | Self::Unknown(reason, _) | Self::Malformed(reason) => {
                reason.clone()
            }
            Self::Late(limit) => format!("not within {} ms", limit.as_millis()),
        }
    }

    #[must_use]
    pub const fn cause(&self) -> Cause {
        match self {
            Self::NotSent(_, cause) | Self::Unknown(_, cause) => *cause,
            Self::Late(_) | Self::Malformed(_) => Cause::Other,
        }
    }

    /// The request may have arrived, and its caller has no remedy.
    pub fn unknown(reason: impl ToString) -> Self {
        Self::Unknown(reason.to_string(), Cause::Other)
    }
}

/// The body of a request.
type Body = Either<Full<Bytes>, StreamedBody>;

/// Clones share their connections.
///
/// A server can close an idle connection just as a request is sent on it. So a request that cannot
/// be retried gets a new connection: an upload, or one with `Connection: close`.
#[derive(Clone)]
pub struct HttpClient {
    pooled: Client<HttpsConnector<Dialler>, Body>,
    unpooled: Client<HttpsConnector<Dialler>, Body>,
    answer_bytes_max: usize,
    /// Takes the requests to servers whose certificate is from none of this client's authorities.
    fallback: Option<Box<Self>>,
}

impl HttpClient {
    /// # Errors
    /// If TLS cannot be set up.
    pub fn new(options: &HttpOptions) -> Result<Self, rustls::Error> {
        Self::trusting(Trust::Browsers, options)
    }

    /// # Errors
    /// If TLS cannot be set up.
    pub fn trusting(trust: Trust, options: &HttpOptions) -> Result<Self, rustls::Error> {
        match trust {
            Trust::Browsers => Self::following(None, options),
            Trust::Authorities(roots) => Self::following(Some(roots.into()), options),
            Trust::Everyone => Self::build(Some(Arc::new(AnyCertificate)), options),
        }
    }

    /// Checks each new connection with the authorities of that moment. Without any, those of
    /// browsers are trusted.
    pub fn following(
        authorities: Option<Authorities>,
        options: &HttpOptions,
    ) -> Result<Self, rustls::Error> {
        Self::build(authorities.map(|own| Arc::new(ServerCheck::full(own)) as _), options)
    }

    /// Lets `fallback` reach the servers whose authority this client does not know. That costs a
    /// second handshake, but hyper-rustls does not reveal its list of authorities.
    #[must_use]
    pub fn with_fallback(self, fallback: Self) -> Self {
        Self { fallback: Some(Box::new(fallback)), ..self }
    }

    fn build(
        check: Option<Arc<dyn ServerCertVerifier>>,
        options: &HttpOptions,
    ) -> Result<Self, rustls::Error> {
        let proxies = options.uses_proxy.then(|| Arc::new(Matcher::from_env()));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls_config(check)?)
            .https_or_http()
            .enable_http1()
            .wrap_connector(Dialler::new(options.connect_timeout, proxies));
        let client = |idle_connections_max| {
            Client::builder(TokioExecutor::new())
                .pool_timer(TokioTimer::new())
                .pool_idle_timeout(IDLE_TIMEOUT)
                .pool_max_idle_per_host(idle_connections_max)
                .http1_max_buf_size(HEAD_BYTES_MAX)
                .http1_max_headers(HEADERS_MAX)
                .build(connector.clone())
        };
        Ok(Self {
            pooled: client(options.idle_connections_max),
            unpooled: client(0),
            answer_bytes_max: options.answer_bytes_max,
            fallback: None,
        })
    }

    /// Sends a request and reads the whole answer.
    pub async fn exchange(
        &self,
        request: Request<Bytes>,
        limit: Duration,
    ) -> Result<Response<Bytes>, ExchangeError> {
        within(limit, async { self.collect(self.send(request).await?).await }).await
    }

    /// Sends a request and reads the head of the answer.
    pub async fn begin(
        &self,
        request: Request<Bytes>,
        limit: Duration,
    ) -> Result<Response<Incoming>, ExchangeError> {
        within(limit, self.send(request)).await
    }

    /// Reads the body of an answer that [`Self::begin`] has returned.
    pub async fn read(
        &self,
        response: Response<Incoming>,
        limit: Duration,
    ) -> Result<Response<Bytes>, ExchangeError> {
        within(limit, self.collect(response)).await
    }

    async fn send(&self, request: Request<Bytes>) -> Result<Response<Incoming>, ExchangeError> {
        let whole = |request: Request<Bytes>| request.map(|bytes| Either::Left(Full::new(bytes)));
        let Some(fallback) = &self.fallback else { return self.send_body(whole(request)).await };
        match self.send_body(whole(request.clone())).await {
            Err(ExchangeError::NotSent(_, Cause::UnknownIssuer)) => {
                fallback.send_body(whole(request)).await
            }
            response => response,
        }
    }

    fn send_body(
        &self,
        request: Request<Body>,
    ) -> BoxFuture<'_, Result<Response<Incoming>, ExchangeError>> {
        let is_sent_once = matches!(request.body(), Either::Right(_))
            || request.headers().get(CONNECTION).is_some_and(|value| value == "close");
        let client = if is_sent_once { &self.unpooled } else { &self.pooled };
        Box::pin(async move {
            client.request(request).await.map_err(|error| {
                let text = causes(&error);
                let cause = Cause::from_error(&error);
                match find_source(&error).and_then(remedy) {
                    _ if !error.is_connect() => ExchangeError::Unknown(text, cause),
                    Some(remedy) => ExchangeError::NotSent(format!("{text}; {remedy}"), cause),
                    None => ExchangeError::NotSent(text, cause),
                }
            })
        })
    }

    async fn collect(
        &self,
        response: Response<Incoming>,
    ) -> Result<Response<Bytes>, ExchangeError> {
        let (parts, body) = response.into_parts();
        let body = Limited::new(body, self.answer_bytes_max).collect().await.map_err(|error| {
            let text = error.to_string();
            if error.is::<LengthLimitError>() {
                ExchangeError::Malformed(text)
            } else {
                ExchangeError::unknown(text)
            }
        })?;
        Ok(Response::from_parts(parts, body.to_bytes()))
    }
}

/// Without a check of its own, it trusts the authorities of browsers.
fn tls_config(check: Option<Arc<dyn ServerCertVerifier>>) -> Result<ClientConfig, rustls::Error> {
    let tls = ClientConfig::builder_with_provider(crate::tls::provider())
        .with_safe_default_protocol_versions()?;
    let mut tls = match check {
        None => tls.with_webpki_roots().with_no_client_auth(),
        Some(check) => {
            let tls = tls.dangerous().with_custom_certificate_verifier(check);
            let mut tls = tls.with_no_client_auth();
            // A resumed session would outlive its authority.
            tls.resumption = rustls::client::Resumption::disabled();
            tls
        }
    };
    tls.kx_selector = &crate::tls::AlwaysHybrid;
    Ok(tls)
}

async fn within<T>(
    limit: Duration,
    part: impl Future<Output = Result<T, ExchangeError>>,
) -> Result<T, ExchangeError> {
    tokio::time::timeout(limit, part).await.map_err(|_| ExchangeError::Late(limit))?
}

/// How long a server wants to be left alone. The header has seconds or a date. `now_ms` is the
/// Unix time.
pub fn retry_after_ms(headers: &HeaderMap, now_ms: u64) -> Option<u64> {
    let text = headers.get(RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = text.parse::<u64>() {
        return Some(seconds.saturating_mul(1000));
    }
    let date = OffsetDateTime::parse(text, &Rfc2822).ok()?.unix_timestamp();
    Some(u64::try_from(date).ok()?.saturating_mul(1000).saturating_sub(now_ms))
}

/// The causes of an error. The error itself only says in which phase it happened.
fn causes(error: &dyn Error) -> String {
    let mut causes = Vec::new();
    let mut cause = error.source();
    while let Some(error) = cause {
        causes.push(error.to_string());
        cause = error.source();
    }
    if causes.is_empty() { error.to_string() } else { causes.join(": ") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn the_kind_of_a_failure_says_whether_the_request_may_have_arrived() {
        let client = HttpClient::new(&HttpOptions {
            connect_timeout: Duration::from_secs(10),
            idle_connections_max: 0,
            answer_bytes_max: 8,
            uses_proxy: false,
        });
        let client = client.unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let call = |limit| client.exchange(Request::get(&url).body(Bytes::new()).unwrap(), limit);
        // The system accepts the connection, and no one reads the request.
        let late = call(Duration::from_millis(50)).await;
        assert!(matches!(late, Err(ExchangeError::Late(_))), "{late:?}");
        drop(listener);
        let refused = call(Duration::from_secs(10)).await;
        assert!(matches!(refused, Err(ExchangeError::NotSent(..))), "{refused:?}");
    }

    #[test]
    fn a_server_says_in_seconds_or_with_a_date_when_to_come_back() {
        let now = 1_445_412_470_000;
        for (text, expected) in [
            ("120", Some(120_000)),
            ("Wed, 21 Oct 2015 07:28:00 GMT", Some(10_000)),
            ("Wed, 21 Oct 2015 07:27:00 GMT", Some(0)),
            ("soon", None),
        ] {
            let headers = HeaderMap::from_iter([(RETRY_AFTER, text.parse().unwrap())]);
            assert_eq!(retry_after_ms(&headers, now), expected, "{text}");
        }
    }
}

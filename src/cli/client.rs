//! The HTTP client of the commands. Its calls block, and have limits on time and size.

use super::printable;
use anyhow::{Context, bail};
use bytes::{Buf as _, Bytes};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, DATE, ETAG, HeaderValue, USER_AGENT};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response, Uri};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::fmt;
use std::io::{self, Read};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::sync::OnceLock;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;
use tokio::runtime::Runtime;
use tokio::time::{Instant, timeout_at};
use zkpnet_base::client::{BodySource, Cause, ExchangeError, HttpClient, HttpOptions, Trust};
use zkpnet_base::common::is_usable_address;
use zkpnet_base::net::is_loopback;
use zkpnet_circom::parse_json;

const HTTP: HttpOptions = HttpOptions {
    connect_timeout: Duration::from_secs(5),
    // Connections do not notice that the server has closed them while no call is in progress.
    idle_connections_max: 0,
    // A full page of tasks is far below it.
    answer_bytes_max: 64 << 20,
    uses_proxy: true,
};
/// Time limit of a whole request, not counting the time that the server is asked to wait.
pub(super) const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// The ledger's limits keep every list of circuits or workers within so many pages.
const LIST_PAGES_MAX: usize = 8_000;
/// Services send something at least every 15 seconds to those that follow events.
const SILENCE_MAX: Duration = Duration::from_secs(40);

pub struct Client {
    http: HttpClient,
    runtime: &'static Runtime,
    /// The URL before the API's paths. Behind a proxy it may end in a path prefix.
    base: String,
    /// The value of `Authorization`.
    authorization: Option<HeaderValue>,
}

/// A response. Only its body has the members of objects in the server's order.
pub(super) struct Page {
    pub(super) json: Value,
    pub(super) body: Bytes,
}

/// How an upload has ended.
pub(super) enum Uploaded {
    Sent(Result<Value, CallError>),
    /// No connection was made.
    NotSent(CallError),
}

/// Why a request to the service did not succeed.
#[derive(Debug)]
pub enum CallError {
    /// The service answered with an error.
    Problem {
        status: u16,
        detail: String,
        code: String,
        request_id: String,
        task_id: String,
    },
    NoResponse {
        base: String,
        reason: String,
        cause: Cause,
    },
    /// The response is not one of zkpnet's.
    Unexpected {
        base: String,
        reason: String,
    },
}

impl std::error::Error for CallError {}

impl CallError {
    /// Whether the service refused the request and would refuse it again.
    pub(super) const fn is_refusal(&self) -> bool {
        matches!(self, Self::Problem { status: 400..=499, .. } | Self::Unexpected { .. })
            && !self.is_limit()
    }

    pub(super) fn has_code(&self, wanted: &str) -> bool {
        matches!(self, Self::Problem { code, .. } if code == wanted)
    }

    /// Whether a plain request has met a port that serves HTTPS, and so had no effect.
    pub(super) fn is_https_port(&self) -> bool {
        matches!(self, Self::NoResponse { cause: Cause::NotHttp, .. })
    }

    const fn is_limit(&self) -> bool {
        matches!(self, Self::Problem { status: 429, .. })
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Problem { status, detail, code, request_id, task_id } => {
                write!(f, "{} ({status} {}", printable(detail), printable(code))?;
                if !task_id.is_empty() {
                    write!(f, ", task {}", printable(task_id))?;
                }
                if !request_id.is_empty() {
                    write!(f, ", request {}", printable(request_id))?;
                }
                f.write_str(")")
            }
            Self::NoResponse { base, reason, cause } => {
                write!(f, "no answer from {base}: {}", printable(reason))?;
                if self.is_https_port() {
                    f.write_str(
                        "; the port may serve HTTPS: begin the address with https://, or name the \
                         node's configuration with --config instead",
                    )?;
                }
                if *cause == Cause::NotTls {
                    f.write_str(
                        "; the port may serve plain HTTP: to send unencrypted, begin --server with \
                         http://",
                    )?;
                }
                Ok(())
            }
            Self::Unexpected { base, reason } => {
                write!(f, "{base} does not answer as it should: {}", printable(reason))
            }
        }
    }
}

impl Client {
    /// A client that accepts any certificate. Use it only for processes of this machine, and send
    /// them no secrets: their certificates are for the name that others use.
    pub fn local(server: &str) -> anyhow::Result<Self> {
        Self::trusting(Trust::Everyone, server)
    }

    pub(super) fn trusting(trust: Trust, server: &str) -> anyhow::Result<Self> {
        let base = with_scheme(server.trim_end_matches('/'), false);
        let uri: Uri = base.parse().with_context(|| format!("{server:?} is no address"))?;
        let scheme = uri.scheme_str().unwrap_or_default();
        if !matches!(scheme, "http" | "https") || uri.host().is_none_or(str::is_empty) {
            bail!(
                "{server:?} is neither HOST:PORT nor a URL such as http://127.0.0.1:8080 or \
                 https://zkpnet.example.com"
            );
        }
        if base.contains(['?', '#']) {
            bail!("{server:?} must not have a query or a fragment");
        }
        let http = HttpClient::trusting(trust, &HTTP).context("cannot set up TLS")?;
        let runtime = runtime().context("cannot start tokio")?;
        Ok(Self { http, runtime, base, authorization: None })
    }

    /// Sends an API key or the cluster's token with every request.
    pub(super) fn with_bearer(mut self, bearer: Option<&str>) -> anyhow::Result<Self> {
        if let Some(bearer) = bearer {
            let mut value = HeaderValue::from_str(&format!("Bearer {bearer}"))
                .context("the API key or token has characters that no header can carry")?;
            value.set_sensitive(true);
            self.authorization = Some(value);
        }
        Ok(self)
    }

    /// Requests a page. The service may take `wait` longer to answer.
    pub fn get(&self, path_and_query: &str, wait: Duration) -> Result<Value, CallError> {
        self.get_within(path_and_query, EXCHANGE_TIMEOUT + wait)
    }

    /// Requests all pages of `/api/v1/NAME`, and joins their arrays `NAME`.
    pub(super) fn list(&self, name: &str) -> Result<Value, CallError> {
        self.list_within(name, EXCHANGE_TIMEOUT)
    }

    /// The same with a time limit for each page.
    pub(super) fn list_within(&self, name: &str, limit: Duration) -> Result<Value, CallError> {
        let mut items = Vec::new();
        let mut query = String::new();
        for _ in 0..LIST_PAGES_MAX {
            let request = Request::get(self.url(&format!("/api/v1/{name}{query}")));
            let request = request.header(ACCEPT, "application/json; pages=true");
            let mut page = self.call(request, Bytes::new(), limit)?;
            let cursor = page.get("next_cursor").and_then(Value::as_str).map(percent_encode);
            let Some(Value::Array(own)) = page.get_mut(name) else { return Ok(page) };
            items.append(own);
            let Some(cursor) = cursor else {
                *own = items;
                return Ok(page);
            };
            query = format!("?cursor={cursor}");
        }
        Err(self.unexpected(format!("more than {LIST_PAGES_MAX} pages of {name}")))
    }

    /// Requests a page with the given time limit.
    pub(super) fn get_within(
        &self,
        path_and_query: &str,
        limit: Duration,
    ) -> Result<Value, CallError> {
        Ok(self.get_page(path_and_query, limit)?.json)
    }

    /// Like [`Self::get_within`], for a response in which the order of members matters.
    pub(super) fn get_page(&self, path: &str, limit: Duration) -> Result<Page, CallError> {
        let request = self.finish(Request::get(self.url(path)), Bytes::new())?;
        let response = self.wait(self.http.exchange(request, limit))?;
        Ok(Page { json: self.json_body(&response)?, body: response.into_body() })
    }

    /// Like [`Self::get_within`], for a response that is not printed as JSON.
    pub(super) fn read<T: DeserializeOwned>(
        &self,
        path: &str,
        limit: Duration,
    ) -> Result<T, CallError> {
        decode(&self.get_within(path, limit)?)
    }

    pub(super) fn delete(&self, path: &str) -> Result<Value, CallError> {
        self.send(Method::DELETE, path, &[], Bytes::new())
    }

    /// Requests a page. Also returns the server's time in seconds since 1970, if it sends the time.
    pub(super) fn get_with_time(
        &self,
        path: &str,
        limit: Duration,
    ) -> Result<(Value, Option<i64>), CallError> {
        let response = self.begin(Request::get(self.url(path)), limit)?;
        let date = response.headers().get(DATE).and_then(|date| date.to_str().ok());
        let time = date.and_then(|date| OffsetDateTime::parse(date, &Rfc2822).ok());
        let time = time.map(OffsetDateTime::unix_timestamp);
        let response = self.wait(self.http.read(response, limit))?;
        let page = parse_json(response.body());
        Ok((page.map_err(|error| self.unexpected(format!("not JSON at {path}: {error}")))?, time))
    }

    /// Sends a JSON body with headers.
    pub fn post(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: &impl Serialize,
    ) -> Result<Value, CallError> {
        self.send(Method::POST, path, headers, encode(body))
    }

    /// Sends a request with a body. The body is JSON, unless a header says something else.
    pub(super) fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> Result<Value, CallError> {
        let mut request = Request::builder().method(method).uri(self.url(path));
        if !headers.iter().any(|(name, _)| *name == CONTENT_TYPE.as_str()) {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        self.call(request, body, EXCHANGE_TIMEOUT)
    }

    /// Sends so many bytes of `source` as a binary body. The outer error is that of the source.
    pub(super) fn upload<S: BodySource>(
        &self,
        path: &str,
        idempotency_key: &str,
        bytes: u64,
        source: &mut S,
    ) -> Result<Uploaded, S::Error> {
        let request = Request::post(self.url(path))
            .header(CONTENT_TYPE, "application/octet-stream")
            .header("idempotency-key", idempotency_key);
        let request = match self.finish(request, Bytes::new()) {
            Ok(request) => request,
            Err(error) => return Ok(Uploaded::NotSent(error)),
        };
        Ok(self.uploaded(self.runtime.block_on(self.http.upload(request, bytes, source))?))
    }

    /// The same for JSON.
    pub(super) fn submit(&self, path: &str, idempotency_key: &str, body: Bytes) -> Uploaded {
        let request = Request::post(self.url(path))
            .header(CONTENT_TYPE, "application/json")
            .header("idempotency-key", idempotency_key);
        self.finish(request, body).map_or_else(Uploaded::NotSent, |request| {
            self.uploaded(self.runtime.block_on(self.http.exchange(request, EXCHANGE_TIMEOUT)))
        })
    }

    fn uploaded(&self, outcome: Result<Response<Bytes>, ExchangeError>) -> Uploaded {
        match outcome {
            Ok(response) => Uploaded::Sent(self.json_body(&response)),
            Err(failure @ ExchangeError::NotSent(..)) => Uploaded::NotSent(self.failed(&failure)),
            Err(failure) => Uploaded::Sent(Err(self.failed(&failure))),
        }
    }

    /// Checks only whether a page answers with success.
    pub(super) fn probe(&self, path: &str, limit: Duration) -> Result<(), CallError> {
        let request = self.finish(Request::get(self.url(path)), Bytes::new())?;
        let status = self.wait(self.http.begin(request, limit))?.status();
        if status.is_success() {
            return Ok(());
        }
        Err(self.unexpected(format!("status {} at {path}", status.as_u16())))
    }

    /// Downloads a large response as a stream. The whole download must finish within `limit`.
    pub(super) fn download(
        &self,
        path: &str,
        limit: Duration,
    ) -> Result<impl Read + use<>, CallError> {
        let deadline = Some(Instant::now() + limit);
        let response = self.begin(Request::get(self.url(path)), limit.min(EXCHANGE_TIMEOUT))?;
        let body = response.into_body();
        let rest = Bytes::new();
        Ok(Download { runtime: self.runtime, body, rest, deadline })
    }

    /// Downloads a small response. Also returns its `ETag` without the quotes.
    pub(super) fn get_bytes(&self, path: &str) -> Result<(Bytes, Option<String>), CallError> {
        let response = self.begin(Request::get(self.url(path)), EXCHANGE_TIMEOUT)?;
        let tag = response.headers().get(ETAG).and_then(|tag| tag.to_str().ok());
        let tag = tag.and_then(|tag| Some(tag.split('"').nth(1)?.to_owned()));
        Ok((self.wait(self.http.read(response, EXCHANGE_TIMEOUT))?.into_body(), tag))
    }

    /// Opens a stream of events that continues after the last event received, if there is one.
    /// `None` if there will be no further event.
    pub(super) fn events(
        &self,
        path: &str,
        last_id: &str,
    ) -> Result<Option<impl Read + use<>>, CallError> {
        let mut request = Request::get(self.url(path));
        if !last_id.is_empty() {
            request = request.header("last-event-id", last_id);
        }
        let response = self.begin(request, EXCHANGE_TIMEOUT)?;
        let is_over = response.status().as_u16() == 204;
        let body = response.into_body();
        let rest = Bytes::new();
        let stream = Download { runtime: self.runtime, body, rest, deadline: None };
        Ok((!is_over).then_some(stream))
    }

    /// Sends a request without a body, and returns a successful answer whose body is arriving.
    fn begin(&self, request: Builder, limit: Duration) -> Result<Response<Incoming>, CallError> {
        let request = self.finish(request, Bytes::new())?;
        let response = self.wait(self.http.begin(request, limit))?;
        if response.status().is_success() {
            return Ok(response);
        }
        let response = self.wait(self.http.read(response, EXCHANGE_TIMEOUT))?;
        Err(self.refusal(response.status().as_u16(), response.body()))
    }

    /// The error for a broken connection.
    pub(super) fn lost(&self, error: &dyn fmt::Display) -> CallError {
        self.failed(&ExchangeError::unknown(error))
    }

    fn failed(&self, error: &ExchangeError) -> CallError {
        // To hyper, a malformed header looks like a TLS alert. Only a handshake tells them apart.
        let serves_https = |address| url_of(address).starts_with("https:");
        let cause = match error.cause() {
            Cause::NotHttp if !self.base.strip_prefix("http://").is_some_and(serves_https) => {
                Cause::Other
            }
            cause => cause,
        };
        CallError::NoResponse { base: self.base.clone(), reason: error.reason(), cause }
    }

    /// The error for a response without success.
    fn refusal(&self, status: u16, body: &[u8]) -> CallError {
        match parse_json(body) {
            Ok(problem) if problem.get("code").is_some() => {
                let text = |name| super::member(&problem, name);
                let detail = text("detail");
                let code = text("code");
                let request_id = text("request_id");
                let task_id = text("task_id");
                CallError::Problem { status, detail, code, request_id, task_id }
            }
            // A proxy answers so if it cannot reach the service, or gives up on a connection.
            _ if status == 408 || status >= 500 => self.lost(&format!("status {status}")),
            _ => self.unexpected(format!("status {status}")),
        }
    }

    fn url(&self, path_and_query: &str) -> String {
        format!("{}{path_and_query}", self.base)
    }

    pub(super) fn unexpected(&self, reason: String) -> CallError {
        CallError::Unexpected { base: self.base.clone(), reason }
    }

    fn finish(&self, request: Builder, body: Bytes) -> Result<Request<Bytes>, CallError> {
        let mut request = request.header(USER_AGENT, concat!("zkpnet/", env!("CARGO_PKG_VERSION")));
        if let Some(authorization) = &self.authorization {
            request = request.header(AUTHORIZATION, authorization);
        }
        request.body(body).map_err(|error| self.lost(&error))
    }

    /// Blocks until a part of a call is done.
    fn wait<T>(
        &self,
        part: impl Future<Output = Result<T, ExchangeError>>,
    ) -> Result<T, CallError> {
        self.runtime.block_on(part).map_err(|error| self.failed(&error))
    }

    fn call(&self, request: Builder, body: Bytes, limit: Duration) -> Result<Value, CallError> {
        let request = self.finish(request, body)?;
        self.json_body(&self.wait(self.http.exchange(request, limit))?)
    }

    fn json_body(&self, response: &Response<Bytes>) -> Result<Value, CallError> {
        let status = response.status().as_u16();
        if !response.status().is_success() {
            return Err(self.refusal(status, response.body()));
        }
        if status == 204 {
            return Ok(Value::Null);
        }
        parse_json(response.body()).map_err(|error| {
            self.unexpected(format!("status {status} with a body that is not JSON ({error})"))
        })
    }
}

/// Reads a response as one of `zkpnet_api`. Requests return JSON, because `--output json`
/// must also print the fields of a newer server.
pub(super) fn decode<T: DeserializeOwned>(response: &Value) -> Result<T, CallError> {
    // serde's message quotes the value, which could be an API key.
    T::deserialize(response).map_err(|_| CallError::Unexpected {
        base: "the service".to_owned(),
        reason: "a field of its response has the wrong type".to_owned(),
    })
}

pub(super) fn encode(request: &impl Serialize) -> Bytes {
    // Strings, numbers and JSON that was parsed before always serialise.
    serde_json::to_vec(request).unwrap_or_default().into()
}

/// The body of a large response.
struct Download {
    runtime: &'static Runtime,
    body: Incoming,
    /// What has arrived and was not read yet.
    rest: Bytes,
    /// `None` if the body has no end. Then each piece must come within [`SILENCE_MAX`].
    deadline: Option<Instant>,
}

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            let body = &mut self.body;
            let deadline = self.deadline;
            let deadline = deadline.unwrap_or_else(|| Instant::now() + SILENCE_MAX);
            let frame = self.runtime.block_on(async { timeout_at(deadline, body.frame()).await });
            let Some(frame) = frame? else { return Ok(0) };
            self.rest = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
        }
        (&mut self.rest).reader().read(buffer)
    }
}

/// The runtime of all clients. It is never dropped, so a name that is still being resolved does not
/// delay the end of a command.
pub(super) fn runtime() -> io::Result<&'static Runtime> {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    if let Some(runtime) = RUNTIME.get() {
        return Ok(runtime);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(RUNTIME.get_or_init(|| runtime))
}

/// The URL of a server that was given as `host:port`, with or without a path. Other texts stay as
/// they are. Only loopback without a CA file means plain HTTP.
pub(super) fn with_scheme(server: &str, has_ca_file: bool) -> String {
    let address = server.split('/').next().unwrap_or_default();
    let scheme = match address.rsplit_once(':').filter(|_| is_usable_address(address)) {
        Some((host, _)) if is_loopback(host) && !has_ca_file => "http://",
        Some(_) => "https://",
        None => "",
    };
    format!("{scheme}{server}")
}

/// How long a node may take to show that it serves HTTPS.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(3);

/// The URL of the node at `host:port`, with the scheme that it serves. Members do not announce
/// theirs. The question has no secrets, so any certificate will do.
pub(super) fn url_of(address: &str) -> String {
    let https = format!("https://{address}");
    let responses = Client::trusting(Trust::Everyone, &https).is_ok_and(|client| {
        !matches!(client.probe("/livez", HANDSHAKE_LIMIT), Err(CallError::NoResponse { .. }))
    });
    if responses { https } else { format!("http://{address}") }
}

/// Whether requests to this URL leave this machine unencrypted.
pub(super) fn is_exposed(url: &str) -> bool {
    let Ok(uri) = url.parse::<Uri>() else { return false };
    uri.scheme_str() == Some("http") && !is_loopback(uri.host().unwrap_or_default())
}

/// How long this machine may take to accept a connection. A firewall may drop the packets.
const LOOPBACK_LIMIT: Duration = Duration::from_millis(300);

/// The loopback address at which a process accepts connections on this port.
pub(super) fn listening_on(port: u16) -> Option<SocketAddr> {
    let loopback: [IpAddr; 2] = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
    let mut addresses = loopback.into_iter().map(|ip| SocketAddr::new(ip, port));
    addresses.find(|address| TcpStream::connect_timeout(address, LOOPBACK_LIMIT).is_ok())
}

/// The address of this port on this machine: 127.0.0.1, unless a process listens only on ::1.
pub(super) fn on_this_machine(port: u16) -> SocketAddr {
    listening_on(port).unwrap_or_else(|| (Ipv4Addr::LOCALHOST, port).into())
}

/// Encodes a text as a part of a path or a query.
pub(super) fn percent_encode(text: &str) -> String {
    const ENCODED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, ENCODED).to_string()
}

pub(super) fn circuit_path(name: &str) -> String {
    format!("/api/v1/circuits/{}", percent_encode(name))
}

//! A client of the HTTP API, and the reading side of small servers for tests.

use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::time::Duration;
use ureq::Error;
use ureq::http::{HeaderMap, Request};
use ureq::tls::{TlsConfig, TlsConfigBuilder};

/// The largest body that a test reads.
const BODY_BYTES_MAX: u64 = 256 << 20;

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    /// The body as text, even if it is not valid UTF-8.
    pub text: String,
    /// The body, if it is JSON. Otherwise its text.
    pub body: Value,
}

impl Response {
    fn read(mut response: ureq::http::Response<ureq::Body>) -> Result<Self, Error> {
        let bytes = response.body_mut().with_config().limit(BODY_BYTES_MAX).read_to_vec()?;
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let body = serde_json::from_str(&text).unwrap_or_else(|_| Value::String(text.clone()));
        let (head, _) = response.into_parts();
        Ok(Self { status: head.status.as_u16(), headers: head.headers, text, body })
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text))
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|value| value.to_str().unwrap())
    }

    /// The problem document. Checks what all problem documents have in common.
    pub fn problem(&self) -> Value {
        assert_eq!(self.header("content-type"), Some("application/problem+json"), "{}", self.text);
        let problem = self.json();
        assert_eq!(problem["status"], self.status);
        assert_eq!(problem["success"], false);
        assert_eq!(problem["error"], problem["detail"]);
        let code = problem["code"].as_str().unwrap();
        assert_eq!(problem["type"], format!("urn:zkpnet:problem:{code}"));
        assert_eq!(problem["request_id"].as_str(), self.header("x-request-id"));
        assert!(problem["instance"].as_str().unwrap().starts_with('/'));
        assert_eq!(self.header("retry-after").is_some(), matches!(self.status, 429 | 503));
        problem
    }

    pub fn problem_code(&self) -> String {
        self.problem()["code"].as_str().unwrap().to_owned()
    }
}

/// ureq's TLS settings, with the service's provider of cryptography.
pub fn tls_config() -> TlsConfigBuilder {
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    TlsConfig::builder().unversioned_rustls_crypto_provider(provider.into())
}

/// A client of one server. It does not retry. Clones share its connections.
#[derive(Clone, Debug)]
pub struct Client {
    agent: ureq::Agent,
    address: String,
}

impl Client {
    pub fn new(address: &str) -> Self {
        let limit = Duration::from_secs(100);
        Self::with_limits(address, limit, limit)
    }

    /// Each request fails after `limit`, and after `connect` if there is no connection by then.
    pub fn with_limits(address: &str, connect: Duration, limit: Duration) -> Self {
        let config = ureq::Agent::config_builder()
            .timeout_connect(Some(connect))
            .timeout_global(Some(limit))
            .http_status_as_error(false)
            // Tests check the redirect itself.
            .max_redirects(0)
            .build();
        Self { agent: config.into(), address: address.to_owned() }
    }

    /// The host and the port.
    pub fn address(&self) -> &str {
        &self.address
    }

    pub fn get(&self, path: &str) -> Result<Response, Error> {
        Response::read(self.agent.get(self.uri(path)).call()?)
    }

    fn uri(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// Sends JSON.
    pub fn post(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        body: &Value,
    ) -> Result<Response, Error> {
        let headers = [&[("content-type", "application/json")], headers].concat();
        self.send("POST", path, &headers, body.to_string().as_bytes())
    }

    pub fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Result<Response, Error> {
        let mut request = Request::builder().method(method).uri(self.uri(path));
        for (name, value) in headers {
            // As bytes, a value may be other than ASCII.
            request = request.header(*name, value.as_bytes());
        }
        let request = self.agent.configure_request(request.body(body).unwrap());
        Response::read(self.agent.run(request.allow_non_standard_methods(true).build())?)
    }

    /// Opens a stream of events. Any other response is the error. Panics without a response.
    pub fn events(
        &self,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<EventStream, Box<Response>> {
        let mut request = self.agent.get(self.uri(path));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = request.call().unwrap_or_else(|error| panic!("GET {path}: {error}"));
        if response.status().as_u16() != 200 {
            return Err(Box::new(Response::read(response).unwrap()));
        }
        Ok(EventStream(BufReader::new(response.into_body().into_reader())))
    }

    /// Submits a tree under an idempotency key. Returns the task's id if it was acknowledged.
    pub fn submit(&self, key: &str, body: &Value) -> Option<String> {
        let headers = [("idempotency-key", key)];
        let response = self.post("/api/v1/tasks/merkle", &headers, body).ok()?;
        let is_taken = [200, 202].contains(&response.status);
        is_taken.then(|| response.body["task_id"].as_str().unwrap().to_owned())
    }
}

/// An event that a server has sent.
#[derive(Clone, Debug, PartialEq)]
pub struct SentEvent {
    pub id: String,
    pub kind: String,
    pub data: Value,
}

/// The events of an open stream. The iterator ends when the connection does.
pub struct EventStream(BufReader<ureq::BodyReader<'static>>);

impl Iterator for EventStream {
    type Item = SentEvent;

    fn next(&mut self) -> Option<SentEvent> {
        let mut id = String::new();
        let mut kind = String::new();
        let mut data = None;
        loop {
            let mut line = String::new();
            self.0.read_line(&mut line).ok().filter(|read| *read > 0)?;
            match line.trim_end().split_once(": ") {
                Some(("id", text)) => id = text.to_owned(),
                Some(("event", text)) => kind = text.to_owned(),
                Some(("data", text)) => data = Some(serde_json::from_str(text).unwrap()),
                Some(_) => {}
                None => {
                    if let Some(data) = data {
                        return Some(SentEvent { id, kind, data });
                    }
                }
            }
        }
    }
}

/// A client whose requests must be answered: it panics if one is not.
#[derive(Clone)]
pub struct HttpClient {
    pub addr: SocketAddr,
    client: Client,
}

impl HttpClient {
    pub fn new(addr: SocketAddr) -> Self {
        Self { addr, client: Client::new(&addr.to_string()) }
    }

    pub fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Response {
        let response = self.client.send(method, path, headers, body);
        response.unwrap_or_else(|error| panic!("{method} {path}: {error}"))
    }

    pub fn get(&self, path: &str) -> Response {
        self.client.get(path).unwrap_or_else(|error| panic!("GET {path}: {error}"))
    }

    /// See [`Client::events`].
    pub fn events(
        &self,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<EventStream, Box<Response>> {
        self.client.events(path, headers)
    }

    /// Sends JSON.
    pub fn post(&self, path: &str, headers: &[(&str, &str)], body: &str) -> Response {
        let headers = [&[("content-type", "application/json")], headers].concat();
        self.send("POST", path, &headers, body.as_bytes())
    }
}

/// A request as it arrived at a test's own server, with header names in lower case.
#[derive(Clone, Debug)]
pub struct Seen {
    pub method: String,
    pub target: String,
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl Seen {
    /// Reads a request. Returns `None` if the connection ends first.
    pub fn read(reader: &mut impl BufRead) -> Option<Self> {
        let mut line = || {
            let mut text = String::new();
            (reader.read_line(&mut text).ok()? > 0).then(|| text.trim_end().to_owned())
        };
        let first = line()?;
        let mut words = first.split(' ');
        let method = words.next()?.to_owned();
        let target = words.next()?.to_owned();
        let mut headers = Vec::new();
        while let Some((name, value)) = line()?.split_once(':') {
            headers.push((name.to_ascii_lowercase(), value.trim().to_owned()));
        }
        let mut seen = Self { method, target, headers, body: Vec::new() };
        let length = seen.header("content-length").map_or(0, |value| value.parse().unwrap());
        seen.body = vec![0; length];
        reader.read_exact(&mut seen.body).ok()?;
        Some(seen)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(named, _)| named == name).map(|(_, value)| value.as_str())
    }
}

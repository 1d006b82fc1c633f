//! The requests of one tenant, or of the operator.

use crate::target::{Kind, authority};
use anyhow::Context as _;
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, CONTENT_RANGE, CONTENT_TYPE, HeaderValue};
use hyper::{Method, Request, Response};
use serde_json::{Value, json};
use std::fmt;
use std::time::Duration;
use zkpnet_base::client::{ExchangeError, HttpClient, HttpOptions};
use zkpnet_store::{CHUNK_BYTES_MAX, sha256};

/// A request that takes longer has failed.
const LIMIT: Duration = Duration::from_secs(90);

/// A request that was refused, or got no response.
#[derive(Debug)]
pub(super) struct Failure {
    /// 0 without a response.
    pub(super) status: u16,
    pub(super) code: String,
    detail: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.detail)
    }
}

impl std::error::Error for Failure {}

impl From<ExchangeError> for Failure {
    fn from(error: ExchangeError) -> Self {
        Self { status: 0, detail: error.to_string(), code: Kind::from(error).0 }
    }
}

fn not_sent(error: impl std::error::Error) -> Failure {
    Failure { status: 0, code: "bad_request".to_owned(), detail: error.to_string() }
}

/// Returns the body of a response with success.
fn judged(response: Response<Bytes>) -> Result<Bytes, Failure> {
    let status = response.status();
    let body = response.into_body();
    if status.is_success() {
        return Ok(body);
    }
    let status = status.as_u16();
    let problem = parsed(&body);
    let code = problem["code"].as_str().map_or_else(|| format!("status_{status}"), str::to_owned);
    Err(Failure { status, code, detail: text(&problem, "detail") })
}

pub(super) fn parsed(body: &[u8]) -> Value {
    serde_json::from_slice(body).unwrap_or_default()
}

pub(super) fn text(object: &Value, field: &str) -> String {
    object[field].as_str().unwrap_or_default().to_owned()
}

/// Each tenant has connections of its own.
pub(super) struct Tenant {
    http: HttpClient,
    /// The host and the port.
    pub(super) server: String,
    authorization: HeaderValue,
}

impl Tenant {
    pub(super) fn new(url: &str, key: &str) -> anyhow::Result<Self> {
        let http = HttpClient::new(&HttpOptions {
            connect_timeout: Duration::from_secs(10),
            idle_connections_max: 128,
            answer_bytes_max: 4 << 20,
            uses_proxy: false,
        })?;
        let authorization = HeaderValue::try_from(format!("Bearer {key}"));
        let authorization = authorization.context("this is no token and no API key")?;
        Ok(Self { http, server: authority(url)?, authorization })
    }

    /// Creates a tenant whose name no other run has. Only an operator may do that.
    pub(super) async fn create(&self, name: &str) -> anyhow::Result<Self> {
        let name = format!("bench-{name}-{:08x}", uuid::Uuid::now_v7().as_u128() as u32);
        let created = self.post("/api/v1/tenants", &json!({"name": name})).await;
        created.context("cannot create a tenant")?;
        let key = json!({"name": "bench", "role": "admin", "tenant": name});
        let key = self.post("/api/v1/keys", &key).await.context("cannot create an API key")?;
        Self::new(&format!("http://{}", self.server), &text(&key, "key"))
    }

    fn request(&self, method: Method, path: &str) -> hyper::http::request::Builder {
        Request::builder()
            .method(method)
            .uri(format!("http://{}{path}", self.server))
            .header(CONTENT_TYPE, "application/json")
            .header(AUTHORIZATION, &self.authorization)
    }

    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Bytes, Failure> {
        let request = self.request(method, path).body(body).map_err(not_sent)?;
        judged(self.http.exchange(request, LIMIT).await?)
    }

    pub(super) async fn get(&self, path: &str) -> Result<Bytes, Failure> {
        self.send(Method::GET, path, Bytes::new()).await
    }

    pub(super) async fn delete(&self, path: &str) -> Result<(), Failure> {
        self.send(Method::DELETE, path, Bytes::new()).await.map(drop)
    }

    pub(super) async fn post(&self, path: &str, body: &Value) -> Result<Value, Failure> {
        Ok(parsed(&self.send(Method::POST, path, body.to_string().into()).await?))
    }

    /// Opens a stream of events. It ends when the result is dropped.
    pub(super) async fn events(&self) -> Result<Response<Incoming>, Failure> {
        let request = self.request(Method::GET, "/api/v1/events").body(Bytes::new());
        let response = self.http.begin(request.map_err(not_sent)?, LIMIT).await?;
        let status = response.status().as_u16();
        let refused = Failure { status, code: format!("status_{status}"), detail: String::new() };
        if status == 200 { Ok(response) } else { Err(refused) }
    }

    /// Returns the id of the new task.
    pub(super) async fn submit(&self, circuit: &str, body: Bytes) -> Result<String, Failure> {
        let path = format!("/api/v1/circuits/{circuit}/prove");
        Ok(text(&parsed(&self.send(Method::POST, &path, body).await?), "task_id"))
    }

    pub(super) async fn cancel(&self, task: &str) -> Result<(), Failure> {
        match self.post(&format!("/api/v1/tasks/{task}/cancel"), &json!({})).await {
            Err(failure) if failure.code != "task_finished" => Err(failure),
            _ => Ok(()),
        }
    }

    /// Returns the file's digest.
    pub(super) async fn upload(&self, file: &Bytes) -> Result<String, Failure> {
        let digest = sha256(&file[..]).map_err(not_sent)?.to_string();
        let total = file.len();
        for first in (0..total).step_by(CHUNK_BYTES_MAX) {
            let end = total.min(first + CHUNK_BYTES_MAX);
            let request = self.request(Method::PUT, &format!("/api/v1/uploads/{digest}"));
            let request =
                request.header(CONTENT_RANGE, format!("bytes {first}-{}/{total}", end - 1));
            let request = request.body(file.slice(first..end)).map_err(not_sent)?;
            judged(self.http.exchange(request, LIMIT).await?)?;
        }
        Ok(digest)
    }

    /// Adds a circuit, and waits for the end of its check. `files` has the digests by their kinds.
    pub(super) async fn add_circuit(&self, name: &str, files: &Value) -> Result<(), Failure> {
        let mut body = files.clone();
        body["name"] = name.into();
        loop {
            match self.post("/api/v1/circuits", &body).await {
                Err(failure) if failure.code == "still_checking" => {}
                result => return result.map(drop),
            }
        }
    }
}

//! Reads and writes objects in the pod's own namespace. A client library would add minutes to the
//! build for these three requests.

use crate::client::runtime;
use anyhow::{Context as _, bail};
use bytes::Bytes;
use hyper::http::request::Builder;
use hyper::{Method, Request, StatusCode};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::Value;
use std::time::Duration;
use zeroize::Zeroizing;
use zkpnet_base::client::{HttpClient, HttpOptions, Trust};

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const REQUEST_LIMIT: Duration = Duration::from_secs(20);
const HTTP: HttpOptions = HttpOptions {
    connect_timeout: Duration::from_secs(5),
    idle_connections_max: 0,
    answer_bytes_max: 4 << 20,
    uses_proxy: false,
};

/// `kind` is `secrets` or `configmaps`.
pub(super) trait Objects {
    fn get(&self, kind: &str, name: &str) -> anyhow::Result<Option<Value>>;
    /// Creates an object, or replaces one that [`Self::get`] has returned. Fails if another process
    /// was first.
    fn put(&mut self, kind: &str, object: &Value) -> anyhow::Result<()>;
}

pub(super) struct Https(HttpClient);

impl Https {
    pub(super) fn trusting(pem: &str) -> anyhow::Result<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
        anyhow::ensure!(!roots.is_empty(), "the CA's file has no certificate");
        Ok(Self(HttpClient::trusting(Trust::Authorities(roots), &HTTP)?))
    }

    /// The text at a URL, whatever its status.
    pub(super) fn text(&self, url: &str) -> anyhow::Result<String> {
        let request = Request::get(url).body(Bytes::new())?;
        let response = runtime()?.block_on(self.0.exchange(request, REQUEST_LIMIT))?;
        Ok(String::from_utf8_lossy(response.body()).into_owned())
    }

    pub(super) fn send(
        &self,
        request: Builder,
        body: Option<&Value>,
    ) -> anyhow::Result<(StatusCode, Value)> {
        let body = body.map_or_else(Bytes::new, |body| body.to_string().into());
        let request = request.header("content-type", "application/json").body(body)?;
        let response = runtime()?.block_on(self.0.exchange(request, REQUEST_LIMIT))?;
        let status = response.status();
        let body = zkpnet_circom::parse_json(response.body());
        Ok((status, body.with_context(|| format!("the response ({status}) is not JSON"))?))
    }
}

pub(super) struct Api {
    https: Https,
    namespace_url: String,
}

fn service_account_file(file: &str) -> anyhow::Result<Zeroizing<String>> {
    let text = std::fs::read_to_string(format!("{ACCOUNT}/{file}")).map(Zeroizing::new);
    text.with_context(|| format!("this command needs a pod's service account: {ACCOUNT}/{file}"))
}

impl Api {
    pub(super) fn from_pod() -> anyhow::Result<Self> {
        let https = Https::trusting(&service_account_file("ca.crt")?)?;
        let namespace = service_account_file("namespace")?;
        let variable = |name: &'static str| std::env::var(name).context(name);
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let namespace_url = format!("https://{host}:{port}/api/v1/namespaces/{}", namespace.trim());
        Ok(Self { https, namespace_url })
    }

    fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> anyhow::Result<Option<Value>> {
        // Kubernetes replaces the token while the pod runs.
        let token = format!("Bearer {}", service_account_file("token")?.trim());
        let request =
            Request::builder().method(&method).uri(format!("{}/{path}", self.namespace_url));
        let response = self.https.send(request.header("authorization", token), body);
        match response.with_context(|| format!("{method} {path} at Kubernetes"))? {
            (status, object) if status.is_success() => Ok(Some(object)),
            (StatusCode::NOT_FOUND, _) if method == Method::GET => Ok(None),
            (status, error) => {
                bail!("{method} {path} at Kubernetes: {status}: {}", error["message"])
            }
        }
    }
}

impl Objects for Api {
    fn get(&self, kind: &str, name: &str) -> anyhow::Result<Option<Value>> {
        self.call(Method::GET, &format!("{kind}/{name}"), None)
    }

    fn put(&mut self, kind: &str, object: &Value) -> anyhow::Result<()> {
        let path = format!("{kind}/{}", object["metadata"]["name"].as_str().unwrap_or_default());
        match object["metadata"]["resourceVersion"].is_null() {
            true => self.call(Method::POST, kind, Some(object))?,
            false => self.call(Method::PUT, &path, Some(object))?,
        };
        Ok(crate::print_line(&format!("wrote {path}"))?)
    }
}

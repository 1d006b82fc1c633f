//! The gateway: accepts the requests of clients and forwards them to a coordinator that can fulfil
//! them.
//!
//! A gateway has no state of its own. Any number of gateways can run side by side, and each of them
//! may fail. The gateway finds the leader and retries failed requests, so that clients need not do
//! it. A request never takes effect twice. The gateway makes no decisions about tasks, and the
//! cluster itself cannot be changed through it. It forwards only what the API knows: known paths,
//! known headers, and bodies of limited size that it frames itself.
//!
//! This file has the paths and the gateway's own endpoints. `forward` sends a request until its
//! answer is final, `waiting` waits for submitted tasks, and `coordinators` knows where to send.

mod coordinators;
mod findings;
mod forward;
mod waiting;

use actix_web::{HttpRequest, HttpResponse, web};
use coordinators::{Answer, Coordinators, Said, View};
use metrics_exporter_prometheus::PrometheusHandle;
use rustls::RootCertStore;
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_base::finding::Finding;
use zkpnet_base::telemetry::table;
use zkpnet_http::{
    self as http, Check, HttpError, HttpOptions, Limits, Phase, Problem, ProblemCode, Readiness,
    RequestId, RunningServer, Shares,
};

/// The most writes of a lone credential in progress at once. Each holds a body in memory.
const WRITES_IN_HAND_MAX: usize = 1024;
/// The same for reads. Most of them wait for a proof. Each holds a connection to a coordinator.
const READS_IN_HAND_MAX: usize = 8192;

#[derive(Clone, Debug)]
pub struct GatewayOptions {
    /// The server for the clients.
    pub http: HttpOptions,
    /// HTTP addresses of coordinators, `host:port`. The gateway learns further ones from them.
    pub coordinators: Vec<String>,
    /// The authorities of the coordinators' certificates, if the coordinators serve HTTPS.
    pub coordinators_ca: Option<RootCertStore>,
    /// How long a request may be retried after its first failure, until a coordinator can fulfil
    /// it.
    pub failover_wait: Duration,
    /// Whether each request needs an API key, even if the coordinators require none.
    pub requires_keys: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    /// A configured address of a coordinator is invalid.
    #[error("{address:?} is not a valid address of a coordinator: {reason}")]
    Address {
        /// The configured address.
        address: String,
        reason: String,
    },
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error("cannot set up the connections to coordinators: {0}")]
    Client(#[from] rustls::Error),
}

/// The state that all requests share.
struct GatewayState {
    coordinators: Arc<Coordinators>,
    writes: Shares,
    reads: Shares,
    /// Limits the reads that wait for the end of a task, and the streams of events, so that slots
    /// and connections remain for other requests.
    waits: Shares,
    readiness: Readiness,
    metrics: PrometheusHandle,
    /// The longest time for one request, without its `wait` and without retries.
    request_timeout: Duration,
    wait_max: Duration,
    failover_wait: Duration,
    requires_keys: bool,
    /// Requests are forwarded on this runtime and not on the threads that serve clients. They can
    /// therefore outlive a client that disconnects.
    runtime: tokio::runtime::Handle,
}

/// Starts the gateway. The caller handles signals and sets `readiness`.
///
/// Must be called within the Tokio runtime that does the work.
///
/// # Errors
/// Fails if an address is invalid or the server cannot listen on its own address.
pub fn start(
    options: &GatewayOptions,
    readiness: Readiness,
    metrics: PrometheusHandle,
) -> Result<RunningServer, GatewayError> {
    let coordinators = Coordinators::new(&options.coordinators, options.coordinators_ca.clone())?;
    for kind in ["write", "read", "wait"] {
        // Creates the counters with 0, so that the first retry is visible as an increase.
        table::GATEWAY_REPETITIONS.counter(&[kind]).increment(0);
    }
    let connections =
        options.http.threads.max(1).saturating_mul(options.http.connections_per_thread_max);
    let waits = connections.min(READS_IN_HAND_MAX) / 2;
    let state = web::Data::new(GatewayState {
        coordinators: Arc::new(coordinators),
        writes: Shares::with_reserve(WRITES_IN_HAND_MAX),
        reads: Shares::with_reserve(READS_IN_HAND_MAX),
        waits: Shares::new(waits + waits / 2, waits),
        readiness,
        metrics: metrics.clone(),
        request_timeout: options.http.request_timeout,
        wait_max: options.http.wait_max,
        failover_wait: options.failover_wait,
        requires_keys: options.requires_keys,
        runtime: tokio::runtime::Handle::current(),
    });
    let limits = http::limits(&options.http).with_patience(options.failover_wait);
    let routes = move |config: &mut web::ServiceConfig| {
        config.app_data(web::Data::clone(&state));
        configure(config);
    };
    Ok(http::serve(&options.http, limits, &metrics, routes)?)
}

// The paths that the gateway forwards, and how.
//
// Other paths are not forwarded. Changes of the cluster are excluded: only clients that can reach a
// coordinator directly may request them.

fn configure(config: &mut web::ServiceConfig) {
    config
        .service(http::get("/", first_page))
        .service(http::get("/api/v1/tasks", forward::get))
        .service(http::post("/api/v1/tasks/merkle", waiting::submission))
        .service(http::post("/api/v1/tasks/batch", forward::submission))
        .service(http::post("/api/v1/tasks/results", forward::question))
        .service(http::get("/api/v1/tasks/{id}", forward::get))
        .service(http::post("/api/v1/tasks/{id}/cancel", forward::idempotent_write))
        .service(http::post("/api/v1/tasks/{id}/retry", forward::submission))
        .service(http::post("/api/v1/merkle/root", forward::computation))
        .service(http::post("/api/v1/proofs/verify", forward::computation))
        .service(http::get("/api/v1/tasks/{id}/proof", forward::get))
        .service(http::get("/api/v1/tasks/{id}/explain", forward::get))
        .service(http::get("/api/v1/tasks/{id}/events", forward::stream))
        .service(http::get("/api/v1/events", forward::stream))
        .service(
            http::get("/api/v1/circuits", forward::get)
                .route(web::post().to(forward::idempotent_write)),
        )
        .service(
            http::get("/api/v1/circuits/{id}", forward::get)
                .route(web::delete().to(forward::idempotent_write)),
        )
        .service(http::post(http::PROVE_PATH, waiting::submission))
        .service(
            // Only the leader knows how much of a file it has received.
            http::get("/api/v1/uploads/{digest}", forward::idempotent_write)
                .route(web::put().to(forward::idempotent_write)),
        )
        .service(http::get("/api/v1/circuits/{id}/verifying-key", forward::get))
        .service(http::get("/api/v1/circuits/{id}/files/{kind}", forward::get))
        .service(http::post("/api/v1/circuits/{id}/replace-key", forward::idempotent_write))
        .service(put_or_delete("/api/v1/circuits/{id}/preparation"))
        .service(http::get("/api/v1/usage", forward::get))
        .service(
            http::get("/api/v1/keys", forward::get).route(web::post().to(forward::single_write)),
        )
        .service(delete("/api/v1/keys/{id}"))
        .service(http::post("/api/v1/keys/{id}/rotate", forward::single_write))
        .configure(configure_webhooks)
        .configure(configure_hosted)
        .configure(configure_iden3)
        .configure(configure_dashboard)
        .service(
            http::get("/api/v1/tenants", forward::get).route(web::post().to(forward::single_write)),
        )
        .service(put_or_delete("/api/v1/tenants/{name}"))
        .service(http::get("/api/v1/workers", forward::get))
        .service(http::get("/api/v1/cluster", forward::get))
        .service(web::resource("/api/v1/cluster/{rest:.*}").default_service(web::to(not_here)))
        .service(http::get("/openapi.json", forward::get))
        .service(http::get("/health", health))
        .service(http::get("/livez", http::livez))
        .service(http::get("/readyz", readyz))
        .service(http::get("/ready", readyz))
        .service(http::get("/metrics", metrics))
        .default_service(web::to(http::unknown_path));
}

fn delete(path: &str) -> actix_web::Resource {
    web::resource(path)
        .route(web::delete().to(forward::idempotent_write))
        .default_service(web::to(http::unknown_path))
}

fn put_or_delete(path: &str) -> actix_web::Resource {
    delete(path).route(web::put().to(forward::idempotent_write))
}

fn configure_webhooks(config: &mut web::ServiceConfig) {
    config
        .service(
            http::get("/api/v1/webhooks", forward::get)
                .route(web::post().to(forward::single_write)),
        )
        .service(delete("/api/v1/webhooks/{id}"))
        .service(http::post("/api/v1/webhooks/{id}/rotate", forward::single_write))
        .service(http::post("/api/v1/webhooks/{id}/test", forward::single_write))
        .service(http::get("/api/v1/webhooks/{id}/deliveries", forward::get))
        .service(http::post(
            "/api/v1/webhooks/{id}/deliveries/{message}/redeliver",
            forward::idempotent_write,
        ));
}

/// The dashboard. The leader answers, because it alone knows the state of the workers.
fn configure_dashboard(config: &mut web::ServiceConfig) {
    let page = |path: &str| http::get(path, forward::idempotent_write);
    config
        .service(page("/tasks"))
        .service(page("/tasks/{id}"))
        .service(page("/tasks/{id}/{file}"))
        .service(page("/circuits"))
        .service(page("/circuits/{id}"))
        .service(page("/circuits/{id}/{file}"))
        .service(page("/login").route(web::post().to(forward::question)))
        .service(http::post("/logout", forward::idempotent_write))
        .service(page("/assets/{name}"));
}

/// The dashboard for people, and the main paths for programs.
async fn first_page(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    match http::wants_page(request.headers()) {
        true => forward::idempotent_write(request, payload, id, state, limits).await,
        false => Ok(http::root().await),
    }
}

/// The paths for clients of Sindri.
fn configure_hosted(config: &mut web::ServiceConfig) {
    config
        .service(http::get("/api/v1/team/me", forward::get))
        .service(http::get("/api/v1/circuit/list", forward::get))
        .service(http::post("/api/v1/circuit/create", forward::question))
        .service(http::post("/api/v1/circuit/{id}/prove", forward::submission))
        .service(delete("/api/v1/circuit/{id}/delete"))
        .service(http::get("/api/v1/circuit/{id}/{part}", forward::get))
        .service(delete("/api/v1/proof/{id}/delete"))
        .service(http::get("/api/v1/proof/{id}/{part}", forward::get));
}

/// The paths for clients of iden3's prover-server.
fn configure_iden3(config: &mut web::ServiceConfig) {
    config
        .service(http::get("/api/v1/status", http::iden3::status))
        .service(http::post(http::iden3::GENERATE_PATH, waiting::generation))
        .service(http::post("/api/v1/proof/verify", forward::computation));
}

async fn not_here() -> Result<HttpResponse, Problem> {
    Err(Problem::new(
        ProblemCode::UnknownPath,
        "the cluster cannot be administered through the gateway; ask a coordinator",
    ))
}

// The gateway's own endpoints: `/health`, `/livez`, `/readyz`, `/metrics`.
//
// The gateway is as healthy as the coordinators that it can reach. All of these endpoints except
// `/livez` therefore ask the coordinators, at most twice a second.

/// The greatest age of the view that an answer may use.
const VIEW_AGE_MAX: Duration = Duration::from_millis(500);

#[derive(Serialize)]
struct HealthDocument<'a> {
    status: Status,
    /// What is wrong, one sentence for each finding. Both are absent if nothing is.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    problems: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    findings: Vec<Finding>,
    /// The leader's address, as configured or learned.
    leader: Option<&'a str>,
    /// The id of the cluster that the gateway serves. Absent while it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_id: Option<&'a str>,
    coordinators: Vec<CoordinatorDocument<'a>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    /// There is a leader, and every coordinator is healthy.
    Healthy,
    /// There is a leader, but a coordinator is unreachable or not healthy.
    Degraded,
    /// No leader can be reached, or the leader hangs.
    Unhealthy,
}

#[derive(Serialize)]
struct CoordinatorDocument<'a> {
    address: &'a str,
    reachable: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    coordinator_id: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<&'a str>,
    /// Why the coordinator is not healthy, as it reports itself.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    problems: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    is_leader: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    term: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    commit_index: Option<u64>,
    /// The coordinator's cluster if it is not the one that the gateway serves. Such a coordinator
    /// gets no requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    other_cluster_id: Option<&'a str>,
    /// Why the coordinator cannot be reached.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a str>,
}

async fn view(state: &GatewayState) -> View {
    let now = Instant::now();
    state.coordinators.refreshed(now.checked_sub(VIEW_AGE_MAX).unwrap_or(now)).await
}

fn judge(view: &View) -> Status {
    let is_well = |answer: &Answer| {
        !view.is_stranger(answer) && answer.said.as_ref().is_ok_and(|said| said.status == "healthy")
    };
    let all_well = view.answers.iter().all(is_well);
    match view.leader {
        None => Status::Unhealthy,
        Some(_) if all_well => Status::Healthy,
        Some(_) => Status::Degraded,
    }
}

/// Reports the gateway's health. The status is 200 whenever the gateway serves.
async fn health(state: web::Data<GatewayState>) -> HttpResponse {
    let view = view(&state).await;
    let coordinators = view.answers.iter().map(|answer| {
        let (error, said) = match &answer.said {
            Ok(said) => (None, Some(said)),
            Err(error) => (Some(error.as_str()), None),
        };
        let raft = said.and_then(|said| said.raft.as_ref());
        CoordinatorDocument {
            address: answer.of.address(),
            reachable: said.is_some(),
            coordinator_id: said.and_then(|said| said.coordinator_id.as_deref()),
            status: said.map(|said| said.status.as_str()),
            problems: said.map_or(&[], |said| said.problems.as_slice()),
            is_leader: raft.map(|raft| raft.is_leader),
            term: raft.map(|raft| raft.term),
            commit_index: raft.map(|raft| raft.commit_index),
            other_cluster_id: said.and_then(Said::cluster).filter(|_| view.is_stranger(answer)),
            error,
        }
    });
    let findings = findings::findings(&view);
    HttpResponse::Ok().json(HealthDocument {
        status: if findings::lacks_leader(&findings) { Status::Unhealthy } else { judge(&view) },
        problems: findings.iter().map(Finding::to_string).collect(),
        findings,
        leader: view.leader.as_ref().map(|leader| leader.address()),
        cluster_id: view.cluster.as_deref(),
        coordinators: coordinators.collect(),
    })
}

/// Reports whether the gateway takes requests.
async fn readyz(
    request: HttpRequest,
    state: web::Data<GatewayState>,
) -> Result<HttpResponse, Problem> {
    let life = match state.readiness.phase() {
        Phase::Ready => None,
        Phase::Starting => Some("the gateway is starting"),
        Phase::Draining => Some("the gateway is shutting down"),
    };
    let leader = view(&state).await.leader.is_none().then_some("no leader can be reached");
    let checks = [("life", life), ("leader", leader)]
        .map(|(name, failure)| Check { name, failure: failure.map(str::to_owned) });
    http::answer_readiness(&request, &state.readiness, &checks)
}

async fn metrics(state: web::Data<GatewayState>) -> HttpResponse {
    let recorded = state.metrics.render();
    let view = view(&state).await;
    http::metrics_page(recorded, move |page| {
        page.value(&table::UP, 1);
        page.value(&table::GATEWAY_HAS_LEADER, u64::from(view.leader.is_some()));
        let reachable =
            |answer: &Answer| (answer.of.address().to_owned(), u64::from(answer.said.is_ok()));
        page.by_label(&table::GATEWAY_COORDINATOR_REACHABLE, view.answers.iter().map(reachable));
    })
    .await
}

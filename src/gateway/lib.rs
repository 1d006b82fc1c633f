//! The gateway: accepts the requests of clients and forwards them to a coordinator that can fulfil
//! them.
//!
//! A gateway has no state of its own. Any number of gateways can run side by side, and each of them
//! may fail. The gateway finds the leader and retries failed requests, so that clients need not do
//! it. A request never takes effect twice. The gateway makes no decisions about tasks, and the
//! cluster itself cannot be changed through it. It forwards only what the API knows: known paths,
//! known headers, and bodies of limited size that it frames itself.
//!
//! `routes` has the paths, and `health` the gateway's own endpoints. `forward` sends a request
//! until its answer is final, `waiting` waits for submitted tasks, and `coordinators` knows where
//! to send.

mod coordinators;
mod findings;
mod forward;
mod health;
mod routes;
mod waiting;

use actix_web::web;
use coordinators::{Coordinators, View};
use metrics_exporter_prometheus::PrometheusHandle;
use routes::configure;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_base::telemetry::table;
use zkpnet_base::tls::Authorities;
use zkpnet_http::{self as http, HttpError, HttpOptions, Readiness, RunningServer, Shares};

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
    pub coordinators_ca: Option<Authorities>,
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
    public_metrics: http::PublicMetrics,
    /// Whether a coordinator has been seen to require API keys.
    coordinators_require_keys: AtomicBool,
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
    let authorities = options.coordinators_ca.clone();
    let coordinators = Arc::new(Coordinators::new(&options.coordinators, authorities)?);
    tokio::spawn(Coordinators::keep_calling(Arc::downgrade(&coordinators)));
    for kind in ["write", "read", "wait"] {
        // Creates the counters with 0, so that the first retry is visible as an increase.
        table::GATEWAY_REPETITIONS.counter(&[kind]).increment(0);
    }
    let connections =
        options.http.threads.max(1).saturating_mul(options.http.connections_per_thread_max);
    let waits = connections.min(READS_IN_HAND_MAX) / 2;
    let state = web::Data::new(GatewayState {
        coordinators,
        writes: Shares::with_reserve(WRITES_IN_HAND_MAX),
        reads: Shares::with_reserve(READS_IN_HAND_MAX),
        waits: Shares::new(waits + waits / 2, waits),
        readiness,
        metrics: metrics.clone(),
        public_metrics: http::PublicMetrics::default(),
        coordinators_require_keys: AtomicBool::new(false),
        request_timeout: options.http.request_timeout,
        wait_max: options.http.wait_max,
        failover_wait: options.failover_wait,
        requires_keys: options.requires_keys,
        runtime: tokio::runtime::Handle::current(),
    });
    let limits = http::limits(&options.http).with_wait_limit(options.failover_wait);
    let routes = move |config: &mut web::ServiceConfig| {
        config.app_data(web::Data::clone(&state));
        configure(config);
    };
    Ok(http::serve(&options.http, limits, &metrics, Arc::new(routes))?)
}

/// The greatest age of the view that an answer may use.
const VIEW_AGE_MAX: Duration = Duration::from_millis(500);

async fn view(state: &GatewayState) -> View {
    let now = Instant::now();
    state.coordinators.refreshed(now.checked_sub(VIEW_AGE_MAX).unwrap_or(now)).await
}

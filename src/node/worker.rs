//! `zkpnet worker`: makes the proofs that the cluster's leader assigns, until a signal.
//!
//! Its only port is for its own health and metrics. On disk it stores only keys, which it can fetch
//! again, its cluster's id, and the proofs that no coordinator has acknowledged when it ends.

use super::files::NodeFiles;
use super::metrics;
use super::process::{self, RunningNode};
use super::{NodeError, ended, logging, parts, pool};
use actix_web::http::header::ContentType;
use actix_web::{HttpRequest, HttpResponse, web};
use metrics_exporter_prometheus::PrometheusHandle;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::pin::pin;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use zkpnet_actors::runtime::{GivenUp, Loops, Supervisor, SupervisorHandle};
use zkpnet_worker::preparer::Preparer;
use zkpnet_worker::prover_pool::{Groth16Prover, ProverPool, ProverPoolHandle};
use zkpnet_worker::session::{Session, SessionHandle, Spool};

use zkpnet_base::finding::Finding;
use zkpnet_base::telemetry::table;
use zkpnet_base::tls::{ClusterToken, TlsFiles, TlsMaterial};
use zkpnet_config::{Config, Loaded};
use zkpnet_http::{self as http, Phase, Problem, ProblemCode, Readiness, RunningServer};
use zkpnet_proof::catalog;
use zkpnet_rpc::{ClientOptions, RemoteCoordinator};
use zkpnet_sealing::InputFile;
use zkpnet_store::Store;
use zkpnet_store::bucket::Downloader;

/// The end of a shutdown's grace is reserved to return leases, store unacknowledged proofs, and
/// leave. This is enough for an election. A short grace reserves only a fourth.
const CLOSING_TIME: Duration = Duration::from_secs(2);

/// Runs a worker until SIGTERM or SIGINT, and then stops it in order. Leases are finished and
/// acknowledged, or returned. Proofs that were not acknowledged are stored for the next start.
///
/// # Errors
/// If it cannot be started or cannot continue.
pub fn run_worker(loaded: Loaded) -> anyhow::Result<ExitCode> {
    logging::start_logging_with_notices(&loaded);
    process::configure_prover(&loaded.config);
    process::within_system(async move {
        let grace = loaded.config.shutdown.grace;
        let start = async {
            let config = &loaded.config;
            let metrics = process::install_metrics()?;
            let exporter = process::start_tracing(config, "worker", config.worker.id.as_str())?;
            let node = WorkerNode::start(config, NodeFiles::from_config(&loaded), metrics).await?;
            process::start_loops(&node.loops, exporter);
            Ok(node)
        };
        process::run_until_ended(start, grace, |node: &WorkerNode| {
            // With port 0 this message shows the actual port.
            logging::greet(&format!(
                "zkpnet {} worker {}: health {}/health\n",
                env!("CARGO_PKG_VERSION"),
                loaded.config.worker.id.as_str(),
                parts::url(&loaded.config, node.server.addr())
            ));
        })
        .await
    })
}

/// The parts of a worker process.
struct WorkerNode {
    session: SessionHandle,
    spool: Spool,
    supervisor: SupervisorHandle,
    given_up: mpsc::Receiver<GivenUp>,
    server: RunningServer,
    readiness: Readiness,
    loops: Loops,
}

/// The state that the worker's HTTP pages show.
struct PageState {
    worker_id: String,
    capacity: u32,
    session: SessionHandle,
    pool: ProverPoolHandle,
    coordinator: RemoteCoordinator,
    readiness: Readiness,
    metrics: PrometheusHandle,
    public_metrics: http::PublicMetrics,
    token: Option<ClusterToken>,
    data_dir: PathBuf,
}

impl PageState {
    /// Whether the request must not get figures that could time a proof.
    fn hides_work(&self, request: &HttpRequest) -> bool {
        let shown = self.token.as_ref().zip(http::bearer(request.headers()));
        !self.coordinator.is_open() && !shown.is_some_and(|(token, shown)| token.matches(shown))
    }
}

impl WorkerNode {
    /// Starts everything. Returns when HTTP is served; the worker may not have found a leader yet.
    ///
    /// Must be called within an actix system.
    ///
    /// # Errors
    /// See [`NodeError`].
    async fn start(
        config: &Config,
        watched: NodeFiles,
        metrics: PrometheusHandle,
    ) -> Result<Self, NodeError> {
        let data_dir = &config.storage.data_dir;
        zkpnet_base::system::make_private_folder(data_dir)
            .map_err(|source| NodeError::Folder { path: data_dir.clone(), source })?;
        parts::raise_file_limit();
        let store = Store::in_keys_dir(&config.storage.keys_dir)?;
        let profile = parts::profile(config)?;
        let tls = tls(config)?;
        let options = parts::http_options(config)?;
        let token = parts::token(config)?;
        let coordinator = coordinator(config, token.clone(), tls.clone())?;
        if profile.restriction.is_some() {
            coordinator.ask_as_restricted(profile.worker.clone());
        }
        let (supervisor, given_up) = Supervisor::launch();

        let (prover, prover_pool) = start_prover(config, &supervisor, store, &coordinator).await?;
        let spool = Spool::of(data_dir, &profile.worker);
        let worker_id = profile.worker.to_string();
        let capacity = profile.capacity;
        let session =
            Session::launch(&supervisor, profile.clone(), coordinator.clone(), prover_pool.clone())
                .await;
        let loops = Loops::new(&supervisor);
        let leader = Arc::new(coordinator.clone());
        Preparer { profile, session: session.clone(), prover, leader }.start(&loops);
        match spool.read() {
            Ok(proofs) => session.resume(proofs),
            // These tasks will be proved again. A worker that refuses to start would prove nothing.
            Err(error) => {
                tracing::error!(%error, "proofs stored by an earlier process are not reported")
            }
        }

        let readiness = Readiness::starting();
        let pool = prover_pool;
        let ready = readiness.clone();
        let state = web::Data::new(PageState {
            worker_id,
            capacity,
            session: session.clone(),
            pool,
            coordinator,
            readiness: ready,
            metrics: metrics.clone(),
            public_metrics: http::PublicMetrics::default(),
            token,
            data_dir: data_dir.clone(),
        });
        let routes = move |config: &mut web::ServiceConfig| {
            config.app_data(web::Data::clone(&state));
            configure(config);
        };
        let server = http::serve(&options, http::limits(&options), &metrics, Arc::new(routes))?;
        readiness.set_ready();
        watched.watch(&loops, readiness.files(), tls.into_iter().chain(options.tls));
        Ok(Self { session, spool, supervisor, given_up, server, readiness, loops })
    }
}

impl RunningNode for WorkerNode {
    async fn failed(&mut self) -> NodeError {
        NodeError::Failed(tokio::select! {
            Some(given_up) = self.given_up.recv() => given_up.to_string(),
            error = ended(&mut self.server) => error,
        })
    }

    async fn shutdown(self, grace: Duration) {
        self.readiness.set_draining();
        let closing = CLOSING_TIME.min(grace / 4);
        let mut drain = pin!(self.session.drain(grace - closing));
        if tokio::time::timeout(grace - closing, &mut drain).await.is_err() {
            // With a leader that hangs, the machine may be gone before the leases are returned.
            store_unreported(&self.session, &self.spool);
            drain.await;
        }
        store_unreported(&self.session, &self.spool);
        self.session.leave(closing).await;
        if tokio::time::timeout(closing, self.server.stop()).await.is_err() {
            tracing::debug!("some HTTP connections did not end in time");
        }
        self.loops.stop().await;
        self.supervisor.retire().await;
    }

    fn quit(&self, limit: Duration) -> process::Quit {
        let session = self.session.clone();
        let spool = self.spool.clone();
        Box::pin(async move {
            // SIGKILL may follow, and a proof may be finished during the wait.
            store_unreported(&session, &spool);
            session.quit(limit).await;
            store_unreported(&session, &spool);
        })
    }
}

fn store_unreported(session: &SessionHandle, spool: &Spool) {
    let left = session.unreported();
    if !left.is_empty() {
        tracing::warn!(
            proofs = left.len(),
            "proofs that no coordinator has acknowledged wait for the next start"
        );
    }
    if let Err(error) = spool.write(&left) {
        tracing::error!(%error, "unacknowledged proofs are lost");
    }
}

async fn start_prover(
    config: &Config,
    supervisor: &SupervisorHandle,
    store: Store,
    coordinator: &RemoteCoordinator,
) -> Result<(Arc<Groth16Prover>, ProverPoolHandle), NodeError> {
    parts::build_proving_threads(config);
    // Makes the metric visible before the first damage.
    table::FILES_DAMAGED.counter(&[]).increment(0);
    // A coordinator on the same machine may use the same folder of keys. The worker must not delete
    // its files.
    let circuits = store.moved_to(config.storage.data_dir.join("circuit-cache"));
    circuits.limit_as_cache(config.worker.circuit_files_bytes_max.bytes());
    let prover =
        parts::prover(circuits.clone(), config)?.with_source(Arc::new(coordinator.clone()));
    // A process that was killed has left the inputs of its tasks.
    if let Err(error) = circuits.evict_by_head(InputFile::may_begin_with) {
        tracing::warn!(%error, "the inputs of earlier tasks cannot be deleted");
    }
    coordinator.report_keys_of(prover.held());
    let coordinator = coordinator.clone();
    let find = move |name: &str| coordinator.find_circuit(name);
    let prover = Arc::new(prover.with_programs(super::programs::installed(config, find.clone())?));
    let profile = parts::profile(config)?;
    let threads = pool("prover", parts::slots(config), profile.capacity as usize)?;
    // These need no coordinator, so the worker has them when it registers.
    let specs = config.prover.preload.iter().filter_map(|name| catalog::find(name.as_str()));
    for spec in specs.filter(|spec| profile.may_preload(spec.name)) {
        let prover = Arc::clone(&prover);
        if let Ok(Err(error)) = threads.run(move || prover.preload(spec)).await {
            tracing::warn!(circuit = spec.name, %error, "the key is not loaded at start");
        }
    }
    let pool = ProverPool::launch(supervisor, threads, prover.clone()).await;
    parts::start_preloading(config, supervisor, prover.clone(), find).await?;
    Ok((prover, pool))
}

fn invalid(error: &dyn std::fmt::Display) -> NodeError {
    NodeError::Config(error.to_string())
}

fn tls(config: &Config) -> Result<Option<TlsMaterial>, NodeError> {
    let worker = &config.worker;
    match (&worker.cert_file, &worker.key_file, &worker.ca_file) {
        (Some(cert), Some(key), Some(ca)) if worker.tls_enabled => {
            let files = TlsFiles { cert: cert.clone(), key: key.clone(), ca: Some(ca.clone()) };
            Ok(Some(TlsMaterial::open(files).map_err(|error| invalid(&error))?))
        }
        _ if worker.tls_enabled => Err(invalid(
            &"worker.tls_enabled needs worker.cert_file, worker.key_file and worker.ca_file",
        )),
        _ => Ok(None),
    }
}

fn coordinator(
    config: &Config,
    token: Option<ClusterToken>,
    tls: Option<TlsMaterial>,
) -> Result<RemoteCoordinator, NodeError> {
    let worker = &config.worker;
    let options = ClientOptions {
        coordinators: worker.coordinator_address.iter().map(ToString::to_string).collect(),
        token,
        tls,
    };
    let coordinator = RemoteCoordinator::new(options).map_err(|error| invalid(&error))?;
    coordinator.remember_cluster_in(&config.storage.data_dir);
    coordinator.download_with(Downloader::new(&config.bucket).map_err(NodeError::Config)?);
    Ok(coordinator)
}

fn configure(config: &mut web::ServiceConfig) {
    config
        .service(http::get("/health", health))
        .service(http::get("/livez", http::livez))
        .service(http::get("/readyz", readyz))
        .service(http::get("/ready", readyz))
        .service(http::get("/metrics", metrics))
        .default_service(web::to(http::unknown_path));
}

#[derive(Serialize)]
struct HealthDocument {
    status: Status,
    worker_id: String,
    /// The coordinator that assigns tasks to the worker; null while the worker looks for one.
    coordinator: Option<String>,
    /// Number of this process among all that have registered under the worker's name.
    incarnation: Option<u64>,
    /// Maximum number of tasks that the worker holds.
    capacity: u32,
    /// Number of proofs made at the same time.
    slots: usize,
    /// Absent for a caller that must not time proofs.
    #[serde(flatten)]
    work: Option<WorkDocument>,
    /// The circuits in memory. Those of a tenant have one name, because anyone can read this page.
    held_keys: BTreeSet<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    gpus: Vec<http::GpuDocument>,
    /// Why the worker is not registered.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    findings: Vec<Finding>,
    /// Every change of the node's files that is older than this is in use, or is a finding.
    files_checked_ms_ago: u64,
}

#[derive(Serialize)]
struct WorkDocument {
    /// Number of leases held, including those whose proofs are finished.
    leases_held: usize,
    /// Number of finished proofs that no coordinator has acknowledged yet.
    unacknowledged_results: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    /// The worker is registered and accepts tasks.
    Healthy,
    /// The worker accepts tasks, but has a finding.
    Degraded,
    /// The worker finishes its tasks and accepts no new ones.
    Draining,
    /// No coordinator assigns tasks to the worker.
    Unhealthy,
}

fn document(state: &PageState) -> HealthDocument {
    let session = state.session.status();
    let coordinator = state.coordinator.registered_with();
    let is_registered = coordinator.is_some() && session.incarnation.is_some();
    let files_checked_ms_ago = state.readiness.files().age_ms();
    let mut findings = state.readiness.files().findings();
    let gpus = Vec::from_iter(state.pool.gpus().iter().map(http::gpu_document));
    findings.extend(Finding::of_faulty_gpus(gpus.iter().filter(|gpu| gpu.fault.is_some()).count()));
    let status = match state.readiness.phase() {
        Phase::Draining => Status::Draining,
        _ if is_registered && findings.is_empty() => Status::Healthy,
        _ if is_registered => Status::Degraded,
        _ => {
            let detail = session.problem.as_deref().unwrap_or("no coordinator has been found yet");
            findings.insert(0, Finding::warning("not_registered", detail));
            Status::Unhealthy
        }
    };
    HealthDocument {
        status,
        worker_id: state.worker_id.clone(),
        coordinator,
        incarnation: session.incarnation.map(|incarnation| incarnation.0),
        capacity: state.capacity,
        slots: state.pool.slots(),
        work: Some(WorkDocument {
            leases_held: session.leases,
            unacknowledged_results: session.unacknowledged,
        }),
        held_keys: state
            .pool
            .held_keys()
            .iter()
            .map(|circuit| circuit.public_name().into_owned())
            .collect(),
        gpus,
        problem: session.problem,
        findings,
        files_checked_ms_ago,
    }
}

/// The worker's health. The status is always 200.
async fn health(request: HttpRequest, state: web::Data<PageState>) -> HttpResponse {
    let mut document = document(&state);
    if state.hides_work(&request) {
        document.work = None;
        document.gpus.iter_mut().for_each(|gpu| gpu.used_bytes = None);
    }
    HttpResponse::Ok().json(document)
}

/// Whether the worker accepts tasks.
async fn readyz(state: web::Data<PageState>) -> Result<HttpResponse, Problem> {
    let document = document(&state);
    let failure = match document.status {
        Status::Healthy | Status::Degraded => None,
        Status::Draining => Some("the worker is shutting down".to_owned()),
        Status::Unhealthy => document.findings.first().map(Finding::to_string),
    };
    state.readiness.tell(failure.as_slice());
    match failure {
        None => Ok(HttpResponse::Ok().content_type(ContentType::plaintext()).body("ok\n")),
        Some(reason) => Err(Problem::new(ProblemCode::Unavailable, reason)),
    }
}

/// Metrics in Prometheus' text format.
async fn metrics(request: HttpRequest, state: web::Data<PageState>) -> HttpResponse {
    if !state.hides_work(&request) {
        return http::metrics_response(exact_metrics(&state).await);
    }
    let public = state.public_metrics.clone();
    http::metrics_response(public.page(async move || exact_metrics(&state).await).await)
}

async fn exact_metrics(state: &web::Data<PageState>) -> Option<String> {
    let state = state.clone();
    let document = document(&state);
    http::metrics_page(state.metrics.render(), move |page| {
        let registered = document.coordinator.is_some() && document.incarnation.is_some();
        page.value(&table::UP, 1);
        Finding::export(&document.findings, page);
        page.value(&table::WORKER_REGISTERED, u64::from(registered));
        page.value(&table::WORKER_CAPACITY, document.capacity);
        page.value(&table::WORKER_SLOTS, document.slots);
        if let Some(work) = &document.work {
            page.value(&table::WORKER_LEASES, work.leases_held);
            page.value(&table::WORKER_UNACKNOWLEDGED, work.unacknowledged_results);
        }
        metrics::write_disk(page, &state.data_dir);
    })
    .await
}

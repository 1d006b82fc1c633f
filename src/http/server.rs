//! The HTTP server: its sockets and limits, its paths, its start and its shutdown.

use super::access::{Permission, rule};
use super::browser::wants_page;
use super::connection::{ConnectionSlots, LimitedStream};
use super::cors::Cors;
use super::forwarded::TrustedProxies;
use super::observe::{HostNames, observe};
use super::problem::{PROBLEM_JSON, Problem, ProblemBody, ProblemCode};
use super::state::{AppState, Limits};
use super::{
    batch, circuits, cluster, dashboard, events, health, hosted, iden3, keys, merkle, prove, tasks,
    user_circuits, verify, webhooks,
};
use crate::config::Network;
use crate::tls::TlsMaterial;
use actix_http::HttpServiceBuilder;
use actix_http::error::DispatchError;
use actix_server::GracefulShutdownSignal;
use actix_service::{
    IntoServiceFactory as _, ServiceFactory, ServiceFactoryExt as _, fn_service, map_config,
};
use actix_web::dev::{AppConfig, Server, ServerHandle};
use actix_web::http::KeepAlive;
use actix_web::{App, Handler, HttpRequest, HttpResponse, Resource, Responder, middleware, web};
use metrics_exporter_prometheus::PrometheusHandle;
use serde_json::json;
use std::io;
use std::net::{SocketAddr, TcpListener, ToSocketAddrs as _};
use std::rc::Rc;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::net::{TcpSocket, TcpStream};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, Ref, RefOr, ResponseBuilder};
use utoipa::{Modify, OpenApi};

/// Length of the queue of connections that are not accepted yet.
const BACKLOG: u32 = 1024;
/// The longest time for receiving a request's head.
const HEAD_TIMEOUT_MAX: Duration = Duration::from_secs(10);
/// How long an idle connection is kept. This must be longer than the usual minute of load
/// balancers, so that they close first.
const KEEP_ALIVE: Duration = Duration::from_secs(75);
/// Time limit for sending the last bytes of a closing connection.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How often the recorder processes its histograms. Otherwise they grow until a request for
/// `/metrics` comes.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct HttpOptions {
    /// Host name or IP address to listen on.
    pub host: String,
    /// Port to listen on. 0 selects any free port.
    pub port: u16,
    /// The certificate for HTTPS. `None` for plain HTTP.
    pub tls: Option<TlsMaterial>,
    /// Number of serving threads.
    pub threads: usize,
    /// Open connections for each serving thread. A few of them are reserved for health checks.
    pub connections_per_thread_max: usize,
    /// Host names that requests may use for this node, besides IP addresses and `localhost`. `None`
    /// allows any.
    pub host_names: Option<Vec<String>>,
    /// Origins of the web pages that may use the API, as browsers send them. `*` stands for all.
    pub cors_origins: Vec<String>,
    /// The proxies whose `X-Forwarded-For` says who the client is.
    pub trusted_proxies: Vec<Network>,
    /// The largest body of a request, in bytes.
    pub body_limit_bytes: u64,
    /// The longest `?wait=` that a request can get. Longer values are cut to this.
    pub wait_max: Duration,
    /// The longest time from a request's first byte to its answer. The time of `wait` is added to
    /// it.
    pub request_timeout: Duration,
    /// How long [`RunningServer::stop`] waits for open requests.
    pub shutdown_grace: Duration,
}

#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The server cannot listen on the address.
    #[error("cannot listen for HTTP on {host}:{port}: {source}{}", advice(source))]
    Bind {
        /// The configured host.
        host: String,
        /// The configured port.
        port: u16,
        #[source]
        source: io::Error,
    },
}

/// What to do about an error of the address, as the end of a sentence.
fn advice(error: &io::Error) -> &'static str {
    if error.kind() == io::ErrorKind::AddrInUse {
        "; stop the program that uses this port, or choose another one (http.port)"
    } else {
        ""
    }
}

pub struct RunningServer {
    addr: SocketAddr,
    handle: ServerHandle,
    ended: tokio::task::JoinHandle<io::Result<()>>,
    upkeep: tokio::task::AbortHandle,
}

/// Starts to serve the task API. The caller handles signals.
///
/// Must be called within the Tokio runtime that serves.
///
/// # Errors
/// Fails if the server cannot listen on the address.
pub fn start(options: &HttpOptions, state: AppState) -> Result<RunningServer, HttpError> {
    let metrics = state.metrics.clone();
    let state = web::Data::new(state);
    let routes = move |config: &mut web::ServiceConfig| {
        config.app_data(web::Data::clone(&state));
        configure(config);
    };
    serve(options, limits(options), &metrics, routes)
}

pub(crate) fn limits(options: &HttpOptions) -> Limits {
    let body_bytes_max = usize::try_from(options.body_limit_bytes).unwrap_or(usize::MAX);
    Limits::new(body_bytes_max, options.wait_max, options.request_timeout)
}

/// Starts to serve any routes, with the middleware around every request and errors in the common
/// format.
///
/// Must be called within the Tokio runtime that serves.
///
/// # Errors
/// Fails if the server cannot listen on the address.
pub(crate) fn serve(
    options: &HttpOptions,
    limits: Limits,
    metrics: &PrometheusHandle,
    routes: impl FnOnce(&mut web::ServiceConfig) + Clone + Send + 'static,
) -> Result<RunningServer, HttpError> {
    let (addr, server) = bind(options, limits, routes).map_err(|source| HttpError::Bind {
        host: options.host.clone(),
        port: options.port,
        source,
    })?;
    let upkeep = spawn_upkeep(metrics.clone());
    let handle = server.handle();
    tracing::info!(%addr, "serving HTTP");
    Ok(RunningServer { addr, handle, ended: tokio::spawn(server), upkeep })
}

fn bind(
    options: &HttpOptions,
    limits: Limits,
    routes: impl FnOnce(&mut web::ServiceConfig) + Clone + Send + 'static,
) -> io::Result<(SocketAddr, Server)> {
    let listeners = listen(&options.host, options.port)?;
    let addr = listeners
        .first()
        .ok_or_else(|| io::Error::other("the host has no address"))?
        .local_addr()?;
    let mut server = Server::build()
        .workers(options.threads.max(1))
        .disable_signals()
        // One more for each listener: a new connection must be accepted before an old one is closed
        // for it.
        .max_concurrent_connections(options.connections_per_thread_max + listeners.len())
        .shutdown_timeout(options.shutdown_grace.as_secs().max(1));
    let connections = Connections {
        head_timeout: options.request_timeout.min(HEAD_TIMEOUT_MAX),
        connections_max: options.connections_per_thread_max / listeners.len(),
        closing: server.graceful_shutdown_signal(),
        tls: options.tls.clone(),
        limits: web::Data::new(limits),
        host_names: web::Data::new(HostNames::new(options.host_names.as_deref())),
        cors: web::Data::new(Cors::new(&options.cors_origins)),
        proxies: web::Data::new(TrustedProxies(options.trusted_proxies.clone())),
    };
    for listener in listeners {
        let (connections, routes) = (connections.clone(), routes.clone());
        server = server.listen("http", listener, move || connections.serve(routes.clone()))?;
    }
    Ok((addr, server.run()))
}

/// Opens one listener for each address of the host.
fn listen(host: &str, port: u16) -> io::Result<Vec<TcpListener>> {
    let listen = |addr: SocketAddr| {
        let socket = if addr.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        // On Windows this option would let two processes listen on one port.
        #[cfg(not(windows))]
        socket.set_reuseaddr(true)?;
        socket.bind(addr)?;
        socket.listen(BACKLOG)?.into_std()
    };
    let mut refused = None;
    let addrs = (host, port).to_socket_addrs()?;
    let listeners: Vec<_> =
        addrs.filter_map(|addr| listen(addr).map_err(|e| refused = Some(e)).ok()).collect();
    match refused {
        // If the host has an address that this machine does not have, the others are served.
        Some(error) if listeners.is_empty() => Err(error),
        _ => Ok(listeners),
    }
}

/// The settings for the connections of every serving thread.
#[derive(Clone)]
struct Connections {
    head_timeout: Duration,
    connections_max: usize,
    closing: GracefulShutdownSignal,
    tls: Option<TlsMaterial>,
    limits: web::Data<Limits>,
    host_names: web::Data<HostNames>,
    cors: web::Data<Cors>,
    proxies: web::Data<TrustedProxies>,
}

impl Connections {
    /// Builds the service for the connections of one thread and runs on that thread. It does what
    /// actix-web's `HttpServer` does, but over [`LimitedStream`] streams that limit the cost of a
    /// client.
    fn serve<R: FnOnce(&mut web::ServiceConfig) + 'static>(
        &self,
        routes: R,
    ) -> impl ServiceFactory<
        TcpStream,
        Config = (),
        Response = (),
        Error = DispatchError,
        InitError = (),
    > + use<R> {
        let app = App::new()
            .app_data(web::Data::clone(&self.limits))
            .app_data(web::Data::clone(&self.host_names))
            .app_data(web::Data::clone(&self.cors))
            .app_data(web::Data::clone(&self.proxies))
            .wrap(middleware::from_fn(observe))
            .configure(routes)
            .into_factory();
        let closing = self.closing.clone();
        let http = HttpServiceBuilder::default()
            .keep_alive(KeepAlive::Timeout(KEEP_ALIVE))
            .client_request_timeout(self.head_timeout)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .graceful_shutdown_signal(move || {
                let closing = closing.clone();
                async move { closing.notified().await }
            })
            .on_connect_ext(|stream: &LimitedStream, data| {
                data.insert(stream.connection());
            })
            .h1(map_config(app, |()| AppConfig::default()));
        let places = ConnectionSlots::open(self.connections_max);
        let (tls, closing) = (self.tls.clone(), self.closing.clone());
        let guard = fn_service(move |io: TcpStream| {
            accept(io, Rc::clone(&places), tls.clone(), closing.clone())
        });
        guard.and_then(http)
    }
}

/// Assigns a slot to a new connection, and completes its TLS handshake if the port serves HTTPS.
async fn accept(
    io: TcpStream,
    places: Rc<ConnectionSlots>,
    tls: Option<TlsMaterial>,
    closing: GracefulShutdownSignal,
) -> Result<(LimitedStream, Option<SocketAddr>), DispatchError> {
    let peer = io.peer_addr().ok();
    let Some(tls) = tls else { return Ok((LimitedStream::new(io, &places), peer)) };
    let secured = tokio::select! {
        secured = LimitedStream::secured(io, &places, tls) => secured,
        () = closing.notified() => Err(io::ErrorKind::ConnectionAborted.into()),
    };
    match secured {
        Ok(stream) => Ok((stream, peer)),
        Err(error) => {
            tracing::debug!(?peer, %error, "a TLS handshake failed");
            Err(DispatchError::Io(error))
        }
    }
}

fn spawn_upkeep(metrics: PrometheusHandle) -> tokio::task::AbortHandle {
    let upkeep = async move {
        let mut ticks = tokio::time::interval(UPKEEP_INTERVAL);
        loop {
            ticks.tick().await;
            metrics.run_upkeep();
        }
    };
    tokio::spawn(upkeep).abort_handle()
}

impl RunningServer {
    /// The address of the first listener.
    #[must_use]
    pub const fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Waits until the server ends by itself. That happens only after a fault.
    ///
    /// # Errors
    /// Returns the fault.
    pub async fn ended(&mut self) -> io::Result<()> {
        (&mut self.ended).await.unwrap_or_else(|error| Err(io::Error::other(error)))
    }

    /// Stops accepting connections, waits for open requests within [`HttpOptions::shutdown_grace`],
    /// and closes everything.
    ///
    /// # Errors
    /// Fails if the server had already ended with an error.
    pub async fn stop(self) -> io::Result<()> {
        self.handle.stop(true).await;
        self.upkeep.abort();
        self.ended.await.unwrap_or_else(|error| Err(io::Error::other(error)))
    }
}

// Maps paths to handlers.
//
// Every path with GET also accepts HEAD. Other methods get a 405 with `Allow`, and unknown paths a
// 404.

pub(super) fn configure(config: &mut web::ServiceConfig) {
    configure_tasks(config);
    configure_webhooks(config);
    configure_hosted(config);
    configure_iden3(config);
    configure_dashboard(config);
    config
        .service(get("/", first_page))
        .service(post("/api/v1/merkle/root", merkle::root))
        .service(post("/api/v1/proofs/verify", verify::verify))
        .service(
            get("/api/v1/circuits", circuits::list)
                .route(web::post().to(user_circuits::add))
                .default_service(web::to(only_get_or_post)),
        )
        .service(post("/api/v1/circuits/{id}/prove", prove::prove))
        .service(
            get("/api/v1/uploads/{digest}", user_circuits::received)
                .route(web::put().to(user_circuits::upload))
                .default_service(web::to(only_get_or_put)),
        )
        .service(
            get("/api/v1/circuits/{id}", circuits::get)
                .route(web::delete().to(user_circuits::remove))
                .default_service(web::to(only_get_or_delete)),
        )
        .service(get("/api/v1/circuits/{id}/verifying-key", circuits::verifying_key))
        .service(get("/api/v1/circuits/{id}/files/{kind}", user_circuits::file))
        .service(get("/api/v1/usage", keys::usage))
        .service(
            get("/api/v1/keys", keys::list)
                .route(web::post().to(keys::create))
                .default_service(web::to(only_get_or_post)),
        )
        .service(
            web::resource("/api/v1/keys/{id}")
                .route(web::delete().to(keys::revoke))
                .default_service(web::to(only_delete)),
        )
        .service(post("/api/v1/keys/{id}/rotate", keys::rotate))
        .service(
            get("/api/v1/tenants", keys::tenants)
                .route(web::post().to(keys::create_tenant))
                .default_service(web::to(only_get_or_post)),
        )
        .service(
            web::resource("/api/v1/tenants/{name}")
                .route(web::put().to(keys::change_tenant))
                .default_service(web::to(only_put)),
        )
        .service(get("/api/v1/cluster", cluster::get))
        .service(get("/api/v1/cluster/backup", cluster::take_backup))
        .service(post("/api/v1/cluster/replace-key", circuits::replace))
        .service(post("/api/v1/cluster/{action}", cluster::change))
        .service(get("/api/v1/workers", cluster::workers))
        .service(get("/health", health::health))
        .service(get("/livez", health::livez))
        .service(get("/readyz", health::readyz))
        .service(get("/ready", health::readyz))
        .service(get("/metrics", health::metrics))
        .service(get("/openapi.json", openapi))
        .default_service(web::to(unknown_path));
}

fn configure_dashboard(config: &mut web::ServiceConfig) {
    config
        .service(get("/tasks", dashboard::tasks))
        .service(get("/tasks/{id}", dashboard::task))
        .service(get("/tasks/{id}/{file}", dashboard::task_file))
        .service(get("/circuits", dashboard::circuits))
        .service(get("/circuits/{id}", dashboard::circuit))
        .service(get("/circuits/{id}/{file}", dashboard::circuit_file))
        .service(
            get("/login", dashboard::login)
                .route(web::post().to(dashboard::log_in))
                .default_service(web::to(only_get_or_post)),
        )
        .service(post("/logout", dashboard::log_out))
        .service(get("/assets/{name}", dashboard::asset));
}

fn configure_webhooks(config: &mut web::ServiceConfig) {
    config
        .service(
            get("/api/v1/webhooks", webhooks::list)
                .route(web::post().to(webhooks::add))
                .default_service(web::to(only_get_or_post)),
        )
        .service(
            web::resource("/api/v1/webhooks/{id}")
                .route(web::delete().to(webhooks::remove))
                .default_service(web::to(only_delete)),
        )
        .service(post("/api/v1/webhooks/{id}/rotate", webhooks::rotate))
        .service(post("/api/v1/webhooks/{id}/test", webhooks::test))
        .service(get("/api/v1/webhooks/{id}/deliveries", webhooks::deliveries))
        .service(post("/api/v1/webhooks/{id}/deliveries/{message}/redeliver", webhooks::redeliver));
}

fn configure_hosted(config: &mut web::ServiceConfig) {
    let delete = |path: &str| web::resource(path).default_service(web::to(only_delete));
    config
        .service(get("/api/v1/circuit/list", hosted::list_circuits))
        .service(post("/api/v1/circuit/create", hosted::create_circuit))
        .service(get("/api/v1/circuit/{id}/detail", hosted::get_circuit))
        .service(get("/api/v1/circuit/{id}/status", hosted::get_circuit_status))
        .service(get("/api/v1/circuit/{id}/smart_contract_verifier", hosted::get_contract))
        .service(get("/api/v1/circuit/{id}/proofs", hosted::list_proofs))
        .service(post("/api/v1/circuit/{id}/prove", hosted::prove))
        .service(
            delete("/api/v1/circuit/{id}/delete").route(web::delete().to(hosted::delete_circuit)),
        )
        .service(get("/api/v1/proof/{id}/detail", hosted::get_proof))
        .service(get("/api/v1/proof/{id}/status", hosted::get_proof_status))
        .service(delete("/api/v1/proof/{id}/delete").route(web::delete().to(hosted::delete_proof)));
}

fn configure_iden3(config: &mut web::ServiceConfig) {
    config
        .service(get("/api/v1/status", iden3::status))
        .service(post(iden3::GENERATE_PATH, iden3::generate))
        .service(post("/api/v1/proof/verify", iden3::verify));
}

fn configure_tasks(config: &mut web::ServiceConfig) {
    config
        .service(get("/api/v1/tasks", tasks::read::list))
        .service(post("/api/v1/tasks/merkle", tasks::submit_merkle))
        .service(post("/api/v1/tasks/batch", batch::submit))
        .service(post("/api/v1/tasks/results", batch::results))
        .service(
            get("/api/v1/tasks/{id}", tasks::read::get)
                .default_service(web::to(only_get_of_a_task)),
        )
        .service(post("/api/v1/tasks/{id}/cancel", tasks::cancel))
        .service(post("/api/v1/tasks/{id}/retry", tasks::retry))
        .service(get("/api/v1/tasks/{id}/proof", user_circuits::export_proof))
        .service(get("/api/v1/tasks/{id}/events", events::of_task))
        .service(get("/api/v1/tasks/{id}/explain", tasks::explain::get))
        .service(get("/api/v1/events", events::of_tenant));
}

/// A path that accepts GET and HEAD.
pub(crate) fn get<F, Args>(path: &str, handler: F) -> Resource
where
    F: Handler<Args> + Clone,
    Args: actix_web::FromRequest + 'static,
    F::Output: Responder + 'static,
{
    web::resource(path)
        .route(web::get().to(handler.clone()))
        .route(web::head().to(handler))
        .default_service(web::to(only_get))
}

/// A path that accepts POST.
pub(crate) fn post<F, Args>(path: &str, handler: F) -> Resource
where
    F: Handler<Args>,
    Args: actix_web::FromRequest + 'static,
    F::Output: Responder + 'static,
{
    web::resource(path).route(web::post().to(handler)).default_service(web::to(only_post))
}

async fn only_get() -> Result<HttpResponse, Problem> {
    Err(method_not_allowed("GET, HEAD"))
}

/// If the last segment is not a UUID, the path does not exist. It could be the path of a task type
/// that this version does not have.
async fn only_get_of_a_task(path: web::Path<String>) -> Result<HttpResponse, Problem> {
    match tasks::task_id(&path) {
        Ok(_) => only_get().await,
        Err(_) => unknown_path().await,
    }
}

async fn only_get_or_post() -> Result<HttpResponse, Problem> {
    Err(method_not_allowed("GET, HEAD, POST"))
}

async fn only_get_or_put() -> Result<HttpResponse, Problem> {
    Err(method_not_allowed("GET, HEAD, PUT"))
}

async fn only_get_or_delete() -> Result<HttpResponse, Problem> {
    Err(method_not_allowed("GET, HEAD, DELETE"))
}

async fn only_delete() -> Result<HttpResponse, Problem> {
    Err(method_not_allowed("DELETE"))
}

async fn only_put() -> Result<HttpResponse, Problem> {
    Err(method_not_allowed("PUT"))
}

async fn only_post() -> Result<HttpResponse, Problem> {
    Err(method_not_allowed("POST"))
}

fn method_not_allowed(allow: &'static str) -> Problem {
    let detail = format!("this path takes {allow}");
    Problem { allow: Some(allow), ..Problem::new(ProblemCode::MethodNotAllowed, detail) }
}

/// The answer to an unknown path.
pub(crate) async fn unknown_path() -> Result<HttpResponse, Problem> {
    Err(Problem::new(
        ProblemCode::UnknownPath,
        "there is nothing at this path; /openapi.json lists what there is",
    ))
}

// `GET /openapi.json`: the description of the API, generated from the handlers. `GET /`: the start
// page for people who open the node in a browser.
//
// `tests/api/openapi.json` holds a copy. A change of the API must update that file in the same
// commit.

#[derive(OpenApi)]
#[openapi(
    info(
        title = "zkpnet",
        description = "Makes zero-knowledge proofs (Groth16 on BLS12-381). Every error is an RFC \
                       9457 problem document with a stable `code`."
    ),
    paths(
        tasks::submit_merkle,
        tasks::read::get,
        tasks::read::list,
        tasks::cancel,
        tasks::retry,
        batch::submit,
        batch::results,
        tasks::explain::get,
        events::of_tenant,
        events::of_task,
        merkle::root,
        verify::verify,
        circuits::list,
        circuits::get,
        circuits::verifying_key,
        user_circuits::received,
        user_circuits::upload,
        user_circuits::add,
        user_circuits::file,
        user_circuits::remove,
        prove::prove,
        user_circuits::export_proof,
        hosted::list_circuits,
        hosted::create_circuit,
        hosted::get_circuit,
        hosted::get_circuit_status,
        hosted::get_contract,
        hosted::list_proofs,
        hosted::prove,
        hosted::delete_circuit,
        hosted::get_proof,
        hosted::get_proof_status,
        hosted::delete_proof,
        iden3::status,
        iden3::generate,
        iden3::verify,
        keys::usage,
        keys::list,
        keys::create,
        keys::revoke,
        keys::rotate,
        keys::tenants,
        keys::create_tenant,
        keys::change_tenant,
        webhooks::list,
        webhooks::add,
        webhooks::remove,
        webhooks::rotate,
        webhooks::test,
        webhooks::deliveries,
        webhooks::redeliver,
        cluster::get,
        cluster::change,
        circuits::replace,
        cluster::take_backup,
        cluster::workers,
        health::health,
        health::livez,
        health::readyz,
        health::metrics,
        root,
        openapi,
    ),
    components(schemas(ProblemBody, ProblemCode)),
    modifiers(&Security, &ErrorFormat),
    tags(
        (name = "tasks", description = "Submit tasks, look at them, withdraw them"),
        (name = "merkle", description = "Compute the roots of Merkle trees"),
        (name = "proofs", description = "Check proofs"),
        (name = "circuits", description = "What can be proved, and the keys to check it with"),
        (name = "hosted", description = "The paths of Sindri, for clients that move from there"),
        (name = "iden3", description = "The paths of iden3's prover-server"),
        (name = "keys", description = "API keys, and the tenants they belong to"),
        (name = "webhooks", description = "Messages to your server when tasks end"),
        (name = "cluster", description = "The members, and changes of them"),
        (name = "node", description = "How the node does")
    )
)]
struct ApiDescription;

/// Adds the common format of errors to every response with an error status. Handlers describe only
/// what the error means.
struct ErrorFormat;

impl Modify for ErrorFormat {
    fn modify(&self, api: &mut utoipa::openapi::OpenApi) {
        let problem = Content::new(Some(Ref::from_schema_name("ProblemBody")));
        let operations = api.paths.paths.values_mut().flat_map(|path| {
            [&mut path.get, &mut path.post, &mut path.put, &mut path.patch, &mut path.delete]
        });
        for (status, response) in operations.flatten().flat_map(|it| &mut it.responses.responses) {
            if let RefOr::T(response) = response
                && status.as_str() >= "400"
            {
                response.content.insert(PROBLEM_JSON.to_owned(), RefOr::T(problem.clone()));
            }
        }
    }
}

/// Adds what each operation needs, from the table that also decides about requests. Also adds the
/// errors that every such operation can have.
struct Security;

impl Modify for Security {
    fn modify(&self, api: &mut utoipa::openapi::OpenApi) {
        let meaning =
            "An API key (`zkp_…`), a token of the identity provider, or the cluster's token";
        let scheme = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).description(Some(meaning));
        let components = api.components.get_or_insert_default();
        components.add_security_scheme("bearer", SecurityScheme::Http(scheme.build()));
        for (path, item) in &mut api.paths.paths {
            let operations = [
                ("GET", &mut item.get),
                ("POST", &mut item.post),
                ("PUT", &mut item.put),
                ("DELETE", &mut item.delete),
            ];
            for (method, operation) in operations {
                let Some(operation) = operation else { continue };
                let permission = rule(method, path).unwrap_or(Permission::Operator);
                let needed = match permission {
                    Permission::None => continue,
                    Permission::Role(role) => role.as_str(),
                    Permission::Inside | Permission::Operator => "operator",
                };
                operation.security =
                    Some(vec![SecurityRequirement::new::<_, _, String>("bearer", [])]);
                let needed = serde_json::Value::from(needed);
                let extensions = operation.extensions.get_or_insert_default();
                extensions.insert("x-permission".to_owned(), needed);
                let has_body = operation.request_body.is_some();
                let errors = [
                    ("400", "A parameter or a header is wrong", true),
                    ("401", "The API key is missing, wrong, expired or revoked", true),
                    ("403", "The API key does not permit it", true),
                    ("404", "There is nothing at this path", path.contains('{')),
                    ("413", "The body is too large", has_body),
                    ("415", "The body has the wrong type", has_body),
                    ("503", "There is no leader, or too much at once", true),
                ];
                for (status, meaning, _) in errors.into_iter().filter(|error| error.2) {
                    let response = ResponseBuilder::new().description(meaning).build();
                    let responses = &mut operation.responses.responses;
                    responses.entry(status.to_owned()).or_insert(RefOr::T(response));
                }
            }
        }
    }
}

static DOCUMENT: LazyLock<String> = LazyLock::new(|| {
    // The document has only strings and numbers, so it always serialises.
    ApiDescription::openapi().to_json().unwrap_or_default()
});

/// Returns the OpenAPI 3.1 description as JSON.
#[must_use]
pub fn openapi_json() -> &'static str {
    &DOCUMENT
}

/// Get this description
#[utoipa::path(
    get, path = "/openapi.json", tag = "node", operation_id = "getOpenApi",
    responses(
        (status = 200, description = "OpenAPI 3.1",
            body = Object, content_type = "application/json")
    )
)]
async fn openapi() -> HttpResponse {
    HttpResponse::Ok().content_type("application/json").body(openapi_json())
}

/// The dashboard for people, and the main paths for programs.
async fn first_page(
    request: HttpRequest,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    match wants_page(request.headers()) {
        true => dashboard::start(&request, &state).await,
        false => Ok(root().await),
    }
}

/// List the main paths
///
/// A browser gets the dashboard instead: it asks for `text/html`.
#[utoipa::path(
    get, path = "/", tag = "node", operation_id = "getRoot",
    responses(
        (status = 200, description = "Where to go from here",
            body = Object, content_type = "application/json")
    )
)]
pub(crate) async fn root() -> HttpResponse {
    HttpResponse::Ok().json(json!({
        "name": "zkpnet",
        "version": env!("CARGO_PKG_VERSION"),
        "what": "makes zero-knowledge proofs; POST /api/v1/tasks/merkle submits a task",
        "openapi": "/openapi.json",
        "health": "/health",
        "metrics": "/metrics",
        "tasks": "/api/v1/tasks",
        "circuits": "/api/v1/circuits",
    }))
}

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;

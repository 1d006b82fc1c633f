//! The HTTP server: its sockets and limits, its start and its shutdown.
//!
//! `routes` has the paths, and `openapi` describes them. `connection` limits what a connection may
//! cost, and `observe` is the middleware around every request.

mod connection;
mod hosts;
mod observe;
mod openapi;
mod options;
mod request_metrics;
mod routes;

pub use openapi::openapi_json;

pub use crate::request::forwarded::client_address;
pub use observe::CLUSTER_HEADER;
pub use openapi::root;
pub use routes::{get, post, unknown_path};

use super::cors::Origins;
use super::state::{AppState, Limits};
use crate::request::forwarded::TrustedProxies;
use actix_http::HttpServiceBuilder;
use actix_http::error::DispatchError;
use actix_server::GracefulShutdownSignal;
use actix_service::{
    IntoServiceFactory as _, Service as _, ServiceFactory, ServiceFactoryExt as _, fn_service,
    map_config,
};
use actix_web::dev::{AppConfig, Server, ServerHandle};
use actix_web::http::KeepAlive;
use actix_web::{App, middleware, web};
use connection::{ConnectionSlots, LimitedStream};
use futures_util::FutureExt as _;
use hosts::HostNames;
use metrics_exporter_prometheus::PrometheusHandle;
use observe::observe;
use routes::configure;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::panic::AssertUnwindSafe;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpSocket, TcpStream};
use tokio::sync::mpsc;
use zkpnet_base::net::listen_addresses;
use zkpnet_base::telemetry::liveness::LivenessProbes;
use zkpnet_base::tls::TlsMaterial;
use zkpnet_config::Network;

/// Length of the queue of connections that are not accepted yet.
const BACKLOG: u32 = 1024;
/// How long an idle connection is kept. This must be longer than the usual minute of load
/// balancers, so that they close first.
const KEEP_ALIVE: Duration = Duration::from_secs(75);
/// Time limit for sending the last bytes of a closing connection.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How often the recorder processes its histograms. Otherwise they grow until a request for
/// `/metrics` comes.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(5);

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
    /// is for a node that requires API keys: it accepts any name, web page and proxy.
    pub host_names: Option<Vec<String>>,
    /// Origins of the web pages that may use the API, as browsers send them. `*` stands for all.
    pub cors_origins: Vec<String>,
    /// The proxies whose `X-Forwarded-For` says who the client is.
    pub trusted_proxies: Vec<Network>,
    /// The largest body of a request, in bytes.
    pub body_limit_bytes: u64,
    /// The largest witness that is sent as binary, in bytes.
    pub witness_bytes_max: u64,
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
    #[error("cannot listen for HTTP on {}: {source}{}", with_port(host, *port), advice(source))]
    Bind {
        /// The configured host.
        host: String,
        /// The configured port.
        port: u16,
        #[source]
        source: io::Error,
    },
}

fn with_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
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
    maintenance: tokio::task::AbortHandle,
    /// The name of a loop that has panicked.
    panicked: mpsc::Receiver<&'static str>,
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
    serve(options, limits(options), &metrics, Arc::new(routes))
}

pub fn limits(options: &HttpOptions) -> Limits {
    let body_bytes_max = usize::try_from(options.body_limit_bytes).unwrap_or(usize::MAX);
    let connections = options.threads.max(1).saturating_mul(options.connections_per_thread_max);
    let limits = Limits::new(body_bytes_max, options.wait_max, options.request_timeout);
    Limits { witness_bytes_max: options.witness_bytes_max, ..limits.with_connections(connections) }
}

/// Adds the routes on each serving thread. With one type for all, the server is compiled once.
type Routes = Arc<dyn Fn(&mut web::ServiceConfig) + Send + Sync>;

/// Starts to serve any routes, with the middleware around every request and errors in the common
/// format.
///
/// Must be called within the Tokio runtime that serves.
///
/// # Errors
/// Fails if the server cannot listen on the address.
pub fn serve(
    options: &HttpOptions,
    limits: Limits,
    metrics: &PrometheusHandle,
    routes: Routes,
) -> Result<RunningServer, HttpError> {
    let (panics, panicked) = mpsc::channel(1);
    let (addr, server) = bind(options, limits, routes, &panics).map_err(|source| {
        HttpError::Bind { host: options.host.clone(), port: options.port, source }
    })?;
    let maintenance = report_panic("metrics upkeep", keep_up(metrics.clone()), panics);
    let maintenance = tokio::spawn(maintenance).abort_handle();
    let handle = server.handle();
    tracing::info!(%addr, "serving HTTP");
    Ok(RunningServer { addr, handle, ended: tokio::spawn(server), maintenance, panicked })
}

fn bind(
    options: &HttpOptions,
    limits: Limits,
    routes: Routes,
    panics: &mpsc::Sender<&'static str>,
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
        connections_max: options.connections_per_thread_max / listeners.len(),
        closing: server.graceful_shutdown_signal(),
        panics: panics.clone(),
        tls: options.tls.clone(),
        limits: web::Data::new(limits),
        host_names: web::Data::new(HostNames::new(options.host_names.as_deref())),
        origins: web::Data::new(Origins(options.cors_origins.clone())),
        proxies: web::Data::new(TrustedProxies(options.trusted_proxies.clone())),
        routes,
    };
    for listener in listeners {
        let connections = connections.clone();
        server = server.listen("http", listener, move || connections.serve())?;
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
    let addrs = listen_addresses(&with_port(host, port))?.into_iter();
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
    connections_max: usize,
    closing: GracefulShutdownSignal,
    panics: mpsc::Sender<&'static str>,
    tls: Option<TlsMaterial>,
    limits: web::Data<Limits>,
    host_names: web::Data<HostNames>,
    origins: web::Data<Origins>,
    proxies: web::Data<TrustedProxies>,
    routes: Routes,
}

impl Connections {
    /// Builds the service for the connections of one thread and runs on that thread. It does what
    /// actix-web's `HttpServer` does, but over [`LimitedStream`] streams that limit the cost of a
    /// client.
    fn serve(
        &self,
    ) -> impl ServiceFactory<
        TcpStream,
        Config = (),
        Response = (),
        Error = DispatchError,
        InitError = (),
    > + use<> {
        let app = App::new()
            .app_data(web::Data::clone(&self.limits))
            .app_data(web::Data::clone(&self.host_names))
            .app_data(web::Data::clone(&self.origins))
            .app_data(web::Data::clone(&self.proxies))
            .wrap(self.origins.preflights())
            .wrap(middleware::from_fn(observe))
            .wrap(self.origins.headers())
            // This runs first, because actix-cors copies a header of the request into the response.
            .wrap_fn(|mut request, service| {
                observe::detach_head(&mut request);
                service.call(request)
            })
            .configure(&*self.routes)
            .into_factory();
        let closing = self.closing.clone();
        let http = HttpServiceBuilder::default()
            .keep_alive(KeepAlive::Timeout(KEEP_ALIVE))
            // This timer would send 408 on a connection that a pool has opened in advance, where it
            // looks like the response to the first request. `ConnectionSlots` has the limits.
            .client_request_timeout(Duration::ZERO)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .graceful_shutdown_signal(move || {
                let closing = closing.clone();
                async move { closing.notified().await }
            })
            .on_connect_ext(|stream: &LimitedStream, data| {
                data.insert(stream.connection());
            })
            .h1(map_config(app, |()| AppConfig::default()));
        let (slots, sweep) = ConnectionSlots::open(self.connections_max);
        actix_rt::spawn(report_panic("connection sweep", sweep, self.panics.clone()));
        actix_rt::spawn(LivenessProbes::global().respond_for_thread("HTTP worker"));
        let tls = self.tls.clone();
        let closing = self.closing.clone();
        let guard = fn_service(move |io: TcpStream| {
            accept(io, Rc::clone(&slots), tls.clone(), closing.clone())
        });
        guard.and_then(http)
    }
}

/// Assigns a slot to a new connection, and completes its TLS handshake if the port serves HTTPS.
async fn accept(
    io: TcpStream,
    slots: Rc<ConnectionSlots>,
    tls: Option<TlsMaterial>,
    closing: GracefulShutdownSignal,
) -> Result<(LimitedStream, Option<SocketAddr>), DispatchError> {
    let peer = io.peer_addr().ok();
    let Some(tls) = tls else { return Ok((LimitedStream::new(io, &slots), peer)) };
    let secured = tokio::select! {
        secured = LimitedStream::secured(io, &slots, tls) => secured,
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

async fn keep_up(metrics: PrometheusHandle) {
    let mut ticks = tokio::time::interval(MAINTENANCE_INTERVAL);
    loop {
        ticks.tick().await;
        metrics.run_upkeep();
    }
}

/// Runs a loop that the server cannot work without. [`RunningServer::ended`] reports its panic.
async fn report_panic(
    name: &'static str,
    work: impl Future<Output = ()>,
    panics: mpsc::Sender<&'static str>,
) {
    if AssertUnwindSafe(work).catch_unwind().await.is_err() {
        // If the channel is full, another panic ends the node.
        let _ = panics.try_send(name);
    }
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
        tokio::select! {
            ended = &mut self.ended => ended.unwrap_or_else(|error| Err(io::Error::other(error))),
            Some(name) = self.panicked.recv() => {
                Err(io::Error::other(format!("its loop \"{name}\" panicked")))
            }
        }
    }

    /// Stops accepting connections, waits for open requests within [`HttpOptions::shutdown_grace`],
    /// and closes everything.
    ///
    /// # Errors
    /// Fails if the server had already ended with an error.
    pub async fn stop(self) -> io::Result<()> {
        self.handle.stop(true).await;
        self.maintenance.abort();
        self.ended.await.unwrap_or_else(|error| Err(io::Error::other(error)))
    }
}

#[cfg(test)]
mod tests;

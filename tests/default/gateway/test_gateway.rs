//! A gateway in this process, and a client for it.

use crate::gateway::http::{HttpClient, Response};
use std::net::SocketAddr;
use std::ops::Deref;
use std::time::Duration;
use tokio::sync::watch;
use zkpnet_gateway::GatewayOptions;
use zkpnet_http::{HttpOptions, Readiness};

/// The body limit of the gateways under test.
pub(crate) const BODY_LIMIT_BYTES: usize = 64 << 10;

/// A gateway. It runs on its own thread until its last clone is dropped.
#[derive(Clone)]
pub(crate) struct TestGateway {
    pub(crate) readiness: Readiness,
    client: HttpClient,
    _in_use: watch::Receiver<()>,
}

impl Deref for TestGateway {
    type Target = HttpClient;

    fn deref(&self) -> &HttpClient {
        &self.client
    }
}

impl TestGateway {
    /// A gateway that waits up to twenty seconds for a failover.
    pub(crate) fn before(coordinators: &[SocketAddr]) -> Self {
        Self::start(options(coordinators))
    }

    pub(crate) fn with_wait_limit(coordinators: &[SocketAddr], failover_wait: Duration) -> Self {
        Self::start(GatewayOptions { failover_wait, ..options(coordinators) })
    }

    /// A gateway that requires an API key for each request.
    pub(crate) fn guarded(coordinators: &[SocketAddr]) -> Self {
        Self::start(GatewayOptions { requires_keys: true, ..options(coordinators) })
    }

    pub(crate) fn start(options: GatewayOptions) -> Self {
        // The fakes of all tests last as long as the process.
        rlimit::increase_nofile_limit(u64::MAX).unwrap();
        let readiness = Readiness::starting();
        let (sender, addr) = std::sync::mpsc::channel();
        let switch = readiness.clone();
        let (users, _in_use) = watch::channel(());
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
            actix_rt::System::with_tokio_rt(move || runtime).block_on(async move {
                let mut server =
                    zkpnet_gateway::start(&options, switch.clone(), crate::metrics()).unwrap();
                switch.set_ready();
                sender.send(server.addr()).unwrap();
                tokio::select! {
                    ended = server.ended() => eprintln!("a gateway under test has ended: {ended:?}"),
                    () = users.closed() => server.stop().await.unwrap(),
                }
            });
        });
        let addr = addr.recv_timeout(Duration::from_secs(60)).unwrap();
        Self { readiness, client: HttpClient::new(addr), _in_use }
    }

    pub(crate) fn submit(&self, headers: &[(&str, &str)], body: &str) -> Response {
        self.post("/api/v1/tasks/merkle", headers, body)
    }
}

/// The options of [`TestGateway::before`].
pub(crate) fn options(coordinators: &[SocketAddr]) -> GatewayOptions {
    GatewayOptions {
        http: HttpOptions {
            host: "127.0.0.1".to_owned(),
            port: 0,
            tls: None,
            threads: 2,
            connections_per_thread_max: 256,
            host_names: None,
            cors_origins: Vec::new(),
            trusted_proxies: Vec::new(),
            body_limit_bytes: BODY_LIMIT_BYTES as u64,
            witness_bytes_max: 1 << 30,
            wait_max: Duration::from_secs(60),
            request_timeout: Duration::from_secs(20),
            shutdown_grace: Duration::from_secs(1),
        },
        coordinators: coordinators.iter().map(ToString::to_string).collect(),
        coordinators_ca: None,
        failover_wait: Duration::from_secs(20),
        requires_keys: false,
    }
}

/// Repeats a measurement until it is below the limit. A busy machine delays some attempts, but a
/// needless wait in the gateway delays all of them.
#[track_caller]
pub(crate) fn assert_can_be_within(limit: Duration, measure: impl Fn() -> Duration) {
    let slow: Vec<_> = (0..5).map(|_| measure()).take_while(|time| *time >= limit).collect();
    assert!(slow.len() < 5, "no attempt took less than {limit:?}: {slow:?}");
}

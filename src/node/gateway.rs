//! `zkpnet gateway`: runs the HTTP proxy in front of the coordinators until a signal.

use super::files::NodeFiles;
use super::logging::{greet, start_logging_with_notices};
use super::process::{self, OVERTIME, install_metrics, start_tracing, within_system};
use super::signals::Signals;
use super::{NodeError, parts};
use anyhow::Context as _;
use std::process::ExitCode;
use std::time::Duration;
use zkpnet_actors::runtime::{Loops, Supervisor};
use zkpnet_config::{Config, Loaded};
use zkpnet_gateway::{self as gateway, GatewayOptions};
use zkpnet_http::Readiness;

/// After a signal `/readyz` reports "not ready" for this long before connections are refused. A
/// load balancer that asks every second can then switch to another gateway first. This time is part
/// of the grace.
const NOTICE: Duration = Duration::from_secs(2);
/// Runs a gateway until SIGTERM or SIGINT, and then stops it in order. It first reports that it is
/// not ready, then refuses new connections, then finishes the open requests.
///
/// # Errors
/// If it cannot be started, or cannot continue.
pub fn run_gateway(loaded: Loaded) -> anyhow::Result<ExitCode> {
    start_logging_with_notices(&loaded);
    within_system(async move {
        let mut signals = Signals::listen()?;
        parts::raise_file_limit();
        let config = &loaded.config;
        let watched = NodeFiles::from_config(&loaded);
        let readiness = Readiness::starting();
        let metrics = install_metrics()?;
        let instance = config.http.host.with_port(config.http.port);
        let (supervisor, mut given_up) = Supervisor::launch();
        let loops = Loops::new(&supervisor);
        process::start_loops(&loops, start_tracing(config, "gateway", &instance)?);
        let options = options(config)?;
        let mut server = gateway::start(&options, readiness.clone(), metrics)?;
        watched.watch(&loops, readiness.files(), options.http.tls);
        readiness.set_ready();
        // With port 0 this message shows the actual port.
        let url = parts::url(config, server.addr());
        greet(&format!(
            "zkpnet {} gateway: API {url}/api/v1/tasks, health {url}/health\n",
            env!("CARGO_PKG_VERSION"),
        ));
        tokio::select! {
            name = signals.next() => tracing::info!(signal = name, "shutting down"),
            Some(given_up) = given_up.recv() => return Err(given_up.into()),
            ended = server.ended() => {
                ended.context("the HTTP server has failed")?;
                anyhow::bail!("the HTTP server has ended");
            }
        }
        readiness.set_draining();
        let grace = config.shutdown.grace;
        let closing = async {
            tokio::time::sleep(NOTICE.min(grace / 4)).await;
            server.stop().await
        };
        tokio::select! {
            stopped = closing => stopped.context("the HTTP server did not stop in order")?,
            () = tokio::time::sleep(grace + OVERTIME) =>
                tracing::error!("the shutdown took too long and is cut short"),
            name = signals.next() => tracing::warn!(
                signal = name,
                "a second signal cuts the shutdown short"
            ),
        }
        Ok(ExitCode::SUCCESS)
    })
}

fn options(config: &Config) -> Result<GatewayOptions, NodeError> {
    Ok(GatewayOptions {
        http: parts::http_options(config)?,
        coordinators: config.gateway.coordinators.iter().map(ToString::to_string).collect(),
        failover_wait: config.gateway.failover_wait,
        requires_keys: config.auth.required,
        coordinators_ca: parts::authorities("gateway.ca_file", config.gateway.ca_file.as_deref())?,
    })
}

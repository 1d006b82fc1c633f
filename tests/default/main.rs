//! The suites that `cargo test` runs. They need no root and no server, except for some ignored
//! tests that share their helpers. The system tier runs those, and the slow ones.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod actors;
mod api;
mod arkworks;
mod bucket;
mod circuits;
mod durability;
mod gateway;
#[path = "../support/https.rs"]
mod https;
mod monitoring;
mod operations;
#[path = "../support/postgres.rs"]
mod postgres;
mod raft;
mod scripts;
mod sim;
mod tidy;
mod workers;

use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use std::sync::OnceLock;

/// A process has one recorder, which all nodes in it share.
fn metrics() -> PrometheusHandle {
    static METRICS: OnceLock<PrometheusHandle> = OnceLock::new();
    METRICS.get_or_init(|| PrometheusBuilder::new().install_recorder().unwrap()).clone()
}

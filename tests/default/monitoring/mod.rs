//! Tests of what operators watch a cluster with: the metrics of running processes, and the alerts
//! and the dashboard that use them.

mod alerts;
mod audit;
mod callers;
mod cluster;
mod collectors;
mod demand;
mod exposition;
mod findings;
mod live;
mod polling;
mod progress;
mod redundancy;
mod timing;
mod traces;

use zkpnet_test_support::{self as support, postgres};

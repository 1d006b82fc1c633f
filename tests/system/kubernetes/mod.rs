//! The Helm chart: rendered, and on a real Kubernetes that `node/start.sh` starts.

mod autoscaling;
mod cluster;
mod fleet;
mod installs;
mod recoveries;
mod rendered;
mod traffic;

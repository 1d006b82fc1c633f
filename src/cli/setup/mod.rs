//! Sets up a cluster on hosts with systemd. `zkpnet cluster init` plans it on the operator's
//! machine, and writes one bundle for each host. `zkpnet install` places a bundle on its host.
//!
//! Both commands can be repeated. Neither replaces a secret or touches a node's data.

mod bundle;
mod configuration;
mod folder;
mod host;
mod init;
mod install;
mod placing;
mod plan;
mod system;

pub(super) use init::{InitArgs, init};
pub(super) use install::{InstallArgs, install};

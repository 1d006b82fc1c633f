//! Sets up a cluster on hosts with systemd. `zkpnet cluster init` plans it on the operator's
//! machine, and writes one bundle for each host. `zkpnet install` places a bundle on its host.
//!
//! Both commands can be repeated. Neither touches a node's data. Only `zkpnet cluster rotate`
//! replaces a secret.

mod bundle;
mod configuration;
mod folder;
mod host;
mod host_rotation;
mod init;
mod install;
mod placing;
mod plan;
mod rotation;
mod system;

pub(super) use init::{InitArgs, init};
pub(super) use install::{InstallArgs, install};
pub(super) use rotation::{RotateArgs, rotate};

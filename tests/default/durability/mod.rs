//! What survives failures and shutdowns, tested with real processes, files and signals.

use zkpnet_test_support as support;

mod demo;
mod files;
mod hangs;
mod keys;
mod kill;
mod local_cluster;
mod lost_log;
mod memory;
mod preauth;
mod privacy;
mod roles;
mod shutdown;
mod sign_out;
mod signals;
mod stalled_log;
mod unread;
pub(crate) mod webhooks;

//! Tests of whole nodes: one, three in one process, and one in a process of its own that is killed.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod clocks;
mod cluster;
mod copies;
mod formats;
mod inspection;
mod joining;
mod kill;
mod late_grants;
mod leadership;
mod members;
mod mixed_rules;
mod moving;
mod narrow_wire;
mod network;
mod network_support;
mod network_trust;
mod page_cache;
mod restarts;
mod schedules;
mod single_node;
mod snapshot_crash;
mod state_hash;
mod support;
mod walks;

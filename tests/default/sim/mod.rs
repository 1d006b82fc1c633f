//! Seeded simulations of the ledger: random histories of a small cluster, checked after every step
//! against an independent reference model, plus liveness and placement. Nothing here waits for a
//! clock or touches a disk.
//!
//! # Replaying a failure
//!
//! A failing test prints its seed and the shortest history that proptest could find. This runs
//! exactly the same histories again:
//!
//! ```text
//! ZKPNET_SIM_SEED=<seed> cargo test --test default <name of the test>
//! ```
//!
//! proptest also writes the failing case to `tests/default/sim/regressions/<test>.txt`. Commit
//! that file: from then on its cases are tried first.
//!
//! # Longer runs
//!
//! This sets the number of histories of each test:
//!
//! ```text
//! ZKPNET_SIM_CASES=100000 cargo test --test default sim::
//! ```
//!
//! The seed is fixed, except with `ZKPNET_LONG=1`, which draws a new one and runs twelve times as
//! many cases.

mod archive;
mod checks;
mod cluster;
mod fixtures;
mod harness;
mod histories;
mod liveness;
mod model;
mod ops;
mod placement;
mod shares;

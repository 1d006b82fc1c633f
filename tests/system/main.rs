//! The suites that need real parts. `cargo test` does not build them, and `scripts/test.sh` runs
//! them with nextest. It selects the ignored tests of all programs, so each test here is ignored.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod acceptance;
mod archive;
mod balance;
mod bucket;
mod builds;
mod clients;
mod compose;
mod dashboard;
#[allow(dead_code, reason = "the default suites use the rest")]
#[path = "../support/https.rs"]
mod https;
mod kubernetes;
mod mutations;
#[path = "../support/postgres.rs"]
mod postgres;
mod scenarios;
mod script;

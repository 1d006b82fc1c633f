//! The archive with a real PostgreSQL: what is written can be read again, and each position is
//! stored once, whatever fails.
//!
//!
//! The tests need Debian's package `postgresql`. Most of them have their own database on a shared
//! server. Those that stop or damage a server have their own server.

mod batches;
mod claims;
mod coordinators;
mod failures;
mod generated;
mod kills;
mod lists;
mod migrations;
mod plans;
mod retention;
mod round_trips;
mod standby;
mod support;
mod tls;
mod views;

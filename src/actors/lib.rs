//! The [`coordinator`], and the [`runtime`] that it shares with the crate `zkpnet-worker`. The
//! runtime's supervisor restarts actors and periodic loops.
//!
//! A component with a state or a queue of its own is an actix actor with typed messages. Other code
//! uses it through its handle. What needs no actor, such as a read of the ledger, is a plain
//! function of the handle.
//!
//! Only the ledger (`zkpnet_ledger`) decides. An actor's assumptions, such as which node leads,
//! only save work.

pub mod coordinator;
pub mod runtime;
pub mod self_test;

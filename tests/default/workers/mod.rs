//! Workers over real sockets: real sessions and the real worker port, with a real Raft in this
//! process.

mod authentication;
mod circuits;
mod failover;
mod keys;
mod proving;
mod remote;

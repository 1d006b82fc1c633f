//! gRPC for workers: the coordinator's worker port, and the worker's connection to the current
//! leader.
//!
//! This is the only crate that uses tonic and prost. It decides nothing: it translates requests to
//! the worker registry's messages and back, and the ledger decides on them. Every message is
//! bounded, and every call has a time limit. HTTP/2 pings detect dead connections.
//!
//! If the process has a cluster token or TLS, a caller must show the token or a certificate with a
//! suitable role. TLS configurations are read again for every connection, so that certificates can
//! be replaced while the process runs.

mod channel;
mod client;
mod otlp;
mod own_cluster;
mod server;
mod transfer;
mod wire;
mod worker_text;

pub use client::{ClientError, ClientOptions, RemoteCoordinator};
pub use otlp::{OtlpOptions, SpanExporter};
pub use server::{RunningRpc, ServeOptions, Topology, serve};

use std::time::Duration;

/// The metadata key under which a coordinator names the leader's worker port.
const LEADER_KEY: &str = "zkpnet-leader";
/// The metadata key under which a worker, or a coordinator that refuses it, names its cluster.
const CLUSTER_KEY: &str = "zkpnet-cluster";
/// The metadata key by which a coordinator tells a new worker that it requires no API keys.
const OPEN_KEY: &str = "zkpnet-open";
/// The metadata key under which a restricted worker names itself.
const RESTRICTED_KEY: &str = "zkpnet-restricted";
/// The largest message in either direction. A piece of a key takes a quarter of it, and everything
/// else is far smaller.
const MESSAGE_BYTES_MAX: usize = 4 << 20;
/// Bytes of a key in one message.
const KEY_CHUNK_BYTES: usize = 1 << 20;
/// After this much silence, either side sends an HTTP/2 ping.
const PING_EVERY: Duration = Duration::from_secs(1);
/// A connection whose ping is not answered within this time is dead.
const PING_LIMIT: Duration = Duration::from_secs(2);
/// How long a worker may take to connect, including the TLS handshake. The coordinator allows five
/// times as long for the handshake.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);

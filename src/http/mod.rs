//! The JSON API: a thin translation between HTTP and the messages of the task service.
//!
//! This module owns the formats of requests and responses, their limits, their errors (one format,
//! RFC 9457), and the metrics and log lines about them. It makes no decisions about tasks: the
//! client gets what the task service answers. Bodies may hold secrets, so nothing here writes one
//! to a log or an error.
//!
//! Reading order: `server` (the socket and the paths), `connection` (limits per connection),
//! `observe` (the middleware around every request), `access` (API keys and permissions), `jwt`
//! (tokens of an identity provider), `browser` (logins of people), `cors` (web pages), `forwarded`
//! (clients behind proxies), `request` (strict parsing), `problem` (errors), then the handlers:
//! `tasks`, `prove`, `batch`, `events`, `merkle`, `circuits`, `verify`, `hosted` (for clients of
//! Sindri), `iden3` (for clients of its prover-server), `keys`, `cluster`, `health`. `dashboard`
//! shows the same to people.

mod access;
mod batch;
mod browser;
mod catch_up;
mod circuits;
mod clients;
mod cluster;
mod connection;
mod cors;
mod dashboard;
mod events;
mod forwarded;
mod health;
mod hosted;
pub(crate) mod iden3;
mod jwt;
mod keys;
mod merkle;
mod observe;
mod problem;
mod prove;
mod request;
mod server;
mod snarkjs;
mod state;
mod tasks;
mod user_circuits;
mod verify;
mod webhooks;

pub use access::{PAGES, Permission, RULES};
pub use clients::Access;
pub use jwt::{IdentityProvider, ProviderKeysError, TokenRules};
pub use problem::{ProblemBody, ProblemCode};
pub use server::{HttpError, HttpOptions, RunningServer, openapi_json, start};
pub use state::{AdminGate, AppState, Phase, Readiness};
pub use webhooks::message_writer;
// The gateway serves the same API and reuses these items.
pub(crate) use access::KEY_REQUIRED_HEADER;
pub(crate) use browser::wants_page;
pub(crate) use forwarded::client_address;
pub(crate) use health::{Check, answer_readiness, livez, metrics_page};
pub(crate) use observe::CLUSTER_HEADER;
pub(crate) use problem::{PROBLEM_CODE_HEADER, Problem};
pub(crate) use request::{RequestId, TRACEPARENT, parse_duration, receive, span_of};
pub(crate) use server::{get, limits, post, root, serve, unknown_path};
pub(crate) use state::Limits;
pub(crate) use tasks::read::requested_wait;
pub(crate) use tasks::wait::{ENDED_MESSAGE, Wait};

//! The JSON API and the dashboard: they translate between HTTP and the services in `zkpnet_actors`.
//!
//! This crate authenticates and parses requests, limits what they cost, and renders responses and
//! errors (one format, RFC 9457). It reads the ledger to show it, but proposes no command and
//! retries nothing. Bodies may hold secrets, so nothing here writes one to a log or an error.
//!
//! Reading order: `server` (sockets, paths and the middleware), `access` (permissions), `auth`
//! (tokens and logins), `cors` and `event_source` (web pages), `request` (strict parsing),
//! `problem` (errors), then the handlers in `api`. `dashboard` shows the same to people.
//! `oversight` lets operators read the tasks of other tenants.
//! `timing` says who may time a task. `sampled` and `public_metrics` hide it in a node's figures.
//! The requests and responses that clients share are in `zkpnet_api`.

mod access;
mod api;
mod auth;
mod cors;
mod dashboard;
mod disconnect;
mod event_source;
mod oversight;
mod problem;
mod public_metrics;
mod rate_limit;
mod request;
mod sampled;
mod sent_keys;
mod server;
mod state;
mod timing;

pub use access::{PAGES, Permission, RULES};
pub use api::webhook_bodies::message_writer;
pub use auth::clients::Access;
pub use auth::jwt::{IdentityProvider, ProviderKeysError, TokenRules};
pub use problem::{ProblemBody, ProblemCode};
pub use server::{HttpError, HttpOptions, RunningServer, openapi_json, start};
pub use state::{AdminGate, AppState, Phase, Readiness};
// The gateway serves the same API and reuses these items.
pub use access::INPUT_PATH;
pub use access::{KEY_REQUIRED_HEADER, bearer};
pub use api::health::gateway::{GATEWAY_HEADER, padded};
pub use api::health::{Check, livez, metrics_page, metrics_response, readiness_response};
pub use api::iden3;
pub use api::prove::PROVE_PATH;
pub use api::tasks::read::requested_wait;
pub use api::tasks::wait::{ENDED_MESSAGE, Wait};
pub use api::workers::gpu_document;
pub use auth::browser::wants_page;
pub use disconnect::end_with_client;
pub use problem::{PROBLEM_CODE_HEADER, Problem};
pub use public_metrics::PublicMetrics;
pub use request::{Received, RequestId, TRACEPARENT, next_chunk, receive, span_of, streamed_bytes};
pub use server::{CLUSTER_HEADER, client_address, get, limits, post, root, serve, unknown_path};
pub use state::Limits;
pub use zkpnet_actors::runtime::{QuotaOwner, Share, Shares, Throttle};
pub use zkpnet_api::GpuDocument;
pub use zkpnet_circom::parse_json;

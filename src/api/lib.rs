//! The requests and responses of the HTTP API that its clients share with the server.
//!
//! Each type is written once, for serde and for the OpenAPI schema (`zkpnet_macros`). `json` and
//! `fields` decode requests without quoting a value. The server fills the responses.

// The macros name this crate, also within it.
extern crate self as zkpnet_api;

mod accounts;
mod audit;
mod circuits;
mod cluster;
pub mod fields;
mod files;
mod health;
mod jobs;
pub mod json;
mod open_enums;
mod submissions;
mod tasks;
mod usage;
mod versions;
mod webhooks;
mod workers;

pub use accounts::*;
pub use audit::*;
pub use circuits::*;
pub use cluster::*;
pub use files::*;
pub use health::*;
pub use jobs::*;
pub use open_enums::*;
pub use submissions::*;
pub use tasks::*;
pub use usage::*;
pub use versions::*;
pub use webhooks::*;
pub use workers::*;

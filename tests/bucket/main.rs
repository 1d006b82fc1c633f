//! Clusters that keep their files in a bucket, with real processes and a real S3 server.
//!
//! Needs `weed` (SeaweedFS), curl and openssl. `scripts/test.sh` installs them.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

#[path = "../compose/acceptance.rs"]
mod acceptance;
mod backups;
mod damage;
mod deletion;
mod main_job;
mod moving;
mod outages;
mod relay;
mod settings;
mod site;

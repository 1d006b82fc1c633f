//! Clusters that keep their files in a bucket, with real processes and a real S3 server.
//!
//! Needs `weed` (SeaweedFS), curl and openssl. `scripts/test.sh` installs them.

mod backups;
mod cluster;
mod damage;
mod deletion;
mod main_job;
mod moving;
mod outages;
mod relay;
mod settings;

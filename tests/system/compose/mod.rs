//! The image and the compose files as a user runs them, on this machine's Docker engine.
//!
//! `docker/ci/images.sh` first builds the images around the binary under test, so no registry is
//! needed. The tests need Docker, docker-compose, curl, jq, and the ports that the documents name.
//! If something is missing, they fail with a message that says so, and skip nothing. Only one test
//! runs at a time, because ports and container names exist only once on the machine.

mod aarch64;
mod dev;
mod image;
mod maintenance;
mod monitoring;
mod package;
mod project;
mod published;
mod quickstart;
mod shell;
mod single;
mod systemd;

use zkpnet_test_support as support;

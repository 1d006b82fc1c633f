//! The HTTP API as a client sees it: a complete node and real sockets.

mod access;
mod answers;
mod bad_input;
mod batch;
mod circuit_keys;
mod claims;
mod cluster;
mod command_line;
mod description;
mod events;
mod jobs;
mod jwt;
mod lists;
mod merkle;
mod options;
mod pages;
mod protocol;
mod repetition;
mod service;
mod verification;

use zkpnet_test_support::http;

//! The prover as a WebAssembly module. Each worker of the npm package has an instance, and
//! `bindings/node/wasm` is the other half. On other targets, this crate is empty.

#![cfg(target_arch = "wasm32")]

mod calls;
mod engine;
mod host;
mod sparse;

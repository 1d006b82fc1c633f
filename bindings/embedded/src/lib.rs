//! What the prover needs inside another language's process. The bindings for C and Node.js only
//! convert arguments and results. `docs/decisions/0041-a-guest-in-the-process.md` has the reasons.

mod cache;
mod circuit;
mod content;
mod library;
mod memory;
mod semaphore;
mod system;
mod threads;

pub use circuit::{Circuit, Job};
pub use content::Content;
pub use library::Library;
pub use zkpnet_prover::binding::Error;

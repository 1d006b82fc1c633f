//! Circuits of circom that users add: what their files say, and how inputs become proofs.
//!
//! A circuit consists of up to four files: the key (`.zkey`), the witness generator (`.wasm`), the
//! constraints (`.r1cs`) and the names of the signals (`.sym`). The key alone proves finished
//! witnesses. All files come from users, so everything in them is checked before the circuit is
//! added.

mod description;
mod files;
mod input_names;
mod inspection;
mod keys;
mod memory;
mod outline;
mod points;
mod programs;
mod prover;
mod scan;
mod witness;

pub use self::description::Description;
pub use self::description::WitnessError;
pub(crate) use self::description::{Details, is_witness};
pub use self::files::{CircuitPaths, FileRefused, read_constraints};
pub(crate) use self::files::{Refusal, Sources};
pub(crate) use self::input_names::InputNames;
pub(crate) use self::inspection::{Inspection, inspect};
pub(crate) use self::keys::{check_key_secret, compare_ceremony_headers, require_memory_to_check};
pub use self::keys::{make_key, verifier_of_key, verify_ceremony};
pub(crate) use self::memory::{memory_beside_program, memory_beyond_process, memory_of_files};
pub use self::memory::{memory_of_circuit, memory_of_key};
pub(crate) use self::points::{
    POINTS_HEAD, check_points, make_points, points_cost, require_memory_to_check_points,
};
pub(crate) use self::programs::{ExternalProver, Fault, ProgramError, Programs, Step};
pub use self::prover::{CircomError, CircomProof, CircomProver};
pub(crate) use self::scan::WitnessScan;
pub use self::witness::WitnessMaker;
pub(crate) use self::witness::{
    COMPILED_BYTES_MAX, GENERATOR_LIMITS, Log, calculate_witness, check_generator_size,
};

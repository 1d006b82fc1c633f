//! Circuits of circom that users add: what their files say, and how inputs become proofs.
//!
//! A circuit consists of up to four files: the key (`.zkey`), the witness generator (`.wasm`), the
//! constraints (`.r1cs`) and the names of the signals (`.sym`). The key alone proves finished
//! witnesses. All files come from users, so everything in them is checked before the circuit is
//! added.

mod bn254_parts;
mod input_list;
mod inspection;
mod keys;
mod memory;
mod origin;
mod points;
mod programs;
mod scan;

pub use self::bn254_parts::admit_bn254_parts;
pub use self::input_list::InputList;
pub use self::inspection::{Inspection, curve_and_public_signals, inspect, require_distinct_wires};
pub use self::keys::{check_key_secret, compare_ceremony_headers, require_memory_to_check};
pub use self::keys::{make_key, verifier_of_key};
pub(crate) use self::memory::{memory_beside_program, memory_of_files};
pub use self::memory::{memory_beyond_process, memory_of_key};
pub use self::origin::{KeyTrust, recheck};
pub(crate) use self::points::open_with_points;
pub use self::points::{
    POINTS_HEAD, check_points, make_points, points_cost, require_memory_to_check_points,
};
pub use self::programs::{ExternalProver, Fault, ProgramError, Programs, Step};
pub use self::scan::WitnessScan;

// Coordinators and workers reach the prover through this module.
pub use zkpnet_prover::ProveError as CircomError;
pub use zkpnet_prover::description::{Description, Details, WitnessError, is_witness};
pub use zkpnet_prover::files::{CircuitPaths, FileRefused, LoadError, Sources, read_constraints};
pub use zkpnet_prover::input_names::InputNames;
pub use zkpnet_prover::witness::{COMPILED_BYTES_MAX, GENERATOR_LIMITS, check_generator_size};
pub use zkpnet_prover::witness::{WitnessCalculator, WitnessCalculator as WitnessMaker};
pub use zkpnet_witness::is_graph;

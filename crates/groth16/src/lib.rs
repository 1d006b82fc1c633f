//! Groth16 key generation, proving and verification on BLS12-381 and BN254.
//!
#![doc = include_str!("../README.md")]
//!
//! # A circuit of bellman
//!
#![doc = concat!("```\n", include_str!("../examples/cubic.rs"), "```")]
#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![warn(missing_docs)]

pub use zkpnet_algebra::{Instructions, MemoryBound, scalars};
pub use zkpnet_bellman::{
    PrepareError, ProofFormatError, ProveError, VerifyError, VerifyingKeyError, constraints,
};
pub use zkpnet_groth16_core::{KeygenPhase, KeygenProgress, KeygenStatus, PhaseTimes, Stop};

/// Circuits of circom with the keys of snarkjs, on both curves.
///
/// A [`Prover`](circom::Prover) loads a `.zkey`, with or without its `.r1cs`, and turns witnesses
/// into proofs. [`KeyCheck`](circom::KeyCheck) verifies a key and its ceremony with little memory.
pub mod circom {
    #[doc(hidden)]
    pub use zkpnet_ceremony::CheckedPowers;
    pub use zkpnet_ceremony::{
        CheckedKey, Contribution, KeyCheck, Setup, SetupError, check_beacon_work, verify_setup,
    };
    pub use zkpnet_groth16_core::{
        Claim, GenerateError, LoadError, PointChecks, PreparedPoints, Proof, ProofError,
        ProveError, Prover, TestKeys, Verifier, VerifyError, check_secret, check_witness, generate,
        memory_to_check_prepared, memory_to_prove, memory_to_prove_terms, memory_to_prove_with,
        prepare,
    };
    #[doc(hidden)]
    pub use zkpnet_groth16_core::{
        ConvertError, Job, Shortcuts, backend::Backend, convert_arkworks, prepare_eliminating,
        tables,
    };

    /// The steps of a ceremony. [`steps::Step`] describes their order.
    pub mod steps {
        pub use zkpnet_ceremony::{
            Challenge, Contributor, Exchange, KeyContribution, Output, Response, Secret, Step,
            StepError, Tip, UnlockedMemory,
        };
    }
}

/// Circuits of bellman, on BLS12-381.
pub mod bls12_381 {
    #[doc(hidden)]
    pub use zkpnet_bellman::witness_of;
    pub use zkpnet_bellman::{
        PROOF_BYTES, ProofBytes, Proven, Prover, ReferenceVerifier, Verifier, generate_parameters,
        has_valid_points, values_of,
    };
}

/// Overwrites secrets in memory. This is best effort, because the compiler can make copies.
pub mod wiped {
    pub use zkpnet_algebra::wiped::{Wiped, wipe_stack};
}

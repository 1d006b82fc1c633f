//! A worker's self-test: proofs of a small statement that is known to be true, one on each curve.
//! They show that a worker which blames an input or a circuit can prove at all.
//!
//! The statement depends on the lease, so every test is a new proof. The worker makes the keys
//! itself, and so needs no file. The test finds faults, and not lies: a worker that lies about a
//! task could pass any such test.

use zkpnet_circom::Curve;
use zkpnet_ledger::{Attempt, TaskId};

pub const CURVES: [Curve; 2] = [Curve::Bn254, Curve::Bls12_381];

/// A proof whose only public signal is the challenge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SelfTestProof {
    /// The verifying key, encoded as in the ledger.
    pub key: Vec<u8>,
    pub proof: Vec<u8>,
}

/// The public signal of the self-test for a lease. It has 63 bits, so that the values of the
/// witness fit into 128.
pub fn challenge(task: TaskId, attempt: Attempt) -> u64 {
    (task.0.as_u64_pair().1 >> 1) ^ u64::from(attempt.0)
}

/// A field element, little-endian.
pub fn element(value: u128) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(&value.to_le_bytes());
    bytes
}

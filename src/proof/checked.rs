//! A proof that this process has verified. Only this crate creates a `CheckedProof`, and it is
//! never received over a network. Other code in the process can therefore rely on it, and need not
//! compute the pairing again.

use crate::Bytes32;
use std::time::Duration;
use zkpnet_groth16::bls12_381::ProofBytes;
use zkpnet_ledger::Digest;

/// A proof that this process has verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedProof {
    proof: ProofBytes,
    key: Digest,
    public_inputs: Vec<Bytes32>,
    took: Duration,
}

impl CheckedProof {
    /// The caller has verified the proof with the verifying key of this digest, for these public
    /// inputs. `took` is the duration of the check.
    pub(crate) fn new(
        proof: ProofBytes,
        key: Digest,
        public_inputs: Vec<Bytes32>,
        took: Duration,
    ) -> Self {
        Self { proof, key, public_inputs, took }
    }

    #[must_use]
    pub fn proof(&self) -> &ProofBytes {
        &self.proof
    }

    /// The duration of the check, by the clock of the caller that requested the proof.
    #[must_use]
    pub fn took(&self) -> Duration {
        self.took
    }

    /// Whether the check was about exactly these proof bytes, this key and these public inputs.
    #[must_use]
    pub fn shows(&self, proof: &[u8], key: &Digest, public_inputs: &[Bytes32]) -> bool {
        self.proof.as_bytes().as_slice() == proof
            && self.key == *key
            && self.public_inputs == public_inputs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_shows_its_own_bytes_key_and_inputs_and_no_others() {
        let proof = ProofBytes::try_from([7u8; 192].as_slice()).unwrap();
        let key = Digest::of(b"key");
        let inputs = vec![Bytes32::new([1; 32]), Bytes32::new([2; 32])];
        let checked = CheckedProof::new(proof, key, inputs.clone(), Duration::ZERO);
        assert!(checked.shows(proof.as_bytes(), &key, &inputs));
        let mut other = *proof.as_bytes();
        other[191] ^= 1;
        assert!(!checked.shows(&other, &key, &inputs));
        assert!(!checked.shows(&other[..191], &key, &inputs));
        assert!(!checked.shows(proof.as_bytes(), &Digest::of(b"another key"), &inputs));
        assert!(!checked.shows(proof.as_bytes(), &key, &inputs[..1]));
        assert!(!checked.shows(proof.as_bytes(), &key, &[inputs[1], inputs[0]]));
    }
}

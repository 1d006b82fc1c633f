//! Calls of a verifier contract, in the forms that ethers and viem take.

use super::formats::prefixed;
use serde_json::{Value, json};
use zkpnet_circom::ProofPoints;
use zkpnet_export::evm;

pub(super) struct ContractCall {
    /// It has only this function. Given overloads, viem can take the wrong one, and ethers 5 none.
    pub(super) abi: Value,
    pub(super) arguments: Value,
}

impl ContractCall {
    /// A call of `verifyProof(bytes,uint256[])`.
    pub(super) fn with_bytes(proof: &ProofPoints, signals: &[[u8; 32]]) -> Self {
        Self {
            abi: abi(&[("proof", "bytes"), ("signals", "uint256[]")]),
            arguments: json!([prefixed(&evm::proof(proof)), words_of(signals)]),
        }
    }

    /// A call of snarkjs' `verifyProof(a, b, c, signals)`.
    pub(super) fn with_points(proof: &ProofPoints, signals: &[[u8; 32]]) -> Self {
        let [a, b, c, list] = evm::snarkjs_types(proof.curve, signals.len());
        Self {
            abi: abi(&[("a", &a), ("b", &b), ("c", &c), ("signals", &list)]),
            arguments: json!(evm::snarkjs_arguments(proof, signals)),
        }
    }
}

fn abi(parameters: &[(&str, &str)]) -> Value {
    let inputs = parameters.iter().map(|(name, kind)| json!({"name": name, "type": kind}));
    json!([{
        "type": "function",
        "name": "verifyProof",
        "stateMutability": "view",
        "inputs": inputs.collect::<Value>(),
        "outputs": [{"name": "", "type": "bool"}],
    }])
}

/// The signals are little-endian, and words are big-endian.
fn words_of(signals: &[[u8; 32]]) -> Vec<String> {
    let word = |mut signal: [u8; 32]| {
        signal.reverse();
        prefixed(&signal)
    };
    signals.iter().copied().map(word).collect()
}

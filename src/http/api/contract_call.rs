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
        let words: Vec<String> = evm::proof(proof).chunks(32).map(prefixed).collect();
        let parts: Vec<&[String]> = words.chunks(words.len() / 4).collect();
        let point = format!("uint256[{}]", words.len() / 4);
        // Solidity has no `uint256[0]`.
        let length = if signals.is_empty() { String::new() } else { signals.len().to_string() };
        let pair = format!("{point}[2]");
        let list = format!("uint256[{length}]");
        Self {
            abi: abi(&[("a", &point), ("b", &pair), ("c", &point), ("signals", &list)]),
            arguments: json!([parts[0], [parts[1], parts[2]], parts[3], words_of(signals)]),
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

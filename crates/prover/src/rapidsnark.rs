//! Proofs and public signals as rapidsnark writes them.

use zkpnet_export::snarkjs;

use crate::proof::Proof;

pub fn proof_json(proof: &Proof) -> String {
    let json = compact(&proof.to_json());
    match json.strip_suffix(r#","curve":"bls12381"}"#) {
        // The fields are sorted by name.
        Some(others) => format!(r#"{{"curve":"bls12381",{}}}"#, &others[1..]),
        // Readers take a proof without a curve for one on BN254, the only curve of rapidsnark.
        None => json.replace(r#","curve":"bn128""#, ""),
    }
}

pub fn public_json(signals: &[[u8; 32]]) -> String {
    if signals.is_empty() { "null".into() } else { compact(&snarkjs::public_json(signals)) }
}

/// No string in these files has a space.
fn compact(json: &str) -> String {
    json.split_ascii_whitespace().collect()
}

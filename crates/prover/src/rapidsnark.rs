//! Proofs and public signals as rapidsnark writes them.

use zkpnet_export::snarkjs;

use crate::proof::Proof;

pub fn proof_json(proof: &Proof) -> String {
    let json = compact(&proof.to_json());
    match json.strip_suffix(r#","curve":"bls12381"}"#) {
        // rapidsnark names no curve, but snarkjs then writes calldata for BN254. The fields are
        // sorted by name.
        Some(others) => format!(r#"{{"curve":"bls12381",{}}}"#, &others[1..]),
        None => json.replace(r#","curve":"bn128""#, ""),
    }
}

pub fn public_json(signals: &[[u8; 32]]) -> String {
    compact(&snarkjs::public_json(signals))
}

/// No string in these files has a space.
fn compact(json: &str) -> String {
    json.split_ascii_whitespace().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_signals_are_an_empty_list() {
        assert_eq!(public_json(&[]), "[]");
    }
}

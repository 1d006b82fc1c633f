//! Checks a proof in the files of snarkjs: `verification_key.json`, `public.json` and
//! `proof.json`. `groth16 verify`, `proof verify` and the link `verifier` share this code.

use super::test_keys::TestKeyOption;
use anyhow::{Context as _, ensure};
use serde_json::Value;
use zkpnet_circom::Curve;
use zkpnet_export::snarkjs;
use zkpnet_groth16::circom::{Proof, Verifier};

/// Why a well-formed proof is not valid.
pub const DOES_NOT_HOLD: &str = "the proof does not hold for these public inputs";

/// Loads the content of `verification_key.json`.
pub fn key(json: &Value, test_keys: TestKeyOption) -> anyhow::Result<Verifier> {
    let points = snarkjs::read_verification_key(json.to_string().as_bytes())
        .context("this is not a verification key of snarkjs")?;
    test_keys.load(|choice| Verifier::from_points_with(&points, choice))
}

/// Reads the content of `public.json`. The signals are little-endian.
pub fn signals(json: &Value, curve: Curve) -> anyhow::Result<Vec<[u8; 32]>> {
    // rapidsnark writes `null` for a circuit without public signals.
    if json.is_null() {
        return Ok(Vec::new());
    }
    Ok(snarkjs::read_public(json.to_string().as_bytes(), curve)?)
}

/// Reads the content of `proof.json`.
pub fn proof(json: &Value, curve: Curve) -> anyhow::Result<Proof> {
    let points = snarkjs::read_proof_on(json.to_string().as_bytes(), curve)?;
    Ok(Proof::from_points(&points)?)
}

/// Checks the contents of `public.json` and `proof.json`. The error says why they are not valid.
pub(super) fn check(key: &Verifier, public: &Value, proof_json: &Value) -> anyhow::Result<()> {
    let signals = signals(public, key.curve())?;
    ensure!(key.verify(&proof(proof_json, key.curve())?, &signals)?, DOES_NOT_HOLD);
    Ok(())
}

//! Proofs, public signals and verifying keys in the form of snarkjs, as parts of requests and
//! responses. `zkpnet-export` reads and writes the format.

use crate::problem::FieldError;
use crate::request::Json;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;
use zkpnet_actors::coordinator::circuits::big_endian;
use zkpnet_api::SnarkjsResult;
use zkpnet_circom::{Curve, KeyPoints, ProofPoints};
use zkpnet_export::snarkjs::{self, ReadError};
use zkpnet_groth16::circom::Proof;
use zkpnet_ledger::{Digest, Task};
use zkpnet_proof::Bytes32;

/// The fields of snarkjs' `verification_key.json`.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub(super) struct SnarkjsKey {
    /// Always `groth16`.
    protocol: String,
    /// `bn128` or `bls12381`.
    curve: String,
    /// The number of public signals.
    #[serde(rename = "nPublic")]
    public_signals: u32,
    vk_alpha_1: Vec<String>,
    vk_beta_2: Vec<Vec<String>>,
    vk_gamma_2: Vec<Vec<String>>,
    vk_delta_2: Vec<Vec<String>>,
    #[serde(rename = "IC")]
    ic: Vec<Vec<String>>,
}

/// Reads a completed task's proof. Its length tells the curve, so no key is read. Returns `None` if
/// the bytes are not a proof, which the check before completion excludes.
pub(super) fn stored_proof(proof: &[u8]) -> Option<Proof> {
    Curve::ALL.into_iter().find_map(|curve| Proof::from_bytes(curve, proof).ok())
}

pub(super) fn snarkjs_result(task: &Task, proof: &[u8]) -> Option<SnarkjsResult> {
    let points = stored_proof(proof)?.points();
    Some(SnarkjsResult {
        proof: serde_json::from_str(&snarkjs::proof_json(&points)).ok()?,
        public_signals: decimal(task.public_inputs.iter().map(|input| &input.0)),
    })
}

impl SnarkjsKey {
    pub(super) fn of(key: &KeyPoints) -> Self {
        serde_json::from_str(&snarkjs::verification_key_json(key)).unwrap_or_default()
    }
}

/// Writes big-endian numbers in decimal.
pub(super) fn decimal<'a>(numbers: impl Iterator<Item = &'a [u8; 32]>) -> Vec<String> {
    let signals: Vec<[u8; 32]> = numbers.map(little_endian).collect();
    serde_json::from_str(&snarkjs::public_json(&signals)).unwrap_or_default()
}

/// The ledger has field elements as big-endian numbers, and other programs as little-endian ones.
pub(super) fn little_endian(number: &[u8; 32]) -> [u8; 32] {
    let mut bytes = *number;
    bytes.reverse();
    bytes
}

/// Reads a public signal that `parse_with_signals` has kept as text.
pub(super) fn read_signal(field: &str, json: &Json) -> Result<Bytes32, FieldError> {
    let text = match json {
        Json::Verbatim(text) => str::from_utf8(text).unwrap_or_default(),
        _ => "null",
    };
    // The verifier compares the signal with the field of its key. BLS12-381 has the larger one.
    let signal = snarkjs::read_signal(String::new(), text, Curve::Bls12_381);
    let signal = signal.map_err(|error| FieldError::new(field, error.to_string().trim_start()))?;
    let Digest(bytes) = big_endian(&signal);
    Ok(Bytes32::new(bytes))
}

/// Reads the content of `proof.json`.
pub(super) fn read_proof(field: &str, json: Json) -> Result<ProofPoints, FieldError> {
    let proof = value(json).to_string();
    snarkjs::read_proof(proof.as_bytes()).map_err(|error| refusal(field, &error))
}

/// Reads the content of `verification_key.json`.
pub(super) fn read_key(field: &str, json: Json) -> Result<KeyPoints, FieldError> {
    let key = value(json).to_string();
    snarkjs::read_verification_key(key.as_bytes()).map_err(|error| refusal(field, &error))
}

fn refusal(parent: &str, error: &ReadError) -> FieldError {
    match error {
        ReadError::Field { field, problem } => {
            FieldError::new(format!("{parent}.{field}"), *problem)
        }
        other => FieldError::new(parent, other.to_string()),
    }
}

/// Values that the tree has not kept become null, which no reader accepts as a number.
fn value(json: Json) -> Value {
    match json {
        Json::Null | Json::OtherNumber(_) | Json::Verbatim(_) => Value::Null,
        Json::Bool(value) => value.into(),
        Json::U64(number) => number.into(),
        Json::Text(text) => text.into(),
        Json::Array(items) => items.into_iter().map(value).collect(),
        Json::Object(fields) => {
            fields.into_iter().map(|(name, field)| (name, value(field))).collect()
        }
    }
}

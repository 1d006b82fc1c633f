//! `POST /api/v1/proofs/verify`: checks a proof with a key of the service, or with one that the
//! request brings. Proof, signals and key can be the three files of snarkjs.

use super::call::{ApiResult, Call};
use super::circuits::{digest, key_named, names_of_key, read_key};
use super::proofs::key_of_task;
use super::snarkjs::{self, decimal, little_endian, read_signal};
use super::tasks::document::{input_names, named_inputs};
use super::tasks::task_id;
use crate::access::Caller;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{
    FromFields as _, FromJson, Json, array, check_content_type, member_path, offload_within,
    parse_with_signals, read_body, text, wrong_kind,
};
use crate::state::{AppState, Limits};
use actix_web::HttpResponse;
use actix_web::web::Payload;
use indexmap::IndexMap;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{GetTask, VerifyProof};
use zkpnet_actors::runtime::QuotaOwner;
use zkpnet_circom::KeyPoints;
use zkpnet_groth16::circom::Proof;
use zkpnet_ledger::{Circuit, Digest, PUBLIC_SIGNALS_CEILING, Task, TaskId};
use zkpnet_macros::{api_object, api_request};
use zkpnet_proof::Bytes32;

/// The names of the public signals' field: in a task, in an exported proof, and in snarkjs.
const SIGNALS: [&str; 3] = ["public_inputs", "public_signals", "publicSignals"];
/// The most public signals that are read. No circuit has more.
const SIGNALS_MAX: usize = PUBLIC_SIGNALS_CEILING;
/// Longest name or digest of a circuit, in characters.
const CIRCUIT_LENGTH_MAX: usize = 64;
/// How long a request with a key of its own waits for its turn.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(2);

/// A proof and the statement to check it against. It needs `circuit` or `verifying_key`, and one of
/// the three fields for public signals.
#[api_request]
#[serde(deny_unknown_fields)]
pub(super) struct VerifyRequest {
    /// The circuit's name, or the digest of its verifying key.
    #[schema(example = "merkle-poseidon-4")]
    circuit: Option<String>,
    /// The proof in hexadecimal, as in a task's `proof`, or the content of snarkjs' `proof.json`.
    proof: TextOrObject,
    /// The public signals: an array in the circuit's order, as in a task's
    /// `snarkjs.publicSignals`, or an object by name. Each is a string of decimal digits without
    /// leading zeros.
    public_inputs: Option<PublicInputs>,
    /// The same, under the name that an exported proof has for them.
    public_signals: Option<PublicInputs>,
    /// The same, under the name that snarkjs has for them.
    #[serde(rename = "publicSignals")]
    snarkjs_signals: Option<PublicInputs>,
    /// The key that the proof belongs to: its digest, as in a task's `verifying_key`, or the
    /// content of snarkjs' `verification_key.json`. The proof is not valid if `circuit` has another
    /// key.
    #[decode(digest_or_key)]
    verifying_key: Option<TextOrObject>,
    /// The task that the proof belongs to. The proof is not valid if the task has another key or
    /// other public inputs.
    #[schema(format = Uuid)]
    task_id: Option<String>,
}

/// Hexadecimal text, or a file of snarkjs.
#[derive(ToSchema)]
#[serde(untagged)]
pub(super) enum TextOrObject {
    Text(String),
    #[schema(value_type = Object)]
    Object(Json),
}

/// Public inputs, by name or in the circuit's order.
#[derive(ToSchema)]
#[serde(untagged)]
pub(super) enum PublicInputs {
    /// Values by name.
    #[schema(value_type = BTreeMap<String, String>)]
    Named(BTreeMap<String, Bytes32>),
    /// Values in the circuit's order.
    #[schema(value_type = Vec<String>)]
    Ordered(Vec<Bytes32>),
}

/// Whether the proof is valid.
#[api_object(as = VerifyAnswer)]
pub(super) struct VerifyResponse {
    /// The same as `valid`.
    success: bool,
    /// Whether the proof is valid.
    valid: bool,
    /// Why the proof is not valid, for people. Absent if it is.
    reason: Option<String>,
    /// The circuit, as in the request.
    circuit: Option<String>,
    /// The public signals that were checked, in decimal.
    public_signals: Vec<String>,
    /// The same by name, as a task shows them. Absent if the request has only a key of its own.
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    public_inputs: Option<IndexMap<String, String>>,
    /// The request's id.
    request_id: String,
}

/// A decoded request.
struct DecodedRequest {
    circuit: Option<String>,
    proof: Vec<u8>,
    signals: PublicInputs,
    /// The name under which the request has them.
    signals_field: &'static str,
    key_digest: Option<Digest>,
    own_key: Option<KeyPoints>,
    task: Option<TaskId>,
}

/// Verify a proof
///
/// Checks the proof with the circuit's registered key, or with the key in the request. If the
/// encoding is correct but the proof does not hold, the answer is `"valid": false`, with a
/// `reason`. Points that are not on the curve or not in the subgroup, inputs at or above the
/// modulus, wrong counts, and keys that allow forged proofs are answered with 400.
#[utoipa::path(
    post, path = "/api/v1/proofs/verify", tag = "proofs", operation_id = "verifyProof",
    request_body = VerifyRequest,
    responses(
        (status = 200, description = "It was checked", body = VerifyResponse),
        (status = 400, description = "It is no encoding of a proof, of its inputs or of a sound key"),
        (status = 404, description = "There is no such circuit or task"),
        (status = 409,
            description = "The circuit has no key yet, `keys.require` refuses its key, or the task \
                           has no proof"),
        (status = 503, description = "Too much at once, or the task cannot be read")
    )
)]
pub(crate) async fn verify(call: Call, payload: Payload) -> ApiResult {
    check_content_type(&call.request)?;
    let DecodedRequest { circuit, proof, signals, signals_field, key_digest, own_key, task } =
        read_body(&call.request, payload, &call.limits, decode_verify_request).await?.0;
    let mut registered = None;
    if let Some(name) = circuit.clone().or_else(|| key_digest.map(|key| key.to_string())) {
        registered = Some(
            call.state.read_current(async || key_named(&call.state, &call.caller, &name)).await?,
        );
    }
    let task = match task {
        Some(task) => {
            call.timing_visibility().until_tick(&call.state, Some(task)).await;
            Some(completed(&call.state, &call.caller, task).await?)
        }
        None => None,
    };
    let names = match (&task, &registered) {
        (Some((task, its_key)), key) if key.as_ref().is_none_or(|key| is_same(key, its_key)) => {
            Some(input_names(&call.state.circuits, task))
        }
        (_, key) => key.as_ref().map(|key| names_of_key(&call.state, key)),
    };
    let signals = in_order(signals_field, signals, names.as_deref())?;
    let key_of_task = task.as_ref().map(|(_, key)| key);
    registered
        .iter()
        .chain(key_of_task)
        .try_for_each(|key| call.state.tasks.require_accepted(key))?;
    let (key_mismatch, failure) = match (own_key, &registered) {
        (Some(key), _) => {
            let expected = registered.iter().chain(key_of_task).cloned().collect();
            with_own_key(&call.limits, &call.caller, key, expected, proof, &signals).await?
        }
        (None, Some(key)) => {
            let named = key_digest.into_iter().chain(key_of_task.map(|key| key.verifying_key));
            with_registered_key(&call.state, &call.caller, key, named, proof, &signals).await?
        }
        (None, None) => return Err(Problem::field("circuit", "is missing")),
    };
    let signal_mismatch = task.and_then(|(task, _)| signal_mismatch(&call.state, &task, &signals));
    let reason = key_mismatch.or(signal_mismatch).or(failure);
    let values = || signals.iter().map(Bytes32::to_string);
    let names = names.filter(|names| names.len() == signals.len());
    Ok(HttpResponse::Ok().json(VerifyResponse {
        success: reason.is_none(),
        valid: reason.is_none(),
        reason,
        circuit,
        public_signals: decimal(signals.iter().map(Bytes32::as_bytes)),
        public_inputs: names.map(|names| names.into_iter().zip(values()).collect()),
        request_id: call.id.0,
    }))
}

fn is_same(one: &Circuit, other: &Circuit) -> bool {
    one.verifying_key == other.verifying_key
}

/// A completed task and its key.
async fn completed(
    state: &AppState,
    caller: &Caller,
    task: TaskId,
) -> Result<(Task, Circuit), Problem> {
    let get = GetTask { tenant: caller.tenant, task, consistency: Consistency::Linearizable };
    let task = state.tasks.get(get).await?.task;
    let key = key_of_task(state, &task)?;
    let key = key.ok_or_else(|| Problem::new(ProblemCode::NoProof, "the task has no proof"))?;
    Ok((task, key))
}

/// Why a proof is not valid: the request names two different keys, or the proof does not hold.
type Reasons = (Option<String>, Option<String>);

async fn with_registered_key(
    state: &AppState,
    caller: &Caller,
    key: &Circuit,
    mut named: impl Iterator<Item = Digest>,
    proof: Vec<u8>,
    signals: &[Bytes32],
) -> Result<Reasons, Problem> {
    // The digest still means this key if the circuit is replaced meanwhile.
    let key = key.verifying_key;
    let tenant = caller.tenant;
    let circuit = key.to_string();
    let public_inputs = signals.to_vec();
    let holds = state.tasks.verify(VerifyProof { tenant, circuit, proof, public_inputs }).await?;
    let other = |named| format!("the proof is of verifying key {named}, and the circuit has {key}");
    let fails = || format!("the proof does not hold for these inputs and verifying key {key}");
    Ok((named.find(|named| *named != key).map(other), (!holds).then(fails)))
}

/// Checks a proof with the request's key, which must equal the `expected` ones. The key is kept
/// apart, so it cannot displace the prepared keys that the workers' proofs need.
async fn with_own_key(
    limits: &Limits,
    caller: &Caller,
    key: KeyPoints,
    expected: Vec<Circuit>,
    proof: Vec<u8>,
    signals: &[Bytes32],
) -> Result<Reasons, Problem> {
    let signals: Vec<_> = signals.iter().map(|signal| little_endian(signal.as_bytes())).collect();
    let sent_keys = Arc::clone(&limits.sent_keys);
    let tenant = caller.tenant;
    let check = move || {
        let verifier = sent_keys
            .verifier(tenant, &key)
            .map_err(|error| Problem::field("verifying_key", error.to_string()))?;
        let proof = Proof::from_bytes(key.curve, &proof).map_err(invalid_proof)?;
        let holds = verifier.verify(&proof, &signals).map_err(invalid_proof)?;
        let mut other = None;
        for registered in &expected {
            if *read_key(registered)?.points() != key {
                let name = registered.id.name();
                other = Some(format!("this is not the verifying key of circuit {name}"));
            }
        }
        let fails = || "the proof does not hold for these inputs and this key".to_owned();
        Ok((other, (!holds).then(fails)))
    };
    offload_within(limits, QuotaOwner::Tenant(tenant), QUEUE_TIMEOUT, check).await?
}

fn invalid_proof(error: impl std::error::Error) -> Problem {
    Problem::new(ProblemCode::InvalidProof, error.to_string())
}

/// Names the first public signal that differs from that of the task.
fn signal_mismatch(state: &AppState, task: &Task, given: &[Bytes32]) -> Option<String> {
    let of_task = named_inputs(task, &input_names(&state.circuits, task));
    let mut pairs = of_task.iter().zip(given);
    let ((name, value), _) = pairs.find(|((_, value), given)| *value != given.to_string())?;
    Some(format!("the task's public input {name} is {value}"))
}

fn decode_verify_request(body: &[u8]) -> Result<DecodedRequest, Problem> {
    let mut body = parse_with_signals(body, &SIGNALS, 0)?;
    // rapidsnark writes null for a circuit without public signals.
    for name in SIGNALS {
        if let Json::Object(fields) = &mut body
            && let Some(json @ Json::Null) = fields.get_mut(name)
        {
            *json = Json::Array(Vec::new());
        }
    }
    let request = VerifyRequest::from_body(body)?;
    let circuit = request.circuit;
    match &circuit {
        None if request.verifying_key.is_none() => {
            return Err(Problem::field("circuit", "is missing"));
        }
        Some(name) if !(1..=CIRCUIT_LENGTH_MAX).contains(&name.chars().count()) => {
            let reason = format!("must have 1 to {CIRCUIT_LENGTH_MAX} characters");
            return Err(Problem::field("circuit", reason));
        }
        _ => {}
    }
    let proof = decode_proof(request.proof)?;
    let (signals_field, signals) =
        only_one([request.public_inputs, request.public_signals, request.snarkjs_signals])?;
    let (key_digest, own_key) = match request.verifying_key {
        None => (None, None),
        Some(TextOrObject::Object(json)) => (None, Some(decode_key(json)?)),
        Some(TextOrObject::Text(text)) => (digest("verifying_key", Some(text))?, None),
    };
    let task = request.task_id.map(|id| task_id(&id)).transpose();
    let task = task.map_err(|_| FieldError::new("task_id", "must be a UUID"))?;
    Ok(DecodedRequest { circuit, proof, signals, signals_field, key_digest, own_key, task })
}

/// Returns the bytes of a proof that is hexadecimal, or in the form of snarkjs.
pub(super) fn decode_proof(proof: TextOrObject) -> Result<Vec<u8>, Problem> {
    let text = match proof {
        TextOrObject::Text(text) => text,
        TextOrObject::Object(json) => {
            let proof = Proof::from_points(&snarkjs::read_proof("proof", json)?);
            return Ok(proof.map_err(invalid_proof)?.as_bytes().to_vec());
        }
    };
    let reason = "a proof must be 384 hex digits on BLS12-381 or 512 on BN254, without 0x";
    let bytes = hex::decode(&text).ok().filter(|bytes| matches!(bytes.len(), 192 | 256));
    bytes.ok_or_else(|| Problem::field("proof", reason))
}

fn decode_key(json: Json) -> Result<KeyPoints, FieldError> {
    let key = snarkjs::read_key("verifying_key", json)?;
    if key.ic.len() > SIGNALS_MAX + 1 {
        let reason = format!("must be for at most {SIGNALS_MAX} public signals");
        return Err(FieldError::new("verifying_key", reason));
    }
    Ok(key)
}

/// Returns the one field of [`SIGNALS`] that a request must have.
fn only_one(fields: [Option<PublicInputs>; 3]) -> Result<(&'static str, PublicInputs), FieldError> {
    let mut present =
        SIGNALS.into_iter().zip(fields).filter_map(|(name, value)| Some((name, value?)));
    let first = present.next().ok_or_else(|| FieldError::new("public_inputs", "is missing"))?;
    match present.next() {
        Some((second, _)) => {
            Err(FieldError::new(second, format!("does not go with `{}`", first.0)))
        }
        None => Ok(first),
    }
}

fn digest_or_key(field: &str, json: Json) -> Result<TextOrObject, FieldError> {
    match json {
        Json::Object(_) => Ok(TextOrObject::Object(json)),
        _ => text(field, json).map(TextOrObject::Text),
    }
}

impl FromJson for TextOrObject {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        match json {
            Json::Text(text) => Ok(Self::Text(text)),
            Json::Object(_) => Ok(Self::Object(json)),
            _ => Err(wrong_kind(field, "a string or an object", &json)),
        }
    }
}

impl FromJson for PublicInputs {
    fn from_json(field: &str, json: Json) -> Result<Self, FieldError> {
        let read = |(name, json): (String, Json)| {
            read_signal(&member_path(field, &name), &json).map(|value| (name, value))
        };
        match json {
            Json::Array(_) => decode_signals(field, json).map(Self::Ordered),
            Json::Object(named) if named.len() > SIGNALS_MAX => Err(too_many(field)),
            Json::Object(named) => {
                named.into_iter().map(read).collect::<Result<_, _>>().map(Self::Named)
            }
            _ => Err(wrong_kind(field, "an object or an array", &json)),
        }
    }
}

pub(super) fn decode_signals(field: &str, json: Json) -> Result<Vec<Bytes32>, FieldError> {
    let signals = array(field, json)?;
    if signals.len() > SIGNALS_MAX {
        return Err(too_many(field));
    }
    let read = |(position, json)| read_signal(&format!("{field}[{position}]"), json);
    signals.iter().enumerate().map(read).collect()
}

fn too_many(field: &str) -> FieldError {
    FieldError::new(field, format!("must have at most {SIGNALS_MAX} elements"))
}

/// Returns the signals in the circuit's order. Fails if a named one is missing or unknown.
fn in_order(
    field: &str,
    signals: PublicInputs,
    names: Option<&[String]>,
) -> Result<Vec<Bytes32>, FieldError> {
    let (mut named, names) = match (signals, names) {
        (PublicInputs::Ordered(signals), _) => return Ok(signals),
        (PublicInputs::Named(named), Some(names)) => (named, names),
        (PublicInputs::Named(_), None) => {
            return Err(FieldError::new(field, "must be an array, because a key has no names"));
        }
    };
    let take = |name: &String| {
        named.remove(name).ok_or_else(|| FieldError::new(member_path(field, name), "is missing"))
    };
    let ordered = names.iter().map(take).collect::<Result<_, _>>()?;
    match named.keys().next() {
        None => Ok(ordered),
        Some(name) => {
            Err(FieldError::new(member_path(field, name), "is not a public input of the circuit"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(body: &str) -> String {
        let claim = decode_verify_request(body.as_bytes());
        claim.err().map(|error| error.to_string()).unwrap_or_default()
    }

    fn body(proof: &str, inputs: &str) -> String {
        format!(r#"{{"circuit":"merkle-poseidon-4","proof":"{proof}","public_inputs":{inputs}}}"#)
    }

    #[test]
    fn the_object_and_the_array_of_inputs_are_taken() {
        let proof = "ab".repeat(192);
        assert_eq!(refusal(&body(&proof, r#"{"merkle_root":"1"}"#)), "");
        assert_eq!(refusal(&body(&proof, r#"["0", "1"]"#)), "");
        let list =
            |count| format!("[{}]", vec![format!("\"{}\"", "1".repeat(76)); count].join(","));
        assert_eq!(refusal(&body(&proof, &list(SIGNALS_MAX))), "");
        assert!(refusal(&body(&proof, &list(SIGNALS_MAX + 1))).contains("must have at most"));
    }

    #[test]
    fn each_wrong_part_is_named() {
        let proof = "ab".repeat(192);
        let with_inputs = |inputs: &str| refusal(&body(&proof, inputs));
        assert_eq!(with_inputs("7"), "public_inputs: expected an object or an array, got a number");
        assert!(with_inputs("[\"1f\"]").starts_with("public_inputs[0]: must be a string of"));
        assert!(with_inputs("[1.5]").starts_with("public_inputs[0]: must be a string of"));
        let named = with_inputs(r#"{"merkle_root":"0x1"}"#);
        assert!(named.starts_with("public_inputs.merkle_root: must be a string of"));
        assert!(with_inputs(r#"{"a":1,"a":2}"#).contains("occurs twice"));
        assert_eq!(
            with_inputs(r#"[], "publicSignals": []"#),
            "publicSignals: does not go with `public_inputs`"
        );
        assert!(refusal(&body("ab", "[]")).starts_with("proof: "));
        assert!(refusal(&body(&"zz".repeat(192), "[]")).starts_with("proof: "));
        assert_eq!(refusal(r#"{"proof":"","public_inputs":[]}"#), "circuit: is missing");
        assert_eq!(refusal(r#"{"circuit":"a","proof":{}}"#), "proof.pi_a: is missing");
        assert!(
            refusal(r#"{"circuit":"","proof":"","public_inputs":[]}"#)
                .starts_with("circuit: must have")
        );
    }

    #[test]
    fn named_inputs_must_be_the_circuits_own() {
        let named = |names: &[&str]| {
            let inputs = names.iter().map(|name| ((*name).to_owned(), Bytes32::ZERO)).collect();
            let own = ["merkle_root".to_owned()];
            in_order("public_inputs", PublicInputs::Named(inputs), Some(&own))
                .map(|inputs| inputs.len())
                .map_err(|error| error.to_string())
        };
        assert_eq!(named(&["merkle_root"]), Ok(1));
        assert_eq!(named(&[]), Err("public_inputs.merkle_root: is missing".into()));
        assert_eq!(
            named(&["merkle_root", "nullifier"]),
            Err("public_inputs.nullifier: is not a public input of the circuit".into())
        );
    }
}

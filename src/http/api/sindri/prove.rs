//! Sindri's path that submits a task, as JSON or as a form.

use super::circuit;
use super::proofs::ProofInfo;
use super::team::Team;
use crate::api::call::{ApiResult, Call};
use crate::api::prove::order;
use crate::api::tasks::idempotency_key;
use crate::api::tasks::submission::Validate as _;
use crate::problem::{FieldError, Problem};
use crate::request::{
    FromFields as _, Json, RawJson, parse, parse_verbatim, read_compressed_body, text_of,
};
use actix_web::web::{Path, Payload};
use actix_web::{HttpResponse, web};
use std::collections::BTreeMap;
use zeroize::Zeroizing;
use zkpnet_actors::coordinator::intake::Inputs;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{GetTask, TaskView};
use zkpnet_api::CommonOptions;
use zkpnet_ledger::TaskOptions;
use zkpnet_macros::api_request;

/// How many fields a form can have. Sindri has four.
const FORM_FIELDS_MAX: usize = 16;

/// The inputs of a proof. Clients can also send these fields as a form.
#[api_request(as = HostedProveRequest)]
#[serde(deny_unknown_fields)]
#[keep_nulls]
pub(super) struct ProveRequest {
    /// A value for each input of the circuit, by name: an object, or a text that contains one.
    #[schema(value_type = Value, example = json!("{\"a\": 3, \"b\": 7}"))]
    proof_input: RawJson,
    /// Up to 16 labels, with names of up to 40 characters and values of up to 200. They must not
    /// contain secrets.
    #[schema(nullable = false)]
    meta: Option<BTreeMap<String, String>>,
    /// The service verifies every proof, even if this does not ask for it.
    #[serde(rename = "perform_verify")]
    #[schema(value_type = Option<bool>)]
    _perform_verify: Option<Json>,
    /// Must be empty, because a request cannot choose its prover.
    #[serde(rename = "prover_implementation")]
    #[decode(refuse_prover)]
    #[schema(value_type = Option<String>)]
    _prover_implementation: Option<()>,
}

/// Sindri's clients send an empty value of one kind or another if their caller names no prover.
fn refuse_prover(field: &str, json: Json) -> Result<(), FieldError> {
    match json {
        Json::Text(text) if ["", "{}", "null"].contains(&text.as_str()) => Ok(()),
        Json::Object(fields) if fields.is_empty() => Ok(()),
        _ => Err(FieldError::unsupported(field, "is not supported; leave it out")),
    }
}

/// Prove, for clients of Sindri
#[utoipa::path(
    post, path = "/api/v1/circuit/{id}/prove", tag = "hosted", operation_id = "hostedProve",
    request_body = ProveRequest,
    params(
        ("id" = String, Path, description = "The circuit's name, with an optional tag"),
        ("Content-Encoding" = Option<String>, Header, description = "`zstd` for a compressed body"),
        ("Idempotency-Key" = Option<String>, Header,
            description = "The same key with the same request gives the first answer again")
    ),
    responses(
        (status = 201, description = "The task is taken and durable", body = ProofInfo),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "The circuit's key is not accepted"),
        (status = 422, description = "The inputs are wrong, or do not satisfy the circuit; nothing \
                                      is stored"),
        (status = 429, description = "A limit is reached; nothing is stored"),
        (status = 503, description = "Try again, or `outcome_unknown`: it may have been taken")
    )
)]
pub(crate) async fn prove(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let idempotency_key = idempotency_key(call.request.headers())?;
    // An unknown circuit is reported before a wrong field.
    let (decoded, _reservation) =
        read_compressed_body(&call.request, payload, &call.limits, |body| Ok(decode(body))).await?;
    let circuit = circuit(&call.caller, &path)?;
    call.intake().require(&circuit, idempotency_key.as_ref()).await?;
    let (inputs, options) = decoded?;
    let receipt = call.submit(order(&circuit, (inputs, options), idempotency_key)).await?;
    let accepted = receipt.accepted;
    let consistency = Consistency::AtLeast(accepted.commit_index);
    let get = GetTask { tenant: call.caller.tenant, task: accepted.task, consistency };
    let TaskView { task, .. } = call.state.tasks.get(get).await?;
    let info = ProofInfo::of(&task, Team::of(&call.state, &call.caller), &call.timing_visibility());
    let mut response = HttpResponse::Created();
    if receipt.is_replay {
        response.insert_header(crate::api::tasks::REPLAYED);
    }
    Ok(response.json(info))
}

fn decode(body: &[u8]) -> Result<(Inputs, TaskOptions), Problem> {
    // `curl -d` gives JSON the type of a form. A form never begins with a brace.
    let text = text_of(body)?;
    let is_json = text.trim_ascii_start().starts_with('{');
    let body = if is_json { from_json(text.as_bytes()) } else { from_form(&text) }?;
    // This is reported before an unknown field, which may be the inputs under another name.
    if !matches!(&body, Json::Object(fields) if fields.contains_key("proof_input")) {
        return Err(Problem::field("proof_input", "is missing"));
    }
    let ProveRequest { proof_input, meta, .. } = ProveRequest::from_body(body)?;
    Ok((proof_input.0, CommonOptions { meta, ..CommonOptions::default() }.validate()?))
}

/// Takes the inputs as the client wrote them, because numbers can be larger than 64 bits.
fn from_json(body: &[u8]) -> Result<Json, Problem> {
    let mut body = parse_verbatim(body, "proof_input", 0)?;
    if let Json::Object(fields) = &mut body
        && let Some(Json::Verbatim(text)) = fields.get_mut("proof_input")
        && text.starts_with(b"\"")
    {
        let unquoted: String = serde_json::from_slice(text)
            .map_err(|_| Problem::field("proof_input", "cannot be read"))?;
        *text = Zeroizing::new(unquoted.into_bytes());
    }
    Ok(body)
}

fn from_form(text: &str) -> Result<Json, Problem> {
    let unreadable = || Problem::field("body", "must be an object or a form");
    // A short field takes forty times more memory than its text.
    if text.split('&').nth(FORM_FIELDS_MAX).is_some() {
        return Err(Problem::field("body", format!("must have at most {FORM_FIELDS_MAX} fields")));
    }
    let pairs = web::Query::<Vec<(String, String)>>::from_query(text).map_err(|_| unreadable())?;
    let mut fields = BTreeMap::new();
    for (name, value) in pairs.into_inner() {
        let value = match name.as_str() {
            "proof_input" => Json::Verbatim(Zeroizing::new(value.into_bytes())),
            "meta" => parse(value.as_bytes())?,
            _ => Json::Text(value),
        };
        if fields.insert(name, value).is_some() {
            return Err(Problem::field("body", "has a field twice"));
        }
    }
    Ok(Json::Object(fields))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proofs_inputs_can_be_an_object_a_text_or_a_form() {
        let numbers = r#"{"a": 123456789012345678901234567890}"#;
        let text = serde_json::to_string(numbers).unwrap();
        let form = "proof_input=%7B%22a%22%3A+123456789012345678901234567890%7D\
                    &perform_verify=False&meta=%7B%22order%22%3A+%224711%22%7D";
        for body in [
            format!(r#"{{"proof_input": {numbers}, "meta": {{"order": "4711"}}}}"#),
            format!(r#"{{"proof_input": {text}, "meta": {{"order": "4711"}}}}"#),
            form.to_owned(),
        ] {
            let (inputs, options) = decode(body.as_bytes()).unwrap();
            assert_eq!(std::str::from_utf8(&inputs).unwrap(), numbers);
            assert_eq!(options.labels.iter().collect::<Vec<_>>(), [("order", "4711")]);
        }
        let many = "a=b&".repeat(FORM_FIELDS_MAX);
        for (wrong, field) in [
            (many.as_str(), "body"),
            ("{}", "proof_input"),
            ("proof_input=1&proof_input=2", "body"),
            ("proof_input=1&prover_implementation=gnark", "prover_implementation"),
            ("meta=%7B%7D", "proof_input"),
            (r#"{"proof_input": {}, "priority": "high"}"#, "priority"),
        ] {
            assert_eq!(decode(wrong.as_bytes()).unwrap_err().field.as_deref(), Some(field));
        }
    }
}

//! Circuits that users add: adding and removing them, and downloading their files.

use super::call::{ApiResult, Call};
use super::circuits::{CircuitResponse, digest};
use super::tasks::read::requested_wait;
use crate::access::Caller;
use crate::api::circuits::describe_user_circuit;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{FromFields as _, Json, Query};
use crate::state::Limits;
use actix_web::http::header::{CONTENT_RANGE, ETAG};
use actix_web::web::{Path, Payload};
use actix_web::{HttpRequest, HttpResponse};
use std::time::Duration;
use zkpnet_actors::coordinator::circuits::{
    AddOptions, Chunk, CircuitError, CircuitFile, NewCircuit, Step,
};
use zkpnet_actors::runtime::QuotaOwner;
use zkpnet_api::AddCircuitRequest;
use zkpnet_builtin::built_in::BuiltIn;
use zkpnet_ledger::{CheckInputs, CircuitField, CircuitId, TenantId};
use zkpnet_proof::circom::InputList;
use zkpnet_store::FileError;

/// The most names in a list of inputs, and the longest one.
const INPUTS_MAX: usize = 1024;
const INPUT_BYTES_MAX: usize = 128;

pub(super) fn circuit(caller: &Caller, name: &str) -> Result<CircuitId, Problem> {
    caller.circuit(name).map_err(|error| Problem::field("id", error.to_string()))
}

/// How long a request waits for the check of a circuit or a key.
pub(super) fn wait_for_check(request: &HttpRequest, limits: &Limits) -> Duration {
    let requested = requested_wait(request.query_string());
    requested.map_or(limits.request_timeout, |wait| wait.min(limits.wait_max))
}

/// The result, or else the response that tells the progress.
pub(super) fn checked<T>(step: Step<T>) -> Result<T, Problem> {
    match step {
        Step::Done(done) => Ok(done),
        Step::Running(progress) => Err(progress.into()),
    }
}

/// Add a circuit
///
/// The files must be uploaded before. The service checks them and the key, which takes minutes for
/// large circuits. Repeat the request until it succeeds: an equal request changes nothing. If the
/// node has a cluster token, the request needs it.
#[utoipa::path(
    post, path = "/api/v1/circuits", tag = "circuits", operation_id = "addCircuit",
    request_body = AddCircuitRequest,
    params(
        ("wait" = Option<String>, Query,
            description = "How long to wait for the check before 503 `still_checking` tells its \
                           progress; `http.request_timeout` when absent",
            example = "2s")
    ),
    responses(
        (status = 201, description = "The circuit can be used", body = CircuitResponse),
        (status = 400, description = "A file or a field is wrong"),
        (status = 404, description = "The request names no files, and there is no such circuit"),
        (status = 409, description = "The name is taken, or the circuit's key must not change so"),
        (status = 503, description = "Ask the leader, or repeat the request")
    )
)]
pub(crate) async fn add(call: Call, payload: Payload) -> ApiResult {
    let decode = move |body| decode_circuit(call.caller.tenant, body);
    let Addition { id, content, options } = call.read_json(payload, decode).await?;
    let service = &call.state.circuits;
    let wait = wait_for_check(&call.request, &call.limits);
    let has_files = !matches!(content, Content::Unchanged);
    if has_files && options.choices.contains(&CircuitField::KeepInputs(true)) {
        service.require_other_tags_kept(&id)?;
    }
    let replaces = options.replace;
    let key_of = || call.state.raft.with_ledger(|ledger| Some(ledger.circuit(&id)?.verifying_key));
    let before = key_of();
    let circuit = match content {
        Content::Files(new) => checked(service.add(*new, options, wait).await?)?,
        Content::OfTag(from) => {
            let service = service.acting_for(QuotaOwner::Tenant(id.tenant()));
            service.add_from(&id, &from, &options).await?
        }
        Content::Unchanged => {
            let known = call.intake().circuit(&id, None).await?;
            service.choose(&id, &options.choices).await?;
            known
        }
    };
    // Only an addition warns, because the owner of a stored circuit has chosen already.
    let about_curve = circuit.description.curve.warning().filter(|_| has_files);
    let mut circuit = describe_user_circuit(circuit, None, &call.state);
    circuit.warnings.extend(about_curve.map(str::to_owned));
    // Only the history tells this to a repeated request, and earlier rules have none.
    let changed = || before.filter(|_| before != key_of());
    let previous = service.previous_key(&id).or_else(changed).filter(|_| replaces);
    circuit.previous_verifying_key = previous.map(|key| key.to_string());
    Ok(HttpResponse::Created().json(CircuitResponse::of(circuit, call.id)))
}

struct Addition {
    id: CircuitId,
    content: Content,
    options: AddOptions,
}

enum Content {
    Files(Box<NewCircuit>),
    /// That of another tag.
    OfTag(CircuitId),
    /// Only the choices change.
    Unchanged,
}

fn decode_circuit(tenant: TenantId, body: Json) -> Result<Addition, FieldError> {
    let request = AddCircuitRequest::from_body(body)?;
    let wrong = || FieldError::new("check_inputs", "must be auto, coordinator or worker");
    let choice =
        request.check_inputs.map(|text| CheckInputs::parse(&text).ok_or_else(wrong)).transpose()?;
    let choices = [
        choice.map(CircuitField::CheckInputs),
        request.keep_inputs.map(CircuitField::KeepInputs),
        request.merge_equal_values.map(CircuitField::MergeEqualValues),
    ];
    let choices: Vec<_> = choices.into_iter().flatten().collect();
    let AddCircuitRequest { name, r1cs, wasm, sym, zkey, ptau, from, .. } = request;
    let options = AddOptions {
        replace: request.replace == Some(true),
        allow_test_key: request.allow_test_key == Some(true),
        allow_bn254_parts: request.allow_bn254_parts == Some(true),
        allow_bn254: false,
        allow_repeated_wires: false,
        dev_key: request.dev_key == Some(true),
        inputs: request.inputs.map(check_inputs).transpose()?,
        choices: Vec::new(),
    };
    let id = CircuitId::of_tenant(tenant, &name);
    let id = id.map_err(|error| FieldError::new("name", error.to_string()))?;
    if BuiltIn::find_tagged(&name).is_some() {
        return Err(FieldError::new("name", "is the name of a built-in circuit"));
    }
    let wasm = digest("wasm", wasm)?;
    let sym = digest("sym", sym)?;
    let zkey = digest("zkey", zkey)?;
    let ptau = digest("ptau", ptau)?;
    if ptau.is_some() && zkey.is_none() {
        return Err(FieldError::new("ptau", "needs a `zkey`"));
    }
    if options.dev_key && zkey.is_some() {
        return Err(FieldError::new("dev_key", "must be left out: the circuit has a `zkey`"));
    }
    let r1cs = digest("r1cs", r1cs)?.or(zkey);
    let has_files = r1cs.or(wasm).or(sym).is_some();
    let has_only_choices = !choices.is_empty() && !has_files && options == AddOptions::default();
    let options = AddOptions { choices, ..options };
    if let Some(from) = from {
        let content = other_tag(&id, &from, has_files || options.inputs.is_some())?;
        return Ok(Addition { id, content, options });
    }
    if has_only_choices {
        return Ok(Addition { id, content: Content::Unchanged, options });
    }
    let r1cs = r1cs.ok_or_else(|| FieldError::new("r1cs", "is missing, and so is `zkey`"))?;
    if options.inputs.is_some() && (wasm.is_some() || sym.is_some() && zkey != Some(r1cs)) {
        let reason = "must be left out: a `wasm` tells them, and so does an `r1cs` with a `sym`";
        return Err(FieldError::new("inputs", reason));
    }
    let new = NewCircuit { id: id.clone(), r1cs, wasm, sym, zkey, ptau };
    Ok(Addition { id, content: Content::Files(Box::new(new)), options })
}

fn other_tag(id: &CircuitId, from: &str, has_files: bool) -> Result<Content, FieldError> {
    let from = CircuitId::of_tenant(id.tenant(), from);
    let from = from.map_err(|error| FieldError::new("from", error.to_string()))?;
    if has_files {
        return Err(FieldError::new("from", "must be left out: the request has files or inputs"));
    }
    // Another name would lack the owner's choices, such as that no inputs are kept.
    if !from.has_name_of(id) {
        return Err(FieldError::new("from", "must differ from `name` only in its tag"));
    }
    Ok(Content::OfTag(from))
}

fn check_inputs(names: Vec<String>) -> Result<InputList, FieldError> {
    let list = InputList(names);
    let is_name = |name: &String| {
        (1..=INPUT_BYTES_MAX).contains(&name.len())
            && name.bytes().all(|byte| byte.is_ascii_graphic())
    };
    if (1..=INPUTS_MAX).contains(&list.0.len()) && list.0.iter().all(is_name) {
        return Ok(list);
    }
    let reason = format!(
        "must have 1 to {INPUTS_MAX} names, each of 1 to {INPUT_BYTES_MAX} ASCII characters \
         without spaces"
    );
    Err(FieldError::new("inputs", reason))
}

/// Get a file of a circuit
///
/// The constraints of any circuit can be downloaded, so that a group can make a key for it in a
/// ceremony. An answer has at most 256 KiB. For the rest, ask again with `offset`.
/// `ETag` has the SHA-256 digest of the whole file.
#[utoipa::path(
    get, path = "/api/v1/circuits/{id}/files/{kind}", tag = "circuits",
    operation_id = "getCircuitFile",
    params(
        ("id" = String, Path, description = "The circuit's name"),
        ("kind" = String, Path, description = "`r1cs`, `sym`, `wasm` or `zkey`"),
        ("offset" = Option<u64>, Query, description = "The first byte; 0 when absent")
    ),
    responses(
        (status = 200, description = "The file, or the rest of it",
            body = Vec<u8>, content_type = "application/octet-stream"),
        (status = 206, description = "A part of the file. `Content-Range` has its whole size",
            body = Vec<u8>, content_type = "application/octet-stream"),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "There is no such circuit, or it has no such file"),
        (status = 503, description = "No coordinator can send the file, or too much at once")
    )
)]
pub(crate) async fn file(call: Call, path: Path<(String, String)>) -> ApiResult {
    let (name, kind) = path.into_inner();
    let parse = |text: &str| text.parse::<u64>().map_err(|_| "must be a whole number");
    let offset = Query::of(&call.request, &["offset"])?.take_as("offset", parse)?.unwrap_or(0);
    let kind = CircuitFile::parse(&kind)
        .ok_or_else(|| Problem::field("kind", "must be r1cs, sym, wasm or zkey"))?;
    let circuit = circuit(&call.caller, &name)?;
    let service = call.state.circuits.acting_for(QuotaOwner::Tenant(call.caller.tenant));
    let read = async || Ok(service.read_chunk(&circuit, kind, offset).await?);
    let Chunk { bytes: chunk, total, digest } = call.state.read_current(read).await?;
    if offset > total {
        return Err(Problem::field("offset", format!("the file has only {total} bytes")));
    }
    let end = offset + chunk.len() as u64;
    let mut response = HttpResponse::Ok();
    if end < total {
        response = HttpResponse::PartialContent();
        response.insert_header((CONTENT_RANGE, format!("bytes {offset}-{}/{total}", end - 1)));
    }
    response.insert_header((ETAG, format!("\"{digest}\"")));
    Ok(response.content_type("application/octet-stream").body(chunk))
}

/// Remove a circuit
///
/// The circuit must have no open tasks. Its verifying key stays available by its digest, so that
/// earlier proofs can be verified. The request needs an API key with the role `admin`.
#[utoipa::path(
    delete, path = "/api/v1/circuits/{id}", tag = "circuits", operation_id = "removeCircuit",
    params(("id" = String, Path, description = "The circuit's name")),
    responses(
        (status = 204, description = "The circuit is removed"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "Open tasks need the circuit")
    )
)]
pub(crate) async fn remove(call: Call, path: Path<String>) -> ApiResult {
    call.state.circuits.remove(circuit(&call.caller, &path)?).await?;
    Ok(HttpResponse::NoContent().finish())
}

// Log filters select these two errors by the name of this module.
impl From<CircuitError> for Problem {
    fn from(error: CircuitError) -> Self {
        let text = error.to_string();
        match error {
            CircuitError::Inputs { input, reason } => {
                let field = input.map_or("inputs".to_owned(), |input| format!("inputs.{input}"));
                Self { field: Some(field), ..Self::new(ProblemCode::InvalidInputs, reason) }
            }
            CircuitError::Invalid { field, reason } => Self::field(field, reason),
            CircuitError::Unknown(_) | CircuitError::NoFile { .. } => {
                Self::new(ProblemCode::UnknownCircuit, text)
            }
            CircuitError::KeyNotAccepted(_) => Self::new(ProblemCode::KeyNotAccepted, text),
            CircuitError::Conflict(_) => Self::new(ProblemCode::ChangeRefused, text),
            CircuitError::File(FileError::Io { operation, source, .. }) => {
                // Only the log gets the path.
                tracing::error!(error = text, "the store of files has failed");
                let detail = format!("a coordinator cannot {operation} the file: {source}");
                Self::new(ProblemCode::Internal, detail)
            }
            CircuitError::File(FileError::NotFound(_) | FileError::Damaged(_)) => {
                Self::new(ProblemCode::Unavailable, text)
            }
            CircuitError::File(FileError::NoSpace { .. }) => {
                Self::new(ProblemCode::StorageLow, text)
            }
            CircuitError::File(_) => Self::field("digest", text),
            CircuitError::NoLeader { .. } => Self::new(ProblemCode::NoLeader, text),
            CircuitError::Quota(_) => Self::new(ProblemCode::QuotaExceeded, text),
            CircuitError::NoSpace(_) => Self::new(ProblemCode::BodyTooLarge, text),
            CircuitError::StorageLow(_) => Self::new(ProblemCode::StorageLow, text),
            CircuitError::TryAgain(_) => Self::new(ProblemCode::Unavailable, text),
            CircuitError::Overloaded(_) => Self::new(ProblemCode::Overloaded, text),
            CircuitError::System(_) => {
                tracing::error!(error = text, "a circuit cannot be used on this machine");
                Self::new(ProblemCode::Internal, text)
            }
            CircuitError::OutcomeUnknown(_) => Self::new(ProblemCode::OutcomeUnknown, text),
        }
    }
}

//! Circuits that users add: uploads, new circuits, and proofs in the formats of other programs.

use super::access::Caller;
use super::catch_up::read_current;
use super::circuits::{CircuitAnswer, Format, json, read_key};
use super::problem::{FieldError, Problem, ProblemCode};
use super::request::{Fields, Json, Query, RequestId, boolean, read_json, receive, text};
use super::snarkjs::little_endian;
use super::state::{AppState, Limits};
use super::tasks::task_id;
use crate::actors::circuits::{AddOptions, CircuitError, CircuitFile, CircuitService, NewCircuit};
use crate::actors::raft_node::Consistency;
use crate::actors::tasks::{GetTask, TaskView};
use crate::ledger::{Circuit, CircuitId, Digest, Task, TaskState, TenantId};
use crate::proof::circuits::built_in::BuiltIn;
use crate::proof::files::{PIECE_BYTES_MAX, Progress};
use crate::proof::groth16::circom::{Proof, Verifier};
use crate::proof::{Digest32, FileError};
use actix_web::http::header::CONTENT_RANGE;
use actix_web::{HttpRequest, HttpResponse, web};
use serde::Serialize;
use std::sync::Arc;
use utoipa::ToSchema;
use zkpnet_circom::ProofPoints;
use zkpnet_export::{arkworks, evm, gnark, snarkjs};

pub(super) fn service(state: &AppState) -> Result<&CircuitService, Problem> {
    let missing = || Problem::new(ProblemCode::UnknownPath, "this node keeps no circuits");
    state.circuits.as_ref().ok_or_else(missing)
}

pub(super) fn circuit(caller: &Caller, name: &str) -> Result<CircuitId, Problem> {
    caller.circuit(name).map_err(|error| Problem::field("id", error.to_string()))
}

/// How much of a file has been received.
#[derive(Serialize, ToSchema)]
pub(super) struct UploadAnswer {
    /// Always true.
    success: bool,
    /// The SHA-256 digest of the whole file.
    digest: String,
    /// How many bytes have been received. The next piece begins here.
    received: u64,
    /// Whether a majority of the coordinators has the whole file.
    complete: bool,
    /// The request's id.
    request_id: String,
}

fn uploaded(
    digest: Digest32,
    progress: Progress,
    RequestId(request_id): RequestId,
) -> HttpResponse {
    let (received, complete) = match progress {
        Progress::Partial(received) => (received, false),
        Progress::Complete(bytes) => (bytes, true),
    };
    let digest = digest.to_string();
    let body = UploadAnswer { success: true, digest, received, complete, request_id };
    if complete { HttpResponse::Created().json(body) } else { HttpResponse::Ok().json(body) }
}

fn digest(text: &str) -> Result<Digest32, Problem> {
    text.parse().map_err(|_| Problem::field("digest", "must be a SHA-256 digest in lower-case hex"))
}

/// Ask how much of a file was received
#[utoipa::path(
    get, path = "/api/v1/uploads/{digest}", tag = "circuits", operation_id = "getUpload",
    params(("digest" = String, Path, description = "The file's SHA-256 digest")),
    responses(
        (status = 200, description = "The file is incomplete", body = UploadAnswer),
        (status = 201, description = "The file is complete", body = UploadAnswer),
        (status = 400, description = "The digest is wrong"),
        (status = 503, description = "Ask the leader")
    )
)]
pub(super) async fn received(
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let digest = digest(&path)?;
    Ok(uploaded(digest, service(&state)?.received(caller.tenant, &digest).await?, id))
}

/// Upload a file
///
/// Send a large file in pieces of at most 8 MiB, each with `Content-Range`. After an interruption,
/// ask with GET where to continue. The request needs an API key with the role `admin`.
#[utoipa::path(
    put, path = "/api/v1/uploads/{digest}", tag = "circuits", operation_id = "putUpload",
    params(
        ("digest" = String, Path, description = "The file's SHA-256 digest"),
        ("Content-Range" = Option<String>, Header,
            description = "`bytes FIRST-LAST/TOTAL`; the whole file when absent")
    ),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses(
        (status = 200, description = "The piece is stored", body = UploadAnswer),
        (status = 201, description = "A majority of the coordinators has the file",
            body = UploadAnswer),
        (status = 400, description = "The piece does not continue the file, or the file has \
                                      another digest"),
        (status = 401, description = "The API key is missing or wrong"),
        (status = 413, description = "The piece is too large"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(super) async fn upload(
    request: HttpRequest,
    payload: web::Payload,
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let (digest, service) = (digest(&path)?, service(&state)?);
    let range = request.headers().get(CONTENT_RANGE).map(|value| {
        let range = value.to_str().ok().and_then(content_range);
        range.ok_or_else(|| Problem::field("Content-Range", "must be `bytes FIRST-LAST/TOTAL`"))
    });
    let range = range.transpose()?;
    // Its share of the memory for bodies stays reserved until the piece is stored.
    let mut received = receive(&request, payload, &limits).await?;
    let piece = received.take_bytes();
    if piece.len() > PIECE_BYTES_MAX {
        let detail = format!("send the file in pieces of at most {PIECE_BYTES_MAX} bytes");
        return Err(Problem::new(ProblemCode::BodyTooLarge, detail));
    }
    let length = piece.len() as u64;
    let (first, last, total) = range.unwrap_or((0, length.saturating_sub(1), length));
    if last.checked_sub(first).and_then(|rest| rest.checked_add(1)) != Some(length) {
        return Err(Problem::field("Content-Range", "does not have the length of the body"));
    }
    let progress = service.upload(caller.tenant, digest, first, total, piece).await?;
    Ok(uploaded(digest, progress, id))
}

fn content_range(text: &str) -> Option<(u64, u64, u64)> {
    let (range, total) = text.strip_prefix("bytes ")?.split_once('/')?;
    let (first, last) = range.split_once('-')?;
    Some((first.parse().ok()?, last.parse().ok()?, total.parse().ok()?))
}

/// A new circuit, as files that were uploaded before. Each is named by its SHA-256 digest.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
#[allow(dead_code)] // Only for OpenAPI.
pub(super) struct AddCircuitRequest {
    /// The circuit's name, with an optional tag: `age-check` or `age-check:v2`. Without a tag, the
    /// tag is `latest`.
    #[schema(example = "age-check")]
    name: String,
    /// The constraints (`.r1cs`). Needed without `zkey`, and with `ptau`. With them, a wrong
    /// witness is told from a wrong key.
    #[schema(required = false, nullable = false)]
    r1cs: Option<String>,
    /// The witness generator (`.wasm`). Without it, clients must send finished witnesses.
    #[schema(required = false, nullable = false)]
    wasm: Option<String>,
    /// The names of the signals (`.sym`). Without them, public signals are numbered.
    #[schema(required = false, nullable = false)]
    sym: Option<String>,
    /// The key (`.zkey`). Without it, the service makes a key for development.
    #[schema(required = false, nullable = false)]
    zkey: Option<String>,
    /// The powers of tau (`.ptau`) that the key was made from. With them, the service checks the
    /// key's ceremony.
    #[schema(required = false, nullable = false)]
    ptau: Option<String>,
    /// Whether the name moves to these files if another circuit has it. Open tasks finish with
    /// their own version.
    #[schema(required = false, nullable = false)]
    replace: Option<bool>,
    /// Whether a key with which anyone can forge proofs is accepted. Its origin is then `dev`.
    #[schema(required = false, nullable = false)]
    allow_test_key: Option<bool>,
}

/// Add a circuit
///
/// The files must be uploaded before. The service checks them and the key, which takes minutes for
/// large circuits. Repeat the request until it succeeds: an equal request changes nothing. If the
/// node has a cluster token, the request needs it.
#[utoipa::path(
    post, path = "/api/v1/circuits", tag = "circuits", operation_id = "addCircuit",
    request_body = AddCircuitRequest,
    responses(
        (status = 201, description = "The circuit can be used", body = CircuitAnswer),
        (status = 400, description = "A file or a field is wrong"),
        (status = 401, description = "The API key is missing or wrong"),
        (status = 409, description = "There is another circuit with this name"),
        (status = 503, description = "Ask the leader, or repeat the request")
    )
)]
pub(super) async fn add(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let decode = move |body| decode_circuit(caller.tenant, body);
    let (new, options) = read_json(&request, payload, &limits, decode).await?;
    let circuit = service(&state)?.add_with(new, options).await?;
    Ok(HttpResponse::Created().json(CircuitAnswer::of(circuit.into(), id)))
}

fn decode_circuit(tenant: TenantId, body: Json) -> Result<(NewCircuit, AddOptions), FieldError> {
    let files = ["name", "r1cs", "wasm", "sym", "zkey", "ptau"];
    let mut fields = Fields::of_body(body, &[&files, &["replace", "allow_test_key"]])?;
    let mut flag = |name| fields.optional(name).map_or(Ok(false), |json| boolean(name, &json));
    let options = AddOptions { replace: flag("replace")?, allow_test_key: flag("allow_test_key")? };
    let name = text("name", fields.required("name")?)?;
    let id = CircuitId::of_tenant(tenant, &name);
    let id = id.map_err(|error| FieldError::new("name", error.to_string()))?;
    if BuiltIn::find(name.trim_end_matches(":latest")).is_some() {
        return Err(FieldError::new("name", "is the name of a built-in circuit"));
    }
    let file = |field: &'static str, json: Json| {
        let digest = text(field, json)?.parse::<Digest32>();
        let digest = digest.map_err(|error| FieldError::new(field, error.to_string()))?;
        Ok::<_, FieldError>(Digest(*digest.as_bytes()))
    };
    let mut optional = |field| fields.optional(field).map(|json| file(field, json)).transpose();
    let (wasm, sym) = (optional("wasm")?, optional("sym")?);
    let (zkey, ptau) = (optional("zkey")?, optional("ptau")?);
    if ptau.is_some() && zkey.is_none() {
        return Err(FieldError::new("ptau", "needs a `zkey`"));
    }
    let r1cs = optional("r1cs")?.or(zkey);
    let r1cs = r1cs.ok_or_else(|| FieldError::new("r1cs", "is missing, and so is `zkey`"))?;
    Ok((NewCircuit { id, r1cs, wasm, sym, zkey, ptau }, options))
}

/// Get a file of a circuit
///
/// The constraints of any circuit can be downloaded, so that a group can make a key for it in a
/// ceremony of snarkjs. An answer has at most 256 KiB. For the rest, ask again with `offset`.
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
pub(super) async fn file(
    request: HttpRequest,
    path: web::Path<(String, String)>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let (name, kind) = path.into_inner();
    let parse = |text: &str| text.parse::<u64>().map_err(|_| "must be a whole number");
    let offset = Query::of(&request, &["offset"])?.take_as("offset", parse)?.unwrap_or(0);
    let kind = CircuitFile::parse(&kind)
        .ok_or_else(|| Problem::field("kind", "must be r1cs, sym, wasm or zkey"))?;
    let circuit = circuit(&caller, &name)?;
    let read = async || Ok(service(&state)?.read_file(&circuit, kind, offset).await?);
    let (piece, total) = read_current(&state, read).await?;
    if offset > total {
        return Err(Problem::field("offset", format!("the file has only {total} bytes")));
    }
    let end = offset + piece.len() as u64;
    let mut answer = HttpResponse::Ok();
    if end < total {
        answer = HttpResponse::PartialContent();
        answer.insert_header((CONTENT_RANGE, format!("bytes {offset}-{}/{total}", end - 1)));
    }
    Ok(answer.content_type("application/octet-stream").body(piece))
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
        (status = 401, description = "The API key is missing or wrong"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "Open tasks need the circuit"),
        (status = 503, description = "Ask the leader, or try again")
    )
)]
pub(super) async fn remove(
    path: web::Path<String>,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    service(&state)?.remove(circuit(&caller, &path)?).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// A proof for another program. The values are JSON for snarkjs, and otherwise hexadecimal.
#[derive(Serialize, ToSchema)]
pub(super) struct ExportAnswer {
    /// Always true.
    success: bool,
    /// As requested.
    format: &'static str,
    /// The curve of the proof.
    #[schema(example = "bn254")]
    curve: &'static str,
    /// The proof.
    proof: serde_json::Value,
    /// The public signals, in the circuit's order.
    public_signals: serde_json::Value,
    /// The verifying key. For `evm`, a Solidity contract that checks the circuit's proofs.
    verifying_key: serde_json::Value,
    /// A call of the contract's `verifyProof`. Only for `evm`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    calldata: Option<String>,
    /// What users should know about the key, or about its contract.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    warnings: Vec<String>,
    /// The request's id.
    request_id: String,
}

/// A proof with what is needed to check it.
pub(super) struct FinishedProof {
    pub(super) key: Arc<Verifier>,
    pub(super) proof: ProofPoints,
    pub(super) signals: Vec<[u8; 32]>,
}

impl FinishedProof {
    /// Returns `None` if the task is not completed.
    pub(super) fn of(state: &AppState, view: &TaskView) -> Result<Option<Self>, Problem> {
        let (Some(registered), Some(proof)) = (key_of_task(state, &view.task)?, &view.proof) else {
            return Ok(None);
        };
        let key = read_key(&registered)?;
        let proof = Proof::from_bytes(key.curve(), proof)
            .map_err(|error| Problem::internal(error.to_string()))?
            .points();
        let signals = view.task.public_inputs.iter().map(|input| little_endian(&input.0)).collect();
        Ok(Some(Self { key, proof, signals }))
    }
}

/// The key that verified the task's proof. `None` if the task is not completed.
pub(super) fn key_of_task(state: &AppState, task: &Task) -> Result<Option<Circuit>, Problem> {
    let TaskState::Completed { verifying_key, .. } = task.state else { return Ok(None) };
    let key = state.tasks.key_of_proof(&task.circuit, verifying_key);
    key.map(Some).ok_or_else(|| Problem::internal("the proof's key is gone"))
}

/// Get a proof for another program
#[utoipa::path(
    get, path = "/api/v1/tasks/{id}/proof", tag = "tasks", operation_id = "exportProof",
    params(
        ("id" = String, Path, description = "The task's id"),
        ("format" = Option<String>, Query,
            description = "`snarkjs` (the default), `arkworks`, `gnark` or `evm`")
    ),
    responses(
        (status = 200, description = "The proof, its public signals and its key",
            body = ExportAnswer),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "There is no such task"),
        (status = 409, description = "The task has no proof"),
        (status = 503, description = "There is no leader, or too much at once")
    )
)]
pub(super) async fn export_proof(
    request: HttpRequest,
    path: web::Path<String>,
    id: RequestId,
    caller: Caller,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let task = task_id(&path)?;
    let format = Query::of(&request, &["format"])?.take_as("format", Format::parse)?;
    let (name, format) = format.unwrap_or(("snarkjs", Format::Snarkjs));
    let consistency = Consistency::Linearizable;
    let view = state.tasks.get(GetTask { tenant: caller.tenant, task, consistency }).await?;
    let finished = FinishedProof::of(&state, &view)?.zip(key_of_task(&state, &view.task)?);
    let Some((FinishedProof { key, proof, signals }, registered)) = finished else {
        let status = view.task.status().as_str();
        let detail = format!("the task has no proof: it is {status}");
        return Err(Problem::new(ProblemCode::NoProof, detail));
    };
    let form = arkworks::Form::Compressed;
    let signals_json = || json(&snarkjs::public_json(&signals));
    let (proof, public_signals, calldata) = match format {
        Format::Snarkjs => (json(&snarkjs::proof_json(&proof)), signals_json(), None),
        Format::Arkworks => (
            hex::encode(arkworks::proof(&proof, form)).into(),
            hex::encode(arkworks::public_inputs(&signals)).into(),
            None,
        ),
        Format::Gnark => (
            hex::encode(gnark::proof(&proof)).into(),
            hex::encode(gnark::public_witness(&signals)).into(),
            None,
        ),
        Format::Evm => {
            let calldata = format!("0x{}", hex::encode(evm::calldata(&proof, &signals)));
            (hex::encode(evm::proof(&proof)).into(), signals_json(), Some(calldata))
        }
    };
    let verifying_key = format.verifying_key(key.points(), &registered);
    Ok(HttpResponse::Ok().json(ExportAnswer {
        success: true,
        format: name,
        curve: key.curve().as_str(),
        proof,
        public_signals,
        verifying_key,
        calldata,
        warnings: format.warnings(key.points(), &registered),
        request_id: id.0,
    }))
}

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
            CircuitError::Conflict(_) => Self::new(ProblemCode::ChangeRefused, text),
            CircuitError::File(FileError::Io { .. }) => {
                tracing::error!(error = text, "an uploaded file cannot be stored");
                Self::new(ProblemCode::Unavailable, "the file cannot be stored here")
            }
            CircuitError::File(_) => Self::field("digest", text),
            CircuitError::NoLeader { .. } => Self::new(ProblemCode::NoLeader, text),
            CircuitError::Quota(_) => Self::new(ProblemCode::QuotaExceeded, text),
            CircuitError::StorageLow(_) => Self::new(ProblemCode::StorageLow, text),
            CircuitError::TryAgain(_) => Self::new(ProblemCode::Unavailable, text),
            CircuitError::System(_) => {
                tracing::error!(error = text, "a circuit cannot be used on this machine");
                Self::new(ProblemCode::Internal, text)
            }
            CircuitError::OutcomeUnknown(_) => Self::new(ProblemCode::OutcomeUnknown, text),
        }
    }
}

//! Sindri's paths for circuits.

use super::team::Team;
use super::{ActionInfo, StatusInfo, known_circuit, name_and_tag, yes_or_no};
use crate::api::call::{ApiResult, Call};
use crate::api::circuits::read_key;
use crate::api::formats::{DevKey, contract, is_dev, json};
use crate::api::user_circuits::circuit;
use crate::problem::{Problem, ProblemCode};
use crate::request::{Query, receive, rfc3339};
use crate::state::Limits;
use actix_web::web::Path;
use actix_web::{HttpRequest, HttpResponse, web};
use serde::Serialize;
use std::collections::BTreeMap;
use utoipa::ToSchema;
use zkpnet_actors::coordinator::circuits::UserCircuitView;
use zkpnet_circom::Signal;
use zkpnet_export::snarkjs;
use zkpnet_ledger::UnixMillis;
use zkpnet_macros::api_object;

/// Fields of a circuit for which zkpnet has no value. Sindri's client for Rust demands them.
#[derive(Default, Serialize, ToSchema)]
#[schema(as = HostedCircuitBlanks)]
pub(super) struct Blanks {
    /// Always the start of 1970: zkpnet does not store when a circuit was added.
    #[schema(format = DateTime)]
    date_created: String,
    /// Always empty.
    uploaded_file_name: &'static str,
    /// Always null.
    homepage: Option<String>,
    /// Always null.
    repository: Option<String>,
    /// Always null.
    num_proofs: Option<u64>,
    /// Always null.
    file_size: Option<u64>,
    /// Always null.
    compute_time: Option<String>,
    /// Always null.
    compute_time_sec: Option<f64>,
    /// Always null.
    compute_times: Option<serde_json::Value>,
    /// Always null.
    queue_time: Option<String>,
    /// Always null.
    queue_time_sec: Option<f64>,
    /// Always null.
    warnings: Option<Vec<String>>,
}

/// A circuit as Sindri shows it.
#[api_object(as = HostedCircuit)]
#[keep_nulls]
pub(super) struct CircuitInfo {
    /// The circuit's name with its tag.
    #[schema(example = "age-check:latest")]
    circuit_id: String,
    /// The circuit's name without its tag.
    circuit_name: String,
    /// The same.
    project_name: String,
    tags: Vec<String>,
    /// Always `circom`.
    circuit_type: &'static str,
    /// Always `groth16`.
    proving_scheme: &'static str,
    #[schema(example = "bn254")]
    curve: &'static str,
    /// Always `Ready`: tasks are accepted as soon as a circuit is known.
    status: &'static str,
    /// Always true.
    finished_processing: bool,
    /// Always empty.
    meta: BTreeMap<String, String>,
    /// Always false.
    public: bool,
    #[serde(flatten)]
    team: Team,
    num_constraints: u32,
    num_outputs: Option<usize>,
    num_public_inputs: Option<usize>,
    num_private_inputs: Option<usize>,
    has_smart_contract_verifier: bool,
    /// Whether the circuit has a key. Without one, the service makes it.
    has_verification_key: bool,
    /// The key for snarkjs.
    verification_key: Option<serde_json::Value>,
    /// Always null.
    error: Option<String>,
    #[serde(flatten)]
    blanks: Blanks,
}

impl CircuitInfo {
    fn of(view: &UserCircuitView, team: Team, includes_key: bool) -> Self {
        let id = &view.circuit.id;
        let description = &view.description;
        let (name, tag) = name_and_tag(id.name());
        let schema = description.schema.as_ref();
        let sum = |signals: &[Signal], is_public: bool| -> usize {
            signals.iter().filter(|signal| signal.public == is_public).map(Signal::size).sum()
        };
        let key = view.key.as_ref().filter(|_| includes_key);
        let key = key.and_then(|key| read_key(key).ok());
        Self {
            circuit_id: id.name().to_owned(),
            circuit_name: name.to_owned(),
            project_name: name.to_owned(),
            tags: vec![tag.to_owned()],
            circuit_type: "circom",
            proving_scheme: "groth16",
            curve: description.curve.as_str(),
            status: "Ready",
            finished_processing: true,
            meta: BTreeMap::new(),
            public: false,
            team,
            num_constraints: description.constraints,
            num_outputs: schema.map(|schema| sum(&schema.outputs, true)),
            num_public_inputs: schema.map(|schema| sum(&schema.inputs, true)),
            num_private_inputs: schema.map(|schema| sum(&schema.inputs, false)),
            has_smart_contract_verifier: view.key.as_ref().is_some_and(|key| !is_dev(key)),
            has_verification_key: view.key.is_some(),
            verification_key: key.map(|key| json(&snarkjs::verification_key_json(key.points()))),
            error: None,
            blanks: Blanks { date_created: rfc3339(UnixMillis(0)), ..Blanks::default() },
        }
    }
}

/// The source of a contract.
#[api_object(as = HostedContract)]
pub(super) struct ContractInfo {
    /// A Solidity contract that checks the circuit's proofs.
    contract_code: String,
}

/// Explain how to add a circuit
///
/// Sindri compiles circuits from their source. zkpnet has no compiler, so this is always refused,
/// and the answer says what to do instead.
#[utoipa::path(
    post, path = "/api/v1/circuit/create", tag = "hosted", operation_id = "hostedCreateCircuit",
    responses((status = 400, description = "`not_supported`: add the circuit another way"))
)]
pub(crate) async fn create_circuit(
    request: HttpRequest,
    payload: web::Payload,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    // Many clients read the answer only after they have sent everything.
    drop(receive(&request, payload, &limits).await);
    let detail = "zkpnet does not compile circuits: run `circom --r1cs --wasm --sym --prime \
                  bls12381` yourself, and then `zkpnet circuit add --name NAME:TAG` with its \
                  output; proofs are requested as before";
    Err(Problem::new(ProblemCode::NotSupported, detail))
}

/// List the circuits, for clients of Sindri
#[utoipa::path(
    get, path = "/api/v1/circuit/list", tag = "hosted", operation_id = "hostedListCircuits",
    responses((status = 200, description = "The circuits", body = Vec<CircuitInfo>))
)]
pub(crate) async fn list_circuits(call: Call) -> ApiResult {
    let circuits =
        call.state.read_current(async || Ok(call.state.circuits.list(call.caller.tenant))).await?;
    let team = Team::of(&call.state, &call.caller);
    let info = |view| CircuitInfo::of(view, team.clone(), false);
    Ok(HttpResponse::Ok().json(circuits.iter().map(info).collect::<Vec<_>>()))
}

/// Get a circuit, for clients of Sindri
#[utoipa::path(
    get, path = "/api/v1/circuit/{id}/detail", tag = "hosted", operation_id = "hostedGetCircuit",
    params(
        ("id" = String, Path, description = "The circuit's name, with an optional tag"),
        ("include_verification_key" = Option<bool>, Query, description = "True when absent")
    ),
    responses(
        (status = 200, description = "The circuit", body = CircuitInfo),
        (status = 404, description = "There is no such circuit")
    )
)]
pub(crate) async fn get_circuit(call: Call, path: Path<String>) -> ApiResult {
    let includes_key = "include_verification_key";
    let includes_key = Query::of(&call.request, &[includes_key])?
        .take_as(includes_key, yes_or_no)?
        .unwrap_or(true);
    let view = known_circuit(&call.state, &call.caller, &path).await?;
    let info = CircuitInfo::of(&view, Team::of(&call.state, &call.caller), includes_key);
    Ok(HttpResponse::Ok().json(info))
}

/// Get a circuit's status, for clients of Sindri
#[utoipa::path(
    get, path = "/api/v1/circuit/{id}/status", tag = "hosted",
    operation_id = "hostedGetCircuitStatus",
    params(("id" = String, Path, description = "The circuit's name, with an optional tag")),
    responses(
        (status = 200, description = "The status, which is always `Ready`", body = StatusInfo),
        (status = 404, description = "There is no such circuit")
    )
)]
pub(crate) async fn get_circuit_status(call: Call, path: Path<String>) -> ApiResult {
    let view = known_circuit(&call.state, &call.caller, &path).await?;
    Ok(HttpResponse::Ok().json(StatusInfo {
        circuit_id: Some(view.circuit.id.name().to_owned()),
        proof_id: None,
        status: "Ready",
        finished_processing: true,
    }))
}

/// Get a circuit's contract, for clients of Sindri
#[utoipa::path(
    get, path = "/api/v1/circuit/{id}/smart_contract_verifier", tag = "hosted",
    operation_id = "hostedGetContract",
    params(
        ("id" = String, Path, description = "The circuit's name, with an optional tag"),
        ("dev_key" = Option<bool>, Query,
            description = "Must be true to get a contract for a key of the origin `dev`")
    ),
    responses(
        (status = 200, description = "The contract", body = ContractInfo),
        (status = 400, description = "A parameter is wrong, or `dev_key` is missing"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "The circuit has no key yet")
    )
)]
pub(crate) async fn get_contract(call: Call, path: Path<String>) -> ApiResult {
    let view = known_circuit(&call.state, &call.caller, &path).await?;
    let Some(registered) = view.key else {
        return Err(Problem::new(ProblemCode::NoKeyYet, "the circuit has no key yet"));
    };
    let dev_key = DevKey::from_request(&call.request)?;
    let contract_code = contract(read_key(&registered)?.points(), &registered, dev_key)?;
    Ok(HttpResponse::Ok().json(ContractInfo { contract_code }))
}

/// Remove a circuit, for clients of Sindri
#[utoipa::path(
    delete, path = "/api/v1/circuit/{id}/delete", tag = "hosted",
    operation_id = "hostedDeleteCircuit",
    params(("id" = String, Path, description = "The circuit's name, with an optional tag")),
    responses(
        (status = 200, description = "The circuit is removed", body = ActionInfo),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "Open tasks need the circuit")
    )
)]
pub(crate) async fn delete_circuit(call: Call, path: Path<String>) -> ApiResult {
    call.state.circuits.remove(circuit(&call.caller, &path)?).await?;
    Ok(HttpResponse::Ok().json(ActionInfo { success: true }))
}

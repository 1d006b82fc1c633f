//! Lists circuits and shows their verifying keys.

use super::call::{ApiResult, Call};
use super::formats::{DEV_KEY, DevKey, Format, key_warning};
use super::page::{Page, requested_bytes};
use super::snarkjs::SnarkjsKey;
use crate::access::Caller;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{Query, RequestId, offload};
use crate::state::AppState;
use actix_web::HttpResponse;
use actix_web::web::Path;
use std::sync::Arc;
use zkpnet_actors::coordinator::circuits::{
    Checking, PreparationView, UserCircuitView, is_visible, owner_of,
};
use zkpnet_actors::coordinator::tasks::{CircuitView, TaskError};
use zkpnet_actors::runtime::{Cache, QuotaOwner};
use zkpnet_api::{CircuitDocument, CircuitListResponse, InputDocument, KeyFormat};
use zkpnet_builtin::built_in::BuiltIn;
use zkpnet_circom::{Bn254Parts, Curve, Signal};
use zkpnet_groth16::circom::Verifier;
use zkpnet_ledger::{CheckInputs, Circuit, CircuitId, Digest};
use zkpnet_macros::api_response;
use zkpnet_proof::{VerifyingKey, catalog};

/// The encoding of a verifying key, as bellman writes it: alpha, beta (G1 and G2), gamma, delta (G1
/// and G2) as uncompressed points, a big-endian count, and the points of the public inputs.
const KEY_ENCODING: &str = "groth16-bls12-381-bellman";

pub(super) fn describe_user_circuit(
    view: UserCircuitView,
    preparation: Option<PreparationView>,
    state: &AppState,
) -> CircuitDocument {
    let key = view.key.clone();
    let circuits = &state.circuits;
    let id = &view.circuit.id;
    let has_witness_program = circuits.has_witness_program(&view.circuit);
    let checking = circuits.checking(&view.circuit, key.as_ref());
    // The view may be that of a former key.
    let is_current = circuits.find(id).is_some_and(|found| found.circuit == view.circuit);
    let version = circuits.version_name(id, None).filter(|_| is_current);
    let about_inputs = circuits.warning_about_inputs(id).filter(|_| is_current);
    let keep_inputs = (!circuits.keeps_inputs(id)).then_some(false);
    let merge_equal_values = circuits.merges_equal_values(id);
    let mut own = CircuitDocument {
        has_witness_program,
        version,
        keep_inputs,
        ..user_circuit_document(view)
    };
    own.merge_equal_values = merge_equal_values;
    own.warnings.extend(about_inputs.map(str::to_owned));
    if let Some(checking) = checking {
        own.check_inputs = Some(checking.choice.as_str().to_owned());
        own.outputs_checked = Some(checking.are_outputs_checked);
        own.warnings.extend(warning_of(checking).map(str::to_owned));
    }
    if let Some(PreparationView { state, percent, failure }) = preparation {
        own.preparation = Some(state.to_owned());
        (own.preparation_progress, own.preparation_error) = (percent, failure);
    }
    with_role(own, key.as_ref(), state)
}

fn describe_catalog_circuit(view: CircuitView, state: &AppState) -> CircuitDocument {
    let key = view.registered.clone();
    with_role(catalog_document(view), key.as_ref(), state)
}

fn with_role(
    mut document: CircuitDocument,
    key: Option<&Circuit>,
    state: &AppState,
) -> CircuitDocument {
    let status = state.tasks.key_status(key, document.preparation.as_deref() == Some("included"));
    document.warnings.extend(
        status.remark.as_ref().map(|remark| format!("the origin is not `ceremony`: {remark}")),
    );
    if status.needs_check {
        let warning = "the key was added under an earlier release, whose check had gaps: run \
                           `zkpnet circuit check NAME --ptau FILE`";
        document.warnings.push(warning.to_owned());
        document.key_problem = Some("unchecked".to_owned());
    }
    if status.is_refused {
        let warning = "tasks are refused until the key has the origin that keys.require demands";
        let advice = "; the origin `ceremony` needs the .zkey, .r1cs and .ptau, and `zkpnet \
                          circuit check NAME --ptau FILE` checks the present key";
        document
            .warnings
            .push([warning, if status.remark.is_none() { advice } else { "" }].concat());
        document.key_problem = key.map(|_| "refused".to_owned());
    }
    document
}

fn warning_of(
    Checking { choice, are_outputs_checked, is_moved }: Checking,
) -> Option<&'static str> {
    if is_moved {
        return Some(
            "the witnesses take the leader more than a second, so only workers compute them now; \
             `zkpnet circuit add --name NAME --check-inputs coordinator` undoes that",
        );
    }
    (choice == CheckInputs::Coordinator && !are_outputs_checked).then_some(
        "the leader cannot compute these witnesses, so `--check-inputs coordinator` accepts only \
         finished ones",
    )
}

/// One circuit.
#[api_response(as = CircuitAnswer)]
pub(super) struct CircuitResponse {
    #[serde(flatten)]
    circuit: CircuitDocument,
}

/// A verifying key. Whatever its format, the response is also a `verification_key.json` of snarkjs.
#[api_response(as = VerifyingKeyAnswer)]
pub(super) struct VerifyingKeyResponse {
    /// The circuit's name.
    circuit: String,
    /// The names of the public inputs, in order. They are numbered if the names are gone with a
    /// removed circuit.
    public_inputs: Vec<String>,
    /// The encoding of `verifying_key`.
    encoding: &'static str,
    /// BLAKE3 of the key's bytes.
    digest: String,
    /// How the key was made, as in the circuit's `key_origin`.
    key_origin: String,
    /// The key in hexadecimal. In the formats of snarkjs and Solidity, JSON and source code.
    verifying_key: serde_json::Value,
    /// What users should know about the key, or about its contract.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    #[serde(flatten)]
    snarkjs: SnarkjsKey,
}

/// List the circuits
#[utoipa::path(
    get, path = "/api/v1/circuits", tag = "circuits", operation_id = "listCircuits",
    params(("cursor" = Option<String>, Query, description = "`next_cursor` of the previous page")),
    responses(
        (status = 200, description = "The circuits of this version", body = CircuitListResponse),
        (status = 503, description = "Too much at once")
    )
)]
pub(crate) async fn list(call: Call) -> ApiResult {
    let first = Query::of(&call.request, &["cursor"])?.take("cursor");
    let read = async || {
        read_page(&call.state, &call.caller, first.as_deref(), requested_bytes(&call.request)).await
    };
    let (circuits, next_cursor) = call.state.read_current(read).await?;
    Ok(HttpResponse::Ok().json(CircuitListResponse {
        success: true,
        circuits,
        next_cursor,
        request_id: call.id.0,
    }))
}

/// A page of the circuits that the caller's tenant can use, and the name that begins the next one.
/// The built-in circuits are small, so they are all on the first page. The others follow by name.
async fn read_page(
    state: &AppState,
    caller: &Caller,
    first: Option<&str>,
    bytes_max: usize,
) -> Result<(Vec<CircuitDocument>, Option<String>), Problem> {
    let built_in: Vec<_> =
        BuiltIn::ALL.iter().flat_map(|circuit| CircuitId::users(circuit.name())).collect();
    let is_listed = |id: &&CircuitId| {
        is_visible(caller.tenant, id) && !built_in.contains(id) && Some(id.name()) >= first
    };
    // Only the ids are read at once, because a description can have hundreds of kilobytes.
    let mut ids: Vec<CircuitId> = state.raft.with_ledger(|ledger| {
        ledger.user_circuits().map(|circuit| &circuit.id).filter(is_listed).cloned().collect()
    });
    ids.sort_by(|a, b| a.name().cmp(b.name()));
    let mut catalog = Vec::new();
    if first.is_none() {
        catalog = state.tasks.circuits().await?;
        ids.splice(0..0, built_in);
    }
    let catalog = catalog.into_iter().map(|spec| describe_catalog_circuit(spec, state));
    let others = ids.iter().filter_map(|id| {
        let users = &state.circuits;
        let view = users.find(id)?;
        let preparation = view.key.as_ref().and_then(|key| users.preparation(id, key.proving_key));
        Some(describe_user_circuit(view, preparation, state))
    });
    let mut page = Page::new(bytes_max);
    let next =
        page.fill(catalog.chain(others).map(|document| (document.circuit.clone(), document)));
    Ok((page.items, next))
}

/// Get a circuit
#[utoipa::path(
    get, path = "/api/v1/circuits/{id}", tag = "circuits", operation_id = "getCircuit",
    params(
        ("id" = String, Path,
            description = "The circuit's name, or the digest of its verifying key")
    ),
    responses(
        (status = 200, description = "The circuit", body = CircuitResponse),
        (status = 404, description = "There is no such circuit"),
        (status = 503, description = "Too much at once")
    )
)]
pub(crate) async fn get(call: Call, path: Path<String>) -> ApiResult {
    Query::of(&call.request, &[])?;
    respond_with(call, &path).await
}

/// Responds with the circuit of this name.
pub(super) async fn respond_with(call: Call, name: &str) -> ApiResult {
    let circuit = one(&call.state, &call.caller, name).await?;
    Ok(HttpResponse::Ok().json(CircuitResponse::of(circuit, call.id)))
}

/// The circuit that the caller's tenant calls by this name, or the circuit of a verifying key.
pub(crate) async fn one(
    state: &AppState,
    caller: &Caller,
    name: &str,
) -> Result<CircuitDocument, Problem> {
    let find = async || {
        Ok(match user_circuit(state, caller, name) {
            Some(view) => {
                let preparation = match &view.key {
                    Some(key) => state.circuits.preparation_or_included(key).await,
                    None => None,
                };
                (view.circuit.id.clone(), describe_user_circuit(view, preparation, state))
            }
            None => {
                let view = found(state, name).await?;
                (view.id.clone(), describe_catalog_circuit(view, state))
            }
        })
    };
    let (id, mut circuit): (CircuitId, CircuitDocument) = state.read_current(find).await?;
    if !circuit.has_key {
        circuit.key_progress = state.keys.progress(id.as_str());
    }
    Ok(circuit)
}

/// Get a circuit's verifying key
///
/// With this key, proofs can be verified without this service. `zkpnet proof verify` reads it from
/// a file.
#[utoipa::path(
    get, path = "/api/v1/circuits/{id}/verifying-key", tag = "circuits",
    operation_id = "getVerifyingKey",
    params(
        ("id" = String, Path,
            description = "The circuit's name, or the digest of its verifying key"),
        ("format" = inline(Option<KeyFormat>), Query,
            description = "`json` (the default), or that of another program: `snarkjs`, `arkworks`, \
                           `gnark`, `evm` or `evm-snarkjs` (a Solidity contract), or \
                           `evm-general` (the argument of a general contract's constructor)"),
        ("dev_key" = Option<bool>, Query,
            description = "Must be true to get a contract for a key of the origin `dev`")
    ),
    responses(
        (status = 200, description = "The key", body = VerifyingKeyResponse),
        (status = 400, description = "A parameter is wrong, or `dev_key` is missing"),
        (status = 404, description = "There is no such circuit"),
        (status = 409, description = "The circuit has no key yet"),
        (status = 503, description = "Too much at once")
    )
)]
pub(crate) async fn verifying_key(call: Call, path: Path<String>) -> ApiResult {
    let mut query = Query::of(&call.request, &["format", DEV_KEY])?;
    let dev_key = DevKey::take(&mut query)?;
    let format = query.take_as("format", |format| match format {
        "json" => Ok(None),
        other => Format::parse(other).map(Some),
    })?;
    let registered =
        call.state.read_current(async || key_named(&call.state, &call.caller, &path)).await?;
    let public_inputs = names_of_key(&call.state, &registered);
    let format = format.flatten();
    // A key with thousands of public signals takes a good part of a second to read.
    let show = move || {
        let key = read_key(&registered)?;
        let (encoding, text) = match format {
            Some((name, format)) => {
                (name, format.verifying_key(key.points(), &registered, dev_key)?)
            }
            None if key.curve() == Curve::Bn254 => {
                (VerifyingKey::BN254_ENCODING, hex::encode(key.as_bytes()).into())
            }
            None => (KEY_ENCODING, hex::encode(&registered.verifying_key_bytes).into()),
        };
        let format = format.map_or(Format::Snarkjs, |(_, format)| format);
        Ok::<_, Problem>(VerifyingKeyResponse {
            success: true,
            circuit: registered.id.name().to_owned(),
            public_inputs,
            encoding,
            digest: registered.verifying_key.to_string(),
            key_origin: registered.key_origin.to_string(),
            verifying_key: text,
            warnings: format.warnings(key.points(), &registered),
            snarkjs: SnarkjsKey::of(key.points()),
            request_id: call.id.0,
        })
    };
    let response = offload(&call.limits, QuotaOwner::Tenant(call.caller.tenant), show).await??;
    Ok(HttpResponse::Ok().json(response))
}

/// The key of the circuit with this name, or the key with this digest, even if it was replaced.
pub(super) fn key_named(state: &AppState, caller: &Caller, name: &str) -> Result<Circuit, Problem> {
    state.tasks.circuit_with_key(caller.tenant, name).map_err(|error| {
        let circuit = match (error, user_circuit(state, caller, name)) {
            (TaskError::NoKeyYet(circuit), _) => circuit,
            (_, Some(view)) => view.circuit.id,
            (error, None) => return error.into(),
        };
        let detail = format!(
            "circuit {} has no key yet; with `keys.built_in_dev_keys`, a built-in circuit gets one \
             with its first task",
            circuit.name()
        );
        Problem::new(ProblemCode::NoKeyYet, detail)
    })
}

/// Decodes a key of the ledger. The latest ones are kept, because each export of a proof needs its
/// key, and one with thousands of public signals takes a good part of a second.
pub(crate) fn read_key(registered: &Circuit) -> Result<Arc<Verifier>, Problem> {
    static LATEST: Cache<Digest, Arc<Verifier>> = Cache::new(32);
    let read = || VerifyingKey::read(&registered.verifying_key_bytes).map(Arc::new);
    let key = LATEST.get_or_make(registered.verifying_key, owner_of(&registered.id), read);
    key.map_err(|error| Problem::internal(error.to_string()))
}

/// The names of the public signals that a key checks. Numbers stand for names that are gone.
pub(super) fn names_of_key(state: &AppState, key: &Circuit) -> Vec<String> {
    if let Some(spec) = catalog::find(key.id.as_str()) {
        return names(spec.public_inputs);
    }
    match circuit_of_key(state, key) {
        Some(view) => view.description.public_names(),
        None => (0..key.public_inputs).map(|position| format!("input_{position}")).collect(),
    }
}

/// The user's circuit that a key was made for. Another version may have taken its name.
fn circuit_of_key(state: &AppState, key: &Circuit) -> Option<UserCircuitView> {
    state.circuits.version_with_key(key)
}

/// The user's circuit with this name, or as it was with the key of this digest.
fn user_circuit(state: &AppState, caller: &Caller, name: &str) -> Option<UserCircuitView> {
    let by_name = || state.circuits.find(&caller.circuit(name).ok()?);
    by_name().or_else(|| {
        let key = state.tasks.circuit_with_key(caller.tenant, name).ok()?;
        circuit_of_key(state, &key)
    })
}

pub(super) async fn found(state: &AppState, name: &str) -> Result<CircuitView, Problem> {
    let circuits = state.tasks.circuits().await?;
    find(circuits, name)
        .ok_or_else(|| Problem::new(ProblemCode::UnknownCircuit, "the circuit is not known"))
}

/// Returns the circuit with this name, or the circuit whose verifying key has this digest. For a
/// former key it returns the circuit as it was with that key.
fn find(circuits: Vec<CircuitView>, name: &str) -> Option<CircuitView> {
    circuits.into_iter().find_map(|circuit| {
        if circuit.id.as_str() == name {
            return Some(circuit);
        }
        let CircuitView { id, spec, registered, former } = circuit;
        let registered = registered
            .into_iter()
            .chain(former)
            .find(|key| key.verifying_key.to_string() == name)?;
        Some(CircuitView { id, spec, registered: Some(registered), former: Vec::new() })
    })
}

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

impl CircuitResponse {
    pub(super) fn of(circuit: CircuitDocument, RequestId(request_id): RequestId) -> Self {
        Self { success: true, circuit, request_id }
    }
}

pub(crate) fn user_circuit_document(view: UserCircuitView) -> CircuitDocument {
    let UserCircuitView { circuit, description, key } = view;
    let registered = key.as_ref();
    let mut warnings: Vec<String> = key_warning(registered).into_iter().collect();
    let bn254_parts = Bn254Parts::named(description.only_for_bn254.as_deref().unwrap_or_default());
    warnings.extend(bn254_parts.iter().map(|part| part.to_string()));
    let built_in = BuiltIn::find_tagged(circuit.id.as_str());
    let (circuit_type, about) = built_in
        .map_or(("circom", "A circuit that a user added"), |built_in| {
            (built_in.name(), built_in.description())
        });
    let inputs = description.schema.as_ref().map(|schema| {
        let input = |signal: &Signal| InputDocument {
            name: signal.name.clone(),
            dimensions: signal.dimensions.clone(),
            public: signal.public,
        };
        schema.inputs.iter().map(input).collect()
    });
    let files = [
        ("r1cs", registered.is_none_or(|key| key.proving_key != circuit.constraints.digest)),
        ("wasm", circuit.generator.is_some()),
        ("sym", circuit.symbols.is_some()),
        ("zkey", registered.is_some()),
    ];
    CircuitDocument {
        circuit: circuit.id.name().to_owned(),
        circuit_type: circuit_type.to_owned(),
        curve: description.curve.as_str().to_owned(),
        description: about.to_owned(),
        constraints: Some(description.constraints),
        inputs,
        files: files.into_iter().filter(|file| file.1).map(|(kind, _)| kind.to_owned()).collect(),
        bn254_parts: bn254_parts.names(),
        warnings,
        public_inputs: description.public_names(),
        has_key: registered.is_some(),
        constraint_digest: Some(circuit.constraints.digest.to_string()),
        proving_key: registered.map(|key| key.proving_key.to_string()),
        verifying_key: registered.map(|key| key.verifying_key.to_string()),
        key_origin: registered.map(|key| key.key_origin.to_string()),
        ..CircuitDocument::default()
    }
}

pub(crate) fn catalog_document(view: CircuitView) -> CircuitDocument {
    let registered = view.registered.as_ref();
    CircuitDocument {
        circuit: view.id.to_string(),
        circuit_type: view.spec.kind.as_str().to_owned(),
        curve: Curve::Bls12_381.as_str().to_owned(),
        description: view.spec.description.to_owned(),
        depth: Some(view.spec.depth),
        warnings: key_warning(registered),
        public_inputs: names(view.spec.public_inputs),
        has_key: registered.is_some(),
        constraint_digest: registered.map(|circuit| circuit.constraint_digest.to_string()),
        proving_key: registered.map(|circuit| circuit.proving_key.to_string()),
        verifying_key: registered.map(|circuit| circuit.verifying_key.to_string()),
        key_origin: registered.map(|circuit| circuit.key_origin.to_string()),
        ..CircuitDocument::default()
    }
}

/// Parses an optional field with a digest.
pub(super) fn digest(field: &str, text: Option<String>) -> Result<Option<Digest>, FieldError> {
    let parse = |text: String| text.parse::<Digest>();
    text.map(parse).transpose().map_err(|error| FieldError::new(field, error.to_string()))
}

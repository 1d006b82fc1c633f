//! Finished proofs in the formats of other programs.

use super::call::{ApiResult, Call};
use super::circuits::read_key;
use super::contract_call::ContractCall;
use super::formats::{DEV_KEY, DevKey, Format, json, prefixed};
use super::snarkjs::little_endian;
use super::tasks::task_id;
use crate::problem::{Problem, ProblemCode};
use crate::request::Query;
use crate::state::AppState;
use actix_web::HttpResponse;
use actix_web::web::Path;
use std::sync::Arc;
use zkpnet_actors::coordinator::raft_node::Consistency;
use zkpnet_actors::coordinator::tasks::{GetTask, TaskView};
use zkpnet_api::{ExportResponse, ExportedProof, ProofFormat};
use zkpnet_circom::ProofPoints;
use zkpnet_export::{arkworks, evm, gnark, snarkjs};
use zkpnet_groth16::circom::{Proof, Verifier};
use zkpnet_ledger::{Circuit, Task, TaskState};

/// A proof with what is needed to check it.
pub(crate) struct FinishedProof {
    pub(crate) key: Arc<Verifier>,
    pub(crate) proof: ProofPoints,
    pub(crate) signals: Vec<[u8; 32]>,
}

impl FinishedProof {
    /// Returns `None` if the task is not completed.
    pub(crate) fn of(state: &AppState, view: &TaskView) -> Result<Option<Self>, Problem> {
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
pub(crate) fn key_of_task(state: &AppState, task: &Task) -> Result<Option<Circuit>, Problem> {
    let TaskState::Completed { verifying_key, .. } = task.state else { return Ok(None) };
    let key = state.tasks.key_of_proof(&task.circuit, verifying_key);
    key.map(Some).ok_or_else(|| Problem::internal("the proof's key is gone"))
}

/// Get a proof for another program
#[utoipa::path(
    get, path = "/api/v1/tasks/{id}/proof", tag = "tasks", operation_id = "exportProof",
    params(
        ("id" = String, Path, description = "The task's id"),
        ("format" = inline(Option<ProofFormat>), Query,
            description = "`snarkjs` (the default), `arkworks`, `gnark`, `evm`, `evm-snarkjs` or \
                           `evm-general`"),
        ("dev_key" = Option<bool>, Query,
            description = "Must be true to get a contract for a key of the origin `dev`")
    ),
    responses(
        (status = 200, description = "The proof, its public signals and its key",
            body = ExportResponse),
        (status = 400, description = "A parameter is wrong, or `dev_key` is missing"),
        (status = 404, description = "There is no such task"),
        (status = 409, description = "The task has no proof")
    )
)]
pub(crate) async fn export_proof(call: Call, path: Path<String>) -> ApiResult {
    let task = task_id(&path)?;
    let mut query = Query::of(&call.request, &["format", DEV_KEY])?;
    let format = query.take_as("format", Format::parse)?;
    let dev_key = DevKey::take(&mut query)?;
    let (name, format) = format.unwrap_or(("snarkjs", Format::Snarkjs));
    let consistency = Consistency::Linearizable;
    let view =
        call.state.tasks.get(GetTask { tenant: call.caller.tenant, task, consistency }).await?;
    let finished =
        FinishedProof::of(&call.state, &view)?.zip(key_of_task(&call.state, &view.task)?);
    let Some((FinishedProof { key, proof, signals }, registered)) = finished else {
        let status = view.task.status().as_str();
        let detail = format!("the task has no proof: it is {status}");
        return Err(Problem::new(ProblemCode::NoProof, detail));
    };
    let verifying_key = format.verifying_key(key.points(), &registered, dev_key)?;
    super::tasks::note_received(&call.request, &call.state, &view);
    Ok(HttpResponse::Ok().json(ExportResponse {
        success: true,
        format: name.to_owned(),
        curve: key.curve().as_str().to_owned(),
        exported: exported(format, &proof, &signals),
        verifying_key,
        warnings: format.warnings(key.points(), &registered),
        request_id: call.id.0,
    }))
}

pub(super) fn exported(format: Format, proof: &ProofPoints, signals: &[[u8; 32]]) -> ExportedProof {
    let snarkjs_arguments =
        matches!(format, Format::Evm).then(|| ContractCall::with_points(proof, signals).arguments);
    let contract_call = match format {
        Format::Evm | Format::EvmGeneral => Some(ContractCall::with_bytes(proof, signals)),
        Format::EvmSnarkjs => Some(ContractCall::with_points(proof, signals)),
        Format::Snarkjs | Format::Arkworks | Format::Gnark => None,
    };
    let (abi, arguments) = contract_call.map(|call| (call.abi, call.arguments)).unzip();
    let form = arkworks::Form::Compressed;
    let signals_json = || json(&snarkjs::public_json(signals));
    let (proof, public_signals, calldata) = match format {
        Format::Snarkjs => (json(&snarkjs::proof_json(proof)), signals_json(), None),
        Format::Arkworks => (
            hex::encode(arkworks::proof(proof, form)).into(),
            hex::encode(arkworks::public_inputs(signals)).into(),
            None,
        ),
        Format::Gnark => (
            hex::encode(gnark::proof(proof)).into(),
            hex::encode(gnark::public_witness(signals)).into(),
            None,
        ),
        Format::Evm | Format::EvmGeneral => {
            let calldata = prefixed(&evm::calldata(proof, signals));
            (hex::encode(evm::proof(proof)).into(), signals_json(), Some(calldata))
        }
        Format::EvmSnarkjs => (hex::encode(evm::proof(proof)).into(), signals_json(), None),
    };
    ExportedProof { proof, public_signals, calldata, abi, arguments, snarkjs_arguments }
}

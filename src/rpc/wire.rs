//! The generated gRPC messages, and their translation to and from the registry's messages. Invalid
//! fields are refused here. The error contains the field's name and never its value.

pub(super) mod preparation;
pub(super) mod witness;

use super::worker_text::shown;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;
use tonic::Status;
use zkpnet_actors::coordinator::worker_registry::{
    Assignment, AttemptUpdate, Heartbeat, Hints, Idle, IdleTimes, LeaseName, Order, Register,
    Report, WorkerLink, WorkerStatus,
};
use zkpnet_actors::self_test::SelfTestProof;
use zkpnet_base::telemetry::trace::TraceContext;
use zkpnet_ledger::stored::CAPABILITIES_FOR_OLD_RULES;
use zkpnet_ledger::{
    Attempt, CircuitId, Digest, FailureCause, FailureKind, Incarnation, PUBLIC_SIGNALS_CEILING,
    ResourceUsage, Restriction, StepTimes, TaskId, TenantName, WorkerId,
};
use zkpnet_proof::circuit::{NamedFiles, Shortcuts};
use zkpnet_proof::{Bytes32, CircuitInput, MerkleWitness, UserInput};
use zkpnet_raft::GpuFacts;
use zkpnet_worker::prover_pool::CurrentCircuit;

/// Generated from `proto/`. CONTRIBUTING.md has the command.
#[allow(missing_docs, unreachable_pub, clippy::all)]
pub(super) mod proto {
    include!("../../proto/zkpnet/worker/v1/worker.rs");
}

/// A proof has at most 256 bytes, and is followed by its public signals. Anything much larger is no
/// proof.
const PROOF_BYTES_MAX: usize = 4096 + 32 * PUBLIC_SIGNALS_CEILING;
/// The most bytes of a self-test's keys and proofs. A key has about one thousand.
const SELF_TEST_BYTES_MAX: usize = 4096;
/// The most CPU time of one attempt: a day on a thousand cores. A wrong number costs no proof.
const CPU_US_MAX: u64 = 1_000 * 24 * 3_600_000_000;
/// The most leases, circuits or keys in one message.
const NAMES_MAX: usize = 8192;
/// The most cards of a worker, and the most characters of a text about one.
const GPUS_MAX: usize = 64;
const GPU_TEXT_MAX: usize = 64;

impl fmt::Debug for proto::MerkleWitness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MerkleWitness([redacted])")
    }
}

impl fmt::Debug for proto::UserInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("UserInput([redacted])")
    }
}

fn malformed(field: &str) -> Status {
    Status::invalid_argument(format!("malformed field {field}"))
}

fn bytes32(bytes: &[u8], field: &str) -> Result<[u8; 32], Status> {
    bytes.try_into().map_err(|_| malformed(field))
}

pub(super) fn worker(name: &str) -> Result<WorkerId, Status> {
    WorkerId::new(name).map_err(|error| Status::invalid_argument(format!("worker {error}")))
}

fn circuits(names: &[String], field: &str) -> Result<Vec<CircuitId>, Status> {
    if names.len() > NAMES_MAX {
        return Err(malformed(field));
    }
    names.iter().map(|name| CircuitId::stored(name).map_err(|_| malformed(field))).collect()
}

pub(super) fn names(circuits: &BTreeSet<CircuitId>) -> Vec<String> {
    circuits.iter().map(|circuit| circuit.as_str().to_owned()).collect()
}

fn lease(lease: Option<&proto::Lease>) -> Result<(TaskId, Attempt), Status> {
    let lease = lease.ok_or_else(|| malformed("lease"))?;
    let task = uuid::Uuid::from_slice(&lease.task).map_err(|_| malformed("lease.task"))?;
    Ok((TaskId(task), Attempt(lease.attempt)))
}

fn lease_message(task: TaskId, attempt: Attempt) -> proto::Lease {
    proto::Lease { task: task.0.as_bytes().to_vec(), attempt: attempt.0 }
}

pub(super) fn digest(bytes: &[u8], field: &str) -> Result<Digest, Status> {
    bytes32(bytes, field).map(Digest)
}

pub(super) fn held_digests(all: &[Vec<u8>]) -> Result<BTreeSet<Digest>, Status> {
    if all.len() > NAMES_MAX {
        return Err(malformed("held_digests"));
    }
    all.iter().map(|bytes| digest(bytes, "held_digests")).collect()
}

fn files_message(files: NamedFiles, inputs: Vec<u8>) -> proto::UserInput {
    let bytes = |digest: Digest| digest.0.to_vec();
    proto::UserInput {
        constraints: bytes(files.constraints),
        generator: files.generator.map(bytes).unwrap_or_default(),
        symbols: files.symbols.map(bytes).unwrap_or_default(),
        inputs,
    }
}

fn files(message: &proto::UserInput) -> Result<NamedFiles, Status> {
    let file = |bytes: &[u8]| bytes32(bytes, "input.user").map(Digest);
    let optional = |bytes: &Vec<u8>| (!bytes.is_empty()).then(|| file(bytes)).transpose();
    Ok(NamedFiles {
        constraints: file(&message.constraints)?,
        generator: optional(&message.generator)?,
        symbols: optional(&message.symbols)?,
    })
}

pub(super) fn circuit_message(circuit: CurrentCircuit) -> proto::FilesReply {
    proto::FilesReply {
        circuit: circuit.id.as_str().to_owned(),
        proving_key: circuit.key.0.to_vec(),
        files: circuit.files.map(|files| files_message(files, Vec::new())),
        points: circuit.points.map(|digest| digest.0.to_vec()).unwrap_or_default(),
    }
}

pub(super) fn circuit(reply: &proto::FilesReply) -> Option<CurrentCircuit> {
    Some(CurrentCircuit {
        id: CircuitId::stored(&reply.circuit).ok()?,
        key: digest(&reply.proving_key, "proving_key").ok()?,
        files: reply.files.as_ref().map(files).transpose().ok()?,
        points: digest(&reply.points, "points").ok(),
    })
}

pub(super) fn register(request: proto::WorkRequest, link: WorkerLink) -> Result<Register, Status> {
    let names = |name: &str| request.circuits.iter().any(|own| own == name);
    let is_older = names(CircuitId::USERS) && !CAPABILITIES_FOR_OLD_RULES.into_iter().all(names);
    let holds = request.holds.filter(|_| !is_older).ok_or_else(|| {
        Status::invalid_argument("this worker is older than the last release of zkpnet; upgrade it")
    })?;
    let restricted = request.restricted.as_ref();
    Ok(Register {
        worker: worker(restricted.map_or(&request.worker, |restricted| &restricted.worker))?,
        restriction: restricted.map(restriction).transpose()?,
        session: request.session,
        capacity: request.capacity,
        slots: if request.slots == 0 { request.capacity } else { request.slots },
        memory_bytes: if request.memory_bytes == 0 { u64::MAX } else { request.memory_bytes },
        circuits: circuits(&request.circuits, "circuits")?,
        version: request.version.into(),
        held_keys: circuits(&request.held_keys, "held_keys")?.into_iter().collect(),
        gpus: gpus(&request.gpus),
        holds: held_leases(&holds.leases)?,
        link,
    })
}

fn restriction(message: &proto::Restricted) -> Result<Restriction, Status> {
    let [tenants, circuits] = [&message.tenants, &message.circuits];
    let is_short = tenants.len().max(circuits.len()) <= Restriction::NAMES_MAX;
    let parse = || {
        Restriction::parse(tenants.iter().map(String::as_str), circuits.iter().map(String::as_str))
    };
    is_short.then(parse).and_then(Result::ok).flatten().ok_or_else(|| malformed("restricted"))
}

pub(super) fn register_message(
    request: &Register,
    held_digests: Vec<Vec<u8>>,
) -> proto::WorkRequest {
    let restricted = request.restriction.as_ref().map(|restriction| proto::Restricted {
        worker: request.worker.to_string(),
        tenants: restriction.tenants.iter().map(ToString::to_string).collect(),
        circuits: restriction.circuits.iter().map(ToString::to_string).collect(),
    });
    proto::WorkRequest {
        // A coordinator that would ignore the restriction finds no name, and refuses the worker.
        worker: if restricted.is_some() { String::new() } else { request.worker.to_string() },
        restricted,
        session: request.session,
        capacity: request.capacity,
        circuits: request.circuits.iter().map(|circuit| circuit.as_str().to_owned()).collect(),
        version: request.version.as_ref().to_owned(),
        held_keys: names(&request.held_keys),
        gpus: gpu_messages(&request.gpus),
        holds: Some(proto::HeldLeases { leases: held_messages(&request.holds) }),
        slots: request.slots,
        memory_bytes: request.memory_bytes,
        held_digests,
    }
}

fn held_leases(leases: &[proto::Lease]) -> Result<BTreeSet<LeaseName>, Status> {
    if leases.len() > NAMES_MAX {
        return Err(malformed("holds"));
    }
    leases.iter().map(|held| lease(Some(held))).collect()
}

fn held_messages(leases: &BTreeSet<LeaseName>) -> Vec<proto::Lease> {
    leases.iter().map(|(task, attempt)| lease_message(*task, *attempt)).collect()
}

pub(super) const fn status(status: proto::WorkerStanding) -> WorkerStatus {
    match status {
        proto::WorkerStanding::Active => WorkerStatus::Active,
        proto::WorkerStanding::Draining => WorkerStatus::Draining,
        proto::WorkerStanding::Paused => WorkerStatus::Paused,
    }
}

pub(super) const fn status_message(status: WorkerStatus) -> proto::WorkerStanding {
    match status {
        WorkerStatus::Active => proto::WorkerStanding::Active,
        WorkerStatus::Draining => proto::WorkerStanding::Draining,
        WorkerStatus::Paused => proto::WorkerStanding::Paused,
    }
}

pub(super) fn heartbeat(request: proto::HeartbeatRequest) -> Result<Heartbeat, Status> {
    Ok(Heartbeat {
        worker: worker(&request.worker)?,
        session: request.session,
        incarnation: Incarnation(request.incarnation),
        holds: held_leases(&request.holds)?,
        held_keys: circuits(&request.held_keys, "held_keys")?.into_iter().collect(),
        gpus: gpus(&request.gpus),
        idle: idle_times(&request.progress)?,
    })
}

pub(super) fn heartbeat_message(
    heartbeat: &Heartbeat,
    held_digests: Vec<Vec<u8>>,
) -> proto::HeartbeatRequest {
    proto::HeartbeatRequest {
        worker: heartbeat.worker.as_str().to_owned(),
        session: heartbeat.session,
        incarnation: heartbeat.incarnation.0,
        holds: held_messages(&heartbeat.holds),
        held_keys: names(&heartbeat.held_keys),
        gpus: gpu_messages(&heartbeat.gpus),
        held_digests,
        progress: progress_messages(&heartbeat.idle),
    }
}

/// These facts are only shown, so an excess is cut off and costs no heartbeat.
fn gpus(messages: &[proto::Gpu]) -> Vec<GpuFacts> {
    let text = |text: &String| text.chars().take(GPU_TEXT_MAX).collect();
    let read = |gpu: &proto::Gpu| GpuFacts {
        index: gpu.index,
        name: text(&gpu.name),
        memory_bytes: gpu.memory_bytes,
        used_bytes: gpu.used_bytes,
        is_paused: gpu.is_paused,
        faults: gpu.faults,
        fault: gpu.fault.as_ref().map(text),
    };
    messages.iter().take(GPUS_MAX).map(read).collect()
}

fn gpu_messages(gpus: &[GpuFacts]) -> Vec<proto::Gpu> {
    let write = |GpuFacts { index, name, memory_bytes, used_bytes, is_paused, faults, fault }| {
        proto::Gpu { index, name, memory_bytes, used_bytes, is_paused, faults, fault }
    };
    gpus.iter().cloned().map(write).collect()
}

fn idle_times(progress: &[proto::LeaseProgress]) -> Result<IdleTimes, Status> {
    if progress.len() > NAMES_MAX {
        return Err(malformed("progress"));
    }
    let read = |one: &proto::LeaseProgress| {
        let [still, starved] = [one.idle_ms, one.starved_ms].map(Duration::from_millis);
        Ok((lease(one.lease.as_ref())?, Idle { still, starved }))
    };
    progress.iter().map(read).collect()
}

fn progress_messages(idle: &IdleTimes) -> Vec<proto::LeaseProgress> {
    let message = |(&(task, attempt), idle): (&LeaseName, &Idle)| proto::LeaseProgress {
        lease: Some(lease_message(task, attempt)),
        idle_ms: zkpnet_base::common::millis(idle.still),
        starved_ms: zkpnet_base::common::millis(idle.starved),
    };
    idle.iter().map(message).collect()
}

pub(super) fn report(request: proto::ReportRequest) -> Result<Report, Status> {
    use proto::report_request::News as Said;
    let (task, attempt) = lease(request.lease.as_ref())?;
    let update = match request.news.ok_or_else(|| malformed("news"))? {
        Said::Started(_) => AttemptUpdate::Started,
        Said::GivenBack(_) => AttemptUpdate::GivenBack,
        Said::Stopped(_) => AttemptUpdate::Stopped,
        Said::Proven(proven) if proven.proof.len() > PROOF_BYTES_MAX => {
            return Err(malformed("proven.proof"));
        }
        Said::Proven(proven) => {
            let proving = Duration::from_millis(proven.proving_ms);
            AttemptUpdate::Proven { proof: proven.proof, proving, checked: None }
        }
        Said::Failed(failed) => failure(failed)?,
    };
    let trace = TraceContext::parse(request.traceparent.as_bytes());
    let session = request.session;
    Ok(Report {
        worker: worker(&request.worker)?,
        session,
        task,
        attempt,
        update,
        cpu_ms: request.cpu_ms,
        resource_usage: request.effort.map(resource_usage),
        trace,
    })
}

pub(super) fn report_message(report: &Report) -> proto::ReportRequest {
    use proto::report_request::News as Said;
    let update = match &report.update {
        AttemptUpdate::Started => Said::Started(proto::Started {}),
        AttemptUpdate::GivenBack => Said::GivenBack(proto::GivenBack {}),
        AttemptUpdate::Stopped => Said::Stopped(proto::Stopped {}),
        AttemptUpdate::Proven { proof, proving, checked: _ } => Said::Proven(proto::Proven {
            proof: proof.clone(),
            proving_ms: zkpnet_base::common::nearest_millis(*proving),
        }),
        AttemptUpdate::Failed(cause) => Said::Failed(failure_message(cause, None)),
        AttemptUpdate::Verdict { cause, self_test } => {
            Said::Failed(failure_message(cause, Some(self_test)))
        }
    };
    proto::ReportRequest {
        cpu_ms: report.cpu_ms,
        effort: report.resource_usage.map(resource_usage_message),
        worker: report.worker.as_str().to_owned(),
        lease: Some(lease_message(report.task, report.attempt)),
        news: Some(update),
        traceparent: traceparent(report.trace),
        session: report.session,
    }
}

fn resource_usage(message: proto::Effort) -> ResourceUsage {
    let proto::Effort { cpu_us, gpu_us, waiting_ms, fetching_ms, loading_ms, witness_ms, proof_ms } =
        message;
    let steps = StepTimes { waiting_ms, fetching_ms, loading_ms, witness_ms, proof_ms };
    ResourceUsage { cpu_us: cpu_us.min(CPU_US_MAX), gpu_us: gpu_us.min(CPU_US_MAX), steps }
}

const fn resource_usage_message(
    ResourceUsage { cpu_us, gpu_us, steps }: ResourceUsage,
) -> proto::Effort {
    let StepTimes { waiting_ms, fetching_ms, loading_ms, witness_ms, proof_ms } = steps;
    proto::Effort { cpu_us, gpu_us, waiting_ms, fetching_ms, loading_ms, witness_ms, proof_ms }
}

fn traceparent(span: Option<TraceContext>) -> String {
    span.and_then(|span| span.traceparent()).unwrap_or_default()
}

fn failure(failed: proto::Failed) -> Result<AttemptUpdate, Status> {
    let kind = failure_kind(failed.kind()).ok_or_else(|| malformed("failed.kind"))?;
    let text = FailureCause::new(kind, &failed.message);
    let cause = FailureCause::new(kind, &shown(text.message()));
    let Some(proto::SelfTest { proofs }) = failed.self_test else {
        return Ok(AttemptUpdate::Failed(cause));
    };
    let bytes = proofs.iter().map(|test| test.verifying_key.len() + test.proof.len());
    if bytes.sum::<usize>() > SELF_TEST_BYTES_MAX {
        return Err(malformed("failed.self_test"));
    }
    let proofs = proofs.into_iter();
    let self_test = proofs.map(|test| SelfTestProof { key: test.verifying_key, proof: test.proof });
    Ok(AttemptUpdate::Verdict { cause, self_test: self_test.collect() })
}

fn failure_message(cause: &FailureCause, self_test: Option<&[SelfTestProof]>) -> proto::Failed {
    let proof = |test: &SelfTestProof| proto::SelfTestProof {
        verifying_key: test.key.clone(),
        proof: test.proof.clone(),
    };
    proto::Failed {
        kind: failure_kind_message(cause.kind).into(),
        message: cause.message().to_owned(),
        self_test: self_test.map(|all| proto::SelfTest { proofs: all.iter().map(proof).collect() }),
    }
}

fn failure_kind(kind: proto::FailureKind) -> Option<FailureKind> {
    Some(match kind {
        proto::FailureKind::Unspecified => return None,
        proto::FailureKind::ProverPanicked => FailureKind::ProverPanicked,
        proto::FailureKind::ProverError => FailureKind::ProverError,
        proto::FailureKind::WitnessUnsatisfied => FailureKind::WitnessUnsatisfied,
        proto::FailureKind::InputUnreadable => FailureKind::InputUnreadable,
        proto::FailureKind::KeyUnavailable => FailureKind::KeyUnavailable,
        proto::FailureKind::InvalidProof => FailureKind::InvalidProof,
        proto::FailureKind::GeneratorFailed => FailureKind::GeneratorFailed,
        proto::FailureKind::CircuitUnusable => FailureKind::CircuitUnusable,
        proto::FailureKind::WitnessOrKeyWrong => FailureKind::WitnessOrKeyWrong,
        proto::FailureKind::FileUnavailable => FailureKind::FileUnavailable,
    })
}

const fn failure_kind_message(kind: FailureKind) -> proto::FailureKind {
    match kind {
        FailureKind::ProverPanicked => proto::FailureKind::ProverPanicked,
        FailureKind::ProverError => proto::FailureKind::ProverError,
        FailureKind::WitnessUnsatisfied => proto::FailureKind::WitnessUnsatisfied,
        FailureKind::InputUnreadable | FailureKind::InputsLost => {
            proto::FailureKind::InputUnreadable
        }
        FailureKind::KeyUnavailable | FailureKind::KeyWithdrawn => {
            proto::FailureKind::KeyUnavailable
        }
        FailureKind::InvalidProof => proto::FailureKind::InvalidProof,
        FailureKind::GeneratorFailed => proto::FailureKind::GeneratorFailed,
        FailureKind::CircuitUnusable => proto::FailureKind::CircuitUnusable,
        FailureKind::WitnessOrKeyWrong => proto::FailureKind::WitnessOrKeyWrong,
        FailureKind::FileUnavailable => proto::FailureKind::FileUnavailable,
    }
}

pub(super) fn order_message(order: Order) -> proto::Order {
    use proto::order::Order as Said;
    let order = match order {
        Order::Assign(assignment) => Said::Assign(assignment_message(&assignment)),
        Order::Revoke { task, attempt } => Said::Revoke(lease_message(task, attempt)),
        Order::Reregister => Said::Reregister(proto::Reregister {}),
    };
    proto::Order { order: Some(order) }
}

fn assignment_message(assignment: &Assignment) -> proto::Assignment {
    let Hints { points, shortcuts } = assignment.hints;
    // The original witness is wiped when it is dropped. The copy in the message belongs to the
    // transport.
    let input = match &assignment.input {
        CircuitInput::MerklePoseidon(witness) => {
            proto::assignment::Input::MerklePoseidon(proto::MerkleWitness {
                leaf: witness.leaf.as_bytes().to_vec(),
                index: witness.index,
                path: witness.path.iter().map(|element| element.as_bytes().to_vec()).collect(),
            })
        }
        CircuitInput::User(input) => {
            let UserInput { constraints, generator, symbols, .. } = *input;
            let files = NamedFiles { constraints, generator, symbols };
            proto::assignment::Input::User(files_message(files, input.inputs.clone()))
        }
    };
    proto::Assignment {
        lease: Some(lease_message(assignment.task, assignment.attempt)),
        circuit: assignment.circuit.as_str().to_owned(),
        tenant: assignment.tenant.as_ref().map(ToString::to_string).unwrap_or_default(),
        proving_key: assignment.proving_key.0.to_vec(),
        constraints: assignment.constraints.map(|digest| digest.0.to_vec()).unwrap_or_default(),
        input: Some(input),
        witness: assignment.witness.as_ref().map(witness::offer_message),
        traceparent: traceparent(assignment.trace),
        points: points.map(|points| points.0.to_vec()).unwrap_or_default(),
        defers_check: shortcuts.defers_check,
        merges_equal_values: shortcuts.merges_equal_values,
    }
}

pub(super) fn assignment(message: proto::Assignment) -> Result<Assignment, Status> {
    let (task, attempt) = lease(message.lease.as_ref())?;
    let input = match message.input.ok_or_else(|| malformed("input"))? {
        proto::assignment::Input::MerklePoseidon(witness) => {
            let element = |bytes: &Vec<u8>| bytes32(bytes, "input.path").map(Bytes32::new);
            CircuitInput::MerklePoseidon(MerkleWitness {
                leaf: Bytes32::new(bytes32(&witness.leaf, "input.leaf")?),
                index: witness.index,
                path: witness.path.iter().map(element).collect::<Result<_, _>>()?,
            })
        }
        proto::assignment::Input::User(input) => {
            let NamedFiles { constraints, generator, symbols } = files(&input)?;
            CircuitInput::User(UserInput { constraints, generator, symbols, inputs: input.inputs })
        }
    };
    Ok(Assignment {
        task,
        attempt,
        circuit: CircuitId::stored(&message.circuit).map_err(|_| malformed("circuit"))?,
        tenant: TenantName::new(&message.tenant).ok(),
        proving_key: digest(&message.proving_key, "proving_key")?,
        constraints: digest(&message.constraints, "constraints").ok(),
        input,
        witness: message.witness.and_then(witness::offer),
        hints: Hints {
            points: digest(&message.points, "points").ok(),
            shortcuts: Shortcuts {
                defers_check: message.defers_check,
                merges_equal_values: message.merges_equal_values,
            },
        },
        // An invalid trace is ignored and not refused, because it only serves observability.
        trace: TraceContext::parse(message.traceparent.as_bytes()),
    })
}

/// Translates every order except `registered`. Returns `None` for an order of a later version.
pub(super) fn order(message: proto::Order) -> Result<Option<Order>, Status> {
    use proto::order::Order as Said;
    Ok(match message.order {
        Some(Said::Assign(message)) => Some(Order::Assign(Box::new(assignment(message)?))),
        Some(Said::Revoke(message)) => {
            let (task, attempt) = lease(Some(&message))?;
            Some(Order::Revoke { task, attempt })
        }
        Some(Said::Reregister(_)) => Some(Order::Reregister),
        Some(Said::Registered(_)) | None => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn an_assignment() -> Assignment {
        let witness = MerkleWitness {
            leaf: Bytes32::new([0xfe; 32]),
            index: 1,
            path: vec![Bytes32::new([0x17; 32])],
        };
        Assignment {
            task: TaskId(uuid::Uuid::from_u128(5)),
            attempt: Attempt(2),
            circuit: CircuitId::new("merkle-poseidon-4").unwrap(),
            tenant: TenantName::new("shop").ok(),
            proving_key: Digest([9; 32]),
            constraints: Some(Digest([8; 32])),
            input: CircuitInput::MerklePoseidon(witness),
            witness: None,
            hints: Hints::default(),
            trace: TraceContext::parse(b"00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"),
        }
    }

    #[test]
    fn an_assignment_survives_the_wire() {
        let original = an_assignment();
        let found = assignment(assignment_message(&original)).unwrap();
        assert_eq!((found.task, found.attempt), (original.task, original.attempt));
        assert_eq!((found.circuit, found.proving_key), (original.circuit, original.proving_key));
        assert!(found.input == original.input);
        assert_eq!(found.tenant, original.tenant);
        assert_eq!(found.constraints, original.constraints);
        assert!(original.trace.is_some() && found.trace == original.trace);
    }

    #[test]
    fn shortcuts_survive_the_wire_with_and_without_points() {
        for defers_check in [false, true] {
            let shortcuts = Shortcuts { defers_check, merges_equal_values: !defers_check };
            for points in [None, Some(Digest([1; 32]))] {
                let sent = Assignment { hints: Hints { points, shortcuts }, ..an_assignment() };
                assert_eq!(assignment(assignment_message(&sent)).unwrap().hints, sent.hints);
            }
        }
    }

    #[test]
    fn a_coordinator_that_does_not_read_the_restriction_refuses_the_worker() {
        let link: WorkerLink = std::sync::Arc::new(|_: Order| Ok(()));
        let restricted = proto::Restricted {
            worker: "w".into(),
            tenants: vec!["shop".into()],
            circuits: vec!["shop/pay:v1".into()],
        };
        let holds = Some(proto::HeldLeases::default());
        let request =
            proto::WorkRequest { restricted: Some(restricted), holds, ..Default::default() };
        let sent = register_message(&register(request.clone(), link.clone()).unwrap(), Vec::new());
        assert_eq!(sent.restricted, request.restricted);
        assert!(register(proto::WorkRequest { restricted: None, ..sent }, link).is_err());
    }

    #[test]
    fn cards_and_their_time_survive_the_wire_within_bounds() {
        let fault = Some("hang".to_owned());
        let gpu =
            GpuFacts { index: 1, memory_bytes: 3, used_bytes: 2, fault, ..Default::default() };
        let long = GpuFacts { name: "é".repeat(1_000), is_paused: true, faults: 4, ..gpu };
        let cut = GpuFacts { name: "é".repeat(GPU_TEXT_MAX), ..long.clone() };
        assert_eq!(gpus(&gpu_messages(&vec![long; 100])), vec![cut; GPUS_MAX]);
        let sent = ResourceUsage { cpu_us: 5, gpu_us: 6, ..ResourceUsage::default() };
        assert_eq!(resource_usage(resource_usage_message(sent)), sent);
    }

    #[test]
    fn no_print_of_an_order_shows_the_witness() {
        let order = Order::Assign(Box::new(an_assignment()));
        let text = format!("{:?}", order_message(order));
        assert!(text.contains("redacted"), "{text}");
        assert!(!text.contains("254") && !text.contains("23, 23"), "{text}");
    }

    #[test]
    fn every_kind_of_failure_arrives() {
        let self_test = vec![SelfTestProof { key: vec![1], proof: vec![2] }];
        for kind in FailureKind::REPORTED {
            let cause = FailureCause::new(kind, "x");
            let sent = failure_message(&cause, Some(&self_test));
            let update = failure(sent).unwrap();
            assert!(
                matches!(update, AttemptUpdate::Verdict { cause: c, self_test: t } if c == cause && t == self_test)
            );
        }
    }

    #[test]
    fn what_cannot_be_is_refused_by_the_fields_name() {
        let good = report_message(&Report {
            worker: WorkerId::new("w").unwrap(),
            session: 1,
            task: TaskId(uuid::Uuid::from_u128(5)),
            attempt: Attempt(2),
            update: AttemptUpdate::Failed(FailureCause::new(FailureKind::InvalidProof, "x")),
            cpu_ms: None,
            resource_usage: None,
            trace: None,
        });
        assert!(report(good.clone()).is_ok());
        type Spoil = fn(&mut proto::ReportRequest);
        let spoilt: [(&str, Spoil); 5] = [
            ("worker", |r| r.worker = "no such name".into()),
            ("lease", |r| r.lease = None),
            ("lease.task", |r| r.lease.as_mut().unwrap().task.push(0)),
            ("news", |r| r.news = None),
            ("proven.proof", |r| {
                let proof = vec![0; PROOF_BYTES_MAX + 1];
                let proven = proto::Proven { proof, proving_ms: 1 };
                r.news = Some(proto::report_request::News::Proven(proven));
            }),
        ];
        for (field, spoil) in spoilt {
            let mut message = good.clone();
            spoil(&mut message);
            let status = report(message).unwrap_err();
            assert_eq!(status.code(), tonic::Code::InvalidArgument);
            assert!(status.message().contains(field), "{field}: {}", status.message());
        }
    }
}

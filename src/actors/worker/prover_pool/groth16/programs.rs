//! Proofs with the operator's programs, and whose fault it is if one fails.

use super::super::progress::{self, Phase};
use super::super::{Hints, ProofOutput, Prove};
use super::{Groth16Prover, definition};
use zkpnet_ledger::{FailureCause, FailureKind};
use zkpnet_proof::circom::{Fault, ProgramError, Programs, Step};
use zkpnet_proof::circuit::CircuitDef;

/// The kind of a prover program's failure that a wrong witness or a stale key may have caused. It
/// never leaves this module.
const DOUBTFUL: FailureKind = FailureKind::InvalidProof;

pub(super) const fn failure_kind(error: &ProgramError) -> FailureKind {
    match (&error.fault, error.step) {
        (Fault::WrongInputs(_), _) => FailureKind::WitnessUnsatisfied,
        // circom's C++ generators check no index, so an input can make them do anything.
        (Fault::Names(_), _) | (Fault::Failed(_), Step::Witness) => FailureKind::GeneratorFailed,
        // The task waits for a worker whose program runs, and loses no attempt.
        (Fault::NotRun(_), _) => FailureKind::KeyUnavailable,
        (Fault::Failed(_) | Fault::Exceeded(_), Step::Prover) => DOUBTFUL,
        (Fault::Broken { .. } | Fault::Exceeded(_) | Fault::Stopped, _) => FailureKind::ProverError,
    }
}

impl Groth16Prover {
    /// Proves with the circuit's programs, and with its prepared points, as far as it has them.
    pub(super) fn prove_any(
        &self,
        request: &Prove,
        started: &dyn Fn(),
    ) -> Result<ProofOutput, FailureCause> {
        let def = definition(request)?;
        let programs = self.installed.programs_for(&request.circuit, &def);
        let has_programs = programs.witness.is_some() || programs.prover.is_some();
        progress::set(Phase::Loading);
        let started = || {
            if has_programs {
                progress::set(Phase::Unmeasured);
            }
            started();
        };
        self.prove_with(request, def, programs, request.hints, &started).inspect_err(|cause| {
            if has_programs && matches!(cause.kind, FailureKind::ProverError | FailureKind::GeneratorFailed) {
                tracing::warn!(circuit = %request.circuit, reason = cause.message(), "an attempt failed");
            }
        })
    }

    fn prove_with(
        &self,
        request: &Prove,
        def: CircuitDef,
        programs: Programs<'_>,
        Hints { points, shortcuts }: Hints,
        started: &dyn Fn(),
    ) -> Result<ProofOutput, FailureCause> {
        let built_in = Programs { prover: None, ..programs };
        let prove_here = || match points {
            Some(points) => {
                self.prove_with_points(request, def, built_in, points, shortcuts, started)
            }
            None => self.prove(request, def, built_in, shortcuts, started),
        };
        if programs.prover.is_none() {
            return prove_here();
        }
        match self.prove(request, def, programs, shortcuts, started) {
            // Given a wrong witness, some provers fail and others write a false proof. Only our own
            // prover tells that from a defect. Otherwise wrong inputs would pause the worker.
            Err(cause) if cause.kind == DOUBTFUL => match prove_here() {
                Err(verdict) if verdict.kind.blames_input_or_circuit() => Err(verdict),
                // The proof is dropped, so that a broken program shows, and its worker is paused.
                _ => Err(FailureCause::new(FailureKind::ProverError, cause.message())),
            },
            made => made,
        }
    }
}

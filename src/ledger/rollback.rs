//! Returns a circuit to a kept version, which gets its name and its key back. The owner's choices
//! are fields of the circuit, so they stay as they are.

use super::command::{PreparationCommand, PutCircuit, Rollback};
use super::outcome::{Decision, Effects, Rejection, Reply, require};
use super::record::{Circuit, KeptVersion, Revision};
use super::state::Ledger;

impl Ledger {
    pub(super) fn roll_back(&mut self, rollback: &Rollback, effects: &mut Effects) -> Decision {
        require(self.rules.keeps_revisions())?;
        let id = &rollback.circuit;
        let current = self.current_revision(id).ok_or(Rejection::CircuitUnknown)?;
        if current.version == rollback.to {
            return Ok(Reply::Done);
        }
        let target = self.earlier_revision(id, rollback.to).ok_or(Rejection::CircuitConflict)?;
        let Revision { number, version, previous, .. } = *target;
        let kept = target.kept().ok_or(Rejection::CircuitConflict)?.clone();
        if current.version != rollback.from
            || self.circuits.get(id).map(Circuit::label) != rollback.from_key
            || kept.key.label() != rollback.to_key
        {
            return Err(Rejection::CircuitConflict);
        }
        let put = PutCircuit {
            circuit: kept.circuit.clone(),
            key: Some(kept.key.clone()),
            public_signals: kept.key.public_inputs,
            needs_newer_worker: false,
            replace: true,
        };
        self.check_replaceable(id)?;
        self.check_capacity_for_version(&put)?;
        let next = self.next_revision(id, kept.circuit.fingerprint(), effects);
        self.forget_revision(id, number, effects);
        // It keeps its own predecessor, so that another rollback goes further back.
        self.install_version(&put, Some(Revision { version, previous, ..next }), effects);
        self.restore_findings(kept, effects);
        Ok(Reply::Done)
    }

    /// Gives the circuit what was known about the version, and what was asked for it.
    fn restore_findings(&mut self, kept: KeptVersion, effects: &mut Effects) {
        let KeptVersion { key, report, needs_known_inputs, preparation, .. } = kept;
        if !needs_known_inputs {
            self.take_json_without_known_inputs(&key.id, effects);
        }
        if let Some(report) = report {
            self.record_check(&key, report, effects);
        }
        self.forget_outdated_preparations(effects);
        if let Some(earlier) = preparation {
            let request = PreparationCommand::Request {
                job: earlier.job,
                bytes: earlier.bytes,
                memory_bytes: earlier.memory_bytes,
            };
            // Without room in the quota, the circuit is proved with its original key.
            let _ = self.change_preparation(&request, effects);
        }
    }
}

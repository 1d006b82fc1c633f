//! The model of circuits and their keys.

use super::{Decision, Model, ModelTask, State};
use zkpnet_ledger::*;

impl Model {
    pub(super) fn register_circuit(&mut self, circuit: &Circuit) -> Decision {
        match self.circuits.iter().find(|known| known.id == circuit.id) {
            Some(known) if known != circuit => Err(Rejection::CircuitConflict),
            Some(_) => Ok(Reply::Done),
            None => {
                self.circuits.push(circuit.clone());
                Ok(Reply::Done)
            }
        }
    }

    /// Tasks that are being proved with the old key are proved again, as if their workers had
    /// returned the leases.
    pub(super) fn replace_key(&mut self, replaced: Digest, circuit: &Circuit) -> Decision {
        let Some(position) = self.circuits.iter().position(|known| known.id == circuit.id) else {
            return Err(Rejection::CircuitUnknown);
        };
        let known = &self.circuits[position];
        if known == circuit {
            return Ok(Reply::Done);
        }
        let all_keys =
            || self.circuits.iter().chain(&self.former_keys).map(|known| known.verifying_key);
        if known.verifying_key != replaced
            || known.constraint_digest != circuit.constraint_digest
            || all_keys().any(|key| key == circuit.verifying_key)
        {
            return Err(Rejection::CircuitConflict);
        }
        self.former_keys.push(std::mem::replace(&mut self.circuits[position], circuit.clone()));
        let now = self.now;
        let is_leased = |task: &&mut ModelTask| !task.is_forgotten && task.state == State::Leased;
        for task in
            self.tasks.iter_mut().filter(is_leased).filter(|task| task.circuit == circuit.id)
        {
            task.give_back(now);
            self.counters.leases_returned += 1;
        }
        Ok(Reply::Done)
    }
}

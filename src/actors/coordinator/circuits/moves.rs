//! Moves a circuit to the workers when the evidence in [`super::costs`] calls for it.

use super::CircuitService;
use super::checker::Checker;
use super::costs::{Next, SLOW};
use super::plan::Plan;
use crate::runtime::QuotaOwner;
use serde_json::Value;
use std::sync::Arc;
use zkpnet_ledger::{CircuitField, Command, KeyId};
use zkpnet_witness::metered;

impl CircuitService {
    /// Takes note of the witness that a caller's JSON has led to.
    pub(super) fn note_cost(
        &self,
        checker: &Arc<Checker>,
        caller: Option<KeyId>,
        inputs: &[u8],
        is_slow: bool,
    ) {
        if self.plan_of(checker) != Plan::Brief {
            return;
        }
        let next = checker.costs.lock().note(caller, is_slow);
        match next {
            Some(Next::Move) => self.move_to_workers(checker),
            Some(Next::Probe) => self.probe(Arc::clone(checker), inputs),
            None => {}
        }
    }

    /// Runs the generator with inputs of the same shape, whose values are all equal.
    fn probe(&self, checker: Arc<Checker>, inputs: &[u8]) {
        let Ok(shape) = serde_json::from_slice::<Value>(inputs) else { return };
        let service = self.clone();
        let all = ["1", "0"].map(|digit| filled(&shape, digit).to_string());
        let probe = move || {
            let mut runs =
                all.iter().map(|inputs| metered(SLOW, || checker.try_inputs(inputs.as_bytes())));
            // An early assertion says nothing about the cost.
            let telling = runs.find(|(has_witness, cpu_time)| *has_witness || *cpu_time >= SLOW);
            let mut costs = checker.costs.lock();
            costs.is_probe_slow = Some(telling.is_some_and(|(_, cpu_time)| cpu_time >= SLOW));
            if costs.next() == Some(Next::Move) {
                drop(costs);
                service.move_to_workers(&checker);
            }
        };
        // It must not wait behind the checks that it may spare. Without it, the circuit stays.
        let _ = self.checks.acting_for(QuotaOwner::Node).queue(probe);
    }

    fn move_to_workers(&self, checker: &Checker) {
        let circuit = checker.circuit.id.clone();
        let files = checker.circuit.fingerprint();
        let command = Command::SetCircuitField(circuit.clone(), CircuitField::Costly(files));
        // If this fails, the next slow witnesses lead here again.
        let report = move |decided: Result<crate::coordinator::raft_node::Decided, _>| {
            if decided.is_ok_and(|decided| decided.reply.is_ok()) {
                tracing::warn!(%circuit, "the circuit's witnesses are slow, so only workers compute them");
            }
        };
        self.raft.propose_together(vec![(command, Box::new(report))]);
    }
}

fn filled(shape: &Value, value: &str) -> Value {
    match shape {
        Value::Array(items) => items.iter().map(|item| filled(item, value)).collect(),
        Value::Object(fields) => Value::Object(
            fields.iter().map(|(name, item)| (name.clone(), filled(item, value))).collect(),
        ),
        _ => value.into(),
    }
}

//! Gives one tag of a circuit the version that another tag has. Its files are neither uploaded nor
//! checked again, and its key keeps its origin.

use super::inspected::with_report;
use super::views::details;
use super::{AddOptions, CircuitError, CircuitService, UserCircuitView};
use crate::coordinator::raft_node::Consistency;
use zkpnet_circom::Curve;
use zkpnet_ledger::{Circuit, CircuitId, Command, KeyReport, Ledger, PutCircuit, UserCircuit};

impl CircuitService {
    /// Of the options, only `replace`, `dev_key` and the choices count.
    ///
    /// # Errors
    /// Says why the tag cannot get that version.
    pub async fn add_from(
        &self,
        id: &CircuitId,
        from: &CircuitId,
        options: &AddOptions,
    ) -> Result<UserCircuitView, CircuitError> {
        self.require_leader().await?;
        let copy = |ledger: &Ledger| self.copy(ledger, id, from, options);
        let copied = self.raft.query(copy, Consistency::Linearizable).await;
        let (put, report) =
            copied.map_err(|error| CircuitError::TryAgain(error.to_string()))?.value?;
        if put.replace {
            self.require_worker_for(&put.circuit)?;
        }
        let files = put.circuit.files().map(|file| file.digest);
        let keys = put.key.iter().map(|key| key.proving_key);
        let _pins = self.require_files(files.chain(keys).collect()).await?;
        let command = Command::PutCircuit(Box::new(put));
        // A key without a record of its check gets none here either.
        let command = report.into_iter().fold(command, with_report);
        // The history takes its time from the ledger, whose clock stands while it is idle.
        self.propose(Command::AdvanceClock { at: self.raft.now() }, id).await?;
        self.propose(command, id).await?;
        self.choose(id, &options.choices).await?;
        self.added(id).ok_or_else(|| CircuitError::Unknown(id.clone()))
    }

    fn copy(
        &self,
        ledger: &Ledger,
        id: &CircuitId,
        from: &CircuitId,
        options: &AddOptions,
    ) -> Result<(PutCircuit, Option<KeyReport>), CircuitError> {
        let refused = |reason: &str| CircuitError::Conflict(format!("{} {reason}", from.name()));
        let unknown = || CircuitError::Unknown(from.clone());
        let source = ledger.user_circuit(from).ok_or_else(unknown)?;
        let description = details(source).ok_or_else(unknown)?.description;
        let key = ledger.circuit(from).ok_or_else(|| refused("has no key yet"))?;
        if !self.requirements.accepts(Some(key)) {
            let reason = format!("{} has the origin `{}`", from.name(), key.key_origin);
            return Err(CircuitError::KeyNotAccepted(reason));
        }
        let present = ledger.user_circuit(id);
        let is_in_service = present.is_some_and(|own| own.constraints == source.constraints);
        if description.curve == Curve::Bn254 && !self.requirements.allow_bn254 && !is_in_service {
            return Err(refused("is for BN254, and `keys.allow_bn254` is false"));
        }
        let present_key = ledger.circuit(id).map(Circuit::label);
        if self.needs_consent(&key.label(), present_key.as_ref()) && !options.dev_key {
            return Err(refused(
                "has a development key, with which proofs can be forged; `--dev-key` (`dev_key`) \
                 accepts that",
            ));
        }
        let put = PutCircuit {
            circuit: UserCircuit { id: id.clone(), ..source.clone() },
            key: Some(Circuit { id: id.clone(), ..key.clone() }),
            public_signals: description.public_signals,
            needs_newer_worker: false,
            replace: options.replace && present.is_some(),
        };
        Ok((put, ledger.key_report(key).cloned()))
    }
}

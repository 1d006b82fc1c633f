//! Checks the inputs of a task before it is accepted, and finds the public inputs that bind its
//! proof to it.

use super::{
    CircuitError, CircuitService, NewCircuit, UserCircuitView, big_endian, details, has_r1cs,
    named, paths,
};
use crate::common::lock;
use crate::ledger::{BlobId, CircuitId, Digest, FileRef, Ledger, RulesVersion, Task, UserCircuit};
use crate::proof::circom::{Details, Refusal, WitnessError, WitnessMaker};
use crate::proof::{FileStore, UserInput};
use crate::raft::until;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zeroize::Zeroizing;
use zkpnet_circom::R1cs;
use zkpnet_witness::Limits;

/// The coordinator computes the witnesses of circuits with at most this many constraints before it
/// accepts a task. For larger circuits, the worker finds out.
const CHECKED_CONSTRAINTS_MAX: u32 = 1 << 17;
/// How many circuits stay in memory for checking inputs.
const CHECKED_CIRCUITS_MAX: usize = 16;
/// What a witness generator may use on a coordinator.
const CHECK_LIMITS: Limits = Limits {
    module: 32 << 20,
    compilation: Duration::from_secs(20),
    time: Duration::from_secs(5),
    memory: 512 << 20,
    wires: 1 << 20,
};
/// Inputs whose check has not begun within this time are refused. Their client may have left.
const CHECK_WAIT: Duration = Duration::from_secs(8);
/// How long a request waits until another one has added the same built-in circuit.
const ADDING_WAIT: Duration = Duration::from_secs(8);

/// Checks the inputs of one version of a circuit.
pub(super) struct Checker {
    circuit: UserCircuit,
    details: Details,
    /// `None` for a large circuit, so only the form of its inputs is checked.
    maker: Option<WitnessMaker>,
    r1cs: Option<R1cs>,
}

impl CircuitService {
    /// Checks the inputs of a task: JSON, or a finished witness. Also returns the public inputs, as
    /// far as they are known. The outputs come first and may be missing.
    ///
    /// # Errors
    /// Says what is wrong with the inputs, but never a value.
    pub async fn check(
        &self,
        id: &CircuitId,
        inputs: Zeroizing<Vec<u8>>,
    ) -> Result<(UserInput, Vec<Digest>), CircuitError> {
        let checker = self.checker(id).await?;
        let (queued, has_older_workers) =
            (Instant::now(), self.raft.with_ledger(has_older_workers));
        let check = move || {
            if queued.elapsed() > CHECK_WAIT {
                return Err(CircuitError::TryAgain(
                    "too many inputs wait to be checked".to_owned(),
                ));
            }
            let refused = |error: WitnessError| match error.is_of_system() {
                true => CircuitError::System(error.to_string()),
                false => CircuitError::Inputs {
                    input: error.input().map(str::to_owned),
                    reason: error.to_string(),
                },
            };
            let rewritten = checker.rewritten(&inputs, has_older_workers).map_err(refused)?;
            let inputs = rewritten.as_ref().map_or(inputs.as_slice(), |text| text.as_bytes());
            let public_inputs = checker.check(inputs).map_err(refused)?;
            let circuit = &checker.circuit;
            let digest = |file: &FileRef| named(file.digest);
            let input = UserInput {
                constraints: digest(&circuit.constraints),
                generator: circuit.generator.as_ref().map(digest),
                symbols: circuit.symbols.as_ref().map(digest),
                inputs: inputs.to_vec(),
            };
            Ok((input, public_inputs))
        };
        self.checks.run(check).await?
    }

    /// Adds a built-in circuit, or waits until another request has added it.
    async fn add_built_in(&self, new: NewCircuit) -> Result<UserCircuitView, CircuitError> {
        let id = new.id.clone();
        let added = self.add(new).await;
        if let Err(CircuitError::TryAgain(_)) = added {
            until(Instant::now() + ADDING_WAIT, || self.added(&id).is_some()).await;
            return self.added(&id).map_or(added, Ok);
        }
        added
    }

    async fn checker(&self, id: &CircuitId) -> Result<Arc<Checker>, CircuitError> {
        let view = match self.added(id) {
            Some(view) => view,
            // A built-in circuit is added when its first task comes.
            None => match self.store_built_in(id).await? {
                Some(new) => self.add_built_in(new).await?,
                None => return Err(CircuitError::Unknown(id.clone())),
            },
        };
        let is_it = |(name, checker): &(CircuitId, Arc<Checker>)| {
            name == id && checker.circuit == view.circuit
        };
        if let Some((_, checker)) = lock(&self.loaded).iter().find(|loaded| is_it(loaded)) {
            return Ok(Arc::clone(checker));
        }
        let details = details(&view.circuit).ok_or_else(|| CircuitError::Unknown(id.clone()))?;
        let mut pins = Vec::new();
        for file in view.circuit.files().filter(|_| is_small(&details)) {
            pins.push(self.blobs.peers().open(BlobId::file(file.digest)).await?);
        }
        let files = self.files.clone();
        let checker =
            Arc::new(self.checks.run(move || Checker::load(&files, view, details)).await??);
        let mut loaded = lock(&self.loaded);
        loaded.retain(|(name, _)| name != id);
        if loaded.len() >= CHECKED_CIRCUITS_MAX {
            loaded.remove(0);
        }
        loaded.push((id.clone(), Arc::clone(&checker)));
        Ok(checker)
    }
}

/// Whether a worker of an earlier release may get the task. It reads fewer spellings of inputs.
fn has_older_workers(ledger: &Ledger) -> bool {
    ledger.rules() < RulesVersion(5) || ledger.workers().any(|it| !it.is_newer())
}

/// Whether the coordinator computes the circuit's witnesses.
pub(super) fn is_small(details: &Details) -> bool {
    details.description.constraints <= CHECKED_CONSTRAINTS_MAX
        && details.wires.is_none_or(|wires| wires <= CHECK_LIMITS.wires)
}

/// Whether a coordinator has checked the task's witness against the constraints.
pub(crate) fn is_witness_checked(ledger: &Ledger, task: &Task) -> bool {
    if !task.circuit.is_users() {
        return true;
    }
    ledger.circuit_of(task).is_some_and(|circuit| {
        has_r1cs(circuit, ledger.key_of(task)) && details(circuit).is_some_and(|it| is_small(&it))
    })
}

impl Checker {
    fn load(
        files: &FileStore,
        view: UserCircuitView,
        details: Details,
    ) -> Result<Self, CircuitError> {
        let UserCircuitView { circuit, key, .. } = view;
        if !is_small(&details) {
            return Ok(Self { circuit, details, maker: None, r1cs: None });
        }
        let (sources, key) = paths(files, &circuit, key.map(|key| key.proving_key));
        let refused = |refusal: Refusal| match refusal.file {
            _ if refusal.is_of_system() => refusal.into(),
            // An earlier release took the names on trust.
            "sym" => CircuitError::Conflict(format!(
                "{refusal}; add the circuit again with its own .sym, or without one (`--replace`)"
            )),
            _ => CircuitError::TryAgain(refusal.to_string()),
        };
        let (maker, r1cs) =
            WitnessMaker::open(sources, key.as_deref(), CHECK_LIMITS).map_err(refused)?;
        Ok(Self { circuit, details, maker: Some(maker), r1cs })
    }

    /// The form in which the inputs are stored, if that is not the one in which they came.
    fn rewritten(
        &self,
        inputs: &[u8],
        has_older_workers: bool,
    ) -> Result<Option<Zeroizing<String>>, WitnessError> {
        let reduced = self.maker.as_ref().map(|maker| maker.reduced(inputs)).transpose()?.flatten();
        if !has_older_workers || self.circuit.generator.is_none() {
            return Ok(reduced);
        }
        let inputs = reduced.as_ref().map_or(inputs, |reduced| reduced.as_bytes());
        Ok(self.details.for_any_worker(inputs)?.or(reduced))
    }

    fn check(&self, inputs: &[u8]) -> Result<Vec<Digest>, WitnessError> {
        let Some(maker) = &self.maker else {
            let known = self.details.public_inputs(inputs, self.circuit.generator.is_some())?;
            return Ok(known.iter().map(big_endian).collect());
        };
        let witness = maker.witness(inputs)?;
        if let Some(r1cs) = &self.r1cs {
            maker.check(r1cs, &witness)?;
        }
        Ok(self.details.signals(&witness)?.iter().map(big_endian).collect())
    }
}

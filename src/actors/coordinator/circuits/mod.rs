//! Circuits that users add. This service stores their files on a majority of the coordinators,
//! checks them, and checks the inputs of tasks.
//!
//! [`CircuitService`] is the handle. The ledger has the circuits, and the store has the files. The
//! actor owns the rest: additions with their progress and results, and the loaded circuits that
//! check inputs.

mod actor;
mod adding;
mod additions;
mod built_ins;
mod checker;
mod checks;
mod copies;
mod costs;
mod dev_keys;
mod downloads;
mod errors;
mod history;
mod inspected;
mod limits;
mod moves;
mod outputs;
mod plan;
mod preparations;
mod programs;
mod recheck;
mod rollback;
mod streamed;
#[cfg(test)]
mod tests;
mod uploads;
mod views;

pub use self::additions::{AddOptions, AddPhase, AddProgress, NewKey, Step};
pub(crate) use self::checks::WaitingClient;
pub use self::downloads::Chunk;
pub use self::downloads::CircuitFile;
pub use self::errors::CircuitError;
pub use self::history::{HistoryEntry, Obstacle};
pub(crate) use self::outputs::{hide_unproven_outputs, outputs_of};
pub use self::plan::Checking;
pub(crate) use self::plan::{USE_WORKERS, is_witness_checked};
pub use self::preparations::{
    PreparationCall, PreparationReply, PreparationUpdate, PreparationView,
};
pub(crate) use self::programs::{
    check_listed, excuse_for_other_signals, needs_input_list, replaces_generator,
};
pub use self::rollback::GoBack;
pub(crate) use self::streamed::{ExpectedWitness, wrong_witness};
pub use self::views::{UserCircuitView, circuit_of, is_visible};
pub(crate) use self::views::{key_bytes, needs_check};

use self::actor::{Circuits, Loaded};
use self::built_ins::built_in_with;
pub use self::limits::CircuitLimits;
use super::files::{Blobs, Peers};
use super::raft_node::{RaftNodeHandle, leading_term};
use super::requirements::Requirements;
use crate::runtime::{Address, CpuPool, QuotaOwner, SupervisorHandle};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use zkpnet_ledger::{
    Circuit, CircuitId, Command, Digest, FileRef, LimitedResource, Rejection, UserCircuit,
};
use zkpnet_proof::circom::{CircuitPaths, Sources};
use zkpnet_proof::{KeyOrigin, VerifyingKey, catalog};
use zkpnet_raft::ProposeError;
use zkpnet_store::Store;
use zkpnet_witness::CodeCache;

/// A circuit to add, as files that were uploaded before.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NewCircuit {
    pub id: CircuitId,
    /// For a circuit without an `.r1cs`, the digest of its key.
    pub r1cs: Digest,
    pub wasm: Option<Digest>,
    pub sym: Option<Digest>,
    /// Without a key, the leader makes one for development, if that is allowed.
    pub zkey: Option<Digest>,
    /// The powers of tau that the key was made from. With them, the key's ceremony is checked.
    pub ptau: Option<Digest>,
}

pub struct CircuitSettings {
    /// Keeps compiled witness generators.
    pub compiled: Option<CodeCache>,
    /// The setting `http.request_timeout`.
    pub request_time: Duration,
    pub limits: CircuitLimits,
    pub requirements: Requirements,
    /// Whether a circuit without a key gets a development key unasked.
    pub is_for_development: bool,
}

/// Clones share their state.
#[derive(Clone)]
pub struct CircuitService {
    raft: RaftNodeHandle,
    files: Store,
    blobs: Blobs,
    /// Threads that read and write files.
    pool: CpuPool,
    /// Threads that check inputs.
    checks: CpuPool,
    actor: Address<Circuits>,
    /// What the actor has loaded. Submissions read it without a message.
    loaded: watch::Receiver<Loaded>,
    attempts: preparations::Attempts,
    compiled: Option<Arc<CodeCache>>,
    request_time: Duration,
    limits: CircuitLimits,
    requirements: Requirements,
    pressure: costs::Pressure,
    is_for_development: bool,
}

impl CircuitService {
    pub async fn launch(
        supervisor: &SupervisorHandle,
        raft: RaftNodeHandle,
        peers: Peers,
        checks: CpuPool,
        settings: CircuitSettings,
    ) -> Self {
        let (publish, loaded) = watch::channel(Loaded::default());
        Self {
            actor: supervisor.supervise(move || Circuits::new(publish.clone())).await,
            files: peers.store().clone(),
            pool: peers.pool().clone(),
            blobs: Blobs::new(raft.clone(), peers),
            raft,
            checks,
            loaded,
            attempts: preparations::Attempts::default(),
            compiled: settings.compiled.map(Arc::new),
            request_time: settings.request_time.max(checks::REQUEST_TIME_MIN),
            limits: settings.limits,
            requirements: settings.requirements,
            pressure: costs::Pressure::default(),
            is_for_development: settings.is_for_development,
        }
    }

    /// The same service, whose jobs count against this party's share of the threads.
    pub fn acting_for(&self, quota_owner: QuotaOwner) -> Self {
        let pool = self.pool.acting_for(quota_owner);
        let checks = self.checks.acting_for(quota_owner);
        Self { blobs: self.blobs.acting_for(quota_owner), pool, checks, ..self.clone() }
    }

    /// Stops the actor and its additions. The supervisor must have retired.
    pub fn stop(&self) {
        // If it has stopped already, that is just as good.
        let _ = self.actor.tell(actor::Stop);
    }

    fn not_leading(&self) -> CircuitError {
        let leader_address = self.raft.status().leader.map(|leader| leader.address);
        CircuitError::NoLeader { leader_address }
    }

    async fn require_leader(&self) -> Result<(), CircuitError> {
        if leading_term(&self.raft.leadership()).is_none() {
            return Err(self.not_leading());
        }
        Ok(())
    }

    /// Removes a circuit that no open task needs.
    ///
    /// # Errors
    /// Fails if the circuit is not known, or is in use.
    pub async fn remove(&self, id: CircuitId) -> Result<(), CircuitError> {
        self.require_leader().await?;
        if built_in_with(&id).is_some() {
            // It would come back with its next task, but with another key.
            let reason = format!("circuit {} is built in and cannot be removed", id.name());
            return Err(CircuitError::Conflict(reason));
        }
        self.propose(Command::RemoveCircuit(id.clone()), &id).await
    }

    async fn propose(&self, command: Command, id: &CircuitId) -> Result<(), CircuitError> {
        let conflict = || {
            format!(
                "circuit {} has other files or another key, or lists other inputs; use another \
                 tag, or replace it (`--replace`)",
                id.name()
            )
        };
        self.propose_or(command, id, conflict).await
    }

    /// `conflict` says what it means if the circuit is not as the command expects.
    async fn propose_or(
        &self,
        command: Command,
        id: &CircuitId,
        conflict: impl FnOnce() -> String,
    ) -> Result<(), CircuitError> {
        let decided = self.raft.propose(command).await.map_err(|error| match error {
            ProposeError::NotLeader { leader } => {
                CircuitError::NoLeader { leader_address: leader.map(|leader| leader.address) }
            }
            ProposeError::OutcomeUnknown { reason } => {
                CircuitError::OutcomeUnknown(reason.to_string())
            }
            error => CircuitError::TryAgain(error.to_string()),
        })?;
        match decided.reply {
            Ok(_) => Ok(()),
            Err(Rejection::CircuitUnknown) => Err(CircuitError::Unknown(id.clone())),
            Err(Rejection::CircuitConflict) => Err(CircuitError::Conflict(conflict())),
            Err(rejection @ Rejection::LimitReached { what: LimitedResource::TenantBytes, .. }) => {
                Err(CircuitError::Quota(rejection.to_string()))
            }
            Err(rejection) => Err(CircuitError::Conflict(rejection.to_string())),
        }
    }
}

/// The party that work on a circuit counts for. Built-in circuits serve all tenants.
pub fn owner_of(id: &CircuitId) -> QuotaOwner {
    let is_shared = catalog::find(id.as_str()).is_some() || built_in_with(id).is_some();
    if is_shared { QuotaOwner::Node } else { QuotaOwner::Tenant(id.tenant()) }
}

/// The ledger has field elements as big-endian numbers, and circom as little-endian ones.
#[must_use]
pub fn big_endian(signal: &[u8; 32]) -> Digest {
    let mut bytes = *signal;
    bytes.reverse();
    Digest(bytes)
}

/// Where the files of a circuit are, and its key.
fn paths(files: &Store, circuit: &UserCircuit, key: Option<Digest>) -> (Sources, Option<PathBuf>) {
    let path = |file: &FileRef| files.path(&file.digest);
    let paths = CircuitPaths {
        constraints: path(&circuit.constraints),
        generator: circuit.generator.as_ref().map(path),
        symbols: circuit.symbols.as_ref().map(path),
    };
    let key = key.map(|key| files.path(&key));
    (Sources::from_stored(paths, key.as_deref()), key)
}

/// A user's circuit with its key, as the ledger registers it.
#[must_use]
pub fn registration(
    id: &CircuitId,
    constraints: Digest,
    zkey: Digest,
    verifier: &zkpnet_groth16::circom::Verifier,
    origin: KeyOrigin,
) -> Circuit {
    let verifying_key_bytes = VerifyingKey::bytes_of(verifier);
    Circuit {
        id: id.clone(),
        constraint_digest: constraints,
        proving_key: zkey,
        verifying_key: Digest::of(&verifying_key_bytes),
        verifying_key_bytes,
        public_inputs: verifier.public_signals() as u32,
        key_origin: origin.as_str().into(),
    }
}

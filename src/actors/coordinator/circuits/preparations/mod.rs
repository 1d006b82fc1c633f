//! The leader's part in preparing keys (`docs/decisions/0038`).
//!
//! The ledger says which keys are wanted, and which worker has each. The leader's memory has only
//! the progress, and the points that are on their way. A worker keeps its points until the ledger
//! has them, so a new leader asks for them again.
//!
//! This file serves users, `calls` serves workers, and `upkeep` checks points and notices losses.

mod calls;
mod maintenance;

pub use self::calls::{PreparationCall, PreparationReply, PreparationUpdate};

use super::views::has_r1cs;
use super::{CircuitError, CircuitService, UserCircuitView, owner_of};
use crate::runtime::QuotaOwner;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_ledger::{
    BlobCommand, BlobId, Circuit, CircuitId, Command, Digest, Preparation, PreparationCommand,
    PreparationJob, PreparationState,
};
use zkpnet_proof::circom::points_cost;
use zkpnet_store::Pin;

/// How long a request for a circuit waits for a thread that looks into its key.
const LOOK_LIMIT: Duration = Duration::from_secs(1);

/// The running attempts, as far as this leader has heard of them.
pub(super) type Attempts = Arc<Mutex<BTreeMap<CircuitId, Attempt>>>;

pub(super) struct Attempt {
    job: PreparationJob,
    since: Instant,
    percent: u8,
    /// Keeps the points, which the ledger does not name before they are checked.
    points: Option<Pin>,
    /// Whether all bytes of the points are here.
    is_received: bool,
    /// When the worker was last known to run.
    seen: Instant,
}

impl Attempt {
    fn new(job: &PreparationJob) -> Self {
        let job = job.clone();
        let since = Instant::now();
        Self { job, since, percent: 0, points: None, is_received: false, seen: since }
    }
}

/// A preparation, as users see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreparationView {
    pub state: &'static str,
    /// Only the leader knows this.
    pub percent: Option<u8>,
    /// Why the latest attempt failed.
    pub failure: Option<String>,
}

impl CircuitService {
    /// Asks for the preparation of a circuit's key. This changes nothing if it was asked for and
    /// has not failed, or if the key was added with its points.
    pub async fn request_preparation(&self, id: &CircuitId) -> Result<(), CircuitError> {
        let UserCircuitView { circuit, key, .. } = self.preparable(id).await?;
        let no_key = || CircuitError::Conflict(format!("circuit {} has no key yet", id.name()));
        let key = key.ok_or_else(no_key)?;
        let r1cs_bytes = has_r1cs(&circuit, Some(&key)).then_some(circuit.constraints.bytes);
        let service = self.acting_for(owner_of(id));
        let pin = service.blobs.peers().obtain(BlobId::file(key.proving_key)).await?;
        let Some(cost) = service.pool.run(move || points_cost(&pin.path(), r1cs_bytes)).await??
        else {
            return Ok(());
        };
        let (key, constraints) = (key.proving_key, key.constraint_digest);
        let job = PreparationJob { circuit: id.clone(), key, constraints, attempt: 0 };
        let bytes = cost.bytes;
        let memory_bytes = cost.memory_bytes;
        self.propose(command(PreparationCommand::Request { job, bytes, memory_bytes }), id).await
    }

    /// Stops the preparation of a circuit's key, and releases its points.
    pub async fn cancel_preparation(&self, id: &CircuitId) -> Result<(), CircuitError> {
        self.preparable(id).await?;
        self.propose(command(PreparationCommand::Cancel(id.clone())), id).await
    }

    async fn preparable(&self, id: &CircuitId) -> Result<UserCircuitView, CircuitError> {
        self.require_leader().await?;
        if owner_of(id) == QuotaOwner::Node {
            let reason = format!("circuit {} is built in and cannot be prepared", id.name());
            return Err(CircuitError::Conflict(reason));
        }
        self.added(id).ok_or_else(|| CircuitError::Unknown(id.clone()))
    }

    /// How far the service is with preparing this key of a circuit. `None` if nobody asked for it.
    pub fn preparation(&self, id: &CircuitId, key: Digest) -> Option<PreparationView> {
        let known = self.raft.with_ledger(|ledger| ledger.preparation(id).cloned());
        let Preparation { job, state, failure, .. } =
            known.filter(|preparation| preparation.job.key == key)?;
        let attempts = self.attempts.lock();
        let (state, percent) = match (state, attempts.get(id).filter(|attempt| attempt.job == job))
        {
            (PreparationState::Waiting, _) => ("waiting", None),
            (PreparationState::Running { .. }, Some(attempt)) if attempt.is_received => {
                ("checking", None)
            }
            (PreparationState::Running { .. }, attempt) => {
                ("preparing", attempt.map(|attempt| attempt.percent))
            }
            (PreparationState::Ready(_), _) => ("ready", None),
            (PreparationState::Failed, _) => ("failed", None),
        };
        Some(PreparationView { state, percent, failure: failure.map(String::from) })
    }

    /// Like [`Self::preparation`], and also tells of a key that was added with its points. Without
    /// the record of a check, that is left out if the key cannot be read at once.
    pub async fn preparation_or_included(&self, key: &Circuit) -> Option<PreparationView> {
        if let Some(view) = self.preparation(&key.id, key.proving_key) {
            return Some(view);
        }
        let is_prepared =
            match self.raft.with_ledger(|ledger| Some(ledger.key_report(key)?.is_prepared)) {
                Some(is_prepared) => is_prepared,
                None => {
                    let path = self.files.path(&key.proving_key);
                    let pool = self.pool.acting_for(owner_of(&key.id));
                    let cost = pool.run_soon(LOOK_LIMIT, move || points_cost(&path, None)).await;
                    cost.ok()?.ok()?.is_none()
                }
            };
        is_prepared.then_some(PreparationView { state: "included", percent: None, failure: None })
    }

    /// Reads or changes what the leader knows about a running attempt.
    fn with_attempt<T>(&self, job: &PreparationJob, work: impl FnOnce(&mut Attempt) -> T) -> T {
        let mut attempts = self.attempts.lock();
        let attempt = attempts.entry(job.circuit.clone()).or_insert_with(|| Attempt::new(job));
        if attempt.job != *job {
            *attempt = Attempt::new(job);
        }
        work(attempt)
    }

    /// Returns whether the ledger has accepted a step. One that is lost is taken again later.
    async fn take_step(&self, step: PreparationCommand) -> bool {
        self.raft.propose(command(step)).await.is_ok_and(|decided| decided.reply.is_ok())
    }

    async fn fail_attempt(&self, job: &PreparationJob, cause: &str, is_final: bool) {
        let cause = &cause[..cause.floor_char_boundary(Preparation::CAUSE_BYTES_MAX)];
        let fail = PreparationCommand::Fail { job: job.clone(), cause: cause.into(), is_final };
        if self.take_step(fail).await {
            let circuit = &job.circuit;
            let attempt = job.attempt;
            tracing::warn!(%circuit, attempt, cause, "an attempt to prepare a key has failed");
        }
    }
}

fn command(step: PreparationCommand) -> Command {
    Command::Blob(Box::new(BlobCommand::Prepare(step)))
}

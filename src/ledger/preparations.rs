//! The preparation of a circuit's key (`docs/decisions/0038`): a user asks for it, one worker at a
//! time computes further points, and the leader records them after it has checked them.
//!
//! The points are a blob that no task depends on. A record ends with the key that it was made for.

use super::blob_records::{BlobKey, BlobRecord, Preparation, PreparationJob, PreparationState};
use super::command::PreparationCommand;
use super::digest::Digest;
use super::ids::{CircuitId, WorkerId};
use super::outcome::{Effects, Rejection};
use super::state::Ledger;
use super::task::Task;

impl Preparation {
    /// After so many failed attempts, only a new request starts another one.
    pub const ATTEMPTS_MAX: u32 = 5;
    /// The longest cause of a failure, in bytes.
    pub const CAUSE_BYTES_MAX: usize = 512;
}

impl Ledger {
    pub(super) fn change_preparation(
        &mut self,
        command: &PreparationCommand,
        effects: &mut Effects,
    ) -> Result<(), Rejection> {
        let changed = match command {
            PreparationCommand::Request { job, bytes, memory_bytes } => {
                self.requested(job, *bytes, *memory_bytes)?
            }
            PreparationCommand::Cancel(id) => {
                self.user_circuits.get(id).ok_or(Rejection::CircuitUnknown)?;
                self.drop_blob(BlobKey::Preparation(id.clone()), effects);
                return Ok(());
            }
            PreparationCommand::Begin { job, worker, session } => {
                let is_next = |preparation: &&Preparation| {
                    preparation.state == PreparationState::Waiting && preparation.next_job() == *job
                };
                let known = self.preparation(&job.circuit).filter(is_next);
                let known = known.filter(|_| self.is_running(worker, *session));
                let known = known.filter(|_| self.may_prepare(worker, &job.circuit));
                let state = PreparationState::Running { worker: worker.clone(), session: *session };
                let known = known.ok_or(Rejection::CircuitConflict)?.clone();
                Preparation { job: job.clone(), state, ..known }
            }
            PreparationCommand::Fail { job, cause, is_final } => {
                if cause.len() > Preparation::CAUSE_BYTES_MAX {
                    return Err(Rejection::Malformed("the cause is too long".into()));
                }
                let state = match *is_final || job.attempt >= Preparation::ATTEMPTS_MAX {
                    true => PreparationState::Failed,
                    false => PreparationState::Waiting,
                };
                Preparation { state, failure: Some(cause.clone()), ..self.running(job)? }
            }
            PreparationCommand::Finish { job, points } => {
                let state = PreparationState::Ready(*points);
                Preparation { state, failure: None, ..self.running(job)? }
            }
            PreparationCommand::Lose { circuit, points } => {
                let known = self
                    .preparation(circuit)
                    .filter(|preparation| preparation.points() == Some(*points));
                let known = known.ok_or(Rejection::CircuitConflict)?;
                waiting(&known.job, known.bytes, known.memory_bytes)
            }
        };
        self.put_blob(BlobRecord::Preparation(Box::new(changed)), effects);
        Ok(())
    }

    fn requested(
        &self,
        job: &PreparationJob,
        bytes: u64,
        memory_bytes: u64,
    ) -> Result<Preparation, Rejection> {
        self.user_circuits.get(&job.circuit).ok_or(Rejection::CircuitUnknown)?;
        if !self.has_files_of(job) {
            return Err(Rejection::CircuitConflict);
        }
        match self.preparation(&job.circuit) {
            Some(known) if known.state != PreparationState::Failed => Ok(known.clone()),
            _ => {
                self.check_stored_bytes(job.circuit.tenant(), bytes)?;
                Ok(waiting(job, bytes, memory_bytes))
            }
        }
    }

    fn running(&self, job: &PreparationJob) -> Result<Preparation, Rejection> {
        let known = self.preparation(&job.circuit);
        let known =
            known.filter(|preparation| preparation.job == *job && preparation.holder().is_some());
        known.cloned().ok_or(Rejection::CircuitConflict)
    }

    /// Whether the circuit still has the job's key and constraints.
    pub(super) fn has_files_of(&self, job: &PreparationJob) -> bool {
        self.circuits.get(&job.circuit).is_some_and(|key| {
            key.proving_key == job.key && key.constraint_digest == job.constraints
        })
    }

    /// Deletes the preparations of keys that are no longer current.
    pub(super) fn forget_outdated_preparations(&mut self, effects: &mut Effects) {
        let outdated =
            self.preparations().filter(|preparation| !self.has_files_of(&preparation.job));
        for id in outdated.map(|preparation| preparation.job.circuit.clone()).collect::<Vec<_>>() {
            self.drop_blob(BlobKey::Preparation(id), effects);
        }
    }

    /// Lets the preparation of a worker that stops wait for another one.
    pub(super) fn return_preparation(&mut self, holder: (&WorkerId, u64), effects: &mut Effects) {
        let Some(held) =
            self.preparations().find(|preparation| preparation.holder() == Some(holder))
        else {
            return;
        };
        let returned = Preparation { state: PreparationState::Waiting, ..held.clone() };
        self.put_blob(BlobRecord::Preparation(Box::new(returned)), effects);
    }

    /// Whether this process is registered under the worker's name, and is not lost.
    #[must_use]
    pub fn is_running(&self, worker: &WorkerId, session: u64) -> bool {
        let known = self.workers.get(worker);
        known.is_some_and(|record| record.session == session && !record.is_gone())
    }

    #[must_use]
    pub fn preparation(&self, id: &CircuitId) -> Option<&Preparation> {
        match self.blobs.get(&BlobKey::Preparation(id.clone()))? {
            BlobRecord::Preparation(preparation) => Some(preparation),
            _ => None,
        }
    }

    /// All preparations, ordered by the names of their circuits.
    pub fn preparations(&self) -> impl Iterator<Item = &Preparation> {
        self.blobs.preparations()
    }

    /// The checked points with which an open task can be proved. A task of a former version has
    /// none, unless that has the same key and constraints.
    #[must_use]
    pub fn points_for(&self, task: &Task) -> Option<Digest> {
        let preparation = self.preparation(&task.circuit)?;
        let key = self.key_of(task)?;
        let job = &preparation.job;
        let fits = key.proving_key == job.key && key.constraint_digest == job.constraints;
        preparation.points().filter(|_| fits)
    }
}

fn waiting(job: &PreparationJob, bytes: u64, memory_bytes: u64) -> Preparation {
    let job = PreparationJob { attempt: 0, ..job.clone() };
    Preparation { job, bytes, memory_bytes, state: PreparationState::Waiting, failure: None }
}

//! Answers a worker's call: gives it a key to prepare, notes its progress, and receives its points.

use super::super::{CircuitError, CircuitService, owner_of};
use super::Attempt;
use crate::coordinator::raft_node::leading_term;
use std::collections::BTreeMap;
use zkpnet_ledger::{
    BlobId, Digest, Ledger, Preparation, PreparationCommand, PreparationJob, PreparationState,
    TenantId, TenantName, WorkerId, WorkerState,
};
use zkpnet_proof::circom::POINTS_HEAD;
use zkpnet_store::{FileError, Progress};

/// A worker asks what it should prepare. It may repeat a call at will.
pub struct PreparationCall {
    pub worker: WorkerId,
    pub session: u64,
    /// The memory that it has for a new job. 0 if it takes none now.
    pub memory_bytes: u64,
    /// The job that it has.
    pub update: Option<(PreparationJob, PreparationUpdate)>,
}

pub enum PreparationUpdate {
    Percent(u8),
    Failed(String),
    /// A piece of the finished points. An empty one only asks how many bytes have arrived.
    Chunk {
        digest: Digest,
        offset: u64,
        bytes: Vec<u8>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreparationReply {
    /// The job that the worker should have. It drops any other.
    pub job: Option<PreparationJob>,
    /// Where the next piece must begin.
    pub received: u64,
    /// The owner of the job's circuit, for a restricted worker.
    pub tenant: Option<TenantName>,
}

impl CircuitService {
    pub async fn answer_preparer(
        &self,
        call: PreparationCall,
    ) -> Result<PreparationReply, CircuitError> {
        if leading_term(&self.raft.leadership()).is_none() {
            return Err(self.not_leading());
        }
        let PreparationCall { worker, session, memory_bytes, update } = call;
        let is_own = |preparation: &&Preparation| preparation.holder() == Some((&worker, session));
        let held = self.raft.with_ledger(|ledger| ledger.preparations().find(is_own).cloned());
        let Some(Preparation { job, bytes: total, .. }) = held else {
            let job = self.begin_attempt(worker.clone(), session, memory_bytes).await;
            return Ok(self.reply_to(&worker, job, 0));
        };
        let mut received = 0;
        match update.filter(|(of, _)| *of == job).map(|(_, update)| update) {
            None => {}
            Some(PreparationUpdate::Percent(percent)) => {
                self.with_attempt(&job, |attempt| attempt.percent = percent.min(100));
            }
            Some(PreparationUpdate::Failed(cause)) => self.fail_attempt(&job, &cause, false).await,
            Some(PreparationUpdate::Chunk { digest, offset, bytes }) => {
                received = self.receive_points(&job, digest, offset, total, bytes).await?;
            }
        }
        Ok(self.reply_to(&worker, Some(job), received))
    }

    fn reply_to(
        &self,
        worker: &WorkerId,
        job: Option<PreparationJob>,
        received: u64,
    ) -> PreparationReply {
        let owner = |ledger: &Ledger| ledger.name_for(worker, job.as_ref()?.circuit.tenant());
        PreparationReply { tenant: self.raft.with_ledger(owner), job, received }
    }

    async fn begin_attempt(
        &self,
        worker: WorkerId,
        session: u64,
        memory_bytes: u64,
    ) -> Option<PreparationJob> {
        let job = self.raft.with_ledger(|ledger| {
            let known = ledger.worker(&worker)?;
            let is_active = known.session == session && known.state == WorkerState::Active;
            is_active.then(|| next_job(ledger, &worker, memory_bytes))?
        })?;
        let begin = PreparationCommand::Begin { job: job.clone(), worker: worker.clone(), session };
        // Another worker may have been quicker.
        self.take_step(begin).await.then_some(())?;
        tracing::info!(circuit = %job.circuit, attempt = job.attempt, %worker, "prepares a key");
        // A new request counts attempts from 1 again, so an earlier one may have left this job.
        self.attempts.lock().insert(job.circuit.clone(), Attempt::new(&job));
        Some(job)
    }

    /// Returns how many bytes are here. The ledger has the size, so a worker cannot send more.
    async fn receive_points(
        &self,
        job: &PreparationJob,
        digest: Digest,
        offset: u64,
        total: u64,
        chunk: Vec<u8>,
    ) -> Result<u64, CircuitError> {
        let (expected, is_received) = self.with_attempt(job, |attempt| {
            attempt.percent = 100;
            let pin = attempt.points.get_or_insert_with(|| self.files.pin(digest));
            (pin.digest(), attempt.is_received)
        });
        if is_received {
            return Ok(total);
        }
        // A file with another head would be kept like an upload (`files/legacy.rs`).
        let head = usize::try_from(offset).ok().and_then(|offset| POINTS_HEAD.get(offset..));
        if head.unwrap_or_default().iter().zip(&chunk).any(|(right, sent)| right != sent) {
            let cause = "the worker's points are wrong: they begin with other sections";
            self.fail_attempt(job, cause, false).await;
            return Ok(0);
        }
        let files = self.files.clone();
        let write = move || {
            if digest != expected {
                return Err(FileError::Size(total));
            }
            if files.received(digest, TenantId::DEFAULT) == 0 {
                files.make_space_for_upload(total)?;
            }
            files.receive(BlobId::file(digest), TenantId::DEFAULT, offset, total, &chunk)
        };
        let (cause, is_final) =
            match self.pool.acting_for(owner_of(&job.circuit)).run(write).await? {
                Ok(Progress::Partial(received)) | Err(FileError::Gap { received, .. }) => {
                    return Ok(received);
                }
                Ok(Progress::Complete(_)) => {
                    self.with_attempt(job, |attempt| {
                        attempt.is_received = attempt.points.is_some()
                    });
                    return Ok(total);
                }
                Err(FileError::Size(_) | FileError::OtherContent { .. }) => {
                    ("the worker's points do not have the right size or digest", false)
                }
                Err(error) => {
                    tracing::warn!(%error, "prepared points cannot be stored");
                    // Another attempt would compute the same bytes for hours.
                    ("the leader's disk is full, or has failed", true)
                }
            };
        self.fail_attempt(job, cause, is_final).await;
        Ok(0)
    }
}

/// The tenant with the fewest running preparations is next, and then the smallest key.
fn next_job(ledger: &Ledger, worker: &WorkerId, memory_bytes: u64) -> Option<PreparationJob> {
    let mut running = BTreeMap::<TenantId, usize>::new();
    for preparation in ledger.preparations().filter(|preparation| preparation.holder().is_some()) {
        *running.entry(preparation.job.circuit.tenant()).or_default() += 1;
    }
    let fits = |preparation: &&Preparation| {
        preparation.state == PreparationState::Waiting
            && preparation.memory_bytes <= memory_bytes
            && ledger.may_prepare(worker, &preparation.job.circuit)
    };
    let position = |preparation: &&Preparation| {
        (running.get(&preparation.job.circuit.tenant()).copied(), preparation.bytes)
    };
    ledger.preparations().filter(fits).min_by_key(position).map(Preparation::next_job)
}

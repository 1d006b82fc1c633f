//! What the leader does about preparations by itself: it checks the points that workers have sent,
//! ends attempts whose worker is gone, and notices points that no coordinator has.

use super::super::{CircuitError, CircuitService, owner_of};
use super::Attempt;
use crate::coordinator::raft_node::leading_term;
use crate::runtime::{CpuPool, JobError, StopOnDrop, on_own_threads};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use zkpnet_base::telemetry::memory;
use zkpnet_ledger::{BlobId, Digest, Preparation, PreparationCommand, PreparationJob};
use zkpnet_proof::Stop;
use zkpnet_proof::circom::{LoadError, check_points, require_memory_to_check_points};
use zkpnet_store::Pin;

const ROUND_PAUSE: Duration = Duration::from_millis(500);
/// How long an attempt may take under one leader. The largest key takes hours on an idle core.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(24 * 3600);
/// A lost worker may come back with its work. It is awaited for this share of the time that it had.
const GRACE_ONE_IN: u32 = 10;
/// Points count as lost when all members have lacked them for this long.
const LACKED_MAX: Duration = Duration::from_secs(3);
/// They also do when only members that do not answer can have them, for this long.
const UNREACHED_MAX: Duration = Duration::from_secs(600);
/// The pause before a check that could not begin is tried again. Each try reads the key.
const CHECK_PAUSE: Duration = Duration::from_secs(15);

impl CircuitService {
    /// Runs until it is dropped. A check takes minutes, and a member may not answer, so neither
    /// delays the other work.
    pub async fn look_after_preparations(self) {
        tokio::join!(self.end_abandoned(), self.check_received(), self.notice_losses());
    }

    /// Waits for the next round, and returns the preparations. There are none unless this node
    /// leads.
    async fn next_round(&self) -> Vec<Preparation> {
        sleep(ROUND_PAUSE).await;
        match leading_term(&self.raft.leadership()) {
            Some(_) => self.raft.with_ledger(|ledger| ledger.preparations().cloned().collect()),
            None => Vec::new(),
        }
    }

    fn is_running(&self, job: &PreparationJob) -> bool {
        let is_wanted =
            |preparation: &Preparation| preparation.job == *job && preparation.holder().is_some();
        leading_term(&self.raft.leadership()).is_some()
            && self
                .raft
                .with_ledger(|ledger| ledger.preparation(&job.circuit).is_some_and(is_wanted))
    }

    async fn end_abandoned(&self) {
        loop {
            let all = self.next_round().await;
            self.attempts.lock().retain(|_, attempt| self.is_running(&attempt.job));
            for preparation in &all {
                let Some((worker, session)) = preparation.holder() else { continue };
                let is_there = self.raft.with_ledger(|ledger| ledger.is_running(worker, session));
                let read = |attempt: &mut Attempt| {
                    if is_there || attempt.is_received {
                        attempt.seen = Instant::now();
                    }
                    let is_gone =
                        attempt.seen.elapsed() > (attempt.seen - attempt.since) / GRACE_ONE_IN;
                    (attempt.since.elapsed(), is_gone && !is_there && !attempt.is_received)
                };
                let cause = match self.with_attempt(&preparation.job, read) {
                    (age, _) if age > ATTEMPT_LIMIT => "the worker did not finish within a day",
                    (_, true) => "the worker was lost or restarted",
                    _ => continue,
                };
                self.fail_attempt(&preparation.job, cause, false).await;
            }
        }
    }

    async fn notice_losses(&self) {
        let mut misses = BTreeMap::<Digest, Instant>::new();
        loop {
            let earlier = std::mem::take(&mut misses);
            for preparation in self.next_round().await {
                let Some(points) = preparation.points() else { continue };
                let peers = self.blobs.peers();
                if peers.is_bucket_down() || peers.size_of(points).await.is_some() {
                    continue;
                }
                let since = earlier.get(&points).copied().unwrap_or_else(Instant::now);
                misses.insert(points, since);
                let is_lost = since.elapsed() > UNREACHED_MAX
                    || since.elapsed() > LACKED_MAX && peers.all_lack(points).await;
                let circuit = preparation.job.circuit;
                let lose = PreparationCommand::Lose { circuit: circuit.clone(), points };
                if is_lost && self.take_step(lose).await {
                    tracing::warn!(%circuit, "no coordinator has the prepared points; prepares again");
                }
            }
        }
    }

    /// Makes one check at a time, because each takes much memory.
    async fn check_received(&self) {
        let thread = CpuPool::fair("points-check", 1, 1);
        loop {
            for Preparation { job, .. } in self.next_round().await {
                let received = |attempt: &Attempt| {
                    let pin = attempt
                        .points
                        .as_ref()
                        .filter(|_| attempt.job == job && attempt.is_received)?;
                    Some(self.files.pin(pin.digest()))
                };
                let points = self.attempts.lock().get(&job.circuit).and_then(received);
                let Some(points) = points else { continue };
                let ended = async {
                    while self.is_running(&job) {
                        sleep(ROUND_PAUSE).await;
                    }
                };
                let checked = tokio::select! {
                    checked = self.check_attempt(&job, &points, &thread) => checked,
                    () = ended => continue,
                };
                self.record_check(&job, points.digest(), checked).await;
            }
        }
    }

    /// The outer error says that the check could not begin, and so does a reason that is returned.
    async fn check_attempt(
        &self,
        job: &PreparationJob,
        points: &Pin,
        thread: &CpuPool,
    ) -> Result<Result<Option<String>, LoadError>, CircuitError> {
        let quota_owner = owner_of(&job.circuit);
        let peers = self.blobs.peers().acting_for(quota_owner);
        let key = peers.open(BlobId::file(job.key)).await?;
        let r1cs = match job.r1cs() {
            Some(digest) => Some(peers.open(BlobId::file(digest)).await?),
            None => None,
        };
        let points = points.path();
        let guard = StopOnDrop(Stop::new());
        let stop = guard.0.clone();
        let check = move || {
            let key = key.path();
            let r1cs = r1cs.as_ref().map(Pin::path);
            let [size, free] =
                memory().map_or([u64::MAX; 2], |memory| [memory.size_bytes, memory.free_bytes]);
            require_memory_to_check_points(&key, &points, size)?;
            // Other work may have the memory only for a while.
            if let Err(refusal) = require_memory_to_check_points(&key, &points, free) {
                return Ok(Some(refusal.reason));
            }
            let work = || check_points(&key, r1cs.as_deref(), &points, &stop);
            // Nobody waits for this, so it leaves the other cores to requests.
            on_own_threads("points-check", quota_owner, 1, work)
                .unwrap_or_else(|_| work())
                .map(|()| None)
        };
        match thread.run(check).await {
            Err(JobError::Panicked(_)) => Ok(Err(LoadError::new("zkey", "their check has failed"))),
            checked => Ok(checked?),
        }
    }

    async fn record_check(
        &self,
        job: &PreparationJob,
        points: Digest,
        checked: Result<Result<Option<String>, LoadError>, CircuitError>,
    ) {
        match checked {
            Ok(Ok(None)) => {
                if self.take_step(PreparationCommand::Finish { job: job.clone(), points }).await {
                    tracing::info!(circuit = %job.circuit, %points, "a key is prepared");
                }
            }
            // Other points would not help this machine.
            Ok(Err(refusal)) if refusal.is_of_system() => {
                let cause = format!("the leader cannot check the points: {}", refusal.reason);
                self.fail_attempt(job, &cause, true).await;
            }
            Ok(Err(refusal)) => {
                let cause = format!("the worker's points are wrong: {}", refusal.reason);
                self.fail_attempt(job, &cause, false).await;
            }
            // The next round tries again, until the attempt's time is over.
            Ok(Ok(Some(reason))) => postpone(job, &reason).await,
            Err(error) => postpone(job, &error.to_string()).await,
        }
    }
}

async fn postpone(job: &PreparationJob, reason: &str) {
    tracing::warn!(circuit = %job.circuit, reason, "prepared points cannot be checked now");
    sleep(CHECK_PAUSE).await;
}

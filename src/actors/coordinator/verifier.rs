//! The verifier: it checks every proof that another process made, before the proof counts. Pairings
//! keep a CPU core busy for milliseconds, so they run on a bounded thread pool.
//!
//! Proofs for the same key that wait at the same time are checked together, which takes less than
//! half as long for each. No proof waits for others to arrive. But while one thread works for a
//! key, another joins it only for a full batch, so the batches grow with the load. Each proof has
//! its own answer, whatever the results of the others.
//!
//! The proofs of workers and those that each tenant sends take turns. Tenants bypass the mailbox,
//! so they cannot fill it.

use crate::runtime::{
    Address, Ask, AskError, Cache, CpuPool, JobError, QuotaOwner, ReplyTo, Supervised,
    SupervisorHandle, Thread,
};
use actix::{Actor, Context, Handler, Message};
use metrics::{Counter, Histogram};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{Digest, Policy};
use zkpnet_proof::{Bytes32, VerifyError, VerifyingKey};

/// How long a check may take, including its time in the queue.
const CHECK_LIMIT: Duration = Duration::from_secs(20);
/// How many prepared keys are kept: those of all users' circuits, and of the built-in ones. With
/// fewer, tenants that take turns would each find theirs gone, which triples the cost of a check.
/// Each takes about a hundred kilobytes for a key of one or two inputs, and at most 260.
const PREPARED_KEYS_MAX: u64 = Policy::USER_CIRCUITS_MAX as u64 + 64;
/// The most proofs that are checked together. Beyond this a proof gains little, and the first waits
/// for the last.
const BATCH_MAX: usize = 32;

#[derive(Clone, Debug, Message)]
#[rtype(result = "Result<Verdict, CheckError>")]
pub struct CheckProof {
    /// The digest of the verifying key.
    pub key: Digest,
    pub key_bytes: Vec<u8>,
    /// The proof's compressed encoding.
    pub proof: Vec<u8>,
    pub public_inputs: Vec<Bytes32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub is_valid: bool,
    /// How long the check took. In a batch, this is the proof's share.
    pub took: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckError {
    /// The proof or its inputs are not encoded correctly.
    #[error(transparent)]
    Refused(#[from] VerifyError),
    /// The pool is overloaded, or the check panicked.
    #[error(transparent)]
    Job(#[from] JobError),
    /// The actor did not accept the request or did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

#[derive(Clone)]
pub struct VerifierHandle(Address<Verifier>, Checks);

impl VerifierHandle {
    pub async fn check(&self, request: CheckProof) -> Result<Verdict, CheckError> {
        self.0.ask(request, CHECK_LIMIT).await?
    }

    /// Like [`Self::check`], within a party's share of the threads.
    pub(crate) async fn check_for(
        &self,
        quota_owner: QuotaOwner,
        request: CheckProof,
    ) -> Result<Verdict, CheckError> {
        let (reply, response) = ReplyTo::channel();
        self.1.queue(quota_owner, Pending { request, reply });
        let response = tokio::time::timeout(CHECK_LIMIT, response).await;
        response.ok().and_then(Result::ok).ok_or(AskError::NoReply(Verifier::NAME))?
    }
}

/// A proof that waits for a thread.
struct Pending {
    request: CheckProof,
    reply: ReplyTo<Result<Verdict, CheckError>>,
}

/// The proofs that can be checked together: those of one party for one key.
type Group = (QuotaOwner, Digest);

#[derive(Default)]
struct Waiting(BTreeMap<Group, Queue>);

/// The waiting proofs of a group, the oldest first. Each has a job in the pool's queue, which
/// bounds them. A job that takes no batch leaves its proof to a thread that works for the group
/// already. A batch leaves jobs over, which later proofs use. Otherwise they would fill the queue.
#[derive(Default)]
struct Queue {
    proofs: VecDeque<Pending>,
    threads: usize,
    /// The jobs in the pool's queue.
    jobs: usize,
}

impl Waiting {
    fn push(&mut self, quota_owner: QuotaOwner, pending: Pending) {
        self.0.entry((quota_owner, pending.request.key)).or_default().proofs.push_back(pending);
    }

    fn has_spare_job(&self, group: Group) -> bool {
        self.0.get(&group).is_some_and(|queue| queue.jobs > queue.proofs.len())
    }

    fn add_job(&mut self, group: Group) {
        self.0.entry(group).or_default().jobs += 1;
    }

    fn start_job(&mut self, group: Group) {
        let Some(queue) = self.0.get_mut(&group) else { return };
        queue.jobs -= 1;
        if queue.jobs == 0 && queue.threads == 0 && queue.proofs.is_empty() {
            self.0.remove(&group);
        }
    }

    /// A thread that gets a batch must call [`Self::end`].
    fn take(&mut self, group: Group) -> Option<Vec<Pending>> {
        let queue = self.0.get_mut(&group)?;
        if queue.proofs.len() < if queue.threads == 0 { 1 } else { BATCH_MAX } {
            return None;
        }
        queue.threads += 1;
        Some(queue.proofs.drain(..queue.proofs.len().min(BATCH_MAX)).collect())
    }

    /// Returns whether proofs are left that no thread works for.
    fn end(&mut self, group: Group) -> bool {
        let Some(queue) = self.0.get_mut(&group) else { return false };
        queue.threads -= 1;
        let is_idle = queue.threads == 0;
        let is_empty = queue.proofs.is_empty();
        if is_idle && is_empty && queue.jobs == 0 {
            self.0.remove(&group);
        }
        is_idle && !is_empty
    }
}

struct Meters {
    valid: Counter,
    invalid: Counter,
    malformed: Counter,
    not_checked: Counter,
    seconds: Histogram,
}

impl Meters {
    fn new() -> Self {
        let counter = |verdict| table::VERIFIER_CHECKS.counter(&[verdict]);
        Self {
            valid: counter("valid"),
            invalid: counter("invalid"),
            malformed: counter("malformed"),
            not_checked: counter("not_checked"),
            seconds: table::VERIFIER_DURATION.histogram(&[]),
        }
    }

    fn count(&self, verdict: &Result<bool, VerifyError>, took: Duration) {
        self.seconds.record(took);
        let counter = match verdict {
            Ok(true) => &self.valid,
            Ok(false) => &self.invalid,
            Err(_) => &self.malformed,
        };
        counter.increment(1);
    }
}

/// The threads and what they work with. Clones share them.
#[derive(Clone)]
struct Checks {
    pool: CpuPool,
    meters: Arc<Meters>,
    prepared: Arc<Cache<Digest, Arc<VerifyingKey>>>,
    waiting: Arc<Mutex<Waiting>>,
}

pub struct Verifier(Checks);

impl Verifier {
    pub async fn launch(supervisor: &SupervisorHandle, pool: CpuPool) -> VerifierHandle {
        let meters = Arc::new(Meters::new());
        let prepared = Arc::new(Cache::new(PREPARED_KEYS_MAX));
        let checks = Checks { pool, meters, prepared, waiting: Arc::default() };
        let own = checks.clone();
        VerifierHandle(supervisor.supervise(move || Self(own.clone())).await, checks)
    }
}

impl Supervised for Verifier {
    const NAME: &'static str = "verifier";
    const MAILBOX_CAPACITY: usize = 1024;
    const THREAD: Thread = Thread::Shared;
}

impl Actor for Verifier {
    type Context = Context<Self>;
}

impl Handler<Ask<CheckProof>> for Verifier {
    type Result = ();

    fn handle(&mut self, ask: Ask<CheckProof>, _: &mut Self::Context) {
        self.0.queue(QuotaOwner::Node, Pending { request: ask.message, reply: ask.reply });
    }
}

impl Checks {
    fn queue(&self, quota_owner: QuotaOwner, pending: Pending) {
        let checks = self.clone();
        let key = pending.request.key;
        // The lock is held until the proof is queued, because the job looks for it there.
        let mut waiting = self.waiting.lock();
        if waiting.has_spare_job((quota_owner, key)) {
            return waiting.push(quota_owner, pending);
        }
        let job = move || {
            checks.waiting.lock().start_job((quota_owner, key));
            checks.check(quota_owner, key);
        };
        match self.pool.acting_for(quota_owner).queue(job) {
            Ok(()) => {
                waiting.add_job((quota_owner, key));
                waiting.push(quota_owner, pending);
            }
            Err(error) => {
                drop(waiting);
                self.meters.not_checked.increment(1);
                pending.reply.send(Err(error.into()));
            }
        }
    }

    /// Checks waiting proofs of a party for one key. If that panics, their callers see that no
    /// answer comes.
    fn check(&self, quota_owner: QuotaOwner, key: Digest) {
        loop {
            let Some(batch) = self.waiting.lock().take((quota_owner, key)) else { return };
            drop(catch_unwind(AssertUnwindSafe(|| self.answer(quota_owner, key, batch))));
            let checks = self.clone();
            let pool = self.pool.acting_for(quota_owner);
            // Other keys get their turn before the rest, unless there is no room for its job.
            let has_rest = self.waiting.lock().end((quota_owner, key));
            if !has_rest || pool.queue(move || checks.check(quota_owner, key)).is_ok() {
                return;
            }
        }
    }

    fn answer(&self, quota_owner: QuotaOwner, key: Digest, mut batch: Vec<Pending>) {
        batch.retain(|pending| pending.reply.is_awaited());
        let began = Instant::now();
        let Some(first) = batch.first() else { return };
        let prepare = || VerifyingKey::from_ledger(&first.request.key_bytes).map(Arc::new);
        let verdicts = match self.prepared.get_or_make(key, quota_owner, prepare) {
            Ok(key) => check_with(&key, &batch),
            Err(error) => vec![Err(error); batch.len()],
        };
        let took = began.elapsed() / u32::try_from(batch.len()).unwrap_or(u32::MAX);
        for (pending, verdict) in batch.into_iter().zip(verdicts) {
            self.meters.count(&verdict, took);
            let verdict = verdict.map(|is_valid| Verdict { is_valid, took });
            pending.reply.send(verdict.map_err(CheckError::from));
        }
    }
}

fn check_with(key: &VerifyingKey, batch: &[Pending]) -> Vec<Result<bool, VerifyError>> {
    let requests = batch.iter().map(|pending| &pending.request);
    let claims: Vec<(&[u8], &[Bytes32])> =
        requests.map(|request| (&*request.proof, &*request.public_inputs)).collect();
    key.verify_batch(&claims)
}

#[cfg(test)]
mod tests;

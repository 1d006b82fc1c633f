//! The verifier: it checks every proof that another process made, before the proof counts. Pairings
//! keep a CPU core busy for milliseconds, so they run on a bounded thread pool.
//!
//! Proofs for the same key that wait at the same time are checked together, which takes less than
//! half as long for each. No proof waits for others to arrive: a free thread takes what is there.
//! Each proof still has its own job in the pool's queue and its own answer, whatever the results of
//! the others.

use super::runtime::{
    Address, Ask, AskError, CpuPool, GuardianHandle, JobError, ReplyTo, Supervised, Thread,
};
use crate::common::lock;
use crate::ledger::Digest;
use crate::proof::{AnyVerifyingKey, Bytes32, VerifyError};
use crate::telemetry::table;
use actix::{Actor, Context, Handler, Message};
use metrics::{Counter, Histogram};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// How long a check may take, including its time in the queue.
const CHECK_LIMIT: Duration = Duration::from_secs(20);
/// How many prepared keys are kept. Each takes about a hundred kilobytes for a key of one or two
/// inputs, and at most 260.
const PREPARED_KEYS_MAX: usize = 256;
/// The most proofs that are checked together. Beyond this a proof gains little, and the first waits
/// for the last.
const BATCH_MAX: usize = 64;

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

/// The proof or its inputs are not encoded correctly, so the proof is neither valid nor invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VerifyRefused {
    #[error("{0}")]
    Format(#[from] crate::proof::groth16::ProofFormatError),
    /// A point or a public input is invalid.
    #[error("{0}")]
    Encoding(#[from] VerifyError),
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckError {
    /// The proof or its inputs are not encoded correctly.
    #[error(transparent)]
    Refused(#[from] VerifyRefused),
    /// The pool is overloaded, or the check panicked.
    #[error(transparent)]
    Job(#[from] JobError),
    /// The actor did not accept the request or did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

#[derive(Clone)]
pub struct VerifierHandle(Address<Verifier>);

impl VerifierHandle {
    pub async fn check(&self, request: CheckProof) -> Result<Verdict, CheckError> {
        self.0.ask(request, CHECK_LIMIT).await?
    }
}

type PreparedKeys = Arc<Mutex<BTreeMap<Digest, Arc<AnyVerifyingKey>>>>;

/// A proof that waits for a thread.
struct Pending {
    number: u64,
    request: CheckProof,
    reply: ReplyTo<Result<Verdict, CheckError>>,
}

/// The waiting proofs by key, the oldest first. Each has a job in the pool's queue. The first job
/// that runs takes its share of the proofs, and a job that finds none has nothing to do.
#[derive(Default)]
struct Waiting {
    last: u64,
    of_key: BTreeMap<Digest, VecDeque<Pending>>,
}

impl Waiting {
    /// Returns a number with which the proof can be withdrawn.
    fn push(&mut self, request: CheckProof, reply: ReplyTo<Result<Verdict, CheckError>>) -> u64 {
        self.last += 1;
        let number = self.last;
        self.of_key.entry(request.key).or_default().push_back(Pending { number, request, reply });
        number
    }

    /// Takes the share of one of `threads` threads, so that the others have work, too.
    fn take(&mut self, key: Digest, threads: usize) -> Vec<Pending> {
        let Some(of_key) = self.of_key.get_mut(&key) else { return Vec::new() };
        let share = of_key.len().div_ceil(threads.max(1)).min(BATCH_MAX);
        let taken = of_key.drain(..share).collect();
        if of_key.is_empty() {
            self.of_key.remove(&key);
        }
        taken
    }

    fn withdraw(&mut self, key: Digest, number: u64) -> Option<Pending> {
        let of_key = self.of_key.get_mut(&key)?;
        let place = of_key.iter().position(|pending| pending.number == number)?;
        let withdrawn = of_key.remove(place);
        if of_key.is_empty() {
            self.of_key.remove(&key);
        }
        withdrawn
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

    fn count(&self, verdict: &Result<bool, VerifyRefused>, took: Duration) {
        self.seconds.record(took);
        let counter = match verdict {
            Ok(true) => &self.valid,
            Ok(false) => &self.invalid,
            Err(_) => &self.malformed,
        };
        counter.increment(1);
    }
}

pub struct Verifier {
    pool: CpuPool,
    meters: Arc<Meters>,
    prepared: PreparedKeys,
    waiting: Arc<Mutex<Waiting>>,
}

impl Verifier {
    pub async fn launch(guardian: &GuardianHandle, pool: CpuPool) -> VerifierHandle {
        let prepared = PreparedKeys::default();
        let waiting = Arc::<Mutex<Waiting>>::default();
        let meters = Arc::new(Meters::new());
        let factory = move || Self {
            pool: pool.clone(),
            meters: Arc::clone(&meters),
            prepared: Arc::clone(&prepared),
            waiting: Arc::clone(&waiting),
        };
        VerifierHandle(guardian.supervise(factory).await)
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
        let (pool, prepared, waiting) =
            (self.pool.clone(), Arc::clone(&self.prepared), Arc::clone(&self.waiting));
        let meters = Arc::clone(&self.meters);
        let Ask { message, reply } = ask;
        let (key, threads) = (message.key, pool.threads());
        let number = lock(&waiting).push(message, reply);
        actix_rt::spawn(async move {
            let (queue, own_meters) = (Arc::clone(&waiting), Arc::clone(&meters));
            let check = move || {
                let batch = lock(&queue).take(key, threads);
                check(&prepared, batch, &own_meters);
            };
            if let Err(error) = pool.run(check).await {
                // If no other job has taken this proof, no job will. If a job panicked while it was
                // checking this proof, the proof is lost, and the caller sees that no answer comes.
                if let Some(Pending { reply, .. }) = lock(&waiting).withdraw(key, number) {
                    meters.not_checked.increment(1);
                    reply.send(Err(error.into()));
                }
            }
        });
    }
}

/// Checks proofs for one key, and answers each of them.
fn check(prepared: &PreparedKeys, batch: Vec<Pending>, meters: &Meters) {
    let began = Instant::now();
    let Some(first) = batch.first() else { return };
    let verdicts = match prepare(prepared, &first.request) {
        Ok(key) => check_with(&key, &batch),
        Err(refused) => batch.iter().map(|_| Err(refused.clone())).collect(),
    };
    let took = began.elapsed() / u32::try_from(batch.len()).unwrap_or(u32::MAX);
    for (pending, verdict) in batch.into_iter().zip(verdicts) {
        meters.count(&verdict, took);
        pending
            .reply
            .send(verdict.map(|is_valid| Verdict { is_valid, took }).map_err(CheckError::from));
    }
}

fn check_with(key: &AnyVerifyingKey, batch: &[Pending]) -> Vec<Result<bool, VerifyRefused>> {
    let requests = batch.iter().map(|pending| &pending.request);
    let claims: Vec<(&[u8], &[Bytes32])> =
        requests.map(|request| (&*request.proof, &*request.public_inputs)).collect();
    key.verify_batch(&claims).into_iter().map(|verdict| Ok(verdict?)).collect()
}

fn prepare(
    prepared: &PreparedKeys,
    request: &CheckProof,
) -> Result<Arc<AnyVerifyingKey>, VerifyRefused> {
    if let Some(key) = lock(prepared).get(&request.key) {
        return Ok(Arc::clone(key));
    }
    let key = Arc::new(AnyVerifyingKey::of_ledger(&request.key_bytes).map_err(VerifyError::from)?);
    let mut keys = lock(prepared);
    if keys.len() >= PREPARED_KEYS_MAX {
        keys.pop_first();
    }
    keys.insert(request.key, Arc::clone(&key));
    Ok(key)
}

#[cfg(test)]
#[path = "verifier_tests.rs"]
mod tests;

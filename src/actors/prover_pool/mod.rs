//! The prover pool: threads that make proofs. It knows neither tasks nor leases. The worker's
//! session gives it a circuit, a key and a witness, and gets a proof or the reason why there is
//! none.

mod groth16;
pub(super) mod self_test;
mod users;

pub use groth16::Groth16Prover;
pub use self_test::SelfTestProof;
pub use users::KeySource;

use super::runtime::{
    Address, Ask, AskError, CpuPool, GuardianHandle, JobError, Supervised, Thread,
};
use crate::common::lock;
use crate::ledger::{CircuitId, Digest, FailureCause, FailureKind};
use crate::proof::{
    CheckedProof, CircuitInput, MemoryBound, PhaseTimes, ProofBytes, Stop, catalog, wipe_stack,
};
use crate::telemetry::table;
use actix::{Actor, Context, Handler, Message};
use metrics::Gauge;
use rayon::{ThreadPool, ThreadPoolBuildError, ThreadPoolBuilder};
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};
use zkpnet_circom::Curve;

/// How long a proof may take, including its time in the queue. This is far more than the deepest
/// circuit takes.
const PROVE_LIMIT: Duration = Duration::from_secs(3600);

#[derive(Debug, Message)]
#[rtype(result = "Result<Proven, NoProof>")]
pub struct Prove {
    pub circuit: CircuitId,
    /// The digest of the proving key.
    pub proving_key: Digest,
    /// The witness.
    pub input: CircuitInput,
    /// Stopped when the proof is not wanted any more.
    pub stop: Stop,
}

#[derive(Clone, Debug)]
pub struct Proven {
    pub proof: Made,
    pub took: Duration,
}

/// A proof that may have been verified.
#[derive(Clone, Debug)]
pub enum Made {
    /// This process has verified the proof.
    Checked(CheckedProof),
    /// The proof is not verified.
    Unchecked(ProofBytes),
    /// A proof of a user's circuit, followed by its public signals.
    OfUserCircuit(Vec<u8>),
}

impl Made {
    /// The proof's compressed encoding.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::Checked(proof) => proof.proof().as_bytes(),
            Self::Unchecked(proof) => proof.as_bytes(),
            Self::OfUserCircuit(proof) => proof,
        }
    }

    /// The verified proof, if it is one.
    #[must_use]
    pub fn checked(self) -> Option<CheckedProof> {
        match self {
            Self::Checked(proof) => Some(proof),
            Self::Unchecked(_) | Self::OfUserCircuit(_) => None,
        }
    }
}

/// Why there is no proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoProof {
    /// The attempt failed.
    Failed(FailureCause),
    /// The attempt was not begun. The reason concerns this worker and not the task: no room, no
    /// key.
    NotTried(String),
    /// The proof was not wanted any more.
    Stopped,
}

/// Makes proofs. The real implementation is [`Groth16Prover`]. Tests use their own.
pub trait ProofMaker: Send + Sync + 'static {
    /// Makes a proof. Blocks.
    ///
    /// # Errors
    /// The cause must not contain anything of the input.
    fn make(&self, request: &Prove) -> Result<Made, FailureCause>;

    /// The circuits whose key is in memory.
    fn held_keys(&self) -> BTreeSet<CircuitId>;

    /// The circuit as a metric's label. This is called after [`Self::make`], which may find out
    /// more about the circuit.
    fn label(&self, request: &Prove) -> &'static str {
        circuit_label(&request.circuit)
    }

    /// Makes the proofs of a self-test for this challenge. The list is empty if that fails, and
    /// `None` if there is no such test. Blocks.
    fn self_test(&self, _challenge: u64) -> Option<Vec<SelfTestProof>> {
        None
    }
}

#[derive(Message)]
#[rtype(result = "Option<Vec<SelfTestProof>>")]
struct TestSelf(u64);

#[derive(Clone)]
pub struct ProverPoolHandle {
    address: Address<ProverPool>,
    slots: usize,
    maker: Arc<dyn ProofMaker>,
}

impl ProverPoolHandle {
    pub async fn prove(&self, request: Prove) -> Result<Proven, NoProof> {
        self.address.ask(request, PROVE_LIMIT).await.unwrap_or_else(|error| {
            Err(match error {
                AskError::Full(_) | AskError::Stopped(_) => NoProof::NotTried(error.to_string()),
                AskError::NoReply(_) => {
                    NoProof::Failed(FailureCause::new(FailureKind::ProverError, &error.to_string()))
                }
            })
        })
    }

    /// See [`ProofMaker::self_test`]. `None` also if the pool has no room for it.
    pub(super) async fn self_test(&self, challenge: u64) -> Option<Vec<SelfTestProof>> {
        self.address.ask(TestSelf(challenge), PROVE_LIMIT).await.ok()?
    }

    /// How many proofs are made at once.
    #[must_use]
    pub const fn slots(&self) -> usize {
        self.slots
    }

    /// The circuits whose key is in memory.
    #[must_use]
    pub fn held_keys(&self) -> BTreeSet<CircuitId> {
        self.maker.held_keys()
    }
}

pub struct ProverPool {
    pool: CpuPool,
    maker: Arc<dyn ProofMaker>,
    running: Gauge,
}

impl ProverPool {
    /// Starts the actor with a pool of threads. Each thread handles one proof at a time.
    pub async fn launch(
        guardian: &GuardianHandle,
        pool: CpuPool,
        maker: Arc<dyn ProofMaker>,
    ) -> ProverPoolHandle {
        let slots = pool.threads();
        let factory_maker = Arc::clone(&maker);
        let running = table::PROVER_RUNNING.gauge(&[]);
        let factory = move || Self {
            pool: pool.clone(),
            maker: Arc::clone(&factory_maker),
            running: running.clone(),
        };
        ProverPoolHandle { address: guardian.supervise(factory).await, slots, maker }
    }
}

impl Supervised for ProverPool {
    const NAME: &'static str = "prover pool";
    const MAILBOX_CAPACITY: usize = 256;
    const THREAD: Thread = Thread::Shared;
}

impl Actor for ProverPool {
    type Context = Context<Self>;
}

impl Handler<Ask<Prove>> for ProverPool {
    type Result = ();

    fn handle(&mut self, ask: Ask<Prove>, _: &mut Self::Context) {
        let (pool, maker, running) =
            (self.pool.clone(), Arc::clone(&self.maker), self.running.clone());
        actix_rt::spawn(async move {
            let Ask { message, reply } = ask;
            let stop = message.stop.clone();
            let circuit = circuit_label(&message.circuit);
            let job = move || {
                let began = Instant::now();
                let _running = Running::enter(&running);
                let made = maker.make(&message);
                let took = began.elapsed();
                (maker.label(&message), made.map(|proof| Proven { proof, took }))
            };
            let (circuit, made) = match pool.run(job).await {
                Ok((circuit, made)) => (circuit, Ok(made)),
                Err(error) => (circuit, Err(error)),
            };
            let result = match made {
                Ok(Ok(proven)) => Ok(proven),
                Ok(Err(_)) if stop.is_stopped() => Err(NoProof::Stopped),
                // A missing key is a matter for the worker's operator. The task waits for a worker
                // that has the key.
                Ok(Err(cause)) if cause.kind == FailureKind::KeyUnavailable => {
                    Err(NoProof::NotTried(cause.message().to_owned()))
                }
                Ok(Err(cause)) => Err(NoProof::Failed(cause)),
                Err(error @ JobError::Panicked(_)) => Err(NoProof::Failed(FailureCause::new(
                    FailureKind::ProverPanicked,
                    &error.to_string(),
                ))),
                Err(error) => Err(NoProof::NotTried(error.to_string())),
            };
            record_outcome(circuit, result.as_ref().map(|proven| proven.took));
            reply.send(result);
        });
    }
}

impl Handler<Ask<TestSelf>> for ProverPool {
    type Result = ();

    fn handle(&mut self, ask: Ask<TestSelf>, _: &mut Self::Context) {
        let (pool, maker) = (self.pool.clone(), Arc::clone(&self.maker));
        let Ask { message: TestSelf(challenge), reply } = ask;
        actix_rt::spawn(async move {
            reply.send(match pool.run(move || maker.self_test(challenge)).await {
                Ok(proofs) => proofs,
                Err(JobError::Panicked(_)) => Some(Vec::new()),
                Err(_) => None,
            });
        });
    }
}

/// The circuit as a metric's label. It is always a name of the catalog, because an order may name
/// anything.
fn circuit_label(circuit: &CircuitId) -> &'static str {
    if circuit.is_users() {
        return USER_CIRCUIT;
    }
    catalog::find(circuit.as_str()).map_or("unknown", |spec| spec.name)
}

/// Stands for the circuits that users added, whose number has no small bound, if the curve is not
/// known.
const USER_CIRCUIT: &str = "user-circuit";

/// Stands for the circuits that users added on this curve.
const fn label_of_curve(curve: Curve) -> &'static str {
    match curve {
        Curve::Bls12_381 => "user-circuit-bls12-381",
        Curve::Bn254 => "user-circuit-bn254",
    }
}

fn record_phases(circuit: &'static str, wait: Duration, times: &PhaseTimes, check: Duration) {
    let sums = times.msm_a + times.msm_b + times.msm_c;
    let phases = [
        ("wait", wait),
        ("synthesis", times.synthesis),
        ("products", times.products),
        ("fft", times.fft),
        ("msm", sums),
        ("check", check),
    ];
    for (phase, took) in phases {
        table::PROVER_PHASE_DURATION.histogram(&[circuit, phase]).record(took);
    }
}

/// Records the outcome of an order, and how long a finished proof took.
fn record_outcome(circuit: &'static str, result: Result<Duration, &NoProof>) {
    let outcome = match result {
        Ok(took) => {
            table::PROVER_DURATION.histogram(&[circuit]).record(took);
            "proved"
        }
        Err(NoProof::Failed(_)) => "failed",
        Err(NoProof::NotTried(_)) => "not_tried",
        Err(NoProof::Stopped) => "stopped",
    };
    table::PROVER_PROOFS.counter(&[circuit, outcome]).increment(1);
}

/// Counts a proof while it is being made. The count is correct even if that panics.
struct Running(Gauge);

impl Running {
    fn enter(gauge: &Gauge) -> Self {
        gauge.increment(1.0);
        Self(gauge.clone())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.decrement(1.0);
    }
}

// Divides threads and memory among proofs.
//
// Proofs are served in the order of their arrival. A proof that is alone gets all threads and is
// done soonest. If others wait, the free threads are divided among them, down to one each. Proofs
// on a single thread lose no time on coordination.
//
// A proof that had to wait also leaves a share for the next one, even if that has not arrived yet.
// A busy worker gets its next order only when a proof has ended. Without this rule it would always
// make one proof after the other, each on all threads.
//
// A proof begins only when the memory that it may need is free. Ten large proofs thus wait for
// each other, and the system does not kill the process. Each thread needs some of the memory, so
// with little memory a proof gets few threads. A thread is never assigned twice. A proof that is
// not wanted any more leaves the queue, whatever its position.

/// How many idle threads are kept, in pools of all sizes, for each thread that may prove. This is
/// enough to alternate between one proof on all threads and one proof on each thread.
const IDLE_THREADS_PER_THREAD: usize = 2;

/// How often a waiting proof checks whether it is still wanted.
const STOP_CHECK: Duration = Duration::from_millis(50);
/// After this time background work lends its thread to a waiting proof. This is about as long as a
/// proof takes.
const IDLE_TURN: Duration = Duration::from_millis(100);

/// The limits for all proofs together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The number of threads. 0 counts as 1.
    pub threads: usize,
    /// Bytes of memory, not counting the keys. A proof that needs more than this runs alone.
    pub memory_bytes_max: u64,
}

struct Shares {
    limits: Limits,
    state: Mutex<State>,
    changed: Condvar,
    /// Unused thread pools of any size. Keeping them costs less than starting threads for each
    /// proof.
    idle: Mutex<Vec<Arc<ThreadPool>>>,
}

#[derive(Default)]
struct State {
    threads_used: usize,
    bytes_used: u64,
    next_ticket: u64,
    /// The tickets that wait. The first one is next.
    waiting: VecDeque<u64>,
}

/// Threads and memory for one proof. They are released on drop.
struct Share<'a> {
    shares: &'a Shares,
    pool: Arc<ThreadPool>,
    grant: Grant,
}

#[derive(Debug)]
enum NoShare {
    /// The proof is not wanted any more.
    Stopped,
    /// The system could not start more threads.
    Threads(ThreadPoolBuildError),
}

/// A thread for background work. It is released on drop.
struct IdleShare<'a> {
    share: Share<'a>,
    /// Since when the background work has had the thread.
    since: Mutex<Instant>,
}

/// What was taken from the state. [`Shares::give_back`] returns it.
struct Grant {
    threads: usize,
    bytes: u64,
}

impl Shares {
    fn new(limits: Limits) -> Self {
        let limits = Limits { threads: limits.threads.max(1), ..limits };
        Self { limits, state: Mutex::default(), changed: Condvar::new(), idle: Mutex::default() }
    }

    /// Waits until it is this proof's turn, and threads and memory are free. Blocks.
    fn take(&self, bound: MemoryBound, stop: &Stop) -> Result<Share<'_>, NoShare> {
        let grant = self.wait_for(bound, stop).ok_or(NoShare::Stopped)?;
        self.share(grant)
    }

    fn share(&self, grant: Grant) -> Result<Share<'_>, NoShare> {
        match self.pool(grant.threads) {
            Ok(pool) => Ok(Share { shares: self, pool, grant }),
            Err(error) => {
                self.give_back(&grant);
                Err(NoShare::Threads(error))
            }
        }
    }

    /// Waits until no proof waits and a thread is free, and takes that thread. Blocks.
    fn take_idle(&self) -> Result<IdleShare<'_>, NoShare> {
        self.wait_until_idle();
        let share = self.share(Grant { threads: 1, bytes: 0 })?;
        Ok(IdleShare { share, since: Mutex::new(Instant::now()) })
    }

    fn wait_until_idle(&self) {
        let is_busy = |state: &mut State| {
            !state.waiting.is_empty() || state.threads_used == self.limits.threads
        };
        let state = self.changed.wait_while(lock(&self.state), is_busy);
        state.unwrap_or_else(PoisonError::into_inner).threads_used += 1;
    }

    /// Returns `None` if the proof is not wanted any more.
    fn wait_for(&self, bound: MemoryBound, stop: &Stop) -> Option<Grant> {
        let bytes_max = self.limits.memory_bytes_max;
        let least = bound.on(1).min(bytes_max);
        let mut state = lock(&self.state);
        let ticket = state.next_ticket;
        state.next_ticket += 1;
        state.waiting.push_back(ticket);
        let must_wait = |state: &State| {
            let fits = state.bytes_used.saturating_add(least) <= bytes_max;
            state.waiting.front() != Some(&ticket)
                || state.threads_used == self.limits.threads
                || !fits
        };
        let had_to_wait = must_wait(&state);
        while must_wait(&state) && !stop.is_stopped() {
            let woken = self.changed.wait_timeout(state, STOP_CHECK);
            state = woken.unwrap_or_else(PoisonError::into_inner).0;
        }
        if stop.is_stopped() {
            state.waiting.retain(|waiting| *waiting != ticket);
            drop(state);
            // The next proof in the queue may be the first one now.
            self.changed.notify_all();
            return None;
        }
        let expected = usize::from(had_to_wait);
        // Waiting proofs for which there is no memory beside this one leave their threads to it.
        let beside = usize::try_from((bytes_max - state.bytes_used) / least.max(1))
            .unwrap_or(usize::MAX)
            .max(1);
        let proofs = (state.waiting.len() + expected).min(beside);
        let threads = threads_for(self.limits.threads - state.threads_used, proofs);
        let fits =
            |threads: &usize| state.bytes_used.saturating_add(bound.on(*threads)) <= bytes_max;
        // A proof that exceeds the limit in any case runs alone. Fewer threads would only make it
        // slower.
        let is_too_large = bound.on(1) > bytes_max;
        let threads =
            if is_too_large { threads } else { (1..=threads).rev().find(fits).unwrap_or(1) };
        let bytes = bound.on(threads).min(bytes_max);
        state.waiting.pop_front();
        state.threads_used += threads;
        state.bytes_used += bytes;
        drop(state);
        self.changed.notify_all();
        Some(Grant { threads, bytes })
    }

    fn give_back(&self, grant: &Grant) {
        let mut state = lock(&self.state);
        state.threads_used -= grant.threads;
        state.bytes_used -= grant.bytes;
        drop(state);
        self.changed.notify_all();
    }

    /// A thread pool of this size: an idle one, or a new one. There are never more pools of one
    /// size than concurrent proofs, and only some are kept.
    fn pool(&self, threads: usize) -> Result<Arc<ThreadPool>, ThreadPoolBuildError> {
        let mut idle = lock(&self.idle);
        if let Some(found) = idle.iter().position(|pool| pool.current_num_threads() == threads) {
            return Ok(idle.swap_remove(found));
        }
        drop(idle);
        let name = move |number| format!("proof-{threads}-{number}");
        ThreadPoolBuilder::new().num_threads(threads).thread_name(name).build().map(Arc::new)
    }
}

/// How many of `free` threads the first of `proofs` proofs gets.
fn threads_for(free: usize, proofs: usize) -> usize {
    (free / proofs.max(1)).max(1)
}

impl Share<'_> {
    /// Runs `work` on the share's threads and waits for it. If the work panics, this panics.
    fn run<R: Send>(&self, work: impl FnOnce() -> R + Send) -> R {
        let result = self.pool.install(work);
        self.pool.broadcast(|_| wipe_stack());
        result
    }

    #[cfg(test)]
    fn threads(&self) -> usize {
        self.grant.threads
    }
}

impl IdleShare<'_> {
    /// Runs `work` on the thread and waits for it, like [`Share::run`]. The work should call the
    /// function that it is given every few milliseconds. If a proof waits then, and the work has
    /// had the thread for long enough, the proof gets the thread first.
    fn run<R: Send>(&self, work: impl FnOnce(&(dyn Fn() + Sync)) -> R + Send) -> R {
        self.share.run(|| work(&|| self.pause()))
    }

    fn pause(&self) {
        let mut since = lock(&self.since);
        let shares = self.share.shares;
        if since.elapsed() < IDLE_TURN || lock(&shares.state).waiting.is_empty() {
            return;
        }
        shares.give_back(&self.share.grant);
        shares.wait_until_idle();
        *since = Instant::now();
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        let mut idle = lock(&self.shares.idle);
        let kept: usize = idle.iter().map(|pool| pool.current_num_threads()).sum();
        if kept + self.grant.threads <= IDLE_THREADS_PER_THREAD * self.shares.limits.threads {
            idle.push(Arc::clone(&self.pool));
        }
        drop(idle);
        self.shares.give_back(&self.grant);
    }
}

#[cfg(test)]
mod shares_tests;

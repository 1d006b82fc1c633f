//! The prover pool: threads that make proofs. It knows neither tasks nor leases. The worker's
//! session gives it a circuit, a key and a witness, and gets a proof or the reason why there is
//! none.
//!
//! The actor owns the index of the cache and the admission of proofs (`resources.rs`).

mod admission;
mod cache;
mod disk;
mod groth16;
mod installed;
mod preload;
mod progress;
mod resources;
mod self_tester;
mod steps;
mod threads;

pub use admission::Limits;
pub use cache::Held;
pub use disk::{FetchError, KeySource};
pub use groth16::Groth16Prover;
pub use installed::{Binding, Installed};
pub use preload::{CurrentCircuit, Preloader};
pub use progress::Progress;
pub use resources::Resources;
use zkpnet_actors::coordinator::worker_registry::Hints;
use zkpnet_actors::self_test::SelfTestProof;

use actix::{Actor, ActorFuture, AsyncContext, Context, Handler, Message};
use futures_util::FutureExt;
use metrics::Gauge;
use resources::Owned;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::pin::{Pin, pin};
use std::sync::{Arc, OnceLock};
use std::task::{self, Poll};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use zkpnet_actors::runtime::{
    Address, Ask, AskError, CpuPool, JobError, Supervised, SupervisorHandle, Thread,
};
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{CircuitId, Digest, FailureCause, FailureKind, ResourceUsage};
use zkpnet_programs::cpu_time;
use zkpnet_proof::circuit::Witness;
use zkpnet_proof::{CheckedProof, CircuitInput, PhaseTimes, ProofBytes, Stop, catalog};
use zkpnet_raft::GpuFacts;

/// How long a proof may take from its start, or from its last progress if that is measured.
const PROVE_LIMIT: Duration = Duration::from_secs(3600);
/// How long a proof may take with its wait for files, threads and memory. A wait behind many long
/// proofs is no failure, and the leader takes back a task that does not start.
const WAIT_LIMIT: Duration = Duration::from_secs(7 * 24 * 3600);

#[derive(Debug, Message)]
#[rtype(result = "Result<Proven, NoProof>")]
pub struct Prove {
    pub circuit: CircuitId,
    /// The digest of the proving key.
    pub proving_key: Digest,
    /// As in the `Assignment` that the leader sent.
    pub constraints: Option<Digest>,
    pub input: CircuitInput,
    /// What the leader has computed from `input`.
    pub witness: Option<Arc<Witness>>,
    pub hints: Hints,
    /// Stopped when the proof is not wanted any more.
    pub stop: Stop,
}

#[derive(Clone, Debug)]
pub struct Proven {
    pub proof: ProofOutput,
    pub took: Duration,
}

/// How an attempt has ended, and what it has cost.
#[derive(Debug)]
pub struct Attempted {
    pub result: Result<Proven, NoProof>,
    /// `None` if the attempt did not get a thread, or has not left it.
    pub resource_usage: Option<ResourceUsage>,
    /// The CPU time since the start, and so without the load, if the system measures it.
    pub proof_cpu: Option<Duration>,
}

/// The proofs of [`ProofMaker::self_test`], and their CPU time.
pub(super) struct SelfTested {
    pub(super) proofs: Vec<SelfTestProof>,
    pub(super) cpu: Duration,
}

/// What the thread of an attempt has measured.
#[derive(Clone, Copy)]
struct Measured {
    resource_usage: ResourceUsage,
    proof_cpu: Duration,
}

/// Measures an attempt until it is dropped, so that one that panics is measured too.
struct Measuring {
    received: Instant,
    cpu_before_start: Cell<Duration>,
    result: Arc<OnceLock<Measured>>,
}

impl Measuring {
    fn begin(received: Instant, result: Arc<OnceLock<Measured>>) -> Self {
        cpu_time::take();
        steps::begin(received);
        Self { received, cpu_before_start: Cell::default(), result }
    }
}

impl Drop for Measuring {
    fn drop(&mut self) {
        let cpu = cpu_time::take();
        let gpu_us = micros(steps::take_gpu_time());
        let resource_usage =
            ResourceUsage { cpu_us: micros(cpu), gpu_us, steps: steps::end(self.received) };
        let proof_cpu = cpu.saturating_sub(self.cpu_before_start.get());
        self.result.get_or_init(|| Measured { resource_usage, proof_cpu });
    }
}

pub(super) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// A proof that may have been verified.
#[derive(Clone, Debug)]
pub enum ProofOutput {
    /// This process has verified the proof.
    Checked(CheckedProof),
    /// The proof is not verified.
    Unchecked(ProofBytes),
    /// A proof of a user's circuit, followed by its public signals.
    OfUserCircuit(Vec<u8>),
}

impl ProofOutput {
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
    /// Makes a proof. Blocks. Calls `started` when the proof waits for nothing more: its circuit is
    /// loaded, and it has threads and memory.
    ///
    /// # Errors
    /// The cause must not contain anything of the input. Prepared points are never the cause.
    fn make(&self, request: &Prove, started: &dyn Fn()) -> Result<ProofOutput, FailureCause>;

    /// The circuits whose key is in memory.
    fn held_keys(&self) -> BTreeSet<CircuitId>;

    /// The cards on which it proves.
    fn gpus(&self) -> Vec<GpuFacts> {
        Vec::new()
    }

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

    /// The cache and the admission, which the pool's actor takes over.
    fn resources(&self) -> Option<Resources> {
        None
    }
}

#[derive(Message)]
#[rtype(result = "Result<Proven, NoProof>")]
struct MakeProof {
    request: Prove,
    started: Arc<Notify>,
    received: Instant,
    measured: Arc<OnceLock<Measured>>,
    progress: Progress,
}

#[derive(Message)]
#[rtype(result = "Option<SelfTested>")]
struct TestSelf(u64);

#[derive(Clone)]
pub struct ProverPoolHandle {
    address: Address<ProverPool>,
    slots: usize,
    maker: Arc<dyn ProofMaker>,
}

impl ProverPoolHandle {
    /// Calls `on_start` if the proof starts, before it returns. `received` is when the worker got
    /// the order.
    pub async fn prove(
        &self,
        request: Prove,
        received: Instant,
        progress: &Progress,
        on_start: impl FnOnce(),
    ) -> Attempted {
        let started = Arc::new(Notify::new());
        let measured = Arc::new(OnceLock::new());
        let message = MakeProof {
            request,
            started: Arc::clone(&started),
            received,
            measured: Arc::clone(&measured),
            progress: progress.clone(),
        };
        let mut response = pin!(self.address.ask(message, WAIT_LIMIT));
        let early = tokio::select! {
            biased;
            () = started.notified() => None,
            response = &mut response => Some(response),
        };
        // A quick proof may start and end between the two checks above.
        if early.is_none() || started.notified().now_or_never().is_some() {
            on_start();
        }
        let began = Instant::now();
        let mut answer_so_far = early;
        while answer_so_far.is_none()
            && let Some(left) = PROVE_LIMIT.checked_sub(progress.idle().min(began.elapsed()))
        {
            answer_so_far = tokio::time::timeout(left, &mut response).await.ok();
        }
        let response = answer_so_far.unwrap_or(Err(AskError::NoReply(ProverPool::NAME)));
        let result = response.unwrap_or_else(|error| {
            Err(match error {
                AskError::Full(_) | AskError::Stopped(_) => NoProof::NotTried(error.to_string()),
                AskError::NoReply(_) => {
                    NoProof::Failed(FailureCause::new(FailureKind::ProverError, &error.to_string()))
                }
            })
        });
        let measured = measured.get();
        let proof_cpu = measured.map(|measured| measured.proof_cpu).filter(|cpu| !cpu.is_zero());
        Attempted {
            result,
            resource_usage: measured.map(|measured| measured.resource_usage),
            proof_cpu,
        }
    }

    /// See [`ProofMaker::self_test`]. `None` also if the pool has no room for it.
    pub(super) async fn self_test(&self, challenge: u64) -> Option<SelfTested> {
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

    #[must_use]
    pub fn gpus(&self) -> Vec<GpuFacts> {
        self.maker.gpus()
    }
}

pub struct ProverPool {
    pool: CpuPool,
    maker: Arc<dyn ProofMaker>,
    running: Gauge,
    /// `None` for a prover that has none.
    resources: Option<Owned>,
}

impl ProverPool {
    /// Starts the actor with a pool of threads. Each thread handles one proof at a time.
    pub async fn launch(
        supervisor: &SupervisorHandle,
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
            resources: None,
        };
        ProverPoolHandle { address: supervisor.supervise(factory).await, slots, maker }
    }
}

impl Supervised for ProverPool {
    const NAME: &'static str = "prover pool";
    const MAILBOX_CAPACITY: usize = 256;
    const THREAD: Thread = Thread::Shared;
}

impl Actor for ProverPool {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        // This runs on the thread of the actor that failed, so that one has been dropped.
        self.resources = self.maker.resources().and_then(|resources| resources.own());
        context.spawn(ServeResources);
    }
}

/// Handles the requests of the threads that prove. Their mailbox outlives the actor.
struct ServeResources;

impl ActorFuture<ProverPool> for ServeResources {
    type Output = ();

    fn poll(
        self: Pin<&mut Self>,
        pool: &mut ProverPool,
        _: &mut Context<ProverPool>,
        context: &mut task::Context<'_>,
    ) -> Poll<()> {
        let Some(resources) = &mut pool.resources else { return Poll::Ready(()) };
        resources.serve(context);
        Poll::Pending
    }
}

impl Handler<Ask<MakeProof>> for ProverPool {
    type Result = ();

    fn handle(&mut self, ask: Ask<MakeProof>, _: &mut Self::Context) {
        let pool = self.pool.clone();
        let maker = Arc::clone(&self.maker);
        let running = self.running.clone();
        actix_rt::spawn(async move {
            let Ask { message, reply } = ask;
            let MakeProof { request: message, started, received, measured, progress } = message;
            let stop = message.stop.clone();
            let circuit = circuit_label(&message.circuit);
            let job = move || {
                let began = Instant::now();
                let _running = Running::enter(&running);
                let _entered = progress.enter();
                let measuring = Measuring::begin(received, measured);
                let started = || {
                    measuring.cpu_before_start.set(cpu_time::balance());
                    started.notify_one();
                };
                let made = maker.make(&message, &started);
                let took = began.elapsed();
                (maker.label(&message), made.map(|proof| Proven { proof, took }))
            };
            let made = pool.run(job).await;
            let circuit = made.as_ref().map_or(circuit, |(label, _)| *label);
            let result = match made.map(|(_, made)| made) {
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
        let pool = self.pool.clone();
        let maker = Arc::clone(&self.maker);
        let Ask { message: TestSelf(challenge), reply } = ask;
        actix_rt::spawn(async move {
            let test = move || {
                cpu_time::take();
                let proofs = maker.self_test(challenge)?;
                Some(SelfTested { proofs, cpu: cpu_time::take() })
            };
            reply.send(match pool.run(test).await {
                Ok(tested) => tested,
                Err(JobError::Panicked(_)) => {
                    Some(SelfTested { proofs: Vec::new(), cpu: Duration::ZERO })
                }
                Err(_) => None,
            });
        });
    }
}

/// The circuit as a metric's label. It is always a name of the catalog, because an order may name
/// anything.
fn circuit_label(circuit: &CircuitId) -> &'static str {
    if circuit.conventions().has_files {
        return USER_CIRCUIT;
    }
    catalog::find(circuit.as_str()).map_or("unknown", |spec| spec.name)
}

/// Stands for the circuits that users added, whose number has no small bound, if the curve is not
/// known.
const USER_CIRCUIT: &str = "user-circuit";

fn record_phases(circuit: &'static str, wait: Duration, times: &PhaseTimes) {
    let sums = times.msm_a + times.msm_b + times.msm_c;
    let phases = [
        ("wait", wait),
        ("synthesis", times.synthesis),
        ("products", times.products),
        ("fft", times.fft),
        ("msm", sums),
        ("check", times.check),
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

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_actors::runtime::Supervisor;
    use zkpnet_proof::{Bytes32, MerkleWitness, ProvingKey};
    use zkpnet_store::Store;

    #[derive(Message)]
    #[rtype(result = "()")]
    struct Fail;

    impl Handler<Ask<Fail>> for ProverPool {
        type Result = ();

        fn handle(&mut self, _: Ask<Fail>, _: &mut Self::Context) {
            panic!("as planned: the prover pool");
        }
    }

    #[actix_rt::test]
    async fn a_rebuilt_pool_proves_with_the_circuits_that_were_loaded() {
        let folder = tempfile::tempdir().unwrap();
        let spec = &catalog::all()[0];
        let store = Store::in_keys_dir(folder.path()).unwrap();
        let key = ProvingKey::generate(spec, &mut rand_core::UnwrapErr(getrandom::SysRng)).unwrap();
        let key = store.put_key(&key).unwrap().digest();
        let prover = Arc::new(Groth16Prover::new(store));
        prover.preload(spec).unwrap();
        folder.close().unwrap();
        let (supervisor, _given_up) = Supervisor::launch();
        let threads = CpuPool::start("prover", 1, 1).unwrap();
        let pool = ProverPool::launch(&supervisor, threads, prover.clone()).await;
        assert!(pool.address.ask(Fail, PROVE_LIMIT).await.is_err());
        while pool.self_test(1).await.is_none() {
            tokio::task::yield_now().await;
        }
        assert!(prover.resources().unwrap().own().is_none(), "the new actor owns the state");
        let leaves = [Bytes32::new([1; 32]), Bytes32::new([2; 32])];
        let request = |constraints| Prove {
            circuit: CircuitId::new(spec.name).unwrap(),
            proving_key: key,
            constraints: Some(constraints),
            input: CircuitInput::MerklePoseidon(MerkleWitness::open(&leaves, 0).unwrap()),
            witness: None,
            hints: Default::default(),
            stop: Stop::new(),
        };
        pool.prove(
            request(Digest(spec.shape().digest)),
            Instant::now(),
            &Progress::default(),
            || {},
        )
        .await
        .result
        .unwrap();
        let refused = prover.make(&request(Digest::ZERO), &|| {}).unwrap_err();
        assert!(refused.message().contains("other constraints"), "{}", refused.message());
        supervisor.retire().await;
    }
}

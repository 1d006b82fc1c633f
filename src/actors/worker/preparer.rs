//! A worker's part in preparing keys (`docs/decisions/0038`). While it holds no task, it asks the
//! leader for a key. It computes the points on one thread, and sends them in pieces.
//!
//! The leader's reply always names the job that the worker should have. So a lost call, a new
//! leader and a cancelled job need no messages of their own.

use super::prover_pool::Groth16Prover;
use super::session::{SessionHandle, WorkerProfile};
use futures_util::future::BoxFuture;
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::time::{Duration, Instant};
use zkpnet_actors::coordinator::circuits::{
    CircuitService, PreparationCall, PreparationReply, PreparationUpdate,
};
use zkpnet_actors::runtime::{Loops, StopOnDrop};
use zkpnet_groth16::{KeygenProgress, KeygenStatus};
use zkpnet_ledger::{Digest, PreparationJob, TenantName};
use zkpnet_proof::Stop;

const CALL_PAUSE: Duration = Duration::from_secs(2);
/// After a failure, a worker leaves the next attempt to others for this long.
const FAILURE_PAUSE: Duration = Duration::from_secs(60);
/// A job is dropped if no leader has answered for this long.
const SILENCE_MAX: Duration = Duration::from_secs(3600);
const CHUNK_BYTES: usize = 1 << 20;

/// The leader, in this process or on the network.
pub trait PreparationLink: Send + Sync + 'static {
    /// `None` if no leader has answered.
    fn call(&self, call: PreparationCall) -> BoxFuture<'_, Option<PreparationReply>>;
}

impl PreparationLink for CircuitService {
    fn call(&self, call: PreparationCall) -> BoxFuture<'_, Option<PreparationReply>> {
        Box::pin(async move { self.answer_preparer(call).await.ok() })
    }
}

#[derive(Clone)]
pub struct Preparer {
    pub profile: WorkerProfile,
    pub session: SessionHandle,
    pub prover: Arc<Groth16Prover>,
    pub leader: Arc<dyn PreparationLink>,
}

/// The points and their digest, or why there are none.
type PreparedPoints = Result<(Vec<u8>, Digest), String>;

struct Work {
    job: PreparationJob,
    progress: Arc<KeygenProgress>,
    result: Receiver<PreparedPoints>,
    made: Option<PreparedPoints>,
    /// How many bytes of the points the leader has.
    received: u64,
    _stop: StopOnDrop,
}

impl Preparer {
    pub fn start(self, loops: &Loops) {
        loops.spawn("preparer", move || self.run());
    }

    async fn run(self) {
        let mut work: Option<Work> = None;
        let mut answered = Instant::now();
        let mut rests_until = Instant::now();
        loop {
            let status = self.session.status();
            let is_idle = status.incarnation.is_some() && status.leases == 0;
            let takes_one = is_idle && Instant::now() >= rests_until;
            if takes_one || work.is_some() {
                let update = work.as_mut().map(|work| (work.job.clone(), work.update()));
                let has_failed = matches!(update, Some((_, PreparationUpdate::Failed(_))));
                if has_failed {
                    rests_until = Instant::now() + FAILURE_PAUSE;
                }
                let memory_bytes = if work.is_none() { self.profile.memory_bytes } else { 0 };
                let worker = self.profile.worker.clone();
                let session = self.session.number();
                let call = PreparationCall { worker, session, memory_bytes, update };
                match self.leader.call(call).await {
                    Some(reply) => {
                        answered = Instant::now();
                        if self.follow(&mut work, reply) {
                            continue;
                        }
                    }
                    None if answered.elapsed() > SILENCE_MAX => work = None,
                    None => {}
                }
            }
            tokio::time::sleep(CALL_PAUSE).await;
        }
    }

    /// Returns whether the leader has taken a piece, so that the next one is due.
    fn follow(&self, work: &mut Option<Work>, reply: PreparationReply) -> bool {
        match work.as_mut().filter(|work| Some(&work.job) == reply.job.as_ref()) {
            Some(work) => std::mem::replace(&mut work.received, reply.received) < reply.received,
            None => {
                *work = reply.job.map(|job| self.begin(job, reply.tenant.as_ref()));
                false
            }
        }
    }

    fn begin(&self, job: PreparationJob, tenant: Option<&TenantName>) -> Work {
        let progress = Arc::<KeygenProgress>::default();
        let stop = Stop::new();
        let (done, result) = channel();
        if !self.profile.accepts(tenant, &job.circuit) {
            let made = Some(Err("the worker's restriction does not allow the circuit".into()));
            return Work { job, progress, result, made, received: 0, _stop: StopOnDrop(stop) };
        }
        tracing::info!(circuit = %job.circuit, attempt = job.attempt, "prepares a key");
        let prover = Arc::clone(&self.prover);
        let own_job = job.clone();
        let own_progress = Arc::clone(&progress);
        let own_stop = stop.clone();
        let make = move || {
            let points = prover.make_points(&own_job, &own_progress, &own_stop);
            let with_digest = |points: Vec<u8>| {
                let digest = Digest(Sha256::digest(&points).into());
                (points, digest)
            };
            drop(done.send(points.map(with_digest)));
        };
        // Without a thread the channel closes, which counts as a failure.
        drop(std::thread::Builder::new().name("preparer".to_owned()).spawn(make));
        Work { job, progress, result, made: None, received: 0, _stop: StopOnDrop(stop) }
    }
}

impl Work {
    fn update(&mut self) -> PreparationUpdate {
        if self.made.is_none() {
            self.made = match self.result.try_recv() {
                Ok(made) => Some(made),
                Err(TryRecvError::Empty) => None,
                Err(TryRecvError::Disconnected) => Some(Err("the worker's thread failed".into())),
            };
        }
        match &self.made {
            None => {
                let KeygenStatus { done, total, .. } = self.progress.status();
                let percent = done.saturating_mul(100).checked_div(total).unwrap_or(0);
                PreparationUpdate::Percent(percent.min(100) as u8)
            }
            Some(Err(cause)) => PreparationUpdate::Failed(cause.clone()),
            Some(Ok((points, digest))) => {
                let rest = usize::try_from(self.received).ok().and_then(|at| points.get(at..));
                let bytes = rest.unwrap_or_default().chunks(CHUNK_BYTES).next();
                let bytes = bytes.unwrap_or_default().to_vec();
                PreparationUpdate::Chunk { digest: *digest, offset: self.received, bytes }
            }
        }
    }
}

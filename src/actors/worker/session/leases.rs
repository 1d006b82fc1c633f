//! The leases that a worker holds. A proof job handles one of them, from the order to the
//! acknowledgement of its result.

use super::spool::UnreportedProof;
use super::{CallError, Coordinator, RETRY_PAUSE};
use crate::prover_pool::{Attempted, NoProof, Progress, Prove, Proven, ProverPoolHandle, micros};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, OwnedSemaphorePermit, watch};
use tokio::task::JoinHandle;
use zkpnet_actors::coordinator::worker_registry::{
    Assignment, AttemptUpdate, FetchWitness, IdleTimes, LeadersWitness, LeaseName, Report,
};
use zkpnet_actors::runtime::StopOnDrop;
use zkpnet_actors::self_test::{SelfTestProof, challenge};
use zkpnet_base::common::nearest_millis;
use zkpnet_base::telemetry::liveness::ThreadTimes;
use zkpnet_base::telemetry::trace::{self, Span, SpanKind, TraceContext};
use zkpnet_failpoints::{Failpoint, is_failpoint_enabled};
use zkpnet_ledger::{ResourceUsage, WorkerId};
use zkpnet_programs::cpu_time;
use zkpnet_proof::Stop;

/// An attempt with less CPU time has only waited. If it is stopped, it is not worth a log entry.
const WORK_CPU_US_MIN: u64 = 1_000;
/// The most that an attempt pays for its order and its reports. They take about one millisecond.
const MESSAGES_CPU_MAX: Duration = Duration::from_millis(2);
/// The most of that time which is left for later attempts, because attempts end in bursts.
const MESSAGES_CPU_LEFT_MAX: Duration = Duration::from_millis(10);

/// Adds a share of the time of the session's thread, which handles the messages of all attempts.
/// For a small circuit, that is a twentieth of the work.
fn with_messages(resource_usage: ResourceUsage) -> ResourceUsage {
    if resource_usage.cpu_us < WORK_CPU_US_MIN {
        return resource_usage;
    }
    let unpaid = cpu_time::take();
    let paid = unpaid.min(MESSAGES_CPU_MAX);
    cpu_time::add(unpaid.saturating_sub(paid).min(MESSAGES_CPU_LEFT_MAX));
    ResourceUsage { cpu_us: resource_usage.cpu_us.saturating_add(micros(paid)), ..resource_usage }
}

#[derive(Clone)]
pub(super) struct ProofJob {
    pub(super) worker: WorkerId,
    /// The session with which the worker registers.
    pub(super) session: u64,
    pub(super) lease: LeaseName,
    pub(super) coordinator: Arc<dyn Coordinator>,
    pub(super) held: Held,
    /// The CPU time of the proof, once this process has made it.
    pub(super) cpu_ms: Option<u64>,
    /// What the attempt has cost, once it has ended.
    pub(super) resource_usage: Option<ResourceUsage>,
}

impl ProofJob {
    /// Drops a lease whose result is not wanted any more.
    pub(super) fn drop_unreported(self) {
        self.held.remove(self.lease);
    }

    /// Reports once that the lease is returned, although its proof may still be in progress.
    pub(super) async fn offer_back(&self) {
        let _ = self.coordinator.report(self.told(AttemptUpdate::GivenBack, None)).await;
    }

    pub(super) async fn give_back(self) {
        self.report(AttemptUpdate::GivenBack, None).await;
        self.held.remove(self.lease);
    }

    /// Reports a proof that an earlier process of this worker has made.
    pub(super) async fn deliver(mut self, proof: UnreportedProof) {
        self.resource_usage = proof.resource_usage;
        self.report(
            AttemptUpdate::Proven { proof: proof.proof, proving: proof.proving, checked: None },
            None,
        )
        .await;
        self.held.remove(self.lease);
    }

    pub(super) async fn run(
        mut self,
        pool: ProverPoolHandle,
        assignment: Assignment,
        received: Instant,
        slot: OwnedSemaphorePermit,
        revoked: Arc<Notify>,
    ) {
        let (task, attempt) = self.lease;
        let parent = assignment.trace.unwrap_or_else(|| trace::of_task(task.0.as_u128()));
        let mut span = Span::begin("prove", SpanKind::Consumer, &parent);
        span.tell_text("zkpnet.task_id", task);
        span.tell_text("zkpnet.circuit", &assignment.circuit);
        span.tell("zkpnet.attempt", || trace::Attribute::Count(u64::from(attempt.0)));
        let trace = Some(span.context());
        let mut notes_start = None;
        let on_start = || notes_start = Some(self.note_start(trace));
        let progress = self.held.progress(self.lease);
        let request = self.request_for(assignment).await;
        let Attempted { result: proven, resource_usage, proof_cpu } =
            prove(&pool, request, received, &revoked, &progress, on_start).await;
        self.resource_usage = resource_usage.map(with_messages);
        let self_test = match &proven {
            Err(NoProof::Failed(cause)) if cause.kind.blames_input_or_circuit() => {
                self.test_self(&pool).await
            }
            _ => None,
        };
        drop(slot);
        // A proof that was finished in spite of the revocation is reported, too. The ledger accepts
        // it if the task is still open.
        let update = match proven {
            Ok(proven) => {
                self.cpu_ms = proof_cpu.map(nearest_millis);
                self.keep(proven, &span.context())
            }
            Err(NoProof::Failed(cause)) => {
                span.fail();
                match self_test {
                    Some(self_test) => AttemptUpdate::Verdict { cause, self_test },
                    None => AttemptUpdate::Failed(cause),
                }
            }
            Err(NoProof::Stopped) => {
                span.fail();
                tracing::info!(%task, attempt = attempt.0, "stopped proving: the task is over");
                notes_start.take().iter().for_each(JoinHandle::abort);
                if resource_usage
                    .is_none_or(|resource_usage| resource_usage.cpu_us < WORK_CPU_US_MIN)
                {
                    return self.drop_unreported();
                }
                AttemptUpdate::Stopped
            }
            Err(NoProof::NotTried(reason)) => {
                span.fail();
                tracing::error!(
                    %task,
                    reason,
                    "the worker cannot prove this task now and returns it"
                );
                AttemptUpdate::GivenBack
            }
        };
        // The span covers the proof, but not its report.
        drop(span);
        self.report_end(update, notes_start, trace).await;
    }

    /// Reports how the attempt has ended, after its start.
    async fn report_end(
        &self,
        update: AttemptUpdate,
        notes_start: Option<JoinHandle<()>>,
        trace: Option<TraceContext>,
    ) {
        match notes_start {
            // The ledger treats a lease that has not started differently, so a failure waits.
            Some(notes_start) if !matches!(update, AttemptUpdate::Proven { .. }) => {
                drop(notes_start.await)
            }
            // A quick proof shares the log entry of its start, which only has to be sent first.
            _ => tokio::task::yield_now().await,
        }
        self.report(update, trace).await;
        self.held.remove(self.lease);
    }

    /// What the pool must do for an order. It computes the witness unless the leader sends it.
    async fn request_for(&self, assignment: Assignment) -> Prove {
        let Assignment {
            task,
            attempt,
            circuit,
            proving_key,
            constraints,
            input,
            witness,
            hints,
            ..
        } = assignment;
        let witness = match witness {
            Some(LeadersWitness::Attached(witness)) => Some(witness),
            Some(LeadersWitness::OnRequest) => {
                let request = FetchWitness {
                    worker: self.worker.clone(),
                    session: self.session,
                    task,
                    attempt,
                };
                self.coordinator.witness(request).await
            }
            None => None,
        };
        Prove { circuit, proving_key, constraints, input, witness, hints, stop: Stop::new() }
    }

    /// Keeps a proof until it is acknowledged, and returns its report.
    fn keep(&self, proven: Proven, span: &TraceContext) -> AttemptUpdate {
        let (task, attempt) = self.lease;
        let proof = proven.proof.bytes().to_vec();
        let proving = proven.took;
        let resource_usage = self.resource_usage;
        self.held.finish(UnreportedProof {
            task,
            attempt,
            proof: proof.clone(),
            proving,
            resource_usage,
        });
        let ms = proving.as_secs_f64() * 1e3;
        let trace_id = span.trace();
        tracing::info!(%task, attempt = attempt.0, %trace_id, ms, "made a proof");
        AttemptUpdate::Proven { proof, proving, checked: proven.proof.checked().map(Arc::new) }
    }

    /// Backs a verdict with a self-test. The task that has made it necessary pays for it.
    async fn test_self(&mut self, pool: &ProverPoolHandle) -> Option<Vec<SelfTestProof>> {
        let (task, attempt) = self.lease;
        let tested = pool.self_test(challenge(task, attempt)).await?;
        if let Some(resource_usage) = &mut self.resource_usage {
            resource_usage.cpu_us = resource_usage.cpu_us.saturating_add(micros(tested.cpu));
        }
        Some(tested.proofs)
    }

    /// Reports the start of the proof, which does not wait until a quorum has recorded it. The
    /// report is repeated, because the time limit of the attempt begins with it.
    fn note_start(&self, trace: Option<TraceContext>) -> JoinHandle<()> {
        let job = self.clone();
        actix_rt::spawn(async move { job.report(AttemptUpdate::Started, trace).await })
    }

    fn told(&self, update: AttemptUpdate, trace: Option<TraceContext>) -> Report {
        let (task, attempt) = self.lease;
        Report {
            worker: self.worker.clone(),
            session: self.session,
            task,
            attempt,
            update,
            cpu_ms: self.cpu_ms,
            resource_usage: self.resource_usage,
            trace,
        }
    }

    /// Repeats the report until it is acknowledged or refused.
    async fn report(&self, update: AttemptUpdate, trace: Option<TraceContext>) {
        let (task, attempt) = self.lease;
        let mut pause = RETRY_PAUSE;
        loop {
            let report = self.told(update.clone(), trace);
            match self.coordinator.report(report).await {
                Ok(()) => return,
                Err(refused @ (CallError::Refused(_) | CallError::UnknownWorker)) => {
                    tracing::debug!(%task, attempt = attempt.0, %refused, "a report was refused");
                    return;
                }
                Err(_) if is_failpoint_enabled(Failpoint::LostResult) => return,
                Err(error) => tracing::debug!(%task, attempt = attempt.0, %error, "reports again"),
            }
            tokio::time::sleep(pause.next_length()).await;
        }
    }
}

/// Proves a task, and stops early if its lease is revoked.
async fn prove(
    pool: &ProverPoolHandle,
    request: Prove,
    received: Instant,
    revoked: &Notify,
    progress: &Progress,
    on_start: impl FnOnce(),
) -> Attempted {
    let stop = request.stop.clone();
    // The pool gives up on a proof that takes too long. That proof must then stop.
    let _unwanted = StopOnDrop(stop.clone());
    let mut proving = pin!(pool.prove(request, received, progress, on_start));
    tokio::select! {
        biased;
        proven = &mut proving => proven,
        () = revoked.notified() => {
            stop.stop();
            proving.await
        }
    }
}

struct Entry {
    /// Notified when the lease is revoked.
    revoked: Arc<Notify>,
    /// The proof, once it is made.
    finished: Option<UnreportedProof>,
    progress: Progress,
}

/// The leases that a worker holds: those that are being proved, those that wait for a free thread,
/// and those whose proof is finished but not acknowledged.
///
/// This state survives the session's actor, so that a rebuilt actor reports the leases in its
/// heartbeats. It also survives the connection, so that a finished proof can go to the next leader.
#[derive(Clone, Default)]
pub(super) struct Held {
    leases: Arc<Mutex<BTreeMap<LeaseName, Entry>>>,
    count: Arc<watch::Sender<usize>>,
    threads: Arc<Mutex<ThreadTimes>>,
}

impl Held {
    pub(super) fn leases(&self) -> BTreeSet<LeaseName> {
        self.leases.lock().keys().copied().collect()
    }

    pub(super) fn count(&self) -> usize {
        self.leases.lock().len()
    }

    fn progress(&self, lease: LeaseName) -> Progress {
        self.leases.lock().get(&lease).map(|entry| entry.progress.clone()).unwrap_or_default()
    }

    /// For how long each lease has stood still, as far as that can be measured.
    pub(super) async fn idle_times(&self) -> IdleTimes {
        let of_entry = |(lease, entry): (&LeaseName, &Entry)| (*lease, entry.progress.clone());
        let leases: Vec<_> = self.leases.lock().iter().map(of_entry).collect();
        if leases.is_empty() {
            return IdleTimes::new();
        }
        let threads = Arc::clone(&self.threads);
        let measure = move || Some(Progress::idle_times(leases, &threads.lock().busy_threads()?));
        tokio::task::spawn_blocking(measure).await.ok().flatten().unwrap_or_default()
    }

    /// Adds a lease, unless the worker already holds it. The result is notified when the lease is
    /// revoked.
    pub(super) fn add(&self, lease: LeaseName) -> Option<Arc<Notify>> {
        let mut leases = self.leases.lock();
        if leases.contains_key(&lease) {
            return None;
        }
        let revoked = Arc::new(Notify::new());
        let progress = Progress::default();
        leases.insert(lease, Entry { revoked: Arc::clone(&revoked), finished: None, progress });
        self.count.send_replace(leases.len());
        Some(revoked)
    }

    /// Stores the lease's finished proof.
    pub(super) fn finish(&self, proof: UnreportedProof) {
        if let Some(entry) = self.leases.lock().get_mut(&(proof.task, proof.attempt)) {
            entry.finished = Some(proof);
        }
    }

    fn remove(&self, lease: LeaseName) {
        let mut leases = self.leases.lock();
        leases.remove(&lease);
        self.count.send_replace(leases.len());
    }

    pub(super) fn revoke(&self, lease: LeaseName) {
        if let Some(entry) = self.leases.lock().get(&lease) {
            entry.revoked.notify_one();
        }
    }

    /// The leases without a proof.
    pub(super) fn unfinished(&self) -> Vec<LeaseName> {
        self.leases
            .lock()
            .iter()
            .filter(|(_, entry)| entry.finished.is_none())
            .map(|(lease, _)| *lease)
            .collect()
    }

    /// The finished proofs that no coordinator has acknowledged.
    pub(super) fn unreported(&self) -> Vec<UnreportedProof> {
        self.leases.lock().values().filter_map(|entry| entry.finished.clone()).collect()
    }

    /// Returns when the worker holds no leases.
    pub(super) async fn emptied(&self) {
        let _ = self.count.subscribe().wait_for(|count| *count == 0).await;
    }
}

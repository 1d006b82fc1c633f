//! Code that the processes of all roles share: runtime, metrics, and the shutdown after a signal.

use super::logging::FlushAtEnd;
use super::signals::Signals;
use super::{NodeError, parts};
use anyhow::Context as _;
use metrics_exporter_prometheus::PrometheusHandle;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::task::JoinError;
use zkpnet_actors::runtime::Loops;
use zkpnet_base::telemetry::pulse::Pulses;
use zkpnet_base::telemetry::{self, Page, Source, disk_space, table, trace};
use zkpnet_base::tls::TlsMaterial;
use zkpnet_config::Config;
use zkpnet_groth16::Instructions;
use zkpnet_ledger::{CircuitId, Ledger, WorkerState};
use zkpnet_proof::wipe_stack;
use zkpnet_raft::{MemberRole, RaftService, Role};
use zkpnet_rpc::{OtlpOptions, SpanExporter};

/// The process ends when a shutdown has taken this much longer than its grace.
pub(super) const OVERTIME: Duration = Duration::from_secs(5);
/// How long the exit waits for the runtime's threads. One of them may hang in a system call.
const THREADS_LIMIT: Duration = Duration::from_secs(2);
/// A node hangs when one of its parts makes no progress for this long. A client's proposal has
/// timed out by then.
const HANG_AFTER: Duration = Duration::from_secs(10);
/// Freed buffers wait at least this long for the next proof.
const SPARE_MEMORY_TIME: Duration = Duration::from_secs(60);

pub(super) trait RunningNode {
    /// Waits until the node cannot continue, and returns the reason.
    async fn failed(&mut self) -> NodeError;
    /// Stops the node within about `grace`.
    async fn shutdown(self, grace: Duration);
}

/// Starts a node, runs it until a signal or a failure, and stops it in order. A signal during the
/// start ends the process at once, since a restart loses nothing at that point.
pub(super) async fn run_until_ended<N: RunningNode>(
    start: impl Future<Output = anyhow::Result<N>>,
    grace: Duration,
    greet: impl FnOnce(&N),
) -> anyhow::Result<ExitCode> {
    let mut signals = Signals::listen()?;
    let mut node = tokio::select! {
        started = start => started?,
        name = signals.next() => {
            tracing::info!(signal = name, "stopped before the start was complete");
            return Ok(ExitCode::SUCCESS);
        }
    };
    greet(&node);
    let failure = tokio::select! {
        name = signals.next() => {
            tracing::info!(signal = name, "shutting down");
            None
        }
        failure = node.failed() => Some(failure),
    };
    // A failed node has nothing to wait for.
    let grace = if failure.is_some() { Duration::ZERO } else { grace };
    tokio::select! {
        () = node.shutdown(grace) => {}
        () = tokio::time::sleep(grace + OVERTIME) =>
            tracing::error!("the shutdown took too long and is cut short"),
        name = signals.next() => tracing::warn!(
            signal = name,
            "a second signal cuts the shutdown short"
        ),
    }
    match failure {
        None => Ok(ExitCode::SUCCESS),
        Some(failure) => Err(failure.into()),
    }
}

/// Runs the main future of a process, and flushes the log afterwards.
pub(super) fn within_system<T>(
    future: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let _flush = FlushAtEnd;
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime =
        runtime.enable_all().on_thread_park(wipe_stack).build().context("cannot start tokio")?;
    let runtime = Arc::new(runtime);
    let result = actix_rt::System::with_tokio_rt(|| Arc::clone(&runtime)).block_on(future);
    if let Some(runtime) = Arc::into_inner(runtime) {
        runtime.shutdown_timeout(THREADS_LIMIT);
    }
    result
}

/// Makes Raft watch the threads of this process, the current runtime, and its own files.
pub(super) fn watch_for_hangs(loops: &Loops, raft: &RaftService) {
    loops.spawn("pulse", || Pulses::of_process().answer_for_runtime("main runtime"));
    raft.watch_for_hangs(Pulses::of_process(), HANG_AFTER);
}

/// Limits the process to the configured vector instructions, and to those that work.
pub(super) fn choose_instructions(config: &Config) {
    for instructions in Instructions::from(config.prover.instructions).limit_process() {
        tracing::warn!(instructions, "these give wrong results on this machine, and are not used");
    }
    tracing::info!(instructions = Instructions::best_name(), "the prover's kernels are chosen");
}

/// Makes the system use small memory pages for this process. The ledger and the log grow by some
/// kilobytes per task. The system clears each new page of two megabytes while a task waits for it,
/// which made the slowest submissions take a third longer.
pub(super) fn use_small_pages() {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "cannot turn off large memory pages");
    }
}

/// Installs the process's metrics recorder.
///
/// # Errors
/// If the process has one already.
pub(super) fn install_metrics() -> Result<PrometheusHandle, NodeError> {
    telemetry::install().map_err(|error| NodeError::Config(format!("metrics: {error}")))
}

/// Starts to queue spans if the configuration names a collector. [`start_loops`] sends them. Must
/// be called after [`install_metrics`].
///
/// # Errors
/// If the exporter cannot be set up.
pub(super) fn start_tracing(
    config: &Config,
    role: &str,
    instance: &str,
) -> Result<Option<SpanExporter>, NodeError> {
    for outcome in ["exported", "failed", "dropped"] {
        table::TRACE_SPANS.counter(&[outcome]).increment(0);
    }
    let Some(endpoint) = &config.tracing.otlp_endpoint else { return Ok(None) };
    let authorities = parts::authorities("tracing.ca_file", config.tracing.ca_file.as_deref())?;
    let headers = config.tracing.otlp_headers.as_ref().map(|headers| headers.expose().clone());
    // A second node in the same process shares the first one's exporter.
    let Some(queue) = trace::export_to(config.tracing.sample_one_in) else { return Ok(None) };
    let options = OtlpOptions {
        endpoint: endpoint.as_str().to_owned(),
        service: format!("zkpnet-{role}"),
        instance: instance.to_owned(),
    };
    let exporter = SpanExporter::new(options, authorities, headers.unwrap_or_default(), queue);
    exporter.map(Some).map_err(NodeError::Threads)
}

/// Starts the loops that every role has. The queue of spans belongs to the process, and so the
/// exporter's thread ends only with the process.
pub(super) fn start_loops(loops: &Loops, exporter: Option<SpanExporter>) {
    loops.spawn("release of spare memory", || async {
        loop {
            tokio::time::sleep(SPARE_MEMORY_TIME).await;
            blocking(zkpnet_allocator::release_unneeded).await;
        }
    });
    if let Some(exporter) = exporter {
        loops.spawn_thread("otlp", move |_| exporter.run());
    }
}

/// Runs a step of a loop that blocks, and passes its panic on to the supervisor. `None` if the
/// runtime shuts down.
async fn blocking<T: Send + 'static>(step: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    match tokio::task::spawn_blocking(step).await.map_err(JoinError::try_into_panic) {
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        result => result.ok(),
    }
}

// Reports an expiring certificate in the log and in `/metrics` while there is time to replace it.

/// The interval between checks. A check also finds a replaced certificate while no connections are
/// made.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// The interval between log messages.
const TELL_EVERY: Duration = Duration::from_secs(24 * 3600);
/// A warning is logged when less than this is left, as for the alert `ZkpnetCertificateEnds`.
const SOON_SECONDS: i64 = 30 * 24 * 3600;

/// Checks each certificate until the loops stop.
pub(super) fn watch_certificates(loops: &Loops, all: impl IntoIterator<Item = TlsMaterial>) {
    for tls in all {
        loops.spawn("certificate check", move || watch(tls));
    }
}

async fn watch(tls: TlsMaterial) {
    let seconds = table::CERTIFICATE_LEFT.gauge(&[&tls.files().cert.display().to_string()]);
    let mut told: Option<tokio::time::Instant> = None;
    loop {
        let looked = tls.clone();
        // This reads files, which blocks.
        let Some(left) = blocking(move || seconds_left(&looked)).await else { return };
        seconds.set(left as f64);
        let is_due = told.is_none_or(|told| told.elapsed() >= TELL_EVERY);
        if left < SOON_SECONDS && is_due {
            let file = tls.files().cert.display();
            if left > 0 {
                tracing::warn!(
                    %file,
                    days = left / 86_400,
                    "the certificate ends soon: replace it, and its key"
                );
            } else {
                tracing::error!(
                    %file,
                    "the certificate has ended: no new connection can be made with it"
                );
            }
            told = Some(tokio::time::Instant::now());
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Negative if the certificate has expired.
fn seconds_left(tls: &TlsMaterial) -> i64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    tls.ends_at().saturating_sub(i64::try_from(now.as_secs()).unwrap_or(i64::MAX))
}

// Metrics of a node's Raft, its ledger's queues and its disk. They are read when `/metrics` is
// requested.

/// Reads the metrics of a node that holds the ledger.
pub(super) struct NodeFigures {
    pub(super) raft: RaftService,
    /// The folder with Raft's files. Its disk must not become full.
    pub(super) data_dir: PathBuf,
}

impl Source for NodeFigures {
    fn write(&self, page: &mut Page) {
        self.raft(page);
        self.peers(page);
        // A single read of the ledger, so that all values are from the same moment.
        let now = self.raft.now();
        let memory_max = self.raft.fleet().worker_memory_max;
        let queues = self.raft.with_ledger(|ledger| Queues::of(ledger, now.0, memory_max));
        queues.write(page);
        page.value(&table::CLOCK_OFFSET, (self.raft.wall_clock().0 as f64 - now.0 as f64) / 1e3);
        write_disk(page, &self.data_dir);
    }
}

impl NodeFigures {
    fn raft(&self, page: &mut Page) {
        let status = self.raft.status();
        let index = |index: Option<zkpnet_ledger::LogIndex>| index.map_or(0, |index| index.0);
        page.value(&table::RAFT_LAST_LOG_INDEX, index(status.last_log));
        page.value(&table::RAFT_SNAPSHOT_INDEX, index(status.snapshot));
        page.value(&table::RAFT_STORE_BYTES, self.raft.report().store_bytes);
        let last_contact = match status.role {
            Role::Leader => status.millis_since_quorum_ack.map(|millis| millis as f64 / 1e3),
            _ => self.raft.leader_heard_ago().map(|ago| ago.as_secs_f64()),
        };
        if let Some(seconds) = last_contact {
            page.value(&table::RAFT_LEADER_LAST_CONTACT, seconds);
        }
    }

    fn peers(&self, page: &mut Page) {
        let (own, reports) = (self.raft.node(), self.raft.peer_reports());
        let members = self.raft.members();
        let count = |standing| members.iter().filter(|member| member.standing == standing).count();
        let by_standing =
            [("voter", count(MemberRole::Voter)), ("learner", count(MemberRole::Learner))];
        page.by_label(&table::RAFT_MEMBERS, by_standing);
        let hanging = self.raft.hanging_members();
        let hangs = members.iter().map(|it| (&it.name, u64::from(hanging.contains(&it.name))));
        page.by_label(&table::RAFT_MEMBER_HANGS, hangs);
        let peers = || members.iter().filter(|member| member.id != own);
        let age = |id| reports.get(&id).map(|(_, age)| *age);
        let up = peers().map(|peer| {
            let is_up = age(peer.id).is_some_and(|age| age <= RaftService::REPORT_AGE_MAX);
            (&peer.name, u64::from(is_up))
        });
        page.by_label(&table::RAFT_PEER_UP, up);
        let ages = peers().filter_map(|peer| Some((&peer.name, age(peer.id)?.as_secs_f64())));
        page.by_label(&table::RAFT_PEER_LAST_CONTACT, ages);
    }
}

/// The values that are read from the ledger.
struct Queues {
    waiting: Vec<(CircuitId, u64)>,
    /// Only for queues that are not empty.
    head_ages_seconds: Vec<(CircuitId, f64)>,
    delayed: u64,
    webhook_messages: u64,
    limit_tasks: u64,
    limit_bytes: u64,
    workers: BTreeMap<CircuitId, u64>,
}

impl Queues {
    fn of(ledger: &Ledger, now_ms: u64, memory_max: Option<u64>) -> Self {
        let mut queues = Self {
            waiting: Vec::new(),
            head_ages_seconds: Vec::new(),
            delayed: ledger.delayed_tasks(),
            webhook_messages: ledger.pending_deliveries(),
            limit_tasks: ledger.policy().open_tasks_max,
            limit_bytes: ledger.policy().open_input_bytes_max,
            workers: BTreeMap::new(),
        };
        for (circuit, waiting, first) in ledger.queues() {
            queues.waiting.push((circuit.clone(), waiting));
            queues.workers.insert(circuit.clone(), 0);
            if let Some(first) = first {
                let age = now_ms.saturating_sub(first.0) as f64 / 1e3;
                queues.head_ages_seconds.push((circuit.clone(), age));
            }
        }
        let mut capable = BTreeMap::<&str, u64>::new();
        let active = ledger.workers().filter(|worker| worker.state == WorkerState::Active);
        for capability in active.flat_map(|worker| &worker.circuits) {
            *capable.entry(capability.as_str()).or_default() += 1;
        }
        for (circuit, count) in &mut queues.workers {
            let needs = ledger.needs_of(circuit);
            let capability = match needs.newer_worker {
                true => CircuitId::USERS_AS_SHIPPED,
                false => circuit.conventions().capability,
            };
            let able = capable.get(capability).copied().unwrap_or(0);
            *count =
                if memory_max.is_some_and(|most| most < needs.memory_bytes) { 0 } else { able };
        }
        queues
    }

    fn write(self, page: &mut Page) {
        page.by_label(&table::QUEUE_TASKS, by_public_name(self.waiting, u64::saturating_add));
        page.by_label(&table::QUEUE_HEAD_AGE, by_public_name(self.head_ages_seconds, f64::max));
        page.value(&table::QUEUE_DELAYED, self.delayed);
        page.value(&table::WEBHOOK_PENDING, self.webhook_messages);
        page.value(&table::QUEUE_LIMIT, self.limit_tasks);
        page.value(&table::OPEN_INPUT_LIMIT, self.limit_bytes);
        page.by_label(&table::CIRCUIT_WORKERS, by_public_name(self.workers, u64::min));
    }
}

/// Merges the values of circuits that have the same name on public pages.
fn by_public_name<V: Copy>(
    values: impl IntoIterator<Item = (CircuitId, V)>,
    merge: impl Fn(V, V) -> V,
) -> BTreeMap<String, V> {
    let mut merged = BTreeMap::new();
    for (circuit, value) in values {
        let entry = merged.entry(circuit.public_name().into_owned());
        entry.and_modify(|known| *known = merge(*known, value)).or_insert(value);
    }
    merged
}

/// Writes the free space and the size of a folder's disk. Blocks.
pub(super) fn write_disk(page: &mut Page, folder: &Path) {
    if let Some(space) = disk_space(folder) {
        page.value(&table::STORAGE_FREE, space.free_bytes);
        page.value(&table::STORAGE_SIZE, space.size_bytes);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[cfg(target_os = "linux")]
    #[test]
    fn the_system_knows_that_this_process_wants_small_pages() {
        use_small_pages();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        // Kernels before 5.0 do not report this.
        let told = status.lines().find_map(|line| line.strip_prefix("THP_enabled:"));
        assert!(told.is_none_or(|told| told.trim() == "0"), "{told:?}");
    }
}

//! Code that the processes of all roles share: runtime, metrics, and the shutdown after a signal.

mod certificates;

pub(super) use certificates::watch_certificates;

use super::logging::FlushAtEnd;
use super::signals::Signals;
use super::{NodeError, parts};
use anyhow::Context as _;
use metrics_exporter_prometheus::PrometheusHandle;
use std::pin::Pin;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinError;
use zkpnet_actors::runtime::Loops;
use zkpnet_base::telemetry::liveness::LivenessProbes;
use zkpnet_base::telemetry::{self, table, trace};
use zkpnet_config::Config;
use zkpnet_config::VectorInstructions;
use zkpnet_groth16::Instructions;
use zkpnet_proof::wipe_stack;
use zkpnet_raft::RaftService;
use zkpnet_rpc::{OtlpOptions, SpanExporter};

/// The process ends when a shutdown has taken this much longer than its grace.
pub(super) const OVERTIME: Duration = Duration::from_secs(5);
/// How long a node may take after a second signal. This is enough for an election.
const QUIT_LIMIT: Duration = Duration::from_secs(3);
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
    /// What runs beside the shutdown after a second signal, for at most `limit`. The process ends
    /// with either of them. By default the shutdown gets this time, so that a leader can hand over.
    fn quit(&self, limit: Duration) -> Quit {
        Box::pin(async move { tokio::time::sleep(limit).await })
    }
}

/// Does nothing until it is awaited.
pub(super) type Quit = Pin<Box<dyn Future<Output = ()>>>;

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
    let quit = node.quit(QUIT_LIMIT);
    let second_signal = async {
        let signal = signals.next().await;
        tracing::warn!(signal, "a second signal cuts the shutdown short");
        quit.await;
    };
    tokio::select! {
        // The shutdown must begin first. Its notice would replace that of a worker that quits.
        biased;
        () = node.shutdown(grace) => {}
        () = tokio::time::sleep(grace + OVERTIME) =>
            tracing::error!("the shutdown took too long and is cut short"),
        () = second_signal => {}
    }
    match failure {
        None => Ok(ExitCode::SUCCESS),
        Some(failure) => Err(failure.into()),
    }
}

/// Runs the main future of a process, and flushes the log afterwards. The process will hold inputs
/// and keys, so it dumps no core and its files are private.
pub(super) fn within_system<T>(
    future: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let _flush = FlushAtEnd;
    zkpnet_base::system::protect_process().context("cannot turn off core dumps")?;
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime =
        runtime.enable_all().on_thread_park(wipe_stack).build().context("cannot start tokio")?;
    let runtime = Arc::new(runtime);
    // tokio has several ways to poll a future, and each would get a copy of its code.
    let future: Pin<Box<dyn Future<Output = _>>> = Box::pin(future);
    let result = actix_rt::System::with_tokio_rt(|| Arc::clone(&runtime)).block_on(future);
    if let Some(runtime) = Arc::into_inner(runtime) {
        runtime.shutdown_timeout(THREADS_LIMIT);
    }
    result
}

/// Makes Raft watch the threads of this process, the current runtime, and its own files.
pub(super) fn watch_for_hangs(loops: &Loops, raft: &RaftService) {
    loops.spawn("pulse", || LivenessProbes::global().respond_for_runtime("main runtime"));
    raft.watch_for_hangs(LivenessProbes::global(), HANG_AFTER);
}

/// Applies the prover's settings that hold for the whole process. Of the configured vector
/// instructions, only those that work are used.
pub(super) fn configure_prover(config: &Config) {
    zkpnet_prover::environment::set_rewrite(config.witness.rewrite);
    let limit = match config.prover.instructions {
        VectorInstructions::Auto => Instructions::Best,
        VectorInstructions::Avx2 => Instructions::Avx2,
        VectorInstructions::Portable => Instructions::Portable,
    };
    let start = Instant::now();
    for instructions in limit.limit_process_with_neon(config.arm.neon, &|| start.elapsed()) {
        tracing::warn!(instructions, "these give wrong results on this machine, and are not used");
    }
    let instructions = zkpnet_prover::environment::instructions_name();
    tracing::info!(instructions, "the prover's kernels are chosen");
}

/// Makes the system use small memory pages for this process. The ledger and the log grow by some
/// kilobytes per task. The system clears each new page of two megabytes while a task waits for it,
/// which made the slowest submissions take a third longer.
pub(super) fn use_small_pages() {
    if let Err(error) = zkpnet_system::refuse_huge_pages() {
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
pub(super) async fn blocking<T: Send + 'static>(
    step: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    match tokio::task::spawn_blocking(step).await.map_err(JoinError::try_into_panic) {
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        result => result.ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    #[test]
    fn the_system_knows_that_this_process_wants_small_pages() {
        use_small_pages();
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        // Kernels before 5.0 do not report this.
        let told = status.lines().find_map(|line| line.strip_prefix("THP_enabled:"));
        assert!(told.is_none_or(|told| told.trim() == "0"), "{told:?}");
    }
}

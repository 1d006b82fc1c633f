//! The thread that Raft runs on, from opening the files to closing them. Its runtime serves nothing
//! else, so neither a slow request nor a proof can delay a heartbeat.

use super::addresses::Addresses;
use super::elections::Mute;
use super::engine::{Engine, PeerReports, ProposalBudget, RaftConfig, Stores, Timing};
use super::files::{make_directory, refuse_unfinished_restore};
use super::local_node::{self, LocalNode, RaftStatus};
use super::log::{LogLimits, LogStore, LogView};
use super::network::Links;
use super::service::{BatchLimits, Batcher, Control, Inner, Outcomes, Proposal, RaftService};
use super::state_machine::{self, EventStream, LedgerReader, StateMachine};
use super::transport::{PeerEndpoint, PeerTransport};
use super::types::{AdminError, LogId, NodeId, Raft, StartError, StorageError, StoreError};
use super::{compaction, erasure, ledger_maintenance, membership, reclaim, watchdog};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use openraft::RaftLogReader as _;
use openraft::error::Fatal;
use openraft::storage::RaftLogStorage as _;
use parking_lot::Mutex;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;

/// One for openraft's core, and one for applying, replication and batching.
const WORKER_THREADS: usize = 2;
/// How often an idle node looks for its files.
const FILES_CHECK_EVERY: Duration = Duration::from_millis(400);
/// How often the size of all files is measured.
const FILES_SIZE_EVERY: Duration = Duration::from_secs(5);

impl RaftService {
    /// Opens the node's files and starts Raft on its own thread.
    ///
    /// # Errors
    /// When a setting is invalid, or the files are in use, damaged, or belong to another node.
    pub async fn start(
        config: RaftConfig,
        transport: Arc<dyn PeerTransport>,
    ) -> Result<(Self, EventStream), StartError> {
        Self::start_on(config, Arc::new(Addresses::new(transport, None))).await
    }

    /// Like [`Self::start`], for a node that is reached at `address`. If the membership records
    /// another one, the node waits for [`Self::move_member`].
    ///
    /// # Errors
    /// As for [`Self::start`].
    pub async fn start_at(
        config: RaftConfig,
        transport: Arc<dyn PeerTransport>,
        address: String,
    ) -> Result<(Self, EventStream), StartError> {
        Self::start_on(config, Arc::new(Addresses::new(transport, Some(address)))).await
    }

    async fn start_on(
        config: RaftConfig,
        transport: Arc<Addresses>,
    ) -> Result<(Self, EventStream), StartError> {
        config.to_openraft()?;
        let node = config.node;
        let entry_bytes_max = config.entry_bytes_max;
        let hand_over_time_limit = config.hand_over_time_limit;
        let (proposals, queue) = mpsc::channel(config.proposals_waiting_max as usize);
        let (control, orders) = mpsc::channel(4);
        let (ready, started) = oneshot::channel();
        let (end, ended) = watch::channel(None);
        let raft = RaftThread { config, transport, proposals: queue, control: orders };
        let thread = std::thread::Builder::new()
            .name(format!("raft-{node}"))
            .spawn(move || raft.run(ready, end))
            .map_err(StartError::Thread)?;
        let gone = |_| {
            Err(StartError::Thread(std::io::Error::other(
                "the thread ended before raft had started",
            )))
        };
        let Started { local, runtime, status, events } = started.await.unwrap_or_else(gone)?;
        let inner = Inner {
            local,
            runtime,
            status,
            proposals,
            outcomes: Arc::new(Outcomes::new()),
            entry_bytes_max,
            hand_over_time_limit,
            control,
            ended,
            thread: Mutex::new(Some(thread)),
        };
        Ok((Self { inner: Arc::new(inner) }, events))
    }
}

/// What the thread returns once Raft runs.
struct Started {
    local: Arc<LocalNode>,
    runtime: Handle,
    status: watch::Receiver<RaftStatus>,
    events: EventStream,
}

struct RaftThread {
    config: RaftConfig,
    transport: Arc<Addresses>,
    proposals: mpsc::Receiver<Vec<Proposal>>,
    control: mpsc::Receiver<Control>,
}

/// The parts that use the files.
struct Running {
    raft: Raft,
    log: LogStore,
    machine: StateMachine,
    batcher: JoinHandle<()>,
    /// Ends by itself when openraft has ended, after it has published the last status.
    publisher: JoinHandle<()>,
    tasks: Vec<JoinHandle<()>>,
}

/// Starts the loops that Raft cannot work without. A panic stops Raft, and [`RaftStatus::fatal`]
/// names the loop. A restart of the loop alone could continue with a half-changed state.
struct CriticalLoops {
    raft: Raft,
    log: LogView,
}

impl CriticalLoops {
    fn spawn(
        &self,
        name: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        self.spawn_boxed(name, work.boxed())
    }

    fn spawn_boxed(&self, name: &'static str, work: BoxFuture<'static, ()>) -> JoinHandle<()> {
        let raft = self.raft.clone();
        let log = self.log.clone();
        tokio::spawn(async move {
            if AssertUnwindSafe(work).catch_unwind().await.is_err() {
                log.note_failure(format!("raft stopped, because its loop \"{name}\" panicked"));
                let _ = raft.shutdown().await;
            }
        })
    }
}

impl RaftThread {
    /// Runs Raft until a shutdown is requested, or the last service handle is dropped.
    fn run(
        mut self,
        started: oneshot::Sender<Result<Started, StartError>>,
        ended: watch::Sender<Option<Result<(), AdminError>>>,
    ) {
        let runtime = match self.runtime() {
            Ok(runtime) => runtime,
            Err(error) => {
                let _ = started.send(Err(StartError::Thread(error)));
                return;
            }
        };
        let result = runtime.block_on(self.start(runtime.handle().clone()).boxed_local());
        let (running, ledger) = match result {
            Ok((running, handed_out)) => {
                let ledger = handed_out.local.stores.ledger.clone();
                if started.send(Ok(handed_out)).is_err() {
                    tracing::debug!("the caller no longer waits for raft to start");
                }
                (running, ledger)
            }
            Err(error) => {
                runtime.shutdown_timeout(self.config.shutdown_time_limit);
                let _ = started.send(Err(error));
                return;
            }
        };
        let deadline = runtime.block_on(async {
            self.serve(&running).boxed_local().await;
            Instant::now() + self.config.shutdown_time_limit
        });
        let flushed = runtime.block_on(self.stop(running, deadline));
        runtime.shutdown_timeout(deadline.saturating_duration_since(Instant::now()));
        let closed = await_closed(&ledger, deadline);
        let _ = ended.send(Some(flushed.and(closed)));
    }

    fn runtime(&self) -> std::io::Result<Runtime> {
        tokio::runtime::Builder::new_multi_thread()
            .worker_threads(WORKER_THREADS)
            .thread_name(format!("raft-{}-rt", self.config.node))
            .enable_all()
            .build()
    }

    async fn start(&mut self, runtime: Handle) -> Result<(Running, Started), StartError> {
        let openraft_config = Arc::new(self.config.to_openraft()?);
        let (sink, events) = state_machine::channel(self.config.events_waiting_max as usize);
        let (mut log, machine) = open(&self.config, sink).await?;
        let in_log = |error: StorageError| StartError::Raft(error.to_string());
        drop_what_contradicts(&mut log, machine.applied()).await.map_err(in_log)?;
        let mute = Mute::default();
        let links = Links {
            node: self.config.node,
            transport: self.transport.clone(),
            log: log.progress(),
            retry_pause: self.config.heartbeat,
            chunk_time_limit: self.config.snapshot_time_limit,
            mute: mute.clone(),
        };
        let raft =
            Raft::new(self.config.node, openraft_config, links, log.clone(), machine.clone()).await;
        let raft = raft.map_err(|error| StartError::Raft(error.to_string()))?;
        lead_alone(&raft, self.config.node)
            .await
            .map_err(|error| StartError::Raft(error.to_string()))?;
        let engine = self.engine(raft.clone(), &log, &machine);
        let local = Arc::new(LocalNode::new(engine, mute, &self.config));
        self.transport.serve(PeerEndpoint::new(local.clone()));

        let (publisher, status) = watch::channel(local.status());
        let publisher = Arc::new(publisher);
        let watchdog = watchdog::run(local.clone(), Arc::downgrade(&publisher));
        let proposals = std::mem::replace(&mut self.proposals, mpsc::channel(1).1);
        let limits = BatchLimits {
            commands_max: self.config.entry_commands_max as usize,
            bytes_max: self.config.entry_bytes_max,
            in_flight_max: self.config.entries_in_flight_max as usize,
            time_limit: self.config.proposal_time_limit,
        };
        let batcher = Batcher::new(raft.clone(), log.progress(), proposals, limits);
        let quorum = local.elections.quorum().clone();
        let publish =
            local_node::publish(raft.metrics(), local.stores.clone(), quorum.clone(), publisher);
        let reporter = local.clone();
        let critical = CriticalLoops { raft: raft.clone(), log: log.progress() };
        let directory = self.config.directory.clone();
        let snapshots = compaction::build_snapshots(local.engine(), self.config.clone());
        let purge =
            compaction::purge_log(raft.clone(), log.progress(), self.config.snapshot_after_bytes);
        let tasks = vec![
            critical.spawn("quorum check", quorum.follow(raft.metrics())),
            critical.spawn("elections", local.elections.clone().run(move || reporter.report())),
            critical.spawn("watchdog", watchdog),
            critical.spawn("lag", watchdog::follow_lag(local.clone())),
            critical.spawn("free space", reclaim::run(local.clone(), directory.clone())),
            critical.spawn("erasure", erasure::run(local.clone(), self.config.clone())),
            critical.spawn("membership", membership::look_after(local.clone())),
            critical.spawn("rules version", ledger_maintenance::raise_rules(local.clone())),
            critical.spawn("clock", ledger_maintenance::keep_time(local.clone())),
            critical.spawn("ledger comparison", membership::compare_ledgers(local.clone())),
            critical.spawn("file sizes", measure_files(local.clone(), directory)),
            critical.spawn("file check", check_files(local.clone())),
            critical.spawn("snapshots", snapshots),
            critical.spawn("log size", purge),
            critical.spawn("cluster id", membership::learn_cluster(raft.clone(), log.clone())),
        ];
        let started = Started { local, runtime, status, events };
        // A panic of the publisher closes the status channel, which ends the node.
        let batcher = critical.spawn("batcher", batcher.run());
        let publisher = tokio::spawn(publish);
        Ok((Running { raft, log, machine, batcher, publisher, tasks }, started))
    }

    fn engine(&self, raft: Raft, log: &LogStore, machine: &StateMachine) -> Engine {
        Engine {
            node: self.config.node,
            metrics: raft.metrics(),
            raft,
            stores: Stores { log: log.progress(), ledger: machine.reader() },
            transport: self.transport.clone(),
            addresses: self.transport.clone(),
            timing: Timing::new(&self.config),
            peers: PeerReports::default(),
            proposal_capacity: ProposalBudget::new(self.config.proposal_bytes_max),
            changes: tokio::sync::Mutex::default(),
        }
    }

    async fn serve(&mut self, running: &Running) {
        let Running { raft, log, .. } = running;
        let node = self.config.node;
        while let Some(Control::Initialize { members, answer: response }) =
            self.control.recv().await
        {
            let _ = response.send(membership::initialize(raft, log, node, members).await);
        }
    }

    /// Stops Raft first, then makes everything that it applied durable. Abandons whatever still
    /// hangs at the deadline.
    async fn stop(&self, running: Running, deadline: Instant) -> Result<(), AdminError> {
        let late = || AdminError::Store("raft did not stop in time".to_owned());
        let Running { raft, log, machine, batcher, mut publisher, tasks } = running;
        batcher.abort();
        log.stop_waiting();
        self.transport.close();
        let stopped = tokio::time::timeout_at(deadline.into(), raft.shutdown())
            .await
            .map_err(|_| late())
            .map(drop);
        tasks.iter().for_each(JoinHandle::abort);
        if tokio::time::timeout_at(deadline.into(), &mut publisher).await.is_err() {
            publisher.abort();
        }
        drop(log);
        let flush = tokio::task::spawn_blocking(move || machine.flush());
        let flushed = tokio::time::timeout_at(deadline.into(), flush).await;
        let flushed = match flushed {
            Ok(Ok(Ok(()))) => Ok(()),
            Ok(Ok(Err(error))) => Err(AdminError::Store(error.to_string())),
            Ok(Err(error)) => Err(AdminError::Store(error.to_string())),
            Err(_) => Err(late()),
        };
        stopped.and(flushed)
    }
}

/// Makes the only voter start an election at once. There is no other node that could answer or be
/// disturbed.
#[allow(clippy::result_large_err)] // The size is that of openraft's own error.
async fn lead_alone(raft: &Raft, node: NodeId) -> Result<(), Fatal<NodeId>> {
    let voters = raft.with_raft_state(|state| {
        state.membership_state.effective().voter_ids().collect::<Vec<_>>()
    });
    if voters.await? == [node] { raft.trigger().elect().await } else { Ok(()) }
}

/// Drops log entries that contradict the installed snapshot. openraft does so before it installs a
/// snapshot. But if a process ends after it has published a snapshot and before it has installed
/// it, the next process installs it when it opens the files.
#[allow(clippy::result_large_err)] // The size is that of openraft's own error.
async fn drop_what_contradicts(
    log: &mut LogStore,
    applied: Option<LogId>,
) -> Result<(), StorageError> {
    let Some(applied) = applied else { return Ok(()) };
    let found = log.try_get_log_entries(applied.index..=applied.index).await?;
    if let Some(other) = found.first().map(|entry| entry.log_id).filter(|id| *id != applied) {
        log.truncate(other).await?;
        log.purge(applied).await?;
    }
    Ok(())
}

/// Opens both files and checks that they belong together.
async fn open(
    config: &RaftConfig,
    sink: state_machine::EventSink,
) -> Result<(LogStore, StateMachine), StartError> {
    let directory = config.directory.clone();
    let node = config.node;
    let bytes_max = config.snapshot_bytes_max;
    let limits = LogLimits {
        cache_bytes_max: config.log_cache_bytes_max,
        message_bytes_max: config.message_bytes_max,
    };
    let open = move || {
        make_directory(&directory)?;
        refuse_unfinished_restore(&directory)?;
        let file = directory.join("raft.redb");
        let log = LogStore::open(&file, node, limits)?;
        if let Some(reason) = log.progress().outdated() {
            return Err(StartError::Store(StoreError::Outdated { file, reason }));
        }
        let machine = StateMachine::open(&directory, bytes_max, sink)?;
        let purged = log.progress().purged();
        let applied = machine.applied();
        if purged > applied {
            return Err(StartError::Store(StoreError::Inconsistent {
                file: directory.join("ledger.redb"),
                detail: format!("it ends at {applied:?}, but the log was purged up to {purged:?}"),
            }));
        }
        Ok((log, machine))
    };
    tokio::task::spawn_blocking(open)
        .await
        .unwrap_or_else(|error| Err(StartError::Thread(error.into())))
}

/// Notices a lost log while nothing is written, replaces a deleted snapshot, and deletes one that
/// came only in part.
async fn check_files(local: Arc<LocalNode>) {
    let mut replaced = None;
    loop {
        tokio::time::sleep(FILES_CHECK_EVERY).await;
        local.drop_abandoned_snapshot();
        let ledger = local.stores.ledger.clone();
        let missing = tokio::task::spawn_blocking(move || ledger.missing_snapshot()).await;
        if !local.stores.log.check_files().await
            && let Ok(Some(file)) = missing
            && replaced.as_ref() != Some(&file)
        {
            tracing::warn!(file = %file.display(), "the snapshot is gone, and is built again");
            replaced = Some(file);
            // This fails only when Raft has stopped.
            let _ = local.raft.trigger().snapshot().await;
        }
    }
}

/// Keeps the size of the files in reports up to date.
async fn measure_files(local: Arc<LocalNode>, directory: PathBuf) {
    loop {
        let folders = [directory.clone(), directory.join("snapshots")];
        let measured = tokio::task::spawn_blocking(move || {
            folders.iter().map(|folder| folder_bytes(folder)).sum()
        });
        if let Ok(bytes) = measured.await {
            local.store_bytes.store(bytes, Ordering::Relaxed);
        }
        tokio::time::sleep(FILES_SIZE_EVERY).await;
    }
}

/// The total size of a directory's files. A file that is removed meanwhile does not count.
fn folder_bytes(folder: &Path) -> u64 {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| entry.metadata().ok())
        .filter(|data| data.is_file())
        .map(|data| data.len())
        .sum()
}

/// Waits until the ledger's file is no longer in use, so that the caller of the shutdown can open
/// it again.
fn await_closed(ledger: &LedgerReader, deadline: Instant) -> Result<(), AdminError> {
    while !ledger.is_closed() {
        if Instant::now() >= deadline {
            return Err(AdminError::Store("a read of ledger.redb did not end in time".to_owned()));
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{InProcessNetwork, Role};

    #[tokio::test]
    async fn a_loop_that_panics_stops_raft_and_is_named_in_the_status() {
        let folder = tempfile::tempdir().unwrap();
        let node = NodeId(1);
        let transport = InProcessNetwork::default().transport(node);
        let (service, _events) =
            RaftService::start(RaftConfig::new(node, folder.path()), transport).await.unwrap();
        let local = service.local();
        let critical = CriticalLoops { raft: local.raft.clone(), log: local.stores.log.clone() };
        critical.spawn("finished", async {}).await.unwrap();
        assert_eq!(service.status().fatal, None);
        critical.spawn("broken", async { panic!("as planned: the loop") }).await.unwrap();
        let mut status = service.watch_status();
        let status = status.wait_for(|status| status.fatal.is_some()).await.unwrap().clone();
        assert_eq!(status.role, Role::Stopped);
        assert_eq!(status.fatal.unwrap(), "raft stopped, because its loop \"broken\" panicked");
        service.shutdown().await.unwrap();
    }
}

//! Erases deleted inputs from this node's files.
//!
//! The ledger deletes an input by removing a row. The input is then still in the log, the journal,
//! the snapshot, and the unused parts of both databases. So a round builds a snapshot, purges the
//! log, wipes the journal, and rewrites both databases. The node goes on working meanwhile.
//!
//! Each member does this for itself: after its start, and then at an interval. A round is skipped
//! if nothing was deleted. The count of deletions is stored with the ledger, and outlasts a crash.

use super::compaction::{purge_up_to, snapshot_up_to};
use super::engine::{PeerReports, RaftConfig, until};
use super::files::RewriteError;
use super::local_node::LocalNode;
use super::state_machine::Unerased;
use super::types::LogId;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use zkpnet_base::finding::Finding;
use zkpnet_base::telemetry::disk_space;

/// The share of the interval after which a failed round is repeated. A round also waits this long
/// for members that lack entries, since they would need a snapshot afterwards.
const PAUSES_PER_INTERVAL: u32 = 30;
/// The space that a round leaves for the node's other writes: the default reserve of its disk.
const SPARE_BYTES: u64 = 256 << 20;

#[derive(Debug, thiserror::Error)]
enum ErasureError {
    #[error("its disk has no room for a copy of the ledger")]
    NoSpace,
    #[error("it installs a snapshot, or has lost its files")]
    Unfit,
    #[error("it does not finish a snapshot")]
    NoSnapshot,
    #[error("it cannot purge its log")]
    NoPurge,
    #[error("it cannot rewrite its files; its log says why")]
    Rewrite(#[from] RewriteError),
}

/// Ends the work of a blocking thread when the loop is aborted.
#[derive(Default)]
struct StopOnDrop(Arc<AtomicBool>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

struct Eraser {
    local: Arc<LocalNode>,
    directory: PathBuf,
    pause: Duration,
    stop: StopOnDrop,
}

/// Runs until it is aborted.
pub(super) async fn run(local: Arc<LocalNode>, config: RaftConfig) {
    let pause = config.erase_every / PAUSES_PER_INTERVAL;
    let eraser = Eraser { local, directory: config.directory, pause, stop: StopOnDrop::default() };
    let local = &eraser.local;
    // After a crash, the last deletions may be only in the log.
    let last = local.stores.log.last();
    let has_replayed = || local.metrics.borrow().last_applied >= last;
    until(Instant::now() + config.proposal_time_limit, has_replayed).await;
    let mut failing_since = None;
    loop {
        let began = Instant::now();
        let Err(blocker) = eraser.round().await else {
            failing_since = None;
            *local.erasure_finding.lock() = None;
            // A ledger that needs the whole interval still leaves the disk some rest.
            let rest = config.erase_every.saturating_sub(began.elapsed());
            tokio::time::sleep(rest.max(config.erase_every / 2)).await;
            continue;
        };
        if failing_since.get_or_insert(began).elapsed() >= config.erase_every {
            let detail = format!("deleted inputs stay on its disk, because {blocker}");
            *local.erasure_finding.lock() = Some(Finding::warning("inputs_unerased", detail));
        }
        match blocker {
            ErasureError::Rewrite(error) => {
                tracing::warn!(%error, "deleted inputs are not erased now")
            }
            reason => tracing::info!(%reason, "deleted inputs are not erased now"),
        }
        tokio::time::sleep(pause.max(began.elapsed())).await;
    }
}

impl Eraser {
    async fn round(&self) -> Result<(), ErasureError> {
        let local = &self.local;
        let began = Instant::now();
        let unerased = self.blocking(|local, _| {
            let truncations = local.stores.log.take_truncations();
            Ok(local.stores.ledger.unerased_with(truncations)?)
        });
        let Some(Unerased { deletions, applied }) = unerased.await? else { return Ok(()) };
        self.await_members(applied).await;
        let _turn = local.file_maintenance.lock().await;
        if local.stores.log.is_lost() || local.is_rewriting_ledger() {
            return Err(ErasureError::Unfit);
        }
        let directory = self.directory.clone();
        if !self.blocking(move |local, _| has_capacity(local, &directory, applied)).await? {
            return Err(ErasureError::NoSpace);
        }
        snapshot_up_to(local, applied).await.ok_or(ErasureError::NoSnapshot)?;
        purge_up_to(local, applied).await.ok_or(ErasureError::NoPurge)?;
        let rewrite = move |local: &LocalNode, stop: &AtomicBool| {
            local.stores.log.rewrite(stop)?;
            local.stores.ledger.erase(deletions, stop)
        };
        self.blocking(rewrite).await?;
        let ms = began.elapsed().as_millis();
        tracing::info!(index = applied.index, ms, "erased deleted inputs from the files");
        Ok(())
    }

    async fn await_members(&self, entry: LogId) {
        let local = &self.local;
        let deadline = Instant::now() + self.pause;
        while Instant::now() < deadline {
            let applied = local.peers.map_reachable(PeerReports::AGE_MAX, |peer| peer.applied.0);
            let is_present = |id| id == local.node || applied.get(&id) >= Some(&entry.index);
            if local.membership().1.into_keys().all(is_present) {
                return;
            }
            tokio::time::sleep(local.timing.heartbeat).await;
        }
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&LocalNode, &AtomicBool) -> Result<T, RewriteError> + Send + 'static,
    ) -> Result<T, RewriteError> {
        let local = self.local.clone();
        let stop = self.stop.0.clone();
        let done = tokio::task::spawn_blocking(move || work(&local, &stop)).await;
        done.unwrap_or(Err(RewriteError::Interrupted))
    }
}

/// Whether the snapshot and the copies fit. A snapshot that does not would stop the node. Blocks.
fn has_capacity(local: &LocalNode, directory: &Path, purged: LogId) -> Result<bool, RewriteError> {
    let kept = local.stores.ledger.used_bytes()? + local.stores.log.bytes_after(Some(purged.index));
    Ok(disk_space(directory).is_none_or(|space| space.free_bytes >= 2 * kept + SPARE_BYTES))
}

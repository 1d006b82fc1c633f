//! Keeps the log short: decides when a snapshot is built, and purges the entries that it covers.
//! openraft only counts entries, but entries and snapshots differ in size.

use super::engine::{Engine, PeerReports, RaftConfig, until};
use super::log::LogView;
use super::types::{LogId, Raft};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often the size of the purgeable entries is checked.
const PURGE_EVERY: Duration = Duration::from_millis(250);
/// openraft ignores a request for a snapshot while it builds or installs one.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// A snapshot copies the whole ledger. A large one waits until the log has this part of its size,
/// so that the cost for each task does not grow with the ledger.
const SNAPSHOT_BYTES_PER_LOG_BYTE: u64 = 4;
/// How long [`snapshot_up_to`] and [`purge_up_to`] wait.
const STEP_LIMIT: Duration = Duration::from_secs(600);

/// The log after the current snapshot.
#[derive(Clone, Copy)]
struct Growth {
    entries: u64,
    bytes: u64,
}

impl Growth {
    const fn calls_for_snapshot(self, config: &RaftConfig, snapshot_bytes: u64) -> bool {
        let is_long = self.entries >= config.snapshot_after_entries
            || self.bytes > config.snapshot_after_bytes;
        let is_worth_it = snapshot_bytes <= config.snapshot_after_bytes
            || self.bytes >= snapshot_bytes / SNAPSHOT_BYTES_PER_LOG_BYTE;
        self.entries > 0 && is_long && is_worth_it
    }
}

/// Ends when Raft has stopped.
pub(super) async fn build_snapshots(engine: Arc<Engine>, config: RaftConfig) {
    let Engine { raft, stores, .. } = &*engine;
    let mut metrics = raft.data_metrics();
    loop {
        let snapshot = metrics.borrow().snapshot;
        let index = snapshot.map(|id| id.index);
        let ledger = stores.ledger.clone();
        let size = tokio::task::spawn_blocking(move || ledger.snapshot_bytes()).await.unwrap_or(0);
        loop {
            let (current, applied) = {
                let now = metrics.borrow_and_update();
                (now.snapshot, now.last_applied.map(|id| id.index))
            };
            if current != snapshot {
                break;
            }
            let count = |last: Option<u64>| last.map_or(0, |index| index + 1);
            let entries = count(applied).saturating_sub(count(index));
            let growth = Growth { entries, bytes: stores.log.bytes_after(index) };
            if growth.calls_for_snapshot(&config, size) {
                await_receivers(&engine, &config, snapshot, size).await;
                if metrics.borrow().snapshot != snapshot {
                    break;
                }
                if raft.trigger().snapshot().await.is_err() {
                    return;
                }
                let built = metrics.wait_for(|now| now.snapshot != snapshot);
                let _ = tokio::time::timeout(ASK_AGAIN_AFTER, built).await;
            } else if metrics.changed().await.is_err() {
                return;
            }
        }
    }
}

/// Waits on the leader until the members that need the current snapshot have caught up. They need
/// the entries after it, too, and the next snapshot would purge those. The wait ends when these
/// entries are as large as a new snapshot, and twice the usual size of the log.
async fn await_receivers(engine: &Engine, config: &RaftConfig, snapshot: Option<LogId>, size: u64) {
    let log = &engine.stores.log;
    let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
    let applied = || engine.peers.map_reachable(PeerReports::AGE_MAX, |peer| peer.applied.0);
    let bytes_max = size.max(config.snapshot_after_bytes.saturating_mul(2));
    let mut receivers = applied();
    receivers.retain(|_, applied| *applied < index(log.purged()));
    while !receivers.is_empty()
        && engine.is_openraft_leader()
        && engine.metrics.borrow().snapshot == snapshot
        && log.bytes_after(snapshot.map(|id| id.index)) < bytes_max
    {
        tokio::time::sleep(PURGE_EVERY).await;
        let now = applied();
        let kept = index(log.last()).saturating_sub(config.log_entries_kept);
        receivers.retain(|id, _| now.get(id).is_some_and(|applied| *applied < kept));
    }
}

/// Builds a snapshot with this applied entry, unless there is one. Returns whether that succeeded.
pub(super) async fn snapshot_up_to(engine: &Engine, entry: LogId) -> bool {
    let deadline = Instant::now() + STEP_LIMIT;
    let has_snapshot = || engine.metrics.borrow().snapshot >= Some(entry);
    while !has_snapshot() {
        if Instant::now() >= deadline || engine.raft.trigger().snapshot().await.is_err() {
            return false;
        }
        until(Instant::now() + ASK_AGAIN_AFTER, has_snapshot).await;
    }
    true
}

/// Purges the log up to an entry that the snapshot has. Returns whether that succeeded.
pub(super) async fn purge_up_to(engine: &Engine, entry: LogId) -> bool {
    let is_purged = || engine.stores.log.purged() >= Some(entry);
    engine.raft.trigger().purge_log(entry.index).await.is_ok()
        && until(Instant::now() + STEP_LIMIT, is_purged).await
}

/// Purges entries that a snapshot covers, when those that are kept for followers take too many
/// bytes.
pub(super) async fn purge_log(raft: Raft, log: LogView, bytes_max: u64) {
    let metrics = raft.data_metrics();
    loop {
        tokio::time::sleep(PURGE_EVERY).await;
        let snapshot = metrics.borrow().snapshot.map(|id| id.index);
        if let Some(upto) = snapshot.and_then(|snapshot| log.purge_point(snapshot, bytes_max))
            && raft.trigger().purge_log(upto).await.is_err()
        {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::NodeId;

    #[test]
    fn a_large_snapshot_waits_until_the_log_has_a_quarter_of_its_size() {
        let config = RaftConfig {
            snapshot_after_entries: 10,
            snapshot_after_bytes: 1000,
            ..RaftConfig::new(NodeId(1), "unused")
        };
        let is_due =
            |entries, bytes, size| Growth { entries, bytes }.calls_for_snapshot(&config, size);
        assert!(is_due(10, 1, 1000) && is_due(1, 1001, 1000));
        assert!(!is_due(9, 1000, 0) && !is_due(0, 5000, 0));
        assert!(!is_due(1_000_000, 1999, 8000) && is_due(1, 2000, 8000));
    }
}

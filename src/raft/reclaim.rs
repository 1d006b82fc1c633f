//! Gives the space of deleted tasks back to the file system.
//!
//! A task stays in three places: as free pages of `ledger.redb`, in the snapshot, and in the log.
//! So this compacts the ledger's file, builds a snapshot, purges the log, and compacts that, too.
//! Only the snapshot needs free space, and it waits until there is enough.
//!
//! Entries are not applied during a compaction, which takes longer the more is left. So the members
//! take turns, and the leader of a large ledger hands over first.

use super::compaction::{purge_up_to, snapshot_up_to};
use super::engine::PeerReports;
use super::local_node::LocalNode;
use super::types::StoreError;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use zkpnet_base::telemetry::{disk_space, occupied_bytes};

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The shortest time between two measurements. Each reads the whole ledger, so together they get
/// one part in so many of the time.
const MEASURE_EVERY: Duration = Duration::from_secs(1);
const MEASURE_SHARE: u32 = 200;
const MEASURE_SHARE_IF_LOW: u32 = 20;
/// The longest time between two measurements, however slow the last one was. The manual states it.
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The least gain that is worth the work.
const GAIN_MIN: u64 = 4 << 20;
const GAIN_MIN_IF_LOW: u64 = 1 << 20;
/// While the disk has room, the ledger must stay small for this long. A queue may fill again.
const WAIT_LIMIT: Duration = Duration::from_secs(10);
/// The most that is compacted while clients wait for it.
const QUICK_BYTES_MAX: u64 = 128 << 20;
/// How long a member waits for its turn. The compaction of another one may hang.
const TURN_WAIT_MAX: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug)]
struct Sizes {
    /// What the ledger needs. A snapshot is no larger.
    used: u64,
    ledger_file: u64,
    log_and_snapshot: u64,
}

impl Sizes {
    /// What the compaction of the ledger may gain, and what that of the log may.
    const fn gains(self) -> Gains {
        Gains {
            of_ledger: self.ledger_file.saturating_sub(self.used),
            of_log: self.log_and_snapshot.saturating_sub(self.used),
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Gains {
    of_ledger: u64,
    of_log: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Plan {
    ledger: bool,
    log: bool,
}

/// Decides when the work is worth it.
#[derive(Debug, Default)]
struct Planner {
    /// The most that the ledger has needed since its last compaction.
    peak: Option<u64>,
    /// What the last attempt could not gain.
    left: Gains,
    due_since: Option<Instant>,
    /// Since when there has been a plan that was not carried out.
    planned_since: Option<Instant>,
}

impl Planner {
    /// The time until the next measurement, if the last one `took` this long.
    fn pause(&self, took: Duration, is_low: bool) -> Duration {
        let share = if is_low { MEASURE_SHARE_IF_LOW } else { MEASURE_SHARE };
        let longest = if is_low || self.due_since.is_some() { WAIT_LIMIT } else { PAUSE_MAX };
        (took * share).clamp(MEASURE_EVERY, longest)
    }

    fn plan(&mut self, sizes: Sizes, is_low: bool, now: Instant) -> Option<Plan> {
        let plan = self.worthwhile(sizes, is_low, now);
        self.planned_since = plan.map(|_| self.planned_since.unwrap_or(now));
        plan
    }

    fn waits_for_its_turn(&self, now: Instant) -> bool {
        self.planned_since.is_none_or(|since| now.duration_since(since) < TURN_WAIT_MAX)
    }

    fn worthwhile(&mut self, sizes: Sizes, is_low: bool, now: Instant) -> Option<Plan> {
        let gains = sizes.gains();
        self.left.of_ledger = self.left.of_ledger.min(gains.of_ledger);
        self.left.of_log = self.left.of_log.min(gains.of_log);
        let of_ledger = gains.of_ledger - self.left.of_ledger;
        let of_log = gains.of_log - self.left.of_log;
        let peak = self.peak.unwrap_or(sizes.ledger_file).max(sizes.used);
        self.peak = Some(peak);
        if is_low {
            self.due_since = None;
            let least = (sizes.used / 8).max(GAIN_MIN_IF_LOW);
            let plan = Plan { ledger: of_ledger >= least, log: of_log >= least };
            return (plan.ledger || plan.log).then_some(plan);
        }
        // A busy ledger always has free pages and a long log, and soon needs them again.
        let least = sizes.used.max(GAIN_MIN);
        let has_shrunk = of_ledger.max(of_log).min(peak - sizes.used) >= least;
        self.due_since = has_shrunk.then(|| self.due_since.unwrap_or(now));
        let is_due = now.duration_since(self.due_since?) >= WAIT_LIMIT;
        is_due.then_some(Plan { ledger: of_ledger >= least, log: of_log >= GAIN_MIN })
    }

    fn note_done(&mut self, sizes: Sizes) {
        *self = Self { peak: Some(sizes.used), left: sizes.gains(), ..Self::default() };
    }
}

/// Runs until it is aborted.
pub(super) async fn run(local: Arc<LocalNode>, directory: PathBuf) {
    let files = Files { local, directory };
    let local = &files.local;
    let mut planner = Planner::default();
    let mut settled = None;
    let mut measured = Instant::now();
    let mut took = Duration::ZERO;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let is_low = local.disk_is_low();
        local.stores.ledger.set_disk_low(is_low);
        let state = Some((local.status().applied, is_low));
        let is_early = measured.elapsed() < planner.pause(took, is_low);
        if is_early || state == settled || local.stores.log.is_lost() {
            continue;
        }
        let began = Instant::now();
        let sizes = files.measure(is_low).await;
        took = began.elapsed();
        let plan = sizes.and_then(|sizes| Some((planner.plan(sizes, is_low, began)?, sizes)));
        settled = state.filter(|_| plan.is_none() && planner.due_since.is_none());
        if let Some((plan, before)) = plan
            && files.carry_out(plan, before, planner.waits_for_its_turn(began)).await
            && let Some(after) = files.measure(true).await
        {
            let all = |sizes: Sizes| sizes.ledger_file + sizes.log_and_snapshot;
            let ms = began.elapsed().as_millis();
            tracing::info!(
                from_bytes = all(before),
                to_bytes = all(after),
                ms,
                "compacted the files"
            );
            planner.note_done(after);
        }
        measured = Instant::now();
    }
}

#[derive(Clone)]
struct Files {
    local: Arc<LocalNode>,
    directory: PathBuf,
}

impl Files {
    /// An error is only logged. If it lasts, the next write meets it, and stops the node.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, StoreError> + Send + 'static,
    ) -> Option<T> {
        let files = self.clone();
        let result = tokio::task::spawn_blocking(move || work(&files)).await.ok()?;
        result.inspect_err(|error| tracing::warn!(%error, "no space is given back now")).ok()
    }

    /// `None` also if the ledger's file is too small to matter.
    async fn measure(&self, is_any_size: bool) -> Option<Sizes> {
        let measure = move |Self { local, directory }: &Self| {
            let size = |name| occupied_bytes(&directory.join(name));
            if !is_any_size && size("ledger.redb") < GAIN_MIN {
                return Ok(None);
            }
            let ledger = &local.stores.ledger;
            let used = ledger.used_bytes()?;
            let log_and_snapshot = size("raft.redb") + ledger.snapshot_bytes();
            Ok(Some(Sizes { used, ledger_file: size("ledger.redb"), log_and_snapshot }))
        };
        self.blocking(measure).await?
    }

    /// Returns whether all of the plan was carried out.
    async fn carry_out(&self, plan: Plan, sizes: Sizes, takes_turns: bool) -> bool {
        let _turn = self.local.file_maintenance.lock().await;
        (!plan.ledger || self.compact_ledger(sizes.used, takes_turns).await)
            && (!plan.log || self.compact_log(sizes.used).await == Some(true))
    }

    async fn compact_ledger(&self, used: u64, takes_turns: bool) -> bool {
        let local = &self.local;
        let others =
            local.peers.map_reachable(PeerReports::AGE_MAX, |peer| peer.facts.is_compacting);
        let must_wait = takes_turns && others.into_values().any(|is_compacting| is_compacting);
        if must_wait || local.is_rewriting_ledger() {
            return false;
        }
        if used > QUICK_BYTES_MAX && local.status().is_leading() {
            // Without another voter, clients have to wait.
            let _ = local.elections.transfer(None, local.timing.proposal_time_limit).await;
        }
        local.is_compacting.store(true, Ordering::Relaxed);
        let is_done = self.blocking(|files| files.local.stores.ledger.compact()).await;
        local.is_compacting.store(false, Ordering::Relaxed);
        is_done == Some(true)
    }

    async fn compact_log(&self, used: u64) -> Option<bool> {
        let local = &self.local;
        let applied = local.metrics.borrow().last_applied?;
        let has_snapshot = local.metrics.borrow().snapshot >= Some(applied);
        if !has_snapshot {
            // A snapshot that does not fit stops the node.
            let space = self.blocking(|files| Ok(disk_space(&files.directory))).await??;
            if space.free_bytes < 2 * used + GAIN_MIN {
                return None;
            }
        }
        (snapshot_up_to(local, applied).await && purge_up_to(local, applied).await).then_some(())?;
        let log = &local.stores.log;
        let file = log.database().filter(|_| log.bytes_after(None) <= QUICK_BYTES_MAX / 8)?;
        self.blocking(move |_| file.compact()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOTH: Option<Plan> = Some(Plan { ledger: true, log: true });

    const fn mebibytes(used: u64, ledger_file: u64, log_and_snapshot: u64) -> Sizes {
        Sizes {
            used: used << 20,
            ledger_file: ledger_file << 20,
            log_and_snapshot: log_and_snapshot << 20,
        }
    }

    #[test]
    fn with_room_only_a_ledger_that_has_halved_for_a_while_is_compacted() {
        let mut planner = Planner::default();
        let start = Instant::now();
        let mut plan =
            |sizes, seconds| planner.plan(sizes, false, start + Duration::from_secs(seconds));
        assert_eq!(plan(mebibytes(8, 9, 9), 0), None);
        assert_eq!([1, 20].map(|at| plan(mebibytes(10, 40, 120), at)), [None; 2], "it is busy");
        assert_eq!(plan(mebibytes(100, 130, 120), 21), None);
        assert_eq!([22, 40].map(|at| plan(mebibytes(60, 130, 120), at)), [None; 2]);
        assert_eq!([41, 50, 51].map(|at| plan(mebibytes(2, 130, 120), at)), [None, None, BOTH]);
    }

    #[test]
    fn a_slow_measurement_and_another_members_turn_delay_a_compaction_only_so_long() {
        let mut planner = Planner::default();
        let start = Instant::now();
        let slow = PAUSE_MAX * 10;
        assert_eq!(
            [false, true].map(|is_low| planner.pause(slow, is_low)),
            [PAUSE_MAX, WAIT_LIMIT]
        );
        assert_eq!(planner.plan(mebibytes(2, 130, 120), false, start), None);
        assert_eq!(planner.pause(slow, false), WAIT_LIMIT);
        for (waited, waits) in [(Duration::ZERO, true), (TURN_WAIT_MAX, false)] {
            let now = start + WAIT_LIMIT + waited;
            assert_eq!(planner.plan(mebibytes(2, 130, 120), false, now), BOTH);
            assert_eq!(planner.waits_for_its_turn(now), waits);
        }
    }

    #[test]
    fn the_log_is_compacted_later_if_only_the_ledger_was() {
        let mut planner = Planner::default();
        let start = Instant::now();
        assert_eq!(planner.plan(mebibytes(2, 130, 120), false, start), None);
        let plan = planner.plan(mebibytes(2, 3, 120), false, start + WAIT_LIMIT);
        assert_eq!(plan, Some(Plan { ledger: false, log: true }));
    }

    #[test]
    fn a_low_disk_takes_small_gains_at_once_but_not_those_that_have_failed() {
        let mut planner = Planner::default();
        assert_eq!(planner.plan(mebibytes(8, 12, 12), true, Instant::now()), BOTH);
        planner.note_done(mebibytes(8, 10, 10));
        assert_eq!(planner.plan(mebibytes(8, 10, 10), true, Instant::now()), None);
        assert_eq!(planner.plan(mebibytes(1, 10, 10), true, Instant::now()), BOTH);
    }
}

//! Finds out whether this node hangs, and then transfers its leadership to a healthy voter.
//!
//! A request needs Raft's core, the batching of proposals, the log's disk, the applying of entries,
//! and the threads that have a probe. The watchdog looks at each of these parts regularly. A part
//! hangs when it has work and makes no progress at all, for the whole patience.
//!
//! Overload is no hang, since another leader would get the same load. So slow progress counts as
//! progress, and a thread that computes gets more time. The watchdog counts its looks instead of
//! reading a clock. Time in which the whole process did not run is therefore not counted.
//!
//! It also compares this node's log with the leader's ([`super::lag`]).
//!
//! It looks from a thread of its own, so it also finds that Raft's runtime hangs. Other members
//! then elect a leader by themselves, but only this thread can tell the node's other parts. A lone
//! member must find the hang itself.

use super::elections::SUCCESSOR_LAG_MAX;
use super::engine::PeerReports;
use super::lag::Position;
use super::local_node::{LocalNode, RaftStatus, publish_deposition};
use super::transport::PeerReport;
use super::types::NodeId;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use zkpnet_base::common::Pause;
use zkpnet_base::stall::Steps;
use zkpnet_base::telemetry::liveness::{Liveness, LivenessProbes, Reading};

/// The number of looks within the patience.
const LOOKS: u32 = 20;
/// How often the thread asks whether the watch has begun.
const BEGIN_POLL: Duration = Duration::from_millis(100);
/// A thread that computes gets this many times the patience.
const BUSY_FACTOR: u32 = 6;
/// The pauses after failed transfers. Each attempt refuses proposals while it lasts.
const RETRY_MIN: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// How often this node's log is compared with the leader's.
const COMPARE_EVERY: Duration = Duration::from_millis(250);

/// Keeps [`LocalNode::lag`] up to date. Runs until it is aborted.
pub(super) async fn follow_lag(local: Arc<LocalNode>) {
    let mut steps = Steps::default();
    let mut target = Position::default();
    loop {
        tokio::time::sleep(COMPARE_EVERY).await;
        let own = Position {
            applied: local.stores.ledger.state_hash().map_or(0, |(index, _)| index.0),
            stored: local.stores.log.last().map_or(0, |id| id.index),
        };
        let of_peers = local.peers.map_reachable(PeerReports::AGE_MAX, |report| Position {
            applied: report.committed.0,
            // A leader that reaches no follower with its entries commits none.
            stored: report
                .facts
                .last_log
                .filter(|_| report.leader == Some(report.node))
                .map_or(0, |id| id.index),
        });
        // A bad link also delays the reports, and that must not end the finding.
        let committed = local.stores.log.committed().map_or(0, |id| id.index);
        let last = Position { applied: target.applied.max(committed), stored: 0 };
        target = of_peers.into_values().fold(last, Position::max);
        // A leader that stands still hangs, or waits for its followers.
        let may_rest = local.is_rewriting_ledger() || local.is_openraft_leader();
        local.lag.lock().note(own, target, may_rest, steps.take());
    }
}

/// Runs until it is aborted. Stops Raft if the watchdog's thread fails.
pub(super) async fn run(local: Arc<LocalNode>, publisher: Weak<watch::Sender<RaftStatus>>) {
    let pulses = Arc::new(AtomicU64::new(0));
    // Each side notices that the other has dropped its sender.
    let (_running, aborted) = mpsc::channel::<()>();
    let (looking, ended) = oneshot::channel::<()>();
    let judge = Judge::new(local.clone(), pulses.clone());
    let look = move || {
        look_until(&aborted, judge, &publisher);
        drop(looking);
    };
    // The thread starts before the watch, because the runtime may hang by then.
    let thread = std::thread::Builder::new().name(format!("raft-{}-watch", local.node)).spawn(look);
    let assist = async {
        let interval = local.elections.hangs.watch().await.wait_limit / LOOKS;
        tokio::join!(pulse(&local, &pulses, interval / 2), hand_over(&local, interval))
    };
    tokio::select! {
        _ = ended => {}
        _ = assist => {}
    }
    let cause = thread.map_or_else(|error| format!("cannot start: {error}"), |_| "panicked".into());
    local.stores.log.note_failure(format!("raft stopped, because its watchdog {cause}"));
    let _ = local.raft.shutdown().await;
}

/// The work of the watchdog's thread.
fn look_until(
    aborted: &mpsc::Receiver<()>,
    mut judge: Judge,
    publisher: &Weak<watch::Sender<RaftStatus>>,
) {
    let local = judge.local.clone();
    loop {
        let watch = local.elections.hangs.watch_if_begun();
        let interval = watch.map_or(BEGIN_POLL, |watch| watch.wait_limit / LOOKS);
        if aborted.recv_timeout(interval) != Err(RecvTimeoutError::Timeout) {
            return;
        }
        let Some(watch) = watch else { continue };
        judge.look(&watch.probes);
        if let Some(publisher) = publisher.upgrade() {
            publish_deposition(&publisher, local.status());
        }
    }
}

/// Counts the answers of Raft's core. Each also shows that its runtime serves tasks and timers.
async fn pulse(local: &LocalNode, pulses: &AtomicU64, interval: Duration) {
    loop {
        tokio::time::sleep(interval).await;
        // A Raft that has stopped reports that itself.
        let _ = local.raft.with_raft_state(|_| ()).await;
        pulses.fetch_add(1, Ordering::Relaxed);
    }
}

struct Judge {
    local: Arc<LocalNode>,
    pulses: Arc<AtomicU64>,
    /// Of Raft's core, the proposals, the log's writes and the applied entries.
    progress: [Progress; 4],
    stalls: Stalls,
}

impl Judge {
    fn new(local: Arc<LocalNode>, pulses: Arc<AtomicU64>) -> Self {
        Self { local, pulses, progress: Default::default(), stalls: Stalls::default() }
    }

    fn look(&mut self, probes: &LivenessProbes) {
        let local = &*self.local;
        if local.stores.log.is_lost() {
            // Its writes wait on purpose, and the remedy for a hang would be a restart.
            return;
        }
        let [core, proposals, writes, applied] = &mut self.progress;
        let written = local.stores.log.writes_if_waiting();
        // The core waits for its writes, and then the disk is the part that hangs.
        let pulses = written.is_none().then(|| self.pulses.load(Ordering::Relaxed));
        let applying = match applied.liveness(applied_if_behind(local)) {
            Liveness::Blocked if local.is_rewriting_ledger() => {
                // Clients wait for a leader. Another member reports that it stays behind.
                if local.is_openraft_leader() { Liveness::Busy } else { Liveness::Alive }
            }
            liveness => liveness,
        };
        let own = [
            ("core of Raft", core.liveness(pulses)),
            ("batching of proposals", proposals.liveness(last_if_proposals_wait(local))),
            ("disk of the Raft log", writes.liveness(written)),
            ("applying of log entries", applying),
        ];
        let own = own.into_iter().map(|(part, liveness)| Reading { number: 0, part, liveness });
        let part = self.stalls.note(own.chain(probes.read()));
        if local.elections.hangs.set_own(part.is_some()) {
            match part {
                Some(part) => tracing::error!(part, "this node hangs: a part makes no progress"),
                None => tracing::info!("this node has recovered from a hang"),
            }
        }
    }
}

/// The newest entry of the log, if this node leads, and proposals wait although no entry does.
fn last_if_proposals_wait(local: &LocalNode) -> Option<u64> {
    let last = local.stores.log.last();
    let is_idle = last == local.metrics.borrow().last_applied;
    let has_work = is_idle && local.is_openraft_leader() && !local.proposal_capacity.is_unused();
    last.filter(|_| has_work).map(|id| id.index)
}

/// The newest entry that the ledger has applied, if openraft waits for committed entries. openraft
/// learns only of the end of a run of entries, and a long run is no hang.
fn applied_if_behind(local: &LocalNode) -> Option<u64> {
    let committed = local.stores.log.committed();
    let is_behind = committed > local.metrics.borrow().last_applied;
    is_behind.then(|| local.stores.ledger.state_hash().map_or(0, |(index, _)| index.0))
}

/// How far a part had come at the last look, if it had work left.
#[derive(Default)]
struct Progress(Option<u64>);

impl Progress {
    fn liveness(&mut self, now: Option<u64>) -> Liveness {
        let before = std::mem::replace(&mut self.0, now);
        if now.is_some() && now == before { Liveness::Blocked } else { Liveness::Alive }
    }
}

/// For each part: its looks since the last progress. A blocked part's count [`BUSY_FACTOR`] times.
#[derive(Default)]
struct Stalls(BTreeMap<(&'static str, u64), u32>);

impl Stalls {
    /// Adds one look at all parts. Returns a part that hangs.
    fn note(&mut self, readings: impl Iterator<Item = Reading>) -> Option<&'static str> {
        let before = std::mem::take(&mut self.0);
        for Reading { number, part, liveness } in readings {
            let weight = match liveness {
                Liveness::Alive => continue,
                Liveness::Busy => 1,
                Liveness::Blocked => BUSY_FACTOR,
            };
            let count = before.get(&(part, number)).copied().unwrap_or(0);
            self.0.insert((part, number), count.saturating_add(weight));
        }
        let longest = self.0.iter().max_by_key(|(_, count)| **count);
        longest.filter(|(_, count)| **count >= LOOKS * BUSY_FACTOR).map(|((part, _), _)| *part)
    }
}

/// Transfers the leadership whenever this node leads and hangs. Without a healthy voter it goes on
/// leading.
async fn hand_over(local: &LocalNode, interval: Duration) {
    let mut pause = Pause::new(RETRY_MIN, RETRY_MAX);
    let mut is_told = false;
    loop {
        tokio::time::sleep(interval).await;
        if !local.elections.hangs.is_own() {
            (pause, is_told) = (Pause::new(RETRY_MIN, RETRY_MAX), false);
            continue;
        }
        if !local.status().is_leading() {
            continue;
        }
        let Some(successor) = healthy_voter(local) else {
            if !std::mem::replace(&mut is_told, true) {
                tracing::warn!("this node hangs and goes on leading: no other voter is healthy");
            }
            continue;
        };
        match local.elections.transfer(Some(successor), local.timing.proposal_time_limit).await {
            Ok(leader) => tracing::warn!(%leader, "this node hangs: another member leads"),
            Err(error) => {
                tracing::warn!(%error, "this node hangs, and no other member can lead yet");
                tokio::time::sleep(pause.next_length()).await;
            }
        }
    }
}

/// A voter that is reachable, has caught up, and has not hung recently. One with an archive and
/// with room on its disk is preferred, because the others would pass the leadership on.
fn healthy_voter(local: &LocalNode) -> Option<NodeId> {
    let (voters, _) = local.membership();
    let applied = local.status().applied.map_or(0, |index| index.0);
    let rank = |report: &PeerReport| {
        let has_caught_up = report.applied.0.saturating_add(SUCCESSOR_LAG_MAX) >= applied;
        let facts = &report.facts;
        let rank = (report.is_fit(), facts.has_archive, !facts.disk_is_low, report.applied);
        has_caught_up.then_some(rank)
    };
    let reachable = local.peers.map_reachable(local.timing.election_timeout_max, rank);
    let healthy = reachable.into_iter().filter(|(id, _)| {
        voters.iter().all(|set| set.contains(id)) && !local.elections.hangs.has_hung_recently(*id)
    });
    healthy.filter_map(|(id, rank)| Some((rank?, id))).max().map(|(_, id)| id)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of looks until a part with these signs hangs.
    fn looks_until_hang(mut signs: impl Iterator<Item = Liveness>) -> Option<usize> {
        let mut stalls = Stalls::default();
        let found = signs.position(|liveness| {
            let healthy = Reading { number: 1, part: "worker", liveness: Liveness::Alive };
            stalls.note([Reading { number: 2, liveness, ..healthy }, healthy].into_iter()).is_some()
        });
        found.map(|position| position + 1)
    }

    #[test]
    fn a_blocked_part_hangs_after_the_patience_and_a_busy_one_much_later() {
        assert_eq!(looks_until_hang(std::iter::repeat_n(Liveness::Blocked, 1000)), Some(20));
        assert_eq!(looks_until_hang(std::iter::repeat_n(Liveness::Busy, 1000)), Some(120));
    }

    #[test]
    fn a_slow_part_and_an_idle_one_do_not_hang() {
        let mut progress = Progress(None);
        assert_eq!(
            looks_until_hang((0..1000).map(|look| progress.liveness(Some(look / 20)))),
            None
        );
        assert_eq!(looks_until_hang((0..1000).map(|_| progress.liveness(None))), None);
        assert_eq!(looks_until_hang((0..1000).map(|_| progress.liveness(Some(7)))), Some(21));
    }
}

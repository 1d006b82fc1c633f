//! Which members hang: Raft runs there, but a part that requests need makes no progress.
//!
//! Each node's `watchdog` decides that for the node itself. A node that hangs tells the others with
//! its probes: the report in them has the role [`HANGING`]. The reports that operators see are the
//! replies to probes, and keep Raft's role.

use super::engine::PeerReports;
use super::transport::PeerReport;
use super::types::NodeId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use zkpnet_base::telemetry::liveness::LivenessProbes;

const HANGING: &str = "Hanging";
/// After a hang, no leader chooses the member as its successor for this long. The time doubles with
/// each further hang. So the leadership does not circle if every member hangs as soon as it leads.
const REST: Duration = Duration::from_secs(60);
/// The longest rest is 16 minutes.
const REST_DOUBLINGS_MAX: u32 = 4;
/// A hang after this much time without one counts as the first.
const FORGET_AFTER: Duration = Duration::from_secs(3600);

/// What the watchdog watches besides Raft's files, and how long a part may make no progress.
#[derive(Debug)]
pub(super) struct Watch {
    pub(super) probes: LivenessProbes,
    pub(super) wait_limit: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Hangs {
    watch: OnceLock<Watch>,
    watch_begun: Notify,
    is_own: AtomicBool,
    others: Mutex<BTreeMap<NodeId, History>>,
}

/// The hangs of another member.
#[derive(Clone, Copy, Debug)]
struct History {
    /// When it last reported that it hangs.
    reported_at: Instant,
    /// The number of its hangs before the latest one.
    earlier: u32,
}

impl History {
    fn note(&mut self, now: Instant) {
        if now.duration_since(self.reported_at) > FORGET_AFTER {
            self.earlier = 0;
        } else if !self.is_hanging(now) {
            self.earlier = self.earlier.saturating_add(1);
        }
        self.reported_at = now;
    }

    fn is_hanging(&self, now: Instant) -> bool {
        now.duration_since(self.reported_at) <= PeerReports::AGE_MAX
    }

    fn is_resting(&self, now: Instant) -> bool {
        now.duration_since(self.reported_at) <= REST * (1 << self.earlier.min(REST_DOUBLINGS_MAX))
    }
}

impl Hangs {
    /// Starts the watchdog. Only the first call counts.
    pub(super) fn begin_watch(&self, watch: Watch) {
        if self.watch.set(watch).is_ok() {
            self.watch_begun.notify_one();
        }
    }

    pub(super) fn watch_if_begun(&self) -> Option<&Watch> {
        self.watch.get()
    }

    /// Waits for [`Self::begin_watch`].
    pub(super) async fn watch(&self) -> &Watch {
        loop {
            if let Some(watch) = self.watch.get() {
                return watch;
            }
            self.watch_begun.notified().await;
        }
    }

    /// Whether this node hangs.
    pub(super) fn is_own(&self) -> bool {
        self.is_own.load(Ordering::Relaxed)
    }

    /// Sets whether this node hangs, and returns whether that has changed.
    pub(super) fn set_own(&self, is_hanging: bool) -> bool {
        self.is_own.swap(is_hanging, Ordering::Relaxed) != is_hanging
    }

    /// This node's report, as its probes carry it.
    pub(super) fn for_probe(&self, report: PeerReport) -> PeerReport {
        if self.is_own() { PeerReport { role: HANGING.to_owned(), ..report } } else { report }
    }

    /// Reads the report in a probe. `from` is `None` if the sender is not a member.
    pub(super) fn note_probe(&self, from: Option<NodeId>, sender: &PeerReport) {
        if let Some(from) = from.filter(|_| sender.role == HANGING) {
            let now = Instant::now();
            let first = History { reported_at: now, earlier: 0 };
            self.others.lock().entry(from).or_insert(first).note(now);
        }
    }

    /// Forgets the nodes that are not members.
    pub(super) fn retain(&self, is_member: impl Fn(&NodeId) -> bool) {
        self.others.lock().retain(|id, _| is_member(id));
    }

    /// Whether another member has reported within the last seconds that it hangs.
    pub(super) fn is_hanging(&self, id: NodeId) -> bool {
        self.others.lock().get(&id).is_some_and(|history| history.is_hanging(Instant::now()))
    }

    /// Whether another member hangs, or its [`REST`] is not over.
    pub(super) fn has_hung_recently(&self, id: NodeId) -> bool {
        self.others.lock().get(&id).is_some_and(|history| history.is_resting(Instant::now()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_doubles_with_each_hang_up_to_its_limit_and_an_hour_resets_it() {
        let mut now = Instant::now();
        let second = Duration::from_secs(1);
        let mut history = History { reported_at: now, earlier: 0 };
        for minutes in [1, 2, 4, 8, 16, 16] {
            // The reports of one hang count once.
            for _ in 0..5 {
                now += second;
                history.note(now);
            }
            assert!(history.is_hanging(now + second));
            now += REST * minutes;
            assert!(!history.is_hanging(now) && history.is_resting(now));
            assert!(!history.is_resting(now + second));
        }
        now += FORGET_AFTER;
        history.note(now);
        assert!(!history.is_resting(now + REST + second));
    }

    #[test]
    fn only_the_probes_of_a_hanging_member_report_a_hang() {
        let sender = Hangs::default();
        let receiver = Hangs::default();
        let id = NodeId(2);
        receiver.note_probe(Some(id), &sender.for_probe(PeerReport::default()));
        sender.set_own(true);
        let report = sender.for_probe(PeerReport { node: id, ..PeerReport::default() });
        receiver.note_probe(None, &report);
        assert!(!receiver.has_hung_recently(id));
        receiver.note_probe(Some(id), &report);
        assert!(receiver.has_hung_recently(id));
        receiver.retain(|_| false);
        assert!(!receiver.has_hung_recently(id));
    }
}

//! Whether this node's log keeps up with the leader's.
//!
//! One rule has no exemption: a member must apply each entry within a limit after its commit,
//! whatever it is doing. Two quicker rules find a member that will not manage that. One stands
//! still: it applies and stores no entry, and receives no more of a long message or of a snapshot.
//! It may still answer probes, for example if its link loses large packets. The other needs one
//! snapshot after another.

use std::collections::VecDeque;
use std::time::Duration;
use zkpnet_base::finding::Finding;
use zkpnet_base::stall::Stall;

/// A leader sends entries at once, and again within a second. Even 100 kbit/s carry a part of a
/// long message in this time.
const STALL_MAX: Duration = Duration::from_secs(7);
/// A member that needs so many snapshots in a row is too slow for the leader's log.
const SNAPSHOTS_MAX: u32 = 3;

/// How far a log is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) applied: u64,
    pub(super) stored: u64,
}

impl Position {
    const fn is_behind(self, target: Self) -> bool {
        self.applied < target.applied || self.stored < target.stored
    }
}

#[derive(Debug, Default)]
pub(super) struct Lag {
    /// How long a committed entry may wait.
    behind_max: Duration,
    /// The sum of the steps between the looks.
    now: Duration,
    /// Committed entries that are not applied here, and when each was first seen. The oldest comes
    /// first, and only that one can be overdue.
    owed: VecDeque<(u64, Duration)>,
    advance: Advance,
    is_installing: bool,
    /// The installations that have ended since this node last had all entries.
    snapshots: u32,
}

/// What has happened since the log last moved.
#[derive(Debug, Default)]
struct Advance {
    position: Position,
    /// The bytes of a snapshot that are here.
    snapshot_bytes: u64,
    /// The most bytes that have arrived at this position.
    arrived_bytes: u64,
    stall: Stall<(Position, u64)>,
}

impl Lag {
    pub(super) fn new(behind_max: Duration) -> Self {
        Self { behind_max, ..Self::default() }
    }

    pub(super) fn note_arrival(&mut self, bytes: u64) {
        let advance = &mut self.advance;
        advance.arrived_bytes = advance.arrived_bytes.max(advance.snapshot_bytes + bytes);
    }

    pub(super) fn note_chunk(&mut self, end: u64) {
        self.advance.snapshot_bytes = end;
        self.note_arrival(0);
    }

    pub(super) const fn begin_installation(&mut self) {
        self.is_installing = true;
    }

    pub(super) const fn end_installation(&mut self) {
        self.is_installing = false;
        self.snapshots = self.snapshots.saturating_add(1);
    }

    pub(super) const fn is_installing(&self) -> bool {
        self.is_installing
    }

    /// Adds a look. `target` is how far this node should be. `may_rest` says that it has a reason
    /// to stand still, which does not lift the limit on being behind.
    pub(super) fn note(&mut self, own: Position, target: Position, may_rest: bool, step: Duration) {
        self.now += step;
        if self.owed.back().is_none_or(|(index, _)| *index < target.applied) {
            self.owed.push_back((target.applied, self.now));
        }
        self.owed.retain(|(index, _)| *index > own.applied);
        while self.is_overdue(1) {
            self.owed.pop_front();
        }
        let lacks = own.is_behind(target);
        if !lacks {
            self.snapshots = 0;
        }
        if own != self.advance.position {
            self.advance = Advance { position: own, ..Advance::default() };
        }
        let advance = &mut self.advance;
        advance.stall.note((lacks && !may_rest).then_some((own, advance.arrived_bytes)), step);
    }

    fn is_overdue(&self, position: usize) -> bool {
        let waited = |(_, since): &(u64, Duration)| self.now.saturating_sub(*since);
        self.owed.get(position).is_some_and(|entry| waited(entry) >= self.behind_max)
    }

    pub(super) const fn stall(&self) -> Duration {
        self.advance.stall.time()
    }

    pub(super) fn finding(&self) -> Option<Finding> {
        let detail = if self.snapshots >= SNAPSHOTS_MAX {
            "it receives one snapshot after another, and does not catch up"
        } else if self.stall() >= STALL_MAX {
            "it lacks log entries, and does not catch up"
        } else if !self.is_overdue(0) {
            return None;
        } else if self.is_installing || self.advance.snapshot_bytes > 0 {
            "it lacks log entries, and takes long to receive and install a snapshot"
        } else {
            "it stays far behind the cluster's log"
        };
        Some(Finding::warning("member_stalled", detail))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const BEHIND_MAX: Duration = Duration::from_secs(60);

    const fn at(index: u64) -> Position {
        Position { applied: index, stored: index }
    }

    /// The first second with a finding. `each_second` returns the node's entry and the cluster's.
    fn reported_at(
        may_rest: bool,
        mut each_second: impl FnMut(&mut Lag, u64) -> (u64, u64),
    ) -> Option<u64> {
        let mut lag = Lag::new(BEHIND_MAX);
        (0..600).find(|second| {
            let (own, target) = each_second(&mut lag, *second);
            lag.note(at(own), at(target), may_rest, SECOND);
            lag.finding().is_some()
        })
    }

    #[test]
    fn a_member_that_stands_still_is_reported_soon_and_an_idle_one_never() {
        assert_eq!(reported_at(false, |_, _| (99, 100)), Some(7));
        assert_eq!(reported_at(false, |_, _| (100, 100)), None);
    }

    #[test]
    fn a_member_of_a_busy_cluster_may_always_lack_entries_but_no_old_ones() {
        let follows_by = |seconds: u64| reported_at(false, |_, now| (now, now + seconds));
        assert_eq!((follows_by(1), follows_by(60), follows_by(61)), (None, None, Some(60)));
        assert_eq!(reported_at(false, |_, now| (now / 2, now)), Some(121));
    }

    #[test]
    fn no_reason_to_stand_still_outlasts_the_limit() {
        assert_eq!(reported_at(true, |_, _| (99, 100)), Some(60));
        let receive = |restart_after: u64| {
            reported_at(false, |lag, second| {
                match second % restart_after {
                    second if second % 10 == 0 => lag.note_chunk(second),
                    second => lag.note_arrival(second % 10),
                }
                (1, 100)
            })
        };
        assert_eq!((receive(1000), receive(15)), (Some(60), Some(21)));
    }

    #[test]
    fn repeated_snapshots_are_reported_although_each_is_recent() {
        let install = |lag: &mut Lag, now: u64| {
            lag.begin_installation();
            lag.end_installation();
            now
        };
        assert_eq!(reported_at(false, |lag, now| (install(lag, now), now + 1)), Some(2));
        assert_eq!(reported_at(false, |lag, now| (install(lag, now), now)), None);
    }

    #[test]
    fn the_finding_lasts_until_the_old_entries_are_applied_and_needs_bounded_memory() {
        let mut lag = Lag::new(BEHIND_MAX);
        (1..=600).for_each(|now| lag.note(at(0), at(now), true, SECOND));
        assert_eq!(lag.owed.len(), 61);
        lag.note(at(540), at(600), false, SECOND);
        assert!(lag.finding().is_some());
        lag.note(at(550), at(600), false, SECOND);
        assert_eq!(lag.finding(), None);
    }
}

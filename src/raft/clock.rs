//! The cluster's time, with which leaders stamp commands. No single machine's clock decides it.
//!
//! Every member advances the cluster's time by its own monotonic clock. Followers adopt the
//! leader's time from the leader's reports. A new leader continues from there, whatever its own
//! wall clock says. Wall clocks matter in two cases:
//!
//! - After all members were stopped, no member knows the time. The time is then the one that the
//!   wall clocks of a majority agree on.
//! - A leader corrects its time towards the wall clocks of a majority. It corrects a difference of
//!   up to [`SLEWED_MAX`] slowly. It corrects a larger difference at once, but only if that
//!   persists. If the ledger's own clock is ahead, the leader sets it back.
//!
//! A single node is its own majority. `docs/decisions/0016` explains the choice.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use zkpnet_base::common::millis;
use zkpnet_ledger::UnixMillis;

/// How often a member compares its time with the other members' clocks.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A small difference is corrected by running the time 1/`SLEW` (10%) faster or slower.
const SLEW: u64 = 10;
/// Differences up to this many milliseconds are ignored, because the exact age of a report is
/// unknown.
const PRECISION: u64 = 50;
/// Differences above this many milliseconds are corrected at once, not slowly.
pub(super) const SLEWED_MAX: u64 = 60_000;
/// A wall clock before 2025-01-01 was never set, because this software is younger.
pub(super) const EARLIEST: UnixMillis = UnixMillis(1_735_689_600_000);

/// Reads the system's wall clock. A time before 1970 reads as 1970.
#[must_use]
pub fn wall_clock() -> UnixMillis {
    UnixMillis(millis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()))
}

/// A member's estimate of the cluster's time. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct Clock {
    wall: fn() -> UnixMillis,
    carried: Arc<Mutex<ClockState>>,
}

impl Clock {
    /// Starts at the ledger's time, or at the wall clock if the ledger has no time yet. The other
    /// members' reports correct it later.
    pub(super) fn new(
        wall: fn() -> UnixMillis,
        wait_limit: Duration,
        settling: Duration,
        ledger: UnixMillis,
    ) -> Self {
        let time = if ledger == UnixMillis(0) { wall() } else { ledger };
        Self { wall, carried: Arc::new(Mutex::new(ClockState::new(time, wait_limit, settling))) }
    }

    /// The cluster's time as this node estimates it.
    pub(super) fn now(&self) -> UnixMillis {
        self.carried.lock().at(Instant::now())
    }

    /// The cluster's time, or `None` until this node has learnt it from other members or wall
    /// clocks.
    pub(super) fn known(&self) -> Option<UnixMillis> {
        let carried = self.carried.lock();
        carried.is_known.then(|| carried.at(Instant::now()))
    }

    /// This machine's wall clock.
    pub(super) fn wall(&self) -> UnixMillis {
        (self.wall)()
    }

    /// Compares this node's time with the other clocks, and corrects it. Called every
    /// [`LOOK_EVERY`].
    pub(super) fn compare(&self, seen: &Seen) -> Option<Change> {
        self.carried.lock().look(Instant::now(), seen)
    }
}

#[derive(Debug)]
struct ClockState {
    time: UnixMillis,
    since: Instant,
    is_known: bool,
    /// Since when the wall clocks have differed from `time` by more than [`SLEWED_MAX`].
    off_since: Option<Instant>,
    /// When this leader set its own time back while the ledger's clock was still ahead.
    turned_back_at: Option<Instant>,
    /// How long a large difference must last before it is corrected.
    wait_limit: Duration,
    /// How long commands with the old, later time may still be in flight after the time was set
    /// back.
    settling: Duration,
}

/// What a member knows about all clocks when it compares them.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen {
    pub(super) ledger: UnixMillis,
    /// Whether the ledger's rules allow its clock to be set back.
    pub(super) is_ledger_correctable: bool,
    /// The leader's time, if another node leads and has reported its time.
    pub(super) leader: Option<UnixMillis>,
    pub(super) is_leading: bool,
    /// The cluster's time as the other members estimate it.
    pub(super) carried: Vec<UnixMillis>,
    /// The wall clocks of the reachable voters. Empty if these are not a majority.
    pub(super) walls: Vec<UnixMillis>,
}

/// The result of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// The time became known, or was corrected at once.
    Moved { from: UnixMillis, to: UnixMillis },
    /// The ledger's clock must be set back.
    LedgerAhead { to: UnixMillis },
}

impl ClockState {
    fn new(time: UnixMillis, wait_limit: Duration, settling: Duration) -> Self {
        Self {
            time,
            since: Instant::now(),
            is_known: false,
            off_since: None,
            turned_back_at: None,
            wait_limit,
            settling,
        }
    }

    fn at(&self, now: Instant) -> UnixMillis {
        self.time.plus(millis(now.saturating_duration_since(self.since)))
    }

    fn set(&mut self, now: Instant, time: UnixMillis) {
        (self.time, self.since, self.is_known) = (time, now, true);
    }

    fn look(&mut self, now: Instant, seen: &Seen) -> Option<Change> {
        let own = self.at(now);
        if !seen.is_leading {
            (self.off_since, self.turned_back_at) = (None, None);
        }
        if let Some(leader) = seen.leader {
            self.set(now, leader);
            return None;
        }
        if !self.is_known {
            // A new ledger has no time yet. This node's own wall clock then gets no preference over
            // the others.
            let guess = if seen.ledger == UnixMillis(0) { seen.ledger } else { own };
            let time =
                middle(&seen.carried).map(|(low, _)| low).or_else(|| agreed(guess, &seen.walls))?;
            let to = time.max(seen.ledger);
            self.set(now, to);
            return Some(Change::Moved { from: own, to });
        }
        if !seen.is_leading {
            return None;
        }
        if let Some(turned_back_at) = self.turned_back_at {
            if seen.ledger <= own {
                self.turned_back_at = None;
            } else if now.saturating_duration_since(turned_back_at) >= self.settling {
                return Some(Change::LedgerAhead { to: own });
            }
            return None;
        }
        if seen.ledger > own {
            self.set(now, seen.ledger);
        }
        let own = own.max(seen.ledger);
        let time = agreed(own, &seen.walls)?;
        let off = own.0.abs_diff(time.0);
        if off <= SLEWED_MAX {
            self.off_since = None;
            if off > PRECISION {
                let step = off.min(millis(LOOK_EVERY) / SLEW);
                let to = if time > own {
                    own.0.saturating_add(step)
                } else {
                    own.0.saturating_sub(step)
                };
                self.set(now, UnixMillis(to));
            }
            return None;
        }
        let off_since = *self.off_since.get_or_insert(now);
        let is_ledger_ahead = seen.ledger > time;
        if now.saturating_duration_since(off_since) < self.wait_limit
            || is_ledger_ahead && !seen.is_ledger_correctable
        {
            return None;
        }
        self.off_since = None;
        self.set(now, time);
        self.turned_back_at = is_ledger_ahead.then_some(now);
        Some(Change::Moved { from: own, to: time })
    }
}

/// The two middle values. They are equal if the number of values is odd.
fn middle(times: &[UnixMillis]) -> Option<(UnixMillis, UnixMillis)> {
    let mut times = times.to_vec();
    times.sort_unstable();
    let low = times.len().checked_sub(1)? / 2;
    Some((*times.get(low)?, *times.get(times.len() / 2)?))
}

/// The time nearest to `own` that lies between the two middle wall clocks. With one right and one
/// wrong clock, any time between them is allowed, so the wrong clock changes nothing.
fn agreed(own: UnixMillis, walls: &[UnixMillis]) -> Option<UnixMillis> {
    middle(walls).map(|(low, high)| own.clamp(low, high))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;
    const NOON: UnixMillis = UnixMillis(1_800_000_000_000);
    const MINUTE: Duration = Duration::from_secs(60);

    /// One simulated node and the true time.
    struct World {
        clock: ClockState,
        began: Instant,
        ran: Duration,
        seen: Seen,
        /// How far the wall clocks of the reachable members are ahead of the true time, in
        /// milliseconds.
        ahead: Vec<i64>,
    }

    impl World {
        fn new(ledger: UnixMillis, ahead: &[i64]) -> Self {
            let clock = ClockState::new(ledger, MINUTE, Duration::from_secs(10));
            let began = clock.since;
            let seen =
                Seen { ledger, is_ledger_correctable: true, is_leading: true, ..Seen::default() };
            Self { clock, began, ran: Duration::ZERO, seen, ahead: ahead.to_vec() }
        }

        fn truth(&self) -> UnixMillis {
            NOON.plus(millis(self.ran))
        }

        /// How far this node's time is ahead of the true time, in milliseconds.
        fn off(&self) -> i64 {
            self.clock.at(self.began + self.ran).0 as i64 - self.truth().0 as i64
        }

        /// Compares the clocks ten times a second. The ledger follows the leader's time, as with a
        /// steady stream of commands.
        fn run(&mut self, time: Duration) -> Vec<Change> {
            let mut changes = Vec::new();
            for _ in 0..time.as_millis() / LOOK_EVERY.as_millis() {
                let truth = self.truth();
                let wall = |ahead: &i64| UnixMillis(truth.0.saturating_add_signed(*ahead));
                self.seen.walls =
                    self.ahead.iter().map(wall).filter(|wall| *wall >= EARLIEST).collect();
                let now = self.began + self.ran;
                match self.clock.look(now, &self.seen) {
                    Some(Change::LedgerAhead { to }) => {
                        self.seen.ledger = to;
                        changes.push(Change::LedgerAhead { to });
                    }
                    change => changes.extend(change),
                }
                if self.seen.is_leading {
                    self.seen.ledger = self.seen.ledger.max(self.clock.at(now));
                }
                self.ran += LOOK_EVERY;
            }
            changes
        }
    }

    #[test]
    fn a_new_leader_goes_on_from_the_last_ones_time_whatever_its_clock_says() {
        let mut world = World::new(UnixMillis(NOON.0 - DAY), &[10 * DAY as i64, 0, 0]);
        (world.seen.is_leading, world.seen.leader) = (false, Some(NOON));
        world.run(LOOK_EVERY);
        (world.seen.is_leading, world.seen.leader) = (true, None);
        world.run(10 * MINUTE);
        assert!(world.off().abs() <= 100, "{}", world.off());
    }

    #[test]
    fn after_a_stop_of_all_the_time_is_that_of_a_majority() {
        let week = 7 * DAY as i64;
        for ahead in [
            &[0, 0, week][..],
            &[week, 0, 0],
            &[-week, 0, 0],
            &[0, 0],
            &[0],
            &[0, week],
            &[week, 0, week, 0, 0],
        ] {
            let mut world = World::new(UnixMillis(NOON.0 - 2 * DAY), ahead);
            assert_eq!(world.run(LOOK_EVERY).len(), 1);
            assert!(world.off().abs() <= 100, "{ahead:?}: {}", world.off());
        }
        // The node whose clock is ahead creates the cluster, and has received one other member's
        // report.
        let mut world = World::new(UnixMillis(0), &[week, 0]);
        world.clock.time = UnixMillis(NOON.0 + 7 * DAY);
        world.run(LOOK_EVERY);
        assert!(world.off().abs() <= 100, "{}", world.off());
        // A member that reports later counts, too. Until then the slow clock alone held the time
        // back.
        let mut world = World::new(UnixMillis(NOON.0 - 20 * DAY), &[0, -week]);
        world.run(MINUTE);
        assert_eq!(world.off(), -week);
        world.ahead.push(0);
        world.run(2 * MINUTE);
        assert!(world.off().abs() <= 100, "{}", world.off());
    }

    #[test]
    fn without_a_majority_or_with_clocks_that_were_never_set_time_goes_on_from_the_ledgers() {
        for ahead in [&[][..], &[-(NOON.0 as i64)]] {
            let mut world = World::new(UnixMillis(NOON.0 - DAY), ahead);
            assert_eq!(world.run(5 * MINUTE), []);
            assert_eq!(world.off(), -(DAY as i64));
        }
    }

    #[test]
    fn small_differences_are_made_up_for_slowly() {
        let mut world = World::new(NOON, &[0]);
        world.run(LOOK_EVERY);
        world.ahead = vec![30_000];
        world.run(MINUTE);
        assert!((5_900..=6_100).contains(&world.off()), "{}", world.off());
        world.run(10 * MINUTE);
        assert!((29_900..=30_000).contains(&world.off()), "{}", world.off());
        world.ahead = vec![0];
        world.run(MINUTE);
        assert!((23_800..=24_100).contains(&world.off()), "{}", world.off());
    }

    #[test]
    fn a_ledger_that_is_ahead_is_set_back_when_its_leader_has_stopped_stamping_later_times() {
        let mut world = World::new(NOON.plus(3_650 * DAY), &[0]);
        world.run(MINUTE);
        assert_eq!(world.off(), 3_650 * DAY as i64, "a clock may be right again in a moment");
        let changes = world.run(Duration::from_secs(1));
        assert!(matches!(changes[..], [Change::Moved { .. }]), "{changes:?}");
        assert!(world.off().abs() <= 100);
        assert_eq!(world.run(Duration::from_secs(9) - LOOK_EVERY), []);
        let changes = world.run(MINUTE);
        assert!(matches!(changes[..], [Change::LedgerAhead { .. }]), "{changes:?}");
        assert!(world.seen.ledger <= world.truth().plus(100) && world.off().abs() <= 100);
    }

    #[test]
    fn by_the_first_rules_time_goes_on_from_a_ledger_that_is_ahead() {
        let mut world = World::new(NOON.plus(DAY), &[0]);
        world.seen.is_ledger_correctable = false;
        world.run(5 * MINUTE);
        assert_eq!(world.off(), DAY as i64);
    }

    #[test]
    fn one_wrong_clock_of_three_changes_nothing_however_long_it_leads() {
        for wrong in [-5 * DAY as i64, 5 * DAY as i64] {
            let mut world = World::new(NOON, &[wrong, 0, 0]);
            world.run(10 * MINUTE);
            world.ahead.pop();
            world.run(10 * MINUTE);
            assert!(world.off().abs() <= 100, "{wrong}: {}", world.off());
        }
    }
}

//! Checks whether this node's disk has room for more tasks.
//!
//! An accepted task first needs more space before it frees any: for its log entries, its proof,
//! and, while the archive is down, its record. So tasks are accepted only while a majority of the
//! coordinators has room. The space that is left serves to finish, archive and delete the existing
//! tasks.
//!
//! The members report the state of their disks to each other
//! ([`PeerFacts`](zkpnet_raft::PeerFacts)). A separate thread checks the free space, because a file
//! system may not answer for a while.

use crate::runtime::Loops;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How often the free space is checked. In this time a fast disk writes some hundred megabytes, and
/// a log far less.
pub const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Tasks are accepted again when the free space is above the minimum by one part in this many.
/// Otherwise a single log segment could switch the state back and forth.
const SLACK_SHARE: u64 = 8;
/// Stands for "there is enough space".
const ENOUGH: u64 = u64::MAX;
const THREAD: &str = "disk-room";

/// Returns the number of free bytes, or `None` if it is unknown.
pub type Probe = Box<dyn FnMut() -> Option<u64> + Send>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
#[display(
    "{} MiB are free on this node's disk, less than {} MiB (storage.free_bytes_min)",
    free_bytes >> 20,
    free_bytes_min >> 20
)]
pub struct Shortage {
    pub free_bytes: u64,
    /// The configured minimum.
    pub free_bytes_min: u64,
}

/// The result of the last check. Clones share it. The checks end when the last clone is dropped.
#[derive(Clone, Debug)]
pub struct DiskSpace(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    free_bytes_min: u64,
    /// The free bytes during a shortage, otherwise [`ENOUGH`].
    short: AtomicU64,
}

impl DiskSpace {
    /// Checks the free space now, and then again after every `every`. With a minimum of 0 there are
    /// no checks.
    pub fn watch(free_bytes_min: u64, every: Duration, mut probe: Probe) -> io::Result<Self> {
        let (disk, watched) = Self::new(free_bytes_min, &mut probe);
        if let Some(watched) = watched {
            let look = move || look_on(&watched, every, &mut probe, &|| true);
            std::thread::Builder::new().name(THREAD.to_owned()).spawn(look)?;
        }
        Ok(disk)
    }

    /// Like [`Self::watch`], with a thread that is supervised and stops with `loops`.
    pub fn watch_in(
        loops: &Loops,
        free_bytes_min: u64,
        mut probe: impl FnMut() -> Option<u64> + Clone + Send + 'static,
    ) -> Self {
        let (disk, watched) = Self::new(free_bytes_min, &mut probe);
        if let Some(watched) = watched {
            loops.spawn_thread(THREAD, move |is_wanted| {
                look_on(&watched, LOOK_EVERY, &mut probe, is_wanted);
                Ok(())
            });
        }
        disk
    }

    /// Makes the first check. Also returns what later checks must update, if there are any.
    fn new(
        free_bytes_min: u64,
        probe: &mut impl FnMut() -> Option<u64>,
    ) -> (Self, Option<Weak<Shared>>) {
        let shared = Arc::new(Shared { free_bytes_min, short: AtomicU64::new(ENOUGH) });
        let watched = (free_bytes_min > 0).then(|| {
            shared.look(probe);
            Arc::downgrade(&shared)
        });
        (Self(shared), watched)
    }

    /// `None` while there is enough space.
    #[must_use]
    pub fn shortage(&self) -> Option<Shortage> {
        let free_bytes = self.0.short.load(Ordering::Relaxed);
        (free_bytes != ENOUGH)
            .then_some(Shortage { free_bytes, free_bytes_min: self.0.free_bytes_min })
    }
}

fn look_on(
    watched: &Weak<Shared>,
    every: Duration,
    probe: &mut impl FnMut() -> Option<u64>,
    is_wanted: &dyn Fn() -> bool,
) {
    while is_wanted() {
        std::thread::sleep(every);
        let Some(shared) = watched.upgrade() else { return };
        shared.look(probe);
    }
}

impl Shared {
    fn look(&self, probe: &mut impl FnMut() -> Option<u64>) {
        // If the free space is unknown, the state stays as it was.
        let Some(free) = probe() else { return };
        let was_short = self.short.load(Ordering::Relaxed) != ENOUGH;
        let is_short = is_short(was_short, free, self.free_bytes_min);
        self.short.store(if is_short { free } else { ENOUGH }, Ordering::Relaxed);
        let free_bytes_min = self.free_bytes_min;
        match (was_short, is_short) {
            (false, true) => {
                tracing::warn!(
                    free_bytes = free,
                    free_bytes_min,
                    "the disk is nearly full; while that is so on a majority of the coordinators, \
                     no task is taken"
                );
            }
            (true, false) => tracing::info!(free_bytes = free, "the disk has room again"),
            _ => {}
        }
    }
}

/// A shortage begins below the minimum, and ends somewhat above it.
const fn is_short(was_short: bool, free: u64, least: u64) -> bool {
    let enough = if was_short { enough_capacity(least) } else { least };
    free < enough
}

/// The free space that ends a shortage.
pub const fn enough_capacity(free_bytes_min: u64) -> u64 {
    free_bytes_min.saturating_add(free_bytes_min / SLACK_SHARE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_lies_around_the_floor_does_not_change_the_answer() {
        assert!(!is_short(false, 800, 800) && is_short(false, 799, 800));
        assert!(is_short(true, 899, 800) && !is_short(true, 900, 800));
        assert!(!is_short(true, u64::MAX, u64::MAX));
    }

    #[test]
    fn a_disk_that_cannot_be_looked_at_stays_as_it_was_seen_and_without_a_floor_nobody_looks() {
        let seen: [Option<u64>; 6] = [Some(700), None, Some(850), None, Some(900), None];
        let expected = [Some(700), Some(700), Some(850), Some(850), None, None];
        let shared = Shared { free_bytes_min: 800, short: AtomicU64::new(ENOUGH) };
        for (seen, expected) in seen.into_iter().zip(expected) {
            shared.look(&mut (Box::new(move || seen) as Probe));
            let free_bytes = shared.short.load(Ordering::Relaxed);
            assert_eq!((free_bytes != ENOUGH).then_some(free_bytes), expected);
        }
        let disk = DiskSpace::watch(0, LOOK_EVERY, Box::new(|| Some(0))).unwrap();
        assert_eq!(disk.shortage(), None);
    }

    #[test]
    fn the_looking_ends_with_the_last_who_asks() {
        let counted = Arc::new(());
        let held = Arc::clone(&counted);
        let probe: Probe = Box::new(move || Some(Arc::strong_count(&held) as u64));
        let disk = DiskSpace::watch(1, Duration::from_millis(5), probe).unwrap();
        let other = disk.clone();
        drop(disk);
        assert_eq!(other.shortage(), None);
        drop(other);
        let deadline = std::time::Instant::now() + Duration::from_secs(10);
        while Arc::strong_count(&counted) > 1 {
            assert!(std::time::Instant::now() < deadline, "the thread goes on");
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

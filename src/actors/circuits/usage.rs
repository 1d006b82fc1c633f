//! Decides which loaded circuits leave the cache, by their sizes and their latest uses.

use std::sync::atomic::{AtomicU64, Ordering};

/// What the cache knows about a loaded circuit.
pub(super) struct Usage {
    bytes: u64,
    /// The number of the latest use, counted over all circuits.
    latest: AtomicU64,
}

impl Usage {
    pub(super) const fn new(bytes: u64) -> Self {
        Self { bytes, latest: AtomicU64::new(0) }
    }

    pub(super) fn note(&self) {
        static USES: AtomicU64 = AtomicU64::new(1);
        self.latest.store(USES.fetch_add(1, Ordering::Relaxed), Ordering::Relaxed);
    }
}

/// The least recently used entries that exceed the budget. The latest one always stays.
pub(super) fn beyond<'a, K>(
    bytes_max: u64,
    usages: impl Iterator<Item = (K, &'a Usage)>,
) -> Vec<K> {
    let mut entries: Vec<_> =
        usages.map(|(key, it)| (it.latest.load(Ordering::Relaxed), it.bytes, key)).collect();
    entries.sort_by_key(|(latest, ..)| std::cmp::Reverse(*latest));
    let mut total = 0_u64;
    let fitting = entries.iter().take_while(|(_, bytes, _)| {
        total += bytes;
        total <= bytes_max
    });
    let kept = fitting.count().max(1);
    entries.into_iter().skip(kept).map(|(.., key)| key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_leave_until_the_rest_fits() {
        let usages = [40, 30, 20, 50].map(Usage::new);
        for used in [1, 2, 0, 3] {
            usages[used].note();
        }
        let leaving = |bytes_max| beyond(bytes_max, usages.iter().enumerate());
        assert!(leaving(140).is_empty());
        assert_eq!(leaving(139), [1]);
        assert_eq!(leaving(100), [2, 1]);
        assert_eq!(leaving(1), [0, 2, 1]);
    }
}

//! Decides which entries leave a cache that parties share. The party that holds the most loses its
//! least recently used entry, so one tenant's churn does not empty the cache for the others.

use super::shares::QuotaOwner;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

/// What a cache knows about an entry.
pub struct Usage {
    owner: QuotaOwner,
    size: u64,
    /// The number of the latest use, counted over all entries.
    latest: AtomicU64,
}

impl Usage {
    pub(crate) const fn new(owner: QuotaOwner, size: u64) -> Self {
        Self { owner, size, latest: AtomicU64::new(0) }
    }

    pub(crate) fn note(&self) {
        static USES: AtomicU64 = AtomicU64::new(1);
        self.latest.store(USES.fetch_add(1, Ordering::Relaxed), Ordering::Relaxed);
    }

    /// The entries that must leave to meet the budget. The latest one always stays. It counts as at
    /// most half of the budget, because a huge one would displace everything.
    pub(crate) fn beyond<'a, K>(
        size_max: u64,
        usages: impl Iterator<Item = (K, &'a Self)>,
    ) -> Vec<K> {
        let mut entries: Vec<_> =
            usages.map(|(key, usage)| (usage.latest.load(Ordering::Relaxed), usage, key)).collect();
        entries.sort_by_key(|(latest, ..)| std::cmp::Reverse(*latest));
        // Each party's size, and its entries that may leave. The least recently used is the last.
        let mut held = BTreeMap::<QuotaOwner, (u64, Vec<(u64, K)>)>::new();
        for (position, (_, usage, key)) in entries.into_iter().enumerate() {
            let (size, candidates) = held.entry(usage.owner).or_default();
            *size += if position == 0 { usage.size.min(size_max / 2) } else { usage.size };
            candidates.extend((position > 0).then_some((usage.size, key)));
        }
        let mut leaving = Vec::new();
        while held.values().map(|(size, _)| size).sum::<u64>() > size_max {
            let holders = held.values_mut().filter(|(_, candidates)| !candidates.is_empty());
            let Some((size, candidates)) = holders.max_by_key(|(size, _)| *size) else { break };
            let Some((freed, key)) = candidates.pop() else { break };
            *size -= freed;
            leaving.push(key);
        }
        leaving
    }
}

/// A cache with a limited number of entries.
pub struct Cache<K, V> {
    entries_max: u64,
    entries: Mutex<BTreeMap<K, (V, Usage)>>,
}

impl<K: Ord + Copy, V: Clone> Cache<K, V> {
    pub const fn new(entries_max: u64) -> Self {
        Self { entries_max, entries: Mutex::new(BTreeMap::new()) }
    }

    /// Returns the entry, which is made for `owner` if it is missing. `make` holds no lock.
    pub fn get_or_make<E>(
        &self,
        key: K,
        owner: QuotaOwner,
        make: impl FnOnce() -> Result<V, E>,
    ) -> Result<V, E> {
        if let Some((value, usage)) = self.entries.lock().get(&key) {
            usage.note();
            return Ok(value.clone());
        }
        let value = make()?;
        let usage = Usage::new(owner, 1);
        usage.note();
        let mut entries = self.entries.lock();
        entries.insert(key, (value.clone(), usage));
        let usages = entries.iter().map(|(key, (_, usage))| (*key, usage));
        for key in Usage::beyond(self.entries_max, usages) {
            entries.remove(&key);
        }
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zkpnet_ledger::TenantId;

    const QUIET: QuotaOwner = QuotaOwner::Tenant(TenantId(1));
    const BUSY: QuotaOwner = QuotaOwner::Tenant(TenantId(2));

    #[test]
    fn the_least_recently_used_leave_until_the_rest_fits() {
        let usages = [40, 30, 20, 50].map(|size| Usage::new(QuotaOwner::Node, size));
        for used in [1, 2, 0, 3] {
            usages[used].note();
        }
        let leaving = |size_max| Usage::beyond(size_max, usages.iter().enumerate());
        assert!(leaving(140).is_empty());
        assert_eq!(leaving(139), [1]);
        assert_eq!(leaving(100), [1, 2]);
        assert_eq!(leaving(1), [1, 2, 0]);
    }

    #[test]
    fn a_huge_entry_displaces_those_of_its_own_party() {
        let usages = [(QUIET, 20), (BUSY, 40), (BUSY, 500)].map(|(of, size)| Usage::new(of, size));
        usages.iter().for_each(Usage::note);
        assert_eq!(Usage::beyond(100, usages.iter().enumerate()), [1]);
    }

    #[test]
    fn the_entries_of_a_quiet_party_outlast_any_number_of_another() {
        let cache = Cache::new(4);
        for key in 0..100 {
            let owner = if key == 0 { QUIET } else { BUSY };
            assert_eq!(cache.get_or_make(key, owner, || Ok::<_, ()>(key)), Ok(key));
        }
        let kept = (0..100).filter_map(|key| cache.get_or_make(key, BUSY, || Err(())).ok());
        assert_eq!(kept.collect::<Vec<_>>(), [0, 97, 98, 99]);
    }
}

//! Loaded files, by the hash of all their bytes. The least recently used are dropped first.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use zkpnet_prover::TestKeys;

use crate::Error;
use crate::content::Opened;

const ENTRIES_MAX: usize = 64;

/// A test key that one call has admitted must not reach a call that refuses it.
type Name = (blake3::Hash, TestKeys);

pub(crate) struct Cache<T> {
    /// Counts the sizes of the files. A single larger one is still kept, unless this is 0.
    bytes_max: u64,
    entries: Mutex<VecDeque<Entry<T>>>,
    /// Callers that miss the same file load it once. Hits do not wait for this lock.
    loading: Mutex<()>,
}

struct Entry<T> {
    name: Name,
    bytes: u64,
    value: Arc<T>,
}

impl<T> Cache<T> {
    pub(crate) fn new(bytes_max: u64) -> Self {
        Self { bytes_max, entries: Mutex::default(), loading: Mutex::default() }
    }

    pub(crate) fn get(
        &self,
        mut file: Opened<'_>,
        test_keys: TestKeys,
        load: impl FnOnce(&mut Opened<'_>) -> Result<T, Error>,
    ) -> Result<Arc<T>, Error> {
        let name = (file.hash()?, test_keys);
        if let Some(value) = self.find(name) {
            return Ok(value);
        }
        let _loading = self.loading.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = self.find(name) {
            return Ok(value);
        }
        while !self.has_capacity_for(file.length) && self.evict() {}
        let value = Arc::new(load(&mut file)?);
        if file.hash()? != name.0 {
            return Err(Error::Other(format!("{}: changed while it was read", file.kind)));
        }
        if self.bytes_max > 0 {
            self.entries().push_back(Entry { name, bytes: file.length, value: value.clone() });
        }
        Ok(value)
    }

    /// Drops the least recently used file. False if there is none.
    pub(crate) fn evict(&self) -> bool {
        // Wiping a key takes time, so it is dropped outside of the lock.
        let evicted = self.entries().pop_front();
        evicted.is_some()
    }

    fn find(&self, name: Name) -> Option<Arc<T>> {
        let mut entries = self.entries();
        let index = entries.iter().position(|entry| entry.name == name)?;
        let entry = entries.remove(index)?;
        entries.push_back(entry);
        entries.back().map(|entry| entry.value.clone())
    }

    fn has_capacity_for(&self, bytes: u64) -> bool {
        let entries = self.entries();
        let needed = bytes + entries.iter().map(|entry| entry.bytes).sum::<u64>();
        needed <= self.bytes_max && entries.len() < ENTRIES_MAX
    }

    fn entries(&self) -> MutexGuard<'_, VecDeque<Entry<T>>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Content;
    use std::{fs, thread};

    fn is_hit(cache: &Cache<()>, content: Content<'_>) -> bool {
        let mut is_hit = true;
        let load = |_: &mut Opened<'_>| {
            is_hit = false;
            Ok(())
        };
        cache.get(content.open("zkey").unwrap(), TestKeys::Refuse, load).unwrap();
        is_hit
    }

    /// Each word is a file. A hit is `+`.
    fn hits(bytes_max: u64, words: &str) -> String {
        let cache = Cache::new(bytes_max);
        let hits = words.split(' ').map(|word| is_hit(&cache, Content::Bytes(word.as_bytes())));
        hits.map(|is_hit| if is_hit { '+' } else { '-' }).collect()
    }

    #[test]
    fn the_least_recently_used_files_make_room() {
        assert_eq!(hits(4, "aa bb aa cc aa bb"), "--+-+-");
        assert_eq!(hits(4, "a larger larger a larger"), "--+--");
        assert_eq!(hits(0, "a a"), "--");
        let many: String = (0..=ENTRIES_MAX).map(|number| format!("{number} ")).collect();
        assert!(hits(u64::MAX, &format!("{many}1 0")).ends_with("-+-"));
    }

    #[test]
    fn any_changed_byte_is_noticed_although_size_and_time_stay() {
        let cache = Cache::new(u64::MAX);
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut bytes = vec![0; 200_001];
        for index in [1, 0, 100_000, 200_000] {
            bytes[index] = 1;
            fs::write(&file, &bytes).unwrap();
            file.as_file().set_modified(std::time::UNIX_EPOCH).unwrap();
            assert!(!is_hit(&cache, Content::Path(file.path())));
            assert!(is_hit(&cache, Content::Bytes(&bytes)));
        }
    }

    #[test]
    fn a_file_that_changes_while_it_loads_is_not_kept() {
        let cache = Cache::new(u64::MAX);
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "old").unwrap();
        let opened = Content::Path(file.path()).open("zkey").unwrap();
        let got =
            cache.get(opened, TestKeys::Refuse, |_| fs::write(&file, "new").map_err(Error::other));
        assert_eq!(got.unwrap_err().to_string(), "zkey: changed while it was read");
        assert!(!is_hit(&cache, Content::Bytes(b"old")) && !is_hit(&cache, Content::Bytes(b"new")));
    }

    #[test]
    fn a_load_delays_no_hit_and_serves_all_who_wait_for_it() {
        let cache = Cache::new(u64::MAX);
        let known = Content::Bytes(b"known");
        let new = Content::Bytes(b"new");
        assert!(!is_hit(&cache, known));
        thread::scope(|scope| {
            let load = |_: &mut Opened<'_>| {
                for _ in 0..8 {
                    scope.spawn(|| assert!(is_hit(&cache, new)));
                }
                assert!(scope.spawn(|| is_hit(&cache, known)).join().unwrap());
                Ok(())
            };
            cache.get(new.open("zkey").unwrap(), TestKeys::Refuse, load).unwrap();
        });
    }
}

//! A hash of the whole applied ledger. It is updated entry by entry, so that replicas can be
//! compared at an index without stopping any of them.
//!
//! The hash is the sum, modulo 2^256, of the BLAKE3 hashes of all records, each hashed with its
//! key. A sum does not depend on the order of the records. So a replica that restarted, or received
//! a snapshot, has the same hash as one that applied every entry. A changed record costs one
//! subtraction and one addition. The hash detects replicas that diverged because of a bug or a
//! failing disk. It is not collision-proof against an attacker who can choose records, and it
//! authenticates nothing.

use std::collections::{BTreeMap, VecDeque};
use zkpnet_base::codec::{self, CodecError};
use zkpnet_ledger::{Digest, Ledger, LogIndex};

/// Number of entries whose hash is remembered. They cover some seconds of a busy log, so that a
/// replica that lags a little can still be compared.
const REMEMBERED_MAX: usize = 4096;

/// The current hash, the hash of each record, and the hashes after recent entries.
#[derive(Debug, Default)]
pub(super) struct StateHash {
    sum: Sum,
    records: BTreeMap<Box<[u8]>, Sum>,
    remembered: VecDeque<(LogIndex, Digest)>,
}

impl StateHash {
    /// The hash of a ledger that was read from disk or from a snapshot, after entry `index`.
    pub(super) fn compute(ledger: &Ledger, index: Option<LogIndex>) -> Result<Self, CodecError> {
        let mut hash = Self::default();
        for record in ledger.stored_records() {
            let frame = codec::encode(&record)?;
            hash.change(&record.key(), Some(&frame));
        }
        if let Some(index) = index {
            hash.remember(index);
        }
        Ok(hash)
    }

    /// Updates the hash with a record's new content, encoded, or with its removal.
    pub(super) fn change(&mut self, key: &[u8], frame: Option<&[u8]>) {
        let before = match frame {
            Some(frame) => {
                let part = Sum::from_stored(key, frame);
                self.sum.add(part);
                match self.records.get_mut(key) {
                    Some(known) => Some(std::mem::replace(known, part)),
                    None => self.records.insert(key.into(), part),
                }
            }
            None => self.records.remove(key),
        };
        if let Some(before) = before {
            self.sum.subtract(before);
        }
    }

    /// Remembers the current hash as the one after entry `index`.
    pub(super) fn remember(&mut self, index: LogIndex) {
        if self.remembered.len() >= REMEMBERED_MAX {
            self.remembered.pop_front();
        }
        self.remembered.push_back((index, self.sum.digest()));
    }

    /// The hash after the newest entry.
    pub(super) fn newest(&self) -> Option<(LogIndex, Digest)> {
        self.remembered.back().copied()
    }

    /// The hash after this entry, if it is remembered.
    pub(super) fn at(&self, index: LogIndex) -> Option<Digest> {
        let found = self.remembered.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        self.remembered.get(found).map(|(_, digest)| *digest)
    }
}

/// The hash of stored records that are added one by one, in any order.
#[derive(Debug, Default)]
pub(super) struct StreamingStateHash(Sum);

impl StreamingStateHash {
    pub(super) fn add(&mut self, key: &[u8], frame: &[u8]) {
        self.0.add(Sum::from_stored(key, frame));
    }

    pub(super) fn digest(&self) -> Digest {
        self.0.digest()
    }
}

/// A 256-bit number, with the lowest 64 bits first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sum([u64; 4]);

impl Sum {
    fn from_stored(key: &[u8], frame: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new();
        // The length marks where the key ends and the value begins.
        hasher.update(&(key.len() as u64).to_le_bytes());
        hasher.update(key);
        hasher.update(frame);
        let hash = hasher.finalize();
        let mut words = [0; 4];
        for (word, bytes) in words.iter_mut().zip(hash.as_bytes().as_chunks::<8>().0) {
            *word = u64::from_le_bytes(*bytes);
        }
        Self(words)
    }

    fn add(&mut self, other: Self) {
        let mut carry = false;
        for (word, other) in self.0.iter_mut().zip(other.0) {
            (*word, carry) = word.carrying_add(other, carry);
        }
    }

    fn subtract(&mut self, other: Self) {
        let mut borrow = false;
        for (word, other) in self.0.iter_mut().zip(other.0) {
            (*word, borrow) = word.borrowing_sub(other, borrow);
        }
    }

    fn digest(self) -> Digest {
        let mut bytes = [0; 32];
        for (chunk, word) in bytes.as_chunks_mut::<8>().0.iter_mut().zip(self.0) {
            *chunk = word.to_le_bytes();
        }
        Digest(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u128) -> [u8; 16] {
        number.to_be_bytes()
    }

    #[test]
    fn the_order_of_changes_does_not_matter_and_their_content_does() {
        let mut one = StateHash::default();
        let mut other = StateHash::default();
        for number in 0..200 {
            one.change(&key(number), Some(&number.to_le_bytes()));
        }
        for number in (0..300).rev() {
            other.change(&key(number), Some(b"what it was before"));
            other.change(&key(number), Some(&number.to_le_bytes()));
        }
        assert_ne!(one.sum, other.sum, "100 records more");
        for number in 200..300 {
            other.change(&key(number), None);
        }
        assert_eq!(one.sum, other.sum);
        other.change(&key(7), Some(&8_u128.to_le_bytes()));
        assert_ne!(one.sum, other.sum, "one record differs");
    }

    #[test]
    fn the_content_of_two_records_cannot_be_swapped_unseen() {
        let mut one = StateHash::default();
        let mut other = StateHash::default();
        one.change(&key(1), Some(b"a"));
        one.change(&key(2), Some(b"b"));
        other.change(&key(1), Some(b"b"));
        other.change(&key(2), Some(b"a"));
        assert_ne!(one.sum, other.sum);
    }

    #[test]
    fn carries_and_borrows_run_through_all_words() {
        let one = Sum([1, 0, 0, 0]);
        let mut sum = Sum([u64::MAX; 4]);
        sum.add(one);
        assert_eq!(sum, Sum::default());
        sum.subtract(one);
        assert_eq!(sum, Sum([u64::MAX; 4]));
    }

    #[test]
    fn a_hash_is_remembered_for_as_many_entries_as_promised() {
        let mut hash = StateHash::default();
        for index in 0..=REMEMBERED_MAX as u64 {
            hash.change(&key(u128::from(index)), Some(b"x"));
            hash.remember(LogIndex(index));
        }
        assert_eq!(hash.at(LogIndex(0)), None);
        assert!(hash.at(LogIndex(1)).is_some());
        assert_eq!(
            hash.newest().map(|(_, digest)| digest),
            hash.at(LogIndex(REMEMBERED_MAX as u64))
        );
        assert_ne!(hash.at(LogIndex(1)), hash.at(LogIndex(2)));
    }
}

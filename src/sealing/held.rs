//! The keys of inputs that are not kept. Each task has its own, which exists only in the memory of
//! the leader that accepted the task, or of a successor to which that has passed it.
//!
//! The ciphertext takes the path of every other input, through the log, blobs and backups. The
//! data key does not open it. It is unreadable once its own key is gone.

use super::{DataKey, NUMBER_BYTES, OneKey, number_of};
use getrandom::SysRng;
use parking_lot::Mutex;
use rand_core::{Rng as _, UnwrapErr};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use zeroize::Zeroizing;
use zkpnet_base::codec::{self, CodecError};
use zkpnet_cipher::KEY_BYTES;
use zkpnet_ledger::TaskId;

/// Stands in the place of a data key's number.
const NUMBER: [u8; NUMBER_BYTES] = *b"not kept";
/// How many keys of earlier leaders' tags are held. A rolling restart adds one for each member.
const EARLIER_TAG_KEYS_MAX: usize = 16;
/// So many keys take about 200 kB.
const KEYS_PER_PART: usize = 4096;

/// A key without a task makes tags.
type Part = Vec<(Option<TaskId>, [u8; KEY_BYTES])>;

struct Held {
    bytes: Box<Zeroizing<[u8; KEY_BYTES]>>,
    /// When it was made, or came from another leader.
    since: Instant,
}

impl Held {
    fn new(bytes: &[u8; KEY_BYTES]) -> Self {
        Self { bytes: Box::new(Zeroizing::new(*bytes)), since: Instant::now() }
    }

    fn random() -> Self {
        let mut held = Self::new(&[0; KEY_BYTES]);
        UnwrapErr(SysRng).fill_bytes(held.bytes.as_mut_slice());
        held
    }

    fn for_input(&self) -> OneKey {
        OneKey { number: NUMBER, ..OneKey::new(&self.bytes) }
    }
}

#[derive(Default)]
struct Passing {
    of_tasks: BTreeMap<TaskId, Held>,
    /// The keys of earlier leaders' tags, oldest first.
    for_earlier_tags: VecDeque<Held>,
}

/// Clones share the keys.
#[derive(Clone)]
pub(super) struct HeldKeys {
    passing: Arc<Mutex<Passing>>,
    /// Makes the tags of these inputs. It lasts as long as the process.
    for_tags: Arc<Held>,
}

impl Default for HeldKeys {
    fn default() -> Self {
        Self { passing: Arc::default(), for_tags: Arc::new(Held::random()) }
    }
}

impl HeldKeys {
    /// Makes and holds the key of a task.
    pub(super) fn make(&self, task: TaskId) -> OneKey {
        let held = Held::random();
        let key = held.for_input();
        self.passing.lock().of_tasks.insert(task, held);
        key
    }

    pub(super) fn of(&self, task: TaskId) -> Option<OneKey> {
        self.passing.lock().of_tasks.get(&task).map(Held::for_input)
    }

    pub(super) fn for_new_tags(&self) -> OneKey {
        OneKey::new(&self.for_tags.bytes)
    }

    pub(super) fn for_tag(&self, number: [u8; NUMBER_BYTES]) -> Option<OneKey> {
        let passing = self.passing.lock();
        let all = std::iter::once(&*self.for_tags).chain(&passing.for_earlier_tags);
        all.map(|held| OneKey::new(&held.bytes)).find(|key| key.number == number)
    }
}

impl DataKey {
    /// Whether an input was sealed with a key that only leaders have held.
    pub fn is_not_kept(sealed: &[u8]) -> bool {
        number_of(sealed).is_some_and(|(number, _)| *number == NUMBER)
    }

    /// Whether this process holds the key of the task's input.
    pub fn holds(&self, task: TaskId) -> bool {
        self.1.passing.lock().of_tasks.contains_key(&task)
    }

    /// The tasks whose keys are held, each with the time for which it has been.
    pub fn held(&self) -> Vec<(TaskId, Duration)> {
        let passing = self.1.passing.lock();
        passing.of_tasks.iter().map(|(task, held)| (*task, held.since.elapsed())).collect()
    }

    /// Wipes the key of a task.
    pub fn release(&self, task: TaskId) {
        self.1.passing.lock().of_tasks.remove(&task);
    }

    /// Wipes the keys of tasks and of earlier leaders' tags that have been held for this long.
    pub fn release_older_than(&self, age: Duration) {
        let mut passing = self.1.passing.lock();
        passing.of_tasks.retain(|_, held| held.since.elapsed() < age);
        passing.for_earlier_tags.retain(|held| held.since.elapsed() < age);
    }

    /// All held keys, in parts for a successor's [`Self::take_held`]. They are not encrypted.
    pub fn held_parts(&self) -> Result<Vec<Vec<u8>>, CodecError> {
        let passing = self.1.passing.lock();
        let for_tags = passing.for_earlier_tags.iter().chain([&*self.1.for_tags]);
        let of_tasks = passing.of_tasks.iter().map(|(task, held)| (Some(*task), **held.bytes));
        let all: Part = for_tags.map(|held| (None, **held.bytes)).chain(of_tasks).collect();
        drop(passing);
        all.chunks(KEYS_PER_PART).map(|part| codec::encode(&part)).collect()
    }

    pub fn take_held(&self, part: &[u8]) -> Result<(), CodecError> {
        let part: Part = codec::decode(part)?;
        let mut passing = self.1.passing.lock();
        for (task, bytes) in &part {
            if let Some(task) = task {
                passing.of_tasks.insert(*task, Held::new(bytes));
                continue;
            }
            let earlier = &mut passing.for_earlier_tags;
            earlier.retain(|held| **held.bytes != *bytes);
            earlier.push_back(Held::new(bytes));
            earlier.drain(..earlier.len().saturating_sub(EARLIER_TAG_KEYS_MAX));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OpenError;

    #[test]
    fn only_the_process_that_holds_a_tasks_key_opens_its_input() {
        let task = TaskId(uuid::Uuid::from_u128(1));
        let leader = DataKey::from_bytes(&[7; KEY_BYTES]);
        let options = zkpnet_ledger::TaskOptions { keeps_inputs: false, ..Default::default() };
        let sealed = leader.seal_input(task, b"secret", 64, &options).unwrap();
        assert_eq!(sealed.len(), leader.seal(task, b"secret", 64).unwrap().len());
        assert_eq!(**leader.clone().open(task, &sealed).unwrap(), *b"secret");
        let same_data_key = DataKey::from_bytes(&[7; KEY_BYTES]);
        assert_eq!(same_data_key.open(task, &sealed), Err(OpenError::Unreadable));
        // A new data key must not make it readable.
        assert_eq!(leader.reseal(task, &sealed), Ok(None));
        leader.release(task);
        assert_eq!(leader.open(task, &sealed), Err(OpenError::Unreadable));
        assert!(leader.held().is_empty());
    }

    fn pass(from: &DataKey) -> DataKey {
        let successor = DataKey::from_bytes(&[7; KEY_BYTES]);
        from.held_parts().unwrap().iter().for_each(|part| successor.take_held(part).unwrap());
        successor
    }

    #[test]
    fn a_successor_opens_the_inputs_and_compares_the_tags_until_it_wipes_their_keys() {
        let tasks = (0..=KEYS_PER_PART as u128).map(|number| TaskId(uuid::Uuid::from_u128(number)));
        let leader = DataKey::from_bytes(&[7; KEY_BYTES]);
        let options = zkpnet_ledger::TaskOptions { keeps_inputs: false, ..Default::default() };
        let seal = |task| (task, leader.seal_input(task, b"secret", 0, &options).unwrap());
        let sealed: Vec<_> = tasks.map(seal).collect();
        let tenant = zkpnet_ledger::TenantId(1);
        let inputs = crate::InputDigest::of_inputs(b"{}", &options);
        let tag = leader.tag(tenant, &inputs, false);

        let third = pass(&pass(&leader));
        third.release_older_than(Duration::from_secs(3600));
        assert!(
            sealed.iter().all(|(task, input)| **third.open(*task, input).unwrap() == *b"secret")
        );
        assert_eq!(third.matches(&tag, tenant, &inputs), Some(true));
        third.release_older_than(Duration::ZERO);
        assert!(third.held().is_empty());
        assert_eq!(third.matches(&tag, tenant, &inputs), None);

        leader.release_older_than(Duration::ZERO);
        let last = (0..EARLIER_TAG_KEYS_MAX).fold(leader, |leader, _| pass(&leader));
        assert_eq!(last.matches(&tag, tenant, &inputs), Some(true));
        assert_eq!(pass(&last).matches(&tag, tenant, &inputs), None);
    }
}

//! Gives tables to the keys that a library's caller uses often. Workers plan their own memory.
//!
//! All loaded keys of the process share one budget with their tables. One thread makes tables, and
//! works only while no proof runs.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};

use zkpnet_groth16_core::Prover;
use zkpnet_groth16_core::tables::{Coverage, PROOFS_TO_EARN};

/// The most bytes of all tables together. This is a worker's default.
const TABLES_BYTES_MAX: u64 = 512 << 20;
/// The rest of the machine's free memory is left to the caller.
const FREE_ONE_IN: u64 = 4;

pub(crate) struct KeyBudget {
    /// The most bytes of keys and tables together. Keys may exceed it, and then leave no room.
    budget: u64,
    state: Mutex<State>,
    idle: Condvar,
}

#[derive(Default)]
struct State {
    /// The least recently used come first.
    keys: Vec<Key>,
    running_proofs: usize,
    is_making: bool,
}

struct Key {
    prover: Weak<Prover>,
    /// Proofs since the key was loaded, lost its tables, or found no room for them.
    proofs: u64,
    /// Whether its tables were made here. A worker's keys are listed too, but make no proofs here.
    is_managed: bool,
}

/// A proof that runs.
pub(crate) struct Running<'a> {
    budget: &'static KeyBudget,
    prover: &'a Arc<Prover>,
}

impl KeyBudget {
    pub(crate) fn new(budget: u64) -> Self {
        Self { budget, state: Mutex::default(), idle: Condvar::new() }
    }

    pub(crate) fn add(&self, prover: &Arc<Prover>) {
        let mut state = self.state();
        state.keys.retain(|key| key.prover.strong_count() > 0);
        state.keys.push(Key { prover: Arc::downgrade(prover), proofs: 0, is_managed: false });
    }

    /// Drops tables until the budget has room for a load or a proof. `bytes` is called only if
    /// there are tables.
    pub(crate) fn make_way_for(&self, bytes: impl FnOnce() -> u64) {
        let mut state = self.state();
        if !state.keys.iter().any(|key| key.with_tables().is_some()) {
            return;
        }
        let bytes = bytes();
        while state.sum(Prover::key_bytes).saturating_add(bytes) > self.budget && state.evict() {}
    }

    /// Drops the tables of the least recently used key. False if no key has any.
    pub(crate) fn evict(&self) -> bool {
        self.state().evict()
    }

    pub(crate) fn begin_proof<'a>(&'static self, prover: &'a Arc<Prover>) -> Running<'a> {
        self.make_way_for(|| proof_bytes(prover));
        self.state().running_proofs += 1;
        Running { budget: self, prover }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait_until_idle(&self) {
        drop(self.idle.wait_while(self.state(), |state| state.running_proofs > 0));
    }

    fn make(&self, prover: &Prover) {
        self.wait_until_idle();
        let bytes_max = self.free_bytes_for(prover);
        // Rust would end the process if the system refused the memory, as under `ulimit -v`.
        let bytes = prover.tables().planned_bytes(Coverage::Gaining, bytes_max);
        let is_granted = || Vec::<u8>::new().try_reserve_exact(2 * bytes as usize).is_ok();
        if bytes > 0
            && is_granted()
            && let Ok(pool) = rayon::ThreadPoolBuilder::new().num_threads(1).build()
        {
            let pause = || self.wait_until_idle();
            pool.install(|| prover.tables().make(Coverage::Gaining, bytes_max, &pause));
        }
        // An eviction may have taken the first tables. The key then earns all of them again.
        if prover.tables_bytes() < bytes {
            prover.drop_tables();
        }
        self.state().is_making = false;
        // A key may have been loaded meanwhile.
        self.make_way_for(|| 0);
    }

    fn free_bytes_for(&self, prover: &Prover) -> u64 {
        let of_machine = zkpnet_system::memory().map_or(u64::MAX, |memory| memory.free_bytes);
        let state = self.state();
        // A proof with tables has more buckets.
        let used = state.sum(Prover::key_bytes) + 2 * proof_bytes(prover);
        let of_tables = TABLES_BYTES_MAX.saturating_sub(state.sum(Prover::tables_bytes));
        self.budget.saturating_sub(used).min(of_tables).min(of_machine / FREE_ONE_IN)
    }
}

fn proof_bytes(prover: &Prover) -> u64 {
    prover.proof_bound().on(rayon::current_num_threads())
}

impl Key {
    fn with_tables(&self) -> Option<Arc<Prover>> {
        self.prover.upgrade().filter(|prover| self.is_managed && prover.tables_bytes() > 0)
    }
}

impl State {
    fn sum(&self, bytes: fn(&Prover) -> u64) -> u64 {
        self.keys.iter().filter_map(|key| key.prover.upgrade()).map(|prover| bytes(&prover)).sum()
    }

    fn evict(&mut self) -> bool {
        let found = self.keys.iter_mut().find_map(|key| Some((key.with_tables()?, key)));
        let Some((prover, key)) = found else { return false };
        prover.drop_tables();
        key.proofs = 0;
        true
    }

    /// Counts a proof. True if its key is now due for tables.
    fn count(&mut self, prover: &Arc<Prover>) -> bool {
        let is_own = |key: &Key| key.prover.as_ptr() == Arc::as_ptr(prover);
        let Some(index) = self.keys.iter().position(is_own) else { return false };
        let mut key = self.keys.remove(index);
        key.proofs += 1;
        let is_due = key.proofs >= PROOFS_TO_EARN && !self.is_making && prover.tables_bytes() == 0;
        if is_due {
            key.proofs = 0;
            key.is_managed = true;
        }
        self.keys.push(key);
        is_due
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        let budget = self.budget;
        let mut state = budget.state();
        state.running_proofs -= 1;
        budget.idle.notify_all();
        if state.count(self.prover) {
            let prover = Arc::clone(self.prover);
            let thread = std::thread::Builder::new().name("zkpnet-tables".to_owned());
            // Without the thread, proofs continue without tables.
            state.is_making = thread.spawn(move || budget.make(&prover)).is_ok();
        }
    }
}

#[cfg(test)]
mod tests;

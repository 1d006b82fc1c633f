//! Counts what leaves deleted inputs in the node's files, until [`crate::erasure`] removes them.

use super::LedgerReader;
use crate::files::{RewriteError, guarded};
use crate::types::{LogId, StoreError};
use redb::Durability;
use std::sync::atomic::AtomicBool;

/// The deletions up to an entry that are not erased yet.
pub(crate) struct Unerased {
    pub(crate) deletions: u64,
    pub(crate) applied: LogId,
}

impl LedgerReader {
    /// Adds `more` deletions. Returns all of them, if there are any. Blocks.
    pub(crate) fn unerased_with(&self, more: u64) -> Result<Option<Unerased>, StoreError> {
        let core = self.store.upgrade().ok_or_else(|| self.closed())?;
        let mut state = core.state.lock();
        state.deletions += more;
        let applied = state.progress.applied.filter(|_| state.deletions > 0);
        Ok(applied.map(|applied| Unerased { deletions: state.deletions, applied }))
    }

    /// Erases these deletions from the ledger's file, and records that. The log and the current
    /// snapshot must be free of them. Blocks.
    pub(crate) fn erase(&self, deletions: u64, stop: &AtomicBool) -> Result<(), RewriteError> {
        let core = self.store.upgrade().ok_or_else(|| self.closed())?;
        core.snapshots.remove_others()?;
        core.catch_up()?;
        guarded(&self.path, || Ok(core.store.rewrite(stop)))??;
        let mut state = core.begin()?;
        core.write_out(&mut state)?;
        state.deletions -= deletions;
        let none = &mut std::iter::empty();
        let is_erased = state.deletions == 0;
        core.store.write(none, &[], &state.progress, is_erased, Durability::Immediate)?;
        core.note_end();
        Ok(())
    }
}

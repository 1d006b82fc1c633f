//! Rewrites `ledger.redb` while entries are applied. The copy starts from one view. The store notes
//! the keys that change after it, and their rows are copied again.

use super::{BODIES, LedgerStore, META, RECORDS};
use crate::files::{Rewrite, RewriteError, View, copy_failed, copy_table};
use redb::{Durability, ReadTransaction, ReadableTable as _, WriteTransaction};
use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;

/// The copy catches up in passes, until one has had so few rows. The last one holds up the node.
const ROWS_FEW: usize = 1024;
const PASSES_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct ChangedKeys {
    pub(super) records: BTreeSet<Vec<u8>>,
    pub(super) bodies: BTreeSet<Vec<u8>>,
}

impl ChangedKeys {
    fn copy(&self, from: &ReadTransaction, to: &WriteTransaction) -> Result<(), RewriteError> {
        for (table, keys) in [(RECORDS, &self.records), (BODIES, &self.bodies)] {
            let from = from.open_table(table).map_err(copy_failed)?;
            let mut to = to.open_table(table).map_err(copy_failed)?;
            for key in keys {
                let value = from.get(key.as_slice()).map_err(copy_failed)?;
                super::put(&mut to, key, value.as_ref().map(redb::AccessGuard::value))
                    .map_err(copy_failed)?;
            }
        }
        Ok(())
    }
}

impl LedgerStore {
    /// Replaces the file with one that has nothing of what was deleted before this call. Blocks.
    pub(crate) fn rewrite(&self, stop: &AtomicBool) -> Result<(), RewriteError> {
        *self.changed.lock() = Some(ChangedKeys::default());
        let rewritten = self.rewrite_noting_changes(stop);
        *self.changed.lock() = None;
        rewritten
    }

    fn rewrite_noting_changes(&self, stop: &AtomicBool) -> Result<(), RewriteError> {
        let rewrite = Rewrite::begin(&self.file)?;
        let (view, _) = self.view_with_changes()?;
        rewrite.write(|copy| {
            copy_table(RECORDS, &view, copy, stop)?;
            copy_table(BODIES, &view, copy, stop)
        })?;
        drop(view);
        for _ in 0..PASSES_MAX {
            let (view, changed) = self.view_with_changes()?;
            rewrite.write(|copy| changed.copy(&view, copy))?;
            if changed.records.len() + changed.bodies.len() <= ROWS_FEW {
                break;
            }
        }
        rewrite.finish(|view, copy| {
            self.take_changes()?.copy(view, copy)?;
            copy_table(META, view, copy, stop)
        })
    }

    /// A view, and the keys that have changed between the previous one and it.
    fn view_with_changes(&self) -> Result<(View, ChangedKeys), RewriteError> {
        // A write notes its keys before it commits, so none may be in progress.
        let _no_write = self.file.begin_write(Durability::None)?;
        Ok((self.read()?, self.take_changes()?))
    }

    /// Fails if a snapshot has replaced all rows.
    fn take_changes(&self) -> Result<ChangedKeys, RewriteError> {
        self.changed.lock().as_mut().map(std::mem::take).ok_or(RewriteError::Interrupted)
    }
}

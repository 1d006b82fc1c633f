//! Replaces an open database with a copy of its current content.
//!
//! redb never wipes deleted values. They stay in free pages and in the unused parts of other pages,
//! even after a compaction. A new file has only what was copied to it.
//!
//! The copy is made beside the running database, which is held up only for the last changes. It
//! gets the database's name when it is complete and durable, and before anything else is written to
//! it. So a crash leaves either file under that name, with all that was committed.

use super::{DatabaseFile, Opened, file_error, not_opened, sync_directory};
use crate::open_file::OpenFile;
use crate::types::StoreError;
use redb::{
    Database, Durability, Key, ReadTransaction, ReadableDatabase as _, ReadableTable as _,
    TableDefinition, WriteTransaction,
};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Why a rewrite has left the database as it was.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RewriteError {
    #[error("the files were replaced or closed meanwhile")]
    Interrupted,
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("a copy of the files failed: {0}")]
    Copy(#[from] Box<redb::Error>),
}

pub(crate) fn copy_failed(error: impl Into<redb::Error>) -> RewriteError {
    Box::new(error.into()).into()
}

pub(super) fn copy_path(database: &Path) -> PathBuf {
    database.with_extension("copy")
}

/// A copy that is being made. Dropping it deletes it.
pub(crate) struct Rewrite<'a> {
    original: &'a DatabaseFile,
    database: Database,
    file: OpenFile,
    name: TemporaryName,
}

struct TemporaryName(PathBuf);

impl Drop for TemporaryName {
    fn drop(&mut self) {
        // The next start removes a file that stays.
        let _ = std::fs::remove_file(&self.0);
    }
}

impl<'a> Rewrite<'a> {
    pub(crate) fn begin(original: &'a DatabaseFile) -> Result<Self, StoreError> {
        let name = TemporaryName(copy_path(&original.path));
        let file = zkpnet_system::recreate_private(&name.0)
            .and_then(|file| OpenFile::new(file, &original.path))
            .map_err(file_error(&name.0, "creating"))?;
        let database = Database::builder()
            .set_cache_size(original.cache_bytes)
            .create_with_backend(file.clone())
            .map_err(|error| not_opened(&name.0, error))?;
        Ok(Self { original, database, file, name })
    }

    /// Writes to the copy, durably. Blocks.
    pub(crate) fn write<T>(
        &self,
        work: impl FnOnce(&WriteTransaction) -> Result<T, RewriteError>,
    ) -> Result<T, RewriteError> {
        let mut transaction = self.database.begin_write().map_err(copy_failed)?;
        transaction.set_durability(Durability::Immediate).map_err(copy_failed)?;
        // This implies a commit in two phases, so redb never falls back to an incomplete copy.
        transaction.set_quick_repair(true);
        let result = work(&transaction)?;
        transaction.commit().map_err(copy_failed)?;
        Ok(result)
    }

    /// Lets `complete` add the last changes, and puts the copy in the original's place. No other
    /// transaction begins meanwhile. Blocks.
    pub(crate) fn finish(
        self,
        complete: impl FnOnce(&ReadTransaction, &WriteTransaction) -> Result<(), RewriteError>,
    ) -> Result<(), RewriteError> {
        let original = self.original;
        let mut slot = original.database.write();
        let (Some(Opened::ForWriting(old)), Some(open_file)) =
            (slot.as_deref(), &original.open_file)
        else {
            return Err(RewriteError::Interrupted);
        };
        // This waits for the write in progress.
        old.begin_write().map_err(copy_failed)?.abort().map_err(copy_failed)?;
        let view = old.begin_read().map_err(copy_failed)?;
        self.write(|copy| complete(&view, copy))?;
        drop(view);

        let mut open_file = open_file.lock();
        // The copy would replace another node's file, or hide that the log was lost.
        if open_file.is_lost() || !self.file.is_at(&self.name.0) {
            return Err(RewriteError::Interrupted);
        }
        let renamed = zkpnet_system::rename(&self.name.0, &original.path);
        renamed.map_err(file_error(&self.name.0, "renaming"))?;
        let old_file = std::mem::replace(&mut *open_file, self.file);
        drop(open_file);
        // If the new name is not durable, a power failure could undo later writes to either file.
        // So the database stays closed, and the next write stops the node.
        let synced = original.path.parent().map_or(Ok(()), sync_directory);
        let new = synced.is_ok().then(|| Arc::new(Opened::ForWriting(self.database)));
        let old = std::mem::replace(&mut *slot, new);
        drop(slot);
        // Closing a large file takes long.
        drop((old, old_file));
        Ok(synced?)
    }
}

/// Copies all rows of a table, unless `stop` is set meanwhile.
pub(crate) fn copy_table<K: Key + 'static>(
    table: TableDefinition<'_, K, &'static [u8]>,
    from: &ReadTransaction,
    to: &WriteTransaction,
    stop: &AtomicBool,
) -> Result<(), RewriteError> {
    let from = from.open_table(table).map_err(copy_failed)?;
    let mut to = to.open_table(table).map_err(copy_failed)?;
    for row in from.iter().map_err(copy_failed)? {
        if stop.load(Ordering::Relaxed) {
            return Err(RewriteError::Interrupted);
        }
        let (key, value) = row.map_err(copy_failed)?;
        to.insert(key.value(), value.value()).map_err(copy_failed)?;
    }
    Ok(())
}

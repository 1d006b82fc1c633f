//! Opens and reads redb files, and adds the file's path to their errors. Both databases of a node
//! use it.

mod rewrite;

pub(super) use rewrite::{Rewrite, RewriteError, copy_failed, copy_table};

use super::open_file::OpenFile;
use super::types::StoreError;
use parking_lot::{Mutex, RwLock};
use redb::{
    CompactionError, CompactionMode, Database, DatabaseError, Durability, ReadOnlyDatabase,
    ReadTransaction, ReadableDatabase as _, ReadableTableMetadata as _, WriteTransaction,
};
use std::any::Any;
use std::fmt;
use std::fs::File;
use std::io;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a compaction waits for the transactions in progress. New ones wait meanwhile.
const TRANSACTIONS_LIMIT: Duration = Duration::from_millis(200);

/// A database with the path that its errors name.
#[derive(Debug)]
pub(super) struct DatabaseFile {
    /// `None` once it is closed. Only a compaction and a [`Rewrite`] lock it for writing.
    database: RwLock<Option<Arc<Opened>>>,
    pub(super) path: PathBuf,
    cache_bytes: usize,
    /// `None` unless the database is a file that is open for writing. A [`Rewrite`] replaces it.
    pub(super) open_file: Option<Arc<Mutex<OpenFile>>>,
}

/// A consistent view of a database. It stays readable when a [`Rewrite`] replaces the file.
#[derive(Debug)]
pub(super) struct View {
    transaction: ReadTransaction,
    _database: Arc<Opened>,
}

impl Deref for View {
    type Target = ReadTransaction;

    fn deref(&self) -> &ReadTransaction {
        &self.transaction
    }
}

enum Opened {
    ForWriting(Database),
    ForReading(ReadOnlyDatabase),
}

impl fmt::Debug for Opened {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ForWriting(_) => "for writing",
            Self::ForReading(_) => "for reading",
        })
    }
}

impl Drop for DatabaseFile {
    fn drop(&mut self) {
        // Closing writes the allocator's state. That can panic if the file is damaged.
        let database = self.database.get_mut().take();
        let closed = guarded(&self.path, || {
            drop(database);
            Ok(())
        });
        if let Err(error) = closed {
            tracing::error!(%error, "a database was not closed in order");
        }
    }
}

impl DatabaseFile {
    /// Opens the file or creates it. redb keeps it locked until this is dropped.
    pub(super) fn open(path: &Path, cache_bytes: usize) -> Result<Self, StoreError> {
        if path.exists() {
            forget_cached(path)?;
        } else {
            make(path)?;
        }
        let failed = |source| StoreError::File { file: path.to_owned(), doing: "opening", source };
        let file = File::options().read(true).write(true).open(path).map_err(failed)?;
        // redb would make a new database of a file that has lost its content.
        if file.metadata().map_err(failed)?.len() == 0 {
            return Err(failed(io::Error::new(io::ErrorKind::InvalidData, "the file is empty")));
        }
        let file = OpenFile::new(file, path).map_err(failed)?;
        let opened = guarded(path, || {
            Ok(Database::builder().set_cache_size(cache_bytes).create_with_backend(file.clone()))
        })?;
        let database = Opened::ForWriting(opened.map_err(|error| not_opened(path, error))?);
        // A crash may have left a copy. This process has the lock, so no other is writing it.
        let _ = std::fs::remove_file(rewrite::copy_path(path));
        Ok(Self {
            database: RwLock::new(Some(Arc::new(database))),
            path: path.to_owned(),
            cache_bytes,
            open_file: Some(Arc::new(Mutex::new(file))),
        })
    }

    #[cfg(test)]
    pub(super) fn new(database: Database, path: &Path) -> Self {
        Self {
            database: RwLock::new(Some(Arc::new(Opened::ForWriting(database)))),
            path: path.to_owned(),
            cache_bytes: 0,
            open_file: None,
        }
    }

    /// Opens an existing file without changing it. Several processes may do so at a time, but not
    /// while a node runs on the file.
    pub(super) fn open_for_reading(path: &Path, cache_bytes: usize) -> Result<Self, StoreError> {
        // redb's own error for a missing file reads as if the file were damaged.
        File::open(path).map_err(|source| StoreError::File {
            file: path.to_owned(),
            doing: "opening",
            source,
        })?;
        let opened = guarded(path, || {
            Ok(Database::builder().set_cache_size(cache_bytes).open_read_only(path))
        })?;
        let database = opened.map_err(|error| match error {
            DatabaseError::RepairAborted => StoreError::NotClosed { file: path.to_owned() },
            other => not_opened(path, other),
        })?;
        Ok(Self {
            database: RwLock::new(Some(Arc::new(Opened::ForReading(database)))),
            path: path.to_owned(),
            cache_bytes,
            open_file: None,
        })
    }

    pub(super) fn begin_read(&self) -> Result<View, StoreError> {
        let database = self.database.read();
        let database = database.as_ref().ok_or_else(|| self.closed())?;
        let begun = match &**database {
            Opened::ForWriting(database) => database.begin_read(),
            Opened::ForReading(database) => database.begin_read(),
        };
        let transaction = begun.map_err(self.failed("reading"))?;
        Ok(View { transaction, _database: database.clone() })
    }

    /// Waits until an earlier write transaction has ended.
    pub(super) fn begin_write(
        &self,
        durability: Durability,
    ) -> Result<WriteTransaction, StoreError> {
        let database = self.database.read();
        let Some(Opened::ForWriting(database)) = database.as_deref() else {
            return Err(self.closed());
        };
        let mut transaction = database.begin_write().map_err(self.failed("writing"))?;
        transaction.set_durability(durability).map_err(self.failed("writing"))?;
        Ok(transaction)
    }

    /// The size of the pages that the tables use. This reads all of them. Blocks.
    pub(super) fn used_bytes(&self) -> Result<u64, StoreError> {
        let sum = |view: &ReadTransaction| -> Result<u64, redb::Error> {
            let mut bytes = 0;
            for table in view.list_tables()? {
                let stats = view.open_untyped_table(table)?.stats()?;
                bytes += stats.stored_bytes() + stats.metadata_bytes() + stats.fragmented_bytes();
            }
            Ok(bytes)
        };
        guarded(&self.path, || sum(&*self.begin_read()?).map_err(self.failed("measuring")))
    }

    /// Moves the used pages to the front, and cuts off the rest. That needs no free space. Returns
    /// `false` if a long transaction, such as that of a backup, prevents it. Blocks.
    pub(super) fn compact(&self) -> Result<bool, StoreError> {
        let mut database = self.database.write();
        let database = database.as_mut().ok_or_else(|| self.closed())?;
        let began = Instant::now();
        guarded(&self.path, || {
            while began.elapsed() < TRANSACTIONS_LIMIT {
                match Arc::get_mut(database) {
                    // A view is in use.
                    None => {}
                    Some(Opened::ForReading(_)) => return Err(self.closed()),
                    Some(Opened::ForWriting(database)) => {
                        match database.compact(CompactionMode::Balanced) {
                            Err(CompactionError::TransactionInProgress) => {}
                            ended => return ended.map(|_| true).map_err(self.failed("compacting")),
                        }
                    }
                }
                std::thread::sleep(Duration::from_millis(1));
            }
            Ok(false)
        })
    }

    /// Adds the file and the failed operation to an error of redb.
    pub(super) fn failed<E: Into<redb::Error>>(
        &self,
        doing: &'static str,
    ) -> impl FnOnce(E) -> StoreError + use<'_, E> {
        move |error| StoreError::Database {
            file: self.path.clone(),
            doing,
            source: Box::new(error.into()),
        }
    }

    pub(super) fn closed(&self) -> StoreError {
        StoreError::Closed { file: self.path.clone() }
    }

    pub(super) fn inconsistent(&self, detail: impl Into<String>) -> StoreError {
        StoreError::Inconsistent { file: self.path.clone(), detail: detail.into() }
    }
}

pub(super) fn file_error(
    path: &Path,
    doing: &'static str,
) -> impl FnOnce(io::Error) -> StoreError + use<> {
    let file = path.to_owned();
    move |source| StoreError::File { file, doing, source }
}

fn not_opened(path: &Path, error: DatabaseError) -> StoreError {
    match error {
        DatabaseError::DatabaseAlreadyOpen => StoreError::InUse { file: path.to_owned() },
        // The disk is full or failing. It may recover later.
        DatabaseError::Storage(redb::StorageError::Io(source)) => {
            StoreError::File { file: path.to_owned(), doing: "opening", source }
        }
        other => StoreError::Unreadable { file: path.to_owned(), detail: other.to_string() },
    }
}

/// Makes sure that the file is read from the disk and not from the page cache. After a failed
/// fsync, Linux treats the pages that it could not write as written. A process that starts then
/// would read them and confirm data that a power failure destroys. So this writes all dirty pages
/// first, reports an error of that, and then drops the cached pages.
pub(super) fn forget_cached(path: &Path) -> Result<(), StoreError> {
    let failed = |source| StoreError::File { file: path.to_owned(), doing: "syncing", source };
    // Windows can only sync files that are open for writing.
    let file = File::options().read(true).write(true).open(path).map_err(failed)?;
    file.sync_all().map_err(failed)?;
    if let Err(error) = zkpnet_system::drop_cached_pages(&file) {
        // Some file systems have no page cache.
        tracing::debug!(
            %error,
            file = %path.display(),
            "the system's memory of a file was not dropped"
        );
    }
    Ok(())
}

/// Creates an empty database under a temporary name, and gives it its final name when it is
/// complete. Otherwise a process that is killed while redb writes the header would leave a file
/// that cannot be opened.
fn make(path: &Path) -> Result<(), StoreError> {
    let half_made = path.with_extension("new");
    let failed = |source| StoreError::File { file: half_made.clone(), doing: "creating", source };
    match std::fs::remove_file(&half_made) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
        _ => {}
    }
    let made = guarded(&half_made, || Ok(Database::builder().create(&half_made)))?;
    drop(made.map_err(|error| not_opened(path, error))?);
    zkpnet_system::open_for_maintenance(&half_made)
        .and_then(|file| file.sync_all())
        .map_err(failed)?;
    // A hard link fails if another process has created the file meanwhile. A rename would replace
    // that file.
    match std::fs::hard_link(&half_made, path) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => {
            zkpnet_system::rename(&half_made, path).map_err(failed)?;
        }
        _ => std::fs::remove_file(&half_made).map_err(failed)?,
    }
    path.parent().map_or(Ok(()), sync_directory)
}

/// Runs code that reads a possibly damaged file. redb checks most of what it reads. If damage still
/// makes it panic, this returns an error for the file, and the process continues.
pub(super) fn guarded<T>(
    path: &Path,
    read: impl FnOnce() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|panic| {
        Err(StoreError::Unreadable { file: path.to_owned(), detail: panic_text(&*panic) })
    })
}

fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("reading it panicked").to_owned()
}

pub(super) fn make_directory(directory: &Path) -> Result<(), StoreError> {
    zkpnet_system::git::create_ignored(directory, zkpnet_system::create_private_folders).map_err(
        |source| StoreError::File { file: directory.to_owned(), doing: "creating", source },
    )
}

/// Makes the names in a directory durable.
pub(super) fn sync_directory(directory: &Path) -> Result<(), StoreError> {
    zkpnet_system::sync_folder(directory).map_err(|source| StoreError::File {
        file: directory.to_owned(),
        doing: "syncing",
        source,
    })
}

/// Marker file of a restore that has not ended.
pub(super) const RESTORE_UNFINISHED: &str = "restore.unfinished";

/// Refuses a directory in which a restore has not ended.
pub(super) fn refuse_unfinished_restore(directory: &Path) -> Result<(), StoreError> {
    if directory.join(RESTORE_UNFINISHED).exists() {
        return Err(StoreError::Unfinished { directory: directory.to_owned() });
    }
    Ok(())
}

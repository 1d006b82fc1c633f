//! Reads certificates and secrets again when their files change. Every role uses this for all of
//! them.
//!
//! A change counts once two checks in a row have found the same bytes, so a file that is being
//! written is not used. Files that cannot be used are reported once and tried again. Until then,
//! the old value stays.

use crate::common::lock;
use crate::log;
use std::fmt;
use std::fs::File;
use std::io::Read as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use zeroize::Zeroizing;

/// The time between two checks.
pub const LOOK_EVERY: Duration = Duration::from_millis(400);
/// How much of a file is compared. All public authorities together take less than a tenth.
const COMPARED_BYTES_MAX: u64 = 4 << 20;

/// A value that follows its files. Clones share it.
#[derive(Debug)]
pub struct Reloaded<T>(Arc<Mutex<Arc<T>>>);

impl<T> Clone for Reloaded<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// A value that changes only with [`Reloaded::set`].
impl<T> From<T> for Reloaded<T> {
    fn from(value: T) -> Self {
        Self(Arc::new(Mutex::new(Arc::new(value))))
    }
}

impl<T: Send + Sync + 'static> Reloaded<T> {
    /// Calls `read` now, and after each change until the last clone is dropped. Each value has a
    /// thread of its own, so a file system that hangs holds up no request and no other value.
    pub fn open<E: fmt::Display>(
        mut watch: Watch,
        read: impl Fn() -> Result<T, E> + Send + 'static,
    ) -> Result<Self, E> {
        let (value, what) = (Self::from(read()?), watch.what);
        let weak = Arc::downgrade(&value.0);
        let follow = move || {
            while let Some(value) = weak.upgrade().map(Self) {
                if watch.has_changed() {
                    match catch_unwind(AssertUnwindSafe(&read)) {
                        Ok(read) => watch.report(read.map(|new| value.set(new))),
                        Err(_) => watch.report(Err("reading them panicked")),
                    }
                }
                drop(value);
                std::thread::sleep(LOOK_EVERY);
            }
        };
        if let Err(error) = std::thread::Builder::new().name("reload".to_owned()).spawn(follow) {
            log::error!(%error, "new {what} will need a restart");
        }
        Ok(value)
    }

    /// The current value. This reads no file.
    pub fn get(&self) -> Arc<T> {
        Arc::clone(&lock(&self.0))
    }

    pub fn set(&self, value: T) {
        *lock(&self.0) = Arc::new(value);
    }
}

/// Notices changes of some files, and logs what became of them.
#[derive(Clone)]
pub struct Watch {
    /// What the files hold, in the plural.
    what: &'static str,
    files: Vec<PathBuf>,
    in_use: Stamps,
    seen: Stamps,
    reported: Option<String>,
}

/// The hash of each file. Its time and length can stay the same when two lines change places.
type Stamps = Vec<Option<blake3::Hash>>;

impl Watch {
    /// Call this before the files are read, so that no change is missed.
    pub fn new(what: &'static str, files: Vec<PathBuf>) -> Self {
        let seen = stamps(&files);
        Self { what, files, in_use: seen.clone(), seen, reported: None }
    }

    /// Whether the files should be read again. Blocks.
    pub fn has_changed(&mut self) -> bool {
        let before = std::mem::replace(&mut self.seen, stamps(&self.files));
        if before != self.seen {
            self.reported = None;
        }
        before == self.seen && self.seen != self.in_use
    }

    /// Takes the outcome of a change.
    pub fn report(&mut self, outcome: Result<(), impl fmt::Display>) {
        let (what, files) = (self.what, &self.files);
        match outcome.map_err(|error| error.to_string()) {
            Ok(()) => {
                log::info!(?files, "new {what} are in use");
                self.in_use.clone_from(&self.seen);
            }
            Err(error) if self.reported.as_ref() != Some(&error) => {
                log::warn!(%error, "the new {what} cannot be used, the old ones stay");
                self.reported = Some(error);
            }
            Err(_) => {}
        }
    }
}

fn stamps(files: &[PathBuf]) -> Stamps {
    let stamp = |path: &Path| {
        // A pipe can be read only once.
        let file = path.is_file().then(|| File::open(path))?.ok()?;
        let mut bytes = Zeroizing::new(Vec::new());
        file.take(COMPARED_BYTES_MAX).read_to_end(&mut bytes).ok()?;
        Some(blake3::hash(&bytes))
    };
    files.iter().map(|path| stamp(path)).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_change_counts_once_it_is_complete_and_until_it_is_used() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let write = |text: &str| {
            std::fs::write(&file, text).unwrap();
            file.as_file().set_modified(std::time::UNIX_EPOCH).unwrap();
        };
        write("old\nnew");
        let mut watch = Watch::new("tokens", vec![file.path().to_owned()]);
        assert!(!watch.has_changed());
        for text in ["ne", "new\nold"] {
            write(text);
            assert!(!watch.has_changed(), "{text}");
        }
        assert!(watch.has_changed());
        watch.report(Err("not yet"));
        assert!(watch.has_changed());
        watch.report(Ok::<_, &str>(()));
        assert!(!watch.has_changed());
    }
}

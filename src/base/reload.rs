//! Reads certificates and secrets again when their files change. Every role uses this for all of
//! them.
//!
//! A change counts once two checks in a row have found the same bytes, so a file that is being
//! written is not used. Files that cannot be used are reported once and tried again. Until then,
//! the old value stays, and [`FileChecks`] has a finding.

use crate::common::millis;
use crate::finding::Finding;
use crate::write_check::WriteCheck;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::Read as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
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
        watch: Watch,
        read: impl Fn() -> Result<T, E> + Send + 'static,
    ) -> Result<Self, E> {
        Self::open_comparing(watch, move |_| read())
    }

    /// Like [`Self::open`]. After a change, `read` gets the value that is in use.
    pub fn open_comparing<E: fmt::Display>(
        mut watch: Watch,
        read: impl Fn(Option<&T>) -> Result<T, E> + Send + 'static,
    ) -> Result<Self, E> {
        let value = Self::from(read(None)?);
        let what = watch.what;
        let weak = Arc::downgrade(&value.0);
        let follow = move || {
            while let Some(value) = weak.upgrade().map(Self) {
                if watch.has_changed() {
                    match catch_unwind(AssertUnwindSafe(|| read(Some(&value.get())))) {
                        Ok(read) => watch.report(read.map(|new| value.set(new))),
                        Err(_) => watch.report(Err("reading them panicked")),
                    }
                }
                drop(value);
                std::thread::sleep(LOOK_EVERY);
            }
        };
        if let Err(error) = std::thread::Builder::new().name("reload".to_owned()).spawn(follow) {
            tracing::error!(%error, "new {what} will need a restart");
        }
        Ok(value)
    }

    /// The current value. This reads no file.
    pub fn get(&self) -> Arc<T> {
        Arc::clone(&self.0.lock())
    }

    pub fn set(&self, value: T) {
        *self.0.lock() = Arc::new(value);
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
    /// When the latest check began.
    looked_at: Instant,
    /// Set while a change is in use, but the work that follows from it is not done.
    pub is_busy: bool,
    outcome: Arc<Mutex<Outcome>>,
}

/// What became of the files of a [`Watch`].
struct Outcome {
    /// Each file, and whether its content is refused.
    files: Vec<(PathBuf, bool)>,
    /// Every change before this moment is in use, or refused.
    as_of: Instant,
}

/// The outcomes of all watches of the process. Each node picks those of its own files.
static OUTCOMES: Mutex<Vec<Weak<Mutex<Outcome>>>> = Mutex::new(Vec::new());

/// The hash of each file. Its time and length can stay the same when two lines change places.
type Stamps = Vec<Option<blake3::Hash>>;

impl Watch {
    /// Call this before the files are read, so that no change is missed.
    pub fn new(what: &'static str, files: Vec<PathBuf>) -> Self {
        let looked_at = Instant::now();
        let seen = stamps(&files);
        let accepted = files.iter().map(|file| (file.clone(), false)).collect();
        let outcome = Arc::new(Mutex::new(Outcome { files: accepted, as_of: looked_at }));
        let mut all = OUTCOMES.lock();
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&outcome));
        let in_use = seen.clone();
        Self { what, files, in_use, seen, reported: None, looked_at, is_busy: false, outcome }
    }

    /// Whether the files should be read again. Blocks.
    pub fn has_changed(&mut self) -> bool {
        self.looked_at = Instant::now();
        let before = std::mem::replace(&mut self.seen, stamps(&self.files));
        if before != self.seen {
            self.reported = None;
        }
        if self.seen == self.in_use {
            self.publish();
        }
        before == self.seen && self.seen != self.in_use
    }

    /// Takes the outcome of a change.
    pub fn report(&mut self, outcome: Result<(), impl fmt::Display>) {
        let what = self.what;
        let files = &self.files;
        match outcome.map_err(|error| error.to_string()) {
            Ok(()) => {
                tracing::info!(?files, "new {what} are in use");
                self.in_use.clone_from(&self.seen);
            }
            Err(error) if self.reported.as_ref() != Some(&error) => {
                tracing::warn!(%error, "the new {what} cannot be used, the old ones stay");
                self.reported = Some(error);
            }
            Err(_) => {}
        }
        self.publish();
    }

    fn publish(&self) {
        let mut outcome = self.outcome.lock();
        let stamps = self.seen.iter().zip(&self.in_use);
        for ((_, is_refused), (seen, in_use)) in outcome.files.iter_mut().zip(stamps) {
            *is_refused = seen != in_use;
        }
        if !self.is_busy {
            outcome.as_of = self.looked_at;
        }
    }
}

/// Whether one node would start again with its files as they are now. Clones share the answer.
#[derive(Clone, Debug, Default)]
pub struct FileChecks(Arc<Mutex<(Vec<Finding>, Option<Instant>)>>, WriteCheck);

impl FileChecks {
    /// The finding for a file or folder. `/health` is public, so it has neither path nor content.
    pub fn unusable(setting: &str) -> Finding {
        let detail = format!(
            "{setting} is missing or cannot be used; correct it before the process restarts (its \
             log has the cause)"
        );
        Finding::warning("file_unusable", detail)
    }

    /// Joins what the node has `found` since `began`, by setting, with what became of the files of
    /// its `settings`.
    pub fn update(
        &self,
        settings: &[(&str, PathBuf)],
        mut found: BTreeMap<String, Finding>,
        began: Instant,
    ) {
        let mut as_of = began;
        for outcome in OUTCOMES.lock().iter().filter_map(Weak::upgrade) {
            let outcome = outcome.lock();
            for (file, is_refused) in &outcome.files {
                for (setting, _) in settings.iter().filter(|(_, own)| own == file) {
                    as_of = as_of.min(outcome.as_of);
                    if *is_refused {
                        found.entry((*setting).to_owned()).or_insert(Self::unusable(setting));
                    }
                }
            }
        }
        *self.0.lock() = (found.into_values().collect(), Some(as_of));
    }

    pub fn findings(&self) -> Vec<Finding> {
        let mut findings = self.0.lock().0.clone();
        findings.extend(self.1.finding());
        findings
    }

    pub const fn writes(&self) -> &WriteCheck {
        &self.1
    }

    /// Every change of a file that is older than this is in use, or is a finding.
    pub fn age_ms(&self) -> u64 {
        self.0.lock().1.map_or(u32::MAX.into(), |as_of| millis(as_of.elapsed()))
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

    #[test]
    fn a_refusal_is_a_finding_of_the_node_that_has_the_file_until_the_change_is_undone() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut watch = Watch::new("tokens", vec![file.path().to_owned()]);
        let checked = |path: &Path| {
            let checks = FileChecks::default();
            checks.update(&[("a.file", path.to_owned())], BTreeMap::new(), Instant::now());
            checks.0.lock().clone()
        };
        let before = checked(file.path());
        std::fs::write(&file, "bad").unwrap();
        assert!(!watch.has_changed() && watch.has_changed());
        assert_eq!(checked(file.path()), before, "an undecided change does not count as checked");
        watch.report(Err("bad"));
        assert_eq!(checked(file.path()).0, [FileChecks::unusable("a.file")]);
        assert_eq!(checked(Path::new("of another node")).0, []);
        std::fs::write(&file, "").unwrap();
        assert!(!watch.has_changed());
        assert_eq!(checked(file.path()).0, []);
    }
}

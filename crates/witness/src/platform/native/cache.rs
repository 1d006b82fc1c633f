//! Compiled generators on the local disk, so that a restart compiles nothing.
//!
//! An entry is native code, which runs outside of any sandbox if it is forged. So each entry has a
//! keyed hash, whose secret only this user can read. Entries from another folder or machine fail
//! that check, as do damaged ones, and the module is compiled again.

// Needed to load native code.
#![allow(unsafe_code)]

use std::collections::VecDeque;
use std::fs::{self, File};
use std::hash::{Hash, Hasher};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::SystemTime;

use wasmtime::{Engine, Module};
use zkpnet_system::{self as system, Draft, Flush};

const SECRET: &str = "secret";
const USER_BYTES_MAX: u64 = 256 << 20;
/// How many modules are remembered as valid.
const VALID_MAX: usize = 64;

/// A private folder of compiled witness generators. The least recently used are deleted first.
pub struct CodeCache {
    folder: PathBuf,
    bytes_max: u64,
    secret: [u8; 32],
    /// The latest modules that were validated without being compiled.
    valid: Mutex<VecDeque<Name>>,
}

/// Names what was compiled, and how.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Name(blake3::Hash);

impl Name {
    /// The engine stands for wasmtime's version, its settings and the processor's features.
    pub(crate) fn new(engine: &Engine, code: impl Hash) -> Self {
        let mut hasher = Blake3(blake3::Hasher::new());
        let engine = engine.precompile_compatibility_hash();
        (env!("CARGO_PKG_VERSION"), env!("SOURCE_HASH"), engine, code).hash(&mut hasher);
        Self(hasher.0.finalize())
    }

    /// The name of the same module's count. No code has it, so a count is never loaded as code.
    fn for_count(self) -> Self {
        Self(blake3::derive_key("zkpnet: count of an interpreted module", self.0.as_bytes()).into())
    }
}

struct Blake3(blake3::Hasher);

impl Hasher for Blake3 {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        u64::from_le_bytes(self.0.finalize().as_bytes().as_chunks().0[0])
    }
}

impl CodeCache {
    /// Opens or creates the folder, which gets at most `bytes_max` bytes. `random` must be secret
    /// random bytes. They become the folder's secret, unless it has one that only this user can
    /// read and write. A read-only folder with such a secret is only read.
    ///
    /// # Errors
    /// Fails if the folder has no secret and cannot be written, or if others can write it.
    pub fn open(folder: &Path, bytes_max: u64, random: [u8; 32]) -> io::Result<Self> {
        system::create_private_folders(folder)?;
        let mut cache =
            Self { folder: folder.to_owned(), bytes_max, secret: random, valid: Mutex::default() };
        let is_link = folder.is_symlink();
        let access = system::access(&system::open_folder(folder)?)?;
        let draft = Draft::write(&cache.path(Name(blake3::hash(&random))), &[&random]);
        // The owner of a new file is the user that counts, because a file system can map users.
        let user = match &draft {
            Ok(draft) => system::access(&File::open(draft.path())?)?.owner,
            Err(_) => system::current_user()?,
        };
        if is_link || access.owner != user || access.others_can_write {
            drop(draft?);
            return Err(io::Error::other("it is a link, or others can write it"));
        }
        match own_secret(&folder.join(SECRET), &user) {
            Some(secret) => {
                cache.secret = secret;
                drop(draft);
            }
            None => draft?.publish(&folder.join(SECRET), Flush::Never)?,
        }
        cache.make_space(0)?;
        Ok(cache)
    }

    /// Opens the cache in the user's cache folder. `None` if there is no usable one.
    pub fn for_user(random: [u8; 32]) -> Option<Self> {
        let base = system::CACHE_FOLDERS.iter().find_map(|(variable, below)| {
            let path = PathBuf::from(std::env::var_os(variable)?);
            // A missing home folder is not created.
            (path.is_absolute() && (below.is_empty() || path.is_dir())).then(|| path.join(below))
        });
        let folder = base?.join("zkpnet");
        // Writing beyond `ulimit -f` would end the process.
        let is_limited = system::file_bytes_max().is_some_and(|limit| limit < USER_BYTES_MAX);
        // `sudo` can keep a user's variables. A folder that root made would be closed to that user.
        if is_limited || system::is_root_in_foreign_folder(&folder) {
            return None;
        }
        Self::open(&folder, USER_BYTES_MAX, random).ok()
    }

    pub(crate) fn load(&self, engine: &Engine, name: Name) -> Option<Module> {
        // SAFETY: the tag shows that `store` wrote these bytes, which are a result of
        // `Module::serialize`. They were checked in memory, where nothing can change them.
        self.read(name, |code| unsafe { Module::deserialize(engine, code) }.ok())
    }

    pub(crate) fn store(&self, name: Name, module: &Module) -> io::Result<()> {
        self.write(name, &module.serialize().map_err(|error| io::Error::other(error.to_string()))?)
    }

    /// Calls `validate`, unless the same module has passed it lately.
    pub(crate) fn is_valid(&self, name: Name, validate: impl FnOnce() -> bool) -> bool {
        let valid = || self.valid.lock().unwrap_or_else(PoisonError::into_inner);
        if valid().contains(&name) {
            return true;
        }
        let is_valid = validate();
        if is_valid {
            let mut valid = valid();
            valid.push_front(name);
            valid.truncate(VALID_MAX);
        }
        is_valid
    }

    /// How often a module was interpreted.
    pub(crate) fn load_count(&self, name: Name) -> Option<u64> {
        self.read(name.for_count(), |bytes| bytes.try_into().ok().map(u64::from_le_bytes))
    }

    pub(crate) fn store_count(&self, name: Name, count: u64) -> io::Result<()> {
        self.write(name.for_count(), &count.to_le_bytes())
    }

    /// `None` if there is no authentic entry.
    fn read<T>(&self, name: Name, parse: impl FnOnce(&[u8]) -> Option<T>) -> Option<T> {
        let path = self.path(name);
        let file = regular_file(&path)?;
        let bytes = file.metadata().ok()?.len().min(self.bytes_max);
        let mut entry = Vec::with_capacity(usize::try_from(bytes).ok()?);
        (&file).take(bytes).read_to_end(&mut entry).ok()?;
        let (tag, code) = entry.split_first_chunk::<32>()?;
        // This comparison takes constant time.
        if self.tag(name, code) != *tag {
            return None;
        }
        // Without this, the entry is only deleted earlier.
        let _ = system::open_for_maintenance(&path)
            .and_then(|file| file.set_modified(SystemTime::now()));
        parse(code)
    }

    /// Nothing is synced, because a torn entry fails its check.
    fn write(&self, name: Name, code: &[u8]) -> io::Result<()> {
        let tag = self.tag(name, code);
        let bytes = 32 + code.len() as u64;
        if bytes > self.bytes_max {
            return Ok(());
        }
        self.make_space(bytes)?;
        let path = self.path(name);
        Draft::write(&path, &[tag.as_bytes(), code])?.publish(&path, Flush::Never)
    }

    fn path(&self, name: Name) -> PathBuf {
        self.folder.join(name.0.to_hex().as_str())
    }

    /// The name is included, so that one entry cannot stand in for another.
    fn tag(&self, name: Name, code: &[u8]) -> blake3::Hash {
        blake3::Hasher::new_keyed(&self.secret).update(name.0.as_bytes()).update(code).finalize()
    }

    /// Deletes the oldest entries and drafts, until there is room for this many bytes.
    fn make_space(&self, wanted: u64) -> io::Result<()> {
        let is_own = |path: PathBuf| {
            path.file_stem()
                .is_some_and(|stem| blake3::Hash::from_hex(stem.as_encoded_bytes()).is_ok())
        };
        let entries = fs::read_dir(&self.folder)?.flatten().filter(|entry| is_own(entry.path()));
        let mut files: Vec<_> = entries
            .filter_map(|entry| {
                let facts = entry.metadata().ok()?;
                Some((facts.modified().ok()?, facts.len(), entry.path()))
            })
            .collect();
        files.sort();
        let mut used = wanted;
        for (_, bytes, path) in files.iter().rev() {
            used = used.saturating_add(*bytes);
            if used > self.bytes_max {
                // Another process may have deleted it.
                let _ = fs::remove_file(path);
            }
        }
        Ok(())
    }
}

impl std::fmt::Debug for CodeCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "CodeCache({})", self.folder.display())
    }
}

/// `None` if the file is missing or damaged, or if others could know its content.
fn own_secret(path: &Path, user: &str) -> Option<[u8; 32]> {
    let mut file = regular_file(path)?;
    let mut secret = [0; 32];
    let facts = file.metadata().ok()?;
    let access = system::access(&file).ok()?;
    file.read_exact(&mut secret).ok()?;
    // A crash can leave zeros in a file that was not synced.
    let is_whole = facts.len() == 32 && secret != [0; 32];
    (is_whole && access.owner == user && access.is_private).then_some(secret)
}

/// A link could lead to a file with known content, and opening a pipe would block.
fn regular_file(path: &Path) -> Option<File> {
    fs::symlink_metadata(path).ok()?.is_file().then(|| File::open(path).ok())?
}

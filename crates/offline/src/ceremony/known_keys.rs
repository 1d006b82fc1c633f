//! Remembers the keys that follow from this user's own setup or from a check that has passed, so
//! that a build script need not check its own keys.
//!
//! A key is known by the hash of its content. Each one is an empty file in the user's configuration
//! folder. If that cannot be used, a key is only checked again.

use crate::files::open;
use crate::location::Input;
use std::collections::VecDeque;
use std::fs;
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use zkpnet_circom::Zkey;
use zkpnet_prover::files::Reader;

/// The oldest keys are forgotten beyond this.
const KEYS_MAX: usize = 1_000;

/// For a program that calls the functions, and may have no such folder.
static OF_PROCESS: Mutex<VecDeque<Content>> = Mutex::new(VecDeque::new());

/// The hash of a key's file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Content(blake3::Hash);

impl Content {
    pub(super) fn of(file: &mut (impl Read + Seek + ?Sized)) -> io::Result<Self> {
        file.rewind()?;
        let hash = blake3::Hasher::new().update_reader(&mut *file)?.finalize();
        file.rewind()?;
        Ok(Self(hash))
    }

    /// Stands for a step that this user has taken. No file has such a hash.
    pub(super) fn of_step(parts: &[&[u8]]) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key("zkpnet: a step of a ceremony");
        for part in parts {
            hasher.update(blake3::hash(part).as_bytes());
        }
        Self(hasher.finalize())
    }

    pub(super) const fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }

    pub(super) fn is_known(self) -> bool {
        OF_PROCESS.lock().unwrap_or_else(PoisonError::into_inner).contains(&self)
            || folder().is_some_and(|folder| is_own(&folder) && self.mark_in(&folder).is_file())
    }

    /// A key that is only in memory leaves no trace on the disk.
    pub(super) fn remember(self, is_file: bool) {
        let mut known = OF_PROCESS.lock().unwrap_or_else(PoisonError::into_inner);
        known.push_front(self);
        known.truncate(KEYS_MAX);
        drop(known);
        if let Some(folder) = folder().filter(|_| is_file) {
            let _ = self.store_in(&folder);
        }
    }

    fn mark_in(self, folder: &Path) -> PathBuf {
        folder.join(self.0.to_hex().as_str())
    }

    fn store_in(self, folder: &Path) -> io::Result<()> {
        zkpnet_system::create_private_folders(folder)?;
        zkpnet_system::recreate_private(&self.mark_in(folder))?;
        let dated = |entry: fs::DirEntry| Some((entry.metadata().ok()?.modified().ok()?, entry));
        let mut marks = Vec::from_iter(fs::read_dir(folder)?.flatten().filter_map(dated));
        marks.sort_by_key(|(time, _)| std::cmp::Reverse(*time));
        marks.iter().skip(KEYS_MAX).try_for_each(|(_, mark)| fs::remove_file(mark.path()))
    }
}

/// The file is pinned, so the key has exactly the bytes that were hashed.
pub(super) fn open_key(file: &Input) -> anyhow::Result<(Zkey<Reader>, Content)> {
    open("zkey", file, |mut reader| {
        let content = Content::of(&mut reader)?;
        Ok((Zkey::open(reader)?, content))
    })
}

fn folder() -> Option<PathBuf> {
    let base = zkpnet_system::CONFIG_FOLDERS.iter().find_map(|(name, below)| {
        Some(PathBuf::from(std::env::var_os(name)?).join(below)).filter(|path| path.has_root())
    });
    Some(base?.join("zkpnet").join("known-keys"))
}

/// The folder must be private, because a file in it makes a key known.
fn is_own(folder: &Path) -> bool {
    let access = zkpnet_system::open_folder(folder).and_then(|open| zkpnet_system::access(&open));
    let user = zkpnet_system::current_user();
    access.is_ok_and(|access| access.is_private && user.is_ok_and(|user| user == access.owner))
}

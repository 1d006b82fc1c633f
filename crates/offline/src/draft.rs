//! A new file that gets its name only when it is complete, and the rule for what it may replace.

use crate::system::unnamed;
use anyhow::{Context as _, ensure};
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use zkpnet_system::{create_private, sync_output};

/// Who may read a new file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readers {
    /// The umask decides.
    Anyone,
    /// For secrets, such as witnesses.
    Owner,
}

/// The option of our own commands that write a key, a contract or a circuit's file. The file in
/// that place may be the only copy of a ceremony's result.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Overwrite {
    /// Overwrite a key, a contract or a circuit's file that has other contents
    #[arg(long)]
    force: bool,
}

impl Overwrite {
    /// Fails if a file is at `path` that `difference` objects to, unless the user has allowed that.
    /// The objection continues the words "it exists, and".
    pub fn check(
        self,
        path: &Path,
        difference: impl FnOnce() -> anyhow::Result<Option<&'static str>>,
    ) -> anyhow::Result<()> {
        if self.force || !path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
            return Ok(());
        }
        let name = path.display();
        let found = difference().with_context(|| format!("cannot write {name} without --force"))?;
        let reason = found.unwrap_or_default();
        ensure!(
            found.is_none(),
            "cannot write {name}: it exists, and {reason}; --force overwrites it"
        );
        Ok(())
    }
}

/// The usual objection of [`Overwrite::check`].
pub const OTHER_CONTENTS: &str = "has other contents";

/// A file beside its target. Dropping it removes the file, unless it was renamed.
pub struct Draft {
    file: File,
    /// A file without a name disappears however the process ends.
    is_named: bool,
    temporary: PathBuf,
    target: PathBuf,
}

impl Draft {
    pub fn new(path: &Path, readers: Readers) -> io::Result<Self> {
        let target = target_of(path);
        let temporary = target.with_file_name(format!(".zkpnet-{}", uuid::Uuid::new_v4()));
        let is_private = readers == Readers::Owner;
        let (file, is_named) = match unnamed::open(&target.with_file_name("."), is_private) {
            Some(file) => (file, false),
            None if is_private => (create_private(&temporary)?, true),
            None => (File::create_new(&temporary)?, true),
        };
        Ok(Self { file, is_named, temporary, target })
    }

    pub(crate) fn write(path: &Path, content: &[u8], readers: Readers) -> io::Result<Self> {
        let mut draft = Self::new(path, readers)?;
        draft.file.write_all(content)?;
        draft.complete().map(|()| draft)
    }

    pub const fn file(&mut self) -> &mut File {
        &mut self.file
    }

    /// Compares the draft with the file that it would replace, for [`Overwrite::check`].
    pub fn difference(&mut self) -> anyhow::Result<Option<&'static str>> {
        let mut old = File::open(&self.target)?;
        if old.metadata()?.len() != self.file.metadata()?.len() {
            return Ok(Some(OTHER_CONTENTS));
        }
        self.file.rewind()?;
        let mut new = BufReader::with_capacity(1 << 18, &self.file);
        while let piece @ [_, ..] = new.fill_buf()? {
            let mut found = vec![0; piece.len()];
            old.read_exact(&mut found)?;
            if found != piece {
                return Ok(Some(OTHER_CONTENTS));
            }
            new.consume(found.len());
        }
        Ok(None)
    }

    /// Flushes the file, and puts it in its target's place.
    pub fn publish(self) -> io::Result<()> {
        self.complete().and_then(|()| self.rename())
    }

    fn complete(&self) -> io::Result<()> {
        sync_output(&self.file)?;
        if self.is_named { Ok(()) } else { unnamed::link(&self.file, &self.temporary) }
    }

    pub(crate) fn rename(&self) -> io::Result<()> {
        zkpnet_system::rename(&self.temporary, &self.target)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.temporary);
    }
}

/// The one spelling of the file that is written. A symbolic link stays, and its file is replaced.
pub(crate) fn target_of(path: &Path) -> PathBuf {
    let new = || Some(fs::canonicalize(path.with_file_name(".")).ok()?.join(path.file_name()?));
    fs::canonicalize(path).ok().or_else(new).unwrap_or_else(|| path.to_owned())
}

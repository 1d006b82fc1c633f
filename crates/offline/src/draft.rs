//! A new file that gets its name only when it is complete, and the rule for what it may replace.

use crate::system::{inherit_access, is_shared, unnamed};
use crate::{bak, print_warning};
use anyhow::{Context as _, ensure};
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use zkpnet_system::{create_private, sync_output};

/// Who may read a new file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readers {
    /// The old file decides, or else the umask.
    Anyone,
    /// For secrets, such as witnesses. Other users lose their rights to an old file.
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

/// Leaves the old file in its place too, so that a crash cannot leave that place empty. A hard link
/// would change with an old file that is overwritten in place.
fn copy(old: &Path, path: &Path) -> io::Result<()> {
    let mut draft = Draft::like(path, old, Readers::Anyone)?;
    io::copy(&mut File::open(old)?, draft.file())?;
    draft.publish()?;
    zkpnet_system::sync_output_name(path)
}

/// The usual objection of [`Overwrite::check`].
pub const OTHER_CONTENTS: &str = "has other contents";

/// A file that will take its target's place, with the target's mode and owner. Dropping it removes
/// the file.
pub struct Draft {
    file: File,
    /// A file without a name disappears however the process ends.
    is_named: bool,
    /// Beside the target, unless that folder cannot be written.
    temporary: PathBuf,
    target: PathBuf,
    readers: Readers,
}

impl Draft {
    /// Fails if the target is write-protected. A rename alone would ask only the folder.
    pub fn new(path: &Path, readers: Readers) -> io::Result<Self> {
        Self::like(path, path, readers)
    }

    /// As [`Self::new`], with the mode and the owner of `model`.
    pub(crate) fn like(path: &Path, model: &Path, readers: Readers) -> io::Result<Self> {
        let target = target_of(path);
        if is_write_protected(&target) {
            let reason = "it is write-protected; name another file, or make this one writable";
            return Err(io::Error::new(ErrorKind::PermissionDenied, reason));
        }
        let folder = target.with_file_name(".");
        // In a folder such as /tmp, another user may have made the old file to get the secret.
        let is_trusted = readers == Readers::Anyone || !is_shared(&folder);
        let Some(old) = model.metadata().ok().filter(|old| old.is_file() && is_trusted) else {
            return Self::in_folder(&folder, &target, readers, false);
        };
        let access = File::open(model).and_then(|file| zkpnet_system::access(&file));
        match Self::in_folder(
            &folder,
            &target,
            readers,
            access.is_ok_and(|access| access.is_private),
        ) {
            Ok(draft) => {
                inherit_access(&draft.file, &old, readers == Readers::Owner);
                Ok(draft)
            }
            // A file is often mounted into a folder that the container's user cannot write.
            Err(error) if is_denied(&error) && target.is_file() => {
                Self::in_folder(&std::env::temp_dir(), &target, readers, true).map_err(|cause| {
                    let reason = "neither its folder nor the temporary folder can be written";
                    io::Error::new(cause.kind(), format!("{reason}: {cause}"))
                })
            }
            Err(error) => Err(error),
        }
    }

    fn in_folder(
        folder: &Path,
        target: &Path,
        readers: Readers,
        is_private: bool,
    ) -> io::Result<Self> {
        let temporary = folder.join(format!(".zkpnet-{}", uuid::Uuid::new_v4()));
        let is_private = is_private || readers == Readers::Owner;
        let (file, is_named) = match unnamed::open(folder, is_private) {
            Some(file) => (file, false),
            None if is_private => (create_private(&temporary)?, true),
            None => (File::create_new(&temporary)?, true),
        };
        Ok(Self { file, is_named, temporary, target: target.to_owned(), readers })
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
        while let chunk @ [_, ..] = new.fill_buf()? {
            let mut found = vec![0; chunk.len()];
            old.read_exact(&mut found)?;
            if found != chunk {
                return Ok(Some(OTHER_CONTENTS));
            }
            new.consume(found.len());
        }
        Ok(None)
    }

    /// Flushes the file, and puts it in its target's place.
    pub fn publish(self) -> io::Result<()> {
        self.publish_with(&print_warning)
    }

    /// As [`Self::publish`]. If the target's contributions would be lost, it is copied first, and
    /// `warn` gets a note about that.
    pub(crate) fn publish_with(mut self, warn: &dyn Fn(&str)) -> io::Result<()> {
        self.complete()?;
        let note =
            bak::keep(&self.target, &self.temporary, copy).map_err(|error| self.spare(&error))?;
        note.inspect(|note| warn(note));
        self.replace_target()
    }

    /// Keeps the complete draft after an error, because it may have taken hours.
    fn spare(&mut self, error: &io::Error) -> io::Error {
        let kept = std::mem::take(&mut self.temporary);
        io::Error::new(error.kind(), format!("{error}; the output is in {}", kept.display()))
    }

    fn complete(&self) -> io::Result<()> {
        sync_output(&self.file)?;
        if self.is_named { Ok(()) } else { unnamed::link(&self.file, &self.temporary) }
    }

    /// Renames the complete file. A target that can be written but not replaced gets a copy.
    pub(crate) fn replace_target(mut self) -> io::Result<()> {
        match zkpnet_system::rename(&self.temporary, &self.target) {
            Err(error) if self.needs_copy(&error) => {}
            renamed => return renamed,
        }
        let target = open_to_write(&self.target)?;
        self.copy_into(target).map_err(|error| self.spare(&error))
    }

    fn needs_copy(&self, error: &io::Error) -> bool {
        let is_mounted =
            matches!(error.kind(), ErrorKind::ResourceBusy | ErrorKind::CrossesDevices);
        let may_leak =
            self.readers == Readers::Owner && self.target.parent().is_some_and(is_shared);
        (is_mounted || (is_denied(error) && !may_leak)) && self.target.is_file()
    }

    fn copy_into(&mut self, mut target: File) -> io::Result<()> {
        if self.readers == Readers::Owner {
            inherit_access(&target, &target.metadata()?, true);
        }
        self.file.rewind()?;
        target.set_len(0)?;
        io::copy(&mut self.file, &mut target)?;
        sync_output(&target)
    }
}

/// A mode that lets nobody write also binds root.
fn is_write_protected(path: &Path) -> bool {
    path.metadata().is_ok_and(|about| {
        let is_refused = || open_to_write(path).is_err_and(|error| is_denied(&error));
        about.is_file() && (about.permissions().readonly() || is_refused())
    })
}

fn open_to_write(path: &Path) -> io::Result<File> {
    File::options().write(true).open(path)
}

fn is_denied(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem)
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

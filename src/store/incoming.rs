//! How a blob enters the store: in pieces from another process, or as a draft of this one. Either
//! way, its room is reserved first, and it gets its name only when it is complete and fsynced.

use super::checked::modified;
use super::hash::{Hasher, hash_file};
use super::keys::SENT_KEY_BYTES_MAX;
use super::{
    FILE_BYTES_CEILING, FileError, Pin, Progress, Store, damaged_path, failed, install, length_of,
};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;
use zkpnet_ledger::{BlobId, BlobKind, Digest, TenantId};

/// The right to write to an incomplete file. Nothing deletes the file meanwhile.
#[derive(Debug)]
struct Writing {
    store: Store,
    path: PathBuf,
}

impl Drop for Writing {
    fn drop(&mut self) {
        let is_left = self.path.exists();
        let mut state = self.store.shared.state.lock();
        state.writing.remove(&self.path);
        match is_left {
            true => state.written_at.insert(self.path.clone(), Instant::now()),
            false => state.written_at.remove(&self.path),
        };
        self.store.shared.written.notify_all();
    }
}

/// A blob that this node writes. It is deleted if it is dropped before [`Self::finish`].
#[derive(Debug)]
pub struct Draft {
    file: File,
    kind: BlobKind,
    hash: Hasher,
    bytes: u64,
    /// Whether `hash` and `bytes` describe the file. They do not after a seek.
    is_in_order: bool,
    writing: Writing,
}

impl Store {
    /// Waits until no other thread writes to the path.
    fn begin_writing(&self, path: PathBuf) -> Result<Writing, FileError> {
        fs::create_dir_all(&self.folder).map_err(failed("create", &self.folder))?;
        let mut state = self.shared.state.lock();
        self.shared.written.wait_while(&mut state, |state| state.writing.contains(&path));
        state.writing.insert(path.clone());
        Ok(Writing { store: self.clone(), path })
    }

    /// How many bytes of an incomplete blob a sender has sent. Other nodes count as the first
    /// tenant.
    pub fn received(&self, digest: Digest, from: TenantId) -> u64 {
        length_of(&self.part(&digest, from.0)).unwrap_or(0)
    }

    /// Adds the piece that begins at `offset` to a blob of `total` bytes. A complete blob replaces
    /// the copy that is here.
    pub fn receive(
        &self,
        id: BlobId,
        from: TenantId,
        offset: u64,
        total: u64,
        chunk: &[u8],
    ) -> Result<Progress, FileError> {
        let bytes_max =
            if id.kind == BlobKind::File { FILE_BYTES_CEILING } else { SENT_KEY_BYTES_MAX };
        let end = offset.saturating_add(chunk.len() as u64);
        if !(1..=bytes_max).contains(&total) || end > total {
            return Err(FileError::Size(total));
        }
        let _pin = self.pin(id.digest);
        let writing = self.begin_writing(self.part(&id.digest, from.0))?;
        let path = &writing.path;
        let received = length_of(path).unwrap_or(0);
        if received > total {
            // An earlier sender announced another size.
            fs::remove_file(path).map_err(failed("delete", path))?;
            return Err(FileError::Gap { offset, received: 0 });
        }
        if received != offset && received != total {
            return Err(FileError::Gap { offset, received });
        }
        // Windows cannot shorten a file that is open for appending.
        let opened = OpenOptions::new().create(true).truncate(false).write(true).open(path);
        let mut file = opened.map_err(failed("create", path))?;
        // If all bytes are here, the process ended before it had checked them.
        if received < total {
            // Tasks that were accepted may wait for the key of a built-in circuit, which is small.
            if id.kind == BlobKind::File {
                self.reserve(&file, total).inspect_err(|_| drop(fs::remove_file(path)))?;
            }
            if let Err(error) = file.seek(SeekFrom::End(0)).and_then(|_| file.write_all(chunk)) {
                // The next piece must find the length that the sender knows.
                let _ = file.set_len(offset);
                return Err(failed("write", path)(error));
            }
            if end < total {
                return Ok(Progress::Partial(end));
            }
        }
        // An earlier piece may have announced a larger size, and reserved room for it.
        file.set_len(total).map_err(failed("write", path))?;
        match id.kind {
            BlobKind::File => self.accept_file(id.digest, path, &file)?,
            BlobKind::BellmanKey => {
                let sent = fs::read(path).map_err(failed("read", path))?;
                fs::remove_file(path).map_err(failed("delete", path))?;
                self.accept_key(&id.digest, &sent)?;
            }
        }
        Ok(Progress::Complete(total))
    }

    fn accept_file(&self, digest: Digest, part: &Path, file: &File) -> Result<(), FileError> {
        let changed = modified(part);
        let expected = digest;
        let found = hash_file(BlobKind::File, part)?;
        if found != expected {
            fs::remove_file(part).map_err(failed("delete", part))?;
            return Err(FileError::OtherContent { expected, found });
        }
        // After a failed fsync the pages look clean, so a second one would succeed without writing.
        self.put_in_place(digest, part, file).inspect_err(|_| drop(fs::remove_file(part)))?;
        self.note_checked(BlobId::file(digest), changed);
        Ok(())
    }

    /// Deletes what a sender has sent of a blob, with the room that was reserved for it.
    pub fn discard(&self, digest: Digest, from: TenantId) -> Result<(), FileError> {
        let writing = self.begin_writing(self.part(&digest, from.0))?;
        match fs::remove_file(&writing.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(failed("delete", &writing.path)),
        }
    }

    pub(super) fn put_in_place(
        &self,
        digest: Digest,
        from: &Path,
        file: &File,
    ) -> Result<(), FileError> {
        let path = self.path(&digest);
        install(file, from, &path)?;
        // Usually there is none.
        let _ = fs::remove_file(damaged_path(&path));
        Ok(())
    }

    /// Writes a whole file, and gives it the name of its digest.
    ///
    /// # Errors
    /// Fails if reading or writing does.
    pub fn put(&self, source: &mut dyn Read) -> Result<Digest, FileError> {
        let mut draft = self.begin(0)?;
        let mut source = io::BufReader::with_capacity(128 << 10, source);
        io::copy(&mut source, &mut draft).map_err(failed("write to", &self.folder))?;
        Ok(draft.finish()?.digest())
    }

    /// Begins a file of about so many bytes.
    pub fn begin(&self, bytes: u64) -> Result<Draft, FileError> {
        self.begin_as(BlobKind::File, bytes)
    }

    pub(super) fn begin_as(&self, kind: BlobKind, bytes: u64) -> Result<Draft, FileError> {
        let writing = self.begin_writing(self.draft_path())?;
        let file = File::create(&writing.path).map_err(failed("create", &writing.path))?;
        // This tells other processes with the same folder that the draft is not left over.
        let _ = zkpnet_system::try_lock(&file);
        let hash = Hasher::new(kind);
        let draft = Draft { file, kind, hash, bytes: 0, is_in_order: true, writing };
        self.reserve(&draft.file, bytes)?;
        Ok(draft)
    }

    pub(super) fn draft_path(&self) -> PathBuf {
        self.folder.join(format!("{}.part", uuid::Uuid::new_v4()))
    }
}

impl Draft {
    /// The digest and the size of what has been written, if that was without a seek.
    pub fn written(&self) -> (Digest, u64) {
        (self.hash.digest(), self.bytes)
    }

    /// Like [`Write::write_all`], with an error that names the file.
    pub fn append(&mut self, bytes: &[u8]) -> Result<(), FileError> {
        self.write_all(bytes).map_err(failed("write", &self.writing.path))
    }

    /// Gives the blob its name, durably.
    pub fn finish(self) -> Result<Pin, FileError> {
        let Writing { store, path } = &self.writing;
        let (digest, bytes) = match self.is_in_order {
            true => self.written(),
            false => {
                let about = self.file.metadata().map_err(failed("examine", path))?;
                (hash_file(self.kind, path)?, about.len())
            }
        };
        let pin = store.pin(digest);
        // This returns the room that was reserved and not used.
        self.file.set_len(bytes).map_err(failed("write", path))?;
        store.put_in_place(digest, path, &self.file)?;
        if self.kind == BlobKind::File {
            store.note_checked(BlobId::file(digest), modified(&pin.path()));
        }
        Ok(pin)
    }
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = self.file.write(bytes)?;
        if self.is_in_order {
            self.hash.update(&bytes[..length]);
        }
        self.bytes += length as u64;
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for Draft {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.is_in_order = false;
        self.file.seek(to)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // A finished draft has another name. One that stays behind goes with the next sweep.
        let _ = fs::remove_file(&self.writing.path);
    }
}

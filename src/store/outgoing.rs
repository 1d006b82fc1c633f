//! How a blob leaves the store: in pieces, to a client, to another node or into a backup.

use super::{FileError, Store, failed, open_file};
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::PathBuf;
use zkpnet_ledger::Digest;

/// An open blob. Its digest is not checked.
#[derive(Debug)]
pub struct Outgoing {
    file: File,
    file_bytes: u64,
    path: PathBuf,
}

impl Outgoing {
    pub(super) fn open(digest: &Digest, path: PathBuf) -> Result<Self, FileError> {
        let file = open_file(digest, &path)?;
        let file_bytes = file.metadata().map_err(failed("examine", &path))?.len();
        Ok(Self { file, file_bytes, path })
    }

    /// Reads a piece. Also returns the size of the whole.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn read(&mut self, offset: u64, bytes_max: usize) -> Result<(Vec<u8>, u64), FileError> {
        let total = self.file_bytes;
        if offset >= total {
            return Ok((Vec::new(), total));
        }
        self.file.seek(SeekFrom::Start(offset)).map_err(failed("read", &self.path))?;
        let length = (total - offset).min(bytes_max as u64);
        let mut chunk = Vec::with_capacity(usize::try_from(length).unwrap_or(0));
        let mut rest = (&self.file).take(length);
        rest.read_to_end(&mut chunk).map_err(failed("read", &self.path))?;
        Ok((chunk, total))
    }
}

impl Store {
    /// Opens a blob of any kind, in the form that [`Self::receive`] takes.
    ///
    /// # Errors
    /// Fails if the blob is not here.
    pub fn outgoing(&self, digest: &Digest) -> Result<Outgoing, FileError> {
        match Outgoing::open(digest, self.path(digest)) {
            Err(FileError::NotFound(_)) => self.outgoing_pair(digest),
            opened => opened,
        }
    }

    /// Reads a piece of a complete file. Also returns the size of the whole file.
    ///
    /// # Errors
    /// Fails if the file is not here or cannot be read.
    pub fn read(
        &self,
        digest: &Digest,
        offset: u64,
        bytes_max: usize,
    ) -> Result<(Vec<u8>, u64), FileError> {
        Outgoing::open(digest, self.path(digest))?.read(offset, bytes_max)
    }
}

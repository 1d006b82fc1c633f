//! The digests that name blobs.

use super::{FileError, failed};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use zkpnet_ledger::{BlobKind, Digest};

/// Computes the digest of a blob.
#[derive(Debug)]
pub(super) enum Hasher {
    Sha256(Sha256),
    Blake3(Box<blake3::Hasher>),
}

impl Hasher {
    pub(super) fn new(kind: BlobKind) -> Self {
        match kind {
            BlobKind::File => Self::Sha256(Sha256::new()),
            BlobKind::BellmanKey => Self::Blake3(Box::default()),
        }
    }

    pub(super) fn update(&mut self, bytes: &[u8]) {
        match self {
            Self::Sha256(hash) => hash.update(bytes),
            Self::Blake3(hash) => _ = hash.update(bytes),
        }
    }

    /// Reads to the end. Returns how many bytes that were.
    pub(super) fn read(&mut self, mut source: impl Read) -> io::Result<u64> {
        let mut bytes = 0;
        let mut chunk = vec![0; 128 << 10];
        loop {
            let length = source.read(&mut chunk)?;
            if length == 0 {
                return Ok(bytes);
            }
            self.update(&chunk[..length]);
            bytes += length as u64;
        }
    }

    pub(super) fn digest(&self) -> Digest {
        Digest(match self {
            Self::Sha256(hash) => hash.clone().finalize().into(),
            Self::Blake3(hash) => hash.finalize().into(),
        })
    }
}

/// Reads a blob to its end, and returns its digest and its size.
pub(super) fn digest_by(kind: BlobKind, source: impl Read) -> io::Result<(Digest, u64)> {
    let mut hasher = Hasher::new(kind);
    let bytes = hasher.read(source)?;
    Ok((hasher.digest(), bytes))
}

pub(super) fn hash_file(kind: BlobKind, path: &Path) -> Result<Digest, FileError> {
    let file = File::open(path).map_err(failed("open", path))?;
    Ok(digest_by(kind, file).map_err(failed("read", path))?.0)
}

/// Reads to the end, and returns the SHA-256 digest.
///
/// # Errors
/// Fails if reading does.
pub fn sha256(source: impl Read) -> io::Result<Digest> {
    Ok(digest_by(BlobKind::File, source)?.0)
}

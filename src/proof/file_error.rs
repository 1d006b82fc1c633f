//! Why a stored file cannot be used. The store reports this, and errors of keys contain it.

use std::io;
use std::path::PathBuf;
use zkpnet_ledger::Digest;

/// The default of `storage.file_bytes_max`. The key of a circuit with 2^22 constraints has about 3
/// GB.
pub const FILE_BYTES_MAX: u64 = 16 << 30;
/// The most that this setting can allow. A bucket takes a file in at most 10,000 pieces.
pub const FILE_BYTES_CEILING: u64 = 64 << 30;

/// A problem with a file.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("cannot {operation} {path}: {source}")]
    Io { operation: &'static str, path: PathBuf, source: io::Error },
    #[error("the file {0} is not here")]
    NotFound(Digest),
    /// The piece does not continue the file.
    #[error("the piece begins at byte {offset}, but {received} bytes have been received")]
    Gap { offset: u64, received: u64 },
    #[error("a file has 1 to {FILE_BYTES_CEILING} bytes, not {0}")]
    Size(u64),
    /// The content does not match its name. The file is deleted.
    #[error("the content has the SHA-256 digest {found}, not {expected}; send the file again")]
    OtherContent { expected: Digest, found: Digest },
    /// A stored file no longer has its digest. It is set aside.
    #[error("the file {0} is damaged")]
    Damaged(Digest),
    /// A key in bellman's format has failed a check. The text says which.
    #[error("{0}")]
    UnusableKey(String),
    #[error(
        "the file needs {} MiB, and the disk has room for {} MiB{}",
        bytes.div_ceil(1 << 20),
        free_bytes >> 20,
        if *keeps_reserve { " above storage.free_bytes_min" } else { "" }
    )]
    NoSpace { bytes: u64, free_bytes: u64, keeps_reserve: bool },
}

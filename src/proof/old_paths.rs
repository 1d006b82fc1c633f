//! The paths under which releases had the store. It is in `crate::store`.

pub use crate::store::{BUNDLE_BYTES_MAX, FileError, KeyStore, Store as FileStore, check_bundle};

pub mod files {
    pub use crate::store::{
        DOWNLOAD_BYTES_MAX, FILE_BYTES_MAX, FileError, FileHead, PIECE_BYTES_MAX, Progress,
        Store as FileStore, UNUSED_KEPT, sha256,
    };
}

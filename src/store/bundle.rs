//! The format in which nodes send a key to each other. A bundle contains the manifest and the key
//! file as one sequence of bytes, which is read and sent in pieces.
//!
//! The layout is: the length of the manifest (four bytes, little-endian), the manifest (JSON), the
//! key file. The receiver does not trust any of it until `KeyStore::import` has checked it
//! against the requested digest.

use super::keys::{KEY_BYTES_MAX, KeyStore, MANIFEST_BYTES_MAX, io_error};
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::sync::Arc;
use zkpnet_proof::{Digest32, KeyError, KeyManifest, ProvingKey};

/// The size of the field that contains the length of the manifest.
const LENGTH_BYTES: usize = 4;

/// The size of the largest possible bundle.
pub const BUNDLE_BYTES_MAX: u64 = LENGTH_BYTES as u64 + MANIFEST_BYTES_MAX + KEY_BYTES_MAX;

impl KeyStore {
    /// Reads at most `bytes_max` bytes of a key's bundle or of a user's file, starting at `offset`.
    /// Also returns the length of the whole.
    ///
    /// # Errors
    /// Fails if the key does not exist, or if its files cannot be read.
    pub fn read_piece(
        &self,
        digest: &Digest32,
        offset: u64,
        bytes_max: usize,
    ) -> Result<(Vec<u8>, u64), KeyError> {
        if self.files().has(digest) {
            return Ok(self.files().read(digest, offset, bytes_max)?);
        }
        let head = self.bundle_head(digest)?;
        let path = self.path(digest, "params");
        let mut file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(self.not_found(digest));
            }
            opened => opened.map_err(io_error("open", &path))?,
        };
        let file_bytes = file.metadata().map_err(io_error("examine", &path))?.len();
        let total = head.len() as u64 + file_bytes;
        let mut piece: Vec<u8> =
            usize::try_from(offset).ok().and_then(|at| head.get(at..)).unwrap_or_default().to_vec();
        piece.truncate(bytes_max);
        let into_file = (offset + piece.len() as u64).saturating_sub(head.len() as u64);
        if piece.len() < bytes_max && into_file < file_bytes {
            file.seek(SeekFrom::Start(into_file)).map_err(io_error("read", &path))?;
            let wanted = (bytes_max - piece.len()) as u64;
            file.take(wanted).read_to_end(&mut piece).map_err(io_error("read", &path))?;
        }
        Ok((piece, total))
    }

    fn bundle_head(&self, digest: &Digest32) -> Result<Vec<u8>, KeyError> {
        let manifest = self.manifest(digest)?;
        let path = self.path(digest, "json");
        let text = serde_json::to_vec(&manifest).map_err(|error| KeyError::Manifest {
            path: path.clone(),
            reason: error.to_string(),
        })?;
        let length = u32::try_from(text.len())
            .map_err(|_| KeyError::Manifest { path, reason: "it is too long".to_owned() })?;
        Ok([length.to_le_bytes().as_slice(), &text].concat())
    }

    /// Checks a bundle that another node sent for `digest`, including every point of the key, and
    /// stores the key.
    ///
    /// # Errors
    /// Fails if this is not a bundle, or if it contains another key than the requested one.
    pub fn import_bundle(
        &self,
        digest: &Digest32,
        bundle: &[u8],
    ) -> Result<Arc<ProvingKey>, KeyError> {
        let key = self.open_bundle(digest, bundle)?;
        self.store(&key)?;
        Ok(key)
    }

    /// The first half of [`KeyStore::import_bundle`]: checks the key and does not store it.
    ///
    /// # Errors
    /// Fails if this is not a bundle, or if it contains another key than the requested one.
    pub fn open_bundle(
        &self,
        digest: &Digest32,
        bundle: &[u8],
    ) -> Result<Arc<ProvingKey>, KeyError> {
        let malformed = |reason: &str| KeyError::Manifest {
            path: self.path(digest, "json"),
            reason: format!("as received: {reason}"),
        };
        let (length, rest) = bundle
            .split_first_chunk::<LENGTH_BYTES>()
            .ok_or_else(|| malformed("it is too short"))?;
        let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        let (manifest, key) =
            rest.split_at_checked(length).ok_or_else(|| malformed("it is too short"))?;
        let manifest: KeyManifest =
            serde_json::from_slice(manifest).map_err(|error| malformed(&error.to_string()))?;
        if manifest.proving_key != *digest {
            return Err(malformed("it is another key's"));
        }
        self.check_received(&manifest, key)
    }
}

/// Reads a bundle to its end, and checks that the key file matches the manifest. The key's points
/// are not checked here, but at import.
///
/// # Errors
/// The text says what is wrong with the bundle.
pub fn check_bundle(mut bundle: impl Read) -> Result<KeyManifest, String> {
    let mut length = [0; LENGTH_BYTES];
    let unreadable = |error: io::Error| format!("cannot be read: {error}");
    bundle.read_exact(&mut length).map_err(unreadable)?;
    let length = u64::from(u32::from_le_bytes(length));
    if length > MANIFEST_BYTES_MAX {
        return Err(format!("has a manifest of {length} bytes"));
    }
    let mut manifest = Vec::new();
    (&mut bundle).take(length).read_to_end(&mut manifest).map_err(unreadable)?;
    let manifest: KeyManifest = serde_json::from_slice(&manifest)
        .map_err(|error| format!("has no usable manifest: {error}"))?;
    manifest
        .read_verifying_key()
        .map_err(|error| format!("has no usable verifying key: {error}"))?;
    let mut hasher = blake3::Hasher::new();
    let bytes = io::copy(&mut bundle, &mut hasher).map_err(unreadable)?;
    let found = Digest32::new(*hasher.finalize().as_bytes());
    if (found, bytes) != (manifest.proving_key, manifest.proving_key_bytes) {
        let KeyManifest { circuit, proving_key, .. } = &manifest;
        return Err(format!(
            "is not what its manifest says: the key of {circuit} is {found}, not {proving_key}"
        ));
    }
    Ok(manifest)
}

//! Reads the forms in which operators and old releases keep a key in bellman's format. No other
//! module knows them.
//!
//! - A **pair** is `DIGEST.params` (the key) and `DIGEST.json` (its manifest), directly in
//!   `storage.keys_dir`. The manifest is written last, so if it can be read, its key is complete.
//! - A **bundle** is the length of the manifest (four bytes, little-endian), the manifest, and the
//!   key. Old backups have keys in this form, and 009496f6 sends a pair so.
//!
//! A coordinator copies the pairs that the ledger needs into blobs. It never deletes a sound pair,
//! because operators put pairs into the folder themselves.

use super::hash::digest_by;
use super::key_file::{KeyFile, not_a_key};
use super::{FileError, Outgoing, Store, damaged_path, failed, length_of};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use zkpnet_ledger::{BlobId, BlobKind, Digest};
use zkpnet_proof::catalog::{self, CircuitSpec};
use zkpnet_proof::keys::PointChecks;
use zkpnet_proof::{KeyError, KeyOrigin, ProvingKey, VerifyingKey};

/// The version of the manifest's format and of the key file's.
const FORMAT: u32 = 1;
/// A manifest has about 3 kB. A much larger file is not a manifest.
const MANIFEST_BYTES_MAX: u64 = 1 << 20;
/// The size of the field that contains the length of the manifest.
const LENGTH_BYTES: usize = 4;
/// How the manifest of every bundle begins. A key has the bytes of a random point there.
const MARK: &[u8] = br#"{"format":"#;
/// The most that a bundle has before its key.
pub(super) const HEAD_BYTES_MAX: u64 = LENGTH_BYTES as u64 + MANIFEST_BYTES_MAX;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Manifest {
    format: u32,
    circuit: String,
    /// The digest of the constraints that the key was made for.
    constraint_digest: Digest,
    origin: KeyOrigin,
    proving_key: Digest,
    proving_key_bytes: u64,
    /// The BLAKE3 digest of the verifying key.
    verifying_key: Digest,
    /// The verifying key itself, in hex of bellman's byte format.
    verifying_key_hex: String,
}

impl Manifest {
    fn of_key(key: &ProvingKey) -> Self {
        Self {
            format: FORMAT,
            circuit: key.circuit().name.to_owned(),
            constraint_digest: Digest(key.circuit().shape().digest),
            origin: key.origin(),
            proving_key: key.digest(),
            proving_key_bytes: key.bytes_len(),
            verifying_key: key.verifying_key().digest(),
            verifying_key_hex: hex::encode(key.verifying_key().as_bytes()),
        }
    }

    /// The error says what is wrong with the text.
    fn parse(text: &[u8]) -> Result<Self, String> {
        let manifest: Self = serde_json::from_slice(text).map_err(|error| error.to_string())?;
        if manifest.format != FORMAT {
            return Err(format!("format {} is not {FORMAT}", manifest.format));
        }
        let bytes = hex::decode(&manifest.verifying_key_hex);
        let bytes = bytes.map_err(|_| "the verifying key is not hex")?;
        let key = VerifyingKey::from_bellman(&bytes).map_err(|error| error.to_string())?;
        if key.digest() != manifest.verifying_key {
            return Err("the verifying key does not match its digest".to_owned());
        }
        Ok(manifest)
    }

    /// Reads the head of a bundle.
    fn read_head(bundle: &mut impl Read) -> Result<Self, String> {
        let mut length = [0; LENGTH_BYTES];
        bundle.read_exact(&mut length).map_err(|error| error.to_string())?;
        let length = u64::from(u32::from_le_bytes(length));
        if length > MANIFEST_BYTES_MAX {
            return Err(format!("it has {length} bytes"));
        }
        let mut text = Vec::new();
        bundle.take(length).read_to_end(&mut text).map_err(|error| error.to_string())?;
        Self::parse(&text)
    }

    /// The circuit, if the key was made for its constraints in this version.
    fn circuit(&self) -> Option<&'static CircuitSpec> {
        catalog::find(&self.circuit)
            .filter(|spec| Digest(spec.shape().digest) == self.constraint_digest)
    }

    /// Reads the key, and checks that this is its manifest.
    fn open(&self, path: &Path, bytes: &[u8], points: PointChecks) -> Result<ProvingKey, KeyError> {
        let circuit = self.circuit().ok_or_else(|| KeyError::OtherConstraints {
            path: path.to_owned(),
            circuit: self.circuit.clone(),
        })?;
        let file = KeyFile { path, digest: &self.proving_key, bytes };
        let key = file.parse(circuit, self.origin, points)?;
        if Self::of_key(&key) != *self {
            return Err(not_a_key(path, circuit, "its manifest is another key's"));
        }
        Ok(key)
    }
}

impl Store {
    fn pair_file(&self, digest: &Digest, extension: &str) -> PathBuf {
        self.keys_dir.join(format!("{digest}.{extension}"))
    }

    pub(super) fn has_manifest(&self, digest: &Digest) -> bool {
        self.pair_file(digest, "json").exists()
    }

    /// The key file of a complete pair, if the store has this blob only as that.
    pub(super) fn only_in_pair(&self, id: BlobId) -> Option<PathBuf> {
        let name = id.digest;
        let is_pair =
            id.kind == BlobKind::BellmanKey && !self.has(&name) && self.has_manifest(&name);
        is_pair.then(|| self.pair_file(&name, "params")).filter(|path| path.exists())
    }

    fn manifest(&self, digest: &Digest) -> Result<Manifest, KeyError> {
        let path = self.pair_file(digest, "json");
        let text = self.read_key_file(digest, &path)?;
        let unusable = |reason: String| KeyError::Manifest { path: path.clone(), reason };
        let manifest = Manifest::parse(&text).map_err(unusable)?;
        if manifest.proving_key != *digest {
            return Err(unusable("it names another key than its file does".to_owned()));
        }
        Ok(manifest)
    }

    /// Whether the store has this blob only as a pair, whose manifest is damaged.
    pub(super) fn has_damaged_manifest(&self, id: BlobId) -> bool {
        self.only_in_pair(id).is_some_and(|path| match self.manifest(&id.digest) {
            Ok(manifest) => length_of(&path) != Some(manifest.proving_key_bytes),
            Err(error) => matches!(error, KeyError::Manifest { .. }),
        })
    }

    /// Call this before the pair's key file is set aside.
    pub(super) fn set_manifest_aside(&self, digest: &Digest) {
        let path = self.pair_file(digest, "json");
        let aside = self.pair_file(digest, "json-damaged");
        // If this fails, the missing key file still makes the pair incomplete.
        let _ = zkpnet_system::rename(&path, &aside);
    }

    pub(super) fn has_pair_aside(&self, id: BlobId) -> bool {
        id.kind == BlobKind::BellmanKey
            && damaged_path(&self.pair_file(&id.digest, "params")).exists()
    }

    pub(super) fn forget_damaged_pair(&self, digest: &Digest) {
        for extension in ["damaged", "json-damaged"] {
            // Usually there is none.
            let _ = fs::remove_file(self.pair_file(digest, extension));
        }
    }

    /// The smallest digest of a pair for the circuit, with the constraints of this version. Fails
    /// if there is none, but some manifest cannot be read: it may belong to the missing key.
    pub(super) fn find_pair(&self, circuit: &CircuitSpec) -> Result<Option<Digest>, KeyError> {
        let mut found = Vec::new();
        let mut unreadable = None;
        for entry in fs::read_dir(&self.keys_dir).map_err(failed("list", &self.keys_dir))? {
            let name = entry.map_err(failed("list", &self.keys_dir))?.file_name();
            let name = name.to_str().and_then(|name| name.strip_suffix(".json"));
            let Some(digest) = name.and_then(|name| name.parse().ok()) else { continue };
            match self.manifest(&digest) {
                Ok(manifest) if manifest.circuit != circuit.name => {}
                Ok(manifest) => found.extend(manifest.circuit().map(|_| digest)),
                Err(error) => unreadable = Some(error),
            }
        }
        match (found.into_iter().min(), unreadable) {
            (None, Some(error)) => Err(error),
            (found, _) => Ok(found),
        }
    }

    pub(super) fn read_pair(
        &self,
        circuit: &'static CircuitSpec,
        digest: &Digest,
        points: PointChecks,
    ) -> Result<ProvingKey, KeyError> {
        let manifest = self.manifest(digest)?;
        let path = self.pair_file(digest, "params");
        let key = manifest.open(&path, &self.read_key_file(digest, &path)?, points)?;
        if key.circuit() != circuit {
            return Err(not_a_key(&path, circuit, format!("it is for {}", manifest.circuit)));
        }
        Ok(key)
    }

    /// Copies a pair into a blob, unless there is one.
    ///
    /// # Errors
    /// Fails if the pair is damaged, or the disk has no room. The pair then still serves.
    pub fn convert_pair(&self, digest: Digest) -> Result<(), FileError> {
        let id = BlobId::bellman_key(digest);
        let Some(path) = self.only_in_pair(id) else { return Ok(()) };
        let _pin = self.open(id)?;
        let mut file = File::open(&path).map_err(failed("open", &path))?;
        let mut draft = self.begin_as(id.kind, length_of(&path).unwrap_or(0))?;
        io::copy(&mut file, &mut draft).map_err(failed("copy", &path))?;
        draft.finish().map(drop)
    }

    /// The key file of a pair whose manifest can be read.
    pub(super) fn outgoing_pair(&self, digest: &Digest) -> Result<Outgoing, FileError> {
        self.manifest(digest).map_err(|error| match error {
            KeyError::NotFound { .. } => FileError::NotFound(*digest),
            other => other.into(),
        })?;
        Outgoing::open(digest, self.pair_file(digest, "params"))
    }
}

pub(super) fn is_bundle(sent: &[u8]) -> bool {
    sent.get(LENGTH_BYTES..).is_some_and(|rest| rest.starts_with(MARK))
}

/// Checks a bundle that was sent for `digest`, including every point. Errors name `path`.
pub(super) fn open_bundle(
    path: &Path,
    digest: &Digest,
    mut bundle: &[u8],
) -> Result<ProvingKey, KeyError> {
    let malformed = |reason: String| KeyError::Manifest {
        path: path.to_owned(),
        reason: format!("as received: {reason}"),
    };
    let manifest = Manifest::read_head(&mut bundle).map_err(malformed)?;
    if manifest.proving_key != *digest {
        return Err(malformed("it is another key's".to_owned()));
    }
    manifest.open(path, bundle, PointChecks::Full)
}

/// Reads a key of a backup to its end, and returns its digest. If it is in a bundle, it must match
/// the manifest. Its points are checked when it is restored.
///
/// # Errors
/// The text says what is wrong with the key.
pub fn digest_of_sent_key(mut sent: impl Read) -> Result<Digest, String> {
    let unreadable = |error: io::Error| format!("cannot be read: {error}");
    let mut first = [0; LENGTH_BYTES + MARK.len()];
    sent.read_exact(&mut first).map_err(unreadable)?;
    let mut whole = first.as_slice().chain(sent);
    let manifest = is_bundle(&first).then(|| Manifest::read_head(&mut whole)).transpose();
    let manifest = manifest.map_err(|reason| format!("has no usable manifest: {reason}"))?;
    let (found, bytes) = digest_by(BlobKind::BellmanKey, whole).map_err(unreadable)?;
    match manifest {
        Some(Manifest { circuit, proving_key, proving_key_bytes, .. })
            if (found, bytes) != (proving_key, proving_key_bytes) =>
        {
            Err(format!(
                "is not what its manifest says: the key of {circuit} is {found}, not {proving_key}"
            ))
        }
        _ => Ok(found),
    }
}

#[cfg(test)]
mod tests;

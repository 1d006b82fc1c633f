//! Reads the file of a key in bellman's format. One whose content does not match its name is
//! rejected. The error names the file and says what to do.

use super::{Store, failed};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
use zkpnet_ledger::Digest;
use zkpnet_proof::keys::PointChecks;
use zkpnet_proof::{CircuitSpec, KeyError, KeyOrigin, ProvingKey};

/// The size of the largest key file that is read into memory. This is twenty times that of the
/// deepest circuit.
pub(super) const KEY_BYTES_MAX: u64 = 1 << 28;

/// The bytes of a key, of which nothing is checked yet.
pub(super) struct KeyFile<'a> {
    /// Errors name this file.
    pub(super) path: &'a Path,
    pub(super) digest: &'a Digest,
    pub(super) bytes: &'a [u8],
}

impl KeyFile<'_> {
    /// Checks that the bytes have the digest, and are a key for the circuit.
    pub(super) fn parse(
        &self,
        circuit: &'static CircuitSpec,
        origin: KeyOrigin,
        points: PointChecks,
    ) -> Result<ProvingKey, KeyError> {
        let found = Digest::of(self.bytes);
        if found != *self.digest {
            let reason = format!("its digest is {found}");
            return Err(KeyError::Content { path: self.path.to_owned(), reason });
        }
        let key = ProvingKey::parse(circuit, origin, self.bytes, points)
            .map_err(|error| not_a_key(self.path, circuit, error))?;
        // blst's decoder accepts several encodings of a point. If the key were written differently
        // from how it was read, it would get another name the next time.
        if key.digest() != *self.digest {
            return Err(not_a_key(self.path, circuit, "it is not canonically encoded"));
        }
        Ok(key)
    }
}

impl Store {
    pub(super) fn read_key_file(&self, digest: &Digest, path: &Path) -> Result<Vec<u8>, KeyError> {
        let file = match File::open(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(KeyError::NotFound { digest: *digest, folder: self.keys_dir.clone() });
            }
            opened => opened.map_err(failed("open", path))?,
        };
        let mut bytes = Vec::new();
        // One byte more than allowed, so that a longer file is refused.
        file.take(KEY_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(failed("read", path))?;
        if bytes.len() as u64 > KEY_BYTES_MAX {
            let reason = format!("it has more than {KEY_BYTES_MAX} bytes");
            return Err(KeyError::Content { path: path.to_owned(), reason });
        }
        Ok(bytes)
    }
}

pub(super) fn not_a_key(path: &Path, circuit: &CircuitSpec, reason: impl ToString) -> KeyError {
    let circuit = circuit.name.to_owned();
    let reason = reason.to_string();
    KeyError::NotAKey { path: path.to_owned(), circuit, reason }
}

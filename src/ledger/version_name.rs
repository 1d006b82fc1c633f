//! The id by which users know a version of a circuit.

use super::digest::Digest;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// As text, it is 16 lower-case hex digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionName([u8; 8]);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a version is 16 hex digits")]
pub struct VersionNameError;

impl VersionName {
    /// The numbers are hashed, because they count what all tenants do.
    pub(super) fn new(files: Digest, numbers: &[u64]) -> Self {
        let mut bytes = files.0.to_vec();
        bytes.extend(numbers.iter().flat_map(|number| number.to_le_bytes()));
        Self(Digest::of(&bytes).0.first_chunk().copied().unwrap_or_default())
    }
}

impl FromStr for VersionName {
    type Err = VersionNameError;

    fn from_str(text: &str) -> Result<Self, VersionNameError> {
        hex::FromHex::from_hex(text).map(Self).map_err(|_| VersionNameError)
    }
}

impl fmt::Display for VersionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

//! The cluster's token: a secret from a file that all processes of a cluster share. It is used
//! where there are no certificates.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use zeroize::Zeroizing;

/// The shortest token. A shorter one could be guessed.
const CHARACTERS_MIN: usize = 16;
/// The longest token file. A longer file is not a token file.
const FILE_BYTES_MAX: u64 = 4096;

/// The cluster's token. Clones share the same memory.
#[derive(Clone)]
pub struct ClusterToken(Arc<Zeroizing<String>>);

impl fmt::Debug for ClusterToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterToken(redacted)")
    }
}

#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    #[error("token file {}: {source}; `zkpnet tls token --out FILE` makes one", path.display())]
    Io {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The file does not contain a valid token.
    #[error(
        "token file {} must hold one line of {CHARACTERS_MIN} to {FILE_BYTES_MAX} printable ASCII \
         characters without spaces; `zkpnet tls token --out FILE` makes one",
        path.display()
    )]
    Malformed { path: PathBuf },
}

impl ClusterToken {
    /// Reads the token from a file and removes the white space around it.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or if its content is too short, too long or not usable in
    /// an HTTP header.
    pub fn read(path: &Path) -> Result<Self, TokenError> {
        let io = |source| TokenError::Io { path: path.to_owned(), source };
        let malformed = || TokenError::Malformed { path: path.to_owned() };
        if std::fs::metadata(path).map_err(io)?.len() > FILE_BYTES_MAX {
            return Err(malformed());
        }
        let bytes = Zeroizing::new(std::fs::read(path).map_err(io)?);
        let text = zkpnet_circom::decode_text(&bytes).map_err(|_| malformed())?;
        Self::from_text(&text).ok_or_else(malformed)
    }

    /// Creates a token from text and removes the white space around it. Returns `None` if it is not
    /// valid.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        let text = text.trim();
        let is_good =
            text.len() >= CHARACTERS_MIN && text.bytes().all(|byte| byte.is_ascii_graphic());
        is_good.then(|| Self(Arc::new(Zeroizing::new(text.to_owned()))))
    }

    /// Whether `shown` is this token. The time that this takes reveals nothing about the token.
    #[must_use]
    pub fn matches(&self, shown: &str) -> bool {
        // blake3 compares hashes in constant time. The time for hashing depends only on the length
        // of `shown`.
        blake3::hash(shown.as_bytes()) == blake3::hash(self.0.as_bytes())
    }

    /// The token itself. Send it only over a connection that keeps it secret.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Derives a key from the token for one purpose. The key reveals neither the token nor the keys
    /// for other purposes.
    #[must_use]
    pub fn derive_key(&self, purpose: &str) -> Zeroizing<[u8; 32]> {
        Zeroizing::new(blake3::derive_key(purpose, self.0.as_bytes()))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::super::random_secret;
    use super::*;

    #[test]
    fn a_token_is_at_least_sixteen_printable_characters_without_spaces() {
        for wrong in [
            "",
            "fifteen-letters",
            "sixteen or more with spaces",
            "sixteen-letters-ä",
            "sixteen\nletters-and-more",
        ] {
            assert!(ClusterToken::from_text(wrong).is_none(), "{wrong:?}");
        }
        assert!(ClusterToken::from_text(" sixteen-letters-\n").is_some());
    }

    #[test]
    fn a_token_matches_itself_alone_and_is_never_printed() {
        let token = ClusterToken::from_text("correct-horse-battery").unwrap();
        assert!(token.matches("correct-horse-battery"));
        for wrong in ["", "correct-horse-batterz", "correct-horse-battery ", "correct-horse-batter"]
        {
            assert!(!token.matches(wrong), "{wrong:?}");
        }
        assert!(!format!("{token:?}").contains("horse"));
    }

    #[test]
    fn a_file_that_is_no_token_is_named_and_its_content_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        let missing = ClusterToken::read(&path).unwrap_err().to_string();
        assert!(missing.contains("zkpnet tls token"), "{missing}");
        std::fs::write(&path, "too-short").unwrap();
        let malformed = ClusterToken::read(&path).unwrap_err().to_string();
        assert!(
            malformed.contains(path.to_str().unwrap()) && !malformed.contains("too-short"),
            "{malformed}"
        );
        std::fs::write(&path, "a".repeat(5000)).unwrap();
        assert!(ClusterToken::read(&path).is_err());
        std::fs::write(&path, random_secret().unwrap().as_bytes()).unwrap();
        assert!(ClusterToken::read(&path).is_ok());
        std::fs::write(&path, "\u{feff}0123456789abcdef\r\n\r\n").unwrap();
        assert!(ClusterToken::read(&path).unwrap().matches("0123456789abcdef"));
    }

    #[test]
    fn secrets_and_derived_keys_differ() {
        assert_ne!(*random_secret().unwrap(), *random_secret().unwrap());
        let token = ClusterToken::from_text("correct-horse-battery").unwrap();
        assert_ne!(token.derive_key("one"), token.derive_key("two"));
    }
}

//! The cluster's token: a secret from a file that all processes of a cluster share. It is used
//! where there are no certificates.
//!
//! While the token is replaced, the file has one on each line. A process sends the first, and
//! accepts all.

use crate::reload::{Reloaded, Watch};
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
pub struct ClusterToken {
    /// What [`Self::expose`] lends, which therefore cannot follow the file.
    first: Token,
    all: Reloaded<Vec<Token>>,
}

type Token = Arc<Zeroizing<String>>;

impl fmt::Debug for ClusterToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterToken(redacted)")
    }
}

#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    #[error("token file {}: {source}; `zkpnet tls token --out FILE` makes one", path.display())]
    Io { path: PathBuf, source: std::io::Error },
    /// The file does not contain a valid token.
    #[error(
        "token file {} must hold at least {CHARACTERS_MIN} printable ASCII characters without \
         spaces on each line, no comments, and at most {FILE_BYTES_MAX} bytes; `zkpnet tls token \
         --out FILE` makes one",
        path.display()
    )]
    Malformed { path: PathBuf },
}

impl ClusterToken {
    /// Reads the tokens from a file and removes the white space around them.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or if its content is too short, too long or not usable in
    /// an HTTP header.
    pub fn read(path: &Path) -> Result<Self, TokenError> {
        read_tokens(path).map(|all| Self::from_tokens(all.into()))
    }

    /// Like [`Self::read`], and reads the file again when it changes.
    pub fn follow(path: &Path) -> Result<Self, TokenError> {
        let watch = Watch::new("tokens", vec![path.to_owned()]);
        let path = path.to_owned();
        Reloaded::open(watch, move || read_tokens(&path)).map(Self::from_tokens)
    }

    fn from_tokens(all: Reloaded<Vec<Token>>) -> Self {
        Self { first: all.get().first().cloned().unwrap_or_default(), all }
    }

    /// Each token of this moment by itself. The one to send comes first.
    pub fn current(&self) -> Vec<Self> {
        self.all.get().iter().map(|one| Self::from_tokens(vec![Arc::clone(one)].into())).collect()
    }

    /// Creates a token from text and removes the white space around it. Returns `None` if it is not
    /// valid.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        parse(text).map(|one| Self::from_tokens(vec![one].into()))
    }

    /// Whether `shown` is one of the tokens. The time that this takes reveals nothing about them.
    #[must_use]
    pub fn matches(&self, shown: &str) -> bool {
        // blake3 compares hashes in constant time. The time for hashing depends only on the length
        // of `shown`.
        let shown = blake3::hash(shown.as_bytes());
        self.all.get().iter().any(|one| shown == blake3::hash(one.as_bytes()))
    }

    /// The first token itself. Send it only over a connection that keeps it secret.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.first
    }

    /// Derives a key from the token for one purpose. The key reveals neither the token nor the keys
    /// for other purposes.
    #[must_use]
    pub fn derive_key(&self, purpose: &str) -> Zeroizing<[u8; 32]> {
        Zeroizing::new(blake3::derive_key(purpose, self.first.as_bytes()))
    }
}

fn parse(text: &str) -> Option<Token> {
    let text = text.trim();
    let is_good = text.len() >= CHARACTERS_MIN && text.bytes().all(|byte| byte.is_ascii_graphic());
    is_good.then(|| Arc::new(Zeroizing::new(text.to_owned())))
}

/// Returns at least one token.
fn read_tokens(path: &Path) -> Result<Vec<Token>, TokenError> {
    let io = |source| TokenError::Io { path: path.to_owned(), source };
    let malformed = || TokenError::Malformed { path: path.to_owned() };
    if std::fs::metadata(path).map_err(io)?.len() > FILE_BYTES_MAX {
        return Err(malformed());
    }
    let bytes = Zeroizing::new(std::fs::read(path).map_err(io)?);
    let text = zkpnet_text::decode(&bytes).map_err(|error| match error {
        zkpnet_text::TextError::NotUtf8 { .. } => malformed(),
        _ => io(error.into()),
    })?;
    let lines: Vec<&str> =
        text.split(['\r', '\n']).map(str::trim).filter(|line| !line.is_empty()).collect();
    // A token that was commented out must not stay valid.
    let has_comment = lines.len() > 1 && lines.iter().any(|line| line.starts_with('#'));
    let all: Option<Vec<Token>> = lines.into_iter().map(parse).collect();
    all.filter(|all| !all.is_empty() && !has_comment).ok_or_else(malformed)
}

#[cfg(test)]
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
    fn the_first_line_is_sent_and_every_line_is_accepted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(&file, text).unwrap();
            ClusterToken::read(file.path())
        };
        let both = read("the-newer-of-two\r\n\r\nthe-older-of-two\n").unwrap();
        assert_eq!(both.expose(), "the-newer-of-two");
        assert!(both.matches("the-newer-of-two") && both.matches("the-older-of-two"));
        assert!(!both.matches(""));
        for wrong in ["\n", "the-newer-of-two\nshort", "the-newer-of-two\n#the-older-of-two"] {
            assert!(read(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn secrets_and_derived_keys_differ() {
        assert_ne!(*random_secret().unwrap(), *random_secret().unwrap());
        let token = ClusterToken::from_text("correct-horse-battery").unwrap();
        assert_ne!(token.derive_key("one"), token.derive_key("two"));
    }
}

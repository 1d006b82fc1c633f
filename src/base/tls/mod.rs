//! Authentication between zkpnet processes: certificates that carry a role, and the cluster's
//! shared token.
//!
//! This module reads the PEM files and detects when they are replaced ([`TlsMaterial`]). It reads
//! the role of a certificate ([`role_of`]) and the token ([`ClusterToken`]), and creates both for
//! development ([`DevelopmentCertificates`], [`random_secret`]). It refuses certificates without
//! exactly one role, keys that do not match, and short tokens. Each protocol decides itself what a
//! role may do. For example, the Raft port accepts only coordinators.
//!
//! Between zkpnet processes, only TLS 1.3 is used, and client certificates are always requested.
//! HTTPS for clients also allows TLS 1.2, and requests no certificates. The ring provider is
//! selected explicitly, so that another library's default cannot change it. See `docs/tls.md`.

mod issue;
mod material;
mod trust;

pub use issue::{DevelopmentCertificates, IssueError, PemPair};
pub use material::{TlsError, TlsFiles, TlsMaterial, read_authorities};
pub use trust::{ServerCheck, remedy};

use rand_core::{OsRng, RngCore as _};
use rustls::pki_types::CertificateDer;
use std::fmt;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use zeroize::Zeroizing;

// The role of a certificate: the URI `zkpnet://role/<role>` among its subject alternative names.
//
// All common certificate authorities preserve such a name. It needs no private extension and
// cannot be mistaken for a host. A certificate must have exactly one role. One with several roles
// is refused, even if one of them would be the right one.

/// The part of the URI before the role.
const URI_PREFIX: &str = "zkpnet://role/";

/// The role of a certificate's holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CertRole {
    /// A member of the cluster: uses the Raft port and serves workers.
    Coordinator,
    /// Makes proofs. Never has access to the Raft port.
    Worker,
    /// Forwards the requests of clients to the coordinators' HTTP port.
    Gateway,
    /// A person or a program that administrates the cluster.
    Admin,
}

impl CertRole {
    pub const ALL: [Self; 4] = [Self::Coordinator, Self::Worker, Self::Gateway, Self::Admin];

    /// The role's name, as in the URI.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Coordinator => "coordinator",
            Self::Worker => "worker",
            Self::Gateway => "gateway",
            Self::Admin => "admin",
        }
    }

    #[must_use]
    pub fn uri(self) -> String {
        format!("{URI_PREFIX}{}", self.name())
    }
}

impl fmt::Display for CertRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A certificate has no valid role.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RoleError {
    /// The peer sent no certificate.
    #[error("no certificate was shown")]
    NoCertificate,
    /// The certificate cannot be parsed.
    #[error("the certificate cannot be read: {0}")]
    Unreadable(String),
    /// The certificate names no known role, or several roles.
    #[error(
        "the certificate names {found} zkpnet roles instead of one; issue it with the URI \
         {URI_PREFIX}<role> among its subject alternative names, where <role> is coordinator, \
         worker, gateway or admin"
    )]
    NotOneRole {
        /// How many roles it names.
        found: usize,
    },
}

/// Returns the role in the first certificate of a chain. It does not verify the chain: the caller
/// must have done that.
///
/// # Errors
/// Fails if there is no certificate or it does not name exactly one role.
pub fn role_of(chain: &[CertificateDer<'_>]) -> Result<CertRole, RoleError> {
    let first = chain.first().ok_or(RoleError::NoCertificate)?;
    let unreadable = |error: x509_cert::der::Error| RoleError::Unreadable(error.to_string());
    let certificate = Certificate::from_der(first).map_err(unreadable)?;
    let names = certificate.tbs_certificate.get::<SubjectAltName>().map_err(unreadable)?;
    let uris: Vec<&str> = names
        .iter()
        .flat_map(|(_, names)| &names.0)
        .filter_map(|name| match name {
            GeneralName::UniformResourceIdentifier(uri) => uri.as_str().strip_prefix(URI_PREFIX),
            _ => None,
        })
        .collect();
    let known = |name: &str| CertRole::ALL.into_iter().find(|role| role.name() == name);
    match uris[..] {
        [name] => known(name).ok_or(RoleError::NotOneRole { found: 0 }),
        _ => Err(RoleError::NotOneRole { found: uris.len() }),
    }
}

// The cluster's token: a secret from a file that all processes of a cluster share. It is used
// where there are no certificates.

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

/// Returns 32 random bytes as 64 hexadecimal digits, for a token or a data key.
///
/// # Errors
/// Fails if the operating system cannot supply random bytes.
pub fn random_secret() -> std::io::Result<Zeroizing<String>> {
    let mut bytes = Zeroizing::new([0; 32]);
    OsRng.try_fill_bytes(bytes.as_mut()).map_err(std::io::Error::other)?;
    Ok(Zeroizing::new(hex::encode(bytes.as_ref())))
}

/// Writes a file that only its owner may read, and makes it durable. Replaces an existing file of
/// that name.
///
/// # Errors
/// Fails if the folder or the file cannot be written. An existing file is then either unchanged or
/// replaced completely.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let folder =
        path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::create_dir_all(folder)?;
    let temporary = path.with_added_extension("new");
    // A file left by an earlier attempt may have other permissions.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.open(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    // Only Unix can open a folder and fsync it.
    if cfg!(unix) { File::open(folder)?.sync_all() } else { Ok(()) }
}

#[cfg(all(test, unix))]
#[allow(clippy::unwrap_used)]
mod file_tests {
    use super::*;
    use std::fs::Permissions;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn a_left_over_file_does_not_give_its_mode_to_the_secret() {
        let folder = tempfile::tempdir().unwrap();
        let (path, left_over) = (folder.path().join("secret"), folder.path().join("secret.new"));
        fs::write(&left_over, "an earlier attempt").unwrap();
        fs::set_permissions(&left_over, Permissions::from_mode(0o644)).unwrap();
        write_private(&path, b"new").unwrap();
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert!(!left_over.exists());
    }

    #[test]
    fn a_folder_that_cannot_be_synced_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        // Files can be created in this folder, but only root can open the folder itself.
        fs::set_permissions(folder.path(), Permissions::from_mode(0o300)).unwrap();
        let can_sync = File::open(folder.path()).is_ok();
        let written = write_private(&folder.path().join("secret"), b"new");
        fs::set_permissions(folder.path(), Permissions::from_mode(0o700)).unwrap();
        assert_eq!(written.is_ok(), can_sync);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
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

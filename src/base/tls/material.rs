//! Loads the certificate, key and authorities from their files into rustls configurations. Reloads
//! them when the files change.
//!
//! Existing connections keep their certificates, and new connections use the new ones. New
//! files with a new [`Defect`] are refused.

use super::flaws::{Defect, Flaws, Purpose};
use crate::reload::{Reloaded, Watch};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::error::Error;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

/// The paths of the certificate, its key and the trusted authorities. All files are PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate chain. The process's own certificate comes first.
    pub cert: PathBuf,
    /// The private key of the certificate.
    pub key: PathBuf,
    /// The authorities that are trusted for certificates of clients and servers. `None` for HTTPS,
    /// where clients show no certificate.
    pub ca: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error(
        "{what} file {}: {source}; check the path, and that the service's user may read it; \
         `zkpnet tls issue` makes a certificate with the cluster's authority",
        path.display()
    )]
    Unreadable {
        /// `certificate`, `key` or `authority`.
        what: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    /// A file does not contain what it should.
    #[error("{what} file {} holds no PEM section of a {what}: {detail}", path.display())]
    Malformed {
        /// `certificate`, `key` or `authority`.
        what: &'static str,
        path: PathBuf,
        detail: String,
    },
    /// The files are readable but cannot be used together.
    #[error(
        "certificate file {} and key file {} cannot be used: {detail}",
        cert.display(), key.display()
    )]
    Unusable { cert: PathBuf, key: PathBuf, detail: String },
}

/// The loaded certificates and their key. Clones share them.
#[derive(Clone)]
pub struct TlsMaterial {
    files: Arc<TlsFiles>,
    configs: Reloaded<Configs>,
}

struct Configs {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    ends_at: i64,
    flaws: Flaws,
}

impl fmt::Debug for TlsMaterial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsMaterial").field("files", &self.files).finish_non_exhaustive()
    }
}

impl TlsMaterial {
    /// Reads the files.
    ///
    /// # Errors
    /// Fails if a file cannot be read or the files do not match.
    pub fn open(files: TlsFiles) -> Result<Self, TlsError> {
        let purpose = if files.ca.is_some() { Purpose::Worker } else { Purpose::Https };
        Self::open_for(files, purpose)
    }

    pub fn open_for(files: TlsFiles, purpose: Purpose) -> Result<Self, TlsError> {
        let paths = [&files.cert, &files.key].into_iter().chain(&files.ca).cloned().collect();
        let own = files.clone();
        let read = move |old: Option<&Configs>| {
            let new = own.read(&purpose)?;
            let is_new =
                |defect: &Defect| old.is_some_and(|old| !old.flaws.current().contains(defect));
            match new.flaws.current().into_iter().find(is_new) {
                Some(defect) => Err(own.unusable(defect.to_string())),
                None => Ok(new),
            }
        };
        let configs = Reloaded::open_comparing(Watch::new("certificates", paths), read)?;
        Ok(Self { files: Arc::new(files), configs })
    }

    /// The configuration for servers: TLS 1.3, and every client must have a certificate from a
    /// trusted authority. ALPN is not set. Without authorities, it is the configuration for HTTPS.
    #[must_use]
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.configs.get().server)
    }

    /// The configuration for clients: TLS 1.3, the server's name is checked against its
    /// certificate, and the own certificate is sent. ALPN is not set. Without authorities, it
    /// accepts no server.
    #[must_use]
    pub fn client_config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.configs.get().client)
    }

    /// When the first certificate of the own chain expires, in seconds since 1970. Existing
    /// connections continue after that, but new ones fail. The expiry of an authority does not
    /// matter, because it is never checked.
    #[must_use]
    pub fn ends_at(&self) -> i64 {
        self.configs.get().ends_at
    }

    /// The flaws of the certificate in use.
    pub fn flaws(&self) -> Vec<Defect> {
        self.configs.get().flaws.current()
    }

    #[must_use]
    pub fn files(&self) -> &TlsFiles {
        &self.files
    }
}

impl TlsFiles {
    /// Reads the files once. Returns [`TlsMaterial::ends_at`] and the flaws.
    pub fn check(&self, purpose: &Purpose) -> Result<(i64, Vec<Defect>), TlsError> {
        self.read(purpose).map(|configs| (configs.ends_at, configs.flaws.current()))
    }

    fn unusable(&self, detail: String) -> TlsError {
        TlsError::Unusable { cert: self.cert.clone(), key: self.key.clone(), detail }
    }

    fn read(&self, purpose: &Purpose) -> Result<Configs, TlsError> {
        let chain = certificates("certificate", &self.cert)?;
        let key = read_pem(&self.key)
            .and_then(|text| PrivateKeyDer::from_pem_slice(text.as_bytes()))
            .map_err(|error| pem_error("key", &self.key, error))?;
        let ends_at = chain.iter().map(ends_at).min().unwrap_or(0);
        let roots = self.ca.as_deref().map(read_authorities).transpose()?;
        let flaws = Flaws::from_chain(&chain, roots.as_ref(), purpose);
        let configs = match roots {
            Some(roots) => mutual(chain, key, roots),
            None => https(chain, key),
        };
        let (server, client) = configs.map_err(|error| {
            self.unusable(format!(
                "{error}; they must belong together, and the key must be of a kind for TLS 1.3"
            ))
        })?;
        Ok(Configs { server: Arc::new(server), client: Arc::new(client), ends_at, flaws })
    }
}

type Chain = Vec<CertificateDer<'static>>;

/// Both sides show certificates.
fn mutual(
    chain: Chain,
    key: PrivateKeyDer<'static>,
    roots: RootCertStore,
) -> Result<(ServerConfig, ClientConfig), Box<dyn Error>> {
    let provider = crate::tls::provider();
    let roots = Arc::new(roots);
    let verifier =
        WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone()).build()?;
    let mut server = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.clone(), key.clone_key())?;
    // There are few connections and they live long, so session resumption is not needed. Each
    // connection sends its certificates again, and a replaced authority takes effect at once.
    server.send_tls13_tickets = 0;
    let mut client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)?;
    client.resumption = rustls::client::Resumption::disabled();
    Ok((server, client))
}

/// Only the server shows a certificate. Clients and load balancers of others may lack TLS 1.3.
fn https(
    chain: Chain,
    key: PrivateKeyDer<'static>,
) -> Result<(ServerConfig, ClientConfig), Box<dyn Error>> {
    let provider = crate::tls::provider();
    let mut server = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&rustls::version::TLS13, &rustls::version::TLS12])?
        .with_no_client_auth()
        .with_single_cert(chain, key)?;
    server.alpn_protocols = vec![b"http/1.1".to_vec()];
    let client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_root_certificates(RootCertStore::empty())
        .with_no_client_auth();
    Ok((server, client))
}

/// Reads the certificates of trusted authorities, PEM.
///
/// # Errors
/// Fails if the file cannot be read or has no certificates.
pub fn read_authorities(path: &Path) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    for authority in certificates("authority", path)? {
        roots.add(authority).map_err(|error| TlsError::Malformed {
            what: "authority",
            path: path.to_owned(),
            detail: error.to_string(),
        })?;
    }
    Ok(roots)
}

/// Trusted authorities.
pub type Authorities = Reloaded<RootCertStore>;

/// Like [`read_authorities`], and reads the file again when it changes.
pub fn follow_authorities(path: &Path) -> Result<Authorities, TlsError> {
    let path = path.to_owned();
    Reloaded::open(Watch::new("authorities", vec![path.clone()]), move || read_authorities(&path))
}

/// Returns when a certificate expires. One that cannot be parsed counts as expired, because peers
/// will not accept it either.
fn ends_at(certificate: &CertificateDer<'_>) -> i64 {
    Certificate::from_der(certificate).map_or(0, |read| {
        let end = read.tbs_certificate().validity().not_after.to_unix_duration();
        i64::try_from(end.as_secs()).unwrap_or(i64::MAX)
    })
}

pub(super) fn certificates(what: &'static str, path: &Path) -> Result<Chain, TlsError> {
    let sections: Result<Vec<_>, _> =
        read_pem(path).and_then(|text| CertificateDer::pem_slice_iter(text.as_bytes()).collect());
    let certificates = sections.map_err(|error| pem_error(what, path, error))?;
    if certificates.is_empty() {
        return Err(pem_error(what, path, rustls::pki_types::pem::Error::NoItemsFound));
    }
    Ok(certificates)
}

/// A byte order mark would hide the first section of the file.
fn read_pem(path: &Path) -> Result<zeroize::Zeroizing<String>, rustls::pki_types::pem::Error> {
    use rustls::pki_types::pem::Error;
    let bytes = zeroize::Zeroizing::new(std::fs::read(path).map_err(Error::Io)?);
    zkpnet_text::decode(&bytes).map_err(|error| match error {
        // This is usually a file in DER.
        zkpnet_text::TextError::NotUtf8 { .. } => Error::NoItemsFound,
        _ => Error::Io(error.into()),
    })
}

fn pem_error(what: &'static str, path: &Path, error: rustls::pki_types::pem::Error) -> TlsError {
    use rustls::pki_types::pem::Error;
    let detail = match error {
        Error::Io(source) => return TlsError::Unreadable { what, path: path.to_owned(), source },
        Error::NoItemsFound => "there is no such section",
        // The other errors may quote the file, and one of the files is secret.
        _ => "it is not well-formed",
    };
    TlsError::Malformed { what, path: path.to_owned(), detail: detail.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::{CertRole, DevelopmentCertificates};

    fn write(folder: &Path, authority: &DevelopmentCertificates) -> TlsFiles {
        let files = TlsFiles {
            cert: folder.join("c.pem"),
            key: folder.join("k.pem"),
            ca: Some(folder.join("ca.pem")),
        };
        let pair = authority.issue(CertRole::Coordinator, &["localhost".to_owned()]).unwrap();
        std::fs::write(&files.cert, pair.certificate).unwrap();
        std::fs::write(&files.key, pair.key.as_bytes()).unwrap();
        std::fs::write(folder.join("ca.pem"), &authority.authority().certificate).unwrap();
        files
    }

    fn error(files: &TlsFiles) -> String {
        TlsMaterial::open(files.clone()).unwrap_err().to_string()
    }

    #[test]
    fn each_file_that_cannot_be_used_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let files = write(folder.path(), &DevelopmentCertificates::new().unwrap());
        assert!(TlsMaterial::open(files.clone()).is_ok());
        let missing = TlsFiles { cert: folder.path().join("nowhere.pem"), ..files.clone() };
        assert!(error(&missing).contains("nowhere.pem"), "{}", error(&missing));
        let swapped = TlsFiles { key: files.cert.clone(), ..files.clone() };
        assert!(error(&swapped).starts_with("key file"), "{}", error(&swapped));
        let other = tempfile::tempdir().unwrap();
        let stranger = write(other.path(), &DevelopmentCertificates::new().unwrap());
        let mixed = TlsFiles { key: stranger.key, ..files.clone() };
        assert!(error(&mixed).contains("cannot be used"), "{}", error(&mixed));
        std::fs::write(&files.key, "-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n").unwrap();
        assert!(!error(&files).contains("c2Vj"), "{}", error(&files));
    }

    #[test]
    fn it_is_known_when_the_certificate_ends() {
        let folder = tempfile::tempdir().unwrap();
        let files = write(folder.path(), &DevelopmentCertificates::new().unwrap());
        let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
        let left = TlsMaterial::open(files).unwrap().ends_at() - i64::try_from(now).unwrap();
        assert_eq!((left + 3600) / 86_400, 825, "days");
    }
}

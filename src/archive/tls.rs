//! TLS for connections to PostgreSQL, and the check of the server's certificate.
//!
//! `disable`, `prefer` and `require` accept any certificate, which protects only against passive
//! listeners. `verify-ca` requires a certificate from a trusted authority. `verify-full` also
//! requires that it is for the host's name. Only the certificate's alternative names count, not its
//! common name. A self-signed certificate is trusted if the CA file contains it, as in libpq, and
//! if it has not expired.

use super::{ArchiveError, ArchiveSettings, ArchiveSslMode};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use std::path::Path;
use std::sync::Arc;
use tokio_postgres_rustls::MakeRustlsConnect;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

const SET_UP_TLS: &str = "set up TLS";

/// Creates a connector for the configured mode. Reads the CA file once.
///
/// # Errors
/// If a verifying mode has no CA file, or an invalid one.
pub(super) fn connector(settings: &ArchiveSettings) -> Result<MakeRustlsConnect, ArchiveError> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let trust = match (&settings.ca_file, settings.ssl_mode) {
        (Some(path), mode) if mode.verifies() => Some(Trust::read(path, mode)?),
        (None, mode) if mode.verifies() => {
            return Err(tls_rejected(
                "verifying the server's certificate needs the file of its authority".to_owned(),
            ));
        }
        _ => None,
    };
    let verifier = Verifier { trust, algorithms: provider.signature_verification_algorithms };
    let config = ClientConfig::builder_with_provider(Arc::<CryptoProvider>::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| tls_rejected(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    Ok(MakeRustlsConnect::new(config))
}

fn tls_rejected(detail: String) -> ArchiveError {
    ArchiveError::Rejected { operation: SET_UP_TLS, detail }
}

/// The trusted certificates.
#[derive(Debug)]
struct Trust {
    authorities: RootCertStore,
    certificates: Vec<CertificateDer<'static>>,
    is_name_checked: bool,
}

impl Trust {
    fn read(path: &Path, mode: ArchiveSslMode) -> Result<Self, ArchiveError> {
        let unusable =
            |detail: String| tls_rejected(format!("CA file {}: {detail}", path.display()));
        let certificates: Vec<_> = CertificateDer::pem_file_iter(path)
            .and_then(Iterator::collect)
            .map_err(|error| unusable(error.to_string()))?;
        let mut authorities = RootCertStore::empty();
        let (_, ignored) = authorities.add_parsable_certificates(certificates.iter().cloned());
        if certificates.is_empty() || ignored > 0 {
            return Err(unusable("does not hold certificates alone, in PEM".to_owned()));
        }
        Ok(Self { authorities, certificates, is_name_checked: mode == ArchiveSslMode::VerifyFull })
    }

    fn check(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
        algorithms: &WebPkiSupportedAlgorithms,
    ) -> Result<(), rustls::Error> {
        let parsed = ParsedCertificate::try_from(shown)?;
        if self.certificates.iter().any(|trusted| trusted.as_ref() == shown.as_ref()) {
            check_time(shown, now)?;
        } else {
            let (authorities, algorithms) = (&self.authorities, algorithms.all);
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                authorities,
                intermediates,
                now,
                algorithms,
            )?;
        }
        if self.is_name_checked { verify_server_name(&parsed, name) } else { Ok(()) }
    }
}

/// Checks the validity period of a certificate that is itself trusted.
fn check_time(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), rustls::Error> {
    let parsed = Certificate::from_der(certificate)
        .map_err(|_| rustls::Error::InvalidCertificate(CertificateError::BadEncoding))?;
    let validity = parsed.tbs_certificate.validity;
    if now.as_secs() < validity.not_before.to_unix_duration().as_secs() {
        return Err(CertificateError::NotValidYet.into());
    }
    if now.as_secs() > validity.not_after.to_unix_duration().as_secs() {
        return Err(CertificateError::Expired.into());
    }
    Ok(())
}

/// Checks the server's certificate according to the mode. The signature of the handshake is always
/// checked.
#[derive(Debug)]
struct Verifier {
    trust: Option<Trust>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Some(trust) = &self.trust {
            trust.check(end_entity, intermediates, server_name, now, &self.algorithms)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

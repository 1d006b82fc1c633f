//! Checks the certificate of a server against a CA file: for HTTPS and for PostgreSQL.
//!
//! `openssl req -x509` marks a self-signed certificate as an authority, and rustls refuses an
//! authority as a server. curl and libpq accept it if the CA file contains it, and so does this
//! module. Its name and its validity period are still checked. Only alternative names count, not
//! the common name.
//!
//! rustls cannot read a certificate of X.509 version 1, which `openssl x509 -req` makes before
//! OpenSSL 3.2. Where any certificate is accepted, this module reads its key itself.

use super::material::Authorities;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};
use x509_cert::Certificate;
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::spki::SubjectPublicKeyInfoOwned;

/// Checks a server's certificate. The signature of the handshake is always checked.
#[derive(Debug)]
pub struct ServerCheck {
    /// `None` accepts every certificate.
    authorities: Option<Authorities>,
    is_name_checked: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCheck {
    /// Accepts certificates for the server's name that these authorities have issued, or have.
    pub fn full(authorities: Authorities) -> Self {
        Self { is_name_checked: true, ..Self::without_name(authorities) }
    }

    /// The same for any name.
    pub fn without_name(authorities: Authorities) -> Self {
        Self { authorities: Some(authorities), ..Self::any_certificate() }
    }

    /// This protects only against passive listeners.
    pub fn any_certificate() -> Self {
        let algorithms = crate::tls::provider().signature_verification_algorithms;
        Self { authorities: None, is_name_checked: false, algorithms }
    }

    /// The key of a certificate that is accepted, although rustls cannot read it.
    fn key_of_unreadable(&self, shown: &CertificateDer<'_>) -> Option<SubjectPublicKeyInfoOwned> {
        if self.authorities.is_some() || ParsedCertificate::try_from(shown).is_ok() {
            return None;
        }
        Some(Certificate::from_der(shown).ok()?.tbs_certificate().subject_public_key_info().clone())
    }
}

/// Whether the certificate is that of a trusted authority. The store has only their subjects and
/// keys, and that is enough: the handshake proves that the server has this key, with which it could
/// issue any certificate. That does not hold for an authority with name constraints.
fn is_among(authorities: &RootCertStore, shown: &CertificateDer<'_>) -> bool {
    let mut own = RootCertStore::empty();
    own.add_parsable_certificates([shown.clone()]);
    own.roots.iter().any(|own| own.name_constraints.is_none() && authorities.roots.contains(own))
}

/// Checks the validity period of a certificate that is itself trusted.
fn check_time(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), rustls::Error> {
    let parsed = Certificate::from_der(certificate)
        .map_err(|_| rustls::Error::InvalidCertificate(CertificateError::BadEncoding))?;
    let validity = parsed.tbs_certificate().validity();
    if now.as_secs() < validity.not_before.to_unix_duration().as_secs() {
        return Err(CertificateError::NotValidYet.into());
    }
    if now.as_secs() > validity.not_after.to_unix_duration().as_secs() {
        return Err(CertificateError::Expired.into());
    }
    Ok(())
}

impl ServerCertVerifier for ServerCheck {
    fn verify_server_cert(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(authorities) = &self.authorities.as_ref().map(Authorities::get) else {
            return Ok(ServerCertVerified::assertion());
        };
        let parsed = ParsedCertificate::try_from(shown)?;
        let algorithms = self.algorithms.all;
        let issued = verify_server_cert_signed_by_trust_anchor(
            &parsed,
            authorities,
            intermediates,
            now,
            algorithms,
        );
        match issued {
            Err(_) if is_among(authorities, shown) => check_time(shown, now)?,
            issued => issued?,
        }
        if self.is_name_checked {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let Some(key) = self.key_of_unreadable(cert) else {
            return verify_tls12_signature(message, cert, dss, &self.algorithms);
        };
        // rustls takes a bare key only for TLS 1.3. In TLS 1.2, a scheme does not name the curve.
        let kind = key.algorithm.to_der().map_err(|_| CertificateError::BadEncoding)?;
        let key = key.subject_public_key.raw_bytes();
        let of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == dss.scheme);
        let is_signed = of_scheme.flat_map(|(_, algorithms)| algorithms.iter()).any(|algorithm| {
            kind.ends_with(algorithm.public_key_alg_id().as_ref())
                && algorithm.verify_signature(key, message, dss.signature()).is_ok()
        });
        if !is_signed {
            return Err(CertificateError::BadSignature.into());
        }
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let Some(key) = self.key_of_unreadable(cert) else {
            return verify_tls13_signature(message, cert, dss, &self.algorithms);
        };
        let key = key.to_der().map_err(|_| CertificateError::BadEncoding)?;
        verify_tls13_signature_with_raw_key(message, &key.into(), dss, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// What an operator can do about a refused certificate.
pub fn remedy(error: &rustls::Error) -> Option<&'static str> {
    let rustls::Error::InvalidCertificate(refusal) = error else { return None };
    Some(match refusal {
        // rustls has no variant for these two, and does not export the type that it wraps.
        CertificateError::Other(other) if other.to_string().contains("UnsupportedCertVersion") => {
            "the server's certificate is of X.509 version 1: issue it again with an extension, such \
             as `subjectAltName=DNS:NAME` in the file of `openssl x509 -req -extfile`"
        }
        CertificateError::Other(other) if other.to_string().contains("CaUsedAsEndEntity") => {
            "the server's certificate is self-signed or an authority's: name that same certificate \
             as the CA file (--ca-file, or `ca_file` in the settings), or give the server one that an authority \
             has issued"
        }
        CertificateError::NotValidForNameContext { presented, .. } if presented.is_empty() => {
            "the common name does not count: make the certificate with `-addext \
             subjectAltName=DNS:NAME` (openssl), or with `zkpnet tls init`"
        }
        _ => return None,
    })
}

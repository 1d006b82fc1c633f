//! Finds the CA that has issued a certificate. The CAs of a cluster all have the same name, so only
//! the signature tells them apart.

use super::material::{TlsError, certificates};
use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use std::path::Path;
use std::time::SystemTime;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

pub struct Issued {
    /// The CA's place in its file, from 0.
    pub authority: usize,
    pub valid_since: SystemTime,
}

/// `None` if no CA in the file `authorities` has issued the certificate.
pub fn find_issuer(certificate: &Path, authorities: &Path) -> Result<Option<Issued>, TlsError> {
    let chain = certificates("certificate", certificate)?;
    let Some((own, between)) = chain.split_first() else { return Ok(None) };
    let Ok(parsed) = Certificate::from_der(own) else { return Ok(None) };
    let begin = parsed.tbs_certificate().validity().not_before.to_unix_duration();
    let at = UnixTime::since_unix_epoch(begin);
    let mut authorities = certificates("authority", authorities)?.into_iter();
    let authority = authorities.position(|authority| has_issued(authority, own, between, at));
    Ok(authority.map(|authority| Issued { authority, valid_since: SystemTime::UNIX_EPOCH + begin }))
}

/// A certificate may be only for servers, or only for clients.
fn has_issued(
    authority: CertificateDer<'_>,
    own: &CertificateDer<'_>,
    between: &[CertificateDer<'_>],
    at: UnixTime,
) -> bool {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates([authority]);
    let provider = super::provider();
    let algorithms = provider.signature_verification_algorithms.all;
    let is_of_server = ParsedCertificate::try_from(own).is_ok_and(|own| {
        verify_server_cert_signed_by_trust_anchor(&own, &roots, between, at, algorithms).is_ok()
    });
    let of_clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider).build();
    is_of_server
        || of_clients.is_ok_and(|verifier| verifier.verify_client_cert(own, between, at).is_ok())
}

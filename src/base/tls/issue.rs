//! Creates certificates for development and for clusters without an authority of their own: a new
//! authority, and one certificate for each role.
//!
//! Keys are ECDSA on P-256. Coordinators and gateways can act as servers and clients. Workers and
//! admins can only act as clients. Their certificates contain no host name, so they cannot be used
//! by a server.

use super::CertRole;
use crate::net::without_brackets;
use rcgen::string::BmpString;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, DnValue,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose, SanType,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use std::fmt;
use time::{Duration, OffsetDateTime};
use x509_cert::Certificate;
use x509_cert::der::{Decode as _, Tag, Tagged as _};
use x509_cert::ext::pkix::SubjectKeyIdentifier;
use x509_cert::name::Name;
use zeroize::Zeroizing;

/// Certificates are valid from this long before their creation, because the clocks of machines
/// differ.
const BACKDATED: Duration = Duration::days(1);
/// How long the authority is valid.
const AUTHORITY_LIFE: Duration = Duration::days(3650);
/// How long the other certificates are valid. This is the most that browsers accept, and long
/// enough for a development cluster.
const CERTIFICATE_LIFE: Duration = Duration::days(825);

/// A certificate and its private key, in PEM.
#[derive(Clone)]
pub struct PemPair {
    pub certificate: String,
    /// The private key in PKCS #8.
    pub key: Zeroizing<String>,
}

impl fmt::Debug for PemPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PemPair").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    #[error("{0:?} is neither a host name nor an IP address")]
    Host(String),
    #[error("cannot make a certificate: {0}")]
    Making(#[from] rcgen::Error),
    /// The authority's key does not match its certificate.
    #[error("the authority's certificate and key do not belong together")]
    OtherKey,
}

/// An authority that issues certificates with roles.
pub struct DevelopmentCertificates {
    authority: PemPair,
    issuer: Issuer<'static, KeyPair>,
}

impl fmt::Debug for DevelopmentCertificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DevelopmentCertificates")
            .field("authority", &self.authority)
            .finish_non_exhaustive()
    }
}

impl DevelopmentCertificates {
    /// Creates a new authority.
    ///
    /// # Errors
    /// Fails if the operating system cannot supply random bytes.
    pub fn new() -> Result<Self, IssueError> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::default();
        params.distinguished_name = name("zkpnet development authority");
        (params.not_before, params.not_after) = validity(AUTHORITY_LIFE);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let certificate = params.self_signed(&key)?.pem();
        let authority = PemPair { certificate, key: Zeroizing::new(key.serialize_pem()) };
        Ok(Self { authority, issuer: Issuer::new(params, key) })
    }

    /// Uses an existing authority, from its certificate and its key (PKCS #8).
    ///
    /// # Errors
    /// Fails if they cannot be parsed or do not match.
    pub fn of_authority(authority: PemPair) -> Result<Self, IssueError> {
        let key = KeyPair::from_pem(&authority.key)?;
        let certificate = CertificateDer::from_pem_slice(authority.certificate.as_bytes())
            .map_err(|_| rcgen::Error::CouldNotParseCertificate)?;
        let certificate = Certificate::from_der(&certificate).map_err(unreadable)?;
        let certificate = certificate.tbs_certificate();
        let public_key = &certificate.subject_public_key_info().subject_public_key;
        if public_key.raw_bytes() != key.public_key_raw() {
            return Err(IssueError::OtherKey);
        }
        let mut params = CertificateParams::default();
        params.distinguished_name = same_name(certificate.subject())?;
        if let Some((_, id)) =
            certificate.get_extension::<SubjectKeyIdentifier>().map_err(unreadable)?
        {
            params.key_identifier_method = KeyIdMethod::PreSpecified(id.0.into_bytes().into());
        }
        Ok(Self { authority, issuer: Issuer::new(params, key) })
    }

    #[must_use]
    pub const fn authority(&self) -> &PemPair {
        &self.authority
    }

    /// Creates a certificate with this role. `hosts` are the DNS names and IP addresses by which
    /// others reach its holder.
    ///
    /// # Errors
    /// Fails if a host is neither a DNS name nor an IP address, or if the certificate cannot be
    /// created.
    pub fn issue(&self, role: CertRole, hosts: &[String]) -> Result<PemPair, IssueError> {
        self.certify(Some(role), hosts, None)
    }

    /// Like [`Self::issue`], for `key` (PEM) if there is one. A certificate without a role serves
    /// HTTPS, and opens no port of the cluster.
    pub fn certify(
        &self,
        role: Option<CertRole>,
        hosts: &[String],
        key: Option<&str>,
    ) -> Result<PemPair, IssueError> {
        let serves = matches!(role, None | Some(CertRole::Coordinator | CertRole::Gateway));
        let mut params = CertificateParams::default();
        params.distinguished_name =
            name(&format!("zkpnet {}", role.map_or("server", CertRole::name)));
        (params.not_before, params.not_after) = validity(CERTIFICATE_LIFE);
        params.use_authority_key_identifier_extension = true;
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        if let Some(role) = role {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);
            params.subject_alt_names.push(SanType::URI(role.uri().try_into()?));
        }
        if serves {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
            for host in hosts {
                params.subject_alt_names.push(host_name(host)?);
            }
        }
        // The default is derived from the key, and a renewed certificate needs a number of its own.
        params.serial_number = Some(uuid::Uuid::new_v4().as_bytes().to_vec().into());
        let key = key.map_or_else(KeyPair::generate, KeyPair::from_pem)?;
        let certificate = params.signed_by(&key, &self.issuer)?.pem();
        Ok(PemPair { certificate, key: Zeroizing::new(key.serialize_pem()) })
    }
}

fn host_name(host: &str) -> Result<SanType, IssueError> {
    if let Ok(address) = without_brackets(host).parse() {
        return Ok(SanType::IpAddress(address));
    }
    let refused = || IssueError::Host(host.to_owned());
    // Applies the same rules as rustls, so that it accepts every certificate that is issued here.
    let pattern = host.trim_prefix("*.");
    rustls::pki_types::DnsName::try_from(pattern).map_err(|_| refused())?;
    Ok(SanType::DnsName(host.to_owned().try_into().map_err(|_| refused())?))
}

fn unreadable(_: x509_cert::der::Error) -> rcgen::Error {
    rcgen::Error::CouldNotParseCertificate
}

/// An authority's name for its certificates. The encoding stays the same, since verifiers compare
/// bytes.
fn same_name(subject: &Name) -> Result<DistinguishedName, rcgen::Error> {
    let refused = || rcgen::Error::CouldNotParseCertificate;
    let mut name = DistinguishedName::new();
    for part in subject.iter_rdn() {
        // rcgen writes one attribute in each part.
        let [attribute] = part.as_ref().as_slice() else { return Err(refused()) };
        let bytes = attribute.value.value();
        let text = || std::str::from_utf8(bytes).map_err(|_| refused());
        let value = match attribute.value.tag() {
            Tag::Utf8String => DnValue::Utf8String(text()?.to_owned()),
            Tag::PrintableString => DnValue::PrintableString(text()?.try_into()?),
            Tag::Ia5String => DnValue::Ia5String(text()?.try_into()?),
            Tag::TeletexString => DnValue::TeletexString(text()?.try_into()?),
            Tag::BmpString => DnValue::BmpString(BmpString::from_utf16be(bytes.to_vec())?),
            _ => return Err(refused()),
        };
        let kind: Vec<u64> = attribute.oid.arcs().map(u64::from).collect();
        name.push(DnType::from_oid(&kind), value);
    }
    Ok(name)
}

fn name(common: &str) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common);
    name
}

fn validity(life: Duration) -> (OffsetDateTime, OffsetDateTime) {
    let now = OffsetDateTime::now_utc();
    (now - BACKDATED, now + life)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::{RoleError, role_of};

    fn der(pem: &str) -> CertificateDer<'static> {
        CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()
    }

    #[test]
    fn a_certificate_carries_the_role_that_it_was_issued_for() {
        let authority = DevelopmentCertificates::new().unwrap();
        for role in CertRole::ALL {
            let pair = authority
                .issue(
                    role,
                    &["localhost".into(), "127.0.0.1".into(), "::1".into(), "[::2]".into()],
                )
                .unwrap();
            assert_eq!(role_of(&[der(&pair.certificate)]), Ok(role));
            assert!(!format!("{pair:?}").contains("PRIVATE KEY"));
        }
    }

    /// Whether those who trust the authority accept a certificate that it issues.
    fn is_trusted(authority: &PemPair, by: &DevelopmentCertificates) -> bool {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(der(&authority.certificate)).unwrap();
        let verifier = rustls::server::WebPkiClientVerifier::builder_with_provider(
            roots.into(),
            crate::tls::provider(),
        );
        let issued = der(&by.issue(CertRole::Worker, &[]).unwrap().certificate);
        let now = rustls::pki_types::UnixTime::now();
        verifier.build().unwrap().verify_client_cert(&issued, &[], now).is_ok()
    }

    #[test]
    fn the_authority_of_others_issues_what_its_holders_trust() {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_identifier_method = KeyIdMethod::PreSpecified(vec![7; 20]);
        let mut name = DistinguishedName::new();
        name.push(DnType::CountryName, DnValue::PrintableString("DE".try_into().unwrap()));
        name.push(DnType::OrganizationName, "Käse & Co.");
        name.push(DnType::CommonName, DnValue::BmpString("root".try_into().unwrap()));
        let domain = DnType::from_oid(&[0, 9, 2342, 19_200_300, 100, 1, 25]);
        name.push(domain, DnValue::Ia5String("example".try_into().unwrap()));
        params.distinguished_name = name;
        let certificate = params.self_signed(&key).unwrap().pem();
        let authority = PemPair { certificate, key: key.serialize_pem().into() };
        let again = DevelopmentCertificates::of_authority(authority.clone()).unwrap();
        assert!(is_trusted(&authority, &again));
        let issued = der(&again.issue(CertRole::Worker, &[]).unwrap().certificate);
        assert!(issued.windows(20).any(|bytes| bytes == [7; 20]), "not the authority's key id");
    }

    #[test]
    fn an_authority_that_exists_issues_what_its_holders_trust() {
        let first = DevelopmentCertificates::new().unwrap();
        let again = DevelopmentCertificates::of_authority(first.authority().clone()).unwrap();
        assert!(is_trusted(first.authority(), &first));
        assert!(is_trusted(first.authority(), &again));
        let other = DevelopmentCertificates::new().unwrap();
        let mixed = PemPair { key: other.authority().key.clone(), ..first.authority().clone() };
        assert!(matches!(DevelopmentCertificates::of_authority(mixed), Err(IssueError::OtherKey)));
    }

    #[test]
    fn a_certificate_without_a_role_or_with_two_has_none() {
        assert_eq!(role_of(&[]), Err(RoleError::NoCertificate));
        let authority = DevelopmentCertificates::new().unwrap();
        assert_eq!(
            role_of(&[der(&authority.authority().certificate)]),
            Err(RoleError::NotOneRole { found: 0 })
        );
        let mut params = CertificateParams::default();
        params.subject_alt_names = [CertRole::Worker, CertRole::Coordinator]
            .map(|role| SanType::URI(role.uri().try_into().unwrap()))
            .to_vec();
        let two = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        assert_eq!(
            role_of(std::slice::from_ref(two.der())),
            Err(RoleError::NotOneRole { found: 2 })
        );
        params.subject_alt_names = vec![SanType::URI("zkpnet://role/king".try_into().unwrap())];
        let king = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        assert_eq!(
            role_of(std::slice::from_ref(king.der())),
            Err(RoleError::NotOneRole { found: 0 })
        );
        assert!(matches!(
            role_of(&[CertificateDer::from(vec![1, 2, 3])]),
            Err(RoleError::Unreadable(_))
        ));
    }

    #[test]
    fn what_is_no_host_is_refused() {
        let authority = DevelopmentCertificates::new().unwrap();
        for wrong in ["", "a b", "http://host", "host:7000", "[::1]:7000"] {
            let issued = authority.issue(CertRole::Coordinator, &[wrong.to_owned()]);
            assert!(matches!(issued, Err(IssueError::Host(_))), "{wrong:?}");
        }
        for right in
            ["coordinator-1", "zkp.example.com", "*.zkp.svc.cluster.local", "10.0.0.1", "::1"]
        {
            assert!(
                authority.issue(CertRole::Coordinator, &[right.to_owned()]).is_ok(),
                "{right:?}"
            );
        }
    }
}

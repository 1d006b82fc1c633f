//! Why peers would refuse a well-formed certificate.
//!
//! A process cannot know what its peers trust and check, so some set-ups work in spite of a flaw.
//! For example, workers may have another authority than coordinators. A flaw therefore prevents no
//! start, and a reload refuses only one that the certificate in use does not have.

use super::role::{CertRole, role_of};
use rustls::RootCertStore;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use std::time::Duration;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::der::oid::db::rfc5280::{ID_KP_CLIENT_AUTH, ID_KP_SERVER_AUTH};
use x509_cert::ext::pkix::ExtendedKeyUsage;

/// What a certificate is used for.
#[derive(Clone, Debug)]
pub enum Purpose {
    Https,
    /// The other members connect to this host.
    Coordinator(String),
    Worker,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Defect {
    #[error("the certificate has expired")]
    Expired,
    #[error("the certificate is not valid yet")]
    NotYetValid,
    #[error("the certificate does not name the role of this process")]
    Role,
    #[error("the certificate's extended key usage does not allow this use")]
    Usage,
    #[error("the certificate does not name the host of raft.advertise_address")]
    Host,
    #[error("the CA file lacks the certificate's issuer, or the chain to it is invalid")]
    Issuer,
}

/// The flaws of a certificate. Two of them depend on the time.
#[derive(Debug)]
pub(super) struct Flaws {
    /// The validity period, since 1970.
    period: [Duration; 2],
    lasting: Vec<Defect>,
}

impl Flaws {
    /// `roots` are the authorities that the process itself trusts.
    pub(super) fn from_chain(
        chain: &[CertificateDer<'_>],
        roots: Option<&RootCertStore>,
        purpose: &Purpose,
    ) -> Self {
        let (Some(Ok(parsed)), [own, issuers @ ..]) =
            (chain.first().map(|own| Certificate::from_der(own)), chain)
        else {
            // rustls is the judge of the encoding.
            return Self { period: [Duration::ZERO, Duration::MAX], lasting: Vec::new() };
        };
        let validity = parsed.tbs_certificate().validity();
        let period = [validity.not_before, validity.not_after].map(|at| at.to_unix_duration());
        let usages = parsed.tbs_certificate().get_extension::<ExtendedKeyUsage>().ok().flatten();
        let allows = |usage| usages.as_ref().is_none_or(|(_, all)| all.0.contains(&usage));
        let role = role_of(chain);
        let mut checks = match purpose {
            Purpose::Https => vec![(Defect::Usage, allows(ID_KP_SERVER_AUTH))],
            Purpose::Coordinator(host) => vec![
                (Defect::Role, role == Ok(CertRole::Coordinator)),
                (Defect::Usage, allows(ID_KP_SERVER_AUTH) && allows(ID_KP_CLIENT_AUTH)),
                (Defect::Host, names(own, host)),
            ],
            Purpose::Worker => vec![
                (Defect::Role, role.is_ok_and(|role| role != CertRole::Gateway)),
                (Defect::Usage, allows(ID_KP_CLIENT_AUTH)),
            ],
        };
        if let Some(roots) = roots.filter(|_| allows(ID_KP_CLIENT_AUTH)) {
            // The validity period is a flaw of its own.
            let at = UnixTime::since_unix_epoch(now().max(period[0]).min(period[1]));
            let provider = crate::tls::provider();
            let verifier =
                WebPkiClientVerifier::builder_with_provider(roots.clone().into(), provider);
            let is_issued = verifier
                .build()
                .is_ok_and(|verifier| verifier.verify_client_cert(own, issuers, at).is_ok());
            checks.push((Defect::Issuer, is_issued));
        }
        let failed = checks.into_iter().filter(|(_, has_passed)| !has_passed);
        Self { period, lasting: failed.map(|(defect, _)| defect).collect() }
    }

    pub(super) fn current(&self) -> Vec<Defect> {
        let early = (now() < self.period[0]).then_some(Defect::NotYetValid);
        let late = (now() > self.period[1]).then_some(Defect::Expired);
        early.or(late).into_iter().chain(self.lasting.iter().copied()).collect()
    }
}

fn names(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let name = ServerName::try_from(crate::net::without_brackets(host)).ok();
    let parsed = ParsedCertificate::try_from(certificate).ok();
    parsed.zip(name).is_some_and(|(parsed, name)| verify_server_name(&parsed, &name).is_ok())
}

fn now() -> Duration {
    std::time::UNIX_EPOCH.elapsed().unwrap_or_default()
}

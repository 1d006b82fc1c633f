//! The role of a certificate: the URI `zkpnet://role/<role>` among its subject alternative names.
//!
//! All common certificate authorities preserve such a name. It needs no private extension and
//! cannot be mistaken for a host. A certificate must have exactly one role. One with several roles
//! is refused, even if one of them would be the right one.

use rustls::pki_types::CertificateDer;
use std::fmt;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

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
    let names =
        certificate.tbs_certificate().get_extension::<SubjectAltName>().map_err(unreadable)?;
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

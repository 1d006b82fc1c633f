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
//! HTTPS for clients also allows TLS 1.2, and requests no certificates. The provider aws-lc is
//! selected explicitly, so that another library's default cannot change it. See `docs/tls.md`.

mod flaws;
mod issue;
mod issuer;
mod key_shares;
mod material;
mod role;
mod token;
mod trust;

pub use flaws::{Defect, Purpose};
pub use issue::{DevelopmentCertificates, IssueError, PemPair};
pub use issuer::{Issued, find_issuer};
pub use key_shares::AlwaysHybrid;
pub use material::{
    Authorities, TlsError, TlsFiles, TlsMaterial, follow_authorities, read_authorities,
};
pub use role::{CertRole, RoleError, role_of};
pub use token::{ClusterToken, TokenError};
pub use trust::{ServerCheck, remedy};

use rustls::crypto::CryptoProvider;
use std::sync::Arc;
use zeroize::Zeroizing;

/// The cryptography of every TLS connection. It prefers the key exchange X25519MLKEM768.
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// Returns 32 random bytes as 64 hexadecimal digits, for a token or a data key.
///
/// # Errors
/// Fails if the operating system cannot supply random bytes.
pub fn random_secret() -> std::io::Result<Zeroizing<String>> {
    let mut bytes = Zeroizing::new([0; 32]);
    getrandom::fill(bytes.as_mut()).map_err(std::io::Error::other)?;
    Ok(Zeroizing::new(hex::encode(bytes.as_ref())))
}

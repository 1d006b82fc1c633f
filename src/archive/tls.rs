//! TLS for connections to PostgreSQL.
//!
//! `prefer`, and `require` without a CA file, accept any certificate, which protects only against
//! passive listeners. `verify-ca` requires a certificate from a trusted authority, and so does
//! `require` with a CA file, as in libpq. `verify-full` also requires that it is for the host's
//! name. Only the certificate's alternative names count, not its common name. A self-signed
//! certificate is trusted if the CA file contains it, and if it has not expired.

use super::{ArchiveError, ArchiveSettings, ArchiveSslMode};
use rustls::ClientConfig;
use std::path::Path;
use std::sync::Arc;
use tokio_postgres_rustls::MakeRustlsConnect;
use zkpnet_base::tls::{Authorities, ServerCheck, follow_authorities};

const SET_UP_TLS: &str = "set up TLS";

/// Creates a connector for the configured mode.
///
/// # Errors
/// If a verifying mode has no CA file, or an invalid one.
pub(super) fn connector(settings: &ArchiveSettings) -> Result<MakeRustlsConnect, ArchiveError> {
    let provider = zkpnet_base::tls::provider();
    let check = match (&settings.ca_file, settings.ssl_mode) {
        (Some(path), ArchiveSslMode::VerifyFull) => ServerCheck::full(authorities(path)?),
        (Some(path), ArchiveSslMode::VerifyCa | ArchiveSslMode::Require) => {
            ServerCheck::without_name(authorities(path)?)
        }
        (None, mode) if mode.verifies() => {
            return Err(tls_rejected(
                "verifying the server's certificate needs the file of its authority".to_owned(),
            ));
        }
        _ => ServerCheck::any_certificate(),
    };
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| tls_rejected(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(check))
        .with_no_client_auth();
    config.kx_selector = &zkpnet_base::tls::AlwaysHybrid;
    Ok(MakeRustlsConnect::new(config))
}

fn tls_rejected(detail: String) -> ArchiveError {
    ArchiveError::Rejected { operation: SET_UP_TLS, detail }
}

fn authorities(path: &Path) -> Result<Authorities, ArchiveError> {
    follow_authorities(path).map_err(|error| tls_rejected(format!("CA file: {error}")))
}

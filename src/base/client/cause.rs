//! Why a request has failed, from the error types of rustls and hyper.

use rustls::CertificateError;
use std::error::Error;
use std::io;

/// The causes that callers act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No trusted CA has issued the server's certificate.
    UnknownIssuer,
    /// The certificate is refused for another reason.
    InvalidCertificate,
    /// The response is not HTTP. An HTTPS port responds to a plain request with a TLS alert.
    NotHttp,
    /// The response to a handshake is not TLS, as from a port that serves plain HTTP.
    NotTls,
    Other,
}

impl Cause {
    pub(super) fn from_error(error: &(dyn Error + 'static)) -> Self {
        let is_not_http = |error: &hyper::Error| {
            error.is_parse() && !error.is_parse_too_large() && !error.is_parse_status()
        };
        match find_source::<rustls::Error>(error) {
            Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
                Self::UnknownIssuer
            }
            Some(rustls::Error::InvalidCertificate(_)) => Self::InvalidCertificate,
            Some(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType)) => {
                Self::NotTls
            }
            _ if find_source(error).is_some_and(is_not_http) => Self::NotHttp,
            _ => Self::Other,
        }
    }
}

/// The first error of type `E` in a chain of sources.
pub fn find_source<'a, E: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a E> {
    error.downcast_ref().or_else(|| match error.downcast_ref::<io::Error>() {
        // Its `source` skips the error that it wraps.
        Some(error) => find_source(error.get_ref()?),
        None => find_source(error.source()?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_of_a_wrapped_error_decides_and_not_its_text() {
        let cause = |inner: io::Error| Cause::from_error(&io::Error::other(inner));
        let refused = |reason| io::Error::other(rustls::Error::InvalidCertificate(reason));
        assert_eq!(cause(refused(CertificateError::UnknownIssuer)), Cause::UnknownIssuer);
        assert_eq!(cause(refused(CertificateError::Expired)), Cause::InvalidCertificate);
        let text = refused(CertificateError::UnknownIssuer).to_string();
        assert_eq!(cause(io::Error::other(text)), Cause::Other);
    }
}

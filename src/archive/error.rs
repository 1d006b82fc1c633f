//! Errors of the archive, grouped by what the caller can do: try again, stop, or ask an operator.
//!
//! The texts contain what the server reports about itself, but never about a row. `DETAIL` and
//! messages about data are left out.

use std::error::Error as _;
use std::io;
use tokio_postgres::error::{DbError, SqlState};
use zkpnet_base::client::find_source;
use zkpnet_base::tls::remedy;

/// Why an operation of the archive failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ArchiveError {
    /// The archive cannot be reached, or cannot work now: no connection, a time limit, or a server
    /// that stops, starts, is full or accepts no writes. Try again. Whether a batch was committed
    /// is *unknown*: claim again, and the claim's position shows it.
    #[error("cannot {operation} now: {detail}")]
    Unavailable { operation: &'static str, detail: String },
    /// *Unavailable*: the server did not finish in the allowed time. Less work at a time may
    /// succeed. Whether a batch was committed is *unknown*.
    #[error("cannot {operation} in the time allowed: {detail}")]
    TooSlow {
        operation: &'static str,
        /// The time limit that was exceeded.
        detail: String,
    },
    /// *Unavailable*: all connections for this kind of work are in use. Nothing was sent, and the
    /// server may be fine.
    #[error("cannot {operation} now: every connection for it is in use")]
    Busy { operation: &'static str },
    /// Another coordinator has claimed the cluster's cursor, or the cursor is not where the writer
    /// expected it. Nothing was written.
    #[error("the archive's cursor of cluster {cluster} is not ours: {detail}")]
    Fenced {
        /// The cluster that the cursor belongs to.
        cluster: String,
        detail: String,
    },
    /// The server was reached but refuses: because of credentials, permissions, the schema, or this
    /// data. Trying again does not help until an operator fixes the cause, possibly on the server.
    #[error("the archive refuses to {operation}: {detail}")]
    Rejected { operation: &'static str, detail: String },
    /// A stored row has a form that this module does not write.
    #[error("{row} cannot be read back: {detail}")]
    Damaged { row: String, detail: String },
}

impl ArchiveError {
    /// Classifies an error of the server or of the connection.
    pub(super) fn from_driver(operation: &'static str, failure: &tokio_postgres::Error) -> Self {
        if let Some(said) = failure.as_db_error() {
            let detail = detail_of(said);
            return if *said.code() == SqlState::QUERY_CANCELED {
                Self::TooSlow { operation, detail }
            } else if is_passing(said.code()) {
                Self::Unavailable { operation, detail }
            } else {
                Self::Rejected { operation, detail }
            };
        }
        let detail = chain(failure);
        match failure.source() {
            // An error without a source means a closed connection, a time limit, or an invalid
            // response.
            None => Self::Unavailable { operation, detail },
            Some(source) => match source.downcast_ref::<io::Error>() {
                Some(error) if !is_refused_certificate(error) => {
                    Self::Unavailable { operation, detail }
                }
                // An untrusted certificate, a server without TLS, or a missing password.
                _ => match find_source(failure).and_then(remedy) {
                    Some(remedy) => {
                        Self::Rejected { operation, detail: format!("{detail}; {remedy}") }
                    }
                    None => Self::Rejected { operation, detail },
                },
            },
        }
    }

    /// Classifies an error of a connection pool.
    pub(super) fn from_pool(
        operation: &'static str,
        failure: &deadpool_postgres::PoolError,
    ) -> Self {
        use deadpool_postgres::{HookError, PoolError, TimeoutType};
        match failure {
            PoolError::Backend(error) | PoolError::PostCreateHook(HookError::Backend(error)) => {
                Self::from_driver(operation, error)
            }
            PoolError::Timeout(TimeoutType::Wait) => Self::Busy { operation },
            PoolError::Timeout(_) => Self::Unavailable {
                operation,
                detail: "no connection within the time allowed".to_owned(),
            },
            other => Self::Unavailable { operation, detail: other.to_string() },
        }
    }

    /// Whether the error may disappear without help.
    #[must_use]
    pub const fn is_unavailable(&self) -> bool {
        matches!(self, Self::Unavailable { .. } | Self::TooSlow { .. } | Self::Busy { .. })
    }
}

/// Whether the server's error may disappear without help, judged by the class of its SQLSTATE
/// (PostgreSQL manual, appendix A).
fn is_passing(code: &SqlState) -> bool {
    let class = code.code().get(..2).unwrap_or_default();
    // 08: the connection failed.
    // 25: the server accepts no writes, or it ended an idle transaction.
    // 40: a rollback, for example after a deadlock.
    // 53: disk, memory or connections are used up.
    // 55: a lock is held, or the database is being dropped.
    // 57: an operator or a limit intervened.
    // 58: the operating system reported an error.
    //
    // 0A000 comes from a plan that was made before the schema changed. The plan disappears with the
    // connection, which is then closed.
    matches!(class, "08" | "25" | "40" | "53" | "55" | "57" | "58")
        || *code == SqlState::FEATURE_NOT_SUPPORTED
}

/// The server's message, without anything that may come from a row.
fn detail_of(said: &DbError) -> String {
    let code = said.code().code();
    // Messages of the classes 22 and 23 contain values, and those of P0 are written by triggers.
    // All others describe the server, its roles and its schema.
    let names_values = matches!(code.get(..2), Some("22" | "23" | "P0") | None);
    let what = if names_values { "the data do not fit" } else { said.message() };
    let position =
        [("table", said.table()), ("column", said.column()), ("constraint", said.constraint())];
    let position: String = position
        .iter()
        .filter_map(|(kind, name)| name.map(|name| format!(", {kind} {name}")))
        .collect();
    format!("{what} (SQLSTATE {code}{position})")
}

/// The error with its causes.
fn chain(failure: &tokio_postgres::Error) -> String {
    let mut text = failure.to_string();
    let mut cause = failure.source();
    while let Some(error) = cause {
        let said = error.to_string();
        if !text.contains(&said) {
            text = format!("{text}: {said}");
        }
        cause = error.source();
    }
    text
}

/// Whether rustls refused the certificate, as opposed to a network error.
fn is_refused_certificate(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(
        inner,
        Some(rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_passes_and_what_does_not_are_told_apart() {
        let passing = [
            "08006", "25006", "25P03", "40001", "40P01", "53100", "53300", "55P03", "57014",
            "57P01", "57P03", "58030",
        ];
        let lasting = [
            "22021", "23505", "23514", "28P01", "28000", "3D000", "42501", "42P01", "42703",
            "XX001", "P0001",
        ];
        for code in passing {
            assert!(is_passing(&SqlState::from_code(code)), "{code}");
        }
        for code in lasting {
            assert!(!is_passing(&SqlState::from_code(code)), "{code}");
        }
    }
}

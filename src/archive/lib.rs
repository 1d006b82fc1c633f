//! The archive: a PostgreSQL database for finished tasks and their audit trail, if one is
//! configured.
//!
//! This crate contains:
//! - the connections and their limits ([`ArchiveStore::open`])
//! - the schema ([`ArchiveStore::migrate`])
//! - the claim, which stops a former leader from writing ([`ArchiveStore::claim`])
//! - writing in batches ([`ArchiveStore::write_batch`]), and reading
//!
//! It refuses open tasks, batches out of order, and batches under a claim that another coordinator
//! has replaced. The Archivist decides when to write and how to handle errors. The ledger is the
//! source of truth.
//!
//! Every item is archived exactly once. The first statement of a batch's transaction moves the
//! cluster's cursor. This succeeds only under the writer's own claim, and only if the cursor is
//! where the writer expects it. If the outcome of a batch is unknown, the writer claims again: the
//! new claim's position shows whether the batch was committed.
//!
//! The archive stores no encrypted inputs, fingerprints or idempotency keys. No error contains the
//! contents of a row.

mod batch;
mod connection;
mod dial;
mod form;
mod migrations;
mod read;
mod tls;
mod upkeep;

pub use batch::{ArchiveItem, Claim, ItemContent};
pub use connection::ArchiveStore;
pub use form::{ArchivePlace, ArchivedTask};
pub use read::ArchiveCounts;
pub use upkeep::{CoordinatorRow, RetentionRule, RetentionRules};

use std::error::Error as StdError;
use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};
use tokio_postgres::error::{DbError, SqlState};
use zkpnet_base::tls::remedy;

// Errors of the archive, grouped by what the caller can do: try again, stop, or ask an operator.
//
// The texts contain what the server reports about itself, but never about a row. `DETAIL` and
// messages about data are left out.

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
    fn of(operation: &'static str, failure: &tokio_postgres::Error) -> Self {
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
                _ => match remedy(&detail) {
                    Some(remedy) => {
                        Self::Rejected { operation, detail: format!("{detail}; {remedy}") }
                    }
                    None => Self::Rejected { operation, detail },
                },
            },
        }
    }

    /// Classifies an error of a connection pool.
    fn of_pool(operation: &'static str, failure: &deadpool_postgres::PoolError) -> Self {
        use deadpool_postgres::{HookError, PoolError, TimeoutType};
        match failure {
            PoolError::Backend(error) | PoolError::PostCreateHook(HookError::Backend(error)) => {
                Self::of(operation, error)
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
    let place =
        [("table", said.table()), ("column", said.column()), ("constraint", said.constraint())];
    let place: String = place
        .iter()
        .filter_map(|(kind, name)| name.map(|name| format!(", {kind} {name}")))
        .collect();
    format!("{what} (SQLSTATE {code}{place})")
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

/// The TLS mode of the connection, in libpq's terms.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ArchiveSslMode {
    /// Never TLS.
    Disable,
    /// TLS if the server offers it.
    #[default]
    Prefer,
    /// TLS with any certificate. With a CA file, the same as [`Self::VerifyCa`].
    Require,
    /// TLS with a certificate from a trusted authority, for any name.
    VerifyCa,
    /// TLS with a certificate from a trusted authority for the host's name.
    VerifyFull,
}

impl ArchiveSslMode {
    /// Whether the server's certificate is always checked. This needs a CA file.
    #[must_use]
    pub const fn verifies(self) -> bool {
        matches!(self, Self::VerifyCa | Self::VerifyFull)
    }
}

/// The address of the archive, and the settings of its connections.
#[derive(Clone, PartialEq, Eq)]
pub struct ArchiveSettings {
    /// Host name or IP address, or the folder of a Unix socket.
    pub host: String,
    pub port: u16,
    pub user: String,
    pub password: Option<String>,
    pub database: String,
    pub ssl_mode: ArchiveSslMode,
    /// Certificates (PEM) of the authorities that may have issued the server's certificate, or a
    /// self-signed certificate itself. The verifying modes need this file, and `Require` uses it.
    pub ca_file: Option<PathBuf>,
    /// Maximum number of connections. They are opened when needed. Two are reserved for the
    /// Archivist (one if the maximum is 2), the others serve client requests.
    pub connections_max: usize,
    /// Longest time to open a connection, and longest time to wait for a free one.
    pub connect_timeout: Duration,
    /// Longest time that the server may work on one statement. A whole operation may take a little
    /// longer than this and `connect_timeout` together. After that its connection is closed.
    pub statement_timeout: Duration,
}

impl ArchiveSettings {
    /// Default for the maximum number of connections: one for batches, one for retention, and six
    /// for reads.
    pub const CONNECTIONS_MAX: usize = 8;

    /// The driver takes an absolute path for the folder of a Unix socket.
    fn is_socket(&self) -> bool {
        self.host.starts_with('/')
    }
}

impl fmt::Debug for ArchiveSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ArchiveSettings")
            .field("host", &self.host)
            .field("port", &self.port)
            .field("user", &self.user)
            .field("password", &self.password.as_ref().map(|_| "<redacted>"))
            .field("database", &self.database)
            .field("ssl_mode", &self.ssl_mode)
            .field("ca_file", &self.ca_file)
            .field("connections_max", &self.connections_max)
            .field("connect_timeout", &self.connect_timeout)
            .field("statement_timeout", &self.statement_timeout)
            .finish()
    }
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

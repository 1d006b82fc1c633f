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
mod error;
mod form;
mod jobs;
mod maintenance;
mod migrations;
mod read;
mod retention;
mod tls;

pub use batch::{ArchiveItem, CursorClaim, ItemContent};
pub use connection::ArchiveStore;
pub use error::ArchiveError;
pub use form::{ArchivePosition, ArchivedTask};
pub use maintenance::CoordinatorRow;
pub use read::ArchiveCounts;
pub use retention::{RetentionRule, RetentionRules, TenantRetention};

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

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

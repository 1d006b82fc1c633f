//! The archive's handle, and its connections to PostgreSQL: two pools, the settings of each
//! session, and time limits.
//!
//! Client requests and the Archivist have separate pools, so that a batch finds a connection
//! however many requests wait.
//!
//! After a connection failure all idle connections are closed, and so is that of the failed
//! operation. The next operation connects again and resolves the server's name again, in case the
//! server was restarted, replaced or cut off. If only no connection was free, nothing is closed.

use super::dial::Dialler;
use super::tls::connector;
use super::{ArchiveError, ArchiveSettings, ArchiveSslMode};
use deadpool_postgres::{
    Connect as _, Hook, HookError, Manager, ManagerConfig, Object, Pool, RecyclingMethod, Runtime,
};
use futures_util::future::BoxFuture;
use std::fmt;
use std::time::Duration;
use tokio_postgres::config::SslMode;

/// Additional time for an operation, on top of the time limits for connecting and for one
/// statement.
const MARGIN: Duration = Duration::from_secs(2);

/// Number of connections that are reserved for the Archivist, if there are enough: one for batches,
/// one for its other work.
const WRITERS: usize = 2;

/// A handle of the archive. Clones share the connections.
#[derive(Clone)]
pub struct ArchiveStore {
    pub(super) connections: Connections,
    settings: ArchiveSettings,
}

impl fmt::Debug for ArchiveStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ArchiveStore").field("settings", &self.settings).finish_non_exhaustive()
    }
}

impl ArchiveStore {
    /// Sets up the store without contacting the server, which may be down while a coordinator
    /// starts.
    ///
    /// # Errors
    /// `Rejected` if TLS cannot be set up according to the settings: the CA file is missing or
    /// invalid.
    pub fn open(settings: ArchiveSettings) -> Result<Self, ArchiveError> {
        Ok(Self { connections: Connections::new(&settings)?, settings })
    }
}

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// A client's request. There may be any number of them.
    Read,
    /// The Archivist's work, which must not wait for client requests.
    Write,
}

/// The connection pools of a server.
#[derive(Clone)]
pub(super) struct Connections {
    readers: Pool,
    writers: Pool,
    /// The server's host and port, for errors.
    server: String,
    config: tokio_postgres::Config,
    dialler: Dialler,
    connect_timeout: Duration,
    statement_timeout: Duration,
    operation_limit: Duration,
}

impl Connections {
    /// Sets up the pools without contacting the server.
    ///
    /// # Errors
    /// If TLS cannot be set up according to the settings.
    pub(super) fn new(settings: &ArchiveSettings) -> Result<Self, ArchiveError> {
        let dialler = Dialler::new(settings, connector(settings)?);
        let config = config(settings);
        let (readers, writers) = shares(settings.connections_max);
        let connect_timeout = settings.connect_timeout;
        let statement_timeout = settings.statement_timeout;
        Ok(Self {
            readers: pool(settings, &config, &dialler, readers)?,
            writers: pool(settings, &config, &dialler, writers)?,
            server: format!("PostgreSQL at {}, port {}", settings.host, settings.port),
            config,
            dialler,
            connect_timeout,
            statement_timeout,
            operation_limit: connect_timeout + statement_timeout + MARGIN,
        })
    }

    /// A connection from the pool for this purpose.
    pub(super) fn get(
        &self,
        purpose: Purpose,
        operation: &'static str,
    ) -> BoxFuture<'_, Result<Object, ArchiveError>> {
        Box::pin(async move {
            let pool = match purpose {
                Purpose::Read => &self.readers,
                Purpose::Write => &self.writers,
            };
            pool.get().await.map_err(|error| ArchiveError::from_pool(operation, &error))
        })
    }

    /// A connection outside the pools, for operations that hold session locks.
    pub(super) async fn alone(
        &self,
        operation: &'static str,
    ) -> Result<tokio_postgres::Client, ArchiveError> {
        let failed = |error| ArchiveError::from_driver(operation, &error);
        self.bounded_by(operation, self.connect_timeout, async {
            let (client, _) = self.dialler.connect(&self.config).await.map_err(failed)?;
            client.batch_execute(&introduction(self.statement_timeout)).await.map_err(failed)?;
            Ok(client)
        })
        .await
    }

    /// Runs an operation with the usual time limit. Closes the idle connections if the server could
    /// not be reached.
    pub(super) async fn bounded<T>(
        &self,
        operation: &'static str,
        work: impl Future<Output = Result<T, ArchiveError>>,
    ) -> Result<T, ArchiveError> {
        self.bounded_by(operation, self.operation_limit, work).await
    }

    /// The same with another time limit.
    pub(super) async fn bounded_by<T>(
        &self,
        operation: &'static str,
        limit: Duration,
        work: impl Future<Output = Result<T, ArchiveError>>,
    ) -> Result<T, ArchiveError> {
        let Ok(mut result) = tokio::time::timeout(limit, work).await else {
            self.close_idle();
            let detail = format!("no answer from {} within {} s", self.server, limit.as_secs_f32());
            return Err(ArchiveError::TooSlow { operation, detail });
        };
        // If the server itself reports a timeout, or no connection was free, the connections are
        // fine.
        if let Err(ArchiveError::Unavailable { detail, .. }) = &mut result {
            self.close_idle();
            // The driver does not say which server it could not find or reach.
            *detail = format!("{}: {detail}", self.server);
        }
        result
    }

    fn close_idle(&self) {
        self.readers.retain(|_, _| false);
        self.writers.retain(|_, _| false);
    }
}

/// Divides the connections between client requests and the Archivist.
fn shares(connections_max: usize) -> (usize, usize) {
    let writers = if connections_max > WRITERS { WRITERS } else { 1 };
    (connections_max.saturating_sub(writers).max(1), writers)
}

fn pool(
    settings: &ArchiveSettings,
    config: &tokio_postgres::Config,
    dialler: &Dialler,
    size: usize,
) -> Result<Pool, ArchiveError> {
    let recycling = ManagerConfig { recycling_method: RecyclingMethod::Fast };
    let manager = Manager::from_connect(config.clone(), dialler.clone(), recycling);
    let first = introduction(settings.statement_timeout);
    Pool::builder(manager)
        .max_size(size)
        .runtime(Runtime::Tokio1)
        .create_timeout(Some(settings.connect_timeout))
        .wait_timeout(Some(settings.connect_timeout))
        .recycle_timeout(Some(settings.connect_timeout))
        .post_create(Hook::async_fn(move |client, _| {
            let first = first.clone();
            Box::pin(async move { client.batch_execute(&first).await.map_err(HookError::Backend) })
        }))
        .build()
        .map_err(|error| ArchiveError::Rejected {
            operation: "set up connections",
            detail: error.to_string(),
        })
}

fn config(settings: &ArchiveSettings) -> tokio_postgres::Config {
    let mut config = tokio_postgres::Config::new();
    config
        .host(&settings.host)
        .port(settings.port)
        .user(&settings.user)
        .dbname(&settings.database)
        .application_name("zkpnet")
        .ssl_mode(match settings.ssl_mode {
            // The server offers no TLS on a Unix socket, and libpq asks for none there.
            _ if settings.is_socket() => SslMode::Disable,
            ArchiveSslMode::Disable => SslMode::Disable,
            ArchiveSslMode::Prefer => SslMode::Prefer,
            ArchiveSslMode::Require | ArchiveSslMode::VerifyCa | ArchiveSslMode::VerifyFull => {
                SslMode::Require
            }
        });
    if let Some(password) = &settings.password {
        config.password(password);
    }
    config
}

/// The settings that every new session gets.
fn introduction(statement_timeout: Duration) -> String {
    // 0 would mean no limit. The limit for idle transactions is for a leader that loses its
    // connection in the middle of a batch: it locks the cursor's row until the server aborts the
    // transaction.
    let limit = statement_timeout.as_millis().clamp(1, i32::MAX as u128);
    // Use one plan for all values. The statistics know nothing of an epoch that began after they
    // were made, so PostgreSQL would expect no rows for it. It could then choose an index that
    // leaves the filtering to the reader.
    let plans = "SET jit = off; SET plan_cache_mode = force_generic_plan";
    // The ledger deletes what is archived, so a commit must be on disk before it is confirmed.
    let durable = "SELECT set_config('synchronous_commit', 'on', false) \
                   WHERE current_setting('synchronous_commit') = 'off'";
    format!(
        "SET statement_timeout = {limit}; SET idle_in_transaction_session_timeout = {limit}; \
         SET tcp_keepalives_idle = 30; SET tcp_keepalives_interval = 10; \
         SET tcp_keepalives_count = 3; \
         SET TimeZone = 'UTC'; {plans}; {durable}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::migrations::PREPARE_SCHEMA;

    #[test]
    fn both_pools_have_a_connection_and_together_no_more_than_is_allowed() {
        assert_eq!(shares(ArchiveSettings::CONNECTIONS_MAX), (6, 2));
        assert_eq!((shares(2), shares(3), shares(256)), ((1, 1), (1, 2), (254, 2)));
    }

    #[tokio::test]
    async fn an_error_names_the_server_and_not_the_password() {
        let port = zkpnet_test_support::free_port();
        let settings = ArchiveSettings {
            host: "127.0.0.1".to_owned(),
            port,
            user: "zkpnet".to_owned(),
            password: Some("hunter2".to_owned()),
            database: "zkpnet".to_owned(),
            ssl_mode: ArchiveSslMode::Disable,
            ca_file: None,
            connections_max: ArchiveSettings::CONNECTIONS_MAX,
            connect_timeout: Duration::from_secs(5),
            statement_timeout: Duration::from_secs(5),
        };
        let connections = Connections::new(&settings).unwrap();
        let error = connections.alone(PREPARE_SCHEMA).await.err().unwrap();
        assert!(error.is_unavailable(), "{error}");
        let error = error.to_string();
        assert!(error.contains(&format!("PostgreSQL at 127.0.0.1, port {port}")), "{error}");
        // Windows words the refusal in its user's language.
        assert!(error.contains(if cfg!(windows) { "10061" } else { "refused" }), "{error}");
        assert!(!error.contains("hunter2"), "{error}");
    }
}

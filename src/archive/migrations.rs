//! The schema. The migrations are part of the binary, and only one process at a time runs them.
//!
//! If the schema is already up to date, it is only read. A database role without permission to
//! change the schema can therefore still archive. A schema of a newer release is refused, since
//! this release does not know the newer one's requirements for rows.

use super::ArchiveError;
use super::connection::ArchiveStore;
use refinery_core::{Migration, Runner};
use std::time::Duration;
use tokio_postgres::Client;
use zkpnet_base::client::find_source;
use zkpnet_ledger::RulesVersion;

/// The name and the SQL of each version of the schema. A released one never changes.
const MIGRATIONS: [(&str, &str); 5] = [
    ("V1__archive", include_str!("../../migrations/V1__archive.sql")),
    ("V2__labels", include_str!("../../migrations/V2__labels.sql")),
    ("V3__times", include_str!("../../migrations/V3__times.sql")),
    ("V4__retention_by_tenant", include_str!("../../migrations/V4__retention_by_tenant.sql")),
    ("V5__gpu_time", include_str!("../../migrations/V5__gpu_time.sql")),
];

pub(super) const PREPARE_SCHEMA: &str = "prepare the archive's schema";
/// Key of the advisory lock that lets only one process migrate a database at a time: "zkpnetar" in
/// ASCII. PostgreSQL's advisory locks are separate for each database.
const TURN: i64 = 0x7a6b_706e_6574_6172;
/// Time limit of a migration. Building indexes for a large archive takes long, but a lock that is
/// never released must not block forever. If the schema is only read, the usual time limit applies.
const LIMIT: Duration = Duration::from_secs(30 * 60);

impl ArchiveStore {
    /// Migrates the schema to this release's version. Repeated and concurrent calls are safe.
    ///
    /// # Errors
    /// `Rejected` if the schema belongs to a newer release or was changed, the database role may
    /// not change it, or the database's encoding is not UTF-8.
    pub async fn migrate(&self) -> Result<(), ArchiveError> {
        self.migrate_for(RulesVersion::NEWEST).await
    }

    /// As [`Self::migrate`], but no further than a release with these rules can follow. It refuses
    /// a schema that it does not know.
    pub async fn migrate_for(&self, rules: RulesVersion) -> Result<(), ArchiveError> {
        let version = match rules.0 {
            ..=9 => 4,
            10.. => MIGRATIONS.len(),
        };
        let connections = &self.connections;
        let migrations = migrations()?;
        // Dropping the client always ends its session, which releases the lock.
        let mut client = connections.alone(PREPARE_SCHEMA).await?;
        let first_look = async {
            check_encoding(&client).await?;
            has_version(&client, &migrations, version).await
        };
        if connections.bounded(PREPARE_SCHEMA, first_look).await? {
            return Ok(());
        }
        let turn = async {
            let limit = format!("SET statement_timeout = {}", LIMIT.as_millis());
            client.batch_execute(&limit).await.map_err(failed)?;
            client.execute("SELECT pg_advisory_lock($1)", &[&TURN]).await.map_err(failed)
        };
        connections.bounded_by(PREPARE_SCHEMA, LIMIT, turn).await?;
        // Another process may have migrated in the meantime.
        if connections.bounded(PREPARE_SCHEMA, has_version(&client, &migrations, version)).await? {
            return Ok(());
        }
        // Grouped migrations share one transaction.
        let runner = Runner::new(&migrations[..version]).set_grouped(true);
        let apply = async { runner.run_async(&mut client).await.map(drop).map_err(not_migrated) };
        connections.bounded_by(PREPARE_SCHEMA, LIMIT, apply).await
    }
}

fn migrations() -> Result<Vec<Migration>, ArchiveError> {
    let parsed = MIGRATIONS.iter().map(|(name, sql)| Migration::unapplied(name, sql));
    parsed.collect::<Result<_, _>>().map_err(not_migrated)
}

fn not_migrated(error: refinery_core::Error) -> ArchiveError {
    match find_source(&error) {
        Some(cause) => ArchiveError::from_driver(PREPARE_SCHEMA, cause),
        None => rejected(error.to_string()),
    }
}

fn failed(error: tokio_postgres::Error) -> ArchiveError {
    ArchiveError::from_driver(PREPARE_SCHEMA, &error)
}

fn rejected(detail: String) -> ArchiveError {
    ArchiveError::Rejected { operation: PREPARE_SCHEMA, detail }
}

/// Requires UTF-8, since texts can contain any character.
async fn check_encoding(client: &Client) -> Result<(), ArchiveError> {
    let row =
        client.query_one("SELECT current_setting('server_encoding')", &[]).await.map_err(failed)?;
    let encoding: String = row.try_get(0).map_err(failed)?;
    if encoding == "UTF8" {
        return Ok(());
    }
    Err(rejected(format!("the database's encoding is {encoding}; create it with ENCODING 'UTF8'")))
}

/// Whether so many of the `migrations` are applied. Fails if others are. refinery has this check
/// too, but only after a statement that needs the permission to create tables.
async fn has_version(
    client: &Client,
    migrations: &[Migration],
    wanted: usize,
) -> Result<bool, ArchiveError> {
    let history = "SELECT to_regclass('refinery_schema_history') IS NOT NULL";
    let has_history: bool =
        client.query_one(history, &[]).await.map_err(failed)?.try_get(0).map_err(failed)?;
    if !has_history {
        return Ok(false);
    }
    let applied = "SELECT version, checksum FROM refinery_schema_history ORDER BY version";
    let applied = client.query(applied, &[]).await.map_err(failed)?;
    for row in &applied {
        let version: i32 = row.try_get(0).map_err(failed)?;
        let checksum: Option<String> = row.try_get(1).map_err(failed)?;
        let Some(own) = migrations.iter().find(|migration| migration.version() == version) else {
            return Err(rejected(format!(
                "its version is {version}, which this release does not know: a newer release has \
                 used this database"
            )));
        };
        if checksum != Some(own.checksum().to_string()) {
            return Err(rejected(format!(
                "its version {version} is not this release's version {version}"
            )));
        }
    }
    Ok(applied.len() >= wanted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_released_migration_never_changes() {
        let checksums: Vec<u64> = migrations().unwrap().iter().map(Migration::checksum).collect();
        assert_eq!(checksums[..2], [16_307_138_926_519_861_177, 16_189_372_266_015_756_778]);
    }
}

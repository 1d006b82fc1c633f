//! The claim on a cluster's cursor. It prevents a former leader from writing to the archive.

use crate::connection::{ArchiveStore, Purpose};
use crate::{ArchiveError, form};
use tokio_postgres::Row;
use uuid::Uuid;
use zkpnet_ledger::Term;

const CLAIM: &str = "claim the archive's cursor";
/// Another coordinator may insert the row between the query and our insert. Rows are never deleted,
/// so the next attempt finds it.
const TRIES: usize = 4;

/// The right to write for a cluster, until another claim replaces it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CursorClaim {
    /// Identifies the cluster in the archive. A later cluster in the same database has a larger
    /// epoch.
    pub epoch: i64,
    pub position: u64,
    pub term: Term,
    pub(crate) cluster: String,
    pub(super) token: Uuid,
}

impl CursorClaim {
    /// The claim after a batch was written.
    pub(super) fn advanced(&self, position: u64) -> Self {
        Self { position, ..self.clone() }
    }

    pub(super) fn fenced(&self, detail: String) -> ArchiveError {
        ArchiveError::Fenced { cluster: self.cluster.clone(), detail }
    }
}

impl ArchiveStore {
    /// Claims the cursor of a cluster for the leader of `term`. This invalidates every earlier
    /// claim, even one of the same leader. The first claim of a cluster begins a new epoch.
    ///
    /// # Errors
    /// `Fenced` if the leader of a newer term has claimed it.
    pub async fn claim(
        &self,
        cluster: &str,
        term: Term,
        coordinator: &str,
    ) -> Result<CursorClaim, ArchiveError> {
        self.connections.bounded(CLAIM, self.claim_cursor(cluster, term, coordinator)).await
    }

    async fn claim_cursor(
        &self,
        cluster: &str,
        term: Term,
        coordinator: &str,
    ) -> Result<CursorClaim, ArchiveError> {
        let failed = |error| ArchiveError::from_driver(CLAIM, &error);
        let client = self.connections.get(Purpose::Write, CLAIM).await?;
        let token = Uuid::now_v7();
        let number = form::number(term.0);
        for _ in 0..TRIES {
            let update = "UPDATE archive_cursor SET term = $2, claim = $3, \
                          coordinator = $4, claimed_at = now() \
                          WHERE cluster_id = $1 AND term <= $2 RETURNING epoch, position";
            let parameters: [&(dyn tokio_postgres::types::ToSql + Sync); 4] =
                [&cluster, &number, &token, &coordinator];
            if let Some(row) = client.query_opt(update, &parameters).await.map_err(failed)? {
                return claim_of(&row, cluster, term, token);
            }
            let holder = "SELECT term, coordinator FROM archive_cursor WHERE cluster_id = $1";
            if let Some(row) = client.query_opt(holder, &[&cluster]).await.map_err(failed)? {
                let newer = form::from_number(row.try_get(0).map_err(failed)?);
                let name: String = row.try_get(1).map_err(failed)?;
                if newer > term.0 {
                    let detail =
                        format!("{name} has claimed it in term {newer}, this is term {term}");
                    return Err(ArchiveError::Fenced { cluster: cluster.to_owned(), detail });
                }
                // The row was inserted after the first statement, so try again.
                continue;
            }
            // A single statement with ON CONFLICT DO UPDATE would use up an epoch with every claim.
            let insert = "INSERT INTO archive_cursor (cluster_id, term, claim, coordinator) \
                          VALUES ($1, $2, $3, $4) \
                          ON CONFLICT (cluster_id) DO NOTHING RETURNING epoch, position";
            if let Some(row) = client.query_opt(insert, &parameters).await.map_err(failed)? {
                return claim_of(&row, cluster, term, token);
            }
        }
        let detail = "others claim it at the same time".to_owned();
        Err(ArchiveError::Unavailable { operation: CLAIM, detail })
    }

    /// The epoch of a cluster. `None` if the cluster has never claimed its cursor.
    ///
    /// # Errors
    /// `Unavailable`, or `Rejected` if there is no schema.
    pub async fn cluster_epoch(&self, cluster: &str) -> Result<Option<i64>, ArchiveError> {
        self.epoch(Purpose::Read, cluster).await
    }

    /// The same on a connection of the Archivist, which does not wait for client requests. Use it
    /// to check that the server answers.
    ///
    /// # Errors
    /// As for [`ArchiveStore::cluster_epoch`].
    pub async fn look(&self, cluster: &str) -> Result<Option<i64>, ArchiveError> {
        self.epoch(Purpose::Write, cluster).await
    }

    async fn epoch(&self, purpose: Purpose, cluster: &str) -> Result<Option<i64>, ArchiveError> {
        const CLAIM: &str = "look for a cluster's epoch";
        let failed = |error| ArchiveError::from_driver(CLAIM, &error);
        self.connections
            .bounded(CLAIM, async {
                let client = self.connections.get(purpose, CLAIM).await?;
                let query = "SELECT epoch FROM archive_cursor WHERE cluster_id = $1";
                let row = client.query_opt(query, &[&cluster]).await.map_err(failed)?;
                row.map(|row| row.try_get(0).map_err(failed)).transpose()
            })
            .await
    }
}

fn claim_of(
    row: &Row,
    cluster: &str,
    term: Term,
    token: Uuid,
) -> Result<CursorClaim, ArchiveError> {
    let failed = |error| ArchiveError::from_driver(CLAIM, &error);
    Ok(CursorClaim {
        epoch: row.try_get(0).map_err(failed)?,
        position: form::from_number(row.try_get(1).map_err(failed)?),
        term,
        cluster: cluster.to_owned(),
        token,
    })
}

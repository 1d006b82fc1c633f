//! What the archive needs besides batches: old tasks are deleted, a limited number at a time, and
//! the coordinators are recorded.

use super::ArchiveError;
use super::connection::{ArchiveStore, Purpose};
use super::form::{self, number};
use super::retention::{self, Counts, RetentionRules, Span, TenantRetention};
use deadpool_postgres::Transaction;
use zkpnet_ledger::{TaskStatus, Term, UnixMillis};

const REMOVE_OLD_TASKS: &str = "remove old tasks from the archive";
/// Key of the advisory lock that lets only one coordinator at a time count and delete the surplus:
/// "zkpnetre" in ASCII.
const TURN: i64 = 0x7a6b_706e_6574_7265;

impl ArchiveStore {
    /// Default for the maximum number of tasks that one call deletes. This takes a fraction of a
    /// second, so that other operations do not have to wait.
    pub const RETENTION_ROWS_MAX: u32 = 1_000;

    /// Deletes tasks that the rules no longer keep, together with their attempts. Each tenant's
    /// oldest tasks are deleted first, at most `rows_max` in one call. Returns the number of
    /// deleted tasks. If it is not 0, there may be more.
    ///
    /// Ages are measured from `now` or from the server's clock, whichever is earlier, so that one
    /// wrong clock cannot delete tasks too early.
    ///
    /// # Errors
    /// `TooSlow` if a smaller `rows_max` may succeed, `Unavailable`, or `Rejected` if there is no
    /// schema or the database role may not delete.
    pub async fn enforce_retention(
        &self,
        rules: &RetentionRules,
        own: &[TenantRetention],
        now: UnixMillis,
        rows_max: u32,
    ) -> Result<u64, ArchiveError> {
        self.connections
            .bounded(REMOVE_OLD_TASKS, self.remove_old(rules, own, now, i64::from(rows_max)))
            .await
    }

    async fn remove_old(
        &self,
        rules: &RetentionRules,
        own: &[TenantRetention],
        now: UnixMillis,
        rows_max: i64,
    ) -> Result<u64, ArchiveError> {
        let mut client = self.connections.get(Purpose::Write, REMOVE_OLD_TASKS).await?;
        let transaction = client.transaction().await.map_err(failed)?;
        // Two coordinators that count at the same time would both delete the same surplus, and so
        // too many tasks.
        let turn = "SELECT pg_try_advisory_xact_lock($1), \
                    (extract(epoch FROM now()) * 1000)::bigint";
        let row = transaction.query_one(turn, &[&TURN]).await.map_err(failed)?;
        let is_ours: bool = row.try_get(0).map_err(failed)?;
        let now_ms = i64::try_from(now.0).unwrap_or(i64::MAX).min(row.try_get(1).map_err(failed)?);
        let mut removed = 0;
        let by_status = [
            (TaskStatus::Completed, &rules.completed),
            (TaskStatus::Failed, &rules.failed),
            (TaskStatus::Cancelled, &rules.cancelled),
        ];
        for (status, rule) in by_status {
            if !is_ours || removed >= rows_max {
                break;
            }
            let status = status.as_str();
            let aged = retention::aged(&count(&transaction, status).await?, rule.age, own, now_ms);
            // This also runs without old tasks, so that health reports a missing right at once.
            if rule.age.is_some() || !aged.is_empty() {
                removed += delete(&transaction, status, &aged, rows_max - removed).await?;
            }
            if let Some(limit) = rule.count {
                let counts = count(&transaction, status).await?;
                let surplus = retention::surplus(&counts, limit, rows_max - removed);
                if !surplus.is_empty() {
                    removed += delete(&transaction, status, &surplus, rows_max - removed).await?;
                }
            }
        }
        transaction.commit().await.map_err(failed)?;
        Ok(removed.unsigned_abs())
    }
}

async fn count(transaction: &Transaction<'_>, status: &str) -> Result<Counts, ArchiveError> {
    let by_tenant = "SELECT tenant, sum(tasks)::bigint FROM task_counts \
                     WHERE status = $1 AND tasks > 0 GROUP BY tenant";
    let rows = transaction.query(by_tenant, &[&status]).await.map_err(failed)?;
    let counts = rows.iter().map(|row| Ok((row.try_get(0)?, row.try_get(1)?)));
    counts.collect::<Result<_, _>>().map_err(failed)
}

/// Each span costs one look into an index, besides the rows that are deleted.
async fn delete(
    transaction: &Transaction<'_>,
    status: &str,
    spans: &[Span],
    rows_max: i64,
) -> Result<i64, ArchiveError> {
    let statement = "DELETE FROM tasks WHERE id = ANY(ARRAY(SELECT ended.id \
        FROM unnest($2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[]) \
        AS span (tenant, since_ms, before_ms, rows_max), \
        LATERAL (SELECT id FROM tasks WHERE tenant = span.tenant AND status = $1 \
        AND finished_ms >= span.since_ms AND finished_ms < span.before_ms \
        ORDER BY finished_ms LIMIT least(span.rows_max, $6)) AS ended LIMIT $6))";
    let column = |of: fn(&Span) -> i64| spans.iter().map(of).collect::<Vec<_>>();
    let tenants = column(|span| span.tenant);
    let since = column(|span| span.since_ms);
    let before = column(|span| span.before_ms);
    let rows = column(|span| span.rows);
    let deleted = transaction
        .execute(statement, &[&status, &tenants, &since, &before, &rows, &rows_max])
        .await;
    Ok(i64::try_from(deleted.map_err(failed)?).unwrap_or(i64::MAX))
}

#[allow(clippy::needless_pass_by_value, reason = "for map_err")]
fn failed(error: tokio_postgres::Error) -> ArchiveError {
    ArchiveError::from_driver(REMOVE_OLD_TASKS, &error)
}

const RECORD_COORDINATORS: &str = "record the coordinators";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoordinatorRow {
    /// Its node number.
    pub node: u64,
    pub name: String,
    pub raft_address: String,
    pub http_address: String,
    pub version: String,
    /// `voter` or `learner`.
    pub role: String,
    pub is_leader: bool,
    /// The term in which the leader saw this state.
    pub term: Term,
}

impl ArchiveStore {
    /// Records the members of the cluster. Recorded members that are not in `members` are marked as
    /// having left. Entries from a leader of a newer term are not changed.
    ///
    /// # Errors
    /// `Unavailable`, or `Rejected` if there is no schema.
    pub async fn record_coordinators(
        &self,
        cluster: &str,
        members: &[CoordinatorRow],
    ) -> Result<(), ArchiveError> {
        self.connections.bounded(RECORD_COORDINATORS, self.record(cluster, members)).await
    }

    async fn record(&self, cluster: &str, members: &[CoordinatorRow]) -> Result<(), ArchiveError> {
        let failed = |error| ArchiveError::from_driver(RECORD_COORDINATORS, &error);
        let nodes: Vec<i64> = members.iter().map(|member| number(member.node)).collect();
        let term = number(members.iter().map(|member| member.term.0).max().unwrap_or_default());
        let mut client = self.connections.get(Purpose::Write, RECORD_COORDINATORS).await?;
        let transaction = client.transaction().await.map_err(failed)?;
        let upsert = "INSERT INTO coordinators AS c \
            (cluster_id, node, name, raft_address, http_address, version, role, is_leader, term) \
            SELECT $1, * FROM unnest($2::bigint[], $3::text[], $4::text[], $5::text[], $6::text[], \
            $7::text[], $8::boolean[], $9::bigint[]) \
            ON CONFLICT (cluster_id, node) DO UPDATE SET name = excluded.name, \
            raft_address = excluded.raft_address, http_address = excluded.http_address, \
            version = excluded.version, role = excluded.role, \
            is_leader = excluded.is_leader, term = excluded.term, seen_at = now(), left_at = NULL \
            WHERE c.term <= excluded.term";
        let texts = |of: fn(&CoordinatorRow) -> &str| -> Vec<String> {
            members.iter().map(|member| form::text(of(member))).collect()
        };
        let are_leaders: Vec<bool> = members.iter().map(|member| member.is_leader).collect();
        let terms: Vec<i64> = members.iter().map(|member| number(member.term.0)).collect();
        transaction
            .execute(
                upsert,
                &[
                    &cluster,
                    &nodes,
                    &texts(|member| &member.name),
                    &texts(|member| &member.raft_address),
                    &texts(|member| &member.http_address),
                    &texts(|member| &member.version),
                    &texts(|member| &member.role),
                    &are_leaders,
                    &terms,
                ],
            )
            .await
            .map_err(failed)?;
        let leave = "UPDATE coordinators SET left_at = now(), is_leader = false \
                     WHERE cluster_id = $1 AND node <> ALL($2) AND left_at IS NULL AND term <= $3";
        transaction.execute(leave, &[&cluster, &nodes, &term]).await.map_err(failed)?;
        transaction.commit().await.map_err(failed)
    }
}

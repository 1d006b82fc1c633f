//! The part of the service handle for members whose files were deleted, moved or replaced while
//! they run. `log::fence` keeps them from acknowledging.

use super::RaftService;
use crate::engine::is_majority;
use crate::types::{NodeId, ReadError};
use futures_util::future::join_all;
use std::collections::BTreeSet;

impl RaftService {
    /// The names of the running members that have lost their log, including this node.
    pub fn members_without_log(&self) -> Vec<String> {
        let lost = self.ids_without_log();
        let members = self.members().into_iter().filter(|member| lost.contains(&member.id));
        members.map(|member| member.name).collect()
    }

    fn ids_without_log(&self) -> BTreeSet<NodeId> {
        let mut reports = self.peer_reports();
        reports.retain(|_, (report, age)| report.facts.log_is_lost && *age <= Self::REPORT_AGE_MAX);
        let own = self.inner.local.stores.log.is_lost().then(|| self.node());
        reports.into_keys().chain(own).collect()
    }

    /// Whether `ledger.redb` was deleted, moved or replaced. The next start can rebuild it from the
    /// snapshot and the log. Blocks.
    pub fn is_ledger_file_lost(&self) -> bool {
        self.inner.local.stores.ledger.is_file_lost()
    }

    /// Holds back the end of a node that has lost its log, because it may have the last copy.
    pub async fn outlast_lost_log(&self, error: &str) {
        if self.has_lost_log().await {
            tracing::error!(error, "this node has failed, and keeps running for a backup");
            self.inner.local.stores.log.clone().until_lost_is(false).await;
        }
    }

    async fn has_lost_log(&self) -> bool {
        let local = self.inner.local.clone();
        // A disk that hangs must not keep a failed node alive.
        let check = async move {
            let log = &local.stores.log;
            let limit = local.timing.read_time_limit;
            tokio::time::timeout(limit, log.check_files()).await.unwrap_or_else(|_| log.is_lost())
        };
        self.on_runtime(check).await == Some(true)
    }

    /// Like [`Self::read_barrier`], unless lost logs rule out that a leader answers. Then no
    /// running member may have applied more than this node: a leader applies what it acknowledges.
    pub async fn backup_barrier(&self) -> Result<(), ReadError> {
        let (voters, members) = self.inner.local.membership();
        if !self.has_lost_log().await {
            let Err(error) = self.read_barrier().await else { return Ok(()) };
            let lost = self.ids_without_log();
            if lost.is_empty() || is_majority(&voters, |id| !lost.contains(id)) {
                return Err(error);
            }
        }
        let others = members.into_keys().filter(|id| *id != self.node());
        for response in join_all(others.map(|id| self.probe(id, None))).await {
            match response {
                Ok((report, _)) if report.applied > self.report().applied => {
                    return Err(ReadError::NotLeader { leader: None });
                }
                Ok(_) => {}
                Err(error) => {
                    tracing::warn!(%error, "the backup may lack what only this member has")
                }
            }
        }
        Ok(())
    }
}

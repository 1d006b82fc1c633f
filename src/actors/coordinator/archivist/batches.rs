//! One round of the archivist: it sets the ledger's archive policy, claims the archive's cursor,
//! makes cursor and ledger agree, and writes one batch.

use super::{ArchiveHealth, ArchiveParts, Parts};
use crate::coordinator::circuits::hide_unproven_outputs;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use zkpnet_archive::{ArchiveError, ArchiveItem, CursorClaim, ItemContent};
use zkpnet_base::telemetry::table;
use zkpnet_ledger::{
    ArchiveStatus, BodyKey, Command, Ledger, OutboxContent, TaskId, TaskState, Term,
};

/// The most records in one transaction: some hundred kilobytes, and few enough that a failed
/// transaction costs little.
pub(super) const BATCH_MAX: usize = 256;
/// How often an idle node checks that PostgreSQL answers. The leader checks it by claiming again.
const LOOK_EVERY: Duration = Duration::from_secs(10);
/// The same for a node without an archive, or one that does not know its cluster yet.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// How many proofs are read from the store concurrently.
const READS_AT_ONCE: usize = 16;

/// The input of a round.
pub(super) struct Round {
    /// The term that this node leads, if any.
    pub(super) term: Option<Term>,
    /// The claim to continue with. Without one the round claims the cursor.
    pub(super) claimed: Option<CursorClaim>,
    /// Whether a node that does not lead should check the archive.
    pub(super) is_look_due: bool,
    pub(super) batch_max: usize,
}

/// The result of a round.
#[derive(Default)]
pub(super) struct Rounded {
    pub(super) claimed: Option<CursorClaim>,
    /// When to claim or check the archive next. `None` keeps the time that was set before.
    pub(super) look_in: Option<Duration>,
    /// Whether the round claimed the archive, even if it failed afterwards.
    pub(super) was_claimed: bool,
    pub(super) has_more: bool,
    pub(super) end: End,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum End {
    /// The round did not need the archive.
    #[default]
    Idle,
    /// The archive worked.
    Good,
    /// The archive failed, for this reason.
    Failed(String),
    /// This node does not lead any more, or not yet. The round says nothing about the archive.
    Quiet,
    /// The archive was not used, because this node's own ledger or store failed for this reason.
    Hindered(String),
}

#[derive(Debug, thiserror::Error)]
enum RoundError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error("the ledger: {0}")]
    Ledger(String),
    #[error("the proof of task {task}, at position {position} of the outbox: {reason}")]
    Proof { task: TaskId, position: u64, reason: String },
    /// Not a fault: this node does not lead any more, or not yet.
    #[error("this node does not lead")]
    NotLeading,
    #[error(
        "the archive is at position {cursor} of this cluster and the ledger at {last}: the \
         cluster's files are older than the archive. Restore them as a new cluster"
    )]
    AheadOfLedger { cursor: u64, last: u64 },
}

impl Parts {
    /// Runs one round. A failure is part of the result.
    pub(super) async fn round(&self, round: Round) -> Rounded {
        let mut rounded = Rounded::default();
        match self.attempt(round, &mut rounded).await {
            Ok(()) => {}
            Err(RoundError::NotLeading) => rounded.end = End::Quiet,
            Err(error @ (RoundError::Ledger(_) | RoundError::Proof { .. })) => {
                tracing::debug!(%error, "the ledger did not serve the archivist");
                rounded.end = End::Hindered(error.to_string());
            }
            Err(error @ (RoundError::Archive(_) | RoundError::AheadOfLedger { .. })) => {
                table::ARCHIVE_ERRORS.counter(&[]).increment(1);
                self.migrated_for.store(0, Ordering::Relaxed);
                rounded.end = End::Failed(error.to_string());
            }
        }
        if !matches!(rounded.end, End::Good | End::Idle) {
            // The claim may be lost, so the next round claims again.
            rounded.claimed = None;
        }
        rounded
    }

    async fn attempt(&self, round: Round, rounded: &mut Rounded) -> Result<(), RoundError> {
        let Some(term) = round.term else { return self.look(round.is_look_due, rounded).await };
        let status = self.raft.with_ledger(Ledger::archive);
        let Some(archive) = &self.archive else {
            rounded.look_in = Some(LOOK_EVERY);
            return self.do_without(&status).await;
        };
        // When the rules are raised, tasks need the newest schema. A new claim brings it.
        let rules = self.raft.with_ledger(Ledger::rules);
        let has_schema = self.migrated_for.load(Ordering::Relaxed) >= rules.0;
        let is_valid = has_schema && status.policy == Some(archive.policy);
        let claimed = match round.claimed.filter(|_| is_valid) {
            Some(claimed) => claimed,
            None => {
                rounded.look_in = Some(LOOK_EVERY);
                rounded.end = End::Good;
                let claimed = self.claim(archive, term).await?;
                rounded.was_claimed = true;
                claimed
            }
        };
        let (claimed, has_more) =
            self.write(archive, term, claimed, round.batch_max, rounded).await?;
        rounded.claimed = Some(claimed);
        rounded.has_more = has_more;
        Ok(())
    }

    /// The round of a leader without a database. It does not turn archiving off, because the node
    /// may only lack a setting. If a voter has a database, that voter becomes the leader.
    async fn do_without(&self, status: &ArchiveStatus) -> Result<(), RoundError> {
        if status.policy.is_none() {
            return Ok(());
        }
        if let Some(other) = self.service.voter_with_archive() {
            match self.service.transfer_leadership(Some(other)).await {
                Ok(leader) => {
                    tracing::warn!(
                        %leader,
                        "this node has no database for the archive, and has handed the leadership \
                         over"
                    );
                    return Err(RoundError::NotLeading);
                }
                Err(error) => {
                    tracing::debug!(%error, "a node with a database did not become the leader")
                }
            }
        }
        Err(RoundError::Ledger(ArchiveHealth::NO_DATABASE.to_owned()))
    }

    /// The round of a node that does not lead. It only checks whether it could read the archive.
    async fn look(&self, is_due: bool, rounded: &mut Rounded) -> Result<(), RoundError> {
        if is_due {
            if let (Some(archive), Some(cluster)) = (&self.archive, self.service.cluster_id()) {
                // The first node that gets here creates the schema, so that reads find one.
                self.migrate(archive).await?;
                self.epoch.set(archive.store.look(&cluster.to_string()).await?);
                rounded.end = End::Good;
                rounded.look_in = Some(LOOK_EVERY);
            } else {
                rounded.look_in = Some(LOOK_AGAIN);
            }
        }
        Ok(())
    }

    async fn migrate(&self, archive: &ArchiveParts) -> Result<(), RoundError> {
        let rules = self.raft.with_ledger(Ledger::rules);
        if self.migrated_for.load(Ordering::Relaxed) < rules.0 {
            archive.store.migrate_for(rules).await?;
            self.migrated_for.store(rules.0, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Claims the cursor. If one of an earlier leader's two steps was lost, this makes cursor and
    /// ledger agree again.
    /// The claim is valid for one term.
    async fn claim(&self, archive: &ArchiveParts, term: Term) -> Result<CursorClaim, RoundError> {
        let Some(cluster) = self.service.cluster_id() else { return Err(RoundError::NotLeading) };
        // This proposal is a barrier. If an earlier `Archived` of this node had an unknown outcome,
        // it is now before the barrier in the log, or it is lost. Otherwise it could be committed
        // after the cursor was read, and cover rows that a restored database has lost.
        self.propose(Command::SetArchive(Some(archive.policy))).await?;
        self.migrate(archive).await?;
        let claim = archive.store.claim(&cluster.to_string(), term, &self.coordinator).await?;
        self.epoch.set(Some(claim.epoch));
        // Linearizable: a newly elected leader may not have applied what its predecessor committed.
        let question = |ledger: &Ledger| (ledger.archive(), ledger.has_something_to_archive());
        let now = self.raft.query(question, Default::default()).await;
        let (now, has_something) =
            now.map_err(|error| RoundError::Ledger(error.to_string()))?.value;
        let cursor = claim.position;
        if cursor > now.last {
            return Err(RoundError::AheadOfLedger { cursor, last: now.last });
        }
        if cursor > now.archived {
            self.propose(Command::Archived { term, position: cursor }).await?;
        } else if cursor < now.archived && has_something {
            tracing::warn!(
                cursor,
                archived = now.archived,
                "the archive lacks what it once had, or is a new one: everything that the ledger \
                 still has is archived again"
            );
            self.propose(Command::Rearchive { term }).await?;
        }
        tracing::debug!(epoch = claim.epoch, cursor, "claimed the archive's cursor");
        Ok(claim)
    }

    /// Writes the first records of the outbox to the archive, and then commits `Archived`.
    async fn write(
        &self,
        archive: &ArchiveParts,
        term: Term,
        claim: CursorClaim,
        batch_max: usize,
        rounded: &mut Rounded,
    ) -> Result<(CursorClaim, bool), RoundError> {
        let entries = self.raft.with_ledger(|ledger| ledger.outbox(batch_max));
        let has_more = entries.len() == batch_max;
        let Some((position, _)) = entries.last() else { return Ok((claim, false)) };
        let position = *position;
        let begun = Instant::now();
        let items = stream::iter(entries).map(|(position, content)| self.item(position, content));
        let items: Vec<ArchiveItem> = items.buffered(READS_AT_ONCE).try_collect().await?;
        let claim = archive.store.write_batch(&claim, claim.position, &items).await?;
        rounded.end = End::Good;
        table::ARCHIVE_BATCHES.counter(&[]).increment(1);
        table::ARCHIVE_BATCH_DURATION.histogram(&[]).record(begun.elapsed());
        self.propose(Command::Archived { term, position }).await?;
        Ok((claim, has_more))
    }

    async fn item(&self, position: u64, content: OutboxContent) -> Result<ArchiveItem, RoundError> {
        let content = match content {
            OutboxContent::Circuit(circuit) => ItemContent::Circuit(*circuit),
            OutboxContent::Worker(worker) => ItemContent::Worker(*worker),
            OutboxContent::DeletedTask(tenant, task) => ItemContent::DeletedTask(tenant, task),
            OutboxContent::Task(mut task) => {
                self.raft.with_ledger(|ledger| hide_unproven_outputs(ledger, &mut task));
                let proof = match task.state {
                    TaskState::Completed { .. } => {
                        let failed = |reason| RoundError::Proof { task: task.id, position, reason };
                        let proof = self.raft.body(BodyKey::Proof(task.id)).await;
                        let proof = proof.map_err(|error| failed(error.to_string()))?;
                        // The ledger keeps the proofs of all tasks in its outbox. If one is
                        // missing, its task was deleted or this node was deposed in the
                        // meantime, or its store is incomplete.
                        Some(proof.ok_or_else(|| {
                            failed("this node's store does not have it".to_owned())
                        })?)
                    }
                    _ => None,
                };
                ItemContent::Task { task, proof }
            }
        };
        Ok(ArchiveItem { position, content })
    }

    async fn propose(&self, command: Command) -> Result<(), RoundError> {
        use zkpnet_raft::ProposeError;
        match self.raft.propose(command).await {
            Ok(decided) => match decided.reply {
                Ok(_) => Ok(()),
                Err(zkpnet_ledger::Rejection::StaleTerm { .. }) => Err(RoundError::NotLeading),
                Err(rejection) => Err(RoundError::Ledger(rejection.to_string())),
            },
            Err(ProposeError::NotLeader { .. } | ProposeError::Stopped) => {
                Err(RoundError::NotLeading)
            }
            Err(error) => Err(RoundError::Ledger(error.to_string())),
        }
    }
}

/// How many rounds must fail in a row before this is reported: some seconds, with the pauses
/// between them.
const ROUNDS_BEFORE_TOLD: u32 = 5;

/// Decides when to report that this node itself keeps the archive from being written. It counts the
/// rounds of one term in which this node itself failed.
///
/// The cause may be a proof that the node's store lacks or cannot read, a ledger that refuses, or a
/// barrier that is not committed. An election can cause one such round, but not many in a row.
#[derive(Debug, Default)]
pub(super) struct LocalFailures {
    rounds: u32,
    reason: Option<String>,
}

/// How a round changes the report.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change<'a> {
    /// Nothing changes, except perhaps the reason.
    None,
    /// The problem is reported from now on, with this reason.
    Begun(&'a str),
    /// The problem is over.
    Ended,
}

impl LocalFailures {
    /// Records the result of a round of this term.
    pub(super) fn after(&mut self, end: &End) -> Change<'_> {
        match end {
            End::Hindered(reason) => {
                self.rounds = self.rounds.saturating_add(1);
                if self.rounds < ROUNDS_BEFORE_TOLD {
                    return Change::None;
                }
                let is_new = self.reason.is_none();
                let reason = self.reason.insert(reason.clone());
                if is_new { Change::Begun(reason) } else { Change::None }
            }
            // The archive failed as well, which says nothing about this node.
            End::Failed(_) => Change::None,
            End::Good | End::Idle | End::Quiet => {
                self.rounds = 0;
                if self.reason.take().is_some() { Change::Ended } else { Change::None }
            }
        }
    }

    /// The reported reason.
    pub(super) fn reason(&self) -> Option<&str> {
        self.reason.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_told_once_when_it_lasts_and_taken_back_when_it_is_over() {
        let mut local_failures = LocalFailures::default();
        let hindered = End::Hindered("no proof".into());
        for _ in 0..20 {
            for _ in 1..ROUNDS_BEFORE_TOLD {
                assert_eq!(local_failures.after(&hindered), Change::None);
            }
            assert_eq!(local_failures.after(&End::Good), Change::None, "nothing had been told");
        }
        for _ in 1..ROUNDS_BEFORE_TOLD {
            assert_eq!(local_failures.after(&hindered), Change::None);
            assert_eq!(local_failures.after(&End::Failed("away".into())), Change::None);
        }
        assert_eq!(local_failures.after(&hindered), Change::Begun("no proof"));
        assert_eq!(
            local_failures.after(&End::Hindered("another".into())),
            Change::None,
            "it is logged once"
        );
        assert_eq!(local_failures.reason(), Some("another"));
        assert_eq!(local_failures.after(&End::Good), Change::Ended);
        assert_eq!(local_failures.after(&End::Good), Change::None);
        assert_eq!(local_failures.reason(), None);
    }
}

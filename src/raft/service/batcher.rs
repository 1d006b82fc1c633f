//! Combines many proposals into few log entries. The leader fsyncs once per entry and does not
//! group them itself. So the commands that arrive while one entry is being written become the next
//! entry.
//!
//! This module limits how much may wait. Every proposal gets exactly one result: committed,
//! certainly refused, or unknown. If it is dropped on the way, as in a shutdown, its proposer still
//! receives the right one of the last two.

use crate::log::LogView;
use crate::types::{AppendMark, Batch, LeaderInfo, ProposeError, Raft, TypeConfig, UnknownReason};
use metrics::{Counter, Histogram};
use openraft::error::ClientWriteError;
use openraft::raft::ClientWriteResponse;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, timeout_at};
use zkpnet_base::telemetry::table;
use zkpnet_ledger::stored::LogCommand;
use zkpnet_ledger::{Command, LogIndex, Rejection, Reply, Term};

/// How long a delayable command waits for others to share its log entry. A small proof ends within
/// this time, so its start costs no fsync of its own.
const WAIT_LIMIT: Duration = Duration::from_millis(20);

/// A command that a majority has stored and this node has applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The log entry that contains it.
    pub index: LogIndex,
    /// The term of the leader that appended it.
    pub term: Term,
    /// The ledger's decision.
    pub reply: Result<Reply, Rejection>,
}

type ProposalResult = Result<Committed, ProposeError>;
/// Receives the result of a proposal.
pub type Deliver = Box<dyn FnOnce(ProposalResult) + Send>;

/// A command that waits to be put into an entry.
pub(crate) struct Proposal {
    pub(super) command: LogCommand,
    pub(super) bytes: u64,
    pub(super) answer: Responder,
}

/// Delivers the result of a proposal.
pub(super) struct Responder {
    deliver: Option<Deliver>,
    /// Whether the command was passed to openraft.
    is_sent: bool,
    queued_at: Instant,
    /// The room that the command takes in the queue.
    _permit: OwnedSemaphorePermit,
}

impl Proposal {
    /// Whether the command may wait for others. That is true for the start of an attempt: neither
    /// the worker nor the client waits for it.
    const fn is_patient(&self) -> bool {
        matches!(self.command, LogCommand::Current(Command::StartAttempt { .. }))
    }
}

impl Responder {
    pub(super) fn new(permit: OwnedSemaphorePermit, deliver: Deliver) -> Self {
        Self { deliver: Some(deliver), is_sent: false, queued_at: Instant::now(), _permit: permit }
    }

    pub(super) fn give(mut self, result: ProposalResult) {
        if let Some(deliver) = self.deliver.take() {
            deliver(result);
        }
    }
}

impl Drop for Responder {
    fn drop(&mut self) {
        if let Some(deliver) = self.deliver.take() {
            let error = if self.is_sent {
                ProposeError::OutcomeUnknown { reason: UnknownReason::Stopped }
            } else {
                ProposeError::Stopped
            };
            deliver(Err(error));
        }
    }
}

/// Counts the outcomes of proposals.
pub(crate) struct Outcomes {
    committed: Counter,
    not_leader: Counter,
    overloaded: Counter,
    too_large: Counter,
    stopped: Counter,
    unknown: Counter,
}

impl Outcomes {
    pub(crate) fn new() -> Self {
        let counter = |outcome| table::RAFT_COMMANDS.counter(&[outcome]);
        Self {
            committed: counter("committed"),
            not_leader: counter("not_leader"),
            overloaded: counter("overloaded"),
            too_large: counter("too_large"),
            stopped: counter("stopped"),
            unknown: counter("unknown"),
        }
    }

    pub(super) fn count(&self, result: &Result<Committed, ProposeError>) {
        let counter = match result {
            Ok(_) => &self.committed,
            Err(ProposeError::NotLeader { .. }) => &self.not_leader,
            Err(ProposeError::Overloaded) => &self.overloaded,
            Err(ProposeError::TooLarge { .. }) => &self.too_large,
            Err(ProposeError::Stopped) => &self.stopped,
            Err(ProposeError::OutcomeUnknown { .. }) => &self.unknown,
        };
        counter.increment(1);
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct BatchLimits {
    pub(crate) commands_max: usize,
    pub(crate) bytes_max: u64,
    pub(crate) in_flight_max: usize,
    pub(crate) time_limit: Duration,
}

pub(crate) struct Batcher {
    raft: Raft,
    log: LogView,
    queue: mpsc::Receiver<Vec<Proposal>>,
    limits: BatchLimits,
    /// The time from passing an entry to openraft until it is applied.
    commit_seconds: Histogram,
}

impl Batcher {
    pub(crate) fn new(
        raft: Raft,
        log: LogView,
        queue: mpsc::Receiver<Vec<Proposal>>,
        limits: BatchLimits,
    ) -> Self {
        Self {
            raft,
            log,
            queue,
            limits,
            commit_seconds: table::RAFT_COMMIT_DURATION.histogram(&[]),
        }
    }

    /// Runs until the queue is closed and empty.
    pub(crate) async fn run(mut self) {
        let in_flight = Arc::new(Semaphore::new(self.limits.in_flight_max));
        let mut ahead = VecDeque::new();
        while let Ok(permit) = in_flight.clone().acquire_owned().await {
            if !gather(&mut self.queue, &mut ahead, self.limits.commands_max).await {
                return;
            }
            let (batch, answers) = self.collect(&mut ahead);
            if answers.is_empty() {
                continue;
            }
            let mark = batch.mark.clone();
            let handed_over_at = Instant::now();
            // This only queues the entry, so entries keep the order of their proposals.
            match self.raft.client_write_ff(batch).await {
                Ok(result) => {
                    let time_limit = self.limits.time_limit;
                    let commit_seconds = self.commit_seconds.clone();
                    let mut role = self.raft.server_metrics();
                    let log_is_lost = self.log.clone().until_lost_is(true);
                    tokio::spawn(async move {
                        let mut permit = Some(permit);
                        let mut result = std::pin::pin!(tokio::time::timeout(time_limit, result));
                        let deposed = async {
                            drop(role.wait_for(|metrics| !metrics.state.is_leader()).await)
                        };
                        let result = tokio::select! {
                            biased;
                            result = &mut result => result,
                            // Dropped answers report an unknown outcome.
                            () = log_is_lost => return,
                            // If another node became leader, a snapshot may replace the entry in
                            // this node's log. Then openraft never answers. The next proposals are
                            // refused at once, and must not wait for this one.
                            () = deposed => {
                                permit.take();
                                result.await
                            }
                        };
                        if matches!(result, Ok(Ok(Ok(_)))) {
                            commit_seconds.record(handed_over_at.elapsed());
                        }
                        answer_all(answers, result, &mark);
                        drop(permit);
                    });
                }
                Err(_) => {
                    answers.into_iter().for_each(|answer| answer.give(Err(ProposeError::Stopped)))
                }
            }
        }
    }

    /// Takes as many waiting commands as fit into an entry. The first one that does not fit begins
    /// the next entry.
    fn collect(&mut self, ahead: &mut VecDeque<Proposal>) -> (Batch, Vec<Responder>) {
        let mut commands = Vec::new();
        let mut answers = Vec::new();
        let mut bytes = 0;
        while commands.len() < self.limits.commands_max {
            if ahead.is_empty() {
                ahead.extend(self.queue.try_recv().into_iter().flatten());
            }
            let Some(proposal) = ahead.pop_front() else { break };
            if !commands.is_empty() && bytes + proposal.bytes > self.limits.bytes_max {
                ahead.push_front(proposal);
                break;
            }
            let Proposal { command, bytes: command_bytes, mut answer } = proposal;
            if answer.queued_at.elapsed() > self.limits.time_limit {
                // No entry has been committed for this long. A refusal now is better for the
                // proposer than further waiting.
                answer.give(Err(ProposeError::Overloaded));
            } else {
                answer.is_sent = true;
                commands.push(command);
                answers.push(answer);
                bytes += command_bytes;
            }
        }
        (Batch::new(commands), answers)
    }
}

/// Waits until `ahead` has something for the next entry. While that is only delayable commands,
/// also waits a moment for others. Returns `false` when the queue is closed and nothing is left.
async fn gather(
    queue: &mut mpsc::Receiver<Vec<Proposal>>,
    ahead: &mut VecDeque<Proposal>,
    commands_max: usize,
) -> bool {
    if ahead.is_empty() {
        ahead.extend(queue.recv().await.into_iter().flatten());
    }
    let Some(until) = ahead.front().map(|first| first.answer.queued_at + WAIT_LIMIT) else {
        return false;
    };
    while ahead.len() < commands_max && ahead.back().is_some_and(Proposal::is_patient) {
        match timeout_at(until, queue.recv()).await {
            Ok(Some(proposals)) => ahead.extend(proposals),
            Ok(None) | Err(_) => break,
        }
    }
    true
}

type WriteResult<E> =
    Result<Result<openraft::raft::ClientWriteResult<TypeConfig>, E>, tokio::time::error::Elapsed>;

fn answer_all<E>(answers: Vec<Responder>, result: WriteResult<E>, mark: &AppendMark) {
    let unknown = |reason| ProposeError::OutcomeUnknown { reason };
    let error = match result {
        Ok(Ok(Ok(response))) => return answer_committed(answers, response),
        Ok(Ok(Err(ClientWriteError::ForwardToLeader(_)))) if mark.is_set() => {
            unknown(UnknownReason::Deposed)
        }
        Ok(Ok(Err(ClientWriteError::ForwardToLeader(forward)))) => ProposeError::NotLeader {
            leader: forward.leader_id.map(|id| LeaderInfo::new(id, forward.leader_node.as_ref())),
        },
        // This is no answer to a batch. If it came nevertheless, nothing would be certain.
        Ok(Ok(Err(ClientWriteError::ChangeMembershipError(_)))) => unknown(UnknownReason::Deposed),
        // openraft has ended and dropped the request.
        Ok(Err(_)) if mark.is_set() => unknown(UnknownReason::Stopped),
        Ok(Err(_)) => ProposeError::Stopped,
        Err(_) => unknown(UnknownReason::TimedOut),
    };
    answers.into_iter().for_each(|answer| answer.give(Err(error.clone())));
}

fn answer_committed(answers: Vec<Responder>, response: ClientWriteResponse<TypeConfig>) {
    let index = LogIndex(response.log_id.index);
    let term = Term(response.log_id.leader_id.term);
    // There is one reply per command, in order. An answer without a reply would report an unknown
    // outcome when it is dropped.
    for (answer, reply) in answers.into_iter().zip(response.data.replies) {
        answer.give(Ok(Committed { index, term, reply }));
    }
}

#[cfg(test)]
mod tests;

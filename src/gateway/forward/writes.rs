//! Writes: sent to the leader, and repeated until their outcome is known.
//!
//! Every write here can be repeated safely. A submission carries an idempotency key, so the ledger
//! answers a repetition with the first answer. Cancelling a task twice has the same effect as once.
//! After a failure, the same request therefore goes to the current leader, until an answer is final
//! or the time for retries is over. If the outcome is still unknown then, the client gets exactly
//! that answer.

use super::retries::{RetryPolicy, Verdict, verdict};
use crate::client::ExchangeError;
use crate::gateway::coordinators::{Coordinator, Coordinators, Outgoing, Reply};
use crate::http::{Problem, ProblemCode};
use crate::telemetry::table;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The result of one attempt.
pub(super) enum Attempt {
    /// A final answer.
    Answered(Reply),
    /// Nothing was stored.
    NotDone,
    /// Nothing was stored, because the coordinator has no capacity. Holds its answer.
    Refused(Reply),
    /// Something may have been stored. Holds the answer, if there is one.
    MayBeDone(Option<Reply>),
}

/// Forwards a write that can be repeated.
pub(super) async fn write(
    coordinators: &Arc<Coordinators>,
    outgoing: Outgoing,
    mut retries: RetryPolicy,
    limit: Duration,
) -> Result<Reply, Problem> {
    let deadline = Instant::now() + limit;
    let mut may_be_done = None;
    loop {
        let leader = coordinators.leader().await;
        if let Some(leader) = &leader {
            match attempt(coordinators, leader, &outgoing, deadline).await {
                Attempt::Answered(reply) => return Ok(reply),
                // An earlier attempt may still take effect. Then "nothing was stored" might be
                // wrong.
                Attempt::Refused(reply) if may_be_done.is_none() => return Ok(reply),
                Attempt::Refused(_) => {}
                Attempt::NotDone => coordinators.not_the_leader(leader),
                Attempt::MayBeDone(reply) => {
                    coordinators.not_the_leader(leader);
                    may_be_done = Some(reply);
                }
            }
        }
        // A search for a leader without a result has taken time already, so no pause follows.
        let goes_on = if leader.is_some() { retries.another().await } else { retries.lasts() };
        if !goes_on || Instant::now() >= deadline {
            return given_up(may_be_done);
        }
        table::GATEWAY_REPETITIONS.counter(&["write"]).increment(1);
    }
}

fn given_up(may_be_done: Option<Option<Reply>>) -> Result<Reply, Problem> {
    match may_be_done {
        None => Err(Problem::new(
            ProblemCode::NoLeader,
            "the cluster has no leader that can be reached; nothing was stored",
        )),
        Some(Some(reply)) => Ok(reply),
        Some(None) => Err(Problem::new(
            ProblemCode::OutcomeUnknown,
            "the connection to the cluster was lost; the request may have been fulfilled",
        )),
    }
}

pub(super) async fn attempt(
    coordinators: &Arc<Coordinators>,
    leader: &Arc<Coordinator>,
    outgoing: &Outgoing,
    deadline: Instant,
) -> Attempt {
    let limit = deadline.saturating_duration_since(Instant::now());
    let result = tokio::select! {
        result = coordinators.exchange(leader, outgoing, limit) => result,
        () = coordinators.deposed(leader) =>
            Err(ExchangeError::Unknown("a new leader exists".to_owned())),
    };
    match result {
        Ok(reply) => match verdict(&reply) {
            Verdict::Final | Verdict::Defect => Attempt::Answered(reply),
            Verdict::Elsewhere => Attempt::NotDone,
            Verdict::Busy => Attempt::Refused(reply),
            Verdict::Unknown => Attempt::MayBeDone(Some(reply)),
        },
        Err(ExchangeError::NotSent(_)) => Attempt::NotDone,
        Err(_) => Attempt::MayBeDone(None),
    }
}

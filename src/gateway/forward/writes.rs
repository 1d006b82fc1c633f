//! Writes: sent to the leader, and repeated until their outcome is known.
//!
//! Every write here can be repeated safely. A submission carries an idempotency key, so the ledger
//! answers a repetition with the first answer. Cancelling a task twice has the same effect as once.
//! After a failure, the same request therefore goes to the current leader, until an answer is final
//! or the time for retries is over. If the outcome is still unknown then, the client gets exactly
//! that answer.
//!
//! A leader that takes requests and refuses this one has the last word. Its response goes to the
//! client at once, because a retry would meet the same reason and add to its load.

use super::retries::{ReplyClass, RetryPolicy, classify};
use crate::coordinators::{Coordinator, CoordinatorStatus, Coordinators, Outgoing, Reply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_base::client::ExchangeError;
use zkpnet_base::telemetry::table;
use zkpnet_http::{Problem, ProblemCode};

/// The result of one attempt.
pub(super) enum Attempt {
    /// A final answer.
    Answered(Reply),
    /// Nothing was stored, and another leader may store it. Holds the answer if it has a reason
    /// for the client.
    NotDone(Option<Reply>),
    /// Nothing was stored, because the leader cannot do it now. Holds its answer.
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
        let mut reason = None;
        if let Some(leader) = &leader {
            match attempt(coordinators, leader, &outgoing, deadline).await {
                Attempt::Answered(reply) => return Ok(reply),
                // An earlier attempt may still take effect. Then "nothing was stored" might be
                // wrong.
                Attempt::Refused(reply) if may_be_done.is_none() => return Ok(reply),
                Attempt::Refused(_) => {}
                Attempt::NotDone(reply) => {
                    coordinators.not_the_leader(leader);
                    reason = reply;
                }
                Attempt::MayBeDone(reply) => {
                    coordinators.not_the_leader(leader);
                    may_be_done = Some(reply);
                }
            }
        }
        // A search for a leader without a result has taken time already, so no pause follows.
        let goes_on = if leader.is_some() { retries.another().await } else { retries.lasts() };
        if !goes_on || Instant::now() >= deadline {
            return given_up(may_be_done, reason);
        }
        table::GATEWAY_REPETITIONS.counter(&["write"]).increment(1);
    }
}

/// `reason` is the answer to the last attempt. It says that nothing was stored, which holds only if
/// no attempt has an unknown outcome.
fn given_up(may_be_done: Option<Option<Reply>>, reason: Option<Reply>) -> Result<Reply, Problem> {
    match may_be_done {
        None => reason.ok_or_else(|| {
            let detail = "the cluster has no leader that can be reached; nothing was stored";
            Problem::new(ProblemCode::NoLeader, detail)
        }),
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
            Err(ExchangeError::unknown("a new leader exists")),
    };
    match result {
        Ok(reply) => match classify(&reply) {
            ReplyClass::Final | ReplyClass::Defect => Attempt::Answered(reply),
            ReplyClass::Elsewhere => Attempt::NotDone(None),
            ReplyClass::Unavailable => match coordinators.status(leader).await {
                CoordinatorStatus::Leads => Attempt::Refused(reply),
                CoordinatorStatus::Follows | CoordinatorStatus::NotReady => {
                    Attempt::NotDone(Some(reply))
                }
            },
            ReplyClass::Busy => Attempt::Refused(reply),
            ReplyClass::Unknown => Attempt::MayBeDone(Some(reply)),
        },
        Err(ExchangeError::NotSent(..)) => Attempt::NotDone(None),
        Err(_) => Attempt::MayBeDone(None),
    }
}

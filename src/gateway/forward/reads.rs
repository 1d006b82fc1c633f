//! Reads: sent to the coordinators in rotation, and to the next one if one fails.
//!
//! Any coordinator can answer a linearizable read. A read that waits for the end of a task is split
//! into slices, each for part of the remaining time. If a coordinator dies, hangs or shuts down,
//! only a slice is lost and not the whole wait.

use super::refusals::{Refusals, no_answer};
use super::retries::RetryPolicy;
use crate::coordinators::{Coordinator, Coordinators, Outgoing, Reply};
use hyper::StatusCode;
use hyper::http::uri::PathAndQuery;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_base::telemetry::table;
use zkpnet_http::{Problem, ProblemCode, requested_wait};

/// The time limit of one attempt, in addition to the requested wait. A linearizable read takes two
/// messages between coordinators.
pub(super) const ATTEMPT_LIMIT: Duration = Duration::from_secs(3);
/// The longest wait that is requested from one coordinator at a time.
const SLICE_MAX: Duration = Duration::from_secs(10);

/// A coordinator that answers sooner than this has not waited.
const WAITED_MIN: Duration = Duration::from_millis(500);

/// The result of trying all coordinators once.
enum Round {
    Answered(Answered),
    /// No coordinator could answer. Holds an error answer if one of them is useful for the client.
    Failed(Option<Reply>),
}

struct Answered {
    reply: Reply,
    by: Arc<Coordinator>,
    /// Whether the coordinator waited for the task, even if for less time than requested.
    has_waited: bool,
}

/// A read, as it is sent in a round.
struct ForwardedRead<'a> {
    outgoing: &'a Outgoing,
    /// When the wait for the task's end is over.
    waits_until: Option<Instant>,
    /// The time limit of one attempt, in addition to the requested wait.
    attempt_limit: Duration,
    /// The time limit for the answer.
    deadline: Instant,
}

/// Forwards a read.
pub(super) async fn read(
    coordinators: &Arc<Coordinators>,
    outgoing: &Outgoing,
    mut retries: RetryPolicy,
    attempt_limit: Duration,
    limit: Duration,
) -> Result<Reply, Problem> {
    let deadline = Instant::now() + limit;
    let question = ForwardedRead { outgoing, waits_until: None, attempt_limit, deadline };
    loop {
        match round(coordinators, &question).await? {
            Round::Answered(Answered { reply, .. }) | Round::Failed(Some(reply)) => {
                return Ok(reply);
            }
            Round::Failed(None) => {}
        }
        if Instant::now() >= question.deadline || !retries.another().await {
            return Err(no_answer(coordinators).await);
        }
        table::GATEWAY_REPETITIONS.counter(&["read"]).increment(1);
    }
}

/// Forwards a read that waits at most `wait` for the end of a task.
pub(super) async fn read_waiting(
    coordinators: &Arc<Coordinators>,
    outgoing: &Outgoing,
    retries: &RetryPolicy,
    wait: Duration,
    limit: Duration,
) -> Result<Reply, Problem> {
    let ends = Instant::now() + wait;
    let question = ForwardedRead {
        outgoing,
        waits_until: Some(ends),
        attempt_limit: ATTEMPT_LIMIT,
        deadline: ends + limit,
    };
    let mut trouble = retries.clone();
    let mut latest = None;
    loop {
        match round(coordinators, &question).await? {
            Round::Failed(Some(reply)) => return Ok(reply),
            Round::Failed(None) => {}
            Round::Answered(Answered { reply, by, has_waited }) => {
                if !is_open_task(&reply) || Instant::now() >= ends {
                    return Ok(reply);
                }
                if has_waited {
                    // A slice is over, the coordinator shut down during it, or it only allows
                    // shorter waits. The client's wait continues.
                    trouble = retries.clone();
                    continue;
                }
                // A coordinator that shuts down answers at once instead of waiting.
                by.mark_unhealthy();
                latest = Some(reply);
            }
        }
        if Instant::now() >= question.deadline || !trouble.another().await {
            return match latest {
                Some(reply) => Ok(reply),
                None => Err(no_answer(coordinators).await),
            };
        }
        table::GATEWAY_REPETITIONS.counter(&["wait"]).increment(1);
    }
}

async fn round(
    coordinators: &Arc<Coordinators>,
    question: &ForwardedRead<'_>,
) -> Result<Round, Problem> {
    let mut refusals = Refusals::default();
    for by in coordinators.in_turn().await {
        let began = Instant::now();
        let rest = question.deadline.saturating_duration_since(began);
        if rest.is_zero() {
            break;
        }
        let slice =
            question.waits_until.map(|ends| ends.saturating_duration_since(began).min(SLICE_MAX));
        let mut outgoing = question.outgoing.clone();
        if let Some(slice) = slice {
            outgoing.target = with_wait(&outgoing.target, slice)?;
        }
        let slice = slice.unwrap_or_default();
        let limit = rest.min(slice + question.attempt_limit);
        let Ok(reply) = coordinators.exchange_read(&by, &outgoing, limit).await else { continue };
        if let Some(reply) = refusals.sift(&by, reply) {
            let has_waited = began.elapsed() >= slice.min(WAITED_MIN);
            return Ok(Round::Answered(Answered { reply, by, has_waited }));
        }
    }
    Ok(Round::Failed(refusals.reason(coordinators).await))
}

/// Returns the `wait` of a request if it is valid. Such a read is split into slices.
pub(super) fn waits(target: &PathAndQuery) -> Option<Duration> {
    let wait = requested_wait(target.query()?).filter(|wait| !wait.is_zero())?;
    // A duplicate `wait` is an error. The coordinator reports it.
    let times = target.query()?.split('&').filter(|pair| pair.starts_with("wait=")).count();
    (times == 1).then_some(wait)
}

/// Returns the same target with another `wait`.
pub(crate) fn with_wait(target: &PathAndQuery, wait: Duration) -> Result<PathAndQuery, Problem> {
    let pairs =
        target.query().unwrap_or_default().split('&').filter(|pair| !pair.starts_with("wait="));
    let mut query: Vec<String> = pairs.filter(|pair| !pair.is_empty()).map(str::to_owned).collect();
    query.push(format!("wait={}ms", wait.as_millis()));
    let text = format!("{}?{}", target.path(), query.join("&"));
    text.parse().map_err(|_| Problem::new(ProblemCode::BadRequest, "the query cannot be passed on"))
}

#[derive(Deserialize)]
struct TaskStatus<'a> {
    #[serde(borrow)]
    status: Option<&'a str>,
}

/// Whether the answer is a task that has not ended.
pub(crate) fn is_open_task(reply: &Reply) -> bool {
    let status = |reply: &Reply| {
        let task = serde_json::from_slice::<TaskStatus<'_>>(reply.body()).ok()?;
        Some(matches!(task.status?, "pending" | "assigned" | "in_progress"))
    };
    reply.status() == StatusCode::OK && status(reply).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(text: &'static str) -> PathAndQuery {
        PathAndQuery::from_static(text)
    }

    #[test]
    fn a_wait_is_replaced_and_the_rest_of_the_query_is_kept() {
        let with =
            |text, ms| with_wait(&target(text), Duration::from_millis(ms)).unwrap().to_string();
        assert_eq!(with("/a?wait=30s", 10), "/a?wait=10ms");
        assert_eq!(with("/a?x=1&wait=30s&y=%20", 0), "/a?x=1&y=%20&wait=0ms");
    }

    #[test]
    fn a_wait_that_is_wrong_or_twice_is_left_to_the_coordinator() {
        assert_eq!(waits(&target("/a?wait=30s")), Some(Duration::from_secs(30)));
        for other in ["/a", "/a?wait=0ms", "/a?wait=soon", "/a?wait=1s&wait=2s"] {
            assert_eq!(waits(&target(other)), None, "{other}");
        }
    }
}

//! Forwards a client's request: its slot, its body, its headers, its retry policy and its answer.
//!
//! The work runs in a task of its own and not in the client's connection. A write continues when
//! its client disconnects, so that it is not abandoned between two attempts. A read ends when its
//! client disconnects.

use super::GatewayState;
use super::coordinators::{Coordinator, Coordinators, Outgoing, Reply};
use crate::client::ExchangeError;
use crate::common::Pause;
use crate::http::{
    KEY_REQUIRED_HEADER, Limits, PROBLEM_CODE_HEADER, Problem, ProblemCode, Readiness, RequestId,
    TRACEPARENT, client_address, receive, requested_wait, span_of,
};
use crate::ledger::RETRY_KEY_PREFIX;
use crate::telemetry::table;
use actix_web::body::BodyStream;
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::http::uri::PathAndQuery;
use hyper::{Method, Response, StatusCode};
use serde::Deserialize;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// Aborts its task when it is dropped.
struct EndsWithClient<T>(JoinHandle<T>);

impl<T> Drop for EndsWithClient<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Forwards a write that is idempotent by itself.
pub(super) async fn idempotent_write(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let method = Method::from_bytes(request.method().as_str().as_bytes());
    let method = method.map_err(|error| Problem::internal(error.to_string()))?;
    let outgoing = outgoing(&request, &state, method, &id)?;
    answer(put_write(&request, payload, &state, &limits, outgoing).await?)
}

/// Forwards a write that must not be repeated, because each repetition creates something new.
pub(super) async fn single_write(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let mut outgoing = outgoing(&request, &state, Method::POST, &id)?;
    let mut received = receive(&request, payload, &limits).await?;
    let _room = room(&state.writes)?;
    outgoing.body = Bytes::from(received.take_bytes());
    let leader = state.coordinators.leader().await.ok_or_else(|| {
        let detail = "the cluster has no leader that can be reached; nothing was stored";
        Problem::new(ProblemCode::NoLeader, detail)
    })?;
    let deadline = Instant::now() + state.request_timeout;
    match attempt(&state.coordinators, &leader, &outgoing, deadline).await {
        Attempt::Answered(reply) | Attempt::Refused(reply) | Attempt::MayBeDone(Some(reply)) => {
            answer(reply)
        }
        Attempt::NotDone => {
            state.coordinators.not_the_leader(&leader);
            let detail = "the leader has changed; nothing was stored";
            Err(Problem::new(ProblemCode::NoLeader, detail))
        }
        Attempt::MayBeDone(None) => {
            let detail = "the connection to the leader was lost";
            Err(Problem::new(ProblemCode::OutcomeUnknown, detail))
        }
    }
}

/// Forwards a submission.
pub(super) async fn submission(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let outgoing = repeatable(&request, &state, &id)?;
    answer(put_write(&request, payload, &state, &limits, outgoing).await?)
}

/// A submission with an idempotency key. If the client sent none, the gateway adds one, so that the
/// request can be repeated.
pub(super) fn repeatable(
    request: &HttpRequest,
    state: &GatewayState,
    id: &RequestId,
) -> Result<Outgoing, Problem> {
    let mut outgoing = outgoing(request, state, Method::POST, id)?;
    if !outgoing.headers.contains_key(IDEMPOTENCY_KEY) {
        let key = format!("{RETRY_KEY_PREFIX}{}", uuid::Uuid::now_v7());
        let key = key
            .parse()
            .map_err(|_| Problem::internal("the generated key is not a valid header"))?;
        outgoing.headers.insert(IDEMPOTENCY_KEY, key);
    }
    Ok(outgoing)
}

pub(super) async fn put_write(
    request: &HttpRequest,
    payload: web::Payload,
    state: &web::Data<GatewayState>,
    limits: &Limits,
    mut outgoing: Outgoing,
) -> Result<Reply, Problem> {
    let mut received = receive(request, payload, limits).await?;
    // The slot is taken only now, after the body has arrived. Otherwise slow clients could take all
    // slots.
    let room = room(&state.writes)?;
    outgoing.body = Bytes::from(received.take_bytes());
    let coordinators = Arc::clone(&state.coordinators);
    let (retries, limit) =
        (RetryPolicy::new(state.failover_wait), state.request_timeout + state.failover_wait);
    let work = state.runtime.spawn(async move {
        let _held = (room, received);
        write(&coordinators, outgoing, retries, limit).await
    });
    work.await.map_err(|error| lost(&error))?
}

/// Forwards a read with a body. Any coordinator can answer it.
pub(super) async fn question(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let mut outgoing = outgoing(&request, &state, Method::POST, &id)?;
    let mut received = receive(&request, payload, &limits).await?;
    // Questions that wait for tasks must not take the places of writes.
    let is_waiting = waits(&outgoing.target).is_some();
    let room = room(if is_waiting { &state.waits } else { &state.writes })?;
    outgoing.body = Bytes::from(received.take_bytes());
    let reply = put_read(&state, outgoing, (room, Some(received))).await;
    answer(reply?)
}

/// Forwards a read. HEAD is forwarded as GET, and the server omits the body.
pub(super) async fn get(
    request: HttpRequest,
    id: RequestId,
    state: web::Data<GatewayState>,
) -> Result<HttpResponse, Problem> {
    let outgoing = outgoing(&request, &state, Method::GET, &id)?;
    answer(read_in_slot(&state, outgoing).await?)
}

/// Sends a read without a body, if there is a slot for it.
pub(super) async fn read_in_slot(
    state: &web::Data<GatewayState>,
    outgoing: Outgoing,
) -> Result<Reply, Problem> {
    let waiting = waits(&outgoing.target).map(|_| room(&state.waits)).transpose()?;
    let room = room(&state.reads)?;
    put_read(state, outgoing, (room, waiting)).await
}

async fn put_read<H: Send + 'static>(
    state: &web::Data<GatewayState>,
    outgoing: Outgoing,
    held: H,
) -> Result<Reply, Problem> {
    let coordinators = Arc::clone(&state.coordinators);
    let (retries, limit) =
        (RetryPolicy::new(state.failover_wait), state.request_timeout + state.failover_wait);
    let wait = waits(&outgoing.target).map(|wait| wait.min(state.wait_max));
    let mut work = EndsWithClient(state.runtime.spawn(async move {
        let _held = held;
        match wait {
            Some(wait) => read_waiting(&coordinators, &outgoing, &retries, wait, limit).await,
            None => read(&coordinators, &outgoing, retries, limit).await,
        }
    }));
    (&mut work.0).await.map_err(|error| lost(&error))?
}

fn room(of: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Problem> {
    let full = |_| {
        Problem::new(ProblemCode::Overloaded, "too many requests are in hand; nothing was stored")
    };
    Arc::clone(of).try_acquire_owned().map_err(full)
}

fn lost(error: &tokio::task::JoinError) -> Problem {
    Problem::internal(format!("passing a request on: {error}"))
}

fn outgoing(
    request: &HttpRequest,
    state: &GatewayState,
    method: Method,
    id: &RequestId,
) -> Result<Outgoing, Problem> {
    let uri = request.uri();
    let target = uri.path_and_query().map_or("/", |target| target.as_str());
    let target: PathAndQuery = target
        .parse()
        .map_err(|_| Problem::new(ProblemCode::BadRequest, "the path cannot be passed on"))?;
    let mut headers = inward(request, &id.0);
    if state.requires_keys {
        headers.insert(KEY_REQUIRED_HEADER, HeaderValue::from_static("true"));
    }
    Ok(Outgoing { method, target, headers, body: Bytes::new() })
}

/// Converts a coordinator's answer into the answer for the client.
pub(super) fn answer(reply: Reply) -> Result<HttpResponse, Problem> {
    let status = actix_web::http::StatusCode::from_u16(reply.status().as_u16())
        .map_err(|error| Problem::internal(error.to_string()))?;
    let mut answer = HttpResponse::build(status);
    let connection = named_by_connection(reply.headers());
    for (name, value) in reply.headers() {
        if !goes_outward(name, &connection) {
            continue;
        }
        let name = actix_web::http::header::HeaderName::from_bytes(name.as_str().as_bytes());
        if let (Ok(name), Ok(value)) =
            (name, actix_web::http::header::HeaderValue::from_bytes(value.as_bytes()))
        {
            answer.append_header((name, value));
        }
    }
    Ok(answer.body(reply.into_body()))
}

// Writes: sent to the leader, and repeated until their outcome is known.
//
// Every write here can be repeated safely. A submission carries an idempotency key, so the ledger
// answers a repetition with the first answer. Cancelling a task twice has the same effect as once.
// After a failure, the same request therefore goes to the current leader, until an answer is final
// or the time for retries is over. If the outcome is still unknown then, the client gets exactly
// that answer.

/// The result of one attempt.
enum Attempt {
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

async fn attempt(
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

// Reads: sent to the coordinators in rotation, and to the next one if one fails.
//
// Any coordinator can answer a linearizable read. A read that waits for the end of a task is split
// into slices, each for part of the remaining time. If a coordinator dies, hangs or shuts down,
// only a slice is lost and not the whole wait.

/// The time limit of one attempt, in addition to the requested wait. A linearizable read takes two
/// messages between coordinators.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(3);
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
struct Question<'a> {
    outgoing: &'a Outgoing,
    /// When the wait for the task's end is over.
    waits_until: Option<Instant>,
    /// The time limit for the answer.
    deadline: Instant,
}

/// Forwards a read.
pub(super) async fn read(
    coordinators: &Arc<Coordinators>,
    outgoing: &Outgoing,
    mut retries: RetryPolicy,
    limit: Duration,
) -> Result<Reply, Problem> {
    let question = Question { outgoing, waits_until: None, deadline: Instant::now() + limit };
    loop {
        match round(coordinators, &question).await? {
            Round::Answered(Answered { reply, .. }) | Round::Failed(Some(reply)) => {
                return Ok(reply);
            }
            Round::Failed(None) => {}
        }
        if Instant::now() >= question.deadline || !retries.another().await {
            return Err(no_answer());
        }
        table::GATEWAY_REPETITIONS.counter(&["read"]).increment(1);
    }
}

/// Forwards a read that waits at most `wait` for the end of a task.
async fn read_waiting(
    coordinators: &Arc<Coordinators>,
    outgoing: &Outgoing,
    retries: &RetryPolicy,
    wait: Duration,
    limit: Duration,
) -> Result<Reply, Problem> {
    let ends = Instant::now() + wait;
    let question = Question { outgoing, waits_until: Some(ends), deadline: ends + limit };
    let (mut trouble, mut latest) = (retries.clone(), None);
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
                by.does_badly();
                latest = Some(reply);
            }
        }
        if Instant::now() >= question.deadline || !trouble.another().await {
            return latest.ok_or_else(no_answer);
        }
        table::GATEWAY_REPETITIONS.counter(&["wait"]).increment(1);
    }
}

// Streams of events: passed on piece by piece, for as long as they last.
//
// Any coordinator can serve them, so most streams survive the loss of the leader. If a stream's own
// coordinator fails, the gateway closes the stream. The client then connects again with the id of
// its last event, and another coordinator continues after that event.

/// Coordinators send a comment every 15 seconds. One that is silent for longer than this has
/// failed.
const SILENCE_MAX: Duration = Duration::from_secs(40);

/// A stream that is being passed on.
struct Passing {
    body: Incoming,
    readiness: Readiness,
    _held: [OwnedSemaphorePermit; 2],
}

/// Forwards a request for a stream of events.
pub(super) async fn stream(
    request: HttpRequest,
    id: RequestId,
    state: web::Data<GatewayState>,
) -> Result<HttpResponse, Problem> {
    let is_head = request.method() == actix_web::http::Method::HEAD;
    let method = if is_head { Method::HEAD } else { Method::GET };
    let outgoing = outgoing(&request, &state, method, &id)?;
    let held = [room(&state.waits)?, room(&state.reads)?];
    let (coordinators, retries) =
        (Arc::clone(&state.coordinators), RetryPolicy::new(state.failover_wait));
    let begin = async move { begin_stream(&coordinators, &outgoing, retries).await };
    let mut work = EndsWithClient(state.runtime.spawn(begin));
    match (&mut work.0).await.map_err(|error| lost(&error))?? {
        Begun::Stream(response) => {
            let (head, body) = response.into_parts();
            let passing = Passing { body, readiness: state.readiness.clone(), _held: held };
            let body = BodyStream::new(futures_util::stream::unfold(passing, next_piece));
            let answer = answer(Reply::from_parts(head, Bytes::new()))?;
            Ok(answer.set_body(body).map_into_boxed_body())
        }
        Begun::Answered(reply) => answer(reply),
    }
}

/// The beginning of a stream, or an answer without one.
enum Begun {
    Stream(Response<Incoming>),
    Answered(Reply),
}

async fn begin_stream(
    coordinators: &Arc<Coordinators>,
    outgoing: &Outgoing,
    mut retries: RetryPolicy,
) -> Result<Begun, Problem> {
    loop {
        let mut worth_telling = None;
        for by in coordinators.in_turn().await {
            let Ok(response) = coordinators.begin(&by, outgoing, ATTEMPT_LIMIT).await else {
                continue;
            };
            if response.status() == StatusCode::OK && outgoing.method == Method::GET {
                return Ok(Begun::Stream(response));
            }
            let Ok(reply) = coordinators.read(response, ATTEMPT_LIMIT).await else { continue };
            match verdict(&reply) {
                Verdict::Final => return Ok(Begun::Answered(reply)),
                Verdict::Busy | Verdict::Defect => worth_telling = Some(reply),
                Verdict::Elsewhere | Verdict::Unknown => by.does_badly(),
            }
        }
        if let Some(reply) = worth_telling {
            return Ok(Begun::Answered(reply));
        }
        if !retries.another().await {
            return Err(no_answer());
        }
        table::GATEWAY_REPETITIONS.counter(&["read"]).increment(1);
    }
}

async fn next_piece(mut passing: Passing) -> Option<(io::Result<Bytes>, Passing)> {
    loop {
        let frame = tokio::select! {
            frame = tokio::time::timeout(SILENCE_MAX, passing.body.frame()) => frame.ok()??.ok()?,
            () = passing.readiness.until_draining() => return None,
        };
        if let Ok(piece) = frame.into_data() {
            return Some((Ok(piece), passing));
        }
    }
}

fn no_answer() -> Problem {
    Problem::new(
        ProblemCode::NoLeader,
        "no coordinator could answer: the cluster has no leader that can be reached",
    )
}

async fn round(
    coordinators: &Arc<Coordinators>,
    question: &Question<'_>,
) -> Result<Round, Problem> {
    let mut worth_telling = None;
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
        let Ok(reply) =
            coordinators.exchange_read(&by, &outgoing, rest.min(slice + ATTEMPT_LIMIT)).await
        else {
            continue;
        };
        match verdict(&reply) {
            Verdict::Final => {
                let has_waited = began.elapsed() >= slice.min(WAITED_MIN);
                return Ok(Round::Answered(Answered { reply, by, has_waited }));
            }
            // A busy coordinator is healthy, but another one may have capacity.
            Verdict::Busy | Verdict::Defect => worth_telling = Some(reply),
            Verdict::Elsewhere | Verdict::Unknown => by.does_badly(),
        }
    }
    Ok(Round::Failed(worth_telling))
}

/// Returns the `wait` of a request if it is valid. Such a read is split into slices.
pub(super) fn waits(target: &PathAndQuery) -> Option<Duration> {
    let wait = requested_wait(target.query()?).filter(|wait| !wait.is_zero())?;
    // A duplicate `wait` is an error. The coordinator reports it.
    let times = target.query()?.split('&').filter(|pair| pair.starts_with("wait=")).count();
    (times == 1).then_some(wait)
}

/// Returns the same target with another `wait`.
pub(super) fn with_wait(target: &PathAndQuery, wait: Duration) -> Result<PathAndQuery, Problem> {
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
pub(super) fn is_open_task(reply: &Reply) -> bool {
    let status = |reply: &Reply| {
        let task = serde_json::from_slice::<TaskStatus<'_>>(reply.body()).ok()?;
        Some(matches!(task.status?, "pending" | "assigned" | "in_progress"))
    };
    reply.status() == StatusCode::OK && status(reply).unwrap_or(false)
}

// Decides whether an answer is final or the request should be tried again, and for how long.
//
// Only errors of the server and 429 can lead to another attempt. Every other answer is final,
// including refusals.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Forward the answer to the client.
    Final,
    /// This coordinator cannot fulfil the request, but another one may. Nothing was stored.
    Elsewhere,
    /// This coordinator has no capacity now. Nothing was stored.
    Busy,
    /// The request may have been fulfilled.
    Unknown,
    /// An internal error of this coordinator.
    Defect,
}

#[derive(Deserialize)]
struct Code<'a> {
    #[serde(borrow)]
    code: Option<&'a str>,
}

pub(super) fn verdict(reply: &Reply) -> Verdict {
    match reply.status() {
        StatusCode::TOO_MANY_REQUESTS => Verdict::Busy,
        StatusCode::SERVICE_UNAVAILABLE => match code(reply) {
            Some("no_leader" | "unavailable") => Verdict::Elsewhere,
            Some("overloaded" | "archive_behind" | "storage_low" | "archive_unavailable") => {
                Verdict::Busy
            }
            // Only the codes above guarantee that nothing was stored.
            _ => Verdict::Unknown,
        },
        StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT => Verdict::Unknown,
        status if status.is_server_error() => Verdict::Defect,
        _ => Verdict::Final,
    }
}

fn code(reply: &Reply) -> Option<&str> {
    // An error of the dashboard is a page.
    if let Some(code) = reply.headers().get(PROBLEM_CODE_HEADER) {
        return code.to_str().ok();
    }
    serde_json::from_slice::<Code<'_>>(reply.body()).ok()?.code
}

/// The pause between two attempts. After an election a client waits at most this much longer.
const PAUSE: Pause = Pause::new(Duration::from_millis(20), Duration::from_millis(250));

/// The retry policy of a request: how long to try again, and with which backoff. The time starts
/// with the first failure.
#[derive(Clone, Debug)]
pub(super) struct RetryPolicy {
    limit: Duration,
    until: Option<Instant>,
    pause: Pause,
}

impl RetryPolicy {
    pub(super) const fn new(limit: Duration) -> Self {
        Self { limit, until: None, pause: PAUSE }
    }

    /// Whether there is time left for another attempt.
    pub(super) fn lasts(&mut self) -> bool {
        let now = Instant::now();
        now < *self.until.get_or_insert(now + self.limit)
    }

    /// Waits until the next attempt is due. Returns `false` when the time is over. The first retry
    /// follows at once, because most failures affect only one coordinator.
    pub(super) async fn another(&mut self) -> bool {
        let Some(until) = self.until else { return self.lasts() };
        let now = Instant::now();
        if now >= until {
            return false;
        }
        tokio::time::sleep(self.pause.next_length().min(until - now)).await;
        true
    }
}

// Decides which headers are forwarded in either direction.
//
// Only request headers that the API knows reach a coordinator. A client therefore cannot add
// headers that a coordinator might trust from a proxy, or take for credentials of the cluster. The
// gateway alone says who the client is, and whether it needs an API key.
// Headers about message framing are never forwarded, because the gateway frames the body itself.
// Response headers are forwarded unless they belong to a single connection.

/// Request headers that are forwarded, with all of their values in order.
const PASSED_ON: [&str; 11] = [
    "accept",
    "authorization",
    "content-encoding",
    "content-range",
    "content-type",
    "idempotency-key",
    "if-none-match",
    "last-event-id",
    "tracestate",
    "user-agent",
    "x-commit-index",
];
/// Response headers that belong to a single connection or describe the framing.
const OF_A_CONNECTION: [&str; 10] = [
    "connection",
    "content-length",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];
pub(super) const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
const X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// Returns the headers of the request to a coordinator.
fn inward(request: &HttpRequest, request_id: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for name in PASSED_ON {
        for value in request.headers().get_all(name) {
            if let Ok(value) = HeaderValue::from_bytes(value.as_bytes()) {
                headers.append(HeaderName::from_static(name), value);
            }
        }
    }
    if let Ok(id) = HeaderValue::from_str(request_id) {
        headers.insert(X_REQUEST_ID, id);
    }
    // The coordinator's span becomes a child of the gateway's span.
    let parent = span_of(request).traceparent();
    if let Some(value) = parent.and_then(|parent| HeaderValue::from_str(&parent).ok()) {
        headers.insert(TRACEPARENT, value);
    }
    let client = client_address(request).map(|client| client.to_string());
    if let Some(value) = client.and_then(|client| HeaderValue::from_str(&client).ok()) {
        headers.insert(X_FORWARDED_FOR, value);
    }
    headers
}

/// Whether a coordinator's header is forwarded to the client. `connection` holds the names from its
/// `Connection` header.
fn goes_outward(name: &HeaderName, connection: &[String]) -> bool {
    !OF_A_CONNECTION.contains(&name.as_str())
        && !connection.iter().any(|named| named == name.as_str())
}

/// Returns the names of the headers that `Connection` declares as specific to this connection.
fn named_by_connection(headers: &HeaderMap) -> Vec<String> {
    let values = headers.get_all(header::CONNECTION).iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(|name| name.trim().to_ascii_lowercase()).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use bytes::Bytes;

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

    #[test]
    fn only_what_says_that_nothing_was_stored_is_believed_to_mean_it() {
        let cases = [
            (202, "", Verdict::Final),
            (409, r#"{"code":"task_finished"}"#, Verdict::Final),
            (429, r#"{"code":"limit_reached"}"#, Verdict::Busy),
            (500, r#"{"code":"internal"}"#, Verdict::Defect),
            (502, "", Verdict::Unknown),
            (503, r#"{"code":"no_leader"}"#, Verdict::Elsewhere),
            (503, r#"{"code":"unavailable"}"#, Verdict::Elsewhere),
            (503, r#"{"code":"overloaded"}"#, Verdict::Busy),
            (503, r#"{"code":"archive_behind"}"#, Verdict::Busy),
            (503, r#"{"code":"storage_low"}"#, Verdict::Busy),
            (503, r#"{"code":"archive_unavailable"}"#, Verdict::Busy),
            (503, r#"{"code":"outcome_unknown"}"#, Verdict::Unknown),
            (503, r#"{"code":7}"#, Verdict::Unknown),
            (503, "<html>", Verdict::Unknown),
        ];
        for (status, body, expected) in cases {
            let mut reply = Reply::new(Bytes::from_static(body.as_bytes()));
            *reply.status_mut() = StatusCode::from_u16(status).unwrap_or_default();
            assert_eq!(verdict(&reply), expected, "{status} {body}");
        }
        let mut page = Reply::new(Bytes::from_static(b"<html>"));
        *page.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
        page.headers_mut().insert(PROBLEM_CODE_HEADER, HeaderValue::from_static("overloaded"));
        assert_eq!(verdict(&page), Verdict::Busy);
    }

    #[test]
    fn only_what_the_api_knows_goes_in() {
        let request = TestRequest::default()
            .peer_addr("192.0.2.7:1234".parse().unwrap())
            .insert_header(("content-type", "application/json"))
            .insert_header(("transfer-encoding", "chunked"))
            .insert_header(("host", "elsewhere"))
            .insert_header(("x-cluster-token", "guess"))
            .insert_header(("x-forwarded-for", "198.51.100.1"))
            .insert_header(("x-key-required", "false"))
            .insert_header(("connection", "x-commit-index"))
            .to_http_request();
        let headers = inward(&request, "id-1");
        let mut names: Vec<&str> = headers.keys().map(HeaderName::as_str).collect();
        names.sort_unstable();
        assert_eq!(names, ["content-type", "x-forwarded-for", "x-request-id"]);
        assert_eq!(headers[X_FORWARDED_FOR], "192.0.2.7", "the client's own list is not believed");
        assert_eq!(headers[X_REQUEST_ID], "id-1");
    }

    #[test]
    fn a_key_that_is_given_twice_stays_given_twice() {
        let request = TestRequest::default()
            .append_header(("idempotency-key", "a"))
            .append_header(("idempotency-key", "b"))
            .to_http_request();
        assert_eq!(inward(&request, "id").get_all(IDEMPOTENCY_KEY).iter().count(), 2);
    }

    #[test]
    fn what_belongs_to_a_connection_does_not_go_out() {
        let mut headers = HeaderMap::new();
        headers.insert(header::CONNECTION, HeaderValue::from_static("Keep-Alive, X-Hop"));
        let named = named_by_connection(&headers);
        for stays in ["connection", "x-hop", "transfer-encoding", "content-length", "keep-alive"] {
            assert!(!goes_outward(&HeaderName::from_static(stays), &named), "{stays}");
        }
        for passes in ["x-commit-index", "location", "retry-after", "content-type"] {
            assert!(goes_outward(&HeaderName::from_static(passes), &named), "{passes}");
        }
    }
}

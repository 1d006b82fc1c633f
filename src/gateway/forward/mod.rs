//! Forwards a client's request: its slot, its body, its headers, its retry policy and its answer.
//!
//! The work runs in a task of its own and not in the client's connection. A write continues when
//! its client disconnects, so that it is not abandoned between two attempts. A read or a blocking
//! call ends when its client disconnects.

mod headers;
mod reads;
mod refusals;
mod retries;
mod streams;
mod witness;
mod writes;

pub(super) use headers::IDEMPOTENCY_KEY;
pub(super) use reads::{is_open_task, with_wait};
pub(super) use streams::stream;
pub(super) use witness::large_witness_bytes;

use super::GatewayState;
use super::coordinators::{Outgoing, Reply};
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use headers::{goes_outward, inward, named_by_connection};
use hyper::Method;
use hyper::header::{AUTHORIZATION, CONNECTION, HeaderValue};
use hyper::http::uri::PathAndQuery;
use reads::{ATTEMPT_LIMIT, read, read_waiting, waits};
use retries::{RetryPolicy, problem_in};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use writes::{Attempt, attempt, write};
use zkpnet_http::{
    KEY_REQUIRED_HEADER, Limits, Problem, ProblemCode, QuotaOwner, Received, RequestId, Share,
    Shares, end_with_client, receive,
};
use zkpnet_ledger::RETRY_KEY_PREFIX;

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
    outgoing.headers.insert(CONNECTION, HeaderValue::from_static("close"));
    let mut received = receive(&request, payload, &limits).await?;
    let _reservation = take_share(&state.writes, &outgoing)?;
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
        Attempt::NotDone(reply) => {
            state.coordinators.not_the_leader(&leader);
            let detail = "the leader has changed; nothing was stored";
            answer(reply.ok_or_else(|| Problem::new(ProblemCode::NoLeader, detail))?)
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

/// Forwards a submission whose response is the proof. The leader waits for that, and a new leader
/// needs the body again. The leader cancels the task when this connection to it closes.
pub(super) async fn blocking_call(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let outgoing = repeatable(&request, &state, &id)?;
    let received = receive(&request, payload, &limits).await?;
    let write = write_in_slot(&state, &state.waits, outgoing, Some(received), state.wait_max)?;
    let mut write = EndsWithClient(write);
    end_with_client();
    answer((&mut write.0).await.map_err(|error| lost(&error))??)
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
    outgoing: Outgoing,
) -> Result<Reply, Problem> {
    if let Some(bytes) = large_witness_bytes(request, limits) {
        return witness::forward(state, &outgoing, payload, bytes, limits).await;
    }
    let received = receive(request, payload, limits).await?;
    let write = write_in_slot(state, &state.writes, outgoing, Some(received), Duration::ZERO)?;
    write.await.map_err(|error| lost(&error))?
}

/// Sends a write without a body, and does not wait for the response.
pub(super) fn write_unattended(state: &GatewayState, outgoing: Outgoing) {
    drop(write_in_slot(state, &state.writes, outgoing, None, Duration::ZERO));
}

/// The slot is taken only after the body has arrived. Otherwise slow clients could take all slots.
fn write_in_slot(
    state: &GatewayState,
    slots: &Shares,
    mut outgoing: Outgoing,
    mut received: Option<Received>,
    wait: Duration,
) -> Result<JoinHandle<Result<Reply, Problem>>, Problem> {
    let reservation = take_share(slots, &outgoing)?;
    outgoing.body =
        received.as_mut().map(|body| Bytes::from(body.take_bytes())).unwrap_or_default();
    let coordinators = Arc::clone(&state.coordinators);
    let retries = RetryPolicy::new(state.failover_wait);
    let limit = state.request_timeout + state.failover_wait + wait;
    Ok(state.runtime.spawn(async move {
        let _held = (reservation, received);
        write(&coordinators, outgoing, retries, limit).await
    }))
}

/// Forwards a read with a body. Any coordinator can answer it.
pub(super) async fn question(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let outgoing = outgoing(&request, &state, Method::POST, &id)?;
    ask(&state, outgoing, receive(&request, payload, &limits).await?, ATTEMPT_LIMIT).await
}

/// Forwards a question that keeps a core busy. Those of a busy party take turns.
///
/// A coordinator that is alive gets a request's whole time. Another would be no faster, and each
/// attempt would begin the work again.
pub(super) async fn computation(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let outgoing = outgoing(&request, &state, Method::POST, &id)?;
    let mut received = receive(&request, payload, &limits).await?;
    received.await_turn(&limits, quota_owner_of(&outgoing)).await;
    ask(&state, outgoing, received, state.request_timeout).await
}

async fn ask(
    state: &web::Data<GatewayState>,
    mut outgoing: Outgoing,
    mut received: Received,
    attempt_limit: Duration,
) -> Result<HttpResponse, Problem> {
    // Questions that wait for tasks must not take the places of writes.
    let is_waiting = waits(&outgoing.target).is_some();
    let reservation = take_share(if is_waiting { &state.waits } else { &state.writes }, &outgoing)?;
    outgoing.body = Bytes::from(received.take_bytes());
    let reply = put_read(state, outgoing, attempt_limit, (reservation, Some(received))).await;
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
    let waiting =
        waits(&outgoing.target).map(|_| take_share(&state.waits, &outgoing)).transpose()?;
    let reservation = take_share(&state.reads, &outgoing)?;
    put_read(state, outgoing, ATTEMPT_LIMIT, (reservation, waiting)).await
}

async fn put_read<H: Send + 'static>(
    state: &web::Data<GatewayState>,
    outgoing: Outgoing,
    attempt_limit: Duration,
    held: H,
) -> Result<Reply, Problem> {
    let coordinators = Arc::clone(&state.coordinators);
    let retries = RetryPolicy::new(state.failover_wait);
    let limit = state.request_timeout + state.failover_wait;
    let wait = waits(&outgoing.target).map(|wait| wait.min(state.wait_max));
    let readiness = state.readiness.clone();
    let mut work = EndsWithClient(state.runtime.spawn(async move {
        let _held = held;
        let mut outgoing = outgoing;
        if let Some(wait) = wait {
            tokio::select! {
                biased;
                // The wait could outlast this process, so the client gets the task as it is now.
                () = readiness.until_draining() => {}
                reply = read_waiting(&coordinators, &outgoing, &retries, wait, limit) => return reply,
            }
            outgoing.target = with_wait(&outgoing.target, Duration::ZERO)?;
        }
        read(&coordinators, &outgoing, retries, attempt_limit, limit).await
    }));
    (&mut work.0).await.map_err(|error| lost(&error))?
}

/// Takes a slot from the share of the request's credential.
fn take_share(of: &Shares, outgoing: &Outgoing) -> Result<Share, Problem> {
    let full = |_| {
        Problem::new(ProblemCode::Overloaded, "too many requests are in hand; nothing was stored")
    };
    of.take(quota_owner_of(outgoing)).map_err(full)
}

fn quota_owner_of(outgoing: &Outgoing) -> QuotaOwner {
    QuotaOwner::from_authorization(outgoing.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes))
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
    let mut response = HttpResponse::build(status);
    let connection = named_by_connection(reply.headers());
    for (name, value) in reply.headers() {
        if !goes_outward(name, &connection) {
            continue;
        }
        let name = actix_web::http::header::HeaderName::from_bytes(name.as_str().as_bytes());
        if let (Ok(name), Ok(value)) =
            (name, actix_web::http::header::HeaderValue::from_bytes(value.as_bytes()))
        {
            response.append_header((name, value));
        }
    }
    if let Some(problem) = problem_in(&reply) {
        response.extensions_mut().insert(problem);
    }
    Ok(response.body(reply.into_body()))
}

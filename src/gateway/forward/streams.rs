//! Streams of events: passed on piece by piece, for as long as they last.
//!
//! Any coordinator can serve them, so most streams survive the loss of the leader. If a stream's
//! own coordinator fails, the gateway closes the stream. The client then connects again with the id
//! of its last event, and another coordinator continues after that event.

use super::reads::ATTEMPT_LIMIT;
use super::refusals::{Refusals, no_answer};
use super::retries::RetryPolicy;
use super::{EndsWithClient, answer, lost, outgoing, take_share};
use crate::GatewayState;
use crate::coordinators::{Coordinators, Outgoing, Reply};
use actix_web::body::BodyStream;
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::{Method, Response, StatusCode};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use zkpnet_base::telemetry::table;
use zkpnet_http::{Problem, Readiness, RequestId, Share};

/// Coordinators send a comment every 15 seconds. One that is silent for longer than this has
/// failed.
const SILENCE_MAX: Duration = Duration::from_secs(40);

/// A stream that is being passed on.
struct Passing {
    body: Incoming,
    readiness: Readiness,
    _held: [Share; 2],
}

/// Forwards a request for a stream of events.
pub(crate) async fn stream(
    request: HttpRequest,
    id: RequestId,
    state: web::Data<GatewayState>,
) -> Result<HttpResponse, Problem> {
    let is_head = request.method() == actix_web::http::Method::HEAD;
    let method = if is_head { Method::HEAD } else { Method::GET };
    let outgoing = outgoing(&request, &state, method, &id)?;
    let held = [take_share(&state.waits, &outgoing)?, take_share(&state.reads, &outgoing)?];
    let coordinators = Arc::clone(&state.coordinators);
    let retries = RetryPolicy::new(state.failover_wait);
    let begin = async move { begin_stream(&coordinators, &outgoing, retries).await };
    let mut work = EndsWithClient(state.runtime.spawn(begin));
    match (&mut work.0).await.map_err(|error| lost(&error))?? {
        Begun::Stream(response) => {
            let (head, body) = response.into_parts();
            let passing = Passing { body, readiness: state.readiness.clone(), _held: held };
            let body = BodyStream::new(futures_util::stream::unfold(passing, next_chunk));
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
        let mut refusals = Refusals::default();
        for by in coordinators.in_turn().await {
            let Ok(response) = coordinators.begin(&by, outgoing, ATTEMPT_LIMIT).await else {
                continue;
            };
            if response.status() == StatusCode::OK && outgoing.method == Method::GET {
                return Ok(Begun::Stream(response));
            }
            let Ok(reply) = coordinators.read(response, ATTEMPT_LIMIT).await else { continue };
            if let Some(reply) = refusals.sift(&by, reply) {
                return Ok(Begun::Answered(reply));
            }
        }
        if let Some(reply) = refusals.reason(coordinators).await {
            return Ok(Begun::Answered(reply));
        }
        if !retries.another().await {
            return Err(no_answer(coordinators).await);
        }
        table::GATEWAY_REPETITIONS.counter(&["read"]).increment(1);
    }
}

async fn next_chunk(mut passing: Passing) -> Option<(io::Result<Bytes>, Passing)> {
    loop {
        let frame = tokio::select! {
            frame = tokio::time::timeout(SILENCE_MAX, passing.body.frame()) => frame.ok()??.ok()?,
            () = passing.readiness.until_draining() => return None,
        };
        if let Ok(chunk) = frame.into_data() {
            return Some((Ok(chunk), passing));
        }
    }
}

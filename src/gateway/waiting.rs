//! Submissions that wait for their task: `?wait=`, and the proofs of iden3's clients.
//!
//! The gateway sends the submission without a wait, and then waits with reads of the task. So the
//! wait holds no slot for writes and no body, does not load the leader, and survives a failover.

use super::GatewayState;
use super::coordinators::{Outgoing, Reply};
use super::forward::{self, IDEMPOTENCY_KEY};
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use hyper::header::{HeaderMap, HeaderValue};
use hyper::{Method, StatusCode, header};
use serde_json::Value;
use std::time::Duration;
use zkpnet_http::{ENDED_MESSAGE, Limits, Problem, RequestId, Wait, iden3, parse_json};
use zkpnet_ledger::TaskId;

/// Forwards a submission, and waits for its task if the client asks for that.
pub(super) async fn submission(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let Some(wait) = Wait::requested(&request, &limits) else {
        return forward::submission(request, payload, id, state, limits).await;
    };
    let (mut reply, task) = submit_and_wait(&request, payload, &id, &state, &limits, wait).await?;
    if let Some(Value::Object(mut task)) = task {
        task.insert("message".to_owned(), ENDED_MESSAGE.into());
        *reply.status_mut() = StatusCode::OK;
        *reply.body_mut() = Value::Object(task).to_string().into();
    }
    forward::answer(reply)
}

/// Forwards iden3's request for a proof, which waits even without `wait`.
pub(super) async fn generation(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<GatewayState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let requested = Wait::requested(&request, &limits);
    let wait = requested.unwrap_or_else(|| Wait::new(Duration::MAX, &limits));
    let (mut reply, task) = submit_and_wait(&request, payload, &id, &state, &limits, wait).await?;
    match (task, accepted_task(&reply)) {
        (Some(task), Some(id)) => {
            *reply.status_mut() = StatusCode::OK;
            *reply.body_mut() = iden3::generated(id, task)?.into();
        }
        (None, Some(id)) if requested.is_none() => return Err(iden3::unfinished(id)),
        _ => {}
    }
    forward::answer(reply)
}

/// Returns the leader's response to the submission, and the task if it has ended in time.
async fn submit_and_wait(
    request: &HttpRequest,
    payload: web::Payload,
    id: &RequestId,
    state: &web::Data<GatewayState>,
    limits: &Limits,
    wait: Wait,
) -> Result<(Reply, Option<Value>), Problem> {
    let mut outgoing = forward::repeatable(request, state, id)?;
    outgoing.target = forward::with_wait(&outgoing.target, Duration::ZERO)?;
    let mut headers = outgoing.headers.clone();
    let blocks = Wait::requested(request, limits).is_none();
    if blocks {
        outgoing.headers.insert(iden3::CALLER_BLOCKING_HEADER, HeaderValue::from_static("true"));
    }
    let reply = forward::put_write(request, payload, state, limits, outgoing).await?;
    let Some(task) = accepted_task(&reply) else { return Ok((reply, None)) };
    let is_streamed = forward::large_witness_bytes(request, limits).is_some();
    let wait = if is_streamed { wait.restarted(limits) } else { wait };
    for of_the_write in [IDEMPOTENCY_KEY, header::CONTENT_TYPE, header::CONTENT_ENCODING] {
        headers.remove(of_the_write);
    }
    // A caller that leaves has no task id, and can come back only with its idempotency key.
    let is_tied = blocks && !request.headers().contains_key(IDEMPOTENCY_KEY.as_str());
    let mut awaited = CancelOnDrop { state, task, headers: is_tied.then(|| headers.clone()) };
    // The task is durable, so no failure from here on may become an error.
    let read = async |length: Duration| {
        let target = format!("/api/v1/tasks/{task}?wait={}ms", length.as_millis()).parse().ok()?;
        let outgoing = Outgoing { method: Method::GET, target, headers, body: Bytes::new() };
        let read = forward::read_in_slot(state, outgoing).await.ok()?;
        let has_ended = read.status() == StatusCode::OK && !forward::is_open_task(&read);
        parse_json(read.body()).ok().filter(|_| has_ended)
    };
    let task = tokio::select! {
        task = wait.run(read) => task,
        () = state.readiness.until_draining() => None,
    };
    awaited.headers = None;
    Ok((reply, task))
}

/// Cancels a task when it is dropped, if it still has the caller's headers.
struct CancelOnDrop<'a> {
    state: &'a GatewayState,
    task: TaskId,
    headers: Option<HeaderMap>,
}

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        let target = format!("/api/v1/tasks/{}/cancel", self.task).parse();
        if let (Some(headers), Ok(target)) = (self.headers.take(), target) {
            let cancel = Outgoing { method: Method::POST, target, headers, body: Bytes::new() };
            forward::write_unattended(self.state, cancel);
        }
    }
}

fn accepted_task(reply: &Reply) -> Option<TaskId> {
    if reply.status() != StatusCode::ACCEPTED {
        return None;
    }
    let body = parse_json(reply.body()).ok()?;
    body.get("task_id")?.as_str()?.parse().ok().map(TaskId)
}

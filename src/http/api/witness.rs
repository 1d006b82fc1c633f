//! `POST /api/v1/circuits/{id}/prove` with a `.wtns` file as its body, and the options in its
//! query.
//!
//! A body within the limit of other bodies takes the path of a witness in JSON. A larger one is
//! passed to the task service in chunks.

use super::call::Call;
use super::tasks::submission::Validate as _;
use crate::access::{self, Caller};
use crate::problem::{Problem, ProblemCode};
use crate::request::{Query, Received, content_length, is_binary, next_chunk, span_of};
use crate::state::{AppState, Limits};
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, web};
use bytes::Bytes;
use tokio::time::Instant;
use zeroize::Zeroizing;
use zkpnet_actors::coordinator::tasks::{Receipt, SubmitWitness, WitnessSource};
use zkpnet_actors::runtime::{QuotaOwner, Share};
use zkpnet_api::{CommonOptions, PriorityName};
use zkpnet_ledger::{CircuitId, IdempotencyKey, TaskOptions};

/// The first bytes of a witness.
pub(super) const MAGIC: &[u8] = b"wtns";

/// Passes a large witness to the task service, which stores its task.
pub(super) async fn stream(
    call: &Call,
    payload: web::Payload,
    circuit: &CircuitId,
    idempotency_key: Option<IdempotencyKey>,
) -> Result<Receipt, Problem> {
    let Call { request, state, limits, .. } = call;
    let caller = call.caller;
    let (bytes, mut options) = head(request, limits)?;
    options.submitted_by = Some(call.caller_id());
    let key = idempotency_key.clone();
    let circuit = call.intake().circuit(circuit, key.as_ref()).await?;
    call.count(key.as_ref()).await?;
    let mut body = Body { payload, unread: Bytes::new(), bytes, kept: None, caller, state, limits };
    let tenant = caller.tenant;
    let witness = SubmitWitness { tenant, circuit, bytes, options, idempotency_key };
    let submit = state.tasks.submit_witness(&state.circuits, witness, &mut body, span_of(request));
    Ok(submit.await?.for_key(key.as_ref()))
}

/// What the request's head says about its witness: the size, and the options of its task.
pub(super) fn head(request: &HttpRequest, limits: &Limits) -> Result<(u64, TaskOptions), Problem> {
    let bytes = content_length(request.headers()).ok_or_else(length_required)?;
    let max = limits.witness_bytes_max;
    if bytes > max {
        let detail = format!("a witness may have at most {max} bytes (http.witness_bytes_max)");
        return Err(Problem::new(ProblemCode::BodyTooLarge, detail));
    }
    Ok((bytes, options(request)?))
}

/// A binary body is too large to be read at once only if its length was not announced.
pub(super) fn explained(request: &HttpRequest, problem: Problem) -> Problem {
    let lacks_length = problem.code == ProblemCode::BodyTooLarge && is_binary(request.headers());
    if lacks_length { length_required() } else { problem }
}

fn length_required() -> Problem {
    let problem = Problem::field("Content-Length", "is needed for a binary witness");
    Problem { status: Some(StatusCode::LENGTH_REQUIRED), ..problem }
}

/// Reads the options from the query, by the rules for those in a body.
fn options(request: &HttpRequest) -> Result<TaskOptions, Problem> {
    let known = [
        "priority",
        "summary",
        "deadline_seconds",
        "max_attempts",
        "keep_inputs",
        "verifying_key",
        "meta.*",
        "wait",
    ];
    let mut query = Query::of(request, &known)?;
    let number = |text: &str| text.parse::<u64>().map_err(|_| "must be a whole number");
    let options = CommonOptions {
        priority: query.take("priority").map(PriorityName),
        deadline_seconds: query.take_as("deadline_seconds", number)?,
        max_attempts: query.take_as("max_attempts", number)?,
        summary: query.take("summary"),
        verifying_key: query.take("verifying_key"),
        meta: Some(query.take_all("meta.").into_iter().collect()),
        ..CommonOptions::default()
    };
    let keeps_inputs = query.take_flag("keep_inputs")?.unwrap_or(true);
    Ok(TaskOptions { keeps_inputs, ..options.validate()? })
}

/// A large witness that is arriving.
struct Body<'a> {
    payload: web::Payload,
    /// What has arrived and was not passed on yet.
    unread: Bytes,
    /// The announced size.
    bytes: u64,
    kept: Option<Received>,
    caller: Caller,
    state: &'a AppState,
    limits: &'a Limits,
}

impl WitnessSource for Body<'_> {
    type Error = Problem;

    async fn read(&mut self, bytes: usize) -> Result<Zeroizing<Vec<u8>>, Problem> {
        self.limits.throttle.pace(QuotaOwner::Tenant(self.caller.tenant), u64::MAX).await;
        // The time is for the whole chunk, so that a trickle cannot hold a place.
        let deadline = Instant::now() + self.limits.request_timeout;
        let mut chunk = Zeroizing::new(Vec::with_capacity(bytes));
        while chunk.len() < bytes {
            if self.unread.is_empty() {
                self.unread = next_chunk(&mut self.payload, deadline).await?;
            }
            let taken = self.unread.split_to(self.unread.len().min(bytes - chunk.len()));
            chunk.extend_from_slice(&taken);
        }
        // A key that is revoked meanwhile ends the upload.
        access::recheck(self.state, self.caller)?;
        Ok(chunk)
    }

    fn keep(&mut self, chunk: &[u8]) -> Result<(), Problem> {
        let quota_owner = QuotaOwner::Tenant(self.caller.tenant);
        let empty = || Received::new(self.limits, quota_owner, self.bytes as usize);
        self.kept.get_or_insert_with(empty).append(chunk)
    }

    fn take_kept(&mut self) -> Option<(Vec<u8>, Share)> {
        self.kept.take().map(Received::into_parts)
    }
}

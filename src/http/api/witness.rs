//! `POST /api/v1/circuits/{id}/prove` with a `.wtns` file as its body, and the options in its
//! query.
//!
//! A body within the limit of other bodies takes the path of a witness in JSON. A larger one is
//! passed to the task service in chunks.

use super::catch_up::current_circuit;
use super::tasks::decode_options;
use super::user_circuits::service;
use crate::access::{self, Caller, count_submissions};
use crate::problem::{Problem, ProblemCode};
use crate::request::{
    Fields, Json, Query, Received, content_length, is_binary, next_chunk, span_of,
};
use crate::state::{AppState, Limits};
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, web};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;
use zeroize::Zeroizing;
use zkpnet_actors::circuits::ExpectedWitness;
use zkpnet_actors::runtime::Party;
use zkpnet_actors::tasks::{Accepted, SubmitWitness, TaskOptions, WitnessSource};
use zkpnet_ledger::{CircuitId, IdempotencyKey};
use zkpnet_proof::Digest32;

/// The first bytes of a witness.
pub(super) const MAGIC: &[u8] = b"wtns";

/// Passes a large witness to the task service, which stores its task.
pub(super) async fn stream(
    request: &HttpRequest,
    payload: web::Payload,
    (circuit, idempotency_key): (CircuitId, Option<IdempotencyKey>),
    caller: Caller,
    state: &AppState,
    limits: &Limits,
) -> Result<Accepted, Problem> {
    let (bytes, options) = head(request, limits)?;
    let view = current_circuit(state, &circuit).await?;
    count_submissions(request, state, &caller, 1)?;
    let expected = ExpectedWitness::of(&view, bytes)?;
    let whole = expected.needs_full_check.then(|| Whole {
        received: Received::new(limits, Party::Tenant(caller.tenant), bytes as usize),
        circuit: circuit.clone(),
        constraints: expected.input.constraints,
    });
    let mut body =
        Body { payload, unread: Bytes::new(), bytes_left: bytes, whole, caller, state, limits };
    let tenant = caller.tenant;
    let witness = SubmitWitness { tenant, circuit, expected, bytes, options, idempotency_key };
    state.tasks.submit_witness(witness, &mut body, span_of(request)).await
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
    let known = ["priority", "summary", "deadline_seconds", "max_attempts", "meta.*", "wait"];
    let mut query = Query::of(request, &known)?;
    let mut fields = BTreeMap::new();
    for name in ["priority", "summary"] {
        fields.extend(query.take(name).map(|text| (name.to_owned(), Json::Text(text))));
    }
    for name in ["deadline_seconds", "max_attempts"] {
        let parse = |text: &str| text.parse::<u64>().map_err(|_| "must be a whole number");
        fields.extend(query.take_as(name, parse)?.map(|it| (name.to_owned(), Json::Whole(it))));
    }
    let labels = query.take_all("meta.").into_iter().map(|(name, text)| (name, Json::Text(text)));
    fields.insert("meta".to_owned(), Json::Object(labels.collect()));
    Ok(decode_options(&mut Fields::of_any("query", Json::Object(fields))?)?)
}

/// A large witness that is arriving.
struct Body<'a> {
    payload: web::Payload,
    /// What has arrived and was not passed on yet.
    unread: Bytes,
    bytes_left: u64,
    whole: Option<Whole>,
    caller: Caller,
    state: &'a AppState,
    limits: &'a Limits,
}

/// The witness of a small circuit, which is kept for the check against its constraints.
struct Whole {
    received: Received,
    circuit: CircuitId,
    constraints: Digest32,
}

impl WitnessSource for Body<'_> {
    type Error = Problem;

    async fn read(&mut self, bytes: usize) -> Result<Zeroizing<Vec<u8>>, Problem> {
        self.limits.precedence.pace(Party::Tenant(self.caller.tenant), u64::MAX).await;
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
        self.bytes_left = self.bytes_left.saturating_sub(bytes as u64);
        if let Some(whole) = &mut self.whole {
            whole.received.append(&chunk)?;
        }
        if self.bytes_left == 0
            && let Some(whole) = self.whole.take()
        {
            whole.check(self.state, self.caller).await?;
        }
        Ok(chunk)
    }
}

impl Whole {
    async fn check(mut self, state: &AppState, caller: Caller) -> Result<(), Problem> {
        let witness = Arc::new(Zeroizing::new(self.received.take_bytes()));
        let party = Party::Tenant(caller.tenant);
        let (input, _) = service(state)?.check_for(party, &self.circuit, witness).await?;
        if input.constraints != self.constraints {
            let detail = "the circuit has changed; nothing was stored";
            return Err(Problem::new(ProblemCode::Unavailable, detail));
        }
        Ok(())
    }
}

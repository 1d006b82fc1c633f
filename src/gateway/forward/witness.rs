//! Large witnesses: passed on to the leader while they arrive.
//!
//! The gateway keeps no copy, so it cannot repeat the request. It therefore makes sure of the
//! leader first. After a failure, the client gets an error that lets it try again.

use super::retries::{ReplyClass, RetryPolicy, classify};
use super::{quota_owner_of, take_share};
use crate::coordinators::{Coordinator, Outgoing, Reply};
use crate::{GatewayState, view};
use actix_web::{HttpRequest, web};
use bytes::Bytes;
use hyper::StatusCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use zkpnet_base::client::{BodySource, ExchangeError};
use zkpnet_http::{
    Limits, PROVE_PATH, Problem, ProblemCode, QuotaOwner, Throttle, next_chunk, streamed_bytes,
};

/// The size of the request's body, if that is a witness that is too large to be read at once.
pub(crate) fn large_witness_bytes(request: &HttpRequest, limits: &Limits) -> Option<u64> {
    let is_for_proof = |_: &u64| request.match_pattern().as_deref() == Some(PROVE_PATH);
    streamed_bytes(request.headers(), limits).filter(is_for_proof)
}

struct Passing {
    payload: web::Payload,
    bytes_left: u64,
    silence_max: Duration,
    throttle: Throttle,
    quota_owner: QuotaOwner,
}

impl BodySource for Passing {
    type Error = Problem;

    async fn next_chunk(&mut self) -> Result<Bytes, Problem> {
        self.throttle.pace(self.quota_owner, u64::MAX).await;
        let chunk = next_chunk(&mut self.payload, Instant::now() + self.silence_max).await?;
        self.bytes_left = self.bytes_left.saturating_sub(chunk.len() as u64);
        Ok(chunk)
    }
}

/// Forwards a witness of so many bytes. The leader limits how many arrive at once, and how slowly.
pub(super) async fn forward(
    state: &GatewayState,
    outgoing: &Outgoing,
    payload: web::Payload,
    bytes: u64,
    limits: &Limits,
) -> Result<Reply, Problem> {
    let _reservation = take_share(&state.writes, outgoing)?;
    let coordinators = &state.coordinators;
    let leader = leader(state).await?;
    let mut body = Passing {
        payload,
        bytes_left: bytes,
        silence_max: state.request_timeout,
        throttle: limits.throttle.clone(),
        quota_owner: quota_owner_of(outgoing),
    };
    let result = tokio::select! {
        result = coordinators.upload(&leader, outgoing, bytes, &mut body) => result?,
        () = coordinators.deposed(&leader) =>
            Err(ExchangeError::unknown("a new leader exists")),
    };
    let error = match result {
        // This body arrives at the client's pace.
        Ok(reply) if reply.status() == StatusCode::REQUEST_TIMEOUT => return Ok(reply),
        Ok(reply) => {
            if matches!(
                classify(&reply),
                ReplyClass::Elsewhere | ReplyClass::Unavailable | ReplyClass::Unknown
            ) {
                coordinators.not_the_leader(&leader);
            }
            return Ok(reply);
        }
        Err(error) => error,
    };
    tracing::warn!(coordinator = leader.address(), %error, "a coordinator failed");
    coordinators.not_the_leader(&leader);
    Err(if body.bytes_left > 0 {
        let detail = "the connection to the leader was lost; nothing was stored";
        Problem::new(ProblemCode::Unavailable, detail)
    } else {
        let detail = "the connection to the cluster was lost; the request may have been fulfilled";
        Problem::new(ProblemCode::OutcomeUnknown, detail)
    })
}

/// A coordinator that has just said that it leads. This waits for the end of an election.
async fn leader(state: &GatewayState) -> Result<Arc<Coordinator>, Problem> {
    let mut retries = RetryPolicy::new(state.failover_wait);
    view(state).await;
    loop {
        if let Some(leader) = state.coordinators.leader().await {
            return Ok(leader);
        }
        if !retries.lasts() {
            let detail = "the cluster has no leader that can be reached; nothing was stored";
            return Err(Problem::new(ProblemCode::NoLeader, detail));
        }
    }
}

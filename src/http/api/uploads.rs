//! `/api/v1/uploads/{digest}`: receives the files of circuits in pieces.

use super::call::{ApiResult, Call};
use crate::problem::{Problem, ProblemCode};
use crate::request::{Query, RequestId, receive};
use actix_web::HttpResponse;
use actix_web::http::header::CONTENT_RANGE;
use actix_web::web::{Path, Payload};
use zkpnet_actors::runtime::QuotaOwner;
use zkpnet_api::UploadResponse;
use zkpnet_ledger::Digest;
use zkpnet_store::{CHUNK_BYTES_MAX, Progress};

fn uploaded(digest: Digest, progress: Progress, RequestId(request_id): RequestId) -> HttpResponse {
    let (received, complete) = match progress {
        Progress::Partial(received) => (received, false),
        Progress::Complete(bytes) => (bytes, true),
    };
    let digest = digest.to_string();
    let body = UploadResponse { success: true, digest, received, complete, request_id };
    if complete { HttpResponse::Created().json(body) } else { HttpResponse::Ok().json(body) }
}

fn digest(text: &str) -> Result<Digest, Problem> {
    text.parse().map_err(|_| Problem::field("digest", "must be a SHA-256 digest in lower-case hex"))
}

/// Ask how much of a file was received
///
/// With `bytes`, this also tells whether a file is too large. That needs no real digest, so a
/// client can ask before it reads the file.
#[utoipa::path(
    get, path = "/api/v1/uploads/{digest}", tag = "circuits", operation_id = "getUpload",
    params(
        ("digest" = String, Path, description = "The file's SHA-256 digest"),
        ("bytes" = Option<u64>, Query, description = "The file's size"),
        ("kind" = Option<String>, Query, description = "`wasm` for a witness generator")
    ),
    responses(
        (status = 200, description = "The file is incomplete", body = UploadResponse),
        (status = 201, description = "The file is complete", body = UploadResponse),
        (status = 400, description = "The digest is wrong, or the file is too large"),
        (status = 503, description = "Ask the leader")
    )
)]
pub(crate) async fn received(call: Call, path: Path<String>) -> ApiResult {
    let digest = digest(&path)?;
    let service = call.state.circuits.acting_for(QuotaOwner::Tenant(call.caller.tenant));
    let mut query = Query::of(&call.request, &["bytes", "kind"])?;
    let number = |text: &str| text.parse::<u64>().map_err(|_| "must be a whole number");
    // All other kinds of files share one limit.
    let limited_as = |kind: String| if kind == "wasm" { "wasm" } else { "bytes" };
    match (query.take_as("bytes", number)?, query.take("kind").map(limited_as)) {
        (Some(bytes), field) => service.check_size(field.unwrap_or("bytes"), bytes)?,
        (None, Some(_)) => return Err(Problem::field("kind", "needs `bytes`")),
        (None, None) => {}
    }
    Ok(uploaded(digest, service.received(call.caller.tenant, &digest).await?, call.id))
}

/// Upload a file
///
/// Send a large file in pieces of at most 8 MiB, each with `Content-Range`. After an interruption,
/// ask with GET where to continue. The request needs an API key with the role `admin`.
#[utoipa::path(
    put, path = "/api/v1/uploads/{digest}", tag = "circuits", operation_id = "putUpload",
    params(
        ("digest" = String, Path, description = "The file's SHA-256 digest"),
        ("Content-Range" = Option<String>, Header,
            description = "`bytes FIRST-LAST/TOTAL`; the whole file when absent")
    ),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses(
        (status = 200, description = "The piece is stored", body = UploadResponse),
        (status = 201, description = "A majority of the coordinators has the file",
            body = UploadResponse),
        (status = 400, description = "The piece does not continue the file, or the file has \
                                      another digest"),
        (status = 413, description = "The piece is too large, or the file does not fit on the disks")
    )
)]
pub(crate) async fn upload(call: Call, payload: Payload, path: Path<String>) -> ApiResult {
    let digest = digest(&path)?;
    let service = call.state.circuits.acting_for(QuotaOwner::Tenant(call.caller.tenant));
    let range = call.request.headers().get(CONTENT_RANGE).map(|value| {
        let range = value.to_str().ok().and_then(content_range);
        range.ok_or_else(|| Problem::field("Content-Range", "must be `bytes FIRST-LAST/TOTAL`"))
    });
    let range = range.transpose()?;
    // Its share of the memory for bodies stays reserved until the piece is stored.
    let mut received = receive(&call.request, payload, &call.limits).await?;
    let chunk = received.take_bytes();
    if chunk.len() > CHUNK_BYTES_MAX {
        let detail = format!("send the file in pieces of at most {CHUNK_BYTES_MAX} bytes");
        return Err(Problem::new(ProblemCode::BodyTooLarge, detail));
    }
    let length = chunk.len() as u64;
    let (first, last, total) = range.unwrap_or((0, length.saturating_sub(1), length));
    if last.checked_sub(first).and_then(|rest| rest.checked_add(1)) != Some(length) {
        return Err(Problem::field("Content-Range", "does not have the length of the body"));
    }
    let progress = service.upload(call.caller.tenant, digest, first, total, chunk).await?;
    Ok(uploaded(digest, progress, call.id))
}

fn content_range(text: &str) -> Option<(u64, u64, u64)> {
    let (range, total) = text.strip_prefix("bytes ")?.split_once('/')?;
    let (first, last) = range.split_once('-')?;
    Some((first.parse().ok()?, last.parse().ok()?, total.parse().ok()?))
}

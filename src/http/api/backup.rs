//! `GET /api/v1/cluster/backup`: streams a backup of the whole cluster from the node that receives
//! the request.
//!
//! A backup holds the tasks of all tenants. It is therefore for operators and needs the cluster's
//! token (`Authorization: Bearer …`), like changes of the cluster. The stream may take longer than
//! a request's time limit. It is aborted if the client reads too slowly or the node shuts down. An
//! aborted stream has neither HTTP's final chunk nor the end mark of the file.

use crate::problem::{Problem, ProblemCode};
use crate::request::Query;
use crate::state::{AppState, Readiness};
use actix_web::http::header::{CACHE_CONTROL, CONTENT_DISPOSITION};
use actix_web::{HttpRequest, HttpResponse, web};
use bytes::Bytes;
use std::io;
use zkpnet_backup::{BackupChunks, BackupRefusal, KeysIncluded, OnLoss};
use zkpnet_raft::{ImageError, ReadError};

/// Take a backup
///
/// The backup holds everything that was acknowledged before the request, as of one log entry.
/// `zkpnet cluster backup` stores and checks it. `zkpnet cluster restore` makes a new cluster from
/// it. Inputs stay encrypted, and the data key is not included.
#[utoipa::path(
    get, path = "/api/v1/cluster/backup", tag = "cluster", operation_id = "takeBackup",
    params(
        ("keys" = Option<bool>, Query,
            description = "Whether the files of the proving keys are in it; true when absent"),
        ("accept_loss" = Option<bool>, Query,
            description = "Whether a required file that no member can send is listed as lost, \
                           instead of failing the backup; false when absent")
    ),
    responses(
        (status = 200, description = "The backup",
            body = Vec<u8>, content_type = "application/octet-stream"),
        (status = 400, description = "A parameter is wrong"),
        (status = 401, description = "The cluster's token is missing or wrong"),
        (status = 503,
            description = "There is no leader, another backup is under way, or no member can \
                           send a required file")
    )
)]
pub(crate) async fn take(
    request: HttpRequest,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    let mut query = Query::of(&request, &["keys", "accept_loss"])?;
    let flag = |text: &str| text.parse::<bool>().map_err(|_| "expected true or false");
    let keys = match query.take_as("keys", flag)? {
        Some(false) => KeysIncluded::No,
        _ => KeysIncluded::Yes,
    };
    let on_loss = match query.take_as("accept_loss", flag)? {
        Some(true) => OnLoss::Accept,
        _ => OnLoss::Fail,
    };
    let chunks = state.backups.begin(keys, on_loss).await?;
    let stream = futures_util::stream::unfold((chunks, state.readiness.clone()), next_chunk);
    Ok(HttpResponse::Ok()
        .content_type("application/octet-stream")
        .insert_header((CACHE_CONTROL, "no-store"))
        .insert_header((CONTENT_DISPOSITION, "attachment; filename=\"backup.zkpbak\""))
        .streaming(stream))
}

type Source = (BackupChunks, Readiness);

/// Returns the next piece. Aborts the stream when the node shuts down, because a slow client must
/// not delay the shutdown.
async fn next_chunk((mut chunks, readiness): Source) -> Option<(io::Result<Bytes>, Source)> {
    let chunk = tokio::select! {
        chunk = chunks.next() => chunk?,
        () = readiness.until_draining() => {
            chunks.give_up();
            Err(io::Error::other("the node is shutting down"))
        }
    };
    Some((chunk.map(Bytes::from), (chunks, readiness)))
}

impl From<BackupRefusal> for Problem {
    fn from(refusal: BackupRefusal) -> Self {
        let text = refusal.to_string();
        let code = match refusal {
            BackupRefusal::Image(ImageError::Read(
                ReadError::NotLeader { .. } | ReadError::Unconfirmed,
            )) => ProblemCode::NoLeader,
            BackupRefusal::Image(ImageError::Store(_)) => return Self::internal(text),
            BackupRefusal::Busy
            | BackupRefusal::Incomplete(_)
            | BackupRefusal::Image(ImageError::NoCluster | ImageError::Read(ReadError::Stopped)) => {
                ProblemCode::Unavailable
            }
        };
        Self::new(code, text)
    }
}

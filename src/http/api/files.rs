//! `GET /api/v1/cluster/files`: which members lack which files. `POST …/files/accept-loss`: gives
//! up the files that no member has. Both are for operators, because they name every tenant's tasks.

use crate::problem::Problem;
use crate::request::{Query, RequestId, read_empty_body};
use crate::state::{AppState, Limits};
use actix_web::{HttpRequest, HttpResponse, web};
use zkpnet_actors::coordinator::files::{AcceptedLoss, BucketFiles, MemberFiles};
use zkpnet_api::{
    BucketDocument, FileList, FilesResponse, LossDocument, LossResponse, MemberFilesDocument,
};

/// How many entries a list has at most.
const LISTED_MAX: usize = 1_000;

fn member_files_document(member: MemberFiles) -> MemberFilesDocument {
    MemberFilesDocument {
        id: member.node.0,
        name: member.name,
        reachable: member.error.is_none(),
        error: member.error,
        missing: FileList::new(&member.missing, LISTED_MAX),
        damaged: FileList::new(&member.damaged, LISTED_MAX),
    }
}

fn bucket_document(BucketFiles { url, unused, error, missing }: BucketFiles) -> BucketDocument {
    BucketDocument { url, unused, error, missing: FileList::new(&missing, LISTED_MAX) }
}

/// List the files that members lack
///
/// The node asks every member for the keys, circuit files and large inputs that circuits and open
/// tasks require. A file that arrives within two seconds does not count as missing.
#[utoipa::path(
    get, path = "/api/v1/cluster/files", tag = "cluster", operation_id = "getClusterFiles",
    responses(
        (status = 200, description = "What each member lacks", body = FilesResponse),
        (status = 401, description = "The cluster's token is missing or wrong"),
        (status = 503, description = "There is no leader, or try again")
    )
)]
pub(crate) async fn replica_report(
    request: HttpRequest,
    id: RequestId,
    state: web::Data<AppState>,
) -> Result<HttpResponse, Problem> {
    Query::of(&request, &[])?;
    let replica_report = state.cluster.files().await?;
    Ok(HttpResponse::Ok().json(FilesResponse {
        success: true,
        required: replica_report.required,
        nowhere: FileList::new(&replica_report.nowhere(), LISTED_MAX),
        lost: FileList::new(&replica_report.lost, LISTED_MAX),
        members: replica_report.members.into_iter().map(member_files_document).collect(),
        bucket: replica_report.bucket.map(bucket_document),
        request_id: id.0,
    }))
}

pub(super) fn loss_document(loss: AcceptedLoss) -> LossDocument {
    LossDocument {
        lost: FileList::new(&loss.blobs, LISTED_MAX),
        failed_count: loss.tasks.len(),
        failed_tasks: loss.tasks.iter().take(LISTED_MAX).map(ToString::to_string).collect(),
    }
}

/// Accept the loss of files
///
/// Records the required files that no member has as lost. The open tasks that need them fail with
/// `file_unavailable`. Every member must answer, because one that does not may have a copy.
#[utoipa::path(
    post, path = "/api/v1/cluster/files/accept-loss", tag = "cluster", operation_id = "acceptLoss",
    responses(
        (status = 200, description = "It is done", body = LossResponse),
        (status = 401, description = "The cluster's token is missing or wrong"),
        (status = 409, description = "A member does not answer, or runs an earlier release")
    )
)]
pub(crate) async fn accept_loss(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    read_empty_body(&request, payload, &limits).await?;
    let loss = loss_document(state.cluster.accept_loss().await?);
    Ok(HttpResponse::Ok().json(LossResponse { success: true, loss, request_id: id.0 }))
}

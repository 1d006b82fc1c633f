//! `POST /api/v1/merkle/root`: computes the root of a client's tree.

use super::tasks::submission::{check_index, decode_leaves};
use crate::problem::Problem;
use crate::request::{FromFields as _, RequestId, quota_owner_of, read_json};
use crate::state::{AppState, Limits};
use actix_web::{HttpRequest, HttpResponse, web};
use zkpnet_macros::{api_request, api_response};
use zkpnet_proof::Bytes32;

/// The leaves of a tree.
#[api_request]
#[serde(deny_unknown_fields)]
pub(super) struct MerkleRootRequest {
    /// All leaves of the tree, in order: each is `0x` and 1 to 64 hex digits.
    #[schema(
        value_type = Vec<String>, min_items = 1, max_items = 100_000,
        pattern = "^0x[0-9a-fA-F]{1,64}$", example = json!(["0x1234", "0x5678", "0x9abc"])
    )]
    #[decode(decode_leaves)]
    leaves: Vec<Bytes32>,
    /// The index of a leaf, from 0. The answer then has this leaf's path.
    #[schema(minimum = 0)]
    leaf_index: Option<u64>,
}

/// The root of a tree.
#[api_response(as = MerkleRootAnswer)]
pub(super) struct MerkleRootResponse {
    /// The root.
    #[schema(value_type = String)]
    root: Bytes32,
    /// The number of levels above the leaves.
    depth: usize,
    /// The siblings on the path from the leaf at `leaf_index` to the root, starting with that of
    /// the leaf.
    #[schema(value_type = Vec<String>)]
    path: Option<Vec<Bytes32>>,
}

/// Compute the root of a Merkle tree
///
/// Nothing is stored. With `leaf_index`, the answer has what a task in the path form needs.
#[utoipa::path(
    post, path = "/api/v1/merkle/root", tag = "merkle", operation_id = "computeMerkleRoot",
    request_body = MerkleRootRequest,
    responses(
        (status = 200, description = "The root", body = MerkleRootResponse),
        (status = 503, description = "Too much at once")
    )
)]
pub(crate) async fn root(
    request: HttpRequest,
    payload: web::Payload,
    id: RequestId,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let MerkleRootRequest { leaves, leaf_index } =
        read_json(&request, payload, &limits, MerkleRootRequest::from_body).await?;
    leaf_index.map(|index| check_index(&leaves, index)).transpose()?;
    let computed = state.tasks.merkle_root(quota_owner_of(&request), leaves, leaf_index).await?;
    Ok(HttpResponse::Ok().json(MerkleRootResponse {
        success: true,
        root: computed.root,
        depth: computed.depth,
        path: computed.path,
        request_id: id.0,
    }))
}

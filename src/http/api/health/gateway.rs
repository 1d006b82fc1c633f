//! The response of a gateway's `/health`, and how a gateway asks for that of a coordinator.

use super::rules::HealthStatus;
use actix_web::HttpRequest;
use zkpnet_base::finding::Finding;
use zkpnet_macros::api_object;

/// Holds a number that the gateway has drawn at its start. The coordinator sends it back.
pub const GATEWAY_HEADER: &str = "x-zkpnet-gateway";
/// The value is longer than a packet, so that a link that loses large ones fails in both ways.
const PADDED_LENGTH: usize = 2_000;

#[must_use]
pub fn padded(number: u64) -> String {
    format!("{number:0PADDED_LENGTH$}")
}

pub(super) fn number_of(request: &HttpRequest) -> Option<u64> {
    request.headers().get(GATEWAY_HEADER)?.to_str().ok()?.parse().ok()
}

#[api_object]
#[keep_nulls]
pub struct GatewayHealth {
    /// `unhealthy` if no leader can be reached, or the leader hangs.
    pub status: HealthStatus,
    /// What is wrong, one sentence for each finding. Both are absent if nothing is.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// The leader's address, as configured or learned.
    pub leader: Option<String>,
    /// The id of the cluster that the gateway serves. Absent while it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    pub coordinators: Vec<CoordinatorDocument>,
    /// Every change of the node's files that is older than this is in use, or is a finding.
    pub files_checked_ms_ago: u64,
}

#[api_object]
pub struct CoordinatorDocument {
    pub address: String,
    pub reachable: bool,
    pub coordinator_id: Option<String>,
    pub status: Option<String>,
    /// Why the coordinator is not healthy, as it reports itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
    pub is_leader: Option<bool>,
    pub term: Option<u64>,
    pub commit_index: Option<u64>,
    /// The coordinator's cluster if it is not the one that the gateway serves. Such a coordinator
    /// gets no requests.
    pub other_cluster_id: Option<String>,
    /// Why the coordinator cannot be reached.
    pub error: Option<String>,
}

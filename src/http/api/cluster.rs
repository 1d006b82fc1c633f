//! `GET /api/v1/cluster`: the members of the cluster. `POST /api/v1/cluster/{action}`: changes by
//! operators.
//!
//! Everyone who may read `/health` may read the members. Changes are for operators (`access`). Only
//! the leader makes them. Other nodes refuse them, and `GET /api/v1/cluster` names the leader.

use crate::access::{hides_work, is_from_operator};
use crate::api::files::loss_document;
use crate::problem::{FieldError, Problem, ProblemCode};
use crate::request::{Fields, FromFields as _, Json, Query, RequestId, read_json, rfc3339};
use crate::state::{AppState, Limits};
use actix_web::{HttpRequest, HttpResponse, web};
use zkpnet_actors::coordinator::cluster_service::{
    ChangeCluster, ClusterError, ClusterView, MemberView, StateComparison,
};
use zkpnet_actors::coordinator::files::ReplicaReport;
use zkpnet_api::{ChangeRequest, ChangeResponse, ClusterResponse, FileCounts, MemberDocument};
use zkpnet_ledger::UnixMillis;
use zkpnet_raft::{AdminError, MemberRole};

fn file_counts(member: u64, replica_report: Option<&ReplicaReport>) -> FileCounts {
    let mut members = replica_report.into_iter().flat_map(|replica_report| &replica_report.members);
    let found = members.find(|files| files.node.0 == member && files.error.is_none());
    FileCounts {
        counted: found.is_some(),
        missing: found.map_or(0, |files| files.missing.len()),
        damaged: found.map_or(0, |files| files.damaged.len()),
    }
}

fn member_document(view: MemberView) -> MemberDocument {
    let report = view.report;
    let of = |take: fn(&zkpnet_raft::PeerReport) -> u64| report.as_ref().map(take);
    MemberDocument {
        id: view.node.0,
        name: view.name,
        kind: match view.role {
            MemberRole::Voter => "voter".to_owned(),
            MemberRole::Learner => "learner".to_owned(),
        },
        reachable: view.is_reachable,
        leader: view.leader,
        raft_address: view.raft_address,
        term: of(|report| report.term.0),
        commit_index: of(|report| report.committed.0),
        applied_index: of(|report| report.applied.0),
        store_bytes: of(|report| report.store_bytes),
        lag: view.lag,
        state_hash: view.state_hash.map(|hash| hash.to_string()),
        certificate_ends_at: report.as_ref().and_then(|report| {
            let seconds = u64::try_from(report.facts.certificate_ends_at?).unwrap_or(0);
            Some(rfc3339(UnixMillis(seconds.saturating_mul(1000))))
        }),
        state: report.as_ref().map(|report| report.role.clone()),
        http_address: report.as_ref().map(|report| report.http_address.clone()),
        grpc_address: report.as_ref().map(|report| report.grpc_address.clone()),
        version: report.map(|report| report.version),
        files: None,
    }
}

fn cluster_response(view: ClusterView, request_id: String) -> ClusterResponse {
    let (state_hashes, compared_at_index) = match view.states {
        StateComparison::Agree(index) => ("agree", Some(index.0)),
        StateComparison::Differ(index) => ("differ", Some(index.0)),
        StateComparison::Unknown => ("unknown", None),
    };
    ClusterResponse {
        success: true,
        cluster_id: view.cluster,
        leader: view.leader,
        term: view.term,
        ledger_rules: Some(view.rules.0),
        members: view.members.into_iter().map(member_document).collect(),
        bucket: None,
        keys: Vec::new(),
        state_hashes: state_hashes.to_owned(),
        compared_at_index,
        request_id,
    }
}

/// Get the members of the cluster
///
/// The node asks every member for its current state, and compares their ledgers. Where API keys
/// are required, a caller that is no operator gets the indexes rounded down to thousands, and
/// neither hashes nor sizes.
#[utoipa::path(
    get, path = "/api/v1/cluster", tag = "cluster", operation_id = "getCluster",
    params(
        ("files" = Option<bool>, Query,
            description = "Whether to count the files that each member lacks; false when absent"),
        ("keys" = Option<bool>, Query,
            description = "Whether to list proving keys that need attention; false when absent")
    ),
    responses(
        (status = 200, description = "The members", body = ClusterResponse),
        (status = 503, description = "Try again")
    )
)]
pub(crate) async fn get(
    request: HttpRequest,
    state: web::Data<AppState>,
    id: RequestId,
) -> Result<HttpResponse, Problem> {
    let mut query = Query::of(&request, &["files", "keys"])?;
    let counts_files = query.take_flag("files")?.unwrap_or(false);
    let lists_keys = query.take_flag("keys")?.unwrap_or(false);
    let view =
        state.cluster.view().await.map_err(|error| Problem::from(ClusterError::from(error)))?;
    let mut response = cluster_response(view, id.0);
    // Without a leader the log stands still, and an operator needs the indexes most.
    if response.leader.is_some() && hides_work(&state, &request).await {
        response.hide_log();
    }
    // Authentication can wait for a leader, so it is left out unless there are names to show.
    if lists_keys && !state.tasks.key_findings(false).is_empty() {
        response.keys = state.tasks.key_findings(is_from_operator(&state, &request).await);
    }
    if counts_files && response.leader.is_some() {
        let replica_report = state.cluster.files().await;
        for member in &mut response.members {
            member.files = Some(file_counts(member.id, replica_report.as_ref().ok()));
        }
        let bucket = replica_report
            .ok()
            .and_then(|replica_report| replica_report.bucket)
            .filter(|bucket| bucket.unused.is_none());
        response.bucket = bucket.map(|bucket| FileCounts {
            counted: bucket.error.is_none(),
            missing: bucket.missing.len(),
            damaged: 0,
        });
    }
    Ok(HttpResponse::Ok().json(response))
}

/// Change the cluster
///
/// The actions are `transfer-leader`, `add`, `move`, `promote` (after the member has caught up),
/// `demote`, `remove` and `archive-off`. If the node has a cluster token, the request needs it as
/// `Authorization: Bearer`. `add` is for a process that was started without `raft.bootstrap`,
/// `raft.peers` and `raft.join`. A process with `raft.join` asks to be added by itself. `move` is
/// for a member that was started with its data at a new address.
#[utoipa::path(
    post, path = "/api/v1/cluster/{action}", tag = "cluster", operation_id = "changeCluster",
    request_body = ChangeRequest,
    params(
        ("action" = String, Path,
            description = "transfer-leader, add, move, promote, demote, remove or archive-off")
    ),
    responses(
        (status = 200, description = "It is done", body = ChangeResponse),
        (status = 401, description = "The cluster's token is missing or wrong"),
        (status = 404, description = "There is no such action or member"),
        (status = 409, description = "The cluster, as it is, does not allow it")
    )
)]
pub(crate) async fn change(
    request: HttpRequest,
    payload: web::Payload,
    action: web::Path<String>,
    id: RequestId,
    state: web::Data<AppState>,
    limits: web::Data<Limits>,
) -> Result<HttpResponse, Problem> {
    let action = Action::of(&action)?;
    let wanted = read_json(&request, payload, &limits, move |body| decode(action, body)).await?;
    let mut message = match &wanted {
        ClusterRequest::Change(ChangeCluster::Add { aim: MemberRole::Voter, .. }) => {
            "the member was added, and becomes a voter when it has caught up"
        }
        _ => action.done(),
    }
    .to_owned();
    let (member, loss) = match wanted {
        ClusterRequest::RemoveWithLoss { member } => {
            let removal = state.cluster.remove_with_loss(&member).await?;
            if let Err(error) = &removal.loss {
                message = format!(
                    "{message}. The loss of its files is not recorded yet ({error}); then run \
                     `zkpnet cluster files --accept-loss`"
                );
            }
            (Some(removal.member), removal.loss.ok().map(loss_document))
        }
        ClusterRequest::Move { member, address, is_forced } => {
            message = format!("{message} {address}");
            (Some(state.cluster.move_member(&member, address, is_forced).await?), None)
        }
        ClusterRequest::Change(change) => (state.cluster.change(change).await?, None),
    };
    Ok(HttpResponse::Ok().json(ChangeResponse {
        success: true,
        member: member.map(|node| node.0),
        message,
        loss,
        request_id: id.0,
    }))
}

#[derive(Clone, Copy)]
enum Action {
    TransferLeader,
    Add,
    Move,
    Promote,
    Demote,
    Remove,
    ArchiveOff,
}

impl Action {
    fn of(word: &str) -> Result<Self, Problem> {
        match word {
            "transfer-leader" => Ok(Self::TransferLeader),
            "add" => Ok(Self::Add),
            "move" => Ok(Self::Move),
            "promote" => Ok(Self::Promote),
            "demote" => Ok(Self::Demote),
            "remove" => Ok(Self::Remove),
            "archive-off" => Ok(Self::ArchiveOff),
            _ => Err(Problem::new(
                ProblemCode::UnknownPath,
                "there is no such change of the cluster; there are transfer-leader, add, move, \
                 promote, demote, remove and archive-off",
            )),
        }
    }

    const fn done(self) -> &'static str {
        match self {
            Self::TransferLeader => "another member leads now",
            Self::Add => "the member was added as a learner; `promote` makes it a voter",
            Self::Move => "the member has moved to",
            Self::Promote => "the member is a voter now",
            Self::Demote => "the member is a learner now",
            Self::Remove => "the member was removed; its number is not reused",
            Self::ArchiveOff => "finished tasks are no longer kept for the archive",
        }
    }
}

enum ClusterRequest {
    Change(ChangeCluster),
    RemoveWithLoss { member: String },
    Move { member: String, address: String, is_forced: bool },
}

fn decode(action: Action, body: Json) -> Result<ClusterRequest, FieldError> {
    let known: &[&str] = match action {
        Action::TransferLeader => &["to"],
        Action::ArchiveOff => &[],
        Action::Add => &["member", "address", "promote"],
        Action::Move => &["member", "address", "force"],
        Action::Promote | Action::Demote => &["member"],
        Action::Remove => &["member", "accept_loss"],
    };
    let ChangeRequest { member, to, address, promote, accept_loss, force } =
        ChangeRequest::from_fields(&mut Fields::from_body(body, &[known])?)?;
    let aim = if promote == Some(true) { MemberRole::Voter } else { MemberRole::Learner };
    let required = |name: &str, value: Option<String>| {
        let value = value.ok_or_else(|| FieldError::new(name, "is missing"))?;
        if value.is_empty() || value.len() > TEXT_BYTES_MAX || value.chars().any(char::is_control) {
            let reason = format!("expected 1 to {TEXT_BYTES_MAX} printable characters");
            return Err(FieldError::new(name, reason));
        }
        Ok(value)
    };
    let member = required("member", member);
    let address = required("address", address);
    let change = match action {
        Action::TransferLeader => ChangeCluster::TransferLeader { to },
        Action::Add => ChangeCluster::Add { member: member?, address: address?, aim },
        Action::Move => {
            let is_forced = force == Some(true);
            return Ok(ClusterRequest::Move { member: member?, address: address?, is_forced });
        }
        Action::Promote => ChangeCluster::Promote { member: member? },
        Action::Demote => ChangeCluster::Demote { member: member? },
        Action::Remove if accept_loss == Some(true) => {
            return Ok(ClusterRequest::RemoveWithLoss { member: member? });
        }
        Action::Remove => ChangeCluster::Remove { member: member? },
        Action::ArchiveOff => ChangeCluster::TurnArchiveOff,
    };
    Ok(ClusterRequest::Change(change))
}

/// Longest name or address, in bytes.
const TEXT_BYTES_MAX: usize = 255;

impl From<ClusterError> for Problem {
    fn from(error: ClusterError) -> Self {
        let text = error.to_string();
        let refused = |field: &str, text: String| Self {
            field: Some(field.to_owned()),
            ..Self::new(ProblemCode::ChangeRefused, text)
        };
        let code = match error {
            ClusterError::Address(_) => return refused("address", text),
            ClusterError::Name(_) => return refused("member", text),
            ClusterError::UnknownMember(_) => ProblemCode::UnknownMember,
            ClusterError::Change(AdminError::Refused(_)) => ProblemCode::ChangeRefused,
            ClusterError::Change(AdminError::NotLeader { .. }) => ProblemCode::NoLeader,
            ClusterError::Change(AdminError::Unavailable(_) | AdminError::Stopped) => {
                ProblemCode::Unavailable
            }
            ClusterError::Change(AdminError::OutcomeUnknown(_)) => ProblemCode::OutcomeUnknown,
            ClusterError::Change(AdminError::Store(_)) => return Self::internal(text),
            ClusterError::Ask(zkpnet_actors::runtime::AskError::NoReply(_)) => {
                ProblemCode::OutcomeUnknown
            }
            ClusterError::Ask(_) => ProblemCode::Overloaded,
        };
        Self::new(code, text)
    }
}

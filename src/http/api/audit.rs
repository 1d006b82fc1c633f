//! The audit record: `GET /api/v1/audit`.

use super::call::{ApiResult, Call};
use super::tasks::read::{LIMIT_DEFAULT, parse_limit};
use crate::access::Caller;
use crate::problem::Problem;
use crate::request::{Query, parse_rfc3339, rfc3339};
use crate::state::AppState;
use actix_web::HttpResponse;
use zkpnet_actors::coordinator::raft_node::{Consistency, audit_text};
use zkpnet_actors::coordinator::tasks::read_error;
use zkpnet_api::{AuditEntryDocument, AuditResponse, FieldChangeDocument};
use zkpnet_ledger::{AuditEntry, AuditFilter, FieldChange, Ledger, ObjectKind, TenantName};

pub(crate) const PARAMETERS: [&str; 7] =
    ["tenant", "kind", "object", "since", "until", "cursor", "limit"];

/// Read the audit record
///
/// It says who changed which circuit, API key, tenant, webhook or member, and who deleted which
/// task. The newest entries come first. Operators get those of all tenants.
#[utoipa::path(
    get, path = "/api/v1/audit", tag = "keys", operation_id = "listAuditEntries",
    params(
        ("tenant" = Option<String>, Query,
            description = "A tenant's name. Only operators can name another than their own"),
        ("kind" = Option<String>, Query,
            description = "circuit, key, tenant, webhook, member or task"),
        ("object" = Option<String>, Query,
            description = "An object's id or name. A circuit without a tag stands for all tags"),
        ("since" = Option<String>, Query, description = "At or after this time (RFC 3339)"),
        ("until" = Option<String>, Query, description = "Before this time (RFC 3339)"),
        ("cursor" = Option<String>, Query, description = "`next_cursor` of the previous page"),
        ("limit" = Option<u16>, Query, description = "1 to 500; 50 when absent")
    ),
    responses(
        (status = 200, description = "A page", body = AuditResponse),
        (status = 400, description = "A parameter is wrong"),
        (status = 404, description = "The tenant is not the caller's"),
        (status = 503, description = "Try again")
    )
)]
pub(crate) async fn list(call: Call) -> ApiResult {
    let query = Query::of(&call.request, &PARAMETERS)?;
    let page = read_page(&call.state, call.caller, query).await?;
    Ok(HttpResponse::Ok().json(AuditResponse { request_id: call.id.0, ..page }))
}

/// The entries that the query asks for, as this caller may see them.
pub(crate) async fn read_page(
    state: &AppState,
    caller: Caller,
    mut query: Query,
) -> Result<AuditResponse, Problem> {
    let filter = AuditFilter {
        tenant: (!caller.is_operator).then_some(caller.tenant),
        tenant_name: query.take_as("tenant", TenantName::new)?,
        kind: query.take_as("kind", parse_kind)?,
        object: query.take("object"),
        since: query.take_as("since", parse_rfc3339)?,
        until: query.take_as("until", parse_rfc3339)?,
    };
    let parse_cursor = |text: &str| text.parse().map_err(|_| "must be a page's `next_cursor`");
    let before = query.take_as("cursor", parse_cursor)?.unwrap_or(u64::MAX);
    let limit = usize::from(query.take_as("limit", parse_limit)?.unwrap_or(LIMIT_DEFAULT));
    if let Some(name) = filter.tenant_name.as_ref().filter(|_| !caller.is_operator) {
        caller.accounts(state).tenant_named(Some(name.as_str())).await?;
    }
    let read = |ledger: &Ledger| {
        let found = ledger.audit_entries(&filter, before, limit + 1);
        found.into_iter().cloned().collect::<Vec<_>>()
    };
    let found = state.raft.query(read, Consistency::Linearizable).await.map_err(read_error)?;
    let mut entries = found.value;
    if entries.is_empty()
        && let Some(name) = filter.tenant_name.as_ref().filter(|_| caller.is_operator)
    {
        // A deleted tenant is known by its entries. Any other unknown name is a typo.
        let any = AuditFilter { tenant_name: Some(name.clone()), ..AuditFilter::default() };
        if state.raft.with_ledger(|ledger| ledger.audit_entries(&any, u64::MAX, 1).is_empty()) {
            caller.accounts(state).tenant_named(Some(name.as_str())).await?;
        }
    }
    let has_more = entries.len() > limit;
    entries.truncate(limit);
    Ok(AuditResponse {
        success: true,
        next_cursor: entries.last().filter(|_| has_more).map(|last| last.number.to_string()),
        entries: entries.iter().map(|entry| entry_document(entry, caller)).collect(),
        request_id: String::new(),
    })
}

fn parse_kind(text: &str) -> Result<ObjectKind, String> {
    let kind = ObjectKind::ALL.into_iter().find(|kind| kind.as_str() == text);
    kind.ok_or_else(|| {
        format!("must be one of {}", ObjectKind::ALL.map(ObjectKind::as_str).join(", "))
    })
}

fn entry_document(entry: &AuditEntry, reader: Caller) -> AuditEntryDocument {
    // The operators' keys and names are those of another tenant.
    let is_hidden = entry.is_from_outside() && !reader.is_operator;
    let change = |change: &FieldChange| FieldChangeDocument {
        field: change.field.to_string(),
        from: change.from.as_ref().map(audit_text),
        to: change.to.as_ref().map(audit_text),
    };
    AuditEntryDocument {
        changed_at: rfc3339(entry.at),
        by: if is_hidden { "operator".to_owned() } else { entry.by() },
        by_name: entry.key_name.as_deref().filter(|_| !is_hidden).map(str::to_owned),
        request_id: entry.author.as_ref().map(|author| author.request_id.to_string()),
        tenant: entry.object.tenant_name.to_string(),
        action: entry.action.as_str().to_owned(),
        kind: entry.object.kind.as_str().to_owned(),
        object: entry.object.id.to_string(),
        name: entry.object.name.as_deref().map(str::to_owned),
        changes: entry.changes.iter().map(change).collect(),
    }
}

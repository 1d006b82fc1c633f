//! The audit record.

use zkpnet_macros::{api_object, api_response};

/// A change of one object.
#[api_object(as = AuditEntry)]
pub struct AuditEntryDocument {
    #[schema(format = DateTime)]
    pub changed_at: String,
    /// `key:ID`, `jwt:SUBJECT`, `cluster-token` or `anonymous`. `cluster` made the change by
    /// itself. A tenant sees `operator` in place of an operator's credential.
    #[schema(example = "key:3fa1c05b6d7e8f90")]
    pub by: String,
    /// The name of that API key.
    pub by_name: Option<String>,
    /// The id of the request that made the change.
    pub request_id: Option<String>,
    /// The tenant that owns the object. Members and built-in circuits belong to `default`.
    pub tenant: String,
    /// `added`, `changed` or `removed`.
    pub action: String,
    /// `circuit`, `key`, `tenant`, `webhook`, `member` or `task`.
    pub kind: String,
    /// The object's name or id.
    pub object: String,
    /// The name of an API key or a member, or the server of a webhook.
    pub name: Option<String>,
    /// The fields whose values differ.
    pub changes: Vec<FieldChangeDocument>,
}

/// A field's values before and after a change.
#[api_object(as = FieldChange)]
pub struct FieldChangeDocument {
    #[schema(example = "keep_inputs")]
    pub field: String,
    /// Absent if the field had no value.
    pub from: Option<String>,
    /// Absent if the field has no value now.
    pub to: Option<String>,
}

/// A page of the audit record.
#[api_response(as = AuditAnswer)]
pub struct AuditResponse {
    /// The entries, newest first.
    pub entries: Vec<AuditEntryDocument>,
    /// The `cursor` of the next page. Absent on the last one.
    pub next_cursor: Option<String>,
}

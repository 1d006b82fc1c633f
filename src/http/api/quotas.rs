//! A tenant's quota in requests and responses.

use crate::problem::FieldError;
use crate::request::{Fields, whole_number};
use serde::Serialize;
use utoipa::ToSchema;
use zkpnet_ledger::Quota;

/// What a tenant may use. Without a number, only the limits of the cluster apply.
#[derive(Serialize, ToSchema)]
#[schema(as = Quota)]
pub(super) struct QuotaDocument {
    /// Tasks that wait or are being proved.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    open_tasks_max: Option<u64>,
    /// Tasks that are being proved.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    running_tasks_max: Option<u64>,
    /// Submissions in a minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    submissions_per_minute_max: Option<u64>,
    /// The files and keys of circuits, unused uploads, and the inputs of open tasks.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    stored_bytes_max: Option<u64>,
}

pub(super) const QUOTA: &[&str] =
    &["open_tasks_max", "running_tasks_max", "submissions_per_minute_max", "stored_bytes_max"];

impl From<Quota> for QuotaDocument {
    fn from(quota: Quota) -> Self {
        let Quota { open_tasks_max, running_tasks_max, .. } = quota;
        let Quota { submissions_per_minute_max, stored_bytes_max, .. } = quota;
        Self { open_tasks_max, running_tasks_max, submissions_per_minute_max, stored_bytes_max }
    }
}

pub(super) fn decode_quota(fields: &mut Fields) -> Result<Quota, FieldError> {
    let mut number = |name: &str| -> Result<Option<u64>, FieldError> {
        fields.optional(name).map(|json| whole_number(name, &json)).transpose()
    };
    Ok(Quota {
        open_tasks_max: number("open_tasks_max")?,
        running_tasks_max: number("running_tasks_max")?,
        submissions_per_minute_max: number("submissions_per_minute_max")?,
        stored_bytes_max: number("stored_bytes_max")?,
    })
}

//! `zkpnet audit`: who changed what.

use super::output::table_of;
use super::paging::{Paging, Selection};
use super::{ExitStatus, Failure, ServiceArgs};
use zkpnet_api::{AuditEntryDocument, AuditResponse, FieldChangeDocument};

/// How many digits of a digest the table shows.
const DIGITS_SHOWN: usize = 12;

/// Arguments of `zkpnet audit`.
#[derive(Debug, clap::Args)]
pub struct AuditArgs {
    /// Only this tenant's entries; by default an operator gets those of all tenants
    #[arg(long, value_name = "NAME")]
    tenant: Option<String>,
    /// circuit, key, tenant, webhook, member or task
    #[arg(long)]
    kind: Option<String>,
    /// The id or name of a circuit, key, tenant, webhook, member or task
    #[arg(long, value_name = "NAME")]
    object: Option<String>,
    /// Changed at or after this time (RFC 3339)
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Changed before this time (RFC 3339)
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    paging: Paging,
    #[command(flatten)]
    service: ServiceArgs,
}

pub(super) fn run(args: &AuditArgs) -> Result<ExitStatus, Failure> {
    let selection = Selection {
        command: "audit",
        path: "/api/v1/audit",
        items: "entries",
        filters: vec![
            ("tenant", args.tenant.clone()),
            ("kind", args.kind.clone()),
            ("object", args.object.clone()),
            ("since", args.since.clone()),
            ("until", args.until.clone()),
        ],
        labels: &[],
        paging: &args.paging,
        service: &args.service,
    };
    let response = selection.read()?;
    args.service.printer().show(&response, |page: AuditResponse| {
        describe(page.entries) + &selection.advice(page.next_cursor.as_deref())
    })?;
    Ok(ExitStatus::Done)
}

/// Each changed field has a row. Only an entry's first row has its other columns.
fn describe(entries: Vec<AuditEntryDocument>) -> String {
    let with_name = |id: String, name: Option<String>| match name {
        Some(name) => format!("{id} ({name})"),
        None => id,
    };
    let mut rows = Vec::new();
    for entry in entries {
        let mut changes = entry.changes.iter().map(change_text);
        let object = with_name(format!("{} {}", entry.kind, entry.object), entry.name);
        let by = with_name(entry.by, entry.by_name);
        let first = changes.next().unwrap_or_default();
        rows.push([entry.changed_at, entry.tenant, by, entry.action, object, first]);
        rows.extend(changes.map(|change| ["", "", "", "", "", &change].map(str::to_owned)));
    }
    table_of(["TIME", "TENANT", "BY", "ACTION", "OBJECT", "CHANGE"], rows, |row| row)
}

fn change_text(FieldChangeDocument { field, from, to }: &FieldChangeDocument) -> String {
    let [from, to] = [from, to].map(|value| match value.as_deref() {
        Some(digest)
            if digest.len() == 64 && digest.bytes().all(|byte| byte.is_ascii_hexdigit()) =>
        {
            format!("{}…", digest.get(..DIGITS_SHOWN).unwrap_or_default())
        }
        other => other.unwrap_or("none").to_owned(),
    });
    format!("{field}: {from} -> {to}")
}

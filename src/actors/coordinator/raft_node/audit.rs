//! Gives each administrative command its author, and writes the audit record's entries to the log.
//!
//! The author belongs to the running task. So a handler cannot forget it, however many services lie
//! between it and the proposal. Work that moves to another task takes [`current_author`] along.

use super::RaftNodeHandle;
use zkpnet_base::common::rfc3339;
use zkpnet_ledger::{AuditEntry, AuditValue, Author, Command, FieldChange};

tokio::task_local! {
    static AUTHOR: Option<Author>;
}

/// Runs work whose changes the audit record attributes to `author`, or with `None` to the cluster.
pub fn on_behalf_of<F: Future>(author: Option<Author>, work: F) -> impl Future<Output = F::Output> {
    AUTHOR.scope(author, work)
}

pub(crate) fn current_author() -> Option<Author> {
    AUTHOR.try_with(Clone::clone).ok().flatten()
}

impl RaftNodeHandle {
    pub(super) fn with_author(&self, command: Command) -> Command {
        if !command.is_audited() {
            return command;
        }
        let author = current_author().map(Box::new);
        Command::Audited { author, at: self.now(), command: Box::new(command) }
    }
}

/// A value as the API and the log show it.
#[must_use]
pub fn audit_text(value: &AuditValue) -> String {
    match value {
        AuditValue::Text(text) => text.to_string(),
        AuditValue::Time(at) => rfc3339(at.0),
    }
}

pub(super) fn log_entry(entry: &AuditEntry) {
    let describe = |FieldChange { field, from, to }: &FieldChange| {
        let [from, to] = [from, to].map(|side| side.as_ref().map_or("none".to_owned(), audit_text));
        format!("{field}: {from} -> {to}")
    };
    let changes: Vec<String> = entry.changes.iter().map(describe).collect();
    tracing::info!(
        target: "zkpnet::audit",
        number = entry.number,
        request_id = entry.author.as_ref().map(|author| &*author.request_id),
        by = entry.by(),
        by_name = entry.key_name.as_deref(),
        owner = entry.object.tenant_name.as_str(),
        action = entry.action.as_str(),
        kind = entry.object.kind.as_str(),
        object = &*entry.object.id,
        name = entry.object.name.as_deref(),
        changes = changes.join(", "),
        "change"
    );
}

//! The deletion of a job takes many log entries, and leaves one entry with its label and count.

use super::partitions::AuditFilter;
use crate::audit_record::{AuditEntry, AuditValue, Author, FieldChange};
use crate::outcome::{Effects, Event};
use crate::record::RecordKey;
use crate::state::Ledger;

/// For so long, an entry counts further deletions of the same job by the same caller.
const CONTINUED_MS: u64 = 60_000;

impl Ledger {
    /// `step` has no changes yet. The log gets a line for each step, with the sum so far.
    pub(super) fn note_job_deletion(
        &mut self,
        mut step: AuditEntry,
        deleted: u64,
        effects: &mut Effects,
    ) {
        let earlier = self.continued_by(&step);
        let sum = earlier.and_then(count_in).unwrap_or(0).saturating_add(deleted);
        let to = Some(AuditValue::Text(sum.to_string().into()));
        step.changes = vec![FieldChange { field: "deleted_tasks".into(), from: None, to }];
        step.number = earlier.map_or(step.number, |entry| entry.number);
        effects.events.push(Event::Audited(Box::new(step.clone())));
        match self.audit.entries.get_mut(&step.number) {
            Some(entry) => {
                entry.changes = step.changes;
                effects.touched.insert(RecordKey::Audit(step.number));
            }
            None => self.add_audit_entry(step, effects),
        }
    }

    fn continued_by(&self, step: &AuditEntry) -> Option<&AuditEntry> {
        let filter = AuditFilter {
            tenant: Some(step.object.tenant),
            kind: Some(step.object.kind),
            ..AuditFilter::default()
        };
        let latest = self.audit_entries(&filter, u64::MAX, 1).pop()?;
        let caller = |author: &Author| author.caller.clone();
        let is_continued = latest.object == step.object
            && latest.author.as_ref().map(caller) == step.author.as_ref().map(caller)
            && (latest.at..latest.at.plus(CONTINUED_MS)).contains(&step.at);
        is_continued.then_some(latest)
    }
}

fn count_in(entry: &AuditEntry) -> Option<u64> {
    match entry.changes.first()?.to.as_ref()? {
        AuditValue::Text(text) => text.parse().ok(),
        AuditValue::Time(_) => None,
    }
}

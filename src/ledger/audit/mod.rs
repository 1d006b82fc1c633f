//! The audit record: who changed what, from which value to which.
//!
//! [`Command::Audited`] wraps an administrative command. The ledger describes the command's
//! `subject` before and after it, and stores the difference in the same log entry. So a refused
//! command leaves no entry, and neither does one that changes nothing. `partitions` bounds the
//! record.

mod jobs;
mod objects;
mod partitions;
mod subject;

pub use partitions::AuditFilter;

use crate::audit_record::{
    AuditAction, AuditEntry, AuditedObject, Author, FieldChange, KnownMember,
};
use crate::caller::CallerId;
use crate::command::Command;
use crate::ids::{Term, UnixMillis};
use crate::outcome::{Decision, Effects, Event, Rejection, Reply, require};
use crate::record::RecordKey;
use crate::state::Ledger;
use objects::Description;
use subject::Subject;

impl Ledger {
    pub(crate) fn execute_audited(
        &mut self,
        term: Term,
        author: Option<&Author>,
        at: UnixMillis,
        command: &Command,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.has_audit_record())?;
        let not_audited = || Rejection::Malformed("this command is not audited".into());
        let subject = command.subject().ok_or_else(not_audited)?;
        // The command may delete its author's key.
        let key_name = author.and_then(|author| match author.caller {
            CallerId::Key(key) => Some(self.api_key(key)?.name.clone()),
            _ => None,
        });
        let before = self.describe(&subject);
        let reply = self.execute(term, command, effects)?;
        let entry_of = |Difference { object, action, changes }, number| AuditEntry {
            number,
            at,
            author: author.cloned(),
            key_name: key_name.clone(),
            object,
            action,
            changes,
        };
        if let (Subject::Job(..), Reply::Affected(deleted @ 1..)) = (&subject, &reply)
            && let Some(removal) = difference(before.first(), None)
        {
            self.note_job_deletion(entry_of(removal, self.audit.next_number()), *deleted, effects);
        }
        for difference in differences(&before, &self.describe(&subject)) {
            let entry = entry_of(difference, self.audit.next_number());
            effects.events.push(Event::Audited(Box::new(entry.clone())));
            self.add_audit_entry(entry, effects);
        }
        Ok(reply)
    }

    pub(crate) fn note_member(
        &mut self,
        number: u64,
        member: Option<&KnownMember>,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.has_audit_record())?;
        match member {
            Some(member) => self.known_members.insert(number, member.clone()),
            None => self.known_members.remove(&number),
        };
        effects.touched.insert(RecordKey::KnownMember(number));
        Ok(Reply::Done)
    }

    /// The members by their numbers, as the audit record last described them.
    pub fn known_members(&self) -> impl Iterator<Item = (u64, &KnownMember)> {
        self.known_members.iter().map(|(number, member)| (*number, member))
    }
}

struct Difference {
    object: AuditedObject,
    action: AuditAction,
    changes: Vec<FieldChange>,
}

fn differences(before: &[Description], after: &[Description]) -> Vec<Difference> {
    let kept_or_added = after.iter().map(|new| difference(new.among(before), Some(new)));
    let removed = before.iter().filter(|old| old.among(after).is_none());
    kept_or_added.chain(removed.map(|old| difference(Some(old), None))).flatten().collect()
}

fn difference(old: Option<&Description>, new: Option<&Description>) -> Option<Difference> {
    let action = match (old, new) {
        (None, _) => AuditAction::Added,
        (_, None) => AuditAction::Removed,
        _ => AuditAction::Changed,
    };
    let mut changes: Vec<FieldChange> = Vec::new();
    for field in new.into_iter().chain(old).flat_map(Description::field_names) {
        let [from, to] = [old, new].map(|side| side?.value(field).cloned());
        if from != to && changes.iter().all(|change| &*change.field != field) {
            changes.push(FieldChange { field: field.into(), from, to });
        }
    }
    let object = new.or(old)?.object.clone();
    (action != AuditAction::Changed || !changes.is_empty()).then_some(Difference {
        object,
        action,
        changes,
    })
}

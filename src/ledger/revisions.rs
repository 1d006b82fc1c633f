//! The history of a user's circuit. An entry ends when the circuit gets another version or key.
//!
//! The latest entry is the current one, whose files and key have records of their own. A circuit
//! that was added under earlier rules has no entry until it changes.

use super::digest::Digest;
use super::ids::{CircuitId, UnixMillis};
use super::outcome::Effects;
use super::record::{Circuit, Gone, KeyLabel, Record, RecordKey, Revision, RevisionState};
use super::state::Ledger;
use super::version_name::VersionName;
use std::collections::BTreeMap;

impl Revision {
    /// The most entries of one circuit.
    pub const HISTORY_MAX: usize = 10;
}

impl Ledger {
    /// The circuit's entries, from the current one to the oldest.
    pub fn revisions_of(&self, id: &CircuitId) -> impl Iterator<Item = &Revision> {
        self.revisions.get(id).into_iter().flat_map(|all| all.values().rev())
    }

    /// `None` if there is no such circuit.
    #[must_use]
    pub fn current_revision(&self, id: &CircuitId) -> Option<Revision> {
        self.revisions_of(id).next().cloned().or_else(|| {
            Some(Revision {
                circuit: id.clone(),
                number: 0,
                version: self.version_name(id, None)?,
                previous: None,
                replaced_key: None,
                at: None,
                state: RevisionState::Current,
            })
        })
    }

    /// The latest entry of this version, apart from the current one. A version has several if its
    /// key was replaced.
    #[must_use]
    pub fn earlier_revision(&self, id: &CircuitId, version: VersionName) -> Option<&Revision> {
        self.revisions_of(id).skip(1).find(|revision| revision.version == version)
    }

    /// The key that the entry has, or had when it ended.
    #[must_use]
    pub fn key_of_revision(&self, revision: &Revision) -> Option<KeyLabel> {
        match &revision.state {
            RevisionState::Current => self.circuits.get(&revision.circuit).map(Circuit::label),
            RevisionState::Kept(kept) => Some(kept.key.label()),
            RevisionState::Gone(key, _) => Some(key.clone()),
        }
    }

    /// Ends the current entry before the name moves to these files, and returns the next one.
    pub(super) fn next_revision(
        &mut self,
        id: &CircuitId,
        files: Digest,
        effects: &mut Effects,
    ) -> Revision {
        let current = self.current_revision(id);
        let number = current.as_ref().map_or(0, |current| current.number.saturating_add(1));
        let mut next = Revision {
            circuit: id.clone(),
            number,
            version: VersionName::new(files, &[self.meta.applied.0, number]),
            previous: None,
            replaced_key: None,
            at: Some(self.meta.now),
            state: RevisionState::Current,
        };
        let Some(current) = current else { return next };
        if let Some((key, state)) = self.circuits.get(id).zip(self.state_after_replacement(id)) {
            next.previous = Some(current.version);
            next.replaced_key = Some(key.verifying_key);
            self.put_revision(Revision { state, ..current }, effects);
        } else {
            // A version that never got its key has proved nothing.
            next.previous = current.previous;
            next.replaced_key = current.replaced_key;
            self.forget_revision(id, current.number, effects);
        }
        next
    }

    /// Records that `replace-key` has withdrawn a key. No circuit of the tenant goes back to it.
    pub(super) fn note_withdrawal(&mut self, key: &Circuit, effects: &mut Effects) {
        let Some(current) = self.current_revision(&key.id) else { return };
        let key_id = key.former_key_id();
        self.withdrawn_keys.insert(key_id);
        effects.touched.insert(RecordKey::WithdrawnKey(key_id));
        let next = Revision {
            number: current.number.saturating_add(1),
            previous: Some(current.version),
            replaced_key: Some(key.verifying_key),
            at: Some(self.meta.now),
            ..current.clone()
        };
        let state = RevisionState::Gone(key.label(), Gone::Withdrawn);
        self.put_revision(Revision { state, ..current }, effects);
        self.give_up_kept(&|kept| kept.key.former_key_id() == key_id, Gone::Withdrawn, effects);
        self.begin_revision(next, effects);
    }

    /// Adds the current entry, and deletes the oldest one if the history is full.
    pub(super) fn begin_revision(&mut self, revision: Revision, effects: &mut Effects) {
        let id = revision.circuit.clone();
        self.put_revision(revision, effects);
        let excess = self.revisions_of(&id).skip(Revision::HISTORY_MAX).map(|old| old.number);
        for number in excess.collect::<Vec<_>>() {
            self.forget_revision(&id, number, effects);
        }
    }

    fn put_revision(&mut self, revision: Revision, effects: &mut Effects) {
        effects.touched.insert(RecordKey::Revision(revision.circuit.clone(), revision.number));
        self.revisions
            .entry(revision.circuit.clone())
            .or_default()
            .insert(revision.number, revision);
    }

    pub(super) fn forget_revision(&mut self, id: &CircuitId, number: u64, effects: &mut Effects) {
        let Some(all) = self.revisions.get_mut(id) else { return };
        all.remove(&number);
        if all.is_empty() {
            self.revisions.remove(id);
        }
        effects.touched.insert(RecordKey::Revision(id.clone(), number));
    }

    /// Deletes the history of a circuit that is removed.
    pub(super) fn forget_revisions(&mut self, id: &CircuitId, effects: &mut Effects) {
        let numbers = self.revisions.remove(id).into_iter().flat_map(BTreeMap::into_keys);
        effects.touched.extend(numbers.map(|number| RecordKey::Revision(id.clone(), number)));
    }

    /// Replaces dates later than `to` by `to`.
    pub(super) fn redate_revisions(&mut self, to: UnixMillis, effects: &mut Effects) {
        let all = self.revisions.values_mut().flat_map(BTreeMap::values_mut);
        for revision in all.filter(|revision| revision.at > Some(to)) {
            revision.at = Some(to);
            effects.touched.insert(RecordKey::Revision(revision.circuit.clone(), revision.number));
        }
    }

    /// The records of the histories, in the order of their keys.
    pub(super) fn history_records(&self) -> impl Iterator<Item = Record> {
        let revisions = self.revisions.values().flat_map(BTreeMap::values).cloned();
        let names = self.version_names.iter();
        let names = names.map(|((id, after), name)| Record::VersionName(id.clone(), *after, *name));
        let withdrawn = self.withdrawn_keys.iter().copied().map(Record::WithdrawnKey);
        revisions.map(Record::Revision).chain(names).chain(withdrawn)
    }

    /// Describes a contradiction between the histories and the rest, if there is one.
    pub(super) fn history_problem(&self) -> Option<&'static str> {
        let is_current = |revision: &Revision| revision.state == RevisionState::Current;
        let is_ordered = |id: &CircuitId| {
            let mut all = self.revisions_of(id);
            all.next().is_some_and(is_current) && !all.any(is_current)
        };
        let has_version = |(id, after): &(CircuitId, u64)| {
            self.versions.get(id).is_some_and(|versions| versions.contains_key(after))
        };
        if !self.revisions.keys().all(|id| self.user_circuits.contains_key(id) && is_ordered(id)) {
            Some("a history does not end with a current circuit")
        } else if !self.version_names.keys().all(has_version) {
            Some("a name belongs to no version")
        } else if !self.withdrawn_keys.iter().all(|key_id| self.former_keys.contains_key(key_id)) {
            Some("a withdrawn key is no former key")
        } else if self.kept_versions().any(|kept| self.is_withdrawn(&kept.key)) {
            Some("a version with a withdrawn key is kept")
        } else {
            None
        }
    }

    pub(super) fn is_withdrawn(&self, key: &Circuit) -> bool {
        self.withdrawn_keys.contains(&key.former_key_id())
    }
}

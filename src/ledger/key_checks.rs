//! The origins of keys, and the checks that they rest on.
//!
//! A stored key may lack the record of a check. Its origin then rests on a check with gaps. It
//! keeps that origin until a user has it checked again.

use super::blob_records::{BlobKey, BlobRecord, KeyCheck, KeyReport};
use super::command::{CheckedKey, KeyChange};
use super::digest::Digest;
use super::outcome::{Decision, Effects, Rejection, Reply, require};
use super::record::{Circuit, RecordKey};
use super::state::Ledger;
use std::collections::BTreeMap;

const REMARK_BYTES_MAX: usize = 1024;

impl KeyChange {
    /// The circuit's key after the change.
    pub(super) fn key(&self) -> Option<&Circuit> {
        match self {
            Self::Put(put) => put.key.as_ref(),
            Self::Register(key) | Self::Replace { circuit: key, .. } | Self::Relabel(key) => {
                Some(key)
            }
        }
    }
}

impl KeyCheck {
    fn is_of(&self, key: &Circuit) -> bool {
        (self.key, self.constraints, &self.origin)
            == (key.proving_key, key.constraint_digest, &key.key_origin)
    }
}

impl Ledger {
    pub(super) fn take_checked_key(
        &mut self,
        CheckedKey { change, report }: &CheckedKey,
        effects: &mut Effects,
    ) -> Decision {
        require(self.rules.records_key_checks())?;
        let fits = report.remark.as_ref().is_none_or(|remark| remark.len() <= REMARK_BYTES_MAX);
        let key = change.key().filter(|_| fits);
        let key = key.ok_or_else(|| Rejection::Malformed("this is no check of a key".into()))?;
        match change {
            KeyChange::Register(_) => self.give_first_key(key, effects),
            KeyChange::Put(put) => self.put_circuit(put, effects),
            KeyChange::Replace { replaced, .. } => self.replace_key(*replaced, key, effects),
            KeyChange::Relabel(_) => self.relabel_current(key, report, effects),
        }?;
        // A new version may just have come with the wrong `.ptau`, which says nothing of its key.
        let is_refuted = report.remark.is_some() && matches!(change, KeyChange::Relabel(_));
        if is_refuted || &*key.key_origin == Circuit::DEV {
            let is_same = |kept: &Circuit| kept.former_key_id() == key.former_key_id();
            self.lower_kept(&is_same, &key.key_origin, report.remark.as_deref(), effects);
        }
        self.record_check(key, report.clone(), effects);
        Ok(Reply::Done)
    }

    pub(super) fn record_check(&mut self, key: &Circuit, report: KeyReport, effects: &mut Effects) {
        let check = KeyCheck {
            circuit: key.id.clone(),
            key: key.proving_key,
            constraints: key.constraint_digest,
            origin: key.key_origin.clone(),
            report,
        };
        self.put_blob(BlobRecord::KeyCheck(Box::new(check)), effects);
    }

    /// The current keys of other circuits keep their origin until they are checked themselves.
    fn relabel_current(
        &mut self,
        key: &Circuit,
        report: &KeyReport,
        effects: &mut Effects,
    ) -> Decision {
        let is_wanted = |other: &Circuit| {
            (&other.id, other.proving_key, other.constraint_digest)
                == (&key.id, key.proving_key, key.constraint_digest)
        };
        if !is_wanted(self.circuits.get(&key.id).ok_or(Rejection::CircuitUnknown)?) {
            return Err(Rejection::CircuitConflict);
        }
        self.relabel(&is_wanted, &key.key_origin, effects);
        // No check reaches a former key, but it still verifies proofs by its digest.
        for (position, former) in &mut self.former_keys {
            if report.remark.is_some()
                && (former.id.tenant(), former.verifying_key)
                    == (key.id.tenant(), key.verifying_key)
                && &*former.key_origin != Circuit::DEV
            {
                former.key_origin.clone_from(&key.key_origin);
                effects.touched.insert(RecordKey::FormerKey(*position));
            }
        }
        Ok(Reply::Done)
    }

    /// Gives the origin `dev` to every circuit with this verifying key.
    pub(super) fn demote_key(&mut self, verifying_key: Digest, effects: &mut Effects) -> Decision {
        require(self.rules.demotes_keys())?;
        let is_meant = |key: &Circuit| key.verifying_key == verifying_key;
        self.relabel(&is_meant, Circuit::DEV, effects);
        self.lower_kept(&is_meant, Circuit::DEV, None, effects);
        self.forget_outdated_checks(effects);
        Ok(Reply::Done)
    }

    /// Changes the origin of keys, wherever they are kept.
    fn relabel(
        &mut self,
        is_wanted: &dyn Fn(&Circuit) -> bool,
        origin: &str,
        effects: &mut Effects,
    ) {
        let change = |key: &mut Circuit| {
            let is_changed = is_wanted(key) && &*key.key_origin != origin;
            if is_changed {
                key.key_origin = origin.into();
            }
            is_changed
        };
        for (position, key) in &mut self.former_keys {
            if change(key) {
                effects.touched.insert(RecordKey::FormerKey(*position));
            }
        }
        for version in self.versions.values_mut().flat_map(BTreeMap::values_mut) {
            if version.former.as_mut().and_then(|former| former.key.as_mut()).is_some_and(change) {
                effects
                    .touched
                    .insert(RecordKey::CircuitVersion(version.id.clone(), version.after));
            }
        }
        let current = self.circuits.values_mut().filter_map(|key| change(key).then(|| key.clone()));
        for key in current.collect::<Vec<_>>() {
            self.put_in_force(&key, effects);
        }
    }

    pub(super) fn is_current(&self, check: &KeyCheck) -> bool {
        self.circuits.get(&check.circuit).is_some_and(|key| check.is_of(key))
    }

    pub(super) fn forget_outdated_checks(&mut self, effects: &mut Effects) {
        let outdated = self.blobs.key_checks().filter(|check| !self.is_current(check));
        for id in outdated.map(|check| check.circuit.clone()).collect::<Vec<_>>() {
            self.drop_blob(BlobKey::KeyCheck(id), effects);
        }
    }

    /// What the check of a circuit's current key has found. `None` if none is recorded.
    #[must_use]
    pub fn key_report(&self, key: &Circuit) -> Option<&KeyReport> {
        match self.blobs.get(&BlobKey::KeyCheck(key.id.clone()))? {
            BlobRecord::KeyCheck(check) if check.is_of(key) => Some(&check.report),
            _ => None,
        }
    }
}

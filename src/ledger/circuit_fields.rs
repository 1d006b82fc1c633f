//! The fields of users' circuits: their owners' choices, and what the leader has found out.

use super::ids::CircuitId;
use super::outcome::{Decision, Effects, Rejection, Reply};
use super::record::{CheckInputs, CircuitField, RecordKey, UserCircuit};
use super::state::Ledger;
use std::mem::discriminant;
use std::ops::Bound;

impl Ledger {
    pub(super) fn set_circuit_field(
        &mut self,
        id: &CircuitId,
        new: &CircuitField,
        effects: &mut Effects,
    ) -> Decision {
        let circuit = self.user_circuits.get(id).ok_or(Rejection::CircuitUnknown)?;
        if matches!(new, CircuitField::Costly(files) if *files != circuit.fingerprint()) {
            return Err(Rejection::CircuitConflict);
        }
        let tags = match new.is_choice() && self.rules.has_safe_circuits() {
            true => self.tags_of(id).cloned().collect(),
            false => vec![id.clone()],
        };
        for tag in &tags {
            self.put_circuit_field(tag, new, effects);
        }
        Ok(Reply::Done)
    }

    /// Gives a version that was just added its fields. A new tag takes the choices of the others.
    pub(super) fn start_circuit_fields(&mut self, new: &UserCircuit, effects: &mut Effects) {
        if !self.rules.has_safe_circuits() {
            return;
        }
        self.spread_unkept(&new.id, effects);
        let others = self.tags_of(&new.id).filter_map(|tag| self.circuit_fields.get(tag));
        let choices: Vec<_> = others.flatten().filter(|field| field.is_choice()).cloned().collect();
        for choice in &choices {
            let mut own = self.circuit_fields.get(&new.id).into_iter().flatten();
            if !own.any(|field| discriminant(field) == discriminant(choice)) {
                self.put_circuit_field(&new.id, choice, effects);
            }
        }
        if new.generator.is_none() {
            self.put_circuit_field(&new.id, &CircuitField::NeedsKnownInputs, effects);
        }
    }

    /// Records what [`Self::keeps_inputs_of`] derives for the tags of this name. It then outlasts
    /// the tag for which earlier rules have stored it.
    pub(super) fn spread_unkept(&mut self, id: &CircuitId, effects: &mut Effects) {
        if !self.rules.has_safe_circuits() {
            return;
        }
        let unkept = self.tags_of(id).filter(|tag| !self.keeps_inputs_of(tag));
        for tag in unkept.cloned().collect::<Vec<_>>() {
            self.put_circuit_field(&tag, &CircuitField::KeepInputs(false), effects);
        }
    }

    /// The tenant's circuits with the same name, whatever their tags are.
    fn tags_of<'a>(&'a self, id: &'a CircuitId) -> impl Iterator<Item = &'a CircuitId> {
        let has_name = |other: &&CircuitId| other.has_name_of(id);
        // Ids with the same beginning are neighbours.
        let before =
            self.user_circuits.range::<CircuitId, _>((Bound::Unbounded, Bound::Excluded(id)));
        let after =
            self.user_circuits.range::<CircuitId, _>((Bound::Included(id), Bound::Unbounded));
        let before = before.rev().map(|(tag, _)| tag).take_while(has_name);
        before.chain(after.map(|(tag, _)| tag).take_while(has_name))
    }

    fn put_circuit_field(&mut self, id: &CircuitId, new: &CircuitField, effects: &mut Effects) {
        let fields = self.circuit_fields.entry(id.clone()).or_default();
        fields.retain(|old| match (old, new) {
            (CircuitField::Costly(_), CircuitField::CheckInputs(_)) => false,
            _ => discriminant(old) != discriminant(new),
        });
        fields.push(new.clone());
        effects.touched.insert(RecordKey::CircuitFields(id.clone()));
    }

    /// Lets a version of earlier rules take the JSON that it took before it was replaced.
    pub(super) fn take_json_without_known_inputs(&mut self, id: &CircuitId, effects: &mut Effects) {
        let Some(fields) = self.circuit_fields.get_mut(id) else { return };
        fields.retain(|field| *field != CircuitField::NeedsKnownInputs);
        if fields.is_empty() {
            self.circuit_fields.remove(id);
        }
        effects.touched.insert(RecordKey::CircuitFields(id.clone()));
    }

    pub(super) fn forget_circuit_fields(&mut self, id: &CircuitId, effects: &mut Effects) {
        if self.circuit_fields.remove(id).is_some() {
            effects.touched.insert(RecordKey::CircuitFields(id.clone()));
        }
    }

    /// Whether the owner lets the inputs of the circuit's tasks be kept. Earlier rules have stored
    /// that for one tag, so a tag without a choice of its own follows the others.
    #[must_use]
    pub fn keeps_inputs_of(&self, id: &CircuitId) -> bool {
        let refuses = |tag| self.has_circuit_field(tag, &CircuitField::KeepInputs(false));
        self.has_circuit_field(id, &CircuitField::KeepInputs(true))
            || !self.tags_of(id).any(refuses)
    }

    /// Whether the inputs are not kept under another tag of this name.
    #[must_use]
    pub fn has_other_unkept_tag(&self, id: &CircuitId) -> bool {
        self.tags_of(id).any(|tag| tag != id && !self.keeps_inputs_of(tag))
    }

    /// Whether the owner lets proofs merge the equal values of their witnesses.
    #[must_use]
    pub fn merges_equal_values(&self, id: &CircuitId) -> bool {
        self.has_circuit_field(id, &CircuitField::MergeEqualValues(true))
    }

    /// Only the records depend on this: every circuit needs known inputs for a witness program.
    #[must_use]
    pub fn needs_known_inputs(&self, id: &CircuitId) -> bool {
        self.has_circuit_field(id, &CircuitField::NeedsKnownInputs)
    }

    /// `None` if the circuit's owner has not chosen.
    #[must_use]
    pub fn check_inputs(&self, id: &CircuitId) -> Option<CheckInputs> {
        self.circuit_fields.get(id)?.iter().find_map(|field| match field {
            CircuitField::CheckInputs(choice) => Some(*choice),
            _ => None,
        })
    }

    #[must_use]
    pub fn is_costly(&self, circuit: &UserCircuit) -> bool {
        self.has_circuit_field(&circuit.id, &CircuitField::Costly(circuit.fingerprint()))
    }

    pub(super) fn has_circuit_field(&self, id: &CircuitId, field: &CircuitField) -> bool {
        self.circuit_fields.get(id).is_some_and(|fields| fields.contains(field))
    }
}

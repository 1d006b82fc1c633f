//! The recent versions of a circuit, and whether it can go back to each.

use super::CircuitService;
use super::views::details;
use zkpnet_circom::Curve;
use zkpnet_ledger::{
    CircuitId, Digest, Gone, KeyLabel, Ledger, Revision, RevisionState, UnixMillis, VersionName,
};
use zkpnet_proof::KeyOrigin;

/// One version with one key.
pub struct HistoryEntry {
    pub version: VersionName,
    /// When it became the current one. `None` if that is not recorded.
    pub since: Option<UnixMillis>,
    pub key: Option<KeyLabel>,
    /// `None` if the version is not kept.
    pub curve: Option<Curve>,
    /// `None` if the circuit can go back to it.
    pub obstacle: Option<Obstacle>,
    /// Whether the current one followed it when that was added.
    pub is_previous: bool,
    /// Whether going back needs consent to a development key.
    pub needs_dev_key: bool,
}

/// Why a circuit cannot go back to a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("it is the current version")]
    Current,
    #[error("its key was withdrawn with replace-key")]
    Withdrawn,
    #[error("one of its files is lost")]
    Lost,
    #[error("its files have made room for newer versions, or within the tenant's quota")]
    Deleted,
    #[error("its key is weaker than keys.require demands")]
    Refused,
}

impl Obstacle {
    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Current => "current",
            Self::Withdrawn => "withdrawn",
            Self::Lost => "lost",
            Self::Deleted => "deleted",
            Self::Refused => "refused",
        }
    }
}

impl CircuitService {
    /// From the current entry to the oldest. Empty if the ledger does not have the circuit.
    #[must_use]
    pub fn history(&self, id: &CircuitId) -> Vec<HistoryEntry> {
        self.raft.with_ledger(|ledger| {
            let Some(current) = ledger.current_revision(id) else { return Vec::new() };
            let previous =
                current.previous.and_then(|version| ledger.earlier_revision(id, version));
            let entry = |revision: &Revision| HistoryEntry {
                is_previous: previous.is_some_and(|previous| previous.number == revision.number),
                ..self.history_entry(ledger, revision)
            };
            std::iter::once(&current).chain(ledger.revisions_of(id).skip(1)).map(entry).collect()
        })
    }

    /// The verifying key that the circuit had before its current version or key, if that differs.
    #[must_use]
    pub fn previous_key(&self, id: &CircuitId) -> Option<Digest> {
        self.raft.with_ledger(|ledger| {
            let previous = ledger.revisions_of(id).next()?.replaced_key?;
            ledger.circuit(id).is_none_or(|key| key.verifying_key != previous).then_some(previous)
        })
    }

    pub(super) fn history_entry(&self, ledger: &Ledger, revision: &Revision) -> HistoryEntry {
        let obstacle = match &revision.state {
            RevisionState::Current => Some(Obstacle::Current),
            RevisionState::Gone(_, Gone::Withdrawn) => Some(Obstacle::Withdrawn),
            RevisionState::Gone(_, Gone::Lost) => Some(Obstacle::Lost),
            RevisionState::Gone(_, Gone::Displaced) => Some(Obstacle::Deleted),
            RevisionState::Kept(kept) => {
                (!self.requirements.accepts(Some(&kept.key))).then_some(Obstacle::Refused)
            }
        };
        let key = ledger.key_of_revision(revision);
        let present = ledger.circuit(&revision.circuit).map(zkpnet_ledger::Circuit::label);
        let needs_dev_key = obstacle.is_none()
            && key.as_ref().is_some_and(|key| self.needs_consent(key, present.as_ref()));
        let circuit = match &revision.state {
            RevisionState::Current => ledger.user_circuit(&revision.circuit),
            RevisionState::Kept(kept) => Some(&kept.circuit),
            RevisionState::Gone(..) => None,
        };
        let curve = circuit.and_then(details).map(|details| details.description.curve);
        let Revision { version, at: since, .. } = *revision;
        HistoryEntry { version, since, key, curve, obstacle, is_previous: false, needs_dev_key }
    }

    /// As with `circuit add`, no circuit gets a development key unasked. Only `zkpnet dev` takes
    /// one such key for another.
    pub(super) fn needs_consent(&self, key: &KeyLabel, present: Option<&KeyLabel>) -> bool {
        let is_dev = |key: &KeyLabel| &*key.origin == KeyOrigin::Dev.as_str();
        let is_as_good = self.is_for_development && present.is_none_or(is_dev);
        is_dev(key) && present != Some(key) && !is_as_good
    }
}

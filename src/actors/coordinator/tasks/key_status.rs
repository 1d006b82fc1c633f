//! Which keys are missing, which `keys.require` refuses, and which need another check.

use super::{TaskError, TasksHandle};
use crate::coordinator::circuits::{needs_check, needs_input_list, owner_of};
use crate::runtime::QuotaOwner;
use zkpnet_base::finding::Finding;
use zkpnet_ledger::{Circuit, CircuitId, Ledger, TenantId};

/// The most circuits that a finding names.
const NAMED_MAX: usize = 20;

/// What users should know about a circuit's key.
pub struct KeyStatus {
    pub is_refused: bool,
    pub needs_check: bool,
    /// Why the key has no better origin.
    pub remark: Option<Box<str>>,
}

impl TasksHandle {
    /// Refuses a new task whose circuit will not have an accepted key.
    pub(super) fn require_usable_key(&self, circuit: &CircuitId) -> Result<(), TaskError> {
        self.require_key_or_permission(circuit)?;
        let required = self.parts.requirements;
        // Without a requirement, a submission need not lock the ledger for this.
        let is_accepted = required.accepts(None)
            || self.parts.raft.with_ledger(|ledger| required.accepts(ledger.circuit(circuit)));
        if is_accepted { Ok(()) } else { Err(TaskError::KeyNotAccepted(circuit.clone())) }
    }

    /// Refuses a new task that would give a built-in circuit a development key unasked. The key
    /// keeper makes a key for every accepted task, so that none waits forever.
    pub(crate) fn require_key_or_permission(&self, circuit: &CircuitId) -> Result<(), TaskError> {
        // A circuit whose files are in the ledger has its key, or is about to get it.
        let is_keyless = |ledger: &Ledger| {
            ledger.circuit(circuit).is_none() && ledger.user_circuit(circuit).is_none()
        };
        if self.parts.requirements.built_in_dev_keys
            || owner_of(circuit) != QuotaOwner::Node
            || !self.parts.raft.with_ledger(is_keyless)
        {
            return Ok(());
        }
        // A follower may not know the key yet.
        self.require_leader()?;
        Err(TaskError::NoKeyYet(circuit.clone()))
    }

    pub fn require_accepted(&self, key: &Circuit) -> Result<(), TaskError> {
        let is_accepted = self.parts.requirements.accepts(Some(key));
        if is_accepted { Ok(()) } else { Err(TaskError::KeyNotAccepted(key.id.clone())) }
    }

    /// `has_points` says that the key's file is known to have prepared points.
    pub fn key_status(&self, key: Option<&Circuit>, has_points: bool) -> KeyStatus {
        self.parts.raft.with_ledger(|ledger| KeyStatus {
            is_refused: !self.parts.requirements.accepts(key),
            needs_check: key.is_some_and(|key| needs_check(ledger, key, has_points)),
            remark: key.and_then(|key| ledger.key_report(key)?.remark.clone()),
        })
    }

    /// The findings about the keys and circuits of all tenants. Only operators may get their names.
    pub fn key_findings(&self, with_names: bool) -> Vec<Finding> {
        self.parts.raft.with_ledger(|ledger| {
            let list = |what: &str, is_wanted: &dyn Fn(&Circuit) -> bool| {
                let all: Vec<_> = ledger.circuits().filter(|key| is_wanted(key)).collect();
                let whose = if with_names { names(ledger, &all) } else { "some circuits".into() };
                (!all.is_empty()).then(|| format!("{what} of {whose}"))
            };
            let refused = |what, is_built_in: bool| {
                let is_of_kind =
                    |key: &Circuit| (owner_of(&key.id) == QuotaOwner::Node) == is_built_in;
                list(what, &|key| !self.parts.requirements.accepts(Some(key)) && is_of_kind(key))
            };
            let unchecked = "only an earlier release has checked the ceremony";
            let findings = [
                refused("keys.require refuses the key", false)
                    .map(|detail| Finding::fault("key_refused", detail)),
                // These cannot be removed, and most services do not use them.
                refused("keys.require refuses the built-in key", true)
                    .map(|detail| Finding::warning("built_in_key_refused", detail)),
                list(unchecked, &|key| needs_check(ledger, key, false))
                    .map(|detail| Finding::warning("key_unchecked", detail)),
                list("nothing lists the inputs", &|key| needs_input_list(ledger, &key.id))
                    .map(|detail| Finding::warning("inputs_unlisted", detail)),
            ];
            findings.into_iter().flatten().collect()
        })
    }
}

fn names(ledger: &Ledger, keys: &[&Circuit]) -> String {
    let name = |id: &CircuitId| match ledger
        .tenant(id.tenant())
        .filter(|_| id.tenant() != TenantId::DEFAULT)
    {
        Some(tenant) => format!("{} (tenant {})", id.name(), tenant.name),
        None => id.name().to_owned(),
    };
    let mut names: Vec<_> = keys.iter().take(NAMED_MAX).map(|key| name(&key.id)).collect();
    names.extend((keys.len() > NAMED_MAX).then(|| format!("and {} more", keys.len() - NAMED_MAX)));
    names.join(", ")
}

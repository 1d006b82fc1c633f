//! Which files a worker may load. Any coordinator decides that, from its own copy of the ledger.

use zkpnet_builtin::built_in::BuiltIn;
use zkpnet_ledger::{CircuitId, Digest, Ledger, WorkerId, WorkerRestriction};

/// The worker that asks for files, as it describes itself.
#[derive(Clone, Debug)]
pub enum Requester {
    Shared,
    Restricted(WorkerId),
}

impl Requester {
    /// Whether it may learn the files of a circuit.
    #[must_use]
    pub fn may_load(&self, ledger: &Ledger, id: &CircuitId) -> bool {
        is_built_in(id) || self.decide(ledger, |own| ledger.may_have(own, id.tenant(), id))
    }

    #[must_use]
    pub fn may_fetch(&self, ledger: &Ledger, digest: Digest) -> bool {
        self.decide(ledger, |own| ledger.may_fetch(own, digest, &is_built_in))
    }

    /// A restricted worker gets nothing before it is registered as one.
    fn decide(&self, ledger: &Ledger, may: impl Fn(Option<&WorkerRestriction>) -> bool) -> bool {
        match self {
            Self::Shared => may(None),
            Self::Restricted(id) => ledger.restriction_of(id).is_some_and(|own| may(Some(own))),
        }
    }
}

/// All tenants share the built-in circuits, although the operators' tenant owns them.
pub fn is_built_in(circuit: &CircuitId) -> bool {
    !circuit.conventions().has_files || BuiltIn::find_tagged(circuit.as_str()).is_some()
}

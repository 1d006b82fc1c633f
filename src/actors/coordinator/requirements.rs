//! What the operator requires of proving keys and of the checks of inputs.

use zkpnet_ledger::{CheckInputs, Circuit, CircuitId, Ledger};
use zkpnet_proof::KeyOrigin;

#[derive(Clone, Copy, Debug)]
pub struct Requirements {
    /// The setting `keys.require`.
    pub key_origin_min: KeyOrigin,
    /// The setting `keys.built_in_dev_keys`.
    pub built_in_dev_keys: bool,
    /// The setting `keys.allow_bn254`.
    pub allow_bn254: bool,
    /// The setting `tasks.check_inputs`.
    pub check_inputs: CheckInputs,
}

/// The requirements of `zkpnet dev`.
impl Default for Requirements {
    fn default() -> Self {
        Self {
            key_origin_min: KeyOrigin::Dev,
            built_in_dev_keys: true,
            allow_bn254: true,
            check_inputs: CheckInputs::Auto,
        }
    }
}

impl Requirements {
    /// The owner's choice for a circuit, or else `tasks.check_inputs`.
    pub(crate) fn check_inputs(self, ledger: &Ledger, circuit: &CircuitId) -> CheckInputs {
        ledger.check_inputs(circuit).unwrap_or(self.check_inputs)
    }

    /// Whether `keys.require` allows the key. `None` stands for one that the leader would make.
    pub(crate) fn accepts(self, key: Option<&Circuit>) -> bool {
        self.key_origin_min.is_met_by(key.map(|key| &*key.key_origin))
    }
}

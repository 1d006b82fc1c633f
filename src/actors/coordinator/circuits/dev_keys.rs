//! Decides whether a circuit without a `.zkey` may get a development key. Whoever controls the
//! machine that makes such a key can forge proofs, so no circuit gets one by accident.

use super::adding::files_of;
use super::built_ins::built_in_with;
use super::{AddOptions, CircuitError, CircuitService, NewCircuit};
use zkpnet_proof::KeyOrigin;

impl CircuitService {
    /// Refuses an addition that would make a key unasked, or keep one that it should replace.
    pub(super) fn require_wanted_key(
        &self,
        new: &NewCircuit,
        options: &AddOptions,
    ) -> Result<(), CircuitError> {
        let is_asked = self.requirements.built_in_dev_keys && built_in_with(&new.id).is_some();
        if new.zkey.is_some() || is_asked {
            return Ok(());
        }
        let name = new.id.name();
        let known = self.added(&new.id);
        let has_files = known.as_ref().is_some_and(|known| files_of(&known.circuit) == *new);
        let origin = known.and_then(|known| known.key).map(|key| key.key_origin);
        let better = origin.filter(|origin| &**origin != KeyOrigin::Dev.as_str());
        match better {
            // The ledger would take this for a repetition, and keep the key.
            Some(origin) if has_files && (options.replace || options.dev_key) => {
                Err(CircuitError::Conflict(format!(
                    "{name} has these files already, with a key of the origin `{origin}`; give a \
                     .zkey, or for a development key, use another tag or remove the circuit first"
                )))
            }
            Some(origin) if options.replace && !options.dev_key => {
                Err(CircuitError::Conflict(format!(
                    "there is no .zkey, and {name} has a key of the origin `{origin}`; give a \
                     .zkey, or replace that key by a development key with `--dev-key` (`dev_key`)"
                )))
            }
            _ if options.dev_key || self.is_for_development => Ok(()),
            // A repetition makes no key.
            _ if has_files && !(options.replace && options.inputs.is_some()) => Ok(()),
            _ => Err(CircuitError::Invalid {
                field: "zkey",
                reason: "is missing; `--dev-key` (`dev_key`) asks for a development key instead, \
                         with which anyone who controls the machine that makes it can forge proofs"
                    .to_owned(),
            }),
        }
    }
}

//! Finds the public inputs in a client's JSON, without the witness generator.

use serde::{Deserialize, Serialize};

use crate::{Curve, InputError, InputTable, Schema};

/// Up to this many names, the private inputs are kept too. Each takes at most 16 bytes.
const WHOLE_MAX: usize = 8192;
/// Up to circom 2.0.3, a table has this many names, and those of empty inputs seem to have values.
const EMPTY_NAMES_MAX: usize = 256;

/// The positions of a circuit's public inputs. It binds a proof to the inputs of its task.
///
/// The ledger stores this type, so its fields and their types are a format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputLayout {
    outputs: u32,
    public_inputs: u32,
    table: InputTable,
}

impl InputLayout {
    /// The layout of a circuit with this many public signals, in which the signals of the table's
    /// public inputs are their wires. There is none if these signals do not end where an input
    /// ends, or if the table is not one that circom makes.
    #[must_use]
    pub fn new(table: &InputTable, public_signals: u32) -> Option<Self> {
        let cover = table.cover()?;
        let outputs = cover.first().map_or(public_signals, |first| first.start - 1);
        let public_inputs = public_signals.checked_sub(outputs)?;
        if public_inputs > 0 && !cover.iter().any(|slot| slot.end() - 1 == public_signals) {
            return None;
        }
        let public = table.up_to(public_signals);
        // A value has at most two names: that of its field, and that of its bus.
        if public.slots().len() > 2 * public_inputs as usize + EMPTY_NAMES_MAX {
            return None;
        }
        let table = if table.slots().len() <= WHOLE_MAX { table.clone() } else { public };
        Some(Self { outputs, public_inputs, table })
    }

    /// How many public signals come before the public inputs.
    #[must_use]
    pub const fn outputs(&self) -> u32 {
        self.outputs
    }

    /// All public inputs in the order of their wires, little-endian. `schema` improves the
    /// messages, and names the fields of buses.
    ///
    /// # Errors
    /// Fails if the generator would refuse the form of the inputs. If the circuit has thousands of
    /// private names, only the number and the form of their values are checked.
    pub fn public_inputs(
        &self,
        json: &str,
        schema: Option<&Schema>,
        curve: Curve,
    ) -> Result<Vec<[u8; 32]>, InputError> {
        let given = self.table.given(json, schema, curve)?;
        let public = given.range(..=self.outputs.saturating_add(self.public_inputs));
        let values: Vec<_> = public.flat_map(|(_, (_, values))| values.iter().copied()).collect();
        let given = values.len();
        let expected = self.public_inputs as usize;
        if given == expected {
            Ok(values)
        } else {
            Err(InputError::PublicCount { given, expected })
        }
    }
}

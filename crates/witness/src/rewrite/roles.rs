//! Tells circom's runtime from the circuit's own functions.

use wasmparser::Operator;

use super::parts::Parts;
use super::patterns::{Frame, read_load_into_local};
use super::regions::Regions;
use super::slots::{COUNT, Slot};

/// The runtime follows the field functions. It needs no guards, because it computes no address from
/// a value.
#[derive(Clone, Copy)]
pub(crate) struct Roles {
    pub(crate) first_of_circuit: u32,
    /// The function to which `log` passes an element.
    pub(crate) log: Option<u32>,
    /// The set of the slots that the runtime calls.
    pub(super) called: u128,
}

impl Roles {
    /// `None` if the runtime calls an operator, or an inner field function.
    pub(crate) fn from_parts(parts: &Parts<'_>, regions: Regions) -> Option<Self> {
        let mut index = parts.imports + COUNT;
        let mut log = None;
        let mut called = 0;
        for body in parts.bodies.get(COUNT as usize..)? {
            // The circuit begins with a function, or with the creation of a component.
            let mut operators = body.get_operators_reader().ok()?;
            if Frame::read(&mut operators).is_some()
                || read_load_into_local(&mut operators.clone())
                    .is_some_and(|load| load.0 == regions.components)
            {
                break;
            }
            for operator in operators {
                let Operator::Call { function_index } = operator.ok()? else { continue };
                let position @ ..COUNT = function_index.wrapping_sub(parts.imports) else {
                    continue;
                };
                let slot = Slot::called_at(position).filter(|slot| slot.operands().is_none())?;
                if slot == Slot::ToLongNormal && Some(index) != parts.get_witness {
                    log = Some(index);
                }
                called |= slot.bit();
            }
            index += 1;
        }
        Some(Self { first_of_circuit: index, log, called })
    }
}

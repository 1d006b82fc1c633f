//! Finds the regions of a generator's memory.

use super::parts::Parts;
use super::patterns::{ELEMENT_BYTES, STACK_POINTER, read_load_into_local};
use super::wires::Wires;

/// The address at which each region begins.
#[derive(Clone, Copy, Default)]
pub(crate) struct Regions {
    pub(crate) signals: u32,
    pub(crate) components: u32,
    pub(crate) constants: u32,
    pub(crate) stack: u32,
}

impl Regions {
    /// `None` unless the module has circom's layout.
    pub(super) fn from_parts(parts: &Parts<'_>) -> Option<Self> {
        // The last two functions create and run a component. The region's first word points to its
        // free space.
        let [create, _] = parts.bodies.last_chunk()?;
        let (components, _) = read_load_into_local(&mut create.get_operators_reader().ok()?)?;
        let signals = Wires::from_parts(parts)?.signals;
        let (constants, table) = parts.constants();
        let stack = parts.word_at(STACK_POINTER)?;
        let fits = components.checked_sub(signals)?.is_multiple_of(ELEMENT_BYTES)
            && constants.checked_sub(components)? >= 4
            && stack.checked_sub(constants)? as usize == table.len();
        fits.then_some(Self { signals, components, constants, stack })
    }

    pub(crate) fn signal_count(self) -> u32 {
        (self.components - self.signals) / ELEMENT_BYTES
    }
}

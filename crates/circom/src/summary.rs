//! Keeps a schema small, however many private inputs a circuit has.
//!
//! Each field of a bus has a name of its own. If there are too many names, each private bus becomes
//! one flat array, such as `track.*`. If that is not enough, the last inputs become the array `*`.
//! The witness generator still knows all names.

use crate::json::name_hash;
use crate::{InputSlot, Schema, Signal};

/// The names of inputs beyond which private ones are summarised.
const NAMES_MAX: usize = 4096;
/// The size of a schema. It is stored for each circuit, and sent in responses.
const BYTES_MAX: usize = 396 << 10;

/// The end of the name of a summarised bus.
const FIELDS: &str = ".*";
/// The name of all inputs that are left out.
const REST: &str = "*";

impl Signal {
    /// The outermost bus or array of buses that has this signal.
    pub(crate) fn bus(&self) -> Option<&str> {
        self.name.split_once(['.', '[']).map(|(bus, _)| bus)
    }

    /// The name by which a witness generator knows these values.
    pub(crate) fn input_name(&self) -> &str {
        self.name.trim_suffix(FIELDS)
    }

    /// Whether this stands for the last private inputs, whose names are left out.
    #[must_use]
    pub fn is_rest(&self) -> bool {
        self.name == REST
    }

    /// At least the size in bincode, with integers of variable length.
    fn bytes(&self) -> usize {
        self.name.len() + 5 * self.dimensions.len() + 5
    }
}

impl Schema {
    /// A schema of bounded size. `None` if the public names alone are too many.
    pub fn summarised(
        mut outputs: impl Iterator<Item = Signal>,
        mut inputs: impl Iterator<Item = Signal>,
    ) -> Option<Self> {
        let mut summary = Summary::default();
        let has_capacity = outputs.all(|output| summary.add(output, true))
            && inputs.all(|input| summary.add(input, false));
        has_capacity.then_some(summary.schema)
    }

    /// Each input with the slot that it has in the circuit's witness generator.
    pub fn input_slots(&self) -> impl Iterator<Item = (&Signal, InputSlot)> {
        let size = |signal: &Signal| u32::try_from(signal.size()).unwrap_or(u32::MAX);
        let mut start = self.outputs.iter().map(size).fold(1, u32::saturating_add);
        self.inputs.iter().map(move |signal| {
            let hash = name_hash(signal.input_name().as_bytes());
            let slot = InputSlot { hash, start, size: size(signal) };
            start = slot.end();
            (signal, slot)
        })
    }
}

/// Builds a schema from outputs, public inputs and private inputs, in this order.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) schema: Schema,
    bytes: usize,
    joins_buses: bool,
}

impl Summary {
    /// Returns whether there was room. There always is for private inputs.
    pub(crate) fn add(&mut self, signal: Signal, is_output: bool) -> bool {
        if !signal.public {
            self.add_private(signal);
            return true;
        }
        self.bytes += signal.bytes();
        if is_output { &mut self.schema.outputs } else { &mut self.schema.inputs }.push(signal);
        self.bytes <= BYTES_MAX
    }

    fn add_private(&mut self, mut signal: Signal) {
        let size = u32::try_from(signal.size()).unwrap_or(u32::MAX);
        let flat = |name| Signal { name, dimensions: vec![size], public: false };
        if let Some(bus) = signal.bus().filter(|_| self.joins_buses) {
            signal = flat(format!("{bus}{FIELDS}"));
        }
        let inputs = &mut self.schema.inputs;
        let continues = |last: &&mut Signal| {
            self.joins_buses && (last.is_rest() || last.name == signal.name && last.bus().is_some())
        };
        if let Some([length]) =
            inputs.last_mut().filter(continues).map(|signal| &mut *signal.dimensions)
        {
            *length = length.saturating_add(size);
        } else if inputs.len() < NAMES_MAX && self.bytes + signal.bytes() <= BYTES_MAX {
            self.bytes += signal.bytes();
            inputs.push(signal);
        } else if self.joins_buses {
            inputs.push(flat(REST.into()));
        } else {
            self.joins_buses = true;
            let private = inputs.split_off(inputs.partition_point(|input| input.public));
            self.bytes -= private.iter().map(Signal::bytes).sum::<usize>();
            private.into_iter().chain([signal]).for_each(|signal| self.add_private(signal));
        }
    }
}

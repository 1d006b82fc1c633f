//! One run of a witness generator, by circom's calling protocol, in any engine.
//!
//! The host and the module exchange field elements through 32 bytes in the module's memory. The
//! least significant byte is the first. Inputs are named by a hash.

use std::collections::HashMap;

use zeroize::Zeroizing;
use zkpnet_circom::{Curve, InputTable, Inputs, name_hash};

use crate::GeneratorError;
use crate::engine::{Export, Halt, Instance, Module, outside_of_memory};
use crate::rewrite::{ELEMENT_BYTES, STACK_POINTER, Wires};

/// The words of a field element.
const WORDS: u32 = 8;

/// A trap other than a division by zero.
#[derive(Clone, Copy)]
pub(crate) enum Fault {
    /// An access to the first element after the memory, when the stack had so many bytes left.
    AtEnd {
        stack_left: usize,
    },
    Elsewhere,
}

/// An instance of a module.
pub(crate) struct Sandbox<'a> {
    module: &'a dyn Module,
    pub(crate) instance: &'a mut dyn Instance,
    wires: Option<Wires>,
    pub(crate) fault: Option<Fault>,
}

impl<'a> Sandbox<'a> {
    pub(crate) fn new(
        module: &'a dyn Module,
        instance: &'a mut dyn Instance,
        wires: Option<Wires>,
    ) -> Self {
        Self { module, instance, wires, fault: None }
    }

    pub(crate) const fn is_rewritten(&self) -> bool {
        self.wires.is_some()
    }

    #[inline]
    fn call(&mut self, function: Export, arguments: [u32; 3]) -> Result<u32, GeneratorError> {
        self.instance.call(function, arguments).map_err(|halt| self.halted(function, halt))
    }

    #[cold]
    fn halted(&mut self, function: Export, halt: Halt) -> GeneratorError {
        self.fault = match halt {
            Halt::Trap { address, .. } => {
                address.and_then(|address| self.fault_at_end(address)).or(Some(Fault::Elsewhere))
            }
            Halt::StackOverflow => Some(Fault::Elsewhere),
            _ => None,
        };
        // Apart from its stack, only values make circom's code trap while it computes.
        GeneratorError::FailedOnInputs(match (function, halt) {
            (Export::SetInput, Halt::DivisionByZero(_)) => "divides by zero".into(),
            (Export::SetInput, Halt::Trap { text, .. }) => {
                format!("ends with a {text}")
            }
            (_, halt) => return halt.into_error(),
        })
    }

    fn fault_at_end(&self, address: usize) -> Option<Fault> {
        let end = self.instance.memory_len();
        let stack_left = end.checked_sub(self.word(STACK_POINTER as usize)? as usize)?;
        (address.abs_diff(end) < ELEMENT_BYTES as usize).then_some(Fault::AtEnd { stack_left })
    }

    pub(crate) fn has(&self, function: Export) -> bool {
        self.module.has_export(function.name())
    }

    /// Calls a function without parameters.
    pub(crate) fn ask(&mut self, function: Export) -> Result<u32, GeneratorError> {
        self.call(function, [0; 3])
    }

    /// The curve, and the number of wires, which may not exceed `most`.
    pub(crate) fn describe(&mut self, most: u32) -> Result<(Curve, u32), GeneratorError> {
        let version = self.ask(Export::Version)?;
        if version != 2 {
            let reason = format!("it has version {version} of the interface");
            return Err(GeneratorError::NotCircom(reason));
        }
        let other_field = || {
            GeneratorError::Unsupported("its field is neither that of bn254 nor that of bls12-381")
        };
        if self.ask(Export::FieldWords)? != WORDS {
            return Err(other_field());
        }
        let shared = self.shared()?;
        self.ask(Export::Prime)?;
        let mut modulus = [0; 32];
        self.read(shared, &mut modulus)?;
        let curve = Curve::with_scalar_modulus(&modulus).ok_or_else(other_field)?;
        let wires = self.ask(Export::WitnessSize)?;
        if wires > most {
            let reason = format!("its witness has {wires} wires, and {most} are allowed");
            return Err(GeneratorError::Limit(reason));
        }
        let optional =
            [Export::InputSize, Export::MessageChar].into_iter().filter(|export| self.has(*export));
        let mut needed =
            [Export::Init, Export::SetInput, Export::Witness].into_iter().chain(optional);
        match needed.find(|export| !self.instance.can_call(*export)) {
            Some(function) => Err(Halt::NoFunction(function.name()).into_error()),
            None => Ok((curve, wires)),
        }
    }

    /// Prepares the module for its inputs. A circuit without inputs computes all signals now.
    pub(crate) fn init(&mut self) -> Result<(), GeneratorError> {
        self.instance.runtime().shared = self.shared()?;
        self.call(Export::Init, [0; 3]).map(drop)
    }

    /// The number of values of the input with this hash.
    pub(crate) fn input_size(&mut self, hash: u64) -> Result<u32, GeneratorError> {
        self.call(Export::InputSize, [(hash >> 32) as u32, hash as u32, 0])
    }

    /// Gives values to one input, each with its place. The module computes all signals when it has
    /// the last value of the last input.
    pub(crate) fn set_input(
        &mut self,
        hash: u64,
        values: impl Iterator<Item = (u32, impl AsRef<[u8]>)>,
    ) -> Result<(), GeneratorError> {
        let shared = self.instance.runtime().shared;
        for (location, value) in values {
            self.instance.write(shared, value.as_ref()).ok_or_else(outside_of_memory)?;
            self.call(Export::SetInput, [(hash >> 32) as u32, hash as u32, location])?;
        }
        Ok(())
    }

    /// Gives all inputs to the module, which has `expected` values. The module itself would compute
    /// nothing if one is missing, and old ones check no length. `order` has hashes of names.
    pub(crate) fn set(
        &mut self,
        inputs: &Inputs,
        order: &[u64],
        table: Option<&InputTable>,
        expected: u32,
    ) -> Result<(), GeneratorError> {
        let signals = || inputs.signals().filter(|(_, values)| !values.is_empty());
        let mut slots = Vec::new();
        let mut given = 0u32;
        for (name, values) in signals() {
            let hash = name_hash(name.as_bytes());
            let slot = table.and_then(|table| table.find(hash));
            let size = match table {
                Some(_) => slot.map_or(0, |slot| slot.size),
                None => self.input_size(hash)?,
            };
            if size as usize != values.len() {
                return Err(match size {
                    0 => GeneratorError::UnknownInput(name.into()),
                    _ => GeneratorError::WrongLength { name: name.into(), given: values.len() },
                });
            }
            slots.extend(slot);
            given = given.saturating_add(size);
        }
        slots.sort_by_key(|slot| slot.start);
        for pair in slots.windows(2) {
            given = given.saturating_sub(pair[0].end().saturating_sub(pair[1].start));
        }
        if given < expected {
            return Err(GeneratorError::MissingInputs { given, expected });
        }
        let positions: HashMap<u64, usize> = order.iter().copied().zip(0..).collect();
        let mut signals: Vec<_> = signals().collect();
        signals.sort_by_cached_key(|(name, _)| positions.get(&name_hash(name.as_bytes())));
        self.init()?;
        for (name, values) in signals {
            self.set_input(name_hash(name.as_bytes()), (0..).zip(values))
                .map_err(|error| with_input_name(error, name, values.len()))?;
        }
        Ok(())
    }

    /// Reads the values of the first wires.
    pub(crate) fn values(&mut self, wires: u32) -> Result<Vec<[u8; 32]>, GeneratorError> {
        let shared = self.shared()?;
        let mut values = Zeroizing::new(Vec::new());
        values
            .try_reserve_exact(wires as usize)
            .map_err(|_| GeneratorError::System("it has no memory for the witness".into()))?;
        values.resize(wires as usize, [0; 32]);
        let is_read = self.instance.read_wires(shared, &mut values);
        if is_read.map_err(|halt| self.halted(Export::Witness, halt))? {
            return Ok(std::mem::take(&mut *values));
        }
        let mut memory = self.instance.mapped_memory();
        for (wire, value) in (0..).zip(values.iter_mut()) {
            if self.wires.and_then(|known| known.read(memory, wire, value)).is_none() {
                self.call(Export::Witness, [wire, 0, 0])?;
                self.read(shared, value)?;
                memory = self.instance.mapped_memory();
            }
        }
        Ok(std::mem::take(&mut *values))
    }

    /// Copies a part of the memory that holds no secret.
    pub(crate) fn bytes(&self, address: usize, len: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; len];
        self.instance.read(address, &mut bytes).map(|()| bytes)
    }

    pub(crate) fn word(&self, address: usize) -> Option<u32> {
        self.bytes(address, 4)?.try_into().ok().map(u32::from_le_bytes)
    }

    /// The address of the 32 bytes for field elements.
    pub(crate) fn shared(&mut self) -> Result<usize, GeneratorError> {
        Ok(self.ask(Export::SharedMemory)? as usize)
    }

    fn read(&self, address: usize, value: &mut [u8; 32]) -> Result<(), GeneratorError> {
        self.instance.read(address, value).ok_or_else(outside_of_memory)
    }
}

/// The same error with the name of the input that the module was given.
fn with_input_name(error: GeneratorError, name: &str, given: usize) -> GeneratorError {
    match error {
        GeneratorError::UnknownInput(_) => GeneratorError::UnknownInput(name.into()),
        GeneratorError::WrongLength { .. } => {
            GeneratorError::WrongLength { name: name.into(), given }
        }
        other => other,
    }
}

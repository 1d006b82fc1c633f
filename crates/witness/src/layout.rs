//! Finds the wires of a generator's public inputs, and compares them with a `.sym` file.
//!
//! A module stores each input at once, and computes nothing until it has the last one. So each
//! value but one gets a marker, and the public wires show where the markers went.

use zkpnet_circom::{InputLayout, InputSlot, InputTable, Inputs, Schema, Signal, name_hash};

use crate::{Generator, GeneratorError, table};

/// What follows the number of the signal in a marker.
const MARK: &[u8] = b"marker";

impl Generator {
    /// The positions of the public inputs, for a circuit with this many public signals.
    ///
    /// The inputs of `schema` must have the generator's names, sizes and order. The generator knows
    /// neither the names of outputs nor the dimensions of arrays, so these are not compared.
    ///
    /// # Errors
    /// Fails if the schema is of another circuit, or if the positions cannot be found.
    pub fn layout(
        &self,
        public_signals: u32,
        schema: Option<&Schema>,
    ) -> Result<InputLayout, GeneratorError> {
        self.layout_with(public_signals, None, schema)
    }

    /// As [`Self::layout`]. A graph cannot always tell the number of outputs, so it takes that from
    /// `outputs` or `schema`.
    pub fn layout_with(
        &self,
        public_signals: u32,
        outputs: Option<u32>,
        schema: Option<&Schema>,
    ) -> Result<InputLayout, GeneratorError> {
        let other_circuit = || {
            GeneratorError::NoLayout(format!(
                "its outputs and first inputs are not {public_signals} public signals, so it may be \
                 of another circuit than the key or the constraints"
            ))
        };
        if public_signals >= self.wires {
            return Err(other_circuit());
        }
        let table = match (self.graph(), &self.table) {
            (Some(graph), _) => {
                let has_no_public_input = |schema: &Schema| !schema.inputs.iter().any(|s| s.public);
                let all = schema.is_some_and(has_no_public_input).then_some(public_signals);
                &graph.signals(public_signals, outputs.or(all)).ok_or_else(other_circuit)?
            }
            (None, Some(table)) => table,
            (None, None) => &self.table_by_markers(public_signals, schema)?,
        };
        let layout = InputLayout::new(table, public_signals).ok_or_else(other_circuit)?;
        // A single value cannot be set without running the circuit. Then the table is trusted.
        if self.values > 1 && !self.is_graph() {
            let expected =
                (0..=public_signals).map(|signal| (signal > layout.outputs()).then_some(signal));
            if !self.signals_of_wires(table, public_signals)?.into_iter().eq(expected) {
                return Err(no_layout("its inputs are on other wires than circom puts them"));
            }
        }
        if let Some(schema) = schema {
            compare(schema, table, layout.outputs(), public_signals)
                .map_err(GeneratorError::OtherSymbols)?;
        }
        Ok(layout)
    }

    /// For each of the first wires, the place of the value that it shows among all values of
    /// `inputs`, which [`Self::inputs_of`] has read. circom's optimiser leaves some private inputs
    /// without a wire.
    ///
    /// # Errors
    /// Fails if the module does not work, or does not show the positions.
    pub fn inputs_on_wires(
        &self,
        inputs: &Inputs,
        public_signals: u32,
    ) -> Result<Vec<Option<u32>>, GeneratorError> {
        if let Some(graph) = self.graph() {
            return Ok(graph.shown.iter().map(|value| value.checked_sub(1)).collect());
        }
        let mut next = 1;
        let slot = |(name, values): (&str, &[[u8; 32]])| {
            let size = values.len() as u32;
            let slot = InputSlot { hash: name_hash(name.as_bytes()), start: next, size };
            next = slot.end();
            slot
        };
        let table = InputTable::new(inputs.signals().map(slot).collect(), self.values);
        // The private inputs follow the public signals directly.
        let last = public_signals.saturating_add(self.values).min(self.wires.saturating_sub(1));
        let signals = self.signals_of_wires(&table, last)?;
        Ok(signals.into_iter().map(|signal| signal?.checked_sub(1)).collect())
    }

    /// The names that a graph has for its inputs. It has none for outputs, so those are numbered.
    #[must_use]
    pub fn schema(&self, layout: &InputLayout, public_signals: u32) -> Option<Schema> {
        let output = |number: u32| Signal {
            name: format!("signal_{number}"),
            dimensions: Vec::new(),
            public: true,
        };
        let inputs = self.graph()?.names.input_slots().map(|(input, slot)| Signal {
            public: layout.outputs().saturating_add(slot.start) <= public_signals,
            ..input.clone()
        });
        Schema::summarised((0..layout.outputs()).map(output), inputs)
    }

    /// The table of a module that keeps none. Private inputs get the signals after the public ones.
    fn table_by_markers(
        &self,
        public_signals: u32,
        schema: Option<&Schema>,
    ) -> Result<InputTable, GeneratorError> {
        let asked = self.run(|sandbox| {
            let hashes = schema.map(|schema| table::hashes(schema).collect());
            let hashes = hashes.unwrap_or_else(|| table::hashes_of_words(sandbox));
            table::ask(sandbox, hashes, self.values)
        })?;
        if let Some(schema) = schema {
            compare_sizes(schema, &asked).map_err(GeneratorError::OtherSymbols)?;
        }
        let slots = asked.cover().filter(|_| self.values > 1 || public_signals == 0);
        let mut slots =
            slots.ok_or_else(|| no_layout("it does not have circom's table of inputs"))?;
        let signals = self.signals_of_wires(&asked, public_signals)?;
        let mut next_private = public_signals + 1;
        for slot in &mut slots {
            match signals.iter().position(|signal| *signal == Some(slot.start)) {
                Some(wire) => slot.start = wire as u32,
                None => {
                    slot.start = next_private;
                    next_private = slot.end();
                }
            }
        }
        Ok(InputTable::new(slots, self.values))
    }

    /// For each wire up to `last_wire`, the input signal that it shows.
    fn signals_of_wires(
        &self,
        table: &InputTable,
        last_wire: u32,
    ) -> Result<Vec<Option<u32>>, GeneratorError> {
        let cover = table.cover().unwrap_or_default();
        let mut signals = vec![None; last_wire as usize + 1];
        let (Some(first), Some(last)) = (cover.first(), cover.last()) else { return Ok(signals) };
        for held_back in [first.start, last.end() - 1] {
            let wires = self.run(|sandbox| {
                sandbox.init()?;
                for slot in &cover {
                    let set = (slot.start..slot.end()).filter(|signal| *signal != held_back);
                    sandbox.set_input(
                        slot.hash,
                        set.map(|index| (index - slot.start, marker(index))),
                    )?;
                }
                sandbox.values(last_wire + 1)
            });
            let wires = wires.map_err(|error| match error.is_of_inputs() {
                true => no_layout("it fails before it has all inputs"),
                false => error,
            })?;
            for (signal, [a, b, c, d, rest @ ..]) in signals.iter_mut().zip(wires) {
                if rest.starts_with(MARK) {
                    *signal = Some(u32::from_le_bytes([a, b, c, d]));
                }
            }
        }
        Ok(signals)
    }
}

fn no_layout(reason: &str) -> GeneratorError {
    GeneratorError::NoLayout(reason.into())
}

fn marker(signal: u32) -> [u8; 32] {
    let mut value = [0; 32];
    value[..4].copy_from_slice(&signal.to_le_bytes());
    value[4..4 + MARK.len()].copy_from_slice(MARK);
    value
}

/// The inputs that have names and values.
fn named(schema: &Schema) -> impl Iterator<Item = (&str, bool, InputSlot)> {
    let inputs = schema.input_slots().filter(|(signal, slot)| !signal.is_rest() && slot.size > 0);
    inputs.map(|(signal, slot)| (signal.name.as_str(), signal.public, slot))
}

fn compare_sizes(schema: &Schema, table: &InputTable) -> Result<(), String> {
    for (name, _, InputSlot { hash, size, .. }) in named(schema) {
        let own = table.find(hash).ok_or_else(|| format!("the generator has no input `{name}`"))?;
        if own.size != size {
            return Err(format!("`{name}` has {size} values, and {} in the generator", own.size));
        }
    }
    let values: u64 = schema.input_slots().map(|(_, slot)| u64::from(slot.size)).sum();
    match table.values() {
        own if u64::from(own) == values => Ok(()),
        own => Err(format!("it has {values} input values, and the generator has {own}")),
    }
}

fn compare(schema: &Schema, table: &InputTable, outputs: u32, public: u32) -> Result<(), String> {
    compare_sizes(schema, table)?;
    let named_outputs =
        schema.outputs.iter().map(|output| output.size()).fold(0, usize::saturating_add);
    if named_outputs != outputs as usize {
        return Err(format!(
            "it has {named_outputs} output values, and the generator has {outputs}"
        ));
    }
    for (name, is_public, slot) in named(schema) {
        let start = table.find(slot.hash).map_or(0, |own| own.start);
        if is_public != (start <= public) {
            let [said, is] = if is_public { ["public", "private"] } else { ["private", "public"] };
            return Err(format!("it has `{name}` as a {said} input, which is {is}"));
        }
        if start != slot.start {
            return Err(format!("the generator has the input `{name}` at another position"));
        }
    }
    Ok(())
}

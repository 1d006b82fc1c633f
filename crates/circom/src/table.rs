//! Which inputs a circuit has, and the one reader of a client's values for them.
//!
//! A witness generator knows an input by the hash of its name. A bus is there twice: as a whole,
//! and field by field. The generator does not notice if a value is set twice and another one never,
//! so the reader does.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::inner_buses::{Field, InnerBuses};
use crate::inputs::{Values, printable, quoted};
use crate::json::{self, Entry, name_hash};
use crate::numbers::{self, ParseError};
use crate::{Curve, InputError, Inputs, Schema, Signal};

/// Where the values of one name are. The ledger stores this type, so its fields are a format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::exhaustive_structs)]
pub struct InputSlot {
    /// The [`name_hash`] of the name.
    pub hash: u64,
    /// The signal of the first value. For public inputs, this is also the wire.
    pub start: u32,
    /// The number of values.
    pub size: u32,
}

impl InputSlot {
    /// The signal after the last value.
    #[must_use]
    pub const fn end(&self) -> u32 {
        self.start.saturating_add(self.size)
    }
}

/// The inputs of a circuit, by the hashes of their names. This is part of the stored
/// [`InputLayout`](crate::InputLayout).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputTable {
    /// Sorted by hash.
    slots: Vec<InputSlot>,
    /// The number of all input values.
    values: u32,
    /// Whether the circuit has no other names.
    is_whole: bool,
}

/// The memory for names that no table limits.
const NAME_BYTES_MAX: usize = 16 << 20;

/// A name of a circuit has fewer levels of buses and arrays.
const HOLDERS_MAX: usize = 64;

/// The values that a client gave, by their first signal.
pub(crate) type Given = BTreeMap<u32, (String, Values)>;

impl InputTable {
    /// A table with all names of a circuit that has this many input values. Inputs without values
    /// are left out.
    #[must_use]
    pub fn new(mut slots: Vec<InputSlot>, values: u32) -> Self {
        slots.retain(|slot| slot.size > 0);
        slots.sort_by_key(|slot| slot.hash);
        slots.dedup_by_key(|slot| slot.hash);
        Self { slots, values, is_whole: true }
    }

    /// The table that circom makes for these inputs.
    pub(crate) fn from_schema(schema: &Schema) -> Self {
        let mut slots: Vec<InputSlot> = schema.input_slots().map(|(_, slot)| slot).collect();
        let values = slots.iter().fold(0, |sum: u32, slot| sum.saturating_add(slot.size));
        let mut buses: Vec<InputSlot> = Vec::new();
        for (signal, field) in schema.input_slots() {
            let Some(hash) = signal.bus().map(|bus| name_hash(bus.as_bytes())) else { continue };
            match buses.last_mut().filter(|bus| bus.hash == hash && bus.end() == field.start) {
                Some(bus) => bus.size = bus.size.saturating_add(field.size),
                None => buses.push(InputSlot { hash, ..field }),
            }
        }
        slots.append(&mut buses);
        Self::new(slots, values)
    }

    /// The same table without the names of signals after `last`.
    pub(crate) fn up_to(&self, last: u32) -> Self {
        let slots: Vec<_> = self.slots.iter().copied().filter(|slot| slot.start <= last).collect();
        let is_whole = self.is_whole && slots.len() == self.slots.len();
        Self { slots, values: self.values, is_whole }
    }

    /// All names.
    #[must_use]
    pub fn slots(&self) -> &[InputSlot] {
        &self.slots
    }

    /// The number of all input values.
    #[must_use]
    pub const fn values(&self) -> u32 {
        self.values
    }

    /// The input with this hash.
    #[must_use]
    pub fn find(&self, hash: u64) -> Option<InputSlot> {
        let index = self.slots.binary_search_by_key(&hash, |slot| slot.hash).ok()?;
        Some(self.slots[index])
    }

    /// Names that have each input value once, in the order of the signals. Buses are taken as a
    /// whole. There are none if the table has gaps, or names outside of the inputs.
    #[must_use]
    pub fn cover(&self) -> Option<Vec<InputSlot>> {
        let mut slots = self.slots.clone();
        slots.sort_by_key(|slot| (slot.start, u32::MAX - slot.size));
        let mut cover: Vec<InputSlot> = Vec::new();
        for slot in slots {
            match cover.last() {
                Some(last) if slot.end() <= last.end() => {}
                Some(last) if slot.start != last.end() => return None,
                _ => cover.push(slot),
            }
        }
        let values: u64 = cover.iter().map(|slot| u64::from(slot.size)).sum();
        let fits = cover.iter().all(|slot| slot.start > 0 && slot.end() < u32::MAX);
        (fits && values == u64::from(self.values)).then_some(cover)
    }

    /// The hashes of the names in a client's JSON.
    ///
    /// # Errors
    /// Fails if the text is no JSON object.
    pub fn hashes_in(json: &str) -> Result<Vec<u64>, InputError> {
        let mut hashes = Vec::new();
        json::entries(json, |entry| {
            hashes.push(entry.hash);
            Ok(())
        })?;
        Ok(hashes)
    }

    /// As [`Self::hashes_in`], and adds the inputs that hold these names. One of them may be a
    /// number that the client has written as an object.
    ///
    /// # Errors
    /// Fails if the text is no JSON object.
    pub fn hashes_with_outer_in(json: &str) -> Result<Vec<u64>, InputError> {
        let mut hashes = Vec::new();
        json::entries(json, |entry| {
            hashes.push(entry.hash);
            hashes.extend(outer_hash(entry.name));
            Ok(())
        })?;
        Ok(hashes)
    }

    /// Reads a client's JSON, in the forms that [`Inputs::parse`] lists. The result has the names
    /// that the client used. `schema` improves the messages, and names the fields of buses.
    ///
    /// # Errors
    /// Fails unless each input value is given exactly once.
    pub fn read(
        &self,
        json: &str,
        schema: Option<&Schema>,
        curve: Curve,
    ) -> Result<Inputs, InputError> {
        Ok(Inputs::new(curve, self.given(json, schema, curve)?.into_values().collect()))
    }

    pub(crate) fn given(
        &self,
        json: &str,
        schema: Option<&Schema>,
        curve: Curve,
    ) -> Result<Given, InputError> {
        let mut given = Given::new();
        let mut count = 0;
        let mut first_empty = None;
        let mut buses = InnerBuses::new(self, schema);
        json::entries(json, |entry| {
            count += entry.count;
            if let Some(index) = entry.object {
                return Err(self.object_among_values(&entry, index, schema));
            }
            let Some(slot) = self.find(entry.hash) else {
                // Inputs of length 0 are in no table. snarkjs takes `[]` under any name.
                if entry.count == 0 || !self.is_whole && self.outer_input(entry.name).is_none() {
                    return read_values(&entry, schema, curve).map(drop);
                }
                let fields = buses.fields(entry.name, entry.count);
                let fields = fields.ok_or_else(|| self.unknown(&entry, &buses, schema))?;
                return distribute(&read_values(&entry, schema, curve)?, fields, &mut given);
            };
            let wrong_length = || InputError::WrongLength {
                name: printable(entry.name),
                given: entry.count,
                expected: slot.size as usize,
            };
            if entry.count == 0 {
                // Up to circom 2.0.3, an input of length 0 looks like the input after it.
                first_empty.get_or_insert_with(wrong_length);
            } else if overlaps(&given, slot) {
                return Err(InputError::Twice(printable(entry.name)));
            } else if entry.count != slot.size as usize {
                return Err(wrong_length());
            } else {
                given.insert(slot.start, (entry.name.into(), read_values(&entry, schema, curve)?));
            }
            Ok(())
        })?;
        if count == self.values as usize && self.is_whole {
            return Ok(given);
        }
        let missing = schema.and_then(|schema| self.missing(&given, schema));
        if count == self.values as usize && missing.is_none() {
            return Ok(given);
        }
        let count = InputError::Count { given: count, expected: self.values as usize };
        Err(first_empty.or(missing).unwrap_or(count))
    }

    /// The input that holds a name such as `line.from.x`.
    fn outer_input(&self, name: &str) -> Option<InputSlot> {
        self.find(outer_hash(name)?)
    }

    /// Whether the circuit has numbers of this name, and no bus. Of buses, only whole inputs are in
    /// a table.
    fn has_numbers(&self, name: &str) -> bool {
        self.find(name_hash(name.as_bytes())).is_some_and(|own| {
            let is_field = |slot: &InputSlot| {
                slot.hash != own.hash && (own.start..own.end()).contains(&slot.start)
            };
            name.contains('.') || !self.slots.iter().any(is_field)
        })
    }

    /// The part of a name that the circuit has as numbers, although a field follows it.
    fn number_with_field<'a>(&self, name: &'a str) -> Option<&'a str> {
        let ends = name[..=name.rfind('.')?].match_indices(['.', '[']).take(HOLDERS_MAX);
        ends.map(|(end, _)| &name[..end]).find(|holder| self.has_numbers(holder))
    }

    fn object_among_values(
        &self,
        entry: &Entry<'_>,
        index: usize,
        schema: Option<&Schema>,
    ) -> InputError {
        if self.has_numbers(entry.name) {
            InputError::NotAnInteger(name_of_value(entry, index, schema))
        } else if let Some(holder) = self.number_with_field(entry.name) {
            InputError::NotAnInteger(printable(holder))
        } else if self.is_whole && self.find(entry.hash).or(self.outer_input(entry.name)).is_none()
        {
            InputError::unknown(entry.name, schema)
        } else {
            InputError::MixedForms(printable(entry.name))
        }
    }

    /// Explains a name that no input has. It may be a field of an object that stands for a number,
    /// as libraries for large numbers write them.
    fn unknown(
        &self,
        entry: &Entry<'_>,
        buses: &InnerBuses<'_>,
        schema: Option<&Schema>,
    ) -> InputError {
        let Entry { name, count: given, .. } = *entry;
        if let Some(holder) = self.number_with_field(name) {
            return InputError::NotAnInteger(printable(holder));
        }
        match buses.size(name) {
            Some(expected) => InputError::WrongLength { name: printable(name), given, expected },
            None if schema.is_none() && given > 1 && self.outer_input(name).is_some() => {
                InputError::UnknownInBus(quoted(name))
            }
            None => InputError::unknown(name, schema),
        }
    }

    /// Names an input that has no values.
    fn missing(&self, given: &Given, schema: &Schema) -> Option<InputError> {
        let is_missing = |slot| self.find(slot).is_some_and(|slot| !overlaps(given, slot));
        let (signal, _) = schema.input_slots().find(|(_, slot)| is_missing(slot.hash))?;
        Some(InputError::missing(signal, schema))
    }
}

impl Inputs {
    /// Reads a client's JSON for a circuit whose inputs are unknown. Only the values are checked.
    pub fn parse_any(json: &str, curve: Curve) -> Result<Inputs, InputError> {
        let mut given = BTreeMap::new();
        let mut name_bytes = 0;
        json::entries(json, |entry| {
            // A field has the names of all its buses, so names can be far longer than the text.
            name_bytes += entry.name.len() + size_of::<(String, Values)>();
            if name_bytes > NAME_BYTES_MAX {
                return Err(InputError::TooManyNames);
            }
            match given.insert(entry.name.to_owned(), read_values(&entry, None, curve)?) {
                Some(_) => Err(InputError::Twice(printable(entry.name))),
                None => Ok(()),
            }
        })?;
        Ok(Inputs::new(curve, given.into_iter().filter(|(_, values)| !values.is_empty()).collect()))
    }
}

fn outer_hash(name: &str) -> Option<u64> {
    name.split_once(['.', '[']).map(|(outer, _)| name_hash(outer.as_bytes()))
}

/// Gives each field of a bus its part of the values.
fn distribute(
    values: &[[u8; 32]],
    fields: Vec<Field>,
    given: &mut Given,
) -> Result<(), InputError> {
    let mut rest = values;
    for Field { name, slot } in fields {
        if overlaps(given, slot) {
            return Err(InputError::Twice(printable(&name)));
        }
        let own;
        (own, rest) = rest.split_at(slot.size as usize);
        given.insert(slot.start, (name, Zeroizing::new(own.to_vec())));
    }
    Ok(())
}

fn name_of_value(entry: &Entry<'_>, index: usize, schema: Option<&Schema>) -> String {
    let is_named = |signal: &&Signal| signal.name == entry.name;
    let signal = schema.and_then(|schema| schema.inputs.iter().find(is_named));
    signal.and_then(|signal| signal.names().nth(index)).unwrap_or_else(|| match entry.count {
        1 => printable(entry.name),
        _ => format!("{}[{index}]", printable(entry.name)),
    })
}

fn overlaps(given: &Given, slot: InputSlot) -> bool {
    let before = given.range(..slot.end()).next_back();
    before.is_some_and(|(start, (_, values))| {
        (*start as usize).saturating_add(values.len()) > slot.start as usize
    })
}

fn read_values(
    entry: &Entry<'_>,
    schema: Option<&Schema>,
    curve: Curve,
) -> Result<Values, InputError> {
    let name = |index: usize| name_of_value(entry, index, schema);
    let mut values = Zeroizing::new(vec![[0; 32]; entry.count]);
    for (index, (value, text)) in values.iter_mut().zip(entry.values()).enumerate() {
        numbers::read(text, curve, value).map_err(|wrong| match wrong {
            ParseError::NotAnInteger => InputError::NotAnInteger(name(index)),
            ParseError::TooLarge => InputError::TooLarge { name: name(index), curve },
            ParseError::Rounded => InputError::Rounded(name(index)),
        })?;
    }
    Ok(values)
}

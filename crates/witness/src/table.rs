//! Finds out which inputs a module has.
//!
//! The interface cannot list them, and up to circom 2.0.3 it tells no sizes. But every circom 2
//! puts a hash table of the inputs 40 bytes after the place for field elements. After the table,
//! `init` writes the number of values that are still to be set.
//!
//! | circom | entries | an entry |
//! |---|---|---|
//! | to 2.0.3 | 256, in 5,120 bytes | hash (8 bytes), first signal (4) |
//! | from 2.0.4 | 256 or a higher power of two | hash (8 bytes), first signal (4), size (4) |
//!
//! Other compilers have the same interface without this table. Their modules are asked by name.

use std::collections::HashSet;

use zkpnet_circom::{InputSlot, InputTable, Schema, name_hash};

use crate::GeneratorError;
use crate::abi::Export;
use crate::sandbox::Sandbox;

const AFTER_SHARED: usize = 40;
const EARLY_BYTES: usize = 5120;
const EARLY_ENTRIES: usize = 256;
/// The exponents of the number of entries. The largest table fills a module of 32 MiB.
const EXPONENTS: std::ops::RangeInclusive<u32> = 8..=21;
/// How much memory is searched for names.
const SEARCHED: usize = 1 << 20;

/// The number of input values, and circom's table if the module has one.
pub(crate) fn read(sandbox: &mut Sandbox<'_>) -> Result<(u32, Option<InputTable>), GeneratorError> {
    let begin = sandbox.shared()?.saturating_add(AFTER_SHARED);
    let has_sizes = sandbox.has(Export::InputSize);
    let told = has_sizes || sandbox.has(Export::InputValues);
    let values = told.then(|| sandbox.ask(Export::InputValues)).transpose()?;
    if values == Some(0) {
        // `init` would compute the whole witness.
        return Ok((0, Some(InputTable::new(Vec::new(), 0))));
    }
    sandbox.init()?;
    let Some(values) = values.filter(|_| has_sizes) else {
        let table = early(sandbox, begin)
            .filter(|table| values.is_none_or(|count| count == table.values()));
        let table = table.ok_or_else(|| {
            let name = Export::InputSize.name();
            let reason = format!("it has neither circom's table of inputs nor `{name}`");
            GeneratorError::NotCircom(reason)
        })?;
        return Ok((table.values(), Some(table)));
    };
    let Some(table) = with_sizes(sandbox, begin, values) else { return Ok((values, None)) };
    for slot in table.slots() {
        if sandbox.input_size(slot.hash)? != slot.size {
            return Ok((values, None));
        }
    }
    Ok((values, Some(table)))
}

fn word(memory: &[u8], offset: usize) -> Option<u32> {
    memory.get(offset..)?.first_chunk().copied().map(u32::from_le_bytes)
}

/// The used entries of a table. Those without a size get 0.
fn slots(table: &[u8], entry: usize) -> Vec<InputSlot> {
    let slot = |entry: &[u8]| {
        let hash = u64::from_le_bytes(*entry.first_chunk()?);
        let start = word(entry, 8)?;
        (start > 0).then(|| InputSlot { hash, start, size: word(entry, 12).unwrap_or(0) })
    };
    table.chunks_exact(entry).filter_map(slot).collect()
}

fn with_sizes(sandbox: &Sandbox<'_>, begin: usize, values: u32) -> Option<InputTable> {
    let mut lengths = EXPONENTS.map(|exponent| 16usize << exponent);
    let length =
        lengths.find(|length| sandbox.word(begin.saturating_add(*length)) == Some(values))?;
    let table = InputTable::new(slots(&sandbox.bytes(begin, length)?, 16), values);
    table.cover().map(|_| table)
}

/// An input ends where the next one begins.
fn early(sandbox: &Sandbox<'_>, begin: usize) -> Option<InputTable> {
    let values = sandbox.word(begin.saturating_add(EARLY_BYTES))?;
    let mut slots = slots(&sandbox.bytes(begin, 12 * EARLY_ENTRIES)?, 12);
    let starts: Vec<u32> = slots.iter().map(|slot| slot.start).collect();
    let end = starts.iter().min().unwrap_or(&1).checked_add(values)?;
    for slot in &mut slots {
        let next = starts.iter().copied().filter(|start| *start > slot.start).fold(end, u32::min);
        slot.size = next.saturating_sub(slot.start);
    }
    let table = InputTable::new(slots, values);
    table.cover().map(|_| table)
}

/// A table of those names that a module knows. It tells no signals, so they count from 1 on.
pub(crate) fn ask(
    sandbox: &mut Sandbox<'_>,
    hashes: Vec<u64>,
    values: u32,
) -> Result<InputTable, GeneratorError> {
    let mut slots = Vec::new();
    let mut start = 1;
    let mut seen = HashSet::new();
    for hash in hashes.into_iter().filter(|hash| seen.insert(*hash)) {
        let slot = InputSlot { hash, start, size: sandbox.input_size(hash)? };
        start = slot.end();
        slots.push(slot);
    }
    Ok(InputTable::new(slots, values))
}

pub(crate) fn hashes(schema: &Schema) -> impl Iterator<Item = u64> {
    schema.input_slots().map(|(_, slot)| slot.hash)
}

/// The hashes of the words in a module's memory. Without a table, it may keep its names as text.
pub(crate) fn hashes_of_words(sandbox: &Sandbox<'_>) -> Vec<u64> {
    let memory = sandbox.bytes(0, sandbox.instance.memory_len().min(SEARCHED)).unwrap_or_default();
    let words = memory.split(|byte| !byte.is_ascii_graphic());
    words.filter(|word| !word.is_empty()).map(name_hash).collect()
}

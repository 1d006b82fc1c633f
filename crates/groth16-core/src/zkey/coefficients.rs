//! The matrices A and B as a `.zkey` lists them. It does not have C.

use std::collections::HashMap;
use std::io::{Read, Seek};

use zkpnet_circom::{FormatError, Matrix, Part, Term, Zkey, ZkeyHeader};

use crate::LoadError;
use crate::points::Element;
use crate::progress::Watch;
use crate::r1cs::Constraints;
use crate::r1cs::terms::Entry;

/// The matrix, the row, the wire and the value.
pub(crate) const ENTRY_BYTES: usize = 3 * 4 + 32;
/// Entries that are read from the file at once.
const CHUNK: usize = 1 << 12;

/// An entry within the key's matrices.
struct Stored<'a> {
    /// 0 for A, and 1 for B.
    matrix: usize,
    row: u32,
    wire: u32,
    /// The coefficient times R², where R = 2^256.
    value: &'a [u8; 32],
}

impl<'a> Stored<'a> {
    #[inline]
    fn parse(bytes: &'a [u8; ENTRY_BYTES], wires: u32, domain: u32) -> Result<Self, LoadError> {
        let [matrix, row, wire] = [0, 1, 2].map(|i| u32::from_le_bytes(bytes.as_chunks().0[i]));
        match bytes.last_chunk() {
            Some(value) if matrix < 2 && row < domain && wire < wires => {
                Ok(Self { matrix: matrix as usize, row, wire, value })
            }
            _ => Err(malformed("has a coefficient outside of its matrices")),
        }
    }
}

fn malformed(reason: &str) -> LoadError {
    FormatError::malformed(reason).into()
}

/// Reads all entries, in chunks. They may be in any order.
fn read_entries(
    file: &mut Zkey<impl Read + Seek>,
    mut take: impl FnMut(Stored<'_>) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let wires = file.header().wires;
    let domain = file.header().domain;
    let mut section = file.part(Part::Coefficients)?;
    let mut left = section.u32()? as usize;
    let mut buffer = vec![[0; ENTRY_BYTES]; CHUNK.min(left)];
    while left > 0 {
        let chunk = &mut buffer[..CHUNK.min(left)];
        section.fill(chunk.as_flattened_mut())?;
        left -= chunk.len();
        for bytes in &*chunk {
            take(Stored::parse(bytes, wires, domain)?)?;
        }
    }
    Ok(section.end()?)
}

/// The coefficient times R. Reading a value as Montgomery form removes the other R.
fn times_radix<F: Element>(value: &[u8; 32]) -> Result<F, LoadError> {
    F::from_montgomery(value).ok_or_else(|| malformed("has a coefficient above the modulus"))
}

/// Appends entries as a key lists them.
pub struct Encoder<F> {
    radix: F,
}

impl<F: Element> Encoder<F> {
    pub fn new() -> Self {
        Self { radix: F::from(2u64).pow([256]) }
    }

    pub fn push(&self, Entry { matrix, row, wire, value }: Entry<F>, out: &mut Vec<u8>) {
        Self::push_scaled(Entry { matrix, row, wire, value: self.scaled(value) }, out);
    }

    /// A value times R. Many entries can share it.
    pub(crate) fn scaled(&self, value: F) -> F {
        value * self.radix
    }

    /// As [`Self::push`], for a value that is [`Self::scaled`].
    pub(crate) fn push_scaled(Entry { matrix, row, wire, value }: Entry<F>, out: &mut Vec<u8>) {
        out.extend([matrix, row, wire].map(|number| (number as u32).to_le_bytes()).as_flattened());
        value.write_montgomery(out);
    }
}

/// 1/R.
fn inverse_radix<F: Element>() -> Result<F, LoadError> {
    F::from(2u64).pow([256]).inverse().ok_or_else(|| malformed("is for an unknown field"))
}

/// Numbers the distinct values of a key.
struct Distinct {
    values: Vec<[u8; 32]>,
    indices: HashMap<[u8; 32], u32>,
    /// The last place for each beginning of a value. Most entries repeat one of few values, and so
    /// need no hash.
    recent: Vec<u32>,
}

impl Distinct {
    const RECENT: usize = 1 << 12;

    #[inline]
    fn index(&mut self, value: &[u8; 32]) -> u32 {
        let slot = usize::from(u16::from_le_bytes([value[0], value[1]])) % Self::RECENT;
        let recent = &mut self.recent[slot];
        if self.values.get(*recent as usize) != Some(value) {
            *recent = *self.indices.entry(*value).or_insert_with(|| {
                self.values.push(*value);
                self.values.len() as u32 - 1
            });
        }
        *recent
    }
}

/// Takes the constraints from a key. The memory that this takes is proportional to the file's size:
/// the file has a point for each row of the domain.
pub fn read<F: Element>(file: &mut Zkey<impl Read + Seek>) -> Result<Constraints<F>, LoadError> {
    let mut builder =
        MatricesBuilder::new(file.part(Part::Coefficients)?.left() as usize / ENTRY_BYTES);
    read_entries(file, |entry| {
        builder.push(entry);
        Ok(())
    })?;
    builder.finish(file.header())
}

/// Entries that become [`Constraints`].
pub(crate) struct MatricesBuilder {
    distinct: Distinct,
    entries: [Vec<(u32, Term)>; 2],
}

impl MatricesBuilder {
    pub(crate) fn new(count: usize) -> Self {
        let recent = vec![0; Distinct::RECENT];
        let distinct = Distinct { values: Vec::new(), indices: HashMap::new(), recent };
        // A list that grows is copied to fresh memory. The system backs only what is used of these.
        Self { distinct, entries: [(); 2].map(|()| Vec::with_capacity(count)) }
    }

    #[inline]
    fn push(&mut self, Stored { matrix, row, wire, value }: Stored<'_>) {
        self.entries[matrix].push((row, Term { wire, coefficient: self.distinct.index(value) }));
    }

    pub(crate) fn extend(&mut self, bytes: &[u8], key: &ZkeyHeader) -> Result<(), LoadError> {
        for bytes in bytes.as_chunks().0 {
            self.push(Stored::parse(bytes, key.wires, key.domain)?);
        }
        Ok(())
    }

    pub(crate) fn finish<F: Element>(self, key: &ZkeyHeader) -> Result<Constraints<F>, LoadError> {
        let Self { distinct, mut entries } = self;
        let scale = inverse_radix::<F>()?;
        let coefficients = distinct.values.iter().map(|value| Ok(times_radix::<F>(value)? * scale));
        let coefficients: Vec<F> = coefficients.collect::<Result<_, LoadError>>()?;
        // This takes one pass if the entries are sorted, as those of snarkjs are.
        entries.iter_mut().for_each(|entries| entries.sort_unstable_by_key(|(row, _)| *row));
        let wires = key.wires;
        let public_signals = key.public_signals;
        let rows = remove_appended(&mut entries, &coefficients, public_signals)
            .ok_or_else(other_ending)?;
        let matrices = entries.map(|entries| matrix(&entries, rows));
        Ok(Constraints::without_c(matrices, coefficients, public_signals as usize, wires as usize))
    }
}

/// Removes the rows `x · 0 = 0` that Groth16 appends, and returns the number of the others. Returns
/// `None` if the matrices end with something else.
fn remove_appended<F: Element>(
    [a, b]: &mut [Vec<(u32, Term)>; 2],
    coefficients: &[F],
    public_signals: u32,
) -> Option<u32> {
    let rows = a.last()?.0.checked_sub(public_signals)?;
    for signal in (0..=public_signals).rev() {
        let (row, Term { wire, coefficient }) = a.pop()?;
        if (row, wire, coefficients[coefficient as usize]) != (rows + signal, signal, F::ONE) {
            return None;
        }
    }
    [a.last(), b.last()].into_iter().flatten().all(|(row, _)| *row < rows).then_some(rows)
}

/// The entries are sorted by their rows.
fn matrix(mut entries: &[(u32, Term)], rows: u32) -> Matrix {
    let mut matrix = Matrix::with_capacity(rows as usize, entries.len());
    for row in 0..rows {
        let (own, rest) =
            entries.split_at(entries.iter().take_while(|entry| entry.0 == row).count());
        matrix.push(own.iter().map(|(_, term)| *term));
        entries = rest;
    }
    matrix
}

/// Gives all entries of a key, in the order of the file.
pub fn entries<F: Element>(
    file: &mut Zkey<impl Read + Seek>,
    watch: Watch<'_>,
    mut take: impl FnMut(Entry<F>),
) -> Result<(), LoadError> {
    let scale = inverse_radix::<F>()?;
    read_entries(file, |Stored { matrix, row, wire, value }| {
        let value = times_radix::<F>(value)? * scale;
        take(Entry { matrix, row: row as usize, wire: wire as usize, value });
        watch.check()
    })
}

/// The number of constraints that [`read`] would find, without keeping them in memory.
pub fn count<F: Element>(
    file: &mut Zkey<impl Read + Seek>,
    watch: Watch<'_>,
) -> Result<usize, LoadError> {
    let public = file.header().public_signals as usize + 1;
    let mut rows = 0;
    entries::<F>(file, watch, |entry| rows = rows.max(entry.row + 1))?;
    let constraints = rows.checked_sub(public).ok_or_else(other_ending)?;
    let mut seen = vec![false; public];
    let mut fits = true;
    entries::<F>(file, watch, |Entry { matrix, row, wire, value }| {
        if let Some(signal) = row.checked_sub(constraints) {
            fits &= (matrix, wire, value) == (0, signal, F::ONE)
                && seen.get_mut(signal).is_some_and(|seen| !std::mem::replace(seen, true));
        }
    })?;
    if fits && !seen.contains(&false) { Ok(constraints) } else { Err(other_ending()) }
}

fn other_ending() -> LoadError {
    LoadError::Inconsistent { what: "its matrices do not end with the public signals" }
}

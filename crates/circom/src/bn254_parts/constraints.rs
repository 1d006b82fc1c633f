//! Reads the constraints of an `.r1cs` or a `.zkey`, and shows each to the recognisers.

use std::collections::BTreeSet;
use std::io;

use super::comparison::Comparisons;
use super::row::{Row, SmallTerm};
use super::scalar::{Field, Scalar, scalar, small};
use super::{Bn254Part, baby_jubjub, hashes};
use crate::{AnyFile, Curve, FormatError, Part, R1csFile, Zkey};

const TERMS_BETWEEN_STOPS: u64 = 1 << 16;
/// An entry of a key has its matrix, its constraint, its wire and its value.
const ENTRY_BYTES: u64 = 3 * 4 + 32;

pub(super) fn in_r1cs(
    mut r1cs: R1csFile<&mut dyn AnyFile>,
    is_stopped: &dyn Fn() -> bool,
) -> Result<BTreeSet<Bn254Part>, FormatError> {
    let mut search = Search::new(r1cs.header().curve, is_stopped);
    r1cs.terms(|row, matrix, wire, value| search.term(row, matrix, wire, scalar(value)))??;
    Ok(search.finish())
}

/// Whether the entries are valid is left to the check of the key.
pub(super) fn in_key(
    mut key: Zkey<&mut dyn AnyFile>,
    is_stopped: &dyn Fn() -> bool,
) -> Result<BTreeSet<Bn254Part>, FormatError> {
    let mut search = Search::new(key.header().curve, is_stopped);
    let mut entries = key.part(Part::Coefficients)?;
    for _ in 0..u64::from(entries.u32()?).min(entries.left() / ENTRY_BYTES) {
        let [matrix, row, wire] = [entries.u32()?, entries.u32()?, entries.u32()?];
        let value = search.field.reduced(search.field.reduced(scalar(&entries.bytes()?)));
        search.term(row, matrix as usize, wire, value)?;
    }
    Ok(search.finish())
}

pub(super) fn stopped() -> FormatError {
    FormatError::Io(io::Error::other("the search was stopped"))
}

struct Search<'a> {
    field: Field,
    is_stopped: &'a dyn Fn() -> bool,
    terms: u64,
    before: Row,
    row: Row,
    /// The row's constants in A, B and C, if they are not small.
    long_constants: [Option<Scalar>; 3],
    comparisons: Comparisons,
    found: BTreeSet<Bn254Part>,
}

impl<'a> Search<'a> {
    fn new(curve: Curve, is_stopped: &'a dyn Fn() -> bool) -> Self {
        let field = Field::of(curve);
        Self {
            comparisons: Comparisons::new(&field),
            field,
            is_stopped,
            terms: 0,
            before: Row::default(),
            row: Row::default(),
            long_constants: [None; 3],
            found: BTreeSet::new(),
        }
    }

    #[inline]
    fn term(
        &mut self,
        row: u32,
        matrix: usize,
        wire: u32,
        value: Scalar,
    ) -> Result<(), FormatError> {
        if self.terms.is_multiple_of(TERMS_BETWEEN_STOPS) && (self.is_stopped)() {
            return Err(stopped());
        }
        self.terms += 1;
        if u64::from(row) != self.row.number {
            self.end_row();
            self.row.number = row.into();
        }
        let negative = self.field.negative(value);
        let term = match (small(value), small(negative)) {
            (Some(size), _) => Some(SmallTerm { wire, size, is_negative: false }),
            (_, Some(size)) => Some(SmallTerm { wire, size, is_negative: true }),
            (None, None) => {
                if let Some(hash) = hashes::with(value).or_else(|| hashes::with(negative)) {
                    self.found.insert(hash);
                }
                if baby_jubjub::is_constant(&self.field, value) {
                    self.found.insert(Bn254Part::BabyJubjubConstant);
                }
                if wire == 0 {
                    self.long_constants[matrix.min(2)] = Some(value);
                }
                None
            }
        };
        match matrix {
            0 => self.row.a.add(wire, term),
            1 => self.row.b.add(wire, term),
            _ => self.row.c.add(wire, term),
        }
        Ok(())
    }

    fn end_row(&mut self) {
        if baby_jubjub::is_in(&self.before, &self.row) {
            self.found.insert(Bn254Part::BabyJubjub);
        }
        let mut constants = std::mem::take(&mut self.long_constants).into_iter().flatten();
        if constants.any(|value| baby_jubjub::is_scaled_constant(&self.field, value, &self.row)) {
            self.found.insert(Bn254Part::BabyJubjubConstant);
        }
        if let Some(part) = self.comparisons.take(&self.row) {
            self.found.insert(part);
        }
        self.before = std::mem::take(&mut self.row);
    }

    fn finish(mut self) -> BTreeSet<Bn254Part> {
        self.end_row();
        self.found.extend(self.comparisons.finish());
        self.found
    }
}

//! The terms of a circuit's constraints as a stream, from memory or from a file.

use ark_ff::Field;
use zkpnet_algebra::msm::integer_to_bytes;
use zkpnet_circom::{AnyFile, R1cs, R1csFile, R1csHeader};

use crate::LoadError;
use crate::lists::geometric;
use crate::points::Element;
use crate::progress::Watch;

/// A coefficient, and its place in the matrices.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_structs)]
pub struct Entry<F> {
    /// 0 for A, 1 for B and 2 for C.
    pub matrix: usize,
    pub row: usize,
    pub wire: usize,
    pub value: F,
}

/// Where the constraints are.
#[expect(clippy::exhaustive_enums)]
pub enum Source<'a> {
    Loaded(&'a R1cs),
    File(R1csFile<&'a mut dyn AnyFile>),
}

impl Source<'_> {
    pub fn header(&self) -> R1csHeader {
        match self {
            Self::Loaded(r1cs) => r1cs.header(),
            Self::File(file) => *file.header(),
        }
    }

    /// Gives the entries of the wanted wires in the order of the rows. The rows that Groth16
    /// appends come last.
    pub fn entries<F: Element, X: From<LoadError>>(
        &mut self,
        is_wanted: impl Fn(usize) -> bool,
        watch: Watch<'_>,
        mut take: impl FnMut(Entry<F>) -> Result<(), X>,
    ) -> Result<(), X> {
        self.encoded(is_wanted, watch, |Entry { matrix, row, wire, value }| {
            let value = F::from_le(value).ok_or(LoadError::Coefficient)?;
            take(Entry { matrix, row, wire, value })
        })
    }

    /// As [`Self::entries`], with little-endian values. Those of loaded constraints may exceed the
    /// modulus.
    pub fn encoded<X: From<LoadError>>(
        &mut self,
        is_wanted: impl Fn(usize) -> bool,
        watch: Watch<'_>,
        mut take: impl FnMut(Entry<&[u8; 32]>) -> Result<(), X>,
    ) -> Result<(), X> {
        let header = self.header();
        let mut term = |row: usize, matrix: usize, wire: u32, value: &[u8; 32]| -> Result<(), X> {
            watch.check()?;
            let wire = wire as usize;
            if is_wanted(wire) { take(Entry { matrix, row, wire, value }) } else { Ok(()) }
        };
        let constraints = header.constraints as usize;
        match self {
            Self::File(file) => file
                .terms(|row, matrix, wire, value| term(row as usize, matrix, wire, value))
                .map_err(LoadError::Constraints)??,
            Self::Loaded(r1cs) => {
                for (row, matrix) in (0..constraints).flat_map(|row| [0, 1, 2].map(|m| (row, m))) {
                    for entry in r1cs.matrices[matrix].row(row) {
                        term(
                            row,
                            matrix,
                            entry.wire,
                            &r1cs.coefficients[entry.coefficient as usize],
                        )?;
                    }
                }
            }
        }
        let one = integer_to_bytes(&[1, 0, 0, 0]);
        (0..=header.public_signals())
            .try_for_each(|wire| term(constraints + wire as usize, 0, wire, &one))
    }
}

/// The powers of a number, from two small tables.
pub struct Weights<F> {
    low: Vec<F>,
    high: Vec<F>,
}

impl<F: Field> Weights<F> {
    const LOW: usize = 1 << 11;

    /// For exponents below `len`.
    pub fn new(base: F, len: usize) -> Self {
        let high = geometric(F::ONE, base.pow([Self::LOW as u64])).take(len.div_ceil(Self::LOW));
        let low = geometric(F::ONE, base).take(len.min(Self::LOW));
        Self { low: low.collect(), high: high.collect() }
    }

    pub fn get(&self, exponent: usize) -> F {
        self.low[exponent % Self::LOW] * self.high[exponent / Self::LOW]
    }
}

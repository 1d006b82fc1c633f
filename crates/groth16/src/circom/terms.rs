//! The terms of a circuit's constraints as a stream, from memory or from a file.

use ark_ff::Field;
use zkpnet_circom::{AnyFile, R1cs, R1csFile, R1csHeader};

use super::LoadError;
use super::lists::{Watch, geometric};
use super::points::Element;

/// A coefficient, and its place in the matrices.
#[derive(Clone, Copy)]
pub(super) struct Entry<F> {
    /// 0 for A, 1 for B and 2 for C.
    pub(super) matrix: usize,
    pub(super) row: usize,
    pub(super) wire: usize,
    pub(super) value: F,
}

/// Where the constraints are.
pub(super) enum Source<'a> {
    Loaded(&'a R1cs),
    File(R1csFile<&'a mut dyn AnyFile>),
}

impl Source<'_> {
    pub(super) fn header(&self) -> R1csHeader {
        match self {
            Self::Loaded(r1cs) => r1cs.header(),
            Self::File(file) => *file.header(),
        }
    }

    /// Gives the entries of the wanted wires in the order of the rows. The rows that Groth16
    /// appends come last.
    pub(super) fn entries<F: Element, X: From<LoadError>>(
        &mut self,
        is_wanted: impl Fn(usize) -> bool,
        watch: Watch<'_>,
        mut take: impl FnMut(Entry<F>) -> Result<(), X>,
    ) -> Result<(), X> {
        let header = self.header();
        let mut term = |row: u32, matrix: usize, wire: u32, value: &[u8; 32]| -> Result<(), X> {
            watch.check()?;
            if !is_wanted(wire as usize) {
                return Ok(());
            }
            let value = F::from_le(value).ok_or(LoadError::Coefficient)?;
            take(Entry { matrix, row: row as usize, wire: wire as usize, value })
        };
        match self {
            Self::File(file) => file.terms(term).map_err(LoadError::Constraints)??,
            Self::Loaded(r1cs) => {
                for (row, matrix) in
                    (0..header.constraints).flat_map(|it| [0, 1, 2].map(|m| (it, m)))
                {
                    for it in r1cs.matrices[matrix].row(row as usize) {
                        term(row, matrix, it.wire, &r1cs.coefficients[it.coefficient as usize])?;
                    }
                }
            }
        }
        let mut public = (0..=header.public_signals() as usize).filter(|wire| is_wanted(*wire));
        public.try_for_each(|wire| {
            take(Entry { matrix: 0, row: header.constraints as usize + wire, wire, value: F::ONE })
        })
    }
}

/// The powers of a number, from two small tables.
pub(super) struct Weights<F> {
    low: Vec<F>,
    high: Vec<F>,
}

impl<F: Field> Weights<F> {
    const LOW: usize = 1 << 11;

    /// For exponents below `len`.
    pub(super) fn new(base: F, len: usize) -> Self {
        let high = geometric(F::ONE, base.pow([Self::LOW as u64])).take(len.div_ceil(Self::LOW));
        let low = geometric(F::ONE, base).take(len.min(Self::LOW));
        Self { low: low.collect(), high: high.collect() }
    }

    pub(super) fn of(&self, exponent: usize) -> F {
        self.low[exponent % Self::LOW] * self.high[exponent / Self::LOW]
    }
}

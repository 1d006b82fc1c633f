//! The constraints of a circuit, ready to be multiplied by witnesses.

pub(crate) mod linear;
mod row_products;
pub mod terms;

use ark_ff::Field;
use rayon::prelude::*;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::parallel;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};

use crate::domain::Domain;
use crate::points::Element;
use crate::r1cs::row_products::RowProducts;
use crate::{LoadError, ProveError};

/// Rows that one task computes.
const PARALLEL_CHUNK_LEN: usize = 512;

/// The three matrices. Groth16 appends a row `x · 0 = 0` for the constant 1 and for each public
/// signal, which makes their polynomials independent. These rows are not stored.
pub struct Constraints<F> {
    matrices: [Matrix; 3],
    /// Without C, its matrix has no rows, and every witness is taken to satisfy the constraints.
    has_c: bool,
    coefficients: Vec<F>,
    constraints: usize,
    public_signals: usize,
    wires: usize,
}

/// The rows whose products are compared with matrix C.
#[derive(Clone, Copy)]
pub(crate) enum CheckedRows {
    All,
    /// Those without terms in A or in B.
    Linear,
    None,
}

impl<F: Element> Constraints<F> {
    pub fn from_r1cs(r1cs: &R1cs) -> Result<Self, LoadError> {
        Ok(Self {
            matrices: r1cs.matrices.clone(),
            has_c: true,
            coefficients: coefficients(r1cs).ok_or(LoadError::Coefficient)?,
            constraints: r1cs.constraints(),
            public_signals: r1cs.public_signals() as usize,
            wires: r1cs.wires as usize,
        })
    }

    /// Takes the matrices A and B, which have the same number of rows.
    pub(crate) fn without_c(
        [a, b]: [Matrix; 2],
        coefficients: Vec<F>,
        public_signals: usize,
        wires: usize,
    ) -> Self {
        let constraints = a.rows().count();
        let matrices = [a, b, Matrix::default()];
        Self { matrices, has_c: false, coefficients, constraints, public_signals, wires }
    }

    /// All wires, with the constant 1.
    pub fn wires(&self) -> usize {
        self.wires
    }

    /// The public signals, without the constant 1.
    pub fn public_signals(&self) -> usize {
        self.public_signals
    }

    /// The number of constraints, without the rows that Groth16 appends.
    pub fn constraints(&self) -> usize {
        self.constraints
    }

    /// A and B, and C if it is known.
    pub(crate) fn matrices(&self) -> &[Matrix] {
        &self.matrices[..2 + usize::from(self.has_c)]
    }

    pub(crate) fn coefficients(&self) -> &[F] {
        &self.coefficients
    }

    /// The number of all rows.
    pub(crate) fn rows_len(&self) -> usize {
        self.constraints + self.public_signals + 1
    }

    /// The size of the smallest domain that holds all rows. Those of snarkjs have at least two
    /// elements.
    pub fn domain(&self) -> usize {
        self.rows_len().next_power_of_two().max(2)
    }

    pub fn bytes(&self) -> u64 {
        let terms: usize = self.matrices.iter().map(Matrix::terms).sum();
        let coefficients = self.coefficients.len() * size_of::<F>();
        let ends = (2 + usize::from(self.has_c)) * 4 * self.constraints;
        (ends + size_of::<Term>() * terms + coefficients) as u64
    }

    /// The rows of A·w and B·w in the order of the domain, or the first checked constraint that the
    /// witness w does not satisfy. `without_constants` leaves out those of A and of B. The third
    /// list is A·w times B·w. It is empty unless `wants_c`.
    pub(crate) fn rows<V: Scalar<Prime = F>>(
        &self,
        domain: &Domain<V>,
        witness: &Witness,
        without_constants: [bool; 2],
        wants_c: bool,
        checked: CheckedRows,
    ) -> Result<[Wiped<V>; 3], usize> {
        let (rows, failed) =
            self.multiply(domain, witness.values(), without_constants, wants_c, checked);
        failed.map_or(Ok(rows), Err)
    }

    /// As [`Self::rows`], for any values of the wires.
    pub(crate) fn unchecked_rows<V: Scalar<Prime = F>>(
        &self,
        domain: &Domain<V>,
        values: &[[u8; 32]],
        without_constants: [bool; 2],
    ) -> [Wiped<V>; 3] {
        self.multiply(domain, values, without_constants, true, CheckedRows::None).0
    }

    fn multiply<V: Scalar<Prime = F>>(
        &self,
        domain: &Domain<V>,
        witness: &[[u8; 32]],
        without_constants: [bool; 2],
        wants_c: bool,
        checked: CheckedRows,
    ) -> ([Wiped<V>; 3], Option<usize>) {
        let products = RowProducts::<V>::new(&self.coefficients, witness);
        let of_row = |row: usize| -> ([F; 3], bool) {
            if let Some(signal) = row.checked_sub(self.constraints) {
                let is_signal =
                    (usize::from(without_constants[0])..=self.public_signals).contains(&signal);
                return (
                    [if is_signal { products.wire(signal) } else { F::ZERO }, F::ZERO, F::ZERO],
                    true,
                );
            }
            let terms = |matrix: usize| self.matrices[matrix].row(row);
            let a = products.evaluate(terms(0));
            let b = products.evaluate(terms(1));
            let is_checked = match checked {
                CheckedRows::All => self.has_c,
                CheckedRows::Linear => self.has_c && (terms(0).is_empty() || terms(1).is_empty()),
                CheckedRows::None => false,
            };
            let c = if is_checked || wants_c { products.product(&a, &b) } else { F::ZERO };
            let mut values = [a, b, c];
            for matrix in (0..2).filter(|matrix| without_constants[*matrix]) {
                products.remove_constants(&mut values[matrix], terms(matrix));
            }
            (values, !is_checked || products.evaluate(terms(2)) == c)
        };
        let lens = [true, true, wants_c].map(|is_wanted| usize::from(is_wanted) * domain.size());
        let mut rows = lens.map(|len| Wiped::large_blanks(V::ZERO, len));
        let mut chunks = rows.each_mut().map(|values| values.chunks_mut(PARALLEL_CHUNK_LEN));
        let task =
            |first| (first, chunks.each_mut().map(|chunks| chunks.next().unwrap_or_default()));
        let tasks: Vec<_> = (0..domain.size()).step_by(PARALLEL_CHUNK_LEN).map(task).collect();
        let failed = tasks.into_par_iter().filter_map(|(first, [a, b, c])| {
            let failed = (0..a.len()).filter_map(|index| {
                let row = domain.row_at(first + index);
                let (values, holds) = of_row(row);
                (a[index], b[index]) = (V::from_prime(values[0]), V::from_prime(values[1]));
                if let Some(c) = c.get_mut(index) {
                    *c = V::from_prime(values[2]);
                }
                (!holds).then_some(row)
            });
            failed.min()
        });
        let failed = failed.min();
        (rows, failed)
    }

    /// The coefficient of the constant 1 in a constraint.
    fn constant(&self, matrix: usize, row: usize) -> F {
        let terms = self.matrices[matrix].row(row).iter().filter(|term| term.wire == 0);
        terms.map(|term| self.coefficients[term.coefficient as usize]).sum()
    }

    /// The coefficients of the constant 1 in A or B, in the order of the domain.
    pub fn constants<V: Scalar<Prime = F>>(&self, matrix: usize, domain: &Domain<V>) -> Vec<V> {
        let constant = |row: usize| match row.checked_sub(self.constraints) {
            None => V::from_prime(self.constant(matrix, row)),
            Some(0) if matrix == 0 => V::ONE,
            Some(_) => V::ZERO,
        };
        (0..domain.size()).map(|index| constant(domain.row_at(index))).collect()
    }

    /// For each matrix, the sum of each wire's column times the weights of the rows.
    pub fn columns(&self, weights: &[F]) -> [Wiped<F>; 3] {
        let mut columns = [(); 3].map(|()| Wiped::blanks(F::ZERO, self.wires));
        parallel::each(columns.iter_mut().zip(&self.matrices), |(column, matrix)| {
            for (row, weight) in matrix.rows().zip(weights) {
                for term in row {
                    let coefficient = &self.coefficients[term.coefficient as usize];
                    column[term.wire as usize] += times(weight, coefficient);
                }
            }
        });
        let appended = weights[self.constraints..].iter().take(self.public_signals + 1);
        columns[0].iter_mut().zip(appended).for_each(|(sum, weight)| *sum += weight);
        columns
    }

    /// The entries of a matrix in a row, with the row that Groth16 appends for a signal.
    pub fn entries(&self, matrix: usize, row: usize) -> Vec<(u32, F)> {
        match row.checked_sub(self.constraints) {
            Some(signal) if matrix == 0 => vec![(signal as u32, F::ONE)],
            Some(_) => Vec::new(),
            None => {
                let entry = |term: &Term| (term.wire, self.coefficients[term.coefficient as usize]);
                self.matrices[matrix].row(row).iter().map(entry).collect()
            }
        }
    }
}

/// `None` if a coefficient is not below the modulus.
fn coefficients<F: Element>(r1cs: &R1cs) -> Option<Vec<F>> {
    r1cs.coefficients.iter().map(|coefficient| F::from_le(coefficient)).collect()
}

/// The product, without a multiplication for the most frequent coefficients.
fn times<F: Field>(value: &F, coefficient: &F) -> F {
    if *coefficient == F::ONE {
        *value
    } else if *coefficient == F::NEG_ONE {
        -*value
    } else {
        *value * coefficient
    }
}

/// Finds the first constraint that a witness does not satisfy.
pub fn check<V: Scalar<Prime: Element>>(r1cs: &R1cs, witness: &Witness) -> Result<(), ProveError> {
    let coefficients = coefficients::<V::Prime>(r1cs).ok_or(ProveError::OtherCircuit)?;
    let products = RowProducts::<V>::new(&coefficients, witness.values());
    let fails = |row: &usize| {
        let [a, b, c] = r1cs.matrices.each_ref().map(|matrix| products.evaluate(matrix.row(*row)));
        a * b != c
    };
    let failed =
        (0..r1cs.constraints()).into_par_iter().with_min_len(PARALLEL_CHUNK_LEN).find_first(fails);
    failed.map_or(Ok(()), |constraint| Err(ProveError::Unsatisfied { constraint }))
}

/// Checks a witness against the constraints, without a key.
///
/// # Errors
/// Names the first constraint that fails.
pub fn check_witness(r1cs: &R1cs, witness: &Witness) -> Result<(), ProveError> {
    if witness.curve() != r1cs.curve || witness.values().len() != r1cs.wires as usize {
        return Err(ProveError::OtherCircuit);
    }
    match r1cs.curve {
        Curve::Bls12_381 => check::<blstrs::Scalar>(r1cs, witness),
        Curve::Bn254 => check::<ark_bn254::Fr>(r1cs, witness),
    }
}

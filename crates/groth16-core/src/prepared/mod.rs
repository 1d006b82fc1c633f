//! Prepared keys, with which a proof takes four NTTs instead of six, and fewer scalars.
//!
//! Let n be the size of the domain, and let D multiply the coefficient of X^k by n·k. On the domain
//! itself, the quotient h = (a·b − c) / (X^n − 1) has the values
//!
//! ```text
//!     n² h = Da·b + a·Db − Dc
//! ```
//!
//! The first two terms are zero in every row where a and b are. Terms that are linear in the
//! witness are folded into the points of the wires: Dc, and the terms with the constants of A and
//! B. Without matrix C, the term Dc has points of its own, whose scalars are a·b. In the service,
//! the wires that linear constraints define have no points. The sum is the same point as with the
//! ordinary key (`docs/decisions/0038-prepared-keys.md`).
//!
//! `convert` makes the points, and `check` compares them with the key's. This file proves.

pub mod check;
pub mod convert;
mod transposed;

use std::io::{Read, Seek};

use rayon::prelude::*;
use zkpnet_algebra::Instructions;
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::msm::{BASES_MAX, BasesBuilder};
use zkpnet_algebra::ntt::{Evaluations, Scalar};
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{Preparation, PreparedPart, Zkey};

use crate::LoadError;
use crate::curves::Engine;
use crate::domain::Domain;
use crate::lists::read_finite;
use crate::query::{Query, Wires};

/// Rows that one task computes.
const PARALLEL_CHUNK_LEN: usize = 1 << 11;

/// The rows that have points in a prepared key.
pub(crate) struct Prepared {
    /// Whether the constants of A and of B are in the points of the wires.
    pub constants: [bool; 2],
    /// By their leaves.
    pub rows: Vec<u32>,
    /// By their places in the domain.
    pub products: Vec<u32>,
}

impl Prepared {
    /// Reads the lists. The query has the points of the wires, and then those for
    /// [`Self::scalars`]. This checks no point.
    pub(crate) fn read<E: Engine>(
        file: &mut Zkey<impl Read + Seek>,
        Preparation { constants, has_c }: Preparation,
        domain: &Domain<E::Fr>,
        instructions: Instructions,
    ) -> Result<(Self, Query<E::Group1>), LoadError> {
        let capacity = file.header().wires as usize + if has_c { 1 } else { 2 } * domain.size();
        let mut points = BasesBuilder::new(capacity, instructions);
        let wires = Wires::read(file.prepared_part(PreparedPart::Wires)?, 0, &mut points)?;
        let mut read = |part| read_finite(file.prepared_part(part)?, &mut points);
        let mut rows = read(PreparedPart::Rows)?;
        let mut products = read(PreparedPart::Products)?;
        if points.len() > BASES_MAX {
            return Err(LoadError::TooLarge);
        }
        let index = |row: u32| domain.index_of_row(row as usize);
        rows.iter_mut().for_each(|row| *row = domain.leaf_of(index(*row)) as u32);
        products.iter_mut().for_each(|row| *row = index(*row) as u32);
        let query = Query { wires, bases: points.finish() };
        Ok((Self { constants, rows, products }, query))
    }

    pub(crate) fn bytes(&self) -> u64 {
        4 * (self.rows.len() + self.products.len()) as u64
    }

    /// The numbers of the scalars for the rows, and for the products.
    pub(crate) const fn lens(&self) -> [usize; 2] {
        [self.rows.len(), self.products.len()]
    }

    /// The scalars for the points of the rows and of the products. `a` and `b` are without the
    /// constants that were folded.
    pub(crate) fn scalars<V: Scalar>(
        &self,
        domain: &Domain<V>,
        Evaluations { a, b, c }: Evaluations<V>,
    ) -> Wiped<Integer> {
        // Each list is allocated when a larger one is gone.
        let products = self.products.par_iter().with_min_len(PARALLEL_CHUNK_LEN);
        let of_products = products.map(|index| match c[*index as usize] {
            value if value.words() == [0; 4] => [0; 4],
            value => value.integer(),
        });
        let of_products = Wiped::large(of_products.collect(), [0; 4]);
        drop(c);
        let values = domain.product_derivative([a, b]);
        let of_rows = self
            .rows
            .par_iter()
            .with_min_len(PARALLEL_CHUNK_LEN)
            .map(|leaf| values[*leaf as usize]);
        Wiped::large(of_rows.chain(of_products.par_iter().copied()).collect(), [0; 4])
    }
}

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
//! B. Without matrix C, the term Dc has points of its own, whose scalars are a·b. The sum is the
//! same point as with the ordinary key (`docs/decisions/0038-prepared-keys.md`).
//!
//! `convert` makes the points, and `check` compares them with the key's. This file proves.

pub(super) mod check;
pub(super) mod convert;
#[cfg(test)]
mod tests;
mod transposed;

use std::io::{Read, Seek};

use ark_ec::AffineRepr;
use rayon::prelude::*;
use zeroize::Zeroizing;
use zkpnet_circom::{Preparation, PreparedPart, Zkey};

use super::engine::{Domain, Engine};
use super::lists::read_section;
use super::{LoadError, PointChecks};
use crate::domain::{Products, Scalar};
use crate::msm::{BASES_MAX, Integer};

/// Rows that one task computes.
const TASK_LEN: usize = 1 << 11;

/// The rows that have points in a prepared key, by their places in the domain.
pub(super) struct Prepared {
    /// Whether the constants of A and of B are in the points of the wires.
    pub(super) constants: [bool; 2],
    rows: Vec<u32>,
    products: Vec<u32>,
}

/// The wires that have a point, and all finite points: those of these wires, then those for
/// [`Prepared::scalars`].
type Points<E> = (Vec<u32>, Vec<<E as ark_ec::pairing::Pairing>::G1Affine>);

impl Prepared {
    /// Reads the lists. This checks no point.
    pub(super) fn read<E: Engine>(
        file: &mut Zkey<impl Read + Seek>,
        Preparation { constants, has_c }: Preparation,
        domain: &Domain<E::Value>,
    ) -> Result<(Self, Points<E>), LoadError> {
        let room = file.header().wires as usize + if has_c { 1 } else { 2 } * domain.size();
        let mut points = Vec::with_capacity(room);
        let mut read = |part: PreparedPart, place_of: &dyn Fn(usize) -> usize| {
            let (section, mut places) = (file.prepared_part(part)?, Vec::new());
            read_section::<E::First>(section, PointChecks::AlreadyDone, |first, piece| {
                for (number, point) in (first..).zip(piece).filter(|(_, point)| !point.is_zero()) {
                    places.push(place_of(number) as u32);
                    points.push(*point);
                }
                Ok(())
            })?;
            places.shrink_to_fit();
            Ok::<_, LoadError>(places)
        };
        let wires = read(PreparedPart::Wires, &|wire| wire)?;
        let rows = read(PreparedPart::Rows, &|row| domain.place_of_row(row))?;
        let products = read(PreparedPart::Products, &|row| domain.place_of_row(row))?;
        if points.len() > BASES_MAX {
            return Err(LoadError::TooLarge);
        }
        Ok((Self { constants, rows, products }, (wires, points)))
    }

    pub(super) fn bytes(&self) -> u64 {
        4 * (self.rows.len() + self.products.len()) as u64
    }

    /// Upper bound of the memory that [`Self::scalars`] takes with its argument, in bytes: a, b and
    /// their derivatives, one of them again in vectors, and the result.
    pub(super) fn proof_bytes(&self, size: usize) -> u64 {
        Self::proof_bytes_for(size, self.rows.len() + self.products.len())
    }

    pub(super) const fn proof_bytes_for(size: usize, scalars: usize) -> u64 {
        // `prover::bound` counts one more copy of only `size` scalars.
        ((4 * 32 + 40) * size + 32 * (scalars + scalars.saturating_sub(size))) as u64
    }

    /// The scalars for the points of the rows and of the products. `a` and `b` are without the
    /// constants that were folded.
    pub(super) fn scalars<V: Scalar>(
        &self,
        domain: &Domain<V>,
        Products { a, b, c }: Products<V>,
    ) -> Zeroizing<Vec<Integer>> {
        let mut scalars = Zeroizing::new(vec![[0; 4]; self.rows.len() + self.products.len()]);
        let (of_rows, of_products) = scalars.split_at_mut(self.rows.len());
        let pairs = of_products.par_iter_mut().zip(&self.products).with_min_len(TASK_LEN);
        pairs.for_each(|(scalar, place)| *scalar = c[*place as usize].integer());
        drop(c);
        let (da, db) = (domain.derivative(&a), domain.derivative(&b));
        let pairs = of_rows.par_iter_mut().zip(&self.rows).with_min_len(TASK_LEN);
        pairs.for_each(|(scalar, place)| {
            let (a, b) = (a[*place as usize], b[*place as usize]);
            if a.words() != [0; 4] || b.words() != [0; 4] {
                let leaf = domain.leaf_of(*place as usize);
                *scalar = (da[leaf] * b + a * db[leaf]).integer();
            }
        });
        scalars
    }
}

//! The points of a circuit's wires: each wire's columns of the matrices, at tau. A setup writes
//! these points, and its check computes them again.
//!
//! The constraints are read in the order of their rows, and the Lagrange polynomials beside them.
//! The points are needed in the order of the wires. So they are computed for one window of wires at
//! a time, and each window reads the constraints again.

use std::ops::Range;

use zkpnet_algebra::curve::Affine;
use zkpnet_algebra::msm::{Term, integer_from_bytes};
use zkpnet_circom::PowersList as List;
use zkpnet_groth16_core::batched::{Batched, weight};
use zkpnet_groth16_core::curves::ArkBridge;
use zkpnet_groth16_core::lists::{Required, chunk_len};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::r1cs::terms::{Entry, Source};

use crate::SetupError;
use crate::ptau::{PowersFile, points};

/// The wires of a window in G1: 32 MiB on BN254, and 48 MiB on BLS12-381. In tests, small circuits
/// have several windows and batches.
const WINDOW_MIN: usize = if cfg!(test) { 4 } else { 1 << 19 };
/// Larger circuits get larger windows, so that the work stays proportional to the files.
const WINDOWS_MAX: usize = 16;
/// The most rows and the most entries of a batch.
const BATCH_ROWS: usize = if cfg!(test) { 4 } else { 1 << 14 };
const BATCH_ENTRIES: usize = 4 * BATCH_ROWS;

/// For the matrices A, B and C: the Lagrange polynomials that their columns are multiplied with.
pub(crate) type Factors = [Option<List>; 3];

pub(crate) const OF_A: Factors = [Some(List::Lagrange), None, None];
pub(crate) const OF_B1: Factors = [None, Some(List::Lagrange), None];
pub(crate) const OF_B2: Factors = [None, Some(List::Lagrange2), None];
/// The lists IC and L while delta is 1.
pub(crate) const COMBINED: Factors =
    [Some(List::LagrangeBeta), Some(List::LagrangeAlpha), Some(List::Lagrange)];

/// A circuit and its powers of tau.
pub(crate) struct Columns<'a, 'b, 'c> {
    pub(crate) source: &'a mut Source<'b>,
    pub(crate) ptau: &'a mut PowersFile<'c>,
    pub(crate) domain: usize,
    /// How the Lagrange polynomials are checked.
    pub(crate) required: Required,
    pub(crate) watch: Watch<'a>,
}

/// The points of some wires.
pub(crate) struct Window<C: ArkBridge>(Vec<Affine<C::Field>>);

impl<C: ArkBridge> Window<C> {
    /// Removes the points of the first wires.
    pub(crate) fn take_first(&mut self, count: usize) -> Vec<C::Point> {
        self.0.drain(..count).map(|point| C::coordinates_to_ark(&point)).collect()
    }

    pub(crate) fn chunks(&self) -> impl Iterator<Item = Vec<C::Point>> {
        self.0.chunks(chunk_len()).map(|chunk| chunk.iter().map(C::coordinates_to_ark).collect())
    }
}

impl Columns<'_, '_, '_> {
    /// The wires of each window. The first has all public ones.
    pub(crate) fn windows(&self, factors: Factors) -> Vec<Range<usize>> {
        let header = self.source.header();
        let wires = header.wires as usize;
        let public = header.public_signals() as usize + 1;
        let is_in_g2 = factors.iter().flatten().any(|list| list.is_in_g2());
        let len = (wires.div_ceil(WINDOWS_MAX).max(WINDOW_MIN) >> u32::from(is_in_g2)).max(public);
        (0..wires).step_by(len).map(|first| first..wires.min(first + len)).collect()
    }

    /// Computes the points of these wires. They count as progress.
    pub(crate) fn window<C: ArkBridge>(
        &mut self,
        factors: Factors,
        wires: Range<usize>,
    ) -> Result<Window<C>, SetupError> {
        let Self { source, ptau, domain, required, watch } = self;
        let mut sums = vec![Affine::INFINITY; wires.len()];
        let mut counted = 0;
        let batched = Batched::<C>::new(*watch);
        let all_rows = source.header().rows();
        let mut add = |batch: &mut Batch| -> Result<(), SetupError> {
            let mut all = Vec::new();
            for (list, terms) in factors.iter().flatten().zip(&mut batch.terms) {
                let Some((first, last)) = terms.first().zip(terms.last()) else { continue };
                let rows = first.point..last.point + 1;
                let before = all.len() as u32;
                // The polynomials on smaller domains come before.
                let indices = *domain - 1 + rows.start as usize..*domain - 1 + rows.end as usize;
                all.extend(points::<C>(ptau, *list, indices, *required)?);
                terms.iter_mut().for_each(|term| term.point = term.point - rows.start + before);
            }
            batched.accumulate(&mut sums, &all, &batch.terms.concat())?;
            let due = weight::<C>() * wires.len() * batch.end / all_rows;
            watch.advance(due - std::mem::replace(&mut counted, due))?;
            batch.terms.iter_mut().for_each(Vec::clear);
            Ok(())
        };
        // The place of each matrix among those that have a list.
        let slots = [0, 1, 2].map(|m| factors[m].map(|_| factors[..m].iter().flatten().count()));
        let mut batch = Batch::default();
        let each = |Entry { matrix, row, wire, value }: Entry<&[u8; 32]>| {
            let Some(slot) = slots[matrix] else { return Ok(()) };
            let len: usize = batch.terms.iter().map(Vec::len).sum();
            if row >= batch.first + BATCH_ROWS || len == BATCH_ENTRIES {
                add(&mut batch)?;
                batch.first = row;
            }
            let point = row as u32;
            let sum = (wire - wires.start) as u32;
            batch.terms[slot].push(Term { point, sum, scalar: integer_from_bytes(value) });
            batch.end = row + 1;
            Ok::<(), SetupError>(())
        };
        source.encoded(|wire| wires.contains(&wire), *watch, each)?;
        batch.end = all_rows;
        add(&mut batch)?;
        Ok(Window(sums))
    }
}

/// The terms of some rows, for each list. The number of a term's point is its row.
#[derive(Default)]
struct Batch {
    first: usize,
    end: usize,
    terms: [Vec<Term>; 3],
}

//! The transposes of the prover's NTTs, on lists of points.
//!
//! If the prover applies a linear map T to its scalars s before an MSM, then ⟨T s, P⟩ = ⟨s, Tᵀ P⟩.
//! So applying Tᵀ to the key once saves T in every proof. `domain` describes the trees and the
//! order of their leaves. A transpose has the transposed butterflies in the reverse order.

use ark_ec::{AffineRepr, CurveGroup};
use rayon::prelude::*;

use crate::arith::curve::Curve as _;
use crate::circom::LoadError;
use crate::circom::engine::{Bridge, Engine};
use crate::circom::lists::{Watch, piece_len};
use crate::domain::{CYCLIC, Roots, Scalar};
use crate::msm::{self, Instructions, Integer};

/// Butterflies whose sums share an inversion.
const TASK_LEN: usize = 256;

pub(super) struct Transposed<'a, E: Engine> {
    log: u32,
    roots: Roots<E::Value>,
    instructions: Instructions,
    watch: Watch<'a>,
}

impl<'a, E: Engine> Transposed<'a, E> {
    pub(super) fn new(log: u32, instructions: Instructions, watch: Watch<'a>) -> Self {
        Self { log, roots: Roots::new(log), instructions, watch }
    }

    /// What one transform counts as progress.
    pub(super) const fn butterflies(log: u32) -> usize {
        log as usize * (1 << log) / 2
    }

    /// Multiplies each point by the scalar for its number.
    pub(super) fn scale(
        &self,
        points: &mut [E::G1Affine],
        scalar: &(dyn Fn(usize) -> Integer + Sync),
    ) -> Result<(), LoadError> {
        let piece = piece_len();
        for (first, points) in (0..).step_by(piece).zip(points.chunks_mut(piece)) {
            self.watch.check()?;
            let scalars: Vec<_> = (first..first + points.len()).map(scalar).collect();
            let mut own: Vec<_> = points.iter().map(E::First::from_ark).collect();
            msm::scale::<E::First>(&mut own, &scalars, self.instructions);
            for (point, own) in points.iter_mut().zip(&own) {
                *point = E::First::to_ark(&E::First::point(own));
            }
        }
        Ok(())
    }

    /// The transpose of going down the tree with this root: (x, y) becomes (x + y, t (x − y)).
    pub(super) fn down(&self, points: &mut [E::G1Affine], root: usize) -> Result<(), LoadError> {
        (0..self.log).rev().try_for_each(|depth| {
            self.layer(points, depth, |nodes, xs, ys| {
                butterflies(xs, ys);
                self.scale(ys, &|i| self.roots.of((root << depth) + nodes(i)).integer())
            })
        })
    }

    /// The transpose of going up the tree of X^n − 1: (x, y) becomes (x + y/t, x − y/t).
    pub(super) fn up(&self, points: &mut [E::G1Affine]) -> Result<(), LoadError> {
        (0..self.log).try_for_each(|depth| {
            self.layer(points, depth, |nodes, xs, ys| {
                let negated = |i| self.roots.negated_inverse((CYCLIC << depth) + nodes(i));
                self.scale(ys, &|i| (<E::Value as Scalar>::ZERO - negated(i)).integer())?;
                butterflies(xs, ys);
                Ok(())
            })
        })
    }

    /// Gives `work` all pairs of a layer, piece by piece, and for each pair the number of its node
    /// within the layer.
    fn layer(
        &self,
        points: &mut [E::G1Affine],
        depth: u32,
        work: impl Fn(Nodes<'_>, &mut [E::G1Affine], &mut [E::G1Affine]) -> Result<(), LoadError>,
    ) -> Result<(), LoadError> {
        let (pairs, half, piece) = (points.len() / 2, points.len() >> (depth + 1), piece_len());
        for first in (0..pairs).step_by(piece) {
            let places = (first..pairs.min(first + piece)).map(|pair| pair + pair / half * half);
            let (mut xs, mut ys): (Vec<_>, Vec<_>) =
                places.clone().map(|place| (points[place], points[place + half])).unzip();
            work(&|i| (first + i) / half, &mut xs, &mut ys)?;
            for (place, pair) in places.zip(xs.iter().zip(&ys)) {
                (points[place], points[place + half]) = (*pair.0, *pair.1);
            }
            self.watch.advance(xs.len())?;
        }
        Ok(())
    }
}

type Nodes<'a> = &'a (dyn Fn(usize) -> usize + Sync);

/// Replaces each pair (x, y) by (x + y, x − y).
fn butterflies<A: AffineRepr>(xs: &mut [A], ys: &mut [A]) {
    xs.par_chunks_mut(TASK_LEN).zip(ys.par_chunks_mut(TASK_LEN)).for_each(|(xs, ys)| {
        let both = xs.iter().zip(&*ys).flat_map(|(x, y)| [*x + *y, *x - *y]);
        let both = A::Group::normalize_batch(&both.collect::<Vec<_>>());
        for ((x, y), [sum, difference]) in xs.iter_mut().zip(ys).zip(both.as_chunks().0) {
            (*x, *y) = (*sum, *difference);
        }
    });
}

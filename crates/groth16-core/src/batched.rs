//! Arithmetic on whole lists of points, for prepared keys and for the steps of a ceremony.

use std::marker::PhantomData;

use ark_ec::AffineRepr;
use ark_ff::Field;
use rayon::prelude::*;
use zkpnet_algebra::Instructions;
use zkpnet_algebra::curve::Affine;
use zkpnet_algebra::field::{Integer, Powers};
use zkpnet_algebra::msm::{Term, secret};

use crate::LoadError;
use crate::curves::ArkBridge;
use crate::lists::chunk_len;
use crate::progress::Watch;

/// The scalar for the point with a number.
pub(crate) type Scalars<'a> = &'a (dyn Fn(usize) -> Integer + Sync);

/// What the work on one point counts as progress. It takes about three times as long in G2.
pub fn weight<C: ArkBridge>() -> usize {
    if <C::Point as AffineRepr>::BaseField::extension_degree() == 1 { 1 } else { WEIGHT_IN_G2 }
}
pub const WEIGHT_IN_G2: usize = 3;

/// Works on points of the group `C`, which must be in the subgroup of prime order.
pub struct Batched<'a, C> {
    instructions: Instructions,
    watch: Watch<'a>,
    group: PhantomData<C>,
}

impl<'a, C: ArkBridge> Batched<'a, C> {
    pub const fn new(watch: Watch<'a>) -> Self {
        Self::with_instructions(Instructions::Best, watch)
    }

    pub const fn with_instructions(instructions: Instructions, watch: Watch<'a>) -> Self {
        Self { instructions, watch, group: PhantomData }
    }

    /// Multiplies each point by the scalar for its number. The scalars must be public.
    pub fn scale(&self, points: &mut [C::Point], scalar: Scalars<'_>) -> Result<(), LoadError> {
        let chunk = chunk_len();
        for (first, points) in (0..).step_by(chunk).zip(points.chunks_mut(chunk)) {
            self.watch.check()?;
            let scalars = collect(scalar, first, points.len());
            let mut own = Self::own(points);
            C::backend(self.instructions).scale(&mut own, &scalars);
            Self::put_back(points, &own);
        }
        Ok(())
    }

    /// Multiplies one chunk of points by secret scalars, in constant time. See [`secret::scale`].
    pub fn scale_by_secrets(
        &self,
        points: &mut [C::Point],
        scalars: &Powers,
        guard: secret::Guard<'_>,
    ) {
        let mut own = Self::own(points);
        secret::scale::<C>(&mut own, scalars, self.instructions, guard);
        Self::put_back(points, &own);
    }

    /// Replaces each pair (x, y) by (x + y, x − y).
    pub fn butterflies(&self, xs: &mut [C::Point], ys: &mut [C::Point]) {
        let mut sums = Self::own(xs);
        let mut differences = Self::own(ys);
        C::backend(self.instructions).butterflies(&mut sums, &mut differences);
        Self::put_back(xs, &sums);
        Self::put_back(ys, &differences);
    }

    /// Adds each term to its sum.
    pub fn accumulate(
        &self,
        sums: &mut [Affine<C::Field>],
        points: &[C::Point],
        terms: &[Term],
    ) -> Result<(), LoadError> {
        C::backend(self.instructions).accumulate(
            sums,
            &|i| C::coordinates_from_ark(&points[i]),
            terms,
        );
        self.watch.check()
    }

    /// Gives `work` all pairs of a layer of an NTT, in chunks, with the number of the first
    /// pair. The two points of a pair are `half` apart. Each pair counts as progress.
    pub fn layer(
        &self,
        points: &mut [C::Point],
        half: usize,
        work: impl Fn(usize, &mut [C::Point], &mut [C::Point]) -> Result<(), LoadError>,
    ) -> Result<(), LoadError> {
        let pairs = points.len() / 2;
        let chunk = chunk_len();
        for first in (0..pairs).step_by(chunk) {
            let indices = (first..pairs.min(first + chunk)).map(|pair| pair + pair / half * half);
            let (mut xs, mut ys): (Vec<_>, Vec<_>) =
                indices.clone().map(|index| (points[index], points[index + half])).unzip();
            work(first, &mut xs, &mut ys)?;
            for (index, pair) in indices.zip(xs.iter().zip(&ys)) {
                (points[index], points[index + half]) = (*pair.0, *pair.1);
            }
            self.watch.advance(weight::<C>() * xs.len())?;
        }
        Ok(())
    }

    fn own(points: &[C::Point]) -> Vec<Affine<C::Field>> {
        points.iter().map(C::coordinates_from_ark).collect()
    }

    fn put_back(points: &mut [C::Point], own: &[Affine<C::Field>]) {
        points.iter_mut().zip(own).for_each(|(point, own)| *point = C::coordinates_to_ark(own));
    }
}

/// Outside of the generic code, so that it is compiled once.
fn collect(scalar: Scalars<'_>, first: usize, len: usize) -> Vec<Integer> {
    let mut scalars = vec![[0; 4]; len];
    let numbered = scalars.par_iter_mut().enumerate().with_min_len(1 << 10);
    numbered.for_each(|(i, index)| *index = scalar(first + i));
    scalars
}

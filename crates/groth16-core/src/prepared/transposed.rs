//! The transposes of the prover's NTTs, on lists of points.
//!
//! If the prover applies a linear map T to its scalars s before an MSM, then ⟨T s, P⟩ = ⟨s, Tᵀ P⟩.
//! So applying Tᵀ to the key once saves T in every proof. `zkpnet_algebra::ntt` describes the trees
//! and the order of their leaves. A transpose has the transposed butterflies in the reverse order.

use zkpnet_algebra::Instructions;
use zkpnet_algebra::ntt::{CYCLIC, Scalar, Twiddles};

use crate::LoadError;
use crate::batched::Batched;
use crate::curves::Engine;
use crate::progress::Watch;

pub(crate) struct Transposed<'a, E: Engine> {
    log: u32,
    roots: Twiddles<E::Fr>,
    pub batched: Batched<'a, E::Group1>,
}

impl<'a, E: Engine> Transposed<'a, E> {
    pub(super) fn new(log: u32, instructions: Instructions, watch: Watch<'a>) -> Self {
        Self {
            log,
            roots: Twiddles::new(log),
            batched: Batched::with_instructions(instructions, watch),
        }
    }

    /// What one NTT counts as progress.
    pub(super) const fn butterflies(log: u32) -> usize {
        log as usize * (1 << log) / 2
    }

    /// The transpose of the NTT with this root: (x, y) becomes (x + y, t (x − y)).
    pub(crate) fn ntt(&self, points: &mut [E::G1Affine], root: usize) -> Result<(), LoadError> {
        (0..self.log).rev().try_for_each(|depth| {
            let half = points.len() >> (depth + 1);
            let t = |pair: usize| self.roots.get((root << depth) + pair / half);
            self.batched.layer(points, half, |first, xs, ys| {
                self.batched.butterflies(xs, ys);
                self.batched.scale(ys, &|i| t(first + i).integer())
            })
        })
    }

    /// The transpose of the inverse NTT for X^n − 1: (x, y) becomes (x + y/t, x − y/t).
    pub(super) fn intt(&self, points: &mut [E::G1Affine]) -> Result<(), LoadError> {
        (0..self.log).try_for_each(|depth| {
            let half = points.len() >> (depth + 1);
            let negated = |pair: usize| self.roots.negated_inverse((CYCLIC << depth) + pair / half);
            self.batched.layer(points, half, |first, xs, ys| {
                let inverse = |i| <E::Fr as Scalar>::ZERO - negated(first + i);
                self.batched.scale(ys, &|i| inverse(i).integer())?;
                self.batched.butterflies(xs, ys);
                Ok(())
            })
        })
    }
}

//! Connects each group to its fastest adder.
//!
//! The algorithms are generic over the adder. [`Backend`] hides that type, so that they are
//! compiled once, in this crate, whichever crates call them.

use std::marker::PhantomData;
use std::sync::Arc;

use ark_bn254::Fq;
use blst::blst_fp;

use super::accumulate::{Term, accumulate};
use super::fixed_base::{self, FixedBase};
use super::pippenger::Tables;
use super::portable::Portable;
use super::scale::{Multiplier, Split};
use super::vector::Vectorised;
use super::windows::{ChunkedMsm, chunked_msm};
use super::{At, PackedBases, builder, butterflies, scale, secret, subgroup};
use crate::curve::{Affine, bls12_381, bn254};
use crate::field::Integer;
use crate::kernels::with_kernel;
use crate::simd::plain::Plain;
use crate::{Instructions, MemoryBound};

/// A group in which MSMs can be computed.
pub trait MsmCurve: Split {
    /// The fastest backend that `instructions` allows and this processor supports.
    fn backend(instructions: Instructions) -> Box<dyn Backend<Self>>;

    /// The fastest backend that this process may use.
    fn best_backend() -> Box<dyn Backend<Self>> {
        Self::backend(Instructions::Best)
    }

    /// An empty list of bases for that backend's adder. This is apart from [`Backend`], so that a
    /// program that only proves does not link the work on keys.
    fn empty_bases(capacity: usize, instructions: Instructions) -> Box<dyn builder::Points<Self>>;

    /// The fastest instructions for [`secret::scale`].
    fn secret_kernel(instructions: Instructions) -> Box<dyn secret::Kernel<Self>>;
}

/// Implements [`MsmCurve`] for a group whose coordinates have `$degree` components in `$field`.
macro_rules! msm_curve {
    ($group:ty, $field:tt, $degree:literal) => {
        impl MsmCurve for $group {
            #[inline(never)]
            fn backend(instructions: Instructions) -> Box<dyn Backend<Self>> {
                with_kernel!($field, instructions, |simd, _| Box::new(Vectorised::<_, $degree>(
                    simd
                )) as _)
                .unwrap_or_else(|| Box::new(Portable) as _)
            }

            #[inline(never)]
            fn empty_bases(
                capacity: usize,
                instructions: Instructions,
            ) -> Box<dyn builder::Points<Self>> {
                with_kernel!($field, instructions, |simd, _| {
                    builder::empty(Vectorised::<_, $degree>(simd), capacity)
                })
                .unwrap_or_else(|| builder::empty(Portable, capacity))
            }

            #[inline(never)]
            fn secret_kernel(instructions: Instructions) -> Box<dyn secret::Kernel<Self>> {
                const SLOTS: usize = secret::SLOTS_IN_G1 / $degree;
                let plain = secret::Lanes::<_, $degree, SLOTS>(Plain::<$field>(PhantomData));
                with_kernel!($field, instructions, |simd, _| {
                    Box::new(secret::Lanes::<_, $degree, SLOTS>(simd)) as _
                })
                .unwrap_or_else(|| Box::new(plain) as _)
            }
        }
    };
}

msm_curve!(bls12_381::G1, blst_fp, 1);
msm_curve!(bls12_381::G2, blst_fp, 2);
msm_curve!(bn254::G1, Fq, 1);
msm_curve!(bn254::G2, Fq, 2);

/// The operations on many points. Unless a function says otherwise, the points must be in the
/// subgroup of prime order, or at infinity.
pub trait Backend<C: MsmCurve> {
    /// See [`Bases::sizes`](super::Bases::sizes).
    fn sizes(&self, len: usize) -> (u64, MemoryBound);
    /// See [`Bases::make_tables`](super::Bases::make_tables).
    fn tables(
        &self,
        len: usize,
        base: At<'_, C>,
        bytes_max: u64,
        pause: &dyn Fn(),
    ) -> Option<Arc<dyn PackedBases<C>>>;
    /// Tables of the multiples of one point, with windows of so many bits.
    fn fixed_base(&self, base: &Affine<C::Field>, window_bits: usize) -> FixedBase<C>;
    /// Replaces each point by its product with its scalar.
    fn scale(&self, points: &mut [Affine<C::Field>], scalars: &[Integer]);
    /// Replaces each pair (x, y) by (x + y, x − y).
    fn butterflies(&self, xs: &mut [Affine<C::Field>], ys: &mut [Affine<C::Field>]);
    /// Adds each term to its sum. This is fastest if the terms of a point are next to each other.
    fn accumulate(&self, sums: &mut [Affine<C::Field>], point: At<'_, C>, terms: &[Term]);
    /// Random sums of any points of the curve. If all sums are in the subgroup, so are the points.
    fn random_sums(&self, len: usize, point: At<'_, C>, cofactor: &[u64]) -> Vec<Affine<C::Field>>;
    /// Makes room for MSMs over chunks of `len` points, which may be any points of the curve.
    fn chunked_msm(&self, len: usize) -> Box<dyn ChunkedMsm<C>>;
}

impl<C: MsmCurve, A: Multiplier<C> + 'static> Backend<C> for A {
    fn sizes(&self, len: usize) -> (u64, MemoryBound) {
        Tables::<C, A>::sizes(*self, len)
    }

    fn tables(
        &self,
        len: usize,
        base: At<'_, C>,
        bytes_max: u64,
        pause: &dyn Fn(),
    ) -> Option<Arc<dyn PackedBases<C>>> {
        Some(Arc::new(Tables::with_tables(*self, len, base, bytes_max, pause)?))
    }

    fn fixed_base(&self, base: &Affine<C::Field>, window_bits: usize) -> FixedBase<C> {
        fixed_base::tables(*self, base, window_bits)
    }

    fn scale(&self, points: &mut [Affine<C::Field>], scalars: &[Integer]) {
        scale::scale(*self, points, scalars);
    }

    fn butterflies(&self, xs: &mut [Affine<C::Field>], ys: &mut [Affine<C::Field>]) {
        butterflies::butterflies(*self, xs, ys);
    }

    fn accumulate(&self, sums: &mut [Affine<C::Field>], point: At<'_, C>, terms: &[Term]) {
        accumulate(*self, sums, point, terms);
    }

    fn random_sums(&self, len: usize, point: At<'_, C>, cofactor: &[u64]) -> Vec<Affine<C::Field>> {
        subgroup::random_sums(*self, len, point, cofactor)
    }

    fn chunked_msm(&self, len: usize) -> Box<dyn ChunkedMsm<C>> {
        chunked_msm(*self, len)
    }
}

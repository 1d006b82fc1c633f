//! Computes many multiples of one point, from tables of the point's multiples.
//!
//! A multiple is the sum of one point from each window's table. It takes about seventeen additions
//! of the adder, no doubling and no inversion of its own, and the result is affine.
//!
//! Every scalar and every point of the prime-order subgroups is handled, including the identity.
//!
//! The running time depends on the scalars. Use this only on a machine whose timing no other party
//! can observe.

use blstrs::Scalar;
use group::{Curve as _, Group};
use zeroize::Zeroize;

use super::adder::{Adder, Operand, Pair};
use super::portable::Portable;
use super::sum::Workspaces;
use super::{MsmCurve, Signed};
use crate::curve::bls12_381::BlstCurve;
use crate::curve::{Affine, Curve, Xyzz};
use crate::field::Integer;
use crate::ntt::Scalar as _;
use crate::parallel;
use crate::wiped::Wiped;

/// Scalars that are best processed together. They fill the adder's batches, and their sums stay in
/// the second-level cache.
pub const BATCH: usize = 1024;
/// The widest window. No tables take more than 38 MB.
const WINDOW_BITS_MAX: usize = 15;
/// Bits of a scalar or its negative, whichever is smaller: it is below 2^254.
const SCALAR_BITS: usize = 254;

/// Tables of multiples of one point.
pub struct FixedBase<C: Curve>(Box<dyn Multiples<C>>);

impl<C: MsmCurve> FixedBase<C> {
    /// Computes the tables for about `multiples` multiples of `base`, on the threads of the
    /// caller's rayon pool.
    pub fn new(base: &C::Affine, multiples: usize) -> Self {
        // Points of G2 on BLS12-381 are larger than any others.
        let bits_max = WINDOW_BITS_MAX - usize::from(size_of::<Affine<C::Field>>() > 128);
        let window_bits = window_bits_for(multiples).min(bits_max);
        C::best_backend().fixed_base(&C::coordinates(base), window_bits)
    }

    /// Computes the multiples on the calling thread. Each scalar must be below the order.
    pub fn multiply(&self, mut scalars: impl ExactSizeIterator<Item = Integer>) -> Vec<C::Affine> {
        let mut multiples = Vec::with_capacity(scalars.len());
        for _ in 0..scalars.len().div_ceil(BATCH) {
            self.0.append(&mut scalars.by_ref().take(BATCH), &mut multiples);
        }
        multiples
    }
}

impl<C: BlstCurve> FixedBase<C> {
    /// Computes tables for [`Self::multiply_one`] with windows of `window_bits` bits (2 to 15), on
    /// the calling thread.
    pub fn with_window(base: &C::Projective, window_bits: usize) -> Self {
        let base = C::coordinates(&base.to_affine());
        let mut tables = Tables::<C, _>::begun(Portable, &base, window_bits);
        tables.windows().for_each(|window| fill::<C, _>(Portable, window));
        Self(Box::new(tables))
    }

    /// Computes one multiple on the calling thread.
    pub fn multiply_one(&self, scalar: &Scalar) -> C::Projective
    where
        C::Projective: for<'a> std::ops::AddAssign<&'a C::Affine>,
    {
        let mut sum = C::Projective::identity();
        self.0.terms(&scalar.integer(), &mut |term| sum += term);
        sum
    }
}

/// Computes the tables for an adder, on the threads of the caller's rayon pool.
pub(super) fn tables<C: Curve, A: Adder<C> + 'static>(
    adder: A,
    base: &Affine<C::Field>,
    window_bits: usize,
) -> FixedBase<C> {
    let mut tables = Tables::begun(adder, base, window_bits);
    parallel::each(tables.windows(), |window| fill(adder, window));
    FixedBase(Box::new(tables))
}

/// Hides the type of the adder.
trait Multiples<C: Curve>: Send + Sync {
    /// Appends the multiple for each scalar.
    fn append(&self, scalars: &mut dyn ExactSizeIterator<Item = Integer>, to: &mut Vec<C::Affine>);
    /// Gives the points whose sum is the multiple.
    fn terms(&self, scalar: &Integer, take: &mut dyn FnMut(&C::Affine));
}

struct Tables<C: Curve, A: Adder<C>> {
    adder: A,
    window_bits: usize,
    /// Point d of window j is (d + 1) · 2^(j · window_bits) times the base. The identity has none.
    points: Vec<A::Point>,
    workspaces: Workspaces<C, A>,
}

/// Number of multiples in each window. Digits are signed, so 2^(window_bits - 1) are enough. The
/// last window may need fewer.
fn window_lens(window_bits: usize) -> impl Iterator<Item = usize> {
    let len = move |index: usize| 1 << (window_bits - 1).min(SCALAR_BITS - index);
    (0..=SCALAR_BITS).step_by(window_bits).map(len)
}

/// The window width that needs the fewest additions for the tables and then `multiples` multiples.
fn window_bits_for(multiples: usize) -> usize {
    let additions = |bits: &usize| window_lens(*bits).map(|len| len + multiples).sum::<usize>();
    (2..=WINDOW_BITS_MAX).min_by_key(additions).unwrap_or(WINDOW_BITS_MAX)
}

impl<C: Curve, A: Adder<C>> Tables<C, A> {
    /// Tables that have only the first point of each window.
    fn begun(adder: A, base: &Affine<C::Field>, window_bits: usize) -> Self {
        let window_bits = window_bits.clamp(2, WINDOW_BITS_MAX);
        let mut points = Vec::new();
        if !base.is_infinity() {
            let next = |first: &Xyzz<_>| Some((0..window_bits).fold(*first, |sum, _| sum.double()));
            let firsts = std::iter::successors(Some(Xyzz::from_affine(base)), next);
            let firsts: Vec<_> = firsts.take(window_lens(window_bits).count()).collect();
            points.reserve_exact(window_lens(window_bits).sum());
            for (first, len) in Xyzz::all_to_affine(&firsts).iter().zip(window_lens(window_bits)) {
                points.resize(points.len() + len, A::pack(first));
            }
        }
        Self { adder, window_bits, points, workspaces: Workspaces::default() }
    }

    fn windows(&mut self) -> impl Iterator<Item = &mut [A::Point]> {
        self.points.chunks_mut(1 << (self.window_bits - 1))
    }

    fn window_count(&self) -> usize {
        self.points.len().div_ceil(1 << (self.window_bits - 1))
    }

    /// Gives the point for each digit that is not zero. The digits are those of the scalar, or of
    /// its negative if that is smaller. They are between -2^(w-1) and 2^(w-1).
    #[inline]
    fn operands(&self, scalar: &Integer, mut take: impl FnMut(Operand)) {
        let Signed { mut magnitude, negative } = Signed::new::<C>(scalar);
        let bits = self.window_bits;
        let mut carry = 0u32;
        let half = 1u32 << (bits - 1);
        for window in 0..self.window_count() {
            let limb = window * bits / 64;
            let shift = window * bits % 64;
            let above = u128::from(magnitude.get(limb + 1).copied().unwrap_or(0));
            let rest = ((above << 64 | u128::from(magnitude[limb])) >> shift) as u32;
            let value = rest % (2 * half) + carry;
            carry = u32::from(value > half);
            let digit = value.min(2 * half - value);
            if digit != 0 {
                take(Operand::new(window as u32 * half + digit - 1, negative != (carry == 1)));
            }
        }
        magnitude.zeroize();
    }
}

impl<C: Curve, A: Adder<C>> Multiples<C> for Tables<C, A> {
    fn append(&self, scalars: &mut dyn ExactSizeIterator<Item = Integer>, to: &mut Vec<C::Affine>) {
        // These reveal the digits, so they are wiped. So are the workspaces.
        let mut operands =
            Wiped::with_capacity(Operand::default(), scalars.len() * self.window_count());
        let mut counts = Wiped::with_capacity(0, scalars.len());
        for scalar in scalars {
            let before = operands.len();
            self.operands(&scalar, |operand| operands.push(operand));
            counts.push((operands.len() - before) as u32);
        }
        let mut sums = vec![A::INFINITY; counts.len()];
        self.workspaces.enter(|workspace| {
            workspace.sum_groups(self.adder, &self.points, &operands, &counts, &mut sums);
        });
        to.extend(sums.iter().map(|sum| C::point(&A::unpack_any(sum))));
    }

    fn terms(&self, scalar: &Integer, take: &mut dyn FnMut(&C::Affine)) {
        self.operands(scalar, |operand| take(&C::point(&A::unpack_operand(&self.points, operand))));
    }
}

/// Computes the multiples of a window's first point. Each step adds the last known multiple to all
/// known ones, which doubles their number. The window's length is a power of two.
fn fill<C: Curve, A: Adder<C>>(adder: A, window: &mut [A::Point]) {
    let mut scratch = A::scratch();
    for known in (0..window.len().ilog2()).map(|log| 1u32 << log) {
        let (sources, sums) = window.split_at_mut(known as usize);
        let b = Operand::new(known - 1, false);
        let pairs =
            Vec::from_iter((0..known).map(|out| Pair { a: Operand::new(out, false), b, out }));
        for batch in pairs.chunks(A::BATCH) {
            adder.add(&mut scratch, sources, batch, sums);
        }
    }
}

#[cfg(test)]
mod tests;

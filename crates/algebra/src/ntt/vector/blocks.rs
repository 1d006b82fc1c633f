//! Work on each block of a polynomial, before, between and after its NTTs.

use super::{LEAF, SIZE_MIN};
use crate::field::{Integer, SimdPrimeField};
use crate::ntt::Scalar;
use crate::simd::{Lazy, Work};

/// The numbers of three bits, with their bits reversed.
const REVERSED: [usize; 8] = [0, 4, 2, 6, 1, 5, 3, 7];

/// Fills the blocks of some leaves with values. Those of one leaf are evenly spread over the list.
/// So the leaves are such that their values are neighbours, from `first` on.
pub(super) struct Fill<'a, 'b, S: Lazy, F> {
    pub(super) simd: S,
    pub(super) leaves: &'a mut [&'b mut [S::Lanes]],
    pub(super) first: usize,
    pub(super) values: &'a [F],
}

impl<S: Lazy, F: Scalar> Work for Fill<'_, '_, S, F> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, leaves, first, values } = self;
        let apart = values.len() / SIZE_MIN;
        for (index, reversed) in REVERSED.into_iter().enumerate() {
            for (first, blocks) in (first + 8 * reversed * apart..).zip(&mut *leaves) {
                let mut numbers = [[0; 4]; 8];
                for (number, lane) in numbers.iter_mut().zip(REVERSED) {
                    *number = values[first + lane * apart].words();
                }
                blocks[index] = simd.lanes_of(numbers.each_ref());
            }
        }
    }
}

/// Copies the transposed blocks of a leaf, which are below 35 r, to values.
pub(super) struct Empty<'a, S: Lazy, F> {
    pub(super) simd: S,
    pub(super) blocks: &'a [S::Lanes],
    pub(super) values: &'a mut [F],
}

impl<S: Lazy, F: Scalar> Work for Empty<'_, S, F> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, values } = self;
        for (index, block) in blocks.iter().enumerate() {
            let numbers = simd.numbers_of(&simd.weakly_reduced(block));
            for (lane, words) in numbers.into_iter().enumerate() {
                values[LEAF * lane + index] = F::from_prime(F::Prime::from_words(words));
            }
        }
    }
}

/// Multiplies coefficients by their degrees, of which `first` are those of the first block.
/// `first` and `eight` may have a common factor. The coefficients are below 2 r before and
/// afterwards.
pub(super) struct TimesDegree<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) blocks: &'a mut [S::Lanes],
    pub(super) first: &'a [S::Element; 8],
    pub(super) eight: &'a S::Element,
}

impl<S: Lazy> Work for TimesDegree<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, first, eight } = self;
        let mut degrees = simd.gather(first.each_ref());
        let eight = simd.splat(eight);
        for block in blocks {
            let coefficients = *block;
            simd.set_lazy_product(block, &coefficients, &degrees);
            degrees = simd.weakly_reduced(&simd.lazy_add(&degrees, &eight));
        }
    }
}

/// Replaces each `a` by `a · b`. Both factors are below 34 r, and the result is below 2 r.
pub(super) struct Multiply<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) a: &'a mut [S::Lanes],
    pub(super) b: &'a [S::Lanes],
}

impl<S: Lazy> Work for Multiply<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, a, b } = self;
        for (a, b) in a.iter_mut().zip(b) {
            let reduced = simd.weakly_reduced(a);
            simd.set_lazy_product(a, b, &reduced);
        }
    }
}

/// Reduces blocks below 35 r to blocks below 2 r.
pub(super) struct Reduce<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) blocks: &'a mut [S::Lanes],
}

impl<S: Lazy> Work for Reduce<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        for block in self.blocks {
            *block = self.simd.weakly_reduced(block);
        }
    }
}

/// The values of c and of the product, each times its scale, added. Both are below 2 r. There may
/// be less room than values.
pub(super) struct Scaled<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) c: &'a [S::Lanes],
    pub(super) product: &'a [S::Lanes],
    pub(super) scales: &'a [S::Element; 2],
    pub(super) out: &'a mut [Integer],
}

impl<S: Lazy> Work for Scaled<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, c, product, scales, out } = self;
        let [scale_c, scale_product] = scales.each_ref().map(|scale| simd.splat(scale));
        for (out, (c, product)) in out.chunks_mut(8).zip(c.iter().zip(product)) {
            let c = simd.carried(c);
            let product = simd.carried(product);
            let sum = simd.mul_add(&c, &scale_c, &product, &scale_product);
            out.copy_from_slice(&simd.numbers_of(&sum)[..out.len()]);
        }
    }
}

/// Writes the sums of two leaves, which are transposed and below 2 r, in the order of their values.
pub(super) struct Added<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) terms: [&'a [S::Lanes]; 2],
    pub(super) out: &'a mut [Integer],
}

impl<S: Lazy> Work for Added<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, terms: [a, b], out } = self;
        for (index, (a, b)) in a.iter().zip(b).enumerate() {
            let numbers = simd.numbers_of(&simd.weakly_reduced(&simd.lazy_add(a, b)));
            for (lane, number) in numbers.into_iter().enumerate() {
                out[LEAF * lane + index] = number;
            }
        }
    }
}

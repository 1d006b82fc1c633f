//! Montgomery products, as sequences of the steps of [`Sums`].
//!
//! The reduction removes the lowest five of ten sums. Sums 0 to 2 are *folded*: the digit of each
//! is multiplied by what it weighs in sum 3 modulo p, and added there. No fold waits for another.
//! Sums 3 and 4 are then cancelled by multiples of p. Both quotients are at most 2^50, so the
//! result is at most `a b / 2^255 + 0.501 p`.
//!
//! Each quotient takes some 40 cycles to find. So the steps for sums 3 and 4 come early, and those
//! for higher sums fill the waits. At most six sums are in use at a time.

// Needed for assembly that reads and writes only memory which references keep valid.
#![allow(unsafe_code)]

use super::arch::Quad;
use super::constants::Constants;
use super::sums::{Sums, normalised};
use super::vector::Vector;
use super::{Half, LIMBS, Lanes};

/// A kind of product with `N` factors that differ from lane to lane. Its result is divided by
/// 2^255, and has normalised limbs.
pub(super) trait Formula<const N: usize>: Copy {
    /// The result for one vector.
    fn limbs<V: Vector>(self, factors: [&[Half]; N], constants: &Constants) -> [V; LIMBS];

    /// # Safety
    /// As for [`Fma254::write`](super::Fma254::write), and the processor must have AVX2 and FMA.
    #[cfg(target_arch = "x86_64")]
    unsafe fn write_avx2(self, out: *mut Lanes, factors: [*const Lanes; N], constants: &Constants);
}

/// Implements [`Formula`] from the rows that begin at sum 3, the assembly's names for these rows
/// and for halves of the factors, and the steps.
///
/// The number after a step is its limb or digit. Those in brackets are the sums that get terms.
/// Each term in a second pair of brackets is the first to reach the sum above.
macro_rules! formula {
    (
        $type:ty, $count:literal, $begin:ident, |$this:pat_param, $constants:ident| $rows:expr,
        [$($row:ident = $index:literal),*], [$($operand:ident = ($factor:tt, $half:tt)),*];
        $(($step:ident $($i:tt $([$($old:tt)*] $([$($new:tt)*])?)?)?))*
    ) => {
        impl Formula<$count> for $type {
            #[inline(always)]
            fn limbs<V: Vector>(
                self,
                factors: [&[Half]; $count],
                $constants: &Constants,
            ) -> [V; LIMBS] {
                let $this = self;
                let mut sums = Sums::new(factors, $rows, &$constants.$begin, $constants);
                $(
                    sums.$step($($i)?);
                    $($($(sums.term($old);)* $($(sums.begin($new + 1); sums.term($new);)*)?)?)?
                )*
                normalised(sums.upper(), $constants)
            }

            #[cfg(target_arch = "x86_64")]
            #[inline(never)]
            #[target_feature(enable = "avx2,fma")]
            unsafe fn write_avx2(
                self,
                out: *mut Lanes,
                factors: [*const Lanes; $count],
                $constants: &Constants,
            ) {
                let $this = self;
                // SAFETY: the assembly reads the factors, rows and constants, which are valid and
                // aligned. It writes what it keeps before it reads it. `out` is written afterwards.
                unsafe {
                    let [first, second] = assembly!(
                        $constants.$begin,
                        $($row = $rows.as_ptr().add($index),)*
                        $($operand = factors[$factor].cast::<Half>().add($half)),*;
                        $(($step $($i $([$($old)*] $([$($new)*])?)?)?))*
                    );
                    out.write([normalised(first, $constants), normalised(second, $constants)]);
                }
            }
        }
    };
}

/// `a · b`, or `a · b + c · d` with one reduction. The limbs of all factors are at most 2^51.
#[derive(Clone, Copy)]
pub(super) struct Product;

formula! {
    Product, 2, begin_product, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2], [a = (0, 0), b0 = (1, 0), b1 = (1, 1)];
    (lowest) (ab 0 [] [1 2 3 4]) (ab 1 [1 2 3 4] [5]) (take 1) (ab 2 [2 3 4 5] [6]) (take 2)
    (ab 3 [3 4]) (fold 0 [3 4]) (fold 1 [3 4]) (fold 2 [3 4]) (ab 3 [5 6] [7])
    (quotient 3) (fold 0 [5 6 7]) (fold 1 [5 6 7])
    (cancel 3 [4]) (ab 4 [4]) (fold 2 [5 6 7])
    (quotient 4) (multiple 3 [5 6 7]) (ab 4 [5 6 7] [8])
    (cancel 4 [5 6 7 8])
}

formula! {
    Product, 4, begin_two_products, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2],
    [a = (0, 0), b0 = (1, 0), b1 = (1, 1), c = (2, 0), d0 = (3, 0), d1 = (3, 1)];
    (begin 0) (ab 0 [] [0 1 2 3 4]) (cd 0 [0 1 2 3 4]) (take 0)
    (ab 1 [1 2 3 4] [5]) (cd 1 [1 2 3 4 5]) (take 1)
    (ab 2 [2 3 4 5] [6]) (cd 2 [2 3 4 5 6]) (take 2)
    (ab 3 [3 4 5 6] [7]) (fold 0 [3 4]) (fold 1 [3 4]) (fold 2 [3 4]) (cd 3 [3 4 5 6 7])
    (quotient 3) (fold 0 [5 6 7]) (fold 1 [5 6 7])
    (cancel 3 [4]) (ab 4 [4]) (cd 4 [4 5 6 7] [8])
    (quotient 4) (fold 2 [5 6 7]) (multiple 3 [5 6 7]) (ab 4 [5 6 7 8])
    (cancel 4 [5 6 7 8])
}

/// `a²`. The limbs of `a` are normalised, and its topmost one is below 2^50.5.
#[derive(Clone, Copy)]
pub(super) struct Square;

formula! {
    Square, 1, begin_square, |_, constants| &constants.folds,
    [row0 = 0, row1 = 1, row2 = 2], [a = (0, 0), b0 = (0, 0), b1 = (0, 1)];
    (lowest) (twice 0 [] [1 2 3 4]) (ab 1 [2]) (take 1) (twice 1 [3 4] [5]) (take 2) (ab 2 [4])
    (fold 0 [3 4]) (fold 1 [3 4]) (fold 2 [3 4]) (twice 2 [5] [6]) (ab 3 [6])
    (quotient 3) (fold 0 [5 6] [7]) (fold 1 [5 6 7])
    (cancel 3 [4]) (twice 3 [7]) (ab 4 [] [8])
    (quotient 4) (fold 2 [5 6 7]) (multiple 3 [5 6 7])
    (cancel 4 [5 6 7 8])
}

/// A factor of many products. Row i has the factor times what limb i of the other factor weighs in
/// sum 3, in all lanes. Such a product needs no folds, and is at most 0.501 p. The limbs of the
/// other factor are at most 2^52.
pub(crate) type Fixed = [Half; LIMBS];

formula! {
    &Fixed, 1, begin_fixed, |rows, constants| rows,
    [row0 = 0, row1 = 1, row2 = 2, row3 = 3, row4 = 4], [a = (0, 0)];
    (begin 3) (fixed 0 [] [3 4]) (fixed 1 [3 4]) (fixed 2 [3 4]) (fixed 3 [3 4])
    (fixed 4 [3 4] [5 6 7])
    (quotient 3) (fixed 0 [5 6 7]) (fixed 1 [5 6 7])
    (cancel 3 [4]) (fixed 2 [5 6 7])
    (quotient 4) (fixed 3 [5 6 7]) (multiple 3 [5 6 7])
    (cancel 4 [5 6 7] [8])
}

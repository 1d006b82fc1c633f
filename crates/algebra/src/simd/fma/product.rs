//! Montgomery products, as sequences of the steps of [`Sums`](super::sums::Sums).
//!
//! The reduction removes the lower L of 2 L sums. All but two of them are *folded*: the digit of
//! each is multiplied by what it weighs in sum L - 2 modulo p, and added there. No fold waits for
//! another. The last two are then cancelled by multiples of p. Both quotients are at most
//! 2^(B - 1), so the result is at most `a b / R + 0.501 p`.

use super::constants::Constants;
use super::vector::Vector;
use super::{Half, Lanes, NARROW};

/// A kind of product with `N` factors that differ from lane to lane. Its result is divided by
/// R, and has normalised limbs.
pub(super) trait Formula<const N: usize, const L: usize>: Copy {
    /// The result for one vector.
    fn limbs<V: Vector>(self, factors: [&[Half<L>]; N], constants: &Constants<L>) -> [V; L];

    /// # Safety
    /// As for [`Fma::write`](super::Fma::write), and the processor must have AVX2 and FMA.
    #[cfg(target_arch = "x86_64")]
    unsafe fn write_avx2(
        self,
        out: *mut Lanes<L>,
        factors: [*const Lanes<L>; N],
        constants: &Constants<L>,
    );
}

/// Implements [`Formula`] from the rows that begin at sum L - 2, the assembly's names for these
/// rows and for halves of the factors, and the steps.
///
/// The number after a step is its limb or digit. Those in brackets are the sums that get terms.
/// Each term in a second pair of brackets is the first to reach the sum above.
macro_rules! formula {
    (
        $type:ty, $count:literal, $limbs:tt, $begin:ident, |$this:pat_param, $constants:ident| $rows:expr,
        [$($row:ident = $index:literal),*], [$($operand:ident = ($factor:tt, $half:tt)),*];
        $(($step:ident $($i:tt $([$($old:tt)*] $([$($new:tt)*])?)?)?))*
    ) => {
        impl Formula<$count, $limbs> for $type {
            #[inline(always)]
            fn limbs<V: Vector>(
                self,
                factors: [&[Half<$limbs>]; $count],
                $constants: &Constants<$limbs>,
            ) -> [V; $limbs] {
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
                out: *mut Lanes<$limbs>,
                factors: [*const Lanes<$limbs>; $count],
                $constants: &Constants<$limbs>,
            ) {
                let $this = self;
                // SAFETY: the assembly reads the factors, rows and constants, which are valid and
                // aligned. It writes what it keeps before it reads it. A half of `out` is
                // written after the last read of that half of the factors.
                unsafe {
                    // A run of the assembly takes both narrow halves, or one wide half. Two copies
                    // of it would overflow the processor's cache of decoded instructions.
                    let runs = if $limbs == NARROW { 1 } else { std::hint::black_box(2) };
                    for run in 0..runs {
                        let halves = assembly!(
                            $limbs, $constants.$begin,
                            $($row = $rows.as_ptr().add($index),)*
                            $($operand = factors[$factor].cast::<Half<$limbs>>().add(run + $half)),*;
                            $(($step $($i $([$($old)*] $([$($new)*])?)?)?))*
                        );
                        for (half, sums) in (run..).zip(halves) {
                            out.cast::<Half<$limbs>>().add(half).write(normalised(sums, $constants));
                        }
                    }
                }
            }
        }
    };
}

/// `a · b`, or `a · b + c · d` with one reduction. The limbs of all factors are at most 2^B.
#[derive(Clone, Copy)]
pub(super) struct Product;

/// `a²`. The limbs of `a` are normalised, and its topmost one is below 2^(B - 0.5).
#[derive(Clone, Copy)]
pub(super) struct Square;

/// A factor of many products. Row i has the factor times what limb i of the other factor weighs in
/// sum 3, in all lanes. Such a product needs no folds, and is at most 0.501 p. The limbs of the
/// other factor are at most 2^52.
pub(crate) type Fixed = [Half<NARROW>; NARROW];

//! What the products need of an instruction set.

use super::arch::Quad;
use super::{Half, limb_bits};

/// Lanes of 64 bits. Each is a floating-point number, or an integer for the operations on bits.
///
/// The operations do not check the processor. This trait is private, so that only the holder of an
/// [`Fma`](super::Fma) can reach them.
pub(super) trait Vector: Copy {
    /// Whether [`Self::pinned`] takes no instruction.
    const PINS_ARE_FREE: bool = true;

    /// Loads a number that is the same in all lanes.
    fn constant(number: &Quad) -> Self;
    /// Loads a limb of as many halves as the vector holds.
    fn load<const L: usize>(halves: &[Half<L>], limb: usize) -> Self;

    fn add(self, other: Self) -> Self;
    fn sub(self, other: Self) -> Self;
    /// `self · factor + addend`, rounded once.
    fn mul_add(self, factor: Self, addend: Self) -> Self;
    fn add_bits(self, other: Self) -> Self;
    fn and(self, mask: Self) -> Self;
    fn above_48_bits(self) -> Self;
    fn above_51_bits(self) -> Self;

    /// The bits above those of a limb.
    #[inline(always)]
    fn carry<const L: usize>(self) -> Self {
        if limb_bits(L) == 48 { self.above_48_bits() } else { self.above_51_bits() }
    }

    /// [`Self::mul_add`] whose lowest limb cancels, so that it is exact. The model of bounds
    /// cannot see that. It checks every other operation for rounding.
    #[inline(always)]
    fn mul_cancel<const L: usize>(self, factor: Self, addend: Self) -> Self {
        self.mul_add(factor, addend)
    }

    /// Makes the compiler compute the value here. It would put off additions, and keep their
    /// operands in memory.
    #[inline(always)]
    fn pinned(self) -> Self {
        self
    }
}

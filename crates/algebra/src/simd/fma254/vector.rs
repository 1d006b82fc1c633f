//! What the products need of an instruction set.

use super::Half;
use super::arch::Quad;

/// Lanes of 64 bits. Each is a floating-point number, or an integer for the operations on bits.
///
/// The operations do not check the processor. This trait is private, so that only the holder of an
/// [`Fma254`](super::Fma254) can reach them.
pub(super) trait Vector: Copy {
    /// Whether [`Self::pinned`] takes no instruction.
    const PINS_ARE_FREE: bool = true;

    /// Loads a number that is the same in all lanes.
    fn constant(number: &Quad) -> Self;
    /// Loads a limb of as many halves as the vector holds.
    fn load(halves: &[Half], limb: usize) -> Self;

    fn add(self, other: Self) -> Self;
    fn sub(self, other: Self) -> Self;
    /// `self · factor + addend`, rounded once.
    fn mul_add(self, factor: Self, addend: Self) -> Self;
    fn add_bits(self, other: Self) -> Self;
    fn and(self, mask: Self) -> Self;
    /// The bits above the lowest 51.
    fn carry(self) -> Self;

    /// [`Self::mul_add`] whose lowest 51 bits cancel, so that it is exact. The model of bounds
    /// cannot see that. It checks every other operation for rounding.
    #[inline(always)]
    fn mul_cancel(self, factor: Self, addend: Self) -> Self {
        self.mul_add(factor, addend)
    }

    /// Makes the compiler compute the value here. It would put off additions, and keep their
    /// operands in memory.
    #[inline(always)]
    fn pinned(self) -> Self {
        self
    }
}

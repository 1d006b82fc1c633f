//! Elements of 254 and 255 bits in memory.

use std::marker::PhantomData;

use zeroize::DefaultIsZeroes;

use super::{Half, NARROW, Quad, Stored, offset, reduced};
use crate::field::{SimdPrimeField, difference, sum};
use crate::simd::packed::{CacheLine, Packed};

/// The topmost limb has the bits that are left.
const TOP_BITS: u32 = 52;
pub(crate) const OFFSET: [u64; 4] = offset::<4, NARROW>(TOP_BITS);

/// An element of `F` in 32 bytes. Its magnitude is below 2^255.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(C, align(32))]
pub(crate) struct Element<F>([u64; 4], PhantomData<F>);

impl<F> Default for Element<F> {
    fn default() -> Self {
        Element([0; 4], PhantomData)
    }
}

impl<F: SimdPrimeField> DefaultIsZeroes for Element<F> {}

impl<F: SimdPrimeField> Element<F> {
    #[cfg(test)]
    pub(crate) fn words(&self) -> &[u64; 4] {
        &self.0
    }

    pub(crate) fn from_words(words: [u64; 4]) -> Self {
        Element(words, PhantomData)
    }

    /// The number below the modulus.
    #[cfg_attr(target_arch = "wasm32", inline(never))]
    #[cfg_attr(not(target_arch = "wasm32"), inline)]
    pub(crate) fn reduced(&self) -> [u64; 4] {
        reduced(&self.0, &OFFSET, &F::MODULUS)
    }
}

impl<F: SimdPrimeField> Packed for Element<F> {
    type Field = F;
    type Alignment = CacheLine;

    const BLANK: Self = Element([0; 4], PhantomData);

    #[inline(always)]
    fn pack(element: &F) -> Self {
        // Half of the element has R = 2^255 instead of 2^256. An odd one first loses the modulus,
        // so the magnitude of each half is below p/2.
        let words = element.words();
        // The compiler would turn a mask into a branch, which is mispredicted half of the time.
        let subtrahend = &const { &[[0; 4], F::MODULUS] }[words[0] as usize & 1];
        let ([a, b, c, d], _) = difference(&words, subtrahend);
        let highest = (d.cast_signed() >> 1).cast_unsigned();
        Self::from_words(sum(
            &[a >> 1 | b << 63, b >> 1 | c << 63, c >> 1 | d << 63, highest],
            &OFFSET,
        ))
    }

    fn unpack(&self) -> F {
        if self.is_blank() {
            return F::ZERO;
        }
        let half = F::from_words(self.reduced());
        half.add(&half)
    }

    fn negated(&self) -> Self {
        Self::from_words(difference(&sum(&OFFSET, &OFFSET), &self.0).0)
    }

    fn is_blank(&self) -> bool {
        self.0 == [0; 4]
    }
}

impl<F: SimdPrimeField> Stored<NARROW> for Element<F> {
    const TOP_BITS: u32 = TOP_BITS;

    #[inline(always)]
    fn limbs(elements: [&Self; 4]) -> Half<NARROW> {
        let [a, b, c, d] = Quad::transposed(elements.map(|element| Quad::from_words(element.0)));
        [
            a,
            a.shr::<51>().or(b.shl::<13>()),
            b.shr::<38>().or(c.shl::<26>()),
            c.shr::<25>().or(d.shl::<39>()),
            d.shr::<12>(),
        ]
    }

    #[inline(always)]
    fn from_limbs([a, b, c, d, e]: Half<NARROW>) -> [Self; 4] {
        let words = [
            a.or(b.shl::<51>()),
            b.shr::<13>().or(c.shl::<38>()),
            c.shr::<26>().or(d.shl::<25>()),
            d.shr::<39>().or(e.shl::<12>()),
        ];
        Quad::transposed(words).map(|row| Self::from_words(row.words()))
    }
}

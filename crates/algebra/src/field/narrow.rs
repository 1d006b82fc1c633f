//! Montgomery products with nine limbs of 29 bits, for WebAssembly.
//!
//! WebAssembly has neither a carry flag nor the upper half of a product of words. With such narrow
//! limbs, a whole column of products fits into one word. Elements keep their four words and
//! R = 2^256, so all portable code can use these products.

use std::ops::{Add, Mul};

use ark_bn254::Fq2;

use super::{BaseField, SimdPrimeField, difference, negated_inverse};

/// Whether the fields use these products. Tests run them on every target.
pub(crate) const IS_USED: bool = cfg!(target_arch = "wasm32");

pub(crate) const LIMBS: usize = 9;
pub(crate) const LIMB_BITS: u32 = 29;
/// Bits of the topmost limb of a number below R.
pub(crate) const TOP_BITS: u32 = 256 % LIMB_BITS;

/// A `u64`, or its range in the model of bounds.
pub(crate) trait Word: Copy + From<u64> + Add<Output = Self> + Mul<Output = Self> {
    /// The lowest `bits`, and the others.
    fn split(self, bits: u32) -> (Self, Self);
    /// The lowest `bits` of a product, which may overflow.
    fn low_product(self, factor: u64, bits: u32) -> Self;
}

impl Word for u64 {
    #[inline(always)]
    fn split(self, bits: u32) -> (u64, u64) {
        (self & ((1 << bits) - 1), self >> bits)
    }

    #[inline(always)]
    fn low_product(self, factor: u64, bits: u32) -> u64 {
        self.wrapping_mul(factor).split(bits).0
    }
}

/// A loop over the limbs. The compiler would not unroll all of them.
macro_rules! each_limb {
    (|$i:ident| $body:expr) => { each_limb!($i, $body, 0 1 2 3 4 5 6 7 8) };
    ($i:ident, $body:expr, $($index:literal)*) => {{ $({ let $i: usize = $index; $body; })* }};
}

/// A number in limbs without carries.
pub(crate) struct Columns<W>([W; 2 * LIMBS]);

impl<W: Word> Columns<W> {
    #[inline(always)]
    pub(crate) fn zero() -> Self {
        Self([0.into(); _])
    }

    #[inline(always)]
    fn add_row(&mut self, first: usize, factor: W, limbs: &[W]) {
        for (j, limb) in limbs.iter().enumerate() {
            self.0[first + j] = self.0[first + j] + factor * *limb;
        }
    }

    #[inline(always)]
    pub(crate) fn plus_product(mut self, a: &[W; LIMBS], b: &[W; LIMBS]) -> Self {
        each_limb!(|i| self.add_row(i, a[i], b));
        self
    }

    #[inline(always)]
    pub(crate) fn plus_square(mut self, a: &[W; LIMBS]) -> Self {
        each_limb!(|i| {
            self.add_row(2 * i, a[i], &[a[i]]);
            self.add_row(2 * i + 1, a[i] + a[i], &a[i + 1..]);
        });
        self
    }

    /// Adds the multiple of p that cancels the lowest 256 bits. Returns the limbs from the one that
    /// has the last [`TOP_BITS`] of them. The topmost limb keeps its carry.
    #[inline(always)]
    pub(crate) fn reduced<F: SimdPrimeField>(mut self) -> [W; LIMBS] {
        let p = limbs(&F::MODULUS).map(W::from);
        let cancelling = const { negated_inverse(F::MODULUS[0]) % (1 << LIMB_BITS) };
        each_limb!(|i| {
            let bits = if i < LIMBS - 1 { LIMB_BITS } else { TOP_BITS };
            self.add_row(i, self.0[i].low_product(cancelling, bits), &p);
            self.carry(i);
        });
        (LIMBS..2 * LIMBS - 2).for_each(|i| self.carry(i));
        std::array::from_fn(|i| self.0[LIMBS - 1 + i])
    }

    #[inline(always)]
    fn carry(&mut self, i: usize) {
        let (low, high) = self.0[i].split(LIMB_BITS);
        (self.0[i], self.0[i + 1]) = (low, self.0[i + 1] + high);
    }
}

#[inline(always)]
fn limbs(&[a, b, c, d]: &[u64; 4]) -> [u64; LIMBS] {
    let ab = a >> 58 | b << 6;
    let bc = b >> 52 | c << 12;
    let cd = c >> 46 | d << 18;
    [a, a >> 29, ab, b >> 23, bc, c >> 17, cd, d >> 11, d >> 40].map(|limb| limb.split(LIMB_BITS).0)
}

/// The columns divided by R. They must be below R p.
#[inline(always)]
fn element<F: SimdPrimeField>(columns: Columns<u64>) -> F {
    let [a, b, c, d, e, f, g, h, i] = columns.reduced::<F>();
    let words = [
        a >> 24 | b << 5 | c << 34 | d << 63,
        d >> 1 | e << 28 | f << 57,
        f >> 7 | g << 22 | h << 51,
        h >> 13 | i << 16,
    ];
    // Few products reach p, so a branch costs less than a subtraction without a carry flag.
    if words[3] < F::MODULUS[3] {
        return F::from_words(words);
    }
    let (less, is_below) = difference(&words, &F::MODULUS);
    F::from_words(if is_below { words } else { less })
}

#[inline(never)]
pub(crate) fn product<F: SimdPrimeField>(a: &F, b: &F) -> F {
    element(Columns::zero().plus_product(&limbs(&a.words()), &limbs(&b.words())))
}

#[inline(never)]
pub(crate) fn square<F: SimdPrimeField>(a: &F) -> F {
    element(Columns::zero().plus_square(&limbs(&a.words())))
}

/// `a · b + c · d` with one reduction.
#[inline(never)]
pub(crate) fn sum_of_products<F: SimdPrimeField>(a: &F, b: &F, c: &F, d: &F) -> F {
    let first = Columns::zero().plus_product(&limbs(&a.words()), &limbs(&b.words()));
    element(first.plus_product(&limbs(&c.words()), &limbs(&d.words())))
}

/// (a0 + a1 u)(b0 + b1 u), where u² = −1.
#[inline(never)]
pub(crate) fn fq2_product(a: &Fq2, b: &Fq2) -> Fq2 {
    let real = sum_of_products(&a.c0, &b.c0, &a.c1.neg(), &b.c1);
    Fq2::new(real, sum_of_products(&a.c0, &b.c1, &a.c1, &b.c0))
}

#[inline(never)]
pub(crate) fn fq2_square(Fq2 { c0, c1 }: &Fq2) -> Fq2 {
    let sum = BaseField::add(c0, c1);
    let twice = BaseField::add(c0, c0);
    Fq2::new(product(&sum, &c0.sub(c1)), product(&twice, c1))
}

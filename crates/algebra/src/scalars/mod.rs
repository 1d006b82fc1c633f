//! Arithmetic on eight scalars of BLS12-381 at a time, for hashes over that field.

use blstrs::Scalar;

use crate::Instructions;
use crate::field::SimdPrimeField;
use crate::kernels::with_kernel;
use crate::simd::packed::Packed;
use crate::simd::{Lazy, Simd as _, Work};

/// Work on eight scalars at a time. [`Self::run`] must always be inlined, so that it is compiled
/// for the processor's instructions.
pub trait ScalarWork {
    /// The result.
    type Output;
    /// Does the work with the given operations.
    fn run<S: ScalarSimd>(self, simd: S) -> Self::Output;
}

/// The operations on eight scalars.
///
/// Results are not fully reduced. Their bounds are in multiples of the modulus: 0.51 for loaded and
/// [`Self::reduced`] elements. Sums add the bounds, and must be reduced before they are multiplied.
/// These are the bounds with AVX2. With AVX-512, elements may be twice as large, but there is room
/// for all that the bounds allow.
pub trait ScalarSimd: Copy {
    /// Eight scalars.
    type Lanes: Copy + Send + Sync + 'static;

    /// Loads eight scalars.
    fn load(self, scalars: [&Scalar; 8]) -> Self::Lanes;
    /// Stores eight scalars, which must be reduced.
    fn store(self, lanes: &Self::Lanes) -> [Scalar; 8];
    /// `a + b`.
    fn add(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// `a · b`. With factors below A and B, the result is below 0.51 + 0.91 A B. A B must be below
    /// 0.65.
    fn mul(self, a: &Self::Lanes, b: &Self::Lanes) -> Self::Lanes;
    /// `a · b + c · d`. The bounds are those of [`Self::mul`], with A B + C D instead of A B.
    fn mul_add(
        self,
        a: &Self::Lanes,
        b: &Self::Lanes,
        c: &Self::Lanes,
        d: &Self::Lanes,
    ) -> Self::Lanes;
    /// Reduces elements below 4, which are the sum of four products at most.
    fn reduced(self, a: &Self::Lanes) -> Self::Lanes;
}

/// Runs the work with vector instructions. Returns `None` if the processor has none that help.
pub fn with_vectors<W: ScalarWork>(work: W) -> Option<W::Output> {
    with_kernel!(Prime, Instructions::Best, |simd, _| simd.with_instructions(On(simd, work)))
}

type Prime = ark_bls12_381::Fr;

/// Work, and the instructions that it uses.
struct On<S, W>(S, W);

impl<S: Lazy<Lanes: 'static, Element: Packed<Field = Prime>>, W: ScalarWork> Work for On<S, W> {
    type Output = W::Output;

    #[inline(always)]
    fn run(self) -> W::Output {
        self.1.run(Operations(self.0))
    }
}

#[derive(Clone, Copy)]
struct Operations<S>(S);

impl<S: Lazy<Lanes: 'static, Element: Packed<Field = Prime>>> ScalarSimd for Operations<S> {
    type Lanes = S::Lanes;

    #[inline(always)]
    fn load(self, scalars: [&Scalar; 8]) -> S::Lanes {
        let pack = |scalar: &Scalar| Prime::from_words(blst::blst_fr::from(*scalar).l);
        let packed = scalars.map(|scalar| S::Element::pack(&pack(scalar)));
        self.0.gather(packed.each_ref())
    }

    #[inline(always)]
    fn store(self, lanes: &S::Lanes) -> [Scalar; 8] {
        let packed = self.0.scattered(lanes);
        packed.map(|element| blst::blst_fr { l: element.unpack().words() }.into())
    }

    #[inline(always)]
    fn add(self, a: &S::Lanes, b: &S::Lanes) -> S::Lanes {
        self.0.lazy_add(a, b)
    }

    #[inline(always)]
    fn mul(self, a: &S::Lanes, b: &S::Lanes) -> S::Lanes {
        self.0.mul(a, b)
    }

    #[inline(always)]
    fn mul_add(self, a: &S::Lanes, b: &S::Lanes, c: &S::Lanes, d: &S::Lanes) -> S::Lanes {
        self.0.mul_add(a, b, c, d)
    }

    #[inline(always)]
    fn reduced(self, a: &S::Lanes) -> S::Lanes {
        self.0.weakly_reduced(a)
    }
}

#[cfg(test)]
mod tests {
    #[cfg(target_arch = "x86_64")]
    mod bounds;

    use super::{ScalarSimd, ScalarWork, with_vectors};
    use blstrs::Scalar;
    use ff::Field;

    /// Computes `a · b + c · d + a` in each lane.
    struct Example<'a>([[&'a Scalar; 8]; 4]);

    impl ScalarWork for Example<'_> {
        type Output = [Scalar; 8];

        #[inline(always)]
        fn run<S: ScalarSimd>(self, simd: S) -> [Scalar; 8] {
            let [a, b, c, d] = self.0.map(|scalars| simd.load(scalars));
            let products = simd.mul_add(&a, &b, &c, &d);
            let parts = simd.add(&simd.mul(&a, &b), &simd.mul(&c, &d));
            let [whole, parts] = [products, parts].map(|sum| simd.reduced(&simd.add(&sum, &a)));
            let stored = simd.store(&whole);
            assert_eq!(stored, simd.store(&parts));
            stored
        }
    }

    #[test]
    #[ignore = "needs a processor with AVX2 and FMA"]
    fn with_avx2_eight_scalars_at_once_give_what_each_gives_alone() {
        let mut scalars = vec![Scalar::ZERO, Scalar::ONE, -Scalar::ONE, Scalar::from(u64::MAX)];
        for bits in [50, 51, 52, 104, 153, 204, 208, 254] {
            let power = Scalar::from(2).pow_vartime([bits]);
            scalars.extend([power, power - Scalar::ONE, -power]);
        }
        for (shift, first) in scalars.iter().enumerate() {
            let at = |index: usize| &scalars[(shift + index) % scalars.len()];
            let factors = [0, 3, 7, 11].map(|side| std::array::from_fn(|lane| at(side * lane)));
            let results = with_vectors(Example(factors)).unwrap();
            for (lane, result) in results.iter().enumerate() {
                let [a, b, c, d] = factors.map(|scalars: [&Scalar; 8]| scalars[lane]);
                assert_eq!(*result, a * b + c * d + a, "lane {lane}, from {first}");
            }
        }
    }
}

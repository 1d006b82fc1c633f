//! Compares the operations on eight elements with arkworks, element by element.
//!
//! A test cannot skip itself while it runs. So each kernel's tests are ignored, and
//! `scripts/test.sh` runs those whose instructions the processor has. One default test calls those
//! of the kernels that proofs use here.

use std::array::from_fn;

use ark_ff::{AdditiveGroup as _, Field as _};
use blst::blst_fp;

#[cfg(target_arch = "x86_64")]
use super::ifma;
use super::packed::Packed;
use super::{Lazy, Simd, fma};
use crate::field::bls12_381::MODULUS;
use crate::field::{BaseField, SimdPrimeField};
use crate::tests::cases::{self, Reference};

fn for_cases<F: Reference>(check: impl Fn([F; 8], [F; 8])) {
    let mut rng = cases::rng(3);
    for _ in 0..cases::count(1000) {
        let elements = cases::elements::<F>(&mut rng, 16);
        check(from_fn(|i| elements[i]), from_fn(|i| elements[8 + i]));
    }
}

#[inline(never)]
fn gathered<F: Reference, S: Simd<Element: Packed<Field = F::Ours>>>(
    simd: S,
    elements: [F; 8],
) -> S::Lanes {
    simd.gather(elements.map(|element| S::Element::pack(&element.ours())).each_ref())
}

#[inline(never)]
fn scattered<S: Simd>(simd: S, lanes: &S::Lanes) -> [<S::Element as Packed>::Field; 8] {
    simd.scattered(lanes).map(|element| element.unpack())
}

/// Compares the operations of [`Simd`]. `factor` prepares a difference for a product.
fn assert_is_arkworks<F: Reference, S: Simd<Element: Packed<Field = F::Ours>>>(
    simd: S,
    factor: impl Fn(&S::Lanes) -> S::Lanes,
) {
    for_cases::<F>(|x, y| {
        let a = &gathered(simd, x);
        let b = &gathered(simd, y);
        let is = |lanes: S::Lanes, expected: &dyn Fn(usize) -> F| {
            assert_eq!(scattered(simd, &lanes), from_fn(|i| expected(i).ours()), "{x:?}, {y:?}");
        };
        let reduced = |lanes: S::Lanes| simd.weakly_reduced(&lanes);
        let difference = simd.sub::<2>(a, b);
        let other = simd.sub::<2>(b, a);
        is(*a, &|i| x[i]);
        is(simd.mul(a, b), &|i| x[i] * y[i]);
        is(simd.mul_add(a, b, b, b), &|i| (x[i] + y[i]) * y[i]);
        is(reduced(simd.add(a, b)), &|i| x[i] + y[i]);
        is(reduced(difference), &|i| x[i] - y[i]);
        is(reduced(simd.sub::<1>(a, a)), &|_| F::ZERO);
        is(reduced(simd.sub_twice::<6>(a, b, &other)), &|i| (x[i] - y[i]).double() - y[i]);
        let c = &factor(&difference);
        let d = &factor(&other);
        is(simd.mul(c, c), &|i| (x[i] - y[i]).square());
        is(simd.mul_add(c, d, c, d), &|i| -(x[i] - y[i]).square().double());
        let mut out = *a;
        simd.mul_assign(&mut out, b);
        is(out, &|i| x[i] * y[i]);
        simd.set_square(&mut out, a);
        is(reduced(out), &|i| x[i].square());
        is(simd.square(a), &|i| x[i].square());
        is(reduced(simd.loose_square(b)), &|i| y[i].square());
        simd.set_loose_product(&mut out, a, b);
        is(reduced(simd.loose_sub::<2>(&out, b)), &|i| x[i] * y[i] - y[i]);
        for mask in [0, 0x0f, 0x33, 0x55, 0xff] {
            let expected = |i: usize| if mask >> i & 1 == 1 { -x[i] } else { x[i] };
            is(reduced(simd.negate_where::<2>(a, mask)), &expected);
            is(reduced(simd.loose_negate_where::<2>(a, mask)), &expected);
        }
        is(simd.rotated::<1>(a), &|i| x[(i + 1) % 8]);
        is(simd.rotated::<2>(a), &|i| x[(i + 2) % 8]);
        is(simd.rotated::<4>(a), &|i| x[(i + 4) % 8]);
    });
}

/// Only fields of coordinates have room for [`Simd::inverses`].
fn assert_inverts<F: Reference, S: Simd<Element: Packed<Field = F::Ours>>>(simd: S) {
    for_cases::<F>(|x, _| {
        let inverses = simd.inverses(&gathered(simd, x)).map(|lanes| scattered(simd, &lanes));
        let has_zero = x.contains(&F::ZERO);
        assert_eq!(inverses, (!has_zero).then(|| x.map(|value| value.inverse().unwrap().ours())));
    });
}

fn assert_lazy_is_arkworks<F, S>(simd: S)
where
    F: Reference<Ours = F> + SimdPrimeField,
    S: Lazy<Element: Packed<Field = F>>,
{
    assert_is_arkworks::<F, S>(simd, |difference| simd.carried(difference));
    for_cases::<F>(|x, y| {
        let [a, b] =
            [x, y].map(|values| simd.lanes_of(values.map(|value| value.words()).each_ref()));
        let is = |lanes: S::Lanes, expected: &dyn Fn(usize) -> F| {
            assert_eq!(simd.numbers_of(&lanes), from_fn(|i| expected(i).words()), "{x:?}, {y:?}");
        };
        let difference = simd.lazy_sub::<16>(&a, &b);
        let mut out = S::ZERO;
        is(a, &|i| x[i]);
        is(simd.weakly_reduced(&simd.lazy_add(&difference, &b)), &|i| x[i]);
        simd.set_lazy_product(&mut out, &difference, &gathered(simd, y));
        is(out, &|i| (x[i] - y[i]) * y[i]);
        simd.set_fixed_product(&mut out, &difference, &simd.fixed(&S::Element::pack(&y[0])));
        is(out, &|i| (x[i] - y[i]) * y[0]);
    });
}

/// `is_reduced` checks what the tests of the bounds assume of a packed element.
fn assert_packs<F: Reference, E: Packed<Field = F::Ours>>(is_reduced: impl Fn(&E) -> bool) {
    for_cases::<F>(|elements, _| {
        for element in elements {
            let packed = E::pack(&element.ours());
            assert_eq!(packed.unpack(), element.ours());
            assert_eq!(packed.negated().unpack(), (-element).ours());
            assert!(is_reduced(&packed) && (element == F::ZERO || !packed.is_blank()), "{element}");
        }
    });
}

fn assert_packs_254<F: Reference<Ours = F> + SimdPrimeField>() {
    let top = F::MODULUS[3];
    #[cfg(target_arch = "x86_64")]
    assert_packs::<F, ifma::memory::narrow::Element<F>>(|element| element.words()[3] <= top);
    assert_packs::<F, fma::memory::narrow::Element<F>>(|element| {
        element.words()[3].abs_diff(fma::memory::narrow::OFFSET[3]) <= top / 2 + 1
    });
}

#[test]
fn packing_keeps_the_element_and_reduces_it() {
    assert_packs::<ark_bls12_381::Fq, fma::memory::wide::Element>(|element| {
        element.0[5].abs_diff(fma::memory::wide::OFFSET[5]) <= MODULUS[5] / 2 + 1
    });
    #[cfg(target_arch = "x86_64")]
    assert_packs::<ark_bls12_381::Fq, ifma::memory::wide::Element>(|element| {
        element.0[5] <= MODULUS[5]
    });
    assert_packs_254::<ark_bn254::Fq>();
    assert_packs_254::<ark_bn254::Fr>();
    assert_packs_254::<ark_bls12_381::Fr>();
}

/// Limbs at the ends of their range do not occur in random elements. The kernels see the Montgomery
/// form, with limbs of 48 bits that have signs, or of 52 bits that have none.
fn assert_extreme_limbs_multiply<S: Simd<Element: Packed<Field = blst_fp>>>(simd: S) {
    let two = ark_bls12_381::Fq::from(2);
    let repeated = |bits: u64, limb: ark_bls12_381::Fq| {
        let number: ark_bls12_381::Fq = (0..7).map(|i| limb * two.pow([bits * i])).sum();
        number / two.pow([8 * bits])
    };
    let half = two.pow([47]);
    let one = ark_bls12_381::Fq::ONE;
    let signed = [half, half - one, one].map(|limb| repeated(48, limb));
    let [a, b, c] = signed;
    let values = [a, -a, b, -b, c, -c, repeated(52, two.pow([52]) - one), repeated(52, one)];
    for shift in 0..8 {
        let others = from_fn(|i| values[(i + shift) % 8]);
        let difference = simd.sub::<2>(&gathered(simd, values), &gathered(simd, others));
        let expected = from_fn(|i| (values[i] - others[i]).square().double().ours());
        let sum = simd.mul_add(&difference, &difference, &difference, &difference);
        assert_eq!(scattered(simd, &sum), expected);
    }
}

/// With IFMA, these numbers are n p - 1, n p and n p + 1, at which the quotient changes.
fn assert_reduces_at_multiples<S: Simd<Element: Packed<Field = blst_fp>>>(simd: S) {
    let unit = ark_bls12_381::Fq::from(2).pow([8 * 52]).inverse().unwrap();
    let elements = from_fn(|i| if i % 2 == 0 { unit } else { ark_bls12_381::Fq::ZERO });
    let modulus = simd.sub::<1>(&S::ZERO, &S::ZERO);
    let offsets = gathered(simd, elements);
    let mut multiple = S::ZERO;
    for n in 1..1000 {
        multiple = simd.add(&multiple, &modulus);
        let above = simd.weakly_reduced(&simd.add(&multiple, &offsets));
        let below = simd.weakly_reduced(&simd.sub::<0>(&multiple, &offsets));
        assert_eq!(scattered(simd, &above), elements.map(|element| element.ours()), "{n} p");
        assert_eq!(scattered(simd, &below), elements.map(|element| (-element).ours()), "{n} p");
    }
}

/// A difference of equal elements may be a multiple of the modulus.
fn assert_zero_has_no_inverse<S: Simd>(simd: S) {
    let one = simd.splat(&Packed::pack(&BaseField::ONE));
    for zero in [S::ZERO, simd.sub::<1>(&one, &one)] {
        assert!(simd.inverses(&zero).is_none());
    }
}

fn assert_381_is_arkworks<S: Simd<Element: Packed<Field = blst_fp>>>(simd: S) {
    // This enlarges the factors of IFMA, which has the room.
    assert_is_arkworks::<ark_bls12_381::Fq, _>(simd, |factor| simd.sub::<170>(factor, &S::ZERO));
    assert_inverts::<ark_bls12_381::Fq, _>(simd);
    assert_extreme_limbs_multiply(simd);
    assert_reduces_at_multiples(simd);
    assert_zero_has_no_inverse(simd);
}

macro_rules! assert_254_is_arkworks {
    ($simd:expr) => {
        assert_inverts::<ark_bn254::Fq, _>($simd.unwrap());
        assert_lazy_is_arkworks::<ark_bn254::Fq, _>($simd.unwrap());
        assert_lazy_is_arkworks::<ark_bn254::Fr, _>($simd.unwrap());
        assert_lazy_is_arkworks::<ark_bls12_381::Fr, _>($simd.unwrap());
    };
}

/// Defines the test of a kernel in all fields.
macro_rules! kernel_test {
    ($(#[$attribute:meta])* $name:ident, $wide:ty, $narrow:ty, $detect:ident) => {
        #[test]
        $(#[$attribute])*
        fn $name() {
            assert_381_is_arkworks(<$wide>::$detect().unwrap());
            assert_254_is_arkworks!(<$narrow>::$detect());
        }
    };
}

#[cfg(target_arch = "x86_64")]
kernel_test! {
    #[ignore = "needs AVX2 and FMA"]
    with_avx2_operations_are_those_of_arkworks, fma::Fma381, fma::Fma254<_>, detect
}
#[cfg(target_arch = "x86_64")]
kernel_test! {
    #[ignore = "needs AVX-512"]
    with_avx512_operations_are_those_of_arkworks, fma::Fma381, fma::Fma254<_>, detect_avx512
}
#[cfg(target_arch = "x86_64")]
kernel_test! {
    #[ignore = "needs AVX-512 IFMA"]
    with_ifma_operations_are_those_of_arkworks, ifma::Ifma381, ifma::Ifma254<_>, detect
}
#[cfg(target_arch = "aarch64")]
kernel_test!(neon_computes_what_arkworks_does, fma::Fma381, fma::Fma254<_>, detect);

#[test]
#[cfg(target_arch = "x86_64")]
fn the_fastest_kernels_of_this_processor_pass_their_tests() {
    if ifma::Ifma381::detect().is_some() {
        with_ifma_operations_are_those_of_arkworks();
    } else if fma::Fma381::detect_avx512().is_some() {
        with_avx512_operations_are_those_of_arkworks();
    } else if fma::Fma381::detect().is_some() {
        with_avx2_operations_are_those_of_arkworks();
    } else {
        assert!(fma::Fma254::<ark_bn254::Fq>::detect().is_none());
    }
}

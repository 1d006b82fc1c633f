//! Compares the operations on eight elements with arkworks, element by element.
//!
//! A test cannot skip itself while it runs. So each kernel's tests are ignored, and
//! `scripts/test.sh` runs those whose instructions the processor has. One default test calls those
//! of the kernels that proofs use here.

use std::array::from_fn;

use blst::blst_fp;

use super::packed::{Limbs, Packed, multiple_of_p};
use super::{Lazy, Simd, fma254};
#[cfg(target_arch = "x86_64")]
use super::{fma, ifma, ifma254};
use crate::field::{BaseField, Prime254};
use crate::tests::cases::{self, Reference};

fn for_cases<F: Reference>(check: impl Fn([F; 8], [F; 8])) {
    let mut rng = cases::rng(3);
    for _ in 0..cases::count(1000) {
        let elements = cases::elements::<F>(&mut rng, 16);
        check(from_fn(|i| elements[i]), from_fn(|i| elements[8 + i]));
    }
}

fn zip(
    a: &[blst_fp; 8],
    b: &[blst_fp; 8],
    op: impl Fn(&blst_fp, &blst_fp) -> blst_fp,
) -> [blst_fp; 8] {
    from_fn(|i| op(&a[i], &b[i]))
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
        let (a, b) = (&gathered(simd, x), &gathered(simd, y));
        let is = |lanes: S::Lanes, expected: &dyn Fn(usize) -> F| {
            assert_eq!(scattered(simd, &lanes), from_fn(|i| expected(i).ours()), "{x:?}, {y:?}");
        };
        let reduced = |lanes: S::Lanes| simd.weakly_reduced(&lanes);
        let (difference, other) = (simd.sub::<2>(a, b), simd.sub::<2>(b, a));
        is(*a, &|i| x[i]);
        is(simd.mul(a, b), &|i| x[i] * y[i]);
        is(simd.mul_add(a, b, b, b), &|i| (x[i] + y[i]) * y[i]);
        is(reduced(simd.add(a, b)), &|i| x[i] + y[i]);
        is(reduced(difference), &|i| x[i] - y[i]);
        is(reduced(simd.sub::<1>(a, a)), &|_| F::ZERO);
        is(reduced(simd.sub_twice::<6>(a, b, &other)), &|i| (x[i] - y[i]).double() - y[i]);
        let (c, d) = (&factor(&difference), &factor(&other));
        is(simd.mul(c, c), &|i| (x[i] - y[i]).square());
        is(simd.mul_add(c, d, c, d), &|i| -(x[i] - y[i]).square().double());
        let mut out = *a;
        simd.mul_assign(&mut out, b);
        is(out, &|i| x[i] * y[i]);
        simd.set_square(&mut out, a);
        is(reduced(out), &|i| x[i].square());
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
        assert_eq!(inverses, (!has_zero).then(|| x.map(|it| it.inverse().unwrap().ours())));
    });
}

fn assert_lazy_is_arkworks<F, S>(simd: S)
where
    F: Reference<Ours = F> + Prime254,
    S: Lazy<Element: Packed<Field = F>>,
{
    assert_is_arkworks::<F, S>(simd, |difference| simd.carried(difference));
    for_cases::<F>(|x, y| {
        let [a, b] = [x, y].map(|it| simd.lanes_of(it.map(|it| it.words()).each_ref()));
        let is = |lanes: S::Lanes, expected: &dyn Fn(usize) -> F| {
            assert_eq!(simd.numbers_of(&lanes), from_fn(|i| expected(i).words()), "{x:?}, {y:?}");
        };
        let (difference, mut out) = (simd.lazy_sub::<16>(&a, &b), S::ZERO);
        is(a, &|i| x[i]);
        is(simd.weakly_reduced(&simd.lazy_add(&difference, &b)), &|i| x[i]);
        simd.set_lazy_product(&mut out, &difference, &gathered(simd, y));
        is(out, &|i| (x[i] - y[i]) * y[i]);
        simd.set_fixed_product(&mut out, &difference, &simd.fixed(&S::Element::pack(&y[0])));
        is(out, &|i| (x[i] - y[i]) * y[0]);
    });
}

/// The limbs are carried, and the elements are below 1.001 p.
fn assert_bounded<const BITS: u32, S: Simd<Element = Limbs<BITS>>>(simd: S, lanes: &S::Lanes) {
    // The top limb of p has 24 or 17 bits. That is precise enough to check for an excess of a
    // thousandth.
    let top = multiple_of_p::<BITS>(1)[7];
    for Limbs(limbs) in simd.scattered(lanes) {
        assert!(
            limbs.iter().all(|it| it >> BITS == 0) && limbs[7] <= top + top / 1000,
            "{limbs:?}"
        );
    }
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

fn assert_packs_254<F: Reference<Ours = F> + Prime254>() {
    let top = F::MODULUS[3];
    #[cfg(target_arch = "x86_64")]
    assert_packs::<F, ifma254::memory::Element<F>>(|it| it.words()[3] <= top);
    assert_packs::<F, fma254::memory::Element<F>>(|it| {
        it.words()[3].abs_diff(fma254::memory::OFFSET[3]) <= top / 2 + 1
    });
}

#[test]
fn packing_keeps_the_element_and_reduces_it() {
    assert_packs::<ark_bls12_381::Fq, Limbs<51>>(|it| it.0[7] <= multiple_of_p::<51>(1)[7]);
    assert_packs::<ark_bls12_381::Fq, Limbs<52>>(|it| it.0[7] <= multiple_of_p::<52>(1)[7]);
    assert_packs_254::<ark_bn254::Fq>();
    assert_packs_254::<ark_bn254::Fr>();
    assert_packs_254::<ark_bls12_381::Fr>();
}

/// The element with the given limbs, which need not be reduced: Σ limb · 2^(BITS · i), in the
/// Montgomery form of [`Limbs`].
fn element_of<const BITS: u32>(limbs: &Limbs<BITS>) -> blst_fp {
    let shift = Limbs::<BITS>([0, 1, 0, 0, 0, 0, 0, 0])
        .unpack()
        .mul(&Limbs::<BITS>([1, 0, 0, 0, 0, 0, 0, 0]).unpack().invert());
    limbs.0.iter().rev().fold(blst_fp::ZERO, |sum, limb| {
        sum.mul(&shift).add(&Limbs::<BITS>([*limb, 0, 0, 0, 0, 0, 0, 0]).unpack())
    })
}

/// Multiplies limbs that are as large as possible. They do not occur in random elements.
fn assert_full_limbs_multiply<const BITS: u32, S: Simd<Element = Limbs<BITS>>>(simd: S) {
    let mask = (1 << BITS) - 1;
    // Full limbs below p, 16 p and 120 p, which are as large as the bounds for products of two
    // allow.
    let full = [1, 16, 120].map(|multiple| {
        Limbs([mask, mask, mask, mask, mask, mask, mask, multiple_of_p::<BITS>(multiple)[7] - 1])
    });
    let sparse = Limbs([mask, 0, mask, 0, mask, 0, mask, 0]);
    let low = Limbs([mask, 0, 0, 0, 0, 0, 0, 0]);
    let values = [
        full[0],
        sparse,
        full[1],
        Limbs([0, 0, 0, 0, 0, 0, mask, 1]),
        full[2],
        low,
        sparse,
        full[2],
    ];
    let elements = values.each_ref().map(element_of);
    for shift in 0..8 {
        let mut others = values;
        others.rotate_left(shift);
        let other_elements = others.each_ref().map(element_of);
        let (a, b) = (simd.gather(values.each_ref()), simd.gather(others.each_ref()));
        let product = simd.mul(&a, &b);
        assert_eq!(scattered(simd, &product), zip(&elements, &other_elements, |x, y| x.mul(y)));
        let sum = simd.mul_add(&a, &b, &b, &b);
        let expected = zip(&elements, &other_elements, |x, y| x.mul(y).add(&y.square()));
        assert_eq!(scattered(simd, &sum), expected);
        assert_bounded(simd, &product);
        assert_bounded(simd, &sum);
    }
}

/// Reduces numbers at which the quotient changes: n p - 1, n p and n p + 1. The estimated quotient
/// must not be too large.
fn assert_reduces_at_multiples<const BITS: u32, S: Simd<Element = Limbs<BITS>>>(simd: S) {
    let unit = Limbs::<BITS>([1, 0, 0, 0, 0, 0, 0, 0]).unpack();
    for n in 1..1000 {
        let [mut below, at, mut above] = [multiple_of_p::<BITS>(n); 3];
        // Adding or subtracting 1 neither carries nor borrows, because the lowest limb of these
        // multiples is never at an end of its range.
        assert!(at[0] > 0 && at[0] < (1 << BITS) - 1);
        below[0] -= 1;
        above[0] += 1;
        let numbers = [below, at, above, below, at, above, below, at].map(Limbs);
        let reduced = simd.weakly_reduced(&simd.gather(numbers.each_ref()));
        assert_bounded(simd, &reduced);
        let expected = [unit.neg(), blst_fp::ZERO, unit];
        assert_eq!(scattered(simd, &reduced), from_fn(|i| expected[i % 3]), "{n} p");
    }
}

fn assert_zero_has_no_inverse<const BITS: u32, S: Simd<Element = Limbs<BITS>>>(simd: S) {
    for zero in [Limbs::BLANK, Limbs(multiple_of_p::<BITS>(1))] {
        assert!(simd.inverses(&simd.splat(&zero)).is_none());
    }
}

macro_rules! assert_254_is_arkworks {
    ($simd:expr) => {
        assert_inverts::<ark_bn254::Fq, _>($simd.unwrap());
        assert_lazy_is_arkworks::<ark_bn254::Fq, _>($simd.unwrap());
        assert_lazy_is_arkworks::<ark_bn254::Fr, _>($simd.unwrap());
        assert_lazy_is_arkworks::<ark_bls12_381::Fr, _>($simd.unwrap());
    };
}

#[test]
#[cfg(target_arch = "x86_64")]
#[ignore = "needs AVX-512"]
fn with_avx512_products_are_those_of_arkworks() {
    assert_254_is_arkworks!(fma254::Fma254::detect_avx512());
}

#[test]
#[cfg(target_arch = "aarch64")]
fn neon_computes_what_arkworks_does() {
    assert_254_is_arkworks!(fma254::Fma254::detect());
}

macro_rules! kernel_tests {
    ($module:ident, $simd:ty, $simd254:ty, $bits:literal, $needs:literal) => {
        mod $module {
            use super::*;

            fn simd() -> $simd {
                <$simd>::detect().expect($needs)
            }

            #[test]
            #[ignore = $needs]
            fn fields_of_381_bits_compute_what_arkworks_does() {
                let simd = simd();
                // Factors are nearly as large as a sum of two products allows.
                let enlarged = |it: &_| simd.sub::<170>(it, &<$simd>::ZERO);
                assert_is_arkworks::<ark_bls12_381::Fq, _>(simd, enlarged);
                assert_inverts::<ark_bls12_381::Fq, _>(simd);
            }

            #[test]
            #[ignore = $needs]
            fn fields_of_254_and_255_bits_compute_what_arkworks_does() {
                assert_254_is_arkworks!(<$simd254>::detect());
            }

            #[test]
            #[ignore = $needs]
            fn multiples_of_the_modulus_are_taken_away_wherever_a_quotient_changes() {
                assert_reduces_at_multiples::<$bits, _>(simd());
            }

            #[test]
            #[ignore = $needs]
            fn full_limbs_multiply_as_in_blst() {
                assert_full_limbs_multiply::<$bits, _>(simd());
            }

            #[test]
            #[ignore = $needs]
            fn zero_has_no_inverse_whether_it_is_written_as_zero_or_as_the_modulus() {
                assert_zero_has_no_inverse::<$bits, _>(simd());
            }

            pub(super) fn all() {
                fields_of_381_bits_compute_what_arkworks_does();
                fields_of_254_and_255_bits_compute_what_arkworks_does();
                multiples_of_the_modulus_are_taken_away_wherever_a_quotient_changes();
                full_limbs_multiply_as_in_blst();
                zero_has_no_inverse_whether_it_is_written_as_zero_or_as_the_modulus();
            }
        }
    };
}

#[cfg(target_arch = "x86_64")]
kernel_tests!(with_avx2, fma::Fma, fma254::Fma254<_>, 51, "needs AVX2 and FMA");
#[cfg(target_arch = "x86_64")]
kernel_tests!(with_ifma, ifma::Ifma, ifma254::Ifma254<_>, 52, "needs AVX-512 IFMA");

#[test]
#[cfg(target_arch = "x86_64")]
fn the_fastest_kernels_of_this_processor_pass_their_tests() {
    if ifma::Ifma::detect().is_some() {
        with_ifma::all();
    } else if fma::Fma::detect().is_some() {
        with_avx2::all();
    } else {
        assert!(fma254::Fma254::<ark_bn254::Fq>::detect().is_none());
    }
}

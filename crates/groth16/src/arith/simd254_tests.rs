//! Compares the operations on eight elements with arkworks, element by element.
//!
//! As in `simd_tests.rs`, each kernel's tests are ignored unless they are asked for.

#![allow(clippy::unwrap_used, clippy::expect_used)]

use super::field::BaseField;
use super::fma254::Fma254;
use super::fma254::memory::Element;
use super::ifma254::Ifma254;
use super::packed::Packed;
use super::simd::{Lazy, Simd};
use ark_bn254::Fq;
use ark_ff::{BigInt, Field, PrimeField};
use proptest::prelude::{any, proptest};

type Eight = [Fq; 8];

fn zip(a: &Eight, b: &Eight, op: impl Fn(Fq, Fq) -> Fq) -> Eight {
    std::array::from_fn(|i| op(a[i], b[i]))
}

fn gathered<S: Simd<Element: Packed<Field = Fq>>>(simd: S, elements: &Eight) -> S::Lanes {
    simd.gather(elements.each_ref().map(S::Element::pack).each_ref())
}

fn scattered<S: Simd<Element: Packed<Field = Fq>>>(simd: S, lanes: &S::Lanes) -> Eight {
    simd.scattered(lanes).map(|element| element.unpack())
}

/// Compares each operation on lanes with the same operation on elements.
fn assert_is_arkworks<S: Lazy<Element: Packed<Field = Fq>>>(
    simd: S,
    [a, b]: [&S::Lanes; 2],
    [x, y]: [&Eight; 2],
) {
    let is = |lanes: &S::Lanes, expected: &dyn Fn(Fq, Fq) -> Fq| {
        assert_eq!(scattered(simd, lanes), zip(x, y, expected));
    };
    let reduced = |lanes: &S::Lanes| simd.weakly_reduced(lanes);
    is(a, &|x, _| x);
    is(&simd.mul(a, b), &|x, y| x * y);
    is(&simd.mul_add(a, b, b, b), &|x, y| x * y + y * y);
    is(&reduced(&simd.add(a, b)), &|x, y| x + y);
    is(&reduced(&simd.sub::<2>(a, b)), &|x, y| x - y);
    is(&reduced(&simd.sub_twice::<6>(a, b, &simd.sub::<2>(a, b))), &|_, y| -y);
    is(&reduced(&simd.negate_where::<2>(a, 0xff)), &|x, _| -x);
    // A difference may be multiplied by a difference, also twice in a sum.
    let (difference, other) = (simd.sub::<2>(a, b), simd.sub::<2>(b, a));
    is(&simd.mul(&difference, &other), &|x, y| -Field::square(&(x - y)));
    is(&simd.mul_add(&difference, &other, &difference, &other), &|x, y| {
        -(Field::square(&(x - y)) + Field::square(&(x - y)))
    });
    let mut out = *a;
    simd.mul_assign(&mut out, b);
    is(&out, &|x, y| x * y);
    simd.set_square(&mut out, a);
    is(&out, &|x, _| x * x);
    for factor in y {
        simd.set_fixed_product(&mut out, &difference, &simd.fixed(&S::Element::pack(factor)));
        is(&reduced(&out), &|x, y| (x - y) * factor);
    }
    for lane in 0..8 {
        let negated = scattered(simd, &reduced(&simd.negate_where::<2>(a, 1 << lane)));
        assert_eq!(negated, std::array::from_fn(|i| if i == lane { -x[i] } else { x[i] }));
    }
    let turned = [simd.rotated::<1>(a), simd.rotated::<2>(a), simd.rotated::<4>(a)];
    for (by, lanes) in [1, 2, 4].into_iter().zip(turned) {
        assert_eq!(scattered(simd, &lanes), std::array::from_fn(|i| x[(i + by) % 8]));
    }
    let inverses = simd.inverses(a).map(|lanes| scattered(simd, &lanes));
    let has_zero = x.iter().any(BaseField::is_zero);
    assert_eq!(inverses, (!has_zero).then(|| x.map(|element| element.inverse().unwrap())));
}

fn assert_elements<S: Lazy<Element: Packed<Field = Fq>>>(simd: S, x: &Eight, y: &Eight) {
    assert_is_arkworks(simd, [&gathered(simd, x), &gathered(simd, y)], [x, y]);
}

/// An element in whose limbs the digits `low` and `high` take turns. Random elements have no such
/// limbs.
fn with_limbs(low: u64, high: u64, top: u64) -> Element<Fq> {
    let mut words = [0u64; 5];
    for (i, limb) in [low, high, low, high, top].into_iter().enumerate() {
        let (word, shift) = (51 * i / 64, 51 * i % 64);
        let wide = u128::from(limb) << shift;
        words[word] |= wide as u64;
        words[word + 1] |= (wide >> 64) as u64;
    }
    Element::of_words([words[0], words[1], words[2], words[3]])
}

proptest! {
    #[test]
    fn packing_keeps_the_element(bytes in any::<[u8; 32]>()) {
        let element = Fq::from_le_bytes_mod_order(&bytes);
        let packed = Element::<Fq>::pack(&element);
        assert!(!packed.is_blank());
        assert_eq!(packed.unpack(), element);
        assert_eq!(packed.negated().unpack(), -element);
        let packed = super::ifma254::memory::Element::<Fq>::pack(&element);
        assert_eq!(packed.unpack(), element);
        assert_eq!(packed.negated().unpack(), -element);
    }
}

fn assert_extremes_are_arkworks<S: Lazy<Element: Packed<Field = Fq>>>(simd: S) {
    let one = <Fq as Field>::ONE;
    let half = Fq::new_unchecked(BigInt([0, 0, 0, 1 << 60]));
    let (zero, last) = (<Fq as BaseField>::ZERO, -one);
    let middle = (last / (one + one), last / (one + one) + one);
    let x = [one, last, half, middle.0, middle.1, one + one, -half, last];
    let zeros = [zero, one, last, zero, middle.0, zero, last, zero];
    for shift in 0..8 {
        for (x, mut y) in [(x, x), (x, zeros), (zeros, x), (zeros, zeros)] {
            y.rotate_left(shift);
            assert_elements(simd, &x, &y);
        }
    }
}

macro_rules! kernel_tests {
    ($module:ident, $simd:ty, $needs:literal) => {
        mod $module {
            use super::*;

            fn simd() -> $simd {
                <$simd>::detect().expect($needs)
            }

            proptest! {
                #[test]
                #[ignore = $needs]
                fn eight_at_a_time_give_what_arkworks_gives(seeds in any::<[[u8; 32]; 16]>()) {
                    let [x, y] = [0, 8].map(|at| {
                        std::array::from_fn(|i| Fq::from_le_bytes_mod_order(&seeds[at + i]))
                    });
                    assert_elements(simd(), &x, &y);
                }
            }

            #[test]
            #[ignore = $needs]
            fn the_extremes_of_the_field_are_those_of_arkworks() {
                assert_extremes_are_arkworks(simd());
            }
        }
    };
}

kernel_tests!(with_avx2, Fma254<Fq>, "needs AVX2 and FMA");
kernel_tests!(with_ifma, Ifma254<Fq>, "needs AVX-512 IFMA");

#[test]
#[ignore = "needs AVX2 and FMA"]
fn with_avx2_limbs_as_large_as_possible_multiply_as_in_arkworks() {
    let simd = Fma254::<Fq>::detect().expect("needs AVX2 and FMA");
    let (full, top) = ((1 << 51) - 1, 1 << 51);
    // Half of the topmost limb of p is 0.378 · 2^50.
    let most = 3 << 47;
    let values = [
        with_limbs(0, 0, top + most),
        with_limbs(full, full, top + most),
        with_limbs(0, full, top - most),
        with_limbs(full, 0, top - most),
        with_limbs(0, 0, top - most),
        with_limbs(full, full, top),
        with_limbs(0, full, top),
        with_limbs(full, full, top - most),
    ];
    let x = values.each_ref().map(Packed::unpack);
    for shift in 0..8 {
        let (mut others, mut y) = (values, x);
        others.rotate_left(shift);
        y.rotate_left(shift);
        let lanes = [&simd.gather(values.each_ref()), &simd.gather(others.each_ref())];
        assert_is_arkworks(simd, lanes, [&x, &y]);
    }
}

//! Sums of a few multiples on BN254, on the calling thread. The terms share their doublings.
//!
//! No point is made affine, because the time of an inversion could reveal something about it.
//! Digits and tables are wiped.

use ark_bn254::{Fr, G1Projective, G2Projective};
use ark_ec::short_weierstrass::{Projective, SWCurveConfig};
use ark_ff::PrimeField as _;

use super::digits::Signed;
use super::endomorphism::Glv;
use super::parts::Parts;
use crate::curve::Xyzz;
use crate::curve::bn254::{G1, G2};
use crate::field::BaseField;
use crate::wiped::Wiped;

const DIGIT_BITS: usize = 4;
/// The largest magnitude of a digit.
const MULTIPLES: usize = 1 << (DIGIT_BITS - 1);
/// The digits of half a scalar.
const DIGITS: usize = 128 / DIGIT_BITS;

impl G1 {
    /// The sum of the points' multiples. An MSM is faster for hundreds of terms.
    #[inline(never)]
    pub fn sum_of_multiples(terms: &[(G1Projective, Fr)]) -> G1Projective {
        sum::<Self, _>(terms)
    }
}

impl G2 {
    /// As [`G1::sum_of_multiples`]. The result is only right for points of the subgroup.
    #[inline(never)]
    pub fn sum_of_multiples(terms: &[(G2Projective, Fr)]) -> G2Projective {
        sum::<Self, _>(terms)
    }
}

/// Half of a scalar, with the multiples of its point.
#[derive(Clone, Copy)]
struct Half<F> {
    digits: [i8; DIGITS],
    multiples: [Xyzz<F>; MULTIPLES],
}

fn sum<C, P>(terms: &[(Projective<P>, Fr)]) -> Projective<P>
where
    C: Glv<Field = P::BaseField>,
    P: SWCurveConfig<BaseField: BaseField>,
{
    let blank = Half { digits: [0; DIGITS], multiples: [Xyzz::INFINITY; MULTIPLES] };
    let mut halves = Wiped::with_capacity(blank, 2 * terms.len());
    for (point, scalar) in terms {
        let mut multiples = [Xyzz::from_jacobian([point.x, point.y, point.z]); MULTIPLES];
        for index in 1..MULTIPLES {
            multiples[index] = match index % 2 {
                1 => multiples[index / 2].double(),
                _ => multiples[index - 1].add(&multiples[0]),
            };
        }
        C::split(Parts::Two, &Signed::new::<C>(&scalar.into_bigint().0), |part, half| {
            let image = |point: Xyzz<_>| point.scaled(|xy| C::image_for(Parts::Two, part, xy));
            halves.push(Half { digits: digits(half), multiples: multiples.map(image) });
        });
    }
    let mut sum = Xyzz::INFINITY;
    for index in (0..DIGITS).rev() {
        sum = (0..DIGIT_BITS).fold(sum, |sum, _| sum.double());
        for Half { digits, multiples } in halves.iter() {
            if let Some(multiple) = usize::from(digits[index].unsigned_abs()).checked_sub(1) {
                sum = sum.add(&multiples[multiple].negated_if(digits[index] < 0));
            }
        }
    }
    let [x, y, z] = sum.to_jacobian();
    Projective::new_unchecked(x, y, z)
}

/// The digits of a number below 2^127, least first. They are between -8 and 8.
fn digits(half: &Signed) -> [i8; DIGITS] {
    // An 8 in each place but the highest. Taking it from each digit again needs no carries.
    const OFFSET: u128 = (u128::MAX / 15 * 8) >> DIGIT_BITS;
    let [low, high, ..] = half.magnitude;
    let raised = (u128::from(high) << 64 | u128::from(low)) + OFFSET;
    let sign = 1 - 2 * i8::from(half.negative);
    std::array::from_fn(|index| {
        let digit = |number: u128| (number >> (DIGIT_BITS * index) & 15) as i8;
        sign * (digit(raised) - digit(OFFSET))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Sample;
    use ark_ec::CurveGroup;
    use ark_ff::Field;
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng;

    fn sums_are_those_of_arkworks<G: CurveGroup<ScalarField = Fr>>(sum: fn(&[(G, Fr)]) -> G) {
        let mut rng = ChaCha20Rng::seed_from_u64(1);
        let point = G::generator() * Fr::sample(&mut rng);
        let half = Fr::from(2).inverse().unwrap();
        let extremes = [0, 1, 7, 8, 9, u128::MAX >> 1, u128::MAX / 15 * 8].map(Fr::from);
        let random: Vec<_> = (0..20).map(|_| Fr::sample(&mut rng)).collect();
        for scalar in extremes.into_iter().chain([half]).chain(random) {
            let other = (point * scalar, Fr::sample(&mut rng));
            let terms = [(point, scalar), (point, scalar), (G::ZERO, scalar), other];
            for count in 0..=terms.len() {
                let products = terms[..count].iter().map(|(point, scalar)| *point * scalar);
                assert_eq!(sum(&terms[..count]), products.sum::<G>(), "{scalar}");
            }
            assert_eq!(sum(&[(point, scalar), (point, -scalar)]), G::ZERO);
        }
    }

    #[test]
    fn sums_are_right_also_with_equal_opposite_and_infinite_points() {
        sums_are_those_of_arkworks(G1::sum_of_multiples);
        sums_are_those_of_arkworks(G2::sum_of_multiples);
    }
}

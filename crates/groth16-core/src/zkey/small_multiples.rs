//! Finds out whether a point is a small multiple of another one.

use ark_ec::AffineRepr;
use zkpnet_algebra::curve::{Affine, Chord};
use zkpnet_algebra::field::BaseField;

use crate::curves::ArkBridge;

/// The largest numerator and denominator of a fraction that counts as small.
const FRACTION_MAX: usize = 64;
/// Integers are found by baby steps and giant steps. Those up to 16,448 count as small: so many
/// giant steps of 255, and then so many baby steps.
const GIANT_STEPS: usize = 64;
const BABY_STEPS: usize = 128;

/// Whether `point` is `base` times a small integer or a small fraction, with either sign. Both are
/// in the subgroup of prime order.
pub fn is_small_multiple<C: ArkBridge>(base: C::Point, point: C::Point) -> bool {
    if base.is_zero() || point.is_zero() {
        return point.is_zero();
    }
    // A sum at infinity is a relation with small factors, too.
    search(&C::coordinates_from_ark(&base), &C::coordinates_from_ark(&point)).unwrap_or(true)
}

/// Compares only x, which opposite points share. `None` if a sum is at infinity.
fn search<F: BaseField>(base: &Affine<F>, point: &Affine<F>) -> Option<bool> {
    let babies = multiples(base, BABY_STEPS)?;
    let last = &babies[BABY_STEPS - 1];
    let stride = sums(&[Chord::through(&babies[BABY_STEPS - 2], last)])?[0];
    let small: Vec<F> = babies.iter().map(|baby| baby.x).collect();
    let is_numerator = |multiple: &Affine<F>| small[..FRACTION_MAX].contains(&multiple.x);
    if small.contains(&point.x) || multiples(point, FRACTION_MAX)?.iter().any(is_numerator) {
        return Some(true);
    }
    let giants = multiples(&stride, GIANT_STEPS)?;
    let both_ways = giants.iter().flat_map(|giant| [*giant, giant.neg()]);
    let chords: Vec<_> = both_ways.map(|giant| Chord::through(point, &giant)).collect();
    let slopes = Chord::slopes(&chords)?;
    Some(chords.iter().zip(&slopes).any(|(chord, slope)| small.contains(&chord.sum_x(slope))))
}

/// The point times 1 to `count`, which is a power of two. Each inversion doubles their number.
fn multiples<F: BaseField>(point: &Affine<F>, count: usize) -> Option<Vec<Affine<F>>> {
    let mut known = vec![*point];
    while known.len() < count {
        let last = known.last()?;
        let chords: Vec<_> = known.iter().map(|point| Chord::through(last, point)).collect();
        known.extend(sums(&chords)?);
    }
    Some(known)
}

fn sums<F: BaseField>(chords: &[Chord<F>]) -> Option<Vec<Affine<F>>> {
    let slopes = Chord::slopes(chords)?;
    Some(chords.iter().zip(&slopes).map(|(chord, slope)| chord.sum(slope)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ark_ec::CurveGroup;
    use zkpnet_algebra::curve::{bls12_381, bn254};

    fn the_limits_are_exact<C: ArkBridge>() {
        let number = <C::Point as AffineRepr>::ScalarField::from;
        let base = (C::Point::generator() * number(0x1234_5678_9abc_i64)).into_affine();
        let is_small = |above: i64, below: i64| {
            let point = base * (number(above) / number(below));
            is_small_multiple::<C>(base, point.into_affine())
        };
        for sign in [1, -1] {
            // The first and the last giant step, and both sides of their seams.
            for integer in [0, 1, 2, 127, 128, 129, 255, 383, 384, 16_192, 16_320, 16_448] {
                assert!(is_small(sign * integer, 1), "{integer}");
            }
            for [above, below] in [[1, 2], [1, 64], [63, 64], [64, 63]] {
                assert!(is_small(sign * above, below), "{above}/{below}");
            }
            for [above, below] in [[16_449, 1], [1, 65], [65, 2], [65, 64], [1 << 40, 1]] {
                assert!(!is_small(sign * above, below), "{above}/{below}");
            }
        }
        assert!(!is_small_multiple::<C>(C::Point::zero(), base));
    }

    #[test]
    fn small_integers_and_fractions_are_found_in_all_groups() {
        the_limits_are_exact::<bn254::G1>();
        the_limits_are_exact::<bn254::G2>();
        the_limits_are_exact::<bls12_381::G1>();
        the_limits_are_exact::<bls12_381::G2>();
    }
}

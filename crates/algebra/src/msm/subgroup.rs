//! Reduces the question whether many points are in the subgroup of prime order to a few points.
//!
//! The cofactors are odd. So if a point is outside, its multiples by −1, 0 and 1 differ by points
//! that are outside as well, and at most one of them lets a sum be inside. Adding a point to a
//! bucket chooses its factors for five sums at once.

use getrandom::SysRng;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng, UnwrapErr};

use super::adder::{Adder, Operand};
use super::sum::{Workspace, Workspaces};
use super::{At, MsmCurve};
use crate::curve::{Affine, Xyzz};
use crate::parallel;

/// Each round makes five sums, and a point outside of the subgroup escapes a sum with a probability
/// of at most 1/3: together 2^-126.
const ROUNDS: usize = 16;
/// The place values of a bucket's number, whose digits are the factors.
const DIGITS: [usize; 5] = [1, 3, 9, 27, 81];
const BUCKETS: usize = 243;

pub(super) fn random_sums<C: MsmCurve, A: Adder<C>>(
    adder: A,
    len: usize,
    point: At<'_, C>,
    cofactor: &[u64],
) -> Vec<Affine<C::Field>> {
    let finite = (0..len).map(point).filter(|point| !point.is_infinity());
    let points: Vec<A::Point> = finite.map(|point| A::pack(&point)).collect();
    let workspaces = Workspaces::<C, A>::default();
    let sums = parallel::map(0..ROUNDS, |_| {
        workspaces.enter(|workspace| round(adder, workspace, &points))
    });
    let sums: Vec<_> = sums.flatten().map(|sum| A::unpack_any(&sum)).collect();
    if has_divisor(cofactor, BUCKETS as u32 - 1) {
        return sums;
    }
    // No multiple by less than 243 brings a point into the subgroup. So one sum with the factors
    // from −121 to 121 does as much as the five of a round.
    let with_digit =
        |high: Xyzz<C::Field>, low| high.double().add(&high).add(&Xyzz::from_affine(low));
    let rounds = sums.chunks(DIGITS.len());
    rounds.map(|sums| sums.iter().rev().fold(Xyzz::INFINITY, with_digit).to_affine()).collect()
}

/// Whether a number from 2 to `max` divides this one.
pub(super) fn has_divisor(words: &[u64], max: u32) -> bool {
    let append = |rest: u128, word: &u64, by: u128| (rest << 64 | u128::from(*word)) % by;
    let remainder = |divisor| words.iter().rev().fold(0, |rest, word| append(rest, word, divisor));
    (3..=u128::from(max)).step_by(2).chain([2]).any(|divisor| remainder(divisor) == 0)
}

fn round<C: MsmCurve, A: Adder<C>>(
    adder: A,
    workspace: &mut Workspace<C, A>,
    points: &[A::Point],
) -> [A::Point; DIGITS.len()] {
    let mut seed = [0; 32];
    UnwrapErr(SysRng).fill_bytes(&mut seed);
    let mut rng = ChaCha20Rng::from_seed(seed);
    let bytes = std::iter::repeat_with(|| rng.next_u64().to_le_bytes()).flatten();
    let chosen = bytes.map(usize::from).filter(|bucket| *bucket < BUCKETS);
    let mut members = [(); BUCKETS].map(|()| Vec::with_capacity(points.len() * 3 / 2 / BUCKETS));
    for (point, bucket) in (0..points.len() as u32).zip(chosen) {
        members[bucket].push(Operand::new(point, false));
    }
    let mut sum = |sources: &[A::Point], groups: &[Vec<Operand>], sums: &mut [A::Point]| {
        let counts: Vec<u32> = groups.iter().map(|group| group.len() as u32).collect();
        workspace.sum_groups(adder, sources, &groups.concat(), &counts, sums);
    };
    let mut buckets = vec![A::INFINITY; BUCKETS];
    sum(points, &members, &mut buckets);
    let groups = DIGITS.map(|digit| {
        let factors = (0..BUCKETS).map(|bucket| (bucket, bucket / digit % 3));
        let used =
            factors.filter(|(bucket, factor)| *factor != 0 && !A::is_infinity(&buckets[*bucket]));
        used.map(|(bucket, factor)| Operand::new(bucket as u32, factor == 2)).collect()
    });
    let mut sums = [A::INFINITY; DIGITS.len()];
    sum(&buckets, &groups, &mut sums);
    sums
}

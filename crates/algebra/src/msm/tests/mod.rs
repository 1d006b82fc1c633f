//! Multiplications with every adder, with and without tables. They are compared with the sum of
//! single products and with `blst`.

mod adder;
#[cfg(target_arch = "x86_64")]
mod bounds;

use blstrs::{G1Projective, Scalar};
use ff::{Field, PrimeField};
use group::CurveAffine;
use group::{Curve as _, Group};
use proptest::prelude::{Just, Strategy, any, prop, prop_oneof, proptest};
use rand_chacha::ChaCha8Rng;
use rand_core::SeedableRng;

use super::{Bases, MsmCurve, Term};
use crate::Instructions;
use crate::curve::Curve as _;
use crate::curve::bls12_381::{BlstCurve, G1, G2};
use crate::field::Integer;
use crate::tests::cases;

fn integers(scalars: &[Scalar]) -> Vec<Integer> {
    let integer = |scalar: &Scalar| {
        let bytes = scalar.to_bytes_le();
        std::array::from_fn(|i| u64::from_le_bytes(bytes[8 * i..8 * i + 8].try_into().unwrap()))
    };
    scalars.iter().map(integer).collect()
}

/// `count` points without a pattern.
fn points<C: BlstCurve>(count: usize, seed: u64) -> Vec<C::Affine> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut point = C::Projective::random(&mut rng);
    let step = C::Projective::random(&mut rng);
    (0..count)
        .map(|i| {
            point = if i % 7 == 0 { point.double() } else { point + step };
            point.to_affine()
        })
        .collect()
}

fn naive<C: BlstCurve>(points: &[C::Affine], scalars: &[Scalar]) -> C::Projective {
    points.iter().zip(scalars).map(|(point, scalar)| *point * scalar).sum()
}

/// Checks the result for all instructions, with and without tables.
fn assert_every_way_gives<C: MsmCurve + BlstCurve>(
    points: &[C::Affine],
    scalars: &[Scalar],
    expected: &C::Projective,
) {
    let integers = integers(scalars);
    for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
        let bases = Bases::<C>::new(points, instructions);
        let sum = bases.snapshot().msm(&integers);
        assert!(sum.to_curve() == *expected, "{instructions:?}");
        for bytes_max in [1 << 13, 1 << 26] {
            bases.make_tables(instructions, bytes_max, &|| {});
            assert!(
                bases.snapshot().msm(&integers).to_curve() == *expected,
                "{instructions:?}, tables of {bytes_max} bytes"
            );
        }
    }
}

/// The powers of |z|. The images of points are their multiples by these.
fn powers_of_z() -> [Scalar; 4] {
    let z = Scalar::from(0xd201_0000_0001_0000);
    [Scalar::ONE, z, z.square(), z.square() * z]
}

/// Scalars at which digits, signs, windows or parts change.
fn edge_scalar() -> impl Strategy<Value = Scalar> {
    let power = (0u64..255).prop_map(|exponent| Scalar::from(2).pow_vartime([exponent]));
    let near_power_of_z =
        (1usize..4, any::<bool>(), 0u64..3).prop_map(|(exponent, is_half, more)| {
            let power = powers_of_z()[exponent];
            let power = if is_half { power * Scalar::TWO_INV } else { power };
            power + Scalar::from(more) - Scalar::ONE
        });
    prop_oneof![
        near_power_of_z.clone(),
        near_power_of_z.prop_map(|scalar| -scalar),
        Just(Scalar::ZERO),
        Just(Scalar::ONE),
        Just(-Scalar::ONE),
        Just(Scalar::TWO_INV),
        Just(-Scalar::TWO_INV),
        power.clone(),
        power.clone().prop_map(|power| power - Scalar::ONE),
        power.prop_map(|power| -power),
        any::<u16>().prop_map(|small| Scalar::from(u64::from(small))),
        any::<u64>().prop_map(|word| -Scalar::from(word)),
        any::<[u64; 4]>().prop_map(|words| words
            .iter()
            .fold(Scalar::ONE, |acc, word| acc.square() + Scalar::from(*word))),
    ]
}

/// Bases that collide: repeated, opposite and infinite points, and images of other points.
fn colliding<C: BlstCurve>(choices: &[u8]) -> Vec<C::Affine> {
    let few = points::<C>(4, 5);
    let pick = |choice: &u8| match choice % 14 {
        i @ 0..=3 => few[usize::from(i)],
        i @ 4..=7 => (-few[usize::from(i - 4)].to_curve()).to_affine(),
        8 => C::Affine::identity(),
        i @ 9..=12 => (few[0] * powers_of_z()[usize::from(i - 9)] * -Scalar::ONE).to_affine(),
        _ => few[0],
    };
    choices.iter().map(pick).collect()
}

proptest! {
    #![proptest_config(cases::config(24))]

    #[test]
    fn edge_scalars_in_g1(scalars in prop::collection::vec(edge_scalar(), 0..70)) {
        let points = points::<G1>(scalars.len(), 1);
        assert_every_way_gives::<G1>(&points, &scalars, &naive::<G1>(&points, &scalars));
    }

    #[test]
    fn edge_scalars_in_g2(scalars in prop::collection::vec(edge_scalar(), 0..40)) {
        let points = points::<G2>(scalars.len(), 2);
        assert_every_way_gives::<G2>(&points, &scalars, &naive::<G2>(&points, &scalars));
    }

    #[test]
    #[ignore = "is slow"]
    fn repeated_opposite_and_infinite_points_in_g1(
        terms in prop::collection::vec((any::<u8>(), edge_scalar()), 0..200)
    ) {
        let (choices, scalars): (Vec<u8>, Vec<Scalar>) = terms.into_iter().unzip();
        let points = colliding::<G1>(&choices);
        assert_every_way_gives::<G1>(&points, &scalars, &naive::<G1>(&points, &scalars));
    }

    #[test]
    #[ignore = "is slow"]
    fn repeated_opposite_and_infinite_points_in_g2(
        terms in prop::collection::vec((any::<u8>(), edge_scalar()), 0..80)
    ) {
        let (choices, scalars): (Vec<u8>, Vec<Scalar>) = terms.into_iter().unzip();
        let points = colliding::<G2>(&choices);
        assert_every_way_gives::<G2>(&points, &scalars, &naive::<G2>(&points, &scalars));
    }
}

#[test]
#[ignore = "is slow"]
fn lengths_around_powers_of_two_agree_with_blst() {
    let mut rng = ChaCha8Rng::seed_from_u64(3);
    for length in [0, 1, 2, 3, 7, 8, 9, 255, 256, 257, 2047, 2048, 2049] {
        let points = points::<G1>(length, 4);
        let scalars: Vec<Scalar> = (0..length).map(|_| Scalar::random(&mut rng)).collect();
        let projective: Vec<G1Projective> = points.iter().map(CurveAffine::to_curve).collect();
        let expected = if length == 0 {
            G1Projective::identity()
        } else {
            G1Projective::multi_exp(&projective, &scalars)
        };
        assert_every_way_gives::<G1>(&points, &scalars, &expected);
    }
}

#[test]
fn a_bucket_too_large_for_one_task_is_summed_in_pieces() {
    let points = points::<G1>(70_000, 6);
    let scalars: Vec<Scalar> =
        (0..points.len()).map(|i| Scalar::from(u64::from(i % 11 != 0))).collect();
    let expected: G1Projective = points
        .iter()
        .zip(&scalars)
        .filter(|(_, s)| **s == Scalar::ONE)
        .map(|(point, _)| point.to_curve())
        .sum();
    let bases = Bases::<G1>::new(&points, Instructions::Best);
    for threads in [1, 3] {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
        assert!(
            pool.install(|| bases.snapshot().msm(&integers(&scalars))).to_curve() == expected,
            "{threads} threads"
        );
    }
}

#[test]
#[ignore = "is slow"]
fn many_equal_points_with_equal_scalars_are_doubled() {
    let points = vec![points::<G1>(1, 7)[0]; 5000];
    let scalars = vec![-Scalar::from(12_345_678_901_234_567); 5000];
    let expected = points[0] * (scalars[0] * Scalar::from(5000));
    assert_every_way_gives::<G1>(&points, &scalars, &expected);
}

#[test]
fn scalars_that_are_missing_count_as_zero() {
    let points = points::<G1>(20, 8);
    let scalars: Vec<Scalar> = (1..=12u64).map(Scalar::from).collect();
    let bases = Bases::<G1>::new(&points, Instructions::Best);
    let sum = bases.snapshot().msm(&integers(&scalars));
    assert!(sum.to_curve() == naive::<G1>(&points[..12], &scalars));
}

#[test]
fn tables_stay_within_their_bytes_and_can_be_dropped() {
    let points = points::<G1>(100, 9);
    let bases = Bases::<G1>::new(&points, Instructions::Best);
    let (plain, none) = bases.bytes();
    assert_eq!(none, 0);
    let announced = bases.tables_bytes_for(5 * plain);
    let pauses = std::cell::Cell::new(0);
    bases.make_tables(Instructions::Best, 5 * plain, &|| pauses.set(pauses.get() + 1));
    let (_, tables) = bases.bytes();
    assert_eq!(tables, announced);
    assert!(pauses.get() > 1, "pauses between pieces of work");
    assert!((2 * plain..=5 * plain).contains(&tables), "{tables} bytes");
    bases.drop_tables();
    assert_eq!(bases.bytes(), (plain, 0));
    assert_eq!(bases.tables_bytes_for(plain), 0);
    bases.make_tables(Instructions::Best, plain, &|| {});
    assert_eq!(bases.bytes(), (plain, 0), "tables as large as the points save nothing");
}

proptest! {
    #![proptest_config(cases::config(8))]

    #[test]
    fn each_point_is_multiplied_by_its_own_scalar(
        scalars in prop::collection::vec(edge_scalar(), 0..40),
        seed in any::<u64>(),
    ) {
        let mut points = points::<G1>(scalars.len(), seed);
        points.iter_mut().skip(3).step_by(11).for_each(|point| *point = CurveAffine::identity());
        for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
            let mut products: Vec<_> = points.iter().map(G1::coordinates).collect();
            G1::backend(instructions).scale(&mut products, &integers(&scalars));
            for ((product, point), scalar) in products.iter().zip(&points).zip(&scalars) {
                assert_eq!(G1::point(product), (point * scalar).to_affine(), "{instructions:?}");
            }
        }
    }
}

proptest! {
    #![proptest_config(cases::config(16))]

    /// Runs of powers of two make ladders, and repeated or opposite points collide in the sums.
    #[test]
    fn terms_are_added_to_their_sums(
        runs in prop::collection::vec((0..12u32, edge_scalar(), 1..40u32, any::<bool>()), 0..30),
        choices in prop::collection::vec(any::<u8>(), 12),
    ) {
        let points = colliding::<G1>(&choices);
        let mut expected: Vec<G1Projective> = points.iter().map(Into::into).collect();
        let mut terms = Vec::new();
        for (point, mut scalar, len, is_doubled) in runs {
            for sum in (point..point + if is_doubled { len } else { len % 3 }).map(|exponent| exponent % 12) {
                terms.push(Term { point, sum, scalar: integers(&[scalar])[0] });
                expected[sum as usize] += points[point as usize] * scalar;
                scalar = -scalar.double();
            }
        }
        for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
            let mut sums: Vec<_> = points.iter().map(G1::coordinates).collect();
            G1::backend(instructions).accumulate(&mut sums, &|i| G1::coordinates(&points[i]), &terms);
            let sums: Vec<_> = sums.iter().map(|sum| G1::point(sum).to_curve()).collect();
            assert_eq!(sums, expected, "{instructions:?}");
        }
    }

    #[test]
    fn butterflies_take_equal_opposite_and_infinite_points(
        choices in prop::collection::vec(any::<u8>(), 0..60),
    ) {
        let points = colliding::<G2>(&choices);
        let pairs = points.as_chunks::<2>().0;
        for instructions in [Instructions::Best, Instructions::Avx2, Instructions::Portable] {
            let (mut xs, mut ys): (Vec<_>, Vec<_>) =
                pairs.iter().map(|[x, y]| (G2::coordinates(x), G2::coordinates(y))).unzip();
            G2::backend(instructions).butterflies(&mut xs, &mut ys);
            for ([x, y], (sum, difference)) in pairs.iter().zip(xs.iter().zip(&ys)) {
                assert_eq!(G2::point(sum).to_curve(), x.to_curve() + y, "{instructions:?}");
                assert_eq!(G2::point(difference).to_curve(), x.to_curve() - y, "{instructions:?}");
            }
        }
    }
}

#[test]
fn many_bases_are_summed_a_few_windows_at_a_time() {
    let distinct = points::<G1>(101, 3);
    let len = (1 << 16) + 7;
    let mut points: Vec<_> = distinct.iter().copied().cycle().take(len).collect();
    points[5] = CurveAffine::identity();
    // Every length of a scalar, with and without a carry into the next window.
    let powers = std::iter::successors(Some(Scalar::ONE), |power| Some(power.double())).take(255);
    let edges = powers.flat_map(|power| {
        [power, power - Scalar::ONE, -power, power - power * Scalar::TWO_INV.square()]
    });
    let all: Vec<Scalar> = edges.collect();
    let bases = Bases::<G1>::new(&points, Instructions::Best);
    for (lengths, threads) in [(255, 1), (255, 20), (70, 2), (3, 2)] {
        let kinds = all[..4 * lengths].iter().skip(8).copied();
        let scalars: Vec<Scalar> = kinds.cycle().take(len).collect();
        let mut totals = vec![Scalar::ZERO; distinct.len()];
        let counted = scalars.iter().enumerate().filter(|(i, _)| *i != 5);
        counted.for_each(|(i, scalar)| totals[i % distinct.len()] += scalar);
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
        let sum = pool.install(|| bases.snapshot().msm(&integers(&scalars)));
        assert!(sum.to_curve() == naive::<G1>(&distinct, &totals), "{lengths}, {threads}");
    }
}

#[test]
fn many_threads_get_smaller_tasks_and_the_same_sum() {
    let points = points::<G1>(3_000, 9);
    let scalars = (2..3_002).map(|number| Scalar::from(number).invert().unwrap());
    let scalars = integers(&Vec::from_iter(scalars));
    let bases = Bases::<G1>::new(&points, Instructions::Best);
    let sum_on = |threads| {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
        pool.install(|| bases.snapshot().msm(&scalars))
    };
    let expected = sum_on(1);
    assert!(sum_on(32) == expected);
    bases.make_tables(Instructions::Best, u64::MAX, &|| ());
    assert!(sum_on(32) == expected);
}

#[test]
fn repeated_long_values_of_wires_give_the_same_sum() {
    let mut points = points::<G1>(12_000, 8);
    // The first group cancels, and another has a point at infinity.
    (points[10], points[20]) = (points[0], CurveAffine::identity());
    let bases = Bases::<G1>::new(&points, Instructions::Best);
    for (distinct, others, is_taken) in [(7, 1, true), (41, 0, true), (1999, 1, false)] {
        let value = |i: u64| {
            let number = if i < 20 { 5000 } else { 3 + i / 10 % distinct };
            match i % 20 {
                0 => Scalar::from(number).invert().unwrap(),
                10 => -Scalar::from(number).invert().unwrap(),
                _ => Scalar::from(i % 2 * others),
            }
        };
        let scalars = integers(&Vec::from_iter((0..12_000).map(value)));
        let witness: Vec<_> = scalars.iter().map(super::integer_to_bytes).collect();
        let rest = &scalars[11_990..11_990 + 10 * others as usize];
        let picked =
            super::ScalarView { values: &witness, run: 0..11_990, rest, ..Default::default() };
        let expected = bases.snapshot().msm(&scalars[..picked.len()]);
        assert!(bases.snapshot().msm_view(&picked) == expected, "{distinct}");
        let mut scalars = super::Scalars::new::<G1>(&picked, bases.plain.infinite());
        assert_eq!(bases.plain.take_repeated(&mut scalars).is_some(), is_taken);
    }
}

#[test]
fn equal_values_among_many_long_ones_are_merged_only_on_request_and_give_the_same_sum() {
    let points = points::<G1>(4_000, 8);
    let bases = Bases::<G1>::new(&points, Instructions::Best);
    // 1,000 single values, and 100 groups of 10. The other 1,000 pairs are too many to merge.
    let value = |i: u64| {
        let number = [i, 10_000 + i % 400, 20_000 + i / 4, 20_000 + i / 4][i as usize % 4];
        let inverse = Scalar::from(2 + number).invert().unwrap();
        if i.is_multiple_of(3) { -inverse } else { inverse }
    };
    let scalars = integers(&Vec::from_iter((0..4_000).map(value)));
    let mut witness: Vec<_> = scalars.iter().map(super::integer_to_bytes).collect();
    // With these, the groups have just enough members.
    (0..24).for_each(|i| witness[4 * i] = witness[1]);
    let scalars: Vec<_> = witness.iter().map(super::integer_from_bytes).collect();
    for (merges_equal_values, merged) in [(false, 0), (true, 1_024)] {
        let view = super::ScalarView { values: &witness, run: 0..4_000, ..Default::default() };
        let view = super::ScalarView { merges_equal_values, ..view };
        assert!(bases.snapshot().msm_view(&view) == bases.snapshot().msm(&scalars));
        let mut left = super::Scalars::new::<G1>(&view, bases.plain.infinite());
        bases.plain.take_repeated(&mut left);
        assert_eq!(left.bits.iter().filter(|bits| **bits == 0).count(), merged);
    }
}

#[test]
fn more_bases_never_take_less_memory_although_fewer_have_images() {
    let sizes = [1 << 16, (1 << 16) + 1, 1 << 18]
        .map(|count| Bases::<G2>::sizes(count, Instructions::Best));
    assert!(sizes.is_sorted_by_key(|(points, _)| *points));
    // Only sums that are both made in passes are comparable.
    assert!(sizes[2].1.covers(&sizes[1].1));
}

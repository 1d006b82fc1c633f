//! Compares the arithmetic of verification with that of arkworks.

use super::factor::{Factor, sum_of_multiples};
use super::miller::{Lines, miller_loop};
use super::tower::final_exponentiation;
use super::twist::is_in_subgroup;
use super::verifier::PreparedKey;
use crate::curves::{PreparedVerifyingKey as _, Proof, VerifyingKey};
use ark_bn254::{Bn254, Fq2, Fr, G1Affine, G1Projective, G2Affine, g2};
use ark_ec::pairing::Pairing;
use ark_ec::{AffineRepr, CurveConfig, CurveGroup};
use ark_ff::{BigInt, BigInteger, PrimeField, Zero};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use zkpnet_algebra::random::Sample;

/// The curve's order has no square factor, so ψ multiplies all points of one prime order by the
/// same number. One point of each order therefore covers the whole curve.
#[test]
fn the_subgroup_check_refuses_each_prime_order_of_the_cofactor() {
    let primes: [BigInt<4>; 4] = [
        BigInt!("10069"),
        BigInt!("5864401"),
        BigInt!("1875725156269"),
        BigInt!("197620364512881247228717050342013327560683201906968909"),
    ];
    let product = primes.iter().fold(BigInt::one(), |product, prime| product.mul_low(prime));
    assert_eq!(product.0, g2::Config::COFACTOR);
    let times = |point: G2Affine, factor: &BigInt<4>| point.mul_bigint(factor).into_affine();
    let on_curve = |x: u64| G2Affine::get_point_from_x_unchecked(Fq2::from(x), true);
    let outside = times((1..).find_map(on_curve).unwrap(), &Fr::MODULUS);
    let inside = G2Affine::sample(&mut ChaCha20Rng::seed_from_u64(1));
    assert!(is_in_subgroup(&inside) && is_in_subgroup(&G2Affine::zero()));
    for prime in &primes {
        let point = primes.iter().filter(|other| *other != prime).fold(outside, times);
        assert!(!point.is_zero() && times(point, prime).is_zero(), "{prime}");
        assert!(!is_in_subgroup(&point), "{prime}");
        assert!(!is_in_subgroup(&(point + inside).into_affine()), "{prime}");
    }
}

#[test]
fn the_miller_loops_give_the_product_of_the_pairings() {
    let mut rng = ChaCha20Rng::seed_from_u64(2);
    let mut random = || (G1Projective::sample(&mut rng) * Fr::from(3), G2Affine::sample(&mut rng));
    let (left, right) = random();
    let odd = [(left, right), (left, right), (left, -right), (G1Projective::zero(), right)];
    let pairs: Vec<_> = odd.into_iter().chain([(left, G2Affine::zero()), random()]).collect();
    for count in 0..=pairs.len() {
        let (g1, g2): (Vec<G1Projective>, Vec<G2Affine>) = pairs[..count].iter().copied().unzip();
        let lines = Lines::of_each(&g2).unwrap();
        let value = miller_loop(&Vec::from_iter(g1.iter().copied().zip(&lines)));
        assert_eq!(final_exponentiation(&value), Some(Bn254::multi_pairing(g1, g2).0));
    }
    let vertical = G2Affine::new_unchecked(right.x, Fq2::zero());
    assert!(Lines::of_each(&[right, vertical]).is_none());
}

#[test]
fn one_thread_and_two_give_the_same_verdicts() {
    let in_g1 = |factor: u64| (G1Affine::generator() * Fr::from(factor)).into_affine();
    let in_g2 = |factor: u64| (G2Affine::generator() * Fr::from(factor)).into_affine();
    let key = PreparedKey::new(&VerifyingKey {
        alpha1: in_g1(2),
        beta1: in_g1(3),
        beta2: in_g2(3),
        gamma2: in_g2(5),
        delta1: in_g1(7),
        delta2: in_g2(7),
        ic: vec![in_g1(1), in_g1(4)],
    });
    // 10 · 10 = 2 · 3 + (1 + 4 · 2) · 5 + 7 · 7.
    let proofs = [[10, 10, 7], [11, 10, 7], [10, 11, 7], [10, 10, 8]].map(|[a, b, c]| Proof {
        a: in_g1(a),
        b: in_g2(b),
        c: in_g1(c),
    });
    let verdicts = |signal: u64| proofs.each_ref().map(|proof| key.verify(proof, &[signal.into()]));
    for threads in [1, 2] {
        let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
        assert_eq!(pool.install(|| verdicts(2)), [true, false, false, false]);
        assert_eq!(pool.install(|| verdicts(3)), [false; 4]);
    }
}

#[test]
fn a_factor_multiplies_a_point_by_its_scalar() {
    let mut rng = ChaCha20Rng::seed_from_u64(3);
    let point = G1Affine::sample(&mut rng);
    let extremes = [(1, 0), (0, 1), (u64::MAX, u64::MAX), (1 << 63, 1)];
    let mut terms = extremes.map(|(low, high)| (point, Factor { low, high })).to_vec();
    for point in [-point, G1Affine::zero(), G1Affine::sample(&mut rng)] {
        terms.push((point, Factor::random(&mut rng)));
    }
    let product = |(point, factor): &(G1Affine, Factor)| *point * factor.scalar();
    for term in &terms {
        assert_eq!(sum_of_multiples(&[*term]), product(term));
    }
    assert_eq!(sum_of_multiples(&terms), terms.iter().map(product).sum::<G1Projective>());
}

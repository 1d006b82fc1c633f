//! Both curves, with files of circom and snarkjs, and with verifiers that share no arithmetic with
//! this crate.

use std::fs;
use std::io::Cursor;

use ark_ec::AffineRepr;
use ark_ec::pairing::Pairing;
use ark_ff::{PrimeField, Zero};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use serde_json::Value;
use zkpnet_circom::{Curve, G1Point, G2Point, KeyPoints, Part, ProofPoints, R1cs, Witness, Zkey};
use zkpnet_groth16_core::KeygenProgress;
use zkpnet_groth16_core::lists::are_in_subgroup;
use zkpnet_groth16_core::points::{Point, from_g2, to_g2};
use zkpnet_groth16_core::*;
use zkpnet_test_keys::{
    fixtures, key, own_key, path, prove, r1cs, rng, section, small_circuit, witness,
};

fn load(curve: Curve, key: &[u8]) -> Result<Prover, LoadError> {
    Prover::load(&r1cs(curve), Zkey::open(Cursor::new(key))?, PointChecks::Full)
}

/// A decimal number as big-endian bytes.
fn decimal(number: &Value, bytes: usize) -> Vec<u8> {
    let mut value = vec![0; bytes];
    for digit in number.as_str().unwrap().bytes() {
        let mut carry = u32::from(digit - b'0');
        for byte in value.iter_mut().rev() {
            carry += u32::from(*byte) * 10;
            *byte = carry as u8;
            carry >>= 8;
        }
    }
    value
}

fn g1(curve: Curve, point: &Value) -> G1Point {
    let [x, y] = [0, 1].map(|i| decimal(&point[i], curve.base_modulus().len()));
    G1Point { x, y }
}

fn g2(curve: Curve, point: &Value) -> G2Point {
    let number = |i: usize, j: usize| decimal(&point[i][j], curve.base_modulus().len());
    G2Point { x: [number(0, 0), number(0, 1)], y: [number(1, 0), number(1, 1)] }
}

fn json(curve: Curve, name: &str) -> Value {
    serde_json::from_slice(&fs::read(path(curve, name)).unwrap()).unwrap()
}

fn snarkjs_key(curve: Curve) -> KeyPoints {
    let key = json(curve, "verification_key.json");
    KeyPoints {
        curve,
        alpha: g1(curve, &key["vk_alpha_1"]),
        beta: g2(curve, &key["vk_beta_2"]),
        gamma: g2(curve, &key["vk_gamma_2"]),
        delta: g2(curve, &key["vk_delta_2"]),
        ic: key["IC"].as_array().unwrap().iter().map(|point| g1(curve, point)).collect(),
    }
}

fn snarkjs_proof(curve: Curve) -> ProofPoints {
    let proof = json(curve, "proof.json");
    let [a, c] = ["pi_a", "pi_c"].map(|name| g1(curve, &proof[name]));
    ProofPoints { curve, a, b: g2(curve, &proof["pi_b"]), c }
}

/// The public signals of the valid witness, little-endian.
fn signals(curve: Curve) -> Vec<[u8; 32]> {
    let signal = |signal: &Value| {
        let mut bytes: [u8; 32] = decimal(signal, 32).try_into().unwrap();
        bytes.reverse();
        bytes
    };
    json(curve, "public.json").as_array().unwrap().iter().map(signal).collect()
}

/// Checks a proof with the equation of the paper and another library than this crate uses for the
/// curve.
pub(crate) fn holds_elsewhere(key: &KeyPoints, proof: &ProofPoints, signals: &[[u8; 32]]) -> bool {
    match key.curve {
        Curve::Bls12_381 => holds_for_arkworks(key, proof, signals),
        Curve::Bn254 => holds_for_substrate(key, proof, signals),
    }
}

fn holds_for_arkworks(key: &KeyPoints, proof: &ProofPoints, signals: &[[u8; 32]]) -> bool {
    use ark_bls12_381::{Bls12_381, Fq, Fq2, Fr, G1Affine, G2Affine};
    let fq = |bytes: &Vec<u8>| Fq::from_be_bytes_mod_order(bytes);
    let g1 = |point: &G1Point| G1Affine::new(fq(&point.x), fq(&point.y));
    let fq2 = |[c0, c1]: &[Vec<u8>; 2]| Fq2::new(fq(c0), fq(c1));
    let g2 = |point: &G2Point| G2Affine::new(fq2(&point.x), fq2(&point.y));
    let mut inputs = g1(&key.ic[0]).into_group();
    for (point, signal) in key.ic[1..].iter().zip(signals) {
        inputs += g1(point) * Fr::from_le_bytes_mod_order(signal);
    }
    let left = [g1(&proof.a), inputs.into(), g1(&proof.c), g1(&key.alpha)];
    let right = [g2(&proof.b), -g2(&key.gamma), -g2(&key.delta), -g2(&key.beta)];
    Bls12_381::multi_pairing(left, right).is_zero()
}

fn holds_for_substrate(key: &KeyPoints, proof: &ProofPoints, signals: &[[u8; 32]]) -> bool {
    use substrate_bn::{AffineG1, AffineG2, Fq, Fq2, Fr, G1, G2, Gt, pairing_batch};
    let fq = |bytes: &Vec<u8>| Fq::from_slice(bytes).unwrap();
    let g1 = |point: &G1Point| G1::from(AffineG1::new(fq(&point.x), fq(&point.y)).unwrap());
    let fq2 = |[c0, c1]: &[Vec<u8>; 2]| Fq2::new(fq(c0), fq(c1));
    let g2 = |point: &G2Point| G2::from(AffineG2::new(fq2(&point.x), fq2(&point.y)).unwrap());
    let mut inputs = g1(&key.ic[0]);
    for (point, signal) in key.ic[1..].iter().zip(signals) {
        let signal: Vec<u8> = signal.iter().rev().copied().collect();
        inputs = inputs + g1(point) * Fr::from_slice(&signal).unwrap();
    }
    let pairs = [
        (g1(&proof.a), g2(&proof.b)),
        (-inputs, g2(&key.gamma)),
        (-g1(&proof.c), g2(&key.delta)),
        (-g1(&key.alpha), g2(&key.beta)),
    ];
    pairing_batch(&pairs) == Gt::one()
}

#[test]
fn proofs_with_keys_of_snarkjs_hold_for_other_verifiers() {
    for curve in Curve::ALL {
        let prover = load(curve, &key(curve)).unwrap();
        let key = snarkjs_key(curve);
        let proof = prove(&prover).points();
        assert!(holds_elsewhere(&key, &proof, &signals(curve)), "{curve}");
        let mut changed = signals(curve);
        changed[1][0] ^= 1;
        assert!(!holds_elsewhere(&key, &proof, &changed), "{curve}");
        assert_eq!(*prover.verifier().points(), key);
    }
}

#[test]
fn a_proof_of_snarkjs_holds_and_a_changed_one_does_not() {
    for curve in Curve::ALL {
        let verifier = Verifier::from_points(&snarkjs_key(curve)).unwrap();
        let proof = Proof::from_points(&snarkjs_proof(curve)).unwrap();
        let signals = signals(curve);
        assert_eq!(verifier.verify(&proof, &signals), Ok(true), "{curve}");
        let mut others = signals.clone();
        others.swap(1, 2);
        assert_eq!(verifier.verify(&proof, &others), Ok(false), "{curve}");
        let mut points = snarkjs_proof(curve);
        points.c = points.a.clone();
        let changed = Proof::from_points(&points).unwrap();
        assert_eq!(verifier.verify(&changed, &signals), Ok(false), "{curve}");
        let mut key = snarkjs_key(curve);
        key.ic.swap(1, 2);
        let other_key = Verifier::from_points(&key).unwrap();
        assert_eq!(other_key.verify(&proof, &signals), Ok(false), "{curve}");
        key.ic.clear();
        assert!(Verifier::from_points(&key).is_err());
    }
}

#[test]
fn a_batch_gives_each_proof_the_verdict_of_a_single_check() {
    let prover = |curve| load(curve, &key(curve)).unwrap();
    let provers = Curve::ALL.map(prover);
    let proofs = provers.each_ref().map(prove);
    for (index, prover) in provers.iter().enumerate() {
        let good = signals(prover.curve());
        let mut bad = good.clone();
        bad[0][3] ^= 1;
        let too_large = vec![[0xff; 32]; 3];
        let own = &proofs[index];
        let foreign = &proofs[1 - index];
        let claims: [Claim<'_>; 7] = [
            (own, &good),
            (own, &bad),
            (own, &good),
            (foreign, &good),
            (own, &good[1..]),
            (own, &too_large),
            (own, &good),
        ];
        for claims in [&claims[..], &claims[2..4], &claims[..1], &[]] {
            let verdicts = prover.verifier().verify_batch(claims, &mut rng());
            let single = |(proof, signals): &Claim<'_>| prover.verifier().verify(proof, signals);
            assert_eq!(verdicts, claims.iter().map(single).collect::<Vec<_>>());
        }
        assert_eq!(
            prover.verifier().verify(own, &too_large),
            Err(VerifyError::Signal { signal: 0 })
        );
    }
}

#[test]
fn a_witness_that_breaks_a_constraint_is_refused_with_its_number() {
    for curve in Curve::ALL {
        let r1cs = r1cs(curve);
        let bad = witness(curve, "bad.wtns");
        let refused = Err(ProveError::Unsatisfied { constraint: 406 });
        assert_eq!(check_witness(&r1cs, &bad), refused);
        assert_eq!(check_witness(&r1cs, &witness(curve, "circuit.wtns")), Ok(()));
        let prover = load(curve, &key(curve)).unwrap();
        assert_eq!(prover.prove(&bad, &mut rng(), &Stop::new()), refused.map(|()| unreachable!()));
    }
    let foreign = witness(Curve::Bn254, "circuit.wtns");
    assert_eq!(check_witness(&r1cs(Curve::Bls12_381), &foreign), Err(ProveError::OtherCircuit));
    let short = Witness::new(Curve::Bn254, foreign.values()[..9].to_vec()).unwrap();
    assert_eq!(check_witness(&r1cs(Curve::Bn254), &short), Err(ProveError::OtherCircuit));
}

#[test]
fn the_number_of_threads_does_not_change_a_proof() {
    for curve in Curve::ALL {
        let prover = load(curve, &key(curve)).unwrap();
        let on = |threads| {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build().unwrap();
            pool.install(|| prove(&prover))
        };
        assert_eq!(on(1), on(3));
        let other = prover.prove(
            &witness(curve, "circuit.wtns"),
            &mut ChaCha20Rng::seed_from_u64(8),
            &Stop::new(),
        );
        assert_ne!(other.unwrap(), on(1));
    }
}

#[test]
fn a_cancelled_proof_or_key_ends_early() {
    let stop = Stop::new();
    stop.stop();
    for curve in Curve::ALL {
        let prover = load(curve, &key(curve)).unwrap();
        let proof = prover.prove(&witness(curve, "circuit.wtns"), &mut rng(), &stop);
        assert_eq!(proof, Err(ProveError::Stopped));
        let file = Cursor::new(Vec::new());
        let progress = KeygenProgress::default();
        let key = generate(&r1cs(curve), file, &mut rng(), &progress, &stop);
        assert!(matches!(key, Err(GenerateError::Stopped)));
    }
}

#[test]
fn the_header_of_a_key_tells_enough_memory_for_its_proofs() {
    for curve in Curve::ALL {
        let file = Zkey::open(Cursor::new(key(curve))).unwrap();
        let estimates = [1, 4].map(|threads| memory_to_prove(file.header(), threads));
        let prover = Prover::load(&r1cs(curve), file, PointChecks::Full).unwrap();
        for (threads, estimate) in [1, 4].into_iter().zip(estimates) {
            let needed = prover.key_bytes() + prover.proof_bound().on(threads);
            assert!((needed..4 * needed).contains(&estimate), "{curve}: {needed}, {estimate}");
        }
    }
}

#[test]
fn generated_keys_pass_all_checks_and_prove() {
    for curve in Curve::ALL {
        let prover = load(curve, &own_key(&r1cs(curve))).unwrap();
        let verifier = prover.verifier();
        let proof = prove(&prover);
        assert!(holds_elsewhere(verifier.points(), &proof.points(), &signals(curve)), "{curve}");
        // A proof under another key does not hold.
        let snarkjs = Verifier::from_points(&snarkjs_key(curve)).unwrap();
        assert_eq!(snarkjs.verify(&proof, &signals(curve)), Ok(false));
    }
}

#[test]
fn small_circuits_of_every_size_can_be_proved() {
    for curve in Curve::ALL {
        for more in [0, 1, 5, 29, 30, 61, 62, 125] {
            let (r1cs, witness) = small_circuit(curve, more);
            let key = own_key(&r1cs);
            let file = Zkey::open(Cursor::new(key)).unwrap();
            let prover = Prover::load(&r1cs, file, PointChecks::Full).unwrap();
            let proof = prover.prove(&witness, &mut rng(), &Stop::new());
            assert!(proof.is_ok(), "{curve}, {more}: {proof:?}");
        }
    }
}

fn error(curve: Curve, key: &[u8]) -> String {
    load(curve, key).err().unwrap().to_string()
}

#[test]
fn hostile_keys_are_refused_with_the_reason() {
    let bad =
        |curve, name: &str| error(curve, &fs::read(fixtures().join("bad").join(name)).unwrap());
    let open = "the key has no phase-2 contribution, so anyone could forge proofs";
    assert!(bad(Curve::Bn254, "no_contribution_bn128.zkey").starts_with(open));
    assert!(bad(Curve::Bls12_381, "no_contribution_bls12381.zkey").starts_with(open));
    assert!(bad(Curve::Bn254, "truncated.zkey").contains("past the end of the file"));
    assert!(bad(Curve::Bn254, "point_off_curve.zkey").ends_with("is not on the curve"));
    let outside = bad(Curve::Bls12_381, "point_outside_subgroup.zkey");
    assert!(outside.ends_with("is not in the subgroup of prime order"), "{outside}");
    assert!(error(Curve::Bls12_381, &key(Curve::Bn254)).contains("the key is for bn254"));
}

#[test]
fn a_key_whose_delta_is_its_negative_gamma_is_refused() {
    fn negative<A: Point + std::ops::Neg<Output = A>>(point: &G2Point) -> G2Point {
        to_g2(&-from_g2::<A>(point).ok().unwrap())
    }
    for curve in Curve::ALL {
        let mut file = Zkey::open(Cursor::new(key(curve))).unwrap();
        let mut points = Verifier::from_zkey(&mut file).unwrap().points().clone();
        points.delta = match curve {
            Curve::Bls12_381 => negative::<ark_bls12_381::G2Affine>(&points.gamma),
            Curve::Bn254 => negative::<ark_bn254::G2Affine>(&points.gamma),
        };
        assert!(matches!(Verifier::from_points(&points), Err(LoadError::NoContribution)));
    }
}

#[test]
fn keys_whose_parts_do_not_belong_together_are_refused() {
    for curve in Curve::ALL {
        let good = key(curve);
        let changed = |change: &dyn Fn(&mut Vec<u8>)| {
            let mut key = good.clone();
            change(&mut key);
            error(curve, &key)
        };
        let g1 = curve.g1_bytes();
        let g2 = curve.g2_bytes();
        // Copies a point over the next finite one of the same list.
        let repeat = |part: Part, bytes: usize| {
            changed(&|key| {
                let section = section(key, part as u32);
                let mut finite =
                    section.step_by(bytes).filter(|at| key[*at..at + bytes].iter().any(|b| *b > 0));
                let from = finite.next().unwrap();
                let to = finite.next().unwrap();
                key.copy_within(from..from + bytes, to);
            })
        };
        let remove = |part: Part, index: usize, bytes: usize| {
            changed(&|key| {
                let start = section(key, part as u32).start + index * bytes;
                key[start..start + bytes].fill(0);
            })
        };
        assert!(repeat(Part::B1, g1).contains("sections 6 and 7 differ"));
        assert!(repeat(Part::B2, g2).contains("sections 6 and 7 differ"));
        assert!(repeat(Part::Ic, g1).contains("can change public signals"));
        assert!(remove(Part::Ic, 2, g1).contains("can change public signals"));
        assert!(remove(Part::A, 1, g1).contains("list A"));
        assert!(remove(Part::L, 5, g1).contains("list L"));
        assert!(remove(Part::H, 0, g1).contains("section 9"));
        // beta1, beta2, gamma2, delta1 and delta2 follow alpha1 at the end of the header.
        let header = section(&good, Part::Ic as u32).start - 12;
        let alpha = header - 3 * (g1 + g2);
        let from_alpha = |to: usize| changed(&|key| key.copy_within(alpha..alpha + g1, to));
        assert!(from_alpha(alpha + g1).contains("beta1 and beta2 differ"));
        assert!(from_alpha(alpha + 2 * (g1 + g2)).contains("delta1 and delta2 differ"));
        let no_alpha = changed(&|key| key[alpha..alpha + g1].fill(0));
        assert!(no_alpha.contains("alpha1 of the key is the point at infinity"), "{no_alpha}");
        let coefficient = changed(&|key| {
            let end = section(key, Part::Coefficients as u32).end;
            key[end - 32] ^= 1;
        });
        assert!(coefficient.contains("coefficients are not those"), "{coefficient}");
    }
}

#[test]
fn keys_for_other_circuits_are_refused() {
    for curve in Curve::ALL {
        let refused = |r1cs: &R1cs, key: &[u8]| {
            let file = Zkey::open(Cursor::new(key)).unwrap();
            Prover::load(r1cs, file, PointChecks::Full).err().unwrap().to_string()
        };
        let r1cs = r1cs(curve);
        let key = key(curve);
        assert!(refused(&small_circuit(curve, 0).0, &key).contains("wires, and the circuit has 5"));
        let mut other = r1cs.clone();
        other.coefficients.swap(0, 1);
        assert!(refused(&other, &key).contains("coefficients are not those"));
    }
}

#[test]
fn a_verifying_key_has_the_same_bytes_as_before() {
    for curve in Curve::ALL {
        let file = &mut Zkey::open(Cursor::new(key(curve))).unwrap();
        let verifier = Verifier::from_zkey(file).unwrap();
        let bytes = verifier.as_bytes();
        assert_eq!(Verifier::from_bytes(curve, bytes).unwrap().as_bytes(), bytes);
        assert!(Verifier::from_bytes(curve, &bytes[1..]).is_err());
        assert!(Verifier::from_bytes(curve, &bytes[..bytes.len() - 1]).is_err());
        if curve == Curve::Bls12_381 {
            // The form of bellman, which the other verifier of this crate reads.
            assert_eq!(zkpnet_bellman::Verifier::from_bytes(bytes).unwrap().public_inputs(), 3);
        }
        let points = Verifier::from_points(verifier.points()).unwrap();
        assert_eq!(
            Verifier::from_bytes(curve, points.as_bytes()).unwrap().points(),
            points.points()
        );
    }
}

#[test]
fn a_proof_has_one_encoding() {
    for curve in Curve::ALL {
        let proof = Proof::from_points(&snarkjs_proof(curve)).unwrap();
        let bytes = proof.as_bytes();
        assert_eq!(Proof::from_bytes(curve, bytes).unwrap(), proof);
        assert_eq!(proof.points(), snarkjs_proof(curve));
        let invalid = |bytes: &[u8]| Proof::from_bytes(curve, bytes).err().unwrap();
        assert!(matches!(invalid(&bytes[1..]), ProofError::Length { .. }));
        assert_eq!(invalid(&vec![0; bytes.len()]), ProofError::Point { point: "a" });
        assert_eq!(invalid(&vec![0xff; bytes.len()]), ProofError::Point { point: "a" });
    }
    let proof = snarkjs_proof(Curve::Bn254);
    let proof_bytes = Proof::from_points(&proof).unwrap().as_bytes().to_vec();
    // The order of the precompile in EIP-197: c1 before c0.
    let [x, y] = [&proof.b.x, &proof.b.y];
    let order = [&proof.a.x, &proof.a.y, &x[1], &x[0], &y[1], &y[0], &proof.c.x, &proof.c.y];
    assert_eq!(proof_bytes, order.map(|number| &number[..]).concat());
    // The same x written a second way: x + q.
    let mut second = proof_bytes.clone();
    let mut carry = 0;
    for (byte, q) in second[..32].iter_mut().rev().zip(Curve::Bn254.base_modulus()) {
        carry += u16::from(*byte) + u16::from(*q);
        *byte = carry as u8;
        carry >>= 8;
    }
    assert_eq!(carry, 0);
    let invalid = Proof::from_bytes(Curve::Bn254, &second);
    assert_eq!(invalid, Err(ProofError::Point { point: "a" }));
}

#[test]
fn one_point_outside_of_the_subgroup_is_found_among_many() {
    use ark_bls12_381::{Fq, G1Affine};
    let mut points = vec![G1Affine::generator(); 600];
    assert!(are_in_subgroup::<zkpnet_algebra::curve::bls12_381::G1>(&points));
    // This point has order 3. No other escapes a sum more easily.
    points[599] = G1Affine::new_unchecked(Fq::from(0), Fq::from(2));
    assert_eq!(points[599] + points[599], -points[599].into_group());
    assert!(!are_in_subgroup::<zkpnet_algebra::curve::bls12_381::G1>(&points));
}

#[test]
fn points_outside_of_the_subgroup_are_no_proof() {
    use ark_bn254::{Fq, Fq2, G2Affine};
    // The curve of G2 on BN254 has many more points than the group.
    let outside = (1u64..).find_map(|x| {
        let point =
            G2Affine::get_point_from_x_unchecked(Fq2::new(Fq::from(x), Fq::from(1)), false)?;
        (!point.is_in_correct_subgroup_assuming_on_curve()).then_some(point)
    });
    let mut points = vec![G2Affine::generator(); 600];
    assert!(are_in_subgroup::<zkpnet_algebra::curve::bn254::G2>(&points));
    // These two would cancel each other in a plain sum.
    (points[7], points[599]) = (outside.unwrap(), -outside.unwrap());
    assert!(!are_in_subgroup::<zkpnet_algebra::curve::bn254::G2>(&points));
    let mut proof = snarkjs_proof(Curve::Bn254);
    proof.b = zkpnet_groth16_core::points::to_g2(&outside.unwrap());
    assert_eq!(Proof::from_points(&proof), Err(ProofError::Point { point: "b" }));
}

//! The rows here have the forms that circom 2.3 makes at `--O0`, `--O1` and `--O2`.

use std::io::{Cursor, Write as _};

use num_bigint::{BigInt, Sign as IntegerSign};

use super::Bn254Part::{
    AliasCheck, BabyJubjub, BabyJubjubConstant, Mimc7, MimcSponge, Poseidon, Sign,
};
use super::*;
use crate::Curve::{Bls12_381, Bn254};
use crate::{Curve, Matrix, Part, R1cs, Term, ZkeyHeader, ZkeyWriter};

const POSEIDON_2: &str = "2e2419f9ec02ec394c9871c832963dc1b89d743c8c7b964029b2311687b1fe23";
const POSEIDON_16: &str = "065e134cb8d84447d6ea1e17932bd4a341ebef2568313c24594faf9d7eca2110";
const MIMC_7: &str = "2e2ebbb178296b63d88ec198f0976ad98bc1d4eb0d921ddd2eb86cb7e70a98e5";
const MIMC_SPONGE: &str = "0fbe43c36a80e36d7c7c584d4f8f3759fb51f0d66065d8a227b688d12488c5d4";
const JUBJUB_D: &str = "2a9318e74bfa2b48f5fd9207e6bd7fd4292d7f6d37579d2601065fd6d6343eb1";
const WIRES: u32 = 1000;

type Sum = Vec<(u32, BigInt)>;
type Row = [Sum; 3];

fn hex(digits: &str) -> BigInt {
    BigInt::parse_bytes(digits.as_bytes(), 16).unwrap()
}

fn modulus(curve: Curve) -> BigInt {
    BigInt::from_bytes_le(IntegerSign::Plus, curve.scalar_modulus())
}

fn bytes(value: &BigInt, curve: Curve) -> [u8; 32] {
    let (_, mut bytes) = ((value % modulus(curve) + modulus(curve)) % modulus(curve)).to_bytes_le();
    bytes.resize(32, 0);
    bytes.try_into().unwrap()
}

fn row(sums: [&[(u32, i64)]; 3]) -> Row {
    sums.map(|sum| sum.iter().map(|&(wire, value)| (wire, value.into())).collect())
}

fn r1cs(curve: Curve, rows: &[Row]) -> Cursor<Vec<u8>> {
    let mut matrices = <[Matrix; 3]>::default();
    let mut coefficients = Vec::new();
    for (matrix, sum) in rows.iter().flat_map(|row| row.iter().enumerate()) {
        matrices[matrix].push(sum.iter().map(|(wire, value)| {
            coefficients.push(bytes(value, curve));
            Term { wire: *wire, coefficient: coefficients.len() as u32 - 1 }
        }));
    }
    let [public_outputs, public_inputs, private_inputs] = [0; 3];
    let wires = WIRES;
    let r1cs = R1cs {
        curve,
        wires,
        public_outputs,
        public_inputs,
        private_inputs,
        matrices,
        coefficients,
    };
    let mut file = Cursor::default();
    r1cs.write(&mut file).unwrap();
    file
}

fn found(curve: Curve, rows: &[Row]) -> Vec<Bn254Part> {
    let mut file = R1csFile::open(r1cs(curve, rows)).unwrap();
    Bn254Parts::of_constraints(file.as_any_file(), &|| false).unwrap().iter().collect()
}

fn found_in_key(rows: &[Row]) -> Vec<Bn254Part> {
    let mut entries = Vec::new();
    for (number, row) in (0u32..).zip(rows) {
        for (matrix, sum) in (0u32..2).zip(row) {
            for (wire, value) in sum {
                entries.extend([matrix, number, *wire].map(u32::to_le_bytes).as_flattened());
                entries.extend(bytes(&(value << 512), Bls12_381));
            }
        }
    }
    let g1 = vec![0; Bls12_381.g1_bytes()];
    let g2 = vec![0; Bls12_381.g2_bytes()];
    let [alpha1, beta1, delta1] = [(); 3].map(|()| g1.clone());
    let [beta2, gamma2, delta2] = [(); 3].map(|()| g2.clone());
    let curve = Bls12_381;
    let wires = 1;
    let public_signals = 0;
    let domain = 1;
    let header = ZkeyHeader {
        curve,
        wires,
        public_signals,
        domain,
        alpha1,
        beta1,
        beta2,
        gamma2,
        delta1,
        delta2,
    };
    let mut file = Cursor::new(Vec::new());
    let mut writer = ZkeyWriter::new(&mut file, &header).unwrap();
    let entries = [&(entries.len() as u32 / 44).to_le_bytes()[..], &entries].concat();
    let points = [Part::Ic, Part::A, Part::B1, Part::H].map(|part| (part, &g1));
    let others = [(Part::B2, &g2), (Part::L, &Vec::new()), (Part::Coefficients, &entries)];
    for (part, content) in points.into_iter().chain(others) {
        writer.part(part, |file| file.write_all(content)).unwrap();
    }
    writer.finish().unwrap();
    let mut key = Zkey::open(file).unwrap();
    Bn254Parts::of_key(key.as_any_file(), &|| false).unwrap().iter().collect()
}

fn baby_add(d: i64) -> [Row; 2] {
    [
        row([&[(0, 1), (10, d)], &[(1, 1)], &[(7, 1), (8, 1)]]),
        row([&[(0, 1), (10, -d)], &[(2, 1)], &[(7, 168_700), (8, -1), (9, 1)]]),
    ]
}

/// The steps of `CompConstant`, on the wires from 1 to 254.
fn steps(constant: &BigInt) -> Vec<Row> {
    let step = |step: u32| {
        let power = BigInt::from(1) << step;
        let is_one = constant.bit(u64::from(2 * step));
        let factor = if is_one { power } else { (BigInt::from(1) << 128) - power };
        [vec![(2 * step + 2, factor)], vec![(2 * step + 1, 1.into())], vec![(300 + step, 1.into())]]
    };
    (0..127).map(step).collect()
}

fn bits(count: u32) -> Vec<Row> {
    (500..500 + count).map(|wire| row([&[(0, -1), (wire, 1)], &[(wire, 1)], &[]])).collect()
}

fn linear(count: usize) -> Vec<Row> {
    vec![row([&[], &[], &[(1, 1), (2, -1)]]); count]
}

fn long_sum() -> Sum {
    (1..=254).map(|wire| (wire, BigInt::from(wire) << 200)).collect()
}

/// As `--O2` leaves an alias check: sums replace the highest input and the highest bit.
fn optimised(mut rows: Vec<Row>) -> Vec<Row> {
    rows[126][0] = long_sum();
    rows.pop();
    rows.push([long_sum(), long_sum(), Vec::new()]);
    rows
}

#[test]
fn the_equations_of_baby_jubjub_are_found_on_both_curves() {
    let check = row([&[(3, -168_696)], &[(4, 1)], &[(0, 1), (3, -168_700), (4, -1)]]);
    let montgomery = row([&[(5, -1)], &[(5, 1)], &[(0, -168_698), (1, -1), (3, -2)]]);
    for rows in [&baby_add(168_696)[..], &[check], &[montgomery]] {
        Curve::ALL.into_iter().for_each(|curve| assert_eq!(found(curve, rows), [BabyJubjub]));
    }
    assert_eq!(found_in_key(&baby_add(168_696)), [BabyJubjub]);
}

#[test]
fn the_order_and_the_base_point_of_baby_jubjub_are_found_in_comparisons() {
    let number = |digits: &str| digits.parse::<BigInt>().unwrap();
    let order =
        number("2736030358979909402780800718157159386076813972158567259200215660948447373041");
    let x = number("5299619240641551281634865583518297030282874472190772894086521144482721001553");
    let y = number("16950150798460657717958625567821834550301663161624707787222815936182638968203");
    let rows = |value: BigInt| [[vec![(0, value), (1, 1.into())], vec![(2, 1.into())], Vec::new()]];
    let power = BigInt::from(1) << 251u32;
    for value in [&power - &order, &power + &order - 1, order.clone(), x, y] {
        for rows in [rows(-&value), rows(value)] {
            for curve in Curve::ALL {
                assert_eq!(found(curve, &rows), [BabyJubjubConstant]);
            }
            assert_eq!(found_in_key(&rows), [BabyJubjubConstant]);
        }
    }
    for curve in Curve::ALL {
        let divisor = (BigInt::from(1) << 250u32).modinv(&modulus(curve)).unwrap();
        let sum = [vec![(0, (&power - &order) * divisor)], long_sum()].concat();
        assert_eq!(found(curve, &[[sum.clone(), sum, Vec::new()]]), [BabyJubjubConstant]);
    }
    let of_jubjub = hex("0e7db4ea6533afa906673b0101343b00a6682093ccc81082d0970e5ed6f72cb7");
    assert_eq!(found(Bls12_381, &rows(power - of_jubjub)), []);
}

#[test]
fn the_same_numbers_in_other_equations_are_no_curve() {
    let table = (168_690..168_710).flat_map(|n| {
        [
            row([&[(0, 1), (1, n)], &[(2, 1)], &[(0, n), (3, n)]]),
            row([&[(1, n)], &[(1, 1)], &[(0, 1), (2, n + 4)]]),
            row([&[(1, 1)], &[(1, 1)], &[(0, n), (2, 1)]]),
            row([&[], &[], &[(0, 1), (1, n), (2, n + 4)]]),
        ]
    });
    assert_eq!(found(Bls12_381, &table.collect::<Vec<_>>()), []);
    assert_eq!(found(Bls12_381, &baby_add(10_240)), []);
    let [plus, minus] = baby_add(168_696);
    assert_eq!(found(Bls12_381, &[plus.clone(), plus.clone()]), []);
    assert_eq!(found(Bls12_381, &[vec![plus], linear(1), vec![minus]].concat()), []);
}

#[test]
fn an_alias_check_of_254_bits_is_found_at_each_level_of_optimisation() {
    for curve in Curve::ALL {
        let steps = steps(&(modulus(curve) - 1));
        let at_o0 = [linear(255), steps.clone(), linear(3), bits(135), linear(1)].concat();
        let at_o1 = [steps, bits(134)].concat();
        let at_o2 = [optimised(at_o1.clone()), bits(8)].concat();
        for rows in [at_o0, at_o1, at_o2] {
            assert_eq!(found(curve, &rows), [AliasCheck]);
            assert!(curve == Bn254 || found_in_key(&rows) == [AliasCheck]);
        }
    }
}

#[test]
fn an_alias_check_of_255_bits_passes_even_if_its_highest_bits_are_constant() {
    let steps = steps(&(modulus(Bls12_381) - 1));
    let highest = vec![row([&[(627, -1)], &[(255, 1)], &[]])];
    for rows in [
        [steps.clone(), linear(2), highest.clone(), bits(135)].concat(),
        [steps.clone(), highest, bits(135)].concat(),
        [steps.clone(), bits(135)].concat(),
        optimised([steps.clone(), bits(135)].concat()),
        [&steps[..126], &bits(135)].concat(),
    ] {
        assert_eq!(found(Bls12_381, &rows), []);
    }
}

#[test]
fn of_other_comparisons_only_the_sign_of_bn254_is_found() {
    let half = |curve| (modulus(curve) - 1) / 2;
    let rows = |constant: BigInt| [steps(&constant), bits(134)].concat();
    for curve in Curve::ALL {
        assert_eq!(found(curve, &rows(half(Bn254))), [Sign]);
        assert_eq!(found(curve, &optimised(rows(half(Bn254)))), [Sign]);
    }
    assert_eq!(found(Bls12_381, &steps(&half(Bn254))), [Sign]);
    for constant in [half(Bls12_381), modulus(Bn254) - 1, 0.into(), hex(MIMC_7)] {
        assert_eq!(found(Bls12_381, &rows(constant)), []);
    }
}

#[test]
fn a_hash_is_found_by_a_constant_with_either_sign_and_with_a_key_added() {
    for (digits, hash) in [
        (POSEIDON_2, Poseidon),
        (POSEIDON_16, Poseidon),
        (MIMC_7, Mimc7),
        (MIMC_SPONGE, MimcSponge),
    ] {
        for value in [hex(digits), -hex(digits), hex(digits) + u64::MAX] {
            let rows = [[vec![(0, value)], vec![(1, 1.into())], Vec::new()]];
            Curve::ALL.into_iter().for_each(|curve| assert_eq!(found(curve, &rows), [hash]));
            assert_eq!(found_in_key(&rows), [hash]);
        }
    }
}

fn found_in_generator(chunks: &[&[u8]]) -> Vec<Bn254Part> {
    // The first piece lies across the end of a chunk.
    let file = [vec![1; (1 << 20) - 20], chunks.concat()].concat();
    Bn254Parts::of_generator(&mut &file[..], &|| false).unwrap().iter().collect()
}

#[test]
fn a_generator_needs_a_template_and_the_constants_of_baby_jubjub_without_those_of_jubjub() {
    let constant =
        |head: [u8; 8], value: BigInt| [&head[..], &bytes(&(value << 256), Bls12_381)].concat();
    let small = |value: u32| constant((0x40 << 56 | u64::from(value)).to_le_bytes(), value.into());
    let large = |digits| constant((0xc0u64 << 56).to_le_bytes(), hex(digits));
    let a = &small(168_700);
    let d = &small(168_696);
    let template = b"Error in template BabyCheck_0\0";
    assert_eq!(found_in_generator(&[template, a, d]), [BabyJubjub]);
    assert_eq!(found_in_generator(&[template, a, d, &large(JUBJUB_D)]), []);
    assert_eq!(found_in_generator(&[template, &small(1), d]), []);
    assert_eq!(found_in_generator(&[b"Error in template BabyAddBig_0\0", a, d]), []);
    assert_eq!(found_in_generator(&[&large(POSEIDON_2)]), [Poseidon]);
    let of_graph: [&[u8]; 3] = [&[0x0a, 32], &bytes(&hex(MIMC_7), Bls12_381), &[0; 8]];
    assert_eq!(found_in_generator(&of_graph), [Mimc7]);
}

#[test]
fn a_stopped_search_gives_no_result() {
    let mut file = R1csFile::open(r1cs(Bls12_381, &bits(1))).unwrap();
    assert!(Bn254Parts::of_constraints(file.as_any_file(), &|| true).is_err());
    assert!(Bn254Parts::of_generator(&mut &[0][..], &|| true).is_err());
}

#[test]
fn stored_names_stay_readable_and_only_mimc_is_accepted() {
    let stored = "Baby Jubjub, a constant of Baby Jubjub, AliasCheck, Sign, Poseidon, MiMC7, \
                  MiMCSponge";
    let all = Bn254Parts::named(stored);
    assert_eq!(all.iter().collect::<Vec<_>>(), Bn254Part::ALL);
    assert_eq!(all.names().as_deref(), Some(stored));
    assert!(all.refusal().is_some_and(|text| text.contains("Sign") && !text.contains("MiMC")));
    assert!(Bn254Parts::named("Poseidon").refusal().is_some());
    assert_eq!(Bn254Parts::named("MiMC7, MiMCSponge").refusal(), None);
    // The last release stored the name of a signal, which circomlib 3 has too.
    assert_eq!(Bn254Parts::named("main.Sign.comp.sout").names(), None);
}

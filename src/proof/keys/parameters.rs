//! Reads proving keys in bellman's byte form. Users can import such keys, so nothing in them is
//! trusted.

use super::PointChecks;
use bellman_groth16::Parameters;
use blstrs::{Bls12, G1Affine, G2Affine};
use group::CurveAffine as _;
use pairing::Engine as _;
use std::io::{self, Cursor, Read, Seek, SeekFrom};
use zkpnet_builtin::constraints::Shape;
use zkpnet_groth16::bls12_381::has_valid_points;

const G1_BYTES: usize = 96;
const G2_BYTES: usize = 192;
/// The points before the lists.
const FIXED_BYTES: usize = 3 * (G1_BYTES + G2_BYTES);

/// Reads a key for a circuit of this shape.
pub(super) fn read(
    bytes: &[u8],
    shape: &Shape,
    points: PointChecks,
) -> io::Result<Parameters<Bls12>> {
    check_sizes(Cursor::new(bytes), shape)?;
    let parameters = Parameters::read(bytes, false)?;
    if points == PointChecks::Full {
        if !has_valid_points(&parameters) {
            // bellman's slow check names the group.
            let named = Parameters::<Bls12>::read(bytes, true).err();
            return Err(named.unwrap_or_else(|| io::Error::other("a point is invalid")));
        }
        check_pairs(&parameters)?;
    }
    Ok(parameters)
}

/// Rejects a key whose lists of points do not fit the circuit. bellman's prover would notice this
/// late, or never. This comes before the points are read, because checking those of a large file
/// takes minutes.
pub(super) fn check_sizes(mut file: impl Read + Seek, shape: &Shape) -> io::Result<()> {
    let constants = shape.public_inputs + 1;
    // bellman adds a constraint for each public input and one for the constant, and pads to a power
    // of two.
    let h = (shape.constraints + constants).next_power_of_two() - 1;
    let variables = constants + shape.private_variables;
    // Variables that do not occur in a matrix have no point for it. `Prover::new` compares the
    // exact numbers.
    let lists = [
        ("ic", constants..=constants, G1_BYTES),
        ("h", h..=h, G1_BYTES),
        ("l", shape.private_variables..=shape.private_variables, G1_BYTES),
        ("a", 0..=variables, G1_BYTES),
        ("b_g1", 0..=variables, G1_BYTES),
        ("b_g2", 0..=variables, G2_BYTES),
    ];
    let truncated = || io::Error::other("the key is truncated");
    let total = file.seek(SeekFrom::End(0))?;
    let mut position = FIXED_BYTES as u64;
    for (name, expected, point_bytes) in lists {
        let mut found = [0; 4];
        file.seek(SeekFrom::Start(position))?;
        file.read_exact(&mut found).map_err(|_| truncated())?;
        let found = u32::from_be_bytes(found);
        if !expected.contains(&u64::from(found)) {
            return Err(io::Error::other(format!(
                "its list {name} has {found} points, which does not fit the circuit"
            )));
        }
        position += 4 + u64::from(found) * point_bytes as u64;
    }
    match total.checked_sub(position).ok_or_else(truncated)? {
        0 => Ok(()),
        more => Err(io::Error::other(format!("{more} bytes are left over"))),
    }
}

/// Rejects a key whose beta or delta is not the same number in G1 and in G2. Its proofs would be
/// invalid, or would reveal something about the witness.
fn check_pairs(parameters: &Parameters<Bls12>) -> io::Result<()> {
    let key = &parameters.vk;
    for (name, g1, g2) in
        [("beta", key.beta_g1, key.beta_g2), ("delta", key.delta_g1, key.delta_g2)]
    {
        if Bls12::pairing(&g1, &G2Affine::generator())
            != Bls12::pairing(&G1Affine::generator(), &g2)
        {
            return Err(io::Error::other(format!("its {name} in G1 is not that in G2")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::VerifyingKey;
    use bellman::{Circuit, ConstraintSystem, SynthesisError};
    use ff::PrimeField;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use rand_chacha::ChaCha20Rng;
    use rand_core::SeedableRng as _;
    use std::ops::Range;
    use std::sync::{Arc, LazyLock};
    use zkpnet_groth16::bls12_381::{Prover, generate_parameters};
    use zkpnet_groth16::{KeygenProgress, Stop, circom};

    /// Knows a square root of 1. This circuit is so small that its key can be read very often.
    #[derive(Clone)]
    struct Root;

    impl<F: PrimeField> Circuit<F> for Root {
        fn synthesize<CS: ConstraintSystem<F>>(self, cs: &mut CS) -> Result<(), SynthesisError> {
            let square = cs.alloc_input(|| "square", || Ok(F::ONE))?;
            let root = cs.alloc(|| "root", || Ok(F::ONE))?;
            cs.enforce(|| "square", |lc| lc + root, |lc| lc + root, |lc| lc + square);
            Ok(())
        }
    }

    static SHAPE: LazyLock<Shape> = LazyLock::new(|| Shape::of::<blstrs::Scalar, _>(Root));
    static KEY: LazyLock<Vec<u8>> = LazyLock::new(|| {
        let rng = &mut ChaCha20Rng::seed_from_u64(0);
        written(&generate_parameters(Root, rng, &KeygenProgress::default()).unwrap())
    });

    fn written(parameters: &Parameters<Bls12>) -> Vec<u8> {
        let mut bytes = Vec::new();
        parameters.write(&mut bytes).unwrap();
        bytes
    }

    /// A way to change a file. Places in it are chosen by an [`Index`].
    #[derive(Clone, Debug)]
    enum Change {
        Byte(Index, u8),
        /// Replaces four bytes, such as the length of a list.
        Number(Index, u32),
        /// Copies one of the points, or a special one, over another.
        Point(Index, Index),
        Remove(Index, usize),
        Insert(Index, Vec<u8>),
    }

    /// Where the lengths and the points of the unchanged key are.
    fn positions() -> (Vec<usize>, Vec<Range<usize>>) {
        let fixed = [G1_BYTES, G1_BYTES, G2_BYTES, G2_BYTES, G1_BYTES, G2_BYTES];
        let begin = |point: usize| fixed[..point].iter().sum::<usize>();
        let mut points: Vec<_> = (0..6).map(|point| begin(point)..begin(point + 1)).collect();
        let mut lengths = Vec::new();
        let mut at = FIXED_BYTES;
        for bytes in [G1_BYTES, G1_BYTES, G1_BYTES, G1_BYTES, G1_BYTES, G2_BYTES] {
            lengths.push(at);
            let length = u32::from_be_bytes(KEY[at..at + 4].try_into().unwrap()) as usize;
            at += 4;
            points.extend((0..length).map(|i| at + i * bytes..at + (i + 1) * bytes));
            at += length * bytes;
        }
        assert_eq!(at, KEY.len());
        (lengths, points)
    }

    fn change() -> impl Strategy<Value = Change> {
        let number = prop_oneof![0..9_u32, Just(u32::MAX), Just(1 << 31), any::<u32>()];
        let copied = (any::<Index>(), any::<Index>());
        let inserted = (any::<Index>(), vec(any::<u8>(), 1..200));
        prop_oneof![
            1 => (any::<Index>(), any::<u8>()).prop_map(|(at, byte)| Change::Byte(at, byte)),
            1 => (any::<Index>(), number).prop_map(|(at, number)| Change::Number(at, number)),
            4 => copied.prop_map(|(to, from)| Change::Point(to, from)),
            1 => (any::<Index>(), 1..400_usize).prop_map(|(at, bytes)| Change::Remove(at, bytes)),
            1 => inserted.prop_map(|(at, bytes)| Change::Insert(at, bytes)),
        ]
    }

    fn apply(change: &Change, file: &mut Vec<u8>) {
        let (lengths, points) = positions();
        match change {
            Change::Byte(at, byte) => *at.get_mut(file) = *byte,
            Change::Number(at, number) => {
                if let Some(position) =
                    file.get_mut(*at.get(&lengths)..).and_then(|rest| rest.get_mut(..4))
                {
                    position.copy_from_slice(&number.to_be_bytes());
                }
            }
            Change::Point(to, from) => {
                let to = to.get(&points).clone();
                let alike = points.iter().filter(|point| point.len() == to.len());
                let mut sources: Vec<Vec<u8>> =
                    alike.map(|point| KEY[point.clone()].to_vec()).collect();
                // Zeros, and the point at infinity.
                sources
                    .extend([0, 0x40].map(|first| [&[first][..], &vec![0; to.len() - 1]].concat()));
                if let Some(position) = file.get_mut(to) {
                    position.copy_from_slice(from.get::<Vec<u8>>(&sources));
                }
            }
            Change::Remove(at, bytes) => {
                let begin = at.index(file.len());
                file.drain(begin..(begin + bytes).min(file.len()));
            }
            Change::Insert(at, bytes) => {
                let at = at.index(file.len());
                file.splice(at..at, bytes.iter().copied());
            }
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(zkpnet_test_support::usual_or_long(150, 1000)))]

        /// The fuzzer in `crates/fuzz` does not include this decoder, because it would have to
        /// compile the whole prover.
        #[test]
        #[ignore = "is slow"]
        fn a_changed_key_is_refused_or_can_be_used(changes in vec(change(), 0..3)) {
            let mut file = KEY.clone();
            for change in &changes {
                if !file.is_empty() {
                    apply(change, &mut file);
                }
            }
            let read = read(&file, &SHAPE, PointChecks::Full);
            prop_assert!(read.is_ok() || file != *KEY);
            let Ok(parameters) = read else { return Ok(()) };
            let again = written(&parameters);
            prop_assert_eq!(again.len(), file.len());
            prop_assert!(super::read(&again, &SHAPE, PointChecks::Full).unwrap() == parameters);

            // What an import does next.
            let mut key = Vec::new();
            parameters.vk.write(&mut key).unwrap();
            let is_safe = VerifyingKey::from_bellman(&key).is_ok()
                && circom::Verifier::from_bytes(zkpnet_circom::Curve::Bls12_381, &key).is_ok();
            let prover = Prover::new(Root, &parameters);
            prop_assert!(file != *KEY || (is_safe && prover.is_ok()));
            if let (true, Ok(prover)) = (is_safe, prover) {
                let rng = &mut ChaCha20Rng::seed_from_u64(0);
                // Valid points in the wrong places give a false proof, which is withheld.
                let made = prover.prove(Root, rng, &Stop::new());
                let is_withheld = matches!(made, Err(zkpnet_groth16::ProveError::OtherCircuit));
                prop_assert!(made.is_ok() || (is_withheld && file != *KEY));
            }
        }
    }

    /// The first point of a curve whose x is a small number. It is not in the subgroup.
    fn outside<P: group::GroupEncoding>() -> P {
        let point = |x| {
            let mut bytes = P::Repr::default();
            bytes.as_mut()[0] = 0x80;
            *bytes.as_mut().last_mut().unwrap() = x;
            Option::from(P::from_bytes_unchecked(&bytes))
        };
        (1..).find_map(point).unwrap()
    }

    #[test]
    fn one_point_outside_of_its_subgroup_is_found_in_any_list_of_any_length() {
        let valid = read(&KEY, &SHAPE, PointChecks::Full).unwrap();
        for length in [None, Some(300)] {
            let mut long = valid.clone();
            if let Some(length) = length {
                long.h = vec![G1Affine::generator(); length].into();
                long.b_g2 = vec![G2Affine::generator(); length].into();
            }
            assert!(has_valid_points(&long));
            for list in 0..5 {
                let mut key = long.clone();
                match [&mut key.h, &mut key.l, &mut key.a, &mut key.b_g1].get_mut(list) {
                    Some(points) => Arc::make_mut(points)[0] = outside(),
                    None => Arc::make_mut(&mut key.b_g2)[0] = outside(),
                }
                assert!(!has_valid_points(&key), "{list}");
                if length.is_none() {
                    assert!(read(&written(&key), &SHAPE, PointChecks::AlreadyDone).is_ok());
                    assert!(read(&written(&key), &SHAPE, PointChecks::Full).is_err());
                }
            }
        }
    }

    #[test]
    fn a_list_of_the_wrong_length_is_refused_before_its_points_are_read() {
        // No point of this file is valid.
        let mut file = vec![0xff; KEY.len()];
        for (position, name) in positions().0.into_iter().zip(["ic", "h", "l", "a", "b_g1", "b_g2"])
        {
            file[position..position + 4].copy_from_slice(&1000_u32.to_be_bytes());
            let refused = read(&file, &SHAPE, PointChecks::Full).err().unwrap().to_string();
            assert!(refused.starts_with(&format!("its list {name} has 1000")), "{refused}");
            file[position..position + 4].copy_from_slice(&KEY[position..position + 4]);
        }
        let refused = read(&file, &SHAPE, PointChecks::Full).err().unwrap();
        assert_eq!(refused.to_string(), "invalid G1");
    }
}

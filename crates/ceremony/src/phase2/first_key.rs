//! Checks the lists of a key against the key before the first contribution, without constraints.
//!
//! No key has the matrix C. So the first key is trusted for the matrices, and for the lists IC and
//! L, which depend on C. Everything else is compared with the powers of tau.

use ark_ec::AffineRepr;
use ark_ff::AdditiveGroup;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{Artifact, CurveMismatch, FormatError, Part, PowersList as List, ZkeyHeader};
use zkpnet_groth16_core::curves::{Engine, VerifyingKey, integer, same_ratio};
use zkpnet_groth16_core::lists::{ShortFactors, msm, read_list};
use zkpnet_groth16_core::points::in_group;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::r1cs::terms::Weights;
use zkpnet_groth16_core::zkey::check::{KeyFile, entries};
use zkpnet_groth16_core::{LoadError, PointChecks, TestKeys};

use super::circuit_hash::{BothForms, CircuitHash};
use super::transcript::Claimed;
use super::verify::{Quotient, list_sum};
use crate::SetupError;
use crate::ptau::{PowersFile, Spare, weighted};

/// The rows whose sums are in memory at once: 64 MiB. In tests, small circuits have several.
const ROWS_AT_ONCE: usize = if cfg!(test) { 8 } else { 1 << 21 };
/// The bytes of a list that are compared at once.
const CHUNK_BYTES: u64 = 1 << 18;

/// The parts that no contribution changes.
const CONSTANT: [(Part, &str); 5] = [
    (Part::Coefficients, "list of coefficients"),
    (Part::Ic, "list IC"),
    (Part::A, "list A"),
    (Part::B1, "list B1"),
    (Part::B2, "list B2"),
];

/// As [`check`](super::verify::check), with the same progress. `test_keys` admits a later key of
/// the ceremony in place of the first, as snarkjs does.
pub(crate) fn check<E: Engine>(
    first: &mut KeyFile<'_>,
    file: &mut KeyFile<'_>,
    ptau: &mut PowersFile<'_>,
    claimed: &Claimed<E>,
    test_keys: TestKeys,
    watch: Watch<'_>,
) -> Result<Spare, SetupError> {
    let Claimed { vk, powers, setup } = claimed;
    let differs = |part| Err(SetupError::OtherFirstKey { part });
    let first_delta = compare_headers::<E>(first.header(), file.header())?;
    let is_first = first_delta == E::G2Affine::generator();
    if !is_first && test_keys == TestKeys::Refuse {
        return Err(SetupError::NotFirstKey);
    }
    for (part, name) in CONSTANT {
        if !is_same(first, file, part, watch)? {
            return differs(name);
        }
    }
    let quotient = Quotient::of(powers, ptau, watch)?;
    for (matrix, part, list) in [(0, Part::A, "A"), (1, Part::B1, "B1")] {
        if !follows_from_matrix::<E>(file, ptau, matrix, part, watch)? {
            return Err(SetupError::OtherConstraints { list });
        }
    }
    let sizes = [file.header().wires as usize, file.header().domain as usize];
    let mut hash = BothForms::new(CircuitHash::begin(sizes, &vk.ic, ptau, powers, watch)?);
    if !is_divided(first, file, [first_delta, vk.delta2], vk, &mut hash, watch)? {
        return differs("list L");
    }
    let spare =
        quotient.spare(file, vk, watch)?.ok_or(SetupError::OtherConstraints { list: "H" })?;
    // The hash has two forms, so a first key that was made again may record the other one.
    if is_first {
        hash.compare::<E>(file, setup.circuit_hash, watch)?;
    } else if first.setup_record().map_err(of_first)?.circuit_hash != setup.circuit_hash {
        return Err(SetupError::CircuitHash);
    }
    Ok(spare)
}

fn of_first(error: FormatError) -> SetupError {
    SetupError::FirstKey(LoadError::File(error))
}

/// Checks that the headers differ only in delta. Returns that of the first key.
fn compare_headers<E: Engine>(
    first: &ZkeyHeader,
    key: &ZkeyHeader,
) -> Result<E::G2Affine, SetupError> {
    CurveMismatch::check((Artifact::FirstKey, first.curve), (Artifact::Key, key.curve))?;
    let expected =
        ZkeyHeader { delta1: first.delta1.clone(), delta2: first.delta2.clone(), ..key.clone() };
    if *first != expected {
        return Err(SetupError::OtherFirstKey { part: "header" });
    }
    in_group(&first.delta2).ok_or_else(|| of_first(FormatError::malformed("has an invalid delta")))
}

/// Whether both keys have the same bytes in a part.
fn is_same(
    first: &mut KeyFile<'_>,
    file: &mut KeyFile<'_>,
    part: Part,
    watch: Watch<'_>,
) -> Result<bool, SetupError> {
    let mut old = first.part(part).map_err(of_first)?;
    let mut new = file.part(part).map_err(SetupError::key_file)?;
    let mut is_same = old.left() == new.left();
    while is_same && old.left() > 0 {
        watch.check()?;
        let mut expected = vec![0; old.left().min(CHUNK_BYTES) as usize];
        let mut found = expected.clone();
        old.fill(&mut expected).map_err(of_first)?;
        new.fill(&mut found).map_err(SetupError::key_file)?;
        is_same = found == expected;
    }
    Ok(is_same)
}

/// Whether a list has the columns of the key's own matrix at tau. Both sides are summed with the
/// powers of a random number.
fn follows_from_matrix<E: Engine>(
    file: &mut KeyFile<'_>,
    ptau: &mut PowersFile<'_>,
    matrix: usize,
    part: Part,
    watch: Watch<'_>,
) -> Result<bool, SetupError> {
    let domain = file.header().domain as usize;
    let weights =
        Weights::new(E::ScalarField::sample(&mut UnwrapErr(SysRng)), file.header().wires as usize);
    let mut expected = E::G1::ZERO;
    for start in (0..domain).step_by(ROWS_AT_ONCE) {
        let mut rows = vec![E::ScalarField::ZERO; ROWS_AT_ONCE.min(domain - start)];
        entries::<E::ScalarField>(None, file, watch, |entry| {
            let row = entry.row.checked_sub(start).and_then(|index| rows.get_mut(index));
            if let Some(row) = row.filter(|_| entry.matrix == matrix) {
                *row += entry.value * weights.get(entry.wire);
            }
        })?;
        // The polynomials on smaller domains come before.
        let indices = domain - 1 + start..domain - 1 + start + rows.len();
        let factors = &mut rows.into_iter().map(integer);
        let checks = PointChecks::AlreadyDone;
        expected +=
            weighted::<E::Group1>(ptau, List::Lagrange, indices, checks, factors, |_, _| {
                Ok(watch.check()?)
            })?;
    }
    let factors = (0..file.header().wires as usize).map(|wire| integer(weights.get(wire)));
    Ok(list_sum::<E>(file, part, factors, watch)? == expected)
}

/// Whether list L was divided as delta was multiplied. Adds the first key's list to the hash.
fn is_divided<E: Engine>(
    first: &mut KeyFile<'_>,
    file: &mut KeyFile<'_>,
    deltas: [E::G2Affine; 2],
    vk: &VerifyingKey<E>,
    hash: &mut BothForms,
    watch: Watch<'_>,
) -> Result<bool, SetupError> {
    let factors = ShortFactors::random();
    let mut of_first = factors.iter();
    let mut before = E::G1::ZERO;
    watch.advance(vk.ic.len())?;
    let read = read_list::<E::Group1>(first, Part::L, PointChecks::Full, |_, points| {
        hash.add(points);
        before += msm::<E::Group1>(points, &mut of_first);
        watch.advance(points.len())
    });
    watch.check()?;
    read.map_err(SetupError::FirstKey)?;
    let after = list_sum::<E>(file, Part::L, factors.iter(), watch)?;
    Ok(same_ratio::<E>([after.into(), before.into()], deltas))
}

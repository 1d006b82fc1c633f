//! Reads and checks the points of a key that do not depend on a witness.

use std::collections::HashSet;
use std::io::{Read, Seek};

use ark_ec::AffineRepr;
use zkpnet_circom::{Part, Zkey, ZkeyHeader};

use super::weak_keys::{check_points, check_record, has_no_powers};
use crate::curves::{Engine, VerifyingKey, same_ratio};
use crate::lists::read_list;
use crate::points::{OUTSIDE_SUBGROUP, Point, finite, from_zkey};
use crate::{LoadError, PointChecks, TestKeys};

/// As [`read_verifying_key`], and checks what the key's record shows about its secret.
pub fn read_admitted_key<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
    test_keys: TestKeys,
) -> Result<VerifyingKey<E>, LoadError> {
    let key = read_points(file)?;
    admit(&key, file, test_keys)?;
    Ok(key)
}

/// The checks that [`read_admitted_key`] adds to [`read_points`].
pub(crate) fn admit<E: Engine>(
    key: &VerifyingKey<E>,
    file: &mut Zkey<impl Read + Seek>,
    test_keys: TestKeys,
) -> Result<(), LoadError> {
    check_key(key, test_keys)?;
    if test_keys == TestKeys::Refuse { check_record(key, file) } else { Ok(()) }
}

/// Reads the points that enter every proof, and those of the verifying key.
pub fn read_verifying_key<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
    test_keys: TestKeys,
) -> Result<VerifyingKey<E>, LoadError> {
    let key = read_points(file)?;
    check_key(&key, test_keys)?;
    Ok(key)
}

/// Checks only that the points are in their groups. The key may allow forged proofs.
pub(crate) fn read_points<E: Engine>(
    file: &mut Zkey<impl Read + Seek>,
) -> Result<VerifyingKey<E>, LoadError> {
    fn point<A: Point>(name: &str, bytes: &[u8]) -> Result<A, LoadError> {
        let point: A = finite(name, from_zkey(bytes, true))?;
        let outside = || LoadError::Point { point: name.into(), defect: OUTSIDE_SUBGROUP };
        if point.is_in_subgroup() { Ok(point) } else { Err(outside()) }
    }
    let mut ic = Vec::new();
    read_list::<E::Group1>(file, Part::Ic, PointChecks::Full, |_, points| {
        ic.extend_from_slice(points);
        Ok(())
    })?;
    let ZkeyHeader { alpha1, beta1, beta2, gamma2, delta1, delta2, .. } = file.header();
    Ok(VerifyingKey {
        alpha1: point("alpha1", alpha1)?,
        beta1: point("beta1", beta1)?,
        beta2: point("beta2", beta2)?,
        gamma2: point("gamma2", gamma2)?,
        delta1: point("delta1", delta1)?,
        delta2: point("delta2", delta2)?,
        ic,
    })
}

/// Refuses keys whose proofs would mean nothing.
pub fn check_key<E: Engine>(key: &VerifyingKey<E>, test_keys: TestKeys) -> Result<(), LoadError> {
    if key.ic.is_empty() {
        return Err(LoadError::Point { point: "ic[0]".into(), defect: "is missing" });
    }
    if test_keys == TestKeys::Refuse {
        // A point in the wrong place looks like a public secret, but is damage.
        check_points(key).or_else(|public| check_ratios(key).and(Err(public)))?;
    }
    if has_no_powers(key) {
        return Ok(());
    }
    // Proofs bind the signals by one point: the sum of each signal times its own point. A signal
    // whose point is at infinity could have any value. If two points are equal or opposite, their
    // signals could be changed together.
    let mut known = HashSet::new();
    let free = |point: &E::G1Affine| point.is_zero() || !known.insert(point.coordinates()[0]);
    match key.ic.iter().position(free) {
        Some(index) => Err(LoadError::FreeSignal { index }),
        None => Ok(()),
    }
}

/// Checks that beta and delta are the same multiples of some generators in both groups. bellman and
/// arkworks choose these generators at random.
pub(crate) fn check_ratios<E: Engine>(key: &VerifyingKey<E>) -> Result<(), LoadError> {
    if has_one_ratio(key) { Ok(()) } else { check_standard_ratios(key) }
}

/// Checks that beta and delta are the same multiples of the standard generators in both groups.
pub fn check_generators<E: Engine>(key: &VerifyingKey<E>) -> Result<(), LoadError> {
    let explain = |error| if has_one_ratio(key) { LoadError::OtherGenerators } else { error };
    check_standard_ratios(key).map_err(explain)
}

/// This also holds for a key that has neither point in G1.
fn has_one_ratio<E: Engine>(key: &VerifyingKey<E>) -> bool {
    same_ratio::<E>([key.beta1, key.delta1], [key.beta2, key.delta2])
}

fn check_standard_ratios<E: Engine>(key: &VerifyingKey<E>) -> Result<(), LoadError> {
    let one1 = E::G1Affine::generator();
    let one2 = E::G2Affine::generator();
    if !same_ratio::<E>([one1, key.beta1], [one2, key.beta2]) {
        return Err(LoadError::Inconsistent { what: "beta1 and beta2 differ" });
    }
    if !same_ratio::<E>([one1, key.delta1], [one2, key.delta2]) {
        return Err(LoadError::Inconsistent { what: "delta1 and delta2 differ" });
    }
    Ok(())
}

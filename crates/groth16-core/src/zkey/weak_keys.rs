//! Finds keys whose secrets follow from public data, so that anyone can forge proofs with them.
//!
//! A setup begins with tau = alpha = beta = delta = 1, and each contribution multiplies them by
//! factors. A secret is public if it is a small number, or a small multiple of another one. It is
//! also public if its record shows that all of its factors are.
//!
//! These checks find mistakes. The maker of a key can always keep or publish its secrets, or remove
//! its record, and no check shows that.

use std::collections::HashSet;
use std::io::{Read, Seek};
use std::iter::successors;

use ark_ec::{AffineRepr, CurveGroup};
use zkpnet_circom::{ContributionRecord, FormatError, Zkey};

use crate::LoadError;
use crate::curves::{Engine, VerifyingKey, same_ratio};
use crate::hash_rng::HashRng;
use crate::points::{Point, in_group};

/// The largest numerator and denominator of a fraction that counts as small.
const FRACTION_MAX: usize = 64;
/// The largest integer that counts as small.
const INTEGER_MAX: usize = 1 << 14;
/// A record that ends with more public factors than this counts as public. This bounds the work.
const PUBLIC_FACTORS_MAX: usize = 64;

/// Whether `point` is `base` times a small integer or a small fraction, with either sign.
pub fn is_small_multiple<A: Point>(base: A, point: A) -> bool {
    // Opposite points have the same x.
    let walk = |first: A::Group, step: A, count: usize| {
        let points: Vec<_> = successors(Some(first), |sum| Some(*sum + step)).take(count).collect();
        A::Group::normalize_batch(&points).into_iter().map(|point| point.x())
    };
    let small: HashSet<_> = walk(A::zero().into(), base, FRACTION_MAX + 1).collect();
    // Baby-step giant-step: one of these strides ends among the small multiples.
    let stride = base.mul_bigint([2 * FRACTION_MAX as u64]).into_affine();
    let first = point.into_group() - base.mul_bigint([INTEGER_MAX as u64]);
    let strides = walk(first, stride, INTEGER_MAX / FRACTION_MAX + 1);
    walk(point.into(), point, FRACTION_MAX).chain(strides).any(|x| small.contains(&x))
}

/// Checks what the verifying key shows.
///
/// A known ratio between two of the secrets merges two pairings of the verifier's equation. Anyone
/// can then solve it for any public signals.
pub fn check_points<E: Engine>(key: &VerifyingKey<E>) -> Result<(), LoadError> {
    let VerifyingKey { alpha1, beta1, beta2, gamma2, delta1, delta2, .. } = *key;
    let (one1, one2) = (E::G1Affine::generator(), E::G2Affine::generator());
    // A key that came as `KeyPoints` has beta and delta only in G2.
    let follows_alpha = |in_g1: E::G1Affine, in_g2| {
        if in_g1.is_zero() {
            same_ratio::<E>([one1, alpha1], [one2, in_g2])
        } else {
            is_small_multiple(alpha1, in_g1)
        }
    };
    // In the keys of snarkjs, gamma is the generator.
    let is_public = |point| {
        is_small_multiple(one2, point) || (gamma2 != one2 && is_small_multiple(gamma2, point))
    };
    if is_small_multiple(one1, alpha1) || is_public(beta2) || follows_alpha(beta1, beta2) {
        Err(LoadError::PublicPowers)
    } else if [gamma2.x(), one2.x()].contains(&delta2.x()) {
        Err(LoadError::NoContribution)
    } else if is_public(delta2) || is_small_multiple(beta2, delta2) || follows_alpha(delta1, delta2)
    {
        Err(LoadError::PublicDelta)
    } else {
        Ok(())
    }
}

/// Whether the first phase has no contribution. Tau is then 1, a root of the domain. So most
/// points of the key are at infinity, although it is not damaged.
pub(crate) fn has_no_powers<E: Engine>(key: &VerifyingKey<E>) -> bool {
    key.alpha1 == E::G1Affine::generator()
}

/// What a record says about one contribution to one secret. All are points of G1.
#[expect(clippy::exhaustive_structs)]
pub struct Factor<'a> {
    /// The secret after the contribution.
    pub after: &'a [u8],
    /// A random point, and the same times the factor.
    pub ratio: [&'a [u8]; 2],
    pub is_beacon: bool,
}

impl<'a> Factor<'a> {
    fn from_delta(record: &'a ContributionRecord) -> Self {
        let ratio = [&record.base1[..], &record.product1];
        Self { after: &record.delta1, ratio, is_beacon: record.beacon.is_some() }
    }
}

/// What the record of a secret shows.
#[expect(clippy::exhaustive_enums)]
pub enum History {
    /// A factor is not public, or the record does not tell.
    Secret,
    /// All factors are public.
    Public,
    /// The record is that of another secret.
    Foreign,
}

/// Follows a secret back through its record, until a factor is not public. Returns `None` if the
/// record is damaged.
///
/// Programs other than snarkjs record nothing, and later contributions then begin with a secret.
/// `began_with_one` tells such records from complete ones. `is_repeated` gets the place of a
/// factor that seems secret, and can make it count as public.
pub fn history<A: Point>(
    secret: A,
    factors: &[Factor<'_>],
    began_with_one: impl Fn() -> Option<bool>,
    is_repeated: impl Fn(usize) -> bool,
) -> Option<History> {
    let Some(last) = factors.last() else { return Some(History::Secret) };
    if in_group::<A>(last.after)? != secret {
        return Some(History::Foreign);
    }
    for (place, factor) in factors.iter().enumerate().rev().take(PUBLIC_FACTORS_MAX) {
        let after = in_group(factor.after)?;
        if is_small_multiple(A::generator(), after) {
            return Some(History::Public);
        }
        let [base, product] = factor.ratio.map(in_group::<A>);
        let before = match place.checked_sub(1) {
            Some(before) => in_group(factors[before].after)?,
            None => A::generator(),
        };
        if !factor.is_beacon
            && !is_small_multiple(base?, product?)
            && !is_small_multiple(before, after)
            && !is_repeated(place)
        {
            return Some(History::Secret);
        }
    }
    let is_public = factors.len() > PUBLIC_FACTORS_MAX || began_with_one()?;
    Some(if is_public { History::Public } else { History::Secret })
}

/// Checks what the record of the second phase shows. It does not verify the record.
pub fn check_record<E: Engine>(
    key: &VerifyingKey<E>,
    file: &mut Zkey<impl Read + Seek>,
) -> Result<(), LoadError> {
    if !file.has_setup_record() {
        return Ok(());
    }
    let records = file.setup_record()?.contributions;
    let began_with_one = || {
        let first = records.first()?;
        let in_g2 = [HashRng::from_hash(&first.challenge).point(), in_group(&first.product2)?];
        let is_factor = |in_g1| same_ratio::<E>(in_g1, in_g2);
        let from_one = [E::G1Affine::generator(), in_group(&first.delta1)?];
        is_factor([in_group(&first.base1)?, in_group(&first.product1)?])
            .then(|| is_factor(from_one))
    };
    let factors: Vec<_> = records.iter().map(Factor::from_delta).collect();
    match history(key.delta1, &factors, began_with_one, |_| false).ok_or_else(damaged)? {
        History::Secret => Ok(()),
        History::Public if factors.iter().all(|it| it.is_beacon) => Err(LoadError::OnlyBeacons),
        History::Public => Err(LoadError::PublicDelta),
        History::Foreign => Err(LoadError::ForeignRecord),
    }
}

/// Whether a verified record of delta has a factor that is neither public nor repeated.
pub fn has_own_factor<A: Point>(
    delta: A,
    records: &[ContributionRecord],
    is_repeated: impl Fn(&ContributionRecord) -> bool,
) -> bool {
    let factors: Vec<_> = records.iter().map(Factor::from_delta).collect();
    let found = history(delta, &factors, || Some(true), |place| is_repeated(&records[place]));
    matches!(found, Some(History::Secret))
}

pub fn damaged() -> FormatError {
    FormatError::malformed("has a damaged record of contributions")
}

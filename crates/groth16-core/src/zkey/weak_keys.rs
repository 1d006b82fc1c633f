//! Finds keys whose secrets follow from public data, so that anyone can forge proofs with them.
//!
//! A setup begins with tau = alpha = beta = delta = 1, and each contribution multiplies them by
//! factors. A secret is public if it is a small number, or a small multiple of another one. It is
//! also public if its record shows that all of its factors are.
//!
//! These checks find mistakes. The maker of a key can always keep or publish its secrets, or remove
//! its record, and no check shows that.

use std::io::{Read, Seek};

use ark_ec::AffineRepr;
use zkpnet_circom::{ContributionRecord, FormatError, Zkey};

use crate::LoadError;
use crate::curves::{ArkBridge, Engine, VerifyingKey, same_ratio};
use crate::hash_rng::HashRng;
use crate::points::in_group;

pub use super::small_multiples::is_small_multiple;

/// A record that ends with more public factors than this counts as public. This bounds the work.
const PUBLIC_FACTORS_MAX: usize = 64;

/// Checks what the verifying key shows.
///
/// A known ratio between two of the secrets merges two pairings of the verifier's equation. Anyone
/// can then solve it for any public signals.
pub fn check_points<E: Engine>(key: &VerifyingKey<E>) -> Result<(), LoadError> {
    let VerifyingKey { alpha1, beta1, beta2, gamma2, delta1, delta2, .. } = *key;
    let one1 = E::G1Affine::generator();
    let one2 = E::G2Affine::generator();
    let is_small_in_g1 = is_small_multiple::<E::Group1>;
    let is_small_in_g2 = is_small_multiple::<E::Group2>;
    // A key that came as `KeyPoints` has beta and delta only in G2.
    let follows_alpha = |in_g1: E::G1Affine, in_g2| {
        if in_g1.is_zero() {
            same_ratio::<E>([one1, alpha1], [one2, in_g2])
        } else {
            is_small_in_g1(alpha1, in_g1)
        }
    };
    // In the keys of snarkjs, gamma is the generator.
    let is_public =
        |point| is_small_in_g2(one2, point) || (gamma2 != one2 && is_small_in_g2(gamma2, point));
    if is_small_in_g1(one1, alpha1) || is_public(beta2) || follows_alpha(beta1, beta2) {
        Err(LoadError::PublicPowers)
    } else if [gamma2.x(), one2.x()].contains(&delta2.x()) {
        Err(LoadError::NoContribution)
    } else if is_public(delta2) || is_small_in_g2(beta2, delta2) || follows_alpha(delta1, delta2) {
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
pub fn history<C: ArkBridge>(
    secret: C::Point,
    factors: &[Factor<'_>],
    began_with_one: impl Fn() -> Option<bool>,
    is_repeated: impl Fn(usize) -> bool,
) -> Option<History> {
    let Some(last) = factors.last() else { return Some(History::Secret) };
    if in_group::<C::Point>(last.after)? != secret {
        return Some(History::Foreign);
    }
    for (index, factor) in factors.iter().enumerate().rev().take(PUBLIC_FACTORS_MAX) {
        let after = in_group(factor.after)?;
        if is_small_multiple::<C>(C::Point::generator(), after) {
            return Some(History::Public);
        }
        let [base, product] = factor.ratio.map(in_group::<C::Point>);
        let before = match index.checked_sub(1) {
            Some(before) => in_group(factors[before].after)?,
            None => C::Point::generator(),
        };
        if !factor.is_beacon
            && !is_small_multiple::<C>(base?, product?)
            && !is_small_multiple::<C>(before, after)
            && !is_repeated(index)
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
    match history::<E::Group1>(key.delta1, &factors, began_with_one, |_| false)
        .ok_or_else(damaged)?
    {
        History::Secret => Ok(()),
        History::Public if factors.iter().all(|factor| factor.is_beacon) => {
            Err(LoadError::OnlyBeacons)
        }
        History::Public => Err(LoadError::PublicDelta),
        History::Foreign => Err(LoadError::TranscriptMismatch),
    }
}

/// Whether a verified record of delta has a factor that is neither public nor repeated.
pub fn has_own_factor<C: ArkBridge>(
    delta: C::Point,
    records: &[ContributionRecord],
    is_repeated: impl Fn(&ContributionRecord) -> bool,
) -> bool {
    let factors: Vec<_> = records.iter().map(Factor::from_delta).collect();
    let found = history::<C>(delta, &factors, || Some(true), |index| is_repeated(&records[index]));
    matches!(found, Some(History::Secret))
}

pub fn damaged() -> FormatError {
    FormatError::malformed("has a damaged record of contributions")
}

//! Finds powers of tau whose secrets follow from public data, as `weak_keys` does for keys.

use std::io::{Read, Seek};

use ark_ec::AffineRepr;
use zkpnet_circom::{PowersContribution, Ptau};
use zkpnet_groth16_core::curves::{ArkBridge, Engine, same_ratio};
use zkpnet_groth16_core::points::{Point, in_group};
use zkpnet_groth16_core::zkey::weak_keys::{Factor, History, damaged, history, is_small_multiple};

use crate::SetupError;

/// Checks what the points of the first phase show. `tau` has the powers of tau from 1 on.
pub(crate) fn check_powers<C: ArkBridge>(
    tau: &[C::Point],
    alpha: C::Point,
    beta: C::Point,
) -> Result<(), SetupError> {
    let one = C::Point::generator();
    let secrets: Vec<_> = [one, alpha, beta].into_iter().chain(tau.get(1).copied()).collect();
    let has_small_ratio = (1..secrets.len())
        .any(|i| secrets[..i].iter().any(|before| is_small_multiple::<C>(*before, secrets[i])));
    if has_small_ratio || has_known_power(tau.get(1..).unwrap_or_default(), alpha, beta) {
        return Err(SetupError::PublicPowers);
    }
    Ok(())
}

/// Whether one of these powers of tau is 1, alpha or beta, with either sign. A root of unity has 1
/// or −1 among its powers.
pub(crate) fn has_known_power<A: Point>(powers: &[A], alpha: A, beta: A) -> bool {
    let known = [A::generator(), alpha, beta].map(|point| point.x());
    powers.iter().any(|power| known.contains(&power.x()))
}

/// Checks what the record of the first phase shows about tau, alpha and beta, in this order. It
/// does not verify the record.
pub(crate) fn check_powers_record<E: Engine>(
    secrets: [E::G1Affine; 3],
    file: &mut Ptau<impl Read + Seek>,
) -> Result<(), SetupError> {
    fn factor(record: &PowersContribution, secret: usize) -> Factor<'_> {
        let ratio = record.ratios[secret].each_ref().map(Vec::as_slice);
        Factor { after: &record.secrets1[secret], ratio, is_beacon: record.is_beacon }
    }
    let records = file.contributions().map_err(SetupError::PowersFile)?;
    // Only tau is recorded in both groups. All three secrets begin together.
    let began_with_one = || {
        let first = records.first()?;
        let [base, product] = factor(first, 0).ratio.map(in_group);
        Some(same_ratio::<E>([base?, product?], [E::G2Affine::generator(), in_group(&first.tau2)?]))
    };
    for (index, secret) in secrets.into_iter().enumerate() {
        let factors: Vec<_> = records.iter().map(|record| factor(record, index)).collect();
        match history::<E::Group1>(secret, &factors, began_with_one, |_| false) {
            Some(History::Secret) => {}
            Some(History::Public) if records.iter().all(|record| record.is_beacon) => {
                return Err(SetupError::OnlyBeacons);
            }
            Some(History::Public) => return Err(SetupError::PublicPowers),
            Some(History::Foreign) => return Err(SetupError::TranscriptMismatch),
            None => return Err(SetupError::PowersFile(damaged())),
        }
    }
    Ok(())
}

//! Finds keys whose delta follows from a secret of the first phase, as it does if a participant's
//! random numbers repeat.
//!
//! Nobody needs to know such a delta. If it is tau, for example, each power in the `.ptau` is the
//! next one divided by delta. Like those of `weak_keys`, these checks find only mistakes.

use ark_ec::AffineRepr;
use zkpnet_circom::{ContributionRecord, PowersList as List};
use zkpnet_groth16_core::curves::{Engine, VerifyingKey, pairing};
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::lists::Required;
use zkpnet_groth16_core::points::in_group;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::zkey::check::KeyFile;
use zkpnet_groth16_core::zkey::weak_keys::{has_own_factor, is_small_multiple};

use crate::SetupError;
use crate::ptau::{PowersFile, for_chunks};

/// The last participants of the first phase whose factors are compared. Each takes six pairings.
const PARTICIPANTS_MAX: usize = 8;

/// Compares delta with the points of the first phase, which have been verified.
pub(crate) fn check_points<E: Engine>(
    key: &VerifyingKey<E>,
    tau: E::G1Affine,
    domain: usize,
    ptau: &mut PowersFile<'_>,
    watch: Watch<'_>,
) -> Result<(), SetupError> {
    let one1 = E::G1Affine::generator();
    let one2 = E::G2Affine::generator();
    let is_inverse = |secret| is_same_factor::<E>([secret, one1], [one2, key.delta2]);
    refuse_if([tau, key.alpha1, key.beta1].into_iter().any(is_inverse))?;
    refuse_if(is_small_multiple::<E::Group1>(tau, key.delta1))?;
    for (list, len) in [(List::Tau1, 2 * domain - 1), (List::Alpha1, domain), (List::Beta1, domain)]
    {
        for_chunks::<E::Group1, SetupError>(
            ptau,
            list,
            0..len,
            Required::Anywhere,
            |_, points| {
                watch.check()?;
                // Opposite points have the same x.
                refuse_if(points.iter().any(|point| point.x() == key.delta1.x()))
            },
        )?;
    }
    Ok(())
}

/// Compares the factors in the records, which have been verified. After a beacon, the points of
/// the two phases differ, but only by a public factor.
pub(crate) fn check_records<E: Engine>(
    key: &VerifyingKey<E>,
    file: &mut KeyFile<'_>,
    ptau: &mut PowersFile<'_>,
) -> Result<(), SetupError> {
    let first = ptau.contributions().map_err(SetupError::PowersFile)?;
    let participants =
        first.iter().rev().filter(|participant| !participant.is_beacon).take(PARTICIPANTS_MAX);
    let read = |[base, product]: &[Vec<u8>; 2]| Some([in_group(base)?, in_group(product)?]);
    let ratios: Vec<[E::G1Affine; 2]> =
        participants.flat_map(|participant| &participant.ratios).filter_map(read).collect();
    let is_repeated = |record: &ContributionRecord| {
        let base: E::G2Affine = HashRng::from_hash(&record.challenge).point();
        in_group::<E::G2Affine>(&record.product2).is_some_and(|product| {
            ratios.iter().any(|ratio| is_same_factor::<E>(*ratio, [base, product]))
        })
    };
    let second = file.setup_record().map_err(SetupError::key_file)?.contributions;
    refuse_if(!has_own_factor::<E::Group1>(key.delta1, &second, is_repeated))
}

/// Whether the points of both pairs have the same ratio, with either sign.
fn is_same_factor<E: Engine>(in_g1: [E::G1Affine; 2], in_g2: [E::G2Affine; 2]) -> bool {
    let left = pairing::<E>(in_g1[0], in_g2[1]);
    let right = pairing::<E>(in_g1[1], in_g2[0]);
    left == right || left == -right
}

const fn refuse_if(is_repeated: bool) -> Result<(), SetupError> {
    if is_repeated { Err(SetupError::RepeatedSecret) } else { Ok(()) }
}

//! The beginning of the first phase: a file in which every secret is 1, and its hash.

use ark_ec::AffineRepr;
use ark_ff::FftField;
use blake2::{Blake2b512, Digest};
use zkpnet_circom::{POWER_MAX, PowersContribution, PowersList as List, PtauWriter};
use zkpnet_groth16_core::LoadError;
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::points::{all_to_be, to_zkey};
use zkpnet_groth16_core::progress::Watch;

use super::published::{self, STORED_FROM};
use crate::{Output, StepError};

/// Copies of a generator that are written or hashed at once.
const CHUNK: usize = 1 << 12;
/// Hashed points that count as one point of progress.
const HASHED_PER_POINT: usize = 32;

/// Checks that the curve has the domains of a prepared file with this power.
pub(crate) fn check_power<E: Engine>(power: u32) -> Result<(), StepError> {
    let max = POWER_MAX.min(E::ScalarField::TWO_ADICITY - 1);
    if (1..=max).contains(&power) { Ok(()) } else { Err(StepError::Power { curve: E::CURVE, max }) }
}

pub(crate) fn new_powers<E: Engine>(
    power: u32,
    file: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<[u8; 64], StepError> {
    check_power::<E>(power)?;
    watch.progress.expect(points_to_repeat(power) + points_to_hash(power));
    let chunks = [
        to_zkey(&[E::G1Affine::generator()]).repeat(CHUNK),
        to_zkey(&[E::G2Affine::generator()]).repeat(CHUNK),
    ];
    let mut writer = PtauWriter::new(file, E::CURVE, [power; 2], false)?;
    for list in List::CONTRIBUTED {
        writer.list(list, |file| {
            repeat::<StepError>(&chunks, list, power, watch, |bytes| Ok(file.write_all(bytes)?))
        })?;
    }
    writer.record(PtauWriter::<&mut dyn Output>::EMPTY_RECORD)?;
    writer.file().flush()?;
    Ok(first_challenge::<E>(power, watch)?)
}

/// What [`repeat`] counts as progress for all lists.
fn points_to_repeat(power: u32) -> usize {
    List::CONTRIBUTED.iter().map(|list| list.points(power).div_ceil(HASHED_PER_POINT)).sum()
}

/// What [`first_challenge`] counts as progress.
pub(crate) fn points_to_hash(power: u32) -> usize {
    if power < STORED_FROM { points_to_repeat(power) } else { 0 }
}

/// The hash that the first contribution responds to.
pub(crate) fn first_challenge<E: Engine>(
    power: u32,
    watch: Watch<'_>,
) -> Result<[u8; 64], LoadError> {
    published::first_challenge(E::CURVE, power).map_or_else(|| computed::<E>(power, watch), Ok)
}

/// The hash that a contribution after these responds to.
pub(super) fn current_challenge<E: Engine>(
    records: &[PowersContribution],
    power: u32,
    watch: Watch<'_>,
) -> Result<[u8; 64], LoadError> {
    records
        .last()
        .map_or_else(|| first_challenge::<E>(power, watch), |last| Ok(last.next_challenge))
}

fn computed<E: Engine>(power: u32, watch: Watch<'_>) -> Result<[u8; 64], LoadError> {
    let chunks = [
        all_to_be(&[E::G1Affine::generator()]).repeat(CHUNK),
        all_to_be(&[E::G2Affine::generator()]).repeat(CHUNK),
    ];
    let mut hash = Blake2b512::new_with_prefix(Blake2b512::digest([]));
    for list in List::CONTRIBUTED {
        repeat::<LoadError>(&chunks, list, power, watch, |bytes| {
            hash.update(bytes);
            Ok(())
        })?;
    }
    Ok(hash.finalize().into())
}

/// Gives the bytes of a list of generators. `chunks` has [`CHUNK`] of them for each group.
fn repeat<X: From<LoadError>>(
    chunks: &[Vec<u8>; 2],
    list: List,
    power: u32,
    watch: Watch<'_>,
    mut take: impl FnMut(&[u8]) -> Result<(), X>,
) -> Result<(), X> {
    let chunk = &chunks[usize::from(list.is_in_g2())];
    let len = list.points(power);
    for count in (0..len).step_by(CHUNK).map(|first| CHUNK.min(len - first)) {
        take(&chunk[..chunk.len() / CHUNK * count])?;
        watch.advance(count.div_ceil(HASHED_PER_POINT))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ark_bls12_381::Bls12_381;
    use ark_bn254::Bn254;
    use zkpnet_groth16_core::progress::{KeygenProgress, Stop};

    use super::*;

    #[test]
    fn no_large_challenge_is_computed() {
        let stop = Stop::new();
        // A computation would end with an error.
        stop.stop();
        let watch = Watch { progress: &KeygenProgress::default(), stop: &stop };
        let mut seen = BTreeSet::new();
        for challenge in [first_challenge::<Bn254>, first_challenge::<Bls12_381>] {
            assert!(challenge(20, watch).is_err());
            for power in 21..=POWER_MAX {
                assert!(seen.insert(challenge(power, watch).unwrap()));
                assert_eq!(points_to_hash(power), 0);
            }
        }
    }

    #[test]
    #[ignore = "is slow"]
    fn the_smallest_stored_challenges_are_those_that_we_compute() {
        fn on<E: Engine>() {
            let watch = Watch { progress: &KeygenProgress::default(), stop: &Stop::new() };
            let stored = published::first_challenge(E::CURVE, STORED_FROM);
            assert_eq!(stored, Some(computed::<E>(STORED_FROM, watch).unwrap()));
        }
        on::<Bn254>();
        on::<Bls12_381>();
    }
}

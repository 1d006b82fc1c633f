//! Verifies the record of the first phase for the check of a key, with bounded work.

use std::collections::VecDeque;
use std::io::{Read, Seek};
use std::sync::{Mutex, PoisonError};

use blake2::{Blake2b512, Digest};
use zkpnet_circom::{Beacon, PowersContribution, Ptau};
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::points::all_to_be;
use zkpnet_groth16_core::progress::{KeygenProgress, Stop, Watch};

use super::challenge::first_challenge;
use super::published;
use super::transcript::{self, Reached};
use crate::ptau::{Powers, PowersFile};
use crate::weak_powers::check_powers_record;
use crate::{BEACON_HASHES_MAX, SetupError};

/// The digests of the latest records that this process has verified. Many keys share a first phase.
static VERIFIED: Mutex<VecDeque<[u8; 64]>> = Mutex::new(VecDeque::new());
const VERIFIED_MAX: usize = 256;

/// Tells whether the check of a key computes the beacons of this file again. If it does not, it
/// still checks their proofs, as those of any contribution.
///
/// # Errors
/// Fails with [`SetupError::SlowBeacons`] if it does not, and if the record is damaged.
pub fn check_beacon_work(file: &mut Ptau<impl Read + Seek>) -> Result<(), SetupError> {
    let records = file.contributions().map_err(SetupError::PowersFile)?;
    if has_quick_beacons(&records) { Ok(()) } else { Err(SetupError::SlowBeacons) }
}

fn has_quick_beacons(records: &[PowersContribution]) -> bool {
    let beacons = records.iter().filter_map(|record| record.beacon.as_ref());
    HashRng::hashes_of(beacons.filter(|beacon| published::hashed(beacon).is_none()))
        <= BEACON_HASHES_MAX
}

/// Checks that valid contributions lead from the generators to the first points of the file, and
/// that one of them has secret factors.
pub(crate) fn check<E: Engine>(
    tau1: E::G1Affine,
    powers: &Powers<E>,
    file: &mut PowersFile<'_>,
    stop: &Stop,
) -> Result<(), SetupError> {
    let Powers { alpha1, beta1, tau2, beta2, .. } = *powers;
    let end = Reached::<E> { in_g1: [tau1, alpha1, beta1], tau2, beta2 };
    check_powers_record::<E>(end.in_g1, file)?;
    let records = file.contributions().map_err(SetupError::PowersFile)?;
    if records.is_empty() {
        return Err(SetupError::NoPowersRecord);
    }
    // This bounds the ceremony's power, and so the work for its first challenge.
    file.check_lengths(&[]).map_err(SetupError::PowersFile)?;
    let digest = Blake2b512::new_with_prefix([E::CURVE as u8, file.ceremony_power() as u8])
        .chain_update(all_to_be(&end.in_g1))
        .chain_update(all_to_be(&[tau2, beta2]))
        .chain_update(file.record_with(None).map_err(SetupError::PowersFile)?);
    let digest = digest.finalize().into();
    let verified = || VERIFIED.lock().unwrap_or_else(PoisonError::into_inner);
    if !verified().contains(&digest) {
        verify(&records, file.ceremony_power(), &end, stop)?;
        let mut verified = verified();
        verified.push_front(digest);
        verified.truncate(VERIFIED_MAX);
    }
    Ok(())
}

fn verify<E: Engine>(
    records: &[PowersContribution],
    power: u32,
    end: &Reached<E>,
    stop: &Stop,
) -> Result<(), SetupError> {
    // The caller's progress counts only the points of the key.
    let watch = Watch { progress: &KeygenProgress::default(), stop };
    let challenge = first_challenge::<E>(power, watch)?;
    let is_quick = has_quick_beacons(records);
    let derive = |beacon: &Beacon| match published::hashed(beacon) {
        Some(hash) => Ok(Some(HashRng::from_hash(&hash))),
        None => is_quick.then(|| HashRng::from_beacon(beacon, watch)).transpose(),
    };
    transcript::verify(records, challenge, end, &derive, watch).map(drop)
}

//! A contribution to the second phase: delta is multiplied by a secret, and the lists L and H are
//! divided by it. `ceremony` checks the record that this writes.

use std::io;

use blake2::{Blake2b512, Digest};
use zkpnet_algebra::field::Powers;
use zkpnet_circom::{Beacon, ContributionRecord, Part, SetupRecord, ZkeyHeader, ZkeyWriter};
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::lists::change_section;
use zkpnet_groth16_core::points::to_zkey;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::zkey::check::KeyFile;
use zkpnet_groth16_core::zkey::verifying_key::{check_generators, read_verifying_key};
use zkpnet_groth16_core::{LoadError, PointChecks, TestKeys};

use super::transcript::{PublicKey, challenge_of};
use crate::custody::Custody;
use crate::secrets::{Input, draw};
use crate::{BEACON_HASHES_MAX, Contributor, KeyContribution, Output, SetupError, StepError};

/// Bytes of an unchanged part that are copied at once.
const COPIED_BYTES: usize = 1 << 18;

#[inline(never)]
pub(crate) fn contribute<E: Engine>(
    old: &mut KeyFile<'_>,
    new: &mut dyn Output,
    by: Contributor<'_>,
    custody: Custody,
    watch: Watch<'_>,
) -> Result<KeyContribution, StepError> {
    let vk = read_verifying_key::<E>(old, TestKeys::Allow)?;
    check_generators(&vk)?;
    let earlier = old.setup_record().map_err(SetupError::key_file)?;
    let history = history::<E>(&earlier, vk.delta1)?;
    check_beacons(&earlier, by.secret.beacon())?;
    let ZkeyHeader { wires, public_signals, domain, .. } = *old.header();
    let divided = (wires - public_signals - 1) as usize + domain as usize;
    watch.progress.expect(by.secret.points() + divided);

    let mut input = history.clone().chain_update(to_zkey(&[vk.delta1]));
    for part in [Part::L, Part::H] {
        let hash = |chunk: &[u8]| {
            input.update(chunk);
            Ok(())
        };
        copy(old, part, hash, watch)?;
    }
    let factor = Factor::<E>::draw(&history, (vk.delta1, vk.delta2), input, by, custody, watch)?;
    let whole_record = old.record_with(&factor.record).map_err(SetupError::key_file)?;

    let delta2 = to_zkey(&[factor.delta2]);
    let header = ZkeyHeader { delta1: to_zkey(&[factor.delta1]), delta2, ..old.header().clone() };
    let mut writer = ZkeyWriter::new(new, &header)?;
    for part in [Part::Ic, Part::Coefficients, Part::A, Part::B1, Part::B2] {
        writer.try_part(part, |file| copy(old, part, |chunk| file.write_all(chunk), watch))?;
    }
    for part in [Part::L, Part::H] {
        let section = old.part(part).map_err(LoadError::File)?;
        writer.try_part(part, |file| {
            // A point outside of its group would give away a part of the secret.
            change_section::<E::Group1, StepError>(section, PointChecks::Full, |_, points| {
                custody.scale::<E::Group1>(points, &factor.inverse, watch)?;
                file.write_all(&to_zkey(points))?;
                Ok(watch.advance(points.len())?)
            })
        })?;
    }
    writer.finish_with(&whole_record)?;
    Ok(KeyContribution { circuit_hash: earlier.circuit_hash, hash: factor.hash })
}

/// A contributor's secret, and what it makes of delta.
pub(super) struct Factor<E: Engine> {
    /// The inverse of the secret, for the lists L and H.
    pub(super) inverse: Powers,
    pub(super) delta1: E::G1Affine,
    pub(super) delta2: E::G2Affine,
    pub(super) record: ContributionRecord,
    /// The hash that the contributor publishes.
    pub(super) hash: [u8; 64],
}

impl<E: Engine> Factor<E> {
    /// Draws the secret, and proves it. `input` has hashed all points that get the secret.
    pub(super) fn draw(
        history: &Blake2b512,
        (delta1, delta2): (E::G1Affine, E::G2Affine),
        input: Blake2b512,
        by: Contributor<'_>,
        custody: Custody,
        watch: Watch<'_>,
    ) -> Result<Self, StepError> {
        let mut derived = by.secret.derived(Input::Key(input.finalize().into()), watch)?;
        let secret = draw::<E::Fr>(&mut derived);
        let base1 = derived.point();
        let product1 = custody.times::<E::Group1>(base1, &secret, watch)?;
        let challenge = challenge_of(history, [base1, product1]);
        let product2 =
            custody.times::<E::Group2>(HashRng::from_hash(&challenge).point(), &secret, watch)?;
        let delta1 = custody.times::<E::Group1>(delta1, &secret, watch)?;
        let delta2 = custody.times::<E::Group2>(delta2, &secret, watch)?;
        let record = ContributionRecord {
            delta1: to_zkey(&[delta1]),
            base1: to_zkey(&[base1]),
            product1: to_zkey(&[product1]),
            product2: to_zkey(&[product2]),
            challenge,
            name: by.name.map(str::to_owned),
            beacon: by.secret.beacon().cloned(),
        };
        let hashed = PublicKey::<E> { delta1, base1, product1, product2 }.hashed(&challenge);
        let hash = Blake2b512::digest(hashed).into();
        Ok(Self { inverse: secret.with_inverse_factor(), delta1, delta2, record, hash })
    }
}

/// The hash of the record so far, whose last contribution must have the key's delta.
pub(super) fn history<E: Engine>(
    record: &SetupRecord,
    delta1: E::G1Affine,
) -> Result<Blake2b512, SetupError> {
    let mut history = Blake2b512::new_with_prefix(record.circuit_hash);
    let mut last = delta1;
    for (number, record) in (1..).zip(&record.contributions) {
        let defect = "has a point that is not in its group";
        let key =
            PublicKey::<E>::read(record).ok_or(SetupError::Contribution { number, defect })?;
        history.update(key.hashed(&record.challenge));
        last = key.delta1;
    }
    if last == delta1 { Ok(history) } else { Err(SetupError::Delta) }
}

/// Refuses a beacon with which the check of the key would fail.
fn check_beacons(record: &SetupRecord, new: Option<&Beacon>) -> Result<(), StepError> {
    let beacons = record
        .contributions
        .iter()
        .filter_map(|contribution| contribution.beacon.as_ref())
        .chain(new);
    let hashes = HashRng::hashes_of(beacons);
    if new.is_none() || hashes <= BEACON_HASHES_MAX { Ok(()) } else { Err(StepError::SlowBeacon) }
}

pub(super) fn copy(
    old: &mut KeyFile<'_>,
    part: Part,
    mut write: impl FnMut(&[u8]) -> io::Result<()>,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    let mut section = old.part(part).map_err(LoadError::File)?;
    let mut buffer = vec![0; COPIED_BYTES];
    while section.left() > 0 {
        let chunk = &mut buffer[..section.left().min(COPIED_BYTES as u64) as usize];
        section.fill(chunk).map_err(LoadError::File)?;
        write(chunk)?;
        watch.check()?;
    }
    Ok(())
}

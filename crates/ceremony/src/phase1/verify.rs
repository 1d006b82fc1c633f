//! Checks the first phase.
//!
//! The record must lead from the generators to the first points of the lists. The other points are
//! compared by sums with random factors: the powers in G1 with each other, the powers in G2 with
//! those, and all further lists with their counterparts in G2. A false list passes with a
//! probability of about 2^-126.

use std::ops::Range;

use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{AdditiveGroup, FftField, Field};
use blake2::{Blake2b512, Digest};
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{Beacon, PowersList as List};
use zkpnet_groth16_core::batched::WEIGHT_IN_G2;
use zkpnet_groth16_core::curves::{ArkBridge, Engine, integer, same_ratio};
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::lists::{Required, geometric};
use zkpnet_groth16_core::points::all_to_be;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::{PointChecks, TestKeys};

use super::challenge::{first_challenge, points_to_hash};
use super::published;
use super::random_combinations::ListSums;
use super::transcript::{self, Reached};
use crate::ptau::{
    Powers, PowersFile, contradicts, for_chunks, on_domain, point, points, weighted,
};
use crate::weak_powers::check_powers_record;
use crate::{Response, SetupError, StepError};

pub(crate) fn verify<E: Engine>(
    file: &mut PowersFile<'_>,
    test_keys: TestKeys,
    watch: Watch<'_>,
) -> Result<Vec<Response>, StepError> {
    check_lengths(file)?;
    let power = file.power();
    let ceremony_power = file.ceremony_power();
    let powers = Powers::<E>::first_points(file, 1 << power, test_keys)?;
    let Powers { alpha1, beta1, beta2, tau2, .. } = powers;
    let tau1 = powers.tau1.ok_or(SetupError::NoPowers)?;
    let records = file.contributions().map_err(StepError::powers_file)?;
    let secrecy = match test_keys {
        TestKeys::Refuse => check_powers_record::<E>([tau1, alpha1, beta1], file),
        TestKeys::Allow => Ok(()),
    };
    // That error only advises this verification, which tells what is wrong with the record.
    let later = match secrecy {
        Err(error @ SetupError::TranscriptMismatch) => Err(error),
        other => Ok(other?),
    };
    let of_lagrange = usize::from(file.is_prepared()) * ((18 + 2 * WEIGHT_IN_G2) << power);
    let of_lists = points_to_hash(ceremony_power) + points_to_check(power) + of_lagrange;
    watch.progress.expect(transcript::points_to_verify(&records).saturating_add(of_lists));
    let challenge = first_challenge::<E>(ceremony_power, watch)?;
    let end = Reached::<E> { in_g1: [tau1, alpha1, beta1], tau2, beta2 };
    let derive = |beacon: &Beacon| match published::hashed(beacon) {
        Some(hash) => Ok(Some(HashRng::from_hash(&hash))),
        None => HashRng::from_beacon(beacon, watch).map(Some),
    };
    let responses = match transcript::verify(&records, challenge, &end, &derive, watch) {
        Err(SetupError::PowersContribution { number, defect }) => {
            return Err(StepError::Contribution { number, defect });
        }
        other => other?,
    };
    later?;
    let last = responses.last();
    let mut check = Check { file, powers, sums: ListSums::random::<E>(power), watch };
    let hash = check.points(last.map_or([0; 64], |record| record.contribution.hash))?;
    check.powers()?;
    if check.file.is_prepared() {
        check.lagrange()?;
    }
    // A truncated file lacks points that the hash covers.
    if power == ceremony_power && last.is_some_and(|last| last.next_challenge != hash) {
        let defect = "has hashes that do not match the points of the file";
        return Err(StepError::Contribution { number: responses.len(), defect });
    }
    Ok(responses)
}

/// Checks that all points that a contribution changes are powers of one tau. Otherwise the sender
/// could have the secrets applied to a point of their choice. Returns bytes that identify the
/// points.
pub(crate) fn check_input<E: Engine>(
    file: &mut PowersFile<'_>,
    watch: Watch<'_>,
) -> Result<[u8; 64], SetupError> {
    let power = file.power();
    if has_only_generators::<E>(file, watch)? {
        watch.advance(points_to_check(power))?;
        return Ok([power as u8; 64]);
    }
    let powers = Powers::<E>::first_points(file, 1 << power, TestKeys::Allow)?;
    let mut check = Check { file, powers, sums: ListSums::random::<E>(power), watch };
    let hash = check.points([0; 64])?;
    check.powers().map(|()| hash)
}

/// Whether this is a new file. Its equal points would make the sums of a check slow.
fn has_only_generators<E: Engine>(
    file: &mut PowersFile<'_>,
    watch: Watch<'_>,
) -> Result<bool, SetupError> {
    fn is_new<C: ArkBridge>(
        file: &mut PowersFile<'_>,
        list: List,
        watch: Watch<'_>,
    ) -> Result<bool, SetupError> {
        let len = list.points(file.power());
        for first in (0..len).step_by(COMPARED_LEN) {
            watch.check()?;
            let chunk =
                points::<C>(file, list, first..len.min(first + COMPARED_LEN), Required::Anywhere)?;
            if chunk.iter().any(|point| *point != C::Point::generator()) {
                return Ok(false);
            }
        }
        Ok(true)
    }
    const COMPARED_LEN: usize = 1 << 10;
    for list in List::CONTRIBUTED {
        let is_new = if list.is_in_g2() { is_new::<E::Group2> } else { is_new::<E::Group1> };
        if !is_new(file, list, watch)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// What [`check_input`] counts as progress.
pub(crate) fn points_to_check(power: u32) -> usize {
    weighted_points(power) + ((4 + WEIGHT_IN_G2) << power) + ListSums::chunk_len(power)
}

/// The points that contributions change, as progress counts them.
pub(crate) fn weighted_points(power: u32) -> usize {
    let weight = |list: List| if list.is_in_g2() { WEIGHT_IN_G2 } else { 1 };
    List::CONTRIBUTED.into_iter().map(|list| weight(list) * list.points(power)).sum()
}

/// Checks the lengths of all lists that the file should have.
pub(crate) fn check_lengths(file: &PowersFile<'_>) -> Result<(), StepError> {
    file.check_lengths(&List::CONTRIBUTED).map_err(StepError::powers_file)?;
    if file.is_prepared() {
        let lists = List::PREPARED.map(|(_, prepared)| prepared);
        file.check_lengths(&lists).map_err(StepError::PartlyPrepared)?;
    }
    Ok(())
}

struct Check<'a, 'b, E: Engine> {
    file: &'a mut PowersFile<'b>,
    /// The first points of the lists.
    powers: Powers<E>,
    sums: ListSums,
    watch: Watch<'a>,
}

impl<E: Engine> Check<'_, '_, E> {
    /// Checks the group of each power in G1. Returns the challenge that follows the response.
    fn points(&mut self, response: [u8; 64]) -> Result<[u8; 64], SetupError> {
        let Self { file, powers, watch, .. } = self;
        let mut hash = Blake2b512::new_with_prefix(response);
        for list in List::CONTRIBUTED {
            let indices = 0..list.points(file.power());
            let full = PointChecks::Full;
            if list.is_in_g2() {
                // The sum of the powers in G2 checks them at next to no cost.
                let later = Required::Anywhere;
                for_chunks::<E::Group2, SetupError>(file, list, indices, later, |_, points| {
                    hash.update(all_to_be(points));
                    Ok(watch.advance(WEIGHT_IN_G2 * points.len())?)
                })?;
                continue;
            }
            for_chunks::<E::Group1, SetupError>(file, list, indices, full, |first, points| {
                hash.update(all_to_be(points));
                if list == List::Tau1 {
                    powers.check_unknown(first, points)?;
                }
                Ok(watch.advance(points.len())?)
            })?;
        }
        Ok(hash.finalize().into())
    }

    /// Checks the first n powers of tau in both groups. Returns the sum of those in G2.
    fn low_powers(&mut self, n: usize) -> Result<E::G2Affine, SetupError> {
        let len = ListSums::chunk_len(self.file.power());
        let checked = PointChecks::AlreadyDone;
        let one1 = E::G1Affine::generator();
        let one2 = E::G2Affine::generator();
        let chunks =
            self.sums.sum_chunks::<E::Group1>(self.file, List::Tau1, 0..n, checked, self.watch)?;
        // Up to tau^len, each point is tau times the one before.
        let shifted = self.sum::<E::Group1>(List::Tau1, 1..len + 1, checked)?;
        if !same_ratio::<E>([chunks[0], shifted], [one2, self.powers.tau2]) {
            return contradicts(List::Tau1);
        }
        let in_g2 = self.sum::<E::Group2>(List::Tau2, 0..n, PointChecks::Full)?;
        // Each further chunk is tau^len times the one before, which needs no second MSM.
        if len < n {
            let stride = [one2, point::<E::Group2>(self.file, List::Tau2, len)?];
            if !same_ratio::<E>([one1, point::<E::Group1>(self.file, List::Tau1, len)?], stride) {
                return contradicts(List::Tau2);
            }
            let earlier = &chunks[..chunks.len() - 1];
            let later = &chunks[1..];
            if !same_ratio::<E>([self.sums.join(earlier), self.sums.join(later)], stride) {
                return contradicts(List::Tau1);
            }
        }
        if !same_ratio::<E>([one1, self.sums.join(&chunks)], [one2, in_g2]) {
            return contradicts(List::Tau2);
        }
        Ok(in_g2)
    }

    fn powers(&mut self) -> Result<(), SetupError> {
        let n = 1 << self.file.power();
        let checked = PointChecks::AlreadyDone;
        let in_g2 = [E::G2Affine::generator(), self.low_powers(n)?];
        // Each of these parts is its first point times the low powers.
        for (list, first) in [(List::Tau1, n - 1), (List::Alpha1, 0), (List::Beta1, 0)] {
            let sum = self.sum::<E::Group1>(list, first..first + n, checked)?;
            if !same_ratio::<E>([point::<E::Group1>(self.file, list, first)?, sum], in_g2) {
                return contradicts(list);
            }
        }
        Ok(())
    }

    fn lagrange(&mut self) -> Result<(), SetupError> {
        let power = self.file.power();
        let watch = self.watch;
        let x = E::ScalarField::sample(&mut UnwrapErr(SysRng));
        let len = List::Tau1.points(power);
        let mut whole = E::G1::ZERO;
        let mut of_powers = geometric(E::ScalarField::ONE, x).map(integer);
        // Factors of full length take twice as long.
        let count = |_, points: &[E::G1Affine]| Ok(watch.advance(2 * points.len())?);
        // BN254 has no domain of 2^29 elements, and this program uses no key that needs one.
        for n in (0..=E::ScalarField::TWO_ADICITY.min(power + 1)).map(|log| 1 << log) {
            let part = n / 2..len.min(n);
            let checked = PointChecks::AlreadyDone;
            whole +=
                weighted::<E::Group1>(self.file, List::Tau1, part, checked, &mut of_powers, count)?;
            let part = n - 1..2 * n - 1;
            let values = &mut on_domain(x, n).map(integer);
            let found = weighted::<E::Group1>(
                self.file,
                List::Lagrange,
                part,
                PointChecks::Full,
                values,
                count,
            )?;
            // The largest domain needs one more power than the file has. Its polynomials count that
            // as zero, or have it from the larger file that this one was cut from.
            if found != whole && (n <= len || !self.is_next_power(found - whole, x)?) {
                return contradicts(List::Lagrange);
            }
        }
        let indices = 0..List::Lagrange2.points(power);
        let in_g2 = self.sum::<E::Group2>(List::Lagrange2, indices.clone(), PointChecks::Full)?;
        for (list, factor, checks, blamed) in [
            (List::Lagrange, E::G1Affine::generator(), PointChecks::AlreadyDone, List::Lagrange2),
            (List::LagrangeAlpha, self.powers.alpha1, PointChecks::Full, List::LagrangeAlpha),
            (List::LagrangeBeta, self.powers.beta1, PointChecks::Full, List::LagrangeBeta),
        ] {
            let sum = self.sum::<E::Group1>(list, indices.clone(), checks)?;
            if !same_ratio::<E>([factor, sum], [E::G2Affine::generator(), in_g2]) {
                return contradicts(blamed);
            }
        }
        Ok(())
    }

    /// Whether a point is the power of tau that follows the file's last one, times that power of x.
    fn is_next_power(&mut self, found: E::G1, x: E::ScalarField) -> Result<bool, SetupError> {
        let len = List::Tau1.points(self.file.power());
        let last = point::<E::Group1>(self.file, List::Tau1, len - 1)? * x.pow([len as u64]);
        let in_g2 = [E::G2Affine::generator(), self.powers.tau2];
        Ok(same_ratio::<E>([last.into_affine(), found.into_affine()], in_g2))
    }

    fn sum<C: ArkBridge>(
        &mut self,
        list: List,
        indices: Range<usize>,
        checks: PointChecks,
    ) -> Result<C::Point, SetupError> {
        let chunks = self.sums.sum_chunks::<C>(self.file, list, indices, checks, self.watch)?;
        Ok(self.sums.join(&chunks))
    }
}

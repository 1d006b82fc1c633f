//! Checks that the lists of a key follow from the constraints, the powers of tau and delta.
//!
//! The points of the wires are computed again, because the circuit hash covers them. Lists that
//! were divided by delta are compared by sums with random factors.

use std::any::Any;

use ark_ec::AffineRepr;
use ark_ec::pairing::PairingOutput;
use ark_ff::AdditiveGroup;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{Part, ZkeyHeader};
use zkpnet_groth16_core::PointChecks;
use zkpnet_groth16_core::curves::{Engine, VerifyingKey, integer, pairing, same_ratio};
use zkpnet_groth16_core::lists::{Required, ShortFactors, msm, read_list};
use zkpnet_groth16_core::points::to_zkey;
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::r1cs::terms::Source;
use zkpnet_groth16_core::zkey::check::KeyFile;

use super::circuit_hash::{BothForms, CircuitHash};
use super::columns::{COMBINED, Columns, Factors, OF_A, OF_B1};
use super::transcript::Claimed;
use crate::SetupError;
use crate::ptau::{Powers, PowersFile, Spare, on_odd_roots};

/// The points that [`check`] counts as progress.
pub(crate) const fn points_to_check(key: &ZkeyHeader) -> usize {
    4 * key.wires as usize - key.public_signals as usize - 1 + key.domain as usize
}

/// Checks the powers, and the lists of a key whose points are valid. B2 has been compared with B1
/// before. The record must have the hash of the key before the first contribution. Returns the
/// spare point.
pub(crate) fn check<E: Engine>(
    source: &mut Source<'_>,
    file: &mut KeyFile<'_>,
    ptau: &mut PowersFile<'_>,
    claimed: &Claimed<E>,
    checked: &mut CheckedPowers,
    watch: Watch<'_>,
) -> Result<Spare, SetupError> {
    let Claimed { vk, powers, setup } = claimed;
    let differs = |list| Err(SetupError::OtherConstraints { list });
    let [wires, domain] = [file.header().wires as usize, file.header().domain as usize];
    let quotient = checked.quotient(powers, ptau, watch)?;
    let mut hash =
        BothForms::new(CircuitHash::begin([wires, domain], &vk.ic, ptau, powers, watch)?);
    let mut columns = Columns { source, ptau, domain, required: Required::Anywhere, watch };
    for (part, factors, list) in [(Part::A, OF_A, "A"), (Part::B1, OF_B1, "B1")] {
        if !is_same::<E>(&mut columns, factors, file, part)? {
            return differs(list);
        }
    }
    let factors = ShortFactors::random();
    let mut l = E::G1::ZERO;
    let mut of_l = factors.iter();
    for wires in columns.windows(COMBINED) {
        let mut window = columns.window::<E::Group1>(COMBINED, wires.clone())?;
        if wires.start == 0 && window.take_first(vk.ic.len()) != vk.ic {
            return differs("IC");
        }
        for points in window.chunks() {
            hash.add(&points);
            l += msm::<E::Group1>(&points, &mut of_l);
        }
    }
    // Before the first contribution, delta was 1.
    let in_key = list_sum::<E>(file, Part::L, factors.iter(), watch)?;
    if !same_ratio::<E>([in_key.into(), l.into()], [E::G2Affine::generator(), vk.delta2]) {
        return differs("L");
    }
    let Some(spare) = quotient.spare(file, vk, watch)? else { return differs("H") };
    hash.compare::<E>(file, setup.circuit_hash, watch)?;
    Ok(spare)
}

/// What the checks of earlier keys have found about one file with powers of tau. Keys with the
/// same domain then share the check of its powers.
#[derive(Default)]
pub struct CheckedPowers(Vec<Box<dyn Any + Send>>);

impl CheckedPowers {
    /// The random point stays secret, so it serves for any number of keys.
    fn quotient<E: Engine>(
        &mut self,
        powers: &Powers<E>,
        ptau: &mut PowersFile<'_>,
        watch: Watch<'_>,
    ) -> Result<Quotient<E>, SetupError> {
        let mut all = self.0.iter().filter_map(|entry| entry.downcast_ref::<Checked<E>>());
        if let Some((_, quotient)) = all.find(|(known, _)| known == powers) {
            watch.advance(Powers::<E>::points_to_check(powers.domain()))?;
            return Ok(*quotient);
        }
        let quotient = Quotient::of(powers, ptau, watch)?;
        self.0.push(Box::<Checked<E>>::new((*powers, quotient)));
        Ok(quotient)
    }
}

type Checked<E> = (Powers<E>, Quotient<E>);

/// What list H may sum to at a random point.
#[derive(Clone, Copy)]
pub(crate) struct Quotient<E: Engine> {
    x: E::ScalarField,
    sums: [(PairingOutput<E>, Spare); 3],
}

impl<E: Engine> Quotient<E> {
    /// Also checks the powers.
    pub(crate) fn of(
        powers: &Powers<E>,
        ptau: &mut PowersFile<'_>,
        watch: Watch<'_>,
    ) -> Result<Self, SetupError> {
        let x = E::ScalarField::sample(&mut UnwrapErr(SysRng));
        Ok(Self { x, sums: powers.check(ptau, x, watch)? })
    }

    /// The key's spare point. `None` if list H does not follow from the powers and delta.
    pub(crate) fn spare(
        self,
        file: &mut KeyFile<'_>,
        vk: &VerifyingKey<E>,
        watch: Watch<'_>,
    ) -> Result<Option<Spare>, SetupError> {
        let factors = on_odd_roots(self.x, file.header().domain as usize).map(integer);
        let in_key = pairing::<E>(list_sum::<E>(file, Part::H, factors, watch)?, vk.delta2);
        Ok(self.sums.into_iter().find(|(sum, _)| *sum == in_key).map(|(_, spare)| spare))
    }
}

/// Whether a list has exactly the points that a setup computes.
fn is_same<E: Engine>(
    columns: &mut Columns<'_, '_, '_>,
    factors: Factors,
    file: &mut KeyFile<'_>,
    part: Part,
) -> Result<bool, SetupError> {
    let mut section = file.part(part).map_err(SetupError::key_file)?;
    for wires in columns.windows(factors) {
        for expected in
            columns.window::<E::Group1>(factors, wires)?.chunks().map(|points| to_zkey(&points))
        {
            let mut found = vec![0; expected.len()];
            section.fill(&mut found).map_err(SetupError::key_file)?;
            if found != expected {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// The sum of the points of a list times the factors.
pub(crate) fn list_sum<E: Engine>(
    file: &mut KeyFile<'_>,
    part: Part,
    mut factors: impl Iterator<Item = Integer>,
    watch: Watch<'_>,
) -> Result<E::G1, SetupError> {
    let mut total = E::G1::ZERO;
    read_list::<E::Group1>(file, part, PointChecks::AlreadyDone, |_, points| {
        total += msm::<E::Group1>(points, &mut factors);
        watch.advance(points.len())
    })?;
    Ok(total)
}

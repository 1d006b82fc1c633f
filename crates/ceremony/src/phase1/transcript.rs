//! The proofs with which a contributor to the first phase shows that they knew their factors of
//! tau, alpha and beta. Arrays of three are in this order.

use ark_ec::AffineRepr;
use blake2::{Blake2b512, Digest};
use zkpnet_algebra::field::Powers;
use zkpnet_circom::{Beacon, PowersContribution, PowersList as List};
use zkpnet_groth16_core::curves::{Engine, same_ratio};
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::points::{all_to_be, in_group, to_zkey};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::{LoadError, PointChecks};

use super::blake2b::Resumable;
use super::published;
use crate::custody::Custody;
use crate::exchange::Reader;
use crate::ptau::{PowersFile, points};
use crate::secrets::draw;
use crate::{Contribution, Response, SetupError, StepError};

/// The secrets after some contributions, times the generators.
#[derive(PartialEq, Eq)]
pub(crate) struct Reached<E: Engine> {
    pub(crate) in_g1: [E::G1Affine; 3],
    pub(crate) tau2: E::G2Affine,
    pub(crate) beta2: E::G2Affine,
}

impl<E: Engine> Reached<E> {
    fn ones() -> Self {
        let one2 = E::G2Affine::generator();
        Self { in_g1: [E::G1Affine::generator(); 3], tau2: one2, beta2: one2 }
    }

    fn read(record: &PowersContribution) -> Option<Self> {
        let [tau, alpha, beta] = record.secrets1.each_ref().map(|point| in_group(point));
        let tau2 = in_group(&record.tau2)?;
        let beta2 = in_group(&record.beta2)?;
        Some(Self { in_g1: [tau?, alpha?, beta?], tau2, beta2 })
    }
}

const POWERS_CHANGED: &str = "is missing, or the powers were changed";

/// Checks that the file has the points that its last contribution recorded. Otherwise the hash of
/// that contribution would say nothing about them, and the next one would get the blame.
pub(crate) fn check_last<E: Engine>(
    file: &mut PowersFile<'_>,
    records: &[PowersContribution],
) -> Result<(), StepError> {
    let mut in_g1 = |list, index| {
        points::<E::Group1>(file, list, index..index + 1, PointChecks::Full).map(|found| found[0])
    };
    let in_g1 = [in_g1(List::Tau1, 1)?, in_g1(List::Alpha1, 0)?, in_g1(List::Beta1, 0)?];
    let tau2 = points::<E::Group2>(file, List::Tau2, 1..2, PointChecks::Full)?[0];
    let beta2 = points::<E::Group2>(file, List::Beta2, 0..1, PointChecks::Full)?[0];
    let recorded = records.last().map_or(Some(Reached::ones()), Reached::<E>::read);
    if recorded == Some(Reached { in_g1, tau2, beta2 }) {
        return Ok(());
    }
    Err(StepError::Contribution { number: records.len() + 1, defect: POWERS_CHANGED })
}

/// The points of the proofs. None is at infinity.
#[derive(PartialEq, Eq)]
pub(crate) struct Proofs<E: Engine> {
    ratios: [[E::G1Affine; 2]; 3],
    products2: [E::G2Affine; 3],
}

impl<E: Engine> Proofs<E> {
    /// Draws three factors, and proves them in response to the challenge.
    pub(crate) fn draw(
        derived: &mut HashRng,
        challenge: &[u8; 64],
        custody: Custody,
        watch: Watch<'_>,
    ) -> Result<([Powers; 3], Self), LoadError> {
        let factors: [Powers; 3] = std::array::from_fn(|_| draw::<E::Fr>(derived));
        let mut proofs =
            Self { ratios: [[E::G1Affine::zero(); 2]; 3], products2: [E::G2Affine::zero(); 3] };
        for (index, factor) in factors.iter().enumerate() {
            let base1 = derived.point();
            proofs.ratios[index] = [base1, custody.times::<E::Group1>(base1, factor, watch)?];
            let base2 = proofs.base2(index, challenge);
            proofs.products2[index] = custody.times::<E::Group2>(base2, factor, watch)?;
        }
        Ok((factors, proofs))
    }

    fn read(record: &PowersContribution) -> Option<Self> {
        let ratio = |[base, product]: &[Vec<u8>; 2]| Some([in_group(base)?, in_group(product)?]);
        let [tau, alpha, beta] = record.ratios.each_ref().map(ratio);
        let [tau2, alpha2, beta2] = record.products2.each_ref().map(|point| in_group(point));
        Some(Self { ratios: [tau?, alpha?, beta?], products2: [tau2?, alpha2?, beta2?] })
    }

    /// Writes the proofs into a record.
    pub(crate) fn write(&self, record: &mut PowersContribution) {
        record.ratios = self.ratios.map(|ratio| ratio.map(|point| to_zkey(&[point])));
        record.products2 = self.products2.map(|point| to_zkey(&[point]));
    }

    /// The logarithm of this point is unknown, so multiplying it by the factor needs the factor.
    fn base2(&self, index: usize, challenge: &[u8; 64]) -> E::G2Affine {
        let hash = Blake2b512::new_with_prefix([index as u8]).chain_update(challenge);
        HashRng::from_hash::<64>(
            &hash.chain_update(all_to_be(&self.ratios[index])).finalize().into(),
        )
        .point()
    }

    /// The points in G1 and in G2, as a response ends with them.
    pub(crate) fn encoded(&self) -> [Vec<u8>; 2] {
        [all_to_be(self.ratios.as_flattened()), all_to_be(&self.products2)]
    }

    /// The reverse of [`Self::encoded`].
    pub(crate) fn from_response(reader: &mut Reader<'_>) -> Result<Self, StepError> {
        let mut ratio =
            || Ok::<_, StepError>([reader.point::<E::Group1>()?, reader.point::<E::Group1>()?]);
        let ratios = [ratio()?, ratio()?, ratio()?];
        let mut product = || reader.point::<E::Group2>();
        Ok(Self { ratios, products2: [product()?, product()?, product()?] })
    }

    /// Completes the hash of a response.
    pub(crate) fn response(&self, mut partial: Resumable) -> [u8; 64] {
        self.encoded().iter().for_each(|bytes| partial.update(bytes));
        partial.finish()
    }

    /// As [`Self::check`], for the secrets in two records. The first contribution has none before.
    pub(crate) fn check_between(
        &self,
        challenge: &[u8; 64],
        before: Option<&PowersContribution>,
        after: &PowersContribution,
    ) -> Result<(), &'static str> {
        let before = before.map_or(Some(Reached::ones()), Reached::read);
        let before = before.ok_or("follows a contribution with a damaged record")?;
        let after = Reached::read(after).ok_or("has a point that is not in its group")?;
        self.check(challenge, [&before, &after])
    }

    /// Checks that the contributor knew the factors, and multiplied the secrets by them.
    fn check(
        &self,
        challenge: &[u8; 64],
        [before, after]: [&Reached<E>; 2],
    ) -> Result<(), &'static str> {
        const NOT_MULTIPLIED: &str = "did not multiply the secrets by its factors";
        for (index, ratio) in self.ratios.into_iter().enumerate() {
            let in_g2 = [self.base2(index, challenge), self.products2[index]];
            if !same_ratio::<E>(ratio, in_g2) {
                return Err("has no proof for the challenge before it: something was changed or \
                            removed");
            }
            if !same_ratio::<E>([before.in_g1[index], after.in_g1[index]], in_g2) {
                return Err(NOT_MULTIPLIED);
            }
        }
        let follows = same_ratio::<E>(self.ratios[0], [before.tau2, after.tau2])
            && same_ratio::<E>(self.ratios[2], [before.beta2, after.beta2]);
        if follows { Ok(()) } else { Err(NOT_MULTIPLIED) }
    }
}

/// The hash that the contributor has seen. `None` if the record is damaged.
pub(crate) fn response_hash<E: Engine>(record: &PowersContribution) -> Option<[u8; 64]> {
    Some(Proofs::<E>::read(record)?.response(Resumable::resume(&record.partial_hash)?))
}

/// What [`verify`] counts as progress.
pub(crate) fn points_to_verify(records: &[PowersContribution]) -> usize {
    let beacons = records.iter().filter_map(|record| record.beacon.as_ref());
    let unknown = beacons.filter(|beacon| published::hashed(beacon).is_none());
    unknown.map(HashRng::points_of).fold(0, usize::saturating_add)
}

/// Checks all contributions, and that they lead to `end`. A beacon for which `derive` gives nothing
/// is checked like any other contribution.
pub(crate) fn verify<E: Engine>(
    records: &[PowersContribution],
    mut challenge: [u8; 64],
    end: &Reached<E>,
    derive: &dyn Fn(&Beacon) -> Result<Option<HashRng>, LoadError>,
    watch: Watch<'_>,
) -> Result<Vec<Response>, SetupError> {
    let mut reached = Reached::ones();
    let mut responses = Vec::new();
    for (number, record) in (1..).zip(records) {
        watch.check()?;
        let refused = |defect| SetupError::PowersContribution { number, defect };
        let points = Proofs::<E>::read(record).zip(Reached::read(record));
        let (proofs, after) = points.ok_or(refused("has a point that is not in its group"))?;
        proofs.check(&challenge, [&reached, &after]).map_err(refused)?;
        let is_whole = record.is_beacon == record.beacon.is_some()
            && record.beacon.as_ref().is_none_or(|beacon| beacon.iterations_log < 64);
        let partial = Resumable::resume(&record.partial_hash).filter(|_| is_whole);
        let hash = proofs.response(partial.ok_or(refused("has a damaged record"))?);
        if let Some(beacon) = &record.beacon
            && let Some(mut derived) = derive(beacon)?
            && Proofs::draw(&mut derived, &challenge, Custody::Public, watch)?.1 != proofs
        {
            return Err(refused("does not have the secrets that follow from its beacon"));
        }
        (reached, challenge) = (after, record.next_challenge);
        let name = record.name.clone();
        let beacon = record.beacon.clone();
        let contribution = Contribution { name, hash, beacon };
        responses.push(Response { contribution, next_challenge: challenge });
    }
    if reached != *end {
        let defect = POWERS_CHANGED;
        return Err(SetupError::PowersContribution { number: records.len() + 1, defect });
    }
    Ok(responses)
}

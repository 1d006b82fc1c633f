//! A contribution to the first phase: the n-th point of each list is multiplied by the n-th power
//! of the contributor's tau, and by their alpha or beta.

use zkpnet_algebra::field::Powers;
use zkpnet_circom::{PowersContribution, PowersList as List};
use zkpnet_groth16_core::batched::weight;
use zkpnet_groth16_core::curves::{ArkBridge, Engine};
use zkpnet_groth16_core::lists::Required;
use zkpnet_groth16_core::progress::Watch;

use super::challenge::{current_challenge, points_to_hash};
use super::successor::{Source, Successor, first_changed};
use super::transcript::{Proofs, check_last};
use super::verify::{check_input, points_to_check, weighted_points};
use crate::custody::Custody;
use crate::ptau::{PowersFile, for_chunks};
use crate::secrets::Input;
use crate::{Contributor, Output, Response, StepError};

/// See [`Successor`].
const PORTION_BYTES: usize = 1 << 20;

#[inline(never)]
pub(crate) fn contribute<E: Engine>(
    old: &mut PowersFile<'_>,
    new: &mut dyn Output,
    by: Contributor<'_>,
    custody: Custody,
    watch: Watch<'_>,
) -> Result<Response, StepError> {
    let records = records_to_extend(old, &List::CONTRIBUTED)?;
    let power = old.power();
    let of_challenge = if records.is_empty() { points_to_hash(power) } else { 0 };
    // Anyone can apply a beacon's secrets to any point.
    let is_secret = by.secret.beacon().is_none();
    let of_secret = if is_secret { points_to_check(power) } else { by.secret.points() };
    watch.progress.expect(of_secret + of_challenge + weighted_points(power));
    let input = if is_secret { check_input::<E>(old, watch)? } else { [0; 64] };
    check_last::<E>(old, &records)?;
    let mut derived = by.secret.derived(Input::Powers(input), watch)?;
    let challenge = current_challenge::<E>(&records, power, watch)?;
    let (factors, proofs) = Proofs::<E>::draw(&mut derived, &challenge, custody, watch)?;
    // A point outside of its group would give away a part of a secret. `check_input` has found
    // none.
    let required = if is_secret { Required::OnCurve } else { Required::InSubgroup };
    let mut products = Products { old, required, factors: &factors, custody, watch };
    let mut next = Successor::begin::<E>(new, power, &challenge, PORTION_BYTES, &mut products)?;
    next.record.name = by.name.map(str::to_owned);
    next.record.beacon = by.secret.beacon().cloned();
    next.finish(&proofs, |last| old.record_with(Some(last)).map_err(StepError::powers_file), watch)
}

/// The contributions of a file that has these lists, and can take one more contribution.
pub(super) fn records_to_extend(
    old: &mut PowersFile<'_>,
    lists: &[List],
) -> Result<Vec<PowersContribution>, StepError> {
    old.check_lengths(lists).map_err(StepError::powers_file)?;
    if old.power() != old.ceremony_power() {
        return Err(StepError::Truncated { from: old.ceremony_power(), to: old.power() });
    }
    old.contributions().map_err(StepError::powers_file)
}

/// The old points times the contributor's factors.
pub(super) struct Products<'a, 'b> {
    pub(super) old: &'a mut PowersFile<'b>,
    pub(super) required: Required,
    /// Those of tau, alpha and beta.
    pub(super) factors: &'a [Powers; 3],
    pub(super) custody: Custody,
    pub(super) watch: Watch<'a>,
}

impl Source for Products<'_, '_> {
    fn list<C: ArkBridge>(
        &mut self,
        list: List,
        mut take: impl FnMut(usize, &mut [C::Point]) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        let Self { old, required, factors, custody, watch } = self;
        let [tau, alpha, beta] = *factors;
        let factor = match list {
            List::Tau1 | List::Tau2 => tau,
            List::Alpha1 => alpha,
            _ => beta,
        };
        let scalars = factor.with_ratio(tau);
        let indices = 0..list.points(old.power());
        for_chunks::<C, StepError>(old, list, indices, *required, |first, points| {
            let kept = first_changed(list).saturating_sub(first);
            let scalars = scalars.skip(first + kept - first_changed(list));
            custody.scale::<C>(&mut points[kept..], &scalars, *watch)?;
            take(first, points)?;
            Ok(watch.advance(weight::<C>() * points.len())?)
        })
    }
}

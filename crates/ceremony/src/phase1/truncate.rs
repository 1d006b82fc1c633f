//! Cuts powers of tau down to a smaller power. Each list of the new file begins the old one's.

use std::io::Write;

use zkpnet_circom::{PowersList as List, PtauWriter};
use zkpnet_groth16_core::curves::Engine;
use zkpnet_groth16_core::lists::Required;
use zkpnet_groth16_core::progress::Watch;

use super::lagrange::copy;
use crate::ptau::PowersFile;
use crate::{Output, StepError};

pub(crate) fn truncate<E: Engine>(
    old: &mut PowersFile<'_>,
    power: u32,
    new: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    old.check_lengths(&List::CONTRIBUTED).map_err(StepError::powers_file)?;
    if !(1..=old.power()).contains(&power) {
        return Err(StepError::Power { curve: E::CURVE, max: old.power() });
    }
    let record = old.record_with(None).map_err(StepError::powers_file)?;
    let is_prepared = old.is_prepared();
    let mut writer = PtauWriter::new(new, E::CURVE, [power, old.ceremony_power()], is_prepared)?;
    let mut cut = |writer: &mut PtauWriter<&mut dyn Output>, list: List| {
        let copy = if list.is_in_g2() { copy::<E::Group2> } else { copy::<E::Group1> };
        let len = list.points(power);
        writer.list(list, |file| copy(old, list, len, Required::OnCurve, *file, watch))
    };
    List::CONTRIBUTED.into_iter().try_for_each(|list| cut(&mut writer, list))?;
    writer.record(&record)?;
    if is_prepared {
        List::PREPARED.into_iter().try_for_each(|(_, list)| cut(&mut writer, list))?;
    }
    Ok(Write::flush(writer.file())?)
}

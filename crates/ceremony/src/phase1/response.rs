//! A contribution to the first phase in three steps, of which another program can take the second:
//! a challenge is exported, a contributor responds, and the response is imported.

use std::io::{SeekFrom, Write};

use blake2::{Blake2b512, Digest};
use zkpnet_circom::{AnyFile, PowersContribution, PowersList as List, Ptau, PtauWriter};
use zkpnet_groth16_core::batched::weight;
use zkpnet_groth16_core::curves::{ArkBridge, Engine};
use zkpnet_groth16_core::lists::Required;
use zkpnet_groth16_core::points::{all_compressed, to_zkey};
use zkpnet_groth16_core::progress::Watch;

use super::challenge::{current_challenge, points_to_hash};
use super::contribute::{Products, records_to_extend};
use super::successor::{Source, Successor, write_challenge};
use super::transcript::{Proofs, response_hash};
use super::verify::{check_input, points_to_check, weighted_points};
use crate::custody::Custody;
use crate::exchange::{Form, Reader};
use crate::ptau::PowersFile;
use crate::secrets::Input;
use crate::{Challenge, Exchange, Output, Response, Secret, SetupError, StepError};

/// See [`Successor`].
const PORTION_BYTES: usize = 1 << 24;
/// What a file without points records as its next challenge.
const NO_CHALLENGE: [u8; 64] = [0xff; 64];

pub(crate) fn export<E: Engine>(
    old: &mut PowersFile<'_>,
    new: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<Challenge, StepError> {
    let records = records_to_extend(old, &List::CONTRIBUTED)?;
    let refused = |defect| StepError::Contribution { number: records.len().max(1), defect };
    watch.progress.expect(if records.is_empty() { points_to_hash(old.power()) } else { 0 });
    let last_response = match records.last() {
        Some(last) => response_hash::<E>(last).ok_or(refused("has a damaged record"))?,
        None => Blake2b512::digest([]).into(),
    };
    let hash = write_challenge::<E>(old, &last_response, new, watch)?;
    if hash != current_challenge::<E>(&records, old.power(), watch)? {
        return Err(refused("has hashes that do not match the points of the file"));
    }
    new.flush()?;
    Ok(Challenge { last_response, hash })
}

/// Returns the hashes of the challenge, and that of the response.
#[inline(never)]
pub(crate) fn respond<E: Engine>(
    challenge: &mut dyn AnyFile,
    [new, scratch]: [&mut dyn Output; 2],
    secret: Secret<'_>,
    custody: Custody,
    watch: Watch<'_>,
) -> Result<(Challenge, [u8; 64]), StepError> {
    fn write<C: ArkBridge>(
        products: &mut Products<'_, '_>,
        list: List,
        take: &mut dyn FnMut(&[u8]) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        products.list::<C>(list, |_, points| take(&all_compressed(points)))
    }
    let mut lists = Lists::open::<E>(challenge, Exchange::Challenge, watch)?;
    let power = lists.power;
    watch.progress.expect(secret.points() + points_to_check(power) + 2 * weighted_points(power));
    let challenge = lists.store::<E>(scratch)?;
    let mut stored = Ptau::open(scratch).map_err(StepError::powers_file)?;
    let old = &mut stored.as_any_file();
    let input = check_input::<E>(old, watch).map_err(|error| blame(Exchange::Challenge, error))?;
    let mut derived = secret.derived(Input::Powers(input), watch)?;
    let (factors, proofs) = Proofs::<E>::draw(&mut derived, &challenge.hash, custody, watch)?;
    let mut products =
        Products { old, required: Required::OnCurve, factors: &factors, custody, watch };
    let mut hash = Blake2b512::new();
    let mut take = |bytes: &[u8]| -> Result<(), StepError> {
        hash.update(bytes);
        Ok(new.write_all(bytes)?)
    };
    take(&challenge.hash)?;
    for list in List::CONTRIBUTED {
        let write = if list.is_in_g2() { write::<E::Group2> } else { write::<E::Group1> };
        write(&mut products, list, &mut take)?;
    }
    proofs.encoded().iter().try_for_each(|bytes| take(bytes))?;
    new.flush()?;
    Ok((challenge, hash.finalize().into()))
}

pub(crate) fn import<E: Engine>(
    old: &mut PowersFile<'_>,
    response: &mut dyn AnyFile,
    new: &mut dyn Output,
    name: Option<&str>,
    watch: Watch<'_>,
) -> Result<Response, StepError> {
    let kind = Exchange::Response;
    let records = records_to_extend(old, &[])?;
    let mut lists = Lists::open::<E>(response, kind, watch)?;
    let power = lists.power;
    if power != old.power() {
        return Err(kind.refused(format!("has the power {power}, unlike the .ptau file")));
    }
    let of_challenge = if records.is_empty() { points_to_hash(power) } else { 0 };
    watch.progress.expect(of_challenge + points_to_check(power) + weighted_points(power));
    let challenge = lists.reader.hash()?;
    let recorded = current_challenge::<E>(&records, power, watch)?;
    if recorded != challenge && recorded != NO_CHALLENGE {
        return Err(kind.refused("answers another challenge than that of the .ptau file"));
    }
    let mut next = Successor::begin::<E>(new, power, &challenge, PORTION_BYTES, &mut lists)?;
    next.record.name = name.map(str::to_owned);
    let proofs = Proofs::<E>::from_response(&mut lists.reader)?;
    proofs
        .check_between(&challenge, records.last(), &next.record)
        .map_err(|defect| kind.refused(defect))?;
    let extend = |last: &PowersContribution| -> Result<_, StepError> {
        let earlier = old.record_with(None).map_err(StepError::powers_file)?.len();
        let mut all = old.record_with(Some(last)).map_err(StepError::powers_file)?;
        replace_last(&mut all[..earlier], &recorded, &challenge);
        Ok(all)
    };
    let made = next.finish(&proofs, extend, watch)?;
    let mut written = Ptau::open(new).map_err(StepError::powers_file)?;
    check_input::<E>(&mut written.as_any_file(), watch).map_err(|error| blame(kind, error))?;
    Ok(made)
}

/// Writes only the header and the record, which are enough to import the next response.
pub(crate) fn drop_points(old: &mut PowersFile<'_>, new: &mut dyn Output) -> Result<(), StepError> {
    const SECTION_COUNT_AT: u64 = 8;
    let mut record = old.record_with(None).map_err(StepError::powers_file)?;
    if let Some(last) = records_to_extend(old, &[])?.last() {
        replace_last(&mut record, &last.next_challenge, &NO_CHALLENGE);
    }
    PtauWriter::new(&mut *new, old.curve(), [old.power(); 2], false)?.record(&record)?;
    new.seek(SeekFrom::Start(SECTION_COUNT_AT))?;
    new.write_all(&2u32.to_le_bytes())?;
    Ok(new.flush()?)
}

/// Replaces the next challenge of the last contribution. Only its kind and name follow that.
fn replace_last(record: &mut [u8], old: &[u8; 64], new: &[u8; 64]) {
    if let Some(start) = record.windows(old.len()).rposition(|bytes| bytes == old) {
        record[start..][..new.len()].copy_from_slice(new);
    }
}

/// The checks read a copy of the points, but the user knows only the original.
fn blame(kind: Exchange, error: SetupError) -> StepError {
    match error {
        SetupError::PowersPoint { defect, .. } => {
            kind.refused(format!("has a point that {defect}"))
        }
        SetupError::Powers { .. } => kind.refused("has points that are not powers of one tau"),
        other => other.into(),
    }
}

/// The points of a challenge or a response. Their subgroup is left to [`check_input`].
struct Lists<'a, 'b> {
    reader: Reader<'a>,
    power: u32,
    bytes: u64,
    watch: Watch<'b>,
}

impl<'a, 'b> Lists<'a, 'b> {
    fn open<E: Engine>(
        file: &'a mut dyn AnyFile,
        kind: Exchange,
        watch: Watch<'b>,
    ) -> Result<Self, StepError> {
        let mut reader = Reader { file, kind };
        let bytes = reader.seek(SeekFrom::End(0))?;
        let misfit = || kind.refused(format!("has a length that fits no power on {}", E::CURVE));
        let power = kind.power(E::CURVE, bytes).ok_or_else(misfit)?;
        reader.seek(SeekFrom::Start(0))?;
        Ok(Self { reader, power, bytes, watch })
    }

    /// Writes a challenge as a `.ptau` file, which the checks and the products can read.
    fn store<E: Engine>(&mut self, to: &mut dyn Output) -> Result<Challenge, StepError> {
        let mut hash = Blake2b512::new();
        self.reader.copy(self.bytes, |bytes| {
            hash.update(bytes);
            Ok(self.watch.check()?)
        })?;
        self.reader.seek(SeekFrom::Start(0))?;
        let last_response = self.reader.hash()?;
        let mut writer = PtauWriter::new(to, E::CURVE, [self.power; 2], false)?;
        for list in List::CONTRIBUTED {
            let copy =
                if list.is_in_g2() { Self::copy::<E::Group2> } else { Self::copy::<E::Group1> };
            writer.list(list, |file| copy(self, list, *file))?;
        }
        writer.record(PtauWriter::<&mut dyn Output>::EMPTY_RECORD)?;
        Ok(Challenge { last_response, hash: hash.finalize().into() })
    }

    fn copy<C: ArkBridge>(&mut self, list: List, to: &mut dyn Write) -> Result<(), StepError> {
        self.list::<C>(list, |_, points| Ok(to.write_all(&to_zkey(points))?))
    }
}

impl Source for Lists<'_, '_> {
    fn list<C: ArkBridge>(
        &mut self,
        list: List,
        mut take: impl FnMut(usize, &mut [C::Point]) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        let is_response = self.reader.kind == Exchange::Response;
        let form = if is_response { Form::Compressed } else { Form::Whole };
        self.reader.list::<C>(list.points(self.power), form, Required::OnCurve, |first, points| {
            take(first, points)?;
            Ok(self.watch.advance(weight::<C>() * points.len())?)
        })
    }
}

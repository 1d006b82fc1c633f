//! A contribution to the second phase in bellman's format: a key is exported, a contributor changes
//! it, and the result is imported.
//!
//! bellman's list H has the n − 1 points `τ^i·(τ^n − 1)/δ`. They are the NTT of a `.zkey`'s n
//! points, times `−2ψ^i`. The last one is the spare point, so an imported key has zero there.

use std::io::SeekFrom;
use std::ops::Range;

use ark_ec::AffineRepr;
use ark_ff::{AdditiveGroup, Field};
use blake2::Digest;
use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_algebra::random::Sample;
use zkpnet_circom::{AnyFile, ContributionRecord, FormatError, Part, Zkey, ZkeyHeader, ZkeyWriter};
use zkpnet_groth16_core::batched::Batched;
use zkpnet_groth16_core::curves::{ArkBridge, Engine, integer, same_ratio};
use zkpnet_groth16_core::domain::psi;
use zkpnet_groth16_core::lists::{Required, ShortFactors, change_section, chunk_len, geometric};
use zkpnet_groth16_core::points::{Point, all_to_be, to_be, to_zkey};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::zkey::check::KeyFile;
use zkpnet_groth16_core::zkey::verifying_key::read_verifying_key;
use zkpnet_groth16_core::{LoadError, TestKeys};

use super::contribute::{Factor, copy, history};
use super::parameters::{PARTS, Parameters, Span, write_count, write_record};
use super::verify::list_sum;
use crate::custody::Custody;
use crate::phase1::lagrange::Stored;
use crate::ptau::on_odd_roots_without_spare;
use crate::{Contributor, Exchange, KeyContribution, Output, SetupError, StepError};

pub(crate) fn export<E: Engine>(
    key: &mut KeyFile<'_>,
    [new, scratch]: [&mut dyn Output; 2],
    watch: Watch<'_>,
) -> Result<(), StepError> {
    fn list<C: ArkBridge>(
        key: &mut KeyFile<'_>,
        part: Part,
        new: &mut dyn Output,
        watch: Watch<'_>,
    ) -> Result<(), StepError> {
        let section = key.part(part).map_err(LoadError::File)?;
        write_count(section.left() as usize / C::Point::BYTES, new)?;
        change_section::<C, StepError>(section, Required::OnCurve, |_, points| {
            new.write_all(&all_to_be(points))?;
            Ok(watch.check()?)
        })
    }
    let vk = read_verifying_key::<E>(key, TestKeys::Allow)?;
    let record = key.setup_record().map_err(SetupError::key_file)?;
    watch.progress.expect(points_to_transform(key.header()));
    new.write_all(&all_to_be(&[vk.alpha1, vk.beta1]))?;
    new.write_all(&all_to_be(&[vk.beta2, vk.gamma2]))?;
    new.write_all(&[to_be(&vk.delta1), to_be(&vk.delta2)].concat())?;
    for part in PARTS {
        match part {
            Part::H => export_quotient::<E>(key, new, scratch, watch)?,
            Part::B2 => list::<E::Group2>(key, part, new, watch)?,
            _ => list::<E::Group1>(key, part, new, watch)?,
        }
    }
    write_record::<E>(&record, new)
}

/// What the change of list H counts as progress.
const fn points_to_transform(key: &ZkeyHeader) -> usize {
    key.domain as usize * (key.domain.ilog2() as usize + 2) / 2
}

/// Point i of the NTT is n times point n − i of the inverse NTT, which the first phase has anyway.
fn export_quotient<E: Engine>(
    key: &mut KeyFile<'_>,
    new: &mut dyn Output,
    scratch: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    let n = key.header().domain as usize;
    let section = key.part(Part::H).map_err(LoadError::File)?;
    let mut stored = Stored::<E::Group1>::new(scratch, 0);
    change_section::<E::Group1, StepError>(section, Required::InSubgroup, |first, points| {
        stored.write(first, points)?;
        Ok(watch.check()?)
    })?;
    stored.inverse_ntt(n.ilog2(), watch)?;
    let wrapped = stored.read(0, 1)?;
    stored.write(n, &wrapped)?;
    let mut factors = geometric(-E::ScalarField::from(2 * n as u64), psi(n.ilog2()));
    write_count(n - 1, new)?;
    for first in (0..n - 1).step_by(chunk_len()) {
        let len = chunk_len().min(n - 1 - first);
        let mut points = stored.read(n + 1 - first - len, len)?;
        points.reverse();
        scale::<E>(&mut points, &mut factors, watch)?;
        new.write_all(&all_to_be(&points))?;
    }
    Ok(())
}

/// Multiplies each point by the next of these public factors.
fn scale<E: Engine>(
    points: &mut [E::G1Affine],
    factors: impl Iterator<Item = E::ScalarField>,
    watch: Watch<'_>,
) -> Result<(), LoadError> {
    let factors: Vec<_> = factors.take(points.len()).map(integer).collect();
    Batched::<E::Group1>::new(watch).scale(points, &|index| factors[index])?;
    watch.advance(points.len())
}

#[inline(never)]
pub(crate) fn contribute<E: Engine>(
    old: &mut dyn AnyFile,
    new: &mut dyn Output,
    by: Contributor<'_>,
    custody: Custody,
    watch: Watch<'_>,
) -> Result<KeyContribution, StepError> {
    let mut old = Parameters::<E>::open(old)?;
    let [_, h, l, ..] = old.layout.lists;
    watch.progress.expect(by.secret.points() + h.len + l.len);
    let history = history::<E>(&old.record, old.delta1)?;
    // The new file begins as a copy, in which the changed parts are then replaced.
    let mut input = history.clone();
    old.reader.seek(SeekFrom::Start(0))?;
    old.reader.copy(old.layout.record, |bytes| {
        input.update(bytes);
        new.write_all(bytes)?;
        Ok(watch.check()?)
    })?;
    let deltas = (old.delta1, old.delta2);
    let factor = Factor::<E>::draw(&history, deltas, input, by, custody, watch)?;
    new.seek(SeekFrom::Start(old.layout.deltas))?;
    new.write_all(&[to_be(&factor.delta1), to_be(&factor.delta2)].concat())?;
    for span in [h, l] {
        new.seek(SeekFrom::Start(span.start))?;
        old.list(span, |_, points| {
            custody.scale::<E::Group1>(points, &factor.inverse, watch)?;
            new.write_all(&all_to_be(points))?;
            Ok(watch.advance(points.len())?)
        })?;
    }
    old.record.contributions.push(factor.record);
    new.seek(SeekFrom::Start(old.layout.record))?;
    write_record::<E>(&old.record, new)?;
    Ok(KeyContribution { circuit_hash: old.record.circuit_hash, hash: factor.hash })
}

/// Takes only delta, the lists H and L, and the new contributions. Returns how many those are.
pub(crate) fn import<E: Engine>(
    old: &mut KeyFile<'_>,
    parameters: &mut dyn AnyFile,
    new: &mut dyn Output,
    name: Option<&str>,
    watch: Watch<'_>,
) -> Result<usize, StepError> {
    let vk = read_verifying_key::<E>(old, TestKeys::Allow)?;
    let mut parameters = Parameters::<E>::open(parameters)?;
    let added = added_contributions(old, &parameters)?;
    let record = record_with_all(old, added, name).map_err(SetupError::key_file)?;
    let count = added.len();
    let [_, h, l, ..] = parameters.layout.lists;
    let delta1 = to_zkey(&[parameters.delta1]);
    let header =
        ZkeyHeader { delta1, delta2: to_zkey(&[parameters.delta2]), ..old.header().clone() };
    watch.progress.expect(points_to_transform(&header) + 2 * (h.len + l.len));
    let mut writer = ZkeyWriter::new(&mut *new, &header)?;
    for part in [Part::Ic, Part::Coefficients, Part::H, Part::L, Part::A, Part::B1, Part::B2] {
        writer.try_part(part, |file| match part {
            Part::H => import_quotient(&mut parameters, h, *file, watch),
            Part::L => parameters.list(l, |_, points| Ok(file.write_all(&to_zkey(points))?)),
            _ => copy(old, part, |chunk| file.write_all(chunk), watch),
        })?;
    }
    writer.finish_with(&record)?;
    let mut written = Zkey::open(new).map_err(SetupError::key_file)?;
    let deltas = [vk.delta2, parameters.delta2];
    check_division::<E>(old, &mut written.as_any_file(), deltas, watch)?;
    Ok(count)
}

/// Checks that the parameters continue the key. Returns the contributions that the key lacks.
fn added_contributions<'a, E: Engine>(
    old: &mut KeyFile<'_>,
    parameters: &'a Parameters<'_, E>,
) -> Result<&'a [ContributionRecord], StepError> {
    let refused = |defect| Err(Exchange::Parameters.refused(defect));
    let earlier = old.setup_record().map_err(SetupError::key_file)?;
    let wires = old.header().wires as usize;
    let ic = old.header().public_signals as usize + 1;
    let lengths = [ic, old.header().domain as usize - 1, wires - ic, wires, wires, wires];
    if parameters.layout.lists.map(|span| span.len) != lengths
        || parameters.record.circuit_hash != earlier.circuit_hash
    {
        return refused("is for another circuit or .ptau file");
    }
    let bare = |record| ContributionRecord { name: None, beacon: None, ..record };
    let earlier: Vec<_> = earlier.contributions.into_iter().map(bare).collect();
    match parameters.record.contributions.strip_prefix(&earlier[..]) {
        Some(added) => Ok(added),
        None => refused("lacks a contribution of the old key"),
    }
}

/// The bytes of the old key's record, with all new contributions under one name.
fn record_with_all(
    old: &mut KeyFile<'_>,
    added: &[ContributionRecord],
    name: Option<&str>,
) -> Result<Vec<u8>, FormatError> {
    const COUNT: Range<usize> = 64..68;
    // A key gives its record only with one more contribution. An empty one has a known length: its
    // challenge, its kind and the length of its parameters.
    const EMPTY_BYTES: usize = 64 + 4 + 4;
    let empty = ContributionRecord {
        delta1: Vec::new(),
        base1: Vec::new(),
        product1: Vec::new(),
        product2: Vec::new(),
        challenge: [0; 64],
        name: None,
        beacon: None,
    };
    let mut whole = old.record_with(&empty)?;
    let earlier = whole.len() - EMPTY_BYTES;
    whole.truncate(earlier);
    for next in added {
        let next = ContributionRecord { name: name.map(str::to_owned), ..next.clone() };
        whole.extend_from_slice(&old.record_with(&next)?[earlier..]);
    }
    let count = old.setup_record()?.contributions.len() + added.len();
    whole[COUNT].copy_from_slice(&(count as u32).to_le_bytes());
    Ok(whole)
}

fn import_quotient<E: Engine>(
    parameters: &mut Parameters<'_, E>,
    h: Span,
    file: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    let log = (h.len + 1).ilog2();
    let start = file.stream_position()?;
    let one = E::ScalarField::ONE;
    let mut factors = geometric(-one / one.double(), one / psi::<E::ScalarField>(log));
    parameters.list(h, |_, points| {
        scale::<E>(points, &mut factors, watch)?;
        Ok(file.write_all(&to_zkey(points))?)
    })?;
    file.write_all(&to_zkey(&[E::G1Affine::zero()]))?;
    let end = file.stream_position()?;
    Stored::<E::Group1>::new(file, start).inverse_ntt(log, watch)?;
    file.seek(SeekFrom::Start(end))?;
    Ok(())
}

/// Checks that the lists L and H were divided as delta was multiplied.
fn check_division<E: Engine>(
    old: &mut KeyFile<'_>,
    new: &mut KeyFile<'_>,
    deltas: [E::G2Affine; 2],
    watch: Watch<'_>,
) -> Result<(), StepError> {
    let short = ShortFactors::random();
    let x = E::ScalarField::sample(&mut UnwrapErr(SysRng));
    let sums = |key: &mut KeyFile<'_>| -> Result<_, SetupError> {
        let of_h = on_odd_roots_without_spare(x, key.header().domain as usize).map(integer);
        let l = list_sum::<E>(key, Part::L, short.iter(), watch)?;
        Ok([l, list_sum::<E>(key, Part::H, of_h, watch)?])
    };
    for ((before, after), list) in sums(old)?.into_iter().zip(sums(new)?).zip(["L", "H"]) {
        if !same_ratio::<E>([after.into(), before.into()], deltas) {
            let defect = format!("has a list {list} that does not follow from the old key");
            return Err(Exchange::Parameters.refused(defect));
        }
    }
    Ok(())
}

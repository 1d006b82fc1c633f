//! Reads lists of points in chunks, and sums their multiples.

use std::io::{Read, Seek};
use std::iter::successors;

use ark_ec::{AffineRepr, CurveConfig};
use ark_ff::Field;
use getrandom::SysRng;
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng, UnwrapErr};
use rayon::prelude::*;
use zkpnet_algebra::curve::Affine;
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::msm::{BasesBuilder, Factors, RANDOM_BITS, windows_check_subgroup};
use zkpnet_algebra::{Instructions, parallel};
use zkpnet_circom::{FormatError, Part, Section, Zkey};

use crate::curves::ArkBridge;
use crate::points::{OUTSIDE_SUBGROUP, Point, from_zkey};
use crate::{LoadError, PointChecks};

/// Points that one task checks.
const PARALLEL_CHUNK_LEN: usize = 1 << 13;

/// For fewer points, checking the subgroup of each one is faster than checking sums.
const CHECKED_TOGETHER_MIN: usize = 256;

/// Points whose bytes stay in the second-level cache between reading and decoding.
const CACHED_LEN: usize = 1 << 10;

/// Points that are in memory at once: a task for each thread.
pub fn chunk_len() -> usize {
    PARALLEL_CHUNK_LEN * rayon::current_num_threads().clamp(2, 8)
}

/// Why a list of points is refused.
#[expect(clippy::exhaustive_enums)]
pub enum PointError {
    File(FormatError),
    Point { index: usize, defect: &'static str },
}

/// Where the points of a list must be.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums)]
pub enum Required {
    Anywhere,
    /// This finds damage, and is cheap.
    OnCurve,
    InSubgroup,
}

impl From<PointChecks> for Required {
    fn from(checks: PointChecks) -> Self {
        if checks == PointChecks::Full { Self::InSubgroup } else { Self::Anywhere }
    }
}

/// Reads the next `count` points of a section. The place in an error counts from the first of them.
pub fn read_chunk<C: ArkBridge>(
    section: &mut Section<'_, impl Read>,
    count: usize,
    required: Required,
) -> Result<Vec<C::Point>, PointError> {
    let mut bytes = vec![0; count * <C::Point as Point>::BYTES];
    section.fill(&mut bytes).map_err(PointError::File)?;
    decode::<C>(&bytes, required)
}

/// The points of these bytes. The place in an error is that of the first bad point.
pub fn decode<C: ArkBridge>(bytes: &[u8], required: Required) -> Result<Vec<C::Point>, PointError> {
    let size = <C::Point as Point>::BYTES;
    let mut points = vec![<C::Point as AffineRepr>::zero(); bytes.len() / size];
    let tasks = points.chunks_mut(PARALLEL_CHUNK_LEN).zip(bytes.chunks(PARALLEL_CHUNK_LEN * size));
    let defects = parallel::map(tasks.enumerate(), |(task, (points, bytes))| {
        for (index, bytes) in bytes.chunks(size).enumerate() {
            match from_zkey(bytes, required != Required::Anywhere) {
                Ok(point) => points[index] = point,
                Err(defect) => return Some((task * PARALLEL_CHUNK_LEN + index, defect)),
            }
        }
        None
    });
    let mut found = defects.flatten().next();
    let valid = &points[..found.map_or(points.len(), |(index, _)| index)];
    if required == Required::InSubgroup && !are_in_subgroup::<C>(valid) {
        found = first_outside::<C>(valid).map(|index| (index, OUTSIDE_SUBGROUP)).or(found);
    }
    found.map_or(Ok(points), |(index, defect)| Err(PointError::Point { index, defect }))
}

/// Whether all these points of the curve are in the subgroup of prime order.
pub fn are_in_subgroup<C: ArkBridge>(points: &[C::Point]) -> bool {
    if <C::Point as AffineRepr>::Config::cofactor_is_one() {
        return true;
    }
    let point = |index: usize| C::coordinates_from_ark(&points[index]);
    let few = match points.len() {
        // A browser checks only the verifying key, and need not download the code for sums.
        len if len < CHECKED_TOGETHER_MIN || cfg!(target_arch = "wasm32") => {
            (0..len).map(point).collect()
        }
        len => C::backend(Instructions::Best).random_sums(
            len,
            &point,
            <C::Point as AffineRepr>::Config::COFACTOR,
        ),
    };
    is_each_in_subgroup::<C>(&few)
}

/// Whether the group has a cofactor, and the windows of an MSM show a point outside of it.
pub fn are_checked_by_windows<C: ArkBridge>() -> bool {
    !<C::Point as AffineRepr>::Config::cofactor_is_one()
        && windows_check_subgroup(<C::Point as AffineRepr>::Config::COFACTOR)
}

pub fn is_each_in_subgroup<C: ArkBridge>(points: &[Affine<C::Field>]) -> bool {
    parallel::map(points.iter(), |other| other.is_infinity() || C::is_in_subgroup(&C::point(other)))
        .all(|is_inside| is_inside)
}

fn first_outside<C: ArkBridge>(points: &[C::Point]) -> Option<usize> {
    points.par_iter().position_first(|point| !C::is_in_subgroup(&C::from_ark(point)))
}

/// Reads a list of a key. `take` gets each chunk, and the place of its first point.
pub fn read_list<C: ArkBridge>(
    file: &mut Zkey<impl Read + Seek>,
    part: Part,
    checks: impl Into<Required>,
    take: impl FnMut(usize, &[C::Point]) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    read_section::<C>(file.part(part)?, checks, take)
}

/// As [`read_list`], for any section of a key.
pub(crate) fn read_section<C: ArkBridge>(
    section: Section<'_, impl Read>,
    checks: impl Into<Required>,
    mut take: impl FnMut(usize, &[C::Point]) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    change_section::<C, _>(section, checks, |first, points| take(first, points))
}

/// As `read_section`, for work that changes the points, or fails in its own ways.
pub fn change_section<C: ArkBridge, X: From<LoadError>>(
    mut section: Section<'_, impl Read>,
    checks: impl Into<Required>,
    mut take: impl FnMut(usize, &mut [C::Point]) -> Result<(), X>,
) -> Result<(), X> {
    let required = checks.into();
    let count = section.left() as usize / <C::Point as Point>::BYTES;
    let chunk = chunk_len();
    for first in (0..count).step_by(chunk) {
        let points = read_chunk::<C>(&mut section, chunk.min(count - first), required);
        let mut points = points.map_err(|error| match error {
            PointError::File(error) => error.into(),
            PointError::Point { index, defect } => refusal(section.number(), first + index, defect),
        })?;
        take(first, &mut points)?;
    }
    Ok(())
}

/// Gives each point of a list with its place and its bytes, unless it is at infinity. This checks
/// no point, and keeps only a few in memory.
pub(crate) fn read_unchecked<C: ArkBridge>(
    section: Section<'_, impl Read>,
    mut take: impl FnMut(usize, &Affine<C::Field>, &[u8]),
) -> Result<(), LoadError> {
    let number = section.number();
    read_encoded::<C::Point>(section, |index, bytes| {
        let point = from_zkey(bytes, false).map_err(|defect| refusal(number, index, defect))?;
        take(index, &C::coordinates_from_ark(&point), bytes);
        Ok(())
    })
}

/// Appends the finite points of a list. Returns their places.
pub(crate) fn read_finite<C: ArkBridge>(
    section: Section<'_, impl Read>,
    points: &mut BasesBuilder<C>,
) -> Result<Vec<u32>, LoadError> {
    let mut indices = Vec::with_capacity(section.left() as usize / <C::Point as Point>::BYTES);
    read_unchecked::<C>(section, |index, point, _| {
        indices.push(index as u32);
        points.push(point);
    })?;
    Ok(indices)
}

/// The number of points of a list that are not at infinity.
pub(crate) fn count_finite<P: Point>(section: Section<'_, impl Read>) -> Result<usize, LoadError> {
    let mut count = 0;
    read_encoded::<P>(section, |_, _| {
        count += 1;
        Ok(())
    })?;
    Ok(count)
}

/// Gives the bytes of each point with its place, unless they are all zero.
fn read_encoded<P: Point>(
    mut section: Section<'_, impl Read>,
    mut take: impl FnMut(usize, &[u8]) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let count = section.left() as usize / P::BYTES;
    let mut buffer = vec![0; CACHED_LEN.min(count) * P::BYTES];
    for first in (0..count).step_by(CACHED_LEN) {
        let chunk = &mut buffer[..CACHED_LEN.min(count - first) * P::BYTES];
        section.fill(chunk)?;
        for (index, bytes) in (first..).zip(chunk.chunks_exact(P::BYTES)) {
            if bytes.iter().fold(0, |all, byte| all | byte) != 0 {
                take(index, bytes)?;
            }
        }
    }
    Ok(())
}

pub fn refusal(section: u32, index: usize, defect: &'static str) -> LoadError {
    LoadError::Point { point: format!("number {index} of section {section}"), defect }
}

/// The sum of a chunk of points times their scalars. It takes one scalar for each point.
pub fn msm<C: ArkBridge>(points: &[C::Point], scalars: impl Iterator<Item = Integer>) -> C::Point {
    let mut bases = BasesBuilder::<C>::new(points.len(), Instructions::Best);
    let mut used = Vec::new();
    for (point, scalar) in points.iter().zip(scalars).filter(|(point, _)| !point.is_zero()) {
        bases.push(&C::coordinates_from_ark(point));
        used.push(scalar);
    }
    if used.is_empty() {
        return AffineRepr::zero();
    }
    let is_short = used.iter().all(|[_, second, high @ ..]| *high == [0; 2] && second >> 62 == 0);
    let bases = if is_short { bases.finish_for_short_scalars() } else { bases.finish() };
    C::to_ark(&bases.snapshot().msm(&used))
}

/// As [`msm`], for points of the curve whose subgroup is not known. The error is the place of the
/// first point outside of it.
pub fn checked_msm<C: ArkBridge>(
    points: &[C::Point],
    factors: &mut ShortStream,
) -> Result<C::Point, usize> {
    let factors: Vec<_> = factors.take(points.len()).collect();
    let total = if points.len() >= CHECKED_TOGETHER_MIN && are_checked_by_windows::<C>() {
        let mut chunk = C::backend(Instructions::Best).chunked_msm(points.len());
        points.iter().for_each(|point| chunk.push(&C::coordinates_from_ark(point)));
        let sums = chunk.msm(&Factors::new(factors));
        is_each_in_subgroup::<C>(&sums.windows).then(|| C::coordinates_to_ark(&sums.total))
    } else {
        are_in_subgroup::<C>(points).then(|| msm::<C>(points, factors.into_iter()))
    };
    total.ok_or_else(|| first_outside::<C>(points).unwrap_or_default())
}

/// `first · ratio^i` for all i from 0 on.
pub fn geometric<F: Field>(first: F, ratio: F) -> impl Iterator<Item = F> {
    successors(Some(first), move |value| Some(*value * ratio))
}

/// Random factors of 126 bits, which a seed repeats. An MSM needs half the additions for them.
#[derive(Clone, Copy)]
pub struct ShortFactors([u8; 32]);

impl ShortFactors {
    pub fn random() -> Self {
        let mut seed = [0; 32];
        UnwrapErr(SysRng).fill_bytes(&mut seed);
        Self(seed)
    }

    pub fn iter(self) -> ShortStream {
        ShortStream(ChaCha20Rng::from_seed(self.0))
    }
}

/// The factors of [`ShortFactors`]. There is no last one.
pub struct ShortStream(ChaCha20Rng);

impl Iterator for ShortStream {
    type Item = Integer;

    fn next(&mut self) -> Option<Integer> {
        Some([self.0.next_u64(), self.0.next_u64() >> (u128::BITS - RANDOM_BITS), 0, 0])
    }
}

//! Reads lists of points piece by piece, and sums their multiples.

use std::io::{Read, Seek};
use std::iter::successors;

use ark_ec::AffineRepr;
use ark_ff::Field;
use rayon::prelude::*;
use zkpnet_circom::{FormatError, Part, Section, Zkey};

use super::engine::Bridge;
use super::points::{OUTSIDE_SUBGROUP, Point, are_in_subgroup, from_zkey};
use super::{LoadError, PointChecks};
use crate::arith::curve::Affine;
use crate::msm::{Collector, Instructions, Integer};
use crate::progress::KeygenProgress;
use crate::prover::Stop;

/// Points that one task checks.
const TASK_LEN: usize = 1 << 13;

/// Points whose bytes stay in the second-level cache between reading and decoding.
const CACHED_LEN: usize = 1 << 10;

/// Points that are in memory at once: a task for each thread.
pub(super) fn piece_len() -> usize {
    TASK_LEN * rayon::current_num_threads().clamp(2, 8)
}

/// Lets another thread watch and cancel a check.
#[derive(Clone, Copy)]
pub(super) struct Watch<'a> {
    pub(super) progress: &'a KeygenProgress,
    pub(super) stop: &'a Stop,
}

impl Watch<'_> {
    pub(super) fn check(self) -> Result<(), LoadError> {
        if self.stop.is_stopped() { Err(LoadError::Stopped) } else { Ok(()) }
    }

    /// Counts points as done.
    pub(super) fn advance(self, points: usize) -> Result<(), LoadError> {
        self.progress.advance(points);
        self.check()
    }
}

/// Why a list of points is refused.
pub(super) enum PointError {
    File(FormatError),
    Point { place: usize, defect: &'static str },
}

/// Reads the next `count` points of a section. The place in an error counts from the first of them.
pub(super) fn read_piece<C: Bridge>(
    section: &mut Section<'_, impl Read>,
    count: usize,
    checks: PointChecks,
) -> Result<Vec<C::Point>, PointError> {
    let (full, size) = (checks == PointChecks::Full, <C::Point as Point>::BYTES);
    let is_in_subgroup: fn(&C::Point) -> bool = |point| C::is_in_subgroup(&C::own(point));
    let mut bytes = vec![0; count * size];
    section.fill(&mut bytes).map_err(PointError::File)?;
    let mut points = vec![<C::Point as AffineRepr>::zero(); count];
    let tasks = points.par_chunks_mut(TASK_LEN).zip(bytes.par_chunks(TASK_LEN * size));
    let defect = tasks.enumerate().find_map_first(|(task, (points, bytes))| {
        let mut found = None;
        for (place, bytes) in bytes.chunks(size).enumerate() {
            match from_zkey(bytes, full) {
                Ok(point) => points[place] = point,
                Err(defect) => {
                    found = Some((place, defect));
                    break;
                }
            }
        }
        let valid = &points[..found.map_or(points.len(), |(place, _)| place)];
        if full && !are_in_subgroup(valid, is_in_subgroup) {
            let place = valid.iter().position(|point| !is_in_subgroup(point));
            found = place.map(|place| (place, OUTSIDE_SUBGROUP)).or(found);
        }
        found.map(|(place, defect)| PointError::Point { place: task * TASK_LEN + place, defect })
    });
    defect.map_or(Ok(points), Err)
}

/// Reads a list of a key. `take` gets each piece, and the place of its first point.
pub(super) fn read_list<C: Bridge>(
    file: &mut Zkey<impl Read + Seek>,
    part: Part,
    checks: PointChecks,
    take: impl FnMut(usize, &[C::Point]) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    read_section::<C>(file.part(part)?, checks, take)
}

/// As [`read_list`], for any section of a key.
pub(super) fn read_section<C: Bridge>(
    mut section: Section<'_, impl Read>,
    checks: PointChecks,
    mut take: impl FnMut(usize, &[C::Point]) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let (count, piece) = (section.left() as usize / <C::Point as Point>::BYTES, piece_len());
    for first in (0..count).step_by(piece) {
        let points = read_piece::<C>(&mut section, piece.min(count - first), checks);
        let points = points.map_err(|error| match error {
            PointError::File(error) => error.into(),
            PointError::Point { place, defect } => refusal(section.number(), first + place, defect),
        })?;
        take(first, &points)?;
    }
    Ok(())
}

/// Gives each point of a list with its place, unless it is at infinity. This checks no point, and
/// keeps only a few in memory.
pub(super) fn read_unchecked<C: Bridge>(
    section: Section<'_, impl Read>,
    mut take: impl FnMut(usize, &Affine<C::Field>),
) -> Result<(), LoadError> {
    let number = section.number();
    read_encoded::<C::Point>(section, |place, bytes| {
        let point = from_zkey(bytes, false).map_err(|defect| refusal(number, place, defect))?;
        take(place, &C::from_ark(&point));
        Ok(())
    })
}

/// Appends the finite points of a list. Returns their places, counted from `first`.
pub(super) fn read_finite<C: Bridge>(
    section: Section<'_, impl Read>,
    first: usize,
    points: &mut Collector<C>,
) -> Result<Vec<u32>, LoadError> {
    let mut places = Vec::with_capacity(section.left() as usize / <C::Point as Point>::BYTES);
    read_unchecked::<C>(section, |place, point| {
        places.push((first + place) as u32);
        points.push(point);
    })?;
    Ok(places)
}

/// The number of points of a list that are not at infinity.
pub(super) fn count_finite<P: Point>(section: Section<'_, impl Read>) -> Result<usize, LoadError> {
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
        let piece = &mut buffer[..CACHED_LEN.min(count - first) * P::BYTES];
        section.fill(piece)?;
        for (place, bytes) in (first..).zip(piece.chunks_exact(P::BYTES)) {
            if bytes.iter().fold(0, |all, byte| all | byte) != 0 {
                take(place, bytes)?;
            }
        }
    }
    Ok(())
}

fn refusal(section: u32, place: usize, defect: &'static str) -> LoadError {
    LoadError::Point { point: format!("number {place} of section {section}"), defect }
}

/// The sum of a piece of points times their scalars. It takes one scalar for each point.
pub(super) fn sum<C: Bridge>(
    points: &[C::Point],
    scalars: impl Iterator<Item = Integer>,
) -> C::Point {
    let finite = points.iter().zip(scalars).filter(|(point, _)| !point.is_zero());
    let (points, scalars): (Vec<C::Point>, Vec<Integer>) =
        finite.map(|(point, scalar)| (*point, scalar)).unzip();
    if points.is_empty() {
        return AffineRepr::zero();
    }
    C::to_ark(&C::bases(&points, Instructions::Best).of_now().multiply(&scalars))
}

/// `first · ratio^i` for all i from 0 on.
pub(super) fn geometric<F: Field>(first: F, ratio: F) -> impl Iterator<Item = F> {
    successors(Some(first), move |value| Some(*value * ratio))
}

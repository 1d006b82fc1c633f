//! Checks that the lists of a key follow from the constraints, the powers of tau and delta.
//!
//! The constraints are read in the order of their rows, and the Lagrange polynomials beside them.
//! The circuit hash needs a point for each wire, in the order of the wires. These points are
//! computed for one window of wires at a time, and each window reads the constraints again.

use std::ops::Range;

use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{AdditiveGroup, Field, PrimeField, UniformRand};
use rand_core::OsRng;
use rayon::prelude::*;
use zkpnet_circom::{Part, Powers as List, ZkeyHeader};

use super::check::KeyFile;
use super::circuit_hash::CircuitHash;
use super::engine::{Engine, FixedPoints, integer, same_ratio};
use super::lists::{Watch, geometric, piece_len, read_list, sum};
use super::points::Element;
use super::powers::{Powers, PowersFile, on_odd_roots, points};
use super::terms::{Entry, Source, Weights};
use super::{PointChecks, SetupError};

/// The wires of a window: 48 MiB on BN254, and 72 MiB on BLS12-381. In tests, small circuits have
/// several windows and batches.
const WINDOW_MIN: usize = if cfg!(test) { 3 } else { 1 << 19 };
/// Larger circuits get larger windows, so that the work stays proportional to the files.
const WINDOWS_MAX: usize = 16;
/// The most rows and the most entries of a batch.
const BATCH_ROWS: usize = if cfg!(test) { 4 } else { 1 << 14 };
const BATCH_ENTRIES: usize = 4 * BATCH_ROWS;

/// The points that [`check`] counts as progress.
pub(super) const fn points_to_check(key: &ZkeyHeader) -> usize {
    4 * key.wires as usize - key.public_signals as usize - 1 + key.domain as usize
}

/// Checks the powers, and the lists of a key whose points are valid. B2 has been compared with B1
/// before. Returns the hash of the key before the first contribution.
pub(super) fn check<E: Engine>(
    source: &mut Source<'_>,
    file: &mut KeyFile<'_>,
    ptau: &mut PowersFile<'_>,
    (fixed, powers): (&FixedPoints<E>, &Powers<E>),
    watch: Watch<'_>,
) -> Result<[u8; 64], SetupError> {
    let differs = |list| Err(SetupError::OtherConstraints { list });
    let (header, x) = (file.header().clone(), E::ScalarField::rand(&mut OsRng));
    let factors = || geometric(E::ScalarField::ONE, x);
    let quotient = powers.check(ptau, x, watch)?;
    let columns = column_sums::<E>(source, ptau, &header, x, watch)?;
    for ((part, list), expected) in [(Part::A, "A"), (Part::B1, "B1")].into_iter().zip(columns) {
        if list_sum::<E>(file, part, factors(), watch)? != expected {
            return differs(list);
        }
    }
    let mut hash = CircuitHash::begin(&header, &fixed.ic, ptau, powers, watch)?;
    let (mut l, mut of_l, mut ic) = (E::G1::ZERO, factors().map(integer), &fixed.ic[..]);
    wire_points::<E>(source, ptau, &header, watch, |points| {
        let (public, private) = points.split_at(ic.len().min(points.len()));
        if ic.split_off(..public.len()) != Some(public) {
            return Err(SetupError::OtherConstraints { list: "IC" });
        }
        hash.add(private);
        l += sum::<E::First>(private, &mut of_l);
        Ok(watch.advance(points.len())?)
    })?;
    // Before the first contribution, delta was 1.
    let was = |in_key: E::G1, before: E::G1| {
        let in_g2 = [E::G2Affine::generator(), fixed.delta2];
        same_ratio::<E>([in_key.into_affine(), before.into_affine()], in_g2)
    };
    if !was(list_sum::<E>(file, Part::L, factors(), watch)?, l) {
        return differs("L");
    }
    // Proofs use list H only for multiples of X^n − 1, so only these are compared.
    let values = on_odd_roots(x, header.domain as usize);
    if !was(list_sum::<E>(file, Part::H, values, watch)?, quotient) {
        return differs("H");
    }
    Ok(hash.finish::<E>(file, watch)?)
}

/// The sum of the points of a list times the factors.
fn list_sum<E: Engine>(
    file: &mut KeyFile<'_>,
    part: Part,
    factors: impl Iterator<Item = E::ScalarField>,
    watch: Watch<'_>,
) -> Result<E::G1, SetupError> {
    let (mut total, mut factors) = (E::G1::ZERO, factors.map(integer));
    read_list::<E::First>(file, part, PointChecks::AlreadyDone, |_, points| {
        total += sum::<E::First>(points, &mut factors);
        watch.advance(points.len())
    })?;
    Ok(total)
}

/// Gives the entries of these wires in batches, each with the range of its rows.
fn batches<F: Element>(
    source: &mut Source<'_>,
    wires: Range<usize>,
    watch: Watch<'_>,
    mut take: impl FnMut(Range<usize>, &[Entry<F>]) -> Result<(), SetupError>,
) -> Result<(), SetupError> {
    let mut flush = |batch: &mut Vec<Entry<F>>| {
        let rows = batch.first().zip(batch.last()).map(|(first, last)| first.row..last.row + 1);
        let taken = rows.map_or(Ok(()), |rows| take(rows, batch));
        batch.clear();
        taken
    };
    let mut batch: Vec<Entry<F>> = Vec::new();
    let each = |entry: Entry<F>| -> Result<(), SetupError> {
        let is_far = batch.first().is_some_and(|first| entry.row >= first.row + BATCH_ROWS);
        if is_far || batch.len() == BATCH_ENTRIES {
            flush(&mut batch)?;
        }
        batch.push(entry);
        Ok(())
    };
    source.entries(|wire| wires.contains(&wire), watch, each)?;
    flush(&mut batch)
}

/// The Lagrange polynomials of these rows. Those on smaller domains come before.
fn lagrange<E: Engine>(
    ptau: &mut PowersFile<'_>,
    list: List,
    key: &ZkeyHeader,
    rows: &Range<usize>,
) -> Result<Vec<E::G1Affine>, SetupError> {
    let first = key.domain as usize - 1;
    points::<E::First>(ptau, list, first + rows.start..first + rows.end, PointChecks::AlreadyDone)
}

/// For A and B, the sum of each wire's column at tau, times the power of `x` for that wire.
fn column_sums<E: Engine>(
    source: &mut Source<'_>,
    ptau: &mut PowersFile<'_>,
    key: &ZkeyHeader,
    x: E::ScalarField,
    watch: Watch<'_>,
) -> Result<[E::G1; 2], SetupError> {
    let (weights, mut totals) = (Weights::new(x, key.wires as usize), [E::G1::ZERO; 2]);
    batches::<E::ScalarField>(source, 0..key.wires as usize, watch, |rows, entries| {
        let points = lagrange::<E>(ptau, List::Lagrange, key, &rows)?;
        for (matrix, total) in totals.iter_mut().enumerate() {
            let mut values = vec![E::ScalarField::ZERO; rows.len()];
            for entry in entries.iter().filter(|entry| entry.matrix == matrix) {
                values[entry.row - rows.start] += entry.value * weights.of(entry.wire);
            }
            *total += sum::<E::First>(&points, values.into_iter().map(integer));
        }
        Ok(())
    })?;
    Ok(totals)
}

/// Gives, piece by piece, the point that each wire has in the lists IC and L while delta is 1. It
/// is the sum of the wire's columns of A, B and C at tau, times beta, alpha and 1.
fn wire_points<E: Engine>(
    source: &mut Source<'_>,
    ptau: &mut PowersFile<'_>,
    key: &ZkeyHeader,
    watch: Watch<'_>,
    mut take: impl FnMut(&[E::G1Affine]) -> Result<(), SetupError>,
) -> Result<(), SetupError> {
    let wires = key.wires as usize;
    let (window, count) =
        (wires.div_ceil(WINDOWS_MAX).max(WINDOW_MIN), 2 * rayon::current_num_threads());
    for first in (0..wires).step_by(window) {
        let len = window.min(wires - first);
        // The wires of a task are spread, because the first are used most.
        let mut tasks: Vec<_> =
            (0..count).map(|_| vec![E::G1::ZERO; len.div_ceil(count)]).collect();
        batches::<E::ScalarField>(source, first..first + len, watch, |rows, entries| {
            let mut read = |list| lagrange::<E>(ptau, list, key, &rows);
            let lists =
                [read(List::LagrangeBeta)?, read(List::LagrangeAlpha)?, read(List::Lagrange)?];
            tasks.par_iter_mut().enumerate().with_max_len(1).for_each(|(task, sums)| {
                for entry in entries.iter().filter(|entry| (entry.wire - first) % count == task) {
                    let point = &lists[entry.matrix][entry.row - rows.start];
                    add_multiple(&mut sums[(entry.wire - first) / count], point, entry.value);
                }
            });
            Ok(())
        })?;
        for begin in (0..len).step_by(piece_len()) {
            let places = begin..len.min(begin + piece_len());
            let sums: Vec<E::G1> =
                places.map(|place| tasks[place % count][place / count]).collect();
            take(&E::G1::normalize_batch(&sums))?;
        }
    }
    Ok(())
}

/// Adds a multiple of the point. Most factors are small, or small and negative.
fn add_multiple<G: CurveGroup>(sum: &mut G, point: &G::Affine, factor: G::ScalarField) {
    if factor == G::ScalarField::ONE {
        *sum += *point;
    } else if factor == G::ScalarField::NEG_ONE {
        *sum -= *point;
    } else {
        let (integer, negated) = (factor.into_bigint(), (-factor).into_bigint());
        if integer < negated {
            *sum += point.mul_bigint(integer);
        } else {
            *sum -= point.mul_bigint(negated);
        }
    }
}

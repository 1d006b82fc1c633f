//! Prepares powers of tau for the second phase. The Lagrange polynomials on a domain of n elements
//! are the inverse NTT of the first n powers.
//!
//! The NTT works in place in the new file, so its memory does not depend on n. It has split radix,
//! so a third of its factors are a square root of −1. These cost next to nothing in G2, and half as
//! much as others in G1 of BLS12-381. The factor 1/n is part of a few others.

use std::io::{self, SeekFrom};
use std::marker::PhantomData;
use std::ops::Range;

use ark_ec::AffineRepr;
use ark_ff::Field;
use zkpnet_algebra::ntt::bit_reverse;
use zkpnet_circom::{PowersList as List, PtauWriter};
use zkpnet_groth16_core::LoadError;
use zkpnet_groth16_core::batched::{Batched, WEIGHT_IN_G2, weight};
use zkpnet_groth16_core::curves::{ArkBridge, Engine, integer};
use zkpnet_groth16_core::lists::{Required, chunk_len, decode};
use zkpnet_groth16_core::points::{Point, to_zkey};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::r1cs::terms::Weights;

use super::challenge::check_power;
use crate::ptau::{PowersFile, ScalarOf, for_chunks, root_of_unity};
use crate::{Output, StepError};

/// The permutation after the NTT moves squares of 2^this by 2^this points. In tests, small files
/// have several.
const TILE_BITS: u32 = if cfg!(test) { 1 } else { 7 };

pub(crate) fn prepare<E: Engine>(
    old: &mut PowersFile<'_>,
    new: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    old.check_lengths(&List::CONTRIBUTED).map_err(StepError::powers_file)?;
    let power = old.power();
    check_power::<E>(power)?;
    let record = old.record_with(None).map_err(StepError::powers_file)?;
    let butterflies = |(list, _): (List, List)| {
        let all: usize = logs(list, power).map(|log| ((log as usize) << log) / 2).sum();
        all * if list.is_in_g2() { WEIGHT_IN_G2 } else { 1 }
    };
    watch.progress.expect(List::PREPARED.into_iter().map(butterflies).sum());
    let mut writer = PtauWriter::new(new, E::CURVE, [power, old.ceremony_power()], true)?;
    for list in List::CONTRIBUTED {
        let copy = if list.is_in_g2() { copy::<E::Group2> } else { copy::<E::Group1> };
        writer.list(list, |file| {
            copy(old, list, list.points(power), Required::InSubgroup, *file, watch)
        })?;
    }
    writer.record(&record)?;
    for (list, prepared) in List::PREPARED {
        let append = if list.is_in_g2() { append::<E::Group2> } else { append::<E::Group1> };
        let each = |file: &mut &mut dyn Output| {
            logs(list, power).try_for_each(|log| append(old, list, log, *file, watch))
        };
        writer.list(prepared, each)?;
    }
    Ok(writer.file().flush()?)
}

/// The logarithms of the domains that a list of powers is prepared for.
const fn logs(list: List, power: u32) -> Range<u32> {
    0..list.points(power).next_power_of_two().ilog2() + 1
}

/// Appends the first `len` points of a list.
pub(super) fn copy<C: ArkBridge>(
    old: &mut PowersFile<'_>,
    list: List,
    len: usize,
    checks: Required,
    file: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    for_chunks::<C, _>(old, list, 0..len, checks, |_, points| {
        file.write_all(&to_zkey(points))?;
        Ok(watch.check()?)
    })
}

/// Appends the Lagrange polynomials on the domain of 2^log elements.
fn append<C: ArkBridge>(
    old: &mut PowersFile<'_>,
    list: List,
    log: u32,
    file: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    let n = 1 << log;
    let start = file.stream_position()?;
    let len = list.points(old.power()).min(n);
    copy::<C>(old, list, len, Required::Anywhere, file, watch)?;
    // The largest domain needs one more power than there is. Honest proofs do not use it.
    file.write_all(&to_zkey(&vec![C::Point::zero(); n - len]))?;
    let end = file.stream_position()?;
    Stored::<C>::new(file, start).inverse_ntt(log, watch)?;
    file.seek(SeekFrom::Start(end))?;
    Ok(())
}

/// An inverse NTT whose results are in the order of the reversed bits.
struct PointIntt<'a, C: ArkBridge> {
    n: usize,
    /// The powers of 1/ω.
    twiddles: Weights<ScalarOf<C>>,
    /// 1/n.
    factor: ScalarOf<C>,
    batched: Batched<'a, C>,
    watch: Watch<'a>,
}

impl<'a, C: ArkBridge> PointIntt<'a, C> {
    fn new(log: u32, watch: Watch<'a>) -> Option<Self> {
        let n = 1 << log;
        let twiddles = Weights::new(root_of_unity::<ScalarOf<C>>(log).inverse()?, n);
        let factor = ScalarOf::<C>::from(n as u64).inverse()?;
        Some(Self { n, twiddles, factor, batched: Batched::new(watch), watch })
    }

    fn run(&self, stored: &mut Stored<'_, C>) -> Result<(), StepError> {
        // The pairs of a layer that are in memory at once.
        let chunk = if cfg!(test) { 4 } else { chunk_len().next_power_of_two() };
        let halves = (0..self.n.ilog2()).rev().map(|log| 1 << log);
        for half in halves.clone().filter(|half| *half > chunk) {
            for pair in (0..self.n / 2).step_by(chunk) {
                let x = pair + pair / half * half;
                let y = pair + pair / half * half + half;
                let mut xs = stored.read(x, chunk)?;
                let mut ys = stored.read(y, chunk)?;
                self.butterflies(half, pair, &mut xs, &mut ys)?;
                stored.write(x, &xs)?;
                stored.write(y, &ys)?;
                self.watch.advance(weight::<C>() * chunk)?;
            }
        }
        for first in (0..self.n).step_by(2 * chunk) {
            let mut points = stored.read(first, self.n.min(2 * chunk))?;
            for half in halves.clone().filter(|half| *half <= chunk) {
                let work =
                    |pair, xs: &mut _, ys: &mut _| self.butterflies(half, first / 2 + pair, xs, ys);
                self.batched.layer(&mut points, half, work)?;
            }
            stored.write(first, &points)?;
        }
        Ok(())
    }

    /// The butterflies from number `first` on, in the layer whose pairs are `half` apart.
    fn butterflies(
        &self,
        half: usize,
        first: usize,
        xs: &mut [C::Point],
        ys: &mut [C::Point],
    ) -> Result<(), LoadError> {
        self.batched.butterflies(xs, ys);
        let factors = (first..).flat_map(|pair| self.factors(half, pair));
        let both = xs.iter_mut().zip(ys).flat_map(|(x, y)| [x, y]);
        let (indices, factors): (Vec<_>, Vec<_>) =
            both.zip(factors).filter(|(_, factor)| *factor != Factor::default()).unzip();
        let mut points: Vec<_> = indices.iter().map(|index| **index).collect();
        let twiddles = &self.twiddles;
        let of_n = self.factor;
        self.batched.scale(&mut points, &|i| {
            let twiddle = twiddles.get(factors[i].exponent);
            integer(if factors[i].divides { twiddle * of_n } else { twiddle })
        })?;
        indices.into_iter().zip(points).for_each(|(index, point)| *index = point);
        Ok(())
    }

    /// What the sum and the difference of a pair are multiplied by.
    ///
    /// A node whose number ends with an even count of ones is a plain NTT. Its differences would
    /// get the powers of a root t. It applies only the fourth root of unity among them. The child
    /// that takes these differences applies the rest: t^j to its sums, and t^3j to its differences.
    ///
    /// Every value passes node 1 of one layer, except for the two of the last layer's node 0.
    fn factors(&self, half: usize, pair: usize) -> [Factor; 2] {
        let node = pair / half;
        let j = pair % half;
        let exponents = match node.trailing_ones() % 2 {
            0 => [0, if 2 * j < half { 0 } else { self.n / 4 }],
            _ => [j, 3 * j].map(|power| power * (self.n / 4 / half)),
        };
        let divides = node == 1 || node == 0 && half == 1;
        exponents.map(|exponent| Factor { exponent, divides })
    }
}

/// A power of 1/ω. The default is 1.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Factor {
    exponent: usize,
    /// Whether it is divided by n.
    divides: bool,
}

/// Points in a file that a step writes.
pub(crate) struct Stored<'a, C> {
    file: &'a mut dyn Output,
    start: u64,
    group: PhantomData<C>,
}

impl<'a, C: ArkBridge> Stored<'a, C> {
    pub(crate) const fn new(file: &'a mut dyn Output, start: u64) -> Self {
        Self { file, start, group: PhantomData }
    }

    /// Replaces the first 2^log points by their inverse NTT.
    pub(crate) fn inverse_ntt(&mut self, log: u32, watch: Watch<'_>) -> Result<(), StepError> {
        PointIntt::new(log, watch).ok_or(LoadError::TooLarge)?.run(self)?;
        self.reverse_bits(log, watch)
    }

    fn seek(&mut self, index: usize) -> io::Result<u64> {
        self.file.seek(SeekFrom::Start(self.start + (index * C::Point::BYTES) as u64))
    }

    pub(crate) fn read(&mut self, first: usize, len: usize) -> io::Result<Vec<C::Point>> {
        let mut bytes = vec![0; len * C::Point::BYTES];
        self.seek(first)?;
        self.file.read_exact(&mut bytes)?;
        // These points wait on the disk for minutes to days, and all others come to depend on them.
        decode::<C>(&bytes, Required::OnCurve)
            .map_err(|_| io::Error::other("it was changed meanwhile"))
    }

    pub(crate) fn write(&mut self, first: usize, points: &[C::Point]) -> io::Result<()> {
        self.seek(first)?;
        self.file.write_all(&to_zkey(points))
    }

    /// Moves each of 2^log points to the place with the reversed bits. A tile has the places with
    /// the same middle bits.
    fn reverse_bits(&mut self, log: u32, watch: Watch<'_>) -> Result<(), StepError> {
        let bits = TILE_BITS.min(log / 2);
        let runs = |tile: usize| (0..1 << bits).map(move |run| run << (log - bits) | tile << bits);
        for tile in 0..1 << (log - 2 * bits) {
            let other = bit_reverse(tile, log - 2 * bits);
            if other < tile {
                continue;
            }
            let mut read = |tile| runs(tile).map(|first| self.read(first, 1 << bits)).collect();
            let both: [io::Result<Vec<_>>; 2] = [read(tile), read(other)];
            for (points, to) in both.into_iter().zip([other, tile]) {
                let points = points?.concat();
                let moved: Vec<_> =
                    (0..points.len()).map(|i| points[bit_reverse(i, 2 * bits)]).collect();
                for (first, run) in runs(to).zip(moved.chunks(1 << bits)) {
                    self.write(first, run)?;
                }
            }
            watch.check()?;
        }
        Ok(())
    }
}

//! Multiplies one batch of points: it makes their tables, and then follows the digits.

use std::array::from_fn;

use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;

use super::digits::{self, DIGITS_MAX, Digit, ENTRIES};
use super::ladder::{Apply, Fetch, LANES, Lanewise, Operation, Points, Slot, Source};
use crate::curve::Affine;
use crate::field::{BaseField, Components, Powers};
use crate::msm::scale::Split;
use crate::simd::Simd;
use crate::simd::packed::Packed;

/// The instructions that multiply by secrets. The trait hides their type, as `Backend` does.
pub trait Kernel<C: Split>: Sync {
    /// The most points of a batch.
    fn batch(&self) -> usize;

    /// The products of finite points. `None` if the formulas have met equal or opposite points.
    fn products(
        &self,
        points: &[Affine<C::Field>],
        scalars: &Powers,
    ) -> Option<Vec<Affine<C::Field>>>;
}

/// Coordinates have `K` components, and `SLOTS` groups of lanes share their inversions.
pub(in crate::msm) struct Lanes<S, const K: usize, const SLOTS: usize>(pub(in crate::msm) S);

impl<C, S: Lanewise, const K: usize, const SLOTS: usize> Kernel<C> for Lanes<S, K, SLOTS>
where
    C: Split<Field: Components<K> + BaseField<Prime = <S::Element as Packed>::Field>>,
{
    fn batch(&self) -> usize {
        SLOTS * LANES
    }

    fn products(
        &self,
        points: &[Affine<C::Field>],
        scalars: &Powers,
    ) -> Option<Vec<Affine<C::Field>>> {
        let simd = self.0;
        let groups = points.len().div_ceil(LANES);
        let mut slots = [Slot::<S, K>::BLANK; SLOTS];
        let rng = ChaCha20Rng::try_from_rng(&mut getrandom::SysRng).ok()?;
        let mut batch = Batch { simd, slots: &mut slots[..groups], rng };
        let images = |map: fn(&Affine<C::Field>) -> Affine<C::Field>| packed(simd, points, map);
        let originals = images(|point| *point);
        let [lower, upper] = if C::HAS_PSI {
            let lower = batch.sums_and_differences(&images(C::rotated), &originals)?;
            let rotated = images(|point| C::rotated(&C::psi(point)));
            [lower, batch.sums_and_differences(&rotated, &images(C::psi))?]
        } else {
            [
                batch.triples_and_originals(&originals)?,
                batch.triples_and_originals(&images(C::rotated))?,
            ]
        };
        let tables = batch.tables(&lower, &upper)?;

        let mut digits = [[[Digit::default(); LANES]; DIGITS_MAX]; SLOTS];
        let mut scalars = *scalars;
        for number in 0..groups * LANES {
            let steps = digits[number / LANES].iter_mut();
            for (step, digit) in steps.zip(digits::of_scalar::<C>(&scalars.take_first())) {
                step[number % LANES] = digit;
            }
        }
        let start = C::HAS_PSI.then_some(originals.as_slice());
        batch.follow(&tables, &digits, digits::count::<C>(), start)?;
        Some(
            batch
                .slots
                .iter()
                .flat_map(|slot| unpacked(simd, &slot.sum))
                .take(points.len())
                .collect(),
        )
    }
}

struct Batch<'a, S: Simd, const K: usize> {
    simd: S,
    slots: &'a mut [Slot<S, K>],
    rng: ChaCha20Rng,
}

/// One public point for each lane of each slot.
type List<S, const K: usize> = Vec<Points<S, K>>;
type Table<S, const K: usize> = [Points<S, K>; ENTRIES];

impl<S: Lanewise, const K: usize> Batch<'_, S, K> {
    /// `start` has the points if the sums begin as their doubles, and one doubling precedes each
    /// digit. Otherwise they begin with the first digit, and two doublings precede the others.
    fn follow(
        &mut self,
        tables: &[Table<S, K>],
        digits: &[[[Digit; LANES]; DIGITS_MAX]],
        count: usize,
        start: Option<&[Points<S, K>]>,
    ) -> Option<()> {
        let look_up = |batch: &mut Self, step: usize, is_first: bool| {
            let sources = tables.iter().zip(digits);
            batch.fetch(
                sources.map(|(table, digits)| Source::Table(table, &digits[step])),
                is_first,
            );
        };
        match start {
            Some(points) => self.double(points)?,
            None => look_up(self, 0, true),
        }
        for step in usize::from(start.is_none())..count - 1 {
            if start.is_none() {
                self.apply(Operation::Double)?;
            }
            look_up(self, step, false);
            self.apply(Operation::FirstHalf)?;
            self.apply(Operation::SecondHalf)?;
        }
        look_up(self, count - 1, false);
        self.apply(Operation::Add)
    }

    /// Makes Q3 ± Q2 ± Q1 ± Q0, from Q1 ± Q0 and Q3 ± Q2. An entry's set bits are its pluses.
    fn tables(
        &mut self,
        lower: &[List<S, K>; 2],
        upper: &[List<S, K>; 2],
    ) -> Option<Vec<Table<S, K>>> {
        let mut tables = vec![[Points::BLANK; ENTRIES]; self.slots.len()];
        for entry in 0..ENTRIES {
            let [has_q0, has_q1, has_q2] = [0, 1, 2].map(|bit| entry >> bit & 1 == 1);
            self.add(&upper[usize::from(!has_q2)], &lower[usize::from(has_q0 != has_q1)], !has_q1)?;
            tables.iter_mut().zip(&*self.slots).for_each(|(table, slot)| table[entry] = slot.sum);
        }
        Some(tables)
    }

    fn sums_and_differences(
        &mut self,
        first: &[Points<S, K>],
        second: &[Points<S, K>],
    ) -> Option<[List<S, K>; 2]> {
        let sums = self.add(first, second, false).map(|()| self.sums())?;
        self.add(first, second, true).map(|()| [sums, self.sums()])
    }

    /// The sums and differences of the doubles and the points.
    fn triples_and_originals(&mut self, points: &[Points<S, K>]) -> Option<[List<S, K>; 2]> {
        self.double(points)?;
        self.fetch(public(points, false), false);
        self.apply(Operation::Add).map(|()| [self.sums(), points.to_vec()])
    }

    fn double(&mut self, points: &[Points<S, K>]) -> Option<()> {
        self.fetch(public(points, false), true);
        self.apply(Operation::Double)
    }

    fn add(
        &mut self,
        first: &[Points<S, K>],
        second: &[Points<S, K>],
        is_negated: bool,
    ) -> Option<()> {
        self.fetch(public(first, false), true);
        self.fetch(public(second, is_negated), false);
        self.apply(Operation::Add)
    }

    /// Only public sums may be copied to the heap.
    fn sums(&self) -> List<S, K> {
        self.slots.iter().map(|slot| slot.sum).collect()
    }

    fn fetch<'a>(&mut self, sources: impl Iterator<Item = Source<'a, S, K>>, is_first: bool)
    where
        S: 'a,
    {
        for (slot, source) in self.slots.iter_mut().zip(sources) {
            self.simd.with_instructions(Fetch { simd: self.simd, slot, source, is_first });
        }
    }

    fn apply(&mut self, operation: Operation) -> Option<()> {
        let Self { simd, slots, rng } = self;
        simd.with_instructions(Apply { simd: *simd, operation, slots, rng })
    }
}

fn public<S: Simd, const K: usize>(
    list: &[Points<S, K>],
    is_negated: bool,
) -> impl Iterator<Item = Source<'_, S, K>> {
    list.iter().map(move |points| Source::Public { points, is_negated })
}

/// The images of the points. Unused lanes repeat the last one.
fn packed<S: Simd, const K: usize, F: Components<K, Prime = <S::Element as Packed>::Field>>(
    simd: S,
    points: &[Affine<F>],
    map: fn(&Affine<F>) -> Affine<F>,
) -> List<S, K> {
    let lanes = |coordinates: [F; LANES]| {
        from_fn(|k| {
            simd.gather(coordinates.map(|both| Packed::pack(both.components()[k])).each_ref())
        })
    };
    let group = |points: &[Affine<F>]| {
        let images: [_; LANES] = from_fn(|lane| map(&points[lane.min(points.len() - 1)]));
        Points { x: lanes(images.map(|image| image.x)), y: lanes(images.map(|image| image.y)) }
    };
    points.chunks(LANES).map(group).collect()
}

/// Finished products are public, so this need not take constant time.
fn unpacked<S: Simd, const K: usize, F: Components<K, Prime = <S::Element as Packed>::Field>>(
    simd: S,
    points: &Points<S, K>,
) -> [Affine<F>; LANES] {
    let [x, y] =
        [&points.x, &points.y].map(|both| both.each_ref().map(|lanes| simd.scattered(lanes)));
    #[cfg(test)]
    let [x, y] = crate::tests::taint::removed([x, y]);
    let coordinate = |elements: &[[S::Element; LANES]; K], lane: usize| {
        F::from_components(from_fn(|k| elements[k][lane].unpack()))
    };
    from_fn(|lane| Affine { x: coordinate(&x, lane), y: coordinate(&y, lane) })
}

//! The points of one MSM, and the wires whose values are their scalars.
//!
//! Wires that occur only together, as in `(a - b) · s`, have equal or opposite points. Such a point
//! is kept once, and its scalar is the signed sum of these wires. That saves additions, and the
//! points cannot collide in a bucket when the wires have the same value.

use std::io::Read;
use std::ops::Range;

use zkpnet_algebra::MemoryBound;
use zkpnet_algebra::curve::Affine;
use zkpnet_algebra::field::{BaseField, Integer, SimdPrimeField};
use zkpnet_algebra::msm::{
    Bases, BasesBuilder, MsmCurve, ScalarView, Snapshot, integer_from_bytes, integer_to_bytes,
};
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::Section;

use crate::LoadError;
use crate::curves::ArkBridge;
use crate::lists::read_unchecked;
use crate::points::Point;

/// The points for one MSM. Those of the wires come first.
#[expect(clippy::exhaustive_structs)]
pub struct Query<C: MsmCurve> {
    pub wires: Wires,
    pub bases: Bases<C>,
}

/// The wires of a query's points. Most wires do not occur in all matrices, and have no point in
/// some.
#[derive(Default)]
pub struct Wires {
    /// The wires of the first points.
    run: Range<usize>,
    /// The wires of the next points. Sums are numbered from the end of the witness on.
    listed: Vec<u32>,
    sums: u32,
    summands: Vec<Summand>,
}

/// A wire that is added to the scalar of a point, or subtracted from it.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_structs)]
pub struct Summand {
    pub sum: u32,
    pub wire: u32,
    pub is_negative: bool,
}

impl<C: MsmCurve> Query<C> {
    /// The MSM with the values of the query's wires, followed by `rest`. `F` is their field.
    pub(crate) fn msm<F: Scalar>(
        &self,
        bases: &Snapshot<'_, C>,
        values: &[[u8; 32]],
        rest: &[Integer],
        merges_equal_values: bool,
    ) -> C::Affine {
        let Wires { run, listed, .. } = &self.wires;
        let sums = &self.wires.sums::<F::Prime>(values);
        bases.msm_view(&ScalarView {
            values,
            sums,
            run: run.clone(),
            listed,
            rest,
            merges_equal_values,
        })
    }

    /// Upper bound of the memory that [`Self::msm`] takes.
    pub(crate) fn bound(&self, bases: &Snapshot<'_, C>) -> MemoryBound {
        bases.bound() + MemoryBound { whole: 32 * u64::from(self.wires.sums), each_thread: 0 }
    }

    /// Bytes without the tables, and bytes of the tables.
    pub(crate) fn bytes(&self) -> (u64, u64) {
        let Wires { listed, summands, .. } = &self.wires;
        let (points, tables) = self.bases.bytes();
        (points + (size_of_val(&listed[..]) + size_of_val(&summands[..])) as u64, tables)
    }
}

impl Wires {
    /// One point for each of these wires.
    pub fn new(run: Range<usize>, listed: Vec<u32>) -> Self {
        Self { run, listed, ..Self::default() }
    }

    /// Reads a list with the points of all wires from `first` on, into the empty `points`. This
    /// checks no point.
    pub(crate) fn read<C: ArkBridge>(
        section: Section<'_, impl Read>,
        first: usize,
        points: &mut BasesBuilder<C>,
    ) -> Result<Self, LoadError> {
        let count = section.left() as usize / <C::Point as Point>::BYTES;
        let mut wires = WiresBuilder::new(first..first + count);
        read_unchecked::<C>(section, |index, point, bytes| {
            wires.push(first + index, point, bytes, points);
        })?;
        Ok(wires.finish())
    }

    /// The number of the points that belong to wires.
    pub(crate) fn len(&self) -> usize {
        self.run.len() + self.listed.len()
    }

    /// The wire of a point. Sums are numbered from the end of the witness on.
    pub(crate) fn get(&self, point: usize) -> usize {
        let listed = point.checked_sub(self.run.len());
        listed.map_or(self.run.start + point, |index| self.listed[index] as usize)
    }

    /// The summands of all sums, in any order.
    pub(crate) fn summands(&self) -> &[Summand] {
        &self.summands
    }

    /// Adds a wire to the scalar of a point. `end` is the length of the witness.
    fn merge(&mut self, point: usize, wire: u32, is_negative: bool, end: u32) {
        let listed = &mut self.listed[point];
        if *listed < end {
            self.summands.push(Summand { sum: self.sums, wire: *listed, is_negative: false });
            *listed = end + self.sums;
            self.sums += 1;
        }
        self.summands.push(Summand { sum: *listed - end, wire, is_negative });
    }

    fn sums<F: SimdPrimeField>(&self, values: &[[u8; 32]]) -> Wiped<[u8; 32]> {
        // Integers are added and negated just as Montgomery forms are.
        let element = |bytes: &[u8; 32]| F::from_words(integer_from_bytes(bytes));
        let mut sums = Wiped::blanks([0; 32], self.sums as usize);
        for Summand { sum, wire, is_negative } in &self.summands {
            let sum = &mut sums[*sum as usize];
            let value = element(&values[*wire as usize]);
            let total = BaseField::add(&element(sum), &value.negated_if(*is_negative));
            *sum = integer_to_bytes(&total.words());
        }
        sums
    }
}

/// Takes the finite points of a list one by one.
pub(crate) struct WiresBuilder {
    wires: Wires,
    seen: Seen,
    end: u32,
}

impl WiresBuilder {
    /// The list's wires end where the witness does.
    pub(crate) fn new(list: Range<usize>) -> Self {
        let wires = Wires::new(0..0, Vec::with_capacity(list.len()));
        Self { wires, seen: Seen::new(list.len()), end: list.end as u32 }
    }

    /// `bytes` are those of the point in the key.
    #[inline]
    pub(crate) fn push<C: MsmCurve>(
        &mut self,
        wire: usize,
        point: &Affine<C::Field>,
        bytes: &[u8],
        points: &mut BasesBuilder<C>,
    ) {
        // The bytes begin with x, whose lowest bits are as good as random.
        let hash = u64::from_le_bytes(bytes.as_chunks().0[0]);
        match self.seen.get(hash).map(|number| (number, points.get(number))) {
            Some((number, earlier)) if earlier == *point || earlier == point.neg() => {
                self.wires.merge(number, wire as u32, earlier != *point, self.end);
            }
            _ => {
                self.seen.insert(hash, points.len());
                self.wires.listed.push(wire as u32);
                points.push(point);
            }
        }
    }

    pub(crate) fn finish(mut self) -> Wires {
        self.wires.summands.shrink_to_fit();
        self.wires
    }
}

/// The numbers of recent points, by a hash of x. It forgets old ones, so it fits into the
/// processor's cache, and no key can slow it down. The wires of one constraint are mostly close to
/// each other, and the adder copes with the pairs that this misses.
struct Seen(Vec<[(u32, u32); 4]>);

impl Seen {
    const SETS_MAX: usize = 1 << 12;

    fn new(points: usize) -> Self {
        Self(vec![Default::default(); points.next_power_of_two().min(Self::SETS_MAX)])
    }

    /// The set and the tag. No tag is that of an unused entry.
    fn index(&self, hash: u64) -> (usize, u32) {
        (hash as usize & (self.0.len() - 1), (hash >> 32) as u32 | 1)
    }

    #[inline]
    fn get(&self, hash: u64) -> Option<usize> {
        let (set, tag) = self.index(hash);
        self.0[set].iter().find(|entry| entry.0 == tag).map(|entry| entry.1 as usize)
    }

    #[inline]
    fn insert(&mut self, hash: u64, number: usize) {
        let (set, tag) = self.index(hash);
        let [a, b, c, _] = self.0[set];
        self.0[set] = [(tag, number as u32), a, b, c];
    }
}

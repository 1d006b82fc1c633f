//! Takes the points of an MSM one by one, so that a key is in memory only once.

use std::sync::RwLock;

use super::adder::Adder;
use super::pippenger::Tables;
use super::{Bases, MsmCurve, PackedBases};
use crate::Instructions;
use crate::curve::Affine;
use crate::prefetch::prefetch_at;

/// Points that become [`Bases`].
pub struct BasesBuilder<C: MsmCurve> {
    points: Box<dyn Points<C>>,
    len: usize,
}

/// Points in the form that one of the adders needs.
pub trait Points<C: MsmCurve> {
    fn push(&mut self, point: &Affine<C::Field>);
    fn get(&self, number: usize) -> Affine<C::Field>;
    fn resize(&mut self, len: usize);
    fn set(&mut self, numbers: [usize; 2], point: &Affine<C::Field>);
    fn finish(self: Box<Self>, wants_images: bool) -> Box<dyn PackedBases<C>>;
}

pub(super) fn empty<C: MsmCurve, A: Adder<C> + 'static>(
    adder: A,
    capacity: usize,
) -> Box<dyn Points<C>> {
    Box::new(Packed::<C, A>(adder, Vec::with_capacity(capacity)))
}

struct Packed<C: MsmCurve, A: Adder<C>>(A, Vec<A::Point>);

impl<C: MsmCurve, A: Adder<C> + 'static> Points<C> for Packed<C, A> {
    fn push(&mut self, point: &Affine<C::Field>) {
        self.1.push(A::pack_any(point));
    }

    fn get(&self, number: usize) -> Affine<C::Field> {
        A::unpack_any(&self.1[number])
    }

    fn resize(&mut self, len: usize) {
        self.1.resize(len, A::INFINITY);
    }

    fn set(&mut self, [number, later]: [usize; 2], point: &Affine<C::Field>) {
        prefetch_at(&self.1, later);
        self.1[number] = A::pack_any(point);
    }

    fn finish(self: Box<Self>, wants_images: bool) -> Box<dyn PackedBases<C>> {
        Box::new(Tables::plain(self.0, self.1, wants_images))
    }
}

impl<C: MsmCurve> BasesBuilder<C> {
    /// Reserves addresses for `len_max` points. The system backs only those that are used.
    pub fn new(len_max: usize, instructions: Instructions) -> Self {
        Self { points: C::empty_bases(len_max, instructions), len: 0 }
    }

    pub const fn len(&self) -> usize {
        self.len
    }

    pub fn push(&mut self, point: &Affine<C::Field>) {
        self.points.push(point);
        self.len += 1;
    }

    pub fn get(&self, number: usize) -> Affine<C::Field> {
        self.points.get(number)
    }

    /// Appends points at infinity, which [`Self::set`] can replace in any order.
    pub fn append_infinite(&mut self, count: usize) {
        self.len += count;
        self.points.resize(self.len);
    }

    /// `later` is a number that will be set soon, and whose place is fetched meanwhile.
    pub fn set(&mut self, [number, later]: [usize; 2], point: &Affine<C::Field>) {
        self.points.set([number, later], point);
    }

    /// # Panics
    /// If there are more than [`BASES_MAX`](super::BASES_MAX) points.
    pub fn finish(self) -> Bases<C> {
        self.bases(true)
    }

    /// As [`Self::finish`], without the images that only scalars of full length gain from.
    pub fn finish_for_short_scalars(self) -> Bases<C> {
        self.bases(false)
    }

    fn bases(self, wants_images: bool) -> Bases<C> {
        let plain = self.points.finish(wants_images);
        let tables = RwLock::new(None);
        Bases { plain, tables, len: self.len, had_long_scalars: false.into() }
    }
}

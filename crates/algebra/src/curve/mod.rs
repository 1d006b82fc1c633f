//! Points of both curves, in affine and in XYZZ coordinates.

pub mod bls12_381;
pub mod bn254;
mod chord;
pub mod pairing;

use zeroize::DefaultIsZeroes;

use crate::field::constant_time::bits_of;
use crate::field::{BaseField, Integer};

pub use self::chord::Chord;

/// An affine point. `(0, 0)` is on no curve and stands for the point at infinity, as in `blst`.
#[derive(Clone, Copy, PartialEq)]
pub struct Affine<F> {
    pub x: F,
    pub y: F,
}

impl<F: BaseField> Default for Affine<F> {
    fn default() -> Self {
        Self::INFINITY
    }
}

impl<F: BaseField> DefaultIsZeroes for Affine<F> {}

impl<F: BaseField> Affine<F> {
    pub const INFINITY: Self = Affine { x: F::ZERO, y: F::ZERO };

    pub fn is_infinity(&self) -> bool {
        self.x.is_zero() && self.y.is_zero()
    }

    pub fn neg(&self) -> Self {
        Affine { x: self.x, y: self.y.neg() }
    }

    /// Doubles and adds, which is slow.
    pub(crate) fn times(&self, scalar: &Integer) -> Self {
        let point = Xyzz::from_affine(self);
        let step =
            |sum: Xyzz<F>, is_set| if is_set { sum.double().add(&point) } else { sum.double() };
        bits_of(scalar).fold(Xyzz::INFINITY, step).to_affine()
    }
}

/// A sum of points, which takes no inversion. It stands for the point `(x / zz, y / zzz)`, where
/// `zz³ = zzz²`, and for infinity if `zz` is zero. The formulas are `add-2008-s` and `dbl-2008-s-1`
/// of the Explicit-Formulas Database for these coordinates.
#[derive(Clone, Copy)]
pub struct Xyzz<F> {
    x: F,
    y: F,
    zz: F,
    zzz: F,
}

impl<F: BaseField> Xyzz<F> {
    pub const INFINITY: Self = Xyzz { x: F::ZERO, y: F::ZERO, zz: F::ZERO, zzz: F::ZERO };

    pub const fn new([x, y, zz, zzz]: [F; 4]) -> Self {
        Xyzz { x, y, zz, zzz }
    }

    pub fn from_affine(point: &Affine<F>) -> Self {
        if point.is_infinity() {
            return Self::INFINITY;
        }
        Xyzz { x: point.x, y: point.y, zz: F::ONE, zzz: F::ONE }
    }

    /// Takes the point `(x / z², y / z³)`.
    pub(crate) fn from_jacobian([x, y, z]: [F; 3]) -> Self {
        let zz = z.square();
        Xyzz { x, y, zz, zzz: zz.mul(&z) }
    }

    pub(crate) fn to_jacobian(self) -> [F; 3] {
        [self.x.mul(&self.zz), self.y.mul(&self.zzz), self.zz]
    }

    pub(crate) fn negated_if(&self, wanted: bool) -> Self {
        Xyzz { y: self.y.negated_if(wanted), ..*self }
    }

    /// The image under a map that only multiplies each affine coordinate by a constant.
    pub(crate) fn scaled(&self, map: impl Fn(&Affine<F>) -> Affine<F>) -> Self {
        let Affine { x, y } = map(&Affine { x: self.x, y: self.y });
        Xyzz { x, y, ..*self }
    }

    pub fn double(&self) -> Self {
        let u = self.y.add(&self.y);
        let v = u.square();
        let w = u.mul(&v);
        let s = self.x.mul(&v);
        let square = self.x.square();
        let m = square.add(&square).add(&square);
        let x = m.square().sub(&s).sub(&s);
        let y = m.mul(&s.sub(&x)).sub(&w.mul(&self.y));
        Xyzz { x, y, zz: v.mul(&self.zz), zzz: w.mul(&self.zzz) }
    }

    pub fn add(&self, other: &Self) -> Self {
        if self.zz.is_zero() {
            return *other;
        }
        if other.zz.is_zero() {
            return *self;
        }
        let u1 = self.x.mul(&other.zz);
        let u2 = other.x.mul(&self.zz);
        let s1 = self.y.mul(&other.zzz);
        let s2 = other.y.mul(&self.zzz);
        let p = u2.sub(&u1);
        let r = s2.sub(&s1);
        if p.is_zero() {
            return if r.is_zero() { self.double() } else { Self::INFINITY };
        }
        let pp = p.square();
        let ppp = p.mul(&pp);
        let q = u1.mul(&pp);
        let x = r.square().sub(&ppp).sub(&q).sub(&q);
        let y = r.mul(&q.sub(&x)).sub(&s1.mul(&ppp));
        let zz = self.zz.mul(&other.zz).mul(&pp);
        Xyzz { x, y, zz, zzz: self.zzz.mul(&other.zzz).mul(&ppp) }
    }

    pub fn to_affine(self) -> Affine<F> {
        if self.zz.is_zero() {
            return Affine::INFINITY;
        }
        self.divided(self.zzz.invert())
    }

    /// Converts finite points with one inversion.
    pub(crate) fn all_to_affine(points: &[Self]) -> Vec<Affine<F>> {
        let mut affine = vec![Affine::INFINITY; points.len()];
        let mut product = F::ONE;
        for (out, point) in affine.iter_mut().zip(points) {
            (out.x, product) = (product, product.mul(&point.zzz));
        }
        let mut inverse = product.invert();
        for (out, point) in affine.iter_mut().zip(points).rev() {
            (*out, inverse) = (point.divided(inverse.mul(&out.x)), inverse.mul(&point.zzz));
        }
        affine
    }

    /// `reciprocal` is 1/zzz.
    fn divided(&self, reciprocal: F) -> Affine<F> {
        // zz / zzz is 1/z.
        let squared = self.zz.mul(&reciprocal).square();
        Affine { x: self.x.mul(&squared), y: self.y.mul(&reciprocal) }
    }
}

/// A group of prime order r on a curve `y² = x³ + b`.
pub trait Curve: Send + Sync + 'static {
    /// The order r, least word first.
    const ORDER: [u64; 4];
    /// The field of the coordinates.
    type Field: BaseField;
    /// The library's affine point.
    type Affine: Copy + Send + Sync;

    fn coordinates(point: &Self::Affine) -> Affine<Self::Field>;
    fn point(coordinates: &Affine<Self::Field>) -> Self::Affine;
}

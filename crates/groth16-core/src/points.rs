//! Numbers and points in the forms in which files, proofs and verifying keys have them.

use ark_ec::short_weierstrass::{Affine, Projective, SWCurveConfig};
use ark_ec::{AffineRepr, CurveGroup};
use ark_ff::{
    AdditiveGroup, BigInt, BitIteratorBE, Field, Fp, MontBackend, MontConfig, PrimeField,
    QuadExtConfig, QuadExtField, Zero,
};
use zkpnet_circom::{Coordinate, Curve, G1Point, G2Point};

use crate::LoadError;

/// An element of a prime field, or of its quadratic extension. An element `c0 + c1·u` of the
/// extension has little-endian bytes with `c0` first, and big-endian bytes with `c1` first.
pub trait Element: Field {
    /// Bytes of an element.
    const BYTES: usize;
    /// Bytes of an element of the prime field.
    const PRIME_BYTES: usize;

    /// Reads little-endian bytes. Returns `None` if a number is not below the modulus.
    fn from_le(bytes: &[u8]) -> Option<Self>;

    /// Appends the little-endian bytes.
    fn write_le(&self, out: &mut Vec<u8>);

    /// As [`Self::from_le`], for an element in Montgomery form.
    fn from_montgomery(bytes: &[u8]) -> Option<Self>;

    /// As [`Self::write_le`], for an element in Montgomery form.
    fn write_montgomery(&self, out: &mut Vec<u8>);

    /// The first element that random words give, as snarkjs derives it.
    fn derive(words: &mut impl FnMut() -> u64) -> Self;
}

impl<T: MontConfig<N>, const N: usize> Element for Fp<MontBackend<T, N>, N> {
    const BYTES: usize = 8 * N;
    const PRIME_BYTES: usize = Self::BYTES;

    fn from_le(bytes: &[u8]) -> Option<Self> {
        Self::from_bigint(words(bytes)?)
    }

    fn write_le(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.into_bigint().0.map(u64::to_le_bytes).as_flattened());
    }

    #[inline(always)]
    fn from_montgomery(bytes: &[u8]) -> Option<Self> {
        words(bytes).filter(|words| *words < T::MODULUS).map(Self::new_unchecked)
    }

    fn write_montgomery(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.0.0.map(u64::to_le_bytes).as_flattened());
    }

    fn derive(words: &mut impl FnMut() -> u64) -> Self {
        let unused = Self::BYTES as u32 * 8 - Self::MODULUS_BIT_SIZE;
        loop {
            let mut number = BigInt(std::array::from_fn(|_| words()));
            number.0[N - 1] &= u64::MAX >> unused;
            if number < T::MODULUS {
                return Self::new_unchecked(number);
            }
        }
    }
}

#[inline(always)]
fn words<const N: usize>(bytes: &[u8]) -> Option<BigInt<N>> {
    let (words, rest) = bytes.as_chunks::<8>();
    if words.len() != N || !rest.is_empty() {
        return None;
    }
    Some(BigInt(std::array::from_fn(|i| u64::from_le_bytes(words[i]))))
}

impl<P: QuadExtConfig<BaseField: Element>> Element for QuadExtField<P> {
    const BYTES: usize = 2 * P::BaseField::BYTES;
    const PRIME_BYTES: usize = P::BaseField::PRIME_BYTES;

    fn from_le(bytes: &[u8]) -> Option<Self> {
        let (c0, c1) = bytes.split_at(bytes.len() / 2);
        Some(Self::new(P::BaseField::from_le(c0)?, P::BaseField::from_le(c1)?))
    }

    fn write_le(&self, out: &mut Vec<u8>) {
        self.c0.write_le(out);
        self.c1.write_le(out);
    }

    #[inline(always)]
    fn from_montgomery(bytes: &[u8]) -> Option<Self> {
        let (c0, c1) = bytes.split_at(bytes.len() / 2);
        Some(Self::new(P::BaseField::from_montgomery(c0)?, P::BaseField::from_montgomery(c1)?))
    }

    fn write_montgomery(&self, out: &mut Vec<u8>) {
        self.c0.write_montgomery(out);
        self.c1.write_montgomery(out);
    }

    fn derive(words: &mut impl FnMut() -> u64) -> Self {
        let c0 = P::BaseField::derive(words);
        Self::new(c0, P::BaseField::derive(words))
    }
}

/// An affine point whose coordinates can be read and written.
pub trait Point: AffineRepr<BaseField: Element> {
    /// Bytes of both coordinates.
    const BYTES: usize = 2 * Self::BaseField::BYTES;

    /// The point with these coordinates, which are known to be on the curve. Both are 0 at
    /// infinity.
    fn known(x: Self::BaseField, y: Self::BaseField) -> Self;

    fn is_on_curve(&self) -> bool;

    /// Whether a point of the curve is in the subgroup of prime order.
    fn is_in_subgroup(&self) -> bool;

    /// The point of the curve with this first coordinate, and the greater or the smaller of its two
    /// second coordinates.
    fn with_x(x: Self::BaseField, greater: bool) -> Option<Self>;

    /// The multiple of a point of the curve that is in the subgroup of prime order.
    fn times_cofactor(&self) -> Self;

    /// The coordinates. Both are 0 at infinity.
    fn coordinates(&self) -> [Self::BaseField; 2] {
        self.xy().map_or([Self::BaseField::default(); 2], |(x, y)| [x, y])
    }
}

/// A curve's subgroup of prime order.
pub trait Subgroup: SWCurveConfig<BaseField: Element> {
    /// Whether a point of the curve is in it.
    fn contains(point: &Affine<Self>) -> bool {
        point.is_in_correct_subgroup_assuming_on_curve()
    }

    fn is_on_curve(point: &Affine<Self>) -> bool {
        point.is_on_curve()
    }
}

impl<P: Subgroup> Point for Affine<P> {
    #[inline(always)]
    fn known(x: P::BaseField, y: P::BaseField) -> Self {
        let infinity = x.is_zero() && y.is_zero();
        if infinity { Self::identity() } else { Self::new_unchecked(x, y) }
    }

    fn is_on_curve(&self) -> bool {
        P::is_on_curve(self)
    }

    fn is_in_subgroup(&self) -> bool {
        P::contains(self)
    }

    fn with_x(x: P::BaseField, greater: bool) -> Option<Self> {
        Self::get_point_from_x_unchecked(x, greater)
    }

    fn times_cofactor(&self) -> Self {
        // Faster multiplications of arkworks are only right within the subgroup.
        let bits = BitIteratorBE::without_leading_zeros(P::COFACTOR);
        let product = bits.fold(Projective::<P>::zero(), |mut sum, bit| {
            sum.double_in_place();
            if bit { sum + self } else { sum }
        });
        product.into_affine()
    }
}

/// What is wrong with a point, as the end of a sentence about it.
type Defect = &'static str;

const NOT_CANONICAL: Defect = "has a coordinate above the field's modulus";
const OFF_CURVE: Defect = "is not on the curve";
pub const OUTSIDE_SUBGROUP: Defect = "is not in the subgroup of prime order";

/// Reads a point of a `.zkey`. With `check`, it must be on the curve. Its subgroup is not checked.
#[inline(always)]
pub fn from_zkey<A: Point>(bytes: &[u8], check: bool) -> Result<A, Defect> {
    let (x, y) = bytes.split_at(bytes.len() / 2);
    let coordinates = A::BaseField::from_montgomery(x).zip(A::BaseField::from_montgomery(y));
    let (x, y) = coordinates.ok_or(NOT_CANONICAL)?;
    let point = A::known(x, y);
    if check && !point.is_on_curve() { Err(OFF_CURVE) } else { Ok(point) }
}

/// Reads a point of a `.zkey`. Returns `None` if it is not in its group, or at infinity.
pub fn in_group<A: Point>(bytes: &[u8]) -> Option<A> {
    from_zkey(bytes, true).ok().filter(|point: &A| !point.is_zero() && point.is_in_subgroup())
}

/// Appends a point as a `.zkey` has it.
pub fn write_zkey<A: Point>(point: &A, out: &mut Vec<u8>) {
    point.coordinates().iter().for_each(|coordinate| coordinate.write_montgomery(out));
}

/// The points as a `.zkey` has them.
pub fn to_zkey<A: Point>(points: &[A]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(points.len() * A::BYTES);
    points.iter().for_each(|point| write_zkey(point, &mut bytes));
    bytes
}

fn write_be(number: &impl Element, out: &mut Vec<u8>) {
    let start = out.len();
    number.write_le(out);
    out[start..].reverse();
}

/// The big-endian coordinates, one after the other.
pub fn to_be<A: Point>(point: &A) -> Vec<u8> {
    all_to_be(std::slice::from_ref(point))
}

/// As [`to_be`], one point after the other. snarkjs hashes points in this form.
pub fn all_to_be<A: Point>(points: &[A]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(points.len() * A::BYTES);
    for point in points {
        let [x, y] = point.coordinates();
        if point.is_zero() {
            bytes.resize(bytes.len() + A::BYTES, 0);
        } else {
            write_be(&x, &mut bytes);
            write_be(&y, &mut bytes);
        }
    }
    bytes
}

/// Finite points as snarkjs compresses them: x, with the top bit set for the greater y.
pub fn all_compressed<A: Point>(points: &[A]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(points.len() * A::BYTES / 2);
    for [x, y] in points.iter().map(Point::coordinates) {
        let start = bytes.len();
        write_be(&x, &mut bytes);
        bytes[start] |= u8::from(y > -y) << 7;
    }
    bytes
}

/// The reverse of [`to_be`]. Checks that the point is in its group.
fn from_be<A: Point>(bytes: &[u8]) -> Result<A, Defect> {
    let (x, y) = bytes.split_at(bytes.len() / 2);
    let coordinate =
        |bytes: &[u8]| A::BaseField::from_le(&bytes.iter().rev().copied().collect::<Vec<_>>());
    let (x, y) = coordinate(x).zip(coordinate(y)).ok_or(NOT_CANONICAL)?;
    let point = A::known(x, y);
    if !point.is_on_curve() {
        return Err(OFF_CURVE);
    }
    if point.is_in_subgroup() { Ok(point) } else { Err(OUTSIDE_SUBGROUP) }
}

/// Reads a point as arkworks writes it, with both coordinates or only with x. It must be on the
/// curve. Its subgroup is not checked.
pub(crate) fn from_arkworks<A: Point>(curve: Curve, encoded: &[u8]) -> Result<A, Defect> {
    const AT_INFINITY: u8 = 0x40;
    let size = A::BaseField::BYTES;
    let mut bytes = encoded.to_vec();
    // BN254 is little-endian with flags at the end. BLS12-381 is big-endian with flags in front.
    let (index, all_flags, greater) = match curve {
        Curve::Bn254 => (bytes.len() - 1, 0xc0, 0x80),
        Curve::Bls12_381 => {
            bytes.chunks_mut(size).for_each(<[u8]>::reverse);
            (size - 1, 0xe0, 0x20)
        }
    };
    let flags = bytes[index] & all_flags;
    bytes[index] ^= flags;
    let (x, y) = bytes.split_at(size);
    let x = A::BaseField::from_le(x).ok_or(NOT_CANONICAL)?;
    if flags & AT_INFINITY != 0 {
        return if x.is_zero() {
            Ok(A::zero())
        } else {
            Err("is at infinity, but has coordinates")
        };
    }
    if y.is_empty() {
        return A::with_x(x, flags & greater != 0).ok_or(OFF_CURVE);
    }
    let point = A::known(x, A::BaseField::from_le(y).ok_or(NOT_CANONICAL)?);
    if point.is_on_curve() { Ok(point) } else { Err(OFF_CURVE) }
}

/// Names the point in the error.
pub fn named<A: Point>(name: &str, point: Result<A, Defect>) -> Result<A, LoadError> {
    point.map_err(|defect| LoadError::Point { point: name.into(), defect })
}

/// Names the point in the error, and refuses the point at infinity.
pub fn finite<A: Point>(name: &str, point: Result<A, Defect>) -> Result<A, LoadError> {
    let refuse =
        |point: A| if point.is_zero() { Err("is the point at infinity") } else { Ok(point) };
    named(name, point.and_then(refuse))
}

/// The flag with which bellman marks an uncompressed point at infinity on BLS12-381. On BN254, all
/// bytes are 0.
fn infinity(curve: Curve) -> u8 {
    if curve == Curve::Bls12_381 { 0x40 } else { 0 }
}

/// Appends the uncompressed form of a point.
pub(crate) fn write_uncompressed<A: Point>(curve: Curve, point: &A, out: &mut Vec<u8>) {
    let begin = out.len();
    out.extend(to_be(point));
    if point.is_zero() {
        out[begin] = infinity(curve);
    }
}

/// Takes an uncompressed point from the front of `bytes`, which must be long enough.
pub(crate) fn read_uncompressed<A: Point>(curve: Curve, bytes: &mut &[u8]) -> Result<A, Defect> {
    let (point, rest) = bytes.split_at(A::BYTES);
    *bytes = rest;
    if point[0] == infinity(curve) && point[1..].iter().all(|byte| *byte == 0) {
        return Ok(A::zero());
    }
    // Without its flag, the point at infinity would have a second encoding.
    from_be(point).and_then(|point: A| if point.is_zero() { Err(NOT_CANONICAL) } else { Ok(point) })
}

pub(crate) fn to_g1<A: Point>(point: &A) -> G1Point {
    let bytes = to_be(point);
    let (x, y) = bytes.split_at(bytes.len() / 2);
    G1Point { x: x.to_vec(), y: y.to_vec() }
}

pub fn to_g2<A: Point>(point: &A) -> G2Point {
    let bytes = to_be(point);
    let number = |index: usize| {
        let length = bytes.len() / 4;
        bytes[index * length..(index + 1) * length].to_vec()
    };
    G2Point { x: [number(1), number(0)], y: [number(3), number(2)] }
}

fn from_coordinates<A: Point>(coordinates: &[&Coordinate]) -> Result<A, Defect> {
    if coordinates.iter().any(|number| number.len() != A::BaseField::PRIME_BYTES) {
        return Err("has a coordinate of the wrong length");
    }
    from_be(&coordinates.iter().flat_map(|number| number.iter().copied()).collect::<Vec<_>>())
}

pub(crate) fn from_g1<A: Point>(point: &G1Point) -> Result<A, Defect> {
    from_coordinates(&[&point.x, &point.y])
}

pub fn from_g2<A: Point>(point: &G2Point) -> Result<A, Defect> {
    let G2Point { x: [x0, x1], y: [y0, y1] } = point;
    from_coordinates(&[x1, x0, y1, y0])
}

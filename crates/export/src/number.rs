//! Coordinates as numbers, and points as the binary formats see them.

use num_bigint::BigUint;
use zkpnet_circom::{Curve, G1Point, G2Point};

/// The bytes of a coordinate.
pub(crate) fn width(curve: Curve) -> usize {
    curve.base_modulus().len()
}

/// `-number` in the base field, big-endian.
pub(crate) fn negative(curve: Curve, number: &[u8]) -> Vec<u8> {
    let modulus = BigUint::from_bytes_le(curve.base_modulus());
    let negative = (&modulus - BigUint::from_bytes_be(number) % &modulus) % &modulus;
    padded(&negative.to_bytes_be(), number.len())
}

/// Whether `y² = x³ + b`. The point at infinity has no such coordinates.
pub(crate) fn is_on_curve(curve: Curve, point: &G1Point) -> bool {
    let modulus = BigUint::from_bytes_le(curve.base_modulus());
    let b: u8 = match curve {
        Curve::Bls12_381 => 4,
        Curve::Bn254 => 3,
    };
    let [x, y] = [&point.x, &point.y].map(|number| BigUint::from_bytes_be(number));
    y.pow(2) % &modulus == (x.pow(3) + b) % &modulus
}

/// `x / z²` and `y / z³`, for numbers of Fp2. Both are 0 for the point at infinity, whose `z` is 0.
pub(crate) fn from_jacobian(curve: Curve, point: [[Vec<u8>; 2]; 3]) -> [[Vec<u8>; 2]; 2] {
    let q = &BigUint::from_bytes_le(curve.base_modulus());
    let times = |[a, b]: &[BigUint; 2], [c, d]: &[BigUint; 2]| {
        [(a * c + (q - b) * d) % q, (a * d + b * c) % q]
    };
    let [x, y, [c0, c1]] = point.map(|pair| pair.map(|part| BigUint::from_bytes_be(&part)));
    let by_norm = (&c0 * &c0 + &c1 * &c1).modinv(q).unwrap_or_default();
    let inverse = [c0, q - c1].map(|part| part * &by_norm % q);
    let square = times(&inverse, &inverse);
    [times(&x, &square), times(&times(&y, &inverse), &square)]
        .map(|pair| pair.map(|part| padded(&part.to_bytes_be(), width(curve))))
}

/// The big-endian number with zeros before it, or without some. The result has `width` bytes.
pub(crate) fn padded(number: &[u8], width: usize) -> Vec<u8> {
    let digits = &number[number.len().saturating_sub(width)..];
    let mut padded = vec![0; width - digits.len()];
    padded.extend_from_slice(digits);
    padded
}

/// An affine point of either group. Each coordinate is one big-endian number, in G2 `c1` and `c0`.
pub(crate) struct Affine {
    pub x: Vec<u8>,
    pub y: Vec<u8>,
    /// Whether `y` is larger than `-y`. With it, `x` is enough to find the point again.
    pub larger: bool,
}

impl Affine {
    pub(crate) fn g1(curve: Curve, point: &G1Point) -> Self {
        Self::new(curve, &[&point.x], &[&point.y])
    }

    pub(crate) fn g2(curve: Curve, point: &G2Point) -> Self {
        let [x, y] = [&point.x, &point.y].map(|[c0, c1]| [c1.as_slice(), c0]);
        Self::new(curve, &x, &y)
    }

    fn new(curve: Curve, x: &[&[u8]], y: &[&[u8]]) -> Self {
        let number = |parts: &[&[u8]]| -> Vec<u8> {
            parts.iter().flat_map(|part| padded(part, width(curve))).collect()
        };
        // The first part that is not 0 decides.
        let first = y.iter().find(|part| !is_zero(part));
        let larger = first.is_some_and(|y| **y > *negative(curve, y));
        Affine { x: number(x), y: number(y), larger }
    }

    pub(crate) fn is_infinity(&self) -> bool {
        is_zero(&self.x) && is_zero(&self.y)
    }
}

pub(crate) fn is_zero(number: &[u8]) -> bool {
    number.iter().all(|byte| *byte == 0)
}

//! Proofs and verifying keys as plain coordinates, in which all programs can exchange them.

use crate::Curve;

/// A number below the modulus of the base field, big-endian: 32 bytes on BN254, 48 on BLS12-381.
pub type Coordinate = Vec<u8>;

/// An affine point over the base field. Both coordinates of the point at infinity are 0.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct G1Point {
    /// The first coordinate.
    pub x: Coordinate,
    /// The second coordinate.
    pub y: Coordinate,
}

/// An affine point over the quadratic extension of the base field. Each coordinate is `c0 + c1·u`,
/// as `[c0, c1]`. All coordinates of the point at infinity are 0.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct G2Point {
    /// The first coordinate.
    pub x: [Coordinate; 2],
    /// The second coordinate.
    pub y: [Coordinate; 2],
}

/// A Groth16 proof.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct ProofPoints {
    /// The curve of the points.
    pub curve: Curve,
    /// `A` in G1.
    pub a: G1Point,
    /// `B` in G2.
    pub b: G2Point,
    /// `C` in G1.
    pub c: G1Point,
}

/// A Groth16 verifying key.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct KeyPoints {
    /// The curve of the points.
    pub curve: Curve,
    /// `alpha` in G1.
    pub alpha: G1Point,
    /// `beta` in G2.
    pub beta: G2Point,
    /// `gamma` in G2.
    pub gamma: G2Point,
    /// `delta` in G2.
    pub delta: G2Point,
    /// One point for the constant 1, and one for each public signal.
    pub ic: Vec<G1Point>,
}

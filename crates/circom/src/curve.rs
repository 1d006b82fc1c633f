//! The curves that circuits are made for.

use std::fmt;
use std::str::FromStr;

/// A curve with a pairing. It is a property of a circuit, and so of its keys and proofs.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
#[expect(clippy::exhaustive_enums)]
pub enum Curve {
    /// BLS12-381, which circom calls `bls12381`.
    #[serde(rename = "bls12-381")]
    Bls12_381,
    /// BN254, which circom and snarkjs call `bn128`.
    #[serde(rename = "bn254")]
    Bn254,
}

impl Curve {
    /// All curves.
    pub const ALL: [Curve; 2] = [Curve::Bls12_381, Curve::Bn254];

    /// What someone should know who chooses this curve for a new ceremony or circuit.
    #[must_use]
    pub const fn warning(self) -> Option<&'static str> {
        match self {
            Curve::Bls12_381 => None,
            Curve::Bn254 => {
                Some("BN254 is reported to be unsafe; docs/bls12-381.md shows how to move away")
            }
        }
    }

    /// The name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Curve::Bls12_381 => "bls12-381",
            Curve::Bn254 => "bn254",
        }
    }

    /// The modulus of the scalar field, in which constraints and signals are. Little-endian.
    #[must_use]
    pub const fn scalar_modulus(self) -> &'static [u8; 32] {
        match self {
            Curve::Bls12_381 => &BLS12_381_R,
            Curve::Bn254 => &BN254_R,
        }
    }

    /// The modulus of the base field, in which the coordinates of points are. Little-endian.
    #[must_use]
    pub const fn base_modulus(self) -> &'static [u8] {
        match self {
            Curve::Bls12_381 => &BLS12_381_Q,
            Curve::Bn254 => &BN254_Q,
        }
    }

    /// The curve whose scalar field has this little-endian modulus.
    #[must_use]
    pub fn with_scalar_modulus(modulus: &[u8]) -> Option<Curve> {
        Self::ALL.into_iter().find(|curve| curve.scalar_modulus() == modulus)
    }

    /// Whether the little-endian number is below the scalar field's modulus.
    #[must_use]
    #[inline]
    pub fn is_scalar(self, number: &[u8; 32]) -> bool {
        let modulus = self.scalar_modulus();
        // The highest byte nearly always decides.
        number[31] < modulus[31] || number.iter().rev().lt(modulus.iter().rev())
    }
}

impl fmt::Display for Curve {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The text names no curve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("is no curve: bls12-381 and bn254 are")]
#[expect(clippy::exhaustive_structs)]
pub struct UnknownCurve;

impl FromStr for Curve {
    type Err = UnknownCurve;

    fn from_str(text: &str) -> Result<Self, UnknownCurve> {
        Self::ALL.into_iter().find(|curve| curve.as_str() == text).ok_or(UnknownCurve)
    }
}

/// Reads a big-endian number in hex as little-endian bytes.
const fn little_endian<const N: usize>(hex: &str) -> [u8; N] {
    const fn digit(digit: u8) -> u8 {
        if digit <= b'9' { digit - b'0' } else { digit - b'a' + 10 }
    }
    let hex = hex.as_bytes();
    let mut bytes = [0; N];
    let mut index = 0;
    assert!(hex.len() == 2 * N);
    while index < N {
        bytes[N - 1 - index] = digit(hex[2 * index]) << 4 | digit(hex[2 * index + 1]);
        index += 1;
    }
    bytes
}

const BLS12_381_R: [u8; 32] =
    little_endian("73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000001");
const BN254_R: [u8; 32] =
    little_endian("30644e72e131a029b85045b68181585d2833e84879b9709143e1f593f0000001");
const BLS12_381_Q: [u8; 48] = little_endian(
    "1a0111ea397fe69a4b1ba7b6434bacd764774b84f38512bf6730d2a0f6b0f6241eabfffeb153ffffb9feffffffffaaab",
);
const BN254_Q: [u8; 32] =
    little_endian("30644e72e131a029b85045b68181585d97816a916871ca8d3c208c16d87cfd47");

//! What the field functions need to know of the prime, the memory and the engine.

use zkpnet_circom::Curve;

use super::regions::Regions;

/// Numbers of 256 bits have their lowest 64 bits first.
pub(crate) struct Constants {
    pub(crate) modulus: [u64; 4],
    /// The length of the prime.
    pub(crate) bits: u32,
    /// `-1 / prime` modulo 2^64.
    pub(crate) inverse: u64,
    /// 2^256, 2^512 and 2^768 modulo the prime. The first is the Montgomery form of one.
    pub(crate) powers: [[u64; 4]; 3],
    /// 2^(bits + 32) divided by the prime.
    pub(super) reciprocal: u64,
    pub(crate) regions: Regions,
    /// Whether the engine has instructions for numbers of 128 bits.
    pub(super) has_wide_arithmetic: bool,
}

impl Constants {
    pub(crate) fn new(curve: Curve, regions: Regions) -> Self {
        let mut modulus = [0; 4];
        for (limb, bytes) in modulus.iter_mut().zip(curve.scalar_modulus().as_chunks().0) {
            *limb = u64::from_le_bytes(*bytes);
        }
        let bits = 256 - modulus[3].leading_zeros();
        // Each step doubles the number of right bits, and an odd number is its own inverse modulo
        // 8.
        let inverse = (0..5).fold(modulus[0], |inverse, _| {
            inverse.wrapping_mul(2u64.wrapping_sub(modulus[0].wrapping_mul(inverse)))
        });
        Constants {
            modulus,
            bits,
            inverse: inverse.wrapping_neg(),
            powers: [256, 512, 768].map(|exponent| power_of_two(exponent, &modulus).1),
            reciprocal: power_of_two(bits + 32, &modulus).0,
            regions,
            has_wide_arithmetic: !crate::IS_HOSTED,
        }
    }
}

/// Divides a power of two by the prime. The quotient is modulo 2^64.
fn power_of_two(exponent: u32, modulus: &[u64; 4]) -> (u64, [u64; 4]) {
    let mut quotient = 0;
    let mut rest = [1, 0, 0, 0];
    for _ in 0..exponent {
        quotient <<= 1;
        let mut carry = 0;
        for limb in &mut rest {
            (*limb, carry) = (*limb << 1 | carry, *limb >> 63);
        }
        if rest.iter().rev().ge(modulus.iter().rev()) {
            quotient |= 1;
            let mut borrow = false;
            for (limb, prime) in rest.iter_mut().zip(modulus) {
                (*limb, borrow) = limb.borrowing_sub(*prime, borrow);
            }
        }
    }
    (quotient, rest)
}

//! The little-endian numbers of the files, in decimal.

use num_bigint::BigUint;

pub(super) fn decimal(number: &[u8]) -> String {
    BigUint::from_bytes_le(number).to_string()
}

/// Numbers that are stored times a power of `R`, which is 256 to the length of the modulus.
pub(super) struct Montgomery {
    modulus: BigUint,
    inverse: BigUint,
}

impl Montgomery {
    pub(super) fn new(modulus: &[u8], power: usize) -> Self {
        let bits = 8 * modulus.len() * power;
        let modulus = BigUint::from_bytes_le(modulus);
        let half = (&modulus + 1_u8) / 2_u8;
        Self { inverse: half.modpow(&bits.into(), &modulus), modulus }
    }

    pub(super) fn decimal(&self, stored: &[u8]) -> String {
        (BigUint::from_bytes_le(stored) * &self.inverse % &self.modulus).to_string()
    }
}

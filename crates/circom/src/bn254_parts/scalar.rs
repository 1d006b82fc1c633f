//! The little arithmetic that a search needs.

use crate::Curve;

/// A number of 256 bits, with its lowest 64 bits first.
pub(super) type Scalar = [u64; 4];

#[inline]
pub(super) fn scalar(bytes: &[u8; 32]) -> Scalar {
    let (words, _) = bytes.as_chunks();
    std::array::from_fn(|index| u64::from_le_bytes(words[index]))
}

/// The number, if it is below 2^128.
#[inline]
pub(super) const fn small(number: Scalar) -> Option<u128> {
    match number {
        [low, high, 0, 0] => Some((high as u128) << 64 | low as u128),
        _ => None,
    }
}

#[inline]
fn difference(mut from: Scalar, number: Scalar) -> Scalar {
    let mut borrow = false;
    for (limb, taken) in from.iter_mut().zip(number) {
        (*limb, borrow) = limb.borrowing_sub(taken, borrow);
    }
    from
}

/// The scalar field of a curve.
pub(super) struct Field {
    pub(super) modulus: Scalar,
    /// `-1 / modulus` modulo 2^64.
    inverse: u64,
}

impl Field {
    pub(super) fn of(curve: Curve) -> Self {
        let modulus = scalar(curve.scalar_modulus());
        // Each step of Newton's method doubles the number of right bits.
        let step = |inverse: u64| 2u64.wrapping_sub(modulus[0].wrapping_mul(inverse));
        let inverse = (0..6).fold(1u64, |inverse, _| inverse.wrapping_mul(step(inverse)));
        Self { modulus, inverse: inverse.wrapping_neg() }
    }

    #[inline]
    pub(super) fn negative(&self, number: Scalar) -> Scalar {
        difference(self.modulus, number)
    }

    /// Both moduli leave a spare bit for this.
    pub(super) fn doubled(&self, number: Scalar) -> Scalar {
        let [first, second, third, fourth] = number;
        let twice = [
            first << 1,
            second << 1 | first >> 63,
            third << 1 | second >> 63,
            fourth << 1 | third >> 63,
        ];
        let is_reduced = twice.iter().rev().lt(self.modulus.iter().rev());
        if is_reduced { twice } else { difference(twice, self.modulus) }
    }

    /// Divides by 2^256, and so leaves the Montgomery form.
    #[inline]
    pub(super) fn reduced(&self, mut number: Scalar) -> Scalar {
        for _ in 0..4 {
            let factor = number[0].wrapping_mul(self.inverse);
            let mut carry = 0;
            for (limb, prime) in number.iter_mut().zip(self.modulus) {
                (*limb, carry) = factor.carrying_mul_add(prime, *limb, carry);
            }
            number = [number[1], number[2], number[3], carry];
        }
        number
    }
}

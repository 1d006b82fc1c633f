//! The memory that only the field functions use. circom's own ones have their temporaries there, so
//! it begins as zeros.

use super::code::Location;
use super::patterns::ELEMENT_BYTES;

const FIRST: u32 = 992;
const LIMB: u32 = 8;
const NUMBER: u32 = 4 * LIMB;

#[derive(Clone, Copy)]
pub(super) enum Scratch {
    /// The constant factor of a product.
    Factor,
    /// The operands, in the form that an operator needs.
    X,
    Y,
    ZerosBefore,
    /// A number between zeros, so that a shift can read at any distance from it.
    Shifted,
    ZerosAfter,
    /// The base, the result so far, and the exponent of a power.
    Base,
    Power,
    Exponent,
    /// The results of a division.
    Rest,
    Quotient,
}

/// The areas in their order, with the bytes that the code can reach in each.
const SIZES: [(Scratch, u32); 11] = [
    (Scratch::Factor, NUMBER),
    (Scratch::X, NUMBER),
    (Scratch::Y, NUMBER),
    // A shift reads five limbs. The first is at most four before the number, or its last one.
    (Scratch::ZerosBefore, 4 * LIMB),
    (Scratch::Shifted, NUMBER),
    (Scratch::ZerosAfter, 4 * LIMB),
    (Scratch::Base, ELEMENT_BYTES),
    (Scratch::Power, ELEMENT_BYTES),
    // A whole limb is loaded from each byte of the exponent on.
    (Scratch::Exponent, ELEMENT_BYTES + LIMB),
    // A step of a division changes six and four limbs, from any limb of the number on.
    (Scratch::Rest, (3 + 6) * LIMB),
    (Scratch::Quotient, (3 + 4) * LIMB),
];

impl Scratch {
    pub(super) const fn address(self) -> u32 {
        let mut address = FIRST;
        let mut index = 0;
        while SIZES[index].0 as u8 != self as u8 {
            (address, index) = (address + SIZES[index].1, index + 1);
        }
        address
    }

    pub(super) const fn location(self) -> Location {
        Location::Fixed(self.address())
    }

    /// The address of the 256 bits, if the area is an element.
    pub(super) const fn number(self) -> u32 {
        self.address() + ELEMENT_BYTES - NUMBER
    }

    #[cfg(test)]
    pub(super) fn all() -> std::ops::Range<u32> {
        FIRST..FIRST + SIZES.iter().map(|(_, bytes)| bytes).sum::<u32>()
    }
}

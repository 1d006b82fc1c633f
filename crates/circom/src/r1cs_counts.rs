//! The header of any `.r1cs` file, also of one that Groth16 cannot prove.

use std::io::{Read, Seek};

use crate::r1cs::{GATES, HEADER, MAGIC, VERSION};
use crate::{Curve, FormatError, Sections};

/// No field of a proof system has a longer prime.
const PRIME_BYTES_MAX: u32 = 256;

/// What an `.r1cs` file says about itself. The counts are not compared with its contents.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct R1csCounts {
    /// The modulus of the field, little-endian.
    pub prime: Vec<u8>,
    /// All wires, with the constant 1.
    pub wires: u32,
    /// The values of all outputs.
    pub public_outputs: u32,
    /// The values of all public inputs.
    pub public_inputs: u32,
    /// The values of all private inputs.
    pub private_inputs: u32,
    /// The signals in the source, including those that the compiler removed.
    pub labels: u64,
    /// The constraints, without the custom gates.
    pub constraints: u32,
    /// Whether the circuit declares or uses a custom gate.
    pub has_custom_gates: bool,
}

impl R1csCounts {
    /// Reads the header.
    ///
    /// # Errors
    /// Fails if the file is damaged.
    pub fn read(file: impl Read + Seek) -> Result<Self, FormatError> {
        Self::of(&mut Sections::open(file, MAGIC, &[VERSION])?)
    }

    pub(crate) fn of(sections: &mut Sections<impl Read + Seek>) -> Result<Self, FormatError> {
        let has_custom_gates = GATES.iter().any(|gates| sections.length(*gates) > 4);
        let mut header = sections.section(HEADER)?;
        let prime_bytes = header.u32()?;
        if prime_bytes > PRIME_BYTES_MAX {
            return Err(FormatError::malformed("has a prime of more than 256 bytes"));
        }
        let counts = Self {
            prime: header.take(prime_bytes as usize)?,
            wires: header.u32()?,
            public_outputs: header.u32()?,
            public_inputs: header.u32()?,
            private_inputs: header.u32()?,
            labels: header.u64()?,
            constraints: header.u32()?,
            has_custom_gates,
        };
        header.end().map(|()| counts)
    }

    /// The curve that has the prime as its order, if zkpnet knows one.
    #[must_use]
    pub fn curve(&self) -> Option<Curve> {
        Curve::with_scalar_modulus(&self.prime)
    }
}

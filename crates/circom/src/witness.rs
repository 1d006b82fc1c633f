//! `.wtns` files: the value of each wire.

use std::fmt;
use std::io::{self, Read, Seek, Write};

use crate::r1cs::read_field;
use crate::{Curve, FormatError, Sections, Writer};

const MAGIC: [u8; 4] = *b"wtns";
/// Version 1 has the same layout.
const VERSION: u32 = 2;
const HEADER: u32 = 1;
const VALUES: u32 = 2;

/// The value of each wire, little-endian and below the field's modulus. The values are secret: they
/// are wiped on drop, and `Debug` does not show them.
#[derive(Clone, PartialEq, Eq)]
pub struct Witness {
    curve: Curve,
    values: Vec<[u8; 32]>,
}

impl Witness {
    /// Takes the value of each wire, beginning with the constant 1.
    ///
    /// # Errors
    /// Fails if a value is not below the modulus, or if the first is not 1.
    pub fn new(curve: Curve, values: Vec<[u8; 32]>) -> Result<Witness, FormatError> {
        // From here on, the values are wiped on drop.
        let witness = Witness { curve, values };
        let mut one = [0; 32];
        one[0] = 1;
        if witness.values.first() != Some(&one) {
            return Err(FormatError::malformed("does not begin with the constant 1"));
        }
        match witness.values.iter().position(|value| !curve.is_scalar(value)) {
            Some(wire) => Err(FormatError::malformed(format!(
                "has a value above the field's modulus, on wire {wire}"
            ))),
            None => Ok(witness),
        }
    }

    /// The curve in whose scalar field the values are.
    #[must_use]
    pub const fn curve(&self) -> Curve {
        self.curve
    }

    /// The value of each wire.
    #[must_use]
    pub fn values(&self) -> &[[u8; 32]] {
        &self.values
    }

    /// Reads a witness. The memory that this takes is at most the size of the file.
    ///
    /// # Errors
    /// Fails if the file is damaged, or is for another curve.
    pub fn read(file: impl Read + Seek) -> Result<Witness, FormatError> {
        let mut sections = Sections::open(file, MAGIC, &[1, VERSION])?;
        let mut header = sections.section(HEADER)?;
        let curve = read_field(&mut header)?;
        let count = header.u32()?;
        header.end()?;
        let mut section = sections.section(VALUES)?;
        if section.left() != 32 * u64::from(count) {
            return Err(FormatError::malformed("does not have as many values as it claims"));
        }
        let mut values = vec![[0; 32]; count as usize];
        if let Err(error) = section.fill(values.as_flattened_mut()) {
            wipe(&mut values);
            return Err(error);
        }
        Self::new(curve, values)
    }

    /// Writes the witness as circom does.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn write(&self, file: impl Write + Seek) -> io::Result<()> {
        let mut writer = Writer::new(file, MAGIC, VERSION, 2)?;
        writer.section(HEADER, |file| {
            file.write_all(&32u32.to_le_bytes())?;
            file.write_all(self.curve.scalar_modulus())?;
            file.write_all(&(self.values.len() as u32).to_le_bytes())
        })?;
        writer.section(VALUES, |file| file.write_all(self.values.as_flattened()))?;
        writer.finish().flush()
    }
}

impl Drop for Witness {
    fn drop(&mut self) {
        wipe(&mut self.values);
    }
}

/// `zeroize` would write byte by byte, which takes a tenth as long as a proof.
fn wipe(values: &mut Vec<[u8; 32]>) {
    values.clear();
    values.resize(values.capacity(), [0; 32]);
    // Without this read, the compiler could remove the writes.
    std::hint::black_box(values);
}

impl fmt::Debug for Witness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Witness({} values, redacted)", self.values.len())
    }
}

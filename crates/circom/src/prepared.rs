//! The sections that zkpnet appends to a `.zkey` when it prepares the key. Most other programs
//! skip them, so the file is still an ordinary key.
//!
//! Section 100 has a version and the flags of [`Preparation`], as two numbers of 32 bits. The
//! others are lists of points of G1, in the form of the key's own.

use std::io::{self, Read, Seek, Write};

use crate::zkey::CONTRIBUTIONS;
use crate::{FormatError, Section, Writer, Zkey};

const HEAD: u32 = 100;
const VERSION: u32 = 1;

/// Which terms of the quotient are in the points of the wires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Preparation {
    /// The terms with the constants of matrix A, and those with the constants of B.
    pub constants: [bool; 2],
    /// The term of matrix C, which only the `.r1cs` has.
    pub has_c: bool,
}

/// A list of a prepared key. Points that no proof needs are at infinity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums)]
pub enum PreparedPart {
    /// One point for each wire, public ones included. It replaces [`Part::L`](crate::Part::L).
    Wires = 101,
    /// One point for each element of the domain. It replaces [`Part::H`](crate::Part::H).
    Rows = 102,
    /// One more point for each element of the domain. Empty with [`Preparation::has_c`].
    Products = 103,
}

impl PreparedPart {
    const ALL: [Self; 3] = [Self::Wires, Self::Rows, Self::Products];
}

impl<R: Read + Seek> Zkey<R> {
    /// Whether the key was prepared, in any format.
    #[must_use]
    pub fn is_prepared(&self) -> bool {
        self.sections.numbers().any(|number| number == HEAD)
    }

    /// The sections that no check reads.
    pub fn unknown_sections(&mut self) -> Vec<u32> {
        let is_prepared = matches!(self.preparation(), Ok(Some(_)));
        let is_known = |number: &u32| {
            (1..=CONTRIBUTIONS).contains(number)
                || (is_prepared && (HEAD..=PreparedPart::Products as u32).contains(number))
        };
        self.sections.numbers().filter(|number| !is_known(number)).collect()
    }

    /// How the key was prepared. Returns `None` if it was not, or in a format of a later version.
    ///
    /// # Errors
    /// Fails if a list of a prepared key has the wrong length.
    pub fn preparation(&mut self) -> Result<Option<Preparation>, FormatError> {
        if self.sections.length(HEAD) != 8 {
            return Ok(None);
        }
        let mut head = self.sections.section(HEAD)?;
        let (VERSION, flags @ 0..8) = (head.u32()?, head.u32()?) else { return Ok(None) };
        let [a, b, has_c] = [1, 2, 4].map(|flag| flags & flag != 0);
        let header = self.header();
        let counts = [header.wires, header.domain, if has_c { 0 } else { header.domain }];
        for (part, points) in PreparedPart::ALL.into_iter().zip(counts) {
            let bytes = u64::from(points) * header.curve.g1_bytes() as u64;
            self.sections.check_length(part as u32, bytes)?;
        }
        Ok(Some(Preparation { constants: [a, b], has_c }))
    }

    /// Goes to the beginning of a list of a prepared key.
    ///
    /// # Errors
    /// Fails if the file has no such section.
    pub fn prepared_part(&mut self, part: PreparedPart) -> Result<Section<'_, R>, FormatError> {
        self.sections.section(part as u32)
    }

    /// Writes a copy of this key, and appends the lists of [`PreparedPart`] in their order. They
    /// replace those of an earlier preparation.
    ///
    /// # Errors
    /// Fails if this key cannot be read, or if the file cannot be written.
    pub fn write_prepared(
        &mut self,
        file: impl Write + Seek,
        Preparation { constants: [a, b], has_c }: Preparation,
        lists: [&[u8]; 3],
    ) -> io::Result<()> {
        let own = HEAD..=PreparedPart::Products as u32;
        let kept: Vec<u32> =
            self.sections.numbers().filter(|number| !own.contains(number)).collect();
        let count = (kept.len() + own.count()) as u32;
        let mut writer = Writer::new(file, crate::zkey::MAGIC, crate::zkey::VERSION, count)?;
        for number in kept {
            let section = self.sections.section(number).map_err(io::Error::other)?;
            writer.section(number, |file| section.copy_to(file))?;
        }
        let flags = u32::from(a) | u32::from(b) << 1 | u32::from(has_c) << 2;
        let head = [VERSION, flags].map(u32::to_le_bytes);
        writer.section(HEAD, |file| file.write_all(head.as_flattened()))?;
        for (part, list) in PreparedPart::ALL.into_iter().zip(lists) {
            writer.section(part as u32, |file| file.write_all(list))?;
        }
        writer.finish().flush()
    }
}

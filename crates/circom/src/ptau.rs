//! `.ptau` files: the first phase of a trusted setup, which serves all circuits up to a size.
//!
//! They have multiples of the generators by powers of a secret tau. It stays unknown if at least
//! one participant destroyed their random numbers. Points are as in a `.zkey`.

use std::io::{self, Read, Seek, Write};

use crate::contribution::{CONTRIBUTIONS_MAX, count_one_more, no_space};
use crate::sections::OTHER_CURVE;
use crate::{AnyFile, Curve, FormatError, PowersContribution, Section, Sections, Writer};

const MAGIC: [u8; 4] = *b"ptau";
const VERSION: u32 = 1;
const HEADER: u32 = 1;
const CONTRIBUTIONS: u32 = 7;
/// The largest power for which snarkjs makes files.
pub const POWER_MAX: u32 = 28;

/// A list of points in the file. All are in G1, except those of `Tau2` and `Beta2`.
///
/// The lists of Lagrange polynomials begin with the polynomial on the domain of one element. Those
/// on two elements follow, then those on four, and so on. They are only in prepared files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums)]
pub enum Powers {
    /// Powers of tau, from 1 on. There are `2^(power + 1) − 1`.
    Tau1 = 2,
    /// Powers of tau in G2, from 1 on.
    Tau2 = 3,
    /// alpha times each power of tau.
    Alpha1 = 4,
    /// beta times each power of tau.
    Beta1 = 5,
    /// beta in G2.
    Beta2 = 6,
    /// Lagrange polynomials at tau.
    Lagrange = 12,
    /// alpha times each Lagrange polynomial at tau.
    LagrangeAlpha = 14,
    /// beta times each Lagrange polynomial at tau.
    LagrangeBeta = 15,
}

/// Every list of the file: those of [`Powers`], and the one that only a setup needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums)]
pub enum PowersList {
    /// See [`Powers::Tau1`].
    Tau1 = 2,
    /// See [`Powers::Tau2`].
    Tau2 = 3,
    /// See [`Powers::Alpha1`].
    Alpha1 = 4,
    /// See [`Powers::Beta1`].
    Beta1 = 5,
    /// See [`Powers::Beta2`].
    Beta2 = 6,
    /// See [`Powers::Lagrange`].
    Lagrange = 12,
    /// Lagrange polynomials at tau, in G2.
    Lagrange2 = 13,
    /// See [`Powers::LagrangeAlpha`].
    LagrangeAlpha = 14,
    /// See [`Powers::LagrangeBeta`].
    LagrangeBeta = 15,
}

impl PowersList {
    /// The lists that contributions change, in the order of the file.
    pub const CONTRIBUTED: [Self; 5] =
        [Self::Tau1, Self::Tau2, Self::Alpha1, Self::Beta1, Self::Beta2];
    /// Lists of powers, each with the list of its Lagrange polynomials.
    pub const PREPARED: [(Self, Self); 4] = [
        (Self::Tau1, Self::Lagrange),
        (Self::Tau2, Self::Lagrange2),
        (Self::Alpha1, Self::LagrangeAlpha),
        (Self::Beta1, Self::LagrangeBeta),
    ];

    /// Whether the points are in G2.
    #[must_use]
    pub const fn is_in_g2(self) -> bool {
        matches!(self, Self::Tau2 | Self::Beta2 | Self::Lagrange2)
    }

    /// The number of points in a file of this power, which is at most [`POWER_MAX`].
    #[must_use]
    pub const fn points(self, power: u32) -> usize {
        match self {
            Self::Beta2 => 1,
            Self::Tau2 | Self::Alpha1 | Self::Beta1 => 1 << power,
            Self::Tau1 | Self::Lagrange2 | Self::LagrangeAlpha | Self::LagrangeBeta => {
                (2 << power) - 1
            }
            // List H of a key needs the domain of twice the size.
            Self::Lagrange => (4 << power) - 1,
        }
    }

    const fn point_bytes(self, curve: Curve) -> u64 {
        (if self.is_in_g2() { curve.g2_bytes() } else { curve.g1_bytes() }) as u64
    }
}

/// An open file with powers of tau, whose lists can be read one after the other.
pub struct Ptau<R> {
    curve: Curve,
    power: u32,
    ceremony_power: u32,
    sections: Sections<R>,
}

impl<R: Read + Seek> Ptau<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// Fails if the file is damaged or for another curve.
    pub fn open(file: R) -> Result<Ptau<R>, FormatError> {
        let mut sections = Sections::open(file, MAGIC, &[VERSION])?;
        let mut header = sections.section(HEADER)?;
        let length = header.u32()? as usize;
        let curve = Curve::ALL.into_iter().find(|curve| curve.base_modulus().len() == length);
        let mut modulus = vec![0; curve.map_or(0, |curve| curve.base_modulus().len())];
        header.fill(&mut modulus)?;
        let curve = curve
            .filter(|curve| curve.base_modulus() == modulus)
            .ok_or(FormatError::Unsupported(OTHER_CURVE))?;
        let power = header.u32()?;
        let ceremony_power = header.u32()?;
        header.end()?;
        Ok(Ptau { curve, power, ceremony_power, sections })
    }

    /// The same file, without its type. See [`Zkey::as_any_file`](crate::Zkey::as_any_file).
    pub fn as_any_file(&mut self) -> Ptau<&mut dyn AnyFile> {
        let Self { curve, power, ceremony_power, .. } = *self;
        Ptau { curve, power, ceremony_power, sections: self.sections.as_any_file() }
    }

    /// The curve of the points.
    #[must_use]
    pub const fn curve(&self) -> Curve {
        self.curve
    }

    /// The logarithm of the largest domain for which the file has points.
    #[must_use]
    pub const fn power(&self) -> u32 {
        self.power
    }

    /// The power with which the contributions were made. It is larger if the file was truncated.
    #[must_use]
    pub const fn ceremony_power(&self) -> u32 {
        self.ceremony_power
    }

    /// Checks that these lists have the lengths that the header demands.
    ///
    /// # Errors
    /// Fails if one does not, or if the header has impossible powers.
    pub fn check_lengths(&self, lists: &[PowersList]) -> Result<(), FormatError> {
        let Self { curve, power, ceremony_power, .. } = *self;
        if !(1..=ceremony_power).contains(&power) || ceremony_power > POWER_MAX {
            let reason =
                format!("claims to have the power {power}, of a ceremony with {ceremony_power}");
            return Err(FormatError::malformed(reason));
        }
        lists.iter().try_for_each(|list| {
            let bytes = list.points(power) as u64 * list.point_bytes(curve);
            self.sections.check_length(*list as u32, bytes)
        })
    }

    /// The sections that no check reads.
    #[must_use]
    pub fn unknown_sections(&self) -> Vec<u32> {
        let prepared = PowersList::PREPARED.map(|(_, list)| list as u32);
        let is_known = |number: &u32| {
            (HEADER..=CONTRIBUTIONS).contains(number)
                || (self.is_prepared() && prepared.contains(number))
        };
        self.sections.numbers().filter(|number| !is_known(number)).collect()
    }

    /// Whether the file has Lagrange polynomials.
    #[must_use]
    pub fn is_prepared(&self) -> bool {
        self.sections.length(Powers::Lagrange as u32) > 0
    }

    /// Goes to the point with this number in a list.
    ///
    /// # Errors
    /// Fails if the file has no such list, or if it ends before that point.
    pub fn points_from(&mut self, list: Powers, first: u64) -> Result<Section<'_, R>, FormatError> {
        let bytes = match list {
            Powers::Tau2 | Powers::Beta2 => self.curve.g2_bytes(),
            _ => self.curve.g1_bytes(),
        };
        self.sections.section_from(list as u32, first.saturating_mul(bytes as u64))
    }

    /// As [`Self::points_from`], for any list.
    ///
    /// # Errors
    /// Fails if the file has no such list, or if it ends before that point.
    pub fn list_from(
        &mut self,
        list: PowersList,
        first: u64,
    ) -> Result<Section<'_, R>, FormatError> {
        self.sections.section_from(list as u32, first.saturating_mul(list.point_bytes(self.curve)))
    }

    /// Reads the record of contributions, the oldest first. It is empty if the file has none.
    ///
    /// # Errors
    /// Fails if the record is damaged or has more than 16,384 contributions.
    pub fn contributions(&mut self) -> Result<Vec<PowersContribution>, FormatError> {
        if self.sections.length(CONTRIBUTIONS) == 0 {
            return Ok(Vec::new());
        }
        let mut section = self.sections.section(CONTRIBUTIONS)?;
        let count = section.u32()?;
        if count > CONTRIBUTIONS_MAX {
            return Err(FormatError::malformed(format!("claims to have {count} contributions")));
        }
        // Grows with the bytes that are read, because the count may be false.
        let mut contributions = Vec::new();
        for _ in 0..count {
            contributions.push(PowersContribution::read(&mut section, self.curve)?);
        }
        section.end()?;
        Ok(contributions)
    }

    /// The bytes of the record for [`PtauWriter::record`], with one more contribution if there is
    /// one. The earlier ones stay as they are.
    ///
    /// # Errors
    /// Fails if the record is missing, damaged or full.
    pub fn record_with(
        &mut self,
        next: Option<&PowersContribution>,
    ) -> Result<Vec<u8>, FormatError> {
        self.contributions()?;
        let mut section = self.sections.section(CONTRIBUTIONS)?;
        let mut record = section.take(section.left() as usize)?;
        if let Some(next) = next {
            count_one_more(&mut record)
                .and_then(|()| next.write(&mut record))
                .ok_or_else(no_space)?;
        }
        Ok(record)
    }

    /// The bytes after the first `count` powers of tau in G1, as many as a point has. If the file
    /// has no more powers, they belong to the next section. snarkjs hashes them nevertheless.
    ///
    /// # Errors
    /// Fails if the file ends before.
    pub fn after_powers(&mut self, count: u64) -> Result<Vec<u8>, FormatError> {
        let length = self.curve.g1_bytes();
        let mut bytes = vec![0; length];
        let skipped = count.saturating_mul(length as u64);
        self.sections.fill_across(Powers::Tau1 as u32, skipped, &mut bytes)?;
        Ok(bytes)
    }
}

/// Writes powers of tau: the contributed lists, the record, and then the Lagrange polynomials if
/// the file is prepared. snarkjs' circuit hash depends on this order.
pub struct PtauWriter<W>(Writer<W>);

impl<W: Write + Seek> PtauWriter<W> {
    /// The record of a file without contributions.
    pub const EMPTY_RECORD: &[u8] = &[0; 4];

    /// Writes the header. `powers` are [`Ptau::power`] and [`Ptau::ceremony_power`].
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn new(file: W, curve: Curve, powers: [u32; 2], is_prepared: bool) -> io::Result<Self> {
        let mut writer = Writer::new(file, MAGIC, VERSION, if is_prepared { 11 } else { 7 })?;
        writer.section(HEADER, |file| {
            file.write_all(&(curve.base_modulus().len() as u32).to_le_bytes())?;
            file.write_all(curve.base_modulus())?;
            file.write_all(powers.map(u32::to_le_bytes).as_flattened())
        })?;
        Ok(Self(writer))
    }

    /// Writes a list. `write` may seek, but must stop at the end of the list.
    ///
    /// # Errors
    /// Fails if `write` fails, or if the file cannot be written.
    pub fn list<T, E: From<io::Error>>(
        &mut self,
        list: PowersList,
        write: impl FnOnce(&mut W) -> Result<T, E>,
    ) -> Result<T, E> {
        self.0.try_section(list as u32, write)
    }

    /// Writes the record of contributions.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn record(&mut self, record: &[u8]) -> io::Result<()> {
        self.0.section(CONTRIBUTIONS, |file| file.write_all(record))
    }

    /// The file, to read again what was written. It must be left at its end.
    pub const fn file(&mut self) -> &mut W {
        self.0.file()
    }
}

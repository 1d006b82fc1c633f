//! `.ptau` files: the first phase of a trusted setup, which serves all circuits up to a size.
//!
//! They have multiples of the generators by powers of a secret tau. It stays unknown if at least
//! one participant destroyed their random numbers. Points are as in a `.zkey`.

use std::io::{Read, Seek};

use crate::zkey::{CONTRIBUTIONS_MAX, PARAMETERS_MAX};
use crate::{AnyFile, Curve, FormatError, Section, Sections};

const MAGIC: [u8; 4] = *b"ptau";
const VERSION: u32 = 1;
const HEADER: u32 = 1;
const CONTRIBUTIONS: u32 = 7;
/// The state of a hash and the next challenge, in a contribution.
const HASHES_BYTES: usize = 216 + 64;

/// A list of points in the file. All are in G1, except those of `Tau2` and `Beta2`.
///
/// The lists of Lagrange polynomials begin with the polynomial on the domain of one element. Those
/// on two elements follow, then those on four, and so on. They are only in prepared files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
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

/// A contribution to the first phase, as the file records it. Nothing of it has been checked.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PowersContribution {
    /// tau, alpha and beta in G1 after the contribution.
    pub secrets1: [Vec<u8>; 3],
    /// tau in G2 after the contribution.
    pub tau2: Vec<u8>,
    /// For tau, alpha and beta: a random point of G1, and the same times the contributor's factor.
    pub ratios: [[Vec<u8>; 2]; 3],
    /// Whether the factors were derived from a public value.
    pub is_beacon: bool,
}

/// An open file with powers of tau, whose lists can be read one after the other.
pub struct Ptau<R> {
    curve: Curve,
    power: u32,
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
        let curve = curve.filter(|curve| curve.base_modulus() == modulus).ok_or_else(|| {
            FormatError::malformed("is for another curve than bn254 or bls12-381")
        })?;
        // The second number is the power before the file was shortened.
        let (power, _) = (header.u32()?, header.u32()?);
        header.end()?;
        Ok(Ptau { curve, power, sections })
    }

    /// The same file, without its type. See [`Zkey::as_any_file`](crate::Zkey::as_any_file).
    pub fn as_any_file(&mut self) -> Ptau<&mut dyn AnyFile> {
        Ptau { curve: self.curve, power: self.power, sections: self.sections.as_any_file() }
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
            contributions.push(read_contribution(&mut section, self.curve)?);
        }
        section.end()?;
        Ok(contributions)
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

fn read_contribution<R: Read>(
    section: &mut Section<'_, R>,
    curve: Curve,
) -> Result<PowersContribution, FormatError> {
    let mut take = |length: usize| {
        let mut bytes = vec![0; length];
        section.fill(&mut bytes).map(|()| bytes)
    };
    let (g1, g2) = (curve.g1_bytes(), curve.g2_bytes());
    let [tau1, tau2, alpha1, beta1, _beta2] =
        [take(g1)?, take(g2)?, take(g1)?, take(g1)?, take(g2)?];
    let ratios = [[take(g1)?, take(g1)?], [take(g1)?, take(g1)?], [take(g1)?, take(g1)?]];
    // The proofs that the contributor knew the three factors.
    take(3 * g2 + HASHES_BYTES)?;
    let (kind, length) = (section.u32()?, section.u32()? as usize);
    if kind > 1 || length > PARAMETERS_MAX {
        return Err(FormatError::malformed("has a contribution with unknown parameters"));
    }
    section.fill(&mut [0; PARAMETERS_MAX][..length])?;
    Ok(PowersContribution { secrets1: [tau1, alpha1, beta1], tau2, ratios, is_beacon: kind == 1 })
}

//! `.zkey` files: the Groth16 keys of snarkjs.
//!
//! Points are pairs of coordinates in Montgomery form, little-endian, with `R = 2^256` on BN254 and
//! `R = 2^384` on BLS12-381. A coordinate of G2 is `c0` and then `c1`. A point at infinity is all
//! zero. This module checks lengths and the header, but no point.

use std::io::{self, Read, Seek, Write};

use crate::contribution::{
    CONTRIBUTIONS_MAX, PARAMETERS_MAX, count_one_more, no_space, read_parameters, write_parameters,
};
use crate::r1cs::read_field;
use crate::sections::OTHER_CURVE;
use crate::{AnyFile, Beacon, Curve, FormatError, Section, Sections, Writer};

pub(crate) const MAGIC: [u8; 4] = *b"zkey";
pub(crate) const VERSION: u32 = 1;
const PROTOCOL: u32 = 1;
const HEADER: u32 = 2;
pub(crate) const CONTRIBUTIONS: u32 = 10;
const GROTH16: u32 = 1;
const PLONK: u32 = 2;
const FFLONK: u32 = 10;

/// A list of the key that has one entry for each wire, constraint or row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums)]
pub enum Part {
    /// One point of G1 for the constant 1 and for each public signal.
    Ic = 3,
    /// The entries of the matrices A and B: a count, and then for each entry the matrix (0 or 1),
    /// the constraint, the wire and the value times `R²`.
    Coefficients = 4,
    /// One point of G1 for each wire.
    A = 5,
    /// One point of G1 for each wire.
    B1 = 6,
    /// One point of G2 for each wire.
    B2 = 7,
    /// One point of G1 for each private wire. snarkjs calls this section C.
    L = 8,
    /// One point of G1 for each element of the domain: the Lagrange polynomials on its odd coset.
    H = 9,
}

/// The sizes of a key, and the points that enter every proof.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct ZkeyHeader {
    /// The curve of the key.
    pub curve: Curve,
    /// All wires, with the constant 1.
    pub wires: u32,
    /// The public signals, without the constant 1.
    pub public_signals: u32,
    /// The size of the domain, a power of two.
    pub domain: u32,
    /// `alpha` in G1.
    pub alpha1: Vec<u8>,
    /// `beta` in G1.
    pub beta1: Vec<u8>,
    /// `beta` in G2.
    pub beta2: Vec<u8>,
    /// `gamma` in G2.
    pub gamma2: Vec<u8>,
    /// `delta` in G1.
    pub delta1: Vec<u8>,
    /// `delta` in G2.
    pub delta2: Vec<u8>,
}

/// The second phase of a key's setup, as the key records it. Nothing of it has been checked.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct SetupRecord {
    /// The hash of the key before the first contribution.
    pub circuit_hash: [u8; 64],
    /// All contributions, the oldest first.
    pub contributions: Vec<ContributionRecord>,
}

/// How a contributor multiplied delta by a secret, with a proof that the contributor knew it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct ContributionRecord {
    /// `delta` in G1 after the contribution.
    pub delta1: Vec<u8>,
    /// A random point of G1.
    pub base1: Vec<u8>,
    /// `base1` times the secret.
    pub product1: Vec<u8>,
    /// A point of G2 that follows from `challenge`, times the secret.
    pub product2: Vec<u8>,
    /// The hash of everything before, of `base1` and of `product1`.
    pub challenge: [u8; 64],
    /// The contributor's name. Control characters are left out.
    pub name: Option<String>,
    /// Where the secret comes from, if it is public.
    pub beacon: Option<Beacon>,
}

impl Curve {
    /// The bytes of a point of G1 in a `.zkey`.
    #[must_use]
    pub const fn g1_bytes(self) -> usize {
        2 * self.base_modulus().len()
    }

    /// The bytes of a point of G2 in a `.zkey`.
    #[must_use]
    pub const fn g2_bytes(self) -> usize {
        4 * self.base_modulus().len()
    }
}

/// An open key, whose parts can be read one after the other.
#[derive(Clone)]
pub struct Zkey<R> {
    header: ZkeyHeader,
    pub(crate) sections: Sections<R>,
}

impl<R: Read + Seek> Zkey<R> {
    /// Reads the header, and checks the length of each list of points.
    ///
    /// # Errors
    /// Fails if the file is damaged, is for another curve, or is no key for Groth16. Whether
    /// anyone could forge proofs for the key is checked when it is loaded.
    pub fn open(file: R) -> Result<Zkey<R>, FormatError> {
        let mut sections = Sections::open(file, MAGIC, &[VERSION])?;
        let header = read_header(&mut sections)?;
        check_lengths(&header, &sections)?;
        Ok(Zkey { header, sections })
    }

    /// The same key, without the type of its file. Functions that take this are compiled once, and
    /// not for each caller.
    pub fn as_any_file(&mut self) -> Zkey<&mut dyn AnyFile> {
        Zkey { header: self.header.clone(), sections: self.sections.as_any_file() }
    }

    /// As [`Self::as_any_file`]. Threads can read clones of the result at the same time.
    pub fn shared(&mut self) -> Zkey<crate::SharedFile<'_>>
    where
        R: Send,
    {
        Zkey { header: self.header.clone(), sections: self.sections.shared() }
    }

    /// The sizes and the points that enter every proof.
    pub const fn header(&self) -> &ZkeyHeader {
        &self.header
    }

    /// Goes to the beginning of a part.
    ///
    /// # Errors
    /// Fails if the file has no such section.
    pub fn part(&mut self, part: Part) -> Result<Section<'_, R>, FormatError> {
        self.sections.section(part as u32)
    }

    /// Whether the key has a record of its setup. Keys that other programs converted may have none.
    #[must_use]
    pub fn has_setup_record(&self) -> bool {
        self.sections.length(CONTRIBUTIONS) > 0
    }

    /// Reads the record of the setup's second phase.
    ///
    /// # Errors
    /// Fails if the record is damaged or has more than 16,384 contributions.
    pub fn setup_record(&mut self) -> Result<SetupRecord, FormatError> {
        let curve = self.header.curve;
        let mut section = self.sections.section(CONTRIBUTIONS)?;
        let circuit_hash = section.bytes()?;
        let count = section.u32()?;
        if count > CONTRIBUTIONS_MAX {
            return Err(FormatError::malformed(format!("claims to have {count} contributions")));
        }
        // Grows with the bytes that are read, because the count may be false.
        let mut contributions = Vec::new();
        for _ in 0..count {
            contributions.push(read_contribution(&mut section, curve)?);
        }
        section.end()?;
        Ok(SetupRecord { circuit_hash, contributions })
    }

    /// The bytes of the record with one more contribution, for [`ZkeyWriter::finish_with`]. The
    /// earlier ones stay as they are.
    ///
    /// # Errors
    /// Fails if the record is damaged or full.
    pub fn record_with(&mut self, next: &ContributionRecord) -> Result<Vec<u8>, FormatError> {
        self.setup_record()?;
        let mut section = self.sections.section(CONTRIBUTIONS)?;
        let mut record = section.take(section.left() as usize)?;
        count_one_more(&mut record[64..]).ok_or_else(no_space)?;
        let ContributionRecord { delta1, base1, product1, product2, challenge, name, beacon } =
            next;
        record.extend([&delta1[..], base1, product1, product2, challenge].concat());
        write_parameters(name.as_deref(), beacon.as_ref(), &mut record).ok_or_else(no_space)?;
        Ok(record)
    }
}

impl ZkeyHeader {
    /// Reads the header of a key whose lists may still be missing.
    pub fn read(file: impl Read + Seek) -> Result<Self, FormatError> {
        read_header(&mut Sections::open(file, MAGIC, &[VERSION])?)
    }
}

fn read_header(sections: &mut Sections<impl Read + Seek>) -> Result<ZkeyHeader, FormatError> {
    let malformed = |reason: String| Err(FormatError::malformed(reason));
    check_protocol(sections.section(PROTOCOL)?.u32()?)?;
    let mut section = sections.section(HEADER)?;
    let base_bytes = section.u32()? as usize;
    if !Curve::ALL.iter().any(|curve| curve.base_modulus().len() == base_bytes) {
        return Err(FormatError::Unsupported(OTHER_CURVE));
    }
    let mut base = vec![0; base_bytes];
    section.fill(&mut base)?;
    let curve = read_field(&mut section)?;
    if curve.base_modulus() != base {
        return malformed("has the base field of another curve than its scalar field".into());
    }
    let [wires, public_signals, domain] = [section.u32()?, section.u32()?, section.u32()?];
    let mut point = |length: usize| section.take(length);
    let g1 = curve.g1_bytes();
    let g2 = curve.g2_bytes();
    let [alpha1, beta1] = [point(g1)?, point(g1)?];
    let [beta2, gamma2] = [point(g2)?, point(g2)?];
    let delta1 = point(g1)?;
    let delta2 = point(g2)?;
    section.end()?;
    if wires <= public_signals {
        return malformed("has fewer wires than public signals".into());
    }
    if !domain.is_power_of_two() {
        return malformed(format!("has a domain of {domain} elements, no power of two"));
    }
    Ok(ZkeyHeader {
        curve,
        wires,
        public_signals,
        domain,
        alpha1,
        beta1,
        beta2,
        gamma2,
        delta1,
        delta2,
    })
}

fn check_protocol(protocol: u32) -> Result<(), FormatError> {
    match protocol {
        GROTH16 => Ok(()),
        PLONK => Err(FormatError::Unsupported(
            "is a PLONK key, and zkpnet proves only Groth16: make a key with `zkpnet groth16 setup`",
        )),
        FFLONK => Err(FormatError::Unsupported(
            "is a FFLONK key, and zkpnet proves only Groth16: make a key with `zkpnet groth16 setup`",
        )),
        _ => Err(FormatError::malformed("is no key for Groth16")),
    }
}

fn read_contribution<R: Read>(
    section: &mut Section<'_, R>,
    curve: Curve,
) -> Result<ContributionRecord, FormatError> {
    let g1 = curve.g1_bytes();
    let g2 = curve.g2_bytes();
    let [delta1, base1, product1] = [section.take(g1)?, section.take(g1)?, section.take(g1)?];
    let product2 = section.take(g2)?;
    let challenge = section.bytes()?;
    let kind = section.u32()?;
    let length = section.u32()? as usize;
    let malformed = || FormatError::malformed("has a contribution with unknown parameters");
    if length > PARAMETERS_MAX {
        return Err(malformed());
    }
    let (name, beacon) = read_parameters(&section.take(length)?).ok_or_else(malformed)?;
    if kind != u32::from(beacon.is_some()) {
        return Err(malformed());
    }
    Ok(ContributionRecord { delta1, base1, product1, product2, challenge, name, beacon })
}

fn check_lengths<R: Read + Seek>(
    header: &ZkeyHeader,
    sections: &Sections<R>,
) -> Result<(), FormatError> {
    let ZkeyHeader { curve, wires, public_signals, domain, .. } = header;
    let wires = u64::from(*wires);
    let ic = u64::from(*public_signals) + 1;
    let g1 = curve.g1_bytes();
    let g2 = curve.g2_bytes();
    let lists = [
        (Part::Ic, ic, g1),
        (Part::A, wires, g1),
        (Part::B1, wires, g1),
        (Part::B2, wires, g2),
        (Part::L, wires - ic, g1),
        (Part::H, u64::from(*domain), g1),
    ];
    for (part, points, bytes) in lists {
        sections.check_length(part as u32, points * bytes as u64)?;
    }
    Ok(())
}

/// Writes a key part by part. Each part must be written once.
pub struct ZkeyWriter<W>(Writer<W>);

impl<W: Write + Seek> ZkeyWriter<W> {
    /// Writes the header of a key without contributions.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn new(file: W, header: &ZkeyHeader) -> io::Result<Self> {
        let mut writer = Writer::new(file, MAGIC, VERSION, 10)?;
        writer.section(PROTOCOL, |file| file.write_all(&GROTH16.to_le_bytes()))?;
        writer.section(HEADER, |file| {
            let ZkeyHeader { curve, wires, public_signals, domain, .. } = header;
            file.write_all(&(curve.base_modulus().len() as u32).to_le_bytes())?;
            file.write_all(curve.base_modulus())?;
            file.write_all(&32u32.to_le_bytes())?;
            file.write_all(curve.scalar_modulus())?;
            [wires, public_signals, domain]
                .iter()
                .try_for_each(|count| file.write_all(&count.to_le_bytes()))?;
            let points = [
                &header.alpha1,
                &header.beta1,
                &header.beta2,
                &header.gamma2,
                &header.delta1,
                &header.delta2,
            ];
            points.iter().try_for_each(|point| file.write_all(point))
        })?;
        Ok(Self(writer))
    }

    /// Writes a part.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn part(
        &mut self,
        part: Part,
        write: impl FnOnce(&mut W) -> io::Result<()>,
    ) -> io::Result<()> {
        self.0.section(part as u32, write)
    }

    /// As [`Self::part`], for content that can fail in its own ways.
    ///
    /// # Errors
    /// Fails if `write` fails, or if the file cannot be written.
    pub fn try_part<E: From<io::Error>>(
        &mut self,
        part: Part,
        write: impl FnOnce(&mut W) -> Result<(), E>,
    ) -> Result<(), E> {
        self.0.try_section(part as u32, write)
    }

    /// Writes an empty list of contributions, and returns the file.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn finish(self) -> io::Result<W> {
        self.finish_setup([0; 64])
    }

    /// As [`Self::finish`], with the hash that a ceremony begins with.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn finish_setup(self, circuit_hash: [u8; 64]) -> io::Result<W> {
        self.finish_with(&[&circuit_hash[..], &0u32.to_le_bytes()].concat())
    }

    /// Writes a record from [`Zkey::record_with`], and returns the file.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn finish_with(mut self, record: &[u8]) -> io::Result<W> {
        self.0.section(CONTRIBUTIONS, |file| file.write_all(record))?;
        let mut file = self.0.finish();
        file.flush()?;
        Ok(file)
    }
}

//! The layout of a key in bellman's format for ceremonies, which is called `MPCParameters`.
//!
//! It has alpha, beta, gamma and delta, six lists, the circuit hash and the contributions. Each
//! list and the contributions begin with their count, in four big-endian bytes.

use std::io::{self, SeekFrom};

use ark_ec::AffineRepr;
use zkpnet_circom::{AnyFile, ContributionRecord, Curve, Part, SetupRecord};
use zkpnet_groth16_core::curves::{Engine, same_ratio};
use zkpnet_groth16_core::lists::Required;
use zkpnet_groth16_core::points::to_zkey;

use super::transcript::{PublicKey, check_contributions};
use crate::exchange::{Form, Reader};
use crate::{Exchange, Output, SetupError, StepError};

const KIND: Exchange = Exchange::Parameters;
/// The lists, in the order of the file.
pub(super) const PARTS: [Part; 6] = [Part::Ic, Part::H, Part::L, Part::A, Part::B1, Part::B2];

/// Where the points of a list begin, and how many there are.
#[derive(Clone, Copy, Default)]
pub(super) struct Span {
    pub(super) start: u64,
    pub(super) len: usize,
}

pub(crate) struct Layout {
    pub(super) deltas: u64,
    pub(super) lists: [Span; 6],
    /// Where the circuit hash begins.
    pub(super) record: u64,
    contributions: usize,
}

impl Layout {
    /// `None` unless the counts lead exactly to the end of the file.
    pub(crate) fn find(file: &mut dyn AnyFile, curve: Curve) -> io::Result<Option<Self>> {
        let [g1, g2] = [curve.g1_bytes() as u64, curve.g2_bytes() as u64];
        let end = file.seek(SeekFrom::End(0))?;
        let mut span_at = |index: u64| -> io::Result<Span> {
            let mut count = [0; 4];
            if index + 4 <= end {
                file.seek(SeekFrom::Start(index))?;
                file.read_exact(&mut count)?;
            }
            Ok(Span { start: index + 4, len: u32::from_be_bytes(count) as usize })
        };
        let mut index = 3 * (g1 + g2);
        let mut lists = [Span::default(); 6];
        for (span, part) in lists.iter_mut().zip(PARTS) {
            *span = span_at(index)?;
            index = span.start + span.len as u64 * if part == Part::B2 { g2 } else { g1 };
        }
        let Span { start, len } = span_at(index + 64)?;
        let layout = Self { deltas: 2 * (g1 + g2), lists, record: index, contributions: len };
        Ok((start + len as u64 * (3 * g1 + g2 + 64) == end).then_some(layout))
    }
}

/// An open file whose contributions are valid, and lead to its delta.
pub(super) struct Parameters<'a, E: Engine> {
    pub(super) reader: Reader<'a>,
    pub(super) layout: Layout,
    pub(super) delta1: E::G1Affine,
    pub(super) delta2: E::G2Affine,
    /// The format has no names, and does not mark beacons.
    pub(super) record: SetupRecord,
}

impl<'a, E: Engine> Parameters<'a, E> {
    pub(super) fn open(file: &'a mut dyn AnyFile) -> Result<Self, StepError> {
        let layout = Layout::find(file, E::CURVE).map_err(|error| KIND.unreadable(&error))?;
        let misfit = || KIND.refused(format!("is incomplete, or no such key on {}", E::CURVE));
        let layout = layout.ok_or_else(misfit)?;
        let mut reader = Reader { file, kind: KIND };
        reader.seek(SeekFrom::Start(layout.deltas))?;
        let delta1 = reader.point::<E::Group1>()?;
        let delta2 = reader.point::<E::Group2>()?;
        reader.seek(SeekFrom::Start(layout.record))?;
        let circuit_hash = reader.hash()?;
        reader.seek(SeekFrom::Current(4))?;
        let contributions = (0..layout.contributions).map(|_| read_contribution::<E>(&mut reader));
        let contributions = contributions.collect::<Result<_, _>>()?;
        let record = SetupRecord { circuit_hash, contributions };
        let generators = (E::G1Affine::generator(), E::G2Affine::generator());
        if check_contributions::<E>(&record)?.0 != delta1
            || !same_ratio::<E>([generators.0, delta1], [generators.1, delta2])
        {
            return Err(SetupError::Delta.into());
        }
        Ok(Self { reader, layout, delta1, delta2, record })
    }

    /// Gives a list of G1 in chunks, each with the place of its first point. All are in the group.
    pub(super) fn list(
        &mut self,
        span: Span,
        take: impl FnMut(usize, &mut [E::G1Affine]) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        self.reader.seek(SeekFrom::Start(span.start))?;
        self.reader.list::<E::Group1>(span.len, Form::Whole, Required::InSubgroup, take)
    }
}

fn read_contribution<E: Engine>(reader: &mut Reader<'_>) -> Result<ContributionRecord, StepError> {
    Ok(ContributionRecord {
        delta1: to_zkey(&[reader.point::<E::Group1>()?]),
        base1: to_zkey(&[reader.point::<E::Group1>()?]),
        product1: to_zkey(&[reader.point::<E::Group1>()?]),
        product2: to_zkey(&[reader.point::<E::Group2>()?]),
        challenge: reader.hash()?,
        name: None,
        beacon: None,
    })
}

pub(super) fn write_count(count: usize, file: &mut dyn Output) -> io::Result<()> {
    file.write_all(&(count as u32).to_be_bytes())
}

/// Writes the end of the file.
pub(super) fn write_record<E: Engine>(
    record: &SetupRecord,
    file: &mut dyn Output,
) -> Result<(), StepError> {
    file.write_all(&record.circuit_hash)?;
    write_count(record.contributions.len(), file)?;
    for (number, record) in (1..).zip(&record.contributions) {
        let defect = "has a point that is not in its group";
        let key =
            PublicKey::<E>::read(record).ok_or(SetupError::Contribution { number, defect })?;
        file.write_all(&key.hashed(&record.challenge))?;
    }
    Ok(file.flush()?)
}

//! Writes the file that follows a contribution to the first phase, wherever its points come from.
//!
//! The hash of the response covers the new points, compressed, and then the proofs. The next
//! challenge covers that hash and the new points again, so the new file is read once more.

use std::io::{self, Seek, SeekFrom};

use blake2::{Blake2b512, Digest};
use zkpnet_circom::{PowersContribution, PowersList as List, Ptau, PtauWriter};
use zkpnet_groth16_core::PointChecks;
use zkpnet_groth16_core::curves::{ArkBridge, Engine};
use zkpnet_groth16_core::points::{Point, all_compressed, all_to_be, to_zkey};
use zkpnet_groth16_core::progress::Watch;

use super::blake2b::Resumable;
use super::transcript::Proofs;
use crate::ptau::{PowersFile, for_chunks};
use crate::{Contribution, Output, Response, StepError};

/// Gives the new points.
pub(super) trait Source {
    /// Gives a list in chunks, each with the place of its first point.
    fn list<C: ArkBridge>(
        &mut self,
        list: List,
        take: impl FnMut(usize, &mut [C::Point]) -> Result<(), StepError>,
    ) -> Result<(), StepError>;
}

pub(super) struct Successor<'a> {
    writer: PtauWriter<&'a mut dyn Output>,
    /// The hash of the response so far.
    hash: Resumable,
    /// snarkjs hashes as many points at once as fit these bytes. The stored state of the hash shows
    /// where the last portion began.
    portion_bytes: usize,
    pub(super) record: PowersContribution,
}

impl<'a> Successor<'a> {
    /// Writes the lists, and notes their first points in the record.
    pub(super) fn begin<E: Engine>(
        new: &'a mut dyn Output,
        power: u32,
        challenge: &[u8; 64],
        portion_bytes: usize,
        source: &mut impl Source,
    ) -> Result<Self, StepError> {
        let writer = PtauWriter::new(new, E::CURVE, [power; 2], false)?;
        let record = PowersContribution::default();
        let mut this = Self { writer, hash: Resumable::new(), portion_bytes, record };
        this.hash.update(challenge);
        this.record.secrets1[0] = this.list::<E::Group1>(source, List::Tau1)?;
        this.record.tau2 = this.list::<E::Group2>(source, List::Tau2)?;
        this.record.secrets1[1] = this.list::<E::Group1>(source, List::Alpha1)?;
        this.record.secrets1[2] = this.list::<E::Group1>(source, List::Beta1)?;
        this.record.beta2 = this.list::<E::Group2>(source, List::Beta2)?;
        Ok(this)
    }

    /// Returns the point for the record.
    fn list<C: ArkBridge>(
        &mut self,
        source: &mut impl Source,
        list: List,
    ) -> Result<Vec<u8>, StepError> {
        let Self { writer, hash, portion_bytes, .. } = self;
        let portion = *portion_bytes / C::Point::BYTES * (C::Point::BYTES / 2);
        let mut for_record = Vec::new();
        let mut unhashed = Vec::new();
        writer.list(list, |file| {
            source.list::<C>(list, |first, points| {
                if first == 0 {
                    for_record = to_zkey(&[points[first_changed(list)]]);
                }
                file.write_all(&to_zkey(points))?;
                unhashed.extend(all_compressed(points));
                let whole = unhashed.drain(..unhashed.len() / portion * portion);
                whole.as_slice().chunks(portion).for_each(|bytes| hash.update(bytes));
                Ok(())
            })
        })?;
        hash.update(&unhashed);
        Ok(for_record)
    }

    /// Completes the record. `extend` gives the bytes of all records, which end with this one.
    pub(super) fn finish<E: Engine>(
        self,
        proofs: &Proofs<E>,
        extend: impl FnOnce(&PowersContribution) -> Result<Vec<u8>, StepError>,
        watch: Watch<'_>,
    ) -> Result<Response, StepError> {
        let Self { mut writer, hash, mut record, .. } = self;
        proofs.write(&mut record);
        record.partial_hash = hash.stored();
        let hash = proofs.response(hash);
        // The file can be opened once it has a record. The real one is longer, and replaces this.
        let end = writer.file().stream_position()?;
        writer.record(&[])?;
        let mut written = Ptau::open(writer.file()).map_err(StepError::powers_file)?;
        record.next_challenge =
            write_challenge::<E>(&mut written.as_any_file(), &hash, &mut io::sink(), watch)?;
        writer.file().seek(SeekFrom::Start(end))?;
        writer.record(&extend(&record)?)?;
        writer.file().flush()?;
        let contribution = Contribution { name: record.name, hash, beacon: record.beacon };
        Ok(Response { contribution, next_challenge: record.next_challenge })
    }
}

/// The first point that a contribution changes. The powers of tau keep their generator.
pub(super) fn first_changed(list: List) -> usize {
    usize::from(matches!(list, List::Tau1 | List::Tau2))
}

/// Writes the challenge that follows a response, and returns its hash.
pub(super) fn write_challenge<E: Engine>(
    file: &mut PowersFile<'_>,
    response: &[u8; 64],
    to: &mut dyn io::Write,
    watch: Watch<'_>,
) -> Result<[u8; 64], StepError> {
    fn add<C: ArkBridge>(
        file: &mut PowersFile<'_>,
        list: List,
        take: &mut dyn FnMut(&[u8]) -> Result<(), StepError>,
    ) -> Result<(), StepError> {
        let indices = 0..list.points(file.power());
        let checks = PointChecks::AlreadyDone;
        for_chunks::<C, _>(file, list, indices, checks, |_, points| take(&all_to_be(points)))
    }
    let mut hash = Blake2b512::new();
    let mut take = |bytes: &[u8]| -> Result<(), StepError> {
        hash.update(bytes);
        to.write_all(bytes)?;
        Ok(watch.check()?)
    };
    take(response)?;
    for list in List::CONTRIBUTED {
        let add = if list.is_in_g2() { add::<E::Group2> } else { add::<E::Group1> };
        add(file, list, &mut take)?;
    }
    Ok(hash.finalize().into())
}

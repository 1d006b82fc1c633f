//! Writes a proving key of arkworks as a `.zkey`, and checks the result.

use std::io::{self, BufWriter, Read, Seek, Write};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use thiserror::Error;
use zkpnet_algebra::parallel;
use zkpnet_circom::{
    AnyFile, ArkworksKey, ArkworksTerm, Curve, FormatError, Part, Zkey, ZkeyHeader, ZkeyWriter,
};

use super::check::{check_lists, check_size, points_to_check};
use super::coefficients::Encoder;
use super::reduction::has_circom_reduction;
use super::verifying_key::{check_key, read_verifying_key};
use crate::curves::{Engine, VerifyingKey};
use crate::lists::chunk_len;
use crate::points::{Element, Point, finite, from_arkworks, to_zkey};
use crate::progress::{KeygenPhase, KeygenProgress, Stop, Watch};
use crate::r1cs::terms::Entry;
use crate::{LoadError, TestKeys};

/// Points that one task decodes. A compressed one takes a square root.
const PARALLEL_CHUNK_LEN: usize = 1 << 9;

/// Why a key was not converted.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ConvertError {
    /// The key fails a check that every `.zkey` must pass.
    #[error(transparent)]
    Key(#[from] LoadError),
    /// The list H has the right length, but would give false proofs.
    #[error(
        "the key was not made for circom's reduction, or is damaged: its list H does not fit its \
         matrices. On BLS12-381, a setup in arkworks uses other roots of unity than circom's. Make \
         a new key with `zkpnet groth16 setup`"
    )]
    OtherReduction,
    /// The new file cannot be written.
    #[error(transparent)]
    Write(#[from] io::Error),
}

impl From<FormatError> for ConvertError {
    fn from(error: FormatError) -> Self {
        Self::Key(error.into())
    }
}

impl ConvertError {
    /// As [`LoadError::is_forgeable`].
    #[must_use]
    pub const fn is_forgeable(&self) -> bool {
        matches!(self, Self::Key(error) if error.is_forgeable())
    }
}

type OldKey<'a> = ArkworksKey<&'a mut dyn AnyFile>;

/// A file, whatever its type.
trait Output: Read + Write + Seek {}
impl<T: Read + Write + Seek> Output for T {}

/// Writes the same points and matrices to an empty file, with no contribution in its record. The
/// work runs on the caller's rayon pool.
///
/// # Errors
/// Fails if the key is refused, or if the file cannot be written. The caller must remove it then.
pub fn convert_arkworks(
    old: OldKey<'_>,
    mut new: impl Read + Write + Seek,
    test_keys: TestKeys,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<(), ConvertError> {
    convert_any(old, &mut new, test_keys, Watch { progress, stop })
}

/// Has no type parameters, so that this crate compiles the arithmetic.
#[inline(never)]
fn convert_any(
    mut old: OldKey<'_>,
    new: &mut dyn Output,
    test_keys: TestKeys,
    watch: Watch<'_>,
) -> Result<(), ConvertError> {
    match old.encoded_header().curve {
        Curve::Bls12_381 => convert::<Bls12_381>(&mut old, new, test_keys, watch),
        Curve::Bn254 => convert::<Bn254>(&mut old, new, test_keys, watch),
    }
}

fn convert<E: Engine>(
    old: &mut OldKey<'_>,
    mut new: &mut dyn Output,
    test_keys: TestKeys,
    watch: Watch<'_>,
) -> Result<(), ConvertError> {
    let sizes = old.encoded_header();
    check_size::<E>(sizes)?;
    // Each point is decoded and checked, and those of H are also summed.
    let public = sizes.public_signals as usize + 1;
    watch.progress.expect(public + 2 * points_to_check(sizes) + sizes.domain as usize);
    watch.progress.enter(KeygenPhase::Points);
    let vk = verifying_key::<E>(old, watch)?;
    // A test key is refused before the long work.
    check_key(&vk, test_keys)?;
    write(old, &vk, new, watch)?;

    let mut file = Zkey::open(&mut new as &mut dyn AnyFile)?;
    let vk = read_verifying_key::<E>(&mut file, test_keys)?;
    check_lists(None, &mut file, &vk, watch)?;
    if !has_circom_reduction(&mut file, &vk, watch)? {
        return Err(ConvertError::OtherReduction);
    }
    watch.progress.enter(KeygenPhase::Finished);
    Ok(())
}

fn verifying_key<E: Engine>(
    old: &mut OldKey<'_>,
    watch: Watch<'_>,
) -> Result<VerifyingKey<E>, ConvertError> {
    let mut ic = Vec::new();
    read_points::<E::G1Affine>(old, Part::Ic, watch, |points| {
        ic.extend_from_slice(points);
        Ok(())
    })?;
    let ZkeyHeader { alpha1, beta1, beta2, gamma2, delta1, delta2, .. } = old.encoded_header();
    Ok(VerifyingKey {
        alpha1: finite("alpha1", from_arkworks(E::CURVE, alpha1))?,
        beta1: finite("beta1", from_arkworks(E::CURVE, beta1))?,
        beta2: finite("beta2", from_arkworks(E::CURVE, beta2))?,
        gamma2: finite("gamma2", from_arkworks(E::CURVE, gamma2))?,
        delta1: finite("delta1", from_arkworks(E::CURVE, delta1))?,
        delta2: finite("delta2", from_arkworks(E::CURVE, delta2))?,
        ic,
    })
}

fn write<E: Engine>(
    old: &mut OldKey<'_>,
    vk: &VerifyingKey<E>,
    new: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), ConvertError> {
    let header = ZkeyHeader {
        alpha1: to_zkey(&[vk.alpha1]),
        beta1: to_zkey(&[vk.beta1]),
        beta2: to_zkey(&[vk.beta2]),
        gamma2: to_zkey(&[vk.gamma2]),
        delta1: to_zkey(&[vk.delta1]),
        delta2: to_zkey(&[vk.delta2]),
        ..old.encoded_header().clone()
    };
    let mut writer = ZkeyWriter::new(BufWriter::new(new), &header)?;
    writer.part(Part::Ic, |file| file.write_all(&to_zkey(&vk.ic)))?;
    writer.try_part(Part::Coefficients, |file| write_terms::<E::ScalarField>(old, file, watch))?;
    for part in [Part::A, Part::B1, Part::B2, Part::L, Part::H] {
        writer.try_part(part, |file| match part {
            Part::B2 => copy_points::<E::G2Affine>(old, part, file, watch),
            _ => copy_points::<E::G1Affine>(old, part, file, watch),
        })?;
    }
    Ok(writer.finish().map(drop)?)
}

fn write_terms<F: Element>(
    old: &mut OldKey<'_>,
    file: &mut dyn Write,
    watch: Watch<'_>,
) -> Result<(), ConvertError> {
    file.write_all(&old.term_count().to_le_bytes())?;
    let encoder = Encoder::new();
    let mut bytes = Vec::new();
    old.terms(|ArkworksTerm { matrix, row, wire, coefficient, .. }| {
        let value = F::from_le(&coefficient).ok_or(LoadError::Coefficient)?;
        bytes.clear();
        encoder.push(Entry { matrix, row: row as usize, wire: wire as usize, value }, &mut bytes);
        file.write_all(&bytes)?;
        Ok(watch.check()?)
    })
}

fn copy_points<A: Point>(
    old: &mut OldKey<'_>,
    part: Part,
    file: &mut dyn Write,
    watch: Watch<'_>,
) -> Result<(), ConvertError> {
    read_points::<A>(old, part, watch, |points| file.write_all(&to_zkey(points)))
}

/// Decodes a list in chunks.
fn read_points<A: Point>(
    old: &mut OldKey<'_>,
    part: Part,
    watch: Watch<'_>,
    mut take: impl FnMut(&[A]) -> io::Result<()>,
) -> Result<(), ConvertError> {
    let curve = old.encoded_header().curve;
    let size = if old.is_compressed() { A::BYTES / 2 } else { A::BYTES };
    let mut section = old.points(part)?;
    let mut first = 0;
    while section.left() > 0 {
        let mut bytes = vec![0; section.left().min((chunk_len() * size) as u64) as usize];
        section.fill(&mut bytes)?;
        let decode = |(task, bytes): (usize, &[u8])| -> Result<Vec<A>, LoadError> {
            let decode_one = |(index, bytes)| {
                from_arkworks(curve, bytes).map_err(|defect| LoadError::Point {
                    point: format!("number {index} of list {part:?}"),
                    defect,
                })
            };
            (first + task * PARALLEL_CHUNK_LEN..).zip(bytes.chunks(size)).map(decode_one).collect()
        };
        for points in parallel::map(bytes.chunks(PARALLEL_CHUNK_LEN * size).enumerate(), decode) {
            take(&points?)?;
        }
        first += bytes.len() / size;
        watch.advance(bytes.len() / size)?;
    }
    Ok(())
}

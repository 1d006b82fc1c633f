//! The beginning of the second phase: the key of a circuit while gamma and delta are 1.
//!
//! The parts are written in snarkjs' order, which is also that of the circuit hash.

use std::io::{SeekFrom, Write};

use ark_ec::AffineRepr;
use zkpnet_circom::{Artifact, CurveMismatch, Part, PowersList as List, ZkeyHeader, ZkeyWriter};
use zkpnet_groth16_core::batched::WEIGHT_IN_G2;
use zkpnet_groth16_core::curves::{ArkBridge, Engine};
use zkpnet_groth16_core::lists::{Required, chunk_len};
use zkpnet_groth16_core::points::{Element, to_zkey};
use zkpnet_groth16_core::progress::Watch;
use zkpnet_groth16_core::r1cs::terms::{Entry, Source};
use zkpnet_groth16_core::zkey::check::check_size;
use zkpnet_groth16_core::zkey::coefficients::Encoder;
use zkpnet_groth16_core::{LoadError, TestKeys};

use super::circuit_hash::CircuitHash;
use super::columns::{COMBINED, Columns, Factors, OF_A, OF_B1, OF_B2, Window};
use crate::phase1::verify::check_lengths;
use crate::ptau::{Powers, PowersFile, points};
use crate::weak_powers::check_powers_record;
use crate::{Output, SetupError, StepError};

/// Bytes of coefficients that are written at once.
const BUFFER_BYTES: usize = 1 << 18;

type KeyWriter<'a> = ZkeyWriter<&'a mut dyn Output>;

pub(crate) fn write<E: Engine>(
    source: &mut Source<'_>,
    ptau: &mut PowersFile<'_>,
    test_keys: TestKeys,
    file: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<[u8; 64], StepError> {
    let (header, powers) = admitted::<E>(source, ptau, test_keys)?;
    let wires = header.wires as usize;
    let domain = header.domain as usize;
    watch.progress.expect((3 + WEIGHT_IN_G2) * wires);
    let mut writer = ZkeyWriter::new(file, &header)?;
    writer.try_part(Part::Coefficients, |file| {
        coefficients::<E::ScalarField>(source, *file, watch)
    })?;
    // The check of the key finds points outside of their groups. Here that would take most of the
    // time.
    let mut columns = Columns { source, ptau, domain, required: Required::OnCurve, watch };
    let mut windows = columns.windows(COMBINED).into_iter();
    let mut first = columns.window::<E::Group1>(COMBINED, windows.next().unwrap_or_default())?;
    let ic = first.take_first(header.public_signals as usize + 1);
    writer.part(Part::Ic, |file| file.write_all(&to_zkey(&ic)))?;
    writer.try_part(Part::H, |file| quotient::<E>(columns.ptau, domain, *file, watch))?;
    let mut hash = CircuitHash::begin([wires, domain], &ic, columns.ptau, &powers, watch)?;
    writer.try_part(Part::L, |file| {
        append(first, &mut hash, *file)?;
        windows.try_for_each(|window| {
            append(columns.window::<E::Group1>(COMBINED, window)?, &mut hash, *file)
        })
    })?;
    let mut lists = Lists { columns, writer, hash };
    lists.write::<E::Group1>(Part::A, OF_A)?;
    lists.write::<E::Group1>(Part::B1, OF_B1)?;
    lists.write::<E::Group2>(Part::B2, OF_B2)?;
    let hash = lists.hash.end();
    lists.writer.finish_setup(hash)?;
    Ok(hash)
}

/// Checks that the powers suit the circuit. This takes the same short time for all sizes.
fn admitted<E: Engine>(
    source: &Source<'_>,
    ptau: &mut PowersFile<'_>,
    test_keys: TestKeys,
) -> Result<(ZkeyHeader, Powers<E>), StepError> {
    CurveMismatch::check((Artifact::Powers, ptau.curve()), (Artifact::Constraints, E::CURVE))
        .map_err(SetupError::Curve)?;
    let r1cs = source.header();
    let domain = r1cs.domain();
    if ptau.power() < domain.ilog2() {
        return Err(StepError::TooSmall { power: ptau.power(), needed: domain.ilog2() });
    }
    check_lengths(ptau)?;
    let powers = Powers::<E>::read(ptau, domain, test_keys)?;
    if let (TestKeys::Refuse, Some(tau1)) = (test_keys, powers.tau1) {
        check_powers_record::<E>([tau1, powers.alpha1, powers.beta1], ptau)?;
    }
    let one2 = to_zkey(&[E::G2Affine::generator()]);
    let header = ZkeyHeader {
        curve: E::CURVE,
        wires: r1cs.wires,
        public_signals: r1cs.public_signals(),
        domain: domain as u32,
        alpha1: to_zkey(&[powers.alpha1]),
        beta1: to_zkey(&[powers.beta1]),
        beta2: to_zkey(&[powers.beta2]),
        gamma2: one2.clone(),
        delta1: to_zkey(&[E::G1Affine::generator()]),
        delta2: one2,
    };
    check_size::<E>(&header)?;
    Ok((header, powers))
}

/// Writes the entries of the matrices A and B, after their number.
fn coefficients<F: Element>(
    source: &mut Source<'_>,
    file: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    let start = file.stream_position()?;
    let encoder = Encoder::<F>::new();
    let mut count = 0u32;
    let mut bytes = vec![0; 4];
    let each = |Entry { matrix, row, wire, value }: Entry<&[u8; 32]>| {
        if matrix < 2 {
            count = count.checked_add(1).ok_or(LoadError::TooLarge)?;
            let value = F::from_le(value).ok_or(LoadError::Coefficient)?;
            encoder.push(Entry { matrix, row, wire, value }, &mut bytes);
        }
        if bytes.len() >= BUFFER_BYTES {
            file.write_all(bytes.drain(..).as_slice())?;
        }
        Ok::<(), StepError>(())
    };
    source.encoded(|_| true, watch, each)?;
    file.write_all(&bytes)?;
    file.seek(SeekFrom::Start(start))?;
    file.write_all(&count.to_le_bytes())?;
    file.seek(SeekFrom::End(0))?;
    Ok(())
}

/// Writes list H: the odd Lagrange polynomials on the domain of twice the size.
fn quotient<E: Engine>(
    ptau: &mut PowersFile<'_>,
    domain: usize,
    file: &mut dyn Output,
    watch: Watch<'_>,
) -> Result<(), StepError> {
    let start = 2 * domain - 1;
    let end = 4 * domain - 1;
    for first in (start..end).step_by(chunk_len()) {
        let indices = first..end.min(first + chunk_len());
        let all = points::<E::Group1>(ptau, List::Lagrange, indices, Required::OnCurve)?;
        file.write_all(&to_zkey(&all.into_iter().skip(1).step_by(2).collect::<Vec<_>>()))?;
        watch.check()?;
    }
    Ok(())
}

/// Writes and hashes the points of a window.
fn append<C: ArkBridge>(
    window: Window<C>,
    hash: &mut CircuitHash,
    file: &mut dyn Output,
) -> Result<(), StepError> {
    for points in window.chunks() {
        hash.add(&points);
        file.write_all(&to_zkey(&points))?;
    }
    Ok(())
}

/// Writes the lists that have a point for every wire.
struct Lists<'a, 'b, 'c, 'd> {
    columns: Columns<'a, 'b, 'c>,
    writer: KeyWriter<'d>,
    hash: CircuitHash,
}

impl Lists<'_, '_, '_, '_> {
    fn write<C: ArkBridge>(&mut self, part: Part, factors: Factors) -> Result<(), StepError> {
        let Self { columns, writer, hash } = self;
        hash.count(columns.source.header().wires as usize);
        writer.try_part(part, |file| {
            let mut windows = columns.windows(factors).into_iter();
            windows.try_for_each(|wires| append(columns.window::<C>(factors, wires)?, hash, *file))
        })
    }
}

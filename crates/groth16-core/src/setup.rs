//! Makes keys for development, in the format of snarkjs.
//!
//! As in the keys of snarkjs, gamma is the generator, so that others can contribute to the second
//! phase of the setup.

use std::io::{self, Seek, Write};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::AffineRepr;
use ark_ff::{FftField, PrimeField};
use rand_core::CryptoRng;
use thiserror::Error;
use zkpnet_algebra::msm::fixed_base::{BATCH, FixedBase};
use zkpnet_algebra::parallel;
use zkpnet_algebra::random::Sample;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{Curve, Part, R1cs, ZkeyHeader, ZkeyWriter};

use crate::curves::{ArkBridge, Engine, integer};
use crate::domain::psi;
use crate::points::{Element, to_zkey};
use crate::progress::{KeygenPhase, KeygenProgress, Stop};
use crate::r1cs::Constraints;
use crate::r1cs::terms::Entry;
use crate::zkey::coefficients::Encoder;

/// Why no key was made.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum GenerateError {
    /// The field has too few roots of unity for the circuit.
    #[error("the circuit is too large")]
    TooLarge,
    /// A coefficient is not below the field's modulus.
    #[error("the constraints have a coefficient above the field's modulus")]
    Coefficient,
    /// The file cannot be written.
    #[error("the key cannot be written: {0}")]
    Write(#[from] io::Error),
    /// The caller cancelled the work with [`Stop`]. The file is incomplete.
    #[error("the key was given up")]
    Stopped,
}

/// Makes a key and writes it as a `.zkey`.
///
/// The work runs on the caller's rayon pool. Another thread can watch `progress`. Anyone who knows
/// the random numbers of this call can prove false statements. They are wiped, but users of the
/// proofs must still trust the machine that made the key.
///
/// # Errors
/// Fails if the circuit is too large, if the file cannot be written, or if `stop` is set.
pub fn generate(
    r1cs: &R1cs,
    mut file: impl Write + Seek,
    rng: &mut impl CryptoRng,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<(), GenerateError> {
    generate_any(r1cs, &mut file, rng, progress, stop)
}

/// A file, whatever its type.
trait Output: Write + Seek {}
impl<T: Write + Seek> Output for T {}

/// Has no type parameters, so that this crate compiles the arithmetic.
#[inline(never)]
fn generate_any(
    r1cs: &R1cs,
    file: &mut dyn Output,
    mut rng: &mut dyn CryptoRng,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<(), GenerateError> {
    let rng = &mut rng;
    match r1cs.curve {
        Curve::Bls12_381 => generate_on::<Bls12_381>(r1cs, file, rng, progress, stop),
        Curve::Bn254 => generate_on::<Bn254>(r1cs, file, rng, progress, stop),
    }
}

fn generate_on<E: Engine>(
    r1cs: &R1cs,
    file: impl Write + Seek,
    rng: &mut impl CryptoRng,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<(), GenerateError> {
    progress.enter(KeygenPhase::Constraints);
    let constraints =
        Constraints::<E::ScalarField>::from_r1cs(r1cs).map_err(|_| GenerateError::Coefficient)?;
    if constraints.domain().ilog2() >= E::ScalarField::TWO_ADICITY {
        return Err(GenerateError::TooLarge);
    }
    progress.enter(KeygenPhase::Polynomials);
    let scalars = Scalars::random(&constraints, rng);
    progress.enter(KeygenPhase::Tables);
    let lists = [&scalars.ic, &scalars.a, &scalars.b, &scalars.l, &scalars.h];
    let in_g1 = lists.iter().map(|list| list.len()).sum();
    let in_g2 = scalars.b.len();
    progress.expect(in_g1 + in_g2);
    let (g1, g2) = rayon::join(|| tables::<E::Group1>(in_g1), || tables::<E::Group2>(in_g2));
    progress.enter(KeygenPhase::Points);
    let keygen = Points { progress, stop };
    let one = |value| std::slice::from_ref(value);
    let [alpha, beta, gamma, delta] = &*scalars.trapdoor else {
        return Err(GenerateError::TooLarge);
    };
    let header = ZkeyHeader {
        curve: E::CURVE,
        wires: r1cs.wires,
        public_signals: r1cs.public_signals(),
        domain: constraints.domain() as u32,
        alpha1: multiples(&g1, one(alpha)),
        beta1: multiples(&g1, one(beta)),
        beta2: multiples(&g2, one(beta)),
        gamma2: multiples(&g2, one(gamma)),
        delta1: multiples(&g1, one(delta)),
        delta2: multiples(&g2, one(delta)),
    };
    let mut writer = ZkeyWriter::new(file, &header)?;
    let written = (|| {
        writer.part(Part::Ic, |file| keygen.write(file, &g1, &scalars.ic))?;
        writer.part(Part::Coefficients, |file| write_coefficients::<E::ScalarField>(file, r1cs))?;
        writer.part(Part::A, |file| keygen.write(file, &g1, &scalars.a))?;
        writer.part(Part::B1, |file| keygen.write(file, &g1, &scalars.b))?;
        writer.part(Part::B2, |file| keygen.write(file, &g2, &scalars.b))?;
        writer.part(Part::L, |file| keygen.write(file, &g1, &scalars.l))?;
        writer.part(Part::H, |file| keygen.write(file, &g1, &scalars.h))?;
        writer.finish().map(drop)
    })();
    if written.is_err() && stop.is_stopped() {
        return Err(GenerateError::Stopped);
    }
    written?;
    progress.enter(KeygenPhase::Finished);
    Ok(())
}

/// The scalars by which the generators are multiplied to get the key's points. They are wiped.
struct Scalars<F: Copy> {
    /// alpha, beta, gamma and delta.
    trapdoor: Wiped<F>,
    ic: Wiped<F>,
    a: Wiped<F>,
    b: Wiped<F>,
    l: Wiped<F>,
    h: Wiped<F>,
}

impl<F: Element + PrimeField> Scalars<F> {
    fn random(constraints: &Constraints<F>, rng: &mut impl CryptoRng) -> Self {
        let len = constraints.domain();
        let psi = psi::<F>(len.ilog2());
        let mut trapdoor = Wiped::with_capacity(F::ZERO, 4);
        let mut secret = Wiped::with_capacity(F::ZERO, 3);
        trapdoor.push(nonzero(rng));
        trapdoor.push(nonzero(rng));
        trapdoor.push(F::ONE);
        trapdoor.push(nonzero(rng));
        // The point at which all polynomials are evaluated, and its n-th power. It is no 2n-th root
        // of unity.
        secret.push(nonzero(rng));
        secret.push(secret[0].pow([len as u64]));
        while secret[1].square() == F::ONE {
            secret[0] = nonzero(rng);
            secret[1] = secret[0].pow([len as u64]);
        }
        let [alpha, beta, _, delta] = [0, 1, 2, 3].map(|index| trapdoor[index]);
        // No inverse is of 0, as the secrets are not 0.
        let inverse = |value: F| value.inverse().unwrap_or(F::ZERO);
        let tau = secret[0];
        let power = secret[1];
        let from_delta = inverse(delta);
        let of_len = inverse(F::from(len as u64));
        // L_j(τ) = (τ^n − 1) / n · ω^j / (τ − ω^j) for the n-th roots. For the odd ones among the
        // 2n-th roots, it is (τ^2n − 1) / 2n · ψ^(2i + 1) / (τ − ψ^(2i + 1)).
        let used = constraints.rows_len();
        let rows = lagrange(tau, F::ONE, psi.square(), (power - F::ONE) * of_len, used);
        let scale = (power.square() - F::ONE) * of_len * inverse(F::from(2u64)) * from_delta;
        let h = lagrange(tau, psi, psi.square(), scale, len);
        let [a, b, c] = constraints.columns(&rows);
        let combined = |wires: std::ops::Range<usize>, factor: F| {
            let mut sums = Wiped::with_capacity(F::ZERO, wires.len());
            wires.for_each(|i| sums.push((a[i] * beta + b[i] * alpha + c[i]) * factor));
            sums
        };
        let private = constraints.public_signals() + 1;
        let ic = combined(0..private, F::ONE);
        let l = combined(private..constraints.wires(), from_delta);
        Self { trapdoor, ic, a, b, l, h }
    }
}

fn nonzero<F: Element>(rng: &mut impl CryptoRng) -> F {
    loop {
        let value = F::sample(&mut *rng);
        if value != F::ZERO {
            return value;
        }
    }
}

/// Elements that one task computes. There are enough of them to make its inversion negligible.
const PARALLEL_CHUNK_LEN: usize = 4096;

/// `scale · p_i / (tau − p_i)` for `p_i = first · ratio^i`. `tau` is none of them.
fn lagrange<F: Element>(tau: F, first: F, ratio: F, scale: F, len: usize) -> Wiped<F> {
    // That is `scale / (tau / p_i − 1)`, which takes fewer products.
    let [start, ratio] = [first, ratio].map(|value| value.inverse().unwrap_or(F::ZERO));
    let mut values = Wiped::blanks(F::ZERO, len);
    parallel::each(values.chunks_mut(PARALLEL_CHUNK_LEN).enumerate(), |(chunk, values)| {
        let mut quotient = tau * start * ratio.pow([(chunk * PARALLEL_CHUNK_LEN) as u64]);
        let mut prefixes = Wiped::with_capacity(F::ZERO, values.len());
        let mut product = F::ONE;
        for value in values.iter_mut() {
            *value = quotient - F::ONE;
            prefixes.push(product);
            product *= *value;
            quotient *= ratio;
        }
        let mut inverse = scale * product.inverse().unwrap_or(F::ZERO);
        for (value, prefix) in values.iter_mut().zip(&*prefixes).rev() {
            (*value, inverse) = (inverse * prefix, inverse * *value);
        }
    });
    values
}

type ScalarOf<C> = <<C as ArkBridge>::Point as AffineRepr>::ScalarField;

/// Tables for about `count` multiples of the generator.
fn tables<C: ArkBridge>(count: usize) -> FixedBase<C> {
    FixedBase::new(&C::from_ark(&C::Point::generator()), count)
}

/// The multiples as a `.zkey` has them.
fn multiples<C: ArkBridge>(base: &FixedBase<C>, scalars: &[ScalarOf<C>]) -> Vec<u8> {
    let points = base.multiply(scalars.iter().map(|scalar| integer(*scalar)));
    to_zkey(&Vec::from_iter(points.iter().map(C::to_ark)))
}

/// Writes points, and can be watched and stopped.
struct Points<'a> {
    progress: &'a KeygenProgress,
    stop: &'a Stop,
}

impl Points<'_> {
    /// Writes the multiples by all scalars, in chunks.
    fn write<C: ArkBridge>(
        &self,
        file: &mut impl Write,
        base: &FixedBase<C>,
        scalars: &[ScalarOf<C>],
    ) -> io::Result<()> {
        for chunk in scalars.chunks(BATCH * rayon::current_num_threads().max(8)) {
            if self.stop.is_stopped() {
                return Err(io::Error::other("stopped"));
            }
            let of_task = |scalars: &[_]| {
                let bytes = multiples(base, scalars);
                self.progress.advance(scalars.len());
                bytes
            };
            parallel::map(chunk.chunks(BATCH), of_task)
                .try_for_each(|bytes| file.write_all(&bytes))?;
        }
        Ok(())
    }
}

/// Bytes of entries that are written at once.
const WRITE_BYTES: usize = 64 << 10;

/// Writes the entries of A and B. snarkjs stores values times R², where R = 2^256.
fn write_coefficients<F: Element>(file: &mut impl Write, r1cs: &R1cs) -> io::Result<()> {
    let [a, b, _] = &r1cs.matrices;
    let appended = r1cs.public_signals() as usize + 1;
    let count = u32::try_from(a.terms() + b.terms() + appended)
        .map_err(|_| io::Error::other("too many coefficients"))?;
    let encoder = Encoder::<F>::new();
    let mut bytes = count.to_le_bytes().to_vec();
    let scaled = |value: &[u8; 32]| Some(encoder.scaled(F::from_le(value)?));
    let values: Option<Vec<F>> = r1cs.coefficients.iter().map(scaled).collect();
    let values = values.ok_or_else(|| io::Error::other(GenerateError::Coefficient))?;
    for row in 0..r1cs.constraints() {
        for (matrix, terms) in [a.row(row), b.row(row)].into_iter().enumerate() {
            for term in terms {
                let wire = term.wire as usize;
                let value = values[term.coefficient as usize];
                Encoder::push_scaled(Entry { matrix, row, wire, value }, &mut bytes);
            }
        }
        if bytes.len() >= WRITE_BYTES {
            file.write_all(&bytes)?;
            bytes.clear();
        }
    }
    for (wire, row) in (r1cs.constraints()..).take(appended).enumerate() {
        encoder.push(Entry { matrix: 0, row, wire, value: F::ONE }, &mut bytes);
    }
    file.write_all(&bytes)
}

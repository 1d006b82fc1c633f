//! The memory that a key and one proof with it will take, before the key is loaded.

use std::io::{Read, Seek};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use zkpnet_algebra::Instructions;
use zkpnet_algebra::msm::{BASES_MAX, Bases};
use zkpnet_circom::{Curve, Part, PreparedPart, R1csHeader, Term, Zkey, ZkeyHeader};

use crate::curves::Engine;
use crate::domain::Domain;
use crate::lists::count_finite;
use crate::prepared::check::{BYTES_PER_ROW, BYTES_PER_WIRE};
use crate::qap::quotient_memory;
use crate::zkey::check::KeyFile;
use crate::{LoadError, proving_key};

/// Terms for each constraint, in all matrices together. A guess that is high for most circuits.
const TERMS: u64 = 16;
/// Distinct coefficients. Counting them would mean reading all.
const COEFFICIENTS: u64 = 1 << 16;

/// What decides the memory of a key.
struct Counts {
    /// The points of A and B, and those of the wires for C.
    of_wires: [usize; 3],
    /// The points of the rows, and those of the products of a prepared key.
    of_rows: [usize; 2],
    terms: u64,
    /// Whether the matrices come from an `.r1cs`, which stays in memory while the key loads.
    has_r1cs: bool,
}

/// An estimate of the memory that loading a key and making a proof with it take, in bytes. It needs
/// only the header of the key. For most circuits it is too high, because it assumes that all wires
/// occur in the matrices A and B. [`memory_to_prove_with`] is closer, and knows prepared keys.
#[must_use]
pub fn memory_to_prove(header: &ZkeyHeader, threads: usize) -> u64 {
    memory_to_prove_terms(header, 0, threads)
}

/// As [`memory_to_prove`], for a circuit with at least so many terms.
#[must_use]
pub fn memory_to_prove_terms(header: &ZkeyHeader, terms: u64, threads: usize) -> u64 {
    let of_wires = [header.wires as usize; 3];
    let of_rows = [header.domain as usize, 0];
    let terms = terms.max(TERMS * u64::from(header.domain));
    Counts { of_wires, of_rows, terms, has_r1cs: true }.memory(header, threads)
}

/// As [`memory_to_prove`], from the points and terms that the key really has. This reads about a
/// quarter of the key, and assumes that few coefficients differ.
///
/// `r1cs` is the header of the constraints, if the prover gets them.
///
/// # Errors
/// Fails if the key cannot be read, or if its prepared parts are damaged.
pub fn memory_to_prove_with(
    key: &mut Zkey<impl Read + Seek>,
    r1cs: Option<&R1csHeader>,
    threads: usize,
) -> Result<u64, LoadError> {
    let of_key = count(&mut key.as_any_file())?;
    let terms = r1cs.map_or(of_key.terms, |r1cs| r1cs.terms);
    let counts = Counts { terms, has_r1cs: r1cs.is_some(), ..of_key };
    Ok(counts.memory(key.header(), threads))
}

/// Has no type parameters, so that this crate compiles the loops.
#[inline(never)]
fn count(key: &mut KeyFile<'_>) -> Result<Counts, LoadError> {
    match key.header().curve {
        Curve::Bls12_381 => count_on::<Bls12_381>(key),
        Curve::Bn254 => count_on::<Bn254>(key),
    }
}

fn count_on<E: Engine>(key: &mut KeyFile<'_>) -> Result<Counts, LoadError> {
    let ZkeyHeader { wires, domain, .. } = *key.header();
    let a = count_finite::<E::G1Affine>(key.part(Part::A)?)?;
    // B has its points for the same wires in both groups, and those of G1 are smaller.
    let b = count_finite::<E::G1Affine>(key.part(Part::B1)?)?;
    let mut of_rows = [domain as usize, 0];
    if key.preparation()?.is_some() {
        for (count, part) in of_rows.iter_mut().zip([PreparedPart::Rows, PreparedPart::Products]) {
            *count = count_finite::<E::G1Affine>(key.prepared_part(part)?)?;
        }
    }
    let terms = key.part(Part::Coefficients)?.u32()?.into();
    Ok(Counts { of_wires: [a, b, wires as usize], of_rows, terms, has_r1cs: false })
}

impl Counts {
    fn memory(&self, header: &ZkeyHeader, threads: usize) -> u64 {
        match header.curve {
            Curve::Bls12_381 => self.memory_on::<Bls12_381>(header, threads),
            Curve::Bn254 => self.memory_on::<Bn254>(header, threads),
        }
    }

    fn memory_on<E: Engine>(&self, header: &ZkeyHeader, threads: usize) -> u64 {
        let wires = header.wires as usize;
        let domain = header.domain as usize;
        let [in_a, in_b, in_c] = self.of_wires;
        let for_h = self.of_rows[0] + self.of_rows[1];
        if in_c + for_h > BASES_MAX {
            return u64::MAX;
        }
        let (of_a, a) = Bases::<E::Group1>::sizes(in_a, Instructions::Best);
        let (of_b, b) = Bases::<E::Group2>::sizes(in_b, Instructions::Best);
        let (of_c, c) = Bases::<E::Group1>::sizes(in_c + for_h, Instructions::Best);
        let matrices = 3 * 4 * domain as u64 + size_of::<Term>() as u64 * self.terms;
        let coefficients = 32 * self.terms.min(COEFFICIENTS);
        let lists = 4 * (in_a + in_b + in_c + for_h) as u64;
        let tables = Domain::<E::Fr>::TABLE_BYTES * domain as u64;
        let phases = proving_key::phases(
            wires,
            domain,
            quotient_memory::<E>(domain, self.of_rows),
            [a, b, c],
        );
        let proof = phases.map(|phase| phase.on(threads)).into_iter();
        let key = of_a + of_b + of_c + matrices + coefficients + lists + tables;
        let beside_key = proof.fold(u64::from(self.has_r1cs) * matrices, u64::max);
        // The matrices are built from a list of 1.5 times their size. Unless it is small, it is
        // freed before the points are read, but the allocator does not reuse all of it at once.
        (key + beside_key).max(3 * matrices)
    }
}

/// The memory that `KeyCheck` takes for the prepared points of a key, in bytes.
#[must_use]
pub fn memory_to_check_prepared(key: &Zkey<impl Read + Seek>) -> u64 {
    let ZkeyHeader { wires, domain, .. } = *key.header();
    let bytes = u64::from(domain) * BYTES_PER_ROW + u64::from(wires) * BYTES_PER_WIRE;
    u64::from(key.is_prepared()) * bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_with_sixty_terms_in_a_constraint_needs_under_half_of_its_file_size() {
        let wires = 1_600_061;
        let domain = 1 << 21;
        let point = Vec::new;
        let header = ZkeyHeader {
            curve: Curve::Bn254,
            wires,
            public_signals: 1,
            domain,
            alpha1: point(),
            beta1: point(),
            beta2: point(),
            gamma2: point(),
            delta1: point(),
            delta2: point(),
        };
        let of_wires = [wires as usize; 3];
        let of_rows = [domain as usize, 0];
        let counts = Counts { of_wires, of_rows, terms: 96_000_000, has_r1cs: false };
        // The file has 4.87 GB, and a worker's heap peaks at 2.16 GB.
        let estimate = counts.memory(&header, 4);
        assert!((2_160_000_000..2_430_000_000).contains(&estimate), "{estimate}");
        assert!(memory_to_prove_terms(&header, counts.terms, 4) >= estimate);
    }
}

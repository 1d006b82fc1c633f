//! The keys of users' circuits: making one, and how far it can be trusted.

use std::io::{Read, Seek, Write};
use std::path::Path;

use getrandom::SysRng;
use rand_core::UnwrapErr;
use zkpnet_circom::{Artifact, CurveMismatch, Zkey};

use zkpnet_groth16::circom::{self, GenerateError, Verifier};
use zkpnet_groth16::{KeygenProgress, Stop};
use zkpnet_prover::files::{FileRefused, LoadError, open_key, open_ptau, read_constraints};

/// Makes a key for development and writes it as a `.zkey`. One machine knows the random numbers
/// with which proofs can be forged.
///
/// # Errors
/// Fails if the circuit is too large, if the file cannot be written, or if `stop` was requested.
pub fn make_key(
    constraints: &Path,
    file: impl Write + Seek,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<(), FileRefused> {
    let r1cs = read_constraints(constraints)?;
    let made = circom::generate(&r1cs, file, &mut UnwrapErr(SysRng), progress, stop);
    made.map_err(|error: GenerateError| FileRefused::new("zkey", error))
}

/// Refuses a prepared key whose check would take more than `free_bytes` of memory.
pub fn require_memory_to_check(key: &Path, free_bytes: u64) -> Result<(), LoadError> {
    require_memory_for(&open_key(key)?, free_bytes)
}

pub(super) fn require_memory_for(
    key: &Zkey<impl Read + Seek>,
    free_bytes: u64,
) -> Result<(), LoadError> {
    let needed = circom::memory_to_check_prepared(key);
    if needed <= free_bytes {
        return Ok(());
    }
    let needed = needed.div_ceil(1 << 20);
    let free = free_bytes >> 20;
    let reason = format!(
        "the check of this prepared key needs {needed} MiB of memory, and the leader has {free} \
         MiB free; give the coordinators more, or use the original key"
    );
    Err(LoadError::new("zkey", reason))
}

/// Reads the verifying key of a `.zkey`.
///
/// # Errors
/// Fails if the key cannot be read, or if anyone could forge proofs with it.
pub fn verifier_of_key(key: &Path) -> Result<Verifier, FileRefused> {
    Verifier::from_zkey(&mut open_key(key)?).map_err(|error| LoadError::from_key(&error).into())
}

/// Checks that the secret of a key does not follow from public data. This reads little of the key.
pub fn check_key_secret(key: &Path) -> Result<(), LoadError> {
    circom::check_secret(&mut open_key(key)?).map_err(|error| LoadError::from_key(&error))
}

/// Compares the headers of a key and its powers of tau, which is quick for any size. A key that
/// is damaged or forgeable passes, because its powers are never read.
pub fn compare_ceremony_headers(ptau: &Path, key: &Path) -> Result<(), LoadError> {
    let Ok(key) = check_key_secret(key).and_then(|()| open_key(key)) else { return Ok(()) };
    let ptau = open_ptau(ptau)?;
    let key = key.header();
    let power = ptau.power();
    let needed = key.domain.ilog2();
    CurveMismatch::check((Artifact::Powers, ptau.curve()), (Artifact::Key, key.curve))
        .map_err(|mismatch| LoadError::new("ptau", mismatch))?;
    let error = if power < needed {
        circom::SetupError::TooFewPowers { power, needed }
    } else if !ptau.is_prepared() {
        circom::SetupError::NotPrepared
    } else {
        return Ok(());
    };
    Err(LoadError::new("ptau", error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use circom::TestKeys;

    #[test]
    fn only_the_check_of_a_prepared_key_needs_free_memory() {
        let original = zkpnet_test_support::repository()
            .join("tests/fixtures/circom/bn128/age_check/circuit.zkey");
        let mut key = open_key(&original).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        let progress = KeygenProgress::default();
        let stop = Stop::new();
        let points = circom::prepare(None, &mut key, TestKeys::Refuse, &progress, &stop).unwrap();
        points.write(&mut key, file.as_file()).unwrap();
        require_memory_to_check(&original, 0).unwrap();
        require_memory_to_check(file.path(), 1 << 20).unwrap();
        let refusal = require_memory_to_check(file.path(), 1 << 16).unwrap_err();
        assert!(refusal.reason.contains("needs 1 MiB of memory"), "{refusal}");
        let memory = |key| super::super::memory_of_key(key).unwrap();
        assert!(memory(file.path()) > memory(&original));
    }
}

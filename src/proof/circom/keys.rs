//! The keys of users' circuits: making one, its size in memory, and how far it can be trusted.

use std::io::{BufReader, Seek, Write};
use std::path::Path;

use rand_core::OsRng;
use zkpnet_circom::{Ptau, R1cs, Zkey, ZkeyHeader};

use super::files::{FileRefused, Refusal, open, open_key, read_constraints, read_r1cs};
use crate::proof::groth16::circom::{self, GenerateError, Setup, Verifier, memory_to_prove};
use crate::proof::groth16::{KeygenProgress, Stop};

/// The constraints and wires of the largest circuit that [`make_key`] takes.
const MADE_KEY_SIZE_MAX: usize = 1 << 22;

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
    let made = circom::generate(&r1cs, file, &mut OsRng, progress, stop);
    made.map_err(|error: GenerateError| FileRefused::new("zkey", error))
}

/// The threads for which a worker's memory is estimated.
const THREADS_ASSUMED: usize = 4;

/// The memory that a worker needs for a circuit with this key, and for one proof. This reads only
/// the beginning of the key.
///
/// # Errors
/// Fails if the key cannot be read.
pub fn memory_of_key(key: &Path) -> Result<u64, FileRefused> {
    Ok(memory_to_prove(open_key(key)?.header(), THREADS_ASSUMED))
}

/// Like [`memory_of_key`], for a circuit that has no key yet.
///
/// # Errors
/// Fails if the circuit is too large for [`make_key`].
pub fn memory_of_circuit(r1cs: &R1cs) -> Result<u64, FileRefused> {
    let public_signals = r1cs.public_outputs + r1cs.public_inputs;
    let rows = r1cs.constraints() + public_signals as usize + 1;
    let size = rows.max(r1cs.wires as usize);
    if size > MADE_KEY_SIZE_MAX {
        let reason = format!(
            "is too large for a key that the service makes: {size} constraints or wires, and at \
             most {MADE_KEY_SIZE_MAX} are allowed; send a key, too"
        );
        return Err(FileRefused::new("r1cs", reason));
    }
    let point = Vec::new;
    let header = ZkeyHeader {
        curve: r1cs.curve,
        wires: r1cs.wires,
        public_signals,
        domain: rows.next_power_of_two() as u32,
        alpha1: point(),
        beta1: point(),
        beta2: point(),
        gamma2: point(),
        delta1: point(),
        delta2: point(),
    };
    Ok(memory_to_prove(&header, THREADS_ASSUMED))
}

/// Reads the verifying key of a `.zkey`.
///
/// # Errors
/// Fails if the key cannot be read, or if anyone could forge proofs with it.
pub fn verifier_of_key(key: &Path) -> Result<Verifier, FileRefused> {
    Verifier::from_zkey(&mut open_key(key)?).map_err(|error| Refusal::of_key(&error).into())
}

/// Checks that the secret of a key does not follow from public data. This reads little of the key.
pub(crate) fn check_key_secret(key: &Path) -> Result<(), Refusal> {
    circom::check_secret(&mut open_key(key)?).map_err(|error| Refusal::of_key(&error))
}

/// Checks that a key was made from these constraints and powers of tau by the contributions that it
/// records. This takes seconds, and minutes for large circuits.
///
/// # Errors
/// Names the file that is wrong.
pub fn verify_ceremony(constraints: &Path, ptau: &Path, key: &Path) -> Result<Setup, FileRefused> {
    Ok(check_ceremony(constraints, ptau, key)?)
}

pub(crate) fn check_ceremony(r1cs: &Path, ptau: &Path, key: &Path) -> Result<Setup, Refusal> {
    let r1cs = read_r1cs(r1cs)?;
    let ptau = Ptau::open(BufReader::new(open("ptau", ptau)?));
    let ptau = ptau.map_err(|error| Refusal::of_format("ptau", &error))?;
    let key = Zkey::open(BufReader::new(open("zkey", key)?));
    let key = key.map_err(|error| Refusal::of_format("zkey", &error))?;
    circom::verify_setup(&r1cs, ptau, key)
        .map_err(|error| Refusal::new("zkey", &error).forgeable_if(error.is_forgeable()))
}

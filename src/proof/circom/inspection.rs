//! Checks all files of a circuit before it is added, with a few bytes of memory for each wire. A
//! prepared key takes more.

use std::path::Path;

use super::keys::check_key_secret;
use super::memory::{memory_of_files, memory_without_key};
use super::origin::{KeyTrust, from_ceremony, setup_error};
use crate::KeyOrigin;
use zkpnet_circom::Curve;
use zkpnet_groth16::circom::{self, KeyCheck, TestKeys, Verifier};
use zkpnet_groth16::{KeygenProgress, Stop};
use zkpnet_prover::description::Details;
use zkpnet_prover::files::{LoadError, Sources, open_key, open_ptau, open_r1cs};
use zkpnet_prover::witness::WitnessCalculator;
use zkpnet_witness::Limits;

/// What the checked files of a circuit say.
pub struct Inspection {
    pub details: Details,
    /// The memory that a worker needs for the key and one proof. The worker compares the same
    /// estimate with its memory before it loads the key.
    pub memory_bytes: u64,
    /// The verifying key, and how far it can be trusted. `None` without a key.
    pub key: Option<(Verifier, KeyTrust)>,
}

/// Checks the files of a circuit, on the caller's rayon pool. With `ptau`, it also checks the
/// ceremony of the key. Headers are compared first, so most mismatches are refused at once.
///
/// A check that `stop` ended gives a refusal that [`LoadError::is_of_system`].
pub fn inspect(
    sources: Sources,
    limits: Limits,
    key: Option<&Path>,
    ptau: Option<&Path>,
    test_keys: TestKeys,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<Inspection, LoadError> {
    let Some(path) = key else { return inspect_without_key(sources, limits, stop) };
    if ptau.is_some() && sources.r1cs.is_none() {
        return Err(LoadError::new("ptau", "needs the circuit's `r1cs`"));
    }
    let mut is_dev = is_test_key(check_key_secret(path), test_keys)?;
    let mut key = open_key(path)?;
    let memory_bytes = memory_of_files(&sources, path, None)?;
    let is_prepared = key.is_prepared();
    let mut r1cs = sources.r1cs.as_ref().map(open_r1cs).transpose()?;
    let header = r1cs.as_ref().map(|file| *file.header());
    let check = KeyCheck::new(r1cs.as_mut(), &mut key, progress, stop);
    let mut check = check.map_err(|error| LoadError::from_key(&error))?;
    let mut ptau = ptau.filter(|_| !is_dev).map(open_ptau).transpose()?;
    if let Some(ptau) = &mut ptau {
        is_dev = is_test_key(check.compare_powers(ptau).map_err(setup_error), test_keys)?;
    }
    let mut details = WitnessCalculator::inspect(sources, header, Some(&path.into()), limits)?;
    let checked = check.key(test_keys).map_err(|error| LoadError::from_key(&error))?;
    let mut origin = KeyOrigin::Imported;
    let mut remark = None;
    if let Some(ptau) = ptau.as_mut().filter(|_| !is_dev) {
        let judged = from_ceremony(&mut check, ptau).map(|found| (origin, remark) = found);
        is_dev = is_test_key(judged.map_err(setup_error), test_keys)?;
    }
    let origin = if is_dev { KeyOrigin::Dev } else { origin };
    details.description.constraints = checked.constraints as u32;
    let trust = KeyTrust { origin, remark, is_prepared, has_repeated_secret: false };
    let key = Some((checked.verifier, trust));
    Ok(Inspection { details, memory_bytes, key })
}

/// Reads only the header of the constraints, or else that of the key.
pub fn curve_and_public_signals(
    sources: &Sources,
    key: Option<&Path>,
) -> Result<(Curve, u32), LoadError> {
    match (&sources.r1cs, key) {
        (Some(r1cs), _) => {
            open_r1cs(r1cs).map(|file| (file.header().curve, file.header().public_signals()))
        }
        (None, Some(key)) => {
            open_key(key).map(|file| (file.header().curve, file.header().public_signals))
        }
        (None, None) => Err(LoadError::new("zkey", "is missing")),
    }
}

/// # Errors
/// If a sum of these constraints has a wire twice.
pub fn require_distinct_wires(sources: &Sources) -> Result<(), LoadError> {
    let Some(r1cs) = &sources.r1cs else { return Ok(()) };
    open_r1cs(r1cs)?
        .require_distinct_wires()
        .map_err(|error| LoadError::from_format("r1cs", &error))
}

fn inspect_without_key(
    sources: Sources,
    limits: Limits,
    stop: &Stop,
) -> Result<Inspection, LoadError> {
    let path = sources.r1cs.as_ref().ok_or_else(|| LoadError::new("zkey", "is missing"))?;
    let mut r1cs = open_r1cs(path)?;
    let memory_bytes = memory_without_key(r1cs.header(), &sources)?;
    let read = r1cs.terms(
        |_, _, _, _| if stop.is_stopped() { Err(circom::LoadError::Stopped) } else { Ok(()) },
    );
    read.unwrap_or_else(|error| Err(circom::LoadError::Constraints(error)))
        .map_err(|error| LoadError::from_key(&error))?;
    let details = WitnessCalculator::inspect(sources, Some(*r1cs.header()), None, limits)?;
    Ok(Inspection { details, memory_bytes, key: None })
}

/// Whether a check failed only because the key's secrets are public, and such keys are allowed.
fn is_test_key(checked: Result<(), LoadError>, test_keys: TestKeys) -> Result<bool, LoadError> {
    match checked {
        Ok(()) => Ok(false),
        Err(refusal) if !refusal.is_forgeable() => Err(refusal),
        Err(_) if test_keys == TestKeys::Allow => Ok(true),
        Err(LoadError { file, reason, .. }) => {
            Err(LoadError::new(file, format!("{reason}; for tests, `--allow-test-key` admits it")))
        }
    }
}

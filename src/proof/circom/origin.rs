//! Which origin the check of a key earns it.

use std::path::Path;

use crate::KeyOrigin;
use zkpnet_circom::{FormatError, Ptau};
use zkpnet_groth16::circom::{KeyCheck, SetupError, TestKeys, check_beacon_work};
use zkpnet_groth16::{KeygenProgress, Stop};
use zkpnet_prover::files::{LoadError, Reader, Sources, open_key, open_ptau, open_r1cs};

/// How far a key can be trusted.
pub struct KeyTrust {
    pub origin: KeyOrigin,
    /// Why it is no better one.
    pub remark: Option<String>,
    pub is_prepared: bool,
    /// Whether [`recheck`] has found that delta repeats a secret of the first phase. No damaged
    /// `.ptau` leads to this, and a recorded check may have missed it. So it overrules that check.
    pub has_repeated_secret: bool,
}

/// Checks a key's ceremony. Nothing else gives the origin `ceremony`.
pub(super) fn from_ceremony(
    check: &mut KeyCheck<'_>,
    ptau: &mut Ptau<Reader>,
) -> Result<(KeyOrigin, Option<String>), SetupError> {
    match check.setup(ptau).and_then(|_| check_beacon_work(ptau)) {
        Ok(()) => Ok((KeyOrigin::Ceremony, None)),
        Err(error) if error.is_soundness_unverified() => {
            Ok((KeyOrigin::Imported, Some(error.to_string())))
        }
        Err(error) => Err(error),
    }
}

/// Checks a stored key again, on the caller's rayon pool. It is too late to refuse the key, so one
/// that may be forgeable gets the origin `dev`. A `ptau` with other points is an error.
pub fn recheck(
    sources: &Sources,
    key: &Path,
    ptau: Option<&Path>,
    progress: &KeygenProgress,
    stop: &Stop,
) -> Result<KeyTrust, LoadError> {
    let mut key = open_key(key)?;
    let mut ptau = ptau.map(open_ptau).transpose()?;
    let mut r1cs = sources.r1cs.as_ref().map(open_r1cs).transpose()?;
    let is_prepared = key.is_prepared();
    let mut judge = || {
        let mut check = KeyCheck::new(r1cs.as_mut(), &mut key, progress, stop)?;
        // A wrong file is refused at once. The prepared points of a test key are checked, too.
        match ptau.as_mut().map(|ptau| check.compare_powers(ptau)) {
            Some(Err(error)) if !error.is_forgeable() => return Err(error),
            _ => check.key(TestKeys::Allow)?,
        };
        check.key(TestKeys::Refuse)?;
        ptau.as_mut()
            .map_or(Ok((KeyOrigin::Imported, None)), |ptau| from_ceremony(&mut check, ptau))
    };
    let judged = judge();
    let has_repeated_secret = matches!(judged, Err(SetupError::RepeatedSecret));
    let (origin, remark) = judged.or_else(|error| {
        let is_planted = matches!(error, SetupError::OtherConstraints { .. });
        match is_planted || error.is_forgeable() {
            true => Ok((KeyOrigin::Dev, Some(error.to_string()))),
            false => Err(setup_error(error)),
        }
    })?;
    Ok(KeyTrust { origin, remark, is_prepared, has_repeated_secret })
}

/// Names the file that is at fault.
pub(super) fn setup_error(error: SetupError) -> LoadError {
    match &error {
        SetupError::Key(error) => LoadError::from_key(error),
        SetupError::PowersFile(FormatError::Io(_)) => LoadError::from_system("ptau", error),
        SetupError::PowersFile(_)
        | SetupError::PowersPoint { .. }
        | SetupError::Powers { .. }
        | SetupError::PowersContribution { .. }
        | SetupError::TranscriptMismatch
        | SetupError::Curve(_)
        | SetupError::TooFewPowers { .. }
        | SetupError::NotPrepared => {
            LoadError::new("ptau", &error).forgeable_if(error.is_forgeable())
        }
        _ => LoadError::new("zkey", &error).forgeable_if(error.is_forgeable()),
    }
}

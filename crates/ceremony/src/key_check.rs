//! The checks of a key and of its setup, for files that are too large to be loaded.

use std::io::{Read, Seek};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use zkpnet_circom::{Curve, Ptau, R1cs, R1csFile, Zkey};
use zkpnet_groth16_core::curves::{Engine, VerifyingKey};
use zkpnet_groth16_core::progress::{KeygenPhase, KeygenProgress, Stop, Watch};
use zkpnet_groth16_core::r1cs::terms::Source;
use zkpnet_groth16_core::verifier::KnownCurve;
use zkpnet_groth16_core::zkey::check::{self, KeyFile, check_curve, check_lists, compare_sizes};
use zkpnet_groth16_core::zkey::verifying_key::read_admitted_key;
use zkpnet_groth16_core::{LoadError, TestKeys, Verifier, prepared};

use crate::phase1::bounded_check;
use crate::phase2::transcript::{Claimed, Secrecy, claimed};
use crate::phase2::verify::CheckedPowers;
use crate::phase2::{first_key, reused_secrets, verify};
use crate::ptau::{Powers, PowersFile, Spare};
use crate::{Setup, SetupError};

/// Checks a key, and reads its files in chunks.
///
/// The check of the key takes one byte for each wire, and some tens of megabytes. The check of its
/// setup takes up to 72 MiB more for 2^23 wires, and 9 bytes for each further one. A prepared key
/// takes [more](zkpnet_groth16_core::memory_to_check_prepared). All work runs on the caller's rayon
/// pool.
///
/// The files are read several times, and must not change meanwhile.
pub struct KeyCheck<'a> {
    source: Option<Source<'a>>,
    file: KeyFile<'a>,
    watch: Watch<'a>,
    /// The number of constraints, once the lists of the key have passed.
    constraints: Option<usize>,
    powers: Option<&'a mut CheckedPowers>,
}

/// A key that has passed all checks.
#[non_exhaustive]
pub struct CheckedKey {
    /// Checks the proofs of the key.
    pub verifier: Verifier,
    /// The number of constraints.
    pub constraints: usize,
}

impl<'a> KeyCheck<'a> {
    /// Compares the headers of the files. Another thread can watch `progress`, and set `stop`.
    ///
    /// # Errors
    /// Fails if the key has another curve or other sizes than the constraints.
    pub fn new<R: Read + Seek, K: Read + Seek>(
        r1cs: Option<&'a mut R1csFile<R>>,
        key: &'a mut Zkey<K>,
        progress: &'a KeygenProgress,
        stop: &'a Stop,
    ) -> Result<Self, LoadError> {
        let source = r1cs.map(|file| Source::File(file.as_any_file()));
        Self::from_source(source, key.as_any_file(), Watch { progress, stop })
    }

    fn from_source(
        source: Option<Source<'a>>,
        mut file: KeyFile<'a>,
        watch: Watch<'a>,
    ) -> Result<Self, LoadError> {
        if let Some(r1cs) = source.as_ref().map(Source::header) {
            check_curve(file.header(), &r1cs)?;
            compare_sizes(file.header(), &r1cs)?;
        }
        watch.progress.expect(points_to_check(&mut file)?);
        Ok(Self { source, file, watch, constraints: None, powers: None })
    }

    /// Shares the check of the powers with other keys. All of them must get the same opened file,
    /// whose bytes cannot change.
    #[doc(hidden)]
    #[must_use]
    pub fn sharing(self, powers: &'a mut CheckedPowers) -> Self {
        Self { powers: Some(powers), ..self }
    }

    /// Makes those checks of [`Self::setup`] whose time does not depend on the size of the circuit.
    /// From then on, the progress expects the others.
    ///
    /// # Errors
    /// Fails if the key's record is invalid, or if the key was made from other powers of tau.
    pub fn compare_powers(&mut self, ptau: &mut Ptau<impl Read + Seek>) -> Result<(), SetupError> {
        self.compare(&mut ptau.as_any_file())
    }

    /// This function and [`Self::verify`] have no type parameters, so that this crate compiles the
    /// arithmetic.
    #[inline(never)]
    fn compare(&mut self, ptau: &mut PowersFile<'_>) -> Result<(), SetupError> {
        self.source.as_ref().ok_or(SetupError::NoConstraints)?;
        match self.file.header().curve {
            Curve::Bls12_381 => self.claimed::<Bls12_381>(ptau, TestKeys::Refuse.into()).map(drop),
            Curve::Bn254 => self.claimed::<Bn254>(ptau, TestKeys::Refuse.into()).map(drop),
        }
    }

    fn claimed<E: Engine>(
        &mut self,
        ptau: &mut PowersFile<'_>,
        secrecy: Secrecy,
    ) -> Result<Claimed<E>, SetupError> {
        let claimed = claimed::<E>(&mut self.file, ptau, secrecy)?;
        let of_lists = points_to_check(&mut self.file)?;
        let key = self.file.header();
        let of_key = of_lists + verify::points_to_check(key);
        self.watch.progress.expect(of_key + Powers::<E>::points_to_check(key.domain as usize));
        Ok(claimed)
    }

    /// Makes the checks of [`Prover::open`](zkpnet_groth16_core::Prover::open) with
    /// [`PointChecks::Full`](zkpnet_groth16_core::PointChecks::Full).
    ///
    /// # Errors
    /// As [`Prover::open`](zkpnet_groth16_core::Prover::open), and if the constraints are damaged.
    #[inline(never)]
    pub fn key(&mut self, test_keys: TestKeys) -> Result<CheckedKey, LoadError> {
        let checked = match self.file.header().curve {
            Curve::Bls12_381 => self.key_on::<Bls12_381>(test_keys),
            Curve::Bn254 => self.key_on::<Bn254>(test_keys),
        }?;
        let status = self.watch.progress.status();
        if status.done == status.total {
            self.watch.progress.enter(KeygenPhase::Finished);
        }
        Ok(checked)
    }

    fn key_on<E: KnownCurve>(&mut self, test_keys: TestKeys) -> Result<CheckedKey, LoadError> {
        let vk = read_admitted_key::<E>(&mut self.file, test_keys)?;
        Ok(CheckedKey { constraints: self.lists(&vk)?, verifier: Verifier::from_checked(&vk) })
    }

    /// Checks the lists of the key once. Returns the number of constraints.
    fn lists<E: Engine>(&mut self, vk: &VerifyingKey<E>) -> Result<usize, LoadError> {
        if let Some(constraints) = self.constraints {
            return Ok(constraints);
        }
        let constraints = check_lists(self.source.as_mut(), &mut self.file, vk, self.watch)?;
        prepared::check::check::<E>(self.source.as_mut(), &mut self.file, self.watch)?;
        Ok(*self.constraints.insert(constraints))
    }

    /// Makes the checks of [`verify_setup`]. It does not repeat those of [`Self::key`].
    ///
    /// # Errors
    /// As [`verify_setup`], and if there are no constraints.
    pub fn setup(&mut self, ptau: &mut Ptau<impl Read + Seek>) -> Result<Setup, SetupError> {
        self.setup_with(ptau, TestKeys::Refuse)
    }

    /// As [`Self::setup`], except for what `test_keys` admits. A key before its first contribution
    /// is a test key. `test_keys` also admits a spare point of zero.
    ///
    /// # Errors
    /// As [`Self::setup`].
    pub fn setup_with(
        &mut self,
        ptau: &mut Ptau<impl Read + Seek>,
        test_keys: TestKeys,
    ) -> Result<Setup, SetupError> {
        self.verify(None, &mut ptau.as_any_file(), test_keys.into())
    }

    /// As [`Self::setup_with`], but trusts the key before the first contribution instead of reading
    /// constraints. A false first key can make forgery possible, so this gives no origin.
    ///
    /// # Errors
    /// As [`Self::setup`], and if the key was not made from the first key.
    #[doc(hidden)]
    pub fn setup_from_first(
        &mut self,
        first: &mut Zkey<impl Read + Seek>,
        ptau: &mut Ptau<impl Read + Seek>,
        test_keys: TestKeys,
    ) -> Result<Setup, SetupError> {
        self.verify(Some(first.as_any_file()), &mut ptau.as_any_file(), test_keys.into())
    }

    /// The check that a participant needs before they contribute to this key. It is
    /// [`Self::setup_with`], except that the key needs no secret contribution yet.
    ///
    /// # Errors
    /// As [`Self::setup`].
    pub fn before_contribution(
        &mut self,
        ptau: &mut Ptau<impl Read + Seek>,
        test_keys: TestKeys,
    ) -> Result<Setup, SetupError> {
        let secrecy = Secrecy { powers: test_keys, key: TestKeys::Allow };
        self.verify(None, &mut ptau.as_any_file(), secrecy)
    }

    /// See [`Self::compare`].
    #[inline(never)]
    fn verify(
        &mut self,
        first: Option<KeyFile<'_>>,
        ptau: &mut PowersFile<'_>,
        secrecy: Secrecy,
    ) -> Result<Setup, SetupError> {
        if first.is_none() && self.source.is_none() {
            return Err(SetupError::NoConstraints);
        }
        match self.file.header().curve {
            Curve::Bls12_381 => self.verify_on::<Bls12_381>(first, ptau, secrecy),
            Curve::Bn254 => self.verify_on::<Bn254>(first, ptau, secrecy),
        }
    }

    fn verify_on<E: Engine>(
        &mut self,
        first: Option<KeyFile<'_>>,
        ptau: &mut PowersFile<'_>,
        secrecy: Secrecy,
    ) -> Result<Setup, SetupError> {
        let claimed = self.claimed::<E>(ptau, secrecy)?;
        self.lists(&claimed.vk)?;
        self.watch.progress.enter(KeygenPhase::Points);
        let file = &mut self.file;
        let spare = match first {
            Some(mut first) => {
                first_key::check(&mut first, file, ptau, &claimed, secrecy.key, self.watch)?
            }
            None => {
                let source = self.source.as_mut().ok_or(SetupError::NoConstraints)?;
                let mut own = CheckedPowers::default();
                let checked = self.powers.as_deref_mut().unwrap_or(&mut own);
                verify::check(source, file, ptau, &claimed, checked, self.watch)?
            }
        };
        let Claimed { vk, powers, setup } = claimed;
        // No key of snarkjs has a domain of one element.
        let tau = powers.tau1.ok_or(SetupError::CircuitHash)?;
        if secrecy.key == TestKeys::Refuse {
            let domain = self.file.header().domain as usize;
            reused_secrets::check_points(&vk, tau, domain, ptau, self.watch)?;
        }
        // The errors that leave a key usable come last, so that they hide no other.
        if secrecy.powers == TestKeys::Refuse {
            bounded_check::check(tau, &powers, ptau, self.watch.stop)?;
        }
        // This follows them, because a false record must not make a sound key a test key.
        if secrecy.key == TestKeys::Refuse {
            reused_secrets::check_records(&vk, &mut self.file, ptau)?;
        }
        self.watch.progress.enter(KeygenPhase::Finished);
        match spare {
            Spare::Zero if secrecy.powers == TestKeys::Refuse => Err(SetupError::SpareIsZero),
            Spare::Zero | Spare::Intact => Ok(setup),
        }
    }
}

/// The points that the check of a key's lists counts as progress.
fn points_to_check(file: &mut KeyFile<'_>) -> Result<usize, LoadError> {
    let preparation = file.preparation()?;
    let of_prepared = |preparation| prepared::check::points_to_check(file.header(), preparation);
    Ok(check::points_to_check(file.header()) + preparation.map_or(0, of_prepared))
}

/// Checks that a key was made from exactly these constraints and powers of tau, and that the
/// records of both phases are complete and valid.
///
/// `ptau` must be the prepared file with which the key was made. This function checks the powers
/// that the key needs, and that no secret of either phase follows from public data.
/// [`check_beacon_work`](crate::check_beacon_work) tells whether it computes the first phase's
/// beacons again. [`Step::verify_powers`](crate::Step::verify_powers) lists who contributed
/// to that phase.
///
/// # Errors
/// Fails if a check fails, or if a file is damaged.
pub fn verify_setup(
    r1cs: &R1cs,
    mut ptau: Ptau<impl Read + Seek>,
    mut key: Zkey<impl Read + Seek>,
) -> Result<Setup, SetupError> {
    let watch = Watch { progress: &KeygenProgress::default(), stop: &Stop::new() };
    KeyCheck::from_source(Some(Source::Loaded(r1cs)), key.as_any_file(), watch)?.setup(&mut ptau)
}

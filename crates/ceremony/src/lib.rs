//! Trusted setup ceremonies (MPC) and their verification, with the files and hashes of snarkjs.
//!
//! This crate is internal. `zkpnet-groth16` exports its items.
//! [`Step`] runs a ceremony, and [`KeyCheck`] verifies a key against one.

#![warn(clippy::exhaustive_enums, clippy::exhaustive_structs)]
#![warn(missing_docs)]

mod custody;
mod error;
mod exchange;
mod exchange_steps;
mod key_check;
mod phase1;
mod phase2;
mod ptau;
mod secrets;
#[cfg(test)]
mod tests;
mod tip;
mod weak_powers;

use std::io::{Read, Seek, Write};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use zkpnet_circom::{AnyFile, Beacon, Curve, Ptau, R1csFile, Zkey};
use zkpnet_groth16_core::TestKeys;
use zkpnet_groth16_core::progress::{KeygenPhase, KeygenProgress, Stop, Watch};
use zkpnet_groth16_core::r1cs::terms::Source;

use self::custody::Custody;
pub use self::custody::UnlockedMemory;
pub use self::error::{SetupError, StepError};
pub use self::exchange::Exchange;
pub use self::exchange_steps::Challenge;
pub use self::key_check::{CheckedKey, KeyCheck, verify_setup};
pub use self::phase1::bounded_check::check_beacon_work;
pub use self::phase2::transcript::{Contribution, Setup};
#[doc(hidden)]
pub use self::phase2::verify::CheckedPowers;
pub use self::tip::Tip;

/// How often the values of all beacons of a phase may be hashed together. This takes seconds. Usual
/// beacons need 2^10 hashes.
const BEACON_HASHES_MAX: u64 = 1 << 26;

/// An empty file that a step writes. Some steps read again what they wrote.
pub trait Output: Read + Write + Seek {}
impl<T: Read + Write + Seek> Output for T {}

/// Who contributes, and where the secret comes from.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_structs)]
pub struct Contributor<'a> {
    /// The name for the record. It is cut off after 64 characters.
    pub name: Option<&'a str>,
    /// Where the secret comes from.
    pub secret: Secret<'a>,
}

/// Where the secret of a contribution comes from.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_enums)]
pub enum Secret<'a> {
    /// The operating system's randomness, hashed with the phase, the input file and these bytes.
    /// The secret is locked in memory, applied in constant time, and wiped afterwards.
    Random(&'a [u8]),
    /// A public value.
    Beacon(&'a Beacon),
}

/// A contribution to the first phase.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Response {
    /// The hash is that of the response, which snarkjs shows to the contributor.
    pub contribution: Contribution,
    /// The hash that the next contribution responds to.
    pub next_challenge: [u8; 64],
}

/// A contribution to the second phase.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyContribution {
    /// The hash of the key before the first contribution.
    pub circuit_hash: [u8; 64],
    /// The hash that the check of the key shows for this contribution.
    pub hash: [u8; 64],
}

/// Runs one step on the caller's rayon pool.
///
/// The first phase makes powers of tau for all circuits up to a size: [`Step::new_powers`], then
/// [`Step::contribute_to_powers`] for each participant, and [`Step::prepare_powers`]. The second
/// phase makes the key of one circuit: [`Step::new_key`], and [`Step::contribute_to_key`].
/// [`Step::verify_powers`] checks the first phase, and [`KeyCheck`] the second.
///
/// Files are read and written in chunks. A step that fails leaves an incomplete file, which
/// the caller must remove. An input is read again after its check, so the caller must keep others
/// from changing it.
#[derive(Clone, Copy)]
pub struct Step<'a> {
    watch: Watch<'a>,
    unlocked: UnlockedMemory,
}

/// Calls a function of a step for the curve, and marks the progress.
macro_rules! on_curve {
    ($step:expr, $curve:expr, $($function:ident)::+($($argument:expr),*)) => {{
        $step.watch.progress.enter(KeygenPhase::Points);
        let made = match $curve {
            Curve::Bls12_381 => $($function)::+::<Bls12_381>($($argument,)* $step.watch),
            Curve::Bn254 => $($function)::+::<Bn254>($($argument,)* $step.watch),
        };
        made.inspect(|_| $step.watch.progress.enter(KeygenPhase::Finished))
    }};
}
use on_curve;

// No function has type parameters, so that this crate compiles the arithmetic.
impl<'a> Step<'a> {
    /// Another thread can watch `progress`, and set `stop`.
    #[must_use]
    pub const fn new(progress: &'a KeygenProgress, stop: &'a Stop) -> Self {
        Self { watch: Watch { progress, stop }, unlocked: UnlockedMemory::Refuse }
    }

    /// Chooses what a contribution does if its secret cannot be locked in memory.
    #[must_use]
    pub const fn with_unlocked_memory(self, unlocked: UnlockedMemory) -> Self {
        Self { unlocked, ..self }
    }

    /// Writes powers of tau without a contribution, for domains of up to 2^`power` elements.
    /// Returns the first challenge.
    ///
    /// # Errors
    /// Fails if the curve has no such domains, or if the file cannot be written.
    pub fn new_powers(
        self,
        curve: Curve,
        power: u32,
        new: &mut dyn Output,
    ) -> Result<[u8; 64], StepError> {
        on_curve!(self, curve, phase1::challenge::new_powers(power, new))
    }

    /// Multiplies tau, alpha and beta by new secrets. The new file is not prepared. A random secret
    /// is used only after a check that all points are powers of one tau. The file must have the
    /// points of its last contribution, but the contributions themselves are not checked.
    ///
    /// # Errors
    /// Fails if the old file is damaged or truncated, if the new one cannot be written, or if
    /// memory cannot be locked.
    pub fn contribute_to_powers(
        self,
        mut old: Ptau<&mut dyn AnyFile>,
        new: &mut dyn Output,
        by: Contributor<'_>,
    ) -> Result<Response, StepError> {
        Custody::run(by.secret, self.unlocked, |custody| {
            on_curve!(self, old.curve(), phase1::contribute::contribute(&mut old, new, by, custody))
        })
    }

    /// Copies powers of tau, and appends the Lagrange polynomials that the second phase needs.
    ///
    /// # Errors
    /// Fails if the old file is damaged, or if the new one cannot be written.
    pub fn prepare_powers(
        self,
        mut old: Ptau<&mut dyn AnyFile>,
        new: &mut dyn Output,
    ) -> Result<(), StepError> {
        on_curve!(self, old.curve(), phase1::lagrange::prepare(&mut old, new))
    }

    /// Copies the part of the powers that serves domains of up to 2^`power` elements.
    ///
    /// # Errors
    /// Fails if the old file is damaged or too small, or if the new one cannot be written.
    pub fn truncate_powers(
        self,
        mut old: Ptau<&mut dyn AnyFile>,
        power: u32,
        new: &mut dyn Output,
    ) -> Result<(), StepError> {
        on_curve!(self, old.curve(), phase1::truncate::truncate(&mut old, power, new))
    }

    /// Checks every contribution and every point. Returns the contributions, the oldest first.
    ///
    /// # Errors
    /// Fails if a check fails, or if a secret is public and `test_keys` refuses that.
    pub fn verify_powers(
        self,
        mut file: Ptau<&mut dyn AnyFile>,
        test_keys: TestKeys,
    ) -> Result<Vec<Response>, StepError> {
        on_curve!(self, file.curve(), phase1::verify::verify(&mut file, test_keys))
    }

    /// Writes the key of a circuit before the first contribution. Returns the circuit hash. This
    /// notices damage in the powers of tau, but does not verify them.
    ///
    /// # Errors
    /// Fails if the powers do not suit the circuit, if a file is damaged or cannot be written, or
    /// if a secret is public and `test_keys` refuses that.
    pub fn new_key(
        self,
        r1cs: R1csFile<&mut dyn AnyFile>,
        mut powers: Ptau<&mut dyn AnyFile>,
        test_keys: TestKeys,
        new: &mut dyn Output,
    ) -> Result<[u8; 64], StepError> {
        let curve = r1cs.header().curve;
        let source = &mut Source::File(r1cs);
        on_curve!(self, curve, phase2::new_key::write(source, &mut powers, test_keys, new))
    }

    /// Multiplies delta by a new secret. The new key is not prepared.
    ///
    /// Call [`KeyCheck::before_contribution`] first. This
    /// step applies the secret to any point of the group, also to one that a forger has planted.
    ///
    /// # Errors
    /// Fails if the old key is damaged, if the new one cannot be written, or if memory cannot be
    /// locked.
    pub fn contribute_to_key(
        self,
        mut old: Zkey<&mut dyn AnyFile>,
        new: &mut dyn Output,
        by: Contributor<'_>,
    ) -> Result<KeyContribution, StepError> {
        let curve = old.header().curve;
        Custody::run(by.secret, self.unlocked, |custody| {
            on_curve!(self, curve, phase2::contribute::contribute(&mut old, new, by, custody))
        })
    }
}

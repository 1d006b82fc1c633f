//! Checks the trusted setup in which a key was made (`docs/decisions/0040-sound-keys.md`).
//!
//! The constraints and the powers of tau of the first phase determine the key up to delta. In the
//! second phase, each contributor multiplies delta by a secret, and divides the lists L and H by
//! it. The record of the key has a proof for each contributor that they knew their secret.
//!
//! So there are three steps. The record must lead from the generator to the key's delta. All points
//! must be those that follow from the constraints, the powers and delta. And the record must begin
//! with the hash of the key before the first contribution, which is computed again.

use ark_ec::{AffineRepr, CurveGroup};
use blake2::{Blake2b512, Digest};
use zkpnet_circom::{Artifact, Beacon, ContributionRecord, CurveMismatch, SetupRecord};
use zkpnet_groth16_core::TestKeys;
use zkpnet_groth16_core::curves::{Engine, VerifyingKey, same_ratio};
use zkpnet_groth16_core::hash_rng::HashRng;
use zkpnet_groth16_core::points::{Point, all_to_be, in_group, to_be};
use zkpnet_groth16_core::progress::{KeygenProgress, Stop, Watch};
use zkpnet_groth16_core::zkey::check::KeyFile;
use zkpnet_groth16_core::zkey::verifying_key::{check_generators, read_verifying_key};
use zkpnet_groth16_core::zkey::weak_keys::check_record;

use crate::ptau::{Powers, PowersFile};
use crate::{BEACON_HASHES_MAX, SetupError};

/// What the record of a verified setup says.
///
/// The setup is safe if at least one contributor of each phase has checked the file that they got,
/// and has forgotten their secret. Compare the hashes with those that the contributors published.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Setup {
    /// The hash of the key before the first contribution, as snarkjs shows it.
    pub circuit_hash: [u8; 64],
    /// All contributions to the second phase, the oldest first.
    pub contributions: Vec<Contribution>,
}

/// A verified contribution to the second phase.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Contribution {
    /// The name in the key. The hash does not cover it, so anyone who passed the key on can have
    /// changed it.
    pub name: Option<String>,
    /// The hash that snarkjs showed to the contributor.
    pub hash: [u8; 64],
    /// The public value from which the secret was derived. Everyone knows this secret, but no
    /// contributor before could prepare for it.
    pub beacon: Option<Beacon>,
}

/// What the beginnings and the records of a key and its powers of tau say.
pub(crate) struct Claimed<E: Engine> {
    pub(crate) vk: VerifyingKey<E>,
    pub(crate) powers: Powers<E>,
    pub(crate) setup: Setup,
}

/// Whether the secrets of each phase may be public.
#[derive(Clone, Copy)]
pub(crate) struct Secrecy {
    pub(crate) powers: TestKeys,
    pub(crate) key: TestKeys,
}

impl From<TestKeys> for Secrecy {
    fn from(both: TestKeys) -> Self {
        Self { powers: both, key: both }
    }
}

/// Makes all checks whose time does not depend on the size of the circuit.
pub(crate) fn claimed<E: Engine>(
    file: &mut KeyFile<'_>,
    ptau: &mut PowersFile<'_>,
    secrecy: Secrecy,
) -> Result<Claimed<E>, SetupError> {
    CurveMismatch::check((Artifact::Powers, ptau.curve()), (Artifact::Key, E::CURVE))?;
    // The record comes later, so that a changed contribution is named.
    let vk = read_verifying_key::<E>(file, secrecy.key)?;
    check_generators(&vk)?;
    let record = file.setup_record().map_err(SetupError::key_file)?;
    let (delta1, contributions) = check_contributions::<E>(&record)?;
    if delta1 != vk.delta1 {
        return Err(SetupError::Delta);
    }
    if secrecy.key == TestKeys::Refuse {
        check_record(&vk, file)?;
    }
    // Public secrets in another key's file must not make this key a test key.
    let domain = file.header().domain as usize;
    let powers = Powers::<E>::read(ptau, domain, TestKeys::Allow)?;
    let others = [
        ("alpha", vk.alpha1 != powers.alpha1),
        ("beta", vk.beta1 != powers.beta1),
        ("gamma", vk.gamma2 != E::G2Affine::generator()),
    ];
    if let Some((point, _)) = others.into_iter().find(|(_, differs)| *differs) {
        return Err(SetupError::OtherPowers { point });
    }
    let powers = Powers::<E>::read(ptau, domain, secrecy.powers)?;
    Ok(Claimed { vk, powers, setup: Setup { circuit_hash: record.circuit_hash, contributions } })
}

/// Checks all contributions. Returns the last delta.
pub(super) fn check_contributions<E: Engine>(
    record: &SetupRecord,
) -> Result<(E::G1Affine, Vec<Contribution>), SetupError> {
    let mut history = Blake2b512::new_with_prefix(record.circuit_hash);
    let mut delta = E::G1Affine::generator();
    let mut hashes_left = BEACON_HASHES_MAX;
    let mut contributions = Vec::new();
    for (index, record) in record.contributions.iter().enumerate() {
        let key = PublicKey::<E>::verified(record, delta, &history, &mut hashes_left)
            .map_err(|defect| SetupError::Contribution { number: index + 1, defect })?;
        let bytes = key.hashed(&record.challenge);
        history.update(&bytes);
        contributions.push(Contribution {
            name: record.name.clone(),
            hash: Blake2b512::digest(&bytes).into(),
            beacon: record.beacon.clone(),
        });
        delta = key.delta1;
    }
    Ok((delta, contributions))
}

/// The challenge for a contributor's two points of G1, after the contributions in `history`.
pub(crate) fn challenge_of<A: Point>(history: &Blake2b512, ratio: [A; 2]) -> [u8; 64] {
    history.clone().chain_update(all_to_be(&ratio)).finalize().into()
}

/// The points of a [`ContributionRecord`]. None is at infinity.
pub(crate) struct PublicKey<E: Engine> {
    pub(crate) delta1: E::G1Affine,
    pub(crate) base1: E::G1Affine,
    pub(crate) product1: E::G1Affine,
    pub(crate) product2: E::G2Affine,
}

impl<E: Engine> PublicKey<E> {
    /// Reads and checks a contribution, or says what is wrong with it.
    fn verified(
        record: &ContributionRecord,
        delta_before: E::G1Affine,
        history: &Blake2b512,
        hashes_left: &mut u64,
    ) -> Result<Self, &'static str> {
        let key = Self::read(record).ok_or("has a point that is not in its group")?;
        key.check(delta_before, history, &record.challenge)?;
        if let Some(beacon) = &record.beacon {
            key.check_beacon(beacon, hashes_left)?;
        }
        Ok(key)
    }

    pub(crate) fn read(record: &ContributionRecord) -> Option<Self> {
        Some(Self {
            delta1: in_group(&record.delta1)?,
            base1: in_group(&record.base1)?,
            product1: in_group(&record.product1)?,
            product2: in_group(&record.product2)?,
        })
    }

    /// What the hash of the contribution covers, and what the history takes of it.
    pub(crate) fn hashed(&self, challenge: &[u8; 64]) -> Vec<u8> {
        let in_g1 = [self.delta1, self.base1, self.product1];
        [all_to_be(&in_g1), to_be(&self.product2), challenge.to_vec()].concat()
    }

    /// Checks that the contributor knew a secret, and multiplied delta by it.
    fn check(
        &self,
        delta_before: E::G1Affine,
        history: &Blake2b512,
        challenge: &[u8; 64],
    ) -> Result<(), &'static str> {
        if challenge_of(history, [self.base1, self.product1]) != *challenge {
            return Err("does not follow from the record before it: something was changed or \
                        removed");
        }
        // The logarithm of this point is unknown, so multiplying it by the secret needs the secret.
        let base2: E::G2Affine = HashRng::from_hash(challenge).point();
        let in_g2 = [base2, self.product2];
        if !same_ratio::<E>([self.base1, self.product1], in_g2) {
            return Err("has no proof that the contributor knew the secret");
        }
        if !same_ratio::<E>([delta_before, self.delta1], in_g2) {
            return Err("did not multiply delta by the secret");
        }
        Ok(())
    }

    /// Checks that the secret follows from a public value.
    fn check_beacon(&self, beacon: &Beacon, hashes_left: &mut u64) -> Result<(), &'static str> {
        let hashes = 1u64.checked_shl(beacon.iterations_log.into());
        let left = hashes.and_then(|hashes| hashes_left.checked_sub(hashes));
        *hashes_left = left.ok_or("has a beacon that takes more than 2^26 hashes to check")?;
        let unwatched = Watch { progress: &KeygenProgress::default(), stop: &Stop::new() };
        let mut derived = HashRng::from_beacon(beacon, unwatched).map_err(|_| "was not checked")?;
        let secret: E::ScalarField = derived.scalar();
        let base1: E::G1Affine = derived.point();
        if self.base1 == base1 && self.product1 == (base1 * secret).into_affine() {
            Ok(())
        } else {
            Err("does not have the secret that follows from its beacon")
        }
    }
}

//! Proofs and verifying keys on both curves, and their checks.

use std::fmt;
use std::io::{Read, Seek};

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use ark_ec::AffineRepr;
use rand_core::CryptoRng;
use thiserror::Error;
use zkpnet_circom::{AnyFile, Curve, KeyPoints, ProofPoints, Zkey};

use crate::curves::bls12_381::PreparedKey;
use crate::curves::{self, Engine, PreparedVerifyingKey, VerifyingKey};
use crate::points::{
    Element, Point, finite, from_g1, from_g2, named, read_uncompressed, to_g1, to_g2,
    write_uncompressed,
};
use crate::zkey::verifying_key::{check_key, read_admitted_key};
use crate::{LoadError, TestKeys};

/// Why a proof cannot be checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum VerifyError {
    /// The proof is for another curve than the key.
    #[error("the proof is for {proof}, and the key is for {key}")]
    Curve {
        /// The curve of the proof.
        proof: Curve,
        /// The curve of the key.
        key: Curve,
    },
    /// The number of public signals differs from the key's.
    #[error("expected {expected} public signals, got {got}")]
    SignalCount {
        /// The number that the key requires.
        expected: usize,
        /// The number received.
        got: usize,
    },
    /// A public signal is not below the field's modulus.
    #[error("public signal {signal} is not below the field's modulus")]
    Signal {
        /// The number of the signal, counted from 0.
        signal: usize,
    },
}

/// Why bytes or points are no proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum ProofError {
    /// The proof has the wrong length.
    #[error("a proof on {curve} has {expected} bytes, got {got}")]
    Length {
        /// The curve of the proof.
        curve: Curve,
        /// The number of bytes that proofs have.
        expected: usize,
        /// The number received.
        got: usize,
    },
    /// A point is not canonical, off the curve, outside the subgroup or at infinity.
    #[error("point {point} of the proof is invalid")]
    Point {
        /// `a`, `b` or `c`.
        point: &'static str,
    },
}

/// A proof. Its points are in their groups, but it may be false.
#[derive(Clone, PartialEq, Eq)]
pub struct Proof {
    bytes: Vec<u8>,
    pub(crate) points: Points,
}

/// The points of a proof on either curve.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums)]
pub enum Points {
    Bls12_381(curves::Proof<Bls12_381>),
    Bn254(curves::Proof<Bn254>),
}

/// A prepared key for either curve.
#[expect(clippy::exhaustive_enums)]
pub enum Prepared {
    Bls12_381(Box<<Bls12_381 as Engine>::PreparedVerifyingKey>),
    Bn254(Box<<Bn254 as Engine>::PreparedVerifyingKey>),
}

/// A curve whose types are among those of all curves.
pub trait KnownCurve: Engine {
    fn points(proof: curves::Proof<Self>) -> Points;
    /// `None` if the proof is for another curve.
    fn own(points: &Points) -> Option<&curves::Proof<Self>>;
    fn prepared(key: Self::PreparedVerifyingKey) -> Prepared;
}

impl KnownCurve for Bls12_381 {
    fn points(proof: curves::Proof<Self>) -> Points {
        Points::Bls12_381(proof)
    }

    fn own(points: &Points) -> Option<&curves::Proof<Self>> {
        if let Points::Bls12_381(proof) = points { Some(proof) } else { None }
    }

    fn prepared(key: Self::PreparedVerifyingKey) -> Prepared {
        Prepared::Bls12_381(Box::new(key))
    }
}

impl KnownCurve for Bn254 {
    fn points(proof: curves::Proof<Self>) -> Points {
        Points::Bn254(proof)
    }

    fn own(points: &Points) -> Option<&curves::Proof<Self>> {
        if let Points::Bn254(proof) = points { Some(proof) } else { None }
    }

    fn prepared(key: Self::PreparedVerifyingKey) -> Prepared {
        Prepared::Bn254(Box::new(key))
    }
}

impl Proof {
    /// Private, so that no other module can make a proof whose points were not checked.
    fn from_checked<E: KnownCurve>(proof: curves::Proof<E>) -> Self {
        Self { bytes: E::encode(&proof), points: E::points(proof) }
    }

    /// Reads a proof: on BLS12-381 the compressed points A, B and C in 192 bytes, on BN254 their
    /// coordinates in 256 bytes, in the order that EIP-197 takes them.
    ///
    /// # Errors
    /// Fails if a point is not canonical, not in its group, or at infinity.
    pub fn from_bytes(curve: Curve, bytes: &[u8]) -> Result<Self, ProofError> {
        fn read<E: KnownCurve>(bytes: &[u8], expected: usize) -> Result<Proof, ProofError> {
            let length = ProofError::Length { curve: E::CURVE, expected, got: bytes.len() };
            let proof = E::decode(bytes).ok_or(length)?;
            proof.map(Proof::from_checked::<E>).map_err(|point| ProofError::Point { point })
        }
        match curve {
            Curve::Bls12_381 => read::<Bls12_381>(bytes, 192),
            Curve::Bn254 => read::<Bn254>(bytes, 256),
        }
    }

    /// Takes a proof from its coordinates.
    ///
    /// # Errors
    /// As [`Proof::from_bytes`].
    pub fn from_points(points: &ProofPoints) -> Result<Self, ProofError> {
        fn read<E: KnownCurve>(points: &ProofPoints) -> Result<Proof, LoadError> {
            Ok(Proof::from_checked::<E>(curves::Proof {
                a: finite("a", from_g1(&points.a))?,
                b: finite("b", from_g2(&points.b))?,
                c: finite("c", from_g1(&points.c))?,
            }))
        }
        let proof = match points.curve {
            Curve::Bls12_381 => read::<Bls12_381>(points),
            Curve::Bn254 => read::<Bn254>(points),
        };
        proof.map_err(|error| {
            let name =
                |name: &&str| matches!(&error, LoadError::Point { point, .. } if point == name);
            ProofError::Point { point: ["a", "b", "c"].into_iter().find(name).unwrap_or("a") }
        })
    }

    /// The curve of the points.
    #[must_use]
    pub const fn curve(&self) -> Curve {
        match self.points {
            Points::Bls12_381(_) => Curve::Bls12_381,
            Points::Bn254(_) => Curve::Bn254,
        }
    }

    /// The points in the types of `blstrs`. `None` on another curve.
    #[doc(hidden)]
    #[must_use]
    pub fn in_blstrs(&self) -> Option<curves::Points<Bls12_381>> {
        Bls12_381::own(&self.points).map(curves::Points::from_ark)
    }

    /// The only encoding of this proof. See [`Proof::from_bytes`].
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The coordinates, for the formats of other programs.
    #[must_use]
    pub fn points(&self) -> ProofPoints {
        match &self.points {
            Points::Bls12_381(proof) => proof.coordinates(),
            Points::Bn254(proof) => proof.coordinates(),
        }
    }
}

impl fmt::Debug for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proof({}, {})", self.curve(), hex::encode(&self.bytes))
    }
}

/// Checks proofs for one key.
///
/// A public signal is a little-endian number of 32 bytes, as in a witness.
pub struct Verifier {
    bytes: Vec<u8>,
    points: KeyPoints,
    prepared: Prepared,
}

/// A proof with its public signals.
pub type Claim<'a> = (&'a Proof, &'a [[u8; 32]]);

impl Verifier {
    /// Reads a key in bellman's form: alpha and beta in G1, beta and gamma in G2, delta in G1 and
    /// in G2, a count of 4 bytes, and one point for the constant 1 and for each public signal. All
    /// points are uncompressed and big-endian.
    ///
    /// # Errors
    /// Fails if a point is invalid, or if the key would allow forged proofs.
    pub fn from_bytes(curve: Curve, bytes: &[u8]) -> Result<Self, LoadError> {
        Self::from_bytes_with(curve, bytes, TestKeys::Refuse)
    }

    /// As [`Verifier::from_bytes`], and can admit keys that allow forged proofs.
    ///
    /// # Errors
    /// As [`Verifier::from_bytes`].
    pub fn from_bytes_with(
        curve: Curve,
        bytes: &[u8],
        test_keys: TestKeys,
    ) -> Result<Self, LoadError> {
        match curve {
            Curve::Bls12_381 => Ok(Self::from_checked(&read::<Bls12_381>(bytes, test_keys)?)),
            Curve::Bn254 => Ok(Self::from_checked(&read::<Bn254>(bytes, test_keys)?)),
        }
    }

    /// Takes the verifying key from a `.zkey`. Of the rest, it reads only the contributions.
    ///
    /// # Errors
    /// As [`Verifier::from_bytes`], or if the file cannot be read.
    pub fn from_zkey(file: &mut Zkey<impl Read + Seek>) -> Result<Self, LoadError> {
        Self::from_zkey_with(file, TestKeys::Refuse)
    }

    /// As [`Verifier::from_zkey`], and can admit keys that allow forged proofs.
    ///
    /// # Errors
    /// As [`Verifier::from_zkey`].
    pub fn from_zkey_with(
        file: &mut Zkey<impl Read + Seek>,
        test_keys: TestKeys,
    ) -> Result<Self, LoadError> {
        Self::from_any_file(&mut file.as_any_file(), test_keys)
    }

    /// Has no type parameters, so that this crate compiles the arithmetic.
    #[inline(never)]
    fn from_any_file(
        file: &mut Zkey<&mut dyn AnyFile>,
        test_keys: TestKeys,
    ) -> Result<Self, LoadError> {
        match file.header().curve {
            Curve::Bls12_381 => {
                Ok(Self::from_checked(&read_admitted_key::<Bls12_381>(file, test_keys)?))
            }
            Curve::Bn254 => Ok(Self::from_checked(&read_admitted_key::<Bn254>(file, test_keys)?)),
        }
    }

    /// Takes a key from its coordinates.
    ///
    /// [`KeyPoints`] do not have beta and delta in G1, which verification does not need. In
    /// [`Verifier::as_bytes`] these points are at infinity, so the bytes differ from those of the
    /// whole key.
    ///
    /// # Errors
    /// As [`Verifier::from_bytes`].
    pub fn from_points(points: &KeyPoints) -> Result<Self, LoadError> {
        Self::from_points_with(points, TestKeys::Refuse)
    }

    /// As [`Verifier::from_points`], and can admit keys that allow forged proofs.
    ///
    /// # Errors
    /// As [`Verifier::from_points`].
    pub fn from_points_with(points: &KeyPoints, test_keys: TestKeys) -> Result<Self, LoadError> {
        fn key<E: Engine>(
            points: &KeyPoints,
            test_keys: TestKeys,
        ) -> Result<VerifyingKey<E>, LoadError> {
            let ic = points.ic.iter().enumerate();
            let key = VerifyingKey {
                alpha1: finite("alpha", from_g1(&points.alpha))?,
                beta1: E::G1Affine::zero(),
                beta2: finite("beta", from_g2(&points.beta))?,
                gamma2: finite("gamma", from_g2(&points.gamma))?,
                delta1: E::G1Affine::zero(),
                delta2: finite("delta", from_g2(&points.delta))?,
                ic: ic
                    .map(|(index, point)| named(&format!("ic[{index}]"), from_g1(point)))
                    .collect::<Result<_, _>>()?,
            };
            check_key(&key, test_keys)?;
            Ok(key)
        }
        match points.curve {
            Curve::Bls12_381 => Ok(Self::from_checked(&key::<Bls12_381>(points, test_keys)?)),
            Curve::Bn254 => Ok(Self::from_checked(&key::<Bn254>(points, test_keys)?)),
        }
    }

    /// Takes a key that was checked.
    #[doc(hidden)]
    pub fn from_checked<E: KnownCurve>(key: &VerifyingKey<E>) -> Self {
        let points = KeyPoints {
            curve: E::CURVE,
            alpha: to_g1(&key.alpha1),
            beta: to_g2(&key.beta2),
            gamma: to_g2(&key.gamma2),
            delta: to_g2(&key.delta2),
            ic: key.ic.iter().map(to_g1).collect(),
        };
        Self { bytes: write(key), points, prepared: E::prepared(PreparedVerifyingKey::new(key)) }
    }

    /// The curve of the key.
    #[must_use]
    pub const fn curve(&self) -> Curve {
        self.points.curve
    }

    /// The key in the form that [`Verifier::from_bytes`] reads.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The coordinates, for the formats of other programs.
    #[must_use]
    pub const fn points(&self) -> &KeyPoints {
        &self.points
    }

    /// The number of public signals.
    #[must_use]
    pub fn public_signals(&self) -> usize {
        self.points.ic.len() - 1
    }

    /// Whether the proof holds for these public signals.
    ///
    /// # Errors
    /// Fails if the proof is for another curve, or if the signals are invalid.
    pub fn verify(&self, proof: &Proof, signals: &[[u8; 32]]) -> Result<bool, VerifyError> {
        match &self.prepared {
            Prepared::Bls12_381(key) => {
                let (proof, signals) = self.claim::<Bls12_381>(&(proof, signals))?;
                Ok(PreparedVerifyingKey::verify(&**key, &proof, &signals))
            }
            Prepared::Bn254(key) => {
                let (proof, signals) = self.claim::<Bn254>(&(proof, signals))?;
                Ok(PreparedVerifyingKey::verify(&**key, &proof, &signals))
            }
        }
    }

    /// The check before a proof leaves: it is treated like a stranger's. The pairing alone
    /// would ignore a component outside the subgroup, which can reveal the witness.
    pub(crate) fn accepted(&self, points: &ProofPoints, signals: &[[u8; 32]]) -> Option<Proof> {
        Proof::from_points(points).ok().filter(|proof| self.verify(proof, signals) == Ok(true))
    }

    /// As [`Verifier::verify`] for each proof, in less time.
    pub fn verify_batch(
        &self,
        claims: &[Claim<'_>],
        rng: &mut impl CryptoRng,
    ) -> Vec<Result<bool, VerifyError>> {
        self.verify_all(claims, rng)
    }

    /// See [`Self::from_any_file`].
    #[inline(never)]
    fn verify_all(
        &self,
        claims: &[Claim<'_>],
        mut rng: &mut dyn CryptoRng,
    ) -> Vec<Result<bool, VerifyError>> {
        match &self.prepared {
            Prepared::Bls12_381(key) => self.batch::<Bls12_381>(key, claims, &mut rng),
            Prepared::Bn254(key) => self.batch::<Bn254>(key, claims, &mut rng),
        }
    }

    fn batch<E: KnownCurve>(
        &self,
        key: &E::PreparedVerifyingKey,
        claims: &[Claim<'_>],
        rng: &mut impl CryptoRng,
    ) -> Vec<Result<bool, VerifyError>> {
        let mut readable = Vec::new();
        let mut verdicts = Vec::with_capacity(claims.len());
        for claim in claims {
            verdicts.push(self.claim::<E>(claim).map(|claim| {
                readable.push(claim);
                false
            }));
        }
        let waiting = verdicts.iter_mut().filter(|verdict| verdict.is_ok());
        for (verdict, holds) in waiting.zip(key.verify_batch(readable, rng)) {
            *verdict = Ok(holds);
        }
        verdicts
    }

    fn claim<E: KnownCurve>(
        &self,
        (proof, signals): &Claim<'_>,
    ) -> Result<(curves::Proof<E>, Vec<E::ScalarField>), VerifyError> {
        let other = VerifyError::Curve { proof: proof.curve(), key: self.curve() };
        let points = E::own(&proof.points).ok_or(other)?;
        let expected = self.public_signals();
        let got = signals.len();
        if expected != got {
            return Err(VerifyError::SignalCount { expected, got });
        }
        let read = |(signal, bytes): (usize, &[u8; 32])| {
            E::ScalarField::from_le(bytes).ok_or(VerifyError::Signal { signal })
        };
        let signals = signals.iter().enumerate().map(read).collect::<Result<_, _>>()?;
        Ok((*points, signals))
    }
}

impl PreparedKey {
    /// Reads a key as [`Verifier::from_bytes_with`] does, if it has all of bellman's points.
    pub fn from_bytes(bytes: &[u8], test_keys: TestKeys) -> Option<Self> {
        let key = read::<Bls12_381>(bytes, test_keys).ok()?;
        (!key.beta1.is_zero()).then(|| PreparedVerifyingKey::new(&key))
    }
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Verifier({}, {} public signals)", self.curve(), self.public_signals())
    }
}

fn write<E: Engine>(key: &VerifyingKey<E>) -> Vec<u8> {
    let curve = E::CURVE;
    let mut bytes = Vec::new();
    write_uncompressed(curve, &key.alpha1, &mut bytes);
    write_uncompressed(curve, &key.beta1, &mut bytes);
    write_uncompressed(curve, &key.beta2, &mut bytes);
    write_uncompressed(curve, &key.gamma2, &mut bytes);
    write_uncompressed(curve, &key.delta1, &mut bytes);
    write_uncompressed(curve, &key.delta2, &mut bytes);
    bytes.extend((key.ic.len() as u32).to_be_bytes());
    key.ic.iter().for_each(|point| write_uncompressed(curve, point, &mut bytes));
    bytes
}

fn read<E: Engine>(mut bytes: &[u8], test_keys: TestKeys) -> Result<VerifyingKey<E>, LoadError> {
    let length = LoadError::KeyLength { got: bytes.len() };
    let g1 = E::G1Affine::BYTES;
    let g2 = E::G2Affine::BYTES;
    let fixed_len = 3 * (g1 + g2);
    let Some((count, ic)) = bytes.get(fixed_len..).and_then(|rest| rest.split_first_chunk::<4>())
    else {
        return Err(length);
    };
    let count = u32::from_be_bytes(*count) as usize;
    if count == 0 || Some(ic.len()) != count.checked_mul(g1) {
        return Err(length);
    }
    let curve = E::CURVE;
    let error = |point: &str| {
        let point = point.to_owned();
        move |defect| LoadError::Point { point, defect }
    };
    let alpha1 = finite("alpha_g1", read_uncompressed(curve, &mut bytes))?;
    let beta1 = read_uncompressed::<E::G1Affine>(curve, &mut bytes).map_err(error("beta_g1"))?;
    let beta2 = finite("beta_g2", read_uncompressed(curve, &mut bytes))?;
    let gamma2 = finite("gamma_g2", read_uncompressed(curve, &mut bytes))?;
    let delta1 = read_uncompressed::<E::G1Affine>(curve, &mut bytes).map_err(error("delta_g1"))?;
    let delta2 = finite("delta_g2", read_uncompressed(curve, &mut bytes))?;
    // Verification needs neither. Both are unknown in a key that came as `KeyPoints`.
    if beta1.is_zero() != delta1.is_zero() {
        return Err(error(if beta1.is_zero() { "beta_g1" } else { "delta_g1" })(
            "is the point at infinity",
        ));
    }
    bytes = &bytes[4..];
    let ic = (0..count)
        .map(|index| named(&format!("ic[{index}]"), read_uncompressed(curve, &mut bytes)));
    let ic = ic.collect::<Result<_, _>>()?;
    let key = VerifyingKey { alpha1, beta1, beta2, gamma2, delta1, delta2, ic };
    check_key(&key, test_keys)?;
    Ok(key)
}

/// Checks that no secret of a key follows from public data. This reads only the verifying key and
/// the contributions. Only `verify_setup` sees a first phase that has nothing but beacons.
///
/// # Errors
/// Fails if anyone could forge proofs, or if these parts are damaged. See
/// [`LoadError::is_forgeable`].
pub fn check_secret(file: &mut Zkey<impl Read + Seek>) -> Result<(), LoadError> {
    Verifier::from_zkey(file).map(drop)
}

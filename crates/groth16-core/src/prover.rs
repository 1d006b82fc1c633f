//! The prover for every key on either curve. It verifies each proof before it returns it.

use std::io::{Read, Seek};
use std::time::Duration;

use ark_bls12_381::Bls12_381;
use ark_bn254::Bn254;
use rand_core::CryptoRng;
use zkpnet_algebra::{Instructions, MemoryBound};
use zkpnet_circom::{Curve, ProofPoints, R1cs, SharedFile, Witness, Zkey};

use crate::backend::{Backend, Sums};
use crate::blinding::blinding_factor;
use crate::cpu_key::{CpuKey, KeyFormat};
use crate::curves::Engine;
use crate::plain_key::PlainKey;
use crate::progress::{KeygenProgress, Stop, Watch};
use crate::proving_key::{Clock, Job, KeyShape, PhaseTimes, ProvingKey, timed};
use crate::qap::CircomReduction;
use crate::r1cs::terms::Source;
use crate::tables::{Coverage, Tables};
use crate::verifier::KnownCurve;
use crate::zkey::check::{check_curve, check_lists, compare_sizes};
use crate::zkey::verifying_key::{admit, read_points};
use crate::{LoadError, PointChecks, Proof, ProveError, TestKeys, Verifier, prepared, qap};

/// The constraints and the key of a circuit, ready for proofs.
pub struct Prover {
    key: Box<dyn CpuKey>,
    verifier: Verifier,
}

impl<E: Engine> KeyFormat<E> for CircomReduction<E> {
    fn blinding_factor(rng: &mut dyn CryptoRng) -> E::Fr {
        blinding_factor::<E>(rng)
    }

    fn plain_key(key: &ProvingKey<E, Self>) -> Option<PlainKey<'_>> {
        Some(PlainKey::new(key))
    }
}

fn read_on<E: KnownCurve>(
    r1cs: Option<&R1cs>,
    file: &Zkey<SharedFile<'_>>,
    checks: PointChecks,
    test_keys: TestKeys,
    instructions: Instructions,
) -> Result<Prover, LoadError> {
    let vk = read_points::<E>(&mut file.clone().as_any_file())?;
    let verifier = || -> Result<_, LoadError> {
        admit(&vk, &mut file.clone().as_any_file(), test_keys)?;
        Ok(Verifier::from_checked(&vk))
    };
    let key = || -> Result<_, LoadError> {
        r1cs.map_or(Ok(()), |r1cs| compare_sizes(file.header(), &r1cs.header()))?;
        if checks == PointChecks::Full {
            let mut file = file.clone();
            let file = &mut file.as_any_file();
            let watch = Watch { progress: &KeygenProgress::default(), stop: &Stop::new() };
            check_lists(r1cs.map(Source::Loaded).as_mut(), file, &vk, watch)?;
            prepared::check::check::<E>(r1cs.map(Source::Loaded).as_mut(), file, watch)?;
        }
        qap::load(r1cs, file, &vk, instructions)
    };
    // Work that takes long begins only for an admitted key.
    let (verifier, key) = match checks == PointChecks::AlreadyDone && qap::is_small(file) {
        true => rayon::join(verifier, key),
        false => (Ok(verifier()?), key()),
    };
    verifier.and_then(|verifier| Ok(Prover::from_key(key?, verifier)))
}

impl Prover {
    /// Reads a key, in chunks, on the current rayon pool.
    ///
    /// # Errors
    /// Fails if the key is damaged or for another circuit, or if anyone could forge proofs with it.
    pub fn load(
        r1cs: &R1cs,
        file: Zkey<impl Read + Seek + Send>,
        checks: PointChecks,
    ) -> Result<Self, LoadError> {
        Self::open(Some(r1cs), file, checks, TestKeys::Refuse)
    }

    /// As [`Prover::load`], with or without the constraints.
    ///
    /// A key has the matrices A and B, which are enough to prove. Without the constraints, a wrong
    /// witness gives [`ProveError::InvalidKey`], and never [`ProveError::Unsatisfied`].
    ///
    /// # Errors
    /// As [`Prover::load`], except for what `test_keys` admits.
    pub fn open(
        r1cs: Option<&R1cs>,
        mut file: Zkey<impl Read + Seek + Send>,
        checks: PointChecks,
        test_keys: TestKeys,
    ) -> Result<Self, LoadError> {
        Self::read(r1cs, file.shared(), checks, test_keys, Instructions::Best)
    }

    /// As [`Prover::load`], with the given instructions. They change the time of a proof and
    /// nothing else.
    ///
    /// # Errors
    /// As [`Prover::load`].
    pub fn with_instructions(
        r1cs: &R1cs,
        mut file: Zkey<impl Read + Seek + Send>,
        checks: PointChecks,
        instructions: Instructions,
    ) -> Result<Self, LoadError> {
        Self::read(Some(r1cs), file.shared(), checks, TestKeys::Refuse, instructions)
    }

    /// This function and [`Prover::prove_with`] have no type parameters, so that this crate
    /// compiles the whole prover. Otherwise the caller's crate would, in many units, and with
    /// slower MSMs.
    #[inline(never)]
    fn read(
        r1cs: Option<&R1cs>,
        file: Zkey<SharedFile<'_>>,
        checks: PointChecks,
        test_keys: TestKeys,
        instructions: Instructions,
    ) -> Result<Self, LoadError> {
        r1cs.map_or(Ok(()), |r1cs| check_curve(file.header(), &r1cs.header()))?;
        match file.header().curve {
            Curve::Bls12_381 => read_on::<Bls12_381>(r1cs, &file, checks, test_keys, instructions),
            Curve::Bn254 => read_on::<Bn254>(r1cs, &file, checks, test_keys, instructions),
        }
    }

    /// Takes a key of any format, and the verifier of its proofs.
    #[doc(hidden)]
    pub fn from_key<E: Engine, R: KeyFormat<E>>(key: ProvingKey<E, R>, verifier: Verifier) -> Self {
        Self { key: Box::new(key), verifier }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn shape(&self) -> KeyShape {
        self.key.shape()
    }

    /// The curve of the circuit and of its key.
    #[must_use]
    pub const fn curve(&self) -> Curve {
        self.verifier.curve()
    }

    /// Checks the proofs of this key.
    #[must_use]
    pub const fn verifier(&self) -> &Verifier {
        &self.verifier
    }

    /// Whether the key has the points of [`prepare`](crate::prepare).
    #[must_use]
    pub fn is_prepared(&self) -> bool {
        self.shape().is_prepared
    }

    /// The number of constraints.
    #[must_use]
    pub fn constraints(&self) -> usize {
        self.shape().constraints
    }

    /// The memory that the constraints and the key take, in bytes, including the tables.
    #[must_use]
    pub fn key_bytes(&self) -> u64 {
        self.key.bare_bytes() + self.tables_bytes()
    }

    /// Computes tables of multiples of the key's points, of at most `bytes_max` bytes. They make
    /// later proofs cheaper. This takes as long as some proofs do, and calls `pause` after every
    /// few milliseconds of a thread's work. Proofs that run meanwhile keep the tables they have.
    #[inline(never)]
    pub fn make_tables(&self, bytes_max: u64, pause: &dyn Fn()) {
        self.tables().make(Coverage::All, bytes_max, pause);
    }

    /// Size in bytes of the tables that [`Prover::make_tables`] would make.
    #[must_use]
    pub fn tables_bytes_for(&self, bytes_max: u64) -> u64 {
        self.tables().planned_bytes(Coverage::All, bytes_max)
    }

    /// For callers that decide about tables by their policy.
    #[doc(hidden)]
    #[must_use]
    pub fn tables(&self) -> &dyn Tables {
        self.key.tables()
    }

    /// The part of [`Prover::key_bytes`] that the tables take.
    #[must_use]
    pub fn tables_bytes(&self) -> u64 {
        self.tables().bytes()
    }

    /// Drops the tables. Running proofs keep them until they end.
    pub fn drop_tables(&self) {
        self.tables().clear();
    }

    /// An upper bound of the memory that one proof takes besides. It holds with the current tables
    /// and without tables.
    #[must_use]
    pub fn proof_bound(&self) -> MemoryBound {
        self.key.proof_bound()
    }

    /// Makes a proof, and checks it as any verifier would. Its public signals are the values of the
    /// witness after the first. `rng` alone blinds the proof, and must never repeat itself.
    ///
    /// # Errors
    /// Fails if the witness breaks a constraint or is for another circuit, or if `stop` is set.
    pub fn prove(
        &self,
        witness: &Witness,
        rng: &mut impl CryptoRng,
        stop: &Stop,
    ) -> Result<Proof, ProveError> {
        self.prove_timed(witness, rng, stop, &|| Duration::ZERO).map(|(proof, _)| proof)
    }

    /// As [`Prover::prove`], and measures the phases with the caller's clock.
    ///
    /// # Errors
    /// As [`Prover::prove`].
    pub fn prove_timed(
        &self,
        witness: &Witness,
        rng: &mut impl CryptoRng,
        stop: &Stop,
        clock: Clock<'_>,
    ) -> Result<(Proof, PhaseTimes), ProveError> {
        self.prove_within(witness, rng, &MemoryBound::ANY, stop, clock)
    }

    /// As [`Prover::prove_timed`], but uses no more memory than `within`, an earlier result of
    /// [`Prover::proof_bound`]. If tables made since then would need more, the proof uses no
    /// tables.
    ///
    /// # Errors
    /// As [`Prover::prove`].
    pub fn prove_within(
        &self,
        witness: &Witness,
        rng: &mut impl CryptoRng,
        within: &MemoryBound,
        stop: &Stop,
        clock: Clock<'_>,
    ) -> Result<(Proof, PhaseTimes), ProveError> {
        self.prove_with(witness, rng, Job { within, ..Job::new(stop, clock) })
    }

    /// As [`Prover::prove_within`]. See [`Prover::read`] for why it has no type parameters.
    #[doc(hidden)]
    #[inline(never)]
    pub fn prove_with(
        &self,
        witness: &Witness,
        rng: &mut dyn CryptoRng,
        job: Job<'_>,
    ) -> Result<(Proof, PhaseTimes), ProveError> {
        let finish =
            |sums| self.finish(&sums, witness, rng, job.clock).ok_or(ProveError::InvalidKey);
        let verified = self.sums(witness, job).and_then(finish);
        if job.shortcuts.defers_check
            && let Err(ProveError::InvalidKey | ProveError::Unsatisfied { .. }) = verified
        {
            self.key.check(witness)?;
        }
        verified
    }

    /// Blinds the sums that any back end has computed for this witness, and verifies the proof.
    /// `None` if it does not hold.
    #[doc(hidden)]
    #[inline(never)]
    pub fn finish(
        &self,
        sums: &Sums,
        witness: &Witness,
        rng: &mut dyn CryptoRng,
        clock: Clock<'_>,
    ) -> Option<(Proof, PhaseTimes)> {
        let points = self.unverified(sums, rng)?;
        let signals = witness.values().get(1..=self.verifier.public_signals())?;
        let mut times = sums.times;
        let proof = timed(clock, &mut times.check, || self.verifier.accepted(&points, signals))?;
        Some((proof, times))
    }

    /// The first half of [`Prover::finish`]. An invalid proof can reveal the witness.
    #[doc(hidden)]
    pub fn unverified(&self, sums: &Sums, rng: &mut dyn CryptoRng) -> Option<ProofPoints> {
        self.key.blind(sums, rng)
    }

    /// The key in the form from which another back end lays it out. bellman's keys have none.
    #[doc(hidden)]
    #[must_use]
    #[inline(never)]
    pub fn plain_key(&self) -> Option<PlainKey<'_>> {
        self.key.plain_key()
    }
}

/// The CPU's back end. Every prover has it, so that it can take over from any other.
impl Backend for Prover {
    type Error = ProveError;

    #[inline(never)]
    fn sums(&self, witness: &Witness, job: Job<'_>) -> Result<Sums, ProveError> {
        self.key.sums(witness, job)
    }

    fn resident_bytes(&self) -> u64 {
        self.key_bytes()
    }
}

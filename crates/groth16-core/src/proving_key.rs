//! Groth16's prover on the CPU, for all circuits and both curves. [`ProvingKey::sums`] has three
//! steps:
//!
//! 1. Evaluate a, b and c on the domain, by multiplying the matrices by the witness.
//! 2. Compute the quotient h with NTTs. Keys of bellman and of snarkjs need it in different bases,
//!    so each has its [`QapReduction`].
//! 3. Compute the MSMs for A, B and C.
//!
//! All work runs on the caller's rayon pool. None of it runs in constant time: the duration of a
//! proof reveals how many values of the witness are zero, one, small or equal. The witness, the
//! blinding factors and all intermediate values are overwritten when they are dropped.

use std::time::Duration;

use zkpnet_algebra::field::Integer;
use zkpnet_algebra::groups::{Group, Groups, Point1, Point2};
use zkpnet_algebra::msm::Snapshot;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_algebra::{Instructions, MemoryBound};
use zkpnet_circom::Witness;

use crate::blinding::blind;
use crate::curves::Points;
use crate::query::Query;
use crate::{ProveError, Stop};

/// Up to this size of the domain, the MSMs of a proof run at the same time. Each phase of a larger
/// proof has enough work for all threads, and one phase at a time takes less memory.
const OVERLAPPING_DOMAIN_MAX: usize = 1 << 16;

/// The time of each phase, measured by the caller's clock. With several threads, phases overlap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct PhaseTimes {
    /// Computing the witness.
    pub synthesis: Duration,
    /// Multiplying the matrices by the witness, and checking every constraint.
    pub products: Duration,
    /// The quotient polynomial.
    pub fft: Duration,
    /// The MSM for the proof's point A.
    pub msm_a: Duration,
    /// The MSM for the proof's point B.
    pub msm_b: Duration,
    /// The MSM for the proof's point C, over the L and the H query.
    pub msm_c: Duration,
    /// Verifying the finished proof.
    pub check: Duration,
}

/// What a proof may do to save time. None of it changes the proof or the error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct Shortcuts {
    /// The constraints are checked only if the proof fails its verification. That finds every wrong
    /// witness only if the key is known to be made from these constraints.
    pub defers_check: bool,
    /// Wires with equal values share one multiplication. The time then reveals how many there are.
    pub merges_equal_values: bool,
}

/// The caller's clock: returns the time since some fixed moment. This module has no clock of its
/// own.
pub type Clock<'a> = &'a (dyn Fn() -> Duration + Sync);

/// What the caller says about one proof.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_structs)]
pub struct Job<'a> {
    /// An earlier result of [`ProvingKey::proof_bound`]. If tables made since then would need more
    /// memory, the proof uses no tables.
    pub within: &'a MemoryBound,
    pub shortcuts: Shortcuts,
    pub stop: &'a Stop,
    pub clock: Clock<'a>,
}

impl<'a> Job<'a> {
    /// A job without a limit of memory, and without shortcuts.
    pub fn new(stop: &'a Stop, clock: Clock<'a>) -> Self {
        Self { within: &MemoryBound::ANY, shortcuts: Shortcuts::default(), stop, clock }
    }
}

/// Reduces a circuit's constraints to polynomials (a QAP), in the way that its key expects.
pub trait QapReduction: Sync {
    type Fr: Scalar;
    /// The matrices times a witness.
    type Evaluations: Send;

    fn shape(&self) -> KeyShape;
    /// Multiplies the matrices by the witness, or gives the first constraint that fails.
    /// With `defers_check`, it need only check what the verification of the proof would not.
    fn evaluate(&self, witness: &Witness, defers_check: bool) -> Result<Self::Evaluations, usize>;
    /// The quotient h = (a·b − c) / (X^n − 1), as scalars for the points of the H query. These are
    /// the coefficients of h for bellman, and the evaluations of a·b − c on the coset for snarkjs.
    fn quotient(&self, evaluations: Self::Evaluations) -> Wiped<Integer>;
    /// Memory of the constraints and of the tables of the domain, in bytes.
    fn bytes(&self) -> u64;
    fn quotient_memory(&self) -> QuotientMemory;
}

/// The sizes of a loaded key.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs)]
pub struct KeyShape {
    /// All wires, with the constant 1.
    pub wires: usize,
    pub constraints: usize,
    pub domain: usize,
    pub is_prepared: bool,
}

/// Upper bounds of the memory that a [`QapReduction`] takes for a proof.
#[expect(clippy::exhaustive_structs)]
pub struct QuotientMemory {
    /// From the evaluations to the scalars for H, including both.
    pub ntt: u64,
    /// The scalars for H.
    pub scalars: u64,
}

/// The key of one circuit, prepared for proving.
#[expect(clippy::exhaustive_structs)]
pub struct ProvingKey<G: Groups, R> {
    pub reduction: R,
    pub a: Query<G::Group1>,
    pub b: Query<G::Group2>,
    /// The L query, then the H query. A proof needs only the sum over both.
    pub c: Query<G::Group1>,
    pub alpha1: Point1<G>,
    pub beta2: Point2<G>,
    pub delta2: Point2<G>,
    pub instructions: Instructions,
}

/// The key's points for one proof, with the tables that it uses from its beginning to its end.
struct Queries<'a, G: Groups> {
    a: Snapshot<'a, G::Group1>,
    b: Snapshot<'a, G::Group2>,
    c: Snapshot<'a, G::Group1>,
}

impl<G: Groups, R: QapReduction<Fr = G::Fr>> ProvingKey<G, R> {
    /// The proof from its [`Self::sums`], blinded with the random `t` and `u`. Two proofs of
    /// different witnesses with the same `t` and `u` reveal information about the witnesses.
    pub fn blind(&self, Points { a, b, c }: Points<G>, [t, u]: [&G::Fr; 2]) -> Points<G> {
        // `α + Σa`, `β + Σb` and `Σl + Σh` are the proof of the paper for `r = s = 0`.
        let a = G::Group1::projective(self.alpha1) + a.into();
        let b = G::Group2::projective(self.beta2) + b.into();
        blind::<G>(a, b, c, self.delta2, [t, u])
    }

    /// The MSMs for A, B and C. They are not blinded, and so reveal information about the witness.
    pub fn sums(
        &self,
        witness: &Witness,
        job: Job<'_>,
    ) -> Result<(Points<G>, PhaseTimes), ProveError> {
        let Job { within, shortcuts, stop, clock } = job;
        let Shortcuts { defers_check, merges_equal_values: merges } = shortcuts;
        check(stop)?;
        let reduction = &self.reduction;
        let queries = self.queries_within(within);
        let mut times = PhaseTimes::default();
        let evaluations =
            timed(clock, &mut times.products, || reduction.evaluate(witness, defers_check));
        let evaluations =
            evaluations.map_err(|constraint| ProveError::Unsatisfied { constraint })?;
        let integers = witness.values();
        let PhaseTimes { fft, msm_a, msm_b, msm_c, .. } = &mut times;
        let point_c = || -> Result<_, ProveError> {
            check(stop)?;
            let h = timed(clock, fft, || reduction.quotient(evaluations));
            check(stop)?;
            Ok(timed(clock, msm_c, || self.c.msm::<G::Fr>(&queries.c, integers, &h, merges)))
        };
        let mut point_b = || -> Result<_, ProveError> {
            check(stop)?;
            Ok(timed(clock, msm_b, || self.b.msm::<G::Fr>(&queries.b, integers, &[], merges)))
        };
        let mut point_a = || -> Result<_, ProveError> {
            check(stop)?;
            Ok(timed(clock, msm_a, || self.a.msm::<G::Fr>(&queries.a, integers, &[], merges)))
        };
        let (c, (b, a)) = match reduction.shape().domain > OVERLAPPING_DOMAIN_MAX {
            true => (point_c(), (point_b(), point_a())),
            false => rayon::join(point_c, || rayon::join(point_b, point_a)),
        };
        Ok((Points { a: a?, b: b?, c: c? }, times))
    }

    /// An upper bound of the memory that one proof takes in addition to the key. It holds with the
    /// current tables and without tables.
    pub fn proof_bound(&self) -> MemoryBound {
        self.bound_with(&self.queries_within(&MemoryBound::ANY))
    }

    /// The points with the current tables, or without tables if a proof with them could take more
    /// than `within`.
    fn queries_within(&self, within: &MemoryBound) -> Queries<'_, G> {
        let a = &self.a.bases;
        let b = &self.b.bases;
        let c = &self.c.bases;
        let queries = Queries { a: a.snapshot(), b: b.snapshot(), c: c.snapshot() };
        if *within == MemoryBound::ANY || within.covers(&self.bound_with(&queries)) {
            return queries;
        }
        Queries { a: a.without_tables(), b: b.without_tables(), c: c.without_tables() }
    }

    fn bound_with(&self, queries: &Queries<'_, G>) -> MemoryBound {
        let sums = [self.a.bound(&queries.a), self.b.bound(&queries.b), self.c.bound(&queries.c)];
        let KeyShape { wires, domain, .. } = self.reduction.shape();
        let phases = phases(wires, domain, self.reduction.quotient_memory(), sums);
        phases.into_iter().fold(MemoryBound::default(), MemoryBound::or)
    }

    /// Memory that the key takes, in bytes, without its tables.
    pub fn bare_bytes(&self) -> u64 {
        self.a.bytes().0 + self.b.bytes().0 + self.c.bytes().0 + self.reduction.bytes()
    }
}

/// The memory of each phase of a proof, with its witness. No two of them run at the same time.
pub(crate) fn phases(
    wires: usize,
    domain: usize,
    QuotientMemory { ntt, scalars }: QuotientMemory,
    [a, b, c]: [MemoryBound; 3],
) -> [MemoryBound; 4] {
    let bytes = |whole: u64| MemoryBound { whole, each_thread: 0 };
    let none = bytes(0);
    let c = bytes(scalars) + c;
    let phases = if domain > OVERLAPPING_DOMAIN_MAX {
        [bytes(ntt), c, b, a]
    } else {
        [bytes(ntt).or(c) + b + a, none, none, none]
    };
    phases.map(|phase| bytes(32 * wires as u64) + phase)
}

fn check(stop: &Stop) -> Result<(), ProveError> {
    if stop.is_stopped() { Err(ProveError::Stopped) } else { Ok(()) }
}

pub fn timed<T>(clock: Clock<'_>, time: &mut Duration, work: impl FnOnce() -> T) -> T {
    let started = clock();
    let result = work();
    *time = clock().saturating_sub(started);
    result
}

//! The CPU's key without the types of its curve and format, so that one prover serves them all.

use rand_core::CryptoRng;
use zkpnet_algebra::MemoryBound;
use zkpnet_algebra::ntt::Scalar;
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::{ProofPoints, Witness};

use crate::ProveError;
use crate::backend::{Sums, decode, encode};
use crate::curves::Engine;
use crate::plain_key::PlainKey;
use crate::proving_key::{Job, KeyShape, ProvingKey, QapReduction};
use crate::tables::Tables;

/// The reduction of a key format that [`Prover`](crate::Prover) takes.
pub trait KeyFormat<E: Engine>: QapReduction<Fr = E::Fr> + Send + Sized + 'static {
    /// Draws a factor of the blinding. Equal random numbers give equal proofs in every release, and
    /// the libraries of the two formats draw differently.
    fn blinding_factor(rng: &mut dyn CryptoRng) -> E::Fr;
    /// `None` if no other back end computes this format's quotient.
    fn plain_key(key: &ProvingKey<E, Self>) -> Option<PlainKey<'_>>;
}

pub(crate) trait CpuKey: Send + Sync {
    fn shape(&self) -> KeyShape;
    /// With a bad key, the points can be anywhere.
    fn sums(&self, witness: &Witness, job: Job<'_>) -> Result<Sums, ProveError>;
    /// Blinds the sums of any back end. `None` if they are no coordinates.
    fn blind(&self, sums: &Sums, rng: &mut dyn CryptoRng) -> Option<ProofPoints>;
    /// Checks all constraints.
    fn check(&self, witness: &Witness) -> Result<(), ProveError>;
    fn proof_bound(&self) -> MemoryBound;
    /// The memory of the key without its tables.
    fn bare_bytes(&self) -> u64;
    fn tables(&self) -> &dyn Tables;
    fn plain_key(&self) -> Option<PlainKey<'_>>;
}

impl<E: Engine, R: KeyFormat<E>> CpuKey for ProvingKey<E, R> {
    fn shape(&self) -> KeyShape {
        self.reduction.shape()
    }

    fn sums(&self, witness: &Witness, job: Job<'_>) -> Result<Sums, ProveError> {
        if witness.curve() != E::CURVE || witness.values().len() != self.shape().wires {
            return Err(ProveError::OtherCircuit);
        }
        let (points, times) = Self::sums(self, witness, job)?;
        Ok(Sums { points: encode(&points), times })
    }

    fn blind(&self, sums: &Sums, rng: &mut dyn CryptoRng) -> Option<ProofPoints> {
        let mut factors = Wiped::blanks(<E::Fr as Scalar>::ZERO, 2);
        factors.fill_with(|| R::blinding_factor(rng));
        let proof = Self::blind(self, decode(&sums.points)?, [&factors[0], &factors[1]]);
        Some(proof.to_ark().coordinates())
    }

    fn check(&self, witness: &Witness) -> Result<(), ProveError> {
        let evaluated = self.reduction.evaluate(witness, false);
        evaluated.map(drop).map_err(|constraint| ProveError::Unsatisfied { constraint })
    }

    fn proof_bound(&self) -> MemoryBound {
        Self::proof_bound(self)
    }

    fn bare_bytes(&self) -> u64 {
        Self::bare_bytes(self)
    }

    fn tables(&self) -> &dyn Tables {
        self
    }

    fn plain_key(&self) -> Option<PlainKey<'_>> {
        R::plain_key(self)
    }
}

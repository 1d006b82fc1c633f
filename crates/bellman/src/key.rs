//! Lays out a key of bellman for the prover of `zkpnet-groth16-core`.

use ark_bls12_381::Bls12_381;
use bellman::SynthesisError;
use bellman_groth16::Parameters;
use blstrs::{Bls12, Scalar};
use ff::Field;
use group::CurveAffine;
use rand_core::CryptoRng;
use rayon::prelude::*;
use thiserror::Error;
use zkpnet_algebra::Instructions;
use zkpnet_algebra::curve::Curve;
use zkpnet_algebra::curve::bls12_381::{G1, G2};
use zkpnet_algebra::field::Integer;
use zkpnet_algebra::msm::{BASES_MAX, Bases};
use zkpnet_algebra::ntt::{Domain, Evaluations};
use zkpnet_algebra::wiped::Wiped;
use zkpnet_circom::Witness;
use zkpnet_groth16_core::cpu_key::KeyFormat;
use zkpnet_groth16_core::curves::{ArkBridge, VerifyingKey};
use zkpnet_groth16_core::plain_key::PlainKey;
use zkpnet_groth16_core::proving_key::{KeyShape, ProvingKey, QapReduction, QuotientMemory};
use zkpnet_groth16_core::query::{Query, Wires};
use zkpnet_groth16_core::{Prover, Verifier};

use crate::matrices::Matrices;

/// Values that one task converts to field elements.
const PARALLEL_CHUNK_LEN: usize = 1 << 12;

/// Why a key cannot be prepared for proving a circuit.
#[derive(Debug, Error)]
#[expect(clippy::exhaustive_enums)]
pub enum PrepareError {
    /// The circuit could not state its constraints.
    #[error("the constraints of the circuit cannot be recorded")]
    Synthesis(#[from] SynthesisError),
    /// The circuit is too large: its constraints, terms or points cannot be numbered, or the field
    /// has too few roots of unity.
    #[error("the circuit is too large")]
    TooLarge,
    /// The number of points in the key does not fit the circuit.
    #[error(
        "the key is for another circuit: its query {query} has {found} points, the circuit needs \
         {expected}"
    )]
    OtherCircuit {
        /// Name of the key's list of points.
        query: &'static str,
        /// Number of points in the key.
        found: usize,
        /// Number that the circuit needs.
        expected: usize,
    },
    /// Delta is the identity. Proofs would then reveal information about the witness.
    #[error("point {point} of the key is the identity")]
    Identity {
        /// Name of the point.
        point: &'static str,
    },
}

/// bellman's reduction. Its H query has powers of tau, so the scalars are the coefficients of the
/// quotient polynomial.
pub(crate) struct BellmanReduction {
    matrices: Matrices,
    domain: Domain<Scalar>,
}

impl QapReduction for BellmanReduction {
    type Fr = Scalar;
    type Evaluations = Evaluations;

    fn shape(&self) -> KeyShape {
        KeyShape {
            wires: self.matrices.inputs() + self.matrices.private(),
            constraints: self.matrices.constraints(),
            domain: self.domain.size(),
            is_prepared: false,
        }
    }

    fn evaluate(&self, witness: &Witness, _: bool) -> Result<Evaluations, usize> {
        let mut values = Wiped::zeros(witness.values().len());
        let pairs = values.par_iter_mut().zip(witness.values()).with_min_len(PARALLEL_CHUNK_LEN);
        // A witness has only values below the modulus.
        pairs.for_each(|(value, bytes)| {
            *value = Scalar::from_bytes_le(bytes).unwrap_or(Scalar::ZERO)
        });
        self.matrices.products(&values, self.domain.size())
    }

    fn quotient(&self, products: Evaluations) -> Wiped<Integer> {
        self.domain.quotient(products)
    }

    fn bytes(&self) -> u64 {
        self.matrices.bytes() + self.domain.bytes()
    }

    fn quotient_memory(&self) -> QuotientMemory {
        // The values of the combinations count as much as the witness, and so do its elements.
        let ntt = 2 * 32 * self.shape().wires as u64 + self.domain.quotient_bytes_max();
        QuotientMemory { ntt, scalars: 32 * self.domain.size() as u64 }
    }
}

impl KeyFormat<Bls12_381> for BellmanReduction {
    fn blinding_factor(rng: &mut dyn CryptoRng) -> Scalar {
        Scalar::random(rng)
    }

    fn plain_key(_: &ProvingKey<Bls12_381, Self>) -> Option<PlainKey<'_>> {
        None
    }
}

/// Checks no point. It has no type parameters, so that this crate compiles the whole prover.
#[inline(never)]
pub(crate) fn load(
    matrices: Matrices,
    parameters: &Parameters<Bls12>,
    instructions: Instructions,
) -> Result<Prover, PrepareError> {
    let key = lay_out(matrices, parameters, instructions)?;
    let vk = &parameters.vk;
    let verifier = Verifier::from_checked::<Bls12_381>(&VerifyingKey {
        alpha1: G1::to_ark(&vk.alpha_g1),
        beta1: G1::to_ark(&vk.beta_g1),
        beta2: G2::to_ark(&vk.beta_g2),
        gamma2: G2::to_ark(&vk.gamma_g2),
        delta1: G1::to_ark(&vk.delta_g1),
        delta2: G2::to_ark(&vk.delta_g2),
        ic: vk.ic.iter().map(G1::to_ark).collect(),
    });
    Ok(Prover::from_key(key, verifier))
}

pub(crate) fn lay_out(
    matrices: Matrices,
    parameters: &Parameters<Bls12>,
    instructions: Instructions,
) -> Result<ProvingKey<Bls12_381, BellmanReduction>, PrepareError> {
    let inputs = matrices.inputs();
    let rows = matrices.constraints() + matrices.inputs();
    let domain = Domain::for_rows(rows, instructions).ok_or(PrepareError::TooLarge)?;
    // Every input has a point in A, because of the row that Groth16 appends for it.
    let in_a = matrices.occurring(0, inputs);
    let in_b = matrices.occurring(1, 0);
    check_lengths(&matrices, &domain, [inputs + in_a.len(), in_b.len()], parameters)?;
    let vk = &parameters.vk;
    let deltas = [("delta_g1", vk.delta_g1.is_identity()), ("delta_g2", vk.delta_g2.is_identity())];
    if let Some((point, _)) = deltas.into_iter().find(|(_, identity)| bool::from(*identity)) {
        return Err(PrepareError::Identity { point });
    }
    let l = &parameters.l;
    let h = &parameters.h;
    let of_c = |i: usize| G1::coordinates(l.get(i).unwrap_or_else(|| &h[i - l.len()]));
    let a = Bases::new(&parameters.a, instructions);
    let b = Bases::new(&parameters.b_g2, instructions);
    let c = Bases::from_coordinates(l.len() + h.len(), &of_c, instructions);
    Ok(ProvingKey {
        reduction: BellmanReduction { matrices, domain },
        a: Query { wires: Wires::new(0..inputs, in_a), bases: a },
        b: Query { wires: Wires::new(0..0, in_b), bases: b },
        c: Query { wires: Wires::new(inputs..inputs + l.len(), Vec::new()), bases: c },
        alpha1: vk.alpha_g1,
        beta2: vk.beta_g2,
        delta2: vk.delta_g2,
        instructions,
    })
}

/// Checks the number of points in each query. bellman's prover would notice a wrong number halfway,
/// or never.
fn check_lengths(
    matrices: &Matrices,
    domain: &Domain<Scalar>,
    [a, b]: [usize; 2],
    parameters: &Parameters<Bls12>,
) -> Result<(), PrepareError> {
    let lengths = [
        ("ic", parameters.vk.ic.len(), matrices.inputs()),
        ("h", parameters.h.len(), domain.size() - 1),
        ("l", parameters.l.len(), matrices.private()),
        ("a", parameters.a.len(), a),
        ("b_g1", parameters.b_g1.len(), b),
        ("b_g2", parameters.b_g2.len(), b),
    ];
    if let Some((query, found, expected)) =
        lengths.into_iter().find(|(_, found, expected)| found != expected)
    {
        return Err(PrepareError::OtherCircuit { query, found, expected });
    }
    if lengths.iter().any(|(_, found, _)| *found > BASES_MAX) {
        return Err(PrepareError::TooLarge);
    }
    Ok(())
}

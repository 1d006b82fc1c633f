//! Verification of single proofs. Everything that depends only on the key is computed once.
//!
//! The verifier holds the key's lines, the pairing of alpha and beta, and tables of multiples of
//! the input points. Checking a proof then takes its decoding, one Miller loop of three pairs and
//! one final exponentiation.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use ark_bls12_381::Bls12_381;
use blstrs::{G1Affine, G1Projective, G2Affine, Scalar};
use group::Curve;
use zkpnet_algebra::curve::bls12_381::G1;
use zkpnet_algebra::curve::pairing::{
    Lines, Target, miller_loop, miller_loop_of_lines, sum_of_multiples,
};
use zkpnet_algebra::msm::fixed_base::FixedBase;

use crate::curves::Points;

/// Window width of the input points' tables in bits. A table takes 49 kB per point, and a multiple
/// takes 64 additions.
const INPUT_WINDOW_BITS: usize = 4;
/// Keys with more inputs get no tables. They would take much memory, and a node keeps many keys.
const INPUT_TABLES_MAX: usize = 4;
/// For more inputs, buckets are faster than one multiplication for each.
const MULTIPLIED_ALONE_MAX: usize = 8;

/// Checks proofs for one verifying key.
pub struct PreparedKey {
    /// The pairing of alpha and beta.
    alpha_beta: Target,
    pub alpha: G1Affine,
    pub(crate) neg_beta: Lines,
    pub(crate) neg_gamma: Lines,
    pub(crate) neg_delta: Lines,
    /// One point for the constant 1, then one for each input.
    pub ic: Vec<G1Affine>,
    is_used: AtomicBool,
    /// Tables of the input points.
    tables: OnceLock<Vec<FixedBase<G1>>>,
}

/// A decoded proof with its inputs. The points are in their groups, and the number of inputs is the
/// key's.
#[expect(clippy::exhaustive_structs)]
pub struct Claim {
    pub proof: Points<Bls12_381>,
    pub inputs: Vec<Scalar>,
}

impl PreparedKey {
    /// Prepares a key that has been checked.
    pub fn from_points(
        alpha: G1Affine,
        [beta, gamma, delta]: [G2Affine; 3],
        ic: Vec<G1Affine>,
    ) -> PreparedKey {
        PreparedKey {
            alpha_beta: miller_loop(&[(alpha, beta)]).final_exponentiation(),
            alpha,
            neg_beta: Lines::new(&-beta),
            neg_gamma: Lines::new(&-gamma),
            neg_delta: Lines::new(&-delta),
            ic,
            is_used: AtomicBool::new(false),
            tables: OnceLock::new(),
        }
    }

    /// Number of public inputs, without the constant 1.
    pub fn public_inputs(&self) -> usize {
        self.ic.len().saturating_sub(1)
    }

    /// Checks A · B + inputs · (-gamma) + C · (-delta) = alpha · beta. Here `·` is the pairing, and
    /// the target group is written additively.
    pub fn verify(&self, claim: &Claim) -> bool {
        let Points { a, b, c } = claim.proof;
        let inputs = self.prepare_inputs(Scalar::from(1), &claim.inputs).to_affine();
        let own = Lines::new(&b);
        let pairs: [(G1Affine, &Lines); 3] =
            [(a, &own), (inputs, &self.neg_gamma), (c, &self.neg_delta)];
        miller_loop_of_lines(&pairs).final_exponentiation() == self.alpha_beta
    }

    /// The input term of the equation: `one` times the constant's point, plus each input times its
    /// own point.
    pub(crate) fn prepare_inputs(&self, one: Scalar, inputs: &[Scalar]) -> G1Projective {
        let (constant, of_inputs) = self
            .ic
            .split_first()
            .map_or((G1Affine::default(), &[][..]), |(first, rest)| (*first, rest));
        let mut sum = G1Projective::from(constant);
        if one != Scalar::from(1) {
            sum *= one;
        }
        // Few circuits need the buckets, but every page would download them.
        if inputs.len() > MULTIPLIED_ALONE_MAX && !cfg!(target_arch = "wasm32") {
            let bytes: Vec<_> = inputs.iter().map(Scalar::to_bytes_le).collect();
            return sum + sum_of_multiples(of_inputs, &bytes);
        }
        let tables = self.tables(of_inputs);
        for (index, (point, input)) in of_inputs.iter().zip(inputs).enumerate() {
            sum += match tables.get(index) {
                Some(table) => table.multiply_one(input),
                None => point * input,
            };
        }
        sum
    }

    /// The tables of these input points, or none. They take longer to make than one proof takes to
    /// check, so they are made for the second.
    fn tables(&self, of_inputs: &[G1Affine]) -> &[FixedBase<G1>] {
        let is_wanted = of_inputs.len() <= INPUT_TABLES_MAX && !cfg!(target_arch = "wasm32");
        if !is_wanted || !self.is_used.swap(true, Ordering::Relaxed) {
            return &[];
        }
        let table = |point: &G1Affine| FixedBase::with_window(&point.into(), INPUT_WINDOW_BITS);
        self.tables.get_or_init(|| of_inputs.iter().map(table).collect())
    }
}

//! The Poseidon permutation x5_255_3 over the scalar field of BLS12-381, as a normal function and
//! as constraints.
//!
//! The instance is t = 3, α = 5, R_F = 8, R_P = 57 (Poseidon paper, eprint 2019/458, with the names
//! of the reference implementation). zkpnet uses it in only one way: the input is a tag and two
//! elements, and the output is element 1. There is no hash for inputs of variable length. Trees
//! hash only pairs, and a sponge without users would also be without tests.
//!
//! The code is generic over the field. It must run with the scalars of `blstrs`, which makes the
//! proofs, and with those of `bls12_381`, which is used to check `blstrs`. Trees consist of
//! `blstrs` scalars and use [`hash_pairs`], which hashes eight pairs at a time if the processor
//! can. That code is too slow without optimisation, so it is not in the service's crate.

pub mod gadget;
mod vector;

use blstrs::Scalar;
use ff::{PrimeField, PrimeFieldBits};
use std::collections::HashSet;
use std::sync::OnceLock;
use zkpnet_algebra::wiped::Wiped;

/// The number of elements of the state.
pub const WIDTH: usize = 3;
/// The number of rounds with an S-box for every element. Half of them come before the partial
/// rounds, and half after.
pub const FULL_ROUNDS: usize = 8;
/// The number of rounds with an S-box only for element 0.
pub const PARTIAL_ROUNDS: usize = 57;

const ROUNDS: usize = FULL_ROUNDS + PARTIAL_ROUNDS;
const CONSTANTS: usize = ROUNDS * WIDTH;

/// A scalar field of BLS12-381, with its Poseidon constants.
///
/// The constants belong to the field's type, because a generic function cannot have a static of its
/// own.
pub trait ProofField: PrimeFieldBits<Repr = [u8; 32]> {
    /// The constants. The first call computes them.
    fn poseidon() -> &'static Constants<Self>;
}

impl ProofField for Scalar {
    fn poseidon() -> &'static Constants<Self> {
        static CONSTANTS: OnceLock<Constants<Scalar>> = OnceLock::new();
        CONSTANTS.get_or_init(Constants::generate)
    }
}

impl ProofField for bls12_381::Scalar {
    fn poseidon() -> &'static Constants<Self> {
        static CONSTANTS: OnceLock<Constants<bls12_381::Scalar>> = OnceLock::new();
        CONSTANTS.get_or_init(Constants::generate)
    }
}

/// The round constants, the matrix, and values that are derived from them.
#[derive(Debug)]
pub struct Constants<F> {
    round_constants: [[F; WIDTH]; ROUNDS],
    matrix: [[F; WIDTH]; WIDTH],
    /// The partial rounds in the form that [`permute`] uses.
    sparse: SparseRounds<F>,
    /// The partial rounds in the form that the circuit uses.
    partial: gadget::PartialRounds<F>,
}

impl<F: ProofField> Constants<F> {
    fn generate() -> Constants<F> {
        let (round_constants, matrix) = generate();
        let sparse = SparseRounds::derive(&round_constants, &matrix);
        let partial = gadget::PartialRounds::derive(&round_constants, &matrix);
        Constants { round_constants, matrix, sparse, partial }
    }
}

/// x^5, the S-box.
fn quintic<F: ProofField>(x: F) -> F {
    x.square().square() * x
}

/// The matrix times the state.
fn mix<F: ProofField>(matrix: &[[F; WIDTH]; WIDTH], state: &[F; WIDTH]) -> [F; WIDTH] {
    matrix.map(|row| row[0] * state[0] + row[1] * state[1] + row[2] * state[2])
}

/// Applies the permutation in place.
pub fn permute<F: ProofField>(state: &mut [F; WIDTH]) {
    let constants = F::poseidon();
    let (first, rest) = constants.round_constants.split_at(FULL_ROUNDS / 2);
    full_rounds(first, &constants.matrix, state);
    constants.sparse.permute(state);
    full_rounds(&rest[PARTIAL_ROUNDS..], &constants.matrix, state);
}

/// Computes one full round for each set of constants.
fn full_rounds<F: ProofField>(
    rounds: &[[F; WIDTH]],
    matrix: &[[F; WIDTH]; WIDTH],
    state: &mut [F; WIDTH],
) {
    for added in rounds {
        for (element, constant) in state.iter_mut().zip(added) {
            *element = quintic(*element + constant);
        }
        *state = mix(matrix, state);
    }
}

/// Hashes two elements to one: element 1 of the permutation of `[tag, left, right]`.
///
/// The tag separates different uses of the hash. The same pair gives different results with
/// different tags.
pub fn hash_pair<F: ProofField>(tag: u64, left: F, right: F) -> F {
    let mut state = [F::from(tag), left, right];
    permute(&mut state);
    state[1]
}

/// Applies [`hash_pair`] to every pair, several at a time if the processor can. That is faster for
/// four pairs or more.
pub fn hash_pairs(tag: u64, pairs: &[[Scalar; 2]]) -> Wiped {
    let mut hashes = Wiped::zeros(pairs.len());
    if vector::hash_pairs(tag, pairs, &mut hashes) {
        return hashes;
    }
    for (hash, &[left, right]) in hashes.iter_mut().zip(pairs) {
        *hash = hash_pair(tag, left, right);
    }
    hashes
}

// The partial rounds with sparse matrices. They compute the same function with a third fewer
// multiplications.
//
// The method is from appendix B of the Poseidon paper. In a partial round, elements 1 and 2 pass
// no S-box. A linear operation on only these two can therefore be moved to the next round. If
// every round does this, only five entries of each matrix are neither 0 nor 1, and one 2×2 matrix
// remains at the end.
//
// On processors without AVX2, building a large tree spends nearly all of its time here.

type Matrix2<F> = [[F; 2]; 2];

/// One partial round.
#[derive(Debug)]
struct Round<F> {
    /// The constants that are added to the state first.
    added: [F; WIDTH],
    /// Row 0 of the matrix.
    row: [F; WIDTH],
    /// Column 0 below row 0; the rest of the matrix is the identity.
    column: [F; 2],
}

/// All partial rounds.
#[derive(Debug)]
struct SparseRounds<F> {
    rounds: Vec<Round<F>>,
    /// The linear operation that the rounds postpone until after the last one.
    rest: Matrix2<F>,
}

impl<F: ProofField> SparseRounds<F> {
    fn derive(round_constants: &[[F; WIDTH]; ROUNDS], matrix: &[[F; WIDTH]; WIDTH]) -> Self {
        let [[corner, v0, v1], [w0, a, b], [w1, c, d]] = *matrix;
        let minor = [[a, b], [c, d]];
        let minor_inverse = invert(&minor);
        let one = [[F::ONE, F::ZERO], [F::ZERO, F::ONE]];
        // The true state is `diag(1, pending)` times the stored state.
        let mut pending = one;
        let mut pending_inverse = one;
        let mut rounds = Vec::with_capacity(PARTIAL_ROUNDS);
        for constants in &round_constants[FULL_ROUNDS / 2..FULL_ROUNDS / 2 + PARTIAL_ROUNDS] {
            let [c1, c2] = apply(&pending_inverse, [constants[1], constants[2]]);
            let row = [
                corner,
                v0 * pending[0][0] + v1 * pending[1][0],
                v0 * pending[0][1] + v1 * pending[1][1],
            ];
            pending = multiply(&minor, &pending);
            pending_inverse = multiply(&pending_inverse, &minor_inverse);
            let column = apply(&pending_inverse, [w0, w1]);
            rounds.push(Round { added: [constants[0], c1, c2], row, column });
        }
        SparseRounds { rounds, rest: pending }
    }

    /// Computes all partial rounds in place.
    fn permute(&self, state: &mut [F; WIDTH]) {
        for round in &self.rounds {
            let output = quintic(round.input(state));
            round.pass(state, output);
        }
        self.finish(state);
    }

    /// The single rounds, for a caller that computes the S-boxes itself.
    fn rounds(&self) -> &[Round<F>] {
        &self.rounds
    }

    /// Completes the state after the last round.
    fn finish(&self, state: &mut [F; WIDTH]) {
        let [x, y, z] = *state;
        let [y, z] = apply(&self.rest, [y, z]);
        *state = [x, y, z];
    }
}

impl<F: ProofField> Round<F> {
    /// The input of the S-box.
    #[inline]
    fn input(&self, state: &[F; WIDTH]) -> F {
        state[0] + self.added[0]
    }

    /// Completes the round with the output of the S-box.
    #[inline]
    fn pass(&self, state: &mut [F; WIDTH], output: F) {
        let Round { added, row, column } = self;
        let y = state[1] + added[1];
        let z = state[2] + added[2];
        let x = row[0] * output + row[1] * y + row[2] * z;
        *state = [x, y + column[0] * output, z + column[1] * output];
    }
}

fn apply<F: ProofField>(matrix: &Matrix2<F>, vector: [F; 2]) -> [F; 2] {
    matrix.map(|row| row[0] * vector[0] + row[1] * vector[1])
}

fn multiply<F: ProofField>(left: &Matrix2<F>, right: &Matrix2<F>) -> Matrix2<F> {
    let columns = [[right[0][0], right[1][0]], [right[0][1], right[1][1]]];
    let [first, second] = columns.map(|column| apply(left, column));
    [[first[0], second[0]], [first[1], second[1]]]
}

/// The inverse of a matrix. Every minor of an MDS matrix can be inverted. Otherwise the test with
/// the published vector would fail.
fn invert<F: ProofField>([[a, b], [c, d]]: &Matrix2<F>) -> Matrix2<F> {
    let inverse = (*a * d - *b * c).invert().unwrap_or(F::ZERO);
    [[*d * inverse, -*b * inverse], [-*c * inverse, *a * inverse]]
}

// Poseidon's constants, generated like in the paper's reference script
// `generate_parameters_grain.sage`.
//
// The source of randomness is the Grain LFSR in self-shrinking mode (Poseidon paper, eprint
// 2019/458, appendix E). The round constants are sampled by rejection. The numbers for the Cauchy
// matrix are reduced modulo r. They are drawn again if a value repeats or a sum is zero.
//
// The constants are computed and not copied, so there are no typing errors, and no source that
// must be trusted. The published permutation of `[0, 1, 2]` confirms the result.

/// The number of bits of the modulus. The script calls it `n`.
const FIELD_BITS: usize = 255;
/// How many output bits the script discards at the start.
const WARM_UP: usize = 160;

/// The LFSR with its 80 bits of state.
struct Grain {
    state: [bool; 80],
    /// The index of the oldest bit. The state is a ring buffer.
    oldest: usize,
}

impl Grain {
    fn new() -> Grain {
        // The descriptor of the instance, most significant bit first, followed by ones. Field = 1
        // (prime), S-box = 0 (x^alpha).
        let fields: [(usize, usize); 6] = [
            (1, 2),
            (0, 4),
            (FIELD_BITS, 12),
            (WIDTH, 12),
            (FULL_ROUNDS, 10),
            (PARTIAL_ROUNDS, 10),
        ];
        let mut state = [true; 80];
        let bits = fields
            .iter()
            .flat_map(|&(value, width)| (0..width).rev().map(move |bit| value >> bit & 1 == 1));
        for (slot, bit) in state.iter_mut().zip(bits) {
            *slot = bit;
        }
        let mut grain = Grain { state, oldest: 0 };
        for _ in 0..WARM_UP {
            grain.step();
        }
        grain
    }

    /// Shifts the register once, and returns the bit that was shifted in.
    fn step(&mut self) -> bool {
        let bit = [62, 51, 38, 23, 13, 0]
            .into_iter()
            .fold(false, |sum, tap| sum ^ self.state[(self.oldest + tap) % self.state.len()]);
        self.state[self.oldest] = bit;
        self.oldest = (self.oldest + 1) % self.state.len();
        bit
    }

    /// The next output bit. Bits are taken in pairs, and the second one is used only if the first
    /// one is set.
    fn bit(&mut self) -> bool {
        loop {
            let keep = self.step();
            let bit = self.step();
            if keep {
                return bit;
            }
        }
    }

    /// The next number of `FIELD_BITS` bits, in little-endian bytes. Its most significant bit is
    /// drawn first.
    fn number(&mut self) -> [u8; 32] {
        let mut bytes = [0u8; 32];
        for index in (0..FIELD_BITS).rev() {
            bytes[index / 8] |= u8::from(self.bit()) << (index % 8);
        }
        bytes
    }

    /// A uniform field element. Numbers at or above the modulus are skipped.
    fn element<F: PrimeField<Repr = [u8; 32]>>(&mut self) -> F {
        loop {
            if let Some(element) = F::from_repr(self.number()).into_option() {
                return element;
            }
        }
    }

    /// A number reduced modulo r. The script draws the numbers for the matrix in this way.
    fn reduced<F: PrimeField<Repr = [u8; 32]>>(&mut self) -> F {
        let append = |number: F, byte: &u8| number * F::from(256) + F::from(u64::from(*byte));
        self.number().iter().rfold(F::ZERO, append)
    }
}

/// Round constants and matrix of the instance.
fn generate<F: PrimeField<Repr = [u8; 32]>>() -> ([[F; WIDTH]; ROUNDS], [[F; WIDTH]; WIDTH]) {
    let mut grain = Grain::new();
    let mut round_constants = [[F::ZERO; WIDTH]; ROUNDS];
    debug_assert_eq!(round_constants.as_flattened().len(), CONSTANTS);
    for constant in round_constants.as_flattened_mut() {
        *constant = grain.element();
    }
    loop {
        let drawn: [F; 2 * WIDTH] = std::array::from_fn(|_| grain.reduced());
        let distinct: HashSet<[u8; 32]> = drawn.iter().map(|x| x.to_repr()).collect();
        if distinct.len() == drawn.len()
            && let Some(matrix) = cauchy(&drawn)
        {
            return (round_constants, matrix);
        }
    }
}

/// The matrix `1 / (x_i + y_j)`, or `None` if a sum is zero.
fn cauchy<F: PrimeField>(drawn: &[F; 2 * WIDTH]) -> Option<[[F; WIDTH]; WIDTH]> {
    let mut matrix = [[F::ZERO; WIDTH]; WIDTH];
    for (i, row) in matrix.iter_mut().enumerate() {
        for (j, entry) in row.iter_mut().enumerate() {
            *entry = Option::from((drawn[i] + drawn[WIDTH + j]).invert())?;
        }
    }
    Some(matrix)
}

#[cfg(test)]
mod tests;

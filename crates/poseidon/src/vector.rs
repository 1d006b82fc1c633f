//! Eight permutations at once, on processors with AVX512-IFMA or AVX2. The function is the same as
//! [`super::permute`].
//!
//! The partial rounds are rewritten so that they need few reductions. Elements 1 and 2 pass no
//! S-box there. They are a linear system with two states, and its input is the output s of the
//! S-box. By the theorem of Cayley and Hamilton, this system is q' = tr·q - det·q'' + s. Here q and
//! q'' are the last two sums of the outputs, and q' is the next one. tr and det are the trace and
//! the determinant of the matrix's lower right corner. Element 0 becomes a combination of s, q and
//! q''.
//!
//! All rounds use the same factors. The round constants of all three elements are combined into one
//! constant for element 0.

use super::{FULL_ROUNDS, PARTIAL_ROUNDS, ProofField, WIDTH};
use blstrs::Scalar;
use ff::Field;
use std::any::Any;
use std::sync::OnceLock;
use zkpnet_algebra::scalars::{ScalarSimd, ScalarWork, with_vectors};

/// The number of pairs that are hashed at once.
const LANES: usize = 8;
/// Fewer pairs than this are hashed faster one by one.
const PAIRS_MIN: usize = 4;
const HALF: usize = FULL_ROUNDS / 2;

/// Computes [`super::hash_pair`] for every pair, if that is faster here than one by one. `hashes`
/// must be as long as `pairs`. Returns whether it did.
pub(super) fn hash_pairs(tag: u64, pairs: &[[Scalar; 2]], hashes: &mut [Scalar]) -> bool {
    pairs.len() >= PAIRS_MIN && with_vectors(HashPairs { tag, pairs, hashes }) == Some(true)
}

struct HashPairs<'a> {
    tag: u64,
    pairs: &'a [[Scalar; 2]],
    hashes: &'a mut [Scalar],
}

impl ScalarWork for HashPairs<'_> {
    /// Whether the hashes were computed.
    type Output = bool;

    #[inline(always)]
    fn run<S: ScalarSimd>(self, simd: S) -> bool {
        static CONSTANTS: OnceLock<Box<dyn Any + Send + Sync>> = OnceLock::new();
        let constants = CONSTANTS
            .get_or_init(|| Box::new(Constants::derive(|scalar| everywhere(simd, scalar))));
        // This processor always has the same instructions, so the type is always the same.
        let Some(constants) = constants.downcast_ref::<Constants<S::Lanes>>() else {
            return false;
        };
        let tag = everywhere(simd, Scalar::from(self.tag));
        for (pairs, hashes) in self.pairs.chunks(LANES).zip(self.hashes.chunks_mut(LANES)) {
            let side = |side: usize| {
                simd.load(std::array::from_fn(|lane| &pairs[lane.min(pairs.len() - 1)][side]))
            };
            let outputs = simd.store(&hash(simd, constants, [tag, side(0), side(1)]));
            hashes.copy_from_slice(&outputs[..hashes.len()]);
        }
        true
    }
}

/// The same scalar in all lanes. It is not inlined, because [`Constants::derive`] calls it in many
/// places.
#[inline(never)]
fn everywhere<S: ScalarSimd>(simd: S, scalar: Scalar) -> S::Lanes {
    simd.load([&scalar; LANES])
}

/// The constants that the permutation multiplies with and adds. `E` is a scalar in all lanes.
struct Constants<E> {
    full: [[E; WIDTH]; FULL_ROUNDS],
    matrix: [[E; WIDTH]; WIDTH],
    /// Replaces the matrix in the last full round before the partial ones. The result is element 0,
    /// q and q''.
    entry: [[E; WIDTH]; WIDTH],
    /// Added to element 0 of each partial round, for the constants of all three elements.
    partial: [E; PARTIAL_ROUNDS],
    /// The factors of q, q'' and s for element 0.
    output: [E; 3],
    /// The factors of q and q'' for the next q.
    next: [E; 2],
    /// The factors of q and q'' for elements 1 and 2 after the partial rounds. `exit_added` is what
    /// the round constants contribute to the state there.
    exit: [[E; 2]; 2],
    exit_added: [E; WIDTH],
    zero: E,
}

type Vector2 = [Scalar; 2];

fn apply(matrix: &[Vector2; 2], vector: Vector2) -> Vector2 {
    matrix.map(|row| product(row, vector))
}

fn product(left: Vector2, right: Vector2) -> Scalar {
    left[0] * right[0] + left[1] * right[1]
}

impl<E: Copy> Constants<E> {
    #[inline(never)]
    fn derive(everywhere: impl Fn(Scalar) -> E) -> Self {
        let constants = Scalar::poseidon();
        let rounds = &constants.round_constants;
        let [[corner, v0, v1], [w0, a, b], [w1, c, d]] = constants.matrix;
        let minor = [[a, b], [c, d]];
        let v = [v0, v1];
        let w = [w0, w1];
        let trace = a + d;
        let determinant = a * d - b * c;
        // Elements 1 and 2 are `w·q + beta·q''`.
        let [n0, n1] = apply(&minor, w);
        let beta = [n0 - trace * w0, n1 - trace * w1];
        // This is zero only if `w` and its image are parallel. The tests with published vectors
        // would then fail.
        let inverse = (w0 * beta[1] - w1 * beta[0]).invert().unwrap_or(Scalar::ZERO);
        let to_q = [[beta[1] * inverse, -beta[0] * inverse], [-w1 * inverse, w0 * inverse]];
        let rows = constants.matrix;
        let column = |j: usize| apply(&to_q, [rows[1][j], rows[2][j]]);
        let columns = [column(0), column(1), column(2)];
        let entry = [rows[0], columns.map(|column| column[0]), columns.map(|column| column[1])];

        let zero = everywhere(Scalar::ZERO);
        let mut partial = [zero; PARTIAL_ROUNDS];
        // What the constants alone have contributed to elements 0, 1 and 2 so far.
        let mut first = Scalar::ZERO;
        let mut others = [Scalar::ZERO; 2];
        for (round, added) in rounds[HALF..HALF + PARTIAL_ROUNDS].iter().enumerate() {
            partial[round] = everywhere(first + added[0]);
            others = [others[0] + added[1], others[1] + added[2]];
            first = product(v, others);
            others = apply(&minor, others);
        }
        let after = rounds[HALF + PARTIAL_ROUNDS];
        let mut full = [[zero; WIDTH]; FULL_ROUNDS];
        for (index, round) in (0..HALF).chain(HALF + PARTIAL_ROUNDS..rounds.len()).enumerate() {
            full[index] = rounds[round].map(&everywhere);
        }
        Self {
            full,
            matrix: constants.matrix.map(|row| row.map(&everywhere)),
            entry: entry.map(|row| row.map(&everywhere)),
            partial,
            output: [product(v, w), product(v, beta), corner].map(&everywhere),
            next: [trace, -determinant].map(&everywhere),
            exit: [[w0, beta[0]], [w1, beta[1]]].map(|row| row.map(&everywhere)),
            exit_added: [after[0] + first, after[1] + others[0], after[2] + others[1]]
                .map(&everywhere),
            zero,
        }
    }
}

/// Computes element 1 of the permutation.
#[inline(always)]
fn hash<S: ScalarSimd>(
    simd: S,
    constants: &Constants<S::Lanes>,
    mut state: [S::Lanes; WIDTH],
) -> S::Lanes {
    let Constants { full, matrix, entry, partial, zero, .. } = constants;
    for (element, constant) in state.iter_mut().zip(&full[0]) {
        *element = simd.reduced(&simd.add(element, constant));
    }
    // The matrix step of each round also adds the constants of the next round.
    for added in &full[1..HALF] {
        state = full_round(simd, matrix, added, &state);
    }
    state = full_round(simd, entry, &[partial[0], *zero, *zero], &state);
    state = partial_rounds(simd, constants, &state);
    for added in &full[HALF + 1..] {
        state = full_round(simd, matrix, added, &state);
    }
    let outputs = state.map(|element| simd.reduced(&quintic(simd, &element)));
    dot(simd, &matrix[1], &outputs, zero)
}

/// x^5, the S-box. If x is reduced, the bounds of the powers are 0.75, 1.03 and 0.99.
#[inline(always)]
fn quintic<S: ScalarSimd>(simd: S, x: &S::Lanes) -> S::Lanes {
    let square = simd.mul(x, x);
    simd.mul(&simd.mul(&square, &square), x)
}

/// The products of constants and numbers, and `more`, added up. The constants and `more` are
/// reduced, and so are the numbers, except that the last may be as an S-box returns it.
#[inline(always)]
fn dot<S: ScalarSimd>(
    simd: S,
    [a, b, c]: &[S::Lanes; 3],
    [x, y, z]: &[S::Lanes; 3],
    more: &S::Lanes,
) -> S::Lanes {
    simd.reduced(&simd.add(&simd.mul_add(a, x, b, y), &simd.add(&simd.mul(c, z), more)))
}

/// Computes the S-boxes of a full round, applies a matrix, and adds the constants of the next
/// round.
#[inline(always)]
fn full_round<S: ScalarSimd>(
    simd: S,
    matrix: &[[S::Lanes; WIDTH]; WIDTH],
    added: &[S::Lanes; WIDTH],
    state: &[S::Lanes; WIDTH],
) -> [S::Lanes; WIDTH] {
    let outputs = state.map(|element| simd.reduced(&quintic(simd, &element)));
    std::array::from_fn(|row| dot(simd, &matrix[row], &outputs, &added[row]))
}

/// Computes the partial rounds from element 0, q and q''. Returns the state at the start of the
/// next full round, including the constants of that round.
#[inline(always)]
fn partial_rounds<S: ScalarSimd>(
    simd: S,
    constants: &Constants<S::Lanes>,
    [x, q, before]: &[S::Lanes; WIDTH],
) -> [S::Lanes; WIDTH] {
    let mut x = *x;
    let mut q = *q;
    let mut before = *before;
    let [of_q, of_before] = &constants.next;
    for round in 0..PARTIAL_ROUNDS {
        let s = quintic(simd, &x);
        let added = constants.partial.get(round + 1).unwrap_or(&constants.exit_added[0]);
        x = dot(simd, &constants.output, &[q, before, s], added);
        (q, before) = (simd.reduced(&simd.add(&simd.mul_add(of_q, &q, of_before, &before), &s)), q);
    }
    let [_, added_1, added_2] = &constants.exit_added;
    let element = |[a, b]: &[S::Lanes; 2], added: &S::Lanes| {
        simd.reduced(&simd.add(&simd.mul_add(a, &q, b, &before), added))
    };
    [x, element(&constants.exit[0], added_1), element(&constants.exit[1], added_2)]
}

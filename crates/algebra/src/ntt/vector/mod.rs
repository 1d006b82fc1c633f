//! The NTTs over the same tree, eight scalars at a time.
//!
//! A block is eight consecutive values. In nodes of more than eight values, pairs of values are
//! pairs of blocks and share their node's t. In smaller nodes, both values of a pair are in the
//! same block. Eight blocks, a *leaf* of 64 values, are therefore transposed. Pairs are then again
//! pairs of registers, whose lanes belong to eight nodes, each with its own t ([`tables`]).
//!
//! Scalars are used as they are in memory: in Montgomery form with R = 2^256, but treated as plain
//! numbers. NTTs are linear, so the factor passes through them. The scales at the end remove
//! it and give the result as integers.

mod blocks;
mod leaf;
mod tables;

use self::blocks::{Added, Empty, Fill, Multiply, Reduce, Scaled, TimesDegree};
use self::leaf::{InttLeaf, InttPass, NttLeaf, NttPass};
use self::tables::{Leaf, Tables};
use super::{CYCLIC, NEGACYCLIC, NttBackend, Scalar, bit_reverse};
use crate::field::{BaseField, Integer};
use crate::ntt::Evaluations;
use crate::parallel;
use crate::pool::{self, prelude::*};
use crate::simd::Lazy;
use crate::simd::packed::Packed;
use crate::wiped::Wiped;

/// Values in a leaf. This is also the size of the smallest domain.
pub(super) const SIZE_MIN: usize = 64;
/// Blocks in a leaf.
const LEAF: usize = 8;
/// A subtree with fewer than this many blocks in each half is one task.
const PARALLEL_LEN: usize = 1 << 8;
/// Blocks or pairs of blocks that one task of a pass processes.
const TASK_LEN: usize = 1 << 8;
/// Number of layers of an NTT after which values are reduced. Each layer adds 2 r to the
/// initial bound of 2 r, and six more layers follow in the leaf. Bounds must stay below 35 r.
const NTT_LAYERS: u32 = 10;

/// The tables of a domain, with the proof that the processor has the instructions.
pub(super) struct Vectorised<S: Lazy> {
    tables: Tables<S>,
    log: u32,
    simd: S,
}

type Blocks<S> = Wiped<<S as crate::simd::Simd>::Lanes>;

impl<F: Scalar, S: Lazy<Element: Packed<Field = F::Prime>>> NttBackend<F> for Vectorised<S> {
    fn bytes(&self) -> u64 {
        self.tables.bytes()
    }

    fn quotient(&self, evaluations: Evaluations<F>) -> Wiped<Integer> {
        let Evaluations { a, b, c } = evaluations;
        let transformed = |values: Wiped<F>| {
            let mut blocks = self.blocks_of(&{ values });
            self.extend_to_coset(&mut blocks);
            blocks
        };
        let multiplied = || {
            let (mut a, b) = pool::join(|| transformed(a), || transformed(b));
            self.multiply(&mut a, &b);
            drop(b);
            self.intt(&mut a, NEGACYCLIC);
            a
        };
        let modulo_minus = || {
            let mut c = self.blocks_of(&c);
            self.intt(&mut c, CYCLIC);
            c
        };
        let (product, c) = pool::join(multiplied, modulo_minus);
        let mut coefficients = Wiped::blanks([0; 4], (1 << self.log) - 1);
        let tasks = coefficients.chunks_mut(8 * TASK_LEN);
        let tasks = tasks.zip(c.chunks(TASK_LEN)).zip(product.chunks(TASK_LEN));
        parallel::each(tasks, |((out, c), product)| {
            let scales = &self.tables.scales;
            self.simd.with_instructions(Scaled { simd: self.simd, c, product, scales, out });
        });
        coefficients
    }

    fn quotient_numerator_on_coset(&self, factors: [Wiped<F>; 2]) -> Wiped<Integer> {
        let [mut a, mut b] = factors.map(|values| self.blocks_of(&values));
        let mut c = self.copy_of(&a);
        self.multiply(&mut c, &b);
        parallel::each([&mut a, &mut b, &mut c], |blocks| self.extend_to_coset(blocks));
        self.multiply(&mut a, &b);
        drop(b);
        let mut values = Wiped::large(vec![[0; 4]; 1 << self.log], [0; 4]);
        let leaves = values.par_chunks_mut(SIZE_MIN).zip(a.par_chunks(LEAF));
        let leaves = leaves.zip(c.par_chunks_mut(LEAF));
        leaves.with_min_len(TASK_LEN / LEAF).for_each(|((values, a), c)| {
            let simd = self.simd;
            let scales = &self.tables.odd_scales;
            simd.with_instructions(Reduce { simd, blocks: c });
            let mut transposed = [[0; 4]; SIZE_MIN];
            simd.with_instructions(Scaled { simd, c, product: a, scales, out: &mut transposed });
            // The blocks of a leaf are transposed, as in `blocks_of`.
            for (index, value) in values.iter_mut().enumerate() {
                *value = transposed[index % LEAF * LEAF + index / LEAF];
            }
        });
        values
    }

    fn product_derivative(&self, factors: [Wiped<F>; 2]) -> Wiped<Integer> {
        let [a, mut b] = factors.map(|values| self.blocks_of(&values));
        let mut first = self.copy_of(&a);
        let scale = self.tables.from_product.unpack();
        self.differentiate(&mut first, scale);
        self.multiply(&mut first, &b);
        self.differentiate(&mut b, scale);
        self.multiply(&mut b, &a);
        drop(a);
        let simd = self.simd;
        let mut values = Wiped::large(vec![[0; 4]; 1 << self.log], [0; 4]);
        let leaves = values.par_chunks_mut(SIZE_MIN).zip(first.par_chunks(LEAF));
        let leaves = leaves.zip(b.par_chunks(LEAF)).with_min_len(TASK_LEN / LEAF);
        leaves.for_each(|((out, first), second)| {
            simd.with_instructions(Added { simd, terms: [first, second], out });
        });
        values
    }

    fn derivative(&self, values: &[F]) -> Wiped<F> {
        let mut blocks = self.blocks_of(values);
        self.differentiate(&mut blocks, F::Prime::ONE);
        self.values_of(&blocks)
    }

    fn coset_extension(&self, values: &[F]) -> Wiped<F> {
        let mut blocks = self.blocks_of(values);
        self.extend_to_coset(&mut blocks);
        self.values_of(&blocks)
    }
}

impl<S: Lazy> Vectorised<S> {
    /// `size` is a power of two and at least [`SIZE_MIN`].
    pub(super) fn new<F>(size: usize, simd: S) -> Self
    where
        F: Scalar,
        S::Element: Packed<Field = F::Prime>,
    {
        let log = size.ilog2();
        Vectorised { tables: Tables::new::<F>(log), log, simd }
    }

    /// Turns values on the roots of X^n − 1 into n times the values on those of X^n + 1.
    fn extend_to_coset(&self, blocks: &mut [S::Lanes]) {
        self.intt(blocks, CYCLIC);
        self.ntt(blocks, NEGACYCLIC, 0);
    }

    /// Turns values below 2 r into those of the derivative times `scale`.
    fn differentiate<P: BaseField + From<u64>>(&self, blocks: &mut [S::Lanes], scale: P)
    where
        S::Element: Packed<Field = P>,
    {
        let simd = self.simd;
        self.intt(blocks, CYCLIC);
        let number = |number: usize| S::Element::pack(&P::from(number as u64).mul(&scale));
        parallel::each(blocks.chunks_mut(TASK_LEN).enumerate(), |(task, blocks)| {
            let first = &std::array::from_fn(|lane| number(8 * TASK_LEN * task + lane));
            simd.with_instructions(TimesDegree { simd, blocks, first, eight: &number(8) });
        });
        self.ntt(blocks, CYCLIC, 0);
    }

    fn copy_of(&self, blocks: &[S::Lanes]) -> Blocks<S> {
        Wiped::large(blocks.par_iter().with_min_len(TASK_LEN).copied().collect(), S::ZERO)
    }

    /// The values of transposed blocks, in bit-reversed order.
    fn values_of<F: Scalar>(&self, blocks: &[S::Lanes]) -> Wiped<F> {
        let simd = self.simd;
        let mut values = Wiped::blanks(F::ZERO, 8 * blocks.len());
        let leaves = values.par_chunks_mut(SIZE_MIN).zip(blocks.par_chunks(LEAF));
        leaves.with_min_len(TASK_LEN / LEAF).for_each(|(values, blocks)| {
            simd.with_instructions(Empty { simd, blocks, values });
        });
        values
    }

    fn multiply(&self, a: &mut [S::Lanes], b: &[S::Lanes]) {
        let tasks = a.chunks_mut(TASK_LEN).zip(b.chunks(TASK_LEN));
        parallel::each(tasks, |(a, b)| {
            self.simd.with_instructions(Multiply { simd: self.simd, a, b })
        });
    }

    /// Copies values into blocks, in bit-reversed order and transposed as [`InttLeaf`]
    /// needs them.
    fn blocks_of<F: Scalar>(&self, values: &[F]) -> Blocks<S> {
        let mut blocks = Wiped::large_blanks(S::ZERO, values.len() / 8);
        let mut in_order: Vec<_> = blocks.chunks_mut(LEAF).collect();
        let leaf = |first| std::mem::take(&mut in_order[bit_reverse(first, self.log) / SIZE_MIN]);
        let mut leaves: Vec<_> = (0..values.len() / SIZE_MIN).map(leaf).collect();
        let tasks = (0..).step_by(TASK_LEN / LEAF).zip(leaves.chunks_mut(TASK_LEN / LEAF));
        parallel::each(tasks, |(first, leaves)| {
            self.simd.with_instructions(Fill { simd: self.simd, leaves, first, values });
        });
        blocks
    }

    /// Turns coefficients below 2 r into values below 34 r in the subtree of a node. The node is
    /// `depth` layers below the root.
    fn ntt(&self, blocks: &mut [S::Lanes], node: usize, depth: u32) {
        let simd = self.simd;
        if let Ok(blocks) = <&mut [S::Lanes; LEAF]>::try_from(&mut *blocks) {
            let leaf = Leaf { tables: &self.tables, node };
            return simd.with_instructions(NttLeaf { simd, blocks, leaf });
        }
        let root = (node != CYCLIC).then(|| self.tables.twiddle(node));
        let reduce = depth > 0 && depth.is_multiple_of(if S::IS_TIGHT { 3 } else { NTT_LAYERS });
        let (left, right) = blocks.split_at_mut(blocks.len() / 2);
        let pass = |left: &mut [S::Lanes], right: &mut [S::Lanes]| {
            simd.with_instructions(NttPass { simd, left, right, root, reduce });
        };
        if left.len() < PARALLEL_LEN {
            pass(left, right);
            self.ntt(left, 2 * node, depth + 1);
            self.ntt(right, 2 * node + 1, depth + 1);
            return;
        }
        let tasks = left.chunks_mut(TASK_LEN).zip(right.chunks_mut(TASK_LEN));
        parallel::each(tasks, |(left, right)| pass(left, right));
        let children = [(&mut *left, 2 * node), (&mut *right, 2 * node + 1)];
        parallel::each(children, |(half, node)| self.ntt(half, node, depth + 1));
    }

    /// Turns values below 2 r into coefficients in the subtree of a node. The result is multiplied
    /// by the number of values. At a root it is below 2 r.
    fn intt(&self, blocks: &mut [S::Lanes], node: usize) {
        let simd = self.simd;
        let is_root = node == CYCLIC && blocks.len() == self.tables.blocks() || node == NEGACYCLIC;
        if let Ok(blocks) = <&mut [S::Lanes; LEAF]>::try_from(&mut *blocks) {
            let leaf = Leaf { tables: &self.tables, node };
            return simd.with_instructions(InttLeaf { simd, blocks, leaf, is_root });
        }
        let factor = (node != CYCLIC).then(|| self.tables.inverse_twiddle(node));
        // The two values of a pair are 2^layer values apart.
        let layer = 2 + blocks.len().ilog2();
        let (left, right) = blocks.split_at_mut(blocks.len() / 2);
        let pass = |left: &mut [S::Lanes], right: &mut [S::Lanes]| {
            simd.with_instructions(InttPass { simd, left, right, factor, layer, is_root });
        };
        if left.len() < PARALLEL_LEN {
            self.intt(left, 2 * node);
            self.intt(right, 2 * node + 1);
            return pass(left, right);
        }
        let children = [(&mut *left, 2 * node), (&mut *right, 2 * node + 1)];
        parallel::each(children, |(half, node)| self.intt(half, node));
        let tasks = left.chunks_mut(TASK_LEN).zip(right.chunks_mut(TASK_LEN));
        parallel::each(tasks, |(left, right)| pass(left, right));
    }
}

#[cfg(test)]
#[cfg(target_arch = "x86_64")]
mod tests;

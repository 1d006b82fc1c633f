//! The transforms over the same tree, eight scalars at a time.
//!
//! A block is eight consecutive values. In nodes of more than eight values, pairs of values are
//! pairs of blocks and share their node's t. In smaller nodes, both values of a pair are in the
//! same block. Eight blocks, a *leaf* of 64 values, are therefore transposed. Pairs are then again
//! pairs of registers, whose lanes belong to eight nodes, each with its own t ([`tables`]).
//!
//! Scalars are used as they are in memory: in Montgomery form with R = 2^256, but treated as plain
//! numbers. Transforms are linear, so the factor passes through them. The scales at the end remove
//! it and give the result as integers.

mod leaf;
mod tables;

use rayon::prelude::*;
use zeroize::Zeroizing;

use self::leaf::{LeafDown, LeafUp, PassDown, PassUp};
use self::tables::{Leaf, Tables};
use super::roots::exponent;
use super::{CYCLIC, NEGACYCLIC, Scalar, Transforms};
use crate::arith::bn254::Prime254;
use crate::arith::packed::Packed;
use crate::arith::simd::{Lazy, Work};
use crate::domain::Products;
use crate::msm::Integer;
use crate::wiped::Wiped;

/// Values in a leaf. This is also the size of the smallest domain.
pub(super) const SIZE_MIN: usize = 64;
/// Blocks in a leaf.
const LEAF: usize = 8;
/// A subtree with fewer than this many blocks in each half is one task.
const PARALLEL_LEN: usize = 1 << 8;
/// Blocks or pairs of blocks that one task of a pass processes.
const TASK_LEN: usize = 1 << 8;
/// Number of layers on the way down after which values are reduced. Each layer adds 2 r to the
/// initial bound of 2 r, and six more layers follow in the leaf. Bounds must stay below 35 r.
const LAYERS_DOWN: u32 = 10;

/// The tables of a domain, with the proof that the processor has the instructions.
pub(super) struct Vectorised<S: Lazy> {
    tables: Tables<S>,
    log: u32,
    simd: S,
}

type Blocks<S> = Wiped<<S as crate::arith::simd::Simd>::Lanes>;

impl<F: Scalar, S: Lazy<Element: Packed<Field = F::Prime>>> Transforms<F> for Vectorised<S> {
    fn bytes(&self) -> u64 {
        self.tables.bytes()
    }

    fn quotient(&self, products: Products<F>) -> Zeroizing<Vec<Integer>> {
        let Products { a, b, c } = products;
        let multiplied = || {
            let (mut a, b) = rayon::join(|| self.to_odd_roots(a), || self.to_odd_roots(b));
            self.multiply(&mut a, &b);
            drop(b);
            self.up(&mut a, NEGACYCLIC);
            a
        };
        let modulo_minus = || {
            let mut c = self.blocks_of(&c);
            self.up(&mut c, CYCLIC);
            c
        };
        let (product, c) = rayon::join(multiplied, modulo_minus);
        let mut coefficients = Zeroizing::new(vec![[0; 4]; (1 << self.log) - 1]);
        let tasks = coefficients.par_chunks_mut(8 * TASK_LEN);
        let tasks = tasks.zip(c.par_chunks(TASK_LEN)).zip(product.par_chunks(TASK_LEN));
        tasks.for_each(|((out, c), product)| {
            let scales = &self.tables.scales;
            self.simd.with_instructions(Scaled { simd: self.simd, c, product, scales, out });
        });
        coefficients
    }

    fn on_odd_roots(&self, products: Products<F>) -> Zeroizing<Vec<Integer>> {
        let Products { a, b, c } = products;
        // One after the other, so that each polynomial is in memory only once for most of the time.
        let mut a = self.to_odd_roots(a);
        self.multiply(&mut a, &self.to_odd_roots(b));
        let mut c = self.to_odd_roots(c);
        let mut values = Zeroizing::new(vec![[0; 4]; 1 << self.log]);
        let leaves = values.par_chunks_mut(SIZE_MIN).zip(a.par_chunks(LEAF));
        let leaves = leaves.zip(c.par_chunks_mut(LEAF));
        leaves.with_min_len(TASK_LEN / LEAF).for_each(|((values, a), c)| {
            let (simd, scales) = (self.simd, &self.tables.odd_scales);
            simd.with_instructions(Reduce { simd, blocks: c });
            let mut transposed = [[0; 4]; SIZE_MIN];
            simd.with_instructions(Scaled { simd, c, product: a, scales, out: &mut transposed });
            // The blocks of a leaf are transposed, as in `blocks_of`.
            for (place, value) in values.iter_mut().enumerate() {
                *value = transposed[place % LEAF * LEAF + place / LEAF];
            }
        });
        values
    }

    fn derivative(&self, values: &[F]) -> Wiped<F> {
        let simd = self.simd;
        let mut blocks = self.blocks_of(values);
        self.up(&mut blocks, CYCLIC);
        let number = |number: usize| S::Element::pack(&F::Prime::from(number as u64));
        blocks.par_chunks_mut(TASK_LEN).enumerate().for_each(|(task, blocks)| {
            let first = &std::array::from_fn(|lane| number(8 * TASK_LEN * task + lane));
            simd.with_instructions(TimesDegree { simd, blocks, first, eight: &number(8) });
        });
        self.down(&mut blocks, CYCLIC, 0);
        let mut values = Wiped::blanks(F::ZERO, values.len());
        let leaves = values.par_chunks_mut(SIZE_MIN).zip(blocks.par_chunks(LEAF));
        leaves.with_min_len(TASK_LEN / LEAF).for_each(|(values, blocks)| {
            simd.with_instructions(Empty { simd, blocks, values });
        });
        values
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
    fn to_odd_roots<F: Scalar>(&self, values: Wiped<F>) -> Blocks<S> {
        let mut blocks = self.blocks_of(&values);
        drop(values);
        self.up(&mut blocks, CYCLIC);
        self.down(&mut blocks, NEGACYCLIC, 0);
        blocks
    }

    fn multiply(&self, a: &mut [S::Lanes], b: &[S::Lanes]) {
        let tasks = a.par_chunks_mut(TASK_LEN).zip(b.par_chunks(TASK_LEN));
        tasks.for_each(|(a, b)| self.simd.with_instructions(Multiply { simd: self.simd, a, b }));
    }

    /// Copies values into blocks, in the order of the tree's leaves and transposed as [`LeafUp`]
    /// needs them.
    fn blocks_of<F: Scalar>(&self, values: &[F]) -> Blocks<S> {
        let mut blocks = Wiped::blanks(S::ZERO, values.len() / 8);
        let leaves = blocks.par_chunks_mut(LEAF).enumerate().with_min_len(TASK_LEN / LEAF);
        leaves.for_each(|(leaf, blocks)| {
            self.simd.with_instructions(Fill {
                simd: self.simd,
                blocks,
                leaf,
                values,
                log: self.log,
            });
        });
        blocks
    }

    /// Turns coefficients below 2 r into values below 34 r in the subtree of a node. The node is
    /// `depth` layers below the root.
    fn down(&self, blocks: &mut [S::Lanes], node: usize, depth: u32) {
        let simd = self.simd;
        if let Ok(blocks) = <&mut [S::Lanes; LEAF]>::try_from(&mut *blocks) {
            let leaf = Leaf { tables: &self.tables, node };
            return simd.with_instructions(LeafDown { simd, blocks, leaf });
        }
        let root = self.tables.down(node);
        let reduce = depth > 0 && depth.is_multiple_of(LAYERS_DOWN);
        let (left, right) = blocks.split_at_mut(blocks.len() / 2);
        let pass = |left: &mut [S::Lanes], right: &mut [S::Lanes]| {
            simd.with_instructions(PassDown { simd, left, right, root, reduce });
        };
        if left.len() < PARALLEL_LEN {
            pass(left, right);
            self.down(left, 2 * node, depth + 1);
            self.down(right, 2 * node + 1, depth + 1);
            return;
        }
        let tasks = left.par_chunks_mut(TASK_LEN).zip(right.par_chunks_mut(TASK_LEN));
        tasks.for_each(|(left, right)| pass(left, right));
        rayon::join(
            || self.down(left, 2 * node, depth + 1),
            || self.down(right, 2 * node + 1, depth + 1),
        );
    }

    /// Turns values below 2 r into coefficients in the subtree of a node. The result is multiplied
    /// by the number of values. At a root it is below 2 r.
    fn up(&self, blocks: &mut [S::Lanes], node: usize) {
        let simd = self.simd;
        let is_root = node == CYCLIC && blocks.len() == self.tables.blocks() || node == NEGACYCLIC;
        if let Ok(blocks) = <&mut [S::Lanes; LEAF]>::try_from(&mut *blocks) {
            let leaf = Leaf { tables: &self.tables, node };
            return simd.with_instructions(LeafUp { simd, blocks, leaf, is_root });
        }
        let factor = self.tables.up(node);
        // The two values of a pair are 2^layer values apart.
        let layer = 2 + blocks.len().ilog2();
        let (left, right) = blocks.split_at_mut(blocks.len() / 2);
        let pass = |left: &mut [S::Lanes], right: &mut [S::Lanes]| {
            simd.with_instructions(PassUp { simd, left, right, factor, layer, is_root });
        };
        if left.len() < PARALLEL_LEN {
            self.up(left, 2 * node);
            self.up(right, 2 * node + 1);
            return pass(left, right);
        }
        rayon::join(|| self.up(left, 2 * node), || self.up(right, 2 * node + 1));
        let tasks = left.par_chunks_mut(TASK_LEN).zip(right.par_chunks_mut(TASK_LEN));
        tasks.for_each(|(left, right)| pass(left, right));
    }
}

/// Fills the blocks of a leaf with values.
struct Fill<'a, S: Lazy, F> {
    simd: S,
    blocks: &'a mut [S::Lanes],
    leaf: usize,
    values: &'a [F],
    log: u32,
}

impl<S: Lazy, F: Scalar> Work for Fill<'_, S, F> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, leaf, values, log } = self;
        for (place, block) in blocks.iter_mut().enumerate() {
            let value = |lane: usize| values[exponent(SIZE_MIN * leaf + LEAF * lane + place, log)];
            let numbers: [[u64; 4]; 8] = std::array::from_fn(|lane| value(lane).words());
            *block = simd.lanes_of(numbers.each_ref());
        }
    }
}

/// Copies the transposed blocks of a leaf, which are below 35 r, to values.
struct Empty<'a, S: Lazy, F> {
    simd: S,
    blocks: &'a [S::Lanes],
    values: &'a mut [F],
}

impl<S: Lazy, F: Scalar> Work for Empty<'_, S, F> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, values } = self;
        for (place, block) in blocks.iter().enumerate() {
            let numbers = simd.numbers_of(&simd.weakly_reduced(block));
            for (lane, words) in numbers.into_iter().enumerate() {
                values[LEAF * lane + place] = F::of_prime(F::Prime::of_words(words));
            }
        }
    }
}

/// Multiplies coefficients by their degrees, of which `first` are those of the first block. The
/// coefficients are below 2 r before and afterwards.
struct TimesDegree<'a, S: Lazy> {
    simd: S,
    blocks: &'a mut [S::Lanes],
    first: &'a [S::Element; 8],
    eight: &'a S::Element,
}

impl<S: Lazy> Work for TimesDegree<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, first, eight } = self;
        let (mut degrees, eight) = (simd.gather(first.each_ref()), simd.everywhere(eight));
        for block in blocks {
            *block = simd.lazy_mul(&simd.carried(block), &degrees);
            degrees = simd.weakly_reduced(&simd.lazy_add(&degrees, &eight));
        }
    }
}

/// Replaces each `a` by `a · b`. Both factors are below 34 r, and the result is below 2 r.
struct Multiply<'a, S: Lazy> {
    simd: S,
    a: &'a mut [S::Lanes],
    b: &'a [S::Lanes],
}

impl<S: Lazy> Work for Multiply<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, a, b } = self;
        for (a, b) in a.iter_mut().zip(b) {
            *a = simd.lazy_mul(&simd.weakly_reduced(a), &simd.carried(b));
        }
    }
}

/// Reduces blocks below 35 r to blocks below 2 r.
struct Reduce<'a, S: Lazy> {
    simd: S,
    blocks: &'a mut [S::Lanes],
}

impl<S: Lazy> Work for Reduce<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        for block in self.blocks {
            *block = self.simd.weakly_reduced(block);
        }
    }
}

/// The values of c and of the product, each times its scale, added. Both are below 2 r. There may
/// be less room than values.
struct Scaled<'a, S: Lazy> {
    simd: S,
    c: &'a [S::Lanes],
    product: &'a [S::Lanes],
    scales: &'a [S::Element; 2],
    out: &'a mut [Integer],
}

impl<S: Lazy> Work for Scaled<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, c, product, scales, out } = self;
        let [scale_c, scale_product] = scales.each_ref().map(|scale| simd.everywhere(scale));
        for (out, (c, product)) in out.chunks_mut(8).zip(c.iter().zip(product)) {
            let (c, product) = (simd.carried(c), simd.carried(product));
            let sum = simd.mul_add(&c, &scale_c, &product, &scale_product);
            out.copy_from_slice(&simd.numbers_of(&sum)[..out.len()]);
        }
    }
}

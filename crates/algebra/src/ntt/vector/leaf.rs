//! The butterflies, over runs of blocks and within a leaf.
//!
//! In an NTT, a pair (x, y) becomes (x + t y, x − t y). Its bound grows by 2 r in each layer.
//! In its inverse, (x, y) becomes (x + y, (y − x) · (−1/t)). The bound of the sum doubles, so every
//! fourth layer reduces it, and so does the layer of a root. Instructions with tight limbs reduce
//! in every third layer down and every second one up, and those with full limbs in every layer.

use super::tables::Leaf;
use super::{LEAF, TASK_LEN};
use crate::prefetch::prefetch_at;
use crate::simd::{Lazy, Work};

/// Number of layers of an inverse NTT after which sums are reduced. The values that enter these
/// layers are below 2 r, 4 r, 8 r and 16 r.
const INTT_LAYERS: u32 = 4;

/// The factor of a node's butterflies.
enum Factor<'a, S: Lazy> {
    /// Node 0 of each layer has t = 1.
    Trivial,
    /// Preparing a factor pays back after five blocks.
    Fixed(&'a S::Fixed),
    Lanes(&'a S::Lanes),
}

/// Prefetches a later pair of a long run. A product is too long for the processor to look past it.
#[inline(always)]
fn prefetch_after<L>(pair: [&L; 2]) {
    for block in pair {
        prefetch_at(std::slice::from_ref(block), 2);
    }
}

/// `twiddled` is room for t y. With `reduce`, x is first reduced below 2 r.
#[inline(always)]
fn butterfly<S: Lazy>(
    simd: S,
    [x, y, twiddled]: [&mut S::Lanes; 3],
    root: &Factor<'_, S>,
    reduce: bool,
) {
    // The product then runs while the carries wait for each other.
    if S::IS_FULL || reduce {
        *x = simd.weakly_reduced(x);
    }
    match root {
        Factor::Trivial => *twiddled = simd.weakly_reduced(y),
        Factor::Fixed(root) => simd.set_fixed_product(twiddled, y, root),
        Factor::Lanes(root) => simd.set_lazy_product(twiddled, y, root),
    }
    *y = simd.lazy_sub::<2>(x, twiddled);
    *x = simd.lazy_add(x, twiddled);
}

/// `x` and `y` are below K r. With `reduce`, their sum is reduced below 2 r.
#[inline(always)]
fn inverse_butterfly<const K: u64, S: Lazy>(
    simd: S,
    [x, y]: [&mut S::Lanes; 2],
    factor: &Factor<'_, S>,
    reduce: bool,
) {
    let sum = simd.lazy_add(x, y);
    let difference = match factor {
        Factor::Trivial => simd.lazy_sub::<K>(x, y),
        _ => simd.lazy_sub::<K>(y, x),
    };
    *x = if S::IS_FULL || reduce { simd.weakly_reduced(&sum) } else { sum };
    match factor {
        Factor::Trivial => *y = simd.weakly_reduced(&difference),
        Factor::Fixed(factor) => simd.set_fixed_product(y, &difference, factor),
        Factor::Lanes(factor) => simd.set_lazy_product(y, &difference, factor),
    }
}

/// Processes all pairs of two runs of blocks. `root` is the t of their node, unless that is 1. With
/// `reduce`, x is first reduced below 2 r.
pub(super) struct NttPass<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) left: &'a mut [S::Lanes],
    pub(super) right: &'a mut [S::Lanes],
    pub(super) root: Option<&'a S::Element>,
    pub(super) reduce: bool,
}

impl<S: Lazy> NttPass<'_, S> {
    #[inline(always)]
    fn pass_with(self, root: &Factor<'_, S>) {
        let mut twiddled = S::ZERO;
        let is_long = self.left.len() >= TASK_LEN;
        for (x, y) in self.left.iter_mut().zip(self.right) {
            if is_long {
                prefetch_after([x, y]);
            }
            butterfly(self.simd, [x, y, &mut twiddled], root, self.reduce);
        }
    }
}

impl<S: Lazy> Work for NttPass<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Some(root) = self.root else { return self.pass_with(&Factor::Trivial) };
        let root = self.simd.fixed(root);
        self.pass_with(&Factor::Fixed(&root));
    }
}

/// Processes all pairs of two runs of blocks that are `2^layer` values apart. `factor` is the −1/t
/// of their node, unless t is 1.
pub(super) struct InttPass<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) left: &'a mut [S::Lanes],
    pub(super) right: &'a mut [S::Lanes],
    pub(super) factor: Option<&'a S::Element>,
    pub(super) layer: u32,
    pub(super) is_root: bool,
}

impl<S: Lazy> InttPass<'_, S> {
    #[inline(always)]
    fn pass_from<const K: u64>(self, reduce: bool) {
        let Some(factor) = self.factor else {
            return self.pass_with::<K>(&Factor::Trivial, reduce);
        };
        let factor = self.simd.fixed(factor);
        self.pass_with::<K>(&Factor::Fixed(&factor), reduce);
    }

    #[inline(always)]
    fn pass_with<const K: u64>(self, factor: &Factor<'_, S>, reduce: bool) {
        let is_long = self.left.len() >= TASK_LEN;
        for (x, y) in self.left.iter_mut().zip(self.right) {
            if is_long {
                prefetch_after([x, y]);
            }
            inverse_butterfly::<K, S>(self.simd, [x, y], factor, reduce);
        }
    }
}

impl<S: Lazy> Work for InttPass<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let is_root = self.is_root;
        match self.layer % INTT_LAYERS {
            // Tight limbs have no multiples of the modulus, so one copy of the code is enough.
            layer if S::IS_TIGHT => self.pass_from::<2>(is_root || layer % 2 == 1),
            0 => self.pass_from::<2>(is_root),
            1 => self.pass_from::<4>(is_root),
            2 => self.pass_from::<8>(is_root),
            _ => self.pass_from::<16>(true),
        }
    }
}

/// The last six layers of an NTT. The blocks come in order and are transposed at the end.
pub(super) struct NttLeaf<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) blocks: &'a mut [S::Lanes; LEAF],
    pub(super) leaf: Leaf<'a, S, false>,
}

impl<S: Lazy> Work for NttLeaf<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, leaf } = self;
        let twiddled = &mut { S::ZERO };
        for layers in 0..3 {
            for node in 0..1 << layers {
                ntt_node(
                    simd,
                    node_halves(blocks, layers, node),
                    &leaf.node(simd, layers, node),
                    twiddled,
                );
            }
        }
        leaf.prefetch_next();
        simd.transpose(blocks);
        for layers in 0..3 {
            for node in 0..1 << layers {
                ntt_node(
                    simd,
                    node_halves(blocks, layers, node),
                    &leaf.lanes(simd, layers, node),
                    twiddled,
                );
            }
        }
    }
}

/// Both halves of the blocks of a node in a layer of 2^`layers` nodes.
#[inline(always)]
fn node_halves<L>(blocks: &mut [L; LEAF], layers: u32, node: usize) -> (&mut [L], &mut [L]) {
    let apart = 4 >> layers;
    blocks[2 * apart * node..][..2 * apart].split_at_mut(apart)
}

/// Processes the pairs of one node within a leaf.
#[inline(always)]
fn ntt_node<S: Lazy>(
    simd: S,
    (left, right): (&mut [S::Lanes], &mut [S::Lanes]),
    root: &S::Lanes,
    twiddled: &mut S::Lanes,
) {
    let reduce = S::IS_TIGHT && left.len() == LEAF / 2;
    for (x, y) in left.iter_mut().zip(right) {
        butterfly(simd, [x, y, twiddled], &Factor::Lanes(root), reduce);
    }
}

/// The first six layers of an iNTT. The blocks come transposed and are in order at the end.
pub(super) struct InttLeaf<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) blocks: &'a mut [S::Lanes; LEAF],
    pub(super) leaf: Leaf<'a, S, true>,
    pub(super) is_root: bool,
}

impl<S: Lazy> Work for InttLeaf<'_, S> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, leaf, is_root } = self;
        intt_layer::<2, true, S>(simd, blocks, 2, &leaf);
        intt_layer::<4, true, S>(simd, blocks, 1, &leaf);
        intt_layer::<8, true, S>(simd, blocks, 0, &leaf);
        leaf.prefetch_next();
        simd.transpose(blocks);
        intt_layer::<16, false, S>(simd, blocks, 2, &leaf);
        if !S::IS_TIGHT {
            for x in [0, 2, 4, 6] {
                blocks[x] = simd.weakly_reduced(&blocks[x]);
            }
        }
        intt_layer::<2, false, S>(simd, blocks, 1, &leaf);
        intt_layer::<4, false, S>(simd, blocks, 0, &leaf);
        if is_root {
            for block in &mut blocks[..LEAF / 2] {
                *block = simd.weakly_reduced(block);
            }
        }
    }
}

/// Processes a layer of 2^`layers` nodes. Its values are below K r.
#[inline(always)]
fn intt_layer<const K: u64, const IS_TRANSPOSED: bool, S: Lazy>(
    simd: S,
    blocks: &mut [S::Lanes; LEAF],
    layers: u32,
    leaf: &Leaf<'_, S, true>,
) {
    for node in 0..1 << layers {
        let factor = if IS_TRANSPOSED {
            leaf.lanes(simd, layers, node)
        } else {
            leaf.node(simd, layers, node)
        };
        let (left, right) = node_halves(blocks, layers, node);
        for (x, y) in left.iter_mut().zip(right) {
            inverse_butterfly::<K, S>(
                simd,
                [x, y],
                &Factor::Lanes(&factor),
                S::IS_TIGHT && layers != 1,
            );
        }
    }
}

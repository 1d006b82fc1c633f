//! The butterflies, over runs of blocks and within a leaf.
//!
//! Going down, a pair (x, y) becomes (x + t y, x − t y). Its bound grows by 2 r in each layer.
//! Going up, (x, y) becomes (x + y, (y − x) · (−1/t)). The bound of the sum doubles, so every
//! fourth layer reduces it, and so does the layer of a root. Instructions with tight limbs reduce
//! it in every layer.

use super::LEAF;
use super::tables::Leaf;
use crate::arith::simd::{Lazy, Work};

/// Number of layers on the way up after which sums are reduced. The values that enter these layers
/// are below 2 r, 4 r, 8 r and 16 r.
const LAYERS_UP: u32 = 4;

#[inline(always)]
fn pair_down<S: Lazy>(simd: S, x: &S::Lanes, y: &S::Lanes, root: &S::Lanes) -> [S::Lanes; 2] {
    let turned = simd.lazy_mul(&simd.carried(y), root);
    let x = if S::IS_TIGHT { simd.weakly_reduced(x) } else { *x };
    [simd.lazy_add(&x, &turned), simd.lazy_sub::<2>(&x, &turned)]
}

/// `x` and `y` are below K r.
#[inline(always)]
fn pair_up<const K: u64, S: Lazy>(
    simd: S,
    x: &S::Lanes,
    y: &S::Lanes,
    factor: &S::Lanes,
) -> [S::Lanes; 2] {
    let sum = simd.lazy_add(x, y);
    let sum = if S::IS_TIGHT { simd.weakly_reduced(&sum) } else { sum };
    [sum, simd.lazy_mul(&simd.carried(&simd.lazy_sub::<K>(y, x)), factor)]
}

/// Processes all pairs of two runs of blocks. `root` is the t of their node. With `reduce`, x is
/// first reduced below 2 r.
pub(super) struct PassDown<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) left: &'a mut [S::Lanes],
    pub(super) right: &'a mut [S::Lanes],
    pub(super) root: &'a S::Element,
    pub(super) reduce: bool,
}

impl<S: Lazy> Work for PassDown<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, left, right, root, reduce } = self;
        let root = simd.everywhere(root);
        for (left, right) in left.iter_mut().zip(right) {
            let x = if reduce { simd.weakly_reduced(left) } else { *left };
            [*left, *right] = pair_down(simd, &x, right, &root);
        }
    }
}

/// Processes all pairs of two runs of blocks that are `2^layer` values apart.
pub(super) struct PassUp<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) left: &'a mut [S::Lanes],
    pub(super) right: &'a mut [S::Lanes],
    pub(super) factor: &'a S::Element,
    pub(super) layer: u32,
    pub(super) is_root: bool,
}

impl<S: Lazy> PassUp<'_, S> {
    #[inline(always)]
    fn pass_from<const K: u64>(self, reduce: bool) {
        let Self { simd, left, right, factor, .. } = self;
        let factor = simd.everywhere(factor);
        for (left, right) in left.iter_mut().zip(right) {
            [*left, *right] = pair_up::<K, S>(simd, left, right, &factor);
            if reduce {
                *left = simd.weakly_reduced(left);
            }
        }
    }
}

impl<S: Lazy> Work for PassUp<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let is_root = self.is_root;
        match self.layer % LAYERS_UP {
            0 => self.pass_from::<2>(is_root),
            1 => self.pass_from::<4>(is_root),
            2 => self.pass_from::<8>(is_root),
            _ => self.pass_from::<16>(true),
        }
    }
}

/// Goes down six layers. The blocks come in order and are transposed at the end.
pub(super) struct LeafDown<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) blocks: &'a mut [S::Lanes; LEAF],
    pub(super) leaf: Leaf<'a, S, false>,
}

impl<S: Lazy> Work for LeafDown<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, leaf } = self;
        for layers in 0..3 {
            for node in 0..1 << layers {
                node_down(simd, blocks, 4 >> layers, node, &leaf.node(simd, layers, node));
            }
        }
        simd.transpose(blocks);
        for layers in 0..3 {
            for node in 0..1 << layers {
                node_down(simd, blocks, 4 >> layers, node, &leaf.lanes(simd, layers, node));
            }
        }
    }
}

/// Processes the pairs of one node within a leaf. Their blocks are `apart` blocks apart.
#[inline(always)]
fn node_down<S: Lazy>(
    simd: S,
    blocks: &mut [S::Lanes; LEAF],
    apart: usize,
    node: usize,
    root: &S::Lanes,
) {
    for x in 2 * apart * node..2 * apart * node + apart {
        [blocks[x], blocks[x + apart]] = pair_down(simd, &blocks[x], &blocks[x + apart], root);
    }
}

/// Goes up six layers. The blocks come transposed and are in order at the end.
pub(super) struct LeafUp<'a, S: Lazy> {
    pub(super) simd: S,
    pub(super) blocks: &'a mut [S::Lanes; LEAF],
    pub(super) leaf: Leaf<'a, S, true>,
    pub(super) is_root: bool,
}

impl<S: Lazy> Work for LeafUp<'_, S> {
    type Made = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, blocks, leaf, is_root } = self;
        layer_up::<2, true, S>(simd, blocks, 2, &leaf);
        layer_up::<4, true, S>(simd, blocks, 1, &leaf);
        layer_up::<8, true, S>(simd, blocks, 0, &leaf);
        simd.transpose(blocks);
        layer_up::<16, false, S>(simd, blocks, 2, &leaf);
        for x in [0, 2, 4, 6] {
            blocks[x] = simd.weakly_reduced(&blocks[x]);
        }
        layer_up::<2, false, S>(simd, blocks, 1, &leaf);
        layer_up::<4, false, S>(simd, blocks, 0, &leaf);
        if is_root {
            for block in &mut blocks[..LEAF / 2] {
                *block = simd.weakly_reduced(block);
            }
        }
    }
}

/// Processes a layer of 2^`layers` nodes. Its values are below K r.
#[inline(always)]
fn layer_up<const K: u64, const IS_TRANSPOSED: bool, S: Lazy>(
    simd: S,
    blocks: &mut [S::Lanes; LEAF],
    layers: u32,
    leaf: &Leaf<'_, S, true>,
) {
    let apart = 4 >> layers;
    for node in 0..1 << layers {
        let factor = if IS_TRANSPOSED {
            leaf.lanes(simd, layers, node)
        } else {
            leaf.node(simd, layers, node)
        };
        for x in 2 * apart * node..2 * apart * node + apart {
            [blocks[x], blocks[x + apart]] =
                pair_up::<K, S>(simd, &blocks[x], &blocks[x + apart], &factor);
        }
    }
}

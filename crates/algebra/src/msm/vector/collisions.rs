//! Takes the lanes with equal or opposite points out of a batch.
//!
//! Their denominators are zero, and so is the product that the batch must invert. Only then are the
//! lanes searched, so other batches pay nothing. Each zero is replaced by one, and its lane is
//! marked. The batch goes on, and scalar code replaces the wrong sums of the marked lanes.

use super::{LANES, Step};
use crate::field::BaseField;
use crate::simd::packed::Packed;
use crate::simd::{Simd, Work};

/// The inverse of the product of all norms. They were multiplied from the first step to the last,
/// or the other way if `is_reversed`.
#[inline(always)]
pub(super) fn inverse_of_norms<S: Simd, const K: usize>(
    simd: S,
    steps: &mut [Step<S::Lanes, K>],
    is_reversed: bool,
    collided: &mut Collided,
) -> S::Lanes {
    let last = if is_reversed { 0 } else { steps.len() - 1 };
    for _ in 0..2 {
        match simd.inverses(&steps[last].norms[0]) {
            Some(inverse) => return inverse,
            None => repair(Repair { simd, steps, is_reversed, collided }),
        }
    }
    // Only a faulty kernel gets here, and the self-check must survive that.
    S::ZERO
}

/// One bit for each pair or run of a batch.
pub(super) struct Collided([u8; super::BATCH_IN_G1 / LANES]);

impl Collided {
    pub(super) const NONE: Self = Self([0; _]);

    /// The marked ones among the pairs or runs of the batch.
    pub(super) fn among<'a, T>(&'a self, all: &'a [T]) -> impl Iterator<Item = &'a T> + Clone {
        let groups = all.chunks(LANES).zip(&self.0).filter(|(_, mask)| **mask != 0);
        groups.flat_map(|(group, mask)| {
            (0..group.len()).filter(move |lane| mask >> lane & 1 == 1).map(|lane| &group[lane])
        })
    }
}

struct Repair<'a, S: Simd, const K: usize> {
    simd: S,
    steps: &'a mut [Step<S::Lanes, K>],
    is_reversed: bool,
    collided: &'a mut Collided,
}

#[inline(never)]
fn repair<S: Simd, const K: usize>(work: Repair<'_, S, K>) {
    work.simd.with_instructions(work);
}

impl<S: Simd, const K: usize> Work for Repair<'_, S, K> {
    type Output = ();

    #[inline(always)]
    fn run(self) {
        let Self { simd, steps, is_reversed, collided } = self;
        let one = S::Element::pack(&BaseField::ONE);
        let mut product = S::ZERO;
        for index in 0..steps.len() {
            let i = if is_reversed { steps.len() - 1 - index } else { index };
            let step = &mut steps[i];
            let norm = if K == 1 { &mut step.difference[0] } else { &mut step.norms[K - 1] };
            let mut elements = simd.scattered(&simd.weakly_reduced(norm));
            collided.0[i] |= replace_zeros(&mut elements, &one);
            *norm = simd.gather(elements.each_ref());
            product = if index == 0 { *norm } else { simd.mul(&product, norm) };
            step.norms[0] = product;
        }
    }
}

/// Returns the mask of the lanes that were zero.
#[inline(never)]
fn replace_zeros<E: Packed>(elements: &mut [E; LANES], one: &E) -> u8 {
    let mut mask = 0;
    for (lane, element) in elements.iter_mut().enumerate() {
        if element.unpack().is_zero() {
            (*element, mask) = (*one, mask | 1 << lane);
        }
    }
    mask
}

//! Adds the points of equal scalars before they are multiplied.
//!
//! In a circuit that compares bytes, nearly all long values are inverses of a few small numbers.
//! These are always merged. Values of hashes repeat where a witness leaves a part of its circuit
//! unused, such as the levels of a sparse Merkle tree. These are merged only on request.

use super::adder::{Adder, Operand};
use super::buckets::Sorted;
use super::digits::Lengths;
use super::endomorphism::Glv;
use super::pippenger::Tables;
use super::scalars::{ScalarView, Scalars};
use super::sum::Workspaces;
use crate::curve::Xyzz;
use crate::field::Integer;
use crate::wiped::Wiped;

/// Shorter scalars are cheap anyway.
const LONG_BITS: u8 = 128;
/// Fewer long scalars are not worth an MSM of their own.
const LONG_MIN: usize = 1 << 10;
/// More long scalars come from hashes.
const LONG_ONE_IN: usize = 8;
/// With at most one group for so many wires, the work stays within the memory of the main MSM.
const GROUP_ONE_IN: usize = 16;
/// Groups with more members than this count as equally large.
const MEMBERS_MAX: usize = 64;

/// The sum for the long values of wires that repeat. They then count as zero.
pub(super) fn take<C: Glv, A: Adder<C>>(
    tables: &Tables<C, A>,
    scalars: &mut Scalars<'_>,
) -> Option<Xyzz<C::Field>> {
    let (sorted, magnitudes) = groups::<C>(scalars)?;
    sorted.operands.iter().for_each(|operand| scalars.bits[operand.index()] = 0);
    let points = tables.fill(&sorted, &Workspaces::default()).to_vec();
    drop(sorted);
    let few = Tables::<C, A>::plain(tables.adder, points, false);
    let values = ScalarView { rest: &magnitudes, ..ScalarView::default() };
    let scalars = Scalars::new::<C>(&values, few.infinite());
    let lengths = Lengths::from_bits(&scalars.bits);
    let sum = (!lengths.are_all_zero()).then(|| few.msm(&few.plan(&lengths).0, &scalars));
    // These points tell which wires are equal.
    drop(Wiped::of(few.into_points(), A::INFINITY));
    sum
}

/// The operands for each magnitude that is merged, and these magnitudes. One copy serves all
/// adders.
#[inline(never)]
fn groups<C: Glv>(scalars: &Scalars<'_>) -> Option<(Sorted, Wiped<Integer>)> {
    let Scalars { values, bits } = scalars;
    let wires = &bits[..values.len() - values.rest.len()];
    let count = wires.iter().filter(|bits| **bits > LONG_BITS).count();
    let are_few = count < wires.len() / LONG_ONE_IN;
    if count < LONG_MIN || !(are_few || values.merges_equal_values) {
        return None;
    }
    // Some bits of the magnitude, and then the base. Other magnitudes with these bits only split
    // a group.
    let mut keys = Wiped::with_capacity(0u64, count);
    for base in (0..wires.len()).filter(|base| wires[*base] > LONG_BITS) {
        keys.push(values.signed::<C>(base).magnitude[1] << 32 | base as u64);
    }
    keys.sort_unstable();
    let scalar = |key: &u64| values.signed::<C>(*key as u32 as usize);
    let are_equal =
        |a: &u64, b: &u64| a >> 32 == b >> 32 && scalar(a).magnitude == scalar(b).magnitude;
    let mut by_members = Wiped::blanks(0, MEMBERS_MAX + 1);
    keys.chunk_by(are_equal).for_each(|group| by_members[group.len().min(MEMBERS_MAX)] += 1);
    let groups_from = |members: usize| by_members[members..].iter().sum::<usize>();
    let members_min = if are_few && groups_from(1) <= count / 2 {
        1
    } else if values.merges_equal_values {
        (2..=MEMBERS_MAX).find(|members| groups_from(*members) <= wires.len() / GROUP_ONE_IN)?
    } else {
        return None;
    };
    let merged = || keys.chunk_by(are_equal).filter(|group| group.len() >= members_min);
    let members: usize = merged().map(<[u64]>::len).sum();
    if members < LONG_MIN {
        return None;
    }
    let mut operands = Wiped::with_capacity(Operand::default(), members);
    let mut counts = Wiped::with_capacity(0, groups_from(members_min));
    let mut magnitudes = Wiped::with_capacity([0; 4], groups_from(members_min));
    for group in merged() {
        magnitudes.push(scalar(&group[0]).magnitude);
        counts.push(group.len() as u32);
        for key in group {
            operands.push(Operand::new(*key as u32, scalar(key).negative));
        }
    }
    Some((Sorted { operands, counts }, magnitudes))
}

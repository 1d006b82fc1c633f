//! Multiplies a sparse matrix by a list of points. This gives the points of a circuit's wires.
//!
//! Most coefficients of a circuit are 1 or −1, or the powers of two of a number's bits. Such terms
//! of one point share a ladder: the point times 1, 2, 4 and so on. Each term then adds one rung for
//! each digit of its non-adjacent form. All other terms are multiplied by [`scale`]. Scalars and
//! points must be public.

use rayon::prelude::*;

use super::adder::{Adder, Operand, Pair};
use super::digits::Signed;
use super::parts::Parts;
use super::scale::{Multiplier, scale};
use super::sum::Workspaces;
use super::{At, MsmCurve};
use crate::curve::Affine;
use crate::field::Integer;
use crate::parallel;

/// The most rungs and operands that are in memory at once, apart from those of one point. In tests,
/// small matrices have several portions.
const PORTION: usize = if cfg!(test) { 1 << 9 } else { 1 << 17 };
/// Operands that one task sums.
const TASK_OPERANDS: usize = if cfg!(test) { 1 << 6 } else { 8 << 10 };

/// A multiple of a point, and the sum to which it is added.
#[derive(Clone, Copy)]
pub struct Term {
    pub point: u32,
    pub sum: u32,
    pub scalar: Integer,
}

pub(super) fn accumulate<C: MsmCurve, A: Multiplier<C>>(
    adder: A,
    sums: &mut [Affine<C::Field>],
    point: At<'_, C>,
    terms: &[Term],
) {
    let mut matrix = Accumulate::<C> { sums, point };
    let workspaces = Workspaces::default();
    let mut portion = Portion::default();
    for terms in terms.chunk_by(|a, b| a.point == b.point) {
        if !point(terms[0].point as usize).is_infinity() {
            portion.push::<C>(terms);
        }
        if portion.size >= PORTION {
            matrix.add(adder, &workspaces, std::mem::take(&mut portion));
        }
    }
    matrix.add(adder, &workspaces, portion);
}

struct Accumulate<'a, C: MsmCurve> {
    sums: &'a mut [Affine<C::Field>],
    point: At<'a, C>,
}

/// Terms that are added together.
#[derive(Default)]
struct Portion<'a> {
    /// The terms of a point, and the number of its rungs.
    ladders: Vec<(&'a [Term], usize)>,
    singles: Vec<&'a Term>,
    size: usize,
}

impl<'a> Portion<'a> {
    /// Takes the terms of one point.
    fn push<C: MsmCurve>(&mut self, terms: &'a [Term]) {
        let mut rungs = 0;
        let mut operands = 0;
        let mut alone = 0;
        for term in terms {
            let scalar = Signed::new::<C>(&term.scalar);
            for_digits(&scalar, |index, _| {
                (rungs, operands) = (rungs.max(index + 1), operands + 1)
            });
            let bits = scalar.bits();
            alone += if bits > 1 { bits.min(Parts::Two.bits()) + bits / 4 + 8 } else { 0 };
        }
        // A ladder must halve the additions, because its rungs leave the caches.
        if 2 * (rungs + operands).saturating_sub(1 + terms.len()) <= alone as usize {
            self.ladders.extend((rungs > 0).then_some((terms, rungs)));
            self.size += rungs + operands;
        } else {
            self.singles.extend(terms);
            self.size += 2 * terms.len();
        }
    }
}

/// Calls `put` for each digit of the non-adjacent form that is not zero, with its place and whether
/// it is −1.
fn for_digits(scalar: &Signed, mut put: impl FnMut(usize, bool)) {
    // The digits are where 3m and m differ, one place lower. 3m has at most 256 bits.
    let mut carry = 0;
    for (first, word) in (0..).step_by(64).zip(scalar.magnitude) {
        let triple = 3 * u128::from(word) + carry;
        carry = triple >> 64;
        let mut differing = triple as u64 ^ word;
        while differing != 0 {
            let bit = differing.trailing_zeros();
            put(first + bit as usize - 1, (word >> bit & 1 == 1) != scalar.negative);
            differing &= differing - 1;
        }
    }
}

/// A sum, and an operand of it.
type Member = (u32, Operand);

impl<C: MsmCurve> Accumulate<'_, C> {
    fn add<A: Multiplier<C>>(
        &mut self,
        adder: A,
        workspaces: &Workspaces<C, A>,
        mut portion: Portion<'_>,
    ) {
        // Ladders of similar height are doubled together, which keeps the batches full.
        sort_highest_first(&mut portion.ladders);
        let mut sources = self.rungs(adder, &portion.ladders);
        let mut members = Vec::<Member>::new();
        let mut first = 0;
        for (terms, rungs) in &portion.ladders {
            for term in *terms {
                for_digits(&Signed::new::<C>(&term.scalar), |index, is_negative| {
                    members.push((term.sum, Operand::new((first + index) as u32, is_negative)));
                });
            }
            first += rungs;
        }
        let mut append = |sum: u32, point: &Affine<C::Field>| {
            let operand = Operand::new(sources.len() as u32, false);
            (!point.is_infinity()).then(|| sources.push(A::pack(point))).map(|()| (sum, operand))
        };
        let factors = |term: &&Term| ((self.point)(term.point as usize), term.scalar);
        let (mut products, scalars): (Vec<_>, Vec<_>) = portion.singles.iter().map(factors).unzip();
        scale(adder, &mut products, &scalars);
        let singles = portion.singles.iter().zip(&products);
        members.extend(singles.filter_map(|(term, product)| append(term.sum, product)));
        sort_by_sum(&mut members);
        let mut tasks = vec![Task::default()];
        for members in members.chunk_by(|a, b| a.0 == b.0) {
            let sum = members[0].0;
            let last = tasks.len() - 1;
            let so_far = append(sum, &self.sums[sum as usize]);
            tasks[last].push(sum, members.iter().chain(&so_far).map(|(_, operand)| *operand));
            if tasks[last].operands.len() >= TASK_OPERANDS {
                tasks.push(Task::default());
            }
        }
        let summed = |Task { counts, operands, .. }: &Task| {
            let mut sums = vec![A::INFINITY; counts.len()];
            workspaces.enter(|workspace| {
                workspace.sum_groups(adder, &sources, operands, counts, &mut sums)
            });
            sums.iter().map(A::unpack_any).collect::<Vec<_>>()
        };
        let made: Vec<_> = parallel::map(tasks.iter(), summed).collect();
        for (sum, point) in tasks.iter().flat_map(|task| &task.sums).zip(made.iter().flatten()) {
            self.sums[*sum as usize] = *point;
        }
    }

    /// The rungs of all ladders, one ladder after the other. The highest ladders come first.
    fn rungs<A: Adder<C>>(&self, adder: A, ladders: &[(&[Term], usize)]) -> Vec<A::Point> {
        let height =
            |ladders: &[(&[Term], usize)]| ladders.iter().map(|ladder| ladder.1).sum::<usize>();
        let mut all = vec![A::INFINITY; height(ladders)];
        let mut rest = &mut all[..];
        let point = self.point;
        let tasks = ladders.chunks(A::BATCH / 2).map_while(|ladders| {
            rest.split_off_mut(..height(ladders)).map(|rungs| (ladders, rungs))
        });
        parallel::each(tasks, |(ladders, rungs)| {
            let mut pairs = Vec::with_capacity(ladders.len());
            let mut first = 0;
            for (out, (terms, height)) in (0..).zip(ladders) {
                rungs[first] = A::pack(&point(terms[0].point as usize));
                let a = Operand::new(first as u32, false);
                pairs.extend((*height > 1).then_some(Pair { a, b: a, out }));
                first += height;
            }
            if pairs.is_empty() {
                return;
            }
            let mut doubles = vec![A::INFINITY; pairs.len()];
            let mut scratch = A::scratch();
            for rung in 1..ladders[0].1 {
                pairs.truncate(ladders.partition_point(|(_, height)| *height > rung));
                adder.double(&mut scratch, rungs, &pairs, &mut doubles);
                for (pair, double) in pairs.iter_mut().zip(&doubles) {
                    let next = Operand::new(pair.a.index() as u32 + 1, false);
                    (rungs[next.index()], pair.a, pair.b) = (*double, next, next);
                }
            }
        });
        all
    }
}

// Inside a generic function, these sorts would be compiled for each group and adder.
fn sort_by_sum(members: &mut [(u32, Operand)]) {
    members.par_sort_unstable_by_key(|(sum, _)| *sum);
}

fn sort_highest_first(ladders: &mut [(&[Term], usize)]) {
    ladders.sort_by_key(|(_, rungs)| std::cmp::Reverse(*rungs));
}

/// The sums that one task computes.
#[derive(Default)]
struct Task {
    sums: Vec<u32>,
    counts: Vec<u32>,
    operands: Vec<Operand>,
}

impl Task {
    fn push(&mut self, sum: u32, operands: impl Iterator<Item = Operand>) {
        let before = self.operands.len();
        self.operands.extend(operands);
        self.sums.push(sum);
        self.counts.push((self.operands.len() - before) as u32);
    }
}

//! The NTTs for every processor, one scalar at a time.
//!
//! The subtree of a node is finished before that of its sibling begins. The values of a subtree
//! that fits into a cache then stay there through all its layers. Subtrees of more than
//! [`PARALLEL_LEN`] values, and the passes over them, are shared among threads.

use super::twiddles::{Twiddles, bit_reverse};
use super::{CYCLIC, NEGACYCLIC, NttBackend, Scalar, Scales};
use crate::field::Integer;
use crate::ntt::Evaluations;
use crate::parallel;
use crate::pool::{self, prelude::*};
use crate::wiped::Wiped;

/// A subtree with fewer than this many values in each half is one task.
const PARALLEL_LEN: usize = 1 << 11;
/// Pairs or values that one task of a pass processes.
const TASK_LEN: usize = 1 << 11;

pub(super) struct Portable<F> {
    log: u32,
    twiddles: Twiddles<F>,
    scales: Scales<F>,
}

impl<F: Scalar> NttBackend<F> for Portable<F> {
    fn bytes(&self) -> u64 {
        self.twiddles.bytes()
    }

    fn quotient(&self, evaluations: Evaluations<F>) -> Wiped<Integer> {
        let Evaluations { mut a, mut b, mut c } = evaluations;
        let multiplied_modulo_plus = || {
            parallel::each([&mut a, &mut b], |values| self.extend_to_coset(values));
            multiply(&mut a, &b);
            self.intt(&mut a, NEGACYCLIC);
        };
        let modulo_minus = || {
            self.bit_reverse_permute(&mut c);
            self.intt(&mut c, CYCLIC);
        };
        pool::join(multiplied_modulo_plus, modulo_minus);
        let mut coefficients = Wiped::blanks([0; 4], a.len() - 1);
        let terms = coefficients.par_iter_mut().zip(&*a).zip(&*c).with_min_len(TASK_LEN);
        terms.for_each(|((h, a), c)| {
            *h = (c.times(self.scales.c) - a.times(self.scales.product)).integer()
        });
        coefficients
    }

    fn quotient_numerator_on_coset(&self, [mut a, mut b]: [Wiped<F>; 2]) -> Wiped<Integer> {
        let mut c = a.clone();
        multiply(&mut c, &b);
        parallel::each([&mut a, &mut b, &mut c], |values| self.extend_to_coset(values));
        multiply(&mut a, &b);
        drop(b);
        let inverse = self.scales.c + self.scales.c;
        integers(&a, &c, |product, c| (product.times(inverse) - c).times(inverse))
    }

    fn product_derivative(&self, [mut a, mut b]: [Wiped<F>; 2]) -> Wiped<Integer> {
        parallel::each([&mut a, &mut b], |values| self.bit_reverse_permute(values));
        let mut first = a.clone();
        self.differentiate(&mut first);
        multiply(&mut first, &b);
        self.differentiate(&mut b);
        multiply(&mut b, &a);
        drop(a);
        integers(&first, &b, |first, second| first + second)
    }

    fn derivative(&self, values: &[F]) -> Wiped<F> {
        let mut values = Wiped::of(values.to_vec(), F::ZERO);
        self.bit_reverse_permute(&mut values);
        self.differentiate(&mut values);
        values
    }

    fn coset_extension(&self, values: &[F]) -> Wiped<F> {
        let mut values = Wiped::of(values.to_vec(), F::ZERO);
        self.extend_to_coset(&mut values);
        values
    }
}

fn multiply<F: Scalar>(a: &mut [F], b: &[F]) {
    a.par_iter_mut().zip(b).with_min_len(TASK_LEN).for_each(|(a, b)| *a = a.times(*b));
}

fn integers<F: Scalar>(a: &[F], b: &[F], value: impl Fn(F, F) -> F + Sync) -> Wiped<Integer> {
    let mut integers = Wiped::blanks([0; 4], a.len());
    let indices = integers.par_iter_mut().zip(a).zip(b).with_min_len(TASK_LEN);
    indices.for_each(|((integer, a), b)| *integer = value(*a, *b).integer());
    integers
}

impl<F: Scalar> Portable<F> {
    /// `size` is a power of two.
    pub(super) fn boxed(size: usize) -> Box<dyn NttBackend<F>> {
        let log = size.ilog2();
        Box::new(Portable { log, twiddles: Twiddles::new(log), scales: Scales::new(log) })
    }

    /// Turns values on the roots of X^n − 1 into n times the values on those of X^n + 1.
    fn extend_to_coset(&self, values: &mut [F]) {
        self.bit_reverse_permute(values);
        self.intt(values, CYCLIC);
        self.ntt(values, NEGACYCLIC);
    }

    /// The derivative in place, with values in bit-reversed order.
    fn differentiate(&self, values: &mut [F]) {
        self.intt(values, CYCLIC);
        let mut degree = F::ZERO;
        for coefficient in values.iter_mut() {
            *coefficient = coefficient.times(degree);
            degree += F::ONE;
        }
        self.ntt(values, CYCLIC);
    }

    /// Reorders values from the order of the roots' powers to that of the leaves, or back.
    fn bit_reverse_permute(&self, values: &mut [F]) {
        for index in 0..values.len() {
            let other = bit_reverse(index, self.log);
            if index < other {
                values.swap(index, other);
            }
        }
    }

    /// Turns coefficients into values in the subtree of a node.
    fn ntt(&self, values: &mut [F], node: usize) {
        if values.len() < 2 {
            return;
        }
        let root = self.twiddles.get(node);
        let (left, right) = values.split_at_mut(values.len() / 2);
        if left.len() < PARALLEL_LEN {
            butterflies(left, right, root, node);
            self.ntt(left, 2 * node);
            self.ntt(right, 2 * node + 1);
            return;
        }
        let tasks = left.chunks_mut(TASK_LEN).zip(right.chunks_mut(TASK_LEN));
        parallel::each(tasks, |(left, right)| butterflies(left, right, root, node));
        let children = [(&mut *left, 2 * node), (&mut *right, 2 * node + 1)];
        parallel::each(children, |(half, node)| self.ntt(half, node));
    }

    /// Turns values into coefficients in the subtree of a node. The result is multiplied by the
    /// number of values.
    fn intt(&self, values: &mut [F], node: usize) {
        if values.len() < 2 {
            return;
        }
        let negated_inverse = self.twiddles.negated_inverse(node);
        let (left, right) = values.split_at_mut(values.len() / 2);
        if left.len() < PARALLEL_LEN {
            self.intt(left, 2 * node);
            self.intt(right, 2 * node + 1);
            inverse_butterflies(left, right, negated_inverse, node);
            return;
        }
        let children = [(&mut *left, 2 * node), (&mut *right, 2 * node + 1)];
        parallel::each(children, |(half, node)| self.intt(half, node));
        let tasks = left.chunks_mut(TASK_LEN).zip(right.chunks_mut(TASK_LEN));
        parallel::each(tasks, |(left, right)| {
            inverse_butterflies(left, right, negated_inverse, node)
        });
    }
}

/// Node 0 of each layer has t = 1, which needs no multiplication.
fn butterflies<F: Scalar>(left: &mut [F], right: &mut [F], root: F, node: usize) {
    for (x, y) in left.iter_mut().zip(right) {
        let twiddled = if node == 0 { *y } else { y.times(root) };
        *y = *x - twiddled;
        *x += twiddled;
    }
}

fn inverse_butterflies<F: Scalar>(
    left: &mut [F],
    right: &mut [F],
    negated_inverse: F,
    node: usize,
) {
    for (x, y) in left.iter_mut().zip(right) {
        let twiddled = if node == 0 { *x - *y } else { (*y - *x).times(negated_inverse) };
        *x += *y;
        *y = twiddled;
    }
}

//! Remembers the bounds of operations. An NTT repeats a few of them millions of times.

use std::cell::RefCell;
use std::collections::BTreeMap;

use super::bound::Bound;
use super::integer::Range;
use super::kernels::Kernel;

/// One more than an index into [`BOUNDS`]. 0 stands for the number zero.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Known(pub(super) u16);

/// The inputs, the multiple of p that is added, and the name.
type Operation = ([Known; 4], u64, &'static str);

thread_local! {
    static BOUNDS: RefCell<Vec<Bound>> = RefCell::default();
    static RESULTS: RefCell<BTreeMap<Operation, Known>> = RefCell::default();
}

impl Known {
    /// Prints each new operation, so the line before a panic names the one that failed.
    #[inline(never)]
    pub(super) fn result<S: Kernel>(
        (name, multiple): (&'static str, u64),
        inputs: &[&Known],
        compute: &dyn Fn(&[Bound]) -> Bound,
    ) -> Known {
        let padded = std::array::from_fn(|i| inputs.get(i).map_or(Known(0), |input| **input));
        let operation = (padded, multiple, name);
        RESULTS.with_borrow_mut(|results| {
            *results.entry(operation).or_insert_with(|| {
                let inputs: Vec<_> = inputs.iter().map(|input| input.bound::<S>()).collect();
                println!("{name} {}", inputs.iter().map(Bound::text::<S>).collect::<String>());
                Known::new(compute(&inputs))
            })
        })
    }

    /// Covers both. Neither may be the number zero.
    pub(super) fn or(self, other: Self) -> Self {
        let bound =
            |known: Self| BOUNDS.with_borrow(|bounds| bounds[usize::from(known.0) - 1].clone());
        if self == other { self } else { Self::new(bound(self).or(bound(other))) }
    }

    fn new(bound: Bound) -> Self {
        BOUNDS.with_borrow_mut(|bounds| {
            let index = bounds.iter().position(|known| *known == bound).unwrap_or_else(|| {
                bounds.push(bound);
                bounds.len() - 1
            });
            Known((index + 1).try_into().unwrap())
        })
    }

    fn bound<S: Kernel>(self) -> Bound {
        let zero = Range::new(0, 0);
        match usize::from(self.0) {
            0 => Bound { limbs: vec![zero.clone(); S::LIMBS - 1], number: zero },
            index => BOUNDS.with_borrow(|bounds| bounds[index - 1].clone()),
        }
    }
}

//! The wires that linear constraints define. circom leaves them in unless it is given `--O2`.
//!
//! A wire that occurs in only one linear constraint is defined by it. Without that constraint,
//! further wires occur only once. So the definitions are found in rounds, from the last to the
//! first. The constraints that are found do not depend on which wire each of them defines.
//!
//! A prepared key may be wrong for witnesses that break these constraints. So the limits here are
//! part of its format. A later version must find at least the same constraints, and higher limits
//! alone can find fewer, because further rows make wires occur more often.

use std::ops::Range;

use ark_ff::Field;

use super::terms::{Entry, Source};
use crate::LoadError;
use crate::points::Element;
use crate::progress::Watch;

/// Longer constraints sum bits, and define a short value that costs a proof little.
const ROW_TERMS_MAX: usize = 32;
/// Bounds the memory: all kept rows together have at most so many terms for each constraint.
const TERMS_PER_CONSTRAINT: usize = 4;
/// Each round takes at least the time of one scalar multiplication.
const ROUNDS_MAX: usize = 1024;

/// Linear constraints, each of which defines one private wire.
pub(crate) struct Definitions<F> {
    terms: Vec<(u32, F)>,
    /// A definition uses only free wires, and those that later rounds define.
    rounds: Vec<Vec<Definition>>,
}

/// The first term is that of the defined wire, whose value is the sum of the other terms.
type Definition = Range<u32>;

/// In how many of the remaining rows a wire occurs, and the XOR of their numbers. With one row,
/// that is its number.
#[derive(Clone, Copy, Default)]
struct Uses {
    count: u32,
    rows: u32,
}

impl<F: Element> Definitions<F> {
    pub(crate) fn find(source: &mut Source<'_>, watch: Watch<'_>) -> Result<Self, LoadError> {
        let header = source.header();
        let LinearRows { mut terms, mut rows, .. } = LinearRows::<F>::read(source, watch)?;
        let mut uses = vec![Uses::default(); header.wires as usize];
        for (number, row) in (0..).zip(&rows) {
            for (wire, _) in &terms[span(row)] {
                uses[*wire as usize].count += 1;
                uses[*wire as usize].rows ^= number;
            }
        }
        let is_defined = |uses: &[Uses], wire: u32| {
            wire > header.public_signals() && uses[wire as usize].count == 1
        };
        let mut candidates: Vec<u32> = (0..header.wires).collect();
        let mut rounds = Vec::new();
        while !candidates.is_empty() && rounds.len() < ROUNDS_MAX {
            watch.check()?;
            let mut round = Vec::new();
            // circom gives inputs the lower numbers. Each row goes to its first candidate.
            for wire in candidates.drain(..).rev().filter(|wire| is_defined(&uses, *wire)) {
                let number = uses[wire as usize].rows;
                let row = std::mem::take(&mut rows[number as usize]);
                if !row.is_empty() {
                    solve(&mut terms[span(&row)], wire);
                    round.push((number, row));
                }
            }
            for (number, row) in &round {
                for (wire, _) in &terms[span(row)] {
                    uses[*wire as usize].count -= 1;
                    uses[*wire as usize].rows ^= number;
                    candidates.extend(is_defined(&uses, *wire).then_some(*wire));
                }
            }
            rounds.push(round.into_iter().map(|(_, row)| row).collect());
        }
        Ok(Self { terms, rounds })
    }

    /// The rounds, beginning with the wires that no other definition uses. Each gives its defined
    /// wires with the terms of their values.
    pub(crate) fn rounds(
        &self,
    ) -> impl DoubleEndedIterator<Item = impl Iterator<Item = (u32, &[(u32, F)])>> {
        let definition = |row: &Definition| {
            let terms = &self.terms[span(row)];
            (terms[0].0, &terms[1..])
        };
        self.rounds.iter().map(move |round| round.iter().map(definition))
    }

    /// The values of the defined wires, if `free` gives those of the others.
    pub(crate) fn values(&self, wires: usize, free: impl Fn(usize) -> F) -> Defined<F> {
        let count = self.rounds.iter().map(Vec::len).sum();
        let mut defined =
            Defined { indices: vec![u32::MAX; wires], values: Vec::with_capacity(count) };
        for (wire, terms) in self.rounds().rev().flatten() {
            let value = |wire: usize| defined.get(wire).unwrap_or_else(|| free(wire));
            let sum = terms.iter().map(|(wire, factor)| value(*wire as usize) * factor).sum();
            defined.indices[wire as usize] = defined.values.len() as u32;
            defined.values.push(sum);
        }
        defined
    }
}

/// Values for some of the wires.
#[derive(Default)]
pub(crate) struct Defined<F> {
    indices: Vec<u32>,
    values: Vec<F>,
}

impl<F: Copy> Defined<F> {
    pub(crate) fn get(&self, wire: usize) -> Option<F> {
        self.values.get(*self.indices.get(wire)? as usize).copied()
    }
}

const fn span(row: &Range<u32>) -> Range<usize> {
    row.start as usize..row.end as usize
}

/// Turns terms whose sum is zero into the definition of one of their wires.
fn solve<F: Field>(terms: &mut [(u32, F)], defined: u32) {
    let index = terms.iter().position(|(wire, _)| *wire == defined);
    terms.swap(0, index.unwrap_or_default());
    let own = terms[0].1;
    // Most coefficients are 1 or −1, and so their own inverses. None is zero.
    let inverse = if own.square() == F::ONE { own } else { own.inverse().unwrap_or_default() };
    terms.iter_mut().for_each(|(_, factor)| *factor *= -inverse);
}

/// The rows of C whose constraints have no terms in A or in B. Each wire occurs once in a row, and
/// no coefficient is zero.
struct LinearRows<F> {
    terms: Vec<(u32, F)>,
    terms_max: usize,
    rows: Vec<Range<u32>>,
}

impl<F: Element> LinearRows<F> {
    fn read(source: &mut Source<'_>, watch: Watch<'_>) -> Result<Self, LoadError> {
        let constraints = source.header().constraints as usize;
        let terms_max = (TERMS_PER_CONSTRAINT * constraints).min(u32::MAX as usize);
        let mut linear = Self { terms: Vec::with_capacity(terms_max), terms_max, rows: Vec::new() };
        let mut current = 0;
        let mut has_terms = [false; 2];
        let mut of_c = Vec::new();
        // The row that Groth16 appends for the constant 1 ends the last constraint.
        source.encoded(
            |_| true,
            watch,
            |Entry { matrix, row, wire, value }| {
                if row != current {
                    linear.push(&mut of_c);
                    current = row;
                    has_terms = [false; 2];
                }
                if matrix < 2 {
                    has_terms[matrix] = true;
                } else if has_terms != [true; 2] && of_c.len() <= ROW_TERMS_MAX {
                    of_c.push((wire as u32, F::from_le(value).ok_or(LoadError::Coefficient)?));
                }
                Ok::<_, LoadError>(())
            },
        )?;
        Ok(linear)
    }

    /// Keeps a row unless it exceeds a limit, and empties `row`.
    fn push(&mut self, row: &mut Vec<(u32, F)>) {
        let start = self.terms.len();
        if row.len() <= ROW_TERMS_MAX && start + row.len() <= self.terms_max {
            row.sort_by_key(|(wire, _)| *wire);
            let sum = |terms: &[(u32, F)]| (terms[0].0, terms.iter().map(|term| term.1).sum::<F>());
            let sums = row.chunk_by(|a, b| a.0 == b.0).map(sum);
            self.terms.extend(sums.filter(|(_, factor)| !factor.is_zero()));
        }
        if self.terms.len() > start {
            self.rows.push(start as u32..self.terms.len() as u32);
        }
        row.clear();
    }
}

//! Searches for an order of one object's operations that respects time. This is Wing and Gong's
//! search with Lowe's cache of visited states (G. Lowe, Testing for linearizability, 2017).

use super::Operation;
use super::model::{State, after};
use std::collections::HashSet;
use std::time::Duration;

/// The most operations on one object. A set of them must fit into a `u128`.
const OPERATIONS_MAX: usize = 128;

/// Whether the operations have a valid order. Each answered operation takes effect between its
/// request and its answer. Each other one takes effect after its request, or never. The model must
/// allow every answer.
pub(super) fn is_linearizable(operations: &[&Operation]) -> bool {
    assert!(operations.len() <= OPERATIONS_MAX, "{} operations on one object", operations.len());
    let mut search = Search { operations, tried: HashSet::new() };
    search.from(0, &State::Absent)
}

struct Search<'a> {
    operations: &'a [&'a Operation],
    tried: HashSet<(u128, State)>,
}

impl Search<'_> {
    /// Whether the rest can follow after the operations in `done`, which left the object in
    /// `state`.
    fn from(&mut self, done: u128, state: &State) -> bool {
        let Some(horizon) = self.horizon(done) else { return true };
        if !self.tried.insert((done, state.clone())) {
            return false;
        }
        for (position, operation) in self.operations.iter().enumerate() {
            let mark = 1_u128 << position;
            // An operation that was sent after another's answer comes after that other one.
            if done & mark != 0 || operation.invoked > horizon {
                continue;
            }
            for next in after(state, operation.call, &operation.reply) {
                if self.from(done | mark, &next) {
                    return true;
                }
            }
        }
        false
    }

    /// The earliest answer among the remaining operations. `None` when all answered operations are
    /// done.
    fn horizon(&self, done: u128) -> Option<Duration> {
        let open =
            self.operations.iter().enumerate().filter(|(position, _)| done & (1 << position) == 0);
        open.filter_map(|(_, operation)| operation.returned).min()
    }
}

//! What the leader's checks cost. With `auto`, a circuit whose witnesses are slow moves to the
//! workers.
//!
//! The move costs all callers the check of their outputs, and inputs can make a generator slow. So
//! one caller's witnesses do not suffice. Either a second API key has slow ones too, or the
//! generator is also slow with values that the leader has chosen.

use super::CircuitService;
use super::plan::USE_WORKERS;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_base::finding::Finding;
use zkpnet_ledger::{KeyId, Policy};

/// A witness that takes more CPU time is slow.
pub(super) const SLOW: Duration = Duration::from_secs(1);
/// After so many witnesses of one kind, a caller's earlier ones no longer count.
const SCORE_MAX: i8 = 8;
/// A check that waits this long for a thread shows that the checks limit the throughput.
const LONG_WAIT: Duration = Duration::from_secs(2);
/// How long that is reported.
const REPORTED_FOR: Duration = Duration::from_secs(60);

/// The evidence about one version of a circuit.
#[derive(Debug, Default)]
pub(super) struct Costs {
    /// Each caller's slow witnesses, less its quick ones. Callers without an API key count as one.
    scores: BTreeMap<Option<KeyId>, i8>,
    /// Whether the leader's own values are slow. `Some(false)` while they are being tried.
    pub(super) is_probe_slow: Option<bool>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    Probe,
    Move,
}

impl Costs {
    pub(super) fn note(&mut self, caller: Option<KeyId>, is_slow: bool) -> Option<Next> {
        if self.scores.len() > Policy::KEYS_PER_TENANT_MAX {
            self.scores.pop_last();
        }
        let score = self.scores.entry(caller).or_default();
        *score = (*score + if is_slow { 1 } else { -1 }).clamp(-SCORE_MAX, SCORE_MAX);
        is_slow.then(|| self.next())?
    }

    pub(super) fn next(&mut self) -> Option<Next> {
        let slow = self.scores.values().filter(|score| **score > 0).count();
        if 2 * slow <= self.scores.len() {
            return None;
        }
        if slow > 1 || self.is_probe_slow == Some(true) {
            // If the owner undoes the move, the evidence begins anew.
            *self = Self::default();
            return Some(Next::Move);
        }
        self.is_probe_slow.replace(false).is_none().then_some(Next::Probe)
    }
}

/// When a check last waited too long. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Pressure(Arc<Mutex<Option<Instant>>>);

impl Pressure {
    pub(super) fn note_wait(&self, wait: Duration) {
        if wait >= LONG_WAIT {
            self.note();
        }
    }

    pub(super) fn note(&self) {
        *self.0.lock() = Some(Instant::now());
    }
}

impl CircuitService {
    /// Whether this node's checks have limited the throughput lately.
    pub fn finding(&self) -> Option<Finding> {
        self.pressure.0.lock().filter(|at| at.elapsed() < REPORTED_FOR)?;
        let detail = format!("the leader's checks of inputs limit the throughput: {USE_WORKERS}");
        Some(Finding::warning("checks_slow", detail))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_caller_moves_a_circuit_only_if_the_leaders_own_values_are_slow_too() {
        let mut costs = Costs::default();
        assert_eq!(costs.note(None, true), Some(Next::Probe));
        assert!((0..100).all(|_| costs.note(None, true).is_none()));
        costs.is_probe_slow = Some(true);
        assert_eq!(costs.next(), Some(Next::Move));
    }

    #[test]
    fn most_callers_must_usually_be_slow() {
        let mut costs = Costs::default();
        let key = |number| Some(KeyId(number));
        for quick in [1, 1, 2] {
            assert_eq!(costs.note(key(quick), false), None);
        }
        for slow in [3, 4, 1, 1] {
            assert_eq!(costs.note(key(slow), true), None);
        }
        assert_eq!(costs.note(key(1), true), Some(Next::Move));
    }
}

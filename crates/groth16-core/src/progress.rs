//! Lets another thread watch and cancel long work.
//!
//! The thread that generates the key updates a few counters, and any other thread may read them.
//! The counters are read one after the other, so the phase and the count may be one step apart.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};

use crate::LoadError;

/// A phase of key generation. The check of a key has only `Constraints`, `Points` and `Finished`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[expect(clippy::exhaustive_enums)]
pub enum KeygenPhase {
    /// The constraints of the circuit are collected.
    Constraints,
    /// The polynomials of the constraints are evaluated at the secret point.
    Polynomials,
    /// Tables of multiples of the generators are computed.
    Tables,
    /// The points of the key are computed. This phase takes most of the time. `done` and `total`
    /// count its points.
    Points,
    /// All points are computed.
    Finished,
}

impl KeygenPhase {
    const ALL: [KeygenPhase; 5] = [
        KeygenPhase::Constraints,
        KeygenPhase::Polynomials,
        KeygenPhase::Tables,
        KeygenPhase::Points,
        KeygenPhase::Finished,
    ];

    /// The name to display.
    pub const fn as_str(self) -> &'static str {
        match self {
            KeygenPhase::Constraints => "constraints",
            KeygenPhase::Polynomials => "polynomials",
            KeygenPhase::Tables => "tables",
            KeygenPhase::Points => "points",
            KeygenPhase::Finished => "finished",
        }
    }
}

impl fmt::Display for KeygenPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A snapshot of a [`KeygenProgress`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs)]
pub struct KeygenStatus {
    /// The current phase.
    pub phase: KeygenPhase,
    /// Number of points computed so far.
    pub done: u64,
    /// Number of points in the key. 0 until the size of the circuit is known.
    pub total: u64,
}

/// Counters for the generation or the check of one key. Share them by reference or in an `Arc`.
#[derive(Debug, Default)]
pub struct KeygenProgress {
    phase: AtomicU8,
    done: AtomicU64,
    total: AtomicU64,
}

impl KeygenProgress {
    /// Returns the current phase and counts.
    pub fn status(&self) -> KeygenStatus {
        let phase = usize::from(self.phase.load(Ordering::Relaxed));
        KeygenStatus {
            phase: KeygenPhase::ALL.get(phase).copied().unwrap_or(KeygenPhase::Finished),
            done: self.done.load(Ordering::Relaxed),
            total: self.total.load(Ordering::Relaxed),
        }
    }

    #[doc(hidden)]
    pub fn enter(&self, phase: KeygenPhase) {
        self.phase.store(phase as u8, Ordering::Relaxed);
    }

    #[doc(hidden)]
    pub fn expect(&self, points: usize) {
        self.total.store(points as u64, Ordering::Relaxed);
    }

    #[doc(hidden)]
    pub fn advance(&self, points: usize) {
        self.done.fetch_add(points as u64, Ordering::Relaxed);
    }
}

/// A cancellation flag, shared by all its clones. The prover checks it between phases, so the
/// current phase still runs to its end.
#[derive(Clone, Debug, Default)]
pub struct Stop(Arc<AtomicBool>);

impl Stop {
    /// Creates a flag that is not set.
    #[must_use]
    pub fn new() -> Stop {
        Stop::default()
    }

    /// Cancels all proofs that hold a clone of this flag. This cannot be undone.
    pub fn stop(&self) {
        // `Relaxed` is enough, because no other data is published with the flag.
        self.0.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`Stop::stop`] was called.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Lets another thread watch and cancel a check.
#[derive(Clone, Copy)]
#[expect(clippy::exhaustive_structs)]
pub struct Watch<'a> {
    pub progress: &'a KeygenProgress,
    pub stop: &'a Stop,
}

impl Watch<'_> {
    pub fn check(self) -> Result<(), LoadError> {
        if self.stop.is_stopped() { Err(LoadError::Stopped) } else { Ok(()) }
    }

    /// Counts points as done.
    pub fn advance(self, points: usize) -> Result<(), LoadError> {
        self.progress.advance(points);
        self.check()
    }
}

//! Whether the work on a lease advances, as the operating system sees it.
//!
//! Work advances while one of its threads computes or waits for a CPU. That holds in every phase of
//! a load or a proof, and for a download, whose bytes are hashed. A thread that waits for a disk or
//! a network that hangs does neither.
//!
//! Work starves while it waits for a CPU and gets less than a tenth of one. The leader then gives
//! the task to another worker, if there is one.
//!
//! The thread that handles a lease says which other threads it may be waiting for.

use parking_lot::Mutex;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use zkpnet_actors::coordinator::worker_registry::Idle;
use zkpnet_base::telemetry::liveness::{BusyThread, thread_number};

/// The part of a CPU below which work that waits for one starves.
const SHARE_MIN: f64 = 0.1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It waits for other work of this worker, or for the leader to take its result.
    Waiting,
    /// It fetches and loads files.
    Loading,
    /// It computes in memory.
    Proving,
    /// A program or another prover works on it.
    Unmeasured,
}

impl Phase {
    /// How the names of the threads begin that work for a lease in this phase.
    const fn helpers(self) -> &'static [&'static str] {
        match self {
            Self::Waiting => &["compile", "keys-", "proof-", "witness", "preload", "preparer"],
            Self::Loading => &["compile", "keys-"],
            Self::Proving => &["compile", "proof-", "witness"],
            Self::Unmeasured => &[],
        }
    }
}

/// The progress of one lease. Clones share it.
#[derive(Clone, Debug)]
pub struct Progress(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    phase: Phase,
    thread: Option<u32>,
    advanced: Instant,
    /// When it was last seen not to starve.
    fed: Instant,
}

impl State {
    /// Takes in a look at the threads. Returns whether the lease has a thread of its own at work.
    fn look(&mut self, busy: &BTreeMap<u32, BusyThread>, now: Instant) -> bool {
        // A waiting thread wakes up now and then, which is no progress.
        let works = matches!(self.phase, Phase::Loading | Phase::Proving);
        let own = self.thread.filter(|_| works);
        let helpers = self.phase.helpers();
        let mut is_runnable = false;
        let mut share = 0.0;
        for (number, thread) in busy {
            if own == Some(*number) || helpers.iter().any(|start| thread.name.starts_with(start)) {
                self.advanced = now;
                is_runnable |= thread.is_runnable;
                share += thread.share;
            }
        }
        if !is_runnable || share >= SHARE_MIN {
            self.fed = now;
        }
        works
    }
}

thread_local! {
    static CURRENT: RefCell<Option<Progress>> = const { RefCell::new(None) };
    static THREAD: Option<u32> = thread_number();
}

impl Default for Progress {
    fn default() -> Self {
        let now = Instant::now();
        let state = State { phase: Phase::Waiting, thread: None, advanced: now, fed: now };
        Self(Arc::new(Mutex::new(state)))
    }
}

/// Ends [`Progress::enter`] or [`during`] when it is dropped.
pub(super) struct Restore {
    phase: Option<Phase>,
    leaves_thread: bool,
}

impl Drop for Restore {
    fn drop(&mut self) {
        self.phase.map(set);
        if self.leaves_thread {
            CURRENT.take();
        }
    }
}

/// Sets the phase of this thread's lease, if it has one. Returns the phase before.
pub(super) fn set(phase: Phase) -> Option<Phase> {
    CURRENT.with_borrow(|current| {
        let mut state = current.as_ref()?.0.lock();
        state.advanced = Instant::now();
        Some(std::mem::replace(&mut state.phase, phase))
    })
}

/// Sets the phase for a while, unless the lease is unmeasured.
pub(super) fn during(phase: Phase) -> Restore {
    let current = CURRENT.with_borrow(|current| Some(current.as_ref()?.0.lock().phase));
    let before = current.filter(|current| *current != Phase::Unmeasured).and_then(|_| set(phase));
    Restore { phase: before, leaves_thread: false }
}

impl Progress {
    /// Makes this thread work for the lease.
    pub(super) fn enter(&self) -> Restore {
        self.0.lock().thread = THREAD.with(|thread| *thread);
        CURRENT.set(Some(self.clone()));
        set(Phase::Unmeasured);
        Restore { phase: Some(Phase::Waiting), leaves_thread: true }
    }

    /// The time since it was last seen to advance.
    pub(super) fn idle(&self) -> Duration {
        self.0.lock().advanced.elapsed()
    }

    /// Looks at all leases of a worker, and returns the idle times of the measured ones. `busy` has
    /// the threads that have run since the last call.
    pub(crate) fn idle_times<K: Ord>(
        leases: Vec<(K, Self)>,
        busy: &BTreeMap<u32, BusyThread>,
    ) -> BTreeMap<K, Idle> {
        let now = Instant::now();
        let mut latest = None;
        let mut is_any_unmeasured = false;
        for (_, progress) in &leases {
            let mut state = progress.0.lock();
            let works = state.look(busy, now);
            latest = latest.max(works.then_some(state.advanced));
            is_any_unmeasured |= state.phase == Phase::Unmeasured;
        }
        let idle = |(lease, progress): (K, Self)| {
            let mut state = progress.0.lock();
            match state.phase {
                Phase::Unmeasured => return None,
                Phase::Waiting if is_any_unmeasured => {
                    state.advanced = now;
                    return None;
                }
                Phase::Waiting => {
                    state.advanced =
                        latest.map_or(state.advanced, |latest| latest.max(state.advanced))
                }
                Phase::Loading | Phase::Proving => {}
            }
            let [still, starved] =
                [state.advanced, state.fed].map(|at| now.saturating_duration_since(at));
            Some((lease, Idle { still, starved }))
        };
        leases.into_iter().filter_map(idle).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Phase::{Loading, Proving, Unmeasured, Waiting};

    const SECOND: Duration = Duration::from_secs(1);

    /// The idle times of leases that were last seen a second ago. Lease `n` has the thread `n`.
    fn idle(phases: &[Phase], busy: &[(u32, &str, bool, f64)]) -> BTreeMap<u32, Idle> {
        let lease = |(thread, phase): (u32, &Phase)| {
            let advanced = Instant::now() - SECOND;
            let state = State { phase: *phase, thread: Some(thread), advanced, fed: advanced };
            (thread, Progress(Arc::new(Mutex::new(state))))
        };
        let busy = busy.iter().map(|&(thread, name, is_runnable, share)| {
            (thread, BusyThread { name: name.to_owned(), is_runnable, share })
        });
        Progress::idle_times((0..).zip(phases).map(lease).collect(), &busy.collect())
    }

    fn stand_still(phases: &[Phase], busy: &[(u32, &str)]) -> Vec<Option<bool>> {
        let busy: Vec<_> = busy.iter().map(|&(thread, name)| (thread, name, true, 1.0)).collect();
        let idle = idle(phases, &busy);
        (0..phases.len() as u32).map(|lease| Some(idle.get(&lease)?.still >= SECOND)).collect()
    }

    #[test]
    fn work_starves_if_it_waits_for_a_cpu_and_all_its_threads_get_little() {
        let starves = |busy: &[_]| {
            let idle = idle(&[Proving], busy)[&0];
            assert_eq!(idle.still, Duration::ZERO);
            idle.starved >= SECOND
        };
        assert!(starves(&[(8, "proof-2-0", true, 0.0), (7, "main", true, 1.0)]));
        assert!(starves(&[(8, "proof-2-0", true, 0.06)]));
        assert!(!starves(&[(8, "proof-2-0", true, 0.06), (9, "proof-2-1", true, 0.06)]));
        assert!(!starves(&[(0, "prover-0", false, 0.01)]), "it waits for something else");
    }

    #[test]
    fn a_load_that_hangs_is_seen_beside_a_proof_that_advances() {
        let found = stand_still(&[Loading, Proving, Waiting], &[(9, "proof-2-0")]);
        assert_eq!(found, [Some(true), Some(false), Some(false)]);
    }

    #[test]
    fn a_waiting_lease_advances_with_the_work_before_it() {
        assert_eq!(stand_still(&[Loading, Waiting], &[(0, "prover-0")]), [Some(false); 2]);
        assert_eq!(stand_still(&[Loading, Waiting], &[(1, "prover-1")]), [Some(true); 2]);
        assert_eq!(stand_still(&[Loading, Waiting], &[(9, "compile")]), [Some(false); 2]);
        assert_eq!(stand_still(&[Unmeasured, Waiting], &[]), [None; 2]);
    }

    #[test]
    fn a_program_stays_unmeasured_and_a_finished_lease_waits() {
        let progress = Progress::default();
        let phase = || progress.0.lock().phase;
        let entered = progress.enter();
        let proving = during(Proving);
        assert_eq!(phase(), Unmeasured);
        drop(proving);
        set(Loading);
        let proving = during(Proving);
        assert_eq!(phase(), Proving);
        drop(proving);
        assert_eq!(phase(), Loading);
        drop(entered);
        assert_eq!((phase(), set(Loading)), (Waiting, None));
    }
}

//! Figures about work, for callers that are no operators.
//!
//! Such a caller could time a proof by polling figures that change when it starts and ends. So they
//! are read in the background, at moments that the caller can neither choose nor predict.

use getrandom::SysRng;
use rand_core::{Rng, UnwrapErr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, watch};

/// A pause is between one and two times this long. A finished task stays in the autoscaler's metric
/// for a minute, so one sample has it.
const PAUSE_MS_MIN: u64 = 30_000;

/// The figures of a coordinator's `/health` that change when a proof starts or ends.
#[derive(Clone, Copy, Default)]
pub(crate) struct WorkFigures {
    pub(crate) commit_index: u64,
    pub(crate) applied_index: u64,
    pub(crate) leases_used: u64,
    pub(crate) leases_paused: u64,
    pub(crate) tasks_assigned: u64,
    pub(crate) assignments_failed: u64,
    pub(crate) archive_lag: u64,
}

/// The latest sample of a value. Clones share it.
#[derive(Clone)]
pub(crate) struct Sampled<T>(Arc<Mutex<Option<watch::Receiver<T>>>>);

impl<T> Default for Sampled<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone + 'static> Sampled<T> {
    /// The first call starts the loop that runs `take`, on this thread. A later call restarts the
    /// loop if it has panicked.
    pub(crate) async fn latest(&self, mut take: impl AsyncFnMut() -> T + 'static) -> T {
        let mut samples = self.0.lock().await;
        if let Some(running) = samples.as_ref().filter(|samples| samples.has_changed().is_ok()) {
            return running.borrow().clone();
        }
        let first = take().await;
        let (sender, receiver) = watch::channel(first.clone());
        *samples = Some(receiver);
        actix_rt::spawn(async move {
            while !sender.is_closed() {
                let pause = PAUSE_MS_MIN + UnwrapErr(SysRng).next_u64() % PAUSE_MS_MIN;
                tokio::time::sleep(Duration::from_millis(pause)).await;
                sender.send_replace(take().await);
            }
        });
        first
    }
}

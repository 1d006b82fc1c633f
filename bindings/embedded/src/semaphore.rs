//! Bounds the proofs that run at once, and with them the memory. Callers are served in order.

use std::sync::{Condvar, Mutex, PoisonError};

pub(crate) struct Semaphore {
    pub(crate) at_once: usize,
    counts: Mutex<Counts>,
    changed: Condvar,
}

#[derive(Default)]
struct Counts {
    arrived: usize,
    ended: usize,
}

pub(crate) struct Permit<'a>(&'a Semaphore);

impl Semaphore {
    pub(crate) fn new(at_once: usize) -> Self {
        Self { at_once, counts: Mutex::default(), changed: Condvar::new() }
    }

    pub(crate) fn acquire(&self) -> Permit<'_> {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        counts.arrived += 1;
        let ticket = counts.arrived;
        drop(self.changed.wait_while(counts, |counts| ticket > counts.ended + self.at_once));
        Permit(self)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        self.0.counts.lock().unwrap_or_else(PoisonError::into_inner).ended += 1;
        self.0.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    #[test]
    fn exactly_so_many_run_at_once() {
        let semaphore = Semaphore::new(3);
        let together = Barrier::new(3);
        let running = AtomicUsize::new(0);
        let most = AtomicUsize::new(0);
        std::thread::scope(|scope| {
            for _ in 0..60 {
                scope.spawn(|| {
                    let _permit = semaphore.acquire();
                    most.fetch_max(running.fetch_add(1, SeqCst) + 1, SeqCst);
                    together.wait();
                    running.fetch_sub(1, SeqCst);
                });
            }
        });
        assert_eq!(most.into_inner(), 3);
    }
}

//! The threads on which a proof runs once it is admitted.

use super::progress::{self, Phase};
use parking_lot::Mutex;
use rayon::{ThreadPool, ThreadPoolBuildError, ThreadPoolBuilder};
use std::time::Duration;
use zkpnet_actors::runtime::{QuotaOwner, on_own_threads};
use zkpnet_programs::cpu_time;
use zkpnet_proof::wipe_stack;
use zkpnet_witness::metered;

/// How many idle threads are kept, in pools of all sizes, for each thread that may prove. This is
/// enough to alternate between one proof on all threads and one proof on each thread.
const IDLE_THREADS_PER_THREAD: usize = 2;

/// Unused thread pools of any size. Keeping them costs less than starting threads for each proof.
pub(super) struct Threads {
    idle: Mutex<Vec<ThreadPool>>,
    idle_max: usize,
}

impl Threads {
    pub(super) fn new(threads: usize) -> Self {
        Self { idle: Mutex::default(), idle_max: IDLE_THREADS_PER_THREAD * threads.max(1) }
    }

    /// Runs `work` on so many threads, waits for it, and wipes their stacks. Their CPU time goes to
    /// the caller's account. If the work panics, this panics.
    pub(super) fn run<R: Send>(
        &self,
        threads: usize,
        work: impl FnOnce() -> R + Send,
    ) -> Result<R, ThreadPoolBuildError> {
        let pool = self.take(threads)?;
        let _proving = progress::during(Phase::Proving);
        let result = pool.install(work);
        let times = pool.broadcast(|_| {
            wipe_stack();
            cpu_time::take()
        });
        cpu_time::add(times.into_iter().sum());
        let mut idle = self.idle.lock();
        let kept: usize = idle.iter().map(ThreadPool::current_num_threads).sum();
        if kept + threads <= self.idle_max {
            idle.push(pool);
        }
        Ok(result)
    }

    fn take(&self, threads: usize) -> Result<ThreadPool, ThreadPoolBuildError> {
        let mut idle = self.idle.lock();
        if let Some(found) = idle.iter().position(|pool| pool.current_num_threads() == threads) {
            return Ok(idle.swap_remove(found));
        }
        drop(idle);
        let name = move |number| format!("proof-{threads}-{number}");
        ThreadPoolBuilder::new().num_threads(threads).thread_name(name).build()
    }
}

/// Runs work that may run or compile a witness generator. Those have threads of their own, whose
/// CPU time goes to this thread's account.
pub(super) fn with_generator<R>(work: impl FnOnce() -> R) -> R {
    cpu_time::with_helper_threads(|| metered(Duration::MAX, work))
}

/// Runs a load on threads that end with it, and waits for it. Their CPU time goes to the caller's
/// account. On the process's pool, it could not be told from that of other loads.
pub(super) fn run_load<R: Send>(
    work: impl FnOnce() -> R + Send,
) -> Result<R, ThreadPoolBuildError> {
    let measured = || (with_generator(work), rayon::broadcast(|_| cpu_time::take()));
    let threads = rayon::current_num_threads();
    let (result, times) = on_own_threads("keys-load", QuotaOwner::Node, threads, measured)?;
    cpu_time::add(times.into_iter().sum());
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::thread;

    const UNIT: Duration = Duration::from_millis(100);

    fn burn() {
        let used = || zkpnet_system::cpu_times()[0];
        let end = used() + UNIT;
        while used() < end {}
    }

    #[test]
    fn the_cpu_time_is_that_of_all_threads_of_the_work_and_of_no_others() {
        let threads = Threads::new(2);
        let units = |work: fn()| {
            cpu_time::take();
            threads.run(2, work).unwrap();
            cpu_time::take().div_duration_f64(UNIT).round()
        };
        assert_eq!(units(|| drop(rayon::broadcast(|_| burn()))), 2.0);
        assert_eq!(units(|| thread::spawn(burn).join().unwrap()), 0.0);
        let with_helper = || (thread::spawn(burn).join().unwrap(), UNIT);
        cpu_time::with_helper_threads(with_helper);
        assert_eq!(cpu_time::take().div_duration_f64(UNIT).round(), 1.0);
        run_load(|| rayon::join(burn, burn)).unwrap();
        assert_eq!(cpu_time::take().div_duration_f64(UNIT).round(), 2.0);
    }
}

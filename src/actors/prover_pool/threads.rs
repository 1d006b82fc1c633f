//! The threads on which a proof runs once it is admitted.

use rayon::{ThreadPool, ThreadPoolBuildError, ThreadPoolBuilder};
use std::sync::Mutex;
use zkpnet_base::common::lock;
use zkpnet_proof::wipe_stack;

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

    /// Runs `work` on so many threads, waits for it, and wipes their stacks. If the work panics,
    /// this panics.
    pub(super) fn run<R: Send>(
        &self,
        threads: usize,
        work: impl FnOnce() -> R + Send,
    ) -> Result<R, ThreadPoolBuildError> {
        let pool = self.take(threads)?;
        let result = pool.install(work);
        pool.broadcast(|_| wipe_stack());
        let mut idle = lock(&self.idle);
        let kept: usize = idle.iter().map(ThreadPool::current_num_threads).sum();
        if kept + threads <= self.idle_max {
            idle.push(pool);
        }
        Ok(result)
    }

    fn take(&self, threads: usize) -> Result<ThreadPool, ThreadPoolBuildError> {
        let mut idle = lock(&self.idle);
        if let Some(found) = idle.iter().position(|pool| pool.current_num_threads() == threads) {
            return Ok(idle.swap_remove(found));
        }
        drop(idle);
        let name = move |number| format!("proof-{threads}-{number}");
        ThreadPoolBuilder::new().num_threads(threads).thread_name(name).build()
    }
}

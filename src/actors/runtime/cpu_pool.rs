//! Threads for CPU-bound work (proving, verifying, hashing trees). They are separate from all async
//! runtimes, because a long computation must not delay a heartbeat. The queue is bounded, and a job
//! that panics fails alone.

use super::wiping::WIPE_INTERVAL;
use crate::proof::wipe_stack;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Instant;
use tokio::sync::oneshot;

type Job = Box<dyn FnOnce() + Send>;

/// A fixed number of threads with a bounded queue. Clones share them.
#[derive(Clone)]
pub struct CpuPool {
    jobs: mpsc::SyncSender<Job>,
    threads: usize,
    name: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JobError {
    /// The queue is full. The job was not accepted.
    #[error("the {0} queue is full")]
    QueueFull(&'static str),
    #[error("the {0} threads have ended")]
    Ended(&'static str),
    #[error("a {0} job panicked")]
    Panicked(&'static str),
}

impl CpuPool {
    /// Queues `work`, which must report its own result. If it panics, there is no report.
    pub fn queue(&self, work: impl FnOnce() + Send + 'static) -> Result<(), JobError> {
        self.jobs.try_send(Box::new(work)).map_err(|error| match error {
            mpsc::TrySendError::Full(_) => JobError::QueueFull(self.name),
            mpsc::TrySendError::Disconnected(_) => JobError::Ended(self.name),
        })
    }

    /// Starts `threads` threads. At most `queue` more jobs may wait.
    pub fn start(name: &'static str, threads: usize, queue: usize) -> std::io::Result<Self> {
        let (jobs, receiver) = mpsc::sync_channel::<Job>(queue);
        let receiver = Arc::new(Mutex::new(receiver));
        let threads = threads.max(1);
        for number in 0..threads {
            let receiver = Arc::clone(&receiver);
            std::thread::Builder::new()
                .name(format!("{name}-{number}"))
                .spawn(move || run(&receiver))?;
        }
        Ok(Self { jobs, threads, name })
    }

    /// How many jobs run at once.
    #[must_use]
    pub const fn threads(&self) -> usize {
        self.threads
    }

    /// Runs `work` on one of the threads and waits for its result. Dropping the future does not
    /// stop the work.
    pub async fn run<R: Send + 'static>(
        &self,
        work: impl FnOnce() -> R + Send + 'static,
    ) -> Result<R, JobError> {
        let (sender, receiver) = oneshot::channel();
        self.queue(move || {
            // A job works only on its own state, so that a panic leaves nothing half-changed.
            let result = catch_unwind(AssertUnwindSafe(work));
            let _ = sender.send(result.map_err(|_| ()));
        })?;
        match receiver.await {
            Ok(Ok(result)) => Ok(result),
            Ok(Err(())) => Err(JobError::Panicked(self.name)),
            Err(_) => Err(JobError::Ended(self.name)),
        }
    }
}

fn run(receiver: &Mutex<mpsc::Receiver<Job>>) {
    let mut wiped = Instant::now();
    while let Some(job) = next_job(receiver) {
        // The thread survives a job that panics. The caller learns of the panic because the job's
        // sender is dropped.
        drop(catch_unwind(AssertUnwindSafe(job)));
        // A busy thread may never wait in `next_job`.
        if wiped.elapsed() >= WIPE_INTERVAL {
            wipe_stack();
            wiped = Instant::now();
        }
    }
}

/// Waits for a job. The last one may have left a witness on the stack. The stack is wiped unless
/// the next job follows at once.
fn next_job(receiver: &Mutex<mpsc::Receiver<Job>>) -> Option<Job> {
    // The lock is held while waiting. The threads thus wait one after the other, but work in
    // parallel.
    let receiver = receiver.try_lock().or_else(|_| {
        wipe_stack();
        receiver.lock()
    });
    let receiver = receiver.unwrap_or_else(std::sync::PoisonError::into_inner);
    match receiver.recv_timeout(WIPE_INTERVAL) {
        Err(mpsc::RecvTimeoutError::Timeout) => {
            wipe_stack();
            receiver.recv().ok()
        }
        job => job.ok(),
    }
}

#[cfg(test)]
#[allow(clippy::panic, clippy::unwrap_used)]
mod tests {
    use super::*;

    #[actix_rt::test]
    async fn a_panicking_job_fails_alone() {
        let pool = CpuPool::start("test", 1, 4).unwrap();
        assert_eq!(
            pool.run(|| -> u32 { panic!("as planned") }).await,
            Err(JobError::Panicked("test"))
        );
        assert_eq!(pool.run(|| 7).await, Ok(7));
    }

    #[actix_rt::test]
    async fn a_full_queue_refuses_at_once() {
        let pool = CpuPool::start("test", 1, 1).unwrap();
        let (release, blocked) = mpsc::channel::<()>();
        let (started, has_started) = oneshot::channel();
        let first = actix_rt::spawn({
            let pool = pool.clone();
            async move {
                pool.run(move || {
                    let _ = started.send(());
                    blocked.recv().unwrap()
                })
                .await
            }
        });
        has_started.await.unwrap();
        let mut second = Box::pin(pool.run(|| ()));
        assert!(futures_util::poll!(second.as_mut()).is_pending());
        assert_eq!(pool.run(|| ()).await, Err(JobError::QueueFull("test")));
        release.send(()).unwrap();
        assert_eq!(first.await.unwrap(), Ok(()));
        assert_eq!(second.await, Ok(()));
    }
}

//! Threads for CPU-bound work (proving, verifying, hashing trees). They are separate from all async
//! runtimes, because a long computation must not delay a heartbeat. The queue is bounded, and a job
//! that panics fails alone.
//!
//! Every job belongs to a party, and the parties take turns (`queues`). A running job cannot be
//! interrupted. So a pool that tenants share has spare threads for parties without a running job.

use super::cores;
use super::queues::Queues;
use super::shares::{Bound, QuotaOwner};
use super::wiping::WIPE_INTERVAL;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use zkpnet_proof::wipe_stack;

/// The most spare threads of a pool. Each may need the memory of a job.
const SPARE_THREADS_MAX: usize = 2;

type Job = Box<dyn FnOnce() + Send>;

/// A limited number of threads with a bounded queue. Clones share them.
#[derive(Clone)]
pub struct CpuPool {
    handle: Arc<Handle>,
    threads: usize,
    /// The owner of the jobs that come through this clone.
    quota_owner: QuotaOwner,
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
        self.push(Box::new(work)).map(drop)
    }

    /// Starts `threads` threads. At most `queue` more jobs may wait.
    pub fn start(name: &'static str, threads: usize, queue: usize) -> std::io::Result<Self> {
        let queue = queue.max(1);
        let pool = Self::new(name, threads, 0, Bound { total: queue, for_one: queue });
        for _ in 0..pool.threads {
            pool.shared().spawn(&mut pool.shared().state.lock())?;
        }
        Ok(pool)
    }

    /// A pool that tenants share. A lone party gets `threads` threads, and `queue` of its jobs may
    /// wait. Threads start when they are needed.
    pub fn fair(name: &'static str, threads: usize, queue: usize) -> Self {
        let queue = queue.max(1);
        let spare = threads.clamp(1, SPARE_THREADS_MAX);
        Self::new(name, threads, spare, Bound { total: queue.saturating_mul(2), for_one: queue })
    }

    fn new(name: &'static str, threads: usize, spare: usize, bound: Bound) -> Self {
        let threads = threads.max(1);
        let queues = Queues::new(threads, bound);
        let state = Mutex::new(State { queues, started: 0, idle: 0, is_closed: false });
        let shared = Shared { name, threads_max: threads + spare, state, woken: Condvar::new() };
        Self { handle: Arc::new(Handle(Arc::new(shared))), threads, quota_owner: QuotaOwner::Node }
    }

    /// The same pool, for the jobs of this party. A tenant's job leaves the queue when its future
    /// is dropped, because its client has left.
    pub fn acting_for(&self, quota_owner: QuotaOwner) -> Self {
        Self { quota_owner, ..self.clone() }
    }

    pub(crate) const fn quota_owner(&self) -> QuotaOwner {
        self.quota_owner
    }

    /// How many jobs of one party run at once.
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
        self.enter(work)?.result().await
    }

    /// Like [`Self::run`], but refuses the job if it has not started within `wait`.
    pub async fn run_soon<R: Send + 'static>(
        &self,
        wait: Duration,
        work: impl FnOnce() -> R + Send + 'static,
    ) -> Result<R, JobError> {
        let mut queued = self.enter(work)?;
        match tokio::time::timeout(wait, queued.result()).await {
            Ok(result) => result,
            Err(_) if queued.withdraw() => Err(JobError::QueueFull(self.shared().name)),
            Err(_) => queued.result().await,
        }
    }

    fn enter<R: Send + 'static>(
        &self,
        work: impl FnOnce() -> R + Send + 'static,
    ) -> Result<Queued<'_, R>, JobError> {
        let (sender, receiver) = oneshot::channel();
        let number = self.push(Box::new(move || {
            // A job works only on its own state, so that a panic leaves nothing half-changed.
            let _ = sender.send(catch_unwind(AssertUnwindSafe(work)).ok());
        }))?;
        Ok(Queued { pool: self, number: Some(number), receiver })
    }

    fn push(&self, job: Job) -> Result<u64, JobError> {
        cores::note_job(self.quota_owner);
        let shared = self.shared();
        let mut state = shared.state.lock();
        if state.started == 0 {
            shared.spawn(&mut state).map_err(|_| JobError::Ended(shared.name))?;
        }
        let pushed = state.queues.push(self.quota_owner, job);
        shared.find_thread(state);
        pushed.map_err(|_| JobError::QueueFull(shared.name))
    }

    fn shared(&self) -> &Arc<Shared> {
        &self.handle.0
    }
}

impl std::fmt::Debug for CpuPool {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "CpuPool({})", self.shared().name)
    }
}

/// A job whose result is awaited.
struct Queued<'a, R> {
    pool: &'a CpuPool,
    /// `None` if the job is known to have left the queue.
    number: Option<u64>,
    /// Gets `None` after a panic.
    receiver: oneshot::Receiver<Option<R>>,
}

impl<R> Queued<'_, R> {
    async fn result(&mut self) -> Result<R, JobError> {
        let result = (&mut self.receiver).await;
        let name = self.pool.shared().name;
        self.number = None;
        result.map_err(|_| JobError::Ended(name))?.ok_or(JobError::Panicked(name))
    }

    /// Returns whether the job was still waiting.
    fn withdraw(&mut self) -> bool {
        let CpuPool { handle, quota_owner, .. } = self.pool;
        let withdraw = |number| handle.0.state.lock().queues.withdraw(*quota_owner, number);
        self.number.take().and_then(withdraw).is_some()
    }
}

impl<R> Drop for Queued<'_, R> {
    fn drop(&mut self) {
        if matches!(self.pool.quota_owner, QuotaOwner::Tenant(_)) {
            self.withdraw();
        }
    }
}

/// When this is dropped, the threads finish the waiting jobs and end.
struct Handle(Arc<Shared>);

impl Drop for Handle {
    fn drop(&mut self) {
        self.0.state.lock().is_closed = true;
        self.0.woken.notify_all();
    }
}

struct Shared {
    name: &'static str,
    threads_max: usize,
    state: Mutex<State>,
    woken: Condvar,
}

struct State {
    queues: Queues<Job>,
    started: usize,
    /// The threads without a job. Each looks for one before it waits.
    idle: usize,
    is_closed: bool,
}

impl Shared {
    fn spawn(self: &Arc<Self>, state: &mut State) -> std::io::Result<()> {
        let shared = Arc::clone(self);
        let name = format!("{}-{}", self.name, state.started);
        std::thread::Builder::new().name(name).spawn(move || shared.serve())?;
        state.started += 1;
        state.idle += 1;
        Ok(())
    }

    /// Wakes or starts a thread if a job may start. That thread does the same for the next job.
    fn find_thread(self: &Arc<Self>, mut state: MutexGuard<'_, State>) {
        if state.queues.next(cores::threads_for).is_none() {
            return;
        }
        if state.idle > 0 {
            drop(state);
            self.woken.notify_one();
        } else if state.started < self.threads_max {
            // If this fails, the job waits for one of the other threads.
            let _ = self.spawn(&mut state);
        }
    }

    fn serve(self: &Arc<Self>) {
        let mut wiped = Instant::now();
        let mut state = self.state.lock();
        while let Some((quota_owner, job)) = self.next_job(state) {
            let began = Instant::now();
            // The thread survives a job that panics. The caller learns of the panic because the
            // job's sender is dropped.
            drop(catch_unwind(AssertUnwindSafe(job)));
            let ended = Instant::now();
            // A busy thread may never wait in `next_job`.
            if ended - wiped >= WIPE_INTERVAL {
                wipe_stack();
                wiped = ended;
            }
            state = self.state.lock();
            state.queues.end(quota_owner, ended - began);
            state.idle += 1;
        }
        wipe_stack();
    }

    /// Waits for a job. The last one may have left a witness on the stack. The stack is wiped
    /// unless the next job follows at once.
    fn next_job<'a>(
        self: &'a Arc<Self>,
        mut state: MutexGuard<'a, State>,
    ) -> Option<(QuotaOwner, Job)> {
        let wipe_at = Instant::now() + WIPE_INTERVAL;
        let mut is_wiped = false;
        loop {
            if let Some(next) = state.queues.start(cores::threads_for) {
                state.idle -= 1;
                self.find_thread(state);
                return Some(next);
            }
            if state.is_closed {
                return None;
            }
            let rest = wipe_at.saturating_duration_since(Instant::now());
            if is_wiped {
                self.woken.wait(&mut state);
            } else if rest.is_zero() {
                MutexGuard::unlocked(&mut state, wipe_stack);
                is_wiped = true;
            } else {
                self.woken.wait_for(&mut state, rest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::poll;
    use std::sync::mpsc;
    use zkpnet_ledger::TenantId;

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
        assert!(poll!(second.as_mut()).is_pending());
        assert_eq!(pool.run(|| ()).await, Err(JobError::QueueFull("test")));
        release.send(()).unwrap();
        assert_eq!(first.await.unwrap(), Ok(()));
        assert_eq!(second.await, Ok(()));
    }

    /// Keeps a thread busy until the sender is dropped.
    async fn hold(pool: &CpuPool) -> mpsc::Sender<()> {
        let (release, blocked) = mpsc::channel();
        let (started, has_started) = oneshot::channel();
        pool.queue(move || _ = (started.send(()), blocked.recv())).unwrap();
        has_started.await.unwrap();
        release
    }

    fn of_two_tenants() -> [CpuPool; 2] {
        let pool = CpuPool::fair("test", 1, 2);
        [1, 2].map(|tenant| pool.acting_for(QuotaOwner::Tenant(TenantId(tenant))))
    }

    #[actix_rt::test]
    async fn a_tenant_with_long_jobs_and_a_full_queue_holds_up_no_other() {
        let [busy, quiet] = of_two_tenants();
        let _held = hold(&busy).await;
        assert_eq!(std::iter::from_fn(|| busy.queue(|| ()).ok()).count(), 2);
        for number in 0..100 {
            assert_eq!(quiet.run(move || number).await, Ok(number));
        }
        assert_eq!(quiet.acting_for(QuotaOwner::Node).run(|| 7).await, Ok(7));
        assert_eq!(busy.run(|| ()).await, Err(JobError::QueueFull("test")));
    }

    #[actix_rt::test]
    async fn a_job_leaves_the_queue_with_its_client_or_after_its_wait() {
        let [pool, _] = of_two_tenants();
        let held = hold(&pool).await;
        let (ran, has_run) = mpsc::channel();
        let job = || {
            let ran = ran.clone();
            move || ran.send(()).unwrap()
        };
        for _ in 0..10 {
            assert!(poll!(Box::pin(pool.run(job()))).is_pending());
        }
        assert_eq!(pool.run_soon(Duration::ZERO, job()).await, Err(JobError::QueueFull("test")));
        drop(held);
        pool.run(job()).await.unwrap();
        assert_eq!(has_run.try_iter().count(), 1);
    }

    #[actix_rt::test]
    async fn waiting_jobs_run_after_the_last_clone_is_dropped() {
        let pool = CpuPool::fair("test", 1, 1);
        let held = hold(&pool).await;
        let (ran, has_run) = oneshot::channel();
        pool.queue(move || _ = ran.send(())).unwrap();
        drop((pool, held));
        has_run.await.unwrap();
    }
}

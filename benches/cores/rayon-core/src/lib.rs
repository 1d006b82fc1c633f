//! Replaces `rayon-core`. All tasks run on one thread, one after the other. The crate records how
//! long each took, and which tasks could have run at the same time. From this, [`Steps::time_on`]
//! computes how long the same work takes on any number of cores.

mod schedule;

use std::cell::{Cell, RefCell};
use std::marker::PhantomData;

use rustix::time::{ClockId, clock_gettime};

pub use schedule::Steps;

thread_local! {
    /// What this thread has recorded since the current task began.
    static STEPS: RefCell<Steps> = const { RefCell::new(Steps::new()) };
    /// When the current run without tasks began, in processor time.
    static SINCE: Cell<u64> = const { Cell::new(0) };
    static THREADS: Cell<usize> = const { Cell::new(1) };
}

/// Runs `work` as if there were `threads` threads, and returns what it recorded.
pub fn record<R>(threads: usize, work: impl FnOnce() -> R) -> (R, Steps) {
    THREADS.set(threads);
    in_task(work)
}

/// Runs one task, and returns its steps. The time between tasks belongs to the task around them.
fn in_task<R>(task: impl FnOnce() -> R) -> (R, Steps) {
    end_run();
    let outer = STEPS.take();
    let result = task();
    end_run();
    (result, STEPS.replace(outer))
}

/// Adds the time since the last task to the current task's steps.
fn end_run() {
    // The witness generator runs on another thread, while this one waits.
    let time = clock_gettime(ClockId::ProcessCPUTime);
    let now = time.tv_sec as u64 * 1_000_000_000 + time.tv_nsec as u64;
    let run = now - SINCE.replace(now);
    STEPS.with_borrow_mut(|steps| steps.push_run(run));
}

fn push_tasks(tasks: Vec<Steps>) {
    STEPS.with_borrow_mut(|steps| steps.push_tasks(tasks));
}

pub struct FnContext(());

impl FnContext {
    /// Whether another thread took the task. Iterators would then split it further, so this is the
    /// cautious answer.
    pub fn migrated(&self) -> bool {
        false
    }
}

pub fn join<A, B, RA, RB>(a: A, b: B) -> (RA, RB)
where
    A: FnOnce() -> RA + Send,
    B: FnOnce() -> RB + Send,
    RA: Send,
    RB: Send,
{
    join_context(|_| a(), |_| b())
}

pub fn join_context<A, B, RA, RB>(a: A, b: B) -> (RA, RB)
where
    A: FnOnce(FnContext) -> RA + Send,
    B: FnOnce(FnContext) -> RB + Send,
    RA: Send,
    RB: Send,
{
    let (of_a, steps_of_a) = in_task(|| a(FnContext(())));
    let (of_b, steps_of_b) = in_task(|| b(FnContext(())));
    push_tasks(vec![steps_of_a, steps_of_b]);
    (of_a, of_b)
}

/// A scope counts as if all its tasks had been started at its beginning.
pub struct Scope<'scope>(PhantomData<fn(&'scope ())>);

thread_local! {
    static SPAWNED: RefCell<Vec<Steps>> = const { RefCell::new(Vec::new()) };
}

impl<'scope> Scope<'scope> {
    pub fn spawn<BODY>(&self, body: BODY)
    where
        BODY: FnOnce(&Scope<'scope>) + Send + 'scope,
    {
        let ((), steps) = in_task(|| body(self));
        SPAWNED.with_borrow_mut(|spawned| spawned.push(steps));
    }
}

pub fn scope<'scope, OP, R>(op: OP) -> R
where
    OP: FnOnce(&Scope<'scope>) -> R + Send,
    R: Send,
{
    in_place_scope(op)
}

pub fn in_place_scope<'scope, OP, R>(op: OP) -> R
where
    OP: FnOnce(&Scope<'scope>) -> R,
{
    let outer = SPAWNED.take();
    let (result, steps) = in_task(|| op(&Scope(PhantomData)));
    let mut tasks = SPAWNED.replace(outer);
    tasks.push(steps);
    push_tasks(tasks);
    result
}

pub fn spawn<F: FnOnce() + Send + 'static>(task: F) {
    task();
}

pub fn current_num_threads() -> usize {
    THREADS.get()
}

pub fn current_thread_index() -> Option<usize> {
    Some(0)
}

pub fn max_num_threads() -> usize {
    usize::MAX
}

pub struct BroadcastContext(());

pub fn broadcast<R>(task: impl Fn(BroadcastContext) -> R) -> Vec<R> {
    vec![task(BroadcastContext(()))]
}

/// Every pool is the one thread.
#[derive(Default)]
pub struct ThreadPool(());
pub type ThreadPoolBuilder = ThreadPool;

impl ThreadPool {
    pub fn new() -> Self {
        Self(())
    }

    pub fn num_threads(self, _: usize) -> Self {
        self
    }

    pub fn build(self) -> Result<Self, ThreadPoolBuildError> {
        Ok(self)
    }

    pub fn install<R>(&self, task: impl FnOnce() -> R) -> R {
        task()
    }
}

/// `rayon` exports more names, which the prover does not use. Nothing can create these types, and
/// so nothing can call the functions.
mod unused {
    macro_rules! unused {
        (types: $($type:ident)*; functions: $($function:ident)*) => {
            $(#[derive(Debug)] pub enum $type {})*
            $(pub fn $function(never: std::convert::Infallible) { match never {} })*
        };
    }
    unused! {
        types: ScopeFifo ThreadBuilder ThreadPoolBuildError Yield;
        functions: in_place_scope_fifo scope_fifo spawn_broadcast spawn_fifo yield_local yield_now
    }
}
pub use unused::*;

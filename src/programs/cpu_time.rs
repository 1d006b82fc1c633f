//! The CPU time of a task, which is spread over threads and programs.
//!
//! Each thread has an account. It holds the thread's own time, and that of the threads and programs
//! that the thread has waited for.

use std::cell::Cell;
use std::time::{Duration, Instant};
use zkpnet_system::cpu_times;

thread_local! {
    /// The thread's own time when its account was last emptied.
    static TAKEN: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    static ADDED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Empties this thread's account.
pub fn take() -> Duration {
    let [own, _] = cpu_times();
    own.saturating_sub(TAKEN.replace(own)) + ADDED.take()
}

/// Adds time that was spent for this thread to its account.
pub fn add(time: Duration) {
    ADDED.set(ADDED.get() + time);
}

/// Runs work that may start a thread and wait for its end. That thread's clock is out of reach, so
/// an upper bound is added: it has used no more than the elapsed time, nor than the whole process.
/// The bound is close unless the machine is overloaded while this process does other work.
pub fn with_helper_thread<T>(work: impl FnOnce() -> T) -> T {
    let (began, [own_before, all_before]) = (Instant::now(), cpu_times());
    let result = work();
    let [own, all] = cpu_times();
    let both = all.saturating_sub(all_before).min(began.elapsed());
    add(both.saturating_sub(own.saturating_sub(own_before)));
    result
}

//! The CPU time of a task, which is spread over threads and programs.
//!
//! Each thread has an account. It holds the thread's own time, and that of the threads and programs
//! that the thread has waited for.

use std::cell::Cell;
use std::time::Duration;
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

/// The balance of this thread's account.
pub fn balance() -> Duration {
    let [own, _] = cpu_times();
    own.saturating_sub(TAKEN.get()) + ADDED.get()
}

/// Runs work that measures the CPU time of this thread together with that of the threads that it
/// starts. The latter goes to this thread's account.
pub fn with_helper_threads<T>(work: impl FnOnce() -> (T, Duration)) -> T {
    let [own_before, _] = cpu_times();
    let (result, together) = work();
    let [own, _] = cpu_times();
    add(together.saturating_sub(own.saturating_sub(own_before)));
    result
}

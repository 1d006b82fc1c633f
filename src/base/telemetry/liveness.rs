//! Liveness probes for the threads that serve requests. Each runs a task that responds when it is
//! asked. Raft's watchdog asks, and decides whether the node hangs. A worker looks at all its
//! threads instead, to tell whether its proofs advance.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// What a part of a node has done since the last look at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// It has made progress, or has nothing to do.
    Alive,
    /// It has not responded, but it computes or waits for a CPU. Overload looks like this, and so
    /// does an endless loop.
    Busy,
    /// It has made no progress, and waits for something else.
    Blocked,
}

#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// Distinguishes the parts that have the same name.
    pub number: u64,
    pub part: &'static str,
    pub liveness: Liveness,
}

/// The probes of some threads. Clones share them. A probe ends with its task.
#[derive(Clone, Debug, Default)]
pub struct LivenessProbes(Arc<Mutex<Vec<Weak<LivenessProbe>>>>);

#[derive(Debug)]
struct LivenessProbe {
    number: u64,
    part: &'static str,
    runs_on: RunsOn,
    asked: Notify,
    has_responded: AtomicBool,
    /// The thread's CPU time when it was last read.
    cpu_ticks: AtomicU64,
}

#[derive(Debug)]
enum RunsOn {
    /// One thread, with its `stat` file in `/proc` if the system has that.
    Thread(Option<PathBuf>),
    /// Any thread of a runtime.
    Runtime,
}

impl LivenessProbes {
    /// The probes of all threads in this process that have one.
    pub fn global() -> Self {
        static ALL: LazyLock<LivenessProbes> = LazyLock::new(LivenessProbes::default);
        ALL.clone()
    }

    /// Responds for the thread of a single-threaded runtime.
    pub async fn respond_for_thread(self, part: &'static str) {
        let thread = fs::read_link("/proc/thread-self").ok();
        let stat = thread.map(|thread| Path::new("/proc").join(thread).join("stat"));
        self.respond(part, RunsOn::Thread(stat)).await;
    }

    /// Responds for a runtime with several threads.
    pub async fn respond_for_runtime(self, part: &'static str) {
        self.respond(part, RunsOn::Runtime).await;
    }

    async fn respond(self, part: &'static str, runs_on: RunsOn) {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let probe = Arc::new(LivenessProbe {
            number: NEXT.fetch_add(1, Ordering::Relaxed),
            part,
            runs_on,
            asked: Notify::new(),
            has_responded: AtomicBool::new(true),
            cpu_ticks: AtomicU64::new(0),
        });
        {
            let mut probes = self.0.lock();
            probes.retain(|probe| probe.strong_count() > 0);
            probes.push(Arc::downgrade(&probe));
        }
        loop {
            probe.asked.notified().await;
            // A timer shows that the runtime also serves its timers and sockets.
            tokio::time::sleep(Duration::from_millis(1)).await;
            probe.has_responded.store(true, Ordering::Relaxed);
        }
    }

    /// Reads the responses to the previous call, and asks again. It waits for no thread.
    pub fn read(&self) -> Vec<Reading> {
        let probes: Vec<_> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        let read = |probe: Arc<LivenessProbe>| {
            let has_responded = probe.has_responded.swap(false, Ordering::Relaxed);
            probe.asked.notify_one();
            let liveness = if has_responded { Liveness::Alive } else { probe.busy_or_blocked() };
            Reading { number: probe.number, part: probe.part, liveness }
        };
        probes.into_iter().map(read).collect()
    }
}

impl LivenessProbe {
    /// An actor whose mailbox never gets empty lets no other task run on its thread. So only the
    /// operating system can tell overload from a blocked thread. If it does not, this assumes
    /// overload.
    fn busy_or_blocked(&self) -> Liveness {
        let RunsOn::Thread(stat) = &self.runs_on else { return Liveness::Blocked };
        let stat = stat.as_ref().and_then(|stat| fs::read_to_string(stat).ok());
        let Some((is_runnable, ticks)) = stat.as_deref().and_then(activity) else {
            return Liveness::Busy;
        };
        let has_run = self.cpu_ticks.swap(ticks, Ordering::Relaxed) != ticks;
        if is_runnable || has_run { Liveness::Busy } else { Liveness::Blocked }
    }
}

/// The system's number for this thread, if it has `/proc`.
#[must_use]
pub fn thread_number() -> Option<u32> {
    fs::read_link("/proc/thread-self").ok()?.file_name()?.to_str()?.parse().ok()
}

/// The unit of the CPU times in `/proc`, on every architecture that Rust supports.
const TICK: Duration = Duration::from_millis(10);

/// The CPU time of each thread of this process at the last look, and when that was.
#[derive(Debug, Default)]
pub struct ThreadTimes(BTreeMap<u32, u64>, Option<Instant>);

/// A thread that has run since the last look, or waits for a CPU.
#[derive(Clone, Debug)]
pub struct BusyThread {
    pub name: String,
    /// Whether it runs or waits for a CPU now.
    pub is_runnable: bool,
    /// The part of a CPU that it has had since the last look.
    pub share: f64,
}

impl ThreadTimes {
    /// The threads that have run since the last call or wait for a CPU, by number. `None` if the
    /// system does not tell. Blocks.
    pub fn busy_threads(&mut self) -> Option<BTreeMap<u32, BusyThread>> {
        let read = |thread: fs::DirEntry| {
            let number: u32 = thread.file_name().to_str()?.parse().ok()?;
            Some((number, fs::read_to_string(thread.path().join("stat")).ok()?))
        };
        let threads = fs::read_dir("/proc/self/task").ok()?.flatten().filter_map(read);
        let before = std::mem::take(&mut self.0);
        let passed = self.1.replace(Instant::now()).map_or(TICK, |last| last.elapsed().max(TICK));
        let mut busy = BTreeMap::new();
        for (number, stat) in threads {
            let Some((is_runnable, ticks)) = activity(&stat) else { continue };
            self.0.insert(number, ticks);
            let used = ticks.abs_diff(before.get(&number).copied().unwrap_or(0));
            if is_runnable || used > 0 {
                let name = stat.split_once('(').and_then(|(_, rest)| rest.rsplit_once(')'));
                let name = name.unwrap_or_default().0.to_owned();
                let share = used as f64 * TICK.div_duration_f64(passed);
                busy.insert(number, BusyThread { name, is_runnable, share });
            }
        }
        // This thread runs, so a system that shows none cannot be trusted.
        Some(busy).filter(|busy| !busy.is_empty())
    }
}

/// Whether a thread runs or waits for a CPU, and its CPU time. See proc(5) for the fields.
fn activity(stat: &str) -> Option<(bool, u64)> {
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    let is_runnable = fields.next()? == "R";
    let ticks: Option<u64> = fields.skip(10).take(2).map(|ticks| ticks.parse::<u64>().ok()).sum();
    Some((is_runnable, ticks?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_and_the_cpu_time_of_a_thread_are_read() {
        let stat = "7 (a) b) R 1 7 7 0 -1 4194304 100 0 0 0 250 50 3 4 20 0 9 0 1000";
        assert_eq!(activity(stat), Some((true, 300)));
        assert_eq!(activity(&stat.replace('R', "D")), Some((false, 300)));
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    fn a_thread_that_computes_differs_from_one_that_is_blocked() {
        let probes = LivenessProbes::default();
        let is_computing = Arc::new(AtomicBool::new(true));
        let (release, released) = std::sync::mpsc::channel::<()>();
        let responding = probes.clone();
        let computes = is_computing.clone();
        let work = async move {
            while computes.load(Ordering::Relaxed) {
                std::hint::spin_loop();
            }
            released.recv().unwrap();
        };
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.unwrap().block_on(async {
                tokio::select! {
                    biased;
                    () = responding.respond_for_thread("test") => {}
                    () = work => {}
                }
            });
        });
        let liveness = || {
            std::thread::sleep(Duration::from_millis(10));
            probes.read().first().map(|reading| reading.liveness)
        };
        assert!((0..6000).any(|_| liveness() == Some(Liveness::Busy)));
        assert!((0..10).all(|_| liveness() == Some(Liveness::Busy)));
        is_computing.store(false, Ordering::Relaxed);
        assert!((0..6000).any(|_| liveness() == Some(Liveness::Blocked)));
        release.send(()).unwrap();
        thread.join().unwrap();
        assert_eq!(liveness(), None);
    }
}

//! The processes below the supervisor: their memory, their CPU time, and their end.

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, wait};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

/// How long killed processes get to disappear before the next look.
const KILL_PAUSE: Duration = Duration::from_millis(5);
/// The lines of `/proc/PID/status` with memory that the system cannot drop. A mapped key is not
/// among it.
const HELD: [&str; 3] = ["RssAnon:", "RssShmem:", "VmSwap:"];
/// Fields of `/proc/PID/stat`, as proc(5) numbers them.
const PARENT: usize = 4;
const CHILDREN_USER_TICKS: usize = 16;
const CHILDREN_SYSTEM_TICKS: usize = 17;

fn stat<T: FromStr>(process: &Path, field: usize) -> Option<T> {
    let about = fs::read(process.join("stat")).ok()?;
    // The second field is the name. It is in parentheses, and may contain anything.
    let rest = str::from_utf8(about.rsplit(|byte| *byte == b')').next()?).ok()?;
    rest.split_whitespace().nth(field - 3)?.parse().ok()
}

/// The CPU time of all reaped processes below this one.
pub(super) fn cpu_time() -> Option<Duration> {
    let ticks = |field| stat::<u64>(Path::new("/proc/self"), field);
    let ticks = ticks(CHILDREN_USER_TICKS)? + ticks(CHILDREN_SYSTEM_TICKS)?;
    (ticks * 1_000).checked_div(rustix::param::clock_ticks_per_second()).map(Duration::from_millis)
}

/// The children of each process. Not every kernel has `/proc/PID/task/TID/children`.
fn children() -> BTreeMap<i32, Vec<i32>> {
    let with_parent = |entry: fs::DirEntry| {
        let pid: i32 = entry.file_name().to_str()?.parse().ok()?;
        Some((pid, stat(&entry.path(), PARENT)?))
    };
    let mut children: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    let all = fs::read_dir("/proc").into_iter().flatten().flatten();
    for (pid, parent) in all.filter_map(with_parent) {
        children.entry(parent).or_default().push(pid);
    }
    children
}

/// The memory of all processes below this one.
pub(super) fn memory_bytes() -> u64 {
    let mut children = children();
    let mut left = children.remove(&getpid().as_raw_pid()).unwrap_or_default();
    let mut kibibytes = 0;
    while let Some(pid) = left.pop() {
        left.extend(children.remove(&pid).unwrap_or_default());
        let status = fs::read(format!("/proc/{pid}/status")).unwrap_or_default();
        let held = |line: &str| {
            let mut words = line.split_whitespace();
            words.next().filter(|name| HELD.contains(name))?;
            words.next()?.parse::<u64>().ok()
        };
        kibibytes += String::from_utf8_lossy(&status).lines().filter_map(held).sum::<u64>();
    }
    kibibytes << 10
}

/// Kills and reaps all processes below this one. Only children are signalled, because their numbers
/// stay theirs until they are reaped. Their own children then become those of this process.
pub(super) fn end_all() {
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some(_)) => continue,
            Ok(None) => {}
            // No child is left.
            Err(_) => return,
        }
        let own = children().remove(&getpid().as_raw_pid()).unwrap_or_default();
        for child in own.into_iter().filter_map(Pid::from_raw) {
            let _ = kill_process(child, Signal::KILL);
        }
        std::thread::sleep(KILL_PAUSE);
    }
}

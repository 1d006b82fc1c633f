//! The processes below the supervisor: their memory, and their end.

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, wait};
use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

/// How long killed processes get to disappear before the next look.
const KILL_PAUSE: Duration = Duration::from_millis(5);
/// The lines of `/proc/PID/status` with memory that the system cannot drop. A mapped key is not
/// among it.
const HELD: [&str; 3] = ["RssAnon:", "RssShmem:", "VmSwap:"];

/// The children of each process. Not every kernel has `/proc/PID/task/TID/children`.
fn children() -> BTreeMap<i32, Vec<i32>> {
    let with_parent = |entry: fs::DirEntry| {
        let pid: i32 = entry.file_name().to_str()?.parse().ok()?;
        let about = fs::read(entry.path().join("stat")).ok()?;
        // The name is in parentheses, and may contain anything. State and parent follow it.
        let rest = str::from_utf8(about.rsplit(|byte| *byte == b')').next()?).ok()?;
        Some((pid, rest.split_whitespace().nth(1)?.parse().ok()?))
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
    let (mut left, mut kibibytes) =
        (children.remove(&getpid().as_raw_pid()).unwrap_or_default(), 0);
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

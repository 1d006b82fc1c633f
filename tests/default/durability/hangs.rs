//! A leader that hangs gives up its leadership, and one that is only overloaded does not.

use crate::durability::support::lab::{
    Host, JoinMode, Lab, proved, submit, submit_to_leader, submit_until_taken,
};
use crate::durability::support::{DevNode, Process, metric, poll_every, poll_for, poll_until};
use serde_json::json;
use std::fs;
#[cfg(target_os = "linux")]
use std::ptr::null_mut;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

const HANGS: &str = "this node hangs";

/// One thread of a child process, stopped as by a debugger until this is dropped. To the rest of
/// its process it looks like a thread in a system call that does not return.
struct Frozen(i32);

impl Frozen {
    /// Waits until the thread sleeps, so that it holds no lock.
    fn thread(process: &Process, is_its_name: fn(&str) -> bool) -> Self {
        let thread = poll_until("the thread to sleep", || {
            fs::read_dir(format!("/proc/{}/task", process.id())).unwrap().find_map(|entry| {
                let stat = fs::read_to_string(entry.ok()?.path().join("stat")).ok()?;
                let (id, rest) = stat.split_once(" (")?;
                let (name, state) = rest.rsplit_once(") ")?;
                (is_its_name(name) && state.starts_with('S')).then(|| id.parse().unwrap())
            })
        });
        let frozen = Self(thread);
        assert!(frozen.stop(), "cannot stop the thread: {}", std::io::Error::last_os_error());
        frozen
    }

    #[cfg(target_os = "linux")]
    #[allow(unsafe_code)]
    fn stop(&self) -> bool {
        let thread = self.0;
        let none = null_mut::<libc::c_void>();
        // SAFETY: these calls get no pointer to memory.
        unsafe {
            libc::ptrace(libc::PTRACE_SEIZE, thread, none, none) == 0
                && libc::ptrace(libc::PTRACE_INTERRUPT, thread, none, none) == 0
                && libc::waitpid(thread, null_mut(), libc::__WALL) == thread
        }
    }

    #[cfg(not(target_os = "linux"))]
    fn stop(&self) -> bool {
        panic!("only Linux can stop the thread {}", self.0)
    }
}

#[allow(unsafe_code)]
impl Drop for Frozen {
    fn drop(&mut self) {
        // SAFETY: these calls get no pointer to memory.
        #[cfg(target_os = "linux")]
        unsafe {
            let none = null_mut::<libc::c_void>();
            // If the process has ended, its parent cannot wait for it until the thread is reaped.
            if libc::ptrace(libc::PTRACE_DETACH, self.0, none, none) != 0 {
                libc::waitpid(self.0, null_mut(), libc::__WALL);
            }
        }
    }
}

/// Three coordinators, the leader first. Their election timeouts are long enough for a loaded
/// machine.
fn cluster(lab: &Lab) -> Vec<(Host, Process)> {
    let settings = [
        ("ZKPNET_RAFT__ELECTION_TIMEOUT_MIN", "2s"),
        ("ZKPNET_RAFT__ELECTION_TIMEOUT_MAX", "4s"),
        ("ZKPNET_HTTP__WORKERS", "1"),
        ("ZKPNET_TASKS__QUEUED_TASKS_MAX", "20"),
    ];
    let settings = settings.map(|(name, value)| (name, value.to_owned()));
    let hosts = lab.hosts(3, "c");
    let start = |host: &Host| {
        (host.clone(), lab.coordinator_with(host, &JoinMode::Founds(&hosts), &settings))
    };
    let mut members: Vec<_> = hosts.iter().map(start).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    submit_to_leader(&hosts, 1);
    // A follower that is frozen before it has the membership can tell no member of its hang.
    hosts.iter().for_each(|host| lab.has_three_voters(host));
    let leader = poll_until("a leader", || hosts.iter().position(is_leader));
    members.swap(0, leader);
    members
}

fn value(host: &Host, series: &str) -> u64 {
    metric(&host.client().get("/metrics").unwrap().text, series)
}

fn is_leader(host: &Host) -> bool {
    value(host, "zkpnet_raft_is_leader ") == 1
}

/// Whether `asked` says that `member` hangs.
fn hangs(asked: &Host, member: &Host) -> bool {
    value(asked, &format!("zkpnet_raft_member_hangs{{member=\"{}\"}}", member.name)) == 1
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: ptrace")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn a_leader_whose_http_hangs_hands_over_to_the_voter_whose_disk_does_not() {
    let lab = Lab::new();
    let members = cluster(&lab);
    let [(old, leader), (stuck, follower), (healthy, _)] = &members[..] else { panic!("three") };
    let disk = Frozen::thread(follower, |name| name.starts_with("raft-") && name.ends_with("-log"));
    submit_until_taken(&old.client(), 2);
    let http = Frozen::thread(leader, |name| name.starts_with("actix-server wo"));

    poll_for(Duration::from_secs(90), "another leader", || {
        std::thread::sleep(Duration::from_millis(200));
        is_leader(healthy).then_some(())
    });
    submit_until_taken(&healthy.client(), 3);
    poll_until("both hangs to be known", || {
        (hangs(healthy, old) && hangs(healthy, stuck)).then_some(())
    });
    assert!(!hangs(healthy, healthy));
    for (process, part) in [(leader, "HTTP worker"), (follower, "disk of the Raft log")] {
        let is_wanted = |line: &str| line.contains(HANGS) && line.contains(part);
        poll_until("the part in the log", || process.said().lines().any(is_wanted).then_some(()));
    }

    drop((disk, http));
    poll_until("the recovery", || (!hangs(old, old) && !hangs(stuck, stuck)).then_some(()));
    assert!(is_leader(healthy));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: ptrace")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn explain_names_a_leader_that_hangs() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "c");
    let settings = [("ZKPNET_TASKS__LEASE_DURATION", "10m".to_owned())];
    let leader = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    let capacity = [("ZKPNET_WORKER__CAPACITY", "1".to_owned())];
    let (worker, _) = lab.worker_with("w", &hosts, &capacity);
    let client = hosts[0].client();
    proved(&client, &submit_until_taken(&client, 1));
    // The worker keeps its only slot, so the last task waits.
    worker.signal("STOP");
    submit_until_taken(&client, 2);
    let explain = format!("/api/v1/tasks/{}/explain", submit_until_taken(&client, 3));
    let until_it_waits_for = |reason: &str| {
        poll_every(Duration::from_millis(200), reason, || {
            (client.get(&explain).ok()?.json()["waiting_for"]["reason"] == reason).then_some(())
        });
    };
    until_it_waits_for("free_worker");

    std::thread::scope(|scope| {
        let disk =
            Frozen::thread(&leader, |name| name.starts_with("raft-") && name.ends_with("-log"));
        scope.spawn(|| submit(&hosts[0].client(), 4));
        until_it_waits_for("leader");
        drop(disk);
    });
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: SIGSTOP")]
#[cfg_attr(unix, ignore = "is slow")]
fn overload_causes_no_election_and_a_stopped_process_finds_no_hang_afterwards() {
    // Both last longer than the ten seconds after which a part hangs.
    let stop = Duration::from_secs(11);
    let overload = Duration::from_secs(13);
    let lab = Lab::new();
    let folder = tempfile::tempdir().unwrap();
    let stopped = DevNode::start(folder.path(), &[]);
    let members = cluster(&lab);
    let leader = &members[0].0;
    let term = value(leader, "zkpnet_raft_term ");

    let began = Instant::now();
    let refused = AtomicU64::new(0);
    let number = AtomicU64::new(100);
    let flood = || {
        let client = leader.client();
        while began.elapsed() < overload {
            // The leader hashes each tree.
            let first = number.fetch_add(16, Ordering::Relaxed);
            let leaves: Vec<_> = (first..first + 16).map(|leaf| format!("0x{leaf:x}")).collect();
            let tree = json!({"leaves": leaves, "leaf_index": 0});
            if client
                .post("/api/v1/tasks/merkle", &[], &tree)
                .is_ok_and(|response| response.status == 429)
            {
                refused.fetch_add(1, Ordering::Relaxed);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..16 {
            scope.spawn(flood);
        }
        stopped.signal("STOP");
        std::thread::sleep(stop);
        stopped.signal("CONT");
    });

    assert!(refused.load(Ordering::Relaxed) > 0, "the leader was not overloaded");
    poll_every(Duration::from_millis(100), "the stopped process to answer", || {
        stopped.client.get("/livez").ok()
    });
    assert!(!stopped.said().contains(HANGS), "{}", stopped.said());
    for (host, process) in &members {
        assert!(!process.said().contains(HANGS), "{} found a hang", host.name);
        assert_eq!(value(host, "zkpnet_raft_term "), term);
    }
}

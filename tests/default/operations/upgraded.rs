//! Stops and starts one coordinator after the other while tasks are submitted, as in an upgrade.
//!
//! Version 0.1.0 created the cluster. The first member uses that version's folder
//! (`tests/fixtures/formats-0.1.0/`), and the others got their state from it.

use crate::operations::old_files::{expected, fixture, tar};
use crate::operations::support::lab::{Host, JoinMode, Lab, inspected, proved};
use crate::operations::support::{Client, LIMIT, Process, poll_until};
use serde_json::json;
use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// No client may wait longer for an acknowledgement, whatever is stopped. The test prints the
/// longest wait.
const LONGEST: Duration = Duration::from_secs(10);

/// The port of the fixture's member, which is stored in its files.
const RAFT_PORT: u16 = 7000;

/// An acknowledged submission: its number, its task, and the times of the first request and of the
/// answer.
struct Taken {
    number: u64,
    task: String,
    asked: Instant,
    answered: Instant,
}

/// Submits a tree of five levels, because the fixture lacks the key of its own circuit.
fn submit(client: &Client, number: u64) -> Option<String> {
    let mut leaves: Vec<String> = (0..32).map(|leaf| format!("0x{leaf:x}")).collect();
    leaves[7] = format!("0x{:x}", number + 1_000);
    let body = json!({"leaves": leaves, "leaf_index": 7, "max_attempts": 5});
    client.submit(&format!("upgrade-{number}"), &body)
}

/// A client that repeats each submission to all coordinators until one of them acknowledges it.
struct Submitter {
    stop: Arc<AtomicBool>,
    taken: Arc<Mutex<Vec<Taken>>>,
    thread: std::thread::JoinHandle<()>,
}

impl Submitter {
    fn start(clients: Vec<Client>) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let taken = Arc::new(Mutex::new(Vec::new()));
        let stopped = Arc::clone(&stop);
        let takes = Arc::clone(&taken);
        let thread = std::thread::spawn(move || {
            let began = Instant::now();
            for number in 0.. {
                let asked = Instant::now();
                let task = loop {
                    if stopped.load(Ordering::SeqCst) || began.elapsed() > LIMIT {
                        return;
                    }
                    match clients.iter().find_map(|client| submit(client, number)) {
                        Some(task) => break task,
                        None => std::thread::sleep(Duration::from_millis(10)),
                    }
                };
                let answered = Instant::now();
                takes.lock().unwrap().push(Taken { number, task, asked, answered });
                // Slow enough for one worker to mostly keep up.
                std::thread::sleep(Duration::from_millis(50));
            }
        });
        Self { stop, taken, thread }
    }

    fn count(&self) -> usize {
        self.taken.lock().unwrap().len()
    }

    /// Waits until more submissions are acknowledged.
    fn goes_on(&self) {
        let before = self.count();
        poll_until("more submissions", || (self.count() > before + 5).then_some(()));
    }

    fn stop(self) -> Vec<Taken> {
        self.stop.store(true, Ordering::SeqCst);
        self.thread.join().unwrap();
        std::mem::take(&mut self.taken.lock().unwrap())
    }
}

/// Waits for a cluster of three voters that all answer and have the same state.
fn is_whole(lab: &Lab, hosts: &[Host]) {
    hosts.iter().for_each(|host| lab.ready(host));
    lab.has_three_voters(&hosts[0]);
}

/// The place of the leader, once all coordinators agree on it.
fn leading(hosts: &[Host]) -> usize {
    let leads =
        |host: &Host| host.client().get("/health").ok()?.body["raft"]["is_leader"].as_bool();
    poll_until("one leader", || {
        let leads: Vec<bool> = hosts.iter().map(leads).collect::<Option<_>>()?;
        (leads.iter().filter(|leads| **leads).count() == 1)
            .then(|| leads.iter().position(|leads| *leads))?
    })
}

/// Starts the cluster: the first member on the old folder, the others on new ones.
fn begin(lab: &Lab, hosts: &[Host]) -> Vec<Option<Process>> {
    let first = &hosts[0];
    std::fs::create_dir_all(&first.data).unwrap();
    tar(&["xzf", fixture().join("coordinator.tar.gz").to_str().unwrap()], &first.data);
    std::fs::rename(first.data.join("data.key"), lab.path("data.key")).unwrap();
    assert_eq!(
        inspected(&first.raft_dir())["state_hash"],
        expected()["state_hash"],
        "it is the fixture's"
    );
    let mut processes = vec![Some(lab.coordinator(first, &JoinMode::Has))];
    lab.ready(first);
    // No node has the key that the fixture's open tasks need, so the worker would ask for it again
    // and again.
    let open = first.client().get("/api/v1/tasks?limit=100").unwrap().body;
    let tasks = open["tasks"].as_array().unwrap().iter();
    for task in tasks.filter(|task| {
        ["pending", "assigned", "in_progress"].contains(&task["status"].as_str().unwrap())
    }) {
        let path = format!("/api/v1/tasks/{}/cancel", task["task_id"].as_str().unwrap());
        assert_eq!(first.client().post(&path, &[], &json!({})).unwrap().status, 200, "{task}");
    }
    poll_until("the loss of that key to be accepted", || {
        lab.operate(first, &["files", "--accept-loss"]).status.success().then_some(())
    });
    processes
        .extend(hosts[1..].iter().map(|host| Some(lab.coordinator(host, &JoinMode::Joins(first)))));
    is_whole(lab, hosts);
    processes
}

#[test]
#[ignore = "needs port 7000"]
fn a_cluster_that_0_1_0_began_is_restarted_one_by_one_and_no_submission_is_lost() {
    let lab = Lab::new();
    let mut hosts = lab.hosts(3, "data");
    // The others contact the first member at the address in its files.
    hosts[0].raft = RAFT_PORT;
    poll_until("port 7000, which the fixture's member has, to be free", || {
        TcpListener::bind(("127.0.0.1", RAFT_PORT)).ok().map(drop)
    });
    let mut processes = begin(&lab, &hosts);
    let _worker = lab.worker(&hosts);
    let load = Submitter::start(hosts.iter().map(Host::client).collect());
    load.goes_on();
    // Followers first, the leader last.
    let leader = leading(&hosts);
    let mut order: Vec<usize> = (0..hosts.len()).filter(|host| *host != leader).collect();
    order.push(leader);
    for host in order {
        let process = processes[host].take().unwrap();
        let log = lab.path(&format!("{}-{}.log", hosts[host].name, hosts[host].http));
        process.stop();
        if host == leader {
            let said = std::fs::read_to_string(log).unwrap();
            assert!(said.contains("handed the leadership over"), "it said:\n{said}");
        }
        load.goes_on();
        processes[host] = Some(lab.coordinator(&hosts[host], &JoinMode::Has));
        is_whole(&lab, &hosts);
        load.goes_on();
    }
    let taken = load.stop();
    let longest = taken.iter().map(|one| one.answered - one.asked).max().unwrap();
    println!(
        "{} submissions, the longest wait for an acknowledgement {} ms",
        taken.len(),
        longest.as_millis()
    );
    assert!(longest < LONGEST);
    for one in &taken {
        let again = poll_until("an answer", || {
            hosts.iter().find_map(|host| submit(&host.client(), one.number))
        });
        assert_eq!(again, one.task, "request {} was taken twice", one.number);
        for host in &hosts {
            let response = host.client().get(&format!("/api/v1/tasks/{}", one.task)).unwrap();
            assert_eq!(
                response.status, 200,
                "request {} at {}: {response:?}",
                one.number, host.name
            );
        }
    }
    for one in taken.iter().rev().take(10) {
        proved(&hosts[1].client(), &one.task);
    }
    // Every member knows what 0.1.0 had stored.
    let expected = expected();
    for host in &hosts {
        let client = host.client();
        let done = expected["completed"].as_str().unwrap();
        assert_eq!(proved(&client, done)["proof"], expected["proof"], "{}", host.name);
        for (task, status) in expected["ended"].as_object().unwrap() {
            let response = client.get(&format!("/api/v1/tasks/{task}")).unwrap();
            assert_eq!(response.body["status"], *status, "{}: {response:?}", host.name);
        }
    }
}

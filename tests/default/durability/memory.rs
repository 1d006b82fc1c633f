//! Checks that running processes keep nothing of a witness in memory once its task is completed.
//! `docs/proofs.md` describes the exception for workers.

use crate::durability::support::lab::{JoinMode, Lab};
use crate::durability::support::system::{page_bytes, read_at};
use crate::durability::support::{Client, DevNode, poll_every, poll_until, positions_of};
use getrandom::SysRng;
use rand_core::{Rng as _, UnwrapErr};
use serde_json::json;
use std::fs::{self, File};
use std::ops::Range;
use std::time::Duration;

/// A random leaf, and the forms in which it may be found in memory.
struct Leaf {
    text: String,
    forms: Vec<(&'static str, Vec<u8>)>,
}

/// The first eight bytes, as a number.
fn head_of(bytes: &[u8]) -> u64 {
    u64::from_ne_bytes(*bytes.first_chunk().unwrap())
}

/// The addresses in a line of `maps` whose pages are in memory or swapped out. The allocator
/// reserves gigabytes that it never touches.
fn used_pages(pid: u32, line: &str) -> Vec<Range<u64>> {
    let page = page_bytes();
    let (from, to) = line.split_once(' ').unwrap().0.split_once('-').unwrap();
    let [from, to] = [from, to].map(|address| u64::from_str_radix(address, 16).unwrap() / page);
    let mut entries = vec![0; usize::try_from(to - from).unwrap() * 8];
    let map = File::open(format!("/proc/{pid}/pagemap")).unwrap();
    read_at(&map, &mut entries, from * 8).unwrap();
    let used = (from..).zip(entries.chunks(8)).filter(|(_, entry)| head_of(entry) >> 62 != 0);
    let mut runs: Vec<Range<u64>> = Vec::new();
    for start in used.map(|(number, _)| number * page) {
        match runs.last_mut().filter(|run| run.end == start) {
            Some(run) => run.end += page,
            None => runs.push(start..start + page),
        }
    }
    runs
}

impl Leaf {
    fn new() -> Self {
        let mut raw = [0; 32];
        UnwrapErr(SysRng).fill_bytes(&mut raw);
        let hex = hex::encode(raw);
        let reversed: Vec<u8> = raw.iter().rev().copied().collect();
        // The search uses halves. A half is enough to find the leaf, and the circuit works with
        // halves.
        let halves = |name, bytes: &[u8]| {
            bytes.chunks(bytes.len() / 2).map(|half| (name, half.to_vec())).collect::<Vec<_>>()
        };
        let forms =
            [halves("text", hex.as_bytes()), halves("bytes", &raw), halves("reversed", &reversed)];
        Self { text: format!("0x{hex}"), forms: forms.concat() }
    }

    /// The places where a process has the leaf, with the form and the kind of memory.
    fn found_in(&self, pid: u32) -> Vec<String> {
        let memory = File::open(format!("/proc/{pid}/mem")).unwrap();
        let maps = fs::read_to_string(format!("/proc/{pid}/maps")).unwrap();
        let mut found = Vec::new();
        let writable = maps.lines().filter(|line| line.contains(" rw"));
        let runs = writable
            .flat_map(|line| used_pages(pid, line).into_iter().map(move |page| (page, line)));
        for (Range { start: from, end }, line) in runs {
            // Some of this memory may no longer be readable, or never was.
            let mut bytes = vec![0; usize::try_from(end - from).unwrap()];
            let chunks = bytes.chunks_mut(1 << 20).zip((from..).step_by(1 << 20));
            chunks.for_each(|(chunk, at)| drop(read_at(&memory, chunk, at)));
            let locations = self.forms.iter().flat_map(|(name, form)| {
                positions_of(&form[..16], &bytes).into_iter().map(move |location| (name, location))
            });
            for (name, location) in locations {
                let region = line.split_whitespace().nth(5).unwrap_or("memory");
                let around =
                    bytes[location.saturating_sub(48)..(location + 48).min(bytes.len())].iter();
                let around: String = around
                    .map(|byte| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' })
                    .collect();
                found.push(format!("{name} in {region} at {:x}: {around}", from + location as u64));
            }
        }
        found
    }

    fn is_gone_from(&self, name: &str, pid: u32) {
        let mut last = Vec::new();
        let deadline = std::time::Instant::now() + Duration::from_secs(60);
        poll_every(Duration::from_millis(500), "the leaf to be gone", || {
            last = self.found_in(pid);
            let is_over = std::time::Instant::now() > deadline;
            assert!(last.is_empty() || !is_over, "{name} still has the leaf:\n{}", last.join("\n"));
            last.is_empty().then_some(())
        });
    }
}

/// Submits a tree with the leaf and waits for its proof. The connection closes at the end.
fn prove(address: &str, leaf: &Leaf) {
    let client = Client::new(address);
    let body = json!({"leaves": ["0x1", leaf.text, "0x2"], "leaf_index": 1});
    let task = client.submit("one", &body).unwrap();
    let task = client.get(&format!("/api/v1/tasks/{task}?wait=60s")).unwrap().body;
    assert_eq!(task["status"], "completed", "{task}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_node_keeps_nothing_of_a_witness_when_its_task_is_completed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let leaf = Leaf::new();
    prove(node.client.address(), &leaf);
    leaf.is_gone_from("dev", node.id());
}

/// The buffers of an open connection keep the last messages until later ones overwrite them. So
/// each process is checked after the processes that it talked to have ended.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn gateway_and_coordinator_keep_nothing_of_a_witness_when_their_connections_are_closed() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    let (mut gateway, client) = lab.gateway(&hosts, &[]);
    gateway.until_ready(&client);
    let worker = lab.worker(&hosts);
    poll_until("the cluster to have the worker", || {
        let workers = hosts[0].client().get("/api/v1/workers").ok()?.body["workers"].take();
        workers.as_array()?.iter().any(|one| one["state"] == "active").then_some(())
    });

    let leaf = Leaf::new();
    prove(client.address(), &leaf);
    leaf.is_gone_from("the gateway", gateway.id());
    drop((client, gateway, worker));
    leaf.is_gone_from("the coordinator", coordinator.id());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn the_search_finds_a_leaf_that_is_there() {
    let found = Leaf::new().found_in(std::process::id());
    for form in ["text", "bytes", "reversed"] {
        assert!(found.iter().any(|host| host.starts_with(form)), "{form}: {found:?}");
    }
}

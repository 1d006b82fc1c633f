//! `kill -9` at any moment loses no acknowledged task, and each task completes exactly once.

use crate::durability::support::lab::proved;
use crate::durability::support::{Client, DevNode, metric, poll_until, usual_or_long, zkpnet};
use rand_core::{Rng as _, SeedableRng as _};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const ROUNDS: u64 = 2;
const SUBMISSIONS: u64 = 200;
const CLIENTS: u64 = 8;
/// A further kill in a row costs a task an attempt (`docs/decisions/0017-workers-that-fail.md`).
const RESTARTS_FREE: usize = 3;

/// Every request by its idempotency key, with the task's id if the request was acknowledged.
type History = Arc<Mutex<BTreeMap<String, Option<String>>>>;

/// Sends one request. The number makes its leaves unique.
fn submit(client: &Client, key: &str, number: u64) -> Option<String> {
    // Every third task has only one attempt. A kill of the process must not count as a failed
    // attempt.
    let max_attempts = if number.is_multiple_of(3) { 1 } else { 5 };
    let leaves = [format!("0x{number:x}"), "0xfe".to_owned()];
    let body = json!({"leaves": leaves, "leaf_index": 0, "max_attempts": max_attempts});
    client.submit(key, &body)
}

/// Submits from several clients at once, until everything is sent or the node has ended.
fn submit_all(
    client: &Client,
    round: u64,
    acknowledged: &Arc<AtomicU64>,
    history: &History,
) -> Vec<std::thread::JoinHandle<()>> {
    let next = Arc::new(AtomicU64::new(0));
    (0..CLIENTS)
        .map(|_| {
            let client = client.clone();
            let next = Arc::clone(&next);
            let acknowledged = Arc::clone(acknowledged);
            let history = Arc::clone(history);
            std::thread::spawn(move || {
                loop {
                    let number = next.fetch_add(1, Ordering::SeqCst);
                    if number >= SUBMISSIONS {
                        return;
                    }
                    let number = round * SUBMISSIONS + number + 1;
                    let key = format!("request-{number}");
                    history.lock().unwrap().insert(key.clone(), None);
                    let Some(task) = submit(&client, &key, number) else { return };
                    history.lock().unwrap().insert(key, Some(task));
                    acknowledged.fetch_add(1, Ordering::SeqCst);
                }
            })
        })
        .collect()
}

#[test]
#[ignore = "is slow"]
fn kill_9_during_200_submissions_loses_no_acknowledged_task_and_completes_each_once() {
    let number = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let seed = number("ZKPNET_TEST_SEED")
        .unwrap_or_else(|| rand_core::UnwrapErr(getrandom::SysRng).next_u64());
    let rounds = number("ZKPNET_TEST_ROUNDS").unwrap_or(ROUNDS);
    println!("replay the moments of killing with ZKPNET_TEST_SEED={seed}");
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
    for rounds in (0..rounds).collect::<Vec<_>>().chunks(RESTARTS_FREE) {
        kill_in_each(rounds, &mut rng);
    }
}

fn kill_in_each(rounds: &[u64], rng: &mut rand_chacha::ChaCha8Rng) {
    let folder = tempfile::tempdir().unwrap();
    let history = History::default();
    for &round in rounds {
        // The node is killed after this many submissions of the round were acknowledged. Each
        // costs a proof.
        let enough = 1 + rng.next_u64() % usual_or_long(25, SUBMISSIONS - 20);
        let node = DevNode::start(folder.path(), &[]);
        let acknowledged = Arc::new(AtomicU64::new(0));
        let clients = submit_all(&node.client, round, &acknowledged, &history);
        poll_until("enough acknowledged submissions", || {
            (acknowledged.load(Ordering::SeqCst) >= enough).then_some(())
        });
        node.kill();
        clients.into_iter().for_each(|client| client.join().unwrap());
        println!(
            "round {round}: killed after {} acknowledged submissions",
            acknowledged.load(Ordering::SeqCst)
        );
    }
    let node = DevNode::start(folder.path(), &[]);
    finish(&node.client, &history);
}

/// Sends every request again. An acknowledged request must get the same task, and a request whose
/// answer was lost gets a task now. Then all tasks must complete, and there must be no other tasks.
fn finish(client: &Client, history: &History) {
    let history = history.lock().unwrap().clone();
    let mut tasks = BTreeMap::new();
    for (key, acknowledged) in &history {
        let number = key.strip_prefix("request-").unwrap().parse().unwrap();
        let task =
            submit(client, key, number).unwrap_or_else(|| panic!("{key} was not taken again"));
        if let Some(acknowledged) = acknowledged {
            assert_eq!(*acknowledged, task, "{key} got another task after the restart");
        }
        assert!(tasks.insert(task, key).is_none(), "two requests share a task");
    }
    for task in tasks.keys() {
        proved(client, task);
    }
    let totals = client.get("/metrics").unwrap().body.as_str().unwrap().to_owned();
    let completed = metric(&totals, "zkpnet_tasks_total{outcome=\"completed\"}");
    assert_eq!(completed, tasks.len() as u64, "as many completions as tasks");
    println!(
        "{} tasks, {} of them acknowledged before a kill",
        tasks.len(),
        history.values().flatten().count()
    );
}

#[test]
#[ignore = "is slow"]
fn a_node_that_is_killed_while_it_copies_its_journal_has_every_acknowledged_batch() {
    let folder = tempfile::tempdir().unwrap();
    // A batch takes more than 40 KiB in the log. The journal is copied after every 2 MiB.
    for enough in usual_or_long(vec![60], vec![60, 150]) {
        let node = DevNode::start(folder.path(), &[]);
        let client = node.client.clone();
        let (sender, taken) = std::sync::mpsc::channel();
        let submitting = std::thread::spawn(move || {
            for batch in 0_u64.. {
                let tree =
                    |task| json!({"leaves": [format!("0x{batch:x}"), task], "leaf_index": 0});
                let tasks: Vec<_> = (0..100).map(|task| tree(format!("0x{task:x}"))).collect();
                let response = client.post("/api/v1/tasks/batch", &[], &json!({"tasks": tasks}));
                let Ok(response) = response else { return };
                assert_eq!(response.status, 202, "{response:?}");
                sender.send(response.json()["task_ids"][99].as_str().unwrap().to_owned()).unwrap();
            }
        });
        let mut last_of_each: Vec<String> = taken.iter().take(enough).collect();
        node.kill();
        submitting.join().unwrap();
        last_of_each.extend(taken.try_iter());
        let node = DevNode::start(folder.path(), &[]);
        for task in &last_of_each {
            let found = node.client.get(&format!("/api/v1/tasks/{task}")).unwrap();
            assert_eq!(found.status, 200, "{task} was acknowledged and is lost: {found:?}");
        }
    }
}

#[test]
fn a_killed_node_starts_again_while_its_files_were_being_made() {
    // The first start makes the data key, the stores and the proving key. The process is killed at
    // a different moment each time.
    let folder = tempfile::tempdir().unwrap();
    for pause_ms in [5, 20, 60, 150, 400, 900] {
        let mut child = zkpnet()
            .arg("dev")
            .env("ZKPNET_HTTP__PORT", "0")
            .env("ZKPNET_STORAGE__DATA_DIR", folder.path())
            .stdin(std::process::Stdio::null())
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::null())
            .spawn()
            .unwrap();
        // This does not wait for a condition. The moment of the kill is what the test varies.
        std::thread::sleep(Duration::from_millis(pause_ms));
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let node = DevNode::start(folder.path(), &[]);
    proved(&node.client, &submit(&node.client, "after", 1).unwrap());
}

//! A node in a process of its own that is killed in the middle of its work, or runs out of disk
//! space. Everything that it acknowledged must be in its files.

use crate::raft::erasure::cancel;
use crate::raft::support::{assert_input, config, has_task, register, start_single, submit};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use zkpnet_raft::{NodeId, RaftConfig, Role};

const ONE: NodeId = NodeId(1);
const INPUT_BYTES: usize = 700;
/// The folder of the child's files. Without this variable the child does nothing.
const DIRECTORY: &str = "ZKPNET_TEST_RAFT_DIRECTORY";
/// The first task number that the child may use.
const FIRST: &str = "ZKPNET_TEST_RAFT_FIRST";
/// If it is set, the child also deletes inputs.
const DELETES: &str = "ZKPNET_TEST_RAFT_DELETES";

fn settings(directory: &Path, erase_every: Duration) -> RaftConfig {
    // Small values, so that kills also hit snapshots, purges and erasures.
    RaftConfig {
        snapshot_after_entries: 100,
        log_entries_kept: 20,
        erase_every,
        ..config(ONE, directory)
    }
}

/// Not a test of its own: the tests below start this process and kill it.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "is started by other tests"]
async fn child_process() {
    let directory = std::env::var(DIRECTORY).expect("only another test starts this one");
    let first: u64 = std::env::var(FIRST).unwrap().parse().unwrap();
    let settings = settings(&PathBuf::from(directory), Duration::from_millis(60));
    let (raft, _events) = start_single(settings).await;
    raft.propose(register()).await.unwrap();
    let mut proposers = tokio::task::JoinSet::new();
    for proposer in 0..8_u64 {
        let raft = raft.clone();
        proposers.spawn(async move {
            for number in (first + proposer..).step_by(8) {
                if proposer == 0 && std::env::var_os(DELETES).is_some() {
                    // A failure shows in the next proposal.
                    let _ = raft.propose(submit(u64::MAX - number, INPUT_BYTES)).await;
                    let _ = raft.propose(cancel(u64::MAX - number)).await;
                }
                match raft.propose(submit(number, INPUT_BYTES)).await {
                    // A single write to the pipe, so that no part of the line is lost when this
                    // process is killed.
                    Ok(committed) => say(&format!("acknowledged {number} {}", committed.index)),
                    Err(error) => {
                        say(&format!("refused {error}"));
                        return;
                    }
                }
            }
        });
    }
    proposers.join_all().await;
    let mut status = raft.watch_status();
    let stopped = status.wait_for(|status| status.role == Role::Stopped).await.unwrap().clone();
    say(&format!("fatal {}", stopped.fatal.unwrap_or_default()));
    std::process::exit(3);
}

fn say(line: &str) {
    std::io::stdout().write_all(format!("{line}\n").as_bytes()).unwrap();
}

fn child(program: &mut Command, directory: &Path, first: u64) -> Child {
    program
        .env(DIRECTORY, directory)
        .env(FIRST, first.to_string())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap()
}

const CHILD_ARGUMENTS: [&str; 5] =
    ["raft::kill::child_process", "--exact", "--ignored", "--nocapture", "--test-threads=1"];

/// Reads the child's output until it ends, and kills it once `until` returns true. Returns the
/// acknowledged numbers, the highest log index, and the last line.
fn listen(mut child: Child, mut until: impl FnMut(usize) -> bool) -> (Vec<u64>, u64, String) {
    let mut numbers = Vec::new();
    let mut index = 0;
    let mut last = String::new();
    let mut is_killed = false;
    for line in BufReader::new(child.stdout.take().unwrap()).lines() {
        let line = line.unwrap();
        // The test harness writes its own text before the child's first words, on the same line.
        let Some(at) = line
            .find("acknowledged ")
            .or_else(|| line.find("refused "))
            .or_else(|| line.find("fatal "))
        else {
            continue;
        };
        let said = line[at..].to_owned();
        if let Some((number, position)) =
            said.strip_prefix("acknowledged ").and_then(|rest| rest.split_once(' '))
        {
            // Lines that are still in the pipe when the child dies count too: they were
            // acknowledged.
            numbers.push(number.parse().unwrap());
            index = index.max(position.parse().unwrap());
        }
        last = said;
        if !is_killed && until(numbers.len()) {
            child.kill().unwrap();
            is_killed = true;
        }
    }
    child.wait().unwrap();
    (numbers, index, last)
}

async fn assert_all_there(directory: &Path, numbers: &[u64], index: u64) {
    let (raft, _events) = start_single(settings(directory, Duration::from_secs(3600))).await;
    assert!(raft.status().applied.is_some_and(|applied| applied.0 >= index));
    let lost: Vec<_> = numbers.iter().filter(|&&number| !has_task(&raft, number)).collect();
    assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
    for &number in numbers.iter().rev().take(20) {
        assert_input(&raft, number, INPUT_BYTES).await;
    }
    raft.shutdown().await.unwrap();
}

#[tokio::test]
async fn no_acknowledged_task_is_lost_when_the_process_is_killed() {
    let seed = u64::from(std::process::id());
    println!("seed {seed}");
    let mut random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let directory = tempfile::tempdir().unwrap();
    let mut all = Vec::new();
    for round in 0..6_u64 {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let kill_after = 1 + (random % 600) as usize;
        let mut program = Command::new(std::env::current_exe().unwrap());
        program.env(DELETES, "1");
        let child = child(program.args(CHILD_ARGUMENTS), directory.path(), round * 1_000_000);
        let (numbers, index, last) = listen(child, |count| count >= kill_after);
        assert!(numbers.len() >= kill_after, "round {round}: the child ended by itself: {last}");
        all.extend(numbers);
        assert_all_there(directory.path(), &all, index).await;
    }
}

#[tokio::test]
#[cfg_attr(windows, ignore = "needs Unix: ulimit")]
#[cfg_attr(unix, ignore = "is slow")]
async fn a_full_disk_stops_the_node_with_an_error_and_takes_nothing_that_was_acknowledged() {
    let directory = tempfile::tempdir().unwrap();
    // A limit on the size of files simulates the full disk. With signal 25 (SIGXFSZ) ignored, the
    // write returns an error.
    let script = r#"trap '' 25; ulimit -f 12000; exec "$@""#;
    let mut program = Command::new("sh");
    program.args(["-c", script, "sh"]).arg(std::env::current_exe().unwrap()).args(CHILD_ARGUMENTS);
    let (numbers, index, last) = listen(child(&mut program, directory.path(), 0), |_| false);
    assert!(last.starts_with("fatal ") && last.contains(".redb"), "its last word: {last}");
    assert!(!numbers.is_empty());
    assert_all_there(directory.path(), &numbers, index).await;
}

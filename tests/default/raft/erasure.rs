//! Deleted inputs vanish from all files of all members.

use crate::raft::restarts::crash_copy;
use crate::raft::support::{
    Cluster, assert_input, config, input, poll_until, register, start_single, submit, task_id,
};
use std::path::Path;
use std::time::Duration;
use zkpnet_ledger::{Command, TenantId, UnixMillis};
use zkpnet_raft::NodeId;
use zkpnet_test_support::system::read_locked;

/// Task numbers from here on give inputs that look like nothing else in the files.
const FIRST: u64 = 0x5ec2_e7a1_b3c5_d700;

pub(crate) fn cancel(number: u64) -> Command {
    Command::CancelTask { tenant: TenantId::DEFAULT, task: task_id(number), at: UnixMillis(1_000) }
}

/// Inputs that share a page, and inputs of several pages.
const fn bytes_of(number: u64) -> usize {
    if number.is_multiple_of(8) { 9_000 } else { 200 }
}

/// Whether a file has a part of one of these inputs. A file that goes away meanwhile may have one.
fn has_any(folder: &Path, numbers: &[u64]) -> bool {
    std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).any(|path| {
        if path.is_dir() {
            return has_any(&path, numbers);
        }
        let Ok(content) = read_locked(&path) else { return true };
        // Most of a file is zeros, which a comparison skips faster than a search.
        let mut blocks = content.chunks(512).filter(|block| **block != [0; 512]);
        blocks.any(|block| {
            let mut starts = (1..block.len()).filter(|at| block[*at] == FIRST.to_le_bytes()[1]);
            starts.any(|at| {
                numbers.iter().any(|number| block[at - 1..].starts_with(&input(*number, 24)))
            })
        })
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn every_member_of_an_idle_cluster_erases_deleted_inputs_and_keeps_the_others() {
    let mut cluster =
        Cluster::start(3, |config| config.erase_every = Duration::from_millis(600)).await;
    cluster.commit(register()).await;
    for number in FIRST..FIRST + 30 {
        cluster.commit(submit(number, bytes_of(number))).await;
    }
    let (kept, deleted): (Vec<u64>, Vec<u64>) =
        (FIRST..FIRST + 30).partition(|number| number % 5 == 0);
    cluster.assert_equal_ledgers().await;
    assert!(cluster.ids().iter().all(|id| has_any(cluster.folder(*id), &deleted)));
    for number in &deleted {
        cluster.commit(cancel(*number)).await;
    }
    cluster.assert_equal_ledgers().await;
    for id in cluster.ids() {
        poll_until("the erasure", || (!has_any(cluster.folder(id), &deleted)).then_some(())).await;
        assert_eq!(cluster.node(id).report().facts.findings, []);
        assert!(!cluster.node(id).report().facts.log_is_lost);
    }
    let follower = cluster.others(cluster.leader().await)[0];
    cluster.stop_node(follower).await;
    cluster.start_node(follower).await;
    cluster.commit(submit(1, 10)).await;
    cluster.assert_equal_ledgers().await;
    for number in kept {
        assert_input(cluster.node(follower), number, bytes_of(number)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_erases_deleted_and_refused_inputs_also_after_a_crash() {
    let folder = tempfile::tempdir().unwrap();
    let (raft, _events) = start_single(config(NodeId(1), folder.path())).await;
    let refused = FIRST + 1;
    let deleted = FIRST + 2;
    for command in [register(), submit(FIRST, 200), submit(deleted, 200), cancel(deleted)] {
        raft.propose(command).await.unwrap().reply.unwrap();
    }
    let Command::Submit(mut repeated) = submit(refused, 200) else { unreachable!() };
    repeated[0][0].id = task_id(FIRST);
    raft.propose(Command::Submit(repeated)).await.unwrap();
    let crashed = crash_copy(folder.path());
    raft.shutdown().await.unwrap();
    for folder in [folder.path(), crashed.path()] {
        assert!(has_any(folder, &[refused]) && has_any(folder, &[deleted]));
        for leftover in ["ledger.copy", "snapshots/1.damaged"] {
            std::fs::write(folder.join(leftover), input(deleted, 200)).unwrap();
        }
        let (raft, _events) = start_single(config(NodeId(1), folder)).await;
        poll_until("the erasure", || (!has_any(folder, &[refused, deleted])).then_some(())).await;
        assert_input(&raft, FIRST, 200).await;
        raft.shutdown().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_that_keeps_failing_is_reported_and_the_node_goes_on() {
    let cluster = Cluster::start(1, |config| config.erase_every = Duration::from_millis(300)).await;
    let raft = cluster.node(NodeId(1));
    let in_the_way = cluster.folder(NodeId(1)).join("ledger.copy");
    std::fs::create_dir(&in_the_way).unwrap();
    for command in [register(), submit(FIRST, 200), cancel(FIRST)] {
        cluster.commit(command).await;
    }
    let found = poll_until("a finding", || raft.report().facts.findings.pop()).await;
    assert_eq!(found.code, "inputs_unerased");
    cluster.commit(submit(1, 10)).await;
    std::fs::remove_dir(&in_the_way).unwrap();
    poll_until("its end", || raft.report().facts.findings.is_empty().then_some(())).await;
    assert!(!has_any(cluster.folder(NodeId(1)), &[FIRST]));
}

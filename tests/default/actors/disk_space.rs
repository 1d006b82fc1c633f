//! Disks with too little free space. While a majority lacks space, the cluster accepts no new task
//! but finishes the existing ones.

use crate::actors::support::{Options, Rig, Worker, members, poll_until, real_prover, submission};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use zkpnet_actors::coordinator::disk_space::DiskSpace;
use zkpnet_actors::coordinator::handover::hand_over_when_low;
use zkpnet_actors::coordinator::tasks::{Cancel, Submit, TaskError};
use zkpnet_ledger::{IdempotencyKey, TaskStatus, TenantId};
use zkpnet_raft::InProcessNetwork;

/// A disk whose free space the test sets. The minimum is 1000 bytes.
fn disk(free: u64) -> (Arc<AtomicU64>, DiskSpace) {
    let free = Arc::new(AtomicU64::new(free));
    let seen = Arc::clone(&free);
    let probe = Box::new(move || Some(seen.load(Ordering::SeqCst)));
    (free, DiskSpace::watch(1_000, Duration::from_millis(5), probe).unwrap())
}

async fn is_short(rig: &Rig, free: u64) {
    poll_until("the health report shows it", async || {
        let shortage = rig.tasks.health().await.unwrap().shortage?;
        (shortage.free_bytes == free).then_some(())
    })
    .await;
}

#[actix_rt::test]
async fn below_the_floor_no_task_is_taken_and_those_that_are_there_end() {
    let folder = tempfile::tempdir().unwrap();
    let (free, capacity) = disk(5_000);
    let options = Options { capacity, ..Options::default() };
    let rig = Rig::single_with(folder.path(), Worker::None, options).await;
    let first = rig.submit(1).await;
    let second = rig.submit(2).await;
    free.store(999, Ordering::SeqCst);
    is_short(&rig, 999).await;
    let refused = rig.tasks.submit(submission(3)).await.unwrap_err();
    assert!(matches!(refused, TaskError::StorageLow(_)), "{refused}");
    assert!(refused.to_string().contains("storage.free_bytes_min"), "{refused}");
    rig.tasks.cancel(Cancel { tenant: TenantId::DEFAULT, task: second }).await.unwrap();
    let session = rig.employ("worker-1", real_prover()).await;
    session.registered().await;
    assert_eq!(rig.ended(first).await.task.status(), TaskStatus::Completed);
    // Free space slightly above the minimum is not enough, because it would soon be below it again.
    free.store(1_100, Ordering::SeqCst);
    is_short(&rig, 1_100).await;
    assert!(rig.tasks.submit(submission(3)).await.is_err());
    free.store(1_200, Ordering::SeqCst);
    poll_until("tasks are taken again", async || rig.tasks.submit(submission(3)).await.ok()).await;
    assert_eq!(rig.tasks.health().await.unwrap().shortage, None);
    rig.stop().await;
}

#[actix_rt::test]
async fn a_node_that_does_not_lead_says_so_whatever_its_disk() {
    let folder = tempfile::tempdir().unwrap();
    let (_free, capacity) = disk(0);
    let rig =
        Rig::lone(folder.path(), Worker::None, Options { capacity, ..Options::default() }).await;
    let refused = rig.tasks.submit(submission(1)).await.unwrap_err();
    assert!(matches!(refused, TaskError::NoLeader { .. }), "{refused}");
    assert!(rig.tasks.health().await.unwrap().shortage.is_some());
    rig.stop().await;
}

/// Three members of one cluster, each with its own disk.
async fn three(folder: &std::path::Path) -> (Vec<Rig>, Vec<Arc<AtomicU64>>) {
    let network = InProcessNetwork::default();
    let mut rigs = Vec::new();
    let mut disks = Vec::new();
    for number in 1..=3 {
        let (free, capacity) = disk(5_000);
        let options = Options { capacity, ..Options::default() };
        rigs.push(Rig::member(number, folder, &network, Worker::None, options).await);
        disks.push(free);
    }
    rigs[0].raft.initialize(members(3)).await.unwrap();
    (rigs, disks)
}

async fn leading(rigs: &[Rig]) -> usize {
    poll_until("a node leads", async || rigs.iter().position(|rig| rig.scheduler.is_enabled()))
        .await
}

#[actix_rt::test]
async fn tasks_are_refused_when_a_majority_has_no_room_and_repetitions_are_answered() {
    let folder = tempfile::tempdir().unwrap();
    let (rigs, disks) = three(folder.path()).await;
    let leader = leading(&rigs).await;
    let with_key = |number| Submit {
        idempotency_key: Some(IdempotencyKey::new("the first request").unwrap()),
        ..submission(number)
    };
    let first = rigs[leader].tasks.submit(with_key(1)).await.unwrap();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    disks[followers[0]].store(0, Ordering::SeqCst);
    poll_until("the leader to know of one full disk", async || {
        let reports = rigs[leader].raft.peer_reports();
        reports.values().any(|(report, _)| report.facts.disk_is_low).then_some(())
    })
    .await;
    rigs[leader].tasks.submit(submission(2)).await.unwrap();
    disks[followers[1]].store(0, Ordering::SeqCst);
    let refused =
        poll_until("a refusal", async || rigs[leader].tasks.submit(submission(3)).await.err())
            .await;
    let names = followers.map(|position| format!("coordinator-{}", position + 1));
    let told = refused.to_string();
    assert!(matches!(refused, TaskError::StorageLow(_)), "{told}");
    assert!(names.iter().all(|name| told.contains(name)), "{told}");
    let again = rigs[leader].tasks.submit(with_key(1)).await.unwrap();
    assert_eq!(again.task, first.task);
    disks[followers[0]].store(5_000, Ordering::SeqCst);
    poll_until("tasks are taken again", async || {
        rigs[leader].tasks.submit(submission(4)).await.ok()
    })
    .await;
    for rig in rigs {
        rig.stop().await;
    }
}

#[actix_rt::test]
async fn a_leader_that_alone_has_no_room_hands_over_and_tasks_are_taken() {
    let folder = tempfile::tempdir().unwrap();
    let (rigs, disks) = three(folder.path()).await;
    let old = leading(&rigs).await;
    let hand_over =
        actix_rt::spawn(hand_over_when_low(rigs[old].raft.clone(), Duration::from_millis(20)));
    disks[old].store(0, Ordering::SeqCst);
    poll_until("another member to lead", async || {
        rigs.iter()
            .enumerate()
            .any(|(position, rig)| position != old && rig.raft.status().is_leading())
            .then_some(())
    })
    .await;
    let new = poll_until("the new leader to schedule", async || {
        (0..3).find(|position| *position != old && rigs[*position].scheduler.is_enabled())
    })
    .await;
    rigs[new].tasks.submit(submission(1)).await.unwrap();
    hand_over.abort();
    for rig in rigs {
        rig.stop().await;
    }
}

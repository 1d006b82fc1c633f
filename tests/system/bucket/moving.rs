//! A cluster moves its files to a bucket and back, one coordinator after the other.

use crate::bucket::cluster::{BucketCluster, LARGE, Settings, on_disk, with};
use zkpnet_test_support::s3::S3Server;
use zkpnet_test_support::{LIMIT, poll_until};

/// Restarts each coordinator with these settings, as `docs/buckets.md` says. Submits a task after
/// each step.
fn roll(cluster: &mut BucketCluster, settings: &Settings, tasks: &mut Vec<String>) {
    for number in 0..cluster.hosts.len() {
        cluster.restart(number, settings);
        cluster.lab.ready(&cluster.hosts[number]);
        cluster.until_healthy();
        tasks.push(cluster.submit(LARGE));
    }
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_cluster_with_waiting_tasks_moves_there_and_back() {
    let mut cluster = BucketCluster::prepare(3, |_| S3Server::start());
    cluster.found(&Vec::new());
    cluster.add_circuit();
    let mut tasks = vec![cluster.submit(LARGE)];
    let there = cluster.no_cache();
    roll(&mut cluster, &there, &mut tasks);
    cluster.until_in_bucket();
    cluster.until_disks_are_empty();
    let all = cluster.in_bucket();
    assert!(all.len() >= 2 + tasks.len(), "{all:?}");

    let refused = cluster.restart(0, &Vec::new());
    assert_eq!(refused.wait(LIMIT).code(), Some(2));
    assert!(refused.said().contains("keeps files in s3://keys/teams/zk, so `bucket.url` must"));
    cluster.coordinators[0] = None;

    roll(&mut cluster, &with(there, "ZKPNET_BUCKET__LEAVE", "true"), &mut tasks);
    cluster.s3.kill();
    roll(&mut cluster, &Vec::new(), &mut tasks);
    let _worker = cluster.worker("worker-1", &[]);
    tasks.iter().for_each(|task| drop(cluster.proved(task)));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_member_without_the_bucket_gets_every_file_from_the_others() {
    let mut cluster = BucketCluster::without_cache();
    cluster.add_circuit();
    let task = cluster.submit(LARGE);
    cluster.until_disks_are_empty();
    let all = cluster.in_bucket();

    let new = cluster.lab.host("coordinator-2", "joined");
    let joins = zkpnet_test_support::lab::JoinMode::Joins(&cluster.hosts[0]);
    let _joined = cluster.lab.coordinator(&new, &joins);
    poll_until("its files", || (on_disk(&new) == all).then_some(()));
    cluster.hosts.push(new);
    cluster.until_healthy();
    let unused = cluster.replica_report()["bucket"]["unused"].take();
    assert_eq!(unused, "coordinator-2 has no bucket.url, or leaves it");
    cluster.s3.kill();
    let _worker = cluster.worker("worker-1", &[]);
    cluster.proved(&task);
    cluster.proved(&cluster.submit(LARGE));
}

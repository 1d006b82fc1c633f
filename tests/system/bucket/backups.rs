//! Backups of a cluster whose disks have no files, and their restores.

use crate::bucket::cluster::{BucketCluster, LARGE, on_disk};
use std::path::Path;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{said_with, zkpnet};

/// Replaces the cluster by a restored one, which is not started.
fn restore(cluster: &mut BucketCluster, backup: &Path, folder: &str) {
    cluster.coordinators[0] = None;
    cluster.hosts[0] = cluster.lab.host("coordinator-1", folder);
    said_with(0, &cluster.lab.restore(backup, &cluster.hosts[0]));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_backup_has_the_buckets_files_and_a_restore_takes_a_new_prefix() {
    let mut cluster = BucketCluster::without_cache();
    cluster.add_circuit();
    let task = cluster.submit(LARGE);
    cluster.until_disks_are_empty();
    let backup = cluster.lab.path("backup");
    let old = cluster.object("");
    let files = cluster.in_bucket();
    said_with(0, &cluster.lab.backup(cluster.leader(), &backup));
    assert_eq!(on_disk(&cluster.hosts[0]), [].into(), "a backup needs no disk space");

    restore(&mut cluster, &backup, "restored");
    cluster.restart(0, &cluster.no_cache());
    cluster.until_in_bucket();
    cluster.until_disks_are_empty();
    assert_ne!(cluster.object(""), old);
    assert_eq!(cluster.in_bucket(), files);
    let _worker = cluster.worker("worker-1", &[]);
    cluster.proved(&task);
    zkpnet_test_support::poll_until("its input to be deleted", || {
        (cluster.in_bucket() != files).then_some(())
    });
    assert_eq!(cluster.s3.list(&old), Vec::from_iter(files));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn the_backup_of_a_stopped_coordinator_needs_its_bucket_and_the_restore_needs_none() {
    let mut cluster = BucketCluster::without_cache();
    cluster.add_circuit();
    let task = cluster.submit(LARGE);
    cluster.until_disks_are_empty();
    cluster.coordinators[0].take().unwrap().stop();
    let backup = cluster.lab.path("backup");
    let config = cluster.lab.path("coordinator.yaml");
    let mut take = zkpnet();
    take.args(["cluster", "backup", "--accept-loss", "--out"]).arg(&backup);
    take.arg("--from-data-dir").arg(cluster.hosts[0].raft_dir());
    let refusal = said_with(2, &take.bounded_output().unwrap());
    assert!(refusal.contains("s3://keys/teams/zk") && refusal.contains("--config"), "{refusal}");

    std::fs::write(&config, "raft: {advertise_address: '127.0.0.1:7000'}\n").unwrap();
    said_with(
        0,
        &take.arg("--config").arg(config).envs(cluster.s3.settings()).bounded_output().unwrap(),
    );
    cluster.s3.kill();
    restore(&mut cluster, &backup, "restored");
    cluster.restart(0, &Vec::new());
    let _worker = cluster.worker("worker-1", &[]);
    cluster.proved(&task);
}

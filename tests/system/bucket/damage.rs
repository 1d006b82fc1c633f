//! Objects that someone deletes or changes.

use crate::acceptance::age_check;
use crate::bucket::cluster::{BucketCluster, LARGE, key_digest, with};
use zkpnet_test_support::{poll_until, said_with};

#[test]
#[ignore = "needs SeaweedFS"]
fn a_damaged_or_deleted_object_is_replaced_by_a_coordinators_copy() {
    let cluster = BucketCluster::start(1, |_, usual| usual);
    cluster.add_circuit();
    let key = cluster.object(&key_digest());
    let sound = cluster.s3.tag(&key);
    cluster.s3.write(&key, &vec![7; std::fs::read(age_check("circuit.zkey")).unwrap().len()]);
    let (worker, _) = cluster.worker("worker-1", &[]);
    cluster.proved(&cluster.submit(LARGE));
    assert!(worker.said().contains("asks a coordinator"), "{}", worker.said());
    poll_until("the repair", || {
        cluster.log(0).contains("repaired a damaged file in the bucket").then_some(())
    });
    assert_eq!(cluster.s3.tag(&key), sound);

    cluster.s3.delete(&key);
    poll_until("the upload", || cluster.in_bucket().contains(&key_digest()).then_some(()));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_damaged_copy_on_the_disk_never_becomes_an_object() {
    let cluster = BucketCluster::start(1, |_, usual| usual);
    cluster.add_circuit();
    std::fs::write(cluster.hosts[0].data.join("keys/circuits").join(key_digest()), b"damaged")
        .unwrap();
    cluster.s3.delete(&cluster.object(&key_digest()));
    poll_until("the loss to show", || {
        (cluster.replica_report()["nowhere"]["count"] == 1).then_some(())
    });
    assert!(!cluster.in_bucket().contains(&key_digest()));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn the_loss_of_the_only_copy_is_reported_and_adding_the_circuit_again_repairs_it() {
    let cluster = BucketCluster::start(1, |cluster, _| {
        with(cluster.no_cache(), "ZKPNET_TASKS__RETRY_BACKOFF_MAX", "1s")
    });
    cluster.add_circuit();
    let task = cluster.submit(LARGE);
    cluster.until_disks_are_empty();
    cluster.s3.write(&cluster.object(&key_digest()), b"damaged");
    let _worker = cluster.worker("worker-1", &[]);
    poll_until("the loss to show", || {
        (cluster.replica_report()["nowhere"]["count"] == 1).then_some(())
    });
    let replica_report = said_with(1, &cluster.operate(&["files"]));
    let line = format!("missing or damaged in the bucket:\n  the file {} of age", key_digest());
    assert!(replica_report.contains(&line), "{replica_report}");

    cluster.add_circuit();
    cluster.proved(&task);
    cluster.until_healthy();
}

#[test]
#[ignore = "needs SeaweedFS"]
fn damage_that_a_new_leader_has_not_seen_is_repaired_by_sending_the_file_again() {
    let mut cluster = BucketCluster::without_cache();
    cluster.add_circuit();
    let key = cluster.object(&key_digest());
    let sound = cluster.s3.tag(&key);
    cluster.until_disks_are_empty();
    cluster.s3.write(&key, &vec![7; std::fs::read(age_check("circuit.zkey")).unwrap().len()]);
    cluster.restart(0, &cluster.no_cache());
    cluster.add_circuit();
    assert_eq!(cluster.s3.tag(&key), sound);
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_backup_that_finds_damage_fails_and_the_cluster_learns_of_it() {
    let cluster = BucketCluster::without_cache();
    cluster.add_circuit();
    cluster.until_disks_are_empty();
    cluster.s3.write(&cluster.object(&key_digest()), b"damaged");
    assert!(!cluster.lab.backup(cluster.leader(), &cluster.lab.path("backup")).status.success());
    poll_until("the loss to show", || {
        (cluster.replica_report()["nowhere"]["count"] == 1).then_some(())
    });
}

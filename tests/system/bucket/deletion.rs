//! What the leader deletes in the bucket, and when.

use crate::bucket::cluster::{BucketCluster, LARGE, digest, with};
use serde_json::{Value, json};
use zkpnet_test_support::poll_until;

#[test]
#[ignore = "needs SeaweedFS"]
fn released_files_stay_for_the_grace_period_and_nothing_else_is_ever_deleted() {
    let for_long = |usual| with(usual, "ZKPNET_BUCKET__DELETE_AFTER", "1h");
    let mut cluster = BucketCluster::start(1, |_, usual| for_long(usual));
    cluster.add_circuit();
    let of_circuit = cluster.in_bucket();
    let _worker = cluster.worker("worker-1", &[]);
    cluster.proved(&cluster.submit(LARGE));
    // A listing has 1,000 names on a page.
    let files = cluster.object("");
    for number in 0..1_100_u32 {
        cluster.s3.write(&format!("{files}{}", digest(&number.to_le_bytes())), b"left over");
    }
    let stranger = digest(b"of someone else");
    let foreign = [
        format!("{files}notes.txt"),
        format!("{files}old/{stranger}"),
        format!("another-cluster/files/{stranger}"),
    ];
    foreign.iter().for_each(|path| cluster.s3.write(path, b"foreign"));

    // A new leader lists the bucket at once.
    cluster.restart(0, &for_long(cluster.s3.settings()));
    cluster.until_in_bucket();
    cluster.proved(&cluster.submit(0));
    assert_eq!(cluster.in_bucket().len(), of_circuit.len() + 1 + 1_100 + 2);

    cluster.restart(0, &cluster.s3.settings());
    let left = of_circuit.into_iter().chain(["notes.txt", "old"].map(str::to_owned)).collect();
    poll_until("the released files to be deleted", || (cluster.in_bucket() == left).then_some(()));
    foreign.iter().for_each(|path| assert_eq!(cluster.s3.read(path), "foreign"));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_prefix_that_another_cluster_has_marked_or_a_copy_keeps_marking_is_left_alone() {
    let cluster =
        BucketCluster::start(1, |_, usual| with(usual, "ZKPNET_BUCKET__DELETE_AFTER", "4s"));
    let cluster_id = cluster.cluster_id();
    let stranger = digest(b"of the copy");
    let path = format!("{cluster_id}/zkpnet.json");
    let marker: Value = serde_json::from_str(&cluster.s3.read(&path)).unwrap();
    assert_eq!((&marker["format"], &marker["cluster"]), (&json!(1), &json!(cluster_id)));
    let mark = |id: &str| {
        let marker = json!({"format": 1, "cluster": id, "stamp": "of the copy"});
        cluster.s3.write(&path, marker.to_string().as_bytes());
    };

    cluster.s3.write(&cluster.object(&stranger), b"of the copy");
    // The rounds are a second apart, so these last twice the grace period.
    poll_until("eight rounds", || {
        mark(&cluster_id);
        (cluster.log(0).matches("does a copy of this cluster run?").count() >= 8).then_some(())
    });
    assert!(cluster.in_bucket().contains(&stranger));

    poll_until("the leader to read the marker", || {
        mark("another");
        cluster.log(0).contains("names another cluster").then_some(())
    });
    assert_eq!(cluster.upload(b"a file").status, 503);
    assert!(
        cluster.replica_report()["bucket"]["error"]
            .as_str()
            .unwrap()
            .contains("names another cluster")
    );
    assert_eq!(cluster.in_bucket(), [stranger.clone()].into());

    cluster.s3.write(&path, b"");
    poll_until("the prefix to be this cluster's again", || {
        (!cluster.in_bucket().contains(&stranger)).then_some(())
    });
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_leader_that_was_frozen_takes_its_successor_for_no_copy() {
    let cluster = BucketCluster::start(3, |_, usual| usual);
    let path = format!("{}/zkpnet.json", cluster.cluster_id());
    for _ in 0..4 {
        let name = &cluster.leader().name;
        let number = cluster.hosts.iter().position(|host| host.name == *name).unwrap();
        let leader = cluster.coordinators[number].as_ref().unwrap();
        let marker = cluster.s3.read(&path);
        leader.signal("STOP");
        poll_until("the successor's stamp", || (cluster.s3.read(&path) != marker).then_some(()));
        leader.signal("CONT");
        cluster.until_healthy();
    }
    assert!((0..3).all(|number| !cluster.log(number).contains("does a copy of this cluster run?")));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_bucket_with_versioning_loses_the_old_versions_of_inputs_and_keeps_those_of_other_files() {
    let cluster = BucketCluster::start(1, |cluster, usual| {
        cluster.s3.turn_versioning_on();
        usual
    });
    cluster.add_circuit();
    let count = |tag: &str| cluster.s3.versions().matches(tag).count();
    let files = || cluster.s3.versions().matches("/files/").count();
    let of_circuit = files();
    let task = cluster.submit(LARGE);
    assert_eq!(files(), of_circuit + 1);
    let stranger = cluster.object(&digest(b"no input"));
    cluster.s3.put(&stranger, "no input");
    let _worker = cluster.worker("worker-1", &[]);
    cluster.proved(&task);
    poll_until("only the other file's version and marker to be left", || {
        (files() == of_circuit + 2 && count(&stranger) == 2).then_some(())
    });
    cluster.until_healthy();
}

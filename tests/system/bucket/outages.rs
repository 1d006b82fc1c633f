//! The S3 server is killed or hangs, also in the middle of a transfer.

use crate::bucket::cluster::{BucketCluster, LARGE, digest, read_from_bucket, with};
use crate::bucket::relay::{Relay, Way};
use zkpnet_test_support::{Response, metric, poll_until, said, said_with};

fn is_refused_for_the_outage(response: &Response) {
    assert_eq!(response.status, 503, "{response:?}");
    assert!(response.header("retry-after").is_some(), "{response:?}");
    assert!(response.text.contains("the cluster's bucket is unavailable"), "{response:?}");
    assert!(!response.text.contains("127.0.0.1"), "{response:?}");
}

#[test]
#[ignore = "needs SeaweedFS"]
fn an_outage_refuses_new_files_and_nothing_counts_as_lost() {
    let mut cluster = BucketCluster::without_cache();
    cluster.add_circuit();
    let waiting = cluster.submit(LARGE);
    cluster.until_disks_are_empty();
    cluster.s3.signal("STOP");
    is_refused_for_the_outage(&cluster.send(LARGE));
    cluster.s3.kill();
    is_refused_for_the_outage(&cluster.send(LARGE));
    is_refused_for_the_outage(&cluster.upload(b"a file"));
    let page = cluster.leader().client().get("/metrics").unwrap().text;
    assert_eq!(metric(&page, "zkpnet_bucket_up"), 0);
    let in_the_log = cluster.submit(0);

    let (worker, _) = cluster.worker("worker-1", &[]);
    poll_until("the worker to miss a file", || {
        worker.said().contains("cannot be fetched").then_some(())
    });
    let replica_report = said_with(1, &cluster.operate(&["files"]));
    assert!(
        replica_report.contains("is unavailable") && !replica_report.contains("NO reachable"),
        "{replica_report}"
    );
    let accepted = cluster.operate(&["files", "--accept-loss", "--yes"]);
    assert!(!accepted.status.success(), "{}", said(&accepted));
    let out = cluster.lab.path("backup").display().to_string();
    let backup = cluster.operate(&["backup", "--accept-loss", "--out", &out]);
    assert!(
        !backup.status.success() && said(&backup).contains("the bucket is unavailable"),
        "{}",
        said(&backup)
    );

    cluster.s3.start_again();
    for task in [waiting, in_the_log, cluster.submit(LARGE)] {
        cluster.proved(&task);
    }
    cluster.until_healthy();
}

fn behind_a_relay() -> (BucketCluster, Relay) {
    let mut relay = None;
    let cluster = BucketCluster::start(1, |cluster, _| {
        with(
            cluster.no_cache(),
            "ZKPNET_BUCKET__ENDPOINT",
            &relay.insert(Relay::to(cluster.s3.address())).url,
        )
    });
    (cluster, relay.unwrap())
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_multipart_upload_that_is_cut_off_is_not_acknowledged_and_can_be_repeated() {
    let (mut cluster, relay) = behind_a_relay();
    let file: Vec<u8> = (0..11 << 20).flat_map(u32::to_le_bytes).collect();
    relay.hold_after(Way::ToServer, 30 << 20);
    let refused = std::thread::scope(|scope| {
        let upload = scope.spawn(|| cluster.upload(&file));
        relay.until_it_holds();
        cluster.s3.signal("KILL");
        relay.reset();
        upload.join().unwrap()
    });
    is_refused_for_the_outage(&refused);
    // The leader has the whole file, which is not enough.
    is_refused_for_the_outage(&cluster.upload(&file));

    cluster.s3.kill();
    cluster.s3.start_again();
    poll_until("the upload", || (cluster.upload(&file).status == 201).then_some(()));
    let tag = cluster.s3.tag(&cluster.object(&digest(&file)));
    assert!(tag.ends_with("-6"), "{tag}");
    cluster.until_disks_are_empty();
    // The backup has the unused upload only if the object has its digest.
    let backup = cluster.lab.path("backup");
    said_with(0, &cluster.lab.backup(cluster.leader(), &backup));
    assert!(backup.metadata().unwrap().len() > file.len() as u64);
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_download_that_is_cut_off_uses_no_attempt() {
    let (mut cluster, relay) = behind_a_relay();
    cluster.add_circuit();
    let task = cluster.submit(9_000_000);
    cluster.until_disks_are_empty();
    relay.hold_after(Way::FromServer, 5 << 20);
    let (worker, pages) = cluster.worker("worker-1", &[]);
    relay.until_it_holds();
    cluster.s3.kill();
    relay.reset();
    poll_until("the worker to miss a file", || {
        worker.said().contains("cannot be fetched").then_some(())
    });
    assert!((1 << 20..9_000_000).contains(&read_from_bucket(&pages)));
    cluster.s3.start_again();
    cluster.proved(&task);
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_server_that_has_lost_its_data_counts_as_down_until_an_operator_says_otherwise() {
    let cluster = BucketCluster::start(1, |_, usual| usual);
    cluster.add_circuit();
    let files = cluster.in_bucket();
    let marker = format!("{}/zkpnet.json", cluster.cluster_id());
    cluster.s3.delete(&marker);
    let has_finding =
        || cluster.leader().client().get("/health").unwrap().text.contains("\"bucket\"");
    poll_until("the finding", || has_finding().then_some(()));
    files.iter().for_each(|file| cluster.s3.delete(&cluster.object(file)));
    is_refused_for_the_outage(&cluster.send(LARGE));
    assert!(
        cluster.replica_report()["bucket"]["error"]
            .as_str()
            .unwrap()
            .contains("there is no marker")
    );
    assert_eq!(cluster.in_bucket(), [].into());

    cluster.s3.write(&marker, b"");
    poll_until("the cache to be uploaded", || (cluster.in_bucket() == files).then_some(()));
    poll_until("the finding to end", || (!has_finding()).then_some(()));
}

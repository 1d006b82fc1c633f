//! Wrong settings, and a server with a certificate of its own.

use crate::bucket::cluster::{BucketCluster, read_from_bucket, with};
use std::process::Command;
use zkpnet_test_support::s3::{S3Server, doctor};
use zkpnet_test_support::{free_port, poll_until, succeeded};

#[test]
#[ignore = "needs SeaweedFS"]
fn doctor_names_the_wrong_setting_and_nothing_shows_the_secret() {
    let mut cluster = BucketCluster::prepare(1, |_| S3Server::start());
    let sound = doctor(&cluster.s3.settings());
    assert!(sound.contains("this machine can use s3://keys/teams/zk"), "{sound}");
    let wrong_secret = with(cluster.s3.settings(), "ZKPNET_BUCKET__SECRET_ACCESS_KEY", "hunter2");
    let closed = format!("http://127.0.0.1:{}", free_port());
    for (settings, cause) in [
        (wrong_secret.clone(), "SignatureDoesNotMatch; check the credentials"),
        (with(cluster.s3.settings(), "ZKPNET_BUCKET__ENDPOINT", &closed), "Connection refused"),
        (
            with(cluster.s3.settings(), "ZKPNET_BUCKET__ENDPOINT", &format!("{closed}/keys/")),
            "without the bucket's name",
        ),
        (with(cluster.s3.settings(), "ZKPNET_BUCKET__URL", "keys"), "expected `s3://BUCKET`"),
        (
            with(cluster.s3.settings(), "ZKPNET_BUCKET__SECRET_ACCESS_KEY", ""),
            "its id and its secret",
        ),
    ] {
        let said = doctor(&settings);
        assert!(said.contains(cause) && !said.contains("hunter2"), "{said}");
    }

    cluster.found(&wrong_secret);
    poll_until("the cause in the log", || {
        cluster.log(0).contains("SignatureDoesNotMatch").then_some(())
    });
    assert_eq!(cluster.upload(b"a file").status, 503);
    assert!(!cluster.log(0).contains("hunter2"));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_worker_that_cannot_use_the_bucket_gets_its_files_through_a_coordinator() {
    let mut cluster = BucketCluster::prepare(1, |lab| {
        let [cert, key] = ["s3.pem", "s3.key"].map(|name| lab.path(name));
        let mut openssl = Command::new("openssl");
        openssl.args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=s3"]);
        openssl.args(["-addext", "subjectAltName=IP:127.0.0.1"]);
        succeeded(openssl.arg("-out").arg(&cert).arg("-keyout").arg(&key));
        S3Server::start_on("127.0.0.1", Vec::new(), Some([cert, key]))
    });
    let trust = ("ZKPNET_BUCKET__CA_FILE", cluster.lab.path("s3.pem").display().to_string());
    cluster.found(&with(cluster.no_cache(), trust.0, &trust.1));
    cluster.until_in_bucket();
    cluster.add_circuit();
    for (name, settings) in [("wary", Vec::new()), ("trusting", vec![trust])] {
        let task = cluster.submit(3_000_000);
        cluster.until_disks_are_empty();
        let (worker, pages) = cluster.worker(name, &settings);
        cluster.proved(&task);
        assert_eq!(read_from_bucket(&pages) > 3_000_000, name == "trusting");
        assert_eq!(worker.said().contains("certificate"), name == "wary", "{}", worker.said());
        worker.stop();
    }
}

#[test]
#[ignore = "needs SeaweedFS"]
fn a_leader_that_alone_cannot_use_the_bucket_hands_over() {
    let mut cluster = BucketCluster::start(3, |_, usual| usual);
    cluster.restart(0, &with(cluster.s3.settings(), "ZKPNET_BUCKET__SECRET_ACCESS_KEY", "wrong"));
    poll_until("it to lead and to hand over", || {
        let has_handed_over =
            cluster.log(0).contains("cannot use the bucket: another member leads");
        if !has_handed_over && cluster.leader().name != cluster.hosts[0].name {
            cluster.operate(&["transfer-leader", &cluster.hosts[0].name]);
        }
        has_handed_over.then_some(())
    });
    poll_until("an upload", || (cluster.upload(b"a file").status == 201).then_some(()));
}

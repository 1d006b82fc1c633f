//! What users do, on a cluster with a bucket.

use crate::acceptance::{self, CANARY, Service};
use crate::bucket::cluster::{BucketCluster, LARGE, key_digest, on_disk, read_from_bucket};
use std::process::Command;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::s3::SECRET;
use zkpnet_test_support::{poll_until, said_with};

#[test]
#[ignore = "needs SeaweedFS"]
fn the_main_job_passes_and_only_the_leader_and_the_bucket_get_the_files() {
    let cluster = BucketCluster::start(3, |_, usual| usual);
    let (_gateway, gateway) = cluster.lab.gateway(&cluster.hosts, &[]);
    let (worker, pages) = cluster.worker("worker-1", &[]);
    poll_until("the gateway", || {
        gateway.get("/readyz").ok().filter(|response| response.status == 200)
    });
    let token = std::fs::read_to_string(cluster.lab.path("token")).unwrap();
    let url = format!("http://{}", gateway.address());
    acceptance::main_job(&Service { url, api_key: Some(token.trim().to_owned()), ca_file: None });

    assert!(cluster.in_bucket().contains(&key_digest()));
    // The large witness alone has 10 MB.
    assert!(read_from_bucket(&pages) > 10_000_000);
    assert!(!worker.said().contains("asks a coordinator"), "{}", worker.said());
    let mut search = Command::new("grep");
    search.args(["--recursive", "--files-with-matches", CANARY]).arg(cluster.s3.folder());
    said_with(1, &search.bounded_output().unwrap());
    for log in (0..3).map(|number| cluster.log(number)).chain([worker.said()]) {
        assert!(![SECRET, CANARY, "X-Amz-"].iter().any(|secret| log.contains(secret)), "{log}");
    }
    cluster.until_healthy();
    let said = cluster.command(&["doctor"]).bounded_output().unwrap().stdout;
    let prefix = format!("s3://keys/teams/zk/{} is in use", cluster.cluster_id());
    assert!(String::from_utf8_lossy(&said).contains(&prefix));
}

#[test]
#[ignore = "needs SeaweedFS"]
fn what_the_leader_has_acknowledged_survives_the_loss_of_its_disk() {
    let mut cluster = BucketCluster::start(3, |_, usual| usual);
    cluster.add_circuit();
    let mut choose =
        cluster.command(&["circuit", "add", "--name", "age", "--check-inputs", "auto"]);
    said_with(0, &choose.bounded_output().unwrap());
    let task = cluster.submit(LARGE);
    let leader = cluster.leader().name.clone();
    let leader = cluster.hosts.iter().position(|host| host.name == leader).unwrap();
    cluster.coordinators[leader] = None;
    let lost = cluster.hosts.remove(leader);
    let input = cluster
        .in_bucket()
        .into_iter()
        .filter(|file| cluster.hosts.iter().all(|node| !on_disk(node).contains(file)));
    assert!(input.count() > 0, "the followers have all files");
    std::fs::remove_dir_all(lost.data).unwrap();

    let _worker = cluster.worker("worker-1", &[]);
    cluster.proved(&task);
    // The new leader needs the generator to check the input.
    cluster.proved(&cluster.submit(LARGE));
    poll_until("its removal", || {
        cluster.operate(&["remove", &lost.name, "--yes"]).status.success().then_some(())
    });
    cluster.until_healthy();
}

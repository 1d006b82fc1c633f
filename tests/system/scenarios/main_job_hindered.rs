//! The acceptance test on a cluster with a bucket and programs, while one part after the other
//! fails.

use crate::acceptance::{Service, main_job};
use crate::scenarios::support::{Cluster, LIMIT, Plan, bucket, checks, poll_until};

/// Does the main job, and checks that programs made its witness and its proofs. `meanwhile` runs
/// beside it.
fn does_main_job(cluster: &mut Cluster, meanwhile: impl FnOnce(&mut Cluster)) {
    let runs = |cluster: &Cluster| cluster.programs.as_ref().unwrap().runs();
    let before = runs(cluster);
    let url = format!("http://{}", cluster.api("gateway"));
    poll_until("the gateway to know a leader", || {
        let response = cluster.client("gateway", LIMIT).get("/api/v1/tasks");
        response.ok().filter(|response| response.status == 200)
    });
    std::thread::scope(|scope| {
        scope.spawn(|| main_job(&Service { url, api_key: None, ca_file: None }));
        meanwhile(cluster);
    });
    let [witnesses, proofs] = runs(cluster);
    assert!(
        witnesses > before[0] && proofs >= before[1] + 2,
        "{before:?}, then {witnesses} and {proofs}"
    );
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn users_do_the_main_job_while_the_bucket_a_worker_and_the_leader_fail() {
    let plan = Plan { has_extras: true, workers: 2, lease: "3s", ..Plan::default() };
    let mut cluster = Cluster::launch(&plan, |cluster| {
        // The commands upload pieces that need the default limit.
        for host in [&cluster.coordinators[..], &["gateway".to_owned()]].concat() {
            cluster.process(&host).set_variable("ZKPNET_HTTP__BODY_LIMIT_BYTES", "10MiB");
        }
    });
    poll_until("the bucket to be in use", || {
        let response = cluster.client(&cluster.leader(), LIMIT).get("/api/v1/cluster?files=true");
        response.ok().filter(|response| response.body["bucket"]["counted"] == true)
    });

    println!("the S3 server is down when the job begins");
    cluster.bucket().kill();
    does_main_job(&mut cluster, |cluster| {
        let leader = cluster.leader();
        let is_missed = || checks::metric(cluster, &leader, "zkpnet_bucket_up") == 0;
        poll_until("the leader to miss it", || is_missed().then_some(()));
        cluster.bucket().start_again();
    });

    println!("a worker is killed once a program has started");
    let before = cluster.programs.as_ref().unwrap().runs();
    does_main_job(&mut cluster, |cluster| {
        poll_until("a program", || {
            (cluster.programs.as_ref().unwrap().runs() != before).then_some(())
        });
        cluster.kill("worker-1");
    });

    println!("the leader and the other worker lose their disks, and no worker reaches the bucket");
    let leader = cluster.leader();
    for host in [leader.as_str(), "worker-1", "worker-2"] {
        cluster.lose_disk(host);
    }
    cluster.lab.cut("worker-1", bucket::HOST);
    cluster.start_host("worker-1");
    poll_until("its removal", || cluster.try_remove(&leader));
    does_main_job(&mut cluster, |_| {});
    assert_eq!(cluster.fallen(), Vec::<String>::new());
}

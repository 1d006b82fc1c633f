//! Another cluster with the same token appears at one of a worker's addresses.

use crate::operations::support::lab::{Host, JoinMode, Lab};
use crate::operations::support::{Client, Process, poll_until};

fn until_registered(worker: &Client, cluster: &[Host]) {
    poll_until("the worker to register", || {
        let health = worker.get("/health").ok()?.body;
        let is_there = |host: &Host| health["coordinator"] == format!("127.0.0.1:{}", host.grpc);
        cluster.iter().any(is_there).then_some(())
    });
}

#[test]
#[ignore = "is slow"]
fn a_worker_stays_with_its_cluster_while_that_answers_and_returns_to_it() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "own");
    let (first, own) = hosts.split_at(1);
    let start = |index| lab.coordinator(index, &JoinMode::Founds(&hosts));
    let mut processes: Vec<_> = hosts.iter().map(start).collect();
    lab.has_three_voters(&hosts[0]);
    // These two know only the address that the other cluster takes.
    let (_running, running) = lab.worker_with("running", first, &[]);
    let folder = [("ZKPNET_STORAGE__DATA_DIR", lab.path("kept").display().to_string())];
    let (stopped, _) = lab.worker_with("restarted", first, &folder);
    until_registered(&running, &hosts);
    poll_until("its file", || lab.path("kept/worker-cluster.txt").exists().then_some(()));
    stopped.stop();

    processes.remove(0).kill();
    let other = [Host { grpc: first[0].grpc, ..lab.host("other", "other") }];
    let _other = lab.coordinator(&other[0], &JoinMode::Founds(&other));
    lab.ready(&other[0]);
    let (_restarted, restarted) = lab.worker_with("restarted", first, &folder);
    let (_new, new) = lab.worker_with("new", &hosts, &[]);
    let workers = [running, restarted, new];
    workers.iter().for_each(|worker| until_registered(worker, own));

    // Now only the other cluster has a leader.
    processes.remove(0).kill();
    let (_undecided, undecided) = lab.worker_with("undecided", &hosts, &[]);
    for worker in workers.iter().chain([&undecided]) {
        poll_until("the worker to say why it waits", || {
            let problem = worker.get("/health").ok()?.body["problem"].to_string();
            problem.contains(&format!("refuses 127.0.0.1:{}", other[0].grpc)).then_some(())
        });
    }
    let taken = other[0].client().get("/api/v1/workers").unwrap().body;
    assert_eq!(taken["workers"].as_array().unwrap().len(), 0, "{taken}");

    // This looks like a restore, until the cluster comes back.
    processes.into_iter().for_each(Process::kill);
    workers.iter().for_each(|worker| until_registered(worker, &other));
    let _own: Vec<_> = own.iter().map(start).collect();
    workers.iter().chain([&undecided]).for_each(|worker| until_registered(worker, own));
}

//! Keys that the service prepares: with honest, lying and lost workers, and with lost points.

use crate::circuits::{CURVES, add, age_check, cluster, command, prove, task};
use proto::prepare_request::News;
use proto::worker_client::WorkerClient;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};
use tonic::transport::Channel;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::lab::{Host, JoinMode, Lab};
use zkpnet_test_support::{
    Client, DevNode, LIMIT, metric, poll_for, poll_until, said_with, succeeded, zkpnet,
};

#[allow(dead_code, unreachable_pub, clippy::all)]
pub(super) mod proto {
    include!("../../../proto/zkpnet/worker/v1/worker.rs");

    // The generator leaves these out, because the messages have secrets.
    impl std::fmt::Debug for MerkleWitness {
        fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            Ok(())
        }
    }

    impl std::fmt::Debug for WitnessPiece {
        fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            Ok(())
        }
    }

    impl std::fmt::Debug for UserInput {
        fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            Ok(())
        }
    }
}

const FALLBACK: &str = "proves with the original key";

/// The points that a worker makes for `age_check` with its constraints.
fn points(curve: &str) -> Vec<u8> {
    let key = age_check(curve, "circuit.zkey");
    let r1cs = age_check(curve, "circuit.r1cs");
    let (progress, stop) = Default::default();
    zkpnet_proof::circom::make_points(&key, Some(&r1cs), &progress, &stop).unwrap()
}

fn file_of(points: &[u8], data: &Path) -> PathBuf {
    data.join("keys/circuits").join(hex::encode(Sha256::digest(points)))
}

fn add_age(client: &Client, curve: &str) -> std::process::Command {
    add(client, "age", curve, Some(&age_check(curve, "circuit.zkey")))
}

fn until_state(client: &Client, state: &str) -> Value {
    // A worker prepares with the lowest priority, so this may wait for all other tests.
    poll_for(4 * LIMIT, &format!("the preparation to be {state}"), || {
        let circuit = client.get("/api/v1/circuits/age").ok()?.body;
        (circuit["preparation"] == state).then_some(circuit)
    })
}

fn proves_at_once(client: &Client, curve: &str) {
    let proved = task(&prove(client, "age", &age_check(curve, "input.json")));
    assert_eq!((&proved["status"], &proved["attempts"]), (&"completed".into(), &1.into()));
}

fn request_in(lab: &Lab, client: &Client) {
    succeeded(add_age(client, "bn128").arg("--token-file").arg(lab.path("token")));
    let mut prepare = command(client, &["circuit", "prepare", "age", "--token-file"]);
    let said = succeeded(prepare.arg(lab.path("token")));
    assert!(said.contains("prepared key: waiting"), "{said}");
}

#[test]
#[ignore = "is slow"]
fn a_single_node_prepares_a_key_proves_with_it_and_goes_back() {
    for (curve, _) in CURVES {
        let folder = tempfile::tempdir().unwrap();
        let node = DevNode::start(folder.path(), &[]);
        let client = &node.client;
        let points = points(curve);
        let stored = || client.get("/api/v1/usage").unwrap().body["stored_bytes"].as_u64().unwrap();
        let loaded = || {
            let page = client.get("/metrics").unwrap().text;
            (metric(&page, "zkpnet_prover_keys"), metric(&page, "zkpnet_prover_key_bytes"))
        };
        succeeded(&mut add_age(client, curve));
        proves_at_once(client, curve);
        let before = stored();
        let (keys, bytes) = loaded();

        let said = succeeded(&mut command(client, &["circuit", "prepare", "age", "--wait"]));
        assert!(said.contains("prepared key: ready"), "{said}");
        assert!(file_of(&points, folder.path()).exists());
        assert_eq!(stored(), before + points.len() as u64);
        proves_at_once(client, curve);
        assert!(
            loaded().0 == keys && loaded().1 != bytes,
            "the prepared key took the other's place"
        );
        assert!(!node.said().contains(FALLBACK));

        let said = succeeded(&mut command(client, &["circuit", "prepare", "age", "--off"]));
        assert!(!said.contains("prepared key"), "{said}");
        assert_eq!(stored(), before);
        poll_until("the points to go", || {
            (!file_of(&points, folder.path()).exists()).then_some(())
        });
        proves_at_once(client, curve);
    }
}

#[test]
#[ignore = "is slow"]
fn a_key_that_cannot_be_prepared_or_is_prepared_already_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let files = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let run =
        |args: &[&str]| command(&node.client, &["circuit"]).args(args).bounded_output().unwrap();
    for (name, reason) in
        [("none", "not known"), ("range", "built in"), ("merkle-poseidon-4", "built in")]
    {
        let said = said_with(1, &run(&["prepare", name]));
        assert!(said.contains(reason), "{said}");
    }
    let prepared = files.path().join("prepared.zkey");
    let [key, r1cs] = ["circuit.zkey", "circuit.r1cs"].map(|file| age_check("bn128", file));
    succeeded(zkpnet().args(["zkey", "prepare"]).arg(key).arg(&prepared).arg("--r1cs").arg(r1cs));
    succeeded(&mut add(&node.client, "age", "bn128", Some(&prepared)));
    for args in [&["show", "age"][..], &["prepare", "age", "--wait"]] {
        assert!(said_with(0, &run(args)).contains("prepared key: included"));
    }
    assert!(said_with(1, &run(&["prepare", "age", "--off"])).contains("original key"));
}

#[test]
#[ignore = "is slow"]
fn points_that_are_damaged_or_not_in_a_backup_fail_no_task_and_are_made_again() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &long_leases());
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let points = points("bn128");
    request_in(&lab, &client);
    let worker = lab.worker(&hosts);
    until_state(&client, "ready");
    said_with(0, &lab.backup(&hosts[0], &lab.path("backup")));

    let file = file_of(&points, &hosts[0].data);
    std::fs::write(&file, vec![7; points.len()]).unwrap();
    proves_at_once(&client, "bn128");
    poll_until("the worker's warning", || worker.said().contains(FALLBACK).then_some(()));
    let health = client.get("/health").unwrap().body;
    assert_eq!(health["status"], "healthy", "{health}");
    poll_until("sound points", || (std::fs::read(&file).ok()? == points).then_some(()));
    drop((worker, coordinator));

    let host = lab.host("coordinator-9", "restored");
    said_with(0, &lab.restore(&lab.path("backup"), &host));
    let _coordinator = lab.coordinator_with(&host, &JoinMode::Has, &long_leases());
    lab.ready(&host);
    until_state(&host.client(), "waiting");
    let worker = lab.worker(std::slice::from_ref(&host));
    until_state(&host.client(), "ready");
    proves_at_once(&host.client(), "bn128");
    let digest = hex::encode(Sha256::digest(&points));
    poll_until("the worker to fetch the points", || worker.said().contains(&digest).then_some(()));
    assert!(!worker.said().contains(FALLBACK));
}

/// A worker that the test plays. It proves nothing, and is lost when it stops calling.
struct MockWorker {
    runtime: tokio::runtime::Runtime,
    client: WorkerClient<Channel>,
    token: String,
    job: Option<proto::PreparationJob>,
}

impl MockWorker {
    fn at(lab: &Lab, host: &Host) -> Self {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let endpoint = Channel::from_shared(format!("http://127.0.0.1:{}", host.grpc)).unwrap();
        let client = WorkerClient::new(runtime.block_on(endpoint.connect()).unwrap());
        let token =
            format!("Bearer {}", std::fs::read_to_string(lab.path("token")).unwrap().trim());
        let mut mock = Self { runtime, client, token, job: None };
        let worker = "mock".to_owned();
        let work = proto::WorkRequest {
            worker,
            session: 7,
            capacity: 1,
            holds: Some(Default::default()),
            ..Default::default()
        };
        poll_until("the registration", || {
            let request = mock.request(work.clone());
            mock.runtime.block_on(mock.client.work(request)).ok()
        });
        mock
    }

    fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        request.metadata_mut().insert("authorization", self.token.parse().unwrap());
        request
    }

    /// Returns how many bytes the leader has. Without news, the worker takes a new job.
    fn call(&mut self, update: Option<News>) -> u64 {
        let job = self.job.clone();
        let memory_bytes = if update.is_none() { u64::MAX } else { 0 };
        let message = proto::PrepareRequest {
            worker: "mock".into(),
            session: 7,
            memory_bytes,
            job,
            news: update,
        };
        let reply = poll_until("a response", || {
            let request = self.request(message.clone());
            self.runtime.block_on(self.client.prepare(request)).ok()
        });
        self.job = reply.get_ref().job.clone();
        reply.get_ref().received
    }

    fn take(&mut self, attempt: u32) {
        poll_until("a job", || {
            self.call(None);
            self.job.as_ref().filter(|job| job.attempt == attempt).map(drop)
        });
    }

    fn send(&mut self, whole: &[u8], offset: usize, chunk: &[u8]) -> u64 {
        let digest = Sha256::digest(whole).to_vec();
        let offset = offset as u64;
        self.call(Some(News::Piece(proto::PointsPiece { digest, offset, bytes: chunk.to_vec() })))
    }
}

fn long_leases() -> [(&'static str, String); 1] {
    [("ZKPNET_TASKS__LEASE_DURATION", "10m".to_owned())]
}

#[test]
#[ignore = "is slow"]
fn wrong_points_of_a_worker_are_refused_until_the_attempts_are_used_up() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &long_leases());
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let sound = points("bn128");
    request_in(&lab, &client);
    let mut mock = MockWorker::at(&lab, &hosts[0]);
    let mut swapped = sound.clone();
    let mut renumbered = sound.clone();
    swapped[32..32 + 128].rotate_left(64);
    renumbered[0] = 99;
    let longer = [&sound[..], &[0]].concat();
    let cases = [
        (&swapped, &swapped, "do not follow from the others"),
        (&renumbered, &renumbered, "other sections"),
        (&longer, &longer, "size or digest"),
        (&sound, &swapped, "size or digest"),
    ];
    for (attempt, (named, sent, reason)) in (1..).zip(cases) {
        mock.take(attempt);
        mock.send(named, 0, sent);
        let circuit = until_state(&client, "waiting");
        assert!(circuit["preparation_error"].as_str().unwrap().contains(reason), "{circuit}");
    }
    mock.take(5);
    mock.call(Some(News::Failure(format!("tired of {}", "12345".repeat(9)))));
    let circuit = until_state(&client, "failed");
    assert_eq!(circuit["preparation_error"], "tired of [not shown]");
    mock.call(None);
    assert_eq!(mock.job, None);
    poll_until("the wrong points to go", || {
        let is_gone = |points: &&Vec<u8>| !file_of(points, &hosts[0].data).exists();
        [&swapped, &renumbered].iter().all(is_gone).then_some(())
    });

    request_in(&lab, &client);
    mock.take(1);
    mock.send(&sound, 0, &sound);
    assert_eq!(until_state(&client, "ready").get("preparation_error"), None);
}

fn leader(hosts: &[Host]) -> usize {
    let leads = |host: &Host| {
        host.client().get("/health").is_ok_and(|health| health.body["raft"]["is_leader"] == true)
    };
    poll_until("a leader", || hosts.iter().position(leads))
}

#[test]
#[ignore = "is slow"]
fn a_new_leader_takes_the_points_of_the_same_attempt() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let start = |host| Some(lab.coordinator_with(host, &JoinMode::Founds(&hosts), &long_leases()));
    let mut coordinators: Vec<_> = hosts.iter().map(start).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    let first = leader(&hosts);
    let points = points("bn128");
    request_in(&lab, &hosts[first].client());
    let mut mock = MockWorker::at(&lab, &hosts[first]);
    mock.take(1);
    mock.call(Some(News::Percent(40)));
    let said = succeeded(&mut command(&hosts[first].client(), &["circuit", "show", "age"]));
    assert!(said.contains("prepared key: preparing, 40 %"), "{said}");
    assert_eq!(mock.send(&points, 0, &points[..100]), 100);

    coordinators[first].take().unwrap().kill();
    let second = &hosts[leader(&hosts)];
    let mut mock = MockWorker { job: mock.job.clone(), ..MockWorker::at(&lab, second) };
    assert_eq!(mock.send(&points, 100, &points[100..]), 0);
    assert_eq!(mock.job.as_ref().unwrap().attempt, 1);
    assert_eq!(mock.send(&points, 0, &points), points.len() as u64);
    until_state(&second.client(), "ready");
    poll_until("both coordinators to have the points", || {
        (hosts.iter().filter(|node| file_of(&points, &node.data).exists()).count() == 2)
            .then_some(())
    });
}

#[test]
#[ignore = "is slow"]
fn the_key_of_a_lost_worker_goes_to_another_one() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let (_coordinators, _gateway, client) = cluster(&lab, &hosts);
    request_in(&lab, &client);
    poll_until("a job", || {
        // It sends no heartbeats, so it may be lost before it has asked.
        let mut mock = MockWorker::at(&lab, &hosts[0]);
        mock.call(None);
        mock.job.take()
    });
    let circuit = until_state(&client, "waiting");
    assert_eq!(circuit["preparation_error"], "the worker was lost or restarted");
    let _worker = lab.worker(&hosts);
    assert_eq!(until_state(&client, "ready").get("preparation_error"), None);
}

//! The CPU time that a task of a circom circuit costs the leader, over what it costs a worker.
//!
//! `cargo bench --bench fleet -- FOLDER` takes a folder with a circuit's files and its
//! `input.json`. It starts three coordinators and a gateway, and needs Linux.
//!
//! A real worker first proves a few tasks with AVX2. Then clients fill the queue through the
//! gateway, one task to a request. At last, simulated workers empty it over gRPC, as fast as the
//! leader lets them, while the clients submit as many tasks again. Every proof is verified.
//!
//! The coordinators get `ZKPNET_TASKS__CHECK_INPUTS`, which is `worker` unless set. They also get
//! `ZKPNET_VERIFIER__THREADS` and `ZKPNET_HTTP__WORKERS`, to have the pools of a larger machine.

use crate::workers::{Simulated, Tally};
use num_bigint::BigUint;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use zkpnet_base::tls::ClusterToken;
use zkpnet_ledger::CircuitId;
use zkpnet_rpc::{ClientOptions, RemoteCoordinator};
use zkpnet_test_support::lab::{Host, JoinMode, Lab, proved};
use zkpnet_test_support::{Client, Process, poll_until, succeeded, zkpnet};

const CLIENTS: u64 = 128;
/// For each of the two rounds.
const TASKS: u64 = CLIENTS * 80;
const WORKERS: u64 = 128;
/// CPU time is counted in steps of 10 ms, so the real worker proves for at least this long.
const WARM_TIME: Duration = Duration::from_secs(8);

/// The name and the CPU time in milliseconds of each thread of a process, by the thread's id.
struct Threads(BTreeMap<String, (String, f64)>);

impl Threads {
    fn of(process: &Process) -> Self {
        let threads = std::fs::read_dir(format!("/proc/{}/task", process.id())).unwrap();
        let read = |thread: std::fs::DirEntry| {
            let text = |name| std::fs::read_to_string(thread.path().join(name)).ok();
            let nanos: f64 = text("schedstat")?.split(' ').next()?.parse().ok()?;
            let id = thread.file_name().into_string().ok()?;
            Some((id, (text("comm")?.trim().to_owned(), nanos / 1e6)))
        };
        Self(threads.flatten().filter_map(read).collect())
    }

    fn since(mut self, earlier: &Self) -> Self {
        for (id, (_, ms)) in &mut self.0 {
            *ms -= earlier.0.get(id).map_or(0.0, |(_, ms)| *ms);
        }
        self
    }
}

/// The CPU time of a process in milliseconds, with that of threads that have ended.
fn cpu_ms(process: &Process) -> f64 {
    let text = std::fs::read_to_string(format!("/proc/{}/stat", process.id())).unwrap();
    let ticks = text.rsplit_once(") ").unwrap().1.split(' ').skip(11).take(2);
    ticks.map(|ticks| ticks.parse::<f64>().unwrap() * 10.0).sum()
}

fn submit(client: &Client, body: &str) -> String {
    let response = client.send("POST", "/api/v1/circuits/bench/prove", &[], body.as_bytes());
    let response = response.unwrap();
    assert_eq!(response.status, 202, "{}", response.text);
    response.body["task_id"].as_str().unwrap().to_owned()
}

/// A real worker's CPU time for a warm task, and what it reports: the proof, then the signals.
fn real_worker(lab: &Lab, hosts: &[Host], client: &Client, body: &str) -> (f64, Vec<u8>) {
    let settings = [("ZKPNET_PROVER__INSTRUCTIONS", "avx2".to_owned())];
    let (worker, _) = lab.worker_with("real", hosts, &settings);
    let task = proved(client, &submit(client, body));
    let cold = cpu_ms(&worker);
    let began = Instant::now();
    let mut count = 0;
    while count < 3 || began.elapsed() < WARM_TIME {
        proved(client, &submit(client, body));
        count += 1;
    }
    let warm = (cpu_ms(&worker) - cold) / f64::from(count);
    worker.stop();
    let mut proof = hex::decode(task["proof"].as_str().unwrap().trim_start_matches("0x")).unwrap();
    for signal in task["snarkjs"]["publicSignals"].as_array().unwrap() {
        let mut bytes = signal.as_str().unwrap().parse::<BigUint>().unwrap().to_bytes_le();
        bytes.resize(32, 0);
        proof.extend(bytes);
    }
    (warm, proof)
}

fn fill_queue(address: &str, body: &str) {
    std::thread::scope(|scope| {
        for _ in 0..CLIENTS {
            // Each has a connection of its own.
            let own = Client::new(address);
            scope.spawn(move || (0..TASKS / CLIENTS).for_each(|_| drop(submit(&own, body))));
        }
    });
}

async fn empty_queue(options: ClientOptions, proof: Vec<u8>) {
    let tally = Arc::new(Tally::default());
    for number in 0..WORKERS {
        let circuit = CircuitId::users("bench").unwrap();
        let proof = proof.clone();
        let worker = Simulated {
            number,
            capacity: 4,
            circuit,
            proof,
            proving_ms: 0..1,
            tally: tally.clone(),
        };
        actix_rt::spawn(worker.work(Arc::new(RemoteCoordinator::new(options.clone()).unwrap())));
    }
    let began = Instant::now();
    while tally.finished.load(Ordering::Relaxed) < 2 * TASKS {
        assert_eq!(tally.refused.load(Ordering::Relaxed), 0, "proofs were refused");
        assert!(began.elapsed() < Duration::from_secs(600), "the queue does not get empty");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

pub(crate) fn run(folder: &Path) {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let choice = std::env::var("ZKPNET_TASKS__CHECK_INPUTS").unwrap_or("worker".to_owned());
    let mut settings = vec![
        ("ZKPNET_TASKS__CHECK_INPUTS", choice),
        ("ZKPNET_TASKS__LEASE_DURATION", "30s".to_owned()),
    ];
    let pools = ["ZKPNET_VERIFIER__THREADS", "ZKPNET_HTTP__WORKERS"];
    settings.extend(pools.into_iter().filter_map(|name| Some((name, std::env::var(name).ok()?))));
    let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &settings);
    let coordinators: Vec<Process> = hosts.iter().map(start).collect();
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    poll_until("the gateway", || {
        client.get("/readyz").ok().filter(|response| response.status == 200)
    });
    let mut add = zkpnet();
    add.args(["circuit", "add", "--name", "bench", "--server", client.address(), "--token-file"]);
    let is_key = |file: std::fs::DirEntry| {
        file.path().extension().is_some_and(|extension| extension == "zkey")
    };
    let has_key = folder.read_dir().unwrap().flatten().any(is_key);
    succeeded(add.arg(lab.path("token")).arg(folder).args((!has_key).then_some("--dev-key")));
    let inputs = std::fs::read_to_string(folder.join("input.json")).unwrap();
    let body = format!("{{\"inputs\":{inputs}}}");
    let (worker_ms, proof) = real_worker(&lab, &hosts, &client, &body);

    let raft = |host: &Host| -> Value { host.client().get("/health").unwrap().body["raft"].take() };
    let at = hosts.iter().position(|host| raft(host)["is_leader"] == true).unwrap();
    let leader = &coordinators[at];
    let term = raft(&hosts[at])["term"].take();
    println!("a warm task takes a worker {worker_ms:.0} ms; the leader is process {}", leader.id());
    let show = |what: &str, ms: f64, tasks: u64| {
        let each = ms / tasks as f64;
        println!("{what:<32} {each:>7.3} ms a task, {:.4} of a worker's", each / worker_ms);
    };
    let before = cpu_ms(leader);
    let threads = Threads::of(leader);
    let began = Instant::now();
    fill_queue(client.address(), &body);
    show("accepting", cpu_ms(leader) - before, TASKS);
    let token = ClusterToken::from_text(std::fs::read_to_string(lab.path("token")).unwrap().trim());
    let address = format!("127.0.0.1:{}", hosts[at].grpc);
    let options = ClientOptions { coordinators: vec![address], token, tls: None };
    let filling = began.elapsed();
    let gateway = client.address();
    std::thread::scope(|scope| {
        scope.spawn(|| fill_queue(gateway, &body));
        actix_rt::System::new().block_on(empty_queue(options, proof));
    });
    show("everything", cpu_ms(leader) - before, 2 * TASKS);
    let mut threads: Vec<_> = Threads::of(leader).since(&threads).0.into_values().collect();
    threads.sort_by(|a, b| b.1.total_cmp(&a.1));
    for (name, ms) in threads.iter().take(32).filter(|(_, ms)| *ms > threads[0].1 / 20.0) {
        show(&format!("  thread {name}"), *ms, 2 * TASKS);
    }
    println!("{TASKS} tasks took {filling:.1?} to queue, and both rounds {:.1?}", began.elapsed());
    let failed = client.get("/api/v1/tasks?status=failed").unwrap().body["tasks"].take();
    assert_eq!(failed.as_array().map(Vec::len), Some(0), "{failed}");
    assert_eq!(raft(&hosts[at])["term"], term, "there was an election");
}

//! A thousand workers and a hundred thousand queued tasks on the leader of three nodes.
//!
//! The benchmark shows whether the leader keeps up its heartbeats, whether it assigns tasks as fast
//! as workers finish them, and how much memory a queued task takes.
//!
//! The workers are simulated. Each proves one task at a time, takes one to four seconds for it, and
//! reports a proof that was made once (all tasks have the same statement). Half of the workers hold
//! their next task while they prove, as workers do by default; the other half show the difference.
//! Everything after the report is real: every proof is verified, and three nodes commit every
//! decision.
//!
//! The benchmark prints figures. It asserts only what must hold on any machine: no election, and no
//! refused proof.
//!
//! With the folder of a circom circuit as its argument, it runs [`circom`] instead.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, missing_docs)]

mod circom;
#[path = "../support/mod.rs"]
mod support;
mod workers;

use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use workers::{Simulated, Tally};
use zkpnet_actors::coordinator::key_keeper::registration;
use zkpnet_actors::coordinator::raft_node::RaftNode;
use zkpnet_actors::coordinator::scheduler::Scheduler;
use zkpnet_actors::coordinator::verifier::Verifier;
use zkpnet_actors::coordinator::worker_registry::{LeaseTimes, WorkerRegistry};
use zkpnet_actors::runtime::{CpuPool, Supervisor};
use zkpnet_base::codec;
use zkpnet_builtin::catalog;
use zkpnet_ledger::{Circuit, CircuitId, Command, Digest, Policy};
use zkpnet_proof::{Bytes32, CircuitInput, MerkleWitness, ProvingKey};
use zkpnet_raft::{InProcessNetwork, Member, NodeId, RaftConfig, RaftService};
use zkpnet_sealing::DataKey;

const WORKERS: u64 = 1_000;
const TASKS: u64 = 100_000;
const SUBMITTERS: u64 = 64;
/// How long the workers prove.
const WORK: Duration = Duration::from_secs(30);
const LEASE: Duration = Duration::from_secs(30);

/// How long a simulated worker takes for a proof: 2.5 s on average.
const PROVING_MS: std::ops::Range<u64> = 1_000..4_000;

/// The statement that all tasks share, and its proof.
struct Statement {
    circuit: Circuit,
    input: CircuitInput,
    public_inputs: Vec<Digest>,
    proof: Vec<u8>,
}

fn statement() -> Statement {
    let spec = catalog::find("merkle-poseidon-4").unwrap();
    let key = ProvingKey::generate(spec, &mut ChaCha20Rng::seed_from_u64(1)).unwrap();
    let witness = MerkleWitness::open(&[Bytes32::new([7; 32]), Bytes32::new([8; 32])], 0).unwrap();
    let input = CircuitInput::MerklePoseidon(witness);
    Statement {
        circuit: registration(CircuitId::new(spec.name).unwrap(), &key),
        public_inputs: input
            .public_inputs()
            .unwrap()
            .iter()
            .map(|x| Digest(*x.as_bytes()))
            .collect(),
        proof: key.prove(&input).unwrap().as_bytes().to_vec(),
        input,
    }
}

fn task(statement: &Statement, data_key: &DataKey, number: u64) -> Command {
    let input = codec::encode(&statement.input).unwrap();
    let sealed = data_key.seal(support::task_id(number), &input, 0).unwrap();
    support::submit(number, statement.circuit.id.clone(), statement.public_inputs.clone(), sealed)
}

/// Resident memory of this process, as the kernel reports it.
fn resident_bytes() -> u64 {
    let text = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    text.split(' ').nth(1).and_then(|pages| pages.parse::<u64>().ok()).unwrap_or(0) * 4096
}

async fn three_nodes(
    folder: &std::path::Path,
) -> (RaftService, zkpnet_raft::EventStream, Vec<RaftService>) {
    let network = InProcessNetwork::default();
    let mut started = Vec::new();
    for id in (1..=3).map(NodeId) {
        let config = RaftConfig {
            heartbeat: Duration::from_millis(100),
            election_timeout_min: Duration::from_millis(400),
            election_timeout_max: Duration::from_millis(700),
            ..RaftConfig::new(id, folder.join(id.to_string()))
        };
        started.push(RaftService::start(config, network.transport(id)).await.unwrap());
    }
    let members: BTreeMap<_, _> = (1..=3)
        .map(|id| (NodeId(id), Member::new(format!("node-{id}"), format!("node-{id}:1"))))
        .collect();
    started[0].0.initialize(members).await.unwrap();
    let leader = loop {
        if let Some(at) = started.iter().position(|(raft, _)| raft.status().is_leading()) {
            break at;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    let (raft, events) = started.swap_remove(leader);
    (raft, events, started.into_iter().map(|(raft, _)| raft).collect())
}

async fn submit_all(raft: &RaftService, statement: &Arc<Statement>, data_key: &DataKey) {
    let next = Arc::new(AtomicU64::new(0));
    let mut submitters = tokio::task::JoinSet::new();
    for _ in 0..SUBMITTERS {
        let raft = raft.clone();
        let statement = statement.clone();
        let data_key = data_key.clone();
        let next = next.clone();
        submitters.spawn(async move {
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= TASKS {
                    return;
                }
                raft.propose(task(&statement, &data_key, number)).await.unwrap().reply.unwrap();
            }
        });
    }
    while let Some(done) = submitters.join_next().await {
        done.unwrap();
    }
}

async fn run() {
    let folder = tempfile::tempdir().unwrap();
    let statement = Arc::new(statement());
    let data_key = DataKey::from_bytes(&[9; 32]);
    let (raft, events, others) = three_nodes(folder.path()).await;
    let policy =
        Policy { open_tasks_max: u64::MAX, open_input_bytes_max: u64::MAX, ..Policy::default() };
    raft.propose(Command::SetPolicy(policy.clone())).await.unwrap().reply.unwrap();
    let circuit = Box::new(statement.circuit.clone());
    raft.propose(Command::RegisterCircuit(circuit)).await.unwrap().reply.unwrap();

    let before = resident_bytes();
    let began = Instant::now();
    submit_all(&raft, &statement, &data_key).await;
    let took = began.elapsed();
    let each = (resident_bytes() - before) / TASKS / 3;
    println!(
        "{TASKS} tasks queued in {:.1} s, {:.0}/s",
        took.as_secs_f64(),
        TASKS as f64 / took.as_secs_f64()
    );
    println!(
        "memory per queued task and node: {each} bytes \
         (growth of the process with three nodes, by 3)"
    );

    let (supervisor, _given_up) = Supervisor::launch();
    let node = RaftNode::launch(&supervisor, raft.clone(), events).await;
    let verifier =
        Verifier::launch(&supervisor, CpuPool::start("verifier", 2, 2_048).unwrap()).await;
    let times = LeaseTimes { lease: LEASE, attempt_max: LEASE, stall_max: LEASE };
    let registry = WorkerRegistry::launch(
        &supervisor,
        node.clone(),
        verifier,
        data_key,
        times,
        Default::default(),
        false,
    )
    .await;
    let _scheduler = Scheduler::launch(&supervisor, node, registry.clone(), policy).await;

    let term = raft.status().term;
    // One for the workers of capacity 1, one for those of capacity 2.
    let tallies = [Arc::new(Tally::default()), Arc::new(Tally::default())];
    let began = Instant::now();
    for number in 0..WORKERS {
        let worker = Simulated {
            number,
            capacity: 1 + number as u32 % 2,
            circuit: statement.circuit.id.clone(),
            proof: statement.proof.clone(),
            proving_ms: PROVING_MS,
            tally: tallies[number as usize % 2].clone(),
        };
        actix_rt::spawn(worker.work(Arc::new(registry.clone())));
    }
    let mut silence_max = Duration::ZERO;
    while began.elapsed() < WORK {
        tokio::time::sleep(Duration::from_millis(20)).await;
        let heard =
            others.iter().filter_map(RaftService::leader_heard_ago).max().unwrap_or_default();
        silence_max = silence_max.max(heard);
    }
    let took = began.elapsed().as_secs_f64();
    let of = |count: &AtomicU64| count.load(Ordering::Relaxed);
    let sum =
        |count: fn(&Tally) -> &AtomicU64| tallies.iter().map(|tally| of(count(tally))).sum::<u64>();
    let (finished, waits) = (sum(|tally| &tally.finished), sum(|tally| &tally.waits));
    let mean_proving = (PROVING_MS.start + PROVING_MS.end) as f64 / 2_000.0;
    println!(
        "{WORKERS} workers for {took:.0} s: {waits} leases handed out, \
         {finished} proofs verified and committed"
    );
    println!(
        "{:.0} proofs/s; {WORKERS} workers that never wait would make {:.0}/s",
        finished as f64 / took,
        WORKERS as f64 / mean_proving
    );
    for (capacity, tally) in (1..).zip(&tallies) {
        println!(
            "between two proofs of a worker that holds up to {capacity}: {:.2} ms on average",
            of(&tally.idle_us) as f64 / of(&tally.waits).max(1) as f64 / 1_000.0
        );
    }
    println!("longest silence of the leader at a follower: {} ms", silence_max.as_millis());
    assert_eq!(sum(|tally| &tally.refused), 0, "proofs were refused");
    assert_eq!(raft.status().term, term, "there was an election");
    assert!(raft.status().is_leading(), "the leader lost its majority");
    supervisor.retire().await;
    for node in others.iter().chain([&raft]) {
        node.shutdown().await.unwrap();
    }
}

fn main() {
    // `cargo test` also runs benchmarks, to check that they build. Only `cargo bench --bench fleet`
    // measures.
    if std::env::args().all(|argument| argument != "--bench") {
        return;
    }
    if let Some(folder) = std::env::args().skip(1).find(|argument| argument != "--bench") {
        return circom::run(folder.as_ref());
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    actix_rt::System::with_tokio_rt(move || runtime).block_on(run());
}

//! How much one ledger carries: 10,000 workers and a million waiting tasks, and the same with a
//! tenth and a hundredth of both.
//!
//! `cargo run --release -p zkpnet-ledger --example scale`, or with a number of tasks for one size.
//!
//! Times are processor time of one thread. Nothing is written to a disk or sent over a network.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

#[path = "../../base/codec.rs"]
#[allow(dead_code, unreachable_pub, reason = "only encoding and decoding are measured")]
mod codec;
#[path = "../../../benches/support/counting.rs"]
mod counting;

use counting::bytes_in_use;
use std::collections::{BTreeSet, VecDeque};
use std::hint::black_box;
use uuid::Uuid;
use zkpnet_ledger::*;

const TERM: Term = Term(1);
const TENANTS: u64 = 16;
const CIRCUITS: u64 = 8;
/// For each worker this many tasks wait.
const TASKS_PER_WORKER: u64 = 100;
/// As in the scheduler, which places at most this many tasks in one round.
const ROUND: u64 = 256;
/// A worker proves two tasks at once, and holds two further ones.
const SLOTS: u32 = 2;
const INCARNATION: Incarnation = Incarnation(1);

struct World {
    ledger: Ledger,
    fleet: Vec<FleetMember>,
    index: u64,
    ids: u64,
    now: UnixMillis,
    /// The leased tasks, in the order of their leases.
    running: VecDeque<(TaskId, WorkerId)>,
}

fn circuit(number: u64) -> CircuitId {
    CircuitId::new(&format!("merkle-poseidon-{}", number % CIRCUITS)).unwrap()
}

fn worker(number: u64) -> WorkerId {
    WorkerId::new(&format!("prover-{number:05}.example")).unwrap()
}

impl World {
    fn new(workers: u64) -> Self {
        let now = UnixMillis(1_700_000_000_000);
        let ledger = Ledger::default();
        let fleet = Vec::new();
        let running = VecDeque::new();
        let mut world = Self { ledger, fleet, index: 0, ids: 0, now, running };
        world.apply(&Command::RaiseRules { to: RulesVersion::NEWEST });
        world.keep(u64::MAX);
        for number in 1..TENANTS {
            let name = TenantName::new(&format!("tenant-{number}")).unwrap();
            world.apply(&Command::AddTenant { name, quota: Quota::default(), at: now });
        }
        for number in 0..CIRCUITS {
            world.apply(&Command::RegisterCircuit(Box::new(Circuit {
                id: circuit(number),
                constraint_digest: Digest([1; 32]),
                proving_key: Digest([2; 32]),
                verifying_key: Digest([3; 32]),
                verifying_key_bytes: vec![4; 1_000],
                public_inputs: 1,
                key_origin: "dev".into(),
            })));
        }
        for number in 0..workers {
            world.register(number);
        }
        world
    }

    fn register(&mut self, number: u64) {
        self.apply(&Command::RegisterWorker {
            worker: worker(number),
            incarnation: INCARNATION,
            session: number,
            capacity: 2 * SLOTS,
            circuits: (0..CIRCUITS).map(circuit).collect(),
            version: "0.2.0".into(),
            at: self.now,
        });
        self.fleet.push(FleetMember {
            has_gpu: false,
            worker: worker(number),
            incarnation: INCARNATION,
            slots: SLOTS,
            is_on_trial: false,
            pauses: Default::default(),
            held_keys: std::sync::Arc::new([circuit(number), circuit(number + 1)].into()),
            memory_bytes: 16 << 30,
        });
    }

    fn apply(&mut self, command: &Command) {
        self.index += 1;
        let at = LogPosition { term: TERM, index: LogIndex(self.index) };
        let outcome = self.ledger.apply(at, command);
        assert!(outcome.reply.is_ok(), "{command:?}: {:?}", outcome.reply);
        black_box(outcome);
    }

    /// Sets how many finished tasks are kept.
    fn keep(&mut self, retention_count: u64) {
        self.apply(&Command::SetPolicy(Policy {
            open_tasks_max: u64::MAX,
            open_input_bytes_max: u64::MAX,
            retention_min_ms: 0,
            retention_count,
            ..Policy::default()
        }));
    }

    fn submit(&mut self) {
        self.ids += 1;
        // 10,000 tasks a second.
        self.now = self.now.plus(u64::from(self.ids.is_multiple_of(10)));
        let scattered = self.ids.wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let mut statement = [0; 32];
        statement[..8].copy_from_slice(&scattered.to_le_bytes());
        // The ids are like UUIDs of version 7: ascending, with scattered low bits.
        self.apply(&Command::Submit(vec![vec![NewTask {
            public_inputs: vec![Digest(statement)],
            sealed_input: vec![0; 600],
            ..NewTask::new(
                TaskId(Uuid::from_u64_pair(self.now.0 << 16, scattered)),
                TenantId(scattered >> 32 & (TENANTS - 1)),
                circuit(scattered >> 48),
                self.now,
            )
        }]]));
    }

    fn place(&self) -> Vec<Placement> {
        self.ledger.place(&self.fleet, self.now, ROUND as usize)
    }

    /// Leases the tasks to their workers, and starts them.
    fn lease(&mut self, placements: Vec<Placement>) {
        for placement in placements {
            let Placement { task, attempt, worker, incarnation } = placement;
            let term = TERM;
            let at = self.now;
            let grant = worker.clone();
            self.apply(&Command::GrantLease {
                term,
                task,
                attempt,
                worker: grant,
                incarnation,
                at,
            });
            self.apply(&Command::StartAttempt { task, attempt, worker: worker.clone(), at });
            self.running.push_back((task, worker));
        }
    }

    /// Completes the oldest leases, and submits as many tasks.
    fn complete(&mut self) {
        for _ in 0..ROUND {
            let (task, worker) = self.running.pop_front().unwrap();
            let result = Box::new(ProvenResult {
                proof: vec![0; 192],
                public_inputs: self.ledger.task(task).unwrap().public_inputs.clone(),
                verifying_key: Digest([3; 32]),
                proving_ms: 1_000,
                verifying_ms: 1,
            });
            let attempt = Attempt(1);
            let at = self.now;
            self.apply(&Command::CompleteTask { task, attempt, worker, result, at });
            self.submit();
        }
        if self.ledger.next_sweep_at().is_some_and(|due| due <= self.now) {
            self.apply(&Command::AdvanceClock { at: self.now });
        }
    }
}

/// Processor time of this thread in microseconds. This needs Linux.
fn processor_time() -> f64 {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
    text.split(' ').next().unwrap().parse::<f64>().unwrap() / 1_000.0
}

/// Returns the microseconds for each of `count` things that `work` does.
fn each(count: u64, work: impl FnOnce()) -> f64 {
    let began = processor_time();
    work();
    (processor_time() - began) / count as f64
}

/// Repeats something that changes nothing, because the time is counted in steps of milliseconds.
fn repeated<T>(work: impl Fn() -> T) -> f64 {
    let began = processor_time();
    for count in 1.. {
        black_box(work());
        let took = processor_time() - began;
        if took > 200_000.0 {
            return took / f64::from(count);
        }
    }
    unreachable!()
}

type Measurements = Vec<(&'static str, f64)>;

fn measure(tasks: u64) -> Measurements {
    let workers = tasks / TASKS_PER_WORKER;
    let mut world = World::new(workers);
    let before = bytes_in_use();
    let submitting = each(tasks, || (0..tasks).for_each(|_| world.submit()));
    let waiting_bytes = (bytes_in_use() - before) / tasks as usize;
    while world.running.len() < world.fleet.len() * 2 * SLOTS as usize {
        world.lease(world.place());
    }
    let mut measurements = vec![
        ("submit a task, µs", submitting),
        ("memory of a waiting task, bytes", waiting_bytes as f64),
    ];
    measurements.extend(rounds(&mut world, tasks));
    let heartbeats = |ledger: &Ledger| {
        for member in &world.fleet {
            let leases = ledger.leases_held_by(&member.worker);
            let leases: BTreeSet<_> = leases.map(|(task, lease)| (task, lease.attempt)).collect();
            black_box((ledger.worker(&member.worker).map(|worker| worker.state), leases));
        }
    };
    measurements.push(("heartbeat, µs", repeated(|| heartbeats(&world.ledger)) / workers as f64));
    measurements.push(("say when a waiting task will be proved, µs", etas(&world.ledger)));
    measurements.extend(recovery(world));
    measurements
}

/// The time for the task that workers get next. For one far back in the queue there is no answer.
fn etas(ledger: &Ledger) -> f64 {
    let (open, _) = ledger.open_tasks_after(None, usize::MAX);
    let tasks = open.into_iter().filter_map(|id| ledger.task(id));
    let waiting = tasks.filter(|task| task.status() == TaskStatus::Pending);
    let next = waiting.min_by_key(|task| task.sequence).unwrap();
    let slots = u64::from(SLOTS) * ledger.workers().count() as u64;
    assert!(ledger.forecast(next, ledger.now(), None, slots, &[]).starts_in_ms.is_some());
    repeated(|| ledger.forecast(next, ledger.now(), None, slots, &[]))
}

/// The life of tasks while as many are submitted as are completed.
fn rounds(world: &mut World, tasks: u64) -> Measurements {
    let rounds = (tasks / 10 / ROUND).max(80);
    let before = bytes_in_use();
    for _ in 0..rounds {
        world.complete();
        world.lease(world.place());
    }
    let finished_bytes = (bytes_in_use() - before) / (rounds * ROUND) as usize;
    world.keep(rounds * ROUND);
    let busy = repeated(|| {
        let fleet = &world.fleet;
        let now = world.now;
        (world.place(), world.ledger.recall(fleet, now), world.ledger.has_vacancy(fleet, now))
    });
    let mut completing = 0.0;
    let mut placing = 0.0;
    let mut leasing = 0.0;
    for round in 0..rounds {
        completing += each(rounds * ROUND, || world.complete());
        let placements = world.place();
        assert_eq!(placements.len() as u64, ROUND);
        if round % 16 == 0 {
            placing += repeated(|| world.place()) / (rounds.div_ceil(16) * ROUND) as f64;
        }
        leasing += each(rounds * ROUND, || world.lease(placements));
    }
    vec![
        ("memory of a finished task, bytes", finished_bytes as f64),
        ("place a task, 256 at once, µs", placing),
        ("lease and start it, µs", leasing),
        ("complete it, submit another and delete an old one, µs", completing),
        ("find that no worker has room, µs", busy),
        ("copy the list of workers, µs", repeated(|| world.fleet.clone())),
    ]
}

fn recovery(world: World) -> Measurements {
    let mut frames = Vec::new();
    let mut records = Vec::new();
    let mut restored = Ledger::default();
    let ledger = world.ledger;
    let count = ledger.records().count() as u64;
    let encoding = each(1, || {
        frames = ledger.stored_records().map(|record| codec::encode(&record).unwrap()).collect();
    });
    let bytes: usize = frames.iter().map(Vec::len).sum();
    let decoding = each(1, || {
        records = frames
            .iter()
            .map(|frame| codec::decode::<stored::StoredRecord>(frame).unwrap())
            .collect();
    });
    let restoring = each(1, || restored = Ledger::from_stored(records).unwrap());
    assert!(restored == ledger);
    vec![
        ("records", count as f64),
        ("their size, MB", bytes as f64 / 1e6),
        // Builds that decide alike have the same.
        ("their CRC-32", f64::from(crc32fast::hash(&frames.concat()))),
        ("encode them, ms", encoding / 1_000.0),
        ("decode them, ms", decoding / 1_000.0),
        ("restore the ledger, ms", restoring / 1_000.0),
    ]
}

fn main() {
    let sizes: Vec<u64> = match std::env::args().nth(1) {
        Some(tasks) => vec![tasks.parse().expect("a number of tasks")],
        None => vec![10_000, 100_000, 1_000_000],
    };
    let columns: Vec<Measurements> = sizes.iter().map(|tasks| measure(*tasks)).collect();
    let row = |name: &str, cells: Vec<String>| println!("| {name} | {} |", cells.join(" | "));
    row("waiting tasks", sizes.iter().map(u64::to_string).collect());
    println!("|{}", "---|".repeat(sizes.len() + 1));
    for (number, (name, _)) in columns[0].iter().enumerate() {
        let digits = |value: f64| if value < 100.0 { 2 } else { 0 };
        let cell =
            |column: &Measurements| format!("{:.*}", digits(column[number].1), column[number].1);
        row(name, columns.iter().map(cell).collect());
    }
}

//! Measures the limits that are compiled into the ledger, for each version of its rules.
//!
//! Replicas of two builds would differ if a limit changed within a version. Such a change needs a
//! new version of the rules (`docs/decisions/0011`).

use zkpnet_ledger::stored::{LogCommand, OldCommand, OldNewTask};
use zkpnet_ledger::{
    Attempt, AttemptEnd, Circuit, CircuitId, Command, Digest, IdempotencyKey, Incarnation, Ledger,
    LogIndex, LogPosition, Policy, Priority, Rejection, Reply, RulesVersion, TaskId, TaskStatus,
    TenantId, Term, UnixMillis, WorkerId,
};

/// Name, value in the first rules, value in the second.
const LIMITS: [(&str, usize, usize); 14] = [
    ("public inputs of a task", 16, 16),
    ("characters of a summary", 200, 200),
    ("attempts that a submission may ask for", 16, 16),
    ("keys that one task answers", 8, 1),
    ("leases of a worker", 1024, 1024),
    ("circuits of a worker", 1024, 1024),
    ("bytes of a worker's version", 64, 64),
    ("tasks that one command sweeps", 256, 256),
    ("workers", 10_000, 10_000),
    ("circuits", 10_000, 10_000),
    ("restarts of a worker that cost a task no attempt", 3, 3),
    ("attempts given back that a task remembers", 4, 4),
    ("minutes that the clock may step and everything ages", 100_000, 10),
    ("lost workers that make room for another", 0, 1),
];

struct World {
    ledger: Ledger,
    now: UnixMillis,
    ids: u128,
}

impl World {
    fn new(rules: RulesVersion) -> Self {
        let mut world =
            Self { ledger: Ledger::default(), now: UnixMillis(1_800_000_000_000), ids: 0 };
        if rules > RulesVersion::FIRST {
            world.tell(&Command::RaiseRules { to: rules }).unwrap();
        }
        world.tell(&circuit(0)).unwrap();
        world.sweep();
        world
    }

    fn tell(&mut self, command: &Command) -> Result<Reply, Rejection> {
        let at = LogPosition { term: Term(1), index: LogIndex(self.ledger.applied().0 + 1) };
        self.ledger.apply(at, command).reply
    }

    fn sweep(&mut self) {
        self.tell(&Command::AdvanceClock { at: self.now }).unwrap();
    }

    fn submit(&mut self, change: impl FnOnce(&mut OldNewTask)) -> Option<TaskId> {
        self.ids += 1;
        let id = TaskId(uuid::Uuid::from_u128(self.ids));
        let mut new = OldNewTask {
            id,
            tenant: TenantId::DEFAULT,
            circuit: circuit_id(0),
            public_inputs: vec![Digest([9; 32])],
            sealed_input: vec![7],
            fingerprint: Digest([8; 32]),
            idempotency_key: None,
            bypasses_cache: true,
            summary: None,
            priority: Priority::Normal,
            deadline_ms: None,
            max_attempts: None,
            at: self.now,
        };
        change(&mut new);
        let at = LogPosition { term: Term(1), index: LogIndex(self.ledger.applied().0 + 1) };
        let submit = LogCommand::Old(OldCommand::SubmitTask(Box::new(new)));
        (self.ledger.apply_logged(at, &submit).reply == Ok(Reply::Submitted(vec![id])))
            .then_some(id)
    }

    fn register(&mut self, name: usize, life: u64, change: impl FnOnce(&mut Registration)) -> bool {
        let mut form = Registration { capacity: 1, circuits: 1, version: 1 };
        change(&mut form);
        let command = Command::RegisterWorker {
            worker: worker_id(name),
            incarnation: Incarnation(life),
            session: life,
            capacity: form.capacity as u32,
            circuits: (0..form.circuits).map(circuit_id).collect(),
            version: "v".repeat(form.version).into(),
            at: self.now,
        };
        self.tell(&command).is_ok()
    }

    /// Leases the task to the first worker, in this incarnation of it.
    fn grant(&mut self, task: TaskId, life: u64) -> Attempt {
        self.now = self.now.plus(60_000);
        let attempt = Attempt(self.ledger.task(task).unwrap().latest_attempt.0 + 1);
        let worker = worker_id(0);
        let incarnation = Incarnation(life);
        let grant =
            Command::GrantLease { term: Term(1), task, attempt, worker, incarnation, at: self.now };
        assert_eq!(self.tell(&grant), Ok(Reply::Done));
        attempt
    }
}

struct Registration {
    capacity: usize,
    circuits: usize,
    version: usize,
}

fn circuit_id(number: usize) -> CircuitId {
    CircuitId::new(&format!("circuit-{number}")).unwrap()
}

fn worker_id(number: usize) -> WorkerId {
    WorkerId::new(&format!("worker-{number}")).unwrap()
}

fn circuit(number: usize) -> Command {
    Command::RegisterCircuit(Box::new(Circuit {
        id: circuit_id(number),
        constraint_digest: Digest([3; 32]),
        proving_key: Digest([4; 32]),
        verifying_key: Digest([5; 32]),
        verifying_key_bytes: vec![6],
        public_inputs: 1,
        key_origin: "dev".into(),
    }))
}

/// The largest number that is accepted.
fn largest(up_to: usize, mut is_taken: impl FnMut(usize) -> bool) -> usize {
    let numbers: Vec<usize> = (1..=up_to).collect();
    numbers.partition_point(|number| is_taken(*number))
}

/// How many times in a row something is accepted.
fn in_a_row(up_to: usize, mut is_taken: impl FnMut(usize) -> bool) -> usize {
    (0..up_to).take_while(|number| is_taken(*number)).count()
}

fn measure(rules: RulesVersion) -> Vec<usize> {
    let mut world = World::new(rules);
    let submissions = [
        largest(40, |n| world.submit(|new| new.public_inputs = vec![Digest([1; 32]); n]).is_some()),
        largest(400, |n| world.submit(|new| new.summary = Some("ü".repeat(n).into())).is_some()),
        largest(40, |n| world.submit(|new| new.max_attempts = Some(n as u32)).is_some()),
    ];
    let mut world = World::new(rules);
    let keys = in_a_row(20, |n| {
        let key = Some(IdempotencyKey::new(&format!("key-{n}")).unwrap());
        let is_taken =
            world.submit(|new| (new.idempotency_key, new.bypasses_cache) = (key, false)).is_some();
        is_taken == (n == 0)
    });
    let mut name = 0;
    let mut registers = |change: &dyn Fn(&mut Registration)| {
        name += 1;
        world.register(name, 1, change)
    };
    let registrations = [
        largest(2_000, |n| registers(&|form| form.capacity = n)),
        largest(2_000, |n| registers(&|form| form.circuits = n)),
        largest(200, |n| registers(&|form| form.version = n)),
    ];
    let mut full = World::new(rules);
    let rest = [
        swept_at_once(rules),
        in_a_row(11_000, |n| full.register(n, 1, |_| {})),
        // One circuit is registered already.
        in_a_row(11_000, |n| full.tell(&circuit(n + 1)).is_ok()) + 1,
        free_restarts(rules),
        remembered_returns(rules),
        longest_step_minutes(rules),
        usize::from(is_space_made(&mut full)),
    ];
    submissions.into_iter().chain([keys]).chain(registrations).chain(rest).collect()
}

fn swept_at_once(rules: RulesVersion) -> usize {
    let mut world = World::new(rules);
    (0..1_000).for_each(|_| assert!(world.submit(|new| new.deadline_ms = Some(1)).is_some()));
    world.now = world.now.plus(1);
    world.sweep();
    world.ledger.count(TaskStatus::Failed) as usize
}

fn free_restarts(rules: RulesVersion) -> usize {
    let mut world = World::new(rules);
    let task = world.submit(|_| {}).unwrap();
    world.register(0, 1, |_| {});
    in_a_row(20, |n| {
        let life = n as u64 + 1;
        world.grant(task, life);
        world.register(0, life + 1, |_| {});
        world.ledger.task(task).unwrap().attempts_used == 0
    })
}

fn remembered_returns(rules: RulesVersion) -> usize {
    let mut world = World::new(rules);
    let task = world.submit(|_| {}).unwrap();
    world.register(0, 1, |_| {});
    for _ in 0..20 {
        let attempt = world.grant(task, 1);
        let at = world.now;
        world.tell(&Command::ReturnLease { task, attempt, worker: worker_id(0), at }).unwrap();
    }
    let is_returned = |end: &AttemptEnd| *end == AttemptEnd::Returned;
    let attempts = &world.ledger.task(task).unwrap().attempts;
    attempts
        .iter()
        .filter(|attempt| attempt.end.as_ref().is_some_and(|(_, end)| is_returned(end)))
        .count()
}

fn longest_step_minutes(rules: RulesVersion) -> usize {
    largest(100_000, |minutes| {
        let mut world = World::new(rules);
        world
            .tell(&Command::SetPolicy(Policy { retention_age_ms: 60_000, ..Policy::default() }))
            .unwrap();
        let task = world.submit(|_| {}).unwrap();
        let tenant = TenantId::DEFAULT;
        let at = world.now;
        world.tell(&Command::CancelTask { tenant, task, at }).unwrap();
        world.now = at.plus(minutes as u64 * 60_000);
        world.sweep();
        world.ledger.task(task).is_none()
    })
}

/// Whether a ledger that is full of workers accepts another once it has lost one.
fn is_space_made(world: &mut World) -> bool {
    let worker = worker_id(0);
    let incarnation = Incarnation(1);
    let at = world.now;
    world.tell(&Command::LoseWorker { term: Term(1), worker, incarnation, at }).unwrap();
    world.register(900_000, 1, |_| {})
}

#[test]
fn compiled_limits_change_with_the_version_of_the_rules_only() {
    for rules in [RulesVersion::FIRST, RulesVersion(2)] {
        let measured = measure(rules);
        assert_eq!(measured.len(), LIMITS.len());
        for ((name, first, second), measured) in LIMITS.into_iter().zip(measured) {
            let expected = if rules == RulesVersion::FIRST { first } else { second };
            assert_eq!(measured, expected, "{name}, by version {rules} of the rules");
        }
    }
}

//! The default configuration carries 1,000 tasks a second without end, if the results are fetched.
//! The clock is simulated, and the ledger is the real one.

use super::{ALONE, USED};
use std::collections::VecDeque;
use std::sync::PoisonError;
use std::sync::atomic::Ordering;
use zkpnet_config::{Config, LoadRequest, Role, load};
use zkpnet_ledger::*;
use zkpnet_test_support::usual_or_long;

const TASKS_PER_SECOND: u64 = 1_000;
/// Time passes in steps. Each has one round of the scheduler.
const STEP_MS: u64 = 100;
const PROOF_MS: u64 = 1_000;
/// How long after its proof a client fetches it, or the archive has stored it.
const FETCH_MS: u64 = 10_000;
/// How often a coordinator tells the ledger which proofs it has given out.
const NOTES_MS: u64 = 2_000;
/// What docs/api.md promises: a key finds its task for so long after the task's end.
const RETRY_MS: u64 = 60_000;
/// What docs/sizing.md advises for each task in the ledger.
const TASK_BYTES: u64 = 2_000;
/// Public signals of each task.
const SIGNALS: usize = 4;
const WORKERS: u64 = 4;
const TERM: Term = Term(1);
const START: UnixMillis = UnixMillis(1_800_000_000_000);

/// Who takes the proofs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reader {
    Clients,
    Archive,
}

struct Service {
    ledger: Ledger,
    reader: Reader,
    now: UnixMillis,
    entries: u64,
    ids: u64,
    /// The tasks of each step, the oldest first.
    proving: VecDeque<Vec<TaskId>>,
    unfetched: VecDeque<Vec<TaskId>>,
    /// One request of each step.
    repeatable: VecDeque<NewTask>,
    fetched: Vec<TaskId>,
}

fn circuit() -> CircuitId {
    CircuitId::new("merkle-poseidon-20").unwrap()
}

fn worker(task: TaskId) -> WorkerId {
    WorkerId::new(&format!("zkpnet-worker-7d9f8b6c5d-{:05}", task.0.as_u64_pair().0 % WORKERS))
        .unwrap()
}

/// Adds the newest item, and returns the one that has waited for `ms`.
fn delay<T>(line: &mut VecDeque<T>, newest: T, ms: u64) -> Option<T> {
    line.push_back(newest);
    (line.len() as u64 > ms / STEP_MS).then(|| line.pop_front().unwrap())
}

impl Service {
    fn new(config: &Config, reader: Reader) -> Self {
        let mut service = Self {
            ledger: Ledger::default(),
            reader,
            now: START,
            entries: 0,
            ids: 0,
            proving: VecDeque::new(),
            unfetched: VecDeque::new(),
            repeatable: VecDeque::new(),
            fetched: Vec::new(),
        };
        service.apply(&Command::RaiseRules { to: RulesVersion::NEWEST });
        service.apply(&Command::SetPolicy(zkpnet::node::policy(config)));
        if reader == Reader::Archive {
            let backlog_max = config.database.backlog_max;
            service.apply(&Command::SetArchive(Some(ArchivePolicy { backlog_max })));
        }
        service.apply(&Command::RegisterCircuit(Box::new(Circuit {
            id: circuit(),
            constraint_digest: Digest([1; 32]),
            proving_key: Digest([2; 32]),
            verifying_key: Digest([3; 32]),
            verifying_key_bytes: vec![4; 1_000],
            public_inputs: SIGNALS as u32,
            key_origin: "dev".into(),
        })));
        for session in 0..WORKERS {
            service.apply(&Command::RegisterWorker {
                worker: worker(TaskId(uuid::Uuid::from_u64_pair(session, 0))),
                incarnation: Incarnation(1),
                session,
                capacity: WORKER_CAPACITY_MAX,
                circuits: vec![circuit()],
                version: "1".into(),
                at: START,
            });
        }
        service.apply(&Command::Webhook(Box::new(WebhookCommand::Add(Webhook {
            id: WebhookId(1),
            tenant: TenantId::DEFAULT,
            url: "https://example.com/hook".into(),
            events: vec![TaskStatus::Completed],
            secrets: Vec::new(),
            created_at: START,
            is_disabled: false,
            dropped: 0,
        }))));
        service
    }

    /// No command may be refused.
    fn apply(&mut self, command: &Command) -> Reply {
        self.entries += 1;
        let at = LogPosition { term: TERM, index: LogIndex(self.entries) };
        let seconds = (self.now.0 - START.0) / 1_000;
        let reply = self.ledger.apply(at, command).reply;
        reply.unwrap_or_else(|refusal| panic!("after {seconds} s: {refusal}"))
    }

    /// Most requests have an idempotency key, as those of our clients do. Some are blocking calls.
    fn request(&mut self) -> NewTask {
        self.ids += 1;
        let id = uuid::Uuid::from_u64_pair(self.ids, self.ids.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let mut new = NewTask::new(TaskId(id), TenantId::DEFAULT, circuit(), self.now);
        new.public_inputs = vec![Digest([5; 32]); SIGNALS];
        new.sealed_input = vec![6; 600];
        new.options.labels.insert("order", &self.ids.to_string()).unwrap();
        if !self.ids.is_multiple_of(10) {
            let key = IdempotencyKey::new(&format!("{RETRY_KEY_PREFIX}{id}")).unwrap();
            new.idempotency_key = Some(key.hashed());
            new.input_tag = Some(Box::new(InputTag { key: [7; 8], mac: Digest([8; 32]) }));
        }
        if self.ids.is_multiple_of(3) {
            (new.options.deadline_ms, new.options.keeps_inputs) = (Some(60_000), false);
        }
        new
    }

    fn submit(&mut self, new: NewTask) -> Reply {
        self.apply(&Command::Submit(vec![vec![new]]))
    }

    fn start(&mut self, task: TaskId) {
        let attempt = Attempt(1);
        let incarnation = Incarnation(1);
        let at = self.now;
        let term = TERM;
        let worker = worker(task);
        let start = Command::StartAttempt { task, attempt, worker: worker.clone(), at };
        self.apply(&Command::GrantLease { term, task, attempt, worker, incarnation, at });
        self.apply(&start);
    }

    fn complete(&mut self, task: TaskId) {
        let result = Box::new(ProvenResult {
            proof: vec![9; 192],
            public_inputs: vec![Digest([5; 32]); SIGNALS],
            verifying_key: Digest([3; 32]),
            proving_ms: PROOF_MS,
            verifying_ms: 1,
        });
        let attempt = Attempt(1);
        let worker = worker(task);
        let at = self.now;
        self.apply(&Command::CompleteTask { task, attempt, worker, result, at });
    }

    fn fetch(&mut self, tasks: Vec<TaskId>) {
        assert!(tasks.iter().all(|task| self.ledger.task(*task).is_some()), "a proof is lost");
        self.fetched.extend(tasks);
        if !self.now.0.is_multiple_of(NOTES_MS) {
            return;
        }
        let fetched = std::mem::take(&mut self.fetched);
        if self.reader == Reader::Clients {
            self.apply(&Command::Received(fetched));
        } else if let Some(&(position, _)) = self.ledger.outbox(fetched.len()).last() {
            self.apply(&Command::Archived { term: TERM, position });
        }
    }

    fn deliver_messages(&mut self) {
        let due = self.ledger.due_deliveries(self.now, (TenantId::DEFAULT, WebhookId(0)));
        let report = |delivery: &Delivery| SendReport {
            delivery: delivery.id,
            attempt: 1,
            result: SendResult::Answered(204),
            retry_after_ms: None,
        };
        let reports = due.flat_map(|(_, deliveries)| deliveries).map(report).collect();
        self.apply(&Command::Webhook(Box::new(WebhookCommand::NoteSent { reports, at: self.now })));
    }

    fn step(&mut self) {
        self.now = self.now.plus(STEP_MS);
        let count = TASKS_PER_SECOND * STEP_MS / 1_000;
        let requests: Vec<NewTask> = (0..count).map(|_| self.request()).collect();
        let tasks: Vec<TaskId> = requests.iter().map(|new| new.id).collect();
        let keyed = requests.iter().find(|new| new.idempotency_key.is_some()).unwrap().clone();
        requests.into_iter().for_each(|new| drop(self.submit(new)));
        tasks.iter().for_each(|task| self.start(*task));
        let proved = delay(&mut self.proving, tasks, PROOF_MS).unwrap_or_default();
        proved.iter().for_each(|task| self.complete(*task));
        self.deliver_messages();
        let fetched = delay(&mut self.unfetched, proved, FETCH_MS).unwrap_or_default();
        self.fetch(fetched);
        if self.ledger.next_sweep_at().is_some_and(|due| due <= self.now) {
            self.apply(&Command::AdvanceClock { at: self.now });
        }
        if let Some(first) = delay(&mut self.repeatable, keyed, PROOF_MS + RETRY_MS) {
            let again = NewTask { id: self.request().id, at: self.now, ..first.clone() };
            assert_eq!(self.submit(again), Reply::Submitted(vec![first.id]));
        }
    }

    fn run(&mut self, seconds: u64) {
        (0..seconds * 1_000 / STEP_MS).for_each(|_| self.step());
    }

    /// A proof that its client does not fetch.
    fn leave_unread(&mut self) -> TaskId {
        let new = self.request();
        let task = new.id;
        self.submit(new);
        self.start(task);
        self.complete(task);
        task
    }
}

fn carries_the_load(reader: Reader) {
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let config = load(&LoadRequest::new(Role::Dev)).unwrap().config;
    let before = USED.load(Ordering::Relaxed);
    let mut service = Service::new(&config, reader);
    let unread = service.leave_unread();
    let held = |service: &Service| {
        let counters = service.ledger.counters();
        (counters.tasks_submitted - counters.tasks_forgotten, USED.load(Ordering::Relaxed) - before)
    };
    service.run(config.tasks.retention_count / TASKS_PER_SECOND + 10);
    let (tasks_full, bytes_full) = held(&service);
    // By then, other tasks have replaced all of these.
    service.run(usual_or_long(110, 3_600));
    let (tasks, bytes) = held(&service);
    println!("{reader:?}: {tasks_full} tasks in {bytes_full} bytes, later {tasks} in {bytes}");
    assert!(tasks <= tasks_full && bytes <= bytes_full + bytes_full / 20, "the ledger grows");
    assert!(bytes <= tasks * TASK_BYTES, "{} bytes for each task", bytes / tasks);
    assert_eq!(service.ledger.task(unread).is_some(), reader == Reader::Clients);
    assert!(service.ledger.webhooks().all(|webhook| webhook.dropped == 0));
}

#[test]
#[ignore = "is slow"]
fn the_defaults_carry_a_thousand_tasks_a_second_that_clients_fetch() {
    carries_the_load(Reader::Clients);
}

#[test]
#[ignore = "is slow"]
fn the_defaults_carry_a_thousand_tasks_a_second_that_the_archive_stores() {
    carries_the_load(Reader::Archive);
}

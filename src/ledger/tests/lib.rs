//! The ledger's rules, with one test for each. Random histories are in `tests/default/sim`.

#![cfg(test)]
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod activity;
mod audit;
mod batch;
mod blame;
mod blobs;
mod circuits;
mod deadlines;
mod deleted;
mod eta;
mod gpus;
mod history;
mod jobs;
mod key_checks;
mod keys;
mod leases;
mod old_leader;
mod pins;
mod placement;
mod preparations;
mod programs;
mod queries;
mod replays;
mod restore;
mod restricted;
mod retention;
mod rollback;
mod shares;
mod shutdowns;
mod sign_outs;
mod stored_layouts;
mod submit;
mod tenant_deletion;
mod tenants;
mod time;
mod turns;
mod unread;
mod usage;
mod versions;
mod webhooks;
mod work;
mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;
use zkpnet_ledger::stored::*;
use zkpnet_ledger::*;

const START: UnixMillis = UnixMillis(1_000_000);
const TERM: Term = Term(3);

fn worker() -> WorkerId {
    WorkerId::new("worker").unwrap()
}

fn key(text: &str) -> IdempotencyKey {
    IdempotencyKey::new(text).unwrap()
}

fn circuit() -> Circuit {
    Circuit {
        id: CircuitId::new("circuit").unwrap(),
        constraint_digest: Digest([1; 32]),
        proving_key: Digest([2; 32]),
        verifying_key: Digest([3; 32]),
        verifying_key_bytes: vec![4],
        public_inputs: 1,
        key_origin: "dev".into(),
    }
}

fn api_key(number: u64, tenant: TenantId) -> ApiKey {
    ApiKey {
        id: KeyId(number),
        tenant,
        name: "backend".into(),
        role: KeyRole::Prove,
        digest: Digest([8; 32]),
        created_at: START,
        expires_at: None,
        is_revoked: false,
        last_used_at: None,
    }
}

fn as_an_old_leader(command: Command, rules: RulesVersion) -> LogCommand {
    match old_leader::under_rules_8(command) {
        logged if rules == RulesVersion(8) => logged,
        LogCommand::Old(OldCommand::SubmitGroups { mut groups, .. }) => {
            LogCommand::Old(OldCommand::SubmitTask(Box::new(groups.remove(0).remove(0).0)))
        }
        LogCommand::Current(Command::PutCircuit(put)) if rules < RulesVersion(5) => {
            let circuit = Box::new(put.circuit);
            let key = put.key.map(Box::new);
            LogCommand::Old(OldCommand::AddCircuit { circuit, key })
        }
        other => other,
    }
}

#[expect(clippy::boxed_local, reason = "the callers share their boxes with other commands")]
fn add_circuit(circuit: Box<UserCircuit>, key: Option<Box<Circuit>>) -> Command {
    Command::PutCircuit(Box::new(PutCircuit {
        circuit: *circuit,
        public_signals: key.as_ref().map_or(0, |key| key.public_inputs),
        key: key.map(|key| *key),
        needs_newer_worker: false,
        replace: false,
    }))
}

#[track_caller]
fn only_task(reply: Result<Reply, Rejection>) -> TaskId {
    let Ok(Reply::Submitted(tasks)) = &reply else { panic!("{reply:?}") };
    assert_eq!(tasks.len(), 1);
    tasks[0]
}

/// A ledger with a clock, and short methods that apply commands to it.
struct World {
    /// The log index of each task's latest lease.
    granted_at: BTreeMap<TaskId, u64>,
    ledger: Ledger,
    now: UnixMillis,
    log: u64,
    ids: u128,
}

impl World {
    fn empty() -> Self {
        Self { granted_at: BTreeMap::new(), ledger: Ledger::default(), now: START, log: 0, ids: 0 }
    }

    fn new() -> Self {
        let mut world = Self::empty();
        world.done(Command::RaiseRules { to: RulesVersion::NEWEST });
        world.sweep();
        world
    }

    /// Registers the circuit, and the first process of a worker with this capacity.
    fn with_worker(capacity: u32) -> Self {
        let mut world = Self::new();
        world.done(Command::RegisterCircuit(Box::new(circuit())));
        world.register(worker(), 1, 11, capacity);
        world
    }

    fn apply(&mut self, command: Command) -> Outcome {
        let outcome = self.apply_unchecked(&command);
        self.ledger.check_invariants().unwrap();
        outcome
    }

    /// For ledgers with so many tasks that checking the invariants would take too long.
    fn apply_unchecked(&mut self, command: &Command) -> Outcome {
        self.log += 1;
        if let Command::GrantLease { task, .. } = command {
            self.granted_at.insert(*task, self.log);
        }
        let logged = match self.ledger.rules() {
            rules if rules.is_served() => LogCommand::new(command.clone(), rules),
            rules => as_an_old_leader(command.clone(), rules),
        };
        self.ledger.apply_logged(LogPosition { term: TERM, index: LogIndex(self.log) }, &logged)
    }

    fn apply_old(&mut self, command: OldCommand) -> Result<Reply, Rejection> {
        self.log += 1;
        let at = LogPosition { term: TERM, index: LogIndex(self.log) };
        self.ledger.apply_logged(at, &LogCommand::Old(command)).reply
    }

    /// The ledger that a restart would read.
    fn restored(&self) -> Result<Ledger, RestoreError> {
        Ledger::from_stored(self.ledger.stored_records())
    }

    fn done(&mut self, command: Command) -> Outcome {
        let outcome = self.apply(command);
        assert_eq!(outcome.reply, Ok(Reply::Done));
        outcome
    }

    /// Advances the leader's clock, but not the ledger's.
    fn now(&mut self, milliseconds: u64) {
        self.now = self.now.plus(milliseconds);
    }

    /// Advances the ledger's clock in small steps, as in a running cluster. Returns the events of
    /// all steps.
    fn live(&mut self, milliseconds: u64) -> Outcome {
        let end = self.now.plus(milliseconds);
        let mut events = Vec::new();
        loop {
            let step = end.0.saturating_sub(self.now.0).min(300_000);
            self.now(step);
            let mut outcome = self.sweep();
            events.append(&mut outcome.events);
            if self.now == end {
                return Outcome { events, ..outcome };
            }
        }
    }

    fn sweep(&mut self) -> Outcome {
        self.done(Command::AdvanceClock { at: self.now })
    }

    fn set_policy(&mut self, change: impl FnOnce(&mut Policy)) {
        let mut policy = self.ledger.policy().clone();
        change(&mut policy);
        self.done(Command::SetPolicy(policy));
    }

    fn registration(&self, worker: WorkerId, life: u64, session: u64, capacity: u32) -> Command {
        Command::RegisterWorker {
            worker,
            incarnation: Incarnation(life),
            session,
            capacity,
            circuits: vec![circuit().id],
            version: "1".into(),
            at: self.now,
        }
    }

    fn register(&mut self, worker: WorkerId, life: u64, session: u64, capacity: u32) -> Outcome {
        self.done(self.registration(worker, life, session, capacity))
    }

    fn lose(&mut self, life: u64) -> Outcome {
        self.done(Command::LoseWorker {
            term: TERM,
            worker: worker(),
            incarnation: Incarnation(life),
            at: self.now,
        })
    }

    fn add_tenant(&mut self, name: &str, quota: Quota) -> TenantId {
        let name = TenantName::new(name).unwrap();
        let reply = self.apply(Command::AddTenant { name, quota, at: self.now }).reply;
        let Ok(Reply::TenantAdded(tenant)) = reply else { panic!("{reply:?}") };
        tenant
    }

    fn fresh_id(&mut self) -> TaskId {
        self.ids += 1;
        TaskId(Uuid::from_u128(self.ids))
    }

    /// Creates a request. All requests are equal, except for their ids.
    fn new_task(&self, id: TaskId) -> NewTask {
        NewTask {
            public_inputs: vec![Digest([5; 32])],
            sealed_input: vec![6; 10],
            ..NewTask::new(id, TenantId::DEFAULT, circuit().id, self.now)
        }
    }

    fn apply_submit(&mut self, new: NewTask) -> Outcome {
        self.apply(Command::Submit(vec![vec![new]]))
    }

    fn submit(&mut self) -> TaskId {
        self.submit_with(|_| {})
    }

    fn submit_with(&mut self, change: impl FnOnce(&mut NewTask)) -> TaskId {
        let reply = self.try_submit(change);
        only_task(reply)
    }

    fn submit_as(&mut self, tenant: TenantId) -> TaskId {
        self.submit_with(|new| new.tenant = tenant)
    }

    fn try_submit(&mut self, change: impl FnOnce(&mut NewTask)) -> Result<Reply, Rejection> {
        let id = self.fresh_id();
        let mut new = self.new_task(id);
        change(&mut new);
        self.apply_submit(new).reply
    }

    fn task(&self, id: TaskId) -> &Task {
        self.ledger.task(id).unwrap()
    }

    fn grant_command(&self, task: TaskId, worker: WorkerId, life: u64) -> Command {
        Command::GrantLease {
            term: TERM,
            task,
            attempt: Attempt(self.task(task).latest_attempt.0 + 1),
            worker,
            incarnation: Incarnation(life),
            at: self.now,
        }
    }

    /// Leases the task to the worker's first process.
    fn grant(&mut self, task: TaskId) -> Attempt {
        self.done(self.grant_command(task, worker(), 1));
        self.task(task).latest_attempt
    }

    fn proof(&self, proof: u8) -> Box<ProvenResult> {
        Box::new(ProvenResult {
            proof: vec![proof],
            public_inputs: vec![Digest([5; 32])],
            verifying_key: circuit().verifying_key,
            proving_ms: 30,
            verifying_ms: 4,
        })
    }

    fn complete_command(&self, task: TaskId, attempt: Attempt, proof: u8) -> Command {
        Command::CompleteTask {
            task,
            attempt,
            worker: worker(),
            result: self.proof(proof),
            at: self.now,
        }
    }

    fn complete(&mut self, task: TaskId) -> Outcome {
        let attempt = self.task(task).latest_attempt;
        self.done(self.complete_command(task, attempt, 1))
    }

    /// Submits, leases and proves a task.
    fn completed(&mut self) -> TaskId {
        self.completed_as(TenantId::DEFAULT)
    }

    /// A completed task whose client has the proof.
    fn completed_as(&mut self, tenant: TenantId) -> TaskId {
        let task = self.unread_as(tenant);
        if self.task(task).is_unread {
            self.apply(Command::Received(vec![task])).reply.unwrap();
        }
        task
    }

    fn unread_as(&mut self, tenant: TenantId) -> TaskId {
        let task = self.submit_as(tenant);
        self.grant(task);
        self.complete(task);
        task
    }

    fn fail(&mut self, task: TaskId, kind: FailureKind) -> Outcome {
        let attempt = self.task(task).latest_attempt;
        let cause = FailureCause::new(kind, "because");
        self.done(Command::FailAttempt { task, attempt, worker: worker(), cause, at: self.now })
    }

    fn give_back(&mut self, task: TaskId) -> Outcome {
        let attempt = self.task(task).latest_attempt;
        self.done(Command::ReturnLease { task, attempt, worker: worker(), at: self.now })
    }

    fn cancel(&mut self, task: TaskId) -> Outcome {
        let tenant = self.task(task).tenant;
        self.done(Command::CancelTask { tenant, task, at: self.now })
    }

    fn fleet(&self) -> Vec<FleetMember> {
        let member = |worker: &Worker| FleetMember {
            has_gpu: false,
            memory_bytes: u64::MAX,
            worker: worker.id.clone(),
            incarnation: worker.incarnation,
            slots: worker.capacity,
            is_on_trial: false,
            pauses: Default::default(),
            held_keys: Default::default(),
        };
        self.ledger.workers().map(member).collect()
    }
}

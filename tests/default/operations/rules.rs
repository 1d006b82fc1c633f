//! Pins the ledger's decisions. They are a format too, because all replicas must decide alike.
//!
//! Each version of the rules applies a long history of valid and invalid commands. The replies, and
//! the resulting tasks, workers and circuits, must match a file.
//!
//! A changed decision needs a new version of the rules (`src/ledger/rules.rs`,
//! `docs/decisions/0011`). While the newest version is in no release,
//! `REGENERATE=1 cargo test --test default operations::rules` rewrites its file.

use rand_chacha::ChaCha8Rng;
use rand_core::{Rng as _, SeedableRng as _};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;
use zkpnet_base::codec;
use zkpnet_ledger::stored::LogCommand::{self, Current, Old};
use zkpnet_ledger::stored::{OldCommand, OldNewTask, OldTaskField};
use zkpnet_ledger::*;
use zkpnet_test_support::usual_or_long;

/// The rules of the last release. Their file and the earlier ones are never written again.
const RELEASED: RulesVersion = RulesVersion(9);

const ENTRIES: u64 = 6_000;
/// The file has one line for this many entries, so a difference is located to within this many.
const ENTRIES_A_LINE: u64 = 500;
const BEGAN: u64 = 1_800_000_000_000;

struct History {
    rng: ChaCha8Rng,
    now: u64,
    submitted: u64,
    /// The history for a version contains only what existed then.
    rules: RulesVersion,
}

impl History {
    fn below(&mut self, end: u64) -> u64 {
        self.rng.next_u64() % end
    }

    fn task(&mut self) -> TaskId {
        // Mostly recent tasks, of which more are open. Some do not exist.
        let back = self.below(60);
        task_id(self.submitted.saturating_sub(back))
    }

    fn worker(&mut self) -> WorkerId {
        WorkerId::new(&format!("worker-{}", self.below(4))).unwrap()
    }

    fn submit(&mut self) -> Box<OldNewTask> {
        self.submitted += 1;
        let number = self.submitted;
        let mut fingerprint = [0; 32];
        // Few distinct requests, so that idempotency keys and the cache find earlier tasks, and a
        // task collects more keys than it keeps.
        fingerprint[0] = self.below(12) as u8;
        let key = self.below(3) > 0;
        let summary_length = if self.below(40) == 0 { 300 } else { 20 };
        Box::new(OldNewTask {
            id: task_id(number),
            tenant: TenantId(self.below(2)),
            circuit: CircuitId::new("pinned").unwrap(),
            public_inputs: vec![Digest([9; 32]); if self.below(50) == 0 { 17 } else { 1 }],
            sealed_input: vec![7; self.below(64) as usize],
            fingerprint: Digest(fingerprint),
            idempotency_key: key
                .then(|| IdempotencyKey::new(&format!("key-{}", number / 2)).unwrap()),
            bypasses_cache: self.below(3) == 0,
            summary: Some("s".repeat(summary_length).into()),
            priority: [Priority::Low, Priority::Normal, Priority::High][self.below(3) as usize],
            deadline_ms: (self.below(5) == 0).then(|| 1_000 + number),
            max_attempts: [None, Some(1), Some(3), Some(17)][self.below(4) as usize],
            at: UnixMillis(self.now),
        })
    }

    /// Rare commands: wrong clocks, and an archive that is switched on and off.
    fn rarity(&mut self, ledger: &Ledger) -> Command {
        let term = Term(1 + self.below(20) / 19);
        let status = ledger.archive();
        match self.below(10) {
            0 => {
                self.now += self.below(30 * 86_400_000);
                Command::AdvanceClock { at: UnixMillis(self.now) }
            }
            1 => {
                let most = 1 << (10 + self.below(22));
                self.now = ledger.now().0 - self.below(most);
                Command::SetClockBack { term, to: UnixMillis(self.now) }
            }
            2 => Command::SetArchive(
                (self.below(3) > 0).then_some(ArchivePolicy { backlog_max: 200 }),
            ),
            3 => Command::Rearchive { term },
            4 => {
                let count = [0, 5, 300][self.below(3) as usize];
                Command::SetPolicy(Policy { retention_count: count, ..policy() })
            }
            _ => Command::Archived { term, position: status.archived + self.below(status.lag + 2) },
        }
    }

    /// Commands about circuits that users add.
    fn about_users(&mut self) -> LogCommand {
        let number = self.below(3) as u8;
        let is_of_tenant = self.rules > RulesVersion(3) && self.below(3) == 0;
        let owner = TenantId(u64::from(is_of_tenant));
        let id = CircuitId::of_tenant(owner, &format!("users-{number}")).unwrap();
        let constraints = FileRef { digest: Digest([number; 32]), bytes: 7 };
        match self.below(8) {
            0 => Current(Command::RemoveCircuit(id)),
            1 | 2 => {
                let details = vec![self.below(20) as u8 / 19];
                let circuit = UserCircuit {
                    id: id.clone(),
                    constraints,
                    generator: None,
                    symbols: None,
                    memory_bytes: 0,
                    details,
                };
                let key = Circuit { id, constraint_digest: constraints.digest, ..pinned_circuit() };
                let key = (self.below(3) > 0).then(|| Box::new(key));
                if self.rules < RulesVersion(5) {
                    return Old(OldCommand::AddCircuit { circuit: Box::new(circuit), key });
                }
                Current(self.about_versions(circuit, key.map(|key| *key)))
            }
            _ => {
                let mut new = self.submit();
                if self.rules > RulesVersion(4) && self.below(4) > 0 {
                    new.fingerprint = constraints.digest;
                }
                new.circuit = id;
                new.public_inputs = vec![Digest([9; 32]); self.below(2) as usize];
                Old(OldCommand::SubmitTask(new))
            }
        }
    }

    /// Commands that move a name to another version, or demote a key.
    fn about_versions(&mut self, circuit: UserCircuit, key: Option<Circuit>) -> Command {
        if self.below(10) == 0 {
            return Command::DemoteKey { verifying_key: pinned_circuit().verifying_key };
        }
        let put = Box::new(PutCircuit {
            circuit: UserCircuit { memory_bytes: self.below(2), ..circuit },
            key: key.map(|key| Circuit { key_origin: "imported".into(), ..key }),
            public_signals: 1,
            needs_newer_worker: self.below(8) == 0,
            replace: self.below(3) > 0,
        });
        if self.rules < RulesVersion(7) {
            return Command::PutCircuit(put);
        }
        let key =
            put.key.clone().map(|key| Box::new(Circuit { key_origin: "ceremony".into(), ..key }));
        let change = match (self.below(6), key) {
            (0, _) => return Command::PutCircuit(put),
            (1, Some(key)) => KeyChange::Relabel(key),
            (2, Some(key)) => KeyChange::Register(key),
            (3, Some(circuit)) => KeyChange::Replace { replaced: circuit.verifying_key, circuit },
            _ => KeyChange::Put(put),
        };
        let report = KeyReport { is_prepared: self.below(2) == 0, remark: None };
        Command::CheckedKey(Box::new(CheckedKey { change, report }))
    }

    /// Commands about tenants, their quotas and their API keys, and leases that are recalled.
    fn about_tenants(&mut self, ledger: &Ledger) -> Command {
        let at = UnixMillis(self.now);
        let term = Term(1 + self.below(20) / 19);
        let tenant = TenantId(self.below(4));
        let key = KeyId(self.below(40));
        let later = (self.below(2) == 0).then_some(at.plus(40_000));
        let mut limit = |usual: u64| (self.below(3) == 0).then_some(usual);
        let quota = Quota {
            open_tasks_max: limit(200),
            running_tasks_max: limit(8),
            submissions_per_minute_max: limit(100),
            stored_bytes_max: limit(8_000),
        };
        match self.below(12) {
            0 => {
                let name = TenantName::new(&format!("tenant-{}", self.below(4))).unwrap();
                Command::AddTenant { name, quota, at }
            }
            1 | 2 => Command::SetQuota { tenant, quota },
            3 | 4 => Command::AddKey(Box::new(ApiKey {
                id: key,
                tenant,
                name: "pinned".into(),
                role: KeyRole::ALL[self.below(3) as usize],
                digest: Digest([10; 32]),
                created_at: at,
                expires_at: later,
                is_revoked: false,
                last_used_at: None,
            })),
            5 => Command::EndKey { tenant, key, at: later },
            6 => Command::NoteKeyUses(vec![(key, at)]),
            _ => {
                let held: Vec<_> = ledger.leases().collect();
                let chosen = held.get(self.below(12) as usize);
                let (task, attempt) = chosen
                    .map_or((self.task(), Attempt(1)), |(task, lease)| (*task, lease.attempt));
                Command::RecallLease { term, task, attempt, at }
            }
        }
    }

    /// Commands about blobs. Few digests are used, and some are those of circuits' files and keys.
    fn about_blobs(&mut self) -> LogCommand {
        use Purpose::{Found, Input, Made, Upload, Uploaded};
        let at = UnixMillis(self.now);
        let digest = Digest([self.below(8) as u8; 32]);
        let purpose = [Input, Input, Input, Upload, Uploaded, Made, Found][self.below(7) as usize];
        let key = StagedKey { purpose, tenant: TenantId(self.below(2)), digest };
        let blob = Staging { key, bytes: self.below(3_000), is_streamed: self.below(8) == 0 };
        let command = match self.below(40) {
            0..16 => BlobCommand::Stage { blob, tenant_input_bytes_max: 20_000, at },
            16..18 => BlobCommand::Release(vec![key]),
            18 => {
                let inputs = vec![(self.task(), blob)];
                let keys = vec![(digest, blob.bytes)];
                BlobCommand::Note { inputs, keys, others: Vec::new(), at }
            }
            19 => BlobCommand::Complete,
            20 => BlobCommand::AcceptLoss { blobs: vec![digest], at },
            21..26 => BlobCommand::Regain(digest),
            _ => {
                let mut task = self.submit();
                let number = self.below(3) as u8;
                task.circuit = CircuitId::users(&format!("users-{number}")).unwrap();
                task.fingerprint = Digest([number; 32]);
                let inputs = vec![(task.id, digest)];
                let all = vec![(*task, Labels::default())];
                return Old(OldCommand::SubmitWithInputs { all, inputs });
            }
        };
        Current(Command::Blob(Box::new(command)))
    }

    /// Commands that delete a tenant or end a login. Tenant 1 has half of the tasks, so it is
    /// deleted only near the end.
    fn about_ends(&mut self, ledger: &Ledger) -> Command {
        let is_late = ledger.applied().0 > ENTRIES * 7 / 8;
        let tenant = TenantId(if is_late { self.below(3) } else { 2 + self.below(6) });
        let cancel_tasks = self.below(2) == 0;
        let at = UnixMillis(self.now);
        match self.below(3) {
            0 => Command::SignOut { key: KeyId(self.below(40)), ends_at: at },
            _ => Command::DeleteTenant { tenant, cancel_tasks, at },
        }
    }

    /// Submissions in groups, some of which repeat earlier ones, and the fields of circuits.
    fn later(&mut self, ledger: &Ledger) -> LogCommand {
        let number = self.below(3) as u8;
        let id = CircuitId::users(&format!("users-{number}")).unwrap();
        let files = ledger.user_circuit(&id).map_or(Digest([0; 32]), UserCircuit::fingerprint);
        if self.below(4) == 0 {
            let choices = [CheckInputs::Auto, CheckInputs::Coordinator, CheckInputs::Worker];
            let choice = choices.get(self.below(4) as usize).copied();
            let field = choice.map_or(CircuitField::Costly(files), CircuitField::CheckInputs);
            return Current(Command::SetCircuitField(id, field));
        }
        match self.below(12) {
            0 => return Current(Command::SetCircuitField(id, CircuitField::Extended)),
            1 => {
                return Current(Command::SetCircuitField(
                    id,
                    CircuitField::KeepInputs(number == 0),
                ));
            }
            2 => {
                let tasks = ledger.open_tasks_after(None, 64).0;
                return Current(Command::LoseInputs { tasks, at: UnixMillis(self.now) });
            }
            _ => {}
        }
        let mut groups = Vec::new();
        let mut fields = Vec::new();
        for _ in 0..=self.below(3) {
            let mut task = self.submit();
            task.tenant = TenantId::DEFAULT;
            if self.below(3) > 0 {
                (task.circuit, task.fingerprint) = (id.clone(), files);
                let checked = [Checked::Form, Checked::Signals, Checked::Witness];
                fields.push((task.id, OldTaskField::Checked(checked[self.below(3) as usize])));
                fields
                    .extend((self.below(3) == 0).then_some((task.id, OldTaskField::InputsNotKept)));
            }
            groups.push(vec![(*task, Labels::default())]);
        }
        Old(OldCommand::SubmitGroups { groups, fields, inputs: Vec::new() })
    }

    /// Commands about replays, unread proofs and deletions, and submissions in the newest layout.
    fn about_results(&mut self, ledger: &Ledger) -> Command {
        let task = self.task();
        match self.below(8) {
            0 => Command::DeleteTask { tenant: TenantId(self.below(2)), task },
            1 | 2 => Command::Replay { task, has_same_inputs: self.below(3) == 0 },
            3 | 4 => {
                Command::Submit((0..=self.below(3)).map(|_| vec![self.new_task(ledger)]).collect())
            }
            _ => Command::Received((0..20).map(|_| self.task()).collect()),
        }
    }

    fn new_task(&mut self, ledger: &Ledger) -> NewTask {
        let old = self.submit();
        let circuit = CircuitId::users(&format!("users-{}", self.below(3))).unwrap();
        let tag = InputTag { key: [1; 8], mac: Digest([2; 32]) };
        let keeps_inputs = self.below(3) > 0;
        NewTask {
            public_inputs: old.public_inputs,
            sealed_input: old.sealed_input,
            files: ledger.user_circuit(&circuit).map(UserCircuit::fingerprint),
            needs_program: self.below(8) == 0,
            checked: Some([Checked::Form, Checked::Witness][self.below(2) as usize]),
            secret_outputs: (!keeps_inputs).then_some(self.below(2) as u32),
            input_tag: old.idempotency_key.as_ref().map(|_| Box::new(tag)),
            idempotency_key: old.idempotency_key,
            options: TaskOptions { priority: old.priority, keeps_inputs, ..TaskOptions::default() },
            ..NewTask::new(old.id, TenantId::DEFAULT, circuit, old.at)
        }
    }

    /// Administrative commands are audited, as a leader proposes them.
    fn next(&mut self, ledger: &Ledger) -> LogCommand {
        match self.without_author(ledger) {
            Current(command) if self.rules > RulesVersion(8) && command.is_audited() => {
                let command = Box::new(command);
                Current(Command::Audited { author: None, at: UnixMillis(self.now), command })
            }
            other => other,
        }
    }

    fn without_author(&mut self, ledger: &Ledger) -> LogCommand {
        if self.rules > RulesVersion(8) && self.below(10) == 0 {
            return Current(self.about_results(ledger));
        }
        if self.rules > RulesVersion(7) && self.below(8) == 0 {
            return self.later(ledger);
        }
        match self.released(ledger) {
            Current(command) if self.rules > RulesVersion(8) => {
                let mut resource_usage =
                    ResourceUsage { cpu_us: self.below(1_000), ..ResourceUsage::default() };
                if self.rules > RulesVersion(9) {
                    resource_usage.gpu_us = self.below(3);
                }
                Current(command.with_resource_usage((self.below(4) > 0).then_some(resource_usage)))
            }
            command => command,
        }
    }

    fn released(&mut self, ledger: &Ledger) -> LogCommand {
        if self.rules > RulesVersion(5) && self.below(30) == 0 {
            return Current(self.about_ends(ledger));
        }
        if self.rules > RulesVersion(5) && self.below(6) == 0 {
            return self.about_blobs();
        }
        self.of_earlier_rules(ledger)
    }

    fn of_earlier_rules(&mut self, ledger: &Ledger) -> LogCommand {
        if self.rules > RulesVersion(3) && self.below(12) == 0 {
            return Current(self.about_tenants(ledger));
        }
        if self.rules > RulesVersion(2) && self.below(12) == 0 {
            return self.about_users();
        }
        if self.rules > RulesVersion::FIRST && self.below(12) == 0 {
            return Current(self.rarity(ledger));
        }
        self.now += self.below(400);
        let (at, term) = (UnixMillis(self.now), Term(1 + self.below(20) / 19));
        let (task, worker) = (self.task(), self.worker());
        let known = ledger.task(task);
        // Mostly the worker that holds the lease, sometimes another one.
        let worker = known.and_then(|task| task.lease()).map_or(worker.clone(), |lease| {
            if self.below(8) == 0 { worker } else { lease.worker.clone() }
        });
        let attempt =
            Attempt(known.map_or(0, |task| task.latest_attempt.0) + self.below(8) as u32 / 7);
        let incarnation =
            Incarnation(ledger.worker(&worker).map_or(1, |worker| worker.incarnation.0));
        Current(match self.below(100) {
            0..30 => return Old(OldCommand::SubmitTask(self.submit())),
            30..50 => {
                let attempt = Attempt(attempt.0 + 1);
                Command::GrantLease { term, task, attempt, worker, incarnation, at }
            }
            50..58 => Command::StartAttempt { task, attempt, worker, at },
            58..68 => {
                let result = ProvenResult {
                    proof: vec![7; 4],
                    public_inputs: vec![Digest([9; 32])],
                    verifying_key: Digest([5; 32]),
                    proving_ms: 80,
                    verifying_ms: 2,
                };
                Command::CompleteTask { task, attempt, worker, result: Box::new(result), at }
            }
            68..70 if self.rules > RulesVersion(4) => {
                let kind =
                    FailureKind::REPORTED[self.below(FailureKind::REPORTED.len() as u64) as usize];
                let cause = FailureCause::new(kind, "pinned");
                match self.below(2) {
                    0 => Command::FailTask { task, attempt, worker, cause, at },
                    _ => Command::FailAttempt { task, attempt, worker, cause, at },
                }
            }
            68..76 => {
                let kind = [FailureKind::ProverPanicked, FailureKind::InputUnreadable]
                    [self.below(8) as usize / 7];
                Command::FailAttempt {
                    task,
                    attempt,
                    worker,
                    cause: FailureCause::new(kind, "pinned"),
                    at,
                }
            }
            76..80 => Command::ReturnLease { task, attempt, worker, at },
            80..84 => Command::ExpireLease { term, task, attempt, at },
            84..87 => Command::CancelTask { tenant: TenantId(self.below(2)), task, at },
            87..93 => {
                let session = self.below(50);
                let incarnation = Incarnation(incarnation.0 + self.below(2));
                let mut circuits = vec![CircuitId::new("pinned").unwrap()];
                if self.rules > RulesVersion(2) {
                    circuits.push(CircuitId::new(CircuitId::USERS).unwrap());
                }
                let version = "0.1.0".into();
                Command::RegisterWorker {
                    worker,
                    incarnation,
                    session,
                    capacity: 4,
                    circuits,
                    version,
                    at,
                }
            }
            93..94 => Command::DrainWorker { worker, incarnation },
            94..95 if self.rules > RulesVersion(6) => {
                let session =
                    ledger.worker(&worker).map_or(0, |record| record.session) + self.below(8) / 7;
                Command::RetireWorker { worker, session, at }
            }
            94..96 => Command::LoseWorker { term, worker, incarnation, at },
            _ => Command::AdvanceClock { at },
        })
    }
}

fn pinned_circuit() -> Circuit {
    Circuit {
        id: CircuitId::new("pinned").unwrap(),
        constraint_digest: Digest([3; 32]),
        proving_key: Digest([4; 32]),
        verifying_key: Digest([5; 32]),
        verifying_key_bytes: vec![6; 4],
        public_inputs: 1,
        key_origin: "dev".into(),
    }
}

fn task_id(number: u64) -> TaskId {
    TaskId(uuid::Uuid::from_u128(u128::from(number) << 64 | 0x9d))
}

/// Limits that are low enough to take effect within the history.
fn policy() -> Policy {
    Policy {
        retention_age_ms: 400_000,
        retention_count: 300,
        open_tasks_max: 500,
        retention_min_ms: 20_000,
        retry_backoff_max_ms: 5_000,
        ..Policy::default()
    }
}

fn pinned(ledger: &Ledger) -> blake3::Hash {
    let mut records: Vec<_> = ledger.stored_records().collect();
    records.sort_by_cached_key(|record| record.key()[0]);
    // The first release has pinned only circuits, workers and tasks.
    records.retain(|record| {
        ledger.rules() > RulesVersion::FIRST || (1..=3).contains(&record.key()[0])
    });
    let mut hasher = blake3::Hasher::new();
    records.iter().for_each(|record| _ = hasher.update(&codec::encode(record).unwrap()));
    hasher.finalize()
}

/// The replies as the releases have encoded them.
#[derive(serde::Serialize)]
enum PinnedReply {
    Done,
    Submitted(TaskId),
    Cached(TaskId),
    /// With whether the cache has answered the key's first request.
    Replayed(TaskId, bool),
    TenantAdded(TenantId),
    MessageCreated(MessageId),
    SubmittedAll(Vec<TaskId>),
}

/// A ledger, with the bytes that a node would have written for it.
#[derive(Clone, Default)]
struct Node {
    ledger: Ledger,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    cached_keys: BTreeSet<(TenantId, IdempotencyKey)>,
}

impl Node {
    fn apply(&mut self, command: &LogCommand) -> Result<PinnedReply, Rejection> {
        let alone = match command {
            Old(OldCommand::SubmitTask(new)) => Some(&**new),
            Old(OldCommand::SubmitWithInputs { all, .. }) => Some(&all[0].0),
            _ => None,
        };
        let key = alone.and_then(|new| Some((new.tenant, new.idempotency_key.clone()?)));
        let known =
            key.clone().filter(|(tenant, key)| self.ledger.tasks_of_key(*tenant, key).is_some());
        let at = LogPosition { term: Term(1), index: LogIndex(self.ledger.applied().0 + 1) };
        let before = self.ledger.rules();
        let Outcome { reply, touched, .. } = self.ledger.apply_logged(at, command);
        for (key, record) in self.ledger.stored_changes(touched, before) {
            match record {
                Some(record) => self.disk.insert(key, codec::encode(&record).unwrap()),
                None => self.disk.remove(&key),
            };
        }
        Ok(match (reply?, alone, known) {
            (Reply::Submitted(tasks), None, _) => PinnedReply::SubmittedAll(tasks),
            (Reply::Submitted(tasks), _, Some(key)) => {
                PinnedReply::Replayed(tasks[0], self.cached_keys.contains(&key))
            }
            (Reply::Submitted(tasks), Some(new), _) if tasks[0] == new.id => {
                self.cached_keys.retain(|cached| Some(cached) != key.as_ref());
                PinnedReply::Submitted(new.id)
            }
            (Reply::Submitted(tasks), ..) => {
                self.cached_keys.extend(key);
                PinnedReply::Cached(tasks[0])
            }
            (Reply::Done | Reply::Affected(_), ..) => PinnedReply::Done,
            (Reply::TenantAdded(tenant), ..) => PinnedReply::TenantAdded(tenant),
            (Reply::MessageCreated(message), ..) => PinnedReply::MessageCreated(message),
        })
    }

    /// Goes on with what the disk has.
    fn restart(&mut self) {
        let records = self.disk.values().map(|frame| codec::decode(frame).unwrap());
        let read = Ledger::from_stored(records).unwrap();
        assert!(read == self.ledger, "a restart after {} changes the ledger", read.applied().0);
        self.ledger = read;
    }

    /// The newest rules would rewrite the records, and keep every task and worker as it is.
    fn check_conversion(&self) {
        let mut raised = self.clone();
        raised.apply(&Current(Command::RaiseRules { to: RulesVersion::NEWEST })).unwrap();
        raised.restart();
        let is_kept = |record: &Record| !matches!(record, Record::Meta(_) | Record::Rules(_));
        assert!(raised.ledger.records().filter(is_kept).eq(self.ledger.records().filter(is_kept)));
        assert_eq!(raised.disk.len(), raised.ledger.records().count());
    }
}

#[test]
fn the_first_rules_decide_as_version_0_1_0_did() {
    compare(RulesVersion::FIRST, "formats-0.1.0/rules.txt");
}

#[test]
fn the_rules_of_version_0_2_0_decide_as_pinned() {
    compare(RulesVersion(2), "rules-2.txt");
}

#[test]
fn the_third_rules_decide_as_pinned() {
    compare(RulesVersion(3), "rules-3.txt");
}

#[test]
fn the_fourth_rules_decide_as_pinned() {
    compare(RulesVersion(4), "rules-4.txt");
}

#[test]
fn the_fifth_rules_decide_as_pinned() {
    compare(RulesVersion(5), "rules-5.txt");
}

#[test]
fn the_sixth_rules_decide_as_pinned() {
    compare(RulesVersion(6), "rules-6.txt");
}

#[test]
fn the_seventh_and_all_later_rules_decide_as_pinned() {
    for number in 7..=RulesVersion::NEWEST.0 {
        compare(RulesVersion(number), &format!("rules-{number}.txt"));
    }
}

fn compare(rules: RulesVersion, file: &str) {
    let mut node = Node::default();
    let restart_every = usual_or_long(97, 1);
    let mut history =
        History { rng: ChaCha8Rng::seed_from_u64(11), now: BEGAN, submitted: 0, rules };
    let circuit = pinned_circuit();
    let mut waiting =
        vec![Command::RegisterCircuit(Box::new(circuit)), Command::SetPolicy(policy())];
    if rules != RulesVersion::FIRST {
        waiting.push(Command::RaiseRules { to: rules });
    }
    let mut replies = blake3::Hasher::new();
    let mut taken = 0;
    let mut refused = 0;
    let mut text = String::from(
        "# Written by tests/operations/rules.rs: after entry, answers so far, records\n",
    );
    for index in 1..=ENTRIES {
        let command = waiting.pop().map_or_else(|| history.next(&node.ledger), Current);
        let reply = node.apply(&command);
        if index % restart_every == 0 {
            node.restart();
        }
        if reply.is_ok() {
            taken += 1
        } else {
            refused += 1
        }
        replies.update(&codec::encode(&reply).unwrap());
        if index % ENTRIES_A_LINE == 0 {
            node.ledger.check_invariants().unwrap();
            node.check_conversion();
            writeln!(text, "{index} {} {}", replies.finalize(), pinned(&node.ledger)).unwrap();
        }
    }
    assert!(
        taken > ENTRIES / 4 && refused > ENTRIES / 20,
        "{taken} taken, {refused} refused: a poor history"
    );
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(file);
    if std::env::var_os("REGENERATE").is_some() && rules > RELEASED {
        std::fs::write(&file, &text).unwrap();
    }
    let held = std::fs::read_to_string(&file).unwrap();
    let differs = held.lines().zip(text.lines()).find(|(held, now)| held != now);
    assert!(
        held == text,
        "the ledger decides otherwise; the first difference lies before: {differs:?}"
    );
}

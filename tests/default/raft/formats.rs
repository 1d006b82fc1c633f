//! Pins the file formats: the bytes of every command and of every kind of record.
//!
//! `tests/fixtures/formats.txt` is one history. Releases have written it up to the line that raises
//! the newest rules, and that part never changes.
//! `REGENERATE=1 cargo test --test default raft::formats` rewrites the rest.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use zkpnet_base::codec;
use zkpnet_ledger::stored::{LogCommand, StoredRecord};
use zkpnet_ledger::*;

const UNRELEASED: &str = "command raise rules to 9 ";

fn file() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/formats.txt")
}

fn apply(ledger: &mut Ledger, name: &str, command: &LogCommand) {
    let at = LogPosition { term: Term(1), index: LogIndex(ledger.applied().0 + 1) };
    let reply = ledger.apply_logged(at, command).reply;
    assert!(reply.is_ok(), "{name}: {reply:?}");
}

fn frames(ledger: &Ledger) -> BTreeMap<Vec<u8>, Vec<u8>> {
    ledger.stored_records().map(|record| (record.key(), codec::encode(&record).unwrap())).collect()
}

/// Applies the commands of these lines, and compares their records with the ledger's.
fn follow(text: &str) -> Ledger {
    let mut ledger = Ledger::default();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, bytes) = line.rsplit_once(' ').unwrap();
        let bytes = hex::decode(bytes).unwrap();
        if name.starts_with("command ") {
            let command: LogCommand = codec::decode(&bytes).expect(name);
            assert_eq!(codec::encode(&command).unwrap(), bytes, "{name}");
            apply(&mut ledger, name, &command);
        } else {
            let record: StoredRecord = codec::decode(&bytes).expect(name);
            assert_eq!(codec::encode(&record).unwrap(), bytes, "{name}");
            assert_eq!(frames(&ledger).get(&record.key()), Some(&bytes), "{name}");
        }
        let stored = frames(&ledger).into_values().map(|frame| codec::decode(&frame).unwrap());
        assert_eq!(Ledger::from_stored(stored).as_ref(), Ok(&ledger), "{name}");
    }
    ledger
}

/// Applies a command, and returns its line.
fn line_of(ledger: &mut Ledger, name: &str, command: Command) -> String {
    let command = LogCommand::new(command, ledger.rules());
    apply(ledger, name, &command);
    format!("command {name} {}\n", hex::encode(codec::encode(&command).unwrap()))
}

/// Leaves a history with a current, a kept and a withdrawn entry.
fn history_of_circuit(ledger: &mut Ledger) -> String {
    let id = CircuitId::users("history").unwrap();
    let constraints = FileRef { digest: Digest([94; 32]), bytes: 10 };
    let key = |byte| Circuit {
        id: id.clone(),
        constraint_digest: constraints.digest,
        proving_key: Digest([byte; 32]),
        verifying_key: Digest([byte + 10; 32]),
        verifying_key_bytes: vec![byte],
        public_inputs: 1,
        key_origin: "imported".into(),
    };
    let put = |byte| {
        let circuit = UserCircuit {
            id: id.clone(),
            constraints,
            generator: None,
            symbols: None,
            memory_bytes: 5,
            details: vec![6],
        };
        let key = Some(key(byte));
        let put = PutCircuit {
            circuit,
            key,
            public_signals: 1,
            needs_newer_worker: false,
            replace: true,
        };
        Command::PutCircuit(Box::new(put))
    };
    let mut text = line_of(ledger, "first version", put(95));
    let withdraw = Command::ReplaceKey { replaced: key(95).verifying_key, circuit: key(96).into() };
    text += &line_of(ledger, "withdraw its key", withdraw);
    let to = ledger.version_name(&id, None).unwrap();
    text += &line_of(ledger, "second version", put(97));
    let rollback = Rollback {
        circuit: id.clone(),
        from: ledger.version_name(&id, None).unwrap(),
        from_key: Some(key(97).label()),
        to,
        to_key: key(96).label(),
        at: ledger.now(),
    };
    text + &line_of(ledger, "roll back", Command::RollBack(Box::new(rollback)))
}

/// The measurement of the first attempt on record.
fn late_report(ledger: &Ledger) -> AttemptReport {
    let first = |record| match record {
        Record::Task(task) => Some((task.id, task.attempts.first()?.clone())),
        _ => None,
    };
    let (task, AttemptRecord { attempt, worker, .. }) = ledger.records().find_map(first).unwrap();
    let steps =
        StepTimes { waiting_ms: 1, fetching_ms: 2, loading_ms: 3, witness_ms: 4, proof_ms: 5 };
    let effort = Effort { cpu_us: 95, steps };
    AttemptReport { task, attempt, worker, end: Reported::Nothing, effort, at: ledger.now() }
}

fn audited_member() -> Command {
    let caller = CallerId::Subject("ada".into());
    let author = Author { caller, tenant: TenantId::DEFAULT, request_id: "request".into() };
    let member = KnownMember { name: "c1".into(), address: "c1:7000".into(), is_voter: true };
    let command = Box::new(Command::NoteMember { number: 1, member: Some(Box::new(member)) });
    Command::Audited { author: Some(Box::new(author)), at: UnixMillis(94), command }
}

fn job() -> Labels {
    let mut labels = Labels::default();
    labels.insert("job", "7").unwrap();
    labels
}

fn filtered_webhook(created_at: UnixMillis) -> Command {
    let webhook = Webhook {
        id: WebhookId(9),
        tenant: TenantId::DEFAULT,
        url: "https://shop.example/hook".into(),
        events: vec![TaskStatus::Failed],
        secrets: Vec::new(),
        created_at,
        is_disabled: false,
        dropped: 0,
    };
    let circuit = CircuitId::users("later").ok();
    let filter = TaskFilter { circuit, labels: job(), ..TaskFilter::default() };
    Command::Webhook(Box::new(WebhookCommand::AddFiltered(webhook, filter)))
}

fn restricted_worker(registered_at: UnixMillis) -> Command {
    let worker = Worker {
        id: WorkerId::new("restricted").unwrap(),
        incarnation: Incarnation(1),
        session: 94,
        capacity: 2,
        circuits: vec![CircuitId::new(CircuitId::USERS).unwrap()],
        version: "9".into(),
        state: WorkerState::Active,
        registered_at,
        lost_at: None,
    };
    let restriction = Restriction::parse(["default"], ["default/later"]).unwrap().unwrap();
    Command::RegisterRestricted(Box::new(RestrictedWorker {
        worker,
        restriction,
        memory_bytes: 95,
    }))
}

fn changed_tenant(at: UnixMillis) -> Command {
    let change = SettingsChange {
        has_dedicated_workers: Some(true),
        retention_age_ms: Some(Some(96_000_000)),
        retention_min_ms: Some(None),
        archive_age_ms: None,
    };
    Command::ChangeTenant { tenant: TenantId::DEFAULT, change, at }
}

/// The commands of the newest rules, and the records that they leave in a new layout.
fn unreleased(mut ledger: Ledger) -> String {
    let task = |number| TaskId(uuid::Uuid::from_u128(number));
    let (tenant, circuit) = (TenantId::DEFAULT, CircuitId::users("later").unwrap());
    let mut labels = Labels::default();
    labels.insert("order", "4711").unwrap();
    let options = TaskOptions {
        priority: Priority::High,
        deadline_ms: Some(3_600_000),
        max_attempts: Some(2),
        summary: Some("a summary".into()),
        labels,
        keeps_inputs: false,
        pinned_key: ledger.circuit(&circuit).map(|key| key.verifying_key),
        submitted_by: Some(CallerId::Key(KeyId(94))),
    };
    let first = NewTask {
        public_inputs: vec![Digest([9; 32])],
        sealed_input: vec![1, 2, 3],
        files: ledger.user_circuit(&circuit).map(UserCircuit::fingerprint),
        needs_program: true,
        checked: Some(Checked::Signals),
        secret_outputs: Some(1),
        idempotency_key: Some(IdempotencyKey::new("ninth").unwrap()),
        input_tag: Some(Box::new(InputTag { key: [91; 8], mac: Digest([92; 32]) })),
        options,
        ..NewTask::new(task(90), tenant, circuit.clone(), ledger.now())
    };
    let second = NewTask { id: task(91), idempotency_key: None, input_tag: None, ..first.clone() };
    let (before, mut text) = (frames(&ledger), String::new());
    for (name, command) in [
        ("raise rules to 9", Command::RaiseRules { to: RulesVersion(9) }),
        ("submit", Command::Submit(vec![vec![first, second]])),
        ("replay", Command::Replay { task: task(90), has_same_inputs: true }),
        ("received", Command::Received(vec![task(90)])),
        ("lose inputs", Command::LoseInputs { tasks: vec![task(91)], at: ledger.now() }),
        ("report", Command::Report(Box::new(late_report(&ledger)))),
        ("known inputs", Command::SetCircuitField(circuit, CircuitField::NeedsKnownInputs)),
        ("audited member", audited_member()),
        ("delete task", Command::DeleteTask { tenant, task: task(81) }),
        ("cancel tasks", Command::CancelTasks { tenant, tasks: vec![task(82)], at: ledger.now() }),
        ("delete tasks", Command::DeleteTasks { tenant, labels: job(), tasks: vec![task(82)] }),
        ("filtered webhook", filtered_webhook(ledger.now())),
        ("register restricted", restricted_worker(ledger.now())),
        ("change tenant", changed_tenant(ledger.now())),
    ] {
        text += &line_of(&mut ledger, name, command);
    }
    text += &history_of_circuit(&mut ledger);
    for (key, frame) in
        frames(&ledger).iter().filter(|(key, frame)| before.get(*key) != Some(frame))
    {
        writeln!(text, "record {} {}", hex::encode(key), hex::encode(frame)).unwrap();
    }
    text
}

#[test]
fn the_bytes_of_commands_and_records_are_those_of_the_file() {
    let pinned = std::fs::read_to_string(file()).unwrap();
    let released = &pinned[..pinned.find(UNRELEASED).unwrap()];
    let text = released.to_owned() + &unreleased(follow(released));
    follow(&text);
    if std::env::var_os("REGENERATE").is_some() {
        return std::fs::write(file(), text).unwrap();
    }
    assert!(pinned == text, "the encoding under the newest rules has changed:\n{text}");
}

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

const UNRELEASED: &str = "command raise rules to 10 ";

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

/// The measurement of the first attempt on record that has none.
fn late_report(ledger: &Ledger) -> AttemptReport {
    let first = |record| match record {
        Record::Task(task) if task.measured.is_empty() => {
            Some((task.id, task.attempts.first()?.clone()))
        }
        _ => None,
    };
    let (task, AttemptRecord { attempt, worker, .. }) = ledger.records().find_map(first).unwrap();
    let steps =
        StepTimes { waiting_ms: 1, fetching_ms: 2, loading_ms: 3, witness_ms: 4, proof_ms: 5 };
    let resource_usage = ResourceUsage { cpu_us: 95, gpu_us: 96, steps };
    AttemptReport {
        task,
        attempt,
        worker,
        end: Reported::Nothing,
        resource_usage,
        at: ledger.now(),
    }
}

/// The commands of the newest rules, and the records that they leave in a new layout.
fn unreleased(mut ledger: Ledger) -> String {
    let before = frames(&ledger);
    let mut text = String::new();
    for (name, command) in [
        ("raise rules to 10", Command::RaiseRules { to: RulesVersion(10) }),
        ("report with GPU time", Command::Report(Box::new(late_report(&ledger)))),
    ] {
        text += &line_of(&mut ledger, name, command);
    }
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
    let released = &pinned[..pinned.find(UNRELEASED).unwrap_or(pinned.len())];
    let text = released.to_owned() + &unreleased(follow(released));
    follow(&text);
    if std::env::var_os("REGENERATE").is_some() {
        return std::fs::write(file(), text).unwrap();
    }
    assert!(pinned == text, "the encoding under the newest rules has changed:\n{text}");
}

//! Backups on standard output and standard input succeed only if they are whole.

use crate::operations::interrupted::answer_once;
use crate::operations::support::lab::{JoinMode, Lab, field};
use crate::operations::support::{said_with, zkpnet};
use serde_json::Value;
use std::fs::{self, File};
use std::net::TcpListener;
use std::process::{Command, Output, Stdio};
use zkpnet_test_support::Bounded as _;

fn backup(lab: &Lab, args: &str) -> Command {
    let mut command = zkpnet();
    command.args(["cluster", "backup"]).args(args.split(' '));
    command.current_dir(lab.path("")).env("TMPDIR", lab.path("")).env("TMP", lab.path(""));
    command
}

fn verify(lab: &Lab, bytes: &[u8]) -> Output {
    fs::write(lab.path("input"), bytes).unwrap();
    backup(lab, "verify - -o json").output_from(File::open(lab.path("input")).unwrap()).unwrap()
}

fn stream(lab: &Lab, source: &str) -> Vec<u8> {
    let files = || fs::read_dir(lab.path("")).unwrap().count();
    let before = files();
    let mut command = backup(lab, &format!("--out - -o json {source}"));
    let taken = command.bounded_output().unwrap();
    said_with(0, &taken);
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let closed = said_with(2, &writing_to(writer, &mut command));
    assert!(closed.contains("cannot write the backup"), "{closed}");
    assert_eq!(files(), before);
    let mut reports = serde_json::Deserializer::from_slice(&taken.stderr).into_iter::<Value>();
    let report = reports.next().unwrap().unwrap();
    assert_eq!(report["bytes"], taken.stdout.len());
    assert_eq!(report["state_hash"], field(&verify(lab, &taken.stdout), "state_hash"));
    taken.stdout
}

/// Streams from a server that announces `length` bytes, and sends `body`.
fn stream_from_mock(lab: &Lab, length: usize, body: &[u8]) -> Output {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let args = format!("--out - --server {}", listener.local_addr().unwrap());
    let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n");
    let response = [head.as_bytes(), body].concat();
    std::thread::spawn(move || drop(answer_once(&listener, &response)));
    backup(lab, &args).bounded_output().unwrap()
}

fn writing_to(output: impl Into<Stdio>, command: &mut Command) -> Output {
    let child = command.stdin(Stdio::null()).stdout(output).stderr(Stdio::piped()).spawn();
    zkpnet_test_support::finish(child.unwrap()).unwrap()
}

#[test]
fn a_stream_leaves_no_file_and_fails_if_it_is_cut_damaged_or_unread() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let process = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    lab.ready(&hosts[0]);
    stream(&lab, &format!("--token-file token --server {}", hosts[0].server()));
    process.stop();
    let whole = stream(&lab, "--from-data-dir data-1/raft");

    let cut = &whole[..whole.len() - 1];
    let mut changed = whole.clone();
    *changed.last_mut().unwrap() ^= 1;
    for (bytes, cause) in [(cut, "is cut short"), (&changed, "is damaged")] {
        for output in [verify(&lab, bytes), stream_from_mock(&lab, bytes.len(), bytes)] {
            assert!(said_with(2, &output).contains(cause), "{cause}");
        }
    }
    said_with(3, &stream_from_mock(&lab, whole.len(), cut));
    if cfg!(target_os = "linux") {
        let terminal = File::options().write(true).open("/dev/ptmx").unwrap();
        let refused =
            writing_to(terminal, &mut backup(&lab, "--out - --from-data-dir data-1/raft"));
        assert!(said_with(2, &refused).contains("is a terminal"));
    }
}

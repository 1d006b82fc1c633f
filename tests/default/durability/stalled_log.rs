//! A reader of the log that stalls blocks no role: not its start, its requests or its exit.

use crate::durability::roles::{ROLES, RoleFixture};
use crate::durability::support::system::{ask_to_stop, full_socket};
use crate::durability::support::{LIMIT, Process, metric, poll_for};
use serde_json::Value;
use std::io::{BufRead as _, BufReader, Read};
use std::net::TcpListener;
use std::process::{Child, Command};
use std::time::Duration;

const WAIT: Duration = Duration::from_secs(60);

/// A process whose standard error is a full socket, as with a stalled journald.
struct Stalled {
    child: Child,
    reader: Box<dyn Read>,
}

impl Stalled {
    fn start(mut command: Command) -> Self {
        let (reader, writer) = full_socket();
        Self { child: command.stderr(writer).spawn().unwrap(), reader }
    }

    fn terminate(&self) {
        ask_to_stop(self.child.id());
    }

    fn exit_code(&mut self) -> Option<i32> {
        poll_for(WAIT, "the exit", || self.child.try_wait().unwrap()).code()
    }
}

impl Drop for Stalled {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: a socket as the log")]
#[cfg_attr(unix, ignore = "is slow")]
fn every_role_starts_serves_and_stops_while_its_log_is_not_read() {
    let mut all = ROLES.map(|role| {
        let fixture = RoleFixture::new();
        (Stalled::start(fixture.command(role)), fixture)
    });
    for (process, fixture) in &all {
        poll_for(WAIT, "the start", || fixture.is_alive().then_some(()));
        assert_eq!(fixture.client.get("/no/such/path").unwrap().status, 404);
        process.terminate();
    }
    for (process, _) in &mut all {
        assert_eq!(process.exit_code(), Some(0));
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: a socket as the log")]
#[cfg_attr(unix, ignore = "is slow")]
fn a_fatal_error_follows_the_log_and_ends_the_process_even_if_it_is_not_read() {
    let read = RoleFixture::new();
    let unread = RoleFixture::new();
    let _taken =
        [&read, &unread].map(|fixture| TcpListener::bind(fixture.client.address()).unwrap());
    let mut stalled = Stalled::start(unread.command("dev"));
    let mut process = Process::start(&mut read.command("dev"), &read.folder.path().join("log"));
    assert_eq!(process.wait(LIMIT).code(), Some(1));
    let said = process.said();
    let (before, _) = said.split_once("\nerror: cannot listen for HTTP").expect(&said);
    assert!(before.contains("INFO"), "{said}");
    assert_eq!(stalled.exit_code(), Some(1));
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: a socket as the log")]
#[cfg_attr(unix, ignore = "is slow")]
fn what_a_stalled_reader_and_a_stalled_collector_miss_is_counted_and_the_gaps_are_marked() {
    let fixture = RoleFixture::new();
    let mut command = fixture.command("dev");
    let collector = format!("http://{}", fixture.silent.local_addr().unwrap());
    command.env("ZKPNET_LOG__FORMAT", "json").env("ZKPNET_TRACING__OTLP_ENDPOINT", collector);
    command.env("NO_PROXY", "127.0.0.1");
    let mut process = Stalled::start(command);
    poll_for(WAIT, "the start", || {
        fixture.client.get("/readyz").is_ok_and(|response| response.status == 200).then_some(())
    });
    let value = |series: &str| metric(&fixture.client.get("/metrics").unwrap().text, series);
    let dropped = |log: &str| value(&format!("zkpnet_log_lines_dropped_total{{log=\"{log}\"}}"));
    // Each request makes a long line, a long line of the audit log, and a span.
    let path = format!("/api/v1/circuits/{}", "x".repeat(250));
    let sampled = [("traceparent", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")];
    let mut sent = 0;
    while dropped("audit") == 0 || value("zkpnet_trace_spans_total{outcome=\"dropped\"}") == 0 {
        assert!(sent < 50_000, "a queue has no limit");
        for _ in 0..500 {
            assert_eq!(fixture.client.send("DELETE", &path, &sampled, b"").unwrap().status, 400);
        }
        sent += 500;
    }
    let service = dropped("service");
    let audit = dropped("audit");
    assert!(service > audit, "the audit log has room of its own: {service}, {audit}");

    // Every request is in the audit log, or in one of its gaps.
    let mut written = 0;
    let mut marked = 0;
    let mut marked_in_all = 0;
    let mut lines = BufReader::new(&mut process.reader).lines();
    while written + marked < sent {
        let line = lines.next().unwrap().unwrap();
        // The other lines are the greeting, and what has filled the socket.
        if !line.starts_with('{') {
            continue;
        }
        let line: Value = serde_json::from_str(&line).unwrap();
        match (line["target"].as_str().unwrap(), line["fields"]["lines"].as_u64()) {
            ("zkpnet::audit", None) => {
                written += u64::from(line["fields"]["message"] == "administration");
            }
            ("zkpnet::audit", Some(count)) => marked += count,
            ("zkpnet::log", Some(count)) => marked_in_all += count,
            _ => {}
        }
    }
    assert_eq!((written, marked), (sent - audit, audit));
    assert!(marked_in_all >= service + audit, "{marked_in_all} of {service} and {audit}");
    process.terminate();
    assert_eq!(process.exit_code(), Some(0));
}

//! Streams of events through the gateway, while coordinators fail.

use crate::gateway::fake::{Fake, problem};
use crate::gateway::support::http::EventStream;
use crate::gateway::support::lab::{Host, JoinMode, Lab, submit_until_taken};
use crate::gateway::support::{Client, Process, poll_until};
use crate::gateway::test_gateway::TestGateway;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Barrier;
use std::time::Duration;

const EVENTS: &str = "/api/v1/events";
const TASKS: usize = 12;

/// Reads events until all tasks are completed, and connects again whenever the stream ends. Returns
/// how often each task was reported as completed. Waits at the barrier after the first event.
fn completions(
    client: &Client,
    mut stream: EventStream,
    has_begun: &Barrier,
) -> BTreeMap<String, u32> {
    let mut completed = BTreeMap::new();
    let mut last_id = String::new();
    let mut next = stream.next();
    has_begun.wait();
    loop {
        if let Some(event) = next {
            if event.data["status"] == "completed" {
                *completed.entry(event.data["task_id"].to_string()).or_default() += 1;
            }
            last_id = event.id;
            if completed.len() == TASKS {
                return completed;
            }
        } else {
            let headers = [("last-event-id", last_id.as_str())];
            stream = poll_until("the stream to go on", || client.events(EVENTS, &headers).ok());
        }
        next = stream.next();
    }
}

fn leads(host: &Host) -> bool {
    let health = host.client().get("/health");
    health.is_ok_and(|health| health.body["raft"]["is_leader"] == true)
}

#[test]
#[ignore = "is slow"]
fn no_event_is_lost_or_repeated_though_the_leader_is_killed() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    let founds = JoinMode::Founds(&hosts);
    let mut running: Vec<Process> =
        hosts.iter().map(|host| lab.coordinator(host, &founds)).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    let _worker = lab.worker(&hosts);
    let addrs: Vec<SocketAddr> =
        hosts.iter().map(|host| SocketAddr::from(([127, 0, 0, 1], host.http))).collect();
    let gateway = TestGateway::with_wait_limit(&addrs, Duration::from_secs(60));
    poll_until("all coordinators to be in use", || {
        (gateway.get("/health").json()["status"] == "healthy").then_some(())
    });
    let client = &Client::new(&gateway.addr.to_string());

    // The gateway spreads reads over the coordinators, so one of these streams is the leader's.
    let streams = hosts.iter().map(|_| client.events(EVENTS, &[]).unwrap());
    let streams: Vec<EventStream> = streams.collect();
    let has_begun = &Barrier::new(streams.len() + 1);
    std::thread::scope(|scope| {
        let follow = |stream| scope.spawn(move || completions(client, stream, has_begun));
        let followers: Vec<_> = streams.into_iter().map(follow).collect();
        let half = TASKS as u64 / 2;
        let mut tasks: Vec<String> =
            (0..half).map(|number| submit_until_taken(client, number)).collect();
        has_begun.wait();
        let leader = poll_until("a leader", || hosts.iter().position(leads));
        running.remove(leader).kill();
        tasks.extend((half..TASKS as u64).map(|number| submit_until_taken(client, number)));
        let expected: BTreeMap<String, u32> =
            tasks.iter().map(|task| (format!("{task:?}"), 1)).collect();
        for follower in followers {
            assert_eq!(follower.join().unwrap(), expected);
        }
    });
}

#[test]
fn an_event_source_is_told_to_come_again_and_programs_get_the_error() {
    let source = [
        ("accept", "text/event-stream"),
        ("cache-control", "no-cache"),
        ("user-agent", "Mozilla/5.0"),
    ];
    let busy = Fake::start(true, |_| problem(429, "limit_reached"));
    for (coordinator, status) in [(Fake::nobody(), 503), (busy.addr, 429)] {
        let gateway = TestGateway::with_wait_limit(&[coordinator], Duration::from_millis(500));
        let response = gateway.send("GET", EVENTS, &source, b"");
        let kind = response.header("content-type");
        assert_eq!((response.status, kind), (200, Some("text/event-stream")), "{}", response.text);
        assert_eq!(response.text, format!(": status {status}\nretry: 1000\n"));
        assert_eq!(gateway.send("GET", EVENTS, &source[..2], b"").status, status);
    }
    // A coordinator that saw an `EventSource` would hide its refusal from the gateway.
    assert_eq!(busy.seen()[0].header("cache-control"), None);
}

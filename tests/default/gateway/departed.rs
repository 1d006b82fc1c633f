//! Clients that close their connections during a request, at a gateway and at a coordinator.

use crate::gateway::support::lab::{JoinMode, Lab, submit_until_taken};
use crate::gateway::support::{Client, LIMIT, Process, metric, poll_for, poll_until};
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};
use std::time::{Duration, Instant};

const TREE: &str = r#"{"leaves": ["0x1", "0x2"], "leaf_index": 0}"#;

/// A coordinator and a gateway. There is no worker, so no task ends.
struct Service {
    /// The clients of the gateway and of the coordinator.
    clients: [Client; 2],
    task: String,
    _processes: [Process; 2],
    _lab: Lab,
}

impl Service {
    fn start() -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(1, "data");
        let settings = [("ZKPNET_HTTP__WAIT_MAX", "10m".to_owned())];
        let coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
        let (gateway, client) = lab.gateway(&hosts, &settings);
        let task = submit_until_taken(&client, 1);
        let clients = [client, hosts[0].client()];
        Self { clients, task, _processes: [gateway, coordinator], _lab: lab }
    }

    /// A request of each kind that waits.
    fn waits(&self, wait: &str) -> [String; 3] {
        let task = &self.task;
        let ids = format!(r#"{{"task_ids": ["{}"]}}"#, self.task);
        [
            get(&format!("/api/v1/tasks/{task}?wait={wait}")),
            post(&format!("/api/v1/tasks/results?wait={wait}"), &ids),
            post(&format!("/api/v1/tasks/merkle?wait={wait}"), TREE),
        ]
    }

    fn until_tasks(&self, count: usize) {
        poll_until("the tasks to be stored", || {
            let listed = self.clients[1].get("/api/v1/tasks").ok()?;
            (listed.body["tasks"].as_array()?.len() == count).then_some(())
        });
    }
}

fn get(target: &str) -> String {
    format!("GET {target} HTTP/1.1\r\nhost: localhost\r\n\r\n")
}

pub(crate) fn post(target: &str, body: &str) -> String {
    format!(
        "POST {target} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn send(to: &Client, request: &str) -> TcpStream {
    let mut stream = TcpStream::connect(to.address()).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    stream
}

/// Waits until the process serves this many requests, besides the one for its metrics.
fn until_serving(client: &Client, count: u64) {
    let what = format!("{count} requests at {}", client.address());
    poll_for(Duration::from_secs(60), &what, || {
        let page = client.get("/metrics").ok()?.text;
        (metric(&page, "zkpnet_http_requests_in_flight") == count + 1).then_some(())
    });
}

#[test]
fn waits_end_when_their_clients_leave_and_their_tasks_stay() {
    let service = Service::start();
    for (round, client) in service.clients.iter().enumerate() {
        let streams = service.waits("10m").map(|request| send(client, &request));
        until_serving(client, 3);
        service.until_tasks(round + 2);
        drop(streams);
        service.clients.iter().for_each(|client| until_serving(client, 0));
        let page = client.get("/metrics").unwrap().text;
        assert!(page.contains(r#"status="499""#), "{page}");
    }
    service.until_tasks(3);
}

#[test]
fn a_write_is_finished_after_its_client_has_left() {
    let service = Service::start();
    for client in &service.clients {
        for query in ["", "?wait=10m"] {
            drop(send(client, &post(&format!("/api/v1/tasks/merkle{query}"), TREE)));
        }
    }
    service.until_tasks(5);
    service.clients.iter().for_each(|client| until_serving(client, 0));
}

#[test]
fn a_client_that_only_closes_its_sending_side_gets_its_whole_wait_and_response() {
    let service = Service::start();
    let ask = |client: &Client, request: &str| {
        let began = Instant::now();
        let mut stream = send(client, request);
        stream.shutdown(Shutdown::Write).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        assert!(response.starts_with("HTTP/1.1 20") && response.ends_with('}'), "{response}");
        assert!(response.contains("pending"), "{response}");
        // A slow machine only makes it longer.
        assert!(began.elapsed() >= Duration::from_millis(900), "{request}");
    };
    std::thread::scope(|scope| {
        for client in &service.clients {
            for request in service.waits("1s") {
                scope.spawn(move || ask(client, &request));
            }
        }
    });
}

//! Clients that send requests and never read an answer: what they cost a process, and when they are
//! disconnected. All roles serve HTTP with the same code.

use crate::durability::support::{DevNode, poll_every};
use std::io::ErrorKind;
use std::time::Duration;
use tokio::net::{TcpSocket, TcpStream};

/// The number of clients that read nothing.
const CLIENTS: usize = 200;
/// What each client sends if the server reads it. These are about fifteen thousand requests, more
/// than actix-http queues and buffers.
const SENT_BYTES: usize = 512 << 10;
/// The limits for what all clients together may cost.
const MEMORY_KB_MAX: u64 = 50 << 10;
const CPU_SHARE_MAX: f64 = 0.05;

/// Reads what Linux reports about a process.
struct Proc(u32);

impl Proc {
    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(format!("/proc/{}/{file}", self.0)).unwrap()
    }

    /// The value of a line in the process's status, in kilobytes.
    fn memory_kb(&self, name: &str) -> u64 {
        let status = self.read("status");
        let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
        line.trim_matches([':', ' ', '\t', 'k', 'B']).parse().unwrap()
    }

    /// The processor time that the process has used, in seconds.
    fn cpu_seconds(&self) -> f64 {
        let stat = self.read("stat");
        let fields: Vec<&str> = stat.rsplit_once(')').unwrap().1.split_whitespace().collect();
        let ticks: f64 = fields[11..13].iter().map(|field| field.parse::<f64>().unwrap()).sum();
        // The kernel reports hundredths of a second.
        ticks / 100.0
    }
}

/// A connection whose client has sent its requests and stays connected.
async fn silent(address: &str) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    let stream = socket.connect(address.parse().unwrap()).await.unwrap();
    // The first answers fill the system's buffers. The later requests cost the client almost
    // nothing.
    let mut requests = "GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(100);
    while requests.len() < SENT_BYTES {
        requests.push_str("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    }
    let mut left = requests.as_bytes();
    // If the server reads no more than it answers, some of the requests cannot be sent.
    while !left.is_empty()
        && tokio::time::timeout(Duration::from_millis(50), stream.writable()).await.is_ok()
    {
        match stream.try_write(left) {
            Ok(written) => left = &left[written..],
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => panic!("the server has closed a connection early: {error}"),
        }
    }
    stream
}

#[test]
#[ignore = "waits for a minute; scripts/test.sh runs it"]
fn clients_that_read_nothing_cost_little_and_are_closed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let process = Proc(node.id());
    let metrics = || node.client.get("/metrics").unwrap().body.as_str().unwrap().to_owned();
    metrics();
    let before = process.memory_kb("VmRSS");
    // Resets the recorded peak of the memory use.
    std::fs::write(format!("/proc/{}/clear_refs", process.0), "5").unwrap();

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut silents = Vec::new();
    for _ in 0..CLIENTS {
        silents.push(runtime.block_on(silent(node.client.address())));
    }
    let window = Duration::from_secs(2);
    let share = || {
        let began = process.cpu_seconds();
        std::thread::sleep(window);
        (process.cpu_seconds() - began) / window.as_secs_f64()
    };
    poll_every(Duration::ZERO, "the processor to be idle", || {
        (share() < CPU_SHARE_MAX).then_some(())
    });
    let grown = process.memory_kb("VmHWM").saturating_sub(before);
    println!("{CLIENTS} clients that read nothing took {grown} kB");
    assert!(grown < MEMORY_KB_MAX, "{grown} kB");

    let closed = format!("zkpnet_http_connections_closed_total{{reason=\"unread\"}} {CLIENTS}");
    poll_every(Duration::from_secs(1), "all of them to be closed", || {
        metrics().contains(&closed).then_some(())
    });
    drop(silents);
}

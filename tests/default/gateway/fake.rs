//! Coordinators that follow a test's script: they answer, close the connection, hang or send
//! nonsense. They use raw sockets, because an HTTP library would not allow all of this.

pub(crate) use crate::gateway::http::Seen;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::io::{BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex};

/// What a coordinator does with a request.
#[derive(Clone, Debug)]
pub(crate) enum MockReply {
    Http(u16, Vec<(&'static str, String)>, String),
    /// Sends these bytes and closes the connection.
    Raw(Vec<u8>),
    /// Closes the connection without an answer.
    Break,
    /// Sends nothing and keeps the connection open.
    Hang,
}

pub(crate) fn answer(status: u16, body: &Value) -> MockReply {
    MockReply::Http(status, vec![("content-type", "application/json".to_owned())], body.to_string())
}

pub(crate) fn problem(status: u16, code: &str) -> MockReply {
    answer(status, &json!({"status": status, "code": code, "success": false}))
}

/// The list of a cluster's members, as `/api/v1/cluster` returns it. Each member has the name that
/// it reports itself.
pub(crate) fn page(members: &[&Fake]) -> MockReply {
    let member = |fake: &&Fake| json!({"name": fake.addr.to_string(), "http_address": fake.addr.to_string(), "kind": "voter"});
    answer(
        200,
        &json!({"success": true, "members": members.iter().map(member).collect::<Vec<_>>()}),
    )
}

/// The stored submissions by idempotency key. A whole cluster shares them.
#[derive(Clone, Default)]
pub(crate) struct Stored(Arc<Mutex<HashMap<String, String>>>);

impl Stored {
    /// Stores the submission, or finds it if it is already stored, and answers as a coordinator
    /// does.
    pub(crate) fn submit(&self, seen: &Seen) -> MockReply {
        let key = seen
            .header("idempotency-key")
            .expect("a submission without a key reached a coordinator");
        let mut stored = self.0.lock().unwrap();
        let next = format!("task-{}", stored.len());
        let task = stored.entry(key.to_owned()).or_insert(next).clone();
        answer(202, &json!({"success": true, "task_id": task, "status": "pending"}))
    }

    pub(crate) fn count(&self) -> usize {
        self.0.lock().unwrap().len()
    }
}

type Script = Box<dyn Fn(&Seen) -> MockReply + Send + Sync>;

struct Shared {
    script: Script,
    /// Whether it leads, and in which term.
    leads: Mutex<(bool, u64)>,
    /// The id of its cluster, if it reports one.
    cluster: Mutex<Option<&'static str>>,
    /// Whether it answers nothing more, not even `/health`, and keeps its connections open.
    is_frozen: AtomicBool,
    /// Whether `/readyz` fails.
    is_leaving: AtomicBool,
    /// Fields that replace or extend those of `/health`.
    report: Mutex<Value>,
    /// What `/api/v1/cluster` does, and how often it was requested.
    page: Mutex<MockReply>,
    pages: AtomicUsize,
    seen: Mutex<Vec<Seen>>,
    arrived: Condvar,
    is_down: AtomicBool,
    open: Mutex<Vec<TcpStream>>,
}

/// A fake coordinator. It answers `/health` and `/readyz` by its state, `/api/v1/cluster` with its
/// page, and everything else by its script.
#[derive(Clone)]
pub(crate) struct Fake {
    pub(crate) addr: SocketAddr,
    shared: Arc<Shared>,
}

impl Fake {
    pub(crate) fn start(
        leads: bool,
        script: impl Fn(&Seen) -> MockReply + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let shared = Arc::new(Shared {
            script: Box::new(script),
            leads: Mutex::new((leads, 1)),
            cluster: Mutex::new(None),
            is_frozen: AtomicBool::new(false),
            is_leaving: AtomicBool::new(false),
            report: Mutex::new(json!({})),
            page: Mutex::new(problem(503, "unavailable")),
            pages: AtomicUsize::new(0),
            seen: Mutex::default(),
            arrived: Condvar::new(),
            is_down: AtomicBool::new(false),
            open: Mutex::default(),
        });
        let this = Self { addr, shared };
        let accepting = this.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                if accepting.shared.is_down.load(Ordering::SeqCst) {
                    return;
                }
                accepting.shared.open.lock().unwrap().push(stream.try_clone().unwrap());
                let serving = accepting.clone();
                std::thread::spawn(move || serving.serve(stream));
            }
        });
        this
    }

    /// An address without a listener. An ephemeral port could go to the next fake.
    pub(crate) fn nobody() -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], crate::gateway::support::free_port()))
    }

    pub(crate) fn set_leader(&self, leads: bool, term: u64) {
        *self.shared.leads.lock().unwrap() = (leads, term);
    }

    pub(crate) fn set_cluster(&self, cluster: &'static str) {
        *self.shared.cluster.lock().unwrap() = Some(cluster);
    }

    /// From now on it hangs, like a process that was suspended.
    pub(crate) fn freeze(&self) {
        self.shared.is_frozen.store(true, Ordering::SeqCst);
    }

    pub(crate) fn begin_shutdown(&self) {
        self.shared.is_leaving.store(true, Ordering::SeqCst);
    }

    pub(crate) fn report(&self, fields: Value) {
        *self.shared.report.lock().unwrap() = fields;
    }

    pub(crate) fn set_page(&self, page: MockReply) {
        *self.shared.page.lock().unwrap() = page;
    }

    /// How often the list of members was requested.
    pub(crate) fn pages(&self) -> usize {
        self.shared.pages.load(Ordering::SeqCst)
    }

    /// Closes all connections and stops listening.
    pub(crate) fn die(&self) {
        self.shared.is_down.store(true, Ordering::SeqCst);
        // This wakes the accepting thread, which then drops the listener.
        let _ = TcpStream::connect(self.addr);
        for stream in self.shared.open.lock().unwrap().drain(..) {
            let _ = stream.shutdown(std::net::Shutdown::Both);
        }
    }

    /// The requests so far, without probes and those for the members.
    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.shared.seen.lock().unwrap().clone()
    }

    /// Waits until this many requests have arrived.
    pub(crate) fn wait_for(&self, count: usize) -> Vec<Seen> {
        let seen = self.shared.seen.lock().unwrap();
        let (seen, timeout) = self
            .shared
            .arrived
            .wait_timeout_while(seen, crate::gateway::support::LIMIT, |seen| seen.len() < count)
            .unwrap();
        assert!(!timeout.timed_out(), "only {} requests came", seen.len());
        seen.clone()
    }

    fn serve(&self, stream: TcpStream) {
        let mut writer = stream.try_clone().unwrap();
        let mut reader = BufReader::new(stream);
        while let Some(seen) = Seen::read(&mut reader) {
            let reply = if self.shared.is_frozen.load(Ordering::SeqCst) {
                MockReply::Hang
            } else if seen.target == "/health" {
                self.health()
            } else if seen.target == "/readyz" {
                let is_leaving = self.shared.is_leaving.load(Ordering::SeqCst);
                if is_leaving { problem(503, "unavailable") } else { answer(200, &json!("ok")) }
            } else if seen.target == "/api/v1/cluster" {
                self.shared.pages.fetch_add(1, Ordering::SeqCst);
                self.shared.page.lock().unwrap().clone()
            } else {
                let reply = (self.shared.script)(&seen);
                self.shared.seen.lock().unwrap().push(seen);
                self.shared.arrived.notify_all();
                reply
            };
            match reply {
                MockReply::Http(status, headers, body) => {
                    let mut text =
                        format!("HTTP/1.1 {status} Status\r\ncontent-length: {}\r\n", body.len());
                    for (name, value) in headers {
                        text.push_str(&format!("{name}: {value}\r\n"));
                    }
                    if writer.write_all(format!("{text}\r\n{body}").as_bytes()).is_err() {
                        return;
                    }
                }
                MockReply::Raw(bytes) => {
                    let _ = writer.write_all(&bytes);
                    break;
                }
                MockReply::Break => break,
                MockReply::Hang => {
                    // Waits until the other side closes the connection.
                    let _ = reader.read(&mut [0]);
                    return;
                }
            }
        }
        let _ = writer.shutdown(std::net::Shutdown::Both);
    }

    fn health(&self) -> MockReply {
        let (leads, term) = *self.shared.leads.lock().unwrap();
        let mut raft = json!({
            "state": if leads { "Leader" } else { "Follower" },
            "is_leader": leads,
            "leader_address": "somewhere:7000",
            "node_id": self.addr.to_string(),
            "term": term,
            "commit_index": 7,
            "applied_index": 7,
        });
        if let Some(cluster) = *self.shared.cluster.lock().unwrap() {
            raft["cluster_id"] = json!(cluster);
        }
        let mut health =
            json!({"status": "healthy", "coordinator_id": self.addr.to_string(), "raft": raft});
        for (name, value) in self.shared.report.lock().unwrap().as_object().unwrap() {
            health[name] = value.clone();
        }
        answer(200, &health)
    }
}

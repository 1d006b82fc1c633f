//! A server for tests of load balancers. The test sets whether it is ready and whether it leads. It
//! answers most requests with its name; a coordinator that does not lead refuses writes.

use std::io::{BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use zkpnet_test_support::http::Seen;

/// The size of the response to `/large`. It exceeds the buffers of sockets.
pub(crate) const LARGE_BYTES: usize = 32 << 20;

pub(crate) struct Backend {
    pub(crate) addr: SocketAddr,
    state: Arc<State>,
}

struct State {
    name: &'static str,
    /// Accepts writes only while it leads.
    is_coordinator: bool,
    is_ready: AtomicBool,
    leads: AtomicBool,
    is_down: AtomicBool,
}

impl Backend {
    /// Starts a gateway, which accepts all requests.
    pub(crate) fn start(name: &'static str) -> Self {
        Self::start_as(name, false)
    }

    /// Starts a coordinator, which is a follower at first.
    pub(crate) fn start_coordinator(name: &'static str) -> Self {
        Self::start_as(name, true)
    }

    fn start_as(name: &'static str, is_coordinator: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        let is_ready = AtomicBool::new(true);
        let leads = AtomicBool::new(false);
        let is_down = AtomicBool::new(false);
        let state = Arc::new(State { name, is_coordinator, is_ready, leads, is_down });
        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                if shared.is_down.load(Ordering::SeqCst) {
                    // The listener closes with this thread, so further connections are refused.
                    return;
                }
                let state = Arc::clone(&shared);
                std::thread::spawn(move || serve(stream, &state));
            }
        });
        Self { addr, state }
    }

    pub(crate) fn set_ready(&self, is_ready: bool) {
        self.state.is_ready.store(is_ready, Ordering::SeqCst);
    }

    pub(crate) fn set_leading(&self, leads: bool) {
        self.state.leads.store(leads, Ordering::SeqCst);
    }

    /// Stops accepting connections.
    pub(crate) fn stop(&self) {
        self.state.is_down.store(true, Ordering::SeqCst);
        // Each connection wakes the listener's thread, which then ends. A refused connection shows
        // that it has ended.
        while TcpStream::connect(self.addr).is_ok() {
            std::thread::yield_now();
        }
    }
}

fn serve(mut stream: TcpStream, state: &State) {
    let Some(seen) = Seen::read(&mut BufReader::new(stream.try_clone().unwrap())) else { return };
    let target = seen.target.as_str();
    // Verifying a proof is not a write: any coordinator that has the key can do it.
    let is_write = seen.method == "POST" && target != "/api/v1/proofs/verify";
    let is_ready = state.is_ready.load(Ordering::SeqCst);
    let leads = state.leads.load(Ordering::SeqCst);
    let (status, text) = match target {
        _ if is_write && state.is_coordinator && !leads => {
            ("503 Service Unavailable", r#"{"code":"no_leader"}"#.to_owned())
        }
        "/readyz" if is_ready => ("200 OK", "ok\n".to_owned()),
        "/readyz" | "/unless-unready" if !is_ready => {
            ("503 Service Unavailable", "draining\n".to_owned())
        }
        // As compact as a coordinator's answer. A degraded node must stay in use.
        "/health" => (
            "200 OK",
            format!(r#"{{"status":"degraded","raft":{{"state":"x","is_leader":{leads}}}}}"#),
        ),
        "/large" => ("200 OK", "x".repeat(LARGE_BYTES)),
        _ => ("200 OK", state.name.to_owned()),
    };
    let length = text.len();
    let _ = write!(
        stream,
        "HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{text}"
    );
}

//! A gateway knows no tenants, so each credential gets a share of its slots.

use crate::gateway::fake::{Fake, MockReply, answer};
use crate::gateway::test_gateway::{TestGateway, options};
use serde_json::json;
use std::io::Write as _;
use std::net::TcpStream;

const WAIT: &str = "/api/v1/tasks/01890a5d-ac96-774b-bcce-b302099a8057?wait=60s";

#[test]
fn the_waits_of_one_key_leave_slots_for_another() {
    let leader = Fake::start(true, |seen| match seen.header("authorization") {
        Some("Bearer quiet") => answer(200, &json!({"success": true, "status": "completed"})),
        _ => MockReply::Hang,
    });
    let mut options = options(&[leader.addr]);
    (options.http.threads, options.http.connections_per_thread_max) = (1, 32);
    let gateway = TestGateway::start(options);
    let wait = |_| {
        let mut stream = TcpStream::connect(gateway.addr).unwrap();
        write!(stream, "GET {WAIT} HTTP/1.1\r\nhost: a\r\nauthorization: Bearer busy\r\n\r\n")
            .unwrap();
        stream
    };
    let _waiting: Vec<_> = (0..16).map(wait).collect();
    leader.wait_for(16);
    let get = |key| gateway.send("GET", WAIT, &[("authorization", key)], b"");
    assert_eq!(get("Bearer busy").problem_code(), "overloaded");
    assert_eq!(get("Bearer quiet").status, 200);
}

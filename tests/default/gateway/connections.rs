//! No request fails because a coordinator has given up on one of the gateway's connections.

use crate::gateway::fake::{Fake, MockReply, answer, problem};
use crate::gateway::test_gateway::{BODY_LIMIT_BYTES, TestGateway};
use serde_json::json;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};

const PROVE: &str = "/api/v1/circuits/age/prove";

#[test]
fn a_coordinators_408_is_retried() {
    let empty = b"HTTP/1.1 408 Request Timeout\r\ncontent-length: 0\r\nconnection: close\r\n\r\n";
    for late in [MockReply::Raw(empty.to_vec()), problem(408, "request_timeout")] {
        let is_retry = AtomicBool::new(false);
        let leader = Fake::start(true, move |_| match is_retry.fetch_not(Ordering::SeqCst) {
            true => answer(200, &json!({})),
            false => late.clone(),
        });
        let gateway = TestGateway::before(&[leader.addr]);
        for path in [PROVE, "/api/v1/proofs/verify"] {
            assert_eq!(gateway.post(path, &[], "{}").status, 200, "{path}");
        }
        for path in ["/api/v1/tasks", "/api/v1/events"] {
            assert_eq!(gateway.get(path).status, 200, "{path}");
        }
        assert_eq!(leader.seen().len(), 8);
    }
}

#[test]
fn a_request_that_cannot_be_retried_gets_a_new_connection() {
    // The fake has a thread for each connection.
    thread_local!(static IS_USED: Cell<bool> = const { Cell::new(false) });
    let leader = Fake::start(true, |_| match IS_USED.replace(true) {
        true => MockReply::Break,
        false => answer(200, &json!({})),
    });
    let gateway = TestGateway::before(&[leader.addr]);
    let binary = [("content-type", "application/octet-stream")];
    for _ in 0..4 {
        assert_eq!(gateway.post("/api/v1/keys", &[], "{}").status, 200);
        assert_eq!(
            gateway.send("POST", PROVE, &binary, &vec![0; 2 * BODY_LIMIT_BYTES]).status,
            200
        );
    }
}

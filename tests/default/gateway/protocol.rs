//! What the gateway passes on and what it refuses, at the level of HTTP.

use crate::gateway::fake::{Fake, MockReply, answer};
use crate::gateway::test_gateway::{BODY_LIMIT_BYTES, TestGateway};
use serde_json::json;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

fn echo() -> Fake {
    Fake::start(true, |_| {
        MockReply::Http(
            200,
            vec![
                ("content-type", "application/json".into()),
                ("x-commit-index", "812".into()),
                ("x-hop", "private".into()),
                ("connection", "x-hop".into()),
                ("x-request-id", "another".into()),
            ],
            "{}".into(),
        )
    })
}

/// Sends bytes and reads until the connection ends.
fn raw(gateway: &TestGateway, bytes: &[u8]) -> String {
    let mut stream = TcpStream::connect(gateway.addr).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    stream.write_all(bytes).unwrap();
    stream.shutdown(std::net::Shutdown::Write).unwrap();
    let mut text = Vec::new();
    let _ = stream.read_to_end(&mut text);
    String::from_utf8_lossy_owned(text)
}

#[test]
fn what_belongs_to_the_request_is_passed_on_and_what_belongs_to_a_connection_is_not() {
    let fake = echo();
    let gateway = TestGateway::before(&[fake.addr]);
    let headers = [
        ("x-request-id", "mine-1"),
        ("x-commit-index", "811"),
        ("x-forwarded-for", "198.51.100.9"),
        ("x-cluster-token", "guess"),
        ("te", "trailers"),
    ];
    let response =
        gateway.send("GET", "/api/v1/tasks?status=completed&cursor=a%2Fb", &headers, b"");
    assert_eq!((response.header("x-commit-index"), response.header("x-hop")), (Some("812"), None));
    assert_eq!(response.header("x-request-id"), Some("mine-1"));
    let seen = &fake.seen()[0];
    assert_eq!(seen.target, "/api/v1/tasks?status=completed&cursor=a%2Fb");
    assert_eq!(
        (seen.header("x-request-id"), seen.header("x-commit-index")),
        (Some("mine-1"), Some("811"))
    );
    assert_eq!(seen.header("sec-zkpnet-via-gateway"), Some("127.0.0.1"));
    assert_eq!((seen.header("x-cluster-token"), seen.header("te")), (None, None));
    assert_eq!(seen.header("host"), Some(fake.addr.to_string().as_str()));
}

#[test]
fn the_api_key_is_passed_on_and_only_the_gateway_decides_whether_one_is_required() {
    let fake = echo();
    let headers = [("authorization", "Bearer zkp_1"), ("x-key-required", "false")];
    let open = TestGateway::before(&[fake.addr]);
    let guarded = TestGateway::guarded(&[fake.addr]);
    for (gateway, required) in [(open, None), (guarded, Some("true"))] {
        gateway.send("GET", "/api/v1/tasks", &headers, b"");
        let seen = fake.seen().pop().unwrap();
        assert_eq!(seen.header("authorization"), Some("Bearer zkp_1"));
        assert_eq!(seen.header("x-key-required"), required);
    }
}

#[test]
fn a_request_without_an_id_gets_one_that_the_coordinator_sees_too() {
    let fake = echo();
    let response = TestGateway::before(&[fake.addr]).get("/api/v1/circuits");
    let id = response.header("x-request-id").unwrap();
    assert!(id.len() == 36, "{id}");
    assert_eq!(fake.seen()[0].header("x-request-id"), Some(id));
}

#[test]
fn a_trace_goes_on_behind_the_gateway_with_the_gateways_own_span() {
    let fake = echo();
    let gateway = TestGateway::before(&[fake.addr]);
    let sent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00";
    gateway.send("GET", "/api/v1/circuits", &[("traceparent", sent)], b"");
    gateway.send("GET", "/api/v1/circuits", &[("traceparent", "nonsense")], b"");
    let seen = fake.seen();
    let [first, second] = [0, 1].map(|n: usize| seen[n].header("traceparent").unwrap().to_owned());
    // The trace and the client's sampling decision stay the same. The span is a new one.
    assert_eq!((&first[..35], &first[52..]), (&sent[..35], "-00"));
    assert_ne!(first[36..52], sent[36..52]);
    assert!(second.len() == sent.len() && second[3..35] != sent[3..35], "{second}");
}

#[test]
fn head_is_answered_without_a_body() {
    let fake = echo();
    let gateway = TestGateway::before(&[fake.addr]);
    let response =
        raw(&gateway, b"HEAD /api/v1/circuits HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
    assert!(response.ends_with("\r\n\r\n"), "{response}");
}

#[test]
fn a_body_above_the_limit_is_413_and_goes_nowhere() {
    let fake = echo();
    let gateway = TestGateway::before(&[fake.addr]);
    let response = gateway.submit(&[], &"x".repeat(BODY_LIMIT_BYTES + 1));
    assert_eq!((response.status, response.problem_code().as_str()), (413, "body_too_large"));
    let mut chunked = b"POST /api/v1/tasks/merkle HTTP/1.1\r\nhost: x\r\n\
        content-type: application/json\r\ntransfer-encoding: chunked\r\n\r\n"
        .to_vec();
    for _ in 0..=BODY_LIMIT_BYTES / 0x1000 {
        chunked.extend_from_slice(b"1000\r\n");
        chunked.extend_from_slice(&[b'x'; 0x1000]);
        chunked.extend_from_slice(b"\r\n");
    }
    chunked.extend_from_slice(b"0\r\n\r\n");
    let response = raw(&gateway, &chunked);
    assert!(response.starts_with("HTTP/1.1 413 "), "{response}");
    assert_eq!(fake.seen().len(), 0);
}

#[test]
fn a_chunked_body_reaches_the_coordinator_in_a_frame_of_the_gateways_own() {
    let fake = Fake::start(true, |_| answer(202, &json!({})));
    let gateway = TestGateway::before(&[fake.addr]);
    let request = b"POST /api/v1/tasks/merkle HTTP/1.1\r\nhost: x\r\n\
        content-type: application/json\r\ntransfer-encoding: chunked\r\n\r\n\
        2\r\n{}\r\n0\r\n\r\n";
    assert!(raw(&gateway, request).starts_with("HTTP/1.1 202 "));
    let seen = &fake.seen()[0];
    assert_eq!(
        (seen.header("content-length"), seen.header("transfer-encoding")),
        (Some("2"), None)
    );
    assert_eq!(seen.body, b"{}");
}

#[test]
fn a_request_with_two_ends_smuggles_nothing() {
    let fake = echo();
    let gateway = TestGateway::before(&[fake.addr]);
    let hidden = "GET /api/v1/tasks?hidden HTTP/1.1\r\nhost: x\r\n\r\n";
    let head =
        "POST /api/v1/tasks/merkle HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n";
    let cases = [
        format!("{head}content-length: 5\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n{hidden}"),
        format!("{head}content-length: 0\r\ncontent-length: {}\r\n\r\n{hidden}", hidden.len()),
        format!("{head}content-length: 0, 5\r\n\r\n{hidden}"),
        format!("{head}content-length: +0\r\n\r\n{hidden}"),
        format!("{head}transfer-encoding: chunked, identity\r\n\r\n0\r\n\r\n{hidden}"),
        format!("{head}transfer-encoding: xchunked\r\n\r\n0\r\n\r\n{hidden}"),
        format!("{head}content-length : 0\r\n\r\n{hidden}"),
    ];
    for request in cases {
        let response = raw(&gateway, request.as_bytes());
        assert!(response.starts_with("HTTP/1.1 4"), "{request:?} gave {response:?}");
        assert!(fake.seen().is_empty(), "{request:?} went through: {:?}", fake.seen());
    }
}

#[test]
fn administration_and_unknown_paths_do_not_go_through() {
    let fake = echo();
    let gateway = TestGateway::before(&[fake.addr]);
    let cases = [
        ("POST", "/api/v1/cluster/transfer-leader", 404),
        ("POST", "/api/v1/cluster/remove", 404),
        ("GET", "/api/v1/cluster/add", 404),
        ("POST", "/api/v1/cluster/../tasks/merkle", 404),
        ("POST", "/api/v1/cluster", 405),
        ("PUT", "/api/v1/tasks/01890a5d-ac96-774b-bcce-b302099a8057", 405),
        ("POST", "/raft/append", 404),
        ("GET", "/etc/passwd", 404),
        ("GET", "http://elsewhere/api/v1/none", 404),
    ];
    for (method, path, status) in cases {
        let text = raw(
            &gateway,
            format!("{method} {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").as_bytes(),
        );
        assert!(text.starts_with(&format!("HTTP/1.1 {status} ")), "{method} {path}: {text}");
    }
    assert!(fake.seen().is_empty(), "{:?}", fake.seen());
    fake.set_page(answer(200, &json!({})));
    assert_eq!(gateway.get("/api/v1/cluster").status, 200);
}

#[test]
fn the_gateways_own_pages_tell_how_the_cluster_does() {
    let fakes = [true, false].map(|leads| Fake::start(leads, |_| answer(200, &json!({}))));
    let gateway = TestGateway::before(&fakes.clone().map(|fake| fake.addr));
    let health = gateway.get("/health").json();
    assert_eq!(health["status"], "healthy");
    assert_eq!(health["leader"], fakes[0].addr.to_string());
    assert_eq!(health["coordinators"][1]["reachable"], true);
    assert_eq!(gateway.get("/ready").status, 200);

    fakes[1].die();
    let health = crate::gateway::support::poll_until("the missing coordinator is seen", || {
        let health = gateway.get("/health").json();
        (health["status"] == "degraded").then_some(health)
    });
    assert_eq!(health["coordinators"][1]["reachable"], false);
    let metrics = gateway.get("/metrics").text;
    let line =
        format!("zkpnet_gateway_coordinator_reachable{{coordinator=\"{}\"}} 0\n", fakes[1].addr);
    assert!(metrics.contains(&line), "{metrics}");
    assert!(metrics.contains("zkpnet_gateway_has_leader 1\n"), "{metrics}");

    fakes[0].die();
    crate::gateway::support::poll_until("the missing leader is seen", || {
        (gateway.get("/health").json()["status"] == "unhealthy").then_some(())
    });
    let ready = gateway.get("/readyz?verbose");
    assert_eq!(ready.status, 503);
    assert!(ready.text.contains("[-]leader failed"), "{}", ready.text);
    assert_eq!(gateway.get("/livez").status, 200);
}

#[test]
fn a_gateway_that_drains_is_not_ready() {
    let gateway = TestGateway::before(&[echo().addr]);
    assert_eq!(gateway.get("/readyz").status, 200);
    gateway.readiness.set_draining();
    let response = gateway.get("/readyz");
    assert_eq!((response.status, response.problem_code().as_str()), (503, "unavailable"));
}

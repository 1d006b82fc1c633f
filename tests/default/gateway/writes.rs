//! Writes during failures: the client gets an answer, and the write takes effect once.

use crate::gateway::fake::{Fake, MockReply, Stored, answer, problem};
use crate::gateway::test_gateway::{TestGateway, assert_can_be_within};
use serde_json::json;
use std::io::Write;
use std::net::TcpStream;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const BODY: &str = r#"{"leaves":["0x1"],"leaf_index":0}"#;

/// A leader that stores every submission. It does `first` instead of answering the first one.
fn forgetful_leader(stored: &Stored, first: MockReply) -> Fake {
    let stored = stored.clone();
    let times = AtomicUsize::new(0);
    Fake::start(true, move |seen| {
        let response = stored.submit(seen);
        if times.fetch_add(1, Ordering::SeqCst) == 0 { first.clone() } else { response }
    })
}

#[test]
fn a_submission_whose_answer_is_lost_is_repeated_and_counts_once() {
    let broken = [
        MockReply::Break,
        problem(503, "outcome_unknown"),
        MockReply::Raw(b"nonsense\r\n\r\n".to_vec()),
        MockReply::Raw(
            b"HTTP/1.1 202 Accepted\r\ncontent-length: 100\r\n\r\n{\"success\"".to_vec(),
        ),
        MockReply::Raw(
            b"HTTP/1.1 307 Elsewhere\r\nlocation: http://other/\r\ncontent-length: 0\r\n\r\n"
                .to_vec(),
        ),
        problem(502, "whatever"),
    ];
    for first in broken {
        let stored = Stored::default();
        let leader = forgetful_leader(&stored, first.clone());
        let response = TestGateway::before(&[leader.addr]).submit(&[], BODY);
        assert_eq!(response.status, 202, "{first:?}: {}", response.text);
        assert_eq!(response.json()["task_id"], "task-0");
        let seen = leader.seen();
        assert_eq!((seen.len(), stored.count()), (2, 1), "{first:?}");
        assert_eq!(seen[0].header("idempotency-key"), seen[1].header("idempotency-key"));
        assert_eq!((&seen[1].body[..], &seen[1].method[..]), (BODY.as_bytes(), "POST"));
    }
}

/// Each repetition would create another API key, and its text would be lost.
#[test]
fn a_request_for_an_api_key_is_not_repeated_when_its_answer_is_lost() {
    for path in ["/api/v1/keys", "/api/v1/keys/00000000000000ff/rotate"] {
        let leader = Fake::start(true, |_| MockReply::Break);
        let response = TestGateway::before(&[leader.addr]).post(path, &[], "{}");
        assert_eq!((response.status, response.problem_code().as_str()), (503, "outcome_unknown"));
        assert_eq!(leader.seen().len(), 1, "{path}");
    }
}

#[test]
fn two_submissions_get_two_keys_and_a_clients_own_key_is_left_alone() {
    let stored = Stored::default();
    let kept = stored.clone();
    let leader = Fake::start(true, move |seen| kept.submit(seen));
    let gateway = TestGateway::before(&[leader.addr]);
    gateway.submit(&[], BODY);
    gateway.submit(&[], BODY);
    gateway.submit(&[("idempotency-key", "my own")], BODY);
    assert_eq!(stored.count(), 3);
    assert_eq!(leader.seen()[2].header("idempotency-key"), Some("my own"));
}

#[test]
fn a_submission_follows_the_leader_when_it_moves() {
    let stored = Stored::default();
    let kept = stored.clone();
    let old = Fake::start(true, |_| problem(503, "no_leader"));
    let new = Fake::start(false, move |seen| kept.submit(seen));
    let third = Fake::start(false, |_| MockReply::Break);
    let gateway = TestGateway::before(&[old.addr, new.addr, third.addr]);
    let asking = std::thread::spawn({
        let gateway = gateway.clone();
        move || gateway.submit(&[], BODY)
    });
    old.wait_for(2);
    new.set_leader(true, 2);
    assert_eq!(asking.join().unwrap().status, 202);
    // The old leader has not noticed the change, but the higher term counts. The gateway remembers
    // the new leader and does not search for it again.
    assert_eq!(gateway.submit(&[], BODY).status, 202);
    assert_eq!((stored.count(), new.seen().len()), (2, 2));
    assert!(third.seen().is_empty(), "a follower was asked to write");
}

#[test]
fn a_leader_that_dies_is_replaced_without_a_word_to_the_client() {
    let stored = Stored::default();
    let of_old = stored.clone();
    let of_new = stored.clone();
    let old = Fake::start(true, move |seen| of_old.submit(seen));
    let new = Fake::start(false, move |seen| of_new.submit(seen));
    let gateway = TestGateway::before(&[old.addr, new.addr]);
    assert_eq!(gateway.submit(&[], BODY).status, 202);
    old.die();
    let asking = std::thread::spawn({
        let gateway = gateway.clone();
        move || gateway.submit(&[], BODY)
    });
    crate::gateway::support::poll_until("the gateway sees that there is no leader", || {
        (gateway.get("/health").json()["status"] == "unhealthy").then_some(())
    });
    new.set_leader(true, 2);
    assert_eq!(asking.join().unwrap().status, 202);
    assert_eq!(new.seen().len(), 1);
}

#[test]
fn a_leader_that_hangs_is_left_when_another_leads() {
    let stored = Stored::default();
    let of_old = stored.clone();
    let of_new = stored.clone();
    let old = Fake::start(true, move |seen| {
        of_old.submit(seen);
        MockReply::Hang
    });
    let new = Fake::start(false, move |seen| of_new.submit(seen));
    let gateway = TestGateway::before(&[old.addr, new.addr]);
    let asking = std::thread::spawn({
        let gateway = gateway.clone();
        move || (Instant::now(), gateway.submit(&[], BODY))
    });
    old.wait_for(1);
    new.set_leader(true, 2);
    let (began, response) = asking.join().unwrap();
    assert_eq!((response.status, response.json()["task_id"].as_str()), (202, Some("task-0")));
    assert_eq!(stored.count(), 1);
    assert!(
        began.elapsed() < Duration::from_secs(15),
        "the gateway left it only at the time limit"
    );
}

#[test]
fn a_leader_that_is_frozen_does_not_delay_the_search_for_the_next_one() {
    // Waiting until the old leader's health request has failed would alone take a second.
    assert_can_be_within(Duration::from_millis(1_300), || {
        let stored = Stored::default();
        let of_old = stored.clone();
        let of_new = stored.clone();
        let old = Fake::start(true, move |seen| of_old.submit(seen));
        let new = Fake::start(false, move |seen| of_new.submit(seen));
        let gateway = TestGateway::before(&[old.addr, new.addr]);
        assert_eq!(gateway.submit(&[], BODY).status, 202);
        old.freeze();
        new.set_leader(true, 2);
        let began = Instant::now();
        assert_eq!(gateway.submit(&[], BODY).status, 202);
        assert_eq!((stored.count(), new.seen().len()), (2, 1));
        began.elapsed()
    });
}

#[test]
fn a_coordinator_of_another_cluster_gets_no_request() {
    let stored = Stored::default();
    let kept = stored.clone();
    let task = || answer(200, &json!({"status": "completed"}));
    let leader = Fake::start(
        true,
        move |seen| if seen.method == "POST" { kept.submit(seen) } else { task() },
    );
    let follower = Fake::start(false, move |_| task());
    // This coordinator lost its disk and created its own cluster, where it has a higher term.
    let stranger = Fake::start(true, |_| problem(404, "unknown_task"));
    stranger.set_leader(true, 9);
    [&leader, &follower].iter().for_each(|fake| fake.set_cluster("old"));
    stranger.set_cluster("new");
    let wait_limit = Duration::from_secs(1);
    let gateway =
        TestGateway::with_wait_limit(&[stranger.addr, leader.addr, follower.addr], wait_limit);
    for _ in 0..6 {
        assert_eq!(gateway.get("/api/v1/tasks/01890a5d-ac96-774b-bcce-b302099a8057").status, 200);
    }
    assert_eq!((gateway.submit(&[], BODY).status, stored.count()), (202, 1));
    assert_eq!(leader.seen().last().unwrap().header("x-cluster-id"), Some("old"));
    let health = gateway.get("/health").json();
    assert_eq!((&health["cluster_id"], &health["status"]), (&json!("old"), &json!("degraded")));
    assert_eq!(health["coordinators"][0]["other_cluster_id"], "new", "{health}");
    // The other cluster does not become the right one when the old cluster's coordinators fail.
    leader.die();
    follower.die();
    assert_eq!(gateway.submit(&[], BODY).status, 503);
    assert!(stranger.seen().is_empty(), "{:?}", stranger.seen());
}

#[test]
fn without_a_leader_a_write_is_503_with_retry_after_within_the_patience() {
    let wait_limit = Duration::from_secs(1);
    let follower = Fake::start(false, |_| MockReply::Break);
    for coordinators in [vec![Fake::nobody(), Fake::nobody()], vec![follower.addr]] {
        let gateway = TestGateway::with_wait_limit(&coordinators, wait_limit);
        let began = Instant::now();
        let response = gateway.submit(&[], BODY);
        assert_eq!((response.status, response.problem_code().as_str()), (503, "no_leader"));
        assert_eq!(response.header("retry-after"), Some("1"));
        assert!((wait_limit..wait_limit * 8).contains(&began.elapsed()), "{:?}", began.elapsed());
    }
    assert!(follower.seen().is_empty(), "a follower was asked to write");
}

#[test]
fn a_write_that_was_lost_with_its_cluster_is_not_said_to_be_undone() {
    let leader = Fake::start(true, |_| MockReply::Break);
    let gateway = TestGateway::with_wait_limit(&[leader.addr], Duration::from_secs(1));
    let response = gateway.submit(&[], BODY);
    assert_eq!((response.status, response.problem_code().as_str()), (503, "outcome_unknown"));
}

#[test]
fn a_refusal_after_an_unknown_outcome_is_not_the_last_word() {
    let times = AtomicUsize::new(0);
    let leader = Fake::start(true, move |_| match times.fetch_add(1, Ordering::SeqCst) {
        0 => MockReply::Break,
        _ => problem(429, "limit_reached"),
    });
    let gateway = TestGateway::with_wait_limit(&[leader.addr], Duration::from_secs(1));
    let response = gateway.submit(&[], BODY);
    assert_eq!((response.status, response.problem_code().as_str()), (503, "outcome_unknown"));
}

#[test]
fn a_refusal_is_passed_on_and_not_repeated() {
    for (status, code) in
        [(400, "invalid_field"), (429, "limit_reached"), (503, "overloaded"), (500, "internal")]
    {
        let leader = Fake::start(true, move |_| problem(status, code));
        let response = TestGateway::before(&[leader.addr]).submit(&[], BODY);
        assert_eq!((response.status, response.json()["code"].as_str()), (status, Some(code)));
        assert_eq!(leader.seen().len(), 1, "{code}");
    }
}

#[test]
fn a_client_that_hangs_up_does_not_stop_its_submission_midway() {
    let stored = Stored::default();
    let kept = stored.clone();
    let old = Fake::start(true, |_| problem(503, "no_leader"));
    let new = Fake::start(false, move |seen| kept.submit(seen));
    let gateway = TestGateway::before(&[old.addr, new.addr]);
    let mut client = TcpStream::connect(gateway.addr).unwrap();
    // The client never reads the answer to the first request, so the end of this connection is a
    // reset.
    let head = format!(
        "GET /livez HTTP/1.1\r\nhost: x\r\n\r\n\
         POST /api/v1/tasks/merkle HTTP/1.1\r\nhost: x\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{BODY}",
        BODY.len()
    );
    client.write_all(head.as_bytes()).unwrap();
    old.wait_for(1);
    drop(client);
    old.wait_for(3);
    new.set_leader(true, 2);
    new.wait_for(1);
    assert_eq!(stored.count(), 1);
}

#[test]
fn a_withdrawal_whose_answer_is_lost_is_repeated() {
    let times = AtomicUsize::new(0);
    let leader = Fake::start(true, move |_| match times.fetch_add(1, Ordering::SeqCst) {
        0 => MockReply::Break,
        _ => answer(200, &json!({"status": "cancelled"})),
    });
    let gateway = TestGateway::before(&[leader.addr]);
    let path = "/api/v1/tasks/01890a5d-ac96-774b-bcce-b302099a8057/cancel";
    let answer = gateway.send("POST", path, &[], b"");
    assert_eq!((answer.status, answer.json()["status"].as_str()), (200, Some("cancelled")));
    assert_eq!(leader.seen().iter().filter(|seen| seen.target == path).count(), 2);
}

//! Coordinators that the gateway's configuration does not name. The gateway learns them from the
//! cluster's list of members, and forgets them when they are removed.

use crate::gateway::fake::{Fake, MockReply, Stored, answer, page};
use crate::gateway::support::poll_until;
use crate::gateway::test_gateway::TestGateway;
use serde_json::json;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const BODY: &str = r#"{"leaves":["0x1"],"leaf_index":0}"#;

fn follower() -> Fake {
    Fake::start(false, |_| MockReply::Break)
}

/// The coordinators that the gateway knows.
fn known(gateway: &TestGateway) -> Vec<String> {
    let health = gateway.get("/health").json();
    let coordinators = health["coordinators"].as_array().unwrap();
    coordinators
        .iter()
        .map(|coordinator| coordinator["address"].as_str().unwrap().to_owned())
        .collect()
}

fn poll_known(gateway: &TestGateway, expected: &[SocketAddr]) {
    let expected: Vec<String> = expected.iter().map(ToString::to_string).collect();
    poll_until(&format!("the gateway to know {expected:?}"), || {
        (known(gateway) == expected).then_some(())
    });
}

#[test]
fn a_leader_that_only_the_page_of_the_cluster_names_is_found() {
    let stored = Stored::default();
    let kept = stored.clone();
    let configured = follower();
    let leader = Fake::start(true, move |seen| kept.submit(seen));
    configured.set_page(page(&[&configured, &leader]));
    let gateway = TestGateway::before(&[configured.addr, Fake::nobody()]);
    assert_eq!(gateway.submit(&[], BODY).status, 202);
    assert_eq!((stored.count(), leader.seen().len()), (1, 1));
    assert!(configured.seen().is_empty(), "a follower was asked to write");
    assert_eq!(gateway.get("/health").json()["leader"], leader.addr.to_string());
}

#[test]
fn a_leader_that_joins_later_is_found_when_the_one_that_was_known_dies() {
    let stored = Stored::default();
    let of_old = stored.clone();
    let of_new = stored.clone();
    let old = Fake::start(true, move |seen| of_old.submit(seen));
    let new = Fake::start(false, move |seen| of_new.submit(seen));
    let third = follower();
    [&old, &third].iter().for_each(|fake| fake.set_page(page(&[&old, &third])));
    let gateway = TestGateway::before(&[old.addr, third.addr]);
    assert_eq!(gateway.submit(&[], BODY).status, 202);
    third.set_page(page(&[&old, &third, &new]));
    old.die();
    new.set_leader(true, 2);
    assert_eq!(gateway.submit(&[], BODY).status, 202);
    assert_eq!((stored.count(), new.seen().len()), (2, 1));
}

#[test]
fn a_member_that_was_removed_is_forgotten_and_a_configured_one_never_is() {
    let leader = Fake::start(true, |_| MockReply::Break);
    let other = follower();
    let joined = follower();
    leader.set_page(page(&[&leader, &other, &joined]));
    let gateway = TestGateway::before(&[leader.addr, other.addr]);
    poll_known(&gateway, &[leader.addr, other.addr, joined.addr]);
    let later = follower();
    leader.set_page(page(&[&later]));
    poll_known(&gateway, &[leader.addr, other.addr, later.addr]);
}

#[test]
fn a_configured_coordinator_is_not_known_a_second_time_by_the_address_that_it_advertises() {
    let leader = Fake::start(true, |_| MockReply::Break);
    let joined = follower();
    leader.set_page(answer(
        200,
        &json!({"members": [
            {"name": leader.addr.to_string(), "http_address": "advertised.invalid:8090"},
            {"name": "joined", "http_address": joined.addr.to_string()},
            {"name": "silent", "http_address": null},
        ]}),
    ));
    let gateway = TestGateway::before(&[leader.addr]);
    poll_known(&gateway, &[leader.addr, joined.addr]);
}

#[test]
#[ignore = "is slow"]
fn pages_that_make_no_sense_change_nothing() {
    let joined = |address: &str| json!({"name": "joined", "http_address": address});
    let too_many: Vec<_> = (0..65).map(|_| joined("127.0.0.1:1")).collect();
    let members = |members: &serde_json::Value| answer(200, &json!({ "members": members }));
    let nonsense = [
        MockReply::Break,
        MockReply::Hang,
        MockReply::Raw(b"HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\n{\"members\": []".to_vec()),
        answer(500, &json!({"members": [joined("127.0.0.1:1")]})),
        answer(200, &json!(7)),
        members(&json!([])),
        members(&json!([{"name": 7, "http_address": "127.0.0.1:1"}])),
        members(&json!(too_many)),
        members(
            &json!([joined("http://127.0.0.1:1/"), {"name": "more", "http_address": "127.0.0.1"}]),
        ),
    ];
    let stands = |nonsense: &MockReply| {
        let leader = Fake::start(true, |_| answer(202, &json!({})));
        let other = follower();
        leader.set_page(answer(200, &json!({"members": [joined(&other.addr.to_string())]})));
        let gateway = TestGateway::before(&[leader.addr]);
        poll_known(&gateway, &[leader.addr, other.addr]);
        leader.set_page(nonsense.clone());
        // When the gateway requests the page again, it has processed the answer before.
        let pages = leader.pages() + 2;
        poll_until("the page to be read", || {
            gateway.get("/health");
            (leader.pages() >= pages).then_some(())
        });
        assert_eq!(
            known(&gateway),
            [leader.addr, other.addr].map(|addr| addr.to_string()),
            "{nonsense:?}"
        );
        assert_eq!(gateway.submit(&[], BODY).status, 202, "{nonsense:?}");
    };
    std::thread::scope(|scope| {
        for nonsense in &nonsense {
            scope.spawn(move || stands(nonsense));
        }
    });
}

#[test]
fn while_nobody_leads_the_members_are_asked_for_now_and_then_only() {
    let alone = follower();
    alone.set_page(page(&[&alone]));
    let gateway = TestGateway::with_wait_limit(&[alone.addr], Duration::from_millis(1_500));
    let began = Instant::now();
    assert_eq!(gateway.submit(&[], BODY).status, 503);
    let most = 1 + began.elapsed().as_secs() / 2;
    assert!((1..=most).contains(&(alone.pages() as u64)), "{} times", alone.pages());
}

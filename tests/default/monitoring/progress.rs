//! Health watches whether waiting work advances, and who reaches the leader.

use super::findings::{MonitoredNode, WARNING, degraded_but_ready, until_healthy};
use crate::durability::webhooks::Receiver;
use crate::monitoring::support::lab::{JoinMode, Lab};
use crate::monitoring::support::{poll_until, said_with};
use serde_json::json;

#[test]
#[ignore = "is slow"]
fn webhooks_and_backups_that_do_not_advance_are_warnings_until_they_do() {
    let node = MonitoredNode::start(&[
        ("ZKPNET_WEBHOOKS__ALLOW_PRIVATE", "true".to_owned()),
        ("ZKPNET_CLUSTER__BACKUP_AGE_MAX", "5s".to_owned()),
    ]);
    let client = node.client();
    let receiver = Receiver::start(|number| Some(if number < 2 { "500 Broken" } else { "200 OK" }));
    let token = std::fs::read_to_string(node.lab.path("token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let admin = [("authorization", bearer.as_str())];
    let added = client.post("/api/v1/webhooks", &admin, &json!({"url": receiver.url()})).unwrap();
    assert_eq!(added.status, 201, "{added:?}");
    let test = format!("/api/v1/webhooks/{}/test", added.body["id"].as_str().unwrap());
    let send = || assert_eq!(client.post(&test, &admin, &json!({})).unwrap().status, 202);
    send();
    poll_until("the second attempt", || (receiver.seen().len() == 2).then_some(()));
    for code in ["webhooks_stalled", "backup_old"] {
        degraded_but_ready(&client, code, WARNING);
    }
    said_with(0, &node.run(&["cluster", "wait", "--healthy", "--stable-for", "0ms"]));
    send();
    said_with(0, &node.lab.backup(&node.hosts[0], &node.lab.path("cluster.zkpbak")));
    until_healthy(&client);
}

#[test]
#[ignore = "is slow"]
fn only_a_gateway_that_the_cluster_admits_can_move_the_leadership() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let trusting = [("ZKPNET_HTTP__TRUSTED_PROXIES", "127.0.0.1".to_owned())];
    let start = |(host, settings)| lab.coordinator_with(host, &JoinMode::Founds(&hosts), settings);
    let _all: Vec<_> = hosts.iter().zip([&trusting[..], &trusting, &[]]).map(start).collect();
    lab.has_three_voters(&hosts[0]);
    let call = |member: usize, headers: &[(&str, &str)]| {
        hosts[member].client().send("GET", "/health", headers, b"").unwrap().body
    };
    poll_until("the first to lead", || {
        lab.operate(&hosts[0], &["transfer-leader", &hosts[0].name]);
        (call(0, &[])["raft"]["is_leader"] == true).then_some(())
    });
    let finding = poll_until("the admitted gateway to count", || {
        for number in ["1", "2", "3"] {
            call(2, &[("x-zkpnet-gateway", number)]);
            call(1, &[("x-zkpnet-gateway", number), ("x-forwarded-for", "192.0.2.1")]);
        }
        let mut health = call(1, &[("x-zkpnet-gateway", "4")]);
        let is_moved = health["raft"]["is_leader"] == true;
        let mut findings = health["findings"].as_array_mut().into_iter().flatten();
        let finding = findings.find(|finding| finding["code"] == "leader_isolated");
        let detail = finding.map(|finding| finding["detail"].take());
        (is_moved || detail.is_some()).then_some(detail)
    });
    let expected = "it leads, and 1 of 1 gateways can reach only other coordinators";
    assert!(finding.as_ref().is_none_or(|detail| detail == expected), "{finding:?}");
    poll_until("the second to lead", || {
        (call(1, &[("x-zkpnet-gateway", "4")])["raft"]["is_leader"] == true).then_some(())
    });
}

#[test]
#[ignore = "is slow"]
fn an_idle_gateway_calls_the_members_that_it_does_not_list() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let start = |host| lab.coordinator(host, &JoinMode::Founds(&hosts));
    let _all: Vec<_> = hosts.iter().map(start).collect();
    lab.has_three_voters(&hosts[0]);
    let (gateway, _) = lab.gateway(&hosts[2..], &[]);
    // Otherwise they would look out of its reach, and the leadership would move.
    poll_until("two more", || {
        (gateway.said().matches("discovered a coordinator").count() == 2).then_some(())
    });
}

//! A gateway in front of a real node, which is killed during the test.

use crate::gateway::fake::Fake;
use crate::gateway::support::lab::proved;
use crate::gateway::support::{Client, DevNode};
use crate::gateway::test_gateway::TestGateway;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

fn node(folder: &Path, port: &str) -> DevNode {
    DevNode::start(folder, &[("ZKPNET_HTTP__PORT", port)])
}

#[test]
fn a_task_goes_through_the_gateway_as_it_goes_to_a_node() {
    let folder = tempfile::tempdir().unwrap();
    let addr = Fake::nobody();
    let _node = node(folder.path(), &addr.port().to_string());
    let gateway = TestGateway::before(&[addr]);
    let body = json!({"leaves": ["0xabc1"], "leaf_index": 0}).to_string();
    let first = gateway.submit(&[], &body);
    assert_eq!(first.status, 202, "{}", first.text);
    assert!(first.header("x-commit-index").is_some());
    let path = first.header("location").unwrap().to_owned();
    let again = gateway.submit(&[], &body);
    assert_ne!(again.json()["task_id"], first.json()["task_id"], "{}", again.text);
    proved(&Client::new(&gateway.addr.to_string()), path.rsplit('/').next().unwrap());
    assert_eq!(
        gateway.send("POST", &format!("{path}/cancel"), &[], b"").json()["code"],
        "task_finished"
    );
    assert!(gateway.get("/openapi.json").json()["paths"].is_object());
}

#[test]
fn every_submission_counts_once_though_the_node_is_killed_under_them() {
    let folder = tempfile::tempdir().unwrap();
    let addr = Fake::nobody();
    let port = addr.port().to_string();
    let mut running = node(folder.path(), &port);
    let gateway = TestGateway::with_wait_limit(&[addr], Duration::from_secs(60));
    let done = AtomicBool::new(false);
    let number = AtomicU32::new(0);
    let (ids, running) = std::thread::scope(|scope| {
        let submit = || {
            let mut ids = Vec::new();
            while !done.load(Ordering::SeqCst) {
                let leaf = format!("0x{:x}", 0x5000 + number.fetch_add(1, Ordering::SeqCst));
                let response =
                    gateway.submit(&[], &json!({"leaves": [leaf], "leaf_index": 0}).to_string());
                assert_eq!(response.status, 202, "{leaf}: {}", response.text);
                ids.push(response.json()["task_id"].as_str().unwrap().to_owned());
            }
            ids
        };
        let clients: Vec<_> = (0..4).map(|_| scope.spawn(submit)).collect();
        for round in 1..=3 {
            crate::gateway::support::poll_until("some submissions", || {
                (number.load(Ordering::SeqCst) > round * 20).then_some(())
            });
            running.kill();
            running = node(folder.path(), &port);
        }
        done.store(true, Ordering::SeqCst);
        let ids = clients.into_iter().flat_map(|client| client.join().unwrap()).collect::<Vec<_>>();
        (ids, running)
    });
    let acknowledged: BTreeSet<String> = ids.iter().cloned().collect();
    assert_eq!(acknowledged.len(), ids.len(), "two submissions were answered with one task");
    assert_eq!(stored(&running.client), acknowledged);
}

/// The ids of all tasks.
fn stored(client: &Client) -> BTreeSet<String> {
    let mut ids = BTreeSet::new();
    let mut cursor = String::new();
    loop {
        let page = client.get(&format!("/api/v1/tasks?limit=500{cursor}")).unwrap().body;
        for task in page["tasks"].as_array().unwrap() {
            assert!(ids.insert(task["task_id"].as_str().unwrap().to_owned()));
        }
        match page["next_cursor"].as_str() {
            None => return ids,
            Some(next) => cursor = format!("&cursor={next}"),
        }
    }
}

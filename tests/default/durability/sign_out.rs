//! Signing out of the dashboard ends every copy of the cookie, in the whole cluster.

use crate::durability::support::lab::{Host, JoinMode, Lab};
use crate::durability::support::{Client, Process, Response, poll_until};
use serde_json::json;

/// Repeats a request while there is no leader.
fn send(client: &Client, method: &str, path: &str, header: (&str, &str), body: &str) -> Response {
    poll_until("a leader", || {
        client
            .send(method, path, &[header], body.as_bytes())
            .ok()
            .filter(|response| response.status != 503)
    })
}

/// Returns the cookie as a browser sends it.
fn sign_in(client: &Client, key: &str) -> String {
    let form = ("content-type", "application/x-www-form-urlencoded");
    let response = send(client, "POST", "/login", form, &format!("key={key}"));
    assert_eq!(response.status, 303, "{}", response.text);
    response.header("set-cookie").unwrap().split(';').next().unwrap().to_owned()
}

fn sign_out(client: &Client, cookie: &str) {
    let response = send(client, "POST", "/logout", ("cookie", cookie), "");
    assert_eq!(response.status, 303, "{}", response.text);
    assert!(response.header("set-cookie").unwrap().contains("Max-Age=0"));
}

/// The status of a request that the dashboard's script sends with the cookie.
fn status(client: &Client, cookie: &str) -> u16 {
    let headers = [("cookie", cookie), ("x-requested-with", "zkpnet")];
    poll_until("a leader", || {
        let response = client.send("GET", "/api/v1/tasks", &headers, b"").ok()?;
        Some(response.status).filter(|status| *status != 503)
    })
}

#[test]
fn a_copy_of_the_cookie_ends_at_every_coordinator_and_the_gateway_and_stays_so() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    let required = [("ZKPNET_AUTH__REQUIRED", "true".to_owned())];
    let start = || -> Vec<Process> {
        let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &required);
        let coordinators = hosts.iter().map(start).collect();
        hosts.iter().for_each(|host| lab.ready(host));
        coordinators
    };
    let coordinators = start();
    let (mut process, gateway) = lab.gateway(&hosts, &required);
    process.until_ready(&gateway);
    let nodes: Vec<Client> = hosts.iter().map(Host::client).chain([gateway.clone()]).collect();
    let token = std::fs::read_to_string(lab.path("token")).unwrap();
    let bearer = format!("Bearer {}", token.trim());
    let key = poll_until("an API key", || {
        let wanted = json!({"name": "dashboard", "role": "read"});
        let response = gateway.post("/api/v1/keys", &[("authorization", &bearer)], &wanted).ok()?;
        response.body["key"].as_str().map(str::to_owned)
    });

    let mut ended = Vec::new();
    let kept = sign_in(&gateway, &key);
    // Two of these nodes are followers.
    for node in &nodes {
        let cookie = poll_until("another login", || {
            Some(sign_in(node, &key)).filter(|cookie| *cookie != kept && !ended.contains(cookie))
        });
        assert!(nodes.iter().all(|node| status(node, &cookie) == 200));
        sign_out(node, &cookie);
        assert!(nodes.iter().all(|node| status(node, &cookie) == 401), "{}", node.address());
        assert_eq!(send(node, "GET", "/tasks", ("cookie", &cookie), "").status, 401);
        sign_out(node, &cookie);
        ended.push(cookie);
    }
    // A cookie with a wrong seal ends no login.
    let (named, _) = kept.rsplit_once('_').unwrap();
    sign_out(&gateway, &format!("{named}_{}", "0".repeat(64)));

    drop(coordinators);
    let _coordinators = start();
    for node in &nodes {
        assert!(ended.iter().all(|cookie| status(node, cookie) == 401), "{}", node.address());
        assert_eq!(status(node, &kept), 200, "another login with the same key stays");
    }
}

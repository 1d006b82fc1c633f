//! API keys with real processes: which nodes require them, how they change in a cluster, and where
//! secrets must not appear.

use crate::durability::support::lab::{Host, JoinMode, Lab};
use crate::durability::support::system::read_locked;
use crate::durability::support::{
    Client, DevNode, Process, Response, occurs_in, poll_every, poll_until, said, zkpnet,
};
use crate::durability::webhooks::Receiver;
use getrandom::SysRng;
use rand_core::{Rng as _, UnwrapErr};
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;
use zkpnet_test_support::Bounded as _;

const TASKS: &str = "/api/v1/tasks";

/// Sends a request with this API key or token.
fn send(client: &Client, secret: &str, method: &str, path: &str, body: &str) -> Response {
    let bearer = format!("Bearer {secret}");
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    client.send(method, path, &headers, body.as_bytes()).unwrap()
}

/// Runs `zkpnet keys …` with the token in this file until it succeeds, and returns its output. A
/// new cluster knows API keys after a moment, and an election may come between.
fn keys(server: &str, token: &Path, args: &[&str]) -> String {
    let mut command = zkpnet();
    command.arg("keys").args(args).args(["--server", server, "--token-file"]).arg(token);
    poll_until("the command to succeed", || {
        let output = command.bounded_output().unwrap();
        if !output.status.success() {
            eprintln!("{command:?}: {}", said(&output));
            return None;
        }
        Some(String::from_utf8(output.stdout).unwrap().trim().to_owned())
    })
}

/// The number in an API key, which names it in commands and paths.
fn number(key: &str) -> &str {
    key.split('_').nth(1).unwrap()
}

#[test]
fn a_node_that_others_can_reach_requires_a_key_unless_told_otherwise() {
    let everywhere = ("ZKPNET_HTTP__HOST", "0.0.0.0");
    let open = ("ZKPNET_AUTH__REQUIRED", "false");
    let plain = ("ZKPNET_CLUSTER__ALLOW_PLAINTEXT", "true");
    for (settings, status) in
        [(&[][..], 200), (&[everywhere, plain][..], 401), (&[everywhere, plain, open][..], 200)]
    {
        let folder = tempfile::tempdir().unwrap();
        let node = DevNode::start(folder.path(), settings);
        assert_eq!(node.client.get(TASKS).unwrap().status, status, "{settings:?}");
        let token = folder.path().join("admin.token");
        assert_eq!(token.exists(), status == 401, "{settings:?}");
        if status == 401 {
            assert!(node.said().contains("zkpnet keys create"), "it says how to create a key");
            let server = format!("http://{}", node.client.address());
            let key = keys(&server, &token, &["create", "first"]);
            assert_eq!(send(&node.client, &key, "GET", TASKS, "").status, 200);
        }
    }
}

/// Whether a node accepts the key. An election may delay the answer.
fn is_accepted(client: &Client, key: &str) -> bool {
    poll_until("an answer that is not 503", || match send(client, key, "GET", TASKS, "").status {
        200 => Some(true),
        401 => Some(false),
        status => {
            assert_eq!(status, 503);
            None
        }
    })
}

#[test]
#[ignore = "waits for a minute; scripts/test.sh runs it"]
fn every_member_and_the_gateway_know_at_once_that_a_key_was_made_or_revoked() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    let required = [("ZKPNET_AUTH__REQUIRED", "true".to_owned())];
    let founds = JoinMode::Founds(&hosts);
    let start = |host: &Host| lab.coordinator_with(host, &founds, &required);
    let _coordinators: Vec<Process> = hosts.iter().map(start).collect();
    hosts.iter().for_each(|host| lab.ready(host));
    let (mut gateway, client) = lab.gateway(&hosts, &required);
    gateway.until_ready(&client);
    let nodes: Vec<Client> = hosts.iter().map(Host::client).chain([client]).collect();
    let run = |args: &[&str]| keys(&hosts[0].server(), &lab.path("token"), args);

    for round in 0..5 {
        let old = run(&["create", &format!("backend {round}")]);
        assert!(nodes.iter().all(|node| is_accepted(node, &old)), "a new key is refused");
        let new = run(&["rotate", number(&old)]);
        for node in &nodes {
            assert!(is_accepted(node, &new) && is_accepted(node, &old), "both are valid");
        }
        run(&["revoke", number(&old)]);
        for node in &nodes {
            assert!(!is_accepted(node, &old), "{} accepts a revoked key", node.address());
            assert!(is_accepted(node, &new));
        }
    }

    // The leader stores once a minute when keys were used.
    let used = run(&["create", "used"]);
    poll_every(Duration::from_secs(1), "the key's last use", || {
        assert!(nodes.iter().all(|node| is_accepted(node, &used)));
        let list: Value = serde_json::from_str(&run(&["list", "--output", "json"])).unwrap();
        let mut keys = list["keys"].as_array().unwrap().iter();
        let key = keys.find(|key| key["id"] == number(&used)).unwrap();
        key["last_used_at"].is_string().then_some(())
    });
}

/// 32 random bytes in hexadecimal, which are below the modulus of every curve.
fn secret() -> String {
    let mut bytes = [0; 32];
    UnwrapErr(SysRng).fill_bytes(&mut bytes);
    bytes[0] = 1;
    hex::encode(bytes)
}

/// Whether the bytes have the last half of the secret: as text, as bytes, or reversed.
fn holds(bytes: &[u8], secret: &str) -> bool {
    let text = &secret[32..];
    let upper = text.to_uppercase();
    let plain = hex::decode(text).unwrap();
    let reversed: Vec<u8> = plain.iter().rev().copied().collect();
    let forms = [text.as_bytes(), upper.as_bytes(), &plain, &reversed];
    forms.iter().any(|form| occurs_in(form, bytes))
}

/// Every file below the folder.
fn files(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push((path.display().to_string(), read_locked(&path).unwrap()));
        }
    }
    found
}

/// The message about a completed task, and the traces of all requests until that for its events.
fn received(server: &Receiver) -> Vec<(String, Vec<u8>)> {
    let last_route = "/api/v1/tasks/{id}/events";
    let expected = [
        ("/hook", "task.completed"),
        ("zkpnet-worker", "prove"),
        ("zkpnet-gateway", last_route),
        ("zkpnet-coordinator", last_route),
    ];
    let requests = poll_until("a message and the traces", || {
        let seen = server.seen();
        let texts: Vec<String> = seen
            .iter()
            .map(|request| request.target.clone() + &String::from_utf8_lossy(&request.body))
            .collect();
        let is_there = |(sender, text): &(&str, &str)| {
            texts.iter().any(|line| line.contains(sender) && line.contains(text))
        };
        expected.iter().all(is_there).then_some(seen)
    });
    let named = requests.into_iter().map(|request| {
        let headers = format!("{:?}", request.headers).into_bytes();
        (format!("a request to {}", request.target), [headers, request.body].concat())
    });
    named.collect()
}

#[test]
#[ignore = "is slow"]
fn nothing_that_leaves_a_process_holds_a_key_a_token_or_a_witness() {
    let lab = Lab::new();
    let server = Receiver::start(|_| Some("200 OK\r\nconnection: close"));
    let hosts = lab.hosts(1, "data");
    let host = &hosts[0];
    let collector = format!("http://127.0.0.1:{}", server.port);
    let told =
        [("ZKPNET_LOG__LEVEL", "debug".to_owned()), ("ZKPNET_TRACING__OTLP_ENDPOINT", collector)];
    let guarded = [&told[..], &[("ZKPNET_AUTH__REQUIRED", "true".to_owned())]].concat();
    let hooked = [&guarded[..], &[("ZKPNET_WEBHOOKS__ALLOW_PRIVATE", "true".to_owned())]].concat();
    let coordinator = lab.coordinator_with(host, &JoinMode::Founds(&hosts), &hooked);
    lab.ready(host);
    let (mut gateway, client) = lab.gateway(&hosts, &guarded);
    gateway.until_ready(&client);
    let (worker, worker_client) = lab.worker_with("worker-1", &hosts, &told);

    let run = |args: &[&str]| keys(&host.server(), &lab.path("token"), args);
    let [valid, revoked] = ["valid", "revoked"].map(|name| run(&["create", name]));
    run(&["revoke", number(&revoked)]);
    let (leaf, hook) = (secret(), secret());
    let token = std::fs::read_to_string(lab.path("token")).unwrap().trim().to_owned();
    let mut responses = Vec::new();
    let mut ask = |secret: &str, method: &str, path: &str, body: &Value| {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        for client in [&client, &host.client()] {
            let response = send(client, secret, method, path, &body);
            responses.push(format!("{response:?}"));
        }
    };
    let tree = json!({"leaves": ["0x1", format!("0x{leaf}")], "leaf_index": 1});
    let merkle = "/api/v1/tasks/merkle";
    let unknown = format!("zkp_{}_{hook}", number(&valid));
    for wrong in [revoked.as_str(), &unknown, &format!("whsec_{hook}"), &format!("{token}0")] {
        ask(wrong, "POST", merkle, &tree);
    }
    ask(&valid, "POST", merkle, &json!({"leaves": [format!("0x{leaf}g")], "leaf_index": 0}));
    let hook_url = format!("https://hooks.example/{hook}?token={hook}");
    let with_hook = json!({"leaves": ["0x1"], "leaf_index": 0, "webhook_url": hook_url});
    ask(&valid, "POST", merkle, &with_hook);
    // Users may put a whole key where its number belongs.
    ask(&valid, "DELETE", &format!("/api/v1/keys/{valid}"), &Value::Null);
    ask(&valid, "GET", &format!("{TASKS}?api_key={valid}"), &Value::Null);
    ask(&token, "GET", "/api/v1/keys", &Value::Null);
    ask(&valid, "GET", "/api/v1/usage", &Value::Null);

    let webhook = json!({"url": server.url()}).to_string();
    let added = send(&client, &token, "POST", "/api/v1/webhooks", &webhook);
    assert_eq!(added.status, 201, "{added:?}");
    let submitted = send(&client, &valid, "POST", merkle, &tree.to_string());
    let task = submitted.body["task_id"].as_str().unwrap_or_else(|| panic!("{submitted:?}"));
    let path = format!("{TASKS}/{task}?wait=10s");
    poll_until("the proof", || {
        let response = send(&client, &valid, "GET", &path, "");
        (response.body["status"] == "completed").then_some(())
    });
    ask(&valid, "GET", &path, &Value::Null);
    ask(&valid, "GET", &format!("{TASKS}/{task}/events"), &Value::Null);
    let received = received(&server);
    for page in ["/metrics", "/health", "/readyz?verbose"] {
        for client in [&client, &host.client(), &worker_client] {
            responses.push(client.get(page).unwrap().text);
        }
    }
    let backup = lab.path("backup.zkpbak");
    let taken = lab.backup(host, &backup);
    assert!(taken.status.success(), "{taken:?}");

    let logs = [("coordinator", coordinator), ("gateway", gateway), ("worker", worker)];
    let logs = logs.map(|(name, process)| (format!("the log of the {name}"), process.said()));
    let log = &logs[0].1;
    assert!(log.contains("DEBUG") && log.contains("administration"), "the wrong log: {log}");
    assert!(log.contains(number(&revoked)), "the log names the key that was revoked: {log}");

    let responses = responses.into_iter().map(|response| (response.clone(), response.into_bytes()));
    let logs = logs.into_iter().map(|(name, log)| (name, log.into_bytes()));
    let backup = ("the backup".to_owned(), std::fs::read(&backup).unwrap());
    let found = files(&host.data).into_iter().chain(responses).chain(logs).chain([backup]);
    let found: Vec<_> = found.chain(received).collect();
    let last = |key: &str| key.rsplit('_').next().unwrap().to_owned();
    let secrets = [leaf, hook, token, last(&valid), last(&revoked)];
    for (what, secret) in ["leaf", "hook", "token", "valid key", "revoked key"].iter().zip(secrets)
    {
        for (host, bytes) in &found {
            assert!(!holds(bytes, &secret), "the {what} is in {host}");
        }
    }
}

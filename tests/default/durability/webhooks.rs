//! Messages to webhooks reach their receiver, even if the leader is killed, and do not reach
//! addresses that are not allowed.

use crate::durability::support::http::Seen;
use crate::durability::support::lab::{JoinMode, Lab, submit_to_leader};
use crate::durability::support::system::read_locked;
use crate::durability::support::{Client, DevNode, Response, occurs_in, poll_until};
use crate::https::HttpsServer;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use sha2::Sha256;
use std::io::{BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

const WEBHOOKS: &str = "/api/v1/webhooks";

/// A server that records requests.
pub(crate) struct Receiver {
    pub(crate) port: u16,
    seen: Arc<Mutex<Vec<Seen>>>,
}

impl Receiver {
    /// `answer` returns the status for a request, given its number from 0. A request without a
    /// status stays unanswered.
    pub(crate) fn start(answer: impl Fn(usize) -> Option<&'static str> + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let seen = Arc::new(Mutex::new(Vec::new()));
        let requests = Arc::clone(&seen);
        std::thread::spawn(move || {
            let mut unanswered = Vec::new();
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                let Some(request) = Seen::read(&mut BufReader::new(&stream)) else { continue };
                let mut requests = requests.lock().unwrap();
                requests.push(request);
                match answer(requests.len() - 1) {
                    Some(status) => {
                        let head = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
                        stream.write_all(head.as_bytes()).unwrap();
                    }
                    None => unanswered.push(stream),
                }
            }
        });
        Self { port, seen }
    }

    pub(crate) fn url(&self) -> String {
        format!("http://127.0.0.1:{}/hook", self.port)
    }

    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.seen.lock().unwrap().clone()
    }

    /// Waits until this many requests have arrived.
    fn received(&self, count: usize) -> Vec<Seen> {
        poll_until("a message", || Some(self.seen()).filter(|seen| seen.len() >= count))
    }
}

/// Adds a webhook, and returns its path and its secret.
fn add(client: &Client, url: &str) -> (String, String) {
    let added = client.post(WEBHOOKS, &[], &json!({"url": url})).unwrap();
    assert_eq!(added.status, 201, "{added:?}");
    let text = |name: &str| added.body[name].as_str().unwrap().to_owned();
    (format!("{WEBHOOKS}/{}", text("id")), text("secret"))
}

fn post(client: &Client, path: &str) -> Response {
    client.post(path, &[], &json!({})).unwrap()
}

/// Waits until the latest message to a webhook was sent this often.
fn sent(client: &Client, webhook: &str, attempts: u64) -> Value {
    poll_until("an attempt to be noted", || {
        let response = client.get(&format!("{webhook}/deliveries")).ok()?;
        let latest = response.body["deliveries"].get(0)?.clone();
        (latest["attempts"].as_u64()? >= attempts).then_some(latest)
    })
}

/// Whether one of the message's signatures was made with the secret.
fn is_signed(message: &Seen, secret: &str) -> bool {
    let key = STANDARD.decode(secret.strip_prefix("whsec_").unwrap()).unwrap();
    let header = |name| message.header(name).unwrap();
    let signed = format!("{}.{}.", header("webhook-id"), header("webhook-timestamp"));
    let mac = Hmac::<Sha256>::new_from_slice(&key).unwrap();
    let mac = mac.chain_update(signed).chain_update(&message.body).finalize().into_bytes();
    let expected = format!("v1,{}", STANDARD.encode(mac));
    header("webhook-signature").split(' ').any(|signature| signature == expected)
}

#[test]
#[ignore = "is slow"]
fn a_message_is_sent_again_until_the_receiver_accepts_it() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let responses = |number| Some(if number == 0 { "500 Broken" } else { "204 No Content" });
    let receiver = Receiver::start(responses);
    let (webhook, secret) = add(&node.client, &receiver.url());
    let tree = json!({"leaves": ["0x1", "0x2"], "leaf_index": 0});
    let task = node.client.submit("one", &tree).unwrap();

    let messages = receiver.received(2);
    assert_eq!(messages[0].header("webhook-id"), messages[1].header("webhook-id"));
    for message in &messages {
        assert!(is_signed(message, &secret), "{message:?}");
        let body: Value = serde_json::from_slice(&message.body).unwrap();
        assert_eq!(
            (&body["type"], &body["data"]["task_id"]),
            (&json!("task.completed"), &json!(task))
        );
        assert!(body["data"]["proof"].is_string() && message.body.len() < 20_000, "{body}");
    }
    let noted = sent(&node.client, &webhook, 2);
    assert_eq!((&noted["status"], &noted["last_status"]), (&json!("delivered"), &json!(204)));

    let rotated = post(&node.client, &format!("{webhook}/rotate"));
    let new_secret = rotated.body["secret"].as_str().unwrap();
    assert_eq!(post(&node.client, &format!("{webhook}/test")).status, 202);
    let test = receiver.received(3).remove(2);
    assert!(is_signed(&test, &secret) && is_signed(&test, new_secret), "{test:?}");
    let again = format!("{webhook}/deliveries/{}/redeliver", noted["message_id"].as_str().unwrap());
    assert_eq!(post(&node.client, &again).status, 202);
    assert_eq!(receiver.received(4)[3].header("webhook-id"), noted["message_id"].as_str());
    let stored = read_locked(&folder.path().join("raft/raft.redb")).unwrap();
    let key = STANDARD.decode(secret.strip_prefix("whsec_").unwrap()).unwrap();
    assert!(!occurs_in(&key, &stored), "the secret is in the log");
}

#[test]
fn a_private_ca_is_trusted_in_addition_to_the_public_ones() {
    let [own, other] = [(); 2].map(|()| HttpsServer::start(|_| ("200 OK", "")));
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_WEBHOOKS__CA_FILE", own.ca_file())]);
    let [trusted, refused] = [&own, &other].map(|receiver| {
        let (webhook, _) = add(&node.client, &receiver.url);
        post(&node.client, &format!("{webhook}/test"));
        sent(&node.client, &webhook, 1)
    });
    assert_eq!(trusted["status"], "delivered", "{trusted}");
    assert!(refused["last_error"].as_str().unwrap().contains("UnknownIssuer"), "{refused}");
    // The second handshake is that with the public CAs. It belongs to the same attempt.
    let attempts = refused["attempts"].as_u64().unwrap() as usize;
    let seen = || Some(other.connections()).filter(|seen| seen.len() >= 2 * attempts);
    assert!(poll_until("both handshakes", seen).iter().all(Option::is_none));
}

#[test]
fn a_redirect_is_not_followed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let receiver = Receiver::start(|_| Some("302 Found\r\nlocation: /elsewhere"));
    let (webhook, _) = add(&node.client, &receiver.url());
    post(&node.client, &format!("{webhook}/test"));
    let noted = sent(&node.client, &webhook, 1);
    assert_eq!((&noted["status"], &noted["last_status"]), (&json!("pending"), &json!(302)));
    assert!(receiver.seen().iter().all(|request| request.target == "/hook"));
}

#[test]
fn a_private_address_gets_no_message_unless_that_is_allowed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_WEBHOOKS__ALLOW_PRIVATE", "false")]);
    let receiver = Receiver::start(|_| Some("204 No Content"));
    for url in [receiver.url(), format!("https://127.0.0.1:{}/hook", receiver.port)] {
        let refused = node.client.post(WEBHOOKS, &[], &json!({"url": url})).unwrap();
        assert_eq!((refused.status, &refused.body["field"]), (400, &json!("url")));
    }
    // The name is resolved when the message is sent.
    let (webhook, _) = add(&node.client, &format!("https://localhost:{}/hook", receiver.port));
    post(&node.client, &format!("{webhook}/test"));
    let error = sent(&node.client, &webhook, 1)["last_error"].take();
    assert!(error.as_str().unwrap().contains("may connect"), "{error}");
    assert!(receiver.seen().is_empty());
}

#[test]
#[ignore = "is slow"]
fn a_message_is_delivered_although_the_leader_is_killed_when_the_task_ends() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let settings = [("ZKPNET_WEBHOOKS__ALLOW_PRIVATE", "true".to_owned())];
    let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &settings);
    let mut coordinators: Vec<_> = hosts.iter().map(start).collect();
    let _worker = lab.worker(&hosts);
    let receiver = Receiver::start(|number| (number > 0).then_some("204 No Content"));
    let token = std::fs::read_to_string(lab.path("token")).unwrap();
    let authorization = format!("Bearer {}", token.trim());
    let headers = [("authorization", authorization.as_str())];
    let webhook = poll_until("the leader to add the webhook", || {
        let add = |client: Client| client.post(WEBHOOKS, &headers, &json!({"url": receiver.url()}));
        let mut responses = hosts.iter().filter_map(|host| add(host.client()).ok());
        let added = responses.find(|response| response.status == 201)?;
        Some(format!("{WEBHOOKS}/{}", added.body["id"].as_str()?))
    });
    let task = submit_to_leader(&hosts, 1);

    // The receiver does not answer the first message, so no result is stored.
    receiver.received(1);
    let leader = poll_until("a leader", || {
        let health = |client: Client| Some(client.get("/health").ok()?.body["raft"].take());
        hosts
            .iter()
            .position(|host| health(host.client()).is_some_and(|raft| raft["is_leader"] == true))
    });
    coordinators.remove(leader).kill();
    let messages = receiver.received(2);
    assert_eq!(messages[0].header("webhook-id"), messages[1].header("webhook-id"));
    let body: Value = serde_json::from_slice(&messages[1].body).unwrap();
    assert_eq!(body["data"]["task_id"], json!(task));
    let other = hosts[usize::from(leader == 0)].client();
    assert_eq!(sent(&other, &webhook, 1)["status"], "delivered");
}

#[test]
fn a_repeated_request_adds_no_second_webhook_and_a_full_list_is_a_conflict() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_WEBHOOKS__ALLOW_PRIVATE", "true")]);
    // No task ends, so nothing is sent there.
    let add = |key: &str, event: &str| {
        let body = json!({"url": "http://127.0.0.1:9/hook", "events": [event]});
        node.client.post("/api/v1/webhooks", &[("idempotency-key", key)], &body).unwrap()
    };
    let first = add("0", "completed");
    (1..10).for_each(|key| assert_eq!(add(&key.to_string(), "failed").status, 201));
    let full = add("10", "failed");
    assert_eq!((full.status, full.header("retry-after")), (409, None));
    let again = add("0", "task.completed");
    assert_eq!(again.header("idempotent-replayed"), Some("true"), "{}", again.text);
    assert!(["id", "secret"].iter().all(|field| again.body[field] == first.body[field]));
    assert_eq!(add("0", "failed").problem_code(), "idempotency_conflict");
    post(&node.client, &format!("/api/v1/webhooks/{}/rotate", first.body["id"].as_str().unwrap()));
    assert_eq!(add("0", "completed").status, 409);
}

#[test]
fn a_webhook_hears_only_of_the_tasks_that_its_filter_names() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let receiver = Receiver::start(|_| Some("204 No Content"));
    let add = |job: &str| {
        let body = json!({"url": receiver.url(), "circuit": "range", "meta": {"job": job}});
        node.client.post(WEBHOOKS, &[("idempotency-key", "one")], &body).unwrap()
    };
    assert_eq!([add("7").status, add("7").status, add("8").status], [201, 201, 422]);
    let listed = node.client.get(WEBHOOKS).unwrap().body["webhooks"][0].take();
    assert_eq!(
        (&listed["circuit"], &listed["meta"]),
        (&json!("range:latest"), &json!({"job": "7"}))
    );

    assert!(node.client.get("/api/v1/audit?kind=webhook").unwrap().text.contains("job=7"));
    let held = br#"{"running_tasks_max": 0}"#;
    let json = [("content-type", "application/json")];
    assert_eq!(
        node.client.send("PUT", "/api/v1/tenants/default", &json, held).unwrap().status,
        200
    );
    let inputs = json!({"min": 1, "max": 3, "message": 0, "value": 2, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"});
    let tasks = json!({"tasks": [
        {"circuit": "range", "inputs": inputs, "meta": {"job": "7", "all": ""}},
        {"circuit": "range", "inputs": inputs, "meta": {"job": "8", "all": ""}},
        {"leaves": ["0x1"], "leaf_index": 0, "meta": {"job": "7", "all": ""}},
    ]});
    let ids = node.client.post("/api/v1/tasks/batch", &[], &tasks).unwrap().body["task_ids"].take();
    assert_eq!(post(&node.client, "/api/v1/tasks/cancel?meta.all=").body["affected"], 3);
    let webhook = format!("{WEBHOOKS}/{}", listed["id"].as_str().unwrap());
    assert_eq!(sent(&node.client, &webhook, 1)["task_id"], ids[0]);
    let all = node.client.get(&format!("{webhook}/deliveries")).unwrap().body["deliveries"].take();
    assert_eq!(all.as_array().unwrap().len(), 1);
}

//! API keys on a node that requires them: what each key permits, what a tenant learns of the
//! others, and quotas.

mod oversight;
mod times;

use crate::api::description::concrete;
use crate::api::http::Response;
use crate::api::service::{Service, new_leaf, tree};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Output;
use std::sync::OnceLock;
use zkpnet_http::{PAGES, Permission, RULES};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{poll_until, said_with, zkpnet};

const TASKS: &str = "/api/v1/tasks";
const CIRCUITS: &str = "/api/v1/circuits";
const KEYS: &str = "/api/v1/keys";
const JSON: (&str, &str) = ("content-type", "application/json");

/// A client with an API key, or with the node's token.
#[derive(Clone)]
struct Client {
    service: Service,
    secret: String,
}

impl Client {
    /// The operator of the node that most tests here share.
    fn operator() -> &'static Self {
        static OPERATOR: OnceLock<Client> = OnceLock::new();
        OPERATOR.get_or_init(|| Self::operator_of_new_node(&[]))
    }

    fn operator_of_new_node(settings: &[(&'static str, &str)]) -> Self {
        let service = Service::with(&[&[("auth.required", "true")], settings].concat());
        let token = std::fs::read_to_string(service.data.join("admin.token")).unwrap();
        Self { service, secret: token.trim().to_owned() }
    }

    fn with(&self, secret: &str) -> Self {
        Self { service: self.service.clone(), secret: secret.to_owned() }
    }

    fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Response {
        let bearer = format!("Bearer {}", self.secret);
        let headers = [&[("authorization", bearer.as_str())], headers].concat();
        self.service.send(method, path, &headers, body)
    }

    fn get(&self, path: &str) -> Response {
        self.send("GET", path, &[], b"")
    }

    fn delete(&self, path: &str) -> Response {
        self.send("DELETE", path, &[], b"")
    }

    fn post(&self, path: &str, body: &Value) -> Response {
        self.send("POST", path, &[JSON], body.to_string().as_bytes())
    }

    /// Submits a tree under an idempotency key.
    fn submit(&self, key: &str, body: &Value) -> Response {
        let headers = [JSON, ("idempotency-key", key)];
        self.send("POST", "/api/v1/tasks/merkle", &headers, body.to_string().as_bytes())
    }

    /// Submits a new tree, and waits until the task is completed. Returns its id.
    fn prove(&self) -> String {
        let task = id_of(&self.post("/api/v1/tasks/merkle", &tree(&new_leaf())));
        self.completed(&task);
        task
    }

    fn completed(&self, task: &str) -> Value {
        let response = self.get(&format!("{TASKS}/{task}?wait=60s"));
        assert_eq!(response.json()["status"], "completed", "{}", response.text);
        response.json()
    }

    fn cancel(&self, task: &str) -> Response {
        self.send("POST", &format!("{TASKS}/{task}/cancel"), &[], b"")
    }

    /// Creates a tenant, and returns its administrator.
    fn tenant(&self, name: &str, quota: &Value) -> Self {
        let mut tenant = quota.clone();
        tenant["name"] = json!(name);
        let response = self.post("/api/v1/tenants", &tenant);
        assert_eq!(response.status, 201, "{}", response.text);
        self.key(name, "admin")
    }

    /// A client of the tenant, with a new key.
    fn key(&self, tenant: &str, role: &str) -> Self {
        self.key_of(&json!({"name": format!("{role} of {tenant}"), "role": role, "tenant": tenant}))
    }

    fn key_of(&self, wanted: &Value) -> Self {
        let response = self.post(KEYS, wanted);
        assert_eq!(response.status, 201, "{}", response.text);
        self.with(response.json()["key"].as_str().unwrap())
    }

    /// The path of the client's API key.
    fn own_key(&self) -> String {
        format!("{KEYS}/{}", self.secret.split('_').nth(1).unwrap())
    }

    fn is_accepted(&self) -> bool {
        let response = self.get("/api/v1/usage");
        assert!([200, 401].contains(&response.status), "{}", response.text);
        response.status == 200
    }

    /// Uploads a file, and returns its digest.
    fn upload(&self, content: &[u8]) -> String {
        let digest = hex::encode(Sha256::digest(content));
        let response = self.send("PUT", &format!("/api/v1/uploads/{digest}"), &[], content);
        assert_eq!(response.status, 201, "{}", response.text);
        digest
    }

    /// Runs `zkpnet` with these arguments as an operator on the node's host.
    fn run(&self, args: &[&str]) -> Output {
        let mut command = zkpnet();
        command.args(args).arg("--server").arg(format!("http://{}", self.service.addr));
        command
            .arg("--token-file")
            .arg(self.service.data.join("admin.token"))
            .bounded_output()
            .unwrap()
    }
}

fn id_of(response: &Response) -> String {
    assert_eq!(response.status, 202, "{}", response.text);
    response.json()["task_id"].as_str().unwrap().to_owned()
}

/// An error without what names the request. `subject` is the id or the name in its path.
fn refusal(response: &Response, subject: &str) -> String {
    let mut problem = response.problem();
    problem["request_id"] = Value::Null;
    problem.to_string().replace(subject, "SUBJECT")
}

/// Each permission includes those before it.
const PERMISSIONS: [&str; 5] = ["nothing", "read", "prove", "admin", "operator"];

/// Senders of requests: a name, the value of `Authorization`, and what they are permitted.
fn senders(operator: &Client) -> Vec<(&'static str, Option<String>, usize)> {
    let admin = operator.tenant("matrix", &json!({}));
    let revoked = operator.key("matrix", "admin");
    assert_eq!(admin.delete(&revoked.own_key()).status, 204);
    let expiring = json!({"name": "x", "role": "admin", "expires_in_seconds": 1});
    let expired = operator.key_of(&expiring);
    poll_until("the key to expire", || (!expired.is_accepted()).then_some(()));
    let last = if admin.secret.ends_with('0') { "1" } else { "0" };
    let wrong = format!("{}{last}", &admin.secret[..admin.secret.len() - 1]);
    let of_key = |key: &str| Some(format!("Bearer {key}"));
    let of = |tenant, role| of_key(&operator.key(tenant, role).secret);
    vec![
        ("no key", None, 0),
        ("a malformed key", of_key("zkp_00000000000000ff"), 0),
        ("a wrong token", of_key("0123456789abcdef"), 0),
        ("another scheme", Some("Basic enprOnprcA==".to_owned()), 0),
        ("a wrong secret", of_key(&wrong), 0),
        ("a revoked key", of_key(&revoked.secret), 0),
        ("an expired key", of_key(&expired.secret), 0),
        ("a reader", of("matrix", "read"), 1),
        ("a prover", of("matrix", "prove"), 2),
        ("an administrator", of_key(&admin.secret), 3),
        ("a prover of the operators", of("default", "prove"), 2),
        ("an operator", of("default", "admin"), 4),
        ("the node's token", of_key(&operator.secret), 4),
    ]
}

#[test]
#[ignore = "is slow"]
fn every_route_needs_the_permission_that_the_description_names() {
    let operator = Client::operator();
    let senders = senders(operator);
    let document = operator.service.get("/openapi.json").json();
    for (path, operations) in document["paths"].as_object().unwrap() {
        for (method, operation) in operations.as_object().unwrap() {
            let method = method.to_uppercase();
            let name = operation["x-permission"].as_str().unwrap_or("nothing");
            let needed = PERMISSIONS.iter().position(|permission| *permission == name).unwrap();
            // Gateways read these without a key. Their clients need one.
            let is_inside = RULES.contains(&(method.as_str(), path.as_str(), Permission::Inside));
            let is_input = path.ends_with("/input");
            for (sender, authorization, permitted) in &senders {
                for is_from_gateway in [false, true] {
                    let mut headers: Vec<(&str, &str)> =
                        authorization.iter().map(|value| ("authorization", &**value)).collect();
                    headers.extend(is_from_gateway.then_some(("x-key-required", "true")));
                    // With a wrong id, streams of events end at once.
                    headers.push(("last-event-id", "none"));
                    let response = operator.service.send(&method, &concrete(path), &headers, b"");
                    let needed = if is_inside && !is_from_gateway { 0 } else { needed };
                    let expected = match *permitted {
                        // Only an API key that was created for the circuit may make that call.
                        _ if is_input && *sender == "the node's token" => Some(401),
                        _ if *permitted >= needed && !is_input => None,
                        0 => Some(401),
                        _ => Some(403),
                    };
                    let refused =
                        Some(response.status).filter(|status| [401, 403].contains(status));
                    assert_eq!(refused, expected, "{method} {path} by {sender}: {}", response.text);
                    let challenge = response.header("www-authenticate");
                    assert_eq!(challenge.is_some(), refused == Some(401), "{method} {path}");
                }
            }
        }
    }
}

#[test]
fn the_rules_and_the_description_have_the_same_routes() {
    let document: Value = serde_json::from_str(zkpnet_http::openapi_json()).unwrap();
    let paths = document["paths"].as_object().unwrap().iter();
    let described: BTreeSet<(String, &str)> = paths
        .flat_map(|(path, operations)| {
            let methods = operations.as_object().unwrap().keys();
            methods.map(|method| (method.to_uppercase(), path.as_str()))
        })
        .collect();
    // The second name of `/readyz`, which the description only mentions.
    let rules = RULES.iter().filter(|(_, path, _)| *path != "/ready");
    let ruled = rules.map(|(method, path, _)| ((*method).to_owned(), *path)).collect();
    assert_eq!(described, ruled);
}

#[test]
fn pages_need_a_key_too_and_a_browser_without_one_gets_the_login() {
    let operator = Client::operator();
    let browser = ("accept", "text/html,*/*;q=0.8");
    let reader = operator.key("default", "read");
    let pages = PAGES.iter().filter(|(method, ..)| *method == "GET");
    let pages = pages.map(|(_, path, permission)| (concrete(path), *permission));
    let start = ("/".to_owned(), Permission::Inside);
    for (path, permission) in pages.chain([start]) {
        let response = operator.service.send("GET", &path, &[browser], b"");
        let is_refused = permission != Permission::None;
        assert_eq!(response.status == 401, is_refused, "{path}: {}", response.text);
        assert!(
            !is_refused || response.text.contains(r#"name="key""#),
            "{path}: {}",
            response.text
        );
        let response = reader.send("GET", &path, &[browser], b"");
        let expected: &[u16] = if path == "/audit" { &[403] } else { &[200, 400, 404] };
        assert!(expected.contains(&response.status), "{path}: {}", response.text);
        let kind = response.header("content-type").unwrap();
        assert!(kind.starts_with("text/html"), "{path}: {kind}");
    }
    let foreign = [("origin", "https://evil.example"), browser];
    let login = operator.service.send("POST", "/login", &foreign, b"key=x");
    assert_eq!(login.status, 421, "{}", login.text);
    let large = operator.service.send("POST", "/login", &[], "a&".repeat(10_000).as_bytes());
    assert_eq!(large.status, 413, "everyone may send this form: {}", large.text);
    assert_eq!(operator.service.get("/").json()["name"], "zkpnet", "programs get JSON");
    assert_eq!(operator.service.get("/tasks").problem()["code"], "unauthorized");
}

/// The framework decodes a path before it chooses the handler.
#[test]
fn a_path_needs_the_same_permission_however_it_is_written() {
    let service = &Client::operator().service;
    for (method, path, status) in [
        ("HEAD", "/api/v1/cluster/backup", 401),
        ("GET", "/api/v1/%63luster/backup", 401),
        ("GET", "/%61pi/v1/cluster/%62ackup", 401),
        ("GET", "/api/v1/tenant%73", 401),
        ("GET", "/api/v1/%74asks?/metrics", 401),
        ("POST", "/api/v1/%63luster/remove", 401),
        ("POST", "/api/v1/t%65nants", 401),
        ("GET", "/api/v1/cluster%2Fbackup", 404),
        ("GET", "/metrics/../api/v1/tenants", 404),
        ("GET", "//api/v1/tenants", 404),
    ] {
        let response = service.send(method, path, &[], b"");
        assert_eq!(response.status, status, "{method} {path}: {}", response.text);
    }
}

const UNKNOWN_TASK: &str = "01890a5d-ac96-774b-bcce-b302099a8057";

#[test]
fn a_label_names_no_task_of_another_tenant() {
    let operator = Client::operator();
    let held = json!({"running_tasks_max": 0});
    let [victim, stranger] = ["job-a", "job-b"].map(|name| operator.tenant(name, &held));
    let mut statement = tree("0x1");
    statement["meta"] = json!({"job": "7"});
    let [_, ended] = ["open", "ended"].map(|key| id_of(&victim.submit(key, &statement)));
    victim.cancel(&ended);
    for caller in [&stranger, operator] {
        assert_eq!(caller.get(&format!("{TASKS}/count?meta.job=7&wait=60s")).json()["total"], 0);
        assert_eq!(caller.get(&format!("{TASKS}/results?meta.job=7")).json()["tasks"], json!([]));
        assert!(!caller.get("/tasks?find=job%3D7").text.contains("with this label"));
        for action in ["cancel", "delete"] {
            let done = caller.post(&format!("{TASKS}/{action}?meta.job=7"), &json!({})).json();
            assert_eq!((&done["affected"], &done["skipped"]), (&json!(0), &json!(0)), "{done}");
        }
    }
    let counts = victim.get(&format!("{TASKS}/count?meta.job=7")).json();
    assert_eq!((&counts["pending"], &counts["cancelled"]), (&json!(1), &json!(1)));
}

#[test]
fn a_tenant_learns_nothing_of_anothers_tasks_and_cannot_touch_them() {
    let operator = Client::operator();
    let [victim, stranger] = ["tasks-a", "tasks-b"].map(|name| operator.tenant(name, &json!({})));
    // The stranger sends the victim's request before the victim does.
    let mut statement = tree(&new_leaf());
    statement["summary"] = json!("invoice 4711");
    let theirs = id_of(&stranger.submit("order-1", &statement));
    let task = id_of(&victim.submit("order-1", &statement));
    assert_ne!(task, theirs);
    assert_eq!(id_of(&victim.submit("order-1", &statement)), task);
    let cancelled = stranger.cancel(&theirs).status;
    assert!([200, 409].contains(&cancelled), "{cancelled}");
    victim.completed(&task);
    // An idempotency key of the victim means nothing to the stranger.
    id_of(&victim.submit("order-2", &tree(&new_leaf())));
    id_of(&stranger.submit("order-2", &tree(&new_leaf())));

    for (method, path) in [
        ("GET", ""),
        ("GET", "?wait=1s"),
        ("GET", "?consistency=stale"),
        ("GET", "/proof"),
        ("POST", "/cancel"),
    ] {
        let [foreign, unknown] = [task.as_str(), UNKNOWN_TASK].map(|id| {
            let response = stranger.send(method, &format!("{TASKS}/{id}{path}"), &[], b"");
            assert_eq!(response.status, 404, "{method} {path}: {}", response.text);
            refusal(&response, id)
        });
        assert_eq!(foreign, unknown, "{method} {path}");
    }
    let short = format!("?short_id={}", task.rsplit('-').next().unwrap());
    assert!(victim.get(&format!("{TASKS}{short}")).text.contains(&task));
    for query in ["", "?consistency=stale", "?status=completed", &short] {
        let list = stranger.get(&format!("{TASKS}{query}")).text;
        assert!(!list.contains(&task), "{query}: {list}");
    }
    assert_eq!(victim.completed(&task)["summary"], "invoice 4711");
}

#[test]
#[ignore = "is slow"]
fn no_tenant_deletes_the_results_of_another_by_flooding() {
    let settings = [("tasks.retention_count", "4"), ("tasks.retention_min", "0ms")];
    let operator = Client::operator_of_new_node(&settings);
    let [victim, stranger] = ["victim", "stranger"].map(|name| operator.tenant(name, &json!({})));
    let task = victim.prove();
    let first = stranger.prove();
    // A proof counts as read only some time after its response.
    let submit = || {
        id_of(&poll_until("room for a task", || {
            let response = stranger.post("/api/v1/tasks/merkle", &tree(&new_leaf()));
            (response.status != 429).then_some(response)
        }))
    };
    for _ in 0..8 {
        stranger.completed(&submit());
        stranger.cancel(&submit());
    }
    poll_until("the stranger's own results to be deleted", || {
        (stranger.get(&format!("{TASKS}/{first}")).status == 404).then_some(())
    });
    assert!(victim.completed(&task)["proof"].is_string());
}

#[test]
fn no_tenant_keeps_another_out_by_filling_the_queue() {
    // No worker has enough memory for this circuit, so its tasks stay in the queue.
    let settings = [("prover.circuit_memory_bytes_max", "1MiB"), ("tasks.queued_tasks_max", "12")];
    let operator = Client::operator_of_new_node(&settings);
    let [victim, stranger] = ["victim", "stranger"].map(|name| operator.tenant(name, &json!({})));
    let bounded = operator.tenant("bounded", &json!({"open_tasks_max": 1}));
    let inputs = json!({"min": 1, "max": 3, "message": 0, "value": 2, "blinding": "0x7c1e94d2a85f03b6e9417ad0c35b82f6d1"});
    let submit = |client: &Client| {
        client.post(&format!("{CIRCUITS}/range/prove"), &json!({ "inputs": inputs }))
    };
    for _ in 0..12 {
        id_of(&submit(&stranger));
    }
    let refused = submit(&stranger);
    assert_eq!((refused.status, refused.problem_code().as_str()), (429, "limit_reached"));
    id_of(&submit(&victim));

    id_of(&submit(&bounded));
    let refused = submit(&bounded);
    assert_eq!((refused.status, refused.problem_code().as_str()), (429, "quota_exceeded"));
    let usage = bounded.get("/api/v1/usage").json();
    assert_eq!((&usage["open_tasks"], &usage["quota"]["open_tasks_max"]), (&json!(1), &json!(1)));
}

#[test]
fn a_rate_is_told_with_each_submission_and_limited_for_its_tenant_alone() {
    let operator = Client::operator();
    let limited = operator.tenant("rate-a", &json!({"submissions_per_minute_max": 2}));
    let free = operator.tenant("rate-b", &json!({}));
    let submit = |client: &Client| client.post("/api/v1/tasks/merkle", &tree(&new_leaf()));
    for (status, left) in [(202, 1), (202, 0), (429, 0)] {
        let response = submit(&limited);
        assert_eq!(response.status, status, "{}", response.text);
        assert_eq!(response.header("ratelimit-policy"), Some("\"submissions\";q=2;w=60"));
        let limit = response.header("ratelimit").unwrap();
        assert!(limit.starts_with(&format!("\"submissions\";r={left};t=")), "{limit}");
    }
    let refused = submit(&limited);
    assert_eq!(refused.problem_code(), "quota_exceeded");
    let seconds: u32 = refused.header("retry-after").unwrap().parse().unwrap();
    assert!((1..=61).contains(&seconds), "{seconds}");
    let response = submit(&free);
    assert_eq!((response.status, response.header("ratelimit")), (202, None));

    let more = json!({"submissions_per_minute_max": 9}).to_string();
    let changed = operator.send("PUT", "/api/v1/tenants/rate-a", &[JSON], more.as_bytes());
    assert_eq!(changed.status, 200, "{}", changed.text);
    assert_eq!(submit(&limited).status, 202);

    let small = operator.tenant("rate-c", &json!({"stored_bytes_max": 10_000}));
    let first = [1; 6_000];
    for _ in 0..2 {
        small.upload(&first);
    }
    // No circuit uses the first file yet, but it counts.
    let second = [2; 6_000];
    let path = format!("/api/v1/uploads/{}", hex::encode(Sha256::digest(second)));
    let refused = small.send("PUT", &path, &[], &second);
    assert_eq!((refused.status, refused.problem_code().as_str()), (429, "quota_exceeded"));
}

fn age_check(file: &str) -> Vec<u8> {
    let folder =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/circom/bn128/age_check");
    std::fs::read(folder.join(file)).unwrap()
}

/// The files of a circuit, by the names of the fields that take their digests.
const FILES: [(&str, &str); 4] = [
    ("r1cs", "circuit.r1cs"),
    ("wasm", "own.wasm"),
    ("sym", "circuit.sym"),
    ("zkey", "circuit.zkey"),
];

/// Uploads the files of a circuit, and adds it as `age-check`.
fn add_age_check(client: &Client) {
    let mut circuit = json!({"name": "age-check"});
    for (field, file) in FILES {
        circuit[field] = json!(client.upload(&age_check(file)));
    }
    poll_until("the circuit to be added", || {
        let response = client.post(CIRCUITS, &circuit);
        assert!([201, 503].contains(&response.status), "{}", response.text);
        (response.status == 201).then_some(())
    });
}

/// Proves something with `age-check`. Returns a request that verifies the proof by the digest of
/// the circuit's key.
fn proof_of_age(client: &Client) -> Value {
    let inputs: Value = serde_json::from_slice(&age_check("input.json")).unwrap();
    let path = format!("{CIRCUITS}/age-check");
    let task = id_of(&client.post(&format!("{path}/prove"), &json!({ "inputs": inputs })));
    let task = client.completed(&task);
    let values = &task["snarkjs"]["publicSignals"];
    json!({"circuit": task["verifying_key"], "proof": task["proof"], "public_inputs": values})
}

#[test]
fn a_tenant_learns_nothing_of_anothers_circuits_and_files_and_cannot_use_them() {
    let operator = Client::operator();
    let [victim, stranger] =
        ["circuits-a", "circuits-b"].map(|name| operator.tenant(name, &json!({})));
    add_age_check(&victim);
    let proof = proof_of_age(&victim);
    let tenants = operator.get("/api/v1/tenants").json();
    let listed = tenants["tenants"].as_array().unwrap().iter();
    let stored = listed
        .filter(|tenant| tenant["tenant"] == "circuits-a")
        .map(|tenant| &tenant["stored_bytes"]);
    let usage = victim.get("/api/v1/usage").json();
    assert!(usage["stored_bytes"].as_u64().unwrap() > 0, "{usage}");
    assert_eq!(stored.collect::<Vec<_>>(), [&usage["stored_bytes"]]);
    let verify = |client: &Client| client.post("/api/v1/proofs/verify", &proof);
    assert_eq!(verify(&victim).json()["valid"], true);

    let unknown = "f".repeat(64);
    for name in ["", "/verifying-key", "/files/r1cs", "/history"] {
        is_as_unknown(&stranger, "GET", &|circuit| format!("{CIRCUITS}/{circuit}{name}"), &|_| {
            Value::Null
        });
    }
    let of_circuit = |circuit: &str| format!("{CIRCUITS}/{circuit}");
    is_as_unknown(&stranger, "DELETE", &of_circuit, &|_| Value::Null);
    let preparation = |circuit: &str| format!("{CIRCUITS}/{circuit}/preparation");
    for method in ["PUT", "DELETE"] {
        is_as_unknown(&stranger, method, &preparation, &|_| Value::Null);
    }
    let check = |circuit: &str| format!("{CIRCUITS}/{circuit}/check");
    is_as_unknown(&stranger, "POST", &check, &|_| json!({}));
    assert_eq!(stranger.post(&check("range"), &json!({})).status, 403);
    let prove = |circuit: &str| format!("{CIRCUITS}/{circuit}/prove");
    is_as_unknown(&stranger, "POST", &prove, &|_| json!({"inputs": {}}));
    knows_no_version_or_key(&stranger, &victim.get(&of_circuit("age-check")).json());
    is_as_unknown(
        &stranger,
        "POST",
        &|_| "/api/v1/cluster/replace-key".to_owned(),
        &|circuit| json!({"circuit": circuit, "key": unknown}),
    );
    assert!(!stranger.get(CIRCUITS).text.contains("age-check"));
    assert_eq!((verify(&stranger).status, verify(operator).status), (404, 404));

    // A digest that is known from elsewhere gives access to no file.
    let digest = hex::encode(Sha256::digest(age_check("circuit.r1cs")));
    let [foreign, none] = [digest, unknown].map(|digest| {
        let upload = stranger.get(&format!("/api/v1/uploads/{digest}")).json();
        assert_eq!((&upload["received"], &upload["complete"]), (&json!(0), &json!(false)));
        let response = stranger.post(CIRCUITS, &json!({"name": "copy", "r1cs": digest}));
        assert_eq!(response.status, 400, "{}", response.text);
        refusal(&response, &digest)
    });
    assert_eq!(foreign, none);

    // The same name and the same files make another circuit.
    add_age_check(&stranger);
    assert_eq!(verify(&stranger).json()["valid"], true);
    let removed = stranger.delete(&format!("{CIRCUITS}/age-check"));
    assert_eq!(removed.status, 204, "{}", removed.text);
    proof_of_age(&victim);

    let built_in = json!({"circuit": "merkle-poseidon-4", "replaces": "0".repeat(64)});
    assert_eq!(stranger.post("/api/v1/cluster/replace-key", &built_in).status, 403);
}

/// Another tenant's version and verifying key are of no use.
fn knows_no_version_or_key(stranger: &Client, foreign: &Value) {
    let path = |action: &'static str| move |circuit: &str| format!("{CIRCUITS}/{circuit}/{action}");
    let back = json!({"to": foreign["version"]});
    is_as_unknown(stranger, "POST", &path("rollback"), &|_| back.clone());
    assert_eq!(stranger.post(&path("rollback")("range"), &back).status, 409);
    let pinned = json!({"inputs": {}, "verifying_key": foreign["verifying_key"]});
    is_as_unknown(stranger, "POST", &path("prove"), &|_| pinned.clone());
}

/// Checks that a request about another tenant's circuit gets the answer of one that does not exist.
fn is_as_unknown(
    client: &Client,
    method: &str,
    path: &dyn Fn(&str) -> String,
    body: &dyn Fn(&str) -> Value,
) {
    let [foreign, unknown] = ["age-check", "no-circuit"].map(|circuit| {
        let body = body(circuit);
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let response = client.send(method, &path(circuit), &[JSON], body.as_bytes());
        assert_eq!(response.status, 404, "{method} {}: {}", path(circuit), response.text);
        refusal(&response, circuit)
    });
    assert_eq!(foreign, unknown);
}

#[test]
fn a_tenant_gets_only_its_own_usage_and_an_operator_also_that_of_a_deleted_one() {
    let operator = Client::operator();
    let [victim, stranger] = ["usage-a", "usage-b"].map(|name| operator.tenant(name, &json!({})));
    let task = victim.completed(&victim.prove());
    let totals = |client: &Client, query: &str| {
        client.get(&format!("/api/v1/usage/totals?from=2020-01-01{query}"))
    };
    let own = totals(&victim, "").json();
    let mut row = json!({
        "tenant": "usage-a", "circuit": task["circuit"], "completed": 1, "failed": 0,
        "cancelled": 0, "attempts": 1, "failed_attempts": 0, "cpu_ms": task["cpu_ms"], "gpu_ms": 0,
    });
    assert_eq!(own["rows"], json!([row]));
    for client in [&stranger, &operator.key("default", "prove")] {
        assert!(!totals(client, "").text.contains("usage-a"));
        assert!(!client.get("/usage").text.contains("usage-a"));
        for path in ["/api/v1/usage/totals", "/usage"] {
            let status = |name| client.get(&format!("{path}?tenant={name}")).status;
            assert_eq!(["usage-a", "nobody"].map(status), [404, 404]);
        }
    }
    assert_eq!(totals(&stranger, "&group_by=day").json()["total"]["cpu_ms"], 0);

    let deleted = operator.delete("/api/v1/tenants/usage-a").json();
    let successor = operator.tenant("usage-a", &json!({}));
    assert_eq!(totals(&successor, "&tenant=usage-a").json()["rows"], json!([]));
    row["tenant_number"] = deleted["number"].clone();
    assert_eq!(totals(operator, "&tenant=usage-a").json()["rows"], json!([row]));
    let bill = operator.run(&["usage", "--from", "2020-01-01", "--by", "tenant", "-o", "csv"]);
    let line = format!("\nusage-a,{},1,0,0,1,0,", deleted["number"]);
    assert!(String::from_utf8_lossy(&bill.stdout).contains(&line), "{bill:?}");
    for wrong in ["&to=2019-12-31", "&month=2020-01", "&group_by=worker", "&to=today"] {
        assert_eq!(totals(operator, wrong).status, 400, "{wrong}");
    }
}

#[test]
fn a_task_records_who_submitted_it_and_where_its_time_went() {
    let operator = Client::operator();
    let first = operator.tenant("senders", &json!({}));
    let second = operator.key("senders", "prove");
    let key_of = |client: &Client| client.own_key().replace(&format!("{KEYS}/"), "key:");
    let body = tree(&new_leaf());
    let id = id_of(&first.submit("once", &body));
    assert_eq!(id_of(&second.submit("once", &body)), id);
    let task = first.completed(&id);
    assert_eq!(task["submitted_by"], key_of(&first));
    assert!(task["cpu_ms"].is_u64() && task["steps_ms"]["proof"].is_u64(), "{task}");
    assert_eq!(task["steps_ms"]["queued"], task["timings_ms"]["queued"]);
    let page = first.get(&format!("/tasks/{id}")).text;
    assert!(page.contains("Loading the circuit") && page.contains(&key_of(&first)), "{page}");

    let batch = second.post(&format!("{TASKS}/batch"), &json!({"tasks": [tree(&new_leaf())]}));
    assert_eq!(batch.status, 202, "{}", batch.text);
    assert_eq!(second.get(TASKS).json()["tasks"][0]["submitted_by"], key_of(&second));
    assert_eq!(operator.completed(&operator.prove())["submitted_by"], "cluster-token");
}

#[test]
fn a_key_is_replaced_without_interruption_and_revoked_at_once() {
    let operator = Client::operator();
    let admin = operator.tenant("rotation", &json!({}));
    let old = operator.key("rotation", "prove");
    let rotate = |key: &Client, body: &Value| {
        let response = admin.post(&format!("{}/rotate", key.own_key()), body);
        assert_eq!(response.status, 201, "{}", response.text);
        assert_eq!(response.json()["role"], "prove");
        admin.with(response.json()["key"].as_str().unwrap())
    };
    let new = rotate(&old, &json!({}));
    assert!(old.is_accepted() && new.is_accepted());
    let newest = rotate(&new, &json!({"overlap_seconds": 0}));
    assert!(old.is_accepted() && !new.is_accepted() && newest.is_accepted());
    // The next key would expire with the old one, within a day.
    let replaced = admin.post(&format!("{}/rotate", old.own_key()), &json!({}));
    assert_eq!(replaced.problem_code(), "change_refused");
    assert_eq!(admin.delete(&old.own_key()).status, 204);
    assert!(!old.is_accepted() && newest.is_accepted());
    let ended = admin.post(&format!("{}/rotate", old.own_key()), &json!({}));
    assert_eq!(ended.problem_code(), "change_refused");
    // The same with a key that stays valid for longer.
    let days = json!({"overlap_seconds": 3 * 86_400});
    let long = operator.key("rotation", "prove");
    let replaced = admin.post(&format!("{}/rotate", long.own_key()), &days);
    assert_eq!((replaced.status, replaced.json().get("expires_at")), (201, None));
    let again = admin.post(&format!("{}/rotate", long.own_key()), &json!({}));
    assert_eq!(again.problem_code(), "change_refused");

    let list = admin.get(KEYS);
    let json = list.json();
    let keys = json["keys"].as_array().unwrap().iter();
    let mut statuses: Vec<&str> = keys.map(|key| key["status"].as_str().unwrap()).collect();
    statuses.sort_unstable();
    assert_eq!(statuses, ["expired", "revoked", "valid", "valid", "valid", "valid"]);
    for key in [&admin, &old, &new, &newest] {
        assert!(!list.text.contains(key.secret.rsplit('_').next().unwrap()), "{}", list.text);
    }
}

/// Begins a request. When this returns, the node has accepted the client's key, and waits for the
/// body.
fn begin(client: &Client, path: &str, body: &str) -> TcpStream {
    let mut connection = TcpStream::connect(client.service.addr).unwrap();
    let secret = &client.secret;
    let length = body.len();
    let head = format!(
        "POST {path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {secret}\r\n\
         content-type: application/json\r\ncontent-length: {length}\r\n\
         expect: 100-continue\r\nconnection: close\r\n\r\n"
    );
    connection.write_all(head.as_bytes()).unwrap();
    let expected = b"HTTP/1.1 100 Continue\r\n\r\n";
    let mut response = [0; 25];
    connection.read_exact(&mut response).unwrap();
    assert_eq!(&response, expected);
    connection
}

#[test]
fn a_request_that_began_before_its_key_was_revoked_is_refused() {
    let operator = Client::operator();
    let admin = operator.tenant("late", &json!({"running_tasks_max": 0}));
    let task = id_of(&admin.post("/api/v1/tasks/merkle", &tree(&new_leaf())));
    let is_refused = |mut connection: TcpStream| {
        let mut response = String::new();
        connection.read_to_string(&mut response).unwrap();
        assert!(response.starts_with("HTTP/1.1 401"), "{response}");
    };

    let thief = operator.key("late", "admin");
    let body = r#"{"name": "mine", "role": "admin"}"#;
    let mut connection = begin(&thief, KEYS, body);
    assert_eq!(admin.delete(&thief.own_key()).status, 204);
    connection.write_all(body.as_bytes()).unwrap();
    is_refused(connection);
    assert!(!admin.get(KEYS).text.contains("mine"));

    let thief = operator.key("late", "read");
    let body = json!({"task_ids": [task]}).to_string();
    let mut connection = begin(&thief, "/api/v1/tasks/results?wait=60s", &body);
    connection.write_all(body.as_bytes()).unwrap();
    assert_eq!(admin.delete(&thief.own_key()).status, 204);
    assert_eq!(admin.cancel(&task).status, 200);
    is_refused(connection);
}

#[test]
fn administrators_manage_the_keys_of_their_own_tenant_alone() {
    let operator = Client::operator();
    let [victim, stranger] = ["keys-a", "keys-b"].map(|name| operator.tenant(name, &json!({})));
    for (method, path) in [("DELETE", ""), ("POST", "/rotate")] {
        let unknown = format!("{KEYS}/00000000000000ff");
        let [foreign, unknown] = [victim.own_key(), unknown].map(|key| {
            let response = stranger.send(method, &format!("{key}{path}"), &[JSON], b"{}");
            assert_eq!(response.status, 404, "{method} {path}: {}", response.text);
            refusal(&response, key.rsplit('/').next().unwrap())
        });
        assert_eq!(foreign, unknown);
    }
    for tenant in ["keys-a", "default", "no-tenant"] {
        let wanted = json!({"name": "x", "role": "read", "tenant": tenant});
        assert_eq!(stranger.post(KEYS, &wanted).problem_code(), "unknown_tenant");
        let list = stranger.get(&format!("{KEYS}?tenant={tenant}"));
        assert_eq!(list.problem_code(), "unknown_tenant");
    }
    assert!(!stranger.get(KEYS).text.contains("keys-a"));
    assert!(victim.is_accepted());
}

#[test]
fn an_operator_creates_the_first_key_on_the_nodes_host() {
    let operator = Client::operator();
    let ran = |args: &[&str]| {
        let output = operator.run(args);
        said_with(0, &output);
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    let first = operator.with(&ran(&["keys", "create", "first", "--role", "admin"]));
    assert_eq!(first.get("/api/v1/tenants").status, 200, "it is an operator's");
    let tenant = ran(&["tenant", "add", "command-line", "--open-tasks-max", "7"]);
    assert_eq!(tenant, "command-line  0 of 7 open tasks  0 running  0 bytes");
    ran(&["tenant", "set-quota", "command-line", "--submissions-per-minute-max", "5"]);
    assert!(ran(&["tenant", "list"]).contains("command-line  0 of 7 open tasks"));
    ran(&["tenant", "set-quota", "command-line", "--open-tasks-max", "none"]);
    let tenants = ran(&["tenant", "list"]);
    let expected = "command-line  0 open tasks  0 running  0 bytes  5 a minute  number ";
    assert!(tenants.lines().any(|line| line.starts_with(expected)), "{tenants}");

    let key = operator.with(&ran(&["keys", "create", "app", "--tenant", "command-line"]));
    let id = key.own_key().rsplit('/').next().unwrap().to_owned();
    let new = operator.with(&ran(&["keys", "rotate", &id, "--overlap", "1h"]));
    assert!(key.is_accepted() && new.is_accepted());
    ran(&["keys", "revoke", &id]);
    assert!(!key.is_accepted() && new.is_accepted());
    let list = ran(&["keys", "list", "--tenant", "command-line"]);
    let line = list.lines().find(|line| line.starts_with(&id)).unwrap();
    assert!(line.contains("app") && line.contains("revoked"), "{list}");

    // The commands for tasks use a key from the environment.
    let mut list = zkpnet();
    list.args(["task", "list", "--server", &format!("http://{}", operator.service.addr)]);
    let refused = list.bounded_output().unwrap();
    assert!(said_with(1, &refused).contains("API key"), "{refused:?}");
    said_with(0, &list.env("ZKPNET_API_KEY", &new.secret).bounded_output().unwrap());
}

//! One tenant overloads what tenants share on a coordinator, and another one is served.

use super::*;
use std::io::Write as _;
use std::net::TcpStream;
use zkpnet_test_support::Response;

const PROVE: &str = "/api/v1/circuits/age/prove";
const ROOT: &str = "/api/v1/merkle/root";

#[derive(Clone)]
struct Tenant {
    client: Client,
    bearer: String,
}

impl Tenant {
    fn send(&self, method: &str, path: &str, body: &[u8]) -> Option<Response> {
        let headers = [("authorization", &*self.bearer), ("content-type", "application/json")];
        self.client.send(method, path, &headers, body).ok()
    }

    fn create(&self, path: &str, body: &Value) -> Value {
        let response = self.send("POST", path, body.to_string().as_bytes()).unwrap();
        assert_eq!(response.status, 201, "{}", response.text);
        response.body
    }

    fn upload(&self, file: &Path) -> String {
        let content = std::fs::read(file).unwrap();
        let digest = hex::encode(Sha256::digest(&content));
        let response = self.send("PUT", &format!("/api/v1/uploads/{digest}"), &content).unwrap();
        assert_eq!(response.status, 201, "{}", response.text);
        digest
    }

    fn add_age_check(&self, generator: &Path) {
        let [r1cs, sym, zkey] = ["circuit.r1cs", "circuit.sym", "circuit.zkey"]
            .map(|file| self.upload(&age_check("bn128", file)));
        let wasm = self.upload(generator);
        // With `auto`, a slow circuit moves to the workers, and its queue may never fill.
        let files = json!({
            "name": "age", "r1cs": r1cs, "sym": sym, "zkey": zkey, "wasm": wasm,
            "check_inputs": "coordinator",
        });
        self.create("/api/v1/circuits", &files);
    }

    fn has_key(&self, circuit: &str) -> bool {
        let response = self.send("GET", &format!("/api/v1/circuits/{circuit}"), b"").unwrap();
        response.body["has_key"].as_bool().unwrap()
    }
}

/// A coordinator without workers, and its busy and its quiet tenant.
fn two_tenants(lab: &Lab) -> (Process, [Tenant; 2]) {
    let hosts = lab.hosts(1, "coordinator");
    let coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    lab.ready(&hosts[0]);
    let with = |key: &str| Tenant { client: hosts[0].client(), bearer: format!("Bearer {key}") };
    let operator = with(std::fs::read_to_string(lab.path("token")).unwrap().trim());
    let tenants = ["busy", "quiet"].map(|name| {
        operator.create("/api/v1/tenants", &json!({"name": name}));
        let key = json!({"name": name, "role": "admin", "tenant": name});
        with(operator.create("/api/v1/keys", &key)["key"].as_str().unwrap())
    });
    (coordinator, tenants)
}

#[test]
#[ignore = "is slow"]
fn a_generator_that_never_returns_fills_only_the_queue_of_its_own_tenant() {
    let lab = Lab::new();
    let (_coordinator, [busy, quiet]) = two_tenants(&lab);
    busy.add_age_check(&fixtures().join("bad/endless_loop.wasm"));
    quiet.add_age_check(&age_check("bn128", "own.wasm"));
    let inputs = std::fs::read_to_string(age_check("bn128", "input.json")).unwrap();
    let padded = inputs.replacen(',', &(" ".repeat(100_000) + ","), 1);
    let [small, large] = [inputs, padded].map(|inputs| format!("{{\"inputs\":{inputs}}}"));
    let (sender, responses) = std::sync::mpsc::channel();
    for _ in 0..80 {
        let busy = busy.clone();
        let body = small.clone();
        let sender = sender.clone();
        // These threads end with the coordinator.
        std::thread::spawn(move || drop(sender.send(busy.send("POST", PROVE, body.as_bytes()))));
    }
    drop(sender);
    let refused = responses.iter().flatten().find(|response| response.status == 503).unwrap();
    for body in [small, large] {
        let response = quiet.send("POST", PROVE, body.as_bytes()).unwrap();
        assert_eq!(response.status, 202, "{}", response.text);
    }
    // With `unavailable`, gateways would look for another leader and repeat the request.
    assert_eq!(refused.problem_code(), "overloaded");
}

#[test]
#[ignore = "is slow"]
fn the_bodies_of_one_tenant_leave_memory_for_those_of_another() {
    let lab = Lab::new();
    let (_coordinator, [busy, quiet]) = two_tenants(&lab);
    let body = vec![b'x'; 10 << 20];
    let mut unfinished = Vec::new();
    poll_until("the busy tenant to have its share", || {
        let mut stream = TcpStream::connect(busy.client.address()).unwrap();
        let head = format!(
            "POST {ROOT} HTTP/1.1\r\nhost: localhost\r\nauthorization: {}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\n\r\n",
            busy.bearer,
            body.len()
        );
        // The coordinator may refuse it before its end.
        let _ = stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(&body[1..]));
        unfinished.push(stream);
        busy.send("POST", ROOT, &body).is_none_or(|response| response.status == 503).then_some(())
    });
    assert!(unfinished.len() > 4, "a lone tenant can send several large bodies at once");
    assert_eq!(quiet.send("POST", ROOT, &body).unwrap().problem_code(), "invalid_json");
}

#[test]
#[ignore = "is slow"]
fn a_key_is_made_for_a_tenant_before_all_keys_that_another_one_has_asked_for() {
    let lab = Lab::new();
    let (_coordinator, [busy, quiet]) = two_tenants(&lab);
    let [slow, _] = circuit_with_slow_key(&lab);
    let slow = busy.upload(&slow);
    let small = quiet.upload(&age_check("bn128", "circuit.r1cs"));
    for name in ["a", "b", "c", "d"] {
        busy.create("/api/v1/circuits", &json!({"name": name, "r1cs": slow, "dev_key": true}));
    }
    quiet.create("/api/v1/circuits", &json!({"name": "age", "r1cs": small, "dev_key": true}));
    poll_until("the quiet tenant's key", || quiet.has_key("age").then_some(()));
    assert!(!busy.has_key("d"));
}

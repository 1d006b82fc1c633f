//! Tenants in a cluster: their deletion, and their changes at a follower and through a gateway.

use super::{add, age_check, cluster, command};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::lab::{Host, JoinMode, Lab};
use zkpnet_test_support::{Client, Response, poll_until, said_with, succeeded};

/// A sender of requests to one node.
#[derive(Clone)]
pub(super) struct User {
    pub(super) client: Client,
    secret: String,
}

impl User {
    pub(super) fn operator(lab: &Lab, client: &Client) -> Self {
        let token = std::fs::read_to_string(lab.path("token")).unwrap();
        Self { client: client.clone(), secret: token.trim().to_owned() }
    }

    fn at(&self, client: &Client) -> Self {
        Self { client: client.clone(), secret: self.secret.clone() }
    }

    pub(super) fn send_once(&self, method: &str, path: &str, body: &Value) -> Response {
        let bearer = format!("Bearer {}", self.secret);
        let mut headers = vec![("authorization", &*bearer), ("content-type", "application/json")];
        headers.extend(path.ends_with("/prove").then_some(("idempotency-key", "order-1")));
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.client.send(method, &format!("/api/v1/{path}"), &headers, body.as_bytes()).unwrap()
    }

    /// Repeats the request while there is no leader.
    pub(super) fn send(&self, method: &str, path: &str, body: &Value) -> Response {
        poll_until("a leader", || {
            Some(self.send_once(method, path, body)).filter(|response| response.status != 503)
        })
    }

    pub(super) fn get(&self, path: &str) -> Response {
        self.send("GET", path, &Value::Null)
    }

    /// Returns the new tenant's number.
    pub(super) fn add_tenant(&self, name: &str) -> u64 {
        // A new cluster knows tenants after a moment.
        poll_until("the tenant", || {
            self.send("POST", "tenants", &json!({"name": name}));
            let list = self.get("tenants").body;
            let mut tenants = list["tenants"].as_array()?.iter();
            tenants
                .find(|tenant| tenant["tenant"] == name)
                .map(|tenant| tenant["number"].as_u64().unwrap_or(0))
        })
    }

    pub(super) fn admin_of(&self, tenant: &str) -> Self {
        let wanted = json!({"name": "backend", "role": "admin", "tenant": tenant});
        let key = self.send("POST", "keys", &wanted);
        assert_eq!(key.status, 201, "{}", key.text);
        Self { client: self.client.clone(), secret: key.body["key"].as_str().unwrap().to_owned() }
    }

    fn run(&self, code: i32, args: &[&str]) -> String {
        let mut command = command(&self.client, args);
        said_with(code, &command.env("ZKPNET_API_KEY", &self.secret).bounded_output().unwrap())
    }

    pub(super) fn add_circuit(&self, has_key: bool) {
        let zkey = has_key.then(|| age_check("bn128", "circuit.zkey"));
        let mut add = add(&self.client, "age", "bn128", zkey.as_deref());
        succeeded(add.args((!has_key).then_some("--dev-key")).env("ZKPNET_API_KEY", &self.secret));
    }

    /// Submits a task, always with the same idempotency key. There is no worker, so it stays open.
    pub(super) fn submit(&self) -> String {
        let inputs = std::fs::read(age_check("bn128", "input.json")).unwrap();
        let inputs: Value = serde_json::from_slice(&inputs).unwrap();
        let task = self.send("POST", "circuits/age/prove", &json!({"inputs": inputs}));
        assert_eq!(task.status, 202, "{}", task.text);
        task.body["task_id"].as_str().unwrap().to_owned()
    }
}

fn follower(hosts: &[Host]) -> Client {
    poll_until("a follower", || {
        let is_follower = |client: &Client| {
            client.get("/health").is_ok_and(|health| health.body["raft"]["is_leader"] == false)
        };
        hosts.iter().map(Host::client).find(is_follower)
    })
}

#[test]
#[ignore = "is slow"]
fn a_deleted_tenant_leaves_nothing_and_its_number_is_never_used_again() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (coordinators, _gateway, gateway) = cluster(&lab, &hosts);
    let operator = User::operator(&lab, &gateway);
    assert_eq!(operator.add_tenant("shop"), 1);
    let old = operator.admin_of("shop");
    old.add_circuit(true);
    let task = old.submit();
    let zkey = std::fs::read(age_check("bn128", "circuit.zkey")).unwrap();
    let zkey = hex::encode(Sha256::digest(zkey));
    // A new cluster deletes no file of a circuit on its first day, so this asks what is needed.
    let all_need = |files: u32| {
        let sample = format!("zkpnet_files{{state=\"needed\"}} {files}");
        let is_present = |text: String| text.lines().any(|line| line == sample);
        hosts
            .iter()
            .all(|node| is_present(node.client().get("/metrics").unwrap().text))
            .then_some(())
    };
    poll_until("the circuit's four files", || all_need(4));

    assert_eq!(old.send("DELETE", "tenants/shop", &Value::Null).status, 403);
    let refusal = operator.run(1, &["tenant", "delete", "shop"]);
    assert!(refusal.contains("open tasks (1)") && refusal.contains("--cancel-tasks"), "{refusal}");
    assert_eq!(old.get(&format!("tasks/{task}")).body["status"], "pending");
    for (path, status) in [("default", 409), ("shops", 404), ("shop?cancel_tasks=1", 400)] {
        let response = operator.send("DELETE", &format!("tenants/{path}"), &Value::Null);
        assert_eq!(response.status, status, "{path}: {}", response.text);
    }
    // The second command is a retry.
    for client in [&gateway, &follower(&hosts)] {
        let said = operator.at(client).run(0, &["tenant", "delete", "shop", "--cancel-tasks"]);
        assert!(said.contains("shop deleted; its number 1 is not used again"), "{said}");
    }
    for client in hosts.iter().map(Host::client).chain([gateway.clone()]) {
        poll_until("the key to end", || (old.at(&client).get("tasks").status == 401).then_some(()));
    }
    poll_until("the files to be released", || all_need(0));
    let deleted = operator.run(0, &["tenant", "list", "--deleted"]);
    assert!(deleted.contains("shop") && deleted.contains("true"), "{deleted}");

    assert_eq!(operator.add_tenant("shop"), 2);
    assert!(operator.run(0, &["tenant", "list"]).contains("0 bytes  number 2"));
    let new = operator.admin_of("shop");
    for path in [format!("tasks/{task}"), "circuits/age".to_owned()] {
        assert_eq!(new.get(&path).status, 404, "{path}");
    }
    assert_eq!(new.get("tasks").body["tasks"], json!([]));
    assert_eq!(new.get("keys").body["keys"].as_array().unwrap().len(), 1);
    assert_eq!(new.get(&format!("uploads/{zkey}")).body["received"], 0);
    new.add_circuit(true);
    assert_ne!(new.submit(), task, "the idempotency key is free");
    operator.run(0, &["tenant", "delete", "shop", "--cancel-tasks"]);

    let backup = lab.path("backup");
    poll_until("a backup", || lab.backup(&hosts[0], &backup).status.success().then_some(()));
    drop(coordinators);
    let host = lab.host("coordinator-9", "restored");
    said_with(0, &lab.restore(&backup, &host));
    for number in [3, 4] {
        let _coordinator = lab.coordinator(&host, &JoinMode::Has);
        lab.ready(&host);
        let operator = operator.at(&host.client());
        assert_eq!(operator.add_tenant("shop"), number);
        operator.run(0, &["tenant", "delete", "shop"]);
    }
}

#[test]
#[ignore = "is slow"]
fn a_tenant_changes_its_circuits_at_a_follower_and_through_the_gateway() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (_coordinators, _gateway, gateway) = cluster(&lab, &hosts);
    let operator = User::operator(&lab, &gateway);
    operator.add_tenant("shop");
    let admin = operator.admin_of("shop");
    let zkey = age_check("bn128", "circuit.zkey");
    for client in [&gateway, &follower(&hosts)] {
        let admin = admin.at(client);
        admin.add_circuit(false);
        admin.run(0, &["circuit", "replace-key", "age", "--zkey", zkey.to_str().unwrap()]);
        assert_eq!(admin.get("circuits/age").body["key_origin"], "imported");
        admin.run(0, &["circuit", "remove", "age"]);
    }
    let key = json!({"key": "0".repeat(64)});
    let foreign = admin.send("POST", "circuits/membership/replace-key", &key);
    assert_eq!(foreign.status, 403, "{}", foreign.text);
    let merkle = operator.send("POST", "circuits/merkle-poseidon-4/replace-key", &key);
    assert_eq!(merkle.status, 400, "{}", merkle.text);
}

#[test]
#[ignore = "is slow"]
fn a_follower_refuses_a_task_before_it_checks_the_inputs() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (_coordinators, _gateway, gateway) = cluster(&lab, &hosts);
    let operator = User::operator(&lab, &gateway);
    operator.add_circuit(true);
    let wrong = json!({"inputs": {"no_such_input": 1}});
    assert_eq!(operator.send("POST", "circuits/age/prove", &wrong).status, 422);
    // The leader can change between finding a follower and asking it.
    poll_until("a follower's refusal", || {
        let response =
            operator.at(&follower(&hosts)).send_once("POST", "circuits/age/prove", &wrong);
        (response.status == 503 && response.text.contains("no_leader")).then_some(())
    });
}

#[test]
#[ignore = "is slow"]
fn a_follower_knows_a_tenant_its_quota_and_its_keys_once_they_are_acknowledged() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (_coordinators, _gateway, gateway) = cluster(&lab, &hosts);
    let operator = User::operator(&lab, &gateway);
    operator.add_tenant("shop");
    let follower = follower(&hosts);
    let admin = operator.admin_of("shop").at(&follower);
    let near = operator.at(&follower);
    // A follower that answers from its own copy is behind in some of the rounds.
    for round in 0..60 {
        let quota = json!({"open_tasks_max": round});
        operator.send("PUT", "tenants/shop", &quota);
        assert_eq!(admin.get("usage").body["quota"], quota);

        let name = format!("tenant-{round}");
        operator.send("POST", "tenants", &json!({"name": name}));
        let wanted = json!({"name": "backend", "role": "read", "tenant": name});
        assert_ne!(near.send_once("POST", "keys", &wanted).status, 404);

        let key = operator.send("POST", "keys", &wanted).body;
        let path = format!("keys/{}", key["id"].as_str().unwrap());
        assert_ne!(near.send_once("DELETE", &path, &Value::Null).status, 404);
    }
    assert_eq!(admin.get("usage").body.get("number"), None, "only operators see numbers");
}

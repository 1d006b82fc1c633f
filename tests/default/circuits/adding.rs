//! Additions that outlast their requests, and the circuits that a coordinator keeps loaded.

use super::as_shipped::{add_files, read_json};
use super::*;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::Response;

/// A module whose start function never ends. The service refuses it after ten seconds.
const ENDLESS: &[u8] =
    b"\0asm\x01\0\0\0\x01\x04\x01\x60\0\0\x03\x02\x01\0\x08\x01\0\x0a\x09\x01\x07\0\x03\x40\x0c\0\x0b\x0b";
const CHECK_BEGINS: &str = "checks the files of a circuit";
const NOT_ADDED: &str = "a circuit or its key was not added";

pub(crate) fn upload(client: &Client, content: &[u8]) -> String {
    let digest = hex::encode(Sha256::digest(content));
    let response = client.send("PUT", &format!("/api/v1/uploads/{digest}"), &[], content).unwrap();
    assert_eq!(response.status, 201, "{}", response.body);
    digest
}

fn upload_fixture(client: &Client, curve: &str, file: &str) -> String {
    upload(client, &std::fs::read(age_check(curve, file)).unwrap())
}

/// Sends a request that does not wait, and waits until the log says that its work has ended.
fn leave_and_return(node: &DevNode, path: &str, body: &Value, end: &str) -> Response {
    let ends = node.said().matches(end).count();
    let first = node.client.post(&format!("{path}?wait=0ms"), &[], body).unwrap();
    assert_eq!((first.status, &first.body["code"]), (503, &json!("still_checking")));
    poll_until("the work to end", || (node.said().matches(end).count() > ends).then_some(()));
    node.client.post(&format!("{path}?wait=10s"), &[], body).unwrap()
}

#[test]
#[ignore = "is slow"]
fn repeated_requests_show_the_progress_of_one_check_and_get_its_refusal() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_HTTP__REQUEST_TIMEOUT", "2s")]);
    let client = &node.client;
    let zkey = upload_fixture(client, "bn128", "circuit.zkey");
    let body = json!({"name": "slow", "wasm": upload(client, ENDLESS), "zkey": zkey});
    let response = client.post("/api/v1/circuits", &[], &body).unwrap();
    assert_eq!((response.status, response.header("retry-after")), (503, Some("1")));
    assert_eq!(response.body["code"], "still_checking");
    assert_eq!(response.body["progress"], json!({"phase": "files", "percent": 0}));

    let wasm = folder.path().join("endless.wasm");
    std::fs::write(&wasm, ENDLESS).unwrap();
    let output =
        add_files(client, "slow", &[wasm, age_check("bn128", "circuit.zkey")]).bounded_output();
    let said = said_with(1, &output.unwrap());
    let reason = "it ran for more than 10s";
    assert!(said.contains("note: the service checks the files") && said.contains(reason), "{said}");
    let again = client.post("/api/v1/circuits", &[], &body).unwrap();
    assert_eq!((again.status, &again.body["field"]), (400, &json!("wasm")));
    let log = poll_until("the log", || Some(node.said()).filter(|log| log.contains(NOT_ADDED)));
    assert!(log.contains(reason) && log.matches(CHECK_BEGINS).count() == 1, "{log}");
}

#[test]
#[ignore = "is slow"]
fn every_kind_of_result_waits_for_a_client_that_comes_back() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let files = |curve| {
        let [r1cs, zkey] =
            ["circuit.r1cs", "circuit.zkey"].map(|file| upload_fixture(client, curve, file));
        json!({"name": "age", "r1cs": r1cs, "zkey": zkey})
    };
    let first = files("bn128");
    let other = files("bls12381");
    let add = "/api/v1/circuits";
    let added = "added a circuit or its key";
    assert_eq!(leave_and_return(&node, add, &first, added).status, 201);
    assert_eq!(leave_and_return(&node, add, &other, NOT_ADDED).status, 409);
    // Neither result outlives its cause.
    let remove = || succeeded(&mut command(client, &["circuit", "remove", "age"]));
    remove();
    assert_eq!(client.post(add, &[], &other).unwrap().body["curve"], "bls12-381");
    remove();
    assert_eq!(client.post(add, &[], &first).unwrap().body["curve"], "bn254");

    // The key that the service makes is replaced.
    succeeded(&mut add_files(client, "made", &[age_check("bls12381", "circuit.r1cs")]));
    let present = client.get("/api/v1/circuits/made").unwrap().body["verifying_key"].take();
    let key = |files: &Value| json!({"circuit": "made", "replaces": present, "key": files["zkey"]});
    let replace = "/api/v1/cluster/replace-key";
    let replaced = leave_and_return(&node, replace, &key(&other), added);
    assert_eq!(replaced.status, 200, "{}", replaced.body);
    assert_ne!(replaced.body["verifying_key"], present);
    let refused = poll_until("the refusal", || {
        let response = client.post(&format!("{replace}?wait=0ms"), &[], &key(&first)).unwrap();
        (response.status != 503).then_some(response)
    });
    assert_eq!((refused.status, &refused.body["field"]), (400, &json!("zkey")));
    poll_until("the log", || (node.said().matches(NOT_ADDED).count() == 2).then_some(()));
    assert_eq!(node.said().matches(CHECK_BEGINS).count(), 7, "{}", node.said());
}

#[test]
#[ignore = "is slow"]
fn a_gateway_passes_the_progress_on_and_an_addition_ends_with_the_leadership() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (coordinators, _gateway, client) = cluster(&lab, &hosts);
    let wasm = lab.path("endless.wasm");
    std::fs::write(&wasm, ENDLESS).unwrap();
    let mut add = add_files(&client, "slow", &[wasm, age_check("bn128", "circuit.zkey")]);
    let log = lab.path("add.log");
    let mut adding = Process::start(add.arg("--token-file").arg(lab.path("token")), &log);
    let said = |number: usize| coordinators[number].as_ref().unwrap().said();
    let leader = poll_until("a check", || (0..3).find(|index| said(*index).contains(CHECK_BEGINS)));
    poll_until("the progress", || adding.said().contains("service checks the files").then_some(()));
    said_with(0, &lab.operate(&hosts[leader], &["transfer-leader"]));
    let end = poll_until("the addition to end", || {
        said(leader).lines().find(|line| line.contains(NOT_ADDED)).map(str::to_owned)
    });
    assert!(end.contains("does not lead"), "{end}");
    // The next leader makes the check.
    assert_eq!(adding.wait(LIMIT).code(), Some(1));
    assert!(adding.said().contains("it ran for more than 10s"), "{}", adding.said());
}

#[test]
#[ignore = "is slow"]
fn twenty_small_circuits_stay_loaded_and_each_is_loaded_once() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let [wasm, zkey] =
        ["own.wasm", "circuit.zkey"].map(|name| upload_fixture(client, "bn128", name));
    // These inputs fail in the generator, so they need the loaded circuit and leave no task.
    let inputs = json!({"inputs": read_json(&age_check("bn128", "bad_input.json"))});
    let submit = |number: usize| {
        let response = client.post(&format!("/api/v1/circuits/c{number}/prove"), &[], &inputs);
        assert_eq!(response.unwrap().status, 422);
    };
    for number in 0..20 {
        let body = json!({"name": format!("c{number}"), "wasm": wasm, "zkey": zkey});
        assert_eq!(client.post("/api/v1/circuits", &[], &body).unwrap().status, 201);
        std::thread::scope(|scope| (0..3).for_each(|_| drop(scope.spawn(|| submit(number)))));
    }
    (0..20).for_each(submit);
    // The log is written a moment later, in order.
    client.get("/the-end").unwrap();
    let log = poll_until("the log", || Some(node.said()).filter(|log| log.contains("/the-end")));
    assert_eq!(log.matches("loads a circuit to check its inputs").count(), 20);
}

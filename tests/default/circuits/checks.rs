//! Who checks a circuit's inputs, and what becomes of witnesses that take the leader too long.

use super::as_shipped::{add_files, read_json};
use super::large_generators::{number, take_number};
use super::*;
use num_bigint::BigUint;
use zkpnet_test_support::Response;

/// Adds `age_check` as `age`, with this generator.
pub(super) fn add_with(client: &Client, wasm: PathBuf) {
    let files =
        ["circuit.zkey", "circuit.r1cs", "circuit.sym"].map(|name| age_check("bn128", name));
    succeeded(&mut add_files(client, "age", &[&files[..], &[wasm]].concat()));
}

fn choose(client: &Client, choice: &str) -> Value {
    let arguments = ["circuit", "add", "--name", "age", "--check-inputs", choice];
    let said = succeeded(&mut command(client, &arguments));
    assert!(said.contains(&format!("check-inputs {choice}: the outputs are checked")), "{said}");
    circuit(client)
}

fn circuit(client: &Client) -> Value {
    client.get("/api/v1/circuits/age").unwrap().body
}

pub(super) fn inputs(file: &str) -> Value {
    read_json(&age_check("bn128", file))
}

fn submit(client: &Client, query: &str, inputs: &Value) -> Response {
    let path = format!("/api/v1/circuits/age/prove{query}");
    client.post(&path, &[], &json!({"inputs": inputs})).unwrap()
}

/// Submits a task, and returns it at once. On a busy machine, the leader may run out of time.
pub(super) fn accepted(client: &Client, inputs: &Value) -> Value {
    let response = || Some(submit(client, "", inputs)).filter(|response| response.status != 503);
    let response = poll_until("a final response", response);
    assert_eq!(response.status, 202, "{}", response.text);
    client.get(response.header("location").unwrap()).unwrap().body
}

/// Our generator, which first counts down from 2^8 times the highest word of each input.
pub(super) fn slowed() -> Vec<u8> {
    let own = std::fs::read(age_check("bn128", "own.wasm")).unwrap();
    let mut rest = &own[8..];
    let mut sections = Vec::new();
    while let Some((&id, after)) = rest.split_first() {
        rest = after;
        let size = take_number(&mut rest);
        let mut content = rest.split_off(..size).unwrap();
        sections.extend((id != 0).then(|| (id, take_number(&mut content), content.to_vec())));
    }
    let section = |id| sections.iter().find(|section| section.0 == id).cloned().unwrap();
    let exports = section(7).2;
    // An export is its name, its kind and its index, which takes one byte here.
    let index = |name: &[u8]| zkpnet_test_support::positions_of(name, &exports)[0] + name.len() + 1;
    let set_at = index(b"setInputSignal");
    let read_at = index(b"readSharedRWMemory");
    let body = [
        // Two more locals. n = readSharedRWMemory(7) << 8
        &[1, 2, 0x7e, 0x41, 7, 0x10, exports[read_at], 0xad, 0x42, 8, 0x86, 0x21, 3][..],
        // while n != 0: x = x * x ^ 3, n -= 1
        &[0x02, 0x40, 0x03, 0x40, 0x20, 3, 0x50, 0x0d, 1],
        &[0x20, 4, 0x20, 4, 0x7e, 0x42, 3, 0x85, 0x21, 4],
        &[0x20, 3, 0x42, 1, 0x7d, 0x21, 3, 0x0c, 0, 0x0b, 0x0b],
        // x is never 1, but the compiler must compute it.
        &[0x20, 4, 0x42, 1, 0x51, 0x04, 0x40, 0x00, 0x0b],
        &[0x20, 0, 0x20, 1, 0x20, 2, 0x10, exports[set_at], 0x0b],
    ]
    .concat();
    let new_type = section(1).1;
    let new_function = section(2).1 + section(3).1;
    let mut module = own[..8].to_vec();
    for (id, count, mut content) in sections {
        let entry = match id {
            1 => vec![0x60, 3, 0x7f, 0x7f, 0x7f, 0],
            3 => number(new_type).to_vec(),
            10 => [&number(body.len())[..], &body].concat(),
            _ => Vec::new(),
        };
        if id == 7 {
            content[set_at] = new_function as u8;
        }
        let count = number(count + usize::from(!entry.is_empty()));
        let content = [&count[..], &content, &entry].concat();
        module.extend([&[id][..], &number(content.len()), &content].concat());
    }
    module
}

#[test]
fn the_owner_chooses_who_checks_inputs_and_each_task_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_TASKS__CHECK_INPUTS", "worker")]);
    let client = &node.client;
    add_with(client, age_check("bn128", "own.wasm"));
    let first = circuit(client);
    assert_eq!(first["check_inputs"], "worker");
    assert_eq!(first["outputs_checked"], false);
    let trusted = accepted(client, &inputs("input.json"));
    assert_eq!(trusted["outputs_checked"], false);
    assert_eq!(trusted["circuit_version"].as_str(), Some(first["version"].as_str().unwrap()));
    assert_eq!(submit(client, "", &json!({"salt": 1})).problem_code(), "invalid_inputs");
    let failed = submit(client, "?wait=60s", &inputs("bad_input.json")).body;
    assert!(failed["status"] == "failed" && failed["attempts"] == 1, "{failed}");
    assert!(failed["error"].as_str().unwrap().contains("an assertion failed"), "{failed}");
    let trusted = proved(client, trusted["task_id"].as_str().unwrap());

    for choice in ["coordinator", "auto"] {
        let now = choose(client, choice);
        assert!(now["check_inputs"] == choice && now["outputs_checked"] == true, "{now}");
        assert_eq!(now["version"], first["version"]);
        let refused = submit(client, "", &inputs("bad_input.json"));
        assert_eq!(refused.problem_code(), "invalid_inputs");
        let checked = accepted(client, &inputs("input.json"));
        assert_eq!(checked["outputs_checked"], true);
        let checked = proved(client, checked["task_id"].as_str().unwrap());
        assert_eq!(checked["public_inputs"], trusted["public_inputs"]);
    }
    node.kill();
    let node = DevNode::start(folder.path(), &[("ZKPNET_TASKS__CHECK_INPUTS", "worker")]);
    let trusted = proved(&node.client, trusted["task_id"].as_str().unwrap());
    assert_eq!(trusted["outputs_checked"], false);
    assert_eq!(circuit(&node.client)["check_inputs"], "auto");
}

#[test]
#[ignore = "is slow"]
fn valid_inputs_with_a_slow_witness_are_proved_and_do_not_move_the_circuit() {
    let folder = tempfile::tempdir().unwrap();
    let data = tempfile::tempdir().unwrap();
    // The only attempt takes longer than its limit, and keeps the task because it advances.
    let limits = [
        ("ZKPNET_TASKS__MAX_ATTEMPTS", "1"),
        ("ZKPNET_TASKS__LEASE_DURATION", "5s"),
        ("ZKPNET_TASKS__ATTEMPT_TIME_MAX", if cfg!(target_os = "linux") { "3s" } else { "10m" }),
    ];
    let node = DevNode::start(data.path(), &limits);
    let client = &node.client;
    let wasm = folder.path().join("slow.wasm");
    std::fs::write(&wasm, slowed()).unwrap();
    add_with(client, wasm);
    let mut slow = inputs("input.json");
    // 2^33 rounds of four cycles take more than the leader's five seconds, even at 6 GHz.
    slow["salt"] = json!((BigUint::from(1_u8) << 249_u32).to_string());
    let task = accepted(client, &slow);
    assert_eq!(proved(client, task["task_id"].as_str().unwrap())["outputs_checked"], false);
    assert_eq!(accepted(client, &inputs("input.json"))["outputs_checked"], true);
}

#[test]
#[ignore = "is slow"]
fn a_circuit_whose_witnesses_are_all_slow_moves_to_the_workers_until_its_owner_objects() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let coordinator = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    lab.ready(&hosts[0]);
    let client = &hosts[0].client();
    let token = lab.path("token");
    let files =
        ["circuit.zkey", "circuit.r1cs", "circuit.sym"].map(|name| age_check("bn128", name));
    let files = [&files[..], &[fixtures().join("bad/endless_loop.wasm")]].concat();
    succeeded(add_files(client, "age", &files).arg("--token-file").arg(&token));
    // A busy machine may not give the leader five seconds of CPU time within one request.
    poll_until("the move", || {
        let status = submit(client, "", &inputs("input.json")).status;
        assert!([202, 503].contains(&status), "{status}");
        (circuit(client)["outputs_checked"] == false).then_some(())
    });
    assert_eq!(accepted(client, &inputs("input.json"))["outputs_checked"], false);

    coordinator.kill();
    let settings = [("ZKPNET_HTTP__REQUEST_TIMEOUT", "5s".to_owned())];
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Has, &settings);
    lab.ready(&hosts[0]);
    let moved = circuit(client);
    assert!(moved["warnings"].to_string().contains("only workers compute them"), "{moved}");
    let arguments = ["circuit", "add", "--name", "age", "--check-inputs", "coordinator"];
    succeeded(command(client, &arguments).arg("--token-file").arg(&token));
    let refused = submit(client, "", &inputs("input.json"));
    assert!([409, 503].contains(&refused.status), "{}", refused.text);
    assert!(refused.text.contains("--check-inputs worker"), "{}", refused.text);
}

#[test]
#[ignore = "is slow"]
fn a_batch_whose_checks_take_too_long_is_accepted_or_refused_for_good_and_a_finding_says_why() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let settings = [("ZKPNET_HTTP__REQUEST_TIMEOUT", "5s".to_owned())];
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = &hosts[0].client();
    let token = lab.path("token");
    let wasm = lab.path("slow.wasm");
    std::fs::write(&wasm, slowed()).unwrap();
    let files = [age_check("bn128", "circuit.zkey"), wasm];
    succeeded(add_files(client, "age", &files).arg("--token-file").arg(&token));
    let mut slow = inputs("input.json");
    // 2^28 rounds take at least 0.18 seconds. So each core has work for more than four seconds.
    let cores = std::thread::available_parallelism().unwrap().get();
    slow["salt"] = json!((BigUint::from(cores.div_ceil(4)) << 244_u32).to_string());
    let batch = json!({"tasks": vec![json!({"circuit": "age", "inputs": slow}); 100]});
    let send = || {
        let response = || client.post("/api/v1/tasks/batch", &[], &batch).unwrap();
        poll_until("a final response", || {
            Some(response()).filter(|response| response.status != 503)
        })
    };

    let taken = send();
    assert_eq!(taken.status, 202, "{}", taken.text);
    let last = format!("/api/v1/tasks/{}", taken.body["task_ids"][99].as_str().unwrap());
    assert_eq!(client.get(&last).unwrap().body["outputs_checked"], false);
    let findings = client.get("/health").unwrap().body["findings"].take();
    let finding =
        findings.as_array().unwrap().iter().find(|finding| finding["code"] == "checks_slow");
    assert!(finding.unwrap().to_string().contains("--check-inputs worker"), "{findings}");

    let arguments = ["circuit", "add", "--name", "age", "--check-inputs", "coordinator"];
    succeeded(command(client, &arguments).arg("--token-file").arg(&token));
    let refused = send();
    assert_eq!(refused.status, 409, "{}", refused.text);
    assert!(refused.text.contains("--check-inputs worker"), "{}", refused.text);
}

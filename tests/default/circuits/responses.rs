//! What users get back for their circuits: proofs in the response to the submission, the paths of
//! iden3's prover-server, verdicts on snarkjs' files, and warnings.

use crate::circuits::{CURVES, add, age_check, cluster};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::io::Cursor;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use zkpnet_circom::{Curve, Matrix, R1cs, Term, Witness};
use zkpnet_export::snarkjs;
use zkpnet_groth16::circom::{Proof, Verifier};
use zkpnet_test_support::http::Response;
use zkpnet_test_support::lab::Lab;
use zkpnet_test_support::{Client, DevNode, succeeded};

const VERIFY: &str = "/api/v1/proofs/verify";
const GENERATE: &str = "/api/v1/proof/generate";

fn fixture(curve: &str, file: &str) -> Value {
    serde_json::from_slice(&std::fs::read(age_check(curve, file)).unwrap()).unwrap()
}

fn typed(file: &str) -> Vec<u8> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/typed");
    std::fs::read(folder.join(file)).unwrap()
}

fn body_of(status: u16, response: Result<Response, impl std::fmt::Debug>) -> Value {
    let response = response.unwrap();
    assert_eq!(response.status, status, "{}", response.text);
    response.body
}

/// A node that has `age_check` under the name of each curve.
fn node(folder: &Path, settings: &[(&str, &str)]) -> DevNode {
    let node = DevNode::start(folder, settings);
    for (curve, _) in CURVES {
        succeeded(&mut add(&node.client, curve, curve, Some(&age_check(curve, "circuit.zkey"))));
    }
    node
}

/// Sends no `Content-Type`, and expects a completed task.
fn proved(client: &Client, circuit: &str, body: &[u8]) -> Value {
    let path = format!("/api/v1/circuits/{circuit}/prove?wait=60s");
    let task = body_of(200, client.send("POST", &path, &[], body));
    assert_eq!(task["status"], "completed", "{task}");
    task
}

fn inputs(curve: &str) -> Vec<u8> {
    json!({"inputs": fixture(curve, "input.json")}).to_string().into_bytes()
}

/// Checks a proof with the key that snarkjs exported, and with the signals that snarkjs computed.
fn assert_holds(curve: &str, proof: &Value, signals: &Value) {
    assert_eq!(*signals, fixture(curve, "public.json"));
    assert_eq!((&proof["protocol"], &proof["curve"]), (&json!("groth16"), &json!(curve)));
    let bytes = |value: &Value| value.to_string().into_bytes();
    let key = snarkjs::read_verification_key(&bytes(&fixture(curve, "verification_key.json")));
    let key = Verifier::from_points(&key.unwrap()).unwrap();
    let proof = Proof::from_points(&snarkjs::read_proof(&bytes(proof)).unwrap()).unwrap();
    let signals = snarkjs::read_public(&bytes(signals), key.curve()).unwrap();
    assert_eq!(key.verify(&proof, &signals), Ok(true));
}

#[test]
#[ignore = "is slow"]
fn one_request_returns_the_proof_however_its_body_was_saved() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path(), &[]);
    let client = &node.client;
    for (curve, _) in CURVES {
        let task = proved(client, curve, &inputs(curve));
        assert_holds(curve, &task["snarkjs"]["proof"], &task["snarkjs"]["publicSignals"]);
        for field in ["success", "task_id", "message", "request_id"] {
            assert!(!task[field].is_null(), "{field}");
        }
        let id = task["task_id"].as_str().unwrap();
        let read = body_of(200, client.get(&format!("/api/v1/tasks/{id}")));
        let results = client.post("/api/v1/tasks/results", &[], &json!({"task_ids": [id]}));
        assert_eq!(read["snarkjs"], task["snarkjs"]);
        assert_eq!(body_of(200, results)["tasks"][0]["snarkjs"], task["snarkjs"]);
    }
    assert_eq!(body_of(200, client.get("/api/v1/tasks"))["tasks"][0].get("snarkjs"), None);

    let marked = String::from_utf8(typed("bom-body.json")).unwrap();
    let clean = marked.strip_prefix('\u{feff}').unwrap();
    let utf16 = |text: &str, order: fn(u16) -> [u8; 2]| -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    };
    let deep = format!("\"years\": {}18{}", "[".repeat(200_000), "]".repeat(200_000));
    let shown = |task: Value| ["public_inputs", "summary", "meta"].map(|name| task[name].clone());
    let expected = shown(proved(client, "bn128", clean.as_bytes()));
    for body in [
        marked.clone().into_bytes(),
        utf16(&marked, u16::to_le_bytes),
        utf16(&marked, u16::to_be_bytes),
        clean.replace("\"years\": 18", "\"years\": 1.80e1").into_bytes(),
        clean.replace("\"years\": 18", &deep).into_bytes(),
    ] {
        assert_eq!(shown(proved(client, "bn128", &body)), expected);
    }
    let input = fixture("bn128", "input.json");
    for (path, body, status) in [
        ("tasks/batch", json!({"tasks": [{"circuit": "bn128", "inputs": input}]}), 202),
        ("circuit/bn128/prove", json!({"proof_input": input}), 201),
        ("circuit/bn128/prove", json!({"proof_input": format!("\u{feff}{input}")}), 201),
        ("merkle/root", json!({"leaves": ["0x1"]}), 200),
    ] {
        let body = utf16(&format!("\u{feff}{body}"), u16::to_le_bytes);
        let kind = [("content-type", "application/json; charset=UTF-16")];
        body_of(status, client.send("POST", &format!("/api/v1/{path}"), &kind, &body));
    }
}

#[test]
#[ignore = "is slow"]
fn a_task_that_does_not_end_in_time_or_has_no_proof_keeps_its_id() {
    let folder = tempfile::tempdir().unwrap();
    // The worker has too little memory for any task.
    let settings =
        [("ZKPNET_PROVER__CIRCUIT_MEMORY_BYTES_MAX", "1MiB"), ("ZKPNET_HTTP__WAIT_MAX", "200ms")];
    let node = node(folder.path(), &settings);
    let client = &node.client;
    let key = [("idempotency-key", "one")];
    let submit = |query: &str| {
        client.send("POST", &format!("/api/v1/circuits/bn128/prove{query}"), &key, &inputs("bn128"))
    };
    let id = body_of(202, submit(""))["task_id"].clone();
    for query in ["?wait=1h", "?wait=0s"] {
        let response = body_of(202, submit(query));
        assert_eq!(
            (&response["task_id"], &response["status"]),
            (&id, &json!("pending")),
            "{query}"
        );
    }
    let order = json!({"circuit_name": "bn128", "inputs": fixture("bn128", "input.json")});
    let late = body_of(503, client.post(GENERATE, &key, &order));
    assert_eq!((&late["code"], &late["task_id"]), (&json!("outcome_unknown"), &id));

    let path = format!("/api/v1/tasks/{}", id.as_str().unwrap());
    body_of(200, client.post(&format!("{path}/cancel"), &[], &json!({})));
    let ended = submit("?wait=1h").unwrap();
    assert_eq!((ended.status, &ended.body["status"]), (200, &json!("cancelled")));
    assert_eq!((ended.header("location"), ended.body.get("snarkjs")), (Some(&*path), None));
    assert!(ended.header("x-commit-index").is_some());
    let without = body_of(409, client.post(GENERATE, &key, &order));
    assert_eq!((&without["code"], &without["task_id"]), (&json!("no_proof"), &id));
}

/// Proves and verifies as a client of iden3's prover-server does.
fn use_as_prover_server(client: &Client, circuit: &str, curve: &str) {
    assert_eq!(body_of(200, client.get("/api/v1/status")), json!({"status": "up and running"}));
    let order = |name: &str, file| json!({"circuit_name": name, "inputs": fixture(curve, file)});
    let mut zkp = body_of(200, client.post(GENERATE, &[], &order(circuit, "input.json")));
    assert_holds(curve, &zkp["proof"], &zkp["pub_signals"]);
    let verdict = |zkp: &Value| {
        let claim = json!({"circuit_name": circuit, "zkp": zkp});
        body_of(200, client.post("/api/v1/proof/verify", &[], &claim))
    };
    // The clients' type for a proof has no curve.
    zkp["proof"].as_object_mut().unwrap().remove("curve");
    assert_eq!(verdict(&zkp), json!({"valid": true}));
    for changed in ["/pub_signals/2", "/proof/pi_a/0"] {
        let mut zkp = zkp.clone();
        *zkp.pointer_mut(changed).unwrap() = json!("19");
        assert_eq!(verdict(&zkp), json!({"valid": false}), "{changed}");
    }
    let unknown = body_of(400, client.post(GENERATE, &[], &order("authV2", "input.json")));
    assert_eq!(unknown["field"], "circuit_name");
    body_of(422, client.post(GENERATE, &[], &order(circuit, "bad_input.json")));
}

#[test]
#[ignore = "is slow"]
fn the_files_of_snarkjs_are_verified_with_a_name_a_digest_or_the_key_itself() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path(), &[]);
    let client = &node.client;
    for (curve, other) in [("bn128", "bls12381"), ("bls12381", "bn128")] {
        use_as_prover_server(client, curve, curve);
        let key = fixture(curve, "verification_key.json");
        let signals = fixture(curve, "public.json");
        let ours = body_of(200, client.get(&format!("/api/v1/circuits/{curve}/verifying-key")));
        for field in ["protocol", "curve", "nPublic", "vk_alpha_1", "vk_delta_2", "IC"] {
            assert_eq!(ours[field], key[field], "{field}");
        }
        let verify = |mut request: Value, signals: &Value| {
            request["proof"] = fixture(curve, "proof.json");
            request["publicSignals"] = signals.clone();
            client.post(VERIFY, &[], &request)
        };
        let older = json!([signals[0], signals[1], "19"]);
        for named in [
            json!({"circuit": curve}),
            json!({"circuit": ours["digest"]}),
            json!({"verifying_key": ours["digest"]}),
            json!({"verifying_key": key}),
            json!({"verifying_key": ours}),
            json!({"verifying_key": key, "circuit": curve}),
        ] {
            let response = body_of(200, verify(named.clone(), &signals));
            assert_eq!((&response["valid"], &response["public_signals"]), (&json!(true), &signals));
            assert_eq!(body_of(200, verify(named, &older))["valid"], false);
        }
        let mixed = body_of(200, verify(json!({"verifying_key": key, "circuit": other}), &signals));
        assert!(mixed["reason"].as_str().unwrap().contains("not the verifying key"), "{mixed}");

        let mut named = json!({"commitment": signals[0], "today": signals[1], "years": "18"});
        let response = body_of(200, verify(json!({"circuit": curve}), &named));
        assert_eq!((&response["valid"], &response["public_signals"]), (&json!(true), &signals));
        for respelled in [json!(18), json!("0x12")] {
            named["years"] = respelled;
            body_of(400, verify(json!({"circuit": curve}), &named));
        }
    }
}

#[test]
fn a_dev_key_warns_in_its_contract_and_keeps_its_names_when_it_is_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    succeeded(&mut add(client, "age", "bn128", None));
    let task = proved(client, "age", &inputs("bn128"));
    let id = task["task_id"].as_str().unwrap();
    let digest = task["verifying_key"].as_str().unwrap();
    let get = |path: &str| body_of(200, client.get(&format!("/api/v1/{path}")));
    let warns = |text: &Value| text.as_str().is_some_and(|text| text.contains("can forge proofs"));
    assert!(warns(&get("circuit/age/smart_contract_verifier?dev_key=true")["contract_code"]));

    let zkey = upload(client, &[], &age_check("bn128", "circuit.zkey"));
    let replacement = json!({"circuit": "age", "replaces": digest, "key": zkey});
    body_of(200, client.post("/api/v1/cluster/replace-key", &[], &replacement));
    for (path, is_dev) in [
        (format!("tasks/{id}/proof"), true),
        (format!("circuits/{digest}/verifying-key"), true),
        ("circuits/age/verifying-key".to_owned(), false),
    ] {
        let response = get(&format!("{path}?format=evm&dev_key=true"));
        assert!(response["verifying_key"].as_str().unwrap().starts_with("// SPDX"));
        let warnings = (warns(&response["verifying_key"]), warns(&response["warnings"][0]));
        assert_eq!(warnings, (is_dev, is_dev), "{path}");
        assert_eq!(
            warns(&get(&format!("{path}?format=evm-snarkjs&dev_key=true"))["verifying_key"]),
            is_dev
        );
        assert_eq!(
            warns(&get(&format!("{path}?format=evm-general&dev_key=true"))["warnings"][0]),
            is_dev
        );
    }
    let names = json!(["commitment", "today", "years"]);
    assert_eq!(get(&format!("circuits/{digest}/verifying-key"))["public_inputs"], names);
    assert_eq!(get(&format!("circuits/{digest}"))["key_origin"], "dev");
    for (circuit, is_valid) in [(digest, true), ("age", false)] {
        let proof = &task["proof"];
        let signals = &task["snarkjs"]["publicSignals"];
        let named = json!({"commitment": signals[0], "today": signals[1], "years": signals[2]});
        let claim = json!({"circuit": circuit, "proof": proof, "public_inputs": named});
        assert_eq!(body_of(200, client.post(VERIFY, &[], &claim))["valid"], is_valid);
    }
}

#[test]
fn a_thousand_public_signals_are_verified_and_their_contract_is_called_too_large() {
    const SIGNALS: usize = 1024;
    let folder = tempfile::tempdir().unwrap();
    let files = tempfile::tempdir().unwrap();
    let mut matrices: [Matrix; 3] = Default::default();
    matrices.iter_mut().for_each(|matrix| matrix.push([Term { wire: 1, coefficient: 0 }]));
    let mut one = [0; 32];
    one[0] = 1;
    let r1cs = R1cs {
        curve: Curve::Bn254,
        wires: SIGNALS as u32 + 2,
        public_outputs: SIGNALS as u32,
        public_inputs: 0,
        private_inputs: 1,
        matrices,
        coefficients: vec![one],
    };
    let file = files.path().join("wide.r1cs");
    let mut witness = Vec::new();
    r1cs.write(std::fs::File::create(&file).unwrap()).unwrap();
    Witness::new(Curve::Bn254, vec![one; SIGNALS + 2])
        .unwrap()
        .write(Cursor::new(&mut witness))
        .unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let circuit = json!({"name": "wide", "r1cs": upload(client, &[], &file)});
    body_of(201, client.post("/api/v1/circuits", &[], &circuit));
    let body = json!({"witness": STANDARD.encode(witness)}).to_string();
    let task = proved(client, "wide", body.as_bytes());
    assert_eq!(task["snarkjs"]["publicSignals"], json!(vec!["1"; SIGNALS]));

    let get = |path: &str| body_of(200, client.get(&format!("/api/v1/{path}")));
    for (field, key) in
        [("circuit", json!("wide")), ("verifying_key", get("circuits/wide/verifying-key"))]
    {
        let mut claim = task["snarkjs"].clone();
        claim[field] = key;
        assert_eq!(body_of(200, client.post(VERIFY, &[], &claim))["valid"], true);
    }
    let export =
        get(&format!("tasks/{}/proof?format=evm&dev_key=true", task["task_id"].as_str().unwrap()));
    for text in [&get("circuits/wide")["warnings"], &export["warnings"], &export["verifying_key"]] {
        assert!(text.to_string().contains("1024 public signals outgrows"));
    }
}

/// Uploads a file as the clients do, and returns its digest.
fn upload(client: &Client, headers: &[(&str, &str)], file: &Path) -> String {
    let content = std::fs::read(file).unwrap();
    let digest = hex::encode(Sha256::digest(&content));
    let path = format!("/api/v1/uploads/{digest}");
    if client.send("GET", &path, headers, b"").unwrap().status != 201 {
        body_of(201, client.send("PUT", &path, headers, &content));
    }
    digest
}

/// The request that adds `age_check`.
fn uploaded(client: &Client, headers: &[(&str, &str)], name: &str, curve: &str) -> Value {
    let file = |name| upload(client, headers, &age_check(curve, name));
    let [r1cs, wasm, sym, zkey] =
        ["circuit.r1cs", "own.wasm", "circuit.sym", "circuit.zkey"].map(file);
    json!({"name": name, "r1cs": r1cs, "wasm": wasm, "sym": sym, "zkey": zkey})
}

#[test]
#[ignore = "is slow"]
fn every_coordinator_and_the_gateway_know_a_circuit_once_it_is_acknowledged() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (_coordinators, _gateway, client) = cluster(&lab, &hosts);
    let _worker = lab.worker(&hosts);
    let token = format!("Bearer {}", std::fs::read_to_string(lab.path("token")).unwrap().trim());
    let admin = [("authorization", token.as_str())];
    let mut circuit = uploaded(&client, &admin, "", "bn128");
    let members: Vec<Client> = hosts.iter().map(|host| host.client()).collect();
    for round in 0..6 {
        circuit["name"] = json!(format!("age:{round}"));
        let path = format!("/api/v1/circuits/age:{round}");
        body_of(201, client.post("/api/v1/circuits", &admin, &circuit));
        for member in members.iter().cycle().skip(round).take(3) {
            body_of(200, member.get(&path));
        }
        if round > 0 {
            assert_eq!(client.send("DELETE", &path, &admin, b"").unwrap().status, 204);
            members.iter().for_each(|member| drop(body_of(404, member.get(&path))));
        }
    }
    let task = proved(&client, "age:0", &inputs("bn128"));
    assert_holds("bn128", &task["snarkjs"]["proof"], &task["snarkjs"]["publicSignals"]);
    assert!(task["message"].is_string());
    use_as_prover_server(&client, "age:0", "bn128");
}

#[test]
#[ignore = "is slow"]
fn no_submission_is_refused_while_its_tag_moves() {
    let folder = tempfile::tempdir().unwrap();
    let node =
        DevNode::start(folder.path(), &[("ZKPNET_PROVER__CIRCUIT_MEMORY_BYTES_MAX", "1MiB")]);
    let client = &node.client;
    let versions = CURVES.map(|(curve, _)| uploaded(client, &[], "age", curve));
    body_of(201, client.post("/api/v1/circuits", &[], &versions[0]));
    let input = fixture("bn128", "input.json");
    let is_done = AtomicBool::new(false);
    let submit = |(path, body, status): (&str, Value, u16)| {
        while !is_done.load(Ordering::SeqCst) {
            body_of(status, client.post(&format!("/api/v1/{path}"), &[], &body));
        }
    };
    std::thread::scope(|scope| {
        for traffic in [
            ("circuits/age/prove", json!({"inputs": input}), 202),
            ("circuit/age/prove", json!({"proof_input": input}), 201),
            (
                "tasks/batch",
                json!({"tasks": vec![json!({"circuit": "age", "inputs": input}); 8]}),
                202,
            ),
        ] {
            scope.spawn(|| submit(traffic));
        }
        // Three moves can spoil three of a request's four submissions.
        let moves = [1, 0, 1].map(|version| {
            let mut circuit = versions[version].clone();
            circuit["replace"] = json!(true);
            client.post("/api/v1/circuits", &[], &circuit)
        });
        is_done.store(true, Ordering::SeqCst);
        moves.into_iter().for_each(|response| drop(body_of(201, response)));
    });
}

//! Circuits whose witnesses come from a graph.

use super::as_shipped::{add_files, proves};
use super::*;
use ark_serialize::CanonicalDeserialize as _;
use std::fs;
use zkpnet_test_support::graphs::Graph;

fn age(file: &str) -> PathBuf {
    age_check("bn128", file)
}

fn age_graph() -> Graph {
    Graph::age_check(&age("circuit.sym"))
}

#[test]
fn a_graph_proves_and_a_wrong_input_is_the_fault_of_the_input() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    let client = &node.client;
    let receiver = crate::durability::webhooks::Receiver::start(|_| Some("204 No Content"));
    let webhook = json!({"url": receiver.url(), "events": ["task.failed"]});
    assert_eq!(client.post("/api/v1/webhooks", &[], &webhook).unwrap().status, 201);
    let files = folder.path().join("files");
    fs::create_dir(&files).unwrap();
    fs::write(files.join("graph.bin"), age_graph().file(1)).unwrap();
    fs::copy(age("circuit.zkey"), files.join("age.zkey")).unwrap();
    let said = succeeded(command(client, &["circuit", "add"]).arg(&files));
    assert!(said.starts_with("age:latest") && said.contains("(signal_0, today, years)"), "{said}");
    assert!(said.contains("input birth[3]  private"), "{said}");
    assert_eq!(proves(client, "age", &age("input.json"), &age(""))["outputs_checked"], true);
    let failed = ended(client, &submit(client, "age", &age("bad_input.json")));
    assert_eq!(failed["error_code"], "witness_or_key_wrong", "{failed}");
    // The leader has computed the output, but nothing shows it without a proof.
    let listed = client.get("/api/v1/tasks?status=failed").unwrap().body["tasks"][0].take();
    let message = poll_until("a message", || receiver.seen().pop());
    let sent = serde_json::from_slice::<Value>(&message.body).unwrap()["data"].take();
    for task in [&failed, &listed, &sent] {
        assert_eq!(super::as_shipped::names(task), ["today", "years"], "{task}");
    }

    // The names of inputs are known without running the graph.
    succeeded(&mut command(
        client,
        &["circuit", "add", "--name", "age", "--check-inputs", "worker"],
    ));
    let inputs = folder.path().join("inputs.json");
    for (json, reason) in [
        (r#"{"birth":[1,2,3],"today":1,"years":1}"#, "the input `salt` is missing"),
        (r#"{"birth":[1,2,3],"salt":1,"today":1,"yeers":1}"#, "did you mean `years`"),
    ] {
        fs::write(&inputs, json).unwrap();
        let said = said_with(1, &prove(client, "age", &inputs));
        assert!(said.contains(reason) && said.contains("422"), "{said}");
    }

    let graph = folder.path().join("age.wcd");
    fs::write(&graph, age_graph().file(2)).unwrap();
    let all = [graph, age("circuit.r1cs"), age("circuit.sym"), age("circuit.zkey")];
    assert!(succeeded(&mut add_files(client, "all", &all)).contains("(commitment, today, years)"));
    proves(client, "all", &age("input.json"), &age(""));
    let said = said_with(1, &prove(client, "all", &age("bad_input.json")));
    assert!(said.contains("main.old_enough.number") && said.contains("422"), "{said}");
    assert!(!node.said().contains("is paused"));
}

#[test]
fn the_commands_take_a_graph_in_place_of_the_wasm() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("graph.bin"), age_graph().file(2)).unwrap();
    let run = |status: i32, args: &[&Path]| {
        let output = zkpnet().current_dir(folder.path()).args(args).bounded_output().unwrap();
        said_with(status, &output)
    };
    let graph = Path::new("graph.bin");
    run(0, &["wtns".as_ref(), "calculate".as_ref(), graph, &age("input.json")]);
    let witness = fs::read(folder.path().join("witness.wtns")).unwrap();
    assert!(witness == fs::read(age("circuit.wtns")).unwrap());
    let said = run(1, &["g16f".as_ref(), &age("bad_input.json"), graph, &age("circuit.zkey")]);
    assert!(said.contains("does not satisfy") && !folder.path().join("proof.json").exists());
    run(0, &["g16f".as_ref(), &age("input.json"), graph, &age("circuit.zkey")]);

    let mut simplified = age_graph();
    simplified.wires.pop();
    fs::write(folder.path().join(graph), simplified.file(2)).unwrap();
    let said = run(1, &["g16f".as_ref(), &age("input.json"), graph, &age("circuit.zkey")]);
    assert!(said.contains("it has 407 wires, and the key 408"), "{said}");
    assert!(said.contains("`build-circuit --O1`"), "{said}");
}

#[test]
#[ignore = "is slow"]
fn a_graph_too_large_for_the_leader_is_checked_without_loading_it() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(&folder.path().join("data"), &[]);
    let client = &node.client;
    let mut graph = age_graph();
    (0..300_000).for_each(|_| _ = graph.constant(&[7; 31]));
    let files = [folder.path().join("large.wcd"), age("circuit.zkey")];
    fs::write(&files[0], graph.file(1)).unwrap();
    succeeded(&mut add_files(client, "large", &files));
    assert_eq!(proves(client, "large", &age("input.json"), &age(""))["outputs_checked"], false);
    graph.operation(0, &[u32::MAX]);
    fs::write(&files[0], graph.file(1)).unwrap();
    let said = said_with(1, &add_files(client, "damaged", &files).bounded_output().unwrap());
    assert!(said.contains("an operand is no earlier node"), "{said}");
}

#[test]
#[ignore = "needs the files of the crate rln, which scripts/install-tools.sh downloads"]
fn zerokits_key_and_graph_prove_in_a_cluster_for_the_verifier_of_arkworks() {
    type Bn254 = ark_bn254::Bn254;
    let published = Path::new(&std::env::var_os("CIRCOM_MODULES").unwrap()).join("rln");
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let (_coordinators, _gateway, client) = cluster(&lab, &hosts);
    let _worker = lab.worker(&hosts);
    let arkzkey = published.join("rln_final.arkzkey");
    succeeded(zkpnet().args(["zkey", "convert"]).arg(&arkzkey).arg(lab.path("rln.zkey")));
    let mut add = add_files(&client, "rln", &[lab.path("rln.zkey"), published.join("graph.bin")]);
    assert!(
        succeeded(add.arg("--token-file").arg(lab.path("token"))).contains("key origin imported")
    );

    let message = |number: u32| {
        let inputs = json!({
            "identitySecret": "31415926535", "userMessageLimit": 100, "messageId": number,
            "pathElements": vec![7; 20], "identityPathIndex": vec![1; 20],
            "x": 42, "externalNullifier": 99,
        });
        fs::write(lab.path("inputs.json"), inputs.to_string()).unwrap();
        submit(&client, "rln", &lab.path("inputs.json"))
    };
    let snarkjs = &proved(&client, &message(1))["snarkjs"];
    let number = |json: &Value| json.as_str().unwrap().parse::<ark_bn254::Fq>().unwrap();
    let pair = |json: &Value| ark_bn254::Fq2::new(number(&json[0]), number(&json[1]));
    let g1 = |json: &Value| ark_bn254::G1Affine::new(number(&json[0]), number(&json[1]));
    let points = &snarkjs["proof"];
    let b = ark_bn254::G2Affine::new(pair(&points["pi_b"][0]), pair(&points["pi_b"][1]));
    let proof = ark_groth16::Proof::<Bn254> { a: g1(&points["pi_a"]), b, c: g1(&points["pi_c"]) };
    let signals = snarkjs["publicSignals"].as_array().unwrap().iter();
    let signals: Vec<_> = signals.map(|text| text.as_str().unwrap().parse().unwrap()).collect();
    // The file begins with its verifying key.
    let key = ark_groth16::VerifyingKey::deserialize_uncompressed(&*fs::read(arkzkey).unwrap());
    let key = ark_groth16::prepare_verifying_key::<Bn254>(&key.unwrap());
    assert!(ark_groth16::Groth16::<Bn254>::verify_proof(&key, &proof, &signals).unwrap());
    assert_eq!(ended(&client, &message(100))["error_code"], "witness_or_key_wrong");
}

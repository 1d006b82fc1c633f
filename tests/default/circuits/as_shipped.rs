//! Circuits with only some of their files, test keys, and files that cannot work.

use super::*;
use zkpnet_test_support::Bounded as _;

pub(crate) fn fixture(folder: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(folder)
}

/// `circuit add` with these files, each of which is known by its extension.
pub(crate) fn add_files(client: &Client, name: &str, files: &[PathBuf]) -> Command {
    let mut command = command(client, &["circuit", "add", "--name", name]);
    command.args(files);
    command
}

pub(crate) fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
}

/// Proves, and checks the proof with the signals of `public.json` in this folder.
pub(crate) fn proves(client: &Client, name: &str, inputs: &Path, folder: &Path) -> Value {
    let proved = task(&prove(client, name, inputs));
    let id = proved["task_id"].as_str().unwrap();
    let export = client.get(&format!("/api/v1/tasks/{id}/proof")).unwrap().body;
    assert_eq!(export["public_signals"], read_json(&folder.join("public.json")), "{name}");
    let key = std::fs::read(folder.join("verification_key.json")).unwrap();
    let key = snarkjs::read_verification_key(&key).unwrap();
    let public = export["public_signals"].to_string();
    let public = snarkjs::read_public(public.as_bytes(), key.curve).unwrap();
    let proof = snarkjs::read_proof(export["proof"].to_string().as_bytes()).unwrap();
    let proof = zkpnet_groth16::circom::Proof::from_points(&proof).unwrap();
    let verifier = zkpnet_groth16::circom::Verifier::from_points(&key).unwrap();
    assert_eq!(verifier.verify(&proof, &public), Ok(true), "{name}");
    proved
}

/// The message with which a circuit is refused. No circuit of that name is left.
pub(crate) fn refusal(client: &Client, files: &[PathBuf]) -> String {
    let said = said_with(1, &add_files(client, "refused", files).bounded_output().unwrap());
    assert!(said.contains("400"), "{said}");
    assert_eq!(client.get("/api/v1/circuits/refused").unwrap().status, 404);
    said
}

pub(crate) fn names(task: &Value) -> Vec<&str> {
    let mut names: Vec<_> =
        task["public_inputs"].as_object().unwrap().keys().map(String::as_str).collect();
    names.sort_unstable();
    names
}

#[test]
#[ignore = "is slow"]
fn a_key_with_any_of_the_other_files_is_a_whole_circuit_on_both_curves() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    for (curve, _) in CURVES {
        let file = |name: &str| age_check(curve, name);
        let others = [
            ("key", vec![]),
            ("wasm", vec!["own.wasm"]),
            ("sym", vec!["circuit.sym"]),
            ("wasm-sym", vec!["own.wasm", "circuit.sym"]),
            ("wasm-r1cs", vec!["own.wasm", "circuit.r1cs"]),
        ];
        for (name, others) in others {
            let name = format!("{name}-{curve}");
            let has = |file| others.contains(&file);
            let files: Vec<_> = others.iter().copied().chain(["circuit.zkey"]).map(file).collect();
            let added = succeeded(&mut add_files(client, &name, &files));
            assert!(
                added.contains("408 constraints") && added.contains("key origin imported"),
                "{added}"
            );
            let inputs = file(if has("own.wasm") { "input.json" } else { "circuit.wtns" });
            let proved = proves(client, &name, &inputs, &file(""));
            match has("circuit.sym") {
                true => assert_eq!(names(&proved), ["commitment", "today", "years"]),
                false => assert_eq!(names(&proved), ["signal_0", "signal_1", "signal_2"]),
            }
        }
        let said = said_with(1, &prove(client, &format!("wasm-{curve}"), &file("bad_input.json")));
        assert!(said.contains("422") && said.contains("an assertion failed"), "{said}");

        // Only the proof shows this mistake, and the circuit stays in use.
        let name = format!("key-{curve}");
        let said = zkpnet_test_support::said(&prove(client, &name, &file("bad.wtns")));
        assert!(said.contains("either the witness") && said.contains("or the key"), "{said}");
        proves(client, &name, &file("circuit.wtns"), &file(""));
        let missing = client.get(&format!("/api/v1/circuits/{name}/files/r1cs")).unwrap();
        assert_eq!(missing.status, 404);
    }
    let other_curve = prove(client, "key-bn128", &age_check("bls12381", "circuit.wtns"));
    let said = said_with(1, &other_curve);
    assert!(said.contains("is for bls12-381, and the circuit is for bn254"), "{said}");
    assert!(said.contains("--prime bn128"), "{said}");
    let case = fixture("cases/zkey-and-witness-only");
    succeeded(&mut add_files(client, "case", &[case.join("circuit.zkey")]));
    proves(client, "case", &case.join("circuit.wtns"), &case);

    let sym = [fixture("typed/pay.r1cs"), fixture("typed/blank-line.sym")];
    assert!(succeeded(&mut add_files(client, "pay", &sym)).contains("input balance"));
}

#[test]
fn files_that_cannot_work_are_refused_by_name() {
    let folder = tempfile::tempdir().unwrap();
    let files = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let write = |name: &str, content: &[u8]| {
        std::fs::write(files.path().join(name), content).unwrap();
        files.path().join(name)
    };
    let zkey = age_check("bn128", "circuit.zkey");
    let wasm = age_check("bn128", "own.wasm");
    let pointer = b"version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 12\n";
    // One section, with the number of the protocol.
    let numbers = [1_u32, 1, 1, 4, 0, 2].map(u32::to_le_bytes).concat();
    let plonk = write("plonk.zkey", &[b"zkey", &*numbers].concat());
    let not_wasm = fixture("cases/not-wasm");
    let stale = fixture("cases/no-sym/circuit.zkey");
    for (files, reasons) in [
        (vec![write("pointer.zkey", pointer)], ["zkey: ", "Git LFS"]),
        (vec![write("pointer.wasm", pointer), zkey.clone()], ["wasm: ", "Git LFS"]),
        (
            vec![write("graph.wasm", b"wtns.graph.001\0\0\0\0\0\0\0\0"), zkey.clone()],
            ["wasm: ", "graph"],
        ),
        (vec![plonk], ["zkey: ", "PLONK"]),
        (vec![not_wasm], ["wasm: ", "is not a .wasm file"]),
        (vec![wasm.clone(), stale], ["wasm: ", "another circuit than the key"]),
        (vec![wasm, zkey, fixture("cases/flat-bus/circuit.sym")], ["sym: ", ""]),
    ] {
        let said = refusal(client, &files);
        assert!(reasons.iter().all(|reason| said.contains(reason)), "{said}");
    }
}

#[test]
#[ignore = "is slow"]
fn a_key_with_a_public_secret_works_only_on_request_and_as_a_dev_key() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    for (curve, _) in CURVES {
        let ceremony = |file: &str| fixture("ceremony").join(format!("{curve}{file}"));
        let beacon = [ceremony("-beacon.zkey"), ceremony(".r1cs"), ceremony(".ptau")];
        for count in 1..=3 {
            let said = refusal(client, &beacon[..count]);
            assert!(said.contains("beacon") && said.contains("--allow-test-key"), "{said}");
        }
        let mut allowed = add_files(client, &format!("beacon-{curve}"), &beacon);
        assert!(succeeded(allowed.arg("--allow-test-key")).contains("key origin dev"));
        let sound = [ceremony(".zkey"), ceremony(".r1cs"), ceremony(".ptau")];
        for (count, origin) in [(1, "key origin imported"), (3, "key origin ceremony")] {
            let mut add = add_files(client, &format!("sound-{count}-{curve}"), &sound[..count]);
            assert!(succeeded(add.arg("--allow-test-key")).contains(origin));
        }

        let test_key = fixtures().join(format!("bad/no_contribution_{curve}.zkey"));
        let files = [test_key, age_check(curve, "own.wasm")];
        assert!(refusal(client, &files).contains("no phase-2 contribution"));
        let added = succeeded(add_files(client, curve, &files).arg("--allow-test-key"));
        assert!(added.contains("key origin dev") && added.contains("forge"), "{added}");
        let proved = task(&prove(client, curve, &age_check(curve, "input.json")));
        let proof = &proved["proof"];
        let public_inputs = &proved["snarkjs"]["publicSignals"];
        let body = json!({"circuit": curve, "proof": proof, "public_inputs": public_inputs});
        let verdict = client.post("/api/v1/proofs/verify", &[], &body).unwrap().body;
        assert_eq!(verdict["valid"], true, "{verdict}");
    }
}

#[test]
fn a_ceremony_needs_powers_of_its_own_curve() {
    let file = |name: &str| fixture("ceremony").join(name);
    let r1cs = file("bn128.r1cs");
    let zkey = file("bn128.zkey");
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    // The command would not upload these powers.
    let mut body = json!({"name": "refused"});
    for (field, path) in [("zkey", zkey), ("r1cs", r1cs), ("ptau", file("bls12381.ptau"))] {
        body[field] =
            crate::circuits::adding::upload(&node.client, &std::fs::read(path).unwrap()).into();
    }
    let response = node.client.post("/api/v1/circuits", &[], &body).unwrap();
    assert_eq!(response.status, 400, "{}", response.text);
    assert!(response.text.contains("the .ptau file is for bls12-381"), "{}", response.text);
    assert_eq!(node.client.get("/api/v1/circuits/refused").unwrap().status, 404);
}

/// No coordinator computes the witness of so large a circuit, and no `.sym` names its inputs.
#[test]
#[ignore = "is slow"]
fn the_generator_alone_tells_which_public_inputs_bind_the_proof_of_a_large_circuit() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let (_coordinators, _gateway, client) = cluster(&lab, &hosts);
    let mut r1cs = R1cs::read(File::open(age_check("bn128", "circuit.r1cs")).unwrap()).unwrap();
    for _ in 0..1 << 17 {
        r1cs.matrices.iter_mut().for_each(|matrix| matrix.push([]));
    }
    let files = [lab.path("large.r1cs"), age_check("bn128", "own.wasm")];
    r1cs.write(BufWriter::new(File::create(&files[0]).unwrap())).unwrap();
    succeeded(
        add_files(&client, "large", &files)
            .args(["--dev-key", "--token-file"])
            .arg(lab.path("token")),
    );
    let submit = |inputs: Value| {
        client.post("/api/v1/circuits/large/prove", &[], &json!({"inputs": inputs})).unwrap()
    };
    let response = submit(json!({"years": "0x12", "salt": 5, "birth": [2004, 2, 29], "today": 7}));
    let task = response.body["task_id"].as_str().unwrap();
    let known = client.get(&format!("/api/v1/tasks/{task}")).unwrap().body["public_inputs"].take();
    let value = |number: u8| format!("0x{number:064x}");
    assert_eq!(known, json!({"signal_1": value(7), "signal_2": value(18)}));
    let without_years = submit(json!({"salt": 5, "birth": [2004, 2, 29], "today": 7}));
    assert_eq!(without_years.status, 422, "{}", without_years.body);

    // The salt changes only the output, which is not known yet.
    let again = |salt: u8, years: u8| {
        let inputs = json!({"years": years, "salt": salt, "birth": [2004, 2, 29], "today": 7});
        let key = [("idempotency-key", "one")];
        client.post("/api/v1/circuits/large/prove", &key, &json!({"inputs": inputs})).unwrap()
    };
    let first = again(5, 18).body["task_id"].take();
    assert!(first.is_string() && again(5, 18).body["task_id"] == first, "{first}");
    assert_eq!(again(6, 18).problem_code(), "idempotency_conflict");
    assert_eq!(again(5, 19).problem_code(), "idempotency_conflict");
}

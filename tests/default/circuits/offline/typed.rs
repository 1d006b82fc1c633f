//! Files as people type and save them give the same result as clean files, and public signals are
//! shown as people read them.

use super::{Folder, json_in};
use crate::circuits::{add, age_check};
use serde_json::{Value, json};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{DevNode, said_with, succeeded};

/// The root of `0x1234`, `0x5678` and `0x9abc`.
const ROOT: &str = "0x11cd043d334d8b73621a953e0916dede325ff891c85af4e1fe7c76630bb2f3a3\n";
const INPUTS: [&str; 4] = ["bom-input.json", "u16-input.json", "point-zero.json", "spaces.json"];

/// As PowerShell 5 saves text.
fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn verdict(folder: &Folder, code: i32, arguments: &str) -> Value {
    serde_json::from_str(&folder.ends(code, &format!("proof verify -o json {arguments}"))).unwrap()
}

#[test]
fn leaves_have_one_root_however_they_are_saved() {
    let folder = Folder::with_typed_files();
    assert_eq!(folder.ends(0, "merkle root bom-leaves.txt"), ROOT);
    for content in [
        utf16("0x1234\r\n\r\n0x5678\r\n0x9abc\r\n"),
        b"\n0X1234\r 22136 \r0x9ABC".to_vec(),
        "\u{feff}[4660, \"22136\", \"0x9abc\"]".into(),
    ] {
        folder.write("leaves", content);
        assert_eq!(folder.ends(0, "merkle root leaves"), ROOT);
    }
    let root_of = |leaves: &str| {
        folder.write("leaves", leaves);
        folder.ends(0, "merkle root leaves")
    };
    assert_eq!(folder.ends(0, "merkle root decimal-leaves.txt"), root_of("0x1234\n0x5678"));
    let largest = "115792089237316195423570985008687907853269984665640564039457584007913129639935";
    assert_eq!(root_of(&format!("[{largest}]")), root_of(&format!("0x{}", "f".repeat(64))));
    for (leaf, reason) in [
        ("9abc", "must begin with 0x"),
        ("001234", "may be hexadecimal or decimal"),
        ("1.2e30", "must begin with 0x"),
        (&largest.replace("935", "936"), "does not fit in 32 bytes"),
    ] {
        folder.write("leaves", format!("0x1\n\n{leaf}"));
        let said = folder.ends(2, "merkle root leaves");
        assert!(said.contains(&format!("line 3: {reason}")) && !said.contains(leaf), "{said}");
    }
}

#[test]
fn a_nullifier_has_one_spelling() {
    let folder = Folder::with_typed_files();
    let valid = verdict(&folder, 0, "--task-file vote.json --verifying-key vote-key.json");
    assert_eq!(valid["public_inputs"], folder.json("vote.json")["public_inputs"]);
    let mut short = folder.json("vote.json");
    short["public_inputs"]["message"] = json!("0x2");
    folder.write("short.json", short.to_string());
    for task in ["vote-upper-case.json", "short.json"] {
        let line = format!("proof verify --task-file {task} --verifying-key vote-key.json");
        folder.says(1, &line, "must be 0x and 64 lower-case digits");
    }
}

#[test]
fn proof_verify_takes_either_form_of_key_and_of_proof() {
    let folder = Folder::with_typed_files();
    let public = folder.json("public.json");
    folder.write("u16-key.json", utf16(&folder.text("age-key.json")));
    for (arguments, last) in [
        ("verification_key.json public.json proof.json", "  signal_2  18"),
        ("age-key.json public.json proof.json", "  years       18\n"),
        ("--task-file bom-task.json --verifying-key age-key.json", "  years       18\n"),
        ("--task-file bom-task.json --verifying-key u16-key.json", "  years       18\n"),
        ("--task-file bom-task.json --verifying-key verification_key.json", "  signal_2  18"),
    ] {
        folder.says(0, &format!("proof verify {arguments}"), last);
        assert_eq!(verdict(&folder, 0, arguments)["public_signals"], public, "{arguments}");
    }
    folder.write("other.json", json!([public[0], public[1], "19"]).to_string());
    folder.says(1, "proof verify verification_key.json other.json proof.json", "not valid: ");
    folder.says(2, "proof verify proof.json public.json empty.token", "snarkjs");
    folder.says(2, "proof verify age-key.json public.json empty.token", "empty.token is empty");
}

#[test]
fn the_two_forms_of_a_tasks_signals_must_agree() {
    let folder = Folder::with_typed_files();
    let public = folder.json("public.json");
    let mut task: Value =
        serde_json::from_str(folder.text("bom-task.json").trim_start_matches('\u{feff}')).unwrap();
    let check = |task: &Value, code: i32, key: &str| {
        folder.write("task.json", task.to_string());
        folder.ends(code, &format!("proof verify --task-file task.json --verifying-key {key}"))
    };
    task["snarkjs"] = json!({"publicSignals": [public[0], public[1], "21"]});
    for key in ["age-key.json", "verification_key.json"] {
        assert!(check(&task, 1, key).contains("are not its `public_inputs`"));
    }
    // A key of snarkjs cannot confirm names, so none are shown.
    let named = task["public_inputs"].clone();
    task["public_inputs"]["years"] = named["today"].clone();
    task["public_inputs"]["today"] = named["years"].clone();
    task["snarkjs"] = json!({"publicSignals": public});
    assert!(!check(&task, 0, "verification_key.json").contains("years"));
    check(&task, 1, "age-key.json");
    task.as_object_mut().unwrap().remove("snarkjs");
    assert!(check(&task, 2, "verification_key.json").contains("order of the public signals"));
}

#[test]
fn a_configuration_may_have_capitals_and_utf16() {
    let folder = Folder::with_typed_files();
    folder.write("u16.yaml", utf16(&folder.text("capitals.yaml").replace("True", "TRUE")));
    folder.write("clean.yaml", folder.text("capitals.yaml").to_lowercase());
    let checked = |file: &str| {
        folder.ends(0, &format!("config check --role dev --config {file}")).replace(file, "FILE")
    };
    assert_eq!(checked("capitals.yaml"), checked("clean.yaml"));
    assert_eq!(checked("u16.yaml"), checked("clean.yaml"));
}

#[test]
fn typed_inputs_are_proved_without_a_service() {
    let folder = Folder::with_typed_files();
    folder.copy(&age_check("bn128", "own.wasm"), "circuit.wasm");
    folder.copy(&age_check("bn128", "circuit.zkey"), "circuit_final.zkey");
    for inputs in INPUTS {
        folder.ends(0, &format!("groth16 fullprove {inputs}"));
        let public = folder.json("public.json");
        assert_eq!([&public[1], &public[2]], ["20261217", "18"], "{inputs}");
    }
}

#[test]
#[ignore = "is slow"]
fn client_commands_take_typed_files_and_show_what_people_need() {
    let data = tempfile::tempdir().unwrap();
    let folder = Folder::with_typed_files();
    let node = DevNode::start(data.path(), &[("ZKPNET_AUTH__REQUIRED", "true")]);
    let token = std::fs::read_to_string(data.path().join("admin.token")).unwrap();
    folder.write("bom.token", format!("\u{feff}{token}\r\n\r\n"));
    folder.write("u16.token", utf16(&token));
    let run = |code: i32, line: &str, token: &str| {
        let line = format!("{line} --server {} --token-file {token}", node.client.address());
        folder.ends(code, &line)
    };
    assert!(run(2, "tenant list", "empty.token").contains("the token file is empty"));
    assert_eq!(run(0, "tenant list", "u16.token"), run(0, "tenant list", "bom.token"));
    let run_with = run;
    let run = |line: &str| run_with(0, line, "bom.token");

    let zkey = age_check("bn128", "circuit.zkey");
    for (name, key) in [("age-check", Some(zkey.as_path())), ("dev-key", None)] {
        let mut add = add(&node.client, name, "bn128", key);
        succeeded(add.arg("--token-file").arg(folder.path("bom.token")));
    }
    let id_in = |shown: &str| shown.split_whitespace().nth(1).unwrap().to_owned();
    let mut task = String::new();
    for inputs in INPUTS {
        let shown = run(&format!("task prove age-check {inputs} --wait 120s"));
        assert!(shown.ends_with("\n  today       20261217\n  years       18\n"), "{shown}");
        task = id_in(&shown);
    }
    assert!(run(&format!("task get {task}")).contains("\npublic signals\n  commitment  "));
    folder.write("task.json", run(&format!("task get {task} -o json")));
    assert_eq!(folder.json("task.json")["public_inputs"]["years"], format!("0x{:064x}", 18));

    run(&format!("proof export {task} --to new/folder"));
    let mut verify = folder.command("proof verify verification_key.json public.json proof.json");
    said_with(0, &verify.current_dir(folder.path("new/folder")).bounded_output().unwrap());
    let key = "--verifying-key new/folder/verification_key.json";
    let found = verdict(&folder, 0, &format!("--task-file task.json {key}"));
    assert_eq!(found["public_signals"], json_in(&folder.path("new/folder/public.json")));

    let dev = id_in(&run("task prove dev-key bom-input.json --wait 120s"));
    // A key from snarkjs has another layout, and stays as it is.
    let trusted = std::fs::read_to_string(age_check("bn128", "verification_key.json")).unwrap();
    folder.write("new/folder/verification_key.json", &trusted);
    run(&format!("proof export {task} --to new/folder"));
    let proof = folder.text("new/folder/proof.json");
    let said = run_with(2, &format!("proof export {dev} --to new/folder"), "bom.token");
    assert!(said.contains("verification_key.json: it exists, and has other contents"), "{said}");
    assert_eq!(folder.text("new/folder/verification_key.json"), trusted);
    assert_eq!(folder.text("new/folder/proof.json"), proof);
    for (task, is_dev) in [(task, false), (dev, true)] {
        let flag = if is_dev { " --dev-key" } else { "" };
        let said = run(&format!("proof export {task} --format evm --force{flag}"));
        assert_eq!(said.contains("forge"), is_dev, "{said}");
        assert_eq!(folder.text("Verifier.sol").contains("forge"), is_dev);
    }

    // The same request gives the same task, so all spellings are the same tree.
    let path = folder.ends(0, "merkle root decimal-leaves.txt --index 0 -o json");
    folder.write("path.json", utf16(&path));
    let tasks = [
        "--leaves-file decimal-leaves.txt --leaf-index 0",
        "--leaf 4660 0X5678 --leaf-index 0",
        "--path-file path.json",
    ]
    .map(|tree| run(&format!("task submit merkle {tree} --idempotency-key tree")));
    let ids = tasks.each_ref().map(|said| said.split(' ').next().unwrap());
    assert_eq!(ids, [ids[0]; 3]);
}

//! The client commands against a complete node: their output and their exit codes.

use crate::api::service::{Service, new_leaf};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use zkpnet_test_support::Bounded as _;

fn command(args: &[&str]) -> Command {
    let mut command = zkpnet_test_support::zkpnet();
    command
        .args(args)
        .env("ZKPNET_SERVER", format!("http://{}", Service::shared().addr))
        .stdin(Stdio::null());
    command
}

fn run(args: &[&str]) -> Output {
    command(args).bounded_output().unwrap()
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

fn succeeded(args: &[&str]) -> String {
    let output = run(args);
    assert_eq!(output.status.code(), Some(0), "{args:?}: {}", said(&output));
    String::from_utf8(output.stdout).unwrap()
}

fn in_folder(folder: &tempfile::TempDir, name: &str, content: &str) -> PathBuf {
    let path = folder.path().join(name);
    std::fs::write(&path, content).unwrap();
    path
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn a_task_is_submitted_from_a_file_and_its_proof_checked_without_the_service() {
    let folder = tempfile::tempdir().unwrap();
    let leaves = in_folder(&folder, "leaves.txt", &format!("{}\n\n0x2\n", new_leaf()));
    let submit = ["task", "submit", "merkle", "--leaves-file", text(&leaves), "--leaf-index", "1"];
    let printed = succeeded(&[&submit[..], &["--wait", "60s", "--output", "json"]].concat());
    let task = in_folder(&folder, "task.json", &printed);
    let key = in_folder(
        &folder,
        "key.json",
        &succeeded(&["circuit", "verifying-key", "merkle-poseidon-4"]),
    );
    let verify = ["proof", "verify", "--task-file", text(&task), "--verifying-key", text(&key)];
    assert!(succeeded(&verify).starts_with("valid: merkle-poseidon-4"));

    let mut changed: Value = serde_json::from_str(&printed).unwrap();
    changed["public_inputs"]["merkle_root"] = "0x1".into();
    let changed = in_folder(&folder, "changed.json", &changed.to_string());
    let output =
        run(&["proof", "verify", "--task-file", text(&changed), "--verifying-key", text(&key)]);
    assert_eq!(output.status.code(), Some(1), "{}", said(&output));
    assert!(said(&output).starts_with("not valid: "));

    let output =
        run(&["proof", "verify", "--task-file", text(&key), "--verifying-key", text(&key)]);
    assert_eq!(output.status.code(), Some(2), "{}", said(&output));
}

#[test]
fn a_task_is_shown_listed_and_submitted_once_for_one_key() {
    let leaf = new_leaf();
    let submit = [
        "task",
        "submit",
        "merkle",
        "--leaf",
        &leaf,
        "--leaf-index",
        "0",
        "--idempotency-key",
        "from the command line",
    ];
    let first = succeeded(&submit);
    assert_eq!(first, succeeded(&submit));
    let id = first.split(' ').next().unwrap();
    assert!(succeeded(&["task", "get", id, "--wait", "60s"]).contains("completed"));
    assert!(succeeded(&["task", "list", "--limit", "500"]).contains(id));
}

#[test]
fn every_command_that_takes_an_id_takes_the_short_id() {
    let new = succeeded(&["task", "submit", "merkle", "--leaf", &new_leaf(), "--leaf-index", "0"]);
    let id = new.split(' ').next().unwrap();
    let short = id.rsplit('-').next().unwrap();
    assert!(succeeded(&["task", "get", &short.to_uppercase(), "--wait", "60s"]).contains(id));
    for verb in ["get", "watch", "explain"] {
        assert!(succeeded(&["task", verb, short]).contains(id), "{verb}");
    }
    for verb in ["cancel", "retry"] {
        let refusal = said(&run(&["task", verb, short]));
        assert!(refusal.contains("(409 "), "the task is completed: {refusal}");
    }
    let folder = tempfile::tempdir().unwrap();
    let export =
        command(&["proof", "export", short]).current_dir(&folder).bounded_output().unwrap();
    assert!(folder.path().join("proof.json").exists(), "{}", said(&export));
    let unknown = run(&["task", "get", "000000000000"]);
    assert_eq!(unknown.status.code(), Some(1));
    assert!(said(&unknown).contains("no task has the short id 000000000000"), "{}", said(&unknown));
}

#[test]
fn a_list_ends_with_the_command_for_the_next_page() {
    for _ in 0..2 {
        succeeded(&["task", "submit", "merkle", "--leaf", &new_leaf(), "--leaf-index", "0"]);
    }
    let first = succeeded(&["task", "list", "--limit", "1"]);
    let next = first.lines().last().unwrap().trim();
    let words: Vec<&str> = next.strip_prefix("zkpnet ").unwrap().split(' ').collect();
    let second = succeeded(&words);
    let id = |page: &str| page.lines().nth(1).unwrap().split(' ').next().unwrap().to_owned();
    assert_ne!(id(&first), id(&second));
    let all = succeeded(&["task", "list", "--all", "--limit", "50"]);
    assert!(all.contains(&id(&first)) && all.contains(&id(&second)), "{all}");
    assert!(!all.contains("--cursor"), "{all}");
}

#[test]
fn without_a_terminal_a_command_is_silent_while_it_waits() {
    let leaf = new_leaf();
    let output =
        run(&["task", "submit", "merkle", "--leaf", &leaf, "--leaf-index", "0", "--wait", "60s"]);
    assert_eq!(output.status.code(), Some(0), "{}", said(&output));
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
}

#[test]
fn the_service_may_be_named_before_the_command_and_without_http() {
    let address = Service::shared().addr.to_string();
    for args in [["--server", &address, "task", "list"], ["task", "list", "--server", &address]] {
        let output =
            command(&args).env("ZKPNET_SERVER", "http://127.0.0.1:9").bounded_output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{}", said(&output));
    }
    let output = run(&["--server", &address, "config", "check"]);
    assert_eq!(output.status.code(), Some(2), "it asks no service: {}", said(&output));
}

/// scripts/release.sh takes the second word for the version.
#[test]
fn the_version_comes_first_and_what_was_built_below() {
    let version = format!("zkpnet {}\n", env!("CARGO_PKG_VERSION"));
    assert_eq!(succeeded(&["-V"]), version);
    let long = succeeded(&["--version"]);
    assert!(long.starts_with(&version), "{long}");
    assert!(long.contains("\nportable ") && long.contains("\nprover uses "), "{long}");
}

#[test]
fn a_root_is_computed_without_the_service_and_its_path_submitted() {
    let folder = tempfile::tempdir().unwrap();
    let lines = in_folder(&folder, "leaves.txt", "0x1234\n\n  0x5678\n0x9abc");
    let array = in_folder(&folder, "leaves.json", r#" ["0x1234", "0x5678", "0x9abc"]"#);
    let root = succeeded(&["merkle", "root", text(&lines)]);
    assert!(root.starts_with("0x11cd043d") && root.len() == 67, "{root}");
    assert_eq!(succeeded(&["merkle", "root", text(&array)]), root);
    let response = succeeded(&["merkle", "root", text(&lines), "--output", "json"]);
    let response: Value = serde_json::from_str(&response).unwrap();
    assert_eq!(response, serde_json::json!({"root": root.trim(), "depth": 2}));

    let opened = succeeded(&["merkle", "root", text(&lines), "--index", "1"]);
    assert!(opened.contains(root.trim()) && opened.contains("depth 2"), "{opened}");
    let opened = succeeded(&["merkle", "root", text(&array), "--index", "1", "--output", "json"]);
    let path = in_folder(&folder, "path.json", &opened);
    succeeded(&["task", "submit", "merkle", "--path-file", text(&path)]);
}

#[test]
fn a_wrong_leaf_in_a_file_is_named_by_its_line_and_not_repeated() {
    let folder = tempfile::tempdir().unwrap();
    let secret = "5ec2e7";
    for (content, reason) in [
        (format!("0x1\n\n0x{secret}g\n"), "line 3: character 7 after 0x is not a hex digit"),
        (format!("[\n\"0x1\",\n\"{secret}\"]"), "at line 3: must begin with 0x"),
        (format!("[\n\"0x1\",\n\"0x{secret}\""), "at line 3"),
        (String::new(), "at least one leaf"),
    ] {
        let file = in_folder(&folder, "leaves", &content);
        let output = run(&["merkle", "root", text(&file)]);
        let said = said(&output);
        assert_eq!(output.status.code(), Some(2), "{said}");
        assert!(said.contains(reason) && !said.contains(secret), "{said}");
    }
}

#[test]
fn a_refusal_is_told_with_its_reason_and_request_and_exits_1() {
    let output = run(&["task", "submit", "merkle", "--leaf", "0x123...", "--leaf-index", "0"]);
    assert_eq!(output.status.code(), Some(1));
    let said = said(&output);
    assert!(
        said.starts_with(
            "error: leaves[0]: character 4 after 0x is not a hex digit (400 invalid_field"
        ),
        "{said}"
    );
    assert!(said.contains("request "), "{said}");
}

#[test]
fn a_service_that_is_not_there_exits_3_and_wrong_usage_2() {
    let output = command(&["task", "list"])
        .env("ZKPNET_SERVER", "http://127.0.0.1:9")
        .bounded_output()
        .unwrap();
    assert_eq!(output.status.code(), Some(3), "{}", said(&output));
    let output = run(&["task", "list", "--server", "nowhere"]);
    assert_eq!(output.status.code(), Some(2), "{}", said(&output));
    assert_eq!(run(&["task", "frobnicate"]).status.code(), Some(2));
}

#[test]
fn a_health_check_exits_0_for_a_node_that_lives_and_1_for_none() {
    assert_eq!(run(&["healthcheck"]).status.code(), Some(0));
    assert_eq!(run(&["healthcheck", "--ready"]).status.code(), Some(0));
    assert_eq!(run(&["healthcheck", "--server", "http://127.0.0.1:9"]).status.code(), Some(1));
}

#[test]
fn a_configuration_is_checked_and_all_its_errors_are_told() {
    let folder = tempfile::tempdir().unwrap();
    let right = in_folder(&folder, "right.yaml", "http:\n  port: 8123\n");
    assert!(
        succeeded(&["config", "check", "--role", "dev", "--config", text(&right)])
            .contains("port: 8123")
    );
    let wrong = in_folder(&folder, "wrong.yaml", "http:\n  prot: 8123\n  wait_max: soon\n");
    let output = run(&["config", "check", "--config", text(&wrong)]);
    assert_eq!(output.status.code(), Some(2));
    let said = said(&output);
    assert!(said.lines().filter(|line| line.starts_with("error: ")).count() == 2, "{said}");
}

/// systemd does not restart a process that exits with 2 (config/systemd).
#[test]
fn a_missing_file_is_named_by_the_check_and_by_the_node_and_both_end_with_2() {
    let folder = tempfile::tempdir().unwrap();
    let missing = folder.path().join("no-token");
    let content = format!(
        "cluster:\n  token_file: {}\nstorage:\n  data_dir: {}\n",
        text(&missing),
        text(folder.path())
    );
    let config = in_folder(&folder, "coordinator.yaml", &content);
    for args in [&["config", "check", "--role", "coordinator"][..], &["coordinator"]] {
        let output = run(&[args, &["--config", text(&config)]].concat());
        let said = said(&output);
        assert_eq!(output.status.code(), Some(2), "{said}");
        assert!(said.contains("cluster.token_file") && said.contains(text(&missing)), "{said}");
    }
}

/// Two keys are in one line after `cat new.key >> data.key` if the last line of the file had no
/// line end.
#[test]
fn a_data_key_file_that_no_node_would_take_is_found_by_the_check() {
    let folder = tempfile::tempdir().unwrap();
    let check = |keys: &str| {
        let keys = in_folder(&folder, "data.key", keys);
        let data = text(folder.path()).to_owned();
        let content = format!("storage:\n  key_file: {}\n  data_dir: {data}\n", text(&keys));
        let config = in_folder(&folder, "dev.yaml", &content);
        run(&["config", "check", "--role", "dev", "--config", text(&config)])
    };
    let [old, new] = ["1".repeat(64), "2".repeat(64)];
    assert_eq!(check(&format!("{old}\n{new}\n")).status.code(), Some(0));
    let output = check(&format!("{old}{new}\n"));
    assert_eq!(output.status.code(), Some(2), "{}", said(&output));
    assert!(said(&output).contains("on each line"), "{}", said(&output));
}

#[test]
fn a_reader_who_leaves_early_is_no_error() {
    let mut child = command(&["circuit", "list"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = zkpnet_test_support::finish(child).unwrap();
    assert_eq!((output.status.code(), said(&output).as_str()), (Some(0), ""));
}

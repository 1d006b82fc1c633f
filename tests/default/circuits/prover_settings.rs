//! What a prover keeps across a restart, and which instructions it uses.

use crate::circuits::{CURVES, DevNode, add, age_check, prove, succeeded, task};
use std::fs;
use std::path::Path;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::system::is_kept;
use zkpnet_test_support::{said_with, zkpnet};

/// Starts a node, and proves `age_check` from its inputs.
fn proving(folder: &Path, settings: &[(&str, &str)]) -> DevNode {
    let node = DevNode::start(folder, settings);
    succeeded(&mut add(&node.client, "age", "bn128", Some(&age_check("bn128", "circuit.zkey"))));
    task(&prove(&node.client, "age", &age_check("bn128", "input.json")));
    node
}

#[test]
#[ignore = "is slow"]
fn a_restart_uses_the_compiled_generator_unless_it_was_changed() {
    let folder = tempfile::tempdir().unwrap();
    let cache = folder.path().join("generator-cache");
    proving(folder.path(), &[("ZKPNET_PROVER__GENERATOR_CACHE_BYTES_MAX", "0B")]).kill();
    assert!(!cache.exists());
    proving(folder.path(), &[]).kill();
    let mut paths = fs::read_dir(&cache).unwrap().map(|entry| entry.unwrap().path());
    let entry =
        paths.find(|path| !path.ends_with("secret") && !path.ends_with(".gitignore")).unwrap();
    let restart = || proving(folder.path(), &[]).kill();
    assert!(is_kept(&entry, restart));
    fs::write(&entry, [0; 4096]).unwrap();
    assert!(!is_kept(&entry, restart));
}

#[test]
#[ignore = "is slow"]
fn a_setting_turns_the_vector_instructions_off() {
    let folder = tempfile::tempdir().unwrap();
    let node = proving(folder.path(), &[("ZKPNET_PROVER__INSTRUCTIONS", "portable")]);
    let log = node.said();
    assert!(log.contains("no vector instructions") && !log.contains("wrong results"), "{log}");
    for (curve, _) in CURVES {
        let offline = |instructions: &str| {
            let mut command = zkpnet();
            command.current_dir(folder.path()).env("ZKPNET_PROVER__INSTRUCTIONS", instructions);
            let files = ["circuit.zkey", "circuit.wtns"].map(|file| age_check(curve, file));
            command.args(["groth16", "prove"]).args(files).bounded_output().unwrap()
        };
        for instructions in ["auto", "avx2", "portable"] {
            assert!(!said_with(0, &offline(instructions)).contains("wrong results"));
        }
        assert!(said_with(1, &offline("neon")).contains("auto, avx2 or portable"));
    }
}

#[test]
fn without_a_card_only_what_demands_one_fails_and_names_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let run = |device: &str, words: &[&str]| {
        let mut command = zkpnet();
        command.current_dir(folder.path()).env("ZKPNET_PROVER__DEVICE", device);
        command.env("CUDA_VISIBLE_DEVICES", "").args(words).bounded_output().unwrap()
    };
    let [key, witness] = ["circuit.zkey", "circuit.wtns"].map(|file| age_check("bn128", file));
    let prove = ["groth16", "prove", key.to_str().unwrap(), witness.to_str().unwrap()];
    for words in [&prove[..], &["gpu", "check"], &["dev", "--http-port", "0"]] {
        let refusal = said_with(1, &run("gpu", words));
        assert!(refusal.contains("NVIDIA's driver"), "{refusal}");
        assert!(!run("cuda", words).status.success());
    }
    assert!(said_with(1, &run("cuda", &prove)).contains("auto, cpu, gpu or cards such as gpu:0,2"));
    assert!(said_with(2, &run("cpu", &["gpu", "check"])).contains("ZKPNET_PROVER__DEVICE is cpu"));
    assert!(!folder.path().join("proof.json").exists());
    for device in ["auto", "cpu"] {
        assert_eq!(said_with(0, &run(device, &prove)).trim(), "");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn the_check_of_the_instructions_leaves_the_threads_to_their_setting() {
    let folder = tempfile::tempdir().unwrap();
    let node = proving(folder.path(), &[("ZKPNET_PROVER__THREADS", "3")]);
    let threads = fs::read_dir(format!("/proc/{}/task", node.id())).unwrap().flatten();
    let names = threads.filter_map(|thread| fs::read_to_string(thread.path().join("comm")).ok());
    assert_eq!(names.filter(|name| name == "keys-2\n").count(), 1);
}

/// The allocator must not forbid them, because the prover asks for them.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
fn a_node_that_proves_may_have_huge_pages() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let setting = |process: u32| {
        let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap();
        status.lines().find(|line| line.starts_with("THP_enabled:")).map(str::to_owned)
    };
    assert_eq!(setting(node.id()), setting(std::process::id()));
}

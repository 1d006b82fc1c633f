//! The commands keep compiled generators in the user's cache folder.

use super::Folder;
use std::fs;
use std::path::PathBuf;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::said_with;
use zkpnet_test_support::system::{is_kept, set_mode};

/// Runs a command, with only these variables to find the cache. Each names a path in the folder.
fn run(folder: &Folder, line: &str, variables: &[(&str, &str)]) {
    let mut command = folder.command(line);
    for name in ["ZKPNET_NO_CACHE", "XDG_CACHE_HOME", "LOCALAPPDATA", "HOME"] {
        command.env_remove(name);
    }
    command.envs(variables.iter().map(|(name, path)| (name, folder.path(path))));
    assert_eq!(said_with(0, &command.bounded_output().unwrap()).trim(), "");
}

fn entries(folder: &Folder, cache: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder.path(cache)).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| !path.ends_with("secret")).collect()
}

#[test]
fn both_commands_share_an_entry_and_replace_a_damaged_one() {
    let folder = Folder::with_circuit("bn128");
    let home = [("HOME", "")];
    run(&folder, "wtns calculate", &home);
    let [entry] = entries(&folder, ".cache/zkpnet").try_into().unwrap();
    let prove =
        || run(&folder, "groth16 fullprove input.json circuit.wasm circuit_final.zkey", &home);
    assert!(is_kept(&entry, prove));
    fs::write(&entry, [0; 4096]).unwrap();
    assert!(!is_kept(&entry, prove));
    run(&folder, "wtns calculate", &[home[0], ("XDG_CACHE_HOME", "other")]);
    assert_eq!(entries(&folder, "other/zkpnet").len(), 1);
    if cfg!(windows) {
        run(&folder, "wtns calculate", &[home[0], ("LOCALAPPDATA", "local")]);
        assert_eq!(entries(&folder, "local/zkpnet").len(), 1);
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: file modes")]
fn commands_work_without_a_cache() {
    let folder = Folder::with_circuit("bn128");
    fs::create_dir(folder.path("zkpnet")).unwrap();
    set_mode(folder.path("zkpnet"), 0o777);
    run(&folder, "wtns calculate", &[]);
    for variable in [("HOME", "missing"), ("XDG_CACHE_HOME", "input.json"), ("XDG_CACHE_HOME", "")]
    {
        run(&folder, "wtns calculate", &[variable]);
    }
    let mut off = folder.command("wtns calculate");
    off.env("ZKPNET_NO_CACHE", "1").env("XDG_CACHE_HOME", folder.path("missing"));
    said_with(0, &off.bounded_output().unwrap());
    assert!(!folder.path("missing").exists() && entries(&folder, "zkpnet").is_empty());
}

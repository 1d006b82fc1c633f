//! The commands keep compiled generators in the user's cache folder.

use super::Folder;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::PathBuf;
use zkpnet_test_support::said_with;

/// Runs a command, with only these variables to find the cache. Each names a path in the folder.
fn run(folder: &Folder, line: &str, variables: &[(&str, &str)]) {
    let mut command = folder.command(line);
    command.env_remove("ZKPNET_NO_CACHE").env_remove("HOME").env_remove("XDG_CACHE_HOME");
    command.envs(variables.iter().map(|(name, path)| (name, folder.path(path))));
    assert_eq!(said_with(0, &command.output().unwrap()).trim(), "");
}

fn entries(folder: &Folder, cache: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder.path(cache)).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| !path.ends_with("secret")).collect()
}

#[test]
fn both_commands_share_an_entry_and_replace_a_damaged_one() {
    let (folder, home) = (Folder::with_circuit("bn128"), [("HOME", "")]);
    run(&folder, "wtns calculate", &home);
    let [entry] = entries(&folder, ".cache/zkpnet").try_into().unwrap();
    let is_kept = || {
        // While the file is open, no other one gets its number.
        let before = File::open(&entry).unwrap();
        run(&folder, "groth16 fullprove input.json circuit.wasm circuit_final.zkey", &home);
        fs::metadata(&entry).unwrap().ino() == before.metadata().unwrap().ino()
    };
    assert!(is_kept());
    fs::write(&entry, [0; 4096]).unwrap();
    assert!(!is_kept());
    run(&folder, "wtns calculate", &[home[0], ("XDG_CACHE_HOME", "other")]);
    assert_eq!(entries(&folder, "other/zkpnet").len(), 1);
}

#[test]
fn commands_work_without_a_cache() {
    let folder = Folder::with_circuit("bn128");
    fs::create_dir(folder.path("zkpnet")).unwrap();
    fs::set_permissions(folder.path("zkpnet"), Permissions::from_mode(0o777)).unwrap();
    run(&folder, "wtns calculate", &[]);
    for variable in [("HOME", "missing"), ("XDG_CACHE_HOME", "input.json"), ("XDG_CACHE_HOME", "")]
    {
        run(&folder, "wtns calculate", &[variable]);
    }
    let mut off = folder.command("wtns calculate");
    off.env("ZKPNET_NO_CACHE", "1").env("XDG_CACHE_HOME", folder.path("missing"));
    said_with(0, &off.output().unwrap());
    assert!(!folder.path("missing").exists() && entries(&folder, "zkpnet").is_empty());
}

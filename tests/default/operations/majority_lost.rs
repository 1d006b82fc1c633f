//! Backups from the files of a coordinator that does not run: the way to recover when a majority is
//! lost.

use crate::operations::hosts::{Hosts, KILL};
use crate::operations::support::lab::{JoinMode, Lab, inspected, submit_until_taken};
use crate::operations::support::{manual_steps, said_with, zkpnet};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Output;
use zkpnet_test_support::Bounded as _;

fn from_files(folder: &Path, out: &Path) -> Output {
    let mut command = zkpnet();
    command.args(["cluster", "backup", "--from-data-dir"]).arg(folder).arg("--out").arg(out);
    command.bounded_output().unwrap()
}

fn hashes(folder: &Path, into: &mut BTreeMap<PathBuf, blake3::Hash>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            hashes(&path, into);
        } else {
            into.insert(path.clone(), blake3::hash(&std::fs::read(&path).unwrap()));
        }
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: host setup")]
#[cfg_attr(target_os = "linux", ignore = "is slow")]
fn the_files_of_one_killed_coordinator_hold_every_task_that_it_had_to_confirm() {
    let hosts = Hosts::start();
    let mut tasks = hosts.submit();
    hosts.assert_proves(&tasks);
    let data = hosts.deployment.path("H1/var/lib/zkp");
    for out in [&hosts.deployment.path("running.zkpbak"), Path::new("-")] {
        let running = said_with(2, &from_files(&data.join("raft"), out));
        assert!(running.contains("another zkpnet process uses"), "{running}");
    }
    // With one of three gone, both others must store each task before it is acknowledged.
    hosts.on(&["H3"], KILL);
    tasks.extend(hosts.submit());
    hosts.on(&["H1", "H2"], KILL);
    hosts.on(&["H2", "H3"], "rm -r /var/lib/zkp/*");

    let mut before = BTreeMap::new();
    let mut after = BTreeMap::new();
    hashes(&data, &mut before);
    let [backup] = manual_steps("backup.md", "## The majority is lost");
    hosts.on(&["H1"], &backup);
    hashes(&data, &mut after);
    assert_eq!(before, after, "the survivor's files were changed");
    hosts.restore(&tasks);
}

#[test]
fn a_stopped_coordinator_gives_the_state_that_it_was_stopped_with() {
    let lab = Lab::new();
    let host = lab.host("coordinator-1", "one");
    let process = lab.coordinator(&host, &JoinMode::Founds(std::slice::from_ref(&host)));
    lab.ready(&host);
    let task = submit_until_taken(&host.client(), 1);
    process.stop();
    let file = lab.path("stopped.zkpbak");
    let without = zkpnet()
        .args(["cluster", "backup", "--without-keys", "--from-data-dir"])
        .arg(host.raft_dir())
        .arg("--out")
        .arg(&file)
        .bounded_output()
        .unwrap();
    said_with(0, &without);
    let new = lab.host("coordinator-9", "nine");
    let said = said_with(0, &lab.restore(&file, &new));
    assert_eq!(
        inspected(&host.raft_dir())["state_hash"],
        inspected(&new.raft_dir())["state_hash"],
        "{said}"
    );
    let _one = lab.coordinator(&new, &JoinMode::Has);
    lab.ready(&new);
    let response = new.client().get(&format!("/api/v1/tasks/{task}")).unwrap();
    assert_eq!(response.body["status"], "pending", "{response:?}");
}

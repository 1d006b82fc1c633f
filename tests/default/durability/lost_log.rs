//! A coordinator whose log is deleted, moved or replaced acknowledges nothing, keeps running, and
//! can be backed up.

use crate::durability::support::lab::{Host, JoinMode, Lab, Load, submit, submit_to_leader};
use crate::durability::support::system::set_mode;
use crate::durability::support::{Process, poll_until, said_with, zkpnet};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;

fn health(host: &Host) -> Value {
    host.client().get("/health").unwrap().body
}

fn until_reported(host: &Host, is_lost: bool) {
    poll_until("the finding to change", || {
        let is_own =
            |finding: &Value| finding["code"] == "log_lost" && finding["member"] == *host.name;
        let found = health(host)["findings"].as_array().is_some_and(|all| all.iter().any(is_own));
        (found == is_lost).then_some(())
    });
    assert_eq!(host.client().get("/livez").unwrap().status, 200);
}

/// Restores a backup of `from`, which must have all these tasks. Returns the new coordinator.
fn restored(lab: &Lab, from: &Host, name: &str, tasks: &[String]) -> (Host, Process) {
    let file = lab.path(&format!("{name}.zkpbak"));
    let new = lab.host("restored", name);
    said_with(0, &lab.backup(from, &file));
    said_with(0, &lab.restore(&file, &new));
    let process = lab.coordinator(&new, &JoinMode::Has);
    lab.ready(&new);
    for task in tasks {
        assert_eq!(
            new.client().get(&format!("/api/v1/tasks/{task}")).unwrap().status,
            200,
            "{name}"
        );
    }
    (new, process)
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: moves or deletes open databases")]
#[cfg_attr(unix, ignore = "is slow")]
fn no_kind_of_loss_lets_a_single_coordinator_acknowledge_the_next_task() {
    let lab = Lab::new();
    let mut hosts = lab.hosts(1, "node");
    let mut process = lab.coordinator(&hosts[0], &JoinMode::Founds(&hosts));
    let mut tasks = vec![submit_to_leader(&hosts, 0)];
    let aside = lab.path("aside");
    let mut numbers = 1..;
    for (name, is_copied_back) in
        [("raft", false), ("raft/raft.redb", true), ("raft/raft.journal", true)]
    {
        let path = hosts[0].data.join(name);
        fs::rename(&path, &aside).unwrap();
        if is_copied_back {
            fs::copy(&aside, &path).unwrap();
        }
        assert_eq!(submit(&hosts[0].client(), numbers.next().unwrap()), None, "{name}");
        until_reported(&hosts[0], true);
        fs::rename(&aside, &path).unwrap();
        until_reported(&hosts[0], false);
        tasks.push(submit_to_leader(&hosts, numbers.next().unwrap()));
    }
    // A new node begins without its journal. Until it has a record, an older copy loses nothing.
    poll_until("the journal to be used", || {
        tasks.push(submit_to_leader(&hosts, numbers.next().unwrap()));
        let journal = fs::read(hosts[0].raft_dir().join("raft.journal")).unwrap();
        journal.iter().any(|byte| *byte != 0).then_some(())
    });
    // These keep the inode.
    let older = |path: &Path| fs::copy(&aside, path).map(drop).unwrap();
    let junk = |path: &Path| fs::write(path, "junk").unwrap();
    for (name, overwrite) in [("raft.journal", &older as &dyn Fn(&Path)), ("raft.redb", &junk)] {
        let path = hosts[0].raft_dir().join(name);
        fs::copy(&path, &aside).unwrap();
        tasks.push(submit_to_leader(&hosts, numbers.next().unwrap()));
        overwrite(&path);
        assert_eq!(submit(&hosts[0].client(), numbers.next().unwrap()), None, "{name}");
        until_reported(&hosts[0], true);
        let (host, new) = restored(&lab, &hosts[0], name, &tasks);
        hosts[0] = host;
        std::mem::replace(&mut process, new).stop();
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: moves or deletes open databases")]
#[cfg_attr(unix, ignore = "is slow")]
fn three_coordinators_lose_their_folders_one_by_one_and_no_acknowledged_task() {
    let lab = Lab::new();
    let mut hosts = lab.hosts(3, "node");
    let start = |host| lab.coordinator(host, &JoinMode::Founds(&hosts));
    let mut processes: Vec<Process> = hosts.iter().map(start).collect();
    lab.has_three_voters(&hosts[0]);
    let load = Load::start(hosts.iter().map(Host::client).collect());
    let more_tasks = || {
        let due = load.taken().len() + 5;
        poll_until("more tasks", || (load.taken().len() >= due).then_some(()));
    };
    let leads = |host: &Host| health(host)["raft"]["is_leader"] == true;
    more_tasks();

    // The leader is first. The other two go on, and a backup of it has their tasks, too.
    hosts.sort_by_cached_key(|host| !leads(host));
    fs::remove_dir_all(hosts[0].raft_dir()).unwrap();
    assert_eq!(submit(&hosts[0].client(), 1), None);
    more_tasks();
    until_reported(&hosts[0], true);
    let mut tasks: Vec<String> = load.stop().into_iter().map(|(_, task)| task).collect();
    restored(&lab, &hosts[0], "one-lost", &tasks);

    // The follower is next, and gives the new leader no majority.
    tasks.push(submit_to_leader(&hosts, 2));
    hosts[1..].sort_by_cached_key(leads);
    fs::remove_dir_all(hosts[1].raft_dir()).unwrap();
    assert_eq!(submit(&hosts[2].client(), 3), None);
    poll_until("no leader", || (!hosts.iter().any(leads)).then_some(()));
    restored(&lab, &hosts[2], "two-lost", &tasks);

    fs::remove_dir_all(hosts[2].raft_dir()).unwrap();
    until_reported(&hosts[2], true);
    restored(&lab, &hosts[0], "all-lost", &tasks);
    processes.drain(1..).for_each(Process::stop);
    hosts.sort_by_key(|host| host.name.clone());
    let said = said_with(0, &lab.backup(&hosts[0], &lab.path("alone.zkpbak")));
    assert!(said.contains("coordinator-2 does not answer"), "{said}");
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: moves or deletes open databases")]
fn deleted_snapshots_and_a_deleted_ledger_are_rebuilt() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "node");
    let often = [("ZKPNET_RAFT__SNAPSHOT_ENTRIES", "20".to_owned())];
    let process = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &often);
    let tasks: Vec<String> = (0..20).map(|number| submit_to_leader(&hosts, number)).collect();
    let built = |times| {
        let count = || process.said().matches("built a snapshot").count();
        poll_until("a snapshot", || (count() >= times).then_some(()));
    };
    built(1);
    fs::rename(hosts[0].raft_dir().join("snapshots"), lab.path("aside")).unwrap();
    fs::remove_file(hosts[0].raft_dir().join("ledger.redb")).unwrap();
    built(2);
    let last = submit_to_leader(&hosts, 100);
    process.kill();
    let _process = lab.coordinator(&hosts[0], &JoinMode::Has);
    lab.ready(&hosts[0]);
    for task in [&tasks[0], &last] {
        assert_eq!(hosts[0].client().get(&format!("/api/v1/tasks/{task}")).unwrap().status, 200);
    }
}

#[test]
#[ignore = "needs root and setpriv"]
fn a_log_that_the_next_start_could_not_open_is_reported_and_still_used() {
    let lab = Lab::new();
    let mut confined = Command::new("setpriv");
    confined.args(["--bounding-set=-all", "--inh-caps=-all"]).arg(zkpnet().get_program());
    let hosts = lab.hosts(1, "node");
    let _process = lab.coordinator_of(confined, &hosts[0], &JoinMode::Founds(&hosts), &[]);
    lab.ready(&hosts[0]);
    for (number, mode, is_reported) in [(0, 0o400, true), (1, 0o600, false)] {
        let log = hosts[0].raft_dir().join("raft.redb");
        set_mode(log, mode);
        poll_until("the finding to change", || {
            (health(&hosts[0]).to_string().contains("raft.data_dir") == is_reported).then_some(())
        });
        submit_to_leader(&hosts, number);
    }
}

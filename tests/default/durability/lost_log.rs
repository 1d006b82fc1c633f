//! A coordinator whose log is deleted, moved or replaced acknowledges nothing, keeps running, and
//! can be backed up.

use crate::durability::support::lab::{Entrance, Lab, Load, Place, submit, submit_to_leader};
use crate::durability::support::system::set_mode;
use crate::durability::support::{Process, poll_until, said_with, zkpnet};
use serde_json::Value;
use std::fs;
use std::path::Path;
use std::process::Command;

fn health(place: &Place) -> Value {
    place.client().get("/health").unwrap().body
}

fn until_reported(place: &Place, is_lost: bool) {
    poll_until("the finding to change", || {
        let is_own = |it: &Value| it["code"] == "log_lost" && it["member"] == *place.name;
        let found = health(place)["findings"].as_array().is_some_and(|all| all.iter().any(is_own));
        (found == is_lost).then_some(())
    });
    assert_eq!(place.client().get("/livez").unwrap().status, 200);
}

/// Restores a backup of `from`, which must have all these tasks. Returns the new coordinator.
fn restored(lab: &Lab, from: &Place, name: &str, tasks: &[String]) -> (Place, Process) {
    let (file, new) = (lab.path(&format!("{name}.zkpbak")), lab.place("restored", name));
    said_with(0, &lab.backup(from, &file));
    said_with(0, &lab.restore(&file, &new));
    let process = lab.coordinator(&new, &Entrance::Has);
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
    let mut places = lab.places(1, "node");
    let mut process = lab.coordinator(&places[0], &Entrance::Founds(&places));
    let mut tasks = vec![submit_to_leader(&places, 0)];
    let (aside, mut numbers) = (lab.path("aside"), 1..);
    for (name, is_copied_back) in
        [("raft", false), ("raft/raft.redb", true), ("raft/raft.journal", true)]
    {
        let path = places[0].data.join(name);
        fs::rename(&path, &aside).unwrap();
        if is_copied_back {
            fs::copy(&aside, &path).unwrap();
        }
        assert_eq!(submit(&places[0].client(), numbers.next().unwrap()), None, "{name}");
        until_reported(&places[0], true);
        fs::rename(&aside, &path).unwrap();
        until_reported(&places[0], false);
        tasks.push(submit_to_leader(&places, numbers.next().unwrap()));
    }
    // A new node begins without its journal. Until it has a record, an older copy loses nothing.
    poll_until("the journal to be used", || {
        tasks.push(submit_to_leader(&places, numbers.next().unwrap()));
        let journal = fs::read(places[0].raft_dir().join("raft.journal")).unwrap();
        journal.iter().any(|byte| *byte != 0).then_some(())
    });
    // These keep the inode.
    let older = |path: &Path| fs::copy(&aside, path).map(drop).unwrap();
    let junk = |path: &Path| fs::write(path, "junk").unwrap();
    for (name, overwrite) in [("raft.journal", &older as &dyn Fn(&Path)), ("raft.redb", &junk)] {
        let path = places[0].raft_dir().join(name);
        fs::copy(&path, &aside).unwrap();
        tasks.push(submit_to_leader(&places, numbers.next().unwrap()));
        overwrite(&path);
        assert_eq!(submit(&places[0].client(), numbers.next().unwrap()), None, "{name}");
        until_reported(&places[0], true);
        let (place, new) = restored(&lab, &places[0], name, &tasks);
        places[0] = place;
        std::mem::replace(&mut process, new).stop();
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: moves or deletes open databases")]
#[cfg_attr(unix, ignore = "is slow")]
fn three_coordinators_lose_their_folders_one_by_one_and_no_acknowledged_task() {
    let lab = Lab::new();
    let mut places = lab.places(3, "node");
    let start = |place| lab.coordinator(place, &Entrance::Founds(&places));
    let mut processes: Vec<Process> = places.iter().map(start).collect();
    lab.has_three_voters(&places[0]);
    let load = Load::start(places.iter().map(Place::client).collect());
    let more_tasks = || {
        let due = load.taken().len() + 5;
        poll_until("more tasks", || (load.taken().len() >= due).then_some(()));
    };
    let leads = |place: &Place| health(place)["raft"]["is_leader"] == true;
    more_tasks();

    // The leader is first. The other two go on, and a backup of it has their tasks, too.
    places.sort_by_cached_key(|place| !leads(place));
    fs::remove_dir_all(places[0].raft_dir()).unwrap();
    assert_eq!(submit(&places[0].client(), 1), None);
    more_tasks();
    until_reported(&places[0], true);
    let mut tasks: Vec<String> = load.stop().into_iter().map(|(_, task)| task).collect();
    restored(&lab, &places[0], "one-lost", &tasks);

    // The follower is next, and gives the new leader no majority.
    tasks.push(submit_to_leader(&places, 2));
    places[1..].sort_by_cached_key(leads);
    fs::remove_dir_all(places[1].raft_dir()).unwrap();
    assert_eq!(submit(&places[2].client(), 3), None);
    poll_until("no leader", || (!places.iter().any(leads)).then_some(()));
    restored(&lab, &places[2], "two-lost", &tasks);

    fs::remove_dir_all(places[2].raft_dir()).unwrap();
    until_reported(&places[2], true);
    restored(&lab, &places[0], "all-lost", &tasks);
    processes.drain(1..).for_each(Process::stop);
    places.sort_by_key(|place| place.name.clone());
    let said = said_with(0, &lab.backup(&places[0], &lab.path("alone.zkpbak")));
    assert!(said.contains("coordinator-2 does not answer"), "{said}");
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: moves or deletes open databases")]
fn deleted_snapshots_and_a_deleted_ledger_are_rebuilt() {
    let lab = Lab::new();
    let places = lab.places(1, "node");
    let often = [("ZKPNET_RAFT__SNAPSHOT_ENTRIES", "20".to_owned())];
    let process = lab.coordinator_with(&places[0], &Entrance::Founds(&places), &often);
    let tasks: Vec<String> = (0..20).map(|number| submit_to_leader(&places, number)).collect();
    let built = |times| {
        let count = || process.said().matches("built a snapshot").count();
        poll_until("a snapshot", || (count() >= times).then_some(()));
    };
    built(1);
    fs::rename(places[0].raft_dir().join("snapshots"), lab.path("aside")).unwrap();
    fs::remove_file(places[0].raft_dir().join("ledger.redb")).unwrap();
    built(2);
    let last = submit_to_leader(&places, 100);
    process.kill();
    let _process = lab.coordinator(&places[0], &Entrance::Has);
    lab.ready(&places[0]);
    for task in [&tasks[0], &last] {
        assert_eq!(places[0].client().get(&format!("/api/v1/tasks/{task}")).unwrap().status, 200);
    }
}

#[test]
#[ignore = "needs root and setpriv"]
fn a_log_that_the_next_start_could_not_open_is_reported_and_still_used() {
    let (lab, mut confined) = (Lab::new(), Command::new("setpriv"));
    confined.args(["--bounding-set=-all", "--inh-caps=-all"]).arg(zkpnet().get_program());
    let places = lab.places(1, "node");
    let _process = lab.coordinator_of(confined, &places[0], &Entrance::Founds(&places), &[]);
    lab.ready(&places[0]);
    for (number, mode, is_reported) in [(0, 0o400, true), (1, 0o600, false)] {
        let log = places[0].raft_dir().join("raft.redb");
        set_mode(log, mode);
        poll_until("the finding to change", || {
            (health(&places[0]).to_string().contains("raft.data_dir") == is_reported).then_some(())
        });
        submit_to_leader(&places, number);
    }
}

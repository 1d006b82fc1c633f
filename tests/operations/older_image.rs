//! A member returns with an older disk image while no member that knows better is running.

use crate::support::lab::{Entrance, Lab, Place, submit, submit_to_leader};
use crate::support::{LIMIT, Process, poll_until, said_with, succeeded, zkpnet};
use std::process::Command;

#[test]
fn the_coordinator_with_the_lost_task_stops_and_keeps_it() {
    let lab = Lab::new();
    let places = lab.places(3, "node");
    let mut all: Vec<_> =
        places.iter().map(|place| lab.coordinator(place, &Entrance::Founds(&places))).collect();
    lab.has_three_voters(&places[0]);
    all.pop().unwrap().kill();
    all[1].signal("STOP");
    succeeded(Command::new("cp").arg("-a").arg(&places[1].data).arg(lab.path("image")));
    all[1].signal("CONT");
    let raft = |at: usize| places[at].client().get("/health").map(|it| it.body["raft"].clone());
    let task = poll_until("the first node to take a task", || {
        lab.operate(&places[0], &["transfer-leader", "coordinator-1"]);
        Some(format!("/api/v1/tasks/{}", submit(&places[0].client(), 1)?))
    });
    let status = |place: &Place| {
        let status = || place.client().get(&task).ok().map(|answer| answer.status);
        poll_until("a read", || status().filter(|status| *status != 503))
    };
    // The next entry makes the commit durable. The journal's own note would race with the kill.
    submit_to_leader(&places[..2], 2);
    let term = raft(0).unwrap()["term"].as_u64().unwrap();
    all.into_iter().for_each(Process::kill);

    std::fs::remove_dir_all(&places[1].data).unwrap();
    std::fs::rename(lab.path("image"), &places[1].data).unwrap();
    let _others = [1, 2].map(|at| lab.coordinator(&places[at], &Entrance::Has));
    // Otherwise the first node could be elected, and the other two would stop.
    poll_until("a later term", || {
        lab.operate(&places[2], &["transfer-leader"]);
        (raft(2).ok()?["term"].as_u64()? > term).then_some(())
    });
    assert_eq!(status(&places[2]), 404);
    let mut witness = lab.coordinator(&places[0], &Entrance::Has);
    assert!(!witness.wait(LIMIT).success());
    assert!(witness.said().contains("the cluster has lost acknowledged entries"));
    assert_eq!(lab.coordinator(&places[0], &Entrance::Has).wait(LIMIT).code(), Some(2));
    poll_until("a failed check", || {
        (!lab.operate(&places[2], &["status", "--strict"]).status.success()).then_some(())
    });

    let (file, rescued) = (lab.path("lost.zkpbak"), lab.place("coordinator-1", "rescued"));
    let backup = ["cluster", "backup", "--from-data-dir"];
    succeeded(zkpnet().args(backup).arg(places[0].raft_dir()).arg("--out").arg(&file));
    said_with(0, &lab.restore(&file, &rescued));
    let _rescued = lab.coordinator(&rescued, &Entrance::Has);
    assert_eq!(status(&rescued), 200);
}

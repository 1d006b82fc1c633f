//! The coordinators' disks are nearly full.

use crate::scenarios::support::disk::SmallDisk;
use crate::scenarios::support::{Cluster, LIMIT, Load, Plan, checks, hold_for, poll_until};
use serde_json::json;
use std::time::Duration;

/// A cluster whose coordinators accept tasks while 48 MiB of their 192 MiB are free.
fn with_small_disks() -> Cluster {
    let plan = Plan {
        coordinator_variables: vec![("ZKPNET_STORAGE__FREE_BYTES_MIN", "48MiB".to_owned())],
        ..Plan::default()
    };
    Cluster::start_prepared(&plan, |cluster| {
        for host in cluster.coordinators.clone() {
            let disk = SmallDisk::mount(&cluster.data(&host), 192);
            cluster.disks.insert(host, disk);
        }
    })
}

/// Waits until the leader knows of the low disks. Returns how many submissions were taken before.
fn until_none_is_taken(cluster: &Cluster) -> usize {
    let mut taken = 0;
    poll_until("no more submissions to be taken", || {
        let before = std::mem::replace(&mut taken, cluster.book.acknowledgements());
        std::thread::sleep(Duration::from_secs(2));
        (before == taken).then_some(())
    });
    taken
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn with_too_little_room_no_task_is_taken_and_those_that_are_there_end() {
    let mut cluster = with_small_disks();
    let load = Load::start(&cluster.book, &cluster.apis(), 3, Duration::from_millis(80), 5);
    poll_until("submissions", || (cluster.book.acknowledgements() > 20).then_some(()));
    cluster.disks.values().for_each(|disk| disk.fill_but(32));
    for host in &cluster.coordinators {
        poll_until("every coordinator to tell of its disk", || {
            let health = cluster.client(host, LIMIT).get("/health").ok()?.body;
            (health["status"] == "degraded" && health["storage"]["error"].is_string()).then_some(())
        });
    }
    let taken = until_none_is_taken(&cluster);
    let client = cluster.client(&cluster.leader(), LIMIT);
    let body = json!({"leaves": ["0xaa", "0xbb"], "leaf_index": 0});
    let refused = client
        .post("/api/v1/tasks/merkle", &[("Idempotency-Key", "on-a-full-disk")], &body)
        .unwrap();
    assert_eq!(
        (refused.status, refused.body["code"].as_str()),
        (503, Some("storage_low")),
        "{refused:?}"
    );
    let is_empty = |status: &str| {
        let list = client.get(&format!("/api/v1/tasks?limit=1&status={status}")).unwrap().body;
        list["tasks"].as_array().is_some_and(Vec::is_empty)
    };
    poll_until("all that was taken to end", || {
        ["pending", "assigned", "in_progress"].into_iter().all(is_empty).then_some(())
    });
    assert_eq!(cluster.book.acknowledgements(), taken, "tasks were taken all the same");
    cluster.disks.values().for_each(SmallDisk::empty);
    poll_until("submissions to be taken again", || {
        (cluster.book.acknowledgements() > taken + 20).then_some(())
    });
    load.stop();
    checks::conclude(&mut cluster);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_with_room_refuses_tasks_while_both_followers_have_none() {
    let mut cluster = with_small_disks();
    let load = Load::start(&cluster.book, &cluster.apis(), 3, Duration::from_millis(80), 5);
    poll_until("submissions", || (cluster.book.acknowledgements() > 20).then_some(()));
    let leader = cluster.leader();
    let term = cluster.view(&leader).unwrap().term;
    let followers = cluster.others(&leader);
    followers.iter().for_each(|host| cluster.disks[host].fill_but(32));
    let taken = until_none_is_taken(&cluster);
    let client = cluster.client(&leader, LIMIT);
    let body = json!({"leaves": ["0xaa", "0xbb"], "leaf_index": 0});
    let refused = client.post("/api/v1/tasks/merkle", &[], &body).unwrap();
    assert_eq!((refused.status, refused.body["code"].as_str()), (503, Some("storage_low")));
    let detail = refused.body["detail"].as_str().unwrap();
    assert!(followers.iter().all(|host| detail.contains(host.as_str())), "{detail}");
    // Clients still submit. The quorum stays, so the leader does, too.
    hold_for(Duration::from_secs(5), || {
        let view = cluster.view(&leader).expect("the leader answers");
        assert_eq!((view.is_leader, view.term), (true, term));
    });
    assert_eq!(cluster.book.acknowledgements(), taken, "tasks were taken all the same");
    cluster.disks[&followers[0]].empty();
    poll_until("submissions to be taken again", || {
        (cluster.book.acknowledgements() > taken + 20).then_some(())
    });
    load.stop();
    checks::conclude(&mut cluster);
}

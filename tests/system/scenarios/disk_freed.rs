//! A disk takes no more tasks, and then has room again.

use crate::scenarios::support::circuits::SMALL;
use crate::scenarios::support::disk::SmallDisk;
use crate::scenarios::support::{Cluster, Kind, LIMIT, Plan, poll_until};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use zkpnet_test_support::repository;

const HOST: &str = "coordinator-1";
const DISK_MEBIBYTES: u32 = 80;
const RESERVE_MEBIBYTES: u64 = 48;

fn start() -> Cluster {
    let coordinator_variables =
        vec![("ZKPNET_STORAGE__FREE_BYTES_MIN", format!("{RESERVE_MEBIBYTES}MiB"))];
    let plan = Plan { coordinators: 1, workers: 0, coordinator_variables, ..Plan::light() };
    let cluster =
        Cluster::launch(&Plan { is_archived: false, has_extras: false, ..plan }, |cluster| {
            let disk = SmallDisk::mount(&cluster.data(HOST), DISK_MEBIBYTES);
            cluster.disks.insert(HOST.to_owned(), disk);
        });
    poll_until("the circuit", || SMALL.try_add(&cluster.client(HOST, LIMIT)));
    cluster
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn the_manuals_remedy_gives_the_space_of_tasks_back_and_spares_the_reserve() {
    let mut cluster = start();
    let client = cluster.client(HOST, LIMIT);
    let witness = STANDARD.encode(SMALL.witness(3));
    let task = json!({"circuit": SMALL.name, "witness": witness, "deadline_seconds": 1});
    let batch = json!({"tasks": vec![task; 100]});
    let submit = || client.post("/api/v1/tasks/batch", &[], &batch).unwrap();
    let mut batches = Vec::new();
    let refusal = loop {
        match submit() {
            accepted if accepted.status == 202 => batches.push(accepted.body["task_ids"].clone()),
            refusal => break refusal,
        }
    };
    assert_eq!(refusal.body["code"], "storage_low", "{refusal:?}");
    let full = cluster.disks[HOST].used_mebibytes();

    cluster.process(HOST).signal("TERM");
    cluster.process(HOST).wait(LIMIT);
    let path = cluster.folder().join(format!("{HOST}.yaml"));
    let manual = std::fs::read_to_string(repository().join("docs/monitoring.md")).unwrap();
    let section = manual.split_once("### A full disk").unwrap().1;
    let remedy = section.split("```").nth(1).unwrap().strip_prefix("yaml\n").unwrap();
    let settings = std::fs::read_to_string(&path).unwrap().replace("tasks:\n", remedy);
    std::fs::write(&path, settings).unwrap();
    cluster.start_host(HOST);
    let mut most = full;
    // A failure stays until it is read.
    let client = cluster.client(HOST, LIMIT);
    for ids in batches {
        let request = json!({"task_ids": ids});
        poll_until("the failures", || {
            let response = client.post("/api/v1/tasks/results", &[], &request).ok()?;
            (response.body["status"] == "finished").then_some(())
        });
        most = most.max(cluster.disks[HOST].used_mebibytes());
    }
    poll_until("the space to come back", || {
        let used = cluster.disks[HOST].used_mebibytes();
        most = most.max(used);
        (used < full / 2).then_some(())
    });
    println!("{full} MiB were used, and at most {most} MiB");
    assert!(most < full + RESERVE_MEBIBYTES / 4, "it grew from {full} to {most} MiB");
    cluster.submit_one("after", Kind::Small);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_disk_without_inodes_is_reported_and_takes_no_tasks() {
    let cluster = start();
    poll_until("the finding", || {
        // The node's check has an inode for a moment.
        cluster.disks[HOST].limit_inodes(true);
        cluster.findings(HOST)?.contains("disk_unwritable").then_some(())
    });
    let expected = ["disk_unwritable", "storage_low"].map(str::to_owned);
    assert_eq!(cluster.findings(HOST), Some(expected.into()));
    cluster.disks[HOST].limit_inodes(false);
    cluster.until_healthy();
    cluster.submit_one("after", Kind::Small);
}

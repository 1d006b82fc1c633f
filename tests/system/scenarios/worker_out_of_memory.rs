//! A worker has too little memory: whenever it works, the kernel kills it, and its init system
//! starts it again.
//!
//! The test stands in for the kernel, and sends the same SIGKILL. A real limit would need a control
//! group, and those belong to the machine's own init system or container runtime.

use crate::scenarios::support::{Cluster, LIMIT, Plan, blobs, checks, poll_until};

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_worker_that_is_killed_at_every_task_loses_none_and_leaves_no_input_behind() {
    let mut cluster = Cluster::start(&Plan { workers: 2, lease: "2s", ..Plan::default() });
    cluster.kill("worker-1");
    cluster.kill("worker-2");
    let name = blobs::queue_inputs(&cluster, 30).pop_first().unwrap();
    let input = std::fs::read(cluster.data(&cluster.leader()).join(&name)).unwrap();
    let mut interrupted = Vec::new();
    for _ in 0..3 {
        cluster.start_host("worker-1");
        // Frozen first, so that it certainly held a lease when it died.
        interrupted.push(cluster.freeze_at_work("worker-1"));
        cluster.kill("worker-1");
        // Otherwise the next round would take the leases of this process for its own.
        poll_until("its leases to end", || cluster.held_by("worker-1").is_empty().then_some(()));
    }
    // A kill rarely hits the moments at which an input is on the disk, so one is put there.
    let left = cluster.data("worker-1").join("circuit-cache").join(name.file_name().unwrap());
    for path in [left.with_extension("part"), left] {
        std::fs::write(path, &input).unwrap();
    }
    cluster.start_host("worker-2");
    checks::conclude(&mut cluster);
    // No task is left that would make it read and delete these files.
    cluster.start_host("worker-1");
    blobs::until_no_input_is_left(&cluster);
    let client = cluster.client(&cluster.leader(), LIMIT);
    for task in interrupted {
        let (_, ended) = client.look(&task, "");
        assert!(ended["attempts"].as_u64() >= Some(2), "{ended}");
    }
}

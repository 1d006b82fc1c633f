//! A worker's disk is full, and part of it holds the files of a circuit that no task needs now.

use crate::support::disk::SmallDisk;
use crate::support::{Cluster, Kind, Load, Plan, blobs, checks, poll_until};
use std::time::Duration;

#[test]
fn a_worker_whose_disk_is_full_evicts_files_and_proves_on() {
    let mut cluster = Cluster::launch(&Plan::default(), |cluster| {
        let disk = SmallDisk::mount(&cluster.data("worker-1"), 16);
        cluster.disks.insert("worker-1".to_owned(), disk);
    });
    cluster.add_circuits();
    cluster.prove_one_of("before", Kind::Large);
    blobs::until_no_input_is_left(&cluster);
    cluster.kill("worker-1");
    let before = blobs::of(&cluster, "worker-1");
    cluster.disks["worker-1"].fill();
    cluster.start_host("worker-1");
    cluster.prove_one_of("full", Kind::Small);
    let after = blobs::of(&cluster, "worker-1");
    assert!(!before.is_subset(&after), "nothing was evicted from {before:?}");

    // With room for all circuits, it needs no restart.
    cluster.disks["worker-1"].empty();
    let load = Load::start(&cluster.book, &cluster.apis(), 1, Duration::from_millis(50), 1);
    poll_until("submissions", || (cluster.book.acknowledgements() > 14).then_some(()));
    load.stop();
    checks::conclude(&mut cluster);
}

//! The followers get the log, but no blobs: their disks for blobs are full. Then the leader's disk
//! is lost. A task that was acknowledged meanwhile would have lost its only input.

use crate::scenarios::support::disk::SmallDisk;
use crate::scenarios::support::{Cluster, Kind, LIMIT, Plan, blobs, checks};

#[test]
#[ignore = "needs root, for network namespaces"]
fn no_task_is_acknowledged_while_only_the_leader_has_its_input() {
    let coordinator_variables = vec![("ZKPNET_STORAGE__FREE_BYTES_MIN", "0".to_owned())];
    let plan = Plan { coordinator_variables, ..Plan::default() };
    let mut cluster = Cluster::start_prepared(&plan, |cluster| {
        for host in cluster.coordinators.clone() {
            let disk = SmallDisk::mount(&cluster.data(&host).join("keys"), 32);
            cluster.disks.insert(host, disk);
        }
    });
    cluster.kill("worker-1");
    // Deleting one of them later would make room.
    blobs::until_no_input_is_left(&cluster);
    let leader = cluster.leader_among(&cluster.coordinators);
    let followers = cluster.others(&leader);
    followers.iter().for_each(|host| blobs::until_complete(&cluster, host));
    followers.iter().for_each(|host| cluster.disks[host].fill());
    let client = cluster.client(&leader, LIMIT);
    let taken = Kind::IN_BLOBS.map(|kind| {
        let number = cluster.book.new_number_of(kind);
        cluster.book.try_submit("alone", &client, &format!("one-copy-{number}"), number)
    });
    assert_eq!(taken, [None, None], "acknowledged while the followers' disks were full");
    // The log still works.
    cluster.submit_one("in-the-log", Kind::Small);

    cluster.lose_disk(&leader);
    cluster.forget_coordinator(&leader);
    followers.iter().for_each(|host| cluster.disks[host].empty());
    cluster.start_host("worker-1");
    // This repeats the refused submissions.
    checks::conclude(&mut cluster);
}

//! The leader's disk is full.

use crate::scenarios::support::disk::SmallDisk;
use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_maybe, poll_until};
use std::time::Duration;
use std::time::Instant;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_whose_disk_is_full_loses_nothing_and_the_others_go_on() {
    // With the default minimum of free space, disks this small would accept no task, and would
    // never fill up.
    let plan = Plan {
        coordinator_variables: vec![("ZKPNET_STORAGE__FREE_BYTES_MIN", "0".to_owned())],
        ..Plan::default()
    };
    let mut cluster = Cluster::start_prepared(&plan, |cluster| {
        for host in cluster.coordinators.clone() {
            let disk = SmallDisk::mount(&cluster.data(&host), 96);
            cluster.disks.insert(host, disk);
        }
    });
    let load =
        Load::start_for_the_log(&cluster.book, &cluster.apis(), 4, Duration::from_millis(20), 10);
    let leader = cluster.leader_among(&cluster.coordinators);
    cluster.disks[&leader].fill();
    let full = Instant::now();
    let others = cluster.others(&leader);
    let new = poll_until("another leader", || {
        // Released inputs make room again.
        cluster.disks[&leader].fill();
        let leads = |host: &String| cluster.view(host).is_some_and(|view| view.is_leader);
        others.iter().find(|host| leads(host)).cloned()
    });
    println!("{new} leads {} ms after the disk was full", full.elapsed().as_millis());
    let before = cluster.book.acknowledgements();
    poll_until("submissions under the new leader", || {
        (cluster.book.acknowledgements() > before + 20).then_some(())
    });
    // A node that could not write has ended, because it cannot know what is on its disk. After a
    // restart it continues from what the disk holds.
    for _ in 0..3 {
        let ended = poll_maybe(Duration::from_secs(10), || cluster.process(&leader).ended());
        let Some(status) = ended else { break };
        // With status 2, systemd would not restart it, even after the disk has room again.
        assert_eq!(status.code(), Some(1), "{}", cluster.process(&leader).said());
        cluster.kill(&leader);
        cluster.disks[&leader].fill();
        cluster.start_host(&leader);
    }
    cluster.disks[&leader].empty();
    let process = cluster.process(&leader);
    process.kill();
    let said = process.said();
    assert!(said.contains("No space left") || said.contains("no space"), "{leader} said:\n{said}");
    cluster.start_host(&leader);
    cluster.caught_up(&leader);
    load.stop();
    checks::conclude(&mut cluster);
}

//! A follower comes back behind a link of 1 Mbit/s. It lacks more than fits through the link
//! between two heartbeats.

use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_for, poll_past};
use std::time::{Duration, Instant};

const KILOBITS: u32 = 1_000;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_follower_behind_a_narrow_link_catches_up() {
    let mut cluster = Cluster::start(&Plan::for_many_tasks());
    let leader = cluster.leader_among(&cluster.coordinators);
    let follower = cluster.others(&leader).remove(0);
    cluster.kill(&follower);
    // With this many clients, each entry takes longer than a heartbeat to send.
    let load =
        Load::start_for_the_log(&cluster.book, &[cluster.api(&leader)], 40, Duration::ZERO, 100);
    poll_past("submissions", 600, || Some(cluster.book.acknowledgements() as u64));
    load.stop();
    let target = cluster.view(&leader).unwrap().applied;
    cluster.lab.narrow(&follower, KILOBITS);
    cluster.start_host(&follower);
    let began = Instant::now();
    poll_for(Duration::from_secs(90), "the follower to catch up", || {
        (cluster.view(&follower)?.applied >= target).then_some(())
    });
    println!("level after {:.1} s", began.elapsed().as_secs_f64());
    cluster.lab.widen(&follower);
    checks::conclude(&mut cluster);
}

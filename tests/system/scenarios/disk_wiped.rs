//! A coordinator loses its disk, and is started as the member that it was.
//!
//! It no longer knows how it voted and what it acknowledged, so it must not take part. Its log must
//! say what to do instead.

use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_until};
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_coordinator_whose_disk_was_wiped_is_refused_and_told_the_remedy() {
    let mut cluster = Cluster::start(&Plan::default());
    let leader = cluster.leader_among(&cluster.coordinators);
    let wiped = cluster.others(&leader).remove(0);
    let load =
        Load::start(&cluster.book, &[cluster.api("gateway")], 2, Duration::from_millis(100), 5);
    cluster.kill(&wiped);
    let data = cluster.data(&wiped);
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::create_dir(&data).unwrap();
    let before = cluster.process(&wiped).said().len();
    cluster.start_host(&wiped);
    let said = poll_until("the refusal", || {
        let said = cluster.process(&wiped).said().split_off(before);
        (said.contains("new node id") && said.contains("cluster remove")).then_some(said)
    });
    println!("{}", said.lines().find(|line| line.contains("cluster remove")).unwrap());
    // It takes no part: no other coordinator regards it as the leader.
    for host in cluster.others(&wiped) {
        let view = cluster.view(&host).unwrap();
        assert_ne!(view.leader.as_ref(), Some(&wiped));
    }
    cluster.kill(&wiped);
    cluster.forget_coordinator(&wiped);
    cluster.leader_among(&cluster.coordinators);
    load.stop();
    checks::conclude(&mut cluster);
}

//! The leader's disk becomes slow: every fsync takes a quarter of a second.

use crate::scenarios::support::shim::Setting;
use crate::scenarios::support::{Cluster, Load, Plan, checks, hold_for, poll_until};
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_with_a_slow_disk_goes_on_leading_and_acknowledging() {
    let mut cluster = Cluster::start(&Plan { has_machines: true, ..Plan::light() });
    let leader = cluster.leader_among(&cluster.coordinators);
    let term = cluster.view(&leader).unwrap().term;
    let load = Load::start(&cluster.book, &cluster.apis(), 3, Duration::from_millis(100), 5);
    let machine = cluster.machine(&leader);
    machine.set(Setting::FsyncMillis, 250);
    let before = cluster.book.acknowledgements();
    hold_for(Duration::from_secs(8), || {
        let view = cluster.view(&leader).expect("the leader answers");
        assert!(view.is_leader && view.term == term, "{leader} led in term {term}: {view:?}");
    });
    let acknowledged = cluster.book.acknowledgements() - before;
    println!("{acknowledged} submissions acknowledged in 8 s with an fsync of 250 ms");
    assert!(acknowledged >= 8);
    assert!(machine.get(Setting::Delays) > 10, "the delay was in effect");
    machine.set(Setting::FsyncMillis, 0);
    poll_until("the backlog", || {
        (cluster.book.acknowledgements() > before + acknowledged + 20).then_some(())
    });
    load.stop();
    checks::conclude(&mut cluster);
}

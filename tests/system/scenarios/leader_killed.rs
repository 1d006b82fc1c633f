//! The leader dies while clients submit. Measures how long no submission is acknowledged, and
//! checks that nothing acknowledged is lost.

use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_until, rounds};
use std::time::{Duration, Instant};

/// Even a busy machine must meet this limit. The measured times are printed.
const LONGEST: Duration = Duration::from_secs(10);

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_killed_leader_is_replaced_and_nothing_acknowledged_is_lost() {
    let mut cluster = Cluster::start(&Plan::light());
    let addresses: Vec<String> =
        cluster.coordinators.iter().map(|host| cluster.api(host)).collect();
    let load = Load::start(&cluster.book, &addresses, 3, Duration::from_millis(60), 6);
    let mut gaps = Vec::new();
    for round in 0..rounds(3, 20) {
        let leader = cluster.leader_among(&cluster.coordinators);
        let before = cluster.book.acknowledgements();
        poll_until("submissions under this leader", || {
            (cluster.book.acknowledgements() > before + 5).then_some(())
        });
        cluster.kill(&leader);
        let killed = Instant::now();
        let gap = poll_until("the next acknowledged submission", || {
            cluster.book.acknowledged_after(killed)
        });
        println!("round {round}: acknowledged again after {} ms", gap.as_millis());
        gaps.push(gap);
        cluster.start_host(&leader);
        cluster.caught_up(&leader);
    }
    load.stop();
    gaps.sort();
    let median = gaps[gaps.len() / 2];
    let longest = gaps[gaps.len() - 1];
    println!("failover: median {} ms, longest {} ms", median.as_millis(), longest.as_millis());
    assert!(longest < LONGEST, "{gaps:?}");
    checks::conclude(&mut cluster);
}

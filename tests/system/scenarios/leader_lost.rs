//! The leader is killed or frozen while clients submit through the gateway. Measures how long no
//! submission is acknowledged.
//!
//! `ZKPNET_TEST_ROUNDS=30 cargo test --test system leader_lost -- --ignored --nocapture`
//! measures 30 rounds of each.

use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_until};
use std::time::{Duration, Instant};

/// On an idle machine the longest gap is below 1.5 s. Even a busy machine must meet this limit.
const MEDIAN_MAX: Duration = Duration::from_millis(2_500);

/// How the leader is lost.
#[derive(Clone, Copy, Debug)]
enum Fault {
    /// Its connections break at once.
    Killed,
    /// Its connections stay open, but nothing answers.
    Frozen,
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_killed_leader_and_a_frozen_one_are_replaced_within_a_second_or_two() {
    let rounds = std::env::var("ZKPNET_TEST_ROUNDS").map_or(3, |rounds| rounds.parse().unwrap());
    let mut cluster = Cluster::start(&Plan::light());
    let load =
        Load::start(&cluster.book, &[cluster.api("gateway")], 3, Duration::from_millis(60), 6);
    let mut medians = Vec::new();
    for fault in [Fault::Killed, Fault::Frozen] {
        let mut gaps: Vec<_> = (0..rounds).map(|_| gap(&mut cluster, fault)).collect();
        gaps.sort();
        let at = |share: usize| gaps[(gaps.len() * share / 100).min(gaps.len() - 1)].as_millis();
        println!(
            "{fault:?}: p50 {} ms, p99 {} ms, longest {} ms, of {rounds}",
            at(50),
            at(99),
            at(100)
        );
        medians.push((fault, gaps[gaps.len() / 2]));
    }
    load.stop();
    checks::conclude(&mut cluster);
    assert!(medians.iter().all(|(_, median)| *median < MEDIAN_MAX), "{medians:?}");
}

/// Makes the leader fail, and returns the time until a submission that was sent after that is
/// acknowledged. Then the old leader comes back.
fn gap(cluster: &mut Cluster, fault: Fault) -> Duration {
    let leader = cluster.leader_among(&cluster.coordinators);
    let before = cluster.book.acknowledgements();
    poll_until("submissions under this leader", || {
        (cluster.book.acknowledgements() > before + 5).then_some(())
    });
    match fault {
        Fault::Killed => cluster.kill(&leader),
        Fault::Frozen => cluster.process(&leader).signal("STOP"),
    }
    let lost = Instant::now();
    let gap =
        poll_until("the next acknowledged submission", || cluster.book.acknowledged_after(lost));
    println!("{leader} {fault:?}: acknowledged again after {} ms", gap.as_millis());
    match fault {
        Fault::Killed => cluster.start_host(&leader),
        Fault::Frozen => cluster.process(&leader).signal("CONT"),
    }
    cluster.caught_up(&leader);
    gap
}

//! A follower that was away for long gets a snapshot. It dies at one of its first changes of the
//! disk, then a few changes later, and so on, until it has installed the snapshot. Each time its
//! machine loses power, too.

use crate::scenarios::support::shim::Setting;
use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_past, poll_until, rounds};
use rand_core::SeedableRng as _;
use std::time::Duration;
use zkpnet_test_support::system::fatal_signal;

/// The number of entries that a leader keeps for lagging followers, whatever its snapshots cover.
const ENTRIES_KEPT: u64 = 2_000;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_follower_that_dies_anywhere_in_a_snapshot_starts_again() {
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(2);
    let mut plan = Plan { has_machines: true, ..Plan::for_many_tasks() };
    plan.coordinator_variables.push(("ZKPNET_RAFT__SNAPSHOT_ENTRIES", "100".to_owned()));
    let mut cluster = Cluster::start(&plan);
    let leader = cluster.leader_among(&cluster.coordinators);
    let away = cluster.others(&leader).remove(0);
    let had = cluster.view(&away).unwrap().applied;
    cluster.kill(&away);
    // The commands of many clients would share entries, so the log would need more tasks.
    let load =
        Load::start_for_the_log(&cluster.book, &[cluster.api(&leader)], 3, Duration::ZERO, 200);
    let enough = had + ENTRIES_KEPT + 300;
    poll_past("the log to be cut off after what the follower has", enough, || {
        Some(cluster.view(&leader)?.applied)
    });
    load.stop();
    let machine = cluster.machine(&away);
    // The calls at which it dies differ from run to run. A long run covers every call.
    let step: i64 = rounds(8, 1);
    let mut calls = 1 + i64::from(std::process::id()) % step;
    let mut deaths = 0;
    loop {
        let target = cluster.view(&cluster.leader()).unwrap().applied;
        machine.set(Setting::CallsLeft, calls);
        cluster.start_host(&away);
        let has_died = poll_until("the follower to die or to catch up", || {
            if let Some(status) = cluster.process(&away).ended() {
                assert_eq!(
                    fatal_signal(status),
                    Some(9),
                    "{away} ended by itself after {deaths} deaths"
                );
                return Some(true);
            }
            (cluster.view(&away)?.applied >= target).then_some(false)
        });
        if !has_died {
            break;
        }
        deaths += 1;
        cluster.kill(&away);
        machine.lose_power(&mut rng);
        calls += step;
    }
    machine.set(Setting::CallsLeft, 0);
    if cluster.process(&away).ended().is_some() {
        cluster.kill(&away);
        cluster.start_host(&away);
        cluster.caught_up(&away);
    }
    println!("{away} died {deaths} times, the last time after {calls} changes of its disk");
    assert!(deaths > 5);
    checks::conclude(&mut cluster);
}

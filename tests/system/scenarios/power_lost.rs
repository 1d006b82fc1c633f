//! The power fails, at the leader or everywhere. What was written but not fsynced is lost, wholly
//! or in part, in any order.

use crate::scenarios::support::shim::Setting;
use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_until, rounds};
use rand_core::{Rng as _, SeedableRng as _};
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_loss_of_power_takes_nothing_that_was_acknowledged() {
    let seed = std::env::var("ZKPNET_TEST_SEED").ok().map(|text| text.parse().unwrap());
    let seed = seed.unwrap_or_else(|| rand_core::UnwrapErr(getrandom::SysRng).next_u64());
    println!("replay what is lost with ZKPNET_TEST_SEED={seed}");
    let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
    // Frequent snapshots, so that some are lost half-made.
    let mut plan = Plan { has_machines: true, ..Plan::for_many_tasks() };
    plan.coordinator_variables.push(("ZKPNET_RAFT__SNAPSHOT_ENTRIES", "50".to_owned()));
    let mut cluster = Cluster::start(&plan);
    let load = Load::start(&cluster.book, &cluster.apis(), 4, Duration::from_millis(20), 8);
    let mut pages = 0;
    let mut renames = 0;
    for round in 0..rounds(6, 40) {
        let leader = cluster.leader_among(&cluster.coordinators);
        let before = cluster.book.acknowledgements();
        let enough = before + 5 + rng.next_u64() as usize % 60;
        poll_until("submissions", || (cluster.book.acknowledgements() > enough).then_some(()));
        let hosts = if round % 3 == 2 { vec![leader] } else { cluster.coordinators.clone() };
        let loss = cluster.lose_power(&hosts, &mut rng);
        (pages, renames) = (pages + loss.pages, renames + loss.renames);
        println!("round {round}: {hosts:?} lost {loss:?}");
        hosts.iter().for_each(|host| cluster.start_host(host));
    }
    cluster.leader_among(&cluster.coordinators);
    load.stop();
    println!("lost in all: {pages} pages and {renames} renames");
    assert!(
        pages > 0,
        "nothing was ever lost: the library does not see what the coordinators write"
    );
    for host in &cluster.coordinators {
        let machine = cluster.machine(host);
        assert!(machine.get(Setting::Writes) > 100 && machine.get(Setting::Syncs) > 100, "{host}");
    }
    checks::conclude(&mut cluster);
}

//! A coordinator's data exists twice. Either a copy runs beside the original, as with a cloned
//! virtual machine, or an older state of the data is restored. Both lack what was acknowledged
//! since, so the other members must refuse them.

use crate::scenarios::support::{Cluster, Load, Plan, checks, hold_for, poll_until};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// What the log of a refused process must contain.
const REFUSAL: &str = "a copy, or an older state,";

fn copy(from: &Path, to: &Path) {
    zkpnet_test_support::succeeded(Command::new("cp").arg("-a").arg(from).arg(to));
}

fn some_more(cluster: &Cluster, count: usize) {
    let before = cluster.book.acknowledgements();
    poll_until("submissions", || (cluster.book.acknowledgements() > before + count).then_some(()));
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_copy_that_runs_beside_a_leader_is_refused_and_takes_nothing() {
    let mut cluster = Cluster::start(&Plan::light());
    let leader = cluster.leader_among(&cluster.coordinators);
    let load = Load::start(&cluster.book, &cluster.apis(), 3, Duration::from_millis(50), 10);
    some_more(&cluster, 10);
    let twin = cluster.start_copy(&leader);
    some_more(&cluster, 50);
    let said = poll_until("the copy to be refused", || {
        let said = cluster.process(&twin).said();
        said.lines().find(|line| line.contains(REFUSAL)).map(str::to_owned)
    });
    println!("{said}");
    // The copy stays refused while the original is down. It has the original's number, but must not
    // replace it.
    cluster.kill(&leader);
    some_more(&cluster, 20);
    cluster.start_host(&leader);
    cluster.caught_up(&leader);
    cluster.kill(&twin);
    load.stop();
    checks::conclude(&mut cluster);
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn an_older_state_that_is_put_back_is_refused_and_takes_nothing() {
    let mut cluster = Cluster::start(&Plan::light());
    let leader = cluster.leader_among(&cluster.coordinators);
    let load = Load::start(&cluster.book, &cluster.apis(), 3, Duration::from_millis(50), 10);
    some_more(&cluster, 10);
    let data = cluster.data(&leader);
    let saved = cluster.folder().join("saved");
    cluster.kill(&leader);
    copy(&data, &saved);
    cluster.start_host(&leader);
    cluster.caught_up(&leader);
    some_more(&cluster, 30);
    // All coordinators stop, and one returns with its older state.
    let hosts = cluster.coordinators.clone();
    hosts.iter().for_each(|host| cluster.kill(host));
    std::fs::remove_dir_all(&data).unwrap();
    copy(&saved, &data);
    let before = cluster.process(&leader).said().len();
    hosts.iter().for_each(|host| cluster.start_host(host));
    let said = poll_until("the older state to be refused", || {
        let said = cluster.process(&leader).said().split_off(before);
        said.lines().find(|line| line.contains(REFUSAL)).map(str::to_owned)
    });
    println!("{said}");
    hold_for(Duration::from_secs(2), || {
        let led = cluster.view(&leader).is_some_and(|view| view.is_leader);
        assert!(!led, "the older state leads");
    });
    cluster.kill(&leader);
    cluster.forget_coordinator(&leader);
    some_more(&cluster, 10);
    load.stop();
    checks::conclude(&mut cluster);
}

//! The leader is killed and started again at once, before the others notice. This is repeated.

use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_until, rounds};
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_that_is_back_at_once_tells_nobody_old_news() {
    let mut cluster = Cluster::start(&Plan::for_many_tasks());
    let load = Load::start(&cluster.book, &cluster.apis(), 5, Duration::from_millis(10), 20);
    for round in 0..rounds(5, 150) {
        let leader = cluster.leader();
        let before = cluster.book.acknowledgements();
        poll_until("submissions", || (cluster.book.acknowledgements() > before + 5).then_some(()));
        cluster.kill(&leader);
        // This does not wait for a condition: the test varies how soon the leader is back.
        std::thread::sleep(Duration::from_millis(round as u64 % 5 * 60));
        cluster.start_host(&leader);
    }
    cluster.leader_among(&cluster.coordinators);
    load.stop();
    checks::conclude(&mut cluster);
}

//! The network between the leader and PostgreSQL drops all packets. The other coordinators still
//! reach PostgreSQL.

use crate::scenarios::support::database::{HOST, is_missed};
use crate::scenarios::support::{Cluster, Load, Plan, checks, poll_until};
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_leader_that_is_cut_off_from_postgresql_goes_on_and_catches_up() {
    let wait = ("ZKPNET_CLUSTER__WORKER_WAIT", "4s".to_owned());
    let mut cluster =
        Cluster::start(&Plan { coordinator_variables: vec![wait], ..Plan::archived() });
    let load = Load::start(&cluster.book, &cluster.apis(), 3, Duration::from_millis(120), 5);
    let leader = cluster.leader();
    let term = cluster.view(&leader).unwrap().term;
    cluster.cut(&leader, &[HOST.to_owned()]);
    // Open connections do not notice the cut. Only a timeout reveals it.
    is_missed(&cluster);
    // A follower has no error of its own, and sees only that nothing is archived.
    cluster.until_reported(&cluster.others(&leader)[0], "archive");
    let before = cluster.book.acknowledgements();
    poll_until("submissions", || (cluster.book.acknowledgements() > before + 30).then_some(()));
    assert_eq!(cluster.view(&leader).unwrap().term, term, "no reason for an election");
    cluster.heal(&leader, &[HOST.to_owned()]);
    load.stop();
    checks::conclude(&mut cluster);
}

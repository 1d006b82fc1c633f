//! Each coordinator gives a backup while large inputs wait, one of them right after an outage. Then
//! all disks are lost, and each backup is restored in turn.

use crate::scenarios::support::{Cluster, Kind, Plan, blobs, checks, poll_until};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::succeeded;

#[test]
#[ignore = "needs root, for network namespaces"]
fn the_backup_of_any_member_has_all_that_was_acknowledged() {
    let mut cluster = Cluster::start(&Plan { is_archived: false, ..Plan::default() });
    cluster.kill("worker-1");
    let leader = cluster.leader_among(&cluster.coordinators);
    let [absent, present] = &cluster.others(&leader)[..] else { panic!("three coordinators") };
    cluster.kill(absent);
    blobs::queue_inputs(&cluster, 10);
    cluster.submit_one("in-the-log", Kind::Small);
    cluster.submit_one("in-the-log", Kind::Merkle);
    // It has the log long before it has the inputs.
    cluster.lab.narrow(absent, 5_000);
    cluster.start_host(absent);
    let backups = [absent, present, &leader].map(|host| {
        let file = cluster.folder().join(format!("{host}.zkpbak")).display().to_string();
        // A refusal is allowed. An incomplete backup is not.
        poll_until(&format!("a backup from {host}"), || {
            let taken =
                cluster.command(host, &["backup", "--out", &file]).bounded_output().unwrap();
            taken.status.success().then_some(())
        });
        succeeded(&mut cluster.command(host, &["backup", "verify", &file]));
        (host, file)
    });
    cluster.lab.widen(absent);

    let operations = cluster.book.recorder.operations().len();
    for (host, file) in backups {
        println!("restores the backup of {host}");
        // The history continues from the time of the backups.
        cluster.book.recorder.truncate(operations);
        restore(&mut cluster, host, &file);
        checks::conclude(&mut cluster);
    }
}

/// Makes a new cluster from a backup and nothing else, as `docs/backup.md` says.
fn restore(cluster: &mut Cluster, first: &str, file: &str) {
    for host in [&cluster.coordinators[..], &["worker-1".to_owned()]].concat() {
        cluster.lose_disk(&host);
    }
    let config = cluster.configs().waiter(first).display().to_string();
    succeeded(&mut cluster.command(first, &["restore", file, "--config", &config]));
    cluster.start_host(first);
    for host in cluster.others(first) {
        cluster.rejoin(&host);
        poll_until("it to be a voter", || cluster.is_voter(&host).then_some(()));
    }
    cluster.start_host("worker-1");
}

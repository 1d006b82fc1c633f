//! Makes a coordinator write a snapshot that does not reach its disk.

use crate::scenarios::support::checks::metric;
use crate::scenarios::support::shim::{HungDisk, Setting};
use crate::scenarios::support::{Cluster, Kind, hold_for, poll_until};
use std::time::Duration;

/// The variable with which a few dozen tasks cause a snapshot, and push older entries out of the
/// log.
pub(super) const SHORT_LOG: (&str, &str) = ("ZKPNET_RAFT__SNAPSHOT_LOG_BYTES", "1MiB");
/// So many bulky tasks are more than that log keeps.
const TASKS_KEPT: usize = 24;
/// A coordinator looks for entries to delete several times in this span.
const PURGED_WITHIN: Duration = Duration::from_secs(1);

/// Returns once the host is building a snapshot.
pub(super) fn delay_building(cluster: &Cluster, host: &str) -> HungDisk {
    let machine = cluster.machine(host);
    let hung = cluster.machine(host).hang_snapshots();
    poll_until("a snapshot to be built", || {
        cluster.submit_one("filler", Kind::Bulky);
        (machine.get(Setting::Delays) > 0).then_some(())
    });
    hung
}

/// Keeps a follower away until it needs a snapshot. Returns once it has received one.
pub(super) fn delay_installing(cluster: &mut Cluster, host: &str) -> HungDisk {
    cluster.kill(host);
    for _ in 0..TASKS_KEPT {
        cluster.submit_one("filler", Kind::Bulky);
    }
    let enough = metric(cluster, &cluster.leader(), "zkpnet_raft_applied_index");
    poll_until("the others to cover these entries with snapshots", || {
        cluster.submit_one("filler", Kind::Bulky);
        let covers =
            |other: &String| metric(cluster, other, "zkpnet_raft_snapshot_index") >= enough;
        cluster.others(host).iter().all(covers).then_some(())
    });
    hold_for(PURGED_WITHIN, || {});
    let machine = cluster.machine(host);
    let hung = cluster.machine(host).hang_snapshots();
    cluster.start_host(host);
    poll_until("the snapshot to arrive", || (machine.get(Setting::Delays) > 0).then_some(()));
    hung
}

//! All coordinators get empty disks, one after the other, while large inputs wait for a worker.

use crate::scenarios::support::{Cluster, Plan, blobs, checks, poll_until};

/// A new member then needs seconds for the blobs, and far less for the log.
const KILOBITS: u32 = 20_000;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_member_that_is_called_healthy_has_every_blob_so_all_disks_can_be_replaced() {
    let mut cluster = Cluster::start(&Plan::default());
    // The worker must not keep a copy either.
    cluster.lose_disk("worker-1");
    blobs::queue_inputs(&cluster, 10);
    let all = blobs::of(&cluster, &cluster.leader());
    for host in cluster.coordinators.clone() {
        cluster.lose_disk(&host);
        poll_until("its removal", || cluster.try_remove(&host));
        cluster.lab.narrow(&host, KILOBITS);
        cluster.rejoin(&host);
        poll_until("it to be a voter", || cluster.is_voter(&host).then_some(()));
        cluster.wait_healthy();
        assert_eq!(blobs::of(&cluster, &host), all, "the blobs of {host}, which is healthy");
        cluster.lab.widen(&host);
    }
    cluster.start_host("worker-1");
    checks::conclude(&mut cluster);
}

//! The leader dies while a proof is being made. For a while the worker has no leader to report the
//! proof to.

use crate::scenarios::support::{Cluster, Kind, Plan, checks, poll_until};
use std::time::Duration;

#[test]
#[ignore = "needs root, for network namespaces"]
fn a_proof_that_is_finished_while_nobody_leads_is_kept_and_counts() {
    // The lease is much longer than the failover. So a second attempt would mean that the first
    // proof was lost.
    let mut cluster = Cluster::start(&Plan { lease: "60s", ..Plan::default() });
    for _ in 0..3 {
        let client = cluster.client("gateway", Duration::from_secs(20));
        // Its proof takes the longest.
        let task = cluster.submit_one("alone", Kind::Merkle);
        let leader = cluster.leader();
        let direct = cluster.client(&leader, Duration::from_secs(5));
        poll_until("the proof to be begun", || {
            let (_, now) = direct.look(&task, "");
            (now["status"] == "in_progress" || now["status"] == "completed").then_some(())
        });
        cluster.kill(&leader);
        let ended = poll_until("the task to end", || {
            let (_, now) = client.look(&task, "?wait=10s");
            (now["status"] == "completed").then_some(now)
        });
        assert_eq!(ended["attempts"], 1, "{ended}");
        cluster.start_host(&leader);
        cluster.caught_up(&leader);
    }
    checks::conclude(&mut cluster);
}

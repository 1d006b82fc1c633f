//! A cluster of two builds. One of them does not know the newest rules of the ledger.

use crate::raft::support::{Cluster, poll_until, register, submit, task_id};
use std::time::Duration;
use zkpnet_ledger::{Command, RulesVersion, TenantId, UnixMillis};
use zkpnet_raft::{NodeId, RaftConfig};

const OLDER: NodeId = NodeId(3);
const OLDER_RULES: RulesVersion = RulesVersion::OLDEST_SERVED;

fn older_build_on_one(config: &mut RaftConfig) {
    if config.node == OLDER {
        config.rules_max = OLDER_RULES;
    }
}

/// Many tasks end, time jumps, and all members come to the same state.
async fn work(cluster: &Cluster, from: u64) {
    for number in from..from + 10 {
        cluster.commit(submit(number, 10)).await;
        let tenant = TenantId::DEFAULT;
        let task = task_id(number);
        cluster.commit(Command::CancelTask { tenant, task, at: UnixMillis(from * 1_000) }).await;
    }
    cluster.commit(Command::AdvanceClock { at: UnixMillis(from * 30 * 86_400_000) }).await;
    cluster.assert_equal_ledgers().await;
    let hashes: Vec<_> = cluster.running().map(|raft| raft.report().state_hash).collect();
    assert!(hashes.iter().all(|hash| hash.is_some() && *hash == hashes[0]), "{hashes:?}");
}

async fn assert_rules_settle_at(cluster: &Cluster, expected: RulesVersion) {
    let in_force = || cluster.running().map(|raft| raft.with_ledger(|ledger| ledger.rules()));
    poll_until("the rules are raised", || in_force().all(|rules| rules >= expected).then_some(()))
        .await;
    // The leader checks several times a second whether it can raise them further.
    tokio::time::sleep(Duration::from_secs(1)).await;
    in_force().for_each(|rules| assert_eq!(rules, expected));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "is slow"]
async fn the_older_rules_are_in_force_until_every_member_knows_the_newer_ones() {
    let mut cluster = Cluster::start(3, |config| config.rules_max = OLDER_RULES).await;
    cluster.adjust(older_build_on_one);
    for node in [NodeId(1), NodeId(2)] {
        cluster.stop_node(node).await;
        cluster.start_node(node).await;
    }
    cluster.commit(register()).await;
    assert_rules_settle_at(&cluster, OLDER_RULES).await;
    work(&cluster, 1).await;

    // The stopped member may return with its old build, so the older rules stay in force.
    cluster.stop_node(OLDER).await;
    work(&cluster, 20).await;
    assert_rules_settle_at(&cluster, OLDER_RULES).await;

    cluster.adjust(|_| {});
    cluster.start_node(OLDER).await;
    assert_rules_settle_at(&cluster, RulesVersion::NEWEST).await;
    work(&cluster, 40).await;
}

//! Members whose clocks are wrong.

use crate::raft::support::{Cluster, config, poll_until, start_single};
use std::time::Duration;
use zkpnet_ledger::{Command, UnixMillis};
use zkpnet_raft::{NodeId, RaftConfig, RaftService, wall_clock};

const TEN_DAYS: u64 = 10 * 86_400_000;
/// Allowed difference to the clock of the test machine, in milliseconds. A loaded machine needs
/// that much.
const NEAR: u64 = 30_000;

fn ten_days_ahead() -> UnixMillis {
    wall_clock().plus(TEN_DAYS)
}

fn one_is_ahead(config: &mut RaftConfig) {
    if config.node == NodeId(2) {
        config.wall_clock = ten_days_ahead;
    }
    config.clock_wait_limit = Duration::from_millis(200);
}

fn is_right(raft: &RaftService) -> bool {
    raft.now().0.abs_diff(wall_clock().0) < NEAR
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_clock_is_days_ahead_does_not_take_the_ledger_with_it() {
    let mut cluster = Cluster::start(3, one_is_ahead).await;
    let wrong = NodeId(2);
    for round in 0..2 {
        let leader = cluster.leader().await;
        if leader != wrong {
            cluster.node(leader).transfer_leadership(Some(wrong)).await.unwrap();
        }
        assert!(cluster.node(wrong).wall_clock().0 > wall_clock().0 + NEAR);
        if round == 0 {
            // A new ledger contains no time. The leader begins with its own wrong clock, and
            // corrects it once it has heard the others.
            poll_until("the leader to learn the time", || {
                is_right(cluster.node(wrong)).then_some(())
            })
            .await;
        }
        // Longer than `clock_patience`, and than one comparison with the other members' clocks
        // takes.
        for _ in 0..5 {
            assert!(is_right(cluster.node(wrong)), "round {round}");
            cluster.commit(Command::AdvanceClock { at: cluster.node(wrong).now() }).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        // In the second round all members have restarted, and none has learned the time yet.
        for id in cluster.ids() {
            cluster.stop_node(id).await;
        }
        for id in cluster.ids() {
            cluster.start_node(id).await;
        }
    }
    cluster.leader().await;
    cluster.assert_equal_ledgers().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_that_is_in_the_future_comes_back() {
    let folder = tempfile::tempdir().unwrap();
    let config = RaftConfig {
        clock_wait_limit: Duration::from_millis(200),
        proposal_time_limit: Duration::from_millis(500),
        ..config(NodeId(1), folder.path())
    };
    let (raft, _events) = start_single(config).await;
    poll_until("the newer rules are in force", || {
        raft.with_ledger(|ledger| ledger.rules().is_served()).then_some(())
    })
    .await;
    raft.propose(Command::AdvanceClock { at: ten_days_ahead() }).await.unwrap().reply.unwrap();
    poll_until("the ledger's clock is right", || {
        (raft.with_ledger(|ledger| ledger.now()).0 < wall_clock().0 + NEAR && is_right(&raft))
            .then_some(())
    })
    .await;
    raft.shutdown().await.unwrap();
}

//! Nodes without a database while the archive is in force.

use crate::actors::archivist::{archive, server};
use crate::actors::support::cluster_service;
use crate::actors::support::{Options, Rig, Worker, members, poll_until, submission};
use zkpnet_actors::coordinator::cluster_service::{ChangeCluster, ClusterError};
use zkpnet_actors::coordinator::tasks::Cancel;
use zkpnet_ledger::{ArchivePolicy, Command, Ledger, TenantId};
use zkpnet_raft::{AdminError, InProcessNetwork, NodeId, Role};

const IN_FORCE: Command = Command::SetArchive(Some(ArchivePolicy { backlog_max: 100 }));

#[actix_rt::test]
async fn a_leader_without_a_database_keeps_what_is_to_be_archived_until_an_operator_turns_the_archive_off()
 {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::single_with(folder.path(), Worker::None, Options::default()).await;
    rig.node.propose(IN_FORCE).await.unwrap().reply.unwrap();
    let task = rig.tasks.submit(submission(1)).await.unwrap().task;
    rig.tasks.cancel(Cancel { tenant: TenantId::DEFAULT, task }).await.unwrap();
    poll_until("the health report shows it", async || {
        let archive = rig.tasks.health().await.unwrap().archive;
        // The circuit is kept as well if it was registered after the archive came into force.
        (archive.lag > 0 && archive.error.is_some_and(|error| error.contains("database.host")))
            .then_some(())
    })
    .await;
    let cluster = cluster_service(&rig.raft, &rig.node, &folder.path().join("files"));
    rig.raft.add_facts(|facts| facts.has_archive = true);
    let refused = cluster.change(ChangeCluster::TurnArchiveOff).await;
    assert!(matches!(refused, Err(ClusterError::Change(AdminError::Refused(_)))), "{refused:?}");
    assert!(rig.raft.with_ledger(Ledger::archive).policy.is_some());
    rig.raft.add_facts(|facts| facts.has_archive = false);
    cluster.change(ChangeCluster::TurnArchiveOff).await.unwrap();
    rig.ledger_says("nothing is kept for it", |ledger| {
        (ledger.archive().policy.is_none() && ledger.archive().lag == 0).then_some(())
    })
    .await;
    assert_eq!(rig.tasks.health().await.unwrap().archive.error, None);
    rig.stop().await;
}

#[actix_rt::test]
#[ignore = "needs PostgreSQL"]
async fn a_leader_without_a_database_hands_over_to_a_member_that_has_one() {
    let server = server();
    let folder = tempfile::tempdir().unwrap();
    let network = InProcessNetwork::default();
    let mut rigs = Vec::new();
    for number in 1..=3 {
        let archive = (number == 3).then(|| archive(&server, 100));
        let options = Options { archive, ..Options::default() };
        rigs.push(Rig::member(number, folder.path(), &network, Worker::None, options).await);
    }
    rigs[0].raft.initialize(members(3)).await.unwrap();
    let leads = |rig: &&Rig| rig.raft.status().role == Role::Leader;
    for _ in 0..2 {
        let leader = poll_until("a node leads", async || rigs.iter().find(leads)).await;
        // The archive comes into force, whichever node is elected first.
        drop(leader.node.propose(IN_FORCE).await);
        poll_until("the node with the database leads", async || leads(&&rigs[2]).then_some(()))
            .await;
        assert!(rigs[2].raft.with_ledger(Ledger::archive).policy.is_some());
        // The node also gets the leadership back after a transfer to another node.
        drop(rigs[2].raft.transfer_leadership(Some(NodeId(1))).await);
    }
    poll_until("it leads again", async || leads(&&rigs[2]).then_some(())).await;
    for rig in &rigs {
        rig.stop().await;
    }
}

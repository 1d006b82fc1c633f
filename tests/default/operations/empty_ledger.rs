//! A ledger that has applied no command stores no record. Its backup can be restored all the same.

use crate::operations::support::lab::{JoinMode, Lab};
use crate::operations::support::{Bounded as _, said_with, zkpnet};
use std::collections::BTreeMap;
use zkpnet_ledger::RulesVersion;
use zkpnet_raft::{InProcessNetwork, Member, NodeId, RaftConfig, RaftService};
use zkpnet_sealing::DataKey;

#[test]
fn the_backup_of_a_ledger_without_records_is_restored() {
    let lab = Lab::new();
    let old = lab.path("old");
    let node = NodeId(1);
    // Raising the rules would be the first command.
    let config = RaftConfig { rules_max: RulesVersion::FIRST, ..RaftConfig::new(node, &old) };
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let transport = InProcessNetwork::default().transport(node);
        let (raft, _events) = RaftService::start(config, transport).await.unwrap();
        let members = BTreeMap::from([(node, Member::new("one", "127.0.0.1:7000"))]);
        raft.initialize(members).await.unwrap();
        raft.shutdown().await.unwrap();
    });
    let data_key = DataKey::load(&lab.path("data.key")).unwrap().unwrap();
    std::fs::write(old.join("data-key.id"), data_key.key_fingerprint()).unwrap();
    let file = lab.path("empty.zkpbak");
    let mut backup = zkpnet();
    backup.args(["cluster", "backup", "--without-keys", "--from-data-dir"]).arg(&old);
    said_with(0, &backup.arg("--out").arg(&file).bounded_output().unwrap());
    assert_eq!(zkpnet_backup::check(&file, None).unwrap().manifest.records, 0);

    let new = lab.host("coordinator-1", "new");
    said_with(0, &lab.restore(&file, &new));
    let _coordinator = lab.coordinator(&new, &JoinMode::Has);
    lab.ready(&new);
}

//! A new cluster restored from a backup serves everything that was acknowledged before the backup.

use crate::operations::support::lab::{
    Host, JoinMode, Lab, Load, field, inspected, proved, submit, submit_to_leader,
    submit_until_taken,
};
use crate::operations::support::system::assert_private;
use crate::operations::support::{Process, poll_until, said_with, zkpnet};
use zkpnet_test_support::Bounded as _;

#[test]
#[ignore = "is slow"]
fn a_backup_under_load_is_restored_into_a_new_cluster_of_one_that_grows_to_three() {
    let lab = Lab::new();
    let old = lab.hosts(3, "old");
    let processes: Vec<_> =
        old.iter().map(|host| lab.coordinator(host, &JoinMode::Founds(&old))).collect();
    let worker = lab.worker(&old);
    old.iter().for_each(|host| lab.ready(host));
    let first = submit_to_leader(&old, 1);
    let proof = proved(&old[0].client(), &first)["proof"].clone();

    // One worker with one slot proves more slowly than this submits, so that tasks are queued,
    // leased and completed.
    let load = Load::start(old.iter().map(Host::client).collect());
    poll_until("tasks of all kinds", || (load.taken().len() >= 16).then_some(()));
    let mut before = load.taken();
    before.push((1, first.clone()));
    let file = lab.path("cluster.zkpbak");
    let refused = zkpnet()
        .args(["cluster", "backup", "--server", &old[1].server(), "--out"])
        .arg(&file)
        .bounded_output();
    assert!(said_with(1, &refused.unwrap()).contains("401 unauthorized"));
    assert!(!file.exists());
    // Every coordinator serves backups, not only the leader.
    let taken =
        lab.operate(&old[1], &["backup", "--output", "json", "--out", file.to_str().unwrap()]);
    assert!(said_with(0, &taken).contains("the data key (storage.key_file) is NOT in the backup"));
    let beyond = load.stop();
    assert!(beyond.len() > before.len(), "nothing was taken while the backup was");
    let verified =
        zkpnet().args(["cluster", "backup", "verify"]).arg(&file).bounded_output().unwrap();
    assert!(said_with(0, &verified).starts_with("the backup is whole"));
    assert_private(&file);
    // All disks are lost.
    worker.kill();
    processes.into_iter().for_each(Process::kill);
    old.iter().for_each(|host| std::fs::remove_dir_all(&host.data).unwrap());

    let new = lab.hosts(3, "new");
    said_with(0, &lab.restore(&file, &new[0]));
    let found = inspected(&new[0].raft_dir());
    assert_eq!(found["state_hash"], field(&taken, "state_hash"), "{found}");
    assert_eq!(found["applied"]["index"], field(&taken, "applied_index"), "{found}");
    assert_ne!(found["cluster"], field(&taken, "cluster"), "a new cluster has a name of its own");
    assert_eq!(found["members"].as_array().unwrap().len(), 1, "{found}");
    assert!(
        found["tasks"]["pending"].as_u64().unwrap() > 0,
        "there is nothing left to prove: {found}"
    );

    let one = lab.coordinator(&new[0], &JoinMode::Has);
    lab.ready(&new[0]);
    let usage = poll_until("the usage", || {
        let response = new[0].client().get("/api/v1/usage/totals?from=2020-01-01").ok()?;
        (response.status == 200).then_some(response.body)
    });
    assert_eq!(usage["total"]["completed"], found["tasks"]["completed"], "{usage}");
    // A worker of the same name, in a new incarnation: the leases of the old one return to the
    // queue.
    let _worker = lab.worker(&new);
    let client = new[0].client();
    for (number, task) in &before {
        assert_eq!(
            submit(&client, *number).as_ref(),
            Some(task),
            "the key of request {number} is forgotten"
        );
    }
    assert_eq!(proved(&client, &first)["proof"], proof, "a finished task has its proof");
    for (_, task) in &before {
        proved(&client, task);
    }
    let later = submit_until_taken(&client, 2);
    proved(&client, &later);

    let _others: Vec<_> =
        new[1..].iter().map(|host| lab.coordinator(host, &JoinMode::Joins(&new[0]))).collect();
    lab.has_three_voters(&new[0]);
    one.kill();
    let last = submit_to_leader(&new[1..], 3);
    proved(&new[2].client(), &last);
    assert_eq!(proved(&new[1].client(), &first)["proof"], proof);
}

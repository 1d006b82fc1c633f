//! The manual's recoveries from lost and damaged disks, as they are written.

use crate::operations::hosts::{COORDINATORS, Hosts, KILL, START, until};
use crate::operations::support::manual_steps;

#[test]
#[ignore = "is slow; scripts/test.sh --long runs it"]
fn a_member_with_lost_or_damaged_data_is_replaced_and_another_is_removed() {
    let hosts = Hosts::start();
    let mut tasks = hosts.submit();
    for harm in ["rm -r /var/lib/zkp/*", "echo damaged > /var/lib/zkp/raft/raft.redb"] {
        hosts.on(&["H2"], &format!("{KILL}; {harm}; {START}"));
        tasks.extend(hosts.submit());
        hosts.replace_the_second();
        hosts.assert_proves(&tasks);
    }
    assert_eq!(hosts.deployment.read("H2/var/lib/zkp/old/raft/raft.redb"), "damaged\n");
    let [remove] = manual_steps("cluster.md", "### Remove a member");
    hosts.run(&remove);
    tasks.extend(hosts.submit());
    hosts.assert_proves(&tasks);
    assert_eq!(hosts.answer("zkpnet cluster status")["members"].as_array().unwrap().len(), 2);
}

#[test]
#[ignore = "is slow; scripts/test.sh --long runs it"]
fn a_streamed_backup_is_restored_after_all_disks_are_lost() {
    let hosts = Hosts::start();
    let tasks = hosts.submit();
    let [on_the_host, streamed] = manual_steps("backup.md", "## Take a backup");
    let [check] = manual_steps("backup.md", "## Hourly backups");
    assert!(hosts.on(&["H2"], &check).contains("no backup"));
    hosts.on(&["H2"], &format!("cd /var/backups/zkpnet\n{on_the_host}"));
    assert_eq!(hosts.on(&["H2"], &check), "");
    hosts.run(&streamed);
    hosts.on(&COORDINATORS, &format!("{KILL}; rm -r /var/lib/zkp/*"));
    hosts.run("scp cluster.zkpbak root@H1:");
    hosts.restore(&tasks);
}

#[test]
#[ignore = "is slow; scripts/test.sh --long runs it"]
fn the_raft_folder_is_deleted_on_every_running_coordinator() {
    let hosts = Hosts::start();
    let tasks = hosts.submit();
    hosts.on(&COORDINATORS, "rm -r /var/lib/zkp/raft");
    for host in COORDINATORS {
        let log = || hosts.deployment.read(&format!("{host}/coordinator.log"));
        until("the loss to be noticed", || log().contains("the Raft log is gone").then_some(()));
    }
    let [backup] = manual_steps("backup.md", "## The Raft folder was deleted");
    hosts.on(&["H1"], &backup);
    hosts.restore(&tasks);
}

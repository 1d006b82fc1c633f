//! An operator moves a coordinator to another machine, with its data.

use crate::operations::manual::follow;
use crate::operations::support::lab::{
    Host, JoinMode, Lab, proved, submit_to_leader, submit_until_taken,
};
use crate::operations::support::{manual_steps, poll_until, said_with};

fn leads(host: &Host) -> bool {
    host.client().get("/health").is_ok_and(|health| health.body["raft"]["is_leader"] == true)
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: bash")]
#[cfg_attr(unix, ignore = "is slow")]
fn the_leader_moves_to_new_addresses_and_a_task_survives() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    let start = |host: &Host| lab.coordinator(host, &JoinMode::Founds(&hosts));
    let mut processes: Vec<_> = hosts.iter().map(start).collect();
    lab.has_three_voters(&hosts[0]);
    let (_gateway, gateway) = lab.gateway(&hosts, &[]);
    let task = submit_until_taken(&gateway, 1);

    let index = poll_until("a leader", || hosts.iter().position(leads));
    let mut others = hosts.clone();
    let old = others.remove(index);
    processes.remove(index).stop();
    let new = lab.host(&old.name, "moved");
    std::fs::rename(&old.data, &new.data).unwrap();
    let moved = lab.coordinator(&new, &JoinMode::Has);

    let address = format!("127.0.0.1:{}", new.raft);
    let command = format!("`zkpnet cluster move {} {address}`", new.name);
    let health = poll_until("its health", || new.client().get("/health").ok());
    assert!(health.body["problems"].to_string().contains(&command), "{health:?}");
    poll_until("its log to name the command", || moved.said().contains(&command).then_some(()));
    assert!(!moved.said().contains("an empty"), "{}", moved.said());
    let meanwhile = submit_to_leader(&others, 2);
    let added = said_with(1, &lab.operate(&others[0], &["add", &new.name, &address]));
    assert!(added.contains(&command), "{added}");

    // The waiting member names the leader. The second command finds nothing left to do.
    let [record] = manual_steps("cluster.md", "### Move a member");
    let record = record.replace("coordinator-2", &new.name).replace("192.168.1.14:7000", &address);
    for output in
        [follow(&lab, &new, &record), lab.operate(&others[0], &["move", &new.name, &address])]
    {
        let said = said_with(0, &output);
        assert!(said.contains(&format!("{} has moved to {address}", new.name)), "{said}");
    }
    lab.has_three_voters(&new);
    assert!(!new.client().get("/health").unwrap().text.contains("cluster move"));

    // The others restart with the old address in their `raft.peers`.
    processes.into_iter().for_each(|process| process.stop());
    let _others: Vec<_> = others.iter().map(start).collect();
    lab.has_three_voters(&new);
    poll_until("the moved member to lead", || {
        lab.operate(&new, &["transfer-leader", &new.name]);
        leads(&new).then_some(())
    });

    // Neither the worker nor the gateway is configured with the leader's new addresses.
    let _worker = lab.worker(&hosts);
    proved(&gateway, &task);
    proved(&gateway, &meanwhile);
    proved(&gateway, &submit_until_taken(&gateway, 3));
}

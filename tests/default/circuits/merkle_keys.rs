//! The keys of the Merkle circuits are blobs. Operators have them as pairs of files.

use super::upgrade::{released, wait_until_healthy};
use super::*;
use zkpnet_proof::{ProvingKey, catalog};
use zkpnet_test_support::BUILT_IN_DEV_KEYS;

const CIRCUIT: &str = "merkle-poseidon-4";

/// Whether a coordinator has a key as a pair, and as a blob.
fn layouts(host: &Host, key: &str) -> [bool; 2] {
    let has = |name: String| host.data.join("keys").join(name).exists();
    [has(format!("{key}.params")) && has(format!("{key}.json")), has(format!("circuits/{key}"))]
}

fn until_all_have(hosts: &[Host], key: &str, expected: [bool; 2]) {
    poll_until(&format!("the key {key} as a pair and as a blob: {expected:?}"), || {
        hosts.iter().all(|host| layouts(host, key) == expected).then_some(())
    });
}

/// Proves a task on the leader, and returns the leader with the key in force.
fn prove_one(hosts: &[Host], number: u64) -> (&Host, String) {
    let leader = poll_until("the leader to take a submission", || {
        hosts.iter().find(|host| lab::submit(&host.client(), number).is_some())
    });
    let client = leader.client();
    lab::proved(&client, &lab::submit_until_taken(&client, number));
    (leader, current_key(leader))
}

fn current_key(leader: &Host) -> String {
    let circuits = leader.client().get("/api/v1/circuits").unwrap().body;
    let mut circuits = circuits["circuits"].as_array().unwrap().iter();
    let circuit = circuits.find(|circuit| circuit["circuit"] == CIRCUIT).unwrap();
    circuit["proving_key"].as_str().unwrap().to_owned()
}

fn replace_key(lab: &Lab, leader: &Host, options: &[&str]) -> String {
    let mut replace = zkpnet();
    replace.args(["circuit", "replace-key", CIRCUIT, "--server", &leader.server()]).args(options);
    succeeded(replace.arg("--token-file").arg(lab.path("token")));
    current_key(leader)
}

fn put_pair(host: &Host) -> String {
    let key = ProvingKey::generate(
        catalog::find(CIRCUIT).unwrap(),
        &mut rand_core::UnwrapErr(getrandom::SysRng),
    )
    .unwrap();
    crate::actors::provers::put_pair(&host.data.join("keys"), &key)
}

#[test]
#[ignore = "is slow"]
fn an_operators_pairs_are_used_and_stay_and_a_replaced_blob_is_deleted() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let host = &hosts[0];
    let _coordinator = lab.coordinator(host, &JoinMode::Founds(&hosts));
    lab.ready(host);
    let _worker = lab.worker(&hosts);
    let adopted = put_pair(host);
    assert_eq!(prove_one(&hosts, 1).1, adopted);
    until_all_have(&hosts, &adopted, [true, true]);

    let made = replace_key(&lab, host, &[]);
    assert_eq!(layouts(host, &made), [false, true]);
    until_all_have(&hosts, &adopted, [true, false]);
    prove_one(&hosts, 2);
    let backup = lab.path("cluster.zkpbak");
    said_with(0, &lab.backup(host, &backup));
    let restored = lab.host("restored", "restored");
    said_with(0, &lab.restore(&backup, &restored));
    assert_eq!(layouts(&restored, &made), [false, true]);

    let chosen = put_pair(host);
    assert_eq!(replace_key(&lab, host, &["--key", &chosen]), chosen);
    until_all_have(&hosts, &made, [false, false]);
    // The pair stands in for a lost blob.
    std::fs::remove_file(host.data.join("keys/circuits").join(&chosen)).unwrap();
    until_all_have(&hosts, &chosen, [true, true]);
    prove_one(&hosts, 3);
}

#[test]
#[ignore = "is slow"]
fn an_operator_installs_the_first_key_on_a_cluster_that_makes_none() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let host = &hosts[0];
    let unasked = [(BUILT_IN_DEV_KEYS.0, "false".to_owned())];
    let _coordinator = lab.coordinator_with(host, &JoinMode::Founds(&hosts), &unasked);
    lab.ready(host);
    let _worker = lab.worker(&hosts);
    let chosen = put_pair(host);
    let file = host.data.join("keys").join(format!("{chosen}.params"));
    assert_eq!(lab::submit(&host.client(), 1), None);
    assert_eq!(replace_key(&lab, host, &["--bellman", file.to_str().unwrap()]), chosen);
    assert_eq!(prove_one(&hosts, 2).1, chosen);
}

#[test]
#[ignore = "needs ZKPNET_RELEASED"]
fn with_release_keys_pass_between_both_releases() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "coordinator");
    let found = |host| lab.coordinator_of(released(), host, &JoinMode::Founds(&hosts), &[]);
    let mut nodes: Vec<Option<Process>> = hosts.iter().map(found).map(Some).collect();
    let mut restart = |number: usize, program: Command| {
        nodes[number].take().unwrap().stop();
        nodes[number] = Some(lab.coordinator_of(program, &hosts[number], &JoinMode::Has, &[]));
        wait_until_healthy(&hosts[number]);
    };
    let lead = |number: usize| {
        poll_until("the transfer of the leadership", || {
            let output = lab.operate(&hosts[number], &["transfer-leader", &hosts[number].name]);
            let has_led = String::from_utf8_lossy(&output.stderr).contains("leads already");
            (output.status.success() || has_led).then_some(())
        });
        lab.ready(&hosts[number]);
        &hosts[number]
    };
    wait_until_healthy(&hosts[0]);
    restart(0, zkpnet());

    // The release leads, and sends its key to our coordinator and to our worker.
    lead(1);
    let worker = lab.worker(&hosts);
    let (_, first) = prove_one(&hosts, 1);
    until_all_have(&hosts, &first, [false, true]);
    worker.stop();

    // Our coordinator makes a key, sends it to the release, and still has it after going back.
    let second = replace_key(&lab, lead(0), &[]);
    until_all_have(&hosts, &second, [false, true]);
    let (worker, _) = lab.worker_of(released(), "old-worker", &hosts, &[]);
    prove_one(&hosts, 2);
    let backup = lab.path("cluster.zkpbak");
    said_with(0, &lab.backup(&hosts[0], &backup));
    succeeded(released().args(["cluster", "backup", "verify"]).arg(&backup));
    restart(0, released());
    assert_eq!(layouts(&hosts[0], &second), [false, true]);

    (0..3).for_each(|number| restart(number, zkpnet()));
    until_all_have(&hosts, &second, [false, true]);
    let third = replace_key(&lab, lead(0), &[]);
    until_all_have(&hosts, &third, [false, true]);
    assert_eq!(prove_one(&hosts, 3).1, third, "the old worker has fetched it");
    worker.stop();
}

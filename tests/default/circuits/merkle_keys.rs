//! The keys of the Merkle circuits are blobs. Operators have them as pairs of files.

use super::upgrade::{released, wait_until_healthy};
use super::*;
use zkpnet_proof::{ProvingKey, catalog};
use zkpnet_test_support::BUILT_IN_DEV_KEYS;

const CIRCUIT: &str = "merkle-poseidon-4";

/// Whether a coordinator has a key as a pair, and as a blob.
fn layouts(place: &Place, key: &str) -> [bool; 2] {
    let has = |name: String| place.data.join("keys").join(name).exists();
    [has(format!("{key}.params")) && has(format!("{key}.json")), has(format!("circuits/{key}"))]
}

fn until_all_have(places: &[Place], key: &str, expected: [bool; 2]) {
    poll_until(&format!("the key {key} as a pair and as a blob: {expected:?}"), || {
        places.iter().all(|place| layouts(place, key) == expected).then_some(())
    });
}

/// Proves a task on the leader, and returns the leader with the key in force.
fn prove_one(places: &[Place], number: u64) -> (&Place, String) {
    let leader = poll_until("the leader to take a submission", || {
        places.iter().find(|place| lab::submit(&place.client(), number).is_some())
    });
    let client = leader.client();
    lab::proved(&client, &lab::submit_until_taken(&client, number));
    (leader, current_key(leader))
}

fn current_key(leader: &Place) -> String {
    let circuits = leader.client().get("/api/v1/circuits").unwrap().body;
    let mut circuits = circuits["circuits"].as_array().unwrap().iter();
    let circuit = circuits.find(|circuit| circuit["circuit"] == CIRCUIT).unwrap();
    circuit["proving_key"].as_str().unwrap().to_owned()
}

fn replace_key(lab: &Lab, leader: &Place, options: &[&str]) -> String {
    let mut replace = zkpnet();
    replace.args(["circuit", "replace-key", CIRCUIT, "--server", &leader.server()]).args(options);
    succeeded(replace.arg("--token-file").arg(lab.path("token")));
    current_key(leader)
}

fn put_pair(place: &Place) -> String {
    let key = ProvingKey::generate(
        catalog::find(CIRCUIT).unwrap(),
        &mut rand_core::UnwrapErr(getrandom::SysRng),
    )
    .unwrap();
    crate::actors::provers::put_pair(&place.data.join("keys"), &key)
}

#[test]
#[ignore = "is slow"]
fn an_operators_pairs_are_used_and_stay_and_a_replaced_blob_is_deleted() {
    let lab = Lab::new();
    let places = lab.places(1, "coordinator");
    let place = &places[0];
    let _coordinator = lab.coordinator(place, &Entrance::Founds(&places));
    lab.ready(place);
    let _worker = lab.worker(&places);
    let adopted = put_pair(place);
    assert_eq!(prove_one(&places, 1).1, adopted);
    until_all_have(&places, &adopted, [true, true]);

    let made = replace_key(&lab, place, &[]);
    assert_eq!(layouts(place, &made), [false, true]);
    until_all_have(&places, &adopted, [true, false]);
    prove_one(&places, 2);
    let backup = lab.path("cluster.zkpbak");
    said_with(0, &lab.backup(place, &backup));
    let restored = lab.place("restored", "restored");
    said_with(0, &lab.restore(&backup, &restored));
    assert_eq!(layouts(&restored, &made), [false, true]);

    let chosen = put_pair(place);
    assert_eq!(replace_key(&lab, place, &["--key", &chosen]), chosen);
    until_all_have(&places, &made, [false, false]);
    // The pair stands in for a lost blob.
    std::fs::remove_file(place.data.join("keys/circuits").join(&chosen)).unwrap();
    until_all_have(&places, &chosen, [true, true]);
    prove_one(&places, 3);
}

#[test]
#[ignore = "is slow"]
fn an_operator_installs_the_first_key_on_a_cluster_that_makes_none() {
    let lab = Lab::new();
    let places = lab.places(1, "coordinator");
    let place = &places[0];
    let unasked = [(BUILT_IN_DEV_KEYS.0, "false".to_owned())];
    let _coordinator = lab.coordinator_with(place, &Entrance::Founds(&places), &unasked);
    lab.ready(place);
    let _worker = lab.worker(&places);
    let chosen = put_pair(place);
    let file = place.data.join("keys").join(format!("{chosen}.params"));
    assert_eq!(lab::submit(&place.client(), 1), None);
    assert_eq!(replace_key(&lab, place, &["--bellman", file.to_str().unwrap()]), chosen);
    assert_eq!(prove_one(&places, 2).1, chosen);
}

#[test]
#[ignore = "needs ZKPNET_RELEASED"]
fn with_release_keys_pass_between_both_releases() {
    let lab = Lab::new();
    let places = lab.places(3, "coordinator");
    let found = |place| lab.coordinator_of(released(), place, &Entrance::Founds(&places), &[]);
    let mut nodes: Vec<Option<Process>> = places.iter().map(found).map(Some).collect();
    let mut restart = |number: usize, program: Command| {
        nodes[number].take().unwrap().stop();
        nodes[number] = Some(lab.coordinator_of(program, &places[number], &Entrance::Has, &[]));
        wait_until_healthy(&places[number]);
    };
    let lead = |number: usize| {
        poll_until("the transfer of the leadership", || {
            let output = lab.operate(&places[number], &["transfer-leader", &places[number].name]);
            let has_led = String::from_utf8_lossy(&output.stderr).contains("leads already");
            (output.status.success() || has_led).then_some(())
        });
        lab.ready(&places[number]);
        &places[number]
    };
    wait_until_healthy(&places[0]);
    restart(0, zkpnet());

    // The release leads, and sends its key to our coordinator and to our worker.
    lead(1);
    let worker = lab.worker(&places);
    let (_, first) = prove_one(&places, 1);
    until_all_have(&places, &first, [false, true]);
    worker.stop();

    // Our coordinator makes a key, sends it to the release, and still has it after going back.
    let second = replace_key(&lab, lead(0), &[]);
    until_all_have(&places, &second, [false, true]);
    let (worker, _) = lab.worker_of(released(), "old-worker", &places, &[]);
    prove_one(&places, 2);
    let backup = lab.path("cluster.zkpbak");
    said_with(0, &lab.backup(&places[0], &backup));
    succeeded(released().args(["cluster", "backup", "verify"]).arg(&backup));
    restart(0, released());
    assert_eq!(layouts(&places[0], &second), [false, true]);

    (0..3).for_each(|number| restart(number, zkpnet()));
    until_all_have(&places, &second, [false, true]);
    let third = replace_key(&lab, lead(0), &[]);
    until_all_have(&places, &third, [false, true]);
    assert_eq!(prove_one(&places, 3).1, third, "the old worker has fetched it");
    worker.stop();
}

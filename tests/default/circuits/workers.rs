//! Workers that load a user's circuit ahead of its tasks, and get those tasks.

use crate::circuits::{add, age_check, prove, task};
use zkpnet_test_support::lab::{JoinMode, Lab};
use zkpnet_test_support::{Client, DevNode, metric, poll_until, succeeded};

fn page(client: &Client, path: &str) -> String {
    let response = client.send("GET", path, &[("Accept", "text/html")], &[]);
    response.map(|response| response.text).unwrap_or_default()
}

#[test]
#[ignore = "is slow"]
fn a_task_goes_to_the_worker_that_has_preloaded_the_current_version_of_its_circuit() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let settings = [("ZKPNET_TASKS__LEASE_DURATION", "15s".to_owned())];
    let _coordinator = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let worker = |name: &str, preload: &str| {
        lab.worker_with(name, &hosts, &[("ZKPNET_PROVER__PRELOAD", preload.to_owned())])
    };
    // Among equal workers, the first name gets the task.
    let _first = worker("a", "");
    let (_second, pages) = worker("b", "unknown,no-team/x:y,age");
    poll_until("both workers to register", || {
        let workers = client.get("/api/v1/workers").ok()?.body;
        (workers["workers"].as_array()?.len() == 2).then_some(())
    });
    let add_version = |curve: &str| {
        let mut add = add(&client, "age", curve, Some(&age_check(curve, "circuit.zkey")));
        succeeded(add.arg("--replace").arg("--token-file").arg(lab.path("token")));
    };
    let prover_of = |curve: &str, is_held: bool| {
        poll_until("the leader to know the workers' keys", || {
            let overview = page(&client, "/").replace('"', "'");
            (overview.contains("'quiet'>age:latest</td><td class='wide quiet'>") == is_held)
                .then_some(())
        });
        task(&prove(&client, "age", &age_check(curve, "input.json")))["worker_id"].clone()
    };
    add_version("bn128");
    assert_eq!(prover_of("bn128", true), "b");
    assert_eq!(metric(&page(&pages, "/metrics"), "zkpnet_prover_keys"), 1);
    add_version("bls12381");
    assert_eq!(prover_of("bls12381", false), "a");
    // The coordinator keeps both compiled generators, and its secret.
    assert_eq!(hosts[0].data.join("generator-cache").read_dir().unwrap().count(), 3);
}

#[test]
fn a_single_node_preloads_a_circuit_when_it_is_added() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_PROVER__PRELOAD", "unknown,Age_1:v2")]);
    let zkey = age_check("bn128", "circuit.zkey");
    succeeded(&mut add(&node.client, "Age_1:v2", "bn128", Some(&zkey)));
    poll_until("the circuit to be loaded", || {
        (metric(&page(&node.client, "/metrics"), "zkpnet_prover_keys") == 1).then_some(())
    });
}

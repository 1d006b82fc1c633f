//! Commands that change something work at every coordinator's address.

use crate::operations::support::lab::{JoinMode, Lab, field};
use crate::operations::support::{repository, said_with, zkpnet};
use zkpnet_test_support::Bounded as _;

#[test]
#[ignore = "is slow"]
fn commands_at_any_coordinator_reach_the_leader() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "node");
    let settings = [("ZKPNET_WEBHOOKS__ALLOW_PRIVATE", "true".to_owned())];
    let start = |host| lab.coordinator_with(host, &JoinMode::Founds(&hosts), &settings);
    let _all: Vec<_> = hosts.iter().map(start).collect();
    lab.has_three_voters(&hosts[0]);
    for host in &hosts {
        let run = |code, line: &str| {
            let mut command = zkpnet();
            command.current_dir(repository().join("tests/fixtures/circom/bn128/age_check"));
            command.args(line.split(' ')).args(["-o", "json", "--server", &host.server()]);
            let output =
                command.arg("--token-file").arg(lab.path("token")).bounded_output().unwrap();
            said_with(code, &output);
            output
        };
        run(0, "circuit add --name age --zkey circuit.zkey --wasm own.wasm");
        for line in ["prove age input.json", "prove age circuit.wtns"] {
            let task = field(&run(0, &format!("task {line}")), "task_id");
            let task = task.as_str().unwrap();
            assert_eq!(field(&run(0, &format!("task cancel {task}")), "status"), "cancelled");
            assert!(said_with(1, &run(1, &format!("task retry {task}"))).contains("409"));
        }
        let webhook = field(&run(0, &format!("webhook add {}/livez", host.server())), "id");
        for action in ["rotate", "test", "remove --yes"] {
            run(0, &format!("webhook {action} {}", webhook.as_str().unwrap()));
        }
    }
}

//! The Debian package on four hosts under systemd, installed with the commands of the manual.

mod capture;
mod hosts;
mod manual;

use crate::acceptance::{CANARY, Service, main_job};
use crate::compose::package;
use crate::compose::support::{manual_steps, said, zkpnet};
use hosts::{Deployment, Machine};
use serde_json::{Value, json};
use std::path::Path;
use zkpnet_test_support::succeeded;

const CIRCUIT: &str = "tests/fixtures/circom/bn128/age_check";
const HEALTHY: &str = "zkpnet cluster wait --healthy --stable-for 1s --timeout 2m";

#[test]
#[ignore = "needs Docker and root"]
fn the_manual_leads_from_bare_hosts_to_an_encrypted_cluster_that_survives_reboots_and_a_restore() {
    let deployment = Deployment::start();
    capture::start(&deployment);
    let first_key = follow_the_manual(&deployment);
    let first_task = the_only_task(&deployment.operator);

    let operator = &deployment.operator;
    let key = operator.run("zkpnet keys create acceptance --role admin");
    let ca_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&ca_file, operator.run("cat cluster/ca.pem")).unwrap();
    let url = format!("https://{}:8080", deployment.hosts[3].address);
    requests_need_a_key(operator, &url, &first_key);
    let ca = Some(ca_file.path().to_owned());
    main_job(&Service { url, api_key: Some(key.clone()), ca_file: ca });

    repeating_changes_nothing(&deployment);
    rebooted_hosts_prove_again(&deployment);
    assert_proved(operator, &first_task);
    let token = operator.run("cat cluster/token");
    let secrets = [
        ("the private input", CANARY),
        ("the job's API key", &key),
        ("the manual's API key", &first_key),
        ("the token", &token),
    ];
    capture::assert_hidden(&deployment, &secrets);
    go_live(&deployment);
    the_timers_backup_is_restored(&deployment, &first_task);
}

/// Replaces the token, and follows the go-live list.
fn go_live(deployment: &Deployment) {
    deployment.operator.run(&(manual::blocks("rotation.md", "## The token").concat() + " --yes"));
    for host in &deployment.hosts[..3] {
        host.run("echo ZKPNET_KEYS__REQUIRE=ceremony >> /etc/zkp/coordinator.env");
        host.run("systemctl restart zkpnet-coordinator");
        deployment.operator.run(HEALTHY);
    }
    prove(&deployment.operator, 22);
}

/// Returns the API key that the commands print last.
fn follow_the_manual(deployment: &Deployment) -> String {
    let folder = &deployment.operator.folder;
    package::make(folder);
    let circuit = Path::new(env!("CARGO_MANIFEST_DIR")).join(CIRCUIT);
    std::fs::copy(circuit.join("circuit.r1cs"), folder.join("circuit.r1cs")).unwrap();
    for step in [
        "powersoftau new bn128 9 0.ptau",
        "powersoftau contribute 0.ptau 1.ptau",
        "powersoftau prepare phase2 1.ptau pot.ptau",
        "groth16 setup circuit.r1cs pot.ptau 0.zkey",
        "zkey contribute 0.zkey circuit.zkey",
        "zkey export verificationkey circuit.zkey key.json",
    ] {
        succeeded(zkpnet().args(step.split(' ')).current_dir(folder));
    }
    std::fs::copy(circuit.join("own.wasm"), folder.join("circuit.wasm")).unwrap();
    write_input(&deployment.operator, 18);
    let output = deployment.operator.run(&deployment.addressed(&manual::first_proof()));
    println!("{output}");
    output.lines().last().unwrap().to_owned()
}

/// Each number of years gives another statement, so no earlier proof can answer it.
fn write_input(operator: &Machine, years: u8) {
    let input = json!({"birth": [1990, 1, 2], "salt": CANARY, "today": 20_261_217, "years": years});
    std::fs::write(operator.folder.join("input.json"), input.to_string()).unwrap();
}

fn answer(operator: &Machine, command: &str) -> Value {
    serde_json::from_str(&operator.run(&format!("{command} --output json"))).unwrap()
}

fn the_only_task(operator: &Machine) -> String {
    let list = answer(operator, "zkpnet task list");
    let [task] = &list["tasks"].as_array().unwrap()[..] else { panic!("{list}") };
    let task = task["task_id"].as_str().unwrap();
    assert_proved(operator, task);
    task.to_owned()
}

/// Verifies the task's proof with the ceremony's verifying key.
fn assert_proved(operator: &Machine, task: &str) {
    operator.run(&format!(
        "rm -rf proof; zkpnet proof export {task} --to proof
         zkpnet proof verify key.json proof/public.json proof/proof.json"
    ));
}

fn prove(operator: &Machine, years: u8) -> String {
    write_input(operator, years);
    let task = answer(operator, "zkpnet task prove first input.json --wait 2m");
    let task = task["task_id"].as_str().unwrap();
    assert_proved(operator, task);
    task.to_owned()
}

fn requests_need_a_key(operator: &Machine, url: &str, key: &str) {
    // Another home has no context, and so no token.
    let list = format!("HOME=/tmp zkpnet task list --server {url} --ca-file cluster/ca.pem");
    operator.run(&format!("ZKPNET_API_KEY={key} {list}"));
    let refused = operator.attempt(&list);
    assert!(!refused.status.success() && said(&refused).contains("API key"), "{}", said(&refused));
}

fn repeating_changes_nothing(deployment: &Deployment) {
    let files = |folder: &str| {
        format!("find {folder} -type f -printf '%m %u %g ' -exec sha256sum {{}} ';' | sort")
    };
    let processes = "systemctl show -p MainPID zkpnet-{coordinator,worker,gateway}";
    let state = || {
        let of_host = |host: &Machine| host.run(&format!("{}; {processes}", files("/etc/zkp")));
        (deployment.operator.run(&files("cluster")), deployment.hosts.each_ref().map(of_host))
    };
    let before = state();
    for (position, host) in before.1.iter().enumerate() {
        assert!(host.contains("-key.pem") && !host.contains("ca-key.pem"), "{host}");
        for secret in ["/etc/zkp/token", "/etc/zkp/data.key"] {
            assert_eq!(
                host.contains(secret),
                position < 3,
                "only coordinators need {secret}: {host}"
            );
        }
    }
    let script = deployment.addressed(&manual::first_proof());
    deployment
        .operator
        .run(script.lines().find(|line| line.starts_with("zkpnet cluster init")).unwrap());
    for host in &deployment.hosts {
        install(deployment, host);
    }
    assert_eq!(state(), before);
}

fn install(deployment: &Deployment, host: &Machine) {
    let host = host.address;
    deployment.operator.run(&format!("ssh root@{host} zkpnet install - < cluster/{host}.bundle"));
}

/// The third coordinator is the one that may create a cluster. The last host has the other roles.
fn rebooted_hosts_prove_again(deployment: &Deployment) {
    for host in &deployment.hosts[2..] {
        host.reboot();
    }
    deployment.operator.run(&format!("{HEALTHY} --voters 3"));
    prove(&deployment.operator, 19);
    for host in &deployment.hosts[..3] {
        host.run("systemctl is-active zkpnet-backup.timer");
    }
}

/// Follows the steps of `docs/backup.md`.
fn the_timers_backup_is_restored(deployment: &Deployment, kept: &str) {
    let [first, second, third, last] = &deployment.hosts;
    let operator = &deployment.operator;
    // The timer is stopped, so that its hour cannot come in between.
    first.run(
        "unit=$(systemctl show -P Unit zkpnet-backup.timer)
         systemctl stop zkpnet-backup.timer $unit; rm -f /var/backups/zkpnet/*
         systemctl start $unit
         cp /var/backups/zkpnet/*.zkpbak cluster.zkpbak",
    );
    let count = || answer(operator, "zkpnet task list --all")["tasks"].as_array().unwrap().len();
    let acknowledged = count();
    let lost = prove(operator, 20);

    let [set_aside, restore, start, gateway, join, clean] = manual_steps("backup.md", "## Restore");
    for host in [first, second, third] {
        host.run(&set_aside);
    }
    first.run(&restore);
    first.run(&start);
    last.run(&gateway);
    operator.run(&deployment.addressed(&join));
    for host in [first, second, third] {
        host.run(&clean);
    }

    assert_eq!(count(), acknowledged);
    assert_proved(operator, kept);
    let tasks = operator.run("zkpnet task list --all --output json");
    assert!(tasks.contains(kept) && !tasks.contains(&lost), "{lost} is newer: {tasks}");
    prove(operator, 21);
}

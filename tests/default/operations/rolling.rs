//! A script replaces coordinators one after the other, as in docs/production.md.

use crate::operations::support::lab::{Host, JoinMode, Lab, field, submit_to_leader};
use crate::operations::support::{Process, poll_until, said_with, zkpnet};
use std::path::Path;
use std::process::{Command, Output};
use zkpnet_test_support::Bounded as _;

/// Starts three voters, and waits until they are healthy.
fn cluster(lab: &Lab) -> (Vec<Host>, Vec<Process>) {
    let hosts = lab.hosts(3, "data");
    let processes =
        hosts.iter().map(|host| lab.coordinator(host, &JoinMode::Founds(&hosts))).collect();
    said_with(0, &wait(&hosts[0], "3m"));
    (hosts, processes)
}

/// Waits until the cluster has been healthy for a second.
fn wait(host: &Host, timeout: &str) -> Output {
    let mut command = zkpnet();
    command.args(["cluster", "wait", "--healthy", "--stable-for", "1s", "--timeout", timeout]);
    command.args(["--server", &host.server()]).bounded_output().unwrap()
}

#[test]
#[ignore = "is slow"]
fn a_member_that_was_just_killed_is_shown_as_missing_and_the_exit_code_says_so() {
    let lab = Lab::new();
    let (hosts, mut processes) = cluster(&lab);
    said_with(0, &wait(&hosts[0], "2m"));
    processes.pop().unwrap().kill();
    let status = lab.operate(&hosts[0], &["status", "--output", "json"]);
    assert_eq!(status.status.code(), Some(1), "{status:?}");
    assert_eq!(field(&status, "members")[2]["reachable"], false);
    let told = said_with(1, &lab.operate(&hosts[0], &["status"]));
    assert!(told.contains("NOT HEALTHY: coordinator-3 does not answer"), "{told}");
    assert!(
        said_with(3, &wait(&hosts[0], "2s")).contains("waiting: coordinator-3 does not answer")
    );
}

/// Runs the script of docs/production.md with the addresses of this test. Where the script uses
/// `ssh`, `restart` is called instead.
fn run_documented_script(
    lab: &Lab,
    hosts: &[Host],
    wait: &str,
    mut restart: impl FnMut(usize),
) -> Output {
    const HOSTS: [&str; 3] = ["192.168.1.10", "192.168.1.11", "192.168.1.12"];
    const MACHINES: &str = r#"
        ssh() {
            echo "${1#root@}" > asked.new && mv asked.new asked
            while [ -e asked ]; do sleep 0.05; done
        }
        zkpnet() {
            local args=() arg
            unset ZKPNET_CA_FILE
            for arg; do
                case $arg in
                    https://*) arg=${arg#https://}; arg=http://127.0.0.1:$(cat "${arg%:8090}.port") ;;
                    cluster/token) arg=token ;;
                esac
                args+=("$arg")
            done
            if [ "$2" = wait ]; then args+=(--timeout "$WAIT"); fi
            "$ZKPNET" "${args[@]}"
        }
    "#;
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/production.md");
    let page = std::fs::read_to_string(page).unwrap();
    let upgrades = page.split("\n## Upgrades\n").nth(1).unwrap();
    let script = upgrades.split("```sh\n").nth(1).unwrap().split("```").next().unwrap();
    for (host, machine) in HOSTS.iter().zip(hosts) {
        std::fs::write(lab.path(&format!("{host}.port")), machine.http.to_string()).unwrap();
    }
    let mut bash = Command::new("bash");
    bash.args(["-c", &format!("{MACHINES}\n{script}")]).current_dir(lab.path("."));
    bash.env("ZKPNET", zkpnet().get_program())
        .env("WAIT", wait)
        .env("XDG_CONFIG_HOME", lab.path(""));
    let running = std::thread::spawn(move || bash.bounded_output().unwrap());
    poll_until("the script to end", || {
        if let Ok(host) = std::fs::read_to_string(lab.path("asked")) {
            restart(HOSTS.iter().position(|known| *known == host.trim()).unwrap());
            std::fs::remove_file(lab.path("asked")).unwrap();
        }
        running.is_finished().then_some(())
    });
    running.join().unwrap()
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: bash")]
#[cfg_attr(unix, ignore = "is slow")]
fn the_documented_upgrade_restarts_all_and_leaves_a_healthy_cluster() {
    let lab = Lab::new();
    let (hosts, processes) = cluster(&lab);
    let mut processes: Vec<_> = processes.into_iter().map(Some).collect();
    let mut restarted = Vec::new();
    let ended = run_documented_script(&lab, &hosts, "3m", |index| {
        processes[index].take().unwrap().stop();
        processes[index] = Some(lab.coordinator(&hosts[index], &JoinMode::Has));
        restarted.push(index);
    });
    said_with(0, &ended);
    restarted.sort_unstable();
    assert_eq!(restarted, [0, 1, 2]);
    said_with(0, &lab.operate(&hosts[0], &["status"]));
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: bash")]
#[cfg_attr(unix, ignore = "is slow")]
fn the_documented_upgrade_ends_at_the_first_coordinator_that_does_not_stay_up() {
    let lab = Lab::new();
    let (hosts, processes) = cluster(&lab);
    let mut processes: Vec<_> = processes.into_iter().map(Some).collect();
    let mut restarted = 0;
    let ended = run_documented_script(&lab, &hosts, "15s", |index| {
        processes[index].take().unwrap().stop();
        // The new release starts, joins its cluster, and dies soon after.
        let process = lab.coordinator(&hosts[index], &JoinMode::Has);
        lab.ready(&hosts[index]);
        std::thread::spawn(move || {
            std::thread::sleep(std::time::Duration::from_secs(1));
            process.kill();
        });
        restarted += 1;
    });
    let said = said_with(3, &ended);
    assert_eq!(restarted, 1, "{said}");
    // The other two are still a majority.
    submit_to_leader(&hosts, 1);
}

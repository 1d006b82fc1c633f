//! What operators do with a cluster of containers, and what can happen to it.

use crate::compose::project::{Project, healthy, inspect};
use crate::compose::shell::{json, line, poll_until};
use crate::compose::support::manual_steps;
use serde_json::Value;
use std::process::Command;
use zkpnet_test_support::succeeded;

const FILE: &str = "compose.cluster.yml";
/// The ports that `docker/compose.cluster.yml` publishes.
pub(crate) const PORTS: [u16; 4] = [8080, 8090, 8091, 8092];

/// Submits a tree of two leaves, a different one for each number.
pub(crate) fn submit(project: &Project, number: u32) -> String {
    let command = format!(
        r#"curl -s -X POST http://localhost:8080/api/v1/tasks/merkle \
        -H "Content-Type: application/json" \
        -d '{{"leaves":["0x{number}","0x2"],"leaf_index":0}}' | jq -r .task_id"#
    );
    poll_until("a submission to be taken", || {
        Some(line(project, &command)).filter(|task| !task.is_empty() && task != "null")
    })
}

/// Waits until the task is completed.
pub(crate) fn proved(project: &Project, task: &str) -> Value {
    let command = format!("curl -s 'http://localhost:8080/api/v1/tasks/{task}?wait=30s'");
    poll_until("the task to be completed", || {
        json(project, &command).filter(|task| task["status"] == "completed")
    })
}

/// The `raft` part of a coordinator's health report, or `None` while it does not serve.
pub(crate) fn raft(project: &Project, position: u16) -> Option<Value> {
    json(project, &format!("curl -s http://localhost:{}/health | jq '.raft'", 8090 + position))
}

/// Waits until all these coordinators name the same leader. Each must also report its own name.
pub(crate) fn one_leader(project: &Project, positions: &[u16]) -> String {
    poll_until("one leader and followers that name it", || {
        let views: Vec<Value> =
            positions.iter().map(|position| raft(project, *position)).collect::<Option<_>>()?;
        let leading: Vec<&Value> = views.iter().filter(|view| view["is_leader"] == true).collect();
        let [leader] = leading[..] else { return None };
        for (position, view) in positions.iter().zip(&views) {
            assert_eq!(view["node_id"], format!("coordinator-{}", position + 1), "{view}");
            let state = if view == leader { "Leader" } else { "Follower" };
            if view["state"] != state || view["leader_address"] != leader["leader_address"] {
                return None;
            }
        }
        let name = leader["node_id"].as_str().unwrap().to_owned();
        assert_eq!(leader["leader_address"], format!("{name}:7000"));
        Some(name)
    })
}

/// Runs a block of the manual in the test's project.
fn follow(project: &Project, block: &str) {
    let functions = r#"set -e
        docker() { if [ $1 = compose ]; then docker-compose "${@:2}"; else command docker "$@"; fi; }
        compose() { docker compose -f docker/compose.cluster.yml "$@"; }"#;
    let block = block.replace(" zkpnet_", " ${COMPOSE_PROJECT_NAME}_");
    let output = line(project, &format!("{functions}\n{block}\necho \"exit code $?\""));
    assert!(output.ends_with("exit code 0"), "{block}\n{output}");
}

#[test]
#[ignore = "needs Docker and root"]
fn the_manual_restores_a_backup_on_used_and_on_empty_volumes() {
    let [backup, set_aside, install_key, restore, clean] =
        manual_steps("containers.md", "## Backup and restore");
    let project = Project::new(&PORTS);
    project.compose(FILE, &["up", "-d"]);
    let tasks = [1, 2, 3].map(|number| submit(&project, number));
    follow(&project, &backup);
    for (preparation, number) in [(set_aside, 4), (format!("compose down -v\n{install_key}"), 5)] {
        for block in [&preparation, &restore, &clean] {
            follow(&project, block);
        }
        tasks.iter().for_each(|task| drop(proved(&project, task)));
        proved(&project, &submit(&project, number));
    }
}

#[test]
#[ignore = "needs Docker and root"]
fn one_command_leads_to_a_proof_and_nothing_that_was_acknowledged_is_lost() {
    let project = Project::new(&PORTS);
    project.compose(FILE, &["up", "-d"]);
    let first = submit(&project, 1);
    let proof = proved(&project, &first)["proof"].take();
    let key = line(&project, "docker exec coordinator-1 sha256sum secrets/data.key");

    // When a leader's process is killed, the Docker engine starts it again, and it follows the new
    // leader.
    let leader = one_leader(&project, &[0, 1, 2]);
    let before = inspect(&leader);
    let tasks: Vec<String> = (10..20).map(|number| submit(&project, number)).collect();
    succeeded(Command::new("kill").args(["-9", &before["State"]["Pid"].to_string()]));
    poll_until("the engine to start it again", || {
        let now = inspect(&leader);
        (now["RestartCount"] == 1 && now["State"]["Running"] == true).then_some(())
    });
    tasks.iter().for_each(|task| drop(proved(&project, task)));
    one_leader(&project, &[0, 1, 2]);

    // A backup contains the tasks of all clients. So the published port requires the token, which
    // is available inside the container.
    let backup = "http://localhost:8090/api/v1/cluster/backup";
    let refused = line(&project, &format!("curl -s -o /dev/null -w '%{{http_code}}' {backup}"));
    assert_eq!(refused, "401");
    let taken = "docker exec coordinator-1 zkpnet cluster backup \
        --without-keys --out /var/lib/zkp/a.zkpbak; echo $?";
    assert!(line(&project, taken).ends_with('0'), "the backup was refused");

    // New containers on the old volumes are the same cluster, with the same data key.
    project.compose(FILE, &["down"]);
    project.compose(FILE, &["up", "-d"]);
    healthy("gateway");
    assert_eq!(line(&project, "docker exec coordinator-1 sha256sum secrets/data.key"), key);
    assert_eq!(proved(&project, &first)["proof"], proof);
    proved(&project, &submit(&project, 2));
    let [replace] = manual_steps("cluster.md", "#### With Compose");
    follow(&project, &replace);
    tasks.iter().for_each(|task| drop(proved(&project, task)));

    // All processes end in order, within the time that compose gives them.
    project.compose(FILE, &["stop"]);
    for name in
        ["gateway", "worker-1", "worker-2", "coordinator-1", "coordinator-2", "coordinator-3"]
    {
        assert_eq!(inspect(name)["State"]["ExitCode"], 0, "{name} did not end in order");
    }
}

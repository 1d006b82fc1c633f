//! The quick start of the cluster, command by command as in the documents, against processes.
//!
//! Only the addresses differ. The documents use the ports 8090, 8091 and 8092 of one machine; here
//! these are three hosts. Where the documents stop and start a container, the test does so with a
//! process.

use crate::scenarios::support::{Cluster, Kind, Plan, checks, poll_for, poll_until};
use serde_json::Value;
use std::process::Command;
use std::time::Duration;
use zkpnet_test_support::Bounded as _;

const SUBMIT: &str = r#"curl -s -X POST http://localhost:8080/api/v1/tasks/merkle \
  -H "Content-Type: application/json" \
  -d '{
    "leaves": [
      "0x1234567890abcdef1234567890abcdef1234567890abcdef1234567890abcdef",
      "0xfedcba0987654321fedcba0987654321fedcba0987654321fedcba0987654321"
    ],
    "leaf_index": 0
  }' | jq -r '.task_id'"#;

/// Runs a command line from the documents in a shell, and returns its output.
fn shell(cluster: &Cluster, line: &str) -> String {
    let mut line = line.replace("localhost:8080", &cluster.api("gateway"));
    for (position, host) in ["coordinator-1", "coordinator-2", "coordinator-3"].iter().enumerate() {
        line = line.replace(&format!("localhost:{}", 8090 + position), &cluster.api(host));
    }
    let output =
        Command::new("bash").args(["-o", "pipefail", "-c", &line]).bounded_output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn json(cluster: &Cluster, line: &str) -> Value {
    let told = shell(cluster, line);
    serde_json::from_str(&told).unwrap_or_else(|error| panic!("{line}\n{error}: {told}"))
}

/// `curl … | jq '.raft'` for one of the three coordinators. `None` while it does not serve.
fn raft(cluster: &Cluster, position: u16) -> Option<Value> {
    let told = shell(
        cluster,
        &format!("curl -s http://localhost:{}/health | jq '.raft'", 8090 + position),
    );
    serde_json::from_str(&told).ok()
}

/// Waits until these coordinators agree on one leader. The documents wait some seconds instead.
/// Each coordinator must also report its own name.
fn one_leader(cluster: &Cluster, positions: &[u16]) -> String {
    poll_until("one leader and followers that name it", || {
        let views = positions
            .iter()
            .map(|position| raft(cluster, *position))
            .collect::<Option<Vec<Value>>>()?;
        let leading: Vec<&Value> = views.iter().filter(|view| view["is_leader"] == true).collect();
        let [leader] = leading[..] else { return None };
        for (position, view) in positions.iter().zip(&views) {
            assert_eq!(view["node_id"], format!("coordinator-{}", position + 1), "{view}");
            let state = if view == leader { "Leader" } else { "Follower" };
            let address = &leader["leader_address"];
            if view["state"] != state || view["leader_address"] != *address {
                return None;
            }
        }
        assert_eq!(
            leader["leader_address"],
            format!("{}:7000", leader["node_id"].as_str().unwrap())
        );
        Some(leader["node_id"].as_str().unwrap().to_owned())
    })
}

fn submit_and_check(cluster: &Cluster) {
    let task = shell(cluster, SUBMIT);
    let done = poll_until("the task to be completed", || {
        let task =
            json(cluster, &format!("curl -s http://localhost:8080/api/v1/tasks/{task} | jq"));
        (task["status"] == "completed").then_some(task)
    });
    assert_eq!(done["task_id"], task);
    // The root of these two leaves, as another implementation computes it (tests/fixtures/merkle).
    assert_eq!(
        done["merkle_root"],
        "0x5b771c5b9cbcd829df4beff1124104d2b6f05906cb798475c0662658ddc68d18"
    );
}

#[test]
#[ignore = "needs root, for network namespaces"]
fn the_quick_start_does_what_its_documents_say() {
    let mut cluster = Cluster::start(&Plan { workers: 2, ..Plan::default() });

    // Step 4: one leader, two followers.
    let first = one_leader(&cluster, &[0, 1, 2]);

    // Step 5: the leader stops, and another one leads. The system still works, and the old leader
    // comes back as a follower.
    let leader = shell(
        &cluster,
        "curl -s http://localhost:8090/health | jq -r '.raft.leader_address' | cut -d: -f1",
    );
    assert_eq!(leader, first);
    cluster.process(&leader).signal("TERM");
    let status = cluster.process(&leader).wait(Duration::from_secs(20));
    assert_eq!(status.code(), Some(0), "{}", cluster.process(&leader).said());
    let position: u16 = leader.strip_prefix("coordinator-").unwrap().parse::<u16>().unwrap() - 1;
    let others: Vec<u16> = (0..3).filter(|other| *other != position).collect();
    let second = one_leader(&cluster, &others);
    assert_ne!(second, first);
    // The documents' own placeholder is no hexadecimal number, so the request is refused.
    let placeholder = json(
        &cluster,
        r#"curl -s -X POST http://localhost:8080/api/v1/tasks/merkle \
  -H "Content-Type: application/json" \
  -d '{"leaves":["0x123..."], "leaf_index":0}'"#,
    );
    assert_eq!(
        (&placeholder["status"], &placeholder["code"]),
        (&400.into(), &"invalid_field".into()),
        "{placeholder}"
    );
    submit_and_check(&cluster);
    cluster.start_host(&leader);
    one_leader(&cluster, &[0, 1, 2]);
    assert_eq!(raft(&cluster, position).unwrap()["state"], "Follower");

    // Step 6: a task is assigned and proved, and all coordinators see the same workers.
    submit_and_check(&cluster);
    poll_until("all coordinators to see the same workers", || {
        let workers: Vec<Value> = (0..3)
            .map(|position| {
                json(
                    &cluster,
                    &format!("curl -s http://localhost:{}/health | jq '.workers'", 8090 + position),
                )
            })
            .collect();
        (workers[0]["active"] == 2 && workers[1..].iter().all(|other| *other == workers[0]))
            .then_some(())
    });

    troubleshooting(&cluster);
    hundred_tasks(&cluster);
    assert_eq!(cluster.fallen(), Vec::<String>::new());
}

/// The checks that the documents recommend for troubleshooting.
fn troubleshooting(cluster: &Cluster) {
    let leading: Vec<String> = (0..3)
        .map(|position| {
            shell(
                cluster,
                &format!(
                    "curl -s http://localhost:{}/health | jq '.raft.is_leader'",
                    8090 + position
                ),
            )
        })
        .collect();
    assert_eq!(leading.iter().filter(|told| *told == "true").count(), 1, "{leading:?}");
    let port = shell(
        cluster,
        "curl -s http://localhost:8090/health | jq -r '.raft.leader_address' | cut -d: -f2",
    );
    assert_eq!(port, "7000");
    let scheduler = shell(
        cluster,
        &format!("LEADER_PORT={port}; curl -s http://localhost:8090/metrics | grep scheduler"),
    );
    assert!(scheduler.contains("zkpnet_scheduler_enabled"), "{scheduler}");
    let bootstrap = shell(
        cluster,
        &format!("cat {}/coordinator-1.yaml | grep bootstrap", cluster.folder().display()),
    );
    assert_eq!(bootstrap, "bootstrap: true");
    for host in &cluster.coordinators {
        let logs = cluster.folder().join("logs").join(format!("{host}.log"));
        let said = shell(cluster, &format!("cat {} | grep -i \"leader\"", logs.display()));
        assert!(!said.is_empty(), "{host} says nothing of a leader");
    }
}

/// The documents' performance test. Each task has one leaf: `0x` and a number, three times.
fn hundred_tasks(cluster: &Cluster) {
    let assigned = |cluster: &Cluster| {
        let line = shell(
            cluster,
            "curl -s http://localhost:8090/metrics | grep tasks_assigned | grep -v '#'",
        );
        line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()
    };
    let before = assigned(cluster);
    shell(
        cluster,
        r#"for i in {1..100}; do
  curl -s -X POST http://localhost:8080/api/v1/tasks/merkle \
    -H "Content-Type: application/json" \
    -d "{\"leaves\":[\"0x${i}${i}${i}\"],\"leaf_index\":0}" &
done

wait"#,
    );
    let completed = || {
        ["coordinator-1", "coordinator-2", "coordinator-3"]
            .map(|host| checks::metric(cluster, host, "zkpnet_tasks_total{outcome=\"completed\"}"))
    };
    // The first tasks of every scenario, one task for the two equal submissions above, and a
    // hundred.
    let all = Kind::ALL.len() as u64 + 101;
    poll_for(
        Duration::from_secs(180),
        "a hundred more completed tasks on every coordinator",
        || completed().iter().all(|count| *count >= all).then_some(()),
    );
    assert!(assigned(cluster) >= before + 100);
}

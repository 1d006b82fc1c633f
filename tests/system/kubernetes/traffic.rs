//! A client that submits a task every second, and then accounts for each.

use crate::kubernetes::cluster::{KubeCluster, until};
use serde_json::Value;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::said;

/// Submits a task of a circuit with the inputs of `age_check`, and returns its id.
pub(crate) fn submit(cluster: &KubeCluster, circuit: &str) -> String {
    let key = uuid::Uuid::new_v4();
    let script =
        format!("zkpnet task prove {circuit} input.json --idempotency-key {key} --output json");
    until("a submission to be taken", || {
        let output = cluster.shell(&script).bounded_output().unwrap();
        if !output.status.success() {
            cluster.step(&format!("a submission is repeated: {}", said(&output).trim()));
        }
        Some(serde_json::from_slice::<Value>(&output.stdout).ok()?["task_id"].as_str()?.to_owned())
    })
}

/// Waits for a task's proof. It must have used up no attempt.
pub(crate) fn proved(cluster: &KubeCluster, task: &str) -> Value {
    let task = cluster.json(&format!("zkpnet task get {task} --wait 170s --output json"));
    assert_eq!(task["status"], "completed");
    for attempt in task["attempt_history"].as_array().into_iter().flatten() {
        let is_free = ["returned", "superseded", "completed"]
            .iter()
            .any(|outcome| attempt["outcome"] == *outcome);
        assert!(is_free, "{task}");
    }
    task
}

/// Runs `work` under traffic, and checks that no task is lost or doubled.
pub(crate) fn during(cluster: &KubeCluster, work: impl FnOnce()) {
    cluster.run("zkpnet circuit add --name traffic circuit.zkey circuit.wasm");
    let sent = std::thread::scope(|scope| {
        let (running, ended) = channel::<()>();
        let client = scope.spawn(move || {
            let goes_on =
                || ended.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout);
            Vec::from_iter(std::iter::from_fn(|| goes_on().then(|| submit(cluster, "traffic"))))
        });
        work();
        drop(running);
        client.join().unwrap()
    });
    assert!(sent.len() > 10, "sent {sent:?}");
    assert_proved_once(cluster, "traffic", &sent);
}

/// Connects to a new cluster, and submits tasks of the circuit `first`. Without a worker they stay
/// open, so that their inputs need the data key later.
pub(crate) fn first_tasks(cluster: &KubeCluster) -> [String; 5] {
    cluster.settle();
    cluster.connect("https");
    cluster.run("zkpnet circuit add --name first circuit.zkey circuit.wasm");
    std::array::from_fn(|_| submit(cluster, "first"))
}

/// Checks that the circuit has exactly these tasks, and that each gets its proof.
pub(crate) fn assert_proved_once(cluster: &KubeCluster, circuit: &str, sent: &[String]) {
    let mut sent = sent.to_vec();
    sent.iter().for_each(|task| drop(proved(cluster, task)));
    let stored = cluster.json(&format!("zkpnet task list --circuit {circuit} --all --output json"));
    let stored = stored["tasks"].as_array().unwrap().iter();
    let mut stored: Vec<&str> = stored.map(|task| task["task_id"].as_str().unwrap()).collect();
    stored.sort_unstable();
    sent.sort_unstable();
    assert_eq!(stored, sent);
    cluster.step(&format!("each of {} tasks was proved once", sent.len()));
}

//! A cluster's life: the install, scaling from zero and back, an upgrade, and lost pods.

use crate::acceptance;
use crate::kubernetes::autoscaling::{self, adapters_queries, query};
use crate::kubernetes::cluster::{KubeCluster, UPGRADE, until};
use crate::kubernetes::rendered;
use crate::kubernetes::traffic::{self, proved, submit};
use serde_json::{Value, json};
use std::time::Instant;
use zkpnet_test_support::programs::digest;

#[test]
#[ignore = "needs Kubernetes"]
fn a_fleet_scales_from_zero_and_loses_no_task_with_kubernetes() {
    let cluster = &KubeCluster::start();
    cluster.run("kubectl config set-context --current --namespace default");
    let said = cluster.follow("## From an empty namespace to a proof");
    assert_eq!(said.matches("completed_at").count(), 1, "{said}");
    cluster.assert_first_start_is_over();
    let service = cluster.connect("https");
    cluster.refused("env -u ZKPNET_API_KEY zkpnet task list", "API key");
    let identity = cluster.identity();
    let _prometheus = autoscaling::start(cluster);
    until("every pod to be scraped", || (query("sum(up)") == Some(7.0)).then_some(()));

    cluster.run(&format!("{UPGRADE} --set autoscaling.kind=hpa"));
    scales_to_zero(cluster);
    let began = Instant::now();
    proved(cluster, &submit(cluster, "first"));
    cluster.step(&format!("from a first task to its proof: {:.1?}", began.elapsed()));
    scales_to_zero(cluster);

    traffic::during(cluster, || {
        scales_to_two(cluster);
        acceptance::main_job(&service);
        upgrades_to_a_slow_program(cluster);
        assert_eq!(cluster.identity(), identity);
        evicts_a_worker(cluster);
        cluster.step("the leader is deleted");
        let leader = until("a leader", || cluster.cluster()["leader"].as_str().map(str::to_owned));
        cluster.run(&format!("kubectl delete pod {leader}"));
        cluster.settle();
        cluster.follow("### A lost volume");
        let voters = "min(zkpnet_raft_members{standing='voter'})";
        until("three voters", || (query(voters) == Some(3.0)).then_some(()));
        let now = cluster.identity();
        assert!(now[..2] == identity[..2] && now[2] != identity[2], "{now:?}");
    });
    scales_to_zero(cluster);
    cluster.step("a task for the program of a worker that has left");
    proved(cluster, &submit(cluster, "slow"));
    assert_eq!(query("max(max_over_time(zkpnet_workers{state='dead'}[1h]))"), Some(0.0));
}

fn workers(cluster: &KubeCluster) -> Vec<Value> {
    cluster.json("zkpnet worker list --output json")["workers"].as_array().unwrap().clone()
}

fn scales_to_zero(cluster: &KubeCluster) {
    until("no pod of a worker", || {
        cluster.run("kubectl get pods -l role=worker -o name").is_empty().then_some(())
    });
    cluster.step("there is no worker");
    assert_eq!(workers(cluster), [] as [Value; 0]);
    cluster.run("kubectl exec coordinator-0 -- zkpnet cluster status --strict");
    let alerts = "count(ALERTS{alertname=~'.*(Worker|Lease|Queue).*'}) or vector(0)";
    until("no alert, even a pending one", || (query(alerts) == Some(0.0)).then_some(()));
}

fn scales_to_two(cluster: &KubeCluster) {
    // A first worker must not finish the tasks before the autoscaler has seen them all.
    cluster.run("kubectl cordon $(kubectl get nodes -o name)");
    let replicas = || cluster.run("kubectl get deployment worker -o jsonpath={.spec.replicas}");
    until("the autoscaler to ask for two workers", || (replicas() == "2").then_some(()));
    cluster.run("kubectl exec coordinator-0 -- zkpnet cluster status --strict");
    let [work, open_tasks] = adapters_queries();
    until("a sample with the open tasks", || (query(&open_tasks)? >= 1.0).then_some(()));
    let keda = rendered::objects(&["--values=tests/system/kubernetes/all-values.yaml"]);
    let shares = ["worker", "worker-large-spot"].map(|pool| {
        let trigger = &keda[format!("ScaledObject/{pool}")]["spec"]["triggers"][0];
        query(&format!("{} / {work}", trigger["metadata"]["query"].as_str().unwrap()))
    });
    assert_eq!(shares, [Some(1.0), Some(0.0)], "KEDA would scale only the pool for small circuits");
    cluster.run("kubectl uncordon $(kubectl get nodes -o name)");
    until("two workers", || (workers(cluster).len() == 2).then_some(()));
    cluster.step("there are two workers");
}

fn upgrades_to_a_slow_program(cluster: &KubeCluster) {
    cluster.step("a rolling upgrade");
    let witness = ["/bin/sh", "-c", r#"sleep 15; cat /program/circuit.wtns > "$2""#, "witness"];
    let program = json!({"digest": digest(&cluster.path("circuit.r1cs")), "witness": witness});
    let values = json!({
        "settings": {"log": {"format": "console"}},
        "workers": {
            "settings": {"worker": {"programs": [program]}},
            "volumes": [{"name": "program", "configMap": {"name": "program"}}],
            "volumeMounts": [{"name": "program", "mountPath": "/program"}],
        },
    });
    std::fs::write(cluster.path("upgrade.json"), values.to_string()).unwrap();
    let pods = || cluster.run("kubectl get pods -o jsonpath={.items[*].metadata.uid}");
    let before = pods();
    cluster.run(&format!(
        "kubectl create configmap program --from-file circuit.wtns
        {UPGRADE} --values upgrade.json
        zkpnet circuit add --name slow circuit.zkey circuit.r1cs circuit.sym"
    ));
    cluster.settle();
    until("only new pods", || pods().split(' ').all(|pod| !before.contains(pod)).then_some(()));
}

fn evicts_a_worker(cluster: &KubeCluster) {
    cluster.step("a worker is evicted during a proof");
    let task = submit(cluster, "slow");
    let worker = until("the proof to start", || {
        let task = cluster.json(&format!("zkpnet task get {task} --output json"));
        (task["status"] == "in_progress").then(|| task["worker_id"].as_str().unwrap().to_owned())
    });
    let eviction =
        json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": worker}});
    cluster.run(&format!("kubectl create --raw /api/v1/namespaces/zkpnet/pods/{worker}/eviction -f - <<< '{eviction}'"));
    assert_eq!(proved(cluster, &task)["worker_id"], worker);
    until("the worker to leave", || {
        workers(cluster).iter().all(|entry| entry["worker_id"] != worker).then_some(())
    });
}

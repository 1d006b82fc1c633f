//! The manual's recoveries, each with a count of the acknowledged tasks. `fleet.rs` has the lost
//! volume.

use crate::kubernetes::cluster::{CHART, KubeCluster, UPGRADE, blocks, until};
use crate::kubernetes::traffic::{self, assert_proved_once, first_tasks};

/// Helm 4's own `--wait` sometimes gives up at once.
const UNINSTALL: &str = "helm uninstall zkpnet; kubectl delete pod -l app=zkpnet";
const NO_SECOND_CLUSTER: &str = "first-start forbids a second cluster";

/// Checks that Helm names the cause, and that the setup job does where Helm only renders.
fn assert_install_is_refused(cluster: &KubeCluster, values: &str, by_helm: &str, by_job: &str) {
    cluster.refused(&format!("helm install {CHART} {values}"), by_helm);
    cluster.run(&format!(
        "helm template {CHART} {values} --no-hooks | tee rendered.yaml | kubectl apply -f -"
    ));
    cluster.await_setup_log(by_job);
    cluster.run("kubectl delete -f rendered.yaml --cascade=foreground");
}

#[test]
#[ignore = "needs Kubernetes"]
fn a_reinstall_continues_or_names_why_it_cannot_with_kubernetes() {
    let cluster = &KubeCluster::start();
    let one = "--set workers.replicas=0,coordinators.replicas=1";
    cluster.step("two of three coordinators find no node");
    cluster.run(&format!(
        "helm install {CHART} --set workers.replicas=0,coordinators.onePerNode=true"
    ));
    until("the first one to create the cluster", || {
        let first_start = cluster.json("kubectl get configmap first-start -o json");
        (first_start["data"]["COORDINATOR_RAFT_BOOTSTRAP"] == "false").then_some(())
    });
    cluster.refused(&format!("helm upgrade {CHART} {one}"), "could lose the majority");
    cluster.run(UNINSTALL);
    cluster.refused(&format!("helm install {CHART} {one}"), "those of 3 coordinators");
    cluster.run("kubectl delete pvc --all");
    assert_install_is_refused(cluster, one, NO_SECOND_CLUSTER, "lists the 3 first members");
    cluster.follow("### Start over");

    cluster.run(&format!("helm install {CHART} --set workers.replicas=0 --wait --wait-for-jobs"));
    let tasks = first_tasks(cluster);
    let identity = cluster.identity();
    cluster.follow("### Reinstall");
    cluster.run("kubectl scale deployment/worker --replicas 1");
    cluster.assert_first_start_is_over();
    cluster.connect("https");
    assert_proved_once(cluster, "first", &tasks);
    assert_eq!(cluster.identity(), identity);
}

#[test]
#[ignore = "needs Kubernetes"]
fn a_backup_is_restored_after_a_renewal_and_the_loss_of_all_volumes_with_kubernetes() {
    let cluster = &KubeCluster::start();
    let [back_up, restore] = blocks("### Backups");
    cluster.run(&format!("helm install {CHART} --set workers.replicas=0 --wait --wait-for-jobs"));
    let tasks = first_tasks(cluster);
    let before = cluster.identity();
    cluster.follow("### Renew the certificates");
    cluster.run(&back_up);
    cluster.step("all volumes are deleted");
    cluster.run(&format!("{UNINSTALL}; kubectl delete pvc --all"));
    let idle = "--set workers.replicas=0";
    assert_install_is_refused(cluster, idle, NO_SECOND_CLUSTER, NO_SECOND_CLUSTER);
    cluster.follow("### Start over");
    // These workers know the empty cluster, and must follow to the restored one.
    cluster.run(&format!("helm install {CHART} --wait --wait-for-jobs"));
    cluster.step("the restore");
    cluster.run(&restore);
    cluster.settle();
    cluster.connect("https");
    assert_proved_once(cluster, "first", &tasks);
    assert_eq!(cluster.cluster()["members"].as_array().unwrap().len(), 3);
    assert!(cluster.identity().iter().zip(&before).all(|(now, before)| now != before));
}

#[test]
#[ignore = "needs Kubernetes"]
fn a_rollback_keeps_the_majority_and_repairs_a_cluster_with_kubernetes() {
    let cluster = &KubeCluster::start();
    let [roll_back, delete_record] = blocks("### Roll back");
    cluster
        .run(&format!("helm install {CHART} --set coordinators.replicas=1 --wait --wait-for-jobs"));
    let tasks = first_tasks(cluster);
    cluster.run(&format!("{UPGRADE} --set coordinators.replicas=3"));
    cluster.settle();
    let identity = cluster.identity();
    traffic::during(cluster, || {
        cluster.step("a rollback to one coordinator");
        cluster.refused(&roll_back, "the cluster has 3 voters");
        assert_eq!(cluster.run("kubectl get statefulset -o jsonpath={..spec.replicas}"), "3");
        cluster.run(&delete_record);
        cluster.step("a rollback of wrong settings");
        cluster.run(&format!("helm upgrade {CHART} --set coordinators.settings.raft.wrong=1"));
        until("a coordinator to refuse them", || {
            let pod = cluster.json("kubectl get pod coordinator-2 -o json");
            let ended = &pod["status"]["containerStatuses"][0]["lastState"]["terminated"];
            (ended["exitCode"] == 2).then_some(())
        });
        cluster.run(&roll_back);
        cluster.settle();
    });
    cluster.step("a rollback without the guard, and its repair");
    cluster.run(
        "kubectl delete job -l job=guard --cascade=foreground
        helm rollback zkpnet 1 --no-hooks
        for pod in coordinator-{1,2}; do kubectl wait pod $pod --for delete --timeout 3m; done",
    );
    cluster.await_setup_log("the cluster has 3 voters, so coordinators.replicas=1");
    cluster.run(&roll_back);
    cluster.settle();
    assert_proved_once(cluster, "first", &tasks);
    assert_eq!(cluster.identity(), identity);
}

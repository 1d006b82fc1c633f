//! The other ways to install. None may change a secret, lose a task or create a second cluster.

use crate::kubernetes::cluster::{CHART, KubeCluster, RELEASED, UPGRADE, VERSION, blocks};
use crate::kubernetes::traffic::{self, assert_proved_once, first_tasks, proved};

#[test]
#[ignore = "needs Kubernetes"]
fn rendered_objects_can_be_applied_again_and_are_guarded_with_kubernetes() {
    let cluster = &KubeCluster::start();
    // OpenShift assigns such users.
    let values = "--set workers.replicas=0,ingress.host=zkpnet.example,runAsUser=1000680000";
    let [guarded] = blocks("### What guards the majority");
    let apply =
        |more: &str| format!("helm template {CHART} {values}{more} > rendered.yaml\n{guarded}");
    cluster.run(&apply(""));
    let tasks = first_tasks(cluster);
    let generations =
        || cluster.run("kubectl get statefulsets,deployments,jobs -o jsonpath={..generation}");
    let before = (cluster.identity(), generations());
    cluster.run("kubectl apply -f rendered.yaml");
    cluster.refused(&apply(",coordinators.replicas=1"), "guard");
    cluster.await_setup_log("the cluster has 3 voters");
    assert_eq!((cluster.identity(), generations()), before);
    cluster.run(&apply(",pools.second.replicas=1"));
    cluster.assert_first_start_is_over();
    assert_proved_once(cluster, "first", &tasks);
    assert!(
        proved(cluster, &tasks[0])["worker_id"].as_str().unwrap().starts_with("worker-second-")
    );
    assert_eq!(cluster.identity(), before.0);
}

#[test]
#[ignore = "needs Kubernetes"]
fn the_released_chart_is_upgraded_and_its_volumes_enlarged_with_kubernetes() {
    let cluster = &KubeCluster::start();
    cluster.run(&format!(
        r#"git -c safe.directory="$TREE" -C "$TREE" archive 6b15ca9 config/helm docker/prometheus | tar -x
        kubectl create secret generic database \
            --from-literal={{COORDINATOR_DATABASE_USER,ZKPNET_DATABASE__NAME,ZKPNET_LOG__LEVEL,FOREIGN}}=info
        helm install zkpnet config/helm --wait \
            --set image.repository=registry.example/zkp-coordinator,image.tag={RELEASED}"#
    ));
    cluster.settle();
    cluster.connect("https");
    let imported =
        || cluster.run("kubectl exec coordinator-0 -- env | sed -n 's/=info$//p' | sort");
    let identity = cluster.identity();
    let before = imported();
    assert_eq!(before.lines().count(), 4, "{before}");
    traffic::during(cluster, || {
        cluster.run(&format!("{UPGRADE} --wait-for-jobs --set image.tag={VERSION}"));
        cluster.settle();
        let pods = || {
            cluster.run("kubectl get pods -l role=coordinator -o jsonpath={.items[*].metadata.uid}")
        };
        let running = pods();
        cluster.follow("### Enlarge the volumes");
        assert_eq!(pods(), running);
    });
    let sizes = cluster.run("kubectl get pvc,statefulset -o jsonpath={..requests.storage}");
    assert_eq!(sizes, ["50Gi"; 4].join(" "));
    assert_eq!((cluster.identity(), imported()), (identity, before.replace("FOREIGN\n", "")));
}

/// Makes `config/kubernetes` a copy of this version's manifests that fits the node.
fn check_out(cluster: &KubeCluster, tag: &str) {
    let archive = match tag {
        RELEASED => r#"git -c safe.directory="$TREE" -C "$TREE" archive 009496f6"#,
        _ => r#"tar -C "$TREE" -c"#,
    };
    cluster.run(&format!(
        r#"rm -rf config; {archive} config/kubernetes | tar -x
        sed -i 's/newTag:.*/newTag: "{tag}"/' config/kubernetes/kustomization.yaml
        cat "$TREE/tests/system/kubernetes/small-patches.yaml" >> config/kubernetes/kustomization.yaml"#
    ));
}

#[test]
#[ignore = "needs Kubernetes"]
fn the_released_manifests_become_a_release_of_the_chart_with_kubernetes() {
    upgrades_from_the_release(&KubeCluster::start(), |cluster| {
        // The clients of these gateways use plain HTTP.
        let [change] = blocks("### Change to the chart");
        cluster
            .run(&change.replace("--take-ownership", "--set gateways.tls=false --take-ownership"));
        cluster.assert_first_start_is_over();
    });
}

#[test]
#[ignore = "needs Kubernetes"]
fn the_rendered_manifests_replace_the_released_ones_with_kubernetes() {
    let cluster = &KubeCluster::start();
    upgrades_from_the_release(cluster, |cluster| {
        // The gateways stay on plain HTTP until their clients can change.
        cluster.run("cp -r config/kubernetes old");
        check_out(cluster, VERSION);
        cluster.run(
            "cp old/gateways.yaml config/kubernetes/
            cp old/zkpnet/gateway.yaml config/kubernetes/zkpnet/
            echo 'cluster: {allow_plaintext: true}' >> config/kubernetes/zkpnet/gateway.yaml
            kubectl apply -k config/kubernetes",
        );
    });
    check_out(cluster, VERSION);
    cluster.run("kubectl apply -k config/kubernetes");
    cluster.settle();
    cluster.connect("https");
    assert!(cluster.json("zkpnet task list --output json")["tasks"][0].is_object());
}

fn upgrades_from_the_release(cluster: &KubeCluster, upgrade: fn(&KubeCluster)) {
    check_out(cluster, RELEASED);
    cluster.follow("## Without Helm");
    cluster.settle();
    cluster.connect("http");
    let identity = cluster.identity();
    traffic::during(cluster, || {
        upgrade(cluster);
        cluster.settle();
    });
    assert_eq!(cluster.identity(), identity);
}

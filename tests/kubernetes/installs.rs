//! The other ways to install. None may change a secret, lose a task or create a second cluster.

use crate::site::{RELEASED, Site, VERSION};
use crate::traffic::{self, proved, submit};
use zkpnet_test_support::said_with;

const CHART: &str =
    "zkpnet zkpnet-chart-*.tgz --set image.repository=registry.example/zkp-coordinator";

/// Leaves a task open, so that its input needs the data key later.
fn open_task(site: &Site) -> String {
    site.settle();
    site.connect("https");
    site.run("zkpnet circuit add --name first circuit.zkey circuit.wasm");
    submit(site, "first")
}

#[test]
#[ignore = "needs Kubernetes"]
fn rendered_objects_can_be_applied_again_with_kubernetes() {
    let site = &Site::start();
    let values = "--set workers.replicas=0,ingress.host=zkpnet.example";
    let apply = |more: &str| {
        site.run(&format!("helm template {CHART} {values}{more} | kubectl apply -f -"))
    };
    apply("");
    let task = open_task(site);
    let generations =
        || site.run("kubectl get statefulsets,deployments,jobs -o jsonpath={..generation}");
    let before = (site.identity(), generations());
    apply("");
    assert_eq!((site.identity(), generations()), before);
    apply(",pools.second.replicas=1");
    site.assert_first_start_is_over();
    assert!(proved(site, &task)["worker_id"].as_str().unwrap().starts_with("worker-second-"));
    assert_eq!(site.identity(), before.0);
}

#[test]
#[ignore = "needs Kubernetes"]
fn a_reinstall_proves_the_tasks_that_were_open_with_kubernetes() {
    let site = &Site::start();
    site.run(&format!("helm install {CHART} --set workers.replicas=0 --wait"));
    let (task, identity) = (open_task(site), site.identity());
    let fewer = site.shell(&format!("helm upgrade {CHART} --set coordinators.replicas=1")).output();
    assert!(said_with(1, &fewer.unwrap()).contains("could lose the majority"));
    site.run("command helm uninstall zkpnet --wait --cascade foreground");
    assert_eq!(site.run("kubectl get pods -o name"), "");
    site.run(&format!("helm install {CHART} --wait"));
    site.assert_first_start_is_over();
    site.connect("https");
    proved(site, &task);
    assert_eq!(site.identity(), identity);
}

#[test]
#[ignore = "needs Kubernetes"]
fn a_backup_is_restored_after_a_renewal_with_kubernetes() {
    let site = &Site::start();
    site.run(&format!("helm install {CHART} --set workers.replicas=0 --wait"));
    let (task, before) = (open_task(site), site.identity());
    site.follow("### Renew the certificates");
    site.follow("### Backups");
    site.run("kubectl scale deployment/worker --replicas 1");
    site.settle();
    proved(site, &task);
    assert_eq!(site.cluster()["members"].as_array().unwrap().len(), 3);
    assert!(site.identity().iter().zip(&before).all(|(now, before)| now != before));
}

/// Makes `config/kubernetes` a copy of these manifests that fits the node.
fn check_out(site: &Site, folder: &str, tag: &str) {
    site.run(&format!(
        r#"rm -rf config; mkdir config; cp -r "$TREE/{folder}" config/kubernetes
        sed -i 's/newTag:.*/newTag: "{tag}"/' config/kubernetes/kustomization.yaml
        cat "$TREE/tests/kubernetes/small-patches.yaml" >> config/kubernetes/kustomization.yaml"#
    ));
}

#[test]
#[ignore = "needs Kubernetes"]
fn the_released_manifests_become_a_release_of_the_chart_with_kubernetes() {
    upgrades_from_the_release(|site| {
        site.follow("### Change to the chart");
        site.assert_first_start_is_over();
    });
}

#[test]
#[ignore = "needs Kubernetes"]
fn the_rendered_manifests_replace_the_released_ones_with_kubernetes() {
    upgrades_from_the_release(|site| {
        check_out(site, "config/kubernetes", VERSION);
        site.run("kubectl apply -k config/kubernetes");
    });
}

fn upgrades_from_the_release(upgrade: fn(&Site)) {
    let site = &Site::start();
    check_out(site, "tests/fixtures/kubernetes-e06fc62", RELEASED);
    site.follow("## Without Helm");
    site.settle();
    site.connect("http");
    let identity = site.identity();
    traffic::during(site, || {
        upgrade(site);
        site.settle();
    });
    assert_eq!(site.identity(), identity);
}

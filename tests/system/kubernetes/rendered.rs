//! What the chart renders, without a cluster.

use serde_json::{Value, json};
use std::fs;
use std::process::Command;
use zkpnet_config::{Config, LoadRequest, load};
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::{manual_blocks, repository, said_with, succeeded};

const ALL: &str = "--values=tests/system/kubernetes/all-values.yaml";

fn helm(verb: &str, options: &[&str]) -> Command {
    let mut helm = Command::new("helm");
    helm.current_dir(repository()).args([verb, "config/helm", "--namespace=zkpnet"]).args(options);
    helm
}

/// The valid objects, by `KIND/NAME`.
pub(crate) fn objects(options: &[&str]) -> Value {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, succeeded(&mut helm("template", options))).unwrap();
    let mut check = Command::new(std::env::var_os("ZKPNET_PYTHON").expect("ZKPNET_PYTHON"));
    check.arg(repository().join("tests/system/kubernetes/rendered.py")).arg(file.path());
    serde_json::from_str(&succeeded(&mut check)).unwrap()
}

/// Loads a workload's settings, and checks that its pod mounts their files.
fn settings(objects: &Value, kind: &str, name: &str) -> Config {
    let role = name.split('-').next().unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    let text =
        objects[format!("ConfigMap/{name}")]["data"][format!("{role}.yaml")].as_str().unwrap();
    let pod = &objects[format!("{kind}/{name}")]["spec"]["template"]["spec"];
    let mounts = pod["containers"][0]["volumeMounts"].as_array().unwrap();
    for (_, path) in text.lines().filter_map(|line| line.split_once("_file: ")) {
        let folder = path.rsplit_once('/').unwrap().0;
        assert!(mounts.iter().any(|mount| mount["mountPath"] == folder), "{name} lacks {path}");
    }
    fs::write(&file, text).unwrap();
    let mut request = LoadRequest::new(role.parse().unwrap());
    (request.file, request.hostname) = (Some(file.path().into()), Some(name.into()));
    load(&request).unwrap().config
}

#[test]
#[ignore = "needs Helm and Python"]
fn by_default_all_links_are_encrypted_and_no_secret_is_rendered() {
    succeeded(&mut helm("lint", &["--strict"]));
    let all = objects(&[]);
    assert!(!all.as_object().unwrap().keys().any(|name| name.starts_with("Secret/")));
    let [first, second] = [(); 2].map(|()| succeeded(&mut helm("template", &[])));
    assert_eq!(first, second);
    let coordinator = settings(&all, "StatefulSet", "coordinator");
    assert!(coordinator.raft.tls_enabled && !coordinator.raft.bootstrap);
    assert!(settings(&all, "Deployment", "worker").worker.tls_enabled);
    for config in [coordinator, settings(&all, "Deployment", "gateway")] {
        assert!(config.auth.required && config.http.tls_cert_file.is_some());
    }
}

#[test]
#[ignore = "needs Helm and Python"]
fn the_values_reach_the_settings_and_each_pool_has_its_own() {
    succeeded(&mut helm("lint", &["--strict", ALL]));
    let all = objects(&[ALL, "--set=autoscaling.kind=hpa"]);
    let coordinator = settings(&all, "StatefulSet", "coordinator");
    assert!(coordinator.bucket.url.is_some() && coordinator.database.ca_file.is_some());
    assert_eq!(coordinator.tasks.queued_tasks_max, 2_000_000);
    let pools = ["worker", "worker-large-spot"].map(|name| {
        let scaler = &all[format!("HorizontalPodAutoscaler/{name}")]["spec"];
        let deployment = &all[format!("Deployment/{name}")]["spec"];
        assert!(deployment["replicas"].is_null(), "each upgrade would undo the autoscaler");
        let grace = settings(&all, "Deployment", name).shutdown.grace.as_secs();
        json!([scaler["minReplicas"], deployment["template"]["spec"]["nodeSelector"], grace])
    });
    assert_eq!(pools, [json!([1, {"size": "small"}, 840]), json!([0, {"spot": "true"}, 110])]);
    assert_eq!(all["Role/setup"]["rules"][2]["resources"], json!(["configmaps"]));
    let metric = &all["HorizontalPodAutoscaler/worker-large-spot"]["spec"]["metrics"][0]["external"]
        ["metric"];
    assert_eq!(metric["selector"]["matchExpressions"][0]["values"], json!(["8", "16"]));
    let pod = &all["StatefulSet/coordinator"]["spec"]["template"]["spec"];
    assert!(pod["affinity"]["podAntiAffinity"].is_object());
}

#[test]
#[ignore = "needs Helm and Python"]
fn a_restricted_pool_follows_only_its_tenants_work_and_takes_none_from_the_shared_pool() {
    let pools = "--set=pools.shop.dedicatedTo.shop=3,pools.shop.circuitMemoryGiB=2,\
                 pools.pay.settings.worker.circuits=pay,pools.pay.circuitMemoryGiB=4";
    let all = objects(&[pools, "--set=autoscaling.kind=hpa,workers.minReplicas=1"]);
    let metric = |pool: &str| {
        &all[format!("HorizontalPodAutoscaler/{pool}")]["spec"]["metrics"][0]["external"]["metric"]
    };
    assert_eq!(*metric("worker"), json!({"name": "zkpnet_work_cpu_seconds"}));
    assert_eq!(metric("worker-shop")["name"], "zkpnet_dedicated_work_cpu_seconds");
    assert_eq!(metric("worker-shop")["selector"]["matchExpressions"][0]["values"], json!(["3"]));
    assert_eq!(settings(&all, "Deployment", "worker-shop").worker.tenants[0].as_str(), "shop");
    assert!(metric("worker-pay").is_null());
    assert_eq!(all["Deployment/worker-pay"]["spec"]["replicas"], 2);
}

#[test]
#[ignore = "needs Helm and Python"]
fn a_pool_with_a_card_is_scaled_by_gpu_time() {
    let resources = r#"{"requests": {"cpu": 4}, "limits": {"memory": "8Gi", "nvidia.com/gpu": 1}}"#;
    let pool = format!("--set-json=pools.gpu.resources={resources}");
    let all = objects(&[&pool, "--set=autoscaling.kind=hpa,workers.minReplicas=1"]);
    let metric = &all["HorizontalPodAutoscaler/worker-gpu"]["spec"]["metrics"][0]["external"];
    assert_eq!(metric["metric"]["name"], "zkpnet_work_gpu_seconds");
}

#[test]
#[ignore = "needs Helm and Python"]
fn the_objects_fit_shared_namespaces_openshift_istio_argo_cd_and_traefik() {
    let all = objects(&[ALL]);
    let set = &all["StatefulSet/coordinator"]["spec"];
    assert_only_database_settings_are_imported(&set["template"]["spec"]["containers"][0]);
    assert_eq!(set["volumeClaimTemplates"][0]["kind"], "PersistentVolumeClaim");
    let ports = all["Service/coordinator"]["spec"]["ports"].as_array().unwrap();
    assert!(ports.iter().all(|port| port["appProtocol"] == "tls"));
    for field in ["runAsUser", "runAsGroup", "fsGroup"] {
        assert!(!all.to_string().contains(&format!("{field:?}")), "{field}");
    }
    let ingress = &all["Ingress/gateway"]["metadata"]["annotations"];
    assert_eq!(ingress["nginx.ingress.kubernetes.io/enable-access-log"], "false");
    assert_eq!(all["ServersTransport/gateway"]["spec"]["rootCAs"][0]["secret"], "own-gateway");
    let transport = "traefik.ingress.kubernetes.io/service.serverstransport";
    let annotations = json!({"internal": "true", transport: "zkpnet-gateway@kubernetescrd"});
    assert_eq!(all["Service/gateway"]["metadata"]["annotations"], annotations);
}

fn assert_only_database_settings_are_imported(container: &Value) {
    assert!(!container["envFrom"].to_string().contains("database"));
    let keys = zkpnet_config::variable_names().filter(|(key, _)| key.starts_with("database."));
    let mut expected: Vec<String> = keys.flat_map(|(_, variables)| variables).collect();
    // The values set these two.
    let own = ["COORDINATOR_DATABASE_PASSWORD", "ZKPNET_DATABASE__PORT"];
    expected.retain(|name| !own.contains(&name.as_str()));
    expected.sort_unstable();
    let expected = expected.into_iter().map(|name| {
        let key = json!({"name": "database", "key": name, "optional": true});
        json!({"name": name, "valueFrom": {"secretKeyRef": key}})
    });
    let mut imported = container["env"].as_array().unwrap().clone();
    imported.retain(|variable| variable["valueFrom"]["secretKeyRef"]["name"] == "database");
    assert!(!imported.is_empty());
    assert_eq!(imported, Vec::from_iter(expected));
}

#[test]
#[ignore = "needs Helm, Python and promtool"]
fn the_alerts_read_only_their_own_namespace() {
    let all = objects(&[ALL]);
    let file = tempfile::NamedTempFile::new().unwrap();
    let rules = all["PrometheusRule/zkpnet"]["spec"].to_string();
    fs::write(&file, &rules).unwrap();
    succeeded(Command::new("promtool").args(["check", "rules"]).arg(file.path()));
    let is_name = |character: char| character.is_alphanumeric() || character == '_';
    let rests: Vec<&str> =
        rules.split("zkpnet_").skip(1).map(|rest| rest.trim_start_matches(is_name)).collect();
    assert!(
        rests.len() > 30 && rests.iter().all(|rest| rest.starts_with("{namespace=")),
        "{rules}"
    );
}

#[test]
#[ignore = "needs Helm"]
fn wrong_values_are_refused_by_name() {
    for (value, named) in [
        ("worker.replicas=1", "'worker'"),
        ("coordinators.replicas=2", "replicas"),
        ("pools.big.graceSeconds=4000", "graceSeconds"),
        ("pools.big.resources.limits.memory=9Gi", "requests.cpu"),
        ("image.tag=20261231", "tag"),
        ("workers.graceSeconds=null", "graceSeconds"),
        ("runAsUser=0", "runAsUser"),
        ("bucket.region=eu-1", "bucket.url"),
        ("postgresql.host=db.example", "postgresql.caSecret"),
        ("autoscaling.kind=keda", "prometheusUrl"),
        ("existingSecrets.coordinator=own", "coordinator and worker together"),
    ] {
        let said = said_with(1, &helm("template", &["--set", value]).bounded_output().unwrap());
        assert!(said.contains(named), "{value}: {said}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn the_manifests_and_the_released_chart_are_those_of_the_source() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#"cp -r config/kubernetes "$0"; scripts/manifests.sh "$0/kubernetes"
        diff -r config/kubernetes "$0/kubernetes"
        scripts/release.sh --chart "$0"
        helm template "$0"/zkpnet-chart-*.tgz "$1" > "$0/packed"
        helm template config/helm "$1" | diff - "$0/packed""#;
    succeeded(
        Command::new("sh")
            .current_dir(repository())
            .args(["-ec", script])
            .arg(folder.path())
            .arg(ALL),
    );
}

#[test]
#[ignore = "belongs to the system tier"]
fn the_first_proof_takes_at_most_six_commands() {
    let script = manual_blocks("kubernetes.md", "## From an empty namespace to a proof").remove(0);
    assert!(script.lines().count() <= 6 && !script.contains([';', '|']) && !script.contains("&&"));
    assert!(script.lines().last().unwrap().starts_with("zkpnet task prove "));
}

//! What the autoscaler reads: a real Prometheus with our configuration, and a stand-in for
//! Prometheus' adapter that runs the adapter's query.

use crate::https::HttpsServer;
use crate::kubernetes::cluster::KubeCluster;
use serde_json::{Value, json};
use std::fs;
use std::process::Command;
use zkpnet_test_support::{Process, repository};

const PROMETHEUS: &str = "127.0.0.1:9090";
const API: &str = "external.metrics.k8s.io/v1beta1";
const METRIC: &str = "zkpnet_work_cpu_seconds";

fn shipped(file: &str) -> String {
    fs::read_to_string(repository().join("config/kubernetes/prometheus").join(file)).unwrap()
}

/// The value of the first series of a query's result.
pub(crate) fn query(text: &str) -> Option<f64> {
    let request = ureq::get(format!("http://{PROMETHEUS}/api/v1/query")).query("query", text);
    let mut response = request.config().proxy(None).build().call().ok()?;
    let response: Value = response.body_mut().read_json().ok()?;
    response["data"]["result"][0]["value"][1].as_str()?.parse().ok()
}

/// The adapter's queries: for the chart, and for the manifests.
pub(crate) fn adapters_queries() -> [String; 2] {
    let rules = shipped("adapter.yml").replace("<<.LabelMatchers>>", "namespace=\"zkpnet\"");
    let rules = rules.replace("<<.Series>>", "zkpnet_work_cpu_seconds");
    let mut rests = rules.split("metricsQuery: >-").skip(1);
    [(); 2].map(|()| rests.next().unwrap().split('#').next().unwrap().to_owned())
}

/// Starts both, and returns Prometheus.
pub(crate) fn start(cluster: &KubeCluster) -> Process {
    let jobs = shipped("scrape.yml").replace("/etc/prometheus/zkpnet/", "");
    let jobs = jobs.replace("- role: pod", "- role: pod\n      kubeconfig_file: kubeconfig");
    let alerts = repository().join("docker/prometheus/alerts.yml");
    let config = format!(
        "global: {{evaluation_interval: 5s}}\nrule_files: [{alerts:?}]\nscrape_configs:\n{jobs}"
    );
    fs::write(cluster.path("prometheus.yml"), config).unwrap();
    let mut prometheus =
        Command::new(std::env::var_os("ZKPNET_PROMETHEUS").expect("ZKPNET_PROMETHEUS"));
    prometheus.current_dir(cluster.path("")).args(["--web.listen-address", PROMETHEUS]);
    prometheus.args(["--config.file=prometheus.yml", "--storage.tsdb.path=series"]);
    let prometheus = Process::start(&mut prometheus, &cluster.path("prometheus.log"));

    let adapter = HttpsServer::start(|request| match answer(&request.target) {
        Some(body) => ("200 OK\r\ncontent-type: application/json", body.to_string()),
        None => ("404 Not Found", String::new()),
    });
    let port: u16 = adapter.url.rsplit(':').next().unwrap().parse().unwrap();
    let (group, version) = API.split_once('/').unwrap();
    let service = json!({
        "apiVersion": "apiregistration.k8s.io/v1",
        "kind": "APIService",
        "metadata": {"name": format!("{version}.{group}")},
        "spec": {
            "group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 100,
            "insecureSkipTLSVerify": true,
            "service": {"name": "adapter", "namespace": "default", "port": port},
        },
    });
    cluster.run(&format!(
        "kubectl -n default create service externalname adapter --external-name 127.0.0.1
        kubectl apply -f - <<< '{service}'
        kubectl wait --for=condition=Available apiservice/{version}.{group}"
    ));
    prometheus
}

fn answer(target: &str) -> Option<Value> {
    let path = target.split('?').next()?.strip_prefix(&format!("/apis/{API}"))?;
    let kind = "ExternalMetricValueList";
    if path.is_empty() {
        let resource = json!({"name": METRIC, "namespaced": true, "kind": kind, "verbs": ["get"]});
        return Some(
            json!({"kind": "APIResourceList", "groupVersion": API, "resources": [resource]}),
        );
    }
    let seconds =
        query(&adapters_queries()[0]).filter(|_| path == format!("/namespaces/zkpnet/{METRIC}"))?;
    let item = json!({"metricName": METRIC, "value": format!("{:.0}m", seconds * 1e3)});
    Some(json!({"kind": kind, "apiVersion": API, "items": [item]}))
}

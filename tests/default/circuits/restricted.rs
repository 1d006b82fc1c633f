//! Restricted workers and the settings of tenants, with real processes.

use super::preparation::proto::{FetchKeyRequest, FilesRequest, worker_client::WorkerClient};
use super::tenants::User;
use super::*;

fn settings_of(operator: &User, tenant: &str) -> Value {
    let list = operator.get("tenants").body;
    let found = list["tenants"].as_array().unwrap().iter().find(|entry| entry["tenant"] == tenant);
    found.map(|tenant| json!([tenant["quota"], tenant["settings"]])).unwrap()
}

fn coordinator(lab: &Lab, hosts: &[Host], settings: &[(&str, String)]) -> (Process, User) {
    let process = lab.coordinator_with(&hosts[0], &JoinMode::Founds(hosts), settings);
    lab.ready(&hosts[0]);
    (process, User::operator(lab, &hosts[0].client()))
}

#[test]
fn a_change_of_one_setting_or_quota_keeps_all_others() {
    let lab = Lab::new();
    let (_coordinator, operator) = coordinator(&lab, &lab.hosts(1, "coordinator"), &[]);
    let tenant = |words: &str| {
        let mut command = command(&operator.client, &["tenant"]);
        succeeded(command.args(words.split(' ')).arg("--token-file").arg(lab.path("token")))
    };
    tenant("add shop --dedicated-workers true --retention 2h --stored-bytes-max 1GiB");
    let put = |body: Value| operator.send("PUT", "tenants/shop", &body).status;
    assert_eq!(put(json!({"archive_retention_seconds": 86_400})), 200);
    let said = tenant("list");
    let expected = "of 1073741824 bytes  dedicated workers  retention 2h  archive-retention 1d";
    assert!(said.contains(expected), "{said}");
    assert_eq!(put(json!({"open_tasks_max": 5})), 200, "as a client of the last release");
    tenant("set shop --retention none --retention-min 5s");
    let settings = json!({
        "dedicated_workers": true,
        "retention_seconds": null,
        "retention_min_seconds": 5,
        "archive_retention_seconds": 86_400,
    });
    assert_eq!(put(json!({"retention_seconds": 59})), 400);
    assert_eq!(put(json!({"retention_seconds": 60, "retention_min_seconds": 61})), 400);
    let own = operator.admin_of("shop");
    assert_eq!(own.send("PUT", "tenants/shop", &json!({"dedicated_workers": false})).status, 403);
    assert_eq!(settings_of(&operator, "shop"), json!([{"open_tasks_max": 5}, settings]));
    assert_eq!(own.get("usage").body["settings"], settings);
    tenant("set-quota shop --open-tasks-max none --retention-min 5s");
    assert_eq!(settings_of(&operator, "shop"), json!([{}, settings]));
}

/// Whether the coordinator names the shop's files to this worker, and whether it sends the key.
fn gets_files(lab: &Lab, host: &Host, restricted: Option<&str>) -> [bool; 2] {
    let token = format!("Bearer {}", std::fs::read_to_string(lab.path("token")).unwrap().trim());
    let mut metadata = tonic::metadata::MetadataMap::new();
    metadata.insert("authorization", token.parse().unwrap());
    if let Some(name) = restricted {
        metadata.insert("zkpnet-restricted", name.parse().unwrap());
    }
    let digest = Sha256::digest(std::fs::read(age_check("bn128", "circuit.zkey")).unwrap());
    let mut files = tonic::Request::new(FilesRequest { name: "shop/age".into() });
    let mut key =
        tonic::Request::new(FetchKeyRequest { digest: digest.to_vec(), ..Default::default() });
    files.metadata_mut().clone_from(&metadata);
    key.metadata_mut().clone_from(&metadata);
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let address = format!("http://127.0.0.1:{}", host.grpc);
        let mut client = WorkerClient::connect(address).await.unwrap();
        let named = client.files(files).await.unwrap().into_inner();
        [!named.circuit.is_empty(), client.fetch_key(key).await.is_ok()]
    })
}

#[test]
#[ignore = "is slow"]
fn a_dedicated_tenants_work_reaches_only_the_workers_that_name_it() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "coordinator");
    let settings = [("ZKPNET_CLUSTER__WORKER_WAIT", "0ms".to_owned())];
    let (_coordinator, operator) = coordinator(&lab, &hosts, &settings);
    let worker = |name: &str, tenants: &str| {
        let process = lab.worker_with(name, &hosts, &[("ZKPNET_WORKER__TENANTS", tenants.into())]);
        poll_until("the worker", || {
            operator.get("workers").text.contains(&format!("\"{name}\"")).then_some(())
        });
        process.0
    };
    let _others = [worker("a-shared", ""), worker("b-other", "bank,shpo")];
    let [shop, bank] = ["shop", "bank"].map(|name| {
        operator.add_tenant(name);
        operator.admin_of(name)
    });
    operator.send("PUT", "tenants/shop", &json!({"dedicated_workers": true}));
    shop.add_circuit(true);
    let task = shop.submit();
    let explained = shop.get(&format!("tasks/{task}/explain")).body;
    assert_eq!(explained["waiting_for"]["reason"], "worker_dedicated", "{explained}");
    let page = |path| operator.client.get(path).unwrap().text;
    poll_until("the finding", || page("/health").contains("dedicated workers").then_some(()));
    let metrics = page("/metrics");
    assert_eq!(metric(&metrics, "zkpnet_dedicated_open_tasks"), 1);
    let waiting = |name: &str| {
        let series = format!("{name}{{state=\"waiting\"");
        metrics.lines().any(|line| line.starts_with(&series) && !line.ends_with(" 0"))
    };
    assert!(waiting("zkpnet_dedicated_work_cpu_seconds") && !waiting("zkpnet_work_cpu_seconds"));

    let _own = worker("c-own", "shop");
    poll_until("the proof", || {
        let task = shop.get(&format!("tasks/{task}?wait=10s")).body;
        (task["status"] == "completed").then(|| assert_eq!(task["worker_id"], "c-own"))
    });
    for (requester, may) in [(None, false), (Some("b-other"), false), (Some("c-own"), true)] {
        assert_eq!(gets_files(&lab, &hosts[0], requester), [may; 2], "{requester:?}");
    }
    let restriction =
        json!({"tenants": ["bank", "shpo"], "circuits": [], "missing_tenants": ["shpo"]});
    assert_eq!(operator.get("workers").body["workers"][1]["restricted_to"], restriction);
    assert!(!bank.get("workers").text.contains("shop"));
}

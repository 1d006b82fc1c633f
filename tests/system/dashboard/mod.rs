//! The dashboard in a real browser: what it shows, what it loads, and what people can do there.

mod browser;
mod circuits;
mod events;
mod overview;
mod tasks;

use browser::Browser;
use serde_json::{Value, json};
use std::path::Path;
use zkpnet_test_support::lab::{JoinMode, Lab, proved, submit_until_taken};
use zkpnet_test_support::{Client, DevNode, poll_until};

fn url(client: &Client, path: &str) -> String {
    format!("http://{}{path}", client.address())
}

fn get(client: &Client, path: &str) -> Value {
    let response = client.get(path).unwrap();
    assert_eq!(response.status, 200, "{path}: {}", response.text);
    response.body
}

/// The values of a field in a list of the API.
fn each<'a>(response: &'a Value, list: &str, field: &str) -> Vec<&'a str> {
    let items = response[list].as_array().unwrap().iter();
    items.map(|item| item[field].as_str().unwrap()).collect()
}

fn submit(client: &Client, order: u32) -> String {
    let leaves = [format!("0x{order:x}"), "0xfe".to_owned()];
    let meta = json!({"order": order.to_string()});
    let body = json!({"leaves": leaves, "leaf_index": 0, "meta": meta});
    client.submit(&format!("order-{order}"), &body).unwrap()
}

#[test]
#[ignore = "needs Chromium"]
fn the_pages_show_what_the_api_says_and_load_nothing_from_elsewhere() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let mut browser = Browser::start();
    let tasks: Vec<String> = (4711..4714).map(|order| submit(client, order)).collect();
    tasks.iter().for_each(|task| drop(proved(client, task)));

    browser.open(&url(client, "/"));
    browser.until_says("#first h1", "Proofs are being made.");
    let sections = ["Waiting now", "Failures in the last hour", "Workers", "The last hour"];
    assert_eq!(browser.texts("main h2")[..4], sections);
    assert_eq!(browser.texts("#plots b")[0], "3");
    let workers = get(client, "/api/v1/workers");
    assert_eq!(browser.texts("#workers td.name"), each(&workers, "workers", "worker_id"));
    let leader = get(client, "/api/v1/cluster")["leader"].as_str().unwrap().to_owned();
    browser.until_says("#last", &format!("1 member, {leader} leads"));

    browser.open(&url(client, "/tasks?status=completed"));
    assert_eq!(browser.texts("tbody a.name"), ["order 4713", "order 4712", "order 4711"]);
    browser.fill(&[("input[name=find]", "order=4712")]);
    browser.click("form button");
    browser.until_says("[aria-current=true]", "Completed");
    poll_until("the list of one task", || {
        (browser.texts("tbody a.name") == ["order 4712"]).then_some(())
    });
    browser.click("tbody a.name");
    browser.until_says("h1", "Completed in");
    let task = get(client, &format!("/api/v1/tasks/{}", tasks[1]));
    let exported = get(client, &format!("/api/v1/tasks/{}/proof", tasks[1]));
    let root = [&exported["public_signals"][0], &task["merkle_root"]];
    assert_eq!(browser.texts("#signals code"), root.map(|value| value.as_str().unwrap()));
    browser.click("[data-do=verify]");
    browser.until_says("#said", "The proof is valid");
    let files = "[...document.querySelectorAll('.files a')]";
    let read = format!("Promise.all({files}.map((it) => fetch(it.href).then((it) => it.text())))");
    let files: Vec<String> = serde_json::from_value(browser.value(&read)).unwrap();
    let fields = ["proof", "public_signals", "verifying_key"];
    for (file, field) in files.iter().zip(fields) {
        assert_eq!(serde_json::from_str::<Value>(file).unwrap(), exported[field], "{field}");
    }
    assert!(files.len() == 4 && files[3].starts_with("0x"), "a dev key has no contract: {files:?}");
    let contract =
        format!("/circuits/{}/Verifier.sol?dev_key=true", task["circuit"].as_str().unwrap());
    let contract = browser.value(&format!("fetch('{contract}').then((it) => it.text())"));
    let contract = contract.as_str().unwrap();
    assert!(contract.contains("contract ") && contract.contains("can forge proofs"), "{contract}");

    browser.open(&url(client, "/circuits"));
    let circuits = get(client, "/api/v1/circuits");
    assert_eq!(browser.texts("tbody a.name"), each(&circuits, "circuits", "circuit"));

    let own = url(client, "/");
    let foreign = browser.requested().into_iter().find(|address| !address.starts_with(&own));
    assert_eq!(foreign, None);
    assert_eq!(browser.console(), [] as [&Value; 0]);
}

#[test]
#[ignore = "needs Chromium"]
fn people_cancel_open_tasks_alone_and_can_correct_a_search() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let mut browser = Browser::start();
    proved(client, &submit(client, 1));
    // Without workers, the next tasks stay open.
    let json = [("content-type", "application/json")];
    let quota = br#"{"running_tasks_max": 0}"#;
    let limited = client.send("PUT", "/api/v1/tenants/default", &json, quota).unwrap();
    assert_eq!(limited.status, 200, "{}", limited.text);
    (2..4).for_each(|order| drop(submit(client, order)));

    browser.open(&url(client, "/tasks"));
    assert_eq!(browser.texts("tbody a.name").len(), 3);
    browser.resize(360, 740);
    let fits = "document.documentElement.scrollWidth <= document.documentElement.clientWidth";
    assert_eq!(browser.value(fits), true, "a phone shows the whole width");
    browser.click("#all");
    browser.until_says("#chosen span", "2 selected");
    assert_eq!(browser.texts("#chosen button:not([hidden])"), ["Cancel"]);
    browser.click("#chosen [data-do=cancel]");
    browser.until_says("#question", "Cancel 2 tasks?");
    browser.click("dialog [value=yes]");
    browser.until_says("#said", "2 of 2 cancelled.");
    poll_until("the list to show it", || {
        (browser.texts("tbody .status.cancelled").len() == 2).then_some(())
    });

    browser.open(&url(client, "/tasks?find=4711&status=completed"));
    browser.until_says("#tasks", "No such task.");
    assert_eq!(browser.value("document.querySelector('[name=find]').value"), "4711");
    browser.fill(&[("[name=find]", "order=1")]);
    browser.click("form button");
    poll_until("the task", || (browser.texts("tbody a.name") == ["order 1"]).then_some(()));
    assert_eq!(browser.console(), [] as [&Value; 0]);
}

/// A node that requires API keys, and the value of `Authorization` for its operator.
fn locked(folder: &Path) -> (DevNode, String) {
    let node = DevNode::start(folder, &[("ZKPNET_AUTH__REQUIRED", "true")]);
    let token = std::fs::read_to_string(folder.join("admin.token")).unwrap();
    (node, format!("Bearer {}", token.trim()))
}

#[test]
#[ignore = "needs Chromium"]
fn a_person_logs_in_with_an_api_key_and_is_out_when_it_is_revoked() {
    let folder = tempfile::tempdir().unwrap();
    let (node, operator) = locked(folder.path());
    let client = &node.client;
    let mut browser = Browser::start();
    let headers = [("authorization", operator.as_str())];
    let key = json!({"name": "dashboard", "role": "read"});
    let key = client.post("/api/v1/keys", &headers, &key).unwrap().body;
    let key = key["key"].as_str().unwrap();

    browser.open(&url(client, "/tasks?status=failed"));
    assert_eq!(browser.texts("h1"), ["Sign in"]);
    browser.fill(&[("input[name=key]", "zkp_wrong")]);
    browser.click("button.main");
    browser.until_says("[role=alert]", "The API key is wrong");
    browser.fill(&[("input[name=key]", key)]);
    browser.click("button.main");
    browser.until_says("[aria-current=true]", "Failed");
    browser.until_says(".who", "read only");

    assert_eq!(browser.value("document.cookie"), "", "scripts cannot read the login");
    let status = |headers: &str| {
        format!("fetch('/api/v1/tasks', {{ headers: {{{headers}}} }}).then((it) => it.status)")
    };
    assert_eq!(browser.value(&status("")), 401, "another site could send this");
    assert_eq!(browser.value(&status("'X-Requested-With': 'zkpnet'")), 200);

    let id = key.split('_').nth(1).unwrap();
    let revoked = client.send("DELETE", &format!("/api/v1/keys/{id}"), &headers, b"").unwrap();
    assert_eq!(revoked.status, 204, "{}", revoked.text);
    browser.until_says("h1", "Sign in");
}

#[test]
#[ignore = "needs Chromium"]
fn the_gateways_page_shows_a_failover() {
    let lab = Lab::new();
    let hosts = lab.hosts(3, "data");
    let start = |host| lab.coordinator(host, &JoinMode::Founds(&hosts));
    let mut processes: Vec<_> = hosts.iter().map(|host| Some(start(host))).collect();
    lab.has_three_voters(&hosts[0]);
    let _worker = lab.worker(&hosts);
    let (_gateway, client) = lab.gateway(&hosts, &[]);
    proved(&client, &submit_until_taken(&client, 1));

    let mut browser = Browser::start();
    browser.open(&url(&client, "/"));
    browser.until_says("#last", "3 members");
    let host = poll_until("the page to name a leader", || {
        let named = browser.texts("#last b");
        hosts.iter().position(|host| named.first().is_some_and(|name| *name == host.name))
    });
    let leader = hosts[host].name.clone();
    drop(processes[host].take());
    poll_until("the page to name another leader", || {
        let now = browser.texts("#last b");
        now.first()
            .is_some_and(|now| *now != leader && now.starts_with("coordinator"))
            .then_some(())
    });
    browser.until_says("#first li:first-child", &leader);
    browser.until_says("#live", "Live");
}

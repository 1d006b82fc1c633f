//! The overview: times by circuit, time ranges, the order of circuits, and the headline.

use crate::dashboard::browser::Browser;
use crate::dashboard::circuits::fixture;
use crate::dashboard::{get, locked, submit, url};
use serde_json::{Value, json};
use std::process::Command;
use zkpnet_test_support::Bounded as _;
use zkpnet_test_support::lab::proved;
use zkpnet_test_support::{Client, DevNode, poll_until, succeeded, zkpnet};

fn age_check(file: &str) -> String {
    fixture(&format!("circom/bn128/age_check/{file}"))
}

fn command(client: &Client, key: Option<&str>, arguments: &[&str]) -> Command {
    let mut command = zkpnet();
    command.args(arguments).env("ZKPNET_SERVER", url(client, ""));
    command.envs(key.map(|key| ("ZKPNET_API_KEY", key)));
    command
}

/// Without an `.r1cs`, a wrong witness is accepted, and its task fails.
fn add(client: &Client, key: Option<&str>, name: &str) {
    let files = ["--wasm", &age_check("own.wasm"), "--zkey", &age_check("circuit.zkey")];
    succeeded(command(client, key, &["circuit", "add", "--name", name]).args(files));
}

/// Submits a task, and returns the status with which it ends.
fn prove(client: &Client, key: Option<&str>, name: &str, file: &str) -> Value {
    let mut prove = command(client, key, &["task", "prove", name, &age_check(file)]);
    let output = prove.args(["--wait", "120s", "--output", "json"]).bounded_output().unwrap();
    let task: Value = serde_json::from_slice(&output.stdout).unwrap();
    task["status"].clone()
}

fn page(client: &Client, key: Option<&str>, path: &str) -> String {
    let bearer = key.map(|key| format!("Bearer {key}"));
    let mut headers = vec![("accept", "text/html")];
    headers.extend(bearer.as_deref().map(|bearer| ("authorization", bearer)));
    let response = client.send("GET", path, &headers, b"").unwrap();
    assert_eq!(response.status, 200, "{path}: {}", response.text);
    response.text
}

#[test]
#[ignore = "needs Chromium"]
fn each_circuit_has_its_own_times_with_axes_and_ranges_and_no_script_is_needed() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let mut browser = Browser::start();
    let long = "z".repeat(50);
    for name in ["vote", long.as_str()] {
        add(client, None, name);
        assert_eq!(prove(client, None, name, "input.json"), "completed");
    }
    assert_eq!(prove(client, None, "vote", "bad.wtns"), "failed");
    (1..4).for_each(|order| drop(proved(client, &submit(client, order))));

    browser.turn_off_scripts();
    browser.open(&url(client, "/"));
    let names = ["vote:latest", &format!("{long}:latest"), "merkle-poseidon-4"];
    assert_eq!(browser.texts(".times a.name"), names);
    assert_eq!(browser.texts(".times td:nth-child(2)"), ["1", "1", "3"]);
    assert_eq!(browser.texts(".times td:nth-child(3)"), ["1", "0", "0"]);
    assert_eq!(browser.texts(".charted h3"), names);
    let parts = browser.texts(".charted figcaption > :first-child");
    assert_eq!(parts, ["Waiting", "Proving"].repeat(3));
    let amounts = browser.texts(".charted .proving .amount");
    assert!(amounts.iter().any(|text| text.ends_with('s')), "{amounts:?}");
    let times = browser.texts("#plots .time");
    assert!(times.len() >= 4 && times.iter().all(|text| text.contains(':')), "{times:?}");
    assert_eq!(browser.texts("#now a.quiet"), ["vote:latest"], "a failure names its circuit");
    browser.resize(360, 740);
    let fits = "document.documentElement.scrollWidth <= document.documentElement.clientWidth";
    assert_eq!(browser.value(fits), true, "a phone shows the whole width");

    browser.click(".ranges a:last-child");
    browser.until_says("#plots h2", "The last 7 days");
    browser.until_says(".times a.name", "vote:latest");
    browser.click(".times a.name");
    browser.until_says("#history .proving figcaption", "median");
    assert_eq!(browser.texts(".ranges [aria-current]"), ["7 days"]);
    assert_eq!(browser.texts("#plots .figures b")[..2], ["1", "1"], "only this circuit's tasks");

    let wrong = client.send("GET", "/?range=%3Cb%3E", &[("accept", "text/html")], b"").unwrap();
    assert_eq!(wrong.status, 400, "{}", wrong.text);
    assert!(wrong.text.contains("must be one of 15m, 1h, 6h, 24h, 7d"), "{}", wrong.text);
}

#[test]
#[ignore = "needs Chromium"]
fn users_circuits_come_first_in_lists_filters_and_empty_pages() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    for path in ["/", "/tasks", "/circuits"] {
        assert!(page(client, None, path).contains("zkpnet circuit add --name"), "{path}");
    }
    ["vote", "zone"].into_iter().for_each(|name| add(client, None, name));
    for path in ["/", "/tasks", "/circuits"] {
        let page = page(client, None, path);
        let (before, _) = page.split_once("vote:latest").unwrap();
        assert!(!before.contains("merkle") && !page.contains("circuit add"), "{path}: {page}");
    }
    assert!(page(client, None, "/tasks").contains("zkpnet task prove vote:latest"));
    assert!(page(client, None, "/tasks?circuit=zone").contains(r#"value="zone:latest" selected"#));
    let next = page(client, None, "/circuits?after=vote:latest");
    assert!(next.contains("zone:latest") && !next.contains("vote:latest"), "{next}");
}

#[test]
#[ignore = "needs Chromium"]
fn the_headline_shows_the_problems_of_health() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[("ZKPNET_STORAGE__FREE_BYTES_MIN", "1TiB")]);
    let client = &node.client;
    let problems = get(client, "/health")["problems"].to_string();
    assert!(problems.contains("storage.free_bytes_min"), "the disk is too large: {problems}");
    let page = page(client, None, "/");
    let headline = page.split("<main").nth(1).unwrap().split("</section>").next().unwrap();
    assert!(headline.contains("storage.free_bytes_min"), "{headline}");
    assert!(headline.contains("troubled") && !headline.contains("Ready"), "{headline}");
}

#[test]
#[ignore = "needs Chromium"]
fn the_overview_says_when_retention_has_deleted_tasks_of_its_range() {
    let folder = tempfile::tempdir().unwrap();
    let settings = [("ZKPNET_TASKS__RETENTION_COUNT", "1"), ("ZKPNET_TASKS__RETENTION_MIN", "0ms")];
    let node = DevNode::start(folder.path(), &settings);
    let client = &node.client;
    let first = submit(client, 1);
    proved(client, &first);
    assert!(page(client, None, "/").contains("The data covers the whole range."));
    let tree = json!({"leaves": ["0x2"], "leaf_index": 0});
    let second = poll_until("the proof to count as read", || client.submit("second", &tree));
    proved(client, &second);
    poll_until("retention to delete the first task", || {
        (client.get(&format!("/api/v1/tasks/{first}")).ok()?.status == 404).then_some(())
    });
    let page = page(client, None, "/");
    assert!(
        page.contains("Older tasks have been deleted") && page.contains(r#""missing""#),
        "{page}"
    );
}

#[test]
#[ignore = "needs Chromium"]
fn a_tenant_sees_only_its_own_circuits_and_times() {
    let folder = tempfile::tempdir().unwrap();
    let (node, operator) = locked(folder.path());
    let client = &node.client;
    let headers = [("authorization", operator.as_str())];
    let [red, blue] = ["red", "blue"].map(|tenant| {
        let added = client.post("/api/v1/tenants", &headers, &json!({"name": tenant})).unwrap();
        assert_eq!(added.status, 201, "{}", added.text);
        let key = json!({"name": "dashboard", "role": "admin", "tenant": tenant});
        let key = client.post("/api/v1/keys", &headers, &key).unwrap().body;
        key["key"].as_str().unwrap().to_owned()
    });
    let red = Some(red.as_str());
    let blue = Some(blue.as_str());
    for (key, name) in [(red, "payroll"), (red, "vote"), (blue, "vote")] {
        add(client, key, name);
    }
    assert_eq!(prove(client, red, "vote", "input.json"), "completed");
    assert!(page(client, red, "/circuits/vote").contains("<b>1</b>proved"));
    for path in ["/", "/tasks", "/circuits", "/circuits/vote"] {
        let page = page(client, blue, path);
        assert!(page.contains("vote:latest") && !page.contains("payroll"), "{path}: {page}");
        assert!(
            !page.contains(r#"<svg role="img""#) && !page.contains("worker-1"),
            "{path}: {page}"
        );
    }
}

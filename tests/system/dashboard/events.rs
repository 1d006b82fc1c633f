//! A browser's `EventSource`, through a gateway and over plain HTTP.

use crate::dashboard::browser::{Browser, PLAIN_HOST};
use serde_json::json;
use std::time::Duration;
use zkpnet_test_support::lab::Lab;
use zkpnet_test_support::{DevNode, free_port, poll_every, poll_until};

/// Opens a stream on the browser's page, which counts its connections and keeps its events.
fn follow(browser: &mut Browser, url: &str) {
    browser.value(&format!(
        "Object.assign(window, {{ opened: 0, heard: '' }});
         window.source = new EventSource({}, {{ withCredentials: true }});
         source.onopen = () => opened++;
         source.addEventListener('task', (event) => heard += event.data);",
        json!(url)
    ));
}

fn until(browser: &mut Browser, condition: &str) {
    poll_until(condition, || (browser.value(condition) == true).then_some(()));
}

#[test]
#[ignore = "needs Chromium"]
fn an_event_source_works_with_the_login_of_its_own_origin_and_outlasts_an_outage() {
    let lab = Lab::new();
    let port = free_port().to_string();
    let settings = [
        ("ZKPNET_AUTH__REQUIRED", "true"),
        ("ZKPNET_HTTP__PORT", port.as_str()),
        ("ZKPNET_HTTP__ALLOWED_HOSTS", PLAIN_HOST),
    ];
    let node = DevNode::start(&lab.path("dev"), &settings);
    let token = std::fs::read_to_string(lab.path("dev").join("admin.token")).unwrap();
    let operator = format!("Bearer {}", token.trim());
    let operator = [("authorization", operator.as_str())];
    let key = json!({"name": "page", "role": "read"});
    let key = node.client.post("/api/v1/keys", &operator, &key).unwrap().body;
    // The node's own port is another origin of the same site, so its pages send the cookie, too.
    let other = format!("http://{PLAIN_HOST}:{port}");
    let gateway_settings = [
        ("ZKPNET_GATEWAY__COORDINATORS", format!("127.0.0.1:{port}")),
        ("ZKPNET_GATEWAY__FAILOVER_WAIT", "500ms".to_owned()),
        ("ZKPNET_HTTP__CORS_ORIGINS", other.clone()),
        ("ZKPNET_HTTP__ALLOWED_HOSTS", PLAIN_HOST.to_owned()),
    ];
    let (_gateway, client) = lab.gateway(&[], &gateway_settings);
    poll_until("the gateway", || {
        client.get("/readyz").ok().filter(|response| response.status == 200)
    });
    let own = format!("http://{}", client.address().replace("127.0.0.1", PLAIN_HOST));
    let events = format!("{own}/api/v1/events");

    let mut browser = Browser::start();
    browser.open(&format!("{own}/tasks"));
    browser.fill(&[("input[name=key]", key["key"].as_str().unwrap())]);
    browser.click("button.main");
    browser.until_says(".who", "read only");

    browser.open(&format!("{other}/livez"));
    let read = format!("fetch('{own}/livez', {{ credentials: 'include' }}).then((it) => it.ok)");
    assert_eq!(browser.value(&read), true, "CORS allows this page");
    follow(&mut browser, &events);
    until(&mut browser, "opened > 0 || source.readyState == EventSource.CLOSED");
    assert_eq!(browser.value("opened"), 0, "another origin has used the login");

    browser.open(&format!("{own}/livez"));
    follow(&mut browser, &events);
    until(&mut browser, "opened > 0");
    // A task from before the stream is back has no event if the node has forgotten its changes.
    let hears_a_new_task = |browser: &mut Browser, node: &DevNode| {
        let tree = json!({"leaves": ["0x1"], "leaf_index": 0});
        let mut tasks = Vec::new();
        poll_every(Duration::from_millis(500), "an event", || {
            let heard = browser.value("heard");
            if tasks.iter().any(|task: &String| heard.as_str().unwrap().contains(task)) {
                return Some(());
            }
            let response = node.client.post("/api/v1/tasks/merkle", &operator, &tree).unwrap();
            tasks.extend(response.body["task_id"].as_str().map(str::to_owned));
            None
        });
    };
    hears_a_new_task(&mut browser, &node);
    node.kill();
    browser.value("opened = 0");
    until(&mut browser, "opened >= 2");
    hears_a_new_task(&mut browser, &DevNode::start(&lab.path("dev"), &settings));
}

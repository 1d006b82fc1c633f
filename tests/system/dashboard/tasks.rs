//! The times of tasks, and the search.

use crate::dashboard::browser::Browser;
use crate::dashboard::{get, submit, url};
use serde_json::{Value, json};
use zkpnet_test_support::lab::proved;
use zkpnet_test_support::{Client, DevNode};

/// The milliseconds of durations such as `1 min 3.214 s`.
fn times(browser: &mut Browser, selector: &str) -> Vec<u64> {
    let parse = |text: &String| {
        let (minutes, seconds) = text.split_once(" min ").unwrap_or(("0", text));
        let ms: u64 = seconds.replace(['.', ' ', 's'], "").parse().unwrap();
        minutes.parse::<u64>().unwrap() * 60_000 + ms
    };
    browser.texts(selector).iter().filter(|text| !text.is_empty()).map(parse).collect()
}

fn found(browser: &mut Browser, client: &Client, text: &str) -> Vec<String> {
    browser.open(&url(client, &format!("/tasks?find={text}")));
    browser.texts("tbody a.name")
}

#[test]
#[ignore = "needs Chromium"]
fn times_add_up_and_the_search_takes_what_the_pages_show() {
    let folder = tempfile::tempdir().unwrap();
    let node = DevNode::start(folder.path(), &[]);
    let client = &node.client;
    let mut browser = Browser::start();
    let id = submit(client, 4701);
    proved(client, &id);
    let task = get(client, &format!("/api/v1/tasks/{id}"));

    browser.open(&url(client, &format!("/tasks?find={id}")));
    let legend = times(&mut browser, "#course figcaption b");
    let [total, waiting, proving] = legend[..] else { panic!("{legend:?}") };
    assert_eq!(waiting + proving, total);
    assert_eq!(proving, task["timings_ms"]["proving"]);
    assert_eq!(times(&mut browser, ".events span"), [waiting, proving]);
    let title = format!("Completed in {}", browser.texts("#course b")[0]);
    assert_eq!(browser.texts("h1"), [title]);

    let shown = "#title a, .events p, #signals code, #details dd:not(:first-of-type) code";
    let shown = browser.texts(shown);
    assert_eq!(shown.len(), 5, "circuit, worker, root in two forms, and key: {shown:?}");
    for text in shown {
        assert_eq!(found(&mut browser, client, &text), ["order 4701"], "{text}");
    }
    assert_eq!(times(&mut browser, "td.number"), [waiting, proving, total]);

    // More tasks than a scan reads at once. They stay in the queue.
    let json = [("content-type", "application/json")];
    let quota = br#"{"running_tasks_max": 0}"#;
    assert_eq!(client.send("PUT", "/api/v1/tenants/default", &json, quota).unwrap().status, 200);
    let batch = uuid::Uuid::max().to_string();
    let task = |number: u32| {
        let meta = number.is_multiple_of(10).then(|| json!({"batch": batch}));
        json!({"leaves": ["0x1"], "leaf_index": 0, "summary": number.to_string(), "meta": meta})
    };
    let tasks: Vec<Value> = (0..520).map(task).collect();
    for tasks in tasks.chunks(100) {
        let response = client.post("/api/v1/tasks/batch", &[], &json!({"tasks": tasks})).unwrap();
        assert_eq!(response.status, 202, "{}", response.text);
    }
    assert_eq!(found(&mut browser, client, "order 4701"), ["order 4701"]);
    assert_eq!(found(&mut browser, client, &batch).len(), 50);
    let older = browser.value("document.querySelector('.pages a').href");
    browser.open(older.as_str().unwrap());
    assert_eq!(browser.texts("tbody a.name"), ["10", "0"]);
}

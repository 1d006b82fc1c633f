//! Streams of events, and explanations of tasks.

use crate::api::http::SentEvent;
use crate::api::service::{Service, new_leaf};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const EVENTS: &str = "/api/v1/events";

/// Reads until each of these tasks is completed. Returns all events up to then.
fn until_completed(stream: impl Iterator<Item = SentEvent>, tasks: &[String]) -> Vec<SentEvent> {
    let mut missing = tasks.to_vec();
    let mut events = Vec::new();
    for event in stream {
        if event.data["status"] == "completed" {
            missing.retain(|task| event.data["task_id"] != task.as_str());
        }
        events.push(event);
        if missing.is_empty() {
            return events;
        }
    }
    panic!("the stream ended before {missing:?} were completed")
}

/// How often each task was reported as completed.
fn completions<'a>(events: impl IntoIterator<Item = &'a SentEvent>) -> BTreeMap<String, u32> {
    let mut completions = BTreeMap::new();
    for event in events.into_iter().filter(|event| event.data["status"] == "completed") {
        *completions.entry(event.data["task_id"].as_str().unwrap().to_owned()).or_default() += 1;
    }
    completions
}

/// The log entry and the task's number in the event's id.
fn position(event: &SentEvent) -> (u64, u64) {
    let mut parts = event.id.split('-').skip(1).map(|part| part.parse().unwrap());
    (parts.next().unwrap(), parts.next().unwrap())
}

/// Creates a key for a tenant, which may be new.
fn key(service: &Service, tenant: &str, role: &str) -> Value {
    let body = json!({"name": tenant}).to_string();
    let made = service.post("/api/v1/tenants", &[], &body);
    assert!([201, 409].contains(&made.status), "{}", made.text);
    let body = json!({"name": "test", "role": role, "tenant": tenant}).to_string();
    let made = service.post("/api/v1/keys", &[], &body);
    assert_eq!(made.status, 201, "{}", made.text);
    made.json()
}

fn bearer(key: &Value) -> String {
    format!("Bearer {}", key["key"].as_str().unwrap())
}

#[test]
fn a_client_that_was_away_misses_nothing_and_gets_nothing_twice() {
    let service = Service::fresh();
    let stream = service.events(EVENTS, &[]).unwrap();
    let seen: Vec<String> = (0..5).map(|_| service.take(&new_leaf())).collect();
    let first = until_completed(stream, &seen[..3]);

    let missed: Vec<String> = (0..5).map(|_| service.take(&new_leaf())).collect();
    let mut rest = [seen.clone(), missed.clone()].concat();
    rest.iter().for_each(|task| drop(service.completed(task)));
    rest.retain(|task| !completions(&first).contains_key(task));
    let last_id = &first.last().unwrap().id;
    let stream = service.events(EVENTS, &[("last-event-id", last_id)]).unwrap();
    let second = until_completed(stream, &rest);

    let all: Vec<&SentEvent> = first.iter().chain(&second).collect();
    assert!(all.is_sorted_by(|a, b| position(a) < position(b)), "{all:#?}");
    let expected: BTreeMap<String, u32> =
        seen.iter().chain(&missed).map(|task| (task.clone(), 1)).collect();
    assert_eq!(completions(all), expected);
    let of_missed = |event: &&SentEvent| missed.iter().any(|task| event.data["task_id"] == **task);
    assert_eq!(second.iter().filter(of_missed).count(), 5, "the latest state of each is enough");
}

#[test]
fn a_tasks_stream_begins_with_its_state_and_ends_after_its_end() {
    let service = Service::shared();
    let task = service.take(&new_leaf());
    let path = format!("/api/v1/tasks/{task}/events");
    let events: Vec<SentEvent> = service.events(&path, &[]).unwrap().collect();
    let last = events.last().unwrap();
    assert_eq!((last.kind.as_str(), &last.data["change"]), ("task", &json!("completed")));
    assert!(events.iter().all(|event| event.data["task_id"] == task.as_str()));
    assert!(!events.iter().any(|event| event.data.to_string().contains("0x")), "{events:?}");

    let again: Vec<SentEvent> = service.events(&path, &[]).unwrap().collect();
    assert_eq!(again, std::slice::from_ref(last));
    let seen = service.events(&path, &[("last-event-id", &last.id)]).err().unwrap();
    assert_eq!(seen.status, 204, "a browser must not connect again");
}

#[test]
fn a_wrong_last_event_id_is_400_and_one_of_another_cluster_begins_again() {
    let service = Service::shared();
    for wrong in ["", "7", "latest", "0a-1", "0a-1-2-3"] {
        let response = service.events(EVENTS, &[("last-event-id", wrong)]).err().unwrap();
        assert_eq!((response.status, &response.problem()["field"]), (400, &json!("Last-Event-ID")));
    }
    let headers = [("last-event-id", "00000000-1-1")];
    let reset = service.events(EVENTS, &headers).unwrap().next().unwrap();
    assert_eq!(reset.kind, "reset");
    let task = service.take(&new_leaf());
    let stream = service.events(EVENTS, &[("last-event-id", &reset.id)]).unwrap();
    until_completed(stream, &[task]);
}

#[test]
fn a_tenant_sees_no_events_of_another() {
    let service = Service::fresh();
    let foreign = service.take(&new_leaf());
    let key = bearer(&key(&service, "shop", "prove"));
    let headers = [("authorization", key.as_str())];
    let stream = service.events(EVENTS, &headers).unwrap();
    service.completed(&foreign);
    let body = json!({"leaves": [new_leaf()], "leaf_index": 0});
    let own = service.submit(&headers, &body).json()["task_id"].as_str().unwrap().to_owned();
    let events = until_completed(stream, std::slice::from_ref(&own));
    assert!(events.iter().all(|event| event.data["task_id"] == own.as_str()), "{events:?}");

    let unknown = "01890a5d-ac96-774b-bcce-b302099a8057";
    for path in ["events", "explain"] {
        let details = [foreign.as_str(), unknown].map(|task| {
            let response =
                service.send("GET", &format!("/api/v1/tasks/{task}/{path}"), &headers, b"");
            assert_eq!((response.status, response.problem_code().as_str()), (404, "unknown_task"));
            response.json()["detail"].as_str().unwrap().replace(task, "")
        });
        assert_eq!(details[0], details[1]);
    }
}

#[test]
fn a_revoked_key_ends_its_streams() {
    let service = Service::fresh();
    let made = key(&service, "default", "read");
    let key = bearer(&made);
    let headers = [("authorization", key.as_str())];
    let mut stream = service.events(EVENTS, &headers).unwrap();
    let task = service.take(&new_leaf());
    assert_eq!(stream.next().unwrap().data["task_id"], task.as_str());
    let path = format!("/api/v1/keys/{}", made["id"].as_str().unwrap());
    assert_eq!(service.send("DELETE", &path, &[], b"").status, 204);
    // The rest of the events may still come. If the stream did not end, this would time out.
    assert!(stream.count() < 10);
    assert_eq!(service.events(EVENTS, &headers).err().unwrap().status, 401);
}

#[test]
fn an_explanation_has_the_whole_history_of_a_task() {
    let service = Service::shared();
    let task = service.take(&new_leaf());
    let open = service.get(&format!("/api/v1/tasks/{task}/explain")).json();
    assert_eq!(open["task_id"], task.as_str());
    service.completed(&task);
    let ended = service.get(&format!("/api/v1/tasks/{task}/explain")).json();
    assert_eq!((&ended["status"], ended.get("waiting_for")), (&json!("completed"), None));
    assert_eq!(ended["attempts"][0]["outcome"], "completed");
    assert_eq!(ended["attempts"][0]["worker_id"], "worker-1");
    assert!(ended["submitted_at"].as_str() <= ended["ended_at"].as_str());
}

#[test]
fn only_an_event_source_gets_a_stream_in_place_of_a_temporary_refusal() {
    let service = Service::shared();
    let source = [
        ("accept", "text/event-stream"),
        ("cache-control", "no-cache"),
        ("user-agent", "Mozilla/5.0"),
    ];
    // A node answers a request for another cluster with 503.
    let refused = |path: &str, headers: &[(&str, &str)]| {
        service.send("GET", path, &[headers, &[("x-cluster-id", "another")]].concat(), b"")
    };
    let of_task = "/api/v1/tasks/01890a5d-ac96-774b-bcce-b302099a8057/events";
    for path in [EVENTS, of_task] {
        let response = refused(path, &source);
        assert_eq!((response.status, response.text.as_str()), (200, ": status 503\nretry: 1000\n"));
        assert_eq!(response.header("content-type"), Some("text/event-stream"));
    }
    let [accept, no_cache, browser] = source;
    let with_key = [accept, no_cache, browser, ("authorization", "Bearer zkp_1")];
    for program in [&[accept, no_cache][..], &[accept, browser], &[no_cache, browser], &with_key] {
        assert_eq!(refused(EVENTS, program).status, 503, "{program:?}");
    }
    assert_eq!(refused("/api/v1/tasks", &source).status, 503);
    assert_eq!(service.send("GET", of_task, &source, b"").status, 404, "this will not change");
}

#[test]
fn a_filter_selects_events_and_they_have_their_labels() {
    let service = Service::fresh();
    let mut stream =
        service.events(&format!("{EVENTS}?status=completed&meta.order=2"), &[]).unwrap();
    let tasks = ["1", "2"].map(|order| {
        let body = json!({"leaves": ["0x1"], "leaf_index": 0, "meta": {"order": order}});
        service.post("/api/v1/tasks/merkle?wait=60s", &[], &body.to_string()).json()
    });
    let event = stream.next().unwrap().data;
    assert!(event["task_id"] == tasks[1]["task_id"] && event["status"] == "completed", "{event}");
    assert_eq!(event["meta"], json!({"order": "2"}));
}

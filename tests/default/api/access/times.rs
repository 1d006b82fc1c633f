//! A task's duration depends on its inputs, so only its submitter and admins learn it.

use super::*;
use std::time::{Duration, Instant};

const DURATIONS: [&str; 6] =
    ["timings_ms", "steps_ms", "cpu_ms", "compute_time_sec", "queue_time_sec", "compute_times"];

/// The durations in an answer, and the timestamps that are no whole minutes.
fn exact_times(value: &Value) -> Vec<String> {
    let is_timestamp = |text: &str| text.len() == 24 && text.ends_with('Z') && text.contains('T');
    match value {
        Value::String(text) if is_timestamp(text) && !text.ends_with(":00.000Z") => {
            vec![text.clone()]
        }
        Value::Array(items) => items.iter().flat_map(exact_times).collect(),
        Value::Object(fields) => {
            let durations = DURATIONS.into_iter().filter(|name| !value[name].is_null());
            durations.map(str::to_owned).chain(fields.values().flat_map(exact_times)).collect()
        }
        _ => Vec::new(),
    }
}

/// Whether each route shows the client an exact time of the completed task.
fn routes_with_times(client: &Client, task: &str) -> Vec<(String, bool)> {
    let path = format!("{TASKS}/{task}");
    let bearer = format!("Bearer {}", client.secret);
    let events = client.service.events(&format!("{path}/events"), &[("authorization", &bearer)]);
    let event = events.unwrap().next().unwrap().data;
    let results = client.post(&format!("{TASKS}/results"), &json!({"task_ids": [task]})).json();
    let mut responses = vec![("events".to_owned(), event), ("results by id".to_owned(), results)];
    for path in [
        format!("{path}?wait=1s"),
        format!("{path}/explain"),
        TASKS.to_owned(),
        format!("{TASKS}?short_id={}", task.rsplit('-').next().unwrap()),
        format!("{TASKS}/results"),
        format!("/api/v1/proof/{task}/detail"),
    ] {
        let response = client.get(&path).json();
        responses.push((path, response));
    }
    let mut found = Vec::new();
    for (route, response) in responses {
        assert!(response.to_string().contains(task), "{route}: {response}");
        found.push((route, !exact_times(&response).is_empty()));
    }
    for (path, mark) in [
        (format!("/tasks/{task}"), "Completed in"),
        (format!("/tasks/{task}"), "Loading the circuit"),
        (format!("/tasks/{task}"), "CPU time"),
        ("/tasks".to_owned(), " s</td>"),
        ("/".to_owned(), "median <b>"),
    ] {
        let page = client.send("GET", &path, &[("accept", "text/html")], b"");
        assert_eq!(page.status, 200, "{path}: {}", page.text);
        found.push((format!("{mark} in {path}"), page.text.contains(mark)));
    }
    found
}

#[test]
fn only_the_submitter_and_admins_see_how_long_a_task_took() {
    let operator = Client::operator();
    let admin = operator.tenant("timed", &json!({}));
    let [submitter, colleague, reader] =
        ["prove", "prove", "read"].map(|role| operator.key("timed", role));
    let task = submitter.prove();
    for (client, is_exact) in
        [(&submitter, true), (&admin, true), (&colleague, false), (&reader, false)]
    {
        for (route, has_times) in routes_with_times(client, &task) {
            assert_eq!(has_times, is_exact, "{route}");
        }
    }
    // A retry would show the colleague exact times. The submitter and admins pass this check.
    for (client, is_refused) in [(&submitter, false), (&admin, false), (&colleague, true)] {
        let response = client.post(&format!("{TASKS}/{task}/retry"), &json!({}));
        assert_eq!(response.text.contains("only its submitter"), is_refused, "{}", response.text);
    }
    let id_ms = u64::from_str_radix(&task.replace('-', "")[..12], 16).unwrap();
    assert_eq!(id_ms % 60_000, 0, "{task}");

    let cpu_ms = |client: &Client| {
        client.get("/api/v1/usage/totals?from=2020-01-01").json()["total"]["cpu_ms"].clone()
    };
    let exact = submitter.completed(&task);
    assert_eq!([&admin, &reader].map(cpu_ms), [exact["cpu_ms"].clone(), json!(0)]);

    // A filter applies to the time that the caller sees.
    let finds = |client: &Client, filter: &str, time: &Value| {
        client.get(&format!("{TASKS}?{filter}={}", time.as_str().unwrap())).text.contains(&task)
    };
    let created_at = &exact["created_at"];
    let minute = &reader.completed(&task)["created_at"];
    assert!(finds(&submitter, "since", created_at) && !finds(&submitter, "until", created_at));
    assert!(finds(&reader, "since", minute) && !finds(&reader, "until", minute));
    assert_eq!(finds(&reader, "since", created_at), created_at == minute);
    assert_eq!(finds(&reader, "until", created_at), created_at != minute);
}

#[test]
fn a_reader_sees_an_open_task_once_a_second() {
    let operator = Client::operator();
    let admin = operator.tenant("watched", &json!({"running_tasks_max": 0}));
    let task = id_of(&admin.post("/api/v1/tasks/merkle", &tree(&new_leaf())));
    let reader = operator.key("watched", "read");
    let began = Instant::now();
    assert!(reader.get(&format!("{TASKS}/{task}")).text.contains("pending"));
    let results = reader.post(&format!("{TASKS}/results"), &json!({"task_ids": [task]}));
    assert!(results.text.contains("pending"), "{}", results.text);
    // A slow machine only makes this longer.
    assert!(began.elapsed() > Duration::from_millis(900));
}

#[test]
fn only_an_operator_gets_the_exact_figures_of_a_node() {
    let operator = Client::operator();
    let is_sampled = |client: &Client| client.get("/health").json()["sampled"] == true;
    let clients = ["read", "prove", "admin"].map(|role| operator.key("default", role));
    assert_eq!(clients.each_ref().map(is_sampled), [true, true, false]);
    operator.prove();
    let times_waits = |client: &Client| {
        let series = "duration_seconds_sum{method=\"GET\",route=\"/api/v1/tasks/{id}\"}";
        client.get("/metrics").text.contains(series)
    };
    assert_eq!(clients.each_ref().map(times_waits), [false, false, true]);
}

//! What an operator sees of the tenants, and what the audit record shows each role.

use super::*;

const AUDIT: &str = "/api/v1/audit";
const BROWSER: [(&str, &str); 1] = [("accept", "text/html")];

fn page(client: &Client, path: &str) -> Response {
    client.send("GET", path, &BROWSER, b"")
}

fn entries(client: &Client, query: &str) -> Vec<Value> {
    let response = client.get(&format!("{AUDIT}?{query}"));
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()["entries"].as_array().unwrap().clone()
}

#[test]
fn an_operator_reads_any_tenants_task_and_changes_none() {
    let operator = Client::operator();
    let owner = operator.tenant("seen", &json!({"running_tasks_max": 0}));
    let leaf = format!("0x{}", "5ec2e7".repeat(8));
    let mut statement = tree(&leaf);
    statement["meta"] = json!({"job": "nightly", "part": "7"});
    let task = id_of(&owner.post("/api/v1/tasks/merkle", &statement));
    let path = format!("{TASKS}/{task}");
    for path in [path.clone(), format!("{path}?wait=1ms"), format!("{path}/explain")] {
        let response = operator.get(&path);
        assert_eq!(response.json()["tenant"], "seen", "{path}: {}", response.text);
        assert!(!response.text.contains("5ec2e7"), "{}", response.text);
        assert_eq!(owner.get(&path).json().get("tenant"), None);
    }
    assert!(!operator.get(TASKS).text.contains(&task));
    assert!(said_with(0, &operator.run(&["task", "list", "--tenant", "seen"])).contains(&task));
    assert!(said_with(0, &operator.run(&["task", "explain", &task])).contains("seen"));
    assert_eq!(operator.cancel(&task).status, 404);
    assert_eq!(operator.delete(&path).status, 404);
    assert_eq!(operator.post(&format!("{path}/retry"), &json!({})).status, 404);

    let list = page(operator, "/tasks?tenant=seen").text;
    assert!(list.contains("job nightly") && list.contains("part 7"), "{list}");
    assert!(list.contains(task.rsplit('-').next().unwrap()) && !list.contains("checkbox"));
    let shown = page(operator, &format!("/tasks/{task}")).text;
    assert!(shown.contains("/tasks?tenant=seen") && !shown.contains("data-do=\"cancel\""));
    let overview = page(operator, "/").text;
    assert!(overview.contains("/tasks?tenant=seen&amp;status=pending"), "{overview}");
    assert!(!overview.contains("Nothing is waiting") && !overview.contains("The queue is empty"));
}

#[test]
fn only_an_operator_reads_the_tasks_of_others() {
    let operator = Client::operator();
    let owner = operator.tenant("unseen", &json!({"running_tasks_max": 0}));
    let task = id_of(&owner.post("/api/v1/tasks/merkle", &tree(&new_leaf())));
    assert!(owner.get(&format!("{TASKS}?tenant=unseen")).text.contains(&task));
    let admin = operator.tenant("curious", &json!({}));
    for stranger in [admin, operator.key("default", "prove"), operator.key("default", "read")] {
        for path in ["/api/v1/tasks/ID", "/api/v1/tasks/ID/explain", "/tasks/ID"] {
            let [foreign, unknown] = [task.as_str(), UNKNOWN_TASK]
                .map(|id| refusal(&stranger.get(&path.replace("ID", id)), id));
            assert_eq!(foreign, unknown);
        }
        for path in [TASKS, "/tasks"] {
            let [foreign, unknown] = ["unseen", "no-tenant"]
                .map(|name| refusal(&stranger.get(&format!("{path}?tenant={name}")), name));
            assert!(foreign == unknown && foreign.contains("unknown_tenant"), "{foreign}");
        }
        for path in ["/", "/tasks", &format!("/tasks?find={task}")] {
            let shown = page(&stranger, path);
            assert!(shown.status == 200 && !shown.text.contains("unseen"), "{}", shown.text);
        }
    }
}

#[test]
#[ignore = "is slow"]
fn a_proof_that_an_operator_has_read_still_waits_for_its_client() {
    let settings = [("tasks.retention_count", "2"), ("tasks.retention_min", "0ms")];
    let operator = Client::operator_of_new_node(&settings);
    let owner = operator.tenant("owner", &json!({}));
    let submit = || owner.post("/api/v1/tasks/merkle", &tree(&new_leaf()));
    let [older, newer] = [(); 2].map(|()| id_of(&submit()));
    assert!(operator.completed(&older)["proof"].is_string());
    owner.completed(&newer);
    poll_until("the proof that its client has to make room", || {
        submit();
        (operator.get(&format!("{TASKS}/{newer}")).status == 404).then_some(())
    });
    assert!(owner.completed(&older)["proof"].is_string());
}

#[test]
fn the_audit_record_says_who_changed_what() {
    let operator = Client::operator();
    let admin = operator.tenant("audited", &json!({"open_tasks_max": 5}));
    add_age_check(&admin);
    let choice = json!({"name": "age-check", "keep_inputs": false}).to_string();
    let headers = [JSON, ("x-request-id", "the-choice")];
    for _ in 0..2 {
        assert_eq!(admin.send("POST", CIRCUITS, &headers, choice.as_bytes()).status, 201);
    }
    let task = admin.prove();
    assert_eq!(admin.delete(&format!("{TASKS}/{task}")).status, 204);

    let own = entries(&admin, "");
    let summary = |entry: &Value| {
        ["by_name", "action", "kind"].map(|name| entry[name].as_str().unwrap_or("-")).join(" ")
    };
    let expected = [
        "admin of audited removed task",
        "admin of audited changed circuit",
        "admin of audited added circuit",
        "- added key",
        "- added tenant",
    ];
    assert_eq!(own.iter().map(summary).collect::<Vec<_>>(), expected);
    assert_eq!(own[0]["object"], task);
    assert_eq!(own[1]["changes"], json!([{"field": "keep_inputs", "from": "true", "to": "false"}]));
    assert_eq!(own[1]["request_id"], "the-choice");
    assert_eq!(own[1]["by"], admin.own_key().replace(&format!("{KEYS}/"), "key:"));
    assert_eq!(own[4]["by"], "operator");
    assert_eq!(entries(operator, "tenant=audited&kind=tenant")[0]["by"], "cluster-token");

    assert_eq!(entries(&admin, "object=age-check"), own[1..3]);
    assert_eq!(entries(&admin, "until=2020-01-01T00:00:00Z").len(), 0);
    let first = admin.get(&format!("{AUDIT}?limit=2")).json();
    let cursor = first["next_cursor"].as_str().unwrap();
    assert_eq!(entries(&admin, &format!("cursor={cursor}")), own[2..]);
    for wrong in ["kind=keys", "limit=0", "cursor=x", "since=now"] {
        assert_eq!(admin.get(&format!("{AUDIT}?{wrong}")).status, 400, "{wrong}");
    }
    let all = operator.run(&["audit", "--tenant", "audited", "--limit", "2", "--all"]);
    let table = said_with(0, &all);
    assert!(table.contains("keep_inputs: true -> false"), "{table}");
    assert!(table.contains("open_tasks_max: none -> 5"), "{table}");
    assert!(page(&admin, "/audit?kind=&object=age-check").text.contains("keep_inputs"));
}

#[test]
fn a_tenant_reads_only_its_own_part_of_the_audit_record() {
    let operator = Client::operator().key("default", "admin");
    let [victim, stranger] = ["audit-a", "audit-b"].map(|name| operator.tenant(name, &json!({})));
    let operators_key = operator.secret.split('_').nth(1).unwrap();
    for path in [AUDIT, "/audit"] {
        for query in ["", "?object=audit-b", "?kind=key", "?kind=member", "?cursor=99999"] {
            let text = stranger.get(&format!("{path}{query}")).text;
            for foreign in ["audit-a", operators_key, "of default", "voter"] {
                assert!(!text.contains(foreign), "{path}{query}: {text}");
            }
        }
        let [foreign, unknown] = ["audit-a", "no-tenant"]
            .map(|name| refusal(&stranger.get(&format!("{path}?tenant={name}")), name));
        assert_eq!(foreign, unknown);
        assert_eq!(operator.key("default", "prove").get(path).status, 403);
    }
    assert_eq!(entries(&stranger, "object=audit-a").len(), 0);

    // A new tenant with the name of a deleted one inherits nothing.
    victim.key_of(&json!({"name": "<b>old</b>", "role": "read"}));
    assert_eq!(operator.delete("/api/v1/tenants/audit-a").status, 200);
    assert_eq!(entries(&operator.tenant("audit-a", &json!({})), "").len(), 2);
    assert_eq!(entries(&operator, "tenant=audit-a").len(), 6);
    assert_eq!(page(&operator, "/audit?tenant=mistyped").status, 404);
    assert!(page(&operator, "/audit?tenant=audit-a").text.contains("&lt;b&gt;old&lt;/b&gt;"));
}

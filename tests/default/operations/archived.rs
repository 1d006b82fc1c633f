//! Archived tasks leave the leader. Its ledger keeps the configured number of finished tasks,
//! however many it has processed.
//!
//! The test submits and cancels tasks, so it needs no prover. It asserts what is exact: the
//! ledger's records, and their total size in a backup. It only prints how much memory the process
//! uses, because that also depends on the allocator and on the store's cache.
//!
//! `ZKPNET_TEST_TASKS=10000 cargo test --test default archived:: -- --ignored --nocapture`
//! processes 100,000 tasks instead of 1,000.

use crate::operations::manual::follow;
use crate::operations::support::lab::{Host, JoinMode, Lab, inspected};
use crate::operations::support::postgres::{Postgres, PostgresOptions};
use crate::operations::support::{Client, free_port, manual_steps, metric, poll_until, said_with};
use serde_json::json;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

const DATABASE: &str = "zkp_network";
/// Finished tasks that the ledger keeps.
const KEPT: u64 = 50;
const CLIENTS: usize = 32;

/// Tasks in the first part. All parts together have ten times as many.
fn first_part() -> u64 {
    std::env::var("ZKPNET_TEST_TASKS").ok().map_or(100, |text| text.parse().unwrap())
}

/// Submits and cancels the tasks of these numbers. Each has a leaf of its own.
fn take_through(client: &Client, from: u64, to: u64) {
    let next = AtomicU64::new(from);
    std::thread::scope(|scope| {
        for _ in 0..CLIENTS {
            scope.spawn(|| {
                let client = client.clone();
                loop {
                    let number = next.fetch_add(1, Ordering::SeqCst);
                    if number >= to {
                        return;
                    }
                    let body =
                        json!({"leaves": [format!("0x{:x}", number + 1), "0xfe"], "leaf_index": 0});
                    // Submissions are refused while the key is generated, and when the archive is
                    // far behind.
                    let task = poll_until("a submission to be taken", || {
                        let response = client.post("/api/v1/tasks/merkle", &[], &body).unwrap();
                        (response.status == 202)
                            .then(|| response.body["task_id"].as_str().unwrap().to_owned())
                    });
                    let response = client
                        .post(&format!("/api/v1/tasks/{task}/cancel"), &[], &json!({}))
                        .unwrap();
                    assert_eq!(response.status, 200, "{response:?}");
                }
            });
        }
    });
}

/// Waits until everything is archived and the ledger has dropped what it need not keep. Returns the
/// metrics.
fn settled(client: &Client, tasks: u64) -> String {
    let mut last = String::new();
    poll_until("the archive to have everything, and the ledger to forget it", || {
        last = client.get("/metrics").ok()?.body.as_str()?.to_owned();
        let is_settled = metric(&last, "zkpnet_archive_lag_items") == 0
            && metric(&last, "zkpnet_tasks{status=\"cancelled\"}") == KEPT
            && metric(&last, "zkpnet_tasks_total{outcome=\"forgotten\"}") == tasks - KEPT;
        is_settled.then(|| last.clone())
    })
}

/// Size of a backup, which contains everything that the ledger holds.
fn backup_bytes(lab: &Lab, host: &Host, name: &str) -> u64 {
    let file = lab.path(name);
    let out = file.to_str().unwrap();
    said_with(0, &lab.operate(host, &["backup", "--without-keys", "--out", out]));
    std::fs::metadata(&file).unwrap().len()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_leader_keeps_no_more_after_ten_times_as_many_archived_tasks() {
    let server = Postgres::start_with(PostgresOptions { fsync: false, ..Default::default() });
    server.create_database(DATABASE);
    let lab = Lab::new();
    let host = lab.host("coordinator-1", "data");
    let mut settings = server.variables(DATABASE);
    settings.extend([
        ("ZKPNET_TASKS__RETENTION_COUNT", KEPT.to_string()),
        ("ZKPNET_TASKS__RETENTION_MIN", "0ms".to_owned()),
        // Keeps the log short. It also grows up to its limit, which would hide what archived tasks
        // leave behind.
        ("ZKPNET_RAFT__SNAPSHOT_ENTRIES", "1000".to_owned()),
        ("ZKPNET_LOG__LEVEL", "warn".to_owned()),
    ]);
    let founder = std::slice::from_ref(&host);
    let process = lab.coordinator_with(&host, &JoinMode::Founds(founder), &settings);
    lab.ready(&host);
    let client = host.client();
    println!("archived tasks, resident MiB, files of Raft MiB, backup bytes, tasks a second");
    let mut taken = 0;
    let mut backups = Vec::new();
    for part in [1, 2, 5, 10] {
        let tasks = first_part() * part;
        let began = Instant::now();
        take_through(&client, taken, tasks);
        let page = settled(&client, tasks);
        let rate = (tasks - taken) as f64 / began.elapsed().as_secs_f64();
        taken = tasks;
        assert_eq!(server.sql(DATABASE, "SELECT count(*) FROM tasks"), tasks.to_string());
        let bytes = backup_bytes(&lab, &host, &format!("after-{tasks}.zkpbak"));
        backups.push(bytes);
        let mebibytes = |series| metric(&page, series) >> 20;
        let resident = mebibytes("process_resident_memory_bytes");
        println!(
            "{tasks:>9} {resident:>6} {:>6} {bytes:>9} {rate:>7.0}",
            mebibytes("zkpnet_raft_store_bytes")
        );
    }
    // All backups contain the same number of records. Their sizes differ because a number above 250
    // takes three bytes instead of one, and each task has a dozen numbers that grow with the log.
    // The limit is less than four bytes for each task that the ledger has dropped since the first
    // part.
    let least = backups.iter().min().unwrap();
    let most = backups.iter().max().unwrap();
    assert!(most - least < KEPT * 64, "the ledger's records take {backups:?} bytes");
    process.stop();
    let tasks = inspected(&host.raft_dir())["tasks"].clone();
    let all: u64 = tasks.as_object().unwrap().values().map(|count| count.as_u64().unwrap()).sum();
    assert_eq!((&tasks["cancelled"], all), (&json!(KEPT), KEPT), "{tasks}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_operator_reads_a_tenants_archived_task_and_the_audit_record_has_its_deletion() {
    let server = Postgres::start_with(PostgresOptions { fsync: false, ..Default::default() });
    server.create_database(DATABASE);
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let mut settings = server.variables(DATABASE);
    settings.push(("ZKPNET_TASKS__RETENTION_COUNT", KEPT.to_string()));
    let _process = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let send = |secret: &str, method: &str, path: &str, body: &str| {
        let bearer = format!("Bearer {}", secret.trim());
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        client.send(method, &format!("/api/v1/{path}"), &headers, body.as_bytes()).unwrap()
    };
    let token = std::fs::read_to_string(lab.path("token")).unwrap();
    send(&token, "POST", "tenants", r#"{"name": "shop"}"#);
    let key = send(&token, "POST", "keys", r#"{"name": "app", "role": "prove", "tenant": "shop"}"#);
    let key = key.body["key"].as_str().unwrap();
    let cancelled = |_| {
        let sent = send(key, "POST", "tasks/merkle", r#"{"leaves": ["0x1"], "leaf_index": 0}"#);
        let id = sent.body["task_id"].as_str().unwrap().to_owned();
        assert_eq!(send(key, "POST", &format!("tasks/{id}/cancel"), "").status, 200);
        id
    };
    let tasks: Vec<String> = (0..=KEPT).map(cancelled).collect();
    settled(&client, KEPT + 1);

    let oldest = format!("tasks/{}", tasks[0]);
    for path in [oldest.clone(), format!("{oldest}/explain")] {
        assert_eq!(send(&token, "GET", &path, "").body["tenant"], "shop");
        assert_eq!(client.get(&format!("/api/v1/{path}")).unwrap().status, 404);
    }
    assert!(send(&token, "GET", "tasks?tenant=shop&limit=99", "").text.contains(&tasks[0]));
    assert_eq!(send(&token, "DELETE", &oldest, "").status, 404);
    assert_eq!(send(key, "DELETE", &oldest, "").status, 204);
    assert_eq!(send(&token, "GET", &oldest, "").status, 404);
    let entries = send(&token, "GET", "audit?kind=task", "").body["entries"].take();
    assert_eq!(entries[0]["object"], tasks[0]);
    assert_eq!(entries[0]["changes"], json!([{"field": "status", "from": "archived"}]));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_is_counted_read_and_deleted_also_where_only_the_archive_has_it() {
    let server = Postgres::start_with(PostgresOptions { fsync: false, ..Default::default() });
    server.create_database(DATABASE);
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let mut settings = server.variables(DATABASE);
    settings.push(("ZKPNET_TASKS__RETENTION_COUNT", KEPT.to_string()));
    let _process = lab.coordinator_with(&hosts[0], &JoinMode::Founds(&hosts), &settings);
    lab.ready(&hosts[0]);
    let client = hosts[0].client();
    let get = |path: &str| client.get(&format!("/api/v1/tasks/{path}")).unwrap().body;
    let post =
        |path: &str, body| client.post(&format!("/api/v1/tasks/{path}"), &[], &body).unwrap();
    for part in ["a", "a", "a", "b"] {
        let task = json!({"leaves": ["0x1"], "leaf_index": 0, "meta": {"job": "7", "part": part}});
        assert_eq!(post("batch", json!({"tasks": vec![task; 100]})).status, 202);
    }
    assert_eq!(post("cancel?meta.job=7", json!({})).body["affected"], 400);
    settled(&client, 400);
    let counts = get("count?meta.job=7");
    assert_eq!((&counts["cancelled"], counts.get("incomplete_before")), (&json!(400), None));
    assert_eq!(get("count?meta.job=7&meta.part=a")["total"], 300);
    assert_eq!(get("count?meta.job=7&circuit=range")["total"], 0);
    assert_eq!(get("results?meta.part=a")["tasks"].as_array().unwrap().len(), 100);

    let mut deleted = 0;
    poll_until("the job to be deleted", || {
        let done = post("delete?meta.job=7&meta.part=a", json!({})).body;
        deleted += done["affected"].as_u64().unwrap();
        done.get("next_cursor").is_none().then_some(())
    });
    assert_eq!((deleted, &get("count?meta.job=7")["total"]), (300, &json!(100)));
    poll_until("the archive to delete the rows", || {
        (server.sql(DATABASE, "SELECT count(*) FROM tasks") == "100").then_some(())
    });
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: bash")]
fn the_manual_turns_off_an_archive_that_is_gone_and_its_waiting_tasks_stay() {
    let lab = Lab::new();
    let hosts = lab.hosts(1, "data");
    let host = &hosts[0];
    let client = hosts[0].client();
    let gone = [
        ("ZKPNET_DATABASE__HOST", "127.0.0.1".to_owned()),
        ("ZKPNET_DATABASE__PORT", free_port().to_string()),
    ];
    let process = lab.coordinator_with(host, &JoinMode::Founds(&hosts), &gone);
    lab.ready(host);
    take_through(&client, 0, 3);
    process.stop();
    assert!(inspected(&host.raft_dir())["waiting_for_archive"].as_u64().unwrap() >= 3);

    let process = lab.coordinator(host, &JoinMode::Has);
    lab.ready(host);
    let [turn_off] = manual_steps("archive.md", "## Turning it off");
    said_with(0, &follow(&lab, host, &turn_off));
    process.stop();
    let found = inspected(&host.raft_dir());
    assert!(found["waiting_for_archive"] == 0 && found["tasks"]["cancelled"] == 3, "{found}");
}

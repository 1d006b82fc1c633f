//! Today's version opens the folders, backups and archives in which releases stored users'
//! circuits. The README of each `tests/fixtures/formats-RELEASE/` says what they contain.

use crate::operations::old_files::tar;
use crate::operations::support::http::Seen;
use crate::operations::support::lab::{Host, JoinMode, Lab, inspected};
use crate::operations::support::postgres::{Postgres, PostgresOptions};
use crate::operations::support::{
    Client, Process, Response, metric, poll_for, poll_until, said_with, zkpnet,
};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use std::io::{BufReader, Write as _};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;
use zkpnet_test_support::Bounded as _;

/// The address of the fixture's webhook. Only the test that listens there lets messages out.
const RECEIVER: &str = "127.0.27.1:7027";
const DATABASE: &str = "zkp_network";

const RULES_4: Release = Release("50c829e");
const RULES_7: Release = Release("6b15ca9");
const RULES_8: Release = Release("d6365a7f");
const RULES_9: Release = Release("009496f6");
/// In the fixture of [`RULES_8`].
const CLOCK_SET_BACK_TO: &str = "2027-01-04T23:27:24.277Z";

#[derive(Clone, Copy)]
struct Release(&'static str);

impl Release {
    fn fixture(self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(format!("tests/fixtures/formats-{}/{name}", self.0))
    }

    fn expected(self, part: &str) -> Value {
        let text = std::fs::read_to_string(self.fixture("expected.json")).unwrap();
        serde_json::from_str::<Value>(&text).unwrap()[part].take()
    }

    fn each(self, part: &str) -> Vec<Value> {
        let all: Vec<Value> = serde_json::from_value(self.expected(part)).unwrap();
        assert!(!all.is_empty(), "{part}");
        all
    }

    /// Unpacks the coordinator's folder. The files keep their dates, however long ago these are.
    fn old_folder(self, lab: &Lab) -> Host {
        let host = lab.host("coordinator-1", "old");
        std::fs::create_dir_all(&host.data).unwrap();
        tar(&["xzf", self.fixture("coordinator.tar.gz").to_str().unwrap()], &host.data);
        std::fs::rename(host.data.join("data.key"), lab.path("data.key")).unwrap();
        host
    }

    /// Checks the backup, and restores it.
    fn restored(self, lab: &Lab) -> Host {
        tar(&["xzf", self.fixture("backup.tar.gz").to_str().unwrap()], &lab.path(""));
        tar(
            &["xzf", self.fixture("coordinator.tar.gz").to_str().unwrap(), "./data.key"],
            &lab.path(""),
        );
        let file = lab.path("cluster.zkpbak");
        said_with(
            0,
            &zkpnet().args(["cluster", "backup", "verify"]).arg(&file).bounded_output().unwrap(),
        );
        let host = lab.host("coordinator-1", "new");
        said_with(0, &lab.restore(&file, &host));
        assert_has(&inspected(&host.raft_dir()), &self.expected("restored"));
        host
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is no text"))
}

/// A later version may have further fields.
#[track_caller]
fn assert_has(found: &Value, expected: &Value) {
    for (name, value) in expected.as_object().unwrap() {
        assert_eq!(found[name], *value, "{name} of {found}");
    }
}

/// A coordinator on the fixture's state.
struct Node<'a> {
    release: Release,
    lab: &'a Lab,
    host: &'a Host,
    client: Client,
    has_archive: bool,
    _process: Process,
}

impl<'a> Node<'a> {
    fn start(release: Release, lab: &'a Lab, host: &'a Host, settings: &[(&str, String)]) -> Self {
        // Tasks in the ledger do not age while no node runs, so its retention needs no setting.
        let own = [
            ("ZKPNET_AUTH__REQUIRED", "true".to_owned()),
            // A stored lease must run out before its task is proved.
            ("ZKPNET_TASKS__LEASE_DURATION", "8s".to_owned()),
        ];
        let process = lab.coordinator_with(host, &JoinMode::Has, &[&own, settings].concat());
        lab.ready(host);
        let has_archive = settings.iter().any(|(name, _)| name.starts_with("ZKPNET_DATABASE"));
        Self { release, lab, host, client: host.client(), has_archive, _process: process }
    }

    /// Sends a request with the fixture's API key of this name, or as the operator.
    fn send(&self, key: &str, method: &str, path: &str, body: &str) -> Response {
        let token = || std::fs::read_to_string(self.lab.path("token")).unwrap();
        let secret =
            self.release.expected("api_keys")[key].as_str().map_or_else(token, str::to_owned);
        let bearer = format!("Bearer {}", secret.trim());
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let path = format!("/api/v1/{path}");
        poll_until(&format!("{path} to be available"), || {
            let response = self.client.send(method, &path, &headers, body.as_bytes()).unwrap();
            (response.status != 503).then_some(response)
        })
    }

    #[track_caller]
    fn get(&self, key: &str, path: &str) -> Value {
        let response = self.send(key, "GET", path, "");
        assert_eq!(response.status, 200, "{path}: {}", response.text);
        response.body
    }

    fn task(&self, task: &Value, suffix: &str) -> Value {
        self.get(text(&task["key"]), &format!("tasks/{}{suffix}", text(&task["id"])))
    }

    /// The tasks have their labels, their proofs, their keys, and the names of their signals.
    fn has_tasks(&self, part: &str) {
        for task in self.release.each(part) {
            let mut shown = task["task"].clone();
            if shown["status"] != "completed" {
                // The releases showed the output of `age_check` without a proof.
                let signals = shown["public_inputs"].as_object_mut().unwrap();
                signals.retain(|name, _| !["commitment", "signal_0"].contains(&name.as_str()));
            }
            let found = self.task(&task, "");
            if self.has_archive {
                // The archive lacks these for some tasks, as it did under the releases.
                let facts = shown.as_object_mut().unwrap();
                let is_optional = |name: &str| ["outputs_checked", "keep_inputs"].contains(&name);
                facts.retain(|name, _| !is_optional(name) || !found[name].is_null());
                // Setting the clock back moved the ledger's times, but not the archived ones.
                if facts.get("completed_at").is_some_and(|at| at == CLOCK_SET_BACK_TO) {
                    facts.retain(|name, _| !name.ends_with("_at") && name != "deadline");
                }
            }
            assert_has(&found, &shown);
            if !task["export"].is_null() {
                let found = self.task(&task, "/proof");
                let export = &task["export"];
                assert_eq!(found["public_signals"], export["public_signals"]);
                assert_has(&found["verifying_key"], &export["verifying_key"]);
            }
        }
    }

    fn has_tenants_and_their_api_keys(&self) {
        let tenants = self.get("operator", "tenants");
        for tenant in self.release.each("tenants") {
            let mut all = tenants["tenants"].as_array().unwrap().iter();
            assert_has(all.find(|entry| entry["tenant"] == tenant["tenant"]).unwrap(), &tenant);
        }
        for (key, status) in [("shop", 200), ("reader", 200), ("bank", 404), ("revoked", 401)] {
            assert_eq!(self.send(key, "GET", "circuits/age-check", "").status, status, "{key}");
        }
        assert_eq!(self.send("reader", "DELETE", "circuits/age-check", "").status, 403);
        assert_eq!(
            self.get("shop", "webhooks")["webhooks"][0]["url"],
            self.release.expected("webhook")["url"]
        );
    }

    fn has_circuits(&self) {
        for circuit in self.release.each("circuits") {
            let path = format!("circuits/{}", text(&circuit["circuit"]["circuit"]));
            assert_has(&self.get(text(&circuit["key"]), &path), &circuit["circuit"]);
        }
    }

    fn proves_the_queued_tasks(&self) {
        let _worker = self.lab.worker_with("worker-2", std::slice::from_ref(self.host), &[]);
        for task in self.release.each("queued") {
            let ended = poll_until("a queued task to end", || {
                let found = self.task(&task, "?wait=10s");
                let is_open =
                    ["pending", "assigned", "in_progress"].contains(&text(&found["status"]));
                (!is_open).then_some(found)
            });
            assert_has(&ended, &json!({"status": "completed", "meta": {"order": task["name"]}}));
            assert_eq!(self.task(&task, "/proof")["public_signals"], task["public_signals"]);
            let claim = json!({
                "circuit": ended["circuit"],
                "proof": ended["proof"],
                "public_inputs": task["public_signals"],
            });
            let verified =
                self.send(text(&task["key"]), "POST", "proofs/verify", &claim.to_string());
            assert_eq!(verified.body["valid"], true, "{verified:?}");
        }
    }

    /// All that the fixture of 50c829e has.
    fn is_whole_and_works(&self) {
        self.has_tenants_and_their_api_keys();
        self.has_tasks("finished");
        self.proves_the_queued_tasks();
        // The release took this key for the result of a ceremony, but anyone can forge its proofs.
        poll_for(Duration::from_secs(60), "the key of a beacon alone to become `dev`", || {
            (self.get("bank", "circuits/beacon")["key_origin"] == "dev").then_some(())
        });
        self.has_circuits();
        assert_eq!(self.send("shop", "GET", "circuits/age-check:old", "").status, 404);
        self.has_tasks("finished");
    }
}

/// Answers the next message, and checks it with the secret that the release gave out.
fn receives_a_signed_message(receiver: &TcpListener) {
    receiver.set_nonblocking(true).unwrap();
    let message = poll_until("a message to the webhook", || {
        let (mut stream, _) = receiver.accept().ok()?;
        stream.set_nonblocking(false).unwrap();
        let message = Seen::read(&mut BufReader::new(&stream))?;
        // The sender may have given up meanwhile.
        let _ = stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n");
        Some(message)
    });
    let header = |name| message.header(name).unwrap();
    let secret =
        BASE64_STANDARD.decode(&text(&RULES_4.expected("webhook")["secret"])["whsec_".len()..]);
    let mut mac = Hmac::<sha2::Sha256>::new_from_slice(&secret.unwrap()).unwrap();
    mac.update(format!("{}.{}.", header("webhook-id"), header("webhook-timestamp")).as_bytes());
    mac.update(&message.body);
    let signature = BASE64_STANDARD.encode(mac.finalize().into_bytes());
    assert_eq!(header("webhook-signature"), format!("v1,{signature}"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: the address 127.0.27.1")]
fn a_coordinators_folder_of_50c829e_is_opened_and_worked_on() {
    let lab = Lab::new();
    let host = RULES_4.old_folder(&lab);
    let receiver = poll_until("the webhook's port to be free", || TcpListener::bind(RECEIVER).ok());
    let node =
        Node::start(RULES_4, &lab, &host, &[("ZKPNET_WEBHOOKS__ALLOW_PRIVATE", "true".into())]);
    node.is_whole_and_works();
    receives_a_signed_message(&receiver);
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
fn a_backup_of_50c829e_is_whole_and_is_restored() {
    let lab = Lab::new();
    let host = RULES_4.restored(&lab);
    Node::start(RULES_4, &lab, &host, &[]).is_whole_and_works();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn tasks_that_50c829e_archived_are_read_and_new_ones_join_them() {
    archive_is_read_and_grows(RULES_4);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn tasks_that_d6365a7f_archived_are_read_and_its_backlog_joins_them() {
    archive_is_read_and_grows(RULES_8);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn tasks_that_009496f6_archived_are_read_and_new_ones_join_them() {
    archive_is_read_and_grows(RULES_9);
}

fn archive_is_read_and_grows(release: Release) {
    let server = Postgres::start_with(PostgresOptions { fsync: false, ..Default::default() });
    server.create_database(DATABASE);
    server.sql(DATABASE, &std::fs::read_to_string(release.fixture("archive.sql")).unwrap());
    let mut settings = server.variables(DATABASE);
    // The archive deletes by the calendar.
    for name in [
        "ZKPNET_DATABASE__RETENTION_COMPLETED",
        "ZKPNET_DATABASE__RETENTION_FAILED",
        "ZKPNET_DATABASE__RETENTION_CANCELLED",
    ] {
        settings.push((name, "36500d".to_owned()));
    }
    // The ledger then forgets the finished tasks, too, and the archive must answer for them.
    settings.push(("ZKPNET_TASKS__RETENTION_COUNT", "1".to_owned()));
    settings.push(("ZKPNET_TASKS__RETENTION_MIN", "0ms".to_owned()));
    let lab = Lab::new();
    let host = release.old_folder(&lab);
    let node = Node::start(release, &lab, &host, &settings);
    node.has_tasks("archived");
    node.proves_the_queued_tasks();
    let all = ["archived", "finished", "queued"].iter().flat_map(|part| release.each(part));
    let ids: Vec<String> = all.map(|task| format!("'{}'", text(&task["id"]))).collect();
    let rows = format!("SELECT count(*) FROM tasks WHERE id IN ({})", ids.join(","));
    poll_until("the archive to have every task", || {
        (server.sql(DATABASE, &rows) == ids.len().to_string()).then_some(())
    });
    poll_until("the ledger to keep only the newest result", || {
        let metrics = node.client.get("/metrics").ok()?.text;
        let count =
            |outcome| metric(&metrics, &format!("zkpnet_tasks_total{{outcome=\"{outcome}\"}}"));
        (count("forgotten") + 1 == count("submitted")).then_some(())
    });
    node.has_tasks("archived");
    node.has_tasks("finished");
    node.has_tenants_and_their_api_keys();
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
fn a_folder_and_a_backup_of_6b15ca9_keep_checked_keys_prepared_points_and_tasks() {
    for open in [Release::old_folder, Release::restored] {
        let lab = Lab::new();
        let host = open(RULES_7, &lab);
        let node = Node::start(RULES_7, &lab, &host, &[]);
        node.has_circuits();
        node.has_tasks("finished");
        assert_eq!(node.get("operator", "workers")["workers"], json!([]), "its worker has retired");
        node.proves_the_queued_tasks();
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
#[cfg_attr(unix, ignore = "is slow")]
fn a_folder_and_a_backup_of_d6365a7f_keep_all_that_its_commands_stored() {
    for open in [Release::old_folder, Release::restored] {
        let lab = Lab::new();
        let host = open(RULES_8, &lab);
        let node = Node::start(RULES_8, &lab, &host, &[]);
        node.has_tenants_and_their_api_keys();
        assert_eq!(node.send("gone", "GET", "tasks", "").status, 401, "its tenant was deleted");
        assert_eq!(node.send("circuit", "GET", "tasks", "").status, 403, "it can only prove");
        node.has_circuits();
        node.has_tasks("finished");
        node.proves_the_queued_tasks();
        let not_kept = node.task(&RULES_8.expected("not_kept"), "?wait=60s");
        assert_eq!(not_kept["error_code"], "inputs_lost", "{not_kept}");
        node.has_tasks("finished");
    }
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
#[cfg_attr(unix, ignore = "is slow")]
fn a_folder_of_d6365a7f_stays_whole_if_its_node_is_killed_while_it_is_converted() {
    let lab = Lab::new();
    let host = RULES_8.old_folder(&lab);
    // The records are converted at this line, and the files after it.
    for (start, pause_ms) in [0, 20, 200].into_iter().enumerate() {
        let process = lab.coordinator(&host, &JoinMode::Has);
        match start {
            0 => {
                poll_until("the new rules", || process.said().contains("newer rules").then_some(()))
            }
            _ => lab.ready(&host),
        }
        std::thread::sleep(Duration::from_millis(pause_ms));
        process.kill();
    }
    let node = Node::start(RULES_8, &lab, &host, &[]);
    node.has_circuits();
    node.has_tasks("finished");
    node.proves_the_queued_tasks();
}

#[test]
#[cfg_attr(windows, ignore = "needs Unix: tar")]
#[cfg_attr(unix, ignore = "is slow")]
fn a_folder_and_a_backup_of_009496f6_keep_tasks_usage_and_the_audit_record() {
    for open in [Release::old_folder, Release::restored] {
        let lab = Lab::new();
        let host = open(RULES_9, &lab);
        let node = Node::start(RULES_9, &lab, &host, &[]);
        node.has_tenants_and_their_api_keys();
        node.has_circuits();
        node.has_tasks("finished");
        let usage = node.get("operator", "usage/totals?month=2027-01");
        for (index, row) in RULES_9.each("usage").iter().enumerate() {
            assert_has(&usage["rows"][index], row);
        }
        let audit = node.get("operator", "audit");
        for entry in RULES_9.expected("audit")["entries"].as_array().unwrap() {
            assert!(audit["entries"].as_array().unwrap().contains(entry), "{entry}");
        }
        node.proves_the_queued_tasks();
    }
}

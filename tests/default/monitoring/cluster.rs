//! Clusters whose pages and logs are examined: coordinators, a gateway, a worker, and a database if
//! a test needs one.

use crate::monitoring::postgres::{Postgres, PostgresOptions};
use crate::monitoring::support::lab::{Host, JoinMode, Lab, proved};
use crate::monitoring::support::{Client, LIMIT, Process, poll_until};
use serde_json::json;
use std::collections::BTreeMap;

/// The `/metrics` pages of a cluster that has proved a task.
pub(crate) struct Pages {
    pub(crate) coordinators: Vec<String>,
    pub(crate) worker: String,
    pub(crate) gateway: String,
}

impl Pages {
    pub(crate) fn all(&self) -> impl Iterator<Item = &str> {
        let rest = [self.worker.as_str(), self.gateway.as_str()];
        self.coordinators.iter().map(String::as_str).chain(rest)
    }
}

const DATABASE: &str = "zkp_network";

/// The processes of a cluster by name; killed when dropped.
pub(crate) struct Cluster {
    running: BTreeMap<String, Process>,
    hosts: Vec<Host>,
    /// Settings of every process.
    settings: Vec<(&'static str, String)>,
    lab: Lab,
    pub(crate) coordinators: Vec<Client>,
    pub(crate) gateway: Client,
}

impl Cluster {
    /// Starts coordinators and a gateway, and waits until they are ready. The second settings are
    /// those of the coordinators alone.
    pub(crate) fn start(
        count: usize,
        settings: &[(&'static str, String)],
        of_coordinators: &[(&'static str, String)],
    ) -> Self {
        let lab = Lab::new();
        let hosts = lab.hosts(count, "data");
        let own = [settings, of_coordinators].concat();
        let founds = JoinMode::Founds(&hosts);
        let start = |host: &Host| lab.coordinator_with(host, &founds, &own);
        let mut running: BTreeMap<String, Process> =
            hosts.iter().map(|host| (host.name.clone(), start(host))).collect();
        let coordinators: Vec<Client> = hosts.iter().map(Host::client).collect();
        for (process, client) in running.values_mut().zip(&coordinators) {
            process.until_ready(client);
        }
        let (mut process, gateway) = lab.gateway(&hosts, settings);
        process.until_ready(&gateway);
        running.insert("gateway".to_owned(), process);
        Self { running, hosts, settings: settings.to_vec(), lab, coordinators, gateway }
    }

    /// Starts a worker, and waits until it is ready.
    pub(crate) fn start_worker(&mut self) -> Client {
        let (mut process, client) = self.lab.worker_with("worker-1", &self.hosts, &self.settings);
        process.until_ready(&client);
        self.running.insert("worker-1".to_owned(), process);
        client
    }

    pub(crate) fn log(&self, name: &str) -> String {
        self.running[name].said()
    }
}

pub(crate) fn page(client: &Client) -> String {
    client.get("/metrics").unwrap().text
}

pub(crate) fn submit(gateway: &Client, headers: &[(&str, &str)], leaf: &str) -> (u16, String) {
    let body = json!({"leaves": [leaf], "leaf_index": 0});
    let response = gateway.post("/api/v1/tasks/merkle", headers, &body).unwrap();
    (response.status, response.body["task_id"].as_str().unwrap_or_default().to_owned())
}

pub(crate) fn gather() -> Pages {
    let database = Postgres::start_with(PostgresOptions { fsync: false, ..Default::default() });
    database.create_database(DATABASE);
    let mut cluster = Cluster::start(3, &[], &database.variables(DATABASE));
    // Submits a task before there is a worker, so that the first pages show a waiting queue.
    let key = [("idempotency-key", "once")];
    let (status, task) = submit(&cluster.gateway, &key, "0xa1");
    assert_eq!(status, 202);
    let mut pages: Vec<String> = cluster.coordinators.iter().map(page).collect();
    let worker = cluster.start_worker();
    proved(&cluster.gateway, &task);
    // The ledger refuses this one: the key was used for another request.
    assert_eq!(submit(&cluster.gateway, &key, "0xa2").0, 422, "within {LIMIT:?}");
    // Everything is in the archive. Only the leader writes to it.
    let archived = |page: &String| {
        let written = page.lines().any(|line| {
            line.strip_prefix("zkpnet_archive_batches_total ").is_some_and(|batches| batches != "0")
        });
        written && page.lines().any(|line| line == "zkpnet_archive_lag_items 0")
    };
    poll_until("the task is archived", || {
        cluster.coordinators.iter().map(page).any(|page| archived(&page)).then_some(())
    });
    pages.extend(cluster.coordinators.iter().map(page));
    Pages { coordinators: pages, worker: page(&worker), gateway: page(&cluster.gateway) }
}

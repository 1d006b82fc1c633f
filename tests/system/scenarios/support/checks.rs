//! What must hold at the end of every scenario, whatever failed in it.

use super::calls::Calls;
use super::cluster::Cluster;
use super::statements::Statements;
use super::{LIMIT, blobs, database, poll_maybe};
use crate::scenarios::history::{self, Call, Phase, Reply};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The tasks that a scenario leaves in the queue are proved within this time.
const QUEUE_LIMIT: Duration = Duration::from_secs(180);

/// A run that lost everything need not list every task.
const HARM_SHOWN_MAX: usize = 20;

/// What became of the acknowledged tasks.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    acknowledged: usize,
    completed: usize,
    withdrawn: usize,
    /// The completed tasks of blocking calls.
    called: usize,
    /// Tasks that are missing, failed, or did not end.
    lost: Vec<String>,
    /// Tasks that were never acknowledged to a client, and completions that are counted twice.
    doubled: Vec<String>,
    /// Tasks whose proof is not for the requested statement, and tasks that ended otherwise than
    /// their clients were told.
    wrong: Vec<String>,
}

/// Waits until the cluster is idle, and checks it. The load must have ended. Everything that the
/// scenario broke must be repaired, or removed from the cluster's list of coordinators.
pub(crate) fn conclude(cluster: &mut Cluster) {
    let began = Instant::now();
    let hosts = cluster.running_coordinators();
    let leader = cluster.leader();
    let servers: Vec<_> = hosts.iter().map(|host| cluster.client(host, LIMIT)).collect();
    cluster.book.settle(&servers);
    let mut outcome = Outcome::default();
    outcome.see_every_end(cluster, &hosts);
    outcome.see_what_is_there_besides(cluster, &leader);
    outcome.see_completions_counted(cluster, &hosts);
    println!(
        "tasks: {} acknowledged, {} completed, {} withdrawn, {} lost, {} doubled, {} wrong",
        outcome.acknowledged,
        outcome.completed,
        outcome.withdrawn,
        outcome.lost.len(),
        outcome.doubled.len(),
        outcome.wrong.len()
    );
    let harm: Vec<String> =
        [&outcome.lost, &outcome.doubled, &outcome.wrong].into_iter().flatten().cloned().collect();
    assert!(harm.is_empty(), "{}", harm[..harm.len().min(HARM_SHOWN_MAX)].join("\n"));
    if let Some(programs) = &cluster.programs {
        println!("{} proofs were begun by programs", programs.runs()[1]);
        assert!(programs.runs()[1] > 0, "no program was run");
    }
    blobs::until_no_input_is_left(cluster);
    blobs::until_circuits_are_everywhere(cluster);
    states_are_equal(cluster, &hosts);
    if let Some(database) = &cluster.database {
        database::agrees(cluster, database);
    }
    let operations = cluster.book.recorder.operations();
    let objects =
        history::check(&operations).unwrap_or_else(|wrong| panic!("not linearizable:\n{wrong}"));
    assert_eq!(cluster.fallen(), Vec::<String>::new(), "processes that ended by themselves");
    println!(
        "{} operations on {objects} tasks are linearizable; checked in {:.1} s",
        operations.len(),
        began.elapsed().as_secs_f64()
    );
}

impl Outcome {
    /// Waits for the end of each task. It must be cancelled if that was acknowledged, and proved
    /// otherwise. It may also be cancelled if the answer to its cancellation was lost.
    fn see_every_end(&mut self, cluster: &Cluster, hosts: &[String]) {
        let withdrawn = cluster.book.withdrawn();
        let asked: BTreeSet<String> = (cluster.book.recorder.operations().into_iter())
            .filter(|operation| operation.call == Call::Cancel)
            .map(|operation| operation.object)
            .collect();
        let mut statements = Statements::default();
        for (position, (key, submission)) in cluster.book.submissions().into_iter().enumerate() {
            self.acknowledged += 1;
            let task = submission.task.expect("settled");
            let client = cluster.client(&hosts[position % hosts.len()], LIMIT);
            let ended = poll_maybe(QUEUE_LIMIT, || {
                let invoked = Instant::now();
                let (reply, body) = client.look(&task, "?wait=20s");
                let ended = matches!(&reply, Reply::Seen(_, phase) if *phase != Phase::Open)
                    || reply == Reply::NotThere;
                cluster.book.recorder.note("the end", &key, Call::Look, reply, invoked);
                ended.then_some(body)
            });
            let Some(ended) = ended else {
                self.lost.push(format!(
                    "{key} ({task}) was acknowledged and did not end in {QUEUE_LIMIT:?}"
                ));
                continue;
            };
            match ended["status"].as_str() {
                Some("cancelled") => {
                    self.withdrawn += 1;
                    if !asked.contains(&key) {
                        self.wrong.push(format!("{key} was withdrawn by nobody: {ended}"));
                    }
                }
                Some("completed") => {
                    self.completed += 1;
                    if withdrawn.contains(&key) {
                        self.wrong.push(format!("{key} was proved after its withdrawal: {ended}"));
                    }
                    if let Err(what) = statements.check(cluster, submission.number, &ended) {
                        self.wrong.push(format!("{key}: {what}: {ended}"));
                    }
                }
                _ if lacked_a_file(&ended) => {
                    self.lost.push(format!("{key} failed for a missing file: {ended}"));
                }
                _ => self.lost.push(format!("{key} was acknowledged and came to this: {ended}")),
            }
        }
    }

    /// Checks that no submission created two tasks, and that no refused one created any.
    fn see_what_is_there_besides(&mut self, cluster: &Cluster, host: &str) {
        let mut known = BTreeMap::new();
        for (key, submission) in cluster.book.submissions() {
            if let Some(other) = known.insert(submission.task.unwrap(), key.clone()) {
                self.wrong.push(format!("{key} and {other} were given one task"));
            }
        }
        let client = cluster.client(host, LIMIT);
        let mut listed = Vec::new();
        let mut cursor = String::new();
        loop {
            let page = client.get(&format!("/api/v1/tasks?limit=500{cursor}")).unwrap();
            let tasks = page.body["tasks"].as_array().unwrap_or_else(|| panic!("{page:?}"));
            listed.extend(tasks.iter().cloned());
            let Some(next) = page.body["next_cursor"].as_str() else { break };
            cursor = format!("&cursor={next}");
        }
        let (of_calls, listed): (Vec<Value>, Vec<Value>) =
            listed.into_iter().partition(Calls::owns);
        self.called = cluster.book.calls.check(cluster, &of_calls, &mut self.wrong);
        let listed: BTreeSet<String> =
            listed.iter().map(|task| task["task_id"].as_str().unwrap().to_owned()).collect();
        for task in listed.iter().filter(|task| !known.contains_key(*task)) {
            self.doubled.push(format!("{task} is listed, and nobody was told of it"));
        }
        for (task, key) in known.iter().filter(|(task, _)| !listed.contains(*task)) {
            self.lost.push(format!("{key} ({task}) was acknowledged and is not listed"));
        }
    }

    /// The totals are part of the replicated state, so a task that was completed twice would be
    /// counted twice.
    fn see_completions_counted(&mut self, cluster: &Cluster, hosts: &[String]) {
        for host in hosts {
            cluster.caught_up(host);
            let total = metric(cluster, host, "zkpnet_tasks_total{outcome=\"completed\"}");
            let tasks = self.completed + self.called;
            if total != tasks as u64 {
                self.doubled
                    .push(format!("{host} has counted {total} completions of {tasks} tasks"));
            }
        }
    }
}

/// Whether a file is the cause of a task's failure, or of its last attempt's.
fn lacked_a_file(task: &Value) -> bool {
    let last = task["attempt_history"].as_array().and_then(|attempts| attempts.last());
    let mut causes = last.map(|attempt| &attempt["cause"]).into_iter().chain([&task["error_code"]]);
    causes.any(|cause| cause == "file_unavailable" || cause == "input_unreadable")
}

/// The value of a metric of this host.
pub(crate) fn metric(cluster: &Cluster, host: &str, name: &str) -> u64 {
    let page = cluster.client(host, LIMIT).get("/metrics").unwrap();
    let page = page.body.as_str().unwrap();
    let line = page
        .lines()
        .find(|line| line.starts_with(name))
        .unwrap_or_else(|| panic!("no {name} in\n{page}"));
    line.rsplit(' ').next().unwrap().parse::<f64>().unwrap() as u64
}

/// Checks that the coordinators have equal states. They compare their states themselves, after a
/// common entry. That entry must not be older than the end of the scenario.
fn states_are_equal(cluster: &Cluster, hosts: &[String]) {
    let end = cluster.view(&hosts[0]).unwrap().applied;
    let client = cluster.client(&hosts[0], LIMIT);
    let mut last = Value::Null;
    let compared = poll_maybe(LIMIT, || {
        last = client.get("/api/v1/cluster").ok()?.body;
        assert_ne!(last["state_hashes"], "differ", "{last}");
        let hashes =
            hosts.iter().map(|host| state_hash(&last, host)).collect::<Option<BTreeSet<&str>>>()?;
        let is_new = last["compared_at_index"].as_u64()? >= end;
        (is_new && hashes.len() == 1 && last["state_hashes"] == "agree").then_some(())
    });
    assert!(compared.is_some(), "the states after entry {end} were not found equal: {last}");
}

fn state_hash<'a>(cluster: &'a Value, host: &str) -> Option<&'a str> {
    let members = cluster["members"].as_array()?;
    members.iter().find(|member| member["name"] == host)?["state_hash"].as_str()
}
